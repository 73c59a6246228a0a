//! `tribunal doctor`: proves that runs are deterministic, or names the first event that differs.
//!
//! Each case runs in two processes of this binary at the same time: what differs between two processes (addresses,
//! hash seeds, threads, the clock) would show. Their traces are compared line by line as they come, so that the
//! longest run needs no memory.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, BufRead, BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use clap::Args;

use super::{Streams, select};
use crate::campaign::verdict::{Exit, with};
use crate::run::RunOptions;
use crate::scenario::plan::Network;
use crate::scenario::seeds::SeedSet;
use crate::scenario::{self, Scenario};

/// Lines shown before the first difference.
const CONTEXT: usize = 4;
/// Event at which the planted mistake strikes.
const PLANTED_AT: u64 = 1_000;

/// The arguments of `tribunal doctor`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal doctor scenarios/leader-crash.toml
  tribunal doctor scenarios/leader-crash.toml --seeds 1..5 --variant acks=1

Runs each seed in two processes and compares their events. Without --seeds, uses the scenario's first seed.
The exit code is 5 if the two runs differ.")]
pub(super) struct Arguments {
    /// Scenario file
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Seeds to run: 1..5, or 5 for the first five
    #[arg(long, value_name = "A..B", value_parser = select::seeds)]
    seeds: Option<SeedSet>,
    /// Run only these variants
    #[arg(long, value_name = "LABEL")]
    variant: Vec<String>,
    #[command(flatten)]
    on: select::OnNetwork,
    /// Let one event depend on the process, to see that the doctor finds it
    #[arg(long, hide = true)]
    plant_nondeterminism: bool,
}

/// The arguments of the hidden `tribunal trace`.
#[derive(Args, Debug)]
pub(super) struct TraceArguments {
    /// Scenario file
    file: PathBuf,
    /// The variant's place in the matrix, from 0
    #[arg(long, default_value_t = 0)]
    variant: usize,
    /// The seed
    #[arg(long)]
    seed: u64,
    #[command(flatten)]
    on: select::OnNetwork,
    /// Let one event depend on the process
    #[arg(long)]
    plant_nondeterminism: bool,
}

/// Prints every event of one run, a line each.
pub(super) fn trace(arguments: &TraceArguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    // Problems are the parent's to report; a warning does not belong into the middle of a trace.
    let Ok((mut scenario, _)) = scenario::find(&arguments.file) else { return Ok(Exit::Usage) };
    arguments.on.apply(&mut scenario);
    let Some(plan) = scenario.variants.get(arguments.variant) else { return Ok(Exit::Usage) };
    streams.out.flush()?;
    let planted = arguments.plant_nondeterminism.then(std::process::id);
    let mut out = super::printable::Printable(BufWriter::with_capacity(1 << 16, io::stdout()));
    let mut number = 0_u64;
    let sink: crate::runtime::LineSink = Box::new(move |line: &str| {
        number += 1;
        // A parent that is gone wants no more lines.
        let _ = match planted.filter(|_| number == PLANTED_AT) {
            Some(process) => writeln!(out, "{line} process={process}"),
            None => writeln!(out, "{line}"),
        };
    });
    let outcome = crate::run::run(plan, arguments.seed, RunOptions { trace: Some(sink) });
    writeln!(streams.out, "end of {} events, hash {:016x}", outcome.event_count, outcome.trace_hash)?;
    Ok(Exit::Met)
}

/// Compares two runs of every case.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let Some((mut scenario, _)) = super::load(&arguments.file, streams)? else { return Ok(Exit::Usage) };
    arguments.on.apply(&mut scenario);
    let variants = match select::variants(&scenario, &arguments.variant) {
        Ok(variants) => variants,
        Err(problem) => {
            writeln!(streams.err, "tribunal: {problem}")?;
            return Ok(Exit::Usage);
        }
    };
    let first = scenario.run.seeds.iter().next().unwrap_or(1);
    let seeds = arguments.seeds.clone().unwrap_or(SeedSet::Range(first, first));
    let mut exit = Exit::Met;
    for seed in seeds.iter() {
        for variant in &variants {
            exit = exit.gravest(case(arguments, &scenario, *variant, seed, streams)?);
        }
    }
    let cases = seeds.len() * variants.len();
    let answer = match exit {
        Exit::Met => format!(
            "deterministic: {} on the {} network",
            super::words::counted(cases, "case"),
            scenario.run.network
        ),
        _ => "not deterministic, see above".to_owned(),
    };
    writeln!(streams.out, "{answer}\nexit {}: {}", exit.code(), exit.meaning())?;
    Ok(exit)
}

/// A scenario file, one of its variants, and the network.
pub(super) type Case<'a> = (&'a Path, usize, Network);

/// A child that prints its trace.
struct Twin {
    process: Child,
    lines: BufReader<ChildStdout>,
    line: String,
}

impl Twin {
    fn start((file, variant, network): Case<'_>, seed: u64, plant_nondeterminism: bool) -> io::Result<Twin> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg("trace").arg(file);
        command.args([
            "--variant",
            &variant.to_string(),
            "--seed",
            &seed.to_string(),
            "--network",
            network.name(),
        ]);
        if plant_nondeterminism {
            command.arg("--plant-nondeterminism");
        }
        let mut process = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
        let stdout = process.stdout.take().ok_or_else(|| io::Error::other("a child without stdout"))?;
        Ok(Twin { process, lines: BufReader::with_capacity(1 << 16, stdout), line: String::new() })
    }

    /// Reads the next line; false at the end.
    fn advance(&mut self) -> io::Result<bool> {
        self.line.clear();
        Ok(self.lines.read_line(&mut self.line)? > 0)
    }

    fn shown(&self) -> &str {
        if self.line.is_empty() { "(the trace ends here)" } else { self.line.trim_end() }
    }

    /// Ends the child and says whether it had come to its end by itself.
    fn finish(mut self, killed: bool) -> io::Result<bool> {
        if killed {
            // It may be over already.
            let _ = self.process.kill();
        }
        Ok(self.process.wait()?.success())
    }
}

/// Where two runs part.
struct Difference {
    /// The number of the event, from 1.
    event: u64,
    /// The last events that are the same.
    before: VecDeque<String>,
    left: String,
    right: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "event {}:", self.event)?;
        for line in &self.before {
            writeln!(formatter, "    {}", line.trim_end())?;
        }
        writeln!(formatter, "  A {}\n  B {}", self.left, self.right)
    }
}

/// How two runs compare.
enum Compared {
    /// So many events, all the same.
    Identical(u64),
    Different(Difference),
    /// One did not come to its end: our own bug.
    Unfinished,
}

fn compare(mut twins: [Twin; 2]) -> io::Result<Compared> {
    let mut before: VecDeque<String> = VecDeque::with_capacity(CONTEXT);
    let mut events = 0_u64;
    let [left, right] = &mut twins;
    let difference = loop {
        let (more_left, more_right) = (left.advance()?, right.advance()?);
        if left.line != right.line {
            let (left, right) = (left.shown().to_owned(), right.shown().to_owned());
            break Some((left, right));
        }
        if !more_left && !more_right {
            break None;
        }
        events += 1;
        if before.len() == CONTEXT {
            before.pop_front();
        }
        before.push_back(left.line.clone());
    };
    let [one, other] = twins;
    let Some((left, right)) = difference else {
        let whole = before.back().is_some_and(|line| line.starts_with("end of "));
        let ended = one.finish(false)? & other.finish(false)?;
        return Ok(if whole && ended { Compared::Identical(events - 1) } else { Compared::Unfinished });
    };
    one.finish(true)?;
    other.finish(true)?;
    Ok(Compared::Different(Difference { event: events + 1, before, left, right }))
}

/// The first event that differs between two scenario files with one seed, in words.
pub(super) fn first_difference(cases: [Case<'_>; 2], seed: u64) -> io::Result<Option<String>> {
    let [before, after] = cases;
    match compare([Twin::start(before, seed, false)?, Twin::start(after, seed, false)?])? {
        Compared::Identical(_) => Ok(None),
        Compared::Different(difference) => Ok(Some(difference.to_string())),
        Compared::Unfinished => Err(io::Error::other("a run did not finish; this is a bug in tribunal")),
    }
}

fn case(
    arguments: &Arguments,
    scenario: &Scenario,
    variant: usize,
    seed: u64,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let name = format!("seed {seed}{}", with(&scenario.variants[variant].label));
    let twin = || {
        Twin::start((&arguments.file, variant, scenario.run.network), seed, arguments.plant_nondeterminism)
    };
    match compare([twin()?, twin()?])? {
        Compared::Identical(events) => {
            writeln!(streams.out, "✔ identical: {name}, {events} events")?;
            Ok(Exit::Met)
        }
        Compared::Different(difference) => {
            write!(streams.out, "✖ {name} first differs at {difference}")?;
            Ok(Exit::NotDeterministic)
        }
        Compared::Unfinished => {
            writeln!(streams.err, "tribunal: {name}: the run did not finish; this is a bug in tribunal")?;
            Ok(Exit::Internal)
        }
    }
}
