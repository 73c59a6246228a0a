//! A map and a set in the order of their keys, for what changes with every request.
//!
//! Most such collections hold a few entries. A `BTreeMap` runs through kilobytes of code to put one in and take it out, other
//! code for each type of entry, and a simulation spent a fifth of its time fetching that code. These keep a sorted `Vec`. One that
//! grows is cut into several, so that ten thousand entries cost no more to change than a hundred: the crates that keep a single `Vec`
//! move all entries at each change. With a million entries it is the list of these runs that is long: what a client can fill
//! without a limit belongs into a `BTreeMap`.

mod set;
#[cfg(test)]
mod tests;

use std::{fmt, mem, slice, vec};

pub(crate) use set::SortedSet;

/// A run with more entries is cut in two.
const RUN_MAX: usize = 64;

/// Entries in order.
type Run<K, V> = Vec<(K, V)>;

/// A map in the order of its keys.
#[derive(Clone)]
pub(crate) struct SortedMap<K, V> {
    /// Empty only if the map is.
    first: Run<K, V>,
    /// None of them is empty.
    others: Vec<Run<K, V>>,
    length: usize,
}

/// Where a key is or belongs: the run, counted from `first`, and the place in it.
type Spot = (usize, usize);

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        SortedMap::new()
    }
}

impl<K, V> SortedMap<K, V> {
    pub(crate) const fn new() -> Self {
        SortedMap { first: Vec::new(), others: Vec::new(), length: 0 }
    }

    pub(crate) fn len(&self) -> usize {
        self.length
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.length == 0
    }

    pub(crate) fn clear(&mut self) {
        self.first.clear();
        self.others.clear();
        self.length = 0;
    }

    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        self.first.first().map(|(key, value)| (key, value))
    }

    pub(crate) fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.is_empty()).then(|| self.remove_at((0, 0)))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.entries().map(|(key, value)| (key, value))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.entries().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.entries().map(|(_, value)| value)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        Walk { run: self.first.iter_mut(), others: self.others.iter_mut() }.map(|(_, value)| value)
    }

    /// Asks in the order of the keys.
    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.length = 0;
        for number in 0..=self.others.len() {
            let run = self.run_mut(number);
            run.retain_mut(|(key, value)| keep(key, value));
            self.length += run.len();
        }
        for number in (0..=self.others.len()).rev() {
            if !self.others.is_empty() {
                self.tidy(number);
            }
        }
    }

    fn entries(&self) -> Walk<slice::Iter<'_, Run<K, V>>> {
        Walk { run: self.first.iter(), others: self.others.iter() }
    }

    fn run(&self, number: usize) -> &Run<K, V> {
        number.checked_sub(1).map_or(&self.first, |other| &self.others[other])
    }

    fn run_mut(&mut self, number: usize) -> &mut Run<K, V> {
        match number.checked_sub(1) {
            None => &mut self.first,
            Some(other) => &mut self.others[other],
        }
    }

    fn value_at(&mut self, (run, place): Spot) -> &mut V {
        &mut self.run_mut(run)[place].1
    }

    /// Returns where the entry is then.
    fn insert_at(&mut self, (number, place): Spot, key: K, value: V) -> Spot {
        self.length += 1;
        let run = self.run_mut(number);
        if run.capacity() == 0 {
            // Often the only one, and a `Vec` by itself makes room for four.
            *run = vec![(key, value)];
            return (number, place);
        }
        run.insert(place, (key, value));
        if run.len() > RUN_MAX { self.cut((number, place)) } else { (number, place) }
    }

    /// Cuts the run of an entry in two. Returns where the entry is then.
    #[cold]
    fn cut(&mut self, (number, place): Spot) -> Spot {
        const HALF: usize = RUN_MAX / 2;
        let run = self.run_mut(number);
        let second = run.split_off(HALF);
        run.shrink_to(RUN_MAX);
        self.others.insert(number, second);
        if place < HALF { (number, place) } else { (number + 1, place - HALF) }
    }

    fn remove_at(&mut self, (number, place): Spot) -> (K, V) {
        self.length -= 1;
        let run = self.run_mut(number);
        // Most often it is the last one, and `remove` would make a call to move nothing.
        let entry = if place + 1 == run.len() { run.swap_remove(place) } else { run.remove(place) };
        if !self.others.is_empty() {
            self.tidy(number);
        }
        entry
    }

    /// One of several runs has lost entries. Each of thousands might keep its last one for ever, and room for all the others.
    #[cold]
    fn tidy(&mut self, number: usize) {
        let run = self.run_mut(number);
        if !run.is_empty() {
            if run.capacity() > 4 * run.len() {
                run.shrink_to(2 * run.len());
            }
            return;
        }
        match number.checked_sub(1) {
            None => self.first = self.others.remove(0),
            Some(other) => drop(self.others.remove(other)),
        }
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    fn find(&self, key: &K) -> Result<Spot, Spot> {
        let number = if self.others.is_empty() { 0 } else { self.run_of(key) };
        let run = self.run(number);
        // Unlike the search of slices this one stops at a key that is equal: names are dear to compare.
        let (mut low, mut high) = (0, run.len());
        while low < high {
            let middle = low.midpoint(high);
            match run[middle].0.cmp(key) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Ok((number, middle)),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Err((number, low))
    }

    #[inline(never)]
    fn run_of(&self, key: &K) -> usize {
        self.others.partition_point(|run| run[0].0 <= *key)
    }

    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.find(key).is_ok()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.find(key).ok().map(|(run, place)| &self.run(run)[place].1)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.find(key).ok().map(|spot| self.value_at(spot))
    }

    /// Returns the value that the key had.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(spot) => Some(mem::replace(self.value_at(spot), value)),
            Err(spot) => {
                self.insert_at(spot, key, value);
                None
            }
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.find(key).ok().map(|spot| self.remove_at(spot).1)
    }

    /// The value of a key, which `make` makes if there is none.
    pub(crate) fn get_or_insert_with(&mut self, key: &K, make: impl FnOnce() -> V) -> &mut V
    where
        K: Clone,
    {
        let spot = self.find(key).unwrap_or_else(|spot| self.insert_at(spot, key.clone(), make()));
        self.value_at(spot)
    }

    pub(crate) fn get_or_default(&mut self, key: &K) -> &mut V
    where
        K: Clone,
        V: Default,
    {
        self.get_or_insert_with(key, V::default)
    }
}

/// Goes through one run after the other.
pub(crate) struct Walk<Runs: Iterator<Item: IntoIterator>> {
    run: <Runs::Item as IntoIterator>::IntoIter,
    others: Runs,
}

impl<Runs: Iterator<Item: IntoIterator>> Iterator for Walk<Runs> {
    type Item = <Runs::Item as IntoIterator>::Item;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(entry) = self.run.next() {
                return Some(entry);
            }
            self.run = self.others.next()?.into_iter();
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.run.size_hint().0, None)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = Walk<vec::IntoIter<Run<K, V>>>;

    fn into_iter(self) -> Self::IntoIter {
        Walk { run: self.first.into_iter(), others: self.others.into_iter() }
    }
}

/// Of a key that comes twice the last value counts.
impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = SortedMap::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self.iter()).finish()
    }
}
