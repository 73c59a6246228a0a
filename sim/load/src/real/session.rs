//! The runs of a measurement, one after the other, and the cleanup after each.

use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use futures_util::FutureExt as _;
use tribunal_engine::client::{Admin, Kafka, block_on};
use tribunal_engine::driver::real::{RealPlatform, raise_file_limit};
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_results::artifact::{Bench, Limit, RateSearch, RateStep, RunArtifact};
use tribunal_results::format;
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Diagnostic, Plan, Scenario};
use tribunal_sim::campaign::search::{Bound, HOLD, Search};
use tribunal_sim::campaign::{Campaign, CampaignOptions, Ended, Gathered, SeedResult};

use super::created::{Created, Leftovers, Real};
use super::hooks::Runner;
use super::machine::Machine;
use super::{Prepared, quota};
use crate::beside::{Fired, Observed, RealRun, Sample};
use crate::board::{Budget, Interrupts};
use crate::nanos;
use crate::result::{Extras, Judgement, artifact, bench_latency};
use crate::run::{Progress, Run, Setup, run};
use crate::search::failure;

/// How long after a load, and after a step of a search, overdue records are still sent.
const GRACE: Duration = Duration::from_secs(10);
const STEP_GRACE: Duration = Duration::from_secs(1);
/// Brokers measure a quota over so long, so a step that was throttled would hold up the next.
const QUOTA_WINDOW: Duration = Duration::from_secs(11);

/// What came of a measurement.
pub struct Measured {
    /// Its scenario, with the seeds that ran.
    pub scenario: Scenario,
    /// Its runs.
    pub campaign: Campaign,
    /// Its report.
    pub artifact: RunArtifact,
    /// What a simulation of it needs.
    pub observed: Observed,
    /// Why logs of histograms could not be written. Each error names its file.
    pub unwritten: Vec<io::Error>,
}

struct Session<'a> {
    prepared: &'a Prepared,
    folder: &'a Path,
    created: &'a Created,
    hooks: Option<Runner<'a>>,
    interrupts: &'a Interrupts,
    progress: &'a dyn Fn(&Progress),
    machine: Machine,
    kafka: &'a Kafka<Real>,
    admin: Admin<Real>,
    budget: Arc<Budget>,
    runs: usize,
    gathered: Gathered,
    extras: Extras,
    real_runs: Vec<RealRun>,
    unwritten: &'a mut Vec<io::Error>,
}

impl Prepared {
    /// Runs, writes `created.json` and the logs of the histograms into `folder`, and deletes what it has created, whatever happens.
    /// Returns what is left in the cluster, too. If a run fails after others have ended, the result is partial and says why.
    pub fn measure(
        mut self,
        folder: &Path,
        (warnings, version): (&[Diagnostic], &str),
        interrupts: &Interrupts,
        progress: &dyn Fn(&Progress),
    ) -> (Result<Measured, String>, Leftovers) {
        let created = match Created::begin(folder, &self.cluster.id, &self.prefix()) {
            Ok(created) => created,
            Err(why) => return (Err(why), Leftovers::default()),
        };
        raise_file_limit();
        let first = self.scenario.run.seeds.at(0).min(u64::MAX - self.options.repeat);
        self.scenario.run.seeds = SeedSet::Range(first, first + self.options.repeat - 1);
        let options = CampaignOptions {
            seeds: self.scenario.run.seeds.clone(),
            variants: self.options.variants.clone(),
            jobs: 1,
        };
        let bench = Bench {
            cluster_id: self.cluster.id.clone(),
            brokers: self.cluster.brokers.iter().map(|broker| broker.id.0).collect(),
            watched: self.is_watching(),
            notes: [&self.options.notes[..], &self.options.warnings].concat(),
            ..Bench::default()
        };
        let hooks = match self.hook_file().map(|file| Runner::new(file, &created)).transpose() {
            Ok(hooks) => hooks,
            Err(why) => return (Err(why), Leftovers::default()),
        };
        let (mut observed, mut unwritten) = (self.cluster.observed(), Vec::new());
        let (gathered, mut extras, result) = block_on(async {
            let kafka = self.cluster.kafka();
            let mut session = Session {
                prepared: &self,
                folder,
                created: &created,
                hooks,
                interrupts,
                progress,
                machine: Machine { platform: RealPlatform::of_client(), threads: self.options.threads },
                kafka: &kafka,
                admin: quota::admin(&kafka),
                budget: Arc::new(Budget::new(self.options.max_bytes)),
                runs: 0,
                gathered: Gathered::new(&options),
                real_runs: Vec::new(),
                unwritten: &mut unwritten,
                extras: Extras { bench, ..Extras::default() },
            };
            let result = AssertUnwindSafe(session.run_all()).catch_unwind().await;
            if !self.options.keep {
                created
                    .delete_all(&kafka, |why| {
                        progress(&Progress {
                            run: why.to_owned(),
                            phase: "cleaning up",
                            ..Progress::default()
                        });
                    })
                    .await;
            }
            observed.runs = session.real_runs;
            session.extras.bench.bytes = session.budget.limit - session.budget.left();
            (
                session.gathered,
                session.extras,
                result.unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
            )
        });
        let mut campaign = gathered.campaign();
        campaign.variants.retain(|variant| variant.seeds.iter().any(|seed| *seed != SeedResult::NotRun));
        let is_interrupted = campaign
            .variants
            .iter()
            .flat_map(|variant| variant.summaries())
            .any(|summary| summary.abandoned.is_some());
        if let Some(last) =
            extras.bench.runs.last_mut().filter(|_| campaign.partial && interrupts.count() == 0)
        {
            let why = result.clone().err().unwrap_or_else(|| "see above".to_owned());
            last.stopped.get_or_insert(format!("a later run could not be made: {why}"));
        }
        campaign.partial = is_interrupted || campaign.partial && interrupts.count() > 0;
        if campaign.variants.is_empty() {
            return (
                Err(result.err().unwrap_or_else(|| "it was interrupted before the first run".to_owned())),
                created.left(),
            );
        }
        let mut artifact = artifact(&mut self.scenario, warnings, &campaign, extras, version);
        artifact.run.id = self.id;
        (Ok(Measured { scenario: self.scenario, campaign, artifact, observed, unwritten }), created.left())
    }
}

impl Session<'_> {
    /// Variants alternate, so that a cluster that changes meanwhile does so for all.
    async fn run_all(&mut self) -> Result<(), String> {
        let (options, scenario) = (&self.prepared.options, &self.prepared.scenario);
        let all = scenario
            .run
            .seeds
            .iter()
            .enumerate()
            .flat_map(|seed| options.variants.iter().map(move |variant| (seed, *variant)));
        for (number, ((place, seed), variant)) in all.enumerate() {
            if self.interrupts.count() > 0 {
                break;
            }
            let plan = &scenario.variants[variant];
            let run = match &options.bound {
                Some(bound) => self.search(plan, seed, bound).await?,
                None => {
                    let name = [
                        plan.label.clone(),
                        if options.repeat > 1 { format!("seed {seed}") } else { String::new() },
                    ];
                    self.run(
                        plan.clone(),
                        seed,
                        GRACE,
                        &name.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", "),
                    )
                    .await?
                }
            };
            self.keep(&run, number, (variant, place));
            if run.stopped.is_some() {
                break;
            }
        }
        Ok(())
    }

    async fn run(&mut self, plan: Plan, seed: u64, grace: Duration, name: &str) -> Result<Run, String> {
        let (prepared, options) = (self.prepared, &self.prepared.options);
        self.runs += 1;
        let workload = Arc::new(prepared.workload(plan, self.runs));
        let replace = async {
            // What remains is tried again at the end.
            if !options.keep && self.runs > 1 {
                self.created.delete(&self.admin).await;
            }
            self.created.create(&self.admin, &workload).await
        };
        // No request is under way during a wait, so the cleanup finds every topic that was created.
        let goes_on = |wait: Option<&str>| {
            wait.is_none_or(|text| {
                (self.progress)(&Progress {
                    run: text.to_owned(),
                    phase: "creating topics",
                    ..Progress::default()
                });
                self.interrupts.count() == 0
            })
        };
        let replaced = quota::watch((self.kafka, &self.admin), replace, goes_on).await;
        replaced.ok_or("it was interrupted while it waited for the cluster's quota")??;
        let setup = Setup {
            workload,
            access: &prepared.cluster.access,
            seed,
            budget: &self.budget,
            interrupts: self.interrupts,
            is_watching: prepared.is_watching(),
            grace,
            hooks: self.hooks.as_ref().map(|hooks| hooks as _),
            progress: &|progress| (self.progress)(&Progress { run: name.to_owned(), ..progress.clone() }),
        };
        run(&self.machine, &setup).await
    }

    /// Adds a run to the campaign, and writes its histograms.
    fn keep(&mut self, run: &Run, number: usize, (variant, place): (usize, usize)) {
        let (judgement, plan) = (Judgement::of(run), &run.workload.plan);
        let (end, firings) = (judgement.end(&self.prepared.scenario, place), firings(run));
        let sample = Sample::of(plan, &end, &firings).filter(|_| run.stopped.is_none());
        self.real_runs.extend(sample.map(|sample| RealRun {
            variant,
            plan: plan.clone(),
            settings: run.settings.clone(),
            firings,
            sample,
        }));
        self.gathered.add(Ended { run: number, end });
        self.extras.bench.runs.push(judgement.bench_run());
        self.extras.idle_faults.extend(judgement.idle_faults());
        let topics = plan.topics.iter().zip(&run.settings);
        self.extras.topics.extend(topics.map(|(topic, settings)| {
            ((plan.label.clone(), topic.name.to_string()), settings.entries.clone())
        }));
        let began = SystemTime::now() - self.machine.platform.clock().now().mono.since(run.schedule.origin);
        let named = |path: &Path, error| io::Error::other(format!("{}: {error}", path.display()));
        let write = |(name, log): (&str, Vec<u8>)| {
            let path = self.folder.join(format!("{name}-{}.hlog", number + 1));
            // A part of a log would pass for that of a shorter run.
            fs::write(&path, log)
                .inspect_err(|_| _ = fs::remove_file(&path))
                .map_err(|error| named(&path, error))
        };
        let logs = run.logs(began).map_err(|error| named(self.folder, error));
        self.unwritten.extend(logs.and_then(|logs| logs.into_iter().try_for_each(write)).err());
    }

    /// Each step is a run of its own, on new topics. Returns the last one that the budget has not cut short.
    async fn search(&mut self, plan: &Plan, seed: u64, bound: &Bound) -> Result<Run, String> {
        let (mut search, mut steps, mut last) =
            (Search::new(plan.peak_rate().unwrap_or(1_000.0)), Vec::new(), None::<Run>);
        while let Some((rate, confirms)) = search.next_step() {
            if last.as_ref().is_some_and(|run| !run.throttled().is_zero()) {
                let rested = self.machine.platform.clock().now().mono.after(QUOTA_WINDOW);
                while self.machine.platform.clock().now().mono < rested && self.interrupts.count() == 0 {
                    self.machine.platform.clock().sleep(crate::run::TICK).await;
                }
            }
            let (mut step, requested_per_second) = (plan.clone(), rate.round() as u64);
            step.set_rate(Some(rate));
            step.run.duration *= if confirms { HOLD } else { 1 };
            let name =
                format!("{} step {} at {}", plan.label, steps.len() + 1, format::rate(requested_per_second));
            let run = match self.run(step, seed, STEP_GRACE, name.trim_start()).await {
                Ok(run) => run,
                Err(why) => {
                    // The steps so far are a result too.
                    let Some(mut last) = last else { return Err(why) };
                    last.stopped = Some(format!("a later step could not be made: {why}"));
                    let found = search.result(&plan.label, bound, steps);
                    self.extras.bench.searches.push(RateSearch { limit: Limit::Stopped, ..found });
                    return Ok(last);
                }
            };
            let judgement = Judgement::of(&run);
            let failure = failure(bound, &judgement, confirms);
            let is_cut_short = matches!(failure, Some((_, Limit::ByteBudget)));
            search.take(failure.as_ref().map(|(_, limit)| *limit));
            steps.push(RateStep {
                requested_per_second,
                achieved_per_second: (run.total(|it| it.achieved.0) as f64
                    / run.load().length().as_secs_f64().max(1e-3))
                    as u64,
                duration_ns: nanos(run.load().length()),
                produce: bench_latency(&judgement.produce),
                failure: failure.map(|(why, _)| why),
            });
            last = last.filter(|_| is_cut_short).or(Some(run));
        }
        self.extras.bench.searches.push(search.result(&plan.label, bound, steps));
        last.ok_or_else(|| "the search made no step".to_owned())
    }
}

/// The faults that were injected.
fn firings(run: &Run) -> Vec<Fired> {
    let load = run.load();
    let injected = run.injected.firings.iter().filter(|firing| firing.failure.is_none());
    let fired = injected.map(|firing| Fired {
        fault: firing.fault,
        injection: firing.injection,
        at: firing.span.start.since(load.start),
        lasted: firing.span.length(),
        has_ended: firing.span.end < load.end,
    });
    fired.collect()
}
