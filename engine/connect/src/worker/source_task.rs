//! Runs a source: polls it, sends its records, and stores the positions of what Kafka has acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::rc::Rc;

use bytes::Bytes;
use futures_util::future::{Either, LocalBoxFuture, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tribunal_engine::client::{
    ClientError, Headers, NewTopic, Outcome, Producer, ProducerRecord, RecordMetadata,
};
use tribunal_engine::driver::{Clock as _, Platform, Spawner as _};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::{Duration, Instant};

use super::Shared;
use super::acknowledged::{Acknowledged, Ticket};
use super::sweep::{Leftover, Replacement, Sweep};
use super::written::Written;
use crate::config::SourceConfig;
use crate::source::{OnAcknowledged, Replacing};
use crate::{Error, Source, SourceEvent, SourcePartition, SourceRecord};

/// The source is not polled while so many bytes wait for Kafka.
const IN_FLIGHT_BYTES_MAX: usize = 8 << 20;
/// What a record in flight takes besides its key and value.
const RECORD_OVERHEAD: usize = 512;
/// A topic is expected to accept a record of this size, which is the default `batch.size`.
const SMALL_BYTES_MAX: usize = 16 << 10;
const POLL: Duration = Duration::from_secs(1);
/// After so long without an acknowledgment, the log says that the connector waits.
const PATIENCE: Duration = Duration::from_secs(30);
/// The header of the records that delete a key which a source no longer has.
const VANISHED: &str = "__tribunal.vanished";

struct Sent {
    ticket: Ticket,
    topic: TopicName,
    bytes: usize,
    has_key: bool,
    outcome: Outcome<RecordMetadata>,
}

/// The records that are on their way to Kafka.
struct Writer<P: Platform> {
    shared: Rc<Shared<P>>,
    config: SourceConfig,
    producer: Producer<P>,
    /// The topics that exist, each with the size of the largest record that it has accepted.
    topics: BTreeMap<TopicName, usize>,
    written: Rc<Written<P>>,
    replacement: Replacement,
    can_skip: bool,
    in_flight: FuturesUnordered<LocalBoxFuture<'static, Sent>>,
    in_flight_bytes: usize,
    waiting_since: Instant,
    acknowledged: Acknowledged,
    /// Records since the last commit.
    skipped: u64,
}

pub(super) async fn run<P: Platform, S: Source>(
    shared: Rc<Shared<P>>,
    config: SourceConfig,
    mut source: S,
) -> Result<(), Error> {
    let name = config.connector.name.clone();
    let mut stored = shared.offsets.positions(&name);
    let start = async {
        let written = Written::open(&shared, &name, &mut stored).await?;
        shared.retry(&name, async || source.start(&stored).await).await.map(|()| Rc::new(written))
    };
    let Some(written) = shared.unless_stopped(start).await.transpose()? else { return Ok(()) };
    if let lost = written.lost()
        && !lost.is_empty()
    {
        source.refill(&lost);
    }
    tracing::info!("starting connector {name}");
    let mut writer = Writer {
        producer: shared.producer(
            &format!("connector-producer-{name}-0"),
            &config.connector.producer,
            &config.connector.security,
        )?,
        shared: Rc::clone(&shared),
        config,
        topics: BTreeMap::new(),
        written: Rc::clone(&written),
        replacement: Replacement::default(),
        can_skip: S::CAN_SKIP,
        in_flight: FuturesUnordered::new(),
        in_flight_bytes: 0,
        waiting_since: shared.now(),
        acknowledged: Acknowledged::default(),
        skipped: 0,
    };
    let mut changed = pin!(written.watch());
    let ended = loop {
        let next_commit = shared.now().after(shared.config.flush_interval);
        let copy = async {
            match select(changed.as_mut(), pin!(writer.copy(&mut source, next_commit))).await {
                Either::Left((error, _)) => Err(error),
                Either::Right((copied, _)) => copied,
            }
        };
        // A commit is never interrupted.
        match shared.unless_stopped(copy).await {
            Some(Ok(true)) => writer
                .commit(&mut source)
                .await
                .unwrap_or_else(|error| tracing::warn!("connector {name}: {error}")),
            Some(Ok(false)) | None => break Ok(()),
            Some(Err(error)) => break Err(error),
        }
    };
    // Also after a failure, what was acknowledged before it need not be written again.
    let drained =
        shared.clock().timeout(shared.config.flush_timeout, writer.drain()).await.unwrap_or_else(|_| {
            tracing::warn!(
                "connector {name}: {} records were not acknowledged; they are sent again after a restart",
                writer.in_flight.len()
            );
            Ok(())
        });
    let committed = writer.commit(&mut source).await;
    _ = shared.clock().timeout(shared.config.shutdown_timeout, source.stop()).await;
    ended.and(drained).and(committed)
}

/// What makes Kafka accept a record of about this size that was refused.
fn advice(error: &ClientError, bytes: usize, has_key: bool) -> String {
    let enough = (bytes + bytes / 10).next_multiple_of(1 << 20);
    let of_topic = format!(
        "max.message.bytes={enough} on the topic, or compress the record with producer.override.compression.type"
    );
    match error {
        ClientError::RecordTooLarge { .. } => {
            let buffer = if enough > 32 << 20 { format!(" and producer.override.buffer.memory={enough}") } else { String::new() };
            format!(". Set producer.override.max.request.size={enough}{buffer}. Also set {of_topic}")
        }
        ClientError::Broker(ErrorCode::MessageTooLarge) => format!(": the record has about {bytes} bytes. Set {of_topic}"),
        ClientError::Broker(ErrorCode::RecordListTooLarge) => format!(". Set segment.bytes of the topic to at least {enough}"),
        ClientError::Broker(ErrorCode::InvalidRecord) if !has_key => ". The record has no key, like the event of a TRUNCATE, and a \
            compacted topic refuses that. Set cleanup.policy=delete on the topic until it is written; for a mirror, also add cleanup.policy \
            to config.properties.exclude"
            .to_owned(),
        _ => String::new(),
    }
}

impl<P: Platform> Writer<P> {
    /// Copies records until the deadline. Returns whether the source may have more.
    async fn copy(&mut self, source: &mut impl Source, deadline: Instant) -> Result<bool, Error> {
        let shared = Rc::clone(&self.shared);
        while shared.now() < deadline {
            let limit = deadline.since(shared.now()).min(POLL);
            if self.in_flight_bytes >= IN_FLIGHT_BYTES_MAX {
                if let Ok(Some(sent)) = shared.clock().timeout(limit, self.in_flight.next()).await {
                    self.hear(sent)?;
                }
                source.keep_alive().await;
            } else {
                match self.meanwhile(source.poll(limit)).await? {
                    Ok(Some(events)) => self.send_all(source, events).await?,
                    Ok(None) => return self.drain().await.map(|()| false),
                    Err(Error::Retriable(problem)) => {
                        shared.back_off(&self.config.connector.name, &problem).await;
                    }
                    Err(error) => return Err(error),
                }
                self.written.follow(source);
                if source.needs_flush() {
                    break;
                }
            }
            if !self.in_flight.is_empty() && shared.now().since(self.waiting_since) > PATIENCE {
                self.waiting_since = shared.now();
                tracing::warn!(
                    "connector {}: {} records are waiting for Kafka",
                    self.config.connector.name,
                    self.in_flight.len()
                );
            }
            shared.kafka.platform().spawner().take_turns().await;
        }
        Ok(true)
    }

    /// Hears acknowledgments until `work` ends.
    async fn meanwhile<T>(&mut self, work: impl Future<Output = T>) -> Result<T, Error> {
        let mut work = pin!(work);
        loop {
            match select(self.in_flight.next(), work.as_mut()).await {
                Either::Left((Some(sent), _)) => self.hear(sent)?,
                Either::Left((None, _)) => return Ok(work.await),
                Either::Right((result, _)) => return Ok(result),
            }
        }
    }

    async fn drain(&mut self) -> Result<(), Error> {
        self.producer.flush().now_or_never();
        while let Some(sent) = self.in_flight.next().await {
            self.hear(sent)?;
        }
        Ok(())
    }

    /// Creates the missing topics of these events, all at once.
    async fn ensure_topics(&mut self, source: &impl Source, events: &[SourceEvent]) -> Result<(), Error> {
        let topics = events.iter().flat_map(|event| &event.records).map(|record| &record.topic);
        let topics = topics.chain(
            events.iter().flat_map(|event| &event.upcoming).filter(|_| self.shared.config.creates_topics),
        );
        let unknown: BTreeSet<&TopicName> =
            topics.filter(|topic| !self.topics.contains_key(*topic)).collect();
        if !unknown.is_empty() {
            let new =
                |topic: &&TopicName| NewTopic { name: topic.to_string(), ..self.config.new_topic.clone() };
            let (shared, topics) = (Rc::clone(&self.shared), unknown.iter().map(new).collect());
            let found = self.meanwhile(shared.ensure_topics(topics, shared.config.creates_topics)).await??;
            self.written.admit(source, found).await?;
            self.producer.expect_topics(unknown.iter().copied());
            self.topics.extend(unknown.into_iter().map(|topic| (topic.clone(), SMALL_BYTES_MAX)));
        }
        Ok(())
    }

    async fn send_all(&mut self, source: &mut impl Source, events: Vec<SourceEvent>) -> Result<(), Error> {
        self.ensure_topics(source, &events).await?;
        for event in events {
            if let Some(bound) = event.replacing {
                self.drain().await?;
                match (bound, std::mem::take(&mut self.replacement)) {
                    (Replacing::Begin(topics), _) => self.replacement = Replacement::of(topics),
                    (Replacing::End, replacement) => {
                        self.sweep(source, &event.partition, replacement).await?;
                    }
                }
            }
            let ticket = self.acknowledged.submit(event.partition, event.records.len(), event.position);
            for record in event.records {
                // No later record may overtake one that the topic refuses.
                if self.send(record, ticket.clone())? && !self.config.connector.errors.tolerates {
                    self.drain().await?;
                }
            }
        }
        Ok(())
    }

    /// Deletes the keys that a replacement has not written again.
    async fn sweep(
        &mut self,
        source: &mut impl Source,
        origin: &SourcePartition,
        replacement: Replacement,
    ) -> Result<(), Error> {
        let Some(mut sweep) = Sweep::begin(&self.shared, &self.config.connector, replacement).await? else {
            return Ok(());
        };
        let (converter, mut counts) =
            (self.config.connector.value_converter, BTreeMap::<TopicName, u64>::new());
        while let Some(leftovers) = sweep.next().await? {
            for Leftover { record, has_moved } in leftovers {
                let (topic, partition) = (record.partition.topic, Some(record.partition.partition));
                let values = source.deletion(converter.read(record.value.as_ref()).unwrap_or_default());
                if values.is_empty() {
                    continue;
                }
                if has_moved {
                    return Err(Error::Fatal(format!(
                        "the topic {topic} has a row under two forms of its key or in two partitions, so its older record would never be \
                         replaced. Let its consumers read to the end, delete the topic, and start the worker again. The connector then \
                         writes the topic anew"
                    )));
                }
                let ticket = self.acknowledged.submit(origin.clone(), values.len(), None);
                for value in values {
                    let value = converter.write(&value).map_err(|problem| {
                        Error::Fatal(format!("cannot convert a value for {topic}: {problem}"))
                    })?;
                    let record = ProducerRecord {
                        topic: topic.clone(),
                        partition,
                        key: record.key.clone(),
                        value,
                        timestamp: None,
                    };
                    self.produce(record, vec![(Bytes::from(VANISHED), None)], None, ticket.clone())?;
                }
                *counts.entry(topic).or_default() += 1;
            }
            self.drain().await?;
            source.keep_alive().await;
        }
        for (topic, count) in counts {
            tracing::info!("deleted {count} rows from {topic} that its table no longer has");
        }
        Ok(())
    }

    /// Returns whether the record is larger than any that its topic has accepted.
    fn send(&mut self, record: SourceRecord, ticket: Ticket) -> Result<bool, Error> {
        let SourceRecord { topic, partition, key, value, timestamp, headers, on_acknowledged } = record;
        let connector = &self.config.connector;
        let (key, value) =
            match (connector.key_converter.write(&key), connector.value_converter.write(&value)) {
                (Ok(key), Ok(value)) => (key, value),
                (Err(problem), _) => {
                    return self
                        .skip(&ticket, &format!("cannot convert a key for {topic}: {problem}"))
                        .map(|()| false);
                }
                (_, Err(problem)) => {
                    return self
                        .skip(&ticket, &format!("cannot convert a value for {topic}: {problem}"))
                        .map(|()| false);
                }
            };
        self.produce(
            ProducerRecord { topic, partition, key, value, timestamp },
            headers,
            on_acknowledged,
            ticket,
        )
    }

    /// The same for a record that is converted.
    fn produce(
        &mut self,
        record: ProducerRecord,
        headers: Headers,
        on_acknowledged: Option<OnAcknowledged>,
        ticket: Ticket,
    ) -> Result<bool, Error> {
        let (topic, key, value) = (record.topic.clone(), &record.key, &record.value);
        let bytes = RECORD_OVERHEAD + key.iter().chain(value).map(|bytes| bytes.len()).sum::<usize>();
        let (has_key, is_largest) =
            (key.is_some(), bytes > SMALL_BYTES_MAX && Some(&bytes) > self.topics.get(&topic));
        // Once tokio's budget is used up, every acknowledged record would be polled again in each turn.
        let sending = tokio::task::unconstrained(self.producer.send_with_headers(record, headers));
        let mut sending = Box::pin(sending.map(move |outcome| {
            let outcome = outcome.map(|written| {
                on_acknowledged.into_iter().for_each(|call| call(&written));
                written
            });
            Sent { ticket, topic, bytes, has_key, outcome }
        }));
        if self.in_flight.is_empty() {
            self.waiting_since = self.shared.now();
        }
        self.in_flight_bytes += bytes;
        // If the producer refuses it at once, no later record overtakes it.
        match sending.as_mut().now_or_never() {
            Some(sent) => self.hear(sent)?,
            None => self.in_flight.push(sending),
        }
        Ok(is_largest)
    }

    fn hear(&mut self, Sent { ticket, topic, bytes, has_key, outcome }: Sent) -> Result<(), Error> {
        self.in_flight_bytes -= bytes;
        self.waiting_since = self.shared.now();
        match outcome {
            Outcome::Ok(written) => {
                self.replacement.acknowledge(written);
                self.acknowledged.acknowledge(&ticket);
                if bytes > SMALL_BYTES_MAX {
                    self.topics.entry(topic).and_modify(|largest| *largest = bytes.max(*largest));
                }
            }
            // No record is at fault, so `errors.tolerance` must not drop them all.
            Outcome::Failed(error) if error.is_denial() => {
                return Err(Error::Fatal(format!(
                    "cannot write to {topic}: {error}{}",
                    advice(&error, bytes, has_key)
                )));
            }
            Outcome::Failed(error) => {
                let advice = advice(&error, bytes, has_key);
                self.skip(&ticket, &format!("cannot write to {topic}: {error}{advice}"))?;
            }
            Outcome::Unknown(error) => {
                return Err(Error::Fatal(format!(
                    "cannot write to {topic}: {error}. Restart the worker to send the record again"
                )));
            }
        }
        Ok(())
    }

    /// A record that is skipped counts as acknowledged, or no later position would ever be stored (KAFKA-14079).
    fn skip(&mut self, ticket: &Ticket, problem: &str) -> Result<(), Error> {
        let connector = &self.config.connector;
        if !connector.errors.tolerates {
            let offer =
                if self.can_skip { ". To drop such records instead, set errors.tolerance=all" } else { "" };
            return Err(Error::Fatal(format!("{problem}{offer}")));
        }
        if connector.errors.logs {
            tracing::error!("connector {}: {problem}", connector.name);
        }
        self.skipped += 1;
        self.acknowledged.acknowledge(ticket);
        Ok(())
    }

    async fn commit(&mut self, source: &mut impl Source) -> Result<(), Error> {
        let (name, positions) = (&self.config.connector.name, &mut self.acknowledged.unstored);
        if self.skipped > 0 {
            tracing::warn!(
                "connector {name} has skipped {} records (errors.tolerance=all)",
                std::mem::take(&mut self.skipped)
            );
        }
        if !positions.is_empty() {
            let stored = self.shared.offsets.store(&self.shared, name, positions).await;
            stored.map_err(|problem| Error::Retriable(format!("its offsets are not stored: {problem}")))?;
            source.stored(&std::mem::take(positions)).await;
            self.written.settle();
        }
        self.written.store().await
    }
}
