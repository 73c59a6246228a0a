//! Machines that did not run: where too few did, no setting decides how long others wait; and partitions that were without a
//! leader for that reason.

use std::collections::BTreeMap;

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::{Duration, Instant};

use super::Span;
use crate::evidence::view::{ClusterEventKind, ClusterView};

/// For how long, within a time, fewer than `needed` of the nodes ran.
pub(super) fn too_few(view: &ClusterView, nodes: &[NodeId], needed: usize, time: Span) -> Duration {
    let mut down: Vec<NodeId> = Vec::new();
    let mut since: Option<Instant> = None;
    let mut total = Duration::ZERO;
    for cluster_event in view.cluster_events.iter().filter(|cluster_event| cluster_event.at <= time.end) {
        let Some(node) = cluster_event.node.filter(|node| nodes.contains(node)) else { continue };
        match cluster_event.what {
            ClusterEventKind::Crashed | ClusterEventKind::PowerLost | ClusterEventKind::Stopped
                if !down.contains(&node) =>
            {
                down.push(node);
            }
            ClusterEventKind::Started => down.retain(|one| *one != node),
            _ => continue,
        }
        if nodes.len() - down.len() < needed {
            since.get_or_insert(cluster_event.at);
        } else if let Some(from) = since.take() {
            total += cluster_event.at.since(from.max(time.start));
        }
    }
    total + since.map_or(Duration::ZERO, |from| time.end.since(from.max(time.start)))
}

/// When the leader of each partition was down, or it had none: from then until the next election. Whoever comes back has to register
/// first, and leads again by an election, too.
pub(super) fn without_leader(view: &ClusterView) -> BTreeMap<&TopicPartition, Vec<Span>> {
    let mut leaders: BTreeMap<&TopicPartition, NodeId> = BTreeMap::new();
    let mut since: BTreeMap<&TopicPartition, Instant> = BTreeMap::new();
    let mut found: BTreeMap<&TopicPartition, Vec<Span>> = BTreeMap::new();
    let mut back = |partition, start, end| found.entry(partition).or_default().push(Span { start, end });
    for cluster_event in &view.cluster_events {
        let at = cluster_event.at;
        match &cluster_event.what {
            ClusterEventKind::Event(Event::LeaderElected { partition, leader: Some(leader), .. }) => {
                leaders.insert(partition, *leader);
                if let Some(from) = since.remove(partition) {
                    back(partition, from, at);
                }
            }
            ClusterEventKind::Event(Event::LeaderElected { partition, leader: None, .. }) => {
                since.entry(partition).or_insert(at);
            }
            ClusterEventKind::Crashed | ClusterEventKind::PowerLost | ClusterEventKind::Stopped => {
                let led = leaders.iter().filter(|(_, leader)| Some(**leader) == cluster_event.node);
                for (partition, _) in led {
                    since.entry(partition).or_insert(at);
                }
            }
            _ => {}
        }
    }
    let never = Instant::from_nanos(u64::MAX);
    since.into_iter().for_each(|(partition, from)| back(partition, from, never));
    found
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::ElectionReason;

    use super::*;
    use crate::evidence::view::ClusterEvent;
    use crate::sample::millis;

    #[test]
    fn only_the_time_counts_in_which_too_few_ran() {
        let mut view = ClusterView::default();
        let steps = [
            (1, 5, ClusterEventKind::Crashed),
            (2, 12, ClusterEventKind::PowerLost),
            (1, 20, ClusterEventKind::Started),
            (2, 40, ClusterEventKind::Started),
        ];
        for (node, second, what) in steps {
            let at = millis(second * 1_000);
            view.cluster_events.push(ClusterEvent { at, node: Some(NodeId(node)), what });
        }
        let nodes = [1, 2, 3].map(NodeId);
        let time = Span { start: millis(10_000), end: millis(30_000) };
        let seconds = |needed| too_few(&view, &nodes, needed, time).as_secs();
        assert_eq!([3, 2, 1].map(seconds), [20, 8, 0]);
    }

    #[test]
    fn a_partition_waits_for_another_leader_or_for_its_own() {
        let mut view = ClusterView::default();
        let mut happens = |second: u64, node: Option<i32>, what| {
            view.cluster_events.push(ClusterEvent {
                at: millis(second * 1_000),
                node: node.map(NodeId),
                what,
            });
        };
        let elected = |partition: i32, leader: Option<i32>| {
            ClusterEventKind::Event(Event::LeaderElected {
                partition: TopicPartition::new("orders", partition),
                leader: leader.map(NodeId),
                epoch: LeaderEpoch(1),
                isr: Vec::new(),
                reason: ElectionReason::LeaderLost,
            })
        };
        for partition in [0, 1, 2] {
            happens(1, None, elected(partition, Some(if partition == 2 { 2 } else { 1 })));
        }
        happens(10, Some(1), ClusterEventKind::Crashed);
        happens(19, None, elected(0, Some(2)));
        happens(19, None, elected(1, None));
        happens(25, Some(1), ClusterEventKind::Started);
        happens(26, None, elected(1, Some(1)));
        happens(30, Some(2), ClusterEventKind::PowerLost);
        let found = without_leader(&view);
        let seconds = |partition: i32| -> Vec<(u64, u64)> {
            let spans = found.get(&TopicPartition::new("orders", partition)).into_iter().flatten();
            spans
                .map(|span| (span.start.as_nanos() / 1_000_000_000, span.end.as_nanos() / 1_000_000_000))
                .collect()
        };
        let never = u64::MAX / 1_000_000_000;
        assert_eq!([0, 1, 2].map(seconds), [vec![(10, 19), (30, never)], vec![(10, 26)], vec![(30, never)]]);
    }
}
