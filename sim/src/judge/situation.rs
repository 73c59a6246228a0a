//! In which states of the cluster the faults of a run began. A swarm adds these up, to show what it never tried.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;

use super::state::State;
use crate::evidence::view::PartitionView;
use crate::run::RunOutcome;

/// A state of the cluster. Several can hold at once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) enum Situation {
    Healthy,
    Uncommitted,
    OutOfSync,
    BelowMinimum,
    NoLeader,
    NoController,
    Rebalancing,
    OpenTransaction,
    Reassigning,
}

impl Situation {
    /// Each, with the heading of its column.
    pub(crate) const NAMED: [(Situation, &'static str); 9] = [
        (Situation::Healthy, "all replicas in sync"),
        (Situation::Uncommitted, "uncommitted records"),
        (Situation::OutOfSync, "replica out of sync"),
        (Situation::BelowMinimum, "ISR below minimum"),
        (Situation::NoLeader, "no running leader"),
        (Situation::NoController, "no active controller"),
        (Situation::Rebalancing, "group rebalancing"),
        (Situation::OpenTransaction, "open transaction"),
        (Situation::Reassigning, "reassignment"),
    ];
}

/// The action of each fault that fired, with each state that held at that moment. With sites, the state is that of the first.
pub(crate) fn of(plan: &Plan, run: &RunOutcome) -> BTreeSet<(&'static str, Situation)> {
    let mut met = BTreeSet::new();
    for fault in &run.faults {
        if let Some((began, (_, injection))) = fault.began.zip(fault.planned(plan)) {
            met.extend(
                at(plan, run, began).map(|situation| (injection.as_written().action.name(), situation)),
            );
        }
    }
    met
}

fn at(plan: &Plan, run: &RunOutcome, time: Instant) -> impl Iterator<Item = Situation> {
    let state = State::at(&run.view, time);
    let topic = |partition: &TopicPartition| plan.topics.iter().find(|topic| topic.name == partition.topic);
    let partitions = || state.partitions.iter().filter_map(|(name, decided)| Some((topic(name)?, decided)));
    let lasts = |from: Instant, until: Option<Instant>| from < time && until.is_none_or(|until| time < until);
    let out_of_sync =
        partitions().any(|(topic, it)| it.isr.len() < usize::from(topic.replication.unsigned_abs()));
    let mut reassignments = run.faults.iter().filter(|fault| {
        fault.planned(plan).is_some_and(|(_, injection)| matches!(injection.action, Action::Reassign { .. }))
    });
    let mut rebalances =
        run.view.groups.values().filter_map(|group| group.rebalances.iter().rfind(|it| it.began < time));
    [
        (Situation::Healthy, !out_of_sync && state.down.is_empty() && state.controller.is_some()),
        (
            Situation::Uncommitted,
            run.view.partitions.values().any(|partition| has_uncommitted(partition, time)),
        ),
        (Situation::OutOfSync, out_of_sync),
        (
            Situation::BelowMinimum,
            partitions().any(|(topic, it)| it.isr.len() < topic.config.min_insync_replicas),
        ),
        (
            Situation::NoLeader,
            partitions().any(|(_, it)| it.leader.is_none_or(|leader| state.down.contains(&leader))),
        ),
        (Situation::NoController, state.controller.is_none()),
        (Situation::Rebalancing, rebalances.any(|it| lasts(it.began, it.ended))),
        (
            Situation::OpenTransaction,
            run.history.transactions.iter().any(|it| it.ended.is_some() && lasts(it.began, it.ended)),
        ),
        (
            Situation::Reassigning,
            reassignments.any(|it| it.began.is_some_and(|began| lasts(began, it.ended))),
        ),
    ]
    .into_iter()
    .filter_map(|(situation, holds)| holds.then_some(situation))
}

fn has_uncommitted(partition: &PartitionView, time: Instant) -> bool {
    let appended = partition.appends[..partition.appends.partition_point(|append| append.at <= time)].last();
    let readable = partition.readable[..partition.readable.partition_point(|(at, _)| *at <= time)].last();
    appended.is_some_and(|append| readable.is_none_or(|(_, end)| append.batch.last >= *end))
}
