//! The processor time and the memory of one run.
//!
//! The factors are a least-squares fit to the lessons, `bench/production.toml` and 30 generated scenarios, in a release build on the
//! reference machine (`speed`).
//! `bench/figures.py estimates` compares the estimates with measurements.

use std::time::Duration;

use tribunal_scenario::Plan;
use tribunal_scenario::plan::Network;

use super::work::Work;

/// How much more a request costs on the turmoil network.
const TURMOIL: f64 = 1.85;
/// With many partitions their state leaves the processor's caches, and everything costs up to so much more.
const BEYOND_CACHES: f64 = 1.56;
/// With so many, half of that.
const PARTITIONS_IN_CACHES: f64 = 36.0;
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
    let content = 3.4 * work.records + 290.0 * work.results + 0.9 * work.deliveries + 0.01 * work.bytes;
    let start = 7_000.0 * work.nodes + 41.0 * work.partitions;
    let batches = 11.6 * work.produces + 15.4 * work.appends + 20.5 * work.fetches;
    let busy = batches + 37.0 * work.commits + 435.0 * work.transactions;
    let idle = 63.0 * work.node_wakeups + 47.0 * work.reader_wakeups + 9.1 * work.node_seconds;
    let requests = (busy + idle) * if network == Network::Turmoil { TURMOIL } else { 1.0 };
    let misses = BEYOND_CACHES * work.partitions / (work.partitions + PARTITIONS_IN_CACHES);
    (content + start + requests) * (1.0 + misses)
}

fn memory(work: &Work) -> f64 {
    let start = 48e6 + 88e3 * work.partitions;
    let logs = 0.35 * work.kept_bytes + 1.95 * work.bytes.min(PLAIN_BYTES_MAX);
    let records = 320.0 * work.records + 280.0 * work.results + 270.0 * work.deliveries;
    let requests = 125.0 * work.appends + 1_280.0 * work.commits + 5_100.0 * work.transactions;
    start + logs + records + requests
}
