//! What a disk asks of the file system. Each of these blocks; the caller decides on which thread.

use std::fs::{self, File};
use std::io::{self, IoSlice, Write};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use crate::driver::real::directory::sync_directory;
use crate::driver::real::links::{is_log_name, status};

/// Ends the name of a file that is being written aside; one that a crash left behind is no file of ours.
pub(super) const ASIDE: &str = ".replacing";
/// For a read of so many bytes at most, room is made without asking how long the file is.
const SHORT_READ_MAX: u64 = 32 * 1024;

pub(super) fn open_file(path: &Path, create: bool) -> io::Result<Arc<File>> {
    fs::OpenOptions::new().read(true).append(true).create(create).open(path).map(Arc::new)
}

/// Opens a file that may be new, in a directory that may be new, too.
pub(super) fn create_file(root: &Path, directory: &str, path: &Path) -> io::Result<Arc<File>> {
    let create = || create_directory(root, directory).and_then(|()| open_file(path, true));
    match create() {
        // An append may pass the deletion of a directory's last file, which removes the directory on another thread.
        Err(error) if error.kind() == io::ErrorKind::NotFound => create(),
        created => created,
    }
}

/// As much of a range as the file has.
pub(super) fn read_range(file: &File, position: u64, length: u64) -> io::Result<Bytes> {
    // The system takes no position that is negative as an `i64`.
    let is_short = length <= SHORT_READ_MAX && i64::try_from(position.saturating_add(length)).is_ok();
    let room = if is_short { length } else { file.metadata()?.len().saturating_sub(position).min(length) };
    read_at(file, position, usize::try_from(room).map_err(io::Error::other)?).map(Bytes::from)
}

/// One system call, into memory that is not cleared first: `read_to_end` begins with 8 KiB and takes eight calls for a megabyte.
#[cfg(target_os = "linux")]
fn read_at(file: &File, position: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length);
    while bytes.len() < length {
        let next = position + bytes.len() as u64;
        match rustix::io::pread(file, rustix::buffer::spare_capacity(&mut bytes), next) {
            Ok(0) => break,
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    // The allocator may have given more room than was asked for.
    bytes.truncate(length);
    Ok(bytes)
}

#[cfg(not(target_os = "linux"))]
fn read_at(mut file: &File, position: u64, length: usize) -> io::Result<Vec<u8>> {
    use std::io::{Read as _, Seek as _, SeekFrom};
    let mut bytes = Vec::with_capacity(length);
    if length > 0 {
        file.seek(SeekFrom::Start(position))?;
        file.take(length as u64).read_to_end(&mut bytes)?;
    }
    Ok(bytes)
}

/// Makes a directory below the root if it is not there. Never the root: if that is gone, somebody deleted the data of a
/// running process, and what it would write into a new one would be taken for its data at the next start.
pub(super) fn create_directory(root: &Path, name: &str) -> io::Result<()> {
    if name.is_empty() {
        return Ok(());
    }
    match fs::create_dir(root.join(name)) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// Writes all of `parts`, which one system call may take.
pub(super) fn write_slices(mut file: &File, parts: &[Bytes]) -> io::Result<()> {
    let mut slices: Vec<IoSlice<'_>> = parts.iter().map(|part| IoSlice::new(part)).collect();
    let mut rest = &mut slices[..];
    // Slices of nothing would look like a disk that takes nothing.
    IoSlice::advance_slices(&mut rest, 0);
    while !rest.is_empty() {
        match file.write_vectored(rest) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => IoSlice::advance_slices(&mut rest, written),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Makes the names in a directory durable, and the directory's own.
pub(super) fn sync_names(root: &Path, directory: &str) -> io::Result<()> {
    let path = root.join(directory);
    if path.exists() {
        sync_directory(&path)?;
    }
    sync_directory(root)
}

pub(super) fn files(directory: &Path) -> io::Result<Vec<(String, u64)>> {
    let mut found = Vec::new();
    for entry in entries(directory)? {
        let (entry, name) = entry?;
        // Another part of the process may be writing it, and take it away while we look.
        if name.ends_with(ASIDE) {
            continue;
        }
        let status = match status(&entry.path()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            status => status?,
        };
        if status.is_file() {
            found.push((name, status.len()));
        }
    }
    found.sort();
    Ok(found)
}

pub(super) fn directories(root: &Path) -> io::Result<Vec<String>> {
    let mut found = Vec::new();
    for entry in entries(root)? {
        let (entry, name) = entry?;
        let kind = entry.file_type()?;
        let is_directory = kind.is_dir() || kind.is_symlink() && entry.path().is_dir();
        if !is_directory {
            continue;
        }
        match files(&entry.path()) {
            Ok(files) if files.is_empty() => {}
            Ok(_) => found.push(name),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                // Others may have theirs here, as the root of a disk has `lost+found`.
                if is_log_name(&name) {
                    let words = format!("{}: {error}", entry.path().display());
                    return Err(io::Error::new(error.kind(), words));
                }
            }
            Err(error) => return Err(error),
        }
    }
    found.sort();
    Ok(found)
}

/// The entries of a directory whose names are text; ours all are. None if there is no such directory.
pub(super) fn entries(
    directory: &Path,
) -> io::Result<impl Iterator<Item = io::Result<(fs::DirEntry, String)>>> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => Some(entries),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(error),
    };
    let named = |entry: io::Result<fs::DirEntry>| match entry {
        Ok(entry) => entry.file_name().into_string().ok().map(|name| Ok((entry, name))),
        Err(error) => Some(Err(error)),
    };
    Ok(entries.into_iter().flatten().filter_map(named))
}
