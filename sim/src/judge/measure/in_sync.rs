//! Replicas that leave the ISR of a partition, and why: it decides how long writes with acks=all wait.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::{Duration, Instant};

use super::Span;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, ClusterView};

/// So soon a broker hears that it has lost a partition.
const TOLD_WITHIN: Duration = Duration::from_secs(2);

/// Why a replica is not in the ISR any more.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Gone {
    /// The controller had heard nothing of its broker for a session, and fenced it.
    Fenced,
    /// Its broker asked to stop.
    Stopping,
    /// The partition was moved away from it.
    Removed,
    /// Its leader says that it has not caught up for `replica.lag.time.max.ms`.
    Lagging,
}

/// What the controller committed about one partition, one step after the other.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Step<'a> {
    pub(crate) at: Instant,
    pub(crate) leader: Option<NodeId>,
    pub(crate) isr: &'a [NodeId],
    /// Whether it begins a leader epoch.
    pub(crate) is_election: bool,
    /// Who left the ISR with this step.
    pub(crate) gone: Vec<(NodeId, Gone)>,
}

/// The steps of each partition, by time.
pub(crate) type Steps<'a> = BTreeMap<&'a TopicPartition, Vec<Step<'a>>>;

/// Every change of leader or ISR of the partitions that are wanted, those of the brokers' own topics among them.
pub(crate) fn steps(view: &ClusterView, is_wanted: impl Fn(&TopicPartition) -> bool) -> Steps<'_> {
    let left = |cluster_event: &ClusterEvent| match &cluster_event.what {
        ClusterEventKind::Event(Event::BrokerFenced { broker }) => Some((cluster_event.at, *broker, true)),
        ClusterEventKind::Event(Event::BrokerShuttingDown { broker }) => {
            Some((cluster_event.at, *broker, false))
        }
        _ => None,
    };
    let left: BTreeSet<(Instant, NodeId, bool)> = view.cluster_events.iter().filter_map(left).collect();
    let removed = view.cluster_events.iter().filter_map(|cluster_event| match &cluster_event.what {
        ClusterEventKind::Event(Event::ReplicaRemoved { partition, .. }) => {
            Some(((partition, cluster_event.node?), cluster_event.at))
        }
        _ => None,
    });
    let removed: BTreeMap<(&TopicPartition, NodeId), Instant> = removed.collect();
    let mut found = Steps::new();
    for cluster_event in view.cluster_events.iter().chain(&view.internal_moves) {
        let (partition, elected, isr) = match &cluster_event.what {
            ClusterEventKind::Event(Event::LeaderElected { partition, leader, isr, .. }) => {
                (partition, Some(*leader), isr)
            }
            ClusterEventKind::Event(Event::IsrChanged { partition, isr, .. }) => (partition, None, isr),
            _ => continue,
        };
        if !is_wanted(partition) {
            continue;
        }
        let steps = found.entry(partition).or_default();
        let before = steps.last().map_or(&[][..], |last| last.isr);
        let is_removed = |replica: &NodeId| {
            removed
                .get(&(partition, *replica))
                .is_some_and(|at| cluster_event.at <= *at && at.since(cluster_event.at) <= TOLD_WITHIN)
        };
        let gone = before.iter().filter(|replica| !isr.contains(replica)).map(|replica| {
            let why = if left.contains(&(cluster_event.at, *replica, true)) {
                Gone::Fenced
            } else if left.contains(&(cluster_event.at, *replica, false)) {
                Gone::Stopping
            } else if is_removed(replica) {
                Gone::Removed
            } else {
                Gone::Lagging
            };
            (*replica, why)
        });
        let gone = gone.collect();
        let leader = elected.unwrap_or_else(|| steps.last().and_then(|last| last.leader));
        steps.push(Step { at: cluster_event.at, leader, isr, is_election: elected.is_some(), gone });
    }
    found
}

/// The longest time before `calm_until` for which a follower was out of the ISR because it had fallen behind, and its partition.
pub(super) fn longest_behind(all: &Steps<'_>, calm_until: Instant) -> Option<(TopicPartition, Span)> {
    let mut times = Vec::new();
    for (partition, steps) in all {
        for (place, step) in steps.iter().enumerate().take_while(|(_, step)| step.at < calm_until) {
            for (follower, _) in step.gone.iter().filter(|(_, why)| *why == Gone::Lagging) {
                let back = steps[place..].iter().find(|later| later.isr.contains(follower));
                times.push((
                    *partition,
                    Span { start: step.at, end: back.map_or(calm_until, |back| back.at.min(calm_until)) },
                ));
            }
        }
    }
    times.into_iter().max_by_key(|(_, time)| time.length()).map(|(partition, time)| (partition.clone(), time))
}
