//! `tribunal doctor`: proves that runs are deterministic, or names the first event that differs.

mod trace;
mod twins;
mod worlds;

use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::Args;
pub(super) use trace::{TraceArguments, trace};
use tribunal_scenario::Scenario;
use tribunal_scenario::plan::Network;
use tribunal_scenario::seeds::SeedSet;
use tribunal_sim::campaign::verdict::{Exit, with};
use twins::{Compared, Traced, compare};
pub(super) use worlds::{HashesArguments, hashes};

use super::words::counted;
use super::{Streams, select};

/// The arguments of `tribunal doctor`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal doctor scenarios/leader-crash.toml
  tribunal doctor scenarios/leader-crash.toml --seeds 1..5 --variant acks=1
  tribunal doctor --worlds 1..100

Runs each seed, or each world of a swarm, in two processes and compares their events. Without --seeds, uses the
scenario's first seed.
The exit code is 5 if the two runs differ.")]
pub(super) struct Arguments {
    /// Scenario file
    #[arg(value_name = "FILE", required_unless_present = "worlds")]
    file: Option<PathBuf>,
    /// Run these worlds of `tribunal swarm` instead of a file: 1..100, or 100 for the first hundred
    #[arg(long, value_name = "A..B", value_parser = super::swarm::worlds, conflicts_with_all = ["file", "seeds", "variant", "network"])]
    worlds: Option<RangeInclusive<u64>>,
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

/// Compares two runs of every case.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let (exit, what) = match (&arguments.worlds, &arguments.file) {
        (Some(numbers), _) => (
            worlds::examine(numbers, arguments.plant_nondeterminism, streams)?,
            counted(numbers.clone().count(), "world"),
        ),
        (None, file) => {
            let file = file.as_deref().unwrap_or(Path::new(""));
            let Some((mut scenario, _)) = super::load(file, streams)? else { return Ok(Exit::Usage) };
            arguments.on.apply(&mut scenario);
            let variants = match select::variants(&scenario, &arguments.variant) {
                Ok(variants) => variants,
                Err(problem) => return super::refuse(streams, &problem.0),
            };
            let (exit, cases) = examine(arguments, (file, &scenario), &variants, streams)?;
            (exit, format!("{} on the {} network", counted(cases, "case"), scenario.run.network))
        }
    };
    let answer = match exit {
        Exit::Met => format!("deterministic: {what}"),
        _ => "not deterministic, see above".to_owned(),
    };
    writeln!(streams.out, "{answer}\nexit {}: {}", exit.code(), exit.meaning())?;
    Ok(exit)
}

/// Compares the runs of a scenario, and says how many cases those were.
fn examine(
    arguments: &Arguments,
    (file, scenario): (&Path, &Scenario),
    variants: &[usize],
    streams: &mut Streams<'_>,
) -> io::Result<(Exit, usize)> {
    let first = scenario.run.seeds.iter().next().unwrap_or(1);
    let seeds = arguments.seeds.clone().unwrap_or(SeedSet::Range(first, first));
    let mut exit = Exit::Met;
    for (seed, variant) in seeds.iter().flat_map(|seed| variants.iter().map(move |variant| (seed, *variant)))
    {
        let name = format!("seed {seed}{}", with(&scenario.variants[variant].label));
        let traced = Traced::File((file, variant, scenario.run.network), seed);
        exit = exit.gravest(match compare([traced; 2], arguments.plant_nondeterminism)? {
            Compared::Identical(events) => {
                writeln!(streams.out, "✔ identical: {name}, {events} events")?;
                Exit::Met
            }
            Compared::Different(difference) => {
                write!(streams.out, "✖ {name} first differs at {difference}")?;
                Exit::NotDeterministic
            }
            Compared::Unfinished => unfinished(&name, streams)?,
        });
    }
    Ok((exit, seeds.len() * variants.len()))
}

fn unfinished(name: &str, streams: &mut Streams<'_>) -> io::Result<Exit> {
    writeln!(streams.err, "tribunal: {name}: the run did not finish; this is a bug in tribunal")?;
    Ok(Exit::Internal)
}

/// A scenario file, one of its variants, and the network.
pub(super) type Case<'a> = (&'a Path, usize, Network);

/// The first event that differs between two scenario files with one seed, in words.
pub(super) fn first_difference(cases: [Case<'_>; 2], seed: u64) -> io::Result<Option<String>> {
    match compare(cases.map(|case| Traced::File(case, seed)), false)? {
        Compared::Identical(_) => Ok(None),
        Compared::Different(difference) => Ok(Some(difference.to_string())),
        Compared::Unfinished => Err(io::Error::other("a run did not finish; this is a bug in tribunal")),
    }
}
