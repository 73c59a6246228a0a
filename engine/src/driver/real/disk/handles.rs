//! Open files, so many at most: beyond that the one unused for longest is closed.
//!
//! A file that was cut to nothing and written anew is a case of its own. So that a power failure does not leave it empty, file
//! systems write it to the device when it is closed, and who closes it waits. Every log has such a file for its leader epochs, and
//! thousands may be written at once: so few of them stay open, and they are closed on other threads.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::presence::LOOK_INTERVAL;
use crate::storage::FileName;

/// Most files a disk keeps open, however many it may. To open one anew for a small batch costs more than the batch.
const COUNT_MAX: usize = 4_096;
/// As many it keeps open if nobody knows how many it may, and of those that were cut to nothing.
pub(super) const FEW: usize = 128;
/// As many it keeps open however few it may: fewer would be opened anew for every batch.
const COUNT_MIN: usize = 4;
/// The part of all files the process may open that one disk keeps open: a process may hold six, and many sockets.
const SHARE: u64 = 16;

/// A file that was not used for so long is not busy.
const RESTS_AFTER: Duration = Duration::from_secs(5);

/// Most files that wait to be closed. They are open as long as they do.
const CLOSING_MAX: usize = 128;

/// Open files by name.
#[derive(Debug)]
pub(super) struct Handles {
    open: BTreeMap<FileName, Handle>,
    /// The files by their last use as it was a while ago, the oldest last. Those that were used since are passed over.
    by_age: Vec<(u64, FileName)>,
    /// The files that were last cut to nothing, the latest last. Some may be closed already.
    cut: VecDeque<FileName>,
    /// Held by each file that is being closed on another thread.
    closing: Arc<()>,
    uses: u64,
    pub(super) count_max: usize,
}

#[derive(Debug)]
struct Handle {
    file: Arc<File>,
    last_use: u64,
    /// When its name was there.
    seen: Instant,
    /// It was cut to nothing.
    is_cut: bool,
}

impl Handles {
    /// None is open yet. `limit` is how many the process may open.
    pub(super) fn new(limit: Option<u64>) -> Handles {
        let share = limit.map_or(FEW, |limit| usize::try_from(limit / SHARE).unwrap_or(COUNT_MAX));
        Handles {
            open: BTreeMap::new(),
            by_age: Vec::new(),
            cut: VecDeque::new(),
            closing: Arc::default(),
            uses: 0,
            count_max: share.clamp(COUNT_MIN, COUNT_MAX),
        }
    }

    /// Whether a file is open and was used of late. Thousands may be open that have rested for hours, and are not in memory any more.
    pub(super) fn is_busy(&self, name: &FileName) -> bool {
        self.open.get(name).is_some_and(|handle| handle.seen.elapsed() < LOOK_INTERVAL + RESTS_AFTER)
    }

    /// The file, if it is open, and whether it is time for the caller to look if it still has its name.
    pub(super) fn get(&mut self, name: &FileName) -> Option<(Arc<File>, bool)> {
        self.uses += 1;
        let handle = self.open.get_mut(name)?;
        handle.last_use = self.uses;
        let is_due = handle.seen.elapsed() >= LOOK_INTERVAL;
        if is_due {
            handle.seen = Instant::now();
        }
        Some((handle.file.clone(), is_due))
    }

    /// Keeps a file open. Answers the one that makes room for it, if the caller has to close that.
    pub(super) fn insert(&mut self, name: &FileName, file: Arc<File>) -> Option<Arc<File>> {
        let oldest = if self.open.len() >= self.count_max { self.give_up_oldest() } else { None };
        self.uses += 1;
        let handle = Handle { file, last_use: self.uses, seen: Instant::now(), is_cut: false };
        self.open.insert(name.clone(), handle);
        oldest
    }

    /// An open file was cut to nothing. Answers one that makes room for it, if the caller has to close that.
    pub(super) fn note_cut(&mut self, name: &FileName) -> Option<Arc<File>> {
        let handle = self.open.get_mut(name).filter(|handle| !handle.is_cut)?;
        handle.is_cut = true;
        self.cut.retain(|other| other != name);
        self.cut.push_back(name.clone());
        let oldest = (self.cut.len() > FEW).then(|| self.cut.pop_front())??;
        self.open.get(&oldest).filter(|handle| handle.is_cut)?;
        self.give_up(&oldest)
    }

    /// Closes a file, so that its name may mean another one.
    pub(super) fn close(&mut self, name: &FileName) {
        self.open.remove(name);
    }

    /// Closes every file: somebody else needs what they take.
    pub(super) fn close_all(&mut self) {
        self.open.clear();
    }

    fn give_up_oldest(&mut self) -> Option<Arc<File>> {
        while !self.open.is_empty() {
            if self.by_age.is_empty() {
                self.by_age.extend(self.open.iter().map(|(name, handle)| (handle.last_use, name.clone())));
                self.by_age.sort_unstable_by_key(|(last_use, _)| Reverse(*last_use));
            }
            let (last_use, name) = self.by_age.pop()?;
            if self.open.get(&name).is_some_and(|handle| handle.last_use == last_use) {
                return self.give_up(&name);
            }
        }
        None
    }

    fn give_up(&mut self, name: &FileName) -> Option<Arc<File>> {
        let handle = self.open.remove(name)?;
        let has_threads = tokio::runtime::Handle::try_current().is_ok();
        if handle.is_cut && has_threads && self.closing() < CLOSING_MAX {
            close_elsewhere(handle.file, self.closing.clone());
            return None;
        }
        Some(handle.file)
    }

    /// How many files are being closed on other threads.
    pub(super) fn closing(&self) -> usize {
        Arc::strong_count(&self.closing) - 1
    }

    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.open.len()
    }
}

pub(super) fn close_elsewhere(file: Arc<File>, closing: Arc<()>) {
    tokio::task::spawn_blocking(move || {
        drop(file);
        drop(closing);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_may_open_few_files_keeps_few_open() {
        let kept = |limit| Handles::new(limit).count_max;
        assert_eq!((kept(None), kept(Some(1 << 20)), kept(Some(200)), kept(Some(20))), (128, 4_096, 12, 4));
    }

    #[test]
    fn the_file_that_was_unused_for_longest_makes_room() {
        let mut handles = Handles::new(Some(0));
        let file = Arc::new(File::open(std::env::current_exe().expect("a path")).expect("a file"));
        let mut rng = crate::rng::Rng::from_seed(1);
        let mut by_use: Vec<FileName> = Vec::new();
        for _ in 0..1_000 {
            let name = FileName::new(&Arc::from("orders-0"), &rng.below(8).to_string());
            assert_eq!(handles.is_busy(&name), by_use.contains(&name));
            if handles.get(&name).is_none() {
                handles.insert(&name, file.clone());
            }
            by_use.retain(|other| *other != name);
            by_use.insert(0, name);
            by_use.truncate(COUNT_MIN);
        }
    }
}
