//! The limits of the commands, and the table of all limits that `explain` and the manual show.

use tribunal_engine::driver::real::FileLimit;
use tribunal_reports::REPORT_BYTES_MAX;
use tribunal_serve::ClusterPlan;

use crate::campaign::{ALERT_RUNS_MAX, Shard};
use crate::scenario;
use crate::scenario::limits::Limit;

/// A `report.html` or a `run.json`. Most are below one megabyte.
pub(super) const REPORT: FileLimit = FileLimit { kind: "a report", bytes: REPORT_BYTES_MAX, streams: true };
/// A file of Prometheus rules.
pub(super) const ALERT_RULES: FileLimit = FileLimit { kind: "a rule file", bytes: 1 << 20, streams: false };
/// The file of a shard. A run takes a few kilobytes.
pub(super) const SHARD: FileLimit = FileLimit { kind: "a shard file", bytes: 64 << 30, streams: false };
/// One gzip member of it, which is read as a whole: one run, or all runs if the file was compressed again.
pub(super) const SHARD_MEMBER: FileLimit =
    FileLimit { kind: "one unpacked gzip member of a shard file", bytes: REPORT_BYTES_MAX, streams: false };
/// Levels of subdirectories in which `merge` looks for shard files.
pub(super) const SHARD_DEPTH_MAX: usize = 8;

/// Every limit.
#[must_use]
pub fn all() -> Vec<Limit> {
    let limit = |what, max: &dyn ToString| Limit::new(what, max, &[], &[]);
    let mut all = scenario::limits::all();
    all.extend([
        limit("Size of a settings file for `trial`, `new` or `serve`", &FileLimit::SETTINGS.size()),
        limit("Nesting depth of a YAML file", &tribunal_settings::YAML_DEPTH_MAX),
        limit(
            "Size to which the aliases of a YAML file expand",
            &format!("{} MiB", tribunal_settings::YAML_BYTES_MAX >> 20),
        ),
        limit("Size of a rule file for `--alerts`", &ALERT_RULES.size()),
        limit("Rules in all such files", &tribunal_alerts::RULES_MAX),
        limit("Runs of each variant on which they are evaluated", &ALERT_RUNS_MAX),
        limit("Size of a report or `run.json`, also unpacked", &REPORT.size()),
        limit("Size of a shard file", &SHARD.size()),
        limit("Size of an input file of `try`", &tribunal_try::INPUT_FILE.size()),
        limit("Records that `try` sends", &tribunal_try::RECORDS_MAX),
        limit("Instances of an application under `try`", &crate::served::INSTANCES_MAX),
        limit("Unpacked size of one run in a shard file, or of a recompressed file", &SHARD_MEMBER.size()),
        limit("Shards of a campaign", &Shard::MAX),
        limit("Worlds of a swarm", &scenario::seeds::SEEDS_MAX),
        limit("Levels of subdirectories that `merge` searches", &SHARD_DEPTH_MAX),
        limit("Brokers that one `serve` process runs", &ClusterPlan::BROKERS_MAX),
        limit(
            "Size of `meta.properties` and other identity files of a data directory",
            &FileLimit::IDENTITY.size(),
        ),
    ]);
    all
}
