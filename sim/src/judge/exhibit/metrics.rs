//! The samples of Kafka's metrics, for the artifact.

use std::collections::BTreeSet;

use tribunal_results::artifact::{CaptureTrack, MetricSeries, Metrics};
use tribunal_scenario::metric::KafkaMetric;

use crate::evidence::metrics::{Samples, Series, Source};

/// A metric with more sources has only the series over all of them.
const SOURCES_MAX: usize = 16;

pub(super) fn of(samples: &Samples, connectors: Vec<CaptureTrack>) -> Metrics {
    let sampled: BTreeSet<KafkaMetric> =
        samples.sources.values().flat_map(|all| all.keys().copied()).collect();
    let mut series = Vec::new();
    for metric in sampled {
        series.push(stored(metric, String::new(), &samples.combined(metric)));
        if samples.of(metric).count() <= SOURCES_MAX {
            series.extend(samples.of(metric).map(|(source, values)| stored(metric, name(source), values)));
        }
    }
    Metrics {
        interval_ns: u64::try_from(samples.interval.as_nanos()).unwrap_or(u64::MAX),
        series,
        connectors,
        sites: Vec::new(),
    }
}

fn name(source: &Source) -> String {
    match source {
        Source::Broker(node) => format!("broker {node}"),
        Source::Controller(node) => format!("controller {node}"),
        Source::Table(table) => table.clone(),
    }
}

fn stored(metric: KafkaMetric, source: String, values: &Series) -> MetricSeries {
    let thousandths = values.iter().map(|value| value.map(|value| (value * 1000.0).round() as u64)).collect();
    MetricSeries { name: metric.name().to_owned(), source, thousandths }
}
