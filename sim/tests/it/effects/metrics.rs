//! Kafka's metrics beside what the history and the view of a run say.

use tribunal_engine::id::NodeId;
use tribunal_engine::metrics::Sensor;
use tribunal_engine::record::batches;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::ExpectationStatus::{Met, NotMet};
use tribunal_scenario::metric::KafkaMetric;
use tribunal_scenario::metric::KafkaMetric::{
    ActiveControllers, BytesInPerSec, BytesOutPerSec, CommitLatencyAvg, GroupLag, IsrShrinks,
    OfflinePartitions, RecordErrorRate, RecordSendRate, RecordsConsumedRate, RecordsLag, RequestLatencyAvg,
    UnderMinIsrPartitions, UnderReplicatedPartitions,
};
use tribunal_sim::evidence::metrics::Source;

use super::{ORDERS, Ran, ran};

const GROUP: &str = r#"consumer.billing = { topics = ["orders"], members = 1, config = { "auto.offset.reset" = "earliest" } }"#;

const RESTING: &str = r#"config = { retries = 0, "enable.idempotence" = false }, rate = [{ from = "0s", rate = "20/s" }, { from = "8s", rate = "0/s" }, { from = "15s", rate = "20/s" }]"#;

/// The number of the first sample from this second of the load on.
fn index(ran: &Ran, second: u64) -> usize {
    (ran.run.load().0.as_nanos().div_ceil(1_000_000_000) + second) as usize
}

fn at(ran: &Ran, metric: KafkaMetric, second: u64) -> Option<f64> {
    ran.run.metrics.combined(metric).get(index(ran, second)).copied().flatten()
}

/// The rate that Kafka would report for values at these times.
fn rate(ran: &Ran, second: u64, values: impl Iterator<Item = (Instant, f64)>) -> f64 {
    let (now, mut sensor) =
        (Instant::from_nanos(index(ran, second) as u64 * 1_000_000_000), Sensor::default());
    values.filter(|(at, _)| *at <= now).for_each(|(at, value)| sensor.record(at, value));
    sensor.meter(now).rate
}

#[track_caller]
fn assert_near(sampled: Option<f64>, expected: f64, share: f64) {
    assert!(
        sampled.is_some_and(|value| (value - expected).abs() <= expected * share),
        "{sampled:?}, not {expected}"
    );
}

#[test]
fn the_rates_follow_from_the_history() {
    let ran = ran(&[&ORDERS.replace("6s", "80s").replace("rate =", r#"value-size = "5kB", rate ="#), GROUP]);
    let history = &ran.run.history;
    for second in [10, 40, 75] {
        let sent = || history.sends[0].iter().map(|send| (send.invoked, 1.0));
        assert_near(at(&ran, RecordSendRate, second), rate(&ran, second, sent()), 0.01);
        let delivered = history.members[0].deliveries.iter().map(|delivery| (delivery.at, 1.0));
        assert_near(at(&ran, RecordsConsumedRate, second), rate(&ran, second, delivered), 1e-9);
        // Replication does not count. A broker is read a moment later, and a batch has a header.
        let bytes = rate(&ran, second, sent()) * 5_000.0;
        assert_near(at(&ran, BytesInPerSec, second), bytes, 0.04);
        assert_near(at(&ran, BytesOutPerSec, second), bytes, 0.04);
        assert_eq!(at(&ran, RecordErrorRate, second), Some(0.0));
    }
    let latency = ran.latency(1.0..80.0).1.as_secs_f64() * 1000.0;
    for metric in [RequestLatencyAvg, CommitLatencyAvg] {
        assert!(at(&ran, metric, 75).is_some_and(|millis| 0.0 < millis && millis < latency), "{metric:?}");
    }
}

#[test]
fn the_totals_follow_from_the_history() {
    // The producer rests, so that nothing is under way when the samples are taken.
    let ran = ran(&[
        &ORDERS.replace("6s", "16s").replace(r#"rate = "20/s""#, RESTING),
        GROUP,
        r#"fault.f = { at = "2s", for = "2s", action = "refuse", api = "Produce", error = "NOT_ENOUGH_REPLICAS" }"#,
    ]);
    let now = Instant::from_nanos(index(&ran, 12) as u64 * 1_000_000_000);
    let sends: Vec<_> = ran.run.history.sends[0].iter().filter(|send| send.invoked <= now).collect();
    let deliveries = &ran.run.history.members[0].deliveries;
    let failed = sends.iter().filter(|send| send.acknowledged().is_none()).count();
    assert!(0 < failed && failed < sends.len());
    assert_eq!(at(&ran, KafkaMetric::RecordSendTotal, 12), Some(sends.len() as f64));
    assert_eq!(at(&ran, KafkaMetric::RecordErrorTotal, 12), Some(failed as f64));
    assert_eq!(deliveries.iter().filter(|delivery| delivery.at <= now).count(), sends.len() - failed);
    assert_eq!(at(&ran, KafkaMetric::RecordsConsumedTotal, 12), Some((sends.len() - failed) as f64));
    let log = batches(ran.run.replica_logs.values().next().expect("a log").clone()).map_while(Result::ok);
    let of_load = log.filter(|batch| batch.last_offset().0 < (sends.len() - failed) as i64);
    let bytes = of_load.map(|batch| batch.size()).sum::<usize>() as f64;
    assert_eq!(
        [KafkaMetric::BytesInTotal, KafkaMetric::BytesOutTotal].map(|total| at(&ran, total, 12)),
        [Some(bytes); 2]
    );
}

#[test]
fn the_last_sample_has_every_producer() {
    let ran = ran(&[&ORDERS.replace("6s", "40s").replace(r#"rate = "20/s""#, r#"count = 8, rate = "5/s""#)]);
    let last = |metric| ran.run.metrics.combined(metric).into_iter().flatten().next_back();
    assert_near(last(RecordSendRate), 40.0, 0.1);
    assert_near(
        last(KafkaMetric::RecordSendTotal),
        ran.run.history.sends.iter().map(Vec::len).sum::<usize>() as f64,
        0.06,
    );
}

#[test]
fn retries_count_as_sends_and_only_final_failures_as_errors() {
    let fault = r#"fault.f = { at = "0s", for = "4s", action = "refuse", api = "Produce", error = "NOT_ENOUGH_REPLICAS" }"#;
    let patient = ran(&[ORDERS, fault]);
    assert!(at(&patient, RecordSendRate, 2) > Some(0.0) && at(&patient, RecordErrorRate, 4) == Some(0.0));
    let hasty = ran(&[
        &ORDERS.replace("rate =", r#"config = { retries = 0, "enable.idempotence" = false }, rate ="#),
        fault,
    ]);
    let failed = hasty.run.history.sends[0].iter().filter(|send| send.acknowledged().is_none());
    let expected = rate(&hasty, 4, failed.filter_map(|send| Some((send.completed?, 1.0))));
    assert!(expected > 1.0);
    assert_near(at(&hasty, RecordErrorRate, 4), expected, 1e-9);
}

#[test]
fn only_its_leader_counts_a_partition_and_the_series_of_a_dead_broker_stop() {
    let ran = ran(&[
        &ORDERS.replace("6s", "45s"),
        r#"fault.third = { at = "1s", action = "crash", target = "broker 3" }"#,
        r#"fault.second = { at = "15s", action = "crash", target = "broker 2" }"#,
        r#"fault.leader = { at = "30s", action = "crash", target = "broker 1" }"#,
    ]);
    let over_time = |metric| [0, 13, 28, 43].map(|second| at(&ran, metric, second).map(|value| value as u8));
    assert_eq!(over_time(UnderReplicatedPartitions), [Some(0), Some(1), Some(1), None]);
    assert_eq!(over_time(UnderMinIsrPartitions), [Some(0), Some(0), Some(1), None]);
    assert_eq!(over_time(OfflinePartitions), [Some(0), Some(0), Some(0), Some(1)]);
    assert_eq!(over_time(ActiveControllers), [Some(1); 4]);
    let of_broker = |id| {
        ran.run.metrics.sources[&Source::Broker(NodeId(id))][&UnderReplicatedPartitions][index(&ran, 13)]
    };
    assert_eq!([1, 2, 3].map(of_broker), [Some(1.0), Some(0.0), None]);
}

#[test]
fn a_leader_counts_a_follower_that_it_removes_from_the_isr() {
    let ran = ran(&[
        &ORDERS.replace("6s", "12s"),
        r#"cluster.config = { "replica.lag.time.max.ms" = 2000 }"#,
        r#"fault.f = { at = "2s", action = "partition", side-a = "broker 3", side-b = "broker 1" }"#,
    ]);
    assert_eq!([0, 10].map(|second| at(&ran, IsrShrinks, second)), [Some(0.0), Some(1.0)]);
}

#[test]
fn the_lag_of_a_paused_consumer_grows_for_its_group_and_not_for_itself() {
    let ran =
        ran(&[ORDERS, GROUP, r#"fault.f = { at = "1s", action = "pause", target = "consumer billing" }"#]);
    assert!(at(&ran, GroupLag, 4) > Some(40.0) && at(&ran, RecordsLag, 4) == Some(0.0));
    let slow = super::ran(&[
        ORDERS,
        &GROUP
            .replace("members = 1", r#"members = 1, work = "200ms""#)
            .replace(r#""earliest""#, r#""earliest", "max.poll.records" = 1"#),
    ]);
    assert!(slow.run.metrics.combined(RecordsLag).into_iter().flatten().any(|lag| lag > 10.0));
}

#[test]
fn metrics_are_in_expectations_and_in_the_artifact() {
    let bounds = [
        "max(under-replicated-partitions) <= 1",
        "max(under-replicated-partitions) == 0",
        "max(request-latency-avg) < 1s",
        "offline-partitions == 0",
    ];
    let expect = format!("expect = [{}]", bounds.map(|bound| format!("{{ that = \"{bound}\" }}")).join(", "));
    let ran = ran(&[
        &expect,
        ORDERS,
        r#"fault.f = { at = "1s", for = "3s", action = "restart", target = "broker 3" }"#,
    ]);
    let statuses: Vec<_> = ran.artifact.expectations.iter().take(4).map(|one| one.status).collect();
    assert_eq!(statuses, [Met, NotMet, Met, Met]);
    let metrics = &ran.variant().exhibit.as_ref().expect("a run is shown").metrics;
    let series = metrics.series.iter().filter(|series| series.name == "under-replicated-partitions");
    let highest: Vec<_> = series
        .map(|series| (series.source.as_str(), series.thousandths.iter().flatten().max().copied()))
        .collect();
    assert_eq!(
        highest,
        [("", Some(1000)), ("broker 1", Some(1000)), ("broker 2", Some(0)), ("broker 3", Some(0))]
    );
    assert_eq!(metrics.interval_ns, 1_000_000_000);
}
