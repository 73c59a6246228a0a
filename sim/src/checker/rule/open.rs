//! Why a transaction may still be open in a partition at the end of a run, so that readers of committed records stop there.

use std::collections::BTreeSet;

use tribunal_engine::event::{BatchId, Event};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use super::Excuse;
use super::unclean::unclean;
use crate::evidence::history::Transaction;
use crate::evidence::view::{Append, What, holds};

impl FinishedRun<'_> {
    /// The transaction at whose first record readers stop at the end, if that record is still there. At the start of the log they stop
    /// for any that began below it.
    fn open_at(&self, wanted: &TopicPartition, offset: Offset) -> Option<&Transaction> {
        let is_inside = self.partition(wanted)?.log_start < offset;
        let record = self.left_at(wanted, offset).flatten().filter(|_| is_inside)?;
        Some(self.transaction_of(record)?.1)
    }

    /// Excuses that a transaction is open at `offset` at the end: the last leader lacks the last marker of its producer. That one may
    /// have stood before the offset, at a leader without the records. If the record is gone, it may be any producer's that has no
    /// marker behind it.
    pub(super) fn last_marker_lost(&self, wanted: &TopicPartition, offset: Offset) -> Option<Excuse> {
        let state = self.partition(wanted)?;
        let owner = self.open_at(wanted, offset).map(|one| one.owner.0);
        let mut ended = BTreeSet::new();
        self.markers_since(wanted, Instant::START).iter().rev().find_map(|it| {
            let What::Event(Event::TransactionEnded { producer, at, .. }) = it.what else { return None };
            if ended.contains(&producer) || owner.is_some_and(|owner| owner != producer) {
                return None;
            }
            let marker = state.held(it.node?, at, it.at)?;
            let is_lost =
                !self.stayed(wanted, marker) && self.next_marker(wanted, producer, offset).is_none();
            if !is_lost {
                ended.insert(producer);
            }
            is_lost
                .then(|| self.why_gone(wanted, marker, self.end))
                .flatten()
                .or_else(|| self.never_copied(wanted, marker))
        })
    }

    /// Excuses that the last leader had an older record in the place of a marker. A leader forgets its epochs with its records, so a
    /// follower that comes back after retention cuts only down to the leader's start, and keeps what was given up before that.
    fn never_copied(&self, wanted: &TopicPartition, marker: &Append) -> Option<Excuse> {
        let (state, BatchId { base, epoch, .. }) = (self.partition(wanted)?, marker.batch);
        let old = state.held(state.legitimate_leader()?.0, base, self.end)?.batch.epoch;
        let election = self.unclean_between(wanted, old, epoch).then(unclean);
        (old < epoch).then(|| self.cause_of_loss(election, (wanted, base, Some(old)), marker.at))?
    }

    /// Whether nobody may end the transaction that is open at an offset: its marker was lost, or the coordinator forgot it,
    /// or knows it and cannot store its end.
    pub(super) fn stays_open(&self, partition: &TopicPartition, offset: Offset) -> Option<Excuse> {
        let appends = &self.partition(partition)?.appends;
        // Compaction changes the checksum of a batch, not its epoch.
        let epoch = appends.iter().rfind(|append| holds(&append.batch, offset, None))?.batch.epoch;
        let written = appends.iter().find(|append| holds(&append.batch, offset, Some(epoch)))?.at;
        let was_open =
            |one: &&Transaction| one.began <= written && one.ended.is_none_or(|ended| written <= ended);
        let own = self.open_at(partition, offset);
        let then = self.history.transactions.iter().filter(was_open);
        let then = then.filter(|one| own.is_none_or(|own| own.owner.0 == one.owner.0));
        // The record may have come after its own had ended.
        let mut open = then.chain(own.filter(|own| !was_open(own)));
        let is_known = |id: &str| {
            self.history.committed_read.as_ref().is_some_and(|read| read.unfinished.contains_key(id))
        };
        open.find_map(|one| {
            let not_stored = || self.commits_nothing(&self.log_of_transactions(&one.id), self.end);
            self.end_lost(one, partition, offset).or_else(|| is_known(&one.id).then(not_stored)?)
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::event::ElectionReason;

    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn a_transaction_may_stay_open_if_its_marker_went_to_a_leader_without_its_records() {
        // Only broker 1 has the record at offset 1. Broker 2 gets the marker at offset 0, and then broker 1 leads again.
        let is_excused = |reason: ElectionReason, ends_again: bool| {
            let mut sample = Sample::new();
            sample.elect(1, 0, &[1]);
            sample.append(1, 0, 1, 0, true);
            sample.leads_and_ends(reason, 2, 1);
            match ends_again {
                true => sample.leads_and_ends(reason, 1, 2),
                false => sample.elect_because(reason, 1, 2, &[1]),
            }
            sample.finished().last_marker_lost(&sample.partition, Offset(1)).is_some()
        };
        assert!(is_excused(ElectionReason::Unclean, false));
        assert!(!is_excused(ElectionReason::Unclean, true), "the next marker ends it");
        assert!(!is_excused(ElectionReason::LeaderLost, false), "nothing allows the loss");
    }
}
