//! The figures of one run that a cluster and a simulation both have.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_results::artifact::{BesideFigure, Spread, Unit};
use tribunal_scenario::Plan;
use tribunal_sim::campaign::End;
use tribunal_sim::judge::measure::{Latencies, Throughput};
use tribunal_sim::judge::promise::Verdict;

use crate::nanos;
use crate::verify::how_checked;

/// A percentile needs so many samples above it.
const ABOVE_MIN: u64 = 10;

/// One time that a fault fired.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fired {
    /// Indexes into the plan's faults, and into that fault's injections.
    pub(crate) fault: usize,
    pub(crate) injection: usize,
    /// When it began, from the start of the load.
    pub(crate) at: Duration,
    pub(crate) lasted: Duration,
    /// Whether it ended before the load did.
    pub(crate) has_ended: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Sample {
    /// Records per second.
    pub(crate) rate: u64,
    /// The p50, p99 and p99.9 outside faults.
    pub(crate) produce: [Option<u64>; 3],
    end_to_end: [Option<u64>; 3],
    lost: Option<u64>,
    /// The longest outage and the longest duration of each fault, by the name of that figure.
    of_faults: BTreeMap<String, u64>,
    pub(super) verdicts: BTreeSet<String>,
}

fn percentiles(all: &Latencies) -> [Option<u64>; 3] {
    let known = |hundredths: u16| all.samples() * u64::from(10_000 - hundredths) >= ABOVE_MIN * 10_000;
    [5_000, 9_900, 9_990].map(|hundredths| known(hundredths).then(|| all.nanos_at(hundredths)))
}

/// The name of a fault, without the number of a firing.
fn written(fault: &str) -> &str {
    fault.split_once(" #").map_or(fault, |(name, _)| name)
}

impl Sample {
    /// `None` if the run did not come to its end.
    pub(crate) fn of(plan: &Plan, end: &End, firings: &[Fired]) -> Option<Sample> {
        let End::Judged { summary, figures, .. } = end else { return None };
        let mut of_faults: BTreeMap<String, u64> = BTreeMap::new();
        let outages = figures.outage_by_fault.iter().filter(|(fault, _)| !fault.is_empty());
        let outages = outages.map(|(fault, time)| (format!("outage of {}", written(fault)), *time));
        let durations = firings.iter().filter(|one| one.has_ended).filter_map(|one| {
            let fault = &plan.faults[one.fault];
            let injection = &fault.injections[one.injection];
            let is_open = injection.duration.is_none() && injection.action.ends_by_itself();
            is_open.then(|| (format!("duration of {}", written(&fault.name)), one.lasted))
        });
        for (name, time) in outages.chain(durations) {
            let longest = of_faults.entry(name).or_default();
            *longest = nanos(time).max(*longest);
        }
        let observable = summary.judged.iter().filter(|one| how_checked(one.guarantee).is_some());
        let verdicts = observable.filter_map(|one| {
            let word = match one.verdict {
                Verdict::Held | Verdict::NotTested { .. } => return None,
                Verdict::Broken => "broken",
                Verdict::Allowed(_) => "allowed",
                Verdict::Undecided { .. } => "undecided",
            };
            Some(format!("{} {word}", one.guarantee))
        });
        let of_loss = summary.judged(tribunal_scenario::Guarantee::NoAckedRecordLost);
        let is_known = of_loss
            .is_some_and(|it| !matches!(it.verdict, Verdict::Undecided { .. } | Verdict::NotTested { .. }));
        summary.abandoned.is_none().then(|| Sample {
            rate: figures.throughput.values().map(Throughput::records_per_second).sum(),
            produce: percentiles(&figures.latency.outside_faults),
            end_to_end: figures.end_to_end.values().map(percentiles).max().unwrap_or_default(),
            lost: is_known.then_some(figures.lost),
            of_faults,
            verdicts: verdicts.collect(),
        })
    }
}

/// The figures that either side has, over its runs.
pub(super) fn compare(measured: &[&Sample], simulated: &[&Sample]) -> Vec<BesideFigure> {
    let figure = |name: &str, unit, value: &dyn Fn(&Sample) -> Option<u64>| {
        let [measured, simulated] =
            [measured, simulated].map(|side| Spread::of(side.iter().filter_map(|run| value(run)).collect()));
        BesideFigure { name: name.to_owned(), unit, measured, simulated }
    };
    let mut all = vec![figure("throughput", Unit::PerSecond, &|run| Some(run.rate))];
    for (index, name) in ["produce p50", "produce p99", "produce p99.9"].into_iter().enumerate() {
        all.push(figure(name, Unit::Nanoseconds, &|run| run.produce[index]));
    }
    for (index, name) in ["end-to-end p50", "end-to-end p99"].into_iter().enumerate() {
        all.push(figure(name, Unit::Nanoseconds, &|run| run.end_to_end[index]));
    }
    let of_faults: BTreeSet<&String> =
        measured.iter().chain(simulated).flat_map(|run| run.of_faults.keys()).collect();
    all.extend(
        of_faults
            .iter()
            .map(|name| figure(name, Unit::Nanoseconds, &|run| run.of_faults.get(*name).copied())),
    );
    let lost = figure("lost records", Unit::Records, &|run| run.lost);
    all.extend((!of_faults.is_empty() || lost.measured.most + lost.simulated.most > 0).then_some(lost));
    all.retain(|one| one.measured.seeds + one.simulated.seeds > 0);
    all
}
