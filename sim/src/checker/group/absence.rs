//! When a group had no coordinator. Checkers ask nothing of it then.

use std::collections::BTreeSet;

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::time::{Duration, Instant};

use crate::checker::FinishedRun;
use crate::evidence::fault::FaultTarget;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, ClusterView, GroupView, Phase};

/// A time in which a group owes nothing: faults keep the coordinator down, and none has taken its place; or it is empty.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Absence {
    pub(crate) from: Instant,
    pub(crate) until: Instant,
}

/// When the group had no coordinator, by time: from the end of its process, or the time it stood still or gave the group up
/// to shut down or when its log had no leader, until a broker had read the group's log, the process went on, or everything was healed. After a power loss, at least until its
/// members have given up their requests.
pub(crate) fn absences(view: &GroupView, cluster: &ClusterView, join_timeout: Duration) -> Vec<Absence> {
    let mut absences = Vec::new();
    let mut coordinator: Option<NodeId> = None;
    let mut down: Option<Instant> = None;
    let mut given_up = Instant::START;
    let mut stopping = BTreeSet::new();
    for cluster_event in &cluster.cluster_events {
        let is_coordinator = cluster_event.node.is_some() && cluster_event.node == coordinator;
        let back = match &cluster_event.what {
            ClusterEventKind::Event(Event::GroupsLoaded { partition, .. })
                if Some(partition.partition) == view.home =>
            {
                coordinator = cluster_event.node;
                true
            }
            ClusterEventKind::Crashed
            | ClusterEventKind::Stopped
            | ClusterEventKind::PowerLost
            | ClusterEventKind::Paused
                if is_coordinator =>
            {
                down.get_or_insert(cluster_event.at);
                if cluster_event.what == ClusterEventKind::PowerLost {
                    given_up = cluster_event.at.after(join_timeout);
                }
                false
            }
            ClusterEventKind::Event(Event::ShutdownBegan { broker }) => {
                stopping.insert(Some(*broker));
                false
            }
            ClusterEventKind::Started => {
                stopping.remove(&cluster_event.node);
                false
            }
            ClusterEventKind::Event(Event::GroupsResigned { partition, .. })
                if is_coordinator && Some(partition.partition) == view.home =>
            {
                // A process that shuts down may wait long for a controller afterwards.
                let is_stopping = stopping.contains(&coordinator);
                let from = is_stopping.then_some(cluster_event.at);
                down = down.or(from).or_else(|| without_successor(cluster, partition, cluster_event.at));
                false
            }
            ClusterEventKind::Resumed => is_coordinator,
            ClusterEventKind::Phase(phase) => *phase == Phase::Settle,
            _ => false,
        };
        if back && let Some(from) = down.take() {
            absences.push(Absence { from, until: cluster_event.at.max(given_up) });
        }
    }
    absences
}

/// The time of a resignation, if the log was without a leader then, or lost its next one before that had loaded it.
fn without_successor(cluster: &ClusterView, log: &TopicPartition, resigned: Instant) -> Option<Instant> {
    let mut gaps = cluster.leaderless.iter().filter(|gap| gap.partition == *log);
    let gap = gaps.find(|gap| gap.until.is_none_or(|until| resigned < until))?;
    let later = &cluster.cluster_events[cluster.cluster_events.partition_point(|it| it.at < resigned)..];
    let is_loaded = |cluster_event: &ClusterEvent| matches!(&cluster_event.what, ClusterEventKind::Event(Event::GroupsLoaded { partition, .. }) if partition == log);
    (!later.iter().take_while(|it| it.at < gap.from).any(is_loaded)).then_some(resigned)
}

/// When a fault of the brokers was at work on a replica that the group's log needs. The coordinator cannot commit a decision then, and
/// the controllers may be unable to shrink the ISR.
pub(crate) fn while_log_is_hindered(view: &GroupView, run: &FinishedRun<'_>) -> Vec<Absence> {
    let isrs = run.view.internal_moves.iter().filter_map(|cluster_event| match &cluster_event.what {
        ClusterEventKind::Event(
            Event::LeaderElected { partition, isr, .. } | Event::IsrChanged { partition, isr, .. },
        ) if partition.topic.as_str() == TopicName::CONSUMER_OFFSETS
            && Some(partition.partition) == view.home =>
        {
            Some((cluster_event.at, isr))
        }
        _ => None,
    });
    let isrs: Vec<(Instant, &Vec<NodeId>)> = isrs.collect();
    let replicas: BTreeSet<NodeId> = isrs.iter().flat_map(|(_, isr)| *isr).copied().collect();
    let replicas = Vec::from_iter(replicas);
    let minimum = run.plan.cluster.config.topic_defaults.min_insync_replicas;
    let hits = &run.view.hits;
    let is_clients = |side: &[FaultTarget]| side.iter().all(|host| host.client().is_some());
    let of_brokers = run.faults.iter().filter(|fault| {
        hits.sides.get(&fault.label()).is_none_or(|sides| !is_clients(&sides.a) && !is_clients(&sides.b))
    });
    let mut absences = Vec::new();
    for fault in of_brokers {
        for (index, (since, isr)) in isrs.iter().enumerate() {
            let next = isrs.get(index + 1).map_or(run.end, |(at, _)| *at);
            // Below the minimum, the log waits for the replicas that it has lost.
            let needed = if isr.len() < minimum { &replicas } else { *isr };
            let times = needed.iter().filter_map(|broker| hits.time_of(fault, &FaultTarget::Broker(*broker)));
            let shared = times.map(|(from, until)| Absence {
                from: from.max(*since),
                until: until.unwrap_or(next).min(next),
            });
            absences.extend(shared.filter(|it| it.from < it.until));
        }
    }
    absences
}
