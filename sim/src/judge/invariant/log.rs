//! What a leader may append, and what retention and compaction may remove.

use std::collections::BTreeMap;

use tribunal_engine::event::Event;
use tribunal_engine::offset::Offset;
use tribunal_engine::record::sequence_after;

use super::producers::batches_at;
use super::{Invariant, Moment};
use crate::evidence::journal::{Action, Batch, ProducerState};
use crate::ledger::Place;

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "only-committed-records-are-removed",
        rule: "Retention and compaction stay below the high watermark.",
        source: "KAFKA-5634, KAFKA-13194",
        check: only_committed_records_are_removed,
    },
    Invariant {
        name: "marker-outlives-records",
        rule: "Compaction keeps a transaction's marker for as long as it keeps any of its records.",
        source: "KIP-98",
        check: marker_outlives_records,
    },
    Invariant {
        name: "sequence-continues",
        rule: "A producer's batch continues the sequence numbers of its last one, or begins a new epoch with 0.",
        source: "KIP-98",
        check: sequence_continues,
    },
    Invariant {
        name: "epochs-never-go-back",
        rule: "In a log, neither a producer's epoch nor the coordinator epoch of its markers decreases.",
        source: "KIP-98",
        check: epochs_never_go_back,
    },
];

fn only_committed_records_are_removed(moment: &Moment<'_>) -> Option<String> {
    let (what, end) = match (&moment.step.action, moment.event()) {
        (Action::Starts(end), _) | (_, Some(Event::LogStart { log_start: end, .. })) => ("deleted", end),
        (_, Some(Event::Compacted { to, .. })) => ("compacted", to),
        _ => return None,
    };
    let (name, readable) = moment.readable()?;
    (readable < *end).then(|| {
        format!(
            "{what} the records of {name} before {end}, although only those before {readable} were committed"
        )
    })
}

fn marker_outlives_records(moment: &Moment<'_>) -> Option<String> {
    let (Action::Keeps { end, batches }, memory) = (&moment.step.action, moment.memory) else { return None };
    let (name, _) = moment.log.filter(|_| !memory.excused.transactions)?;
    let replica = moment.replica()?;
    let records = replica.records.within(*batches.first()?..*end);
    // The first batch that is left of each producer's transaction.
    let mut open = BTreeMap::new();
    batches_at(&records, memory.journal.batches.get(name)).find_map(|(Place { offset, .. }, batch)| {
        let is_kept = batches.binary_search(&offset).is_ok();
        if batch.marker.is_none() && is_kept {
            open.entry(batch.writer.producer).or_insert(offset);
        }
        let first = batch
            .marker
            .and_then(|_| open.remove(&batch.writer.producer))
            .filter(|_| !is_kept && !replica.has_missed(offset))?;
        Some(format!(
            "had removed the marker at {offset} of {name}, and kept a record of its transaction at {first}"
        ))
    })
}

/// The batch that a leader appends, and what its log says of that producer so far.
fn continued<'m>(moment: &Moment<'m>) -> Option<(Offset, &'m Batch, &'m ProducerState)> {
    let (base, batch) = moment.appended().filter(|_| moment.memory.keeps_producers)?;
    let producers = moment.memory.leaders.get(moment.log?.0, moment.step.node)?;
    Some((base, batch, producers.states.get(&batch.writer.producer)?))
}

fn sequence_continues(moment: &Moment<'_>) -> Option<String> {
    let ((base, Batch { writer, marker, .. }, before), (name, _)) = (continued(moment)?, moment.log?);
    // Coordinators write offsets without sequence numbers.
    if marker.is_some() || name.topic.is_internal() {
        return None;
    }
    let last = if before.epoch < writer.epoch { -1 } else { before.last_sequence? };
    let next = if last < 0 { 0 } else { sequence_after(last, 1) };
    (writer.sequence != next).then(|| {
        format!(
            "appended sequence number {} of producer {} to {name} at {base}, although {next} was next",
            writer.sequence, writer.producer
        )
    })
}

fn epochs_never_go_back(moment: &Moment<'_>) -> Option<String> {
    let ((base, Batch { writer, marker, .. }, before), (name, _)) = (continued(moment)?, moment.log?);
    let of_producer = ("producer", writer.epoch.into(), before.epoch.into());
    let of_coordinator =
        marker.zip(before.coordinator_epoch).map(|(it, last)| ("coordinator", it.coordinator_epoch, last));
    let (whose, epoch, last) =
        [of_producer].into_iter().chain(of_coordinator).find(|(_, epoch, last)| epoch < last)?;
    Some(format!(
        "appended a batch of producer {} to {name} at {base} with {whose} epoch {epoch} after epoch {last}",
        writer.producer
    ))
}
