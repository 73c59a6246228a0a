//! How the cluster came back after the faults, and what was pending if it did not.

use std::fmt;
use std::time::Duration;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;

use crate::evidence::view::{ClusterView, PartitionView};

/// How the cluster came back.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Recovery {
    /// After this time, counted from the end of the faults.
    After(Duration),
    /// It did not.
    Pending(Vec<Pending>),
    /// The cluster did, and so many sends still wait for it.
    Unanswered(u64),
}

/// Something that was not done when the time to settle was over.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Pending {
    /// A partition has no leader.
    NoLeader(TopicPartition),
    /// The replica on this broker is not in the ISR.
    OutOfSync(TopicPartition, NodeId),
    /// A replica in the ISR ends elsewhere than its leader.
    Behind {
        /// The partition.
        partition: TopicPartition,
        /// The follower, and where its log ends.
        follower: (NodeId, Offset),
        /// The same of the leader.
        leader: (NodeId, Offset),
    },
    /// The end of a leader's log is not committed.
    Uncommitted {
        /// The partition.
        partition: TopicPartition,
        /// The leader's high watermark.
        high_watermark: Offset,
        /// Where its log ends.
        end: Offset,
    },
    /// The group of this table is rebalancing.
    Rebalance(String),
    /// The operator is not done with a fault; in words.
    Operation(String),
    /// The operator's last writes have no answer.
    Probe,
    /// So many sends have no outcome.
    Sends(u64),
}

impl Pending {
    /// Whether it ends when a follower has caught up.
    pub(super) fn is_copy(&self) -> bool {
        matches!(self, Pending::OutOfSync(..) | Pending::Operation(_))
    }

    /// What keeps a cluster from being at rest: every partition led, every replica in sync and level, no group rebalancing.
    pub(crate) fn in_cluster(view: &ClusterView) -> impl Iterator<Item = Pending> {
        let partitions = view.partitions.iter().flat_map(|(name, state)| Pending::in_partition(name, state));
        partitions.chain(Pending::in_coordination(view))
    }

    /// Only the coordinators' logs without a leader, and the groups that are rebalancing.
    pub(crate) fn in_coordination(view: &ClusterView) -> impl Iterator<Item = Pending> {
        let internal = view.internal_without_leader().cloned().map(Pending::NoLeader);
        let groups = view.groups.values().filter(|group| group.is_rebalancing());
        internal.chain(groups.map(|group| Pending::Rebalance(group.table.clone())))
    }

    /// What keeps one partition from being at rest.
    pub(crate) fn in_partition(name: &TopicPartition, state: &PartitionView) -> Vec<Pending> {
        let Some((leader, log)) = state.legitimate_leader() else {
            return vec![Pending::NoLeader(name.clone())];
        };
        let (high_watermark, end) = (log.high_watermark, log.end());
        let isr = state.committed.as_ref().map(|committed| committed.isr.as_slice()).unwrap_or_default();
        let mut pending = Vec::new();
        for (broker, replica) in &state.replicas {
            if !isr.contains(broker) {
                pending.push(Pending::OutOfSync(name.clone(), *broker));
            } else if replica.end() != end {
                let (follower, leader) = ((*broker, replica.end()), (leader, end));
                pending.push(Pending::Behind { partition: name.clone(), follower, leader });
            }
        }
        if high_watermark != end {
            pending.push(Pending::Uncommitted { partition: name.clone(), high_watermark, end });
        }
        pending
    }

    /// The partition that it is about.
    pub(super) fn partition(&self) -> Option<&TopicPartition> {
        match self {
            Pending::NoLeader(partition)
            | Pending::OutOfSync(partition, _)
            | Pending::Behind { partition, .. }
            | Pending::Uncommitted { partition, .. } => Some(partition),
            Pending::Rebalance(_) | Pending::Operation(_) | Pending::Probe | Pending::Sends(_) => None,
        }
    }
}

impl fmt::Display for Pending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Pending::NoLeader(partition) => write!(f, "{partition}: no leader"),
            Pending::OutOfSync(partition, broker) => {
                write!(f, "{partition}: broker {broker} is not in the ISR")
            }
            Pending::Behind { partition, follower: (broker, own), leader: (leader, end) } => {
                write!(
                    f,
                    "{partition}: the log of broker {broker} ends at {own}, that of leader {leader} at {end}"
                )
            }
            Pending::Uncommitted { partition, high_watermark, end } => {
                write!(f, "{partition}: high watermark {high_watermark} is below the log end offset {end}")
            }
            Pending::Rebalance(table) => write!(f, "the consumer group {table} is rebalancing"),
            Pending::Operation(words) => f.write_str(words),
            Pending::Probe => f.write_str("not every partition has acknowledged a write"),
            Pending::Sends(count) => write!(f, "{count} sends have not completed"),
        }
    }
}
