//! A rolling restart: the next node stops when the previous one has rejoined and every ISR is complete.

use tribunal_engine::event::{Event, QuorumRole};
use tribunal_engine::id::NodeId;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::Injection;

use super::holds::Holds;
use super::target::resolve_in_turn;
use super::turns::Turns;
use crate::evidence::operation::{Awaited, UnfinishedRoll};
use crate::evidence::view::{ClusterEventKind, VoterView};
use crate::run::cluster::{Cluster, Host, World as _};
use crate::run::workload::{self, IsrWait};

pub(super) struct Roll {
    pub(super) turns: Turns,
    /// The node whose turn it is, or was last.
    last: Option<NodeId>,
    /// When that node was started again, or the roll began.
    since: Instant,
    step: Step,
}

enum Step {
    Restarting,
    Rejoining(Awaited),
    CatchingUp(IsrWait),
    Finished,
}

impl Roll {
    /// With the nodes that it is to restart: a rack has clients, too, and some brokers may not have been added yet.
    pub(super) fn new(injection: &Injection, cluster: &Cluster, rng: &mut Rng) -> (Vec<Host>, Roll) {
        let mut hosts = resolve_in_turn(&injection.targets, cluster, rng);
        let (brokers, controllers) = (cluster.started_brokers(), cluster.controllers());
        hosts.retain(
            |host| matches!(host, Host::Node(id) if brokers.contains_key(id) || controllers.contains(id)),
        );
        let (now, step) = (cluster.now(), Step::Rejoining(Awaited::Response));
        let turns = Turns::queued(injection, &hosts, now, rng);
        (hosts, Roll { turns, last: None, since: now, step })
    }

    /// Goes on; true when it has finished.
    pub(super) fn look(&mut self, cluster: &mut Cluster, holds: &mut Holds) -> bool {
        self.turns.look(cluster, holds);
        match &self.step {
            Step::Restarting if !self.turns.is_busy() => {
                (self.since, self.step) = (cluster.now(), Step::Rejoining(Awaited::Response));
            }
            Step::Rejoining(_) => {
                self.step = match self.absent(cluster) {
                    Some(awaited) => Step::Rejoining(awaited),
                    None => Step::CatchingUp(workload::wait_for_isrs(cluster, self.last)),
                };
            }
            Step::CatchingUp(wait) if wait.progress.is_done() => {
                (self.last, self.step) = (self.next(cluster), Step::Finished);
                if let Some(node) = self.last {
                    self.step = Step::Restarting;
                    self.turns.call(&Host::Node(node), cluster.now());
                }
            }
            Step::Restarting | Step::CatchingUp(_) | Step::Finished => {}
        }
        matches!(self.step, Step::Finished)
    }

    /// The active controller comes last, so that the quorum changes its leader once.
    fn next(&self, cluster: &Cluster) -> Option<NodeId> {
        let active = cluster.recorder().view().active_controller();
        let nodes =
            self.turns.queue().filter_map(|host| if let Host::Node(id) = host { Some(*id) } else { None });
        nodes.min_by_key(|id| Some(*id) == active)
    }

    /// What has to come back before the ISRs are worth a look.
    fn absent(&self, cluster: &Cluster) -> Option<Awaited> {
        let view = cluster.recorder().view();
        let is_unfenced = |id: &NodeId| {
            let mut events = view.cluster_events.iter().rev().take_while(|it| it.at >= self.since);
            events.any(|it| matches!(it.what, ClusterEventKind::Event(Event::BrokerUnfenced { broker }) if broker == *id))
        };
        if let Some(broker) = self.last.filter(|id| cluster.brokers().contains(id) && !is_unfenced(id)) {
            return Some(Awaited::Broker(broker));
        }
        let votes =
            |voter: &VoterView| voter.up && matches!(voter.role, QuorumRole::Leader | QuorumRole::Follower);
        let needs_quorum =
            self.last.into_iter().chain(self.next(cluster)).any(|id| view.voters.contains_key(&id));
        (needs_quorum && !view.voters.values().all(votes)).then_some(Awaited::Quorum)
    }

    /// Where it stands, unless it has finished.
    pub(super) fn unfinished(&self) -> Option<UnfinishedRoll> {
        let awaited = match &self.step {
            Step::Finished => return None,
            Step::Restarting => None,
            Step::Rejoining(awaited) => Some(awaited.clone()),
            Step::CatchingUp(wait) => Some(wait.awaited.borrow().clone()),
        };
        Some(UnfinishedRoll { restarted: self.turns.taken().len(), wait: awaited.map(|it| (it, self.since)) })
    }
}
