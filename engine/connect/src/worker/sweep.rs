//! Finds the keys that a topic still has although a source has written all its keys again without them.
//!
//! One pass over the topics notes the last offset of each key, and a second reads the records of the keys that are left over. If the
//! keys take too much memory, they are divided by their checksum, and each share gets passes of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use tribunal_engine::client::{ConsumedRecord, Consumer, ConsumerEvent, RecordMetadata};
use tribunal_engine::driver::Platform;
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::message::OffsetSpec;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;

use super::{Shared, all, check_fetch};
use crate::{ConnectorConfig, Converter, Error};

/// The memory for the keys of one pass.
const KEYS_BYTES_MAX: usize = 256 << 20;
/// What a key takes besides its text.
const KEY_OVERHEAD: usize = 192;
const POLL: Duration = Duration::from_millis(100);

/// The topics that a source is writing anew, and where those records are.
#[derive(Default)]
pub(super) struct Replacement {
    topics: BTreeSet<TopicName>,
    offsets: BTreeMap<TopicPartition, Range<Offset>>,
    /// With `acks=0`, Kafka does not tell the offsets.
    lacks_offsets: bool,
}

impl Replacement {
    pub(super) fn of(topics: BTreeSet<TopicName>) -> Replacement {
        Replacement { topics, ..Replacement::default() }
    }

    pub(super) fn acknowledge(&mut self, RecordMetadata { partition, offset }: RecordMetadata) {
        match offset {
            _ if !self.topics.contains(&partition.topic) => {}
            None => self.lacks_offsets = true,
            Some(offset) => {
                let range = self.offsets.entry(partition).or_insert(offset..offset);
                *range = range.start.min(offset)..range.end.max(offset.next());
            }
        }
    }
}

/// The last record of a key that was not written again.
pub(super) struct Leftover {
    pub(super) record: ConsumedRecord,
    /// The key was written again, but with other bytes or to another partition. A consumer could take its deletion for the last word.
    pub(super) has_moved: bool,
}

/// The keys whose checksum leaves this remainder.
#[derive(Clone, Copy)]
struct Share {
    divisor: u64,
    remainder: u64,
}

/// The keys of one share that have a value.
struct Census {
    share: Share,
    /// By topic, meaning, partition and the checksum of its bytes: the offset of the key's last record, unless it was written again.
    keys: BTreeMap<(TopicName, Bytes, PartitionIndex, u32), Option<Offset>>,
    bytes: usize,
}

impl Census {
    fn new(share: Share) -> Census {
        Census { share, keys: BTreeMap::new(), bytes: 0 }
    }

    fn note(&mut self, converter: Converter, record: &ConsumedRecord, is_new: bool) {
        let Some(key) = &record.key else { return };
        let meaning: Bytes =
            converter.read(Some(key)).map_or_else(|_| key.to_vec().into(), |key| key.value.to_json().into());
        if u64::from(crc32c::crc32c(&meaning)) % self.share.divisor != self.share.remainder {
            return;
        }
        let bytes = meaning.len() + KEY_OVERHEAD;
        let entry =
            (record.partition.topic.clone(), meaning, record.partition.partition, crc32c::crc32c(key));
        if record.value.is_none() {
            self.bytes -= self.keys.remove(&entry).map_or(0, |_| bytes);
        } else if self.keys.insert(entry, (!is_new).then_some(record.offset)).is_none() {
            self.bytes += bytes;
        }
    }

    fn halves(&self) -> [Share; 2] {
        let Share { divisor, remainder } = self.share;
        [remainder, remainder + divisor].map(|remainder| Share { divisor: 2 * divisor, remainder })
    }

    /// Where the leftovers are, and whether each has moved.
    fn leftovers(&self) -> BTreeMap<(TopicPartition, Offset), bool> {
        let leftovers = self.keys.iter().filter_map(|((topic, meaning, partition, _), offset)| {
            let key =
                |partition, checksum| (topic.clone(), meaning.clone(), PartitionIndex(partition), checksum);
            let place = (TopicPartition { topic: topic.clone(), partition: *partition }, (*offset)?);
            Some((
                place,
                self.keys.range(key(0, 0)..=key(i32::MAX, u32::MAX)).any(|(_, other)| other.is_none()),
            ))
        });
        leftovers.collect()
    }
}

enum Pass {
    Counting(Census),
    Collecting(BTreeMap<(TopicPartition, Offset), bool>),
}

pub(super) struct Sweep<P: Platform> {
    consumer: Consumer<P>,
    converter: Converter,
    /// What is read of each partition, and where its new records begin.
    partitions: BTreeMap<TopicPartition, (Range<Offset>, Offset)>,
    pass: Option<Pass>,
    shares: Vec<Share>,
}

impl<P: Platform> Sweep<P> {
    /// Kafka has acknowledged all records of the replacement. The result is `None` if the topics have no older ones.
    pub(super) async fn begin(
        shared: &Shared<P>,
        connector: &ConnectorConfig,
        Replacement { topics, offsets, lacks_offsets }: Replacement,
    ) -> Result<Option<Sweep<P>>, Error> {
        if lacks_offsets {
            tracing::warn!(
                "connector {}: with acks=0, rows that are gone stay in their topics",
                connector.name
            );
            return Ok(None);
        }
        let mut existing = Vec::new();
        for (topic, identity) in shared.identify(topics.into_iter().collect()).await? {
            let indexes = (0..).take(identity.map_or(0, |identity| identity.partitions));
            existing.extend(
                indexes
                    .map(|index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) }),
            );
        }
        if existing.is_empty() {
            return Ok(None);
        }
        let list = async |spec| {
            let question = async || {
                let listed =
                    shared.admin.list_offsets(existing.iter().map(|one| (one.clone(), spec)).collect()).await;
                all(listed
                    .into_iter()
                    .map(|(partition, listed)| Ok((partition, listed.into_result()?.offset))))
            };
            shared.ask("list the offsets of a topic", question).await
        };
        let mut partitions = BTreeMap::new();
        for ((partition, start), (_, end)) in
            list(OffsetSpec::Earliest).await?.into_iter().zip(list(OffsetSpec::Latest).await?)
        {
            // With `acks=1`, the end that consumers see can be before the new records.
            let new = offsets.get(&partition).cloned().unwrap_or(end..end);
            partitions.insert(partition, (start..end.max(new.end), new.start));
        }
        let old = partitions.iter().filter(|(_, (read, new))| read.start < *new);
        let topics: BTreeSet<TopicName> = old.map(|(partition, _)| partition.topic.clone()).collect();
        partitions.retain(|partition, (read, _)| topics.contains(&partition.topic) && !read.is_empty());
        if partitions.is_empty() {
            return Ok(None);
        }
        let settings = [
            ("auto.offset.reset", "earliest"),
            ("enable.auto.commit", "false"),
            ("fetch.max.wait.ms", "100"),
        ];
        let consumer = shared.consumer(
            &format!("connector-consumer-{}-0", connector.name),
            &settings.map(|(name, value)| (name.into(), value.into())).into(),
            &connector.security,
        )?;
        consumer.assign(partitions.keys().cloned().collect());
        let shares = vec![Share { divisor: 1, remainder: 0 }];
        Ok(Some(Sweep { consumer, converter: connector.key_converter, partitions, pass: None, shares }))
    }

    fn start(&mut self, pass: Pass) {
        for (partition, (read, _)) in &self.partitions {
            self.consumer.seek(partition, read.start);
        }
        self.pass = Some(pass);
    }

    /// Reads on for a moment. The result is `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<Leftover>>, Error> {
        let Some(pass) = &mut self.pass else {
            let Some(share) = self.shares.pop() else { return Ok(None) };
            self.start(Pass::Counting(Census::new(share)));
            return Ok(Some(Vec::new()));
        };
        for event in self.consumer.take_events() {
            if let ConsumerEvent::FetchFailed { partition, error } = event {
                check_fetch(&partition, error)?;
            }
        }
        let mut leftovers = Vec::new();
        for record in self.consumer.poll(POLL).await {
            let (read, new) = &self.partitions[&record.partition];
            match pass {
                _ if record.offset >= read.end => {}
                Pass::Counting(census) => census.note(self.converter, &record, record.offset >= *new),
                Pass::Collecting(places) => {
                    let found = places.remove(&(record.partition.clone(), record.offset));
                    leftovers.extend(found.map(|has_moved| Leftover { record, has_moved }));
                }
            }
        }
        let is_at_end = self.partitions.iter().all(|(partition, (read, _))| {
            self.consumer.position(partition).is_some_and(|at| at.offset >= read.end)
        });
        match self.pass.take() {
            Some(Pass::Counting(census)) if census.bytes > KEYS_BYTES_MAX => {
                self.shares.extend(census.halves());
            }
            Some(Pass::Counting(census)) if is_at_end => self.start(Pass::Collecting(census.leftovers())),
            Some(Pass::Collecting(places)) if is_at_end || places.is_empty() => {}
            pass => self.pass = pass,
        }
        Ok(Some(leftovers))
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::time::Timestamp;

    use super::*;

    #[test]
    fn the_shares_of_a_topic_together_have_its_leftovers() {
        // The partition, the key and whether it has a value. The records from offset 6 on are new.
        let log = [
            (0, r#"{"id":1}"#, true),
            (0, r#"{"id":2}"#, true),
            (0, r#"{"id":2}"#, false),
            (0, r#"{"id":3}"#, true),
            (0, r#"{"id":4}"#, true),
            (0, r#"{ "id": 5 }"#, true),
            (0, r#"{"id":3}"#, true),
            (1, r#"{"id":4}"#, true),
            (0, r#"{"id":5}"#, true),
        ];
        let count = |share| {
            let mut census = Census::new(share);
            for (offset, (partition, key, has_value)) in (0..).zip(log) {
                let record = ConsumedRecord {
                    partition: TopicPartition::new("t", partition),
                    offset: Offset(offset),
                    leader_epoch: LeaderEpoch::NONE,
                    timestamp: Timestamp(0),
                    key: Some(key.into()),
                    value: has_value.then(Bytes::new),
                    headers: Vec::new(),
                };
                census.note(Converter::Json { schemas: false }, &record, offset >= 6);
            }
            census
        };
        let whole = count(Share { divisor: 1, remainder: 0 });
        let found: Vec<_> =
            whole.leftovers().into_iter().map(|((_, at), has_moved)| (at.0, has_moved)).collect();
        assert_eq!(found, [(0, false), (4, true), (5, true)]);
        let quarters = whole.halves().map(count).map(|half| half.halves().map(count));
        let quarters = quarters.as_flattened();
        assert!(quarters.iter().all(|quarter| quarter.bytes < whole.bytes));
        assert_eq!(
            quarters.iter().flat_map(Census::leftovers).collect::<BTreeMap<_, _>>(),
            whole.leftovers()
        );
    }
}
