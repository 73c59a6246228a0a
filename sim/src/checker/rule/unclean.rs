//! Unclean elections: a replica leads that was not in sync, and what it lacks is given up.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;

use super::super::{FinishedRun, Violation};
use super::Excuse;
use crate::evidence::view::{Happening, What};

/// The unclean elections of each partition, in order: their epochs and times.
pub(super) type Elections<'a> = BTreeMap<&'a TopicPartition, Vec<(LeaderEpoch, Instant)>>;

fn elections(happenings: &[Happening]) -> Elections<'_> {
    let mut all = Elections::new();
    for happening in happenings {
        if let What::Event(Event::LeaderElected {
            partition, epoch, reason: ElectionReason::Unclean, ..
        }) = &happening.what
        {
            all.entry(partition).or_default().push((*epoch, happening.at));
        }
    }
    all
}

impl FinishedRun<'_> {
    /// The unclean elections of the partition, the last first: their epochs and times.
    fn unclean_elections(&self, wanted: &TopicPartition) -> impl Iterator<Item = (LeaderEpoch, Instant)> {
        let all = self.known.unclean.get_or_init(|| elections(&self.view.happenings));
        all.get(wanted).into_iter().flatten().rev().copied()
    }

    /// Whether one of them came after the first epoch and no later than the second.
    pub(in crate::checker) fn unclean_between(
        &self,
        partition: &TopicPartition,
        old: LeaderEpoch,
        new: LeaderEpoch,
    ) -> bool {
        self.unclean_elections(partition).any(|(epoch, _)| old < epoch && epoch <= new)
    }

    /// The last of them.
    pub(in crate::checker) fn unclean_election(
        &self,
        wanted: &TopicPartition,
    ) -> Option<(LeaderEpoch, Instant)> {
        self.unclean_elections(wanted).next()
    }

    /// Excuses what happens to a partition whose log an unclean election has rewritten.
    pub(in crate::checker) fn after_unclean_election(&self, violation: &Violation) -> Option<Excuse> {
        let mut elections = self.unclean_elections(violation.partition.as_ref()?);
        elections.any(|(_, elected)| violation.at.is_none_or(|at| at >= elected)).then(unclean)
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

    /// Excuses that something is gone which was in the log at a time, by an unclean election.
    pub(super) fn unclean_since(&self, partition: &TopicPartition, since: Instant) -> Option<Excuse> {
        self.unclean_election(partition).filter(|(_, at)| *at >= since).map(|_| unclean())
    }
}

/// The excuse of an unclean election.
pub(in crate::checker) fn unclean() -> Excuse {
    Excuse::new(
        "unclean.leader.election.enable=true",
        "An unclean election made a replica leader that was not in sync: what it lacked was given up.",
    )
}
