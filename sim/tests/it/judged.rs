//! Situations of people who run Kafka, each with the verdict that is right.

mod after_the_load;
mod bounds;
mod causes;
mod cleaned_logs;
mod fail_back;
mod fleet;
mod headlines;
mod librdkafka;
mod markers;
mod overload;
mod sites;
mod slow_copies;
mod slow_groups;
mod tombstones;
mod unlimited;
mod varying_load;

use std::path::Path;
use std::sync::atomic::AtomicBool;

use serde_json::Value;
use tribunal_results::artifact::{
    BrokerState, ExpectationStatus, GuaranteeVerdict, Outcome, RunArtifact, Variant,
};
use tribunal_results::{Word, headline};
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Diagnostic, Plan, Scenario, parse};
use tribunal_sim::campaign::{self, Campaign, CampaignOptions};
use tribunal_sim::report;
use tribunal_sim::run::{RunOptions, RunOutcome, run};

/// Runs a scenario of `judged/` with parts of its text replaced.
fn judged(file: &str, changes: &[(&str, &str)], seeds: &[u64]) -> RunArtifact {
    let (scenario, warnings, campaign) = campaign_of(file, changes, seeds);
    let artifact = report::artifact(&scenario, &warnings, &campaign, "test");
    assert_eq!(as_earlier_releases_wrote_it(&artifact), artifact, "its text names its causes");
    artifact
}

/// The artifact after it was written without its causes, and read again.
fn as_earlier_releases_wrote_it(artifact: &RunArtifact) -> RunArtifact {
    fn remove_causes(json: &mut Value) {
        match json {
            Value::Object(fields) => {
                fields.remove("causes");
                // They had no account of impact, so nothing derives its causes.
                let older = fields.iter_mut().filter(|(name, _)| *name != "impact");
                older.for_each(|(_, value)| remove_causes(value));
            }
            Value::Array(items) => items.iter_mut().for_each(remove_causes),
            _ => {}
        }
    }
    let mut json = serde_json::to_value(artifact).expect("plain data");
    remove_causes(&mut json);
    RunArtifact::from_json(&json.to_string()).expect("an artifact")
}

/// The first paragraph, with plain spaces.
fn paragraph(artifact: &RunArtifact) -> String {
    let said = headline(artifact);
    format!("{}: {} {} {}", said.word, said.sentence, said.cause, said.also).replace('\u{202f}', " ")
}

/// The advice for its first seed.
fn advice(file: &str, changes: &[(&str, &str)]) -> String {
    let (scenario, _, campaign) = campaign_of(file, changes, &[1]);
    let advice = campaign::advise(&scenario, &campaign, 2, &runner, &|_| {}, &AtomicBool::new(false));
    advice.into_iter().map(|one| one.sentence).collect::<Vec<_>>().join("\n")
}

fn runner(plan: &Plan, seed: u64) -> RunOutcome {
    run(plan, seed, RunOptions::default())
}

#[track_caller]
fn assert_says(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in: {text}");
}

fn campaign_of(file: &str, changes: &[(&str, &str)], seeds: &[u64]) -> (Scenario, Vec<Diagnostic>, Campaign) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/judged").join(file);
    let mut text = std::fs::read_to_string(path).expect("a scenario of this test");
    for (from, to) in changes {
        assert!(text.contains(from), "{file} has no `{from}`");
        text = text.replace(from, to);
    }
    let (scenario, warnings) =
        parse(file, &text).unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
    let options =
        CampaignOptions { seeds: SeedSet::List(seeds.to_vec()), ..CampaignOptions::of(&scenario, 2) };
    let campaign = campaign::run(&scenario, &options, &runner, &|_| {}, &AtomicBool::new(false));
    assert_eq!(campaign.failures().next(), None);
    (scenario, warnings, campaign)
}

fn verdict<'a>(variant: &'a Variant, guarantee: &str) -> &'a GuaranteeVerdict {
    let found = variant.verdicts.iter().find(|verdict| verdict.guarantee == guarantee);
    found.unwrap_or_else(|| panic!("no verdict on {guarantee}"))
}

fn setting_of_outage(artifact: &RunArtifact) -> String {
    let outage = artifact.variants[0].figures.longest_outage.clone();
    outage.and_then(|outage| outage.setting).unwrap_or_default()
}

fn allowed_by(variant: &Variant, guarantee: &str) -> String {
    let verdict = verdict(variant, guarantee);
    assert_eq!(verdict.outcome, Outcome::Allowed, "{guarantee}: {}", verdict.explanation);
    verdict.allowed_by.clone().expect("what is allowed names its setting")
}

#[test]
fn the_number_of_losses_does_not_change_the_verdict() {
    let of = |partitions: &str| {
        let artifact = judged("hundred-and-one-causes.toml", &[("partitions = 101", partitions)], &[1]);
        artifact.variants[0]
            .verdicts
            .iter()
            .map(|verdict| (verdict.guarantee.clone(), verdict.outcome, verdict.allowed_by.clone()))
            .collect::<Vec<_>>()
    };
    let verdicts = of("partitions = 100");
    assert!(verdicts.iter().all(|(_, outcome, _)| *outcome != Outcome::Broken), "{verdicts:?}");
    assert_eq!(verdicts, of("partitions = 101"));
}

#[test]
fn one_copy_that_was_not_flushed_is_the_reason_and_not_acks() {
    let artifact = judged("one-copy-power-lost.toml", &[], &[1]);
    for variant in &artifact.variants {
        let setting = allowed_by(variant, "no-acked-record-lost");
        assert!(setting.contains("replication.factor=1") && !setting.contains("acks"), "{setting}");
        let chain = &variant.exhibit.as_ref().expect("a run is shown").losses.chains[0];
        assert!(chain.rule.ends_with(&format!("Allowed by {setting}.")), "{}", chain.rule);
    }
}

#[test]
fn what_was_overwritten_is_not_lost_and_has_no_window() {
    let artifact = judged("lost-window-compacted.toml", &[("seeds = \"1..5\"", "seeds = [11]")], &[11]);
    let compacted = artifact.variants.iter().find(|variant| variant.label == "cleanup=compact");
    let compacted = compacted.expect("a variant of the matrix");
    let window = artifact.expectations.iter().find(|one| one.text.starts_with("lost-window")).expect("it is");
    assert!(compacted.figures.lost > 1 || window.sentence.contains("0\u{202f}s"), "{}", window.sentence);
    assert_ne!(verdict(compacted, "offset-means-one-record").outcome, Outcome::Broken);
}

#[test]
fn a_group_that_never_finishes_a_poll_in_time_is_told() {
    let artifact =
        judged("group-without-progress.toml", &[("duration = \"50m\"", "duration = \"30m\"")], &[1]);
    let variant = &artifact.variants[0];
    let setting = allowed_by(variant, "groups-progress");
    assert_eq!(setting, "max.poll.interval.ms=300000, max.poll.records=500");
    let group = &variant.figures.groups[0];
    assert!(group.lag_at_end > Some(10_000) && group.standstill_ns > Some(600_000_000_000), "{group:?}");
}

#[test]
fn a_group_whose_transactions_are_aborted_again_and_again_is_told_why() {
    let artifact = judged("work-longer-than-a-transaction.toml", &[], &[2]);
    let setting = allowed_by(&artifact.variants[0], "groups-progress");
    assert_eq!(setting, "transaction.timeout.ms=5000, max.poll.records=500");
}

#[test]
fn what_members_still_work_on_at_the_end_is_not_skipped() {
    let artifact = judged("work-at-the-end.toml", &[], &[1]);
    let variant = &artifact.variants[0];
    assert_eq!(verdict(variant, "at-least-once-processing").occurrences, 0);
    assert!(variant.figures.groups[0].processed > 0);
}

#[test]
fn records_that_retention_deleted_before_the_group_read_them_are_counted() {
    let artifact = judged("retention-took-unread-records.toml", &[], &[1]);
    let (short, unlimited) = (&artifact.variants[0], &artifact.variants[1]);
    assert!(allowed_by(short, "at-least-once-processing").starts_with("retention.ms=60000"));
    assert!(verdict(short, "at-least-once-processing").occurrences > 200);
    assert_eq!(verdict(unlimited, "at-least-once-processing").outcome, Outcome::Held);
}

#[test]
fn a_new_member_that_begins_at_the_end_skips_what_was_there() {
    let artifact = judged("latest-skips-on-scale-out.toml", &[], &[1]);
    assert_eq!(allowed_by(&artifact.variants[0], "at-least-once-processing"), "auto.offset.reset=latest");
}

#[test]
fn a_group_whose_only_member_dies_at_once_skips_what_is_written_until_it_is_back() {
    let artifact = judged("latest-member-dies-at-once.toml", &[], &[1]);
    let variant = &artifact.variants[0];
    assert_eq!(allowed_by(variant, "at-least-once-processing"), "auto.offset.reset=latest");
    assert!(verdict(variant, "at-least-once-processing").occurrences > 500);
}

#[test]
fn members_that_wait_for_a_coordinator_without_power_do_as_their_settings_say() {
    let artifact = judged("coordinator-without-power-while-joining.toml", &[], &[10]);
    let progress = verdict(&artifact.variants[0], "groups-progress");
    assert_ne!(progress.outcome, Outcome::Broken, "{}", progress.explanation);
}

#[test]
fn a_cluster_that_is_far_apart_or_large_recovers_all_the_same() {
    let far = judged("healthy-but-far.toml", &[], &[1, 2]);
    let many = [("latency = \"250ms..300ms\"", ""), ("partitions = 6", "partitions = 700"), ("30s", "5s")];
    for artifact in [far, judged("healthy-but-far.toml", &many, &[1])] {
        let recovers = verdict(&artifact.variants[0], "recovers");
        assert_eq!(recovers.outcome, Outcome::Held, "{}", recovers.explanation);
    }
}

#[test]
fn a_run_that_is_too_short_to_judge_is_undecided_and_names_the_key() {
    let recovers = |changes: &[(&str, &str)]| {
        let artifact = judged("one-member-killed.toml", changes, &[1]);
        verdict(&artifact.variants[0], "recovers").clone()
    };
    assert_eq!(recovers(&[]).outcome, Outcome::Held);
    let hasty = recovers(&[("duration = \"30s\"", "duration = \"30s\"\nsettle = \"10s\"")]);
    assert_eq!((hasty.outcome, hasty.undecided), (Outcome::NotTested, 1));
    assert!(hasty.explanation.contains("raise `settle`"), "{}", hasty.explanation);
}

#[test]
fn a_group_without_a_coordinator_stands_still_and_that_is_told() {
    let artifact = judged("offsets-topic-with-one-copy.toml", &[], &[1]);
    let (one, three) = (&artifact.variants[0], &artifact.variants[1]);
    assert_eq!(allowed_by(one, "groups-progress"), "offsets.topic.replication.factor=1");
    assert_eq!(verdict(three, "groups-progress").outcome, Outcome::Held);
    assert!(one.figures.groups[0].stopped_millionths > Some(300_000), "{:?}", one.figures.groups);
}

#[test]
fn no_figure_contains_the_start_of_the_simulation() {
    let artifact = judged("start-of-the-simulation.toml", &[], &[1]);
    for variant in &artifact.variants {
        let latency = variant.figures.latency.all;
        assert!(latency.p99_ns < 12_000_000 && latency.max_ns < 100_000_000, "{latency:?}");
    }
}

#[test]
fn sends_that_fail_for_long_are_the_headline_with_their_reason() {
    let artifact = judged("held-and-useless.toml", &[], &[1]);
    let headline = headline(&artifact);
    assert_eq!(headline.word, Word::Unavailable);
    assert!(headline.sentence.contains("min.insync.replicas=2 of 2 replicas"), "{}", headline.sentence);
}

#[test]
fn more_in_sync_replicas_than_there_are_is_no_reason_for_writes_to_fail() {
    let artifact = judged("warning-that-is-wrong.toml", &[], &[1]);
    assert!(artifact.variants[0].figures.acked > 500);
    // The only warning about the setting says that every replica is needed, not that writes fail.
    let warnings: Vec<_> =
        artifact.warnings.iter().filter(|warning| warning.text.contains("min.insync.replicas")).collect();
    let [warning] = warnings.as_slice() else { panic!("{:?}", artifact.warnings) };
    assert_eq!(warning.code, "T103");
    assert_says(&warning.text, "exceeds the replication factor: all replicas must then be in sync");
}

#[test]
fn replicas_may_begin_where_their_own_retention_left_them() {
    let artifact = judged("retention-at-different-moments.toml", &[], &[1, 2, 3, 4, 5, 6]);
    assert_eq!(verdict(&artifact.variants[0], "replicas-identical-below-hw").outcome, Outcome::Held);
}

#[test]
fn compaction_with_retention_under_every_fault_breaks_no_promise() {
    let artifact = judged("reused-offset-after-retention.toml", &[], &[19, 34]);
    let broken = artifact.variants[0].verdicts.iter().find(|verdict| verdict.outcome == Outcome::Broken);
    assert_eq!(broken, None);
}

#[test]
fn what_is_still_pending_is_named_as_it_is() {
    let artifact = judged("wrong-reason.toml", &[], &[5, 7]);
    let recovers = verdict(&artifact.variants[0], "recovers");
    assert_ne!(recovers.outcome, Outcome::Broken);
    assert!(!recovers.explanation.contains("0 sends"), "{}", recovers.explanation);
}

#[test]
fn a_combined_node_whose_metadata_log_has_no_room_halts_and_comes_back() {
    let artifact = judged("combined-disk-full.toml", &[], &[1, 2]);
    for variant in &artifact.variants {
        let broken = variant.verdicts.iter().filter(|verdict| verdict.outcome == Outcome::Broken);
        assert_eq!(broken.map(|verdict| verdict.guarantee.as_str()).collect::<Vec<_>>(), [""; 0]);
        assert_eq!(verdict(variant, "recovers").outcome, Outcome::Held);
        let exhibit = variant.exhibit.as_ref().expect("a run is shown");
        let ends = exhibit.story.iter().filter(|step| step.text.contains("exits because its disk failed"));
        assert!(ends.count() > 0, "{:?}", exhibit.story);
    }
}

/// How long after the fault `full` of its disk began broker 1 went down, in nanoseconds. It comes back with the end of the
/// fault, although who killed it meanwhile has let it go before.
fn down_after(artifact: &RunArtifact) -> u64 {
    let exhibit = artifact.variants[0].exhibit.as_ref().expect("a run is shown");
    let full = exhibit.faults.iter().find(|fault| fault.name == "full").expect("it fired");
    let states = &exhibit.brokers.iter().find(|lane| lane.broker == 1).expect("there is broker 1").states;
    let down: Vec<_> = states.iter().filter(|interval| interval.state == BrokerState::Down).collect();
    assert_eq!(down.len(), 1, "{states:?}");
    assert_eq!(down[0].end_ns, full.end_ns);
    down[0].start_ns - full.start_ns
}

#[test]
fn a_broker_whose_disk_is_full_tells_nobody_and_stays_down_until_there_is_room() {
    let artifact = judged("disk-full-and-crash.toml", &[], &[1]);
    for expectation in &artifact.expectations {
        assert_eq!(expectation.status, ExpectationStatus::Met, "{}", expectation.sentence);
    }
    assert!(down_after(&artifact) < 1_000_000_000);
}

#[test]
fn a_broker_that_never_flushes_its_logs_ends_when_a_checkpoint_cannot_be_flushed() {
    let changes = [("\"disk-full\"", "\"fsync-error\""), ("at = \"12s\"", "at = \"15s\"")];
    let artifact = judged("disk-full-and-crash.toml", &changes, &[1]);
    let after = down_after(&artifact);
    assert!(after < 5_100_000_000, "replica.high.watermark.checkpoint.interval.ms is 5 s: {after} ns");
}

#[test]
fn an_open_transaction_is_told_with_its_timeout_and_costs_writers_nothing() {
    let artifact = judged("transaction-left-open.toml", &[], &[1]);
    let variant = &artifact.variants[0];
    let p99 = variant.figures.latency.outside_faults.p99_ns;
    assert!(p99 < 50_000_000, "the scenario's own waiting counts as latency: {p99} ns");
    let story = &variant.exhibit.as_ref().expect("a run is shown").story;
    assert!(story.iter().any(|step| step.text.contains("left open")), "{story:?}");
    let headline = headline(&artifact);
    assert!(headline.cause.contains("it waited for transaction.timeout.ms=30000"), "{}", headline.cause);
}

#[test]
fn a_disk_that_fills_up_after_a_while_stops_writes_until_it_is_back() {
    let artifact = judged("disk-fills-up.toml", &[], &[1]);
    let expectation = &artifact.expectations[0];
    assert_eq!(expectation.status, ExpectationStatus::Met, "{}", expectation.sentence);
    let headline = headline(&artifact);
    assert_says(&headline.cause, "orders/0 was unavailable for writes for");
}

#[test]
fn a_backlog_in_a_producer_is_no_outage_of_its_partition() {
    let figures = &judged("too-short-transactions.toml", &[], &[1]).variants[0].figures;
    let outage = figures.longest_outage.as_ref().expect("somebody wrote");
    let (waited, outage) = (figures.latency.all.max_ns, outage.end_ns - outage.start_ns);
    assert!(waited > 1_000_000_000 && outage < 200_000_000, "{waited} ns, {outage} ns");
}

/// The longest time without an acknowledged write in each variant, in milliseconds.
fn longest_outages(artifact: &RunArtifact) -> Vec<u64> {
    let outage = |variant: &Variant| {
        let outage = variant.figures.longest_outage.as_ref().expect("somebody wrote");
        (outage.end_ns - outage.start_ns) / 1_000_000
    };
    artifact.variants.iter().map(outage).collect()
}

#[test]
fn writes_wait_another_second_if_many_leaderships_move_at_once_as_in_kafka() {
    let artifact = judged("leaders-sync-one-by-one.toml", &[], &[1, 2, 3, 4, 5, 6]);
    let [kafka, served] = longest_outages(&artifact)[..] else { panic!("two variants") };
    assert!((1000..2000).contains(&kafka), "{kafka} ms: `replica.fetch.backoff.ms` is a second");
    assert!(served < 700, "{served} ms");
}

#[test]
fn the_story_tells_how_a_record_came_to_have_two_results() {
    // In these seeds another member gets the record, not the one that hung.
    let artifact = judged("two-results.toml", &[], &[6, 8]);
    let told = &artifact.variants[0].exhibit.as_ref().expect("a run is shown").story;
    let told: Vec<&str> = told.iter().map(|step| step.text.as_str()).collect();
    let first =
        told.iter().position(|text| text.contains("receives p") && text.contains("writes the output record"));
    let next = told.iter().position(|text| {
        text.contains("receives the same record")
            && text.contains("before the offset was committed, and writes the output record")
    });
    assert!(first.is_some() && first < next, "{told:#?}");
}

#[test]
fn a_throttled_replica_copies_no_faster_than_its_rate_and_clients_notice_only_the_end() {
    let artifact = judged("throttled-move.toml", &[], &[1]);
    let moved = |variant: &Variant| {
        let exhibit = variant.exhibit.as_ref().expect("a run is shown");
        let fault = exhibit.faults.iter().find(|fault| fault.name == "move").expect("it fired");
        (fault.end_ns - fault.start_ns) / 1_000_000
    };
    let [free, throttled] = [0, 1].map(|variant| moved(&artifact.variants[variant]));
    // Two megabytes are there, and a hundred kilobytes come every second.
    assert!(free < 1500 && (3000..12_000).contains(&throttled), "{free} ms, {throttled} ms");
    // In its new leader epoch the new replica counts as behind, and waits for the throttle. Kafka 4.4 took 1.04 s there, too.
    let outage = artifact.variants[1].figures.longest_outage.as_ref().expect("somebody wrote");
    assert_eq!((outage.end_ns - outage.start_ns + 500_000_000) / 1_000_000_000, 1, "{outage:?}");
    let copying = judged("throttled-move.toml", &[("\"40s\"", "\"25s\"")], &[1, 2, 3, 4, 5]);
    let p99 = copying.variants[1].figures.latency.all.p99_ns;
    assert!(p99 < 20_000_000, "replicas in sync are not held back: {p99} ns");
}

#[test]
fn an_outage_names_what_decided_how_long_it_was() {
    let told = |changes: &[(&str, &str)]| {
        let artifact = judged("silent-or-dead.toml", changes, &[1]);
        let outage = artifact.variants[0].figures.longest_outage.clone().expect("somebody wrote");
        outage.setting.unwrap_or_default()
    };
    let cut =
        ("side-a = \"leader(orders/0)\"\nside-b = \"producer shop\"\n", "target = \"leader(orders/0)\"\n");
    let waits = "clients waited for a response from broker 2, for at most request.timeout.ms=30000";
    assert_eq!(told(&[]), waits);
    let shorter = ("rate = \"50/s\"", "rate = \"50/s\"\nconfig = { \"request.timeout.ms\" = 20000 }");
    assert_eq!(told(&[shorter]), "request.timeout.ms=20000");
    // Another broker leads after 8 s, but no connection was closed.
    assert_eq!(told(&[cut, ("\"partition\"", "\"power-loss\""), ("15s", "8s")]), waits);
    assert_eq!(told(&[cut, ("\"partition\"", "\"crash\"")]), "broker.session.timeout.ms=9000");
    // The followers were down before, and the leader alone was in sync.
    let alone = "[fault.down]\nat = \"6s\"\naction = \"crash\"\ntarget = \"followers(orders/0)\"\nfor = \"20s\"\n[fault.cut]";
    let alone =
        [cut, ("[fault.cut]", alone), ("\"partition\"", "\"crash\""), ("at = \"10s\"", "at = \"23s\"")];
    assert_eq!(told(&alone), "every in-sync replica was down");
}

#[test]
fn a_group_that_misses_a_member_is_not_too_slow_and_who_works_does_not_stand_still() {
    let cause = |changes: &[(&str, &str)]| paragraph(&judged("member-missed.toml", changes, &[1]));
    let missed = cause(&[]);
    assert!(missed.contains("it waited for session.timeout.ms=45000"), "{missed}");
    assert!(!missed.contains("does not keep up"), "{missed}");
    // A poll gives up to 500 records, which take 30 s, and nobody dies.
    let nobody_dies = ("action = \"crash\"", "action = \"pause\"");
    let busy = [
        nobody_dies,
        ("for = \"5s\"", "for = \"10ms\""),
        ("\"auto\"", "\"after-processing\""),
        ("10ms\"\ncommit", "60ms\"\ncommit"),
    ];
    let busy = cause(&busy);
    assert!(!busy.contains("stalled"), "{busy}");
    assert!(busy.contains("does not keep up with the load"), "{busy}");
}

#[test]
fn without_eligible_leader_replicas_a_loss_is_allowed() {
    let artifact = judged("without-eligible-replicas.toml", &[], &[1]);
    let setting = allowed_by(&artifact.variants[0], "no-acked-record-lost");
    assert_eq!(setting, "eligible.leader.replicas.version=0");
}

#[test]
fn nobody_is_told_to_use_what_may_lose_records_because_it_does_not_wait() {
    let headline = headline(&judged("follower-stalls.toml", &[], &[1]));
    assert!(headline.sentence.starts_with("Use acks=all"), "{}", headline.sentence);
    assert_says(&headline.cause, "acks=1 does not guarantee “No acknowledged record is lost”");
    assert_says(&headline.cause, "But acks=all had a longest write outage of");
}

#[test]
fn disks_that_are_replaced_too_fast_are_no_matter_of_the_replication_factor() {
    let file = "disks-replaced-in-haste.toml";
    let setting = |changes| allowed_by(&judged(file, changes, &[1]).variants[0], "no-acked-record-lost");
    assert_eq!(setting(&[]), "replace-disk before the ISR had fully recovered");
    assert_eq!(setting(&[("stagger = \"3s\"\n", "")]), "replication.factor=3");
    assert_says(&advice(file, &[]), "wait until no partition is under-replicated");
    assert_eq!(judged(file, &[("\"3s\"", "\"14s\"")], &[1]).variants[0].figures.lost, 0);
}

#[test]
fn brokers_that_are_back_within_their_session_wait_for_it_and_not_for_each_other() {
    let setting =
        |changes: &[(&str, &str)]| setting_of_outage(&judged("two-down-for-a-moment.toml", changes, &[1, 2]));
    assert_eq!(setting(&[]), "broker.session.timeout.ms=9000");
    assert_eq!(setting(&[("\"6s\"", "\"20s\"")]), "min.insync.replicas=2");
    let in_order = ("\"crash\"", "\"restart\"\nstagger = \"2s\"");
    assert_eq!(setting(&[in_order, ("\"6s\"", "\"1s\"")]), "broker.session.timeout.ms=9000");
    assert_eq!(setting(&[in_order, ("\"6s\"", "\"20s\"")]), "min.insync.replicas=2");
}

#[test]
fn the_recovery_time_of_a_rolling_restart_is_that_of_its_worst_moment() {
    let status = |stagger: &str| {
        let artifact = judged("rolling-restart.toml", &[("\"4s\"", stagger)], &[1, 2, 3]);
        artifact.expectations[0].status
    };
    assert_eq!(
        status("\"4s\""),
        ExpectationStatus::NotMet,
        "the first stop is short, and a later one is not"
    );
    assert_eq!(status("\"12s\""), ExpectationStatus::Met);
}

#[test]
fn a_group_that_is_too_slow_is_told_what_it_lacks_whatever_else_breaks() {
    let file = "too-slow-and-a-crash.toml";
    let cause = |changes| paragraph(&judged(file, changes, &[1]));
    assert_says(&cause(&[]), "members; it has 2.");
    assert_says(&advice(file, &[]), "too slow: use 4 members for billing.");
    let idle = [("members = 2", "members = 6"), ("partitions = 4", "partitions = 2")];
    assert_says(&cause(&idle), "only 2 of its 6 got a partition");
    assert_says(&advice(file, &idle), "too slow: use 6 members and 6 partitions for billing.");
    let one_key = [("keys = 1000", "keys = 1")];
    assert_says(&cause(&one_key), "only one member can consume a partition");
    assert_says(&advice(file, &one_key), "spread the records over more keys");
    let enough = cause(&[("members = 2", "members = 4")]);
    assert!(!enough.contains("does not keep up"), "{enough}");
}

#[test]
fn the_groups_that_keep_up_are_recommended() {
    let matrix =
        [("members = 2", "members = \"${members}\""), ("[run]", "[matrix]\nmembers = [2, 4, 8]\n[run]")];
    let headline = headline(&judged("too-slow-and-a-crash.toml", &matrix, &[1, 2, 3]));
    assert_eq!(headline.sentence, "Use members=4 or members=8: each kept up with the producers.");
}

#[test]
fn the_timeout_that_readers_wait_for_is_compared_and_advised() {
    let file = "transaction-left-open.toml";
    assert_says(&advice(file, &[]), "consumer waits: set transaction.timeout.ms=10000.");
    assert_says(&advice("member-missed.toml", &[]), "consumer waits: set session.timeout.ms=10000.");
    let matrix = [("= 30000", "= \"${timeout}\""), ("[run]", "[matrix]\ntimeout = [30000, 5000]\n[run]")];
    let headline = headline(&judged(file, &matrix, &[1]));
    assert_says(&headline.sentence, "(transaction.timeout.ms=5000): it kept consumers waiting for");
    assert_says(&headline.cause, "longer than its timeout is aborted");
}

#[test]
fn a_group_that_never_commits_is_told_that_it_begins_anew() {
    let cause = headline(&judged("member-missed.toml", &[("\"auto\"", "\"never\"")], &[1])).cause;
    assert_says(&cause, "records in 1 run. With commit=never, each new owner");
}

#[test]
fn advice_to_read_from_the_start_says_what_is_repeated() {
    let advice = advice("latest-member-dies-at-once.toml", &[]);
    assert_says(&advice, "skipped records: set auto.offset.reset=earliest.");
    assert_says(&advice, "reprocesses what it had");
}

#[test]
fn a_silent_controller_holds_up_a_follower_that_comes_back() {
    let file = "silent-controller.toml";
    let setting = |changes| setting_of_outage(&judged(file, changes, &[1]));
    assert_eq!(setting(&[]), "controller.socket.timeout.ms=30000");
    assert_eq!(
        setting(&[("[cluster]", "[cluster]\nprotocol = \"longest-log-leads\"")]),
        "min.insync.replicas=2"
    );
    let longer_than_any_session = [("\"5s\"", "\"12s\""), ("6990ms", "13990ms")];
    assert_says(&advice(file, &longer_than_any_session), "controller.socket.timeout.ms=5000. ");
}

#[test]
fn shared_flushes_carry_more_and_lose_nothing_with_the_power() {
    let served = ("[cluster]", "[cluster]\nprotocol = \"longest-log-leads\"");
    let [each, shared] = [&[][..], &[served]].map(|changes| {
        let artifact = judged("flushes-on-a-slow-disk.toml", changes, &[1, 2, 3]);
        assert_eq!(verdict(&artifact.variants[0], "no-acked-record-lost").outcome, Outcome::Held);
        artifact.expectations.iter().all(|expectation| expectation.status == ExpectationStatus::Met)
    });
    assert_eq!((each, shared), (false, true), "only with shared flushes the disk keeps up");
}

#[test]
fn a_served_leader_takes_several_requests_of_an_idempotent_producer_at_once() {
    let served = ("[cluster]", "[cluster]\nprotocol = \"longest-log-leads\"");
    let keeps_up = [&[][..], &[served], &[served, ("= true", "= false")]].map(|changes| {
        let artifact = judged("one-producer-on-a-slow-network.toml", changes, &[1]);
        assert_eq!(verdict(&artifact.variants[0], "order-per-partition").outcome, Outcome::Held);
        artifact.expectations[0].status == ExpectationStatus::Met
    });
    assert_eq!(keeps_up, [false, true, false]);
}

/// A small group under these faults.
fn small_group(faults: &str, changes: &[(&str, &str)]) -> RunArtifact {
    let faults = format!("[fault]\n{faults}");
    judged("group-and-a-fault.toml", &[changes, &[("[fault]", &faults)]].concat(), &[1])
}

const NO_GROUP: (&str, &str) = ("members = 2", "");

#[test]
fn commits_that_go_with_every_disk_break_no_promise() {
    let fault = r#"disks = { at = "10s", action = "replace-disk", target = "all-brokers", for = "2s", stagger = "2s" }"#;
    let allowed =
        |fault: &str| allowed_by(&small_group(fault, &[]).variants[0], "acknowledged-commit-survives");
    assert_eq!(allowed(fault), "replace-disk before the ISR had fully recovered");
    assert_eq!(allowed(&fault.replace(r#", stagger = "2s""#, "")), "offsets.topic.replication.factor=3");
}

#[test]
fn readers_wait_for_enough_replicas_although_writes_go_on() {
    let fault = r#"two = { at = "5s", action = "crash", target = ["broker 1", "broker 2"], for = "40s" }"#;
    let acks = ("keys = 50", "keys = 50\nconfig = { acks = 1 }");
    assert_says(&headline(&small_group(fault, &[acks])).cause, "it waited for min.insync.replicas=2");
    assert_says(
        &headline(&small_group(fault, &[acks, NO_GROUP])).cause,
        "were available (min.insync.replicas=2",
    );
}

#[test]
fn a_reader_that_retention_overtakes_has_skipped_records() {
    let fault = r#"cut = { at = "5s", action = "partition", side-a = "consumer billing", side-b = "rest", for = "35s" }"#;
    let short = ("= 2 }", r#"= 2, "retention.ms" = 5000, "segment.ms" = 2000 }"#);
    assert_eq!(
        allowed_by(&small_group(fault, &[short, NO_GROUP]).variants[0], "no-skipped-records"),
        "retention.ms=5000"
    );
}

#[test]
fn a_reader_that_waits_for_its_quota_is_told_so() {
    let artifact =
        small_group("", &[("members = 2", "quota = \"1kB/s\""), ("keys = 50", "value-size = \"2kB\"")]);
    assert_says(&headline(&artifact).cause, "(consumer_byte_rate=1000)");
}

#[test]
fn an_owner_is_missed_on_either_side_of_a_cut_and_when_a_rebalance_counts_it_out() {
    let takeover = |faults: &str, setting: &str| {
        let config = format!("\"earliest\", {setting}");
        let changes = [("\"earliest\"", config.as_str()), ("partitions = 2", "partitions = 6")];
        let artifact = small_group(faults, &changes);
        artifact.variants[0].figures.groups[0].takeover.max_ns / 1_000_000_000
    };
    let cut = r#"cut = { at = "5s", for = "30s", action = "partition", side-b = "rest", side-a = ["all-brokers", "all-controllers", "producer shop", "any(consumer billing)"] }"#;
    let seconds = takeover(cut, "\"session.timeout.ms\" = 10000");
    assert!((7..=14).contains(&seconds), "{seconds}");
    let nap = r#"nap = { at = "5s", for = "30s", action = "pause", target = "any(consumer billing)" }
more = { at = "6s", action = "add", target = "consumer billing" }"#;
    let seconds = takeover(nap, "\"max.poll.interval.ms\" = 5000");
    assert!((5..=8).contains(&seconds), "{seconds}");
}

#[test]
fn a_new_owner_waits_for_offsets_in_an_open_transaction() {
    let seconds = waited_for_open_offsets(25_000, "transaction.timeout.ms=25000");
    assert!((12..=32).contains(&seconds), "{seconds}");
    let seconds =
        waited_for_open_offsets(9_000, "transaction.abort.timed.out.transaction.cleanup.interval.ms=10000");
    assert!((2..=20).contains(&seconds), "{seconds}");
}

/// The seconds of a standstill that is put down to `setting`, with this `transaction.timeout.ms`.
fn waited_for_open_offsets(timeout: u32, setting: &str) -> u64 {
    let writes = format!(
        "members = 2\ncommit = \"transaction\"\nto = {{ topic = \"invoices\", config = {{ \"transaction.timeout.ms\" = {timeout} }} }}"
    );
    let changes = [
        ("members = 2", writes.as_str()),
        ("[producer.shop]", "[topic.invoices]\npartitions = 1\nreplication = 3\n[producer.shop]"),
        ("\"earliest\"", "\"earliest\", \"session.timeout.ms\" = 6000"),
    ];
    // The slow link keeps offsets in the transaction for long enough that some of these crashes find them there.
    let waited = (0..8).find_map(|step| {
        let faults = format!(
            r#"slow = {{ at = "2s", for = "5s", action = "slow-link", target = "link(consumer billing, all-brokers)", latency = "100ms" }}
dies = {{ at = "{}ms", action = "crash", target = "any(consumer billing)" }}"#,
            5_000 + step * 100
        );
        let group = small_group(&faults, &changes).variants.remove(0).figures.groups.remove(0);
        group.standstill_ns.filter(|_| group.standstill_setting.as_deref() == Some(setting))
    });
    waited.expect("a crash leaves offsets open") / 1_000_000_000
}

#[test]
fn a_member_that_gave_up_is_named_whatever_leads_the_headline() {
    let faults = r#"dies = { at = "5s", action = "crash", target = "any(consumer billing)", for = "3s" }
[consumer.stuck]
topics = ["orders"]
members = 1
work = "1s"
config = { "max.poll.interval.ms" = 5000, "auto.offset.reset" = "earliest" }"#;
    let named = r#""earliest", "group.protocol" = "consumer", "group.instance.id" = "till" }

"#;
    let artifact = small_group(faults, &[("\"earliest\" }\n\n", named)]);
    assert_ne!(headline(&artifact).word, Word::Held);
    assert_says(&paragraph(&artifact), "UNRELEASED_INSTANCE_ID");
}

#[test]
fn a_group_without_members_or_without_committed_records_is_not_too_slow() {
    let gone = paragraph(&small_group(
        r#"all = { at = "10s", action = "remove", target = "consumer billing" }"#,
        &[],
    ));
    assert_says(&gone, "had no running member for");
    let aborts = [
        ("keys = 50", "transaction = { abort = \"100%\" }"),
        ("\"earliest\"", "\"earliest\", \"isolation.level\" = \"read_committed\""),
    ];
    for cause in [gone, paragraph(&small_group("", &aborts))] {
        assert!(!cause.contains("does not keep up") && !cause.contains("A rebalance"), "{cause}");
    }
}

#[test]
fn readers_of_nothing_are_not_tested() {
    let artifact = small_group(
        "",
        &[("keys = 50", "value-size = \"2kB\""), ("= 2 }", "= 2, \"max.message.bytes\" = 1000 }")],
    );
    for guarantee in ["no-skipped-records", "at-least-once-processing", "groups-progress"] {
        assert_eq!(verdict(&artifact.variants[0], guarantee).outcome, Outcome::NotTested, "{guarantee}");
    }
}

#[test]
fn no_session_decides_how_long_a_whole_group_is_cut_off() {
    let fault = r#"cut = { at = "2s", action = "partition", side-a = "consumer billing", side-b = "rest", for = "35s" }"#;
    let cause =
        headline(&small_group(fault, &[("\"earliest\"", "\"earliest\", \"session.timeout.ms\" = 6000")]))
            .cause;
    assert!(cause.contains("billing") && !cause.contains("session.timeout.ms"), "{cause}");
}

#[test]
fn a_rebalance_that_waits_for_a_dead_member_names_its_session() {
    let faults = r#"dies = { at = "10s", action = "crash", target = "any(consumer billing)" }
        joins = { at = "12s", action = "add", target = "consumer billing" }"#;
    let artifact = small_group(faults, &[("\"earliest\"", "\"earliest\", \"session.timeout.ms\" = 30000")]);
    let group = &artifact.variants[0].figures.groups[0];
    assert_eq!(group.rebalance_setting.as_deref(), Some("session.timeout.ms=30000"));
    let cause = headline(&artifact).cause;
    assert_says(&cause, "session.timeout.ms=30000");
    assert!(!cause.contains("every member has called poll()"), "{cause}");
}

#[test]
fn members_that_give_up_are_told_of_although_others_do_their_work() {
    // They cannot say that they leave, so their instance ids are still taken when they come back.
    let faults = r#"away = { at = "9s", action = "crash", target = "coordinator(billing)", for = "30s" }
        roll = { at = "10s", action = "restart", target = "consumer billing", for = "2s", stagger = "8s" }"#;
    let statics = r#""earliest", "group.protocol" = "consumer", "group.instance.id" = "x""#;
    let changes = [("\"earliest\"", statics), ("members = 2", "members = 3"), ("\"50s\"", "\"60s\"")];
    let said = paragraph(&small_group(faults, &changes));
    assert_says(&said, "the coordinator returned UNRELEASED_INSTANCE_ID");
}

#[test]
fn a_group_that_can_never_keep_up_is_the_headline() {
    assert_eq!(headline(&judged("too-slow-and-a-crash.toml", &[], &[1])).word, Word::TooSlow);
}

#[test]
fn a_quorum_survives_the_loss_of_one_disk_and_promises_nothing_for_two() {
    let combined = [("[topic", "[cluster]\nmode = \"combined\"\n[topic"), NO_GROUP];
    let of = |target: &str| {
        small_group(
            &format!(r#"disks = {{ at = "10s", action = "replace-disk", target = {target}, for = "2s" }}"#),
            &combined,
        )
    };
    assert_eq!(verdict(&of(r#""broker 1""#).variants[0], "recovers").outcome, Outcome::Held);
    assert_eq!(allowed_by(&of(r#"["broker 1", "broker 2"]"#).variants[0], "recovers"), "controllers=3");
}

#[test]
fn a_replica_that_moved_away_while_its_files_were_gone_is_not_waited_for() {
    let faults = r#"disk = { at = "5s", action = "replace-disk", target = "broker 1", for = "25s" }
        away = { at = "18s", action = "reassign", partition = "orders/0", replicas = [2, 3] }"#;
    assert_eq!(verdict(&small_group(faults, &[NO_GROUP]).variants[0], "recovers").outcome, Outcome::Held);
}

#[test]
fn a_rebalance_during_which_members_read_on_is_no_wait() {
    let matrix = [
        ("[run]", "[matrix]\nkind = [\"classic\", \"consumer\"]\n[run]"),
        ("\"earliest\"", "\"earliest\", \"group.protocol\" = \"${kind}\""),
    ];
    let mut artifact = small_group("", &matrix);
    artifact.variants[1].figures.groups[0].rebalance_under_load_ns = Some(60_000_000_000);
    let headline = headline(&artifact);
    assert!(!headline.sentence.contains("consumers waiting"), "{}", headline.sentence);
    assert_says(&headline.cause, "A rebalance of group billing took");
}

/// Members that began together would all be done within the session timeout of 45 s. Apache Kafka's take up to a heartbeat longer.
#[test]
fn members_of_a_kip_848_group_do_not_send_their_heartbeats_together() {
    let changes = [
        (
            "[fault]",
            "[fault]\nkill = { at = \"1s..6s\", action = \"crash\", target = \"any(consumer billing)\" }",
        ),
        ("\"earliest\"", "\"earliest\", \"group.protocol\" = \"consumer\""),
        ("\"50s\"", "\"60s\""),
    ];
    let artifact = judged("group-and-a-fault.toml", &changes, &[1, 2, 3, 4, 5, 6, 7, 8]);
    let takeover = &artifact.variants[0].figures.groups[0].takeover;
    assert!((45_500_000_000..50_500_000_000).contains(&takeover.max_ns), "{takeover:?}");
}

/// Each retry leaves a copy in the disk's queue. Without a limit there were more than a thousand, and the run took 6 GiB.
#[test]
fn a_broker_stops_reading_retries_while_its_disk_stands_still_and_goes_on_afterwards() {
    let artifact = judged("retries-at-a-stalled-disk.toml", &[], &[1]);
    let variant = &artifact.variants[0];
    let copies = verdict(variant, "no-duplicates").occurrences;
    // 77 fill the queue. More come while the disk works them off.
    assert!((70..200).contains(&copies), "{copies} copies of 900 KiB");
    assert_eq!(verdict(variant, "recovers").outcome, Outcome::Held);
    assert_eq!((variant.figures.failed, variant.figures.unknown), (0, 0));
}

/// Kafka closes its sockets before its logs.
#[test]
fn a_reader_does_not_wait_until_a_stopping_broker_has_closed_its_logs() {
    let artifact = judged("stop-on-a-stalled-disk.toml", &[], &[1, 2, 3]);
    let outage = artifact.variants[0].figures.longest_read_outage.as_ref();
    assert!(outage.is_none_or(|outage| outage.end_ns - outage.start_ns < 6_000_000_000), "{outage:?}");
}

/// `quiet.toml` with more keys of the producer and of the group, and more settings of its members.
fn quiet(partitions: u32, [producer, group, settings]: [&str; 3], seeds: &[u64]) -> RunArtifact {
    let changes = [
        ("partitions = 1", format!("partitions = {partitions}")),
        ("[producer.shop]", format!("[producer.shop]\n{producer}")),
        ("[consumer.billing]", format!("[consumer.billing]\n{group}")),
        ("\"earliest\"", format!("\"earliest\", {settings}")),
    ];
    judged("quiet.toml", &changes.each_ref().map(|(from, to)| (*from, to.as_str())), seeds)
}

const READ_COMMITTED: &str = r#""isolation.level" = "read_committed""#;

#[test]
fn probes_are_no_work_and_no_lag() {
    let slow = quiet(30, ["", "work = \"500ms\"", r#""max.poll.interval.ms" = 20000"#], &[1]);
    assert_eq!(verdict(&slow.variants[0], "groups-progress").outcome, Outcome::Held);
    let group = &slow.variants[0].figures.groups[0];
    assert!(group.lag_at_end == Some(0) && group.max_lag < Some(10), "{group:?}");
}

#[test]
fn a_group_that_waits_for_its_next_commit_or_for_brokers_is_not_too_slow() {
    for keys in [
        ["", "commit = \"auto\"", r#""auto.commit.interval.ms" = 250000"#],
        ["", "", r#""fetch.min.bytes" = 100000, "fetch.max.wait.ms" = 28000"#],
        ["count = 2\ntransaction = { records = \"5..10\" }", "", READ_COMMITTED],
    ] {
        let artifact = quiet(1, keys, &[1, 2, 3]);
        assert_eq!(artifact.variants[0].figures.groups[0].too_slow_for, Some(0), "{keys:?}");
        let cause = headline(&artifact).cause;
        assert!(!cause.contains("transaction.timeout.ms"), "no transaction has timed out: {cause}");
    }
}

#[test]
fn a_session_is_not_blamed_while_a_group_has_no_member() {
    let fault = r#"fault.k = { at = "25s", for = "60s", action = "crash", target = "consumer billing" }"#;
    let cause = headline(&quiet_but_for(fault, &[("5m", "2m")])).cause;
    assert_says(&cause, "had no new owner");
    assert!(!cause.contains("session.timeout.ms"), "{cause}");
}

#[test]
fn a_write_that_waits_for_the_isr_after_the_election_counts_from_the_fault() {
    let fault = r#"fault.k = { at = "30s", for = "40s", action = "restart", target = "leader(orders/0)" }"#;
    let fault = format!("expect = [{{ that = \"rto(k) > 40s\" }}]\n{fault}\n[topic.orders]");
    let changes = [("[topic.orders]", fault.as_str()), ("replication = 3", "replication = 2"), ("5m", "90s")];
    let artifact = judged("quiet.toml", &changes, &[1, 2, 3]);
    assert!(
        artifact.expectations.iter().all(|one| one.status == ExpectationStatus::Met),
        "{:?}",
        artifact.expectations
    );
}

/// `quiet.toml` with faults or expectations, and other changes.
fn quiet_but_for(keys: &str, changes: &[(&str, &str)]) -> RunArtifact {
    let keys = format!("{keys}\n[topic.orders]");
    judged("quiet.toml", &[changes, &[("[topic.orders]", &keys)]].concat(), &[1])
}

#[test]
fn an_overloaded_group_is_too_slow_for_committed_records_also_if_the_load_ends_in_a_restart() {
    let restart = r#"fault.k = { at = "25s", action = "restart", target = "consumer billing" }"#;
    let changes = [
        ("5m", "30s"),
        ("\"20/m\"", "\"20/s\"\ntransaction = { records = 1, abort = \"60%\" }"),
        ("members = 1", "members = 1\nwork = \"400ms\""),
        ("\"earliest\"", "\"earliest\", \"isolation.level\" = \"read_committed\""),
    ];
    let artifact = quiet_but_for(restart, &changes);
    let group = &artifact.variants[0].figures.groups[0];
    assert!(group.too_slow_for > Some(0), "{group:?}");
    let whole = quiet_but_for("", &changes);
    assert_says(
        whole.variants[0].figures.groups[0].overload.as_deref().unwrap_or_default(),
        "at least 4 members",
    );
}

#[test]
fn a_partition_without_a_leader_has_an_outage_though_its_producer_dies() {
    let faults = r#"fault.k = { at = "10s", for = "15s", action = "crash", target = "leader(orders/0)" }
fault.p = { at = "12s", for = "20s", action = "crash", target = "producer shop" }"#;
    let artifact = quiet_but_for(faults, &[("5m", "40s"), ("20/m", "20/s")]);
    assert_says(&setting_of_outage(&artifact), "broker.session.timeout.ms=9000");
}

#[test]
fn a_broker_that_is_fenced_at_the_end_of_long_work_is_not_what_the_group_waited_for() {
    let fault = r#"fault.k = { at = "95s", for = "15s", action = "crash", target = "coordinator(billing)" }"#;
    let changes = [("5m", "110s"), ("members = 1", "members = 1\nwork = \"100s\"")];
    let artifact = quiet_but_for(fault, &changes);
    let group = &artifact.variants[0].figures.groups[0];
    assert!(group.standstill_ns >= Some(100_000_000_000) && group.standstill_setting.is_none(), "{group:?}");
}

#[test]
fn lag_counts_what_is_processed_and_not_committed() {
    let artifact = quiet(1, ["", "commit = \"auto\"", r#""auto.commit.interval.ms" = 3600000"#], &[1]);
    let figures = &artifact.variants[0].figures;
    assert_eq!(figures.groups[0].lag_at_end, Some(figures.acked));
}

#[test]
fn a_rest_after_a_failed_send_ends_no_outage_while_there_is_no_leader() {
    let fault = r#"fault.k = { at = "20s", for = "30s", action = "crash", target = "leader(orders/0)" }"#;
    let fails =
        "\"30/m\"\nkeys = 5\nconfig = { \"delivery.timeout.ms\" = 200, \"request.timeout.ms\" = 100 }";
    let fault = format!("{fault}\n[topic.orders]");
    // In this seed the last send fails some seconds before the election.
    let artifact =
        judged("quiet.toml", &[("[topic.orders]", &fault), ("5m", "60s"), ("\"20/m\"", fails)], &[12]);
    assert_says(&setting_of_outage(&artifact), "broker.session.timeout.ms=9000");
}

#[test]
fn a_producer_that_is_restarted_sends_what_it_has_and_one_that_crashes_does_not() {
    let struck = |action: &str, producer: &str| {
        let fault = format!(
            r#"fault.k = {{ at = "14s", for = "5s", action = "{action}", target = "producer shop" }}"#
        );
        quiet_but_for(&fault, &[("5m", "30s"), ("\"20/m\"", &format!("\"20/s\"\n{producer}"))])
    };
    let lingers = r#"config = { "linger.ms" = 20000, "batch.size" = 1000000 }"#;
    assert!(struck("crash", lingers).variants[0].figures.unknown > 200);
    let figures = &struck("restart", lingers).variants[0].figures;
    assert_eq!((figures.failed, figures.unknown), (0, 0));
    assert!((400..600).contains(&figures.acked), "it writes before and after: {}", figures.acked);
    // It would take longer than the load to fill one of these transactions.
    let committed = |action| {
        let artifact = struck(action, "transaction = { records = 1000 }");
        artifact.variants[0].figures.transactions.as_ref().map(|counts| counts.committed)
    };
    assert_eq!((committed("crash"), committed("restart")), (Some(1), Some(2)));
}

#[test]
fn a_producer_that_waits_for_no_answer_can_be_restarted() {
    let fault = r#"fault.k = { every = "10s", for = "1s", action = "restart", target = "producer shop" }"#;
    let figures = &quiet_but_for(fault, &[("5m", "1m")]).variants[0].figures;
    assert!(figures.acked > 5 && figures.unknown == 0, "{figures:?}");
}

#[test]
fn a_producer_that_has_sent_its_last_record_can_be_restarted() {
    let fault = r#"fault.k = { at = "5s", for = "1s", action = "restart", target = "producer shop" }"#;
    let (_, _, campaign) = campaign_of(
        "quiet.toml",
        &[("[topic.orders]", &format!("{fault}\n[topic.orders]")), ("5m", "10s"), ("20/m", "1/h")],
        &[1],
    );
    assert!(campaign.variants[0].totals.simulated_ns < 30_000_000_000, "nobody waits for it to stop");
}

#[test]
fn a_consumer_without_a_group_is_behind_by_what_it_may_read_and_has_not() {
    let unread = |producer: &str, consumer: &str, settings: &str| {
        let changes = [
            ("5m", "40s"),
            ("\"20/m\"", &format!("\"50/s\"\nvalue-size = \"1kB\"\n{producer}")),
            ("members = 1", consumer),
            ("\"earliest\"", &format!("\"earliest\", {settings}")),
        ];
        let figures = &quiet_but_for("", &changes).variants[0].figures;
        figures.unread.get("billing").map(|records| records * 100 / figures.acked)
    };
    assert!(unread("", "quota = \"5kB/s\"", READ_COMMITTED).is_some_and(|percent| percent > 80));
    assert_eq!(unread("", "", r#""fetch.min.bytes" = 1000000, "fetch.max.wait.ms" = 15000"#), None);
    assert_eq!(unread("transaction = { records = 5, abort = \"100%\" }", "", READ_COMMITTED), None);
}

#[test]
fn a_member_that_retention_overtakes_has_skipped_records() {
    let changes = [
        ("5m", "60s"),
        ("[topic.orders]", "cluster.config = { \"log.retention.check.interval.ms\" = 1000 }\n[topic.orders]"),
        ("= 2 }", r#"= 2, "retention.ms" = 5000, "segment.ms" = 2000 }"#),
        ("20/m", "50/s"),
        ("members = 1", "members = 1\nwork = \"40ms\""),
        ("\"earliest\"", r#""earliest", "max.poll.records" = 10, "max.partition.fetch.bytes" = 2000"#),
    ];
    let artifact = judged("quiet.toml", &changes, &[1]);
    assert_eq!(allowed_by(&artifact.variants[0], "no-skipped-records"), "retention.ms=5000");
}

#[test]
fn a_change_that_ends_a_problem_and_loses_records_is_named_and_not_advised() {
    let dark = r#"fault.k = { at = "8s", for = "5s", action = "power-loss", target = "all-brokers" }"#;
    let large = "\"20/s\"\nvalue-size = \"2kB\"\nconfig = { \"max.request.size\" = 1000 }";
    let changes =
        [("[topic.orders]", &format!("{dark}\n[topic.orders]")[..]), ("5m", "20s"), ("\"20/m\"", large)];
    let told = advice("quiet.toml", &changes);
    assert_says(&told, "nothing helped without losing more records. With max.request.size=1048576");
}

/// A group of `quiet.toml` that writes results, with settings of its producer.
fn writes_results(fault: &str, settings: &str) -> RunArtifact {
    let topic = "topic.results = { partitions = 1, replication = 3, config = { \"flush.messages\" = 1 } }";
    let group = format!("members = 1\nto = {{ topic = \"results\", config = {{ {settings} }} }}");
    quiet_but_for(&format!("{fault}\n{topic}"), &[("5m", "40s"), ("20/m", "50/s"), ("members = 1", &group)])
}

#[test]
fn a_result_that_is_sent_again_after_a_timeout_is_not_blamed_on_a_dead_member() {
    let fault = r#"fault.k = { at = "12s", for = "8s", action = "disk-stall", target = "disk(all-brokers)", partition = "results/0" }"#;
    let artifact = writes_results(fault, r#""delivery.timeout.ms" = 3000, "request.timeout.ms" = 1000"#);
    assert_says(
        &verdict(&artifact.variants[0], "exactly-once-processing").explanation,
        "if its producer reports a failure",
    );
}

#[test]
fn a_group_that_waits_for_the_answer_to_a_result_is_not_too_slow() {
    let fault = r#"fault.k = { at = "2s", for = "3s", action = "stall-connections", target = "link(leader(results/0), consumer billing)" }"#;
    let artifact = writes_results(fault, "");
    assert_eq!(artifact.variants[0].figures.groups[0].too_slow_for, Some(0));
}

#[test]
fn throughput_is_what_got_through_while_the_load_lasted() {
    let written = |rate: &str| {
        let producer = format!(
            "\"{rate}\"\nconfig = {{ \"batch.size\" = 1, \"max.in.flight.requests.per.connection\" = 1 }}"
        );
        let far = "cluster.latency = \"2ms\"";
        quiet_but_for(far, &[("5m", "5s"), ("\"20/m\"", &producer)])
    };
    let (easy, hard) = (written("20/s"), written("400/s"));
    assert_eq!(easy.variants[0].figures.acked_late, 0);
    // Each record waits for two round trips at least.
    assert!(
        (50..=125).contains(&hard.variants[0].figures.acked_per_second),
        "{:?}",
        hard.variants[0].figures
    );
    assert_says(&headline(&hard).cause, "records per second, with");
}

#[test]
fn advice_for_idempotence_names_what_kafka_would_refuse_with_it() {
    let slow = r#"fault.k = { at = "2s", for = "3s", action = "pause", target = "followers(orders/0)" }"#;
    let producer = r#""50/s"
config = { "enable.idempotence" = false, "max.in.flight.requests.per.connection" = 10, "request.timeout.ms" = 500 }"#;
    let changes =
        [("[topic.orders]", &format!("{slow}\n[topic.orders]")[..]), ("5m", "8s"), ("\"20/m\"", producer)];
    assert_says(
        &advice("quiet.toml", &changes),
        "(with acks=all) and max.in.flight.requests.per.connection=5",
    );
}

#[test]
fn a_run_ends_although_transactions_may_not_wait_to_begin() {
    let producer = "\"20/s\"\ntransaction = { records = 2 }\nconfig = { \"max.block.ms\" = 0 }";
    let artifact = quiet_but_for("", &[("5m", "3s"), ("\"20/m\"", producer)]);
    assert!(artifact.variants[0].simulated_ns > 3_000_000_000);
}

fn broken(artifact: &RunArtifact) -> Vec<&str> {
    let all = artifact.variants[0].verdicts.iter().filter(|verdict| verdict.outcome == Outcome::Broken);
    all.map(|verdict| verdict.guarantee.as_str()).collect()
}

#[test]
fn a_limit_that_is_too_tight_allows_that_a_group_stands_still() {
    let results = "commit = \"transaction\"\nto = { topic = \"results\", config = { SETTING } }";
    for (brokers, table, reader, setting) in [
        ("\"offsets.commit.timeout.ms\" = 50", "", "", "offsets.commit.timeout.ms=50"),
        ("\"offsets.topic.segment.bytes\" = 100000", "", "", "offsets.topic.segment.bytes=100000"),
        ("\"message.max.bytes\" = 200", "", "", "message.max.bytes=200"),
        ("", "", ", \"request.timeout.ms\" = 250", "request.timeout.ms=250"),
        ("", "quota = \"5B/s\"", "", "consumer_byte_rate=5"),
        ("", &results.replace("SETTING", "\"max.block.ms\" = 0"), "", "max.block.ms=0"),
        ("", &results.replace("SETTING", "\"buffer.memory\" = 400"), "", "buffer.memory=400"),
    ] {
        let keys = format!(
            "cluster = {{ latency = \"100ms\", config = {{ {brokers} }} }}\ntopic.results = {{ partitions = 1 }}"
        );
        let (table, reader) = (format!("members = 1\n{table}"), format!("\"earliest\"{reader}"));
        let changes = [("5m", "5s"), ("20/m", "2/s"), ("members = 1", &table), ("\"earliest\"", &reader)];
        let artifact = quiet_but_for(&keys, &changes);
        assert_eq!(allowed_by(&artifact.variants[0], "groups-progress"), setting);
        assert_eq!(broken(&artifact), Vec::<&str>::new(), "{setting}");
    }
}

#[test]
#[ignore = "slow: `.ci/full slow-tests` runs it"]
fn a_session_that_the_network_outlasts_allows_that_brokers_are_fenced_again_and_again() {
    let keys = r#"cluster = { latency = "100ms", config = { "broker.session.timeout.ms" = 500, "broker.heartbeat.interval.ms" = 200 } }"#;
    let artifact = quiet_but_for(keys, &[("5m", "5s"), ("20/m", "5/s")]);
    assert_eq!(allowed_by(&artifact.variants[0], "recovers"), "broker.session.timeout.ms=500");
}

#[test]
fn a_copy_that_is_throttled_is_undecided_until_it_had_its_time() {
    let recovers = |settle: &str| {
        let keys = r#"cluster.config = { "follower.replication.throttled.rate" = 10000 }
fault.k = { at = "2s", for = "22s", action = "crash", target = "leader(orders/0)" }"#;
        let changes = [
            ("\"5m\"", &format!("\"25s\"{settle}")[..]),
            ("= 2 }", r#"= 2, "follower.replication.throttled.replicas" = "*" }"#),
            ("\"20/m\"", "\"20/s\"\nvalue-size = \"50kB\""),
        ];
        let artifact = quiet_but_for(keys, &changes);
        (verdict(&artifact.variants[0], "recovers").outcome, paragraph(&artifact))
    };
    let (outcome, said) = recovers("");
    assert!(outcome == Outcome::NotTested && said.contains("recovers is undecided in 1 of 1 run"), "{said}");
    let (outcome, said) = recovers(", settle = \"30m\"");
    assert!(outcome == Outcome::Held && !said.contains("undecided"), "{said}");
}

#[test]
fn failed_sends_and_the_latency_of_the_only_producer_can_be_limited() {
    let keys = r#"expect = [{ that = "failed == 0" }, { that = "p99(produce) < 30ms of shop" }]"#;
    let met = |size: &str| {
        let artifact =
            quiet_but_for(keys, &[("5m", "5s"), ("\"20/m\"", &format!("\"9/s\"\nvalue-size = {size:?}"))]);
        let status = |text: &str| {
            artifact.expectations.iter().find(|it| it.text.starts_with(text)).map(|it| it.status)
        };
        (status("failed"), status("p99"))
    };
    assert_eq!(met("100B"), (Some(ExpectationStatus::Met), Some(ExpectationStatus::Met)));
    assert_eq!(met("2MB").0, Some(ExpectationStatus::NotMet));
}

#[test]
fn a_start_that_waits_for_the_cluster_is_an_outage() {
    let keys = "cluster.disk.fsync = \"500ms\"";
    // The load would wait for a group to be ready.
    let changes =
        [("5m", "20s"), ("20/m", "20/s"), ("partitions = 1", "partitions = 300"), ("members = 1\n", "")];
    let outage = quiet_but_for(keys, &changes).variants[0].figures.longest_outage.clone().expect("an outage");
    assert!(outage.end_ns - outage.start_ns > 10_000_000_000, "{outage:?}");
}

#[test]
fn a_group_that_waits_for_its_first_rebalance_or_commit_is_not_too_slow() {
    let delay = "cluster.config = { \"group.initial.rebalance.delay.ms\" = 120000 }";
    let cause =
        paragraph(&quiet_but_for(delay, &[("5m", "20s"), ("20/m", "20/s"), ("members = 1", "members = 2")]));
    assert_says(&cause, "it waited for group.initial.rebalance.delay.ms=120000");
    assert!(!cause.contains("does not keep up"), "{cause}");
    let rare = [
        ("members = 1", "members = 1\ncommit = \"auto\""),
        ("\"earliest\"", "\"earliest\", \"auto.commit.interval.ms\" = 6000000"),
    ];
    let group = quiet_but_for("", &rare).variants[0].figures.groups[0].clone();
    assert!(group.lag_at_end > Some(50) && group.unread_at_end == Some(0), "{group:?}");
}

#[test]
fn followers_that_rest_for_long_decide_the_outage() {
    let keys = r#"cluster.config = { "replica.fetch.backoff.ms" = 120000 }
fault.k = { at = "5s", for = "12s", action = "crash", target = "leader(orders/0)" }"#;
    let changes = [("5m", "20s"), ("\"20/m\"", "\"20/s\"\nkeys = 100"), ("partitions = 1", "partitions = 2")];
    assert_eq!(setting_of_outage(&quiet_but_for(keys, &changes)), "replica.fetch.backoff.ms=120000");
}

#[test]
fn no_session_is_advised_that_ends_before_the_next_heartbeat() {
    let keys = r#"cluster.config = { "broker.heartbeat.interval.ms" = 15000, "broker.session.timeout.ms" = 45000 }
fault.k = { at = "5s", for = "60s", action = "crash", target = "leader(orders/0)" }
[topic.orders]"#;
    let told = advice("quiet.toml", &[("5m", "70s"), ("20/m", "5/s"), ("[topic.orders]", keys)]);
    assert!(!told.contains("broker.session.timeout.ms=9000"), "{told}");
}

/// The simulated network once panicked when a broker closed such a connection in the moment in which it had written an answer.
#[test]
fn a_request_that_is_too_large_closes_its_connection_and_the_run_goes_on() {
    let keys = r#"cluster.config = { "socket.request.max.bytes" = 10000 }
fault.k = { at = "5s", for = "12s", action = "crash", target = "leader(orders/0)" }"#;
    let changes = [
        ("5m", "20s"),
        ("partitions = 1", "partitions = 2"),
        ("\"20/m\"", "\"20/s\"\nkeys = 100\nvalue-size = \"200B\""),
        ("members = 1", "members = 2"),
    ];
    let artifact = quiet_but_for(keys, &changes);
    assert_eq!(allowed_by(&artifact.variants[0], "recovers"), "socket.request.max.bytes=10000");
}

#[test]
fn a_group_that_cannot_join_before_the_load_skips_what_was_written_meanwhile() {
    let late = r#"fault.k = { at = "5s", action = "add", target = "broker 3" }"#;
    let changes =
        [("5m", "20s"), ("20/m", "5/s"), ("replication = 3", "replication = 2"), ("earliest", "latest")];
    let artifact = quiet_but_for(late, &changes);
    assert_eq!(allowed_by(&artifact.variants[0], "at-least-once-processing"), "auto.offset.reset=latest");
    let in_time = quiet_but_for("", &changes);
    assert_eq!(verdict(&in_time.variants[0], "at-least-once-processing").outcome, Outcome::Held);
}

#[test]
fn nobody_knows_what_was_lost_of_a_partition_that_cannot_be_read() {
    let keys = r#"fault.move = { at = "2s", action = "reassign", partition = "orders/0", replicas = [1] }
fault.wipe = { at = "6s", for = "2s", action = "replace-disk", target = "broker 1" }
[topic.orders]"#;
    let changes = [("5m", "20s"), ("20/m", "5/s"), ("[topic.orders]", keys)];
    assert_eq!(judged("quiet.toml", &changes, &[1]).variants[0].lost(), None);
    assert_says(&advice("quiet.toml", &changes), "they may be lost anyway");
    assert_eq!(judged("quiet.toml", &changes[..2], &[1]).variants[0].lost(), Some(0));
}

/// The followers' throttle decides the outage after this fault if it is below the load, and only then.
#[track_caller]
fn assert_throttle_decides(fault: &str, duration: &str) {
    let with_rate = |rate: u64| {
        let keys =
            format!("cluster.config = {{ \"follower.replication.throttled.rate\" = {rate} }}\n{fault}");
        let throttled = "\"follower.replication.throttled.replicas\" = \"*\", \"min.insync";
        let changes =
            [("5m", duration), ("\"20/m\"", "\"20/s\"\nvalue-size = \"5kB\""), ("\"min.insync", throttled)];
        setting_of_outage(&quiet_but_for(&keys, &changes))
    };
    assert_eq!(with_rate(50_000), "follower.replication.throttled.rate=50000");
    assert!(!with_rate(20_000_000).contains("throttled"));
}

#[test]
fn a_throttle_that_was_left_on_decides_the_outage_of_a_rolling_restart() {
    let fault = r#"fault.k = { at = "2s", for = "10s", stagger = "25s", action = "restart", target = "all-brokers" }"#;
    assert_throttle_decides(fault, "90s");
}

#[test]
fn records_that_have_waited_for_too_long_name_the_limit_of_their_age() {
    let keys = r#"fault.k = { at = "2s", for = "12s", action = "crash", target = "leader(orders/0)" }
[topic.orders]"#;
    let limit = ("\"min.insync", "\"message.timestamp.before.max.ms\" = 3000, \"min.insync");
    let told = advice("quiet.toml", &[("5m", "20s"), ("20/m", "20/s"), limit, ("[topic.orders]", keys)]);
    assert_says(&told, "use no limit in message.timestamp.before.max.ms (Kafka's default).");
}

#[test]
fn a_consumer_without_a_group_and_without_a_reset_is_told_why_it_reads_nothing() {
    let artifact =
        quiet_but_for("", &[("5m", "10s"), ("20/m", "5/s"), ("members = 1", ""), ("earliest", "none")]);
    assert_says(&headline(&artifact).cause, "auto.offset.reset=none");
}

#[test]
fn throughput_counts_what_was_sent_during_the_load_and_only_its_time() {
    let per_second = |keys: &str, transaction: &str| {
        let producer = format!("\"50/s\"\ntransaction = {transaction}");
        quiet_but_for(keys, &[("5m", "10s"), ("\"20/m\"", &producer)]).variants[0].figures.acked_per_second
    };
    // Five records, then half a second of something else.
    let slow = per_second("", r#"{ records = 5, wait = "500ms" }"#);
    assert!((8..=10).contains(&slow), "{slow}");
    let restart = r#"producer.other = { topic = "orders", rate = "50/s" }
fault.k = { at = "5s", action = "restart", target = "producer shop" }"#;
    let waiting = per_second(restart, r#"{ records = 5, wait = "50s" }"#);
    assert!((49..=51).contains(&waiting), "{waiting}");
}

/// Each batch takes a round trip of its own, so the load of five seconds takes about as long as the run has to settle.
#[test]
fn a_backlog_that_ends_with_the_time_to_settle_breaks_no_promise() {
    let seeds: Vec<u64> = (1..=6).collect();
    let artifact = judged("backlog-until-the-end.toml", &[], &seeds);
    let recovers = verdict(&artifact.variants[0], "recovers");
    assert!(recovers.seeds_affected == 0 && recovers.undecided > 0, "{recovers:?}");
    // With more of them the follower leaves the ISR, and comes back about then.
    let longer = judged("backlog-until-the-end.toml", &[("5s", "12s")], &seeds[..3]);
    let recovers = verdict(&longer.variants[0], "recovers");
    assert!(recovers.seeds_affected == 0 && recovers.undecided > 0, "{recovers:?}");
}

#[test]
fn a_pause_that_a_record_has_outlived_is_not_what_lost_it() {
    let keys = r#"fault.nap = { at = "1s", for = "50ms", action = "pause", target = "leader(orders/0)" }
fault.wipe = { at = "4s", for = "1s", action = "replace-disk", target = "leader(orders/0)" }"#;
    let artifact =
        quiet_but_for(keys, &[("5m", "6s"), ("20/m", "5/s"), ("replication = 3", "replication = 1")]);
    assert_says(&artifact.campaign.signatures[0].signature, "leader crashed");
}

#[test]
fn rot_that_brokers_find_after_a_clean_stop_allows_what_the_last_leader_has_lost() {
    let artifact = judged("rot-during-clean-restarts.toml", &[], &[2, 14, 15]);
    assert_eq!(allowed_by(&artifact.variants[0], "no-acked-record-lost"), "disk-corrupt (rare hardware)");
}

#[test]
fn a_group_waits_for_an_operator_if_rot_has_emptied_the_log_of_its_offsets() {
    let artifact = judged("offsets-rot-on-every-broker.toml", &[], &[7]);
    assert_eq!(allowed_by(&artifact.variants[0], "groups-progress"), "protocol=longest-log-leads");
}

#[test]
#[ignore = "slow: `.ci/full slow-tests` runs it"]
fn a_transaction_may_stay_open_while_brokers_are_fenced_again_and_again() {
    let artifact = judged("transaction-while-brokers-are-fenced.toml", &[], &[21]);
    assert_eq!(allowed_by(&artifact.variants[0], "transactions-end"), "broker.session.timeout.ms=600");
}

/// What is told of a group of so many members with 2.5 s of work every second, under a fault that strikes three times.
fn resized_group(members: u32, partitions: u32, fault: &str) -> (Word, String) {
    let keys = format!(r#"fault.k = {{ from = "2s", every = "1s", times = 3, {fault} }}"#);
    let changes = [
        ("5m", "60s"),
        ("\"20/m\"", "\"100/s\"\nkeys = 1000"),
        ("partitions = 1", &format!("partitions = {partitions}")),
        ("members = 1", &format!("members = {members}\nwork = \"25ms\"")),
    ];
    let headline = headline(&quiet_but_for(&keys, &changes));
    (headline.word, headline.cause)
}

#[test]
fn a_group_is_too_slow_with_the_members_that_it_has_in_the_end() {
    let removed = r#"action = "remove", target = "any(consumer billing)""#;
    let (word, cause) = resized_group(4, 4, removed);
    assert_eq!(word, Word::TooSlow);
    assert_says(&cause, "takes at least 3 members; it has 1 at the end.");
    assert_eq!(resized_group(7, 8, removed).0, Word::Held);
    let (word, cause) = resized_group(2, 2, r#"action = "add", target = "consumer billing""#);
    assert_eq!(word, Word::TooSlow);
    assert_says(&cause, "only 2 of its 5 got a partition at the end.");
}

#[test]
fn a_group_that_waits_for_its_commits_all_the_time_is_not_too_slow() {
    let keys = r#"cluster = { profile = "cloud-3az", latency = "70ms", config = { "replica.fetch.min.bytes" = 1048576, "replica.fetch.wait.max.ms" = 6000 } }"#;
    let changes = [
        ("5m", "20s"),
        ("20/m", "50/s"),
        ("partitions = 1", "partitions = 3"),
        ("members = 1", "members = 2"),
    ];
    let cause = paragraph(&quiet_but_for(keys, &changes));
    assert_says(&cause, "Group billing stalled");
    assert!(!cause.contains("billing does not keep up"), "{cause}");
}

#[test]
fn a_throttle_below_the_load_decides_the_outage_of_a_new_leader_epoch() {
    let fault = r#"fault.k = { at = "20s", action = "reassign", partition = "orders/0", replicas = [1, 2] }"#;
    assert_throttle_decides(fault, "40s");
}

#[test]
fn followers_that_leave_the_isr_without_a_fault_name_the_time_that_is_too_short() {
    let keys = r#"cluster = { latency = "150ms", config = { "replica.lag.time.max.ms" = 500 } }"#;
    let changes = [("5m", "20s"), ("20/m", "50/s"), ("partitions = 1", "partitions = 3")];
    assert_says(&setting_of_outage(&quiet_but_for(keys, &changes)), "replica.lag.time.max.ms=500");
}

#[test]
fn a_send_in_doubt_that_is_refused_for_its_age_names_the_limit_too() {
    let keys = r#"fault.k = { at = "10s", for = "5s", action = "crash", target = "leader(orders/0)" }"#;
    let limit = ("\"min.insync", "\"message.timestamp.before.max.ms\" = 1000, \"min.insync");
    let artifact = quiet_but_for(keys, &[("5m", "30s"), ("20/m", "20/s"), limit]);
    let figures = &artifact.variants[0].figures;
    assert!(figures.unknown > 0);
    figures.refusals.iter().for_each(|one| assert_says(&one.why, "message.timestamp.before.max.ms=1000"));
}

#[test]
fn records_that_were_too_old_before_they_were_written_are_told_so() {
    let told = |fault: &str, work: &str| {
        let keys = format!(
            r#"cluster.config = {{ "log.retention.check.interval.ms" = 1000, "log.initial.task.delay.ms" = 1000 }}
{fault}"#
        );
        let retention = ("\"min.insync", "\"retention.ms\" = 10000, \"segment.ms\" = 2000, \"min.insync");
        let members = format!("members = 1\nwork = {work:?}");
        let changes = [("5m", "60s"), ("20/m", "20/s"), retention, ("members = 1", &members)];
        verdict(&quiet_but_for(&keys, &changes).variants[0], "no-acked-record-lost").explanation.clone()
    };
    let fault =
        r#"fault.k = { at = "20s", for = "15s", action = "power-loss", target = "leader(orders/0)" }"#;
    assert_says(&told(fault, "1ms"), "had old timestamps when they were written");
    assert_says(&told("", "200ms"), "whether or not they have been consumed");
}

/// `quiet.toml` with transactions of which some are aborted, and with these settings of the topic.
fn aborted_and_cleaned_up(settings: &str) -> RunArtifact {
    let keys = r#"cluster.config = { "log.retention.check.interval.ms" = 1000, "log.initial.task.delay.ms" = 1000, "log.cleaner.backoff.ms" = 1000 }"#;
    let changes = [
        ("5m", "30s"),
        ("\"20/m\"", "\"10/s\"\nkeys = 5\ntransaction = { records = 3, abort = \"30%\" }"),
        ("\"min.insync", &format!("{settings}, \"segment.ms\" = 5000, \"min.insync")),
        ("\"earliest\"", "\"earliest\", \"isolation.level\" = \"read_committed\""),
    ];
    quiet_but_for(keys, &changes)
}

#[test]
fn nobody_misses_an_aborted_record_that_retention_takes() {
    let artifact = aborted_and_cleaned_up(r#""retention.ms" = 8000"#);
    assert_eq!(verdict(&artifact.variants[0], "no-acked-record-lost").outcome, Outcome::Held);
}

#[test]
fn transactions_are_judged_in_the_part_of_a_log_that_is_not_compacted_yet() {
    let artifact = aborted_and_cleaned_up(r#""cleanup.policy" = "compact", "min.compaction.lag.ms" = 15000"#);
    assert_eq!(verdict(&artifact.variants[0], "transactions-atomic").outcome, Outcome::Held);
}

#[test]
fn controllers_that_keep_taking_over_keep_a_dead_leader_in_office() {
    let keys = r#"fault.k = { at = "5s", for = "50s", action = "crash", target = "leader(orders/0)" }
fault.c = { from = "6s", every = "6s", times = 5, for = "1s", action = "crash", target = "controller" }"#;
    let artifact = quiet_but_for(keys, &[("5m", "70s"), ("20/m", "10/s")]);
    assert_says(&setting_of_outage(&artifact), "and broker.session.timeout.ms=9000 started over each time");
    let shown = artifact.variants[0].exhibit.as_ref().expect("a run is shown");
    let crash = shown.recoveries.iter().find(|one| one.fault == "k").expect("it fired");
    assert!(crash.lag_zero_ns >= crash.new_leader_ns.max(Some(0)), "the group has caught up: {crash:?}");
}

#[test]
fn members_that_die_faster_than_their_sessions_end_starve_their_group() {
    let told = |times: u32| {
        let keys = format!(
            r#"fault.k = {{ every = "8s", times = {times}, for = "1s", action = "crash", target = "consumer billing" }}"#
        );
        let headline = headline(&quiet_but_for(&keys, &[("20/m", "2/s")]));
        format!("{headline:?}")
    };
    assert_says(&told(20), "in a row, and each failure was detected only after session.timeout.ms=45000");
    assert!(!told(1).contains("in a row"));
}

#[test]
fn the_story_of_a_long_run_tells_that_faults_went_on_and_the_worst_of_them() {
    let keys = r#"fault.k = { every = "20s", times = 8, for = "1s", action = "restart", target = "leader(orders/0)" }"#;
    let artifact = quiet_but_for(keys, &[("5m", "3m"), ("20/m", "10/s")]);
    let story = &artifact.variants[0].exhibit.as_ref().expect("a run is shown").story;
    let story: Vec<&str> = story.iter().map(|step| step.text.as_str()).collect();
    assert_says(&story.join("\n"), "Faults fire 7 more times from here on");
    assert_says(&story.join("\n"), "The longest outage follows fault k #2");
}

#[test]
fn compression_gets_more_through_as_far_as_values_shrink() {
    let through = |codec: &str, share: &str| {
        let producer = format!(
            r#""10000/s"
value-size = "1kB"
compresses-to = "{share}"
config = {{ "compression.type" = "{codec}", "max.in.flight.requests.per.connection" = 1 }}"#
        );
        let artifact =
            quiet_but_for("cluster.profile = \"cloud-3az\"", &[("5m", "4s"), ("\"20/m\"", &producer)]);
        assert_eq!(verdict(&artifact.variants[0], "no-acked-record-lost").outcome, Outcome::Held);
        artifact.variants[0].figures.acked_per_second
    };
    let (plain, random, half) = (through("none", "50%"), through("lz4", "100%"), through("lz4", "50%"));
    assert!(random <= plain && plain * 3 / 2 < half && half < plain * 2, "{plain}, {random}, {half}");
}

#[test]
fn end_to_end_latency_has_the_wait_for_a_transaction_only_for_who_reads_committed_records() {
    let keys = r#"expect = [{ that = "p50(end-to-end) < 20ms of billing" }, { that = "p99(end-to-end) < 20ms" }]
consumer.audit = { topics = ["orders"], config = { "isolation.level" = "read_committed" } }"#;
    let artifact =
        quiet_but_for(keys, &[("5m", "30s"), ("\"20/m\"", "\"50/s\"\ntransaction = { records = 100 }")]);
    // A transaction takes two seconds, and a record waits for half of that.
    let committed = artifact.variants[0].figures.end_to_end["audit"].p50_ns / 1_000_000;
    assert!((800..1_200).contains(&committed), "{committed} ms");
    let met: Vec<bool> =
        artifact.expectations.iter().take(2).map(|one| one.status == ExpectationStatus::Met).collect();
    assert_eq!(met, [true, false]);
}

#[test]
fn a_member_with_a_tenth_too_much_work_is_too_slow_in_a_short_run_however_it_commits() {
    for commit in ["after-processing", "auto-async"] {
        let member = format!("members = 1\nwork = \"11ms\"\ncommit = \"{commit}\"");
        let artifact = quiet_but_for("", &[("5m", "30s"), ("20/m", "100/s"), ("members = 1", &member)]);
        let figures = &artifact.variants[0].figures;
        let by_hand = figures.acked - 30_000 / 11;
        let behind = figures.groups[0].fell_behind.unwrap_or(0);
        assert!(behind.abs_diff(by_hand) < 40, "{commit}: {behind}, not {by_hand}");
    }
}

#[test]
fn a_producer_whose_transactions_are_far_too_slow_has_a_latency_and_has_left_nearly_all() {
    let artifact =
        quiet_but_for("", &[("5m", "10s"), ("\"20/m\"", "\"2000/s\"\ntransaction = { records = 1 }")]);
    let figures = &artifact.variants[0].figures;
    assert_eq!(figures.latency.all.samples, figures.acked);
    assert_says(&format!("{:?}", headline(&artifact)), "per second, with 9");
}

/// `quiet.toml` with more requests than a leader can flush one by one.
fn more_than_can_be_flushed(
    duration: &'static str,
    producer: &'static str,
) -> [(&'static str, &'static str); 3] {
    [("5m", duration), ("\"20/m\"", producer), ("\"min.insync", "\"flush.messages\" = 1, \"min.insync")]
}

#[test]
fn records_with_acks_0_that_heap_up_in_a_connection_have_not_got_through() {
    let producer = "\"4000/s\"\nconfig = { acks = \"0\", \"batch.size\" = 1 }";
    let artifact = quiet_but_for("", &more_than_can_be_flushed("3s", producer));
    assert!(artifact.variants[0].figures.acked_per_second < 3_000);
    assert_says(&format!("{:?}", headline(&artifact)), "reached only");
}

#[test]
fn larger_batches_are_advised_where_sends_fail_behind_small_ones() {
    let producer = r#""2000/s"
config = { "batch.size" = 1, "delivery.timeout.ms" = 5000, "request.timeout.ms" = 2000 }"#;
    assert_says(
        &advice("quiet.toml", &more_than_can_be_flushed("10s", producer)),
        "sends: set batch.size=16384",
    );
}

#[test]
fn of_variants_that_keep_up_the_one_that_promises_more_is_the_answer() {
    let keys = r#"matrix = { members = [1, 3], commit = ["never", "auto"] }"#;
    let members = "members = \"${members}\"\nwork = \"8ms\"\ncommit = \"${commit}\"";
    let changes = [
        ("5m", "20s"),
        ("partitions = 1", "partitions = 3"),
        ("\"20/m\"", "\"200/s\"\nkeys = 1000"),
        ("members = 1", members),
    ];
    assert_says(&format!("{:?}", headline(&quiet_but_for(keys, &changes))), "members=3, commit=auto");
}

#[test]
fn a_reader_that_stops_reading_does_not_meet_a_bound_on_end_to_end_latency() {
    let keys = r#"expect = [{ that = "p99(end-to-end) < 100ms" }]
fault.k = { at = "5s", for = "3s", action = "power-loss", target = "leader(orders/0)" }"#;
    let artifact = quiet_but_for(keys, &[("5m", "20s"), ("20/m", "50/s"), ("members = 1\n", "")]);
    assert!(artifact.variants[0].figures.unread["billing"] > 500);
    assert_eq!(artifact.expectations[0].status, ExpectationStatus::NotMet);
    assert_says(&headline(&artifact).cause, "broker.session.timeout.ms=9000");
}

#[test]
fn variants_that_differ_only_for_readers_are_compared_end_to_end_and_the_page_repeats_the_slow_one() {
    let with = |expect: &str| {
        let keys = format!("{expect}\nmatrix = {{ least = [1, 100000] }}\n[topic.orders]");
        let changes = [
            ("5m", "10s"),
            ("20/m", "50/s"),
            ("\"earliest\"", "\"earliest\", \"fetch.min.bytes\" = \"${least}\""),
            ("[topic.orders]", &keys),
        ];
        judged("quiet.toml", &changes, &[1, 2, 3])
    };
    let said = headline(&with(""));
    assert_says(&said.sentence, "Use least=1 (fetch.min.bytes=1): it had an end-to-end p99 of");
    assert_says(&said.cause, "least=100000 had an end-to-end p99 of");
    let page = tribunal_reports::render(&with(r#"expect = [{ that = "p99(end-to-end) < 100ms" }]"#));
    let first = page.split("id=\"player\"").nth(1).and_then(|rest| rest.split("tribunal replay").nth(1));
    assert!(first.is_some_and(|command| command.starts_with(" report.html --variant least=100000")));
}

#[test]
fn a_trigger_on_lag_counts_what_the_group_has_not_committed_of_its_own_topics() {
    let keys = r#"topic.other = { partitions = 2, replication = 3 }
producer.noise = { topic = "other", rate = "100/s" }
fault.stuck = { at = "8s", action = "pause", target = "consumer billing" }
fault.then = { when = "lag(billing) >= 200", for = "1s", action = "pause", target = "producer noise" }
[topic.orders]"#;
    let changes =
        [("5m", "15s"), ("20/m", "50/s"), ("partitions = 1", "partitions = 6"), ("[topic.orders]", keys)];
    let artifact = judged("quiet.toml", &changes, &[1]);
    let faults = &artifact.variants[0].exhibit.as_ref().expect("the only seed is shown").faults;
    let [stuck, then] = &faults[..] else { panic!("not both faults: {faults:?}") };
    let millis = (then.start_ns - stuck.start_ns) / 1_000_000;
    assert!((3_500..4_500).contains(&millis), "200 records take four seconds, not {millis} ms");
}
