//! What allows that the results or the stores of an application are not as they should be.

use tribunal_engine::config::OffsetReset;
use tribunal_engine::message::Acks;
use tribunal_results::Cause;
use tribunal_scenario::plan::StreamPlan;
use tribunal_stream_model::{Cause as DeviationCause, Kind};

use super::Deviation;
use crate::checker::rule::{Reach, Subject};
use crate::checker::{Allowance, AllowedBy, Case, FinishedRun, Violation, no_duplicates};
use crate::ledger::{Harm, Scope};

pub(super) fn at_least_once() -> Cause {
    Cause::setting("processing.guarantee", "at_least_once")
}

pub(super) fn of(run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
    let Case::Stream(deviation) = &violation.case else { return None };
    let stream = run.plan.stream(&deviation.stream)?;
    let subject = Subject::new(Reach::Clients, run.end).read_by(&stream.name).read_at_the_end();
    // Which group and which transactional ids a function uses is not known.
    let subject = if stream.group().is_none() { subject.needing_all() } else { subject };
    run.judge(&subject, || asked_for(run, stream, deviation))
}

/// The setting of the application that promises less.
fn asked_for(run: &FinishedRun<'_>, stream: &StreamPlan, deviation: &Deviation) -> Option<AllowedBy> {
    let at_least_once = deviation.cause.filter(|_| !stream.config.is_exactly_once()).map(|cause| {
        let why = match cause {
            DeviationCause::Replay => {
                "With at-least-once processing, the input since the last commit is processed again after a failure or a rebalance: results repeat, and aggregates can count a record twice."
            }
            DeviationCause::NewerState => {
                "With at-least-once processing, a changelog can be ahead of the committed offsets. Input that is processed again then meets newer state, and can have other results."
            }
            DeviationCause::Zombie => {
                "With at-least-once processing, nothing fences the producer of an instance that has lost its task, so it can overwrite newer state in the changelog."
            }
        };
        AllowedBy::new(at_least_once(), why)
    });
    let retried = || {
        (deviation.kind != Kind::Lost && !stream.producer.enable_idempotence)
            .then(no_duplicates::without_idempotence)
    };
    at_least_once.or_else(retried).or_else(|| unacknowledged(run, stream)).or_else(|| skipped(run, stream))
}

/// Records that its producer did not wait for may be gone.
fn unacknowledged(run: &FinishedRun<'_>, stream: &StreamPlan) -> Option<AllowedBy> {
    let is_own =
        |scope: &Scope| matches!(scope, Scope::Log(log) if stream.outputs().any(|topic| *topic == log.topic));
    let was_dropped =
        || run.ledger.entries().any(|entry| matches!(entry.harm, Harm::Dropped(_)) && is_own(&entry.scope));
    match stream.producer.acks {
        Acks::All => None,
        Acks::None => Some(AllowedBy::new(Cause::setting("acks", 0), "The application commits its offsets without knowing whether its records were written.")),
        _ => was_dropped().then(|| AllowedBy::new(Cause::setting("acks", 1), "The application commits its offsets before its records are replicated, so a new leader can lack them.")),
    }
}

/// A task without a committed offset begins at the end of its input.
fn skipped(run: &FinishedRun<'_>, stream: &StreamPlan) -> Option<AllowedBy> {
    let history = run.history.streams.get(&stream.name)?;
    let has_skipped = stream.consumer.auto_offset_reset != OffsetReset::Earliest
        && history.journal.has_skipped(history.read.as_ref()?);
    let value = stream.config.consumer.get("auto.offset.reset").filter(|_| has_skipped)?;
    Some(AllowedBy::new(
        Cause::setting("auto.offset.reset", value),
        "A task without a committed offset skips the input that was written before it started.",
    ))
}
