//! Rack-aware placement, with the rules of Kafka's `StripedReplicaPlacer`.
//!
//! Each partition takes one broker from every rack in turn until it has enough replicas, and the next partition starts one rack
//! further. Spreading over racks comes before everything else:
//!
//! - Racks get equal shares whatever their size, so the brokers of a small rack get more replicas.
//! - A rack offers its fenced brokers after its active ones. A rack that is down still gets its replica, but never the first.
//! - Brokers without a rack count as one more rack.

use std::collections::BTreeMap;

use super::Places;
use crate::id::NodeId;
use crate::rng::Rng;

/// Brokers that take turns.
#[derive(Default)]
struct Rotation {
    /// The first is next for a new partition.
    brokers: Vec<NodeId>,
    /// How many of them the current partition has.
    taken: usize,
}

impl Rotation {
    fn take(&mut self) -> Option<NodeId> {
        let broker = *self.brokers.get(self.taken)?;
        self.taken += 1;
        Some(broker)
    }

    /// Moves on by one broker, if the current partition has used any.
    fn next_partition(&mut self) {
        if std::mem::take(&mut self.taken) > 0 {
            self.brokers.rotate_left(1);
        }
    }
}

#[derive(Default)]
struct Rack {
    active: Rotation,
    fenced: Rotation,
}

/// The replicas of `partitions` partitions. There must be an active broker, and `replication` places.
pub(super) fn place(
    places: &Places,
    partitions: usize,
    replication: usize,
    rng: &mut Rng,
) -> Vec<Vec<NodeId>> {
    let mut racks = by_rack(places);
    for rack in &mut racks {
        rotate_at_random(&mut rack.active.brokers, rng);
        rotate_at_random(&mut rack.fenced.brokers, rng);
    }
    rotate_at_random(&mut racks, rng);
    let round = places.active.len();
    let mut placed = Vec::with_capacity(partitions);
    for index in 0..partitions {
        // A new order after each round, or the same brokers would always share their partitions.
        if round > 1 && index > 0 && index % round == 0 {
            shuffle(&mut racks, rng);
            for rack in &mut racks {
                shuffle(&mut rack.active.brokers, rng);
                shuffle(&mut rack.fenced.brokers, rng);
            }
        }
        placed.push(place_one(&mut racks, replication));
        racks.rotate_left(1);
    }
    placed
}

fn by_rack(places: &Places) -> Vec<Rack> {
    let mut racks: BTreeMap<Option<&String>, Rack> = BTreeMap::new();
    for broker in &places.active {
        racks.entry(places.racks.get(broker)).or_default().active.brokers.push(*broker);
    }
    for broker in &places.fenced {
        racks.entry(places.racks.get(broker)).or_default().fenced.brokers.push(*broker);
    }
    racks.into_values().collect()
}

fn place_one(racks: &mut [Rack], replication: usize) -> Vec<NodeId> {
    let leader = racks.iter_mut().enumerate().find_map(|(index, rack)| Some((index, rack.active.take()?)));
    let (leaders_rack, leader) = leader.expect("there is an active broker");
    let mut replicas = vec![leader];
    // The leader's rack has had its first turn. No rack needs more turns than there are replicas.
    for turn in (0..racks.len() * replication).filter(|turn| *turn != leaders_rack) {
        if replicas.len() == replication {
            break;
        }
        let rack = &mut racks[turn % racks.len()];
        replicas.extend(rack.active.take().or_else(|| rack.fenced.take()));
    }
    for rack in racks {
        rack.active.next_partition();
        rack.fenced.next_partition();
    }
    replicas
}

fn index_below(bound: usize, rng: &mut Rng) -> usize {
    usize::try_from(rng.below(bound as u64)).unwrap_or(0)
}

fn rotate_at_random<T>(items: &mut [T], rng: &mut Rng) {
    if !items.is_empty() {
        items.rotate_left(index_below(items.len(), rng));
    }
}

fn shuffle<T>(items: &mut [T], rng: &mut Rng) {
    for last in (1..items.len()).rev() {
        items.swap(last, index_below(last + 1, rng));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::{any, proptest};

    use super::*;

    /// One letter per broker, from broker 0 on: its rack, in upper case if it is fenced. `-` is active and has no rack.
    fn cluster(layout: &str) -> Places {
        let brokers = || (0..).map(NodeId).zip(layout.chars());
        let with =
            |fenced| brokers().filter(move |(_, rack)| rack.is_uppercase() == fenced).map(|(id, _)| id);
        let racks = brokers().filter(|(_, rack)| *rack != '-');
        Places {
            active: with(false).collect(),
            fenced: with(true).collect(),
            racks: racks.map(|(id, rack)| (id, rack.to_lowercase().to_string())).collect(),
        }
    }

    /// Each broker's percentage of all leaders and of all replicas, over many topics of 12 partitions.
    fn shares(layout: &str, replication: usize) -> [Vec<usize>; 2] {
        let (places, mut rng) = (cluster(layout), Rng::from_seed(1));
        let placed: Vec<_> = (0..2000).flat_map(|_| place(&places, 12, replication, &mut rng)).collect();
        [1, replication].map(|first| {
            let has = |broker| placed.iter().filter(|replicas| replicas[..first].contains(&broker)).count();
            let all = placed.len() * first;
            (0..).map(NodeId).take(layout.len()).map(|broker| (100 * has(broker) + all / 2) / all).collect()
        })
    }

    /// The expected shares were measured with the `StripedReplicaPlacer` of Apache Kafka 4.4.0.
    #[test]
    fn brokers_get_the_shares_of_leaders_and_replicas_that_kafka_gives_them() {
        let measured: [(&str, usize, [&[usize]; 2]); 10] = [
            ("abcabc", 3, [&[17, 17, 17, 17, 17, 17], &[17, 17, 17, 17, 17, 17]]),
            ("abab", 2, [&[25, 25, 25, 25], &[25, 25, 25, 25]]),
            ("abab", 3, [&[25, 25, 25, 25], &[25, 25, 25, 25]]),
            ("abca", 3, [&[17, 33, 33, 17], &[17, 33, 33, 17]]),
            ("aaaab", 2, [&[12, 13, 12, 13, 50], &[12, 13, 12, 13, 50]]),
            ("aaabbc", 2, [&[11, 11, 11, 17, 17, 33], &[11, 11, 11, 17, 17, 33]]),
            ("abCabC", 3, [&[28, 22, 0, 28, 22, 0], &[17, 17, 17, 17, 17, 17]]),
            ("abcAbc", 3, [&[33, 17, 17, 0, 17, 17], &[33, 17, 17, 0, 17, 17]]),
            ("aBC", 2, [&[100, 0, 0], &[50, 33, 17]]),
            ("ab--", 3, [&[33, 33, 17, 17], &[33, 33, 17, 17]]),
        ];
        for (layout, replication, expected) in measured {
            let found = shares(layout, replication);
            let mut pairs = found.iter().flatten().zip(expected.into_iter().flatten());
            assert!(pairs.all(|(ours, kafkas)| ours.abs_diff(*kafkas) <= 1), "{layout}: {found:?}");
        }
    }

    #[test]
    fn three_equal_racks_share_leaders_and_replicas_exactly() {
        for seed in 0..20 {
            let placed = place(&cluster("abcabc"), 12, 3, &mut Rng::from_seed(seed));
            for broker in (0..6).map(NodeId) {
                assert_eq!(placed.iter().filter(|replicas| replicas[0] == broker).count(), 2);
                assert_eq!(placed.iter().filter(|replicas| replicas.contains(&broker)).count(), 6);
            }
        }
    }

    proptest! {
        #[test]
        fn a_partition_spreads_over_the_racks_and_has_an_active_leader(
            layout in "[a-dA-D-]{0,6}[a-d][a-dA-D-]{0,6}",
            replication in 1..8_usize,
            seed in any::<u64>(),
        ) {
            let places = cluster(&layout);
            let (racks, replication) = (by_rack(&places), replication.min(places.len()));
            for replicas in place(&places, 30, replication, &mut Rng::from_seed(seed)) {
                assert_eq!((replicas.len(), BTreeSet::from_iter(&replicas).len()), (replication, replication));
                assert!(places.active.contains(&replicas[0]));
                let used = |of: &Rotation| of.brokers.iter().filter(|id| replicas.contains(id)).count();
                let in_rack = |rack: &Rack| used(&rack.active) + used(&rack.fenced);
                let most = racks.iter().map(in_rack).max().expect("a rack");
                for rack in &racks {
                    let is_full = in_rack(rack) == rack.active.brokers.len() + rack.fenced.brokers.len();
                    assert!(is_full || in_rack(rack) + 1 >= most, "{replicas:?} is uneven");
                    assert!(used(&rack.fenced) == 0 || used(&rack.active) == rack.active.brokers.len());
                }
            }
        }
    }
}
