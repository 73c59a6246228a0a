//! What happened between sites: what the mirrors of a site's topics copied, and what its groups did after a failover.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_mirror::Checkpoint;
use tribunal_mirror_model::{Journal, Pair};

use super::MemberLife;

/// It is part of the history of the site that is the source.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AcrossSites {
    /// When each record of its topics was acknowledged; without an acknowledgment that has an offset, when it was committed.
    pub acknowledged: BTreeMap<TopicPartition, BTreeMap<Offset, Instant>>,
    /// The mirrors that read it, by the names of their tables.
    pub mirrors: BTreeMap<String, MirrorHistory>,
    /// What the members of a group did in the other site, by the name of its table.
    pub failed_over: BTreeMap<String, Vec<MemberLife>>,
    /// Where each group that failed over began in the other site, by the names of its table and of the partition at the source.
    pub starts: BTreeMap<String, BTreeMap<TopicPartition, Start>>,
    /// Of each group that failed over: the records of the other site's own topics that are before its start there.
    pub passed_elsewhere: BTreeMap<String, Vec<(TopicPartition, Offset)>>,
    /// When the site was lost, and by which fault.
    pub lost: Option<(Instant, String)>,
}

/// Where a group began to read a remote partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Start {
    /// The offset.
    pub offset: Offset,
    /// Whether `auto.offset.reset` gave it.
    pub is_reset: bool,
}

/// One mirror.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MirrorHistory {
    /// What it did.
    pub journal: Journal,
    /// Each partition beside its copy; `None` if a log could not be read at the end.
    pub pairs: Option<BTreeMap<TopicPartition, Pair>>,
    /// The checkpoints in the target, in order, with the partitions' names at the source.
    pub checkpoints: Vec<Checkpoint>,
}
