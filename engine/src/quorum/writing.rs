//! Hands the disk operations of the metadata log to the shell.
//!
//! What a leader appends while its log is being written or synced waits, and then shares one write and one sync. So a burst of
//! decisions takes a slow disk no longer than two do, as in Kafka. Nobody can fetch a record before it is written.

use super::{DiskWait, Quorum};
use crate::log::{LogCompletion, LogIo, PartitionLog};
use crate::machine::{Effect, Effects};
use crate::record::RecordBatch;
use crate::storage::DiskDone;
use crate::time::Now;

impl Quorum {
    /// Appends a batch of this leader, to be written and synced as soon as the disk is free.
    pub(super) fn write(&mut self, batch: RecordBatch, effects: &mut Effects) {
        self.log.append_joined(batch, self.election.epoch, &mut self.gathered);
        if !self.is_writing() {
            self.write_gathered(effects);
        }
    }

    /// An operation of the log has succeeded.
    pub(super) fn written(
        &mut self,
        now: Now,
        completion: LogCompletion,
        done: &DiskDone,
        effects: &mut Effects,
    ) {
        let before = (self.log.progress(), self.log.is_cutting());
        // This log has no `flush.messages`. So only a cut goes on with further operations, and a follower has gathered nothing.
        let mut io = LogIo::default();
        self.log.complete(completion, done, &mut io);
        self.submit(io, effects);
        if (self.log.progress(), self.log.is_cutting()) != before {
            self.log_moved(now, effects);
        }
        if !self.is_writing() {
            self.write_gathered(effects);
        }
    }

    /// Writes and syncs what was gathered. This comes before any other change of the log, and before a change of the role.
    pub(super) fn write_gathered(&mut self, effects: &mut Effects) {
        if !self.gathered.is_empty() {
            let mut io = std::mem::take(&mut self.gathered);
            self.log.sync(&mut io);
            self.submit(io, effects);
        }
    }

    /// Does something with the log and hands its operations over.
    pub(super) fn with_log<R>(
        &mut self,
        effects: &mut Effects,
        act: impl FnOnce(&mut PartitionLog, &mut LogIo) -> R,
    ) -> R {
        self.write_gathered(effects);
        let mut io = LogIo::default();
        let result = act(&mut self.log, &mut io);
        self.submit(io, effects);
        result
    }

    pub(super) fn submit(&mut self, mut io: LogIo, effects: &mut Effects) {
        assert!(io.is_empty() || self.gathered.is_empty(), "an operation of the log passes gathered appends");
        for (op, completion) in io.drain() {
            let token = self.disk_token(DiskWait::Log(completion));
            effects.push(Effect::Disk { token, op });
        }
    }

    fn is_writing(&self) -> bool {
        self.disk.values().any(|wait| matches!(wait, DiskWait::Log(_)))
    }

    pub(super) fn writing_invariants(&self) {
        let will_go_on = self.is_leader() && self.is_writing();
        assert!(self.gathered.is_empty() || will_go_on || self.failed.is_some(), "gathered behind nothing");
    }
}
