//! What a broker writes down of the metadata that it has applied ([`QuorumMemory::CommittedNoted`]).
//!
//! Brokers get only what is committed. If the controllers lack the batch that this broker has noted, most of them have lost
//! their logs, or have older copies of their folders. Replicas that followed such metadata would cut off records that were
//! acknowledged. So the broker applies none of it to its replicas: it stays fenced, changes no log, and says so. An operator
//! decides.
//!
//! [`QuorumMemory::CommittedNoted`]: crate::variant::QuorumMemory::CommittedNoted

use std::hint::cold_path;
use std::sync::Arc;

use super::{Broker, DiskWait};
use crate::epoch::BrokerEpoch;
use crate::event::{BatchId, Event};
use crate::id::NodeId;
use crate::log::read_file;
use crate::machine::{Effect, Effects, Wakeup};
use crate::message::SnapshotId;
use crate::metadata::{COMMITTED_METADATA, CommittedNote, Sought, Unfit, decode_committed};
use crate::offset::Offset;
use crate::storage::{Disk, DiskError, DiskOp, FileName};
use crate::time::{Instant, Now};

/// What is noted, and what of it was found again.
#[derive(Debug)]
pub(super) struct Noted {
    /// What was noted before the start, until it is read from the controllers.
    sought: Sought,
    /// The same for the metadata that the file of whole logs belongs to.
    sought_by_whole_logs: Sought,
    /// The newest batch that was read.
    note: CommittedNote,
    /// The replicas follow the metadata, and it is to be noted.
    notes: bool,
    /// The controllers lack what was noted.
    refuses: bool,
    /// The controller that had to register this boot once more, and where its log was then, until metadata was read since.
    registered_again: Option<(NodeId, Offset)>,
    unfit: Option<UnfitMetadata>,
}

/// The controllers sent a record that does not follow on what they had sent before.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the controllers sent metadata that cannot be applied: at offset {offset} there is a {reason}. They were restarted from other copies of \
     their directories while this broker was running. Stop the cluster, restore the controllers' newest directories, and start \
     all nodes together"
)]
pub struct UnfitMetadata {
    /// Where the record lies.
    pub offset: Offset,
    /// Why it cannot be applied.
    pub reason: Unfit,
}

/// Reads what the last process knew to be committed; nothing if there is no file.
///
/// # Errors
/// [`DiskError`] if the disk fails.
pub async fn read_committed_metadata<D: Disk>(disk: &D) -> Result<Option<BatchId>, DiskError> {
    Ok(read_file(disk, &file()).await?.and_then(|content| decode_committed(&content)))
}

impl Default for Noted {
    fn default() -> Self {
        Noted {
            sought: Sought::default(),
            sought_by_whole_logs: Sought::default(),
            note: CommittedNote::new(None),
            notes: false,
            refuses: false,
            registered_again: None,
            unfit: None,
        }
    }
}

impl Noted {
    /// Batches were read from the controllers.
    pub(super) fn read(&mut self, batches: &[BatchId]) {
        self.registered_again = None;
        for batch in batches {
            self.sought.read(batch);
            self.sought_by_whole_logs.read(batch);
        }
        if let Some(newest) = batches.last() {
            self.note.committed(*newest);
        }
    }

    /// A snapshot was read in place of the batches before its end.
    pub(super) fn read_snapshot(&mut self, id: SnapshotId) {
        self.sought.read_snapshot(id);
        self.sought_by_whole_logs.read_snapshot(id);
    }

    /// The metadata that whole logs are written down with.
    pub(super) fn newest(&self) -> Option<BatchId> {
        self.note.newest()
    }

    /// Whether the broker does not follow the metadata it is offered.
    pub(super) fn refuses(&self) -> bool {
        self.refuses
    }

    /// When more can be written down.
    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        self.note.next_wakeup(self.end()).map(|at| (at, Wakeup::Retry))
    }

    /// What lies before may be written down: everything that was read, or nothing.
    fn end(&self) -> Offset {
        if self.notes { Offset(i64::MAX) } else { Offset::ZERO }
    }
}

fn file() -> FileName {
    FileName::new(&Arc::from(""), COMMITTED_METADATA)
}

impl Broker {
    /// The metadata that the last process knew to be committed.
    #[must_use]
    pub fn with_committed_metadata(mut self, noted: Option<BatchId>) -> Broker {
        let known = &mut self.metadata_fetch.noted;
        (known.sought, known.note) = (Sought::new(noted), CommittedNote::new(noted));
        self
    }

    /// What the file of whole logs says holds for this metadata only.
    pub(super) fn seek_metadata_of_whole_logs(&mut self) {
        self.metadata_fetch.noted.sought_by_whole_logs = Sought::new(self.leaderless.whole.metadata());
    }

    /// All metadata from before this boot was read. False if the controllers lack some that was committed: then the replicas
    /// must not follow.
    pub(super) fn trusts_metadata(&mut self, effects: &mut Effects) -> bool {
        let noted = &mut self.metadata_fetch.noted;
        if noted.sought_by_whole_logs.missing().is_some() {
            self.leaderless.whole = super::WholeLogs::default();
        }
        let Some(missing) = noted.sought.missing() else { return true };
        if !std::mem::replace(&mut noted.refuses, true) {
            let (from, to) = (missing.last.next(), self.metadata_fetch.next_offset);
            let (controller, _) = self.controller();
            effects.note(Event::MetadataRefused { controller, from, to });
        }
        false
    }

    /// The controller has registered this broker.
    pub(super) fn note_registration(&mut self, epoch: BrokerEpoch) {
        if self.metadata_fetch.noted.notes {
            self.metadata_fetch.noted.registered_again = Some((self.controller().0, Offset(epoch.0)));
        }
    }

    /// The controller's log ends before what this broker has applied. That of a deposed leader may. But one that did not know the
    /// broker and could register it leads with other metadata: then this is true, and nothing more must be read.
    pub(super) fn refuses_shorter_log(&mut self, effects: &mut Effects) -> bool {
        let (controller, _) = self.controller();
        let noted = &mut self.metadata_fetch.noted;
        let Some((_, to)) = noted.registered_again.filter(|(by, _)| *by == controller) else { return false };
        noted.refuses = true;
        effects.note(Event::MetadataRefused { controller, from: self.metadata_fetch.next_offset, to });
        true
    }

    /// The controllers sent a record that does not follow on what was read before: they have other metadata now. The broker closes
    /// its logs and ends.
    pub(super) fn give_metadata_up(&mut self, offset: Offset, reason: Unfit, effects: &mut Effects) {
        // A served broker tells of it by the error that it ends with.
        if !self.settings.variant.quorum_memory.notes_committed() {
            let (controller, _) = self.controller();
            effects.note(Event::MetadataRefused {
                controller,
                from: self.metadata_fetch.next_offset,
                to: offset,
            });
        }
        let noted = &mut self.metadata_fetch.noted;
        (noted.refuses, noted.unfit) = (true, Some(UnfitMetadata { offset, reason }));
        self.close(false, effects);
    }

    /// Why it has stopped by itself, if it has.
    #[must_use]
    pub fn unfit_metadata(&self) -> Option<UnfitMetadata> {
        self.metadata_fetch.noted.unfit.clone()
    }

    /// The replicas follow the metadata from now on.
    pub(super) fn begin_to_note(&mut self) {
        self.metadata_fetch.noted.notes = self.settings.variant.quorum_memory.notes_committed();
    }

    /// Writes down the newest metadata that the replicas follow, if it is time.
    pub(super) fn note_metadata(&mut self, now: Now, effects: &mut Effects) {
        self.write_metadata_note(now.mono, DiskWait::CommittedMetadata, effects);
    }

    /// The same for the last time, whenever it was done before.
    pub(super) fn note_last_metadata(&mut self, effects: &mut Effects) {
        self.metadata_fetch.noted.note.hurry();
        self.write_metadata_note(Instant::START, DiskWait::Marker, effects);
    }

    fn write_metadata_note(&mut self, now: Instant, wait: DiskWait, effects: &mut Effects) {
        let noted = &mut self.metadata_fetch.noted;
        let Some(content) = noted.note.write(now, noted.end()) else { return };
        cold_path();
        let token = self.disk_token();
        self.disk.insert(token, wait);
        let op = DiskOp::Replace { file: file(), content };
        effects.push(Effect::Disk { token, op });
    }
}
