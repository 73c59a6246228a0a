//! How each happening changes the view.

use std::collections::BTreeMap;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::{BatchId, Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::{
    Acknowledgement, Append, ClusterEvent, ClusterEventKind, ClusterView, Committed, Cut, Deletion,
    GroupView, HighWatermarkMove, Leaderless, MissingStart, PartitionView, ReplicaView,
    UncleanOffsetsElection, VoterView, group, is_internal, partition_of,
};
use crate::evidence::list::keep;

impl ClusterView {
    /// Takes where a log begins that was just read back. No event tells that.
    pub(crate) fn take_start(&mut self, at: Instant, name: &TopicPartition, broker: NodeId, start: Offset) {
        let Some(partition) = self.partitions.get_mut(name) else { return };
        if let Some(replica) = partition.replicas.get_mut(&broker).filter(|it| it.log_start < start) {
            partition.taken_for_deleted.extend(replica.lose_before(start, at, broker));
            replica.high_watermark = replica.high_watermark.max(start);
        }
    }

    /// Takes one happening.
    pub fn take(&mut self, cluster_event: &ClusterEvent) {
        if let ClusterEventKind::Event(event) = &cluster_event.what {
            if is_internal(event) {
                self.take_internal(cluster_event.at, event);
                if let Event::Appended { partition, as_leader: true, .. } = event
                    && self
                        .internal_leaders
                        .get(partition)
                        .is_some_and(|leader| *leader != cluster_event.node)
                {
                    self.internal_moves.push(cluster_event.clone());
                }
                if let Event::BecameLeader { partition, .. } | Event::HighWatermark { partition, .. } = event
                    && partition.topic.as_str() == TopicName::TRANSACTION_STATE
                    && self.internal_leaders.get(partition) == Some(&cluster_event.node)
                {
                    self.internal_moves.push(cluster_event.clone());
                }
                if matches!(
                    event,
                    Event::LeaderElected { .. }
                        | Event::IsrChanged { .. }
                        | Event::EligibleLeadersChanged { .. }
                        | Event::LeaderAwaited { .. }
                        | Event::BatchDamaged { .. }
                        | Event::Recovered { .. }
                        | Event::RecoveryCut { .. }
                        | Event::ReplicaSetAside { .. }
                        | Event::LogShrank { .. }
                ) {
                    self.internal_moves.push(cluster_event.clone());
                }
                return;
            }
            self.take_event(cluster_event.at, cluster_event.node, event);
            let frequent = matches!(
                event,
                Event::Appended { .. }
                    | Event::Acknowledged { .. }
                    | Event::HighWatermark { .. }
                    | Event::MetadataCommitted { .. }
                    | Event::OffsetCommitted { .. }
            );
            // `Recovered` follows, and says what a person wants to know.
            if frequent || matches!(event, Event::RecoveredEpoch { .. }) {
                return;
            }
        } else {
            self.take_process(cluster_event);
        }
        self.cluster_events.push(cluster_event.clone());
    }

    fn take_internal(&mut self, at: Instant, event: &Event) {
        let Event::LeaderElected { partition, leader, .. } = event else { return };
        let before = self.internal_leaders.insert(partition.clone(), *leader);
        match leader {
            None if before != Some(None) => {
                self.leaderless.push(Leaderless { partition: partition.clone(), from: at, until: None });
            }
            None => {}
            Some(_) => {
                let mut gaps = self.leaderless.iter_mut().rev();
                if let Some(gap) = gaps.find(|gap| gap.partition == *partition) {
                    gap.until.get_or_insert(at);
                }
            }
        }
        self.internal_gambles.extend(UncleanOffsetsElection::of(at, event));
    }

    fn take_process(&mut self, cluster_event: &ClusterEvent) {
        let Some(node) = cluster_event.node else { return };
        if let Some(voter) = self.voters.get_mut(&node) {
            match cluster_event.what {
                ClusterEventKind::Crashed | ClusterEventKind::PowerLost => voter.up = false,
                ClusterEventKind::Started => {
                    *voter = VoterView { role: QuorumRole::Unattached, up: true, ..*voter }
                }
                _ => {}
            }
        }
        for partition in self.partitions.values_mut() {
            let Some(replica) = partition.replicas.get_mut(&node) else { continue };
            match cluster_event.what {
                ClusterEventKind::Crashed | ClusterEventKind::Stopped | ClusterEventKind::PowerLost => {
                    replica.up = false;
                    replica.leads = None;
                    // It is not kept on disk.
                    replica.high_watermark = Offset::ZERO;
                }
                ClusterEventKind::Started => replica.up = true,
                ClusterEventKind::Event(_)
                | ClusterEventKind::DiskFailed
                | ClusterEventKind::Paused
                | ClusterEventKind::Resumed
                | ClusterEventKind::FaultBegan { .. }
                | ClusterEventKind::FaultEnded { .. }
                | ClusterEventKind::Phase(_) => {}
            }
        }
    }

    fn take_event(&mut self, at: Instant, node: Option<NodeId>, event: &Event) {
        if let (Event::QuorumRoleChanged { role, epoch, .. }, Some(node)) = (event, node) {
            self.voters.insert(node, VoterView { role: *role, epoch: *epoch, up: true });
        }
        // A deposed coordinator may finish reading the log after its successor has.
        let is_late = |group: &GroupView| {
            let home = group.home.map(|home| TopicPartition::new(TopicName::CONSUMER_OFFSETS, home.0));
            let leader = home.and_then(|home| *self.internal_leaders.get(&home)?);
            leader.is_some() && group.coordinator == leader && node != leader
        };
        if let Some(group) = group::group_of(event) {
            let group = self.groups.get_or_default(group);
            if !(matches!(event, Event::GroupLoaded { .. }) && is_late(group)) {
                group.take(at, node, event, &self.partitions);
            }
            return;
        }
        if let Event::GroupsLoaded { partition, .. } = event {
            let moved = self.groups.values_mut().filter(|group| group.home == Some(partition.partition));
            moved.filter(|group| !is_late(group)).for_each(|group| group.moved(at, node));
        }
        if matches!(event, Event::GroupsLoaded { .. } | Event::GroupsResigned { .. }) {
            self.coordinator_moves.push(at);
        }
        let Some((name, node)) = partition_of(event).zip(node) else { return };
        let Some(partition) = self.partitions.get_mut(name) else {
            self.add_partition(at, name);
            if self.partitions.contains_key(name) {
                self.take_event(at, Some(node), event);
            }
            return;
        };
        match event {
            Event::LeaderElected { leader, epoch, isr, .. } => {
                partition.committed = Some(Committed { leader: *leader, epoch: *epoch, isr: isr.clone() });
            }
            Event::IsrChanged { isr, .. } => {
                if let Some(committed) = &mut partition.committed {
                    committed.isr.clone_from(isr);
                }
            }
            // Words about who may lead, and about files that are gone: no replica has changed.
            Event::EligibleLeadersChanged { .. }
            | Event::LeaderAwaited { .. }
            | Event::LogShrank { .. }
            | Event::BatchDamaged { .. }
            | Event::ForeignSetAside { .. } => {}
            Event::Acknowledged { base, last, epoch, acks, isr, .. } => {
                let before = partition.acknowledgements.last().filter(|before| *before.isr == **isr);
                let isr = before.map_or_else(|| isr.as_slice().into(), |before| before.isr.clone());
                let (base, last, epoch, acks) = (*base, *last, *epoch, *acks);
                let given = Acknowledgement { at, broker: node, base, last, epoch, acks, isr };
                keep(&mut partition.acknowledgements, given);
            }
            Event::RecoveryCut { at: start, reason: Event::MISSING_START, .. } => {
                note_missing_start(partition, at, node, *start);
            }
            Event::Truncated { to, .. } => cut(partition, at, node, *to, Some(event.to_string())),
            Event::Compacted { to, .. } => {
                partition.compacted_before = partition.compacted_before.max(*to);
            }
            Event::EmptyLogWentBack { to, .. } => {
                partition.replicas.entry(node).or_insert_with(ReplicaView::new).cut(*to);
            }
            Event::LogStart { log_start, .. } => {
                partition.log_start = partition.log_start.max(*log_start);
                let replica = partition.replicas.entry(node).or_insert_with(ReplicaView::new);
                let kept = replica.log.iter().skip(replica.batches_before(replica.log_start));
                let mut taken = BTreeMap::new();
                for batch in kept.take_while(|batch| batch.base < *log_start) {
                    let offsets = taken.entry(batch.epoch).or_insert(batch.base..=batch.last);
                    *offsets = *offsets.start()..=batch.last.min(log_start.plus(-1));
                }
                let compacted =
                    replica.log_start..(*log_start).min(replica.end()).min(partition.compacted_before);
                partition.deletions.push(Deletion {
                    at,
                    broker: node,
                    log_start: *log_start,
                    reached: partition.log_start,
                    taken,
                    compacted,
                });
                replica.log_start = *log_start;
                replica.high_watermark = replica.high_watermark.max(*log_start);
            }
            // The broker takes its log for another topic's. The replica stays, and `Recovered` says what it has lost.
            Event::ReplicaSetAside { .. } if self.rot.iter().any(|rot| rot.is_in_topic_id(name, node)) => {}
            Event::ReplicaRemoved { .. } | Event::ReplicaSetAside { .. } => {
                drop(partition.replicas.remove(&node));
            }
            Event::RecoveredEpoch { epoch, end, .. } => undo_cuts(partition, at, node, (*epoch, *end)),
            Event::Recovered { end, .. } => {
                let replica = partition.replicas.entry(node).or_insert_with(ReplicaView::new);
                replica.up = true;
                cut(partition, at, node, *end, None);
                if let Some(replica) = partition.replicas.get_mut(&node) {
                    replica.high_watermark = replica.log_start;
                }
            }
            _ => {
                match event {
                    Event::Appended { batch, .. } => {
                        keep(&mut partition.appends, Append { at, broker: node, batch: *batch });
                    }
                    Event::HighWatermark { high_watermark: to, .. } => {
                        keep(&mut partition.high_watermarks, HighWatermarkMove { at, broker: node, to: *to });
                    }
                    _ => {}
                }
                take_replica_event(partition.replicas.entry(node).or_insert_with(ReplicaView::new), event);
            }
        }
        partition.advance_ghost();
        if matches!(
            event,
            Event::Appended { as_leader: true, .. } | Event::BecameLeader { .. } | Event::IsrChanged { .. }
        ) {
            partition.most_unreplicated = partition.most_unreplicated.max(partition.unreplicated());
        }
        let before = partition.readable_end();
        match event {
            Event::HighWatermark { high_watermark, .. } => partition.note_readable(at, *high_watermark),
            Event::LeaderElected { .. } | Event::BecameLeader { .. } => {
                partition.note_readable(at, Offset::ZERO);
            }
            _ => return,
        }
        let after = partition.readable_end();
        if after != before {
            for id in self.subscribers.get(&name.topic).into_iter().flatten() {
                self.groups.get_mut(id).into_iter().for_each(|group| group.end_moved(name, before, after));
            }
        }
    }
}

fn take_replica_event(replica: &mut ReplicaView, event: &Event) {
    match event {
        Event::BecameLeader { epoch, .. } => replica.leads = Some(*epoch),
        Event::BecameFollower { .. } | Event::StorageFailed { .. } => replica.leads = None,
        Event::Appended { batch, .. } => keep(&mut replica.log, *batch),
        Event::HighWatermark { high_watermark, .. } => replica.high_watermark = *high_watermark,
        _ => {}
    }
}

fn cut(partition: &mut PartitionView, at: Instant, broker: NodeId, to: Offset, why: Option<String>) {
    let Some(replica) = partition.replicas.get_mut(&broker) else { return };
    if to < replica.end() {
        let kept = replica.log.partition_point(|batch| batch.last < to);
        let lost = replica.log.get(kept..).unwrap_or_default().to_vec();
        replica.cut(to);
        partition.cuts.push(Cut { at, broker, lost, to, why });
    }
}

/// A log came back that has nothing before `start`.
fn note_missing_start(partition: &mut PartitionView, at: Instant, broker: NodeId, start: Offset) {
    let Some(replica) = partition.replicas.get_mut(&broker) else { return };
    let whole = Cut { at, broker, lost: replica.log.clone(), to: Offset::ZERO, why: None };
    partition.missing_starts.push(MissingStart { gone: replica.lose_before(start, at, broker), whole });
}

/// A log came back that ends at `end` with a batch of `epoch`. If its process ended before a cut was on disk, it has the batches
/// again that it had before that cut, and none that came after it.
fn undo_cuts(
    partition: &mut PartitionView,
    at: Instant,
    broker: NodeId,
    (epoch, end): (LeaderEpoch, Offset),
) {
    let Some(replica) = partition.replicas.get(&broker) else { return };
    let own =
        partition.appends.iter().rev().filter(|append| append.broker == broker).map(|append| append.batch);
    // From the last batch backwards: each followed the newest one that was appended before it and lies before it.
    let mut back: Vec<BatchId> = Vec::new();
    for batch in own.skip_while(|batch| (batch.epoch, batch.last.next()) != (epoch, end)) {
        if back.last().is_some_and(|next| batch.last >= next.base) {
            continue;
        }
        if replica.batch_at(batch.base) == Some(&batch) || batch.last < replica.log_start {
            break;
        }
        back.push(batch);
    }
    let Some(first) = back.last() else { return };
    cut(partition, at, broker, first.base, None);
    back.reverse();
    partition.appends.extend(back.iter().map(|batch| Append { at, broker, batch: *batch }));
    if let Some(replica) = partition.replicas.get_mut(&broker) {
        replica.log.extend(back);
    }
}
