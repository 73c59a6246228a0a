//! What settings carry and what a write waits for, in virtual time: `settings.toml` at rising load.
//!
//! Each load is a campaign of its own, with the settings that still carried the load before. Figures are a function of the
//! program, the scenario and the seeds: the same on every machine.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};

use tribunal_engine::time::Duration;
use tribunal_results::{LOAD_PERCENTILES, LoadCurve, LoadPoint, LoadTest, format};
use tribunal_scenario::plan::ClusterPlan;
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::units::Rate;
use tribunal_scenario::{Plan, Scenario};
use tribunal_sim::campaign::{self, CampaignOptions};
use tribunal_sim::judge::measure::Latencies;
use tribunal_sim::run::{self, RunOptions, RunOutcome};

use crate::table;

/// The scenario. Its rate and its duration are set anew for each load.
const SCENARIO: &str = include_str!("../settings.toml");
/// How the axes of the matrix are called in tables: by Kafka's names where they have one.
const NAMES: [(&str, &str); 2] = [("batch", "batch.size"), ("linger", "linger.ms")];
/// The first axes tell the lines of a chart apart.
const AXES_OF_LINES: usize = 2;

/// How much is run.
#[derive(Clone, Debug)]
pub struct Effort {
    /// Records a second, ascending. Latencies are compared at the first.
    pub loads: Vec<u64>,
    /// How long the first load lasts: its latencies need many records.
    pub first: Duration,
    /// How long each of the others lasts.
    pub others: Duration,
    /// The seeds, of which all figures are made together.
    pub seeds: SeedSet,
    /// Every how many-th combination of settings runs.
    pub step: usize,
}

impl Effort {
    /// All settings, up to more than most of them carry.
    #[must_use]
    pub fn whole(seeds: SeedSet) -> Effort {
        let loads = (0..8).map(|doubled| 1_000 << doubled).collect();
        Effort { loads, first: Duration::from_secs(40), others: Duration::from_secs(1), seeds, step: 1 }
    }

    /// Some settings at two loads: enough to see that figures have changed.
    #[must_use]
    pub fn small() -> Effort {
        let half = Duration::from_millis(500);
        Effort { loads: vec![1_000, 4_000], first: half, others: half, seeds: SeedSet::Range(1, 1), step: 5 }
    }
}

/// What the consumer of one variant got while the load lasted, over all seeds.
#[derive(Default)]
struct Reads {
    /// Records that were due in the second half of the load, when what is on its way is as much at the end as at the start.
    due: u64,
    /// Records that it got in that time.
    got: u64,
    /// From when a record was due until it had it.
    latencies: Latencies,
}

/// Runs the settings.
///
/// # Panics
/// If a run fails: our own bug.
#[must_use]
pub fn run(effort: &Effort) -> LoadTest {
    let (mut scenario, _) = tribunal_scenario::parse("settings.toml", SCENARIO)
        .unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
    let curve = |plan: &Plan| {
        let value = |axis: &tribunal_scenario::plan::Axis| plan.axis_values[&axis.name].clone();
        LoadCurve { values: scenario.axes.iter().map(value).collect(), points: Vec::new() }
    };
    let mut curves: Vec<LoadCurve> = scenario.variants.iter().map(curve).collect();
    for load in &effort.loads {
        let variants = (0..curves.len()).step_by(effort.step);
        let carried = |variant: &usize| !curves[*variant].points.iter().any(LoadPoint::is_too_much);
        let variants: Vec<usize> = variants.filter(carried).collect();
        let duration = if Some(load) == effort.loads.first() { effort.first } else { effort.others };
        for plan in &mut scenario.variants {
            plan.run.duration = duration;
            plan.producers[0].rate = Rate { records: *load, per: Duration::from_secs(1) };
        }
        for (variant, point) in points(&scenario, variants, &effort.seeds, *load) {
            curves[variant].points.push(point);
        }
    }
    curves.retain(|curve| !curve.points.is_empty());
    let name = |axis: &tribunal_scenario::plan::Axis| {
        let known = NAMES.iter().find(|(short, _)| *short == axis.name);
        known.map_or(axis.name.clone(), |(_, name)| (*name).to_owned())
    };
    LoadTest {
        title: scenario.name.clone(),
        load: format!(
            "One producer writes records of {} bytes to one partition, and one consumer reads them.",
            size(&scenario.variants[0])
        ),
        basis: basis(&scenario.variants[0].cluster),
        command: "cargo bench -p tribunal-bench --bench settings".to_owned(),
        settings: scenario.axes.iter().map(name).collect(),
        settings_of_lines: AXES_OF_LINES,
        quiet: effort.loads[0],
        curves,
    }
}

/// `1024`, or `200 to 2048`.
fn size(plan: &Plan) -> String {
    let size = plan.producers[0].value_size;
    if size.min == size.max { size.min.to_string() } else { format!("{} to {}", size.min, size.max) }
}

/// One load, with these variants.
fn points(
    scenario: &Scenario,
    variants: Vec<usize>,
    seeds: &SeedSet,
    offered: u64,
) -> Vec<(usize, LoadPoint)> {
    let reads: Mutex<BTreeMap<String, Reads>> = Mutex::default();
    let runner = |plan: &Plan, seed: u64| {
        let outcome = run::run(plan, seed, RunOptions::default());
        let mut reads = reads.lock().unwrap_or_else(PoisonError::into_inner);
        note_reads(&outcome, reads.entry(plan.label.clone()).or_default());
        outcome
    };
    let jobs = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let options = CampaignOptions { seeds: seeds.clone(), variants, jobs };
    let campaign = campaign::run(scenario, &options, &runner, &|_| (), &AtomicBool::new(false));
    if let Some((variant, seed, text)) = campaign.failures().next() {
        panic!("{}, seed {seed}: {text}", scenario.variants[variant].label);
    }
    let reads = reads.into_inner().unwrap_or_else(PoisonError::into_inner);
    let point = |result: &campaign::VariantResult| {
        let plan = &scenario.variants[result.variant];
        let (writes, reads) = (&result.totals.latency.all, &reads[&plan.label]);
        let point = LoadPoint {
            offered,
            // Arrivals are random: what counts is the share that came through.
            carried: offered * reads.got / reads.due.max(1),
            samples: writes.samples(),
            write_ns: LOAD_PERCENTILES.map(|(hundredths, _)| writes.nanos_at(hundredths)),
            read_p99_ns: reads.latencies.nanos_at(9_900),
        };
        (result.variant, point)
    };
    campaign.variants.iter().map(point).collect()
}

/// What the consumer got while the load lasted.
fn note_reads(outcome: &RunOutcome, reads: &mut Reads) {
    let (start, end) = outcome.load();
    let second_half = start.after(end.since(start) / 2)..end;
    let sends = &outcome.history.sends;
    let due = outcome.history.load_sends().filter(|(_, send)| second_half.contains(&send.intended));
    reads.due += due.count() as u64;
    let started = outcome.history.load_sends().filter_map(|(_, send)| send.completed).min();
    let given = outcome.history.readers.iter().flat_map(|reader| &reader.reads);
    for read in given.filter(|read| read.at < end) {
        let Some(record) = read.record else { continue };
        let sent = usize::try_from(record.sequence).ok();
        let sent = sent.and_then(|place| sends.get(record.producer as usize)?.get(place));
        reads.got += u64::from(second_half.contains(&read.at));
        let due = sent.expect("what is read was sent").intended;
        // Until its first answer the producer starts: it connects and waits for its id.
        if Some(due) >= started {
            reads.latencies.record(read.at.since(due));
        }
    }
}

/// The cost model, in words.
fn basis(cluster: &ClusterPlan) -> Vec<String> {
    let nanos = |nanos: u64| tribunal_scenario::units::show(Duration::from_nanos(nanos));
    let megabytes = |bytes: u64| format!("{} MB/s", format::count(bytes / 1_000_000));
    vec![
        format!(
            "The machines are simulated: profile {}, {}.",
            cluster.profile.name, cluster.profile.description
        ),
        format!(
            "Network: one-way latency is {}; a machine sends up to {}.",
            cluster.network.latency.to_string().replace("..", " to "),
            megabytes(cluster.network.bandwidth)
        ),
        format!(
            "Disk: an fsync takes {}; write throughput is up to {}.",
            cluster.disk.fsync,
            megabytes(cluster.disk.bandwidth)
        ),
        format!(
            "CPU: a request costs a broker {}, plus {} per KiB; requests queue for the CPU. Clients use no CPU time.",
            nanos(cluster.cpu.nanos_per_request),
            nanos(cluster.cpu.nanos_per_kib)
        ),
        "Compare the figures with each other, not with a cluster of your own.".to_owned(),
    ]
}

/// The table for a terminal.
#[must_use]
pub fn text(test: &LoadTest) -> String {
    let percentiles = LOAD_PERCENTILES.iter().map(|(_, name)| (*name).to_owned());
    let head = test.settings.iter().cloned().chain(["max/s".to_owned()]).chain(percentiles);
    let mut rows = vec![head.chain(["read p99".to_owned()]).collect()];
    for curve in &test.curves {
        let (most, is_end) = curve.most();
        let most = format!("{}{}", if is_end { "" } else { "> " }, format::rate(most).trim_end_matches("/s"));
        let mut row: Vec<String> = curve.values.iter().cloned().chain([most]).collect();
        if let Some(point) = curve.at(test.quiet) {
            let latencies = point.write_ns.iter().chain([&point.read_p99_ns]);
            let told =
                |value: &u64| if point.is_too_much() { "-".to_owned() } else { format::duration(*value) };
            row.extend(latencies.map(told));
        }
        rows.push(row);
    }
    format!(
        "{}\n{}\n\n{}\n\
         max/s: the highest throughput, in records per second that reach the consumer.\n\
         p50 to p99.99: produce latency at {} records per second, from the scheduled send time to the acknowledgment.\n\
         read p99: end-to-end latency at that rate. \"-\": the settings cannot sustain that rate.\n\n{}\n",
        test.title,
        test.load,
        table::aligned(&rows, test.settings.len()),
        format::count(test.quiet),
        test.basis.join("\n"),
    )
}

#[cfg(test)]
mod tests {
    use expect_test::expect_file;

    use super::{Effort, run, text};

    /// A change that is meant: `UPDATE_EXPECT=1 cargo test` writes the figures anew.
    #[test]
    fn the_figures_of_a_few_settings_are_what_they_were() {
        expect_file!["../settings.txt"].assert_eq(&text(&run(&Effort::small())));
    }
}
