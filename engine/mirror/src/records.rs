//! The records of MirrorMaker 2's internal topics. Numbers are big-endian, and a string has a length of 16 bits.

use bytes::{Buf as _, BufMut as _, Bytes};
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Timestamp;

const VERSION: i16 = 0;

/// The record at offset `upstream` of the source was written at offset `downstream` of the target.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OffsetSync {
    /// The partition, under its name at the source.
    pub partition: TopicPartition,
    /// The offset at the source.
    pub upstream: Offset,
    /// The offset at the target.
    pub downstream: Offset,
}

/// A group that has committed `upstream` at the source can continue at `downstream` in the target.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Checkpoint {
    /// The group's id.
    pub group: String,
    /// The partition, under its name at the target.
    pub partition: TopicPartition,
    /// The committed offset at the source.
    pub upstream: Offset,
    /// Its translation.
    pub downstream: Offset,
    /// The metadata of the commit.
    pub metadata: String,
}

/// A flow was running at this time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Heartbeat {
    /// The alias of its source.
    pub source: String,
    /// The alias of its target.
    pub target: String,
    /// When.
    pub timestamp: Timestamp,
}

fn put_text(buffer: &mut Vec<u8>, text: &str) {
    let text = &text[..text.floor_char_boundary(i16::MAX as usize)];
    buffer.put_u16(text.len() as u16);
    buffer.put_slice(text.as_bytes());
}

fn get_text(buffer: &mut &[u8]) -> Option<String> {
    let length = usize::try_from(buffer.try_get_i16().ok()?).ok()?;
    String::from_utf8(buffer.split_off(..length)?.to_vec()).ok()
}

fn put_partition(buffer: &mut Vec<u8>, partition: &TopicPartition) {
    put_text(buffer, partition.topic.as_str());
    buffer.put_i32(partition.partition.0);
}

fn get_partition(buffer: &mut &[u8]) -> Option<TopicPartition> {
    let topic = TopicName::new(&get_text(buffer)?);
    Some(TopicPartition { topic, partition: PartitionIndex(buffer.try_get_i32().ok()?) })
}

/// With room for the arithmetic of a translation.
fn get_offset(buffer: &mut &[u8]) -> Option<Offset> {
    buffer.try_get_i64().ok().filter(|offset| (0..i64::MAX).contains(offset)).map(Offset)
}

impl OffsetSync {
    /// A sync that replaces all earlier ones of a partition, and translates no offset.
    pub(crate) fn reset(partition: TopicPartition) -> OffsetSync {
        OffsetSync { partition, upstream: Offset(i64::MAX - 1), downstream: Offset::ZERO }
    }

    /// The key and the value of its record.
    #[must_use]
    pub fn encode(&self) -> (Bytes, Bytes) {
        let (mut key, mut value) = (Vec::new(), Vec::new());
        put_partition(&mut key, &self.partition);
        value.put_i64(self.upstream.0);
        value.put_i64(self.downstream.0);
        (key.into(), value.into())
    }

    /// `None` if the record is not an offset sync.
    #[must_use]
    pub fn decode(mut key: &[u8], mut value: &[u8]) -> Option<OffsetSync> {
        let partition = get_partition(&mut key)?;
        Some(OffsetSync { partition, upstream: get_offset(&mut value)?, downstream: get_offset(&mut value)? })
    }
}

impl Checkpoint {
    /// The key and the value of its record.
    #[must_use]
    pub fn encode(&self) -> (Bytes, Bytes) {
        let (mut key, mut value) = (Vec::new(), Vec::new());
        put_text(&mut key, &self.group);
        put_partition(&mut key, &self.partition);
        value.put_i16(VERSION);
        value.put_i64(self.upstream.0);
        value.put_i64(self.downstream.0);
        put_text(&mut value, &self.metadata);
        (key.into(), value.into())
    }

    /// `None` if the record is not a checkpoint.
    #[must_use]
    pub fn decode(mut key: &[u8], mut value: &[u8]) -> Option<Checkpoint> {
        value.try_get_i16().ok().filter(|version| *version == VERSION)?;
        Some(Checkpoint {
            group: get_text(&mut key)?,
            partition: get_partition(&mut key)?,
            upstream: get_offset(&mut value)?,
            downstream: get_offset(&mut value)?,
            metadata: get_text(&mut value)?,
        })
    }
}

impl Heartbeat {
    /// The key and the value of its record.
    #[must_use]
    pub fn encode(&self) -> (Bytes, Bytes) {
        let (mut key, mut value) = (Vec::new(), Vec::new());
        put_text(&mut key, &self.source);
        put_text(&mut key, &self.target);
        value.put_i16(VERSION);
        value.put_i64(self.timestamp.0);
        (key.into(), value.into())
    }

    /// `None` if the record is not a heartbeat.
    #[must_use]
    pub fn decode(mut key: &[u8], mut value: &[u8]) -> Option<Heartbeat> {
        value.try_get_i16().ok().filter(|version| *version == VERSION)?;
        let (source, target) = (get_text(&mut key)?, get_text(&mut key)?);
        Some(Heartbeat { source, target, timestamp: Timestamp(value.try_get_i64().ok()?) })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn partition(topic: &str, index: i32) -> TopicPartition {
        TopicPartition { topic: TopicName::new(topic), partition: PartitionIndex(index) }
    }

    #[test]
    fn the_bytes_are_those_of_mirrormaker() {
        let pair = |key: &'static [u8], value: &'static [u8]| (Bytes::from(key), Bytes::from(value));
        let (upstream, downstream) = (Offset(100), Offset(50));
        assert_eq!(
            OffsetSync { partition: partition("ab", 1), upstream, downstream }.encode(),
            pair(b"\0\x02ab\0\0\0\x01", b"\0\0\0\0\0\0\0\x64\0\0\0\0\0\0\0\x32")
        );
        let (group, metadata) = ("g".to_owned(), "m".to_owned());
        assert_eq!(
            Checkpoint { group, partition: partition("e.ab", 1), upstream, downstream, metadata }.encode(),
            pair(b"\0\x01g\0\x04e.ab\0\0\0\x01", b"\0\0\0\0\0\0\0\0\0\x64\0\0\0\0\0\0\0\x32\0\x01m")
        );
        assert_eq!(
            Heartbeat { source: "e".into(), target: "w".into(), timestamp: Timestamp(258) }.encode(),
            pair(b"\0\x01e\0\x01w", b"\0\0\0\0\0\0\0\0\x01\x02")
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_record_is_read_back_whole_and_never_in_part(
            (group, topic, metadata) in (".{0,9}", "[a-z.]{1,9}", ".{0,9}"),
            (index, upstream, downstream) in (0..99, 0..i64::MAX, 0..i64::MAX),
        ) {
            let (partition, upstream, downstream) = (partition(&topic, index), Offset(upstream), Offset(downstream));
            let sync = OffsetSync { partition: partition.clone(), upstream, downstream };
            let heartbeat = Heartbeat { source: group.clone(), target: topic, timestamp: Timestamp(upstream.0) };
            let checkpoint = Checkpoint { group, partition, upstream, downstream, metadata };
            let (key, value) = sync.encode();
            prop_assert_eq!(OffsetSync::decode(&key, &value), Some(sync));
            let (key, value) = heartbeat.encode();
            prop_assert_eq!(Heartbeat::decode(&key, &value), Some(heartbeat));
            let (key, value) = checkpoint.encode();
            prop_assert_eq!(Checkpoint::decode(&key, &value), Some(checkpoint));
            prop_assert!((0..value.len()).all(|end| Checkpoint::decode(&key, &value[..end]).is_none()));
            prop_assert!((0..key.len()).all(|end| Checkpoint::decode(&key[..end], &value).is_none()));
        }
    }
}
