//! How the cluster and its consumers coped with the load: the throughput of producers, and the backlogs of groups.

use serde::{Deserialize, Serialize};

/// What the cluster accepted from the clients of one producer during the load, over all seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Throughput {
    /// Records per second.
    pub records_per_second: u64,
    /// Bytes of values per second, before compression.
    pub bytes_per_second: u64,
    /// Whether it has `rate = "unlimited"`, so that this is the most it can write.
    pub unlimited: bool,
    /// Absent unless it stopped before the end of the load in some run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit_reached: Option<LimitReached>,
}

/// The unlimited producers of a run had sent the most that a run keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitReached {
    /// How long after the start of the load, in the earliest run.
    pub after_ns: u64,
    /// The limit in words: `1000000 records or 1 GiB`.
    pub limit: String,
}

/// The backlogs of a consumer group, over all seeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Backlog {
    /// The largest lag during a backlog, in records.
    pub peak_lag: u64,
    /// The longest time from the peak of a backlog until it was gone; absent if one was never gone.
    pub catch_up_ns: Option<u64>,
    /// Runs in which a backlog was gone only after the load had ended.
    pub runs_gone_after_load: u64,
    /// Runs that ended with a backlog.
    pub runs_never_gone: u64,
    /// Whether the rate of a producer of its topics has steps.
    pub load_varies: bool,
}
