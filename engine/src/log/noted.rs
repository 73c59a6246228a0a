//! One offset for each of many logs, in one file at the root of the data directory: one write, however many logs there
//! are.
//!
//! Kafka's checkpoint files say `topic partition offset`. A line here names the topic's id, too: what was noted of a topic
//! that was deleted says nothing about the next one of its name.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;

use super::scan::read_file;
use crate::id::{TopicId, TopicPartition};
use crate::offset::Offset;
use crate::storage::{Disk, DiskError, DiskOp, FileName};

/// The offsets of one such file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct NotedOffsets(BTreeMap<TopicPartition, (TopicId, Offset)>);

impl NotedOffsets {
    /// Reads a file back; empty if there is none. A line that cannot be read is one offset less.
    pub(crate) async fn read<D: Disk>(disk: &D, name: &str) -> Result<NotedOffsets, DiskError> {
        let content = read_file(disk, &file(name)).await?.unwrap_or_default();
        Ok(std::str::from_utf8(&content).unwrap_or("").lines().filter_map(decode_line).collect())
    }

    /// Replaces the file.
    pub(crate) fn write(&self, name: &str) -> DiskOp {
        let mut text = String::new();
        let mut id = (None, String::new());
        // Nobody is answered while the lines of thousands of logs are made, and `write!` takes several times as long.
        let (mut index, mut number) = (itoa::Buffer::new(), itoa::Buffer::new());
        for (partition, (topic, offset)) in &self.0 {
            if id.0 != Some(topic) {
                id = (Some(topic), topic.0.to_string());
            }
            let (index, offset) = (index.format(partition.partition.0), number.format(offset.0));
            for (word, end) in [(partition.topic.as_str(), ' '), (index, ' '), (offset, ' '), (&id.1, '\n')] {
                text.push_str(word);
                text.push(end);
            }
        }
        DiskOp::Replace { file: file(name), content: text.into() }
    }

    /// All of them, in the order of their partitions.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TopicPartition, (TopicId, Offset))> {
        self.0.iter().map(|(partition, noted)| (partition, *noted))
    }

    /// Whether nothing is noted.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// That of a partition of the topic with this id.
    pub(crate) fn of(&self, partition: &TopicPartition, topic: TopicId) -> Option<Offset> {
        self.0.get(partition).filter(|(id, _)| *id == topic).map(|(_, offset)| *offset)
    }

    /// Notes these, too, in the place of what was noted of the same partitions.
    pub(crate) fn extend(&mut self, offsets: impl Iterator<Item = (TopicPartition, (TopicId, Offset))>) {
        self.0.extend(offsets);
    }

    /// Notes these, too; of two offsets of one topic's partition the higher.
    pub(crate) fn extend_by_highest(&mut self, others: NotedOffsets) {
        for (partition, (topic, offset)) in others.0 {
            let before = self.of(&partition, topic);
            self.0.insert(partition, (topic, before.map_or(offset, |before| before.max(offset))));
        }
    }

    /// Drops those for which `keep` is false.
    pub(crate) fn retain(&mut self, keep: impl Fn(&TopicPartition) -> bool) {
        self.0.retain(|partition, _| keep(partition));
    }
}

impl FromIterator<(TopicPartition, (TopicId, Offset))> for NotedOffsets {
    fn from_iter<I: IntoIterator<Item = (TopicPartition, (TopicId, Offset))>>(offsets: I) -> NotedOffsets {
        NotedOffsets(offsets.into_iter().collect())
    }
}

fn file(name: &str) -> FileName {
    FileName::new(&Arc::from(""), name)
}

/// `topic partition offset id`.
fn decode_line(line: &str) -> Option<(TopicPartition, (TopicId, Offset))> {
    let mut words = line.split(' ');
    let (topic, partition, offset) =
        (words.next()?, words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    let id = Uuid::try_parse(words.next()?).ok()?;
    Some((TopicPartition::new(topic, partition), (TopicId(id), Offset(offset))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::tests::block_on;
    use crate::storage::mem::MemoryDisk;

    const NAME: &str = "some-checkpoint";

    fn read(disk: &MemoryDisk) -> NotedOffsets {
        block_on(NotedOffsets::read(disk, NAME)).expect("the disk works")
    }

    #[test]
    fn what_is_noted_comes_back_for_the_same_topic_only() {
        let disk = MemoryDisk::new();
        assert_eq!(read(&disk), NotedOffsets::default());
        let (orders, id) = (TopicPartition::new("a.b-c_d", 12), TopicId(Uuid::from_u128(7)));
        let noted = NotedOffsets([(orders.clone(), (id, Offset(42)))].into());
        disk.perform(noted.write(NAME)).expect("the disk works");
        assert_eq!(read(&disk), noted);
        assert_eq!(noted.of(&orders, id), Some(Offset(42)));
        assert_eq!(noted.of(&orders, TopicId(Uuid::from_u128(8))), None);
    }

    #[test]
    fn a_damaged_line_is_one_offset_less() {
        let (disk, id) = (MemoryDisk::new(), Uuid::from_u128(7));
        disk.write("", NAME, format!("a 0 x {id}\nb 0 3 {id}\nc 1").as_bytes());
        assert_eq!(read(&disk).0.keys().cloned().collect::<Vec<_>>(), [TopicPartition::new("b", 0)]);
        disk.write("", NAME, b"\xff");
        assert_eq!(read(&disk), NotedOffsets::default());
    }
}
