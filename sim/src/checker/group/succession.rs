//! Who got a partition last, as the members saw it. One whose partition has gone to another member may not know it yet and read on:
//! where it stands is not where the group stands.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::Group;
use crate::evidence::history::MemberLife;

/// When members were given one partition, by time.
pub(super) struct Succession<'a>(Vec<(Instant, &'a MemberLife)>);

impl<'a> Succession<'a> {
    pub(super) fn of(group: &Group<'a>, partition: &TopicPartition) -> Succession<'a> {
        let mut got: Vec<_> = group.ownerships_of(partition).map(|(life, one)| (one.from, life)).collect();
        got.sort_by_key(|(from, _)| *from);
        Succession(got)
    }

    /// Whether a member had the partition, and another one has got it since.
    pub(super) fn has_lost(&self, life: &MemberLife, at: Instant) -> bool {
        let by_then = &self.0[..self.0.partition_point(|(from, _)| *from <= at)];
        let own = by_then.iter().rfind(|(_, owner)| std::ptr::eq(*owner, life));
        own.zip(by_then.last()).is_some_and(|(own, last)| own.0 < last.0)
    }

    /// The positions that `auto.offset.reset`, or a log that was cut, gave to members that had not lost the partition, and when.
    pub(super) fn resets(&self, group: &Group<'a>, partition: &TopicPartition) -> Vec<(Instant, Offset)> {
        let kept = group.resets_of(partition).filter(|(life, one)| !self.has_lost(life, one.at));
        kept.map(|(_, one)| (one.at, one.to)).collect()
    }
}
