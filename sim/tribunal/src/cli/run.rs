//! `tribunal run`: campaigns over scenario files, or one share of a campaign.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::Args;
use tribunal_scenario::plan::SMALL_WINDOWS_ONLY;
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Plan, Scenario};
use tribunal_scenario::{parse, with_kafka};
use tribunal_settings::Version;
use tribunal_sim::campaign;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{Campaign, CampaignOptions};
use tribunal_sim::run::{Watch, run_watched};

use super::cost::Cost;
use super::outcome::{self, Judged, Output, Places};
use super::progress::Shown;
use super::scheduler::Asked;
use super::search::{Searcher, Wanted};
use super::shard_file::Head;
use super::{Loaded, Streams, files, junit, new, select, shard, signals};

/// The arguments of `tribunal run`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal run leader-crash
  tribunal run leader-crash --seeds 1..20 --variant acks=1
  tribunal run my-scenario.toml
  tribunal run production.toml --scale 5%
  tribunal run production.toml --find-rate 'p99(produce) < 50ms'
  tribunal run production.toml --find-least consumer.billing.members
  tribunal run alerts --alerts rules.yml
  tribunal run scenarios/*.toml --no-report --junit junit.xml
  tribunal run steady --json > run.json
  tribunal run steady --seeds 1..1000 --shard 3/8 --out shards

Every variant runs with the same seeds, so variants differ only in their settings. report.html, run.json and junit.xml
are written to tribunal-out/<scenario>-<run id>/. Ctrl-C stops with a partial result.")]
pub(super) struct Arguments {
    /// Scenario files, or names of built-in scenarios
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    how: How,
    #[command(flatten)]
    search: Wanted,
    /// Run only one shard of the seeds, for `tribunal merge`: 3/8, or auto in a job array (auto/8 on Kubernetes)
    #[arg(long, value_name = "I/N", requires = "out", conflicts_with_all = ["json", "junit", "no_report", "open", "alerts", "fail_on"])]
    shard: Option<Asked>,
    /// Resume an interrupted shard, skipping the runs that are already in its file
    #[arg(long, requires = "shard")]
    resume: bool,
}

/// How scenarios run, and what is made of the result: the same for every command that runs some.
#[derive(Args, Clone, Default, Debug)]
pub(super) struct How {
    /// Seeds to run instead of the scenario's: 1..200, or 50 for the first fifty
    #[arg(long, value_name = "A..B", value_parser = select::seeds)]
    seeds: Option<SeedSet>,
    /// Run only this seed
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Run only these variants: a label, or part of one such as acks=1. Can be repeated
    #[arg(long, value_name = "LABEL")]
    variant: Vec<String>,
    /// Version of Apache Kafka to simulate instead of the scenario's, from 3.0 to 4.4
    #[arg(long, value_name = "VERSION")]
    kafka: Option<Version>,
    #[command(flatten)]
    on: select::OnNetwork,
    #[command(flatten)]
    at: select::AtScale,
    #[command(flatten)]
    output: Output,
}

impl How {
    /// Says what the runs will take. What is wrong with the command line is said when they start.
    pub(super) fn announce(&self, loaded: &Loaded, streams: &mut Streams<'_>) -> io::Result<()> {
        let Ok((scenario, _)) = self.at.apply(loaded.clone()) else { return Ok(()) };
        let Ok(options) = options(self, &scenario) else { return Ok(()) };
        writeln!(streams.err, "Estimate: {}.", Cost::of(&scenario, &options))?;
        match Cost::proposal(&scenario, &options).filter(|_| !scenario.is_scaled()) {
            Some((scale, cost)) => writeln!(streams.err, "With --scale {scale}: {cost}."),
            None => Ok(()),
        }
    }

    /// The scenario with the version, the scale and the network of the command line. Problems go to stderr.
    fn apply(&self, loaded: Loaded, streams: &mut Streams<'_>) -> io::Result<Option<Loaded>> {
        let again = |version| parse(&loaded.0.file_name, &with_kafka(&loaded.0.source, version));
        let loaded = self.kafka.map(again).unwrap_or(Ok(loaded));
        let mut loaded = super::valid(loaded.and_then(|loaded| self.at.apply(loaded)), streams)?;
        loaded.iter_mut().for_each(|loaded| self.on.apply(&mut loaded.0));
        Ok(loaded)
    }
}

/// Runs every file and prints what came of it.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let (how, output) = (&arguments.how, &arguments.how.output);
    if output.json && arguments.files.len() > 1 {
        return super::refuse(streams, "--json prints one document, so it accepts only one scenario");
    }
    if let (Some(asked), Some(out)) = (arguments.shard, &output.out) {
        return share(arguments, asked, out, streams);
    }
    let stop = signals::stop_flag()?;
    let mut exit = Exit::Met;
    for (index, file) in arguments.files.iter().enumerate() {
        if index > 0 && !output.json {
            streams.show("\n")?;
        }
        // Each of several keeps its files.
        let folder = output.out.as_ref().map(|out| match arguments.files.len() {
            1 => out.clone(),
            _ => out.join(format!("{:02}-{}", index + 1, files::stem(&file.to_string_lossy()))),
        });
        exit = exit.gravest(match super::load_quietly(file, streams)? {
            Some(loaded) => judge((how, &arguments.search), folder, loaded, Vec::new(), &stop, streams)?,
            None => {
                streams.suites.push(junit::not_run(&file.to_string_lossy(), Exit::Usage));
                Exit::Usage
            }
        });
        if stop.load(Ordering::Relaxed) {
            let others = arguments.files[index + 1..].iter();
            streams
                .suites
                .extend(others.map(|file| junit::not_run(&file.to_string_lossy(), Exit::Interrupted)));
            break;
        }
    }
    Ok(outcome::conclude(exit, &stop))
}

/// Runs one share of a campaign.
fn share(arguments: &Arguments, asked: Asked, out: &Path, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let [file] = arguments.files.as_slice() else {
        return super::refuse(
            streams,
            "--shard splits the runs of one scenario, so it accepts only one file",
        );
    };
    let resumed = arguments.resume.then(|| shard::count_in::<Head>(out)).flatten();
    let shard = match asked.shard(resumed, &|name| std::env::var(name).ok()) {
        Ok(shard) => shard,
        Err(problem) => return super::refuse(streams, &problem),
    };
    let Some(loaded) = super::load_quietly(file, streams)? else { return Ok(Exit::Usage) };
    let Some(loaded) = arguments.how.apply(loaded, streams)? else { return Ok(Exit::Usage) };
    let options = match options(&arguments.how, &loaded.0) {
        Ok(options) => options,
        Err(problem) => return super::refuse(streams, &problem.to_string()),
    };
    let stop = signals::stop_flag()?;
    shard::execute(out, shard, arguments.resume, &loaded, &options, &stop, streams)
}

/// Runs a scenario that is loaded already. `notes` follow its verdict.
pub(super) fn loaded(
    how: &How,
    loaded: &Loaded,
    notes: Vec<String>,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let stop = signals::stop_flag()?;
    let exit =
        judge((how, &Wanted::default()), how.output.out.clone(), loaded.clone(), notes, &stop, streams)?;
    Ok(outcome::conclude(exit, &stop))
}

/// Runs a scenario and writes and prints what came of it; its files go to `folder` if somebody said so.
fn judge(
    (how, wanted): (&How, &Wanted),
    folder: Option<PathBuf>,
    loaded: Loaded,
    mut notes: Vec<String>,
    stop: &AtomicBool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let (name, of_file) = (loaded.0.file_name.clone(), loaded.0.run.network);
    let Some(loaded) = how.apply(loaded, streams)? else {
        streams.suites.push(junit::not_run(&name, Exit::Usage));
        return Ok(Exit::Usage);
    };
    let (loaded, scenario) = (&loaded, &loaded.0);
    let options = match options(how, scenario) {
        Ok(options) => options,
        Err(problem) => {
            streams.suites.push(junit::not_run(&scenario.file_name, Exit::Usage));
            return super::refuse(streams, &problem.to_string());
        }
    };
    let _claim = how.output.check(folder.as_deref())?;
    let (network, terminal) = (how.on.network, streams.err_style.terminal);
    match (Searcher { loaded, options: &options, network, stop, terminal }).search(wanted) {
        Some(Ok(found)) => {
            notes.extend(found.notes);
            let places = Places { folder, notes, scenario: None };
            let judged =
                Judged { campaign: &found.campaign, deciding: &found.deciding, artifact: found.artifact };
            return outcome::present(&how.output, places, &found.loaded, judged, stop, streams);
        }
        Some(Err((exit, problem))) => {
            streams.suites.push(junit::not_run(&name, exit));
            return super::refuse(streams, &problem).map(|_| exit);
        }
        None => {}
    }
    if let Some(warning) = Cost::of(scenario, &options).warning() {
        writeln!(streams.err, "tribunal: {warning}")?;
    }
    if scenario.run.network != of_file && scenario.exceeds_turmoils_window() {
        notes.push(SMALL_WINDOWS_ONLY.to_owned());
    }
    let campaign = run_campaign(scenario, &options, stop, streams.err_style.terminal);
    // The scenario of a trial is in no file, nor is one from standard input, or one with another network or version.
    let places = Places {
        folder,
        notes,
        scenario: Some(scenario.file_name.clone()).filter(|name| {
            name != new::TRIAL && name != "-" && scenario.run.network == of_file && how.kafka.is_none()
        }),
    };
    outcome::judge(&how.output, places, loaded, &campaign, stop, streams)
}

fn options(how: &How, scenario: &Scenario) -> Result<CampaignOptions, select::BadSelection> {
    let seed = how.seed.map(|seed| SeedSet::Range(seed, seed));
    let seeds = seed.or_else(|| how.seeds.clone()).unwrap_or_else(|| scenario.run.seeds.clone());
    let variants = select::variants(scenario, &how.variant)?;
    Ok(CampaignOptions { seeds, variants, jobs: how.output.jobs(scenario) })
}

/// Runs a campaign on the real runner, showing progress on stderr.
pub(super) fn run_campaign(
    scenario: &Scenario,
    options: &CampaignOptions,
    stop: &AtomicBool,
    terminal: bool,
) -> Campaign {
    let total = options.seeds.len() * options.variants.len();
    let shown = Shown::of(&scenario.file_name, scenario, options, total, terminal);
    let watch = Watch { wants_partial: true, ..shown.watch() };
    let runner = |plan: &Plan, seed| run_watched(plan, seed, &watch);
    let campaign = campaign::run(scenario, options, &runner, &|progress| shown.show(progress), stop);
    shown.finish();
    campaign
}
