//! From Avro's binary encoding to plain JSON.

use serde_avro_fast::schema::{LogicalType, RegularType as Type, SchemaKey};
use serde_json::{Map, Value};
use uuid::Uuid;

use super::Avro;
use crate::walk::Budget;
use crate::wire::get_long;

impl Avro {
    pub(crate) fn decode(&self, bytes: &[u8]) -> Option<Value> {
        // Confluent's serializers leave out the length if the whole schema is `bytes`.
        if self.json == "bytes" {
            return Some(String::from_utf8_lossy(bytes).into());
        }
        let mut reader = Reader { avro: self, bytes, budget: Budget::default() };
        reader.value(SchemaKey::root(), 0).filter(|_| reader.bytes.is_empty())
    }
}

struct Reader<'a> {
    avro: &'a Avro,
    bytes: &'a [u8],
    budget: Budget,
}

impl<'a> Reader<'a> {
    fn value(&mut self, key: SchemaKey, depth: usize) -> Option<Value> {
        self.budget.spend(depth, 0).ok()?;
        let node = &self.avro.nodes[key];
        let logical = node.logical_type.as_ref();
        Some(match &node.type_ {
            Type::Null => Value::Null,
            Type::Boolean => (self.take(1)? != [0]).into(),
            Type::Int | Type::Long => get_long(&mut self.bytes)?.into(),
            // By way of text, so that 0.1 stays 0.1.
            Type::Float => {
                f32::from_le_bytes(*self.take(4)?.as_array()?).to_string().parse::<f64>().ok()?.into()
            }
            Type::Double => f64::from_le_bytes(*self.take(8)?.as_array()?).into(),
            Type::String => String::from_utf8_lossy(self.sized()?).into(),
            Type::Bytes => binary(self.sized()?, logical),
            Type::Fixed(fixed) => binary(self.take(fixed.size)?, logical),
            Type::Enum(symbols) => {
                let symbol = symbols.symbols.get(self.size()?)?;
                self.text(symbol)?.into()
            }
            Type::Union(union) => {
                let branch = *union.variants.get(self.size()?)?;
                self.value(branch, depth + 1)?
            }
            Type::Array(array) => self.blocks(|reader| reader.value(array.items, depth + 1))?.into(),
            Type::Map(map) => Value::from_iter(self.blocks(|reader| {
                Some((String::from_utf8_lossy(reader.sized()?), reader.value(map.values, depth + 1)?))
            })?),
            Type::Record(record) => {
                let mut fields = Map::new();
                for field in &record.fields {
                    fields.insert(self.text(&field.name)?, self.value(self.avro.field(field).0, depth + 1)?);
                }
                fields.into()
            }
        })
    }

    fn blocks<T>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = get_long(&mut self.bytes)?;
            match count {
                0 => return Some(items),
                // The size of the block follows a negative count.
                ..0 => _ = self.size()?,
                _ => {}
            }
            for _ in 0..count.unsigned_abs() {
                items.push(item(self)?);
            }
        }
    }

    fn text(&mut self, of_schema: &str) -> Option<String> {
        self.budget.spend(0, of_schema.len()).ok().map(|()| of_schema.to_owned())
    }

    fn size(&mut self) -> Option<usize> {
        get_long(&mut self.bytes)?.try_into().ok()
    }

    fn sized(&mut self) -> Option<&'a [u8]> {
        self.size().and_then(|size| self.take(size))
    }

    fn take(&mut self, size: usize) -> Option<&'a [u8]> {
        self.bytes.split_off(..size)
    }
}

fn binary(bytes: &[u8], logical: Option<&LogicalType>) -> Value {
    match (logical, Uuid::from_slice(bytes)) {
        (Some(LogicalType::Uuid), Ok(uuid)) => uuid.to_string().into(),
        (Some(LogicalType::Decimal(decimal)), _) => {
            let sign = -i128::from(bytes.first().is_some_and(|first| *first > 127));
            let unscaled =
                bytes.iter().try_fold(sign, |sum, byte| Some(sum.checked_mul(256)? + i128::from(*byte)));
            let exponent = if decimal.scale == 0 { String::new() } else { format!("e-{}", decimal.scale) };
            let text = unscaled.map(|unscaled| format!("{unscaled}{exponent}")).unwrap_or_default();
            text.parse::<i64>().map_or_else(|_| text.parse::<f64>().ok().into(), Value::from)
        }
        _ => String::from_utf8_lossy(bytes).into(),
    }
}
