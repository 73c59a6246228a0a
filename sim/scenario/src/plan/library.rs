//! The version of a cluster, and what follows from a client's library: its transaction protocol, and the setting that limits a wait.

use std::fmt;
use std::time::Duration;

use tribunal_engine::config::librdkafka::{SOCKET_TIMEOUT, is_client, socket_timeout};
use tribunal_engine::config::{ProducerConfig, Properties};
use tribunal_engine::variant::{Sequencing, TransactionProtocol};
use tribunal_settings::Version;
use tribunal_settings::version::SHARED_EPOCH;

use super::{ConsumerPlan, Plan, Writer};

/// The Kafka of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Kafka {
    /// What is simulated.
    pub version: Version,
    /// What the scenario or its settings file says. It can be a version that is not simulated.
    pub declared: Option<Version>,
    /// Whether its settings are those of a cluster with ZooKeeper.
    pub zookeeper: bool,
}

/// What a client is built on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Library {
    /// Kafka's own client.
    Java(Version),
    /// librdkafka, as in confluent-kafka.
    Librdkafka,
}

impl Library {
    /// That of a client with these settings, whose version is `java` if it is Kafka's own.
    #[must_use]
    pub fn of(properties: &Properties, java: Version) -> Library {
        if is_client(properties) { Library::Librdkafka } else { Library::Java(java) }
    }

    /// The newest transaction protocol that it supports.
    #[must_use]
    pub fn transactions(self) -> TransactionProtocol {
        match self {
            Library::Java(version) if !version.has(&SHARED_EPOCH) => TransactionProtocol::EpochEach,
            _ => TransactionProtocol::EpochOfProducer,
        }
    }

    /// How its idempotent producers treat sequence numbers.
    #[must_use]
    pub fn sequencing(self) -> Sequencing {
        match self {
            Library::Java(_) => Sequencing::Java,
            Library::Librdkafka => Sequencing::Strict,
        }
    }

    /// A producer that does what this library does where no setting decides.
    #[must_use]
    pub fn producer(self, config: ProducerConfig) -> ProducerConfig {
        ProducerConfig {
            transactions: self.transactions(),
            splits_batches: self != Library::Librdkafka,
            sequencing: self.sequencing(),
            ..config
        }
    }
}

/// As in a scenario.
impl fmt::Display for Library {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Library::Java(version) => write!(f, "java {version}"),
            Library::Librdkafka => f.write_str("librdkafka"),
        }
    }
}

impl Plan {
    /// The libraries of its producers and consumers, also of the producers of groups. One can come several times.
    pub fn libraries(&self) -> impl Iterator<Item = Library> {
        let consumers = self.consumers.iter().map(|table| Library::of(&table.properties, table.java));
        self.writers().map(|writer| writer.library).chain(consumers)
    }

    /// Whether all transactions of a writer have one epoch, because it or the cluster has no newer protocol.
    #[must_use]
    pub fn shares_epochs(&self, writer: Writer<'_>) -> bool {
        [self.protocol.transactions, writer.library.transactions()]
            .contains(&TransactionProtocol::EpochOfProducer)
    }

    /// Whether the scenario names no other protocol than that of its version of Kafka.
    #[must_use]
    pub fn has_default_protocol(&self) -> bool {
        self.protocol_name == "safe"
    }

    /// Each of [`Plan::writers`] with its settings as text.
    pub(super) fn writers_with_properties(&self) -> impl Iterator<Item = (Writer<'_>, &Properties)> {
        let outputs = self.consumers.iter().filter_map(|table| Some(&table.output.as_ref()?.properties));
        self.writers().zip(self.producers.iter().map(|table| &table.properties).chain(outputs))
    }

    /// The setting that limits how long the first writer that is `wanted` waits for the response to a write, and its value.
    pub fn write_timeout(&self, wanted: impl Fn(&Writer<'_>) -> bool) -> Option<(&'static str, Duration)> {
        let (Writer { config, .. }, properties) =
            self.writers_with_properties().find(|(writer, _)| wanted(writer))?;
        Some(match socket_timeout(properties) {
            Some(timeout) if timeout > config.delivery_timeout => {
                ("delivery.timeout.ms", config.delivery_timeout)
            }
            Some(timeout) => (SOCKET_TIMEOUT, timeout),
            None => ("request.timeout.ms", config.request_timeout),
        })
    }
}

impl ConsumerPlan {
    /// The setting that limits how long its clients wait for a response: `request.timeout.ms=30000`.
    pub fn request_timeout_setting(&self) -> (&'static str, Duration) {
        match socket_timeout(&self.properties) {
            Some(timeout) => (SOCKET_TIMEOUT, timeout),
            None => ("request.timeout.ms", self.config.request_timeout),
        }
    }
}
