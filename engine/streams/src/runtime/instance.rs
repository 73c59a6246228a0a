//! One member of an application's group: it restores its tasks, processes their records and commits.
//!
//! Every rebalance revokes all partitions, so all tasks are in the same phase. After any failure that may pass, the tasks start
//! again from what is committed. Their stores keep their committed state, so only the end of each changelog is read.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;

use futures_util::FutureExt as _;
use tribunal_engine::client::{
    Admin, Callback, ClientError, ConsumedRecord, Consumer, ConsumerEvent, Kafka, OffsetMetadata, Offsets,
    RebalanceListener,
};
use tribunal_engine::driver::{Clock as _, Platform, Spawner as _};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::RecordsToDelete;
use tribunal_engine::time::{Duration, Instant};
use tribunal_engine::variant::StreamsBug;

use super::active::{Backends, Tasks};
use super::epochs::Epochs;
use super::restore::{Restoration, checkpoint};
use super::topics::{self, Topics};
use super::writer::{Writer, done};
use super::{Application, Event, Failure};
use crate::{Error, Plan};

/// The longest wait for records: `poll.ms`.
const POLL: Duration = Duration::from_millis(100);
/// With so many changed keys, a commit comes before its time.
const UNCOMMITTED_KEYS_MAX: usize = 50_000;
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

enum Phase {
    Unassigned,
    /// The partitions are paused in this phase and the next.
    Starting,
    Restoring(Restoration),
    Running,
}

struct Instance<P: Platform> {
    application: Application,
    kafka: Kafka<P>,
    plan: Plan,
    topics: Topics,
    admin: Rc<Admin<P>>,
    restorer: Consumer<P>,
    transactional_id: String,
    writer: Writer<P>,
    phase: Phase,
    tasks: Tasks,
    kept: Backends,
    /// The offsets of the last commit, or where the tasks started.
    committed: Offsets,
    epochs: Epochs,
    /// Records that were processed since the last commit.
    processed: u64,
    next_commit: Instant,
    next_purge: Instant,
    /// An error in a rebalance, which the next step returns.
    fatal: Option<Error>,
}

/// The instance while the consumer polls, so that callbacks can take it.
struct Listener<P: Platform>(Rc<Cell<Option<Box<Instance<P>>>>>);

impl<P: Platform> Listener<P> {
    fn with(&self, work: impl AsyncFnOnce(&mut Instance<P>) -> Result<(), Failure> + 'static) -> Callback {
        let slot = Rc::clone(&self.0);
        Box::pin(async move {
            let Some(mut instance) = slot.take() else { return };
            if let Err(Failure::Fatal(error)) = work(&mut instance).await {
                instance.fatal = Some(error);
            }
            slot.set(Some(instance));
        })
    }
}

impl<P: Platform> RebalanceListener<P> for Listener<P> {
    fn assigned(&self, consumer: Consumer<P>, _: Vec<TopicPartition>) -> Callback {
        self.with(async move |instance| Ok(instance.start_over(&consumer, Phase::Starting)?))
    }

    fn revoked(&self, consumer: Consumer<P>, _: Vec<TopicPartition>) -> Callback {
        self.with(async move |instance| {
            if let Err(failure) = instance.commit(&consumer).await {
                instance.recover(&consumer, failure)?;
            }
            Ok(instance.start_over(&consumer, Phase::Unassigned)?)
        })
    }

    fn lost(&self, consumer: Consumer<P>, _: Vec<TopicPartition>) -> Callback {
        self.with(async move |instance| {
            let lost = Error::Topics("the group has given this instance's partitions to others".to_owned());
            instance.recover(&consumer, Failure::Passing(lost))?;
            Ok(instance.start_over(&consumer, Phase::Unassigned)?)
        })
    }
}

pub(super) async fn run<P: Platform>(
    application: Application,
    kafka: Kafka<P>,
    stop: impl Future<Output = ()>,
) -> Result<(), Error> {
    let (config, plan) = (&application.config, application.plan()?);
    let consumer = |settings: Vec<(&str, &str)>| {
        kafka.consumer(&settings).map_err(|errors| Error::Config(errors.to_string()))
    };
    let (member, restorer) = (consumer(config.consumer_settings())?, consumer(config.restorer_settings())?);
    // A static member fences its own former process. Others leave that to the group.
    let name = config
        .consumer
        .get("group.instance.id")
        .cloned()
        .unwrap_or_else(|| format!("{:016x}", kafka.random()));
    let transactional_id = format!("{}-{name}", config.application);
    let (admin, writer) = (application.admin(&kafka)?, Writer::new(&kafka, &application, &transactional_id)?);
    let topics = topics::prepare(kafka.platform(), &admin, &plan, config).await?;
    let slot = Rc::new(Cell::new(None));
    member
        .subscribe(plan.sources(), Listener(Rc::clone(&slot)))
        .map_err(|error| Error::Config(error.to_string()))?;
    let next_purge = kafka.platform().clock().now().mono.after(config.purge_interval);
    let mut instance = Box::new(Instance {
        application,
        kafka,
        plan,
        topics,
        admin: Rc::new(admin),
        restorer,
        transactional_id,
        writer,
        phase: Phase::Unassigned,
        tasks: Tasks::default(),
        kept: Backends::new(),
        committed: Offsets::new(),
        epochs: Epochs::default(),
        processed: 0,
        next_commit: Instant::START,
        next_purge,
        fatal: None,
    });
    let mut stop = pin!(stop);
    let ended = loop {
        if stop.as_mut().now_or_never().is_some() {
            break instance.finish(&member).await;
        }
        let wait = instance.wait();
        slot.set(Some(instance));
        let records = member.poll(wait).await;
        instance = slot.take().expect("a poll waits for its callbacks, which put the instance back");
        if let Err(error) =
            instance.step(&member, records).await.or_else(|failure| instance.recover(&member, failure))
        {
            break Err(error);
        }
    };
    member.close(CLOSE_TIMEOUT).await;
    ended
}

impl<P: Platform> Instance<P> {
    fn now(&self) -> Instant {
        self.kafka.platform().clock().now().mono
    }

    fn wait(&self) -> Duration {
        match self.phase {
            Phase::Restoring(_) => Duration::ZERO,
            Phase::Running if self.processed > 0 => self.next_commit.since(self.now()).min(POLL),
            Phase::Unassigned | Phase::Starting | Phase::Running => POLL,
        }
    }

    async fn step(&mut self, consumer: &Consumer<P>, records: Vec<ConsumedRecord>) -> Result<(), Failure> {
        self.fatal.take().map_or(Ok(()), Err)?;
        consumer.take_events().into_iter().try_for_each(|event| self.hear(event))?;
        if matches!(self.phase, Phase::Starting) {
            self.start(consumer).await?;
        }
        match &mut self.phase {
            Phase::Unassigned | Phase::Starting => Ok(()),
            Phase::Restoring(restoration) => {
                if !restoration.is_complete() {
                    restoration
                        .advance(&self.application, &self.restorer, &self.topics, &mut self.tasks)
                        .await?;
                }
                if restoration.is_complete() {
                    let restored = restoration.records;
                    if self.application.bug == StreamsBug::OperatorTimeForgotten {
                        self.tasks.stores().for_each(|(_, store)| store.forget_time());
                    }
                    self.tasks.partitions().for_each(|partition| _ = consumer.resume(partition));
                    (self.phase, self.next_commit) = (
                        Phase::Running,
                        self.now().after(self.application.config.effective_commit_interval()),
                    );
                    self.application.tell(&Event::Running {
                        partitions: self.tasks.partitions().cloned().collect(),
                        restored,
                    });
                }
                Ok(())
            }
            Phase::Running => {
                self.tasks.add(records);
                let (now, observer) =
                    (self.kafka.platform().clock().now(), self.application.observer.as_deref());
                self.processed += self.tasks.process(consumer, &mut self.writer, now, observer)?;
                self.writer.keep_up().await?;
                let is_due = self.now() >= self.next_commit
                    || self.writer.is_full()
                    || self.tasks.uncommitted() >= UNCOMMITTED_KEYS_MAX;
                if is_due { self.commit(consumer).await } else { Ok(()) }
            }
        }
    }

    fn hear(&self, event: ConsumerEvent) -> Result<(), Error> {
        match event {
            ConsumerEvent::GroupFailed { error } => {
                Err(topics::cannot("join the group")(ClientError::Broker(error)))
            }
            ConsumerEvent::TopicDenied { topic } => Err(topics::denied(&topic)),
            ConsumerEvent::NoOffset { partition, .. } => Err(Error::Config(format!(
                "the group has no valid offset in {partition}, and auto.offset.reset is none"
            ))),
            ConsumerEvent::Reset { partition, from: Some(from), to }
            | ConsumerEvent::Truncated { partition, from, to } => {
                self.application.tell(&Event::InputLost { partition, from: from.0, to: to.0 });
                Ok(())
            }
            ConsumerEvent::FetchFailed { partition, error } => {
                self.application.fetch_failed(partition, error)
            }
            _ => Ok(()),
        }
    }

    async fn start(&mut self, consumer: &Consumer<P>) -> Result<(), Failure> {
        self.writer.prepare().await?;
        // This waits for open transactions that have offsets of these partitions.
        done("read the committed offsets", consumer.rewind().await)?;
        self.tasks = Tasks::new(&self.application, &self.plan, &consumer.assignment(), &mut self.kept)?;
        self.kept.clear();
        if let Some(observer) = &self.application.observer {
            observer.started(consumer.group_metadata().map_or(-1, |member| member.generation));
        }
        self.tasks.find_ends(consumer).await?;
        self.committed = self.tasks.offsets(consumer);
        let inputs: Vec<TopicPartition> = self.tasks.with_state().flat_map(|(inputs, _)| inputs).collect();
        let metadata = if inputs.is_empty() {
            OffsetMetadata::new()
        } else {
            done("read the committed offsets", consumer.committed_metadata(inputs).await)?
        };
        self.epochs = Epochs::new(self.tasks.with_state(), &self.topics, &metadata);
        for (changelog, epoch) in self.epochs.of_changelogs() {
            self.admin.require_leader_epoch(changelog, epoch);
        }
        self.phase = Phase::Restoring(
            Restoration::begin(&self.admin, &self.restorer, &self.topics, &mut self.tasks).await?,
        );
        Ok(())
    }

    /// Drops all that is not committed.
    fn start_over(&mut self, consumer: &Consumer<P>, phase: Phase) -> Result<(), Error> {
        consumer.assignment().iter().for_each(|partition| _ = consumer.pause(partition));
        self.restorer.assign(Vec::new());
        (self.phase, self.processed) = (phase, 0);
        if self.application.bug == StreamsBug::StateNotWiped {
            self.tasks.stores().try_for_each(|(_, store)| store.commit(None))?;
        }
        std::mem::take(&mut self.tasks).close(&mut self.kept)
    }

    fn recover(&mut self, consumer: &Consumer<P>, failure: Failure) -> Result<(), Error> {
        let reason = match failure {
            Failure::Passing(reason) => reason,
            Failure::Fatal(error) => return Err(error),
        };
        self.application.tell(&Event::Restarting { reason });
        // The former producer may be fenced, or still have records to send.
        self.writer = Writer::new(&self.kafka, &self.application, &self.transactional_id)?;
        self.start_over(consumer, Phase::Starting)
    }

    async fn commit(&mut self, consumer: &Consumer<P>) -> Result<(), Failure> {
        if !matches!(self.phase, Phase::Running) {
            return Ok(());
        }
        self.next_commit = self.now().after(self.application.config.effective_commit_interval());
        let offsets = self.tasks.offsets(consumer);
        let has_moved = offsets.iter().any(|(partition, now)| {
            self.committed.get(partition).is_none_or(|then| then.offset != now.offset)
        });
        if !has_moved && !self.writer.has_outputs() && self.tasks.uncommitted() == 0 {
            return Ok(());
        }
        let changes = self.tasks.changes()?;
        let ends =
            self.writer.commit(consumer, changes, [&self.committed, &offsets], &mut self.epochs).await?;
        for ((changelog, store), end) in self.tasks.stores().zip(ends) {
            store.commit(end.map(|end| checkpoint(&self.topics, changelog, end)))?;
        }
        self.committed = offsets;
        let (records, dropped) = (std::mem::take(&mut self.processed), self.tasks.dropped());
        self.application.tell(&Event::Committed { records, dropped });
        self.purge();
        Ok(())
    }

    /// Deletes the records of repartition topics that are processed. What fails is deleted the next time.
    fn purge(&mut self) {
        if self.now() < self.next_purge {
            return;
        }
        self.next_purge = self.now().after(self.application.config.purge_interval);
        let own = self
            .committed
            .iter()
            .filter(|(partition, _)| self.plan.repartition_topics.contains(&partition.topic));
        let processed: Vec<_> = own
            .map(|(partition, position)| RecordsToDelete {
                partition: partition.clone(),
                before: position.offset,
            })
            .collect();
        if !processed.is_empty() {
            let admin = Rc::clone(&self.admin);
            self.kafka
                .platform()
                .spawner()
                .spawn("streams-purge", async move { drop(admin.delete_records(processed).await) });
        }
    }

    /// The last commit. If it fails, the next owner repeats the work.
    async fn finish(&mut self, consumer: &Consumer<P>) -> Result<(), Error> {
        self.commit(consumer).await.or_else(|failure| self.recover(consumer, failure))?;
        if let (Some(observer), Phase::Running) = (&self.application.observer, &self.phase) {
            for (changelog, store) in self.tasks.stores() {
                observer.stopped_with(changelog, store.contents()?);
            }
        }
        Ok(())
    }
}
