//! A table as the stream has described it, completed from the catalog.
//!
//! The stream has the names and types of the columns as they were at the change. The catalog adds keys, defaults and NOT NULL, but
//! knows only the present. Where a row contradicts it, the row is right.

use std::collections::BTreeMap;
use std::rc::Rc;

use pg_walstream::protocol::ColumnInfo;
use tribunal_engine::driver::Platform;

use super::PostgresConfig;
use super::catalog::{self, Attribute, Definition};
use super::connection::Connection;
use super::rows::{self, Cell, Rows};
use super::types::Types;
use crate::Error;

/// A Relation message.
pub(super) struct Heading {
    pub(super) id: u32,
    pub(super) schema: String,
    pub(super) name: String,
    /// `d`, `i`, `f` or `n`, as `relreplident`.
    pub(super) identity: u8,
    pub(super) columns: Vec<ColumnInfo>,
}

pub(super) struct Described {
    pub(super) rows: Rows,
    pub(super) definition: Definition,
    types: Types,
}

impl Described {
    /// `type_names` are those of the stream's Type messages, and `earlier` are the columns of the key that was last written.
    pub(super) async fn read<P: Platform>(
        connection: &mut Connection<P>,
        config: &PostgresConfig,
        heading: &Heading,
        type_names: &BTreeMap<u32, String>,
        earlier: &[&str],
    ) -> Result<Described, Error> {
        let (name, mut definition) =
            ((&*heading.schema, &*heading.name), catalog::definition(connection, heading.id).await?);
        rows::check_key(config, name, &mut definition, |column| !column.is_generated)?;
        let now: Vec<&Attribute> = definition.columns.iter().filter(|column| !column.is_generated).collect();
        let ids = heading
            .columns
            .iter()
            .map(|column| column.type_id)
            .chain(now.iter().map(|column| column.type_id));
        let mut types = catalog::types(connection, ids).await?;
        let mut sent = Vec::new();
        for (index, column) in heading.columns.iter().enumerate() {
            let is_renamed = |known: &&&Attribute| {
                known.type_id == column.type_id
                    && heading.columns.iter().all(|other| *other.name != known.name)
            };
            let present =
                now.iter().find(|known| known.name == *column.name).or(now.get(index).filter(is_renamed));
            types.stand_in(
                column.type_id,
                type_names.get(&column.type_id),
                present.map(|known| known.type_id),
            );
            sent.push(Attribute {
                number: present.map_or(0, |known| known.number),
                name: column.name.to_string(),
                type_id: column.type_id,
                type_modifier: column.type_modifier,
                is_optional: present.is_none_or(|known| known.is_optional),
                default: present.map(|known| known.default.clone()).unwrap_or_default(),
                is_generated: false,
                key_place: present.and_then(|known| known.key_place),
                is_filled: false,
                changed_by: 0,
            });
        }
        let size = |columns: &[Attribute]| columns.iter().filter(|column| column.key_place.is_some()).count();
        let earlier_place = |column: &Attribute| earlier.iter().position(|name| *name == column.name);
        if heading.identity != b'f' && heading.columns.iter().any(ColumnInfo::is_key) {
            // The stream says which columns were the key, but not in which order.
            let is_present = sent
                .iter()
                .zip(&heading.columns)
                .all(|(column, own)| column.key_place.is_some() == own.is_key());
            for (column, own) in sent.iter_mut().zip(&heading.columns).filter(|_| !is_present) {
                column.key_place = own.is_key().then(|| earlier_place(column).unwrap_or(usize::MAX));
            }
        } else if size(&sent) != size(&definition.columns) || definition.columns.is_empty() {
            // The table is gone, or its key has a column that it did not have yet.
            let is_sent = sent.iter().filter_map(earlier_place).count() == earlier.len();
            sent.iter_mut().for_each(|column| column.key_place = earlier_place(column).filter(|_| is_sent));
        }
        Ok(Described { rows: Rows::new(config, &types, name, sent)?, definition, types })
    }

    /// Makes the columns optional that are null in this row.
    pub(super) fn admit(&mut self, config: &PostgresConfig, cells: &[Cell<'_>]) -> Result<(), Error> {
        if self.rows.wrongly_required(cells).next().is_some() {
            let mut sent = self.rows.sent.clone();
            self.rows.wrongly_required(cells).for_each(|index| sent[index].is_optional = true);
            let mut rows =
                Rows::new(config, &self.types, (&self.rows.table.schema, &self.rows.table.name), sent)?;
            Rc::make_mut(&mut rows.table).key_fields.clone_from(&self.rows.table.key_fields);
            self.rows = rows;
        }
        Ok(())
    }
}
