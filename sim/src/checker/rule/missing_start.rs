//! Logs that come back without their start. With `longest-log-leads` such a log is as good as lost, whatever it still has.

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_engine::variant::LastResort;

use super::super::FinishedRun;
use super::ROT;
use crate::evidence::view::What;
use crate::scenario::disk_fault::{DiskFaultKind, FileKind};

/// A log that counted as empty while a leader was elected.
pub(super) struct PassedOver {
    /// When the process stopped that had its start.
    pub(super) stopped: Instant,
    pub(super) in_sync_again: Option<Instant>,
    pub(super) fault: DiskFaultKind,
}

impl FinishedRun<'_> {
    /// What came of a start that a broker `found` missing. It does harm only if a leader is elected for its log before the
    /// replica is in sync again: another broker, or this one after it has given up records.
    pub(super) fn passed_over(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        found: Instant,
    ) -> Option<PassedOver> {
        let fault = self.counts_as_empty(log, broker, found)?;
        let stopped = self.ends_since_read(log, broker, found).1.first().map_or(found, |it| it.at);
        let (mut is_back, mut has_cut, mut does_harm) = (false, false, false);
        let (mut in_sync, mut eligible): (&[NodeId], &[NodeId]) = (&[], &[]);
        let mut in_sync_again = None;
        for it in self.happenings_of_log(log) {
            let What::Event(event) = &it.what else { continue };
            let is_own = found <= it.at && it.node == Some(broker);
            match event {
                Event::Recovered { .. } => is_back |= is_own,
                Event::EligibleLeadersChanged { elr, .. } => eligible = elr,
                Event::Truncated { .. } => has_cut |= is_own,
                Event::LeaderElected { leader: Some(leader), .. } if is_back => {
                    // Without eligible leader replicas the last one stays in the ISR, and its loss has a rule of its own.
                    let is_trusted = in_sync.contains(leader) || eligible.contains(leader);
                    does_harm |= !is_trusted && (*leader != broker || has_cut);
                }
                _ => {}
            }
            if let Event::IsrChanged { isr, .. } | Event::LeaderElected { isr, .. } = event {
                in_sync = isr;
                // Until the broker is back, an ISR that names it means its last process.
                if is_back && isr.contains(&broker) {
                    in_sync_again = Some(it.at);
                    break;
                }
            }
        }
        does_harm.then_some(PassedOver { stopped, in_sync_again, fault })
    }

    /// The fault of the disk for which a log counts as empty at a time. A bad flush has cost it its first segment; or that
    /// or rot has cost it the note of where it begins, so that what retention had deleted seems to be missing. `longest-log-leads`
    /// prefers any log with records to it, since the others would delete their first records, too.
    pub(super) fn counts_as_empty(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        at: Instant,
    ) -> Option<DiskFaultKind> {
        if self.plan.protocol.last_resort != LastResort::LongestLog {
            return None;
        }
        let rot = self.rot_in_start_note(log, broker, at);
        let flushes = self.bad_flushes(log, broker, FileKind::Log).filter_map(|(time, fault)| {
            let since = self.stops()[self.stops().partition_point(|it| it.at < *time.start())..].iter();
            // A bad flush takes nothing while the power is on.
            let mut own = since.take_while(|it| it.at <= at).filter(|it| it.node == Some(broker));
            Some((own.find(|it| it.what == What::PowerLost)?.at, fault))
        });
        let (since, fault) =
            rot.map(|at| (at, ROT)).into_iter().chain(flushes).min_by_key(|(since, _)| *since)?;
        // It tells of it at every boot, before it is back.
        let (all, mut is_in_boot) = (self.happenings_of_log(log), false);
        for it in all[..all.partition_point(|it| it.at <= at)].iter().rev().take_while(|it| since <= it.at) {
            let What::Event(event) = &it.what else { continue };
            match event {
                Event::IsrChanged { isr, .. } | Event::LeaderElected { isr, .. }
                    if !is_in_boot && isr.contains(&broker) =>
                {
                    break;
                }
                _ if it.node != Some(broker) => {}
                Event::RecoveryCut { reason: Event::MISSING_START, .. } => return Some(fault),
                Event::Recovered { .. } if is_in_boot => break,
                Event::Recovered { .. } => is_in_boot = true,
                _ => {}
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::PartitionEpoch;
    use tribunal_engine::offset::Offset;

    use super::*;
    use crate::checker::sample::Sample;

    #[test]
    fn the_first_batches_are_lost_if_a_log_comes_back_without_them_and_had_not_deleted_them() {
        let lost = |deleted: i64| {
            let mut sample = Sample::new();
            (0..4).for_each(|offset| sample.append(1, offset, offset, 1, false));
            let (partition, log_start) = (sample.partition.clone(), Offset(deleted));
            sample.event(1, Event::LogStart { partition, log_start });
            sample.comes_back_without_its_start(1, 4);
            let run = sample.finished();
            let batches = run.losses(&sample.partition, None).iter().flat_map(|loss| &loss.cut.lost);
            batches.map(|batch| batch.base.0).collect::<Vec<_>>()
        };
        assert_eq!([lost(0), lost(1)], [vec![0], vec![]]);
    }

    #[test]
    fn what_a_log_without_its_start_gives_up_is_lost_to_the_disk_until_it_is_in_sync_again() {
        let blamed = |last_resort: LastResort, spoil: fn(&mut Sample), is_in_sync_again: bool| {
            let mut sample = Sample::new();
            sample.plan.protocol.last_resort = last_resort;
            // Retention has deleted the first record.
            let (partition, log_start) = (sample.partition.clone(), Offset(1));
            sample.event(1, Event::LogStart { partition, log_start });
            (1..4).for_each(|offset| sample.append(1, offset, offset, 1, false));
            spoil(&mut sample);
            sample.comes_back_without_its_start(1, 4);
            if is_in_sync_again {
                let (partition, isr) = (sample.partition.clone(), vec![NodeId(1), NodeId(2)]);
                sample.event(100, Event::IsrChanged { partition, isr, partition_epoch: PartitionEpoch(3) });
            }
            sample.elect(2, 2, &[2]);
            sample.truncate(1, 3);
            let run = sample.finished();
            run.losses(&sample.partition, None)
                .iter()
                .find_map(|loss| loss.disk_fault)
                .map(DiskFaultKind::name)
        };
        let lies: fn(&mut Sample) = |it| it.disk_fault("fsync-lies", &[1], 1);
        let own = |spoil| blamed(LastResort::LongestLog, spoil, false);
        assert_eq!(own(lies), Some("fsync-lies"));
        assert_eq!(own(|it| it.rots(1, "orders-0/log-start-offset-checkpoint")), Some("disk-corrupt"));
        assert_eq!(own(|_| {}), None, "the power alone takes no start");
        assert_eq!(own(|it| it.rots(1, "orders-0/0.index")), None, "another file");
        let mut crashed = Sample::new();
        crashed.plan.protocol.last_resort = LastResort::LongestLog;
        lies(&mut crashed);
        crashed.process(1, What::Crashed);
        let (partition, reason) = (crashed.partition.clone(), Event::MISSING_START);
        crashed.event(1, Event::RecoveryCut { partition, at: Offset(1), bytes: 0, reason });
        let run = crashed.finished();
        assert_eq!(
            run.counts_as_empty(&crashed.partition, NodeId(1), run.end),
            None,
            "the lies took nothing"
        );
        assert_eq!(own(|it| it.disk_fault("fsync-lies", &[2], 1)), None, "another disk");
        assert_eq!(blamed(LastResort::LongestLog, lies, true), None);
        assert_eq!(blamed(LastResort::LastKnownLeader, lies, false), None, "Kafka elects such a log");
    }

    #[test]
    fn a_log_that_is_passed_over_is_lost_with_what_it_had_deleted() {
        let excuse = |then: fn(&mut Sample)| {
            let mut sample = Sample::new();
            sample.plan.protocol.last_resort = LastResort::LongestLog;
            for broker in [1, 2, 3] {
                (0..4).for_each(|offset| sample.append(broker, offset, offset, 1, false));
            }
            sample.event(1, Event::LogStart { partition: sample.partition.clone(), log_start: Offset(1) });
            sample.disk_fault("fsync-lies", &[1], 1);
            sample.comes_back_without_its_start(1, 4);
            sample.power_cycle(2, 0);
            then(&mut sample);
            let run = sample.finished();
            run.too_many_copies_lost(&sample.partition, Offset::ZERO, None, run.end).map(|it| it.setting)
        };
        assert_eq!(excuse(|it| it.elect(2, 2, &[2])).as_deref(), Some("fsync-lies (faulty hardware)"));
        assert_eq!(excuse(|_| {}), None, "one copy is not too many");
        assert_eq!(excuse(|it| it.elect(1, 2, &[1])), None, "it leads with all that it has");
        let within_the_isr = |it: &mut Sample| {
            let (partition, isr) = (it.partition.clone(), vec![NodeId(2), NodeId(3)]);
            it.event(100, Event::IsrChanged { partition, isr, partition_epoch: PartitionEpoch(3) });
            it.elect(2, 2, &[2]);
        };
        assert_eq!(excuse(within_the_isr), None, "no logs were compared");
    }
}
