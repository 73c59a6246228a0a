//! `tribunal swarm`: worlds that are drawn from their numbers.

mod own;
mod result;
mod shards;

use std::io;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;
pub(super) use shards::{has_shards_in, merge};
use tribunal_engine::variant::ProtocolVariant;
use tribunal_scenario::seeds::SEEDS_MAX;
use tribunal_scenario::units;
use tribunal_sim::campaign::swarm::{Tally, Visit};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{Progress, swarm};
use tribunal_worlds::{Fixed, NUMBER_MAX, World};

use super::outcome::{self, Open};
use super::progress::{Shown, Trying};
use super::scheduler::Asked;
use super::starter::FORMS;
use super::{Streams, files, signals};

const WORLDS_DEFAULT: RangeInclusive<u64> = 1..=100;

/// The arguments of `tribunal swarm`.
#[derive(Args, Debug)]
#[command(after_help = format!("\
Examples:
  tribunal swarm --for 10m
  tribunal swarm --worlds 1..300 --protocol truncate-to-high-watermark
  tribunal swarm --broker server.properties --producer producer.properties
  tribunal swarm --print 17 > world-17.toml
  tribunal swarm --worlds 1..100000 --shard 3/8 --out shards

Each world is a scenario with a random cluster, settings, load and faults. Most stay within what Kafka promises to
survive, so any violation is a finding. Findings are grouped, and each group is shrunk to a small scenario.

{FORMS}

Exit codes: 0 no finding, 1 findings, 2 invalid input, 3 undecided, 4 nothing tested, 70 a bug in tribunal, 130 interrupted"))]
pub(super) struct Arguments {
    /// The numbers of the worlds: 1..5000, or 50 for the first fifty. Default: 1..100, or with --for from 1 on
    #[arg(long, value_name = "A..B", value_parser = worlds)]
    worlds: Option<RangeInclusive<u64>>,
    /// Begin no more worlds after this time, such as 10m. Shrinking comes on top
    #[arg(long = "for", value_name = "TIME", value_parser = time)]
    time: Option<Duration>,
    /// Print the scenario of this world instead of running any
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=NUMBER_MAX),
          conflicts_with_all = ["worlds", "time", "shard", "out", "json", "junit"])]
    print: Option<u64>,
    /// Inject this known bug into every world. `tribunal explain faults` lists them
    #[arg(long, value_name = "BUG", hide_possible_values = true,
          value_parser = PossibleValuesParser::new(ProtocolVariant::NAMED.iter().map(|(name, ..)| *name)))]
    protocol: Option<String>,
    #[command(flatten)]
    own: own::OwnFiles,
    #[command(flatten)]
    output: Output,
    /// Run only one shard of the worlds, for `tribunal merge`: 3/8, or auto in a job array (auto/8 on Kubernetes)
    #[arg(long, value_name = "I/N", requires = "out", conflicts_with_all = ["time", "json", "junit", "no_report", "open", "shrink_runs"])]
    shard: Option<Asked>,
    /// Resume an interrupted shard, skipping the worlds that are already in its file
    #[arg(long, requires = "shard")]
    resume: bool,
}

/// What somebody wants to have of a swarm.
#[derive(Args, Clone, Debug)]
pub(super) struct Output {
    /// Number of parallel runs. Default: one per core
    #[arg(long, value_name = "N")]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Output directory. Default: tribunal-out/swarm-<hash>
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// Print the result as one JSON document (swarm.json) instead of text
    #[arg(long)]
    pub(super) json: bool,
    /// Also write a JUnit XML file to this path
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
    /// Do not shrink findings, write a report or create an output directory
    #[arg(long)]
    pub(super) no_report: bool,
    /// Open the report in a browser afterwards
    #[arg(long, value_enum, default_value = "no", value_name = "WHEN")]
    pub(super) open: Open,
    #[command(flatten)]
    pub(super) shrinking: Shrinking,
}

/// How far the findings of a swarm are shrunk.
#[derive(Args, Clone, Debug)]
pub(super) struct Shrinking {
    /// Most runs for shrinking each finding of a swarm; 0 turns it off
    #[arg(long, value_name = "N", default_value = "400")]
    shrink_runs: usize,
}

impl Output {
    fn jobs(&self) -> usize {
        self.jobs.map_or_else(outcome::cores, NonZeroUsize::get)
    }

    /// Sees whether the files can be written: not after an hour of runs.
    fn check(&self) -> io::Result<Option<files::Claim>> {
        outcome::claim(self.out.as_deref(), self.no_report)
    }
}

/// Reads `1..200`, or `50` for the worlds 1 to 50.
pub(super) fn worlds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let number = |text: &str| {
        let number = text.trim().parse::<u64>().ok().filter(|number| *number <= NUMBER_MAX);
        number
            .ok_or_else(|| format!("`{text}` is not a number from 0 to {NUMBER_MAX}; write `1..200` or `50`"))
    };
    let (first, last) = match text.split_once("..") {
        Some((first, last)) => (number(first)?, number(last.trim_start_matches('='))?),
        None => (1, number(text)?),
    };
    match last.checked_sub(first) {
        None => Err(format!("the range {first}..{last} is empty: the first world is greater than the last")),
        Some(SEEDS_MAX..) => {
            Err(format!("a swarm has at most {SEEDS_MAX} worlds; run several with different ranges"))
        }
        Some(_) => Ok(first..=last),
    }
}

fn time(text: &str) -> Result<Duration, String> {
    let time = units::duration(text).ok().filter(|time| !time.is_zero());
    time.ok_or_else(|| "write a positive time with its unit, such as 90s, 10m or 2h".to_owned())
}

/// The worlds of a swarm.
#[derive(Clone, PartialEq, Debug, serde::Serialize, serde::Deserialize)]
struct Drawn {
    numbers: RangeInclusive<u64>,
    fixed: Fixed,
    /// The options that gave `fixed`, as a command line has them.
    options: Vec<String>,
}

/// Runs a swarm, or a shard of it, or prints a world.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let Ok(own) = arguments.own.read(streams)? else { return Ok(Exit::Usage) };
    let fixed = Fixed { protocol: arguments.protocol.clone(), own };
    if let Some(number) = arguments.print {
        streams.show(&swarm::text_of(&World::draw(number, &fixed)))?;
        return Ok(Exit::Met);
    }
    let mut options = arguments.own.options();
    options.extend(arguments.protocol.iter().map(|name| format!("--protocol {name}")));
    let default = if arguments.time.is_some() { 1..=SEEDS_MAX } else { WORLDS_DEFAULT };
    let drawn = Drawn { numbers: arguments.worlds.clone().unwrap_or(default), fixed, options };
    let output = &arguments.output;
    if let (Some(asked), Some(out)) = (arguments.shard, &output.out) {
        return shards::run(&drawn, (asked, arguments.resume), out, output.jobs(), streams);
    }
    let _claim = output.check()?;
    let stop = signals::stop_flag()?;
    let mut tally = Tally::default();
    let numbers: Vec<u64> = drawn.numbers.clone().collect();
    visit(&drawn.fixed, (&numbers, arguments.time), output.jobs(), &stop, streams, &mut |visit| {
        tally.add(visit);
    });
    result::conclude(&drawn, &tally, output, &stop, streams)
}

/// Visits worlds in their order until the time is over, and shows the progress. Those that have begun by then are finished.
#[expect(clippy::disallowed_types, reason = "the clock decides only how many worlds run")]
fn visit(
    fixed: &Fixed,
    (numbers, time): (&[u64], Option<Duration>),
    jobs: usize,
    stop: &AtomicBool,
    streams: &Streams<'_>,
    take: &mut (dyn FnMut(Visit) + Send),
) {
    let began = std::time::Instant::now();
    let has_time = |index: usize| index == 0 || time.is_none_or(|time| began.elapsed() < time);
    let mut pending =
        numbers.iter().enumerate().take_while(|(index, _)| has_time(*index) && !stop.load(Ordering::Relaxed));
    let terminal = streams.err_style.terminal;
    let (counted, timed) = (
        Shown::new("swarm", numbers.len(), terminal && time.is_none()),
        Trying::new("swarm", terminal && time.is_some()),
    );
    let mut progress = Progress { total: numbers.len(), ..Progress::default() };
    let mut tenths = 0;
    swarm::visit_all(fixed, jobs, &mut pending.by_ref().map(|(_, number)| *number), &mut |visit| {
        progress.done += 1;
        progress.broken += usize::from(!visit.findings.is_empty());
        let message = format!("{} with a finding", progress.broken);
        match time {
            None => counted.say(progress, &message),
            Some(_) if terminal => timed.say(progress.done, &message),
            Some(time) => {
                let now = (began.elapsed().as_nanos() * 10 / time.as_nanos()).min(10);
                if std::mem::replace(&mut tenths, now) < now {
                    super::streams::tell(&format!(
                        "swarm: {} % of the time, {} runs, {message}",
                        now * 10,
                        progress.done
                    ));
                }
            }
        }
        take(visit);
    });
    counted.finish();
    timed.finish();
}
