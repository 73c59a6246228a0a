//! stdout and stderr. Everything that a command prints goes through here, and no write fails: a command does its work and reaches its
//! verdict whether or not anybody can read what it says.

use std::io::{self, Write};
use std::sync::OnceLock;

use super::printable::Printable;
use super::style::Style;

/// The first error of stdout. Nothing is written after it, so the output has no gaps.
static OUT_ERROR: OnceLock<io::Error> = OnceLock::new();

/// One of the two streams of this process.
pub(super) enum Stream {
    Out,
    /// Every write is tried, so a log goes on when its disk has room again.
    Err,
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Out => try_out(|| io::stdout().write_all(bytes)),
            Stream::Err => _ = io::stderr().write_all(bytes),
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if let Stream::Out = self {
            try_out(|| io::stdout().flush());
        }
        Ok(())
    }
}

/// stdout, for code that has no [`Streams`].
pub(super) fn out() -> Printable<Stream> {
    Printable(Stream::Out)
}

/// Writes a line to stderr, from any thread.
pub(super) fn tell(line: &str) {
    _ = Printable(Stream::Err).write_all(format!("{line}\n").as_bytes());
}

/// Calls `write`, which writes to stdout, and keeps its error.
pub(super) fn try_out(write: impl FnOnce() -> io::Result<()>) {
    if is_out_open()
        && let Err(error) = write()
        && OUT_ERROR.set(error).is_ok()
        && let Some(problem) = lost_output()
    {
        tell(&format!("tribunal: {problem}"));
    }
}

/// Whether stdout still takes what is written to it.
pub(super) fn is_out_open() -> bool {
    OUT_ERROR.get().is_none()
}

/// Why stdout lacks a part of the output. A reader that has left, such as `head`, has seen enough, so that is no loss.
pub(super) fn lost_output() -> Option<String> {
    let error = OUT_ERROR.get().filter(|error| error.kind() != io::ErrorKind::BrokenPipe)?;
    Some(format!("cannot write to stdout: {error}"))
}

/// The streams of a command, how to draw on them, and what it leaves for [its ending](super::ending).
pub(super) struct Streams<'a> {
    pub(super) out: &'a mut dyn Write,
    pub(super) err: &'a mut dyn Write,
    /// Style of stdout.
    pub(super) style: Style,
    /// Style of stderr.
    pub(super) err_style: Style,
    /// The suites for `--junit`.
    pub(super) suites: Vec<quick_junit::TestSuite>,
    /// What has failed without changing the verdict, such as a file that could not be written. It is printed after the verdict.
    pub(super) failures: Vec<String>,
}

impl Streams<'_> {
    /// Writes to stdout at once.
    pub(super) fn show(&mut self, text: &str) -> io::Result<()> {
        self.out.write_all(text.as_bytes()).and_then(|()| self.out.flush())
    }

    /// Returns whether a file was written. If it was not, the command goes on, and the error follows its verdict.
    pub(super) fn note_written(&mut self, written: io::Result<()>) -> bool {
        written.map_err(|error| self.failures.push(format!("cannot write {error}"))).is_ok()
    }
}
