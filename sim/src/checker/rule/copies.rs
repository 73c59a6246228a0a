//! Copies of records that went with the power of their machines, rotted on their disks, or were in files that are gone, and when
//! that is enough to lose a record.

use std::collections::BTreeSet;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::log::LogSettings;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::EligibleLeaders;

use super::super::{FinishedRun, Violation};
use super::restart::{Loss, Taken};
use super::{Excuse, ROT, TOO_SOON, broken_disk};
use crate::evidence::view::{Append, Cut, LOST_AT_RESTART, PartitionView, What, holds};
use crate::scenario::disk_fault::DiskFaultKind;
use crate::scenario::file_loss::FileLossKind;

/// A record whose copies went with the power of their machines, rotted on their disks, or were in files that are gone.
#[derive(Default)]
struct LostCopies {
    /// Whose copies went.
    brokers: BTreeSet<NodeId>,
    /// A fault of a disk without which one of them might have stayed.
    disk_fault: Option<DiskFaultKind>,
    /// The fault by which files of one of them are gone.
    files: Option<FileLossKind>,
    /// When the last of them went.
    at: Option<Instant>,
    /// Their brokers stopped one after the other.
    in_turn: bool,
    /// The excuse if one of them lost files after a clean stop, and was elected all the same.
    trusted: Option<Excuse>,
}

impl FinishedRun<'_> {
    /// Whose copies of the batch at `offset` went with the power, rotted or were in files that are gone (of `epoch`, if it is
    /// known): those that were missing `at` that time, or else at the worst one. A broker that has copied the record anew has lost nothing.
    fn lost_copies(
        &self,
        partition: &TopicPartition,
        state: &PartitionView,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
        at: Option<Instant>,
    ) -> Option<LostCopies> {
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
        let missing: Vec<(&Loss<'_>, Instant)> = losses
            .map(|loss| {
                let (offset, epoch) =
                    batch_of(loss.cut).map_or((offset, epoch), |it| (offset.max(it.base), Some(it.epoch)));
                let again = self.copied_again(partition, loss.cut, offset, epoch);
                (loss, again.unwrap_or(Instant::from_nanos(u64::MAX)))
            })
            .collect();
        let at_once = |now: Instant| {
            missing
                .iter()
                .filter(move |(loss, until)| loss.stopped <= now && now < *until)
                .map(|(loss, _)| *loss)
        };
        // With flush.messages=1 the power takes only copies that do not count yet: however many, they must not hide a disk's fault.
        let is_flushed = self.flush_messages(partition) == Some(1);
        let by_its_disk = |loss: &Loss<'_>| loss.disk_fault.is_some() || loss.files.is_some();
        let weight = |now: &Instant| (is_flushed && at_once(*now).any(by_its_disk), at_once(*now).count());
        let most = at.or_else(|| missing.iter().map(|(loss, _)| loss.stopped).max_by_key(weight));
        let mut lost: Option<LostCopies> = None;
        for loss in most.into_iter().flat_map(at_once) {
            let all = lost.get_or_insert_default();
            all.brokers.insert(loss.cut.broker);
            all.disk_fault = all.disk_fault.or(loss.disk_fault);
            all.files = all.files.or(loss.files);
            all.in_turn |= Some(loss.stopped) != most;
        }
        let trusted =
            missing.iter().find_map(|(loss, until)| loss.trusted.filter(|(elected, _)| elected < until));
        let trusted = trusted.map(|(_, taken)| match taken {
            Taken::Files(fault) => trusted_without_files(fault),
            Taken::Rot => broken_disk(ROT),
        });
        lost.map(|lost| LostCopies { trusted, at: most, ..lost })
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

    /// Excuses the loss of a committed record: as many copies as `min.insync.replicas` went with the power of their
    /// machines or rotted. Fewer are never too many: a replica that has left the ISR is still eligible to lead while
    /// the ISR is below the minimum (KIP-966).
    pub(super) fn too_many_copies_lost(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
    ) -> Option<Excuse> {
        let place = (partition.clone(), offset, epoch);
        let mut known = self.known.copies_lost.borrow_mut();
        known.entry(place).or_insert_with(|| self.excuse_lost_copies(partition, offset, epoch)).clone()
    }

    fn excuse_lost_copies(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
    ) -> Option<Excuse> {
        let state = self.partition(partition)?;
        let lost = self.lost_copies(partition, state, offset, epoch, None)?;
        let then = lost.at.and_then(|at| self.replicas_at(partition, at));
        let replicas = state.replicas.len().min(then.unwrap_or(usize::MAX)).max(1);
        let min = state.min_insync_replicas.min(replicas);
        if lost.brokers.len() < min {
            let excuse = self.last_known_leader_lost(partition, offset, epoch, min);
            return excuse.or_else(|| self.last_in_sync_lost()).or(lost.trusted);
        }
        if let Some(fault) = lost.disk_fault {
            return Some(broken_disk(fault));
        }
        if let Some(fault) = lost.files {
            return Some(if replicas == 1 {
                Excuse::new("replication.factor=1", "The partition has one copy, and its files are gone.")
            } else if lost.brokers.len() >= replicas && lost.in_turn {
                Excuse::new(
                    format!("{} {TOO_SOON}", fault.name()),
                    "One broker after the other lost its files, each before the last one had copied the records again. No number of replicas survives that.",
                )
            } else if lost.brokers.len() >= replicas {
                Excuse::new(
                    format!("replication.factor={replicas}"),
                    "Every copy was on a disk that is gone: no setting brings the records back.",
                )
            } else {
                Excuse::new(
                    format!("min.insync.replicas={min}"),
                    "A record may be committed on as many replicas as min.insync.replicas says, and so many have lost their files.",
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
                "The partition has one copy, and Kafka does not wait for the disk: what was not flushed went with the power of that one machine.",
            )
        } else if min == 1 && lost.brokers.len() == 1 {
            Excuse::new(
                "min.insync.replicas=1",
                "With min.insync.replicas=1 a record may be committed on one replica, and that one lost it with its power before it was on its disk.",
            )
        } else {
            Excuse::new(
                flush,
                "Kafka does not wait for the disk: a record is safe only while one in-sync replica that has it keeps its power, and here none did.",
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
        firsts.find_map(|batch| self.too_many_copies_lost(partition, batch.base, Some(batch.epoch)))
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
                "Without eligible leader replicas (KIP-966) the last replica in sync keeps the leadership, though it has lost records with its power or its files, and the others cut their logs to it.",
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

    /// Excuses the loss of a record by an election in which nobody was eligible: as many replicas as
    /// `min.insync.replicas` had stopped uncleanly since the record was written, so that the controller trusts none of
    /// them (KIP-966), and the last known leader, which it takes then, is one whose copy is gone.
    fn last_known_leader_lost(
        &self,
        wanted: &TopicPartition,
        offset: Offset,
        epoch: Option<LeaderEpoch>,
        min: usize,
    ) -> Option<Excuse> {
        let state = self.partition(wanted)?;
        let happenings = || self.happenings_of(wanted).iter();
        let mut elections = happenings().filter_map(|happening| match &happening.what {
            What::Event(Event::LeaderElected {
                partition,
                leader: Some(leader),
                reason: ElectionReason::LastKnownLeader,
                ..
            }) if partition == wanted => {
                let lost = self.lost_copies(wanted, state, offset, epoch, Some(happening.at))?;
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
            stops.filter_map(|stop| stop.node).filter(had_it).collect::<BTreeSet<_>>().len() >= min
        });
        taken.map(|(_, _, lost)| {
            if lost.files.is_some() {
                return Excuse::new(
                    format!("min.insync.replicas={min}"),
                    "As many replicas as min.insync.replicas stopped uncleanly, one before the other was back in sync: Kafka trusts none of them then and takes the last known leader (KIP-966), though its files are gone. Give a broker with a new disk no chance to lead: start it when the others are in sync.",
                );
            }
            if let Some(rot @ DiskFaultKind::Corrupt { .. }) = lost.disk_fault {
                return broken_disk(rot);
            }
            // A larger minimum loses them, too: no number of replicas protects what one of them had not flushed.
            Excuse::new(
                self.flush_setting(wanted),
                "As many replicas as min.insync.replicas stopped uncleanly, one before the other was back in sync: Kafka trusts none of them then and takes the last known leader (KIP-966), which had lost the record with its power.",
            )
        })
    }

    /// Excuses that the record at an offset was given up: by an unclean election, with the power of too many machines, or because
    /// readers cannot find it.
    pub(in crate::checker) fn given_up(&self, partition: &TopicPartition, offset: Offset) -> Option<Excuse> {
        self.given_up_since(partition, offset, Instant::START)
    }

    /// The same, if it was there at a time.
    pub(in crate::checker) fn given_up_since(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        since: Instant,
    ) -> Option<Excuse> {
        self.unclean_since(partition, since)
            .or_else(|| self.too_many_copies_lost(partition, offset, None))
            .or_else(|| self.misplaced(partition, offset))
    }

    /// Excuses that committed records are gone: by an unclean election, or with the power of too many machines.
    pub(in crate::checker) fn committed_records_given_up(&self, violation: &Violation) -> Option<Excuse> {
        self.after_unclean_election(violation)
            .or_else(|| self.too_many_copies_lost(violation.partition.as_ref()?, violation.offset?, None))
    }

    /// The same for something that went back at the time of the violation: copies that are lost later do not explain it.
    pub(in crate::checker) fn given_up_by_then(&self, violation: &Violation) -> Option<Excuse> {
        let (partition, offset, at) = (violation.partition.as_ref()?, violation.offset?, violation.at?);
        self.after_unclean_election(violation).or_else(|| {
            let mut earlier = self.losses(partition, None).iter().filter(|loss| loss.stopped <= at);
            earlier.find(|loss| loss.has_cause && loss.cut.to <= offset)?;
            self.too_many_copies_lost(partition, offset, None)
        })
    }
}

/// The excuse of files that were taken from a broker which had stopped in good order.
fn trusted_without_files(fault: FileLossKind) -> Excuse {
    Excuse::new(
        format!("{} after a clean stop", fault.name()),
        "A broker that stopped in good order stays eligible to lead (KIP-966): Kafka believes its .kafka_cleanshutdown, whatever became of its logs. Delete that file when you touch them.",
    )
}
