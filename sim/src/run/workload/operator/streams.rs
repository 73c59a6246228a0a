//! The operator's clients around a stream: they write the input of a user's program, time its results, and read its topics at the end.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use tribunal_engine::client::{Consumer, Kafka, ProducerRecord};
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::{Duration, Timestamp};
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{OPERATOR, StreamPlan};
use tribunal_stream_model::FinalRead;
use tribunal_streams::RawRecord;

use super::final_read::{POLL, all_ends, left_in};
use super::task::{Progress, run, run_long};
use crate::run::cluster::Cluster;
use crate::run::workload::Load;

/// Starts clients on the operator's host.
fn starter(
    cluster: &Cluster,
    purpose: &str,
    stream: &StreamPlan,
) -> impl Fn(SimPlatform) -> Kafka<SimPlatform> + use<> {
    let (bootstrap, rng) =
        (cluster.bootstrap(), cluster.rng().fork(&format!("operator/{purpose}/{}", stream.name)));
    move |platform| Kafka::on(platform, bootstrap.clone(), rng.clone()).client_id(OPERATOR)
}

fn reader(kafka: &Kafka<SimPlatform>, is_committed: bool) -> Consumer<SimPlatform> {
    let isolation = if is_committed { "read_committed" } else { "read_uncommitted" };
    kafka
        .consumer(&[("auto.offset.reset", "earliest"), ("isolation.level", isolation)])
        .expect("valid settings")
}

/// Writes the input of a user's program, evenly over the load.
pub(in crate::run::workload) fn write_input(
    load: &Load,
    cluster: &mut Cluster,
    plan: &Plan,
    stream: &StreamPlan,
) {
    let (load, start, stream, duration) =
        (load.clone(), starter(cluster, "input", stream), stream.clone(), plan.run.duration);
    run(cluster, async move |platform: SimPlatform| {
        let (_busy, began) = (load.counts.in_transactions.clone(), load.handle.now());
        let producer = start(platform.clone()).producer(&[]).expect("the defaults are valid");
        let mut sends = Vec::new();
        for (index, (topic, record)) in stream.input.iter().cloned().enumerate() {
            let due = began.after(duration.mul_f64(index as f64 / stream.input.len() as f64));
            platform.clock().sleep(due.since(load.handle.now())).await;
            let RawRecord { key, value, timestamp, headers } = record;
            let record =
                ProducerRecord { topic, partition: None, key, value, timestamp: Some(Timestamp(timestamp)) };
            sends.push(producer.send_with_headers(record, headers));
        }
        let written = join_all(sends).await.into_iter().filter_map(|outcome| outcome.ok()).count();
        load.history.borrow_mut().streams.entry(stream.name.clone()).or_default().inputs_written = written;
    });
}

/// Reads the committed results of an application as they come, and notes how old each is.
pub(in crate::run::workload) fn time_results(
    load: &Load,
    cluster: &mut Cluster,
    plan: &Plan,
    stream: &StreamPlan,
) {
    let (load, start, name) = (load.clone(), starter(cluster, "results", stream), stream.name.clone());
    let partitions = Load::partitions_of(plan, &stream.sinks);
    run(cluster, async move |platform: SimPlatform| {
        let consumer = reader(&start(platform.clone()), true);
        consumer.assign(partitions.clone());
        loop {
            let records = consumer.poll(Duration::from_secs(10)).await;
            let now = platform.clock().now().wall;
            let ages = records
                .iter()
                .map(|record| Duration::from_millis(u64::try_from(now.0 - record.timestamp.0).unwrap_or(0)));
            load.history.borrow_mut().streams.entry(name.clone()).or_default().delays.extend(ages);
        }
    });
}

/// Reads all topics of an application whose instances have stopped, once their transactions have ended.
pub(in crate::run::workload) fn read_stream(
    load: &Load,
    cluster: &mut Cluster,
    plan: &Plan,
    stream: &StreamPlan,
) -> Progress {
    let (load, start, stream) = (load.clone(), starter(cluster, "read-stream", stream), stream.clone());
    let of =
        |topics: Vec<&TopicName>| Load::partitions_of(plan, &topics.into_iter().cloned().collect::<Vec<_>>());
    let (inputs, sources, outputs) =
        (of(stream.inputs().collect()), of(stream.sources.iter().collect()), of(stream.outputs().collect()));
    run_long(cluster, async move |platform: SimPlatform, progress: Progress| {
        let (kafka, mut read) = (start(platform), FinalRead::default());
        if let Some(group) = stream.group() {
            let asker = kafka
                .consumer(&[("group.id", group), ("isolation.level", "read_committed")])
                .expect("valid settings");
            let Some(committed) = asker.committed(inputs.clone()).await.ok() else { return };
            read.committed =
                committed.into_iter().filter_map(|(partition, at)| Some((partition, at?.offset.0))).collect();
        }
        for (partitions, is_committed) in [(&sources, stream.consumer.read_committed), (&outputs, true)] {
            let (consumer, ends) =
                (reader(&kafka, is_committed), all_ends(&reader(&kafka, false), partitions).await);
            let mut logs: BTreeMap<_, Vec<_>> =
                partitions.iter().map(|partition| (partition.clone(), Vec::new())).collect();
            consumer.assign(partitions.clone());
            while let left @ 1.. = ends
                .iter()
                .map(|(partition, end)| left_in(&consumer, partition, *end))
                .fold(0, u64::saturating_add)
            {
                // The sources come first.
                progress
                    .has_left(left.saturating_add(u64::from(read.logs.is_empty()) << 62), load.handle.now());
                for record in consumer.poll(POLL).await {
                    let raw = RawRecord {
                        key: record.key,
                        value: record.value,
                        timestamp: record.timestamp.0,
                        headers: record.headers,
                    };
                    let log = logs.entry(record.partition).or_default();
                    log.extend(
                        log.last()
                            .is_none_or(|(last, _)| *last < record.offset.0)
                            .then_some((record.offset.0, raw)),
                    );
                }
            }
            read.logs.extend(logs);
        }
        load.history.borrow_mut().streams.entry(stream.name.clone()).or_default().read = Some(read);
    })
}
