//! What allows that an acknowledged record is not at its offset. Several guarantees ask.

use std::ops::RangeInclusive;

use tribunal_engine::config::ProducerConfig;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_results::Cause;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::Writer;

use super::{Allowance, AllowedBy, Reach, Subject};
use crate::checker::FinishedRun;
use crate::evidence::history::Send;
use crate::ledger::{Entry, Harm, Permit, Setting};

/// What allows that an acknowledged record is gone.
pub(in crate::checker) fn gone(run: &FinishedRun<'_>, send: &Send) -> Option<Allowance> {
    let (partition, offset) = send.acknowledged()?;
    taken(run, send)
        .or_else(|| run.follows(&missing(run, send, partition, offset?)).filter(|_| !is_forbidden(run, send)))
}

/// Whether an entry without a permit took an acknowledged record.
pub(in crate::checker) fn is_forbidden(run: &FinishedRun<'_>, send: &Send) -> bool {
    send.acknowledged().is_some_and(|(partition, offset)| {
        run.takers(partition, offset, send).iter().any(|entry| entry.permit.is_none())
    })
}

/// The same if it left the true log. A record that was committed would have been acknowledged with any `acks`, so `acks` is not what
/// lost it. One that never was committed is gone because its producer did not wait.
pub(in crate::checker) fn taken(run: &FinishedRun<'_>, send: &Send) -> Option<Allowance> {
    let (partition, offset) = send.acknowledged()?;
    let acks = run.history.producers.get(send.record.producer as usize)?.acks;
    let allows = |entry: &Entry| {
        let permit = entry
            .permit
            .as_ref()
            .filter(|_| acks == Acks::Leader || !matches!(entry.harm, Harm::Dropped(_)))?;
        // The minimum protects writes with acks=all only: a larger one alone would have saved nothing.
        if acks == Acks::Leader && matches!(permit.settings[..], [Setting::MinIsr(..)]) {
            let settings = [&[Setting::Value("acks", acks.to_string())], &permit.settings[..]].concat();
            return Some(Allowance::from(&Permit { settings, ..*permit }));
        }
        Some(permit.into())
    };
    let by_entry = run.takers(partition, offset, send).into_iter().find_map(allows);
    by_entry.or_else(|| {
        let why = "With acks=0, the producer does not wait for the broker: a record is considered sent as soon as it leaves the client.";
        (acks == Acks::None).then(|| AllowedBy::new(Cause::setting("acks", 0), why).into())
    })
}

/// The subject of a record that is missing although no leader lacked it. Compaction may have removed it for any later record of the
/// partition, whoever wrote that.
fn missing<'s, 'r: 's>(
    run: &FinishedRun<'r>,
    send: &Send,
    partition: &'s TopicPartition,
    offset: Offset,
) -> Subject<'s> {
    let subject = Subject::new(Reach::Records, run.end);
    if run.history.compacted.contains(partition) {
        return subject.at(partition, offset..=Offset(i64::MAX)).written_by(writers_of(run.plan, partition));
    }
    subject.within(partition).written_by(run.producer(send.record.producer).map(|writer| writer.name))
}

/// The tables that write to a partition.
pub(in crate::checker) fn writers_of<'p>(plan: &'p Plan, partition: &TopicPartition) -> Vec<&'p str> {
    plan.writers().filter(|writer| *writer.topic == partition.topic).map(|writer| writer.name).collect()
}

/// The setting because of which nothing is promised about the place of records: a producer that sends again and is not
/// recognised.
pub(in crate::checker) fn repeats_unnoticed(plan: &Plan) -> Option<Cause> {
    let careless = |writer: &Writer<'_>| !writer.config.enable_idempotence && repeats(writer.config);
    plan.writers().find(careless).map(|_| Cause::setting("enable.idempotence", false))
}

pub(in crate::checker) fn repeats(config: &ProducerConfig) -> bool {
    config.retries > 0
}

impl FinishedRun<'_> {
    /// The subject of what is wrong with records of the final read at these offsets. That was certain when the last one was written.
    pub(in crate::checker) fn written_at<'s>(
        &self,
        partition: &'s TopicPartition,
        offsets: RangeInclusive<Offset>,
    ) -> Subject<'s> {
        let written = self.ledger.log(partition).and_then(|log| log.written_by(*offsets.end()));
        let by = written.filter(|_| !self.was_given_up(partition, *offsets.end())).unwrap_or(self.end);
        Subject::new(Reach::Records, by).at(partition, offsets).read_at_the_end()
    }
}
