//! `tribunal bench`: a scenario on a real cluster.

mod calibrate;
mod input;
mod progress;
mod text;

use std::io::{self, BufRead as _, IsTerminal as _};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
pub(super) use text::{rates, sections};
use tribunal_load::beside::{Hardware, Simulator};
use tribunal_load::real::{self, Cluster, HookFile, Leftovers, Measured, Prepared};
use tribunal_load::{Bound, Interrupts};
use tribunal_results::artifact::Product;
use tribunal_results::format;
use tribunal_sim::campaign::verdict::{self, Exit};
use tribunal_sim::judge::exhibit::quoted;

use super::outcome::{FailOn, Open};
use super::style::hanging;
use super::{Streams, ending, files, junit, signals};

/// The most runs of each variant.
pub(super) const REPEAT_MAX: u64 = 1_000;

/// The arguments of `tribunal bench`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal bench --bootstrap localhost:9092
  tribunal bench my-scenario.toml --bootstrap kafka:9093 --client client.properties --hooks hooks.toml
  tribunal bench --bootstrap localhost:9092 --watch
  tribunal bench --bootstrap localhost:9092 --find-rate 'p99(produce) < 50ms'
  tribunal bench --bootstrap localhost:9092 --calibrate mine.toml
  tribunal bench workload.yaml --driver kafka.yaml --bootstrap localhost:9092 --rate 5000/s --duration 1m

It prints a plan and asks before it writes. It creates its own topics and groups, and deletes them at the end.
report.html, bench.json, junit.xml and HdrHistogram logs are written to tribunal-out/bench-<id>/.")]
pub(super) struct Arguments {
    /// A scenario, the name of a built-in one, or an OpenMessaging workload (.yaml). Default: a standard load
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// Brokers of the cluster: host:port,host:port. Addresses in files are never used
    #[arg(long, value_name = "SERVERS")]
    bootstrap: String,
    /// A client.properties with the settings of TLS and SASL, and a client.id
    #[arg(long, value_name = "FILE")]
    client: Option<PathBuf>,
    /// OpenMessaging's driver file for the workload
    #[arg(long, value_name = "FILE", requires = "file")]
    driver: Option<PathBuf>,
    /// Commands that inject the scenario's faults into brokers. With --clean, they end the faults that a run has left
    #[arg(long, value_name = "FILE", requires = "file", conflicts_with_all = ["watch", "no_faults", "find_rate"])]
    hooks: Option<PathBuf>,
    /// Inject no fault, and judge the cluster while you restart or upgrade it. Ctrl-C ends the load and gives the verdict
    #[arg(long, conflicts_with_all = ["no_faults", "find_rate", "repeat"])]
    watch: bool,
    /// Leave out the scenario's faults
    #[arg(long)]
    no_faults: bool,
    /// Search for the highest rate that meets a bound, such as 'p99(produce) < 50ms'
    #[arg(long, value_name = "BOUND", conflicts_with = "repeat")]
    find_rate: Option<Bound>,
    /// Measure the hardware with short probes, and write a profile that scenarios can include
    #[arg(long, value_name = "FILE", conflicts_with_all = [
        "file", "watch", "no_faults", "find_rate", "rate", "record_size", "variant", "profile", "no_simulation", "json", "junit", "fail_on", "clean",
    ])]
    calibrate: Option<PathBuf>,
    /// Simulate the load with a profile that --calibrate has written
    #[arg(long, value_name = "FILE", conflicts_with_all = ["no_simulation", "watch"])]
    profile: Option<PathBuf>,
    /// Do not simulate the load after measuring it
    #[arg(long)]
    no_simulation: bool,
    /// Time under load, instead of the file's. With --find-rate, that of a step: 20s by default
    #[arg(long, value_name = "DURATION", value_parser = input::duration)]
    duration: Option<Duration>,
    /// Time before that, whose records are verified but not timed. Default: a tenth of the duration, at most 30s
    #[arg(long, value_name = "DURATION", value_parser = input::time)]
    warm_up: Option<Duration>,
    /// Peak rate of all producers together, instead of the file's: 5000/s, or unlimited. With --find-rate, the first rate
    #[arg(long, value_name = "RATE", value_parser = input::rate)]
    rate: Option<input::Rate>,
    /// Size of each value, instead of the file's: 100B, 1KiB
    #[arg(long, value_name = "SIZE", value_parser = input::record_size)]
    record_size: Option<u64>,
    /// Runs of each variant. Default: 1, or 3 if variants are compared
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=REPEAT_MAX))]
    repeat: Option<u64>,
    /// Run only these variants: a label, or part of one such as acks=1. Can be repeated
    #[arg(long, value_name = "LABEL")]
    variant: Vec<String>,
    /// Threads over which the clients are spread. Default: one per core
    #[arg(long, value_name = "N")]
    threads: Option<NonZeroUsize>,
    /// Stop when all runs together have written this much, with replication
    #[arg(long, value_name = "SIZE", default_value = "10GiB", value_parser = input::size)]
    max_bytes: u64,
    /// What the names of its topics and groups begin with
    #[arg(long, value_name = "NAME", default_value = "tribunal-bench")]
    prefix: String,
    /// Do not delete its topics and groups
    #[arg(long)]
    keep: bool,
    /// Print the plan, and write nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before the first write
    #[arg(long, short)]
    yes: bool,
    /// Delete what the run with this output directory has left, as after kill -9 or --keep
    #[arg(long, value_name = "DIR", conflicts_with_all = ["file", "watch", "find_rate", "dry_run", "keep", "out", "json", "junit"])]
    clean: Option<PathBuf>,
    /// Output directory. Default: tribunal-out/bench-<id>
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Print the result as one JSON document (bench.json) instead of text
    #[arg(long, conflicts_with = "dry_run")]
    json: bool,
    /// Also write a JUnit XML file to this path
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Exit with 1 if this happens in any variant, even if the settings allow it
    #[arg(long, value_enum, value_name = "WHAT", value_delimiter = ',')]
    fail_on: Vec<FailOn>,
    /// Open the report in a browser afterwards
    #[arg(long, value_enum, default_value = "no", value_name = "WHEN")]
    open: Open,
}

pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    match &arguments.clean {
        Some(folder) => clean(arguments, folder, streams),
        None => measure(arguments, streams),
    }
}

fn measure(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let hardware = arguments.profile.as_deref().map(Hardware::read).transpose().map_err(io::Error::other)?;
    arguments.calibrate.as_deref().map(calibrate::check_target).transpose()?;
    let Some((prepared, warnings)) = input::prepare(arguments, streams)? else { return Ok(Exit::Usage) };
    let plan =
        text::plan(&prepared.plan(), if arguments.dry_run { streams.style } else { streams.err_style });
    if arguments.dry_run {
        return streams.show(&plan).map(|()| Exit::Met);
    }
    writeln!(streams.err, "{plan}")?;
    if !arguments.yes && !is_confirmed(&prepared.hook_commands(), streams)? {
        return Ok(Exit::Usage);
    }
    let folder = arguments
        .out
        .clone()
        .unwrap_or_else(|| Path::new(files::FOLDER).join(format!("bench-{}", prepared.id)));
    let _claim = files::claim(&folder)?;
    let cleaner = cleaner(arguments, &folder);
    writeln!(streams.err, "If this process is killed, clean up with: {cleaner}")?;
    let (interrupts, shown) =
        (on_interrupt(arguments.watch, cleaner.clone())?, progress::Shown::new(streams.err_style.terminal));
    let (result, left) = Prepared::measure(
        prepared,
        &folder,
        (&warnings, crate::version::VERSION),
        &interrupts,
        &|progress| shown.show(progress),
    );
    shown.finish();
    let exit = result.map(|mut measured| {
        let Measured { scenario, observed, artifact, unwritten, .. } = &mut measured;
        unwritten.drain(..).for_each(|error| _ = streams.note_written(Err(error)));
        let simulator =
            Simulator { scenario, observed, jobs: super::outcome::cores(), interrupts: &interrupts };
        if let Some(file) = &arguments.calibrate {
            return calibrate::conclude(file, simulator, artifact, streams);
        }
        let simulates = !arguments.no_simulation && !arguments.watch && interrupts.count() == 0;
        if let Some(bench) =
            artifact.bench.as_mut().filter(|bench| simulates && bench.product() == Product::Kafka)
        {
            writeln!(streams.err, "Simulating the same load. Ctrl-C or --no-simulation skips that.")?;
            bench.beside = simulator.beside(&hardware.unwrap_or_default());
        }
        conclude(arguments, measured, &folder, streams)
    });
    let is_clean = say_what_is_left(&left, arguments.keep, &cleaner, streams).unwrap_or(false);
    match exit {
        Ok(exit) => Ok(if is_clean { exit? } else { exit?.gravest(Exit::Inconclusive) }),
        Err(why) => super::refuse(streams, &why)
            .map(|exit| if interrupts.count() > 0 { Exit::Interrupted } else { exit }),
    }
}

/// The whole commands of hooks can contain secrets, so they are shown only on request.
fn is_confirmed(hooks: &[String], streams: &mut Streams<'_>) -> io::Result<bool> {
    if !io::stdin().is_terminal() {
        writeln!(
            streams.err,
            "tribunal: nothing was written. Without a terminal, confirm this plan with --yes"
        )?;
        return Ok(false);
    }
    let offer = if hooks.is_empty() { "" } else { "Enter s to see the arguments of the hooks. " };
    write!(streams.err, "{offer}Write to this cluster? [y/N] ")?;
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer)?;
    if !hooks.is_empty() && answer.trim().eq_ignore_ascii_case("s") {
        hooks.iter().try_for_each(|hook| writeln!(streams.err, "{}", tribunal_scenario::one_line(hook)))?;
        return is_confirmed(&[], streams);
    }
    let is_yes = ["y", "yes"].contains(&answer.trim().to_lowercase().as_str());
    if !is_yes {
        writeln!(streams.err, "Nothing was written.")?;
    }
    Ok(is_yes)
}

/// The command that deletes what a run has left.
fn cleaner(arguments: &Arguments, folder: &Path) -> String {
    let path = |path: &Path| quoted(&path.display().to_string());
    let files = [("client", &arguments.client), ("hooks", &arguments.hooks)];
    let files: String = files
        .iter()
        .filter_map(|(option, file)| Some(format!(" --{option} {}", path(file.as_ref()?))))
        .collect();
    format!("tribunal bench --clean {} --bootstrap {}{files}", path(folder), quoted(&arguments.bootstrap))
}

/// The first Ctrl-C ends the run, which then ends its faults and cleans up. Only a third gives that up.
fn on_interrupt(is_watching: bool, cleaner: String) -> io::Result<Interrupts> {
    let interrupts = Interrupts::default();
    let raised = interrupts.clone();
    signals::on_each_request(move |_| {
        let count = raised.raise();
        let text = match count {
            1 if is_watching => "Ending the load, and verifying. Ctrl-C again skips that.".to_owned(),
            1 | 2 => "Stopping: faults are ended, and topics and groups deleted.".to_owned(),
            _ => format!("Not cleaned up. Run: {cleaner}"),
        };
        super::streams::tell(&format!("\n{text}"));
        count <= 2
    })?;
    Ok(interrupts)
}

/// Writes and prints the result.
fn conclude(
    arguments: &Arguments,
    Measured { scenario, campaign, mut artifact, .. }: Measured,
    folder: &Path,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let gates: Vec<_> = arguments.fail_on.iter().map(|what| what.gate().judge(&artifact)).collect();
    artifact.expectations.extend(gates);
    let exit = match verdict::exit(&scenario, &campaign, &artifact.expectations) {
        // What was written and could not be verified is undecided.
        Exit::NothingTested
            if tribunal_results::headline(&artifact).word == tribunal_results::Word::Undecided =>
        {
            Exit::Inconclusive
        }
        exit => exit,
    };
    let (suites, json) = (junit::suites(&artifact, exit, None), artifact.to_json());
    let report = files::write(
        folder,
        &tribunal_reports::render(&artifact),
        ("bench.json", &json),
        suites.clone(),
        streams,
    );
    streams.suites.extend(suites);
    let (shown, meaning) = ending::last_line(exit, exit.meaning(), streams);
    let page = super::text::Page {
        artifact: &artifact,
        file: &scenario.file_name,
        report: report.as_deref(),
        replayed: None,
        exit: shown,
        meaning: Some(meaning),
    };
    streams.show(&if arguments.json { json } else { page.draw(streams.style) })?;
    if let Some(report) = report.filter(|_| arguments.open == Open::Yes) {
        super::outcome::open(&report, streams)?;
    }
    Ok(exit)
}

/// Returns whether the cluster is as it should be.
fn say_what_is_left(
    left: &Leftovers,
    is_kept: bool,
    cleaner: &str,
    streams: &mut Streams<'_>,
) -> io::Result<bool> {
    if !left.is_clean() {
        let why = left.problem.as_ref().map(|problem| format!(" ({problem})")).unwrap_or_default();
        let text = format!(
            "{}: {} {}{why}.",
            if is_kept { "note" } else { "warning" },
            amount(left),
            if is_kept { "kept" } else { "left in the cluster" }
        );
        writeln!(
            streams.err,
            "{}\n  Delete them with: {cleaner}",
            hanging(&text, 2, streams.err_style.width)
        )?;
    }
    if !left.hooks_due.is_empty() {
        let text = format!(
            "warning: the run has not ended {}. With --hooks FILE, --clean runs the `end` of each hook. If you have repaired the \
             cluster yourself, delete created.json.",
            format::listed(left.hooks_due.iter().map(ToString::to_string))
        );
        writeln!(streams.err, "{}", hanging(&text, 2, streams.err_style.width))?;
    }
    Ok((is_kept || left.is_clean()) && left.hooks_due.is_empty())
}

fn amount(list: &Leftovers) -> String {
    format!(
        "{} and {}",
        format::plural(list.topics.len() as u64, "topic"),
        format::plural(list.groups.len() as u64, "group")
    )
}

fn clean(arguments: &Arguments, folder: &Path, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let access = input::access(arguments, &[], &mut Vec::new())?;
    let _claim = files::lock(real::folder_of(folder))?;
    if let Some(file) = &arguments.hooks {
        let ended = HookFile::read(file).and_then(|hooks| real::end_faults(folder, &hooks));
        ended.map_err(io::Error::other)?.iter().for_each(|sentence| _ = writeln!(streams.err, "{sentence}"));
    }
    let hint =
        arguments.hooks.as_ref().map_or(". If the run has left a fault, end it with --hooks FILE", |_| "");
    let cluster = Cluster::connect(access).map_err(|why| io::Error::other(format!("{why}{hint}")))?;
    let shown = progress::Shown::new(streams.err_style.terminal);
    let waiting = |why: &str| {
        shown.show(&tribunal_load::Progress {
            run: why.to_owned(),
            phase: "cleaning up",
            ..Default::default()
        });
    };
    let result = real::clean(folder, &cluster, waiting);
    shown.finish();
    let [before, left] = result.map_err(io::Error::other)?;
    if left.is_clean() {
        streams.show(&format!("Deleted {}.\n", amount(&before)))?;
    }
    let is_clean = say_what_is_left(&left, false, &cleaner(arguments, folder), streams)?;
    Ok(if is_clean { Exit::Met } else { Exit::Inconclusive })
}
