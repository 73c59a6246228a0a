//! The processor time and the memory of one run.
//!
//! The factors are a least-squares fit to the lessons, `bench/large.toml` and `bench/production.toml`, in a release build on an AMD EPYC.
//! `bench/figures.py estimates` compares the estimates with measurements.

use std::time::Duration;

use tribunal_scenario::Plan;
use tribunal_scenario::plan::Network;

use super::work::Work;

/// How much more a request costs on the turmoil network.
const TURMOIL: f64 = 2.45;
/// With many partitions their state leaves the processor's caches, and everything costs up to so much more.
const BEYOND_CACHES: f64 = 1.25;
/// With so many, half of that.
const PARTITIONS_IN_CACHES: f64 = 100.0;
/// So many bytes of the logs are not compressed, and are kept for the checkers.
const PLAIN_BYTES_MAX: f64 = 64.0 * 1024.0 * 1024.0;

/// Records, processor time and bytes of memory of one run, with all its sites.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "all are positive, and saturate")]
pub(super) fn of_run(plan: &Plan) -> (u64, Duration, u64) {
    let work = Work::of(plan);
    (
        work.records as u64,
        Duration::from_micros(microseconds(&work, plan.run.network) as u64),
        memory(&work) as u64,
    )
}

fn microseconds(work: &Work, network: Network) -> f64 {
    let content = 3.0 * work.records + 210.0 * work.results + 2.8 * work.deliveries + 0.023 * work.bytes;
    let start = 3_000.0 * work.nodes + 500.0 * work.partitions;
    let busy = 5.2 * work.appends + 24.0 * work.fetches + 6.0 * work.commits + 310.0 * work.transactions;
    let idle = 120.0 * work.node_wakeups + 80.0 * work.reader_wakeups;
    let requests = (busy + idle) * if network == Network::Turmoil { TURMOIL } else { 1.0 };
    let misses = BEYOND_CACHES * work.partitions / (work.partitions + PARTITIONS_IN_CACHES);
    (content + start + requests) * (1.0 + misses)
}

fn memory(work: &Work) -> f64 {
    let start = 71e6 + 70e3 * work.partitions;
    let logs = 0.55 * work.kept_bytes + 2.15 * work.bytes.min(PLAIN_BYTES_MAX);
    let records = 200.0 * work.records + 300.0 * work.results + 88.0 * work.deliveries;
    let requests = 170.0 * work.appends + 810.0 * work.commits + 5_700.0 * work.transactions;
    start + logs + records + requests
}
