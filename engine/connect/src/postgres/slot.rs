//! The replication slot, and the lock that keeps a second connector away from it.

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;

use super::connection::{APPLICATION, Connection, literal, lsn};
use crate::Error;
use crate::capture::{CaptureConfig, Lsn};

/// Takes a lock for as long as the connection lasts. PostgreSQL's own covers a slot only while it streams, not during a snapshot.
pub(super) async fn lock<P: Platform>(
    connection: &mut Connection<P>,
    capture: &CaptureConfig,
) -> Result<(), Error> {
    let slot = &capture.slot;
    let (class, object) = (crc32c::crc32c(b"tribunal slot") >> 1, crc32c::crc32c(slot.as_bytes()) >> 1);
    // A name has up to 63 bytes.
    let own = format!("{APPLICATION} {:.40}", capture.topic_prefix);
    connection.query::<0>(&format!("SET application_name = {}", literal(&own))).await?;
    if connection.query_one(&format!("SELECT pg_try_advisory_lock({class}, {object})")).await? == ["t"] {
        return Ok(());
    }
    let query = format!(
        "SELECT pid, application_name FROM pg_locks JOIN pg_stat_activity USING (pid) \
         WHERE locktype = 'advisory' AND classid = {class} AND objid = {object} AND datname = current_database()"
    );
    Err(match connection.query(&query).await?.pop().unwrap_or_default() {
        // If this one waited, it would take over when the other stops, and discard the changes that the other still needs.
        [_, other] if other != own && !other.is_empty() => Error::Fatal(format!(
            "the replication slot {slot} belongs to the running connector with topic.prefix={}; give each connector its own slot.name",
            other.trim_start_matches(APPLICATION).trim_start()
        )),
        [process, _] => in_use(slot, &process),
    })
}

fn in_use(slot: &str, process: &str) -> Error {
    Error::Retriable(format!(
        "the replication slot {slot} is in use by process {process} of PostgreSQL; each connector needs its own slot.name"
    ))
}

/// Its position, if it is usable.
pub(super) async fn confirmed<P: Platform>(
    connection: &mut Connection<P>,
    slot: &str,
) -> Result<Option<Lsn>, Error> {
    // Not every version has `wal_status`.
    let query = format!(
        "SELECT confirmed_flush_lsn, active_pid, to_jsonb(s)->>'wal_status', plugin = 'pgoutput' AND database = current_database() \
         FROM pg_replication_slots s WHERE slot_name = {}",
        literal(slot)
    );
    match connection.query::<4>(&query).await?.pop() {
        None => Ok(None),
        Some([.., is_ours]) if is_ours != "t" => Err(Error::Fatal(format!(
            "the replication slot {slot} belongs to another database or plugin; set another slot.name"
        ))),
        Some([_, process, ..]) if !process.is_empty() => Err(in_use(slot, &process)),
        Some([_, _, status, _]) if status == "lost" => Ok(None),
        Some([confirmed, ..]) => lsn(&confirmed).map(Some),
    }
}

/// The lowest id of a transaction whose changes of the catalog it has not passed, if it exists.
pub(super) async fn horizon<P: Platform>(
    connection: &mut Connection<P>,
    slot: &str,
) -> Result<Option<u32>, Error> {
    let query = format!("SELECT catalog_xmin FROM pg_replication_slots WHERE slot_name = {}", literal(slot));
    Ok(connection.query(&query).await?.pop().and_then(|[horizon]| horizon.parse().ok()))
}

/// Creates it in place of an unusable one. `begin` starts a transaction that then sees the tables as they were at its position.
pub(super) async fn create<P: Platform>(
    connection: &mut Connection<P>,
    slot: &str,
    begin: Option<&str>,
) -> Result<Lsn, Error> {
    let drop = format!(
        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = {}",
        literal(slot)
    );
    connection.query::<1>(&drop).await?;
    if let Some(begin) = begin {
        connection.query::<0>(begin).await?;
    }
    tracing::info!("creating the replication slot {slot}, which waits for all open transactions to end");
    let snapshot = if begin.is_some() { "USE_SNAPSHOT" } else { "NOEXPORT_SNAPSHOT" };
    let create = format!("CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {snapshot}", escape_identifier(slot));
    let created = connection.query_patiently(&create).await.map_err(|error| match &*connection.error_code {
        // A reload of the server's configuration during the wait causes an internal error.
        "XX000" => Error::Retriable(error.to_string()),
        _ => error,
    });
    let [_, position, _, _] = created?.pop().unwrap_or_default();
    lsn(&position)
}
