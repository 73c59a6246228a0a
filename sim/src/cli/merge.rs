//! `tribunal merge`: the campaign that shards ran, as if one machine had run it.
//!
//! The runs come from files and not from threads; what is made of them is the same code.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;

use super::outcome::{self, Output, Places};
use super::shard_file::{Reader, shard_of};
use super::{Streams, files};
use crate::campaign::verdict::Exit;
use crate::campaign::{CampaignOptions, Gathered, Shard};
use crate::scenario;

/// Shards that a message names.
const NAMED_MAX: usize = 20;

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
    /// Directories with the files written by `tribunal run --shard`
    #[arg(required = true, value_name = "DIR")]
    folders: Vec<PathBuf>,
    #[command(flatten)]
    output: Output,
}

/// Puts the campaign together and judges it.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let mut shards = Vec::new();
    for path in files_in(&arguments.folders)? {
        // Not kept open: a process may have fewer files than a campaign has shards.
        let (head, _) = Reader::open(&path)?;
        shards.push((head, path));
    }
    // Whatever the order of the folders, the first shard says how the scenario was called.
    shards.sort_by(|(one, path), (other, other_path)| {
        (one.shard, &one.scenario, path).cmp(&(other.shard, &other.scenario, other_path))
    });
    let Some((first, first_path)) = shards.first() else {
        return super::refuse(streams, &nothing_in(&arguments.folders));
    };
    for (head, path) in &shards {
        if let Some(difference) = first.difference(head) {
            let (one, other) = (first_path.display(), path.display());
            return super::refuse(
                streams,
                &format!("{one} and {other} belong to different campaigns: {difference}"),
            );
        }
    }
    let Some(loaded) = super::said(scenario::parse(&first.scenario, &first.source), streams)? else {
        return Ok(Exit::Usage);
    };
    let options = CampaignOptions { seeds: first.seeds.clone(), variants: first.variants.clone(), jobs: 1 };
    if options.variants.iter().any(|variant| *variant >= loaded.0.variants.len()) {
        return super::refuse(
            streams,
            &format!("{}: its variants do not match its scenario", first_path.display()),
        );
    }
    let mut gathered = Gathered::new(&options);
    let mut damaged = Vec::new();
    for (_, path) in &shards {
        let (_, mut reader) = Reader::open(path)?;
        while let Some(ended) = reader.run()? {
            gathered.add(ended);
        }
        if reader.is_damaged {
            damaged.push(path.display().to_string());
        }
    }
    if let Some(problem) = missing(first.shard.of(), &options, &gathered, &damaged) {
        return super::refuse(streams, &problem);
    }
    let output = &arguments.output;
    let stop = outcome::stop_on_interrupt();
    output.check(output.out.as_deref())?;
    let mut suites = Vec::new();
    // This machine may have another file of that name, or none.
    let is_here = first.scenario != "-"
        && scenario::find(Path::new(&first.scenario)).is_ok_and(|(here, _)| here.source == first.source);
    let file = if is_here { first.scenario.clone() } else { first_path.display().to_string() };
    let places = Places { folder: output.out.clone(), scenario: Some(file) };
    let exit = outcome::judge(output, places, &loaded, gathered.campaign(), &stop, &mut suites, streams)?;
    outcome::conclude(output, exit, &stop, suites)
}

/// The files of shards in these folders; a file may be named itself.
fn files_in(folders: &[PathBuf]) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for folder in folders {
        if folder.is_file() {
            found.push(folder.clone());
            continue;
        }
        for entry in fs::read_dir(folder).map_err(|error| files::named(folder, &error))? {
            let path = entry.map_err(|error| files::named(folder, &error))?.path();
            let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
            if name.and_then(|name| shard_of(&name)).is_some() {
                found.push(path);
            }
        }
    }
    Ok(found)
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
fn missing(of: usize, options: &CampaignOptions, gathered: &Gathered, damaged: &[String]) -> Option<String> {
    let mut open = Vec::new();
    for shard in (1..=of).filter_map(|number| Shard::new(number, of).ok()) {
        let (asked, ended) =
            (shard.runs(options).count(), shard.runs(options).filter(|run| gathered.has(*run)).count());
        match ended {
            _ if ended == asked => {}
            0 => open.push(shard.to_string()),
            _ => open.push(format!("{shard} ({ended} of {asked} runs finished)")),
        }
    }
    if open.is_empty() {
        return None;
    }
    let more = open.len().saturating_sub(NAMED_MAX);
    open.truncate(NAMED_MAX);
    if more > 0 {
        open.push(format!("and {more} more"));
    }
    let damaged = if damaged.is_empty() {
        String::new()
    } else {
        format!("; the end of {} cannot be read", damaged.join(", "))
    };
    Some(format!(
        "missing or incomplete shards: {}{damaged}. Run them again with --resume, or pass the directories that contain them",
        open.join(", ")
    ))
}
