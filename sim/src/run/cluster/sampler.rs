//! Takes samples of the metrics of all processes, as a monitoring system would. It causes no event.
//!
//! Clients are read at the start of each interval. A broker or a controller can be seen only after a step, so it is read at its first
//! step in the interval, and not at all while it is down or paused.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use tribunal_alerts::Scrapes;
use tribunal_engine::client::MetricsReader;
use tribunal_engine::id::NodeId;
use tribunal_engine::metrics::{
    BrokerMetrics, ConsumerMetrics, ControllerMetrics, ProducerMetrics, Snapshot, TopicMetrics,
};
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::metric::KafkaMetric;

use super::scraper::Scraper;
use crate::evidence::metrics::{self, Samples, Source};
use crate::evidence::view::ClusterView;

/// A longer load has more than a second between two samples.
const SAMPLES_OF_THE_LOAD_MAX: u64 = 600;
/// Recovery may take hours. Sampling ends after so many intervals.
const SAMPLES_MAX: u64 = 2_000;

type Totals = Vec<(KafkaMetric, u64)>;
type Others = [(KafkaMetric, Option<f64>); 3];

/// One life of a client.
#[derive(Debug)]
struct Client<M> {
    table: Source,
    /// `None` once it has ended.
    reader: Option<MetricsReader<M>>,
    /// As they were read last.
    totals: Totals,
}

impl<M> Client<M> {
    fn new(table: &str, reader: MetricsReader<M>) -> Client<M> {
        Client { table: Source::Table(table.to_owned()), reader: Some(reader), totals: Vec::new() }
    }
}

/// Shared by all who report metrics.
#[derive(Debug)]
pub(in crate::run) struct Sampler {
    interval: u64,
    samples: RefCell<Samples>,
    /// When clients are read next, in nanoseconds.
    next: Cell<u64>,
    producers: RefCell<Vec<Client<ProducerMetrics>>>,
    consumers: RefCell<Vec<Client<ConsumerMetrics>>>,
    /// The last sample that each node has reported. A process that restarts within an interval must not count twice.
    reported: RefCell<BTreeMap<Source, usize>>,
    /// There if alerts are to be evaluated.
    scraper: RefCell<Option<Scraper>>,
}

impl Sampler {
    /// For a load of this duration.
    pub(super) fn new(load: Duration) -> Sampler {
        let interval = Duration::from_secs(load.as_secs().div_ceil(SAMPLES_OF_THE_LOAD_MAX).max(1));
        Sampler {
            interval: u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX),
            samples: RefCell::new(Samples { interval, ..Samples::default() }),
            next: Cell::new(0),
            producers: RefCell::default(),
            consumers: RefCell::default(),
            reported: RefCell::default(),
            scraper: RefCell::default(),
        }
    }

    /// Also scrapes the nodes, into this.
    pub(in crate::run) fn scrape_into(&self, scrapes: Scrapes) {
        self.scraper.replace(Some(Scraper::new(scrapes)));
    }

    /// Takes the scrapes out.
    pub(in crate::run) fn scrapes(&self) -> Scrapes {
        self.scraper.take().unwrap_or_default().scrapes
    }

    /// Keeps what a node would answer to a scrape, if anybody scrapes.
    pub(super) fn publish(&self, snapshot: impl FnOnce() -> Snapshot) {
        if let Some(scraper) = &mut *self.scraper.borrow_mut() {
            scraper.publish(snapshot());
        }
    }

    pub(in crate::run) fn watch_producer(&self, table: &str, reader: MetricsReader<ProducerMetrics>) {
        self.producers.borrow_mut().push(Client::new(table, reader));
    }

    pub(in crate::run) fn watch_consumer(&self, table: &str, reader: MetricsReader<ConsumerMetrics>) {
        self.consumers.borrow_mut().push(Client::new(table, reader));
    }

    /// The number of the interval, if a sample is due. `next` is when that is, and moves on.
    #[inline]
    pub(super) fn due(&self, now: Instant, next: &Cell<u64>) -> Option<usize> {
        if now.as_nanos() < next.get() {
            return None;
        }
        let index = now.as_nanos() / self.interval;
        next.set(if index + 1 < SAMPLES_MAX { (index + 1).saturating_mul(self.interval) } else { u64::MAX });
        usize::try_from(index).ok().filter(|_| index < SAMPLES_MAX)
    }

    /// When clients are to be read next.
    pub(super) fn next(&self) -> Instant {
        Instant::from_nanos(self.next.get())
    }

    /// Reads the clients and the lag of groups, if that is due.
    pub(super) fn read_clients(&self, now: Instant, view: &ClusterView) {
        let Some(index) = self.due(now, &self.next) else { return };
        if let Some(scraper) = &mut *self.scraper.borrow_mut() {
            scraper.scrape(now.as_nanos(), self.interval, view);
        }
        self.read_all(index, &mut self.producers.borrow_mut(), |read| {
            let totals = [
                (KafkaMetric::RecordSendTotal, read.record_send.total),
                (KafkaMetric::RecordErrorTotal, read.record_error.total),
            ];
            let others = [
                (KafkaMetric::RecordSendRate, Some(read.record_send.rate)),
                (KafkaMetric::RecordErrorRate, Some(read.record_error.rate)),
                (KafkaMetric::RequestLatencyAvg, read.request_latency_avg),
            ];
            (totals.into(), others)
        });
        self.read_all(index, &mut self.consumers.borrow_mut(), |read| {
            let others = [
                (KafkaMetric::RecordsConsumedRate, Some(read.records_consumed.rate)),
                (KafkaMetric::RecordsLag, read.records_lag.values().max().map(|lag| *lag as f64)),
                (KafkaMetric::CommitLatencyAvg, read.commit_latency_avg),
            ];
            (vec![(KafkaMetric::RecordsConsumedTotal, read.records_consumed.total)], others)
        });
        for group in view.groups.values().filter(|group| !group.table.is_empty()) {
            let lag = (KafkaMetric::GroupLag, Some(group.lag_now() as f64));
            self.add(&Source::Table(group.table.clone()), index, &[lag]);
        }
    }

    /// Reads the clients of one kind. One that has ended still counts with its last totals. The sample after its end is left out:
    /// at the end of the load, clients end within moments of each other, and that sample would have only some of them.
    fn read_all<M>(&self, index: usize, clients: &mut [Client<M>], values: fn(&M) -> (Totals, Others)) {
        let (mut running, mut has_ended) = (Vec::new(), false);
        for client in clients.iter_mut() {
            let Some(reader) = &client.reader else { continue };
            match reader.read().as_ref().map(values) {
                Some((totals, others)) => {
                    client.totals = totals;
                    running.push((client.table.clone(), others));
                }
                None => (client.reader, has_ended) = (None, true),
            }
        }
        if has_ended || running.is_empty() {
            return;
        }
        running.iter().for_each(|(table, others)| self.add(table, index, others));
        for client in &*clients {
            client.totals.iter().for_each(|(metric, total)| {
                self.add(&client.table, index, &[(*metric, Some(*total as f64))]);
            });
        }
    }

    pub(super) fn take_broker(&self, node: NodeId, index: usize, read: &BrokerMetrics) {
        let sum =
            |pick: fn(&TopicMetrics) -> f64| read.topics.values().fold(0.0, |sum, topic| sum + pick(topic));
        let values = [
            (KafkaMetric::BytesInPerSec, sum(|topic| topic.bytes_in.rate)),
            (KafkaMetric::BytesOutPerSec, sum(|topic| topic.bytes_out.rate)),
            (KafkaMetric::BytesInTotal, sum(|topic| topic.bytes_in.total as f64)),
            (KafkaMetric::BytesOutTotal, sum(|topic| topic.bytes_out.total as f64)),
            (KafkaMetric::UnderReplicatedPartitions, read.under_replicated_partitions as f64),
            (KafkaMetric::UnderMinIsrPartitions, read.under_min_isr_partitions as f64),
            (KafkaMetric::IsrShrinks, read.isr_shrinks.total as f64),
        ];
        self.add_once(&Source::Broker(node), index, &values.map(|(metric, value)| (metric, Some(value))));
    }

    pub(super) fn take_controller(&self, node: NodeId, index: usize, read: ControllerMetrics) {
        let values = [
            (KafkaMetric::OfflinePartitions, Some(read.offline_partitions as f64)),
            (KafkaMetric::ActiveControllers, Some(read.is_active.into())),
        ];
        self.add_once(&Source::Controller(node), index, &values);
    }

    fn add_once(&self, source: &Source, index: usize, values: &[(KafkaMetric, Option<f64>)]) {
        if self.reported.borrow_mut().insert(source.clone(), index) != Some(index) {
            self.add(source, index, values);
        }
    }

    fn add(&self, source: &Source, index: usize, values: &[(KafkaMetric, Option<f64>)]) {
        let samples = &mut *self.samples.borrow_mut();
        let all = samples.sources.entry(source.clone()).or_default();
        for (metric, value) in values.iter().filter_map(|(metric, value)| Some((*metric, (*value)?))) {
            metrics::add(all.entry(metric).or_default(), metric, index, value);
        }
    }

    /// The readings of the machines.
    pub(super) fn usage(&self) -> std::cell::RefMut<'_, crate::evidence::usage::Readings> {
        std::cell::RefMut::map(self.samples.borrow_mut(), |samples| &mut samples.usage)
    }

    /// Takes the samples out.
    pub(in crate::run) fn finish(&self) -> Samples {
        self.samples.take()
    }
}
