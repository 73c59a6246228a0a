//! The connectors of Kafka's quickstart: lines of a file into a topic, and back. They use the real file system on every platform.

use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Read as _, Seek as _, SeekFrom, Write as _};

use tribunal_engine::driver::Clock;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use crate::{
    Data, Error, Positions, Rejected, Schema, Settings, Sink, SinkRecord, Source, SourceEvent,
    SourcePartition, SourceRecord, Value,
};

const LINE_BYTES_MAX: usize = 16 << 20;
const READ_BYTES: u64 = 256 << 10;
/// How often the end of the file is read again.
const PAUSE: Duration = Duration::from_millis(100);

/// `FileStreamSource`: each complete line of a file becomes a record.
pub struct FileSource<C> {
    clock: C,
    path: String,
    topic: TopicName,
    batch_size: usize,
    partition: SourcePartition,
    file: Option<File>,
    was_missing: bool,
    /// The bytes from `position` on that were read.
    unread: Vec<u8>,
    position: u64,
}

impl<C: Clock> FileSource<C> {
    /// Takes `file`, `topic` and `batch.size` from the settings.
    pub fn new(clock: C, settings: &mut Settings) -> FileSource<C> {
        let (path, topic) = (settings.required("file"), settings.required("topic"));
        FileSource {
            clock,
            topic: settings.topic("topic", &topic),
            batch_size: settings.number("batch.size", 2000, 1..=i32::MAX as usize),
            partition: SourcePartition::new(&Value::structure([("filename", path.as_str().into())])),
            path,
            file: None,
            was_missing: false,
            unread: Vec::new(),
            position: 0,
        }
    }

    /// Reads on, and says how many bytes were new.
    fn read(&mut self) -> io::Result<usize> {
        let file = match &mut self.file {
            Some(file) => file,
            None => match File::open(&self.path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    if !std::mem::replace(&mut self.was_missing, true) {
                        tracing::warn!("{} does not exist; waiting for it", self.path);
                    }
                    return Ok(0);
                }
                opened => self.file.insert(opened?),
            },
        };
        let (from, length) = (self.position + self.unread.len() as u64, file.metadata()?.len());
        if length < from {
            return Err(io::Error::other(format!(
                "{from} bytes were read from it, but now it has {length}. To read it from its start, give the connector another name"
            )));
        }
        if self.unread.len() > LINE_BYTES_MAX {
            return Err(io::Error::other(format!(
                "the line at byte {} is longer than 16 MiB",
                self.position
            )));
        }
        file.seek(SeekFrom::Start(from))?;
        file.take(READ_BYTES).read_to_end(&mut self.unread)
    }

    fn take_lines(&mut self) -> Vec<SourceEvent> {
        let (mut events, mut rest) = (Vec::new(), &self.unread[..]);
        let schema = Schema::primitive("string", false);
        while let Some((line, after)) = split_line(rest).filter(|_| events.len() < self.batch_size) {
            self.position += (rest.len() - after.len()) as u64;
            let line = Data {
                schema: Some(schema.clone()),
                value: String::from_utf8_lossy(line).into_owned().into(),
            };
            let event =
                SourceEvent::new(self.partition.clone(), vec![SourceRecord::new(self.topic.clone(), line)]);
            events.push(event.ends_at(Value::structure([("position", self.position.cast_signed().into())])));
            rest = after;
        }
        self.unread.drain(..self.unread.len() - rest.len());
        events
    }
}

/// The first line and what follows it. A line ends with `\n`, `\r\n` or `\r`.
fn split_line(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    match bytes.split_at(bytes.iter().position(|byte| b"\r\n".contains(byte))?) {
        (_, b"\r") | (_, []) => None,
        (line, [b'\r', b'\n', rest @ ..] | [_, rest @ ..]) => Some((line, rest)),
    }
}

impl<C: Clock> Source for FileSource<C> {
    async fn start(&mut self, stored: &Positions) -> Result<(), Error> {
        if let Some(stored) = stored.get(&self.partition) {
            let position =
                stored.get("position").and_then(Value::as_integer).and_then(|at| at.try_into().ok());
            self.position = position.ok_or_else(|| {
                Error::Fatal(format!(
                    "the stored offset {} is not a position in a file; give the connector another name",
                    stored.to_json()
                ))
            })?;
        }
        Ok(())
    }

    async fn poll(&mut self, limit: Duration) -> Result<Option<Vec<SourceEvent>>, Error> {
        let events = self.take_lines();
        if events.is_empty()
            && self.read().map_err(|error| Error::Fatal(format!("cannot read {}: {error}", self.path)))? == 0
        {
            self.clock.sleep(limit.min(PAUSE)).await;
        }
        Ok(Some(events))
    }
}

/// `FileStreamSink`: appends the value of each record to a file, as a line.
pub struct FileSink {
    path: String,
    file: Option<BufWriter<File>>,
}

impl FileSink {
    /// Takes `file` from the settings.
    pub fn new(settings: &mut Settings) -> FileSink {
        FileSink { path: settings.required("file"), file: None }
    }

    fn write(&mut self, work: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>) -> Result<(), Error> {
        let written = match &mut self.file {
            Some(file) => work(file),
            None => {
                let opened = OpenOptions::new().create(true).append(true).open(&self.path);
                opened.and_then(|file| work(self.file.insert(BufWriter::new(file))))
            }
        };
        written.map_err(|error| Error::Fatal(format!("cannot write {}: {error}", self.path)))
    }
}

impl Sink for FileSink {
    async fn start(&mut self) -> Result<(), Error> {
        self.write(|_| Ok(()))
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>, Error> {
        self.write(|file| {
            for record in records {
                match &record.value.value {
                    Value::Bytes(bytes) => file.write_all(&[bytes, &b"\n"[..]].concat())?,
                    _ => file.write_all(format!("{}\n", record.value).as_bytes())?,
                }
            }
            file.flush()
        })?;
        Ok(Vec::new())
    }

    async fn flush(&mut self) -> Result<(), Error> {
        // A terminal or a pipe cannot be synced.
        self.write(
            |file| if file.get_ref().metadata()?.is_file() { file.get_ref().sync_data() } else { Ok(()) },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::split_line;

    #[test]
    fn only_a_complete_line_is_read() {
        for (text, expected) in [
            ("a\nb", Some(("a", "b"))),
            ("a\r\nb", Some(("a", "b"))),
            ("a\rb", Some(("a", "b"))),
            ("\n\n", Some(("", "\n"))),
            ("a\r", None),
            ("a", None),
        ] {
            let expected = expected.map(|(line, rest): (&str, &str)| (line.as_bytes(), rest.as_bytes()));
            assert_eq!(split_line(text.as_bytes()), expected, "{text:?}");
        }
    }
}
