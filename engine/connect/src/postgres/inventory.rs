//! Which tables are completely in their topics. It is stored with each position, so that any other captured table gets a snapshot.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::config::{PostgresConfig, Publishing};
use super::contents::Contents;
use super::keys::{Keys, checksum};
use super::listing::{Captured, Listing};
use crate::Value;

#[derive(Clone, Copy, PartialEq, Eq)]
struct Entry {
    /// A checksum of the name under which its rows were written. After a change, they go to another topic.
    name: u32,
    /// The entry of the publication that covers it; 0 if it is not published by name.
    membership: u32,
    /// As [`Listing::coverage`].
    coverage: u32,
}

impl Entry {
    fn continues(self, before: Entry) -> bool {
        (self.name, self.coverage) == (before.name, before.coverage)
    }
}

fn entry(listing: &Listing, captured: Captured<'_>) -> Entry {
    let Captured { leaf, table } = captured;
    let membership = listing.lineage(leaf).filter_map(|table| table.membership).min().unwrap_or(0);
    Entry { name: checksum(&table.schema, &table.name), membership, coverage: listing.coverage(captured) }
}

#[derive(Default)]
pub(super) struct Inventory {
    /// By the id of each table that stores rows.
    tables: BTreeMap<u32, Entry>,
    /// `tables` as it is stored.
    text: OnceCell<String>,
    pub(super) keys: Keys,
    pub(super) contents: Contents,
    publication: u32,
    /// The publication had inserts, updates and deletes.
    had_all_operations: bool,
    /// A table with a higher id was created after the snapshot, and none of its changes was passed over. If the publication is for
    /// all tables, the stream therefore has all its rows. After ids wrap around, that only costs snapshots.
    newest: u32,
    is_for_all: bool,
}

impl Inventory {
    /// With all tables that are captured now.
    pub(super) fn of(listing: &Listing, config: &PostgresConfig) -> Inventory {
        let newest = listing.relations.keys().last().copied().unwrap_or(0);
        let mut inventory = Inventory { newest, ..Inventory::default() };
        listing.captured(config).for_each(|captured| inventory.add(listing, captured));
        inventory.update(listing, config);
        inventory
    }

    /// `None` if the position has none.
    pub(super) fn read(position: &Value) -> Option<Inventory> {
        let number = |name| u32::try_from(position.get(name)?.as_integer()?).ok();
        let entry = |text: &str| {
            let mut numbers = text.split(':').map(|number| number.parse().ok());
            Some((
                numbers.next()??,
                Entry { name: numbers.next()??, membership: numbers.next()??, coverage: numbers.next()?? },
            ))
        };
        Some(Inventory {
            tables: position.get("tables")?.as_str()?.split_whitespace().map(entry).collect::<Option<_>>()?,
            keys: Keys::read(position.get("keys")?)?,
            contents: position.get("contents").map_or(Some(Contents::default()), Contents::read)?,
            publication: number("publication")?,
            had_all_operations: *position.get("all_operations")? == Value::Boolean(true),
            newest: number("newest_table")?,
            ..Inventory::default()
        })
    }

    pub(super) fn fields(&self) -> [(&'static str, Value); 6] {
        let text = self.text.get_or_init(|| {
            let entry = |(id, entry): (&u32, &Entry)| {
                format!("{id}:{}:{}:{}", entry.name, entry.membership, entry.coverage)
            };
            self.tables.iter().map(entry).collect::<Vec<_>>().join(" ")
        });
        [
            ("publication", i64::from(self.publication).into()),
            ("all_operations", self.had_all_operations.into()),
            ("keys", self.keys.to_value()),
            ("contents", self.contents.to_value()),
            ("newest_table", i64::from(self.newest).into()),
            ("tables", text.as_str().into()),
        ]
    }

    /// Says so if the publication has lost an operation, or a table that the settings ask for, even if that is back.
    pub(super) fn gap(&self, listing: &Listing, config: &PostgresConfig) -> Option<String> {
        if self.had_all_operations && listing.publication.is_some_and(|publication| !publication.is_complete)
        {
            return Some(format!(
                "the publication {} no longer has inserts, updates and deletes, so some changes are gone. Publish all three again",
                config.publication
            ));
        }
        // PostgreSQL itself fails at a change for which there was no publication.
        listing.publication.filter(|publication| publication.id == self.publication)?;
        let members: BTreeSet<u32> =
            listing.relations.values().filter_map(|table| table.membership).collect();
        let is_required = config.publishing == Publishing::Filtered || !config.tables.included.is_empty();
        let mut removed = self
            .tables
            .iter()
            .filter(|(_, entry)| entry.membership != 0 && !members.contains(&entry.membership));
        let table = removed.find_map(|(id, entry)| {
            let leaf = listing.relations.get(id)?;
            let table =
                listing.lineage(leaf).find(|table| checksum(&table.schema, &table.name) == entry.name)?;
            (config.captures(&table.schema, &table.name)
                && (is_required || listing.published_as(leaf).is_some()))
            .then_some(table)
        })?;
        Some(format!(
            "the table {table} was removed from the publication {}, or got another row filter or column list, so changes may be \
             gone. If another subscriber has done that, give each a publication.name of its own",
            config.publication
        ))
    }

    /// Forgets the tables that are no longer captured, and returns those that may lack rows in their topics.
    pub(super) fn update(&mut self, listing: &Listing, config: &PostgresConfig) -> BTreeSet<u32> {
        (self.publication, self.is_for_all) =
            listing.publication.map_or((0, false), |publication| (publication.id, publication.is_for_all));
        self.had_all_operations = listing.publication.is_some_and(|publication| publication.is_complete);
        let (mut before, mut unknown) = (std::mem::take(&mut self.tables), BTreeSet::new());
        for captured in listing.captured(config) {
            let (id, now) = (captured.leaf.id, entry(listing, captured));
            if before.get(&id).is_some_and(|known| now.continues(*known)) {
                before.remove(&id);
                self.tables.insert(id, now);
            } else {
                unknown.insert(id);
            }
        }
        self.text.take();
        before.into_keys().for_each(|id| self.pass_over(id));
        unknown
    }

    /// The table has got its snapshot, or needs none.
    pub(super) fn add(&mut self, listing: &Listing, captured: Captured<'_>) {
        self.tables.insert(captured.leaf.id, entry(listing, captured));
        self.text.take();
    }

    /// Whether a table's rows are in its topic, or the stream brings them all. Only valid once the stream has reached the listing.
    pub(super) fn is_complete(&self, listing: &Listing, captured: Captured<'_>) -> bool {
        let Captured { leaf, table } = captured;
        match self.tables.get(&leaf.id) {
            Some(known) => entry(listing, captured).continues(*known),
            None => leaf.id == table.id && self.is_new(leaf.id, leaf.is_rewritten),
        }
    }

    pub(super) fn has(&self, id: u32) -> bool {
        self.tables.contains_key(&id)
    }

    fn is_new(&self, id: u32, is_rewritten: bool) -> bool {
        self.is_for_all && id > self.newest && !is_rewritten
    }

    /// The stream has changes of a table, which are written under this name.
    pub(super) fn write(&mut self, id: u32, (schema, name): (&str, &str), is_rewritten: bool) {
        let name = checksum(schema, name);
        match self.tables.get(&id) {
            Some(known) if known.name != name => self.pass_over(id),
            None if self.is_new(id, is_rewritten) => {
                self.tables.insert(id, Entry { name, membership: 0, coverage: 0 });
                self.text.take();
            }
            _ => {}
        }
    }

    /// The rows under this name need a new snapshot, also those of partitions.
    pub(super) fn start_over(&mut self, id: u32, (schema, name): (&str, &str)) {
        let name = checksum(schema, name);
        let ids: Vec<u32> =
            self.tables.iter().filter(|(_, entry)| entry.name == name).map(|(id, _)| *id).collect();
        ids.into_iter().chain([id]).for_each(|id| self.pass_over(id));
    }

    /// Whether keys are kept for tables that are gone.
    pub(super) fn has_stale_keys(&self) -> bool {
        let names: BTreeSet<u32> = self.tables.values().map(|entry| entry.name).collect();
        self.keys.names().any(|name| !names.contains(&name))
    }

    /// Forgets them, once the stream has no more of their changes.
    pub(super) fn forget_keys(&mut self, listing: &Listing, config: &PostgresConfig) {
        self.keys.retain(&listing.captured(config).map(|captured| entry(listing, captured).name).collect());
    }

    /// The stream has changes of a table that do not reach its topic.
    pub(super) fn pass_over(&mut self, id: u32) {
        self.newest = self.newest.max(id);
        if self.tables.remove(&id).is_some() {
            self.text.take();
        }
    }
}
