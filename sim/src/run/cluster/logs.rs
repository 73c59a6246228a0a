//! What the disks hold of a partition.

use bytes::Bytes;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::storage::FileName;

use super::Cluster;
use crate::runtime::HostId;

impl Cluster {
    /// The log of a replica as its disk holds it: the segments one after the other.
    #[must_use]
    pub fn log_on_disk(&self, broker: NodeId, partition: &TopicPartition) -> Bytes {
        let Some(host) = self.nodes.get(&broker) else { return Bytes::new() };
        let content = |(file, _)| self.simulation.file_content(*host, &file);
        let segments: Vec<Bytes> = self.segments(*host, partition).into_iter().filter_map(content).collect();
        match segments.as_slice() {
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

    fn segments(&self, host: HostId, partition: &TopicPartition) -> Vec<(FileName, u64)> {
        let mut files = self.simulation.files_in(host, &Cluster::log_directory(partition));
        files.retain(|(file, _)| file.name.ends_with(".log"));
        files
    }
}
