//! Small texts that would take seconds or gigabytes.

use serde_json::{Value, json};
use tribunal_registry::{Level, MAX_COMPARED_BYTES, MAX_DECLARATIONS, MAX_DEPTH, MAX_NESTING, Registry};

use crate::{encode, reads, register, registered, set_level};

fn record(name: &str, types: impl IntoIterator<Item = Value>) -> Value {
    let fields = (0..).zip(types).map(|(index, type_)| json!({"name": format!("f{index}"), "type": type_}));
    json!({"type": "record", "name": name, "fields": Vec::from_iter(fields)})
}

fn nested(records: usize, innermost: Value) -> Value {
    (0..records).fold(innermost, |inner, level| record(&format!("R{level}"), [inner]))
}

fn arrays(count: usize) -> Value {
    (0..count).fold(json!("int"), |inner, _| json!({"type": "array", "items": inner}))
}

#[test]
fn an_expensive_schema_is_refused_with_its_limit() {
    let proto = |body: String| format!("syntax = \"proto3\"; {body}");
    let (long, many) = ("a".repeat(200), MAX_DECLARATIONS + 1);
    for (format, schema, limit) in [
        (
            "PROTOBUF",
            proto(format!("package {}a; message A {{ B b = 1; }}", "a.".repeat(50_000))),
            "500 bytes",
        ),
        ("PROTOBUF", proto(format!("package {}a;", "a.".repeat(50))), "50 parts"),
        ("PROTOBUF", proto(format!("message {long} {{").repeat(3) + "}}}"), "500 bytes"),
        ("PROTOBUF", proto(format!("message A {{ {} }}", "A a=1;".repeat(many))), "20000 types"),
        ("PROTOBUF", proto(format!("message A {{ {} }}", "A a=1;".repeat(4000))), "conflicts with field 'a'"),
        ("PROTOBUF", proto("message A { reserved 1 to 9, 9; }".to_owned()), "9 is reserved twice"),
        ("AVRO", record(&format!("{}.A", long.repeat(3)), []).to_string(), "500 bytes"),
        (
            "AVRO",
            json!({"type": "fixed", "name": "A", "size": 1, "aliases": vec!["B"; many]}).to_string(),
            "20000 types",
        ),
        ("AVRO", nested(MAX_NESTING + 1, json!("int")).to_string(), "32 of records"),
        ("AVRO", arrays(MAX_DEPTH + 1).to_string(), "100 levels"),
    ] {
        let response = register(&Registry::default(), "a", format, &schema);
        assert!(
            response["error_code"] == 42201 && response["message"].to_string().contains(limit),
            "{limit}: {response}"
        );
    }
}

#[test]
fn the_deepest_avro_fits_on_the_stack_of_a_thread() {
    let wrap = |count, wrap: fn(Value) -> Value| (0..count).fold(json!(1), |inner, _| wrap(inner));
    for (schema, value) in [
        (arrays(MAX_DEPTH), wrap(MAX_DEPTH, |inner| json!([inner]))),
        (nested(MAX_NESTING, json!("int")), wrap(MAX_NESTING, |inner| json!({"f0": inner}))),
        (record("R", [json!(["int", "R"])]), wrap(MAX_DEPTH / 2 - 1, |inner| json!({"f0": inner}))),
    ] {
        let (registry, encoder) = registered(&[("a.avsc", &schema.to_string())]);
        assert_eq!(registry.decode(&encode(&encoder, &value).unwrap(), None), Some(value));
        assert_eq!(reads("AVRO", &schema.to_string().replace("int", "long"), &schema.to_string()), Ok(true));
    }
}

#[test]
fn long_lists_in_a_schema_count_for_each_value() {
    let names = || (0..5000).map(|index| format!("s{index}"));
    let fields: String =
        names().zip(1..).map(|(name, number)| format!("optional int32 {name} = {number};")).collect();
    let symbols = json!({"type": "enum", "name": "E", "symbols": Vec::from_iter(names())});
    for (name, schema, item) in [
        (
            "a.json",
            json!({"properties": {"f0": {"items": {"enum": Vec::from_iter(names())}}}}).to_string(),
            json!("s0"),
        ),
        ("a.avsc", record("R", [json!({"type": "array", "items": symbols})]).to_string(), json!("s0")),
        ("a.proto", format!("message M {{ repeated N f0 = 1; }} message N {{ {fields} }}"), Value::Null),
    ] {
        let (_, encoder) = registered(&[(name, &schema)]);
        let error = encode(&encoder, &json!({"f0": vec![item; 10_000]})).unwrap_err();
        assert!(error.contains("more than 1048576 values"), "{name}: {error}");
    }
}

#[test]
fn a_transitive_check_has_a_limit() {
    let registry = Registry::with_level(Level::None);
    let schema =
        |index: usize| json!({"title": index.to_string().repeat(MAX_COMPARED_BYTES / 10)}).to_string();
    for index in 0..5 {
        register(&registry, "a", "JSON", &schema(index));
    }
    set_level(&registry, "/config", "FULL_TRANSITIVE");
    let refusal = register(&registry, "a", "JSON", &schema(5))["message"].to_string();
    assert!(refusal.contains("compares at most 8388608 bytes"), "{refusal:.300}");
}
