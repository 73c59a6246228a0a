//! Retention and compaction that come after a fault change nothing of what it did: the results are those of a log that keeps everything.

use tribunal_results::artifact::ExpectationStatus::{Met, NotMet};
use tribunal_results::artifact::Outcome::{Allowed, Broken, Held};
use tribunal_results::artifact::{Outcome, RunArtifact};

use super::bounds::{bounded, statuses};
use super::{assert_says, judged, verdict};

const CUT: &str = r#"fault.f = { at = "2s", for = "12s", action = "partition", side-a = "leader(orders/0)", side-b = ["followers(orders/0)", "all-controllers"] }"#;

/// One run each with a log that keeps everything, one with retention, and a compacted one.
fn with_each_policy(bounds: &[&str], fault: &str, producer: &str) -> [RunArtifact; 3] {
    let keys = format!(
        r#"{fault}
cluster.config = {{ "log.retention.check.interval.ms" = 1000, "log.initial.task.delay.ms" = 1000, "log.cleaner.backoff.ms" = 1000 }}"#
    );
    let producer = format!("\"20/s\"\nkeys = 5\nconfig = {{ {producer} }}");
    ["", r#""retention.ms" = 16000,"#, r#""cleanup.policy" = "compact", "min.compaction.lag.ms" = 16000,"#]
        .map(|policy| {
            let topic = format!(r#"{policy} "segment.ms" = 1000, "min.insync"#);
            bounded(
                bounds,
                &keys,
                &[("\"20s\"", "\"60s\""), ("\"50/s\"", &producer), ("\"min.insync", &topic)],
                &[1],
            )
        })
}

#[test]
fn records_that_a_deposed_leader_took_are_lost_and_end_no_outage() {
    for acks in ["acks = \"1\"", "acks = \"0\""] {
        let runs = with_each_policy(&["rto(f) < 5s", "max(end-to-end) < 20s"], CUT, acks);
        let lost = runs[0].variants[0].figures.lost;
        assert!(lost > 150, "{acks}: {lost}");
        for run in &runs {
            assert!(
                run.variants[0].figures.lost.abs_diff(lost) < 20,
                "{acks}: {}",
                run.variants[0].figures.lost
            );
            assert_eq!(statuses(run)[..2], [NotMet, Met], "{acks}");
        }
    }
}

#[test]
fn without_a_fault_nothing_is_lost_that_was_read() {
    for acks in ["acks = \"1\"", "acks = \"0\""] {
        assert_eq!(with_each_policy(&[], "", acks).map(|run| run.variants[0].figures.lost), [0; 3], "{acks}");
    }
}

#[test]
fn duplicates_and_disorder_that_a_consumer_got_are_found() {
    let stall = r#"fault.f = { at = "2s", for = "3s", action = "stall-connections", target = "link(producer shop, all-brokers)" }"#;
    let found = |idempotence: bool| {
        let producer = format!(r#""enable.idempotence" = {idempotence}, "request.timeout.ms" = 1000"#);
        with_each_policy(&[], stall, &producer).map(|run| {
            ["no-duplicates", "order-per-partition"]
                .map(|name| verdict(&run.variants[0], name).occurrences > 0)
        })
    };
    assert_eq!(found(false), [[true; 2]; 3]);
    assert_eq!(found(true), [[false; 2]; 3]);
}

const ONCE: &str = "exactly-once-processing";
const ABORTS: (&str, &str) = ("keys = 5", r#"keys = 5, transaction = { abort = "30%" }"#);
const BUSY_AND_KILLED: &str = r#"fault.slow = { at = "1s", for = "4s", action = "slow-work", target = "consumer billing", factor = 30 }
fault.kill = { at = "4s", for = "1s", action = "crash", target = "consumer billing" }"#;

/// Runs `cleaned-pipeline.toml` with further keys. Each of these guarantees has to come out so under every policy.
#[track_caller]
fn assert_pipeline(keys: &str, changes: &[(&str, &str)], wanted: &[(&str, Outcome)]) {
    let keys = format!("{keys}\n[cluster]");
    let run = judged("cleaned-pipeline.toml", &[&[("[cluster]", &*keys)], changes].concat(), &[1]);
    for variant in &run.variants {
        for (name, outcome) in wanted {
            let found = verdict(variant, name);
            assert_eq!(found.outcome, *outcome, "{name} with {}: {}", variant.label, found.explanation);
        }
    }
}

#[test]
fn what_a_group_skipped_or_did_twice_is_found() {
    let skipped = [(ONCE, Allowed), ("at-least-once-processing", Allowed)];
    for acks in ["keys = 5", r#"keys = 5, config = { acks = "0" }"#] {
        let commits = |when| [("keys = 5", acks), ("\"transaction\"", when)];
        assert_pipeline(BUSY_AND_KILLED, &commits("\"before-processing\"\nwork = \"10ms\""), &skipped);
        assert_pipeline(BUSY_AND_KILLED, &commits("\"after-processing\"\nwork = \"10ms\""), &skipped[..1]);
    }
}

#[test]
fn results_with_acks_0_that_were_removed_are_not_missing() {
    let changes = [
        ("\"transaction\"", "\"after-processing\""),
        ("\"invoices\" }", r#""invoices", config = { acks = "0" } }"#),
    ];
    let audit =
        "[consumer.audit]\ntopics = [\"invoices\"]\nconfig = { \"auto.offset.reset\" = \"earliest\" }";
    assert_pipeline(audit, &changes, &[(ONCE, Held)]);
    for unread in &judged("cleaned-pipeline.toml", &changes, &[1]).variants[1..] {
        assert_says(&verdict(unread, ONCE).explanation, "add a consumer for that topic");
    }
}

#[test]
fn aborted_records_that_were_read_are_found() {
    let ends = r#"fault.end = { at = "10s", action = "crash", target = "producer shop" }
producer.other = { topic = "orders", rate = "5/s", keys = 5 }"#;
    let reads_all = ("\"till\"", r#""till", "isolation.level" = "read_uncommitted""#);
    assert_pipeline(ends, &[ABORTS, reads_all], &[(ONCE, Allowed), ("no-aborted-read", Allowed)]);
    assert_pipeline("", &[ABORTS], &[(ONCE, Held), ("no-aborted-read", Held), ("transactions-atomic", Held)]);
}

#[test]
fn a_transaction_of_which_a_part_was_aborted_is_found() {
    let pause = r#"fault.nap = { at = "3s", for = "3s", action = "pause", target = "producer shop" }"#;
    let changes = [
        ("controllers = 1", "controllers = 1\nprotocol = \"timed-out-producer-goes-on\""),
        (
            "keys = 5",
            r#"keys = 5, transaction = { records = 8 }, config = { "transaction.timeout.ms" = 1500 }"#,
        ),
    ];
    assert_pipeline(pause, &changes, &[("transactions-atomic", Broken)]);
}

#[test]
fn results_that_were_aborted_while_their_offsets_counted_are_missing() {
    let kills = r#"fault.kill = { every = "700ms..1s", until = "12s", for = "100ms", action = "crash", target = "consumer billing" }"#;
    for (protocol, outcome) in [("offsets-count-before-commit", Broken), ("safe", Held)] {
        let cluster = format!("controllers = 1\nlatency = \"10ms\"\nprotocol = \"{protocol}\"");
        assert_pipeline(kills, &[("controllers = 1", &cluster)], &[(ONCE, outcome)]);
    }
}

#[test]
fn results_are_counted_after_the_offsets_of_their_group_have_expired() {
    let keys = format!(
        "{BUSY_AND_KILLED}\nfault.end = {{ at = \"10s\", action = \"remove\", target = \"consumer billing\" }}"
    );
    let changes = [
        ("36s", "130s"),
        (r#", "delete", "compact""#, ""),
        ("\"transaction\"", "\"after-processing\"\nwork = \"10ms\""),
        (
            "\"log.roll.ms\" = 2000",
            "\"offsets.retention.minutes\" = 1\n\"offsets.retention.check.interval.ms\" = 1000",
        ),
    ];
    assert_pipeline(&keys, &changes, &[(ONCE, Allowed)]);
}
