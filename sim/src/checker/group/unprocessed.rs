//! What allows that a group passed a record without processing it.
//!
//! That depends on when the group commits. Commits after processing, and auto-commit in the loop that polls and processes, promise at
//! least once: what is committed has been processed. Commits before processing, and auto-commit with processing in another task,
//! promise at most once.

use tribunal_engine::config::OffsetReset;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_scenario::plan::{Commit, ConsumerPlan};

use super::at_least_once_processing::Unprocessed;
use crate::checker::rule::{Reach, Subject};
use crate::checker::trail::was_cleaned_up;
use crate::checker::{Allowance, AllowedBy, FinishedRun};
use crate::evidence::history::{PositionReset, Send};

/// What allows it. Harm counts if it came by the time that the group passed the record, or by `not_before`.
pub(in crate::checker) fn allowance(
    run: &FinishedRun<'_>,
    one: &Unprocessed,
    not_before: Instant,
) -> Option<Allowance> {
    let table = run.group(&one.group)?.table;
    let jump = jump_over(run, one);
    let to_the_end = jump.filter(|_| table.config.auto_offset_reset == OffsetReset::Latest);
    if let Some(jump) = to_the_end.filter(|jump| jump.from.is_none()) {
        return began_at_the_end(run, table, one, jump);
    }
    let subject = Subject::new(Reach::Clients, missed_by(run, one).unwrap_or(run.end)).not_before(not_before);
    // Whether a transaction's record had to be processed is certain only with its last marker.
    let input =
        one.record.filter(|_| table.config.read_committed).and_then(|record| run.transaction_of(record));
    // A record may also be acknowledged with an offset that the group has passed already.
    let acknowledged =
        one.record.and_then(|record| run.history.send(record)?.completed).unwrap_or(Instant::START);
    let decided = input.map_or(Instant::START, |(_, input)| run.decided(input, &one.partition, one.offset).1);
    let subject = subject
        .not_before(decided.max(acknowledged))
        .at(&one.partition, one.offset..=one.offset)
        .read_by(&table.name)
        .read_at_the_end();
    let asked_for = asked_for(run, table, one, jump).map(Allowance::from);
    asked_for.or_else(|| run.judge(&subject, || went_on_at_the_end(run, table, one, to_the_end?)))
}

/// The setting of the topic or of the group that asks for it.
fn asked_for(
    run: &FinishedRun<'_>,
    table: &ConsumerPlan,
    one: &Unprocessed,
    jump: Option<&PositionReset>,
) -> Option<AllowedBy> {
    // What a member was given and did not finish is given again, unless the position is moved over it.
    let sent = one.record.and_then(|record| run.history.send(record));
    let sent = sent.filter(|_| !one.was_given || jump.is_some());
    // What was still there when the group went over it was not skipped because it was deleted later.
    let was_gone = |send: &Send| {
        let deletion = run.deletion_of(&one.partition, one.offset, send);
        let passed = jump.map(|jump| jump.at).or(one.passed);
        passed.zip(deletion).is_none_or(|(passed, deletion)| deletion.at <= passed)
    };
    if let Some(deleted) =
        sent.filter(|send| was_gone(send)).and_then(|send| run.retention(&one.partition, one.offset, send))
    {
        return Some(deleted);
    }
    let passed = one.passed.unwrap_or(run.end);
    let cleaned_up = |send| was_cleaned_up(run, send, &one.partition, one.offset, passed);
    if !one.was_given && jump.is_none() && sent.is_some_and(cleaned_up) {
        let why = match sent.is_some_and(|send| run.history.is_tombstone(send.record)) {
            true => {
                "The tombstone had been replaced or aborted, or was older than delete.retention.ms, and compaction had removed it from the replica that the group read."
            }
            false => {
                "The record's key had been written again or its transaction aborted, and compaction had removed it from the replica that the group read."
            }
        };
        return Some(AllowedBy::new(Cause::setting("cleanup.policy", "compact"), why));
    }
    match table.group.as_ref()?.commit {
        Commit::BeforeProcessing if one.was_given || jump.is_none() => Some(at_most_once()),
        Commit::AutoAsync if one.was_given => Some(AllowedBy::new(
            Cause::setting("enable.auto.commit", true),
            "Auto-commit commits the offsets returned by the previous poll. A record that another task has not finished processing by then is skipped if the member crashes.",
        )),
        _ => None,
    }
}

pub(in crate::checker) fn at_most_once() -> AllowedBy {
    AllowedBy::new(
        Cause::setting("commit", "before-processing"),
        "Committing before processing gives at-most-once delivery: records that a member had fetched but not finished processing when it crashed are skipped.",
    )
}

/// By when it was certain that the group had missed a record. Not known if another one has stood at its offset: a later leader may
/// have brought this one.
fn missed_by(run: &FinishedRun<'_>, one: &Unprocessed) -> Option<Instant> {
    if run.was_given_up(&one.partition, one.offset) {
        return None;
    }
    one.passed.or_else(|| {
        Some(run.group(&one.group)?.commits_accepted(&one.partition).find(|it| one.offset < it.offset)?.at)
    })
}

/// The first time that a position was set behind the record, from before it or from nowhere. Not if another one stood there then.
fn jump_over<'a>(run: &FinishedRun<'a>, one: &Unprocessed) -> Option<&'a PositionReset> {
    let jumps = run.group(&one.group)?.resets_of(&one.partition).map(|(_, reset)| reset);
    let over =
        |jump: &&PositionReset| jump.to > one.offset && jump.from.is_none_or(|from| from <= one.offset);
    let was_there =
        |jump: &&PositionReset| !run.took_a_lost_place((&one.partition, one.offset), one.record, jump.at);
    jumps.filter(over).filter(was_there).min_by_key(|jump| jump.at)
}

/// Whether a member may have gone on at the end of the log, because the log did not have its position any more.
fn went_on_at_the_end(
    run: &FinishedRun<'_>,
    table: &ConsumerPlan,
    one: &Unprocessed,
    jump: &PositionReset,
) -> Option<Allowance> {
    let from = jump.from?;
    if from < run.partition(&one.partition)?.log_start {
        let why = "Retention had deleted the record at the group's position. With auto.offset.reset=latest, the group resumes at the end of the log instead of the start.";
        return Some(AllowedBy::new(Cause::setting("auto.offset.reset", table.offset_reset()), why).into());
    }
    let gone =
        run.follows(&Subject::new(Reach::Present, jump.at).at(&one.partition, from.plus(-1)..=from))?;
    let so = "The group's position was then past the end of the log, and with auto.offset.reset=latest it skipped the records written since.";
    Some(gone.and(Cause::setting("auto.offset.reset", table.offset_reset()), so))
}

/// Whether a member may have begun at the end of the log, because nothing was committed, or is any more.
fn began_at_the_end(
    run: &FinishedRun<'_>,
    table: &ConsumerPlan,
    one: &Unprocessed,
    jump: &PositionReset,
) -> Option<Allowance> {
    // Only a commit of less would have let the group begin earlier.
    if !run
        .group(&one.group)?
        .commits_accepted(&one.partition)
        .any(|commit| commit.at < jump.at && commit.offset < jump.to)
    {
        let why = match run.view.added_partitions.contains_key(&one.partition) {
            true => {
                "A group has no committed offset in a new partition and starts at its end, so it skips what producers wrote there before the group noticed the partition."
            }
            false => {
                "A group without a committed offset starts at the end of the log, so records written before its first commit can be skipped."
            }
        };
        return Some(AllowedBy::new(Cause::setting("auto.offset.reset", table.offset_reset()), why).into());
    }
    // That the offset is gone is one half of it: with earliest the group would have read the record again.
    let so = "Without a committed offset, the group resumed at the end of the log because auto.offset.reset is latest.";
    Some(
        run.follows(&run.coordination_of(&one.group, jump.at)?)?
            .and(Cause::setting("auto.offset.reset", table.offset_reset()), so),
    )
}
