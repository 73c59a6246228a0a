//! What a rolling restart or a reassignment took.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use super::Percentiles;
use crate::Explanation;

/// An operation in one run; of several runs, in the one in which it went worst.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Operation {
    /// `rolling-restart`, `reassign`, `expand` or `drain`.
    pub action: String,
    /// The run.
    pub seed: u64,
    /// The simulated time from its start to its end, or until the run no longer waited for it.
    pub duration_ns: u64,
    /// How it ended.
    pub end: OperationEnd,
    /// The nodes that it restarted, or the replicas that it had to create.
    pub steps: u64,
    /// The bytes that new replicas copied in the simulation; absent for a rolling restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moved_bytes: Option<u64>,
    /// Present if the scenario states data that its partitions already hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub extrapolated: Option<Extrapolation>,
    /// What keeps it from finishing under the load.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
    /// Produce latency of the writes that it touched, over all runs.
    pub latency: Percentiles,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperationEnd {
    /// It finished while the load ran.
    #[default]
    UnderLoad,
    /// It finished this many nanoseconds after the load and all other faults had ended.
    AfterLoad(u64),
    /// It did not finish.
    Unfinished,
}

/// A reassignment with the data that the cluster already holds, under the same load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extrapolation {
    /// Absent if it would never finish.
    pub duration_ns: Option<u64>,
    /// The bytes that new replicas would copy; only those that are already there if it would never finish.
    pub moved_bytes: u64,
    /// What decides the duration: `the leader throttle of broker 1`.
    pub limit: String,
}

/// Why an operation does not finish under the load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    /// Its kind.
    pub kind: ObstacleKind,
    /// A sentence, without its capital letter and its full stop.
    pub why: Explanation,
    /// What to do, as a sentence; empty if that is not known.
    pub remedy: String,
}

/// The kinds of obstacles, the gravest last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObstacleKind {
    /// The load ended too soon to tell whether it finishes.
    Undecided,
    /// New replicas copy less than the load adds.
    TooSlow,
    /// It waits for a replica or a node that does not come back.
    Stuck,
    /// The cluster has too few brokers for it.
    Refused,
}

impl Operation {
    /// Its duration, extrapolated if possible; `None` if it cannot finish under the load.
    #[must_use]
    pub fn time_under_load(&self) -> Option<u64> {
        if self.obstacle.as_ref().is_some_and(|obstacle| obstacle.kind != ObstacleKind::Undecided) {
            return None;
        }
        self.extrapolated.as_ref().map_or(Some(self.duration_ns), |it| it.duration_ns)
    }

    /// The bytes of its extrapolation.
    #[must_use]
    pub fn extrapolated_bytes(&self) -> Option<u64> {
        self.extrapolated.as_ref().map(|it| it.moved_bytes)
    }

    /// Whether it would have taken longer, and moved more, if the load had gone on.
    #[must_use]
    pub fn is_lower_limit(&self) -> bool {
        self.obstacle.is_some() || self.end != OperationEnd::UnderLoad && self.extrapolated.is_none()
    }

    pub(crate) fn severity(&self) -> impl Ord + use<> {
        let kind = self.obstacle.as_ref().map(|obstacle| obstacle.kind);
        (kind, self.is_lower_limit(), self.time_under_load(), self.duration_ns, Reverse(self.seed))
    }
}
