//! The checks, once every process of the application has ended.

use std::time::Duration;

use tribunal_results::application::{Check, Fault, Verdict};
use tribunal_results::format::{count, plural};

use crate::application::Life;
use crate::evidence::{Evidence, Log, Sink};
use crate::matching::Learned;
use crate::progress::Trouble;

/// Fewer could be records that the application filters.
const UNMATCHED_MIN: u64 = 10;
const HOW_TO_MATCH: &str = "Copy an input's id, key or headers into its output, or list what was processed with --processed COMMAND.";

/// What the application is held to.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Promise {
    /// No input is lost.
    #[default]
    AtLeastOnce,
    /// None takes effect twice.
    AtMostOnce,
    /// Both.
    EffectivelyOnce,
}

impl Promise {
    /// Each with its name.
    pub const NAMED: [(&'static str, Promise); 3] = [
        ("at-least-once", Promise::AtLeastOnce),
        ("at-most-once", Promise::AtMostOnce),
        ("effectively-once", Promise::EffectivelyOnce),
    ];

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Promise::NAMED.iter().find(|(_, promise)| *promise == self).map_or("", |(name, _)| name)
    }
}

/// Everything that a trial has seen.
pub(crate) struct Case<'a> {
    pub(crate) promise: Promise,
    pub(crate) evidence: &'a Evidence,
    pub(crate) learned: &'a Learned,
    pub(crate) lives: &'a [Life],
    pub(crate) faults: &'a [Fault],
    pub(crate) trouble: Option<Trouble>,
    /// Whether every output is known.
    pub(crate) has_read_all: bool,
    /// Whether the faults have made the cluster itself lose records, or fail.
    pub(crate) is_cluster_at_fault: bool,
    pub(crate) end: Duration,
}

/// A check, and what the headline says if it decides the trial.
pub(crate) struct Finding {
    pub(crate) check: Check,
    pub(crate) details: Vec<String>,
    /// Whether the trial can hold without it being tested.
    is_optional: bool,
}

fn finding(
    (id, title): (&str, &str),
    verdict: Verdict,
    count: u64,
    text: String,
    details: Vec<String>,
) -> Finding {
    Finding {
        check: Check { id: id.to_owned(), title: title.to_owned(), verdict, count, text },
        details,
        is_optional: false,
    }
}

impl Case<'_> {
    pub(crate) fn inputs(&self) -> u64 {
        self.evidence.records.iter().filter(|record| record.line.is_some() && record.place.is_some()).count()
            as u64
    }

    fn unless_allowed(&self, by: Promise, mut found: Finding) -> Finding {
        found.is_optional = self.promise == by;
        if found.is_optional && found.check.verdict == Verdict::Broken {
            found.check.verdict = Verdict::Allowed;
            found.check.text += &format!(" The promise {} allows that.", by.name());
        }
        found
    }

    /// Without numbers in the outputs: a topic that had one record for each input in the calm phase has too few now, and the
    /// application has committed what it could not have written.
    fn deficit(&self) -> Option<(u64, u64)> {
        let counted = self
            .learned
            .sinks
            .iter()
            .filter(|(sink, found)| **sink != Sink::Listed && found.written == self.learned.inputs);
        let committed = self
            .evidence
            .records
            .iter()
            .filter(|record| record.line.is_some() && self.evidence.is_committed(record))
            .count() as u64;
        let all: u64 = self
            .evidence
            .written
            .iter()
            .filter(|(sink, _)| !self.learned.sinks.contains_key(sink))
            .map(|(_, written)| written)
            .sum();
        let deficit =
            counted.map(|(sink, _)| committed.saturating_sub(self.evidence.written[sink] + all)).max()?;
        let early = self.committed_while_refused();
        (self.has_read_all && deficit >= UNMATCHED_MIN && early >= UNMATCHED_MIN).then_some((deficit, early))
    }

    fn processed(&self) -> Finding {
        let (name, lost, inputs) = (
            ("every-input-processed", "Every input is processed"),
            self.lost(),
            plural(self.inputs(), "record"),
        );
        let (sinks, records): (Vec<String>, _) =
            (self.learned.usable().map(|(sink, _)| sink.to_string()).collect(), lost.len() as u64);
        let missing = self.learned.missing(self.evidence).len() as u64;
        match self.deficit() {
            _ if records > 0 => finding(
                name,
                Verdict::Broken,
                records,
                format!("The application lost {} of {inputs}.", count(records)),
                self.explain(&lost),
            ),
            Some((deficit, early)) if sinks.is_empty() => {
                let why = format!(
                    "It commits before its outputs are written: while its writes were refused, it got and committed {}.",
                    plural(early, "record")
                );
                finding(
                    name,
                    Verdict::Broken,
                    deficit,
                    format!("The application wrote {} fewer outputs than its {inputs}.", count(deficit)),
                    vec![why],
                )
            }
            _ if self.learned.sinks.get(&Sink::Listed).is_some_and(|found| !found.is_usable) => {
                let text =
                    "The trial cannot use the list of --processed: it lacked records without any fault."
                        .to_owned();
                finding(
                    name,
                    Verdict::NotTested,
                    0,
                    text,
                    vec!["The command must print the number of every input that was processed.".to_owned()],
                )
            }
            _ if sinks.is_empty() => {
                let text = "The trial cannot tell which records the application has processed.".to_owned();
                finding(name, Verdict::NotTested, 0, text, vec![HOW_TO_MATCH.to_owned()])
            }
            _ if missing > 0 => {
                let text = format!("The trial ended before {} of {inputs} had an output.", count(missing));
                finding(
                    name,
                    Verdict::Undecided,
                    missing,
                    text,
                    vec![
                        "The application had not committed them, or its outputs could not be read."
                            .to_owned(),
                    ],
                )
            }
            _ => finding(
                name,
                Verdict::Held,
                0,
                format!("None of {inputs} is missing in {}.", sinks.join(" or ")),
                Vec::new(),
            ),
        }
    }

    fn once(&self) -> Finding {
        let name = ("no-input-twice", "No input is processed twice");
        match self.learned.repeated(self.evidence).map(|all| (all.len() as u64, all.first().copied())) {
            Some((records, Some(first))) => {
                let why = format!(
                    "The first is at {}. After a failure, a group continues at its last commit, so the work since then is done again.",
                    self.evidence.place(first)
                );
                let text = format!(
                    "The application processed {} of {} more than once.",
                    count(records),
                    plural(self.inputs(), "record")
                );
                finding(
                    name,
                    Verdict::Broken,
                    records,
                    text,
                    vec![why, "Use transactions, or make the outputs idempotent.".to_owned()],
                )
            }
            Some(_) if !self.has_read_all => {
                finding(name, Verdict::Undecided, 0, "Not all outputs could be read.".to_owned(), Vec::new())
            }
            Some(_) => finding(
                name,
                Verdict::Held,
                0,
                "No record has more outputs than in the calm phase.".to_owned(),
                Vec::new(),
            ),
            None => finding(
                name,
                Verdict::NotTested,
                0,
                "The trial cannot tell how often a record was processed.".to_owned(),
                vec![HOW_TO_MATCH.to_owned()],
            ),
        }
    }

    fn keeps_working(&self) -> Finding {
        let name = ("keeps-working", "It keeps working");
        match &self.trouble {
            Some(Trouble { verdict, sentence, detail }) => {
                finding(name, *verdict, 0, sentence.clone(), vec![detail.clone()])
            }
            None => finding(
                name,
                Verdict::Held,
                0,
                "It was processing records after the last fault.".to_owned(),
                Vec::new(),
            ),
        }
    }

    fn commits(&self) -> Finding {
        let (name, evidence) = (("commits-its-progress", "It commits its progress"), self.evidence);
        let logs: Vec<&Log> = evidence.logs.values().filter(|log| !log.slots.is_empty()).collect();
        let lives_of = |log: &Log| {
            self.lives
                .iter()
                .filter(|life| {
                    log.slots[0].deliveries.iter().any(|(at, instance)| life.covers(*instance, *at))
                })
                .count()
        };
        let is_one_behind =
            |log: &&Log| log.delivered == log.slots.len() && log.committed == Some(log.delivered - 1);
        let (verdict, text, detail) = match evidence.has_commits() {
            false
                if self.trouble.is_none()
                    && !evidence.groups.is_empty()
                    && logs.iter().any(|log| lives_of(log) > 1) =>
            {
                (
                    Verdict::Broken,
                    "The application never commits, so every new process reads its input from the beginning.",
                    "Enable auto-commit, or commit the offsets after processing.",
                )
            }
            false => (Verdict::NotTested, "It has committed no offset.", ""),
            true if !evidence.has_committed_all && logs.len() > 1 && logs.iter().all(is_one_behind) => (
                Verdict::Broken,
                "The application commits one offset too few: its lag stays at 1 in every partition.",
                "Commit the offset of the next record, which is that of the last processed record plus one. Otherwise every rebalance repeats a record.",
            ),
            true => (Verdict::Held, "Its offsets follow what it has read.", ""),
        };
        Finding { is_optional: true, ..finding(name, verdict, 0, text.to_owned(), vec![detail.to_owned()]) }
    }

    fn reached(&self) -> Finding {
        let name = ("faults-reach-it", "The faults reach it");
        let has_reached =
            |name: &str| self.faults.iter().any(|fault| fault.name == name && fault.affected > 0);
        let mut missed: Vec<&str> = self
            .faults
            .iter()
            .filter(|fault| !fault.optional && !has_reached(&fault.name))
            .map(|fault| fault.name.as_str())
            .collect();
        missed.dedup();
        let reached = self.faults.iter().filter(|fault| fault.affected > 0).count() as u64;
        match missed.as_slice() {
            [] => finding(
                name,
                Verdict::Held,
                0,
                format!("{} of {} did.", count(reached), plural(self.faults.len() as u64, "fault")),
                Vec::new(),
            ),
            _ => finding(
                name,
                Verdict::NotTested,
                0,
                format!("These faults did not reach the application: {}.", missed.join(", ")),
                Vec::new(),
            ),
        }
    }

    pub(crate) fn findings(&self) -> Vec<Finding> {
        let (processed, once) = (
            self.unless_allowed(Promise::AtMostOnce, self.processed()),
            self.unless_allowed(Promise::AtLeastOnce, self.once()),
        );
        let mut all = vec![processed, once, self.keeps_working(), self.commits(), self.reached()];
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

    /// The verdict, its sentence, and what explains it.
    pub(crate) fn headline(&self, findings: &[Finding]) -> (Verdict, String, Vec<String>) {
        let counts = |found: &&Finding| {
            found.check.verdict == Verdict::Broken
                || !found.is_optional && found.check.verdict < Verdict::Allowed
        };
        // If the trial ended early, that also explains what it could not tell.
        let mut grave: Vec<&Finding> = findings.iter().filter(counts).collect();
        grave.sort_by_key(|found| (found.check.verdict, found.check.id != "keeps-working"));
        let Some((first, others)) = grave.split_first() else {
            let faults =
                plural(self.faults.iter().filter(|fault| fault.affected > 0).count() as u64, "fault");
            let allowed = findings
                .iter()
                .filter(|found| found.check.verdict == Verdict::Allowed)
                .map(|found| found.check.text.clone());
            let sentence = format!(
                "The application kept its promise, {}, for {} and {faults}.",
                self.promise.name(),
                plural(self.inputs(), "record")
            );
            return (Verdict::Held, sentence, allowed.collect());
        };
        let also = others
            .iter()
            .filter(|found| found.check.verdict == Verdict::Broken)
            .map(|found| format!("Also: {}", found.check.text));
        (first.check.verdict, first.check.text.clone(), first.details.iter().cloned().chain(also).collect())
    }
}
