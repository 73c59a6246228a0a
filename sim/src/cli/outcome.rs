//! What is made of a campaign: advice, a verdict, files, text, an exit code. The same for every command that has one.

use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::{Args, ValueEnum};
use tribunal_reports::artifact::{Advice, RunArtifact};
use tribunal_reports::format;

use super::progress::Advising;
use super::{Loaded, Streams, files, junit, new, text};
use crate::campaign::verdict::{self, Exit};
use crate::campaign::{self, Campaign};
use crate::report;
use crate::scenario::{Diagnostic, Scenario};

/// What somebody wants to have of a campaign.
#[derive(Args, Clone, Default, Debug)]
pub(super) struct Output {
    /// Runs at the same time; all cores unless given
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Folder for the files, instead of tribunal-out/<scenario>-<run id>; of several scenarios each gets one in it
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// Print the run artifact as one JSON document instead of text
    #[arg(long)]
    pub(super) json: bool,
    /// Write a JUnit file here, too
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Write no report and no folder
    #[arg(long)]
    no_report: bool,
    /// Do not run seeds again with other settings to find out what would have prevented a problem
    #[arg(long)]
    no_advice: bool,
    /// Open the report in a browser afterwards
    #[arg(long, value_enum, default_value = "no", value_name = "WHEN")]
    open: Open,
}

/// Whether to open the report.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Default, Debug)]
enum Open {
    /// Never.
    #[default]
    No,
    /// When the run is over.
    Yes,
}

impl Output {
    /// Runs at the same time.
    pub(super) fn jobs(&self) -> usize {
        self.jobs.map_or_else(cores, NonZeroUsize::get)
    }

    /// Sees whether the files can be written: not after an hour of runs.
    pub(super) fn check(&self, folder: Option<&Path>) -> io::Result<()> {
        if self.no_report {
            Ok(())
        } else {
            files::check_writable(folder.unwrap_or(Path::new(files::FOLDER)))
        }
    }
}

/// So many runs at the same time, unless somebody says otherwise.
pub(super) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

/// The first Ctrl-C raises the flag, the second ends the process.
pub(super) fn stop_on_interrupt() -> Arc<AtomicBool> {
    let stop = Arc::new(AtomicBool::new(false));
    let raised = Arc::clone(&stop);
    let handler = move || {
        if raised.swap(true, Ordering::Relaxed) {
            std::process::exit(i32::from(Exit::Interrupted.code()));
        }
        crate::run::interrupt();
    };
    // Without a handler Ctrl-C ends the process at once: less, and still right.
    let _ = ctrlc::set_handler(handler);
    stop
}

/// Writes and prints what came of a campaign; its files go to `folder` if somebody said so.
pub(super) fn judge(
    output: &Output,
    folder: Option<PathBuf>,
    (scenario, warnings): &Loaded,
    mut campaign: Campaign,
    stop: &AtomicBool,
    suites: &mut Vec<quick_junit::TestSuite>,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    if !output.no_advice {
        campaign.advice = advice(scenario, output.jobs(), &campaign, stop, streams.err_style.terminal);
    }
    let artifact = report::artifact(scenario, warnings, &campaign);
    let exit = verdict::exit(scenario, &campaign, &artifact.expectations);
    report_failures(scenario, &campaign, streams)?;
    let junit = junit::suites(&artifact);
    let mut report = None;
    if !output.no_report {
        let folder = folder.unwrap_or_else(|| files::folder_of(&artifact));
        let written = files::write(&folder, &artifact, &junit::document(junit.clone()))?;
        report = Some(written.report);
    }
    suites.extend(junit);
    if output.json {
        streams.out.write_all(artifact.to_json().as_bytes())?;
    } else {
        print(scenario, warnings, &artifact, report.as_deref(), exit, streams)?;
    }
    if let Some(report) = report.filter(|_| output.open == Open::Yes) {
        open(&report, streams)?;
    }
    Ok(exit)
}

/// Ends a command that has judged one campaign or several.
pub(super) fn conclude(
    output: &Output,
    exit: Exit,
    stop: &AtomicBool,
    suites: Vec<quick_junit::TestSuite>,
) -> io::Result<Exit> {
    if let Some(path) = &output.junit {
        files::put(path, &junit::document(suites))?;
    }
    Ok(if stop.load(Ordering::Relaxed) { exit.gravest(Exit::Interrupted) } else { exit })
}

/// Tries what would have prevented the problems, on the real runner; it has a progress line of its own.
fn advice(
    scenario: &Scenario,
    jobs: usize,
    campaign: &Campaign,
    stop: &AtomicBool,
    terminal: bool,
) -> Vec<Advice> {
    let shown = Advising::new(terminal);
    let runner = crate::run::run_for_campaign;
    let advice = campaign::advise(scenario, campaign, jobs, &runner, &|runs| shown.show(runs), stop);
    shown.finish();
    advice
}

/// Says which runs a bug of ours ended: of those that say the same the first, and how to see it again.
fn report_failures(scenario: &Scenario, campaign: &Campaign, streams: &mut Streams<'_>) -> io::Result<()> {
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
        let command = report::replay_command(&scenario.file_name, label, *seed);
        writeln!(streams.err, "          to see it again: {command}")?;
    }
    Ok(())
}

fn print(
    scenario: &Scenario,
    warnings: &[Diagnostic],
    artifact: &RunArtifact,
    report: Option<&Path>,
    exit: Exit,
    streams: &mut Streams<'_>,
) -> io::Result<()> {
    let page = text::Page {
        artifact,
        file: &scenario.file_name,
        report,
        exit,
        // Nobody wrote the expectations of a trial.
        meaning: (scenario.file_name == new::TRIAL && exit == Exit::Met)
            .then_some("the cluster did what its settings promise"),
        warnings: warnings.len(),
    };
    write!(streams.out, "{}", page.draw(streams.style))
}

fn open(report: &Path, streams: &mut Streams<'_>) -> io::Result<()> {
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
