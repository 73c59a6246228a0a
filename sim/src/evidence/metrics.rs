//! The samples of Kafka's metrics that were taken during a run.

use std::collections::BTreeMap;

use tribunal_engine::id::NodeId;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::metric::KafkaMetric;

/// Who reports a metric.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Source {
    /// A broker.
    Broker(NodeId),
    /// A controller.
    Controller(NodeId),
    /// The clients of a table together, or its group.
    Table(String),
}

/// A value for each interval from the start of the run; `None` where nobody reported one.
pub type Series = Vec<Option<f64>>;

/// All samples of a run.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Samples {
    /// The time between two samples.
    pub interval: Duration,
    /// The series of each source.
    pub sources: BTreeMap<Source, BTreeMap<KafkaMetric, Series>>,
    /// The use of machines, which no metric of Kafka has.
    pub usage: super::usage::Readings,
}

impl Samples {
    /// The series of a metric, by source.
    pub fn of(&self, metric: KafkaMetric) -> impl Iterator<Item = (&Source, &Series)> {
        self.sources.iter().filter_map(move |(source, all)| Some((source, all.get(&metric)?)))
    }

    /// A metric over all its sources.
    #[must_use]
    pub fn combined(&self, metric: KafkaMetric) -> Series {
        let mut combined = Series::new();
        for (_, series) in self.of(metric) {
            let values = series.iter().enumerate().filter_map(|(index, value)| Some((index, (*value)?)));
            values.for_each(|(index, value)| add(&mut combined, metric, index, value));
        }
        combined
    }

    /// Its values that were sampled at this time or later.
    pub fn since(&self, metric: KafkaMetric, from: Instant) -> impl Iterator<Item = f64> {
        let skipped = from.since(Instant::START).as_nanos().div_ceil(self.interval.as_nanos().max(1));
        self.combined(metric).into_iter().skip(usize::try_from(skipped).unwrap_or(usize::MAX)).flatten()
    }
}

/// Adds what one process reports to a sample.
pub(crate) fn add(series: &mut Series, metric: KafkaMetric, index: usize, value: f64) {
    if series.len() <= index {
        series.resize(index + 1, None);
    }
    series[index] = Some(series[index].map_or(value, |known| metric.combined(known, value)));
}
