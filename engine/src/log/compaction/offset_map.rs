//! Which offset each key was written at last (Kafka's `SkimpyOffsetMap`).
//!
//! Kafka's map holds a hash of each key, this one the key. Both are bounded: what does not fit is compacted in another
//! go. Keys lie in a few buffers: millions of allocations would take twice the memory, and stop the broker when they are freed.
//! One table for all would stop it, too, each time it doubles. So the map has parts of different sizes, which double at different times.

use std::hash::{DefaultHasher, Hash, Hasher};

use hashbrown::HashTable;

use crate::offset::Offset;

/// What an entry counts besides its key: that of Kafka's map without the hash's collisions.
const ENTRY_BYTES: usize = 24;

/// The latest offset of each key. Nothing goes through it in order, so no result depends on a hash.
#[derive(Clone, Debug)]
pub(super) struct OffsetMap {
    /// Differs between compactions, so that nobody can prepare keys that collide.
    salt: i64,
    parts: Vec<Part>,
    bytes: usize,
}

#[derive(Clone, Default, Debug)]
struct Part {
    keys: Vec<u8>,
    entries: HashTable<Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    /// Kept, so that the table grows without reading a key.
    hash: u32,
    length: u32,
    start: usize,
    latest: Offset,
}

impl Entry {
    fn has(&self, key: &[u8], keys: &[u8]) -> bool {
        keys.get(self.start..self.start + self.length as usize) == Some(key)
    }
}

/// The table takes the place from the low bits and a tag from the high ones.
fn spread(hash: u32) -> u64 {
    u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// One of 256 parts. Each gets a few more hashes than the one before.
fn part_of(hash: u32) -> usize {
    (hash >> 16).isqrt() as usize
}

impl OffsetMap {
    /// An empty one.
    pub(super) fn with_salt(salt: i64) -> OffsetMap {
        OffsetMap { salt, parts: vec![Part::default(); part_of(u32::MAX) + 1], bytes: 0 }
    }

    /// A record of `key` lies at `offset`, behind all that were put before.
    pub(super) fn put(&mut self, key: &[u8], offset: Offset) {
        let hash = self.hash(key);
        let Part { keys, entries } = self.parts.get_mut(part_of(hash)).expect("a part for every hash");
        if let Some(entry) = entries.find_mut(spread(hash), |entry| entry.has(key, keys)) {
            entry.latest = offset;
            return;
        }
        let length = u32::try_from(key.len()).expect("a batch has less than 2 GiB");
        let entry = Entry { hash, length, start: keys.len(), latest: offset };
        entries.insert_unique(spread(hash), entry, |entry| spread(entry.hash));
        keys.extend_from_slice(key);
        self.bytes += key.len() + ENTRY_BYTES;
    }

    /// Where `key` was written last; none if it was not put.
    pub(super) fn latest(&self, key: &[u8]) -> Option<Offset> {
        let hash = self.hash(key);
        let Part { keys, entries } = self.parts.get(part_of(hash))?;
        entries.find(spread(hash), |entry| entry.has(key, keys)).map(|entry| entry.latest)
    }

    #[expect(clippy::cast_possible_truncation, reason = "any 32 bits of a hash will do")]
    fn hash(&self, key: &[u8]) -> u32 {
        let mut hasher = DefaultHasher::new();
        (self.salt, key).hash(&mut hasher);
        hasher.finish() as u32
    }

    /// How much memory it takes, about.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_offset_of_a_key_counts_and_a_key_takes_its_memory_once() {
        let mut map = OffsetMap::with_salt(0);
        for (key, offset) in [("a", 1), ("b", 2), ("a", 3)] {
            map.put(key.as_bytes(), Offset(offset));
        }
        assert_eq!(
            (map.latest(b"a"), map.latest(b"b"), map.latest(b"c")),
            (Some(Offset(3)), Some(Offset(2)), None)
        );
        assert_eq!(map.bytes(), 2 * (1 + ENTRY_BYTES));
    }

    #[test]
    fn it_grows_a_little_at_a_time() {
        let room = |map: &OffsetMap| map.parts.iter().map(|part| part.entries.capacity()).sum::<usize>();
        let mut map = OffsetMap::with_salt(7);
        for thousand in 0..250_i64 {
            let before = room(&map);
            (0..1_000).for_each(|key| map.put(&(thousand * 1_000 + key).to_be_bytes(), Offset(key)));
            assert!(room(&map) - before < 10_000, "after {thousand} thousand");
        }
    }

    #[test]
    fn it_answers_as_a_sorted_map_does_while_it_grows() {
        let mut rng = crate::rng::Rng::from_seed(1);
        let (mut map, mut model) = (OffsetMap::with_salt(7), std::collections::BTreeMap::new());
        for offset in (0..20_000).map(Offset) {
            // Short keys of few letters: one is often the beginning of another, or empty.
            let key: Vec<u8> = (0..rng.below(14)).map(|_| u8::from(rng.below(2) == 0)).collect();
            assert_eq!(map.latest(&key), model.get(&key).copied());
            map.put(&key, offset);
            model.insert(key, offset);
        }
    }
}
