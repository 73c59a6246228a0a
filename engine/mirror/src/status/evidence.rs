//! What both clusters have stored about each partition.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures_util::future::join3;
use tribunal_engine::client::ConsumedRecord;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::message::{MetadataTopic, OffsetSpec};
use tribunal_engine::offset::Offset;

use super::{Doubt, PATIENCE, READING};
use crate::ask::{Cluster, Topics, decoded, partitions_of};
use crate::inventory::Inventory;
use crate::probe::{Mark, may_read};
use crate::sight::Sight;
use crate::{FlowConfig, OffsetSync};

/// The offsets of records at the source, and those of their copies. Both ascend.
pub(super) type Syncs = Vec<(Offset, Offset)>;

#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    /// The start and the end of the source's log; `None` if they cannot be read.
    pub(super) source: Option<Range<Offset>>,
    /// The same of the copy. One that does not exist is empty.
    pub(super) remote: Option<Range<Offset>>,
    /// Why the rest tells nothing, such as a missing right.
    pub(super) obstacle: Option<Doubt>,
    pub(super) syncs: Syncs,
    /// Where the mirror would continue after a restart.
    pub(super) position: Option<Offset>,
    /// Where the copy must begin, unless the partition is older than the flow.
    pub(super) owed_from: Option<Offset>,
    /// How many offsets before the position were never mirrored.
    pub(super) missed: u64,
    /// The last record before the position.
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
) -> (BTreeMap<TopicPartition, Evidence>, Sight) {
    let is_mirrored = |name: &TopicName| config.mirrors(name) && !config.policy.is_heartbeats(name.as_str());
    let mut mirrored = source.1.clone();
    mirrored.retain(|name, _| is_mirrored(name));
    let partitions: Vec<_> =
        mirrored.iter().flat_map(|(name, topic)| partitions_of(name, topic.partitions.len())).collect();
    let remotes: Vec<_> =
        partitions.iter().map(|one| config.policy.remote_partition(&config.source, one)).collect();
    let absent = mirrored.keys().map(|name| config.remote(name)).filter(|name| !target.1.contains_key(name));
    let own = join3(
        syncs(config, if config.syncs_at_target { target } else { source }),
        inventory(config, target),
        target.0.denied(absent),
    );
    let own = target.0.clock().timeout(READING, own).await.ok();
    let (is_read, (mut syncs, mut inventory, hidden_copies)) = (own.is_some(), own.unwrap_or_default());
    let (mut there, mut here) = (logs(target, &remotes).await, logs(source, &partitions).await);
    let mut before: BTreeSet<TopicPartition> =
        inventory.positions.keys().chain(syncs.keys()).cloned().collect();
    let (sight, readable, readable_copies) = join3(
        Sight::of(config, source.0, before.iter().map(|one| one.topic.clone())),
        may_read(source.0, &config.consumer, one_end_of_each(here.iter())),
        may_read(
            target.0,
            &config.consumer,
            one_end_of_each(there.iter().filter(|(_, log)| !log.is_empty())),
        ),
    )
    .await;
    let obstacle = |(name, topic): (&TopicName, &MetadataTopic)| {
        let remote = config.remote(name);
        let is_outgrown = target.1.get(&remote).is_some_and(|copy| inventory.has_outgrown(name, topic, copy));
        let doubt = match readable.get(name) {
            Some(false) => Doubt::SourceDenied,
            _ if hidden_copies.contains(&remote) || readable_copies.get(&remote) == Some(&false) => {
                Doubt::CopyDenied
            }
            Some(true) if is_read => is_outgrown.then_some(Doubt::CopyOutgrown)?,
            _ => Doubt::Unreadable,
        };
        Some((name.clone(), doubt))
    };
    let obstacles: BTreeMap<TopicName, Doubt> = mirrored.iter().filter_map(obstacle).collect();
    inventory.note(config, &mirrored, target.1);
    let evidence = |(partition, remote): (TopicPartition, TopicPartition)| {
        let (stored, copy) = (inventory.positions.get(&partition), target.1.get(&remote.topic));
        let exists = copy.is_some_and(|topic| (remote.partition.0 as usize) < topic.partitions.len());
        let evidence = Evidence {
            source: here.remove(&partition),
            remote: if exists { there.remove(&remote) } else { Some(Offset::ZERO..Offset::ZERO) },
            obstacle: obstacles.get(&partition.topic).copied(),
            syncs: syncs.remove(&partition).unwrap_or_default(),
            position: stored.map(|stored| stored.position.offset),
            owed_from: inventory.owed_from(&partition),
            missed: stored.map_or(0, |stored| stored.missed),
            last: stored.and_then(|stored| stored.last),
            is_same_source: stored.and_then(|stored| stored.is_of(mirrored[&partition.topic].id)),
            is_same_remote: stored.and_then(|stored| stored.was_copied_to(copy?.id)),
        };
        (partition, evidence)
    };
    let mut all: BTreeMap<_, _> = partitions.into_iter().zip(remotes).map(evidence).collect();
    let is_deleted = |one: &&TopicPartition| {
        is_mirrored(&one.topic)
            && !mirrored.contains_key(&one.topic)
            && target.1.contains_key(&config.remote(&one.topic))
    };
    let deleted = || Evidence { obstacle: Some(Doubt::SourceDeleted), ..Evidence::default() };
    all.extend(before.iter().filter(is_deleted).map(|partition| (partition.clone(), deleted())));
    // Of a hidden topic, only the first partition and those that were mirrored before are known.
    before.extend(sight.hidden.iter().map(|name| TopicPartition::new(name.as_str(), 0)));
    before.retain(|one| sight.hidden.contains(&one.topic) && is_mirrored(&one.topic));
    let denied = || Evidence { obstacle: Some(Doubt::SourceDenied), ..Evidence::default() };
    all.extend(before.into_iter().map(|partition| (partition, denied())));
    (all, sight)
}

/// The end of one of these logs for each topic.
fn one_end_of_each<'l>(
    logs: impl Iterator<Item = (&'l TopicPartition, &'l Range<Offset>)>,
) -> BTreeMap<TopicPartition, Offset> {
    let by_topic: BTreeMap<_, _> =
        logs.map(|(partition, log)| (&partition.topic, (partition, log.end))).collect();
    by_topic.into_values().map(|(partition, end)| (partition.clone(), end)).collect()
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

async fn syncs<P: Platform>(
    config: &FlowConfig,
    (cluster, topics): Side<'_, P>,
) -> BTreeMap<TopicPartition, Syncs> {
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
    if config.emits_syncs || topics.contains_key(&config.syncs_topic()) {
        cluster.read_topic(&config.syncs_topic(), topics, take).await;
    }
    all
}

async fn inventory<P: Platform>(config: &FlowConfig, (target, topics): Side<'_, P>) -> Inventory {
    let mut all = Inventory::default();
    if let Some(topic) = config.new_offsets_topic() {
        target.read_topic(&TopicName::new(&topic.name), topics, |record| all.take(config, record)).await;
    }
    all
}
