//! When a group had no coordinator. Checkers ask nothing of it then.

use std::collections::BTreeSet;

use tribunal_engine::event::Event;
use tribunal_engine::id::NodeId;
use tribunal_engine::time::{Duration, Instant};

use crate::evidence::view::{ClusterView, GroupView, Phase, What};

/// A time in which a group owes nothing: faults keep the coordinator down, and none has taken its place; or it is empty.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Absence {
    pub(crate) from: Instant,
    pub(crate) until: Instant,
}

/// When the group had no coordinator, by time: from the end of its process, or the time it stood still or gave the group up
/// to shut down, until a broker had read the group's log, the process went on, or everything was healed. After a power loss, at least until its
/// members have given up their requests.
pub(crate) fn absences(view: &GroupView, cluster: &ClusterView, join_timeout: Duration) -> Vec<Absence> {
    let mut absences = Vec::new();
    let mut coordinator: Option<NodeId> = None;
    let mut down: Option<Instant> = None;
    let mut given_up = Instant::START;
    let mut stopping = BTreeSet::new();
    for happening in &cluster.happenings {
        let is_coordinator = happening.node.is_some() && happening.node == coordinator;
        let back = match &happening.what {
            What::Event(Event::GroupsLoaded { partition, .. }) if Some(partition.partition) == view.home => {
                coordinator = happening.node;
                true
            }
            What::Crashed | What::Stopped | What::PowerLost | What::Paused if is_coordinator => {
                down.get_or_insert(happening.at);
                if happening.what == What::PowerLost {
                    given_up = happening.at.after(join_timeout);
                }
                false
            }
            What::Event(Event::ShutdownBegan { broker }) => {
                stopping.insert(Some(*broker));
                false
            }
            What::Started => {
                stopping.remove(&happening.node);
                false
            }
            // Its process may wait long for a controller afterwards.
            What::Event(Event::GroupsResigned { partition, .. })
                if is_coordinator
                    && Some(partition.partition) == view.home
                    && stopping.contains(&coordinator) =>
            {
                down.get_or_insert(happening.at);
                false
            }
            What::Resumed => is_coordinator,
            What::Phase(phase) => *phase == Phase::Settle,
            _ => false,
        };
        if back && let Some(from) = down.take() {
            absences.push(Absence { from, until: happening.at.max(given_up) });
        }
    }
    absences
}
