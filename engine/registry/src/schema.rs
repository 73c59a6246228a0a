//! A schema in any of the three formats, and how it is read from files.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Component, Path};
use std::sync::Arc;

use prost_reflect::{FileDescriptor, MessageDescriptor};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::avro::Avro;
use crate::{MAX_REFERENCES, MAX_SCHEMA_BYTES, protobuf};

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Format {
    #[default]
    #[serde(alias = "")]
    Avro,
    Protobuf,
    Json,
}

#[derive(Debug)]
pub(crate) enum Parsed {
    Avro(Avro),
    Protobuf(FileDescriptor),
    Json(Value),
    /// A descriptor that protox cannot compile, such as one of an edition. Clients can share it, but nothing is decoded.
    Opaque(String),
}

impl Parsed {
    pub(crate) fn new(
        format: Format,
        text: &str,
        imports: BTreeMap<String, String>,
    ) -> Result<Parsed, String> {
        match format {
            Format::Avro => Avro::parse(text, imports.values()).map(Parsed::Avro),
            Format::Json => match serde_json::from_str(text).map_err(|error| error.to_string())? {
                schema @ (Value::Object(_) | Value::Bool(_)) => Ok(Parsed::Json(schema)),
                _ => Err("a JSON Schema is an object".to_owned()),
            },
            // Confluent's name for a file that has none.
            Format::Protobuf => match protobuf::compile("default", text, imports) {
                Err(_) if protobuf::deserialize(text).is_some() => Ok(Parsed::Opaque(text.to_owned())),
                compiled => compiled.map(Parsed::Protobuf),
            },
        }
    }

    /// The same for schemas that mean the same.
    pub(crate) fn canonical(&self) -> String {
        match self {
            Parsed::Avro(Avro { json, .. }) | Parsed::Json(json) => json.to_string(),
            Parsed::Protobuf(file) => protobuf::print(file),
            Parsed::Opaque(text) => text.clone(),
        }
    }
}

/// A valid schema from a file.
#[derive(Clone, Debug)]
pub struct Schema {
    pub(crate) format: Format,
    pub(crate) text: String,
    /// The texts of the files that a `.proto` imports, by name.
    pub(crate) imports: BTreeMap<String, String>,
    pub(crate) parsed: Arc<Parsed>,
    pub(crate) message: Option<MessageDescriptor>,
}

impl Schema {
    /// Reads `FILE.avsc`, `FILE.json` (a JSON Schema), `FILE.proto` (its first message) or `FILE.proto#Message`.
    /// An import is looked for from the folder of the file, and then from each folder above it.
    pub fn read(given: &Path) -> Result<Schema, String> {
        let split = given.to_str().and_then(|given| given.rsplit_once('#'));
        let split = split.filter(|(path, _)| path.ends_with(".proto"));
        let (path, message) = split.map_or((given, None), |(path, message)| (Path::new(path), Some(message)));
        Schema::load(path, message).map_err(|why| format!("{}: {why}", path.display()))
    }

    fn load(path: &Path, wanted: Option<&str>) -> Result<Schema, String> {
        let format = match path.extension().and_then(|extension| extension.to_str()) {
            Some("avsc") => Format::Avro,
            Some("proto") => Format::Protobuf,
            Some("json") => Format::Json,
            _ => return Err("the name of a schema must end in .avsc, .proto or .json".to_owned()),
        };
        let mut room = MAX_SCHEMA_BYTES;
        let text = read_text(path, &mut room)?;
        let (mut imports, mut message) = (BTreeMap::new(), None);
        let parsed = if format == Format::Protobuf {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            imports = read_imports(path, protobuf::imports(&name, &text)?, room)?;
            let file = protobuf::compile(&name, &text, imports.clone())?;
            message = Some(protobuf::message_named(&file, wanted)?);
            Parsed::Protobuf(file)
        } else {
            Parsed::new(format, &text, BTreeMap::new())?
        };
        if matches!(&parsed, Parsed::Json(schema) if schema["type"] == "record") {
            return Err("this is an Avro schema, so its name must end in .avsc".to_owned());
        }
        Ok(Schema { format, text, imports, parsed: Arc::new(parsed), message })
    }
}

fn read_imports(
    path: &Path,
    mut pending: Vec<String>,
    mut room: usize,
) -> Result<BTreeMap<String, String>, String> {
    let path = std::path::absolute(path).map_err(|error| error.to_string())?;
    let mut imports = BTreeMap::new();
    while let Some(name) = pending.pop() {
        if imports.contains_key(&name) || protobuf::known(&name).is_some() {
            continue;
        }
        if imports.len() == MAX_REFERENCES {
            return Err(format!("a schema may import {MAX_REFERENCES} files"));
        }
        let plain = Path::new(&name).components().all(|part| matches!(part, Component::Normal(_)));
        let found =
            path.ancestors().skip(1).map(|folder| folder.join(&name)).find(|file| plain && file.is_file());
        let found = found
            .ok_or_else(|| format!("the import {name} is not in its folder or one above: put it there"))?;
        let text = read_text(&found, &mut room).map_err(|why| format!("{name}: {why}"))?;
        pending.extend(protobuf::imports(&name, &text)?);
        imports.insert(name, text);
    }
    Ok(imports)
}

fn read_text(path: &Path, room: &mut usize) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(*room as u64 + 1).read_to_end(&mut bytes));
    let left = room.checked_sub(read.map_err(|error| error.to_string())?);
    *room = left.ok_or_else(|| format!("a schema may have {MAX_SCHEMA_BYTES} bytes, with its imports"))?;
    let text = String::from_utf8(bytes).map_err(|_| "it is not UTF-8: save it in that encoding")?;
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n"))
}
