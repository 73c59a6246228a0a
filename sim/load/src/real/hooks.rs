//! Runs hooks. Their arguments and their output go only to `hooks.log`, which only its owner can read.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use tribunal_engine::client::block_on;
use tribunal_process::private;
use tribunal_results::artifact::HOOK_LOG;
use tribunal_results::format;

use super::HookFile;
use super::created::{Created, Due};
use super::hook_file::in_full;
use crate::faults::{Call, Edge, Hooks, Node};
use crate::run::TICK;

/// So much of the end of a command's output is kept.
pub const HOOK_OUTPUT_BYTES: u64 = 64 << 10;
/// What `--clean` writes, so that the log of the run stays.
const CLEAN_LOG: &str = "hooks-clean.log";

/// Runs hooks, and keeps the faults that have not been ended in the list.
pub(super) struct Runner<'a> {
    file: &'a HookFile,
    created: &'a Created,
    log: File,
}

impl<'a> Runner<'a> {
    pub(super) fn new(file: &'a HookFile, created: &'a Created) -> Result<Runner<'a>, String> {
        Runner::with_log(file, created, HOOK_LOG)
    }

    fn with_log(file: &'a HookFile, created: &'a Created, name: &str) -> Result<Runner<'a>, String> {
        let path = created.folder.join(name);
        let log = private::create(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(Runner { file, created, log })
    }

    /// A full disk must not keep a fault from being ended.
    fn note(&self, text: &str) {
        _ = writeln!(&self.log, "{text}");
    }

    /// Runs a command in a process group of its own, so that Ctrl-C reaches neither it nor a broker that it starts. Returns its exit code.
    async fn execute(
        &self,
        name: &str,
        words: &[String],
        timeout: Duration,
        has_started: &mut bool,
    ) -> io::Result<i32> {
        self.note(&format!("--- {name} runs: {}", in_full(words)));
        // Unlike a pipe, a file lets a broker that the command starts go on writing.
        let mut output = tempfile::tempfile()?;
        let mut process = Command::new(self.file.locate(&words[0]));
        process
            .args(&words[1..])
            .current_dir(self.file.folder())
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?);
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut process, 0);
        let (mut child, started) = (process.spawn()?, std::time::Instant::now());
        *has_started = true;
        while child.try_wait()?.is_none() && started.elapsed() < timeout {
            tokio::time::sleep(TICK).await;
        }
        let status = child.try_wait()?;
        if status.is_none() {
            #[cfg(unix)]
            let _ = rustix::process::kill_process_group(
                rustix::process::Pid::from_child(&child),
                rustix::process::Signal::KILL,
            );
            child.kill().and_then(|()| child.wait())?;
        }
        let (skipped, mut end) = (output.metadata()?.len().saturating_sub(HOOK_OUTPUT_BYTES), Vec::new());
        output.seek(SeekFrom::Start(skipped))?;
        output.take(HOOK_OUTPUT_BYTES).read_to_end(&mut end)?;
        let how = status.map_or_else(
            || format!("it took longer than its timeout of {}", format::time(timeout)),
            |status| status.to_string(),
        );
        self.note(format!("--- {name} has ended ({how})\n{}", String::from_utf8_lossy(&end)).trim_end());
        status.and_then(|status| status.code()).ok_or_else(|| io::Error::other(how))
    }
}

impl Hooks for Runner<'_> {
    fn call<'a>(&'a self, action: &'a str, edge: Edge, node: &'a Node) -> LocalBoxFuture<'a, Option<Call>> {
        Box::pin(async move {
            let (command, mut has_started) = (self.file.command(action, edge)?, false);
            let due = Due::Fault { action: action.to_owned(), node: node.clone() };
            let exit = async {
                let words = command.filled(node)?;
                if let Some(end) = self.file.command(action, Edge::End).filter(|_| edge == Edge::Begin) {
                    // Nothing begins that could not be ended.
                    end.filled(node)?;
                    self.created.update(|list| list.hooks_due.push(due.clone()))?;
                }
                let name = format!("{} for node {}", edge.of(action), node.id);
                self.execute(&name, &words, command.timeout, &mut has_started)
                    .await
                    .map_err(|error| error.to_string())
            };
            let exit = exit.await;
            if if edge == Edge::End { exit == Ok(0) } else { !has_started } {
                // If the file cannot be written, it lists too much, so nothing is forgotten.
                _ = self.created.update(|list| _ = list.hooks_due.extract_if(.., |one| *one == due).next());
            }
            Some(Call { program: command.program().to_owned(), has_started, exit })
        })
    }
}

/// Runs the `end` of each fault that the `created.json` of a directory lists, the latest first. It needs no broker, because the fault may
/// have stopped all of them. Returns a sentence about each.
///
/// # Errors
/// There is no such list, it is in use, or the hooks are for another cluster.
pub fn end_faults(folder: &Path, file: &HookFile) -> Result<Vec<String>, String> {
    let created =
        Created::of_earlier_run(folder, &file.cluster_id, &format!("{} is for", file.path.display()))?;
    let mut faults = created.left().hooks_due;
    if faults.is_empty() {
        return Ok(Vec::new());
    }
    let (runner, mut sentences) = (Runner::with_log(file, &created, CLEAN_LOG)?, Vec::new());
    while let Some(due) = faults.pop() {
        let Due::Fault { action, node } = &due else { continue };
        let call = block_on(runner.call(action, Edge::End, node));
        sentences.push(match call.map(|call| call.result(&Edge::End.of(action), CLEAN_LOG)) {
            Some(Ok(())) => format!("Ended {due}."),
            Some(Err(why)) => format!("Could not end {due}: {why}."),
            None => {
                format!("Could not end {due}: {} has no hook {}.", file.path.display(), Edge::End.of(action))
            }
        });
    }
    Ok(sentences)
}
