//! What a run says about one lost record: its batch, who held it, the fault, the election, the cuts.

use std::collections::BTreeSet;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{BatchId, ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::record::{BatchBuilder, Compression, RecordBatch};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::disk_fault::DiskFaultKind;

use super::cause::{BrokerFailure, Removal};
use crate::checker::no_acked_record_lost::Lost;
use crate::evidence::fault::{FaultRecord, FaultTarget};
use crate::evidence::history::{History, RecordId, Send, key_bytes};
use crate::evidence::view::{
    Acknowledgement, Append, ClusterEvent, ClusterEventKind, Cut, Deletion, PartitionView,
};
use crate::ledger::{Entry, IN_TRANSIT, Place, Takeover};
use crate::run::RunOutcome;

/// Bytes of values packed into batches to find a record by its content: that takes a few milliseconds.
const BUILT_MAX: usize = 1 << 20;

/// An election after the acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Election {
    /// When the controller decided.
    pub(super) at: Instant,
    /// When the new leader took over, or when the controller decided.
    pub(super) effective: Instant,
    pub(super) leader: NodeId,
    pub(super) epoch: LeaderEpoch,
    pub(super) reason: ElectionReason,
    /// The log end offset the new leader began with.
    pub(super) end: Offset,
}

/// Everything found about one lost record.
pub(super) struct Trace<'a> {
    pub(super) state: Option<&'a PartitionView>,
    pub(super) offset: Option<Offset>,
    pub(super) epoch: Option<LeaderEpoch>,
    /// The broker's side of the acknowledgement.
    pub(super) given: Option<Acknowledgement>,
    /// The batch that held it.
    pub(super) batch: Option<BatchId>,
    /// Who had it when it was acknowledged.
    pub(super) held_by: Vec<NodeId>,
    /// The broker that led when it was sent: the one that wrote it first, if one did.
    pub(super) leader: Option<NodeId>,
    /// What struck that broker.
    pub(super) fault: Option<&'a ClusterEvent>,
    /// The fault of the scenario that the ledger has for the loss.
    pub(super) blamed: Option<&'a FaultRecord>,
    /// That fault removed or corrupted files.
    pub(super) took_files: bool,
    /// The election of the leader that went on without the record.
    pub(super) election: Option<Election>,
    /// The cuts that removed copies, by time.
    pub(super) cuts: Vec<&'a Cut>,
    /// What retention deleted it with, if nothing else took it.
    pub(super) deletion: Option<&'a Deletion>,
}

impl<'a> Trace<'a> {
    /// Collects what is known of a lost record.
    pub(super) fn of(plan: &Plan, run: &'a RunOutcome, lost: &Lost<'_>) -> Trace<'a> {
        let state = run.view.partitions.get(lost.partition);
        let seen = seen_by_a_reader(&run.history, lost.partition, lost.send.record);
        let seen = seen.or_else(|| match lost.offset {
            Some(_) => None,
            None => found_by_content(plan, &run.history, state?, lost),
        });
        let offset = lost.offset.or(seen.map(|(offset, _)| offset));
        let answer = state.zip(offset).and_then(|(state, offset)| match seen {
            Some((_, epoch)) if lost.offset.is_none() => {
                let covers = |append: &&Append| {
                    append.batch.epoch == epoch && append.batch.base <= offset && offset <= append.batch.last
                };
                state.appends.iter().find(covers).map(unanswered)
            }
            _ => state.acknowledgement(offset, lost.send.completed).cloned(),
        });
        let given = answer.as_ref();
        // A leader that recognizes a retry acknowledges a batch of an earlier epoch.
        let batch = state
            .zip(given)
            .zip(offset)
            .and_then(|((state, given), offset)| Some(state.held(given.broker, offset, given.at)?.batch));
        let epoch = batch
            .map(|batch| batch.epoch)
            .or(given.map(|given| given.epoch))
            .or(seen.map(|(_, epoch)| epoch));
        let written = state
            .zip(batch)
            .and_then(|(state, batch)| state.appends.iter().find(|append| append.batch == batch));
        let held_by = state.zip(batch).zip(given).map(|((state, batch), given)| {
            let brokers = state.replicas.keys().copied();
            brokers.filter(|broker| holds_at(state, *broker, &batch, given.at)).collect()
        });
        let leader = written
            .map(|append| append.broker)
            .or(given.map(|given| given.broker))
            .or_else(|| led_at(run, lost.partition, lost.send.invoked));
        let entry = batch.zip(offset).and_then(|(batch, offset)| {
            run.ledger.ever_taken_by(lost.partition, Place { epoch: batch.epoch, offset })
        });
        // A replica that had the record again had not lost it.
        let cuts: Vec<&Cut> = state.zip(batch).map_or(Vec::new(), |(state, batch)| {
            let is_last = |cut: &Cut| {
                !state.appends.iter().any(|it| it.broker == cut.broker && it.batch == batch && cut.at < it.at)
            };
            state.cuts.iter().filter(|cut| cut.lost.contains(&batch) && is_last(cut)).collect()
        });
        let since = given.map_or(lost.send.invoked, |given| given.at);
        // It was there until it was deleted: no fault and no election has to do with it.
        let deletion = state.zip(offset).and_then(|(state, offset)| state.deletion_of(offset, epoch, since));
        let (entry, cuts) = match deletion {
            Some(_) => (None, Vec::new()),
            None => (entry, cuts),
        };
        let election = entry.and_then(|entry| election(run, lost.partition, entry));
        let blamed = entry.and_then(|entry| run.faults.get(entry.fault?));
        let fault = match entry {
            Some(entry) if let Some(blamed) = blamed => of_entry(run, entry, blamed),
            Some(entry) => entry.origin.and_then(|(node, at)| fault(run, node, since, at, false)),
            // A record that no broker is known to have had was on its way: only what struck then matters.
            None => leader
                .filter(|_| given.is_none())
                .and_then(|leader| fault(run, leader, since, since.after(IN_TRANSIT), true)),
        };
        Trace {
            state,
            offset,
            epoch,
            given: answer,
            batch,
            held_by: held_by.unwrap_or_default(),
            leader,
            fault,
            blamed,
            took_files: blamed.and_then(|fault| fault.planned(plan)).is_some_and(|(_, injection)| {
                match &injection.action {
                    Action::Disk(disk) => matches!(disk.kind, DiskFaultKind::Corrupt { .. }),
                    action => matches!(action, Action::LoseFiles(_)),
                }
            }),
            election,
            cuts,
            deletion,
        }
    }

    /// What struck the leader, as a class.
    pub(super) fn failure(&self) -> BrokerFailure {
        match self.fault.map(|fault| &fault.what) {
            Some(ClusterEventKind::Crashed) => BrokerFailure::Crashed,
            Some(ClusterEventKind::Stopped) => BrokerFailure::Stopped,
            Some(ClusterEventKind::PowerLost) => BrokerFailure::PowerLost,
            Some(ClusterEventKind::Paused) => BrokerFailure::Paused,
            Some(ClusterEventKind::FaultBegan { .. }) => BrokerFailure::OtherFault,
            Some(
                ClusterEventKind::Event(_)
                | ClusterEventKind::Started
                | ClusterEventKind::DiskFailed
                | ClusterEventKind::Resumed
                | ClusterEventKind::FaultEnded { .. }
                | ClusterEventKind::Phase(_),
            )
            | None => BrokerFailure::None,
        }
    }

    /// What removed the last copies, as a class.
    pub(super) fn removal(&self) -> Removal {
        let at_restart = self.cuts.iter().any(|cut| cut.why.is_none());
        let truncated = self.cuts.iter().any(|cut| cut.why.is_some());
        match (at_restart, truncated) {
            (false, false) => Removal::None,
            (true, false) => Removal::LostAtRestart,
            (true, true) => Removal::Both,
            (false, true) => match self.cuts.iter().all(|cut| Some(cut.broker) == self.leader) {
                true => Removal::TruncatedOnReturn,
                false => Removal::Truncated,
            },
        }
    }
}

/// Whether a replica's log held a batch at a time.
pub(super) fn holds_at(state: &PartitionView, broker: NodeId, batch: &BatchId, at: Instant) -> bool {
    let appends = state.appends.iter().filter(|append| append.broker == broker && append.at <= at);
    let Some(taken) = appends.rev().find(|append| append.batch == *batch) else { return false };
    let mut cuts = state.cuts.iter().filter(|cut| cut.broker == broker);
    !cuts.any(|cut| taken.at <= cut.at && cut.at <= at && cut.lost.contains(batch))
}

/// A replica's log at a time, batch by batch.
pub(crate) fn log_at(state: &PartitionView, broker: NodeId, at: Instant) -> Vec<BatchId> {
    let mut cuts = state.cuts.iter().filter(|cut| cut.broker == broker && cut.at <= at).peekable();
    let mut log: Vec<BatchId> = Vec::new();
    for append in state.appends.iter().filter(|append| append.broker == broker && append.at <= at) {
        while let Some(cut) = cuts.next_if(|cut| cut.at <= append.at) {
            log.truncate(log.partition_point(|batch| batch.last < cut.to));
        }
        log.push(append.batch);
    }
    for cut in cuts {
        log.truncate(log.partition_point(|batch| batch.last < cut.to));
    }
    log
}

fn seen_by_a_reader(
    history: &History,
    partition: &TopicPartition,
    record: RecordId,
) -> Option<(Offset, LeaderEpoch)> {
    history.readers.iter().find_map(|reader| {
        let index = reader.partitions.iter().position(|candidate| candidate == partition)?;
        let read = reader.reads.iter().find(|read| {
            read.record == Some(record) && usize::try_from(read.partition).is_ok_and(|known| known == index)
        })?;
        Some((read.offset, read.leader_epoch))
    })
}

/// What a leader has instead of an acknowledgement that nobody wanted: acks=0.
fn unanswered(append: &Append) -> Acknowledgement {
    let Append { at, broker, batch } = *append;
    let BatchId { base, last, epoch, .. } = batch;
    Acknowledgement { at, broker, base, last, epoch, acks: Acks::None, isr: [].into() }
}

/// Where a record was written that was sent with acks=0: the batch with the checksum that its producer's records of that time
/// have. Such a producer has neither id nor sequence numbers, so the checksum is of what is known here. A broker that
/// compresses batches anew changes it; then nothing is found.
fn found_by_content(
    plan: &Plan,
    history: &History,
    state: &PartitionView,
    lost: &Lost<'_>,
) -> Option<(Offset, LeaderEpoch)> {
    let writer = plan.writers().find(|writer| lost.producer.table.as_deref() == Some(writer.name))?;
    let sends = history.sends.get(lost.send.record.producer as usize)?;
    let here = |send: &&Send| send.placed == Some(lost.partition.partition);
    let sends: Vec<&Send> = sends.iter().filter(here).collect();
    let place = sends.iter().position(|send| send.record == lost.send.record)?;
    let until = lost.send.completed.unwrap_or(lost.send.invoked).after(IN_TRANSIT);
    let mut appends: Vec<&Append> = state.appends.iter().collect();
    appends.retain(|append| lost.send.invoked <= append.at && append.at <= until);
    // Followers have the same batches.
    let mut seen = BTreeSet::new();
    appends.retain(|append| seen.insert((append.batch.epoch, append.batch.base)));
    let mut built = 0;
    for append in appends {
        let count = usize::try_from(append.batch.last.since(append.batch.base) + 1).ok()?;
        for first in (place + 1).saturating_sub(count)..=place {
            let Some(records) = sends.get(first..first + count) else { continue };
            built += records
                .iter()
                .map(|send| send.size + history.header_bytes(send.record) as usize)
                .sum::<usize>();
            if built > BUILT_MAX {
                return None;
            }
            if checksum(history, records, writer.config.compression) == Some(append.batch.crc) {
                let offset = append.batch.base.plus(i64::try_from(place - first).ok()?);
                return Some((offset, append.batch.epoch));
            }
        }
    }
    None
}

/// The checksum of a batch of these records from a producer without an id.
fn checksum(history: &History, records: &[&Send], compression: Compression) -> Option<u32> {
    let mut batch = BatchBuilder::new(compression);
    for send in records {
        let (key, value) = (send.key.map(key_bytes), history.value(send.record, send.size));
        let headers = history.headers_of(send.record);
        let headers: Vec<_> = headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
        batch.push(send.timestamp, key.as_deref(), value.as_deref(), &headers);
    }
    RecordBatch::parse(batch.build()).ok().map(|batch| batch.crc())
}

fn led_at(run: &RunOutcome, wanted: &TopicPartition, at: Instant) -> Option<NodeId> {
    let until = run.view.cluster_events.iter().take_while(|cluster_event| cluster_event.at <= at);
    let leaders = until.filter_map(|cluster_event| match &cluster_event.what {
        ClusterEventKind::Event(Event::LeaderElected { partition, leader: Some(leader), .. })
            if partition == wanted =>
        {
            Some(*leader)
        }
        _ => None,
    });
    leaders.last()
}

/// The election of the leader that an entry names.
fn election(run: &RunOutcome, wanted: &TopicPartition, entry: &Entry) -> Option<Election> {
    let Takeover { leader, epoch, end } = entry.takeover?;
    let told = |is_it: &dyn Fn(&Event) -> bool| {
        run.view.cluster_events.iter().find(
            |cluster_event| matches!(&cluster_event.what, ClusterEventKind::Event(event) if is_it(event)),
        )
    };
    let decided = told(
        &|event| matches!(event, Event::LeaderElected { partition, epoch: its, .. } if partition == wanted && *its == epoch),
    )?;
    let began = told(
        &|event| matches!(event, Event::BecameLeader { partition, epoch: its, .. } if partition == wanted && *its == epoch),
    )?;
    let ClusterEventKind::Event(Event::LeaderElected { reason, .. }) = decided.what else { return None };
    Some(Election { at: decided.at, effective: began.at, leader, epoch, reason, end })
}

/// What befell the process at which an entry began, or else the start of its fault.
fn of_entry<'a>(run: &'a RunOutcome, entry: &Entry, blamed: &FaultRecord) -> Option<&'a ClusterEvent> {
    let (node, at) = entry.origin?;
    let since = blamed.began.unwrap_or(at);
    let mut own =
        run.view.cluster_events.iter().filter(|it| it.node == Some(node) && (since..=at).contains(&it.at));
    let stop = own.rfind(|it| {
        matches!(
            it.what,
            ClusterEventKind::Crashed
                | ClusterEventKind::Stopped
                | ClusterEventKind::PowerLost
                | ClusterEventKind::Paused
        )
    });
    stop.or_else(|| start_of(run, blamed))
}

/// The happening with which a fault began.
pub(super) fn start_of<'a>(run: &'a RunOutcome, fault: &FaultRecord) -> Option<&'a ClusterEvent> {
    let label = fault.label();
    run.view
        .cluster_events
        .iter()
        .find(|it| matches!(&it.what, ClusterEventKind::FaultBegan { fault, .. } if *fault == label))
}

/// What struck a broker after `since` and before `until`: what befell its process, or else a fault of the scenario
/// that was on at that time and names the broker. With `or_any` it need not name it.
fn fault(
    run: &RunOutcome,
    broker: NodeId,
    since: Instant,
    until: Instant,
    or_any: bool,
) -> Option<&ClusterEvent> {
    let before = |cluster_event: &&ClusterEvent| cluster_event.at <= until;
    let stopped = |what: &ClusterEventKind| {
        matches!(
            what,
            ClusterEventKind::Crashed
                | ClusterEventKind::Stopped
                | ClusterEventKind::PowerLost
                | ClusterEventKind::Paused
        )
    };
    let runs =
        |what: &ClusterEventKind| matches!(what, ClusterEventKind::Started | ClusterEventKind::Resumed);
    let own = || {
        run.view
            .cluster_events
            .iter()
            .filter(before)
            .filter(|cluster_event| cluster_event.node == Some(broker))
    };
    let mut stops: Vec<&ClusterEvent> = Vec::new();
    let mut is_running = true;
    for cluster_event in
        own().filter(|cluster_event| stopped(&cluster_event.what) || runs(&cluster_event.what))
    {
        let was_running = std::mem::replace(&mut is_running, runs(&cluster_event.what));
        if cluster_event.at < since {
            stops = if is_running { Vec::new() } else { vec![cluster_event] };
        } else if !is_running
            && (was_running || stops.last().is_some_and(|last| last.what == ClusterEventKind::Paused))
        {
            stops.push(cluster_event);
        }
    }
    // The record has outlived all but the last before its loss.
    let process = stops.last().copied();

    let mut active: Vec<&ClusterEvent> = Vec::new();
    for cluster_event in run.view.cluster_events.iter().filter(before) {
        match &cluster_event.what {
            ClusterEventKind::FaultBegan { .. } => active.push(cluster_event),
            ClusterEventKind::FaultEnded { fault } if cluster_event.at < since => active.retain(
                |began| !matches!(&began.what, ClusterEventKind::FaultBegan { fault: name, .. } if name == fault),
            ),
            _ => {}
        }
    }
    let names = |began: &&&ClusterEvent| match &began.what {
        ClusterEventKind::FaultBegan { targets, .. } => targets.contains(&FaultTarget::Broker(broker)),
        _ => false,
    };
    process.or_else(|| active.iter().rev().find(names).or(active.last().filter(|_| or_any)).copied())
}
