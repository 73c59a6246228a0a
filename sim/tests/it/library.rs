//! The library of scenarios: every file loads, and the museum's bugs are caught by the checkers they are made for.

#![expect(clippy::disallowed_methods, reason = "the files are tested in any order")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tribunal_engine::event::Event;
use tribunal_scenario::{Guarantee, Plan, load};
use tribunal_sim::evidence::view::ClusterEventKind;
use tribunal_sim::judge::promise::{Verdict, judge};
use tribunal_sim::run::{RunOptions, RunOutcome, run};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").join("scenarios")
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut entries: Vec<PathBuf> = std::fs::read_dir(directory)
        .expect("a directory of scenarios")
        .map(|entry| entry.expect("a readable entry").path())
        .collect();
    entries.sort();
    for path in entries {
        // `lib` holds parts of scenarios.
        if path.file_name().is_some_and(|name| name == "lib") {
            continue;
        }
        if path.is_dir() {
            found.extend(files(&path));
        } else if path.extension().is_some_and(|extension| extension == "toml") {
            found.push(path);
        }
    }
    found
}

fn variant(file: &str, label: &str) -> Plan {
    let (scenario, _) =
        load(&root().join(file)).unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
    scenario.variants.into_iter().find(|plan| plan.label == label).expect("a variant of the scenario")
}

fn verdict(plan: &Plan, outcome: &RunOutcome, guarantee: Guarantee) -> Verdict {
    let finding = outcome.finding(guarantee).expect("every guarantee has a checker");
    judge(plan, outcome, finding)
}

/// The first seed up to `seeds` in which the guarantee breaks.
fn first_break(plan: &Plan, seeds: u64, guarantee: Guarantee) -> Option<u64> {
    (1..=seeds)
        .find(|seed| verdict(plan, &run(plan, *seed, RunOptions::default()), guarantee) == Verdict::Broken)
}

#[test]
fn every_scenario_loads_without_a_warning_and_says_what_it_expects() {
    let library = files(&root());
    assert!(library.len() >= 7, "the library has shrunk to {}", library.len());
    for file in library.into_iter().chain(files(&root().join("../sim/tests/regressions"))) {
        let name = file.file_stem().expect("a name").to_string_lossy().into_owned();
        assert!(name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-'), "{name}");
        let (scenario, warnings) = load(&file)
            .unwrap_or_else(|problems| panic!("{}: {}", file.display(), problems.render(false, 100)));
        assert!(warnings.is_empty(), "{}: {warnings:?}", file.display());
        assert!(!scenario.expectations.is_empty(), "{} expects nothing", file.display());
        assert!(scenario.hypothesis.is_some(), "{} has no hypothesis", file.display());
    }
}

#[test]
fn a_high_watermark_that_ignores_a_member_is_caught_and_the_safe_one_is_clean() {
    caught("museum/high-watermark-ignores-one-member.toml", "high-watermark-ignores-one-member");
}

#[test]
fn truncation_to_the_high_watermark_is_caught_and_the_safe_way_is_clean() {
    caught("museum/truncate-to-high-watermark.toml", "truncate-to-high-watermark");
}

#[test]
fn a_high_watermark_over_the_committed_isr_is_caught_and_the_safe_one_is_clean() {
    caught("museum/high-watermark-over-committed-isr.toml", "high-watermark-over-committed-isr");
}

#[test]
fn a_controller_that_leads_its_old_epoch_is_caught_and_the_safe_one_is_clean() {
    let (file, bug) =
        ("museum/quorum-leader-restarts-in-its-epoch.toml", "quorum-leader-restarts-in-its-epoch");
    breaks(Guarantee::MetadataQuorumSafe, file, bug);
}

#[test]
fn offsets_of_a_living_group_that_expire_are_caught_and_the_safe_ones_stay() {
    let (file, bug) = ("museum/offsets-expire-by-commit-age.toml", "offsets-expire-by-commit-age");
    breaks(Guarantee::AtLeastOnceProcessing, file, bug);
}

#[test]
fn a_claim_of_an_older_generation_is_caught_and_the_safe_assignor_gives_nothing_twice() {
    let (file, bug) = ("museum/stale-owned-partitions.toml", "stale-owned-partitions");
    breaks(Guarantee::SingleOwnerPerGeneration, file, bug);
}

#[test]
fn a_rebalance_without_a_timer_for_its_second_half_is_caught_and_the_safe_one_ends() {
    breaks(Guarantee::RebalanceEnds, "museum/no-sync-timer.toml", "no-sync-timer");
}

#[test]
fn each_bug_of_streams_is_caught_and_the_same_seed_is_clean_without_it() {
    let bugs = [
        ("operator-time-forgotten", Guarantee::OneFinalResult),
        ("commit-before-flush", Guarantee::AtLeastOnceProcessing),
        ("eager-left-results", Guarantee::ResultsEqualModel),
        ("state-not-wiped", Guarantee::ExactlyOnceProcessing),
    ];
    for (bug, guarantee) in bugs {
        breaks(guarantee, &format!("museum/{bug}.toml"), bug);
    }
}

#[test]
fn each_bug_of_capture_is_caught_and_the_same_seed_is_clean_without_it() {
    for bug in ["confirm-before-acknowledged", "resume-by-largest-lsn", "skip-between-snapshot-and-stream"] {
        breaks(Guarantee::EveryChangeArrives, &format!("museum/{bug}.toml"), bug);
    }
}

#[test]
fn each_bug_of_a_mirror_is_caught_and_the_same_seed_is_clean_without_it() {
    for (bug, guarantee) in [
        ("translate-by-difference", Guarantee::FailoverSkipsNothing),
        ("restart-forgets-translation", Guarantee::TranslationNeverBack),
        ("headers-dropped", Guarantee::MirrorCopiesAllOfIt),
        ("reset-to-earliest", Guarantee::MirrorIsComplete),
    ] {
        let [safe, faulty] =
            ["safe", bug].map(|name| variant(&format!("museum/{bug}.toml"), &format!("protocol={name}")));
        assert_eq!(first_break(&faulty, 1, guarantee), Some(1), "{bug}");
        assert_eq!(first_break(&safe, 1, guarantee), None, "{bug}");
    }
}

#[test]
fn capture_keeps_its_guarantees_under_crashes_and_a_killed_worker_repeats_what_it_had_not_stored() {
    use Guarantee::{ChangesInOrder, EveryChangeArrives, NoChangeTwice, SlotMovesOn, TopicEqualsTable};
    for (file, label) in [("crashes", "offsets=file"), ("crashes", "offsets=topic"), ("killed-source", "")] {
        let plan = variant(&format!("../sim/tests/connect/{file}.toml"), label);
        let outcome = run(&plan, 1, RunOptions::default());
        for guarantee in [TopicEqualsTable, EveryChangeArrives, ChangesInOrder, SlotMovesOn] {
            assert_eq!(verdict(&plan, &outcome, guarantee), Verdict::Held, "{file} {label}: {guarantee}");
        }
        let twice = verdict(&plan, &outcome, NoChangeTwice);
        assert!(
            matches!(&twice, Verdict::Allowed(by) if by.listed().starts_with("offset.flush.interval.ms=")),
            "{twice:?}"
        );
        let duplicates = outcome.finding(NoChangeTwice).expect("judged").violated();
        assert!(file == "crashes" || (390..=410).contains(&duplicates), "{duplicates}");
    }
}

#[test]
fn a_slot_that_is_never_confirmed_is_broken_once_the_worker_has_had_its_time() {
    let plan = variant("../sim/tests/connect/killed-source.toml", "");
    // The worker of this run never flushes, but it is judged by the settings of the file.
    let mut faulty = plan.clone();
    faulty.connectors[0].worker.flush_interval = Duration::from_secs(86_400);
    let found = |outcome: &RunOutcome| {
        tribunal_sim::checker::of(Guarantee::SlotMovesOn).finish(&outcome.finished(&plan))
    };
    faulty.run.settle_stated = true;
    faulty.run.settle = Duration::from_secs(400);
    let long = run(&faulty, 1, RunOptions::default());
    assert!(found(&long).violations[0].text.contains("still holds"));
    faulty.run.settle = Duration::from_secs(30);
    let short = run(&faulty, 1, RunOptions::default());
    assert!(found(&short).violations.is_empty() && found(&short).undecided.is_some());
}

#[test]
fn topologies_keep_their_processing_guarantee_under_crashes_and_rebalances() {
    for name in ["windowed-count", "table-join", "stream-join"] {
        let verdicts = |label: &str| {
            let plan = variant(&format!("../sim/tests/streams/{name}.toml"), label);
            let outcome = run(&plan, 1, RunOptions::default());
            let guarantees = [
                Guarantee::AtLeastOnceProcessing,
                Guarantee::StateEqualsChangelog,
                Guarantee::ResultsEqualModel,
            ];
            guarantees.map(|guarantee| verdict(&plan, &outcome, guarantee))
        };
        assert_eq!(
            verdicts("guarantee=exactly-once"),
            [Verdict::Held, Verdict::Held, Verdict::Held],
            "{name}"
        );
        let without = verdicts("guarantee=at-least-once");
        assert!(
            matches!(without, [Verdict::Held, Verdict::Held, Verdict::Held | Verdict::Allowed(_)]),
            "{name}: {without:?}"
        );
    }
}

/// The bug loses an acknowledged record in some seed; in that very seed the safe protocol loses none.
fn caught(file: &str, bug: &str) {
    breaks(Guarantee::NoAckedRecordLost, file, bug);
}

fn breaks(guarantee: Guarantee, file: &str, bug: &str) {
    let seed = first_break(&variant(file, &format!("protocol={bug}")), 60, guarantee);
    let seed = seed.unwrap_or_else(|| panic!("{bug} broke nothing in 60 seeds"));
    let safe = variant(file, "protocol=safe");
    assert_eq!(verdict(&safe, &run(&safe, seed, RunOptions::default()), guarantee), Verdict::Held);
}

/// Without a compaction in the run its guarantees would say nothing about compaction.
#[test]
fn the_compaction_scenario_compacts_every_replica_and_loses_nothing() {
    let mut plan = variant("compaction.toml", "");
    // Up to a while after the first leader is back: it copies segments that were compacted without it.
    plan.run.duration = Duration::from_secs(25);
    plan.faults.retain(|fault| fault.name == "kill-leader");
    let outcome = run(&plan, 1, RunOptions::default());
    let compacted =
        outcome.view.cluster_events.iter().filter_map(|cluster_event| match &cluster_event.what {
            ClusterEventKind::Event(Event::Compacted { .. }) => cluster_event.node,
            _ => None,
        });
    assert_eq!(compacted.collect::<BTreeSet<_>>().len(), 3, "every broker compacts its own replica");
    for guarantee in [Guarantee::NoAckedRecordLost, Guarantee::ReplicasIdenticalBelowHighWatermark] {
        assert_eq!(verdict(&plan, &outcome, guarantee), Verdict::Held, "{guarantee:?}");
    }
}

#[test]
fn records_below_the_first_position_of_a_group_are_missed_and_the_loss_of_the_log_allows_it() {
    for file in ["written-below-the-first-position", "waiting-records-land-below-the-first-position"] {
        let plan = variant(&format!("../sim/tests/regressions/{file}.toml"), "");
        let verdict = verdict(&plan, &run(&plan, 4, RunOptions::default()), Guarantee::AtLeastOnceProcessing);
        let names_the_loss =
            matches!(&verdict, Verdict::Allowed(by) if by.listed().contains("replication.factor=1"));
        assert!(names_the_loss, "{file}: {verdict:?}");
    }
}
