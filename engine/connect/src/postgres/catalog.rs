//! What PostgreSQL's catalog says about the columns and keys of tables, and about their types.

use std::collections::{BTreeMap, BTreeSet};

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;

use super::connection::Connection;
use super::types::{Type, Types};
use crate::Error;

/// A column.
#[derive(Clone, PartialEq)]
pub(super) struct Attribute {
    /// It stays the same when the column is renamed; 0 if it is not known.
    pub(super) number: i16,
    pub(super) name: String,
    pub(super) type_id: u32,
    pub(super) type_modifier: i32,
    pub(super) is_optional: bool,
    /// The expression of its default; empty if it has none.
    pub(super) default: String,
    /// Logical replication does not send it.
    pub(super) is_generated: bool,
    /// Its place in the table's key.
    pub(super) key_place: Option<usize>,
    /// It was added with a default, which the older rows have without being written.
    pub(super) is_filled: bool,
    /// The transaction that last altered it.
    pub(super) changed_by: u32,
}

/// A table as it is now. That of a dropped table is empty.
#[derive(Clone, Default)]
pub(super) struct Definition {
    /// Its name, for a query.
    pub(super) quoted: String,
    pub(super) is_partitioned: bool,
    /// It was truncated, or rewritten by a statement that logical replication does not send.
    pub(super) is_rewritten: bool,
    /// The number of its file; 0 if it is partitioned.
    pub(super) file: u32,
    /// The number of each dropped column, and the transaction that dropped it.
    pub(super) dropped: Vec<(i16, u32)>,
    /// The key is a unique index that is neither the primary key nor the replica identity.
    pub(super) has_implied_key: bool,
    /// Its key is checked only at the commit, and its rows can be updated.
    pub(super) has_deferrable_key: bool,
    pub(super) columns: Vec<Attribute>,
}

pub(super) fn quoted(schema: &str, name: &str) -> String {
    format!("{}.{}", escape_identifier(schema), escape_identifier(name))
}

/// An array of object ids, for a query.
pub(super) fn ids(ids: impl IntoIterator<Item = u32>) -> String {
    let ids: Vec<String> = ids.into_iter().map(|id| id.to_string()).collect();
    format!("'{{{}}}'::oid[]", ids.join(","))
}

/// The key is the index of the replica identity, the primary key, or the first unique index that covers all rows.
pub(super) async fn definitions<P: Platform>(
    connection: &mut Connection<P>,
    tables: impl IntoIterator<Item = u32>,
) -> Result<BTreeMap<u32, Definition>, Error> {
    // Without a table, `pg_get_expr` waits for no lock.
    let query = format!(
        "SELECT c.oid, n.nspname, c.relname, c.relkind = 'p', c.relfilenode, k.is_implied, \
           NOT k.indimmediate AND c.relreplident = 'f', attnum, attname, atttypid, atttypmod, \
           attnotnull OR t.typnotnull, CASE WHEN attgenerated = '' THEN pg_get_expr(d.adbin, 0) END, attgenerated <> '', \
           array_position(k.numbers, attnum), atthasmissing, pg_attribute.xmin, \
           (SELECT json_agg(ARRAY[x.attnum, x.xmin::text::int8]) FROM pg_attribute x WHERE x.attrelid = c.oid AND x.attisdropped) \
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
         LEFT JOIN LATERAL (SELECT (indkey::int2[])[0:indnkeyatts - 1] numbers, NOT (indisreplident OR indisprimary) is_implied, indimmediate \
           FROM pg_index JOIN pg_class i ON i.oid = indexrelid \
           WHERE indrelid = c.oid AND indisunique AND (indisvalid AND indimmediate OR indisprimary) AND indpred IS NULL AND indexprs IS NULL \
           ORDER BY indisreplident DESC, indisprimary DESC, i.relname LIMIT 1) k ON true \
         JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped JOIN pg_type t ON t.oid = atttypid \
         LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum \
         WHERE c.oid = ANY({}) ORDER BY c.oid, attnum",
        ids(tables)
    );
    let mut definitions = BTreeMap::new();
    for row in connection.query::<18>(&query).await? {
        let [id, schema, table, is_partitioned, file, is_implied, is_deferrable, column @ ..] = row;
        let [number, name, type_id, type_modifier, is_required, default, is_generated, key_place, rest @ ..] =
            column;
        let [is_filled, changed_by, dropped] = rest;
        let definition = definitions.entry(id.parse().unwrap_or(0)).or_insert_with(|| Definition {
            quoted: quoted(&schema, &table),
            is_partitioned: is_partitioned == "t",
            is_rewritten: file != id,
            file: file.parse().unwrap_or(0),
            dropped: serde_json::from_str(&dropped).unwrap_or_default(),
            has_implied_key: is_implied == "t",
            has_deferrable_key: is_deferrable == "t",
            columns: Vec::new(),
        });
        definition.columns.push(Attribute {
            number: number.parse().unwrap_or(0),
            name,
            type_id: type_id.parse().unwrap_or(0),
            type_modifier: type_modifier.parse().unwrap_or(-1),
            is_optional: is_required != "t",
            default,
            is_generated: is_generated == "t",
            key_place: key_place.parse().ok(),
            is_filled: is_filled == "t",
            changed_by: changed_by.parse().unwrap_or(0),
        });
    }
    Ok(definitions)
}

pub(super) async fn definition<P: Platform>(
    connection: &mut Connection<P>,
    table: u32,
) -> Result<Definition, Error> {
    Ok(definitions(connection, [table]).await?.remove(&table).unwrap_or_default())
}

/// These types, as far as they still exist, and those that they are made of.
pub(super) async fn types<P: Platform>(
    connection: &mut Connection<P>,
    wanted: impl IntoIterator<Item = u32>,
) -> Result<Types, Error> {
    let query = format!(
        "WITH RECURSIVE needed(id) AS (SELECT unnest({}) \
           UNION SELECT (SELECT greatest(typelem, typbasetype) FROM pg_type WHERE oid = id) FROM needed) \
         SELECT oid, typname, typtype, typcategory, typelem, typbasetype, typtypmod, \
           (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid) \
         FROM pg_type t WHERE oid = ANY(ARRAY(SELECT id FROM needed))",
        ids(wanted.into_iter().collect::<BTreeSet<u32>>())
    );
    let mut types = BTreeMap::new();
    for [id, name, kind, category, element, base, modifier, labels] in connection.query(&query).await? {
        let described = match (kind.as_str(), category.as_str()) {
            ("d", _) => {
                Type::Domain { base: base.parse().unwrap_or(0), modifier: modifier.parse().unwrap_or(-1) }
            }
            ("e", _) => Type::Enum { labels: serde_json::from_str(&labels).unwrap_or_default() },
            ("r" | "m", _) => Type::Range,
            ("c", _) => Type::Composite { name },
            (_, "A") if name.starts_with('_') => Type::Array { element: element.parse().unwrap_or(0) },
            _ => Type::Base { name },
        };
        types.insert(id.parse().unwrap_or(0), described);
    }
    Ok(Types(types))
}
