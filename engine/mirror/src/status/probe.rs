//! Reads one record of each of many partitions.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use tribunal_engine::config::Properties;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Timestamp;

use super::PATIENCE;
use crate::ask::{Cluster, PAUSE};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Sample {
    pub(super) offset: Offset,
    pub(super) timestamp: Timestamp,
    /// A hash of the key, the value and the headers.
    pub(super) digest: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Next {
    Record(Sample),
    /// Up to this offset there are at most markers and aborted records, and no more can be read now.
    End(Offset),
}

/// The first record at or after each offset. A partition that cannot be read is left out.
pub(super) async fn next_records<P: Platform>(
    cluster: &Cluster<P>,
    settings: &Properties,
    mut open: BTreeMap<TopicPartition, Offset>,
) -> BTreeMap<TopicPartition, Next> {
    let (mut settings, mut found) = (settings.clone(), BTreeMap::new());
    settings.extend(
        [("fetch.max.wait.ms", "10"), ("max.partition.fetch.bytes", "65536")]
            .map(|(name, value)| (name.into(), value.into())),
    );
    let (consumer, clock) = (cluster.consumer("mirror-status", &settings), cluster.clock());
    let ends = clock
        .timeout(PATIENCE, consumer.end_offsets(open.keys().cloned().collect()))
        .await
        .unwrap_or_default();
    let ends: BTreeMap<_, _> =
        ends.into_iter().filter_map(|(partition, end)| Some((partition, end.ok()?))).collect();
    open.retain(|partition, _| ends.contains_key(partition));
    consumer.assign(open.keys().cloned().collect());
    open.iter().for_each(|(partition, offset)| _ = consumer.seek(partition, *offset));
    let mut deadline = clock.now().mono.after(PATIENCE);
    while clock.now().mono < deadline {
        // One without a position is out of range.
        open.retain(|partition, _| {
            let position = consumer.position(partition).map(|position| position.offset);
            found.extend(
                position.filter(|at| *at >= ends[partition]).map(|at| (partition.clone(), Next::End(at))),
            );
            position.is_some_and(|at| at < ends[partition])
        });
        if open.is_empty() {
            break;
        }
        for record in consumer.poll(PAUSE).await {
            if open.remove(&record.partition).is_some() {
                let mut hasher = DefaultHasher::new();
                (&record.key, &record.value, &record.headers).hash(&mut hasher);
                let sample =
                    Sample { offset: record.offset, timestamp: record.timestamp, digest: hasher.finish() };
                found.insert(record.partition.clone(), Next::Record(sample));
                deadline = clock.now().mono.after(PATIENCE);
            }
            // This drops what was fetched.
            consumer.pause(&record.partition);
            consumer.seek(&record.partition, record.offset);
        }
    }
    found
}
