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
use crate::evidence::view::{Cut, Happening, LOST_AT_RESTART, MissingStart, PartitionView, What};
use crate::scenario::disk_fault::{DiskFaultKind, FileKind};
use crate::scenario::file_loss::FileLossKind;
use crate::scenario::plan::Action;

/// Records that a replica found gone after a restart, or that did not count in an election because of what it found then.
#[derive(Clone, Copy, Debug)]
pub(super) struct Loss<'a> {
    pub(super) cut: &'a Cut,
    /// When the process stopped that had them.
    pub(super) stopped: Instant,
    /// When they counted again, if they did so without being copied anew.
    pub(super) until: Option<Instant>,
    /// Whether the power, rot or a loss of files took them. A process that dies alone loses nothing that it has acknowledged.
    pub(super) has_cause: bool,
    /// The fault of the disk without which they might have stayed: rot, or a flush that failed or lied. A full, slow or unreadable
    /// disk takes nothing that was acknowledged.
    pub(super) disk_fault: Option<DiskFaultKind>,
    /// The fault by which files of the replica are gone.
    pub(super) files: Option<FileLossKind>,
    /// When the replica was elected as if it had them: for the mark of a clean stop, without having been in sync again, or because
    /// they seemed to be deleted.
    pub(super) trusted: Option<(Instant, Taken)>,
}

/// What took the records of a broker that was trusted to have them.
#[derive(Clone, Copy, Debug)]
pub(super) enum Taken {
    Files(FileLossKind),
    /// The log was set aside for rot in its topic id, or has a wrong note of its start.
    Disk(DiskFaultKind),
}

impl<'a> FinishedRun<'a> {
    /// The losses of a partition, by time. With an epoch, only those that took a batch of it.
    pub(super) fn losses(&self, partition: &TopicPartition, epoch: Option<LeaderEpoch>) -> &[Loss<'a>] {
        let all = self.known.losses.get_or_init(|| {
            let partitions = self.view.partitions.iter();
            partitions.map(|(name, state)| (name, self.losses_by_epoch(name, state))).collect()
        });
        all.get(partition).and_then(|losses| losses.get(&epoch)).map_or(&[], Vec::as_slice)
    }

    fn losses_by_epoch(
        &self,
        partition: &TopicPartition,
        state: &'a PartitionView,
    ) -> ByEpoch<Vec<Loss<'a>>> {
        let tails = state.cuts.iter().filter(|cut| cut.why == LOST_AT_RESTART);
        let starts = state.missing_starts.iter().filter_map(|log| log.gone.as_ref());
        let mut losses: Vec<_> = tails.chain(starts).map(|cut| self.loss(partition, cut)).collect();
        for MissingStart { whole: cut, .. } in &state.missing_starts {
            losses.extend(self.passed_over(partition, cut.broker, cut.at).map(|passed_over| Loss {
                cut,
                stopped: passed_over.stopped,
                until: passed_over.in_sync_again,
                has_cause: true,
                disk_fault: Some(passed_over.fault),
                files: None,
                trusted: None,
            }));
        }
        losses.extend(
            state.taken_for_deleted.iter().filter_map(|cut| self.loss_to_a_wrong_note(partition, cut)),
        );
        losses.sort_by_key(|loss| loss.cut.at);
        let epochs = |cut: &Cut| cut.lost.iter().map(|batch| batch.epoch).collect::<BTreeSet<_>>();
        by_epoch(losses.into_iter().map(|loss| (loss, epochs(loss.cut))))
    }

    fn loss(&self, partition: &TopicPartition, cut: &'a Cut) -> Loss<'a> {
        let (read_before, ends) = self.ends_since_read(partition, cut.broker, cut.at);
        let stopped = ends.iter().find(|it| it.what != What::Stopped).map_or(cut.at, |it| it.at);
        let power_failed = ends.iter().any(|it| it.what == What::PowerLost);
        let trusted = clean_stop(&ends).and_then(|stop| self.trusted(partition, cut, stop));
        // The power is cause enough. Then the disk is to blame only for a fault that can have struck where the log was cut.
        let written =
            LazyCell::new(|| if power_failed { self.written_since(partition, cut) } else { Instant::START });
        // Of a log that retention has emptied, only the note of its start tells where it ends.
        let rotted = self.last_rot(partition, cut.broker, cut.at).is_some_and(|at| *written <= at)
            || self.rot_in_start_note(partition, cut.broker, cut.at).is_some()
                && self.is_below_an_earlier_start(partition, cut);
        let mut bad_flushes = self.bad_flushes(partition, cut.broker, FileKind::Log);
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
            until: None,
            has_cause: power_failed || rotted || files.is_some(),
            disk_fault,
            files,
            trusted,
        }
    }

    /// The note of where a log begins says too much: it has rotted, or the log had gone back and a bad flush has kept the old note. Its
    /// broker cannot know. If it leads, the others delete the same records, so this one copy is enough.
    fn loss_to_a_wrong_note(&self, partition: &TopicPartition, cut: &'a Cut) -> Option<Loss<'a>> {
        let loss = self.loss(partition, cut);
        let old_note = || {
            let mut bad_flushes = self.bad_flushes(partition, cut.broker, FileKind::All);
            let (_, fault) = bad_flushes.find(|(time, _)| *time.start() <= cut.at)?;
            (loss.has_cause && self.is_below_an_earlier_start(partition, cut)).then_some(fault)
        };
        let fault = self.rot_in_start_note(partition, cut.broker, cut.at).map(|_| ROT).or_else(old_note)?;
        let mut later = self
            .happenings_of_log(partition)
            .iter()
            .filter(|it| cut.at <= it.at && it.node == Some(cut.broker));
        let led = later.find(|it| matches!(it.what, What::Event(Event::BecameLeader { .. })));
        let trusted = led.map(|it| (it.at, Taken::Disk(fault)));
        Some(Loss { has_cause: true, disk_fault: Some(fault), trusted, ..loss })
    }

    /// Whether the same log had once begun later: it had deleted that place, or had come back without it. What other replicas have
    /// deleted was never in its note.
    fn is_below_an_earlier_start(&self, partition: &TopicPartition, cut: &Cut) -> bool {
        let Some(state) = self.partition(partition) else { return false };
        let mut deletions = state.deletions_past(cut.to).iter().take_while(|it| it.at <= cut.at);
        let missing = state.missing_starts.iter().filter_map(|log| log.gone.as_ref());
        let mut gone = missing.chain(&state.taken_for_deleted).filter(|it| it.at < cut.at);
        deletions.any(|it| it.broker == cut.broker && cut.to < it.log_start)
            || gone
                .any(|it| it.broker == cut.broker && it.lost.last().is_some_and(|batch| cut.to <= batch.last))
    }

    /// When a broker had last read a log back before `at`, and how its processes have ended since. There may be several boots, none
    /// of which came far enough to look.
    pub(super) fn ends_since_read(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        at: Instant,
    ) -> (Instant, Vec<&'a Happening>) {
        let moves = self.happenings_of_log(log);
        let read = moves[..moves.partition_point(|it| it.at < at)]
            .iter()
            .rfind(|it| it.node == Some(broker) && matches!(it.what, What::Event(Event::Recovered { .. })))
            .map_or(Instant::START, |it| it.at);
        let stops = self.stops();
        let since = stops[stops.partition_point(|it| it.at < read)..].iter().take_while(|it| it.at <= at);
        (read, since.filter(|it| it.node == Some(broker)).copied().collect())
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
            None if self.set_aside_for_rot(partition, cut.broker, cut.at) >= Some(stopped) => {
                Taken::Disk(ROT)
            }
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

    /// When flushes of such files of a log have failed or lied on a broker's disk.
    pub(super) fn bad_flushes(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        files: FileKind,
    ) -> impl Iterator<Item = (RangeInclusive<Instant>, DiskFaultKind)> {
        self.faults.iter().filter_map(move |fault| {
            let Action::Disk(disk) = &fault.planned(self.plan)?.1.action else { return None };
            let name = format!("broker {broker}");
            let here =
                matches!(disk.kind, DiskFaultKind::FsyncError { .. } | DiskFaultKind::FsyncLies { .. })
                    && disk.partition.as_ref().is_none_or(|only| only == log)
                    && [FileKind::All, files].contains(&disk.files)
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

/// When a broker left the mark of a clean stop, given how its processes have ended since it last ran in full. The first end counts: a
/// crash before the next registration leaves the mark where it is.
pub(super) fn clean_stop(ends: &[&Happening]) -> Option<Instant> {
    ends.first().filter(|end| end.what == What::Stopped).map(|end| end.at)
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

    #[test]
    fn what_a_leader_takes_for_deleted_is_excused_only_by_a_fault_of_its_own_disk() {
        let is_excused = |spoil: fn(&mut Sample), leader: i32, offset: i64| {
            let mut sample = Sample::new();
            spoil(&mut sample);
            for broker in 1..=3 {
                (0..4).for_each(|offset| sample.append(broker, offset, offset, 1, false));
            }
            sample.power_cycle(1, 4);
            let back = sample.view.happenings.last().expect("it is back").at;
            sample.view.take_start(back, &sample.partition, NodeId(1), Offset(2));
            sample.elect(leader, 2, &[1, 2, 3]);
            let run = sample.finished();
            run.too_many_copies_lost(&sample.partition, Offset(offset), Some(LeaderEpoch(1)), run.end)
                .is_some()
        };
        let rot: fn(&mut Sample) = |it| it.rots(1, "orders-0/log-start-offset-checkpoint");
        assert!(is_excused(rot, 1, 1));
        assert!(!is_excused(rot, 1, 2), "it has that record");
        assert!(!is_excused(rot, 2, 1), "another broker leads");
        assert!(!is_excused(|it| it.rots(2, "orders-0/log-start-offset-checkpoint"), 1, 1), "another disk");
        assert!(!is_excused(|it| it.rots(1, "orders-0/0.log"), 1, 1), "another file");
        assert!(!is_excused(|it| it.disk_fault("fsync-lies", &[1], 1), 1, 1), "it never began there");
        fn goes_back(it: &mut Sample, broker: i32) {
            it.event(broker, Event::LogStart { partition: it.partition.clone(), log_start: Offset(2) });
            it.disk_fault("fsync-lies", &[1], 1);
            it.event(
                broker,
                Event::EmptyLogWentBack { partition: it.partition.clone(), from: Offset(2), to: Offset(0) },
            );
        }
        assert!(is_excused(|it| goes_back(it, 1), 1, 1));
        assert!(!is_excused(|it| goes_back(it, 2), 1, 1), "only another log began there");
        let lacked_its_start = |it: &mut Sample| {
            it.disk_fault("fsync-lies", &[1], 1);
            it.append(1, 0, 0, 1, false);
            it.comes_back_without_its_start(1, 1);
            it.event(
                1,
                Event::EmptyLogWentBack { partition: it.partition.clone(), from: Offset(1), to: Offset(0) },
            );
        };
        assert!(is_excused(lacked_its_start, 1, 1));
    }
}
