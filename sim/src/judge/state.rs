//! The state of a cluster at one moment of a finished run, from its happenings.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;

use crate::evidence::view::{ClusterEvent, ClusterEventKind, ClusterView};

/// What the controller has decided about a partition.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Decided<'v> {
    pub(super) leader: Option<NodeId>,
    pub(super) isr: &'v [NodeId],
    pub(super) eligible: &'v [NodeId],
}

#[derive(Default, Debug)]
pub(super) struct State<'v> {
    /// The partitions of the scenario.
    pub(super) partitions: BTreeMap<&'v TopicPartition, Decided<'v>>,
    /// The brokers and controllers whose process has ended.
    pub(super) down: BTreeSet<NodeId>,
    pub(super) fenced: BTreeSet<NodeId>,
    /// The running leader of the latest epoch of the quorum.
    pub(super) controller: Option<NodeId>,
    quorum_epoch: Option<LeaderEpoch>,
}

impl<'v> State<'v> {
    /// With the events of that instant, but before a fault of that instant has stopped anybody.
    pub(super) fn at(view: &'v ClusterView, time: Instant) -> State<'v> {
        let mut state = State::default();
        let earlier = view.cluster_events.iter().take_while(|it| it.at <= time);
        earlier
            .filter(|it| it.at < time || matches!(it.what, ClusterEventKind::Event(_)))
            .for_each(|it| state.take(it));
        state
    }

    pub(super) fn take(&mut self, cluster_event: &'v ClusterEvent) {
        match (&cluster_event.what, cluster_event.node) {
            (ClusterEventKind::Event(event), node) => self.take_event(event, node),
            (ClusterEventKind::Started, Some(node)) => _ = self.down.remove(&node),
            (
                ClusterEventKind::Crashed | ClusterEventKind::Stopped | ClusterEventKind::PowerLost,
                Some(node),
            ) => {
                self.down.insert(node);
                self.controller.take_if(|active| *active == node);
            }
            _ => {}
        }
    }

    fn take_event(&mut self, event: &'v Event, node: Option<NodeId>) {
        match event {
            Event::LeaderElected { partition, leader, isr, .. } => {
                let decided = self.partitions.entry(partition).or_default();
                (decided.leader, decided.isr) = (*leader, isr);
            }
            Event::IsrChanged { partition, isr, .. } => {
                self.partitions.entry(partition).or_default().isr = isr;
            }
            Event::EligibleLeadersChanged { partition, elr } => {
                self.partitions.entry(partition).or_default().eligible = elr;
            }
            Event::BrokerFenced { broker } => _ = self.fenced.insert(*broker),
            Event::BrokerUnfenced { broker } => _ = self.fenced.remove(broker),
            Event::QuorumRoleChanged { role: QuorumRole::Leader, epoch, .. }
                if Some(*epoch) >= self.quorum_epoch =>
            {
                (self.controller, self.quorum_epoch) = (node, Some(*epoch));
            }
            Event::QuorumRoleChanged { .. } if self.controller == node => self.controller = None,
            _ => {}
        }
    }
}
