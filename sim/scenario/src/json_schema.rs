//! The format of scenario files as a JSON schema: with it editors complete keys and settings, and underline what is wrong.
//!
//! The schema accepts every file that `check` accepts, and the parts that such a file includes. It rejects unknown keys and words,
//! wrong types, numbers out of range and missing keys; what depends on the rest of a scenario is left to `check`.
//! `sim/tests/schema.py` compares the two. Any value may be a reference to an axis of the matrix, `"${acks}"`.

mod settings;

use serde_json::{Map, Value, json};
use tribunal_engine::config::Scope;
use tribunal_engine::variant::ProtocolVariant;

use super::action::{self, ACTIONS};
use super::disk_fault::FileKind;
use super::limits;
use super::plan::{Commit, FORMAT, Mode, Network, OnPowerLoss, PROCESSING_GUARANTEES};
use super::profile::PROFILES;
use super::schema::{self, Keys};
use super::seeds::SEEDS_MAX;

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
    (
        "top",
        "site",
        "object",
        "[site.NAME]: one of several clusters, with the keys in which it differs from [cluster]",
    ),
    ("top", "wan", "object", "The network between sites; [wan.A-B] for one pair"),
    ("top", "mirror", "object", "[mirror.NAME]: MirrorMaker 2 from one site to another"),
    ("top", "topic", "object", "[topic.NAME]"),
    ("top", "producer", "object", "[producer.NAME]"),
    ("top", "consumer", "object", "[consumer.NAME]"),
    ("top", "stream", "object", "[stream.NAME]: a stream processing application"),
    ("top", "database", "object", "[database.NAME]: tables that change, with a log and a replication slot"),
    ("top", "connector", "object", "[connector.NAME]: a Connect worker that captures a database"),
    ("top", "fault", "object", "[fault.NAME]: what breaks, and when"),
    ("expect", "that", "string", "holds GUARANTEE, breaks GUARANTEE in some seed, or a condition"),
    ("expect", "on", "object", "The variants it applies to: { acks = \"all\" }"),
    ("run", "duration", "string", "Simulated time under load: \"40s\""),
    ("run", "settle", "string", "Maximum time for the cluster to recover after the load ends"),
    ("run", "seeds", "array", "\"1..20\", 20, or a list"),
    ("run", "network", "string", "What carries the bytes between hosts: turmoil or direct"),
    ("cluster", "brokers", "integer", "Number of brokers"),
    ("cluster", "controllers", "integer", "Number of controllers: 1, 3 or 5"),
    ("cluster", "mode", "string", "dedicated, or combined: controllers run in broker processes"),
    ("cluster", "profile", "string", "Hardware profile: network, disk and CPU speeds"),
    ("cluster", "latency", "string", "One-way network latency of each message: \"0.3ms..1.5ms\""),
    (
        "cluster",
        "racks",
        "array",
        "Racks or zones, in which the brokers are placed in turn: [\"a\", \"b\", \"c\"]",
    ),
    ("cluster", "controller-racks", "array", "Racks in which dedicated controllers are placed in turn"),
    (
        "cluster",
        "latency-between-racks",
        "string",
        "One-way latency between racks; `latency` then applies within a rack",
    ),
    ("cluster", "protocol", "string", "safe, or the name of an injected bug"),
    ("cluster", "disk", "object", "[cluster.disk]"),
    ("disk", "fsync", "object", "How long a flush takes"),
    ("disk", "on-power-loss", "string", "Which unflushed data is lost on power loss"),
    (
        "disk",
        "dirty-limit",
        "string",
        "Unwritten bytes in the page cache above which writes wait for the disk: \"1GiB\"",
    ),
    ("topic", "partitions", "integer", "Number of partitions"),
    ("topic", "replication", "integer", "Replication factor"),
    (
        "topic",
        "replicas",
        "array",
        "The brokers of each partition, the preferred leader first: [[1, 2, 3], [2, 3, 1]]",
    ),
    ("producer", "rack", "array", "The rack of its instances, or a list in which they are placed in turn"),
    ("consumer", "rack", "array", "The rack of its members, or a list in which they are placed in turn"),
    ("producer", "topic", "string", "Topic to produce to"),
    ("producer", "count", "integer", "Number of producer instances"),
    (
        "producer",
        "rate",
        "string",
        "Rate of each instance: \"50/s\", \"5MB/s\", \"unlimited\", or a list of steps",
    ),
    ("producer", "tombstones", "string", "Percentage of records with a null value: \"10%\""),
    ("producer", "headers", "object", "Headers of every record: { source = \"shop\" }"),
    (
        "producer",
        "time",
        "object",
        "Event times before the send: { out-of-order = \"20%\", by = \"0s..3s\" }",
    ),
    ("time", "out-of-order", "string", "Percentage of records whose timestamp is earlier than their send"),
    ("time", "by", "string", "How much earlier it is: \"0s..3s\""),
    ("step", "from", "string", "When a step of `rate` begins, measured from the start of the load"),
    ("step", "rate", "string", "Rate of each instance from then on: \"50/s\", \"5MB/s\" or \"0/s\""),
    ("step", "ramp", "string", "Time over which the rate changes linearly from that of the previous step"),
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
    ("keys", "distinct", "integer", "Number of distinct keys"),
    ("keys", "skew", "string", "How often each key is used: \"even\", or \"zipf 1.1\""),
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
    ("stream", "from", "string", "Topic that the application reads"),
    (
        "stream",
        "steps",
        "array",
        "What it does with each record: [{ aggregate = \"count\" }, { to = \"totals\" }]",
    ),
    ("stream", "instances", "integer", "Number of instances, each with one thread"),
    ("stream", "guarantee", "string", "at-least-once or exactly-once: the setting processing.guarantee"),
    ("stream", "rack", "array", "The rack of its instances, or a list in which they are placed in turn"),
    ("steps", "filter", "string", "Keeps this percentage of the records: \"50%\""),
    ("steps", "flat-map", "integer", "Makes this number of records of each one"),
    (
        "steps",
        "rekey",
        "integer",
        "Maps the keys onto this number of keys; a later join or aggregate repartitions",
    ),
    ("steps", "join", "string", "Joins with this topic by key"),
    ("steps", "kind", "string", "inner, left or outer: which records without a match have a result"),
    ("steps", "within", "string", "How far apart the timestamps of two joined records may be"),
    ("steps", "table", "boolean", "Joins with the latest value of each key instead"),
    ("steps", "window", "string", "tumbling, hopping or session windows, for the aggregate that follows"),
    ("steps", "size", "string", "Length of a tumbling or hopping window"),
    ("steps", "advance", "string", "Time between the starts of hopping windows"),
    ("steps", "gap", "string", "Inactivity that ends a session"),
    ("steps", "grace", "string", "How long a window or a join accepts records that are out of order"),
    ("steps", "aggregate", "string", "count, sum or last, by key"),
    ("steps", "store", "string", "Name of the aggregate's state store"),
    ("steps", "emit", "string", "updates, or closed for one result when a window closes"),
    ("steps", "to", "string", "Topic for the results"),
    ("database", "tables", "object", "Each table with its number of rows at the start: { orders = 1000 }"),
    ("database", "rate", "string", "Rate of transactions: \"40/s\""),
    ("database", "rows", "string", "Rows that each transaction changes: \"1..5\""),
    (
        "database",
        "mix",
        "object",
        "Weights of the kinds of changes: { insert = 50, update = 40, delete = 8, key-change = 2 }",
    ),
    ("database", "rollback", "string", "Percentage of transactions that are rolled back"),
    ("database", "long", "object", "Transactions that stay open: { share = \"1%\", for = \"5s\" }"),
    ("database", "rack", "array", "The rack of the database"),
    ("mix", "insert", "integer", "Weight of inserts"),
    ("mix", "update", "integer", "Weight of updates"),
    ("mix", "delete", "integer", "Weight of deletes"),
    ("mix", "key-change", "integer", "Weight of updates that change the primary key"),
    ("long", "share", "string", "Percentage of transactions that stay open"),
    ("long", "for", "string", "How long they stay open"),
    ("connector", "class", "string", "postgres-source"),
    ("connector", "database", "string", "The [database.NAME] that it captures"),
    ("connector", "workers", "integer", "Number of workers; only 1 is supported"),
    ("connector", "rack", "array", "The rack of its worker"),
    ("wan", "latency", "object", "Time of a message between two sites, one way"),
    ("wan", "bandwidth", "string", "Bandwidth that all connections share, in each direction: \"100MB/s\""),
    ("wan", "loss", "string", "Percentage of messages that are lost and retransmitted"),
    ("mirror", "from", "string", "The site that it reads"),
    ("mirror", "to", "string", "The site that it writes"),
    ("mirror", "site", "string", "The site in which it runs; by default the one that it writes"),
    ("any", "site", "string", "The site that it is in; by default the first"),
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
    let producer_config = settings::config(Scope::Producer);
    let configured = |name: &str, keys: &Keys, config: Value| {
        let mut table = table(name, keys);
        extend(&mut table["properties"]["config"], config);
        table
    };
    let mut cluster = configured("cluster", schema::CLUSTER, settings::config(Scope::Broker));
    extend(&mut cluster["properties"]["disk"], table("disk", schema::DISK));
    let topic = configured("topic", schema::TOPIC, settings::config(Scope::Topic));
    let mut producer = configured("producer", schema::PRODUCER, producer_config.clone());
    extend(&mut producer["properties"]["transaction"], table("transaction", schema::TRANSACTION));
    extend(&mut producer["properties"]["keys"], table("keys", schema::KEYS));
    producer["properties"]["keys"]["type"] = json!(["object", "integer", "string"]);
    let mut step = table("step", schema::STEP);
    step["required"] = json!(["from", "rate"]);
    let steps =
        json!({ "type": ["string", "array"], "items": step, "minItems": 1, "maxItems": limits::STEPS_MAX });
    extend(&mut producer["properties"]["rate"], steps);
    let mut headers = each(json!({ "type": ["string", "number", "boolean"] }));
    headers["maxProperties"] = json!(limits::HEADERS_MAX);
    extend(&mut producer["properties"]["headers"], headers);
    let mut consumer = configured("consumer", schema::CONSUMER, settings::config(Scope::Consumer));
    extend(&mut consumer["properties"]["to"], configured("to", schema::TO, producer_config));
    consumer["properties"]["to"]["type"] = json!(["object", "string"]);
    extend(&mut producer["properties"]["time"], table("time", schema::TIME));
    let mut stream = table("stream", schema::STREAM);
    let kinds = schema::STREAM_STEPS.iter().map(|keys| {
        let mut kind = table("steps", keys);
        kind["required"] = json!([keys.built[0]]);
        kind
    });
    let steps = json!({ "items": { "anyOf": kinds.collect::<Value>() }, "minItems": 1, "maxItems": limits::STREAM_STEPS_MAX });
    extend(&mut stream["properties"]["steps"], steps);
    let mut database = table("database", schema::DATABASE);
    extend(&mut database["properties"]["mix"], table("mix", schema::MIX));
    extend(&mut database["properties"]["long"], table("long", schema::LONG));
    database["properties"]["rows"]["type"] = json!(["string", "integer"]);
    let mut fault = table("fault", schema::FAULT);
    fault["properties"]["pick"]["items"] = table("fault", schema::STRIKE);
    fault["properties"]["pick"]["items"]["required"] = json!(["action"]);
    let mut top = table("top", schema::TOP);
    top["properties"]["expect"]["items"] = table("expect", schema::EXPECT);
    top["properties"]["expect"]["items"]["required"] = json!(["that"]);
    let mut site = cluster.clone();
    site["properties"].as_object_mut().map(|keys| keys.remove("protocol"));
    let mut wan = table("wan", schema::WAN);
    wan["additionalProperties"] = table("wan", schema::WAN);
    let tables = [
        ("run", table("run", schema::RUN)),
        ("site", each(site)),
        ("wan", wan),
        ("mirror", each(table("mirror", schema::MIRROR))),
        ("cluster", cluster),
        ("topic", each(topic)),
        ("producer", each(producer)),
        ("consumer", each(consumer)),
        ("stream", each(stream)),
        ("database", each(database)),
        ("connector", each(table("connector", schema::CONNECTOR))),
        ("fault", each(fault)),
    ];
    for (name, table) in tables {
        extend(&mut top["properties"][name], table);
    }
    top["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    top["title"] = json!("Tribunal scenario");
    top["allOf"] = required_keys();
    top
}

/// Which keys a file must have. One without `format` is a part of a scenario, and any key can come from an included file. The
/// keys of clients and faults can also come from `[matrix.set]`.
fn required_keys() -> Value {
    let is_whole = json!({ "required": ["format"], "not": { "required": ["include"] } });
    let sets_nothing = json!({ "properties": { "matrix": { "not": { "required": ["set"] } } } });
    let one_of = |keys: &[&str]| json!({ "anyOf": keys.iter().map(|key| json!({ "required": [key] })).collect::<Value>() });
    let of_scenario =
        json!({ "required": ["name", "run"], "properties": { "run": { "required": ["duration"] } } });
    let of_variant = json!({
        "anyOf": [{ "required": ["topic"] }, { "required": ["connector"] }],
        "properties": {
            "producer": { "additionalProperties": {
                "required": ["topic", "rate"],
                "properties": { "keys": { "required": ["distinct"] }, "time": { "required": ["out-of-order", "by"] } },
            } },
            "stream": { "additionalProperties": { "required": ["from", "steps"] } },
            "database": { "additionalProperties": { "required": ["tables", "rate"] } },
            "connector": { "additionalProperties": { "required": ["class", "database"] } },
            "mirror": { "additionalProperties": { "required": ["from", "to"] } },
            "consumer": { "additionalProperties": {
                "required": ["topics"],
                "properties": { "to": { "required": ["topic"] } },
            } },
            "fault": { "additionalProperties": {
                "allOf": [one_of(&["at", "when", "after", "every"]), one_of(&["action", "pick"])],
            } },
        },
    });
    json!([
        { "if": is_whole, "then": of_scenario },
        { "if": { "allOf": [is_whole, sets_nothing] }, "then": of_variant },
    ])
}

/// Adds the keywords of `more` to a schema.
fn extend(schema: &mut Value, more: Value) {
    if let (Some(schema), Value::Object(more)) = (schema.as_object_mut(), more) {
        schema.extend(more);
    }
}

/// A table with these properties and no others.
fn closed(properties: Value) -> Value {
    let mut table = json!({ "type": "object", "additionalProperties": false });
    table["properties"] = properties;
    table
}

/// A reference to an axis of the matrix.
const REFERENCE: &str = r"\$\{[^${}]+\}";

/// The pattern of a text that is `pattern` or a reference.
fn text_matching(pattern: &str) -> String {
    format!("^({pattern}|{REFERENCE})$")
}

/// A table with these keys.
fn table(name: &str, keys: &Keys) -> Value {
    let properties: Map<String, Value> =
        keys.built.iter().map(|key| ((*key).to_owned(), property(name, key))).collect();
    closed(properties.into())
}

fn property(table: &str, key: &str) -> Value {
    let row = rows().find(|(of, name, ..)| *name == key && [table, "any"].contains(of));
    let Some((_, _, kind, meaning)) = row else { return json!({}) };
    let reference = format!("^{REFERENCE}$");
    let mut property = match (key, kind, words(key)) {
        // Examples complete like an enumeration, and leave room for a reference.
        (.., Some(words)) => {
            json!({ "type": "string", "examples": words, "pattern": text_matching(&words.join("|")) })
        }
        ("format", ..) => json!({ "const": FORMAT }),
        ("latency" | "latency-between-racks" | "by" | "fsync" | "work" | "wait", ..) => {
            let duration = json!({ "type": "string" });
            let mut distribution = closed(json!({ "p50": duration, "p99": duration, "max": duration }));
            distribution["type"] = json!(["object", "string"]);
            distribution
        }
        ("seeds", ..) => {
            json!({ "type": ["array", "string", "integer"], "items": { "type": "integer", "minimum": 0 } })
        }
        ("records", ..) => json!({ "type": ["integer", "string"] }),
        ("keys", ..) => json!({ "pattern": reference }),
        ("tags" | "include" | "topics", ..) => json!({ "type": "array", "items": { "type": "string" } }),
        ("target" | "side-a" | "side-b" | "rack" | "api" | "client" | "racks" | "controller-racks", ..) => {
            json!({ "type": ["array", "string"], "items": { "type": "string" } })
        }
        ("replicas", ..) => json!({ "type": ["array", "string"], "pattern": reference }),
        ("pick", ..) => json!({ "type": "array", "minItems": 1, "maxItems": limits::PICKS_MAX }),
        (_, "integer" | "boolean", _) => json!({ "type": [kind, "string"], "pattern": reference }),
        _ => json!({ "type": kind }),
    };
    if let Some((min, max)) = range(key) {
        (property["minimum"], property["maximum"]) = (json!(min), json!(max));
    }
    let limit = limits::all().into_iter().find(|limit| limit.keys.contains(&key));
    let limit = limit.map_or_else(String::new, |limit| format!(". {}: at most {}", limit.what, limit.max));
    property["description"] = json!(format!("{meaning}{limit}"));
    property
}

/// The values of a key that takes one of some words.
fn words(key: &str) -> Option<Vec<&'static str>> {
    Some(match key {
        "action" => ACTIONS.iter().map(|(name, _)| *name).collect(),
        "profile" => PROFILES.iter().map(|profile| profile.name).collect(),
        "commit" => Commit::NAMED.iter().map(|(name, _)| *name).collect(),
        "network" => Network::NAMED.iter().map(|(name, _)| *name).collect(),
        "mode" => Mode::NAMED.iter().map(|(name, _)| *name).collect(),
        "protocol" => ProtocolVariant::NAMED.iter().map(|(name, ..)| *name).collect(),
        "on-power-loss" => OnPowerLoss::NAMED.iter().map(|(name, _)| *name).collect(),
        "files" => FileKind::NAMED.iter().map(|(_, name, _)| *name).collect(),
        "guarantee" => PROCESSING_GUARANTEES.iter().map(|(name, _)| *name).collect(),
        "kind" => vec!["inner", "left", "outer"],
        "window" => vec!["tumbling", "hopping", "session"],
        "aggregate" => vec!["count", "sum", "last"],
        "emit" => vec!["updates", "closed"],
        "class" => vec!["postgres-source"],
        "cut" => vec!["full", "one-way"],
        _ => return None,
    })
}

/// The smallest and the largest value of a key that takes a whole number.
fn range(key: &str) -> Option<(i64, i64)> {
    Some(match key {
        "seeds" => (1, SEEDS_MAX.cast_signed()),
        "brokers" | "replication" => (1, limits::BROKERS_MAX),
        "controllers" => (1, limits::CONTROLLERS_MAX),
        "partitions" => (1, limits::PARTITIONS_MAX),
        "count" | "members" | "instances" => (1, limits::CLIENTS_MAX),
        "keys" => (0, limits::KEYS_MAX),
        "flat-map" => (1, limits::FLAT_MAP_MAX.into()),
        "distinct" | "rekey" => (1, limits::KEYS_MAX),
        "records" => (1, limits::RECORDS_MAX.into()),
        "times" | "requests" => (1, limits::TIMES_MAX),
        "insert" | "update" | "delete" | "key-change" => (0, limits::WEIGHT_MAX),
        "workers" => (1, 1),
        "weight" => (1, limits::WEIGHT_MAX),
        "bits" => (1, limits::BITS_MAX),
        "factor" => (2, limits::FACTOR_MAX),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example_files;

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
            ("keys", schema::KEYS),
            ("step", schema::STEP),
            ("consumer", schema::CONSUMER),
            ("to", schema::TO),
            ("time", schema::TIME),
            ("stream", schema::STREAM),
            ("database", schema::DATABASE),
            ("mix", schema::MIX),
            ("long", schema::LONG),
            ("connector", schema::CONNECTOR),
            ("cluster", schema::SITE),
            ("wan", schema::WAN),
            ("mirror", schema::MIRROR),
            ("fault", schema::FAULT),
            ("fault", schema::STRIKE),
        ];
        for (name, keys) in tables.into_iter().chain(schema::STREAM_STEPS.iter().map(|keys| ("steps", keys)))
        {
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
        for file in example_files() {
            let table: toml::Table = std::fs::read_to_string(&file).expect("a text").parse().expect("TOML");
            check(&table, &schema, &file.display().to_string());
        }
    }
}
