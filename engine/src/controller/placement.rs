//! Where the replicas of new partitions go (Kafka's `StripedReplicaPlacer`).
//!
//! Without racks, replicas are striped over the active brokers from a random start, so that leaders and followers of many
//! partitions spread evenly. A fenced broker gets replicas only if the active ones are too few, and is never the first: it
//! copies what it has missed when it comes back. If any broker has a rack, [`racks`] decides.

mod racks;

use std::collections::BTreeMap;

use crate::id::NodeId;
use crate::rng::Rng;

/// The brokers that may get replicas.
pub(super) struct Places {
    /// Those that are alive: each partition is led by one of them.
    pub(super) active: Vec<NodeId>,
    /// Those that are registered and away.
    pub(super) fenced: Vec<NodeId>,
    /// The rack of each of these brokers that has one.
    pub(super) racks: BTreeMap<NodeId, String>,
}

impl Places {
    /// How many replicas a partition can have.
    pub(super) fn len(&self) -> usize {
        self.active.len() + self.fenced.len()
    }
}

/// The replicas of `partitions` partitions, the first of each being its preferred leader.
///
/// There must be an active broker, and `replication` places.
pub(super) fn place(
    places: &Places,
    partitions: usize,
    replication: usize,
    rng: &mut Rng,
) -> Vec<Vec<NodeId>> {
    let Places { active, fenced, racks } = places;
    let is_possible = replication >= 1 && replication <= places.len() && !active.is_empty();
    assert!(is_possible, "cannot place {replication} replicas");
    if !racks.is_empty() {
        return racks::place(places, partitions, replication, rng);
    }
    let start = usize::try_from(rng.below(active.len() as u64)).unwrap_or(0);
    let striped = |brokers: &[NodeId], first: usize, count: usize| -> Vec<NodeId> {
        (first..first + count).map(|index| brokers[index % brokers.len()]).collect()
    };
    let alive = replication.min(active.len());
    (0..partitions)
        .map(|index| {
            let mut replicas = striped(active, start + index, alive);
            replicas.extend(striped(fenced, index, replication - alive));
            replicas
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn replicas_of_a_partition_are_on_different_brokers_and_leaders_spread() {
        let brokers: Vec<NodeId> = (1..=5).map(NodeId).collect();
        let places = Places { active: brokers.clone(), fenced: vec![NodeId(6)], racks: BTreeMap::new() };
        let placed = place(&places, 10, 3, &mut Rng::from_seed(1));
        for replicas in &placed {
            assert_eq!(replicas.iter().collect::<BTreeSet<_>>().len(), 3);
        }
        for broker in brokers {
            assert_eq!(placed.iter().filter(|replicas| replicas[0] == broker).count(), 2);
        }
    }

    /// Stored seeds depend on this.
    #[test]
    fn without_racks_one_random_number_decides_the_placement() {
        let places =
            Places { active: (0..5).map(NodeId).collect(), fenced: Vec::new(), racks: BTreeMap::new() };
        let (mut rng, mut same) = (Rng::from_seed(3), Rng::from_seed(3));
        let start = i32::try_from(same.below(5)).expect("below 5");
        let expected: Vec<_> =
            (start..start + 12).map(|first| [first % 5, (first + 1) % 5].map(NodeId)).collect();
        assert_eq!(place(&places, 12, 2, &mut rng), expected);
        assert_eq!(rng.next_u64(), same.next_u64());
    }

    #[test]
    fn brokers_that_are_away_get_only_replicas_for_which_nobody_else_is_left() {
        let places = Places {
            active: vec![NodeId(1), NodeId(3)],
            fenced: vec![NodeId(2), NodeId(4)],
            racks: BTreeMap::new(),
        };
        for replicas in place(&places, 10, 3, &mut Rng::from_seed(1)) {
            let mut alive = replicas[..2].to_vec();
            alive.sort_unstable();
            assert_eq!(alive, places.active);
            assert!(places.fenced.contains(&replicas[2]));
        }
    }
}
