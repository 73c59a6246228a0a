//! Which epoch wrote each part of a log as it is at the end. The replicas cannot tell: one that copied late has never had what was
//! removed by then, and below the start of its log one may keep what the others gave up. But each leader goes on from an earlier one.

use std::cell::RefMut;
use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::FinishedRun;
use crate::evidence::view::What;

/// A replica began to lead.
#[derive(Clone, Copy, Debug)]
struct Term {
    at: Instant,
    broker: NodeId,
    epoch: LeaderEpoch,
    /// Where its log ended then.
    start: Offset,
}

/// The leaders of one partition.
#[derive(Clone, Debug)]
pub(super) struct Lineage {
    /// By epoch.
    terms: Vec<Term>,
    /// The epochs that the last leader goes back to, each with the end of what was kept of it.
    kept: BTreeMap<LeaderEpoch, Offset>,
}

impl Lineage {
    fn after(&self, epoch: LeaderEpoch) -> &[Term] {
        &self.terms[self.terms.partition_point(|term| term.epoch <= epoch)..]
    }
}

impl FinishedRun<'_> {
    /// When a leader began without what an epoch had written at an offset; `None` if it belongs to the log at the end.
    pub(super) fn left_behind(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        own: LeaderEpoch,
    ) -> Option<Instant> {
        let lineage = self.lineage(partition)?;
        if lineage.kept.get(&own).is_some_and(|end| offset < *end) {
            return None;
        }
        let later = lineage.after(own);
        // A longer log may have had an older record there.
        later.iter().find(|term| term.start <= offset).or(later.first()).map(|term| term.at)
    }

    /// The epoch of the first leader after an epoch and a time whose log was too short for an offset, and when it began.
    pub(super) fn first_without(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        (after, since): (LeaderEpoch, Instant),
    ) -> Option<(LeaderEpoch, Instant)> {
        let lineage = self.lineage(partition)?;
        lineage
            .after(after)
            .iter()
            .find(|term| since <= term.at && term.start <= offset)
            .map(|term| (term.epoch, term.at))
    }

    fn lineage(&self, partition: &TopicPartition) -> Option<RefMut<'_, Lineage>> {
        let (name, _) = self.view.partitions.get_key_value(partition)?;
        let known = self.known.lineages.borrow_mut();
        Some(RefMut::map(known, |known| known.entry(name).or_insert_with(|| self.trace_lineage(name))))
    }

    fn trace_lineage(&self, partition: &TopicPartition) -> Lineage {
        let terms = self.happenings_of(partition).iter().filter_map(|it| match it.what {
            What::Event(Event::BecameLeader { epoch, start, .. }) => {
                Some(Term { at: it.at, broker: it.node?, epoch, start })
            }
            _ => None,
        });
        let mut terms: Vec<Term> = terms.collect();
        terms.sort_by_key(|term| term.epoch);
        let mut kept = BTreeMap::new();
        let mut next = terms.last().map(|last| (last.epoch, Offset(i64::MAX)));
        while let Some((epoch, end)) = next {
            kept.insert(epoch, end);
            let term = terms
                .get(terms.partition_point(|term| term.epoch < epoch))
                .filter(|term| term.epoch == epoch);
            next = term.and_then(|term| Some((self.epoch_before(partition, term)?, term.start)));
        }
        Lineage { terms, kept }
    }

    /// The epoch of the last batch that a leader began with. If its log was empty, the newest that wrote there.
    fn epoch_before(&self, partition: &TopicPartition, term: &Term) -> Option<LeaderEpoch> {
        let (state, last) =
            (self.partition(partition).filter(|_| Offset::ZERO < term.start)?, term.start.plus(-1));
        let has_deleted = |since: Instant| {
            let mut then =
                self.happenings_of(partition).iter().filter(|it| (since..=term.at).contains(&it.at));
            then.any(|it| {
                it.node == Some(term.broker)
                    && matches!(it.what, What::Event(Event::LogStart { log_start, .. }) if last < log_start)
            })
        };
        let own = state.held(term.broker, last, term.at).filter(|own| {
            own.batch.epoch < term.epoch
                && !(state.was_replaced(last, own.batch.epoch, term.at) && has_deleted(own.at))
        });
        own.map(|own| own.batch.epoch).or_else(|| {
            let written = self.appends_at(partition, last, None).into_iter().map(|append| append.batch.epoch);
            written.filter(|epoch| *epoch < term.epoch).max()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn what_is_left_behind_goes_by_the_last_batch_that_the_last_leader_began_with() {
        // Broker 2 takes over without offset 1, and writes it anew. Broker 1 cuts nothing, and leads again.
        let left = |has_followed: bool| {
            let mut sample = Sample::new();
            sample.elect(1, 0, &[1, 2]);
            sample.became_leader(1, 0);
            (0..2).for_each(|offset| sample.append(1, offset, offset, 0, true));
            sample.append(2, 0, 0, 0, false);
            sample.became_leader(2, 1);
            (1..3).for_each(|offset| sample.append(2, offset, offset, 1, true));
            if has_followed {
                sample.append(1, 2, 2, 1, false);
            }
            sample.became_leader(1, 2);
            [(0, 0), (1, 0), (1, 1)].map(|(offset, epoch)| {
                sample.finished().left_behind(&sample.partition, Offset(offset), LeaderEpoch(epoch)).is_some()
            })
        };
        assert_eq!(left(true), [false, true, false], "as below the start of a log");
        assert_eq!(left(false), [false, false, true], "as after a second unclean election");
    }

    #[test]
    fn a_leader_keeps_its_own_batch_though_another_has_deleted_a_newer_one_there() {
        let mut sample = Sample::new();
        for (broker, epoch) in [(1, 0), (2, 1)] {
            sample.elect(broker, epoch, &[broker]);
            sample.became_leader(broker, epoch);
            sample.append(broker, 0, 0, epoch, true);
        }
        sample.event(2, Event::LogStart { partition: sample.partition.clone(), log_start: Offset(1) });
        sample.became_leader(1, 2);
        let is_left =
            |epoch| sample.finished().left_behind(&sample.partition, Offset(0), LeaderEpoch(epoch)).is_some();
        assert_eq!([0, 1].map(is_left), [false, true]);
    }
}
