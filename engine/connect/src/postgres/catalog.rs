//! What PostgreSQL's catalog says about tables and types.

use std::collections::BTreeMap;

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;

use super::PostgresConfig;
use super::connection::{Connection, literal};
use super::types::{Type, Types};
use crate::Error;

/// A column.
#[derive(Clone)]
pub(super) struct Attribute {
    pub(super) name: String,
    pub(super) type_id: u32,
    pub(super) type_modifier: i32,
    pub(super) is_optional: bool,
    /// Its place in the table's key.
    pub(super) key_place: Option<usize>,
}

/// A table.
pub(super) struct Relation {
    pub(super) id: u32,
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) is_partitioned: bool,
    /// Without a replica identity, a published table refuses UPDATE and DELETE.
    pub(super) has_identity: bool,
    /// What its publication leaves out.
    pub(super) row_filter: String,
    pub(super) published_columns: Option<Vec<String>>,
}

impl Relation {
    pub(super) fn quoted(&self) -> String {
        format!("{}.{}", escape_identifier(&self.schema), escape_identifier(&self.name))
    }
}

/// The tables of a publication, or all that can be published.
pub(super) async fn relations<P: Platform>(
    connection: &mut Connection<P>,
    publication: Option<&str>,
) -> Result<Vec<Relation>, Error> {
    let condition = publication
        .map_or("c.relkind = 'r' AND c.relpersistence = 'p' AND c.oid >= 16384", |_| "p.pubname IS NOT NULL");
    // Not every version has row filters and column lists.
    let query = format!(
        "SELECT c.oid, n.nspname, c.relname, c.relkind, c.relreplident = 'f' OR EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid \
           AND (i.indisreplident OR i.indisprimary AND c.relreplident = 'd')), to_jsonb(p)->>'rowfilter', to_jsonb(p)->'attnames' \
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
         LEFT JOIN pg_publication_tables p ON p.schemaname = n.nspname AND p.tablename = c.relname AND p.pubname = {} \
         WHERE {condition} ORDER BY 2, 3",
        literal(publication.unwrap_or_default())
    );
    let rows = connection.query(&query).await?.into_iter();
    let relations = rows.map(|[id, schema, name, kind, has_identity, row_filter, columns]| Relation {
        id: id.parse().unwrap_or(0),
        schema,
        name,
        is_partitioned: kind == "p",
        has_identity: has_identity == "t",
        row_filter,
        published_columns: serde_json::from_str(&columns).ok(),
    });
    Ok(relations.collect())
}

/// Those of the publication's tables that the connector's lists include.
pub(super) async fn captured<P: Platform>(
    connection: &mut Connection<P>,
    config: &PostgresConfig,
) -> Result<Vec<Relation>, Error> {
    let mut tables = relations(connection, Some(&config.publication)).await?;
    tables.retain(|table| config.captures(&table.schema, &table.name));
    Ok(tables)
}

/// The columns of a table that logical replication sends. The key is the index of its replica identity, or its primary key.
pub(super) async fn attributes<P: Platform>(
    connection: &mut Connection<P>,
    table: u32,
) -> Result<Vec<Attribute>, Error> {
    let query = format!(
        "SELECT attname, atttypid, atttypmod, attnotnull, (SELECT array_position((indkey::int2[])[0:indnkeyatts - 1], attnum) \
           FROM pg_index WHERE indrelid = attrelid AND (indisreplident OR indisprimary) ORDER BY indisreplident DESC LIMIT 1) \
         FROM pg_attribute WHERE attrelid = {table} AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum"
    );
    let rows = connection.query(&query).await?.into_iter();
    let attributes = rows.map(|[name, type_id, type_modifier, is_required, key_place]| Attribute {
        name,
        type_id: type_id.parse().unwrap_or(0),
        type_modifier: type_modifier.parse().unwrap_or(-1),
        is_optional: is_required != "t",
        key_place: key_place.parse().ok(),
    });
    Ok(attributes.collect())
}

/// All types but those of tables' rows.
pub(super) async fn types<P: Platform>(connection: &mut Connection<P>) -> Result<Types, Error> {
    let query = "SELECT t.oid, t.typname, t.typtype, t.typcategory, t.typelem, t.typbasetype, t.typtypmod, \
           (SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid) \
         FROM pg_type t LEFT JOIN pg_type e ON e.oid = t.typelem WHERE t.typtype <> 'c' AND e.typtype IS DISTINCT FROM 'c'";
    let mut types = BTreeMap::new();
    for [id, name, kind, category, element, base, modifier, labels] in connection.query(query).await? {
        let described = match (kind.as_str(), category.as_str()) {
            ("d", _) => {
                Type::Domain { base: base.parse().unwrap_or(0), modifier: modifier.parse().unwrap_or(-1) }
            }
            ("e", _) => Type::Enum { labels },
            ("r" | "m", _) => Type::Range,
            (_, "A") if name.starts_with('_') => Type::Array { element: element.parse().unwrap_or(0) },
            _ => Type::Base { name },
        };
        types.insert(id.parse().unwrap_or(0), described);
    }
    Ok(Types(types))
}
