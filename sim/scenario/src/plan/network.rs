//! Which network carries a run, and the socket buffers of its hosts.

use std::fmt;
use std::time::Duration;

use tribunal_engine::config::{Properties, Scope, key};

use super::{ConsumerPlan, Plan, RECORD_BYTES, Scenario};

/// The default network is turmoil up to so many brokers, controllers and clients. Its cost per packet grows with their connections.
pub const TURMOIL_HOSTS_MAX: usize = 20;

/// The largest window with Kafka's default buffers. turmoil-net's window is smaller, but not by much.
const DEFAULT_WINDOW: u64 = 102_400;

/// The window of a connection without larger buffers at both ends, and the largest on the turmoil network.
const SMALL_WINDOW: u64 = 65_535;

/// The warning about a larger socket buffer.
pub const SMALL_WINDOWS_ONLY: &str = "socket buffers above 64 KiB have no effect on the turmoil network";

/// What carries the bytes between hosts. Links and faults are the same on both.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Network {
    /// turmoil-net's TCP.
    Turmoil,
    /// Buffers that go from host to host.
    Direct,
}

impl Network {
    /// Each with its name in scenario files.
    pub const NAMED: &'static [(&'static str, Network)] =
        &[("turmoil", Network::Turmoil), ("direct", Network::Direct)];

    /// The network of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Network> {
        Network::NAMED.iter().find(|(known, _)| *known == name).map(|(_, network)| *network)
    }

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Network::NAMED.iter().find(|(_, known)| *known == self).map_or("", |(name, _)| name)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// The size of a socket buffer in bytes; `None` if the operating system chooses it.
pub fn socket_buffer(scope: Scope, given: &Properties, name: &str) -> Option<u64> {
    let text = given.get(name).map(String::as_str).or_else(|| Some(key(scope, name)?.default))?;
    text.trim().parse().ok().filter(|bytes| *bytes > 0)
}

impl Plan {
    /// The network that it runs on if it is the only variant and names none.
    pub(crate) fn default_network(&self) -> Network {
        let hosts: usize = self.each_site().map(Plan::host_count).sum();
        let fits = hosts <= TURMOIL_HOSTS_MAX && !self.has_large_windows();
        if fits { Network::Turmoil } else { Network::Direct }
    }

    fn host_count(&self) -> usize {
        let mut nodes: Vec<_> = self.cluster.broker_ids().chain(self.cluster.controller_ids()).collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes.len() + self.client_hosts().len()
    }

    /// How long after the load its records may still be on their way to leaders and followers, if they are more than one window in
    /// each round trip. All may take the same connection.
    pub(super) fn time_for_windows(&self) -> Duration {
        let of_broker = |name| socket_buffer(Scope::Broker, &self.cluster.properties, name);
        let of_brokers = [
            "socket.send.buffer.bytes",
            "socket.receive.buffer.bytes",
            "replica.socket.receive.buffer.bytes",
        ];
        let of_writers = self
            .writers_with_properties()
            .map(|(_, given)| socket_buffer(Scope::Producer, given, "send.buffer.bytes"));
        let window =
            of_brokers.into_iter().map(of_broker).chain(of_writers).flatten().fold(SMALL_WINDOW, u64::min);
        let load = self.run.duration;
        let paced = self.producers.iter().filter(|table| !table.is_unlimited());
        let bytes_per_second: f64 = paced
            .map(|table| {
                let record = table.mean_value_bytes() + (table.header_bytes() + RECORD_BYTES) as f64;
                table.mean_rate(load) * f64::from(table.count) * record
            })
            .sum();
        let round_trip = self.cluster.slowest_latency().at(0.5).as_secs_f64() * 2.0;
        let seconds = bytes_per_second * load.as_secs_f64() / window as f64 * round_trip;
        Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX).saturating_sub(load)
    }

    /// Whether the buffers at both ends let records travel in a larger window than Kafka's defaults do.
    pub(crate) fn has_large_windows(&self) -> bool {
        let is_large = |scope, given: &Properties, name: &str| {
            socket_buffer(scope, given, name).is_none_or(|size| size > DEFAULT_WINDOW)
        };
        let of_broker = |name| is_large(Scope::Broker, &self.cluster.properties, name);
        let reads =
            |table: &ConsumerPlan| is_large(Scope::Consumer, &table.properties, "receive.buffer.bytes");
        let mut writers = self.writers_with_properties();
        let mut mirrors = self.sites.mirrors.iter().filter(|mirror| mirror.from == self.sites.own);
        let is_mirrored =
            mirrors.any(|mirror| is_large(Scope::Consumer, &mirror.flow.consumer, "receive.buffer.bytes"));
        self.sites.others.iter().any(Plan::has_large_windows)
            || of_broker("socket.send.buffer.bytes")
                && (of_broker("replica.socket.receive.buffer.bytes")
                    || self.consumers.iter().any(reads)
                    || is_mirrored)
            || of_broker("socket.receive.buffer.bytes")
                && writers.any(|(_, given)| is_large(Scope::Producer, given, "send.buffer.bytes"))
    }
}

impl Scenario {
    /// Whether it runs on turmoil with buffers that are larger than the window there.
    pub fn exceeds_turmoils_window(&self) -> bool {
        self.run.network == Network::Turmoil && self.variants.iter().any(Plan::has_large_windows)
    }

    /// Runs every variant on this network.
    pub fn use_network(&mut self, network: Network) {
        self.run.network = network;
        for plan in &mut self.variants {
            plan.run.network = network;
            plan.sites.others.iter_mut().for_each(|site| site.run.network = network);
        }
    }
}
