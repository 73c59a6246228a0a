//! What allows that a record has no result, or several.

use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_scenario::plan::{Commit, ConsumerPlan};

use super::exactly_once_processing::Miscounted;
use crate::checker::group::at_least_once_processing::Unprocessed;
use crate::checker::group::unprocessed;
use crate::checker::no_duplicates::{self, Copy};
use crate::checker::rule::{Reach, Subject, record};
use crate::checker::{Allowance, AllowedBy, FinishedRun};
use crate::evidence::history::{RecordId, Send, TransactionEnd};

pub(super) fn allowance(run: &FinishedRun<'_>, one: &Miscounted) -> Option<Allowance> {
    let table = run.plan.consumers.iter().find(|table| table.name == one.table)?;
    let (group, (partition, offset)) = (&table.group.as_ref()?.id, (&one.place.0, one.place.1));
    let results = run.results_of(partition, offset, one.record);
    let sends: Vec<&Send> = results.iter().filter_map(|record| run.history.send(*record)).collect();
    if let Some(allowed_by) = asked_for(table, one, &sends) {
        return Some(allowed_by.into());
    }
    let input = one
        .record
        .and_then(|record| run.transaction_of(record))
        .map(|(_, input)| run.decided(input, partition, offset).1);
    let by = sends.iter().map(|send| settled(run, send)).chain(input).max().unwrap_or(Instant::START);
    if one.results > 0 {
        let subject = Subject::new(Reach::Clients, by)
            .at(partition, offset..=offset)
            .read_by(&table.name)
            .read_at_the_end();
        return run.judge(&subject, || stored_again(run, &results).filter(|_| one.results > 1));
    }
    // If a result that should count was written, the group has not skipped the record.
    let should_count = |send: &&&Send| {
        run.transaction_of(send.record).is_none_or(|(_, it)| it.end == TransactionEnd::Committed)
    };
    sends.iter().filter(should_count).find_map(|send| record::gone(run, send)).or_else(|| {
        let was_given = run.was_given(group, (partition, offset), one.record);
        let skipped = Unprocessed {
            group: group.clone(),
            partition: partition.clone(),
            offset,
            record: one.record,
            was_given,
            passed: None,
        };
        unprocessed::allowance(run, &skipped, by)
    })
}

/// The setting of the group that promises less than exactly once.
fn asked_for(table: &ConsumerPlan, one: &Miscounted, sends: &[&Send]) -> Option<AllowedBy> {
    if one.is_aborted {
        let why = "The group also reads records of aborted transactions, and writes output records for them.";
        return (!table.config.read_committed)
            .then(|| AllowedBy::new(Cause::setting("isolation.level", "read_uncommitted"), why));
    }
    match (table.group.as_ref()?.commit, one.results) {
        (Commit::AfterProcessing, 2..) => {
            let certain =
                sends.iter().filter(|send| send.acknowledged().is_some() || send.abandoned().is_some());
            let why = if certain.count() <= 1 && sends.len() > 1 {
                "Committing after processing writes each output record at least once: the member sends it again if its producer reports a failure (delivery.timeout.ms, retries), although the first attempt may have been written."
            } else {
                "Committing after processing gives at-least-once delivery: records that were processed but not committed when a member crashed or lost its partition are processed again."
            };
            Some(AllowedBy::new(Cause::setting("commit", "after-processing"), why))
        }
        (Commit::BeforeProcessing, 0) => Some(unprocessed::at_most_once()),
        (_, 2..) if !table.output.as_ref()?.config.enable_idempotence => {
            Some(no_duplicates::without_idempotence())
        }
        _ => None,
    }
}

/// By when it was certain whether a result counts.
fn settled(run: &FinishedRun<'_>, send: &Send) -> Instant {
    let Some((_, one)) = run.transaction_of(send.record) else { return send.completed.unwrap_or(run.end) };
    let Some((partition, Some(offset))) = send.acknowledged() else { return run.end };
    run.decided(one, partition, offset).1.max(one.ended.unwrap_or(Instant::START))
}

/// What allows that the only result is stored twice.
fn stored_again(run: &FinishedRun<'_>, results: &[RecordId]) -> Option<Allowance> {
    let [record] = *results else { return None };
    run.history.final_reads.keys().find_map(|partition| {
        let offsets = || run.stored_in(partition).filter(|(one, _)| *one == record).map(|(_, offset)| offset);
        let (first, again) = offsets().min().zip(offsets().max()).filter(|(first, again)| first < again)?;
        no_duplicates::allowance(
            run,
            &Copy { record, first: (partition.clone(), first), again: (partition.clone(), again) },
        )
    })
}
