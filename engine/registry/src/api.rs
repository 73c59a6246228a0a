//! Confluent's REST API.

use std::collections::BTreeSet;
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value, json};

use crate::compatibility::Level;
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
    let normalize = asks("normalize=true");
    let with_id = |id: &str| store.find(|one| id.parse() == Ok(one.id));
    let all = store.versions.iter();

    let found = match (method, &parts[..]) {
        ("POST", ["subjects", subject, "versions"]) => register(store, subject, source()?, normalize)?,
        ("POST", ["subjects", subject]) => look_up(store, subject, source()?, normalize)?,
        ("POST", ["compatibility", "subjects", subject, "versions", version @ ..]) if version.len() < 2 => {
            let earlier = compared(store, subject, version.first().copied())?;
            let conflict = match store.candidate(source()?, normalize) {
                Ok(candidate) => store.conflict(subject, &candidate, &earlier)?,
                Err(Refusal(_, why)) if asks("verbose=true") => Some(why),
                Err(refusal) => return Err(refusal),
            };
            let mut body = json!({"is_compatible": conflict.is_none()});
            if asks("verbose=true") {
                body["messages"] = json!(conflict.as_slice());
            }
            return Ok(body);
        }
        (_, ["config", subject @ ..]) if subject.len() < 2 => {
            return config(store, method, subject.first().copied(), body, asks("defaultToGlobal=true"));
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
        _ => return settings(method, &parts, asks("defaultToGlobal=true")),
    };

    let Source { schema, schema_type, references } = &found.source;
    let format = schema_type.unwrap_or_default();
    let serialized = asks("format=serialized");
    let converts = format == Format::Protobuf && serialized != protobuf::deserialize(schema).is_some();
    let schema =
        match converts.then(|| store.parsed(&found)).transpose()?.as_ref().map(|parsed| &parsed.schema) {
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

fn register(
    store: &mut Store,
    subject: &str,
    source: Source,
    normalize: bool,
) -> Result<Arc<Version>, Refusal> {
    if let Some(known) = store.verbatim(subject, &source).filter(|_| !normalize) {
        return Ok(known);
    }
    let candidate = store.candidate(source, normalize)?;
    if let Some(known) = store.equal(Some(subject), &candidate) {
        return Ok(known);
    }
    match store.conflict(subject, &candidate, &store.history(subject))? {
        Some(why) => Err(Refusal(
            40901,
            format!(
                "Schema being registered is incompatible with an earlier schema for subject \"{subject}\". {why}"
            ),
        )),
        None => store.add(subject, candidate),
    }
}

fn look_up(
    store: &mut Store,
    subject: &str,
    source: Source,
    normalize: bool,
) -> Result<Arc<Version>, Refusal> {
    store.version(subject, -1)?;
    if let Some(known) = store.verbatim(subject, &source).filter(|_| !normalize) {
        return Ok(known);
    }
    let candidate = store.candidate(source, normalize)?;
    store.equal(Some(subject), &candidate).ok_or_else(Refusal::not_found)
}

/// The versions that a request for a check names. A new subject has no latest version, so nothing conflicts with a schema.
fn compared(store: &Store, subject: &str, version: Option<&str>) -> Result<Vec<Arc<Version>>, Refusal> {
    let Some(number) = version.map(number).transpose()? else { return Ok(store.history(subject)) };
    match store.version(subject, number) {
        Ok(version) => Ok(vec![version]),
        Err(_) if number == -1 => Ok(Vec::new()),
        Err(_) => Err(Refusal(40402, format!("Version {number} not found."))),
    }
}

/// The compatibility level of a subject, or of the registry.
fn config(
    store: &mut Store,
    method: &str,
    subject: Option<&str>,
    body: &[u8],
    or_global: bool,
) -> Result<Value, Refusal> {
    let before = json!({"compatibilityLevel": store.level(subject)});
    let is_unset = subject.is_some_and(|subject| !store.levels.contains_key(&Some(subject.to_owned())));
    match method {
        "GET" if is_unset && !or_global => Err(unset(40408, "compatibility")),
        "GET" => Ok(before),
        "DELETE" if is_unset => Err(unset(40401, "compatibility")),
        "DELETE" => store.set_level(subject, None).map(|()| before),
        "PUT" => {
            let invalid = |why: String| Refusal(42203, format!("Invalid configuration: {why}"));
            let mut given: Map<String, Value> =
                serde_json::from_slice(body).map_err(|error| invalid(error.to_string()))?;
            let level = given.remove("compatibility").unwrap_or_default();
            if let Some((key, _)) = given.iter().find(|(_, value)| !value.is_null() && **value != false) {
                return Err(invalid(format!("`{key:.100}` is not supported; send only `compatibility`")));
            }
            let level: Level = level.as_str().unwrap_or_default().parse().map_err(invalid)?;
            store.set_level(subject, Some(level)).map(|()| json!({"compatibility": level}))
        }
        _ => Err(unsupported()),
    }
}

/// The responses that are the same in every registry.
fn settings(method: &str, parts: &[&str], or_global: bool) -> Result<Value, Refusal> {
    match (method, parts) {
        ("GET", []) => Ok(json!({})),
        ("GET", ["schemas", "types"]) => Ok(json!([Format::Json, Format::Protobuf, Format::Avro])),
        ("GET", ["mode", _]) if !or_global => Err(unset(40409, "mode")),
        ("GET", ["mode"] | ["mode", _]) => Ok(json!({"mode": "READWRITE"})),
        ("GET", _) => Err(Refusal(404, "HTTP 404 Not Found".to_owned())),
        _ => Err(unsupported()),
    }
}

fn unset(code: u32, what: &str) -> Refusal {
    Refusal(code, format!("The subject does not have subject-level {what} configured"))
}

fn unsupported() -> Refusal {
    Refusal(
        405,
        "Tribunal's schema registry only registers schemas, looks them up and checks their compatibility"
            .to_owned(),
    )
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
