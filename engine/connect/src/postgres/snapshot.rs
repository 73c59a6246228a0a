//! Reads tables within one transaction, a few rows at a time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use postgres_protocol::escape::escape_identifier;
use postgres_protocol::message::backend;
use tribunal_engine::driver::Platform;
use tribunal_engine::id::TopicName;

use super::connection::{Connection, too_large, values};
use super::keys::Keys;
use super::listing::{Captured, Relation};
use super::rows::{self, Cell, Rows};
use super::{PostgresConfig, catalog};
use crate::Error;
use crate::capture::{CaptureConfig, Change, Lsn, Message, Operation};

pub(super) const BEGIN: &str = "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ";

pub(super) struct Snapshot {
    /// One for each query that is not complete. The first is being read.
    tables: VecDeque<Rc<Rows>>,
    /// What precedes the rows.
    upcoming: Vec<Message>,
    position: Lsn,
    time: i64,
}

impl Snapshot {
    /// The connection has begun a transaction, in which it has listed these tables. They are all that belongs into the topics
    /// `replaced`.
    pub(super) async fn begin<P: Platform>(
        connection: &mut Connection<P>,
        (config, capture): (&PostgresConfig, &CaptureConfig),
        (captured, replaced): (&[Captured<'_>], BTreeSet<TopicName>),
        keys: &mut Keys,
        position: Lsn,
    ) -> Result<Snapshot, Error> {
        let time = connection.wall().0.saturating_mul(1000);
        let mut groups: BTreeMap<(&str, &str), (&Relation, Vec<&Relation>)> = BTreeMap::new();
        for Captured { leaf, table } in captured {
            groups.entry((&table.schema, &table.name)).or_insert((table, Vec::new())).1.push(leaf);
        }
        // What to read, and a condition. The right to read a partitioned table does not cover its partitions by their own names.
        let mut parts: Vec<(&Relation, String, String)> = Vec::new();
        for (table, leaves) in groups.into_values() {
            if table.is_partitioned && !leaves.iter().all(|leaf| leaf.is_readable) {
                let ids = catalog::ids(leaves.iter().map(|leaf| leaf.id));
                parts.push((table, table.quoted(), format!("tableoid = ANY({ids})")));
            } else {
                parts.extend(
                    leaves.iter().map(|leaf| (table, format!("ONLY {}", leaf.quoted()), "true".to_owned())),
                );
            }
        }
        let locks: String =
            parts.iter().map(|(_, name, _)| format!("LOCK TABLE {name} IN ACCESS SHARE MODE;")).collect();
        connection.query_patiently::<0>(&locks).await.map_err(|error| match &*connection.error_code {
            // It was dropped or renamed meanwhile.
            "42P01" | "3F000" => Error::Retriable(error.to_string()),
            _ => error,
        })?;
        let filled = filled(connection, captured).await?;
        let mut rows =
            rows::of_tables(connection, config, captured.iter().map(|captured| captured.table)).await?;
        for (_, rows) in rows.iter_mut().filter(|(id, _)| filled.contains(id)) {
            keys.settle(Rc::make_mut(&mut rows.table), config, capture)?;
        }
        let rows: BTreeMap<u32, Rc<Rows>> = rows.into_iter().map(|(id, rows)| (id, Rc::new(rows))).collect();
        let query = |(table, name, condition): &(&Relation, String, String)| {
            let columns: Vec<String> =
                rows[&table.id].sent.iter().map(|column| escape_identifier(&column.name)).collect();
            let filter = if table.row_filter.is_empty() { "true" } else { &table.row_filter };
            format!("SELECT {} FROM {name} WHERE {condition} AND ({filter});", columns.join(", "))
        };
        connection.send_query(&(parts.iter().map(query).collect::<String>() + "COMMIT")).await?;
        Ok(Snapshot {
            tables: parts.iter().map(|(table, ..)| Rc::clone(&rows[&table.id])).collect(),
            upcoming: vec![
                Message::Upcoming(filled.iter().map(|id| Rc::clone(&rows[id].table)).collect()),
                Message::Replaces(replaced),
            ],
            position,
            time,
        })
    }

    /// The rows that have arrived.
    pub(super) fn read<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
    ) -> Result<Vec<Message>, Error> {
        let mut messages = std::mem::take(&mut self.upcoming);
        loop {
            if let (Some(_), Some(rows)) = (connection.oversized(), self.tables.front()) {
                return Err(too_large(&rows.table, "Add its largest column to column.exclude.list"));
            }
            match (connection.take()?, self.tables.front()) {
                (Some(backend::Message::DataRow(row)), Some(rows)) => {
                    let values = values(&row).map_err(|error| connection.unreadable(error))?;
                    let cells: Vec<Cell<'_>> =
                        values.into_iter().map(|value| value.map_or(Cell::Null, Cell::Text)).collect();
                    messages.push(Message::Change(Change {
                        table: Rc::clone(&rows.table),
                        operation: Operation::Read { after: rows.read(&cells)? },
                        lsn: self.position,
                        transaction: None,
                        time: self.time,
                    }));
                }
                (Some(backend::Message::CommandComplete(_)), _) => _ = self.tables.pop_front(),
                (Some(backend::Message::ReadyForQuery(_)), _) => messages.push(Message::SnapshotEnd),
                (Some(_), _) => {}
                (None, _) => return Ok(messages),
            }
        }
    }
}

/// Those of these locked tables that have pages. It fails if one has changed since the transaction began: a rewritten table would
/// appear empty, and the name of a renamed one may be another's.
async fn filled<P: Platform>(
    connection: &mut Connection<P>,
    captured: &[Captured<'_>],
) -> Result<BTreeSet<u32>, Error> {
    let query = format!(
        "SELECT c.oid, pg_relation_size(c.oid) > 0, pg_relation_filenode(c.oid) = relfilenode \
           AND (pg_identify_object_as_address('pg_class'::regclass, c.oid, 0)).object_names = ARRAY[nspname::text, relname::text] \
         FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = ANY({})",
        catalog::ids(captured.iter().map(|captured| captured.leaf.id))
    );
    let rows = connection.query(&query).await?.into_iter();
    let states: BTreeMap<String, _> =
        rows.map(|[id, is_filled, is_same]| (id, (is_filled == "t", is_same == "t"))).collect();
    let mut filled = BTreeSet::new();
    for Captured { leaf, table } in captured {
        match states.get(&leaf.id.to_string()) {
            Some((is_filled, true)) => filled.extend(is_filled.then_some(table.id)),
            _ => {
                return Err(Error::Retriable(format!(
                    "the table {leaf} was altered while its snapshot began"
                )));
            }
        }
    }
    Ok(filled)
}
