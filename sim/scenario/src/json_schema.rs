//! The format of scenario files as a JSON schema: with it editors complete keys and settings, and underline what is wrong.
//!
//! The schema accepts every file that `check` accepts, and the parts that such a file includes. It rejects unknown keys and words,
//! wrong types, numbers out of range and missing keys; what depends on the rest of a scenario is left to `check`.
//! `sim/tests/schema.py` compares the two. Any value may be a reference to an axis of the matrix, `"${acks}"`.

mod settings;

use serde_json::{Map, Value, json};

use super::limits;
use super::plan::FORMAT;
use super::read::DISTRIBUTION;
use super::schema::{Key, TableKeys, Type};
use super::seeds::SEEDS_MAX;
use super::settings::config_key;
use super::validate::TOP;

/// The schema.
#[must_use]
pub fn json_schema() -> Value {
    let mut top = table(TOP);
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
    let mut of_variant = one_of(&["topic", "connector"]);
    for key in TOP.iter() {
        if let Type::Named(keys) = key.takes
            && let Some(required) = required_in(keys)
        {
            of_variant["properties"][key.name]["additionalProperties"] = required;
        }
    }
    of_variant["properties"]["fault"]["additionalProperties"]["allOf"] =
        json!([one_of(&["at", "when", "after", "every"]), one_of(&["action", "pick"])]);
    json!([
        { "if": is_whole, "then": of_scenario },
        { "if": { "allOf": [is_whole, sets_nothing] }, "then": of_variant },
    ])
}

/// The keys that a table and the tables in it must have, if there are any. Those of `long` are left to `check`.
fn required_in(keys: &TableKeys) -> Option<Value> {
    keys.required().next()?;
    let mut schema = json!({ "required": keys.required().collect::<Value>() });
    for key in keys.iter().filter(|key| key.name != "long") {
        if let Type::Table(inner) | Type::CountOrTable(inner) | Type::TextOrTable(inner) = key.takes
            && let Some(required) = required_in(inner)
        {
            schema["properties"][key.name] = required;
        }
    }
    Some(schema)
}

/// A schema with the keywords of `more`, which replace its own.
fn with(mut schema: Value, more: Value) -> Value {
    if let (Some(schema), Value::Object(more)) = (schema.as_object_mut(), more) {
        schema.extend(more);
    }
    schema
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
fn table(keys: &TableKeys) -> Value {
    let properties: Map<String, Value> =
        keys.iter().map(|key| (key.name.to_owned(), property(key))).collect();
    closed(properties.into())
}

/// A table in a list. It is never merged with another, so it has its required keys itself.
fn item(keys: &TableKeys) -> Value {
    with(table(keys), json!({ "required": keys.required().collect::<Value>() }))
}

fn property(key: &Key) -> Value {
    // Every `config` has one description, also that of a fault.
    let meaning = if let Type::Settings(scope) = key.takes { config_key(scope).meaning } else { key.meaning };
    let limit = limits::all().into_iter().find(|limit| limit.keys.contains(&key.name));
    let limit = limit.map_or_else(String::new, |limit| format!(". {}: at most {}", limit.what, limit.max));
    with(value(key.takes), json!({ "description": format!("{meaning}{limit}") }))
}

fn value(takes: Type) -> Value {
    let reference = format!("^{REFERENCE}$");
    let text = json!({ "type": "string" });
    let each = |value: Value| json!({ "type": "object", "additionalProperties": value });
    let list =
        |item: Value, max: usize| json!({ "type": "array", "items": item, "minItems": 1, "maxItems": max });
    let or_reference = |kind: &str| json!({ "type": [kind, "string"], "pattern": reference });
    let integer =
        |min: i64, max: i64| with(or_reference("integer"), json!({ "minimum": min, "maximum": max }));
    match takes {
        Type::Format => json!({ "const": FORMAT }),
        Type::Boolean => or_reference("boolean"),
        Type::Integer(min, max) => integer(min, max),
        Type::Text(_) => text,
        // Examples complete like an enumeration, and leave room for a reference.
        Type::Word(words) => {
            with(text, json!({ "examples": words(), "pattern": text_matching(&words().join("|")) }))
        }
        Type::Texts => json!({ "type": "array", "items": text }),
        Type::Names(_) => json!({ "type": ["array", "string"], "items": text }),
        Type::Distribution => {
            let percentiles = DISTRIBUTION.iter().map(|key| (key.name, value(key.takes)));
            with(closed(percentiles.collect()), json!({ "type": ["object", "string"] }))
        }
        Type::Seeds => json!({
            "type": ["array", "string", "integer"],
            "items": { "type": "integer", "minimum": 0 },
            "minimum": 1,
            "maximum": SEEDS_MAX,
        }),
        Type::Records => {
            json!({ "type": ["integer", "string"], "minimum": 1, "maximum": limits::RECORDS_MAX })
        }
        Type::Rows => json!({ "type": ["string", "integer"] }),
        Type::Replicas => or_reference("array"),
        Type::Map | Type::Settings(None) => json!({ "type": "object" }),
        Type::Selections => json!({ "type": "array" }),
        Type::Headers => with(
            each(json!({ "type": ["string", "number", "boolean"] })),
            json!({ "maxProperties": limits::HEADERS_MAX }),
        ),
        Type::Settings(Some(scope)) => settings::config(scope),
        Type::Table(keys) => table(keys),
        Type::Named(keys) => each(table(keys)),
        Type::Wan(keys) => with(table(keys), each(table(keys))),
        Type::CountOrTable(keys) => {
            let either = with(integer(0, limits::KEYS_MAX), table(keys));
            with(either, json!({ "type": ["object", "integer", "string"] }))
        }
        Type::TextOrTable(keys) => with(table(keys), json!({ "type": ["object", "string"] })),
        Type::List(keys) => json!({ "type": "array", "items": item(keys) }),
        Type::Picks(keys) => list(item(keys), limits::PICKS_MAX),
        Type::RateOrSteps(keys) => {
            with(list(item(keys), limits::STEPS_MAX), json!({ "type": ["string", "array"] }))
        }
        Type::StreamSteps(kinds) => {
            let kinds = kinds.iter().map(|keys| with(table(keys), json!({ "required": [keys.own[0].name] })));
            list(json!({ "anyOf": kinds.collect::<Value>() }), limits::STREAM_STEPS_MAX)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example_files;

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
