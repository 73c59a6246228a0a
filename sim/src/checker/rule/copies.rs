//! Copies of records that went with the power of their machines, rotted on their disks, or were in files that are gone, and when
//! that is enough to lose a record.

use std::cell::{OnceCell, RefMut};
use std::collections::BTreeSet;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::log::LogSettings;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::EligibleLeaders;

use super::super::FinishedRun;
use super::restart::{Loss, Taken};
use super::{Excuse, TOO_SOON, broken_disk};
use crate::evidence::view::{Append, Cut, LOST_AT_RESTART, PartitionView, What, holds};
use crate::scenario::disk_fault::DiskFaultKind;
use crate::scenario::file_loss::FileLossKind;

/// A copy that a replica lost, and until when it was without it.
type Missing<'a> = (&'a Loss<'a>, Instant);

/// The copies of a record that were missing at one time.
#[derive(Clone, Debug)]
struct LostCopies {
    at: Instant,
    /// Whose they were.
    brokers: BTreeSet<NodeId>,
    /// A fault of a disk without which one of them might have stayed.
    disk_fault: Option<DiskFaultKind>,
    /// The fault by which files of one of them are gone.
    files: Option<FileLossKind>,
    /// Their brokers stopped one after the other.
    in_turn: bool,
}

impl LostCopies {
    fn at(missing: &[Missing<'_>], at: Instant) -> LostCopies {
        let then = missing.iter().filter(|(loss, until)| loss.stopped <= at && at < *until);
        let then = then.map(|(loss, _)| loss);
        LostCopies {
            at,
            brokers: then.clone().map(|loss| loss.cut.broker).collect(),
            disk_fault: then.clone().find_map(|loss| loss.disk_fault),
            files: then.clone().find_map(|loss| loss.files),
            in_turn: then.clone().any(|loss| loss.stopped != at),
        }
    }
}

/// What became of the copies of a record in the course of a run.
#[derive(Clone, Debug)]
pub(super) struct Fate {
    /// The moments that were no better than any before them, by time.
    worst: Vec<LostCopies>,
    /// When a replica that had lost it unnoticed was elected all the same.
    trusted: Option<(Instant, Taken)>,
    /// When the last known leader was elected without it.
    last_known: OnceCell<Option<(Instant, Excuse)>>,
}

impl Fate {
    fn worst_by(&self, by: Instant) -> Option<&LostCopies> {
        self.worst[..self.worst.partition_point(|lost| lost.at <= by)].last()
    }
}

impl FinishedRun<'_> {
    /// The copies of the batch at `offset` (of `epoch`, if it is known) that went with the power, rotted or were in files that are gone.
    fn missing_copies(
        &self,
        partition: &TopicPartition,
        state: &PartitionView,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
    ) -> Vec<Missing<'_>> {
        // A replica that copied a compacted log has a gap there. The batch behind it stands for the place, but for no record.
        let batch_of = |cut: &Cut| {
            let batch = *cut.lost.get(cut.lost.partition_point(|batch| batch.last < offset))?;
            let is_gap =
                epoch.is_none() && cut.to <= offset && offset < batch.base.min(state.compacted_before);
            (is_gap || holds(&batch, offset, epoch)).then_some(batch)
        };
        // So does the first batch of a replica that began to copy when retention had deleted the place.
        let was_past = |cut: &Cut| {
            epoch.is_none()
                && cut.to <= offset
                && cut.lost.first().is_some_and(|first| offset < first.base)
                && state.was_deleted(offset, cut.at)
        };
        let losses = self.losses(partition, epoch).iter();
        let losses = losses.filter(|loss| batch_of(loss.cut).is_some() || was_past(loss.cut));
        // Who was only copying it anew has not promised to have it: a crash of its process may take it then.
        let mut had_lost_it = BTreeSet::new();
        let losses = losses.filter(|loss| {
            if loss.has_cause {
                had_lost_it.insert(loss.cut.broker);
            }
            had_lost_it.contains(&loss.cut.broker)
        });
        // Who has another record at the place no longer misses the first.
        let others = if epoch.is_none() { self.appends_at(partition, offset, None) } else { Vec::new() };
        losses
            .map(|loss| {
                let later = &others[others.partition_point(|it| it.at <= loss.cut.at)..];
                let replaced = later.iter().find(|it| it.broker == loss.cut.broker).map(|it| it.at);
                let (offset, epoch) =
                    batch_of(loss.cut).map_or((offset, epoch), |it| (offset.max(it.base), Some(it.epoch)));
                let again = self.copied_again(partition, loss.cut, offset, epoch);
                let until = [again, replaced, loss.until].into_iter().flatten().min();
                (loss, until.unwrap_or(Instant::from_nanos(u64::MAX)))
            })
            .collect()
    }

    /// `None` if no replica has lost anything that could be it.
    fn fate(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
    ) -> Option<RefMut<'_, Fate>> {
        let state = self.partition(partition).filter(|_| !self.losses(partition, epoch).is_empty())?;
        let trace = || self.trace_fate(partition, &self.missing_copies(partition, state, offset, epoch));
        let place = (partition.clone(), offset, epoch);
        Some(RefMut::map(self.known.fates.borrow_mut(), |known| known.entry(place).or_insert_with(trace)))
    }

    fn trace_fate(&self, partition: &TopicPartition, missing: &[Missing<'_>]) -> Fate {
        // With flush.messages=1 the power takes only copies that do not count yet: however many, they must not hide a disk's fault.
        let is_flushed = self.flush_messages(partition) == Some(1);
        let weight = |lost: &LostCopies| {
            (is_flushed && (lost.disk_fault.is_some() || lost.files.is_some()), lost.brokers.len())
        };
        let mut worst: Vec<LostCopies> = Vec::new();
        for moment in missing.iter().map(|(loss, _)| loss.stopped).collect::<BTreeSet<_>>() {
            let lost = LostCopies::at(missing, moment);
            if worst.last().is_none_or(|before| weight(before) <= weight(&lost)) {
                worst.push(lost);
            }
        }
        // There is one for each lost record.
        worst.shrink_to_fit();
        let trusted =
            missing.iter().filter_map(|(loss, until)| loss.trusted.filter(|(elected, _)| elected < until));
        Fate { worst, trusted: trusted.min_by_key(|(elected, _)| *elected), last_known: OnceCell::new() }
    }

    /// When a replica had the batch at `offset` again after a cut. If its epoch is not known, any batch from there on counts.
    fn copied_again(
        &self,
        partition: &TopicPartition,
        cut: &Cut,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
    ) -> Option<Instant> {
        let is_own = |append: &&Append| append.broker == cut.broker && cut.at < append.at;
        let again = match epoch {
            Some(_) => self.appends_at(partition, offset, epoch).into_iter().find(is_own),
            None => {
                let all = &self.partition(partition)?.appends;
                let later = all.iter().skip(all.partition_point(|append| append.at <= cut.at));
                later.filter(is_own).find(|append| offset <= append.batch.last)
            }
        };
        again.map(|append| append.at)
    }

    /// How many replicas a partition had at a time, if its creation was seen. One that was added protects nothing before it has
    /// been in sync.
    fn replicas_at(&self, wanted: &TopicPartition, at: Instant) -> Option<usize> {
        let mut known = self.known.replicas.borrow_mut();
        *known.entry((wanted.clone(), at)).or_insert_with(|| self.count_replicas(wanted, at))
    }

    fn count_replicas(&self, wanted: &TopicPartition, at: Instant) -> Option<usize> {
        let mut replicas: Option<BTreeSet<NodeId>> = None;
        for happening in self.happenings_of(wanted).iter().take_while(|it| it.at <= at) {
            let What::Event(event) = &happening.what else { continue };
            match event {
                Event::LeaderElected { partition, isr, reason: ElectionReason::Created, .. }
                    if partition == wanted =>
                {
                    replicas = Some(isr.iter().copied().collect());
                }
                Event::LeaderElected { partition, isr, .. } | Event::IsrChanged { partition, isr, .. }
                    if partition == wanted =>
                {
                    replicas.as_mut()?.extend(isr);
                }
                Event::ReplicaRemoved { partition, .. } if partition == wanted => {
                    replicas.as_mut()?.retain(|broker| Some(*broker) != happening.node);
                }
                _ => {}
            }
        }
        replicas.map(|replicas| replicas.len())
    }

    /// Excuses that a committed record was gone `by` a time: as many copies as `min.insync.replicas` had gone with the power of their
    /// machines or rotted. Fewer are never too many: a replica that has left the ISR is still eligible to lead while
    /// the ISR is below the minimum (KIP-966).
    pub(in crate::checker) fn too_many_copies_lost(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
        by: Instant,
    ) -> Option<Excuse> {
        let (state, fate) = (self.partition(partition)?, self.fate(partition, offset, epoch)?);
        let lost = fate.worst_by(by)?;
        let (replicas, min) = self.replicas_and_minimum(partition, state, lost.at);
        if lost.brokers.len() >= min {
            return self.excuse_lost_copies(partition, lost, (replicas, min));
        }
        let last_known =
            fate.last_known.get_or_init(|| self.last_known_leader_lost(partition, offset, epoch));
        let last_known = last_known.clone().filter(|(elected, _)| *elected <= by);
        last_known.map(|(_, excuse)| excuse).or_else(|| self.last_in_sync_lost()).or_else(|| {
            Some(match fate.trusted.filter(|(elected, _)| *elected <= by)?.1 {
                Taken::Files(fault) => trusted_without_files(fault),
                Taken::Disk(fault) => broken_disk(fault),
            })
        })
    }

    /// The same if every replica had lost it.
    pub(super) fn all_copies_lost(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
        by: Instant,
    ) -> Option<Excuse> {
        let (state, fate) = (self.partition(partition)?, self.fate(partition, offset, epoch)?);
        let lost = fate.worst_by(by)?;
        let (replicas, min) = self.replicas_and_minimum(partition, state, lost.at);
        (lost.brokers.len() >= replicas).then(|| self.excuse_lost_copies(partition, lost, (replicas, min)))?
    }

    /// How many replicas protected a record at a time, and how many of them it needed.
    fn replicas_and_minimum(
        &self,
        partition: &TopicPartition,
        state: &PartitionView,
        at: Instant,
    ) -> (usize, usize) {
        let replicas = state.replicas.len().min(self.replicas_at(partition, at).unwrap_or(usize::MAX)).max(1);
        (replicas, state.min_insync_replicas.min(replicas))
    }

    /// What allows the loss of a record, if at least as many copies are lost as it needed.
    fn excuse_lost_copies(
        &self,
        partition: &TopicPartition,
        lost: &LostCopies,
        (replicas, min): (usize, usize),
    ) -> Option<Excuse> {
        if let Some(fault) = lost.disk_fault {
            return Some(broken_disk(fault));
        }
        if let Some(fault) = lost.files {
            return Some(if replicas == 1 {
                Excuse::new("replication.factor=1", "The partition has one replica, and its files were lost.")
            } else if lost.brokers.len() >= replicas && lost.in_turn {
                Excuse::new(
                    format!("{} {TOO_SOON}", fault.name()),
                    "The brokers lost their files one after another, each before the previous one had replicated the records again. No replication factor protects against that.",
                )
            } else if lost.brokers.len() >= replicas {
                Excuse::new(
                    format!("replication.factor={replicas}"),
                    "Every replica was on a disk that was lost: no setting can bring the records back.",
                )
            } else {
                Excuse::new(
                    format!("min.insync.replicas={min}"),
                    "A record can be committed on as few as min.insync.replicas replicas, and that many lost their files.",
                )
            });
        }
        if self.flush_messages(partition) == Some(1) {
            return None;
        }
        let flush = self.flush_setting(partition);
        Some(if replicas == 1 {
            Excuse::new(
                format!("replication.factor=1, {flush}"),
                "The partition has one replica, and Kafka does not wait for fsync: unflushed records were lost when that machine lost power.",
            )
        } else if min == 1 && lost.brokers.len() == 1 {
            Excuse::new(
                "min.insync.replicas=1",
                "With min.insync.replicas=1, the ISR can shrink to a single replica. That replica lost power before flushing the record to disk.",
            )
        } else {
            Excuse::new(
                flush,
                "Kafka does not wait for fsync: an unflushed record survives only if at least one in-sync replica that has it does not lose power, and here all of them lost power.",
            )
        })
    }

    /// The same for a batch behind `offset` that a compaction had seen. A replica may have lost it at a restart, or have compacted
    /// its own log with it and then cut it, because the leader had lost it.
    pub(super) fn compacted_copies_lost(&self, partition: &TopicPartition, offset: Offset) -> Option<Excuse> {
        let mut firsts = self.partition(partition)?.cuts.iter().filter_map(|cut| {
            let first = cut.lost.iter().find(|batch| batch.base > offset);
            let by = Some(cut.broker).filter(|_| cut.why != LOST_AT_RESTART);
            first.filter(|batch| batch.base < self.compacted_by(by, partition, cut.at))
        });
        firsts.find_map(|batch| self.too_many_copies_lost(partition, batch.base, Some(batch.epoch), self.end))
    }

    /// How far compaction had come at a time.
    pub(super) fn compacted_before(&self, wanted: &TopicPartition, at: Instant) -> Offset {
        self.compacted_by(None, wanted, at)
    }

    /// The same on one broker, or on any.
    fn compacted_by(&self, broker: Option<NodeId>, wanted: &TopicPartition, at: Instant) -> Offset {
        let earlier = self.happenings_of(wanted).iter().take_while(|happening| happening.at <= at);
        let there = earlier.filter(|happening| broker.is_none() || happening.node == broker);
        let ends = there.filter_map(|happening| match &happening.what {
            What::Event(Event::Compacted { partition, to, .. }) if partition == wanted => Some(*to),
            _ => None,
        });
        ends.max().unwrap_or(Offset::ZERO)
    }

    /// Excuses the loss of a record by a cluster without eligible leader replicas, as those made before Kafka 4.1 are.
    pub(super) fn last_in_sync_lost(&self) -> Option<Excuse> {
        (self.plan.protocol.eligible_leaders == EligibleLeaders::Off).then(|| {
            Excuse::new(
                "eligible.leader.replicas.version=0",
                "Without eligible leader replicas (KIP-966), the last in-sync replica remains the leader even after losing records in a power failure or with its files, and the other replicas truncate their logs to match it.",
            )
        })
    }

    /// `flush.messages` of the partition's topic; `None` where nothing is flushed by count. With 1 every record is on
    /// the disks of all in-sync replicas before it is acknowledged.
    fn flush_messages(&self, partition: &TopicPartition) -> Option<i64> {
        let topic = self.plan.topics.iter().find(|topic| topic.name == partition.topic)?;
        Some(topic.config.log.flush_messages).filter(|messages| *messages < i64::MAX)
    }

    /// What says when the partition's records are flushed, as the file has it.
    fn flush_setting(&self, partition: &TopicPartition) -> String {
        let topic = self.plan.topics.iter().find(|topic| topic.name == partition.topic);
        let log = topic.map_or(&self.plan.cluster.config.topic_defaults.log, |topic| &topic.config.log);
        self.flush_settings(log, ("flush.messages", "flush.ms"))
    }

    /// What says when a log is flushed, under these names for the count and the time. A time that no broker looks at says nothing.
    pub(super) fn flush_settings(&self, log: &LogSettings, (count, time): (&str, &str)) -> String {
        let by_count = match log.flush_messages {
            i64::MAX => "log.flush.interval.messages (default)".to_owned(),
            messages => format!("{count}={messages}"),
        };
        if self.plan.brokers_look_at_flush_ms() && log.flush_millis < i64::MAX {
            format!("{time}={}, {by_count}", log.flush_millis)
        } else {
            by_count
        }
    }

    /// When a record was lost by an election in which nobody was eligible, and the excuse: as many replicas as
    /// `min.insync.replicas` had stopped uncleanly since the record was written, so that the controller trusts none of
    /// them (KIP-966), and the last known leader, which it takes then, is one whose copy is gone.
    fn last_known_leader_lost(
        &self,
        wanted: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
    ) -> Option<(Instant, Excuse)> {
        let state = self.partition(wanted)?;
        let missing = self.missing_copies(wanted, state, offset, epoch);
        let min = |at: Instant| self.replicas_and_minimum(wanted, state, at).1;
        let happenings = || self.happenings_of(wanted).iter();
        let mut elections = happenings().filter_map(|happening| match &happening.what {
            What::Event(Event::LeaderElected {
                partition,
                leader: Some(leader),
                reason: ElectionReason::LastKnownLeader,
                ..
            }) if partition == wanted => {
                let lost = LostCopies::at(&missing, happening.at);
                lost.brokers.contains(leader).then_some((happening.at, *leader, lost))
            }
            _ => None,
        });
        // The offset may have been used several times: each election counts for the record that stood there then.
        let taken = elections.find(|&(elected, leader, _)| {
            let earlier = || state.appends.iter().take_while(|append| append.at <= elected);
            // That is the one which this leader lost, or the newest if it had a gap there. It need not be the last that
            // was written: a deposed leader goes on writing at offsets that its successor has used.
            let is_own = |cut: &&Cut| cut.broker == leader && cut.why == LOST_AT_RESTART && cut.at <= elected;
            let mut own = state.cuts.iter().rev().filter(is_own).flat_map(|cut| &cut.lost);
            let mut copies = self.appends_at(wanted, offset, None);
            copies.retain(|append| append.at <= elected);
            let all = copies.iter().map(|it| &it.batch).filter(|batch| holds(batch, offset, epoch));
            let stood = own.find(|batch| holds(batch, offset, epoch));
            let epoch = stood.or_else(|| all.max_by_key(|batch| batch.epoch)).map(|batch| batch.epoch);
            copies.retain(|it| Some(it.batch.epoch) == epoch);
            let Some(written) = copies.first() else { return false };
            // A broker that cuts a rotten log after a clean stop does not say that it stopped cleanly.
            let stops = happenings().filter(|it| (written.at..=elected).contains(&it.at)).filter(|it| {
                matches!(it.what, What::Crashed | What::PowerLost)
                    || it.what == What::Stopped && self.cut_rot_after(it)
            });
            // Who copied the log when compaction or retention had removed the record stands for it all the same.
            let came_later = |node: &NodeId| {
                let behind =
                    earlier().find(|it| it.broker == *node && written.at <= it.at && offset < it.batch.base);
                behind.is_some_and(|it| {
                    offset < self.compacted_before(wanted, it.at) || state.was_deleted(offset, it.at)
                })
            };
            let had_it = |node: &NodeId| copies.iter().any(|copy| copy.broker == *node) || came_later(node);
            stops.filter_map(|stop| stop.node).filter(had_it).collect::<BTreeSet<_>>().len() >= min(elected)
        });
        let (elected, _, lost) = taken?;
        let excuse = match (lost.files, lost.disk_fault) {
            (Some(_), _) => Excuse::new(
                format!("min.insync.replicas={}", min(elected)),
                "As many replicas as min.insync.replicas shut down uncleanly, each before the previous one was back in sync. Kafka then considers none of them eligible and elects the last known leader (KIP-966), even though its files were lost. To keep a broker with a new disk from becoming leader, start it only when the others are in sync.",
            ),
            (None, Some(rot @ DiskFaultKind::Corrupt { .. })) => broken_disk(rot),
            // A larger minimum loses them, too: no number of replicas protects what one of them had not flushed.
            (None, _) => Excuse::new(
                self.flush_setting(wanted),
                "As many replicas as min.insync.replicas shut down uncleanly, each before the previous one was back in sync. Kafka then considers none of them eligible and elects the last known leader (KIP-966), which had lost the record in a power failure.",
            ),
        };
        Some((elected, excuse))
    }
}

/// The excuse of files that were taken from a broker which had stopped in good order.
pub(super) fn trusted_without_files(fault: FileLossKind) -> Excuse {
    Excuse::new(
        format!("{} after a clean shutdown", fault.name()),
        "A broker that shut down cleanly remains an eligible leader (KIP-966): Kafka trusts its .kafka_cleanshutdown file regardless of what happened to its logs. Delete that file whenever you modify the logs.",
    )
}
