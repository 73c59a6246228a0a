//! Producers that send more than gets through: what still waits when a run ends is neither lost nor fast.

use tribunal_results::artifact::ExpectationStatus::{Inconclusive, Met, NotMet};
use tribunal_results::artifact::RunArtifact;
use tribunal_results::{Word, headline};

use super::assert_says;
use super::bounds::{ALONE, bounded, statuses};

/// Seed 1, with further keys of the scenario and of its producer.
fn overloaded(bounds: &[&str], keys: &str, producer: &str, settle: &str) -> RunArtifact {
    let (producer, run) = (format!("\"50/s\"\n{producer}"), format!("\"20s\", settle = \"{settle}\""));
    bounded(bounds, keys, &[ALONE, ("\"50/s\"", &producer), ("\"20s\"", &run)], &[1])
}

/// Three times its quota: its last record is written about half a minute after the load.
fn over_quota(acks: &str) -> String {
    format!("value-size = \"1kB\"\nquota = \"18kB/s\"\nconfig = {{ acks = \"{acks}\" }}")
}

#[test]
fn a_run_waits_for_records_with_acks_0_that_have_heaped_up_in_a_connection() {
    let bounds = [
        "max(end-to-end) < 25s",
        "lost == 0",
        "holds no-acked-record-lost",
        "max(end-to-end) < 60s",
        "breaks no-acked-record-lost in some seed",
    ];
    let buffers = r#"cluster.config = { "socket.receive.buffer.bytes" = -1 }"#;
    let producer = over_quota("0").replace("{ acks", r#"{ "send.buffer.bytes" = -1, acks"#);
    let whole = overloaded(&bounds, buffers, &producer, "2m");
    assert_eq!(statuses(&whole), [NotMet, Met, Met, Met, NotMet]);
    assert_says(&headline(&whole).cause, "on average to be written");
    let cut_short = overloaded(&bounds, buffers, &producer, "3s");
    assert_eq!(statuses(&cut_short), [Inconclusive; 5]);
    cut_short.expectations.iter().for_each(|one| assert_says(&one.sentence, "waiting for their broker"));
}

#[test]
fn a_variant_whose_losses_are_not_known_is_not_recommended() {
    let headline = headline(&overloaded(&[], r#"matrix.acks = ["0", "all"]"#, &over_quota("${acks}"), "3s"));
    assert_eq!(headline.word, Word::TooSlow);
    assert_says(&headline.cause, "Its quota is producer_byte_rate=18000");
    assert_says(&headline.also, "with acks=0 it is unknown whether acknowledged records were lost");
}

#[test]
fn a_variant_that_does_not_keep_up_is_not_recommended_for_a_shorter_outage() {
    let keys = r#"fault.k = { at = "5s", for = "5s", action = "crash", target = "leader(orders/0)" }
matrix = { quota = ["18kB/s", "1MB/s"], set.quota."18kB/s".cluster.config = { "broker.session.timeout.ms" = 3000 } }"#;
    let artifact = overloaded(&[], keys, &over_quota("all").replace("18kB/s", "${quota}"), "2m");
    let said = headline(&artifact);
    assert!(!said.sentence.contains("Use quota=18kB/s"), "{said:?}");
    assert_says(&said.cause, "of all records still queued when the load ended");
}

#[test]
fn sends_without_an_answer_at_the_end_may_be_the_slowest() {
    let early = r#"fault.p = { at = "1s", for = "100ms", action = "pause", target = "leader(orders/0)" }"#;
    let bounds = [
        "max(produce) < 25s outside faults",
        "p99(end-to-end) < 25s",
        "max(produce) < 1s",
        "max(produce) < 1s during p",
    ];
    assert_eq!(statuses(&overloaded(&bounds, early, &over_quota("1"), "2m")), [NotMet, NotMet, NotMet, Met]);
    let cut_short = overloaded(&bounds, early, &over_quota("1"), "3s");
    assert_eq!(statuses(&cut_short), [Inconclusive, Inconclusive, NotMet, Met]);
    assert_says(&cut_short.expectations[0].sentence, "had no response when the run ended");
}

#[test]
fn records_that_a_producer_with_transactions_never_got_to_may_be_the_slowest() {
    let bounds = ["max(produce) < 1m", "max(end-to-end) < 1m", "max(produce) < 10s"];
    let artifact = overloaded(&bounds, "cluster.latency = \"30ms\"", "transaction = { records = 1 }", "2m");
    assert_eq!(statuses(&artifact), [Inconclusive, Inconclusive, NotMet]);
    assert_says(&artifact.expectations[0].sentence, "were never sent");
}

#[test]
fn a_recovery_that_the_end_of_the_run_cuts_short_is_not_without_end() {
    let keys = r#"cluster = { disk.fsync = "50ms", config = { "log.flush.interval.messages" = 1 } }
fault.k = { at = "10s", for = "5s", action = "crash", target = "leader(orders/0)" }"#;
    let with = |settle| {
        statuses(&overloaded(
            &["rto(k) < 100s", "rto(k) < 10s"],
            keys,
            r#"config = { "batch.size" = 1 }"#,
            settle,
        ))
    };
    assert_eq!(with("5s"), [Inconclusive, NotMet]);
    assert_eq!(with("5m"), [Met, NotMet]);
}

#[test]
fn the_time_that_recovery_may_take_is_not_said_to_be_enough_for_a_backlog() {
    let slow = r#"cluster = { disk.fsync = "50ms", config = { "log.flush.interval.messages" = 1 } }"#;
    let artifact = overloaded(&["holds recovers"], slow, r#"config = { "batch.size" = 1 }"#, "20s");
    assert_says(&artifact.expectations[0].sentence, "the backlog of writes may take longer");
}
