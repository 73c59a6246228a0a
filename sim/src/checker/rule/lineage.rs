//! Which epoch wrote each part of a log as it is at the end. The replicas cannot tell: one that copied late has never had what was
//! removed by then, and below the start of its log one may keep what the others gave up. But each leader goes on from an earlier one.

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

impl FinishedRun<'_> {
    /// When a leader began without what an epoch had written at an offset; `None` if it belongs to the log at the end.
    pub(super) fn left_behind(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        own: LeaderEpoch,
    ) -> Option<Instant> {
        let (name, _) = self.view.partitions.get_key_value(partition)?;
        let mut known = self.known.lineages.borrow_mut();
        let Lineage { terms, kept } = known.entry(name).or_insert_with(|| self.lineage(name));
        if kept.get(&own).is_some_and(|end| offset < *end) {
            return None;
        }
        let later = &terms[terms.partition_point(|term| term.epoch <= own)..];
        // A longer log may have had an older record there.
        later.iter().find(|term| term.start <= offset).or(later.first()).map(|term| term.at)
    }

    fn lineage(&self, partition: &TopicPartition) -> Lineage {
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
        let own = state.held(term.broker, last, term.at).map(|append| append.batch.epoch);
        own.filter(|own| *own < term.epoch && !state.was_replaced(last, *own, term.at)).or_else(|| {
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
}
