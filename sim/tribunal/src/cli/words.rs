//! Small helpers to write sentences.

use tribunal_scenario::place;

/// `file:line` for a line of the scenario `file`, whose `source` ends with the files that it includes.
pub(super) fn location(file: &str, source: &str, line: u32) -> String {
    match place(source, line as usize) {
        ("", line) => format!("{file}:{line}"),
        (included, line) => format!("{included}:{line}"),
    }
}

/// `1 run`, `12 runs`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}
