//! Many files made durable at once.
//!
//! A broker that stops makes the files of every log durable. With ten thousand logs the device has to be waited for seventy
//! thousand times, which takes half a minute. The system can also write all that a file system has (`syncfs`): whoever would
//! have to queue behind hundreds waits for that instead, and one such write serves all who came before it began.
//!
//! Only for file systems that are known to do it as thoroughly as for a single file, and on kernels that report its errors
//! (Linux 5.8). If it fails, everybody makes his own file durable, and hears what is wrong with it.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use tokio::sync::oneshot;

use super::elsewhere;

/// The file system of a data directory, and those who wait for it.
#[derive(Debug)]
pub(super) struct Together {
    /// Its number and the open data directory, if it can be trusted. An error is told to those who had the file system open when
    /// it happened: so it is opened first, and stays open.
    system: Option<(u64, Arc<File>)>,
    queue: RefCell<Queue>,
}

#[derive(Debug, Default)]
struct Queue {
    /// Somebody has the file system written, and sees to those who wait when it is done.
    is_led: bool,
    waiting: VecDeque<oneshot::Sender<Turn>>,
}

/// What becomes of one who waits.
#[derive(Debug)]
enum Turn {
    /// It was written, or not.
    Over(bool),
    /// This one has it written, for himself and for all who wait by then.
    Lead,
}

impl Together {
    /// For the files below `root`.
    pub(super) fn new(root: &Path) -> Together {
        Together { system: trusted_system(root), queue: RefCell::default() }
    }

    /// Makes everything durable that was done in a folder before. False if that has to be done file by file.
    pub(super) async fn write(&self, folder: &Path) -> bool {
        // The folder of a partition may be a link to another disk.
        let Some((_, root)) = self.system.as_ref().filter(|(system, _)| system_of(folder) == Some(*system))
        else {
            return false;
        };
        if let Some(turn) = self.queue() {
            match turn.await {
                Ok(Turn::Over(written)) => return written,
                Ok(Turn::Lead) => {}
                Err(_) => return false,
            }
        }
        let served = std::mem::take(&mut self.queue.borrow_mut().waiting);
        let root = root.clone();
        let written = elsewhere(move || sync_system(&root)).await.is_ok();
        for waiting in served {
            // Whoever does not wait any more does not want to know.
            let _ = waiting.send(Turn::Over(written));
        }
        let mut queue = self.queue.borrow_mut();
        queue.is_led = false;
        while let Some(next) = queue.waiting.pop_front() {
            if next.send(Turn::Lead).is_ok() {
                queue.is_led = true;
                break;
            }
        }
        written
    }

    /// Waits behind whoever leads; nothing if nobody does, and the caller has to.
    fn queue(&self) -> Option<oneshot::Receiver<Turn>> {
        let mut queue = self.queue.borrow_mut();
        if !std::mem::replace(&mut queue.is_led, true) {
            return None;
        }
        let (tell, turn) = oneshot::channel();
        queue.waiting.push_back(tell);
        Some(turn)
    }
}

#[cfg(target_os = "linux")]
fn system_of(path: &Path) -> Option<u64> {
    use std::os::unix::fs::MetadataExt as _;
    std::fs::metadata(path).ok().map(|known| known.dev())
}

#[cfg(not(target_os = "linux"))]
fn system_of(_path: &Path) -> Option<u64> {
    None
}

/// The file system that a folder is on, if writing all of it is as good as writing each file.
#[cfg(target_os = "linux")]
fn trusted_system(root: &Path) -> Option<(u64, Arc<File>)> {
    /// ext4 (and its elders), XFS, Btrfs.
    const TRUSTED: [u64; 3] = [0xef53, 0x5846_5342, 0x9123_683e];
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").ok()?;
    let file = File::open(root).ok()?;
    let kind = u64::try_from(rustix::fs::fstatfs(&file).ok()?.f_type).ok()?;
    let is_trusted = is_at_least(&release, (5, 8)) && TRUSTED.contains(&kind);
    is_trusted.then_some((system_of(root)?, Arc::new(file)))
}

#[cfg(not(target_os = "linux"))]
fn trusted_system(_root: &Path) -> Option<(u64, Arc<File>)> {
    None
}

#[cfg(target_os = "linux")]
fn sync_system(root: &File) -> io::Result<()> {
    Ok(rustix::fs::syncfs(root)?)
}

#[cfg(not(target_os = "linux"))]
fn sync_system(_root: &File) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Whether the release of a kernel (`6.1.0-18-amd64`) is this one or a later one.
#[cfg(target_os = "linux")]
fn is_at_least(release: &str, wanted: (u32, u32)) -> bool {
    let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(str::parse::<u32>);
    match (numbers.next(), numbers.next()) {
        (Some(Ok(major)), Some(Ok(minor))) => (major, minor) >= wanted,
        _ => false,
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::super::test_folder;
    use super::*;

    #[test]
    fn only_kernels_that_report_errors_are_trusted() {
        assert!(is_at_least("5.8.0", (5, 8)) && is_at_least("6.1.0-18-amd64\n", (5, 8)));
        assert!(!is_at_least("5.4.0-generic", (5, 8)) && !is_at_least("4.19", (5, 8)));
        assert!(!is_at_least("", (5, 8)));
    }

    #[test]
    fn everybody_who_waits_is_served() {
        let folder = test_folder("together");
        let together = Together::new(&folder);
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let all = futures_util::future::join_all((0..100).map(|_| together.write(&folder)));
        let written = runtime.block_on(all);
        // On another file system than the known ones nobody waits.
        let expected = together.system.is_some();
        assert!(written.iter().all(|one| *one == expected));
        let queue = together.queue.borrow();
        assert!(!queue.is_led && queue.waiting.is_empty());
    }

    #[test]
    fn a_folder_on_another_file_system_is_not_served() {
        let folder = test_folder("together-elsewhere");
        let together = Together::new(&folder);
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        assert!(!runtime.block_on(together.write(Path::new("/proc"))));
    }
}
