//! Confluent's REST API.

use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use crate::schema::{Format, Parsed};
use crate::store::{Refusal, Source, Store, Version};
use crate::{MAX_REQUEST_BYTES, Registry, protobuf};

impl Registry {
    /// The status and the body of the response to a request. `path` has the query, and is percent-encoded.
    pub fn respond(&self, method: &str, path: &str, body: &[u8]) -> (u16, Value) {
        match route(&mut self.store(), method, path, body) {
            Ok(body) => (200, body),
            Err(Refusal(code, message)) => {
                let status = if code < 1000 { code } else { code / 100 };
                (status as u16, json!({"error_code": code, "message": message}))
            }
        }
    }
}

fn route(store: &mut Store, method: &str, target: &str, body: &[u8]) -> Result<Value, Refusal> {
    if body.len() > MAX_REQUEST_BYTES {
        return Err(Refusal(413, format!("A request may have {MAX_REQUEST_BYTES} bytes")));
    }
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let asks = |pair: &str| query.split('&').any(|one| one.eq_ignore_ascii_case(pair));
    let parts = path.split('/').filter(|part| !part.is_empty());
    let parts: Vec<_> = parts.map(|part| percent_decode_str(part).decode_utf8_lossy()).collect();
    let parts: Vec<&str> = parts.iter().map(|part| &**part).collect();
    let source = || serde_json::from_slice::<Source>(body).map_err(Refusal::invalid);
    let with_id = |id: &str| store.find(|one| id.parse() == Ok(one.id));
    let all = store.versions.iter();

    let found = match (method, &parts[..]) {
        ("POST", ["subjects", subject, "versions"]) => store.register(subject, source()?)?,
        ("POST", ["subjects", subject]) => {
            store.version(subject, -1)?;
            let guid = store.identify(&mut source()?)?;
            store.find(|one| one.guid == guid && one.subject == *subject)?
        }
        (
            "GET",
            ["subjects", subject, "versions", version] | ["subjects", subject, "versions", version, "schema"],
        ) => store.version(subject, number(version)?)?,
        ("GET", ["schemas", "ids", id] | ["schemas", "ids", id, "schema"]) => with_id(id)?,
        ("GET", ["schemas", "guids", guid]) => store.find(|one| one.guid.eq_ignore_ascii_case(guid))?,
        ("GET", ["schemas", "ids", id, list @ ("subjects" | "versions")]) => {
            let id = with_id(id)?.id;
            let entry = |one: &Version| match *list {
                "subjects" => json!(one.subject),
                _ => json!({"subject": one.subject, "version": one.version}),
            };
            return Ok(all.filter(|one| one.id == id).map(|one| entry(one)).collect());
        }
        ("GET", ["subjects", subject, "versions"]) => {
            store.version(subject, -1)?;
            return Ok(all.filter(|one| one.subject == *subject).map(|one| one.version).collect());
        }
        ("GET", ["subjects"]) => return Ok(json!(all.map(|one| &one.subject).collect::<BTreeSet<_>>())),
        _ => return settings(method, &parts, body, asks("defaultToGlobal=true")),
    };

    let Source { schema, schema_type, references } = &found.source;
    let format = schema_type.unwrap_or_default();
    let serialized = asks("format=serialized");
    let converts = format == Format::Protobuf && serialized != protobuf::deserialize(schema).is_some();
    let schema = match converts.then(|| store.parsed(&found)).transpose()?.as_deref() {
        Some(Parsed::Protobuf(file)) if serialized => protobuf::serialize(file),
        Some(Parsed::Protobuf(file)) => protobuf::print(file),
        _ => schema.clone(),
    };
    if parts.len() > 3 && parts.ends_with(&["schema"]) {
        return Ok(serde_json::from_str(&schema).unwrap_or(Value::String(schema)));
    }
    let Version { subject, version, id, guid, .. } = &*found;
    let mut body = json!({"subject": subject, "version": version, "id": id, "guid": guid, "schemaType": format, "schema": schema});
    if references.as_ref().is_some_and(|references| !references.is_empty()) {
        body["references"] = json!(references);
    }
    Ok(body)
}

/// The responses that are the same in every registry.
fn settings(method: &str, parts: &[&str], body: &[u8], or_global: bool) -> Result<Value, Refusal> {
    let unset =
        |code, what| Err(Refusal(code, format!("The subject does not have subject-level {what} configured")));
    match (method, parts) {
        ("GET", []) => Ok(json!({})),
        ("GET", ["schemas", "types"]) => Ok(json!([Format::Json, Format::Protobuf, Format::Avro])),
        ("GET", ["config", _]) if !or_global => unset(40408, "compatibility"),
        ("GET", ["mode", _]) if !or_global => unset(40409, "mode"),
        ("GET", ["config"] | ["config", _]) => Ok(json!({"compatibilityLevel": "NONE"})),
        ("GET", ["mode"] | ["mode", _]) => Ok(json!({"mode": "READWRITE"})),
        // Some clients set the level of each subject that they create.
        ("PUT", ["config"] | ["config", _]) => {
            serde_json::from_slice(body).map_err(|_| Refusal(42203, "Invalid compatibility level".to_owned()))
        }
        ("POST", ["compatibility", "subjects", _, "versions", ..]) => Ok(json!({"is_compatible": true})),
        ("GET", _) => Err(Refusal(404, "HTTP 404 Not Found".to_owned())),
        _ => Err(Refusal(
            405,
            "Tribunal's schema registry only registers schemas and looks them up".to_owned(),
        )),
    }
}

fn number(version: &str) -> Result<i64, Refusal> {
    match (version, version.parse::<i32>()) {
        ("latest", _) => Ok(-1),
        (_, Ok(number @ (-1 | 1..))) => Ok(number.into()),
        _ => Err(Refusal(
            42202,
            format!("The version '{version}' is neither a positive number nor \"latest\""),
        )),
    }
}
