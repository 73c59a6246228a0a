//! The user's settings, which take the place of drawn ones.

use serde::{Deserialize, Serialize};
use toml::Table;

/// The user's settings. A file stands for all settings of its kind: those that it does not have keep Kafka's defaults.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Own {
    /// The `config` of the brokers.
    pub broker: Option<Table>,
    /// The `config` of the topic.
    pub topic: Option<Table>,
    /// The `config` of the producers.
    pub producer: Option<Table>,
    /// The `config` of a group's members, and the group's `commit`.
    pub consumer: Option<(Table, String)>,
    /// The cluster's `kafka`, unless it is the default.
    pub kafka: Option<String>,
    /// The producers' `client`, unless it follows from the cluster or from their settings.
    pub producer_client: Option<String>,
    /// The same for the group.
    pub consumer_client: Option<String>,
    /// The sentences of a headline about what is simulated, and what is assumed.
    pub basis: String,
    /// The brokers that the settings need.
    pub brokers: u32,
    /// The partitions of the topic, if the settings give them.
    pub partitions: Option<u32>,
    /// Its replication factor.
    pub replicas: u32,
    /// `broker.session.timeout.ms`
    pub broker_session: u32,
    /// `replica.lag.time.max.ms`
    pub replica_lag: u32,
    /// The session timeout of the group's members, in milliseconds.
    pub member_session: u32,
}
