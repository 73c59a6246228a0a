//! What the simulated disks have made durable, whatever their nodes believe.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use tribunal_engine::id::NodeId;
use tribunal_engine::offset::Offset;
use tribunal_engine::quorum::{ElectionState, QUORUM_STATE};
use tribunal_engine::record::{BatchHead, RecordBatch, batch_heads, batches};
use tribunal_engine::storage::FileName;
use tribunal_runtime::{HostId, SimHandle};

const SEGMENT: &str = ".log";
const SNAPSHOT: &str = ".checkpoint";

/// `None` for a file that is no segment.
fn base_of(file: &FileName) -> Option<Offset> {
    file.name.strip_suffix(SEGMENT)?.parse().ok().map(Offset)
}

pub(super) struct Disks {
    handle: SimHandle,
    hosts: BTreeMap<NodeId, HostId>,
    /// The last durable batch that was found in each log, with its file and position. The next search begins there.
    found: BTreeMap<(NodeId, Arc<str>), (FileName, u64, BatchHead)>,
}

impl Disks {
    pub(super) fn new(handle: SimHandle, hosts: BTreeMap<NodeId, HostId>) -> Disks {
        Disks { handle, hosts, found: BTreeMap::new() }
    }

    /// The end of the records that would survive a power loss, on each of these nodes that has the log.
    pub(super) fn durable(
        &mut self,
        nodes: impl Iterator<Item = NodeId>,
        directory: &Arc<str>,
    ) -> Vec<(NodeId, Offset)> {
        nodes.filter_map(|node| Some((node, self.durable_end(node, directory)?))).collect()
    }

    fn durable_end(&mut self, node: NodeId, directory: &Arc<str>) -> Option<Offset> {
        let (host, key) = (*self.hosts.get(&node)?, (node, Arc::clone(directory)));
        let (file, length) = self.handle.durable_end(host, directory, SEGMENT)?;
        // The last whole batch from a position on, if the first one is as expected.
        let last_from = |start: u64, first: Option<BatchHead>| {
            let bytes = self.handle.file_part(host, &file, start, length.checked_sub(start)?);
            let heads = batch_heads(&bytes).map_while(Result::ok);
            let mut whole = heads.take_while(|(place, head)| place + head.size <= bytes.len()).peekable();
            whole.peek().filter(|(_, head)| first.is_none_or(|first| first == *head))?;
            whole.last().map(|(place, head)| (start + place as u64, head))
        };
        let known = self.found.get(&key).filter(|(known, ..)| *known == file);
        let last = known.and_then(|(_, start, head)| last_from(*start, Some(*head)));
        let Some((position, head)) = last.or_else(|| last_from(0, None)) else {
            return base_of(&file);
        };
        self.found.insert(key, (file, position, head));
        Some(head.next)
    }

    /// The batches of the segments that begin at these offsets.
    pub(super) fn batches(&self, node: NodeId, directory: &str, bases: Range<Offset>) -> Vec<RecordBatch> {
        let Some(host) = self.hosts.get(&node).copied() else { return Vec::new() };
        let mut segments = self.handle.files_in(host, directory);
        segments.retain(|(file, _)| base_of(file).is_some_and(|base| bases.contains(&base)));
        let contents = segments.iter().map(|(file, length)| self.handle.file_part(host, file, 0, *length));
        contents.flat_map(|bytes| batches(bytes).map_while(Result::ok)).collect()
    }

    /// The end of the metadata that a voter would find after a power loss, in its log or in its latest snapshot.
    pub(super) fn metadata_end(&mut self, node: NodeId, directory: &Arc<str>) -> Offset {
        let snapshot =
            self.hosts.get(&node).and_then(|host| self.handle.durable_end(*host, directory, SNAPSHOT));
        let of_snapshot =
            snapshot.and_then(|(file, _)| file.name.split_once('-')?.0.parse().ok()).map(Offset);
        self.durable_end(node, directory).max(of_snapshot).unwrap_or(Offset::ZERO)
    }

    /// The epoch and the vote that a voter would find after a power loss.
    pub(super) fn election_state(&self, node: NodeId, directory: &Arc<str>) -> Option<ElectionState> {
        let host = *self.hosts.get(&node)?;
        let (file, length) = self.handle.durable_end(host, directory, QUORUM_STATE)?;
        ElectionState::decode(&self.handle.file_part(host, &file, 0, length)).ok()
    }
}
