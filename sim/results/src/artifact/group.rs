//! Consumer groups: their figures over all seeds, and who owned what in the run that is shown.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Backlog, Percentiles};
use crate::Cause;

/// What a consumer group did, over all seeds of a variant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupFigures {
    /// Its name in the scenario.
    pub group: String,
    /// Rebalances that began.
    pub rebalances: u64,
    /// How long those that ended took.
    pub rebalance_time: Percentiles,
    /// Share of their time in which members could not work because of a rebalance or a commit that hung, in millionths; absent
    /// if no member ever owned anything.
    pub stopped_millionths: Option<u32>,
    /// Partitions that got another owner.
    pub moved: u64,
    /// From the death of an owner's process, or the fault that silenced it until its session had passed, to the next owner.
    pub takeover: Percentiles,
    /// How many sessions of dead members the longest of these waited for, one after the other; absent unless they were several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takeover_sessions: Option<u64>,
    /// Records processed, each time counted.
    pub processed: u64,
    /// Records given to members beyond the first time.
    pub redelivered: u64,
    /// Records processed beyond the first time; absent in older files.
    #[serde(default)]
    pub repeated: Option<u64>,
    /// Records whose processing ended when the member was none any more.
    pub by_zombies: u64,
    /// Records that the group passed and nobody processed; absent in older files.
    #[serde(default)]
    pub skipped: Option<u64>,
    /// The largest lag in records; absent if there was nothing to read.
    pub max_lag: Option<u64>,
    /// The longest that a record waited to be committed by the group; absent if there was nothing to read.
    pub max_lag_age_ns: Option<u64>,
    /// How large its backlogs grew and when they were gone; absent if it had none, and in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<Backlog>,
    /// The largest lag at the end of a run, in records.
    pub lag_at_end: Option<u64>,
    /// The same without what was processed and only waited for auto-commit; absent if that is no less.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread_at_end: Option<u64>,
    /// Records by which the group fell behind during the load with no fault left, in the worst run; absent if faults lasted for most
    /// of it, and in older files.
    #[serde(default)]
    pub fell_behind: Option<u64>,
    /// Records that it was too slow for; 0 if they waited for another reason. Absent in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub too_slow_for: Option<u64>,
    /// The longest time of the load without a running member, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_members_ns: Option<u64>,
    /// The longest rebalance that began under load. Absent in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalance_under_load_ns: Option<u64>,
    /// The timeout of a dead member's session, if that rebalance waited for it: `session.timeout.ms=45000`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalance_setting: Option<String>,
    /// How often a member gave up because its coordinator refused it for good, by the name of the error.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub gave_up: BTreeMap<String, u64>,
    /// What the group lacks if it has more work than it can do, as a sentence; absent otherwise, and in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overload: Option<String>,
    /// The longest time without getting further although records waited, which a setting or nothing explains.
    #[serde(default)]
    pub standstill_ns: Option<u64>,
    /// The timeout that decided how long that was: `session.timeout.ms=45000`; absent if none did.
    #[serde(default)]
    pub standstill_setting: Option<String>,
    /// What says how long a dead member is missed: `session.timeout.ms=45000`; absent if none was, and in older files.
    #[serde(default)]
    pub session: Option<String>,
    /// What `standstill_setting` and `session` name.
    #[serde(default)]
    pub causes: GroupCauses,
    /// Bytes a second that each broker gives to each member; absent without a quota, and in older files.
    #[serde(default)]
    pub quota: Option<u64>,
    /// From a record to the first reader of what the group wrote for it; absent if it writes nothing, or nobody read it.
    #[serde(default)]
    pub result_time: Option<Percentiles>,
}

/// What a consumer group waited for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupCauses {
    /// What [`GroupFigures::standstill_setting`] names.
    pub standstill: Vec<Cause>,
    /// What [`GroupFigures::session`] names.
    pub session: Option<Cause>,
}

/// A group in the run that is shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupTrack {
    /// Its name in the scenario.
    pub group: String,
    /// Its members by the name of their host; other fields index them.
    pub members: Vec<String>,
    /// Who owned each partition, by partition.
    pub partitions: Vec<OwnerLane>,
    /// Its rebalances, by start.
    pub rebalances: Vec<RebalanceBand>,
}

/// Who owned one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerLane {
    /// `payments/3`.
    pub partition: String,
    /// By start. Two may overlap: a member that does not know yet that it is none goes on.
    pub owners: Vec<OwnerInterval>,
}

/// A member owned a partition, as it saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerInterval {
    /// Index into [`GroupTrack::members`].
    pub member: u32,
    /// Generation or member epoch.
    pub epoch: i32,
    /// From.
    pub start_ns: u64,
    /// To.
    pub end_ns: u64,
    /// From when on the coordinator did not count it as a member any more.
    pub zombie_from_ns: Option<u64>,
}

/// One rebalance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebalanceBand {
    /// Generation or group epoch.
    pub epoch: i32,
    /// Why it began.
    pub why: String,
    /// From.
    pub start_ns: u64,
    /// To.
    pub end_ns: u64,
    /// Whether it came to its end; otherwise the next one, or the end of the run, cut it short.
    pub ended: bool,
}
