//! The life of each broker: whether it ran, and its role in the partitions shown.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{BrokerLane, BrokerState, ReplicaRole, RoleInterval, StateInterval};
use tribunal_scenario::Plan;

use super::is_process;
use super::isr::shown_partitions;
use crate::evidence::view::ClusterEventKind;
use crate::run::RunOutcome;

/// One lane for each broker, by id.
pub(super) fn lanes(plan: &Plan, run: &RunOutcome, end: Instant) -> Vec<BrokerLane> {
    let shown = shown_partitions(run);
    plan.cluster
        .broker_ids()
        .map(|broker| {
            let states = states(broker, run, end);
            let roles = roles(broker, run, &shown, &states, end);
            BrokerLane { broker: broker.0, states, roles }
        })
        .collect()
}

#[derive(Clone, Copy, Default)]
struct Life {
    down: bool,
    paused: bool,
    fenced: bool,
}

impl Life {
    fn state(self) -> BrokerState {
        match self {
            Life { down: true, .. } => BrokerState::Down,
            Life { paused: true, .. } => BrokerState::Paused,
            Life { fenced: true, .. } => BrokerState::Fenced,
            Life { .. } => BrokerState::Up,
        }
    }

    fn take(&mut self, broker: NodeId, node: Option<NodeId>, what: &ClusterEventKind) {
        match what {
            ClusterEventKind::Event(Event::BrokerFenced { broker: about }) if *about == broker => {
                self.fenced = true;
            }
            ClusterEventKind::Event(Event::BrokerUnfenced { broker: about }) if *about == broker => {
                self.fenced = false;
            }
            _ if node != Some(broker) => {}
            ClusterEventKind::Started => *self = Life { fenced: self.fenced, ..Life::default() },
            ClusterEventKind::Crashed | ClusterEventKind::Stopped | ClusterEventKind::PowerLost => {
                (self.down, self.paused) = (true, false);
            }
            ClusterEventKind::Paused => self.paused = true,
            ClusterEventKind::Resumed => self.paused = false,
            _ => {}
        }
    }
}

fn states(broker: NodeId, run: &RunOutcome, end: Instant) -> Vec<StateInterval> {
    let first = run.view.cluster_events.iter().find(|one| one.node == Some(broker) && is_process(&one.what));
    // A broker whose first word is that it was started did not run before.
    let mut life =
        Life { down: first.is_some_and(|one| one.what == ClusterEventKind::Started), ..Life::default() };
    let mut states: Vec<StateInterval> = Vec::new();
    let mut since = Instant::START;
    let mut close = |state: BrokerState, start: Instant, end: Instant| {
        if start < end {
            states.push(StateInterval { state, start_ns: start.as_nanos(), end_ns: end.as_nanos() });
        }
    };
    for cluster_event in &run.view.cluster_events {
        let before = life.state();
        life.take(broker, cluster_event.node, &cluster_event.what);
        if life.state() != before {
            close(before, since, cluster_event.at);
            since = cluster_event.at;
        }
    }
    close(life.state(), since, end);
    states
}

/// What the controller says about a partition.
struct Assigned {
    leader: Option<NodeId>,
    isr: Vec<NodeId>,
    epoch: LeaderEpoch,
}

impl Assigned {
    fn role(&self, broker: NodeId) -> ReplicaRole {
        if self.leader == Some(broker) {
            ReplicaRole::Leader
        } else if self.isr.contains(&broker) {
            ReplicaRole::InSync
        } else {
            ReplicaRole::OutOfSync
        }
    }
}

fn roles(
    broker: NodeId,
    run: &RunOutcome,
    shown: &[&TopicPartition],
    states: &[StateInterval],
    end: Instant,
) -> Vec<RoleInterval> {
    let mut roles = Vec::new();
    for partition in shown {
        if !replicas(run, partition).contains(&broker) {
            continue;
        }
        for (role, epoch, start, end) in role_intervals(broker, run, partition, end) {
            let up = states.iter().filter(|state| state.state != BrokerState::Down);
            roles.extend(up.filter_map(|state| {
                let (start_ns, end_ns) = (start.max(state.start_ns), end.min(state.end_ns));
                let partition = partition.to_string();
                (start_ns < end_ns).then_some(RoleInterval {
                    partition,
                    role,
                    epoch: epoch.0,
                    start_ns,
                    end_ns,
                })
            }));
        }
    }
    merge(roles)
}

/// Joins intervals that touch and say the same: a pause does not end a role.
fn merge(roles: Vec<RoleInterval>) -> Vec<RoleInterval> {
    let mut merged: Vec<RoleInterval> = Vec::new();
    for role in roles {
        match merged.last_mut() {
            Some(last)
                if last.partition == role.partition
                    && (last.role, last.epoch, last.end_ns) == (role.role, role.epoch, role.start_ns) =>
            {
                last.end_ns = role.end_ns;
            }
            _ => merged.push(role),
        }
    }
    merged
}

/// Everybody who ever was a replica, as far as the run shows.
fn replicas(run: &RunOutcome, partition: &TopicPartition) -> BTreeSet<NodeId> {
    let known = run.view.partitions.get(partition).map(|view| view.replicas.keys().copied());
    let mut replicas: BTreeSet<NodeId> = known.into_iter().flatten().collect();
    for cluster_event in &run.view.cluster_events {
        if let ClusterEventKind::Event(Event::LeaderElected { partition: about, isr, .. }) =
            &cluster_event.what
            && about == partition
        {
            replicas.extend(isr);
        }
    }
    replicas
}

type Interval = (ReplicaRole, LeaderEpoch, u64, u64);

fn role_intervals(broker: NodeId, run: &RunOutcome, name: &TopicPartition, end: Instant) -> Vec<Interval> {
    let mut current: Option<Assigned> = None;
    let mut since = Instant::START;
    let mut found = Vec::new();
    for cluster_event in &run.view.cluster_events {
        let next = match (&cluster_event.what, &current) {
            (ClusterEventKind::Event(Event::LeaderElected { partition, leader, epoch, isr, .. }), _)
                if partition == name =>
            {
                Assigned { leader: *leader, isr: isr.clone(), epoch: *epoch }
            }
            (ClusterEventKind::Event(Event::IsrChanged { partition, isr, .. }), Some(known))
                if partition == name =>
            {
                Assigned { leader: known.leader, isr: isr.clone(), epoch: known.epoch }
            }
            _ => continue,
        };
        let said = |assigned: &Assigned| (assigned.role(broker), assigned.epoch);
        if let Some(known) = &current
            && said(known) != said(&next)
        {
            found.push((known.role(broker), known.epoch, since.as_nanos(), cluster_event.at.as_nanos()));
            since = cluster_event.at;
        }
        if current.is_none() {
            since = cluster_event.at;
        }
        current = Some(next);
    }
    if let Some(known) = &current {
        found.push((known.role(broker), known.epoch, since.as_nanos(), end.as_nanos()));
    }
    found
}

/// How often each partition changed its leader or its ISR.
pub(super) fn changes(run: &RunOutcome) -> BTreeMap<&TopicPartition, usize> {
    let mut changes = BTreeMap::new();
    for cluster_event in &run.view.cluster_events {
        if let ClusterEventKind::Event(
            Event::LeaderElected { partition, .. } | Event::IsrChanged { partition, .. },
        ) = &cluster_event.what
        {
            *changes.entry(partition).or_default() += 1;
        }
    }
    changes
}
