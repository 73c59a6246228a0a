//! Records, with types and as bytes.

use bytes::Bytes;
use tribunal_engine::client::Headers;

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
