//! Runs a command of the user's to its end.

use std::io::{self, Read as _, Seek as _, Write as _};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use tribunal_engine::driver::real::FileLimit;
use tribunal_process::Group;
use tribunal_stage::Stage;

use crate::log::Log;

/// The time that a command of `--processed`, `--check` or `--kill` has.
pub const COMMAND_MAX: Duration = Duration::from_secs(60);
/// What such a command prints.
pub const COMMAND_OUTPUT: FileLimit =
    FileLimit { kind: "the output of a command", bytes: 256 << 20, streams: false };
/// So much of the end of stdout, and of stderr, goes to the log when a command fails.
pub const FAILURE_OUTPUT_BYTES: usize = 64 << 10;

pub(crate) fn shell(line: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]);
    command
}

pub(crate) struct Done {
    pub(crate) status: ExitStatus,
    pub(crate) stdout: Vec<u8>,
    stderr: Vec<u8>,
}

impl Done {
    /// Writes the output of the failed command of `option` to the log, because it can contain secrets. Returns what everybody may see.
    pub(crate) fn failure(&self, option: &str, mut log: Log) -> String {
        let [stdout, stderr] =
            [&self.stdout, &self.stderr].map(|all| &all[all.len().saturating_sub(FAILURE_OUTPUT_BYTES)..]);
        let title = format!("\n--- the command of {option} has ended ({})\n", self.status);
        match log.write_all(&[title.as_bytes(), stdout, stderr].concat()) {
            Ok(()) => format!("{}; its output is in {}", self.status, log.path.display()),
            Err(error) => {
                format!("{}; its output could not be written to {}: {error}", self.status, log.path.display())
            }
        }
    }
}

/// # Errors
/// If it cannot be started, takes longer than `limit`, or prints too much.
pub(crate) async fn run(stage: &Stage, mut command: Command, limit: Duration) -> io::Result<Done> {
    let files = [tempfile::tempfile()?, tempfile::tempfile()?];
    let mut group = Group::spawn(command.stdout(files[0].try_clone()?).stderr(files[1].try_clone()?))?;
    let is_too_long =
        || files.iter().any(|file| file.metadata().is_ok_and(|own| own.len() > COMMAND_OUTPUT.bytes));
    stage.wait(limit, |_| group.status().is_some() || is_too_long()).await;
    let status = group.status();
    drop(group);
    if is_too_long() {
        return Err(io::Error::other(format!("it printed more than {}", COMMAND_OUTPUT.size())));
    }
    let status =
        status.ok_or_else(|| io::Error::other(format!("it took more than {} s", limit.as_secs())))?;
    let [stdout, stderr] = files.map(|mut file| {
        let mut bytes = Vec::new();
        file.rewind().and_then(|()| file.read_to_end(&mut bytes)).map(|_| bytes)
    });
    Ok(Done { status, stdout: stdout?, stderr: stderr? })
}
