//! Avro schemas. `apache-avro` validates them, interprets their logical types, and reads the binary encoding.
//!
//! Where its version 0.23 differs from Avro for Java, the work is done here. Each module says what was measured.

mod compare;
mod decode;
mod encode;
mod normal;

use std::collections::{BTreeSet, HashMap};
use std::sync::OnceLock;

use apache_avro::Schema;
use apache_avro::schema::{DecimalSchema, InnerDecimalSchema, ResolvedSchema, SchemaKind, UuidSchema};
use serde_json::Value;

pub use encode::JsonEncoding;
pub(crate) use normal::{Definitions, Finder, without_comments};

use crate::walk::Mismatch;

#[derive(Debug)]
pub(crate) struct Avro {
    /// The same JSON for all spellings of the schema, with the types of other files in their places.
    pub(crate) normal: Value,
    /// Only the structure, as the library is given it.
    outline: Value,
    schema: Schema,
    /// The schema without its logical types, which is parsed when the first value is decoded.
    physical: OnceLock<Option<Schema>>,
    /// What the outline leaves out, by the names that it uses.
    named: HashMap<String, Named>,
}

/// A record, an enum or a fixed type.
#[derive(Debug)]
struct Named {
    full_name: String,
    aliases: BTreeSet<String>,
    fields: Vec<Field>,
}

#[derive(Debug)]
struct Field {
    aliases: BTreeSet<String>,
    default: Option<Value>,
}

impl Avro {
    /// `find` is asked for each name that neither the text nor an import defines.
    pub(crate) fn parse<'a>(
        text: &str,
        imports: impl IntoIterator<Item = &'a String>,
        find: Finder<'_>,
    ) -> Result<Avro, String> {
        let mut definitions = Definitions::default();
        for import in imports {
            definitions.add(import)?;
        }
        let root = definitions.add(text)?;
        let (normal, outline, named) = definitions.expand(&root, find)?;
        let schema = Schema::parse(outline.clone()).map_err(invalid)?;
        Ok(Avro { normal, outline, schema, physical: OnceLock::new(), named })
    }

    fn types(&self) -> Result<Types<'_>, Mismatch> {
        let resolved =
            ResolvedSchema::new(&self.schema).map_err(|error| Mismatch::undecided(invalid(error)))?;
        Ok(Types { avro: self, resolved })
    }

    /// Confluent's serializers leave out the length if the whole schema is `bytes`.
    fn is_raw(&self) -> bool {
        self.normal == "bytes"
    }
}

fn invalid(why: impl std::fmt::Display) -> String {
    format!("not an Avro schema: {:.1200}", why.to_string())
}

/// A schema in which names can be looked up.
struct Types<'a> {
    avro: &'a Avro,
    resolved: ResolvedSchema<'a>,
}

impl<'a> Types<'a> {
    fn resolve(&self, schema: &'a Schema) -> &'a Schema {
        let Schema::Ref { name } = schema else { return schema };
        self.resolved.get_names().get(name).copied().unwrap_or(schema)
    }

    fn named(&self, schema: &Schema) -> Option<&'a Named> {
        self.avro.named.get(schema.name()?.name())
    }

    fn fields(&self, record: &Schema) -> &'a [Field] {
        self.named(record).map_or(&[], |named| &named.fields)
    }

    /// What Avro's JSON encoding calls a branch of a union.
    fn name(&self, schema: &Schema) -> &'a str {
        if let Some(named) = self.named(schema) {
            return &named.full_name;
        }
        match base(schema) {
            SchemaKind::Null => "null",
            SchemaKind::Boolean => "boolean",
            SchemaKind::Int => "int",
            SchemaKind::Long => "long",
            SchemaKind::Float => "float",
            SchemaKind::Double => "double",
            SchemaKind::Bytes => "bytes",
            SchemaKind::String => "string",
            SchemaKind::Array => "array",
            SchemaKind::Map => "map",
            _ => "union",
        }
    }
}

/// The type that a logical type annotates.
fn base(schema: &Schema) -> SchemaKind {
    match schema {
        _ if fixed_size(schema).is_some() => SchemaKind::Fixed,
        Schema::Date | Schema::TimeMillis => SchemaKind::Int,
        _ if time_unit(schema).is_some() => SchemaKind::Long,
        Schema::Uuid(UuidSchema::String) => SchemaKind::String,
        Schema::Decimal(_) | Schema::BigDecimal | Schema::Uuid(_) => SchemaKind::Bytes,
        _ => schema.into(),
    }
}

fn fixed_size(schema: &Schema) -> Option<usize> {
    match schema {
        Schema::Fixed(fixed)
        | Schema::Duration(fixed)
        | Schema::Uuid(UuidSchema::Fixed(fixed))
        | Schema::Decimal(DecimalSchema { inner: InnerDecimalSchema::Fixed(fixed), .. }) => Some(fixed.size),
        _ => None,
    }
}

/// The nanoseconds in the unit of a date, a time or a timestamp.
fn time_unit(schema: &Schema) -> Option<i128> {
    match schema {
        Schema::Date => Some(86_400_000_000_000),
        Schema::TimeMillis | Schema::TimestampMillis | Schema::LocalTimestampMillis => Some(1_000_000),
        Schema::TimeMicros | Schema::TimestampMicros | Schema::LocalTimestampMicros => Some(1_000),
        Schema::TimestampNanos | Schema::LocalTimestampNanos => Some(1),
        _ => None,
    }
}

/// The number that bytes are in two's complement, if it has at most 128 bits.
fn twos_complement(bytes: &[u8]) -> Option<i128> {
    let sign = -i128::from(bytes.first().is_some_and(|first| *first > 127));
    bytes.iter().try_fold(sign, |sum, byte| Some(sum.checked_mul(256)? + i128::from(*byte)))
}

/// The namespace of a full name, and the rest.
fn split(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}
