//! How far a flow has come, from what both clusters have stored. It changes nothing, and needs no running mirror.

use std::collections::BTreeMap;

use tribunal_connect::Value;
use tribunal_connect::config::OffsetStorage;
use tribunal_engine::client::{ConsumedRecord, Kafka};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::message::{MetadataTopic, OffsetSpec};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;

use crate::ask::{Cluster, POLL, decoded, partitions_of};
use crate::checkpoints::{self, Checkpoints};
use crate::source::{CONNECTOR, after, stored_as};
use crate::{FlowConfig, OffsetSync};

/// A cluster that does not respond for so long is taken to be down.
const PATIENCE: Duration = Duration::from_secs(10);

/// The state of a flow.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Status {
    /// Whether the source answers. Otherwise there are no partitions, and the groups have only what the target knows.
    pub has_source: bool,
    /// Every partition to be mirrored, without heartbeats.
    pub partitions: Vec<PartitionStatus>,
    /// Every group, in each of those partitions in which it has an offset.
    pub groups: Vec<GroupStatus>,
}

/// How far a partition is mirrored.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PartitionStatus {
    /// Its name at the source.
    pub partition: TopicPartition,
    /// Its end.
    pub end: Offset,
    /// The first offset that the target lacks.
    pub mirrored: Offset,
    /// The age of the record at that offset, by its timestamp.
    pub age: Option<Duration>,
}

/// What a failover would mean for a group in one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct GroupStatus {
    /// Its id.
    pub group: String,
    /// The partition's name at the target.
    pub partition: TopicPartition,
    /// Its offset at the source.
    pub committed: Option<Offset>,
    /// Its last checkpoint.
    pub checkpoint: Option<Offset>,
    /// Its offset at the target.
    pub synced: Option<Offset>,
    /// The records that it would process again from there. Without an offset there, it is taken to begin at the start.
    pub repeats: Option<u64>,
}

/// What is known to be copied: the offset after a record at the source, and that after its copy.
type Pairs = BTreeMap<TopicPartition, Vec<(Offset, Offset)>>;

/// Asks both clusters. `None` if the target does not respond.
pub async fn status<P: Platform>(
    config: &FlowConfig,
    source: &Kafka<P>,
    target: &Kafka<P>,
) -> Option<Status> {
    let (source, target) = (Cluster::new(&config.source, source), Cluster::new(&config.target, target));
    let there = target.clock().timeout(PATIENCE, target.topics()).await.ok()?;
    let checkpoints = match there.contains_key(&config.checkpoints_topic()) {
        true => checkpoints::stored(config, &target).await,
        false => Checkpoints::new(),
    };
    let Ok(here) = source.clock().timeout(PATIENCE, source.topics()).await else {
        let mut groups = Vec::new();
        for (group, own) in &checkpoints {
            let synced = committed(&target, group).await;
            groups.extend(own.values().map(|one| GroupStatus {
                group: group.clone(),
                partition: one.partition.clone(),
                committed: None,
                checkpoint: Some(one.downstream),
                synced: synced.get(&one.partition).copied(),
                repeats: None,
            }));
        }
        return Some(Status { groups, ..Status::default() });
    };
    let mirrored =
        here.iter().filter(|(name, _)| config.mirrors(name) && !config.policy.is_heartbeats(name.as_str()));
    let partitions: Vec<TopicPartition> =
        mirrored.flat_map(|(name, topic)| partitions_of(name, topic.partitions.len())).collect();
    let remote = |partition: &TopicPartition| config.policy.remote_partition(&config.source, partition);
    let exists = |one: &TopicPartition| {
        there.get(&one.topic).is_some_and(|topic| (one.partition.0 as usize) < topic.partitions.len())
    };
    let remotes: Vec<TopicPartition> = partitions.iter().map(remote).filter(exists).collect();
    let pairs = match config.syncs_at_target {
        true => pairs(config, &target, &there).await,
        false => pairs(config, &source, &here).await,
    };
    let stored = stored(config, &target, &there, &partitions).await;
    let (remote_starts, remote_ends) = (
        target.offsets(&remotes, OffsetSpec::Earliest).await,
        target.offsets(&remotes, OffsetSpec::Latest).await,
    );
    let (starts, ends) = (
        source.offsets(&partitions, OffsetSpec::Earliest).await,
        source.offsets(&partitions, OffsetSpec::Latest).await,
    );
    let mut status = Status { has_source: true, ..Status::default() };
    for (partition, end) in ends {
        // The mirror writes a sync at every gap, so the offsets after the last one advance together.
        let last =
            pairs.get(&partition).and_then(|pairs| pairs.last()).zip(remote_ends.get(&remote(&partition)));
        let counted =
            last.map(|((upstream, downstream), end)| Offset(upstream.0.saturating_add(end.0 - downstream.0)));
        let known = [counted, stored.get(&partition).copied(), starts.get(&partition).copied()];
        let mirrored = known.into_iter().flatten().max().unwrap_or(Offset::ZERO).min(end);
        status.partitions.push(PartitionStatus { partition, end, mirrored, age: None });
    }
    find_ages(config, &source, &mut status.partitions).await;
    for group in checkpoints::groups(config, &source).await {
        let (here, there) = (committed(&source, &group).await, committed(&target, &group).await);
        for (partition, offset) in here.iter().filter(|(partition, _)| partitions.contains(partition)) {
            let remote = remote(partition);
            let (synced, pairs) =
                (there.get(&remote).copied(), pairs.get(partition).map_or(&[][..], Vec::as_slice));
            let done = remote_ends.get(&remote).map_or(Offset::ZERO, |end| copy_of(pairs, *offset).min(*end));
            let from = synced.max(remote_starts.get(&remote).copied()).unwrap_or(Offset::ZERO);
            status.groups.push(GroupStatus {
                checkpoint: checkpoints
                    .get(&group)
                    .and_then(|own| own.get(&remote))
                    .map(|one| one.downstream),
                repeats: Some(u64::try_from(done.0 - from.0).unwrap_or(0)),
                group: group.clone(),
                partition: remote,
                committed: Some(*offset),
                synced,
            });
        }
    }
    Some(status)
}

/// The best estimate of where a source offset is in the target. Unlike a translation, it may be too high.
fn copy_of(pairs: &[(Offset, Offset)], offset: Offset) -> Offset {
    let after = pairs.iter().rposition(|(upstream, _)| *upstream <= offset).map_or(0, |before| before + 1);
    let counted = |(upstream, downstream): &(Offset, Offset)| {
        Offset(downstream.0.saturating_add(offset.0 - upstream.0).max(0))
    };
    match (after.checked_sub(1).map(|before| &pairs[before]), pairs.get(after)) {
        (Some(before), Some(after)) => counted(before).min(Offset(after.1.0 - 1)),
        (Some(only), None) | (None, Some(only)) => counted(only),
        (None, None) => Offset::ZERO,
    }
}

async fn committed<P: Platform>(cluster: &Cluster<P>, group: &str) -> BTreeMap<TopicPartition, Offset> {
    let offsets = cluster.ask(async || cluster.admin.list_group_offsets(group).await).await;
    offsets.into_iter().map(|one| (one.partition, one.offset)).collect()
}

async fn pairs<P: Platform>(
    config: &FlowConfig,
    cluster: &Cluster<P>,
    topics: &BTreeMap<TopicName, MetadataTopic>,
) -> Pairs {
    let (topic, mut pairs) = (config.syncs_topic(), Pairs::new());
    let take = |record: &ConsumedRecord| {
        if let Some(sync) = decoded(record, OffsetSync::decode) {
            pairs
                .entry(sync.partition)
                .or_default()
                .push((Offset(sync.upstream.0 + 1), Offset(sync.downstream.0 + 1)));
        }
    };
    cluster.read(partitions_of(&topic, topics.contains_key(&topic).into()), take).await;
    pairs
}

/// Where the mirror would go on after a restart.
async fn stored<P: Platform>(
    config: &FlowConfig,
    target: &Cluster<P>,
    topics: &BTreeMap<TopicName, MetadataTopic>,
    partitions: &[TopicPartition],
) -> BTreeMap<TopicPartition, Offset> {
    let OffsetStorage::Topic(topic) = &config.worker.offsets else { return BTreeMap::new() };
    let key = |partition| {
        format!("[\"{CONNECTOR}\",{}]", stored_as(&config.source, partition).as_json()).into_bytes()
    };
    let keys: BTreeMap<Vec<u8>, &TopicPartition> =
        partitions.iter().map(|partition| (key(partition), partition)).collect();
    let (name, mut stored) = (TopicName::new(&topic.name), BTreeMap::new());
    let take = |record: &ConsumedRecord| {
        let position = |key: &[u8], value: &[u8]| {
            Some(((*keys.get(key)?).clone(), after(&Value::from_json(value)?)?.offset))
        };
        stored.extend(decoded(record, position));
    };
    target
        .read(partitions_of(&name, topics.get(&name).map_or(0, |topic| topic.partitions.len())), take)
        .await;
    stored
}

/// Reads the first record that each partition lacks. If there are only markers or aborted records, it lacks nothing.
async fn find_ages<P: Platform>(
    config: &FlowConfig,
    source: &Cluster<P>,
    partitions: &mut [PartitionStatus],
) {
    let consumer = source.consumer("mirror-status", &config.consumer);
    let mut open: BTreeMap<TopicPartition, &mut PartitionStatus> = partitions
        .iter_mut()
        .filter(|one| one.mirrored < one.end)
        .map(|one| (one.partition.clone(), one))
        .collect();
    consumer.assign(open.keys().cloned().collect());
    open.values().for_each(|one| _ = consumer.seek(&one.partition, one.mirrored));
    let deadline = source.clock().now().mono.after(5 * POLL);
    while !open.is_empty() && source.clock().now().mono < deadline {
        for record in consumer.poll(POLL / 10).await {
            if let Some(one) = open.remove(&record.partition) {
                let age = source.clock().now().wall.0.saturating_sub(record.timestamp.0);
                one.mirrored = record.offset.min(one.end);
                one.age = Some(Duration::from_millis(age.try_into().unwrap_or(0)))
                    .filter(|_| one.mirrored < one.end);
                consumer.pause(&record.partition);
            }
        }
        open.retain(|partition, one| {
            one.mirrored = consumer.position(partition).map_or(one.mirrored, |at| at.offset.min(one.end));
            one.mirrored < one.end
        });
    }
}
