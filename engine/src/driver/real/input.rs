//! Reads the files that a user names, up to a size limit.

use std::fs::{self, File, FileType};
use std::io::{self, ErrorKind, IsTerminal as _, Read};
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use crate::config::{properties, text};

/// The time that another process has to open a pipe for writing.
pub const PIPE_WAIT_MAX: Duration = Duration::from_secs(2);

/// What is accepted as a file of one kind.
#[derive(Clone, Copy, Debug)]
pub struct FileLimit {
    /// The kind, with its article: `a report`.
    pub kind: &'static str,
    /// The largest size.
    pub bytes: u64,
    /// Whether a pipe, a terminal and `/dev/null` are accepted too. A pipe must get a writer within [`PIPE_WAIT_MAX`].
    pub streams: bool,
}

impl FileLimit {
    /// A file of settings.
    pub const SETTINGS: FileLimit = FileLimit { kind: "a settings file", bytes: 256 << 10, streams: true };
    /// A file in a data directory that holds one number or id.
    pub const IDENTITY: FileLimit = FileLimit { kind: "this file", bytes: 64 << 10, streams: false };

    /// The limit in its largest unit: `256 KiB`.
    #[must_use]
    pub fn size(self) -> String {
        let units = [(30, "GiB"), (20, "MiB"), (10, "KiB")];
        let unit = units.into_iter().find(|(shift, _)| self.bytes.trailing_zeros() >= *shift);
        let (shift, unit) = unit.unwrap_or((0, "bytes"));
        format!("{} {unit}", self.bytes >> shift)
    }

    /// The error for a file that exceeds the limit.
    #[must_use]
    pub fn exceeded(self) -> io::Error {
        let problem = format!("it is larger than {}, the limit for {}", self.size(), self.kind);
        io::Error::new(ErrorKind::FileTooLarge, problem)
    }

    /// Opens a file without reading it. The size of a stream is not known yet: read one with [`FileLimit::read_from`].
    ///
    /// # Errors
    /// If it is too large, is of a type that is not accepted, or cannot be opened. The error does not name the file.
    pub fn open(self, path: &Path) -> io::Result<File> {
        let status = fs::metadata(path)?;
        if status.is_file() {
            return if status.len() > self.bytes { Err(self.exceeded()) } else { File::open(path) };
        }
        if self.streams && !status.is_dir() {
            let file = open_stream(path)?;
            let is_null = || fs::canonicalize(path).is_ok_and(|path| path == Path::new("/dev/null"));
            if is_pipe(status.file_type()) || file.is_terminal() || is_null() {
                return Ok(file);
            }
        }
        Err(io::Error::other("it is not a regular file"))
    }

    /// Reads a whole file.
    ///
    /// # Errors
    /// As [`FileLimit::open`] and [`FileLimit::read_from`].
    pub fn read(self, path: &Path) -> io::Result<Vec<u8>> {
        self.read_from(self.open(path)?)
    }

    /// Reads a whole file whose format requires Unicode.
    ///
    /// # Errors
    /// As [`FileLimit::read`], and if it has another encoding.
    pub fn read_text(self, path: &Path) -> io::Result<String> {
        text::unicode(&self.read(path)?).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
    }

    /// Reads the settings of a client's properties file, in their order.
    ///
    /// # Errors
    /// As [`FileLimit::read`], and if a line cannot be read.
    pub fn read_settings(self, path: &Path) -> io::Result<Vec<(String, String)>> {
        let text = text::Text::decode(&self.read(path)?).map_err(io::Error::other)?;
        let is_unreadable = |(name, value): &(String, String)| text::is_undecoded(value) && is_used(name);
        match properties::lines(&text.content)
            .iter()
            .find(|line| line.setting.as_ref().is_ok_and(is_unreadable))
        {
            Some(line) => Err(io::Error::other(format!("line {}: {}", line.number, text::UNDECODED))),
            None => properties::settings(&text.content).map_err(io::Error::other),
        }
    }

    /// Reads a stream to its end, but at most one byte past the limit.
    ///
    /// # Errors
    /// If it is too long, or cannot be read.
    pub fn read_from(self, stream: impl Read) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        stream.take(self.bytes.saturating_add(1)).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > self.bytes { Err(self.exceeded()) } else { Ok(bytes) }
    }
}

/// Whether a client takes a setting from its file. The file may be that of an application, with settings of its own.
fn is_used(name: &str) -> bool {
    tribunal_security::is_setting(name) || name == "client.id" || name.starts_with("config.providers")
}

/// Opening a pipe blocks until it has a writer, so another thread does it.
fn open_stream(path: &Path) -> io::Result<File> {
    let ((opened, file), path) = (mpsc::channel(), path.to_owned());
    std::thread::Builder::new().name("open".to_owned()).spawn(move || _ = opened.send(File::open(path)))?;
    file.recv_timeout(PIPE_WAIT_MAX).unwrap_or_else(|_| {
        let problem =
            "it is a pipe that no process writes to; start the writer first, or name a regular file";
        Err(io::Error::new(ErrorKind::TimedOut, problem))
    })
}

#[cfg(unix)]
fn is_pipe(file_type: FileType) -> bool {
    std::os::unix::fs::FileTypeExt::is_fifo(&file_type)
}

#[cfg(not(unix))]
fn is_pipe(_: FileType) -> bool {
    false
}
