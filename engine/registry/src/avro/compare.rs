//! Whether one schema can read what another has written, by the rules of Avro for Java, which Confluent's registry uses.
//!
//! `apache-avro` decides only the promotion of primitives. Of 5412 drawn pairs, it accepted 160 that Avro for Java refuses, and
//! refused 462 that it accepts. It does not follow a name to its definition, ignores the aliases of types, and overlooks the size
//! of a decimal.

use std::collections::BTreeSet;

use apache_avro::Schema;
use apache_avro::schema::{RecordSchema, SchemaKind};
use apache_avro::schema_compatibility::SchemaCompatibility;

use super::{Avro, Types, base, fixed_size, split};
use crate::walk::{Budget, Mismatch};

impl Avro {
    pub(crate) fn reads(&self, writer: &Avro, budget: &mut Budget) -> Result<(), Mismatch> {
        let (reader, writer) = (self.types()?, writer.types()?);
        let roots = (&reader.avro.schema, &writer.avro.schema);
        Comparison { reader, writer, budget, assumed: BTreeSet::new(), order: Vec::new() }
            .reads(roots.0, roots.1, 0)
    }
}

struct Comparison<'a> {
    reader: Types<'a>,
    writer: Types<'a>,
    budget: &'a mut Budget,
    /// The pairs of named types that match, or that are being compared.
    assumed: BTreeSet<(&'a str, &'a str)>,
    /// The same pairs in the order of their comparison. What was concluded from a wrong assumption is taken back.
    order: Vec<(&'a str, &'a str)>,
}

impl<'a> Comparison<'a> {
    fn reads(&mut self, reader: &'a Schema, writer: &'a Schema, depth: usize) -> Result<(), Mismatch> {
        self.budget.spend(depth, 0)?;
        let (reader, writer) = (self.reader.resolve(reader), self.writer.resolve(writer));
        let names = (self.reader.name(reader), self.writer.name(writer));
        match (reader, writer) {
            (_, Schema::Union(union)) => {
                return union.variants().iter().try_for_each(|branch| self.reads(reader, branch, depth));
            }
            (Schema::Union(union), _) => return self.any_reads(union.variants(), writer, depth + 1),
            _ if !self.corresponds(reader, writer) => {
                return Err(Mismatch::new(format!("{} cannot be read as {}", names.1, names.0)));
            }
            _ if reader.is_named() && !self.assumed.insert(names) => return Ok(()),
            _ => self.order.extend(reader.is_named().then_some(names)),
        }
        match (reader, writer) {
            (Schema::Array(read), Schema::Array(written)) => {
                self.reads(&read.items, &written.items, depth + 1)
            }
            (Schema::Map(read), Schema::Map(written)) => self.reads(&read.types, &written.types, depth + 1),
            (Schema::Record(read), Schema::Record(written)) => {
                self.record((reader, read), written, depth + 1)
            }
            (Schema::Enum(read), Schema::Enum(written)) if read.default.is_none() => {
                self.budget.spend(depth, 32 * (read.symbols.len() + written.symbols.len()))?;
                let known: BTreeSet<_> = read.symbols.iter().collect();
                written.symbols.iter().find(|symbol| !known.contains(symbol)).map_or(Ok(()), |symbol| {
                    Err(Mismatch::new(format!(
                        "the reader's {} has neither {symbol:.100} nor a default",
                        names.0
                    )))
                })
            }
            _ if fixed_size(reader) != fixed_size(writer) => {
                Err(Mismatch::new(format!("the size of {} differs", names.0)))
            }
            _ => Ok(()),
        }
    }

    /// Whether two types match, apart from what is within them.
    fn corresponds(&self, reader: &Schema, writer: &Schema) -> bool {
        let is_same_kind = base(reader) == base(writer);
        match (self.reader.named(reader), self.writer.named(writer)) {
            (Some(read), Some(written)) => {
                is_same_kind
                    && (split(&read.full_name).1 == split(&written.full_name).1
                        || read.aliases.contains(&written.full_name))
            }
            (None, None) => {
                let is_simple = |schema| !matches!(base(schema), SchemaKind::Array | SchemaKind::Map);
                is_same_kind
                    || is_simple(reader)
                        && is_simple(writer)
                        && SchemaCompatibility::can_read(writer, reader).is_ok()
            }
            _ => false,
        }
    }

    fn any_reads(
        &mut self,
        branches: &'a [Schema],
        writer: &'a Schema,
        depth: usize,
    ) -> Result<(), Mismatch> {
        self.budget.spend(depth, 8 * branches.len())?;
        let (before, mut first) = (self.order.len(), None);
        for branch in branches {
            if !self.corresponds(self.reader.resolve(branch), writer) {
                continue;
            }
            match self.reads(branch, writer, depth) {
                Err(mismatch) if !mismatch.is_undecided => first = first.or(Some(mismatch)),
                decisive => return decisive,
            }
            for pair in self.order.drain(before..) {
                self.assumed.remove(&pair);
            }
        }
        let name = self.writer.name(writer);
        Err(first.unwrap_or_else(|| Mismatch::new(format!("the reader's union has no branch for {name}"))))
    }

    fn record(
        &mut self,
        (reader, read): (&Schema, &'a RecordSchema),
        written: &'a RecordSchema,
        depth: usize,
    ) -> Result<(), Mismatch> {
        for (field, more) in read.fields.iter().zip(self.reader.fields(reader)) {
            self.budget.spend(depth, 32 * more.aliases.len())?;
            let mut found =
                more.aliases.iter().chain([&field.name]).filter_map(|name| written.lookup.get(name));
            match (found.next(), found.next()) {
                (Some(index), None) => self.reads(&field.schema, &written.fields[*index].schema, depth),
                (Some(_), Some(_)) => {
                    Err(Mismatch::new("its name and its aliases match more than one field"))
                }
                // Avro for Java calls such a field compatible, and then fails to read the record.
                (None, _) if let Some(default) = &more.default => self
                    .reader
                    .check_default(&field.schema, default, self.budget)
                    .map_err(|mismatch| match mismatch.is_undecided {
                        true => mismatch,
                        false => {
                            Mismatch::new("the writer lacks it, and the reader's default is not of its type")
                        }
                    }),
                (None, _) => Err(Mismatch::new("the writer lacks it, and the reader has no default for it")),
            }
            .map_err(|mismatch| mismatch.within(&field.name))?;
        }
        Ok(())
    }
}
