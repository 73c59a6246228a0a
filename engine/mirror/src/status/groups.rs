//! What a failover would mean for each group.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::client::Outcome;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;

use super::evidence::Evidence;
use super::{PATIENCE, PartitionStatus, READING};
use crate::FlowConfig;
use crate::ask::{Cluster, Topics};
use crate::checkpoints::{self, Checkpoints};
use crate::sight::Sight;

/// What a failover would mean for a group in one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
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
    /// The records that it would process again from there, if that is known. Without an offset, it is taken to begin at the start.
    pub repeats: Option<u64>,
    /// The records before its offset at the target that it has not committed at the source, as after a reset there.
    pub skips: Option<u64>,
}

/// The groups that could be read, and sentences about the first that could not.
type Found = (Vec<GroupStatus>, Option<String>);

/// Why the offsets of a group are not known.
enum Failure {
    /// With sentences that say what to do.
    Denied(String),
    /// The next group would fail too.
    NoResponse,
}

fn unread() -> Found {
    (Vec::new(), Some("The offsets of the groups cannot be read.".to_owned()))
}

async fn stored<P: Platform>(
    config: &FlowConfig,
    target: &Cluster<P>,
    topics: &Topics,
) -> Option<Checkpoints> {
    let (topic, mut all) = (config.checkpoints_topic(), Checkpoints::new());
    if config.checkpoints.is_some() || topics.contains_key(&topic) {
        let reading = target.read_topic(&topic, topics, |record| checkpoints::take(&mut all, record));
        target.clock().timeout(READING, reading).await.ok()?;
    }
    Some(all)
}

async fn committed<P: Platform>(
    cluster: &Cluster<P>,
    group: &str,
) -> Result<BTreeMap<TopicPartition, Offset>, Failure> {
    match cluster.clock().timeout(PATIENCE, cluster.admin.list_group_offsets(group)).await {
        Ok(Outcome::Ok(offsets)) => Ok(offsets.into_iter().map(|one| (one.partition, one.offset)).collect()),
        Ok(Outcome::Failed(error) | Outcome::Unknown(error)) if error.is_denial() => {
            Err(Failure::Denied(format!(
                "The offsets of the group {} are unknown because of an ACL in {}; allow Describe on it, or add it to groups.exclude.",
                group.escape_debug(),
                cluster.alias
            )))
        }
        _ => Err(Failure::NoResponse),
    }
}

/// What is left when the source is lost.
pub(super) async fn in_target<P: Platform>(
    config: &FlowConfig,
    target: &Cluster<P>,
    topics: &Topics,
) -> Found {
    let Some(checkpoints) = stored(config, target, topics).await else { return unread() };
    let (mut groups, mut doubt) = (Vec::new(), None);
    for (group, own) in checkpoints {
        let synced = match committed(target, &group).await {
            Ok(synced) => synced,
            Err(Failure::NoResponse) => return unread(),
            Err(Failure::Denied(sentences)) => {
                doubt.get_or_insert(sentences);
                continue;
            }
        };
        groups.extend(own.into_values().map(|one| GroupStatus {
            group: one.group,
            committed: None,
            checkpoint: Some(one.downstream),
            synced: synced.get(&one.partition).copied(),
            repeats: None,
            skips: None,
            partition: one.partition,
        }));
    }
    (groups, doubt)
}

/// `partitions` are in the order of their names.
pub(super) async fn in_both<P: Platform>(
    config: &FlowConfig,
    (source, sight): (&Cluster<P>, &Sight),
    (target, topics): (&Cluster<P>, &Topics),
    evidence: &BTreeMap<TopicPartition, Evidence>,
    partitions: &[PartitionStatus],
) -> Found {
    let Some(checkpoints) = stored(config, target, topics).await else { return unread() };
    let Ok(listed) = source.clock().timeout(PATIENCE, checkpoints::groups(config, source)).await else {
        return unread();
    };
    // A group that the list leaves out is refused when it is asked for by name.
    let named = config.groups.names().filter(|name| !sight.lists_all_groups() && config.groups.accepts(name));
    let (mut groups, mut doubt) = (Vec::new(), None);
    for group in listed.into_iter().chain(named.map(str::to_owned)).collect::<BTreeSet<_>>() {
        let both = async { Ok((committed(source, &group).await?, committed(target, &group).await?)) };
        let (here, there) = match both.await {
            Ok(both) => both,
            Err(Failure::NoResponse) => return unread(),
            Err(Failure::Denied(sentences)) => {
                doubt.get_or_insert(sentences);
                continue;
            }
        };
        for (partition, offset) in here {
            let Ok(index) = partitions.binary_search_by(|one| one.partition.cmp(&partition)) else {
                continue;
            };
            let remote = config.policy.remote_partition(&config.source, &partition);
            let synced = there.get(&remote).copied();
            let distance =
                partitions[index].mirrored.and_then(|_| distance(&evidence[&partition], offset, synced));
            groups.push(GroupStatus {
                checkpoint: checkpoints
                    .get(&group)
                    .and_then(|own| own.get(&remote))
                    .map(|one| one.downstream),
                repeats: distance.map(|distance| distance.max(0).unsigned_abs()),
                skips: distance.map(|distance| distance.min(0).unsigned_abs()),
                group: group.clone(),
                partition: remote,
                committed: Some(offset),
                synced,
            });
        }
    }
    (groups, doubt)
}

/// How far a group's offset at the target is before the copy of its offset at the source.
fn distance(evidence: &Evidence, committed: Offset, synced: Option<Offset>) -> Option<i64> {
    let log = evidence.remote.as_ref()?;
    let done =
        if log.is_empty() { log.end } else { copy_of(&evidence.syncs, committed)?.clamp(log.start, log.end) };
    Some(done.0 - synced.unwrap_or(log.start).max(log.start).0)
}

/// The best estimate of where a source offset is in the target. Unlike a translation, it may be too high.
fn copy_of(syncs: &[(Offset, Offset)], offset: Offset) -> Option<Offset> {
    let after = syncs.partition_point(|(upstream, _)| *upstream < offset);
    let counted = |(upstream, downstream): &(Offset, Offset)| {
        Offset(downstream.0.saturating_add(offset.0 - upstream.0).max(0))
    };
    match (after.checked_sub(1).map(|before| &syncs[before]), syncs.get(after)) {
        (Some(before), Some(after)) => Some(counted(before).min(after.1)),
        (before, after) => before.or(after).map(counted),
    }
}
