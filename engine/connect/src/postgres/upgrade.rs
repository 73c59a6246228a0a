//! Checks that the keys of a position's tables are still written as they were before positions had an inventory.

use std::collections::BTreeSet;
use std::rc::Rc;

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;

use super::connection::Connection;
use super::keys::Keys;
use super::listing::Listing;
use super::types::Kind;
use super::{PostgresConfig, catalog, publication, rows};
use crate::capture::{CaptureConfig, Column};
use crate::{Converter, Error, Value};

/// The characters whose escapes in JSON have changed.
const ESCAPED: &str = r"[\x0b\x0e\x0f\x1a-\x1f\U00010000-\U0010ffff]";

/// Other bytes would put a row into another partition, where neither compaction nor a tombstone reaches its old value.
pub(super) async fn check_keys<P: Platform>(
    connection: &mut Connection<P>,
    (config, capture): (&PostgresConfig, &CaptureConfig),
    listing: &Listing,
    keys: &mut Keys,
) -> Result<(), Error> {
    let converter = config.key_converter;
    let mut tables =
        rows::of_tables(connection, config, listing.captured(config).map(|captured| captured.table)).await?;
    let definitions = catalog::definitions(connection, tables.keys().copied()).await?;
    let mut changed = BTreeSet::new();
    for (id, definition) in &definitions {
        let table = &tables[id].table;
        let key: Vec<&Column> = table.key.iter().map(|index| &table.columns[*index]).collect();
        let has_default = key.iter().any(|column| column.schema.get("default").is_some());
        let condition = |column: &&Column| {
            let name = escape_identifier(&column.name);
            match column.schema.get("type").and_then(Value::as_str)? {
                "string"
                    if column.schema.get("name").is_none() && matches!(converter, Converter::Json { .. }) =>
                {
                    Some(format!("{name}::text ~ '{ESCAPED}'"))
                }
                "float" | "double" => {
                    Some(format!("{name} <> 0 AND (abs({name}) < 0.001 OR abs({name}) >= 10000000)"))
                }
                _ => None,
            }
        };
        let conditions: Vec<String> = key.iter().filter_map(condition).collect();
        let query = format!("SELECT FROM {} WHERE {} LIMIT 1", definition.quoted, conditions.join(" OR "));
        if definition.has_implied_key && !key.is_empty()
            || tables[id].key_kinds().any(Kind::is_coarse_zoned)
            || has_default && converter == (Converter::Json { schemas: true })
            || !conditions.is_empty()
                && listing.relations[id].is_readable
                && !connection.query_patiently::<0>(&query).await?.is_empty()
        {
            changed.insert(capture.topic(&table.schema, &table.name));
        }
    }
    if changed.is_empty() {
        return tables
            .values_mut()
            .try_for_each(|rows| keys.settle(Rc::make_mut(&mut rows.table), config, capture).map(drop));
    }
    Err(Error::Fatal(format!(
        "the stored position is from an earlier release, which wrote other keys to {}. Keys now equal Debezium's, so rows would move to \
         other partitions. Delete these topics or set another topic.prefix, and give the connector another name, so that it takes a new \
         snapshot. See \"Keys of captured tables\" in docs/upgrading.md",
        publication::names(&Vec::from_iter(changed))
    )))
}
