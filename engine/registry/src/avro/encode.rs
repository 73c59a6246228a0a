//! From plain JSON to Avro's binary encoding.

use prost_reflect::prost_types::Timestamp;
use serde_avro_fast::schema::{Decimal, LogicalType, Record, RegularType as Type, SchemaKey, SchemaNode};
use serde_json::{Map, Value};
use uuid::Uuid;

use super::Avro;
use crate::walk::{Budget, Mismatch};
use crate::wire::put_long;

impl Avro {
    pub(crate) fn encode(&self, value: &Value) -> Result<Vec<u8>, Mismatch> {
        if let Some(text) = value.as_str().filter(|_| self.json == "bytes") {
            return Ok(text.into());
        }
        let mut writer =
            Writer { avro: self, bytes: Vec::new(), budget: Budget::default(), in_default: false };
        writer.value(SchemaKey::root(), value, 0).map(|()| writer.bytes)
    }
}

struct Writer<'a> {
    avro: &'a Avro,
    bytes: Vec<u8>,
    budget: Budget,
    /// In a default, each character of a string stands for one byte.
    in_default: bool,
}

impl Writer<'_> {
    fn value(&mut self, key: SchemaKey, value: &Value, depth: usize) -> Result<(), Mismatch> {
        self.budget.spend(depth, value.as_str().map_or(0, str::len))?;
        let node = &self.avro.nodes[key];
        match (&node.type_, value) {
            (Type::Union(union), _) => return self.union(&union.variants, value, depth + 1),
            (Type::Record(record), Value::Object(fields)) => return self.record(record, fields, depth + 1),
            (Type::Array(array), Value::Array(items)) => {
                self.block(items.len());
                for (index, item) in items.iter().enumerate() {
                    self.value(array.items, item, depth + 1)
                        .map_err(|error| error.within(index.to_string()))?;
                }
            }
            (Type::Map(map), Value::Object(entries)) => {
                self.block(entries.len());
                for (name, entry) in entries {
                    self.sized(name.as_bytes());
                    self.value(map.values, entry, depth + 1).map_err(|error| error.within(name))?;
                }
            }
            _ => return self.scalar(node, value).ok_or_else(|| Mismatch::expected(&describe(node), value)),
        }
        self.bytes.push(0);
        Ok(())
    }

    fn record(&mut self, record: &Record, given: &Map<String, Value>, depth: usize) -> Result<(), Mismatch> {
        if let Some(name) = given.keys().find(|name| record.fields.iter().all(|field| field.name != **name)) {
            return Err(Mismatch::unknown(name));
        }
        for field in &record.fields {
            let within = |error: Mismatch| error.within(&field.name);
            match (given.get(&field.name), self.avro.field(field)) {
                (Some(value), (key, _)) => self.value(key, value, depth).map_err(within)?,
                (None, (key, None)) => {
                    self.value(key, &Value::Null, depth).map_err(|_| Mismatch::missing(&field.name))?;
                }
                (None, (key, Some(default))) => {
                    self.budget.spend(depth, default.len())?;
                    let outer = std::mem::replace(&mut self.in_default, true);
                    let written = self.value(key, &serde_json::from_str(default).unwrap_or_default(), depth);
                    self.in_default = outer;
                    written.map_err(within)?;
                }
            }
        }
        Ok(())
    }

    /// Takes the branch that a wrapper names, or else the first that fits. Those that would change a value are tried last.
    fn union(&mut self, branches: &[SchemaKey], value: &Value, depth: usize) -> Result<(), Mismatch> {
        let nodes = &self.avro.nodes;
        let wrapper = value.as_object().filter(|keys| keys.len() == 1).and_then(|keys| keys.iter().next());
        let mut tries = Vec::new();
        for (index, key) in branches.iter().enumerate() {
            let type_ = &nodes[*key].type_;
            let names =
                |given: &str| given == name(type_) || type_.name().is_some_and(|name| name.name() == given);
            tries.extend(wrapper.filter(|(given, _)| names(given)).map(|(_, inner)| (0, index, inner)));
            let rank = match type_ {
                Type::Null if !value.is_null() => continue,
                Type::Double | Type::Bytes | Type::Fixed(_) => 2,
                Type::Float => 3,
                _ => 1,
            };
            tries.push((rank, index, value));
        }
        tries.sort_by_key(|(rank, ..)| *rank);
        let (start, mut errors) = (self.bytes.len(), Vec::new());
        for (rank, index, value) in tries {
            put_long(index as i64, &mut self.bytes);
            let Err(error) = self.value(branches[index], value, depth) else { return Ok(()) };
            self.bytes.truncate(start);
            errors.extend((rank == 0 || !error.path.is_empty()).then_some(error));
            self.budget.spend(depth, 0)?;
        }
        Err(errors.into_iter().next().unwrap_or_else(|| {
            let wanted: Vec<_> = branches.iter().map(|key| describe(&nodes[*key])).collect();
            Mismatch::expected(&wanted.join(" or "), value)
        }))
    }

    fn scalar(&mut self, node: &SchemaNode, value: &Value) -> Option<()> {
        let logical = node.logical_type.as_ref();
        let long = || value.as_i64().or_else(|| time(logical?.as_str(), value.as_str()?));
        match &node.type_ {
            Type::Null => value.as_null()?,
            Type::Boolean => self.bytes.push(value.as_bool()?.into()),
            Type::Int => put_long(i32::try_from(long()?).ok()?.into(), &mut self.bytes),
            Type::Long => put_long(long()?, &mut self.bytes),
            Type::Float => {
                self.bytes.extend(Some(value.as_f64()? as f32).filter(|it| it.is_finite())?.to_le_bytes());
            }
            Type::Double => self.bytes.extend(value.as_f64()?.to_le_bytes()),
            Type::String => {
                let valid = |text: &&str| {
                    !matches!(logical, Some(LogicalType::Uuid)) || Uuid::try_parse(text).is_ok()
                };
                self.sized(value.as_str().filter(valid)?.as_bytes());
            }
            Type::Enum(symbols) => {
                put_long(symbols.symbols.iter().position(|symbol| value == symbol)? as i64, &mut self.bytes);
            }
            Type::Bytes => self.sized(&self.binary(logical, value, None)?),
            Type::Fixed(fixed) => {
                let bytes = self.binary(logical, value, Some(fixed.size));
                self.bytes.extend(bytes.filter(|bytes| bytes.len() == fixed.size)?);
            }
            _ => return None,
        }
        Some(())
    }

    fn binary(&self, logical: Option<&LogicalType>, value: &Value, size: Option<usize>) -> Option<Vec<u8>> {
        match (logical, value) {
            (_, Value::String(text)) if self.in_default => {
                text.chars().map(|one| one.try_into().ok()).collect()
            }
            (Some(LogicalType::Decimal(decimal)), Value::String(text)) => unscaled(decimal, text, size),
            (Some(LogicalType::Decimal(decimal)), _) => {
                unscaled(decimal, &value.as_number()?.to_string(), size)
            }
            (Some(LogicalType::Uuid), _) => Some(Uuid::try_parse(value.as_str()?).ok()?.as_bytes().into()),
            _ => value.as_str().map(Vec::from),
        }
    }

    fn block(&mut self, count: usize) {
        if count > 0 {
            put_long(count as i64, &mut self.bytes);
        }
    }

    fn sized(&mut self, bytes: &[u8]) {
        put_long(bytes.len() as i64, &mut self.bytes);
        self.bytes.extend(bytes);
    }
}

/// RFC 3339 text in the unit of a logical type.
fn time(logical: &str, text: &str) -> Option<i64> {
    let (kind, unit) = logical.rsplit_once('-').unwrap_or((logical, ""));
    let text = if kind == "time" { &format!("1970-01-01T{text}") } else { text };
    let Timestamp { seconds, nanos } = text.parse().ok()?;
    let unit = match (kind, unit) {
        ("date", _) => 86_400_000_000_000,
        (_, "millis") => 1_000_000,
        (_, "micros") => 1_000,
        (_, "nanos") => 1,
        _ => return None,
    };
    (i128::from(seconds) * 1_000_000_000 + i128::from(nanos)).div_euclid(unit).try_into().ok()
}

/// A decimal of at most 38 digits in two's complement, or `None` if it would have to be rounded.
fn unscaled(decimal: &Decimal, text: &str, size: Option<usize>) -> Option<Vec<u8>> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let shift = i64::from(decimal.scale) + i64::from(exponent.parse::<i32>().ok()?) - fraction.len() as i64;
    let power = 10_i128.checked_pow(shift.unsigned_abs().try_into().ok()?)?;
    let number =
        if shift < 0 { (digits % power == 0).then_some(digits / power) } else { digits.checked_mul(power) }?;
    let needed = (136 - (number ^ (number >> 127)).leading_zeros() as usize) / 8;
    let size = size.unwrap_or(needed);
    let fits = number.unsigned_abs().to_string().len() <= decimal.precision && (needed..=64).contains(&size);
    fits.then(|| (0..size).rev().map(|index| (number >> (8 * index).min(127)) as u8).collect())
}

/// What Avro's own JSON encoding calls a branch of a union.
fn name(type_: &Type) -> String {
    match type_ {
        Type::Array(_) => "array".to_owned(),
        Type::Map(_) => "map".to_owned(),
        Type::Union(_) => "union".to_owned(),
        _ => type_
            .name()
            .map_or_else(|| format!("{type_:?}").to_lowercase(), |name| name.fully_qualified_name().into()),
    }
}

fn describe(node: &SchemaNode) -> String {
    match (&node.type_, &node.logical_type) {
        (_, Some(LogicalType::Decimal(decimal))) => {
            format!("decimal({}, {})", decimal.precision, decimal.scale)
        }
        (type_, Some(logical)) => format!("{} ({})", name(type_), logical.as_str()),
        (Type::Enum(symbols), _) => format!("one of {}", symbols.symbols.join(", ")),
        (Type::Fixed(fixed), _) => format!("{} bytes", fixed.size),
        (type_, _) => name(type_),
    }
}
