//! A campaign gives the same result whatever its threads do, and survives panics and interruptions.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;

use proptest::prelude::*;
use tribunal_scenario::Guarantee;

use super::*;
use crate::report;
use crate::sample::{finding, outcome, scenario, with_finding};

/// Seed 3 of the variant acks=all breaks a promise.
fn breaking(plan: &Plan, seed: u64) -> RunOutcome {
    let broken = u64::from(plan.label == "acks=all" && seed >= 3);
    with_finding(outcome(seed), finding(Guarantee::SingleLeaderPerEpoch, 10, broken))
}

fn campaign(runner: &Runner<'_>, jobs: usize) -> Campaign {
    let scenario = scenario("");
    let options = CampaignOptions::of(&scenario, jobs);
    run(&scenario, &options, runner, &|_| {}, &AtomicBool::new(false))
}

#[test]
fn the_result_does_not_depend_on_the_number_of_threads() {
    let alone = campaign(&breaking, 1);
    for jobs in [2, 3, 16] {
        assert_eq!(campaign(&breaking, jobs), alone, "{jobs} threads");
    }
}

#[test]
fn the_exhibit_is_the_first_seed_that_breaks_a_promise_else_the_first() {
    let campaign = campaign(&breaking, 2);
    let shown: Vec<Option<u64>> = campaign
        .variants
        .iter()
        .map(|variant| variant.exhibit.as_ref().map(|exhibit| exhibit.seed))
        .collect();
    assert_eq!(shown, [Some(1), Some(3)]);
}

#[test]
fn among_equals_the_exhibit_is_the_first_that_lost_a_record() {
    let runner = |_: &Plan, seed: u64| {
        let run = with_finding(outcome(seed), finding(Guarantee::SingleLeaderPerEpoch, 10, 1));
        with_finding(run, finding(Guarantee::NoAckedRecordLost, 10, u64::from(seed > 2)))
    };
    let shown = campaign(&runner, 2).variants[0].exhibit.as_ref().map(|exhibit| exhibit.seed);
    assert_eq!(shown, Some(3));
}

#[test]
fn a_panic_is_a_result_that_names_variant_and_seed_and_ends_no_other_run() {
    let runner = |plan: &Plan, seed: u64| {
        assert!(!(plan.label == "acks=1" && seed == 2), "an invariant is broken");
        outcome(seed)
    };
    let campaign = campaign(&runner, 2);
    let failures: Vec<(usize, u64)> = campaign.failures().map(|(variant, seed, _)| (variant, seed)).collect();
    assert_eq!(failures, [(0, 2)]);
    assert!(campaign.failures().all(|(.., text)| text.contains("an invariant is broken")));
    assert_eq!(campaign.variants.iter().map(|variant| variant.summaries().count()).sum::<usize>(), 7);
}

#[test]
fn a_stopped_campaign_keeps_what_it_has() {
    let scenario = scenario("");
    let options = CampaignOptions::of(&scenario, 1);
    let stop = AtomicBool::new(false);
    let runner = |_: &Plan, seed: u64| {
        stop.store(seed == 2, Ordering::Relaxed);
        outcome(seed)
    };
    let campaign = run(&scenario, &options, &runner, &|_| {}, &stop);
    assert!(campaign.partial);
    let finished: Vec<usize> = campaign.variants.iter().map(|variant| variant.summaries().count()).collect();
    assert_eq!(finished, [2, 1], "seed 2 of the first variant was the last run");
    assert_eq!(campaign.seeds, [1, 2]);
    assert_eq!(campaign.variants[1].seeds[1], SeedResult::NotRun);
}

#[test]
fn progress_counts_every_run_once() {
    let scenario = scenario("");
    let (sender, receiver) = mpsc::channel();
    let note = |progress: Progress| sender.send((progress.done, progress.broken)).expect("somebody listens");
    let _ = run(&scenario, &CampaignOptions::of(&scenario, 1), &breaking, &note, &AtomicBool::new(false));
    let seen: Vec<(usize, usize)> = receiver.try_iter().collect();
    assert_eq!(seen.iter().map(|(done, _)| *done).collect::<Vec<_>>(), (1..=8).collect::<Vec<_>>());
    assert_eq!(seen.last(), Some(&(8, 2)));
}

#[test]
fn totals_add_every_seed_and_the_first_of_equal_outages_wins() {
    let campaign = campaign(&breaking, 3);
    let totals = &campaign.variants[0].totals;
    assert_eq!(totals.counts.acked, 4 * 300);
    assert_eq!(totals.latency.all.samples(), 4 * 299, "the first send of a client is its start");
    let outage = totals.longest_outage.as_ref().expect("a fault stopped writes");
    assert_eq!((outage.seed, outage.fault.as_deref()), (1, Some("kill")));
    assert_eq!(totals.recovery["kill"].len(), 4);
}

/// What the shards of a campaign keep, each run read back from its file.
fn shares(scenario: &Scenario, options: &CampaignOptions, runner: &Runner<'_>, of: usize) -> Vec<Vec<Ended>> {
    let share = |number| {
        let runs = Pending::of(Shard::new(number, of).expect("a shard"), options, &[]);
        let mut kept = Vec::new();
        let mut take = |ended: Ended| {
            let line = serde_json::to_string(&ended).expect("JSON");
            let read: Ended = serde_json::from_str(&line).expect("the same type");
            assert_eq!(read, ended);
            kept.push(read);
        };
        run_pending(scenario, options, runs, runner, &|_| {}, &AtomicBool::new(false), &mut take);
        kept
    };
    (1..=of).map(share).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]
    #[test]
    fn shards_in_any_order_are_the_campaign_that_one_machine_runs(
        order in Just((0..5).collect::<Vec<usize>>()).prop_shuffle(),
        of in 1_usize..6,
        jobs in 1_usize..4,
        first_lost in 1_u64..12,
        panics in 1_u64..14,
    ) {
        let scenario = scenario(r#"{ that = "rto(kill) < 2s" }, { that = "holds no-acked-record-lost" }"#);
        let options = CampaignOptions { seeds: SeedSet::Range(1, 11), ..CampaignOptions::of(&scenario, jobs) };
        let runner = |plan: &Plan, seed: u64| {
            assert!(seed != panics, "an invariant is broken");
            let lost = if seed >= first_lost { seed % 3 } else { 0 };
            with_finding(breaking(plan, seed), finding(Guarantee::NoAckedRecordLost, 300, lost))
        };
        let whole = run(&scenario, &options, &runner, &|_| {}, &AtomicBool::new(false));
        let mut shares = shares(&scenario, &options, &runner, of);
        let mut merged = Gathered::new(&options);
        for share in order.into_iter().filter(|share| *share < of) {
            prop_assert!(merged.clone().campaign().partial, "a shard is missing");
            let runs = std::mem::take(&mut shares[share]);
            // A shard that is there twice counts once.
            for ended in runs.iter().chain(&runs) {
                merged.add(ended.clone());
            }
        }
        let merged = merged.campaign();
        prop_assert_eq!(&merged, &whole);
        let bytes = |campaign: &Campaign| report::artifact(&scenario, &[], campaign, "test").to_json();
        prop_assert_eq!(bytes(&merged), bytes(&whole));
    }
}
