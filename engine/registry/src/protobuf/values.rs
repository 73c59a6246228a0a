//! Between JSON and Protobuf's binary encoding.

use prost_reflect::prost::Message;
use prost_reflect::prost_types::Timestamp;
use prost_reflect::{
    Cardinality, DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage, Value as Field,
};
use serde_json::{Map, Value};

use crate::walk::{Budget, Mismatch};

const TIMESTAMP: &str = "google.protobuf.Timestamp";

pub(crate) fn encode(message: &MessageDescriptor, mut value: Value) -> Result<Vec<u8>, Mismatch> {
    prepare(message, &mut value, 0, &mut Budget::default())?;
    let mut track = serde_path_to_error::Track::new();
    let read = DynamicMessage::deserialize(
        message.clone(),
        serde_path_to_error::Deserializer::new(value, &mut track),
    );
    read.map(|message| message.encode_to_vec()).map_err(|error| {
        let (path, mismatch) = (track.path(), Mismatch::new(format!("{:.200}", error.to_string())));
        if path.iter().len() == 0 { mismatch } else { mismatch.within(path.to_string()) }
    })
}

/// Finds the fields that are unknown or missing, and turns milliseconds into the text of a timestamp.
fn prepare(
    message: &MessageDescriptor,
    value: &mut Value,
    depth: usize,
    budget: &mut Budget,
) -> Result<(), Mismatch> {
    budget.spend(depth, message.fields().len())?;
    if let Some(millis) = value.as_i64().filter(|_| message.full_name() == TIMESTAMP) {
        let time =
            Timestamp { seconds: millis.div_euclid(1000), nanos: millis.rem_euclid(1000) as i32 * 1_000_000 };
        *value = time.to_string().into();
    }
    let fields = value.as_object_mut().filter(|_| message.package_name() != "google.protobuf");
    let Some(fields) = fields else { return Ok(()) };
    for (name, value) in &mut *fields {
        let field = message.get_field_by_json_name(name).or_else(|| message.get_field_by_name(name));
        let field = field.ok_or_else(|| Mismatch::unknown(name))?;
        let (kind, items): (Kind, Vec<&mut Value>) = match (field.kind(), value) {
            (Kind::Message(entry), Value::Object(map)) if field.is_map() => {
                (entry.map_entry_value_field().kind(), map.values_mut().collect())
            }
            (kind, Value::Array(items)) => (kind, items.iter_mut().collect()),
            (kind, one) => (kind, vec![one]),
        };
        // A double has rounded such a number.
        let is_rounded = |item: &&mut Value| {
            item.is_f64() && item.as_f64().is_some_and(|number| number.abs() >= 2_f64.powi(53))
        };
        if matches!(kind, Kind::Int64 | Kind::Uint64 | Kind::Sint64 | Kind::Fixed64 | Kind::Sfixed64)
            && items.iter().any(is_rounded)
        {
            return Err(
                Mismatch::new("write an integer of this size without a fraction or an exponent").within(name)
            );
        }
        let Kind::Message(inner) = kind else { continue };
        for item in items {
            prepare(&inner, item, depth + 1, budget).map_err(|error| error.within(name))?;
        }
    }
    let mut required = message.fields().filter(|field| field.cardinality() == Cardinality::Required);
    let missing =
        required.find(|field| !fields.contains_key(field.name()) && !fields.contains_key(field.json_name()));
    missing.map_or(Ok(()), |field| Err(Mismatch::missing(field.name())))
}

pub(crate) fn decode(message: MessageDescriptor, bytes: &[u8]) -> Option<Value> {
    let value = Field::Message(DynamicMessage::decode(message.clone(), bytes).ok()?);
    plain(&value, &Kind::Message(message), 0, &mut Budget::default())
}

/// Fields have the names of the `.proto` file. An unset one is left out if it can be told from its default.
fn plain(value: &Field, kind: &Kind, depth: usize, budget: &mut Budget) -> Option<Value> {
    budget.spend(depth, 0).ok()?;
    Some(match value {
        Field::Bool(value) => (*value).into(),
        Field::I32(number) => (*number).into(),
        Field::I64(number) => (*number).into(),
        Field::U32(number) => (*number).into(),
        Field::U64(number) => (*number).into(),
        // By way of text, so that 0.1 stays 0.1.
        Field::F32(number) => number.to_string().parse::<f64>().ok()?.into(),
        Field::F64(number) => (*number).into(),
        Field::String(text) => text.as_str().into(),
        Field::Bytes(bytes) => String::from_utf8_lossy(bytes).into(),
        Field::EnumNumber(number) => match kind.as_enum()?.get_value(*number) {
            Some(symbol) => budget.spend(depth, symbol.name().len()).ok().map(|()| symbol.name().into())?,
            None => (*number).into(),
        },
        Field::List(items) => {
            items.iter().map(|item| plain(item, kind, depth + 1, budget)).collect::<Option<_>>()?
        }
        Field::Map(entries) => {
            let kind = kind.as_message()?.map_entry_value_field().kind();
            let entry = |(key, value): (&MapKey, _)| {
                let key = plain(&key.clone().into(), &kind, depth, budget)?;
                Some((
                    key.as_str().map_or_else(|| key.to_string(), String::from),
                    plain(value, &kind, depth + 1, budget)?,
                ))
            };
            entries.iter().map(entry).collect::<Option<_>>()?
        }
        Field::Message(message) if message.descriptor().full_name() == TIMESTAMP => {
            message.transcode_to::<Timestamp>().ok()?.to_string().into()
        }
        Field::Message(message) => {
            let mut fields = Map::new();
            for field in message.descriptor().fields() {
                budget.spend(depth, field.name().len()).ok()?;
                if !field.supports_presence() || message.has_field(&field) {
                    let value = plain(&message.get_field(&field), &field.kind(), depth + 1, budget)?;
                    fields.insert(field.name().to_owned(), value);
                }
            }
            fields.into()
        }
    })
}
