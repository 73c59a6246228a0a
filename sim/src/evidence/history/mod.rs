//! What clients saw: every send, every read, with times. The evidence of the history checkers.
//!
//! Values are unique for ever: a record's value has the producer that sent it and a sequence number
//! ([`RecordId`]), so that reading it back identifies the send. Times are true virtual time. Nothing here is
//! judged.

mod connector;
mod content;
mod failure;
mod group;
mod mirror;
mod moves;
mod progress;
mod stream;
mod transaction;
mod unseen;
mod value;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
pub use connector::ConnectorHistory;
pub use failure::SendFailure;
pub use group::{Commit, CommitOutcome, Delivery, MemberLife, Ownership, PositionReset};
pub use mirror::{AcrossSites, MirrorHistory, Written};
pub use moves::{Account, Diverged, Handling, Miss, Missed, Move, Processed, Start, Stay};
pub use progress::Progress;
pub use stream::StreamHistory;
pub use transaction::{CommittedRead, Transaction, TransactionEnd};
use tribunal_engine::client::{ConsumedRecord, Headers};
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant, Timestamp};
use tribunal_scenario::plan::{Plan, RECORD_BYTES, Writer};
pub(crate) use unseen::UNDELIVERED;
pub use value::RECORD_ID_BYTES;

const KEY_PREFIX: &str = "key-";

/// Identity of a record: the client that sent it and its number there, from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RecordId {
    /// Index into [`History::producers`].
    pub producer: u32,
    /// Number of the record at its producer, in the order of the sends.
    pub sequence: u64,
}

impl fmt::Display for RecordId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "p{}#{}", self.producer, self.sequence)
    }
}

/// A producing client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProducerInfo {
    /// `checkout-0`.
    pub name: String,
    /// Name of its table in the scenario; `None` for the probe that checks recovery.
    pub table: Option<String>,
    /// Its acks.
    pub acks: Acks,
}

/// The bytes of a key.
#[must_use]
pub fn key_bytes(key: u64) -> Bytes {
    [KEY_PREFIX, itoa::Buffer::new().format(key)].concat().into()
}

/// Whether `bytes` are those of [`key_bytes`], without making them.
fn is_key(key: Option<u64>, bytes: Option<&[u8]>) -> bool {
    let Some((key, bytes)) = key.zip(bytes) else { return key.is_none() && bytes.is_none() };
    bytes.strip_prefix(KEY_PREFIX.as_bytes()) == Some(itoa::Buffer::new().format(key).as_bytes())
}

/// How a send ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SendOutcome {
    /// Acknowledged; the offset is known unless acks=0.
    Acknowledged {
        /// Where it went.
        partition: TopicPartition,
        /// The offset the broker named.
        offset: Option<Offset>,
    },
    /// Provably without effect.
    Failed(SendFailure),
    /// It may or may not be in the log.
    Unknown(SendFailure),
    /// The run ended before it did: like unknown.
    Pending,
}

/// One send.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Send {
    /// The record.
    pub record: RecordId,
    /// When the load wanted it to start: latency counts from here.
    pub intended: Instant,
    /// When the client was really called.
    pub invoked: Instant,
    /// The partition its client chose; none if it did not come to that.
    pub placed: Option<PartitionIndex>,
    /// When the answer came.
    pub completed: Option<Instant>,
    /// How it ended.
    pub outcome: SendOutcome,
    /// The number of its key; none for a record without one.
    pub key: Option<u64>,
    /// Bytes of its value; 0 for a tombstone.
    pub size: usize,
    /// Its timestamp.
    pub timestamp: Timestamp,
}

impl Send {
    /// From when on nobody waited for it, although it was not written: its client's process ended or was fenced, or it was refused
    /// for what it is itself, as a record is that is too large. Another one would have been taken.
    #[must_use]
    pub fn abandoned(&self) -> Option<Instant> {
        self.completed.filter(|_| match &self.outcome {
            SendOutcome::Unknown(why) => *why == SendFailure::ClientDied,
            SendOutcome::Failed(why) => why.is_final(),
            SendOutcome::Acknowledged { .. } | SendOutcome::Pending => false,
        })
    }

    /// Where it was acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> Option<(&TopicPartition, Option<Offset>)> {
        match &self.outcome {
            SendOutcome::Acknowledged { partition, offset } => Some((partition, *offset)),
            SendOutcome::Failed(_) | SendOutcome::Unknown(_) | SendOutcome::Pending => None,
        }
    }
}

/// One record a consumer was given.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Read {
    /// When.
    pub at: Instant,
    /// Index of its partition in [`Reader::partitions`].
    pub partition: u32,
    /// Its offset.
    pub offset: Offset,
    /// The leader epoch of its batch.
    pub leader_epoch: LeaderEpoch,
    /// What it is; `None` if the value is not one of ours.
    pub record: Option<RecordId>,
}

/// A consuming client, and everything it was given, in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reader {
    /// `audit`, or `final` for the fresh reader at the end.
    pub name: String,
    /// The partitions it reads.
    pub partitions: Vec<TopicPartition>,
    /// What it was given.
    pub reads: Vec<Read>,
    /// Its position was set anew by `auto.offset.reset`: from and to.
    pub resets: Vec<Reset>,
}

/// A position that was set anew because it was out of range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reset {
    /// When.
    pub at: Instant,
    /// Index of its partition in [`Reader::partitions`].
    pub partition: u32,
    /// The position it had.
    pub from: Offset,
    /// The position it got.
    pub to: Offset,
}

/// A record that somebody was given and that is not as it was sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Altered {
    /// The record that its value names.
    pub record: RecordId,
    /// Where it was read.
    pub partition: TopicPartition,
    /// At which offset.
    pub offset: Offset,
    /// What of it is different: `key`.
    pub what: &'static str,
}

/// Everything clients saw in one run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct History {
    /// The producing clients; [`RecordId::producer`] is an index into this.
    pub producers: Vec<ProducerInfo>,
    /// Every send, by producer, in the order of the sends.
    pub sends: Vec<Vec<Send>>,
    /// The consumers that ran during the load.
    pub readers: Vec<Reader>,
    /// The members of consumer groups, one entry for each boot, by the time they started.
    pub members: Vec<MemberLife>,
    /// What the coordinators answered at the very end to the question for committed offsets, by group. A partition
    /// without one is absent; a group that could not be asked too.
    pub committed_at_end: BTreeMap<String, BTreeMap<TopicPartition, Offset>>,
    /// When they were asked: members may commit on while they answer. `None` if they were not.
    pub commits_asked: Option<Instant>,
    /// What fresh consumers read from the start of every partition when all was over.
    pub final_reads: BTreeMap<TopicPartition, Vec<(Offset, Option<RecordId>)>>,
    /// When the final read began: it does not see everything that is acknowledged later. `None` if there was none.
    pub final_read_began: Option<Instant>,
    /// Partitions the final read could not read to their end.
    pub unread: Vec<TopicPartition>,
    /// The producing clients with acks=0 whose requests still waited for the leader of a partition when the final read began. With each,
    /// since when nothing else happened to the partition that would explain a missing record.
    pub backlogged: BTreeMap<(u32, TopicPartition), Instant>,
    /// The first record of each later session of a producing client: it died and came back as another producer.
    pub sessions: BTreeMap<u32, Vec<u64>>,
    /// When producing clients went on after the `wait` of a transaction, in order.
    pub rested: BTreeMap<u32, Vec<Instant>>,
    /// When clients that write without transactions flushed their producers, in order.
    pub flushed: BTreeMap<u32, Vec<Instant>>,
    /// From when to when `send()` blocked in a producing client because its buffer was full, in order.
    pub blocked: BTreeMap<u32, Vec<(Instant, Instant)>>,
    /// The partitions of which a replica was compacted: a record there may have made way for a later one of its key.
    pub compacted: BTreeSet<TopicPartition>,
    /// Topics whose brokers set the timestamps of records.
    pub broker_time: BTreeSet<TopicName>,
    /// By how much the timestamps of out-of-order records lie before their sends.
    pub backdated: BTreeMap<RecordId, Duration>,
    /// The millionths of each value that are random, of the producing clients with `compresses-to`.
    pub noise: BTreeMap<u32, u32>,
    /// The headers that every record of a producing client has, if it has any.
    pub headers: BTreeMap<u32, Headers>,
    /// The records that were sent with a null value.
    pub tombstones: BTreeSet<RecordId>,
    /// When the producers with an unlimited rate stopped, because they had sent the most that a run keeps.
    pub limit_reached: Option<Instant>,
    /// Records that were not as they were sent, each sighting once.
    pub altered: Vec<Altered>,
    /// Every transaction, by its begin.
    pub transactions: Vec<Transaction>,
    /// What members of groups wrote: the place of the record that each comes from.
    pub derived: BTreeMap<RecordId, (TopicPartition, Offset)>,
    /// Which record that was: in a log that has lost records, a place has had several.
    pub made_of: BTreeMap<RecordId, RecordId>,
    /// The results that groups have made of probes, and of such results.
    pub of_probes: BTreeSet<RecordId>,
    /// What a reader of committed records found at the very end; `None` without transactions.
    pub committed_read: Option<CommittedRead>,
    /// The stream processing applications, by the name of their table.
    pub streams: BTreeMap<String, StreamHistory>,
    /// The connectors, by the name of their table.
    pub connectors: BTreeMap<String, ConnectorHistory>,
    /// What other sites got of it.
    pub across: AcrossSites,
}

impl History {
    /// All that consumers were given, in groups or alone.
    pub(crate) fn given(&self) -> impl Iterator<Item = (&TopicPartition, Read)> {
        let alone = self.readers.iter().flat_map(|one| one.reads.iter().map(|read| (&one.partitions, *read)));
        let in_groups = self.members.iter().flat_map(|life| {
            life.deliveries.iter().map(|&Delivery { at, partition, offset, leader_epoch, record, .. }| {
                (&life.partitions, Read { at, partition, offset, leader_epoch, record })
            })
        });
        alone.chain(in_groups).filter_map(|(names, read)| Some((names.get(read.partition as usize)?, read)))
    }

    /// A record has waited for a batch until `now`. Before its producer's first acknowledgment, that may have been for metadata.
    #[cold]
    pub(crate) fn note_block(&mut self, record: RecordId, now: Instant) {
        let Some(since) = self.send(record).map(|send| send.invoked) else { return };
        let starts = self.sessions.get(&record.producer).into_iter().flatten();
        let first = starts.copied().rfind(|start| *start <= record.sequence).unwrap_or(0);
        let mut earlier =
            (first..record.sequence).filter_map(|sequence| self.send(RecordId { sequence, ..record }));
        if earlier
            .find(|send| send.acknowledged().is_some())
            .is_some_and(|send| send.completed <= Some(since))
        {
            let blocks = self.blocked.entry(record.producer).or_default();
            let since = blocks.pop_if(|(_, until)| since <= *until).map_or(since, |(from, _)| from);
            blocks.push((since, now));
        }
    }

    /// From when on a send may have waited for the cluster: not before its client's last `wait` was over, however long it was due.
    pub(crate) fn wanted(&self, send: &Send) -> Instant {
        let rested = self.rested.get(&send.record.producer).map_or(&[][..], Vec::as_slice);
        let last = rested[..rested.partition_point(|at| *at <= send.invoked)].last();
        last.map_or(send.intended, |last| send.intended.max(*last))
    }

    /// What the scenario says of one of its producers; `None` for the one that sends probes.
    pub(crate) fn writer<'a>(&self, plan: &'a Plan, producer: u32) -> Option<Writer<'a>> {
        let table = self.producers.get(producer as usize)?.table.as_ref()?;
        plan.writers().find(|writer| writer.name == table)
    }

    /// The send of a record.
    #[must_use]
    pub fn send(&self, record: RecordId) -> Option<&Send> {
        self.sends.get(record.producer as usize)?.get(usize::try_from(record.sequence).ok()?)
    }

    /// The most that the age of a record is at a time, by its timestamp in a topic and with correct clocks.
    pub(crate) fn age(&self, send: &Send, topic: &TopicName, at: Instant) -> Duration {
        let backdated = self.backdated.get(&send.record).filter(|_| !self.broker_time.contains(topic));
        at.since(send.invoked) + backdated.copied().unwrap_or_default()
    }

    /// About what a record takes in a request.
    pub(crate) fn bytes_of(&self, plan: &Plan, send: &Send) -> u64 {
        let table = self.producers.get(send.record.producer as usize).and_then(|info| info.table.as_ref());
        let table = plan.producers.iter().find(|one| one.compresses_to.is_some() && Some(&one.name) == table);
        table.map_or(send.size as u64, |table| table.shrunk(send.size as u64))
            + self.header_bytes(send.record)
            + RECORD_BYTES
    }

    /// What of a record that a client was given is not as it was sent; `None` if it is intact. A topic with
    /// `message.timestamp.type=LogAppendTime` gives records another timestamp.
    fn difference(&self, send: &Send, record: &ConsumedRecord) -> Option<&'static str> {
        if !self.is_value_of(send, record.value.as_deref()) {
            Some("value")
        } else if !is_key(send.key, record.key.as_deref()) {
            Some("key")
        } else if record.headers != self.headers_of(send.record) {
            Some("headers")
        } else {
            (record.timestamp != send.timestamp && !self.broker_time.contains(&record.partition.topic))
                .then_some("timestamp")
        }
    }

    /// Which record a client was given: the whole record is compared with what was sent, and one that differs is none of
    /// ours.
    pub fn recognise(&mut self, record: &ConsumedRecord) -> Option<RecordId> {
        if self.across.mirrored.contains(&record.partition.topic) {
            return None;
        }
        let id = RecordId::of_record(record.value.as_deref(), &record.headers)?;
        let Some(what) = self.difference(self.send(id)?, record) else {
            return Some(id);
        };
        let (partition, offset) = (record.partition.clone(), record.offset);
        self.altered.push(Altered { record: id, partition, offset, what });
        None
    }

    /// The final read was given a record. A rotted offset can send it out of range, and so back to the start of the log: what it
    /// gets again then stands there only once.
    pub(crate) fn read_at_the_end(
        &mut self,
        partition: TopicPartition,
        offset: Offset,
        record: Option<RecordId>,
    ) {
        let found = self.final_reads.entry(partition).or_default();
        if found.binary_search(&(offset, record)).is_err() {
            found.push((offset, record));
        }
    }

    /// Whether a result is known to come of another record than this one.
    pub(crate) fn is_made_of_another(&self, result: RecordId, record: Option<RecordId>) -> bool {
        self.made_of.get(&result).zip(record).is_some_and(|(origin, record)| *origin != record)
    }

    /// Which session of its producer sent a record, from 0.
    #[must_use]
    pub fn session(&self, record: RecordId) -> usize {
        let starts = self.sessions.get(&record.producer);
        starts.map_or(0, |starts| starts.partition_point(|start| *start <= record.sequence))
    }

    /// Whether a record belongs to the load: the probe's do not.
    #[must_use]
    pub fn is_load(&self, record: RecordId) -> bool {
        self.producers.get(record.producer as usize).is_some_and(|producer| producer.table.is_some())
    }

    /// Whether a record is a probe, or comes of one. Checkers judge such results like all that a group writes, and they show
    /// whether a partition takes writes. But they are no work, and no part of counts, lag or latency:
    /// there are as many as the scenario has partitions, whatever its load is.
    pub(crate) fn is_probe(&self, record: RecordId) -> bool {
        !self.is_load(record) || self.of_probes.contains(&record)
    }

    /// The sends that are counted and timed: see [`History::is_probe`].
    pub(crate) fn measured_sends(&self) -> impl Iterator<Item = (&ProducerInfo, &Send)> {
        self.load_sends().filter(|(_, send)| !self.of_probes.contains(&send.record))
    }

    /// Every send of the load (the probe's are not among them).
    pub fn load_sends(&self) -> impl Iterator<Item = (&ProducerInfo, &Send)> {
        let load = self.producers.iter().zip(&self.sends).filter(|(info, _)| info.table.is_some());
        load.flat_map(|(info, sends)| sends.iter().map(move |send| (info, send)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_names_its_record_whatever_its_size() {
        let id = RecordId { producer: 3, sequence: 77 };
        for size in [0, 16, 17, 2000] {
            assert_eq!(RecordId::of_value(&id.to_value(size)), Some(id));
        }
        assert_eq!(RecordId::of_value(b"something else entirely"), None);
        assert_eq!(RecordId::of_value(b""), None);
    }

    #[test]
    fn a_record_is_recognised_only_if_all_of_it_is_as_it_was_sent() {
        let id = RecordId { producer: 0, sequence: 0 };
        let at = Instant::START;
        let (timestamp, key) = (Timestamp(5), Some(7));
        let outcome = SendOutcome::Pending;
        let send = Send {
            record: id,
            intended: at,
            invoked: at,
            placed: None,
            completed: None,
            outcome,
            key,
            size: 40,
            timestamp,
        };
        let mut history = History { sends: vec![vec![send]], ..History::default() };
        let whole = ConsumedRecord {
            partition: TopicPartition::new("orders", 0),
            offset: Offset(3),
            leader_epoch: LeaderEpoch(0),
            timestamp,
            key: Some(key_bytes(7)),
            value: Some(id.to_value(40)),
            headers: Vec::new(),
        };
        assert_eq!(history.recognise(&whole), Some(id));
        type Change = fn(&mut ConsumedRecord);
        let changes: [(&str, Change); 7] = [
            ("value", |record| {
                record.value = record.value.take().map(|value| [&value[..39], b","].concat().into());
            }),
            ("key", |record| record.key = Some(Bytes::from_static(b"key-07"))),
            ("key", |record| record.key = Some(key_bytes(70))),
            ("value", |record| record.value = Some(RecordId { producer: 0, sequence: 0 }.to_value(39))),
            ("key", |record| record.key = None),
            ("headers", |record| record.headers = vec![(Bytes::from_static(b"trace"), None)]),
            ("timestamp", |record| record.timestamp = Timestamp(6)),
        ];
        for (what, change) in changes {
            let mut record = whole.clone();
            change(&mut record);
            assert_eq!(history.recognise(&record), None, "{what}");
            assert_eq!(history.altered.last().map(|altered| altered.what), Some(what));
        }
        history.broker_time.insert(TopicName::new("orders"));
        let stamped = ConsumedRecord { timestamp: Timestamp(9), ..whole };
        assert_eq!(history.recognise(&stamped), Some(id), "the broker's clock is the topic's wish");
    }
}
