//! A simulated disk: what is in the page cache, what is durable, and how long things take.
//!
//! What survives:
//!
//! | what happened before      | crash of the process | power loss                                             |
//! |---------------------------|----------------------|--------------------------------------------------------|
//! | append, then sync         | kept                 | kept                                                   |
//! | append, no sync           | kept                 | as [`PowerLoss`] says: all, none, a prefix, some pages |
//! | the same, and a writeback | kept                 | kept: 30 to 35 s after the file's first such change    |
//! | append, still under way   | not written          | not written                                            |
//! | sync still under way      | as without the sync  | as without the sync                                    |
//! | truncate, then sync       | cut                  | cut                                                    |
//! | truncate, no sync         | cut                  | cut, or the old end is back                            |
//! | file made and never synced| kept                 | kept, or gone with its name                            |
//! | replace                   | new content          | new content                                            |
//! | replace still under way   | old content          | old content                                            |
//! | delete                    | gone                 | gone                                                   |
//! | rename                    | new name             | new name, content as durable as it was                 |
//! | sync that failed          | kept                 | lost, whatever a later sync said                       |
//! | sync that lied            | kept                 | as without the sync                                    |
//! | rot                       | rotten               | rotten                                                 |
//!
//! An operation takes its effect at its end, and only if the boot that asked for it still lives. Operations on the
//! page cache take processor-like time and do not queue; sync, replace and rename go through the device, one after the
//! other. Those of the metadata log wait for one other at most. Deletion counts as durable at once: a journal commits it
//! long before anybody misses the file. Reads are always served from the cache.
//!
//! What can be wrong with a disk for a time is in `fault`; [`DiskState::corrupt`] is for good.

mod block;
mod content;
mod fault;
mod file;
mod power_loss;
mod report;
mod writeback;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Poll, Waker};

pub(super) use block::SharedBlocks;
use bytes::Bytes;
pub use fault::{DiskFault, DiskFaultId, DiskScope};
use fault::{Fate, Faults};
use file::File;
pub use power_loss::PowerLoss;
pub use report::{Loss, Promise};
use tribunal_engine::id::TopicName;
use tribunal_engine::indexed::IndexedMap;
use tribunal_engine::rng::Rng;
use tribunal_engine::storage::{Disk, DiskDone, DiskError, DiskOp, DiskOutcome, FileName};
use tribunal_engine::time::Duration;
use writeback::Dirty;

use super::core::Runtime;
use super::host::HostId;
use super::latency::{Latency, nanos, transfer_nanos};
use super::timer::Timer;
use super::trace::TraceKind;

/// How fast a disk is. The default takes no time.
#[derive(Clone, Debug, Default)]
pub struct DiskSettings {
    /// Each operation on the page cache, whatever its size.
    pub operation: Duration,
    /// Each byte written to or read from the page cache, in picoseconds (1000 is one gigabyte per second).
    pub picoseconds_per_byte: u64,
    /// Each flush of the device (fsync), besides the bytes it has to write.
    pub sync: Latency,
    /// What the device writes, in bytes per second; `None` for no limit.
    pub write_bytes_per_second: Option<u64>,
}

/// A file as it is at one moment, for checkers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileStatus {
    /// Its name.
    pub file: FileName,
    /// Bytes a reader sees.
    pub length: u64,
    /// Bytes from the start that a power loss cannot take.
    pub synced: u64,
}

/// A disk that has taken more bytes compresses its files. Most runs write less, and would only have to unpack it at their end.
const PLAIN_BYTES_MAX: u64 = 16 << 20;

/// A host's disk. Belongs to the machine: it outlives processes.
pub(super) struct DiskState {
    /// The time, as far as the disk was told.
    now: u64,
    settings: DiskSettings,
    files: IndexedMap<FileName, File>,
    /// Bytes so far.
    appended: u64,
    blocks: SharedBlocks,
    busy_until: u64,
    /// Nanoseconds of work that the device was given.
    pub(crate) busy: u64,
    pub(super) dirty: Dirty,
    faults: Faults,
    rng: Rng,
    /// What the last power loss or cut of files took.
    pub(super) report: Vec<Loss>,
}

impl DiskState {
    pub(super) fn new(settings: DiskSettings, rng: Rng, blocks: SharedBlocks) -> Self {
        let faults = Faults::new(rng.fork("fault"));
        DiskState {
            now: 0,
            settings,
            files: IndexedMap::new(),
            appended: 0,
            blocks,
            busy_until: 0,
            busy: 0,
            dirty: Dirty::unlimited(),
            faults,
            rng,
            report: Vec::new(),
        }
    }

    /// Something is wrong from now on.
    pub(super) fn begin_fault(&mut self, fault: DiskFault, scope: DiskScope) -> DiskFaultId {
        if fault.spoils_syncs() {
            // It cannot take what the kernel has written before.
            self.write_back();
        }
        self.faults.begin(fault, scope)
    }

    /// It is mended: how many operations it struck, and whom to wake.
    pub(super) fn end_fault(&mut self, id: DiskFaultId) -> (u64, Vec<Waker>) {
        self.faults.end(id)
    }

    /// Turns `bits` bits over, each at a place drawn evenly from the bytes of the files in `scope`: bit rot of pages
    /// that are read from the platter again. Answers where; nowhere if there is no byte.
    pub(super) fn corrupt(&mut self, scope: &DiskScope, bits: u32) -> Vec<(FileName, u64)> {
        let mut places = Vec::new();
        let total: u64 =
            self.files.iter().filter(|(name, _)| scope.covers(name)).map(|(_, file)| file.length()).sum();
        for _ in 0..if total == 0 { 0 } else { bits } {
            let (mut place, bit) = (self.faults.draw(total), self.faults.draw(8));
            for (name, file) in self.files.iter_mut().filter(|(name, _)| scope.covers(name)) {
                if place < file.length() {
                    file.seen.flip(place, u8::try_from(bit).unwrap_or(0));
                    places.push((name.clone(), place));
                    break;
                }
                place -= file.length();
            }
        }
        places
    }

    /// When `op`, begun at `now`, is done.
    pub(super) fn begin(&mut self, now: u64, op: &DiskOp) -> u64 {
        self.time_is(now);
        if let DiskOp::Append { .. } = op {
            self.busy =
                self.busy.saturating_add(transfer_nanos(op.bytes(), self.settings.write_bytes_per_second));
        }
        if let Some(extra) = self.faults.slows(op) {
            self.busy = self.busy.saturating_add(extra);
            let cost = extra.saturating_add(self.cost(op));
            return self.queue(now, op, cost);
        }
        if !matches!(op, DiskOp::Sync { .. } | DiskOp::Replace { .. } | DiskOp::Rename { .. }) {
            let admitted = match op {
                DiskOp::Append { .. } => {
                    self.dirty.admit(now, op.bytes(), self.settings.write_bytes_per_second)
                }
                _ => now,
            };
            return admitted.saturating_add(self.cost(op));
        }
        let cost = self.cost(op);
        if cost == 0 {
            return now;
        }
        self.queue(now, op, cost)
    }

    /// When the device is done with `op`.
    fn queue(&mut self, now: u64, op: &DiskOp, cost: u64) -> u64 {
        self.busy_until = self.busy_until.max(now).saturating_add(cost);
        // A broker that takes over a thousand partitions asks for a thousand syncs at once. Kafka makes them in one thread, so
        // that the thread of the metadata log gets its turn after each.
        if op.directory().starts_with(TopicName::CLUSTER_METADATA) {
            return self.busy_until.min(now.saturating_add(cost.saturating_mul(2)));
        }
        self.busy_until
    }

    /// What `op` takes, without waiting.
    fn cost(&mut self, op: &DiskOp) -> u64 {
        let flushed = match op {
            DiskOp::Sync { file } => self.files.get(file).map_or(0, File::unsynced),
            DiskOp::Replace { content, .. } => content.len() as u64,
            DiskOp::Rename { .. } => 0,
            _ => {
                let moved = self.moved(op).saturating_mul(self.settings.picoseconds_per_byte) / 1000;
                return nanos(self.settings.operation).saturating_add(moved);
            }
        };
        let sync = self.settings.sync.draw(&mut self.rng);
        // The bytes were counted when they were appended.
        self.busy = self.busy.saturating_add(sync);
        sync.saturating_add(transfer_nanos(flushed, self.settings.write_bytes_per_second))
    }

    /// Bytes an operation on the page cache moves: a read moves what is there, however much it asks for.
    fn moved(&self, op: &DiskOp) -> u64 {
        match op {
            DiskOp::Read { file, position, length } | DiskOp::ReadToSend { file, position, length, .. } => {
                (*length).min(self.files.get(file).map_or(0, File::length).saturating_sub(*position))
            }
            _ => op.bytes(),
        }
    }

    /// Bytes of `file` that a sync begun now will make durable.
    pub(super) fn length(&self, file: &FileName) -> u64 {
        self.files.get(file).map_or(0, File::length)
    }

    /// Performs `op`. `sync_end` is the length of the file when a sync began.
    pub(super) fn finish(&mut self, op: DiskOp, sync_end: u64) -> DiskOutcome {
        let fate = self.faults.fate(&op);
        match (op, fate) {
            (DiskOp::Append { file, parts }, fate) => {
                let is_sound = !self.faults.spoils_syncs(&file);
                let content = self.files.get_or_default(&file);
                if is_sound {
                    content.write_back(self.now, self.dirty.limit);
                }
                content.is_written(self.now);
                if let Fate::Full(mut fits) = fate {
                    for part in parts {
                        let length = fits.min(part.len() as u64);
                        content.append(&part[..usize::try_from(length).unwrap_or(part.len())]);
                        fits -= length;
                    }
                    return Err(DiskError::Full);
                }
                for part in parts {
                    self.appended += part.len() as u64;
                    content.append(&part);
                }
                content.seen.share(&file, &self.blocks);
                if self.appended > PLAIN_BYTES_MAX {
                    content.seen.compress(&self.blocks);
                }
            }
            (DiskOp::Read { .. } | DiskOp::ReadToSend { .. }, Fate::Error) => return Err(DiskError::Io),
            (
                DiskOp::Read { file, position, length } | DiskOp::ReadToSend { file, position, length, .. },
                _,
            ) => {
                let file = self.files.get_mut(&file).ok_or(DiskError::NotFound)?;
                return Ok(DiskDone::Read(file.read(position, length)));
            }
            (DiskOp::Truncate { file, length }, _) => {
                let content = self.files.get_mut(&file).ok_or(DiskError::NotFound)?;
                if !self.faults.spoils_syncs(&file) {
                    content.write_back(self.now, self.dirty.limit);
                }
                let before = content.length();
                content.truncate_at(length, self.now);
                self.faults.freed(&file, before.saturating_sub(length));
            }
            (DiskOp::Replace { .. }, Fate::Full(_)) => return Err(DiskError::Full),
            (DiskOp::Replace { .. }, Fate::Error) => return Err(DiskError::Io),
            (DiskOp::Replace { file, content }, Fate::Lie) => {
                let old = self.files.remove(&file).unwrap_or_default();
                self.faults.freed(&file, old.length());
                self.files.insert(file, old.replaced(&content, self.now));
            }
            (DiskOp::Replace { file, content }, Fate::Normal) => {
                let old = self.files.get(&file).map_or(0, File::length);
                self.faults.freed(&file, old);
                self.files.insert(file, File::durable(&content));
            }
            (DiskOp::Sync { file }, fate) => {
                let content = self.files.get_mut(&file).ok_or(DiskError::NotFound)?;
                match fate {
                    Fate::Normal | Fate::Full(_) => content.sync(sync_end),
                    Fate::Lie => content.lied = Some(sync_end.min(content.length())),
                    Fate::Error => {
                        content.sync_failed(sync_end, self.now);
                        return Err(DiskError::Io);
                    }
                }
            }
            (DiskOp::Delete { file }, _) => {
                let gone = self.files.remove(&file).map_or(0, |content| content.length());
                self.faults.freed(&file, gone);
            }
            (DiskOp::RemoveDirectory { directory }, _) => self.remove_directory(&directory),
            (DiskOp::Rename { file, to }, _) if file.name.is_empty() => {
                let inside = |name: &FileName| name.directory == file.directory;
                let files: Vec<FileName> = self.files.keys().filter(|name| inside(name)).cloned().collect();
                if files.is_empty() {
                    return Err(DiskError::NotFound);
                }
                for name in files {
                    if let Some(content) = self.files.remove(&name) {
                        self.files.insert(FileName { directory: to.clone(), ..name }, content);
                    }
                }
            }
            (DiskOp::Rename { file, to }, _) => {
                let mut moved = self.files.remove(&file).ok_or(DiskError::NotFound)?;
                moved.named = true;
                let to = FileName { name: to, ..file };
                let replaced = self.files.insert(to.clone(), moved).map_or(0, |content| content.length());
                self.faults.freed(&to, replaced);
            }
        }
        Ok(DiskDone::Done)
    }

    fn remove_directory(&mut self, directory: &str) {
        let files: Vec<FileName> =
            self.files.keys().filter(|name| &*name.directory == directory).cloned().collect();
        for file in files {
            let length = self.files.remove(&file).map_or(0, |content| content.length());
            self.faults.freed(&file, length);
        }
    }

    /// Somebody deletes these directories; the root has the empty name.
    pub(super) fn delete_directories(&mut self, chosen: impl Fn(&str) -> bool) {
        self.files.retain(|name, _| !chosen(&name.directory));
    }

    /// Somebody cuts the last segment of each of these directories to its half. Answers which, and to how many bytes.
    pub(super) fn cut_last_files(&mut self, chosen: impl Fn(&str) -> bool) -> Vec<(FileName, u64)> {
        let segments =
            self.files.keys().filter(|name| name.name.ends_with(".log") && chosen(&name.directory));
        let last: BTreeMap<Arc<str>, FileName> =
            segments.map(|name| (name.directory.clone(), name.clone())).collect();
        let mut cut = Vec::new();
        self.report.clear();
        for name in last.into_values() {
            let Some(file) = self.files.get_mut(&name) else { continue };
            let half = file.length() / 2;
            let (_, loss) = report::observe((&name, file), 0, |file| {
                file.truncate(half);
                file.sync(half);
                true
            });
            self.report.extend(loss);
            cut.push((name, half));
        }
        cut
    }

    /// Time goes on.
    pub(super) fn time_is(&mut self, now: u64) {
        self.now = self.now.max(now);
    }

    /// Makes durable what the kernel has written by itself by now. That is worked out only when a file changes, or bytes may get lost.
    fn write_back(&mut self) {
        let faults = &self.faults;
        let sound = self.files.iter_mut().filter(|(name, _)| !faults.spoils_syncs(name));
        sound.for_each(|(_, file)| file.write_back(self.now, self.dirty.limit));
    }

    /// Takes what was not synced, as `model` says. The device forgets its queue. What the kernel has written back stays,
    /// unless the disk fails to write it, or lies about it.
    pub(super) fn power_loss(&mut self, model: PowerLoss) {
        self.busy_until = 0;
        self.dirty.clear();
        self.write_back();
        self.report.clear();
        self.files.retain(|name, file| {
            let safe = file.safe();
            let (exists, loss) =
                report::observe((name, file), safe, |file| power_loss::strike(file, model, &mut self.rng));
            self.report.extend(loss);
            exists
        });
    }

    /// Names and lengths of the files of `directory`, sorted.
    pub(super) fn list(&self, directory: &str) -> Vec<(String, u64)> {
        let first = FileName { directory: Arc::from(directory), name: Arc::from("") };
        let files = self.files.keys_in(first..).take_while(|name| &*name.directory == directory);
        files.map(|name| (name.name.to_string(), self.length(name))).collect()
    }

    /// The first file of a directory with this ending that a power loss could change, or else the last one. And how many of its bytes
    /// are durable.
    pub(super) fn durable_end(&self, directory: &Arc<str>, ending: &str) -> Option<(FileName, u64)> {
        let first = FileName { directory: Arc::clone(directory), name: Arc::default() };
        let names = self.files.keys_in(first..).take_while(|name| name.directory == *directory);
        let mut last = None;
        for name in names.filter(|name| name.name.ends_with(ending)) {
            let file = self.files.get(name)?;
            last = Some((name, file.safe()));
            if file.safe() < file.length() {
                break;
            }
        }
        last.map(|(name, bytes)| (name.clone(), bytes))
    }

    /// Directories that hold a file, sorted.
    pub(super) fn directories(&self) -> Vec<String> {
        let mut directories: Vec<String> = self.files.keys().map(|name| name.directory.to_string()).collect();
        directories.dedup();
        directories
    }

    /// Every file, sorted by name.
    pub(super) fn status(&self) -> Vec<FileStatus> {
        let status = |(name, file): (&FileName, &File)| FileStatus {
            file: name.clone(),
            length: file.length(),
            synced: file.synced(),
        };
        self.files.iter().map(status).collect()
    }

    /// What a reader of `file` sees; `None` if it does not exist.
    pub(super) fn peek(&mut self, file: &FileName) -> Option<Bytes> {
        self.files.get_mut(file).map(|file| file.read(0, u64::MAX))
    }

    /// Up to `length` bytes of that from `position`.
    pub(super) fn peek_at(&mut self, file: &FileName, position: u64, length: u64) -> Bytes {
        self.files.get_mut(file).map(|file| file.read(position, length)).unwrap_or_default()
    }

    /// Whether both disks have `file`, and readers see the same in it.
    pub(super) fn has_same(&self, other: &DiskState, file: &FileName) -> bool {
        let both = self.files.get(file).zip(other.files.get(file));
        both.is_some_and(|(own, other)| own.seen.equals(&other.seen))
    }
}

/// A host's disk, as one boot of its process sees it.
#[derive(Clone)]
pub struct SimDisk {
    pub(super) runtime: Rc<Runtime>,
    pub(super) host: HostId,
    pub(super) boot: u64,
    pub(super) state: Rc<RefCell<DiskState>>,
}

impl SimDisk {
    /// Waits until `at`. Never ends if the boot is over by then.
    async fn reach(&self, at: u64) {
        if at > self.runtime.now_nanos() {
            Timer::new(Rc::clone(&self.runtime), self.host, at).await;
        }
        if !self.runtime.hosts.borrow()[self.host.index()].runs(self.boot) {
            future::pending::<()>().await;
        }
    }
}

impl Disk for SimDisk {
    async fn execute(&self, op: DiskOp) -> DiskOutcome {
        let mut first = true;
        future::poll_fn(|context| {
            let stalls = self.state.borrow_mut().faults.stalls(&op, context.waker(), first);
            first = false;
            if stalls { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
        let (done, sync_end) = {
            let mut state = self.state.borrow_mut();
            let sync_end = if let DiskOp::Sync { file } = &op { state.length(file) } else { 0 };
            (state.begin(self.runtime.now_nanos(), &op), sync_end)
        };
        self.reach(done).await;
        let kind = match &op {
            DiskOp::Append { .. } => 1,
            DiskOp::Read { .. } | DiskOp::ReadToSend { .. } => 2,
            DiskOp::Truncate { .. } => 3,
            DiskOp::Replace { .. } => 4,
            DiskOp::Sync { .. } => 5,
            DiskOp::Delete { .. } => 6,
            DiskOp::RemoveDirectory { .. } => 0,
            DiskOp::Rename { .. } => 7,
        };
        self.runtime.trace.borrow_mut().event(
            self.runtime.now_nanos(),
            self.host,
            TraceKind::Disk,
            op.bytes() << 3 | kind,
            &op,
        );
        let struck = self.state.borrow().faults.struck();
        let outcome = self.state.borrow_mut().finish(op, sync_end);
        if self.state.borrow().faults.struck() != struck {
            let how = match &outcome {
                Ok(_) => "lies".to_owned(),
                Err(error) => error.to_string(),
            };
            self.runtime.fault(self.host, format_args!("the disk fails it: {how}"));
        }
        outcome
    }

    async fn list(&self, directory: &str) -> Result<Vec<(String, u64)>, DiskError> {
        Ok(self.state.borrow().list(directory))
    }

    async fn directories(&self) -> Result<Vec<String>, DiskError> {
        Ok(self.state.borrow().directories())
    }
}

#[cfg(test)]
mod tests;
