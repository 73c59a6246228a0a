//! The keys of every table.

use super::action::KEYS as KEYS_OF_ACTIONS;

/// Keys of one kind of table.
pub(crate) struct Keys {
    pub(crate) built: &'static [&'static str],
}

pub(crate) const TOP: &Keys = &Keys {
    built: &[
        "format",
        "name",
        "hypothesis",
        "tags",
        "include",
        "expect",
        "run",
        "matrix",
        "cluster",
        "site",
        "wan",
        "mirror",
        "topic",
        "producer",
        "consumer",
        "stream",
        "database",
        "connector",
        "fault",
    ],
};
pub(crate) const EXPECT: &Keys = &Keys { built: &["that", "on"] };
pub(crate) const RUN: &Keys = &Keys { built: &["duration", "settle", "seeds", "network"] };
pub(crate) const CLUSTER: &Keys = &Keys {
    built: &[
        "brokers",
        "controllers",
        "mode",
        "profile",
        "latency",
        "racks",
        "controller-racks",
        "latency-between-racks",
        "protocol",
        "disk",
        "properties-file",
        "properties",
        "config",
    ],
};
/// The keys of `[cluster]`, but for the protocol, which all sites share.
pub(crate) const SITE: &Keys = &Keys {
    built: &[
        "brokers",
        "controllers",
        "mode",
        "profile",
        "latency",
        "racks",
        "controller-racks",
        "latency-between-racks",
        "disk",
        "properties-file",
        "properties",
        "config",
    ],
};
pub(crate) const WAN: &Keys = &Keys { built: &["latency", "bandwidth", "loss"] };
pub(crate) const MIRROR: &Keys = &Keys { built: &["from", "to", "site", "config"] };
pub(crate) const DISK: &Keys = &Keys { built: &["fsync", "on-power-loss", "dirty-limit"] };
pub(crate) const TOPIC: &Keys = &Keys {
    built: &["partitions", "replication", "replicas", "site", "properties-file", "properties", "config"],
};
pub(crate) const PRODUCER: &Keys = &Keys {
    built: &[
        "topic",
        "count",
        "rate",
        "keys",
        "value-size",
        "compresses-to",
        "tombstones",
        "headers",
        "time",
        "transaction",
        "quota",
        "rack",
        "site",
        "properties-file",
        "properties",
        "config",
    ],
};
/// `transaction = { ... }` of a producer.
pub(crate) const TRANSACTION: &Keys = &Keys { built: &["records", "abort", "wait", "same-id"] };
/// An entry of `rate = [...]` of a producer.
pub(crate) const STEP: &Keys = &Keys { built: &["from", "rate", "ramp"] };
/// `keys = { ... }` of a producer.
pub(crate) const KEYS: &Keys = &Keys { built: &["distinct", "skew"] };
pub(crate) const CONSUMER: &Keys = &Keys {
    built: &[
        "topics",
        "members",
        "work",
        "commit",
        "group",
        "to",
        "quota",
        "rack",
        "site",
        "properties-file",
        "properties",
        "config",
    ],
};
/// `to = { ... }` of a consumer group.
pub(crate) const TO: &Keys = &Keys { built: &["topic", "properties-file", "properties", "config"] };
/// `time = { ... }` of a producer.
pub(crate) const TIME: &Keys = &Keys { built: &["out-of-order", "by"] };
pub(crate) const STREAM: &Keys = &Keys {
    built: &[
        "from",
        "steps",
        "instances",
        "guarantee",
        "rack",
        "site",
        "properties-file",
        "properties",
        "config",
    ],
};
/// The kinds of entries of `steps`. The first key of each names it.
pub(crate) const STREAM_STEPS: &[Keys] = &[
    Keys { built: &["filter"] },
    Keys { built: &["flat-map"] },
    Keys { built: &["rekey"] },
    Keys { built: &["join", "kind", "within", "grace", "table"] },
    Keys { built: &["window", "size", "advance", "gap", "grace"] },
    Keys { built: &["aggregate", "store", "emit"] },
    Keys { built: &["to"] },
];
pub(crate) const DATABASE: &Keys =
    &Keys { built: &["tables", "rate", "rows", "mix", "rollback", "long", "rack", "site"] };
/// `mix = { ... }` of a database.
pub(crate) const MIX: &Keys = &Keys { built: &["insert", "update", "delete", "key-change"] };
/// `long = { ... }` of a database.
pub(crate) const LONG: &Keys = &Keys { built: &["share", "for"] };
pub(crate) const CONNECTOR: &Keys = &Keys {
    built: &["class", "database", "workers", "rack", "site", "properties-file", "properties", "config"],
};
/// Of the keys of a consumer, those that only a group has.
pub(crate) const GROUP: &[&str] = &["work", "commit", "group", "to"];
pub(crate) const FAULT: &Keys =
    &Keys { built: &joined::<{ FAULT_ITSELF.len() + ACTION_KEYS.len() }>(FAULT_ITSELF) };
/// An entry of `pick`.
pub(crate) const STRIKE: &Keys =
    &Keys { built: &joined::<{ STRIKE_ITSELF.len() + ACTION_KEYS.len() }>(STRIKE_ITSELF) };

/// The keys of a fault that have a meaning whatever its action is.
const FAULT_ITSELF: &[&str] = &[
    "at", "when", "after", "every", "from", "until", "times", "chance", "pick", "action", "for", "optional",
];
/// The keys of an entry of `pick` that have a meaning whatever its action is.
pub(crate) const STRIKE_ITSELF: &[&str] = &["weight", "action", "for"];

/// The keys that only some actions have; which, says the table of actions.
pub(crate) const ACTION_KEYS: &[&str] = &{
    let mut names = [""; KEYS_OF_ACTIONS.len()];
    let mut index = 0;
    while index < names.len() {
        names[index] = KEYS_OF_ACTIONS[index].0;
        index += 1;
    }
    names
};

/// `itself`, then [`ACTION_KEYS`].
const fn joined<const COUNT: usize>(itself: &[&'static str]) -> [&'static str; COUNT] {
    let mut names = [""; COUNT];
    let mut index = 0;
    while index < COUNT {
        names[index] = if index < itself.len() { itself[index] } else { ACTION_KEYS[index - itself.len()] };
        index += 1;
    }
    names
}

/// Where a key that is unknown here would be right.
pub(crate) fn elsewhere(key: &str) -> Option<String> {
    let tables: &[(&str, &Keys)] = &[
        ("at the top of the file, before the first table", TOP),
        ("in [run]", RUN),
        ("in [cluster]", CLUSTER),
        ("in [cluster.disk]", DISK),
        ("in [topic.NAME]", TOPIC),
        ("in [producer.NAME]", PRODUCER),
        ("in [consumer.NAME]", CONSUMER),
        ("in `transaction = { ... }` of a producer", TRANSACTION),
        ("in [fault.NAME]", FAULT),
        ("in an entry of `pick` of a fault", STRIKE),
        ("in [stream.NAME]", STREAM),
        ("in [database.NAME]", DATABASE),
        ("in [connector.NAME]", CONNECTOR),
        ("in [wan]", WAN),
        ("in `time = { ... }` of a producer", TIME),
        ("in a step of a producer's rate: rate = [{ from = \"0s\", rate = \"50/s\", ramp = \"30s\" }]", STEP),
    ];
    if let Some((place, _)) = tables.iter().find(|(_, keys)| keys.built.contains(&key)) {
        return Some(format!("`{key}` belongs {place}"));
    }
    let setting = tribunal_engine::config::KEYS
        .iter()
        .any(|setting| setting.name == key || first_part(setting.name) == key);
    setting.then(|| "Kafka settings go in `config = { ... }`, with their names in quotes".to_owned())
}

/// What TOML makes of an unquoted dotted name: its first part.
fn first_part(name: &str) -> &str {
    name.split('.').next().unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::TABLE;

    #[test]
    fn every_action_has_keys_and_every_key_belongs_to_an_action() {
        for row in TABLE {
            assert!(!row.keys.is_empty(), "{}", row.name);
            assert!(row.keys.iter().all(|key| ACTION_KEYS.contains(key)), "{}", row.name);
        }
        for key in ACTION_KEYS {
            assert!(TABLE.iter().any(|row| row.keys.contains(key)), "{key}");
            assert!(!FAULT_ITSELF.contains(key) && !STRIKE_ITSELF.contains(key), "every fault has `{key}`");
        }
    }
}
