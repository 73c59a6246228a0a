//! Prometheus alert rules, compared with what the faults really did.

use serde::{Deserialize, Serialize};

/// The result of `--alerts`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertTrial {
    /// The time between two scrapes, and between two evaluations.
    pub interval_ns: u64,
    /// The runs on which the rules were evaluated, of all variants.
    pub runs: u64,
    /// Label matchers that describe a deployment, and were ignored: `namespace="kafka"`.
    pub ignored_matchers: Vec<String>,
    /// The alerting rules, in the order of the file.
    pub rules: Vec<AlertRule>,
    /// By variant, then by the time of the fault.
    pub findings: Vec<AlertFinding>,
}

/// One alerting rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertRule {
    /// Its name.
    pub name: String,
    /// The name of its file, without the directory.
    pub file: String,
    /// Its line in the file.
    pub line: u32,
    /// What it did in all runs together.
    pub status: RuleStatus,
    /// Why it was not tested; otherwise empty.
    pub reason: String,
    /// How long a fault has to last to test its `for`, if none did.
    pub needs_fault_ns: Option<u64>,
}

/// What a rule did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RuleStatus {
    /// It fired at least once.
    Fired,
    /// It could have fired, and did not.
    Silent,
    /// The runs say nothing about it.
    NotTested,
}

/// The times at which one fault had the same kind of result in one variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertFinding {
    /// The label of the variant.
    pub variant: String,
    /// The name of the fault; empty for what belongs to none.
    pub fault: String,
    /// The kind of result.
    pub kind: FindingKind,
    /// How often the fault had it.
    pub times: u64,
    /// Acknowledged records that were lost, in all these times.
    pub lost: u64,
    /// The longest time for which a partition was unavailable for writes.
    pub longest_outage_ns: u64,
    /// The alerts that fired.
    pub alerts: Vec<FiredAlert>,
    /// All of this in words.
    pub sentence: String,
}

/// What a fault did, and whether an alert fired. The most serious comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    /// Records were lost, and no alert fired.
    MissedLoss,
    /// Writes or consumers were interrupted, and no alert fired.
    MissedOutage,
    /// An alert fired, but no record was lost and nothing was interrupted.
    AlertWithoutImpact,
    /// Records were lost, and an alert fired.
    DetectedLoss,
    /// Writes or consumers were interrupted, and an alert fired.
    DetectedOutage,
    /// No impact and no alert.
    Quiet,
}

impl FindingKind {
    /// The outcome whose color and glyph it has, and its name for people.
    #[must_use]
    pub fn shown(self) -> (super::Outcome, &'static str) {
        use super::Outcome::{Allowed, Broken, Held};
        match self {
            FindingKind::MissedLoss => (Broken, "missed loss"),
            FindingKind::MissedOutage => (Allowed, "missed outage"),
            FindingKind::AlertWithoutImpact => (Allowed, "alert without impact"),
            FindingKind::DetectedLoss | FindingKind::DetectedOutage => (Held, "detected"),
            FindingKind::Quiet => (Held, "quiet"),
        }
    }
}

/// An alert that fired during a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FiredAlert {
    /// The name of its rule.
    pub name: String,
    /// In how many of the finding's times.
    pub times: u64,
    /// The longest time from the start of the fault until it fired; 0 if it was always firing before.
    pub delay_ns: u64,
}

impl AlertTrial {
    /// How the rules were evaluated, as a sentence.
    #[must_use]
    pub fn method(&self) -> String {
        let ignored = match self.ignored_matchers.as_slice() {
            [] => String::new(),
            all => format!(" These label matchers were ignored: {}.", all.join(", ")),
        };
        format!(
            "{} on {}, scraped and evaluated every {}. Longer intervals make alerts later.{ignored}",
            crate::format::plural(self.rules.len() as u64, "alerting rule"),
            crate::format::plural(self.runs, "run"),
            crate::format::tick(self.interval_ns),
        )
    }
}
