//! `tribunal doctor --worlds`: two processes run all worlds as a swarm does, and print two hashes for each.
//!
//! That is several times faster than printing every event. Only a world whose hashes differ is run again for its events.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::ops::RangeInclusive;
use std::sync::mpsc;

use clap::Args;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{Progress, swarm};
use tribunal_worlds::Fixed;

use super::twins::{Compared, Traced, Twin, compare, own_command};
use crate::cli::progress::Shown;
use crate::cli::{Streams, outcome};

/// The second process runs so many worlds at a time backwards, so what one run leaves behind for the next shows too.
const REVERSED: usize = 10;
/// Chance may give two equal runs, so a world is repeated so often to find the event.
const ATTEMPTS: usize = 10;
/// In place of the hashes of a run that has not ended.
const UNFINISHED: &str = "unfinished";
/// After the hashes of a world in which a swarm would find something.
const FINDING: &str = ", with a finding";

/// The arguments of the hidden `tribunal hashes`.
#[derive(Args, Debug)]
pub(in crate::cli) struct HashesArguments {
    /// The numbers of the worlds
    #[arg(value_parser = crate::cli::swarm::worlds)]
    worlds: RangeInclusive<u64>,
    /// Run them in another order
    #[arg(long)]
    reorder: bool,
    /// Let the hashes depend on the process
    #[arg(long)]
    plant_nondeterminism: bool,
}

/// Prints a line for each world: its number, and the hashes of its events and of its result.
pub(in crate::cli) fn hashes(arguments: &HashesArguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let mut numbers: Vec<u64> = arguments.worlds.clone().collect();
    if arguments.reorder {
        numbers.chunks_mut(REVERSED).for_each(<[u64]>::reverse);
    }
    let planted = arguments.plant_nondeterminism.then(std::process::id);
    let (visited, visits) = mpsc::channel();
    std::thread::Builder::new().spawn(move || {
        let jobs = (outcome::cores() / 2).max(1);
        swarm::visit_all(&Fixed::default(), jobs, &mut numbers.into_iter(), &mut |visit| {
            _ = visited.send(visit);
        });
    })?;
    // If the parent is gone, the process ends.
    for visit in visits.iter().take_while(|_| crate::cli::streams::is_out_open()) {
        let mut result = DefaultHasher::new();
        (format!("{visit:?}"), planted).hash(&mut result);
        let hashes = visit.trace_hash().map_or_else(
            || UNFINISHED.to_owned(),
            |events| format!("events {events:016x}, result {:016x}", result.finish()),
        );
        let finding = if visit.findings.is_empty() { "" } else { FINDING };
        writeln!(streams.out, "{} {hashes}{finding}", visit.world)?;
        streams.out.flush()?;
    }
    Ok(Exit::Met)
}

/// Compares the worlds, and shows those that differ.
pub(super) fn examine(
    numbers: &RangeInclusive<u64>,
    plant: bool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let start = |reorder: bool| {
        let mut command = own_command("hashes", plant)?;
        command.arg(format!("{}..{}", numbers.start(), numbers.end())).args(reorder.then_some("--reorder"));
        Twin::start(command)
    };
    let mut twins = [start(false)?, start(true)?];
    let mut progress = Progress { total: numbers.clone().count(), ..Progress::default() };
    let shown = Shown::new("doctor", progress.total, streams.err_style.terminal);
    let (mut unpaired, mut exit, mut differing) = (BTreeMap::<u64, String>::new(), Exit::Met, 0);
    for side in (0..progress.total).flat_map(|_| 0..2) {
        let twin = &mut twins[side];
        twin.advance()?;
        let Some((Ok(world), hashes)) =
            twin.line.trim_end().split_once(' ').map(|(world, rest)| (world.parse(), rest))
        else {
            break;
        };
        let Some(other) = unpaired.remove(&world) else {
            unpaired.insert(world, hashes.to_owned());
            continue;
        };
        if hashes.starts_with(UNFINISHED) || other.starts_with(UNFINISHED) {
            exit = exit.gravest(super::unfinished(&format!("world {world}"), streams)?);
        } else if hashes != other {
            exit = exit.gravest(Exit::NotDeterministic);
            differing += 1;
            write!(streams.out, "✖ world {world} {}", difference(world, [&other, hashes], plant)?)?;
        } else if hashes.ends_with(FINDING) {
            let command = format!("tribunal swarm --worlds {world}..{world}");
            writeln!(streams.out, "world {world} is identical and has a finding, which `{command}` shows")?;
        }
        progress.done += 1;
        shown.say(progress, &format!("{differing} not identical"));
    }
    shown.finish();
    if progress.done < progress.total || !(twins[0].finish()? & twins[1].finish()?) {
        return Ok(exit.gravest(super::unfinished(&format!("after {} worlds", progress.done), streams)?));
    }
    Ok(exit)
}

/// The first event that differs, or else what is known.
fn difference(world: u64, [one, other]: [&str; 2], plant: bool) -> io::Result<String> {
    for _ in 0..ATTEMPTS {
        if let Compared::Different(difference) = compare([Traced::World(world); 2], plant)? {
            return Ok(format!("first differs at {difference}"));
        }
    }
    Ok(format!(
        "differs, but {ATTEMPTS} pairs of runs by itself had the same events. The cause is rare, in the verdicts, or left by an \
         earlier world:\n  A {one}\n  B {other}\n"
    ))
}
