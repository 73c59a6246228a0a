//! What is true of a log while the ledger is being written.

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::ElectionReason;
use tribunal_engine::id::NodeId;
use tribunal_engine::offset::Offset;

use super::Log;
use crate::ledger::replica::Replica;

impl Log {
    /// The end of the committed records.
    pub(crate) fn committed(&self) -> Offset {
        self.truth.committed
    }

    /// Some replica has deleted the records before this offset.
    pub(crate) fn deleted(&self) -> Offset {
        self.truth.deleted
    }

    /// The epoch of the latest leader that has taken over.
    pub(crate) fn epoch(&self) -> LeaderEpoch {
        self.truth.leads
    }

    /// The ISR, as the controller has committed it.
    pub(crate) fn isr(&self) -> &[NodeId] {
        &self.decided.isr
    }

    /// The same of the eligible leader replicas.
    pub(crate) fn eligible(&self) -> &[NodeId] {
        &self.decided.eligible
    }

    /// `min.insync.replicas`, or the number of replicas if that is lower.
    pub(crate) fn minimum(&self) -> usize {
        self.min_isr.min(self.replica_count())
    }

    pub(crate) fn replicas(&self) -> impl Iterator<Item = (NodeId, &Replica)> {
        self.replicas.iter().map(|(node, replica)| (*node, replica))
    }

    pub(crate) fn replica_of(&self, node: NodeId) -> Option<&Replica> {
        self.replicas.get(&node)
    }

    /// Whether a broker is the latest leader that has taken over, and still takes itself for the leader.
    pub(crate) fn is_led_by(&self, node: NodeId) -> bool {
        self.replicas.get(&node).is_some_and(|replica| replica.leads == Some(self.truth.leads))
    }

    /// The reasons of the elections whose leaders have not taken over yet.
    pub(crate) fn pending_elections(&self) -> impl Iterator<Item = ElectionReason> {
        let later = self.decided.elections.iter().rev().take_while(|(epoch, _)| self.truth.leads < **epoch);
        later.map(|(_, (_, reason))| *reason)
    }

    /// Where the leader of an epoch began, and the epoch of the record before that.
    pub(crate) fn start_of(&self, epoch: LeaderEpoch) -> Option<(Offset, Option<LeaderEpoch>)> {
        self.truth.branches.get(&epoch).map(|branch| (branch.start, branch.parent))
    }

    /// Up to where a replica has the records of the true log.
    pub(crate) fn shared_end(&self, node: NodeId) -> Offset {
        self.replicas.get(&node).map_or(Offset::ZERO, |replica| {
            let from = replica.start.max(self.truth.deleted);
            replica.records.first_difference(&self.truth.records, from).unwrap_or(replica.end)
        })
    }
}
