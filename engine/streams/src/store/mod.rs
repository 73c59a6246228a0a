//! A state store: the committed state in a [`Backend`], and the changes since the last commit on top of it.
//!
//! The changes are also what goes into the changelog, so a key is written there once for each commit. They reach the backend
//! only after the commit, together with the changelog's offset. So an abort or a crash never leaves the backend ahead of its
//! changelog, and it never has to be wiped.

mod backend;
mod changelog;
#[cfg(feature = "persistent")]
mod file;
mod layout;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::{Bound, RangeInclusive};

use bytes::{Buf as _, Bytes};

pub use backend::{Backend, Batch, MemoryBackend};
pub(crate) use changelog::Checkpoint;
#[cfg(feature = "persistent")]
pub use file::FileBackend;
use layout::{BY_TIME, ENTRY, TIME, by_time, parse_by_time};
pub(crate) use layout::{Layout, Place};

use crate::{Error, Field};

/// A value and its timestamp.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Stored {
    pub(crate) value: Bytes,
    pub(crate) timestamp: i64,
}

impl Stored {
    fn parse(mut value: Bytes) -> Stored {
        Stored { timestamp: value.get_i64(), value }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Entry {
    pub(crate) key: Bytes,
    pub(crate) place: Place,
    pub(crate) stored: Stored,
}

pub(crate) struct Store {
    pub(crate) name: String,
    layout: Layout,
    backend: Box<dyn Backend>,
    changes: Batch,
    /// The highest timestamp that its operator has seen, or -1. Unlike in Kafka Streams, it is part of the state.
    time: i64,
    committed_time: i64,
    /// No entry has an earlier time.
    earliest: i64,
}

impl Store {
    pub(crate) fn in_memory(name: &str, layout: Layout) -> Store {
        let backend = Box::new(MemoryBackend::default());
        Store {
            name: name.to_owned(),
            layout,
            backend,
            changes: Batch::new(),
            time: -1,
            committed_time: -1,
            earliest: 0,
        }
    }

    /// Goes on with the state in this backend, and returns the former one without the uncommitted changes.
    pub(crate) fn replace_backend(&mut self, backend: Box<dyn Backend>) -> Result<Box<dyn Backend>, Error> {
        let time =
            backend.get(TIME).map_err(|error| self.error(error))?.map_or(-1, |mut time| time.get_i64());
        (self.time, self.committed_time, self.earliest) = (time, time, 0);
        self.changes.clear();
        Ok(std::mem::replace(&mut self.backend, backend))
    }

    pub(crate) fn error(&self, problem: impl Display) -> Error {
        Error::Store { store: self.name.clone(), problem: problem.to_string() }
    }

    /// A key or a value of this store.
    pub(crate) fn decode<T: Field>(&self, bytes: Bytes) -> Result<T, Error> {
        let problem = match T::read(Some(bytes)) {
            Ok(Some(value)) => return Ok(value),
            Ok(None) => "it is null".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(self.error(format!("cannot read an entry: {problem}. If its type has changed, rename the store or reset the application")))
    }

    pub(crate) fn time(&self) -> i64 {
        self.time
    }

    /// Takes a timestamp into the stream time, and returns that.
    pub(crate) fn observe(&mut self, timestamp: i64) -> i64 {
        self.time = self.time.max(timestamp);
        self.time
    }

    /// Only for an injected bug.
    pub(crate) fn forget_time(&mut self) {
        (self.time, self.committed_time) = (-1, -1);
    }

    /// How many keys have changed since the last commit.
    pub(crate) fn uncommitted(&self) -> usize {
        self.changes.len() + usize::from(self.time != self.committed_time)
    }

    pub(crate) fn get(&self, key: &[u8], place: Place) -> Result<Option<Stored>, Error> {
        Ok(self.lookup(&self.layout.entry(key, place))?.map(Stored::parse))
    }

    /// The same as a value of its type, with its timestamp.
    pub(crate) fn value<T: Field>(&self, key: &[u8], place: Place) -> Result<Option<(T, i64)>, Error> {
        self.get(key, place)?.map(|stored| Ok((self.decode(stored.value)?, stored.timestamp))).transpose()
    }

    /// `None` deletes.
    pub(crate) fn put(&mut self, key: &[u8], place: Place, value: Option<&[u8]>, timestamp: i64) {
        let value = value.map(|value| Bytes::from([&timestamp.to_be_bytes(), value].concat()));
        let exists = value.is_some();
        let before = self.changes.insert(self.layout.entry(key, place).into(), value);
        if self.layout != Layout::KeyValue && before.map(|before| before.is_some()) != Some(exists) {
            self.changes.insert(by_time(key, place).into(), exists.then(Bytes::new));
            self.earliest = self.earliest.min(place.time);
        }
    }

    /// The entries of a key in these times, by time.
    pub(crate) fn fetch(&self, key: &[u8], times: RangeInclusive<i64>) -> Result<Vec<Entry>, Error> {
        let (from, to) = ((*times.start()).max(0), *times.end());
        if from > to {
            return Ok(Vec::new());
        }
        // As bytes, -1 follows every tail.
        self.entries_in(
            &self.layout.entry(key, Place::at(from)),
            &self.layout.entry(key, Place { time: to, tail: -1 }),
        )
    }

    /// All entries, by key.
    pub(crate) fn entries(&self) -> Result<Vec<Entry>, Error> {
        self.entries_in(&[ENTRY], &[ENTRY + 1])
    }

    /// Removes the entries up to and including a time, and returns them by time and key.
    pub(crate) fn expire(&mut self, until: i64) -> Result<Vec<Entry>, Error> {
        if until < self.earliest {
            return Ok(Vec::new());
        }
        let bound = |time: u64| [&[BY_TIME][..], &time.to_be_bytes()].concat();
        let (from, to) = (bound(self.earliest.cast_unsigned()), bound(until.cast_unsigned() + 1));
        let mut expired = Vec::new();
        for indexed in self.scan(&from, &to)?.keys() {
            let (key, place) = parse_by_time(indexed);
            let Some(stored) = self.get(&key, place)? else { continue };
            self.put(&key, place, None, 0);
            expired.push(Entry { key, place, stored });
        }
        // Deleted entries can only make this too early.
        let committed = self.backend.range(&to, &[BY_TIME + 1], 1).map_err(|error| self.error(error))?;
        let changed = self.changes.range::<[u8], _>((Bound::Included(&to[..]), Bound::Unbounded)).next();
        let next = committed.iter().map(|(key, _)| key).chain(changed.map(|(key, _)| key));
        self.earliest = next.map(|key| parse_by_time(key).1.time).min().unwrap_or(i64::MAX);
        Ok(expired)
    }

    fn lookup(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        match self.changes.get(key) {
            Some(changed) => Ok(changed.clone()),
            None => self.backend.get(key).map_err(|error| self.error(error)),
        }
    }

    fn scan(&self, from: &[u8], to: &[u8]) -> Result<BTreeMap<Bytes, Bytes>, Error> {
        let committed = self.backend.range(from, to, usize::MAX).map_err(|error| self.error(error))?;
        let mut all: BTreeMap<Bytes, Bytes> = committed.into_iter().collect();
        for (key, value) in self.changes.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to))) {
            match value {
                Some(value) => all.insert(key.clone(), value.clone()),
                None => all.remove(key),
            };
        }
        Ok(all)
    }

    fn entries_in(&self, from: &[u8], to: &[u8]) -> Result<Vec<Entry>, Error> {
        let entry = |(key, value)| {
            let (key, place) = self.layout.parse_entry(&key);
            Entry { key, place, stored: Stored::parse(value) }
        };
        Ok(self.scan(from, to)?.into_iter().map(entry).collect())
    }
}
