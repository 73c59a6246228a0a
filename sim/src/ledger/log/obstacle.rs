//! Notes when a log does not work, and why.

use tribunal_engine::id::NodeId;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use crate::ledger::entry::{Harm, Lack, OpenLedger};
use crate::ledger::facts::{Facts, Obstacle};
use crate::ledger::replica::Replica;

use super::{Halted, Log};

impl Log {
    /// Begins or ends an entry if the obstacle has changed.
    pub(in crate::ledger) fn note_obstacle(&mut self, book: &mut OpenLedger, at: Instant, halted: &Halted) {
        let now = self.obstacle(halted);
        if self.obstacle.as_ref().map(|(_, before)| before) == now.as_ref() {
            return;
        }
        let before = self.obstacle.take();
        before.iter().for_each(|(id, _)| book.end(*id, at));
        let Some((obstacle, lacks)) = now else { return };
        // An outage belongs to the fault that began it, until another one makes it worse.
        let before = before.filter(|(_, (_, lacked))| lacks <= *lacked).map(|(id, _)| id);
        let stop_of = |node: NodeId| Some((node, self.replicas.get(&node)?.stopped?.0));
        let left = self.decided.left.map(|left| stop_of(left.0).unwrap_or(left));
        let origin = before
            .and_then(|id| book.get(id).origin)
            .or_else(|| self.decided.leader.and_then(stop_of))
            .or(left);
        let entry =
            self.write(book, at, Harm::Unavailable { until: None, lacks }, Facts::Obstacle(obstacle.clone()));
        entry.origin = origin;
        self.obstacle = Some((entry.id, (obstacle, lacks)));
    }

    /// What keeps the log from working, and what it lacks.
    fn obstacle(&self, halted: &Halted) -> Option<(Obstacle, Lack)> {
        let leader = self.decided.leader.map(|leader| self.replicas.get(&leader));
        let lacks = match leader {
            None => Lack::Leader,
            Some(Some(leader)) if leader.stopped.is_some() => Lack::Leader,
            Some(_) if !self.has_minimum() => Lack::Minimum,
            Some(_) => Lack::Replica,
        };
        if let Some((_, kind)) = halted.iter().find(|(node, _)| self.replicas.contains_key(node)) {
            return Some((Obstacle::CannotStart(*kind), lacks));
        }
        let none_can_lead = || {
            let mut trusted = self.decided.trusted.iter().filter_map(|node| self.replicas.get(node));
            // If nothing is committed, the controller cannot tell a log that is empty by right from one that was lost.
            self.truth.committed == Offset::ZERO
                || trusted.all(Replica::is_damaged)
                || self.replicas.values().any(Replica::lacks_start)
        };
        let obstacle = match leader {
            _ if lacks == Lack::Replica || self.decided.elections.is_empty() => return None,
            None if self.decided.awaits_operator && none_can_lead() => Obstacle::AwaitsOperator,
            None => Obstacle::NoLeader(self.decided.eligible.clone()),
            Some(_) => Obstacle::TooFewReplicas,
        };
        Some((obstacle, lacks))
    }
}
