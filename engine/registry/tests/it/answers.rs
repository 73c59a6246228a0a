//! What Avro for Java and fastavro made of drawn schemas and values. `tests/avro/record.py` records it.

use serde_json::{Value, json};
use tribunal_registry::JsonEncoding;

use crate::{post, reads, registered};

fn answers() -> Vec<Value> {
    let recorded = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/avro/answers.jsonl");
    let lines = std::fs::read_to_string(std::env::var_os("AVRO_ANSWERS").unwrap_or(recorded.into()))
        .expect("answers");
    let answers: Vec<_> = lines.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    assert!(answers.len() > 50);
    answers
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

/// The schema without each default of `null` whose field cannot be null.
fn without_invalid_defaults(schema: &Value) -> Value {
    let is_null = |type_: &Value| type_ == "null" || type_["type"] == "null";
    let may_be_null =
        |type_: &Value| is_null(type_) || type_.as_array().is_some_and(|all| all.iter().any(is_null));
    match schema {
        Value::Array(all) => all.iter().map(without_invalid_defaults).collect(),
        Value::Object(keys) => keys
            .iter()
            .filter(|(key, value)| *key != "default" || !value.is_null() || may_be_null(&schema["type"]))
            .map(|(key, value)| (key.clone(), without_invalid_defaults(value)))
            .collect(),
        other => other.clone(),
    }
}

#[test]
fn compatibility_is_that_of_avro_for_java_except_that_an_invalid_default_is_none() {
    for answer in answers() {
        let (old, new) = (text(&answer["schema"]), text(&answer["next"]));
        for (way, reader, writer) in [("backward", new, old), ("forward", old, new)] {
            // A schema can begin with a comment.
            let written: Value =
                serde_json::from_str(&reader[reader.find(['{', '[']).unwrap_or(0)..]).expect("JSON");
            let valid = without_invalid_defaults(&written);
            let expected = answer[way] == true
                && (valid == written || reads("AVRO", &valid.to_string(), writer) == Ok(true));
            assert_eq!(reads("AVRO", reader, writer), Ok(expected), "{reader}\n{writer}");
        }
    }
}

#[test]
fn a_file_is_found_as_avro_for_java_prints_it() {
    for answer in answers() {
        let (registry, _) = registered(&[("a.avsc", text(&answer["schema"]))]);
        let found = post(&registry, "/subjects/orders-value", &json!({"schema": answer["printed"]}));
        assert_eq!(found["id"], 1, "{found}\n{}\n{}", text(&answer["schema"]), text(&answer["printed"]));
    }
}

#[test]
fn avros_json_has_the_bytes_that_avro_for_java_and_fastavro_write() {
    for answer in answers() {
        let (registry, encoder) = registered(&[("a.avsc", text(&answer["schema"]))]);
        for value in answer["values"].as_array().unwrap() {
            let json = text(&value["json"]).as_bytes();
            let bytes = encoder.clone().with_encoding(Some(JsonEncoding::Avro)).encode(json).unwrap();
            let hex: String = bytes[5..].iter().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(hex, value["binary"], "{value}\n{}", text(&answer["schema"]));
            match encoder.encode(json) {
                Ok(unasked) => assert_eq!(unasked, bytes, "{value}"),
                Err(error) => assert!(error.contains("--json-encoding"), "{error}"),
            }
            if let Some(decoded) = value.get("decoded") {
                assert_eq!(
                    registry.decode(&bytes, None).as_ref(),
                    Some(decoded),
                    "{}",
                    text(&answer["schema"])
                );
            }
        }
    }
}
