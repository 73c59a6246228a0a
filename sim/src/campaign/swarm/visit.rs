//! What is kept of one world.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_results::Cause;
use tribunal_scenario::{Guarantee, Severity};
use tribunal_worlds::{Accepted, Class, Fixed, World};

use crate::campaign::pool;
use crate::campaign::shrink::{Kind, Symptom};
use crate::judge::promise::Verdict;
use crate::judge::situation::{self, Situation};
use crate::judge::summary;
use crate::judge::summary::RunSummary;
use crate::judge::watchdog::{self, Stall};

/// The result of one world.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Visit {
    /// Its number.
    pub world: u64,
    pub(super) class: String,
    /// Each with an example, the gravest first.
    pub findings: Vec<(Kind, String)>,
    /// Why the run did not test its world, if it did not.
    pub(super) untested: Option<String>,
    /// Whether a guarantee is undecided.
    pub(super) is_undecided: bool,
    /// How often a fault fired.
    pub(super) faults: u64,
    /// The action of each, with the states in which it began.
    pub(super) situations: BTreeSet<(String, Situation)>,
    /// With the user's settings, the measure `write-stall`.
    pub(super) stall: Option<Stall>,
    /// The longest outage of a partition, whatever was left of the cluster.
    pub(super) outage: Duration,
    pub(crate) simulated_ns: u64,
    pub(super) trace_hash: u64,
}

impl Visit {
    /// The hash of its events; `None` if it could not start, or has panicked.
    pub fn trace_hash(&self) -> Option<u64> {
        (self.trace_hash != 0).then_some(self.trace_hash)
    }

    /// Draws the world and runs it; `None` if that was interrupted.
    pub(super) fn of(number: u64, fixed: &Fixed) -> Option<Visit> {
        let world = World::draw(number, fixed);
        let empty = Visit { world: number, class: world.class.name().to_owned(), ..Visit::default() };
        Some(match pool::unless_it_panics(|| Visit::run(&world, empty.clone()))? {
            Ok(visit) => visit,
            Err(message) => Visit { findings: vec![(Symptom::of_panic(&message).kind, message)], ..empty },
        })
    }

    fn run(world: &World, empty: Visit) -> Visit {
        let scenario = match super::scenario_of(world) {
            Ok((scenario, _)) => scenario,
            // The user's settings can contradict drawn ones.
            Err(wrong) => {
                let problem = wrong.problems.iter().find(|problem| problem.severity == Severity::Error);
                let why =
                    format!("its scenario is invalid: {}", problem.map_or("", |problem| &problem.message));
                return Visit { untested: Some(why), ..empty };
            }
        };
        let plan = &scenario.variants[0];
        let run = crate::run::run_for_campaign(plan, empty.world);
        let (measured, _, summary) = summary::judge(&scenario, plan, &run);
        let mut kinds: Vec<Kind> =
            Symptom::all_of(&scenario, plan, &summary).into_iter().map(|it| it.kind).collect();
        kinds.retain(|kind| !matches!(kind, Kind::Allowed { guarantee, causes } if causes.iter().all(|it| accepts(world, *guarantee, it))));
        // Of violated invariants the first one is the cause of the others, so they keep their order.
        kinds.sort_by(|one, other| match (one, other) {
            (Kind::Invariant(_), Kind::Invariant(_)) => Ordering::Equal,
            _ => one.cmp(other),
        });
        let findings = kinds.into_iter().map(|kind| {
            let example = example(&summary, &kind).unwrap_or_default();
            (kind, example)
        });
        let nothing =
            (summary.acked == 0 && summary.sent > 0).then(|| "no record was acknowledged".to_owned());
        Visit {
            findings: findings.collect(),
            untested: summary.abandoned.clone().or(nothing),
            is_undecided: summary.judged.iter().any(|it| matches!(it.verdict, Verdict::Undecided { .. })),
            faults: summary.faults.iter().filter(|fault| fault.fired).count() as u64,
            situations: situation::of(plan, &run)
                .into_iter()
                .map(|(action, state)| (action.to_owned(), state))
                .collect(),
            stall: (world.class == Class::Own)
                .then(|| watchdog::write_stall(plan, &run, &measured))
                .flatten(),
            outage: summary.outage,
            simulated_ns: summary.simulated_ns,
            trace_hash: summary.trace_hash,
            ..empty
        }
    }
}

fn example(summary: &RunSummary, kind: &Kind) -> Option<String> {
    match kind {
        Kind::Broken(guarantee) | Kind::Allowed { guarantee, .. } => {
            summary.judged(*guarantee)?.examples.first().cloned()
        }
        Kind::Slow(watchdog) => {
            summary.alarms.iter().find(|it| it.watchdog == *watchdog).map(|it| it.text.clone())
        }
        Kind::Invariant(name) => {
            summary.breaches.iter().find(|it| it.invariant == *name).map(|it| it.text.clone())
        }
        Kind::Panic(_) | Kind::False(_) => None,
    }
}

/// Whether a world was drawn with this cause for a violation of a guarantee. Any other cause is a finding.
pub(super) fn accepts(world: &World, guarantee: Guarantee, cause: &Cause) -> bool {
    world.accepted(guarantee.name()).any(|accepted| match (accepted, cause) {
        (Accepted::Setting(name), _) => cause.is_setting(name),
        (Accepted::Value(name, value), _) => cause.is_setting(name) && cause.value() == Some(value),
        (Accepted::Settings(prefix), _) => cause.setting_name().is_some_and(|name| name.starts_with(prefix)),
        (Accepted::Action(its), Cause::Action { name, .. })
        | (Accepted::Fault(its), Cause::Fault { name })
        | (Accepted::SiteLoss(its), Cause::SiteLoss { name }) => its == name,
        (Accepted::ProducerRestart, Cause::ProducerRestart) => true,
        (Accepted::Events(prefix), Cause::Events { description }) => description.starts_with(prefix),
        _ => false,
    })
}
