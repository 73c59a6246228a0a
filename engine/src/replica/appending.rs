//! How records get into a leader's log: from producers, who number them, and from coordinators, who write in the name of
//! producers and end their transactions.

use super::Replica;
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::event::{BatchId, Event};
use crate::id::ProducerId;
use crate::log::{Checked, LogIo};
use crate::machine::Effects;
use crate::offset::Offset;
use crate::record::{EndMarker, RecordBatch};
use crate::time::Now;
use crate::variant::{Flushes, Guard};

impl Replica {
    /// Appends a producer's batch in this leader's epoch; returns the offsets it got. A batch that is in the log
    /// already, by its producer's sequence numbers, is not appended again: the offsets are its old ones.
    ///
    /// # Errors
    /// NOT_LEADER_OR_FOLLOWER (also while a cut of the log is not done), KAFKA_STORAGE_ERROR,
    /// INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER or INVALID_TXN_STATE.
    pub fn append(
        &mut self,
        _now: Now,
        batch: RecordBatch,
        io: &mut LogIo,
        effects: &mut Effects,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let epoch = self.leader_that_appends()?;
        if let Checked::Duplicate(old) =
            self.log.check_producer(&batch).map_err(|wrong| wrong.error_code())?
        {
            let (base, last) = (old.base_offset, old.last_offset);
            effects.note(Event::Deduplicated { partition: self.partition().clone(), base, last });
            return Ok((base, last));
        }
        Ok(self.append_checked(batch, epoch, io, effects))
    }

    /// Appends a coordinator's own batch so that it shares its write and its flush with others, in every variant.
    pub(crate) fn append_shared(
        &mut self,
        batch: RecordBatch,
        io: &mut LogIo,
        effects: &mut Effects,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let epoch = self.leader_that_appends()?;
        let id = self.log.append_sharing(batch, epoch, Flushes::Shared, io);
        Ok(self.appended(id, effects))
    }

    /// Appends what a coordinator writes in the name of a producer: it has no sequence numbers to go by.
    ///
    /// # Errors
    /// NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, INVALID_PRODUCER_EPOCH.
    pub fn append_for_producer(
        &mut self,
        _now: Now,
        batch: RecordBatch,
        io: &mut LogIo,
        effects: &mut Effects,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let epoch = self.leader_that_appends()?;
        let producers = self.log.producers();
        producers
            .check_epoch(batch.producer_id(), batch.producer_epoch())
            .map_err(|wrong| wrong.error_code())?;
        Ok(self.append_checked(batch, epoch, io, effects))
    }

    /// Ends the transaction of a producer in this partition, or says again that it has ended. Where an epoch is one
    /// transaction (`is_strict`), only an end of a higher epoch than the records ends it.
    ///
    /// # Errors
    /// NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED.
    pub fn end_transaction(
        &mut self,
        now: Now,
        (producer, producer_epoch): (ProducerId, i16),
        marker: EndMarker,
        is_strict: bool,
        io: &mut LogIo,
        effects: &mut Effects,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let epoch = self.leader_that_appends()?;
        let coordinator_epoch = match self.settings.variant.coordinator_epoch_check {
            Guard::On => marker.coordinator_epoch,
            Guard::Off => i32::MAX,
        };
        let producers = self.log.producers();
        producers
            .check_end(producer, producer_epoch, coordinator_epoch, is_strict)
            .map_err(|wrong| wrong.error_code())?;
        let batch = marker.batch(producer, producer_epoch, now.wall);
        Ok(self.append_checked(batch, epoch, io, effects))
    }

    pub(super) fn leader_that_appends(&self) -> Result<LeaderEpoch, ErrorCode> {
        let epoch = self.leader()?.epoch();
        if self.is_unsettled_leader() { Err(ErrorCode::NotLeaderOrFollower) } else { Ok(epoch) }
    }

    fn append_checked(
        &mut self,
        batch: RecordBatch,
        epoch: LeaderEpoch,
        io: &mut LogIo,
        effects: &mut Effects,
    ) -> (Offset, Offset) {
        let id = self.log.append_as_leader(batch, epoch, io);
        self.appended(id, effects)
    }

    fn appended(&self, id: BatchId, effects: &mut Effects) -> (Offset, Offset) {
        effects.note(Event::Appended { partition: self.partition().clone(), batch: id, as_leader: true });
        // The high watermark moves when the write has ended: only there the broker tells those who wait for it.
        (id.base, id.last)
    }
}
