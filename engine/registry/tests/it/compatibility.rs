//! Compatibility levels, and the rules of each format.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use tribunal_registry::Registry;

use crate::{get, post, reads, register, set_level};

fn record(type_: &str) -> String {
    json!({"type": "record", "name": "Order", "fields": [{"name": "id", "type": type_}]}).to_string()
}

#[test]
fn each_level_compares_its_versions_in_its_directions() {
    let symbols = |letters: &str| {
        json!({"type": "enum", "name": "E", "symbols": Vec::from_iter(letters.chars())}).to_string()
    };
    // The subject has AB and then BC. A reader needs every symbol of the writer.
    let candidates = ["D", "BCD", "ABC", "C", "B", "CB"];
    for (level, accepted) in [
        ("NONE", &candidates[..]),
        ("BACKWARD", &["BCD", "ABC", "CB"]),
        ("BACKWARD_TRANSITIVE", &["ABC"]),
        ("FORWARD", &["C", "B", "CB"]),
        ("FORWARD_TRANSITIVE", &["B"]),
        ("FULL", &["CB"]),
        ("FULL_TRANSITIVE", &[]),
    ] {
        for candidate in candidates {
            let registry = Registry::default();
            set_level(&registry, "/config", "NONE");
            assert_eq!(
                ["AB", "BC"].map(|old| register(&registry, "a", "AVRO", &symbols(old))["id"].clone()),
                [1, 2]
            );
            assert_eq!(set_level(&registry, "/config/a", level), json!({"compatibility": level}));
            let (body, is_accepted) = (json!({"schema": symbols(candidate)}), accepted.contains(&candidate));
            let answer = post(&registry, "/compatibility/subjects/a/versions", &body);
            assert_eq!(answer, json!({"is_compatible": is_accepted}), "{level} {candidate}");
            let (status, _) = registry.respond("POST", "/subjects/a/versions", body.to_string().as_bytes());
            assert_eq!(status, if is_accepted { 200 } else { 409 }, "{level} {candidate}");
        }
    }
}

#[test]
fn a_check_has_a_real_answer_or_an_error() {
    let registry = Registry::default();
    assert_eq!(get(&registry, "/config"), json!({"compatibilityLevel": "BACKWARD"}));
    register(&registry, "o", "AVRO", &record("int"));
    let ask = |path: &str, schema: &str| {
        post(&registry, &format!("/compatibility/subjects/{path}"), &json!({"schema": schema}))
    };
    assert_eq!(ask("o/versions/1", &record("long")), json!({"is_compatible": true}));
    let why = "The new schema cannot read version 1, as the level \"BACKWARD\" requires: field `id`: int cannot be read as string";
    assert_eq!(
        ask("o/versions/latest?verbose=true", &record("string")),
        json!({"is_compatible": false, "messages": [why]})
    );
    assert_eq!(ask("new/versions/latest", &record("string"))["is_compatible"], true);
    assert_eq!(ask("o/versions/2", &record("int"))["error_code"], 40402);
    for subject in ["o", "new"] {
        assert_eq!(ask(&format!("{subject}/versions/latest"), "any text")["error_code"], 42201);
        assert_eq!(ask(&format!("{subject}/versions?verbose=true"), "any text")["is_compatible"], false);
    }
    assert_eq!(register(&registry, "o", "JSON", "{}")["error_code"], 40901);
    set_level(&registry, "/config/o", "full");
    assert_eq!(ask("o/versions/latest", &record("long"))["is_compatible"], false);
    assert_eq!(set_level(&registry, "/config/o", "MOST")["error_code"], 42203);
    assert_eq!(
        registry.respond("PUT", "/config", br#"{"compatibility": "FULL", "compatibilityGroup": "a"}"#).0,
        422
    );
}

#[test]
fn avro_types_are_compared_wherever_they_are_defined() {
    let with = |first: &str, type_: &str| {
        let inner: Value = serde_json::from_str(&record(type_)).unwrap();
        let fields = json!([{"name": first, "type": ["null", inner], "default": null}, {"name": "b", "type": "Order"}]);
        json!({"type": "record", "name": "R", "fields": fields}).to_string()
    };
    assert_eq!(reads("AVRO", &with("c", "long"), &with("a", "int")), Ok(true));
    assert_eq!(reads("AVRO", &with("c", "string"), &with("a", "int")), Ok(false));
}

#[test]
fn protobuf_has_the_rules_of_confluents_registry() {
    let file = |body: &str| {
        format!(
            "syntax = \"proto2\"; enum E {{ Z = 0; }} message A {{}} message B {{}} message M {{ {body} }}"
        )
    };
    for (old, new, is_compatible) in [
        ("optional int32 a = 1;", "optional E b = 1; optional string c = 2;", true),
        ("optional int32 a = 1;", "", true),
        ("optional int32 a = 1;", "optional sint32 a = 1;", false),
        ("optional int32 a = 1;", "optional string a = 1;", false),
        ("optional int32 a = 1;", "repeated int32 a = 1;", false),
        ("optional string a = 1;", "repeated bytes a = 1;", true),
        ("", "required int32 a = 1;", false),
        ("required int32 a = 1;", "", false),
        ("optional A a = 1;", "optional B a = 1;", false),
        ("message N {}", "", false),
        ("message N { optional M a = 1; }", "message N { optional float a = 1; }", false),
        ("map<string, int32> a = 1;", "map<string, int64> b = 1;", true),
        ("map<string, int32> a = 1;", "map<string, double> a = 1;", false),
        ("optional int32 a = 1;", "oneof o { int32 a = 1; int32 b = 2; }", true),
        ("optional int32 a = 1; optional int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", false),
        ("oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; }", false),
        ("oneof o { int32 a = 1; int32 b = 2; }", "", true),
    ] {
        assert_eq!(reads("PROTOBUF", &file(new), &file(old)), Ok(is_compatible), "{old} -> {new}");
    }
    assert_eq!(reads("PROTOBUF", "package a; message M {}", "package b; message M {}"), Ok(false));
}

#[test]
fn a_json_schema_is_judged_by_its_basic_keywords() {
    let closed =
        |properties| json!({"type": "object", "properties": properties, "additionalProperties": false});
    let referring =
        |target, title| json!({"title": title, "items": {"$ref": "#/$defs/a"}, "$defs": {"a": target}});
    let (text, number) = (json!({"type": "string"}), json!({"type": "number"}));
    for (old, new, expected) in [
        (json!({"type": "integer"}), number.clone(), Some(true)),
        (number.clone(), json!({"type": "integer"}), Some(false)),
        (closed(json!({})), closed(json!({"a": text})), Some(true)),
        (closed(json!({"a": text})), closed(json!({})), Some(false)),
        (json!({"properties": {}}), json!({"properties": {"a": text}}), Some(false)),
        (json!({"required": ["a", "b"]}), json!({"required": ["a"]}), Some(true)),
        (json!({"required": ["a"]}), json!({"required": ["a", "b"]}), Some(false)),
        (json!({"items": {"enum": [1, 2]}}), json!({"items": {"enum": [1]}}), Some(false)),
        (json!({"maxLength": 2, "pattern": "a"}), json!({"maxLength": 3}), Some(true)),
        (json!({"minimum": 2}), json!({"minimum": 3}), Some(false)),
        (json!({"pattern": "a"}), json!({"pattern": "b"}), None),
        (json!({"oneOf": [text]}), text.clone(), None),
        (referring(&text, "a"), referring(&text, "b"), Some(true)),
        (referring(&text, "a"), referring(&number, "a"), None),
    ] {
        let answer = reads("JSON", &new.to_string(), &old.to_string());
        assert!(answer.as_ref().err().is_none_or(|why| why.contains("cannot be checked")), "{answer:?}");
        assert_eq!(answer.ok(), expected, "{old} -> {new}");
    }
}

#[test]
fn a_version_that_cannot_be_checked_is_refused_with_the_way_to_go_on() {
    let edition =
        |name: u8| BASE64_STANDARD.encode([b"\x22\x03\x0a\x01", &[name][..], b"\x62\x08editions"].concat());
    for (format, old, new, cause) in [
        ("JSON", r#"{"pattern": "a"}"#, r#"{"pattern": "b"}"#, "`pattern`"),
        ("PROTOBUF", &edition(b'M'), &edition(b'N'), "proto2 or proto3"),
    ] {
        let registry = Registry::default();
        register(&registry, "a", format, old);
        let refusal = register(&registry, "a", format, new)["message"].to_string();
        assert!(refusal.contains(cause) && refusal.contains("/config/a"), "{refusal}");
        set_level(&registry, "/config/a", "NONE");
        assert_eq!(register(&registry, "a", format, new)["version"], 2);
    }
}

#[test]
fn a_new_field_needs_a_default_of_its_type() {
    for (default, expected) in [(json!(""), true), (json!(null), false), (json!(1), false)] {
        let fields =
            json!([{"name": "id", "type": "int"}, {"name": "note", "type": "string", "default": default}]);
        let next = json!({"type": "record", "name": "Order", "fields": fields}).to_string();
        assert_eq!(reads("AVRO", &next, &record("int")), Ok(expected), "{default}");
    }
}

#[test]
fn large_bounds_are_compared_exactly() {
    let [low, high] =
        [i64::MAX - 1, i64::MAX].map(|maximum| json!({"type": "integer", "maximum": maximum}).to_string());
    assert_eq!([reads("JSON", &low, &high), reads("JSON", &high, &low)], [Ok(false), Ok(true)]);
}
