//! Runs a command of the user's to its end.

use std::io::{self, Read as _, Seek as _};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use tribunal_engine::driver::real::FileLimit;
use tribunal_process::Group;
use tribunal_stage::Stage;

/// The time that a command of `--processed`, `--check` or `--kill` has.
pub const COMMAND_MAX: Duration = Duration::from_secs(60);
/// What such a command prints.
pub const COMMAND_OUTPUT: FileLimit =
    FileLimit { kind: "the output of a command", bytes: 256 << 20, streams: false };
const TAIL_BYTES: usize = 2000;
const LAST_LINES: usize = 5;

pub(crate) fn shell(line: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]);
    command
}

/// The last whole lines of some output.
pub(crate) fn tail(output: &[u8]) -> String {
    let end = &output[output.len().saturating_sub(TAIL_BYTES)..];
    let text =
        String::from_utf8_lossy(end).replace(|sign: char| sign.is_control() && !sign.is_whitespace(), "");
    text.trim()
        .split_once('\n')
        .filter(|_| end.len() < output.len())
        .map_or(text.trim(), |(_, rest)| rest)
        .to_owned()
}

pub(crate) struct Done {
    pub(crate) status: ExitStatus,
    pub(crate) stdout: Vec<u8>,
    stderr: Vec<u8>,
}

impl Done {
    /// Its status and its last lines, on one line.
    pub(crate) fn words(&self) -> String {
        let text = format!("{}\n{}", tail(&self.stdout), tail(&self.stderr));
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        match &lines[lines.len().saturating_sub(LAST_LINES)..] {
            [] => self.status.to_string(),
            last => format!("{}; {}", self.status, last.join(" | ")),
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
