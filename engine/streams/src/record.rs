//! Records, with types and as bytes.

use bytes::Bytes;
use tribunal_engine::client::Headers;
use tribunal_engine::id::TopicName;

/// A record in a topology.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record<K, V> {
    /// Its key.
    pub key: K,
    /// Its value.
    pub value: V,
    /// Its event time, in milliseconds since the epoch.
    pub timestamp: i64,
}

/// A record in a topic.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RawRecord {
    /// Its key.
    pub key: Option<Bytes>,
    /// Its value.
    pub value: Option<Bytes>,
    /// Its timestamp, in milliseconds since the epoch.
    pub timestamp: i64,
    /// Its headers.
    pub headers: Headers,
}

/// A record that a task writes.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Output {
    /// A sink, repartition or dead-letter topic.
    pub topic: TopicName,
    /// The record.
    pub record: RawRecord,
    /// The bytes that choose its partition, if they are not its key.
    pub partition_key: Option<Bytes>,
}
