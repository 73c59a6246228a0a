//! The tables of a database: which are published, and under which name their changes are captured.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use tribunal_engine::driver::Platform;

use super::connection::{Connection, literal};
use super::{PostgresConfig, catalog};
use crate::Error;
use crate::capture::CaptureConfig;

/// A table.
pub(super) struct Relation {
    pub(super) id: u32,
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) is_partitioned: bool,
    /// The table of which it is a partition.
    parent: Option<u32>,
    /// Without a replica identity, a published table refuses UPDATE and DELETE.
    pub(super) has_identity: bool,
    /// As in [`catalog::Definition`].
    pub(super) is_rewritten: bool,
    pub(super) is_readable: bool,
    /// The id of the entry that adds it to the publication by name.
    pub(super) membership: Option<u32>,
    /// The versions of the catalog's rows that attach it to its parent, and that put it into its schema.
    versions: [String; 2],
    /// The publication sends changes under its name.
    pub(super) is_listed: bool,
    /// What its publication leaves out.
    pub(super) row_filter: String,
    pub(super) published_columns: Option<Vec<String>>,
}

impl Relation {
    pub(super) fn quoted(&self) -> String {
        catalog::quoted(&self.schema, &self.name)
    }
}

impl fmt::Display for Relation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.schema, self.name)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Publication {
    pub(super) id: u32,
    pub(super) is_for_all: bool,
    /// It has inserts, updates and deletes.
    pub(super) is_complete: bool,
    pub(super) is_via_root: bool,
}

/// A table that stores rows, and the table under whose name they are captured: itself, or one of which it is a partition.
#[derive(Clone, Copy)]
pub(super) struct Captured<'l> {
    pub(super) leaf: &'l Relation,
    pub(super) table: &'l Relation,
}

/// All tables that can be published, and the connector's publication.
pub(super) struct Listing {
    pub(super) publication: Option<Publication>,
    pub(super) relations: BTreeMap<u32, Relation>,
}

impl Listing {
    pub(super) async fn read<P: Platform>(
        connection: &mut Connection<P>,
        config: &PostgresConfig,
    ) -> Result<Listing, Error> {
        // Not every version has `pubviaroot`, row filters and column lists.
        let name = literal(&config.publication);
        let query = format!(
            "SELECT oid, puballtables, pubinsert AND pubupdate AND pubdelete, to_jsonb(p)->>'pubviaroot' FROM pg_publication p \
             WHERE pubname = {name}"
        );
        let publication =
            connection.query(&query).await?.pop().map(|[id, is_for_all, is_complete, is_via_root]| {
                Publication {
                    id: id.parse().unwrap_or(0),
                    is_for_all: is_for_all == "t",
                    is_complete: is_complete == "t",
                    is_via_root: is_via_root == "true",
                }
            });
        let query = format!(
            "SELECT schemaname, tablename, to_jsonb(p)->>'rowfilter', to_jsonb(p)->'attnames' FROM pg_publication_tables p WHERE pubname = {name}"
        );
        let listed = connection.query(&query).await?.into_iter();
        let mut listed: BTreeMap<_, _> =
            listed.map(|[schema, name, filter, columns]| ((schema, name), (filter, columns))).collect();
        let query = format!(
            "SELECT c.oid, nspname, relname, relkind = 'p', (SELECT inhparent FROM pg_inherits WHERE relispartition AND inhrelid = c.oid), \
               relreplident = 'f' OR (SELECT bool_or(indimmediate AND (indisreplident OR indisprimary AND relreplident = 'd')) \
                 FROM pg_index WHERE indrelid = c.oid), \
               relfilenode <> c.oid, has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE'), \
               (SELECT r.oid FROM pg_publication_rel r WHERE prrelid = c.oid AND prpubid = {}), \
               (SELECT xmin FROM pg_inherits WHERE relispartition AND inhrelid = c.oid), \
               (SELECT xmin FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND refclassid = n.tableoid LIMIT 1) \
             FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
             WHERE relpersistence = 'p' AND c.oid >= 16384 \
               AND (relkind = 'r' OR relkind = 'p' AND current_setting('server_version_num')::int >= 130000)",
            publication.map_or(0, |publication| publication.id)
        );
        let mut relations = BTreeMap::new();
        for row in connection.query::<11>(&query).await? {
            let [id, schema, name, is_partitioned, parent, has_identity, is_rewritten, rest @ ..] = row;
            let [is_readable, membership, versions @ ..] = rest;
            let entry = listed.remove(&(schema.clone(), name.clone()));
            let (is_listed, (row_filter, columns)) = (entry.is_some(), entry.unwrap_or_default());
            let relation = Relation {
                id: id.parse().unwrap_or(0),
                schema,
                name,
                is_partitioned: is_partitioned == "t",
                parent: parent.parse().ok(),
                has_identity: has_identity == "t",
                is_rewritten: is_rewritten == "t",
                is_readable: is_readable == "t",
                membership: membership.parse().ok(),
                versions,
                is_listed,
                row_filter,
                published_columns: serde_json::from_str(&columns).ok(),
            };
            relations.insert(relation.id, relation);
        }
        Ok(Listing { publication, relations })
    }

    /// Becomes what it would be if these tables were published too.
    pub(super) fn assume_published(&mut self, tables: &BTreeSet<u32>, is_via_root: bool) {
        let is_listed = |table: &&Relation| match is_via_root {
            true => tables.contains(&table.id),
            false => !table.is_partitioned && self.lineage(table).any(|above| tables.contains(&above.id)),
        };
        let listed: BTreeSet<u32> = self.relations.values().filter(is_listed).map(|table| table.id).collect();
        self.relations.values_mut().for_each(|table| table.is_listed |= listed.contains(&table.id));
    }

    /// A table, and then those of which it is a partition.
    pub(super) fn lineage<'l>(&'l self, table: &'l Relation) -> impl Iterator<Item = &'l Relation> {
        std::iter::successors(Some(table), |table| self.relations.get(&table.parent?))
    }

    /// The tables that store rows.
    pub(super) fn leaves(&self) -> impl Iterator<Item = &Relation> {
        self.relations.values().filter(|table| !table.is_partitioned)
    }

    /// The table under whose name the publication sends the changes of a leaf, if it does.
    pub(super) fn published_as<'l>(&'l self, leaf: &'l Relation) -> Option<&'l Relation> {
        self.lineage(leaf).filter(|table| table.is_listed).last()
    }

    /// A number that changes when a table has left what publishes it and come back: its parent, or its schema.
    pub(super) fn coverage(&self, Captured { leaf, table }: Captured<'_>) -> u32 {
        let is_for_all = self.publication.is_some_and(|publication| publication.is_for_all);
        if leaf.id == table.id && (is_for_all || leaf.membership.is_some()) {
            return 0;
        }
        let count =
            if is_for_all || self.lineage(leaf).any(|table| table.membership.is_some()) { 1 } else { 2 };
        let versions: Vec<&str> =
            self.lineage(leaf).flat_map(|table| &table.versions[..count]).map(String::as_str).collect();
        crc32c::crc32c(versions.join(" ").as_bytes())
    }

    /// What is published, and included by the connector's lists.
    pub(super) fn captured<'l>(&'l self, config: &PostgresConfig) -> impl Iterator<Item = Captured<'l>> {
        let published =
            self.leaves().filter_map(|leaf| Some(Captured { leaf, table: self.published_as(leaf)? }));
        published.filter(|Captured { table, .. }| config.captures(&table.schema, &table.name))
    }

    /// Refuses tables whose rows would be mixed with those of another, or would never arrive.
    pub(super) fn check(&self, config: &PostgresConfig, capture: &CaptureConfig) -> Result<(), Error> {
        let mut topics = BTreeMap::new();
        for Captured { table, .. } in self.captured(config) {
            let topic = capture.topic(&table.schema, &table.name);
            if let Some(other) = topics.insert(topic.clone(), table).filter(|other| other.id != table.id) {
                return Err(Error::Fatal(format!(
                    "the tables {other} and {table} would both be written to the topic {topic}, because a topic's name has only ASCII \
                     letters, digits, `.`, `_` and `-`. Rename one, or capture it with another connector and topic.prefix"
                )));
            }
        }
        for leaf in self.leaves() {
            let Some(sent) =
                self.published_as(leaf).filter(|sent| !config.captures(&sent.schema, &sent.name))
            else {
                continue;
            };
            let wanted = self.lineage(leaf).find(|table| config.captures(&table.schema, &table.name));
            let Some(wanted) = wanted.filter(|_| !config.excludes(&sent.schema, &sent.name)) else {
                continue;
            };
            let advice = match sent.id == leaf.id {
                true => {
                    "Set publish.via.partition.root=true for one topic, or include the partitions for a topic each"
                }
                false => "Include that table, or use a publication without publish_via_partition_root",
            };
            return Err(Error::Fatal(format!(
                "{wanted} is included, but its rows would not be captured: the publication {} sends them as changes of {sent}, which \
                 is not included. {advice}",
                config.publication
            )));
        }
        Ok(())
    }
}
