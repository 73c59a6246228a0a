//! Which logs have every committed record of a partition that nobody leads any more.
//!
//! When a whole cluster stops in order, the last broker is alone in sync. After it nobody writes, so a log that goes as far
//! as its log did is whole, too, and may lead if that broker comes back without its disk. For this each broker that stops
//! writes down what it knows, and those of one process of the operating system share it when all have stopped.
//!
//! It is true for as long as the partition has no leader in that leader epoch: an old copy of a disk names an earlier one,
//! and a topic that was created again has another id. If the metadata itself goes back to an earlier time, its epochs begin to
//! mean something else. So the file names the newest metadata of its time, and says nothing where that is missing.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use bytes::Bytes;

use super::{Broker, DiskWait};
use crate::epoch::LeaderEpoch;
use crate::event::BatchId;
use crate::id::{PartitionIndex, TopicId};
use crate::log::read_file;
use crate::machine::{Effect, Effects};
use crate::message::Reach;
use crate::metadata::{batch_of_line, batch_to_line};
use crate::offset::Offset;
use crate::replica::Replica;
use crate::storage::{Disk, DiskError, DiskOp, FileName};
use crate::variant::LastResort;

/// For each partition the leader epoch in which it has no leader, and how far a whole log goes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct WholeLogs {
    /// The newest batch of metadata when this was written down; unknown in a file of an earlier release.
    metadata: Option<BatchId>,
    logs: BTreeMap<(TopicId, PartitionIndex), (LeaderEpoch, Reach)>,
}

/// Begins the line that names the metadata.
const METADATA: &str = "metadata ";

impl WholeLogs {
    /// Name of the file, in the root of the data directory.
    pub const FILE: &str = "whole-logs";

    /// Reads the file back; knows nothing if there is none.
    ///
    /// # Errors
    /// [`DiskError`] if the disk fails.
    pub async fn read<D: Disk>(disk: &D) -> Result<WholeLogs, DiskError> {
        let content = read_file(disk, &file()).await?.unwrap_or_default();
        Ok(WholeLogs::parse(&String::from_utf8_lossy(&content)))
    }

    /// The content of a file. A line that cannot be read is one log less.
    #[must_use]
    pub fn parse(text: &str) -> WholeLogs {
        let line = |line: &str| {
            let mut words = line.split(' ');
            let key = (TopicId(words.next()?.parse().ok()?), PartitionIndex(words.next()?.parse().ok()?));
            let epoch = LeaderEpoch(words.next()?.parse().ok()?);
            let last_epoch = LeaderEpoch(words.next()?.parse().ok()?);
            let end = Offset(words.next()?.parse().ok()?);
            // A line that was cut short could name a smaller end.
            (words.next() == Some(".")).then_some((key, (epoch, Reach { last_epoch, end })))
        };
        let metadata = text.lines().find_map(|line| batch_of_line(line.strip_prefix(METADATA)?));
        WholeLogs { metadata, logs: text.lines().filter_map(line).collect() }
    }

    /// The content of its file.
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        if let Some(metadata) = &self.metadata {
            let _ = writeln!(text, "{METADATA}{}", batch_to_line(metadata));
        }
        for ((topic, partition), (epoch, Reach { last_epoch, end })) in &self.logs {
            let _ = writeln!(text, "{} {partition} {epoch} {last_epoch} {end} .", topic.0);
        }
        text
    }

    /// Takes over what another broker knows: the later epoch counts, and of two whole logs the shorter one is proof enough.
    pub fn merge(&mut self, other: &WholeLogs) {
        let newest = [self.metadata, other.metadata].into_iter().flatten();
        self.metadata = newest.max_by_key(|batch| (batch.epoch, batch.base));
        for (key, (epoch, reach)) in &other.logs {
            let known = self.logs.entry(*key).or_insert((*epoch, *reach));
            if epoch > &known.0 || epoch == &known.0 && reach < &known.1 {
                *known = (*epoch, *reach);
            }
        }
    }

    /// The metadata that this holds for.
    pub(super) fn metadata(&self) -> Option<BatchId> {
        self.metadata
    }

    /// Whether the log of a replica that has no leader is known to have every committed record.
    pub(super) fn prove(&self, replica: &Replica) -> bool {
        let (log, key) = (replica.log(), (replica.topic_id(), replica.partition().partition));
        self.logs.get(&key).is_some_and(|(epoch, whole)| {
            *epoch == replica.leader_epoch() && log.reach().covers(*whole) && !log.lacks_start()
        })
    }
}

fn file() -> FileName {
    FileName::new(&Arc::from(""), WholeLogs::FILE)
}

impl Broker {
    /// What the last process of a cluster knew of whole logs.
    #[must_use]
    pub fn with_whole_logs(mut self, known: WholeLogs) -> Broker {
        self.leaderless.whole = known;
        self.seek_metadata_of_whole_logs();
        self
    }

    /// Writes down the logs of this broker that are whole, of partitions that nobody leads, and what it knew of others.
    pub(super) fn write_whole_logs(&mut self, effects: &mut Effects) {
        // Before it has the metadata it does not know what became of the partitions: what was known stays.
        if self.settings.variant.last_resort != LastResort::LongestLog || !self.metadata_fetch.published {
            return;
        }
        let own = self.replicas.iter().filter_map(|(partition, replica)| {
            let image = self.image.partition(partition).filter(|image| image.leader.is_none())?;
            let is_there = !replica.is_offline() && !replica.log().lacks_start();
            let is_whole = self.has_all(partition) && !self.has_shrunk(partition) && is_there;
            let key = (replica.topic_id(), partition.partition);
            is_whole.then(|| (key, (image.leader_epoch, replica.log().reach())))
        });
        let own = WholeLogs { metadata: self.metadata_fetch.noted.newest(), logs: own.collect() };
        let mut whole = std::mem::take(&mut self.leaderless.whole);
        whole.logs.retain(|(topic, index), (epoch, _)| {
            let image = self.image.topic_by_id(*topic).and_then(|topic| topic.partitions.get(index));
            image.is_some_and(|image| image.leader.is_none() && image.leader_epoch == *epoch)
        });
        whole.merge(&own);
        let op = match whole.logs.is_empty() {
            true => DiskOp::Delete { file: file() },
            false => DiskOp::Replace { file: file(), content: Bytes::from(whole.to_text()) },
        };
        let token = self.disk_token();
        self.disk.insert(token, DiskWait::Marker);
        effects.push(Effect::Disk { token, op });
        self.note_last_metadata(effects);
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn whole(lines: &[(u128, i32, i32, i64)]) -> WholeLogs {
        let line = |&(topic, epoch, last_epoch, end): &(u128, i32, i32, i64)| {
            let reach = Reach { last_epoch: LeaderEpoch(last_epoch), end: Offset(end) };
            ((TopicId(Uuid::from_u128(topic)), PartitionIndex(0)), (LeaderEpoch(epoch), reach))
        };
        WholeLogs { metadata: None, logs: lines.iter().map(line).collect() }
    }

    #[test]
    fn what_is_written_is_read_back_and_a_torn_line_is_not() {
        let metadata = BatchId { base: Offset(70), last: Offset(71), epoch: LeaderEpoch(2), crc: 9 };
        let known = WholeLogs { metadata: Some(metadata), ..whole(&[(1, 4, 3, 1200), (2, 0, -1, 0)]) };
        let text = known.to_text();
        assert_eq!(WholeLogs::parse(&text), known);
        let torn = text.find("1200").expect("the end of the first log") + 2;
        assert!(WholeLogs::parse(&text[..torn]).logs.is_empty());
    }

    #[test]
    fn the_later_epoch_counts_and_of_two_whole_logs_the_shorter() {
        let mut known = whole(&[(1, 4, 3, 90), (2, 4, 3, 90), (3, 4, 3, 90)]);
        known.merge(&whole(&[(1, 5, 3, 95), (2, 4, 3, 80), (3, 3, 3, 10), (4, 1, 1, 1)]));
        assert_eq!(known, whole(&[(1, 5, 3, 95), (2, 4, 3, 80), (3, 4, 3, 90), (4, 1, 1, 1)]));
    }
}
