//! The checks, once every process of the application has ended.

mod aggregates;
mod checks;
mod gaps;
mod losses;
mod order;
mod promise;
mod report;

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::id::TopicName;
use tribunal_results::application::{Check, Fault, Verdict};
use tribunal_results::format::{listed, plural};

pub(crate) use self::aggregates::{Comparison, Runs};
use crate::application::Life;
use crate::evidence::Evidence;
use crate::matching::Learned;
use crate::progress::Trouble;
use crate::setup::{Promise, Setup};

/// What the command of `--check` has said.
#[derive(Clone, Debug)]
pub(crate) enum Checked {
    Passed,
    Failed(String),
    Unknown(String),
}

/// Everything that a trial has seen.
pub(crate) struct Case<'a> {
    pub(crate) setup: &'a Setup,
    pub(crate) evidence: &'a Evidence,
    pub(crate) learned: &'a Learned,
    pub(crate) lives: &'a [Life],
    pub(crate) faults: &'a [Fault],
    pub(crate) dependencies: Vec<&'a str>,
    /// The faults after which the trial had to restart the application.
    pub(crate) revived_after: &'a BTreeSet<String>,
    /// The processes beside a Kafka client that have not connected to the brokers.
    pub(crate) unconnected: Vec<String>,
    /// The topics that had running totals in the calm phase.
    pub(crate) with_totals: &'a BTreeSet<TopicName>,
    pub(crate) comparison: Comparison,
    pub(crate) checked: Option<Checked>,
    pub(crate) trouble: Option<Trouble>,
    /// Whether every output is known.
    pub(crate) has_read_all: bool,
    /// Whether the faults have made the cluster itself lose records, or fail.
    pub(crate) is_cluster_at_fault: bool,
    pub(crate) end: Duration,
}

/// A check, and what the headline says if it decides the trial.
struct Finding {
    check: Check,
    details: Vec<String>,
    /// Whether the trial can hold without it being tested.
    is_optional: bool,
}

impl Finding {
    fn new((id, title): (&str, &str), verdict: Verdict, text: impl Into<String>) -> Finding {
        let check =
            Check { id: id.to_owned(), title: title.to_owned(), verdict, count: 0, text: text.into() };
        Finding { check, details: Vec::new(), is_optional: false }
    }

    /// With the records that violate it.
    fn counted(mut self, count: u64) -> Finding {
        self.check.count = count;
        self
    }

    fn because(mut self, details: impl IntoIterator<Item = impl Into<String>>) -> Finding {
        self.details.extend(details.into_iter().map(Into::into));
        self
    }
}

impl Case<'_> {
    /// The records that the application was given, or else those that it wrote.
    fn inputs(&self) -> u64 {
        let given = || {
            self.evidence.records.iter().filter(|record| record.line.is_some() && record.is_accepted).count()
                as u64
        };
        self.evidence.writes.as_ref().map_or_else(given, |writes| writes.count(|_| true))
    }

    /// Those that have reached the application.
    fn reached(&self) -> impl Iterator<Item = &Fault> {
        self.faults.iter().filter(|fault| fault.affected > 0)
    }

    fn unless_allowed(&self, by: Promise, mut found: Finding) -> Finding {
        // The user's check takes the place of outputs that cannot be matched.
        found.is_optional =
            self.setup.promise == by || self.checked.is_some() && found.check.verdict == Verdict::NotTested;
        if found.is_optional && found.check.verdict == Verdict::Broken {
            found.check.verdict = Verdict::Allowed;
            found.check.text += &format!(" The promise {} allows that.", by.name());
        }
        found
    }

    fn findings(&self) -> Vec<Finding> {
        let promised = [
            (Promise::AtMostOnce, self.processed(), self.untested_loss()),
            (Promise::AtLeastOnce, self.once(), self.untested_repeat()),
        ];
        let mut all = Vec::new();
        for (by, found, untested) in promised {
            let mut found = self.unless_allowed(by, found);
            let stands = found.check.verdict == Verdict::Held
                || found.is_optional && found.check.verdict == Verdict::NotTested;
            if let Some((text, advice)) = untested.filter(|_| stands) {
                (found.check.verdict, found.check.text, found.details) =
                    (Verdict::NotTested, text, vec![advice.to_owned()]);
                found.is_optional = self.setup.promise == by;
            }
            all.push(found);
        }
        all.extend(self.setup.is_ordered.then(|| self.order()).into_iter().chain(self.users_check()));
        let commits = (!self.setup.inputs.is_empty()).then(|| self.commits());
        all.extend([Some(self.keeps_working()), commits, Some(self.faults_reach_it())].into_iter().flatten());
        for found in
            all.iter_mut().filter(|found| self.is_cluster_at_fault && found.check.verdict == Verdict::Broken)
        {
            found.check.verdict = Verdict::Undecided;
            found.details = vec![
                "The cluster itself has lost records or failed, so the application may not be at fault."
                    .to_owned(),
            ];
        }
        all
    }

    /// The verdict, its sentences, and what explains it.
    fn headline(&self, findings: &[Finding]) -> (Verdict, String, Vec<String>) {
        let counts = |found: &&Finding| {
            found.check.verdict == Verdict::Broken
                || !found.is_optional && found.check.verdict < Verdict::Allowed
        };
        // If the trial ended early, that also explains what it could not tell.
        let mut grave: Vec<&Finding> = findings.iter().filter(counts).collect();
        grave.sort_by_key(|found| (found.check.verdict, found.check.id != "keeps-working"));
        let Some((first, others)) = grave.split_first() else {
            let allowed = findings
                .iter()
                .filter(|found| found.check.verdict == Verdict::Allowed)
                .map(|found| found.check.text.clone());
            let judged = self.judged();
            let sentence = format!(
                "The application kept its promise, {}, for {} and {}{}.",
                self.setup.promise.name(),
                plural(self.inputs(), "record"),
                plural(self.reached().count() as u64, "fault"),
                if judged.is_empty() { String::new() } else { format!(", judged by {}", listed(judged)) }
            );
            return (Verdict::Held, [vec![sentence], self.gaps()].concat().join(" "), allowed.collect());
        };
        let also = others
            .iter()
            .filter(|found| found.check.verdict == Verdict::Broken)
            .map(|found| format!("Also: {}", found.check.text));
        (first.check.verdict, first.check.text.clone(), first.details.iter().cloned().chain(also).collect())
    }
}
