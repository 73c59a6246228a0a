//! The command line.
//!
//! stdout carries the result and nothing else: text, or with `--json` one document. Progress, warnings and errors go
//! to stderr. Files are only written under `--out`. The exit codes are those of [`Exit`]. Commands write to the
//! streams they are given, so that they can be tested; this file opens the real ones.

mod case;
mod check;
mod compare;
mod cost;
mod demo;
mod doctor;
mod error_meanings;
mod explain;
mod files;
mod junit;
mod list;
mod merge;
mod new;
mod outcome;
mod printable;
mod progress;
mod replay;
mod run;
mod scheduler;
mod select;
mod serve;
mod shard;
mod shard_file;
mod shrink;
mod style;
mod text;
mod words;

use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

use crate::campaign::verdict::Exit;
use crate::scenario::{self, Diagnostic, Diagnostics, Scenario};
use printable::Printable;
use style::Style;

/// Puts a Kafka configuration on trial.
#[derive(Parser, Debug)]
#[command(
    name = "tribunal",
    version = crate::report::ENGINE_VERSION,
    about = "Puts a Kafka configuration on trial",
    long_about = "Runs a whole Kafka-protocol cluster in a deterministic simulation, breaks it as a scenario file says, \
                  and judges what the settings promise. The same binary, scenario and seed give the same run.",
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
  tribunal demo                                    a lesson in some seconds
  tribunal list                                    what there is to run
  tribunal run leader-crash                        all variants, all seeds, a verdict and a report
  tribunal trial --producer producer.properties    your own settings, against what usually breaks
  tribunal new my-scenario                         the same as a file to go on from
  tribunal check my-scenario.toml                  what is wrong with a file, and what it would do
  tribunal replay tribunal-out/*/report.html       run the case of a report again
  tribunal serve                                   a cluster for real Kafka clients on 127.0.0.1:9092
  tribunal explain acks                            what a word, a code or a setting means

Exit codes: 0 expectations met, 1 not met, 2 usage or bad scenario, 3 undecided, 4 nothing tested,
            5 not deterministic, 70 a bug in tribunal, 130 interrupted";

const SCHEMA: &str = "\
Example:
  tribunal schema > tribunal.schema.json

With `#:schema ./tribunal.schema.json` as the first line of a scenario, editors that know TOML (Taplo, Even Better TOML)
complete its keys and Kafka's settings, and underline what is unknown.";

#[derive(Subcommand, Debug)]
enum Command {
    /// See a lesson in some seconds: what acks is worth when a leader dies
    Demo(run::How),
    /// Run scenarios and judge them
    Run(run::Arguments),
    /// Put together what several machines ran: the result of one `tribunal run`
    Merge(merge::Arguments),
    /// Put your own settings on trial: the files of your brokers, producers and consumers
    Trial(new::TrialArguments),
    /// Write a scenario to go on from
    New(new::NewArguments),
    /// Say what is wrong with scenario files, or what they would do
    Check(check::Arguments),
    /// Run one case again, from a report or a scenario
    Replay(replay::Arguments),
    /// Make a case that fails smaller, until only what it needs is left
    Shrink(shrink::Arguments),
    /// Say what is different between two runs
    Compare(compare::Arguments),
    /// Prove that runs are deterministic, or name the first event that differs
    Doctor(doctor::Arguments),
    /// Serve a cluster to real Kafka clients
    Serve(serve::Arguments),
    /// List scenarios
    List(list::Arguments),
    /// Print the JSON schema of scenario files, for editors
    #[command(after_help = SCHEMA)]
    Schema,
    /// Explain a code, a guarantee, a Kafka setting or a word
    Explain(explain::Arguments),
    /// Print every event of one run
    #[command(hide = true)]
    Trace(doctor::TraceArguments),
}

/// The streams of a command and how to draw on them.
struct Streams<'a> {
    out: &'a mut dyn Write,
    err: &'a mut dyn Write,
    /// Style of stdout.
    style: Style,
    /// Style of stderr.
    err_style: Style,
}

/// Runs the command line of this process.
#[must_use]
pub fn main() -> ExitCode {
    let cli = Cli::parse();
    let (mut out, mut err) = (Printable(io::stdout().lock()), Printable(io::stderr()));
    let style = Style::of(&io::stdout());
    let err_style = Style::of(&io::stderr());
    let mut streams = Streams { out: &mut out, err: &mut err, style, err_style };
    let exit = catch_unwind(AssertUnwindSafe(|| execute(cli.command, &mut streams)));
    let exit = match exit {
        Ok(Ok(exit)) => exit,
        // Whoever closed the pipe has seen enough.
        Ok(Err(error)) if error.kind() == io::ErrorKind::BrokenPipe => Exit::Met,
        Ok(Err(error)) => {
            // If stderr is gone, too, there is nobody to tell.
            let _ = writeln!(streams.err, "tribunal: {error}");
            Exit::Usage
        }
        Err(_) => {
            let _ = writeln!(io::stderr(), "tribunal: this is a bug in tribunal; the lines above say where.");
            Exit::Internal
        }
    };
    ExitCode::from(exit.code())
}

fn execute(command: Command, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let exit = match command {
        Command::Demo(how) => demo::execute(&how, streams),
        Command::Run(arguments) => run::execute(&arguments, streams),
        Command::Merge(arguments) => merge::execute(&arguments, streams),
        Command::Trial(arguments) => new::trial(&arguments, streams),
        Command::New(arguments) => new::new(&arguments, streams),
        Command::Check(arguments) => check::execute(&arguments, streams),
        Command::Replay(arguments) => replay::execute(&arguments, streams),
        Command::Shrink(arguments) => shrink::execute(&arguments, streams),
        Command::Compare(arguments) => compare::execute(&arguments, streams),
        Command::Doctor(arguments) => doctor::execute(&arguments, streams),
        Command::Serve(arguments) => serve::execute(&arguments, streams),
        Command::List(arguments) => list::execute(&arguments, streams),
        Command::Schema => schema(streams),
        Command::Explain(arguments) => explain::execute(&arguments, streams),
        Command::Trace(arguments) => doctor::trace(&arguments, streams),
    }?;
    streams.out.flush()?;
    Ok(exit)
}

fn schema(streams: &mut Streams<'_>) -> io::Result<Exit> {
    writeln!(streams.out, "{:#}", scenario::json_schema())?;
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
    said(scenario::find(path), streams)
}

/// Draws what is wrong with a scenario.
fn said(found: Result<Loaded, Diagnostics>, streams: &mut Streams<'_>) -> io::Result<Option<Loaded>> {
    let style = streams.err_style;
    match found {
        Ok((scenario, warnings)) => {
            if !warnings.is_empty() {
                let drawn = Diagnostics {
                    file_name: scenario.file_name.clone(),
                    source: scenario.source.clone(),
                    problems: warnings.clone(),
                };
                write!(streams.err, "{}", drawn.render(style.colour, style.width))?;
            }
            Ok(Some((scenario, warnings)))
        }
        Err(problems) => {
            write!(streams.err, "{}", problems.render(style.colour, style.width))?;
            Ok(None)
        }
    }
}
