//! The promise for consumer groups: records that nobody processed, commits that are gone.
//!
//! What a group promises depends on when it commits. Commits after processing, and auto-commit in the loop that polls
//! and processes, promise at least once: what is committed has been processed. Commits before processing, and
//! auto-commit with processing in another task, promise at most once.

use std::ops::RangeInclusive;

use tribunal_engine::config::{GroupProtocol, OffsetReset};
use tribunal_engine::event::Event;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};

use super::super::{FinishedRun, Pending, Violation};
use super::commit::{logs_of, transactions_of};
use super::{Excuse, compaction, record, transaction};
use crate::checker::group::acknowledged_commit_survives::LostCommit;
use crate::checker::group::at_least_once_processing::Unprocessed;
use crate::checker::group::lag::{Lag, next_record};
use crate::checker::group::{Group, Stored};
use crate::evidence::history::{Commit, CommitOutcome, PositionReset, Send};
use crate::evidence::view::What;
use crate::scenario::plan::{Commit as CommitWhen, ConsumerPlan};

/// Whether a group may have passed a record without processing it.
pub(in crate::checker) fn unprocessed(run: &FinishedRun<'_>, one: &Unprocessed) -> Option<Excuse> {
    let table = table_of(run, &one.group)?;
    let jump = jump_over(run, one);
    if table.config.auto_offset_reset == OffsetReset::Latest
        && let Some(jump) = jump.filter(|jump| jump.from.is_none())
    {
        return began_at_the_end(run, one, jump);
    }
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
    let cleaned_up = |send| compaction::was_cleaned_up(run, send, &one.partition, one.offset, passed);
    if !one.was_given && jump.is_none() && sent.is_some_and(cleaned_up) {
        return Some(Excuse::new(
            "cleanup.policy=compact",
            "The record's key had been written again or its transaction aborted, and compaction had removed it from the replica that the group read.",
        ));
    }
    match table.group.as_ref()?.commit {
        CommitWhen::BeforeProcessing if one.was_given || jump.is_none() => {
            return Some(Excuse::new(
                "commit=before-processing",
                "Committing before processing gives at-most-once delivery: records that a member had fetched but not finished processing when it crashed are skipped.",
            ));
        }
        CommitWhen::AutoAsync if one.was_given => {
            return Some(Excuse::new(
                "enable.auto.commit=true",
                "Auto-commit commits the offsets returned by the previous poll. A record that another task has not finished processing by then is skipped if the member crashes.",
            ));
        }
        CommitWhen::BeforeProcessing
        | CommitWhen::AutoAsync
        | CommitWhen::AfterProcessing
        | CommitWhen::Auto
        | CommitWhen::InTransaction
        | CommitWhen::Never => {}
    }
    let never_written = || record::taken_for_a_retry(run, sent?, &one.partition, one.offset);
    let aborted = || {
        let record = one.record.filter(|_| table.config.read_committed && !one.was_given)?;
        run.aborted_instead(record, &one.partition, one.offset)
    };
    let out_of_range = || went_on_at_the_end(run, table, &one.partition, jump?);
    run.given_up(&one.partition, one.offset, missed_by(run, one).unwrap_or(run.end))
        .or_else(never_written)
        .or_else(aborted)
        .or_else(out_of_range)
        .or_else(|| run.passed_by_a_moved_record(one))
}

/// By when it was certain that the group had missed a record. Not known if another one has stood at its offset: a later leader may
/// have brought this one.
fn missed_by(run: &FinishedRun<'_>, one: &Unprocessed) -> Option<Instant> {
    if run.was_used_again(&one.partition, one.offset) {
        return None;
    }
    one.passed.or_else(|| {
        Some(run.group(&one.group)?.commits_accepted(&one.partition).find(|it| one.offset < it.offset)?.at)
    })
}

/// Whether a member may have gone on at the end of the log, because the log did not have its position any more.
fn went_on_at_the_end(
    run: &FinishedRun<'_>,
    table: &ConsumerPlan,
    partition: &TopicPartition,
    jump: &PositionReset,
) -> Option<Excuse> {
    let from = jump.from.filter(|_| table.config.auto_offset_reset == OffsetReset::Latest)?;
    let state = run.partition(partition)?;
    if from < state.log_start {
        return Some(Excuse::new(
            table.offset_reset(),
            "Retention had deleted the record at the group's position. With auto.offset.reset=latest, the group resumes at the end of the log instead of the start.",
        ));
    }
    let mut changes = state.readable.iter().zip(state.readable.iter().skip(1));
    changes.find(|((_, before), (at, after))| *at <= jump.at && *after < from && from <= *before)?;
    let gone = run.given_up(partition, from.plus(-1), jump.at)?;
    Some(Excuse::new(
        format!("{}, {}", gone.setting, table.offset_reset()),
        format!(
            "{} The group's position was then past the end of the log, and with auto.offset.reset=latest it skipped the records written since.",
            gone.sentence
        ),
    ))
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

/// Whether a member may have begun at the end of the log, because nothing was committed, or is any more.
fn began_at_the_end(run: &FinishedRun<'_>, one: &Unprocessed, jump: &PositionReset) -> Option<Excuse> {
    let mut commits = run.group(&one.group)?.commits_accepted(&one.partition);
    // Only a commit of less would have let the group begin earlier.
    let last = commits.rfind(|commit| commit.at < jump.at && commit.offset < jump.to);
    let Some(last) = last else {
        return Some(Excuse::new(
            table_of(run, &one.group)?.offset_reset(),
            "A group without a committed offset starts at the end of the log, so records written before its first commit can be skipped.",
        ));
    };
    let stored = Stored { group: one.group.clone(), since: last.at };
    let gone = expired_while_empty(run, &one.group, &one.partition, Instant::START..=jump.at)
        .or_else(|| lost_what_it_stored(run, &stored, Some(jump.at)))?;
    // That the offset is gone is one half of it: with earliest the group would have read the record again.
    let reset = table_of(run, &one.group)?.offset_reset();
    Some(Excuse::new(
        format!("{}, {reset}", gone.setting),
        format!(
            "{} Without a committed offset, the group resumed at the end of the log because auto.offset.reset is latest.",
            gone.sentence
        ),
    ))
}

/// Whether the offsets of a group expired within a time, and it then began again before a record.
pub(super) fn began_again_after_expiry(
    run: &FinishedRun<'_>,
    group: &str,
    (partition, offset): (&TopicPartition, Offset),
    time: &RangeInclusive<Instant>,
) -> Option<Excuse> {
    let resets = run.group(group)?.resets_of(partition).map(|(_, reset)| reset);
    let mut anew =
        resets.filter(|reset| reset.from.is_none() && reset.to <= offset && time.contains(&reset.at));
    let gone = anew.find_map(|reset| expired_while_empty(run, group, partition, *time.start()..=reset.at))?;
    Some(Excuse::new(
        format!("{}, {}", gone.setting, table_of(run, group)?.offset_reset()),
        format!("{} Without a committed offset, the group reprocessed old records.", gone.sentence),
    ))
}

/// Whether an acknowledged commit may be gone.
pub(in crate::checker) fn lost_commit(run: &FinishedRun<'_>, lost: &LostCommit) -> Option<Excuse> {
    let until = lost.at.unwrap_or(Instant::from_nanos(u64::MAX));
    let stored = Stored { group: lost.group.clone(), since: taken(run, lost) };
    expired_while_empty(run, &lost.group, &lost.partition, Instant::START..=until)
        .or_else(|| lost_what_it_stored(run, &stored, lost.at))
        .or_else(|| asked_the_deposed(run, lost))
}

/// Whether the member that missed a commit got its partition from a coordinator that an unclean election had deposed. Alone in
/// sync, that one goes on until it hears of it, and knows nothing of what its successors took.
fn asked_the_deposed(run: &FinishedRun<'_>, lost: &LostCommit) -> Option<Excuse> {
    let (at, view) = (lost.at?, run.view.groups.get(&lost.group)?);
    let owned = run.group(&lost.group)?.ownerships_of(&lost.partition);
    let (_, owned) =
        owned.filter(|(life, one)| life.name == lost.by && one.from <= at).max_by_key(|(_, one)| one.from)?;
    let assigned = view.assignments.iter().rfind(|one| {
        one.at <= owned.from && one.assignments.iter().any(|(member, _)| *member == owned.member)
    })?;
    run.deposed_uncleanly(&run.log_of_group(&lost.group), view.teller(assigned.at)?, owned.from)
}

/// Whether such a coordinator assigned, at `again`, what another one had assigned before.
pub(in crate::checker) fn assigned_by_the_deposed(
    run: &FinishedRun<'_>,
    first: &Stored,
    again: Instant,
) -> Option<Excuse> {
    let view = run.view.groups.get(&first.group)?;
    let second = view.teller(again).filter(|second| view.teller(first.since) != Some(*second))?;
    run.deposed_uncleanly(&run.log_of_group(&first.group), second, again)
}

/// Whether the log in which coordinators keep the group may have lost what was written at that time, before `until`.
pub(in crate::checker) fn lost_what_it_stored(
    run: &FinishedRun<'_>,
    stored: &Stored,
    until: Option<Instant>,
) -> Option<Excuse> {
    let log = run.log_of_group(&stored.group);
    let until = until.unwrap_or(run.end);
    run.coordinator_lost(&log, run.copied_by(&log, stored.since), until).or_else(|| {
        match run.view.groups.get(&stored.group)?.teller(stored.since) {
            Some(teller) => run.deposed_uncleanly(&log, teller, stored.since),
            // Nobody tells of the offsets of a transaction if its marker goes to a coordinator that does not have them.
            None => run.written_by_the_deposed(&log, stored.since, until),
        }
    })
}

/// Whether a group cannot rebalance from `by` on: the controllers are lost or keep fencing, or its log awaits an operator.
pub(in crate::checker) fn coordinator_stays_away(
    run: &FinishedRun<'_>,
    group: &str,
    by: Instant,
) -> Option<Excuse> {
    let log = run.log_of_group(group);
    run.quorum_lost_by(by)
        .or_else(|| run.fenced_again_and_again(by))
        .or_else(|| run.awaits_operator(|partition| *partition == log, (by, run.end)))
        .or_else(|| run.replica_cannot_start(&log, by))
}

/// Whether a group may stand still until then, because a partition that it needs awaits an operator.
pub(in crate::checker) fn waits_for_an_operator(
    run: &FinishedRun<'_>,
    table: &ConsumerPlan,
    until: Instant,
) -> Option<Excuse> {
    let logs = logs_of(run, table);
    let writes_to = |topic: &TopicName| table.output.as_ref().is_some_and(|output| output.topic == *topic);
    let is_needed = |one: &TopicPartition| {
        logs.contains(one) || table.topics.contains(&one.topic) || writes_to(&one.topic)
    };
    run.awaits_operator(is_needed, (until, until))
        .or_else(|| {
            // The only copy may be on a node that does not start before somebody has mended its files. A new disk may have ended that.
            let own = run.view.partitions.iter().filter(|(_, state)| state.legitimate_leader().is_none());
            let at_end = own.map(|(name, _)| name).chain(run.view.internal_without_leader());
            let at_end = at_end.filter(|name| is_needed(name)).map(|name| (name, run.end));
            let mut leaderless = at_end.chain(run.leaderless_at(is_needed, until).map(|name| (name, until)));
            leaderless.find_map(|(name, at)| run.voter_cannot_start(&Pending::NoLeader(name.clone()), at))
        })
        .or_else(|| run.waits_for_a_node(table, until))
}

/// Whether a coordinator may have lost by `until` how a transaction of the group ended: then nobody ends it, its offsets stay undecided, and
/// nobody is told where the group has come to, neither a member nor the operator at the end.
/// What only rot has hidden from one coordinator, the next one may know.
pub(in crate::checker) fn waits_for_a_lost_end(
    run: &FinishedRun<'_>,
    table: &ConsumerPlan,
    until: Instant,
) -> Option<Excuse> {
    let group = table.group.as_ref().filter(|group| group.commit == CommitWhen::InTransaction)?;
    if !run.history.committed_at_end.contains_key(&group.id) {
        return lost_end(run, table, until);
    }
    let since = transactions_of(run, table).next()?.began;
    run.misread_until_lately(&run.log_of_group(&group.id), since, until).map(stay_undecided)
}

/// Whether a log of the coordinators of a group that commits in transactions may have lost something by `until`.
pub(super) fn lost_end(run: &FinishedRun<'_>, table: &ConsumerPlan, until: Instant) -> Option<Excuse> {
    table.group.as_ref().filter(|group| group.commit == CommitWhen::InTransaction)?;
    let since = transactions_of(run, table).next()?.began;
    logs_of(run, table).iter().find_map(|log| run.coordinator_lost(log, since, until)).map(stay_undecided)
}

fn stay_undecided(lost: Excuse) -> Excuse {
    let so = "Offsets committed in a transaction then remain pending, and no member can fetch the offset to resume from.";
    Excuse::new(lost.setting, format!("{} {so}", lost.sentence))
}

/// Whether a group that reads committed records may stand still until then: wherever records wait, it has come to a transaction
/// that nobody ends, and something allows that.
pub(in crate::checker) fn waits_at_a_hanging_transaction(
    run: &FinishedRun<'_>,
    table: &ConsumerPlan,
    until: Instant,
) -> Option<Excuse> {
    let group = run.group_of(table)?;
    // The step that ends a standstill is no part of it.
    let at = Instant::from_nanos(until.as_nanos().saturating_sub(1));
    let waiting = group.partitions.iter().filter(|name| Lag::in_partition(group, name).at(at) > 0);
    let excuses: Vec<Excuse> =
        waiting.map(|name| hanging_transaction_ahead(run, group, name, at)).collect::<Option<_>>()?;
    excuses.into_iter().next().map(not_past_an_open_transaction)
}

/// The same in one partition.
pub(super) fn hanging_transaction_ahead(
    run: &FinishedRun<'_>,
    group: &Group<'_>,
    name: &TopicPartition,
    at: Instant,
) -> Option<Excuse> {
    let read = run.history.committed_read.as_ref().filter(|_| group.table.config.read_committed)?;
    let (begins, _) = *read.open.get(name)?;
    (begins <= next_record(group, name, at)).then(|| transaction::hangs(run, name, begins))?
}

/// Adds what it means for a group to the excuse of a transaction that nobody ends.
pub(super) fn not_past_an_open_transaction(open: Excuse) -> Excuse {
    let so = "A transaction then stays open, and read_committed consumers cannot read past it.";
    Excuse::new(open.setting, format!("{} {so}", open.sentence))
}

/// Whether a lower commit is one that its member had sent before, and had sent again or given up since: the first request
/// lay with a broker that hung, and the member went on over another connection. Kafka keeps the order of requests within
/// a connection only. What was answered within `retry.backoff.ms` was sent once.
pub(in crate::checker) fn came_late(
    run: &FinishedRun<'_>,
    higher: &Stored,
    lower: &Violation,
) -> Option<Excuse> {
    let table = table_of(run, &higher.group)?;
    let config = &table.config;
    let mut commits = run.group(&higher.group)?.commits_sent(lower.partition.as_ref()?);
    let sent_again = |commit: &Commit| {
        let answered = commit.answered.filter(|_| commit.outcome == CommitOutcome::Acknowledged);
        answered.is_none_or(|answered| answered.since(commit.sent) >= config.retry_backoff)
    };
    let late = commits.any(|(_, commit)| {
        Some(commit.offset) == lower.offset && commit.sent < higher.since && sent_again(commit)
    });
    late.then(|| {
        Excuse::new(
            table.request_timeout_setting(),
            "The member had already continued on another connection when the coordinator handled this request. Kafka preserves the order of requests only within one connection.",
        )
    })
}

/// Whether a lower commit follows from `earliest`: one leader had deleted the position, and the next one, which had deleted
/// less, was asked where the log starts. In Kafka the start of a log reaches followers with their fetches, and nobody waits for it.
pub(in crate::checker) fn began_again(
    run: &FinishedRun<'_>,
    higher: &Stored,
    lower: &Violation,
) -> Option<Excuse> {
    let table = table_of(run, &higher.group)
        .filter(|table| table.config.auto_offset_reset == OffsetReset::Earliest)?;
    let (partition, offset, at) = (lower.partition.as_ref()?, lower.offset?, lower.at?);
    let (group, state) = (run.group(&higher.group)?, run.partition(partition)?);
    let elected_between = |since: Instant, until: Instant| {
        let mut within = run.happenings_of(partition).iter().filter(|it| since <= it.at && it.at <= until);
        within.any(|it| matches!(&it.what, What::Event(Event::LeaderElected { leader: Some(_), .. })))
    };
    let explains = |reset: &PositionReset| {
        let Some(from) = reset.from.filter(|from| reset.to <= offset && offset < *from) else { return false };
        // One reset is one step back.
        let mut since = group.commits_accepted(partition).filter(|one| reset.at < one.at);
        let is_next = !since.any(|one| one.at <= higher.since && one.offset != from);
        let deleted = state.deletions_past(from).first();
        is_next && reset.at <= at && deleted.is_some_and(|one| elected_between(one.at, reset.at))
    };
    let was_reset = group.resets_of(partition).any(|(_, reset)| explains(reset));
    was_reset.then(|| {
        Excuse::new(
            table.offset_reset(),
            "One leader had deleted the record at the group's position, but the next leader had not yet. The group was reset to the new leader's log start offset, which was before its position.",
        )
    })
}

/// When the coordinator took the commit: from then on a fault can take it away. The member may hear of it much later.
fn taken(run: &FinishedRun<'_>, lost: &LostCommit) -> Instant {
    let Some(group) = run.group(&lost.group) else { return lost.acknowledged };
    let mut commits = group.commits_accepted(&lost.partition);
    let this = commits.rfind(|commit| commit.offset == lost.committed && commit.at <= lost.acknowledged);
    // Offsets in a transaction that were lost before its end were never told of.
    let sent = || {
        let mut commits = group.commits_sent(&lost.partition).map(|(_, commit)| commit);
        commits.find(|one| (one.offset, one.answered) == (lost.committed, Some(lost.acknowledged)))
    };
    this.map(|commit| commit.at).or_else(|| Some(sent()?.sent)).unwrap_or(lost.acknowledged)
}

fn table_of<'a>(run: &FinishedRun<'a>, group: &str) -> Option<&'a ConsumerPlan> {
    Some(run.group(group)?.table)
}

/// Whether the offset was dropped as KIP-211 allows it: the group had no member then, and a classic group had had none
/// for the whole retention. Groups of KIP-848 go by the age of the commit once nobody reads the topic.
fn expired_while_empty(
    run: &FinishedRun<'_>,
    group: &str,
    partition: &TopicPartition,
    time: RangeInclusive<Instant>,
) -> Option<Excuse> {
    let view = run.view.groups.get(group)?;
    let membership = table_of(run, group)?.config.membership.as_ref()?;
    let retention = match membership.group_protocol {
        GroupProtocol::Classic => run.plan.cluster.config.group.offsets_retention,
        GroupProtocol::Consumer => Duration::ZERO,
    };
    let empty_for = |at: Instant| {
        let last = view.departures.iter().rev().find(|departure| departure.at <= at);
        last.map(|departure| at.since(departure.at))
    };
    let mut expirations = view.expirations.iter().filter(|expired| time.contains(&expired.at));
    let allowed = expirations.any(|expired| {
        expired.members == 0
            && expired.partitions.contains(partition)
            && empty_for(expired.at).is_none_or(|time| time >= retention)
    });
    allowed.then(|| {
        Excuse::new(
            "offsets.retention.minutes",
            "The committed offsets of a group expire once it has been empty for this long (KIP-211).",
        )
    })
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::{BatchId, ElectionReason, Event, QuorumRole};
    use tribunal_engine::id::{NodeId, TopicPartition};
    use tribunal_engine::message::Acks;
    use tribunal_engine::offset::Offset;
    use tribunal_engine::time::{Duration, Instant};

    use crate::checker::group::sample::GroupSample;
    use crate::checker::sample::Sample;
    use crate::evidence::view::{Rot, What};
    use crate::judge::promise::{Verdict, judge};
    use crate::scenario::Guarantee;

    /// `offsets.retention.minutes` is seven days by default; here in milliseconds.
    const RETENTION: u64 = 7 * 24 * 3_600_000;

    /// A member commits at 20 ms and leaves `left`; its offset expires `expired`, and is not there at the end.
    fn verdict(changes: &[(&str, &str)], left: Option<u64>, expired: u64) -> Verdict {
        let mut sample = GroupSample::with(changes);
        let life = sample.life("billing-0", "a");
        sample.joined(10, "a", None);
        sample.commits(life, 0, 5, (19, Some(20)));
        sample.committed(20, 0, 5, ("a", 1, 1));
        if let Some(left) = left {
            sample.expelled(left, "a");
        }
        sample.expired(expired, &[0]);
        sample.answers_at_the_end(&[]);
        let run = sample.sample.outcome();
        let guarantee = Guarantee::AcknowledgedCommitSurvives;
        judge(&sample.sample.plan, &run, run.finding(guarantee).expect("every guarantee has a finding"))
    }

    #[test]
    fn offsets_of_a_group_that_was_empty_for_the_retention_may_go() {
        let verdict = verdict(&[], Some(30), 30 + RETENTION);
        assert!(
            matches!(&verdict, Verdict::Allowed { setting, .. } if setting == "offsets.retention.minutes"),
            "{verdict:?}"
        );
    }

    #[test]
    fn offsets_of_a_group_that_was_empty_for_a_moment_may_not_go() {
        assert_eq!(verdict(&[], Some(30 + RETENTION), 40 + RETENTION), Verdict::Broken);
    }

    #[test]
    fn offsets_of_a_group_with_a_member_may_not_go() {
        assert_eq!(verdict(&[], None, 30 + RETENTION), Verdict::Broken);
    }

    #[test]
    fn a_group_of_kip_848_goes_by_the_age_of_the_commit() {
        let consumer = [("\"session.timeout.ms\" = 10000", "\"group.protocol\" = \"consumer\"")];
        let verdict = verdict(&consumer, Some(30 + RETENTION), 40 + RETENTION);
        assert!(matches!(verdict, Verdict::Allowed { .. }), "{verdict:?}");
    }
    /// A commit is taken at 20 ms, and the member hears of it at 60 ms. At the end it is gone.
    fn lost(min: usize, faults: impl FnOnce(&mut GroupSample)) -> Verdict {
        let mut sample = GroupSample::new();
        sample.sample.plan.cluster.config.topic_defaults.min_insync_replicas = min;
        let life = sample.life("billing-0", "a");
        sample.joined(10, "a", None);
        sample.committed(20, 0, 5, ("a", 1, 1));
        faults(&mut sample);
        sample.commits(life, 0, 5, (60, Some(60)));
        sample.answers_at_the_end(&[]);
        let run = sample.sample.outcome();
        let guarantee = Guarantee::AcknowledgedCommitSurvives;
        judge(&sample.sample.plan, &run, run.finding(guarantee).expect("every guarantee has a finding"))
    }

    fn allowed_by(verdict: &Verdict) -> &str {
        match verdict {
            Verdict::Allowed { setting, .. } => setting,
            other => panic!("allowed, not {other:?}"),
        }
    }

    #[test]
    fn power_that_fails_before_the_member_hears_of_its_commit_may_take_it() {
        let verdict = lost(1, |sample| sample.happens(59, 1, What::PowerLost));
        assert_eq!(allowed_by(&verdict), "min.insync.replicas=1");
        assert_eq!(lost(1, |sample| sample.happens(19, 1, What::PowerLost)), Verdict::Broken);
        assert_eq!(lost(2, |sample| sample.happens(59, 1, What::PowerLost)), Verdict::Broken);
    }

    #[test]
    fn a_copy_may_go_with_the_power_before_its_commit_counts() {
        let verdict = |min: usize, back: u64, in_sync: bool| {
            lost(min, |sample| {
                sample.happens(15, 3, What::PowerLost);
                if !in_sync {
                    sample.gambles_on_coordinator(17, 1, ElectionReason::LeaderLost);
                }
                let home = sample.sample.view.groups["billing"].home.expect("a group of the scenario");
                let partition = TopicPartition::new("__consumer_offsets", home.0);
                sample.happens(back, 3, What::Event(Event::Recovered { partition, end: Offset(0) }));
            })
        };
        assert_eq!(allowed_by(&verdict(1, 30, true)), "min.insync.replicas=1");
        assert_eq!(verdict(1, 18, true), Verdict::Broken, "it was back before the commit counted");
        assert_eq!(verdict(1, 30, false), Verdict::Broken, "the commit counted without it");
        assert_eq!(verdict(2, 30, true), Verdict::Broken, "one loss is not enough");
    }

    #[test]
    fn an_unclean_election_of_the_groups_partition_may_take_a_commit() {
        let verdict = lost(2, |sample| sample.gambles_on_coordinator(59, 2, ElectionReason::Unclean));
        assert_eq!(allowed_by(&verdict), "unclean.leader.election.enable=true");
    }

    #[test]
    fn a_commit_may_go_after_a_member_got_the_partition_and_before_it_asked() {
        let verdict = |elected: u64| {
            let mut sample = GroupSample::new();
            let life = sample.life("billing-0", "a");
            sample.commits(life, 0, 5, (19, Some(20)));
            sample.committed(20, 0, 5, ("a", 1, 1));
            sample.owns(life, 0, 2, (30, None));
            sample.gambles_on_coordinator(elected, 2, ElectionReason::Unclean);
            sample.finds_no_commit(life, 0, 50, 0);
            judged(&sample, Guarantee::AcknowledgedCommitSurvives)
        };
        assert_eq!(allowed_by(&verdict(40)), "unclean.leader.election.enable=true");
        assert_eq!(verdict(60), Verdict::Broken, "it was gone before the election");
    }

    #[test]
    fn a_commit_may_go_that_a_coordinator_took_after_an_unclean_election_had_deposed_it() {
        let verdict =
            |next: i32, why: ElectionReason| lost(2, |sample| sample.gambles_on_coordinator(15, next, why));
        assert_eq!(allowed_by(&verdict(2, ElectionReason::Unclean)), "unclean.leader.election.enable=true");
        assert_eq!(verdict(1, ElectionReason::Unclean), Verdict::Broken, "the new leader took it");
        assert_eq!(verdict(2, ElectionReason::LeaderLost), Verdict::Broken, "the next one was in sync");
    }

    #[test]
    fn a_member_of_a_deposed_coordinator_may_miss_what_the_next_one_took() {
        let verdict = |why: ElectionReason, assigner: i32| {
            let mut sample = GroupSample::new();
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.gambles_on_coordinator(10, 2, why);
            sample.becomes_coordinator(11, 2);
            sample.commits(one, 0, 5, (19, Some(20)));
            sample.committed(20, 0, 5, ("a", 1, 1));
            let (group, protocol) = ("billing".to_owned(), "range".to_owned());
            let assignments = vec![("b".to_owned(), vec![TopicPartition::new("orders", 0)])];
            let assigned = Event::GroupAssigned { group, epoch: 2, protocol, assignments };
            sample.happens(29, assigner, What::Event(assigned));
            sample.owns(other, 0, 2, (30, None));
            sample.finds_no_commit(other, 0, 35, 0);
            judged(&sample, Guarantee::AcknowledgedCommitSurvives)
        };
        assert_eq!(allowed_by(&verdict(ElectionReason::Unclean, 1)), "unclean.leader.election.enable=true");
        assert_eq!(verdict(ElectionReason::Unclean, 2), Verdict::Broken, "its coordinator took the commit");
        assert_eq!(verdict(ElectionReason::LeaderLost, 1), Verdict::Broken, "the election was clean");
    }

    #[test]
    fn a_deposed_coordinator_may_give_a_partition_a_second_owner() {
        let verdict = |why: ElectionReason, assigner: i32| {
            let mut sample = GroupSample::new();
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.gambles_on_coordinator(10, 2, why);
            sample.becomes_coordinator(11, 2);
            for (life, member, broker, at) in [(one, "a", 2, 20), (other, "b", assigner, 30)] {
                let (group, protocol) = ("billing".to_owned(), "range".to_owned());
                let assignments = vec![(member.to_owned(), vec![TopicPartition::new("orders", 0)])];
                let assigned = Event::GroupAssigned { group, epoch: 2, protocol, assignments };
                sample.happens(at, broker, What::Event(assigned));
                sample.owns(life, 0, 2, (at + 1, None));
            }
            judged(&sample, Guarantee::SingleOwnerPerGeneration)
        };
        assert_eq!(allowed_by(&verdict(ElectionReason::Unclean, 1)), "unclean.leader.election.enable=true");
        assert_eq!(verdict(ElectionReason::Unclean, 2), Verdict::Broken, "one coordinator assigned it twice");
        assert_eq!(verdict(ElectionReason::LeaderLost, 1), Verdict::Broken, "the election was clean");
    }

    #[test]
    fn offsets_of_a_transaction_may_go_that_a_deposed_coordinator_stored_and_nobody_told_of() {
        // Broker 2 leads from 15 ms on. The offsets are sent at 20 ms, and their transaction is committed at 60 ms.
        let verdict = |why: ElectionReason, writer: i32, when: u64, as_leader: bool| {
            let mut sample = GroupSample::new();
            let life = sample.life("billing-0", "a");
            sample.gambles_on_coordinator(15, 2, why);
            let home = sample.sample.view.groups["billing"].home.expect("a group of the scenario");
            let partition = TopicPartition::new("__consumer_offsets", home.0);
            let batch = BatchId { base: Offset(0), last: Offset(0), epoch: LeaderEpoch(0), crc: 0 };
            sample.happens(when, writer, What::Event(Event::Appended { partition, batch, as_leader }));
            sample.commits(life, 0, 5, (20, Some(60)));
            sample.answers_at_the_end(&[]);
            judged(&sample, Guarantee::AcknowledgedCommitSurvives)
        };
        let (unclean, clean) = (ElectionReason::Unclean, ElectionReason::LeaderLost);
        assert_eq!(allowed_by(&verdict(unclean, 1, 21, true)), "unclean.leader.election.enable=true");
        assert_eq!(verdict(unclean, 2, 21, true), Verdict::Broken, "the new leader stored them");
        assert_eq!(verdict(unclean, 1, 21, false), Verdict::Broken, "the old one only copied them");
        assert_eq!(verdict(unclean, 1, 19, true), Verdict::Broken, "it wrote nothing after they were sent");
        assert_eq!(verdict(clean, 1, 21, true), Verdict::Broken, "the next one was in sync");
    }

    /// What is said of the first violation of a guarantee in this run.
    fn judged(sample: &GroupSample, guarantee: Guarantee) -> Verdict {
        let run = sample.sample.outcome();
        judge(&sample.sample.plan, &run, run.finding(guarantee).expect("every guarantee has a finding"))
    }

    #[test]
    fn an_unclean_election_is_not_named_if_it_took_the_longest_log_right_after_all_had_lost_their_power() {
        let named = |elected: u64, longest: i32| {
            let mut sample = GroupSample::new();
            let log = sample.sample.finished().log_of_group("billing");
            (1..=3).for_each(|broker| sample.happens(30, broker, What::PowerLost));
            for broker in 1..=3 {
                let (partition, end) = (log.clone(), Offset((broker == longest).into()));
                sample.happens(40, broker, What::Event(Event::Recovered { partition, end }));
            }
            sample.gambles_on_coordinator(elected, 2, ElectionReason::Unclean);
            let until = Instant::START.after(Duration::from_millis(elected));
            sample
                .sample
                .finished()
                .coordinator_lost(&log, Instant::START, until)
                .expect("it is lost")
                .setting
        };
        assert_eq!(named(50, 2), "log.flush.interval.messages (default)");
        assert_eq!(named(50, 1), "unclean.leader.election.enable=true", "another had more");
        assert_eq!(
            named(600_000, 2),
            "unclean.leader.election.enable=true",
            "the others may have got more since"
        );
    }

    /// Flushes lie on node 1, which is a controller, too. It is stopped in this way, and then ends at every start.
    fn cannot_start(run: &mut Sample, stop: What) {
        for voter in 1..=3 {
            let (role, epoch) = (QuorumRole::Unattached, LeaderEpoch(1));
            run.event(voter, Event::QuorumRoleChanged { role, epoch, leader: None });
        }
        run.disk_fault("fsync-lies", &[1], 1);
        for what in [stop, What::Started, What::DiskFailed, What::Started, What::DiskFailed] {
            run.process(1, what);
        }
    }

    #[test]
    fn a_rebalance_may_wait_for_the_replica_of_a_node_that_cannot_start() {
        let verdict = |min: usize, stop: What| {
            let mut sample = GroupSample::new();
            sample.life("billing-0", "a");
            sample.drop_timeouts();
            sample.sample.plan.cluster.config.topic_defaults.min_insync_replicas = min;
            let run = &mut sample.sample;
            cannot_start(run, stop);
            sample.gambles_on_coordinator(100, 2, ElectionReason::LeaderLost);
            sample.rebalances(200, None);
            sample.sample.judged(Guarantee::RebalanceEnds)
        };
        assert_eq!(verdict(2, What::PowerLost), "fsync-lies (faulty hardware)");
        assert_eq!(verdict(1, What::PowerLost), "Broken", "the coordinator commits alone");
        assert_eq!(verdict(2, What::Crashed), "Broken", "the lies took nothing");
    }

    #[test]
    fn a_group_may_wait_above_a_high_watermark_that_went_back_while_a_node_cannot_start() {
        // The group stands at 5 of 10.
        let verdict = |mark: i64, min: usize| {
            let mut sample = GroupSample::new();
            sample.life("billing-0", "a");
            sample.drop_timeouts();
            let run = &mut sample.sample;
            run.elect(2, 0, &[2, 1]);
            run.append(2, 0, 9, 0, true);
            run.high_watermark(2, 10);
            run.view.partitions.get_mut(&run.partition).expect("it is there").min_insync_replicas = min;
            cannot_start(run, What::PowerLost);
            run.power_cycle(2, 10);
            run.elect(2, 1, &[2]);
            run.high_watermark(2, mark);
            sample.committed(200, 0, 5, ("a", 1, 1));
            sample.sample.judged(Guarantee::GroupsProgress)
        };
        assert_eq!(verdict(5, 2), "fsync-lies (faulty hardware)");
        assert_eq!(verdict(6, 2), "Broken", "it could read on");
        assert_eq!(verdict(5, 1), "Broken", "the leader commits alone");
    }

    #[test]
    fn a_group_waits_for_a_partition_whose_node_cannot_read_its_spoiled_files() {
        let verdict = |stop: What, is_led: bool| {
            let mut sample = GroupSample::new();
            sample.life("billing-0", "a");
            sample.drop_timeouts();
            let run = &mut sample.sample;
            run.append(2, 0, 9, 0, false);
            run.high_watermark(2, 10);
            cannot_start(run, stop);
            if is_led {
                run.elect(2, 1, &[2]);
            }
            judged(&sample, Guarantee::GroupsProgress)
        };
        assert_eq!(allowed_by(&verdict(What::PowerLost, false)), "fsync-lies (faulty hardware)");
        assert_eq!(verdict(What::PowerLost, true), Verdict::Broken, "another broker leads");
        assert_eq!(verdict(What::Crashed, false), Verdict::Broken, "the lies took nothing");
    }

    /// A member commits 5, sent at 10 ms, and 9, which the coordinator takes first.
    fn overtaken(answered: Option<u64>) -> Verdict {
        let mut sample = GroupSample::new();
        let life = sample.life("billing-0", "a");
        sample.commits(life, 0, 5, (10, answered));
        sample.commits(life, 0, 9, (30, Some(31)));
        sample.committed(31, 0, 9, ("a", 1, 1));
        sample.committed(40, 0, 5, ("a", 1, 1));
        judged(&sample, Guarantee::CommitsNeverRegress)
    }

    #[test]
    fn a_commit_that_its_member_gave_up_may_come_late() {
        assert_eq!(allowed_by(&overtaken(None)), "request.timeout.ms=30000");
        assert_eq!(allowed_by(&overtaken(Some(150))), "request.timeout.ms=30000", "a retry was answered");
        assert_eq!(overtaken(Some(20)), Verdict::Broken, "it was answered in time");
    }

    #[test]
    fn earliest_may_lie_before_a_position_that_another_leader_had_deleted() {
        // The log starts at `start` from 20 ms on, the position moves at 40 ms, and the last commit is a step back.
        let back = |start: i64, elected: u64, moved: (i64, i64), commits: &[(u64, i64)]| {
            let mut sample = GroupSample::new();
            let life = sample.life("billing-0", "a");
            let partition = TopicPartition::new("orders", 0);
            sample.committed(10, 0, 4, ("a", 1, 1));
            let deletion = Event::LogStart { partition: partition.clone(), log_start: Offset(start) };
            sample.happens(20, 1, What::Event(deletion));
            let (leader, isr, reason) = (Some(NodeId(2)), vec![NodeId(2)], ElectionReason::LeaderLost);
            let election = Event::LeaderElected { partition, leader, epoch: LeaderEpoch(1), isr, reason };
            sample.happens(elected, 100, What::Event(election));
            sample.is_moved(life, 0, 40, moved);
            for (at, offset) in commits {
                sample.committed(*at, 0, *offset, ("a", 1, 1));
            }
            judged(&sample, Guarantee::CommitsNeverRegress)
        };
        assert_eq!(allowed_by(&back(9, 30, (4, 0), &[(50, 1)])), "auto.offset.reset=earliest");
        assert_eq!(back(4, 30, (4, 0), &[(50, 1)]), Verdict::Broken, "the position was still there");
        assert_eq!(back(9, 45, (4, 0), &[(50, 1)]), Verdict::Broken, "the same leader answered");
        assert_eq!(back(9, 30, (4, 2), &[(50, 1)]), Verdict::Broken, "it went back further than the reset");
        assert_eq!(back(9, 30, (4, 0), &[(50, 6), (60, 1)]), Verdict::Broken, "it had gone on since");
    }

    #[test]
    fn commits_go_back_with_the_log_they_were_in() {
        let back = |power: u64| {
            let mut sample = GroupSample::new();
            sample.sample.plan.cluster.config.topic_defaults.min_insync_replicas = 1;
            sample.committed(20, 0, 9, ("a", 1, 1));
            sample.happens(power, 1, What::PowerLost);
            sample.committed(40, 0, 5, ("a", 1, 1));
            judged(&sample, Guarantee::CommitsNeverRegress)
        };
        assert_eq!(allowed_by(&back(30)), "min.insync.replicas=1");
        assert_eq!(back(10), Verdict::Broken);
    }

    #[test]
    fn a_coordinator_that_lost_the_assignment_may_give_a_partition_away_again() {
        let two_owners = |power: u64| {
            let mut sample = GroupSample::new();
            sample.sample.plan.cluster.config.topic_defaults.min_insync_replicas = 1;
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.assigned(9, 1, &[("a", &[0])]);
            sample.owns(one, 0, 1, (20, Some(60)));
            sample.happens(power, 1, What::PowerLost);
            sample.owns(other, 0, 1, (40, None));
            judged(&sample, Guarantee::SingleOwnerPerGeneration)
        };
        assert_eq!(allowed_by(&two_owners(12)), "min.insync.replicas=1");
        assert_eq!(two_owners(8), Verdict::Broken);
    }

    #[test]
    fn a_group_whose_commit_went_with_the_power_may_begin_at_the_end() {
        let skipped = |power: u64| {
            let mut sample = GroupSample::with(&[("\"earliest\"", "\"latest\"")]);
            sample.sample.plan.cluster.config.topic_defaults.min_insync_replicas = 1;
            sample.log_of(0, 9);
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.finds_no_commit(one, 0, 10, 0);
            sample.processes(one, 0, 0..2);
            sample.committed(42, 0, 2, ("a", 1, 1));
            sample.happens(power, 1, What::PowerLost);
            sample.committed(49, 0, 9, ("b", 1, 1));
            sample.finds_no_commit(other, 0, 50, 9);
            judged(&sample, Guarantee::AtLeastOnceProcessing)
        };
        assert_eq!(allowed_by(&skipped(45)), "min.insync.replicas=1, auto.offset.reset=latest");
        assert_eq!(skipped(41), Verdict::Broken);
    }

    #[test]
    fn what_a_member_did_not_finish_may_be_deleted_before_it_is_given_again() {
        let skipped = |moved: bool| {
            let mut sample = GroupSample::new();
            for topic in &mut sample.sample.plan.topics {
                topic.config.log.retention_millis = 1;
            }
            let producer = sample.sample.producer(Acks::All);
            sample.sample.acked(producer, 0);
            let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.is_given(one, 0, 0..1);
            let partition = TopicPartition::new("orders", 0);
            sample.happens(45, 1, What::Event(Event::LogStart { partition, log_start: Offset(1) }));
            if moved {
                sample.is_moved(other, 0, 50, (0, 1));
            }
            sample.processes(other, 0, 1..3);
            sample.log_of(0, 3);
            sample.sample.history.final_reads.values_mut().for_each(|log| _ = log.remove(0));
            judged(&sample, Guarantee::AtLeastOnceProcessing)
        };
        assert_eq!(allowed_by(&skipped(true)), "retention.ms=1");
        assert_eq!(skipped(false), Verdict::Broken, "the position went over it by itself");
    }

    #[test]
    fn what_was_still_there_when_a_group_went_to_the_end_was_skipped_by_latest() {
        let mut sample = GroupSample::with(&[("\"earliest\"", "\"latest\"")]);
        for topic in &mut sample.sample.plan.topics {
            topic.config.log.retention_millis = 1;
        }
        let producer = sample.sample.producer(Acks::All);
        for offset in 0..5 {
            sample.sample.acked(producer, offset);
        }
        let life = sample.life("billing-0", "a");
        let mut deletes = |when: u64, log_start: Offset| {
            let partition = TopicPartition::new("orders", 0);
            sample.happens(when, 1, What::Event(Event::LogStart { partition, log_start }));
        };
        deletes(45, Offset(3));
        deletes(55, Offset(5));
        sample.processes(life, 0, 0..1);
        sample.is_moved(life, 0, 50, (1, 5));
        sample.processes(life, 0, 5..6);
        sample.log_of(0, 6);
        sample.sample.history.final_reads.values_mut().for_each(|log| _ = log.drain(..5));
        let verdict = judged(&sample, Guarantee::AtLeastOnceProcessing);
        assert_eq!(allowed_by(&verdict), "auto.offset.reset=latest, retention.ms=1");
    }

    #[test]
    fn the_last_known_coordinator_may_have_lost_a_commit_that_nobody_else_is_trusted_with() {
        let elected = |other: What| {
            lost(2, |sample| {
                sample.happens(30, 1, other);
                sample.happens(31, 2, What::PowerLost);
                sample.gambles_on_coordinator(59, 2, ElectionReason::LastKnownLeader);
            })
        };
        assert_eq!(allowed_by(&elected(What::Crashed)), "min.insync.replicas=2");
        assert_eq!(elected(What::Paused), Verdict::Broken, "the other was eligible");
    }

    const ROT: &str = "disk-corrupt (rare hardware)";

    /// Bits rot on the disks of these brokers before anything else happens. Gives the log of the group.
    fn rots(sample: &mut GroupSample, brokers: &[i32]) -> TopicPartition {
        let home = sample.sample.view.groups["billing"].home.expect("a group of the scenario");
        let file = format!("__consumer_offsets-{}/0.log", home.0);
        let rot =
            |broker: &i32| Rot { at: Instant::START, node: NodeId(*broker), file: file.as_str().into() };
        sample.sample.view.rot.extend(brokers.iter().map(rot));
        TopicPartition::new("__consumer_offsets", home.0)
    }

    #[test]
    fn a_coordinator_that_cannot_read_its_rotten_log_may_forget_a_commit() {
        let verdict = |rotten: i32, when: u64, topic: &str| {
            lost(2, |sample| {
                let partition = TopicPartition::new(topic, rots(sample, &[rotten]).partition.0);
                let (offset, reason) = (Offset(0), "checksum".to_owned());
                sample.happens(when, 2, What::Event(Event::GroupRecordSkipped { partition, offset, reason }));
            })
        };
        assert_eq!(allowed_by(&verdict(2, 30, "__consumer_offsets")), ROT);
        assert_eq!(verdict(1, 30, "__consumer_offsets"), Verdict::Broken, "its own disk is sound");
        assert_eq!(verdict(2, 15, "__consumer_offsets"), Verdict::Broken, "the commit came later");
        assert_eq!(verdict(2, 30, "__transaction_state"), Verdict::Broken, "that is another log");
    }

    #[test]
    fn rot_explains_what_a_coordinator_did_not_know_until_the_next_one_has_had_its_time() {
        let excuse = |rotten: i32, stumbles: bool, next: Option<u64>| {
            let mut sample = GroupSample::new();
            sample.drop_timeouts();
            let log = rots(&mut sample, &[rotten]);
            if stumbles {
                let (partition, offset, reason) = (log.clone(), Offset(0), "checksum".to_owned());
                sample.happens(30, 2, What::Event(Event::GroupRecordSkipped { partition, offset, reason }));
            }
            sample.becomes_coordinator(30, 2);
            if let Some(next) = next {
                sample.becomes_coordinator(next, 1);
            }
            let run = sample.sample.finished();
            run.misread_until_lately(&log, Instant::START, run.end).map(|excuse| excuse.setting)
        };
        assert_eq!(excuse(2, true, Some(59_000)).as_deref(), Some(ROT));
        assert_eq!(excuse(2, true, Some(40)), None, "the next one has had its time");
        assert_eq!(excuse(2, true, None), None, "the same one has answered in the end");
        assert_eq!(excuse(2, false, Some(59_000)), None, "it read all of its log");
        assert_eq!(excuse(1, true, Some(59_000)), None, "its own disk is sound");
    }

    #[test]
    fn a_commit_may_go_with_copies_that_are_cut_where_bits_rotted() {
        let verdict = |rotten: &[i32], cut: &[i32], crashed: &[i32], taken: Option<i32>| {
            lost(2, |sample| {
                let log = rots(sample, rotten);
                for broker in crashed {
                    sample.happens(30, *broker, What::Crashed);
                }
                for broker in cut {
                    let (partition, at, reason) = (log.clone(), Offset(0), "checksum mismatch");
                    sample.happens(
                        40,
                        *broker,
                        What::Event(Event::RecoveryCut { partition, at, bytes: 1, reason }),
                    );
                }
                if let Some(leader) = taken {
                    sample.gambles_on_coordinator(59, leader, ElectionReason::LastKnownLeader);
                }
            })
        };
        assert_eq!(allowed_by(&verdict(&[1, 2], &[1, 2], &[1, 2], None)), ROT);
        assert_eq!(allowed_by(&verdict(&[1], &[1], &[1, 2], Some(1))), ROT);
        assert_eq!(verdict(&[1], &[1, 2], &[1, 2], None), Verdict::Broken, "one cut has no reason");
        assert_eq!(verdict(&[1, 2], &[], &[1, 2], Some(1)), Verdict::Broken, "the rot is in another log");
        assert_eq!(verdict(&[1], &[1], &[1, 2], Some(2)), Verdict::Broken, "the leader had it");
        assert_eq!(verdict(&[1], &[1], &[1], Some(1)), Verdict::Broken, "another was eligible");
    }

    #[test]
    fn only_what_happens_to_the_log_of_the_group_may_take_a_commit() {
        assert_eq!(
            lost(1, |sample| sample.happens(59, 4, What::PowerLost)),
            Verdict::Broken,
            "broker 4 has no copy"
        );
        let elsewhere = lost(2, |sample| {
            let home = sample.sample.view.groups["billing"].home.expect("a group of the scenario");
            let (partition, reason) =
                (TopicPartition::new("__transaction_state", home.0), ElectionReason::Unclean);
            let (leader, epoch, isr) = (Some(NodeId(2)), LeaderEpoch(1), vec![NodeId(2)]);
            sample.happens(
                59,
                100,
                What::Event(Event::LeaderElected { partition, leader, epoch, isr, reason }),
            );
        });
        assert_eq!(elsewhere, Verdict::Broken);
    }

    #[test]
    fn what_is_deleted_after_a_group_went_over_it_was_skipped_all_the_same() {
        let mut sample = GroupSample::new();
        for topic in &mut sample.sample.plan.topics {
            topic.config.log.retention_millis = 1;
        }
        let producer = sample.sample.producer(Acks::All);
        sample.sample.acked(producer, 0);
        let life = sample.life("billing-0", "a");
        sample.processes(life, 0, 1..3);
        let partition = TopicPartition::new("orders", 0);
        sample.happens(5_000, 1, What::Event(Event::LogStart { partition, log_start: Offset(1) }));
        sample.log_of(0, 3);
        sample.sample.history.final_reads.values_mut().for_each(|log| _ = log.remove(0));
        assert_eq!(judged(&sample, Guarantee::AtLeastOnceProcessing), Verdict::Broken);
    }
}
