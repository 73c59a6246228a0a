//! Simulates what was measured, to show both sides and to calibrate the simulation.

pub mod calibrate;
mod sample;
mod twin;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

pub(crate) use sample::{Fired, Sample};
use toml::{Table, Value};
use tribunal_engine::driver::real::FileLimit;
use tribunal_results::artifact::Beside;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Plan, Scenario};
use tribunal_sim::campaign::{CampaignOptions, Pending, Shard, run_pending};
use tribunal_sim::run::{RunOutcome, run_for_campaign};
use twin::Size;

use crate::topics::TopicSettings;
use crate::{Interrupts, nanos};

/// The most records that are simulated for one variant.
pub const RECORDS_MAX: u64 = 1_000_000;
const SIZE: Size = Size { records: RECORDS_MAX as f64, bytes: 1e9, seeds: 5 };

/// What the simulation needs of a real run.
#[derive(Clone, Debug)]
pub(crate) struct RealRun {
    pub(crate) variant: usize,
    /// With the rate and the duration that it really had.
    pub(crate) plan: Plan,
    /// What the cluster reported of each topic.
    pub(crate) settings: Vec<TopicSettings>,
    pub(crate) firings: Vec<Fired>,
    pub(crate) sample: Sample,
}

/// The runs of a measurement, and the cluster on which they ran.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// The table `[cluster]` that describes it.
    pub(crate) cluster: Table,
    /// The number of cores of this machine, if the brokers run on it.
    pub(crate) local_cores: Option<u16>,
    /// Those that came to their end.
    pub(crate) runs: Vec<RealRun>,
}

/// Figures of hardware: keys of `[cluster]`.
#[derive(Clone, Debug, Default)]
pub struct Hardware(Table);

impl Hardware {
    /// Reads a file that `--calibrate` has written.
    ///
    /// # Errors
    /// It cannot be read, or is no such file.
    pub fn read(path: &Path) -> Result<Hardware, String> {
        let named = |problem: &dyn std::fmt::Display| format!("--profile {}: {problem}", path.display());
        let text = FileLimit::SETTINGS.read_text(path).map_err(|error| named(&error))?;
        let mut file: Table = text.parse().map_err(|error: toml::de::Error| named(&error.message()))?;
        let Some(Value::Table(cluster)) = file.remove("cluster") else {
            return Err(named(&"it has no table [cluster]. Write it with --calibrate"));
        };
        let mut draft = Draft::from(toml::toml! {
            format = 1
            name = "Profile"
            run.duration = "1s"
            topic.t.replication = 1
            producer.p = { topic = "t", rate = "1/s" }
        });
        draft.set(&["cluster"], cluster.clone());
        tribunal_scenario::parse("profile", &draft.to_string())
            .map_err(|problems| named(&first_error(&problems)))?;
        Ok(Hardware(cluster))
    }
}

fn first_error(problems: &tribunal_scenario::Diagnostics) -> &str {
    let first = problems.problems.iter().find(|one| one.severity == tribunal_scenario::Severity::Error);
    first.map_or("", |one| &one.message)
}

/// Runs simulations until the user interrupts.
#[derive(Clone, Copy)]
pub struct Simulator<'a> {
    /// The scenario that was measured.
    pub scenario: &'a Scenario,
    /// What came of that.
    pub observed: &'a Observed,
    /// Threads.
    pub jobs: usize,
    /// No run begins after one of these.
    pub interrupts: &'a Interrupts,
}

impl Simulator<'_> {
    /// Both sides of every variant that was measured.
    #[must_use]
    pub fn beside(self, hardware: &Hardware) -> Vec<Beside> {
        let variants: BTreeSet<usize> = self.observed.runs.iter().map(|run| run.variant).collect();
        variants.into_iter().map(|variant| self.of_variant(variant, &hardware.0, SIZE)).collect()
    }

    fn runs_of(&self, variant: usize) -> impl Iterator<Item = &RealRun> {
        self.observed.runs.iter().filter(move |run| run.variant == variant)
    }

    fn of_variant(self, variant: usize, hardware: &Table, size: Size) -> Beside {
        let label = self.scenario.variants[variant].label.clone();
        let (twin, simulated) = match self.simulate(variant, hardware, size) {
            Ok(both) => both,
            Err(why) => return Beside { variant: label, not_simulated: Some(why), ..Beside::default() },
        };
        let [measured, simulated]: [Vec<&Sample>; 2] =
            [self.runs_of(variant).map(|run| &run.sample).collect(), simulated.iter().collect()];
        let verdicts = |side: &[&Sample]| {
            side.iter().flat_map(|run| run.verdicts.clone()).collect::<BTreeSet<_>>().into_iter().collect()
        };
        let cluster = &twin.variants[0].cluster;
        Beside {
            variant: label,
            not_simulated: None,
            seeds: simulated.len() as u64,
            duration_ns: nanos(twin.run.duration),
            has_own_hardware: cluster.cpu != cluster.profile.cpu,
            figures: sample::compare(&measured, &simulated),
            measured_verdicts: verdicts(&measured),
            simulated_verdicts: verdicts(&simulated),
        }
    }

    /// The twin of a variant's first run, and at least one run of it.
    fn simulate(
        self,
        variant: usize,
        hardware: &Table,
        size: Size,
    ) -> Result<(Scenario, Vec<Sample>), String> {
        let real = self.runs_of(variant).next().ok_or("its load did not come to its end")?;
        let mut twin = twin::scenario(self.scenario, real, &self.observed.cluster, hardware)?;
        let seeds = twin::shorten(&mut twin, real, size)?;
        let samples = self.samples(&twin, SeedSet::Range(1, seeds));
        match samples.is_empty() {
            true if self.interrupts.count() > 0 => Err("it was interrupted".to_owned()),
            true => Err("the simulated cluster did not come to the end of the load".to_owned()),
            false => Ok((twin, samples)),
        }
    }

    fn samples(self, twin: &Scenario, seeds: SeedSet) -> Vec<Sample> {
        let options = CampaignOptions { seeds, variants: vec![0], jobs: self.jobs };
        let (stop, fired) = (AtomicBool::new(self.interrupts.count() > 0), Mutex::new(BTreeMap::new()));
        let runner = |plan: &Plan, seed: u64| {
            let run = run_for_campaign(plan, seed);
            fired.lock().unwrap_or_else(std::sync::PoisonError::into_inner).insert(seed, firings(plan, &run));
            stop.store(self.interrupts.count() > 0, Ordering::Relaxed);
            run
        };
        let mut ends = Vec::new();
        let all = Pending::of(Shard::WHOLE, &options, &[]);
        run_pending(twin, &options, all, &runner, &|_| {}, &stop, &mut |ended| ends.push(ended));
        let fired = fired.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
        let sample = |ended: &tribunal_sim::campaign::Ended| {
            Sample::of(&twin.variants[0], &ended.end, fired.get(&(ended.run as u64 + 1))?)
        };
        ends.iter().filter_map(sample).collect()
    }
}

fn firings(plan: &Plan, run: &RunOutcome) -> Vec<Fired> {
    let (start, end) = run.load();
    let end = end.min(start.after(plan.run.duration));
    let fired = run.faults.iter().filter_map(|record| {
        let (began, ended) = (record.began?, record.ended.unwrap_or(end));
        Some(Fired {
            fault: plan.faults.iter().position(|fault| fault.name == record.name)?,
            injection: record.injection,
            at: began.since(start),
            lasted: ended.since(began),
            has_ended: ended < end,
        })
    });
    fired.collect()
}
