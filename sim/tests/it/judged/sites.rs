//! Several sites: what a mirror copies, what is lost with a site, and what a failover costs.

use tribunal_engine::time::Instant;
use tribunal_results::artifact::SiteFigures;

use super::*;

const FILE: &str = "two-sites.toml";
const CUT: &str = r#"cut = { at = "6s", action = "partition", side-a = "site east", side-b = "site west" }"#;
const LOSS: &str = r#"loss = { at = "8s", action = "power-loss", target = "site east" }"#;
const SWITCH: &str = r#"switch = { at = "11s", action = "fail-over", target = ["producer checkout", "consumer billing"], to = "west" }"#;
const ACROSS: [&str; 5] = [
    "mirror-is-complete",
    "mirror-keeps-order",
    "mirror-copies-all-of-it",
    "failover-skips-nothing",
    "translation-never-back",
];

/// The scenario with these lines under `[fault]`, and other changes.
fn with(faults: &[&str], changes: &[(&str, &str)]) -> RunArtifact {
    let faults = format!("[fault]\n{}", faults.join("\n"));
    judged(FILE, &[&[("[fault]", faults.as_str())], changes].concat(), &[1])
}

fn figures(artifact: &RunArtifact) -> &SiteFigures {
    &artifact.variants[0].figures.sites
}

#[track_caller]
fn assert_all_hold(artifact: &RunArtifact) {
    for guarantee in ACROSS {
        assert_eq!(verdict(&artifact.variants[0], guarantee).outcome, Outcome::Held, "{guarantee}");
    }
}

/// The offsets of a topic that could be read in a site at some time, in all its partitions.
fn length(site: &RunOutcome, topic: &str, until: Instant) -> u64 {
    let logs = site.view.partitions.iter().filter(|(name, _)| name.topic.as_str() == topic);
    let ends = logs.filter_map(|(_, log)| log.readable.iter().rfind(|(at, _)| *at <= until));
    ends.map(|(_, end)| end.0.unsigned_abs()).sum()
}

#[test]
fn the_rpo_is_the_difference_between_the_two_logs() {
    for faults in [LOSS.to_owned(), format!("{CUT}\n{LOSS}")] {
        let (scenario, warnings, campaign) =
            campaign_of(FILE, &[("[fault]", &format!("[fault]\n{faults}"))], &[3]);
        let artifact = report::artifact(&scenario, &warnings, &campaign, "test");
        let east = runner(&scenario.variants[0], 3);
        let (lost_at, west) =
            (east.faults.last().and_then(|fault| fault.began).expect("the loss"), &east.sites[0]);
        let counted = length(&east, "orders", lost_at) - length(west, "east.orders", west.end());
        // A send whose response was still on its way is in the log, but was not acknowledged.
        let (rpo, unknown) =
            (figures(&artifact).losses[0].records.total, artifact.variants[0].figures.unknown);
        assert!(unknown <= 1 && (rpo..=rpo + unknown).contains(&counted), "{rpo} {unknown} {counted}");
        assert!(counted > if faults == LOSS { 0 } else { 60 }, "{counted}");
        assert_eq!(allowed_by(&artifact.variants[0], "no-acked-record-lost"), "the loss of site east");
        assert_says(&headline(&artifact).cause, "In west, billing would repeat");
    }
}

#[test]
fn after_a_failover_the_group_repeats_records_and_skips_none() {
    let artifact = with(&[LOSS, SWITCH], &[]);
    let (group, variant) = (&figures(&artifact).failovers[0], &artifact.variants[0]);
    assert!(
        group.is_real && (1..100).contains(&group.repeated.total) && group.skipped.total == 0,
        "{group:?}"
    );
    assert_eq!(verdict(variant, "failover-skips-nothing").outcome, Outcome::Held);
    let outage = variant
        .figures
        .longest_outage
        .as_ref()
        .map(|outage| outage.end_ns - outage.start_ns)
        .expect("an outage");
    for nanos in [outage, figures(&artifact).losses[0].rto_ns.expect("an RTO")] {
        assert!((3_000_000_000..5_000_000_000).contains(&nanos), "{nanos}");
    }
}

#[test]
fn without_synced_offsets_the_reset_policy_decides() {
    let unsynced = (r#""sync.group.offsets.enabled" = true"#, "");
    let latest = with(
        &[r#"stop = { at = "5s", action = "crash", target = "consumer billing" }"#, LOSS, SWITCH],
        &[unsynced, ("earliest", "latest")],
    );
    assert!(figures(&latest).failovers[0].skipped.total > 60);
    assert_says(
        &allowed_by(&latest.variants[0], "failover-skips-nothing"),
        "sync.group.offsets.enabled=false",
    );
    let earliest = with(&[LOSS, SWITCH], &[unsynced]);
    let group = &figures(&earliest).failovers[0];
    assert!(group.repeated.total > 250 && group.skipped.total == 0, "{group:?}");
}

#[test]
fn a_mirror_that_crashes_copies_records_twice_and_loses_none() {
    let artifact =
        with(&[r#"crash = { at = "6s", action = "crash", target = "mirror copy", for = "1s" }"#], &[]);
    assert_all_hold(&artifact);
    let mirror = &figures(&artifact).mirrors["copy"];
    assert_eq!(mirror.copied, artifact.variants[0].figures.acked);
    assert!(mirror.duplicates > 150, "{mirror:?}");
}

#[test]
fn two_sites_mirror_each_other_without_a_loop() {
    let back = r#"[mirror.back]
from = "west"
to = "east"
[topic.returns]
site = "west"
[producer.desk]
site = "west"
topic = "returns"
rate = "20/s"
[topic.orders]"#;
    let artifact =
        with(&[], &[("[topic.orders]", back), ("[topic.returns]", "[topic.returns]\nreplication = 3")]);
    assert_all_hold(&artifact);
    let mirrors = &figures(&artifact).mirrors;
    assert!(mirrors.values().all(|mirror| mirror.copied > 200 && mirror.duplicates == 0), "{mirrors:?}");
    assert_eq!(mirrors.values().map(|mirror| mirror.copied).sum::<u64>(), artifact.variants[0].figures.acked);
}

#[test]
fn the_mirror_shares_the_bandwidth_of_the_wan() {
    let p99 = |bandwidth: &str| {
        let wan = format!("[wan]\nbandwidth = \"{bandwidth}\"\n[site.east]");
        let artifact = with(&[], &[("[site.east]", &wan), ("rate = ", "value-size = \"2kB\"\nrate = ")]);
        assert_eq!(verdict(&artifact.variants[0], "mirror-is-complete").outcome, Outcome::Held);
        figures(&artifact).mirrors["copy"].latency.as_ref().expect("a latency").p99_ns
    };
    assert!(p99("10MB/s") < 200_000_000 && p99("40kB/s") > 10_000_000_000);
}

#[test]
fn a_mirror_fails_when_retention_has_passed_it() {
    let cut = CUT.replace(" }", r#", for = "8s" }"#);
    let retention =
        ("partitions = 2", "partitions = 2\nconfig = { \"retention.ms\" = 2000, \"segment.ms\" = 1000 }");
    let artifact = with(
        &[&cut],
        &[
            retention,
            (
                r#""min.insync"#,
                r#""log.initial.task.delay.ms" = 0, "log.retention.check.interval.ms" = 500, "min.insync"#,
            ),
        ],
    );
    assert_says(
        figures(&artifact).mirrors["copy"].failure.as_deref().unwrap_or_default(),
        "were deleted before they were mirrored",
    );
    assert_eq!(verdict(&artifact.variants[0], "mirror-is-complete").outcome, Outcome::Allowed);
}

#[test]
fn what_is_compacted_while_the_mirror_is_down_is_not_lost() {
    let faults = r#"[fault]
crash = { at = "3s", action = "crash", target = "mirror copy", for = "6s" }
loss = { at = "15s", action = "power-loss", target = "site east" }"#;
    let compacted = r#"partitions = 2
config = { "cleanup.policy" = "compact", "segment.ms" = 1000, "min.cleanable.dirty.ratio" = 0.01 }"#;
    let cleaner = (r#""min.insync"#, r#""log.cleaner.backoff.ms" = 500, "min.insync"#);
    let changes =
        [("[fault]", faults), ("partitions = 2", compacted), ("rate = ", "keys = 10\nrate = "), cleaner];
    let artifact = judged(FILE, &changes, &[1, 2, 3]);
    assert_ne!(verdict(&artifact.variants[0], "mirror-is-complete").outcome, Outcome::Broken);
    assert!(figures(&artifact).mirrors["copy"].copied + 300 < artifact.variants[0].figures.acked);
    assert!(figures(&artifact).losses[0].records.most < 10, "{:?}", figures(&artifact).losses);
}

#[test]
fn a_group_that_follows_its_producer_late_skips_the_new_records_unless_it_begins_at_the_start() {
    let producer =
        r#"first = { at = "10s", action = "fail-over", target = "producer checkout", to = "west" }"#;
    let group = r#"second = { at = "14s", action = "fail-over", target = "consumer billing", to = "west" }"#;
    let skipped =
        |reset| figures(&with(&[LOSS, producer, group], &[("earliest", reset)])).failovers[0].skipped.total;
    assert!(skipped("latest") > 100 && skipped("earliest") == 0);
}

#[test]
fn a_site_that_returns_has_an_outage_until_its_producers_write_again() {
    let artifact =
        with(&[r#"down = { at = "4s", action = "crash", target = "site east", for = "3s" }"#], &[]);
    let outage = artifact.variants[0].figures.longest_outage.as_ref().expect("an outage");
    assert!(outage.end_ns - outage.start_ns > 3_000_000_000, "{outage:?}");
}

#[test]
fn a_connector_runs_in_either_site_and_is_judged_there() {
    for site in ["east", "west"] {
        let tables = format!(
            r#"
[database.shop]
site = "{site}"
tables = {{ stock = 0 }}
rate = "20/s"
mix = {{ insert = 1 }}

[connector.capture]
site = "{site}"
class = "postgres-source"
database = "shop"

[topic.orders]"#
        );
        let killed = r#"killed = { at = "5s", action = "crash", target = "worker(capture)", for = "1s" }"#;
        let artifact = with(&[killed], &[("[topic.orders]", &tables)]);
        let arrives = verdict(&artifact.variants[0], "every-change-arrives");
        assert!(arrives.outcome == Outcome::Held && arrives.checked > 200, "{site}: {arrives:?}");
    }
}

#[test]
fn a_mirror_copies_aborted_records_unless_it_reads_committed_ones_only() {
    let aborts =
        ("rate = \"40/s\"", "rate = \"40/s\"\ntransaction = { records = \"2..5\", abort = \"20%\" }");
    let stream = (
        "[consumer.billing]",
        r#"[topic.totals]
replication = 3
[stream.count]
from = "orders"
steps = [{ aggregate = "count" }, { to = "totals" }]
config = { "processing.guarantee" = "exactly_once_v2", "commit.interval.ms" = 2000, "statestore.cache.max.bytes" = 0 }
[consumer.billing]"#,
    );
    let keys = ("rate = \"40/s\"", "rate = \"40/s\"\nkeys = 5");
    // The instance dies with an open transaction.
    let crash = r#"stuck = { at = "5s", action = "refuse", api = "EndTxn", for = "3500ms" }
crash = { at = "8s", action = "crash", target = "stream count", for = "1s" }"#;
    let committed =
        ("\"offset.lag.max\"", "\"consumer.isolation.level\" = \"read_committed\"\n\"offset.lag.max\"");
    for (faults, changes) in [(&[][..], &[aborts][..]), (&[crash], &[keys, stream])] {
        let copied = with(faults, changes);
        assert_eq!(
            allowed_by(&copied.variants[0], "no-aborted-copy"),
            "consumer.isolation.level=read_uncommitted"
        );
        let left_out = with(faults, &[changes, &[committed]].concat());
        assert_eq!(verdict(&left_out.variants[0], "no-aborted-copy").outcome, Outcome::Held);
    }
    assert!(with(&[], &[]).variants[0].verdicts.iter().all(|one| one.guarantee != "no-aborted-copy"));
}

#[test]
fn a_copy_in_a_lost_site_saves_no_record() {
    let west =
        |at: &str| format!(r#"other = {{ at = "{at}", action = "power-loss", target = "site west" }}"#);
    let (early, late) = (west("4s"), west("14s"));
    for faults in [&[early.as_str(), LOSS][..], &[LOSS, late.as_str()], &[LOSS, SWITCH, late.as_str()]] {
        let artifact = with(faults, &[]);
        let (all, said) = (&artifact.variants[0].figures, paragraph(&artifact));
        assert_eq!(all.lost, all.acked, "{said}");
        assert_eq!(all.impact.whole.harm().lost, all.acked, "{said}");
        assert!(!said.contains("would repeat"), "{said}");
    }
}

#[test]
fn the_rpo_of_a_failover_leaves_out_what_the_new_site_loses_later() {
    let wipe = r#"wipe = { at = "13s", action = "replace-disk", target = ["broker west:1", "broker west:2", "broker west:3"], for = "1s" }"#;
    let artifact = with(&[SWITCH, wipe], &[("16s", "30s")]);
    assert!(figures(&artifact).moves[0].behind.total < 10, "{:?}", figures(&artifact).moves);
}

#[test]
fn a_mirror_repeats_nothing_in_a_site_that_is_lost() {
    let artifact = with(&[LOSS.replace("site east", "site west").as_str()], &[]);
    let (all, mirror) = (&artifact.variants[0].figures, &figures(&artifact).mirrors["copy"]);
    assert!(mirror.duplicates == 0 && mirror.copied + 200 < all.acked, "{mirror:?}");
    assert_eq!(all.impact.whole.harm().repeated, 0);
}
