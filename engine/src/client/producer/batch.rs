//! One batch of records on its way to one partition: its bytes, its promises, its history.

use bytes::Bytes;

use super::Headers;
use super::delivery::Promise;
use super::sequences::Number;
use super::shrinking::Share;
use crate::client::outcome::{ClientError, Outcome};
use crate::epoch::LeaderEpoch;
use crate::id::TopicPartition;
use crate::offset::Offset;
use crate::record::{BatchBuilder, Compression, RecordBatch, sequence_after};
use crate::time::{Instant, Timestamp};

/// Most bytes a record adds to its key and value (Kafka's `DefaultRecord.MAX_RECORD_OVERHEAD`).
const RECORD_OVERHEAD_BYTES: usize = 21;
/// Bytes of an empty batch.
const BATCH_OVERHEAD_BYTES: usize = 61;

/// Most bytes of a batch before compression, however well it shrinks: they wait in memory, and nobody here decompresses over 128 MiB.
const PLAIN_BYTES_MAX: usize = 32 << 20;

/// Most bytes a header adds to its key and value.
const HEADER_OVERHEAD_BYTES: usize = 10;

/// What is written of a record.
pub(super) struct Content {
    pub(super) key: Option<Bytes>,
    pub(super) value: Option<Bytes>,
    pub(super) headers: Headers,
}

impl Content {
    /// The most bytes it can take in a batch.
    pub(super) fn bytes(&self) -> usize {
        let length = |part: &Option<Bytes>| part.as_ref().map_or(0, Bytes::len);
        let headers = self.headers.iter();
        let headers: usize =
            headers.map(|(key, value)| HEADER_OVERHEAD_BYTES + key.len() + length(value)).sum();
        RECORD_OVERHEAD_BYTES + length(&self.key) + length(&self.value) + headers
    }

    /// The most bytes it can take in a batch of its own.
    pub(super) fn batch_bytes(&self) -> usize {
        BATCH_OVERHEAD_BYTES + self.bytes()
    }
}

enum State {
    Open(BatchBuilder),
    /// With the number it was sealed with.
    Sealed(Bytes, Option<Number>),
}

/// A batch.
pub(super) struct Batch {
    state: State,
    /// How much it is expected to shrink; none without compression, and for the parts of a batch that was too large.
    pub(super) expected: Option<Share>,
    /// How much it did, from when it is compressed until it is sent for the first time.
    shrunk: Option<Share>,
    promises: Vec<Promise>,
    /// Number of its first record among all records of the producer. For a part of a batch it is a lower limit, which is unique only
    /// in its partition.
    pub(super) first_record: u64,
    /// The `first_record` of the batch that it was before any split.
    origin: u64,
    /// When its first record came: `linger.ms` and `delivery.timeout.ms` count from here.
    pub(super) created: Instant,
    /// Attempts that failed.
    pub(super) failures: u32,
    /// Not to be sent again before.
    pub(super) not_before: Instant,
    /// Leader epoch of the last attempt.
    pub(super) leader_epoch: LeaderEpoch,
    /// Bytes of `buffer.memory` it holds.
    pub(super) reserved: usize,
    /// How many records it holds.
    pub(super) count: i32,
    /// The number an idempotent producer gave it.
    pub(super) number: Option<Number>,
    /// The last error that left room for an effect.
    doubt: Option<ClientError>,
    /// The last error.
    last: Option<ClientError>,
    /// It was part of a batch that was too large.
    pub(super) is_split: bool,
    /// It is part of a transaction.
    pub(super) is_transactional: bool,
}

impl Batch {
    /// An empty batch that holds `reserved` bytes of the buffer.
    pub(super) fn new(
        compression: Compression,
        first_record: u64,
        created: Instant,
        reserved: usize,
    ) -> Self {
        Batch {
            state: State::Open(BatchBuilder::new(compression)),
            expected: None,
            shrunk: None,
            promises: Vec::new(),
            first_record,
            origin: first_record,
            created,
            failures: 0,
            not_before: created,
            leader_epoch: LeaderEpoch::NONE,
            reserved,
            count: 0,
            number: None,
            doubt: None,
            last: None,
            is_split: false,
            is_transactional: false,
        }
    }

    /// Makes room for as many records and bytes as the batch before it has.
    pub(super) fn reserve_like(&mut self, full: &Batch) {
        self.promises.reserve(full.promises.len());
        if let (State::Open(builder), None) = (&mut self.state, self.expected) {
            builder.reserve(full.size_bytes().min(self.reserved));
        }
    }

    /// True if a record of `bytes` bytes still fits below `size_max`.
    pub(super) fn has_room(&self, bytes: usize, size_max: usize) -> bool {
        match &self.state {
            State::Open(builder) => {
                let is_huge = self.expected.is_some() && builder.size_bytes() + bytes > PLAIN_BYTES_MAX;
                builder.count() == 0 || self.size_bytes() + bytes <= size_max && !is_huge
            }
            State::Sealed(..) => false,
        }
    }

    /// Adds a record. The batch must not be sealed.
    pub(super) fn push(&mut self, record: &Content, timestamp: Timestamp, promise: Promise) {
        let State::Open(builder) = &mut self.state else {
            unreachable!("a sealed batch has no room");
        };
        let headers: Vec<(&[u8], Option<&[u8]>)> =
            record.headers.iter().map(|(key, value)| (&key[..], value.as_deref())).collect();
        builder.push(timestamp, record.key.as_deref(), record.value.as_deref(), &headers);
        self.count = builder.count();
        self.promises.push(promise);
    }

    /// Its size on the wire, as far as that is known before it is sealed.
    pub(super) fn size_bytes(&self) -> usize {
        match &self.state {
            State::Open(builder) => match self.expected {
                None => builder.size_bytes(),
                Some(share) => {
                    BATCH_OVERHEAD_BYTES + share.expect(builder.size_bytes() - BATCH_OVERHEAD_BYTES)
                }
            },
            State::Sealed(bytes, _) => bytes.len(),
        }
    }

    /// Seals the batch under its number and gives its bytes: the same for every attempt under one number.
    pub(super) fn seal(&mut self) -> Bytes {
        let sealed = match std::mem::replace(&mut self.state, State::Sealed(Bytes::new(), None)) {
            State::Open(mut builder) => {
                if let Some(Number { identity, sequence }) = self.number {
                    builder.set_producer(identity.id, identity.epoch, sequence);
                }
                if self.is_transactional {
                    builder.set_transactional();
                }
                let plain = builder.size_bytes() - BATCH_OVERHEAD_BYTES;
                let bytes = builder.build();
                self.shrunk = self.expected.map(|_| Share::of(bytes.len() - BATCH_OVERHEAD_BYTES, plain));
                bytes
            }
            State::Sealed(bytes, number) if number == self.number => bytes,
            State::Sealed(bytes, _) => renumbered(bytes, self.number),
        };
        self.state = State::Sealed(sealed.clone(), self.number);
        sealed
    }

    /// Compresses it now, if it is to be compressed: its plain bytes are more than it holds of `buffer.memory`.
    pub(super) fn compress(&mut self) {
        if self.expected.is_some() {
            self.seal();
        }
    }

    /// How much it has shrunk, once.
    pub(super) fn take_shrunk(&mut self) -> Option<Share> {
        self.shrunk.take()
    }

    /// The same records in smaller batches, for a broker that found this one too large: of `batch.size` first, and then of
    /// half as much each time (Kafka's `ProducerBatch.split`). Numbers stay, record by record.
    pub(super) fn split(mut self, batch_size: usize) -> Vec<Batch> {
        let sealed = self.seal();
        let size_max = if self.is_split { sealed.len() / 2 } else { batch_size };
        let batch = RecordBatch::parse(sealed).expect(BUILT_HERE);
        let mut parts: Vec<Batch> = Vec::new();
        let promises = std::mem::take(&mut self.promises);
        for ((place, record), promise) in (0_i32..).zip(batch.records().expect(BUILT_HERE)).zip(promises) {
            let record = record.expect(BUILT_HERE);
            let content = Content { key: record.key, value: record.value, headers: record.headers };
            if parts.last().is_none_or(|last| !last.has_room(content.bytes(), size_max)) {
                let first_record = self.first_record + u64::from(place.unsigned_abs());
                let reserved = std::mem::take(&mut self.reserved);
                let mut part = Batch::new(batch.compression(), first_record, self.created, reserved);
                let number =
                    |number: Number| Number { sequence: sequence_after(number.sequence, place), ..number };
                part.number = self.number.map(number);
                (part.failures, part.leader_epoch, part.is_split) = (self.failures, self.leader_epoch, true);
                (part.is_transactional, part.origin) = (self.is_transactional, self.origin);
                parts.push(part);
            }
            parts.last_mut().expect("there is one").push(&content, record.timestamp, promise);
        }
        parts
    }

    /// Unique among the batches of a producer, and in the order of their first records.
    pub(super) fn id(&self) -> (u64, u64) {
        (self.first_record, self.origin)
    }

    /// True if an attempt may have written it.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.doubt.is_some()
    }

    /// True once its records know their outcome.
    pub(super) fn is_finished(&self) -> bool {
        self.promises.is_empty()
    }

    /// Notes that an attempt failed.
    pub(super) fn note_failure(&mut self, error: ClientError, doubtful: bool) {
        if doubtful {
            self.doubt = Some(error.clone());
        }
        self.last = Some(error);
    }

    /// The last error, in doubt or not.
    pub(super) fn last_error(&self) -> Option<Box<ClientError>> {
        self.last.clone().map(Box::new)
    }

    /// Tells every record that it was acknowledged from `base` on.
    pub(super) fn succeed(&mut self, partition: &TopicPartition, base: Option<Offset>) {
        for (place, promise) in (0..).zip(self.promises.drain(..)) {
            promise.succeed(partition, base.map(|base| base.plus(place)));
        }
    }

    /// Tells every record that it was given up. It is unknown if this or an earlier attempt may have had an effect. Answers how
    /// many were told.
    pub(super) fn give_up(&mut self, error: &ClientError, doubtful: bool) -> usize {
        let records = self.promises.len();
        for promise in self.promises.drain(..) {
            let outcome = match (&self.doubt, doubtful) {
                (_, true) => Outcome::Unknown(error.clone()),
                (Some(doubt), false) if !matches!(error, ClientError::DeliveryTimeout { .. }) => {
                    Outcome::Unknown(doubt.clone())
                }
                (Some(_), false) => Outcome::Unknown(error.clone()),
                (None, false) => Outcome::Failed(error.clone()),
            };
            promise.keep(outcome);
        }
        records
    }
}

const BUILT_HERE: &str = "this producer built it";

/// The same records under another number.
fn renumbered(sealed: Bytes, number: Option<Number>) -> Bytes {
    let Some(Number { identity, sequence }) = number else { return sealed };
    let batch = RecordBatch::parse(sealed).expect(BUILT_HERE);
    batch.with_producer(identity.id, identity.epoch, sequence).to_bytes()
}
