//! Unclean elections: a replica leads that was not in sync, and what it lacks is given up.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::super::{FinishedRun, Violation};
use super::Excuse;
use crate::evidence::view::{ClusterView, What};

/// An unclean election, and how far it can have done harm.
#[derive(Clone, Copy, Debug)]
pub(super) struct Election {
    epoch: LeaderEpoch,
    at: Instant,
    /// The end of all that earlier leaders have written.
    old_end: Offset,
    /// When the last of that was written: a leader goes on until it hears that it is deposed.
    old_until: Instant,
}

/// Those of each partition, in order.
pub(super) type Elections<'a> = BTreeMap<&'a TopicPartition, Vec<Election>>;

fn elections(view: &ClusterView) -> Elections<'_> {
    let mut all = Elections::new();
    for happening in &view.happenings {
        if let What::Event(Event::LeaderElected {
            partition, epoch, reason: ElectionReason::Unclean, ..
        }) = &happening.what
        {
            let (epoch, at) = (*epoch, happening.at);
            all.entry(partition).or_default().push(Election {
                epoch,
                at,
                old_end: Offset::ZERO,
                old_until: at,
            });
        }
    }
    for (partition, elections) in &mut all {
        // Of each epoch: where it ended, and when. Copies come later and get no further.
        let mut ends: BTreeMap<LeaderEpoch, (Offset, Instant)> = BTreeMap::new();
        for append in view.partitions.get(*partition).into_iter().flat_map(|state| &state.appends) {
            let end = ends.entry(append.batch.epoch).or_insert((Offset::ZERO, append.at));
            if end.0 <= append.batch.last {
                *end = (append.batch.last.next(), append.at);
            }
        }
        for election in elections {
            for (_, (end, at)) in ends.range(..election.epoch) {
                election.old_end = election.old_end.max(*end);
                election.old_until = election.old_until.max(*at);
            }
        }
    }
    all
}

impl FinishedRun<'_> {
    fn unclean_elections(&self, wanted: &TopicPartition) -> impl DoubleEndedIterator<Item = &Election> {
        self.known.unclean.get_or_init(|| elections(self.view)).get(wanted).into_iter().flatten()
    }

    /// Whether an unclean election came after the first epoch and no later than the second.
    pub(in crate::checker) fn unclean_between(
        &self,
        partition: &TopicPartition,
        old: LeaderEpoch,
        new: LeaderEpoch,
    ) -> bool {
        self.unclean_elections(partition).any(|it| old < it.epoch && it.epoch <= new)
    }

    /// Excuses that what an epoch wrote was gone `by` a time. Its leader may have written it after the election, of which it had not heard.
    pub(super) fn unclean_after(
        &self,
        partition: &TopicPartition,
        old: LeaderEpoch,
        by: Instant,
    ) -> Option<Excuse> {
        self.unclean_elections(partition).any(|it| old < it.epoch && it.at <= by).then(unclean)
    }

    /// Excuses harm at an offset by an unclean election within a time. What was first written when all older leaders had stopped,
    /// and behind all that they wrote, it has not touched.
    pub(super) fn unclean_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        time: RangeInclusive<Instant>,
    ) -> Option<Excuse> {
        // The last one reaches furthest.
        let last = self.unclean_elections(partition).rfind(|it| time.contains(&it.at))?;
        let is_touched = offset <= last.old_end
            || self.appends_at(partition, offset, None).first().is_none_or(|it| it.at <= last.old_until);
        is_touched.then(unclean)
    }

    /// The same for the place of a violation, by its time.
    pub(in crate::checker) fn after_unclean_election(&self, violation: &Violation) -> Option<Excuse> {
        let time = Instant::START..=violation.at.unwrap_or(self.end);
        self.unclean_at(violation.partition.as_ref()?, violation.offset?, time)
    }

    /// Excuses that a reader was given what only its leader took for committed: the controller had deposed that leader without
    /// its knowing, and elected the next one uncleanly. Successors that never led, or had the record, do not count.
    pub(in crate::checker) fn read_before_unclean_election(&self, read: &Violation) -> Option<Excuse> {
        let (wanted, offset, at) = (read.partition.as_ref()?, read.offset?, read.at?);
        let moves = &self.partition(wanted)?.high_watermarks;
        let passed = moves.iter().find(|one| one.at <= at && one.to > offset)?;
        let happenings = || self.happenings_of(wanted).iter();
        let mut own = self.past_of_replica(wanted, passed.broker, passed.at);
        let led = own.find_map(|it| match &it.what {
            What::Event(Event::BecameLeader { partition, epoch, .. }) if partition == wanted => Some(*epoch),
            _ => None,
        })?;
        let began_without = |elected: LeaderEpoch| {
            happenings().any(|it| {
                matches!(&it.what, What::Event(Event::BecameLeader { partition, epoch, start, .. })
                    if partition == wanted && *epoch == elected && *start <= offset)
            })
        };
        let next = happenings().find_map(|it| match &it.what {
            What::Event(Event::LeaderElected { partition, leader: Some(_), epoch, reason, .. })
                if partition == wanted && *epoch > led =>
            {
                (*reason == ElectionReason::Unclean || began_without(*epoch)).then_some(*reason)
            }
            _ => None,
        })?;
        (next == ElectionReason::Unclean).then(unclean)
    }
}

/// The excuse of an unclean election.
pub(in crate::checker) fn unclean() -> Excuse {
    Excuse::new(
        "unclean.leader.election.enable=true",
        "An unclean leader election made an out-of-sync replica the leader, and the records that it lacked were lost.",
    )
}
