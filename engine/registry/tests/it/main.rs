//! The registry through its public interface.

mod answers;
mod api;
mod compatibility;
mod files;
mod formats;
mod limits;
mod properties;

use std::fs;

use serde_json::{Value, json};
use tribunal_registry::{Encoder, Registry, Schema};

const AVRO: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"},
    {"name": "note", "type": ["null", "string"]},
    {"name": "status", "type": {"type": "enum", "name": "Status", "symbols": ["NEW", "PAID"]}, "default": "NEW"},
    {"name": "tags", "type": {"type": "map", "values": "int"}, "default": {}},
    {"name": "parts", "type": {"type": "array", "items": {"type": "Order"}}, "default": []}]}"#;

const PROTO: &str = r#"syntax = "proto3";
package shop;
message Order {
  sint64 id = 1;
  optional string note = 2;
  Status status = 3;
  map<string, int32> tags = 4;
  repeated Order parts = 5;
  message Line { oneof kind { string sku = 1; bytes code = 2; } }
}
enum Status { NEW = 0; PAID = 1; }"#;

const JSON: &str = r##"{"type": "object", "required": ["id"], "additionalProperties": false, "properties": {
    "id": {"type": "integer"}, "note": {"type": ["string", "null"]}, "status": {"enum": ["NEW", "PAID"]},
    "tags": {"additionalProperties": {"type": "integer"}}, "parts": {"type": "array", "items": {"$ref": "#"}}}}"##;

/// The same record in each format.
const ORDERS: [(&str, &str); 3] = [("a.avsc", AVRO), ("a.proto", PROTO), ("a.json", JSON)];

/// Writes the files, and reads the first. Its name may end in `#Message`.
fn read(files: &[(&str, &str)]) -> Result<Schema, String> {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = folder.path().join(name.split('#').next().unwrap_or(name));
        fs::create_dir_all(path.with_file_name("")).and_then(|()| fs::write(path, text)).expect("a file");
    }
    Schema::read(&folder.path().join(files[0].0))
}

fn registered(files: &[(&str, &str)]) -> (Registry, Encoder) {
    let registry = Registry::default();
    let encoder = registry.encoder("orders-value", &read(files).expect("a schema")).expect("an encoder");
    (registry, encoder)
}

fn encode(encoder: &Encoder, value: &Value) -> Result<Vec<u8>, String> {
    encoder.encode(value.to_string().as_bytes())
}

fn post(registry: &Registry, path: &str, body: &Value) -> Value {
    registry.respond("POST", path, body.to_string().as_bytes()).1
}

fn register(registry: &Registry, subject: &str, format: &str, schema: &str) -> Value {
    post(registry, &format!("/subjects/{subject}/versions"), &json!({"schemaType": format, "schema": schema}))
}

fn set_level(registry: &Registry, path: &str, level: &str) -> Value {
    registry.respond("PUT", path, json!({"compatibility": level}).to_string().as_bytes()).1
}

/// Whether `new` can read `old`, or the message of the refusal.
fn reads(format: &str, new: &str, old: &str) -> Result<bool, String> {
    let registry = Registry::default();
    let first = register(&registry, "a", format, old);
    assert_eq!(first["id"], 1, "{first}: {old}");
    let body = json!({"schemaType": format, "schema": new});
    let response = post(&registry, "/compatibility/subjects/a/versions/latest", &body);
    response["is_compatible"].as_bool().ok_or_else(|| response["message"].to_string())
}

fn get(registry: &Registry, path: &str) -> Value {
    registry.respond("GET", path, b"").1
}
