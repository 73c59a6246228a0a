//! The promise for transactions: records that count and should not, results that are missing or there twice.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::TransactionProtocol;

use super::super::FinishedRun;
use super::late_request::decided_by_a_late_request;
use super::{Excuse, record};
use crate::checker::group::Stored;
use crate::checker::group::at_least_once_processing::Unprocessed;
use crate::checker::transaction::Torn;
use crate::checker::transaction::exactly_once_processing::Miscounted;
use crate::evidence::history::{RecordId, Send, Transaction, TransactionEnd};
use crate::scenario::Plan;
use crate::scenario::plan::Commit;

/// Whether a record that counts was written after its transaction was aborted, and committed with the next one.
pub(in crate::checker) fn joined_the_next(run: &FinishedRun<'_>, torn: &Torn) -> Option<Excuse> {
    let mut places = [&torn.place].into_iter().chain(&torn.counted);
    places.find_map(|(partition, offset)| run.written_after_its_abort(partition, *offset))
}

/// Whether what the coordinator had decided, or its markers, may have been lost. If a reader was `given` the record before its producer
/// asked for the commit, no later loss explains that.
pub(in crate::checker) fn lost_decision(
    run: &FinishedRun<'_>,
    torn: &Torn,
    given: Option<Instant>,
) -> Option<Excuse> {
    let one = run.history.transactions.get(torn.transaction)?;
    let by = given.filter(|given| one.asked.is_none_or(|asked| *given < asked)).unwrap_or(run.end);
    let mut places = [&torn.place].into_iter().chain(&torn.counted);
    places.find_map(|(partition, offset)| {
        run.given_up(partition, *offset, decided_by(run, one, partition, *offset).min(by))
            .or_else(|| run.end_lost_by(one, partition, *offset, by))
    })
}

/// By when it was certain whether the record of a transaction at an offset counts: it had the marker that it still has.
fn decided_by(
    run: &FinishedRun<'_>,
    one: &Transaction,
    partition: &TopicPartition,
    offset: Offset,
) -> Instant {
    let marked = run.marked(one, partition, offset).filter(|_| !run.was_used_again(partition, offset));
    marked.unwrap_or(run.end)
}

/// By when all these results had been written, and their transactions had ended.
fn written_by(run: &FinishedRun<'_>, results: &[RecordId]) -> Instant {
    let done = results.iter().map(|result| match run.transaction_of(*result) {
        Some((_, one)) => one.ended.filter(|_| one.end != TransactionEnd::Unknown),
        None => run.history.send(*result)?.completed,
    });
    done.map(|done| done.unwrap_or(run.end)).max().unwrap_or(run.end)
}

/// Whether the log is right, and the final read, or a reader who was `given` the record at that time, went by a damaged index.
pub(in crate::checker) fn misread(
    run: &FinishedRun<'_>,
    torn: &Torn,
    given: Option<Instant>,
) -> Option<Excuse> {
    let one = run.history.transactions.get(torn.transaction)?;
    let mut places = [&torn.place].into_iter().chain(&torn.counted);
    places.find_map(|(partition, offset)| run.misread(one, partition, *offset, given))
}

/// Whether the coordinator may have lost the epochs of those who had taken the `transactional.id` over, by the time that it
/// committed a transaction of an older one.
pub(in crate::checker) fn successor_forgotten(run: &FinishedRun<'_>, transaction: usize) -> Option<Excuse> {
    let old = run.history.transactions.get(transaction)?;
    let asked = old.asked?;
    // The same epoch counts, too: a producer gets its next one with the end of that transaction.
    let mut others = run.history.transactions.iter().filter(|one| {
        one.id == old.id
            && one.producer != old.producer
            && one.owner.0 == old.owner.0
            && one.owner.1 >= old.owner.1
            && one.began < asked
    });
    // A producer begins without asking anybody. Only a commit shows that the coordinator still knew its epoch.
    let last_known = others.clone().rfind(|one| {
        one.owner.1 > old.owner.1 && one.end == TransactionEnd::Committed && !one.records.is_empty()
    });
    let stored = last_known.or_else(|| others.next())?.began;
    let log = run.log_of_transactions(&old.id);
    let lost = run.coordinator_lost(&log, run.copied_by(&log, stored), old.ended.unwrap_or(run.end))?;
    let so = "The coordinator reverted to an older producer epoch for the transactional.id, so the epochs that it lost no longer fence any producer.";
    Some(Excuse::new(lost.setting, format!("{} {so}", lost.sentence)))
}

/// Whatever allows that the transaction which begins at an offset is still open when all is over.
pub(in crate::checker) fn hangs(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<Excuse> {
    left_open_unverified(run.plan)
        .or_else(|| run.last_marker_lost(partition, offset))
        .or_else(|| run.misplaced(partition, offset))
        .or_else(|| run.stays_open(partition, offset))
        .or_else(|| run.quorum_lost())
}

/// Whether the transaction of an id may stay in a state: a fault of a disk keeps its coordinator from storing the next one. Or its end
/// is decided, and the log of its group does not take the marker.
pub(in crate::checker) fn stays_unfinished(run: &FinishedRun<'_>, id: &str, state: &str) -> Option<Excuse> {
    run.commits_nothing(&run.log_of_transactions(id), run.end)
        .or_else(|| {
            let mut tables = run.plan.consumers.iter().filter(|_| state != "Ongoing");
            let table =
                tables.find(|table| super::commit::transactions_of(run, table).any(|one| one.id == id))?;
            run.commits_nothing(&run.log_of_group(&table.group.as_ref()?.id), run.end)
        })
        .or_else(|| run.stopped_by_a_limit(None))
}

/// Whether a write that came after its transaction may have opened one that nobody ends: the leader does not ask the coordinator,
/// and until version 2 of the protocol no epoch tells it that the write is old.
pub(in crate::checker) fn left_open_unverified(plan: &Plan) -> Option<Excuse> {
    let asks = plan.cluster.config.transaction.partition_verification_enable;
    (!asks && plan.protocol.transactions != TransactionProtocol::EpochEach).then(|| {
        Excuse::new(
            "transaction.partition.verification.enable=false",
            "The leader does not verify that a write belongs to an open transaction. A delayed write opens a new transaction, which is left hanging (KAFKA-14402).",
        )
    })
}

/// Whether a record may have no result, or several.
pub(in crate::checker) fn miscounted(run: &FinishedRun<'_>, one: &Miscounted) -> Option<Excuse> {
    let table = run.plan.consumers.iter().find(|table| table.name == one.table)?;
    let (group, output) = (table.group.as_ref()?, table.output.as_ref()?);
    let (partition, offset) = (&one.place.0, one.place.1);
    let results = run.results_of(partition, offset, one.record);
    let mut sends = results.iter().filter_map(|record| run.history.send(*record));
    let first = sends.clone().map(|send| send.invoked).min();
    let input_lost = || {
        let by = match one.record.and_then(|record| run.transaction_of(record)) {
            Some((_, input)) if one.is_aborted => Some(decided_by(run, input, partition, offset)),
            // The rule for records that nobody processed answers for a missing result.
            _ => (one.results > 0).then(|| written_by(run, &results)),
        };
        by.and_then(|by| run.given_up(partition, offset, by))
            .or_else(|| run.marker_of_record_lost(one.record?, partition, offset))
            .or_else(|| run.misread(run.transaction_of(one.record?)?.1, partition, offset, first))
    };
    if one.is_aborted {
        let reads_all = (!table.config.read_committed).then(|| {
            Excuse::new(
                "isolation.level=read_uncommitted",
                "The group also reads records of aborted transactions, and writes output records for them.",
            )
        });
        return reads_all.or_else(input_lost);
    }
    // A transaction that ended otherwise than its producer knows counts where it should not, or does not where it should.
    let ended_otherwise = (group.commit == Commit::InTransaction).then(|| {
        let mut theirs = results.iter().filter_map(|record| run.transaction_of(*record));
        theirs.find_map(|(transaction, _)| decided_by_a_late_request(run, transaction))
    });
    if let Some(excuse) = ended_otherwise.flatten() {
        return Some(excuse);
    }
    let time = first.zip(sends.clone().map(|send| send.invoked).max()).filter(|_| one.results > 1);
    let began_again = time.and_then(|(first, last)| {
        super::group::began_again_after_expiry(run, &group.id, (partition, offset), &(first..=last))
            .or_else(|| run.began_again_behind_a_moved_batch(table, (partition, offset), &(first..=last)))
    });
    if began_again.is_some() {
        return began_again;
    }
    match (group.commit, one.results) {
        (Commit::AfterProcessing, 2..) => {
            let in_doubt = |send: &&Send| send.acknowledged().is_none() && send.abandoned().is_none();
            let why = match sends.clone().count() - sends.clone().filter(in_doubt).count() {
                0 | 1 if results.len() > 1 => {
                    "Committing after processing writes each output record at least once: the member sends it again if its producer reports a failure (delivery.timeout.ms, retries), although the first attempt may have been written."
                }
                _ => {
                    "Committing after processing gives at-least-once delivery: records that were processed but not committed when a member crashed or lost its partition are processed again."
                }
            };
            return Some(Excuse::new("commit=after-processing", why));
        }
        (Commit::BeforeProcessing, 0) => {
            return Some(Excuse::new(
                "commit=before-processing",
                "Committing before processing gives at-most-once delivery: records that a member had fetched but not finished processing when it crashed are skipped.",
            ));
        }
        _ => {}
    }
    if one.results > 1 && !output.config.enable_idempotence {
        return Some(Excuse::new(
            "enable.idempotence=false",
            "Without idempotence, if a request is written but not acknowledged, the retry writes it again.",
        ));
    }
    if let ([only], 2..) = (results.as_slice(), one.results)
        && let Some(excuse) = run.stored_again(*only)
    {
        return Some(excuse);
    }
    if one.results == 0 {
        // A result that should count was written: then the group has not skipped the record.
        let should_count = |send: &&Send| {
            run.transaction_of(send.record).is_none_or(|(_, it)| it.end == TransactionEnd::Committed)
        };
        let gone = sends.clone().filter(should_count).find_map(|send| {
            let (partition, offset) = send.acknowledged()?;
            record::gone(run, output.config.acks, send, partition, offset)
        });
        if gone.is_some() {
            return gone;
        }
        let skipped = Unprocessed {
            group: group.id.clone(),
            partition: partition.clone(),
            offset,
            record: one.record,
            was_given: run.was_given(&group.id, (partition, offset), one.record),
            passed: None,
        };
        if let Some(excuse) = super::group::unprocessed(run, &skipped) {
            return Some(excuse);
        }
    } else if let Some(first) = first {
        // The offsets may have been lost between the first result and the last.
        let stored = Stored { group: group.id.clone(), since: first };
        if let Some(excuse) = super::group::lost_what_it_stored(run, &stored, Some(written_by(run, &results)))
        {
            return Some(excuse);
        }
    }
    let lost = sends.find_map(|send: &Send| {
        let (partition, offset): (&TopicPartition, Option<Offset>) = send.acknowledged()?;
        record::gone(run, output.config.acks, send, partition, offset)
            .or_else(|| run.marker_of_record_lost(send.record, partition, offset?))
            .or_else(|| run.misread(run.transaction_of(send.record)?.1, partition, offset?, None))
    });
    let mut sends = results.iter().filter_map(|record| run.history.send(*record));
    lost.or_else(|| sends.find_map(|send| result_without_its_end(run, send, one.results))).or_else(input_lost)
}

/// Whether a result is one too many, or the one that is missing, because the coordinator forgot its transaction, or it came
/// after its abort: it has ended as a later one of its producer did.
fn result_without_its_end(run: &FinishedRun<'_>, send: &Send, results: usize) -> Option<Excuse> {
    let (read, (_, own)) = (run.history.committed_read.as_ref()?, run.transaction_of(send.record)?);
    // Its producer may have died before it was told where the result is.
    let found = || {
        read.records.iter().find_map(|(partition, records)| {
            Some((partition, *records.iter().find(|(_, record)| **record == Some(send.record))?.0))
        })
    };
    let told = send.acknowledged().and_then(|(partition, offset)| Some((partition, offset?)));
    let (partition, offset) = told.or_else(found)?;
    let is_removed = run.retention(partition, offset, send).is_some()
        || run.partition(partition).is_some_and(|state| offset < state.compacted_before);
    let is_to_blame = match read.shows(partition, offset)? {
        true => results > 1 && own.end != TransactionEnd::Committed,
        // Nothing shows any more how it has ended.
        false if is_removed => true,
        false => results == 0 && matches!(own.end, TransactionEnd::Committed | TransactionEnd::Unknown),
    };
    let came_late = || run.written_after_its_abort(partition, offset);
    is_to_blame.then(|| run.end_lost(own, partition, offset).or_else(came_late))?
}
