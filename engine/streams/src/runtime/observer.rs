//! What a tool that checks an application can learn from its instances.

use tribunal_engine::id::TopicPartition;

use crate::RawRecord;

/// Follows one instance closely. The simulation uses it to learn in which order records were processed.
pub trait Observer {
    /// Its tasks start from the committed offsets, in this generation of the group.
    fn started(&self, generation: i32);
    /// It has processed a record. That counts only if a commit follows.
    fn processed(&self, partition: &TopicPartition, offset: i64);
    /// It writes to these changelogs outside a transaction, and commits its offsets afterwards.
    fn writes_changelogs(&self, changelogs: &mut dyn Iterator<Item = &TopicPartition>);
    /// It stops after a commit, and a store has these entries, in the format of its changelog.
    fn stopped_with(&self, changelog: &TopicPartition, entries: Vec<RawRecord>);
}
