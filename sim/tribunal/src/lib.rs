//! Tests Kafka settings against failures in a simulated cluster, from your own Rust tests.
//!
//! ```
//! # fn leader_dies() {
//! tribunal::trial("acks").seeds(1..=3).expect_met();
//! # }
//! ```
//!
//! [`trial`] takes the name of a built-in scenario or the path of a file; [`Trial::of_text`] takes a scenario's text. The
//! same build, scenario and seed always give the same run, so a test that passed passes again.
//!
//! You can inspect the result of each variant:
//!
//! ```
//! use tribunal::{Guarantee, Outcome, trial};
//!
//! let outcome = trial("acks").seeds(1..=3).run()?;
//! let safe = outcome.variant("acks=all").expect("it is in the matrix");
//! assert_eq!(safe.outcome(Guarantee::NoAckedRecordLost), Some(Outcome::Held));
//! assert!(safe.figures().latency.outside_faults.p99_ns < 100_000_000);
//! # Ok::<(), tribunal::Diagnostics>(())
//! ```
//!
//! The `tribunal` command uses the same code, and its manual describes the scenario format.
//!
//! [`trial_of_topology`] and [`trial_of_function`] put your own code on trial.
//!
//! [`testing`] serves a cluster with faults to any Kafka client in your tests.
//!
//! Other parts of Tribunal can also be used on their own: [`client`], a producer, a consumer and an admin client for any
//! Kafka cluster; [`streams`], stream processing with the semantics of Kafka Streams; [`connect`], a Connect worker
//! for your own connectors; and [`simulation`], in which a protocol of your own runs on simulated machines.

mod library;
mod program;
pub mod testing;
mod version;

use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::{fs, io};

pub use program::{ProgramError, ProgramTrial, trial_of_function, trial_of_topology};
pub use tribunal_connect as connect;
pub use tribunal_engine::client;
use tribunal_reports::render;
pub use tribunal_results::artifact::{ExpectationStatus, Figures, Outcome, RunArtifact};
use tribunal_results::{artifact, headline};
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Diagnostic, Plan, Scenario};
pub use tribunal_scenario::{Diagnostics, Guarantee};
use tribunal_sim::campaign::verdict::{self, Exit};
use tribunal_sim::campaign::{self, CampaignOptions};
use tribunal_sim::judge::exhibit::replay_command;
use tribunal_sim::report;
use tribunal_sim::run::{self, RunOptions, RunOutcome};
pub use tribunal_streams as streams;

/// The deterministic runtime: hosts with simulated disks, clocks and a network between them, and what can break about
/// them. The example `protocol` puts a small replicated log on it.
pub mod simulation {
    pub use tribunal_engine::driver::{Clock, Network, Platform, Spawner, Work};
    pub use tribunal_engine::id::Endpoint;
    pub use tribunal_engine::rng::Rng;
    pub use tribunal_engine::storage::{Disk, DiskDone, DiskError, DiskFile, DiskOp, FileName};
    pub use tribunal_engine::time::{Instant, Now};
    pub use tribunal_runtime::{
        ClockSettings, CodecTime, CpuSettings, Direction, DiskFault, DiskFaultId, DiskScope, DiskSettings,
        FaultId, FileStatus, HostBuffers, HostId, HostSettings, HostStatus, Latency, LineSink, LinkTraffic,
        NetworkSettings, Paused, Pauses, PowerLoss, RuntimeSettings, SimClock, SimDisk, SimHandle,
        SimListener, SimNetwork, SimPlatform, SimSpawner, SimStream, Simulation, SlowLink, SocketBuffers,
        TraceKind, Usage, Wan,
    };
}

/// Puts a scenario on trial: a file, or one that comes with tribunal, by its name.
#[must_use]
pub fn trial(scenario: impl AsRef<Path>) -> Trial {
    Trial::new(library::find(scenario.as_ref()))
}

/// A scenario, and with which seeds it runs.
#[derive(Debug)]
pub struct Trial {
    scenario: Result<(Scenario, Vec<Diagnostic>), Diagnostics>,
    seeds: Option<SeedSet>,
    jobs: Option<usize>,
}

impl Trial {
    /// Puts the scenario on trial that is written in `text`; `name` is what messages call it.
    #[must_use]
    pub fn of_text(name: &str, text: &str) -> Trial {
        Trial::new(tribunal_scenario::parse(name, text))
    }

    fn new(scenario: Result<(Scenario, Vec<Diagnostic>), Diagnostics>) -> Trial {
        Trial { scenario, seeds: None, jobs: None }
    }

    /// Runs these seeds instead of the scenario's own. Each is another run: other latencies, other moments.
    #[must_use]
    pub fn seeds(self, seeds: RangeInclusive<u64>) -> Trial {
        Trial { seeds: Some(SeedSet::Range(*seeds.start(), *seeds.end())), ..self }
    }

    /// Runs so many seeds at the same time; one on each core unless given.
    #[must_use]
    pub fn jobs(self, jobs: usize) -> Trial {
        Trial { jobs: Some(jobs), ..self }
    }

    /// Runs every variant with every seed.
    ///
    /// # Errors
    /// Every problem of the scenario.
    pub fn run(self) -> Result<Judged, Diagnostics> {
        let (scenario, warnings) = self.scenario?;
        let runner = |plan: &Plan, seed| run::run(plan, seed, RunOptions::default());
        Ok(Judged::of(&scenario, &warnings, (self.seeds, self.jobs), &runner))
    }

    /// Runs it, and fails the test unless every expectation is met and every promise of the settings kept.
    ///
    /// # Panics
    /// With what went wrong, and where the report is that explains it and runs the case again.
    pub fn expect_met(self) {
        let judged = self.run().unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
        assert!(judged.is_met(), "{}", judged.explanation());
    }
}

/// What came of a trial.
#[derive(Debug)]
pub struct Judged {
    artifact: RunArtifact,
    exit: Exit,
    /// The command cannot replay its runs.
    is_of_program: bool,
}

impl Judged {
    #[expect(clippy::disallowed_methods, reason = "no result depends on the number of jobs")]
    fn of(
        scenario: &Scenario,
        warnings: &[Diagnostic],
        (seeds, jobs): (Option<SeedSet>, Option<usize>),
        runner: &(dyn Fn(&Plan, u64) -> RunOutcome + Sync),
    ) -> Judged {
        let jobs = jobs.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, NonZeroUsize::get));
        let mut options = CampaignOptions::of(scenario, jobs);
        options.seeds = seeds.unwrap_or(options.seeds);
        let campaign = campaign::run(scenario, &options, runner, &|_| (), &AtomicBool::new(false));
        let artifact = report::artifact(scenario, warnings, &campaign, version::VERSION);
        let exit = verdict::exit(scenario, &campaign, &artifact.expectations);
        Judged { artifact, exit, is_of_program: false }
    }

    /// Whether every expectation is met and every promise of the settings kept.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.exit == Exit::Met
    }

    /// One variant, by its label: `acks=all`. A scenario without a matrix has one, and its label is empty.
    #[must_use]
    pub fn variant(&self, label: &str) -> Option<Variant<'_>> {
        self.artifact.variants.iter().find(|variant| variant.label == label).map(Variant)
    }

    /// Everything that is known of it.
    #[must_use]
    pub fn artifact(&self) -> &RunArtifact {
        &self.artifact
    }

    /// The page that explains it, as HTML.
    #[must_use]
    pub fn report(&self) -> String {
        render(&self.artifact)
    }

    /// What went wrong, for the message of a test; writes the report beside the other output of cargo.
    fn explanation(&self) -> String {
        let headline = headline(&self.artifact);
        let mut text = match self.is_of_program {
            true => program::explanation(&self.artifact),
            false => format!("{}: {} {}\n", self.artifact.scenario.name, headline.word, headline.sentence),
        };
        let unmet = self.artifact.expectations.iter().filter(|one| one.status != ExpectationStatus::Met);
        for expectation in unmet.filter(|_| !self.is_of_program) {
            text.push_str(&format!("  not met: {}: {}\n", expectation.text, expectation.sentence));
        }
        let folder = target().join("tribunal").join(&self.artifact.run.id);
        match self.write(&folder) {
            Ok(path) => {
                let path = path.display().to_string();
                text.push_str(&format!("  report: {path}"));
                if let Some((label, seed)) =
                    report::leading_case(&self.artifact).filter(|_| !self.is_of_program)
                {
                    text.push_str(&format!("\n  replay: {}", replay_command(&path, &label, seed)));
                }
            }
            Err(error) => text.push_str(&format!("  no report: {}: {error}", folder.display())),
        }
        text
    }

    fn write(&self, folder: &Path) -> io::Result<PathBuf> {
        fs::create_dir_all(folder)?;
        let report = folder.join("report.html");
        fs::write(&report, self.report())?;
        Ok(report)
    }
}

/// The folder `target` of the package whose test runs, or a temporary one.
fn target() -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    let target = here.ancestors().map(|folder| folder.join("target")).find(|target| target.is_dir());
    target.unwrap_or_else(std::env::temp_dir)
}

/// What came of one variant.
#[derive(Clone, Copy, Debug)]
pub struct Variant<'a>(&'a artifact::Variant);

impl Variant<'_> {
    /// What became of a guarantee; `None` if nothing here could break it.
    #[must_use]
    pub fn outcome(&self, guarantee: Guarantee) -> Option<Outcome> {
        let judged = self.0.verdicts.iter().find(|judged| judged.guarantee == guarantee.name());
        judged.map(|judged| judged.outcome)
    }

    /// Latencies, outages and counts over all seeds.
    #[must_use]
    pub fn figures(&self) -> &Figures {
        &self.0.figures
    }
}
