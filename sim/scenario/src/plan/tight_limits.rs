//! Timeouts and sizes that leave too little room for what a cluster does in its ordinary work.
//!
//! Kafka accepts them, and may then get nowhere. `tribunal check` warns of them, they allow what they hold up, and advice tries
//! their defaults first. What a step needs is counted generously, in round trips that nine of ten messages keep to: a value that is
//! listed may still work, one that is not listed allows nothing. How large batches get is not known before a run: there the run has
//! to show that the limit was [`Reached`].

use std::time::Duration;

use tribunal_engine::config::librdkafka::{SOCKET_TIMEOUT, ack_timeout, socket_timeout};
use tribunal_engine::config::{GroupProtocol, ProducerConfig, Properties};
use tribunal_engine::message::Acks;

use super::{ConsumerPlan, OutputPlan, Plan, ProducerPlan, Writer};

/// What brokers and clients may work on one request besides waiting for the network.
const WORK: Duration = Duration::from_millis(10);

/// Round trips of a write that waits for replicas: the request, and the fetch that copies it, which may have just returned.
const REPLICATED: u32 = 3;
/// The same in a transaction: before, the leader asks the coordinator, which writes to its own log. Both may have to connect.
const IN_TRANSACTION: u32 = 8;

/// The least `segment.bytes` of a topic. Brokers start with less for their own topics, and then cannot create them.
const SEGMENT_BYTES_MIN: u64 = 1 << 20;
/// What a request or a group's record has for each partition at most.
const PARTITION_BYTES: u64 = 100;
/// What they have besides, and what a group's record has for each member.
const HEAD_BYTES: u64 = 512;

/// What a record has besides its value at most, in a batch of its own.
pub const RECORD_BYTES: u64 = 100;
/// With a larger `flush.messages` few writes wait for a sync.
const OFTEN_FLUSHED: i64 = 10;

/// When a limit is reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reached {
    /// Whenever the step is taken.
    Always,
    /// By a batch of more than so many bytes in a topic that the table reads.
    ByBatch(u64),
    /// If more than so many bytes wait in one client of the table.
    ByBacklog(u64),
    /// It is only warned of: what it does shows in the run, and other rules judge that.
    Elsewhere,
}

/// Whose setting it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Owner {
    /// Of the cluster.
    Brokers,
    /// Of the table that it stops.
    Consumer,
    /// The same; a group may have one, too.
    Producer,
}

/// What a limit may hold up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stops<'a> {
    /// Replication or the controllers, and with them everybody.
    Cluster,
    /// The clients of one table of the scenario.
    Table(&'a str),
}

/// A setting that ordinary work may exceed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TightLimit<'a> {
    /// The name of the setting.
    pub name: &'static str,
    /// Its value.
    pub value: u128,
    pub(crate) owner: Owner,
    /// What it may hold up.
    pub stops: Stops<'a>,
    /// How a run shows that it was exceeded.
    pub reached: Reached,
    /// What needs more: `a fetch may have 10712 bytes`.
    pub why: String,
}

impl TightLimit<'_> {
    /// `request.timeout.ms=50`
    pub(crate) fn setting(&self) -> String {
        format!("{}={}", self.name, self.value)
    }

    fn judged_elsewhere(self) -> Self {
        TightLimit { reached: Reached::Elsewhere, ..self }
    }
}

/// Makes the limits of one owner that stop the same clients.
#[derive(Clone, Copy)]
struct Limits<'a> {
    owner: Owner,
    stops: Stops<'a>,
}

impl<'a> Limits<'a> {
    fn of_brokers(stops: Stops<'a>) -> Limits<'a> {
        Limits { owner: Owner::Brokers, stops }
    }

    fn of_table(owner: Owner, name: &'a str) -> Limits<'a> {
        Limits { owner, stops: Stops::Table(name) }
    }

    fn time(
        self,
        name: &'static str,
        value: Duration,
        what: &str,
        needs: Duration,
    ) -> Option<TightLimit<'a>> {
        let millis = needs.as_micros().div_ceil(1_000);
        let why = || format!("{what} may take {millis} ms with this network and these disks");
        (value < needs).then(|| self.limit(name, value.as_millis(), why()))
    }

    fn size(self, name: &'static str, value: usize, what: &str, needs: u64) -> Option<TightLimit<'a>> {
        let why = || format!("{what} may need {needs} bytes");
        ((value as u64) < needs).then(|| self.limit(name, value as u128, why()))
    }

    fn segment(self, name: &'static str, value: i32, topic: &str) -> Option<TightLimit<'a>> {
        let value = u64::try_from(value).unwrap_or(0);
        let why = || format!("{topic} cannot be created with segments below {SEGMENT_BYTES_MIN} bytes");
        (value < SEGMENT_BYTES_MIN).then(|| self.limit(name, value.into(), why()))
    }

    fn limit(self, name: &'static str, value: u128, why: String) -> TightLimit<'a> {
        TightLimit { name, value, owner: self.owner, stops: self.stops, reached: Reached::Always, why }
    }
}

impl Plan {
    /// Every setting of the plan that may be too small.
    pub fn tight_limits(&self) -> Vec<TightLimit<'_>> {
        let readers = self.consumers.iter();
        let of_readers =
            readers.flat_map(|table| self.of_reader(table).into_iter().chain(self.of_group(table)));
        let of_writers =
            self.writers_with_properties().flat_map(|(writer, given)| self.of_writer(&writer, given));
        self.of_controllers()
            .into_iter()
            .chain(self.of_replication())
            .chain(of_readers)
            .chain(of_writers)
            .flatten()
            .collect()
    }

    /// Whether the session of a broker may end before its next heartbeat is heard.
    pub fn sessions_may_be_too_short(&self) -> bool {
        self.cluster.config.broker_session_timeout < self.between_heartbeats()
    }

    /// The longest time between two heartbeats of a broker: the answer that unfences it waits for the controllers' log.
    fn between_heartbeats(&self) -> Duration {
        self.cluster.config.broker_heartbeat_interval + self.decision()
    }

    /// How long a request takes for which the controllers write to their log.
    fn decision(&self) -> Duration {
        let round_trips = if self.cluster.controllers > 1 { REPLICATED } else { 1 };
        self.takes(round_trips) + self.cluster.config.quorum.append_linger
    }

    /// The round trip that nine of ten messages keep to.
    pub fn round_trip(&self) -> Duration {
        self.cluster.slowest_latency().at(0.9) * 2
    }

    /// How long a write takes that needs so many round trips, with a sync in each if logs are synced.
    fn stores(&self, round_trips: u32) -> Duration {
        let configs = self.topics.iter().map(|topic| &topic.config);
        let syncs = configs
            .chain([&self.cluster.config.topic_defaults])
            .any(|it| it.log.flush_messages <= OFTEN_FLUSHED);
        let sync = if syncs { self.cluster.disk.fsync.at(0.9) } else { Duration::ZERO };
        self.takes(round_trips) + sync * round_trips
    }

    /// How long a request takes that needs so many round trips.
    fn takes(&self, round_trips: u32) -> Duration {
        self.round_trip() * round_trips + WORK
    }

    fn of_controllers(&self) -> [Option<TightLimit<'_>>; 4] {
        let (broker, limits) = (&self.cluster.config, Limits::of_brokers(Stops::Cluster));
        let (quorum, sync) = (&broker.quorum, self.cluster.disk.fsync.at(0.5));
        let in_an_election = |name, value, what, needs| {
            limits.time(name, value, what, needs).filter(|_| self.cluster.controllers > 1)
        };
        // A new leader syncs its vote and its first record, and so does a follower.
        let first_decision = self.decision() + sync * 3;
        [
            limits.time(
                "controller.quorum.request.timeout.ms",
                broker.controller_quorum_request_timeout,
                "a request to a controller, including controller.quorum.append.linger.ms,",
                self.decision(),
            ),
            in_an_election(
                "controller.quorum.election.timeout.ms",
                quorum.election_timeout,
                "a vote",
                self.round_trip() + sync,
            ),
            in_an_election(
                "controller.quorum.fetch.timeout.ms",
                quorum.fetch_timeout,
                "the first commit of a new quorum leader",
                first_decision,
            ),
            // One that is shorter than the interval has a warning of its own.
            limits
                .time(
                    "broker.session.timeout.ms",
                    broker.broker_session_timeout,
                    "the next heartbeat, including broker.heartbeat.interval.ms,",
                    self.between_heartbeats(),
                )
                .filter(|_| !self.sessions_are_too_short())
                .map(TightLimit::judged_elsewhere),
        ]
    }

    fn of_replication(&self) -> [Option<TightLimit<'_>>; 3] {
        let (broker, limits) = (&self.cluster.config, Limits::of_brokers(Stops::Cluster));
        // A follower's fetch is held while there is nothing new, and may need a new connection.
        let fetched = (broker.replica_fetch_wait_max + self.round_trip()).max(self.stores(REPLICATED));
        let internal = i64::from(broker.group.offsets_topic_num_partitions)
            + i64::from(broker.transaction.state_log_num_partitions);
        let partitions = internal + self.topics.iter().map(|topic| i64::from(topic.partitions)).sum::<i64>();
        let fetch_bytes = HEAD_BYTES + PARTITION_BYTES * partitions.unsigned_abs();
        [
            limits
                .time(
                    "replica.socket.timeout.ms",
                    broker.replica_socket_timeout,
                    "a fetch from another broker, including replica.fetch.wait.max.ms,",
                    fetched,
                )
                .filter(|_| self.cluster.brokers > 1),
            limits
                .time(
                    "replica.lag.time.max.ms",
                    broker.replica_lag_time_max,
                    "replication to a follower",
                    self.stores(REPLICATED),
                )
                .filter(|_| self.cluster.brokers > 1)
                .map(TightLimit::judged_elsewhere),
            limits.size("socket.request.max.bytes", broker.socket_request_max_bytes, "a fetch", fetch_bytes),
        ]
    }

    fn of_reader<'a>(&self, table: &'a ConsumerPlan) -> [Option<TightLimit<'a>>; 3] {
        let (config, limits) = (&table.config, Limits::of_table(Owner::Consumer, &table.name));
        // librdkafka adds the time for which a fetch may be held to its timeout.
        let socket = socket_timeout(&table.properties);
        let (what, needs) = match (config.fetch_min_bytes > 1 && socket.is_none(), &table.group) {
            (true, _) if config.fetch_max_wait + self.takes(1) > self.stores(REPLICATED) => {
                ("a fetch, including fetch.max.wait.ms,", config.fetch_max_wait + self.takes(1))
            }
            (_, Some(_)) => ("a request to the coordinator", self.stores(REPLICATED)),
            (_, None) => ("a fetch", self.takes(1)),
        };
        [
            self.to_connect(
                limits,
                config.socket_connection_setup_timeout,
                config.socket_connection_setup_timeout_max,
            ),
            match socket {
                Some(timeout) => limits.time(SOCKET_TIMEOUT, timeout, what, needs),
                None => limits.time("request.timeout.ms", config.request_timeout, what, needs),
            },
            self.of_quota(table),
        ]
    }

    /// Brokers answer a fetch with nothing if it would exceed the quota over their windows, however long the client has waited.
    fn of_quota<'a>(&self, table: &'a ConsumerPlan) -> Option<TightLimit<'a>> {
        let broker = &self.cluster.config;
        let windows = broker.quota_window_num.saturating_sub(1).max(1) as u64;
        let seconds = broker.quota_window_size.as_secs().saturating_mul(windows);
        let writers = self.writers().filter(|writer| table.topics.contains(writer.topic));
        let batch = writers.map(|writer| self.gathers(&writer, writer.config.batch_size)).max()?;
        let quota = table.quota?;
        let most = quota.saturating_mul(seconds);
        let why = format!(
            "a batch may reach {batch} bytes, and a batch larger than {seconds} s of quota is never fetched"
        );
        let limit =
            Limits::of_table(Owner::Consumer, &table.name).limit("consumer_byte_rate", quota.into(), why);
        (most < batch).then_some(TightLimit { reached: Reached::ByBatch(most), ..limit })
    }

    /// The most bytes that a client puts together where there is room for `room`: one record at least, and no more than it writes.
    fn gathers(&self, writer: &Writer<'_>, room: usize) -> u64 {
        let records = |table: &ProducerPlan| {
            (table.mean_rate(self.run.duration) * self.run.duration.as_secs_f64()).ceil() as u64
        };
        let (size, records) = match self.producers.iter().find(|table| table.name == writer.name) {
            Some(table) => (table.value_size.max + table.header_bytes(), records(table)),
            None => {
                let all =
                    self.producers.iter().map(|table| records(table).saturating_mul(table.count.into()));
                (OutputPlan::VALUE_BYTES as u64, all.fold(0, u64::saturating_add))
            }
        };
        let record = size + RECORD_BYTES;
        record.saturating_mul(records).min(room as u64).max(record)
    }

    /// The timeout doubles from `first` to `last`. It needs two round trips, because it is drawn up to a fifth shorter.
    fn to_connect<'a>(&self, limits: Limits<'a>, first: Duration, last: Duration) -> Option<TightLimit<'a>> {
        let (name, timeout) = match first.is_zero() {
            true => ("socket.connection.setup.timeout.ms", first),
            false => ("socket.connection.setup.timeout.max.ms", last),
        };
        limits.time(name, timeout, "a new connection", self.takes(2))
    }

    fn of_group<'a>(&self, table: &'a ConsumerPlan) -> Vec<Option<TightLimit<'a>>> {
        let Some(member) = table.config.membership.as_ref().filter(|_| table.group.is_some()) else {
            return Vec::new();
        };
        let (broker, own) = (&self.cluster.config, Limits::of_table(Owner::Consumer, &table.name));
        let (group, of_brokers) = (&broker.group, Limits::of_brokers(own.stops));
        let stored = self.stores(REPLICATED);
        // A commit is small, so the fetch that copies it may be held until there is more.
        let is_held = i128::from(broker.replica_fetch_min_bytes) > i128::from(HEAD_BYTES);
        let held = if is_held { broker.replica_fetch_wait_max } else { Duration::ZERO };
        let session = |limits: Limits<'a>, name, session, interval: Duration| {
            let heard = stored.max(interval + self.round_trip());
            limits.time(name, session, "a member's next heartbeat", heard)
        };
        let read = self.topics.iter().filter(|topic| table.topics.contains(&topic.name));
        let partitions: i64 = read.map(|topic| i64::from(topic.partitions)).sum();
        let members = table.hosts().len() as u64;
        let record_bytes = HEAD_BYTES * (1 + members) + PARTITION_BYTES * partitions.unsigned_abs();
        let reads_transactions = self
            .writers()
            .any(|writer| writer.config.transactional_id.is_some() && table.topics.contains(writer.topic));
        vec![
            of_brokers.segment(
                "offsets.topic.segment.bytes",
                group.offsets_topic_segment_bytes,
                "__consumer_offsets",
            ),
            self.for_transactions(of_brokers).filter(|_| reads_transactions),
            reads_transactions.then(|| self.for_markers(of_brokers)).flatten(),
            of_brokers.size(
                "message.max.bytes",
                broker.topic_defaults.max_message_bytes,
                "the group's metadata record",
                record_bytes,
            ),
            of_brokers.time(
                "offsets.commit.timeout.ms",
                group.offsets_commit_timeout,
                "a coordinator's write",
                self.stores(2) + held,
            ),
            match member.group_protocol {
                GroupProtocol::Classic => {
                    session(own, "session.timeout.ms", member.session_timeout, member.heartbeat_interval)
                }
                GroupProtocol::Consumer => session(
                    of_brokers,
                    "group.consumer.session.timeout.ms",
                    group.consumer_session_timeout,
                    group.consumer_heartbeat_interval,
                ),
            },
            own.time("max.poll.interval.ms", member.max_poll_interval, "a rebalance or a commit", stored),
        ]
    }

    fn for_transactions<'a>(&self, limits: Limits<'a>) -> Option<TightLimit<'a>> {
        let bytes = self.cluster.config.transaction.state_log_segment_bytes;
        limits.segment("transaction.state.log.segment.bytes", bytes, "__transaction_state")
    }

    /// A marker waits for replicas, and after a timeout its broker has to connect again.
    fn for_markers<'a>(&self, limits: Limits<'a>) -> Option<TightLimit<'a>> {
        let (timeout, needs) = (self.cluster.config.request_timeout(), self.stores(REPLICATED + 1));
        limits.time("request.timeout.ms", timeout, "a broker's request to write a transaction marker", needs)
    }

    /// How long one write of a producer may take while nothing is in its way.
    pub fn write_time(&self, config: &ProducerConfig) -> Duration {
        match config.acks {
            _ if config.transactional_id.is_some() => self.stores(IN_TRANSACTION),
            Acks::All => self.stores(REPLICATED),
            Acks::Leader => self.stores(1),
            Acks::None => Duration::ZERO,
        }
    }

    fn of_writer<'a>(&self, writer: &Writer<'a>, given: &Properties) -> [Option<TightLimit<'a>>; 9] {
        let (config, own) = (writer.config, Limits::of_table(Owner::Producer, writer.name));
        let of_brokers = Limits::of_brokers(own.stops);
        let in_transactions = config.transactional_id.is_some();
        let written = self.write_time(config);
        // Records heap up in an outage, and a request takes all that fits.
        let request_bytes = self.gathers(writer, config.max_request_size.min(config.buffer_memory));
        let most = self.cluster.config.socket_request_max_bytes;
        [
            self.to_connect(
                own,
                config.socket_connection_setup_timeout,
                config.socket_connection_setup_timeout_max,
            ),
            self.for_transactions(of_brokers).filter(|_| in_transactions),
            in_transactions.then(|| self.for_markers(of_brokers)).flatten(),
            own.time(
                "request.timeout.ms",
                ack_timeout(given).unwrap_or(config.request_timeout),
                "a write",
                written,
            ),
            socket_timeout(given).and_then(|timeout| own.time(SOCKET_TIMEOUT, timeout, "a write", written)),
            own.time(
                "delivery.timeout.ms",
                config.delivery_timeout,
                "a write, including linger.ms,",
                config.linger + written,
            ),
            own.time(
                "transaction.timeout.ms",
                config.transaction_timeout,
                "a transaction, including its offsets and its commit,",
                written + self.stores(2 * REPLICATED),
            )
            .filter(|_| in_transactions && !config.transaction_timeout.is_zero()),
            own.time("max.block.ms", config.max_block, "a transactional call", written)
                .filter(|_| in_transactions),
            of_brokers
                .size(
                    "socket.request.max.bytes",
                    most,
                    "a produce request, limited by max.request.size,",
                    request_bytes,
                )
                .map(|limit| TightLimit { reached: Reached::ByBacklog(most as u64), ..limit }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse;

    /// The tight limits of a group that turns records into results, on a network of 100 ms.
    fn tight(brokers: &str, reader: &str, writer: &str) -> Vec<String> {
        let text = format!(
            r#"
format = 1
name = "tight"
run = {{ duration = "5s" }}
cluster = {{ brokers = 3, latency = "100ms", config = {{ {brokers} }} }}
topic.orders = {{ partitions = 2, replication = 3 }}
topic.invoices = {{ partitions = 1, replication = 3 }}
producer.shop = {{ topic = "orders", rate = "5/s" }}
[consumer.billing]
topics = ["orders"]
members = 2
commit = "transaction"
config = {{ {reader} }}
to = {{ topic = "invoices", config = {{ {writer} }} }}
"#
        );
        let (scenario, _) = parse("tight.toml", &text).expect("a valid scenario");
        let told = |limit: TightLimit<'_>| match limit.stops {
            Stops::Cluster => limit.setting(),
            Stops::Table(name) => format!("{} stops {name}", limit.setting()),
        };
        scenario.variants[0].tight_limits().into_iter().map(told).collect()
    }

    #[test]
    fn a_limit_is_tight_below_what_its_step_takes_and_not_from_there_on() {
        let of_brokers = |setting: &str| tight(setting, "", "");
        let of_reader = |setting: &str| tight("", setting, "");
        let of_writer = |setting: &str| tight("", "", setting);
        type Set<'a> = &'a dyn Fn(&str) -> Vec<String>;
        let cases: [(Set<'_>, &str, u64, &str); 17] = [
            (&of_brokers, "controller.quorum.request.timeout.ms", 635, ""),
            (&of_brokers, "broker.session.timeout.ms", 2_635, ""),
            (&of_brokers, "replica.lag.time.max.ms", 610, ""),
            (&of_writer, "transaction.timeout.ms", 2_820, " stops billing"),
            (&of_brokers, "replica.socket.timeout.ms", 700, ""),
            (&of_brokers, "offsets.commit.timeout.ms", 410, " stops billing"),
            (&of_brokers, "offsets.topic.segment.bytes", 1_048_576, " stops billing"),
            (&of_brokers, "transaction.state.log.segment.bytes", 1_048_576, " stops billing"),
            (&of_brokers, "message.max.bytes", 1_736, " stops billing"),
            (&of_reader, "request.timeout.ms", 610, " stops billing"),
            (&of_reader, "max.poll.interval.ms", 610, " stops billing"),
            (&of_reader, "session.timeout.ms", 3_200, " stops billing"),
            (&of_writer, "request.timeout.ms", 1_610, " stops billing"),
            (&of_writer, "max.block.ms", 1_610, " stops billing"),
            (&of_brokers, "request.timeout.ms", 810, " stops billing"),
            (&of_reader, "socket.timeout.ms", 610, " stops billing"),
            (&of_writer, "socket.timeout.ms", 1_610, " stops billing"),
        ];
        for (with, name, enough, stops) in cases {
            assert_eq!(with(&format!("{name:?} = {enough}")), Vec::<String>::new());
            assert_eq!(
                with(&format!("{name:?} = {}", enough - 1)),
                [format!("{name}={}{stops}", enough - 1)]
            );
        }
    }
}
