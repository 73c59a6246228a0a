//! One variant: its settings, its verdicts and its figures over all seeds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Exhibit, GroupFigures, GuaranteeVerdict, Throughput};
use crate::Cause;

/// One combination of matrix values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Variant {
    /// How the page names it: `acks=1`. Unique in a run.
    pub label: String,
    /// The value of each axis; empty without a matrix.
    pub axes: Vec<AxisValue>,
    /// Seeds that ran.
    pub seeds: u64,
    /// Simulated time over all seeds.
    pub simulated_ns: u64,
    /// One verdict per guarantee.
    pub verdicts: Vec<GuaranteeVerdict>,
    /// Figures over all seeds.
    pub figures: Figures,
    /// The one run that the page shows in full; absent if none was kept.
    pub exhibit: Option<Exhibit>,
}

/// One value of one axis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AxisValue {
    /// `acks`.
    pub axis: String,
    /// `1`.
    pub value: String,
    /// It only says which faults happen: that is nothing to choose.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_faults: bool,
}

/// Bytes between racks, in both directions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrossRackBytes {
    /// Between brokers, and with controllers.
    pub replication: u64,
    /// Between producers and brokers.
    pub producers: u64,
    /// Between consumers and brokers.
    pub consumers: u64,
}

/// What a variant did, over all its seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    /// Records a producer was told are written.
    pub acked: u64,
    /// Records that provably were not written.
    pub failed: u64,
    /// Records whose fate the producer cannot know.
    pub unknown: u64,
    /// Acknowledged records that no reader ever saw.
    pub lost: u64,
    /// How many of them each fault that fired has lost, by its name; empty if none was lost. The rest has no known fault.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub lost_by_fault: BTreeMap<String, u64>,
    /// The stream processing applications, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub streams: BTreeMap<String, super::StreamFigures>,
    /// The connectors, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub connectors: BTreeMap<String, super::ConnectorFigures>,
    /// What is between sites.
    #[serde(default, skip_serializing_if = "super::SiteFigures::is_empty")]
    pub sites: super::SiteFigures,
    /// The longest outage of each fault that fired and affected something, in the order of the scenario; empty in older files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outage_by_fault: Vec<FaultOutage>,
    /// Bytes that crossed from one rack to another; absent without racks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cross_rack_bytes: Option<CrossRackBytes>,
    /// How busy the machines were.
    #[serde(default, skip_serializing_if = "super::Resources::is_empty")]
    pub resources: super::Resources,
    /// The seed that lost most; absent if none lost any.
    pub worst_loss: Option<WorstSeed>,
    /// Produce latency.
    pub latency: Latency,
    /// The longest time without a successful produce; absent if there was none.
    pub longest_outage: Option<LongestOutage>,
    /// How long each fault took to recover from.
    pub recovery_times: Vec<RecoveryTime>,
    /// Acknowledged records per second of load, over all seeds, without those that were late or only sent after the load.
    pub acked_per_second: u64,
    /// What the cluster accepted during the load, by producer; absent in older files.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub throughput: BTreeMap<String, Throughput>,
    /// Records that had heaped up when the load ended, in runs that took over a second to acknowledge them, or with acks=0 to append them.
    #[serde(default)]
    pub acked_late: u64,
    /// From the moment a record was due at its producer until it was read, or processed in a group, faults included, by consumer;
    /// what it never got to counts until the end of the run. Absent in older files.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub end_to_end: BTreeMap<String, Percentiles>,
    /// The consumer groups.
    #[serde(default)]
    pub groups: Vec<GroupFigures>,
    /// The longest time in which a consumer without a group read nothing although there was something to read.
    #[serde(default)]
    pub longest_read_outage: Option<LongestOutage>,
    /// The records that consumers without a group had not read when the run ended, in the worst seed, by consumer; only of those that
    /// were behind.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unread: BTreeMap<String, u64>,
    /// Why sends failed or have no known end, the most frequent reason first.
    #[serde(default)]
    pub refusals: Vec<Refusal>,
    /// How transactions ended; absent if there were none, and in older files.
    #[serde(default)]
    pub transactions: Option<TransactionFigures>,
    /// The worst status of the scenario's expectations in this variant alone; absent if all are met, and in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unmet: Option<super::ExpectationStatus>,
    /// What writes cost, seed by seed and fault by fault; empty in older files.
    #[serde(default)]
    pub costs: Costs,
    /// What every client and the cluster went through. For an older file it is derived from the other figures.
    #[serde(default)]
    pub impact: super::Impact,
}

/// The longest time for which one fault made a partition unavailable for writes, in any run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultOutage {
    /// The name of the fault; empty for outages without a known fault.
    pub fault: String,
    /// 0 if every wait was shorter than a tenth of a second.
    pub longest_ns: u64,
}

/// What writes cost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// The p50 of the latency outside faults, of each seed.
    pub p50_ns: Spread,
    /// The same of the p99.
    pub p99_ns: Spread,
    /// The p99 of end-to-end latency, of the slowest consumer of each seed; without seeds in older files.
    #[serde(default)]
    pub end_to_end_ns: Spread,
    /// Requests that wrote records, in each seed.
    pub requests: Spread,
    /// Latency of the writes that a fault touched, for each fault that slows disks or links.
    pub slowed: Vec<Slowed>,
    /// The longest time in which one client waited and had no acknowledgement; absent in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_client_outage: Option<LongestOutage>,
    /// The longest time before any fault in which a follower was too far behind for the ISR; absent if none was, and in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_out_of_sync: Option<LongestOutage>,
    /// The spread of the other figures on which variants are ranked; empty in older files.
    #[serde(default)]
    pub spreads: Spreads,
    /// The axes that change the faults, or only the load or the hardware, under which these costs were measured; empty in older files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub condition_axes: Vec<String>,
}

/// How far the runs of a variant lie apart, in figures that are taken from each run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Spreads {
    /// Violations of each guarantee that was violated in some run, by its id.
    pub violations: BTreeMap<String, Spread>,
    /// The share of sends that failed or have an unknown outcome, except those whose client died.
    pub failed_millionths: Spread,
    /// The share of transactions that failed to commit.
    pub uncommitted_millionths: Spread,
    /// The share of records that were still queued when the load ended.
    pub queued_millionths: Spread,
    /// Records by which the slowest consumer fell behind, if it was too slow for the load.
    pub behind: Spread,
    /// The longest write outage.
    pub outage_ns: Spread,
    /// The share of time in which members were stopped, in the group with the highest.
    pub stopped_millionths: Spread,
    /// The longest time that records waited for a consumer.
    pub read_wait_ns: Spread,
    /// Records that groups processed again.
    pub repeated: Spread,
    /// Records per second of the producers with an unlimited rate.
    pub unlimited_per_second: Spread,
    /// The longest time from the peak of a group's backlog until it was gone, or the largest number if it never was. It has no
    /// seeds unless the rate of a producer has steps.
    pub catch_up_ns: Spread,
    /// Bytes that crossed racks. It has no seeds without racks.
    pub cross_rack_bytes: Spread,
    /// The share of a stream's input that was too late for its windows. It has no seeds without streams.
    pub late_millionths: Spread,
    /// The median delay of a stream's results. It has no seeds without streams.
    pub result_delay_ns: Spread,
    /// The changes that connectors wrote again. It has no seeds without connectors.
    pub duplicate_changes: Spread,
    /// The records that groups repeat in another site. It has no seeds without a failover or the loss of a site.
    pub repeated_elsewhere: Spread,
    /// The records that clients lost, skipped or dropped.
    pub missing: Spread,
    /// The longest stop of a partition or a client.
    pub stop_ns: Spread,
    /// The clients that ended for good.
    pub ended: Spread,
}

/// How far seeds lie apart. With no seeds all values are zero and mean nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    /// Seeds that have a value.
    pub seeds: u64,
    /// The lowest value.
    pub least: u64,
    /// Half of the values are not above it.
    pub middle: u64,
    /// The highest value.
    pub most: u64,
}

impl Spread {
    /// Of one value for each seed.
    #[must_use]
    pub fn of(mut values: Vec<u64>) -> Spread {
        values.sort_unstable();
        Spread {
            seeds: values.len() as u64,
            least: values.first().copied().unwrap_or(0),
            middle: values.get(values.len().saturating_sub(1) / 2).copied().unwrap_or(0),
            most: values.last().copied().unwrap_or(0),
        }
    }
}

/// Writes that a fault slowed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slowed {
    /// Name of the fault.
    pub fault: String,
    /// Latency of the writes it touched, over all seeds.
    pub latency: Percentiles,
}

/// How transactions ended. Those that were open when their producer or the run ended are not among them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionFigures {
    /// Committed.
    pub committed: u64,
    /// Aborted by their producers.
    pub aborted: u64,
    /// Not committed although their producers asked for it.
    pub failed: u64,
    /// The most frequent reason of those that failed.
    pub why: Option<String>,
    /// Records that were due and never sent: one transaction after the other was slower than the load.
    #[serde(default)]
    pub unsent: u64,
}

/// Why sends failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// `NOT_ENOUGH_REPLICAS (min.insync.replicas=2 of 2 replicas)`.
    pub why: String,
    /// The error, the settings and the events that `why` names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
    /// So many, over all seeds.
    pub sends: u64,
}

impl Refusal {
    /// Whether this is its only cause.
    #[must_use]
    pub fn is(&self, cause: &Cause) -> bool {
        self.causes == std::slice::from_ref(cause)
    }

    /// Whether this setting is among its causes.
    #[must_use]
    pub fn has_setting(&self, name: &str) -> bool {
        self.causes.iter().any(|cause| cause.is_setting(name))
    }

    /// Whether this error is among its causes.
    #[must_use]
    pub fn has_error(&self, name: &str) -> bool {
        self.causes.iter().any(|cause| cause.is_error(name))
    }
}

/// The seed that lost most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorstSeed {
    /// Which.
    pub seed: u64,
    /// Acknowledged records lost in it.
    pub records: u64,
}

/// The longest time in which no produce request succeeded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LongestOutage {
    /// The seed it happened in.
    pub seed: u64,
    /// From.
    pub start_ns: u64,
    /// To.
    pub end_ns: u64,
    /// Who could not write: `orders/0`.
    pub who: String,
    /// The fault that it began with; absent if there was none, and in older files.
    #[serde(default)]
    pub fault: Option<String>,
    /// The setting that decided how long it was: `broker.session.timeout.ms=9000`. Absent if none explains it, and in older
    /// files.
    #[serde(default)]
    pub setting: Option<String>,
    /// What `setting` names. For a wait of a consumer, what `who` names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
}

/// Recovery from one fault, over all seeds: from its start to the first acknowledgement after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryTime {
    /// Name of the fault.
    pub fault: String,
    /// How often it fired and recovery was seen.
    pub recovered: u64,
    /// How often it fired and nothing was acknowledged afterwards.
    pub never: u64,
    /// Median; absent if none recovered.
    pub p50_ns: Option<u64>,
    /// Worst; absent if none recovered.
    pub max_ns: Option<u64>,
}

/// Produce latency, pooled over all seeds (histograms added, never percentiles averaged).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latency {
    /// From the intended start, whole load phase.
    pub all: Percentiles,
    /// From the intended start, while no fault was active.
    pub outside_faults: Percentiles,
    /// From the intended start, while a fault was active.
    pub during_faults: Percentiles,
    /// From the moment the client thread really sent, whole load phase: hides waiting before the send.
    pub client_thread: Percentiles,
    /// The whole distribution behind `all`.
    pub curve: Curve,
    /// The whole distribution behind `client_thread`.
    pub client_thread_curve: Curve,
}

/// Five points of a distribution. With no samples all values are zero and mean nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Percentiles {
    /// How many values were recorded.
    pub samples: u64,
    /// Half are not above it.
    pub p50_ns: u64,
    /// 90 %.
    pub p90_ns: u64,
    /// 99 %.
    pub p99_ns: u64,
    /// 99.9 %.
    pub p99_9_ns: u64,
    /// The largest.
    pub max_ns: u64,
}

/// A cumulative distribution, as the quantile iterator of an HDR histogram walks it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Curve {
    /// Samples in all.
    pub samples: u64,
    /// Ascending in both fields. About a hundred points are plenty.
    pub points: Vec<CurvePoint>,
}

/// `at_or_below` samples took `value_ns` or less. Counts instead of percentiles, so that nothing rounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurvePoint {
    /// Samples that are not above the value.
    pub at_or_below: u64,
    /// The value.
    pub value_ns: u64,
}
