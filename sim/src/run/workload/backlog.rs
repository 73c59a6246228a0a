//! Requests with acks=0 that still wait for a broker. No answer tells when they are done, so the connections are asked.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;

use super::Load;
use crate::evidence::history::{History, ProducerInfo};
use crate::evidence::view::{ClusterEventKind, PartitionView};
use crate::run::cluster::Cluster;

impl Load {
    /// A client that has some. The search begins with `first`: who had some a moment ago mostly still has.
    pub(in crate::run) fn with_backlog(&self, cluster: &Cluster, plan: &Plan, first: usize) -> Option<usize> {
        let clients = &self.history.borrow().producers;
        (first..clients.len())
            .chain(0..first)
            .find(|index| !awaited(&clients[*index], cluster, plan).is_empty())
    }
}

/// See [`History::backlogged`].
pub(super) fn by_partition(
    history: &History,
    cluster: &Cluster,
    plan: &Plan,
) -> BTreeMap<(u32, TopicPartition), Instant> {
    let (view, mut found) = (cluster.recorder().view(), BTreeMap::new());
    let elections = view.cluster_events.iter().filter_map(|cluster_event| match &cluster_event.what {
        ClusterEventKind::Event(Event::LeaderElected { partition, .. }) => {
            Some((partition, cluster_event.at))
        }
        _ => None,
    });
    let elected = LazyCell::new(|| elections.collect::<BTreeMap<_, _>>());
    for (index, client) in (0..).zip(&history.producers) {
        let brokers = awaited(client, cluster, plan);
        if brokers.is_empty() {
            continue;
        }
        for (name, _) in history.sends[index as usize].iter().filter_map(|send| send.acknowledged()) {
            let is_awaited = |state: &&PartitionView| {
                state.legitimate_leader().is_none_or(|(leader, _)| brokers.contains(&leader))
            };
            if let Some(state) = view.partitions.get(name).filter(is_awaited) {
                found.entry((index, name.clone())).or_insert_with(|| {
                    undisturbed_since(state, (*elected).get(name).copied(), cluster.now())
                });
            }
        }
    }
    found
}

/// The brokers for which requests of a client wait.
fn awaited(client: &ProducerInfo, cluster: &Cluster, plan: &Plan) -> Vec<NodeId> {
    if client.acks != Acks::None {
        return Vec::new();
    }
    let reads = plan.consumers.iter().any(|table| client.table.as_ref() == Some(&table.name));
    cluster.with_backlog_of(&client.name, reads)
}

/// Since when neither an election nor retention or compaction can be why a record is missing.
fn undisturbed_since(state: &PartitionView, elected: Option<Instant>, now: Instant) -> Instant {
    let thinned =
        if state.is_compacted() { Some(now) } else { state.deletions.last().map(|deletion| deletion.at) };
    elected.max(thinned).unwrap_or(Instant::START)
}
