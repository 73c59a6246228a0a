//! What the disks hold of a partition.

use bytes::Bytes;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::record::batches;
use tribunal_engine::storage::FileName;
use tribunal_runtime::HostId;

use super::Cluster;

/// So many bytes of long logs are compared at a time. A batch that is larger counts as a difference.
const COMPARED_AT_ONCE: u64 = 16 << 20;

/// The segments of a log in their order, with their lengths.
struct Log {
    host: HostId,
    segments: Vec<(FileName, u64)>,
}

/// How many bytes at the beginning of both are the same.
fn common_length(one: &[u8], other: &[u8]) -> usize {
    if one == other { one.len() } else { one.iter().zip(other).take_while(|(own, its)| own == its).count() }
}

impl Cluster {
    /// The log of a replica as its disk holds it: the segments one after the other.
    #[must_use]
    pub fn log_on_disk(&self, broker: NodeId, partition: &TopicPartition) -> Bytes {
        self.log_on_disk_from(broker, partition, 0)
    }

    /// The same without so many bytes at its beginning.
    pub(in crate::run) fn log_on_disk_from(
        &self,
        broker: NodeId,
        partition: &TopicPartition,
        position: u64,
    ) -> Bytes {
        self.log(broker, partition).map_or_else(Bytes::new, |log| self.part(&log, position, u64::MAX))
    }

    /// Where the last batch begins that the logs of these brokers have in common, byte for byte; 0 if none of them is longer than
    /// `short`. They are not read whole: they may not fit into memory.
    pub(in crate::run) fn last_common_batch(
        &self,
        brokers: &[NodeId],
        partition: &TopicPartition,
        short: u64,
    ) -> u64 {
        let logs: Vec<Log> = brokers.iter().filter_map(|broker| self.log(*broker, partition)).collect();
        let is_long = |log: &Log| log.segments.iter().map(|(_, length)| length).sum::<u64>() > short;
        let Some((first, others)) = logs.split_first().filter(|_| logs.iter().any(is_long)) else { return 0 };
        let (mut last, mut next, mut offset) = (0, 0, Offset::ZERO);
        loop {
            let (start, own) = (next, self.part(first, next, COMPARED_AT_ONCE));
            let shared =
                others.iter().map(|other| common_length(&own, &self.part(other, start, COMPARED_AT_ONCE)));
            for batch in batches(own.slice(..shared.min().unwrap_or(0))) {
                // What is damaged or out of order is for the checker to see, also if all have it.
                let Some(batch) = batch.ok().filter(|batch| batch.base_offset() >= offset) else { break };
                (last, next, offset) = (next, next + batch.size() as u64, batch.next_offset());
            }
            if next == start {
                return last;
            }
        }
    }

    fn log(&self, broker: NodeId, partition: &TopicPartition) -> Option<Log> {
        self.nodes.get(&broker).map(|host| Log { host: *host, segments: self.segments(*host, partition) })
    }

    /// Up to `length` bytes of a log from `position`.
    fn part(&self, log: &Log, mut position: u64, mut length: u64) -> Bytes {
        let mut pieces = Vec::new();
        for (file, size) in &log.segments {
            if position < *size && length > 0 {
                let piece = self.simulation.file_part(log.host, file, position, length);
                length -= piece.len() as u64;
                pieces.push(piece);
            }
            position = position.saturating_sub(*size);
        }
        match pieces.as_slice() {
            [only] => only.clone(),
            all => all.concat().into(),
        }
    }

    /// How many bytes a log has, if all these brokers have the same segments with the same bytes.
    pub(in crate::run) fn length_of_equal_logs(
        &self,
        brokers: &[NodeId],
        partition: &TopicPartition,
    ) -> Option<u64> {
        let hosts =
            brokers.iter().map(|broker| self.nodes.get(broker).copied()).collect::<Option<Vec<_>>>()?;
        let (first, others) = hosts.split_first()?;
        let segments = self.segments(*first, partition);
        let is_equal = |(file, _): &(FileName, u64)| {
            others.iter().all(|other| self.simulation.have_same_file(*first, *other, file))
        };
        let are_equal = others.iter().all(|other| self.segments(*other, partition) == segments)
            && segments.iter().all(is_equal);
        are_equal.then(|| segments.iter().map(|(_, length)| length).sum())
    }

    /// The segments of a replica: the offset at which each begins, and its bytes.
    pub(in crate::run) fn segment_sizes(
        &self,
        broker: NodeId,
        partition: &TopicPartition,
    ) -> Vec<(Offset, u64)> {
        let segments = self.log(broker, partition).into_iter().flat_map(|log| log.segments);
        segments
            .filter_map(|(file, size)| Some((Offset(file.name.strip_suffix(".log")?.parse().ok()?), size)))
            .collect()
    }

    fn segments(&self, host: HostId, partition: &TopicPartition) -> Vec<(FileName, u64)> {
        let mut files = self.simulation.files_in(host, &Cluster::log_directory(partition));
        files.retain(|(file, _)| file.name.ends_with(".log"));
        files
    }
}
