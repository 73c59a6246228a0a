//! PostgreSQL as a [`Database`]: a snapshot, then logical replication with `pgoutput`, over one replication connection.

mod catalog;
mod config;
mod connection;
mod login;
mod preparation;
mod rows;
mod snapshot;
mod stream;
mod text;
mod types;

use bytes::{BufMut as _, BytesMut};
use pg_walstream::{format_lsn, parse_lsn};
use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::time::Duration;

pub use self::config::PostgresConfig;
use self::connection::{Connection, Mode, literal};
use self::snapshot::Snapshot;
use self::stream::Stream;
use crate::Error;
use crate::capture::{CaptureConfig, Database, Lsn, Message, SnapshotMode, Status};

/// Microseconds from 1970 to 2000, where PostgreSQL's time begins.
const EPOCH: i64 = 946_684_800_000_000;
const BEGIN: &str = "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ";

enum Reading {
    Nothing,
    /// The transaction in which the slot was created is open.
    AtSlot,
    Snapshot(Snapshot),
    Stream(Stream),
}

/// A PostgreSQL database, of version 12 or later.
pub struct Postgres<P: Platform> {
    platform: P,
    config: PostgresConfig,
    slot: String,
    needs_slot: bool,
    connection: Option<Connection<P>>,
    reading: Reading,
    has_checked_tables: bool,
}

impl<P: Platform> Postgres<P> {
    /// It does not connect yet.
    pub fn new(platform: P, config: PostgresConfig, capture: &CaptureConfig) -> Postgres<P> {
        Postgres {
            platform,
            config,
            slot: capture.slot.clone(),
            needs_slot: capture.snapshot != SnapshotMode::InitialOnly,
            connection: None,
            reading: Reading::Nothing,
            has_checked_tables: false,
        }
    }
}

fn connected<P: Platform>(connection: &mut Option<Connection<P>>) -> Result<&mut Connection<P>, Error> {
    connection.as_mut().ok_or_else(|| Error::Retriable("there is no connection to PostgreSQL".to_owned()))
}

fn lsn(text: &str) -> Result<Lsn, Error> {
    parse_lsn(text).map_err(|_| Error::Fatal(format!("PostgreSQL has sent `{text}` in place of a position")))
}

impl<P: Platform> Database for Postgres<P> {
    async fn connect(&mut self) -> Result<(), Error> {
        // Without `wal_level=logical`, a replication connection may be refused with a less helpful message.
        if !self.has_checked_tables {
            let mut ordinary = Connection::open(&self.platform, &self.config, Mode::Ordinary).await?;
            preparation::prepare(&mut ordinary, &self.config, self.needs_slot).await?;
            ordinary.close().await;
            self.has_checked_tables = true;
        }
        self.connection = Some(Connection::open(&self.platform, &self.config, Mode::Replication).await?);
        Ok(())
    }

    async fn status(&mut self) -> Result<Status, Error> {
        let (connection, slot) = (connected(&mut self.connection)?, &self.slot);
        // Not every version has `wal_status`.
        let query = format!(
            "SELECT confirmed_flush_lsn, active_pid, to_jsonb(s)->>'wal_status', plugin = 'pgoutput' AND database = current_database() \
             FROM pg_replication_slots s WHERE slot_name = {}",
            literal(slot)
        );
        let confirmed = match connection.query::<4>(&query).await?.pop() {
            None => None,
            Some([.., is_ours]) if is_ours != "t" => {
                return Err(Error::Fatal(format!(
                    "the replication slot {slot} belongs to another database or plugin; set another slot.name"
                )));
            }
            Some([_, process, ..]) if !process.is_empty() => {
                return Err(Error::Retriable(format!(
                    "the replication slot {slot} is in use by process {process} of PostgreSQL; each connector needs its own slot.name"
                )));
            }
            Some([_, _, status, _]) if status == "lost" => None,
            Some([confirmed, ..]) => Some(lsn(&confirmed)?),
        };
        let [_, _, end, _] = connection.query_one("IDENTIFY_SYSTEM").await?;
        Ok(Status { confirmed, end: lsn(&end)? })
    }

    async fn create_slot(&mut self, for_snapshot: bool) -> Result<Lsn, Error> {
        let (connection, slot) = (connected(&mut self.connection)?, &self.slot);
        let drop_invalidated = format!(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots s WHERE slot_name = {} AND \
             to_jsonb(s)->>'wal_status' = 'lost'",
            literal(slot)
        );
        connection.query::<1>(&drop_invalidated).await?;
        if for_snapshot {
            connection.query::<0>(BEGIN).await?;
            self.reading = Reading::AtSlot;
        }
        tracing::info!("creating the replication slot {slot}, which waits for all open transactions to end");
        let snapshot = if for_snapshot { "USE_SNAPSHOT" } else { "NOEXPORT_SNAPSHOT" };
        let create =
            format!("CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {snapshot}", escape_identifier(slot));
        let [_, position, _, _] = connection.query_patiently(&create).await?.pop().unwrap_or_default();
        lsn(&position)
    }

    async fn begin_snapshot(&mut self, position: Lsn) -> Result<(), Error> {
        let connection = connected(&mut self.connection)?;
        if !matches!(self.reading, Reading::AtSlot) {
            connection.query::<0>(BEGIN).await?;
        }
        let time = self.platform.clock().now().wall.0.saturating_mul(1000);
        self.reading = Reading::Snapshot(Snapshot::begin(connection, &self.config, position, time).await?);
        Ok(())
    }

    async fn begin_stream(&mut self, position: Lsn) -> Result<(), Error> {
        let start = format!(
            "START_REPLICATION SLOT {} LOGICAL {} (proto_version '1', publication_names {})",
            escape_identifier(&self.slot),
            format_lsn(position),
            literal(&escape_identifier(&self.config.publication))
        );
        connected(&mut self.connection)?.begin_copy(&start).await?;
        self.reading = Reading::Stream(Stream::new());
        Ok(())
    }

    async fn receive(&mut self, limit: Duration) -> Result<Vec<Message>, Error> {
        let connection = connected(&mut self.connection)?;
        connection.wait(limit).await?;
        match &mut self.reading {
            Reading::Snapshot(snapshot) => snapshot.read(connection).await,
            Reading::Stream(stream) => stream.read(connection, &self.platform, &self.config).await,
            Reading::Nothing | Reading::AtSlot => Ok(Vec::new()),
        }
    }

    async fn confirm(&mut self, received: Option<Lsn>, confirmed: Option<Lsn>) {
        let Some(connection) = &mut self.connection else { return };
        let mut update = BytesMut::from(&b"r"[..]);
        // Written, flushed and applied. PostgreSQL ignores 0.
        [received, confirmed, confirmed]
            .into_iter()
            .for_each(|position| update.put_u64(position.unwrap_or(0)));
        update.put_i64(self.platform.clock().now().wall.0.saturating_mul(1000) - EPOCH);
        update.put_u8(1);
        _ = connection.send_copy_data(update.freeze()).await;
    }

    fn disconnect(&mut self) {
        (self.connection, self.reading) = (None, Reading::Nothing);
    }

    async fn close(&mut self) {
        if let (Some(connection), Reading::Stream(_)) = (self.connection.take(), &self.reading) {
            connection.close().await;
        }
    }
}
