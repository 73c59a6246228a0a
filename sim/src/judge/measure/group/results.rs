//! How long it takes from a record to what a group writes for it: what the ways to commit cost.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::Latencies;
use crate::checker::group::Group;
use crate::evidence::history::{History, RecordId};

/// Takes the time from each record's intended start to the first reader of its first result.
pub(super) fn measure(group: &Group<'_>, history: &History, results: &mut Latencies) {
    if group.table.output.is_none() {
        return;
    }
    let is_own: Vec<bool> =
        history.producers.iter().map(|one| one.table.as_ref() == Some(&group.table.name)).collect();
    let origin = |record: RecordId| {
        let (partition, offset) =
            is_own.get(record.producer as usize)?.then(|| history.derived.get(&record))??;
        Some((partition, *offset, history.made_of.get(&record).copied()))
    };
    let reads = history.readers.iter().flat_map(|reader| &reader.reads).map(|read| (read.record, read.at));
    let given = history.members.iter().flat_map(|life| &life.deliveries);
    let given = given.map(|delivery| (delivery.record, delivery.at));
    let mut first: BTreeMap<(&TopicPartition, Offset, Option<RecordId>), Instant> = BTreeMap::new();
    for (record, at) in reads.chain(given) {
        let Some(origin) = record.and_then(origin) else { continue };
        let first = first.entry(origin).or_insert(at);
        *first = at.min(*first);
    }
    for (_, send) in history.measured_sends() {
        let Some((partition, Some(offset))) = send.acknowledged() else { continue };
        if let Some(at) = first.get(&(partition, offset, Some(send.record))) {
            results.record(at.since(send.intended));
        }
    }
}
