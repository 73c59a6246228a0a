//! Reads the large values that an update has not changed, and that the stream therefore lacks, from their table.
//!
//! The table has the present value. If that differs, or the row is gone, a later change in the stream says so.

use postgres_protocol::escape::escape_identifier;
use tribunal_engine::driver::Platform;
use tribunal_engine::time::Duration;

use super::catalog::{self, Definition};
use super::connection::{Connection, literal, values};
use super::described::{Described, Heading};
use super::rows::Cell;
use crate::Error;

const PAUSE: Duration = Duration::from_millis(10);

/// Waits until other sessions see a transaction. The stream can have it earlier, as while it waits for a synchronous standby.
pub(super) async fn await_visible<P: Platform>(
    connection: &mut Connection<P>,
    transaction: u32,
) -> Result<(), Error> {
    // The function takes an id of 64 bits: the one with these 32 that is nearest to the present.
    let query = format!(
        "SELECT txid_visible_in_snapshot(m + (({transaction} - m) % 4294967296 + 6442450944) % 4294967296 - 2147483648, s) \
         FROM txid_current_snapshot() s, txid_snapshot_xmax(s) m"
    );
    for _ in 0..1000 {
        if connection.query_one(&query).await? == ["t"] {
            return Ok(());
        }
        connection.sleep(PAUSE).await;
    }
    Err(Error::Retriable(format!(
        "the transaction {transaction} is committed, but is not yet visible to other sessions"
    )))
}

/// The values of the columns at these places, as far as they still exist.
pub(super) async fn reselect<P: Platform>(
    connection: &mut Connection<P>,
    (heading, described): (&Heading, &mut Described),
    cells: &[Cell<'_>],
    places: &[usize],
) -> Result<Vec<(usize, Option<Vec<u8>>)>, Error> {
    let plan = |definition: &Definition| Query::new(heading, described, definition, cells, places);
    let first = plan(&described.definition);
    let result = run(connection, first.as_ref()).await;
    match &result {
        Ok(found) if !found.is_empty() => return result,
        Err(Error::Fatal(_)) if connection.oversized().is_none() => connection.recover().await?,
        Err(_) => return result,
        Ok(_) => {}
    }
    // The table or its columns may have been renamed or dropped since.
    let definition = catalog::definition(connection, heading.id).await?;
    let second = plan(&definition);
    described.definition = definition;
    if second == first { result } else { run(connection, second.as_ref()).await }
}

#[derive(PartialEq)]
struct Query {
    text: String,
    places: Vec<usize>,
}

impl Query {
    fn new(
        heading: &Heading,
        described: &Described,
        now: &Definition,
        cells: &[Cell<'_>],
        places: &[usize],
    ) -> Option<Query> {
        let name = |place: usize| {
            let column =
                now.columns.iter().find(|column| column.number == described.rows.sent[place].number)?;
            Some(escape_identifier(&column.name))
        };
        let (places, names): (Vec<usize>, Vec<String>) =
            places.iter().filter_map(|place| Some((*place, name(*place)?))).unzip();
        let key = described
            .rows
            .sent
            .iter()
            .zip(cells)
            .enumerate()
            .filter(|(_, (column, _))| column.key_place.is_some());
        let condition = |(place, (_, cell)): (usize, (_, &Cell<'_>))| match cell {
            Cell::Text(text) => {
                Some(format!("{} = {}", name(place)?, literal(&String::from_utf8_lossy(text))))
            }
            _ => None,
        };
        let conditions = key
            .map(condition)
            .collect::<Option<Vec<String>>>()
            .filter(|key| !key.is_empty() && !places.is_empty())?;
        // By now, the name may be that of another table.
        let (table, only) = (&now.quoted, if now.is_partitioned { "" } else { "ONLY " });
        let text = format!(
            "SELECT {} FROM {only}{table} WHERE {} AND {}::regclass::oid = {}",
            names.join(", "),
            conditions.join(" AND "),
            literal(table),
            heading.id
        );
        Some(Query { text, places })
    }
}

async fn run<P: Platform>(
    connection: &mut Connection<P>,
    query: Option<&Query>,
) -> Result<Vec<(usize, Option<Vec<u8>>)>, Error> {
    let Some(query) = query else { return Ok(Vec::new()) };
    let Some(row) = connection.query_rows(&query.text).await?.pop() else { return Ok(Vec::new()) };
    let values = values(&row).map_err(|error| connection.unreadable(error))?;
    Ok(query.places.iter().copied().zip(values.into_iter().map(|value| value.map(<[u8]>::to_vec))).collect())
}
