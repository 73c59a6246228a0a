//! Evaluates Prometheus alert rules on a simulated run, and compares them with what its faults did.
//!
//! [`Rules`] reads a rule file and adapts its selectors to our series. A run fills [`Scrapes`]. [`evaluate`] hands both to
//! `promtool`, which is the only PromQL engine here. [`compare`] sets the alerts of several runs beside their [`Incident`]s.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod attribution;
mod findings;
mod promql;
mod promtool;
mod rules;
mod scrapes;
mod status;

pub use attribution::{CONSUMER_DELAY_MIN_NS, Incident, OUTAGE_MIN_NS, Run};
pub use promtool::{Evaluation, check, evaluate};
pub use rules::{RULES_MAX, Rules};
pub use scrapes::Scrapes;
use tribunal_results::artifact::AlertTrial;

/// Why rules cannot be evaluated.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The rule file is not valid.
    #[error("{file}:{line}: {problem}")]
    Invalid {
        /// The file.
        file: String,
        /// The line, from 1.
        line: usize,
        /// What is wrong there.
        problem: String,
    },
    /// `promtool` is not installed.
    #[error(
        "--alerts needs Prometheus's promtool, which is not in PATH. On Debian and Ubuntu, install the package \
         promtool, or prometheus in older releases"
    )]
    NoPromtool,
    /// `promtool` failed, or printed something unexpected.
    #[error("cannot evaluate the alert rules with promtool: {0}")]
    Promtool(String),
}

/// What the rules did in these runs.
#[must_use]
pub fn compare(rules: &Rules, runs: &[Run]) -> AlertTrial {
    let statuses = status::of(rules, runs);
    AlertTrial {
        interval_ns: runs.first().map_or(0, |run| run.evaluation.interval_ns),
        runs: runs.len() as u64,
        ignored_matchers: rules.ignored_matchers.iter().cloned().collect(),
        findings: findings::of(rules, runs, &statuses.unusable),
        rules: statuses.rules,
    }
}

#[cfg(test)]
mod tests;
