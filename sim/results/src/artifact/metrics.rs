//! Kafka's metrics over the time of one run.

use serde::{Deserialize, Serialize};

/// The samples of all metrics. Artifacts of earlier releases have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metrics {
    /// The time between two samples. The first is taken when the run starts.
    pub interval_ns: u64,
    /// By metric. The series over all sources comes first.
    pub series: Vec<MetricSeries>,
    /// The use of each broker's processor, disk and network in percent, named after the resource.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resources: Vec<MetricSeries>,
    /// How far each connector had come.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub connectors: Vec<super::CaptureTrack>,
    /// What would have been lost with each site.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<super::ExposureTrack>,
}

/// One metric of one source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricSeries {
    /// Kafka's name: `record-send-rate`.
    pub name: String,
    /// `broker 2`, `controller 100` or the name of a table of clients; empty for all sources together.
    pub source: String,
    /// Each value times 1 000; absent where the source reported none. Latencies are in milliseconds before that.
    pub thousandths: Vec<Option<u64>>,
}
