//! One replica of a partition, batch by batch.

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::BatchId;
use tribunal_engine::id::NodeId;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::Cut;

/// A replica as its own events describe it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaView {
    /// Its process runs.
    pub up: bool,
    /// The epoch it leads in, while it believes to lead.
    pub leads: Option<LeaderEpoch>,
    /// Its log, batch by batch.
    pub log: Vec<BatchId>,
    /// Where its log begins: what lay before was deleted, or never reached this replica.
    pub log_start: Offset,
    /// Its own high watermark.
    pub high_watermark: Offset,
}

impl ReplicaView {
    pub(crate) fn new() -> ReplicaView {
        let (log_start, high_watermark) = (Offset::ZERO, Offset::ZERO);
        ReplicaView { up: true, leads: None, log: Vec::new(), log_start, high_watermark }
    }

    /// Its log end offset.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.log.last().map_or(Offset::ZERO, |batch| batch.last.next()).max(self.log_start)
    }

    /// The batch that holds `offset`.
    #[must_use]
    pub fn batch_at(&self, offset: Offset) -> Option<&BatchId> {
        self.log.get(self.batches_before(offset)).filter(|batch| batch.base <= offset)
    }

    /// How many batches end before `offset`. Nearly all questions are about the newest ones: those are looked at first.
    pub(crate) fn batches_before(&self, offset: Offset) -> usize {
        let is_before = |batch: &BatchId| batch.last < offset;
        let old = self.log.len().saturating_sub(4);
        if self.log.get(old).is_some_and(is_before) {
            return old + self.log[old..].partition_point(is_before);
        }
        self.log.partition_point(is_before)
    }

    /// Its log is back and begins at `start`. Gives the batches before that which it had not deleted.
    pub(super) fn lose_before(&mut self, start: Offset, at: Instant, broker: NodeId) -> Option<Cut> {
        let gone = self.batches_before(self.log_start)..self.batches_before(start);
        // Its high watermark begins there, and it tells of none that does not move.
        self.log_start = self.log_start.max(start);
        let lost = self.log.get(gone)?.to_vec();
        Some(Cut { at, broker, to: lost.first()?.base, lost, why: None })
    }

    pub(super) fn cut(&mut self, end: Offset) {
        let kept = self.log.partition_point(|batch| batch.last < end);
        self.log.truncate(kept);
        self.log_start = self.log_start.min(end);
    }
}

/// Whether a batch holds that offset (of that epoch, if it is known).
pub(crate) fn holds(batch: &BatchId, offset: Offset, epoch: Option<LeaderEpoch>) -> bool {
    batch.base <= offset && offset <= batch.last && epoch.is_none_or(|epoch| batch.epoch == epoch)
}
