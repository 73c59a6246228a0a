//! Settings that have an effect in production, but none in a simulation.

use tribunal_engine::config::Scope;

use crate::names::{endings, is_client, is_default, squashed};

/// What is lost when a setting is not simulated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unsupported {
    /// It changes a guarantee, so a verdict would be misleading. The text says why, and what to do.
    Guarantee(&'static str),
    /// It changes something else, such as throughput. The text says what.
    Effect(&'static str),
}

const STREAMS: &str = "this is a Kafka Streams application, not one of its clients. Give the settings to a [stream.NAME], or to a \
    trial with --streams; `tribunal run windowed-analytics` is an example";
const CONNECT: &str = "this is Kafka Connect, not one of its clients: after a crash, a connector repeats the records since its last \
    offset flush. Give the settings to a [connector.NAME], or to a trial with --worker; `tribunal run offset-flush` is an example";

/// Settings of clients under any prefix: the name, the values that are harmless, and the reason.
const OF_CLIENTS: &[(&str, &[&str], &str)] = &[
    ("processing.guarantee", &["at_least_once"], STREAMS),
    ("connector.class", &[], CONNECT),
    ("offset.flush.interval.ms", &[], CONNECT),
    ("offset.storage.topic", &[], CONNECT),
    ("offset.storage.file.filename", &[], CONNECT),
    ("exactly.once.source.support", &[], CONNECT),
    ("exactly.once.support", &[], CONNECT),
];

const OF_BROKERS: &[(&str, &[&str], &str)] = &[
    (
        "controlled.shutdown.enable",
        &["true", ""],
        "simulated brokers always hand over their partitions before they stop; remove it, and use action = \"crash\" in place \
         of \"restart\"",
    ),
    (
        "offsets.commit.required.acks",
        &["-1", ""],
        "as in Kafka 4, offset commits always wait for all in-sync replicas; remove it",
    ),
];

/// What settings affect if they differ from their default.
const EFFECTS: &[(&str, &[&str])] = &[
    (
        "throughput and latency",
        &[
            "batch.num.messages",
            "compression.gzip.level",
            "compression.level",
            "compression.lz4.level",
            "compression.zstd.level",
            "group.coordinator.append.linger.ms",
            "group.coordinator.threads",
            "num.io.threads",
            "num.network.threads",
            "num.replica.fetchers",
            "queued.max.messages.kbytes",
            "queued.max.request.bytes",
            "queued.max.requests",
            "queued.min.messages",
        ],
    ),
    (
        "recovery time",
        &[
            "controller.quorum.retry.backoff.ms",
            "initial.broker.registration.timeout.ms",
            "log.dir.failure.timeout.ms",
            "max.connection.creation.rate",
            "metadata.recovery.rebootstrap.trigger.ms",
            "metadata.recovery.strategy",
            "num.recovery.threads.per.data.dir",
            "socket.connection.setup.timeout.max.ms",
            "socket.connection.setup.timeout.ms",
            "topic.metadata.refresh.interval.ms",
        ],
    ),
    (
        "when records are deleted",
        &[
            "log.cleaner.io.max.bytes.per.second",
            "log.cleaner.threads",
            "log.index.size.max.bytes",
            "segment.index.bytes",
        ],
    ),
    (
        "when requests fail",
        &[
            "connections.max.idle.ms",
            "default.api.timeout.ms",
            "enable.gapless.guarantee",
            "log.message.timestamp.difference.max.ms",
            "max.connections.per.ip",
            "max.decompressed.message.bytes",
            "queue.buffering.max.messages",
        ],
    ),
    (
        "which broker or partition is used",
        &[
            "client.rack",
            "partitioner",
            "partitioner.availability.timeout.ms",
            "partitioner.rack.aware",
            "replica.selector.class",
        ],
    ),
    (
        "replica placement; list the racks of all brokers with `racks`, or for a trial with --racks",
        &["broker.rack"],
    ),
    ("when offsets are committed", &["commit.interval.ms", "spring.kafka.listener.ack-mode"]),
    ("whether corrupt records are detected", &["check.crcs"]),
    ("failover, which is simulated with KRaft", &["zookeeper.connect", "zookeeper.session.timeout.ms"]),
];

/// What is lost without this setting, which the simulation does not have in this scope; `None` if nothing.
#[must_use]
pub fn unsupported(scope: Scope, name: &str, value: &str) -> Option<Unsupported> {
    let (table, names) =
        if is_client(scope) { (OF_CLIENTS, endings(name)) } else { (OF_BROKERS, vec![name]) };
    let names: Vec<String> = names.into_iter().map(squashed).collect();
    if let Some((_, harmless, why)) = table.iter().find(|(known, ..)| names.contains(&squashed(known))) {
        let is_harmless = harmless.iter().any(|harmless| value.trim().eq_ignore_ascii_case(harmless));
        return (!is_harmless).then_some(Unsupported::Guarantee(why));
    }
    let is_rack_aware =
        name == "replica.selector.class" && value.trim().ends_with(".RackAwareReplicaSelector");
    if is_rack_aware || (scope, name) == (Scope::Consumer, "client.rack") {
        return None;
    }
    let (effect, _) = EFFECTS.iter().find(|(_, names)| names.contains(&name))?;
    (!is_default(scope, name, value)).then_some(Unsupported::Effect(effect))
}

/// The settings whose value decides whether they are refused.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    OF_CLIENTS
        .iter()
        .chain(OF_BROKERS)
        .filter(|(_, harmless, _)| !harmless.is_empty())
        .map(|(name, ..)| *name)
}
