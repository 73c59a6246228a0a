//! Kafka's metrics, as a run samples them.

/// A metric that is sampled during a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "each is Kafka's metric of its name; the table of measures documents it")]
pub enum KafkaMetric {
    RecordSendRate,
    RecordErrorRate,
    RequestLatencyAvg,
    RecordsConsumedRate,
    RecordsLag,
    CommitLatencyAvg,
    BytesInPerSec,
    BytesOutPerSec,
    UnderReplicatedPartitions,
    UnderMinIsrPartitions,
    IsrShrinks,
    OfflinePartitions,
    ActiveControllers,
    GroupLag,
    RecordSendTotal,
    RecordErrorTotal,
    RecordsConsumedTotal,
    BytesInTotal,
    BytesOutTotal,
}

impl KafkaMetric {
    /// Its name in expressions and in `run.json`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            KafkaMetric::RecordSendRate => "record-send-rate",
            KafkaMetric::RecordErrorRate => "record-error-rate",
            KafkaMetric::RequestLatencyAvg => "request-latency-avg",
            KafkaMetric::RecordsConsumedRate => "records-consumed-rate",
            KafkaMetric::RecordsLag => "records-lag",
            KafkaMetric::CommitLatencyAvg => "commit-latency-avg",
            KafkaMetric::BytesInPerSec => "bytes-in-per-sec",
            KafkaMetric::BytesOutPerSec => "bytes-out-per-sec",
            KafkaMetric::UnderReplicatedPartitions => "under-replicated-partitions",
            KafkaMetric::UnderMinIsrPartitions => "under-min-isr-partitions",
            KafkaMetric::IsrShrinks => "isr-shrinks",
            KafkaMetric::OfflinePartitions => "offline-partitions",
            KafkaMetric::ActiveControllers => "active-controllers",
            KafkaMetric::GroupLag => "group-lag",
            KafkaMetric::RecordSendTotal => "record-send-total",
            KafkaMetric::RecordErrorTotal => "record-error-total",
            KafkaMetric::RecordsConsumedTotal => "records-consumed-total",
            KafkaMetric::BytesInTotal => "bytes-in-total",
            KafkaMetric::BytesOutTotal => "bytes-out-total",
        }
    }

    /// Whether its values are milliseconds.
    #[must_use]
    pub const fn is_latency(self) -> bool {
        matches!(self, KafkaMetric::RequestLatencyAvg | KafkaMetric::CommitLatencyAvg)
    }

    /// The value of two processes together. Every controller reports all offline partitions.
    #[must_use]
    pub fn combined(self, one: f64, other: f64) -> f64 {
        let takes_the_highest =
            self.is_latency() || matches!(self, KafkaMetric::RecordsLag | KafkaMetric::OfflinePartitions);
        if takes_the_highest { one.max(other) } else { one + other }
    }
}
