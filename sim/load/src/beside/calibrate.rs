//! Fits the hardware of the simulation to probes of a real cluster.
//!
//! Each figure has a probe whose time grows with it, about linearly. The figures are solved for one after the other, twice, with the
//! secant method. Pauses follow from the tail of one probe. Two loads that were not fitted then show how well the result predicts.

use std::fmt::Write as _;
use std::time::Duration;

use toml::{Table, Value, toml};
use tribunal_results::artifact::{Beside, Spread};
use tribunal_results::{beside, format};
use tribunal_scenario::Scenario;
use tribunal_scenario::limits::{CPU_COST_MAX, PAUSE_GAP_MIN, PAUSE_MAX};

use super::twin::Size;
use super::{Sample, Simulator};
use crate::generated::Generated;
use crate::topics::{MIN_INSYNC, REPLICATION};

/// How a file that `--calibrate` has written begins.
pub const HEAD: &str = "# Written by `tribunal bench --calibrate`";

/// The variants of `probes.toml`, in its order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Probe {
    ManyConnections,
    OneConnection,
    Acks1,
    AcksAll,
    Fsync,
    LargeBatches,
    SteadyLoad,
    FullLoad,
}

/// The variant that a cluster may refuse, because it sets `flush.messages`.
pub const OPTIONAL: usize = Probe::Fsync as usize;

const FLUSH: &str = "flush.messages";
const WARM_UP: Duration = Duration::from_secs(1);
const OF_A_STEP: Size = Size { records: 20_000.0, bytes: 1e8, seeds: 1 };
const OF_A_PREDICTION: Size = Size { records: 200_000.0, bytes: 2e8, seeds: 3 };
const PASSES: usize = 2;
const STEPS_MAX: usize = 4;
/// A figure is solved when its probe is within this share of the measurement.
const TOLERANCE: f64 = 0.03;
/// The probe with many connections cannot keep more cores busy.
const CORES_MAX: f64 = 16.0;
/// The p99.9 of the tail's probe needs 10 000 records.
const TAIL_DURATION: Duration = Duration::from_secs(40);
/// One-way latencies and the time of an fsync, in nanoseconds.
const LATENCIES: (f64, f64) = (2e3, 5e8);

/// The scenario whose variants are the probes.
#[must_use]
pub fn probes(brokers: usize) -> Generated {
    let (partitions, replication) = (2 * brokers, brokers.min(3));
    let text = format!(
        "{}\n[cluster]\nbrokers = {}\n\n[topic.probe]\npartitions = {partitions}\nreplication = {replication}\nconfig = {{ \"min.insync.replicas\" = {} }}\n",
        include_str!("probes.toml"),
        brokers.clamp(3, 99),
        (replication - 1).max(1)
    );
    Generated { text, warm_up: Some(WARM_UP), chosen: vec![MIN_INSYNC, REPLICATION], ..Generated::default() }
}

/// Gives the probe of the tail the time that it needs.
pub fn lengthen(probes: &mut Scenario) {
    let tail = &mut probes.variants[Probe::AcksAll as usize].run.duration;
    *tail = TAIL_DURATION.max(*tail);
}

/// The figures of the hardware. Times are in nanoseconds.
#[derive(Clone, Copy, Debug)]
struct Figures {
    per_request: f64,
    per_kib: f64,
    cores: f64,
    is_shared: bool,
    client_latency: f64,
    latency: f64,
    fsync: Option<f64>,
    /// The length of a pause, and the time between two.
    pauses: Option<(f64, f64)>,
}

/// A time with three significant digits.
fn time(nanos: f64) -> String {
    format::duration(nanos.max(1.0) as u64).replace(format::THIN_SPACE, "")
}

/// From half of a time to one and a half times it.
fn around(nanos: f64) -> String {
    format!("{}..{}", time(nanos / 2.0), time(nanos * 1.5))
}

impl Figures {
    /// As keys of `[cluster]`. The probes cannot tell latency within a rack from that between racks.
    fn table(&self, racks: Option<&Value>) -> Table {
        let (latency, client_latency) = (around(self.latency), around(self.client_latency));
        let (cores, is_shared) = (self.cores as i64, self.is_shared);
        let [per_request, per_kib] = [self.per_request, self.per_kib].map(time);
        let mut cpu = toml! {
            cores = cores
            shared = is_shared
            per-request = per_request
            per-kib = per_kib
        };
        if let Some((length, gap)) = self.pauses {
            cpu.extend([
                ("pause".to_owned(), time(length).into()),
                ("pause-every".to_owned(), around(gap).into()),
            ]);
        }
        let mut table = Table::from_iter([
            ("latency".to_owned(), latency.clone().into()),
            ("client-latency".to_owned(), client_latency.into()),
        ]);
        if let Some(racks) = racks {
            table.extend([
                ("racks".to_owned(), racks.clone()),
                ("latency-between-racks".to_owned(), latency.into()),
            ]);
        }
        table.insert("cpu".to_owned(), cpu.into());
        table.extend(self.fsync.map(|fsync| {
            ("disk".to_owned(), Table::from_iter([("fsync".to_owned(), around(fsync).into())]).into())
        }));
        table
    }
}

/// A profile, and how well it predicts.
pub struct Calibration {
    hardware: Table,
    /// The two loads that were not fitted.
    pub predictions: Vec<Beside>,
    /// What it could not fit or measure.
    pub notes: Vec<String>,
}

impl Calibration {
    /// The file for `include`.
    #[must_use]
    pub fn file(&self, cluster_id: &str) -> String {
        let mut text = format!("{HEAD} for cluster {}.\n", tribunal_scenario::one_line(cluster_id));
        let rows = beside::table(&self.predictions, false).rows;
        let errors = rows
            .iter()
            .map(|row| format!("  {}: measured {}, simulated {}, {}", row[0], row[1], row[2], row[3]));
        let lines = ["Its errors on two loads that were not fitted:".to_owned()]
            .into_iter()
            .chain(errors)
            .chain(self.notes.iter().cloned());
        lines.for_each(|line| _ = writeln!(text, "# {}", line.replace(format::THIN_SPACE, " ")));
        format!("{text}\n{}", Table::from_iter([("cluster".to_owned(), self.hardware.clone().into())]))
    }
}

struct Fit<'a> {
    simulator: Simulator<'a>,
    figures: Figures,
}

impl Probe {
    /// What its figure raises: the median latency, or for an unlimited rate the nanoseconds per record.
    fn time(self, sample: &Sample) -> Option<f64> {
        match self {
            Probe::Acks1 | Probe::AcksAll | Probe::Fsync => sample.produce[0].map(|nanos| nanos as f64),
            _ => (sample.rate > 0).then(|| 1e9 / sample.rate as f64),
        }
    }
}

impl Fit<'_> {
    /// The median of a figure over the real runs of a probe.
    fn measured(&self, probe: Probe, figure: impl Fn(&Sample) -> Option<f64>) -> Option<f64> {
        let values = self.simulator.runs_of(probe as usize).filter_map(|run| figure(&run.sample));
        Some(Spread::of(values.map(|value| value as u64).collect()))
            .filter(|all| all.seeds > 0)
            .map(|all| all.middle as f64)
    }

    fn hardware(&self) -> Table {
        self.figures.table(self.simulator.observed.cluster.get("racks"))
    }

    fn simulated(&self, probe: Probe) -> Result<Sample, String> {
        // A median needs fewer records than a rate.
        let size = if matches!(probe, Probe::Acks1 | Probe::AcksAll) {
            Size { records: 1_500.0, ..OF_A_STEP }
        } else {
            OF_A_STEP
        };
        Ok(self.simulator.simulate(probe as usize, &self.hardware(), size)?.1.swap_remove(0))
    }

    /// The simulated time of a probe, as a multiple of the measured one.
    fn ratio(&self, probe: Probe) -> Result<f64, String> {
        let name = &self.simulator.scenario.variants[probe as usize].label;
        let measured = self.measured(probe, |sample| probe.time(sample));
        let measured =
            measured.ok_or_else(|| format!("the cluster acknowledged too few records of {name}"))?;
        let simulated = probe.time(&self.simulated(probe).map_err(|why| format!("{name}: {why}"))?);
        Ok(simulated.ok_or_else(|| format!("the simulation acknowledged too few records of {name}"))?
            / measured.max(1.0))
    }

    /// Changes one figure until its probe takes as long as on the cluster, or the figure is at a limit.
    fn solve(
        &mut self,
        probe: Probe,
        (least, most): (f64, f64),
        figure: fn(&mut Figures) -> &mut f64,
    ) -> Result<(), String> {
        let mut before: Option<(f64, f64)> = None;
        for _ in 0..STEPS_MAX {
            let (value, ratio) = (*figure(&mut self.figures), self.ratio(probe)?);
            if (ratio - 1.0).abs() <= TOLERANCE {
                break;
            }
            let slope =
                before.map(|(other, its)| (ratio - its) / (value - other)).filter(|slope| *slope > 0.0);
            let next = slope.map_or(value / (ratio * ratio), |slope| value + (1.0 - ratio) / slope);
            let next = next.clamp(value / 20.0, value * 20.0).clamp(least, most);
            if (next / value - 1.0).abs() < 0.01 {
                break;
            }
            (before, *figure(&mut self.figures)) = (Some((value, ratio)), next);
        }
        Ok(())
    }

    fn pass(&mut self) -> Result<(), String> {
        let costs = (10.0, CPU_COST_MAX.as_nanos() as f64);
        self.solve(Probe::Acks1, LATENCIES, |figures| &mut figures.client_latency)?;
        if self.figures.is_shared {
            self.solve(Probe::ManyConnections, costs, |figures| &mut figures.per_request)?;
        } else {
            self.solve(Probe::OneConnection, costs, |figures| &mut figures.per_request)?;
            self.figures.cores =
                (self.figures.cores * self.ratio(Probe::ManyConnections)?).round().clamp(1.0, CORES_MAX);
        }
        self.solve(Probe::Acks1, LATENCIES, |figures| &mut figures.client_latency)?;
        if self.simulator.scenario.variants[0].topics[0].replication > 1 {
            self.solve(Probe::AcksAll, LATENCIES, |figures| &mut figures.latency)?;
        }
        self.solve(Probe::LargeBatches, costs, |figures| &mut figures.per_kib)
    }

    /// A write waits for each of its replicas. If each pauses for `length` once in `gap`, the share of writes that wait more than
    /// `x` is `replicas * (length - x) / gap`. The p99 and the p99.9 give both.
    fn pauses(&self) -> Result<Option<(f64, f64)>, String> {
        let [p50, p99, p99_9] = [0, 1, 2]
            .map(|index| self.measured(Probe::AcksAll, |sample| Some(sample.produce[index]? as f64)));
        let without = self.simulated(Probe::AcksAll)?.produce[1];
        let (Some(p50), Some(p99), Some(without)) = (p50, p99, without) else { return Ok(None) };
        if p99 < without as f64 * 1.2 {
            return Ok(None);
        }
        let (usual, rare) = (p99 - p50, p99_9.unwrap_or(2.0 * p99) - p50);
        let length = ((10.0 * rare - usual) / 9.0).max(1.2 * usual).min(PAUSE_MAX.as_nanos() as f64 * 0.99);
        let replicas = f64::from(self.simulator.scenario.variants[0].topics[0].replication);
        Ok(Some((
            length,
            (replicas * (length - usual) * 100.0)
                .max(10.0 * length)
                .max(2.1 * PAUSE_GAP_MIN.as_nanos() as f64),
        )))
    }
}

impl Simulator<'_> {
    /// Why the probe of `fsync` may not have flushed each record. A cluster can accept the setting and ignore it.
    fn why_not_flushed(self) -> Option<String> {
        let Some(run) = self.runs_of(OPTIONAL).next() else {
            return Some(format!("the cluster refuses {FLUSH}"));
        };
        match run.settings[0].value(FLUSH) {
            Some("1") => None,
            Some(other) => Some(format!(
                "the cluster gave the probe {FLUSH}={} in place of 1",
                tribunal_scenario::one_line(other)
            )),
            None => Some(run.settings[0].why_unknown(FLUSH)),
        }
    }

    /// Fits the hardware to the measured [`probes`].
    ///
    /// # Errors
    /// A probe is missing, or cannot be simulated.
    pub fn calibrate(self) -> Result<Calibration, String> {
        let is_missing = |variant: &usize| *variant != OPTIONAL && self.runs_of(*variant).next().is_none();
        if let Some(variant) = (0..self.scenario.variants.len()).find(is_missing) {
            return Err(format!("{} did not run to its end", self.scenario.variants[variant].label));
        }
        let local = self.observed.local_cores;
        let figures = Figures {
            per_request: 20e3,
            per_kib: 1e3,
            cores: local.map_or(1.0, f64::from),
            is_shared: local.is_some(),
            client_latency: 100e3,
            latency: 100e3,
            fsync: None,
            pauses: None,
        };
        let mut fit = Fit { simulator: self, figures };
        (0..PASSES).try_for_each(|_| fit.pass())?;
        let mut notes = vec!["The bandwidth of networks and disks is not measured. Whatever limited large batches counts as `per-kib`.".to_owned()];
        notes.extend(local.map(|cores| {
            format!(
                "The brokers have local addresses, so they share this machine's {}.",
                format::plural(cores.into(), "core")
            )
        }));
        if let Some(why) = self.why_not_flushed() {
            notes.push(format!("`fsync` is not measured, because {why}."));
        } else {
            fit.figures.fsync = Some(1e6);
            fit.solve(Probe::Fsync, LATENCIES, |figures| figures.fsync.get_or_insert_default())?;
        }
        fit.figures.pauses = fit.pauses()?;
        let hardware = fit.hardware();
        let predictions = [Probe::SteadyLoad, Probe::FullLoad]
            .map(|load| self.of_variant(load as usize, &hardware, OF_A_PREDICTION));
        match predictions.iter().find_map(|one| one.not_simulated.as_ref()) {
            Some(why) => Err(format!("a load could not be predicted: {why}")),
            None => Ok(Calibration { hardware, predictions: predictions.into(), notes }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Observed, RealRun};
    use super::*;
    use crate::Interrupts;
    use crate::tests::{denied, listed};

    /// Calibrates against a simulated cluster with this hardware.
    fn recovered(hidden: &Table, local_cores: Option<u16>) -> Calibration {
        let (scenario, _) = tribunal_scenario::parse("probes", &probes(3).text).unwrap();
        let run = |variant: usize| RealRun {
            variant,
            plan: scenario.variants[variant].clone(),
            settings: vec![listed(&[(FLUSH, "1")])],
            firings: Vec::new(),
            sample: Sample::default(),
        };
        let mut observed =
            Observed { cluster: toml! { brokers = 3 }, local_cores, runs: (0..8).map(run).collect() };
        let interrupts = Interrupts::default();
        for variant in 0..8 {
            let plan = &mut observed.runs[variant].plan;
            plan.run.duration =
                Duration::from_millis(if plan.producers[0].is_unlimited() { 500 } else { 3_000 });
            let twin =
                super::super::twin::scenario(&scenario, &observed.runs[variant], &observed.cluster, hidden)
                    .unwrap();
            let simulator =
                Simulator { scenario: &scenario, observed: &observed, jobs: 1, interrupts: &interrupts };
            observed.runs[variant].sample =
                simulator.samples(&twin, tribunal_scenario::seeds::SeedSet::Range(1, 1)).remove(0);
        }
        Simulator { scenario: &scenario, observed: &observed, jobs: 1, interrupts: &interrupts }
            .calibrate()
            .unwrap()
    }

    fn assert_predicts(calibration: &Calibration) {
        let file = calibration.file("hidden");
        for load in &calibration.predictions {
            for figure in
                load.figures.iter().filter(|one| ["throughput", "produce p50"].contains(&one.name.as_str()))
            {
                assert!(
                    figure.error_percent().unwrap().abs() <= 20,
                    "{}: {}\n{file}",
                    load.variant,
                    figure.name
                );
            }
        }
        let including = "format = 1\nname = 't'\ninclude = ['mine.toml']\nrun.duration = '1s'\ntopic.t = {}\nproducer.p = { topic = 't', rate = '5/s' }";
        let (scenario, _) = tribunal_scenario::parse_with("t", including, &|_| Ok(file.clone())).unwrap();
        assert!(scenario.variants[0].cluster.client_latency.is_some());
    }

    #[test]
    fn fsync_is_fitted_only_to_a_topic_that_flushes_each_record() {
        let (scenario, _) = tribunal_scenario::parse("probes", &probes(3).text).unwrap();
        let why = |settings: Option<_>| {
            let (plan, sample) = (scenario.variants[OPTIONAL].clone(), Sample::default());
            let run = settings.map(|own| RealRun {
                variant: OPTIONAL,
                plan,
                settings: vec![own],
                firings: Vec::new(),
                sample,
            });
            let observed = Observed { runs: run.into_iter().collect(), ..Observed::default() };
            Simulator {
                scenario: &scenario,
                observed: &observed,
                jobs: 1,
                interrupts: &Interrupts::default(),
            }
            .why_not_flushed()
        };
        assert_eq!(why(Some(listed(&[(FLUSH, "1")]))), None);
        assert_eq!(why(None).unwrap(), "the cluster refuses flush.messages");
        assert_eq!(
            why(Some(listed(&[(MIN_INSYNC, "2")]))).unwrap(),
            "the cluster has no setting flush.messages"
        );
        assert!(
            why(Some(listed(&[(FLUSH, "10000")]))).unwrap().contains("flush.messages=10000 in place of 1")
        );
        assert!(why(Some(denied())).unwrap().contains("needs DESCRIBE_CONFIGS"));
    }

    #[test]
    fn it_recovers_a_distant_cluster_with_hidden_figures() {
        let hidden = toml! {
            latency = { p50 = "1.2ms", p99 = "3ms" }
            client-latency = "2ms..3ms"
            cpu = { cores = 2, per-request = "700us", per-kib = "30us" }
            disk = { fsync = "6ms" }
        };
        let calibration = recovered(&hidden, None);
        assert_predicts(&calibration);
        assert_eq!(calibration.hardware["cpu"]["cores"].as_integer(), Some(2));
    }

    #[test]
    fn it_recovers_a_cluster_on_one_machine() {
        let hidden = toml! {
            latency = "100us..600us"
            cpu = { cores = 2, shared = true, per-request = "300us", per-kib = "20us" }
        };
        assert_predicts(&recovered(&hidden, Some(2)));
    }
}
