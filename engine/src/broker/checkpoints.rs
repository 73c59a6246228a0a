//! What a broker notes of all its logs, each in one file at the root of its data directory.
//!
//! **High watermarks** (`replica.high.watermark.checkpoint.interval.ms`): without them the leader that comes back first
//! would tell readers that its log ends where it begins, until enough followers have spoken to it.
//! **Recovery points** (`log.flush.offset.checkpoint.interval.ms`): what lies before them need not be read again.

use super::{Broker, DiskWait};
use crate::id::{TopicId, TopicPartition};
use crate::log::noted::NotedOffsets;
use crate::log::{LogIo, PartitionLog, RecoveryPoints};
use crate::machine::{Effect, Effects};
use crate::offset::Offset;
use crate::storage::{Disk, DiskError, DiskOp, DiskOutcome};
use crate::time::Now;

const HIGH_WATERMARKS: &str = "high-watermark-checkpoint";

/// The high watermarks that the last process noted.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HighWatermarks(NotedOffsets);

impl HighWatermarks {
    /// Reads them back; none if there is no file. A line that cannot be read is one watermark less.
    ///
    /// # Errors
    /// [`DiskError`] if the disk fails.
    pub async fn read<D: Disk>(disk: &D) -> Result<HighWatermarks, DiskError> {
        NotedOffsets::read(disk, HIGH_WATERMARKS).await.map(HighWatermarks)
    }

    /// That of a partition of the topic with this id.
    pub(super) fn of(&self, partition: &TopicPartition, topic: TopicId) -> Option<Offset> {
        self.0.of(partition, topic)
    }

    /// A replica was removed with its log: if it comes back, nothing is missing. Its entry stays, so that the next look finds a
    /// difference and writes the file.
    pub(super) fn begin_anew(&mut self, partition: &TopicPartition, topic: TopicId) {
        let noted = self.of(partition, topic);
        self.0.extend(noted.into_iter().map(|_| (partition.clone(), (topic, Offset::ZERO))));
    }

    /// Whether no log was noted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// These logs were cut or deleted since, and that is known already.
    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.0.retain(|partition| !partitions.contains(partition));
    }
}

impl Broker {
    /// Notes the high watermarks, if one has moved since they were noted last.
    pub(super) fn note_high_watermarks(&mut self, effects: &mut Effects) {
        if !self.metadata_fetch.published {
            // Which logs are missing is not known yet.
            return;
        }
        self.note_lost_logs(effects);
        let own =
            || self.replicas.iter().map(|(of, replica)| (of, (replica.topic_id(), replica.committed())));
        if own().eq(self.high_watermarks.0.iter()) {
            // Nothing has moved, as in any quiet cluster. No copy is needed to see that.
            return;
        }
        // What the metadata has not named yet keeps what was noted, and so does what was set aside: it may come back.
        let noted = self.high_watermarks.0.iter();
        let kept = noted.filter(|(of, _)| {
            (self.recovered.contains_key(of) || self.strays.contains(of)) && !self.replicas.contains_key(of)
        });
        let now = HighWatermarks(kept.chain(own()).map(|(of, noted)| (of.clone(), noted)).collect());
        if now != self.high_watermarks {
            self.write_checkpoint(now.0.write(HIGH_WATERMARKS), DiskWait::HighWatermarks, effects);
            self.high_watermarks = now;
        }
    }

    /// Notes the recovery points, if one has moved since they were noted last.
    pub(super) fn note_recovery_points(&mut self, effects: &mut Effects) {
        let replicas =
            self.replicas.for_checkpoint().map(|(of, replica)| (of, replica.note_recovery_point()));
        let unnamed = self.recovered.iter_mut().map(|(of, log)| (of, log.note_recovery_point()));
        let now: RecoveryPoints =
            replicas.chain(unnamed).filter_map(|(of, point)| Some((of.clone(), point?))).collect();
        if now == self.recovery_points && self.points_are_noted {
            self.recovery_points_noted(effects);
        } else {
            self.write_checkpoint(now.write(), DiskWait::RecoveryPoints(now.clone()), effects);
            // Until it is written the file says what it said.
            self.recovery_points.or(now);
            self.points_are_noted = false;
        }
    }

    pub(super) fn on_recovery_points(
        &mut self,
        points: RecoveryPoints,
        outcome: &DiskOutcome,
        effects: &mut Effects,
    ) {
        if outcome.is_ok() {
            (self.recovery_points, self.points_are_noted) = (points, true);
            self.recovery_points_noted(effects);
        }
    }

    fn recovery_points_noted(&mut self, effects: &mut Effects) {
        let mut written = Vec::new();
        for (partition, replica) in self.replicas.for_checkpoint() {
            let mut io = LogIo::default();
            replica.recovery_point_noted(&mut io);
            if !io.is_empty() {
                written.push((partition.clone(), io));
            }
        }
        for (partition, io) in written {
            self.submit(&partition, io, effects);
        }
    }

    /// A log that did not know whose it is, as a new one does not: the file may speak of one that was here before.
    pub(super) fn forget_recovery_point(&self, topic: TopicId, log: &mut PartitionLog, io: &mut LogIo) {
        if let Some(noted) = self.recovery_points.of(log.partition(), topic) {
            log.succeeds(noted, io);
        }
    }

    /// A checkpoint is written whether it was there or not: if nothing is found, the data directory is gone, and with it every
    /// log, although files that are open can still be written to.
    pub(super) fn on_checkpoint(&mut self, now: Now, outcome: &DiskOutcome) {
        if *outcome == Err(DiskError::NotFound) {
            self.lifecycle.storage_failed(now.mono);
        }
    }

    fn write_checkpoint(&mut self, op: DiskOp, wait: DiskWait, effects: &mut Effects) {
        let token = self.disk_token();
        self.disk.insert(token, wait);
        effects.push(Effect::Disk { token, op });
    }
}
