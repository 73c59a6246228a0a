//! Measures a reassignment on the brokers' disks. It sends nothing, so it changes no event.

use std::collections::BTreeMap;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};

use crate::evidence::operation::{NewReplica, Source, Transfer};
use crate::run::cluster::Cluster;
use crate::run::workload::Reassigning;

/// The time between two samples, unless the load is so long that it would have more than [`SAMPLES_MAX`].
const INTERVAL: Duration = Duration::from_millis(500);
const SAMPLES_MAX: u32 = 1_000;

pub(super) struct Survey {
    reassigning: Reassigning,
    transfer: Transfer,
    /// For each new replica, the largest size of each segment so far, because retention deletes some. `None` when it is done.
    segments: Vec<Option<BTreeMap<Offset, u64>>>,
    /// The logs when the operator had chosen the replicas.
    extents: BTreeMap<TopicPartition, Extent>,
    /// The number of partitions that were under way at the last look.
    under_way: Option<usize>,
    next_sample: Instant,
}

impl Survey {
    pub(super) fn new(reassigning: Reassigning, now: Instant) -> Survey {
        Survey {
            reassigning,
            transfer: Transfer::default(),
            segments: Vec::new(),
            extents: BTreeMap::new(),
            under_way: None,
            next_sample: now,
        }
    }

    /// Takes a sample if one is due, and notes the replicas that are done.
    pub(super) fn look(&mut self, cluster: &Cluster) {
        if self.transfer.planned.is_none() {
            self.take_plan(cluster);
        }
        let under_way =
            self.reassigning.state.borrow().under_way.as_ref().map(std::collections::BTreeSet::len);
        let has_changed = std::mem::replace(&mut self.under_way, under_way) != under_way;
        let is_due = self.next_sample <= cluster.now();
        if has_changed || is_due {
            self.count_copied(cluster);
        }
        if is_due {
            self.next_sample = cluster.now().after(INTERVAL.max(cluster.load_duration() / SAMPLES_MAX));
        }
        // The first sample comes when the controller has accepted it, however soon it ends.
        let is_copying = self.transfer.times.is_empty() || is_due && under_way > Some(0);
        if is_copying && under_way.is_some() && self.transfer.load_ended.is_none() {
            self.sample(cluster);
        }
    }

    /// What is known now. The first call ends the samples.
    pub(super) fn after_the_load(&mut self, cluster: &Cluster) -> Transfer {
        self.look(cluster);
        self.count_copied(cluster);
        if self.transfer.load_ended.is_none() {
            self.transfer.load_ended = Some(cluster.now());
            for (name, source) in &mut self.transfer.sources {
                let size =
                    Extent::of(cluster, name).and_then(|it| it.bytes_per_thousand(self.extents.get(name)));
                source.bytes_per_thousand = size.unwrap_or(0);
            }
        }
        self.transfer.clone()
    }

    fn take_plan(&mut self, cluster: &Cluster) {
        let (state, transfer) = (self.reassigning.state.borrow(), &mut self.transfer);
        transfer.misfit.clone_from(&state.misfit);
        let Some((before, after)) = &state.moves else { return };
        (transfer.planned, transfer.assignment) = (Some(cluster.now()), after.clone());
        for (name, partition) in &cluster.recorder().view().partitions {
            let replicas =
                before.get(name).cloned().unwrap_or_else(|| partition.replicas.keys().copied().collect());
            self.extents.extend(Extent::of(cluster, name).map(|extent| (name.clone(), extent)));
            let leader = leader(cluster, name).or(replicas.first().copied());
            transfer.sources.extend(
                leader.map(|leader| (name.clone(), Source { leader, replicas, bytes_per_thousand: 0 })),
            );
        }
        for (name, replicas) in after {
            let size = longest(cluster, name, &before[name]);
            let new = replicas.iter().filter(|id| !before[name].contains(id));
            transfer.copies.extend(new.map(|id| NewReplica {
                partition: name.clone(),
                broker: *id,
                size,
                copied: 0,
                gaps: Vec::new(),
            }));
        }
        self.segments = vec![Some(BTreeMap::new()); transfer.copies.len()];
    }

    fn count_copied(&mut self, cluster: &Cluster) {
        let state = self.reassigning.state.borrow();
        for (copy, segments) in self.transfer.copies.iter_mut().zip(&mut self.segments) {
            let Some(seen) = segments else { continue };
            for (base, size) in cluster.segment_sizes(copy.broker, &copy.partition) {
                seen.entry(base).and_modify(|most| *most = size.max(*most)).or_insert(size);
            }
            copy.copied = seen.values().sum();
            if state.under_way.as_ref().is_some_and(|all| !all.contains(&copy.partition)) {
                *segments = None;
            }
        }
    }

    fn sample(&mut self, cluster: &Cluster) {
        let (transfer, throttles) = (&mut self.transfer, cluster.throttles.borrow());
        if transfer.times.is_empty() || transfer.throttles.changes != throttles.changes {
            transfer.throttles.clone_from(&throttles);
            transfer.times.clear();
            transfer.copies.iter_mut().for_each(|copy| copy.gaps.clear());
        }
        transfer.times.push(cluster.now());
        for (copy, segments) in transfer.copies.iter_mut().zip(&self.segments) {
            let name = &copy.partition;
            let source = transfer.sources.get_mut(name).filter(|_| segments.is_some());
            copy.gaps.push(source.map_or(0, |source| {
                source.leader =
                    leader(cluster, name).filter(|id| source.replicas.contains(id)).unwrap_or(source.leader);
                longest(cluster, name, &[source.leader]).saturating_sub(longest(
                    cluster,
                    name,
                    &[copy.broker],
                ))
            }));
        }
    }
}

fn leader(cluster: &Cluster, partition: &TopicPartition) -> Option<NodeId> {
    cluster.recorder().view().partitions.get(partition)?.committed.as_ref()?.leader
}

/// The bytes of the longest log of a partition on these brokers.
fn longest(cluster: &Cluster, partition: &TopicPartition, brokers: &[NodeId]) -> u64 {
    let size = |id: &NodeId| cluster.segment_sizes(*id, partition).iter().map(|(_, size)| size).sum();
    brokers.iter().map(size).max().unwrap_or(0)
}

/// Where the segments of a log that were not compacted begin and end, and their bytes.
#[derive(Clone, Copy)]
struct Extent {
    start: Offset,
    end: Offset,
    bytes: u64,
}

impl Extent {
    /// Of the replica that has most.
    fn of(cluster: &Cluster, name: &TopicPartition) -> Option<Extent> {
        let view = cluster.recorder().view();
        let partition = view.partitions.get(name)?;
        let (broker, replica) = partition.replicas.iter().max_by_key(|(_, replica)| replica.end())?;
        let mut segments = cluster.segment_sizes(*broker, name);
        segments.retain(|(base, _)| *base >= partition.compacted_before);
        let start = segments.iter().map(|(base, _)| *base).min()?;
        Some(Extent { start, end: replica.end(), bytes: segments.iter().map(|(_, size)| size).sum() })
    }

    /// Of what was appended since an `earlier` extent, because older records may have other sizes; otherwise of all.
    fn bytes_per_thousand(self, earlier: Option<&Extent>) -> Option<u64> {
        let earlier =
            earlier.filter(|it| it.start == self.start && it.end < self.end && it.bytes < self.bytes);
        let (from, before) = earlier.map_or((self.start, 0), |it| (it.end, it.bytes));
        ((self.bytes - before) * 1_000).checked_div(u64::try_from(self.end.since(from)).ok()?)
    }
}
