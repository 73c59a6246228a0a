//! The format of scenario files as a JSON schema: with it editors complete keys and settings, and underline what is wrong.
//!
//! Any value may be a reference to an axis of the matrix, `"${acks}"`, so every key also takes a text.

use serde_json::{Map, Value, json};
use tribunal_engine::config::{KEYS, Kind, Scope};

use super::action::{self, ACTIONS};
use super::plan::Commit;
use super::profile::PROFILES;
use super::schema::{self, Keys};

/// What each key takes: the table it stands in, its name, the type besides text, and what it means.
const MEANINGS: &[(&str, &str, &str, &str)] = &[
    ("top", "format", "integer", "Version of the format: 1"),
    ("top", "name", "string", "Title of the scenario"),
    ("top", "hypothesis", "string", "The claim that the scenario tests"),
    ("top", "tags", "array", "Tags for finding the scenario"),
    ("top", "include", "array", "Files to merge in; values in this file override theirs"),
    ("top", "expect", "array", "What must be true for the scenario to pass"),
    ("top", "run", "object", "Duration and seeds"),
    ("top", "matrix", "object", "Values to compare, one variant per combination: acks = [\"1\", \"all\"]"),
    ("top", "cluster", "object", "Brokers, controllers, network and disks"),
    ("top", "topic", "object", "[topic.NAME]"),
    ("top", "producer", "object", "[producer.NAME]"),
    ("top", "consumer", "object", "[consumer.NAME]"),
    ("top", "fault", "object", "[fault.NAME]: what breaks, and when"),
    ("expect", "that", "string", "holds GUARANTEE, breaks GUARANTEE in some seed, or a condition"),
    ("expect", "on", "object", "The variants it applies to: { acks = \"all\" }"),
    ("run", "duration", "string", "Simulated time under load: \"40s\""),
    ("run", "settle", "string", "Maximum time for the cluster to recover after the load ends"),
    ("run", "seeds", "array", "\"1..20\", 20, or a list"),
    ("cluster", "brokers", "integer", "Number of brokers"),
    ("cluster", "controllers", "integer", "Number of controllers: 1, 3 or 5"),
    ("cluster", "mode", "string", "dedicated, or combined: controllers run in broker processes"),
    ("cluster", "profile", "string", "Hardware profile: network, disk and CPU speeds"),
    ("cluster", "latency", "string", "One-way network latency of each message: \"0.3ms..1.5ms\""),
    ("cluster", "protocol", "string", "safe, or the name of an injected bug"),
    ("cluster", "disk", "object", "[cluster.disk]"),
    ("disk", "fsync", "object", "How long a flush takes"),
    ("disk", "on-power-loss", "string", "Which unflushed data is lost on power loss"),
    ("topic", "partitions", "integer", "Number of partitions"),
    ("topic", "replication", "integer", "Replication factor"),
    ("producer", "topic", "string", "Topic to produce to"),
    ("producer", "count", "integer", "Number of producer instances"),
    ("producer", "rate", "string", "Record rate of each instance: \"50/s\""),
    ("producer", "keys", "object", "Number of distinct keys; 0 for records without a key"),
    ("producer", "value-size", "string", "Size of a record's value: \"100B\", or a range"),
    (
        "producer",
        "compresses-to",
        "string",
        "Compressed size of a value, as a percentage of the original: \"30%\"",
    ),
    (
        "producer",
        "transaction",
        "object",
        "Makes the producer transactional: { records = \"1..10\", abort = \"10%\" }",
    ),
    ("producer", "quota", "string", "Produce quota per client and broker: \"200kB/s\""),
    ("transaction", "records", "string", "Number of records per transaction"),
    ("transaction", "abort", "string", "Percentage of transactions that are aborted"),
    ("transaction", "wait", "string", "Time between the last record and the commit or abort"),
    ("transaction", "same-id", "boolean", "All instances share one transactional.id and fence each other"),
    ("consumer", "topics", "array", "Topics to consume"),
    ("consumer", "members", "integer", "Makes it a consumer group with this number of members"),
    ("consumer", "work", "string", "Processing time per record"),
    ("consumer", "commit", "string", "When offsets are committed"),
    ("consumer", "group", "string", "Group id; defaults to the name of the table"),
    ("consumer", "to", "object", "Topic to which members write one output record per input record"),
    ("consumer", "quota", "string", "Fetch quota per client and broker: \"1MB/s\""),
    ("to", "topic", "string", "Topic for the output records"),
    ("fault", "at", "string", "Fires once, at this time: \"10s\" or a range"),
    ("fault", "when", "string", "Fires once, when this condition becomes true"),
    ("fault", "after", "string", "Fires after another fault: \"other + 2s\", \"other.end + 2s\""),
    ("fault", "every", "string", "Fires repeatedly, at this interval: \"3s..8s\""),
    ("fault", "from", "string", "When `every` begins"),
    ("fault", "until", "string", "When `every` ends"),
    ("fault", "times", "integer", "Maximum number of times that `every` fires"),
    ("fault", "chance", "string", "Probability that the fault fires when triggered: \"30%\""),
    ("fault", "pick", "array", "One of several actions, chosen at random by weight"),
    ("fault", "optional", "boolean", "Whether it is acceptable that the fault never fires"),
    ("fault", "weight", "integer", "Relative weight of this entry of `pick`"),
    ("fault", "action", "string", "The kind of fault"),
    ("fault", "for", "string", "Duration of the fault; by default until the load ends"),
    ("any", "properties-file", "string", "Path of a Kafka properties file, relative to this file"),
    ("any", "properties", "string", "Contents of a properties file, inline"),
    ("any", "config", "object", "Kafka settings, with their names in quotes"),
];

fn rows() -> impl Iterator<Item = (&'static str, &'static str, &'static str, &'static str)> {
    let of_actions = action::KEYS.iter().map(|(name, kind, meaning)| ("fault", *name, *kind, *meaning));
    MEANINGS.iter().copied().chain(of_actions)
}

/// The tables that have a key of this name, and what it means there.
pub fn key_meanings(key: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    rows().filter(move |(_, name, ..)| *name == key).map(|(table, _, _, meaning)| (table, meaning))
}

/// The schema.
#[must_use]
pub fn json_schema() -> Value {
    let each = |table: Value| json!({ "type": "object", "additionalProperties": table });
    let mut top = table("top", schema::TOP, None);
    let pick = json!({ "type": "array", "items": table("fault", schema::STRIKE, None) });
    let mut fault = table("fault", schema::FAULT, None);
    fault["properties"]["pick"] = pick;
    let mut cluster = table("cluster", schema::CLUSTER, Some(Scope::Broker));
    cluster["properties"]["disk"] = table("disk", schema::DISK, None);
    let tables = [
        ("expect", json!({ "type": "array", "items": table("expect", schema::EXPECT, None) })),
        ("run", table("run", schema::RUN, None)),
        ("cluster", cluster),
        ("topic", each(table("topic", schema::TOPIC, Some(Scope::Topic)))),
        ("producer", each(table("producer", schema::PRODUCER, Some(Scope::Producer)))),
        ("consumer", each(table("consumer", schema::CONSUMER, Some(Scope::Consumer)))),
        ("fault", each(fault)),
    ];
    for (name, table) in tables {
        top["properties"][name] = table;
    }
    top["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    top["title"] = json!("Tribunal scenario");
    top["required"] = json!(["format", "name"]);
    top
}

/// A table with these keys; `config` has the settings of `scope`.
fn table(name: &str, keys: &Keys, scope: Option<Scope>) -> Value {
    let properties: Map<String, Value> = keys
        .built
        .iter()
        .map(|key| {
            let value = match (*key, scope) {
                ("config", Some(scope)) => settings(scope),
                _ => property(name, key),
            };
            ((*key).to_owned(), value)
        })
        .collect();
    json!({ "type": "object", "additionalProperties": false, "properties": properties })
}

fn property(table: &str, key: &str) -> Value {
    let row = rows().find(|(of, name, ..)| *name == key && [table, "any"].contains(of));
    let Some((_, _, kind, meaning)) = row else { return json!({}) };
    let mut property = json!({ "description": meaning });
    let words: Option<Vec<&str>> = match key {
        "action" => Some(ACTIONS.iter().map(|(name, _)| *name).collect()),
        "profile" => Some(PROFILES.iter().map(|profile| profile.name).collect()),
        "commit" => Some(Commit::NAMED.iter().map(|(name, _)| *name).collect()),
        _ => None,
    };
    match words {
        // Examples complete like an enumeration, and leave room for `${axis}`.
        Some(words) => (property["type"], property["examples"]) = (json!("string"), json!(words)),
        None if kind == "string" => property["type"] = json!("string"),
        // A number or a list may also be written as a text, and where a table stands a short form may, too.
        None if kind == "object" => {}
        None if kind == "array" => property["type"] = json!(["array", "string", "integer"]),
        None => property["type"] = json!([kind, "string"]),
    }
    property
}

fn settings(scope: Scope) -> Value {
    let settings: Map<String, Value> = KEYS
        .iter()
        .filter(|key| key.scope == scope)
        .map(|key| {
            let mut setting =
                json!({ "description": format!("{} Kafka's default: {}.", key.doc, key.default) });
            if let Kind::Word(words) = key.kind {
                setting["examples"] = json!(words);
            }
            (key.name.to_owned(), setting)
        })
        .collect();
    json!({ "type": "object", "additionalProperties": false, "properties": settings })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::library;

    #[test]
    fn every_key_has_a_meaning() {
        let tables = [
            ("top", schema::TOP),
            ("expect", schema::EXPECT),
            ("run", schema::RUN),
            ("cluster", schema::CLUSTER),
            ("disk", schema::DISK),
            ("topic", schema::TOPIC),
            ("producer", schema::PRODUCER),
            ("transaction", schema::TRANSACTION),
            ("consumer", schema::CONSUMER),
            ("to", schema::TO),
            ("fault", schema::FAULT),
            ("fault", schema::STRIKE),
        ];
        for (name, keys) in tables {
            for key in keys.built {
                assert_ne!(property(name, key), json!({}), "{name}.{key}");
            }
        }
    }

    /// Whether the schema has every key of a table, and of the tables in it.
    fn check(table: &toml::Table, schema: &Value, path: &str) {
        for (key, value) in table {
            let known = &schema["properties"][key];
            let known = if known.is_null() { &schema["additionalProperties"] } else { known };
            assert!(!known.is_null() && *known != json!(false), "{path}.{key}");
            match value {
                toml::Value::Table(table)
                    if known["properties"].is_object() || known["additionalProperties"].is_object() =>
                {
                    check(table, known, &format!("{path}.{key}"));
                }
                _ => {}
            }
        }
    }

    #[test]
    fn the_scenarios_of_the_library_fit() {
        let schema = json_schema();
        for name in library::names() {
            let table: toml::Table = library::text(name).expect("a text").parse().expect("TOML");
            check(&table, &schema, name);
        }
    }
}
