//! How many partitions and clients were stopped over time, in a number of lanes that does not grow with the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::TopicPartition;
use tribunal_results::artifact::{ClientKind, StopLane};

use crate::judge::measure::{Measured, Span};

/// The most lanes of partitions, and of clients.
const LANES_MAX: usize = 20;
/// A shorter time is latency.
const STOP_MIN: Duration = Duration::from_secs(1);

/// The name of a lane, and the stops of each partition or client in it.
type Row = (String, Vec<Vec<Span>>);

pub(super) fn lanes(measured: &Measured, window_ns: u64) -> Vec<StopLane> {
    let mut partitions: BTreeMap<_, Vec<Span>> =
        measured.partitions.keys().map(|name| (name, Vec::new())).collect();
    for outage in measured.outages.iter().filter(|outage| outage.span.length() >= STOP_MIN) {
        partitions.entry(&outage.partition).or_default().push(outage.span);
    }
    stop_lanes(partitions, &measured.client_events, window_ns)
}

/// Those of partitions or topics, and then those of clients. Producers stop with their partitions, so they share one.
#[must_use]
pub fn stop_lanes(
    partitions: BTreeMap<&TopicPartition, Vec<Span>>,
    clients: &[crate::judge::measure::ClientEvents],
    window_ns: u64,
) -> Vec<StopLane> {
    let by_topic = partitions.len() > LANES_MAX;
    let name = |(partition, stops): (&TopicPartition, _)| {
        (if by_topic { partition.topic.to_string() } else { partition.to_string() }, stops)
    };
    let mut clients: Vec<_> = clients.iter().collect();
    clients.sort_by_key(|client| (client.kind, client.name.len(), &client.name));
    let producers: BTreeSet<_> =
        clients.iter().filter(|it| it.kind == ClientKind::Producer).map(|it| &it.name).collect();
    let clients = clients.into_iter().map(|client| match client.kind {
        ClientKind::Producer if producers.len() > 1 => ("producers".to_owned(), client.stops.clone()),
        kind => (kind.named(&[&client.name]), client.stops.clone()),
    });
    let mut topics = rows(partitions.into_iter().map(name));
    // So that t10 follows t9.
    topics.sort_by_key(|(name, _)| name.len() * usize::from(by_topic));
    let all = [topics, rows(clients)].into_iter().flat_map(|rows| at_most(&rows));
    all.map(|row| lane(row, window_ns)).collect()
}

/// Neighbors with the same name share a row.
fn rows(all: impl Iterator<Item = (String, Vec<Span>)>) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    for (name, stops) in all {
        match rows.last_mut().filter(|(last, _)| *last == name) {
            Some((_, members)) => members.push(stops),
            None => rows.push((name, vec![stops])),
        }
    }
    rows
}

fn at_most(rows: &[Row]) -> Vec<Row> {
    let joined = |some: &[Row]| {
        let more = if some.len() > 1 { format!(" +{}", some.len() - 1) } else { String::new() };
        (format!("{}{more}", some[0].0), some.iter().flat_map(|(_, members)| members.clone()).collect())
    };
    rows.chunks(rows.len().div_ceil(LANES_MAX).max(1)).map(joined).collect()
}

fn lane((name, members): Row, window_ns: u64) -> StopLane {
    let mut counts: BTreeMap<u64, u64> = BTreeMap::new();
    for stops in &members {
        let windows = stops
            .iter()
            .flat_map(|stop| stop.start.as_nanos() / window_ns..stop.end.as_nanos().div_ceil(window_ns));
        for window in windows.collect::<BTreeSet<_>>() {
            *counts.entry(window).or_default() += 1;
            counts.entry(window + 1).or_default();
        }
    }
    let mut steps: Vec<(u64, u64)> =
        counts.into_iter().map(|(window, count)| (window * window_ns, count)).collect();
    steps.dedup_by_key(|(_, count)| *count);
    StopLane { name, size: members.len() as u64, steps }
}
