//! `replicas-identical-below-hw`: any two replicas agree below the lower of their high watermarks.
//!
//! Source: W8 LogMatching of the KIP-966 specification, StrongIsr of the replication specification; D4. Batches are
//! compared by identity (offsets, leader epoch, CRC of the content) whenever a high watermark rises, and the logs
//! as the disks hold them byte by byte at the end. A violation of the first kind has its moment in `at`; one found
//! on the disks at the end has none.
//!
//! What two replicas have been found to agree on is remembered, so that each batch is compared once for each pair
//! and each time it is written: a rise costs a search (logarithmic) and the batches it adds.
//!
//! Replicas of a compacted topic are compacted each on its own. There batches are compared by their place and epoch, and
//! the disks record by record, where both still hold one.
//!
//! Why not stricter: above the high watermark replicas may differ, and records there may be truncated: nobody was
//! promised them. Each replica's own high watermark counts, not the true one: a replica that lags or has just
//! returned may hold a tail it has yet to cut. A replica that is down has none until it tells one again. What retention has deleted from one replica is compared no more. If a machine's
//! power failure brought back bytes whose truncation was never synced, what lies there is unknown until the end and is
//! left to the comparison of the disks.

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal_engine::event::{BatchId, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::offset::Offset;
use tribunal_engine::record::{Record, RecordBatch, batches};
use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;

use super::found::Found;
use super::{Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::view::{
    ClusterEvent, ClusterEventKind, ClusterView, Cut, PartitionView, ReplicaView, holds,
};

/// Up to where each pair (lower id first) is known to agree.
type Agreed = BTreeMap<(NodeId, NodeId), Offset>;

/// The checker.
#[derive(Debug, Default)]
pub struct ReplicasIdentical {
    agreed: IndexedMap<TopicPartition, Agreed>,
    checked: u64,
    found: Found,
}

impl Checker for ReplicasIdentical {
    fn guarantee(&self) -> Guarantee {
        Guarantee::ReplicasIdenticalBelowHighWatermark
    }

    fn on_happening(&mut self, view: &ClusterView, cluster_event: &ClusterEvent) {
        let (ClusterEventKind::Event(event), Some(broker)) = (&cluster_event.what, cluster_event.node) else {
            return;
        };
        match event {
            Event::Truncated { partition, .. } | Event::Recovered { partition, .. } => {
                let Some(replica) = view.partitions.get(partition).and_then(|p| p.replicas.get(&broker))
                else {
                    return;
                };
                let Some(agreed) = self.agreed.get_mut(partition) else { return };
                for (pair, end) in agreed.iter_mut() {
                    if pair.0 == broker || pair.1 == broker {
                        *end = (*end).min(replica.end());
                    }
                }
            }
            Event::HighWatermark { partition, .. } => {
                if let Some(state) = view.partitions.get(partition) {
                    self.compare_with_others(cluster_event.at, partition, state, broker);
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        for (partition, state) in &run.view.partitions {
            self.compare_disks(run, partition, state);
        }
        self.found.finding(self.guarantee(), self.checked, "batches compared between two replicas")
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let (partition, offset) = violation.partition.as_ref().zip(violation.offset)?;
        // At the end followers have cut what differs; until then a rewritten log and its old copies coexist.
        run.follows(&match violation.at {
            Some(at) => Subject::new(Reach::Replicas, at).at(partition, offset..=offset),
            None => Subject::new(Reach::Replicas, run.end).within(partition),
        })
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no batch was committed on two replicas of a partition".to_owned()
    }
}

/// Where a replica's committed part ends, as it knows it itself; nothing for one that is down.
fn committed_end(replica: &ReplicaView) -> Option<Offset> {
    replica.up.then(|| replica.high_watermark.min(replica.end()))
}

impl ReplicasIdentical {
    fn compare_with_others(
        &mut self,
        at: Instant,
        partition: &TopicPartition,
        state: &PartitionView,
        broker: NodeId,
    ) {
        let Some(replica) = state.replicas.get(&broker) else { return };
        let Some(end) = committed_end(replica) else { return };
        let agreed = self.agreed.get_or_default(partition);
        for (other, other_replica) in &state.replicas {
            let Some(other_end) = committed_end(other_replica).filter(|_| *other != broker) else { continue };
            let known = agreed.entry((broker.min(*other), broker.max(*other))).or_insert(Offset::ZERO);
            let end = end.min(other_end);
            // What lies before the log start was deleted: a replica that has not heard of it may hold anything there.
            *known = (*known).max(state.log_start);
            if end <= *known {
                continue;
            }
            let (compared, difference) = first_difference(state, replica, other_replica, (*known, end));
            *known = end;
            self.checked += compared;
            if let Some((ours, theirs)) = difference {
                self.found.add(|| {
                    let text = format!(
                        "{partition}: below offset {end}, which both replicas consider committed, broker {broker} has {} and broker {other} has {}",
                        describe(&ours),
                        describe(&theirs)
                    );
                    Violation {
                        at: Some(at),
                        partition: Some(partition.clone()),
                        offset: Some(ours.base.max(theirs.base)),
                        broker: Some(broker),
                        ..Violation::saying(text)
                    }
                });
            }
        }
    }

    fn compare_disks(&mut self, run: &FinishedRun<'_>, partition: &TopicPartition, state: &PartitionView) {
        let disk = |broker: NodeId| run.replica_logs.get(&(partition.clone(), broker));
        let present = |broker: &NodeId| {
            let (replica, log) = (state.replicas.get(broker)?, disk(*broker)?);
            let end = committed_end(replica)?;
            // Outside the ISR, what a replica has fetched or cut may still wait for its disk.
            let lags = state.committed.as_ref().is_some_and(|committed| !committed.isr.contains(broker));
            let written = if lags { sound_end(log) } else { None };
            let is_under_way =
                |cut: &&Cut| lags && run.end.since(cut.at) < run.recovery_time() && still_holds(log, cut);
            let cut =
                state.cuts.iter().rfind(|cut| cut.broker == *broker).filter(is_under_way).map(|cut| cut.to);
            Some((*broker, replica, written.into_iter().chain(cut).fold(end, Offset::min), log))
        };
        let leader = state.legitimate_leader().map(|(leader, _)| leader);
        let reference = leader.iter().chain(state.replicas.keys()).find_map(present);
        let Some((first, first_replica, first_end, first_disk)) = reference else { return };
        for (other, _, other_end, other_disk) in state.replicas.keys().filter_map(present) {
            if other == first {
                continue;
            }
            let end = first_end.min(other_end);
            self.checked += first_replica.log.partition_point(|batch| batch.last < end) as u64;
            let difference = if state.is_compacted() {
                first_different_record(first_disk, other_disk, (state.log_start, end))
            } else {
                first_difference_on_disk(first_disk, other_disk, (state.log_start, end))
            };
            if let Some((offset, difference)) = difference {
                self.found.add(|| {
                    let text = format!(
                        "{partition}: at the end, the on-disk logs of brokers {first} and {other} differ at offset {offset}, below {end}, which both consider committed: {difference}"
                    );
                    Violation {
                        partition: Some(partition.clone()),
                        offset: Some(offset),
                        broker: Some(other),
                        ..Violation::saying(text)
                    }
                });
            }
        }
    }
}

/// Whether a log on a disk goes on with a batch that was cut.
fn still_holds(log: &Bytes, cut: &Cut) -> bool {
    let next =
        batches(log.clone()).map_while(Result::ok).map(|batch| batch.id()).find(|batch| cut.to <= batch.last);
    next.is_some_and(|next| cut.lost.iter().any(|lost| holds(lost, next.base, Some(next.epoch))))
}

/// Where a log ends, unless it is damaged.
fn sound_end(log: &Bytes) -> Option<Offset> {
    let mut all = batches(log.clone());
    let end = all.by_ref().try_fold(Offset::ZERO, |_, batch| batch.ok().map(|batch| batch.next_offset()))?;
    all.rest().is_empty().then_some(end)
}

/// Compares the batches of `one` in `from..end` with what `other` holds there. Gives how many, and the first pair
/// that differs.
fn first_difference(
    state: &PartitionView,
    one: &ReplicaView,
    other: &ReplicaView,
    (from, end): (Offset, Offset),
) -> (u64, Option<(BatchId, BatchId)>) {
    let start = one.batches_before(from);
    let mut theirs = other.batches_before(from);
    let mut compared = 0;
    for batch in one.log.iter().skip(start).take_while(|batch| batch.last < end) {
        while other.log.get(theirs).is_some_and(|candidate| candidate.last < batch.base) {
            theirs += 1;
        }
        // A gap is what the trace does not know, not what the replica does not hold.
        let Some(counterpart) = other.log.get(theirs).filter(|found| found.base <= batch.last) else {
            continue;
        };
        compared += 1;
        if !state.are_one(counterpart, batch) {
            return (compared, Some((*batch, *counterpart)));
        }
    }
    (compared, None)
}

/// The first offset from `start` to `end` at which the two logs differ. Each broker deletes old segments at a moment of
/// its own: the logs are compared from where both begin.
fn first_difference_on_disk(
    one: &Bytes,
    other: &Bytes,
    (start, end): (Offset, Offset),
) -> Option<(Offset, String)> {
    // Logs that were found equal on the disks are kept once.
    if std::ptr::eq(one.as_ref(), other.as_ref()) || one == other {
        return None;
    }
    let begins = |log: &Bytes| {
        let first = batches(log.clone()).next().and_then(Result::ok);
        first.map_or(Offset::ZERO, |batch| batch.base_offset())
    };
    let mut position = start.max(begins(one)).max(begins(other));
    let from = move |batch: &Result<RecordBatch, _>| {
        batch.as_ref().is_ok_and(|batch| batch.last_offset() < position)
    };
    let mut ours = batches(one.clone()).skip_while(from);
    let mut theirs = batches(other.clone()).skip_while(from);
    while position < end {
        match (ours.next().and_then(Result::ok), theirs.next().and_then(Result::ok)) {
            (Some(a), Some(b)) if a == b => position = a.next_offset(),
            (Some(a), Some(b)) => {
                let at = position.max(a.base_offset().min(b.base_offset()));
                let same = "the batches have the same header but different bytes".to_owned();
                let text = if a.id() == b.id() { same } else { both(&a, &b) };
                return (at < end).then_some((at, text));
            }
            (Some(a), None) => return Some((position, format!("the second lacks {}", describe(&a.id())))),
            (None, Some(b)) => return Some((position, format!("the first lacks {}", describe(&b.id())))),
            (None, None) => return Some((position, "neither has a complete batch there".to_owned())),
        }
    }
    None
}

/// The first offset below `end` at which both logs hold a record, and not the same. Each replica is compacted on its own:
/// what one of them lacks has made way for a later record.
fn first_different_record(
    one: &Bytes,
    other: &Bytes,
    (start, end): (Offset, Offset),
) -> Option<(Offset, String)> {
    let ours: BTreeMap<Offset, Record> = records(one).map(|record| (record.offset, record)).collect();
    let theirs = records(other).skip_while(|record| record.offset < start);
    let mut theirs = theirs.take_while(|record| record.offset < end);
    let different = theirs.find(|record| ours.get(&record.offset).is_some_and(|held| held != record))?;
    Some((different.offset, "they have different records there".to_owned()))
}

fn records(log: &Bytes) -> impl Iterator<Item = Record> {
    let batches = batches(log.clone()).filter_map(Result::ok);
    batches.filter_map(|batch| batch.records().ok()).flatten().filter_map(Result::ok)
}

fn both(a: &RecordBatch, b: &RecordBatch) -> String {
    format!("{} and {}", describe(&a.id()), describe(&b.id()))
}

fn describe(batch: &BatchId) -> String {
    format!("{}..={} of epoch {} (crc {:08x})", batch.base, batch.last, batch.epoch, batch.crc)
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::record::{BatchBuilder, Compression};
    use tribunal_engine::time::Timestamp;

    use super::*;
    use crate::checker::sample::Sample;

    /// Brokers 1 and 2 hold offsets 0 and 1 alike and count both as committed.
    fn two_alike() -> Sample {
        let mut sample = Sample::watching(ReplicasIdentical::default());
        sample.elect(1, 0, &[1, 2]);
        for broker in [1, 2] {
            sample.append(broker, 0, 0, 0, broker == 1);
            sample.append(broker, 1, 1, 0, broker == 1);
            sample.high_watermark(broker, 2);
        }
        sample
    }

    fn disk(values: &[&str]) -> Bytes {
        let batch = |(base, value): (i64, &&str)| {
            let mut builder = BatchBuilder::new(Compression::None);
            builder.push(Timestamp(0), None, Some(value.as_bytes()), &[]);
            let batch = RecordBatch::parse(builder.build()).expect("a sound batch");
            batch.with_position(Offset(base), LeaderEpoch(0)).to_bytes()
        };
        (0..).zip(values).map(batch).collect::<Vec<Bytes>>().concat().into()
    }

    fn with_disks(disks: [&[&str]; 2]) -> Finding {
        let mut sample = two_alike();
        for (broker, values) in (1..).zip(disks) {
            sample.replica_logs.insert((sample.partition.clone(), NodeId(broker)), disk(values));
        }
        sample.finding()
    }

    #[test]
    fn equal_replicas_are_held_and_each_batch_is_compared_once() {
        let mut sample = two_alike();
        let finding = sample.finding();
        assert_eq!((finding.checked, finding.violated()), (2, 0));
    }

    #[test]
    fn replicas_that_differ_below_both_high_watermarks_are_found() {
        let mut sample = two_alike();
        sample.append(3, 0, 0, 0, false);
        sample.append(3, 1, 1, 5, false);
        sample.high_watermark(3, 2);
        let finding = sample.finding();
        assert_eq!(finding.violated(), 2, "broker 3 differs from 1 and from 2");
        assert_eq!(
            (finding.violations[0].offset, finding.violations[0].broker),
            (Some(Offset(1)), Some(NodeId(3)))
        );
        assert!(finding.violations[0].at.is_some());
    }

    #[test]
    fn replicas_may_differ_above_the_lower_high_watermark() {
        let mut sample = two_alike();
        sample.append(3, 0, 0, 0, false);
        sample.append(3, 1, 1, 5, false);
        sample.high_watermark(3, 1);
        assert_eq!(sample.finding().violated(), 0);
    }

    #[test]
    fn a_tail_that_was_never_committed_may_be_truncated_and_written_anew() {
        let mut sample = two_alike();
        sample.append(1, 2, 3, 0, true);
        sample.elect(2, 1, &[2]);
        sample.append(2, 2, 2, 1, true);
        sample.truncate(1, 2);
        sample.append(1, 2, 2, 1, false);
        sample.high_watermark(2, 3);
        sample.high_watermark(1, 3);
        assert_eq!((sample.finding().violated()), 0);
    }

    #[test]
    fn what_is_written_anew_after_a_truncation_is_compared_again() {
        let mut sample = two_alike();
        sample.truncate(1, 1);
        sample.high_watermark(1, 1);
        sample.append(1, 1, 1, 4, false);
        sample.high_watermark(1, 2);
        assert_eq!(sample.finding().violated(), 1);
    }

    #[test]
    fn a_replica_that_is_down_has_no_high_watermark() {
        let mut sample = two_alike();
        sample.process(1, ClusterEventKind::PowerLost);
        sample.append(3, 0, 0, 6, true);
        sample.process(2, ClusterEventKind::Crashed);
        sample.high_watermark(3, 1);
        assert_eq!(sample.finding().violated(), 0);
    }

    #[test]
    fn a_replica_that_returned_counts_only_what_it_commits_again() {
        let mut sample = two_alike();
        sample.power_cycle(2, 1);
        sample.append(2, 1, 1, 0, false);
        sample.high_watermark(2, 2);
        let finding = sample.finding();
        assert_eq!((finding.checked, finding.violated()), (3, 0));
    }

    #[test]
    fn equal_disks_are_held() {
        let finding = with_disks([&["a", "b"], &["a", "b"]]);
        assert_eq!((finding.checked, finding.violated()), (4, 0));
    }

    #[test]
    fn disks_that_differ_below_the_high_watermark_are_found_and_have_no_moment() {
        let finding = with_disks([&["a", "b"], &["a", "c"]]);
        assert_eq!((finding.violated(), finding.violations[0].offset), (1, Some(Offset(1))));
        assert_eq!(finding.violations[0].at, None);
    }

    #[test]
    fn a_disk_that_ends_before_the_high_watermark_is_found() {
        assert_eq!(with_disks([&["a", "b"], &["a"]]).violated(), 1);
    }

    #[test]
    fn disks_may_differ_above_the_high_watermark() {
        assert_eq!(with_disks([&["a", "b", "c"], &["a", "b", "d"]]).violated(), 0);
    }

    fn compacted(disks: [&[&str]; 2]) -> Finding {
        let mut sample = two_alike();
        sample.compacts(1, 2);
        for (broker, values) in (1..).zip(disks) {
            let all = disk(values);
            // What is called "" was compacted away.
            let kept = batches(all).map(|batch| batch.expect("sound"));
            let kept =
                kept.zip(values).filter(|(_, value)| !value.is_empty()).map(|(batch, _)| batch.to_bytes());
            let log: Bytes = kept.collect::<Vec<Bytes>>().concat().into();
            sample.replica_logs.insert((sample.partition.clone(), NodeId(broker)), log);
        }
        sample.finding()
    }

    #[test]
    fn replicas_that_were_compacted_each_on_its_own_are_held() {
        assert_eq!(compacted([&["", "b"], &["a", "b"]]).violated(), 0);
    }

    #[test]
    fn compacted_replicas_that_hold_different_records_at_one_offset_are_found() {
        let finding = compacted([&["", "b"], &["a", "c"]]);
        assert_eq!((finding.violated(), finding.violations[0].offset), (1, Some(Offset(1))));
    }

    #[test]
    fn only_a_replica_outside_the_isr_may_still_be_writing() {
        let violated = |isr: &[i32], second: &[&str]| {
            let mut sample = two_alike();
            sample.elect(1, 1, isr);
            for (broker, log) in [(1, disk(&["a", "b"])), (2, disk(second))] {
                sample.replica_logs.insert((sample.partition.clone(), NodeId(broker)), log);
            }
            sample.finding().violated()
        };
        assert_eq!(violated(&[1], &["a"]), 0);
        assert_eq!(violated(&[1], &["c"]), 1, "what it has written must agree");
        assert_eq!(violated(&[1, 2], &["a"]), 1);
    }

    #[test]
    fn a_recent_cut_allows_only_the_batches_that_were_cut() {
        // Broker 2 had a batch of this epoch at offset 1. Its disk has one of epoch 0 there.
        let violated = |epoch: i32| {
            let mut sample = two_alike();
            sample.elect(1, 6, &[1]);
            for epoch in [epoch, 0] {
                sample.truncate(2, 1);
                sample.append(2, 1, 1, epoch, false);
            }
            for (broker, log) in [(1, disk(&["a", "b"])), (2, disk(&["a", "c"]))] {
                sample.replica_logs.insert((sample.partition.clone(), NodeId(broker)), log);
            }
            let end = sample.tick();
            ReplicasIdentical::default().finish(&FinishedRun { end, ..sample.finished() }).violated()
        };
        assert_eq!((violated(0), violated(5)), (0, 1));
    }
}
