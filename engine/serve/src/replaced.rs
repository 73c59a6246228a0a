//! Nodes whose disk was replaced, and when the next disk may go.
//!
//! A majority of the controllers and every replica in sync may be needed to go on. A node with a new disk is neither: its
//! controller counts when it has the metadata and the leader has taken the new directory in, and its replicas have to copy their
//! logs. Whoever takes the next disk before stops the cluster, or loses records.

use std::collections::BTreeSet;

use tribunal_engine::event::Event;

/// What is known of the nodes of this process, by the ids in their names.
#[derive(Debug, Default)]
pub(super) struct Replaced {
    /// Their controllers had a directory that the quorum did not know.
    nodes: BTreeSet<String>,
    /// Their controllers can be relied on.
    relied_on: BTreeSet<String>,
    /// Their brokers have seen every replica of the cluster in sync.
    in_sync: BTreeSet<String>,
}

impl Replaced {
    /// A process has told of something. Answers what there is to say.
    pub(super) fn hear(&mut self, name: &str, event: &Event) -> Option<String> {
        let known = match event {
            Event::QuorumVoters { votes: false, .. } => &mut self.nodes,
            Event::ReplicasInSync => &mut self.in_sync,
            _ => return None,
        };
        known.insert(node_of(name).to_owned());
        self.all_clear(node_of(name))
    }

    /// Whether the disk of a node is known to be new, and nothing has been said since.
    pub(super) fn waits(&self, name: &str) -> bool {
        self.nodes.contains(node_of(name))
    }

    /// A process is ready. Answers what there is to say.
    pub(super) fn ready(&mut self, name: &str) -> Option<String> {
        if !name.starts_with("controller-") {
            return None;
        }
        self.relied_on.insert(node_of(name).to_owned());
        self.all_clear(node_of(name))
    }

    fn all_clear(&mut self, node: &str) -> Option<String> {
        let is_over = self.relied_on.contains(node) && self.in_sync.contains(node) && self.nodes.remove(node);
        is_over.then(|| {
            format!(
                "node {node} has caught up on its new disk: its controller votes, and every replicated partition is in sync. \
                 The next disk may be replaced now; a partition with only one replica loses its records when its disk is \
                 replaced"
            )
        })
    }
}

/// `3` of `broker-3`.
pub(super) fn node_of(name: &str) -> &str {
    name.rsplit('-').next().unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tribunal_engine::id::DirectoryId;

    use super::*;

    #[test]
    fn the_next_disk_may_go_when_the_controller_counts_and_all_replicas_are_in_sync() {
        let unknown =
            Event::QuorumVoters { directories: BTreeMap::new(), directory: DirectoryId::NONE, votes: false };
        let mut replaced = Replaced::default();
        assert_eq!(replaced.hear("broker-2", &Event::ReplicasInSync), None, "its disk is the old one");
        assert_eq!(replaced.ready("controller-2"), None);
        assert!(!replaced.waits("controller-3"));
        assert_eq!(replaced.hear("controller-3", &unknown), None);
        assert!(replaced.waits("controller-3"), "that is told once");
        assert_eq!(replaced.hear("broker-3", &Event::ReplicasInSync), None, "its controller does not count");
        assert_eq!(replaced.ready("broker-3"), None);
        let said = replaced.ready("controller-3").expect("everything is there");
        assert!(said.starts_with("node 3 has caught up on its new disk"), "{said}");
        assert_eq!(replaced.hear("broker-3", &Event::ReplicasInSync), None, "it is said once");
    }
}
