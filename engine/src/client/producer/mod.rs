//! A producer with Kafka's semantics and settings.
//!
//! Records are put into batches in the order of the calls, at the moment of the call, one queue per partition; a
//! call that would block in Kafka (no metadata yet, buffer full) waits in line here, and all later ones behind it.
//! One sender task sends what is ready, retries within `retries` and `delivery.timeout.ms`, and tells each record
//! its outcome.
//!
//! With `enable.idempotence` (the default) every batch is numbered: the records of a partition are written once and
//! in order, whatever is retried (`sequences`). Without it the order is kept with
//! `max.in.flight.requests.per.connection` = 1 only, and a batch whose answer was lost may be written twice. A batch
//! that a broker finds too large is sent again in parts.
//!
//! With a `transactional.id` records are sent in transactions (`transaction`); what is said to their coordinator stands in
//! `ownership`.

mod accumulator;
mod batch;
mod delivery;
#[cfg(test)]
mod idempotence_tests;
mod identity;
mod metrics;
mod ownership;
mod partitioner;
mod queues;
mod schedule;
mod sender;
mod sequences;
mod shrinking;
#[cfg(test)]
mod tests;
mod transaction;
#[cfg(test)]
mod transaction_tests;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::rc::Rc;

use bytes::Bytes;
use tokio::sync::oneshot;

use self::accumulator::Accumulator;
use self::batch::{Batch, Content};
pub use self::delivery::Report;
use self::delivery::{Promise, Reports};
use self::ownership::{Open, Ownership};
use self::partitioner::{RoundRobin, Sticky, murmur2, partition_for_hash};
pub use self::transaction::{BeginError, Transaction};
use super::Bootstrap;
use super::cluster::{Cluster, ClusterConfig};
use super::outcome::{ClientError, Outcome};
use super::signal::Signal;
use crate::config::{Partitioner, ProducerConfig};
use crate::driver::{Clock as _, Platform, Spawner as _};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::offset::Offset;
use crate::rng::Rng;
use crate::time::{Duration, Instant, Now, Timestamp};

/// A record to send.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProducerRecord {
    /// The topic.
    pub topic: TopicName,
    /// The partition, if it is not left to the partitioner.
    pub partition: Option<PartitionIndex>,
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
    /// The timestamp; the wall clock if there is none.
    pub timestamp: Option<Timestamp>,
}

impl ProducerRecord {
    /// A record without a key, in the partition that the partitioner chooses.
    #[must_use]
    pub fn new(topic: impl Into<TopicName>, value: impl Into<Bytes>) -> ProducerRecord {
        let value = Some(value.into());
        ProducerRecord { topic: topic.into(), partition: None, key: None, value, timestamp: None }
    }

    /// The same with a key: records of one key are in one partition.
    #[must_use]
    pub fn key(self, key: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord { key: Some(key.into()), ..self }
    }

    /// The same in this partition.
    #[must_use]
    pub fn partition(self, index: i32) -> ProducerRecord {
        ProducerRecord { partition: Some(PartitionIndex(index)), ..self }
    }
}

/// Headers of a record, in order. Keys may repeat, and need not be UTF-8.
pub type Headers = Vec<(Bytes, Option<Bytes>)>;

/// Where a record was written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordMetadata {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset; `None` with acks=0.
    pub offset: Option<Offset>,
}

/// Told once, when a record has its partition.
type WhenPlaced = Box<dyn FnOnce(PartitionIndex)>;

/// A record that could not be put into a batch yet.
struct Blocked {
    topic: TopicName,
    /// The partition, once it is chosen.
    partition: Option<PartitionIndex>,
    /// The partition was given, and may not exist.
    given: bool,
    /// The hash that chooses the partition in place of the partitioner.
    hash: Option<u32>,
    timestamp: Option<Timestamp>,
    record: Content,
    number: u64,
    deadline: Instant,
    placed: Option<WhenPlaced>,
    promise: Promise,
}

/// Whether a record could be put into a batch.
enum Placed {
    /// It could; the sender should look at the batch if `wake`.
    Done { partition: PartitionIndex, wake: bool },
    /// It could not.
    Blocked(Box<Blocked>, Obstacle),
}

/// Why a record cannot be put into a batch.
enum Obstacle {
    Metadata,
    Memory,
    Refused(ClientError),
}

struct State {
    accumulator: Accumulator,
    sticky: Sticky,
    round_robin: RoundRobin,
    blocked: VecDeque<Blocked>,
    /// Records accepted so far.
    accepted: u64,
    /// Flushes under way: all records before the number must have their outcome.
    flushes: Vec<(u64, oneshot::Sender<()>)>,
    /// No record is taken any more.
    closing: bool,
    /// Nothing is sent any more.
    aborted: bool,
    /// Why nothing can ever be sent any more.
    fatal: Option<ClientError>,
    /// The transaction that is open.
    open: Option<Open>,
    rng: Rng,
}

impl State {
    /// The open transaction, if there is one, can only be aborted.
    fn fail_transaction(&mut self, error: &ClientError) {
        if let Some(open) = &mut self.open {
            open.failure.get_or_insert_with(|| error.clone());
        }
    }

    /// A batch is given up. If it has a number already, its partition misses one.
    fn lose(&mut self, batch: &Batch) {
        if let Some(open) = &mut self.open {
            open.lacks_numbers |= batch.number.is_some();
        }
    }
}

struct Shared<P: Platform> {
    platform: P,
    cluster: Cluster<P>,
    config: ProducerConfig,
    /// How long a leader may wait for replicas.
    ack_timeout: Cell<Duration>,
    signal: Rc<Signal>,
    state: RefCell<State>,
    sensors: RefCell<metrics::Sensors>,
    reports: Rc<Reports>,
    /// Of a producer with a `transactional.id`.
    ownership: Option<Ownership<P>>,
}

/// A producer. Dropping it gives up what is not sent; [`Producer::close`] does not.
pub struct Producer<P: Platform> {
    shared: Rc<Shared<P>>,
}

impl<P: Platform> Producer<P> {
    /// Starts a producer: one sender task and one metadata task. It connects at once.
    #[must_use]
    #[expect(
        clippy::needless_pass_by_value,
        reason = "the producer owns its platform and its stream of randomness"
    )]
    pub fn start(
        platform: P,
        bootstrap: impl Into<Bootstrap>,
        client_id: &str,
        config: ProducerConfig,
        rng: Rng,
    ) -> Self {
        let signal = Rc::new(Signal::default());
        let settings = ClusterConfig { transactions: config.transactions, ..ClusterConfig::from(&config) };
        let cluster = Cluster::start(&platform, bootstrap.into(), client_id, settings, &rng, signal.clone());
        let state = State {
            accumulator: Accumulator::new(&config),
            sticky: Sticky::new(rng.fork("partitioner")),
            round_robin: RoundRobin::default(),
            blocked: VecDeque::new(),
            accepted: 0,
            flushes: Vec::new(),
            closing: false,
            aborted: false,
            fatal: None,
            open: None,
            rng: rng.fork("retry"),
        };
        let ownership = config.transactional_id.as_ref().map(|id| Ownership::new(&cluster, id));
        let shared = Rc::new(Shared {
            platform: platform.clone(),
            cluster,
            ack_timeout: Cell::new(config.request_timeout),
            config,
            signal,
            state: RefCell::new(state),
            sensors: RefCell::default(),
            reports: Rc::default(),
            ownership,
        });
        platform.spawner().spawn("producer-sender", sender::run(shared.clone()));
        Producer { shared }
    }

    /// The same producer, which lets a leader wait this long for replicas. With `None` that is as long as the producer waits
    /// for the response, as in the Java client; librdkafka has a setting for each.
    #[must_use]
    pub fn with_ack_timeout(self, timeout: Option<Duration>) -> Self {
        self.shared.ack_timeout.set(timeout.unwrap_or(self.shared.config.request_timeout));
        self
    }

    /// Sends a record. It is on its way when this returns; the future only tells its outcome and may be dropped. A producer with a
    /// `transactional.id` sends in transactions only: see [`Producer::begin`].
    pub fn send(&self, record: ProducerRecord) -> impl Future<Output = Outcome<RecordMetadata>> + use<P> {
        self.send_with_headers(record, Headers::new())
    }

    /// Sends a record with headers.
    pub fn send_with_headers(
        &self,
        record: ProducerRecord,
        headers: Headers,
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<P> {
        self.hand_over(record, headers, None, None)
    }

    /// Requests the metadata of topics that records will be sent to. Otherwise each new topic costs a request of its own.
    pub fn expect_topics<'t>(&self, topics: impl IntoIterator<Item = &'t TopicName>) {
        topics.into_iter().for_each(|topic| self.shared.cluster.want(topic));
    }

    /// The latest leader epoch of a partition that the producer has seen, or [`LeaderEpoch::NONE`].
    #[must_use]
    pub fn leader_epoch(&self, partition: &TopicPartition) -> LeaderEpoch {
        self.shared.cluster.metadata().leader_epoch(partition)
    }

    /// Sends a record to the partition that the default partitioner chooses for `partition_key`, whatever its own key and
    /// `partitioner.class` are.
    pub fn send_partitioned_by(
        &self,
        record: ProducerRecord,
        headers: Headers,
        partition_key: &[u8],
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<P> {
        self.hand_over(record, headers, Some(murmur2(partition_key)), None)
    }

    /// Sends a record and tells the partition as soon as it is chosen, so also of a record that is never acknowledged.
    pub fn send_placed<F: FnOnce(PartitionIndex) + 'static>(
        &self,
        record: ProducerRecord,
        headers: Headers,
        placed: F,
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<P, F> {
        self.hand_over(record, headers, None, Some(Box::new(placed)))
    }

    fn hand_over(
        &self,
        record: ProducerRecord,
        headers: Headers,
        hash: Option<u32>,
        placed: Option<WhenPlaced>,
    ) -> impl Future<Output = Outcome<RecordMetadata>> + use<P> {
        let (promise, outcome) = oneshot::channel();
        let now = self.shared.platform.clock().now();
        self.shared.accept((record, headers), hash, placed, Promise::Future(promise), now);
        async move { outcome.await.unwrap_or(Outcome::Unknown(ClientError::Closed)) }
    }

    /// Sends everything without regard to `linger.ms` and waits until all records sent before have their outcome.
    pub async fn flush(&self) {
        self.shared.flush().await;
    }

    /// Takes no record any more, waits until all have their outcome, and ends. A transaction that was dropped is aborted.
    pub async fn close(self) {
        self.end_what_is_open().await;
        self.shared.state.borrow_mut().closing = true;
        self.flush().await;
    }
}

impl<P: Platform> Drop for Producer<P> {
    fn drop(&mut self) {
        let mut state = self.shared.state.borrow_mut();
        state.closing = true;
        state.aborted = true;
        drop(state);
        self.shared.signal.raise();
    }
}

impl<P: Platform> Shared<P> {
    fn now(&self) -> Instant {
        self.platform.clock().now().mono
    }

    async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        {
            let mut state = self.state.borrow_mut();
            let mark = state.accepted;
            state.flushes.push((mark, done));
        }
        self.signal.raise();
        // An error means that the sender is gone, and with it every record.
        let _ = flushed.await;
    }

    /// Takes a record: into a batch if nothing is in its way, and then returns its partition, else in line.
    fn accept(
        &self,
        (record, headers): (ProducerRecord, Headers),
        hash: Option<u32>,
        placed: Option<WhenPlaced>,
        promise: Promise,
        now: Now,
    ) -> Option<PartitionIndex> {
        let ProducerRecord { topic, partition, key, value, timestamp } = record;
        let record = Content { key, value, headers };
        // A batch takes `batch.size` bytes of the buffer, however small its records are.
        let buffer = self.config.buffer_memory;
        let reserved = record.batch_bytes().max(self.config.batch_size);
        let (bytes, bytes_max) = if reserved > buffer {
            (reserved, buffer)
        } else {
            (record.batch_bytes(), self.config.max_request_size)
        };
        let state = &mut *self.state.borrow_mut();
        let refused = if let Some(fatal) = &state.fatal {
            Some(fatal.clone())
        } else if state.closing {
            Some(ClientError::Closed)
        } else if self.ownership.is_some() && state.open.is_none() {
            Some(ClientError::Broker(ErrorCode::InvalidTxnState))
        } else if let Some(failure) = state.open.as_ref().and_then(|open| open.failure.as_ref()) {
            Some(failure.clone())
        } else if bytes > bytes_max {
            Some(ClientError::RecordTooLarge { bytes, bytes_max })
        } else {
            None
        };
        if let Some(error) = refused {
            self.note_failed(1);
            state.fail_transaction(&error);
            promise.keep(Outcome::Failed(error));
            return None;
        }
        let number = state.accepted;
        state.accepted += 1;
        let deadline = now.mono.after(self.config.max_block);
        let given = partition.is_some();
        let blocked =
            Blocked { topic, partition, given, hash, timestamp, record, number, deadline, placed, promise };
        if !state.blocked.is_empty() {
            state.blocked.push_back(blocked);
            return None;
        }
        match self.place(state, blocked, now) {
            Placed::Done { partition, wake } => {
                if wake {
                    self.signal.raise();
                }
                Some(partition)
            }
            Placed::Blocked(blocked, _) => {
                state.blocked.push_back(*blocked);
                self.signal.raise();
                None
            }
        }
    }

    /// Puts a record into a batch, if nothing is in its way.
    fn place(&self, state: &mut State, blocked: Blocked, now: Now) -> Placed {
        let chosen = match self.choose(state, &blocked) {
            Ok(chosen) => chosen,
            Err(obstacle) => return Placed::Blocked(Box::new(blocked), obstacle),
        };
        let timestamp = blocked.timestamp.unwrap_or(now.wall);
        let is_spread = self.config.partitioner == Partitioner::Default
            && !blocked.given
            && blocked.hash.is_none()
            && self.key(&blocked).is_none();
        let partition = TopicPartition { topic: blocked.topic, partition: chosen };
        let (record, number) = (&blocked.record, blocked.number);
        match state.accumulator.append(&partition, record, number, (now.mono, timestamp), blocked.promise) {
            Ok(appended) => {
                let is_full = state.accumulator.is_full(&partition);
                if is_spread {
                    state.sticky.took(&partition, appended.bytes, self.config.batch_size, is_full);
                }
                if let Some(placed) = blocked.placed {
                    placed(chosen);
                }
                Placed::Done { partition: chosen, wake: appended.is_new || is_full }
            }
            Err(promise) => {
                let blocked = Blocked { topic: partition.topic, partition: Some(chosen), promise, ..blocked };
                Placed::Blocked(Box::new(blocked), Obstacle::Memory)
            }
        }
    }

    /// The key that decides about the partition.
    fn key<'a>(&self, blocked: &'a Blocked) -> Option<&'a Bytes> {
        blocked.record.key.as_ref().filter(|_| !self.config.partitioner_ignore_keys)
    }

    fn choose(&self, state: &mut State, blocked: &Blocked) -> Result<PartitionIndex, Obstacle> {
        let topic = &blocked.topic;
        let metadata = self.cluster.metadata();
        let error = metadata.topic_error(topic);
        if matches!(error, ErrorCode::InvalidTopicException | ErrorCode::TopicAuthorizationFailed) {
            return Err(Obstacle::Refused(ClientError::Broker(error)));
        }
        let Some(count) = metadata.partition_count(topic) else { return Err(Obstacle::Metadata) };
        if let (None, Some(hash)) = (blocked.partition, blocked.hash) {
            return Ok(partition_for_hash(hash, count));
        }
        let available = || metadata.available(topic);
        match (blocked.partition, self.config.partitioner, self.key(blocked)) {
            (Some(partition), _, _) => {
                let exists = usize::try_from(partition.0).is_ok_and(|index| index < count);
                if exists { Ok(partition) } else { Err(Obstacle::Metadata) }
            }
            (None, Partitioner::RoundRobin, _) => Ok(state.round_robin.next(topic, available(), count)),
            (None, Partitioner::Default, Some(key)) => Ok(partition_for_hash(murmur2(key), count)),
            (None, Partitioner::Default, None) => {
                // Once all is sent no batch can stay half full, so a slow producer moves on after `batch.size` bytes, too.
                let is_sent = |partition| {
                    state.accumulator.first(&TopicPartition { topic: topic.clone(), partition }).is_none()
                };
                if let Some(partition) = state.sticky.current(topic, count, self.config.batch_size, is_sent) {
                    return Ok(partition);
                }
                let available = available();
                let adapts = self.config.partitioner_adaptive_partitioning_enable;
                let waiting = if adapts { state.accumulator.waiting(topic, available, count) } else { None };
                Ok(state.sticky.choose(topic, available, count, waiting.as_deref()))
            }
        }
    }
}
