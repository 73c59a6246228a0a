//! The command line.
//!
//! stdout carries the result and nothing else: text, or with `--json` one document. Progress, warnings and errors go
//! to stderr. Files are only written under `--out`. The exit codes are those of [`Exit`]. Commands print through
//! [`streams`], take signals through [`signals`], and end in [`ending`].

#![expect(clippy::disallowed_methods, reason = "no run reaches the command line")]

mod access;
mod alerts;
mod application;
mod bench;
mod case;
mod check;
mod compare;
mod completions;
mod connect;
mod connector_resource;
mod control;
mod cost;
mod demo;
mod doctor;
mod ending;
mod error_meanings;
mod explain;
mod figures;
mod files;
mod junit;
mod known_bugs;
mod limits;
mod list;
mod merge;
mod mirror;
mod mirror_status;
mod new;
mod outcome;
mod placement;
mod printable;
mod progress;
mod registry;
mod replay;
mod run;
mod scheduler;
mod search;
mod select;
mod serve;
mod settings_read;
mod shard;
mod shard_file;
mod shard_set;
mod shrink;
mod signals;
mod starter;
mod streams;
mod style;
mod survey;
mod swarm;
mod table;
mod text;
mod warnings;
mod words;

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use ending::Delivery;
use printable::Printable;
use streams::{Stream, Streams};
use style::Style;
use tribunal_scenario::{Diagnostic, Diagnostics, Scenario};
use tribunal_sim::campaign::verdict::Exit;

/// Puts a Kafka configuration on trial.
#[derive(Parser, Debug)]
#[command(
    name = "tribunal",
    version = crate::version::VERSION,
    about = "Tests Kafka settings against failures in a simulated cluster",
    long_about = "Simulates a Kafka cluster, injects the failures that a scenario describes, and shows whether your settings lose, \
         duplicate or delay records. The same binary, scenario and seed always give the same run.",
    after_help = EXAMPLES,
    subcommand_required = true,
    arg_required_else_help = true
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "\
Start here:
  tribunal demo                                    run a short example
  tribunal list                                    list the built-in scenarios
  tribunal run leader-crash                        run a scenario and write a report
  tribunal trial --producer producer.properties    test your own settings against common failures
  tribunal try --input orders=FILE -- COMMAND      test your own application against common failures
  tribunal bench --bootstrap localhost:9092        measure a real cluster
  tribunal swarm --for 1m                          look for failures in random scenarios
  tribunal new my-scenario                         create a starter scenario
  tribunal check my-scenario.toml                  validate a scenario and show its plan
  tribunal replay tribunal-out/*/report.html       reproduce the run that a report shows
  tribunal serve                                   start a cluster for real clients on 127.0.0.1:9092
  tribunal explain acks                            look up a setting, an error code or a term

Exit codes: 0 expectations met, 1 not met, 2 invalid input, 3 undecided, 4 nothing tested,
            5 not deterministic, 70 a bug in tribunal, 130 interrupted";

const SCHEMA: &str = "\
Example:
  tribunal schema > tribunal.schema.json

With `#:schema ./tribunal.schema.json` as the first line of a scenario, TOML editors (Taplo, Even Better TOML)
complete scenario keys and Kafka settings, and underline unknown ones.";

#[derive(Subcommand, Debug)]
enum Command {
    /// Run a short example: acks=1 and acks=all when a leader crashes
    Demo(run::How),
    /// Run scenarios and check their guarantees
    Run(run::Arguments),
    /// Merge the shards from several machines into one result
    Merge(merge::Arguments),
    /// Test your broker, producer and consumer properties against common failures
    Trial(new::TrialArguments),
    /// Test your own application: run it against a cluster, inject faults, and judge what it loses
    Try(Box<application::Arguments>),
    /// Measure a real cluster: latency, the highest rate, and whether it loses records while brokers restart
    Bench(Box<bench::Arguments>),
    /// Draw random clusters, settings, loads and faults, and shrink what they find
    Swarm(swarm::Arguments),
    /// Inject each known bug into drawn worlds, and show the first world that finds it
    KnownBugs(known_bugs::Arguments),
    /// Create a starter scenario
    New(new::NewArguments),
    /// Validate scenario files and show what they would run
    Check(check::Arguments),
    /// Reproduce one run from a report or a scenario
    Replay(replay::Arguments),
    /// Reduce a failing run to a minimal scenario
    Shrink(shrink::Arguments),
    /// Compare two reports
    Compare(compare::Arguments),
    /// Verify that runs are deterministic, or show the first event that differs
    Doctor(doctor::Arguments),
    /// Start a cluster for real Kafka clients
    Serve(serve::Arguments),
    /// Run a standalone Kafka Connect worker: files, and the changes of a PostgreSQL database
    Connect(connect::Arguments),
    /// Mirror topics and group offsets between Kafka clusters, as MirrorMaker 2 does
    Mirror(mirror::Arguments),
    /// List scenarios: lessons and known bugs
    List(list::Arguments),
    /// Print the JSON schema of scenario files, for editors
    #[command(after_help = SCHEMA)]
    Schema,
    /// Explain a Kafka setting, an error code, a guarantee or a term
    Explain(explain::Arguments),
    /// Print a completion script for a shell
    Completions(completions::Arguments),
    /// Print every event of one run
    #[command(hide = true)]
    Trace(doctor::TraceArguments),
    /// Print the hashes of worlds
    #[command(hide = true)]
    Hashes(doctor::HashesArguments),
}

impl Command {
    /// Whether its product is what it prints, and not a verdict, a file or a service. `has` says whether an option was given.
    fn is_printed(&self, has: impl Fn(&str) -> bool) -> bool {
        match self {
            Command::Demo(_)
            | Command::Run(_)
            | Command::Merge(_)
            | Command::Trial(_)
            | Command::Try(_)
            | Command::Bench(_)
            | Command::Swarm(_)
            | Command::New(_)
            | Command::Serve(_)
            | Command::Connect(_)
            | Command::Mirror(_) => ["json", "print", "dry_run", "status"].into_iter().any(has),
            Command::Shrink(arguments) => arguments.out().is_none(),
            _ => true,
        }
    }
}

/// Runs the command line of this process.
pub(crate) fn main() -> ExitCode {
    signals::survive_size_limit();
    let exit = match Cli::command().try_get_matches().and_then(|matches| deliver(&matches)) {
        Ok(exit) => exit,
        Err(error) if error.use_stderr() => error.exit(),
        Err(help) => {
            streams::try_out(|| help.print());
            ending::exit(Exit::Met, streams::lost_output().is_none())
        }
    };
    ExitCode::from(exit.code())
}

fn deliver(matches: &ArgMatches) -> Result<Exit, clap::Error> {
    let command = Cli::from_arg_matches(matches)?.command;
    let (name, options) = matches.subcommand().unwrap_or(("", matches));
    let has = |option: &str| {
        options.ids().any(|id| id == option) && options.value_source(option) == Some(ValueSource::CommandLine)
    };
    let junit = (has("junit") && !has("dry_run")).then(|| options.get_one::<PathBuf>("junit")).flatten();
    let delivery = Delivery {
        command: &format!("tribunal {name}"),
        junit: junit.map(PathBuf::as_path),
        is_printed: command.is_printed(has),
    };
    let mut streams = Streams {
        out: &mut streams::out(),
        err: &mut Printable(Stream::Err),
        style: Style::of(&io::stdout()),
        err_style: Style::of(&io::stderr()),
        suites: Vec::new(),
        failures: Vec::new(),
    };
    Ok(delivery.of(|streams| execute(command, streams), &mut streams))
}

fn execute(command: Command, streams: &mut Streams<'_>) -> io::Result<Exit> {
    match command {
        Command::Demo(how) => demo::execute(&how, streams),
        Command::Run(arguments) => run::execute(&arguments, streams),
        Command::Merge(arguments) => merge::execute(&arguments, streams),
        Command::Trial(arguments) => new::trial(&arguments, streams),
        Command::Try(arguments) => application::execute(&arguments, streams),
        Command::Bench(arguments) => bench::execute(&arguments, streams),
        Command::Swarm(arguments) => swarm::execute(&arguments, streams),
        Command::KnownBugs(arguments) => known_bugs::execute(&arguments, streams),
        Command::New(arguments) => new::new(&arguments, streams),
        Command::Check(arguments) => check::execute(&arguments, streams),
        Command::Replay(arguments) => replay::execute(&arguments, streams),
        Command::Shrink(arguments) => shrink::execute(&arguments, streams),
        Command::Compare(arguments) => compare::execute(&arguments, streams),
        Command::Doctor(arguments) => doctor::execute(&arguments, streams),
        Command::Serve(arguments) => serve::execute(&arguments, streams),
        Command::Connect(arguments) => connect::execute(&arguments, streams),
        Command::Mirror(arguments) => mirror::execute(&arguments, streams),
        Command::List(arguments) => list::execute(&arguments, streams),
        Command::Schema => schema(streams),
        Command::Explain(arguments) => explain::execute(&arguments, streams),
        Command::Completions(arguments) => completions::execute(&arguments, streams),
        Command::Trace(arguments) => doctor::trace(&arguments, streams),
        Command::Hashes(arguments) => doctor::hashes(&arguments, streams),
    }
}

fn schema(streams: &mut Streams<'_>) -> io::Result<Exit> {
    writeln!(streams.out, "{:#}", tribunal_scenario::json_schema())?;
    Ok(Exit::Met)
}

/// Says why a command does nothing.
fn refuse(streams: &mut Streams<'_>, problem: &str) -> io::Result<Exit> {
    writeln!(streams.err, "tribunal: {problem}")?;
    Ok(Exit::Usage)
}

/// A scenario and its warnings.
type Loaded = (Scenario, Vec<Diagnostic>);

/// Loads a scenario; problems and warnings go to stderr. `None` if it cannot be run.
fn load(path: &Path, streams: &mut Streams<'_>) -> io::Result<Option<Loaded>> {
    let loaded = load_quietly(path, streams)?;
    if let Some((scenario, warnings)) = loaded.as_ref().filter(|(_, warnings)| !warnings.is_empty()) {
        let drawn = Diagnostics {
            file_name: scenario.file_name.clone(),
            source: scenario.source.clone(),
            problems: warnings.clone(),
        };
        write!(streams.err, "{}", streams.err_style.diagnostics(&drawn))?;
    }
    Ok(loaded)
}

/// The same for a command whose warnings follow its verdict.
fn load_quietly(path: &Path, streams: &mut Streams<'_>) -> io::Result<Option<Loaded>> {
    valid(crate::library::find(path), streams)
}

/// Draws what keeps a scenario from running.
fn valid(found: Result<Loaded, Diagnostics>, streams: &mut Streams<'_>) -> io::Result<Option<Loaded>> {
    if let Err(problems) = &found {
        write!(streams.err, "{}", streams.err_style.diagnostics(problems))?;
    }
    Ok(found.ok())
}
