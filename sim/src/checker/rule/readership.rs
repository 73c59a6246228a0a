//! Who reads a partition, and whether everybody has a record: then nobody misses it when retention deletes it.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::TopicPartition;

use super::super::FinishedRun;
use crate::checker::group::groups;
use crate::evidence::history::RecordId;

/// What each group has processed and each other consumer was given, by partition.
pub(super) type Readership = BTreeMap<TopicPartition, Vec<BTreeSet<RecordId>>>;

impl FinishedRun<'_> {
    /// Whether somebody reads the partition, and everybody who does has the record.
    pub(in crate::checker) fn all_have_read(&self, partition: &TopicPartition, record: RecordId) -> bool {
        let readers = self.known.readership.get_or_init(|| self.readership()).get(partition);
        readers.is_some_and(|readers| readers.iter().all(|read| read.contains(&record)))
    }

    fn readership(&self) -> Readership {
        let mut found = Readership::new();
        for group in groups(self.plan, self.history, self.view) {
            for partition in &group.partitions {
                let processed =
                    group.deliveries_of(partition).filter_map(|(_, one)| one.processed.and(one.record));
                found.entry(partition.clone()).or_default().push(processed.collect());
            }
        }
        for reader in self.history.readers.iter().filter(|reader| reader.name != "final") {
            for (index, partition) in (0..).zip(&reader.partitions) {
                let given = reader.reads.iter().filter(|read| read.partition == index);
                let given = given.filter_map(|read| read.record).collect();
                found.entry(partition.clone()).or_default().push(given);
            }
        }
        found
    }
}
