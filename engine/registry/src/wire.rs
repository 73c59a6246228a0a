//! Confluent's wire format: 0 and an id, or 1 and a guid; for Protobuf, the indexes of the message; and the payload.

use std::collections::BTreeMap;
use std::sync::Arc;

use prost_reflect::FileDescriptor;
use prost_reflect::prost::encoding::{decode_varint, encode_varint};
use serde_json::Value;
use uuid::Uuid;

use crate::literals::Literals;
use crate::schema::{Parsed, Schema};
use crate::store::{Reference, Refusal, Source, Store, Version};
use crate::walk::Mismatch;
use crate::{JsonEncoding, MAX_RECORD_BYTES, Registry, protobuf};

/// Turns JSON into keys or values of one registered schema.
#[derive(Clone, Debug)]
pub struct Encoder {
    schema: Schema,
    prefix: Vec<u8>,
    encoding: Option<JsonEncoding>,
}

impl Encoder {
    /// Says how the JSON stands for Avro values. Without that, a value that fits both encodings with different results is refused.
    #[must_use]
    pub fn with_encoding(self, encoding: Option<JsonEncoding>) -> Encoder {
        Encoder { encoding, ..self }
    }

    /// Encodes JSON. An error names the field.
    ///
    /// In plain JSON for Avro, a timestamp, date or time is a number or RFC 3339 text, and a decimal a number or
    /// text. Protobuf has its usual mapping, and a `Timestamp` may also be in milliseconds. Of a JSON Schema, only types,
    /// `enum`, `required`, `properties`, `additionalProperties`, `items` and a `$ref` within the file are checked.
    pub fn encode(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        Ok(self.attempt(json)?)
    }

    /// Encodes a key, which is JSON, or else the text of a string.
    pub fn encode_key(&self, key: &[u8]) -> Result<Vec<u8>, String> {
        match self.attempt(key) {
            Err(first) if !first.is_undecided => {
                let quoted = Value::from(String::from_utf8_lossy(key)).to_string();
                Ok(self
                    .attempt(quoted.as_bytes())
                    .map_err(|second| if second.is_undecided { second } else { first })?)
            }
            encoded => Ok(encoded?),
        }
    }

    fn attempt(&self, json: &[u8]) -> Result<Vec<u8>, Mismatch> {
        if json.len() > MAX_RECORD_BYTES {
            return Err(Mismatch::new(format!("a record with a schema may have {MAX_RECORD_BYTES} bytes")));
        }
        let value: Value =
            serde_json::from_slice(json).map_err(|error| Mismatch::new(format!("not JSON: {error}")))?;
        let payload = match (&*self.schema.parsed, &self.schema.message) {
            (Parsed::Avro(avro), _) => avro.encode(&value, &Literals::of(json), self.encoding)?,
            (Parsed::Json(schema), _) => schema.check(&value).map(|()| json.trim_ascii().to_vec())?,
            (_, Some(message)) => protobuf::encode(message, value)?,
            (_, None) => return Err(Mismatch::new("the schema has no message")),
        };
        Ok([&self.prefix[..], &payload].concat())
    }
}

impl Registry {
    /// Registers `schema` under `subject`, and each import of a `.proto` under its own name, as serializers do. Returns its id.
    ///
    /// This prepares a registry, so compatibility is not checked.
    pub fn register(&self, subject: &str, schema: &Schema) -> Result<u32, String> {
        let (store, file) =
            (&mut *self.store(), schema.message.as_ref().map(|message| message.parent_file()));
        let source = with_references(store, schema, &schema.text, file.as_ref(), &mut BTreeMap::new());
        Ok(source.and_then(|source| put(store, subject, source)).map_err(|refusal| refusal.1)?.id)
    }

    /// [Registers](Registry::register) `schema`, and returns its encoder.
    pub fn encoder(&self, subject: &str, schema: &Schema) -> Result<Encoder, String> {
        let id = self.register(subject, schema)?;
        let mut prefix = [&[0][..], &id.to_be_bytes()].concat();
        if let Some(message) = &schema.message {
            // A path alternates between the number of a field of the descriptor and an index.
            let indexes: Vec<_> =
                message.path().iter().skip(1).step_by(2).map(|index| i64::from(*index)).collect();
            let indexes = if indexes == [0] { &[] } else { &indexes[..] };
            put_long(indexes.len() as i64, &mut prefix);
            indexes.iter().for_each(|index| put_long(*index, &mut prefix));
        }
        Ok(Encoder { schema: schema.clone(), prefix, encoding: None })
    }

    /// A key or value as JSON, or `None` if it is not in the wire format or its schema is not registered here.
    ///
    /// Numbers are JSON numbers, unions are unwrapped, bytes are lossy text, and Protobuf's default values are present.
    /// `schema_header` is the header `__value_schema_id` or `__key_schema_id`, which takes the place of the prefix.
    pub fn decode(&self, bytes: &[u8], schema_header: Option<&[u8]>) -> Option<Value> {
        if bytes.len() > MAX_RECORD_BYTES {
            return None;
        }
        let (magic, mut rest) = schema_header.unwrap_or(bytes).split_first()?;
        let version = match magic {
            0 => {
                let id = u32::from_be_bytes(*rest.split_off(..4)?.as_array()?);
                self.store().find(|one| one.id == id)
            }
            1 => {
                let guid = Uuid::from_slice(rest.split_off(..16)?).ok()?.to_string();
                self.store().find(|one| one.guid == guid)
            }
            _ => return None,
        };
        let parsed = self.store().parsed(&*version.ok()?).ok()?;
        let payload = |rest| if schema_header.is_some() { bytes } else { rest };
        match &parsed.schema {
            Parsed::Avro(avro) => avro.decode(payload(rest)),
            Parsed::Json(_) => serde_json::from_slice(payload(rest)).ok(),
            Parsed::Protobuf(file) => {
                let mut index = || usize::try_from(get_long(&mut rest)?).ok();
                let count = index()?;
                let mut message = file.messages().nth(if count == 0 { 0 } else { index()? })?;
                for _ in 1..count {
                    let child = message.child_messages().nth(index()?)?;
                    message = child;
                }
                protobuf::decode(message, payload(rest))
            }
            Parsed::Opaque(_) => None,
        }
    }
}

fn put(store: &mut Store, subject: &str, source: Source) -> Result<Arc<Version>, Refusal> {
    let candidate = store.candidate(source, false)?;
    store.equal(Some(subject), &candidate).map_or_else(|| store.add(subject, candidate), Ok)
}

/// Registers what `file` imports. `done` has the version of each import that is registered already.
fn with_references(
    store: &mut Store,
    schema: &Schema,
    text: &str,
    file: Option<&FileDescriptor>,
    done: &mut BTreeMap<String, i64>,
) -> Result<Source, Refusal> {
    let mut references = Vec::new();
    for import in file.iter().flat_map(|file| file.dependencies()) {
        let Some((name, text)) = schema.imports.get_key_value(import.name()) else { continue };
        if !done.contains_key(name) {
            let source = with_references(store, schema, text, Some(&import), done)?;
            done.insert(name.clone(), put(store, name, source)?.version);
        }
        references.push(Reference { name: name.clone(), subject: name.clone(), version: done[name] });
    }
    Ok(Source { schema: text.to_owned(), schema_type: Some(schema.format), references: Some(references) })
}

/// A zigzag varint, as Avro and the indexes of a message have them.
pub(crate) fn put_long(number: i64, bytes: &mut Vec<u8>) {
    encode_varint(((number << 1) ^ (number >> 63)).cast_unsigned(), bytes);
}

pub(crate) fn get_long(bytes: &mut &[u8]) -> Option<i64> {
    let zigzag = decode_varint(bytes).ok()?;
    Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
}
