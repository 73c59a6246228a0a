//! How every command ends: its errors, the file of `--junit`, and its exit code.
//!
//! The exit code is that of the verdict. Only 0 can change: it becomes 2 if the command could not deliver what it was asked for.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use tribunal_sim::campaign::verdict::Exit;

use super::streams::{self, Streams};
use super::{files, junit};

/// What a command was asked to deliver, besides its files.
pub(super) struct Delivery<'a> {
    /// Such as `tribunal run`.
    pub(super) command: &'a str,
    /// The file of `--junit`.
    pub(super) junit: Option<&'a Path>,
    /// Whether its product is what it prints, and not a verdict, a file or a service.
    pub(super) is_printed: bool,
}

impl Delivery<'_> {
    /// Runs the command, and ends it.
    pub(super) fn of(
        &self,
        execute: impl FnOnce(&mut Streams<'_>) -> io::Result<Exit>,
        streams: &mut Streams<'_>,
    ) -> Exit {
        if let Some(Err(error)) = self.junit.map(|path| self.begin_junit(path)) {
            streams::tell(&format!("tribunal: {error}"));
            return Exit::Usage;
        }
        let (verdict, problem) = match catch_unwind(AssertUnwindSafe(|| execute(streams))) {
            Ok(Ok(verdict)) => (verdict, None),
            Ok(Err(error)) => (Exit::Usage, Some(error.to_string())),
            Err(_) => (Exit::Internal, Some("this is a bug in tribunal; see the messages above.".to_owned())),
        };
        _ = streams.out.flush();
        let lost = streams::lost_output().filter(|_| self.is_printed);
        if let Some(path) = self.junit {
            let mut suites = std::mem::take(&mut streams.suites);
            if problem.is_some() || verdict != Exit::Met && junit::is_green(&suites) {
                suites.push(junit::ended(self.command, verdict, problem.as_deref()));
            }
            suites.extend(junit::undelivered(streams.failures.iter().chain(&lost)));
            streams.note_written(files::put(path, &junit::document(suites)));
        }
        for problem in streams.failures.iter().chain(&problem) {
            streams::tell(&format!("tribunal: {problem}"));
        }
        exit(verdict, streams.failures.is_empty() && lost.is_none())
    }

    /// Sees whether the file can be created, and replaces the result of an earlier command, which would pass for that of this one if the
    /// process is killed. A pipe or a device gets only the final document.
    fn begin_junit(&self, path: &Path) -> io::Result<()> {
        if path.exists() && !path.is_file() && !path.is_dir() {
            return Ok(());
        }
        path.parent().map_or(Ok(()), files::make_folder)?;
        files::put(path, "")?;
        // The disk may have room again when there is a verdict.
        _ = files::put(path, &junit::document(vec![junit::ended(self.command, Exit::Interrupted, None)]));
        Ok(())
    }
}

/// The exit code of a command with this verdict.
pub(super) fn exit(verdict: Exit, is_delivered: bool) -> Exit {
    if verdict == Exit::Met && !is_delivered { Exit::Usage } else { verdict }
}

/// The exit code and its meaning for the last line of a result, after its files were written.
pub(super) fn last_line<'a>(verdict: Exit, meaning: &'a str, streams: &Streams<'_>) -> (Exit, &'a str) {
    match exit(verdict, streams.failures.is_empty()) {
        exit if exit == verdict => (verdict, meaning),
        exit => (exit, "the verdict stands, but an error follows"),
    }
}
