//! Reads one record of each of many partitions, or finds out whether that is allowed.

use std::collections::BTreeMap;

use tribunal_engine::client::{ConsumedRecord, Consumer, ConsumerEvent};
use tribunal_engine::config::Properties;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Timestamp};

use crate::ask::{Cluster, PAUSE};

/// A cluster that does not respond for so long is taken to be down.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Sample {
    pub(crate) offset: Offset,
    pub(crate) timestamp: Timestamp,
    /// A checksum of the key, the value and the headers.
    pub(crate) digest: u32,
    pub(crate) leader_epoch: LeaderEpoch,
}

impl Sample {
    pub(crate) fn of(record: &ConsumedRecord) -> Sample {
        let headers = record.headers.iter().flat_map(|(name, value)| [Some(name), value.as_ref()]);
        let digest =
            [record.key.as_ref(), record.value.as_ref()].into_iter().chain(headers).fold(0, |sum, part| {
                let length = part.map_or(u64::MAX, |part| part.len() as u64);
                crc32c::crc32c_append(
                    crc32c::crc32c_append(sum, &length.to_be_bytes()),
                    part.map_or(&[], |part| part),
                )
            });
        Sample {
            offset: record.offset,
            timestamp: record.timestamp,
            digest,
            leader_epoch: record.leader_epoch,
        }
    }

    /// What a stored position keeps of its last record.
    pub(crate) fn mark(self) -> Mark {
        (self.offset, crc32c::crc32c_append(self.digest, &self.timestamp.0.to_be_bytes()))
    }

    /// Whether it is another record at the offset of a mark.
    pub(crate) fn replaces(self, mark: Mark) -> bool {
        self.offset == mark.0 && self.mark() != mark
    }
}

/// The offset of a record, and a checksum of it.
pub(crate) type Mark = (Offset, u32);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Next {
    Record(Sample),
    /// Up to this offset there are at most markers and aborted records, and no more can be read now.
    End(Offset),
}

fn consumer<P: Platform>(cluster: &Cluster<P>, settings: &Properties) -> Consumer<P> {
    let mut settings = settings.clone();
    settings.extend(
        [("fetch.max.wait.ms", "10"), ("max.partition.fetch.bytes", "65536")]
            .map(|(name, value)| (name.into(), value.into())),
    );
    cluster.consumer("mirror-status", &settings)
}

/// Fetches from one offset of each topic. Returns whether the topics may be read, and leaves out those that get no response.
pub(crate) async fn may_read<P: Platform>(
    cluster: &Cluster<P>,
    settings: &Properties,
    from: BTreeMap<TopicPartition, Offset>,
) -> BTreeMap<TopicName, bool> {
    let (consumer, mut found) = (consumer(cluster, settings), BTreeMap::new());
    consumer.assign(from.keys().cloned().collect());
    from.iter().for_each(|(partition, offset)| _ = consumer.seek(partition, *offset));
    let deadline = cluster.clock().now().mono.after(PATIENCE);
    while found.len() < from.len() && cluster.clock().now().mono < deadline {
        for record in consumer.poll(PAUSE).await {
            consumer.pause(&record.partition);
        }
        // A partition has a lag once a fetch has succeeded, even one without records.
        found.extend(consumer.metrics().records_lag.into_keys().map(|partition| (partition.topic, true)));
        found.extend(consumer.take_events().into_iter().filter_map(|event| match event {
            ConsumerEvent::TopicDenied { topic } => Some((topic, false)),
            ConsumerEvent::FetchFailed { partition, error } if error.is_denial() => {
                Some((partition.topic, false))
            }
            ConsumerEvent::NoOffset { partition, .. } => Some((partition.topic, true)),
            _ => None,
        }));
    }
    found
}

/// The first record at or after each offset. A partition that cannot be read is left out.
pub(crate) async fn next_records<P: Platform>(
    cluster: &Cluster<P>,
    settings: &Properties,
    mut open: BTreeMap<TopicPartition, Offset>,
) -> BTreeMap<TopicPartition, Next> {
    let (consumer, clock, mut found) = (consumer(cluster, settings), cluster.clock(), BTreeMap::new());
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
                found.insert(record.partition.clone(), Next::Record(Sample::of(&record)));
                deadline = clock.now().mono.after(PATIENCE);
            }
            // This drops what was fetched.
            consumer.pause(&record.partition);
            consumer.seek(&record.partition, record.offset);
        }
    }
    found
}
