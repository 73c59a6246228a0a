//! A schema in any of the three formats, and how it is read from files.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use prost_reflect::{FileDescriptor, MessageDescriptor};
use serde::{Deserialize, Serialize};

use crate::avro::Avro;
use crate::beside::{Neighbours, read_imports, read_text};
use crate::json::Json;
use crate::walk::{Budget, Mismatch};
use crate::{MAX_SCHEMA_BYTES, protobuf};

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
    Avro(Box<Avro>),
    Protobuf(FileDescriptor),
    Json(Json),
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
            Format::Avro => {
                Avro::parse(text, imports.values(), &mut |_| Ok(None)).map(Box::new).map(Parsed::Avro)
            }
            Format::Json => Json::parse(text, imports).map(Parsed::Json),
            // Confluent's name for a file that has none.
            Format::Protobuf => match protobuf::Files::load("default", text, imports)?.compile() {
                Err(_) if protobuf::deserialize(text).is_some() => Ok(Parsed::Opaque(text.to_owned())),
                compiled => compiled.map(Parsed::Protobuf),
            },
        }
    }

    /// Whether this schema can read every record that `writer` can write.
    pub(crate) fn reads(&self, writer: &Parsed, budget: &mut Budget) -> Result<(), Mismatch> {
        match (self, writer) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.reads(writer, budget),
            (Parsed::Json(reader), Parsed::Json(writer)) => reader.reads(writer, budget),
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => protobuf::reads(reader, writer, budget),
            (Parsed::Protobuf(_) | Parsed::Opaque(_), Parsed::Protobuf(_) | Parsed::Opaque(_)) => {
                Err(Mismatch::undecided("one of the descriptors does not compile as proto2 or proto3"))
            }
            _ => Err(Mismatch::new("the two have different formats")),
        }
    }

    /// The same for schemas that mean the same.
    pub(crate) fn canonical(&self) -> String {
        match self {
            Parsed::Avro(avro) => avro.normal.to_string(),
            Parsed::Json(Json { schema: json, .. }) => json.to_string(),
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
    /// An import is looked for from the folder of the file, and then from each folder above it. A named type of Avro is
    /// looked for in the `.avsc` files beside it.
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
        let mut text = read_text(path, &mut room)?;
        let (mut imports, mut message) = (BTreeMap::new(), None);
        let parsed = if format == Format::Protobuf {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            imports = read_imports(path, protobuf::imports(&name, &text)?, room)?;
            let file = protobuf::Files::load(&name, &text, imports.clone())?.compile()?;
            message = Some(protobuf::message_named(&file, wanted)?);
            Parsed::Protobuf(file)
        } else if format == Format::Avro {
            let mut neighbours = Neighbours::of(path, room);
            let avro = Avro::parse(&text, [], &mut |name| neighbours.find(name));
            let avro =
                avro.map_err(|why| neighbours.unread.iter().fold(why, |why, more| format!("{why}; {more}")))?;
            // It is registered as one schema, as generated classes have it.
            if neighbours.is_used {
                text = avro.normal.to_string();
            }
            Parsed::Avro(Box::new(avro))
        } else {
            Parsed::new(format, &text, BTreeMap::new())?
        };
        if matches!(&parsed, Parsed::Json(json) if json.schema["type"] == "record") {
            return Err("this is an Avro schema, so its name must end in .avsc".to_owned());
        }
        Ok(Schema { format, text, imports, parsed: Arc::new(parsed), message })
    }
}
