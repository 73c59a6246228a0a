//! The files of a run.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use quick_junit::TestSuite;
use tribunal_results::artifact::RunArtifact;

use super::{Streams, junit, limits};

/// Where the files of a run go when nobody says otherwise.
pub(super) const FOLDER: &str = "tribunal-out";
/// The page in such a directory.
pub(super) const REPORT: &str = "report.html";

/// What a report or its `run.json` has; `None` if a file is neither by its name.
pub(super) fn artifact(path: &Path) -> io::Result<Option<Result<RunArtifact, String>>> {
    // A folder that a run wrote has its report in it.
    let inside = path.join("report.html");
    let path = if inside.is_file() { &inside } else { path };
    let extension = path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
    let read = || limits::REPORT.read_text(path).map_err(|error| named(path, &error));
    Ok(match extension.as_deref() {
        Some("html" | "htm") => Some(tribunal_reports::extract(&read()?).map_err(|error| error.to_string())),
        Some("json") => Some(RunArtifact::from_json(&read()?).map_err(|error| error.to_string())),
        _ => None,
    })
}

/// `tribunal-out/leader-crash-1a2b3c4d`.
pub(super) fn folder_of(artifact: &RunArtifact) -> PathBuf {
    Path::new(FOLDER).join(format!("{}-{}", stem(&artifact.scenario.file), artifact.run.id))
}

/// The name of a scenario's file without its folder and ending.
pub(super) fn stem(file: &str) -> String {
    let stem = Path::new(file).file_stem().map(|stem| stem.to_string_lossy().into_owned());
    stem.unwrap_or_else(|| "scenario".to_owned())
}

/// Makes a folder, and sees whether files can be written there.
pub(super) fn check_writable(folder: &Path) -> io::Result<()> {
    if folder.is_file() {
        return Err(io::Error::other(format!("{} is a file, not a directory", folder.display())));
    }
    make_folder(folder)?;
    let probe = put_temporary(folder, "")?;
    fs::remove_file(&probe).map_err(|error| named(&probe, &error))
}

/// Makes a folder with its parents.
pub(super) fn make_folder(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder).map_err(|error| named(folder, &error))
}

/// Keeps other commands out of a folder until it is dropped or the process ends.
#[must_use]
pub(super) struct Claim {
    _lock: Option<File>,
}

/// [`check_writable`], and the folder is then that of this command alone.
pub(super) fn claim(folder: &Path) -> io::Result<Claim> {
    check_writable(folder)?;
    lock(folder)
}

/// Claims a folder without making it.
pub(super) fn lock(folder: &Path) -> io::Result<Claim> {
    // Not every system can open a directory, and not every file system of a cluster can lock.
    let lock = File::open(folder).ok();
    match lock.as_ref().map(File::try_lock) {
        Some(Err(TryLockError::WouldBlock)) => Err(io::Error::other(format!(
            "another tribunal command is using {}; wait until it has ended, or give each its own --out",
            folder.display()
        ))),
        _ => Ok(Claim { _lock: lock }),
    }
}

/// Writes a file under a name that no other process uses, and returns its path. The process id is not enough: processes in
/// containers that share a directory often have the same one.
pub(super) fn put_temporary(folder: &Path, text: &str) -> io::Result<PathBuf> {
    let random = tribunal_engine::driver::real::seed();
    let path = folder.join(format!(".tribunal-{random:016x}"));
    put_new(&path, text).map(|()| path)
}

/// Writes `report.html`, its data under the given name, and `junit.xml` into `folder`, as many of them as it can. Returns the path of
/// the report if that was written. The errors follow the verdict.
pub(super) fn write(
    folder: &Path,
    page: &str,
    (name, json): (&str, &str),
    mut suites: Vec<TestSuite>,
    streams: &mut Streams<'_>,
) -> Option<PathBuf> {
    if !streams.note_written(make_folder(folder)) {
        return None;
    }
    let report = folder.join(REPORT);
    let has_report = streams.note_written(put(&report, page));
    streams.note_written(put(&folder.join(name), json));
    suites.extend(junit::undelivered(&streams.failures));
    streams.note_written(put(&folder.join("junit.xml"), &junit::document(suites)));
    has_report.then_some(report)
}

/// Writes one file.
pub(super) fn put(path: &Path, text: &str) -> io::Result<()> {
    File::create(path).and_then(|file| fill(file, path, text)).map_err(|error| named(path, &error))
}

/// Leaves no part of a file: it would pass for the whole, or be in the way of the next attempt. A link, a pipe or a device stays.
fn fill(mut file: File, path: &Path, text: &str) -> io::Result<()> {
    file.write_all(text.as_bytes()).inspect_err(|_| {
        if path.symlink_metadata().is_ok_and(|found| found.is_file()) {
            _ = fs::remove_file(path);
        }
    })
}

/// Sees whether [`put_new`] can write there: not after an hour of runs.
pub(super) fn check_new(path: &Path) -> io::Result<()> {
    put_new(path, "")?;
    fs::remove_file(path).map_err(|error| named(path, &error))
}

/// Writes one file, and replaces none.
pub(super) fn put_new(path: &Path, text: &str) -> io::Result<()> {
    let written = File::create_new(path).and_then(|file| fill(file, path, text));
    written.map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => already_exists(path),
        _ => named(path, &error),
    })
}

/// The error of [`put_new`] for a file that is there.
pub(super) fn already_exists(path: &Path) -> io::Error {
    io::Error::other(format!("{} already exists; choose another name", path.display()))
}

/// An error that names its file.
pub(super) fn named(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Threads have one process id, as the first processes of containers do.
    #[test]
    fn shards_with_the_same_process_id_can_share_a_directory() {
        let folder = std::env::temp_dir().join(format!("tribunal-probe-{}", std::process::id()));
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| (0..500).for_each(|_| check_writable(&folder).expect("writable")));
            }
        });
        let [one, other] = ["", ""].map(|text| put_temporary(&folder, text).expect("written"));
        assert_ne!(one, other);
        assert_eq!(fs::read_dir(&folder).expect("a directory").count(), 2, "no probe is left");
        fs::remove_dir_all(folder).expect("removed");
    }
}
