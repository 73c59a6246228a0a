//! Offsets that are committed with a transaction (KIP-98, KIP-447): they are stored at once, and count when it is committed.
//!
//! An offset that was committed later, without a transaction or by another one, is newer whenever the transaction ends
//! (KAFKA-16246).

use super::classic::ClassicGroup;
use super::record::{CommittedOffset, Record};
use super::shard::Shard;
use super::stored::Stored;
use super::{Caller, Outcome};
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{ProducerId, TopicPartition};
use crate::message::{OffsetCommitRequest, OffsetOutcome, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use crate::time::Now;
use crate::variant::Guard;

/// An offset whose transaction is open.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct PendingOffset {
    producer: ProducerId,
    group: String,
    partition: TopicPartition,
    value: CommittedOffset,
    /// A later one counts already.
    is_overtaken: bool,
}

impl PendingOffset {
    fn is_of(&self, group: &str, partition: &TopicPartition) -> bool {
        self.group == group && self.partition == *partition
    }
}

impl Shard {
    /// A producer commits offsets of a group with its transaction. Topics must exist, and the transaction must know that the
    /// group's partition is part of it; whoever calls has looked.
    pub fn commit_in_transaction(
        &mut self,
        now: Now,
        caller: &Caller,
        request: &TxnOffsetCommitRequest,
        out: &mut Outcome,
    ) {
        if request.group_id.is_empty() {
            let refused = |partition: &TopicPartition| OffsetOutcome {
                partition: partition.clone(),
                error: ErrorCode::InvalidGroupId,
            };
            let partitions = request.partitions.iter().map(|commit| refused(&commit.partition)).collect();
            return out.answers.push((caller.ticket, TxnOffsetCommitResponse { partitions }.into()));
        }
        let commit = OffsetCommitRequest {
            group_id: request.group_id.clone(),
            generation: request.generation,
            member_id: request.member_id.clone(),
            group_instance_id: request.group_instance_id.clone(),
            retention_ms: -1,
            partitions: request.partitions.clone(),
        };
        let producer = (request.producer_id, request.producer_epoch);
        self.commit_offsets(now, caller, &commit, Some(producer), out);
    }

    /// Takes in a record that is part of a transaction.
    pub fn replay_in_transaction(&mut self, producer: ProducerId, record: &Record) {
        match record {
            Record::Offset { group, partition, value: Some(value) }
                if self.variant.pending_offsets == Guard::On =>
            {
                self.stored.hold(producer, group, partition, value);
                if self.consumer_group(group).is_none() {
                    self.groups.entry(group.clone()).or_insert_with(|| ClassicGroup::empty(group));
                }
            }
            // Nobody writes anything else.
            record => self.replay(record),
        }
        self.settle_late(Some(producer));
    }

    /// Settles the offsets of ended transactions that were left for later.
    pub(super) fn settle_late(&mut self, of: Option<ProducerId>) {
        let due = |(producer, _): &mut (ProducerId, bool)| of.is_none_or(|of| of == *producer);
        for (producer, commit) in self.unsettled.extract_if(.., due).collect::<Vec<_>>() {
            self.stored.end_transaction(producer, commit);
        }
    }

    /// A transaction has ended: its offsets count, or are forgotten. Tells those that count.
    pub fn end_transaction(&mut self, producer: ProducerId, commit: bool) -> Vec<Event> {
        let known = self.to_tell.remove(&producer).unwrap_or_default();
        if self.variant.pending_offsets == Guard::Off {
            return known;
        }
        if self.variant.offsets_settled == Guard::Off {
            self.unsettled.push((producer, commit));
            return if commit { known } else { Vec::new() };
        }
        let committed = self.stored.end_transaction(producer, commit);
        let told = committed.into_iter().map(|(group, partition, value)| {
            let is_it = |note: &&Event| match note {
                Event::OffsetCommitted { group: of, partition: at, offset, .. } => {
                    (of, at, offset) == (&group, &partition, &value.offset)
                }
                _ => false,
            };
            // A coordinator that took over since does not know who it was.
            known.iter().rev().find(is_it).cloned().unwrap_or_else(|| Event::OffsetCommitted {
                group: group.clone(),
                partition: partition.clone(),
                offset: value.offset,
                member: String::new(),
                epoch: -1,
                current_epoch: -1,
                fenced: false,
            })
        });
        told.collect()
    }
}

impl Stored {
    fn hold(
        &mut self,
        producer: ProducerId,
        group: &str,
        partition: &TopicPartition,
        value: &CommittedOffset,
    ) {
        self.begin(group);
        self.pending.retain(|old| old.producer != producer || !old.is_of(group, partition));
        self.pending.push(PendingOffset {
            producer,
            group: group.to_owned(),
            partition: partition.clone(),
            value: value.clone(),
            is_overtaken: false,
        });
    }

    /// An offset was committed without a transaction, or forgotten.
    pub(super) fn overtake_pending(&mut self, group: &str, partition: &TopicPartition, is_forgotten: bool) {
        if is_forgotten {
            self.pending.retain(|pending| !pending.is_of(group, partition));
        }
        let older = self.pending.iter_mut().filter(|pending| pending.is_of(group, partition));
        older.for_each(|pending| pending.is_overtaken = true);
    }

    fn end_transaction(
        &mut self,
        producer: ProducerId,
        commit: bool,
    ) -> Vec<(String, TopicPartition, CommittedOffset)> {
        let mut committed = Vec::new();
        while let Some(place) = self.pending.iter().position(|pending| pending.producer == producer) {
            let PendingOffset { group, partition, value, is_overtaken, .. } = self.pending.remove(place);
            if !commit || is_overtaken {
                continue;
            }
            let older = self.pending.iter_mut().take(place).filter(|older| older.is_of(&group, &partition));
            older.for_each(|older| older.is_overtaken = true);
            self.store_offset(&group, &partition, &value);
            committed.push((group, partition, value));
        }
        committed
    }

    /// Whether a transaction is open that commits an offset of this partition.
    pub(super) fn has_pending(&self, group: &str, partition: &TopicPartition) -> bool {
        self.pending.iter().any(|pending| pending.is_of(group, partition))
    }

    /// The offsets that count if their transactions are committed, each with its group and partition.
    pub(super) fn pending_offsets(&self) -> impl Iterator<Item = (&str, &TopicPartition, &CommittedOffset)> {
        let newest = self.pending.iter().filter(|pending| !pending.is_overtaken);
        newest.map(|pending| (pending.group.as_str(), &pending.partition, &pending.value))
    }

    /// The partitions of which open transactions commit offsets for a group.
    pub(super) fn pending_of(&self, group: &str) -> impl Iterator<Item = &TopicPartition> {
        self.pending.iter().filter(move |pending| pending.group == group).map(|pending| &pending.partition)
    }
}
