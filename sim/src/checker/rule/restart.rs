//! What replicas found gone when they read their logs back, and why. The reason is the same for every record of one cut, so it is
//! worked out once.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_engine::variant::LastResort;

use super::super::FinishedRun;
use super::ROT;
use super::index::{ByEpoch, by_epoch};
use crate::evidence::view::{Cut, LOST_AT_RESTART, What};
use crate::scenario::disk_fault::{DiskFaultKind, FileKind};
use crate::scenario::file_loss::FileLossKind;
use crate::scenario::plan::Action;

/// Records that a replica found gone after a restart.
#[derive(Clone, Copy, Debug)]
pub(super) struct Loss<'a> {
    pub(super) cut: &'a Cut,
    /// When the process stopped that had them.
    pub(super) stopped: Instant,
    /// Whether the power, rot or a loss of files took them. A process that dies alone loses nothing that it has acknowledged.
    pub(super) has_cause: bool,
    /// The fault of the disk without which they might have stayed: rot, or a flush that failed or lied. A full, slow or unreadable
    /// disk takes nothing that was acknowledged.
    pub(super) disk_fault: Option<DiskFaultKind>,
    /// The fault by which files of the replica are gone.
    pub(super) files: Option<FileLossKind>,
    /// If they went after a clean stop: when the replica was elected for its mark, without having been in sync again.
    pub(super) trusted: Option<(Instant, Taken)>,
}

/// What took the records of a broker that had stopped in good order.
#[derive(Clone, Copy, Debug)]
pub(super) enum Taken {
    Files(FileLossKind),
    /// The log was set aside for rot in its topic id.
    Rot,
}

impl<'a> FinishedRun<'a> {
    /// The losses of a partition, by time. With an epoch, only those that took a batch of it.
    pub(super) fn losses(&self, partition: &TopicPartition, epoch: Option<LeaderEpoch>) -> &[Loss<'a>] {
        let all = self.known.losses.get_or_init(|| {
            let partitions = self.view.partitions.iter().filter(|(_, state)| !state.cuts.is_empty());
            partitions.map(|(name, state)| (name, self.losses_by_epoch(name, &state.cuts))).collect()
        });
        all.get(partition).and_then(|losses| losses.get(&epoch)).map_or(&[], Vec::as_slice)
    }

    fn losses_by_epoch(&self, partition: &TopicPartition, cuts: &'a [Cut]) -> ByEpoch<Vec<Loss<'a>>> {
        let epochs = |cut: &Cut| cut.lost.iter().map(|batch| batch.epoch).collect::<BTreeSet<_>>();
        let cuts = cuts.iter().filter(|cut| cut.why == LOST_AT_RESTART);
        by_epoch(cuts.map(|cut| (self.loss(partition, cut), epochs(cut))))
    }

    fn loss(&self, partition: &TopicPartition, cut: &'a Cut) -> Loss<'a> {
        let (mut stopped, mut power_failed) = (cut.at, false);
        // How it went down first counts: a crash before the next registration leaves the mark of a clean stop where it is.
        let mut first_end = None;
        let mut read_before = Instant::START;
        // Back to when the replica was read before. There may be several boots in between, none of which came far enough to look.
        for happening in self.past_of_replica(partition, cut.broker, cut.at) {
            match &happening.what {
                What::Crashed => stopped = happening.at,
                What::PowerLost => (stopped, power_failed) = (happening.at, true),
                What::Event(Event::Recovered { .. }) if happening.at < cut.at => {
                    read_before = happening.at;
                    break;
                }
                _ => {}
            }
            if happening.at < cut.at
                && matches!(happening.what, What::Stopped | What::Crashed | What::PowerLost)
            {
                first_end = Some(happening);
            }
        }
        let clean_stop = first_end.filter(|end| matches!(end.what, What::Stopped));
        let trusted = clean_stop.and_then(|stop| self.trusted(partition, cut, stop.at));
        // The power is cause enough. Then the disk is to blame only for a fault that can have struck where the log was cut.
        let written =
            LazyCell::new(|| if power_failed { self.written_since(partition, cut) } else { Instant::START });
        let mut rot = self.rot_in(partition, ".log");
        let rotted = rot.any(|rot| rot.node == cut.broker && rot.at <= cut.at && *written <= rot.at)
            || self.set_aside_for_rot(partition, cut.broker, cut.at).is_some_and(|at| *written <= at);
        let mut bad_flushes = self.bad_flushes(partition, cut.broker);
        let bad_flush = bad_flushes.find(|(time, _)| *time.start() <= cut.at && *written <= *time.end());
        // Rot needs no power loss to do harm, so no other fault may hide it.
        let disk_fault = rotted.then_some(ROT).or(bad_flush.map(|(_, kind)| kind));
        // Files that it had lost when it was read before are not to blame for what the power took since.
        let since = if power_failed { read_before } else { Instant::START };
        let files = self
            .file_losses(partition, cut.broker)
            .find_map(|(time, kind)| (*time.start() <= cut.at && since <= *time.end()).then_some(kind));
        Loss {
            cut,
            stopped,
            has_cause: power_failed || rotted || files.is_some(),
            disk_fault,
            files,
            trusted,
        }
    }

    /// Since when a replica had what is around a cut. The last batch that stayed counts, too: rot in its offset shows only in the next
    /// one, and the two may share a page. But whatever an earlier cut took was written anew.
    fn written_since(&self, partition: &TopicPartition, cut: &Cut) -> Instant {
        let Some(state) = self.partition(partition) else { return Instant::START };
        let stayed = state.held(cut.broker, cut.to.plus(-1), cut.at).map(|it| it.at);
        let earlier =
            state.cuts.iter().rfind(|it| it.broker == cut.broker && it.at < cut.at && it.to <= cut.to);
        stayed.max(earlier.map(|it| it.at)).unwrap_or(Instant::START)
    }

    /// See [`Loss::trusted`].
    fn trusted(&self, partition: &TopicPartition, cut: &Cut, stopped: Instant) -> Option<(Instant, Taken)> {
        let taken = match self.lost_files_between(partition, cut.broker, stopped..=cut.at) {
            // A new disk has no mark of a clean stop.
            Some(FileLossKind::Disk) => return None,
            Some(fault) => Taken::Files(fault),
            None if self.set_aside_for_rot(partition, cut.broker, cut.at) >= Some(stopped) => Taken::Rot,
            None => return None,
        };
        Some((self.elected_on_trust(partition, cut.broker, cut.at)?, taken))
    }

    /// When a broker that had lost records by a time was elected as if it had them all. Its first election since decides, unless
    /// it was in sync again before.
    pub(super) fn elected_on_trust(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        since: Instant,
    ) -> Option<Instant> {
        if self.plan.protocol.last_resort == LastResort::LongestLog {
            return None;
        }
        let all = self.happenings_of_log(log);
        for happening in &all[all.partition_point(|it| it.at < since)..] {
            match &happening.what {
                What::Event(Event::IsrChanged { isr, .. }) if isr.contains(&broker) => break,
                What::Event(Event::LeaderElected { leader, reason, .. }) if *leader == Some(broker) => {
                    let is_trusted =
                        !matches!(reason, ElectionReason::Unclean | ElectionReason::LastKnownLeader);
                    return is_trusted.then_some(happening.at);
                }
                _ => {}
            }
        }
        None
    }

    /// When flushes of a log have failed or lied on a broker's disk.
    pub(super) fn bad_flushes(
        &self,
        log: &TopicPartition,
        broker: NodeId,
    ) -> impl Iterator<Item = (RangeInclusive<Instant>, DiskFaultKind)> {
        self.faults.iter().filter_map(move |fault| {
            let Action::Disk(disk) = &fault.planned(self.plan)?.1.action else { return None };
            let name = format!("broker {broker}");
            let here =
                matches!(disk.kind, DiskFaultKind::FsyncError { .. } | DiskFaultKind::FsyncLies { .. })
                    && disk.partition.as_ref().is_none_or(|only| only == log)
                    && matches!(disk.files, FileKind::All | FileKind::Log)
                    && fault.targets.contains(&name)
                    && fault.struck.is_some_and(|struck| struck > 0);
            here.then_some((fault.began?..=fault.ended.unwrap_or(self.end), disk.kind))
        })
    }

    /// The fault by which a replica had lost files of the partition when it was read back at `at`.
    pub(super) fn lost_files(
        &self,
        partition: &TopicPartition,
        broker: NodeId,
        at: Instant,
    ) -> Option<FileLossKind> {
        self.lost_files_between(partition, broker, Instant::START..=at)
    }

    fn lost_files_between(
        &self,
        partition: &TopicPartition,
        broker: NodeId,
        time: RangeInclusive<Instant>,
    ) -> Option<FileLossKind> {
        self.file_losses(partition, broker)
            .find(|(when, _)| time.contains(when.start()))
            .map(|(_, kind)| kind)
    }

    /// The faults that took files of a replica, each with the time that it lasted: it may take its targets one after the other.
    pub(super) fn file_losses(
        &self,
        partition: &TopicPartition,
        broker: NodeId,
    ) -> impl Iterator<Item = (RangeInclusive<Instant>, FileLossKind)> {
        self.faults.iter().filter_map(move |fault| {
            let Action::LoseFiles(loss) = &fault.planned(self.plan)?.1.action else { return None };
            let name = format!("broker {broker}");
            let here =
                loss.partition.as_ref().is_none_or(|only| only == partition) && fault.targets.contains(&name);
            here.then_some((fault.began?..=fault.ended.unwrap_or(self.end), loss.kind))
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::offset::Offset;

    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn a_loss_is_found_under_each_epoch_that_it_took_and_has_a_cause_of_its_own() {
        let mut sample = Sample::new();
        for (offset, epoch) in [(0, 1), (1, 2), (2, 2), (3, 3)] {
            sample.append(1, offset, offset, epoch, false);
        }
        sample.power_cycle(1, 2);
        sample.tick();
        sample.process(1, What::Crashed);
        sample.tick();
        sample.event(1, Event::Recovered { partition: sample.partition.clone(), end: Offset(1) });
        sample.truncate(1, 0);
        let run = sample.finished();
        let found = |epoch: Option<i32>| {
            let losses = run.losses(&sample.partition, epoch.map(LeaderEpoch));
            losses.iter().map(|loss| (loss.cut.to.0, loss.has_cause)).collect::<Vec<_>>()
        };
        let (with_the_power, with_the_process) = ((2, true), (1, false));
        assert_eq!(found(None), [with_the_power, with_the_process]);
        assert_eq!(found(Some(1)), [], "a follower that cuts its log loses nothing");
        assert_eq!(found(Some(2)), [with_the_power, with_the_process]);
        assert_eq!(found(Some(3)), [with_the_power]);
    }
}
