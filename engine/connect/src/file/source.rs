//! `FileStreamSource`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};

use tribunal_engine::driver::Clock;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use crate::limits::LINE_BYTES_MAX;
use crate::{
    Data, Error, Positions, Schema, Settings, Source, SourceEvent, SourcePartition, SourceRecord, Value,
};

const READ_BYTES: u64 = 256 << 10;
/// A file is recognized by a checksum of what was read of its first bytes.
const HEAD_BYTES: u64 = 64 << 10;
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
    /// Of the head before `position`; `None` while a stored position has none.
    checksum: Option<u32>,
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
            checksum: Some(0),
        }
    }

    /// Reads on, and says how many bytes were new. A file that was renamed is read to its end before the path is opened again.
    fn read(&mut self) -> io::Result<usize> {
        let mut file = match self.file.take().map_or_else(|| File::open(&self.path), Ok) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                if !std::mem::replace(&mut self.was_missing, true) {
                    tracing::warn!("{} does not exist; waiting for it", self.path);
                }
                return Ok(0);
            }
            opened => opened?,
        };
        let (from, length) = (self.position + self.unread.len() as u64, file.metadata()?.len());
        let start_over = "To read it from its start, give the connector another name";
        if length < from {
            return Err(io::Error::other(format!(
                "{from} bytes were read from it, but now it has {length}. {start_over}"
            )));
        }
        if self.unread.len() > LINE_BYTES_MAX {
            return Err(io::Error::other(format!(
                "the line at byte {} is longer than 16 MiB",
                self.position
            )));
        }
        let (known, mut head) = (self.unread.len(), Vec::new());
        file.seek(SeekFrom::Start(from))?;
        let count = (&file).take(READ_BYTES).read_to_end(&mut self.unread)?;
        file.rewind()?;
        (&file).take(from.min(HEAD_BYTES)).read_to_end(&mut head)?;
        let (lines, rest) = head.split_at(head.len().min(self.position as usize));
        let checksum = crc32c::crc32c(lines);
        if *self.checksum.get_or_insert(checksum) != checksum || !self.unread[..known].starts_with(rest) {
            return Err(io::Error::other(format!(
                "it no longer begins with the lines that were read from it, so it was replaced or rewritten. {start_over}"
            )));
        }
        self.file = (count > 0).then_some(file);
        Ok(count)
    }

    fn take_lines(&mut self) -> Vec<SourceEvent> {
        let (mut events, mut rest) = (Vec::new(), &self.unread[..]);
        let schema = Schema::primitive("string", false);
        while let Some((line, after)) = split_line(rest).filter(|_| events.len() < self.batch_size) {
            let length = rest.len() - after.len();
            let of_head = &rest[..length.min(HEAD_BYTES.saturating_sub(self.position) as usize)];
            let checksum = crc32c::crc32c_append(self.checksum.unwrap_or(0), of_head);
            (self.position, self.checksum) = (self.position + length as u64, Some(checksum));
            let line = Data {
                schema: Some(schema.clone()),
                value: String::from_utf8_lossy(line).into_owned().into(),
            };
            let event =
                SourceEvent::new(self.partition.clone(), vec![SourceRecord::new(self.topic.clone(), line)]);
            let position =
                [("position", self.position.cast_signed().into()), ("checksum", i64::from(checksum).into())];
            events.push(event.ends_at(Value::structure(position)));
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
            self.checksum =
                stored.get("checksum").and_then(Value::as_integer).and_then(|sum| sum.try_into().ok());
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

    fn topics(&self) -> BTreeMap<TopicName, bool> {
        BTreeMap::from([(self.topic.clone(), false)])
    }

    fn refill(&mut self, topics: &BTreeSet<TopicName>) {
        if topics.contains(&self.topic) {
            tracing::info!("reading {} from its start", self.path);
            (self.position, self.checksum) = (0, Some(0));
        }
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
