//! Reads the stream of logical replication.

use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::{Buf as _, Bytes};
use pg_walstream::protocol::{
    ColumnInfo, LogicalReplicationMessage as Output, LogicalReplicationParser, TupleData,
    parse_keepalive_message,
};
use postgres_protocol::message::backend;
use tribunal_engine::driver::Platform;

use super::catalog::{self, Attribute};
use super::connection::{Connection, Mode};
use super::rows::{Cell, Rows};
use super::{EPOCH, PostgresConfig};
use crate::Error;
use crate::capture::{Change, Lsn, Message, Operation};

/// The tag, two positions and a time.
const DATA_HEADER: usize = 25;

/// A table as the stream has described it.
struct Described {
    /// Its schema, name and replica identity.
    heading: (String, String, u8),
    columns: Vec<ColumnInfo>,
    /// `None` if it is not captured.
    rows: Option<Rows>,
}

pub(super) struct Stream {
    parser: LogicalReplicationParser,
    tables: BTreeMap<u32, Described>,
    /// The id and the commit time of the transaction that is being read.
    transaction: (u32, i64),
}

impl Stream {
    pub(super) fn new() -> Stream {
        Stream {
            parser: LogicalReplicationParser::with_protocol_version(1),
            tables: BTreeMap::new(),
            transaction: (0, 0),
        }
    }

    /// What has arrived.
    pub(super) async fn read<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
        platform: &P,
        config: &PostgresConfig,
    ) -> Result<Vec<Message>, Error> {
        let mut messages = Vec::new();
        while let Some(message) = connection.take()? {
            let backend::Message::CopyData(data) = message else {
                return Err(Error::Retriable(format!(
                    "{} has ended the replication, as it does when it shuts down",
                    connection.name
                )));
            };
            let data: Bytes = data.into_bytes();
            if data.starts_with(b"k") {
                let keepalive =
                    parse_keepalive_message(&data).map_err(|error| connection.unreadable(error))?;
                messages.push(Message::Keepalive {
                    end: keepalive.wal_end,
                    wants_status: keepalive.reply_requested,
                });
                continue;
            }
            if !data.starts_with(b"w") || data.len() < DATA_HEADER {
                return Err(connection.unreadable("an unknown message of the replication protocol"));
            }
            let output = self.parser.parse_wal_message_bytes(data.slice(DATA_HEADER..));
            match output.map_err(|error| connection.unreadable(error))?.message {
                Output::Relation { relation_id, namespace, relation_name, replica_identity, columns } => {
                    let heading = (namespace.to_string(), relation_name.to_string(), replica_identity);
                    self.describe(relation_id, Described { heading, columns, rows: None }, platform, config)
                        .await?;
                }
                output => self.translate(output, (&data[1..]).get_u64(), &mut messages)?,
            }
        }
        Ok(messages)
    }

    /// The stream has the columns as they were at the change. The catalog adds what it lacks, as far as it still knows.
    async fn describe<P: Platform>(
        &mut self,
        id: u32,
        mut table: Described,
        platform: &P,
        config: &PostgresConfig,
    ) -> Result<(), Error> {
        if self
            .tables
            .get(&id)
            .is_some_and(|known| known.heading == table.heading && known.columns == table.columns)
        {
            return Ok(());
        }
        let (schema, name, identity) = &table.heading;
        if config.captures(schema, name) {
            let mut ordinary = Connection::open(platform, config, Mode::Ordinary).await?;
            let (types, now) =
                (catalog::types(&mut ordinary).await?, catalog::attributes(&mut ordinary, id).await?);
            ordinary.close().await;
            let attribute = |column: &ColumnInfo| {
                let known = now.iter().find(|known| *known.name == *column.name);
                let place = known.and_then(|known| known.key_place);
                Attribute {
                    name: column.name.to_string(),
                    type_id: column.type_id,
                    type_modifier: column.type_modifier,
                    is_optional: known.is_none_or(|known| known.is_optional),
                    // With the identities FULL and NOTHING, the stream does not say which columns are the key.
                    key_place: if b"fn".contains(identity) {
                        place
                    } else {
                        column.is_key().then(|| place.unwrap_or(usize::MAX))
                    },
                }
            };
            let attributes: Vec<Attribute> = table.columns.iter().map(attribute).collect();
            table.rows = Some(Rows::new(config, &types, (schema, name), &attributes)?);
        }
        self.tables.insert(id, table);
        Ok(())
    }

    fn translate(&mut self, output: Output, lsn: Lsn, messages: &mut Vec<Message>) -> Result<(), Error> {
        let (tables, (transaction, time)) = (&self.tables, self.transaction);
        let mut change = |id: u32, read: &dyn Fn(&Rows) -> Result<Operation, Error>| {
            let table = tables
                .get(&id)
                .ok_or_else(|| Error::Fatal(format!("PostgreSQL has not described the table {id}")))?;
            if let Some(rows) = &table.rows {
                let (table, operation) = (Rc::clone(&rows.table), read(rows)?);
                messages.push(Message::Change(Change {
                    table,
                    operation,
                    lsn,
                    transaction: Some(transaction),
                    time,
                }));
            }
            Ok(())
        };
        match output {
            Output::Insert { relation_id, tuple } => {
                change(relation_id, &|rows| {
                    Ok(Operation::Insert { after: rows.read(&cells(&tuple), None)? })
                })?;
            }
            Output::Update { relation_id, old_tuple, new_tuple, .. } => change(relation_id, &|rows| {
                let old = old_tuple.as_ref().map(cells);
                let before = old.as_ref().map(|old| rows.read(old, None)).transpose()?;
                Ok(Operation::Update { before, after: rows.read(&cells(&new_tuple), old.as_deref())? })
            })?,
            Output::Delete { relation_id, old_tuple, .. } => {
                change(relation_id, &|rows| {
                    Ok(Operation::Delete { before: rows.read(&cells(&old_tuple), None)? })
                })?;
            }
            Output::Truncate { relation_ids, .. } => {
                relation_ids.into_iter().try_for_each(|id| change(id, &|_| Ok(Operation::Truncate)))?;
            }
            Output::Begin { xid, timestamp, .. } => {
                self.transaction = (xid, timestamp.saturating_add(EPOCH));
                messages.push(Message::Begin);
            }
            Output::Commit { end_lsn, .. } => messages.push(Message::Commit { end: end_lsn }),
            // Types and origins.
            _ => {}
        }
        Ok(())
    }
}

fn cells(tuple: &TupleData) -> Vec<Cell<'_>> {
    let cells = tuple.columns.iter().map(|column| match (column.is_null(), column.is_unchanged()) {
        (true, _) => Cell::Null,
        (_, true) => Cell::Unchanged,
        _ => Cell::Text(column.as_bytes()),
    });
    cells.collect()
}
