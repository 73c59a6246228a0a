//! What the system lets a process have.

use std::io;

/// Lets this process open as many files as it may: the soft limit is often 1024, and every connection and every segment in
/// use is one. The Java machine does the same. Answers how many that are, if there is a limit and it is known.
pub fn raise_file_limit() -> Option<u64> {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
        let limit = getrlimit(Resource::Nofile);
        let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
        let limit = if setrlimit(Resource::Nofile, raised).is_ok() { limit.maximum } else { limit.current };
        make_room_for_files(limit);
        limit
    }
    #[cfg(not(target_os = "linux"))]
    None
}

/// Linux doubles its table of a process's open files when it is full, and the thread that opens one more waits some ten
/// milliseconds for that. The table never shrinks, so one descriptor with a high number has it grow before anybody waits.
#[cfg(target_os = "linux")]
fn make_room_for_files(limit: Option<u64>) {
    const ROOM: i32 = 16_384;
    let room = limit.and_then(|limit| i32::try_from(limit).ok()).map_or(ROOM, |limit| limit.min(ROOM));
    let _ = rustix::io::fcntl_dupfd_cloexec(io::stderr(), room - 1);
}

/// How many files this process may open, if there is a limit and it is known.
pub(super) fn file_limit() -> Option<u64> {
    #[cfg(target_os = "linux")]
    {
        rustix::process::getrlimit(rustix::process::Resource::Nofile).current
    }
    #[cfg(not(target_os = "linux"))]
    None
}

/// Makes a write beyond the size that files may have (`ulimit -f`) fail like any other one. Nobody who handles the signal means
/// that it ends the process, without a word. To be called in a runtime.
pub(super) fn survive_size_limit() {
    #[cfg(unix)]
    {
        use tokio::signal::unix::{SignalKind, signal};
        // Nobody has to listen: the handler stays for as long as the process lives.
        let _ = signal(SignalKind::from_raw(SIGXFSZ));
    }
}

/// Whether the process, or the machine, has too many files open (`EMFILE`, `ENFILE`: the same numbers on every Unix).
pub(super) fn is_starved(error: &io::Error) -> bool {
    cfg!(unix) && matches!(error.raw_os_error(), Some(ENFILE | EMFILE))
}

/// What helps when there are too many files open.
pub(super) fn relief(error: &io::Error) -> &'static str {
    match error.raw_os_error() {
        Some(ENFILE) => "the system-wide limit on open files is reached; raise it (`sysctl fs.file-max`)",
        _ => {
            "raise the open file limit (`ulimit -n`) before starting, or use fewer connections and partitions"
        }
    }
}

/// The same number on the systems we know.
#[cfg(unix)]
const SIGXFSZ: i32 = 25;
const ENFILE: i32 = 23;
const EMFILE: i32 = 24;

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_open_files_grows_before_it_is_needed() {
        make_room_for_files(file_limit());
        let status = std::fs::read_to_string("/proc/self/status").expect("a status");
        let size = status.lines().find_map(|line| line.strip_prefix("FDSize:")?.trim().parse::<u64>().ok());
        assert!(size >= Some(file_limit().unwrap_or(u64::MAX).min(16_384)), "{size:?}");
    }
}
