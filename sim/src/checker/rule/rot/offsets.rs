//! Rot in the offset of a batch. No checksum covers it, so brokers and clients take the batch for sound, at the wrong place.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use bytes::Bytes;
use tribunal_engine::event::{BatchId, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::batches;
use tribunal_engine::time::Instant;

use super::super::{Excuse, Got, ROT, Shifted, blame_disk};
use crate::checker::group::Stored;
use crate::checker::group::at_least_once_processing::Unprocessed;
use crate::checker::{FinishedRun, Violation};
use crate::evidence::history::{Delivery, Read, RecordId};
use crate::evidence::view::{Append, What};
use crate::scenario::plan::ConsumerPlan;

impl<'a> FinishedRun<'a> {
    /// Excuses that readers miss the record at an offset, or get another there: the offset of a leader's batch has rotted.
    pub(in crate::checker) fn misplaced(&self, wanted: &TopicPartition, offset: Offset) -> Option<Excuse> {
        self.shifted_in(wanted).any(|offsets| offsets.contains(&offset)).then(|| {
            blame_disk(ROT,
                "The base offset of a batch, which the CRC does not cover, was corrupted on disk. A consumer receives the batch's records at the wrong offsets, and drops records that then appear to be before its position.",
            )
        })
    }

    /// Excuses that the marker which was written at an offset does not end its transaction: a leader has it at another offset.
    pub(in crate::checker) fn moved_marker(&self, wanted: &TopicPartition, offset: Offset) -> Option<Excuse> {
        self.shifted_in(wanted).any(|batch| *batch.start() == offset).then(|| {
            blame_disk(ROT,
                "The offset of a transaction marker, which the CRC does not cover, was corrupted on disk. Consumers and replicas that miss the marker give the transaction the outcome of the producer's next one.",
            )
        })
    }

    /// What [`Self::shifted`] finds in all replicas of a partition.
    fn shifted_in(&self, wanted: &TopicPartition) -> impl Iterator<Item = &RangeInclusive<Offset>> {
        let all = self.known.shifted.get_or_init(|| {
            let logs = self.replica_logs.iter();
            logs.map(|((name, broker), log)| (name.clone(), self.shifted(name, *broker, log))).collect()
        });
        all.iter().filter(move |(name, _)| name == wanted).flat_map(|(_, shifted)| shifted)
    }

    /// The batches that a broker, which led with a rotten disk, has there at another offset than it wrote them at: from their
    /// true place to the end of the later of the two.
    fn shifted(&self, wanted: &TopicPartition, broker: NodeId, log: &Bytes) -> Shifted {
        let served = self.led_until(wanted, broker).is_some_and(|until| self.rotted(wanted, broker, until));
        let Some(state) = self.partition(wanted).filter(|_| served) else { return Vec::new() };
        let own = state.appends.iter().filter(|it| it.broker == broker);
        let own: BTreeSet<(u32, Offset)> = own.map(|it| (it.batch.crc, it.batch.base)).collect();
        let found: Vec<BatchId> = batches(log.clone()).flatten().map(|batch| batch.id()).collect();
        // Compaction gives a batch another checksum. Then only its neighbours tell where it belongs.
        let astray = found.windows(3).filter_map(|three| {
            let [before, it, after] = three else { return None };
            let is_between = before.last < it.base && it.last < after.base;
            (!is_between && before.last < after.base && before.last < state.compacted_before)
                .then(|| before.last.next()..=it.last.max(after.base.plus(-1)))
        });
        let shifted = found.iter().filter(|it| !own.contains(&(it.crc, it.base))).filter_map(|it| {
            let (crc, base) = *own.range((it.crc, Offset::ZERO)..).next()?;
            (crc == it.crc).then(|| base..=it.last.max(base.plus(it.last.since(it.base))))
        });
        shifted.chain(astray).collect()
    }

    /// When a broker was the leader of a partition for the last time.
    fn led_until(&self, wanted: &TopicPartition, broker: NodeId) -> Option<Instant> {
        let mut until = self.end;
        for happening in self.view.happenings.iter().rev() {
            if let What::Event(Event::LeaderElected { partition, leader, .. }) = &happening.what
                && partition == wanted
            {
                if *leader == Some(broker) {
                    return Some(until);
                }
                until = happening.at;
            }
        }
        None
    }

    /// Excuses what follows from a record that a client got at an offset where no leader has put it, after bits
    /// rotted in a log. `is_meant` says by offset and time which reads `within` count; the final read has no time.
    pub(in crate::checker) fn moved_by_rot(
        &self,
        violation: &Violation,
        within: RangeInclusive<Offset>,
        is_meant: impl Fn(Offset, Option<Instant>) -> bool,
    ) -> Option<Excuse> {
        let wanted = violation.partition.as_ref()?;
        let rot = |at| self.rot(&Violation { at, ..violation.clone() });
        rot(None)?;
        let mut all = self.got(wanted, within).iter().copied();
        let is_moved = all.any(|(offset, record, at)| {
            is_meant(offset, at) && self.is_moved(wanted, offset, record, at) && rot(at).is_some()
        });
        is_moved.then(handed_out_elsewhere)
    }

    /// Excuses the step back from a commit that rot had sent ahead: the last record below it that the group was given is not
    /// at its place. The log has no such position, so the member goes on where `auto.offset.reset` says.
    pub(in crate::checker) fn committed_behind_a_moved_record(
        &self,
        higher: &Stored,
        lower: &Violation,
    ) -> Option<Excuse> {
        let wanted = lower.partition.as_ref()?;
        let group = self.group(&higher.group)?;
        let then = group.commits_accepted(wanted).filter(|it| it.at == higher.since);
        let undone = lower.offset?..then.map(|it| it.offset).max()?;
        let given = group.deliveries_of(wanted).map(|(_, one)| one);
        let before = given.filter(|it| it.at <= higher.since && undone.contains(&it.offset));
        let last = before.max_by_key(|it| it.offset)?;
        self.moved_by_rot(lower, last.offset..=last.offset, |_, at| at == Some(last.at))
    }

    /// Excuses that a group has passed a record which nobody was given: it did so by processing another, which rot had moved behind it.
    pub(in crate::checker) fn passed_by_a_moved_record(&self, skipped: &Unprocessed) -> Option<Excuse> {
        let wanted = &skipped.partition;
        let commits = self.view.groups.get(&skipped.group).map_or(&[][..], |view| view.commits.as_slice());
        let is_the_step = |it: &Delivery, passed: Instant| {
            let then = commits.iter().skip(commits.partition_point(|commit| commit.at < passed));
            let mut then = then.take_while(|commit| commit.at == passed && it.at <= passed);
            it.processed == Some(passed)
                || then.any(|commit| commit.partition == *wanted && commit.offset == it.offset.next())
        };
        let has_leapt = |it: &&Delivery| {
            let own = it.record.and_then(|record| self.history.send(record)?.acknowledged()?.1);
            let is_the_step = skipped.passed.map(|passed| is_the_step(it, passed));
            skipped.offset < it.offset
                && match own {
                    Some(own) => own <= skipped.offset && is_the_step != Some(false),
                    None => is_the_step == Some(true),
                }
        };
        let moved = self.moved_for(&skipped.group, wanted);
        (!skipped.was_given && moved.iter().any(has_leapt)).then(handed_out_elsewhere)
    }

    /// What a group was given of a partition at an offset that had rotted on the disk of a leader.
    pub(in crate::checker) fn moved_for(&self, group: &str, wanted: &TopicPartition) -> &[&'a Delivery] {
        let all = self.known.moved.get_or_init(|| {
            let rotted = |name: &'a TopicPartition| {
                let by_leaders =
                    self.rot_in(name, ".log").filter(|rot| self.led_until(name, rot.node) >= Some(rot.at));
                Some((name, by_leaders.map(|rot| rot.at).min()?))
            };
            let rotted: BTreeMap<_, _> = self.view.partitions.keys().filter_map(rotted).collect();
            let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for life in self.history.members.iter().filter(|_| !rotted.is_empty()) {
                for it in &life.deliveries {
                    let Some(name) = life.partition(it.partition) else { continue };
                    if rotted.get(name).is_some_and(|since| *since <= it.at)
                        && self.is_moved(name, it.offset, it.record, Some(it.at))
                    {
                        all.entry((life.group.as_str(), name)).or_default().push(it);
                    }
                }
            }
            all
        });
        all.iter().find(|(key, _)| **key == (group, wanted)).map_or(&[], |(_, moved)| moved)
    }

    /// Excuses that a group went back to a record within a time: a member had followed a moved batch to a position that no log
    /// had, and went on where `auto.offset.reset` says.
    pub(in crate::checker) fn began_again_behind_a_moved_batch(
        &self,
        table: &ConsumerPlan,
        (wanted, offset): (&TopicPartition, Offset),
        time: &RangeInclusive<Instant>,
    ) -> Option<Excuse> {
        let (group, state) = (table.group.as_ref()?, self.partition(wanted)?);
        let resets = self.group(&group.id)?.resets_of(wanted).map(|(_, reset)| reset);
        let mut back = resets.filter(|reset| reset.to <= offset && time.contains(&reset.at));
        let was_sent_back = back.any(|reset| {
            let was_written = |last: Offset| {
                let mut reaching =
                    state.appends.iter().filter(|it| it.at <= reset.at && last <= it.batch.last);
                reaching.any(|it| self.followed(wanted, it.broker, it.at).is_none())
            };
            let mut ends = self.shifted_in(wanted).map(|batch| *batch.end());
            ends.any(|last| reset.from == Some(last.next()) && !was_written(last))
                && self.rot_in(wanted, ".log").any(|rot| rot.at <= reset.at)
        });
        was_sent_back.then(|| {
            blame_disk(ROT,
                "The base offset of a batch, which the CRC does not cover, was corrupted on disk. A member followed it past the end of the log, reset its position, and reprocessed old records.",
            )
        })
    }

    /// Excuses a moved record whose true offset no acknowledgement tells (acks=0): a reader leapt over a batch of a leader with a
    /// rotten log to a place one flipped bit away, and the record that it got there had been sent before that batch was written.
    pub(in crate::checker) fn leapt_to(&self, wanted: &TopicPartition, offset: Offset) -> Option<Excuse> {
        let state = self.partition(wanted)?;
        let is_moved = |before: &Read, read: &Read| {
            let send = read.record.and_then(|record| self.history.send(record));
            let send = send.filter(|send| send.acknowledged().is_none_or(|(_, own)| own.is_none()));
            let Some(send) = send else { return false };
            let mut passed = state
                .appends
                .iter()
                .filter(|it| before.offset < it.batch.base && it.batch.base < read.offset);
            passed.any(|it| {
                (it.batch.base.0 ^ read.offset.0).unsigned_abs().is_power_of_two()
                    && offset <= read.offset.plus(it.batch.last.since(it.batch.base))
                    && (send.invoked..=read.at).contains(&it.at)
                    && self.followed(wanted, it.broker, it.at).is_none()
                    && self.rotted(wanted, it.broker, read.at)
            })
        };
        let has_leapt = self.history.readers.iter().any(|reader| {
            let is_here = |it: &&Read| reader.partitions.get(it.partition as usize) == Some(wanted);
            let reads: Vec<&Read> = reader.reads.iter().filter(is_here).collect();
            reads.iter().zip(reads.iter().skip(1)).any(|(before, read)| {
                before.offset.next() < read.offset && read.offset <= offset && is_moved(before, read)
            })
        });
        has_leapt.then(handed_out_elsewhere)
    }

    /// What readers, members and the final read got at these offsets. There may be a violation for each record, so it is sorted once.
    fn got(&self, wanted: &TopicPartition, within: RangeInclusive<Offset>) -> &[Got] {
        let history = self.history;
        let all = self.known.got.get_or_init(|| {
            let mut all: BTreeMap<&TopicPartition, Vec<Got>> = BTreeMap::new();
            for (name, it) in history.given() {
                all.entry(name).or_default().push((it.offset, it.record, Some(it.at)));
            }
            for (name, log) in &history.final_reads {
                all.entry(name).or_default().extend(log.iter().map(|it| (it.0, it.1, None)));
            }
            for got in all.values_mut() {
                got.sort_unstable_by_key(|it| it.0);
            }
            all
        });
        let here = all.get(wanted).map_or(&[][..], Vec::as_slice);
        let (first, last) = within.into_inner();
        let (from, to) = (here.partition_point(|it| it.0 < first), here.partition_point(|it| it.0 <= last));
        here.get(from..to).unwrap_or_default()
    }

    /// Whether a record that was got at an offset belongs one flipped bit away, or no leader had written there.
    fn is_moved(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        record: Option<RecordId>,
        at: Option<Instant>,
    ) -> bool {
        let own = record.and_then(|record| {
            let acknowledged = self.history.send(record).and_then(|send| send.acknowledged()?.1);
            acknowledged.or_else(|| Some(self.sighting(partition, record)?.0))
        });
        let by_leader = |append: &Append| {
            at.is_none_or(|at| append.at <= at)
                && self.followed(partition, append.broker, append.at).is_none()
        };
        own.is_some_and(|own| own.0.abs_diff(offset.0).is_power_of_two())
            || self.partition(partition).is_some()
                && !self.appends_at(partition, offset, None).into_iter().any(by_leader)
    }
}

fn handed_out_elsewhere() -> Excuse {
    blame_disk(
        ROT,
        "The base offset of a batch, which the CRC does not cover, was corrupted on disk. Kafka serves the batch's records at the wrong offsets, and consumers continue from there.",
    )
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::message::Acks;
    use tribunal_engine::record::{BatchBuilder, Compression, RecordBatch};
    use tribunal_engine::time::Timestamp;

    use super::*;
    use crate::checker::group::at_least_once_processing::AtLeastOnceProcessing;
    use crate::checker::group::commits_never_regress::CommitsNeverRegress;
    use crate::checker::group::sample::GroupSample;
    use crate::checker::sample::Sample;
    use crate::scenario::Guarantee;

    /// Batches have the same checksum if they have the same `time`.
    fn batch(time: i64, base: i64) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(Timestamp(time), None, Some([7_u8; 5].as_slice()), &[]);
        let batch = RecordBatch::parse(builder.build()).expect("a sound batch");
        batch.with_position(Offset(base), LeaderEpoch(0)).to_bytes().to_vec()
    }

    /// The leader wrote 0 to 4. Bits rotted in its log, and it has the batch of offset 2 at `stored`.
    fn with_the_third_batch_at(stored: i64) -> GroupSample {
        let mut group = GroupSample::new();
        let run = &mut group.sample;
        run.elect(1, 0, &[1, 2]);
        for base in 0..5 {
            let batch = RecordBatch::parse(batch(base, base).into()).expect("a sound batch").id();
            run.event(1, Event::Appended { partition: run.partition.clone(), batch, as_leader: true });
        }
        run.rots(1, "orders-0/0.log");
        let log = (0..).zip([0, 1, stored, 3, 4]).flat_map(|(time, base)| batch(time, base)).collect();
        run.replica_logs.insert((run.partition.clone(), NodeId(1)), log);
        group
    }

    #[test]
    fn only_the_marker_whose_own_offset_has_rotted_counts_as_moved() {
        let is_moved = |stored: i64, marker: i64| {
            let run = with_the_third_batch_at(stored).sample;
            run.finished().moved_marker(&run.partition, Offset(marker)).is_some()
        };
        assert!(is_moved(0, 2) && is_moved(66, 2));
        assert!(!is_moved(2, 2), "it is at its place");
        assert!(!is_moved(66, 3), "another batch has moved past it");
    }

    #[test]
    fn a_group_may_begin_again_only_from_a_position_that_a_moved_batch_gave_it() {
        // Offset 1 is processed at 40 ms and at 60 ms.
        let is_excused = |stored: i64, when: u64, reset: (i64, i64)| {
            let mut group = with_the_third_batch_at(stored);
            let life = group.life("billing-0", "a");
            group.is_moved(life, 0, when, reset);
            let (run, time) =
                (&group.sample, Instant::from_nanos(40_000_000)..=Instant::from_nanos(60_000_000));
            let place = (&run.partition, Offset(1));
            run.finished().began_again_behind_a_moved_batch(&run.plan.consumers[0], place, &time).is_some()
        };
        assert!(is_excused(66, 50, (67, 0)));
        assert!(!is_excused(2, 50, (67, 0)), "every batch is at its place");
        assert!(!is_excused(66, 50, (40, 0)), "the batch does not lead there");
        assert!(!is_excused(3, 50, (4, 0)), "the log had that position");
        assert!(!is_excused(66, 50, (67, 2)), "it went on behind the record");
        assert!(!is_excused(66, 70, (67, 0)), "the second result came before");
    }

    #[test]
    fn a_compacted_batch_with_a_rotten_offset_hides_what_follows_and_what_made_way_for_that() {
        // The records at 0 and 3 are missed. The first has key 1.
        let verdict = |rotten: i32, second: i64, later_key: u64| {
            let mut sample = Sample::new();
            let producer = sample.producer(Acks::All);
            sample.elect(1, 0, &[1, 2]);
            for (offset, key) in [(0, 1), (3, later_key)] {
                sample.acked(producer, offset);
                sample.history.sends[0].last_mut().expect("it was sent").key = Some(key);
            }
            sample.compacts(1, 4);
            sample.rots(rotten, "orders-0/0.log");
            let log: Bytes = [1, second, 3].into_iter().flat_map(|base| batch(0, base)).collect();
            sample.replica_logs.insert((sample.partition.clone(), NodeId(1)), log);
            sample.log_is(&[]);
            sample.judged(Guarantee::NoAckedRecordLost)
        };
        assert_eq!(verdict(1, 66, 1), "disk-corrupt (rare hardware)");
        assert_eq!(verdict(1, 66, 2), "Broken", "nothing had replaced the first");
        assert_eq!(verdict(1, 2, 1), "Broken", "every batch is at its place");
        assert_eq!(verdict(2, 66, 1), "Broken", "the leader's disk is sound");
    }

    #[test]
    fn a_record_without_an_offset_has_moved_only_if_a_reader_leapt_one_bit_on_a_rotten_leader() {
        let is_excused = |rotten: i32, to: i64, sequence: u64| {
            let mut sample = Sample::new();
            let producer = sample.producer(Acks::None);
            sample.elect(1, 0, &[1, 2]);
            for offset in 0..7 {
                sample.acked_without_offset(producer);
                sample.append(1, offset, offset, 0, true);
            }
            sample.rots(rotten, "orders-0/0.log");
            sample.reader("audit", &[(3, 0, 3), (to, 0, sequence)]);
            sample.finished().leapt_to(&sample.partition, Offset(to)).is_some()
        };
        assert!(is_excused(1, 6, 4));
        assert!(!is_excused(2, 6, 4), "the leader's disk is sound");
        assert!(!is_excused(1, 6, 6), "it was sent after the batches that were passed");
        assert!(!is_excused(1, 8, 4), "no single bit leads there");
    }

    #[test]
    fn a_commit_may_go_back_from_behind_a_record_that_rot_has_moved() {
        let is_excused = |file: &str, given: i64| {
            let mut group = GroupSample::new();
            let life = group.life("billing-0", "a");
            group.sample.elect(1, 0, &[1, 2]);
            (0..7).for_each(|offset| group.sample.append(1, offset, offset, 0, true));
            group.sample.rots(1, file);
            group.is_given(life, 0, given..given + 1);
            group.committed(50, 0, 71, ("a", 1, 1));
            group.committed(60, 0, 1, ("a", 1, 1));
            let finding = group.finish(CommitsNeverRegress);
            group.sample.allows(&CommitsNeverRegress, &finding.violations[0]).is_some()
        };
        assert!(is_excused("orders-0/0.log", 70));
        assert!(!is_excused("orders-0/0.log", 6), "the record was at its place");
        assert!(!is_excused("orders-0/0.log", 134), "the commit does not follow from it");
        assert!(!is_excused("orders-1/0.log", 70), "the log is sound");
    }

    #[test]
    fn a_group_may_pass_a_record_by_processing_one_that_rot_has_moved_behind_it() {
        // At 41 ms a member processes the record that was acknowledged at `own`, at offset `processed`. The group has passed offset 3
        // since `passed`.
        let is_excused = |rotten: i32, (own, processed): (i64, i64), passed: u64| {
            let mut group = GroupSample::new();
            let life = group.life("billing-0", "a");
            group.sample.elect(1, 0, &[1, 2]);
            (0..7).for_each(|offset| group.sample.append(1, offset, offset, 0, true));
            group.sample.rots(rotten, "orders-0/0.log");
            group.processes(life, 0, processed..processed + 1);
            let producer = group.sample.producer(Acks::All);
            group.sample.history.members[life].deliveries[0].record = Some(group.sample.acked(producer, own));
            let skipped = Unprocessed {
                group: "billing".to_owned(),
                partition: group.sample.partition.clone(),
                offset: Offset(3),
                record: None,
                was_given: false,
                passed: Some(Instant::from_nanos(passed * 1_000_000)),
            };
            group.sample.finished().passed_by_a_moved_record(&skipped).is_some()
        };
        assert!(is_excused(1, (2, 66), 41));
        assert!(!is_excused(1, (6, 6), 41), "the record was at its place");
        assert!(!is_excused(1, (6, 70), 41), "its place was behind the other one, too");
        assert!(!is_excused(1, (2, 66), 30), "the group had passed it before");
        assert!(!is_excused(2, (2, 66), 41), "the leader's disk is sound");
    }

    #[test]
    fn a_moved_record_does_not_excuse_what_a_group_skips_after_it_has_come_back() {
        // A member processes the record of offset 2 at offset 66. Later it begins again and processes these.
        let excused = |again: &[i64]| {
            let mut group = GroupSample::new();
            let life = group.life("billing-0", "a");
            group.sample.elect(1, 0, &[1, 2]);
            (0..5).for_each(|offset| group.sample.append(1, offset, offset, 0, true));
            group.log_of(0, 5);
            group.sample.rots(1, "orders-0/0.log");
            group.processes(life, 0, 0..2);
            group.processes(life, 0, 66..67);
            again.iter().for_each(|offset| group.processes(life, 0, *offset..offset + 1));
            let producer = group.sample.producer(Acks::All);
            let records: Vec<_> = (0..3).map(|offset| group.sample.acked(producer, offset)).collect();
            let deliveries = &mut group.sample.history.members[life].deliveries;
            deliveries[2].record = Some(records[2]);
            deliveries[3..].iter_mut().for_each(|it| it.processed = Some(Instant::from_nanos(60_000_000)));
            let skipped = group.finish(AtLeastOnceProcessing).violations.into_iter();
            let is_allowed = |it: &Violation| group.sample.allows(&AtLeastOnceProcessing, it).is_some();
            skipped.map(|it| (it.offset.map_or(-1, |offset| offset.0), is_allowed(&it))).collect::<Vec<_>>()
        };
        assert_eq!(excused(&[]), [(2, true), (3, true), (4, true)]);
        assert_eq!(excused(&[0, 1, 2]), [(3, true), (4, true)], "it has not come to them again");
        assert_eq!(excused(&[0, 1, 2, 4]), [(3, false)]);
    }

    #[test]
    fn what_clients_got_is_found_by_its_offset() {
        let mut sample = Sample::new();
        let producer = sample.producer(Acks::All);
        (0..3).for_each(|offset| {
            sample.acked(producer, offset);
        });
        sample.log_is(&[(0, 0, 0), (1, 0, 1), (2, 0, 2)]);
        sample.reader("audit", &[(0, 0, 0), (65, 0, 1), (2, 0, 2)]);
        let run = sample.finished();
        let offsets = |first: i64, last: i64| -> Vec<i64> {
            run.got(&sample.partition, Offset(first)..=Offset(last)).iter().map(|it| it.0.0).collect()
        };
        assert_eq!((offsets(1, 1), offsets(3, 3)), (vec![1], vec![]));
        assert_eq!(offsets(2, i64::MAX), [2, 2, 65]);
    }
}
