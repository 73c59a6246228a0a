//! Reads the logs into memory ahead of recovery.
//!
//! Recovery looks at some small files of each log, one log after the other. After a start of the machine none of them is in
//! memory, and for ten thousand logs a device that is asked one question at a time takes half a minute. It answers many at once
//! as fast as one. So several threads read what recovery will ask for, and nobody waits for them.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use super::FileDisk;
use super::calls::entries;
use crate::driver::real::links::is_log_name;

/// How many threads read. Others are left for what somebody waits for.
const READERS: usize = 16;
/// So much of each file, at its end: most are smaller, and of a segment the last batches are read.
const END_BYTES: u64 = 4096;

impl FileDisk {
    /// Begins to read the files of all logs into memory. In a runtime; it ends with [`FileDisk::end_checks`].
    pub fn read_ahead(&self) {
        let Ok(entries) = entries(&self.0.root) else { return };
        let logs = entries.filter_map(Result::ok).filter(|(_, name)| is_log_name(name));
        let folders: Arc<[PathBuf]> = logs.map(|(entry, _)| entry.path()).collect();
        let (next, ends) = (Arc::new(AtomicUsize::new(0)), self.0.checks.borrow().ends.clone());
        for _ in 0..READERS.min(folders.len()) {
            let (folders, next, ends) = (folders.clone(), next.clone(), ends.clone());
            tokio::task::spawn_blocking(move || read_all(&folders, &next, &ends));
        }
    }
}

/// Reads one folder after the other until there is none left.
fn read_all(folders: &[PathBuf], next: &AtomicUsize, ends: &AtomicBool) {
    while let Some(folder) = folders.get(next.fetch_add(1, Ordering::Relaxed)) {
        if ends.load(Ordering::Relaxed) {
            return;
        }
        for entry in fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok) {
            // What cannot be read is told of by who needs it.
            let _ = read_end(&entry.path());
        }
    }
}

fn read_end(path: &Path) -> io::Result<u64> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(END_BYTES)))?;
    io::copy(&mut file.take(END_BYTES), &mut io::sink())
}
