//! Chooses the replicas for an expansion or a drain. Both return only the partitions that change.
//!
//! Counts are evened out over the cluster. Among equally good moves, the one that evens out its topic most is taken, because topics
//! differ in size and load.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_scenario::reassignment::Assignment;

/// The brokers that may get replicas, each with its rack.
pub(super) type Brokers = BTreeMap<NodeId, Option<String>>;

/// A partition, its number of replicas, and the smaller number of brokers that are left.
pub(in crate::run) type Misfit = (TopicPartition, usize, usize);

struct Partition {
    /// The number of its topic.
    topic: usize,
    replicas: Vec<NodeId>,
    keeps_leader: bool,
}

/// The replicas or the preferred leaders of each broker, in all and by topic.
#[derive(Default)]
struct Counts(BTreeMap<(Option<usize>, NodeId), i64>);

impl Counts {
    fn of(partitions: &[Partition], first: usize) -> Counts {
        let mut counts = Counts::default();
        for partition in partitions {
            partition.replicas.iter().take(first).for_each(|id| counts.add(partition.topic, *id, 1));
        }
        counts
    }

    fn add(&mut self, topic: usize, broker: NodeId, count: i64) {
        [None, Some(topic)]
            .into_iter()
            .for_each(|topic| *self.0.entry((topic, broker)).or_default() += count);
    }

    fn shift(&mut self, topic: usize, from: NodeId, to: NodeId) {
        self.add(topic, from, -1);
        self.add(topic, to, 1);
    }

    fn get(&self, topic: Option<usize>, broker: NodeId) -> i64 {
        self.0.get(&(topic, broker)).copied().unwrap_or(0)
    }

    fn excess(&self, topic: Option<usize>, from: NodeId, to: NodeId) -> i64 {
        self.get(topic, from) - self.get(topic, to)
    }
}

fn partitions(current: &Assignment) -> Vec<Partition> {
    let topics: BTreeMap<_, usize> = current.keys().map(|name| &name.topic).zip(0..).collect();
    current
        .iter()
        .map(|(name, replicas)| Partition {
            topic: topics[&name.topic],
            replicas: replicas.clone(),
            keeps_leader: false,
        })
        .collect()
}

fn changed(current: &Assignment, partitions: Vec<Partition>) -> Assignment {
    let changed = current.iter().zip(partitions).filter(|((_, before), after)| **before != after.replicas);
    changed.map(|((name, _), after)| (name.clone(), after.replicas)).collect()
}

/// How many of the replicas, without one, are in the rack of a broker.
fn in_rack_of(broker: NodeId, replicas: &[NodeId], without: NodeId, brokers: &Brokers) -> usize {
    replicas.iter().filter(|id| **id != without && brokers.get(id) == brokers.get(&broker)).count()
}

/// Moves replicas from the fullest brokers to the emptiest, unless that puts more replicas of a partition into one rack.
pub(super) fn spread(current: &Assignment, brokers: &Brokers) -> Assignment {
    let mut all = partitions(current);
    let mut counts = Counts::of(&all, usize::MAX);
    // The pairs of brokers between which no replica can move. A move elsewhere can change that, so they are tried once more at the end.
    let (mut blocked, mut has_moved) = (BTreeSet::new(), false);
    loop {
        let pairs = brokers.keys().flat_map(|from| brokers.keys().map(move |to| (*from, *to)));
        let uneven =
            pairs.filter(|pair @ (from, to)| counts.excess(None, *from, *to) > 1 && !blocked.contains(pair));
        let Some((from, to)) = uneven.max_by_key(|(from, to)| counts.excess(None, *from, *to)) else {
            if !std::mem::take(&mut has_moved) {
                break;
            }
            blocked.clear();
            continue;
        };
        let can_move = |it: &&mut Partition| {
            it.replicas.contains(&from)
                && !it.replicas.contains(&to)
                && in_rack_of(to, &it.replicas, from, brokers)
                    <= in_rack_of(from, &it.replicas, from, brokers)
        };
        match all.iter_mut().filter(can_move).max_by_key(|it| counts.excess(Some(it.topic), from, to)) {
            Some(partition) => {
                partition.replicas.iter_mut().filter(|id| **id == from).for_each(|id| *id = to);
                counts.shift(partition.topic, from, to);
                has_moved = true;
            }
            None => _ = blocked.insert((from, to)),
        }
    }
    choose_leaders(&mut all);
    changed(current, all)
}

/// Replaces each replica on a `drained` broker with one in the rack that its partition uses least. Brokers that are `alive` come first.
pub(super) fn drain(
    current: &Assignment,
    drained: &[NodeId],
    brokers: &Brokers,
    alive: &[NodeId],
) -> Result<Assignment, Misfit> {
    let mut all = partitions(current);
    let mut counts = Counts::of(&all, usize::MAX);
    for (name, Partition { topic, replicas, .. }) in current.keys().zip(&mut all) {
        while let Some(place) = replicas.iter().position(|id| drained.contains(id)) {
            let from = replicas[place];
            let to = brokers.keys().copied().filter(|id| !replicas.contains(id)).min_by_key(|id| {
                let in_rack = in_rack_of(*id, replicas, from, brokers);
                (!alive.contains(id), in_rack, counts.get(Some(*topic), *id), counts.get(None, *id))
            });
            replicas[place] = to.ok_or_else(|| (name.clone(), replicas.len(), brokers.len()))?;
            counts.shift(*topic, from, replicas[place]);
        }
    }
    current.values().zip(&mut all).for_each(|(before, after)| after.keeps_leader = *before == after.replicas);
    choose_leaders(&mut all);
    Ok(changed(current, all))
}

/// Evens out the preferred leaders of each topic, and then those of all.
fn choose_leaders(all: &mut [Partition]) {
    all.chunk_by_mut(|one, next| one.topic == next.topic).for_each(even_out_leaders);
    even_out_leaders(all);
}

/// Reorders replicas until no broker can pass a leadership on to one that has two fewer.
fn even_out_leaders(all: &mut [Partition]) {
    let mut counts = Counts::of(all, 1);
    loop {
        // For each leader and each of its followers, the partition that is best passed on.
        let mut steps: BTreeMap<NodeId, BTreeMap<NodeId, (i64, usize)>> = BTreeMap::new();
        for (place, partition) in all.iter().enumerate().filter(|(_, it)| !it.keeps_leader) {
            let Some((from, followers)) = partition.replicas.split_first() else { continue };
            for to in followers {
                let step = (counts.excess(Some(partition.topic), *from, *to), place);
                let best = steps.entry(*from).or_default().entry(*to).or_insert(step);
                *best = step.max(*best);
            }
        }
        let mut leaders: Vec<NodeId> = steps.keys().copied().collect();
        leaders.sort_by_key(|id| Reverse(counts.get(None, *id)));
        let Some(chain) = leaders.into_iter().find_map(|from| chain(from, &steps, &counts)) else { return };
        for (place, to) in chain {
            let Partition { topic, replicas, .. } = &mut all[place];
            counts.shift(*topic, replicas[0], to);
            replicas.sort_by_key(|id| *id != to);
        }
    }
}

/// The shortest chain of partitions, each with its new leader, that takes a leadership from `start` to a broker with two fewer.
fn chain(
    start: NodeId,
    steps: &BTreeMap<NodeId, BTreeMap<NodeId, (i64, usize)>>,
    counts: &Counts,
) -> Option<Vec<(usize, NodeId)>> {
    let (mut seen, mut next) = (BTreeSet::from([start]), VecDeque::from([(start, Vec::new())]));
    while let Some((from, chain)) = next.pop_front() {
        if counts.excess(None, start, from) > 1 {
            return Some(chain);
        }
        for (to, (_, place)) in steps.get(&from).into_iter().flatten().filter(|(to, _)| seen.insert(**to)) {
            next.push_back((*to, [&chain[..], &[(*place, *to)]].concat()));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use tribunal_engine::rng::Rng;

    use super::*;

    fn brokers(count: i32, racks: i32) -> Brokers {
        (1..=count).map(|id| (NodeId(id), Some(((id - 1) % racks).to_string()))).collect()
    }

    /// Topics with three replicas, placed in turn as a controller does.
    fn drawn(rng: &mut Rng, brokers: i32) -> Assignment {
        let mut below =
            |limit: i32| i32::try_from(rng.below(limit.unsigned_abs().into())).expect("it is small");
        let mut all = Assignment::new();
        for topic in 0..=below(6) {
            let first = below(brokers);
            for index in 0..6 + below(20) {
                let replicas = (0..3).map(|place| NodeId((first + index + place) % brokers + 1)).collect();
                all.insert(TopicPartition::new(format!("t{topic}").as_str(), index), replicas);
            }
        }
        all
    }

    fn with(before: &Assignment, changes: Assignment) -> Assignment {
        before.clone().into_iter().chain(changes).collect()
    }

    /// How far the counts of the `first` replicas lie apart.
    fn range(all: &Assignment, brokers: &Brokers, first: usize) -> usize {
        let count =
            |id: &NodeId| all.values().filter(|it| it.iter().take(first).any(|one| one == id)).count();
        brokers.keys().map(count).max().unwrap_or(0) - brokers.keys().map(count).min().unwrap_or(0)
    }

    fn racks(replicas: &[NodeId], brokers: &Brokers) -> usize {
        replicas.iter().map(|id| &brokers[id]).collect::<BTreeSet<_>>().len()
    }

    #[test]
    fn an_expansion_is_even_keeps_the_racks_and_copies_only_to_new_brokers() {
        for seed in 0..60 {
            let rng = &mut Rng::from_seed(seed);
            let (old, new, rack_count) = [(3, 4, 1), (4, 7, 1), (3, 6, 3), (6, 9, 3)][(seed % 4) as usize];
            let (before, all) = (drawn(rng, old), brokers(new, rack_count));
            let after = with(&before, spread(&before, &all));
            assert!(range(&after, &all, 3) <= 1 && range(&after, &all, 1) <= 1, "seed {seed}: {after:?}");
            for (name, replicas) in &after {
                assert_eq!(BTreeSet::from_iter(replicas).len(), 3, "seed {seed}");
                assert_eq!(racks(replicas, &all), racks(&before[name], &all), "seed {seed}");
                assert!(replicas.iter().all(|id| id.0 > old || before[name].contains(id)), "seed {seed}");
            }
        }
    }

    #[test]
    fn a_drain_moves_only_the_replicas_of_its_brokers_and_keeps_the_racks() {
        for seed in 0..30 {
            let (before, all) = (drawn(&mut Rng::from_seed(seed), 9), brokers(9, 3));
            let left: Brokers = all.clone().into_iter().filter(|(id, _)| id.0 != 2).collect();
            let alive: Vec<NodeId> = left.keys().copied().collect();
            let changes = drain(&before, &[NodeId(2)], &left, &alive).expect("it fits");
            assert!(changes.keys().all(|name| before[name].contains(&NodeId(2))), "seed {seed}");
            for (name, replicas) in &with(&before, changes) {
                assert!(before[name].iter().all(|id| replicas.contains(id) == (id.0 != 2)), "seed {seed}");
                assert_eq!(racks(replicas, &all), 3, "seed {seed}");
            }
        }
    }
}
