//! How the keys in each topic were written. It is stored with each position.
//!
//! A key with other bytes goes to another partition, where neither compaction nor a tombstone reaches the row's old value. The
//! catalog also forgets the key of a dropped table, whose changes the stream may still have.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::PostgresConfig;
use crate::capture::{CaptureConfig, Table};
use crate::{Converter, Error, Value};

/// Stands for the name of a table in a position.
pub(super) fn checksum(schema: &str, name: &str) -> u32 {
    crc32c::crc32c(format!("{schema}.{name}").as_bytes())
}

#[derive(Default)]
pub(super) struct Keys {
    /// The schemas of the key's fields, by the checksum of the table's name. Only tables with keyed records have one.
    forms: BTreeMap<u32, Vec<Value>>,
    /// As it is stored: each form once, with the tables that have it.
    stored: OnceCell<Value>,
}

/// A field without what the key can keep as it was: its default, whether it is optional, and the labels of an enum. Without
/// schemas, the width of an integer does not show either.
fn outline(field: &Value, converter: Converter) -> [Option<&str>; 4] {
    let text = |name| field.get(name).and_then(Value::as_str);
    let scale = field.get("parameters").and_then(|parameters| parameters.get("scale")?.as_str());
    let (kind, name) = match (converter, text("type")) {
        (Converter::Json { schemas: true }, kind) => (kind, text("name")),
        (_, Some("string")) => (Some("string"), None),
        (_, kind) => (kind.map(|kind| kind.trim_end_matches(|c: char| c.is_ascii_digit())), text("name")),
    };
    [text("field"), kind, name, scale]
}

impl Keys {
    pub(super) fn read(stored: &Value) -> Option<Keys> {
        let Value::Array(entries) = stored else { return None };
        let mut forms = BTreeMap::new();
        for entry in entries {
            let Value::Array(fields) = entry.get("fields")? else { return None };
            for name in entry.get("tables")?.as_str()?.split_whitespace() {
                forms.insert(name.parse().ok()?, fields.clone());
            }
        }
        Some(Keys { forms, stored: OnceCell::new() })
    }

    pub(super) fn to_value(&self) -> Value {
        let stored = self.stored.get_or_init(|| {
            let mut entries: BTreeMap<String, (Value, Vec<String>)> = BTreeMap::new();
            for (name, form) in &self.forms {
                let fields = Value::Array(form.clone());
                entries.entry(fields.to_json()).or_insert((fields, Vec::new())).1.push(name.to_string());
            }
            let entry = |(fields, tables): (Value, Vec<String>)| {
                Value::structure([("fields", fields), ("tables", tables.join(" ").into())])
            };
            Value::Array(entries.into_values().map(entry).collect())
        });
        stored.clone()
    }

    fn of(&self, schema: &str, name: &str) -> &[Value] {
        self.forms.get(&checksum(schema, name)).map_or(&[], Vec::as_slice)
    }

    /// The columns of the keys that were last written for a table.
    pub(super) fn columns(&self, schema: &str, name: &str) -> Vec<&str> {
        self.of(schema, name).iter().filter_map(|field| field.get("field")?.as_str()).collect()
    }

    /// Records of this table are written next. Its key keeps the bytes that it has in the topic. If it cannot, that is an error, unless
    /// the settings allow it; then the result is true.
    pub(super) fn settle(
        &mut self,
        table: &mut Table,
        config: &PostgresConfig,
        capture: &CaptureConfig,
    ) -> Result<bool, Error> {
        let before = self.of(&table.schema, &table.name);
        let is_same = |converter| {
            before
                .iter()
                .map(|field| outline(field, converter))
                .eq(table.key_fields.iter().map(|field| outline(field, converter)))
        };
        if is_same(Converter::Json { schemas: true }) {
            table.key_fields = before.to_vec();
            return Ok(false);
        }
        let has_changed = !before.is_empty() && !is_same(config.key_converter);
        if has_changed && !config.may_change_keys {
            let show = |fields: &[Value]| {
                let field = |field| {
                    outline(field, Converter::Json { schemas: true })
                        .into_iter()
                        .flatten()
                        .collect::<Vec<_>>()
                        .join(" ")
                };
                fields.iter().map(field).collect::<Vec<_>>().join(", ")
            };
            return Err(Error::Fatal(format!(
                "the key of the table {}.{} has changed from ({}) to ({}), so later changes would not replace or delete the records in {}. \
                 Let its consumers read to the end, delete the topic, and start once with \
                 on.key.change=snapshot",
                table.schema,
                table.name,
                show(before),
                show(&table.key_fields),
                capture.topic(&table.schema, &table.name)
            )));
        }
        self.forms.insert(checksum(&table.schema, &table.name), table.key_fields.clone());
        self.stored.take();
        Ok(has_changed)
    }

    /// The checksums of the tables' names.
    pub(super) fn names(&self) -> impl Iterator<Item = u32> {
        self.forms.keys().copied()
    }

    pub(super) fn retain(&mut self, names: &BTreeSet<u32>) {
        self.forms.retain(|name, _| names.contains(name));
        self.stored.take();
    }
}
