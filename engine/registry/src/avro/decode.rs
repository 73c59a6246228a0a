//! From Avro's binary encoding to plain JSON.

use std::thread;

use apache_avro::Schema;
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::types::Value as Datum;
use apache_avro::util::{max_allocation_bytes, max_decode_recursion_depth};
use serde_json::Value;
use uuid::Uuid;

use super::{Avro, Types, twos_complement};
use crate::walk::Budget;
use crate::{MAX_DEPTH, MAX_VALUES};

/// The most levels that the library's decoder enters. A union and a name are levels of their own.
const LEVELS: usize = MAX_DEPTH * 3 / 2;
/// Without optimisation, that decoder takes 36 kB of stack for each level. Only so many are safe on the caller's thread.
const SHALLOW_LEVELS: usize = 16;
const STACK_BYTES: usize = LEVELS * (100 << 10);

impl Avro {
    pub(crate) fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        if self.is_raw() {
            return Some(String::from_utf8_lossy(bytes).into());
        }
        let physical = self.physical.get_or_init(|| {
            // These limits hold for the whole process. By default they are 512 MiB and 32 levels.
            max_allocation_bytes(MAX_VALUES * size_of::<(String, Datum)>());
            max_decode_recursion_depth(LEVELS);
            // With logical types, the library refuses what Avro for Java writes, such as any text as a `uuid`.
            Schema::parse(without_logical_types(&self.outline)).ok()
        });
        let physical = physical.as_ref()?;
        let mut read = || {
            let reader = GenericDatumReader::builder(physical).build().ok()?;
            reader.read_value(&mut bytes).ok().filter(|_| bytes.is_empty())
        };
        let datum = match is_within(physical, SHALLOW_LEVELS) {
            true => read(),
            false => thread::scope(|scope| {
                thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, read).ok()?.join().ok()?
            }),
        }?;
        plain(&self.types().ok()?, &self.schema, datum, 0, &mut Budget::default())
    }
}

/// Whether no value of the schema has more than so many levels. A name may lead to any depth.
fn is_within(schema: &Schema, levels: usize) -> bool {
    let inner = |schema| levels > 0 && is_within(schema, levels - 1);
    match schema {
        Schema::Ref { .. } => false,
        Schema::Array(array) => inner(&array.items),
        Schema::Map(map) => inner(&map.types),
        Schema::Union(union) => union.variants().iter().all(inner),
        Schema::Record(record) => record.fields.iter().all(|field| inner(&field.schema)),
        _ => true,
    }
}

fn without_logical_types(outline: &Value) -> Value {
    match outline {
        Value::Array(items) => items.iter().map(without_logical_types).collect(),
        Value::Object(keys) => {
            let kept = keys.iter().filter(|(key, _)| *key != "logicalType");
            kept.map(|(key, value)| (key, without_logical_types(value))).collect()
        }
        _ => outline.clone(),
    }
}

fn plain<'a>(
    types: &Types<'a>,
    schema: &'a Schema,
    datum: Datum,
    depth: usize,
    budget: &mut Budget,
) -> Option<Value> {
    budget.spend(depth, 0).ok()?;
    let mut inner = |schema, datum| plain(types, schema, datum, depth + 1, budget);
    match (types.resolve(schema), datum) {
        (Schema::Union(union), Datum::Union(index, datum)) => {
            inner(union.variants().get(index as usize)?, *datum)
        }
        (Schema::Array(array), Datum::Array(items)) => {
            items.into_iter().map(|item| inner(&array.items, item)).collect()
        }
        (Schema::Map(map), Datum::Map(entries)) => {
            entries.into_iter().map(|(key, entry)| Some((key, inner(&map.types, entry)?))).collect()
        }
        (Schema::Record(record), Datum::Record(values)) => {
            let fields = record.fields.iter().zip(values);
            fields.map(|(field, (name, datum))| Some((name, inner(&field.schema, datum)?))).collect()
        }
        (schema, Datum::Bytes(bytes) | Datum::Fixed(_, bytes)) => Some(binary(schema, &bytes)),
        // By way of text, so that 0.1 stays 0.1.
        (_, Datum::Float(number)) => Some(number.to_string().parse::<f64>().ok().into()),
        (_, Datum::Double(number)) => Some(number.into()),
        (_, other) => other.try_into().ok(),
    }
}

fn binary(schema: &Schema, bytes: &[u8]) -> Value {
    match (schema, Uuid::from_slice(bytes)) {
        (Schema::Uuid(_), Ok(uuid)) => uuid.to_string().into(),
        (Schema::Decimal(decimal), _) => {
            let exponent = if decimal.scale == 0 { String::new() } else { format!("e-{}", decimal.scale) };
            let text =
                twos_complement(bytes).map(|unscaled| format!("{unscaled}{exponent}")).unwrap_or_default();
            text.parse::<i64>().map_or_else(|_| text.parse::<f64>().ok().into(), Value::from)
        }
        _ => String::from_utf8_lossy(bytes).into(),
    }
}
