//! Whether the cluster has come to rest. A run asks 200 times in a virtual second, too often to look at each of thousands of partitions.

use tribunal_engine::id::TopicPartition;

use crate::checker::Pending;
use crate::evidence::view::{ClusterView, PartitionView};

#[derive(Default)]
pub(super) struct Convergence {
    /// The partitions that were not at rest when all were last looked at.
    unsettled: Vec<TopicPartition>,
}

impl Convergence {
    /// Whether [`Pending::in_cluster`] has anything.
    pub(super) fn is_pending(&mut self, view: &ClusterView) -> bool {
        let is_unsettled = |name: &TopicPartition| {
            view.partitions.get(name).is_some_and(|state| !Pending::in_partition(name, state).is_empty())
        };
        Pending::in_coordination(view).next().is_some() || self.any(view.partitions.keys(), is_unsettled)
    }

    /// Whether the replicas of a partition do not agree yet on whose log counts.
    pub(super) fn is_disputed(&mut self, view: &ClusterView) -> bool {
        self.any(view.partitions.keys(), |name| view.partitions.get(name).is_some_and(is_disputed))
    }

    /// Whether any of `all` is unsettled. While one of those it knows still is, it looks at no other.
    fn any<'a>(
        &mut self,
        all: impl IntoIterator<Item = &'a TopicPartition>,
        is_unsettled: impl Fn(&TopicPartition) -> bool,
    ) -> bool {
        while self.unsettled.pop_if(|last| !is_unsettled(last)).is_some() {}
        if self.unsettled.is_empty() {
            self.unsettled.extend(all.into_iter().filter(|one| is_unsettled(one)).cloned());
        }
        !self.unsettled.is_empty()
    }
}

/// Whether it has no leader, or a replica has not heard that it leads no more, or has yet to cut what the leader does not have.
fn is_disputed(state: &PartitionView) -> bool {
    let Some((leader, log)) = state.legitimate_leader() else { return true };
    state.replicas.iter().filter(|(broker, _)| **broker != leader).any(|(_, replica)| {
        let last = replica.log.last().and_then(|own| Some((own.epoch, log.batch_at(own.last)?.epoch)));
        replica.up && replica.leads.is_some()
            || replica.end() > log.end()
            || last.is_some_and(|(own, of_leader)| own != of_leader)
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn all_partitions_are_looked_at_again_only_when_the_known_ones_are_at_rest() {
        let all: Vec<_> = (0..100).map(|index| TopicPartition::new("orders", index)).collect();
        let mut convergence = Convergence::default();
        let mut ask = |open: &[i32]| {
            let looks = Cell::new(0);
            let any = convergence.any(&all, |name| {
                looks.set(looks.get() + 1);
                open.contains(&name.partition.0)
            });
            (any, looks.get())
        };
        assert_eq!(ask(&[7, 50]), (true, 100));
        assert_eq!(ask(&[7, 50]), (true, 1));
        assert_eq!(ask(&[7]), (true, 2));
        assert_eq!(ask(&[3]), (true, 101), "one that was at rest is so no more");
        assert_eq!(ask(&[]), (false, 101));
    }
}
