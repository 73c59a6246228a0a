//! From JSON to Avro's binary encoding.
//!
//! `apache-avro` has no reader for Avro's JSON encoding. Its writer is not used either, because it takes a map as a hash map, so
//! that one key would have other bytes, and another partition, each time. It rewrote 80 of 2235 drawn values with other bytes.

use apache_avro::Schema;
use apache_avro::schema::{DecimalSchema, RecordSchema, SchemaKind};
use prost_reflect::prost_types::Timestamp;
use serde_json::{Map, Value};
use uuid::Uuid;

use super::{Avro, Types, base, fixed_size, split, time_unit, twos_complement};
use crate::literals::Literals;
use crate::walk::{Budget, Mismatch};
use crate::wire::put_long;

/// How JSON stands for Avro values.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum JsonEncoding {
    /// As people write it: bytes are UTF-8 text, a decimal is digits, and a union need not be wrapped.
    Plain,
    /// As Avro specifies it: each character is one byte, also in a decimal, and a union is wrapped.
    Avro,
}

impl JsonEncoding {
    /// Each encoding, with its name in options and files.
    pub const NAMED: [(&str, JsonEncoding); 2] =
        [("plain", JsonEncoding::Plain), ("avro", JsonEncoding::Avro)];
}

#[derive(Clone, Copy, PartialEq)]
enum Reading {
    /// The user has chosen plain JSON.
    Plain,
    /// Plain JSON, unless an object could also be the wrapper of a union.
    PerhapsPlain,
    Avro,
    /// The default of a field, which is in Avro's encoding but has no wrappers.
    Default,
}

impl Avro {
    /// Without an `encoding`, a value is refused if it fits both with different results.
    pub(crate) fn encode(
        &self,
        value: &Value,
        literals: &Literals<'_>,
        encoding: Option<JsonEncoding>,
    ) -> Result<Vec<u8>, Mismatch> {
        let types = &self.types()?;
        let write = |reading| {
            let mut writer =
                Writer { types, literals, bytes: Vec::new(), budget: Budget::default(), reading };
            match writer.value(&self.schema, value, 0) {
                Ok(()) => Ok(writer.bytes),
                Err(mismatch) => Err((writer.bytes.len(), mismatch)),
            }
        };
        let written = match encoding {
            Some(JsonEncoding::Plain) => write(Reading::Plain),
            Some(JsonEncoding::Avro) => write(Reading::Avro),
            None => match (write(Reading::PerhapsPlain), write(Reading::Avro)) {
                (Err(error), _) | (_, Err(error)) if error.1.is_undecided => Err(error),
                (Ok(plain), Ok(avro)) if plain != avro => {
                    let [plain, avro] = [plain, avro].map(|bytes| self.decode(&bytes).unwrap_or_default());
                    return Err(first_difference(&plain, &avro));
                }
                (Ok(bytes), _) | (_, Ok(bytes)) => Ok(bytes),
                // The reading that got further has the more useful error.
                (Err(plain), Err(avro)) => Err(if avro.0 > plain.0 { avro } else { plain }),
            },
        };
        written.map_err(|(_, mismatch)| mismatch)
    }
}

impl<'a> Types<'a> {
    /// Fails unless the default of a field is a value of its type.
    pub(super) fn check_default(
        &'a self,
        schema: &'a Schema,
        default: &Value,
        budget: &mut Budget,
    ) -> Result<(), Mismatch> {
        let literals = &Literals::default();
        let mut writer = Writer {
            types: self,
            literals,
            bytes: Vec::new(),
            budget: std::mem::take(budget),
            reading: Reading::Default,
        };
        let checked = writer.value(schema, default, 0);
        *budget = writer.budget;
        checked
    }
}

fn ambiguous(what: &str) -> Mismatch {
    Mismatch::undecided(format!(
        "{what}; say which is meant, with --json-encoding plain or --json-encoding avro"
    ))
}

fn first_difference(plain: &Value, avro: &Value) -> Mismatch {
    let inner = match (plain, avro) {
        (Value::Array(plain), Value::Array(avro)) => {
            let mut pairs = plain.iter().zip(avro).enumerate();
            pairs.find(|(_, (plain, avro))| plain != avro).map(|(index, pair)| (index.to_string(), pair))
        }
        (Value::Object(plain), Value::Object(avro)) => {
            let mut pairs = plain.iter().filter_map(|(name, plain)| Some((name, (plain, avro.get(name)?))));
            pairs.find(|(_, (plain, avro))| plain != avro).map(|(name, pair)| (name.clone(), pair))
        }
        _ => None,
    };
    match inner {
        Some((name, (plain, avro))) => first_difference(plain, avro).within(name),
        None => {
            let [plain, avro] = [plain, avro].map(Value::to_string);
            ambiguous(&format!("it is {plain:.100} as plain JSON, and {avro:.100} in Avro's JSON encoding"))
        }
    }
}

struct Writer<'a> {
    types: &'a Types<'a>,
    literals: &'a Literals<'a>,
    bytes: Vec<u8>,
    budget: Budget,
    reading: Reading,
}

impl<'a> Writer<'a> {
    fn is_plain(&self) -> bool {
        matches!(self.reading, Reading::Plain | Reading::PerhapsPlain)
    }

    fn value(&mut self, schema: &'a Schema, value: &Value, depth: usize) -> Result<(), Mismatch> {
        let schema = self.types.resolve(schema);
        let symbols = if let Schema::Enum(symbols) = schema { symbols.symbols.len() } else { 0 };
        self.budget.spend(depth, value.as_str().map_or(0, str::len) + symbols)?;
        match (schema, value) {
            (Schema::Union(union), _) => return self.union(union.variants(), value, depth + 1),
            (Schema::Record(record), Value::Object(given)) => {
                return self.record((schema, record), given, depth + 1);
            }
            (Schema::Array(array), Value::Array(items)) => {
                self.block(items.len());
                for (index, item) in items.iter().enumerate() {
                    self.value(&array.items, item, depth + 1)
                        .map_err(|error| error.within(index.to_string()))?;
                }
            }
            (Schema::Map(map), Value::Object(entries)) => {
                self.block(entries.len());
                for (name, entry) in entries {
                    self.budget.spend(depth, name.len())?;
                    self.sized(name.as_bytes());
                    self.value(&map.types, entry, depth + 1).map_err(|error| error.within(name))?;
                }
            }
            _ => {
                return self
                    .scalar(schema, value)
                    .ok_or_else(|| Mismatch::expected(&self.describe(schema), value));
            }
        }
        self.bytes.push(0);
        Ok(())
    }

    fn record(
        &mut self,
        (schema, record): (&Schema, &'a RecordSchema),
        given: &Map<String, Value>,
        depth: usize,
    ) -> Result<(), Mismatch> {
        self.budget.spend(depth, 8 * given.len().min(record.fields.len()))?;
        if let Some(name) = given.keys().find(|name| !record.lookup.contains_key(*name)) {
            return Err(Mismatch::unknown(name));
        }
        for (field, more) in record.fields.iter().zip(self.types.fields(schema)) {
            let within = |error: Mismatch| error.within(&field.name);
            match (given.get(&field.name), &more.default) {
                (Some(value), _) => self.value(&field.schema, value, depth).map_err(within)?,
                (None, Some(default)) => {
                    let outer = std::mem::replace(&mut self.reading, Reading::Default);
                    let written = self.value(&field.schema, default, depth);
                    self.reading = outer;
                    written.map_err(within)?;
                }
                (None, None)
                    if self.reading != Reading::Avro
                        && (field.is_nullable() || matches!(field.schema, Schema::Null)) =>
                {
                    self.value(&field.schema, &Value::Null, depth).map_err(within)?;
                }
                (None, None) => return Err(Mismatch::missing(&field.name)),
            }
        }
        Ok(())
    }

    /// Takes the first branch that fits, or else the one that a wrapper names.
    fn union(&mut self, branches: &'a [Schema], value: &Value, depth: usize) -> Result<(), Mismatch> {
        self.budget.spend(depth, 8 * branches.len())?;
        // In plain JSON, the branches that would change a value are tried last.
        let rank = |branch: &'a Schema| match base(self.types.resolve(branch)) {
            SchemaKind::Null => value.is_null().then_some(0),
            _ if self.reading == Reading::Avro => None,
            SchemaKind::Double | SchemaKind::Bytes | SchemaKind::Fixed if self.is_plain() => Some(1),
            SchemaKind::Float if self.is_plain() => Some(2),
            _ => Some(0),
        };
        let mut bare: Vec<_> =
            branches.iter().zip(0..).filter_map(|(branch, index)| Some((rank(branch)?, index))).collect();
        bare.sort_unstable();
        let (start, wrapped, mut error) = (self.bytes.len(), self.wrapped(branches, value), None);
        for (_, index) in bare {
            match self.branch(branches, (index, value), depth) {
                Ok(()) => {
                    let end = self.bytes.len();
                    if let Some(wrapped) = wrapped.filter(|_| self.reading == Reading::PerhapsPlain)
                        && self.branch(branches, wrapped, depth).err().is_none_or(|error| error.is_undecided)
                    {
                        return Err(ambiguous(
                            "it is an object as plain JSON, and names a branch in Avro's JSON encoding",
                        ));
                    }
                    self.bytes.truncate(end);
                    return Ok(());
                }
                Err(mismatch) if mismatch.is_undecided => return Err(mismatch),
                Err(mismatch) => {
                    error = error.or(Some(mismatch).filter(|mismatch| !mismatch.path.is_empty()));
                }
            }
            self.bytes.truncate(start);
        }
        if let Some(wrapped) = wrapped {
            return self.branch(branches, wrapped, depth);
        }
        Err(error.unwrap_or_else(|| {
            let describe = |branch: &'a Schema| match (self.reading, self.types.name(branch)) {
                (Reading::Avro, name) if name != "null" => format!("{{\"{name}\": ...}}"),
                _ => self.describe(self.types.resolve(branch)),
            };
            Mismatch::expected(
                &branches.iter().take(10).map(describe).collect::<Vec<_>>().join(" or "),
                value,
            )
        }))
    }

    /// The branch that an object with one key names, and the value within it. Plain JSON may leave out the namespace.
    fn wrapped<'v>(&self, branches: &[Schema], value: &'v Value) -> Option<(usize, &'v Value)> {
        let wrapper = value.as_object().filter(|keys| keys.len() == 1 && self.reading != Reading::Default);
        let (given, inner) = wrapper?.iter().next()?;
        let names = || branches.iter().map(|branch| self.types.name(branch));
        let mut short = names().enumerate().filter(|(_, name)| self.is_plain() && split(name).1 == given);
        let only_short = || short.next().filter(|_| short.next().is_none()).map(|(index, _)| index);
        Some((names().position(|name| name == given).or_else(only_short)?, inner))
    }

    fn branch(
        &mut self,
        branches: &'a [Schema],
        (index, value): (usize, &Value),
        depth: usize,
    ) -> Result<(), Mismatch> {
        put_long(index as i64, &mut self.bytes);
        self.value(&branches[index], value, depth)
    }

    fn scalar(&mut self, schema: &Schema, value: &Value) -> Option<()> {
        let is_plain = self.is_plain();
        let long = || value.as_i64().or_else(|| time(schema, value.as_str().filter(|_| is_plain)?));
        // Avro's encoding has text for the numbers that JSON lacks.
        let special = || match value.as_str().filter(|_| !is_plain)? {
            "NaN" => Some(f64::NAN),
            "Infinity" | "INF" => Some(f64::INFINITY),
            "-Infinity" | "-INF" => Some(f64::NEG_INFINITY),
            _ => None,
        };
        match (base(schema), schema) {
            (SchemaKind::Null, _) => value.as_null()?,
            (SchemaKind::Boolean, _) => self.bytes.push(value.as_bool()?.into()),
            (SchemaKind::Int, _) => put_long(i32::try_from(long()?).ok()?.into(), &mut self.bytes),
            (SchemaKind::Long, _) => put_long(long()?, &mut self.bytes),
            (SchemaKind::Float, _) => {
                let number = value.as_f64().filter(|number| (*number as f32).is_finite());
                self.bytes.extend((number.or_else(special)? as f32).to_le_bytes());
            }
            (SchemaKind::Double, _) => self.bytes.extend(value.as_f64().or_else(special)?.to_le_bytes()),
            (SchemaKind::String, _) => {
                let is_checked = matches!(schema, Schema::Uuid(_)) && self.reading != Reading::Default;
                self.sized(
                    value.as_str().filter(|text| !is_checked || Uuid::try_parse(text).is_ok())?.as_bytes(),
                );
            }
            (_, Schema::Enum(symbols)) => {
                put_long(symbols.symbols.iter().position(|symbol| value == symbol)? as i64, &mut self.bytes);
            }
            (SchemaKind::Bytes | SchemaKind::Fixed, _) => {
                let bytes = self.binary(schema, value)?;
                match fixed_size(schema) {
                    Some(size) if size != bytes.len() => return None,
                    None if !self.types.avro.is_raw() => self.sized(&bytes),
                    _ => self.bytes.extend(bytes),
                }
            }
            _ => return None,
        }
        Some(())
    }

    fn binary(&self, schema: &Schema, value: &Value) -> Option<Vec<u8>> {
        if !self.is_plain() {
            let bytes: Vec<u8> =
                value.as_str()?.chars().map(|one| one.try_into().ok()).collect::<Option<_>>()?;
            let fits = match schema {
                Schema::Decimal(decimal) if self.reading == Reading::Avro => {
                    let digits = twos_complement(&bytes).map_or(39, digits);
                    !bytes.is_empty() && digits <= decimal.precision.get()
                }
                _ => true,
            };
            return fits.then_some(bytes);
        }
        match (schema, value) {
            (Schema::Decimal(decimal), Value::String(text)) => unscaled(decimal, text, fixed_size(schema)),
            (Schema::Decimal(decimal), _) => {
                unscaled(decimal, &self.literals.text(value.as_number()?)?, fixed_size(schema))
            }
            (Schema::Uuid(_), _) => Some(Uuid::try_parse(value.as_str()?).ok()?.as_bytes().into()),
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

    fn describe(&self, schema: &Schema) -> String {
        let name = self.types.name(schema);
        match (schema, fixed_size(schema)) {
            (Schema::Decimal(decimal), _) => format!("decimal({}, {})", decimal.precision, decimal.scale),
            (Schema::Enum(symbols), _) => {
                let text = symbols.symbols.iter().flat_map(|symbol| ", ".chars().chain(symbol.chars()));
                format!("one of {}", text.skip(2).take(200).collect::<String>())
            }
            _ if base(schema) != SchemaKind::from(schema) => format!("{name} ({schema})"),
            (_, Some(size)) => format!("{size} bytes"),
            _ => name.to_owned(),
        }
    }
}

/// RFC 3339 text in the unit of a logical type. A type without a zone takes no offset, and a date takes no time of day.
fn time(schema: &Schema, text: &str) -> Option<i64> {
    let unit = time_unit(schema)?;
    let is_time_of_day = matches!(schema, Schema::TimeMillis | Schema::TimeMicros);
    let text = if is_time_of_day { &format!("1970-01-01T{text}") } else { text };
    let Timestamp { seconds, nanos } = text.parse().ok()?;
    let nanos = i128::from(seconds) * 1_000_000_000 + i128::from(nanos);
    let is_instant =
        matches!(schema, Schema::TimestampMillis | Schema::TimestampMicros | Schema::TimestampNanos);
    let has_offset =
        text.split_once(':').is_some_and(|(_, rest)| rest.contains(['+', '-']) && !rest.ends_with("00:00"));
    if has_offset && !is_instant || matches!(schema, Schema::Date) && nanos % unit != 0 {
        return None;
    }
    nanos.div_euclid(unit).try_into().ok()
}

fn digits(number: i128) -> usize {
    number.unsigned_abs().to_string().len()
}

/// A decimal of at most 38 digits in two's complement, or `None` if it would have to be rounded.
fn unscaled(decimal: &DecimalSchema, text: &str, size: Option<usize>) -> Option<Vec<u8>> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let given: i128 = format!("{whole}{fraction}").parse().ok()?;
    let shift = decimal.scale as i128 + i128::from(exponent.parse::<i32>().ok()?) - fraction.len() as i128;
    let power = 10_i128.checked_pow(shift.unsigned_abs().try_into().ok()?)?;
    let number =
        if shift < 0 { (given % power == 0).then_some(given / power) } else { given.checked_mul(power) }?;
    let needed = (136 - (number ^ (number >> 127)).leading_zeros() as usize) / 8;
    let size = size.unwrap_or(needed);
    let fits = digits(number) <= decimal.precision.get() && (needed..=64).contains(&size);
    fits.then(|| (0..size).rev().map(|index| (number >> (8 * index).min(127)) as u8).collect())
}
