//! How PostgreSQL's types appear in change events, as in Debezium.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{defaults, text};
use crate::Value;

/// Domains and arrays are followed to this depth.
const DEPTH_MAX: usize = 16;

/// `decimal.handling.mode`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Decimals {
    Precise,
    Double,
    String,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct TypeOptions {
    pub(super) decimals: Decimals,
    /// `time.precision.mode=connect`.
    pub(super) has_connect_times: bool,
    /// `include.unknown.datatypes`.
    pub(super) includes_unknown: bool,
}

/// A type of the catalog.
#[derive(Clone)]
pub(super) enum Type {
    Base { name: String },
    Domain { base: u32, modifier: i32 },
    Enum { labels: Vec<String> },
    Composite { name: String },
    Array { element: u32 },
    Range,
}

pub(super) struct Types(pub(super) BTreeMap<u32, Type>);

/// How a text is read.
#[derive(Clone, Debug)]
enum Format {
    Boolean,
    Integer,
    Float,
    Text,
    Enum(Vec<String>),
    Hex,
    TextAsBytes,
    Date,
    /// With the microseconds of its unit.
    Time(i64),
    Timestamp(i64),
    /// With the digits of its fraction.
    ZonedTimestamp(usize),
    Interval,
    Decimal(Decimals, Option<i64>),
    Array(Box<Kind>),
}

/// The representation of a column.
#[derive(Clone, Debug)]
pub(super) struct Kind {
    format: Format,
    /// The type of its schema.
    primitive: &'static str,
    /// The name of its schema, if it has one.
    logical: &'static str,
    parameters: Vec<(&'static str, String)>,
    /// If its schema can have a default: what stands there for the result of a function.
    pub(super) function_default: Option<&'static str>,
}

fn kind(format: Format, primitive: &'static str, logical: &'static str) -> Kind {
    Kind { format, primitive, logical, parameters: Vec::new(), function_default: None }
}

impl Types {
    /// The representation of a type, or its description if it has none.
    pub(super) fn kind(&self, id: u32, modifier: i32, options: TypeOptions) -> Result<Kind, String> {
        let unknown =
            |name| options.includes_unknown.then(|| kind(Format::TextAsBytes, "bytes", "")).ok_or(name);
        self.known(id, modifier, options, DEPTH_MAX).or_else(unknown)
    }

    /// Gives a type that was dropped since a change the nearest that exists. The stream names the base type of a domain.
    pub(super) fn stand_in(&mut self, id: u32, name: Option<&String>, present: Option<u32>) {
        const TEXT: u32 = 25;
        if self.0.contains_key(&id) {
            return;
        }
        let name = name.cloned().unwrap_or_default();
        let is_enum = |id: &u32| matches!(self.0.get(id), Some(Type::Enum { .. }));
        let options =
            TypeOptions { decimals: Decimals::Precise, has_connect_times: false, includes_unknown: false };
        let nearest = match (name.starts_with('_'), present.and_then(|id| self.0.get(&id))) {
            _ if base(&name, -1, options).is_some() => Type::Base { name },
            (false, Some(present @ Type::Enum { .. })) => present.clone(),
            (true, Some(Type::Array { element })) if is_enum(element) => Type::Array { element: *element },
            (false, _) => Type::Base { name: "text".to_owned() },
            (true, _) => Type::Array { element: TEXT },
        };
        self.0.extend([(TEXT, Type::Base { name: "text".to_owned() }), (id, nearest)]);
    }

    fn known(&self, id: u32, modifier: i32, options: TypeOptions, depth: usize) -> Result<Kind, String> {
        match self.0.get(&id).filter(|_| depth > 0) {
            Some(Type::Base { name }) => {
                let kind = base(name, modifier, options).ok_or_else(|| format!("the type {name}"))?;
                Ok(Kind { function_default: defaults::of_function(name), ..kind })
            }
            Some(Type::Domain { base, modifier }) => {
                Ok(Kind { function_default: None, ..self.known(*base, *modifier, options, depth - 1)? })
            }
            Some(Type::Enum { labels }) => Ok(Kind {
                parameters: vec![("allowed", labels.join(","))],
                function_default: Some(""),
                ..kind(Format::Enum(labels.clone()), "string", "io.debezium.data.Enum")
            }),
            Some(Type::Array { element }) => Ok(kind(
                Format::Array(Box::new(self.known(*element, modifier, options, depth - 1)?)),
                "array",
                "",
            )),
            Some(Type::Range) => Ok(kind(Format::Text, "string", "")),
            Some(Type::Composite { name }) => Err(format!("the composite type {name}")),
            None => Err("a type that is nested too deeply".to_owned()),
        }
    }
}

fn base(name: &str, modifier: i32, options: TypeOptions) -> Option<Kind> {
    let (connect, is_millis) = (options.has_connect_times, (0..=3).contains(&modifier));
    Some(match name {
        "bool" => kind(Format::Boolean, "boolean", ""),
        "int2" => kind(Format::Integer, "int16", ""),
        "int4" => kind(Format::Integer, "int32", ""),
        "int8" | "oid" => kind(Format::Integer, "int64", ""),
        "float4" => kind(Format::Float, "float", ""),
        "float8" => kind(Format::Float, "double", ""),
        "text" | "varchar" | "bpchar" | "char" | "name" | "citext" | "inet" | "cidr" | "macaddr"
        | "macaddr8" => kind(Format::Text, "string", ""),
        "uuid" => kind(Format::Text, "string", "io.debezium.data.Uuid"),
        "json" | "jsonb" => kind(Format::Text, "string", "io.debezium.data.Json"),
        "xml" => kind(Format::Text, "string", "io.debezium.data.Xml"),
        "ltree" => kind(Format::Text, "string", "io.debezium.data.Ltree"),
        "bytea" => kind(Format::Hex, "bytes", ""),
        "date" if connect => kind(Format::Date, "int32", "org.apache.kafka.connect.data.Date"),
        "date" => kind(Format::Date, "int32", "io.debezium.time.Date"),
        "time" if connect => kind(Format::Time(1000), "int32", "org.apache.kafka.connect.data.Time"),
        "time" if is_millis => kind(Format::Time(1000), "int32", "io.debezium.time.Time"),
        "time" => kind(Format::Time(1), "int64", "io.debezium.time.MicroTime"),
        "timestamp" if connect => {
            kind(Format::Timestamp(1000), "int64", "org.apache.kafka.connect.data.Timestamp")
        }
        "timestamp" if is_millis => kind(Format::Timestamp(1000), "int64", "io.debezium.time.Timestamp"),
        "timestamp" => kind(Format::Timestamp(1), "int64", "io.debezium.time.MicroTimestamp"),
        "timestamptz" => kind(
            Format::ZonedTimestamp(modifier.try_into().unwrap_or(6)),
            "string",
            "io.debezium.time.ZonedTimestamp",
        ),
        "interval" => kind(Format::Interval, "int64", "io.debezium.time.MicroDuration"),
        "money" => decimal(options.decimals, Some(2), None),
        "numeric" if modifier < 4 => decimal(options.decimals, None, None),
        // The scale has 11 bits with a sign.
        "numeric" => {
            decimal(options.decimals, Some(i64::from((modifier - 4) << 21 >> 21)), Some((modifier - 4) >> 16))
        }
        _ => return None,
    })
}

fn decimal(mode: Decimals, scale: Option<i64>, precision: Option<i32>) -> Kind {
    let format = Format::Decimal(mode, scale);
    match (mode, scale) {
        (Decimals::Double, _) => kind(format, "double", ""),
        (Decimals::String, _) => kind(format, "string", ""),
        (Decimals::Precise, None) => kind(format, "struct", "io.debezium.data.VariableScaleDecimal"),
        (Decimals::Precise, Some(scale)) => {
            let precision = precision.map(|precision| ("connect.decimal.precision", precision.to_string()));
            let parameters = [("scale", scale.to_string())].into_iter().chain(precision).collect();
            Kind { parameters, ..kind(format, "bytes", "org.apache.kafka.connect.data.Decimal") }
        }
    }
}

fn variable_decimal(scale: i64, value: Bytes) -> Value {
    Value::structure([("scale", scale.into()), ("value", Value::Bytes(value))])
}

impl Kind {
    pub(super) fn schema(&self, is_optional: bool) -> Value {
        let mut schema = Value::structure([("type", self.primitive.into())]);
        if let Format::Array(element) = &self.format {
            schema = schema.with("items", element.schema(true));
        } else if self.primitive == "struct" {
            let field =
                |primitive, name: &str| kind(Format::Text, primitive, "").schema(false).with("field", name);
            schema =
                schema.with("fields", Value::Array(vec![field("int32", "scale"), field("bytes", "value")]));
        }
        schema = schema.with("optional", is_optional);
        if !self.logical.is_empty() {
            schema = schema.with("name", self.logical).with("version", 1);
        }
        if self.primitive == "struct" {
            schema = schema.with("doc", "Variable scaled decimal");
        }
        if !self.parameters.is_empty() {
            let parameters = self.parameters.iter().map(|(name, value)| (*name, value.as_str().into()));
            schema = schema.with("parameters", Value::structure(parameters));
        }
        schema
    }

    /// `None` if the text is not of this type, or its value is out of range.
    pub(super) fn read(&self, text: &str) -> Option<Value> {
        let infinite = |most: i64, least: i64| {
            [("infinity", most), ("-infinity", least)].into_iter().find(|(word, _)| *word == text)
        };
        let or_infinite = |finite: Option<i64>, most, least| {
            finite.or(infinite(most, least).map(|(_, limit)| limit)).map(Value::from)
        };
        match &self.format {
            Format::Boolean => Some((text == "t").into()),
            Format::Integer => text.parse().ok().map(Value::Integer),
            Format::Float => text.parse().ok().map(Value::Float),
            Format::Text | Format::Enum(_) => Some(text.into()),
            Format::Hex => text::hex(text).map(Value::Bytes),
            Format::TextAsBytes => Some(Value::Bytes(text.to_owned().into())),
            Format::Date => or_infinite(text::days(text), i32::MAX.into(), i32::MIN.into()),
            Format::Time(unit) => text::time_micros(text).map(|micros| (micros / unit).into()),
            Format::Timestamp(unit) => or_infinite(
                text::timestamp_micros(text).map(|micros| micros.div_euclid(*unit)),
                i64::MAX,
                i64::MIN,
            ),
            Format::ZonedTimestamp(digits) => text::zoned(text, *digits)
                .or(infinite(0, 0).map(|(word, _)| word.to_owned()))
                .map(Value::from),
            Format::Interval => or_infinite(text::interval_micros(text), i64::MAX, i64::MIN),
            Format::Decimal(mode, scale) => {
                let text = text.replace(['$', ','], "");
                match (mode, scale) {
                    (Decimals::Double, _) => text.parse().ok().map(Value::Float),
                    (Decimals::String, _) => Some(text.into()),
                    (Decimals::Precise, Some(_)) => {
                        text::decimal(&text, *scale).map(|(_, bytes)| Value::Bytes(bytes))
                    }
                    (Decimals::Precise, None) => {
                        text::decimal(&text, None).map(|(scale, bytes)| variable_decimal(scale, bytes))
                    }
                }
            }
            Format::Array(element) => text::array(text, &|item| element.read(item)),
        }
    }

    /// Whether it is a timestamp with a time zone and fewer than six digits.
    pub(super) fn is_coarse_zoned(&self) -> bool {
        matches!(self.format, Format::ZonedTimestamp(..6))
    }

    pub(super) fn is_enum(&self) -> bool {
        matches!(self.format, Format::Enum(_))
    }

    /// Whether it is an enum without this label.
    pub(super) fn lacks_label(&self, text: &str) -> bool {
        matches!(&self.format, Format::Enum(labels) if labels.iter().all(|label| label != text))
    }

    pub(super) fn is_precise_decimal(&self) -> bool {
        match &self.format {
            Format::Array(element) => element.is_precise_decimal(),
            format => matches!(format, Format::Decimal(Decimals::Precise, _)),
        }
    }

    /// What a column that cannot be NULL has in an old row that lacks it.
    pub(super) fn zero(&self) -> Value {
        match (&self.format, self.primitive) {
            (Format::ZonedTimestamp(_), _) => "1970-01-01T00:00:00Z".into(),
            (Format::Decimal(..), _) => self.read("0").unwrap_or_default(),
            (_, "boolean") => false.into(),
            (_, "float" | "double") => Value::Float(0.0),
            (_, "string") => "".into(),
            (_, "bytes") => Value::Bytes(Bytes::new()),
            (_, "array") => Value::Array(Vec::new()),
            _ => 0.into(),
        }
    }

    /// What stands for a large, unchanged value whose row is gone. It is null where the text would look like data.
    pub(super) fn placeholder(&self, text: &str) -> Value {
        match &self.format {
            Format::Text => text.into(),
            Format::Hex | Format::TextAsBytes => Value::Bytes(text.to_owned().into()),
            Format::Array(element) if matches!(element.format, Format::Text) => {
                Value::Array(vec![text.into()])
            }
            _ => Value::Null,
        }
    }
}
