//! What consumers without a group had not got to when the run ended. A run does not wait for them, as it does for groups.

use std::collections::BTreeMap;

use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ConsumerPlan;

use super::ON_ITS_WAY;
use crate::evidence::history::{History, Reader};

/// The number of records, by consumer. Who has only records ahead that are on their way is left out.
pub(super) fn measure(plan: &Plan, history: &History, end: Instant) -> BTreeMap<String, u64> {
    let behind = plan.consumers.iter().filter_map(|table| {
        let reader = history.readers.iter().rfind(|reader| reader.name == table.name)?;
        let (records, oldest) = ahead(table, reader, history)?;
        (!is_on_its_way(table, oldest, end)).then(|| (table.name.clone(), records))
    });
    behind.collect()
}

/// Whether a consumer that is not behind may still lack a record at the end that was acknowledged then.
pub(super) fn is_on_its_way(table: &ConsumerPlan, acknowledged: Instant, end: Instant) -> bool {
    end.since(acknowledged) <= table.config.fetch_max_wait + ON_ITS_WAY
}

/// How many records of the load come after the last that a reader got, and when the first of them was acknowledged.
fn ahead(table: &ConsumerPlan, reader: &Reader, history: &History) -> Option<(u64, Instant)> {
    let mut last = vec![None; reader.partitions.len()];
    for read in &reader.reads {
        *last.get_mut(read.partition as usize)? = Some(read.offset);
    }
    let written = reader.partitions.iter().zip(last).flat_map(|(partition, last)| {
        let log = history.final_reads.get(partition).into_iter().flatten().rev();
        let is_given = move |offset| {
            let is_shown = || {
                history.committed_read.as_ref().is_none_or(|read| read.shows(partition, offset) == Some(true))
            };
            !table.config.read_committed || is_shown()
        };
        let ahead = log.take_while(move |(offset, _)| last < Some(*offset));
        let records = ahead.filter(move |(offset, _)| is_given(*offset)).filter_map(|(_, record)| *record);
        records
            .filter(|record| !history.is_probe(*record))
            .filter_map(|record| history.send(record)?.completed)
    });
    written.map(|at| (1, at)).reduce(|(records, oldest), (_, at)| (records + 1, oldest.min(at)))
}
