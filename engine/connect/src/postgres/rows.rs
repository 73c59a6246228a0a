//! Reads the rows of one table, from the texts that PostgreSQL sends.

use std::rc::Rc;

use tribunal_engine::driver::Platform;

use super::PostgresConfig;
use super::catalog::{self, Attribute, Relation};
use super::connection::Connection;
use super::types::{Kind, Types};
use crate::capture::{Column, Table};
use crate::{Error, Value};

/// A value as it was sent.
#[derive(Clone, Copy)]
pub(super) enum Cell<'a> {
    Text(&'a [u8]),
    /// NULL, or a column of an old row that is not part of the replica identity.
    Null,
    /// A large value that an update has not changed (TOAST).
    Unchanged,
}

struct Field {
    /// Its place among the columns that are sent.
    index: usize,
    kind: Kind,
    is_optional: bool,
}

pub(super) struct Rows {
    pub(super) table: Rc<Table>,
    /// The names of the columns that are sent.
    pub(super) sent: Vec<String>,
    fields: Vec<Field>,
    placeholder: String,
}

impl Rows {
    /// For rows that have only the captured columns of a table as it is now.
    pub(super) async fn of_relation<P: Platform>(
        connection: &mut Connection<P>,
        config: &PostgresConfig,
        types: &Types,
        table: &Relation,
    ) -> Result<Rows, Error> {
        let mut attributes = catalog::attributes(connection, table.id).await?;
        attributes.retain(|column| {
            table.published_columns.as_ref().is_none_or(|names| names.contains(&column.name))
        });
        attributes.retain(|column| is_captured(config, (&table.schema, &table.name), column));
        Rows::new(config, types, (&table.schema, &table.name), &attributes)
    }

    pub(super) fn new(
        config: &PostgresConfig,
        types: &Types,
        (schema, name): (&str, &str),
        attributes: &[Attribute],
    ) -> Result<Rows, Error> {
        let (mut fields, mut columns, mut key) = (Vec::new(), Vec::new(), Vec::new());
        for (index, column) in
            attributes.iter().enumerate().filter(|(_, column)| is_captured(config, (schema, name), column))
        {
            let kind = types.kind(column.type_id, column.type_modifier, config.types).map_err(|type_name| {
                Error::Fatal(format!(
                    "the column {schema}.{name}.{} has {type_name}, which is not supported. Add it to column.exclude.list, or set \
                     include.unknown.datatypes=true to get its text as bytes",
                    column.name
                ))
            })?;
            key.extend(column.key_place.map(|place| (place, columns.len())));
            columns
                .push(Column { name: column.name.as_str().into(), schema: kind.schema(column.is_optional) });
            fields.push(Field { index, kind, is_optional: column.is_optional });
        }
        key.sort_unstable();
        let key = key.into_iter().map(|(_, index)| index).collect();
        let table = Table {
            database: config.database.clone(),
            schema: schema.to_owned(),
            name: name.to_owned(),
            columns,
            key,
        };
        let sent = attributes.iter().map(|column| column.name.clone()).collect();
        Ok(Rows { table: Rc::new(table), sent, fields, placeholder: config.placeholder.clone() })
    }

    /// The values of the captured columns. An unchanged value is taken from the old row, if that has it.
    pub(super) fn read(&self, cells: &[Cell<'_>], old: Option<&[Cell<'_>]>) -> Result<Vec<Value>, Error> {
        let Table { schema, name, columns, .. } = &*self.table;
        let value = |(field, column): (&Field, &Column)| {
            let read = match (cells.get(field.index), old.and_then(|old| old.get(field.index))) {
                (Some(Cell::Text(text)), _) | (Some(Cell::Unchanged), Some(Cell::Text(text))) => {
                    field.kind.read(&String::from_utf8_lossy(text))
                }
                (Some(Cell::Unchanged), _) => Some(field.kind.placeholder(&self.placeholder)),
                (Some(Cell::Null), _) if field.is_optional => Some(Value::Null),
                (Some(Cell::Null), _) => Some(field.kind.zero()),
                (None, _) => None,
            };
            read.ok_or_else(|| {
                Error::Fatal(format!(
                    "cannot convert a value of the column {schema}.{name}.{}; add it to column.exclude.list to go on",
                    column.name
                ))
            })
        };
        self.fields.iter().zip(columns).map(value).collect()
    }
}

/// The columns of the key cannot be left out.
fn is_captured(config: &PostgresConfig, (schema, table): (&str, &str), column: &Attribute) -> bool {
    column.key_place.is_some() || config.columns.has(&format!("{schema}.{table}.{}", column.name))
}
