//! A process group that does not outlive this process, not even its `kill -9`.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

pub mod private;

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// The watcher's input ends when we do.
const WATCH: &str = r#"read -r group || exit; read -r _; kill -s KILL -- "-$group""#;

/// What a group can be sent.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Signal {
    Kill,
    Terminate,
    Stop,
    Continue,
}

/// A process and those that it starts. They are killed when this is dropped.
pub struct Group {
    leader: Child,
    watcher: Child,
}

#[cfg(unix)]
fn in_own_group(command: &mut Command) -> io::Result<Child> {
    std::os::unix::process::CommandExt::process_group(command, 0).spawn()
}

#[cfg(not(unix))]
fn in_own_group(_: &mut Command) -> io::Result<Child> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "this needs the process groups of Unix"))
}

impl Group {
    /// Starts the command without input.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn spawn(command: &mut Command) -> io::Result<Group> {
        let mut watcher = in_own_group(
            Command::new("/bin/sh")
                .args(["-c", WATCH])
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::null()),
        )?;
        let leader = in_own_group(command.stdin(Stdio::null())).inspect_err(|_| _ = watcher.wait())?;
        let mut group = Group { leader, watcher };
        group.watcher.stdin.iter_mut().try_for_each(|pipe| writeln!(pipe, "{}", group.leader.id()))?;
        Ok(group)
    }

    /// How the process that was started has ended.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.leader.try_wait().ok().flatten()
    }

    /// Returns whether the group has a process. `None` only asks that.
    #[cfg(unix)]
    pub fn signal(&self, signal: Option<Signal>) -> bool {
        use rustix::process::{Pid, Signal as Raw, kill_process_group, test_kill_process_group};
        let (group, raw) = (Pid::from_child(&self.leader), |signal| match signal {
            Signal::Kill => Raw::KILL,
            Signal::Terminate => Raw::TERM,
            Signal::Stop => Raw::STOP,
            Signal::Continue => Raw::CONT,
        });
        signal
            .map_or_else(|| test_kill_process_group(group), |signal| kill_process_group(group, raw(signal)))
            .is_ok()
    }

    /// Only Unix has groups.
    #[cfg(not(unix))]
    pub fn signal(&self, _: Option<Signal>) -> bool {
        false
    }

    /// The directories of its processes in `/proc`, without those that have ended and not been waited for.
    #[expect(clippy::disallowed_methods, reason = "their order is not used")]
    pub fn members(&self) -> impl Iterator<Item = PathBuf> {
        let is_member = |path: &PathBuf| {
            let status = fs::read_to_string(path.join("stat")).unwrap_or_default();
            let mut fields = status.rsplit_once(") ").unwrap_or_default().1.split(' ');
            fields.next() != Some("Z")
                && fields.nth(1).and_then(|group| group.parse().ok()) == Some(self.leader.id())
        };
        fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path()).filter(is_member)
    }

    /// The longest that one of its threads has waited for a processor; `None` if the system does not say.
    #[expect(clippy::disallowed_methods, reason = "the longest is the same in any order")]
    pub fn waited_for_processor(&self) -> Option<Duration> {
        let threads = self.members().filter_map(|process| fs::read_dir(process.join("task")).ok());
        let waited = |thread: fs::DirEntry| {
            fs::read_to_string(thread.path().join("schedstat")).ok()?.split(' ').nth(1)?.parse().ok()
        };
        threads.flatten().flatten().filter_map(waited).max().map(Duration::from_nanos)
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.signal(Some(Signal::Kill));
        // The id of the group can be reused once it is gone, so the watcher goes first. The leader may have left its group.
        for child in [&mut self.watcher, &mut self.leader] {
            _ = child.kill();
            _ = child.wait();
        }
    }
}
