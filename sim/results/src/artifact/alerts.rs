//! Prometheus alert rules, compared with what the faults really did.

use serde::{Deserialize, Serialize};

use crate::format;

/// The result of `--alerts`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertTrial {
    /// The time between two scrapes, and between two evaluations of a group without an `interval`.
    pub interval_ns: u64,
    /// How many timings of the scrapes were tried on each run. The worst counts.
    #[serde(default)]
    pub timings: u64,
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
    /// There was an impact and no alert fired, but some rules could not be evaluated.
    NotTested,
    /// An alert fired, but no record was lost and nothing was interrupted.
    AlertWithoutImpact,
    /// Records were lost, and an alert fired.
    DetectedLoss,
    /// Writes or consumers were interrupted, and an alert fired.
    DetectedOutage,
    /// No impact and no alert, but some rules could not be evaluated.
    QuietAsTested,
    /// No impact and no alert.
    Quiet,
}

impl FindingKind {
    /// The outcome whose color and glyph it has, and its name for people.
    #[must_use]
    pub fn shown(self) -> (super::Outcome, &'static str) {
        use super::Outcome::{Allowed, Broken, Held, NotTested};
        match self {
            FindingKind::MissedLoss => (Broken, "missed loss"),
            FindingKind::MissedOutage => (Allowed, "missed outage"),
            FindingKind::NotTested => (NotTested, "not tested"),
            FindingKind::AlertWithoutImpact => (Allowed, "alert without impact"),
            FindingKind::DetectedLoss | FindingKind::DetectedOutage => (Held, "detected"),
            FindingKind::QuietAsTested => (NotTested, "quiet as far as tested"),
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
        let timings = match self.timings {
            0 | 1 => String::new(),
            timings => format!("; the worst of {timings} timings counts"),
        };
        format!(
            "{} on {}, scraped every {}{timings}.{ignored}",
            format::plural(self.rules.len() as u64, "alerting rule"),
            format::plural(self.runs, "run"),
            format::tick(self.interval_ns),
        )
    }

    fn untested(&self) -> impl Iterator<Item = &AlertRule> {
        self.rules.iter().filter(|rule| rule.status == RuleStatus::NotTested)
    }

    /// The most serious result, as a sentence without its full stop.
    #[must_use]
    pub fn result(&self) -> String {
        let (untested, all) = (self.untested().count(), self.rules.len());
        let worst = self.findings.iter().map(|finding| finding.kind).min();
        let mut faults: Vec<&str> = Vec::new();
        for finding in self.findings.iter().filter(|one| Some(one.kind) == worst && !one.fault.is_empty()) {
            faults.extend(Some(finding.fault.as_str()).filter(|fault| !faults.contains(fault)));
        }
        let place = match faults[..] {
            [] => "outside any fault".to_owned(),
            [only] => format!("in fault {only}"),
            _ => format!("in {}", format::plural(faults.len() as u64, "fault")),
        };
        let result = match worst {
            None | Some(FindingKind::Quiet | FindingKind::QuietAsTested | FindingKind::NotTested)
                if untested == all =>
            {
                return "no alert rule was tested".to_owned();
            }
            Some(FindingKind::MissedLoss) => format!("alerts missed a loss {place}"),
            Some(FindingKind::MissedOutage) => format!("alerts missed an outage {place}"),
            Some(FindingKind::NotTested) => format!("no tested alert reported the impact {place}"),
            Some(FindingKind::AlertWithoutImpact) => format!("alerts fired without impact {place}"),
            Some(FindingKind::DetectedLoss) => format!("alerts detected the loss {place}"),
            Some(FindingKind::DetectedOutage) => format!("alerts detected the outage {place}"),
            None | Some(FindingKind::Quiet | FindingKind::QuietAsTested) => "no alert fired".to_owned(),
        };
        match untested {
            0 => result,
            1 => format!("{result}; 1 of {} was not tested", format::plural(all as u64, "rule")),
            _ => format!("{result}; {untested} of {all} rules were not tested"),
        }
    }

    /// The same for the headline. If no rule could be evaluated, it has the first reason.
    #[must_use]
    pub fn sentence(&self) -> String {
        let is_void = self.findings.is_empty() && self.untested().count() == self.rules.len();
        let why = self
            .untested()
            .next()
            .filter(|_| is_void)
            .map(|rule| format!(" ({}: {})", rule.name, rule.reason));
        format::sentence(&(self.result() + &why.unwrap_or_default()))
    }
}
