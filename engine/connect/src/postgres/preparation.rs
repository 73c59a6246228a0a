//! Checks a database before the first change is read, and creates the publication.

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;

use super::catalog::{self, Relation};
use super::config::{PostgresConfig, Publishing};
use super::connection::{Connection, literal};
use super::rows::Rows;
use crate::Error;

pub(super) async fn prepare<P: Platform>(
    connection: &mut Connection<P>,
    config: &PostgresConfig,
    needs_slot: bool,
) -> Result<(), Error> {
    let (name, publication) = (connection.name.clone(), &config.publication);
    let [level] = connection.query_one("SHOW wal_level").await?;
    if level != "logical" && needs_slot {
        return Err(Error::Fatal(format!(
            "{name} has wal_level={level}, but capture needs logical. Run `ALTER SYSTEM SET wal_level = logical`, and restart PostgreSQL"
        )));
    }
    let query = format!(
        "SELECT puballtables, pubinsert AND pubupdate AND pubdelete FROM pg_publication WHERE pubname = {}",
        literal(publication)
    );
    let existing = connection.query::<2>(&query).await?.pop();
    if existing.as_ref().is_some_and(|[_, is_complete]| is_complete != "t") {
        tracing::warn!(
            "the publication {publication} leaves out inserts, updates or deletes, so the topics will not equal the tables"
        );
    }
    let is_captured = |table: &Relation| config.captures(&table.schema, &table.name);
    let mut tables = catalog::relations(connection, existing.as_ref().map(|_| publication.as_str())).await?;
    let quoted = escape_identifier(publication);
    let statement = match (&existing, config.publishing) {
        (None, Publishing::Disabled) => {
            return Err(Error::Fatal(format!(
                "the publication {publication} does not exist, and publication.autocreate.mode is disabled. Create it, or set \
                 publication.name"
            )));
        }
        (None, Publishing::AllTables) => Some(format!("CREATE PUBLICATION {quoted} FOR ALL TABLES")),
        (Some([is_for_all, _]), Publishing::Filtered) if is_for_all == "t" => None,
        (_, Publishing::Filtered) => {
            let published: Vec<String> = tables.iter().map(Relation::quoted).collect();
            tables = catalog::relations(connection, None).await?;
            tables.retain(is_captured);
            let wanted: Vec<String> = tables.iter().map(Relation::quoted).collect();
            if wanted.is_empty() {
                return Err(Error::Fatal(
                    "no table matches table.include.list; its entries have the form SCHEMA.TABLE".to_owned(),
                ));
            }
            let list = wanted.join(", ONLY ");
            match existing {
                None => Some(format!("CREATE PUBLICATION {quoted} FOR TABLE ONLY {list}")),
                Some(_) => {
                    (published != wanted).then(|| format!("ALTER PUBLICATION {quoted} SET TABLE ONLY {list}"))
                }
            }
        }
        (Some(_), _) => None,
    };
    // Nothing is changed in a database whose tables cannot be captured.
    let types = catalog::types(connection).await?;
    for table in tables.iter().filter(|table| is_captured(table)) {
        Rows::of_relation(connection, config, &types, table).await?;
    }
    warn(config, &tables);
    if let Some(statement) = statement {
        connection.query_patiently::<0>(&statement).await.map_err(|error| match error {
            Error::Fatal(problem) => Error::Fatal(format!(
                "the publication {publication} is missing or has other tables, and the connector cannot run `{statement}`. Run that \
                 as a superuser, or set publication.name. The cause: {problem}"
            )),
            other => other,
        })?;
        tracing::info!("ran {statement}");
    }
    Ok(())
}

fn warn(config: &PostgresConfig, published: &[Relation]) {
    let names = || published.iter().map(|table| format!("{}.{}", table.schema, table.name));
    for (name, _) in names().zip(published).filter(|(_, table)| !table.has_identity) {
        tracing::warn!(
            "the table {name} has no primary key, so PostgreSQL refuses UPDATE and DELETE on it while it is published. Give it a key \
             or REPLICA IDENTITY FULL, or leave it out of the publication {}",
            config.publication
        );
    }
    for (pattern, _) in
        config.tables.included.iter().filter(|(_, regex)| !names().any(|name| regex.is_match(&name)))
    {
        tracing::warn!(
            "`{pattern}` in table.include.list matches no table of the publication {0}. Entries have the form SCHEMA.TABLE; to publish a \
             table, run `ALTER PUBLICATION {0} ADD TABLE ...`",
            config.publication
        );
    }
}
