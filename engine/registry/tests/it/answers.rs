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

#[test]
fn compatibility_is_that_of_avro_for_java() {
    for answer in answers() {
        let (old, new) = (text(&answer["schema"]), text(&answer["next"]));
        let ours = [reads("AVRO", new, old), reads("AVRO", old, new)];
        assert_eq!(ours, ["backward", "forward"].map(|way| Ok(answer[way] == true)), "{old}\n{new}");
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
