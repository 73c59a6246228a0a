//! PostgreSQL as a [`Database`]: a snapshot, then logical replication with `pgoutput`, over one replication connection. An ordinary
//! connection beside it reads the catalog, large values, and tables that are added later.

mod catalog;
mod changes;
mod config;
mod connection;
mod contents;
mod defaults;
mod described;
mod history;
mod inventory;
mod keys;
mod labels;
mod listing;
mod login;
mod publication;
mod reselect;
mod rows;
mod slot;
mod snapshot;
mod stream;
mod survey;
mod text;
mod tls;
mod types;
mod upgrade;

use std::collections::{BTreeMap, BTreeSet};

use bytes::{BufMut as _, BytesMut};
use pg_walstream::format_lsn;
use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use self::changes::Context;
pub use self::config::PostgresConfig;
use self::connection::{Connection, Mode, literal, lsn};
use self::history::History;
use self::inventory::Inventory;
use self::listing::{Captured, Listing};
use self::snapshot::{BEGIN, Snapshot};
use self::stream::Stream;
use self::survey::{Finding, Found, Survey};
use crate::capture::{CaptureConfig, Database, Lsn, Message, SnapshotMode, Status, lsn_of};
use crate::{Converter, Error, Value};

/// Microseconds from 1970 to 2000, where PostgreSQL's time begins.
const EPOCH: i64 = 946_684_800_000_000;

enum Reading {
    Nothing,
    /// The transaction in which the slot was created is open.
    AtSlot,
    Snapshot(Snapshot),
    /// The stream rests while there is a snapshot of added tables.
    Stream(Box<Stream>, Survey, Option<Snapshot>),
}

struct Session<P: Platform> {
    replication: Connection<P>,
    ordinary: Connection<P>,
    reading: Reading,
    /// The slot's position when the session began.
    confirmed: Lsn,
    history: History,
    inventory: Inventory,
}

/// A PostgreSQL database, of version 12 or later.
pub struct Postgres<P: Platform> {
    platform: P,
    config: PostgresConfig,
    capture: CaptureConfig,
    session: Option<Session<P>>,
    /// The slot has a change that cannot be read.
    is_slot_stuck: bool,
    has_warned: bool,
    /// As [`Database::refill`].
    lost: BTreeSet<TopicName>,
}

impl<P: Platform> Postgres<P> {
    /// It does not connect yet.
    pub fn new(
        platform: P,
        config: PostgresConfig,
        capture: &CaptureConfig,
        key_converter: Converter,
    ) -> Postgres<P> {
        Postgres {
            platform,
            config: PostgresConfig { key_converter, ..config },
            capture: capture.clone(),
            is_slot_stuck: false,
            session: None,
            has_warned: false,
            lost: BTreeSet::new(),
        }
    }
}

fn connected<P: Platform>(session: &mut Option<Session<P>>) -> Result<&mut Session<P>, Error> {
    session.as_mut().ok_or_else(|| Error::Retriable("there is no connection to PostgreSQL".to_owned()))
}

impl<P: Platform> Session<P> {
    async fn open(
        platform: &P,
        config: &PostgresConfig,
        capture: &CaptureConfig,
    ) -> Result<Session<P>, Error> {
        let needs_slot = capture.snapshot != SnapshotMode::InitialOnly;
        // Without `wal_level=logical`, a replication connection may be refused with a less helpful message.
        let mut ordinary = Connection::open(platform, config, Mode::Ordinary).await?;
        let [level] = ordinary.query_one("SHOW wal_level").await?;
        if level != "logical" && needs_slot {
            return Err(Error::Fatal(format!(
                "{} has wal_level={level}, but capture needs logical. Run `ALTER SYSTEM SET wal_level = logical`, and restart PostgreSQL",
                ordinary.name
            )));
        }
        let mut replication = Connection::open(platform, config, Mode::Replication).await?;
        if needs_slot {
            slot::lock(&mut replication, capture).await?;
        }
        let [system, timeline, _, _] = replication.query_one("IDENTIFY_SYSTEM").await?;
        let history = History { system, timeline: timeline.parse().unwrap_or(0), last: (0, 0) };
        Ok(Session {
            replication,
            ordinary,
            reading: Reading::Nothing,
            confirmed: 0,
            history,
            inventory: Inventory::default(),
        })
    }

    /// Begins the snapshot of those of these tables that need one.
    async fn add_tables(
        &mut self,
        (config, capture): (&PostgresConfig, &CaptureConfig),
        Found { tables, stale, .. }: &Found,
        position: Lsn,
    ) -> Result<Snapshot, Error> {
        self.ordinary.query::<0>(BEGIN).await?;
        let listing = Listing::read(&mut self.ordinary, config).await?;
        let (inventory, takes_snapshots) = (&mut self.inventory, capture.snapshot != SnapshotMode::NoData);
        // No position is given until the snapshot has ended.
        inventory.contents.renew(stale);
        let stale: BTreeSet<TopicName> =
            stale.iter().map(|(schema, name)| capture.topic(schema, name)).collect();
        let (mut added, mut replaced, mut partial) = (Vec::new(), stale.clone(), BTreeSet::new());
        for captured @ Captured { leaf, table } in listing.captured(config) {
            let (topic, is_found) = (capture.topic(&table.schema, &table.name), tables.contains(&leaf.id));
            // Records without keys cannot be replaced.
            let is_stale =
                stale.contains(&topic) && !inventory.keys.columns(&table.schema, &table.name).is_empty();
            if takes_snapshots && (is_stale || is_found && !inventory.is_complete(&listing, captured)) {
                tracing::info!("taking a snapshot of {leaf}");
                added.push(captured);
                replaced.insert(topic);
            } else {
                partial.insert(topic);
            }
            if is_found {
                inventory.add(&listing, captured);
            }
        }
        replaced.retain(|topic| takes_snapshots && !partial.contains(topic));
        inventory.forget_keys(&listing, config);
        Snapshot::begin(
            &mut self.ordinary,
            (config, capture),
            (&added, replaced),
            &mut inventory.keys,
            position,
        )
        .await
    }
}

impl<P: Platform> Database for Postgres<P> {
    fn refill(&mut self, topics: &BTreeSet<TopicName>) {
        self.lost.clone_from(topics);
    }

    async fn connect(&mut self, position: Option<&Value>) -> Result<Option<String>, Error> {
        let (config, settings) = (&self.config, (&self.config, &self.capture));
        let mut session = Session::open(&self.platform, config, &self.capture).await?;
        let connection = &mut session.ordinary;
        let listing = Listing::read(connection, config).await?;
        let stored = position.and_then(|position| History::read(position).zip(Inventory::read(position)));
        let inventory = match (stored, position.and_then(lsn_of)) {
            (Some((history, inventory)), _) => {
                if let Some(gap) = history.gap(&session.history).or_else(|| inventory.gap(&listing, config)) {
                    return Ok(Some(gap));
                }
                session.history.last = history.last;
                Some(inventory)
            }
            (None, Some(position)) => {
                let mut inventory = Inventory::of(&listing, config);
                upgrade::check_keys(connection, settings, &listing, &mut inventory.keys).await?;
                session.history.last = (position, 0);
                Some(inventory)
            }
            (None, None) => None,
        };
        let listing = publication::complete(connection, settings, listing).await?;
        listing.check(config, &self.capture)?;
        // No slot is created for tables that cannot be captured.
        rows::of_tables(connection, config, listing.captured(config).map(|captured| captured.table)).await?;
        if !std::mem::replace(&mut self.has_warned, true) {
            publication::warn(config, &listing);
        }
        session.inventory = inventory.unwrap_or_else(|| Inventory::of(&listing, config));
        for Captured { leaf, table } in listing.captured(config) {
            if position.is_some() && self.lost.contains(&self.capture.topic(&table.schema, &table.name)) {
                session.inventory.pass_over(leaf.id);
                session.inventory.contents.lose(table);
            }
        }
        self.session = Some(session);
        Ok(None)
    }

    async fn status(&mut self) -> Result<Status, Error> {
        let session = connected(&mut self.session)?;
        let confirmed = slot::confirmed(&mut session.replication, &self.capture.slot)
            .await?
            .filter(|_| !self.is_slot_stuck);
        session.confirmed = confirmed.unwrap_or(0);
        let [_, _, end, _] = session.replication.query_one("IDENTIFY_SYSTEM").await?;
        Ok(Status { confirmed, end: lsn(&end)? })
    }

    async fn create_slot(&mut self, for_snapshot: bool) -> Result<Lsn, Error> {
        let session = connected(&mut self.session)?;
        session.confirmed =
            slot::create(&mut session.replication, &self.capture.slot, for_snapshot.then_some(BEGIN)).await?;
        self.is_slot_stuck = false;
        if for_snapshot {
            session.reading = Reading::AtSlot;
        }
        Ok(session.confirmed)
    }

    async fn begin_snapshot(&mut self, position: Lsn) -> Result<(), Error> {
        let (session, config) = (connected(&mut self.session)?, &self.config);
        let connection = &mut session.replication;
        let is_at_slot = matches!(session.reading, Reading::AtSlot);
        if !is_at_slot {
            // As for any table that is added to a slot's publication.
            let tables = Listing::read(connection, config)
                .await?
                .captured(config)
                .map(|captured| captured.leaf.id)
                .collect();
            let mut writers = survey::writers(connection, &tables).await?;
            while !writers.is_empty() {
                connection.sleep(survey::WRITERS_INTERVAL).await;
                writers = &writers & &survey::writers(connection, &tables).await?;
            }
            connection.query::<0>(BEGIN).await?;
        }
        let listing = Listing::read(connection, config).await?;
        listing.check(config, &self.capture)?;
        let captured: Vec<Captured<'_>> = listing.captured(config).collect();
        (session.inventory, session.history.last) = (Inventory::of(&listing, config), (position, 0));
        let Inventory { keys, contents, .. } = &mut session.inventory;
        contents.review(connection, config, &listing).await?;
        let mut replaced = BTreeSet::new();
        if !is_at_slot {
            // An interrupted snapshot may have written rows of tables that were dropped or replaced since.
            let prefix = format!("{}.", self.capture.topic_prefix);
            replaced.extend(self.lost.iter().filter(|topic| topic.as_str().starts_with(&prefix)).cloned());
            for table in listing.relations.values() {
                replaced.remove(&self.capture.topic(&table.schema, &table.name));
            }
            replaced.extend(contents.tables().map(|(schema, name)| self.capture.topic(schema, name)));
            if let Some(horizon) = slot::horizon(connection, &self.capture.slot).await? {
                contents.rewind(horizon);
            }
        }
        session.reading = Reading::Snapshot(
            Snapshot::begin(connection, (config, &self.capture), (&captured, replaced), keys, position)
                .await?,
        );
        Ok(())
    }

    async fn begin_stream(&mut self, position: Lsn) -> Result<(), Error> {
        let session = connected(&mut self.session)?;
        let start = format!(
            "START_REPLICATION SLOT {} LOGICAL {} (proto_version '1', publication_names {})",
            escape_identifier(&self.capture.slot),
            format_lsn(session.confirmed),
            literal(&escape_identifier(&self.config.publication))
        );
        session.replication.begin_copy(&start).await?;
        session.reading =
            Reading::Stream(Box::new(Stream::new(session.confirmed, position)), Survey::new(), None);
        Ok(())
    }

    async fn receive(&mut self, limit: Duration) -> Result<Vec<Message>, Error> {
        let (session, (config, capture)) = (connected(&mut self.session)?, (&self.config, &self.capture));
        let Session { replication, ordinary, reading, history, inventory, .. } = session;
        match reading {
            Reading::Nothing | Reading::AtSlot => Ok(Vec::new()),
            Reading::Snapshot(snapshot) => {
                replication.wait(limit).await.and_then(|()| snapshot.read(replication))
            }
            Reading::Stream(_, _, added @ Some(_)) => {
                ordinary.wait(limit).await?;
                let mut messages =
                    added.as_mut().map_or(Ok(Vec::new()), |snapshot| snapshot.read(ordinary))?;
                added.take_if(|_| matches!(messages.last(), Some(Message::SnapshotEnd)));
                // The stream is not silent; it is not read.
                messages.push(Message::Keepalive { end: 0, wants_status: false });
                Ok(messages)
            }
            Reading::Stream(stream, survey, None) => {
                let reached = stream.reached();
                match survey.step(ordinary, (config, capture), inventory, reached).await? {
                    Finding::Gap(gap) => Ok(vec![Message::Gap(gap)]),
                    Finding::Checkpoint => Ok(vec![Message::Checkpoint]),
                    Finding::Tables(found) => {
                        let snapshot =
                            session.add_tables((config, capture), &found, reached.unwrap_or(0)).await?;
                        if let Reading::Stream(_, _, added) = &mut session.reading {
                            *added = Some(snapshot);
                        }
                        Ok(Vec::new())
                    }
                    Finding::Nothing => {
                        replication.wait(limit).await?;
                        let context = Context { catalog: ordinary, config, capture, inventory };
                        match stream.read(replication, context, history, survey.awaited()).await {
                            // PostgreSQL looks the publication up as it was at each change.
                            Err(_) if replication.error_code == "42704" => {
                                self.is_slot_stuck = true;
                                Ok(vec![Message::Gap(format!(
                                    "the replication slot {} has changes from a time when the publication {} did not exist, and \
                                     PostgreSQL cannot send them",
                                    capture.slot, config.publication
                                ))])
                            }
                            read => read,
                        }
                    }
                }
            }
        }
    }

    fn state(&self) -> Vec<(&'static str, Value)> {
        let fields = |session: &Session<P>| {
            session.history.fields().into_iter().chain(session.inventory.fields()).collect()
        };
        self.session.as_ref().map(fields).unwrap_or_default()
    }

    fn topics(&self) -> BTreeMap<TopicName, bool> {
        let Some(Session { inventory, .. }) = &self.session else { return BTreeMap::new() };
        let topic = |(schema, name)| {
            (self.capture.topic(schema, name), !inventory.keys.columns(schema, name).is_empty())
        };
        inventory.contents.tables().map(topic).collect()
    }

    async fn confirm(&mut self, received: Option<Lsn>, confirmed: Option<Lsn>) {
        let Some(Session { replication, reading: Reading::Stream(stream, ..), .. }) = &mut self.session
        else {
            return;
        };
        let mut update = BytesMut::from(&b"r"[..]);
        // Written, flushed and applied. PostgreSQL ignores 0. The slot of a restored database must keep what shows the restore.
        for position in [received, confirmed, confirmed] {
            update.put_u64(position.filter(|_| stream.is_verified()).unwrap_or(0));
        }
        update.put_i64(self.platform.clock().now().wall.0.saturating_mul(1000) - EPOCH);
        update.put_u8(1);
        _ = replication.send_copy_data(update.freeze()).await;
    }

    fn disconnect(&mut self) {
        self.session = None;
    }

    async fn close(&mut self) {
        if let Some(Session { replication, ordinary, reading: Reading::Stream(..), .. }) = self.session.take()
        {
            ordinary.close().await;
            replication.close().await;
        }
    }
}
