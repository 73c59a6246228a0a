//! What is made of a campaign: advice, a verdict, files, text, an exit code. The same for every command that has one.

use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::{Args, ValueEnum};
use tribunal_results::artifact::{Advice, RunArtifact};
use tribunal_results::format;
use tribunal_results::gate::Gate;
use tribunal_scenario::Scenario;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{Campaign, verdict};
use tribunal_sim::judge::exhibit;
use tribunal_sim::{campaign, report};

use super::progress::Trying;
use super::style::hanging;
use super::{Loaded, Streams, alerts, ending, files, junit, new, swarm, text};

/// What somebody wants to have of a campaign.
#[derive(Args, Clone, Default, Debug)]
pub(super) struct Output {
    /// Number of parallel runs. Default: one per core
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Output directory. Default: tribunal-out/<scenario>-<run id>. With several scenarios, each gets a subdirectory
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// Print the result as one JSON document (run.json) instead of text
    #[arg(long)]
    pub(super) json: bool,
    /// Also write a JUnit XML file to this path
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Do not write a report or create an output directory
    #[arg(long)]
    no_report: bool,
    /// Do not repeat failing seeds with other settings to suggest a fix
    #[arg(long)]
    no_advice: bool,
    /// Exit with 1 if this happens in any variant, even if the settings allow it
    #[arg(long, value_enum, value_name = "WHAT", value_delimiter = ',')]
    fail_on: Vec<FailOn>,
    /// Evaluate these Prometheus alert rules, and compare the alerts with what each fault did. Needs promtool. Can be repeated
    #[arg(long, value_name = "FILE")]
    alerts: Vec<PathBuf>,
    /// How often your Prometheus scrapes, and evaluates groups without an interval. Default: 30s
    #[arg(long, value_name = "DURATION", requires = "alerts", value_parser = alerts::scrape_interval)]
    scrape_interval: Option<std::time::Duration>,
    /// Open the report in a browser afterwards
    #[arg(long, value_enum, default_value = "no", value_name = "WHEN")]
    open: Open,
}

/// What fails a run besides its expectations.
#[derive(ValueEnum, Clone, Copy, Debug)]
pub(super) enum FailOn {
    /// Records were lost, skipped or dropped
    Loss,
    /// A client stopped for good, sends failed or blocked, or an outage lasted as long as its fault
    Outage,
    /// Anything that takes the check mark away
    Any,
}

impl FailOn {
    pub(super) fn gate(self) -> Gate {
        match self {
            FailOn::Loss => Gate::Loss,
            FailOn::Outage => Gate::Outage,
            FailOn::Any => Gate::Any,
        }
    }
}

/// Whether to open the report.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) enum Open {
    /// Never.
    #[default]
    No,
    /// When the run has finished.
    Yes,
}

impl Output {
    /// Runs of a scenario at the same time.
    pub(super) fn jobs(&self, scenario: &Scenario) -> usize {
        super::cost::jobs_that_fit(scenario, self.jobs.map_or_else(cores, NonZeroUsize::get))
    }

    /// What of this applies to a swarm.
    pub(super) fn for_swarm(&self, shrinking: &swarm::Shrinking) -> io::Result<swarm::Output> {
        if !self.alerts.is_empty() {
            return Err(io::Error::other(
                "--alerts does not apply to the shards of a swarm; use it with `tribunal run`",
            ));
        }
        if !self.fail_on.is_empty() {
            return Err(io::Error::other(
                "--fail-on does not apply to the shards of a swarm; use it with `tribunal run`",
            ));
        }
        let Output { jobs, out, json, junit, no_report, open, .. } = self.clone();
        Ok(swarm::Output { jobs, out, json, junit, no_report, open, shrinking: shrinking.clone() })
    }

    /// Sees whether the files can be written and the alert rules are valid: not after an hour of runs.
    pub(super) fn check(&self, folder: Option<&Path>) -> io::Result<Option<files::Claim>> {
        if !self.alerts.is_empty() {
            tribunal_alerts::check(&alerts::load(&self.alerts)?).map_err(io::Error::other)?;
        }
        claim(folder, self.no_report)
    }
}

/// Claims the folder that somebody has named for a report. A default folder is named after its content, so it needs no claim.
pub(super) fn claim(folder: Option<&Path>, no_report: bool) -> io::Result<Option<files::Claim>> {
    match folder {
        _ if no_report => Ok(None),
        Some(folder) => files::claim(folder).map(Some),
        None => files::check_writable(Path::new(files::FOLDER)).map(|()| None),
    }
}

/// So many runs at the same time, unless somebody says otherwise.
pub(super) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

/// Where the files of a campaign go, where its scenario is, and what else is to be said of it.
pub(super) struct Places {
    /// The folder for the report, if somebody named one.
    pub(super) folder: Option<PathBuf>,
    /// A file from which a case can be run again if no report is written.
    pub(super) scenario: Option<String>,
    /// They follow the verdict and the warnings.
    pub(super) notes: Vec<String>,
}

/// A campaign and its artifact.
pub(super) struct Judged<'a> {
    pub(super) campaign: &'a Campaign,
    /// The part of it that decides the exit code.
    pub(super) deciding: &'a Campaign,
    pub(super) artifact: RunArtifact,
}

/// Writes and prints what came of a campaign.
pub(super) fn judge(
    output: &Output,
    places: Places,
    loaded: &Loaded,
    campaign: &Campaign,
    stop: &AtomicBool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let artifact = report::artifact(&loaded.0, &loaded.1, campaign, crate::version::VERSION);
    present(output, places, loaded, Judged { campaign, deciding: campaign, artifact }, stop, streams)
}

/// The same, where the artifact is made already.
pub(super) fn present(
    output: &Output,
    places: Places,
    (scenario, warnings): &Loaded,
    Judged { campaign, deciding, mut artifact }: Judged<'_>,
    stop: &AtomicBool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let gates: Vec<_> = output.fail_on.iter().map(|what| what.gate().judge(&artifact)).collect();
    artifact.expectations.extend(gates);
    let has_failed = campaign.failures().next().is_some();
    let mut exit =
        verdict::exit(scenario, if has_failed { campaign } else { deciding }, &artifact.expectations);
    let folder = (!output.no_report).then(|| places.folder.unwrap_or_else(|| files::folder_of(&artifact)));
    let replayed_from = |report: Option<&Path>| {
        report.map(|report| report.display().to_string()).or_else(|| places.scenario.clone())
    };
    let (style, file) = (streams.style, scenario.file_name.as_str());
    if !output.alerts.is_empty() && !campaign.partial {
        let interval = output.scrape_interval.unwrap_or(alerts::SCRAPE_INTERVAL);
        match alerts::load(&output.alerts) {
            Ok(rules) => {
                artifact.alerts =
                    campaign::try_alerts(scenario, campaign, (&rules, interval), output.jobs(scenario), stop);
            }
            Err(error) => streams.failures.push(error.to_string()),
        }
    }
    // The search for advice can take longer than the campaign, so the verdict comes first.
    let replayed = replayed_from(folder.as_ref().map(|folder| folder.join(files::REPORT)).as_deref());
    if !output.json {
        let replayed = replayed.as_deref();
        let page = text::Page { artifact: &artifact, file, report: None, replayed, exit, meaning: None };
        streams.show(&page.verdict(style))?;
    }
    let mut remarks = super::warnings::in_short(scenario, warnings, streams.err_style);
    remarks.extend(
        places.notes.iter().map(|note| format!("note: {}\n", hanging(note, 2, streams.err_style.width))),
    );
    if !remarks.is_empty() {
        writeln!(streams.err, "{remarks}")?;
    }
    report_failures(scenario, campaign, &artifact, replayed.as_deref(), streams)?;
    // Nobody wrote the expectations of a trial.
    let mut meaning = (exit == Exit::Met && file == new::TRIAL)
        .then_some("the cluster kept the guarantees of its settings");
    if !output.no_advice && !campaign.partial && !artifact.is_search() {
        let advice = advice(scenario, output.jobs(scenario), campaign, stop, streams.err_style.terminal);
        // Half of the trials would give other advice than all of them.
        if stop.load(Ordering::Relaxed) {
            exit = exit.gravest(Exit::Interrupted);
            meaning = (exit == Exit::Interrupted)
                .then_some("interrupted; the verdict is complete, but no fixes are suggested");
        } else {
            artifact.advice = advice;
        }
    }
    let report = folder.and_then(|folder| {
        let (page, suites) =
            (tribunal_reports::render(&artifact), junit::suites(&artifact, exit, Some(files::REPORT)));
        files::write(&folder, &page, ("run.json", &artifact.to_json()), suites, streams)
    });
    let replayed = replayed_from(report.as_deref());
    streams.suites.extend(junit::suites(&artifact, exit, replayed.as_deref()));
    if output.json {
        streams.show(&artifact.to_json())?;
    } else {
        let (exit, meaning) = ending::last_line(exit, meaning.unwrap_or(exit.meaning()), streams);
        let (report, replayed) = (report.as_deref(), replayed.as_deref());
        streams.show(
            &text::Page { artifact: &artifact, file, report, replayed, exit, meaning: Some(meaning) }
                .conclusion(style),
        )?;
    }
    if let Some(report) = report.filter(|_| output.open == Open::Yes) {
        open(&report, streams)?;
    }
    Ok(exit)
}

/// The exit code of a command that has judged one campaign or several.
pub(super) fn conclude(exit: Exit, stop: &AtomicBool) -> Exit {
    if stop.load(Ordering::Relaxed) { exit.gravest(Exit::Interrupted) } else { exit }
}

/// Tries what would have prevented the problems, on the real runner; it has a progress line of its own.
fn advice(
    scenario: &Scenario,
    jobs: usize,
    campaign: &Campaign,
    stop: &AtomicBool,
    terminal: bool,
) -> Vec<Advice> {
    let shown = Trying::new("looking for a fix", terminal);
    let runner = tribunal_sim::run::run_for_campaign;
    let advice = campaign::advise(scenario, campaign, jobs, &runner, &|runs| shown.show(runs), stop);
    shown.finish();
    advice
}

/// Says which runs a bug of ours ended: of those that say the same the first, and how to see it again.
fn report_failures(
    scenario: &Scenario,
    campaign: &Campaign,
    artifact: &RunArtifact,
    replayed: Option<&str>,
    streams: &mut Streams<'_>,
) -> io::Result<()> {
    let mut alike: BTreeMap<&str, Vec<(usize, u64)>> = BTreeMap::new();
    for (variant, seed, text) in campaign.failures() {
        alike.entry(text).or_default().push((variant, seed));
    }
    for (text, runs) in alike {
        let Some(((variant, seed), others)) = runs.split_first() else { continue };
        let label = &scenario.variants[*variant].label;
        let others = match others.len() as u64 {
            0 => String::new(),
            more => format!(" and {}", format::plural(more, "more run")),
        };
        writeln!(
            streams.err,
            "tribunal: a bug in tribunal, seed {seed}{}{others}: {text}",
            verdict::with(label)
        )?;
        if let Some(file) = replayed {
            writeln!(
                streams.err,
                "          to reproduce it: {}",
                artifact.at_scale(&exhibit::replay_command(file, label, *seed))
            )?;
            let shrink = artifact.at_scale(&exhibit::command("shrink", file, label, *seed));
            writeln!(streams.err, "          to shrink it:    {shrink}")?;
        }
    }
    Ok(())
}

pub(super) fn open(report: &Path, streams: &mut Streams<'_>) -> io::Result<()> {
    let program = if cfg!(target_os = "macos") {
        "open"
    } else if cfg!(windows) {
        "explorer"
    } else {
        "xdg-open"
    };
    if let Err(error) = std::process::Command::new(program).arg(report).spawn() {
        writeln!(streams.err, "tribunal: cannot open {} with {program}: {error}", report.display())?;
    }
    Ok(())
}
