//! Settings of Kafka Connect and Debezium that are refused, with the reason.

/// How distributed workers coordinate, apart from their `group.id`.
pub(super) const DISTRIBUTED: &[&str] = &[
    "config.storage.*",
    "status.storage.*",
    "scheduled.rebalance.*",
    "rebalance.timeout.ms",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "connect.protocol",
    "worker.*",
];
pub(super) const REST: &[&str] = &["listeners", "admin.listeners", "rest.*", "access.control.*"];

/// Names, and prefixes that end with `*`.
const REASONS: &[(&[&str], &str)] = &[
    (
        &["group.id"],
        "the worker is standalone, and shares no connector with others; remove it, and run one worker",
    ),
    (
        &["transforms.*", "predicates.*"],
        "there are no transformations. Without them, records and their topics can change",
    ),
    (
        &["truncate.handling.mode"],
        "it is now `skipped.operations`: `t` in place of `skip`, and `none` in place of `include`",
    ),
    (&["sanitize.field.names"], "it is now `field.name.adjustment.mode`, and only `none` is supported"),
    (&["topics.regex"], "list the topics in `topics`"),
    (&["transaction.boundary*", "offsets.storage.topic"], "sources write at least once; remove it"),
    (&["signal.*", "incremental.*"], "there are no signals and no incremental snapshots; remove it"),
    (
        &["message.key.columns"],
        "the key is the index of the table's replica identity, or its primary key. Without this setting, keys and partitions can change",
    ),
    (&["admin.override.*"], "topics are created with the worker's settings, and its `admin.` ones"),
    (
        &["security.*", "ssl.*", "sasl.*"],
        "put it among the worker's settings, or give it the prefix `producer.override.` or `consumer.override.`",
    ),
];

pub(super) fn is_among(name: &str, names: &[&str]) -> bool {
    names
        .iter()
        .any(|known| known.strip_suffix('*').map_or(name == *known, |prefix| name.starts_with(prefix)))
}

pub(super) fn reason(name: &str) -> Option<&'static str> {
    let prefixes = ["producer.override.", "consumer.override.", "producer.", "consumer."];
    let own = prefixes.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
    REASONS.iter().find(|(names, _)| is_among(own, names)).map(|(_, reason)| *reason)
}

/// Whether a setting of a worker is about its group or its REST API, and so has no effect on a single worker's connectors.
#[must_use]
pub fn is_of_distributed_worker(name: &str) -> bool {
    name == "group.id" || is_among(name, DISTRIBUTED) || is_among(name, REST)
}
