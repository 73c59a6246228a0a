//! A map that finds a key by its hash and lists its keys in their order.
//!
//! It is for state that every request looks up and whose keys seldom change, such as the replicas of a broker. A search in a tree of 600
//! partitions reads a dozen cache lines, and this reads two. Nothing shows the order of the hashes, so they cannot change a run.
//!
//! The seed is fixed. Keys that any client may choose freely belong in a `BTreeMap`.

use std::borrow::Borrow;
use std::collections::{BTreeSet, btree_set};
use std::hash::{BuildHasher, Hash};
use std::ops::{Index, RangeBounds};
use std::{fmt, mem, vec};

use foldhash::fast::FixedState;
use hashbrown::HashTable;

/// A map that is searched by hash, and iterated in the order of its keys.
#[derive(Clone)]
pub struct IndexedMap<K, V> {
    table: HashTable<(K, V)>,
    order: BTreeSet<K>,
}

fn hash(key: &(impl Hash + ?Sized)) -> u64 {
    FixedState::default().hash_one(key)
}

impl<K, V> Default for IndexedMap<K, V> {
    fn default() -> Self {
        IndexedMap::new()
    }
}

impl<K, V> IndexedMap<K, V> {
    /// An empty map.
    #[must_use]
    pub const fn new() -> Self {
        IndexedMap { table: HashTable::new(), order: BTreeSet::new() }
    }

    /// The number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Whether it has no entry.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.table.clear();
        self.order.clear();
    }

    /// The keys in order.
    pub fn keys(&self) -> btree_set::Iter<'_, K> {
        self.order.iter()
    }
}

impl<K: Ord + Hash + Clone, V> IndexedMap<K, V> {
    /// The value of a key.
    pub fn get<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    /// The entry of a key.
    pub fn get_key_value<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        self.table.find(hash(key), |(known, _)| known.borrow() == key).map(|(key, value)| (key, value))
    }

    /// The value of a key, to change it.
    pub fn get_mut<Q: Eq + Hash + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.table.find_mut(hash(key), |(known, _)| known.borrow() == key).map(|(_, value)| value)
    }

    /// Whether it has a key.
    pub fn contains_key<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).is_some()
    }

    /// The value of a key, which `make` makes if there is none.
    pub fn get_or_insert_with<Q>(&mut self, key: &Q, make: impl FnOnce() -> V) -> &mut V
    where
        K: Borrow<Q>,
        Q: Eq + Hash + ToOwned<Owned = K> + ?Sized,
    {
        match self.table.find_entry(hash(key), |(known, _)| known.borrow() == key) {
            Ok(found) => &mut found.into_mut().1,
            Err(absent) => add(absent.into_table(), &mut self.order, key.to_owned(), make()),
        }
    }

    /// The value of a key, which is the default if there was none.
    pub fn get_or_default<Q>(&mut self, key: &Q) -> &mut V
    where
        K: Borrow<Q>,
        Q: Eq + Hash + ToOwned<Owned = K> + ?Sized,
        V: Default,
    {
        self.get_or_insert_with(key, V::default)
    }

    /// Returns the value that the key had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        if let Some(known) = self.get_mut(&key) {
            return Some(mem::replace(known, value));
        }
        add(&mut self.table, &mut self.order, key, value);
        None
    }

    /// Takes the value of a key out.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let ((_, value), _) = self.table.find_entry(hash(key), |(known, _)| known == key).ok()?.remove();
        self.order.remove(key);
        Some(value)
    }

    /// Keeps the entries that `keep` wants. It is asked in the order of the keys.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.order.retain(|key| {
            let Ok(mut entry) = self.table.find_entry(hash(key), |(known, _)| known == key) else {
                return false;
            };
            let stays = keep(key, &mut entry.get_mut().1);
            if !stays {
                entry.remove();
            }
            stays
        });
    }

    /// The entries in order.
    #[must_use]
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { map: self, keys: self.order.iter() }
    }

    /// The keys within these bounds, in order.
    pub fn keys_in(&self, bounds: impl RangeBounds<K>) -> btree_set::Range<'_, K> {
        self.order.range(bounds)
    }

    /// The values in the order of their keys.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// The entries in order, to change them. This sorts them.
    pub fn iter_mut(&mut self) -> vec::IntoIter<(&K, &mut V)> {
        sorted(self.table.iter_mut().map(|(key, value)| (&*key, value)))
    }

    /// The values in the order of their keys, to change them. This sorts them.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }
}

#[cold]
fn add<'a, K: Ord + Hash + Clone, V>(
    table: &'a mut HashTable<(K, V)>,
    order: &mut BTreeSet<K>,
    key: K,
    value: V,
) -> &'a mut V {
    order.insert(key.clone());
    &mut table.insert_unique(hash(&key), (key, value), |(key, _)| hash(key)).into_mut().1
}

fn sorted<K: Ord, V>(entries: impl Iterator<Item = (K, V)>) -> vec::IntoIter<(K, V)> {
    let mut entries: Vec<(K, V)> = entries.collect();
    entries.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    entries.into_iter()
}

/// The entries of an [`IndexedMap`] in order.
pub struct Iter<'a, K, V> {
    map: &'a IndexedMap<K, V>,
    keys: btree_set::Iter<'a, K>,
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Iter { map: self.map, keys: self.keys.clone() }
    }
}

impl<'a, K: Ord + Hash + Clone, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        self.map.get_key_value(self.keys.next()?)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.keys.size_hint()
    }
}

impl<K: Ord + Hash + Clone, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.map.get_key_value(self.keys.next_back()?)
    }
}

impl<'a, K: Ord + Hash + Clone, V> IntoIterator for &'a IndexedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<K: Ord, V> IntoIterator for IndexedMap<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        sorted(self.table.into_iter())
    }
}

/// Of a key that comes twice the last value counts.
impl<K: Ord + Hash + Clone, V> FromIterator<(K, V)> for IndexedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = IndexedMap::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord + Hash + Clone + Borrow<Q>, Q: Eq + Hash + ?Sized, V> Index<&Q> for IndexedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has this key")
    }
}

impl<K: Ord + Hash + Clone, V: PartialEq> PartialEq for IndexedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.table.iter().all(|(key, value)| other.get(key) == Some(value))
    }
}

impl<K: Ord + Hash + Clone, V: Eq> Eq for IndexedMap<K, V> {}

impl<K: Ord + Hash + Clone + fmt::Debug, V: fmt::Debug> fmt::Debug for IndexedMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::IndexedMap;

    proptest! {
        #[test]
        fn it_behaves_like_a_tree(steps in prop::collection::vec((0..6_u8, 0..90_u16, any::<u8>()), 0..400)) {
            let (mut map, mut tree) = (IndexedMap::new(), BTreeMap::new());
            for (what, key, value) in steps {
                match what {
                    0 | 1 => prop_assert_eq!(map.insert(key, value), tree.insert(key, value)),
                    2 => prop_assert_eq!(map.remove(&key), tree.remove(&key)),
                    3 => prop_assert_eq!(map.get_or_insert_with(&key, || value), tree.entry(key).or_insert(value)),
                    4 => prop_assert_eq!(map.get_mut(&key), tree.get_mut(&key)),
                    _ => {
                        let mut asked = Vec::new();
                        map.retain(|known, _| *asked.push_mut(*known) % 30 != key);
                        prop_assert!(asked.iter().eq(tree.keys()));
                        tree.retain(|known, _| known % 30 != key);
                    }
                }
                prop_assert_eq!(map.len(), tree.len());
                prop_assert!(map.iter().eq(&tree) && map.iter().rev().eq(tree.iter().rev()));
                prop_assert!(map.iter_mut().eq(&mut tree));
                prop_assert!(map.keys_in(key..).eq(tree.range(key..).map(|(key, _)| key)));
            }
            prop_assert_eq!(&map, &tree.clone().into_iter().rev().collect());
            prop_assert!(map.into_iter().eq(tree));
        }
    }
}
