//! `tribunal run --shard`: one share of a campaign, for `tribunal merge`.
//!
//! A shard gives no verdict, and its exit code says only whether its runs ended: schedulers start again what fails.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_reports::format;

use super::cost::Cost;
use super::progress::Shown;
use super::shard_file::{Head, Writer, name_of, shard_of};
use super::{Loaded, Streams, files};
use crate::campaign::verdict::Exit;
use crate::campaign::{self, CampaignOptions, End, Ended, Shard};
use crate::report::quoted;
use crate::scenario::seeds::SeedSet;
use crate::scenario::{self, Scenario};

/// Does the runs of a shard that its file in `folder` does not have.
pub(super) fn execute(
    folder: &Path,
    shard: Shard,
    resume: bool,
    (scenario, _): &Loaded,
    options: &CampaignOptions,
    stop: &AtomicBool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    // Merge has only this text: better to hear now that it cannot be read than in an hour.
    if let Err(problems) = scenario::parse(&scenario.file_name, &scenario.source) {
        write!(streams.err, "{}", problems.render(streams.err_style.colour, streams.err_style.width))?;
        return Ok(Exit::Usage);
    }
    files::check_writable(folder)?;
    if let Some(other) = divided_otherwise(folder, shard)? {
        return super::refuse(
            streams,
            &format!(
                "{} contains shard {other}, which has a different shard count than {shard}; correct --shard, or choose \
                 another --out",
                folder.display()
            ),
        );
    }
    let (mut writer, mut known) = Writer::open(folder, &Head::new(scenario, options, shard), resume)?;
    known.sort_unstable();
    let runs: Vec<usize> = shard.runs(options).filter(|run| known.binary_search(run).is_err()).collect();
    let seeds = options.seeds.iter().collect::<Vec<u64>>();
    let own = SeedSet::List(shard.places(options).map(|place| seeds[place]).collect());
    if let Some(warning) = Cost::of(scenario, &CampaignOptions { seeds: own, ..options.clone() }).warning() {
        writeln!(streams.err, "tribunal: {warning}")?;
    }
    let mut written = Ok(());
    let (mut ended, mut failed) = (0_usize, 0_u64);
    let mut take = |run: Ended| {
        ended += 1;
        failed += u64::from(matches!(run.end, End::Failed(_)));
        if written.is_ok() {
            written = writer.add(&run);
        }
        if written.is_err() {
            // What cannot be kept need not run.
            stop.store(true, Ordering::Relaxed);
        }
    };
    let shown =
        Shown::new(&format!("{} {shard}", scenario.file_name), runs.len(), streams.err_style.terminal);
    let runner = crate::run::run_for_campaign;
    campaign::run_some(scenario, options, &runs, &runner, &|done| shown.show(done), stop, &mut take);
    shown.finish();
    written?;
    writer.finish()?;
    if failed > 0 {
        let failed = format::plural(failed, "run");
        writeln!(streams.err, "tribunal: a bug in tribunal ended {failed}; `tribunal merge` shows which")?;
    }
    let exit = if ended < runs.len() { Exit::Interrupted } else { Exit::Met };
    print(folder, shard, (known.len(), ended, runs.len()), scenario, exit, streams)?;
    Ok(exit)
}

/// A shard in the folder that is one of another number of shards.
fn divided_otherwise(folder: &Path, shard: Shard) -> io::Result<Option<Shard>> {
    for entry in fs::read_dir(folder).map_err(|error| files::named(folder, &error))? {
        let name = entry.map_err(|error| files::named(folder, &error))?.file_name();
        if let Some(other) = shard_of(&name.to_string_lossy()).filter(|other| other.of() != shard.of()) {
            return Ok(Some(other));
        }
    }
    Ok(None)
}

/// Says what was done, and what to do next.
fn print(
    folder: &Path,
    shard: Shard,
    (known, ended, asked): (usize, usize, usize),
    scenario: &Scenario,
    exit: Exit,
    streams: &mut Streams<'_>,
) -> io::Result<()> {
    writeln!(streams.out, "{}  shard {shard}", streams.style.bold(&scenario.name))?;
    let before = if known > 0 { format!(", {known} of them earlier") } else { String::new() };
    writeln!(streams.out, "runs     {} of {} finished{before}", known + ended, known + asked)?;
    writeln!(streams.out, "file     {}", folder.join(name_of(shard)).display())?;
    let (next, meaning) = match exit {
        Exit::Met => (
            format!(
                "tribunal merge {}   once all {} shards have finished",
                quoted(&folder.to_string_lossy()),
                shard.of()
            ),
            "every run of this shard finished",
        ),
        _ => ("repeat the command with --resume to finish the remaining runs".to_owned(), exit.meaning()),
    };
    writeln!(streams.out, "next     {next}")?;
    writeln!(streams.out, "{}", streams.style.bold(&format!("exit {}: {meaning}", exit.code())))
}
