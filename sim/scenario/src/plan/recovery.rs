//! How long a cluster may take to come back when all faults are over.
//!
//! It follows from the settings: who died is missed until its session ends, a request into the void is given up after its
//! timeout, and every step is a round trip. A run that was given less time cannot say that a cluster does not recover.

use std::time::Duration;

use tribunal_engine::config::GroupProtocol;

use super::{Client, ConsumerPlan, Plan, ProducerPlan, StreamPlan};
use crate::action::Action;

/// Steps one after the other, each a round trip: elections, metadata, connections, fetches until all is level, a probe.
const ROUND_TRIPS: u32 = 50;
/// Time for work and disks.
const SLACK: Duration = Duration::from_secs(5);

/// A day: a cluster that needs longer than that has not recovered, whatever its settings.
const WAITS_MAX_SECONDS: f64 = 86_400.0;

/// Pauses between two tries that are so short are part of the slack.
const SHORT_PAUSE: Duration = Duration::from_secs(2);
/// How many pauses may follow each other.
const PAUSES: u32 = 4;

/// A run waits no longer for timeouts unless it is told to. People write 2147483647 ms for "never", which is 25 days.
const TIMEOUTS_MAX: Duration = Duration::from_secs(3_600);

impl Plan {
    /// The longest time the cluster, its clients and its groups may need to recover.
    #[must_use]
    pub fn recovery_time(&self) -> Duration {
        let broker = &self.cluster.config;
        let quorum = broker.quorum.fetch_timeout + broker.quorum.election_timeout;
        let travel = self.cluster.slowest_latency().max() * 2 * ROUND_TRIPS;
        let clients = self.clients().map(|client| self.time_to_resume(client)).max().unwrap_or_default();
        // Meanwhile a leader may wait for a controller that is gone.
        let clients = clients.max(broker.controller_socket_timeout);
        // A client may wait that long before it connects again.
        let backoffs = self.writers().map(|writer| writer.config.reconnect_backoff);
        let backoff = backoffs.chain(self.consumers.iter().map(|table| table.config.reconnect_backoff)).max();
        let backoff = backoff.unwrap_or_default();
        let waits = self.time_for_pauses() + self.time_for_waits() + self.tolerance.wait;
        let backlog = self.time_for_windows().min(Duration::from_secs_f64(WAITS_MAX_SECONDS));
        broker.broker_session_timeout + quorum + clients + backoff + travel + waits + backlog + SLACK
    }

    /// How long a client may wait for a broker or a member that is gone.
    fn time_to_resume(&self, client: Client<'_>) -> Duration {
        let request = client.producer().map(|(config, _)| config.request_timeout).unwrap_or_default();
        match client {
            Client::Producer(_) | Client::Connector(_) => request,
            Client::Consumer(table) => request.max(self.rejoin_time(table)),
            Client::Stream(table) => self.takeover_time(table),
            // A run waits for its mirrors after every site has settled.
            Client::Mirror(_) => Duration::ZERO,
        }
    }

    /// So much of a time that the settings ask for does a run wait. If that is not enough, it is undecided.
    pub fn bearable(&self, time: Duration) -> Duration {
        time.min(self.run.settle.max(TIMEOUTS_MAX + self.time_for_waits()))
    }

    /// What unusually long pauses add: before a batch is sent, between two heartbeats or fetches, and after an error.
    fn time_for_pauses(&self) -> Duration {
        let broker = &self.cluster.config;
        let of_brokers = [
            broker.broker_heartbeat_interval,
            broker.replica_fetch_wait_max,
            broker.replica_fetch_backoff,
            broker.transaction.add_partitions_retry_backoff,
        ];
        let of_writers =
            self.writers().flat_map(|writer| [writer.config.linger, writer.config.retry_backoff]);
        let of_readers = self.consumers.iter().map(|table| table.config.retry_backoff);
        let longest = of_brokers.into_iter().chain(of_writers).chain(of_readers).max().unwrap_or_default();
        longest.saturating_sub(SHORT_PAUSE) * PAUSES
    }

    /// How long a follower may wait while it copies all that was written. If it asks for more bytes than it takes of a partition,
    /// each fetch is held for `replica.fetch.wait.max.ms`, however far behind it is, and may bring a single batch.
    fn time_for_waits(&self) -> Duration {
        let broker = &self.cluster.config;
        if broker.replica_fetch_min_bytes <= broker.replica_fetch_max_bytes {
            return self.time_for_held_writes();
        }
        let rate: f64 = self
            .producers
            .iter()
            .map(|table| table.mean_rate(self.run.duration) * f64::from(table.count))
            .sum();
        // Each record may be a batch, and be followed by a marker.
        let seconds =
            2.0 * rate * self.run.duration.as_secs_f64() * broker.replica_fetch_wait_max.as_secs_f64();
        Duration::from_secs_f64(seconds.min(WAITS_MAX_SECONDS))
    }

    /// If fetches are held for long until there is more than a record, each write waits for one. A producer's requests are taken
    /// one by one, so they heap up until it gives its records up.
    fn time_for_held_writes(&self) -> Duration {
        let broker = &self.cluster.config;
        let is_held = |table: &&ProducerPlan| {
            let smallest = if table.tombstones > 0 { table.header_bytes() } else { table.value_size.min };
            broker.replica_fetch_wait_max > SHORT_PAUSE
                && i128::from(broker.replica_fetch_min_bytes) > i128::from(smallest)
        };
        let timeouts = self.producers.iter().filter(is_held).map(|table| table.config.delivery_timeout);
        timeouts.max().unwrap_or_default().min(TIMEOUTS_MAX)
    }

    /// Whether controllers give their leader up before it answers: it holds a fetch for 500 ms if it has nothing new.
    pub fn controllers_are_impatient(&self) -> bool {
        self.cluster.controllers > 1 && self.cluster.config.quorum.fetch_timeout < Duration::from_millis(500)
    }

    /// Whether controllers give a fetch up while their leader holds it, and so hear nothing of the leader.
    pub fn controllers_give_fetches_up(&self) -> bool {
        let held = Duration::from_millis(500) + self.cluster.network.latency.at(0.5) * 2;
        self.cluster.controllers > 1 && self.cluster.config.quorum.request_timeout < held
    }

    /// Whether brokers look for logs whose `flush.ms` is over while the load lasts.
    pub fn brokers_look_at_flush_ms(&self) -> bool {
        let interval = self.cluster.config.log_flush_scheduler_interval;
        !interval.is_zero() && interval < self.run.duration
    }

    /// Whether the session of a broker ends before its next heartbeat.
    pub fn sessions_are_too_short(&self) -> bool {
        self.cluster.config.broker_session_timeout <= self.cluster.config.broker_heartbeat_interval
    }

    /// How long a transaction may stay open that nobody ends: its coordinator aborts it after its timeout, and looks for such
    /// from time to time. A marker that went to a leader which died is sent again when that request has timed out.
    #[must_use]
    pub fn transactions_end_within(&self) -> Duration {
        // Workers and mirrors do not write in transactions.
        let clients =
            self.clients().filter(|client| !matches!(client, Client::Connector(_) | Client::Mirror(_)));
        let timeouts = clients.filter_map(Client::producer).map(|(config, _)| config.transaction_timeout);
        let broker = &self.cluster.config;
        let aborted = timeouts.max().unwrap_or_default()
            + broker.transaction.abort_timed_out_interval
            + self.tolerance.wait
            + self.tolerance.clock;
        aborted.max(broker.request_timeout()) + broker.broker_session_timeout + SLACK
    }

    /// How long the run may settle: what the scenario says, or what recovery may take.
    #[must_use]
    pub fn settle_max(&self) -> Duration {
        match self.run.settle_stated {
            true => self.run.settle,
            false => self.run.settle.max(
                self.bearable(
                    self.recovery_time()
                        + self.time_for_buffers()
                        + self.time_for_new_partitions()
                        + self.time_for_streams().min(TIMEOUTS_MAX),
                ) + self.time_for_connectors(),
            ),
        }
    }

    /// How long a task may be without an owner: until the session of a dead instance ends, and its transaction is aborted.
    fn takeover_time(&self, stream: &StreamPlan) -> Duration {
        let broker = &self.cluster.config;
        let session =
            stream.consumer.membership.as_ref().map(|member| member.session_timeout).unwrap_or_default();
        let aborted = stream.producer.transaction_timeout + broker.transaction.abort_timed_out_interval;
        let request = stream.consumer.request_timeout.max(stream.producer.request_timeout);
        session
            + broker.group.initial_rebalance_delay
            + request
            + if stream.config.is_exactly_once() { aborted } else { Duration::ZERO }
    }

    /// A group reads a partition that a fault has added only after it has refreshed its metadata.
    fn time_for_new_partitions(&self) -> Duration {
        let mut injections = self.faults.iter().flat_map(|fault| &fault.injections);
        let adds = injections.any(|injection| matches!(injection.action, Action::AddPartitions { .. }));
        let groups = self.consumers.iter().filter(|table| adds && table.group.is_some());
        groups.map(|table| table.config.metadata_max_age).max().unwrap_or_default()
    }

    /// An unlimited producer ends the load with a full buffer. Each record in it is written or given up within its delivery timeout.
    fn time_for_buffers(&self) -> Duration {
        let unlimited = self.producers.iter().filter(|table| table.is_unlimited());
        unlimited.map(|table| table.config.delivery_timeout).max().unwrap_or_default()
    }

    /// How long a group may take to have an assignment again: a dead member is missed when its session ends, and the
    /// others join when they have worked off what they were given.
    fn rejoin_time(&self, table: &ConsumerPlan) -> Duration {
        let Some((group, member)) = table.group.as_ref().zip(table.config.membership.as_ref()) else {
            return table.config.request_timeout;
        };
        let broker = &self.cluster.config.group;
        let session = match member.group_protocol {
            GroupProtocol::Classic => member.session_timeout,
            // Members hear of a new assignment only with a heartbeat: first who gives a partition up, then who gets it.
            GroupProtocol::Consumer => {
                broker.consumer_session_timeout + broker.consumer_heartbeat_interval * 2
            }
        };
        let records = u32::try_from(table.config.max_poll_records).unwrap_or(u32::MAX);
        let busy = group.work.max().saturating_mul(records).min(member.max_poll_interval);
        session + busy + broker.initial_rebalance_delay + table.config.request_timeout
    }
}
