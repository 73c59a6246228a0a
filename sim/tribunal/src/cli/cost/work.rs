//! What one run has to simulate, counted from its plan.

use std::time::Duration;

use tribunal_engine::config::ProducerConfig;
use tribunal_engine::id::TopicName;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::{Client, Commit, OutputPlan, ProducerPlan};

/// The start of a cluster and the end of a run, in virtual seconds.
const BESIDE_LOAD: f64 = 10.0;
/// About the size of a change that a connector writes.
const BYTES_OF_CHANGE: f64 = 500.0;
/// The share of a value that is left of it on a simulated disk, unless it has random bytes.
const KEPT_OF_VALUE: f64 = 0.05;

/// The work of one run, with all its sites.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Work {
    /// The records of producers and connectors, and their copies in other sites.
    pub(super) records: f64,
    /// The records that groups and streams make of them.
    pub(super) results: f64,
    /// The bytes of all records.
    pub(super) bytes: f64,
    /// What simulated disks keep of them. Replicas share it.
    pub(super) kept_bytes: f64,
    /// Batches, once for each replica.
    pub(super) appends: f64,
    /// The requests of producers.
    pub(super) produces: f64,
    /// Records, once for each table that reads them.
    pub(super) deliveries: f64,
    /// The requests of readers that bring batches.
    pub(super) fetches: f64,
    /// The commits of groups after a poll.
    pub(super) commits: f64,
    pub(super) transactions: f64,
    /// How often brokers and controllers wake without any record.
    pub(super) node_wakeups: f64,
    /// The same for the clients that read.
    pub(super) reader_wakeups: f64,
    /// The virtual seconds of all brokers and controllers. Some of their timers have no setting.
    pub(super) node_seconds: f64,
    pub(super) nodes: f64,
    pub(super) partitions: f64,
}

/// What the clients of one table write to a topic.
#[derive(Clone, Copy)]
struct Writes<'a> {
    topic: &'a TopicName,
    config: &'a ProducerConfig,
    clients: f64,
    /// How many keys they use. Without keys a producer fills one partition at a time, as with one.
    keys: f64,
    records: f64,
    /// Of one record.
    bytes: f64,
    kept_bytes: f64,
}

impl Work {
    pub(super) fn of(plan: &Plan) -> Work {
        let mut work = Work::default();
        for site in plan.each_site() {
            for writes in sources(site) {
                let mirrors = plan.sites.mirrors.iter().filter(|mirror| {
                    mirror.flow.is_enabled
                        && mirror.from == site.sites.own
                        && mirror.topics.contains(writes.topic)
                });
                // Each mirror reads everything and writes it again.
                let mirrors = mirrors.count() as f64;
                work.records += writes.records * (1.0 + mirrors);
                work.add(site, writes, mirrors, site.topics.len());
            }
            for producer in &site.producers {
                let Some(transaction) = producer.transaction else { continue };
                let records = f64::from(transaction.records.0).midpoint(f64::from(transaction.records.1));
                work.transactions +=
                    sent_by_each(site, producer) * f64::from(producer.count) / records.max(1.0);
            }
            let seconds = plan.run.duration.as_secs_f64() + BESIDE_LOAD;
            let wakeups = |wait: Duration| seconds / (wait + site.round_trip()).as_secs_f64().max(1e-3);
            for client in site.clients() {
                let each = client.consumer().map_or(0.0, |(config, _)| wakeups(config.fetch_max_wait));
                work.reader_wakeups += each * f64::from(client.count());
            }
            let nodes = f64::from(site.cluster.brokers) + f64::from(site.cluster.controllers);
            // Whoever makes heartbeats rare, to simulate days, lengthens the other waits too.
            work.node_wakeups += nodes * wakeups(site.cluster.config.broker_heartbeat_interval);
            work.node_seconds += nodes * seconds;
            work.nodes += nodes;
            work.partitions += site.topics.iter().map(|topic| f64::from(topic.partitions)).sum::<f64>();
        }
        work
    }

    /// Adds these writes, their readers, and what those write in turn, through at most so many `topics`.
    fn add(&mut self, plan: &Plan, writes: Writes<'_>, mirrors: f64, topics: usize) {
        let topic = plan.topics.iter().find(|topic| topic.name == *writes.topic);
        let (partitions, replicas) =
            topic.map_or((1.0, 1.0), |topic| (f64::from(topic.partitions), f64::from(topic.replication)));
        let (brokers, round_trip) = (f64::from(plan.cluster.brokers), plan.round_trip());
        let used = partitions.min(writes.keys);
        let leaders = used.min(brokers);
        let sent =
            requests(plan, writes.records, writes.clients * leaders, writes.config.linger + round_trip);
        // A request has a batch for each partition of its broker that got a record meanwhile, and a batch has a limit.
        let (each, led) = (writes.records / sent.max(1.0), used / leaders);
        let fitting = (writes.config.batch_size as f64 / writes.bytes.max(1.0)).max(1.0);
        let batches = (sent * led * each / (led + each - 1.0).max(1.0)).max(writes.records / fitting);
        self.produces += sent.max(batches / led) * (1.0 + mirrors);
        self.bytes += writes.records * writes.bytes * (1.0 + mirrors);
        self.kept_bytes += writes.records * writes.kept_bytes * (1.0 + mirrors);
        self.appends += batches * replicas * (1.0 + mirrors);
        self.fetches += batches * mirrors;
        for reader in plan.clients().filter(|client| client.inputs().contains(&writes.topic)) {
            self.deliveries += writes.records;
            let (clients, mut outputs) = (f64::from(reader.count()).max(1.0), Vec::new());
            // Its other topics share its connections.
            let share = 1.0 / reader.inputs().len() as f64;
            self.fetches += requests(plan, batches, partitions.min(clients * brokers * share), round_trip);
            match reader {
                Client::Consumer(consumer) => {
                    let commit = consumer.group.as_ref().map(|group| group.commit);
                    // A member polls again when its commit has been replicated.
                    let polls =
                        requests(plan, batches, clients.min(partitions / share) * share, 2 * round_trip);
                    match commit {
                        Some(Commit::AfterProcessing | Commit::BeforeProcessing) => self.commits += polls,
                        Some(Commit::InTransaction) => self.transactions += polls,
                        Some(Commit::Auto | Commit::AutoAsync | Commit::Never) | None => {}
                    }
                    outputs.extend(consumer.output.iter().map(|output| (&output.topic, &output.config)));
                }
                Client::Stream(stream) if stream.sources.contains(writes.topic) => {
                    let topics = stream.repartitions.iter().chain(stream.sinks.first());
                    outputs.extend(topics.map(|topic| (topic, &stream.producer)));
                }
                _ => {}
            }
            for (topic, config) in outputs.into_iter().filter(|_| topics > 1) {
                let bytes = OutputPlan::VALUE_BYTES as f64;
                self.results += writes.records;
                let results =
                    Writes { topic, config, clients, bytes, kept_bytes: bytes * KEPT_OF_VALUE, ..writes };
                self.add(plan, results, 0.0, topics - 1);
            }
        }
    }
}

/// How many requests carry so many `items` over so many `connections`, if each takes what has come during a `wait`.
fn requests(plan: &Plan, items: f64, connections: f64, wait: Duration) -> f64 {
    let meanwhile = items * wait.div_duration_f64(plan.run.duration) / connections.max(f64::EPSILON);
    items / (1.0 + meanwhile)
}

/// What the producers and connectors of a site write.
fn sources(plan: &Plan) -> impl Iterator<Item = Writes<'_>> {
    let producers = plan.producers.iter().map(move |producer| {
        let value = (producer.value_size.min as f64).midpoint(producer.value_size.max as f64);
        let bytes = value + producer.header_bytes() as f64;
        let random = f64::from(producer.compresses_to.unwrap_or(0)) / 1e6;
        Writes {
            topic: &producer.topic,
            config: &producer.config,
            clients: f64::from(producer.count).max(1.0),
            keys: f64::from(producer.keys.distinct).max(1.0),
            records: sent_by_each(plan, producer) * f64::from(producer.count),
            bytes,
            kept_bytes: bytes * (KEPT_OF_VALUE + random),
        }
    });
    let connectors = plan.clients().filter_map(move |client| {
        let Client::Connector(connector) = client else { return None };
        let (workload, load) = (&connector.workload, plan.run.duration.as_secs_f64());
        let snapshot: f64 = workload.tables.iter().map(|(_, rows)| f64::from(*rows)).sum();
        let rows = f64::from(workload.rows.0).midpoint(f64::from(workload.rows.1));
        Some(Writes {
            topic: connector.topics.first()?,
            config: client.producer()?.0,
            clients: 1.0,
            keys: f64::INFINITY,
            records: snapshot + rows * load / workload.interval.as_secs_f64().max(1e-6),
            bytes: BYTES_OF_CHANGE,
            kept_bytes: BYTES_OF_CHANGE * KEPT_OF_VALUE,
        })
    });
    producers.chain(connectors)
}

/// The records that each client of a producer sends in one run. With an unlimited rate that is about a batch for each partition in
/// every round trip, and a full buffer.
fn sent_by_each(plan: &Plan, producer: &ProducerPlan) -> f64 {
    let load = plan.run.duration;
    let most = producer.mean_rate(load) * load.as_secs_f64();
    if !producer.is_unlimited() {
        return most;
    }
    let partitions =
        plan.topics.iter().find(|topic| topic.name == producer.topic).map_or(1, |topic| topic.partitions);
    let batches = f64::from(partitions) * load.div_duration_f64(plan.round_trip());
    most.min(batches * producer.records_per_batch() + producer.records_per_buffer() as f64)
}
