//! What a source connector implements.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_engine::client::{Headers, RecordMetadata};
use tribunal_engine::id::{PartitionIndex, TopicName};
use tribunal_engine::time::{Duration, Timestamp};

use crate::{Data, Error, Value};

/// A part of the external system that has a position of its own, such as one file. The default suits a source with a single part.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SourcePartition(Rc<str>);

impl SourcePartition {
    /// The part with this name, by convention a struct: `{"filename":"test.txt"}`.
    #[must_use]
    pub fn new(name: &Value) -> SourcePartition {
        SourcePartition(name.to_json().into())
    }

    /// Its name.
    #[must_use]
    pub fn as_json(&self) -> &str {
        &self.0
    }
}

impl Default for SourcePartition {
    fn default() -> SourcePartition {
        SourcePartition::new(&Value::structure([]))
    }
}

/// Source offsets: how far each part has been read. The source decides what a position means.
pub type Positions = BTreeMap<SourcePartition, Value>;

pub(crate) type OnAcknowledged = Box<dyn FnOnce(&RecordMetadata)>;

/// A record for Kafka.
#[non_exhaustive]
pub struct SourceRecord {
    /// The topic. The worker creates it if it does not exist.
    pub topic: TopicName,
    /// The partition, if it is not left to the partitioner.
    pub partition: Option<PartitionIndex>,
    /// The key.
    pub key: Data,
    /// The value.
    pub value: Data,
    /// The timestamp; the time of sending if there is none.
    pub timestamp: Option<Timestamp>,
    /// The headers, which no converter touches.
    pub headers: Headers,
    /// Called once Kafka has acknowledged the record.
    pub on_acknowledged: Option<OnAcknowledged>,
}

impl SourceRecord {
    /// A record without a key.
    pub fn new(topic: impl Into<TopicName>, value: impl Into<Data>) -> SourceRecord {
        SourceRecord {
            topic: topic.into(),
            partition: None,
            key: Data::default(),
            value: value.into(),
            timestamp: None,
            headers: Headers::new(),
            on_acknowledged: None,
        }
    }

    /// The same with a key.
    #[must_use]
    pub fn key(self, key: impl Into<Data>) -> SourceRecord {
        SourceRecord { key: key.into(), ..self }
    }
}

/// Records that belong together. A position comes after all of them, so a restart can never begin in their middle.
#[non_exhaustive]
pub struct SourceEvent {
    /// Where they come from.
    pub partition: SourcePartition,
    /// The records; there may be none.
    pub records: Vec<SourceRecord>,
    /// Where to resume after them, if that is possible here.
    pub position: Option<Value>,
    /// The topics of records that are still to come, so that the worker can create them together.
    pub upcoming: Vec<TopicName>,
    /// What begins or ends before its records.
    pub(crate) replacing: Option<Replacing>,
}

/// The bounds of the records that replace all keys of some topics.
pub(crate) enum Replacing {
    Begin(BTreeSet<TopicName>),
    /// The worker deletes the other keys, with [`Source::deletion`].
    End,
}

impl SourceEvent {
    /// Records without a position: after a restart, they come again until a later event's position is stored.
    #[must_use]
    pub fn new(partition: SourcePartition, records: Vec<SourceRecord>) -> SourceEvent {
        SourceEvent { partition, records, position: None, upcoming: Vec::new(), replacing: None }
    }

    /// The same with the position that follows them.
    #[must_use]
    pub fn ends_at(self, position: Value) -> SourceEvent {
        SourceEvent { position: Some(position), ..self }
    }
}

/// Reads an external system. Its records are written at least once, in the order of [`Source::poll`].
pub trait Source {
    /// Whether its users can set `errors.tolerance`, which messages about a refused record then offer.
    const CAN_SKIP: bool = true;

    /// Called first, with the positions that the worker has stored for this connector.
    fn start(&mut self, stored: &Positions) -> impl Future<Output = Result<(), Error>>;

    /// The topics that must keep all that this source has written, each with whether its keys must stay in their partitions. The
    /// connector stops if one is deleted or replaced, or has such keys and gets more partitions.
    fn topics(&self) -> BTreeMap<TopicName, bool> {
        BTreeMap::new()
    }

    /// Called after [`Source::start`] if some of [`Source::topics`] were deleted or replaced, or were written before any position
    /// was stored. The source writes them again, and the next position that it gives must lead to that after a restart too.
    fn refill(&mut self, _topics: &BTreeSet<TopicName>) {}

    /// The values that delete a key whose last value is `last`.
    #[doc(hidden)]
    fn deletion(&self, _last: Data) -> Vec<Data> {
        vec![Data::default()]
    }

    /// The next events, or `None` if there will never be more. If there is nothing, it should wait up to `limit`.
    ///
    /// The future is dropped when the connector stops, and not otherwise.
    fn poll(&mut self, limit: Duration) -> impl Future<Output = Result<Option<Vec<SourceEvent>>, Error>>;

    /// Asked after each poll: whether positions are to be stored now, and not only after `offset.flush.interval.ms`.
    fn needs_flush(&mut self) -> bool {
        false
    }

    /// Kafka has acknowledged everything up to these positions, and they are stored. Only now may the external system discard it.
    fn stored(&mut self, _positions: &Positions) -> impl Future<Output = ()> {
        async {}
    }

    /// Called about once a second in place of [`Source::poll`], while the worker waits for Kafka.
    fn keep_alive(&mut self) -> impl Future<Output = ()> {
        async {}
    }

    /// Called last.
    fn stop(&mut self) -> impl Future<Output = ()> {
        async {}
    }
}
