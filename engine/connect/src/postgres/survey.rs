//! Watches for tables that become captured or change without an event while changes are streamed, and decides when their snapshot can begin.
//!
//! Such a snapshot is taken between two transactions, and the stream then goes on where it was. That repeats some changes, and ends
//! with the same rows. It begins once the stream has reached the moment at which the table was found, so that no older change
//! follows it, and once the table's writers of that moment have ended, because their changes may not be published.

use std::collections::BTreeSet;

use tribunal_engine::driver::Platform;
use tribunal_engine::time::{Duration, Instant};

use super::connection::{Connection, lsn};
use super::inventory::Inventory;
use super::listing::Listing;
use super::{PostgresConfig, catalog, publication};
use crate::Error;
use crate::capture::{CaptureConfig, Lsn};

/// The tables are listed this often, and less often if that would take more than a twentieth of the time.
const INTERVAL: Duration = Duration::from_secs(5);
/// How often the writers that a snapshot waits for are looked up.
pub(super) const WRITERS_INTERVAL: Duration = Duration::from_millis(200);

/// The transactions that have changed one of these tables, and have not ended.
pub(super) async fn writers<P: Platform>(
    connection: &mut Connection<P>,
    tables: &BTreeSet<u32>,
) -> Result<BTreeSet<[String; 1]>, Error> {
    let query = format!(
        "SELECT virtualtransaction FROM pg_locks WHERE relation = ANY({}) AND mode = 'RowExclusiveLock' AND granted \
           AND database = (SELECT oid FROM pg_database WHERE datname = current_database())",
        catalog::ids(tables.iter().copied())
    );
    Ok(connection.query(&query).await?.into_iter().collect())
}

/// Tables that may need a snapshot.
pub(super) struct Found {
    /// Those that store rows, and were not captured before.
    pub(super) tables: BTreeSet<u32>,
    /// The schemas and names of those whose topics are stale.
    pub(super) stale: Vec<(String, String)>,
    at: Lsn,
    writers: BTreeSet<[String; 1]>,
    is_stored: bool,
}

pub(super) enum Finding {
    Nothing,
    /// A snapshot is next. What was found is stored first, because a migration can be undone while the connector is down, and the rows
    /// of an interrupted snapshot would then stay unnoticed.
    Checkpoint,
    /// The snapshot of these tables can begin.
    Tables(Found),
    Gap(String),
}

pub(super) struct Survey {
    next: Instant,
    found: Option<Found>,
}

impl Survey {
    /// The first listing is due at once.
    pub(super) fn new() -> Survey {
        Survey { next: Instant::START, found: None }
    }

    /// The stream should pause after the first transaction that ends here or later.
    pub(super) fn awaited(&self) -> Option<Lsn> {
        self.found.as_ref().filter(|found| found.writers.is_empty()).map(|found| found.at)
    }

    /// Does what is due. `reached` is the stream's position, if it is between two transactions.
    pub(super) async fn step<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
        (config, capture): (&PostgresConfig, &CaptureConfig),
        inventory: &mut Inventory,
        reached: Option<Lsn>,
    ) -> Result<Finding, Error> {
        let began = connection.now();
        match &mut self.found {
            Some(found) if !found.writers.is_empty() && began >= self.next => {
                found.writers = &found.writers & &writers(connection, &found.tables).await?;
                self.next = began.after(WRITERS_INTERVAL);
            }
            None if began >= self.next => {
                let listing = Listing::read(connection, config).await?;
                if let Some(gap) = inventory.gap(&listing, config) {
                    return Ok(Finding::Gap(gap));
                }
                let listing = publication::complete(connection, (config, capture), listing).await?;
                listing.check(config, capture)?;
                let tables = inventory.update(&listing, config);
                inventory.contents.review(connection, config, &listing).await?;
                let stale = inventory.contents.stale();
                if tables.is_empty() && stale.is_empty() && !inventory.has_stale_keys() {
                    self.next = began.after(INTERVAL.max(connection.now().since(began) * 20));
                } else {
                    let query = "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END";
                    let [at] = connection.query_one(query).await?;
                    self.found = Some(Found {
                        writers: writers(connection, &tables).await?,
                        at: lsn(&at)?,
                        tables,
                        stale,
                        is_stored: false,
                    });
                }
            }
            _ => {}
        }
        Ok(match self.found.take_if(|found| found.writers.is_empty() && reached >= Some(found.at)) {
            None => Finding::Nothing,
            Some(found) if found.is_stored => {
                self.next = began.after(INTERVAL);
                Finding::Tables(found)
            }
            Some(found) => {
                self.found = Some(Found { is_stored: true, ..found });
                Finding::Checkpoint
            }
        })
    }
}
