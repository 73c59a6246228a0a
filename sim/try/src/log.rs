//! What an instance or a command writes to stdout and stderr: its beginning, and the latest part. It can contain secrets, so only
//! the owner of the files can read it, and no message repeats it.

use std::fs::{self, File};
use std::io::{self, PipeWriter, Write};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use tribunal_process::private;

/// The size of each of the two files.
pub const LOG_BYTES_MAX: usize = 8 << 20;

struct Open {
    file: File,
    bytes: usize,
    has_first: bool,
}

#[derive(Clone)]
pub(crate) struct Log {
    pub(crate) path: PathBuf,
    open: Arc<Mutex<Open>>,
}

impl Log {
    pub(crate) fn create(path: PathBuf) -> Result<Log, String> {
        // That of an earlier trial, if there is one.
        _ = fs::remove_file(path.with_extension("first.log"));
        let file = private::create(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let open = Open { file, bytes: 0, has_first: false };
        Ok(Log { path, open: Arc::new(Mutex::new(open)) })
    }

    /// What is written to this goes to the log.
    pub(crate) fn pipe(&self) -> io::Result<PipeWriter> {
        let ((mut reader, writer), mut log) = (io::pipe()?, self.clone());
        // A full disk must not stop the application.
        let copy =
            move || io::copy(&mut reader, &mut log).or_else(|_| io::copy(&mut reader, &mut io::sink()));
        std::thread::Builder::new().name("log".to_owned()).spawn(copy)?;
        Ok(writer)
    }
}

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if open.bytes + bytes.len() > LOG_BYTES_MAX {
            if !open.has_first {
                fs::rename(&self.path, self.path.with_extension("first.log"))?;
            }
            *open = Open { file: private::create(&self.path)?, bytes: 0, has_first: true };
        }
        open.file.write(bytes).inspect(|written| open.bytes += written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_beginning_and_the_end_of_a_long_log_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = Log::create(folder.path().join("app-0.log")).unwrap();
        (0..30_000).for_each(|line| log.write_all(format!("{line:999}\n").as_bytes()).unwrap());
        let first = fs::read_to_string(folder.path().join("app-0.first.log")).unwrap();
        assert!(first.trim_start().starts_with("0\n") && first.len() <= LOG_BYTES_MAX);
        let latest = fs::read_to_string(&log.path).unwrap();
        assert!(latest.ends_with("29999\n") && latest.len() <= LOG_BYTES_MAX);
    }
}
