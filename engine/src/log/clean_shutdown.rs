//! The mark of a clean shutdown: `.kafka_cleanshutdown` in the root of the data directory, with the broker's epoch and
//! after it how far each log went, how large it was and of which topic: a log that somebody deleted, cut or replaced since is
//! known by that. Of a log that had every committed record the latest leader epoch stands there, too: by that a copy is known
//! that has them all.
//!
//! It is written when every log was closed, and taken away before any log is opened: a process that dies while it
//! loads must not look as if it had stopped in order (KAFKA-10471). One that ends in order before it has used them puts it back.
//! Under Kafka's rule it is back from the end of the loading until the registration, so a crash in that time keeps it, too.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use bytes::Bytes;

use super::partition_log::PartitionLog;
use super::scan::read_file;
use crate::epoch::{BrokerEpoch, LeaderEpoch};
use crate::id::{TopicId, TopicPartition};
use crate::offset::Offset;
use crate::storage::{Disk, DiskError, DiskOp, FileName};

const EPOCH_FIELD: &str = "\"brokerEpoch\":";

fn file() -> FileName {
    FileName::new(&Arc::from(""), ".kafka_cleanshutdown")
}

/// What a process that has closed every log leaves behind.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CleanShutdown {
    /// The epoch the broker had, or [`BrokerEpoch::NONE`].
    pub broker_epoch: BrokerEpoch,
    /// How far each log went. Empty in a mark of an earlier release.
    pub logs: BTreeMap<TopicPartition, ClosedLog>,
}

/// A log that was closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClosedLog {
    /// Where it ended.
    pub end: Offset,
    /// Its latest leader epoch, if every committed record was in it.
    pub whole: Option<LeaderEpoch>,
    /// The id of its topic, if its files had it.
    pub topic: Option<TopicId>,
    /// Bytes of its segments; `None` in a mark of an earlier release.
    pub bytes: Option<u64>,
}

impl ClosedLog {
    /// Whether a log that was read back is the one that was closed, as it was.
    #[must_use]
    pub fn is(&self, log: &PartitionLog) -> bool {
        log.end_offset() >= self.end
            && self.topic.is_none_or(|topic| log.topic_id() == Some(topic))
            && self.bytes.is_none_or(|bytes| log.kept_bytes() == bytes)
            && !log.lacks_start()
    }
}

impl CleanShutdown {
    /// Takes the mark away, if there is one.
    ///
    /// # Errors
    /// [`DiskError`] if the mark can neither be read nor deleted.
    pub async fn take<D: Disk>(disk: &D) -> Result<Option<CleanShutdown>, DiskError> {
        let Some(content) = read_file(disk, &file()).await? else { return Ok(None) };
        disk.execute(CleanShutdown::remove()).await?;
        // One that cannot be read is still a mark.
        let (head, logs) = std::str::from_utf8(&content).unwrap_or("").split_once('\n').unwrap_or_default();
        let broker_epoch = epoch_of(head).unwrap_or(BrokerEpoch::NONE);
        Ok(Some(CleanShutdown { broker_epoch, logs: logs.lines().filter_map(log_of).collect() }))
    }

    /// Takes the mark away without reading it.
    pub(crate) fn remove() -> DiskOp {
        DiskOp::Delete { file: file() }
    }

    /// Leaves the mark: the last operation of a process whose logs are all closed.
    #[must_use]
    pub fn leave(&self) -> DiskOp {
        let mut content = format!("{{\"version\":0,{EPOCH_FIELD}{}}}\n", self.broker_epoch);
        for (partition, ClosedLog { end, whole, topic, bytes }) in &self.logs {
            let (whole, bytes) = (shown(whole.as_ref()), shown(bytes.as_ref()));
            let topic = shown(topic.map(|topic| topic.0).as_ref());
            let _ = writeln!(
                content,
                "{} {} {end} {whole} {topic} {bytes}",
                partition.topic, partition.partition
            );
        }
        DiskOp::Replace { file: file(), content: Bytes::from(content) }
    }
}

fn epoch_of(text: &str) -> Option<BrokerEpoch> {
    let (_, rest) = text.split_once(EPOCH_FIELD)?;
    let end = rest.find(|c: char| c != '-' && !c.is_ascii_digit()).unwrap_or(rest.len());
    rest.get(..end)?.parse().ok().map(BrokerEpoch)
}

/// Nothing is a dash.
fn shown(value: Option<&impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), ToString::to_string)
}

/// `topic partition end epoch id bytes`; the last three are missing in marks of earlier releases.
fn log_of(line: &str) -> Option<(TopicPartition, ClosedLog)> {
    let mut words = line.split(' ');
    let (topic, partition, end) = (words.next()?, words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    let whole = words.next().and_then(|epoch| epoch.parse().ok()).map(LeaderEpoch);
    let id = words.next().and_then(|id| id.parse().ok()).map(TopicId);
    let bytes = words.next().and_then(|bytes| bytes.parse().ok());
    let closed = ClosedLog { end: Offset(end), whole, topic: id, bytes };
    Some((TopicPartition::new(topic, partition), closed))
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::log::tests::block_on;
    use crate::storage::mem::MemoryDisk;

    #[test]
    fn a_mark_is_found_once_with_what_the_broker_left_in_it() {
        let disk = MemoryDisk::new();
        assert_eq!(block_on(CleanShutdown::take(&disk)), Ok(None));
        let logs = [("orders", 0, 7, Some(3)), ("a.b-c_d", 12, 0, Some(-1)), ("orders", 1, 9, None)];
        let logs = logs.map(|(topic, partition, end, whole)| {
            let id = whole.map(|_| TopicId(Uuid::from_u128(7)));
            let (whole, bytes) = (whole.map(LeaderEpoch), whole.map(|_| 80));
            let closed = ClosedLog { end: Offset(end), whole, topic: id, bytes };
            (TopicPartition::new(topic, partition), closed)
        });
        let left = CleanShutdown { broker_epoch: BrokerEpoch(42), logs: logs.into() };
        disk.perform(left.leave()).expect("nothing fails");
        assert_eq!(block_on(CleanShutdown::take(&disk)), Ok(Some(left)));
        assert_eq!(block_on(CleanShutdown::take(&disk)), Ok(None));
    }

    #[test]
    fn a_mark_that_cannot_be_read_is_still_a_mark() {
        let disk = MemoryDisk::new();
        for (content, epoch) in [(&b"\xff{"[..], -1), (b"{\"version\":0,\"brokerEpoch\":7}\n", 7), (b"", -1)]
        {
            disk.write("", ".kafka_cleanshutdown", content);
            let left = CleanShutdown { broker_epoch: BrokerEpoch(epoch), logs: BTreeMap::new() };
            assert_eq!(block_on(CleanShutdown::take(&disk)), Ok(Some(left)));
        }
    }
}
