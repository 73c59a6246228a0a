//! Runs the command in a folder of its own.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// An empty folder in which one test works.
pub(crate) fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("command").join(name);
    if folder.exists() {
        fs::remove_dir_all(&folder).expect("an old folder goes");
    }
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

pub(crate) fn tribunal(folder: &Path, command: &str) -> Output {
    let arguments = command.split_whitespace();
    let mut tribunal = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    tribunal.args(arguments).current_dir(folder).env_remove("COLUMNS").output().expect("the binary runs")
}

/// Runs a command that ends with 0.
pub(crate) fn done(folder: &Path, command: &str) -> String {
    let output = tribunal(folder, command);
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.status.code(), Some(0), "{command}\n{out}{err}");
    out.into_owned()
}

/// Runs a command that refuses its work, and gives its one line.
pub(crate) fn refused(folder: &Path, command: &str) -> String {
    let output = tribunal(folder, command);
    let problem = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0), "{command}\n{problem}");
    assert_eq!(problem.lines().count(), 1, "{problem}");
    problem
}

/// The text of a built-in scenario.
pub(crate) fn lesson(name: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../scenarios/{name}.toml"));
    fs::read_to_string(file).expect("a lesson")
}
