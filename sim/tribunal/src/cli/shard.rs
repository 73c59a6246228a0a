//! `tribunal run --shard`: one share of a campaign, for `tribunal merge`.
//!
//! A shard gives no verdict, and its exit code says only whether its runs ended: schedulers start again what fails.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use tribunal_results::format;
use tribunal_scenario::Plan;
use tribunal_scenario::seeds::SeedSet;
use tribunal_sim::campaign;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{CampaignOptions, End, Ended, Pending, Shard};
use tribunal_sim::judge::exhibit::quoted;
use tribunal_sim::run::run_watched;

use super::cost::Cost;
use super::progress::Shown;
use super::shard_file::{Head, Header, Writer};
use super::{Loaded, Streams, files};

/// Does the runs of a shard that its file in `folder` does not have.
pub(super) fn execute(
    folder: &Path,
    shard: Shard,
    resume: bool,
    (scenario, warnings): &Loaded,
    options: &CampaignOptions,
    stop: &AtomicBool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    // Merge has only this text: better to hear now that it cannot be read than in an hour.
    if let Err(problems) = tribunal_scenario::parse(&scenario.file_name, &scenario.source) {
        write!(streams.err, "{}", streams.err_style.diagnostics(&problems))?;
        return Ok(Exit::Usage);
    }
    check_folder::<Head>(folder, shard)?;
    write!(streams.err, "{}", super::warnings::in_short(scenario, warnings, streams.err_style))?;
    let (mut writer, known) = Writer::open(folder, &Head::new(scenario, options, shard), resume)?;
    let runs = Pending::of(shard, options, &known);
    let asked = runs.count;
    // Only the number of seeds matters to the estimate.
    let own = SeedSet::Range(1, shard.seed_count(options) as u64);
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
    let name = format!("{} {shard}", scenario.file_name);
    let shown = Shown::of(&name, scenario, options, asked, streams.err_style.terminal);
    let watch = shown.watch();
    let runner = |plan: &Plan, seed| run_watched(plan, seed, &watch);
    campaign::run_pending(scenario, options, runs, &runner, &|done| shown.show(done), stop, &mut take);
    shown.finish();
    written?;
    writer.finish()?;
    if failed > 0 {
        let failed = format::plural(failed, "run");
        writeln!(streams.err, "tribunal: a bug in tribunal ended {failed}; `tribunal merge` shows which")?;
    }
    let exit = if ended < asked { Exit::Interrupted } else { Exit::Met };
    let title = match scenario.is_scaled() {
        true => format!("{}, at {} of the rates", scenario.name, scenario.run.scale),
        false => scenario.name.clone(),
    };
    print::<Head>(folder, shard, (known.len(), ended, asked), &title, exit, streams)?;
    Ok(exit)
}

/// Sees whether the file of a shard can go into the folder.
pub(super) fn check_folder<H: Header>(folder: &Path, shard: Shard) -> io::Result<()> {
    files::check_writable(folder)?;
    match shards_in::<H>(folder)?.into_iter().find(|other| other.of() != shard.of()) {
        None => Ok(()),
        Some(other) => Err(io::Error::other(format!(
            "{} contains shard {other}, which has a different shard count than {shard}; correct --shard, or choose \
             another --out",
            folder.display()
        ))),
    }
}

/// The shards that have a file in the folder.
fn shards_in<H: Header>(folder: &Path) -> io::Result<Vec<Shard>> {
    let mut shards = Vec::new();
    for entry in fs::read_dir(folder).map_err(|error| files::named(folder, &error))? {
        let name = entry.map_err(|error| files::named(folder, &error))?.file_name();
        shards.extend(H::shard_of(&name.to_string_lossy()));
    }
    shards.sort_unstable();
    Ok(shards)
}

/// The number of shards of the campaign that has begun in the folder, if one has.
pub(super) fn count_in<H: Header>(folder: &Path) -> Option<usize> {
    shards_in::<H>(folder).ok()?.first().map(|shard| shard.of())
}

/// Says what was done, and what to do next.
pub(super) fn print<H: Header>(
    folder: &Path,
    shard: Shard,
    (known, ended, asked): (usize, usize, usize),
    title: &str,
    exit: Exit,
    streams: &mut Streams<'_>,
) -> io::Result<()> {
    writeln!(streams.out, "{}  shard {shard}", streams.style.bold(title))?;
    let before = if known > 0 { format!(", {known} of them earlier") } else { String::new() };
    writeln!(streams.out, "runs     {} of {} finished{before}", known + ended, known + asked)?;
    writeln!(streams.out, "file     {}", folder.join(H::name_of(shard)).display())?;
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
