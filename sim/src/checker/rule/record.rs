//! The promise for one record: lost, displaced, stored twice, or replaced at its offset.

use tribunal_engine::config::ProducerConfig;
use tribunal_engine::event::Event;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;

use super::super::{FinishedRun, Violation};
use super::Excuse;
use super::copies::unclean;
use crate::checker::no_acked_record_lost::Lost;
use crate::checker::no_duplicates::Copy;
use crate::checker::order_per_partition::Inversion;
use crate::evidence::history::{RecordId, Send};
use crate::evidence::view::{Acknowledgement, What};
use crate::scenario::Plan;
use crate::scenario::plan::Writer;

/// Whether an acknowledged record may be gone.
pub(in crate::checker) fn loss(run: &FinishedRun<'_>, lost: &Lost<'_>) -> Option<Excuse> {
    let deleted = lost.offset.and_then(|offset| run.retention(lost.partition, offset, lost.send));
    deleted.or_else(|| gone(run, lost.producer.acks, lost.send, lost.partition, lost.offset))
}

/// A record that was committed (every in-sync replica had it) would have been acknowledged with any `acks`: then `acks`
/// is not what lost it. One that never was is gone because the producer did not wait.
pub(in crate::checker) fn gone(
    run: &FinishedRun<'_>,
    acks: Acks,
    send: &Send,
    partition: &TopicPartition,
    offset: Option<Offset>,
) -> Option<Excuse> {
    if acks == Acks::None {
        // No broker says that it has the record. A reader that saw it did so because it was committed.
        let seen = run.sighting(partition, send.record);
        let given_up = seen.and_then(|(offset, at)| run.given_up_since(partition, offset, at));
        return Some(given_up.unwrap_or_else(nobody_waited));
    }
    // An acknowledgement that no broker gave cannot be excused by any setting.
    let offset = offset?;
    let mut given = run.acknowledgements(partition, offset, send);
    let excuse = given.find_map(|given| acknowledged_and_gone(run, acks, partition, offset, given))?;
    // The minimum protects writes with acks=all only: a larger one alone would have saved nothing.
    let is_minimum = acks == Acks::Leader && excuse.setting.starts_with("min.insync.replicas=");
    Some(if is_minimum {
        Excuse::new(format!("acks=1, {}", excuse.setting), excuse.sentence)
    } else {
        excuse
    })
}

fn acknowledged_and_gone(
    run: &FinishedRun<'_>,
    acks: Acks,
    partition: &TopicPartition,
    offset: Offset,
    given: &Acknowledgement,
) -> Option<Excuse> {
    if acks == Acks::Leader && !run.was_committed(partition, offset, given) {
        return leader_gave_up(run, partition, offset, given).then(leader_alone);
    }
    // A leader that did not know of an unclean election yet acknowledged in an older epoch too.
    if run.unclean_election(partition).is_some_and(|(epoch, _)| given.epoch < epoch) {
        return Some(unclean());
    }
    let epoch = run.epoch_of_batch(partition, offset, given);
    run.too_many_copies_lost(partition, offset, Some(epoch)).or_else(|| {
        // It may have made way for a later record of its key, and that one was lost.
        run.copies_lost_behind(partition, offset, |at| run.compacted_until(partition, at))
    })
}

/// Whether a record was acknowledged at this offset by a leader alone, which gave it up before it was committed.
pub(in crate::checker) fn never_counted(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
    record: RecordId,
) -> bool {
    let acks = run.history.producers.get(record.producer as usize).map(|producer| producer.acks);
    let Some(send) = run.history.send(record).filter(|_| acks == Some(Acks::Leader)) else { return false };
    run.acknowledgements(partition, offset, send).any(|given| {
        !run.was_committed(partition, offset, given) && leader_gave_up(run, partition, offset, given)
    })
}

fn nobody_waited() -> Excuse {
    Excuse::new(
        "acks=0",
        "With acks=0 the producer does not wait for a broker: a record counts as sent when it has left the client.",
    )
}

fn leader_alone() -> Excuse {
    Excuse::new(
        "acks=1",
        "With acks=1 the leader answers before the followers have the record: it survives only as long as that leader's log.",
    )
}

/// Whether the leader that acknowledged lost its leadership or the record since.
fn leader_gave_up(
    run: &FinishedRun<'_>,
    wanted: &TopicPartition,
    offset: Offset,
    given: &Acknowledgement,
) -> bool {
    let deposed = run.view.happenings.iter().any(|happening| match &happening.what {
        What::Event(Event::LeaderElected { partition, leader: Some(leader), epoch, .. }) => {
            partition == wanted && *epoch > given.epoch && *leader != given.broker
        }
        _ => false,
    });
    let state = run.partition(wanted);
    let cut = state
        .into_iter()
        .flat_map(|state| &state.cuts)
        .any(|cut| cut.broker == given.broker && cut.at >= given.at && cut.to <= offset);
    deposed || cut
}

/// Whether two records of one producer may stand the wrong way round.
pub(in crate::checker) fn inversion(run: &FinishedRun<'_>, pair: &Inversion) -> Option<Excuse> {
    let config = run.producer(pair.first.0.producer)?.config;
    if config.enable_idempotence {
        let history = &run.history;
        if history.session(pair.first.0) != history.session(pair.second.0) {
            return Some(Excuse::new(
                "enable.idempotence=true",
                "Idempotence keeps the order within one session: a producer that comes back has another id, and what its predecessor sent may arrive late.",
            ));
        }
        let offsets = [pair.first.1, pair.second.1];
        return offsets.into_iter().find_map(|offset| run.given_up(&pair.partition, offset));
    }
    if config.acks == Acks::None {
        return Some(Excuse::new(
            "acks=0",
            "With acks=0 the producer does not learn of a broken connection in time: what it sends on a new one may overtake what is still on its way.",
        ));
    }
    if repeats(config) && config.max_in_flight_requests_per_connection > 1 {
        return Some(Excuse::new(
            format!(
                "enable.idempotence=false, max.in.flight.requests.per.connection={}",
                config.max_in_flight_requests_per_connection
            ),
            "Without idempotence a request that is sent again after an error falls behind the requests that were in flight with it.",
        ));
    }
    // One request at a time keeps the order of what is acknowledged, and of nothing else: a request the client gave
    // up may arrive after the next one, and a first copy may be lost and a late second one stay.
    let in_place = |(record, offset): (RecordId, Offset)| {
        let send = run.history.send(record);
        send.and_then(Send::acknowledged).is_some_and(|(_, acked)| acked == Some(offset))
    };
    (!in_place(pair.first) || !in_place(pair.second)).then(|| {
        Excuse::new(
            "enable.idempotence=false",
            "Without idempotence the leader cannot tell a late copy of an old request from a new one.",
        )
    })
}

/// The setting because of which nothing is promised about the place of records: a producer that sends again and is not
/// recognised.
pub(in crate::checker) fn repeats_unnoticed(plan: &Plan) -> Option<String> {
    let careless = |writer: &Writer<'_>| !writer.config.enable_idempotence && repeats(writer.config);
    plan.writers().find(careless).map(|_| "enable.idempotence=false".to_owned())
}

/// Whether a record may be stored twice.
pub(in crate::checker) fn copy(run: &FinishedRun<'_>, copy: &Copy) -> Option<Excuse> {
    let config = run.producer(copy.record.producer)?.config;
    if config.enable_idempotence {
        let places = [&copy.first, &copy.again];
        return places.into_iter().find_map(|(partition, offset)| run.given_up(partition, *offset));
    }
    repeats(config).then(|| {
        Excuse::new(
            "enable.idempotence=false",
            "Without idempotence a request that was written but not answered is written again by the retry.",
        )
    })
}

/// Whether an offset may have stood for two records. The violation names the acknowledged record whose place holds
/// another; it names none if two readers disagree.
pub(in crate::checker) fn disagreement(run: &FinishedRun<'_>, violation: &Violation) -> Option<Excuse> {
    let (partition, offset) = (violation.partition.as_ref()?, violation.offset?);
    let Some(record) = violation.record else {
        // Readers see only what is committed: it must have been given up, and the offset used again.
        return run.committed_records_given_up(violation);
    };
    // The offset is free for another record exactly if the acknowledged one may be gone from it.
    let acks = run.history.producers.get(record.producer as usize)?.acks;
    gone(run, acks, run.history.send(record)?, partition, Some(offset))
}

fn repeats(config: &ProducerConfig) -> bool {
    config.retries > 0
}
