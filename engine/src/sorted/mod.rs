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

use std::cmp::Ordering;
use std::{fmt, mem, slice, vec};

pub(crate) use set::SortedSet;

/// A run with more entries is cut in two.
const RUN_MAX: usize = 64;

/// Entries in order.
type Run<K, V> = Vec<(K, V)>;

/// A map in the order of its keys. Each operation has a short way for a map of one run; the rest is out of its way.
#[derive(Clone)]
pub(crate) struct SortedMap<K, V> {
    /// Empty only if the map is.
    first: Run<K, V>,
    /// In a box, so that a small map is small and quickly dropped.
    others: Option<Box<Others<K, V>>>,
}

/// The runs behind the first.
#[derive(Clone)]
struct Others<K, V> {
    /// One at least, and none of them is empty.
    runs: Vec<Run<K, V>>,
    /// The entries of all runs, with the first.
    length: usize,
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        SortedMap::new()
    }
}

impl<K, V> SortedMap<K, V> {
    pub(crate) const fn new() -> Self {
        SortedMap { first: Vec::new(), others: None }
    }

    pub(crate) fn len(&self) -> usize {
        self.others.as_ref().map_or(self.first.len(), |others| others.length)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    pub(crate) fn clear(&mut self) {
        self.first.clear();
        self.others = None;
    }

    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        self.first.first().map(|(key, value)| (key, value))
    }

    pub(crate) fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() {
            return None;
        }
        Some(if self.others.is_none() { take_out(&mut self.first, 0) } else { self.remove_at(0, 0) })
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
        let others = self.others.as_mut().map_or(&mut [][..], |others| &mut others.runs);
        Walk { run: self.first.iter_mut(), others: others.iter_mut() }.map(|(_, value)| value)
    }

    /// Asks in the order of the keys.
    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        if self.is_empty() {
            return;
        }
        let mut length = 0;
        for number in 0..=self.others().len() {
            let run = self.run_mut(number);
            run.retain_mut(|(key, value)| keep(key, value));
            length += run.len();
        }
        if let Some(others) = &mut self.others {
            others.length = length;
            (0..=others.runs.len()).rev().for_each(|number| self.tidy(number));
        }
    }

    fn others(&self) -> &[Run<K, V>] {
        self.others.as_ref().map_or(&[], |others| &others.runs)
    }

    fn entries(&self) -> Walk<slice::Iter<'_, Run<K, V>>> {
        Walk { run: self.first.iter(), others: self.others().iter() }
    }

    /// Runs are counted from `first`.
    fn run_mut(&mut self, number: usize) -> &mut Run<K, V> {
        match (number.checked_sub(1), &mut self.others) {
            (Some(other), Some(others)) => &mut others.runs[other],
            _ => &mut self.first,
        }
    }

    /// Puts an entry into one of several runs, or into the only one that is full.
    #[cold]
    fn insert_at(&mut self, number: usize, place: usize, entry: (K, V)) -> &mut V {
        const HALF: usize = RUN_MAX / 2;
        let length = self.len() + 1;
        let run = self.run_mut(number);
        run.insert(place, entry);
        let second = (run.len() > RUN_MAX).then(|| {
            let second = run.split_off(HALF);
            run.shrink_to(RUN_MAX);
            second
        });
        let is_in_second = second.is_some() && place >= HALF;
        let others = self.others.get_or_insert_with(|| Box::new(Others { runs: Vec::new(), length }));
        others.length = length;
        if let Some(second) = second {
            others.runs.insert(number, second);
        }
        let (number, place) = if is_in_second { (number + 1, place - HALF) } else { (number, place) };
        &mut self.run_mut(number)[place].1
    }

    /// Takes an entry out of one of several runs.
    #[cold]
    fn remove_at(&mut self, number: usize, place: usize) -> (K, V) {
        let entry = take_out(self.run_mut(number), place);
        self.others.iter_mut().for_each(|others| others.length -= 1);
        self.tidy(number);
        entry
    }

    /// A run has lost entries. Each of thousands might keep its last one for ever, and room for all the others.
    #[cold]
    fn tidy(&mut self, number: usize) {
        let run = self.run_mut(number);
        if !run.is_empty() {
            if run.capacity() > 4 * run.len() {
                run.shrink_to(2 * run.len());
            }
            return;
        }
        let Some(others) = &mut self.others else { return };
        match number.checked_sub(1) {
            None => self.first = others.runs.remove(0),
            Some(other) => drop(others.runs.remove(other)),
        }
        self.others.take_if(|others| others.runs.is_empty());
    }
}

/// Gets a list ready for a push if it often has a single item. By itself a `Vec` makes room for four, and in a slower way.
#[inline]
pub(crate) fn sparingly<T>(items: &mut Vec<T>) -> &mut Vec<T> {
    if items.capacity() == 0 {
        *items = Vec::with_capacity(1);
    }
    items
}

fn take_out<T>(run: &mut Vec<T>, place: usize) -> T {
    // Most often it is the last one, and `remove` would make a call to move nothing.
    if place + 1 == run.len() { run.swap_remove(place) } else { run.remove(place) }
}

/// Where a key is in a run, or belongs. Unlike the search of slices this one stops at a key that is equal: names are dear to compare.
#[inline]
fn search<K: Ord, V>(run: &[(K, V)], key: &K) -> Result<usize, usize> {
    let (mut before, mut rest) = (0_usize, run);
    while let Some((lower, [(middle, _), higher @ ..])) = rest.split_at_checked(rest.len() / 2) {
        let place = before.wrapping_add(lower.len());
        match middle.cmp(key) {
            Ordering::Less => (before, rest) = (place.wrapping_add(1), higher),
            Ordering::Equal => return Ok(place),
            Ordering::Greater => rest = lower,
        }
    }
    Err(before)
}

impl<K: Ord, V> SortedMap<K, V> {
    /// The number of the run where a key is or belongs.
    #[cold]
    #[inline(never)]
    fn number_of(&self, key: &K) -> usize {
        self.others().partition_point(|run| run[0].0 <= *key)
    }

    #[cold]
    #[inline(never)]
    fn one_of_several(&self, key: &K) -> &Run<K, V> {
        self.number_of(key).checked_sub(1).map_or(&self.first, |other| &self.others()[other])
    }

    #[cold]
    #[inline(never)]
    fn one_of_several_mut(&mut self, key: &K) -> &mut Run<K, V> {
        self.run_mut(self.number_of(key))
    }

    #[inline]
    fn run_of(&mut self, key: &K) -> &mut Run<K, V> {
        if self.others.is_none() { &mut self.first } else { self.one_of_several_mut(key) }
    }

    /// Puts an entry at a place in the run of its key.
    #[inline]
    fn put(&mut self, place: usize, entry: (K, V)) -> &mut V {
        if self.others.is_some() || self.first.len() >= RUN_MAX {
            return self.insert_at(self.number_of(&entry.0), place, entry);
        }
        if place == self.first.len() {
            return &mut sparingly(&mut self.first).push_mut(entry).1;
        }
        &mut self.first.insert_mut(place, entry).1
    }

    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        let run = if self.others.is_none() { &self.first } else { self.one_of_several(key) };
        Some(&run.get(search(run, key).ok()?)?.1)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let run = self.run_of(key);
        let place = search(run, key).ok()?;
        Some(&mut run.get_mut(place)?.1)
    }

    /// Returns the value that the key had.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let run = self.run_of(&key);
        match search(run, &key) {
            Ok(place) => Some(mem::replace(&mut run[place].1, value)),
            Err(place) => {
                self.put(place, (key, value));
                None
            }
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let place = search(self.run_of(key), key).ok()?;
        let (_, value) = match self.others {
            None => take_out(&mut self.first, place),
            Some(_) => self.remove_at(self.number_of(key), place),
        };
        Some(value)
    }

    /// The value of a key, which `make` makes if there is none.
    pub(crate) fn get_or_insert_with(&mut self, key: &K, make: impl FnOnce() -> V) -> &mut V
    where
        K: Clone,
    {
        match search(self.run_of(key), key) {
            Ok(place) => &mut self.run_of(key)[place].1,
            Err(place) => self.put(place, (key.clone(), make())),
        }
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
        let others = self.others.map(|others| others.runs).unwrap_or_default();
        Walk { run: self.first.into_iter(), others: others.into_iter() }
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
