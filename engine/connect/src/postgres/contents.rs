//! Which topics have rows that their tables no longer have, or have with other values. It is stored with each position.
//!
//! The stream says nothing when a table is dropped, renamed, detached or rewritten. So each listing compares the tables that store
//! rows with what they were, and marks their topics as stale. A stale topic gets a snapshot, which replaces its rows.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;

use super::catalog::{self, Attribute, Definition};
use super::config::{PostgresConfig, Publishing};
use super::connection::Connection;
use super::described::Described;
use super::keys::checksum;
use super::labels::Labels;
use super::listing::{Captured, Listing, Relation};
use super::rows::is_captured;
use crate::{Error, Value};

/// A table under whose name rows were written.
struct Named {
    schema: String,
    name: String,
    /// Its id, or 0 once it is gone and its topic has no rows.
    id: u32,
    /// The publication has it by its id, and so would lack a successor.
    is_member: bool,
}

impl Named {
    fn of(table: &Relation) -> Named {
        let (schema, name) = (table.schema.clone(), table.name.clone());
        Named { schema, name, id: table.id, is_member: table.membership.is_some() }
    }
}

/// How a table that stores rows was last seen.
#[derive(Clone, Copy)]
struct Layout {
    /// The checksum of the name under which its rows are written.
    name: u32,
    /// As [`Listing::coverage`], if it is known.
    coverage: Option<u32>,
    file: u32,
    /// The highest number of a column, and a checksum of the captured columns up to it.
    width: i16,
    columns: u32,
}

impl Layout {
    /// All that is known of a table that was not seen before: its first file has its id.
    fn first(id: u32, name: u32) -> Layout {
        Layout { name, coverage: None, file: id, width: 0, columns: 0 }
    }

    /// Whether a column is newer, given its number and the transaction that last altered it. The ids of transactions wrap around.
    fn precedes(self, (number, changed_by): (i16, u32), horizon: u32) -> bool {
        number > self.width && changed_by.wrapping_sub(horizon).cast_signed() >= 0
    }
}

/// A column's name and type, without the limits of length and precision, which do not show in its values.
fn outline(column: &Attribute) -> (&str, u32, i32) {
    const TEXT: u32 = 25;
    const VARCHAR: u32 = 1043;
    const NUMERIC: u32 = 1700;
    match column.type_id {
        TEXT | VARCHAR => (&column.name, TEXT, -1),
        NUMERIC => (&column.name, NUMERIC, (column.type_modifier - 4) & 0xffff),
        other => (&column.name, other, column.type_modifier),
    }
}

/// The captured columns of a table that stores rows.
struct Columns<'d> {
    captured: Vec<&'d Attribute>,
    definition: &'d Definition,
}

impl<'d> Columns<'d> {
    fn new(config: &PostgresConfig, name: (&str, &str), definition: &'d Definition) -> Columns<'d> {
        let is_written = |column: &&Attribute| !column.is_generated && is_captured(config, name, column);
        Columns { captured: definition.columns.iter().filter(is_written).collect(), definition }
    }

    fn checksum(&self, width: i16) -> u32 {
        self.captured.iter().filter(|column| column.number <= width).fold(0, |sum, column| {
            let (name, type_id, modifier) = outline(column);
            crc32c::crc32c_append(sum, format!("{} {name} {type_id} {modifier};", column.number).as_bytes())
        })
    }

    fn apply(&self, layout: Layout) -> Layout {
        let Definition { columns, dropped, .. } = self.definition;
        let numbers =
            columns.iter().map(|column| column.number).chain(dropped.iter().map(|(number, _)| *number));
        let width = numbers.max().unwrap_or(0);
        Layout { width, columns: self.checksum(width), ..layout }
    }

    /// Those that were added since the table was last seen.
    fn added(&self, before: Layout, horizon: u32) -> impl Iterator<Item = &'d Attribute> {
        self.captured
            .iter()
            .copied()
            .filter(move |column| before.precedes((column.number, column.changed_by), horizon))
    }

    /// What has changed the values of the rows, as far as the catalog shows it.
    fn change(&self, before: Layout, horizon: u32) -> Option<&'static str> {
        if self.checksum(before.width) != before.columns
            || self.definition.dropped.iter().any(|column| before.precedes(*column, horizon))
        {
            return Some(ALTERED);
        }
        self.added(before, horizon).any(|column| column.is_filled).then_some("got a column with a default")
    }
}

const ALTERED: &str = "has a column that was dropped, renamed or given another type";
const RELABELED: &str = "has an enum with a renamed label";
const GONE: &str = "was dropped, renamed or replaced, or has lost a partition";

#[derive(Default)]
pub(super) struct Contents {
    /// By the checksums of their names.
    names: BTreeMap<u32, Named>,
    stale: BTreeSet<u32>,
    /// By the id of each table that stores rows.
    layouts: BTreeMap<u32, Layout>,
    labels: Labels,
    /// Every transaction with a lower id had ended when the layouts were read. Before the first listing, there is none.
    horizon: Option<u32>,
    /// The tables that the last listing no longer had. The stream may still have their changes.
    departed: BTreeSet<u32>,
    stored: OnceCell<Value>,
}

impl Contents {
    pub(super) fn read(stored: &Value) -> Option<Contents> {
        let number = |value: &Value| u32::try_from(value.as_integer()?).ok();
        let mut contents = Contents { horizon: number(stored.get("horizon")?), ..Contents::default() };
        contents.labels = Labels::read(stored.get("labels")?.as_str()?)?;
        let Value::Array(names) = stored.get("names")? else { return None };
        for named in names {
            let Value::Array(named) = named else { return None };
            let [
                Value::String(schema),
                Value::String(name),
                id,
                Value::Boolean(is_member),
                Value::Boolean(is_stale),
            ] = &named[..]
            else {
                return None;
            };
            let (schema, name) = (schema.clone(), name.clone());
            let key = contents.name(Named { schema, name, id: number(id)?, is_member: *is_member });
            contents.stale.extend(is_stale.then_some(key));
        }
        for layout in stored.get("layouts")?.as_str()?.split_whitespace() {
            let [id, name, coverage, file, width, columns] = layout.split(':').collect::<Vec<_>>()[..] else {
                return None;
            };
            let layout = Layout {
                name: name.parse().ok()?,
                coverage: coverage.parse().ok(),
                file: file.parse().ok()?,
                width: width.parse().ok()?,
                columns: columns.parse().ok()?,
            };
            contents.layouts.insert(id.parse().ok()?, layout);
        }
        Some(contents)
    }

    pub(super) fn to_value(&self) -> Value {
        let named = |(key, Named { schema, name, id, is_member }): (&u32, &Named)| {
            let (id, is_stale) = (i64::from(*id), self.stale.contains(key));
            Value::Array(vec![
                schema.as_str().into(),
                name.as_str().into(),
                id.into(),
                (*is_member).into(),
                is_stale.into(),
            ])
        };
        let layout = |(id, Layout { name, coverage, file, width, columns }): (&u32, &Layout)| {
            let coverage = coverage.map(|coverage| coverage.to_string()).unwrap_or_default();
            format!("{id}:{name}:{coverage}:{file}:{width}:{columns}")
        };
        let stored = self.stored.get_or_init(|| {
            Value::structure([
                ("horizon", self.horizon.map_or(Value::Null, |horizon| i64::from(horizon).into())),
                ("labels", self.labels.text().into()),
                ("names", Value::Array(self.names.iter().map(named).collect())),
                ("layouts", self.layouts.iter().map(layout).collect::<Vec<_>>().join(" ").into()),
            ])
        });
        stored.clone()
    }

    /// The schemas and names of the tables whose topics may have rows.
    pub(super) fn tables(&self) -> impl Iterator<Item = (&str, &str)> {
        self.names.values().filter(|named| named.id != 0).map(|named| (&*named.schema, &*named.name))
    }

    /// Those whose topics are stale.
    pub(super) fn stale(&self) -> Vec<(String, String)> {
        let stale = self.stale.iter().filter_map(|key| self.names.get(key));
        stale.map(|named| (named.schema.clone(), named.name.clone())).collect()
    }

    /// These get their snapshot.
    pub(super) fn renew(&mut self, tables: &[(String, String)]) {
        tables.iter().for_each(|(schema, name)| _ = self.stale.remove(&checksum(schema, name)));
        self.stored.take();
    }

    fn name(&mut self, named: Named) -> u32 {
        let key = checksum(&named.schema, &named.name);
        self.names.insert(key, named);
        key
    }

    fn mark(&mut self, key: u32, reason: &str) {
        if let Some(Named { schema, name, .. }) = self.names.get(&key).filter(|_| self.stale.insert(key)) {
            tracing::warn!("the table {schema}.{name} {reason}, so its topic may differ from it");
        }
        self.stored.take();
    }

    /// The topic of this table was replaced by one with unknown rows.
    pub(super) fn lose(&mut self, table: &Relation) {
        let key = self.name(Named::of(table));
        self.mark(key, "has lost the topic that it was written to");
    }

    /// The stream has a truncation of this table, which names no keys.
    pub(super) fn truncate(&mut self, schema: &str, name: &str) {
        self.mark(checksum(schema, name), "was truncated");
    }

    /// The stream has a row of this table with a label that its enum no longer has.
    pub(super) fn relabel(&mut self, schema: &str, name: &str) {
        self.mark(checksum(schema, name), RELABELED);
    }

    /// As [`Labels::add_new`].
    pub(super) async fn add_new_labels<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
    ) -> Result<(), Error> {
        self.stored.take();
        self.labels.add_new(connection).await
    }

    /// The stream repeats changes from before a snapshot. All that it will pass was done by transactions from `horizon` on.
    pub(super) fn rewind(&mut self, horizon: u32) {
        self.layouts.iter_mut().for_each(|(id, layout)| *layout = Layout::first(*id, layout.name));
        self.horizon = Some(horizon);
        self.stored.take();
    }

    /// The stream has changes of the table `leaf`, which it describes as those of the table `id`.
    pub(super) fn write(&mut self, config: &PostgresConfig, (id, leaf): (u32, u32), described: &Described) {
        let (schema, name) = (&described.rows.table.schema, &described.rows.table.name);
        let key = checksum(schema, name);
        if self.names.get(&key).is_none_or(|named| named.id == 0) {
            self.name(Named { schema: schema.clone(), name: name.clone(), id, is_member: false });
        }
        if self.stale.contains(&key) && self.departed.contains(&leaf) {
            return;
        }
        self.stored.take();
        let now = Columns::new(config, (schema, name), &described.definition);
        let is_present = |sent: &Attribute| {
            !is_captured(config, (schema, name), sent)
                || now.captured.iter().any(|column| outline(column) == outline(sent))
        };
        let layout = self.layouts.entry(leaf).or_insert(Layout::first(leaf, key));
        if layout.name != key || described.definition.columns.is_empty() {
            self.mark(key, GONE);
        } else if !described.rows.sent.iter().all(is_present) {
            self.mark(key, ALTERED);
        } else if layout.file == described.definition.file
            && self.horizon.is_some_and(|horizon| now.change(*layout, horizon).is_none())
        {
            // Rows with a new column are written from now on, and it could be renamed before the next listing.
            *layout = now.apply(*layout);
        }
    }

    /// Compares the captured tables with what they were.
    pub(super) async fn review<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
        config: &PostgresConfig,
        listing: &Listing,
    ) -> Result<(), Error> {
        self.refuse_unlogged(connection, config, listing).await?;
        let [horizon] =
            connection.query_one("SELECT txid_snapshot_xmin(txid_current_snapshot()) % 4294967296").await?;
        let definitions =
            catalog::definitions(connection, listing.captured(config).map(|one| one.leaf.id)).await?;
        let renamed = self.labels.update(connection).await?;
        let (mut earlier, dropped) = (std::mem::take(&mut self.layouts), Definition::default());
        for captured @ Captured { leaf, table } in listing.captured(config) {
            let (key, coverage) = (self.name(Named::of(table)), listing.coverage(captured));
            let definition = definitions.get(&leaf.id).unwrap_or(&dropped);
            let columns = Columns::new(config, (&table.schema, &table.name), definition);
            let before = earlier.remove(&leaf.id).unwrap_or(Layout::first(leaf.id, key));
            if before.name != key || before.coverage.is_some_and(|before| before != coverage) {
                self.mark(before.name, GONE);
            }
            if let Some(horizon) = self.horizon.filter(|_| !self.stale.contains(&key)) {
                if let Some(reason) = columns.change(before, horizon) {
                    self.mark(key, reason);
                } else if columns.captured.iter().any(|column| renamed.contains(&column.type_id)) {
                    self.mark(key, RELABELED);
                } else if definition.file != before.file
                    && !has_same_rows(connection, leaf, horizon, columns.added(before, horizon)).await?
                {
                    self.mark(key, "was rewritten or truncated");
                }
            }
            let layout = Layout { name: key, coverage: Some(coverage), file: definition.file, ..before };
            self.layouts.insert(leaf.id, columns.apply(layout));
        }
        self.departed = earlier.keys().copied().collect();
        self.horizon = horizon.parse().ok();
        self.stored.take();
        let left: BTreeSet<u32> = earlier.into_values().map(|layout| layout.name).collect();
        self.review_names(config, listing, &left)?;
        left.into_iter().for_each(|key| self.mark(key, GONE));
        Ok(())
    }

    /// PostgreSQL sends nothing of an unlogged table. It must neither have the name of a captured table, nor be a partition of one.
    async fn refuse_unlogged<P: Platform>(
        &self,
        connection: &mut Connection<P>,
        config: &PostgresConfig,
        listing: &Listing,
    ) -> Result<(), Error> {
        let query = "SELECT nspname, relname, (SELECT inhparent FROM pg_inherits WHERE relispartition AND inhrelid = c.oid) \
                     FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relpersistence = 'u' AND relkind = 'r'";
        for [schema, name, parent] in connection.query(query).await? {
            let parent = parent.parse::<u32>().ok().and_then(|id| listing.relations.get(&id));
            let whole = parent.and_then(|parent| listing.published_as(parent));
            let way_out = if whole.is_some_and(|whole| config.captures(&whole.schema, &whole.name)) {
                "detach it"
            } else if self.names.contains_key(&checksum(&schema, &name)) && config.captures(&schema, &name) {
                "leave it out of table.include.list or add it to table.exclude.list"
            } else {
                continue;
            };
            return Err(Error::Fatal(format!(
                "the table {schema}.{name} is unlogged, so its changes would not be captured. Run `ALTER TABLE {} SET LOGGED` and start \
                 the worker again, which takes a snapshot of the table. To stop capturing it, {way_out}",
                catalog::quoted(&schema, &name)
            )));
        }
        Ok(())
    }

    /// Decides about the names under which nothing is captured now. The topic of a table that is gone loses its rows, and that of a
    /// table that merely is no longer captured keeps them. `left` are the names that have just lost a table.
    fn review_names(
        &mut self,
        config: &PostgresConfig,
        listing: &Listing,
        left: &BTreeSet<u32>,
    ) -> Result<(), Error> {
        let captured: BTreeSet<u32> = self.layouts.values().map(|layout| layout.name).collect();
        let others: Vec<u32> = self.names.keys().copied().filter(|key| !captured.contains(key)).collect();
        if others.is_empty() {
            return Ok(());
        }
        let tables: BTreeMap<u32, &Relation> =
            listing.relations.values().map(|table| (checksum(&table.schema, &table.name), table)).collect();
        let is_published = |table: &Relation| {
            listing.published_as(table).is_some()
                || listing.leaves().any(|leaf| {
                    listing.lineage(leaf).any(|above| above.id == table.id)
                        && listing.published_as(leaf).is_some()
                })
        };
        let is_manual = config.publishing != Publishing::Filtered;
        for key in others {
            let Some(named) = self.names.get_mut(&key) else { continue };
            let is_wanted = config.captures(&named.schema, &named.name);
            let is_kept = match tables.get(&key) {
                _ if !is_wanted => false,
                Some(table) if table.id == named.id && !table.is_listed => false,
                Some(table) if is_manual && !is_published(table) => {
                    return Err(Error::Fatal(format!(
                        "the table {table} was replaced by one that the publication {} lacks, so its changes would not be captured. Run \
                         `ALTER PUBLICATION {} ADD TABLE {}` and start the worker again, which takes a snapshot of the table. To stop \
                         capturing it, leave it out of table.include.list or add it to table.exclude.list",
                        config.publication,
                        escape_identifier(&config.publication),
                        table.quoted()
                    )));
                }
                _ if self.stale.contains(&key) || left.contains(&key) => true,
                _ => {
                    named.id = 0;
                    is_manual && named.is_member
                }
            };
            if !is_kept {
                self.names.remove(&key);
                self.stale.remove(&key);
            }
        }
        Ok(())
    }
}

/// Whether a table with a new file has kept its rows. `VACUUM FULL` and `CLUSTER` keep the id of the transaction that wrote each row,
/// so one from before the horizon proves that. They also hide that a column was added with a default.
async fn has_same_rows<'d, P: Platform>(
    connection: &mut Connection<P>,
    table: &Relation,
    horizon: u32,
    added: impl Iterator<Item = &'d Attribute>,
) -> Result<bool, Error> {
    if !table.is_readable {
        return Ok(false);
    }
    let filled: String =
        added.map(|column| format!(" OR num_nonnulls({}) > 0", escape_identifier(&column.name))).collect();
    let query = format!(
        "SELECT EXISTS (SELECT FROM ONLY {name} WHERE tableoid = {} AND age(xmin) > age('{horizon}'::xid)) \
           AND NOT EXISTS (SELECT FROM ONLY {name} WHERE false{filled})",
        table.id,
        name = table.quoted()
    );
    let rows = connection.query_patiently(&query).await.map_err(|error| match &*connection.error_code {
        // The table or a column was dropped or renamed meanwhile.
        "42P01" | "3F000" | "42703" => Error::Retriable(error.to_string()),
        _ => error,
    })?;
    Ok(rows == [["t"]])
}
