//! What `tribunal bench` adds to an artifact: the real cluster, and what was measured in each run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The file beside a report that has the arguments and the output of its hooks. Only its owner can read it.
pub const HOOK_LOG: &str = "hooks.log";

/// A measurement of a real cluster. In its artifact every time is real, and counts from the start of a run's warm-up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bench {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The ids of its brokers at the start.
    pub brokers: Vec<i32>,
    /// Whether it ran with `--watch`.
    pub watched: bool,
    /// The runs, in the order in which they ran. Of a search, the one that decided it.
    pub runs: Vec<BenchRun>,
    /// The search of each variant, with `--find-rate`.
    pub searches: Vec<RateSearch>,
    /// The simulation of each variant; empty with `--no-simulation` and `--watch`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub beside: Vec<super::Beside>,
    /// Where the measurement differs from its scenario.
    pub notes: Vec<String>,
    /// How the expectations came out that are not enforced on a real cluster.
    pub only_shown: Vec<String>,
    /// The bytes that counted against `--max-bytes`.
    pub bytes: u64,
}

impl Bench {
    /// What the cluster runs.
    #[must_use]
    pub fn product(&self) -> Product {
        Product::of(&self.cluster_id)
    }
}

/// What a real cluster runs, which decides what it promises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Product {
    /// Apache Kafka, and every server that does not identify itself as something else.
    #[default]
    Kafka,
    /// It replicates with Raft, and has no ISR.
    Redpanda,
}

impl Product {
    /// Redpanda begins the id of a cluster with its name, so that clients can recognize it.
    #[must_use]
    pub fn of(cluster_id: &str) -> Product {
        if cluster_id.starts_with("redpanda.") { Product::Redpanda } else { Product::Kafka }
    }
}

/// One run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BenchRun {
    /// The label of its variant.
    pub variant: String,
    /// The seed of its load.
    pub seed: u64,
    /// The records per second of its schedule; absent for an unlimited rate.
    pub requested_per_second: Option<u64>,
    /// The records per second that were acknowledged during the load.
    pub achieved_per_second: u64,
    /// The same in bytes of values.
    pub achieved_bytes_per_second: u64,
    /// Records that were scheduled and never sent.
    pub unsent: u64,
    /// From the scheduled time to the acknowledgment. Unsent and unanswered records count with the time that they had waited.
    pub produce: BenchLatency,
    /// From the scheduled time to the first receipt or, in a group, to the end of its work.
    pub end_to_end: BenchLatency,
    /// From the call of `send` to the acknowledgment.
    pub service: BenchLatency,
    /// From the scheduled time to the call of `send`, without waits for the buffer.
    pub generator_delay: BenchLatency,
    /// The share of the load's time in which the generator's busiest thread used a processor.
    pub busy_millionths: u32,
    /// How long brokers throttled its clients, in total.
    pub throttled_ns: u64,
    /// Why the generator was the limit; absent if it was not.
    pub generator_limit: Option<String>,
    /// Why the load stopped before its end; absent if it did not.
    pub stopped: Option<String>,
    /// Whether the reason is that somebody deleted one of its topics. Nothing was verified then.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub topic_deleted: bool,
    /// The faults that did not happen or did not finish in this run, each with a sentence without its capital letter and full stop.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unfinished: BTreeMap<String, String>,
    /// How long consumers took to drain the backlog of an OpenMessaging workload; absent if there was none or they did not.
    pub drain_ns: Option<u64>,
    /// By time.
    pub leader_changes: Vec<LeaderChange>,
    /// By time.
    pub hooks: Vec<HookRun>,
}

/// A distribution. A percentile is absent if fewer than ten samples are above it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names say it")]
pub struct BenchLatency {
    pub samples: u64,
    pub p50_ns: Option<u64>,
    pub p95_ns: Option<u64>,
    pub p99_ns: Option<u64>,
    pub p99_9_ns: Option<u64>,
    pub max_ns: Option<u64>,
}

/// A partition got a leader in a new epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderChange {
    /// When Metadata first showed it.
    pub at_ns: u64,
    /// With the name that the scenario gives its topic: `orders/0`.
    pub partition: String,
    /// The previous leader.
    pub from: i32,
    /// The new one, which can be the same broker.
    pub to: i32,
    /// Its epoch.
    pub epoch: i32,
    /// The longest wait of producers for this partition at that time; 0 if it was under a tenth of a second.
    pub outage_ns: u64,
    /// The acknowledged records that were lost at that time; absent if the partition could not be verified.
    pub lost: Option<u64>,
}

/// One call of a hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookRun {
    /// The name of the fault.
    pub fault: String,
    /// Which command of which hook: `crash.begin`. Empty in the files of earlier releases.
    #[serde(default)]
    pub name: String,
    /// The program, without its arguments.
    pub command: String,
    /// When it started.
    pub start_ns: u64,
    /// When it ended.
    pub end_ns: u64,
    /// Absent if it did not start, timed out or was killed.
    pub exit_code: Option<i32>,
    /// Why it has no exit code; empty if it has one. What it printed is only in [`HOOK_LOG`].
    pub output: String,
}

/// A search for the highest rate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateSearch {
    /// The label of its variant.
    pub variant: String,
    /// What each step must meet: `p99(produce) < 50ms`.
    pub bound: String,
    /// In the order in which they ran.
    pub steps: Vec<RateStep>,
    /// The highest rate that passed, and was confirmed by a longer step; absent if none was. A simulated search
    /// gives a little less, because its steps are short.
    pub highest_per_second: Option<u64>,
    /// The lowest rate that failed; absent if none did.
    pub failed_per_second: Option<u64>,
    /// What ended the search.
    pub limit: Limit,
}

/// One step of a search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateStep {
    /// Its rate.
    pub requested_per_second: u64,
    /// The records per second that were acknowledged during it.
    pub achieved_per_second: u64,
    /// Its length, without the warm-up.
    pub duration_ns: u64,
    /// Produce latency.
    pub produce: BenchLatency,
    /// Why it failed; absent if it passed.
    pub failure: Option<String>,
}

/// What keeps a rate from being higher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Limit {
    /// The brokers, or the settings of producers.
    Cluster,
    /// Consumers fell behind.
    Consumers,
    /// Brokers throttled the clients.
    Quota,
    /// `tribunal bench` itself.
    Generator,
    /// `--max-bytes`.
    ByteBudget,
    /// The records that one simulated run keeps.
    RunSize,
    /// A step violated a guarantee, could not be verified, or was interrupted.
    Stopped,
}
