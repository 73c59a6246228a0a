//! What fresh clients find when all is over: every record, the committed ones, and the offsets of groups.

use std::cell::Cell;
use std::collections::BTreeMap;

use futures_util::future::join_all;
use tribunal_engine::client::{Admin, Consumer};
use tribunal_engine::config::{ConsumerConfig, Properties};
use tribunal_engine::driver::{Clock, Platform};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::OPERATOR;

use super::task::{LOOK_AGAIN, Progress, admin, run_long};
use crate::evidence::history::{CommittedRead, History};
use crate::run::cluster::Cluster;
use crate::run::workload::{Load, backlog};

/// So many groups are asked for their offsets one after the other. Each takes several round trips, in which all members go on polling.
const GROUPS_IN_A_ROW: usize = 32;
/// The final read's `fetch.max.bytes`. It comes when a run needs most memory, and holds a response of every broker at once.
const FETCH_BYTES_MAX: i32 = 4 << 20;
/// How long one poll of the final read waits for records.
pub(super) const POLL: Duration = Duration::from_millis(100);

/// Reads every partition from its start to its end with a fresh consumer. What cannot be read to its end within
/// the time the caller gives is listed as unread.
pub fn read_everything(load: &Load, cluster: &mut Cluster, plan: &Plan) -> Progress {
    let names: Vec<_> = plan.topics_of_load().map(|topic| topic.name.clone()).collect();
    let partitions = Load::partitions_of(plan, &names);
    {
        let mut history = load.history.borrow_mut();
        history.backlogged = backlog::by_partition(&history, cluster, plan);
        history.final_read_began = Some(load.handle.now());
        history.unread.clone_from(&partitions);
        history.final_reads = partitions.iter().map(|partition| (partition.clone(), Vec::new())).collect();
    }
    // The question for their ends waits for all partitions, so one that never gets a leader would hide what the others hold.
    let (led, leaderless): (Vec<_>, Vec<_>) = partitions.into_iter().partition(|one| is_led(cluster, one));
    let (load, bootstrap, rng) = (load.clone(), cluster.bootstrap(), cluster.rng().fork("operator/read"));
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let earliest: Properties = [("auto.offset.reset".to_owned(), "earliest".to_owned())].into();
        let config = ConsumerConfig::from_properties(&earliest).expect("a valid setting");
        let config = ConsumerConfig { fetch_max_bytes: FETCH_BYTES_MAX, ..config };
        // Until a part knows its ends, it has more left than any log holds.
        let left = [const { Cell::new(u64::MAX / 2) }; 2];
        let read = async |part: usize, partitions: &[TopicPartition]| {
            let rng = if part == 0 { rng.clone() } else { rng.fork("leaderless") };
            let consumer = Consumer::start(platform.clone(), bootstrap.clone(), "final", config.clone(), rng);
            let has_left = |offsets| {
                left[part].set(offsets);
                progress.has_left(left[0].get().saturating_add(left[1].get()), load.handle.now());
            };
            read_to_their_ends(&consumer, partitions, &load, has_left).await;
        };
        let parts = [&led, &leaderless].into_iter().filter(|partitions| !partitions.is_empty());
        join_all(parts.enumerate().map(|(part, partitions)| read(part, partitions))).await;
    })
}

fn is_led(cluster: &Cluster, partition: &TopicPartition) -> bool {
    let view = cluster.recorder().view();
    view.partitions.get(partition).is_some_and(|state| state.legitimate_leader().is_some())
}

/// Writes down what these partitions hold, and takes each off the list of unread ones when it has come to its end.
async fn read_to_their_ends(
    consumer: &Consumer<SimPlatform>,
    partitions: &[TopicPartition],
    load: &Load,
    has_left: impl Fn(u64),
) {
    consumer.assign(partitions.to_vec());
    let ends = all_ends(consumer, partitions).await;
    make_room(&mut load.history.borrow_mut(), &ends);
    loop {
        let mut left = 0_u64;
        load.history.borrow_mut().unread.retain(|partition| {
            let own = ends.get(partition).map(|end| left_in(consumer, partition, *end));
            left = left.saturating_add(own.unwrap_or(0));
            own != Some(0)
        });
        has_left(left);
        if left == 0 {
            return;
        }
        for record in consumer.poll(POLL).await {
            let mut history = load.history.borrow_mut();
            let id = history.recognise(&record);
            history.read_at_the_end(record.partition, record.offset, id);
        }
    }
}

/// How many offsets lie between a consumer and an end.
pub(super) fn left_in(consumer: &Consumer<SimPlatform>, partition: &TopicPartition, end: Offset) -> u64 {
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
    let names: Vec<_> = plan.topics_of_load().map(|topic| topic.name.clone()).collect();
    let mut partitions = Load::partitions_of(plan, &names);
    // The first read has waited for these in vain.
    partitions.retain(|one| is_led(cluster, one) || !load.history.borrow().unread.contains(one));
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
        let stable = std::mem::take(&mut read.stable);
        load.history.borrow_mut().committed_read = Some(read);
        committed.assign(partitions.clone());
        read_what_is_stable(&committed, stable, &load, &progress).await;
    })
}

/// Writes down the committed records, and the end of each partition as soon as it is reached: damage may hold up another for good.
async fn read_what_is_stable(
    consumer: &Consumer<SimPlatform>,
    mut ends: BTreeMap<TopicPartition, Offset>,
    load: &Load,
    progress: &Progress,
) {
    let (mut records, mut came_empty) = (Vec::new(), false);
    loop {
        {
            let mut history = load.history.borrow_mut();
            let is_reached = |partition: &TopicPartition, end: &mut Offset| {
                let is_at_a_gap = || {
                    consumer
                        .position(partition)
                        .is_some_and(|at| history.behind_gap(partition, at.offset) >= *end)
                };
                left_in(consumer, partition, *end) == 0 || came_empty && is_at_a_gap()
            };
            let reached: Vec<_> = ends.extract_if(.., is_reached).collect();
            let ids: Vec<_> = records.iter().map(|record| history.recognise(record)).collect();
            let read = history.committed_read.get_or_insert_default();
            read.stable.extend(reached);
            for (record, id) in records.into_iter().zip(ids) {
                read.records.entry(record.partition).or_default().insert(record.offset, id);
            }
        }
        if ends.is_empty() {
            return;
        }
        let left = ends.iter().map(|(one, end)| left_in(consumer, one, *end)).fold(0, u64::saturating_add);
        progress.has_left(left, load.handle.now());
        records = consumer.poll(POLL).await;
        came_empty = records.is_empty();
    }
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
pub(super) async fn all_ends(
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
        .map(|kind| plan.sites.group_in(&kind.name, plan.sites.own).unwrap_or(kind))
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
