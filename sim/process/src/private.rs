//! The arguments and the output of a user's command can contain secrets, and no list of words finds them all. So reports and messages
//! name only the program, and the rest goes to a file that only its owner can read.

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Creates a file that only its owner can read. It replaces an earlier one, which others may have open.
///
/// # Errors
/// If the earlier file cannot be removed, or the new one cannot be created.
pub fn create(path: &Path) -> io::Result<File> {
    fs::remove_file(path)
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.append(true).create_new(true).open(path)
}

/// What a message calls a program that was not found. Only a plain path is repeated, because any other word can be a whole command
/// line, or `NAME=value`.
#[must_use]
pub fn missing_program(word: &str) -> String {
    match word.chars().all(|sign| sign.is_alphanumeric() || "/._-+".contains(sign)) {
        true => format!("`{word}`"),
        false => "the first word of the command (it is not shown, because it looks like a whole command line or a variable)".to_owned(),
    }
}
