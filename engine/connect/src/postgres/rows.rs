//! Reads the rows of one table, from the texts that PostgreSQL sends.

use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_engine::driver::Platform;

use super::catalog::{self, Attribute, Definition};
use super::connection::Connection;
use super::listing::Relation;
use super::types::{Kind, Types};
use super::{PostgresConfig, defaults};
use crate::capture::{Column, Table};
use crate::{Error, Value};

/// A value as it was sent.
#[derive(Clone, Copy)]
pub(super) enum Cell<'a> {
    Text(&'a [u8]),
    Null,
    /// A column of an old row that is not part of the replica identity.
    Absent,
    /// A large value that an update has not changed (TOAST), and that is not known.
    Unchanged,
}

struct Field {
    /// Its place among the columns that are sent.
    index: usize,
    kind: Kind,
    is_optional: bool,
    /// The value of [`Cell::Absent`].
    absent: Value,
}

pub(super) struct Rows {
    pub(super) table: Rc<Table>,
    /// The columns that are sent.
    pub(super) sent: Vec<Attribute>,
    fields: Vec<Field>,
    placeholder: String,
}

/// For rows that have only the captured columns of these tables as they are now.
pub(super) async fn of_tables<'l, P: Platform>(
    connection: &mut Connection<P>,
    config: &PostgresConfig,
    tables: impl Iterator<Item = &'l Relation>,
) -> Result<BTreeMap<u32, Rows>, Error> {
    let tables: BTreeMap<u32, &Relation> = tables.map(|table| (table.id, table)).collect();
    let mut definitions = catalog::definitions(connection, tables.keys().copied()).await?;
    let columns = definitions.values().flat_map(|definition| &definition.columns);
    let types = catalog::types(connection, columns.map(|column| column.type_id)).await?;
    let rows = |(id, table): (u32, &Relation)| {
        let (name, mut definition) =
            ((&*table.schema, &*table.name), definitions.remove(&id).unwrap_or_default());
        let is_sent = |column: &Attribute| {
            !column.is_generated
                && table.published_columns.as_ref().is_none_or(|names| names.contains(&column.name))
        };
        check_key(config, name, &mut definition, is_sent)?;
        definition.columns.retain(|column| is_sent(column) && is_captured(config, name, column));
        Ok((id, Rows::new(config, &types, name, definition.columns)?))
    };
    tables.into_iter().map(rows).collect()
}

/// Refuses a key that is sent only in part, which several rows would share. An implied key is given up instead, also where it has a
/// column that the lists leave out.
pub(super) fn check_key(
    config: &PostgresConfig,
    (schema, table): (&str, &str),
    definition: &mut Definition,
    is_sent: impl Fn(&Attribute) -> bool,
) -> Result<(), Error> {
    let key = || definition.columns.iter().filter(|column| column.key_place.is_some());
    let name = |column: &Attribute| format!("{schema}.{table}.{}", column.name);
    if definition.has_deferrable_key {
        return Err(Error::Fatal(format!(
            "the primary key of {schema}.{table} is deferrable, so two rows can have the same key within a transaction, and the deletion of \
             one would delete both from the topic. Make the key NOT DEFERRABLE, or add the table to table.exclude.list"
        )));
    }
    if !definition.has_implied_key {
        return key().find(|column| !is_sent(column)).map_or(Ok(()), |column| {
            let reason = if column.is_generated { "it is generated" } else { "the publication leaves it out" };
            Err(Error::Fatal(format!(
                "the key column {} is not replicated, because {reason}, so different rows would get the same key. Give the table a key of \
                 replicated columns with `REPLICA IDENTITY USING INDEX`, or add it to table.exclude.list",
                name(column)
            )))
        });
    }
    if key().any(|column| !is_sent(column) || !config.columns.has(&name(column))) {
        definition.columns.iter_mut().for_each(|column| column.key_place = None);
    }
    Ok(())
}

impl Rows {
    pub(super) fn new(
        config: &PostgresConfig,
        types: &Types,
        (schema, name): (&str, &str),
        sent: Vec<Attribute>,
    ) -> Result<Rows, Error> {
        let (mut fields, mut columns, mut key) = (Vec::new(), Vec::new(), Vec::new());
        for (index, column) in
            sent.iter().enumerate().filter(|(_, column)| is_captured(config, (schema, name), column))
        {
            let kind = types.kind(column.type_id, column.type_modifier, config.types).map_err(|type_name| {
                Error::Fatal(format!(
                    "the column {schema}.{name}.{} has {type_name}, which is not supported. Add it to column.exclude.list, or set \
                     include.unknown.datatypes=true to get its text as bytes",
                    column.name
                ))
            })?;
            // A consumer's JsonConverter would read NULL as the default.
            let default = defaults::value(&kind, &column.default).filter(|_| !column.is_optional);
            let described = default
                .iter()
                .fold(kind.schema(column.is_optional), |schema, value| schema.with("default", value.clone()));
            let absent =
                if column.is_optional { Value::Null } else { default.unwrap_or_else(|| kind.zero()) };
            key.extend(column.key_place.map(|place| (place, columns.len())));
            columns.push(Column { name: column.name.as_str().into(), schema: described });
            fields.push(Field { index, kind, is_optional: column.is_optional, absent });
        }
        key.sort_unstable();
        let key: Vec<usize> = key.into_iter().map(|(_, index)| index).collect();
        let field = |index: &usize| columns[*index].schema.clone().with("field", &*columns[*index].name);
        let key_fields = key.iter().map(field).collect();
        let table = Table {
            database: config.database.clone(),
            schema: schema.to_owned(),
            name: name.to_owned(),
            columns,
            key,
            key_fields,
        };
        Ok(Rows { table: Rc::new(table), sent, fields, placeholder: config.placeholder.clone() })
    }

    /// The representations of the key's columns.
    pub(super) fn key_kinds(&self) -> impl Iterator<Item = &Kind> {
        self.table.key.iter().map(|index| &self.fields[*index].kind)
    }

    /// The places of the captured columns among those that are sent.
    pub(super) fn captured(&self) -> impl Iterator<Item = usize> {
        self.fields.iter().map(|field| field.index)
    }

    /// The places of the columns that would be null in this row, although their schemas do not allow it.
    pub(super) fn wrongly_required(&self, cells: &[Cell<'_>]) -> impl Iterator<Item = usize> {
        let is_null = |field: &&Field| match cells.get(field.index) {
            Some(Cell::Unchanged) => field.kind.placeholder("") == Value::Null,
            cell => matches!(cell, Some(Cell::Null)),
        };
        self.fields.iter().filter(|field| !field.is_optional).filter(is_null).map(|field| field.index)
    }

    /// Whether this row has a label that its enum did not have when the schema was made.
    pub(super) fn has_new_label(&self, cells: &[Cell<'_>]) -> bool {
        self.fields.iter().filter(|field| field.kind.is_enum()).any(|field| {
            matches!(cells.get(field.index), Some(Cell::Text(text)) if field.kind.lacks_label(&String::from_utf8_lossy(text)))
        })
    }

    /// The values of the captured columns.
    pub(super) fn read(&self, cells: &[Cell<'_>]) -> Result<Vec<Value>, Error> {
        let Table { schema, name, columns, .. } = &*self.table;
        let value = |(field, column): (&Field, &Column)| {
            let read = match cells.get(field.index) {
                Some(Cell::Text(text)) => field.kind.read(&String::from_utf8_lossy(text)),
                Some(Cell::Unchanged) => Some(field.kind.placeholder(&self.placeholder)),
                Some(Cell::Null) => Some(Value::Null),
                Some(Cell::Absent) => Some(field.absent.clone()),
                None => None,
            };
            read.ok_or_else(|| {
                let advice = match field.kind.is_precise_decimal() {
                    true => "NaN and infinity need decimal.handling.mode=string or double",
                    false => "add it to column.exclude.list to go on",
                };
                Error::Fatal(format!(
                    "cannot convert a value of the column {schema}.{name}.{}; {advice}",
                    column.name
                ))
            })
        };
        self.fields.iter().zip(columns).map(value).collect()
    }
}

/// The columns of the key cannot be left out.
pub(super) fn is_captured(
    config: &PostgresConfig,
    (schema, table): (&str, &str),
    column: &Attribute,
) -> bool {
    column.key_place.is_some() || config.columns.has(&format!("{schema}.{table}.{}", column.name))
}
