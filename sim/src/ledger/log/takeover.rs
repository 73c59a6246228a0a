//! Compares a new leader with the true log, and writes down what it lacks.

use std::ops::Range;

use tribunal_engine::event::ElectionReason;
use tribunal_engine::id::{NodeId, TopicName};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use crate::ledger::entry::{Harm, OpenLedger, Takeover};
use crate::ledger::facts::{Absence, Facts};
use crate::ledger::places::Place;
use crate::ledger::true_log::Branch;

use super::{LeadershipEnd, Log};

impl Log {
    pub(super) fn take_over(&mut self, book: &mut OpenLedger, at: Instant, takeover: Takeover) {
        let Takeover { leader, epoch, end } = takeover;
        let replica = self.replica(leader);
        replica.cut(end);
        replica.leads = Some(epoch);
        let branch = Branch { leader, began: at, start: end, parent: replica.records.epoch_at(end.plus(-1)) };
        if epoch < self.truth.leads {
            // It hears of its election when it is deposed already.
            let parts = self.replicas[&leader]
                .records
                .first_difference(&self.truth.records, self.truth.deleted)
                .unwrap_or(end);
            let deposition = LeadershipEnd {
                committed: parts.min(self.truth.committed),
                ..self.deposition(at, takeover, end)
            };
            self.deposed.entry(epoch).or_insert(deposition);
            self.truth.branches.entry(epoch).or_insert(branch);
            return;
        }
        let (parts, counts_from) = self.parting(book, at, takeover);
        let (committed, deposition) = (self.truth.committed, self.deposition(at, takeover, parts));
        self.compare_start(book, at, takeover, parts);
        self.take(book, at, takeover, parts..committed, true);
        let dropped = parts.max(committed)..self.truth.end;
        let inherited = self.truth.branches.get(&self.truth.leads).map_or(Offset::ZERO, |last| last.start);
        if self.name.topic.as_str() == TopicName::TRANSACTION_STATE && dropped.start < inherited {
            self.write(book, at, Harm::Misdecided { may_hang: true, producer: None }, Facts::Inherited)
                .origin = deposition.origin;
        }
        self.take(book, at, takeover, dropped, false);

        // The true log goes on from this leader's, so one loss never permits the next.
        let own = self.replicas[&leader].records.within(counts_from..end);
        self.was_unclean |= deposition.absence.is_unclean;
        let truth = &mut self.truth;
        truth.records.cut(parts);
        truth.records.extend(own);
        (truth.end, truth.committed, truth.deleted) = (end, committed.min(parts), truth.deleted.min(parts));
        if truth.leads < epoch {
            self.deposed.insert(std::mem::replace(&mut truth.leads, epoch), deposition);
        }
        truth.branches.entry(epoch).and_modify(|known| known.start = known.start.min(end)).or_insert(branch);
        self.leader_stopped = None;
        self.note_in_sync();
        self.serve(book, at, leader);
    }

    /// Where a leader's log parts from the true log, and from where on its records count.
    fn parting(&mut self, book: &mut OpenLedger, at: Instant, takeover: Takeover) -> (Offset, Offset) {
        let (replica, truth) = (&self.replicas[&takeover.leader], &self.truth);
        let parts = |from: Offset| {
            replica.records.first_difference(&truth.records, from).unwrap_or(takeover.end.min(truth.end))
        };
        let (first, undeleted) = (parts(replica.start), parts(replica.start.max(truth.deleted)));
        if first == undeleted || undeleted <= truth.deleted && undeleted < truth.committed {
            return (first, replica.start);
        }
        // A leader forgets its epochs with its records, so a follower that comes later keeps what it has below the log start offset.
        let own = replica.records.within(first..truth.deleted);
        self.write(book, at, Harm::Forked(own), Facts::BelowLogStart).takeover = Some(takeover);
        (undeleted, truth.deleted)
    }

    /// Notes the records before the start of a leader's log that nobody has deleted.
    pub(super) fn compare_start(
        &mut self,
        book: &mut OpenLedger,
        at: Instant,
        takeover: Takeover,
        parts: Offset,
    ) {
        let (from, committed) = (self.truth.deleted, self.truth.committed);
        let start = self.replica(takeover.leader).start.min(parts);
        if from < start {
            self.take(book, at, takeover, from..start.min(committed), true);
            self.take(book, at, takeover, from.max(committed)..start, false);
            let rest = self.truth.records.within(start..self.truth.end);
            self.truth.records.cut(from);
            self.truth.records.extend(rest);
        }
    }

    /// Writes an entry that takes these offsets out of the true log.
    fn take(
        &mut self,
        book: &mut OpenLedger,
        at: Instant,
        takeover: Takeover,
        offsets: Range<Offset>,
        were_committed: bool,
    ) {
        let places = self.truth.records.within(offsets.clone());
        if places.is_empty() {
            return;
        }
        // The first lost record decides, but no replica has to keep one that is deleted.
        let first = offsets.start.max(self.truth.deleted.min(offsets.end.plus(-1)));
        let harm = if were_committed { Harm::Lost(places.clone()) } else { Harm::Dropped(places.clone()) };
        let entry = self.write(book, at, harm, Facts::Absent(self.absence(takeover, first)));
        (entry.takeover, entry.origin) = (Some(takeover), self.origin(at));
        self.truth.note_taken(&places, entry.id, were_committed);
    }

    /// The facts about the record at an offset of the true log, which this leader lacks.
    fn absence(&self, takeover: Takeover, offset: Offset) -> Absence {
        let place = Place { epoch: self.truth.records.epoch_at(offset).unwrap_or(self.truth.leads), offset };
        let elections = self
            .decided
            .elections
            .range(..=takeover.epoch)
            .rev()
            // A leader tells of its epoch again if a truncation was still under way.
            .take_while(|(epoch, _)| self.truth.leads < **epoch || **epoch == takeover.epoch);
        let had = |wanted| elections.clone().any(|(_, (_, reason))| *reason == wanted);
        let start = offset.max(self.truth.deleted);
        let copies =
            self.replicas.iter().map(|(node, it)| it.copy(*node, place, start, self.in_sync.contains(node)));
        Absence {
            leader: takeover.leader,
            is_unclean: had(ElectionReason::Unclean),
            was_unclean: self.was_unclean,
            is_last_known: had(ElectionReason::LastKnownLeader),
            term_began: self
                .truth
                .branches
                .get(&self.truth.leads)
                .map_or(Instant::START, |branch| branch.began),
            replicas: self.replica_count(),
            copies: copies.collect(),
        }
    }

    /// The leader whose term ends, and when it stopped or was replaced.
    fn origin(&self, at: Instant) -> Option<(NodeId, Instant)> {
        let leader = self.truth.branches.get(&self.truth.leads)?.leader;
        let later = self.decided.elections.iter().rev().take_while(|(epoch, _)| self.truth.leads < **epoch);
        let replaced = later.last().map_or(at, |(_, (at, _))| *at);
        Some((leader, self.leader_stopped.map_or(replaced, |stopped| stopped.min(replaced))))
    }

    fn deposition(&self, at: Instant, takeover: Takeover, parts: Offset) -> LeadershipEnd {
        let absence = self.absence(takeover, parts.max(self.truth.committed));
        let (origin, committed) = (self.origin(at), self.truth.committed);
        LeadershipEnd { absence, takeover, origin, committed, dropped: None, forked: None }
    }
}
