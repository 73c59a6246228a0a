//! Settings of Kafka Connect and Debezium that are refused, with the reason.

const DISTRIBUTED: &[&str] = &[
    "group.id",
    "config.storage.*",
    "status.storage.*",
    "scheduled.rebalance.*",
    "rebalance.timeout.ms",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "connect.protocol",
    "worker.*",
];
const REST: &[&str] = &["listeners", "admin.listeners", "rest.*", "access.control.*"];

/// Names, and prefixes that end with `*`.
const REASONS: &[(&[&str], &str)] = &[
    (
        &["heartbeat.*"],
        "no heartbeats are needed, because the worker is standalone and a replication slot advances even while the captured \
         tables are idle; remove it",
    ),
    (DISTRIBUTED, "the worker is standalone; remove it"),
    (REST, "the worker has no REST API; remove it, and name the connectors' files on the command line"),
    (&["transforms.*", "predicates.*"], "there are no transformations; remove it"),
    (&["topics.regex"], "list the topics in `topics`"),
    (&["transaction.boundary*", "offsets.storage.topic"], "sources write at least once; remove it"),
    (&["signal.*", "incremental.*"], "there are no signals and no incremental snapshots; remove it"),
    (
        &["message.key.columns"],
        "the key is the table's primary key, or the index of its replica identity; remove it",
    ),
    (
        &["security.*", "ssl.*", "sasl.*", "database.ssl*"],
        "connections have neither TLS nor SASL; connect through a tunnel, or within a trusted network",
    ),
];

fn is_among(name: &str, names: &[&str]) -> bool {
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
    is_among(name, DISTRIBUTED) || is_among(name, REST)
}
