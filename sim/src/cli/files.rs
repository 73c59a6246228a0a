//! The files of a run.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use tribunal_reports::artifact::RunArtifact;

/// Where the files of a run go when nobody says otherwise.
pub(super) const FOLDER: &str = "tribunal-out";

/// What a report or its `run.json` has; `None` if a file is neither by its name.
pub(super) fn artifact(path: &Path) -> io::Result<Option<Result<RunArtifact, String>>> {
    // A folder that a run wrote has its report in it.
    let inside = path.join("report.html");
    let path = if inside.is_file() { &inside } else { path };
    let extension = path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
    let read = || fs::read_to_string(path).map_err(|error| named(path, &error));
    Ok(match extension.as_deref() {
        Some("html" | "htm") => Some(tribunal_reports::extract(&read()?).map_err(|error| error.to_string())),
        Some("json") => Some(RunArtifact::from_json(&read()?).map_err(|error| error.to_string())),
        _ => None,
    })
}

/// What was written.
#[derive(Debug)]
pub(super) struct Written {
    /// The page.
    pub(super) report: PathBuf,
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
    fs::create_dir_all(folder).map_err(|error| named(folder, &error))?;
    let probe = folder.join(format!(".tribunal-{}", std::process::id()));
    put(&probe, "")?;
    fs::remove_file(&probe).map_err(|error| named(&probe, &error))
}

/// Writes `report.html`, `run.json` and `junit.xml` into `folder`.
pub(super) fn write(folder: &Path, artifact: &RunArtifact, junit: &str) -> io::Result<Written> {
    fs::create_dir_all(folder).map_err(|error| named(folder, &error))?;
    let report = folder.join("report.html");
    put(&report, &tribunal_reports::render(artifact))?;
    put(&folder.join("run.json"), &artifact.to_json())?;
    put(&folder.join("junit.xml"), junit)?;
    Ok(Written { report })
}

/// Writes one file.
pub(super) fn put(path: &Path, text: &str) -> io::Result<()> {
    fs::write(path, text).map_err(|error| named(path, &error))
}

/// Sees whether [`put_new`] can write there: not after an hour of runs.
pub(super) fn check_new(path: &Path) -> io::Result<()> {
    put_new(path, "")?;
    fs::remove_file(path).map_err(|error| named(path, &error))
}

/// Writes one file, and replaces none.
pub(super) fn put_new(path: &Path, text: &str) -> io::Result<()> {
    let written = fs::File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => {
            io::Error::other(format!("{} already exists; choose another name", path.display()))
        }
        _ => named(path, &error),
    })
}

/// An error that names its file.
pub(super) fn named(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
