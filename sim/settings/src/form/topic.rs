//! The description of a topic, which several forms have.

use crate::Entry;
use crate::reader::Reader;

/// What a file says about one topic.
#[derive(Debug, Default)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// Its first line, from 1.
    pub line: usize,
    /// The number of its partitions.
    pub partitions: Option<Entry>,
    /// Its replication factor.
    pub replicas: Option<Entry>,
    /// The broker ids of the replicas of its first partitions.
    pub placement: Vec<Vec<i32>>,
    /// The partition and the broker of each replica that a reassignment is removing.
    pub leaving: Vec<(usize, i32)>,
    /// Its settings.
    pub entries: Vec<Entry>,
}

/// Reads the chosen topic, or else the first that is not internal.
pub(super) fn read(reader: &mut Reader<'_>, mut topics: Vec<Topic>) {
    topics.sort_by_key(|topic| topic.name.starts_with('_'));
    let names: Vec<(&str, usize)> = topics.iter().map(|topic| (topic.name.as_str(), topic.line)).collect();
    let Some(chosen) = reader.choose("topic", &names) else { return };
    let topic = topics.swap_remove(chosen);
    reader.is_understood = true;
    (reader.reading.partitions, reader.reading.replicas) = (topic.partitions, topic.replicas);
    reader.reading.placement = topic.placement;
    reader.reading.topic = Some(topic.name);
    topic.entries.into_iter().for_each(|entry| reader.add(entry));
}
