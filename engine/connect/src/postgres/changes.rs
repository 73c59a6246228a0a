//! Turns the rows that the stream sends into the operations of captured tables.

use std::collections::BTreeMap;
use std::rc::Rc;

use pg_walstream::protocol::TupleData;
use tribunal_engine::driver::Platform;
use tribunal_engine::id::TopicName;

use super::PostgresConfig;
use super::connection::{Connection, too_large};
use super::described::{Described, Heading};
use super::inventory::Inventory;
use super::listing::Listing;
use super::reselect::{await_visible, reselect};
use super::rows::Cell;
use crate::Error;
use crate::capture::{CaptureConfig, Operation, Table};

/// What reading a change may need besides the stream.
pub(super) struct Context<'c, P: Platform> {
    /// An ordinary connection.
    pub(super) catalog: &'c mut Connection<P>,
    pub(super) config: &'c PostgresConfig,
    pub(super) capture: &'c CaptureConfig,
    pub(super) inventory: &'c mut Inventory,
}

struct Streamed {
    heading: Heading,
    /// `None` if it is not captured.
    described: Option<Described>,
    /// The transaction in which the catalog was read for `heading`. An unchanged heading does not mean an unchanged table.
    read_in: Option<u32>,
}

#[derive(Default)]
pub(super) struct Changes {
    tables: BTreeMap<u32, Streamed>,
    pub(super) type_names: BTreeMap<u32, String>,
    /// The table that was last written to each topic.
    topics: BTreeMap<TopicName, u32>,
    /// The table of the last Relation message. That of a partition follows that of the table as which it is published.
    announced: u32,
    /// The last transaction that other sessions are known to see.
    visible: Option<u32>,
    /// The size of the values that were read from tables.
    pub(super) reselected_bytes: usize,
}

impl Changes {
    pub(super) fn announce(&mut self, heading: Heading) {
        self.announced = heading.id;
        self.tables.insert(heading.id, Streamed { heading, described: None, read_in: None });
    }

    /// `SCHEMA.TABLE`.
    pub(super) fn name(&self, id: u32) -> Option<String> {
        self.tables.get(&id).map(|Streamed { heading, .. }| format!("{}.{}", heading.schema, heading.name))
    }

    /// The operation with an old and a new row; without either, it is a truncation. `None` if the table is not captured.
    pub(super) async fn operation<P: Platform>(
        &mut self,
        context: &mut Context<'_, P>,
        (id, transaction): (u32, u32),
        (old, new): (Option<&TupleData>, Option<&TupleData>),
        is_insert: bool,
    ) -> Result<Option<(Rc<Table>, Operation)>, Error> {
        let reselected;
        let mut after = new.map(|row| cells(row, |_| true));
        self.describe(context, (id, transaction), after.as_deref().unwrap_or_default()).await?;
        let Some(Streamed { heading, described: Some(described), .. }) = self.tables.get_mut(&id) else {
            return Ok(None);
        };
        let before = old
            .map(|row| cells(row, |index| heading.columns.get(index).is_some_and(|column| column.is_key())));
        if let Some(after) =
            after.as_mut().filter(|after| after.iter().any(|cell| matches!(cell, Cell::Unchanged)))
        {
            for (cell, old) in after.iter_mut().zip(before.iter().flatten()) {
                if let (Cell::Unchanged, Cell::Text(_)) = (*cell, old) {
                    *cell = *old;
                }
            }
            let is_unknown = |place: &usize| matches!(after.get(*place), Some(Cell::Unchanged));
            let places: Vec<usize> = described.rows.captured().filter(is_unknown).collect();
            if !places.is_empty() && !context.capture.skips("u") {
                if self.visible != Some(transaction) {
                    await_visible(context.catalog, transaction).await?;
                    self.visible = Some(transaction);
                }
                let result = reselect(context.catalog, (heading, described), after, &places).await;
                reselected = result.map_err(|error| match context.catalog.oversized() {
                    Some(_) => {
                        too_large(&described.rows.table, "Add its largest column to column.exclude.list")
                    }
                    None => error,
                })?;
                for (place, text) in &reselected {
                    after[*place] = text.as_deref().map_or(Cell::Null, Cell::Text);
                    self.reselected_bytes += text.as_ref().map_or(0, Vec::len);
                }
            }
        }
        before.iter().chain(&after).try_for_each(|row| described.admit(context.config, row))?;
        let read = |row: Option<Vec<Cell<'_>>>| row.map(|row| described.rows.read(&row)).transpose();
        let operation = match (read(before)?, read(after)?) {
            (None, Some(after)) if is_insert => Operation::Insert { after },
            (before, Some(after)) => Operation::Update { before, after },
            (Some(before), None) => Operation::Delete { before },
            (None, None) => {
                context.inventory.contents.truncate(&heading.schema, &heading.name);
                Operation::Truncate
            }
        };
        Ok(Some((Rc::clone(&described.rows.table), operation)))
    }

    /// Reads the catalog at the first change after a Relation message. None is sent for a new label of an enum.
    async fn describe<P: Platform>(
        &mut self,
        Context { catalog, config, capture, inventory }: &mut Context<'_, P>,
        (id, transaction): (u32, u32),
        row: &[Cell<'_>],
    ) -> Result<(), Error> {
        let Streamed { heading, described, read_in } = self
            .tables
            .get_mut(&id)
            .ok_or_else(|| Error::Fatal(format!("PostgreSQL has not described the table {id}")))?;
        let has_new_label = || described.as_ref().is_some_and(|described| described.rows.has_new_label(row));
        if read_in.is_some_and(|last| last == transaction || !has_new_label()) {
            return Ok(());
        }
        let is_announced = read_in.replace(transaction).is_none();
        if !config.captures(&heading.schema, &heading.name) {
            inventory.pass_over(id);
            return Ok(());
        }
        // A new table may have the topic of another.
        let topic = capture.topic(&heading.schema, &heading.name);
        if self.topics.insert(topic, id).is_some_and(|other| other != id)
            || !inventory.has(id) && !is_plain(heading)
        {
            Listing::read(catalog, config).await?.check(config, capture)?;
        }
        let earlier = inventory.keys.columns(&heading.schema, &heading.name);
        inventory.contents.add_new_labels(catalog).await?;
        let mut now = Described::read(catalog, config, heading, &self.type_names, &earlier).await?;
        inventory.write(id, (&heading.schema, &heading.name), now.definition.is_rewritten);
        if inventory.keys.settle(Rc::make_mut(&mut now.rows.table), config, capture)? {
            inventory.start_over(id, (&heading.schema, &heading.name));
        }
        let leaf = if now.definition.is_partitioned && is_announced && !row.is_empty() {
            self.announced
        } else {
            id
        };
        if leaf != id || !now.definition.is_partitioned {
            inventory.contents.write(config, (id, leaf), &now);
        }
        if now.rows.has_new_label(row) {
            inventory.contents.relabel(&heading.schema, &heading.name);
        }
        *described = Some(now);
        Ok(())
    }
}

/// Whether a table's name is unchanged in that of its topic.
fn is_plain(heading: &Heading) -> bool {
    heading
        .schema
        .bytes()
        .chain(heading.name.bytes())
        .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

/// `is_sent` says for which columns NULL is their value.
fn cells(tuple: &TupleData, is_sent: impl Fn(usize) -> bool) -> Vec<Cell<'_>> {
    let cells = tuple.columns.iter().enumerate().map(|(index, column)| {
        match (column.is_null(), column.is_unchanged()) {
            (true, _) if is_sent(index) => Cell::Null,
            (true, _) => Cell::Absent,
            (_, true) => Cell::Unchanged,
            _ => Cell::Text(column.as_bytes()),
        }
    });
    cells.collect()
}
