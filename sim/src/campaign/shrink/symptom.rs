//! What goes wrong in a run, so that it can be looked for in another.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_results::Cause;
use tribunal_scenario::expect::{Claim, Seeds};
use tribunal_scenario::{Guarantee, Plan, Scenario};

use crate::judge::promise::Verdict;
use crate::judge::summary::RunSummary;
use crate::judge::watchdog::Watchdog;

/// The name of a run that a bug of ours ends.
pub const PANIC: &str = "panic";
/// The expectation that no watchdog reports anything. Its bounds follow from the settings, so these may change while it is shrunk.
const NOT_SLOW: &str = "slow == 0";
/// The same for the invariants of the protocol.
const NO_BREACH: &str = "broken-invariants == 0";

/// One thing that goes wrong.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Symptom {
    pub(crate) kind: Kind,
    /// Whether the scenario fails because of it.
    pub is_unexpected: bool,
}

/// What it is. The graver kinds come first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Kind {
    /// A bug of ours ends the run with this message. It has no numbers: they differ from run to run.
    Panic(String),
    /// A promise is broken.
    Broken(Guarantee),
    /// The invariant of this name is violated.
    Invariant(String),
    /// A guarantee is violated, and settings allow it.
    Allowed {
        /// Which guarantee.
        guarantee: Guarantee,
        /// As in `acks=1`. Nothing else may be the reason instead.
        causes: BTreeSet<Cause>,
    },
    /// A watchdog reports something.
    Slow(Watchdog),
    /// An expectation that is a condition is false.
    False(String),
}

impl Symptom {
    pub(in crate::campaign) fn of_panic(message: &str) -> Symptom {
        let words: Vec<&str> =
            message.split(|c: char| c.is_ascii_digit()).filter(|it| !it.is_empty()).collect();
        Symptom { kind: Kind::Panic(words.join("N")), is_unexpected: true }
    }

    /// All that a run has, the gravest first: what the scenario does not expect, and of that broken promises.
    pub(in crate::campaign) fn all_of(scenario: &Scenario, plan: &Plan, run: &RunSummary) -> Vec<Symptom> {
        let violated = run.judged.iter().filter_map(|judged| {
            let guarantee = judged.guarantee;
            let claims = plan.expectations.iter().map(|index| &scenario.expectations[*index].claim);
            let claims: Vec<&Claim> = claims.filter(|claim| claim.guarantee() == Some(guarantee)).collect();
            let should_hold = claims.contains(&&Claim::Holds(guarantee));
            match &judged.verdict {
                Verdict::Broken => Some(Symptom {
                    kind: Kind::Broken(guarantee),
                    is_unexpected: should_hold || claims.is_empty(),
                }),
                Verdict::Allowed(by) => {
                    let causes = by.causes.iter().cloned().collect();
                    Some(Symptom { kind: Kind::Allowed { guarantee, causes }, is_unexpected: should_hold })
                }
                Verdict::Held | Verdict::Undecided { .. } | Verdict::NotTested { .. } => None,
            }
        });
        let unmet = run.answers.iter().filter(|answer| answer.holds == Some(false));
        let unmet = unmet.map(|answer| &scenario.expectations[answer.expectation]);
        let unmet = unmet.filter(|it| matches!(it.claim, Claim::Condition(_)));
        let unmet = unmet.flat_map(|it| match it.text.as_str() {
            NOT_SLOW => run.alarms.iter().map(|alarm| Kind::Slow(alarm.watchdog)).collect(),
            NO_BREACH => {
                run.breaches.iter().map(|breach| Kind::Invariant(breach.invariant.clone())).collect()
            }
            text => vec![Kind::False(text.to_owned())],
        });
        let unmet = unmet.map(|kind| Symptom { kind, is_unexpected: true });
        let mut all: Vec<Symptom> = violated.chain(unmet).collect();
        all.sort_by_key(|it| (!it.is_unexpected, !matches!(it.kind, Kind::Broken(_))));
        all
    }

    /// Whether what another run has is this again.
    pub(super) fn is(&self, other: &Symptom) -> bool {
        match (&self.kind, &other.kind) {
            (Kind::Allowed { guarantee, causes }, Kind::Allowed { guarantee: its, causes: others }) => {
                guarantee == its && others.is_subset(causes)
            }
            (own, its) => own == its,
        }
    }

    /// What people choose it by: the name of the guarantee, or the text of the expectation.
    pub fn name(&self) -> &str {
        match &self.kind {
            Kind::Panic(_) => PANIC,
            Kind::Broken(guarantee) | Kind::Allowed { guarantee, .. } => guarantee.name(),
            Kind::Invariant(_) => NO_BREACH,
            Kind::Slow(_) => NOT_SLOW,
            Kind::False(text) => text,
        }
    }

    /// What the smaller scenario expects. So it fails if this was a failure, and passes if this was a lesson.
    pub(super) fn expectation(&self) -> Option<String> {
        let guarantee = match &self.kind {
            Kind::Panic(_) => return None,
            Kind::Invariant(_) | Kind::Slow(_) | Kind::False(_) => return Some(self.name().to_owned()),
            Kind::Broken(guarantee) | Kind::Allowed { guarantee, .. } => *guarantee,
        };
        let lesson = Claim::Breaks { guarantee, seeds: Seeds::Some };
        Some(if self.is_unexpected { Claim::Holds(guarantee) } else { lesson }.to_string())
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kind {
            Kind::Panic(message) => write!(formatter, "a bug in tribunal ends the run ({message})"),
            Kind::Broken(guarantee) => {
                write!(formatter, "{guarantee} is broken although the settings promise it")
            }
            Kind::Allowed { guarantee, causes } => {
                write!(formatter, "{guarantee} does not hold (allowed by {})", Cause::listed(causes))
            }
            Kind::Invariant(name) => write!(formatter, "the invariant {name} is violated"),
            Kind::Slow(watchdog) => write!(formatter, "the watchdog {} reports something", watchdog.name()),
            Kind::False(text) => write!(formatter, "`{text}` is not met"),
        }
    }
}
