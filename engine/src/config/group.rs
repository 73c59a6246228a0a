//! The settings of consumer groups and of the topic they are kept in.

use super::key::Scope::Broker;
use super::key::{INT_MAX, Key, Kind, LONG_MAX, dynamic, integer, key};
use super::typed::Lookup;
use super::{BrokerConfig, Properties};
use crate::time::Duration;

/// Settings of a group coordinator; the fields are the keys with underscores, without what all of them begin with.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "each field is the Kafka key of its name; the table documents it")]
pub struct GroupConfig {
    pub offsets_topic_num_partitions: i32,
    pub offsets_topic_replication_factor: i16,
    pub offsets_topic_segment_bytes: i32,
    pub offsets_load_buffer_size: usize,
    pub offsets_commit_timeout: Duration,
    pub offsets_retention: Duration,
    pub offsets_retention_check_interval: Duration,
    /// `offset.metadata.max.bytes`.
    pub offset_metadata_max_bytes: usize,
    /// `group.min.session.timeout.ms`.
    pub min_session_timeout: Duration,
    /// `group.max.session.timeout.ms`.
    pub max_session_timeout: Duration,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`.
    pub max_size: usize,
    /// `group.coordinator.rebalance.protocols` names `consumer` (KIP-848).
    pub consumer_protocol: bool,
    /// `group.consumer.session.timeout.ms`.
    pub consumer_session_timeout: Duration,
    /// `group.consumer.heartbeat.interval.ms`.
    pub consumer_heartbeat_interval: Duration,
    /// `group.consumer.assignment.interval.ms`.
    pub consumer_assignment_interval: Duration,
    /// `group.consumer.max.size`.
    pub consumer_max_size: usize,
    /// `group.consumer.assignors`.
    pub consumer_assignors: ServerAssignors,
    /// `group.consumer.migration.policy`.
    pub consumer_migration_policy: MigrationPolicy,
}

/// In which directions a group with members may change its protocol. An empty group always may.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MigrationPolicy {
    /// In both.
    Bidirectional,
    /// From the classic protocol to KIP-848.
    Upgrade,
    /// From KIP-848 to the classic protocol.
    Downgrade,
    /// In neither, and classic members cannot join a KIP-848 group.
    Disabled,
}

impl MigrationPolicy {
    /// Whether a classic group is converted when a KIP-848 member joins.
    #[must_use]
    pub fn allows_upgrade(self) -> bool {
        matches!(self, MigrationPolicy::Bidirectional | MigrationPolicy::Upgrade)
    }

    /// Whether a KIP-848 group is converted when only classic members remain.
    #[must_use]
    pub fn allows_downgrade(self) -> bool {
        matches!(self, MigrationPolicy::Bidirectional | MigrationPolicy::Downgrade)
    }

    fn read(word: &str) -> MigrationPolicy {
        match word {
            "upgrade" => MigrationPolicy::Upgrade,
            "downgrade" => MigrationPolicy::Downgrade,
            "disabled" => MigrationPolicy::Disabled,
            _ => MigrationPolicy::Bidirectional,
        }
    }
}

const UNIFORM_CLASS: &str = "org.apache.kafka.coordinator.group.assignor.UniformAssignor";
const RANGE_CLASS: &str = "org.apache.kafka.coordinator.group.assignor.RangeAssignor";

/// A server-side assignor (KIP-848).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ServerAssignor {
    /// Balances, and moves as little as possible.
    Uniform,
    /// Gives each topic's partitions in runs.
    Range,
}

impl ServerAssignor {
    /// Kafka's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            ServerAssignor::Uniform => "uniform",
            ServerAssignor::Range => "range",
        }
    }

    fn class(self) -> &'static str {
        match self {
            ServerAssignor::Uniform => UNIFORM_CLASS,
            ServerAssignor::Range => RANGE_CLASS,
        }
    }
}

/// The assignors a coordinator offers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ServerAssignors {
    /// The one it takes if members do not care.
    pub first: ServerAssignor,
    /// Another.
    pub second: Option<ServerAssignor>,
}

impl ServerAssignors {
    /// The assignor of a name, if it is offered.
    #[must_use]
    pub fn named(self, name: &str) -> Option<ServerAssignor> {
        [Some(self.first), self.second].into_iter().flatten().find(|assignor| assignor.name() == name)
    }

    fn read(list: &str) -> ServerAssignors {
        let all = [ServerAssignor::Uniform, ServerAssignor::Range];
        let mut named = list
            .split(',')
            .filter_map(|name| all.into_iter().find(|one| [one.name(), one.class()].contains(&name.trim())));
        ServerAssignors { first: named.next().unwrap_or(ServerAssignor::Uniform), second: named.next() }
    }
}

impl GroupConfig {
    pub(super) fn read(lookup: &Lookup<'_>) -> GroupConfig {
        let replication_factor = lookup.integer("offsets.topic.replication.factor");
        GroupConfig {
            offsets_topic_num_partitions: lookup.int("offsets.topic.num.partitions"),
            offsets_topic_replication_factor: i16::try_from(replication_factor).unwrap_or(i16::MAX),
            offsets_topic_segment_bytes: lookup.int("offsets.topic.segment.bytes"),
            offsets_load_buffer_size: lookup.count("offsets.load.buffer.size"),
            offsets_commit_timeout: lookup.millis("offsets.commit.timeout.ms"),
            offsets_retention: lookup.seconds("offsets.retention.minutes").saturating_mul(60),
            offsets_retention_check_interval: lookup.millis("offsets.retention.check.interval.ms"),
            offset_metadata_max_bytes: lookup.count("offset.metadata.max.bytes"),
            min_session_timeout: lookup.millis("group.min.session.timeout.ms"),
            max_session_timeout: lookup.millis("group.max.session.timeout.ms"),
            initial_rebalance_delay: lookup.millis("group.initial.rebalance.delay.ms"),
            max_size: lookup.count("group.max.size"),
            consumer_protocol: lookup.word("group.coordinator.rebalance.protocols").contains("consumer"),
            consumer_session_timeout: lookup.millis("group.consumer.session.timeout.ms"),
            consumer_heartbeat_interval: lookup.millis("group.consumer.heartbeat.interval.ms"),
            consumer_assignment_interval: lookup.millis("group.consumer.assignment.interval.ms"),
            consumer_max_size: lookup.count("group.consumer.max.size"),
            consumer_assignors: ServerAssignors::read(&lookup.word("group.consumer.assignors")),
            consumer_migration_policy: MigrationPolicy::read(&lookup.word("group.consumer.migration.policy")),
        }
    }
}

impl BrokerConfig {
    /// The settings of a group that has some of its own. This broker's bounds may be others than those under which the
    /// controller took them: then the nearest value counts, as in Kafka.
    #[must_use]
    pub fn of_group(&self, own: &Properties) -> GroupConfig {
        let Ok(lookup) = Lookup::new(Broker, &self.given) else { return self.group };
        let set = |name: &str, general: Duration| {
            let value = own.get(&format!("consumer.{name}")).and_then(|value| value.trim().parse().ok());
            let [least, most] =
                ["min", "max"].map(|bound| lookup.millis(&format!("group.consumer.{bound}.{name}")));
            value.map_or(general, |millis| Duration::from_millis(millis).min(most).max(least))
        };
        GroupConfig {
            consumer_session_timeout: set("session.timeout.ms", self.group.consumer_session_timeout),
            consumer_heartbeat_interval: set("heartbeat.interval.ms", self.group.consumer_heartbeat_interval),
            consumer_assignment_interval: set(
                "assignment.interval.ms",
                self.group.consumer_assignment_interval,
            ),
            ..self.group
        }
    }
}

/// The keys (Kafka's `GroupCoordinatorConfig`).
pub(super) const KEYS: &[Key] = &[
    key(
        Broker,
        "offsets.topic.num.partitions",
        integer(1, INT_MAX),
        "50",
        "Number of partitions of `__consumer_offsets`. Must not change once the topic exists, because groups would map to \
         other partitions.",
    ),
    key(
        Broker,
        "offsets.topic.replication.factor",
        integer(1, 32767),
        "3",
        "Replication factor of `__consumer_offsets`. With fewer live brokers, the topic is not created and consumer groups do \
         not work.",
    ),
    key(
        Broker,
        "offsets.topic.segment.bytes",
        integer(1, INT_MAX),
        "104857600",
        "Segment size of `__consumer_offsets`. Smaller segments let coordinators load faster.",
    ),
    key(
        Broker,
        "offsets.load.buffer.size",
        integer(1, INT_MAX),
        "5242880",
        "Maximum number of bytes per read when a group coordinator loads its log. Values above 256 KiB make no difference.",
    ),
    key(
        Broker,
        "offsets.commit.timeout.ms",
        integer(1, INT_MAX),
        "5000",
        "Maximum time a coordinator waits for a write to be replicated before responding with COORDINATOR_NOT_AVAILABLE.",
    ),
    key(
        Broker,
        "offsets.retention.minutes",
        integer(1, INT_MAX),
        "10080",
        "Time for which a group's committed offsets are retained after its last member has left.",
    ),
    key(
        Broker,
        "offsets.retention.check.interval.ms",
        integer(1, LONG_MAX),
        "600000",
        "How often a coordinator removes expired offsets.",
    ),
    key(
        Broker,
        "offset.metadata.max.bytes",
        integer(0, INT_MAX),
        "4096",
        "Maximum size of the metadata stored with a committed offset.",
    ),
    key(
        Broker,
        "group.min.session.timeout.ms",
        integer(0, INT_MAX),
        "6000",
        "Minimum `session.timeout.ms` allowed for a consumer.",
    ),
    key(
        Broker,
        "group.max.session.timeout.ms",
        integer(0, INT_MAX),
        "1800000",
        "Maximum `session.timeout.ms` allowed for a consumer.",
    ),
    key(
        Broker,
        "group.initial.rebalance.delay.ms",
        integer(0, INT_MAX),
        "3000",
        "Time a coordinator waits for more consumers to join an empty group before the first rebalance.",
    ),
    key(
        Broker,
        "group.coordinator.rebalance.protocols",
        Kind::Word(&["classic", "consumer", "share", "streams"]),
        "classic,consumer",
        "The enabled rebalance protocols. `consumer` is KIP-848, in which the coordinator assigns partitions. `streams` has \
         no effect.",
    ),
    key(
        Broker,
        "group.consumer.session.timeout.ms",
        integer(1, INT_MAX),
        "45000",
        "Time without heartbeats after which a member is removed from its group (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.heartbeat.interval.ms",
        integer(1, INT_MAX),
        "5000",
        "Heartbeat interval that the coordinator gives to members (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.min.session.timeout.ms",
        integer(1, INT_MAX),
        "45000",
        "Minimum allowed session timeout (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.max.session.timeout.ms",
        integer(1, INT_MAX),
        "60000",
        "Maximum allowed session timeout (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.min.heartbeat.interval.ms",
        integer(1, INT_MAX),
        "5000",
        "Minimum allowed heartbeat interval (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.max.heartbeat.interval.ms",
        integer(1, INT_MAX),
        "15000",
        "Maximum allowed heartbeat interval (group.protocol=consumer).",
    ),
    dynamic(key(
        Broker,
        "group.consumer.assignment.interval.ms",
        integer(0, INT_MAX),
        "1000",
        "Minimum time between two assignments of a group (group.protocol=consumer). A member that joins in between receives \
         its partitions with a later heartbeat.",
    )),
    key(
        Broker,
        "group.consumer.min.assignment.interval.ms",
        integer(0, INT_MAX),
        "0",
        "Minimum assignment interval that a group may set (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.max.assignment.interval.ms",
        integer(0, INT_MAX),
        "15000",
        "Maximum assignment interval that a group may set (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.max.size",
        integer(1, INT_MAX),
        "2147483647",
        "Maximum number of members in a group (group.protocol=consumer).",
    ),
    key(
        Broker,
        "group.consumer.assignors",
        Kind::Word(&["uniform", "range", UNIFORM_CLASS, RANGE_CLASS]),
        "uniform,range",
        "The server-side assignors. The first is used if members do not request one.",
    ),
    key(
        Broker,
        "group.consumer.migration.policy",
        Kind::Word(&["bidirectional", "upgrade", "downgrade", "disabled"]),
        "bidirectional",
        "Whether a group with members can change its protocol: from classic to consumer (`upgrade`), back (`downgrade`), \
         both ways or not at all.",
    ),
    key(Broker, "group.max.size", integer(1, INT_MAX), "2147483647", "Maximum number of members in a group."),
];
