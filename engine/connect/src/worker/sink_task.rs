//! Runs a sink: gives it the records of its group, and commits the offsets of what it has flushed.

use std::cell::Cell;
use std::rc::Rc;

use tribunal_engine::client::{
    Callback, ConsumedRecord, Consumer, ConsumerEvent, Offsets, Position, RebalanceListener,
};
use tribunal_engine::driver::{Clock as _, Platform, Spawner as _};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};

use super::dead_letters::{BadRecord, DeadLetters};
use super::{RETRY_BACKOFF, Shared, check_fetch};
use crate::config::SinkConfig;
use crate::{Error, Rejected, Sink, SinkRecord};

const POLL: Duration = Duration::from_millis(250);

struct Task<P: Platform, S> {
    shared: Rc<Shared<P>>,
    config: SinkConfig,
    sink: S,
    dead_letters: DeadLetters<P>,
    /// What the sink has yet to take. It is not empty between polls only after a retriable failure.
    batch: Vec<SinkRecord>,
    /// The offsets after the batch.
    fetched: Offsets,
    /// The offsets after what the sink has taken since the last commit.
    delivered: Offsets,
    next_put: Instant,
    next_commit: Instant,
    /// An error in a rebalance.
    failure: Option<Error>,
}

/// The task while the consumer polls, so that callbacks can take it.
struct Listener<P: Platform, S>(Rc<Lent<P, S>>);
type Lent<P, S> = Cell<Option<Box<Task<P, S>>>>;

impl<P: Platform, S: Sink + 'static> Listener<P, S> {
    fn give_up(&self, commit_with: Option<Consumer<P>>, partitions: Vec<TopicPartition>) -> Callback {
        let slot = Rc::clone(&self.0);
        Box::pin(async move {
            let Some(mut task) = slot.take() else { return };
            if let Some(consumer) = commit_with {
                task.failure = task.commit(&consumer).await.err();
            }
            task.batch.retain(|record| !partitions.contains(&record.original.partition));
            task.fetched.retain(|partition, _| !partitions.contains(partition));
            task.delivered.retain(|partition, _| !partitions.contains(partition));
            slot.set(Some(task));
        })
    }
}

impl<P: Platform, S: Sink + 'static> RebalanceListener<P> for Listener<P, S> {
    fn assigned(&self, _: Consumer<P>, _: Vec<TopicPartition>) -> Callback {
        Box::pin(async {})
    }

    fn revoked(&self, consumer: Consumer<P>, partitions: Vec<TopicPartition>) -> Callback {
        self.give_up(Some(consumer), partitions)
    }

    fn lost(&self, _: Consumer<P>, partitions: Vec<TopicPartition>) -> Callback {
        self.give_up(None, partitions)
    }
}

pub(super) async fn run<P: Platform>(
    shared: Rc<Shared<P>>,
    config: SinkConfig,
    mut sink: impl Sink + 'static,
) -> Result<(), Error> {
    let name = config.connector.name.clone();
    let start = async {
        shared.retry(&name, async || sink.start().await).await?;
        DeadLetters::open(&shared, &config).await
    };
    let Some(dead_letters) = shared.unless_stopped(start).await.transpose()? else { return Ok(()) };
    let consumer = shared.consumer(
        &format!("connector-consumer-{name}-0"),
        &config.consumer,
        &config.connector.security,
    )?;
    let slot = Rc::new(Cell::new(None));
    consumer
        .subscribe(config.topics.clone(), Listener(Rc::clone(&slot)))
        .map_err(|error| Error::Fatal(error.to_string()))?;
    tracing::info!("starting connector {name}");
    slot.set(Some(Box::new(Task {
        next_put: shared.now(),
        next_commit: shared.now().after(shared.config.flush_interval),
        shared: Rc::clone(&shared),
        config,
        sink,
        dead_letters,
        batch: Vec::new(),
        fetched: Offsets::new(),
        delivered: Offsets::new(),
        failure: None,
    })));
    let ended = loop {
        let Some(records) = shared.unless_stopped(consumer.poll(POLL)).await else { break Ok(()) };
        let mut task = slot.take().expect("a poll waits for its callbacks, which put the task back");
        let stepped = shared.unless_stopped(task.step(&consumer, records)).await;
        slot.set(Some(task));
        match stepped {
            Some(Ok(())) => shared.kafka.platform().spawner().take_turns().await,
            ended => break ended.unwrap_or(Ok(())),
        }
    };
    let limit = shared.config.shutdown_timeout;
    let committed = match slot.take() {
        Some(mut task) => shared.clock().timeout(limit, task.commit(&consumer)).await.unwrap_or(Ok(())),
        None => Ok(()),
    };
    consumer.close(limit).await;
    ended.and(committed)
}

impl<P: Platform, S: Sink> Task<P, S> {
    async fn step(&mut self, consumer: &Consumer<P>, records: Vec<ConsumedRecord>) -> Result<(), Error> {
        self.failure.take().map_or(Ok(()), Err)?;
        consumer.take_events().iter().try_for_each(|event| self.hear(event))?;
        let (mut bad, mut fetched) = (Vec::new(), Offsets::new());
        for record in records {
            let next = Position { offset: Offset(record.offset.0 + 1), leader_epoch: record.leader_epoch };
            let partition = record.partition.clone();
            match self.convert(record) {
                Ok(record) => self.batch.push(record),
                Err(record) => bad.push(*record),
            }
            // The records before a bad one are delivered, even if it stops the connector.
            if !bad.is_empty() && !self.config.connector.errors.tolerates {
                self.fetched.append(&mut fetched);
                self.put().await?;
                break;
            }
            fetched.insert(partition, next);
        }
        self.dead_letters.report(&self.config, bad).await?;
        self.fetched.append(&mut fetched);
        self.put().await?;
        for partition in consumer.assignment() {
            _ = if self.batch.is_empty() { consumer.resume(&partition) } else { consumer.pause(&partition) };
        }
        if self.shared.now() >= self.next_commit {
            self.commit(consumer).await?;
        }
        Ok(())
    }

    fn hear(&self, event: &ConsumerEvent) -> Result<(), Error> {
        let name = &self.config.connector.name;
        match event {
            ConsumerEvent::Reset { partition, from: Some(from), to } => {
                tracing::warn!(
                    "connector {name}: {partition} no longer has offset {from}; going on from {to}"
                );
            }
            ConsumerEvent::NoOffset { partition, .. } => {
                return Err(Error::Fatal(format!(
                    "there is no offset to read {partition} from, and auto.offset.reset is none"
                )));
            }
            ConsumerEvent::GroupFailed { error } => {
                return Err(Error::Fatal(format!("cannot join its consumer group: {error}")));
            }
            ConsumerEvent::TopicDenied { topic } => {
                return Err(Error::Fatal(format!(
                    "cannot read {topic}: TOPIC_AUTHORIZATION_FAILED. Allow Read on the topic"
                )));
            }
            ConsumerEvent::FetchFailed { partition, error } => {
                check_fetch(partition, *error)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn convert(&self, record: ConsumedRecord) -> Result<SinkRecord, Box<BadRecord>> {
        let (keys, values) = (self.config.connector.key_converter, self.config.connector.value_converter);
        let (stage, reason) = match (keys.read(record.key.as_ref()), values.read(record.value.as_ref())) {
            (Ok(key), Ok(value)) => return Ok(SinkRecord { key, value, original: record }),
            (Err(reason), _) => (("KEY_CONVERTER", keys.class()), reason),
            (_, Err(reason)) => (("VALUE_CONVERTER", values.class()), reason),
        };
        Err(Box::new(BadRecord { record, stage, reason }))
    }

    async fn put(&mut self) -> Result<(), Error> {
        if !self.batch.is_empty() {
            if self.shared.now() < self.next_put {
                return Ok(());
            }
            let rejected = match self.sink.put(&self.batch).await {
                Err(Error::Retriable(problem)) => {
                    tracing::warn!("connector {}: {problem}; trying again", self.config.connector.name);
                    self.next_put = self.shared.now().after(RETRY_BACKOFF);
                    return Ok(());
                }
                taken => taken?,
            };
            let stage = ("TASK_PUT", std::any::type_name::<S>());
            let bad =
                rejected.into_iter().map(|Rejected { record, reason }| BadRecord { record, stage, reason });
            self.dead_letters.report(&self.config, bad.collect()).await?;
            self.batch.clear();
        }
        self.delivered.append(&mut self.fetched);
        Ok(())
    }

    async fn commit(&mut self, consumer: &Consumer<P>) -> Result<(), Error> {
        let name = &self.config.connector.name;
        self.next_commit = self.shared.now().after(self.shared.config.flush_interval);
        if self.dead_letters.skipped > 0 {
            let skipped = std::mem::take(&mut self.dead_letters.skipped);
            tracing::warn!("connector {name} has skipped {skipped} records (errors.tolerance=all)");
        }
        // After a failed flush, these must never be committed.
        let delivered = std::mem::take(&mut self.delivered);
        if delivered.is_empty() {
            return Ok(());
        }
        match self.sink.flush().await {
            Err(Error::Retriable(problem)) => {
                tracing::warn!("connector {name}: {problem}; going back to the last commit");
                self.batch.clear();
                self.fetched.clear();
                self.shared.ask("read its offsets", async || consumer.rewind().await).await?;
            }
            flushed => {
                flushed?;
                if let Some(error) = consumer.commit_sync(Some(delivered.clone())).await.error() {
                    if error.is_denial() {
                        return Err(Error::Fatal(format!(
                            "cannot commit its offsets: {error}. Allow Read on its group and its topics"
                        )));
                    }
                    tracing::warn!("connector {name}: its offsets are not committed: {error}");
                    self.delivered = delivered;
                }
            }
        }
        Ok(())
    }
}
