//! What both clusters have stored about each partition.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures_util::future::join;
use tribunal_connect::Value;
use tribunal_engine::client::ConsumedRecord;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::message::OffsetSpec;
use tribunal_engine::offset::Offset;

use super::{PATIENCE, READING};
use crate::ask::{Cluster, Topics, decoded, partitions_of};
use crate::position::{Stored, partition_of};
use crate::probe::Mark;
use crate::{FlowConfig, OffsetSync};

/// The offsets of records at the source, and those of their copies. Both ascend.
pub(super) type Syncs = Vec<(Offset, Offset)>;

#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    /// The start and the end of the source's log; `None` if they cannot be read.
    pub(super) source: Option<Range<Offset>>,
    /// The same of the copy. One that does not exist is empty.
    pub(super) remote: Option<Range<Offset>>,
    /// Whether the offset syncs and the stored position could be read.
    pub(super) is_read: bool,
    pub(super) syncs: Syncs,
    /// Where the mirror would continue after a restart.
    pub(super) position: Option<Offset>,
    /// The last record before it.
    pub(super) last: Option<Mark>,
    /// Whether that is a position in the present topic of the source, if it says.
    pub(super) is_same_source: Option<bool>,
    /// Whether the records before it were copied to the present remote topic, if it says.
    pub(super) is_same_remote: Option<bool>,
}

type Side<'c, P> = (&'c Cluster<P>, &'c Topics);

/// The mirror's own topics are read first, so that they are not ahead of the logs.
pub(super) async fn gather<P: Platform>(
    config: &FlowConfig,
    source: Side<'_, P>,
    target: Side<'_, P>,
) -> BTreeMap<TopicPartition, Evidence> {
    let is_mirrored = |name: &TopicName| config.mirrors(name) && !config.policy.is_heartbeats(name.as_str());
    let mirrored = source.1.iter().filter(|(name, _)| is_mirrored(name));
    let partitions: Vec<_> =
        mirrored.flat_map(|(name, topic)| partitions_of(name, topic.partitions.len())).collect();
    let remotes: Vec<_> =
        partitions.iter().map(|one| config.policy.remote_partition(&config.source, one)).collect();
    let own =
        join(syncs(config, if config.syncs_at_target { target } else { source }), positions(config, target));
    let own = target.0.clock().timeout(READING, own).await.ok();
    let (is_read, (mut syncs, mut positions)) = (own.is_some(), own.unwrap_or_default());
    let (mut there, mut here) = (logs(target, &remotes).await, logs(source, &partitions).await);
    let evidence = |(partition, remote): (TopicPartition, TopicPartition)| {
        let (stored, copy) = (positions.remove(&partition), target.1.get(&remote.topic));
        let exists = copy.is_some_and(|topic| (remote.partition.0 as usize) < topic.partitions.len());
        let evidence = Evidence {
            source: here.remove(&partition),
            remote: if exists { there.remove(&remote) } else { Some(Offset::ZERO..Offset::ZERO) },
            is_read,
            syncs: syncs.remove(&partition).unwrap_or_default(),
            position: stored.as_ref().map(|stored| stored.position.offset),
            last: stored.as_ref().and_then(|stored| stored.last),
            is_same_source: stored.as_ref().and_then(|stored| stored.is_of(source.1[&partition.topic].id)),
            is_same_remote: stored.and_then(|stored| stored.was_copied_to(copy?.id)),
        };
        (partition, evidence)
    };
    let mut all: BTreeMap<_, _> = partitions.into_iter().zip(remotes).map(evidence).collect();
    // What was mirrored before, or is named in the settings, may be missing only because of an ACL.
    let named = config.topics.names().map(|name| TopicPartition::new(name, 0));
    let mut missing: BTreeSet<TopicPartition> =
        positions.into_keys().chain(syncs.into_keys()).chain(named).collect();
    missing.retain(|one| is_mirrored(&one.topic) && !source.1.contains_key(&one.topic));
    let names: BTreeSet<TopicName> = missing.iter().map(|one| one.topic.clone()).collect();
    if let Ok(hidden) = source.0.clock().timeout(PATIENCE, source.0.hidden(names.into_iter())).await {
        missing.retain(|one| hidden.contains(&one.topic));
    }
    all.extend(missing.into_iter().map(|partition| (partition, Evidence::default())));
    all
}

/// The start and the end of each partition that has a leader.
async fn logs<P: Platform>(
    (cluster, topics): Side<'_, P>,
    partitions: &[TopicPartition],
) -> BTreeMap<TopicPartition, Range<Offset>> {
    let has_leader = |one: &&TopicPartition| {
        let mut all = topics.get(&one.topic).into_iter().flat_map(|topic| &topic.partitions);
        all.any(|found| found.partition == one.partition && found.leader != NodeId::NONE)
    };
    let led: Vec<TopicPartition> = partitions.iter().filter(has_leader).cloned().collect();
    let both = async {
        (cluster.offsets(&led, OffsetSpec::Earliest).await, cluster.offsets(&led, OffsetSpec::Latest).await)
    };
    let (starts, ends) = cluster.clock().timeout(PATIENCE, both).await.unwrap_or_default();
    ends.into_iter()
        .filter_map(|(partition, end)| Some((partition.clone(), *starts.get(&partition)?..end)))
        .collect()
}

async fn read_all<P: Platform>(
    (cluster, topics): Side<'_, P>,
    topic: &TopicName,
    take: impl FnMut(&ConsumedRecord),
) {
    cluster
        .read(partitions_of(topic, topics.get(topic).map_or(0, |found| found.partitions.len())), take)
        .await;
}

async fn syncs<P: Platform>(config: &FlowConfig, cluster: Side<'_, P>) -> BTreeMap<TopicPartition, Syncs> {
    let mut all = BTreeMap::<TopicPartition, Syncs>::new();
    let take = |record: &ConsumedRecord| {
        let Some(sync) = decoded(record, OffsetSync::decode) else { return };
        let own = all.entry(sync.partition.clone()).or_default();
        // After a replay or a truncation, later offsets mean something else.
        own.truncate(own.partition_point(|known| known.0 < sync.upstream && known.1 < sync.downstream));
        own.extend(
            (sync != OffsetSync::reset(sync.partition.clone())).then_some((sync.upstream, sync.downstream)),
        );
    };
    read_all(cluster, &config.syncs_topic(), take).await;
    all
}

async fn positions<P: Platform>(
    config: &FlowConfig,
    target: Side<'_, P>,
) -> BTreeMap<TopicPartition, Stored> {
    let mut all = BTreeMap::new();
    let take = |record: &ConsumedRecord| {
        let Some(partition) = record.key.as_ref().and_then(|key| partition_of(&config.source, key)) else {
            return;
        };
        match record.value.as_ref().and_then(|value| Stored::decode(&Value::from_json(value)?)) {
            Some(stored) => all.insert(partition, stored),
            None => all.remove(&partition),
        };
    };
    if let Some(topic) = config.new_offsets_topic() {
        read_all(target, &TopicName::new(&topic.name), take).await;
    }
    all
}
