//! The invariants of Kafka's protocols, checked at each step of the [journal](crate::evidence::journal).
//!
//! A checker sees a bug when a client is harmed, which often takes a second fault. An invariant sees the action that is wrong. It
//! compares one step with the [`Moment`] before it, which is rebuilt from events and disks, and knows no particular bug.
//! They run only if an expectation asks for the measure `broken-invariants`.

mod clients;
mod controller;
mod coordinators;
mod excused;
mod log;
mod moment;
mod producers;
mod quorum;
mod rebuilt;
mod replication;
#[cfg(test)]
mod tests;

use moment::{Memory, Moment};
use serde::{Deserialize, Serialize};
use tribunal_results::format;
use tribunal_scenario::Plan;

use crate::run::RunOutcome;

/// A rule that every step must keep.
pub struct Invariant {
    /// Its name in results.
    pub name: &'static str,
    /// The rule, as a sentence of the manual.
    pub rule: &'static str,
    /// Where Kafka states it.
    pub source: &'static str,
    /// What a step has done against it, as a sentence without its subject and full stop.
    check: fn(&Moment<'_>) -> Option<String>,
}

/// Every invariant, by topic.
pub const ALL: [(&str, &[Invariant]); 7] = [
    ("Replication", replication::ALL),
    ("The controller", controller::ALL),
    ("The metadata quorum", quorum::ALL),
    ("The log", log::ALL),
    ("Coordinators", coordinators::ALL),
    ("Clients", clients::ALL),
    ("Rebuilt state", rebuilt::ALL),
];

/// The first violation of one invariant in a run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Breach {
    /// The invariant's name.
    pub invariant: String,
    /// What happened, in a sentence.
    pub text: String,
}

/// At most one violation of each invariant, the earliest first.
pub(crate) fn breaches(plan: &Plan, run: &RunOutcome) -> Vec<Breach> {
    let mut open: Vec<&Invariant> = ALL.iter().flat_map(|(_, some)| *some).collect();
    let mut found = Vec::new();
    for (plan, run) in plan.each_site().zip(run.each_site()) {
        let mut memory = Memory::new(plan, run);
        for step in &run.view.journal.steps {
            if let Some(moment) = memory.before(step) {
                open.retain(|invariant| {
                    let Some(what) = (invariant.check)(&moment) else { return true };
                    let text =
                        format!("At {}, {} {what}.", format::moment(step.at.as_nanos()), moment.actor());
                    found.push((step.at, Breach { invariant: invariant.name.to_owned(), text }));
                    false
                });
            }
            memory.take(step);
        }
    }
    found.sort_by_key(|(at, _)| *at);
    found.into_iter().map(|(_, breach)| breach).collect()
}

/// Why a part of a run is not checked, if one is not.
pub(crate) fn unchecked(plan: &Plan, run: &RunOutcome) -> Option<String> {
    excused::Excused::of(plan, run).reason()
}
