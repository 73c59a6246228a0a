//! The shards of a swarm: `swarm-3-of-8.jsonl.gz` has every eighth world from the third on, and `merge` adds them up.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use tribunal_scenario::seeds::SEEDS_MAX;
use tribunal_sim::campaign::Shard;
use tribunal_sim::campaign::swarm::{Tally, Visit};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_worlds::NUMBER_MAX;

use super::{Drawn, Output, result};
use crate::cli::scheduler::Asked;
use crate::cli::shard_file::{self, FORMAT, Header, Writer};
use crate::cli::{Streams, shard, shard_set, signals};
use crate::version::VERSION;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
struct Head {
    format: u64,
    tribunal: String,
    shard: Shard,
    drawn: Drawn,
}

impl Header for Head {
    const KIND: &'static str = "swarm";
    type Line = Visit;

    fn shard(&self) -> Shard {
        self.shard
    }

    fn is_within_limits(&self) -> bool {
        let (first, last) = (*self.drawn.numbers.start(), *self.drawn.numbers.end());
        last <= NUMBER_MAX && last.checked_sub(first).is_some_and(|more| more < SEEDS_MAX)
    }

    fn difference(&self, other: &Head) -> Option<String> {
        let range = |head: &Head| format!("{}..{}", head.drawn.numbers.start(), head.drawn.numbers.end());
        let (own, its) = (self.shard.of(), other.shard.of());
        if self.drawn.numbers != other.drawn.numbers {
            Some(format!("the worlds are {} and {}", range(self), range(other)))
        } else if self.drawn.fixed != other.drawn.fixed {
            Some("--protocol or the settings files differ".to_owned())
        } else {
            (own != its).then(|| format!("the shard counts are {own} and {its}"))
        }
    }

    fn number(visit: &Visit) -> usize {
        visit.world as usize
    }
}

fn worlds_of(drawn: &Drawn, shard: Shard) -> impl Iterator<Item = u64> {
    (drawn.numbers.start() + shard.number() as u64 - 1..=*drawn.numbers.end()).step_by(shard.of())
}

/// Visits the worlds of a shard that its file in `folder` does not have.
pub(crate) fn run(
    drawn: &Drawn,
    (asked, resume): (Asked, bool),
    folder: &Path,
    jobs: usize,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let resumed = resume.then(|| shard::count_in::<Head>(folder)).flatten();
    let shard = asked.shard(resumed, &|name| std::env::var(name).ok()).map_err(io::Error::other)?;
    shard::check_folder::<Head>(folder, shard)?;
    let head = Head { format: FORMAT, tribunal: VERSION.to_owned(), shard, drawn: drawn.clone() };
    let (mut writer, known) = Writer::open(folder, &head, resume)?;
    let known: BTreeSet<usize> = known.into_iter().collect();
    let numbers: Vec<u64> =
        worlds_of(drawn, shard).filter(|world| !known.contains(&(*world as usize))).collect();
    let stop = signals::stop_flag()?;
    let (mut written, mut ended) = (Ok(()), 0);
    super::visit(&drawn.fixed, (&numbers, None), jobs, &stop, streams, &mut |visit| {
        ended += 1;
        if written.is_ok() {
            written = writer.add(&visit);
        }
        // What cannot be kept need not run.
        stop.fetch_or(written.is_err(), Ordering::Relaxed);
    });
    written?;
    writer.finish()?;
    let exit = if ended < numbers.len() { Exit::Interrupted } else { Exit::Met };
    let title = format!("Worlds {}..{}", drawn.numbers.start(), drawn.numbers.end());
    shard::print::<Head>(folder, shard, (known.len(), ended, numbers.len()), &title, exit, streams)?;
    Ok(exit)
}

/// Whether there is the shard of a swarm among these folders and files.
pub(in crate::cli) fn has_shards_in(folders: &[PathBuf]) -> bool {
    shard_set::paths::<Head>(folders).is_ok_and(|paths| paths.iter().any(|path| is_named::<Head>(path)))
}

fn is_named<H: Header>(path: &Path) -> bool {
    path.file_name().is_some_and(|name| H::shard_of(&name.to_string_lossy()).is_some())
}

/// Adds the shards up, and concludes as one machine does.
pub(in crate::cli) fn merge(
    folders: &[PathBuf],
    output: &Output,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let (drawn, tally) = read(folders)?;
    let (_claim, stop) = (output.check()?, signals::stop_flag()?);
    result::conclude(&drawn, &tally, output, &stop, streams)
}

fn read(folders: &[PathBuf]) -> io::Result<(Drawn, Tally)> {
    if let Some(other) =
        shard_set::paths::<shard_file::Head>(folders)?.iter().find(|path| is_named::<shard_file::Head>(path))
    {
        let other = other.display();
        return Err(io::Error::other(format!(
            "{other} is the shard of a scenario, but others are of a swarm; merge them separately"
        )));
    }
    let mut shards = shard_set::open::<Head>(folders)?;
    shards.sort_by(|(one, path), (other, other_path)| (one.shard, path).cmp(&(other.shard, other_path)));
    shard_set::check_alike(&shards)?;
    let (Head { shard: first, drawn, .. }, _) =
        shards.first().ok_or_else(|| io::Error::other("the shard files are gone"))?;
    let (mut tally, mut seen, mut counts) = (Tally::default(), BTreeSet::new(), BTreeMap::new());
    let damaged = shard_set::read(&shards, &mut |visit| {
        if drawn.numbers.contains(&visit.world) && seen.insert(visit.world) {
            let place = (visit.world - drawn.numbers.start()) as usize;
            if let Ok(shard) = Shard::new(place % first.of() + 1, first.of()) {
                *counts.entry(shard).or_default() += 1;
            }
            tally.add(visit);
        }
    })?;
    match shard_set::missing(*first, &counts, &|shard| worlds_of(drawn, shard).count(), &damaged) {
        Some(problem) => Err(io::Error::other(problem)),
        None => Ok((drawn.clone(), tally)),
    }
}
