//! Real files under one root directory.
//!
//! Writes go to the page cache inline, as do reads: both are done by the time a task switch would be. If there are very many,
//! they take turns with everything else, and if the disk is slow, they go to other threads ([`pace`]). What waits
//! for the device (sync, replace, rename, delete) waits on another thread, so that the loop goes on. A file's first sync also syncs
//! the directory it stands in: without that a power loss could take the name of a file whose bytes are safe.
//!
//! Files stay open between operations, so many at most ([`handles`]). The system's words about an error go
//! to whoever made the disk; the core only hears which kind it was.

mod ahead;
mod calls;
mod checks;
mod deleting;
mod handles;
mod lending;
mod pace;
mod presence;
#[cfg(test)]
mod tests;
mod together;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::{consume_budget, coop::has_budget_remaining, yield_now};

use super::directory::{advice, lock_file, sync_directory, write_durably};
use super::limits::{file_limit, is_starved, relief};
use crate::storage::{Disk, DiskDone, DiskError, DiskOp, DiskOutcome, FileName, Lock};
use calls::{
    ASIDE, create_directory, create_file, directories, files, open_file, read_range, sync_names, write_slices,
};
use checks::Checks;
use handles::Handles;
use lending::Lending;
use pace::{Pace, Target};
use presence::Presence;
use together::Together;

/// How long an operation waits for a file descriptor before it is tried again.
const STARVED_BACKOFF: Duration = Duration::from_millis(100);
/// Most slices one system call takes (`IOV_MAX` is 1024 on every system we know).
const SLICES_MAX: usize = 1024;

/// Most threads that wait for the device at the same time, for one process. A file system writes what many of them wait
/// for at once.
const SYNCS_MAX: usize = 32;
/// Most threads that read from the device what is about to be sent.
pub(super) const LOADS_MAX: usize = 8;
/// Both, the threads that read and write for a slow disk, and those that remove directories.
pub(super) const BLOCKING_THREADS_MAX: usize = SYNCS_MAX + LOADS_MAX + 2 * pace::THREADS + deleting::THREADS;

/// Most operations that run in the background at a time, as many as Kafka has `background.threads`. Retention may ask for thousands
/// at once, and what a client waits for would queue behind them.
const BACKGROUND_MAX: usize = 10;

/// When so many wait for the device, it is faster to have all of the file system written, whatever else there is to write.
const CROWD: usize = 300;

/// Told of errors, in words for a person.
type Trouble = Rc<dyn Fn(&str)>;

/// A disk that is a directory of the file system. Clones are the same disk.
#[derive(Clone)]
pub struct FileDisk(Rc<State>);

struct State {
    root: PathBuf,
    trouble: Trouble,
    /// It was told that the root is no more.
    is_gone: Cell<bool>,
    handles: RefCell<Handles>,
    /// Files written since their last sync; a clean shutdown syncs them.
    unsynced: RefCell<BTreeSet<FileName>>,
    /// Directories where a file appeared or went since the directory was last synced, each with the number of its last change.
    /// One stays here until its sync has ended: a sync that passes that one must not count on it.
    changed: RefCell<BTreeMap<Arc<str>, u64>>,
    changes: Cell<u64>,
    lending: RefCell<Lending>,
    presence: RefCell<Presence>,
    checks: RefCell<Checks>,
    /// Lets as many wait for the device as there are threads to wait on: the others would only hold files open.
    device: Semaphore,
    /// The same for the removal of directories.
    removals: Semaphore,
    background: Semaphore,
    /// Lets one operation at a time go on of those that are too many to be done at once.
    turns: Semaphore,
    /// How many wait for their turn at the device.
    queued: Cell<usize>,
    /// For those that come when very many wait.
    together: Together,
    pace: Pace,
}

impl FileDisk {
    /// The disk under `root`, which exists. `trouble` is told of errors, in words for a person.
    #[must_use]
    pub fn new(root: &Path, trouble: impl Fn(&str) + 'static) -> FileDisk {
        FileDisk(Rc::new(State {
            root: root.to_owned(),
            trouble: Rc::new(trouble),
            is_gone: Cell::new(false),
            handles: RefCell::new(Handles::new(file_limit())),
            unsynced: RefCell::default(),
            changed: RefCell::default(),
            changes: Cell::new(0),
            lending: RefCell::default(),
            presence: RefCell::default(),
            checks: RefCell::default(),
            device: Semaphore::new(SYNCS_MAX),
            removals: Semaphore::new(deleting::THREADS),
            background: Semaphore::new(BACKGROUND_MAX),
            turns: Semaphore::new(1),
            queued: Cell::new(0),
            together: Together::new(root),
            pace: Pace::new(),
        }))
    }

    /// Makes everything written so far durable. Blocks; for a clean shutdown.
    ///
    /// # Errors
    /// The first error, after everything was tried.
    pub fn sync_all(&self) -> Result<(), DiskError> {
        let mut outcome = Ok(());
        let files = std::mem::take(&mut *self.0.unsynced.borrow_mut());
        for name in files {
            let open = self.0.handles.borrow_mut().get(&name).filter(|_| !self.has_lost_its_name(&name));
            let file = open.map_or_else(|| open_file(&self.path(&name), false), |(file, _)| Ok(file));
            outcome = outcome.and(self.told("sync", &name, file.and_then(|file| file.sync_data())));
        }
        let directories = std::mem::take(&mut *self.0.changed.borrow_mut());
        for directory in directories.into_keys() {
            let name = FileName::new(&directory, "");
            outcome = outcome.and(self.told("sync", &name, sync_names(&self.0.root, &directory)));
        }
        outcome
    }

    fn path(&self, file: &FileName) -> PathBuf {
        self.0.root.join(&*file.directory).join(&*file.name)
    }

    /// The file, which exists.
    async fn open(&self, name: &FileName) -> io::Result<Arc<File>> {
        Ok(self.open_to_read(name).await?.0)
    }

    /// What is read from a file that has not been used of late may have to come from the device, too.
    async fn open_to_read(&self, name: &FileName) -> io::Result<(Arc<File>, Target)> {
        let is_busy = self.0.handles.borrow().is_busy(name);
        let open = self.0.handles.borrow_mut().get(name);
        let Some((file, is_due)) = open else {
            let path = self.path(name);
            let file = self.0.pace.call(Target::Other, move || open_file(&path, false)).await?;
            return Ok((self.keep(name, file).await?, Target::Other));
        };
        if is_due && self.has_lost_its_name(name) {
            self.0.handles.borrow_mut().close(name);
            return Err(io::ErrorKind::NotFound.into());
        }
        Ok((file, if is_busy { Target::Open } else { Target::Other }))
    }

    fn has_lost_its_name(&self, name: &FileName) -> bool {
        self.0.presence.borrow().watches && !self.path(name).try_exists().unwrap_or(true)
    }

    /// Keeps a file open that has just been opened.
    async fn keep(&self, name: &FileName, file: Arc<File>) -> io::Result<Arc<File>> {
        self.0.presence.borrow_mut().note(name);
        let oldest = self.0.handles.borrow_mut().insert(name, file.clone());
        self.let_go(oldest).await?;
        Ok(file)
    }

    /// Closes a file that has made room for another.
    async fn let_go(&self, file: Option<Arc<File>>) -> io::Result<()> {
        let Some(file) = file else { return Ok(()) };
        let close = move || {
            drop(file);
            Ok(())
        };
        self.0.pace.call(Target::Other, close).await
    }

    /// The file, created if need be.
    async fn open_or_create(&self, name: &FileName) -> io::Result<Arc<File>> {
        match self.open(name).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound && !self.is_missing(name) => {}
            opened => return opened,
        }
        let (root, directory, path) = (self.0.root.clone(), name.directory.clone(), self.path(name));
        let file = self.0.pace.call(Target::Other, move || create_file(&root, &directory, &path)).await?;
        self.0.checks.borrow_mut().made(name);
        self.note_change(&name.directory);
        self.keep(name, file).await
    }

    async fn append(&self, name: &FileName, parts: Vec<Bytes>) -> io::Result<()> {
        let file = self.open_or_create(name).await?;
        if self.0.unsynced.borrow().get(name).is_none() {
            self.0.unsynced.borrow_mut().insert(name.clone());
        }
        self.0
            .pace
            .call(Target::Open, move || {
                parts.chunks(SLICES_MAX).try_for_each(|parts| write_slices(&file, parts))
            })
            .await
    }

    async fn read(&self, name: &FileName, position: u64, length: u64) -> io::Result<Bytes> {
        let (file, target) = self.open_to_read(name).await?;
        self.0.pace.call(target, move || read_range(&file, position, length)).await
    }

    async fn truncate(&self, name: &FileName, length: u64) -> io::Result<()> {
        let file = self.open(name).await?;
        if file.metadata()?.len() <= length {
            return Ok(());
        }
        if self.0.lending.borrow().reaches_beyond(name, length) {
            return self.cut_aside(name, file, length).await;
        }
        self.0.unsynced.borrow_mut().insert(name.clone());
        self.0.checks.borrow_mut().forget(name);
        if length == 0 {
            let oldest = self.0.handles.borrow_mut().note_cut(name);
            self.let_go(oldest).await?;
        }
        self.0.pace.call(Target::Open, move || file.set_len(length)).await
    }

    /// Cuts a file of which bytes behind the cut may be on their way to a reader: what is kept goes to a new file of
    /// that name, and the old one stays as it is for as long as somebody reads it.
    async fn cut_aside(&self, name: &FileName, file: Arc<File>, length: u64) -> io::Result<()> {
        self.give_up(name);
        let (directory, name) = (self.0.root.join(&*name.directory), name.clone());
        elsewhere(move || {
            let aside = directory.join(format!("{}{ASIDE}", name.name));
            let mut kept = File::create(&aside)?;
            let mut file: &File = &file;
            file.seek(SeekFrom::Start(0))?;
            io::copy(&mut file.take(length), &mut kept)?;
            kept.sync_all()?;
            fs::rename(aside, directory.join(&*name.name))?;
            sync_directory(&directory)
        })
        .await
    }

    /// Forgets a file: its name will mean another one, or none.
    fn close(&self, name: &FileName) {
        self.0.handles.borrow_mut().close(name);
        self.0.lending.borrow_mut().forget(name);
        self.0.presence.borrow_mut().forget(name);
        self.0.checks.borrow_mut().forget(name);
    }

    /// The same for a file that need not be synced any more.
    fn give_up(&self, name: &FileName) {
        self.close(name);
        self.0.unsynced.borrow_mut().remove(name);
    }

    async fn sync(&self, name: &FileName) -> io::Result<()> {
        let file = self.open(name).await?;
        let change = self.sync_begins(name);
        let (root, directory) = (self.0.root.clone(), name.directory.clone());
        let synced = elsewhere(move || {
            file.sync_data()?;
            if change.is_some() { sync_names(&root, &directory) } else { Ok(()) }
        })
        .await;
        self.sync_ends(name, change, synced.is_ok());
        synced
    }

    /// Notes that a file is being synced. Returns the last change of its directory, if that has to be synced with it.
    fn sync_begins(&self, name: &FileName) -> Option<u64> {
        self.0.unsynced.borrow_mut().remove(name);
        self.last_change(&name.directory)
    }

    fn sync_ends(&self, name: &FileName, change: Option<u64>, is_synced: bool) {
        if !is_synced {
            self.0.unsynced.borrow_mut().insert(name.clone());
        } else {
            self.forget_change(&name.directory, change);
        }
    }

    /// A file has appeared in a directory, or is gone.
    fn note_change(&self, directory: &Arc<str>) {
        let number = self.0.changes.get() + 1;
        self.0.changes.set(number);
        self.0.changed.borrow_mut().insert(directory.clone(), number);
    }

    /// The number of the last change of a directory that is not synced.
    fn last_change(&self, directory: &str) -> Option<u64> {
        self.0.changed.borrow().get(directory).copied()
    }

    /// A directory needs no sync any more, unless there was another change after this one.
    fn forget_change(&self, directory: &str, change: Option<u64>) {
        if self.last_change(directory) == change {
            self.0.changed.borrow_mut().remove(directory);
        }
    }

    /// Does with many others what would have to queue for the device. False if it has to be done alone.
    async fn join_others(&self, op: &DiskOp) -> io::Result<bool> {
        match op {
            DiskOp::Sync { file } => self.sync_with_others(file).await,
            DiskOp::Replace { file, content } => self.replace_with_others(file, content).await,
            _ => Ok(false),
        }
    }

    async fn sync_with_others(&self, name: &FileName) -> io::Result<bool> {
        let admitted = self.0.pace.admit(Target::Other).await;
        self.open(name).await?;
        drop(admitted);
        let change = self.sync_begins(name);
        let written = self.0.together.write(&self.0.root.join(&*name.directory)).await;
        self.sync_ends(name, change, written);
        Ok(written)
    }

    async fn replace_with_others(&self, name: &FileName, content: &Bytes) -> io::Result<bool> {
        let directory = self.0.root.join(&*name.directory);
        let aside = directory.join(format!("{}{ASIDE}", name.name));
        // Not yet there, or moved away: whoever does it alone knows what to do.
        let (path, content) = (aside.clone(), content.clone());
        let written = self.call_alone(move || File::create(path)?.write_all(&content)).await;
        if written.is_err() || !self.0.together.write(&directory).await {
            return Ok(false);
        }
        let was_there = self.0.presence.borrow().has_directory(&name.directory);
        self.close(name);
        let path = self.path(name);
        let replaced = self.call_alone(move || fs::rename(aside, path)).await.is_ok()
            && self.0.together.write(&directory).await;
        if was_there && !replaced {
            self.0.presence.borrow_mut().note(name);
        }
        Ok(replaced)
    }

    /// A call of an operation that was not admitted as a whole, because it waits with thousands of others.
    async fn call_alone(&self, work: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
        let _admitted = self.0.pace.admit(Target::Other).await;
        self.0.pace.call(Target::Other, work).await
    }

    async fn replace(&self, name: &FileName, content: Bytes) -> io::Result<()> {
        let was_there = self.0.presence.borrow().has_directory(&name.directory);
        self.close(name);
        let (root, file) = (self.0.root.clone(), name.clone());
        let replaced = elsewhere(move || {
            let directory = root.join(&*file.directory);
            if !directory.exists() {
                if was_there {
                    return Err(io::ErrorKind::NotFound.into());
                }
                create_directory(&root, &file.directory)?;
                sync_directory(&root)?;
            }
            write_durably(&directory, &file.name, &format!("{}{ASIDE}", file.name), &content)
        })
        .await;
        if was_there && replaced.is_err() {
            // It may have been the last file that was known there.
            self.0.presence.borrow_mut().note(name);
        }
        replaced
    }

    async fn rename(&self, name: &FileName, to: Arc<str>) -> io::Result<()> {
        if name.name.is_empty() {
            return self.rename_directory(&name.directory, &to).await;
        }
        let new = FileName { directory: name.directory.clone(), name: to };
        for name in [name, &new] {
            self.close(name);
        }
        if self.0.unsynced.borrow_mut().remove(name) {
            self.0.unsynced.borrow_mut().insert(new.clone());
        } else {
            self.0.unsynced.borrow_mut().remove(&new);
        }
        let (from, to, directory) = (self.path(name), self.path(&new), self.0.root.join(&*name.directory));
        elsewhere(move || {
            fs::rename(from, to)?;
            sync_directory(&directory)
        })
        .await
    }

    async fn rename_directory(&self, directory: &Arc<str>, to: &Arc<str>) -> io::Result<()> {
        for (name, _) in files(&self.0.root.join(&**directory))? {
            let file = FileName::new(directory, &name);
            self.close(&file);
            if self.0.unsynced.borrow_mut().remove(&file) {
                self.0.unsynced.borrow_mut().insert(FileName::new(to, &name));
            }
        }
        self.0.presence.borrow_mut().forget_directory(directory);
        if self.0.changed.borrow_mut().remove(directory).is_some() {
            self.note_change(to);
        }
        let (from, to) = (self.0.root.join(&**directory), self.0.root.join(&**to));
        let root = self.0.root.clone();
        elsewhere(move || fs::rename(from, to).and_then(|()| sync_directory(&root))).await
    }

    fn told<T>(&self, doing: &str, name: &FileName, outcome: io::Result<T>) -> Result<T, DiskError> {
        outcome.map_err(|error| {
            let kind = kind(&error);
            if kind == DiskError::NotFound && !self.0.root.exists() {
                if !self.0.is_gone.replace(true) {
                    (self.0.trouble)(&format!(
                        "its data directory {} was deleted or moved while in use; stop the cluster, restore the directory if \
                         you still have it, and restart",
                        self.0.root.display()
                    ));
                }
            } else if kind == DiskError::NotFound {
                if self.is_missing(name) {
                    self.tell_missing(name);
                }
            } else {
                let (path, advice) = (self.path(name), advice(&error));
                (self.0.trouble)(&format!("cannot {doing} {}: {error}{advice}", path.display()));
            }
            kind
        })
    }
}

impl Disk for FileDisk {
    /// Without a descriptor to open a file with, nothing of an operation is done, or what is done can be done again; and
    /// there will be descriptors again. So it is tried until there are, and those behind it in its directory wait.
    async fn execute(&self, op: DiskOp) -> DiskOutcome {
        let (doing, name) = words(&op);
        let mut starved = false;
        loop {
            match self.perform(op.clone()).await {
                Err(error) if is_starved(&error) => {
                    self.starve(doing, &name, std::mem::replace(&mut starved, true), &error).await;
                }
                // The name was there, and the directory could not be opened to sync it.
                Err(error) if starved && doing == "rename" && error.kind() == io::ErrorKind::NotFound => {
                    self.note_change(&name.directory);
                    return Ok(DiskDone::Done);
                }
                outcome => return self.told(doing, &name, outcome),
            }
        }
    }

    async fn execute_in_background(&self, op: DiskOp) -> DiskOutcome {
        let _turn = self.0.background.acquire().await;
        self.execute(op).await
    }

    fn lock(&self, path: &str) -> Result<Option<Lock>, DiskError> {
        let file = self.told("lock", &path.into(), lock_file(&self.0.root.join(path)))?;
        Ok(file.map(|file| Box::new(file) as Lock))
    }

    async fn list(&self, directory: &str) -> Result<Vec<(String, u64)>, DiskError> {
        self.list_with(directory, files).await
    }

    async fn directories(&self) -> Result<Vec<String>, DiskError> {
        self.list_with("", directories).await
    }
}

impl FileDisk {
    /// What `list` finds in a directory, tried until there is a file descriptor.
    async fn list_with<T>(
        &self,
        directory: &str,
        list: impl Fn(&Path) -> io::Result<T>,
    ) -> Result<T, DiskError> {
        let name = FileName::new(&Arc::from(directory), "");
        let mut starved = false;
        loop {
            match list(&self.0.root.join(directory)) {
                Err(error) if is_starved(&error) => {
                    self.starve("list", &name, std::mem::replace(&mut starved, true), &error).await;
                }
                outcome => return self.told("list", &name, outcome),
            }
        }
    }

    /// There was no file descriptor: gives back those it only keeps for later, and waits a moment. Says so once.
    async fn starve(&self, doing: &str, name: &FileName, again: bool, error: &io::Error) {
        if !again {
            let (path, relief) = (self.path(name), relief(error));
            (self.0.trouble)(&format!("cannot {doing} {} yet: {error}; {relief}", path.display()));
        }
        self.0.handles.borrow_mut().close_all();
        tokio::time::sleep_until(tokio::time::Instant::now() + STARVED_BACKOFF).await;
    }

    /// A step may ask for thousands of operations on files that are not in memory any more, which takes seconds, and heartbeats
    /// are sent by the same thread. So some are done at once, and the others one by one, between whatever else there is to do.
    /// Files that are open and busy do not queue behind those.
    async fn take_turn(&self, op: &DiskOp) -> Option<SemaphorePermit<'_>> {
        let is_busy = op.file().is_some_and(|name| self.0.handles.borrow().is_busy(name));
        if has_budget_remaining() || is_busy {
            consume_budget().await;
        } else {
            let _turn = self.0.turns.acquire().await;
            yield_now().await;
        }
        self.0.pace.admit(if is_busy { Target::Open } else { Target::Other }).await
    }

    async fn wait_for_device(&self) -> Option<SemaphorePermit<'_>> {
        self.0.queued.update(|queued| queued + 1);
        let turn = self.0.device.acquire().await.ok();
        self.0.queued.update(|queued| queued - 1);
        turn
    }

    async fn perform(&self, op: DiskOp) -> io::Result<DiskDone> {
        let waits = matches!(op, DiskOp::Sync { .. } | DiskOp::Rename { .. } | DiskOp::Replace { .. });
        if waits && self.0.queued.get() >= CROWD && self.join_others(&op).await? {
            return Ok(DiskDone::Done);
        }
        let turn = if waits { self.wait_for_device().await } else { self.take_turn(&op).await };
        // Deletions wait for other threads, and must not keep appends from those of a slow disk meanwhile.
        let _turn = turn.filter(|_| !matches!(op, DiskOp::Delete { .. } | DiskOp::RemoveDirectory { .. }));
        match op {
            DiskOp::Append { file, parts } => self.append(&file, parts).await?,
            DiskOp::Read { file, position, length } => {
                return self.read(&file, position, length).await.map(DiskDone::Read);
            }
            DiskOp::ReadToSend { file, position, length, search } => {
                self.check_once(&file).await?;
                return self.read_to_send(&file, position, length, search).await;
            }
            DiskOp::Truncate { file, length } => self.truncate(&file, length).await?,
            DiskOp::Delete { file } => self.delete(&file).await?,
            DiskOp::RemoveDirectory { directory } => self.remove_directory(&directory).await?,
            DiskOp::Sync { file } => self.sync(&file).await?,
            DiskOp::Rename { file, to } => self.rename(&file, to).await?,
            DiskOp::Replace { file, content } => self.replace(&file, content).await?,
        }
        Ok(DiskDone::Done)
    }
}

/// What an operation does, and to which file, for a person.
fn words(op: &DiskOp) -> (&'static str, FileName) {
    let doing = match op {
        DiskOp::Append { .. } => "write",
        DiskOp::Read { .. } | DiskOp::ReadToSend { .. } => "read",
        DiskOp::Truncate { .. } => "truncate",
        DiskOp::Delete { .. } => "delete",
        DiskOp::RemoveDirectory { .. } => "remove",
        DiskOp::Sync { .. } => "sync",
        DiskOp::Rename { .. } => "rename",
        DiskOp::Replace { .. } => "replace",
    };
    (doing, op.file().cloned().unwrap_or_else(|| FileName::new(op.directory(), "")))
}

/// Runs what blocks on another thread.
pub(super) async fn elsewhere<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}

fn kind(error: &io::Error) -> DiskError {
    match error.kind() {
        io::ErrorKind::NotFound => DiskError::NotFound,
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge => {
            DiskError::Full
        }
        _ => DiskError::Io,
    }
}

/// An empty folder for the files of one test. It goes with the test.
#[cfg(test)]
pub(super) fn test_folder(name: &str) -> TestFolder {
    let folder = std::env::temp_dir().join(format!("tribunal-engine-{}-{name}", std::process::id()));
    if folder.exists() {
        fs::remove_dir_all(&folder).expect("an old folder goes");
    }
    fs::create_dir_all(&folder).expect("a folder");
    TestFolder(folder)
}

#[cfg(test)]
pub(super) struct TestFolder(PathBuf);

#[cfg(test)]
impl std::ops::Deref for TestFolder {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.0
    }
}

#[cfg(test)]
impl AsRef<Path> for TestFolder {
    fn as_ref(&self) -> &Path {
        &self.0
    }
}

#[cfg(test)]
impl Drop for TestFolder {
    fn drop(&mut self) {
        // A test may have removed it.
        let _ = fs::remove_dir_all(&self.0);
    }
}
