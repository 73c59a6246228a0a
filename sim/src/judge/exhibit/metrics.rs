//! The samples of Kafka's metrics, for the artifact.

use std::collections::BTreeSet;

use tribunal_engine::id::NodeId;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{CaptureTrack, MetricSeries, Metrics};
use tribunal_results::resources::Resource;
use tribunal_runtime::Usage;
use tribunal_scenario::metric::KafkaMetric;

use crate::evidence::metrics::{Samples, Series, Source};

/// A metric with more sources has only the series over all of them.
const SOURCES_MAX: usize = 16;
/// As many as Kafka's metrics have at most.
const INTERVALS_MAX: usize = 2_000;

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
        resources: resources(samples),
        connectors,
        sites: Vec::new(),
    }
}

/// The use of each broker in the interval before each sample, in percent.
fn resources(samples: &Samples) -> Vec<MetricSeries> {
    let (readings, interval) = (&samples.usage, samples.interval);
    let last = readings.times.last().copied().unwrap_or(Instant::START);
    let ends = std::iter::successors(Some(Instant::START), |end| Some(end.after(interval)));
    let ends: Vec<Instant> =
        ends.take_while(|end| *end <= last && !interval.is_zero()).take(INTERVALS_MAX).collect();
    let series = |resource: Resource, (id, machine): (&NodeId, &Vec<Usage>)| {
        let share = |[start, end]: &[Instant; 2]| {
            let machine = readings.within(machine, &[(*start, *end)]);
            // A tenth of a percent is as much as a chart shows.
            Some(u64::from(machine.share(resource)).div_ceil(1_000) * 100)
        };
        let thousandths = std::iter::once(None).chain(ends.array_windows().map(share)).collect();
        MetricSeries { name: resource.to_string(), source: format!("broker {id}"), thousandths }
    };
    Resource::ALL
        .into_iter()
        .flat_map(|resource| readings.brokers.iter().map(move |broker| series(resource, broker)))
        .collect()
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
