//! Which network carries a run, and the socket buffers of its hosts.

use std::fmt;

use tribunal_engine::config::{Properties, Scope, key};

use super::{ConsumerPlan, Plan, Scenario};

/// The default network is turmoil up to so many brokers, controllers and clients. Its cost per packet grows with their connections.
pub const TURMOIL_HOSTS_MAX: usize = 20;

/// The largest window with Kafka's default buffers. turmoil-net's window is smaller, but not by much.
const DEFAULT_WINDOW: u64 = 102_400;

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
pub(crate) fn socket_buffer(scope: Scope, given: &Properties, name: &str) -> Option<u64> {
    let text = given.get(name).map(String::as_str).or_else(|| Some(key(scope, name)?.default))?;
    text.trim().parse().ok().filter(|bytes| *bytes > 0)
}

impl Plan {
    /// The network that it runs on if it is the only variant and names none.
    pub(crate) fn default_network(&self) -> Network {
        let mut nodes: Vec<_> = self.cluster.broker_ids().chain(self.cluster.controller_ids()).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let producers: usize = self.producers.iter().map(|table| table.count as usize).sum();
        let consumers: usize = self.consumers.iter().map(|table| table.hosts().len()).sum();
        let fits = nodes.len() + producers + consumers <= TURMOIL_HOSTS_MAX && !self.has_large_windows();
        if fits { Network::Turmoil } else { Network::Direct }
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
        of_broker("socket.send.buffer.bytes")
            && (of_broker("replica.socket.receive.buffer.bytes") || self.consumers.iter().any(reads))
            || of_broker("socket.receive.buffer.bytes")
                && writers.any(|(_, given)| is_large(Scope::Producer, given, "send.buffer.bytes"))
    }
}

impl Scenario {
    /// Runs every variant on this network.
    pub fn use_network(&mut self, network: Network) {
        self.run.network = network;
        self.variants.iter_mut().for_each(|plan| plan.run.network = network);
    }
}
