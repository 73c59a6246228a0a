//! Creates the connector's publication, and adds tables to it. It never removes one, which another connector may need.

use std::collections::BTreeSet;

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;

use super::config::{PostgresConfig, Publishing};
use super::connection::{Connection, literal};
use super::listing::{Listing, Relation};
use super::{catalog, rows};
use crate::Error;
use crate::capture::CaptureConfig;

/// An error names so many tables.
const NAMES_MAX: usize = 5;

/// The first of some tables, and how many more there are.
pub(super) fn names(names: &[impl ToString]) -> String {
    let first: Vec<String> = names.iter().take(NAMES_MAX).map(ToString::to_string).collect();
    let more = names.len() - first.len();
    if more == 0 { first.join(", ") } else { format!("{} and {more} more", first.join(", ")) }
}

/// Publishes what the settings ask for, and returns the new listing. Nothing is changed if the tables could not be captured.
pub(super) async fn complete<P: Platform>(
    connection: &mut Connection<P>,
    (config, capture): (&PostgresConfig, &CaptureConfig),
    listing: Listing,
) -> Result<Listing, Error> {
    if listing.publication.is_some() && missing(connection, config, &listing).await?.is_empty() {
        return Ok(listing);
    }
    // Another connector may be doing the same.
    let lock = format!("hashtext('tribunal publication'), hashtext({})", literal(&config.publication));
    connection.query_patiently::<1>(&format!("SELECT pg_advisory_lock({lock})")).await?;
    let mut listing = Listing::read(connection, config).await?;
    let tables = missing(connection, config, &listing).await?;
    if let Some(statement) = statement(config, &listing, &tables)? {
        let is_via_root =
            listing.publication.map_or(config.is_via_root, |publication| publication.is_via_root);
        listing.assume_published(&tables, is_via_root);
        listing.check(config, capture)?;
        rows::of_tables(connection, config, listing.captured(config).map(|captured| captured.table)).await?;
        connection.query_patiently::<0>(&statement).await.map_err(|error| match error {
            Error::Fatal(problem) => Error::Fatal(format!(
                "the publication {} is missing or lacks tables, and the connector cannot run `{statement}`. Run that as a superuser, \
                 or set publication.name. The cause: {problem}",
                config.publication
            )),
            other => other,
        })?;
        tracing::info!("ran {statement}");
    }
    connection.query::<1>(&format!("SELECT pg_advisory_unlock({lock})")).await?;
    Listing::read(connection, config).await
}

/// The tables that must be added. A partitioned table stands for its partitions, also for later ones.
async fn missing<P: Platform>(
    connection: &mut Connection<P>,
    config: &PostgresConfig,
    listing: &Listing,
) -> Result<BTreeSet<u32>, Error> {
    let name = &config.publication;
    let is_wanted = |table: &Relation| {
        config.publishing != Publishing::Filtered || config.captures(&table.schema, &table.name)
    };
    match (listing.publication, config.publishing) {
        (None, Publishing::Disabled) => {
            return Err(Error::Fatal(format!(
                "the publication {name} does not exist, and publication.autocreate.mode is disabled. Create it, or set publication.name"
            )));
        }
        (Some(publication), _) if config.is_via_root && !publication.is_via_root => {
            return Err(Error::Fatal(format!(
                "publish.via.partition.root is true, but the publication {name} exists without it. Set another publication.name, or run \
                 `ALTER PUBLICATION {} SET (publish_via_partition_root = true)`, which also affects its other subscribers",
                escape_identifier(name)
            )));
        }
        (Some(publication), mode) if publication.is_for_all || mode != Publishing::Filtered => {
            return Ok(BTreeSet::new());
        }
        _ => {}
    }
    let is_missing = |table: &&Relation| {
        is_wanted(table)
            && !listing.lineage(table).skip(1).any(is_wanted)
            && listing.lineage(table).all(|table| table.membership.is_none())
            && listing.published_as(table).is_none()
    };
    let mut tables: BTreeSet<u32> =
        listing.relations.values().filter(is_missing).map(|table| table.id).collect();
    let is_new = |leaf: &&Relation| {
        listing.published_as(leaf).is_none() && listing.lineage(leaf).any(|table| tables.contains(&table.id))
    };
    let mut keyless: Vec<&Relation> =
        listing.leaves().filter(|leaf| !leaf.has_identity).filter(is_new).collect();
    if listing.publication.is_some() && !keyless.is_empty() {
        // A new table often gets its key in the next statement, so it can wait while it is empty.
        let query = format!(
            "SELECT id FROM unnest({}) id WHERE pg_relation_size(id) > 0",
            catalog::ids(keyless.iter().map(|leaf| leaf.id))
        );
        let filled: Vec<[String; 1]> = connection.query(&query).await?;
        for empty in keyless.extract_if(.., |leaf| !filled.contains(&[leaf.id.to_string()])) {
            listing.lineage(empty).for_each(|table| _ = tables.remove(&table.id));
        }
    }
    if keyless.is_empty() {
        return Ok(tables);
    }
    let others = match config.publishing {
        Publishing::Filtered => "leave such a table out of table.include.list",
        _ => "set publication.autocreate.mode=filtered and list the tables to capture in table.include.list",
    };
    Err(Error::Fatal(format!(
        "PostgreSQL would refuse UPDATE and DELETE on {} once the publication {name} has them, because they have no primary key. Give \
         each a key or REPLICA IDENTITY FULL, or {others}. If rows are only inserted, you can publish the tables yourself",
        names(&keyless)
    )))
}

fn statement(
    config: &PostgresConfig,
    listing: &Listing,
    tables: &BTreeSet<u32>,
) -> Result<Option<String>, Error> {
    let name = escape_identifier(&config.publication);
    let list: Vec<String> =
        tables.iter().map(|id| format!("ONLY {}", listing.relations[id].quoted())).collect();
    let (list, options) =
        (list.join(", "), if config.is_via_root { " WITH (publish_via_partition_root = true)" } else { "" });
    match (listing.publication, config.publishing) {
        (Some(_), _) => {
            Ok((!tables.is_empty()).then(|| format!("ALTER PUBLICATION {name} ADD TABLE {list}")))
        }
        (None, Publishing::AllTables) => {
            Ok(Some(format!("CREATE PUBLICATION {name} FOR ALL TABLES{options}")))
        }
        (None, _) if tables.is_empty() => Err(Error::Fatal(
            "no table matches table.include.list; its entries have the form SCHEMA.TABLE".to_owned(),
        )),
        (None, _) => Ok(Some(format!("CREATE PUBLICATION {name} FOR TABLE {list}{options}"))),
    }
}

/// Logs what a publication that the user has chosen leaves out, or breaks.
pub(super) fn warn(config: &PostgresConfig, listing: &Listing) {
    let name = &config.publication;
    let is_complete = listing.publication.is_some_and(|publication| publication.is_complete);
    if !is_complete {
        tracing::warn!(
            "the publication {name} leaves out inserts, updates or deletes, so the topics will not equal the tables"
        );
    }
    let published = || listing.leaves().filter(|leaf| listing.published_as(leaf).is_some());
    for table in published().filter(|table| is_complete && !table.has_identity) {
        tracing::warn!(
            "the table {table} has no primary key, so PostgreSQL refuses UPDATE and DELETE on it while it is published. Give it a key \
             or REPLICA IDENTITY FULL, or leave it out of the publication {name}"
        );
    }
    let tables: Vec<String> =
        published().flat_map(|leaf| listing.lineage(leaf)).map(Relation::to_string).collect();
    for (pattern, _) in
        config.tables.included.iter().filter(|(_, regex)| !tables.iter().any(|table| regex.matches(table)))
    {
        tracing::warn!(
            "`{pattern}` in table.include.list matches no table of the publication {name}. Entries have the form SCHEMA.TABLE; to publish \
             a table, run `ALTER PUBLICATION {name} ADD TABLE ...`"
        );
    }
}
