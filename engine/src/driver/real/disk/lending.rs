//! Bytes handed out unread, to be sent from the file they lie in.
//!
//! A range lent is a promise that its bytes do not change: the system goes on sending them from the page cache when
//! everybody here has long forgotten the range. Appends, deletions, renames and replacements keep it, because the
//! open file outlives its name. A cut does not, since what is appended behind it would lie where other bytes were
//! lent; so the disk remembers how far it lent of each file, and cuts aside where that is too far.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use super::FileDisk;
use crate::record::BatchSearch;
use crate::storage::{DiskDone, FileName};

/// How far bytes of each file were lent.
#[derive(Debug, Default)]
pub(super) struct Lending {
    /// The end of what was lent, by file. At most one entry for each file there is.
    ends: BTreeMap<FileName, u64>,
    /// What all ranges of one open file hold, by its descriptor. While one of them lives, the descriptor means that file.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "nothing is lent there"))]
    leases: BTreeMap<i32, Weak<()>>,
    /// Bytes that were read although they could have been lent, and are still held.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "nothing is lent there"))]
    held: Arc<AtomicU64>,
}

impl Lending {
    /// Whether bytes at or behind `length` were lent.
    pub(super) fn reaches_beyond(&self, name: &FileName, length: u64) -> bool {
        self.ends.get(name).is_some_and(|end| *end > length)
    }

    /// The name means another file from now on, or none.
    pub(super) fn forget(&mut self, name: &FileName) {
        self.ends.remove(name);
    }
}

#[cfg(not(target_os = "linux"))]
impl FileDisk {
    /// The bytes: nothing is lent here.
    pub(super) async fn read_to_send(
        &self,
        name: &FileName,
        position: u64,
        length: u64,
        _search: Option<BatchSearch>,
    ) -> io::Result<DiskDone> {
        self.read(name, position, length).await.map(DiskDone::Read)
    }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
pub(super) use linux::{FILES_MIN, HELD_BYTES_MAX, LENT_BYTES_MIN};

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::{FileExt, MetadataExt};
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::sync::{Arc, Weak};

    use bytes::Bytes;

    use super::{BatchSearch, DiskDone, FileDisk, FileName, Lending, io};
    use crate::file_range::{FileRange, Lease};

    /// Fewer bytes are read: two system calls for one would cost more than the copy. A limit of 96 or 512 KiB is no faster.
    pub(in super::super) const LENT_BYTES_MIN: u64 = 32 * 1024;
    /// Once this many bytes are held, smaller ranges are lent, too. An answer may have thousands of them, and stays in memory until its
    /// reader takes it: a hundred readers would need gigabytes.
    pub(in super::super) const HELD_BYTES_MAX: u64 = 2 << 20;
    /// Fewer bytes are read even then.
    const PAGE_BYTES: u64 = 4096;
    /// So many files may have ranges that live, or as many as the disk keeps open: nobody else may have them open any more.
    pub(in super::super) const FILES_MIN: usize = 128;

    /// A deleted file is freed by whoever closes it last, and for a gigabyte that takes some tenths of a second.
    impl Drop for FileRange {
        fn drop(&mut self) {
            let is_last = |file: &mut Arc<File>| {
                Arc::strong_count(file) == 1 && file.metadata().is_ok_and(|known| known.nlink() == 0)
            };
            if let Some(file) = self.file.take_if(is_last)
                && tokio::runtime::Handle::try_current().is_ok()
            {
                super::super::handles::close_elsewhere(file, Arc::default());
            }
        }
    }

    /// Bytes that count in [`Lending::held`] while somebody has them.
    struct Held(Bytes, Arc<AtomicU64>);

    impl AsRef<[u8]> for Held {
        fn as_ref(&self) -> &[u8] {
            &self.0
        }
    }

    impl Drop for Held {
        fn drop(&mut self) {
            self.1.fetch_sub(self.0.len() as u64, Ordering::Relaxed);
        }
    }

    impl Lending {
        /// The fewest bytes that are lent now.
        fn bytes_min(&self) -> u64 {
            if self.held.load(Ordering::Relaxed) < HELD_BYTES_MAX { LENT_BYTES_MIN } else { PAGE_BYTES }
        }

        fn hold(&self, bytes: Bytes) -> Bytes {
            if (bytes.len() as u64) < PAGE_BYTES {
                return bytes;
            }
            self.held.fetch_add(bytes.len() as u64, Ordering::Relaxed);
            Bytes::from_owner(Held(bytes, self.held.clone()))
        }

        fn lend(
            &mut self,
            name: &FileName,
            file: &Arc<File>,
            (position, length): (u64, usize),
            lease: Lease,
        ) -> FileRange {
            let end = position + length as u64;
            match self.ends.get_mut(name) {
                Some(known) => *known = end.max(*known),
                None => drop(self.ends.insert(name.clone(), end)),
            }
            FileRange::new(file.clone(), position, length, lease)
        }

        /// `None` if this would be one file too many.
        fn lease(&mut self, file: &File, files_max: usize) -> Option<Lease> {
            if let Some(lease) = self.leases.get(&file.as_raw_fd()).and_then(Weak::upgrade) {
                return Some(lease);
            }
            if self.leases.len() >= files_max {
                self.leases.retain(|_, lease| lease.strong_count() > 0);
            }
            let lease = (self.leases.len() < files_max).then(Lease::default)?;
            self.leases.insert(file.as_raw_fd(), Arc::downgrade(&lease));
            Some(lease)
        }
    }

    impl FileDisk {
        /// A range of the file, or the bytes if they are few, if ranges of too many files are lent, or if there are no
        /// batches where some should be: whoever sees the bytes finds out.
        pub(in super::super) async fn read_to_send(
            &self,
            name: &FileName,
            position: u64,
            length: u64,
            search: Option<BatchSearch>,
        ) -> io::Result<DiskDone> {
            let bytes = async |position, length| {
                let bytes = self.read(name, position, length).await?;
                Ok(DiskDone::Read(self.0.lending.borrow().hold(bytes)))
            };
            let bytes_min = self.0.lending.borrow().bytes_min();
            if length < bytes_min {
                return bytes(position, length).await;
            }
            let (file, target) = self.open_to_read(name).await?;
            let files_max = self.0.handles.borrow().count_max.max(FILES_MIN);
            let Some(lease) = self.0.lending.borrow_mut().lease(&file, files_max) else {
                return bytes(position, length).await;
            };
            let there = file.metadata()?.len();
            let found = match search {
                Some(search) => {
                    let search = BatchSearch { end: search.end.min(there), ..search };
                    let file = file.clone();
                    let search = move || search.run(|position, buffer| file.read_at(buffer, position));
                    match self.0.pace.call(target, search).await? {
                        Some(found) => found,
                        None => return bytes(position, length).await,
                    }
                }
                None => position..position.saturating_add(length).min(there),
            };
            let length = found.end.saturating_sub(found.start);
            match usize::try_from(length) {
                Ok(count) if length >= bytes_min => Ok(DiskDone::InFile(self.0.lending.borrow_mut().lend(
                    name,
                    &file,
                    (found.start, count),
                    lease,
                ))),
                _ => bytes(found.start, length).await,
            }
        }
    }
}
