//! `no-skipped-records`: a consumer that reads on from its position gets every record in between.
//!
//! Source: Jepsen's `poll-skip` and `int-poll-skip`. Two consecutive reads of one reader in one partition jump over an
//! offset that the final read holds. A member of a group is a reader of its own for as long as it owns a partition
//! without a break (`kafka.md` 1.7): where it begins is another guarantee's business.
//!
//! Why not stricter: offsets need not be dense, so a jump counts only if a record is known to lie in between. A
//! position that was set anew (`auto.offset.reset`) may jump, but what retention took from a reader counts.
//! A member may jump, too, that does not know yet that another one has its
//! partition: after an aborted transaction it goes on where its group is. Reading starts where the reader first reads: what
//! lies below was never asked for. Going back is not skipping. Records above the last read are merely late.
//! What was aborted when a reader passed it was not skipped, even if the marker is lost later.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;

use super::found::Found;
use super::trail::was_cleaned_up;
use super::{AllowedBy, Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::history::{Delivery, History, MemberLife, Read, Reader, RecordId, TransactionEnd};
use crate::evidence::view::holds;

/// The checker.
#[derive(Debug, Default)]
pub struct NoSkippedRecords;

impl Checker for NoSkippedRecords {
    fn guarantee(&self) -> Guarantee {
        Guarantee::NoSkippedRecords
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        let views = [OnceCell::new(), OnceCell::new()];
        let mut checked = 0;
        let mut found = Found::default();
        for (walk, steps) in
            run.history.readers.iter().map(of_reader).chain(run.history.members.iter().map(of_member))
        {
            let is_committed = reads_committed(run, walk.name);
            let mut last: BTreeMap<(u32, u32), Step> = BTreeMap::new();
            for step in steps {
                let Some(before) = last.insert((step.stretch, step.partition), step) else { continue };
                let (before, step) = (&before, &step);
                checked += 1;
                let Some(partition) = walk.partitions.get(step.partition as usize) else { continue };
                if step.offset == before.offset.next() {
                    continue;
                }
                let held = views[usize::from(is_committed)].get_or_init(|| held(run.history, is_committed));
                let records = held.get(partition).map_or(&[][..], Vec::as_slice);
                // What took the place of something that was lost was not there then.
                let was_there =
                    |record: &RecordId| run.history.send(*record).is_none_or(|send| send.invoked <= step.at);
                let mut skipped = between(records, before.offset, step.offset).to_vec();
                skipped.retain(|(_, record)| record.as_ref().is_none_or(was_there));
                if !skipped.is_empty()
                    && !walk.was_reset(before, step)
                    && !walk.group_went_on(run, partition, before, step)
                {
                    let skipped = skipped.into_iter().filter(|held| !came_later(run, partition, step, *held));
                    let was_aborted = |(offset, record): &Held| {
                        record.is_some_and(|record| run.was_aborted_at(record, partition, *offset, step.at))
                    };
                    let skipped = skipped.filter(|held| !(is_committed && was_aborted(held)));
                    let skipped: Vec<Offset> = skipped.map(|(offset, _)| offset).collect();
                    if !skipped.is_empty() {
                        found.add(|| violation(walk.name, partition, before, step, &skipped));
                    }
                } else if walk.was_reset(before, step)
                    && !walk.group_went_on(run, partition, before, step)
                    && let Some((first, _)) =
                        deleted(run, partition, before.offset.next()..step.offset, is_committed)
                {
                    let text = format!(
                        "consumer {} jumped from offset {} to {} of {partition}: records in between had been deleted",
                        walk.name, before.offset, step.offset
                    );
                    found.add(|| Violation {
                        text,
                        ..violation(walk.name, partition, before, step, &[first])
                    });
                }
            }
        }
        found.finding_of_load(run, self.guarantee(), checked, "pairs of consecutive reads")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let (partition, offset) = violation.partition.as_ref().zip(violation.offset)?;
        let by_retention =
            deleted(run, partition, offset..offset.next(), false).map(|(_, allowed_by)| allowed_by.into());
        by_retention.or_else(|| {
            run.follows(
                &Subject::new(Reach::Present, violation.at?).at(partition, offset..=offset).read_at_the_end(),
            )
        })
    }

    fn nothing_seen(&self, run: &FinishedRun<'_>) -> String {
        match run.history.readers.is_empty() && run.history.members.is_empty() {
            true => "no consumer ran during the load".to_owned(),
            false => "no consumer read two records of one partition".to_owned(),
        }
    }
}

/// Whether a record of the final read was not in the log from which a reader got `step`: that had another there, or a gap.
fn came_later(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    step: &Step,
    (offset, record): Held,
) -> bool {
    let send = record.and_then(|record| run.history.send(record));
    was_another(run, partition, step, offset) == Some(true)
        || send.is_some_and(|send| was_cleaned_up(run, send, partition, offset, step.at))
}

/// Whether the log from which a reader got `step` had another batch at `offset` than the log has at the end.
fn was_another(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    step: &Step,
    offset: Offset,
) -> Option<bool> {
    let state = run.partition(partition)?;
    let written = state.appends.iter().find(|append| holds(&append.batch, step.offset, Some(step.epoch)))?;
    let then = state.held(written.broker, offset, written.at)?;
    Some(then.batch.epoch != state.legitimate_leader()?.1.batch_at(offset)?.epoch)
}

/// A record among these that retention took, and the setting. Who reads committed records only has not missed any other.
fn deleted(
    run: &FinishedRun<'_>,
    partition: &TopicPartition,
    offsets: Range<Offset>,
    read_committed: bool,
) -> Option<(Offset, AllowedBy)> {
    run.partition(partition).filter(|state| offsets.start < state.log_start)?;
    run.acknowledged_within(partition, offsets).into_iter().find_map(|(offset, send)| {
        let counts =
            || run.transaction_of(send.record).is_none_or(|(_, one)| one.end == TransactionEnd::Committed);
        Some((offset, (!read_committed || counts()).then(|| run.retention(partition, offset, send))??))
    })
}

/// One record given to somebody who reads on.
#[derive(Clone, Copy)]
struct Step {
    at: Instant,
    partition: u32,
    /// Which uninterrupted stretch of reading it belongs to.
    stretch: u32,
    offset: Offset,
    epoch: LeaderEpoch,
}

/// Everything one client was given, in order.
type Steps<'a> = Box<dyn Iterator<Item = Step> + 'a>;

/// The client.
struct Walk<'a> {
    name: &'a str,
    partitions: &'a [TopicPartition],
    /// In which partitions its position was set anew, and when.
    resets: BTreeSet<(u32, Instant)>,
    /// The group of a member, and the ids that the member had.
    group: Option<(&'a str, BTreeSet<&'a str>)>,
}

impl Walk<'_> {
    /// Whether another member had committed exactly where this one goes on.
    fn group_went_on(
        &self,
        run: &FinishedRun<'_>,
        partition: &TopicPartition,
        before: &Step,
        step: &Step,
    ) -> bool {
        let Some((group, ids)) = &self.group else { return false };
        let mut commits = run.group(group).into_iter().flat_map(|group| group.commits_accepted(partition));
        commits.any(|commit| {
            commit.at <= step.at
                && before.offset < commit.offset
                && commit.offset <= step.offset
                && !ids.contains(&*commit.member)
        })
    }

    fn was_reset(&self, before: &Step, step: &Step) -> bool {
        let next = self.resets.range((step.partition, before.at)..).next();
        next.is_some_and(|next| *next <= (step.partition, step.at))
    }
}

fn of_reader(reader: &Reader) -> (Walk<'_>, Steps<'_>) {
    let step = |read: &Read| Step {
        at: read.at,
        partition: read.partition,
        stretch: 0,
        offset: read.offset,
        epoch: read.leader_epoch,
    };
    let walk = Walk {
        name: &reader.name,
        partitions: &reader.partitions,
        resets: reader.resets.iter().map(|reset| (reset.partition, reset.at)).collect(),
        group: None,
    };
    (walk, Box::new(reader.reads.iter().map(step)))
}

fn of_member(life: &MemberLife) -> (Walk<'_>, Steps<'_>) {
    let step = |delivery: &Delivery| Step {
        at: delivery.at,
        partition: delivery.partition,
        stretch: delivery.ownership,
        offset: delivery.offset,
        epoch: delivery.leader_epoch,
    };
    let walk = Walk {
        name: &life.name,
        partitions: &life.partitions,
        resets: life.resets.iter().map(|reset| (reset.partition, reset.at)).collect(),
        group: Some((&life.group, life.ownerships.iter().map(|one| one.member.as_str()).collect())),
    };
    (walk, Box::new(life.deliveries.iter().map(step)))
}

/// Whether a reader, or a member of a group, gets committed records only.
fn reads_committed(run: &FinishedRun<'_>, name: &str) -> bool {
    let mut tables = run.plan.consumers.iter().filter(|table| table.config.read_committed);
    tables.any(|table| table.hosts().iter().any(|host| host == name))
}

/// A record of the final read, and where it lies.
type Held = (Offset, Option<RecordId>);

/// Those of each partition, ascending; committed ones only if a reader gets no others.
fn held(history: &History, read_committed: bool) -> BTreeMap<&TopicPartition, Vec<Held>> {
    let found_in = history.found_in(read_committed);
    let records = |partition: &TopicPartition| {
        let mut records = found_in(partition);
        records.sort_unstable();
        records
    };
    history.final_reads.keys().map(|partition| (partition, records(partition))).collect()
}

/// The records that lie strictly between the two.
fn between(records: &[Held], after: Offset, before: Offset) -> &[Held] {
    let from = records.partition_point(|(offset, _)| *offset <= after);
    let to = records.partition_point(|(offset, _)| *offset < before);
    records.get(from..to).unwrap_or_default()
}

fn violation(
    reader: &str,
    partition: &TopicPartition,
    before: &Step,
    step: &Step,
    skipped: &[Offset],
) -> Violation {
    let text = format!(
        "consumer {reader} jumped from offset {} to {} of {partition} and skipped {} records that are in the log",
        before.offset,
        step.offset,
        skipped.len()
    );
    Violation {
        at: Some(step.at),
        partition: Some(partition.clone()),
        offset: skipped.first().copied(),
        ..Violation::saying(text)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::event::Event;
    use tribunal_engine::id::ProducerId;
    use tribunal_engine::message::Acks;

    use super::*;
    use crate::checker::group::sample::GroupSample;
    use crate::checker::sample::Sample;
    use crate::checker::transaction::sample::TransactionSample;
    use crate::evidence::history::{Reset, TransactionEnd};

    const LOG: &[(i64, u32, u64)] = &[(0, 0, 0), (1, 0, 1), (2, 0, 2), (5, 0, 3)];

    fn reading(reads: &[(i64, u32, u64)]) -> Sample {
        let mut sample = Sample::new();
        sample.reader("audit", reads);
        sample.log_is(LOG);
        sample
    }

    #[test]
    fn a_reader_that_gets_everything_is_held() {
        let finding = reading(LOG).finish(NoSkippedRecords);
        assert_eq!((finding.checked, finding.violated()), (3, 0));
    }

    #[test]
    fn a_jump_over_a_record_is_found() {
        let finding = reading(&[(0, 0, 0), (2, 0, 2)]).finish(NoSkippedRecords);
        assert_eq!((finding.violated(), finding.violations[0].offset), (1, Some(Offset(1))));
    }

    #[test]
    fn a_record_that_was_written_later_was_not_skipped() {
        let mut sample = reading(&[(0, 0, 0), (2, 0, 2)]);
        let producer = sample.producer(Acks::All);
        for offset in 0..3 {
            sample.acked(producer, offset);
        }
        sample.history.sends[0][1].invoked = Instant::from_nanos(60_000_000_000);
        assert_eq!(sample.finish(NoSkippedRecords).violated(), 0);
    }

    #[test]
    fn a_record_may_have_made_way_for_its_own_retry() {
        let violated = |acknowledged_at: i64| {
            let mut sample = reading(&[(0, 0, 0), (2, 0, 2)]);
            let producer = sample.producer(Acks::All);
            sample.acked(producer, 0);
            sample.acked(producer, acknowledged_at);
            let send = &mut sample.history.sends[0][1];
            (send.invoked, send.key) = (Instant::START, Some(7));
            sample.compacts(1, 4);
            sample.finish(NoSkippedRecords).violated()
        };
        assert_eq!(violated(3), 0);
        assert_eq!(violated(1), 1, "it was sent once");
        assert_eq!(violated(9), 1, "compaction had not seen the retry");
    }

    #[test]
    fn a_jump_over_a_gap_is_legal() {
        assert_eq!(reading(&[(2, 0, 2), (5, 0, 3)]).finish(NoSkippedRecords).violated(), 0);
    }

    #[test]
    fn what_lies_below_the_first_read_was_never_asked_for() {
        assert_eq!(reading(&[(2, 0, 2)]).finish(NoSkippedRecords).violated(), 0);
    }

    #[test]
    fn going_back_and_reading_again_is_no_skip() {
        let reads = [(0, 0, 0), (1, 0, 1), (0, 0, 0), (1, 0, 1), (2, 0, 2)];
        assert_eq!(reading(&reads).finish(NoSkippedRecords).violated(), 0);
    }

    #[test]
    fn a_position_that_was_set_anew_may_jump() {
        let mut sample = reading(&[(0, 0, 0), (5, 0, 3)]);
        // The sample's reads are at 1 s, 2 s, ...
        let at = Instant::from_nanos(1_500_000_000);
        sample.history.readers[0].resets.push(Reset { at, partition: 0, from: Offset(1), to: Offset(5) });
        assert_eq!(sample.finish(NoSkippedRecords).violated(), 0);
    }

    #[test]
    fn a_reset_of_another_time_does_not_allow_a_jump() {
        let mut sample = reading(&[(0, 0, 0), (5, 0, 3)]);
        let at = Instant::from_nanos(3_500_000_000);
        sample.history.readers[0].resets.push(Reset { at, partition: 0, from: Offset(1), to: Offset(5) });
        assert_eq!(sample.finish(NoSkippedRecords).violated(), 1);
    }

    #[test]
    fn a_member_that_jumps_while_it_owns_a_partition_skips() {
        let mut sample = GroupSample::new();
        sample.log_of(0, 4);
        let life = sample.life("billing-0", "a");
        sample.owns(life, 0, 1, (10, None));
        sample.is_given(life, 0, 0..1);
        sample.is_given(life, 0, 2..3);
        assert_eq!(sample.finish(NoSkippedRecords).violated(), 1);
    }

    #[test]
    fn a_member_that_goes_on_where_another_one_has_committed_skips_nothing() {
        let violated = |by: &str, offset: i64| {
            let mut sample = GroupSample::new();
            sample.log_of(0, 4);
            let life = sample.life("billing-0", "a");
            sample.owns(life, 0, 1, (10, None));
            sample.committed(20, 0, offset, (by, 1, 1));
            sample.is_given(life, 0, 0..1);
            sample.is_given(life, 0, 2..3);
            sample.finish(NoSkippedRecords).violated()
        };
        assert_eq!((violated("b", 2), violated("a", 2), violated("b", 3)), (0, 1, 1));
    }

    #[test]
    fn a_member_that_gets_a_partition_back_starts_anew() {
        let mut sample = GroupSample::new();
        sample.log_of(0, 4);
        let life = sample.life("billing-0", "a");
        sample.owns(life, 0, 1, (10, Some(20)));
        sample.is_given(life, 0, 0..1);
        sample.owns(life, 0, 3, (30, None));
        sample.is_given(life, 0, 2..3);
        assert_eq!(sample.finish(NoSkippedRecords).violated(), 0);
    }

    #[test]
    fn what_was_aborted_when_a_reader_passed_it_was_not_skipped() {
        let violated = |markers: &[(i64, bool)], second: u64| {
            let mut run = TransactionSample::new();
            run.transaction(1, TransactionEnd::Committed);
            run.transaction(1, TransactionEnd::Unknown);
            run.another_producer();
            run.transaction(1, TransactionEnd::Committed);
            run.sample.log_is(&[(0, 0, 0), (1, 0, 1), (2, 1, 0)]);
            run.committed_are(&[0, 1, 2]);
            run.sample.reader("audit-0", &[(0, 0, 0), (2, 1, 0)]);
            while run.sample.tick() < Instant::from_nanos(second * 1_000_000_000) {}
            for (at, &(producer, committed)) in (3..).map(Offset).zip(markers) {
                let (partition, producer) = (run.sample.partition.clone(), ProducerId(producer));
                run.sample.event(1, Event::TransactionEnded { partition, producer, epoch: 1, committed, at });
            }
            run.sample.history.readers[0].reads[1].at = Instant::from_nanos(2_000_000_000);
            run.finish(NoSkippedRecords).violated()
        };
        assert_eq!(violated(&[(7, false)], 1), 0);
        assert_eq!(violated(&[(7, false)], 3), 1, "the abort came after the read");
        assert_eq!(violated(&[(8, false)], 1), 1, "it was another producer's");
        assert_eq!(violated(&[(7, true), (7, false)], 1), 1, "it ended the next transaction");
    }
}
