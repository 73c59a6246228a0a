//! Keys and values as connectors see them, between the external system and a converter.

use std::fmt;
use std::rc::Rc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess};
use serde::{Serialize, Serializer};

use crate::jackson::Jackson;

/// A value. Unlike in JSON, fields keep their order, so equal keys are serialized to equal bytes.
#[derive(Clone, PartialEq, Debug, Default)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Value {
    #[default]
    Null,
    Boolean(bool),
    Integer(i64),
    Float(f64),
    String(String),
    Bytes(Bytes),
    Array(Vec<Value>),
    Struct(Vec<(Rc<str>, Value)>),
}

impl Value {
    /// A struct with these fields.
    pub fn structure<'n>(fields: impl IntoIterator<Item = (&'n str, Value)>) -> Value {
        Value::Struct(fields.into_iter().map(|(name, value)| (name.into(), value)).collect())
    }

    /// The same struct with one more field.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Value {
        if let Value::Struct(fields) = &mut self {
            fields.push((name.into(), value.into()));
        }
        self
    }

    /// A field of a struct.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Value> {
        let Value::Struct(fields) = self else { return None };
        fields.iter().find(|(own, _)| **own == *name).map(|(_, value)| value)
    }

    /// The number, if it is an integer.
    #[must_use]
    pub fn as_integer(&self) -> Option<i64> {
        if let Value::Integer(number) = self { Some(*number) } else { None }
    }

    /// The text, if it is a string.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = self { Some(text) } else { None }
    }

    /// The value of a JSON text.
    #[must_use]
    pub fn from_json(json: &[u8]) -> Option<Value> {
        serde_json::from_slice(json).ok()
    }

    /// As JSON, with the bytes that Kafka's `JsonConverter` writes. Bytes are in Base64.
    #[must_use]
    pub fn to_json(&self) -> String {
        let mut json = Vec::with_capacity(128);
        self.serialize(&mut serde_json::Serializer::with_formatter(&mut json, Jackson))
            .expect("every value has a JSON form");
        String::from_utf8(json).expect("JSON is UTF-8")
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Value {
        Value::Boolean(value)
    }
}

impl From<i64> for Value {
    fn from(value: i64) -> Value {
        Value::Integer(value)
    }
}

impl From<&str> for Value {
    fn from(value: &str) -> Value {
        Value::String(value.to_owned())
    }
}

impl From<String> for Value {
    fn from(value: String) -> Value {
        Value::String(value)
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Value::Null => to.serialize_unit(),
            Value::Boolean(value) => to.serialize_bool(*value),
            Value::Integer(value) => to.serialize_i64(*value),
            Value::Float(value) if value.is_finite() => to.serialize_f64(*value),
            Value::Float(value) if value.is_nan() => to.serialize_str("NaN"),
            Value::Float(value) => to.serialize_str(if *value > 0.0 { "Infinity" } else { "-Infinity" }),
            Value::String(value) => to.serialize_str(value),
            Value::Bytes(value) => to.serialize_str(&BASE64.encode(value)),
            Value::Array(items) => to.collect_seq(items),
            Value::Struct(fields) => to.collect_map(fields.iter().map(|(name, value)| (&**name, value))),
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Value, D::Error> {
        from.deserialize_any(Visitor)
    }
}

struct Visitor;

impl<'de> de::Visitor<'de> for Visitor {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(i64::try_from(value).map_or(Value::Float(value as f64), Value::Integer))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(Value::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose()).collect::<Result<_, _>>().map(Value::Array)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut fields = Vec::new();
        while let Some((name, value)) = entries.next_entry::<String, Value>()? {
            fields.push((name.into(), value));
        }
        Ok(Value::Struct(fields))
    }
}

/// The type of a value, as Kafka's `JsonConverter` describes it: `{"type":"string","optional":false}`. Clones are cheap.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Schema(Rc<str>);

impl Schema {
    /// From its description.
    #[must_use]
    pub fn new(description: &Value) -> Schema {
        Schema(description.to_json().into())
    }

    /// Of a primitive type, such as `string` or `int64`.
    #[must_use]
    pub fn primitive(name: &str, is_optional: bool) -> Schema {
        Schema::new(&Value::structure([("type", name.into()), ("optional", is_optional.into())]))
    }

    /// Its description.
    #[must_use]
    pub fn as_json(&self) -> &str {
        &self.0
    }
}

/// A key or a value of a record, with its schema if it has one. The default is null, as in a tombstone.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Data {
    /// The schema.
    pub schema: Option<Schema>,
    /// The value.
    pub value: Value,
}

impl From<Value> for Data {
    fn from(value: Value) -> Data {
        Data { schema: None, value }
    }
}

/// As Kafka prints it: `Struct{id=1,name=Ada}` with a schema, and `{id=1, name=Ada}` without.
impl fmt::Display for Data {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&text(&self.value, self.schema.is_some()))
    }
}

fn text(value: &Value, has_schema: bool) -> String {
    match value {
        Value::String(value) => value.clone(),
        Value::Bytes(value) => String::from_utf8_lossy(value).into_owned(),
        Value::Array(items) => {
            format!("[{}]", items.iter().map(|item| text(item, has_schema)).collect::<Vec<_>>().join(", "))
        }
        Value::Struct(fields) => {
            let shown = fields.iter().filter(|(_, value)| !has_schema || *value != Value::Null);
            let shown: Vec<String> =
                shown.map(|(name, value)| format!("{name}={}", text(value, has_schema))).collect();
            if has_schema {
                format!("Struct{{{}}}", shown.join(","))
            } else {
                format!("{{{}}}", shown.join(", "))
            }
        }
        other => other.to_json().trim_matches('"').to_owned(),
    }
}
