//! What a broker counts, and what it reports as metrics.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::Broker;
use crate::id::{TopicName, TopicPartition};
use crate::indexed::IndexedMap;
use crate::metadata::MetadataImage;
use crate::metrics::{BrokerMetrics, PartitionMetrics, Sensor, Snapshot, TopicMetrics};
use crate::time::Instant;

#[derive(Debug, Default)]
pub(super) struct TopicSensors {
    pub(super) bytes_in: Sensor,
    pub(super) bytes_out: Sensor,
    pub(super) messages_in: Sensor,
}

#[derive(Debug, Default)]
pub(super) struct Sensors {
    topics: IndexedMap<TopicName, TopicSensors>,
    isr_shrinks: Sensor,
    isr_expands: Sensor,
}

impl Sensors {
    pub(super) fn of(&mut self, topic: &TopicName) -> &mut TopicSensors {
        self.topics.get_or_default(topic)
    }

    /// Drops the sensors of deleted topics.
    pub(super) fn keep_topics_of(&mut self, image: &MetadataImage) {
        self.topics.retain(|name, _| image.topics().contains_key(name));
    }

    /// An ISR that a leader proposed was committed. `change` compares its size with that of the one before.
    pub(super) fn note_isr(&mut self, now: Instant, change: Ordering) {
        match change {
            Ordering::Less => self.isr_shrinks.record(now, 1.0),
            Ordering::Greater => self.isr_expands.record(now, 1.0),
            Ordering::Equal => {}
        }
    }
}

impl Broker {
    /// Its metrics at this time of its clock.
    #[must_use]
    pub fn metrics(&self, now: Instant) -> BrokerMetrics {
        let of_topic = |sensors: &TopicSensors| TopicMetrics {
            bytes_in: sensors.bytes_in.meter(now),
            bytes_out: sensors.bytes_out.meter(now),
            messages_in: sensors.messages_in.meter(now),
        };
        let mut metrics = BrokerMetrics {
            topics: self
                .sensors
                .topics
                .iter()
                .map(|(name, sensors)| (name.clone(), of_topic(sensors)))
                .collect(),
            partitions: self.replicas.len() as u64,
            isr_shrinks: self.sensors.isr_shrinks.meter(now),
            isr_expands: self.sensors.isr_expands.meter(now),
            ..BrokerMetrics::default()
        };
        for (_, partition) in self.led_partitions() {
            metrics.leaders += 1;
            metrics.under_replicated_partitions += u64::from(partition.is_under_replicated());
            metrics.under_min_isr_partitions += u64::from(partition.is_under_min_isr());
            metrics.at_min_isr_partitions += u64::from(partition.is_at_min_isr());
        }
        metrics
    }

    /// The same with every partition and every committed offset.
    #[must_use]
    pub fn snapshot(&self, now: Instant) -> Snapshot {
        let partitions: BTreeMap<_, _> =
            self.led_partitions().map(|(name, one)| (name.clone(), one)).collect();
        let followed = self.replicas.keys().filter(|name| !partitions.contains_key(name));
        Snapshot::Broker {
            node: self.settings.node,
            metrics: self.metrics(now),
            followed: followed.cloned().collect(),
            partitions,
            groups: self.groups.offsets(),
        }
    }

    fn led_partitions(&self) -> impl Iterator<Item = (&TopicPartition, PartitionMetrics)> {
        self.replicas.iter().filter_map(|(name, replica)| {
            let leader = replica.leader().ok()?;
            let (in_sync_replicas, replicas) = (leader.isr().len(), leader.replica_count());
            // Most partitions have a full ISR, and need no look at the metadata.
            let image = (in_sync_replicas < replicas).then(|| self.image.partition(name)).flatten();
            let metrics = PartitionMetrics {
                high_watermark: replica.high_watermark(),
                in_sync_replicas,
                replication_factor: replicas.saturating_sub(image.map_or(0, |image| image.adding.len())),
                min_insync_replicas: replica.config().min_insync_replicas.min(replicas),
            };
            Some((name, metrics))
        })
    }
}
