//! `high-watermark-never-back`: what counts as committed stays committed.
//!
//! Source: D3, W5 LeaderCompleteness, MonotonicHighWatermark of Kafka's KRaft simulation. The ghost is the true high
//! watermark: the furthest a legitimate leader (the controller's, in its epoch, with at least `min.insync.replicas`
//! in sync) has ever committed. Three ways to break it:
//! - a legitimate leader begins its epoch without the last committed batch: committed records are gone;
//! - a legitimate leader whose high watermark has reached the start of its epoch shows one below the true one;
//! - a consumer was given a record that never became committed.
//!
//! The ledger follows the logs of coordinators, too. A loss there counts only if no setting permits it.
//!
//! After a violation the lower mark counts, so that one loss is one violation.
//!
//! Why not stricter: a follower's high watermark may lag and go back (it follows its leader's, and what is on disk
//! is some seconds old). A new leader's may be stale until it reaches the start of its epoch (KIP-207 hides it from clients). A
//! leader that does not know yet that it was deposed may commit what its old ISR fetched; if that becomes committed
//! under the new leader, consumers saw nothing wrong, so reads are judged by the mark at the end of the run, and
//! only where enough replicas are in sync to tell.

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{BatchId, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Guarantee;

use super::found::Found;
use super::{Checker, Finding, FinishedRun, Violation};
use crate::checker::Allowance;
use crate::checker::rule::{Reach, Subject};
use crate::evidence::view::{
    BitFlip, ClusterEvent, ClusterEventKind, ClusterView, PartitionView, partition_of,
};
use crate::ledger::Scope;

/// What is remembered of a partition.
#[derive(Clone, Copy, Debug)]
struct Watch {
    /// The true high watermark, lowered to what is left after a violation.
    mark: Offset,
    /// The last batch below it, as the leader had it.
    last: Option<BatchId>,
    /// The epoch of the leader seen last, and its log end offset when it began.
    epoch: LeaderEpoch,
    start: Offset,
}

impl Watch {
    const NEW: Watch =
        Watch { mark: Offset::ZERO, last: None, epoch: LeaderEpoch::NONE, start: Offset::ZERO };
}

/// The checker.
#[derive(Debug, Default)]
pub struct HighWatermarkNeverBack {
    watches: IndexedMap<TopicPartition, Watch>,
    checked: u64,
    found: Found,
}

impl Checker for HighWatermarkNeverBack {
    fn guarantee(&self) -> Guarantee {
        Guarantee::HighWatermarkNeverBack
    }

    fn on_happening(&mut self, view: &ClusterView, cluster_event: &ClusterEvent) {
        let ClusterEventKind::Event(event) = &cluster_event.what else { return };
        let relevant = matches!(
            event,
            Event::BecameLeader { .. }
                | Event::HighWatermark { .. }
                | Event::LeaderElected { .. }
                | Event::IsrChanged { .. }
                | Event::Truncated { .. }
        );
        let Some(partition) = partition_of(event).filter(|_| relevant) else { return };
        let Some(state) = view.partitions.get(partition) else { return };
        self.look(cluster_event, event, partition, state, &view.rot);
    }

    fn finish(&mut self, run: &FinishedRun<'_>) -> Finding {
        self.judge_reads(run);
        let mut finding =
            self.found.finding(self.guarantee(), self.checked, "leader high watermarks and consumer reads");
        let unnoticed = unnoticed_losses(run, &finding.violations);
        finding.violations.extend(unnoticed);
        finding
    }

    fn allowance(&self, run: &FinishedRun<'_>, violation: &Violation) -> Option<Allowance> {
        let (partition, offset) = violation.partition.as_ref().zip(violation.offset)?;
        // Only a read names no broker. A loss after the read may be why the log never got so far again.
        let by = violation.broker.and(violation.at).unwrap_or(run.end);
        run.follows(&Subject::new(Reach::Present, by).at(partition, offset..=offset))
    }

    fn nothing_seen(&self, _: &FinishedRun<'_>) -> String {
        "no leader had a high watermark".to_owned()
    }
}

impl HighWatermarkNeverBack {
    fn look(
        &mut self,
        cluster_event: &ClusterEvent,
        event: &Event,
        partition: &TopicPartition,
        state: &PartitionView,
        rot: &[BitFlip],
    ) {
        let Some((leader, replica)) = state.legitimate_leader() else { return };
        let Some(epoch) = replica.leads else { return };
        let watch = self.watches.get_or_insert_with(partition, || Watch::NEW);
        self.checked += 1;
        // Its own word for where it begins: after a power failure its log may be longer than what is known of it.
        let begins = match event {
            Event::BecameLeader { start, .. } if cluster_event.node == Some(leader) => Some(*start),
            _ => (watch.epoch != epoch).then(|| replica.end()),
        };
        if let Some(start) = begins {
            (watch.epoch, watch.start) = (epoch, start);
            // What retention has deleted, nobody has to have: a former leader may keep its own records there.
            let is_deleted = |last: &BatchId| {
                state.deletions_past(last.last).iter().any(|one| one.took(last.last) == Some(last.epoch))
            };
            watch.last = watch.last.filter(|last| !is_deleted(last));
            let batch_at = |offset| replica.batch_at(offset).copied();
            // No checksum covers the epoch of a batch: a follower copies a rotten one, and has the same records all the same.
            let are_one = |one: &BatchId, other: &BatchId| {
                let has_rotted = rot.iter().any(|rot| rot.is_in_records(partition));
                let epoch = if has_rotted && one.crc == other.crc { other.epoch } else { one.epoch };
                state.are_one(&BatchId { epoch, ..*one }, other)
            };
            if let Some((offset, text)) = gone(watch, partition, (leader, epoch, start), batch_at, are_one) {
                self.found.add(|| violation(cluster_event.at, partition, leader, offset, text));
                watch.mark = watch.mark.min(start);
                watch.last = replica.batch_at(watch.mark.plus(-1)).copied();
            }
        }
        if !enough_in_sync(state) {
            return;
        }
        let high_watermark = replica.high_watermark;
        if high_watermark >= watch.start && high_watermark < watch.mark {
            let text = format!(
                "{partition}: broker {leader}, the leader in epoch {epoch}, reports high watermark {high_watermark}, although it had already reached {}",
                watch.mark
            );
            self.found.add(|| violation(cluster_event.at, partition, leader, high_watermark, text));
            watch.mark = high_watermark;
            watch.last = replica.batch_at(high_watermark.plus(-1)).copied();
        } else if high_watermark > watch.mark {
            watch.mark = high_watermark;
            watch.last = replica.batch_at(high_watermark.plus(-1)).copied();
        }
    }

    fn judge_reads(&mut self, run: &FinishedRun<'_>) {
        for reader in &run.history.readers {
            for read in &reader.reads {
                let Some(partition) = reader.partitions.get(read.partition as usize) else { continue };
                let Some(state) = run.view.partitions.get(partition) else { continue };
                if state.legitimate_leader().is_none() || !enough_in_sync(state) {
                    continue;
                }
                self.checked += 1;
                let mark = state.true_high_watermark;
                if read.offset >= mark {
                    self.found.add(|| Violation {
                        at: Some(read.at),
                        partition: Some(partition.clone()),
                        offset: Some(read.offset),
                        record: read.record,
                        ..Violation::saying(format!(
                            "consumer {} received offset {} of {partition}, but only offsets below {mark} were ever committed",
                            reader.name, read.offset
                        ))
                    });
                }
            }
        }
    }
}

/// The losses without a permit that are not among these violations: those in the logs of coordinators, for example.
fn unnoticed_losses(run: &FinishedRun<'_>, found: &[Violation]) -> Vec<Violation> {
    let forbidden = run.ledger.entries().filter(|entry| entry.permit.is_none());
    let unnoticed = forbidden.filter_map(|entry| {
        let (Scope::Log(log), Some(takeover)) = (&entry.scope, entry.takeover) else { return None };
        let first = entry.harm.committed_places()?.offsets()?.start;
        let is_known = found.iter().any(|one| {
            one.at == Some(entry.at) && one.partition.as_ref() == Some(log) && one.broker.is_some()
        });
        let text = format!(
            "no setting allows {}; broker {} is the leader in epoch {}",
            entry.in_words(run.faults),
            takeover.leader,
            takeover.epoch
        );
        (!is_known).then(|| violation(entry.at, log, takeover.leader, first, text))
    });
    unnoticed.collect()
}

fn enough_in_sync(state: &PartitionView) -> bool {
    let min =
        state.min_insync_replicas.max(state.highest_min_insync_replicas).min(state.replicas.len().max(1));
    state.committed.as_ref().is_some_and(|committed| committed.isr.len() >= min)
}

/// What a new leader lacks of what was committed, and from which offset on. A gap in what is known of its log proves nothing.
fn gone(
    watch: &Watch,
    partition: &TopicPartition,
    (leader, epoch, end): (NodeId, LeaderEpoch, Offset),
    batch_at: impl Fn(Offset) -> Option<BatchId>,
    are_one: impl Fn(&BatchId, &BatchId) -> bool,
) -> Option<(Offset, String)> {
    let mark = watch.mark;
    if end < mark {
        let text = format!(
            "{partition}: broker {leader} is the leader in epoch {epoch} with log end offset {end}; the {} committed records from there to {mark} are lost",
            mark.since(end)
        );
        return Some((end, text));
    }
    let (ours, committed) = (batch_at(mark.plus(-1))?, watch.last?);
    (!are_one(&ours, &committed)).then(|| {
        let text = format!(
            "{partition}: broker {leader} is the leader in epoch {epoch}, and its records (epoch {}) at offset {} differ from those committed there (epoch {})",
            ours.epoch, ours.base, committed.epoch
        );
        (committed.base, text)
    })
}

fn violation(
    at: Instant,
    partition: &TopicPartition,
    leader: NodeId,
    offset: Offset,
    text: String,
) -> Violation {
    Violation {
        at: Some(at),
        partition: Some(partition.clone()),
        offset: Some(offset),
        broker: Some(leader),
        ..Violation::saying(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::sample::Sample;

    /// Broker 1 leads epoch 0 and has committed offsets 0 and 1, which broker 2 holds too; 3 holds offset 0.
    fn committed_two() -> Sample {
        let mut sample = Sample::watching(HighWatermarkNeverBack::default());
        sample.elect(1, 0, &[1, 2]);
        for broker in [1, 2, 3] {
            sample.append(broker, 0, 0, 0, broker == 1);
        }
        for broker in [1, 2] {
            sample.append(broker, 1, 1, 0, broker == 1);
        }
        sample.high_watermark(1, 2);
        sample
    }

    #[test]
    fn a_high_watermark_that_rises_is_held() {
        let mut sample = committed_two();
        let finding = sample.finding();
        assert!(finding.checked > 0);
        assert_eq!(finding.violated(), 0);
    }

    #[test]
    fn a_new_leader_with_a_stale_high_watermark_is_legal_until_it_reaches_the_start_of_its_epoch() {
        let mut sample = committed_two();
        sample.high_watermark(2, 1);
        sample.elect(2, 1, &[1, 2]);
        sample.high_watermark(2, 2);
        assert_eq!(sample.finding().violated(), 0);
    }

    #[test]
    fn a_leader_that_shows_less_than_was_committed_is_found() {
        let mut sample = committed_two();
        sample.append(1, 2, 2, 0, true);
        sample.high_watermark(1, 1);
        let finding = sample.finding();
        assert_eq!((finding.violated(), finding.violations[0].offset), (1, Some(Offset(1))));
    }

    #[test]
    fn a_new_leader_that_lacks_committed_records_is_found_once() {
        let mut sample = committed_two();
        sample.elect(3, 1, &[3, 2]);
        sample.high_watermark(3, 1);
        sample.elect(3, 2, &[3, 2]);
        let finding = sample.finding();
        assert_eq!(finding.violated(), 1);
        assert_eq!(
            (finding.violations[0].offset, finding.violations[0].broker),
            (Some(Offset(1)), Some(NodeId(3)))
        );
    }

    #[test]
    fn a_new_leader_that_holds_other_records_where_some_were_committed_is_found() {
        let mut sample = committed_two();
        sample.append(3, 1, 1, 7, true);
        sample.elect(3, 8, &[3, 2]);
        assert_eq!(sample.finding().violated(), 1);
    }

    #[test]
    fn a_committed_batch_whose_epoch_has_rotted_is_still_there() {
        let violated = |file: &str, flipped: u32| {
            let mut sample = committed_two();
            sample.rots(1, file);
            let partition = sample.partition.clone();
            let committed = sample.view.partitions[&partition].appends.last().expect("it was written").batch;
            let batch = BatchId { epoch: LeaderEpoch(2), crc: committed.crc ^ flipped, ..committed };
            sample.event(3, Event::Appended { partition, batch, as_leader: false });
            sample.elect(3, 8, &[3, 2]);
            sample.finding().violated()
        };
        assert_eq!(violated("orders-0/0.log", 0), 0);
        assert_eq!(violated("orders-0/0.log", 1), 1, "it holds other records");
        assert_eq!((violated("orders-0/0.index", 0), violated("orders-1/0.log", 0)), (1, 1));
    }

    #[test]
    fn a_new_leader_without_records_that_were_never_committed_is_legal() {
        let mut sample = committed_two();
        sample.append(1, 2, 2, 0, true);
        sample.elect(2, 1, &[2, 1]);
        sample.truncate(1, 2);
        assert_eq!(sample.finding().violated(), 0);
    }

    #[test]
    fn a_log_that_came_back_longer_after_a_power_failure_is_believed() {
        let mut sample = committed_two();
        sample.truncate(3, 0);
        sample.event(
            3,
            Event::RecoveredEpoch {
                partition: sample.partition.clone(),
                epoch: LeaderEpoch(0),
                end: Offset(2),
            },
        );
        sample.power_cycle(3, 2);
        let (partition, epoch) = (sample.partition.clone(), LeaderEpoch(1));
        let (leader, isr) = (Some(NodeId(3)), vec![NodeId(3), NodeId(2)]);
        let reason = tribunal_engine::event::ElectionReason::LeaderLost;
        sample.event(
            100,
            Event::LeaderElected { partition: partition.clone(), leader, epoch, isr: isr.clone(), reason },
        );
        sample.event(3, Event::BecameLeader { partition, epoch, start: Offset(2), isr });
        assert_eq!(sample.finding().violated(), 0);
    }

    #[test]
    fn a_follower_may_go_back() {
        let mut sample = committed_two();
        sample.high_watermark(2, 2);
        sample.high_watermark(2, 0);
        assert_eq!(sample.finding().violated(), 0);
    }

    #[test]
    fn what_a_leader_with_too_few_in_sync_has_shown_to_readers_must_stay() {
        let mut sample = committed_two();
        let partition = sample.partition.clone();
        let (isr, partition_epoch) = (vec![NodeId(1)], tribunal_engine::epoch::PartitionEpoch(9));
        sample.event(100, Event::IsrChanged { partition, isr, partition_epoch });
        sample.append(1, 2, 2, 0, true);
        sample.high_watermark(1, 3);
        sample.elect(2, 1, &[2, 1]);
        assert_eq!(sample.finding().violated(), 1);
    }

    #[test]
    fn what_a_deposed_leader_showed_may_go_in_the_unclean_election_of_its_successor() {
        use tribunal_engine::event::ElectionReason::{LeaderLost, Unclean};
        let allowed = |shown: i64, next, next_has_it: bool| {
            let mut sample = committed_two();
            sample.append(1, 2, 2, 0, true);
            if next_has_it {
                sample.append(2, 2, 2, 0, false);
            }
            sample.high_watermark(1, shown);
            let (at, partition) = (Some(sample.tick()), Some(sample.partition.clone()));
            let read =
                Violation { at, partition, offset: Some(Offset(2)), ..Violation::saying(String::new()) };
            if next == Unclean {
                sample.elects_uncleanly(2, 1);
            } else {
                sample.elect(2, 1, &[2]);
            }
            sample.power_cycle(1, 0);
            sample.elects_uncleanly(1, 2);
            sample.allows(&HighWatermarkNeverBack::default(), &read).is_some()
        };
        assert!(allowed(3, Unclean, false));
        assert!(!allowed(2, Unclean, false), "it was above the leader's own high watermark");
        assert!(!allowed(3, LeaderLost, false), "a clean election has lost it");
        assert!(allowed(3, LeaderLost, true));
    }

    #[test]
    fn a_consumer_that_was_given_what_never_became_committed_is_found() {
        let mut sample = committed_two();
        sample.reader("audit", &[(0, 0, 0), (1, 0, 1), (2, 0, 2)]);
        let finding = sample.finding();
        assert_eq!((finding.violated(), finding.violations[0].offset), (1, Some(Offset(2))));
    }

    #[test]
    fn a_record_read_before_its_commit_was_known_is_legal() {
        let mut sample = committed_two();
        sample.reader("audit", &[(0, 0, 0), (1, 0, 1), (2, 0, 2)]);
        for broker in [1, 2] {
            sample.append(broker, 2, 2, 0, broker == 1);
        }
        sample.high_watermark(1, 3);
        assert_eq!(sample.finding().violated(), 0);
    }
}
