//! The scenario's own clients: they create the topics, move partitions and leaders as faults say, probe the cluster
//! after the faults, and read everything at the end.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tribunal_engine::client::{Admin, ClusterConfig, Consumer, Outcome, Producer, ProducerRecord};
use tribunal_engine::config::{ConsumerConfig, ProducerConfig, Properties};
use tribunal_engine::driver::{Clock, Platform};
use tribunal_engine::id::{Endpoint, NodeId, TopicPartition};
use tribunal_engine::message::{
    Acks, AlterPartitionReassignmentsResponse, AlteredQuota, ElectLeadersRequest, NewTopic, QuotaChange,
    QuotaChanges, QuotaSubject, Reassignment,
};
use tribunal_engine::offset::Offset;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};

use super::Load;
use super::producer::outcome_of;
use crate::evidence::history::{
    CommittedRead, History, ProducerInfo, RECORD_ID_BYTES, RecordId, Send, SendOutcome, key_bytes,
};
use crate::run::cluster::{Cluster, OPERATOR};
use crate::runtime::SimPlatform;
use crate::scenario::Plan;
use crate::scenario::plan::TopicPlan;

/// Records the probe sends to each partition.
pub(super) const PROBES: usize = 3;
/// So many topics share a producer of the probe. A producer learns of one topic in each round trip, and asks for all earlier ones again.
const TOPICS_OF_A_PROBE: usize = 32;
/// So many groups are asked for their offsets one after the other. Each takes several round trips, in which all members go on polling.
const GROUPS_IN_A_ROW: usize = 32;
/// How long one poll of the final read waits for records.
const POLL: Duration = Duration::from_millis(100);
/// How long the operator waits before it asks again.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// A task of the operator and how far it is.
#[derive(Clone, Default)]
pub struct Progress(Rc<State>);

#[derive(Default)]
struct State {
    is_done: Cell<bool>,
    /// The least that it had left to do, and since when.
    least_left: Cell<Option<(u64, Instant)>>,
}

impl Progress {
    /// True when the task is over.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.0.is_done.get()
    }

    /// When it last had less to do than ever before, if it tells that.
    pub(in crate::run) fn got_further(&self) -> Option<Instant> {
        self.0.least_left.get().map(|(_, since)| since)
    }

    fn has_left(&self, left: u64, now: Instant) {
        if self.0.least_left.get().is_none_or(|(least, _)| left < least) {
            self.0.least_left.set(Some((left, now)));
        }
    }
}

fn run(cluster: &mut Cluster, task: impl AsyncFn(SimPlatform) + 'static) -> Progress {
    run_long(cluster, async move |platform, _| task(platform).await)
}

/// A task that takes as long as the scenario is large, and tells how much it has left.
fn run_long(cluster: &mut Cluster, task: impl AsyncFn(SimPlatform, Progress) + 'static) -> Progress {
    let progress = Progress::default();
    let (done, task) = (progress.clone(), Rc::new(task));
    cluster.run_client(
        OPERATOR,
        Rc::new(move |platform| {
            let (done, task) = (done.clone(), task.clone());
            Box::pin(async move {
                task(platform, done.clone()).await;
                done.0.is_done.set(true);
            })
        }),
    );
    progress
}

/// The topics of a plan, as an operator asks for them.
#[must_use]
pub fn new_topics(plan: &Plan) -> Vec<NewTopic> {
    let new = |topic: &TopicPlan| NewTopic {
        name: topic.name.as_str().to_owned(),
        partitions: topic.partitions,
        replication_factor: topic.replication,
        assignments: Vec::new(),
        configs: topic.properties.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect(),
    };
    plan.topics.iter().map(new).collect()
}

/// Creates the topics of the plan.
pub fn create_topics(cluster: &mut Cluster, plan: &Plan) -> Progress {
    let topics = new_topics(plan);
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork("operator/create"));
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        loop {
            let created = admin.create_topics(topics.clone()).await;
            let there = |outcome: &Outcome<_>| match outcome {
                Outcome::Ok(_) => true,
                Outcome::Failed(error) | Outcome::Unknown(error) => {
                    error.to_string().contains("TOPIC_ALREADY_EXISTS")
                }
            };
            if created.values().all(there) {
                return;
            }
            platform.clock().sleep(Duration::from_millis(100)).await;
        }
    })
}

/// Sets the quotas of the plan's clients: each has a name of its own.
pub fn set_quotas(cluster: &mut Cluster, plan: &Plan) -> Progress {
    let of = |names: Vec<String>, key: &'static str, quota: Option<u64>| {
        let quota = quota.into_iter().flat_map(move |bytes| {
            names.clone().into_iter().map(move |name| QuotaChanges {
                subject: vec![QuotaSubject { kind: "client-id".to_owned(), name: Some(name) }],
                changes: vec![QuotaChange { key: key.to_owned(), value: bytes as f64, remove: false }],
            })
        });
        quota.collect::<Vec<_>>()
    };
    let writers = plan.producers.iter().flat_map(|one| of(one.hosts(), "producer_byte_rate", one.quota));
    let readers = plan.consumers.iter().flat_map(|one| of(one.hosts(), "consumer_byte_rate", one.quota));
    let quotas: Vec<QuotaChanges> = writers.chain(readers).collect();
    if quotas.is_empty() {
        let nothing = Progress::default();
        nothing.0.is_done.set(true);
        return nothing;
    }
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork("operator/quotas"));
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        let is_set = |altered: &AlteredQuota| !altered.error.is_error();
        while !admin.alter_client_quotas(quotas.clone()).await.ok().is_some_and(|it| it.iter().all(is_set)) {
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    })
}

fn admin(platform: &SimPlatform, bootstrap: &[Endpoint], rng: &Rng) -> Admin<SimPlatform> {
    let config = ClusterConfig::from(
        &ProducerConfig::from_properties(&Properties::new()).expect("defaults are valid"),
    );
    Admin::start(platform.clone(), bootstrap.to_vec(), OPERATOR, config, rng.clone())
}

/// Moves a partition to other replicas, as `kafka-reassign-partitions` does: asks until the controller agrees, then
/// looks until nothing of it is under way.
pub fn reassign(cluster: &mut Cluster, partition: &TopicPartition, replicas: &[NodeId]) -> Progress {
    let (bootstrap, rng) =
        (cluster.bootstrap(), cluster.rng().fork(&format!("operator/reassign/{partition}")));
    let (partition, replicas) = (partition.clone(), replicas.to_vec());
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        let moved = Reassignment { partition: partition.clone(), replicas: Some(replicas.clone()) };
        let accepted = |outcome: Outcome<AlterPartitionReassignmentsResponse>| {
            let answer = outcome.ok();
            answer
                .is_some_and(|it| !it.error.is_error() && it.partitions.iter().all(|it| !it.error.is_error()))
        };
        while !accepted(admin.alter_partition_reassignments(vec![moved.clone()]).await) {
            platform.clock().sleep(LOOK_AGAIN).await;
        }
        loop {
            let listed = admin.list_partition_reassignments(Some(vec![partition.clone()])).await.ok();
            if listed.is_some_and(|it| !it.error.is_error() && it.partitions.is_empty()) {
                return;
            }
            platform.clock().sleep(LOOK_AGAIN).await;
        }
    })
}

/// Asks once that the preferred replica of a partition leads, as `kafka-leader-election` does.
pub fn elect_preferred(cluster: &mut Cluster, partition: &TopicPartition) -> Progress {
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork(&format!("operator/elect/{partition}")));
    let partition = partition.clone();
    run(cluster, async move |platform: SimPlatform| {
        let admin = admin(&platform, &bootstrap, &rng);
        // Whatever the answer is: who leads now is seen in the cluster.
        let _ = admin.elect_leaders(ElectLeadersRequest::PREFERRED, Some(vec![partition.clone()])).await;
    })
}

/// Sends a few records with acks=all to every partition, to all at once; done when all are acknowledged.
pub fn probe(load: &Load, cluster: &mut Cluster, plan: &Plan) -> Progress {
    let info = ProducerInfo { name: "probe".to_owned(), table: None, acks: Acks::All };
    let (load, index) = (load.clone(), load.add_producer(info));
    let names: Vec<_> = plan.topics.iter().map(|topic| topic.name.clone()).collect();
    let shares: Vec<_> =
        names.chunks(TOPICS_OF_A_PROBE).map(|names| Load::partitions_of(plan, names)).collect();
    let (bootstrap, rng) = (cluster.bootstrap(), cluster.rng().fork("operator/probe"));
    // Compacted topics take no record without a key, and groups write with the key that they have read.
    let has_keys = plan.topics.iter().any(|topic| topic.config.log.cleanup.compact);
    run(cluster, async move |platform: SimPlatform| {
        let config = ProducerConfig::from_properties(&Properties::new()).expect("defaults are valid");
        let start = |number: usize| {
            let rng = if number == 0 { rng.clone() } else { rng.fork(&number.to_string()) };
            Producer::start(platform.clone(), bootstrap.clone(), "probe", config.clone(), rng)
        };
        let producers: Vec<_> = (0..shares.len()).map(start).collect();
        let targets = producers.iter().zip(&shares).flat_map(|(producer, share)| {
            share.iter().flat_map(move |partition| std::iter::repeat_n((producer, partition), PROBES))
        });
        let mut sends = FuturesUnordered::new();
        for (sequence, (producer, partition)) in (0..).zip(targets) {
            let record = RecordId { producer: index, sequence };
            let (now, timestamp) = (load.handle.now(), platform.clock().now().wall);
            load.sent(Send {
                record,
                intended: now,
                invoked: now,
                placed: None,
                completed: None,
                outcome: SendOutcome::Pending,
                key: has_keys.then_some(u64::MAX - sequence),
                size: RECORD_ID_BYTES,
                timestamp,
            });
            let sent = producer.send(ProducerRecord {
                topic: partition.topic.clone(),
                partition: Some(partition.partition),
                key: has_keys.then(|| key_bytes(u64::MAX - sequence)),
                value: Some(record.to_value(RECORD_ID_BYTES)),
                timestamp: Some(timestamp),
            });
            sends.push(sent.map(move |outcome| (record, outcome_of(outcome))));
        }
        while let Some((record, outcome)) = sends.next().await {
            load.completed(record, outcome);
        }
    })
}

/// Reads every partition from its start to its end with a fresh consumer. What cannot be read to its end within
/// the time the caller gives is listed as unread.
pub fn read_everything(load: &Load, cluster: &mut Cluster, plan: &Plan) -> Progress {
    let names: Vec<_> = plan.topics.iter().map(|topic| topic.name.clone()).collect();
    let partitions = Load::partitions_of(plan, &names);
    {
        let mut history = load.history.borrow_mut();
        history.final_read_began = Some(load.handle.now());
        history.unread.clone_from(&partitions);
        history.final_reads = partitions.iter().map(|partition| (partition.clone(), Vec::new())).collect();
    }
    let (load, bootstrap, rng) = (load.clone(), cluster.bootstrap(), cluster.rng().fork("operator/read"));
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let earliest: Properties = [("auto.offset.reset".to_owned(), "earliest".to_owned())].into();
        let config = ConsumerConfig::from_properties(&earliest).expect("a valid setting");
        let consumer = Consumer::start(platform.clone(), bootstrap.clone(), "final", config, rng.clone());
        consumer.assign(partitions.clone());
        let ends = all_ends(&consumer, &partitions).await;
        make_room(&mut load.history.borrow_mut(), &ends);
        loop {
            let position =
                |partition: &TopicPartition| consumer.position(partition).map(|position| position.offset);
            let behind = |partition: &TopicPartition| {
                ends.get(partition)
                    .is_some_and(|end| end.0 > 0 && position(partition).is_none_or(|at| at < *end))
            };
            load.history.borrow_mut().unread.retain(behind);
            if load.history.borrow().unread.is_empty() {
                return;
            }
            let left = load
                .history
                .borrow()
                .unread
                .iter()
                .map(|one| left_in(&consumer, one, ends[one]))
                .fold(0, u64::saturating_add);
            progress.has_left(left, load.handle.now());
            for record in consumer.poll(POLL).await {
                let mut history = load.history.borrow_mut();
                let id = history.recognise(&record);
                history.read_at_the_end(record.partition, record.offset, id);
            }
        }
    })
}

/// How many offsets lie between a consumer and an end.
fn left_in(consumer: &Consumer<SimPlatform>, partition: &TopicPartition, end: Offset) -> u64 {
    let at = consumer.position(partition).map_or(Offset::ZERO, |position| position.offset);
    u64::try_from(end.0.saturating_sub(at.0)).unwrap_or(0)
}

/// Gives the final read its memory at once. It is when a run needs most, and lists that grow leave as much behind as they hold.
fn make_room(history: &mut History, ends: &BTreeMap<TopicPartition, Offset>) {
    let sent = history.sends.iter().map(Vec::len).sum();
    for (partition, records) in &mut history.final_reads {
        let end = ends.get(partition).and_then(|end| usize::try_from(end.0).ok());
        records.reserve_exact(end.unwrap_or(0).min(sent));
    }
}

/// Reads all committed records with a fresh consumer, once no transaction is open any more; it waits for so long as a forgotten
/// one may last.
pub fn read_committed(load: &Load, cluster: &mut Cluster, plan: &Plan) -> Progress {
    let names: Vec<_> = plan.topics.iter().map(|topic| topic.name.clone()).collect();
    let partitions = Load::partitions_of(plan, &names);
    let patience = cluster.now().after(plan.transactions_end_within());
    let (load, bootstrap, rng) =
        (load.clone(), cluster.bootstrap(), cluster.rng().fork("operator/read-committed"));
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let start = |isolation: &str| {
            let settings = [("auto.offset.reset", "earliest"), ("isolation.level", isolation)];
            let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned()));
            let config = ConsumerConfig::from_properties(&settings.into()).expect("valid settings");
            Consumer::start(platform.clone(), bootstrap.clone(), OPERATOR, config, rng.fork(isolation))
        };
        let (all, committed) = (start("read_uncommitted"), start("read_committed"));
        let admin = admin(&platform, &bootstrap, &rng.fork("list"));
        let mut read = CommittedRead::default();
        let (mut first, began) = (None, load.handle.now());
        loop {
            let ends = all_ends(&all, &partitions).await;
            read.stable = all_ends(&committed, &partitions).await;
            let open = read.stable.iter().filter_map(|(partition, stable)| {
                let end = ends.get(partition).filter(|end| *end > stable)?;
                Some((partition.clone(), (*stable, *end)))
            });
            read.open = open.collect();
            let first = first.get_or_insert_with(|| read.stable.clone());
            let now = load.handle.now();
            // Where it goes on, transactions come and go.
            let unfinished = ["Ongoing", "PrepareCommit", "PrepareAbort"].map(str::to_owned).to_vec();
            let unfinished = admin.list_transactions(unfinished, Some(now.since(began))).await.ok();
            if read.open.is_empty() && unfinished.as_ref().is_some_and(Vec::is_empty) || now >= patience {
                for (partition, (stable, _)) in &mut read.open {
                    *stable = first_open(&admin, partition).await.map_or(*stable, |first| first.min(*stable));
                    read.stable.insert(partition.clone(), *stable);
                }
                read.open.retain(|partition, (stable, _)| {
                    first.get(partition).is_some_and(|first| *stable <= *first)
                });
                let unfinished = unfinished.into_iter().flatten();
                read.unfinished = unfinished.map(|one| (one.transactional_id, one.state)).collect();
                break;
            }
            platform.clock().sleep(LOOK_AGAIN).await;
        }
        // If it cannot be read, that much is known.
        let (open, unfinished) = (read.open.clone(), read.unfinished.clone());
        let known = CommittedRead { open, unfinished, ..CommittedRead::default() };
        load.history.borrow_mut().committed_read = Some(known);
        committed.assign(partitions.clone());
        let is_behind = |(partition, stable): (&TopicPartition, &Offset)| {
            stable.0 > 0 && committed.position(partition).is_none_or(|position| position.offset < *stable)
        };
        let is_at_a_gap = |(partition, stable): (&TopicPartition, &Offset)| {
            let position = committed.position(partition);
            position.is_some_and(|at| load.history.borrow().behind_gap(partition, at.offset) >= *stable)
        };
        while read.stable.iter().any(is_behind) {
            let left = read
                .stable
                .iter()
                .map(|(one, end)| left_in(&committed, one, *end))
                .fold(0, u64::saturating_add);
            progress.has_left(left, load.handle.now());
            let records = committed.poll(POLL).await;
            if records.is_empty() && read.stable.iter().all(|end| !is_behind(end) || is_at_a_gap(end)) {
                break;
            }
            for record in records {
                let id = load.history.borrow_mut().recognise(&record);
                read.records.entry(record.partition).or_default().insert(record.offset, id);
            }
        }
        load.history.borrow_mut().committed_read = Some(read);
    })
}

/// Where the oldest open transaction of a partition begins. Readers are not told if that is before the start of the log.
async fn first_open(admin: &Admin<SimPlatform>, partition: &TopicPartition) -> Option<Offset> {
    let topics = admin.describe_topics(Some(vec![partition.topic.clone()])).await.ok()?;
    let leader = topics.first()?.partitions.iter().find(|one| one.partition == partition.partition)?.leader;
    let described = admin.describe_producers(leader, vec![partition.clone()]).await.ok()?;
    let starts = described.partitions.first()?.producers.iter().map(|one| one.current_txn_start_offset);
    starts.filter(|start| *start >= Offset::ZERO).min()
}

/// The end of every partition as this consumer sees it.
async fn all_ends(
    consumer: &Consumer<SimPlatform>,
    partitions: &[TopicPartition],
) -> BTreeMap<TopicPartition, Offset> {
    let mut ends = BTreeMap::new();
    while ends.len() < partitions.len() {
        let missing: Vec<TopicPartition> =
            partitions.iter().filter(|partition| !ends.contains_key(*partition)).cloned().collect();
        for (partition, outcome) in consumer.end_offsets(missing).await {
            if let Some(end) = outcome.ok() {
                ends.insert(partition, end);
            }
        }
    }
    ends
}

/// Asks the coordinators for the committed offsets of every group. What is not answered within the time the caller
/// gives is absent from the history.
pub fn committed_offsets(load: &Load, cluster: &mut Cluster, plan: &Plan) -> Progress {
    let groups: Vec<(String, Vec<TopicPartition>)> = plan
        .consumers
        .iter()
        .filter_map(|kind| Some((kind.group.as_ref()?.id.clone(), Load::partitions_of(plan, &kind.topics))))
        .collect();
    load.history.borrow_mut().commits_asked = Some(load.handle.now());
    let (load, bootstrap, rng) =
        (load.clone(), cluster.bootstrap(), cluster.rng().fork("operator/committed"));
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let ask = async |row: &[(String, Vec<TopicPartition>)]| {
            for (group, partitions) in row.iter().cloned() {
                let outside: Properties = [("group.id".to_owned(), group.clone())].into();
                let config = ConsumerConfig::from_properties(&outside).expect("a valid setting");
                let consumer =
                    Consumer::start(platform.clone(), bootstrap.clone(), OPERATOR, config, rng.fork(&group));
                if let Some(committed) = consumer.committed(partitions).await.ok() {
                    let known =
                        committed.into_iter().filter_map(|(partition, at)| Some((partition, at?.offset)));
                    let answered = &mut load.history.borrow_mut().committed_at_end;
                    answered.insert(group, known.collect());
                    progress.has_left((groups.len() - answered.len()) as u64, load.handle.now());
                }
            }
        };
        join_all(groups.chunks(GROUPS_IN_A_ROW).map(ask)).await;
    })
}
