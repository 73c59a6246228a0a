//! What a sink connector implements.

use tribunal_engine::client::ConsumedRecord;

use crate::{Data, Error};

/// A record from Kafka.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SinkRecord {
    /// The key, as `key.converter` reads it.
    pub key: Data,
    /// The value, as `value.converter` reads it.
    pub value: Data,
    /// The record as it was fetched, with its partition, offset, timestamp and headers.
    pub original: ConsumedRecord,
}

/// A record that the external system does not accept. `errors.tolerance` decides what happens to it.
#[derive(Clone, Debug)]
pub struct Rejected {
    /// The record's [`SinkRecord::original`].
    pub record: ConsumedRecord,
    /// Why.
    pub reason: String,
}

/// Writes to an external system. It gets each record at least once, in the order of its partition.
pub trait Sink {
    /// Called first.
    fn start(&mut self) -> impl Future<Output = Result<(), Error>> {
        async { Ok(()) }
    }

    /// Takes records, and may buffer them. After [`Error::Retriable`] it gets them again.
    fn put(&mut self, records: &[SinkRecord]) -> impl Future<Output = Result<Vec<Rejected>, Error>>;

    /// Makes all records durable; their offsets are committed afterwards. After [`Error::Retriable`], the records since the last
    /// commit come again.
    fn flush(&mut self) -> impl Future<Output = Result<(), Error>>;
}
