//! Scenarios in files.

use std::io::{self, ErrorKind};
use std::path::Path;

use tribunal_engine::config::text;

use super::{Diagnostic, Diagnostics, Scenario, limits, parse_with, unreadable};

/// Reads the scenario in the file at `path`. The answer carries the warnings.
///
/// # Errors
/// Every problem of the file; one problem if it cannot be read.
pub fn load(path: &Path) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    let name = path.display().to_string();
    let refused = |why: &str, help: String| {
        let mut problems = unreadable(&name, why);
        problems.problems.iter_mut().for_each(|problem| problem.help = Some(help.clone()));
        problems
    };
    let ending = path.extension().and_then(|ending| ending.to_str());
    if path.is_file() && ending.is_some_and(|ending| ["html", "htm", "json"].contains(&ending)) {
        return Err(refused("it is a report", format!("`tribunal replay {name}` replays its run")));
    }
    if path.is_dir() {
        return Err(refused(
            "it is a directory",
            format!("`tribunal list {name}` shows the scenarios in it"),
        ));
    }
    let bytes = read_file(path).map_err(|error| unreadable(&name, &error.to_string()))?;
    let text = text::unicode(&bytes).map_err(|error| unreadable(&name, &error.to_string()))?;
    parse_in(path.parent().unwrap_or(Path::new("")), &name, &text)
}

/// Reads a file of a scenario, or standard input if it is called `-`.
fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    if path == Path::new("-") { limits::FILE.read_from(io::stdin().lock()) } else { limits::FILE.read(path) }
}

/// Reads a scenario from `text`, and the files it names from `folder`; `file_name` is what problems call it.
///
/// # Errors
/// Every problem of the text.
pub fn parse_in(
    folder: &Path,
    file_name: &str,
    text: &str,
) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    parse_with(file_name, text, &|file| {
        read_file(&folder.join(file))
            .map_err(|error| match error.kind() {
                ErrorKind::NotFound => "there is no such file".to_owned(),
                _ => error.to_string(),
            })
            .and_then(|bytes| match file.ends_with(".toml") {
                true => text::unicode(&bytes).map_err(|error| error.to_string()),
                false => text::unicode(&bytes)
                    .ok()
                    .filter(|text| super::reassignment::is_one(text))
                    .map_or_else(|| tribunal_settings::decode(file, &bytes), Ok),
            })
    })
}
