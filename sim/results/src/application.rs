//! The result of `tribunal try`: what `--json` prints, and what its page shows. Times count from the start of the cluster.

use serde::{Deserialize, Serialize};

use crate::artifact::Outcome;

/// The verdict on a check, or on the whole trial. Earlier ones are graver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The application did what its promise forbids.
    Broken,
    /// The trial could not tell.
    Undecided,
    /// Nothing was observed that could have broken it.
    NotTested,
    /// It happened, and the promise allows it.
    Allowed,
    /// It was observed and held.
    Held,
}

impl Verdict {
    /// The outcome whose glyph and colour it has.
    #[must_use]
    pub fn outcome(self) -> Outcome {
        match self {
            Verdict::Broken => Outcome::Broken,
            Verdict::Undecided | Verdict::NotTested => Outcome::NotTested,
            Verdict::Allowed => Outcome::Allowed,
            Verdict::Held => Outcome::Held,
        }
    }

    /// The word for it.
    #[must_use]
    pub fn word(self) -> &'static str {
        if self == Verdict::Undecided { "undecided" } else { self.outcome().word() }
    }
}

/// One question about the application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// Its name for scripts.
    pub id: String,
    /// Its name for people.
    pub title: String,
    /// The answer.
    pub verdict: Verdict,
    /// The records that violate it.
    pub count: u64,
    /// What was seen.
    pub text: String,
}

/// One time that a fault fired, or a fault that never did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The name of its table.
    pub name: String,
    /// Its action.
    pub action: String,
    /// What it hit.
    pub targets: Vec<String>,
    /// When it began, and when it was repaired.
    pub span_ns: Option<(u64, u64)>,
    /// The requests, connections or processes of the application that it affected.
    pub affected: u64,
    /// The time from its repair until the application was processing new records.
    pub recovery_ns: Option<u64>,
    /// Whether the trial can hold without it.
    pub optional: bool,
}

impl Fault {
    /// What came of it.
    #[must_use]
    pub fn result(&self) -> String {
        match (self.span_ns, self.affected, self.recovery_ns) {
            (None, ..) => "not tested: it did not fire".to_owned(),
            (_, 0, _) => "not tested: it did not reach the application".to_owned(),
            (.., Some(nanos)) => format!("worked again after {}", crate::format::duration(nanos)),
            (.., None) => "reached the application".to_owned(),
        }
    }
}

/// What an instance does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Activity {
    /// Its process runs.
    Running,
    /// It also has partitions.
    Assigned,
    /// It has got SIGSTOP.
    Paused,
    /// It has got SIGTERM.
    Stopping,
}

/// One instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lane {
    /// Such as `app-0`.
    pub name: String,
    /// From when until when it did what. Later ones lie over earlier ones.
    pub spans: Vec<(u64, u64, Activity)>,
    /// When its processes ended, and how.
    pub ends: Vec<(u64, String)>,
}

/// How many records of a partition had come how far, over time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Such as `orders/0`.
    pub partition: String,
    /// In a fetch response.
    pub delivered: Vec<(u64, u64)>,
    /// Before the group's offset.
    pub committed: Vec<(u64, u64)>,
    /// With their outputs; empty if outputs cannot be matched.
    pub processed: Vec<(u64, u64)>,
}

/// Everything.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationTrial {
    /// The version of this format.
    pub format: u32,
    /// The name of the trial.
    pub name: String,
    /// What the application promises.
    pub promise: String,
    /// It decides the times and targets that faults draw.
    pub seed: u64,
    /// The gravest of the checks that count.
    pub verdict: Verdict,
    /// One sentence; if the promise was kept, also what was not exercised or not judged.
    pub headline: String,
    /// What explains it.
    pub details: Vec<String>,
    /// The records that were sent.
    pub inputs: u64,
    /// Every check.
    pub checks: Vec<Check>,
    /// Every fault.
    pub faults: Vec<Fault>,
    /// What the calm phase has shown, and what differs from production.
    pub notes: Vec<String>,
    /// What happened to the first record that was lost.
    pub trace: Vec<(u64, String)>,
    /// Each instance.
    pub instances: Vec<Lane>,
    /// Each partition that the application reads.
    pub partitions: Vec<Progress>,
    /// When it was over.
    pub end_ns: u64,
}
