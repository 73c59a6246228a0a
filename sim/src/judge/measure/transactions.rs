//! How transactions ended, and why those were not committed whose producers wanted it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_engine::config::ProducerConfig;
use tribunal_results::Cause;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ProducerPlan;

use super::Span;
use crate::evidence::fault::FaultTarget;
use crate::evidence::history::{Transaction, TransactionEnd};
use crate::run::RunOutcome;

/// How many transactions ended how. Those that were open when their producer or the run ended are not among them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TransactionCounts {
    /// Committed.
    pub committed: u64,
    /// Aborted by their producers.
    pub aborted: u64,
    /// Not committed although their producers asked for it, by reason.
    pub failed: BTreeMap<String, u64>,
    /// Records that were due and never sent: one transaction after the other was slower than the load.
    #[serde(default)]
    pub unsent: u64,
}

impl TransactionCounts {
    /// Those that were not committed although their producers asked for it.
    #[must_use]
    pub fn failures(&self) -> u64 {
        self.failed.values().sum()
    }

    /// Whether at least half of those that were to be committed were not.
    #[must_use]
    pub fn mostly_failed(&self) -> bool {
        self.failures() > 0 && self.failures() >= self.committed
    }

    /// Adds those of another run. The order of additions does not matter.
    pub fn add(&mut self, other: &TransactionCounts) {
        self.committed += other.committed;
        self.aborted += other.aborted;
        self.unsent += other.unsent;
        for (why, transactions) in &other.failed {
            *self.failed.entry(why.clone()).or_default() += transactions;
        }
    }
}

pub(super) fn measure(plan: &Plan, run: &RunOutcome, load: Span) -> TransactionCounts {
    let finished = run.finished(plan);
    let mut counts =
        TransactionCounts { unsent: unsent(plan, run, load, |_| true), ..TransactionCounts::default() };
    for one in &run.history.transactions {
        let why = match &one.end {
            TransactionEnd::Committed => {
                counts.committed += 1;
                continue;
            }
            TransactionEnd::Aborted(None) => {
                counts.aborted += 1;
                continue;
            }
            TransactionEnd::Open => continue,
            TransactionEnd::Unknown if one.ended.is_none() => continue,
            TransactionEnd::Unknown => "it is unknown whether they were committed",
            TransactionEnd::Aborted(Some(why)) => why,
        };
        let timeout = finished.producer(one.producer).and_then(|writer| timed_out(one, writer.config));
        *counts
            .failed
            .entry(
                timeout.map_or_else(|| why.to_owned(), |timeout| format!("they took longer than {timeout}")),
            )
            .or_default() += 1;
    }
    counts
}

/// What producers with transactions did not get to, if it is more than the chance in their arrivals.
pub(super) fn unsent(
    plan: &Plan,
    run: &RunOutcome,
    load: Span,
    is_meant: impl Fn(&ProducerPlan) -> bool,
) -> u64 {
    // One that was down or paused is not slow.
    let is_hit = |table: &ProducerPlan| {
        let clients: Vec<FaultTarget> = table.hosts().into_iter().map(FaultTarget::Client).collect();
        run.faults
            .iter()
            .filter(|fault| !fault.planned(plan).is_some_and(|(_, injection)| injection.action.only_slows()))
            .any(|fault| fault.began.is_some() && fault.targets.iter().any(|one| clients.contains(one)))
    };
    // One that fails over to this site has nothing to send here before that.
    let waits = |table: &ProducerPlan| plan.sites.is_guest(&table.name);
    let in_transactions = plan.producers.iter().filter(|table| {
        table.transaction.is_some()
            && !table.is_unlimited()
            && is_meant(table)
            && !is_hit(table)
            && !waits(table)
    });
    let missing = in_transactions.map(|table| {
        let due = table.mean_rate(load.length()) * f64::from(table.count) * load.length().as_secs_f64();
        let own = run.history.measured_sends().filter(|(info, _)| info.table.as_ref() == Some(&table.name));
        let (due, sent) = (due as u64, own.count() as u64);
        beyond_chance(due, sent)
    });
    missing.sum()
}

/// How many records are missing, if that is more than a fifth and more than four standard deviations: arrivals are random.
fn beyond_chance(due: u64, sent: u64) -> u64 {
    let missing = due.saturating_sub(sent);
    if sent < due / 5 * 4 && missing > 4 * due.isqrt() { missing } else { 0 }
}

/// The setting that a transaction exceeded: its coordinator aborts one that takes longer than its producer allows.
pub(super) fn timed_out(transaction: &Transaction, config: &ProducerConfig) -> Option<Cause> {
    let ended = transaction.asked.or(transaction.ended)?;
    let timeout = config.transaction_timeout;
    (ended.since(transaction.began) >= timeout)
        .then(|| Cause::setting("transaction.timeout.ms", timeout.as_millis()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_arrivals_may_fall_short_by_chance() {
        assert_eq!((beyond_chance(10, 3), beyond_chance(100, 70), beyond_chance(100, 50)), (0, 0, 50));
        assert_eq!((beyond_chance(10_000, 9_000), beyond_chance(10_000, 7_000)), (0, 3_000));
    }
}
