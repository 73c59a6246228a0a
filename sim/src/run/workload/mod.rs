//! The load: clients of the engine that send and read, and write down what they saw.
//!
//! Load is open: each producer has a schedule drawn from its own random stream, and a send that comes late (the
//! client was paused, the buffer was full) still counts from its intended start. Only a producer with an
//! unlimited rate waits for the cluster. Nothing is judged here.

mod arrivals;
mod backlog;
mod connector;
mod consumer;
mod group;
mod hooks;
mod keys;
mod members;
mod mirror;
mod operator;
mod outgoing;
mod producer;
mod stream;
mod transactions;
mod unlimited;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

pub use arrivals::Arrivals;
use hooks::Workload;
pub use keys::KeyChoice;
pub use members::{Members, SlowWork};
pub(super) use operator::{FINAL_READ, IsrWait, Reassigning, read_logs, reassign, wait_for_isrs};
pub use operator::{
    Progress, add_partitions, alter_config, committed_offsets, create_topics, elect_preferred, new_topics,
    probe, read_committed, read_everything, set_quotas,
};
pub use stream::Function;
use tribunal_engine::client::{Consumer, Producer};
use tribunal_engine::config::TimestampType;
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::time::{Duration, Instant};
use tribunal_runtime::{SimHandle, SimPlatform};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::TopicPlan;
pub(super) use unlimited::fault_without_load;

use crate::evidence::history::{History, ProducerInfo, Reader, RecordId, Send, SendFailure, SendOutcome};
use crate::run::cluster::{Cluster, Sampler};

/// A record that takes longer to get into a batch has blocked `send()`.
const BLOCK_MIN: Duration = Duration::from_millis(100);

/// What all clients of a run share: the history they write, and when to stop.
#[derive(Clone)]
pub struct Load {
    history: Rc<RefCell<History>>,
    counts: Rc<Counts>,
    /// Sends intended at or after this are not made.
    stop_at: Rc<Cell<Instant>>,
    handle: SimHandle,
    sampler: Option<Rc<Sampler>>,
    workloads: Rc<[Box<dyn Workload>]>,
}

/// How much was done so far; cheap to ask for triggers.
#[derive(Debug, Default)]
pub struct Counts {
    sent: Cell<u64>,
    acknowledged: Cell<u64>,
    completed: Cell<u64>,
    consumed: Cell<u64>,
    /// Clients that write one transaction after the other and are not done.
    in_transactions: Busy,
    /// Members with records to work on that the lag of their group does not show, because they commit them first.
    in_hand: Busy,
    unlimited: unlimited::Volume,
    /// The journals of the mirrors that read this site, by the names of their tables.
    mirrors: RefCell<BTreeMap<String, tribunal_mirror_model::Shared>>,
}

impl Counts {
    /// Records handed to producers.
    #[must_use]
    pub fn sent(&self) -> u64 {
        self.sent.get()
    }

    /// Records acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> u64 {
        self.acknowledged.get()
    }

    /// Records returned to consumers.
    #[must_use]
    pub fn consumed(&self) -> u64 {
        self.consumed.get()
    }

    /// Whether a client still writes transactions: between two of them it waits for nothing.
    #[must_use]
    pub fn has_transactions_to_write(&self) -> bool {
        self.in_transactions.is_anybody()
    }

    /// Whether a member still works on records that it may have committed.
    pub(crate) fn has_work_in_hand(&self) -> bool {
        self.in_hand.is_anybody()
    }

    /// Sends whose outcome is not known yet.
    #[must_use]
    pub fn pending(&self) -> u64 {
        self.sent.get() - self.completed.get()
    }
}

impl Load {
    /// No client yet.
    #[must_use]
    pub fn new(handle: SimHandle) -> Load {
        Load {
            history: Rc::default(),
            counts: Rc::default(),
            stop_at: Rc::new(Cell::new(Instant::from_nanos(u64::MAX))),
            handle,
            sampler: None,
            workloads: hooks::all(None),
        }
    }

    /// The same load, whose clients report their metrics.
    pub(in crate::run) fn sampled_by(self, sampler: Rc<Sampler>) -> Load {
        Load { sampler: Some(sampler), ..self }
    }

    /// The same load before it starts, with the function that a user's own program runs.
    pub(in crate::run) fn with_function(self, function: Function) -> Load {
        Load { workloads: hooks::all(Some(function)), ..self }
    }

    /// The clients other than producers, consumers and mirrors.
    pub(in crate::run) fn workloads(&self) -> impl Iterator<Item = &dyn Workload> {
        self.workloads.iter().map(Box::as_ref)
    }

    /// A client of a table has started.
    fn watch_producer(&self, table: &str, producer: Producer<SimPlatform>) -> Producer<SimPlatform> {
        self.sampler.iter().for_each(|sampler| sampler.watch_producer(table, producer.metrics_reader()));
        producer
    }

    fn watch_consumer(&self, table: &str, consumer: &Consumer<SimPlatform>) {
        self.sampler.iter().for_each(|sampler| sampler.watch_consumer(table, consumer.metrics_reader()));
    }

    /// Starts every client of the plan; producers stop at `stop_at`.
    pub fn start(&self, cluster: &mut Cluster, plan: &Plan, stop_at: Instant) {
        self.start_consumers(cluster, plan);
        self.start_producers(cluster, plan, stop_at);
    }

    /// Starts the producers of the plan; they stop at `stop_at`.
    pub fn start_producers(&self, cluster: &mut Cluster, plan: &Plan, stop_at: Instant) {
        self.stop_at.set(stop_at);
        for kind in &plan.producers {
            for index in 0..kind.count {
                producer::start(self, cluster, plan, kind, index);
            }
        }
        self.workloads().for_each(|workload| workload.start_load(self, cluster, plan, stop_at));
    }

    /// Starts the clients that are to be ready when the load begins.
    pub fn start_consumers(&self, cluster: &mut Cluster, plan: &Plan) {
        let broker_time =
            |topic: &&TopicPlan| topic.config.log.timestamp_type == TimestampType::LogAppendTime;
        let topics = plan.topics.iter().filter(broker_time).map(|topic| topic.name.clone());
        self.history.borrow_mut().broker_time = topics.collect();
        self.history.borrow_mut().across.mirrored.clone_from(&plan.sites.mirrored);
        for kind in &plan.consumers {
            match kind.group {
                Some(_) => group::start(self, cluster, plan, kind),
                None => consumer::start(self, cluster, plan, kind),
            }
        }
        self.workloads().for_each(|workload| workload.start_before_load(self, cluster, plan));
    }

    /// How much was done so far.
    #[must_use]
    pub fn counts(&self) -> &Counts {
        &self.counts
    }

    /// Takes the history out.
    #[must_use]
    pub fn finish(&self) -> History {
        let mut history = self.history.take();
        self.workloads().for_each(|workload| workload.finish(&mut history));
        history
    }

    /// Whether a member runs of a group for which this is true.
    pub fn has_member(&self, of: impl Fn(&str) -> bool) -> bool {
        self.history.borrow().members.iter().any(|life| life.ended.is_none() && of(&life.group))
    }

    /// Adds a producing client; returns its index.
    fn add_producer(&self, info: ProducerInfo) -> u32 {
        let mut history = self.history.borrow_mut();
        history.producers.push(info);
        history.sends.push(Vec::new());
        u32::try_from(history.producers.len() - 1).unwrap_or(u32::MAX)
    }

    fn add_reader(&self, name: &str, partitions: Vec<TopicPartition>) -> usize {
        let mut history = self.history.borrow_mut();
        history.readers.push(Reader {
            name: name.to_owned(),
            partitions,
            reads: Vec::new(),
            resets: Vec::new(),
        });
        history.readers.len() - 1
    }

    fn sent(&self, send: Send) {
        self.counts.sent.set(self.counts.sent.get() + 1);
        let mut history = self.history.borrow_mut();
        let sends = &mut history.sends[send.record.producer as usize];
        assert_eq!(sends.len() as u64, send.record.sequence, "sends are numbered in order");
        sends.push(send);
    }

    /// A client sends what lingers, and waits for all answers.
    async fn flush(&self, client: u32, producer: &Producer<SimPlatform>) {
        self.history.borrow_mut().flushed.entry(client).or_default().push(self.handle.now());
        producer.flush().await;
    }

    /// The client has put a record into the batch of a partition.
    fn placed(&self, record: RecordId, partition: PartitionIndex) {
        let mut history = self.history.borrow_mut();
        let index = usize::try_from(record.sequence).unwrap_or(usize::MAX);
        let (send, now) = (&mut history.sends[record.producer as usize][index], self.handle.now());
        send.placed = Some(partition);
        if now.since(send.invoked) >= BLOCK_MIN {
            history.note_block(record, now);
        }
    }

    fn completed(&self, record: RecordId, outcome: SendOutcome) {
        self.counts.completed.set(self.counts.completed.get() + 1);
        if matches!(outcome, SendOutcome::Acknowledged { .. }) {
            self.counts.acknowledged.set(self.counts.acknowledged.get() + 1);
        }
        let mut history = self.history.borrow_mut();
        let index = usize::try_from(record.sequence).unwrap_or(usize::MAX);
        let send = &mut history.sends[record.producer as usize][index];
        send.completed = Some(self.handle.now());
        send.outcome = outcome;
    }

    /// Keeps watch over a process that produces: dropped with it, it writes down the death.
    fn death_guard(&self, producer: u32) -> DeathGuard {
        DeathGuard { load: self.clone(), producer }
    }

    /// The process of a producing client ended: what it had not heard of it never will.
    fn abandon(&self, producer: u32) {
        let now = self.handle.now();
        let mut history = self.history.borrow_mut();
        // Nothing is written once the run is over and the history is with its judges.
        let sends = history.sends.get_mut(producer as usize).into_iter().flatten();
        let mut abandoned = 0;
        for send in sends.filter(|send| send.completed.is_none()) {
            send.completed = Some(now);
            send.outcome = SendOutcome::Unknown(SendFailure::ClientDied);
            abandoned += 1;
        }
        self.counts.completed.set(self.counts.completed.get() + abandoned);
    }

    fn partitions_of(plan: &Plan, topics: &[TopicName]) -> Vec<TopicPartition> {
        Load::counted_partitions_of(plan, topics, |topic| topic.partitions)
    }

    /// The same with those that faults may add.
    fn all_partitions_of(plan: &Plan, topics: &[TopicName]) -> Vec<TopicPartition> {
        Load::counted_partitions_of(plan, topics, |topic| plan.most_partitions(topic))
    }

    fn counted_partitions_of(
        plan: &Plan,
        topics: &[TopicName],
        count: impl Fn(&TopicPlan) -> i32,
    ) -> Vec<TopicPartition> {
        let counts: BTreeMap<_, _> = plan.topics.iter().map(|topic| (&topic.name, count(topic))).collect();
        let of = |topic: &TopicName| {
            let count = counts.get(topic).copied().unwrap_or(0);
            (0..count)
                .map(|index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) })
                .collect::<Vec<_>>()
        };
        topics.iter().flat_map(of).collect()
    }
}

/// Work that the run is to wait for. Whoever does it holds a clone, which goes when it is done, or with its process.
#[derive(Clone, Debug, Default)]
struct Busy(Rc<()>);

impl Busy {
    fn is_anybody(&self) -> bool {
        Rc::strong_count(&self.0) > 1
    }
}

/// Writes down what a producing process leaves open when it ends.
struct DeathGuard {
    load: Load,
    producer: u32,
}

impl Drop for DeathGuard {
    fn drop(&mut self) {
        self.load.abandon(self.producer);
    }
}

/// Gives a long list all the memory that it will need: one that grows leaves as much behind as it holds. A short one is left alone,
/// because its first entry would take a whole huge page. If there is not so much memory, the list grows as it must.
fn room_for<T>(list: &mut Vec<T>, most: usize) {
    const HUGE_PAGE: usize = 2 << 20;
    if list.len() * size_of::<T>() >= HUGE_PAGE {
        let _ = list.try_reserve_exact(most.saturating_sub(list.len()));
    }
}
