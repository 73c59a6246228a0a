//! Which partition a record goes to.
//!
//! With a key: Kafka's murmur2, so that a key lands where Kafka's own producer puts it. Without: one partition for
//! `batch.size` bytes, rather one whose queue is short (KIP-794), or one after the other (`RoundRobinPartitioner`).

use std::collections::BTreeMap;

use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::rng::Rng;

/// Kafka's `Utils.murmur2`.
pub(super) fn murmur2(bytes: &[u8]) -> u32 {
    const MIX: u32 = 0x5bd1_e995;
    const SHIFT: u32 = 24;
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    let mut hash = 0x9747_b28c ^ length;
    let (words, rest) = bytes.as_chunks::<4>();
    for word in words {
        let mut mixed = u32::from_le_bytes(*word).wrapping_mul(MIX);
        mixed ^= mixed >> SHIFT;
        hash = hash.wrapping_mul(MIX) ^ mixed.wrapping_mul(MIX);
    }
    if !rest.is_empty() {
        for (place, byte) in rest.iter().enumerate() {
            hash ^= u32::from(*byte) << (8 * place);
        }
        hash = hash.wrapping_mul(MIX);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(MIX);
    hash ^ (hash >> 15)
}

/// The partition of a key with this [`murmur2`] among `count` partitions (`BuiltInPartitioner.partitionForKey`).
pub(super) fn partition_for_hash(hash: u32, count: usize) -> PartitionIndex {
    index(u64::from(hash & 0x7fff_ffff) % (count.max(1) as u64))
}

fn index(number: u64) -> PartitionIndex {
    PartitionIndex(i32::try_from(number).unwrap_or(i32::MAX))
}

/// Where records without a key go now.
struct Current {
    partition: PartitionIndex,
    /// Bytes that went there.
    bytes: usize,
}

/// Where the next record without a key goes, by topic (Kafka's `BuiltInPartitioner`, KIP-794).
pub(super) struct Sticky {
    rng: Rng,
    current: BTreeMap<TopicName, Current>,
}

impl Sticky {
    pub(super) fn new(rng: Rng) -> Self {
        Sticky { rng, current: BTreeMap::new() }
    }

    /// The partition of `topic` records stick to now, if there is one among `count`. There is none once `batch.size` bytes have gone
    /// there and all are sent.
    pub(super) fn current(
        &mut self,
        topic: &TopicName,
        count: usize,
        batch_size: usize,
        is_sent: impl FnOnce(PartitionIndex) -> bool,
    ) -> Option<PartitionIndex> {
        let Current { partition, bytes } = *self.current.get(topic)?;
        if !usize::try_from(partition.0).is_ok_and(|it| it < count) {
            return None;
        }
        if bytes >= batch_size && is_sent(partition) || bytes >= batch_size.saturating_mul(2) {
            self.current.remove(topic);
            return None;
        }
        Some(partition)
    }

    /// Moves on to a partition, maybe the same again: any of those `available`, of all `count` if none is. With how many
    /// batches wait for each of those available, a short queue is chosen more often.
    pub(super) fn choose(
        &mut self,
        topic: &TopicName,
        available: &[PartitionIndex],
        count: usize,
        waiting: Option<&[usize]>,
    ) -> PartitionIndex {
        let longest = waiting.into_iter().flatten().max().copied().unwrap_or(0);
        let weight = |place: usize| {
            let queue = waiting.and_then(|waiting| waiting.get(place)).copied().unwrap_or(longest);
            (longest + 1 - queue) as u64
        };
        let mut drawn = self.rng.below((0..available.len()).map(weight).sum::<u64>().max(1));
        let partition = if available.is_empty() {
            index(self.rng.below(count as u64))
        } else {
            let place = (0..available.len()).find(|place| {
                let found = drawn < weight(*place);
                drawn = drawn.saturating_sub(weight(*place));
                found
            });
            available[place.unwrap_or(0)]
        };
        self.current.insert(topic.clone(), Current { partition, bytes: 0 });
        partition
    }

    /// A record took so many bytes in a partition. After `batch.size` bytes another is chosen, as soon as that leaves no batch
    /// half full behind; after twice as many in any case.
    pub(super) fn took(
        &mut self,
        partition: &TopicPartition,
        bytes: usize,
        batch_size: usize,
        last_is_full: bool,
    ) {
        let Some(current) = self.current.get_mut(&partition.topic) else { return };
        if current.partition != partition.partition {
            return;
        }
        current.bytes += bytes;
        if current.bytes >= batch_size && last_is_full || current.bytes >= batch_size.saturating_mul(2) {
            self.current.remove(&partition.topic);
        }
    }
}

/// A counter for each topic.
#[derive(Default)]
pub(super) struct RoundRobin {
    next: BTreeMap<TopicName, usize>,
}

impl RoundRobin {
    /// The next of those `available`, of all `count` if none is.
    pub(super) fn next(
        &mut self,
        topic: &TopicName,
        available: &[PartitionIndex],
        count: usize,
    ) -> PartitionIndex {
        if !self.next.contains_key(topic) {
            self.next.insert(topic.clone(), 0);
        }
        let next = self.next.get_mut(topic).expect("inserted above");
        let turn = *next;
        *next = next.wrapping_add(1);
        match available.len() {
            0 => index((turn % count.max(1)) as u64),
            length => available[turn % length],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn murmur2_agrees_with_kafkas_own_vectors() {
        // `UtilsTest.testMurmur2`.
        for (text, hash) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            ("abc", 479_470_107),
        ] {
            assert_eq!(murmur2(text.as_bytes()).cast_signed(), hash, "{text}");
        }
    }

    #[test]
    fn a_key_goes_to_its_hash_without_sign_modulo_the_partitions() {
        // 0x7fffffff & -973932308 = 1173551340.
        assert_eq!(partition_for_hash(murmur2(b"21"), 7), PartitionIndex(1_173_551_340 % 7));
    }

    #[test]
    fn records_stick_to_a_partition_for_a_batch_and_longer_if_one_would_stay_half_full() {
        let partition = TopicPartition::new("orders", 2);
        let mut sticky = Sticky::new(Rng::from_seed(1));
        let available = [partition.partition];
        let stays = |sticky: &mut Sticky| sticky.current(&partition.topic, 3, 100, |_| false).is_some();
        sticky.choose(&partition.topic, &available, 3, None);
        sticky.took(&partition, 90, 100, false);
        assert!(stays(&mut sticky));
        sticky.took(&partition, 20, 100, false);
        assert!(stays(&mut sticky), "a batch is half full");
        sticky.took(&partition, 1, 100, true);
        assert!(!stays(&mut sticky));
        sticky.choose(&partition.topic, &available, 3, None);
        sticky.took(&partition, 200, 100, false);
        assert!(!stays(&mut sticky));
    }

    #[test]
    fn a_short_queue_is_chosen_more_often() {
        let topic = TopicName::new("orders");
        let mut sticky = Sticky::new(Rng::from_seed(1));
        let available = [PartitionIndex(0), PartitionIndex(2)];
        let mut chosen = [0, 0];
        for _ in 0..1000 {
            let partition = sticky.choose(&topic, &available, 3, Some(&[3, 0]));
            chosen[usize::from(partition == available[1])] += 1;
        }
        // One in five: the weights are 1 and 4.
        assert!((150..250).contains(&chosen[0]), "{chosen:?}");
    }

    #[test]
    fn round_robin_visits_every_available_partition_in_turn() {
        let topic = TopicName::new("orders");
        let mut round_robin = RoundRobin::default();
        let available = [PartitionIndex(0), PartitionIndex(2)];
        let turns: Vec<i32> = (0..4).map(|_| round_robin.next(&topic, &available, 3).0).collect();
        assert_eq!(turns, [0, 2, 0, 2]);
    }
}
