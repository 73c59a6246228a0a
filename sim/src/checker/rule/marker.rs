//! The marker that ends a transaction is a record like others, and may be lost like them. The coordinator does not write it again:
//! the transaction stays open, or ends as the next one of its producer does. Readers learn of aborts from an index, which may rot
//! or be lost.

use std::collections::BTreeSet;

use tribunal_engine::event::{BatchId, Event};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::TransactionProtocol;

use super::super::FinishedRun;
use super::late_request::decided_by_a_late_request;
use super::{Excuse, blame_disk};
use crate::evidence::history::{RecordId, Transaction, TransactionEnd};
use crate::evidence::view::{Append, What};
use crate::scenario::disk_fault::{DiskFaultKind, FileKind};

impl FinishedRun<'_> {
    /// Whether the nearest marker behind a record at `offset` was an abort at `until`, whatever became of it later.
    pub(in crate::checker) fn was_aborted_at(
        &self,
        record: RecordId,
        wanted: &TopicPartition,
        offset: Offset,
        until: Instant,
    ) -> bool {
        self.transaction_of(record).and_then(|(_, one)| self.was_commit_at(one, wanted, offset, until))
            == Some(false)
    }

    /// Whether that marker was a commit, if there was one.
    fn was_commit_at(
        &self,
        one: &Transaction,
        wanted: &TopicPartition,
        offset: Offset,
        until: Instant,
    ) -> Option<bool> {
        let then = self.markers_since(wanted, one.began).iter().filter(|it| it.at <= until);
        let ends = then.filter_map(|it| match &it.what {
            What::Event(Event::TransactionEnded { producer, committed, at, .. })
                if *producer == one.owner.0 && *at > offset =>
            {
                Some((*at, *committed))
            }
            _ => None,
        });
        // Of two at one offset, the later has replaced the other.
        ends.rev().min_by_key(|(at, _)| *at).map(|(_, committed)| committed)
    }

    /// Excuses that a record at `offset` counts although its transaction was aborted: its producer had given it up, the leader took
    /// it behind the marker without asking the coordinator, and the next commit of that producer took it along.
    pub(super) fn written_after_its_abort(&self, wanted: &TopicPartition, offset: Offset) -> Option<Excuse> {
        let setting = super::transaction::left_open_unverified(self.plan)?.setting;
        let record = (*self.history.committed_read.as_ref()?.records.get(wanted)?.get(&offset)?)?;
        let (_, one) = self.transaction_of(record)?;
        let sent = self.history.send(record).filter(|send| send.acknowledged().is_none())?.invoked;
        let since = self.markers_since(wanted, sent).iter();
        let before: Vec<_> = since
            .filter_map(|it| match &it.what {
                What::Event(Event::TransactionEnded { producer, epoch, committed, at, .. })
                    if *producer == one.owner.0 && *at < offset =>
                {
                    Some((*epoch, *committed))
                }
                _ => None,
            })
            .collect();
        // Behind a marker of a newer epoch the leader must refuse the write by itself.
        let is_late =
            before.contains(&(one.owner.1, false)) && before.iter().all(|(epoch, _)| *epoch <= one.owner.1);
        let sentence = "The leader does not verify that a write belongs to an open transaction. A write that arrives after its transaction was aborted is committed with the producer's next transaction (KIP-890).";
        (is_late && self.was_commit_at(one, wanted, offset, self.end)?)
            .then(|| Excuse::new(setting, sentence))
    }

    /// Excuses that readers of committed records take a record at `offset` otherwise than the marker behind it says: the final
    /// read does, or somebody who was `given` it at that time.
    pub(super) fn misread(
        &self,
        one: &Transaction,
        partition: &TopicPartition,
        offset: Offset,
        given: Option<Instant>,
    ) -> Option<Excuse> {
        let (rotten, lost) = (self.rotten_index(partition), self.lost_index(one, partition));
        // An entry that is missing hides no record.
        let hides = rotten.as_ref().map(|(_, excuse)| excuse.clone());
        let (since, shows) = rotten.into_iter().chain(lost).min()?;
        let shown = self.history.committed_read.as_ref().and_then(|read| read.shows(partition, offset));
        if self.was_commit_at(one, partition, offset, self.end)? {
            let mut log = self.history.final_reads.get(partition)?.iter();
            let is_hidden = shown == Some(false) && log.any(|(at, _)| *at == offset);
            hides.filter(|_| is_hidden)
        } else {
            given.map_or(shown == Some(true), |at| since <= at).then_some(shows)
        }
    }

    /// Since when a replica may lack a transaction in its index of aborted ones, and the excuse: a flush of the index lied, and the
    /// power failed. Recovery builds the index anew from the recovery point on, so the broker must have noted one: it does that at
    /// intervals, and when it stops.
    fn lost_index(&self, one: &Transaction, wanted: &TopicPartition) -> Option<(Instant, Excuse)> {
        let first_note = Instant::START.after(self.plan.cluster.config.log_flush_offset_checkpoint_interval);
        let read_back = |broker: NodeId, since: Instant| {
            let own = || self.view.happenings.iter().filter(|it| it.node == Some(broker) && since <= it.at);
            let stopped = own().find(|it| it.what == What::Stopped);
            let noted = stopped.map_or(first_note, |it| it.at.min(first_note));
            let dark = own().find(|it| it.what == What::PowerLost && noted <= it.at)?;
            let back = own().find(|it| {
                dark.at <= it.at && matches!(&it.what, What::Event(Event::Recovered { partition, .. }) if partition == wanted)
            })?;
            Some(back.at)
        };
        let replicas = &self.partition(wanted)?.replicas;
        let lost = replicas.keys().flat_map(|&broker| {
            let lies = self.bad_flushes(wanted, broker, FileKind::Index).filter(|(time, fault)| {
                matches!(fault, DiskFaultKind::FsyncLies { .. }) && one.began <= *time.end()
            });
            lies.filter_map(move |(time, fault)| {
                Some((read_back(broker, one.began.max(*time.start()))?, fault))
            })
        });
        let (since, fault) = lost.min_by_key(|(since, _)| *since)?;
        let sentence = "The disk reported the index of aborted transactions (.txnindex) as flushed, then lost it in a power failure. Kafka does not rebuild the index below the recovery point, so read_committed consumers receive aborted records.";
        Some((since, blame_disk(fault, sentence)))
    }

    /// Excuses that a record at `offset` counts otherwise than its producer was told, because the marker behind it is gone.
    pub(super) fn marker_of_record_lost(
        &self,
        record: RecordId,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<Excuse> {
        self.marker_lost(self.transaction_of(record)?.1, partition, offset, self.end)
    }

    /// Excuses that a record at `offset` counts as aborted: the end of its own transaction was lost and an abort took it along, or a
    /// late request to abort an earlier one came before its commit.
    pub(super) fn aborted_instead(
        &self,
        record: RecordId,
        wanted: &TopicPartition,
        offset: Offset,
    ) -> Option<Excuse> {
        let (number, one) = self.transaction_of(record)?;
        let until = self.marked(one, wanted, offset).unwrap_or(self.end);
        let mut then = self.markers_since(wanted, one.began).iter().take_while(|it| it.at <= until);
        let was_aborted = then.any(|happening| match &happening.what {
            What::Event(Event::TransactionEnded { producer, committed: false, at, .. }) => {
                *producer == one.owner.0 && *at > offset
            }
            _ => false,
        });
        let came_late =
            || decided_by_a_late_request(self, number).filter(|_| one.end == TransactionEnd::Committed);
        was_aborted.then(|| self.end_lost(one, wanted, offset).or_else(came_late))?
    }

    /// Excuses that the marker was gone `by` a time which ended a transaction behind its record at `offset`.
    fn marker_lost(
        &self,
        transaction: &Transaction,
        wanted: &TopicPartition,
        offset: Offset,
        by: Instant,
    ) -> Option<Excuse> {
        // There are several if a leader was deposed before it had committed its marker.
        let markers = || self.markers(transaction, wanted, offset);
        let stayed = markers().enumerate().find(|(_, marker)| self.stayed(wanted, marker));
        let cut = markers().take(stayed.map_or(usize::MAX, |(lost, _)| lost)).find_map(|lost| {
            // It was gone when a later leader wrote the marker that stayed. If a deposed leader wrote that, the time says nothing.
            let next = stayed.map(|(_, next)| next).filter(|next| lost.batch.epoch < next.batch.epoch);
            self.why_gone(wanted, lost, next.map_or(by, |next| by.min(next.at)))
        });
        cut.or_else(|| self.moved_marker(wanted, markers().next()?.batch.base))
    }

    /// What allows that a marker which did not stay was gone `by` a time.
    pub(super) fn why_gone(&self, wanted: &TopicPartition, marker: &Append, by: Instant) -> Option<Excuse> {
        let BatchId { base, epoch, .. } = marker.batch;
        self.cause_of_loss(self.unclean_after(wanted, epoch, by), (wanted, base, Some(epoch)), by)
    }

    /// When the marker was written that ends a transaction behind its record at `offset` in the log as it is at the end.
    pub(super) fn marked(
        &self,
        transaction: &Transaction,
        wanted: &TopicPartition,
        offset: Offset,
    ) -> Option<Instant> {
        Some(self.markers(transaction, wanted, offset).find(|marker| self.stayed(wanted, marker))?.at)
    }

    /// Whether nothing has cut a marker by the end. Where the last leader has a gap, or has deleted its records, only the lineage tells.
    pub(super) fn stayed(&self, wanted: &TopicPartition, marker: &Append) -> bool {
        let log = self.partition(wanted).and_then(|state| {
            state.legitimate_leader().map(|(_, leader)| leader).or(state.replicas.get(&marker.broker))
        });
        let BatchId { base, epoch, .. } = marker.batch;
        log.is_some_and(|log| log.batch_at(base).map_or(base < log.end(), |batch| batch.epoch == epoch))
            && self.left_behind(wanted, base, epoch).is_none()
    }

    /// The markers that the producer of a transaction got behind its record at `offset`, by time.
    fn markers(
        &self,
        transaction: &Transaction,
        wanted: &TopicPartition,
        offset: Offset,
    ) -> impl Iterator<Item = &Append> {
        self.markers_since(wanted, transaction.began).iter().filter_map(move |happening| {
            match &happening.what {
                What::Event(Event::TransactionEnded { producer, at, .. })
                    if *producer == transaction.owner.0 && *at > offset =>
                {
                    self.partition(wanted)?.held(happening.node?, *at, happening.at)
                }
                _ => None,
            }
        })
    }

    /// Whether the marker of a transaction behind its record at `offset` was lost, or the coordinator may have forgotten the
    /// transaction before it had written one and told the producer.
    pub(super) fn end_lost(
        &self,
        one: &Transaction,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<Excuse> {
        self.end_lost_by(one, partition, offset, self.end)
    }

    /// The same by a time.
    pub(super) fn end_lost_by(
        &self,
        one: &Transaction,
        partition: &TopicPartition,
        offset: Offset,
        by: Instant,
    ) -> Option<Excuse> {
        self.marker_lost(one, partition, offset, by).or_else(|| {
            let until = self.marked(one, partition, offset).or_else(|| self.aborted_by(one))?;
            let ended = one.ended.unwrap_or(until);
            let (log, until) = (self.log_of_transactions(&one.id), until.max(ended).min(by));
            let from = self.forerunner(one, partition).unwrap_or(one).began;
            self.coordinator_lost(&log, from, until)
                .or_else(|| self.loaded_uncommitted(&log, from, ended, until))
        })
    }

    /// An earlier transaction that wrote to the partition in the same epoch, though each should have its own: a coordinator that has
    /// forgotten it gives its epoch out again. The leader takes the two for one, so it does not tell the coordinator of the second.
    fn forerunner(&self, one: &Transaction, partition: &TopicPartition) -> Option<&Transaction> {
        if self.plan.protocol.transactions != TransactionProtocol::EpochEach {
            return None;
        }
        let wrote_here = |older: &Transaction| {
            older.records.clone().any(|sequence| {
                let send = self.history.send(RecordId { producer: older.producer, sequence });
                send.is_some_and(|send| send.placed == Some(partition.partition))
            })
        };
        let mut earlier = self.history.transactions.iter().take_while(|older| older.began < one.began);
        earlier.find(|older| older.owner == one.owner && wrote_here(older))
    }

    /// When a coordinator that knows of a transaction has ended it at the latest. Faults may keep it from that.
    fn aborted_by(&self, one: &Transaction) -> Option<Instant> {
        let timeout = self.producer(one.producer)?.config.transaction_timeout;
        let due = one.began.after(timeout + self.plan.cluster.config.transaction.abort_timed_out_interval);
        let faults: BTreeSet<_> = self
            .faults
            .iter()
            .filter_map(|fault| Some((fault.began?, fault.ended.unwrap_or(self.end))))
            .collect();
        let recovery = self.recovery_time();
        Some(
            faults.into_iter().fold(
                due,
                |due, (began, ended)| if began <= due { due.max(ended.after(recovery)) } else { due },
            ),
        )
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::ElectionReason;
    use tribunal_engine::id::ProducerId;

    use super::*;
    use crate::checker::sample::plan;
    use crate::checker::transaction::no_aborted_read::NoAbortedRead;
    use crate::checker::transaction::sample::TransactionSample;
    use crate::checker::transaction::transactions_atomic::TransactionsAtomic;
    use crate::evidence::history::TransactionEnd;

    const ROT: &str = "disk-corrupt (rare hardware)";
    const CLEAN: ElectionReason = ElectionReason::LeaderLost;

    /// A record at offset 0 has a marker behind it. Then a bit rots in a file of broker 1 with that `ending`, which may read it back.
    fn rotted(end: TransactionEnd, committed: bool, ending: &str, restarts: bool) -> TransactionSample {
        let mut run = TransactionSample::new();
        run.transaction(1, end);
        let sample = &mut run.sample;
        let committed_only = "topics = [\"orders\"]\nconfig = { \"isolation.level\" = \"read_committed\" }\n";
        sample.plan = plan(&[("topics = [\"orders\"]\n", committed_only)]);
        sample.log_is(&[(0, 0, 0)]);
        let (partition, producer) = (sample.partition.clone(), ProducerId(7));
        sample.event(1, Event::TransactionEnded { partition, producer, epoch: 1, committed, at: Offset(1) });
        sample.rots(1, &format!("orders-0/0.{ending}"));
        if restarts {
            let partition = sample.partition.clone();
            sample.event(1, Event::Recovered { partition, end: Offset::ZERO });
        }
        run
    }

    #[test]
    fn a_rotten_index_lets_a_record_be_read_otherwise_than_its_marker_says() {
        let setting = |mut run: TransactionSample, seen: &[i64]| {
            run.committed_are(seen);
            let finding = run.finish(TransactionsAtomic);
            run.sample.allows(&TransactionsAtomic, &finding.violations[0]).map(|excuse| excuse.setting)
        };
        let shown = |committed, ending: &str, restarts| {
            setting(rotted(TransactionEnd::Aborted(None), committed, ending, restarts), &[0])
        };
        assert_eq!(shown(false, "txnindex", true).as_deref(), Some(ROT));
        assert_eq!(shown(true, "txnindex", true), None, "the marker is wrong");
        assert_eq!(shown(false, "log", true), None, "the index is sound");
        assert_eq!(shown(false, "txnindex", false), None, "nobody has read it");
        let hidden = |committed| setting(rotted(TransactionEnd::Committed, committed, "txnindex", true), &[]);
        assert_eq!(hidden(true).as_deref(), Some(ROT));
        assert_eq!(hidden(false), None, "the marker is wrong");
    }

    #[test]
    fn a_write_that_comes_after_its_abort_is_committed_with_the_next_transaction_if_nobody_asks() {
        // The record at offset 2 was given up. Markers have an offset, an epoch, and whether they commit.
        let settings = |protocol: TransactionProtocol, asks: bool, markers: &[(i64, i16, bool)]| {
            let mut run = TransactionSample::new();
            run.transaction(0, TransactionEnd::Aborted(None));
            let sample = &mut run.sample;
            sample.plan.protocol.transactions = protocol;
            sample.plan.cluster.config.transaction.partition_verification_enable = asks;
            sample.unknown(0);
            sample.history.transactions[0].records = 0..1;
            sample.log_is(&[(2, 0, 0)]);
            for &(at, epoch, committed) in markers {
                let (partition, producer, at) = (sample.partition.clone(), ProducerId(7), Offset(at));
                sample.event(1, Event::TransactionEnded { partition, producer, epoch, committed, at });
            }
            sample.reader("audit", &[(2, 0, 0)]);
            run.committed_are(&[2]);
            let (torn, read) = (run.finish(TransactionsAtomic), run.finish(NoAbortedRead));
            let torn = run.sample.allows(&TransactionsAtomic, &torn.violations[0]);
            let read = run.sample.allows(&NoAbortedRead, &read.violations[0]);
            [torn, read].into_iter().flatten().map(|excuse| excuse.setting).collect::<Vec<_>>()
        };
        let (old, late) = (TransactionProtocol::EpochOfProducer, [(1, 0, false), (3, 1, true)]);
        assert_eq!(settings(old, false, &late), ["transaction.partition.verification.enable=false"; 2]);
        assert!(settings(old, true, &late).is_empty(), "the leader asks");
        assert!(settings(TransactionProtocol::EpochEach, false, &late).is_empty(), "the epoch tells");
        assert!(settings(old, false, &[(3, 0, true)]).is_empty(), "the write came in time");
        assert!(settings(old, false, &[(0, 0, false), (1, 1, true), (3, 1, true)]).is_empty(), "fenced");
        assert!(settings(old, false, &[(1, 0, false), (3, 1, false)]).is_empty(), "no commit took it");
    }

    #[test]
    fn a_rotten_index_does_not_excuse_what_was_read_before() {
        let setting = |second: u64| {
            let mut run = rotted(TransactionEnd::Aborted(None), false, "txnindex", true);
            run.committed_are(&[]);
            run.audit_reads(&[0], second);
            let finding = run.finish(NoAbortedRead);
            run.sample.allows(&NoAbortedRead, &finding.violations[0]).map(|excuse| excuse.setting)
        };
        assert_eq!(setting(40).as_deref(), Some(ROT));
        assert_eq!(setting(0), None);
    }

    #[test]
    fn a_flush_that_lied_takes_an_abort_only_with_the_power_and_below_a_recovery_point() {
        let setting = |files: &str, committed: bool, ends: &[What]| {
            let mut run = TransactionSample::new();
            run.transaction(
                1,
                if committed { TransactionEnd::Committed } else { TransactionEnd::Aborted(None) },
            );
            run.sample.log_is(&[(0, 0, 0)]);
            run.committed_are(if committed { &[] } else { &[0] });
            let sample = &mut run.sample;
            let (partition, producer, at) = (sample.partition.clone(), ProducerId(7), Offset(1));
            sample.event(1, Event::TransactionEnded { partition, producer, epoch: 1, committed, at });
            let keys =
                format!("action = \"fsync-lies\", target = \"disk(all-brokers)\", files = \"{files}\"");
            sample.fault(&keys, &[1], Some(1));
            for what in ends {
                sample.process(1, what.clone());
            }
            let partition = sample.partition.clone();
            sample.event(1, Event::Recovered { partition, end: Offset::ZERO });
            let finding = sample.finish(TransactionsAtomic);
            sample.allows(&TransactionsAtomic, &finding.violations[0]).map(|excuse| excuse.setting)
        };
        let both = [What::Stopped, What::PowerLost];
        assert_eq!(setting("index", false, &both).as_deref(), Some("fsync-lies (faulty hardware)"));
        assert_eq!(setting("log", false, &both), None, "the index was flushed");
        assert_eq!(setting("index", true, &both), None, "a missing entry hides nothing");
        assert_eq!(setting("index", false, &[What::Stopped]), None, "the page cache has it");
        assert_eq!(setting("index", false, &[What::PowerLost]), None, "recovery reads the whole log");
    }

    #[test]
    fn a_transaction_in_the_epoch_of_a_forgotten_one_may_have_no_end() {
        let setting = |protocol: TransactionProtocol, dark: &[i32], epoch: i16| {
            let mut run = TransactionSample::new();
            run.sample.plan.protocol.transactions = protocol;
            run.sample.plan.cluster.config.transaction.state_log_num_partitions = 1;
            let elected = Event::LeaderElected {
                partition: TopicPartition::new("__transaction_state", 0),
                leader: Some(NodeId(1)),
                epoch: LeaderEpoch(0),
                isr: [1, 2, 3].map(NodeId).to_vec(),
                reason: ElectionReason::Created,
            };
            run.sample.event(100, elected);
            run.transaction(1, TransactionEnd::Aborted(None));
            dark.iter().for_each(|broker| run.sample.power_cycle(*broker, 1));
            run.transaction(1, TransactionEnd::Aborted(None));
            run.sample.history.transactions[1].owner.1 = epoch;
            let (finished, second) = (run.sample.finished(), &run.sample.history.transactions[1]);
            finished.end_lost(second, &run.sample.partition, Offset(1)).map(|excuse| excuse.setting)
        };
        let (each, all) = (TransactionProtocol::EpochEach, [1, 2, 3]);
        assert_eq!(setting(each, &all, 0).as_deref(), Some("log.flush.interval.messages (default)"));
        assert_eq!(setting(each, &all, 1), None, "it has an epoch of its own");
        assert_eq!(setting(each, &[1], 0), None, "the coordinator has lost nothing");
        assert_eq!(setting(TransactionProtocol::EpochOfProducer, &all, 0), None, "all have one epoch");
    }

    #[test]
    fn a_transaction_may_have_no_end_if_a_coordinator_answered_from_what_was_not_committed() {
        // Broker 1 takes over with five records of the coordinator's log, and then broker 2 with `kept` of them.
        let allowed = |committed: i64, kept: i64, is_open: bool| {
            let mut run = TransactionSample::new();
            run.sample.plan.cluster.config.transaction.state_log_num_partitions = 1;
            let log = TopicPartition::new("__transaction_state", 0);
            let takes_over = |run: &mut TransactionSample, broker: i32, start: i64| {
                let (epoch, isr) = (LeaderEpoch(broker), vec![NodeId(broker)]);
                let (leader, reason) = (Some(NodeId(broker)), ElectionReason::LeaderLost);
                let partition = log.clone();
                run.sample
                    .event(100, Event::LeaderElected { partition, leader, epoch, isr: isr.clone(), reason });
                let (partition, start) = (log.clone(), Offset(start));
                run.sample.event(broker, Event::BecameLeader { partition, epoch, start, isr });
            };
            let before = run.sample.tick();
            takes_over(&mut run, 1, 5);
            let (partition, high_watermark) = (log.clone(), Offset(committed));
            run.sample.event(1, Event::HighWatermark { partition, high_watermark });
            run.transaction(1, TransactionEnd::Aborted(None));
            if is_open {
                run.sample.history.transactions[0].began = before;
            }
            takes_over(&mut run, 2, kept);
            let (finished, one) = (run.sample.finished(), &run.sample.history.transactions[0]);
            finished.end_lost(one, &run.sample.partition, Offset(0)).is_some()
        };
        assert!(allowed(4, 4, true));
        assert!(!allowed(4, 5, true), "the next one has it all");
        assert!(!allowed(5, 4, true), "what is committed must stay");
        assert!(!allowed(4, 4, false), "what it loaded was older than the transaction");
    }

    #[test]
    fn no_election_is_to_blame_for_a_marker_that_had_been_replaced_before() {
        // Broker 1 is deposed with a marker that nobody else has, and broker 2 gets another.
        let is_excused = |first: ElectionReason, second: ElectionReason| {
            let mut run = TransactionSample::new();
            run.transaction(1, TransactionEnd::Committed);
            let sample = &mut run.sample;
            [1, 2].into_iter().for_each(|broker| sample.append(broker, 0, 0, 0, broker == 1));
            sample.leads_and_ends(CLEAN, 1, 0);
            sample.leads_and_ends(first, 2, 1);
            sample.elect_because(second, 2, 2, &[2]);
            let record = RecordId { producer: 0, sequence: 0 };
            sample.finished().marker_of_record_lost(record, &sample.partition, Offset(0)).is_some()
        };
        assert!(is_excused(ElectionReason::Unclean, CLEAN));
        assert!(!is_excused(CLEAN, ElectionReason::Unclean));
    }

    /// An aborted record at offset 0 is read as committed. The log goes on to offset 3, with a marker of `producer` at offset
    /// 2, and after a power loss every replica ends at `end`.
    fn excuse(producer: i64, end: i64) -> Option<String> {
        let mut run = TransactionSample::new();
        run.transaction(1, TransactionEnd::Aborted(None));
        run.committed_are(&[0]);
        let sample = &mut run.sample;
        sample.elect(1, 0, &[1, 2, 3]);
        for (offset, broker) in (0..=3).flat_map(|offset| [1, 2, 3].map(|broker| (offset, broker))) {
            sample.append(broker, offset, offset, 0, broker == 1);
        }
        let (partition, producer) = (sample.partition.clone(), ProducerId(producer));
        sample.event(
            1,
            Event::TransactionEnded { partition, producer, epoch: 1, committed: false, at: Offset(2) },
        );
        (1..=3).for_each(|broker| sample.power_cycle(broker, end));
        let finding = sample.finish(TransactionsAtomic);
        sample.allows(&TransactionsAtomic, &finding.violations[0]).map(|excuse| excuse.setting)
    }

    #[test]
    fn only_the_loss_of_its_own_marker_lets_a_transaction_end_otherwise() {
        assert_eq!(excuse(7, 2).as_deref(), Some("log.flush.interval.messages (default)"));
        assert_eq!(excuse(7, 3), None, "what was lost lay behind the marker");
        assert_eq!(excuse(8, 2), None, "the marker was another producer's");
    }
}
