//! `tribunal known-bugs`: how soon a swarm finds each bug that can be injected.

use std::io;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;

use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;
use tribunal_sim::campaign::swarm;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::report::swarm::in_words;

use super::{Streams, outcome, signals};

/// The arguments of `tribunal known-bugs`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal known-bugs
  tribunal known-bugs truncate-to-high-watermark --worlds 1..1000

A world finds a bug if it has a finding with the bug, and not without it. All bugs take several minutes, most of them for
the bugs that are not found. To shrink a finding, run `tribunal swarm --worlds N..N --protocol BUG`.

Exit codes: 0 the table is complete, 2 invalid input, 130 interrupted")]
pub(super) struct Arguments {
    /// The bugs to inject, as `tribunal explain faults` lists them. Default: all
    #[arg(value_name = "BUG", hide_possible_values = true, value_parser = PossibleValuesParser::new(swarm::known_bugs()))]
    bugs: Vec<String>,
    /// The worlds to try for each bug
    #[arg(long, value_name = "A..B", default_value = "1..300", value_parser = super::swarm::worlds)]
    worlds: RangeInclusive<u64>,
    /// Number of parallel runs. Default: one per core
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Print one JSON document instead of a table
    #[arg(long)]
    json: bool,
}

/// Prints each row as soon as it is known.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let asked = |bug: &&str| arguments.bugs.is_empty() || arguments.bugs.iter().any(|it| it == bug);
    let bugs: Vec<&str> = swarm::known_bugs().filter(asked).collect();
    let numbers: Vec<u64> = arguments.worlds.clone().collect();
    let (jobs, stop) = (arguments.jobs.map_or_else(outcome::cores, NonZeroUsize::get), signals::stop_flag()?);
    let width = bugs.iter().map(|bug| bug.len()).max().unwrap_or_default();
    let line = |bug: &str, world: &str, finding: &str| format!("{bug:width$}  {world:>11}  {finding}\n");
    if !arguments.json {
        streams.show(&line("bug", "first world", "finding"))?;
    }
    let (mut rows, mut found) = (Vec::new(), 0);
    for bug in bugs {
        let first = swarm::first_to_find(bug, &numbers, jobs, &stop);
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let (world, finding) = first.map(|(world, kind)| (world, in_words(&kind))).unzip();
        found += usize::from(world.is_some());
        if !arguments.json {
            let world = world.map_or_else(|| "-".to_owned(), |world| world.to_string());
            streams.show(&line(bug, &world, finding.as_deref().unwrap_or("not found")))?;
        }
        rows.push(json!({ "bug": bug, "world": world, "finding": finding }));
    }
    let (first, last, partial) =
        (arguments.worlds.start(), arguments.worlds.end(), stop.load(Ordering::Relaxed));
    streams.show(&match arguments.json {
        true => format!("{:#}\n", json!({ "first": first, "last": last, "partial": partial, "bugs": rows })),
        false => format!("\n{found} of {} found in the worlds {first}..{last}\n", rows.len()),
    })?;
    Ok(if partial { Exit::Interrupted } else { Exit::Met })
}
