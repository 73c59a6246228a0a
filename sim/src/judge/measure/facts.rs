//! What a finished run says to expectations.

use std::time::Duration;

use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_results::resources::Resource;
use tribunal_scenario::Guarantee;
use tribunal_scenario::expr::{Facts, MaxOf, Metric, Quantity, Value, Window};
use tribunal_scenario::metric::KafkaMetric;

use super::{GroupFigures, Latencies, Measured, Throughput, resources};
use crate::evidence::view::{ClusterEventKind, GroupView, PartitionView};
use crate::run::RunOutcome;

/// A run and its figures, as facts.
#[derive(Clone, Copy, Debug)]
pub struct RunFacts<'a> {
    /// The run.
    pub run: &'a RunOutcome,
    /// Its figures.
    pub measured: &'a Measured,
}

impl RunFacts<'_> {
    /// With sites, the facts of each one alone.
    pub(super) fn each_site(&self) -> impl Iterator<Item = RunFacts<'_>> {
        self.run.each_site().zip(&self.measured.sites).map(|(run, measured)| RunFacts { run, measured })
    }

    /// The value of a quantity that the joined figures do not have: it is that of the site that has its subject.
    fn of_sites(&self, quantity: &Quantity, window: Option<&Window>) -> Option<Value> {
        let across = &self.measured.across;
        let mut values = self.each_site().filter_map(|site| site.value(quantity, window));
        let inner = if let Quantity::Max(MaxOf::Quantity(inner)) = quantity { inner } else { quantity };
        match (quantity, inner, window) {
            (_, Quantity::Violations(guarantee), _) => {
                let with_sites = across.lost.iter().filter(|_| *guarantee == Guarantee::NoAckedRecordLost);
                Value::sum(values.chain(with_sites.map(|(.., records)| Value::Count(*records))))
            }
            (_, Quantity::SnapshotsLoaded | Quantity::CrossRackBytes, _) => Value::sum(values),
            (_, Quantity::Repeated(table), _) if across.repeated.contains_key(table) => {
                across.repeated.get(table).copied().map(Value::Count)
            }
            (Quantity::Max(_), Quantity::Unmirrored(topic), _) => {
                Some(Value::Count(across.unmirrored.get(topic)?.1))
            }
            (.., Some(Window::Of(table))) if quantity.metric() == Some(Metric::Produce) => {
                let own = self.each_site().filter(|site| site.measured.throughput.contains_key(table));
                own.filter_map(|site| site.value(quantity, window))
                    .reduce(|one, other| if other > one { other } else { one })
            }
            _ if quantity.partition().is_some()
                || quantity.group().is_some()
                || quantity.connector().is_some() =>
            {
                values.next()
            }
            _ => None,
        }
    }

    fn partition(&self, name: &TopicPartition) -> Option<&PartitionView> {
        self.run.view.partitions.get(name)
    }

    fn group(&self, table: &str) -> Option<&GroupFigures> {
        self.measured.groups.get(table)
    }

    /// A figure of a latency. Of several consumers the slowest counts, however few its records are.
    fn latency(&self, quantity: &Quantity, metric: Metric, window: Option<&Window>) -> Option<Value> {
        let figure = |all: &Latencies| all.figure(quantity);
        let of_readers = &self.measured.end_to_end;
        let time = match (metric, window) {
            (Metric::Produce, _) => figure(self.measured.latency.within(window)?),
            (Metric::EndToEnd, Some(Window::Of(consumer))) => figure(of_readers.get(consumer)?),
            (Metric::EndToEnd, _) => of_readers.values().filter_map(figure).max(),
        };
        time.map(Value::Duration)
    }

    /// The sum over the producers that a window is about.
    fn throughput(&self, window: Option<&Window>, rate: fn(&Throughput) -> u64) -> Option<Value> {
        let meant = self.measured.throughput.iter().filter(|(table, _)| is_about(window, table));
        meant.map(|(_, one)| rate(one)).reduce(u64::saturating_add).map(Value::Count)
    }

    /// Without end if a backlog was never gone, and `None` if the group had nothing to read.
    fn catch_up(&self, table: &str) -> Option<Duration> {
        let group = self.group(table).filter(|group| group.max_lag.is_some())?;
        Some(group.backlog.unwrap_or_default().time())
    }

    /// Without end for an operation that cannot finish.
    fn duration(&self, fault: &str) -> Option<Duration> {
        let Some(operation) = self.measured.impact.operations.get(fault) else {
            let own = self.run.faults.iter().filter(|it| it.name == fault && self.run.abandoned.is_none());
            return own.filter_map(|it| super::active(it, self.measured.end)).map(|it| it.length()).max();
        };
        Some(operation.time_under_load().map_or(Duration::MAX, Duration::from_nanos))
    }

    /// `None` if nobody wrote to the partition or wanted to.
    fn unavailable(&self, name: &TopicPartition) -> Option<Duration> {
        let longest = self.measured.partitions.get(name)?.longest.map(|span| span.length());
        let mut acked = self.run.history.measured_sends().filter_map(|(_, send)| send.acknowledged());
        longest.or_else(|| acked.any(|(partition, _)| partition == name).then_some(Duration::ZERO))
    }

    /// The sample of a metric that `choose` prefers, from the start of the load on. Counts and rates are rounded.
    fn sampled(&self, metric: KafkaMetric, choose: fn(f64, f64) -> f64) -> Option<Value> {
        let value = self.run.metrics.since(metric, self.measured.load.start).reduce(choose)?;
        Some(match metric.is_latency() {
            true => Value::Duration(Duration::from_secs_f64(value / 1000.0)),
            false => Value::Count(value.round() as u64),
        })
    }

    /// The largest value a quantity had. Most only grow; an ISR is looked up in the happenings.
    fn largest(&self, quantity: &Quantity) -> Option<Value> {
        match quantity {
            Quantity::Isr(name) => {
                let sizes = self.run.view.cluster_events.iter().filter_map(|cluster_event| {
                    match &cluster_event.what {
                        ClusterEventKind::Event(
                            Event::LeaderElected { partition, isr, .. }
                            | Event::IsrChanged { partition, isr, .. },
                        ) if partition == name => Some(isr.len() as u64),
                        _ => None,
                    }
                });
                sizes.max().map(Value::Count)
            }
            Quantity::Unreplicated(name) => {
                let most = self.partition(name)?.most_unreplicated?;
                Some(Value::Count(u64::try_from(most).unwrap_or(0)))
            }
            Quantity::Lag(table) => self.group(table)?.max_lag.map(|(records, _)| Value::Count(records)),
            Quantity::Unstored(name) => Some(Value::Count(self.connector(name)?.unstored_max)),
            Quantity::WalHeld(name) => Some(Value::Count(self.connector(name)?.wal_held_max)),
            Quantity::Members(table) => self.run.view.group_of(table).map(most_members),
            Quantity::Sampled(metric) => self.sampled(*metric, f64::max),
            _ => self.value(quantity, None),
        }
    }
}

/// Whether a quantity with this window is about the clients of a table.
pub(super) fn is_about(window: Option<&Window>, table: &str) -> bool {
    !matches!(window, Some(Window::Of(name)) if name != table)
}

/// The most members a group had at a time.
fn most_members(group: &GroupView) -> Value {
    let arrivals = group.arrivals.iter().map(|arrival| (arrival.at, 1_i64));
    let departures = group.departures.iter().map(|departure| (departure.at, -1));
    let mut changes: Vec<(Instant, i64)> = arrivals.chain(departures).collect();
    changes.sort_unstable();
    let sizes = changes.iter().scan(0, |members, (_, change)| {
        *members += change;
        Some(*members)
    });
    Value::Count(sizes.max().and_then(|most| u64::try_from(most).ok()).unwrap_or(0))
}

impl Facts for RunFacts<'_> {
    fn value(&self, quantity: &Quantity, window: Option<&Window>) -> Option<Value> {
        if !self.measured.sites.is_empty()
            && let Some(value) = self.of_sites(quantity, window)
        {
            return Some(value);
        }
        let count = |value: i64| Value::Count(u64::try_from(value).unwrap_or(0));
        let Measured { counts, .. } = self.measured;
        match quantity {
            Quantity::Time => Some(Value::Duration(self.measured.end.since(self.measured.load.start))),
            Quantity::Sent => Some(Value::Count(counts.sent)),
            Quantity::Acked => Some(Value::Count(counts.acked)),
            Quantity::Failed => Some(Value::Count(counts.failed + counts.unknown)),
            Quantity::Consumed => Some(Value::Count(counts.consumed)),
            Quantity::Isr(name) => {
                let committed = self.partition(name)?.committed.as_ref()?;
                Some(Value::Count(committed.isr.len() as u64))
            }
            Quantity::Unreplicated(name) => self.partition(name)?.unreplicated().map(count),
            Quantity::Truncated(name) => Some(count(self.partition(name)?.truncated())),
            Quantity::Epoch(name) => {
                Some(count(i64::from(self.partition(name)?.committed.as_ref()?.epoch.0)))
            }
            Quantity::SnapshotsLoaded => Some(Value::Count(self.run.view.snapshots_loaded() as u64)),
            Quantity::Lag(table) => self.group(table)?.lag_at_end.map(Value::Count),
            Quantity::CatchUp(table) => self.catch_up(table).map(Value::Duration),
            Quantity::RecordsPerSecond => self.throughput(window, Throughput::records_per_second),
            Quantity::BytesPerSecond => self.throughput(window, Throughput::bytes_per_second),
            Quantity::Members(table) => {
                Some(Value::Count(self.run.view.group_of(table)?.members.len() as u64))
            }
            Quantity::Rebalances(table) => Some(Value::Count(self.group(table)?.rebalances)),
            Quantity::StoppedTime(table) => self.group(table)?.stopped_share().map(Value::Share),
            Quantity::RebalanceDuration(table) => self.group(table)?.longest_rebalance.map(Value::Duration),
            Quantity::Repeated(table) => Some(Value::Count(self.group(table)?.repeated)),
            Quantity::Results(name) => Some(Value::Count(self.stream(name)?.results)),
            Quantity::Late(name) => Some(Value::Count(self.stream(name)?.late)),
            Quantity::ResultDelay(name) => self.stream(name)?.delay.max().map(Value::Duration),
            Quantity::Captured(name) => Some(Value::Count(self.connector(name)?.captured)),
            Quantity::Duplicates(name) => Some(Value::Count(self.connector(name)?.duplicates)),
            Quantity::Unstored(name) => Some(Value::Count(self.capture(name)?.unstored())),
            Quantity::WalHeld(name) => Some(Value::Count(self.capture(name)?.wal_held)),
            Quantity::Unmirrored(topic) => Some(Value::Count(self.measured.across.unmirrored.get(topic)?.0)),
            Quantity::RepeatedAfter(_)
            | Quantity::Unprocessed(_)
            | Quantity::Reordered(_)
            | Quantity::Diverged(_) => self.measured.across.count(quantity).map(Value::Count),
            Quantity::Rpo(fault) => Some(Value::Count(self.measured.across.rpo.get(fault)?.0)),
            Quantity::RpoTime(fault) => Some(Value::Duration(self.measured.across.rpo.get(fault)?.1)),
            Quantity::Rto(fault) => self.measured.rto(fault).map(Value::Duration),
            Quantity::Duration(fault) => self.duration(fault).map(Value::Duration),
            Quantity::Moved(fault) => {
                let operation = self.measured.impact.operations.get(fault)?;
                operation
                    .moved_bytes
                    .map(|bytes| Value::Count(operation.extrapolated_bytes().unwrap_or(bytes)))
            }
            Quantity::Unavailable(name) => self.unavailable(name).map(Value::Duration),
            Quantity::Sampled(metric) => self.sampled(*metric, |_, later| later),
            Quantity::Lost => self.measured.lost.map(Value::Count),
            Quantity::CrossRackBytes => self.run.between_racks.map(|traffic| Value::Count(traffic.total())),
            Quantity::ProcessorUse => resources::value(&self.measured.resources, Resource::Processor, window),
            Quantity::DiskUse => resources::value(&self.measured.resources, Resource::Disk, window),
            Quantity::NetworkUse => resources::value(&self.measured.resources, Resource::Network, window),
            Quantity::LostBy(fault) => self.measured.lost_by_fault.get(fault).copied().map(Value::Count),
            Quantity::Slow => self.measured.alarms.as_ref().map(|alarms| Value::Count(alarms.len() as u64)),
            Quantity::BrokenInvariants => {
                self.measured.breaches.as_ref().map(|all| Value::Count(all.len() as u64))
            }
            Quantity::WriteStall => {
                self.measured.write_stall.as_ref().map(|stall| Value::Duration(stall.length))
            }
            Quantity::LostWindow => self.measured.lost_window.map(Value::Duration),
            Quantity::Percentile(_, metric) | Quantity::Max(MaxOf::Metric(metric)) => {
                self.latency(quantity, *metric, window)
            }
            Quantity::Max(MaxOf::Quantity(quantity)) => self.largest(quantity),
            Quantity::Violations(guarantee) => {
                let finding = self.run.finding(*guarantee).filter(|finding| finding.checked > 0)?;
                Some(Value::Count(finding.violated()))
            }
        }
    }
}
