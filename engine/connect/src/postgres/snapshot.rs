//! Reads all captured tables within one transaction, a few rows at a time.

use std::collections::VecDeque;
use std::rc::Rc;

use postgres_protocol::escape::escape_identifier;
use postgres_protocol::message::backend;
use tribunal_engine::driver::Platform;

use super::connection::{Connection, values};
use super::rows::{Cell, Rows};
use super::{PostgresConfig, catalog};
use crate::Error;
use crate::capture::{Change, Lsn, Message, Operation};

pub(super) struct Snapshot {
    /// The tables that are not complete, each with its query. The first is being read.
    tables: VecDeque<(Rows, String)>,
    position: Lsn,
    time: i64,
}

impl Snapshot {
    /// The connection has begun a transaction.
    pub(super) async fn begin<P: Platform>(
        connection: &mut Connection<P>,
        config: &PostgresConfig,
        position: Lsn,
        time: i64,
    ) -> Result<Snapshot, Error> {
        let (types, mut tables) = (catalog::types(connection).await?, VecDeque::new());
        for table in catalog::captured(connection, config).await? {
            let name = format!("{}{}", if table.is_partitioned { "" } else { "ONLY " }, table.quoted());
            // A table that is rewritten meanwhile would appear empty.
            connection.query_patiently::<0>(&format!("LOCK TABLE {name} IN ACCESS SHARE MODE")).await?;
            let rows = Rows::of_relation(connection, config, &types, &table).await?;
            let columns: Vec<String> = rows.sent.iter().map(|column| escape_identifier(column)).collect();
            let filter = if table.row_filter.is_empty() { "true" } else { &table.row_filter };
            tables.push_back((rows, format!("SELECT {} FROM {name} WHERE {filter}", columns.join(", "))));
        }
        let snapshot = Snapshot { tables, position, time };
        snapshot.ask(connection).await?;
        Ok(snapshot)
    }

    async fn ask<P: Platform>(&self, connection: &mut Connection<P>) -> Result<(), Error> {
        connection.send_query(self.tables.front().map_or("COMMIT", |(_, query)| query)).await
    }

    /// The rows that have arrived.
    pub(super) async fn read<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
    ) -> Result<Vec<Message>, Error> {
        let mut messages = Vec::new();
        while let Some(message) = connection.take()? {
            match (message, self.tables.front()) {
                (backend::Message::DataRow(row), Some((rows, _))) => {
                    let values = values(&row).map_err(|error| connection.unreadable(error))?;
                    let cells: Vec<Cell<'_>> =
                        values.into_iter().map(|value| value.map_or(Cell::Null, Cell::Text)).collect();
                    messages.push(Message::Change(Change {
                        table: Rc::clone(&rows.table),
                        operation: Operation::Read { after: rows.read(&cells, None)? },
                        lsn: self.position,
                        transaction: None,
                        time: self.time,
                    }));
                }
                (backend::Message::ReadyForQuery(_), Some(_)) => {
                    self.tables.pop_front();
                    self.ask(connection).await?;
                }
                (backend::Message::ReadyForQuery(_), None) => messages.push(Message::SnapshotEnd),
                _ => {}
            }
        }
        Ok(messages)
    }
}
