//! Whether a log had given up the record at an offset when some harm was done. A cause comes before its effect: where a rule
//! knows by when the harm was certain, no later election or loss excuses it. The others give the end of the run.

use std::collections::BTreeSet;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::{FinishedRun, Violation};
use super::Excuse;

impl FinishedRun<'_> {
    /// Excuses that the record at an offset was given up `by` a time: by an unclean election, with the power of too many machines,
    /// or because readers cannot find it.
    pub(super) fn given_up(&self, partition: &TopicPartition, offset: Offset, by: Instant) -> Option<Excuse> {
        self.given_up_between(partition, offset, (Instant::START, by))
    }

    /// The same, if it was still there at the first of two times.
    pub(super) fn given_up_between(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        (since, by): (Instant, Instant),
    ) -> Option<Excuse> {
        self.cause_of_loss(self.unclean_at(partition, offset, since..=by), (partition, offset, None), by)
            .or_else(|| self.misplaced(partition, offset))
    }

    /// Excuses that committed records were gone at the time of a violation: by an unclean election, or with the power of too many
    /// machines.
    pub(in crate::checker) fn committed_records_given_up(&self, violation: &Violation) -> Option<Excuse> {
        let place = (violation.partition.as_ref()?, violation.offset?, None);
        self.cause_of_loss(self.after_unclean_election(violation), place, violation.at.unwrap_or(self.end))
    }

    /// Chooses between an `unclean` election, if one may have taken a record, and the copies that were lost by a time. The election is not to
    /// blame if no replica was left with the record: a clean one would have saved nothing.
    pub(super) fn cause_of_loss(
        &self,
        unclean: Option<Excuse>,
        (partition, offset, epoch): (&TopicPartition, Offset, Option<LeaderEpoch>),
        by: Instant,
    ) -> Option<Excuse> {
        match unclean {
            Some(_) => self.all_copies_lost(partition, offset, epoch, by).or(unclean),
            None => self.too_many_copies_lost(partition, offset, epoch, by),
        }
    }

    /// Excuses what is wrong with two records of one producer side by side. That was certain when the second one was written.
    pub(super) fn one_given_up(&self, places: [(&TopicPartition, Offset); 2]) -> Option<Excuse> {
        let by = places.iter().map(|(partition, offset)| self.last_written(partition, *offset)).max()?;
        places.into_iter().find_map(|(partition, offset)| self.given_up(partition, offset, by))
    }

    /// When an offset was last given to another record; the end of the run if it never was.
    pub(super) fn replaced_by(&self, partition: &TopicPartition, offset: Offset) -> Instant {
        if self.was_used_again(partition, offset) { self.last_written(partition, offset) } else { self.end }
    }

    /// When the last leader that used an offset wrote there.
    fn last_written(&self, partition: &TopicPartition, offset: Offset) -> Instant {
        let all = self.appends_at(partition, offset, None);
        let mut epochs = BTreeSet::new();
        all.iter().filter(|it| epochs.insert(it.batch.epoch)).map(|it| it.at).max().unwrap_or(self.end)
    }

    /// Whether leaders of several epochs have written at an offset.
    pub(super) fn was_used_again(&self, partition: &TopicPartition, offset: Offset) -> bool {
        self.appends_at(partition, offset, None)
            .windows(2)
            .any(|two| two[0].batch.epoch != two[1].batch.epoch)
    }
}
