//! How many simulated seconds of a whole cluster fit into a second: `scenarios/steady.toml` (three brokers, a
//! controller, four producers, a consumer) in Tribunal's runtime on both of its networks, and beside it the same engine,
//! clients and rates on stock `turmoil::Sim` with a tick of 1 ms. At the file's load and at 50/s for each producer.
//!
//! One iteration is one simulated second, so criterion's `elem/s` is the speed. All arms are booted and under load
//! before the clock runs, and every sample must have acknowledged what its load asks for. The tick is stock's weakness and
//! its granularity: it sees nothing shorter, while Tribunal's clock counts nanoseconds.
//!
//! A shared machine changes its speed within a minute. So the arms take short turns, and `summary` compares their medians.
//! The best sample of each arm and the ratio go to standard error as a table, by wall time and, on Linux, by processor time,
//! which says more on a machine that does other things too.

#![expect(clippy::print_stderr, reason = "a bench reports to the person who runs it")]

use std::time::{Duration, Instant};

use criterion::{Bencher, BenchmarkId, Criterion, SamplingMode, Throughput};
use tribunal_bench::TURNS;
use tribunal_bench::simulated::Simulated;
use tribunal_bench::steady::{self, Arm, LOADS, Load};
use tribunal_bench::stock::Stock;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Network, RunSettings};

const SEED: u64 = 1;
/// Simulated seconds under load before the clock runs.
const WARM_UP: u64 = 5;
/// A cluster that has run for so many simulated seconds is booted afresh: what it records grows with its age, and few runs are longer.
const AGE_MAX: u64 = 60;
/// Share of the records due that must be acknowledged: arrivals are random, and some are in flight.
const ACKNOWLEDGED_SHARE_MIN: f64 = 0.8;
/// A shorter sample is never the best: it has a few records more or less by chance, and processor time is counted in ticks.
const SAMPLE_MIN: Duration = Duration::from_millis(50);

/// One arm, and its best sample so far in simulated seconds per second: by wall time, and by processor time.
struct Contender {
    name: &'static str,
    boot: fn(&Plan) -> Box<dyn Arm>,
    wall: f64,
    processor: f64,
    /// False if a filter left it out.
    has_run: bool,
}

impl Contender {
    fn new(name: &'static str, boot: fn(&Plan) -> Box<dyn Arm>) -> Contender {
        Contender { name, boot, wall: 0.0, processor: 0.0, has_run: false }
    }

    fn under_load(&self, plan: &Plan) -> Box<dyn Arm> {
        let mut arm = (self.boot)(plan);
        arm.run(WARM_UP);
        arm
    }

    /// Samples follow each other on one cluster. With a boot for each, criterion would leave stock turmoil a second or two to measure.
    fn turn(&mut self, plan: &Plan) -> impl FnMut(&mut Bencher<'_>) {
        let (mut cluster, mut age) = (None, 0);
        move |bencher| {
            bencher.iter_custom(|seconds| {
                if age >= AGE_MAX {
                    (cluster, age) = (None, 0);
                }
                age += seconds;
                let arm = cluster.get_or_insert_with(|| self.under_load(plan));
                self.sample(plan, arm.as_mut(), seconds)
            });
        }
    }

    fn sample(&mut self, plan: &Plan, arm: &mut dyn Arm, seconds: u64) -> Duration {
        let name = self.name;
        let (acknowledged, consumed) = (arm.acknowledged(), arm.consumed());
        let (start, worked) = (Instant::now(), processor_time());
        arm.run(seconds);
        let (time, worked) = (start.elapsed(), processor_time().saturating_sub(worked));
        let due = steady::records_per_second(plan) * rounded(seconds);
        let enough = due * ACKNOWLEDGED_SHARE_MIN - 3.0 * due.sqrt();
        let (acknowledged, consumed) = (arm.acknowledged() - acknowledged, arm.consumed() - consumed);
        assert!(rounded(acknowledged) >= enough, "{name}: {acknowledged} of {due} records acknowledged");
        assert!(rounded(consumed) >= enough, "{name}: {consumed} of {due} records consumed");
        self.has_run = true;
        if time >= SAMPLE_MIN {
            self.wall = self.wall.max(speed(seconds, time));
            self.processor = self.processor.max(speed(seconds, worked));
        }
        time
    }
}

/// Measures stock turmoil and Tribunal in turns.
fn take_turns(criterion: &mut Criterion, load: Load) -> [Contender; 3] {
    let plan = steady::plan(load);
    let mut contenders = [
        Contender::new("stock_turmoil_1ms", |plan| Box::new(Stock::boot(plan, SEED))),
        Contender::new("tribunal", |plan| Box::new(Simulated::boot(plan, SEED))),
        Contender::new("tribunal_direct", |plan| {
            let run = RunSettings { network: Network::Direct, ..plan.run.clone() };
            Box::new(Simulated::boot(&Plan { run, ..plan.clone() }, SEED))
        }),
    ];
    let mut group = criterion.benchmark_group(format!("cluster_steady/{}", load.name));
    group
        .sampling_mode(SamplingMode::Flat)
        .sample_size(10)
        .nresamples(10_000)
        .throughput(Throughput::Elements(1));
    for turn in 1..=TURNS {
        for contender in &mut contenders {
            group.bench_function(BenchmarkId::new(contender.name, turn), contender.turn(&plan));
        }
    }
    group.finish();
    contenders
}

/// Simulated seconds per second; 0 if the time is unknown.
fn speed(seconds: u64, time: Duration) -> f64 {
    if time.is_zero() { 0.0 } else { rounded(seconds) / time.as_secs_f64() }
}

/// Time this thread has had a processor; zero where the system does not tell.
fn processor_time() -> Duration {
    let told = std::fs::read_to_string("/proc/thread-self/schedstat").ok();
    let nanos = told.and_then(|text| text.split_whitespace().next()?.parse().ok());
    Duration::from_nanos(nanos.unwrap_or(0))
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn rounded(count: u64) -> f64 {
    count as f64
}

fn main() {
    let mut criterion = Criterion::default()
        .warm_up_time(Duration::from_secs(1))
        .measurement_time(Duration::from_secs(3))
        .configure_from_args();
    // One second, as a test runs it, measures nothing.
    let is_test = std::env::args().any(|argument| argument == "--test");
    let mut rows = String::new();
    for load in LOADS {
        let [stock, ours, direct] = take_turns(&mut criterion, load);
        if is_test || !stock.has_run || !ours.has_run {
            continue;
        }
        if stock.wall == 0.0 || ours.wall == 0.0 {
            eprintln!(
                "{}: no best sample, because none took {SAMPLE_MIN:?}; raise --measurement-time",
                load.name
            );
            continue;
        }
        for Contender { name, wall, processor, .. } in
            [&stock, &ours, &direct].into_iter().filter(|one| one.wall > 0.0)
        {
            let (by_wall, by_processor) = (wall / stock.wall, processor / stock.processor);
            rows.push_str(&format!(
                "| {} | {name} | {wall:.0} | {by_wall:.1} | {processor:.0} | {by_processor:.1} |\n",
                load.name
            ));
        }
    }
    if !rows.is_empty() {
        eprintln!(
            "| load | runtime | simulated s per wall-clock s | ratio to stock | simulated s per CPU s | ratio to stock |\n\
             |---|---|---|---|---|---|\n{rows}"
        );
    }
    criterion.final_summary();
}
