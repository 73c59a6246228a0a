//! What is made of a swarm: small scenarios with their reports, the page, the text, JUnit and the exit code.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};
use tribunal_results::artifact::RunArtifact;
use tribunal_results::swarm::{Outage, Small, Swarm};
use tribunal_scenario::seeds::SeedSet;
use tribunal_sim::campaign::shrink::{Kind, Shrinker};
use tribunal_sim::campaign::swarm::Tally;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{CampaignOptions, swarm, verdict};
use tribunal_sim::judge::exhibit;
use tribunal_sim::{campaign, report};

use super::{Drawn, Output};
use crate::cli::outcome::{self, Open};
use crate::cli::progress::Trying;
use crate::cli::streams::tell;
use crate::cli::style::{Style, hanging};
use crate::cli::{Streams, ending, files, junit, shrink};

/// Only so many groups are shrunk, the gravest first.
const SHRUNK_MAX: usize = 20;
/// The directory of the worst outage.
const OUTAGE: &str = "outage";
const SCENARIO: &str = "scenario.toml";
/// The width of the names in the text.
const LABEL: usize = 10;

/// Writes and prints what came of a swarm.
pub(super) fn conclude(
    drawn: &Drawn,
    tally: &Tally,
    output: &Output,
    stop: &AtomicBool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let mut swarm = report::swarm::of(
        tally,
        *drawn.numbers.start(),
        (&drawn.fixed, &drawn.options),
        stop.load(Ordering::Relaxed),
        crate::version::VERSION,
    );
    let default = || Path::new(files::FOLDER).join(format!("swarm-{}", &swarm.hash[..8]));
    let folder = (!output.no_report).then(|| output.out.clone().unwrap_or_else(default));
    // Shrinking can take longer than the swarm, so the verdict comes first.
    if !output.json {
        streams.show(&verdict_text(&swarm, streams.style))?;
    }
    if let Some(folder) = &folder {
        remove_earlier_findings(folder);
        let wanted = if output.shrinking.shrink_runs == 0 { 0 } else { SHRUNK_MAX };
        let shrinking = Shrinking { drawn, output, stop, folder };
        for (number, (finding, kind)) in (1..=wanted).zip(swarm.findings.iter_mut().zip(tally.groups.keys()))
        {
            let origin = format!("Found in world {}: {}.", finding.world, report::swarm::in_words(kind));
            let render = |artifact: &RunArtifact| tribunal_reports::render_finding(artifact, number, finding);
            finding.small =
                shrinking.shrink((finding.world, kind), directory_of(number), origin, &render, streams);
        }
        if let Some(Outage { length_ns, world, small, .. }) = swarm.outage.as_mut().filter(|_| wanted > 0) {
            let (kind, origin) =
                (swarm::outage_of(*length_ns), format!("The worst outage, from world {world}."));
            let render = |artifact: &RunArtifact| tribunal_reports::render_outage(artifact, *world);
            *small = shrinking.shrink((*world, &kind), OUTAGE.to_owned(), origin, &render, streams);
        }
    }
    let exit = outcome::conclude(tally.exit(), stop);
    let (json, suite) = (serde_json::to_string_pretty(&swarm)? + "\n", suite(&swarm, exit));
    let report = folder.as_ref().and_then(|folder| {
        let page = tribunal_reports::render_swarm(&swarm);
        files::write(folder, &page, ("swarm.json", &json), vec![suite.clone()], streams)
    });
    streams.suites.push(suite);
    streams.show(&if output.json {
        json
    } else {
        conclusion_text(&swarm, (folder.as_deref(), report.as_deref()), exit, streams)
    })?;
    if let Some(report) = report.filter(|_| output.open == Open::Yes) {
        outcome::open(&report, streams)?;
    }
    Ok(exit)
}

fn directory_of(number: usize) -> String {
    format!("finding-{number}")
}

/// The findings of an earlier swarm in this folder would pass for those of this one. Other files stay.
fn remove_earlier_findings(folder: &Path) {
    for directory in
        (1..=SHRUNK_MAX).map(directory_of).chain([OUTAGE.to_owned()]).map(|name| folder.join(name))
    {
        for name in [SCENARIO, files::REPORT, "run.json", "junit.xml"] {
            // What cannot be removed is not there, or cannot be written either.
            let _ = fs::remove_file(directory.join(name));
        }
        let _ = fs::remove_dir(directory);
    }
}

struct Shrinking<'a> {
    drawn: &'a Drawn,
    output: &'a Output,
    stop: &'a AtomicBool,
    folder: &'a Path,
}

impl Shrinking<'_> {
    /// Writes the small scenario of what a world has shown into a directory, with the report of one run of it.
    fn shrink(
        &self,
        (world, kind): (u64, &Kind),
        directory: String,
        origin: String,
        render: &dyn Fn(&RunArtifact) -> String,
        streams: &mut Streams<'_>,
    ) -> Option<Small> {
        // What cannot be written need not be shrunk.
        if self.stop.load(Ordering::Relaxed) || !streams.failures.is_empty() {
            return None;
        }
        let task = format!("shrinking {}", directory.replace('-', " "));
        let terminal = streams.err_style.terminal;
        if !terminal {
            tell(&format!("swarm: {task}"));
        }
        let (shown, runner) = (Trying::new(&task, terminal), tribunal_sim::run::run_for_campaign);
        let shrinker = Shrinker {
            runner: &runner,
            jobs: self.output.jobs(),
            runs_max: self.output.shrinking.shrink_runs,
            progress: &|size, runs| shown.say(runs, size),
            stop: self.stop,
        };
        let shrunk = swarm::shrink(&shrinker, &self.drawn.fixed, world, kind);
        shown.finish();
        let shrunk = shrunk.filter(|_| !self.stop.load(Ordering::Relaxed))?;
        let (_, text) = shrink::described(origin, &shrunk);
        let (scenario, warnings) = tribunal_scenario::parse(SCENARIO, &shrunk.lesson).ok()?;
        let options =
            CampaignOptions { seeds: SeedSet::List(vec![shrunk.seed]), ..CampaignOptions::of(&scenario, 1) };
        let campaign = campaign::run(&scenario, &options, &runner, &|_| {}, self.stop);
        let artifact = report::artifact(&scenario, &warnings, &campaign, crate::version::VERSION);
        let exit = verdict::exit(&scenario, &campaign, &artifact.expectations);
        let folder = self.folder.join(&directory);
        let suites = junit::suites(&artifact, exit, Some(files::REPORT));
        files::write(&folder, &render(&artifact), ("run.json", &artifact.to_json()), suites, streams)?;
        let is_written = streams.note_written(files::put(&folder.join(SCENARIO), &text));
        is_written.then(|| Small { directory, size: shrunk.after.to_string(), scenario: text })
    }
}

fn row(label: &str, text: &str, style: Style) -> String {
    format!("{label:LABEL$}{}\n", hanging(text, LABEL, style.width).trim())
}

fn verdict_text(swarm: &Swarm, style: Style) -> String {
    let (outcome, word, sentence) = swarm.headline();
    let headline = hanging(&format!("{word}: {sentence}"), 2, style.width);
    let mut text =
        format!("{}\n\n{}\n\n", style.bold(&swarm.title()), style.outcome(outcome, headline.trim()));
    text += &row("worlds", &swarm.extent(), style);
    text += &row("reached", &swarm.reach(), style);
    text.extend(swarm.notes.iter().map(|note| row("note", note, style)));
    for (why, worlds) in &swarm.open {
        text += &row("open", &format!("{why} ({})", worlds.in_words()), style);
    }
    text + &row("hash", &swarm.hash, style)
}

/// The rows about the world that is the example, with the command that shows it again.
fn example_rows(
    swarm: &Swarm,
    (world, example, small): (u64, &str, Option<&Small>),
    folder: Option<&Path>,
    style: Style,
) -> String {
    let mut text = row("example", &format!("world {world}: {example}"), style);
    text.extend(small.map(|small| row("shrunk to", &small.size, style)));
    let again = match small.zip(folder) {
        Some((small, folder)) => {
            let file: PathBuf = folder.join(&small.directory).join(SCENARIO);
            format!("tribunal replay {}", exhibit::quoted(&file.to_string_lossy()))
        }
        None => format!("{} && tribunal replay world-{world}.toml", swarm.print_command(world)),
    };
    text + &format!("{:LABEL$}{again}\n", "next")
}

fn conclusion_text(
    swarm: &Swarm,
    (folder, report): (Option<&Path>, Option<&Path>),
    exit: Exit,
    streams: &Streams<'_>,
) -> String {
    let (mut text, style) = (String::new(), streams.style);
    for (index, finding) in swarm.findings.iter().enumerate() {
        let title = format!("{}. {} {}", index + 1, finding.verdict.word(), finding.name);
        text += &format!("\n{}\n", style.outcome(finding.verdict.outcome(), &title));
        text += &row("in", &finding.worlds.in_words(), style);
        if !finding.also.is_empty() {
            text += &row("also", &format!("in some of these: {}", finding.also.join("; ")), style);
        }
        text +=
            &example_rows(swarm, (finding.world, &finding.example, finding.small.as_ref()), folder, style);
    }
    if let Some(outage) = &swarm.outage {
        text += &format!("\n{}\n", style.bold("Worst outage"));
        text += &example_rows(swarm, (outage.world, &outage.example, outage.small.as_ref()), folder, style);
    }
    text += "\n";
    text.extend(report.map(|report| format!("{:LABEL$}{}\n", "report", report.display())));
    let meaning = match exit {
        Exit::Met => "no finding",
        Exit::NotMet => "the swarm has findings",
        Exit::Inconclusive => "every world is undecided",
        Exit::NothingTested => "no world tested anything",
        Exit::Interrupted if !swarm.partial => {
            "interrupted; the verdict is complete, but not every finding is shrunk"
        }
        _ => exit.meaning(),
    };
    let (exit, meaning) = ending::last_line(exit, meaning, streams);
    text + &style.bold(&format!("exit {}: {meaning}", exit.code())) + "\n"
}

/// A failed case for each finding, and one case for the swarm itself.
fn suite(swarm: &Swarm, exit: Exit) -> TestSuite {
    let mut suite = TestSuite::new("tribunal swarm");
    suite.add_test_case(match exit {
        Exit::Met | Exit::NotMet => {
            let mut case = TestCase::new("the worlds run to a verdict", TestCaseStatus::success());
            case.set_system_out(format!("{}: {}", swarm.title(), swarm.extent()));
            case
        }
        _ => junit::without_verdict(exit),
    });
    for finding in &swarm.findings {
        let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
        status.set_message(format!("world {}: {}", finding.world, finding.example));
        let small = finding.small.iter().map(|small| small.scenario.clone());
        let lines: Vec<String> = [finding.worlds.in_words(), swarm.print_command(finding.world)]
            .into_iter()
            .chain(small)
            .collect();
        status.set_description(lines.join("\n"));
        suite.add_test_case(TestCase::new(format!("{} {}", finding.verdict.word(), finding.name), status));
    }
    suite
}
