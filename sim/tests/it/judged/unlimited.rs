//! Producers with `rate = "unlimited"`.

use tribunal_reports::render;
use tribunal_results::artifact::ExpectationStatus::{Met, NotMet};
use tribunal_results::artifact::{Outcome, RunArtifact, Throughput};
use tribunal_results::{format, headline};

use super::bounds::statuses;
use super::{assert_says, judged, verdict};

const FLUSH: &str = "flush-of-every-record.toml";

/// One variant, for half a second, with further keys at the top and for the producer.
fn short(top: &str, producer: &str) -> RunArtifact {
    let top = format!("{top}\n[run]");
    let changes =
        [("2s", "500ms"), ("[1, 100000]", "[100000]"), ("[run]", &top), ("value-size = \"1KiB\"", producer)];
    judged(FLUSH, &changes, &[1])
}

fn throughput(artifact: &RunArtifact, variant: usize) -> &Throughput {
    &artifact.variants[variant].figures.throughput["depot"]
}

#[test]
fn a_flush_of_every_record_costs_throughput() {
    let artifact = judged(FLUSH, &[], &[1]);
    let [flushed, cached] = [0, 1].map(|variant| throughput(&artifact, variant));
    assert!(
        1_000 < flushed.records_per_second
            && flushed.records_per_second * 12 < cached.records_per_second * 10
    );
    let (said, page) = (headline(&artifact), render(&artifact));
    assert_eq!(
        said.sentence,
        format!("Use flush=100000 (flush.messages=100000): it reached {}.", cached.in_words())
    );
    assert_says(&said.cause, &format!("flush=1 reached {}.", flushed.in_words()));
    assert_says(&page, "latency is measured from the call to send()");
    for (variant, found) in artifact.variants.iter().zip([flushed, cached]) {
        let figures = &variant.figures;
        assert_eq!(found.bytes_per_second.div_ceil(2_048), found.records_per_second.div_ceil(2));
        assert_says(&page, &format!("{}/s", format::bytes(found.bytes_per_second)));
        // The buffer holds 2048 batches of 15 records. It is written after the load, and is no part of the throughput.
        assert!((figures.acked - 2 * found.records_per_second).abs_diff(30_720) < 50, "{}", figures.acked);
        assert!(figures.acked_per_second.abs_diff(found.records_per_second) <= 1);
        assert_eq!((figures.failed, figures.unknown, figures.acked_late), (0, 0, 0));
        let through_the_buffer = 30_720 * 1_000_000_000 / found.records_per_second;
        assert!(figures.latency.all.p99_ns.abs_diff(through_the_buffer) < through_the_buffer / 5);
        assert!(variant.verdicts.iter().all(|one| matches!(one.outcome, Outcome::Held | Outcome::NotTested)));
        assert_eq!(verdict(variant, "recovers").outcome, Outcome::Held);
    }
}

#[test]
fn expectations_bound_the_throughput_of_one_producer_or_of_all() {
    let top = r#"expect = [
        { that = "records-per-second > 2000" }, { that = "bytes-per-second > 2000000 of depot" },
        { that = "records-per-second < 200 of shop" }, { that = "records-per-second < 200" },
    ]
    producer.shop = { topic = "parcels", rate = "50/s" }"#;
    let artifact = short(top, "value-size = \"1KiB\"\nconfig = { \"buffer.memory\" = 200000 }");
    assert_eq!(statuses(&artifact)[..4], [Met, Met, Met, NotMet]);
}

#[test]
fn a_quota_limits_the_throughput_even_without_responses_or_in_transactions() {
    for more in [
        "config = { \"buffer.memory\" = 200000, acks = \"0\" }",
        "config = { \"buffer.memory\" = 200000 }\ntransaction = { records = 50 }",
    ] {
        let top =
            "cluster.config = { \"quota.window.num\" = 2, \"transaction.state.log.num.partitions\" = 1 }";
        let artifact = short(top, &format!("value-size = \"1KiB\"\nquota = \"500kB/s\"\n{more}"));
        let found = throughput(&artifact, 0).bytes_per_second;
        assert!((100_000..2_200_000).contains(&found), "{more}: {found}");
        assert_eq!(verdict(&artifact.variants[0], "no-acked-record-lost").outcome, Outcome::Held, "{more}");
    }
}

#[test]
fn sends_that_fail_at_once_take_time_and_stop_at_the_limit() {
    let producer = "value-size = \"1MiB\"\nconfig = { \"max.request.size\" = 1000 }";
    let fault = r#"fault.late = { at = "400ms", action = "crash", target = "broker 1" }"#;
    let artifact = short(fault, producer);
    assert_eq!(artifact.variants[0].figures.failed, 1_024);
    let reached = throughput(&artifact, 0).limit_reached.as_ref().expect("the limit");
    assert!((900_000..1_100_000).contains(&reached.after_ns), "a microsecond for each: {reached:?}");
    assert_says(&headline(&artifact).also, "at the limit of 1000000 records or 1 GiB per run");
    let reasons: Vec<&str> = artifact.not_tested.iter().map(|one| one.reason.as_str()).collect();
    assert_says(&reasons.join("\n"), "before fault late; start the fault sooner, or set a rate");
}
