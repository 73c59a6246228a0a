//! `FileStreamSink`.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};

use crate::{Error, Rejected, Settings, Sink, SinkRecord, Value};

/// The end of the last line is searched in steps of this size.
const STEP_BYTES: u64 = 64 << 10;

/// `FileStreamSink`: appends the value of each record to a file, as a line.
pub struct FileSink {
    path: String,
    file: Option<File>,
}

impl FileSink {
    /// Takes `file` from the settings.
    pub fn new(settings: &mut Settings) -> FileSink {
        FileSink { path: settings.required("file"), file: None }
    }

    fn open(&self) -> io::Result<File> {
        let file = OpenOptions::new().create(true).append(true).open(&self.path)?;
        // A terminal or a pipe has no end to repair, and can be shared.
        if file.metadata()?.is_file() && !self.path.starts_with("/dev/") {
            file.try_lock().map_err(|error| match error {
                TryLockError::WouldBlock => {
                    io::Error::other("another connector is writing to it; give each sink a file of its own")
                }
                TryLockError::Error(error) => error,
            })?;
            self.remove_incomplete_line(&file)?;
        }
        Ok(file)
    }

    /// A kill or a full disk can leave part of a line, whose record comes again. It is kept in another file, in case it is the user's.
    fn remove_incomplete_line(&self, file: &File) -> io::Result<()> {
        let (mut reader, length) = (File::open(&self.path)?, file.metadata()?.len());
        let mut end = length;
        while end > 0 {
            let (start, mut bytes) =
                (reader.seek(SeekFrom::Start(end.saturating_sub(STEP_BYTES)))?, Vec::new());
            (&reader).take(end - start).read_to_end(&mut bytes)?;
            let line_end = bytes.iter().rposition(|byte| *byte == b'\n');
            end = line_end.map_or(start, |index| start + index as u64 + 1);
            if line_end.is_some() {
                break;
            }
        }
        if end < length {
            let name = format!("{}.incomplete", self.path);
            let mut aside = OpenOptions::new().create(true).append(true).open(&name)?;
            reader.seek(SeekFrom::Start(end))?;
            io::copy(&mut reader.chain(&b"\n"[..]), &mut aside)?;
            aside.sync_data()?;
            file.set_len(end)?;
            tracing::warn!("{} ended with an incomplete line, which was moved to {name}", self.path);
        }
        Ok(())
    }

    fn write(&mut self, work: impl FnOnce(&mut File) -> io::Result<()>) -> Result<(), Error> {
        let written = match &mut self.file {
            Some(file) => work(file),
            None => self.open().and_then(|file| work(self.file.insert(file))),
        };
        written.map_err(|error| Error::Fatal(format!("cannot write {}: {error}", self.path)))
    }
}

impl Sink for FileSink {
    async fn start(&mut self) -> Result<(), Error> {
        self.write(|_| Ok(()))
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>, Error> {
        let mut lines = Vec::new();
        for record in records {
            match &record.value.value {
                Value::Bytes(bytes) => lines.extend_from_slice(bytes),
                _ => lines.extend_from_slice(record.value.to_string().as_bytes()),
            }
            lines.push(b'\n');
        }
        self.write(|file| file.write_all(&lines)).map(|()| Vec::new())
    }

    async fn flush(&mut self) -> Result<(), Error> {
        // A terminal or a pipe cannot be synced.
        self.write(|file| if file.metadata()?.is_file() { file.sync_data() } else { Ok(()) })
    }
}
