//! `tribunal merge`: the campaign that shards ran, as if one machine had run it.
//!
//! The runs come from files and not from threads; what is made of them is the same code.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{CampaignOptions, Gathered, Shard};

use super::outcome::{self, Output, Places};
use super::shard_file::Head;
use super::{Loaded, Streams, shard_set, signals, swarm};

/// The arguments of `tribunal merge`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal merge shards
  tribunal merge from-machine-1 from-machine-2 --out report

The report, files, output and exit code are byte for byte those of a single `tribunal run` with all seeds. Like `run`,
it repeats some failing seeds with other settings to suggest a fix, unless --no-advice is given. With --no-report,
the suggested replay commands refer to a shard file if the scenario is not on this machine.")]
pub(super) struct Arguments {
    /// Directories with the files written by `tribunal run --shard` or `tribunal swarm --shard`. If one has none, its subdirectories are searched
    #[arg(required = true, value_name = "DIR")]
    folders: Vec<PathBuf>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    shrinking: swarm::Shrinking,
}

/// The runs of all shards.
struct Merged {
    /// The first shard, which says how the scenario was called.
    first: Head,
    first_path: PathBuf,
    loaded: Loaded,
    gathered: Gathered,
}

/// Puts the campaign together and judges it.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let output = &arguments.output;
    if swarm::has_shards_in(&arguments.folders) {
        return swarm::merge(&arguments.folders, &output.for_swarm(&arguments.shrinking)?, streams);
    }
    let Merged { first, first_path, loaded, gathered } = merge(&arguments.folders, streams)?;
    let _claim = output.check(output.out.as_deref())?;
    let stop = signals::stop_flag()?;
    // This machine may have another file of that name, or none.
    let is_here = first.scenario != "-"
        && crate::library::find(Path::new(&first.scenario))
            .is_ok_and(|(here, _)| here.source == first.source);
    let file = if is_here { first.scenario } else { first_path.display().to_string() };
    let places = Places { folder: output.out.clone(), scenario: Some(file), notes: Vec::new() };
    let mut campaign = gathered.campaign();
    tribunal_sim::campaign::prove(&loaded.0, &mut campaign, &tribunal_sim::run::run_for_campaign);
    let exit = outcome::judge(output, places, &loaded, &campaign, &stop, streams)?;
    Ok(outcome::conclude(exit, &stop))
}

/// Reads the shards in these folders. It is an error if they are not one whole campaign.
fn merge(folders: &[PathBuf], streams: &mut Streams<'_>) -> io::Result<Merged> {
    let mut shards = shard_set::open::<Head>(folders)?;
    // Whatever the order of the folders, the first shard says how the scenario was called.
    shards.sort_by(|(one, path), (other, other_path)| {
        (one.shard, &one.scenario, path).cmp(&(other.shard, &other.scenario, other_path))
    });
    let (first, first_path) = shards.first().cloned().ok_or_else(|| io::Error::other(nothing_in(folders)))?;
    let one = first_path.display();
    shard_set::check_alike(&shards)?;
    let loaded = super::valid(tribunal_scenario::parse(&first.scenario, &first.source), streams)?;
    let mut loaded = loaded.ok_or_else(|| io::Error::other(format!("{one}: its scenario is invalid")))?;
    super::select::OnNetwork::recorded(&first.network).apply(&mut loaded.0);
    let options = CampaignOptions { seeds: first.seeds.clone(), variants: first.variants.clone(), jobs: 1 };
    if options.variants.iter().any(|variant| *variant >= loaded.0.variants.len()) {
        return Err(io::Error::other(format!("{one}: its variants do not match its scenario")));
    }
    let mut gathered = Gathered::new(&options);
    let damaged = shard_set::read(&shards, &mut |ended| gathered.add(ended))?;
    match missing(first.shard, &options, &gathered, &damaged) {
        Some(problem) => Err(io::Error::other(problem)),
        None => Ok(Merged { first, first_path, loaded, gathered }),
    }
}

fn nothing_in(folders: &[PathBuf]) -> String {
    let folders: Vec<String> = folders.iter().map(|folder| folder.display().to_string()).collect();
    let are = if folders.len() == 1 { "has" } else { "have" };
    format!(
        "{} {are} no shard files; `tribunal run SCENARIO --shard 1/8 --out DIR` writes shard-1-of-8.jsonl.gz",
        folders.join(", ")
    )
}

/// Which shards are missing or not finished, if some are.
fn missing(
    first: Shard,
    options: &CampaignOptions,
    gathered: &Gathered,
    damaged: &[String],
) -> Option<String> {
    let mut counts: BTreeMap<Shard, usize> = BTreeMap::new();
    for shard in gathered.runs().filter_map(|run| first.sibling_with(run, options)) {
        *counts.entry(shard).or_default() += 1;
    }
    shard_set::missing(first, &counts, &|shard| shard.run_count(options), damaged)
}
