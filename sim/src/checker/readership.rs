//! Who reads a partition, and whether everybody has a record: then nobody misses it when retention deletes it.

use tribunal_engine::id::TopicPartition;

use super::FinishedRun;
use super::known::Readership;
use crate::evidence::history::RecordId;

impl FinishedRun<'_> {
    /// Whether somebody reads the partition, and everybody who does has the record.
    pub(in crate::checker) fn all_have_read(&self, partition: &TopicPartition, record: RecordId) -> bool {
        let readers = self.known.readership.get_or_init(|| self.readership()).get(partition);
        readers.is_some_and(|readers| readers.iter().all(|read| read.contains(&record)))
    }

    fn readership(&self) -> Readership {
        let mut found = Readership::new();
        for group in self.groups() {
            for partition in &group.partitions {
                let processed =
                    group.deliveries_of(partition).filter_map(|(_, one)| one.processed.and(one.record));
                found.entry(partition.clone()).or_default().push(processed.collect());
            }
        }
        for reader in self.history.readers.iter().filter(|reader| reader.name != "final") {
            let mut given = vec![Vec::new(); reader.partitions.len()];
            for read in &reader.reads {
                if let Some(given) = given.get_mut(read.partition as usize) {
                    given.extend(read.record);
                }
            }
            for (partition, given) in reader.partitions.iter().zip(given) {
                found.entry(partition.clone()).or_default().push(given.into_iter().collect());
            }
        }
        found
    }
}
