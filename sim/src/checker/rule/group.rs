//! The promise for consumer groups: records that nobody processed, commits that are gone.
//!
//! What a group promises depends on when it commits. Commits after processing, and auto-commit in the loop that polls
//! and processes, promise at least once: what is committed has been processed. Commits before processing, and
//! auto-commit with processing in another task, promise at most once.

use std::collections::BTreeSet;

use tribunal_engine::broker::partition_of_group;
use tribunal_engine::config::{GroupProtocol, OffsetReset};
use tribunal_engine::event::ElectionReason;
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::time::{Duration, Instant};

use super::super::{FinishedRun, Violation};
use super::Excuse;
use super::coordinator::brokers_struck;
use super::copies::unclean;
use crate::checker::group::Stored;
use crate::checker::group::acknowledged_commit_survives::LostCommit;
use crate::checker::group::at_least_once_processing::Unprocessed;
use crate::evidence::history::{Commit, CommitOutcome, PositionReset, Send, Transaction};
use crate::evidence::view::{AcceptedCommit, Gamble, What};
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
        jump.zip(deletion).is_none_or(|(jump, deletion)| deletion.at <= jump.at)
    };
    let sent = sent.filter(|send| was_gone(send));
    if let Some(deleted) = sent.and_then(|send| run.retention(&one.partition, one.offset, send)) {
        return Some(deleted);
    }
    match table.group.as_ref()?.commit {
        CommitWhen::BeforeProcessing if one.was_given || jump.is_none() => {
            return Some(Excuse::new(
                "commit=before-processing",
                "Who commits before processing processes at most once: what a member had taken and not finished when it died is skipped.",
            ));
        }
        CommitWhen::AutoAsync if one.was_given => {
            return Some(Excuse::new(
                "enable.auto.commit=true",
                "Auto-commit commits what the poll before returned; a record that another task has not finished by then is skipped when the member dies.",
            ));
        }
        CommitWhen::BeforeProcessing
        | CommitWhen::AutoAsync
        | CommitWhen::AfterProcessing
        | CommitWhen::Auto
        | CommitWhen::InTransaction
        | CommitWhen::Never => {}
    }
    run.given_up(&one.partition, one.offset).or_else(|| {
        // The position itself was deleted, and the group went on at the end.
        let deleted = jump?.from? < run.partition(&one.partition)?.log_start;
        (deleted && table.config.auto_offset_reset == OffsetReset::Latest).then(|| {
            Excuse::new(
                table.offset_reset(),
                "Retention had deleted the position of the group: with latest it goes on at the end of the log and not at its start.",
            )
        })
    })
}

/// The first time that a position was set behind the record, from before it or from nowhere.
fn jump_over<'a>(run: &FinishedRun<'a>, one: &Unprocessed) -> Option<&'a PositionReset> {
    let lives = run.history.members.iter().filter(|life| life.group == one.group);
    let jumps = lives.flat_map(|life| {
        let here = move |reset: &&PositionReset| life.partition(reset.partition) == Some(&one.partition);
        life.resets.iter().filter(here)
    });
    let over =
        |jump: &&PositionReset| jump.to > one.offset && jump.from.is_none_or(|from| from <= one.offset);
    jumps.filter(over).min_by_key(|jump| jump.at)
}

/// Whether a member may have begun at the end of the log, because nothing was committed, or is any more.
fn began_at_the_end(run: &FinishedRun<'_>, one: &Unprocessed, jump: &PositionReset) -> Option<Excuse> {
    let commits = run.view.groups.get(&one.group).map_or(&[][..], |view| view.commits.as_slice());
    let before = commits.get(..commits.partition_point(|commit| commit.at < jump.at))?;
    // Auto-commit may commit the new position before the application sees it.
    let earlier = |commit: &&AcceptedCommit| commit.partition == one.partition && commit.offset < jump.to;
    let last = before.iter().rev().find(earlier);
    let Some(last) = last else {
        return Some(Excuse::new(
            table_of(run, &one.group)?.offset_reset(),
            "A group without a committed offset begins at the end of the log: what was written before it first committed is not read.",
        ));
    };
    let stored = Stored { group: one.group.clone(), since: last.at };
    let gone = expired_while_empty(run, &one.group, &one.partition, jump.at)
        .or_else(|| lost_what_it_stored(run, &stored, Some(jump.at)))?;
    // That the offset is gone is one half of it: with earliest the group would have read the record again.
    let reset = table_of(run, &one.group)?.offset_reset();
    Some(Excuse::new(
        format!("{}, {reset}", gone.setting),
        format!(
            "{} Without a committed offset the group went on at the end of the log, because auto.offset.reset is latest.",
            gone.sentence
        ),
    ))
}

/// Whether an acknowledged commit may be gone.
pub(in crate::checker) fn lost_commit(run: &FinishedRun<'_>, lost: &LostCommit) -> Option<Excuse> {
    let until = lost.at.unwrap_or(Instant::from_nanos(u64::MAX));
    let stored = Stored { group: lost.group.clone(), since: taken(run, lost) };
    expired_while_empty(run, &lost.group, &lost.partition, until)
        .or_else(|| lost_what_it_stored(run, &stored, lost.at))
}

/// Whether the log in which coordinators keep the group may have lost what was written at that time, before `until`.
pub(in crate::checker) fn lost_what_it_stored(
    run: &FinishedRun<'_>,
    stored: &Stored,
    until: Option<Instant>,
) -> Option<Excuse> {
    let (from, until) = (stored.since, until.unwrap_or(Instant::from_nanos(u64::MAX)));
    group_elected_uncleanly(run, &stored.group, from, until)
        .or_else(|| offsets_topic_lost_power(run, from, until))
        .or_else(|| last_coordinator_lost_power(run, &stored.group, from, until))
        .or_else(|| {
            let home = run.view.groups.get(&stored.group)?.home?;
            run.coordinator_lost_files(&TopicPartition::new(TopicName::CONSUMER_OFFSETS, home.0), from, until)
        })
}

/// Whether a coordinator may have lost how a transaction of the group ended: then nobody ends it, its offsets stay undecided, and no
/// member is told where to begin. So members own partitions all the time and are given nothing.
pub(in crate::checker) fn waits_for_a_lost_end(
    run: &FinishedRun<'_>,
    group: &str,
    (from, until): (Instant, Instant),
) -> Option<Excuse> {
    let table = table_of(run, group)?;
    if table.group.as_ref()?.commit != CommitWhen::InTransaction {
        return None;
    }
    let lives = || run.history.members.iter().filter(|life| life.group == group);
    let within = |at: Instant| from < at && at < until;
    let owns = lives()
        .flat_map(|life| &life.ownerships)
        .any(|one| one.from < until && one.until.is_none_or(|ended| ended > from));
    let is_given = lives().any(|life| {
        life.deliveries.iter().any(|one| within(one.at)) || life.resets.iter().any(|one| within(one.at))
    });
    if !owns || is_given {
        return None;
    }
    let home = run.view.groups.get(group).and_then(|group| group.home);
    let writes =
        |one: &&Transaction| run.producer(one.producer).is_some_and(|writer| writer.name == table.name);
    let logs = run.plan.cluster.config.transaction.state_log_num_partitions;
    let own = run.history.transactions.iter().filter(writes);
    let of_its: BTreeSet<PartitionIndex> = own.map(|one| partition_of_group(&one.id, logs)).collect();
    let holds_its_state = |partition: &TopicPartition| match partition.topic.as_str() {
        TopicName::CONSUMER_OFFSETS => Some(partition.partition) == home,
        TopicName::TRANSACTION_STATE => of_its.contains(&partition.partition),
        _ => false,
    };
    let gambles = run.view.internal_gambles.iter().filter(|gamble| gamble.at <= until);
    let mut unclean_ones = gambles.filter(|gamble| gamble.why == ElectionReason::Unclean);
    unclean_ones.any(|gamble| holds_its_state(&gamble.partition)).then(unclean)
}

/// Whether a lower commit is one that its member had sent before, and had sent again or given up since: the first request
/// lay with a broker that hung, and the member went on over another connection. Kafka keeps the order of requests within
/// a connection only. What was answered within `retry.backoff.ms` was sent once.
pub(in crate::checker) fn came_late(
    run: &FinishedRun<'_>,
    higher: &Stored,
    lower: &Violation,
) -> Option<Excuse> {
    let config = &table_of(run, &higher.group)?.config;
    let lives = run.history.members.iter().filter(|life| life.group == higher.group);
    let mut commits = lives.flat_map(|life| {
        let here = |commit: &&Commit| life.partition(commit.partition) == lower.partition.as_ref();
        life.commits.iter().filter(here)
    });
    let sent_again = |commit: &Commit| {
        let answered = commit.answered.filter(|_| commit.outcome == CommitOutcome::Acknowledged);
        answered.is_none_or(|answered| answered.since(commit.sent) >= config.retry_backoff)
    };
    let late = commits.any(|commit| {
        Some(commit.offset) == lower.offset && commit.sent < higher.since && sent_again(commit)
    });
    late.then(|| {
        Excuse::new(
            format!("request.timeout.ms={}", config.request_timeout.as_millis()),
            "The member had gone on over another connection when the coordinator came to this request: Kafka keeps the order of requests within one connection only.",
        )
    })
}

/// When the coordinator took the commit: from then on a fault can take it away. The member may hear of it much later.
fn taken(run: &FinishedRun<'_>, lost: &LostCommit) -> Instant {
    let view = run.view.groups.get(&lost.group);
    let mut commits = view.into_iter().flat_map(|view| view.commits.iter().rev());
    let this = commits.find(|commit| {
        commit.partition == lost.partition
            && commit.offset == lost.committed
            && commit.at <= lost.acknowledged
    });
    this.map_or(lost.acknowledged, |commit| commit.at)
}

fn table_of<'a>(run: &FinishedRun<'a>, group: &str) -> Option<&'a ConsumerPlan> {
    let mut tables = run.plan.consumers.iter();
    tables.find(|table| table.group.as_ref().is_some_and(|own| own.id == group))
}

/// Whether the offset was dropped as KIP-211 allows it: the group had no member then, and a classic group had had none
/// for the whole retention. Groups of KIP-848 go by the age of the commit once nobody reads the topic.
fn expired_while_empty(
    run: &FinishedRun<'_>,
    group: &str,
    partition: &TopicPartition,
    until: Instant,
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
    let mut expirations = view.expirations.iter().filter(|expired| expired.at <= until);
    let allowed = expirations.any(|expired| {
        expired.members == 0
            && expired.partitions.contains(partition)
            && empty_for(expired.at).is_none_or(|time| time >= retention)
    });
    allowed.then(|| {
        Excuse::new(
            "offsets.retention.minutes",
            "The offsets of a group that has been empty for so long are dropped (KIP-211).",
        )
    })
}

/// The leaders that the partition with the group's commits got though they may have lacked some.
fn gambles<'a>(
    run: &FinishedRun<'a>,
    group: &str,
    from: Instant,
    until: Instant,
) -> impl Iterator<Item = &'a Gamble> {
    let view = run.view;
    let home = view.groups.get(group).and_then(|group| group.home);
    let here = move |gamble: &&Gamble| Some(gamble.partition.partition) == home;
    view.internal_gambles.iter().filter(here).filter(move |gamble| from <= gamble.at && gamble.at <= until)
}

fn group_elected_uncleanly(
    run: &FinishedRun<'_>,
    group: &str,
    from: Instant,
    until: Instant,
) -> Option<Excuse> {
    let mut gambles = gambles(run, group, from, until);
    gambles.any(|gamble| gamble.why == ElectionReason::Unclean).then(unclean)
}

/// As many brokers lost their power as may take with them what a coordinator has stored, a commit for example. Which of them held it is not looked up: any of
/// them may have been the ones in sync.
pub(super) fn offsets_topic_lost_power(
    run: &FinishedRun<'_>,
    from: Instant,
    until: Instant,
) -> Option<Excuse> {
    let min = copies_needed(run)?;
    let dark = brokers_struck(run, from, until, |what| *what == What::PowerLost);
    if dark.len() >= min && dark.len() >= usize::from(run.plan.cluster.brokers) {
        return Some(Excuse::new(
            "log.flush.interval.messages (default)",
            "Every broker lost its power before what a coordinator had stored was on a disk: Kafka does not wait for the disk.",
        ));
    }
    (dark.len() >= min).then(|| {
        Excuse::new(
            kept_on(run, min),
            "As many brokers as a commit needs lost their power before it was on their disks: Kafka does not wait for the disk.",
        )
    })
}

/// As many brokers as a commit needs stopped uncleanly, so that the controller trusted none of them, and the last known
/// leader, which it took then, had lost its copy with its power (KIP-966).
fn last_coordinator_lost_power(
    run: &FinishedRun<'_>,
    group: &str,
    from: Instant,
    until: Instant,
) -> Option<Excuse> {
    let min = copies_needed(run)?;
    let mut gambles = gambles(run, group, from, until);
    let lost = gambles.any(|gamble| {
        let dark = brokers_struck(run, from, gamble.at, |what| *what == What::PowerLost);
        let stopped =
            brokers_struck(run, from, gamble.at, |what| matches!(what, What::Crashed | What::PowerLost));
        dark.contains(&gamble.leader) && stopped.len() >= min
    });
    lost.then(|| {
        Excuse::new(
            kept_on(run, min),
            "As many brokers as a commit needs stopped uncleanly: Kafka trusts none of them then and takes the last known leader of the group's log (KIP-966), which had lost the commit with its power.",
        )
    })
}

/// On how many brokers a commit is before it is acknowledged; `None` if it is on their disks then.
fn copies_needed(run: &FinishedRun<'_>) -> Option<usize> {
    let config = &run.plan.cluster.config.topic_defaults;
    (config.log.flush_messages != 1).then_some(config.min_insync_replicas.min(copies(run)))
}

/// How many copies of the commits there are.
fn copies(run: &FinishedRun<'_>) -> usize {
    usize::try_from(run.plan.cluster.config.group.offsets_topic_replication_factor).unwrap_or(usize::MAX)
}

/// The setting that keeps commits on so few brokers.
fn kept_on(run: &FinishedRun<'_>, needed: usize) -> String {
    match copies(run) {
        copies if copies == needed && copies < usize::from(run.plan.cluster.brokers) => {
            format!("offsets.topic.replication.factor={copies}")
        }
        _ => format!("min.insync.replicas={needed}"),
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::event::{ElectionReason, Event};
    use tribunal_engine::id::TopicPartition;
    use tribunal_engine::message::Acks;
    use tribunal_engine::offset::Offset;

    use crate::checker::group::sample::GroupSample;
    use crate::evidence::view::What;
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
    fn an_unclean_election_of_the_groups_partition_may_take_a_commit() {
        let verdict = lost(2, |sample| sample.gambles_on_coordinator(59, 2, ElectionReason::Unclean));
        assert_eq!(allowed_by(&verdict), "unclean.leader.election.enable=true");
    }

    /// What is said of the first violation of a guarantee in this run.
    fn judged(sample: &GroupSample, guarantee: Guarantee) -> Verdict {
        let run = sample.sample.outcome();
        judge(&sample.sample.plan, &run, run.finding(guarantee).expect("every guarantee has a finding"))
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
}
