//! Offsets that are committed with a transaction (KIP-98, KIP-447): they are stored at once, and count when it is committed.
//!
//! An offset that was committed later, without a transaction or by another one, is newer whenever the transaction ends
//! (KAFKA-16246).

use std::collections::BTreeMap;

use super::classic::ClassicGroup;
use super::record::Record;
use super::shard::Shard;
use super::{Caller, Outcome};
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{ProducerId, TopicPartition};
use crate::message::{OffsetCommitRequest, OffsetOutcome, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use crate::time::Now;
use crate::variant::Guard;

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
        let mut notes = BTreeMap::new();
        for note in &known {
            if let Event::OffsetCommitted { group, partition, offset, .. } = note {
                notes.insert((group, partition, *offset), note);
            }
        }
        let told = committed.iter().map(|(group, partition, value)| {
            let note = notes.get(&(group, partition, value.offset)).copied();
            // A coordinator that took over since does not know who it was.
            note.cloned().unwrap_or_else(|| Event::OffsetCommitted {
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
