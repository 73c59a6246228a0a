//! `at-least-once-processing`: every record that the position of a group has passed was processed by one of its members.
//!
//! Source: `kafka.md` C6; Jepsen's `poll-skip` for groups, without its exemption for rebalances. The group has passed a
//! record (it committed or processed a later one, or `auto.offset.reset` set its position behind it), and no member has
//! processed it. Records that retention has deleted since count like those the final read finds; of a compacted partition those that
//! were still there when the group passed them, and the last of each key where the position of the group was set behind it.
//!
//! Why not stricter: what a member still works on when the run ends is not skipped. With `auto.offset.reset=latest` what lies
//! below the first position of the group was never asked for, unless it was written later, to a log that had become shorter. A group
//! whose first member died before it had a position began where the log ended then, and one that could not join before the load
//! where it ended when the load began. A member that has lost the partition to another
//! does not move the group by reading on.
//! Records that were lost from the log cannot be missed: losing them is another guarantee, and so is a group that never
//! gets to a record. Processing one twice is what at least once means.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::config::OffsetReset;
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_scenario::plan::Commit;
use tribunal_scenario::{Guarantee, Plan};

use super::super::found::Found;
use super::super::{Case, Checker, Finding, FinishedRun, Violation};
use super::Group;
use super::succession::Succession;
use crate::checker::Allowance;
use crate::evidence::history::{MemberLife, Progress, RecordId, Send};

/// The checker.
#[derive(Debug, Default)]
pub struct AtLeastOnceProcessing;

/// A record that a group passed and nobody processed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unprocessed {
    /// The group.
    pub group: String,
    /// The partition.
    pub partition: TopicPartition,
    /// Its offset.
    pub offset: Offset,
    /// What it is.
    pub record: Option<RecordId>,
    /// Whether a member had it and did not finish.
    pub was_given: bool,
    /// When the group went past it.
    pub passed: Option<Instant>,
}

impl Checker for AtLeastOnceProcessing {
    fn guarantee(&self) -> Guarantee {
        Guarantee::AtLeastOnceProcessing
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let (checked, missed) = unprocessed(run);
        let mut found = Found::default();
        for one in &missed {
            found.add(|| violation(one));
        }
        let is_read =
            |name: &TopicPartition| run.groups().iter().any(|group| group.table.topics.contains(&name.topic));
        found
            .finding_of_load(run, self.guarantee(), checked, "records that consumer groups moved past")
            .undecided_if(run.history.why_unread(is_read))
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let Case::Unprocessed(one) = &violation.case else { return None };
        super::unprocessed::allowance(run, one, Instant::START)
    }

    fn unpromised(&self, plan: &Plan) -> Option<Cause> {
        let groups = || plan.consumers.iter().filter_map(|table| Some((table, table.group.as_ref()?)));
        let commits = |when: Commit| groups().any(|(_, group)| group.commit == when);
        let compacted = |topic: &TopicName| {
            plan.topics.iter().any(|one| one.name == *topic && one.config.log.cleanup.compact)
        };
        if commits(Commit::BeforeProcessing) {
            Some(Cause::setting("commit", "before-processing"))
        } else if commits(Commit::AutoAsync) {
            Some(Cause::setting("commit", "auto-async"))
        } else if let Some((table, _)) =
            groups().find(|(table, _)| table.config.auto_offset_reset == OffsetReset::Latest)
        {
            Some(Cause::setting("auto.offset.reset", table.offset_reset()))
        } else {
            // Of each key the last record: a group that is behind never sees the others.
            let compacted = groups().any(|(table, _)| table.topics.iter().any(compacted));
            compacted.then(|| Cause::setting("cleanup.policy", "compact"))
        }
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        if run.history.final_reads.values().all(Vec::is_empty) {
            return run.unread();
        }
        let mut deliveries = run.history.members.iter().flat_map(|life| &life.deliveries);
        match deliveries.any(|one| one.processed.is_some()) {
            true => {
                "none of the records that a group had moved past were left in the log at the end".to_owned()
            }
            false => "no group processed or committed anything".to_owned(),
        }
    }
}

/// How many records groups have passed, and those that nobody processed, by group, partition and offset.
fn unprocessed(run: &FinishedRun<'_>) -> (u64, Vec<Unprocessed>) {
    let history = run.history;
    let uncommitted = history.uncommitted();
    let mut checked = 0;
    let mut missed = Vec::new();
    for group in run.groups() {
        let found_in = history.found_in(group.table.config.read_committed);
        for partition in &group.partitions {
            let log = found_in(partition);
            let passed = Passed::of(group, partition);
            let is_passed = |(offset, record): &&(Offset, Option<RecordId>)| {
                *offset < passed.end && passed.asks_for(run, (partition, *offset), *record)
            };
            let reached = LazyCell::new(|| progress(group, partition));
            let mut deleted = match history.compacted.contains(partition) {
                true => {
                    let mut gone =
                        run.compacted_behind(partition, &reached, |one| !passed.processed.contains(one));
                    gone.extend(last_of_keys_jumped_over(run, group, partition));
                    gone.into_iter().collect()
                }
                false => deleted(run, partition),
            };
            if group.table.config.read_committed {
                deleted.retain(|(_, record)| record.is_none_or(|record| !uncommitted.contains_key(&record)));
            }
            for (offset, record) in deleted.iter().chain(&log).filter(is_passed) {
                checked += 1;
                let key = (*offset, *record);
                if !passed.processed.contains(&key) && !passed.in_work.contains(&key) {
                    missed.push(Unprocessed {
                        group: group.id.to_owned(),
                        partition: partition.clone(),
                        offset: *offset,
                        record: *record,
                        was_given: passed.given.contains(&(*offset, *record)),
                        passed: reached.passed(*offset),
                    });
                }
            }
        }
    }
    (checked, missed)
}

/// Acknowledged records that lay before the start of the log at the end: retention took them, unless they had been lost
/// before. In a compacted partition a record that is not there has made way for a later one. A record that may have been a deposed
/// leader's is left out: what retention took at its offset may be the successor's.
pub(in crate::checker) fn deleted(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
) -> Vec<(Offset, Option<RecordId>)> {
    if run.history.compacted.contains(partition) {
        return Vec::new();
    }
    let mut all = deleted_of(run, partition, |_, _| true);
    // With acks=0 only consumers know the offset.
    let is_untold =
        |record: RecordId| matches!(run.history.send(record).and_then(Send::acknowledged), Some((_, None)));
    let seen = run.removed(partition).iter().filter(|(record, _)| is_untold(*record));
    all.extend(seen.map(|(record, offset)| (*offset, Some(*record))));
    all.sort_unstable();
    all
}

/// What a group misses for certain of the deleted records of a compacted partition: its position was set behind them, and no later
/// record has their key.
fn last_of_keys_jumped_over(
    run: &FinishedRun<'_>,
    group: &Group<'_>,
    partition: &TopicPartition,
) -> Vec<(Offset, Option<RecordId>)> {
    let jumps = group.resets_of(partition).map(|(_, reset)| reset.from.unwrap_or(Offset::ZERO)..reset.to);
    let jumps: Vec<_> = jumps.filter(|jump| !jump.is_empty()).collect();
    if jumps.is_empty() {
        return Vec::new();
    }
    let mut last: BTreeMap<Option<u64>, Offset> = BTreeMap::new();
    for send in run.sends().acknowledged_by(partition) {
        if let Some((_, Some(offset))) = send.acknowledged() {
            last.entry(send.key).and_modify(|last| *last = offset.max(*last)).or_insert(offset);
        }
    }
    deleted_of(run, partition, |send, offset| {
        last.get(&send.key) == Some(&offset) && jumps.iter().any(|jump| jump.contains(&offset))
    })
}

fn deleted_of(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    is_wanted: impl Fn(&Send, Offset) -> bool,
) -> Vec<(Offset, Option<RecordId>)> {
    let history = run.history;
    let state = run.partition(partition);
    let Some(state) = state.filter(|state| state.log_start > Offset::ZERO) else { return Vec::new() };
    let there = history.final_reads.get(partition).and_then(|log| log.first());
    let start = there.map_or(state.log_start, |first| first.0.min(state.log_start));
    let mut before = run.acknowledged_within(partition, Offset::ZERO..start);
    before.retain(|&(offset, send)| {
        is_wanted(send, offset)
            && run.deletion_of(partition, offset, send).is_some()
            && !run.is_in_doubt(partition, offset, send)
    });
    let mut records: Vec<_> = before.into_iter().map(|(offset, send)| (offset, Some(send.record))).collect();
    records.sort_unstable();
    records
}

/// What a group did in one partition.
pub(in crate::checker) struct Passed {
    /// The first offset it asked for.
    start: Offset,
    /// When it first had a position.
    placed: Option<Instant>,
    /// The position it reached.
    end: Offset,
    given: BTreeSet<(Offset, Option<RecordId>)>,
    /// What members have that still run and own the partition.
    in_work: BTreeSet<(Offset, Option<RecordId>)>,
    processed: BTreeSet<(Offset, Option<RecordId>)>,
}

impl Passed {
    pub(in crate::checker) fn of(group: &Group<'_>, partition: &TopicPartition) -> Passed {
        let deliveries = || group.deliveries_of(partition).map(|(_, delivery)| delivery);
        let jumps = || group.resets_of(partition).map(|(_, reset)| (reset.at, reset.to));
        let (first, placed) = match group.table.config.auto_offset_reset {
            OffsetReset::Earliest => (Some(Offset::ZERO), None),
            // The group was there before the partition's first record.
            _ if group.knows_of(partition).is_some() => (Some(Offset::ZERO), None),
            OffsetReset::Latest | OffsetReset::None => {
                let began = kept_waiting(group).or_else(|| never_placed(group, partition));
                let positions = || jumps().chain(deliveries().map(|one| (one.at, one.offset))).chain(began);
                (positions().map(|(_, offset)| offset).min(), positions().map(|(at, _)| at).min())
            }
        };
        let in_work = group.deliveries_of(partition).filter(|(life, delivery)| {
            let owned = life.ownerships.get(delivery.ownership as usize);
            let is_kept = life.ended.is_none() && owned.is_some_and(|owned| owned.until.is_none());
            is_kept && delivery.processed.is_none()
        });
        let done = || deliveries().filter(|delivery| delivery.processed.is_some());
        let end = steps(group, partition).into_iter().map(|(_, to)| to).max().unwrap_or(Offset::ZERO);
        Passed {
            start: first.unwrap_or(end),
            placed,
            end,
            given: deliveries().map(|delivery| (delivery.offset, delivery.record)).collect(),
            in_work: in_work.map(|(_, delivery)| (delivery.offset, delivery.record)).collect(),
            processed: done().map(|delivery| (delivery.offset, delivery.record)).collect(),
        }
    }

    /// The records that its members were given.
    pub(in crate::checker) fn given(&self) -> &BTreeSet<(Offset, Option<RecordId>)> {
        &self.given
    }

    /// Whether a record was there for the group.
    pub(in crate::checker) fn asks_for(
        &self,
        run: &FinishedRun<'_>,
        place: (&TopicPartition, Offset),
        record: Option<RecordId>,
    ) -> bool {
        self.start <= place.1
            || self.placed.is_some_and(|placed| run.took_a_lost_place(place, record, placed))
    }
}

/// When a group came to which position: by what it finished, by what it committed, and by where it began anew.
fn steps(group: &Group<'_>, partition: &TopicPartition) -> Vec<(Instant, Offset)> {
    let owners = &Succession::of(group, partition);
    let given = group.deliveries_of(partition).filter(|(life, one)| !owners.has_lost(life, one.at));
    let done = given.filter_map(|(_, one)| Some((one.processed?, one.offset.next())));
    let commits = group.commits_accepted(partition).map(|one| (one.at, one.offset));
    done.chain(owners.resets(group, partition)).chain(commits).collect()
}

/// How far a group came.
fn progress(group: &Group<'_>, partition: &TopicPartition) -> Progress {
    let mut all = steps(group, partition);
    all.sort_unstable();
    Progress::of(all)
}

/// When the load began, and the start of the log, if members were running by then and no coordinator had let any of them in: all that was
/// written was there for the group.
fn kept_waiting(group: &Group<'_>) -> Option<(Instant, Offset)> {
    let load = group.load_began?;
    let has_joined = group.view.and_then(|view| view.arrivals.first()).is_some_and(|first| first.at <= load);
    (!has_joined && group.lives.iter().any(|life| life.began < load)).then_some((load, Offset::ZERO))
}

/// When a member got the partition that died before it knew where to begin, and where the log ended then: what was written until
/// another came was there for the group, too.
fn never_placed(group: &Group<'_>, partition: &TopicPartition) -> Option<(Instant, Offset)> {
    let ends = &group.cluster.partitions.get(partition)?.readable;
    let is_placed = |life: &MemberLife| {
        let given = group.deliveries_of(partition).map(|(to, _)| to);
        group.resets_of(partition).map(|(by, _)| by).chain(given).any(|other| std::ptr::eq(other, life))
    };
    let got = group.ownerships_of(partition).filter(|(life, _)| life.ended.is_some() && !is_placed(life));
    let at = got.map(|(_, owned)| owned.from).min()?;
    let known = ends.partition_point(|(since, _)| *since <= at);
    Some((at, known.checked_sub(1).and_then(|last| ends.get(last)).map_or(Offset::ZERO, |(_, end)| *end)))
}

fn violation(one: &Unprocessed) -> Violation {
    let how = if one.was_given {
        "was delivered to a member that did not finish processing it"
    } else {
        "was never delivered to a member"
    };
    let text = format!(
        "group {} moved past offset {} of {}, which no member processed: it {how}",
        one.group, one.offset, one.partition
    );
    Violation {
        at: one.passed,
        partition: Some(one.partition.clone()),
        offset: Some(one.offset),
        record: one.record,
        case: Case::Unprocessed(one.clone()),
        ..Violation::saying(text)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::event::Event;
    use tribunal_engine::message::Acks;

    use super::super::sample::GroupSample;
    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn a_group_that_processed_everything_is_held() {
        let mut sample = GroupSample::new();
        sample.log_of(0, 4);
        let life = sample.life("billing-0", "a");
        sample.processes(life, 0, 0..4);
        let finding = sample.finish(AtLeastOnceProcessing);
        assert_eq!((finding.checked, finding.violated()), (4, 0));
    }

    #[test]
    fn a_record_below_the_committed_offset_that_nobody_processed_is_found() {
        let mut sample = GroupSample::new();
        sample.log_of(0, 4);
        let life = sample.life("billing-0", "a");
        sample.processes(life, 0, 0..2);
        sample.is_given(life, 0, 2..3);
        sample.committed(50, 0, 3, ("a", 1, 1));
        let finding = sample.finish(AtLeastOnceProcessing);
        assert_eq!((finding.checked, finding.violated()), (3, 1));
        assert!(finding.violations[0].at.is_some(), "the commit went past it");
        assert!(finding.violations[0].text.contains("did not finish"), "{}", finding.violations[0].text);
    }

    #[test]
    fn a_record_that_was_skipped_is_found_though_nothing_was_committed() {
        let mut sample = GroupSample::new();
        sample.log_of(0, 4);
        let life = sample.life("billing-0", "a");
        sample.processes(life, 0, 0..1);
        sample.processes(life, 0, 2..4);
        let finding = sample.finish(AtLeastOnceProcessing);
        assert_eq!((finding.violated(), finding.violations[0].offset), (1, Some(Offset(1))));
    }

    #[test]
    fn what_a_deposed_leader_acknowledged_late_is_not_what_retention_took() {
        let mut sample = Sample::new();
        for (leader, epoch) in [(1, 0), (2, 1)] {
            let producer = sample.producer(Acks::Leader);
            sample.elect(leader, epoch, &[leader]);
            sample.append(leader, 0, 0, epoch, true);
            sample.acknowledge(leader, 0, epoch, Acks::Leader, &[leader]);
            sample.acked(producer, 0);
        }
        // One batch that is acknowledged twice leaves no doubt.
        sample.acknowledge(2, 0, 1, Acks::Leader, &[2]);
        let heard = Some(sample.tick());
        sample.history.sends.iter_mut().flatten().for_each(|send| send.completed = heard);
        sample.event(2, Event::LogStart { partition: sample.partition.clone(), log_start: Offset(1) });
        let second = RecordId { producer: 1, sequence: 0 };
        assert_eq!(deleted(&sample.finished(), &sample.partition), [(Offset(0), Some(second))]);
    }

    #[test]
    fn a_successor_may_process_what_its_predecessor_was_given() {
        let mut sample = GroupSample::new();
        sample.log_of(0, 3);
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.is_given(one, 0, 0..3);
        sample.processes(other, 0, 0..3);
        assert_eq!(sample.finish(AtLeastOnceProcessing).violated(), 0);
    }

    #[test]
    fn what_nobody_reached_yet_is_not_missed() {
        let mut sample = GroupSample::new();
        sample.log_of(0, 9);
        let life = sample.life("billing-0", "a");
        sample.processes(life, 0, 0..2);
        assert_eq!(sample.finish(AtLeastOnceProcessing).checked, 2);
    }

    #[test]
    fn latest_does_not_ask_for_what_was_there_before() {
        let mut sample = GroupSample::with(&[("\"earliest\"", "\"latest\"")]);
        sample.log_of(0, 4);
        let life = sample.life("billing-0", "a");
        sample.processes(life, 0, 2..4);
        let finding = sample.finish(AtLeastOnceProcessing);
        assert_eq!((finding.checked, finding.violated()), (2, 0));
    }

    #[test]
    fn a_member_that_has_lost_the_partition_does_not_move_the_group() {
        let violated = |taken_over: u64| {
            let mut sample = GroupSample::with(&[("\"earliest\"", "\"latest\"")]);
            sample.log_of(0, 9);
            let (old, new) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
            sample.owns(old, 0, 1, (5, None));
            sample.finds_no_commit(old, 0, 6, 0);
            sample.owns(new, 0, 2, (taken_over, None));
            sample.processes(new, 0, 0..2);
            sample.is_moved(old, 0, 30, (0, 7));
            sample.processes(old, 0, 7..9);
            sample.finish(AtLeastOnceProcessing).violated()
        };
        assert_eq!((violated(20), violated(35)), (0, 5));
    }

    #[test]
    fn a_later_owner_that_finds_no_commit_and_begins_at_the_end_has_passed_the_rest() {
        let mut sample = GroupSample::with(&[("\"earliest\"", "\"latest\"")]);
        sample.log_of(0, 9);
        let (one, other) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.finds_no_commit(one, 0, 10, 0);
        sample.processes(one, 0, 0..2);
        sample.finds_no_commit(other, 0, 50, 9);
        let finding = sample.finish(AtLeastOnceProcessing);
        assert_eq!((finding.checked, finding.violated()), (9, 7));
        let allowed_by = sample.sample.allows(&AtLeastOnceProcessing, &finding.violations[0]);
        assert_eq!(
            allowed_by.map(|allowed_by| allowed_by.listed()).as_deref(),
            Some("auto.offset.reset=latest")
        );
    }
}
