//! `tribunal shrink`: the smallest scenario in which the same thing goes wrong.

use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use clap::Args;
use tribunal_results::{first_unmet, format};
use tribunal_scenario::expect::Claim;
use tribunal_scenario::{Guarantee, Scenario};
use tribunal_sim::campaign::shrink::{Found, PANIC, SEEDS_AT_THE_END, Shrinker, Shrunk, Symptom};
use tribunal_sim::campaign::verdict;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::judge::exhibit::quoted;
use tribunal_sim::report;

use super::case::{Opened, Which};
use super::progress::Trying;
use super::{Streams, files, outcome, signals};

const ONLY_WHAT_HAPPENS: &str =
    "A failure caused by something that does not happen (`happens`, `breaks`) cannot be shrunk";

/// The arguments of `tribunal shrink`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal shrink tribunal-out/payments-1a2b3c4d/report.html --out small.toml
  tribunal shrink payments.toml --variant acks=1 --seed 7 --of no-duplicates > small.toml

Removes faults, clients, settings and time as long as the same failure occurs, and prints the remaining scenario. For an
expectation on a measure, such as latency, only the faults are changed.

Without --seed, uses the first failing run of a report, or the first seed that fails. If none fails, it uses the first
seed that violates a guarantee.

Exit codes: 0 a scenario was written, 4 no failure was found")]
pub(super) struct Arguments {
    #[command(flatten)]
    which: Which,
    /// The failure to preserve: a guarantee, an expectation as written in the scenario, or `panic`. Default: the most severe
    #[arg(long, value_name = "WHAT")]
    of: Option<String>,
    /// Write the scenario to this new file instead of stdout
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Stop trying smaller scenarios after this number of runs
    #[arg(long, value_name = "N", default_value = "2000")]
    runs: NonZeroUsize,
    /// Number of parallel runs. Default: one per core
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
}

impl Arguments {
    /// The file for the scenario; `None` for stdout.
    pub(super) fn out(&self) -> Option<&Path> {
        self.out.as_deref().filter(|out| *out != Path::new("-"))
    }
}

/// Makes the case smaller and writes it.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let Some(opened) = arguments.which.open(streams)? else { return Ok(Exit::Usage) };
    if opened.artifact.as_ref().is_some_and(|artifact| !artifact.searches.is_empty()) {
        let problem = "the steps of --find-rate cannot be shrunk; give the scenario that rate, and shrink it";
        return super::refuse(streams, problem);
    }
    let scenario = &opened.loaded.0;
    let wanted = arguments.of.as_deref().map(|text| name_of(scenario, text)).transpose()?;
    let (variant, seeds) = case(&arguments.which, &opened, wanted.as_deref())?;
    if let Some(out) = arguments.out() {
        files::check_new(out)?;
    }
    let stop = signals::stop_flag()?;
    let shown = Trying::new("shrinking", streams.err_style.terminal);
    let shrinker = Shrinker {
        runner: &tribunal_sim::run::run_for_campaign,
        jobs: super::cost::jobs_that_fit(
            scenario,
            arguments.jobs.map_or_else(outcome::cores, NonZeroUsize::get),
        ),
        runs_max: arguments.runs.get(),
        progress: &|size, runs| shown.say(runs, size),
        stop: &stop,
    };
    let is_wanted = |symptom: &Symptom| wanted.as_ref().is_none_or(|name| symptom.name() == name);
    // An earlier seed may have something that the scenario expects. A report says whether there is more to look for.
    let may_fail = opened.artifact.as_ref().is_none_or(|artifact| first_unmet(artifact).is_some());
    let failure = (may_fail && seeds.len() > 1)
        .then(|| shrinker.find((scenario, variant), &seeds, &|it| is_wanted(it) && it.is_unexpected));
    let found = failure.flatten().or_else(|| shrinker.find((scenario, variant), &seeds, &is_wanted));
    let shrunk = found.as_ref().map(|found| (found, shrinker.shrink((scenario, variant), found)));
    shown.finish();
    let with = verdict::with(&scenario.variants[variant].label);
    let exit = match shrunk {
        Some((found, Some(shrunk))) => write(arguments, &opened, &with, found, &shrunk, streams)?,
        Some((_, None)) => {
            writeln!(
                streams.err,
                "tribunal: a bug in tribunal: {}{with} cannot be written as one file",
                opened.file
            )?;
            Exit::Internal
        }
        None if stop.load(Ordering::Relaxed) => {
            writeln!(streams.err, "tribunal: interrupted before a failing run was found")?;
            Exit::Interrupted
        }
        None => {
            let tried = match seeds.as_slice() {
                [seed] => format!("seed {seed}"),
                seeds => format!("any of {}", format::plural(seeds.len() as u64, "seed")),
            };
            let what = wanted.map_or("nothing fails".to_owned(), |name| format!("`{name}` does not fail"));
            let file = &opened.file;
            writeln!(streams.err, "tribunal: {what} in {tried} of {file}{with}. {ONLY_WHAT_HAPPENS}")?;
            Exit::NothingTested
        }
    };
    Ok(if stop.load(Ordering::Relaxed) { Exit::Interrupted } else { exit })
}

/// The [`Symptom::name`] of what `--of` says.
fn name_of(scenario: &Scenario, text: &str) -> io::Result<String> {
    if text == PANIC {
        return Ok(PANIC.to_owned());
    }
    let claim = Claim::parse(text).ok();
    if let Some(guarantee) = Guarantee::named(text).or_else(|| claim.as_ref()?.guarantee()) {
        return Ok(guarantee.name().to_owned());
    }
    let conditions = || scenario.expectations.iter().filter(|it| matches!(it.claim, Claim::Condition(_)));
    if let Some(expectation) = conditions().find(|it| Some(&it.claim) == claim.as_ref()) {
        return Ok(expectation.text.clone());
    }
    let known = conditions().map(|it| quoted(&it.text)).chain(Guarantee::ALL.iter().map(ToString::to_string));
    let known = known.collect::<Vec<_>>().join(", ");
    Err(io::Error::other(format!(
        "--of {} is neither a guarantee nor a limit in this scenario; choose from {known}",
        quoted(text)
    )))
}

/// The variant, and the seeds among which to look.
fn case(which: &Which, opened: &Opened, wanted: Option<&str>) -> io::Result<(usize, Vec<u64>)> {
    let scenario = &opened.loaded.0;
    let named = opened.artifact.as_ref().and_then(|artifact| {
        let failed = artifact.expectations.iter().find(|it| {
            it.case.is_some()
                && wanted.is_some_and(|name| {
                    it.promise().map_or_else(|| it.text.contains(name), |promise| promise == name)
                })
        });
        let failed = failed.and_then(|it| it.case.clone()).map(|case| (case.variant, case.seed));
        failed.or_else(|| report::first_failure(artifact))
    });
    let variant = which.variant(opened, named.as_ref().map(|(label, _)| label.as_str()))?;
    if let Some(seed) = which.seed {
        return Ok((variant, vec![seed]));
    }
    let mut seeds: Vec<u64> = opened.seeds.iter().collect();
    seeds.sort_by_key(|seed| {
        named
            .as_ref()
            .is_none_or(|(label, named)| *label != scenario.variants[variant].label || named != seed)
    });
    Ok((variant, seeds))
}

fn write(
    arguments: &Arguments,
    opened: &Opened,
    with: &str,
    found: &Found,
    shrunk: &Shrunk,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let origin =
        format!("In seed {} of {}{with}, {}.", found.seed, report::file_of(&opened.loaded.0), found.symptom);
    let (lines, text) = described(origin, shrunk);
    // A scenario that cannot be written is printed, so that the search was not in vain.
    match arguments.out().filter(|out| streams.note_written(files::put_new(out, &text))) {
        None => write!(streams.out, "{text}")?,
        Some(out) => {
            let file = quoted(&out.to_string_lossy());
            writeln!(streams.out, "{}\n\nCreated {file}.\n\nNext:", lines.join("\n"))?;
            writeln!(streams.out, "  tribunal replay {file}   show the key events")?;
            writeln!(streams.out, "  tribunal run {file}      write a report")?;
        }
    }
    if arguments.of.is_none() && !found.symptom.is_unexpected {
        writeln!(
            streams.err,
            "tribunal: this does not make the scenario fail, so the shrunk scenario passes. {ONLY_WHAT_HAPPENS}"
        )?;
    }
    if arguments.of.is_none() && !found.others.is_empty() {
        let others: Vec<String> = found.others.iter().map(|other| quoted(other.name())).collect();
        writeln!(
            streams.err,
            "tribunal: seed {} has other problems; choose one with --of: {}",
            found.seed,
            others.join(", ")
        )?;
    }
    Ok(Exit::Met)
}

/// What to say about a small scenario, beginning with where it comes from, and its file with that as a comment.
pub(super) fn described(origin: String, shrunk: &Shrunk) -> (Vec<String>, String) {
    let mut lines = vec![origin, format!("Before: {}.", shrunk.before), format!("After:  {}.", shrunk.after)];
    lines.extend(shrunk.shows_in.map(|seeds| {
        format!(
            "This scenario reproduces it with seed {}, and with {seeds} of the seeds 1..{SEEDS_AT_THE_END}.",
            shrunk.seed
        )
    }));
    let runs = format::plural(shrunk.runs as u64, "run");
    lines.push(match shrunk.is_finished {
        true => format!("`tribunal shrink` could not reduce it further; it took {runs}."),
        false => format!("`tribunal shrink` stopped after {runs}: shrink this file to continue."),
    });
    // A name may have a line break, which would end the comment.
    let comments: String =
        lines.iter().map(|line| format!("# {}\n", line.replace(char::is_control, " "))).collect();
    let text = format!("{comments}{}", shrunk.text);
    (lines, text)
}
