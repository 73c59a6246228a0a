//! `tribunal replay`: one case again, from a report, an artifact or a scenario.
//!
//! A report holds the text of its scenario, so it needs no other file. The run is the same if the hash over every
//! event is the same; that is only promised for the build that made the report. Another one runs the case, too, and shows
//! both verdicts.

use std::io::{self, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::{Args, ValueEnum};
use tribunal_engine::event::Event;
use tribunal_results::artifact::{Exhibit, Expectation, ExpectationStatus, Outcome, RunArtifact};
use tribunal_results::{format, headline};
use tribunal_scenario::expect::{Claim, Seeds};
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Diagnostic, Scenario};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::campaign::{CampaignOptions, verdict};
use tribunal_sim::evidence::fault::listed;
use tribunal_sim::evidence::view::{ClusterEvent, ClusterEventKind};
use tribunal_sim::run::RunOptions;
use tribunal_sim::{campaign, report};

use super::case::{Opened, Which};
use super::{Streams, streams, text};

/// The arguments of `tribunal replay`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal replay tribunal-out/leader-crash-1a2b3c4d/report.html
  tribunal replay report.html --variant acks=1 --seed 7
  tribunal replay scenarios/leader-crash.toml --variant acks=1 --seed 7 --log short
  tribunal replay report.html --log full > trace.txt

Given a report without --variant and --seed, replays the run that the report shows first. The last line says whether
the replay was identical.")]
pub(super) struct Arguments {
    #[command(flatten)]
    which: Which,
    /// Print an event log: state changes (short) or every event (full)
    #[arg(long, value_enum, default_value = "off", value_name = "LEVEL")]
    log: Log,
}

/// How much of a run to print.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
enum Log {
    /// The verdict only.
    Off,
    /// State changes: elections, ISR changes, truncations, faults.
    Short,
    /// Every event that goes into the event hash.
    Full,
}

/// A case, and what is known of the run it repeats.
struct Case {
    /// What it was found in, as it was given.
    file: String,
    scenario: Scenario,
    warnings: Vec<Diagnostic>,
    variant: usize,
    seed: u64,
    /// The seeds of its campaign.
    seeds: SeedSet,
    /// Hash over every event of the run in the report.
    hash: Option<String>,
    from_report: bool,
    /// The build that made the report, if it is another one, and what it said.
    made_by: Option<(String, String)>,
}

/// Runs the case.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let Some(opened) = arguments.which.open(streams)? else { return Ok(Exit::Usage) };
    let case = find(&arguments.which, opened)?;
    let plan = &case.scenario.variants[case.variant];
    let options = CampaignOptions {
        seeds: SeedSet::Range(case.seed, case.seed),
        variants: vec![case.variant],
        jobs: 1,
    };
    // Later runs only prove a cause, with another plan.
    let is_first = AtomicBool::new(true);
    let runner = |plan: &_, seed| {
        let log = is_first.swap(false, Ordering::Relaxed).then_some(arguments.log);
        let trace: Option<tribunal_runtime::LineSink> = (log == Some(Log::Full)).then(|| {
            let sink: tribunal_runtime::LineSink = Box::new(|line: &str| {
                let _ = writeln!(streams::out(), "{line}");
            });
            sink
        });
        let outcome = tribunal_sim::run::run(plan, seed, RunOptions { trace });
        if log == Some(Log::Short) {
            for cluster_event in
                outcome.view.cluster_events.iter().filter(|cluster_event| says_something(cluster_event))
            {
                let _ = writeln!(streams::out(), "{}", line(cluster_event));
            }
        }
        outcome
    };
    let campaign = campaign::run(&case.scenario, &options, &runner, &|_| {}, &AtomicBool::new(false));
    if let Some((_, seed, text)) = campaign.failures().next() {
        writeln!(
            streams.err,
            "tribunal: a bug in tribunal, seed {seed}{}: {text}",
            verdict::with(&plan.label)
        )?;
        return Ok(Exit::Internal);
    }
    let mut artifact = report::artifact(&case.scenario, &case.warnings, &campaign, crate::version::VERSION);
    let is_only_seed = case.seeds.iter().eq([case.seed]);
    let (open, judged): (Vec<_>, Vec<_>) = std::mem::take(&mut artifact.expectations)
        .into_iter()
        .partition(|expectation| !is_only_seed && another_seed_can_meet(expectation, &artifact));
    artifact.expectations = judged;
    let exit = verdict::exit(&case.scenario, &campaign, &artifact.expectations);
    finish(&case, &artifact, &open, exit, streams)
}

/// Whether an expectation that this run does not meet needs only one run of the campaign to meet it.
fn another_seed_can_meet(expectation: &Expectation, artifact: &RunArtifact) -> bool {
    let mut verdicts = artifact.variants.iter().flat_map(|variant| &variant.verdicts);
    match Claim::parse(&expectation.text) {
        _ if expectation.status == ExpectationStatus::Met => false,
        Ok(Claim::Breaks { seeds: Seeds::Some, .. } | Claim::Happens(_)) => true,
        // Some run has to test the guarantee.
        Ok(Claim::Holds(guarantee)) if expectation.status == ExpectationStatus::NotMet => verdicts
            .any(|verdict| verdict.guarantee == guarantee.name() && verdict.outcome == Outcome::NotTested),
        _ => false,
    }
}

/// Brokers load the fifty partitions of `__consumer_offsets` when they begin to lead them, groups or not.
fn says_something(cluster_event: &ClusterEvent) -> bool {
    !matches!(
        cluster_event.what,
        ClusterEventKind::Event(
            Event::GroupsLoaded { groups: 0, .. } | Event::GroupsResigned { groups: 0, .. }
        )
    )
}

/// Prints the run; `open` are the expectations that it cannot decide.
fn finish(
    case: &Case,
    artifact: &RunArtifact,
    open: &[Expectation],
    exit: Exit,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    if let Some(exhibit) = artifact.variants.first().and_then(|variant| variant.exhibit.as_ref()) {
        for step in &exhibit.story {
            writeln!(streams.out, "{}  {}", format::moment(step.at_ns), step.text)?;
        }
        if let Some(chain) = exhibit.losses.chains.first() {
            writeln!(streams.out, "\nHow record {} was lost:", chain.record)?;
            for step in &chain.steps {
                writeln!(streams.out, "{}  {}", format::moment(step.at_ns), step.text)?;
            }
        }
        writeln!(streams.out)?;
    }
    let (answer, exit) = match (&case.hash, &case.made_by) {
        (Some(hash), _) if *hash == artifact.run.event_hash => {
            (format!("identical: every event is the same (hash {hash})"), Exit::Met)
        }
        (Some(hash), _) => (
            format!(
                "DIFFERENT: the report has event hash {hash}, this run {}; `tribunal doctor` finds the first difference",
                artifact.run.event_hash
            ),
            Exit::NotDeterministic,
        ),
        (None, Some((version, said))) => (
            format!(
                "not compared: the report was written by tribunal {version}; this is {}, which may run differently (hash \
                 {})\nbefore   {said}",
                crate::version::VERSION,
                artifact.run.event_hash
            ),
            exit,
        ),
        (None, None) if case.from_report => (
            format!("not compared: the report has no hash for this run (hash {})", artifact.run.event_hash),
            exit,
        ),
        (None, None) => (format!("event hash {}", artifact.run.event_hash), exit),
    };
    let is_same = case.hash.as_ref() == Some(&artifact.run.event_hash);
    let meaning = match exit {
        _ if is_same => Some("the run is the same as in the report"),
        Exit::Met if !open.is_empty() => Some("this run contradicts no expectation"),
        _ => None,
    };
    let page =
        text::Page { artifact, file: &case.file, report: None, replayed: Some(&case.file), exit, meaning };
    write!(streams.out, "{}", page.draw(streams.style))?;
    if !case.warnings.is_empty() {
        writeln!(streams.out, "! See also the warnings above")?;
    }
    for expectation in open {
        writeln!(
            streams.out,
            "skipped  {}: not in this run, but another seed can meet it",
            expectation.text
        )?;
    }
    writeln!(streams.out, "replay   {answer}")?;
    Ok(exit)
}

/// The case that the command line means.
fn find(which: &Which, opened: Opened) -> io::Result<Case> {
    let leading = opened.artifact.as_ref().and_then(report::leading_case);
    let variant = which.variant(&opened, leading.as_ref().map(|(label, _)| label.as_str()))?;
    let Opened { file, loaded: (scenario, warnings), seeds, artifact } = opened;
    let Some(artifact) = artifact else {
        let seed = which.seed.or_else(|| seeds.iter().next()).unwrap_or(1);
        return Ok(Case {
            file,
            scenario,
            warnings,
            variant,
            seed,
            seeds,
            hash: None,
            from_report: false,
            made_by: None,
        });
    };
    let made_by = (artifact.run.engine_version != crate::version::VERSION).then(|| {
        let said = headline(&artifact);
        (artifact.run.engine_version.clone(), format!("{} {}: {}", said.glyph, said.word, said.sentence))
    });
    let label = scenario.variants[variant].label.clone();
    let shown = exhibit(&artifact, &label);
    let seed = which.seed.or_else(|| shown.map(|exhibit| exhibit.seed)).unwrap_or(1);
    let hash = shown.filter(|exhibit| exhibit.seed == seed).map(|exhibit| exhibit.event_hash.clone());
    let mut failed = artifact.expectations.iter().filter_map(|expectation| expectation.case.as_ref());
    let failed = failed.find(|case| case.variant == label && case.seed == seed);
    let hash = hash
        .or_else(|| Some(failed?.event_hash.clone()))
        .filter(|hash| made_by.is_none() && !hash.is_empty());
    Ok(Case { file, scenario, warnings, variant, seed, seeds, hash, from_report: true, made_by })
}

fn exhibit<'a>(artifact: &'a RunArtifact, label: &str) -> Option<&'a Exhibit> {
    artifact.variants.iter().find(|variant| variant.label == label)?.exhibit.as_ref()
}

/// A state change as one line: time, who, what.
fn line(cluster_event: &ClusterEvent) -> String {
    let who = cluster_event.node.map_or_else(|| "-".to_owned(), |node| format!("node {node}"));
    let what = match &cluster_event.what {
        ClusterEventKind::Event(event) => event.to_string(),
        ClusterEventKind::Started => "! started".to_owned(),
        ClusterEventKind::Crashed => "! crashed".to_owned(),
        ClusterEventKind::DiskFailed => "! exited after a disk failure".to_owned(),
        ClusterEventKind::Stopped => "! shut down gracefully".to_owned(),
        ClusterEventKind::PowerLost => "! lost power".to_owned(),
        ClusterEventKind::Paused => "! paused".to_owned(),
        ClusterEventKind::Resumed => "! resumed".to_owned(),
        ClusterEventKind::FaultBegan { fault, action, targets } => {
            format!("! fault {fault} ({action}) hits {}", listed(targets))
        }
        ClusterEventKind::FaultEnded { fault } => format!("! fault {fault} ends"),
        ClusterEventKind::Phase(phase) => format!("== {phase} =="),
    };
    format!("{} {who:<8} {what}", cluster_event.at)
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::TopicPartition;
    use tribunal_engine::time::Instant;

    use super::*;

    #[test]
    fn only_partitions_with_groups_are_worth_a_line() {
        let cluster_event = |groups| {
            let partition = TopicPartition::new("__consumer_offsets", 3);
            let what = ClusterEventKind::Event(Event::GroupsLoaded { partition, groups });
            ClusterEvent { at: Instant::START, node: None, what }
        };
        assert!(says_something(&cluster_event(1)));
        assert!(!says_something(&cluster_event(0)));
    }
}
