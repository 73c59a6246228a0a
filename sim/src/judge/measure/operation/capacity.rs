//! What limits the copying of new replicas, and how much of each limit the load takes.
//!
//! A new replica has to copy its backlog, and the inflow of its partition. So a limit lets its replicas catch up at its rate less all the
//! inflow that passes it. For a throttle that includes what replicas in sync fetch: Kafka counts those bytes, and delays only the others.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use tribunal_engine::config::Scope;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::{Duration, Instant};
use tribunal_runtime::NetworkSettings;
use tribunal_scenario::plan::socket_buffer;

use super::Firing;
use crate::evidence::operation::{Side, Transfer};

/// A shorter time says little about a rate.
const INFLOW_MIN: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Limit {
    Throttle(Side, NodeId),
    /// What a broker can send.
    Network(NodeId),
    Disk(NodeId),
    /// What a broker can receive with its cores.
    Processor(NodeId),
    /// The fetches of a follower, the second, from a leader.
    Connection(NodeId, NodeId),
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Limit::Throttle(Side::Leader, id) => write!(f, "the leader throttle of broker {id}"),
            Limit::Throttle(Side::Follower, id) => write!(f, "the follower throttle of broker {id}"),
            Limit::Network(id) => write!(f, "the network of broker {id}"),
            Limit::Disk(id) => write!(f, "the disk of broker {id}"),
            Limit::Processor(id) => write!(f, "the processor of broker {id}"),
            Limit::Connection(from, to) => {
                write!(f, "the bytes per round trip from broker {from} to broker {to}")
            }
        }
    }
}

/// A limit and what passes it. Rates are in bytes per second.
#[derive(Default)]
pub(super) struct Usage {
    pub(super) rate: f64,
    /// The inflow of each partition, once for each time that it passes.
    pub(super) load: f64,
    /// The same, once for each partition.
    pub(super) inflow: f64,
    /// Indexes into [`Transfer::copies`].
    pub(super) copies: Vec<usize>,
    /// The bytes that other reassignments copy through it meanwhile.
    pub(super) of_others: f64,
}

pub(super) struct Capacity<'a> {
    /// The limits that new replicas pass.
    pub(super) limits: BTreeMap<Limit, Usage>,
    pub(super) inflows: BTreeMap<&'a TopicPartition, f64>,
}

impl<'a> Capacity<'a> {
    /// With the load from `since`, or from its last change, to its end.
    pub(super) fn of(firing: Firing<'_>, transfer: &'a Transfer, since: Instant) -> Capacity<'a> {
        let mut new: BTreeMap<&TopicPartition, Vec<(NodeId, Option<usize>)>> = BTreeMap::new();
        for (index, copy) in transfer.copies.iter().enumerate() {
            new.entry(&copy.partition).or_default().push((copy.broker, Some(index)));
        }
        let (mut limits, mut inflows) = (BTreeMap::<Limit, Usage>::new(), BTreeMap::new());
        for (name, source) in &transfer.sources {
            let inflow = offsets_per_second(firing, name, since) * source.bytes_per_thousand as f64 / 1e3;
            inflows.insert(name, inflow);
            let leader = source.leader;
            let throttle =
                |side, id| transfer.throttles.covers(side, name, id).then_some(Limit::Throttle(side, id));
            let readers = firing.plan.clients().filter(|client| client.inputs().contains(&&name.topic));
            let mut passes: Vec<_> = readers.map(|_| (Limit::Network(leader), None)).collect();
            passes.extend([(Limit::Disk(leader), None), (Limit::Processor(leader), None)]);
            let old = source.replicas.iter().filter(|id| **id != leader).map(|id| (*id, None));
            for (follower, copy) in old.chain(new.get(name).into_iter().flatten().copied()) {
                let path = [
                    Limit::Network(leader),
                    Limit::Connection(leader, follower),
                    Limit::Disk(follower),
                    Limit::Processor(follower),
                ];
                let throttles =
                    throttle(Side::Leader, leader).into_iter().chain(throttle(Side::Follower, follower));
                // Old data is not in the leader's page cache.
                let read = copy.map(|_| Limit::Disk(leader));
                passes.extend(path.into_iter().chain(throttles).chain(read).map(|limit| (limit, copy)));
            }
            passes.sort_unstable();
            for alike in passes.chunk_by(|one, next| one.0 == next.0) {
                let usage = limits.entry(alike[0].0).or_default();
                usage.inflow += inflow;
                usage.load += inflow * alike.len() as f64;
                usage.copies.extend(alike.iter().filter_map(|(_, copy)| *copy));
            }
        }
        let cluster = &firing.plan.cluster;
        limits.retain(|limit, usage| {
            usage.rate = match *limit {
                Limit::Throttle(side, id) => {
                    transfer.throttles.rate(side, id).map_or(f64::INFINITY, |it| it as f64)
                }
                Limit::Network(_) => cluster.network.bandwidth as f64,
                Limit::Disk(_) => cluster.disk.bandwidth as f64,
                Limit::Processor(_) => {
                    // The responses of one leader use one core at a time.
                    let sources =
                        usage.copies.iter().map(|copy| &transfer.sources[&transfer.copies[*copy].partition]);
                    let leaders: BTreeSet<NodeId> = sources.map(|source| source.leader).collect();
                    let cores = leaders.len().min(cluster.cpu.cores.into()) as f64;
                    cores * 1024e9 / cluster.cpu.nanos_per_kib as f64
                }
                Limit::Connection(from, to) => of_connection(firing, (from, to), usage.copies.len()),
            };
            usage.rate.is_finite() && !usage.copies.is_empty()
        });
        Capacity { limits, inflows }
    }
}

fn offsets_per_second(Firing { plan, run, .. }: Firing<'_>, name: &TopicPartition, since: Instant) -> f64 {
    let (start, end) = (run.load().0, run.load().0.after(plan.run.duration));
    let before_the_end = |time| start.after(plan.run.duration.saturating_sub(time));
    let steady = start.after(plan.steady_from()).min(before_the_end(Duration::from_secs(1)));
    let since = since.min(before_the_end(INFLOW_MIN)).max(steady);
    let appends = run.view.partitions.get(name).map_or(&[][..], |partition| &partition.appends);
    let written =
        |at| appends.iter().take_while(|it| it.at <= at).map(|it| it.batch.last.0 + 1).max().unwrap_or(0);
    (written(end) - written(since)) as f64 / end.since(since).as_secs_f64()
}

/// A follower has one fetch under way. Its response takes a round trip for each window of the sockets.
fn of_connection(firing: Firing<'_>, (from, to): (NodeId, NodeId), partitions: usize) -> f64 {
    let cluster = &firing.plan.cluster;
    let within = cluster.racks.as_ref().filter(|_| cluster.rack_of(from) == cluster.rack_of(to));
    let round_trip =
        2.0 * within.map_or(cluster.network.latency, |racks| racks.latency).at(0.5).as_secs_f64();
    let buffers = ["socket.send.buffer.bytes", "replica.socket.receive.buffer.bytes"].map(|name| {
        socket_buffer(Scope::Broker, &cluster.properties, name)
            .unwrap_or(NetworkSettings::default().window_bytes)
    });
    let window = buffers[0].min(buffers[1]) as f64;
    let fetch = (f64::from(cluster.config.replica_fetch_max_bytes) * partitions as f64)
        .min(f64::from(cluster.config.replica_fetch_response_max_bytes))
        .max(1.0);
    fetch / ((fetch / window).ceil() * round_trip + fetch / cluster.network.bandwidth as f64)
}
