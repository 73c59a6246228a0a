//! The schema of a `config` table: the names of Kafka's settings, and their values.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tribunal_engine::config::{KEYS, Key, Kind, Scope, kafka, librdkafka, unbuilt};
use tribunal_engine::message::ConfigType;

use super::super::{Severity, codes, parse};
use super::{closed, text_matching};

/// A `config` table with the settings of `scope`.
pub(super) fn config(scope: Scope) -> Value {
    let mut config = closed(json!({}));
    for key in KEYS.iter().filter(|key| key.scope == scope) {
        let mut value = value(key);
        value["description"] = json!(format!("{} Kafka's default: {}.", key.doc, key.default));
        add(&mut config, key.name, &value);
    }
    for name in other_names(scope) {
        match name.strip_suffix('.') {
            Some(prefix) => {
                config["patternProperties"][format!("^{}", name.replace('.', "\\."))] = json!({});
                let table = unquoted(&mut config, prefix);
                table["additionalProperties"] = json!(true);
            }
            None => add(&mut config, name, &json!({})),
        }
    }
    config
}

/// Adds a setting under its quoted name, and as TOML reads the name without quotes: `linger.ms` is `ms` in the table `linger`.
fn add(config: &mut Value, name: &str, value: &Value) {
    if let Some((path, last)) = name.rsplit_once('.') {
        config["properties"][name] = value.clone();
        merge(&mut unquoted(config, path)["properties"][last], value);
    } else {
        merge(&mut config["properties"][name], value);
    }
}

/// A name can be both a setting and the beginning of others.
fn merge(known: &mut Value, value: &Value) {
    if known.is_null() {
        *known = value.clone();
    } else if let Some(known) = known.as_object_mut() {
        known.remove("type");
    }
}

/// The table that a dotted `path` without quotes leads to.
fn unquoted<'a>(config: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.').fold(config, |table, part| {
        let inner = &mut table["properties"][part];
        merge(inner, &json!({ "type": "object" }));
        if inner["additionalProperties"].is_null() {
            inner["additionalProperties"] = json!(false);
            // The rest of a name can be in quotes.
            inner["patternProperties"] = json!({ "\\.": {} });
        }
        inner
    })
}

/// The names that `check` accepts besides the engine's own. One that ends in `.` stands for all that start so.
///
/// The rules for that are many, so this asks `check` about every candidate instead of repeating them.
fn other_names(scope: Scope) -> Vec<&'static str> {
    const PREFIXES: [&str; 4] = ["spring.kafka.", "kafka.", "producer.", "consumer."];
    let table = match scope {
        Scope::Topic => "topic.t",
        Scope::Producer => "producer.p",
        Scope::Consumer => "consumer.c",
        Scope::Broker | Scope::Group | Scope::ClientMetrics => "cluster",
    };
    let own = || KEYS.iter().filter(|key| key.scope == scope).map(|key| key.name);
    let mut names: BTreeSet<&str> = kafka::SETTINGS.iter().map(|setting| setting.name).collect();
    names.extend(unbuilt::others().chain(librdkafka::names()).chain(PREFIXES));
    names.retain(|name| own().all(|own| own != *name));
    // Every client has this setting, so it can follow a prefix.
    let completed = |name: &str| if name.ends_with('.') { "request.timeout.ms" } else { "" };
    let lines: String = names.iter().map(|name| format!("\"{name}{}\" = \"\"\n", completed(name))).collect();
    let problems = parse("schema", &format!("[{table}.config]\n{lines}")).err();
    let errors = problems
        .iter()
        .flat_map(|problems| &problems.problems)
        .filter(|problem| problem.severity == Severity::Error && problem.code != codes::BAD_SETTING.id);
    let refused: BTreeSet<usize> = errors.map(|problem| problem.line).collect();
    (2..).zip(names).filter(|(line, _)| !refused.contains(line)).map(|(_, name)| name).collect()
}

/// The values of a setting. Kafka reads each from a text, so numbers can have quotes.
fn value(key: &Key) -> Value {
    let is_list =
        kafka::setting(key.scope, key.name).is_some_and(|known| known.value_type == ConfigType::List);
    let with_text = |kind: &str, pattern: &str| json!({ "type": [kind, "string"], "pattern": text_matching(&format!("\\s*({pattern})\\s*")) });
    match key.kind {
        Kind::Boolean => with_text("boolean", &in_any_case("true|false")),
        Kind::Integer { min, max } => {
            let mut value = with_text("integer", "[+-]?[0-9]+");
            // Some settings take every negative number for "unlimited".
            if min.checked_sub(1).is_some_and(|below| key.parse(&below.to_string()).is_err()) {
                value["minimum"] = json!(min);
            }
            if max < i64::MAX {
                value["maximum"] = json!(max);
            }
            value
        }
        Kind::Ratio => json!({ "type": ["number", "string"], "minimum": 0, "maximum": 1 }),
        // A word that ends in a colon takes an argument.
        Kind::Word(words) if is_list || words.iter().any(|word| word.ends_with(':')) => {
            json!({ "type": "string", "examples": words })
        }
        Kind::Word(words) => {
            let pattern = in_any_case(&words.join("|")).replace('.', "\\.");
            let numbers = || words.iter().filter_map(|word| word.parse::<i64>().ok());
            let mut value = with_text("integer", &pattern);
            match numbers().min().zip(numbers().max()) {
                Some((min, max)) => (value["minimum"], value["maximum"]) = (json!(min), json!(max)),
                None => value["type"] = json!("string"),
            }
            value["examples"] = json!(words);
            value
        }
        Kind::Text => json!({ "type": ["string", "number", "boolean"] }),
    }
}

/// JSON schemas have no flag for that.
fn in_any_case(pattern: &str) -> String {
    let both = |c: char| format!("[{}{}]", c.to_ascii_lowercase(), c.to_ascii_uppercase());
    pattern.chars().map(|c| if c.is_ascii_alphabetic() { both(c) } else { c.to_string() }).collect()
}
