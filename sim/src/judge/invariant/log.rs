//! What a leader may append, and what retention and compaction may remove.

use tribunal_engine::event::Event;
use tribunal_engine::offset::Offset;
use tribunal_engine::record::sequence_after;

use super::{Invariant, Moment};
use crate::evidence::journal::{Action, Batch, ProducerState};

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "only-committed-records-are-removed",
        rule: "Retention and compaction stay below the high watermark.",
        source: "KAFKA-5634, KAFKA-13194",
        check: only_committed_records_are_removed,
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
