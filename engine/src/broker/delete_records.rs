//! DeleteRecords (KIP-107): log start offsets move forward, and followers follow.
//!
//! The leader moves its own log start at once. The answer waits until the log of every live replica starts there too
//! (Kafka's `DelayedDeleteRecords`): followers learn of the new start with the answer to a fetch, and say that they
//! have it with the next one. A replica whose broker is fenced is not waited for; it catches up when it is back. A leader
//! that loses its partition meanwhile answers NOT_LEADER_OR_FOLLOWER; what it deleted stays deleted.
//!
//! Only what lies below the high watermark can be deleted.

use std::collections::BTreeMap;
use std::hint::cold_path;

use super::parked::{ParkId, Parked};
use super::{Broker, Marks};
use crate::error::ErrorCode;
use crate::id::TopicPartition;
use crate::log::LogIo;
use crate::machine::{Effects, RequestContext};
use crate::message::{DeleteRecordsRequest, DeleteRecordsResponse, DeletedRecords, RecordsToDelete};
use crate::offset::Offset;
use crate::time::Now;

/// DeleteRecords requests that wait for followers.
pub(super) type ParkedDeletions = Parked<Waiting>;

/// A request some of whose partitions are not deleted everywhere yet.
#[derive(Debug)]
pub(super) struct Waiting {
    context: RequestContext,
    /// Those that are `open` hold the answer for a timeout.
    answers: Vec<DeletedRecords>,
    /// The place of each answer that is not known yet, and where the log of every live replica has to start at least.
    open: BTreeMap<TopicPartition, (usize, Offset)>,
}

impl Broker {
    pub(super) fn on_delete_records(
        &mut self,
        now: Now,
        context: RequestContext,
        request: DeleteRecordsRequest,
        effects: &mut Effects,
    ) {
        // Of a partition that is there twice the last word counts.
        let asked: BTreeMap<TopicPartition, Offset> = request
            .partitions
            .into_iter()
            .map(|RecordsToDelete { partition, before }| (partition, before))
            .collect();
        let (mut answers, mut open) = (Vec::with_capacity(asked.len()), BTreeMap::new());
        for (partition, before) in asked {
            answers.push(match self.delete_before(now, &partition, before, effects) {
                Ok((before, low_watermark)) if low_watermark < before => {
                    open.insert(partition.clone(), (answers.len(), before));
                    DeletedRecords { partition, error: ErrorCode::RequestTimedOut, low_watermark }
                }
                Ok((_, low_watermark)) => DeletedRecords { partition, error: ErrorCode::None, low_watermark },
                Err(error) => failed(partition, error),
            });
        }
        if open.is_empty() {
            return effects.respond(&context, DeleteRecordsResponse { partitions: answers }.into());
        }
        let (waited_for, connection) = (open.keys().cloned().collect(), context.connection);
        let deadline = now.mono.after(request.timeout);
        self.deletions.park(connection, Waiting { context, answers, open }, waited_for, deadline);
    }

    /// Moves the log start of a partition this broker leads; returns where every replica's log has to start, and where the first one
    /// does.
    fn delete_before(
        &mut self,
        now: Now,
        partition: &TopicPartition,
        before: Offset,
        effects: &mut Effects,
    ) -> Result<(Offset, Offset), ErrorCode> {
        self.replica(partition)?;
        if partition.topic.is_internal() {
            return Err(ErrorCode::InvalidTopicException);
        }
        let replica = self.replicas.get_mut(partition).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let marks = Marks::of(replica);
        let before = if before == Offset::NONE { replica.high_watermark() } else { before };
        let mut io = LogIo::default();
        replica.delete_records(before, &mut io, effects)?;
        let low_watermark = replica.low_watermark()?;
        self.submit(partition, io, effects);
        self.after_change(now, partition, marks, effects);
        Ok((before, low_watermark))
    }

    /// Looks at this partition in every request that waits for it. A request may have thousands of others.
    pub(super) fn release_deletions(&mut self, partition: &TopicPartition, effects: &mut Effects) {
        for id in self.deletions.waiting_on(partition) {
            cold_path();
            let Some(Waiting { answers, open, .. }) = self.deletions.get_mut(id) else { continue };
            let Some(&(place, before)) = open.get(partition) else { continue };
            let low_watermark = match self.replicas.get(partition) {
                Some(replica) => replica.low_watermark(),
                None => Err(ErrorCode::NotLeaderOrFollower),
            };
            answers[place] = match low_watermark {
                Ok(low_watermark) if low_watermark < before => continue,
                Ok(low_watermark) => {
                    DeletedRecords { partition: partition.clone(), error: ErrorCode::None, low_watermark }
                }
                Err(error) => failed(partition.clone(), error),
            };
            open.remove(partition);
            if open.is_empty() {
                self.answer_deletion(id, effects);
            }
        }
    }

    /// Answers a parked request; what is still waiting has timed out.
    fn answer_deletion(&mut self, id: ParkId, effects: &mut Effects) {
        let Some(waiting) = self.deletions.take(id) else { return };
        effects.respond(&waiting.context, DeleteRecordsResponse { partitions: waiting.answers }.into());
    }

    pub(super) fn expire_deletions(&mut self, now: Now, effects: &mut Effects) {
        while let Some(id) = self.deletions.expired(now.mono) {
            cold_path();
            self.answer_deletion(id, effects);
        }
    }
}

fn failed(partition: TopicPartition, error: ErrorCode) -> DeletedRecords {
    DeletedRecords { partition, error, low_watermark: Offset::NONE }
}
