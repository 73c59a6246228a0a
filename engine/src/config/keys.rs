//! The table of settings: Kafka's names, types, defaults and bounds.
//!
//! Defaults are those of Apache Kafka 4.x (`ServerLogConfigs`, `ReplicationConfigs`, `KRaftConfigs`, `TopicConfig`,
//! `ProducerConfig`, `ConsumerConfig`); [`super::kafka`] has what Kafka says of all its settings. Where this engine cannot do
//! what a default says, the key's `only` field names the one value it accepts: a value it cannot honour is refused, never
//! ignored.

use super::key::Scope::{Broker, Topic};
use super::key::{INT_MAX, Key, Kind, LONG_MAX, dynamic, integer, key};
use super::{client_keys, group, log, membership, metadata_log, throttle, transactions};

/// The value of `replica.selector.class` that sends consumers to a replica in their rack (KIP-392).
pub(super) const RACK_AWARE_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// Every setting this engine knows.
pub static KEYS: &[Key] = &joined::<
    {
        GENERAL.len()
            + client_keys::KEYS.len()
            + group::KEYS.len()
            + log::KEYS.len()
            + membership::KEYS.len()
            + metadata_log::KEYS.len()
            + throttle::KEYS.len()
            + transactions::KEYS.len()
    },
>(&[
    GENERAL,
    client_keys::KEYS,
    group::KEYS,
    log::KEYS,
    membership::KEYS,
    metadata_log::KEYS,
    throttle::KEYS,
    transactions::KEYS,
]);

const fn joined<const COUNT: usize>(parts: &[&[Key]]) -> [Key; COUNT] {
    let mut keys = [parts[0][0]; COUNT];
    let (mut count, mut part) = (0, 0);
    while part < parts.len() {
        let mut index = 0;
        while index < parts[part].len() {
            keys[count] = parts[part][index];
            (count, index) = (count + 1, index + 1);
        }
        part += 1;
    }
    keys
}

/// Of brokers and topics, all but those of logs.
const GENERAL: &[Key] = &[
    key(
        Broker,
        "auto.create.topics.enable",
        Kind::Boolean,
        "true",
        "Enables automatic topic creation when a client requests metadata and allows it. Tribunal's own clients never allow it.",
    ),
    key(Broker, "delete.topic.enable", Kind::Boolean, "true", "Enables topic deletion."),
    key(
        Broker,
        "broker.heartbeat.interval.ms",
        integer(1, INT_MAX),
        "2000",
        "Time between a broker's heartbeats to the controller.",
    ),
    key(
        Broker,
        "broker.session.timeout.ms",
        integer(1, INT_MAX),
        "9000",
        "Time without heartbeats after which a broker is fenced: it loses its leaderships and leaves every ISR. A restarted \
         broker cannot rejoin until its old session has expired.",
    ),
    key(
        Broker,
        "controller.quorum.request.timeout.ms",
        integer(1, INT_MAX),
        "2000",
        "Maximum time a broker or controller waits for a response from a controller.",
    ),
    key(
        Broker,
        "controller.socket.timeout.ms",
        integer(1, INT_MAX),
        "30000",
        "Maximum time a broker waits for the controller's response to a forwarded client request or an ISR change before \
         retrying.",
    ),
    key(
        Broker,
        "controller.quorum.election.timeout.ms",
        integer(1, INT_MAX),
        "1000",
        "Time a controller without a leader waits, and an election lasts, before a new election starts. Randomized up to \
         twice this value.",
    ),
    key(
        Broker,
        "controller.quorum.election.backoff.max.ms",
        integer(0, INT_MAX),
        "1000",
        "Maximum time a controller waits before starting an election after the leader has resigned and preferred other \
         successors.",
    ),
    key(
        Broker,
        "controller.quorum.append.linger.ms",
        integer(0, INT_MAX),
        "25",
        "Time the active controller accumulates metadata changes before replicating them.",
    ),
    key(
        Broker,
        "controller.quorum.fetch.timeout.ms",
        integer(1, INT_MAX),
        "2000",
        "Time without a successful fetch from the leader after which a controller starts an election. Below 500, a quorum of \
         several controllers cannot keep a leader.",
    ),
    key(
        Broker,
        "auto.leader.rebalance.enable",
        Kind::Boolean,
        "true",
        "Enables periodic election of preferred replicas as leaders.",
    ),
    key(
        Broker,
        "leader.imbalance.check.interval.seconds",
        integer(1, LONG_MAX),
        "300",
        "How often the controller checks whether partitions are led by their preferred replicas.",
    ),
    key(
        Broker,
        "leader.imbalance.per.broker.percentage",
        integer(0, INT_MAX),
        "10",
        "Removed in Kafka 4 and has no effect: leadership returns to preferred replicas regardless of the imbalance.",
    ),
    key(
        Broker,
        "default.replication.factor",
        integer(1, 32767),
        "1",
        "Replication factor of topics created without one.",
    ),
    key(
        Broker,
        "num.partitions",
        integer(1, INT_MAX),
        "1",
        "Number of partitions of topics created without a partition count.",
    ),
    dynamic(key(
        Broker,
        "min.insync.replicas",
        integer(1, INT_MAX),
        "1",
        "Minimum number of in-sync replicas required to accept a write with acks=all. Can be overridden per topic.",
    )),
    dynamic(key(
        Broker,
        "unclean.leader.election.enable",
        Kind::Boolean,
        "false",
        "Allows a replica outside the ISR to become leader as a last resort, which may lose records. Can be overridden per \
         topic.",
    )),
    key(
        Broker,
        "unclean.leader.election.interval.ms",
        integer(1, LONG_MAX),
        "300000",
        "How often a simulated controller attempts unclean elections for leaderless partitions. `tribunal serve` does not \
         wait for this interval.",
    ),
    key(
        Broker,
        "replica.lag.time.max.ms",
        integer(1, LONG_MAX),
        "30000",
        "Time after which a follower that has not caught up is removed from the ISR.",
    ),
    key(
        Broker,
        "replica.fetch.wait.max.ms",
        integer(0, INT_MAX),
        "500",
        "Maximum time a leader delays a follower's fetch while waiting for new data.",
    ),
    key(
        Broker,
        "replica.fetch.min.bytes",
        integer(0, INT_MAX),
        "1",
        "Minimum number of bytes a leader waits for before responding to a follower's fetch.",
    ),
    key(
        Broker,
        "replica.fetch.max.bytes",
        integer(0, INT_MAX),
        "1048576",
        "Maximum number of bytes per partition in a follower's fetch response.",
    ),
    key(
        Broker,
        "replica.fetch.response.max.bytes",
        integer(0, INT_MAX),
        "10485760",
        "Maximum number of bytes in a follower's fetch response.",
    ),
    key(
        Broker,
        "replica.high.watermark.checkpoint.interval.ms",
        integer(1, LONG_MAX),
        "5000",
        "How often a broker checkpoints its high watermarks to disk. After a restart, consumers can read up to the checkpoint \
         even before enough replicas are back.",
    ),
    key(
        Broker,
        "replica.fetch.backoff.ms",
        integer(0, INT_MAX),
        "1000",
        "Time a follower waits before retrying a failed fetch.",
    ),
    key(
        Broker,
        "replica.socket.timeout.ms",
        integer(1, INT_MAX),
        "30000",
        "Maximum time a follower waits for a fetch response.",
    ),
    dynamic(key(
        Broker,
        "message.max.bytes",
        integer(0, INT_MAX),
        "1048588",
        "Maximum size of a record batch. Can be overridden per topic with `max.message.bytes`.",
    )),
    key(
        Broker,
        "socket.send.buffer.bytes",
        integer(-1, INT_MAX),
        "102400",
        "Send buffer of the connections that a broker accepts. With -1 the operating system chooses. Applies only in a simulation.",
    ),
    key(
        Broker,
        "socket.receive.buffer.bytes",
        integer(-1, INT_MAX),
        "102400",
        "Receive buffer of the connections that a broker accepts. With -1 the operating system chooses. Applies only in a simulation.",
    ),
    key(
        Broker,
        "replica.socket.receive.buffer.bytes",
        integer(-1, INT_MAX),
        "65536",
        "Receive buffer of a follower's connections. With -1 the operating system chooses. Applies only in a simulation.",
    ),
    key(
        Broker,
        "socket.request.max.bytes",
        integer(1, INT_MAX),
        "104857600",
        "Maximum size of a request. The broker closes a connection that sends a larger one.",
    ),
    key(
        Broker,
        "fetch.max.bytes",
        integer(1024, INT_MAX),
        "57671680",
        "Maximum number of bytes a broker returns for a fetch request.",
    ),
    key(
        Broker,
        "max.connections",
        integer(0, INT_MAX),
        "2147483647",
        "Maximum number of connections to a broker or controller. New connections wait until one closes.",
    ),
    key(
        Broker,
        "max.connections.per.ip",
        integer(0, INT_MAX),
        "2147483647",
        "Maximum number of connections from one IP address; further ones are closed. With 0, only hosts with an override can \
         connect.",
    ),
    key(
        Broker,
        "max.connections.per.ip.overrides",
        Kind::Text,
        "",
        "Per-host overrides of `max.connections.per.ip`, such as `10.0.0.7:100,controller-2:100`.",
    ),
    key(
        Broker,
        "connections.max.idle.ms",
        integer(-1, LONG_MAX),
        "600000",
        "Time after which an idle connection is closed. -1 disables the timeout.",
    ),
    key(
        Broker,
        "max.incremental.fetch.session.cache.slots",
        integer(0, INT_MAX),
        "1000",
        "Maximum number of incremental fetch sessions a broker keeps. 0 disables them.",
    ),
    key(
        Broker,
        "replica.selector.class",
        Kind::Word(&["", RACK_AWARE_SELECTOR]),
        "",
        "Selects the replica that consumers read from: the leader if empty, otherwise an in-sync replica in the consumer's rack.",
    ),
    dynamic(key(
        Broker,
        "compression.type",
        Kind::Word(&["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"]),
        "producer",
        "Compression codec of stored batches. `producer` keeps the codec that the producer used.",
    )),
    dynamic(key(
        Broker,
        "producer.id.expiration.ms",
        integer(1, INT_MAX),
        "86400000",
        "Time without writes after which a partition expires a producer id. A later retry may create a duplicate.",
    )),
    key(
        Broker,
        "producer.id.expiration.check.interval.ms",
        integer(1, INT_MAX),
        "600000",
        "How often a broker removes expired producer ids.",
    ),
    key(
        Broker,
        "quota.window.num",
        integer(1, INT_MAX),
        "11",
        "Number of samples over which client quotas are measured.",
    ),
    key(
        Broker,
        "quota.window.size.seconds",
        integer(1, INT_MAX),
        "1",
        "Duration of each client quota sample.",
    ),
    key(
        Topic,
        "compression.type",
        Kind::Word(&["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"]),
        "producer",
        "Compression codec of stored batches. `producer` keeps the codec that the producer used.",
    ),
    key(
        Topic,
        "min.insync.replicas",
        integer(1, INT_MAX),
        "1",
        "Minimum number of in-sync replicas required to accept a write with acks=all.",
    ),
    key(
        Topic,
        "unclean.leader.election.enable",
        Kind::Boolean,
        "false",
        "Allows a replica outside the ISR to become leader as a last resort, which may lose records.",
    ),
    key(
        Topic,
        "max.message.bytes",
        integer(0, INT_MAX),
        "1048588",
        "Maximum size of a record batch in this topic.",
    ),
];
