//! From a store to its changelog, and back.

use bytes::{Buf as _, Bytes};

use super::layout::{CHECKPOINT, ENTRY, TIME, TIME_IN_CHANGELOG};
use super::{Layout, Store, Stored};
use crate::{Error, RawRecord};

/// Entries that are deleted in one batch when a store is emptied.
const CLEARED_AT_ONCE: usize = 10_000;

/// How far a backend has its changelog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Checkpoint {
    /// The id of the topic. After a reset, it is another one.
    pub(crate) topic: u128,
    /// The next offset to restore.
    pub(crate) offset: i64,
}

fn record(key: Bytes, stored: Option<Stored>, time: i64) -> RawRecord {
    let timestamp = stored.as_ref().map_or(time, |stored| stored.timestamp).max(0);
    RawRecord { key: Some(key), value: stored.map(|stored| stored.value), timestamp, headers: Vec::new() }
}

fn time_record(time: i64) -> RawRecord {
    let stored = Stored { value: Bytes::copy_from_slice(&time.to_be_bytes()), timestamp: time };
    record(Bytes::from_static(TIME_IN_CHANGELOG), Some(stored), time)
}

impl Store {
    /// The changes since the last commit: new values, then the stream time, then deletions. Without a transaction, only a
    /// prefix may be written. In this order, no prefix has forgotten a window that it considers open.
    pub(crate) fn changelog(&self) -> Result<Vec<RawRecord>, Error> {
        let (mut records, mut deletions) = (Vec::new(), Vec::new());
        for (entry, value) in self.changes.iter().filter(|(key, _)| key[0] == ENTRY) {
            let (key, place) = self.layout.parse_entry(entry);
            let change =
                record(self.layout.in_changelog(key, place), value.clone().map(Stored::parse), self.time);
            if value.is_some() {
                records.push(change);
            } else if self.backend.get(entry).map_err(|error| self.error(error))?.is_some() {
                deletions.push(change);
            }
        }
        records.extend((self.time != self.committed_time).then(|| time_record(self.time)));
        records.append(&mut deletions);
        Ok(records)
    }

    /// The whole state, as a compacted changelog would have it.
    pub(crate) fn contents(&self) -> Result<Vec<RawRecord>, Error> {
        let entries = self.entries()?.into_iter();
        let entries = entries
            .map(|entry| record(self.layout.in_changelog(entry.key, entry.place), Some(entry.stored), 0));
        Ok(entries.chain((self.time >= 0).then(|| time_record(self.time))).collect())
    }

    /// Takes a record of the changelog, as a change that is not committed yet.
    pub(crate) fn restore(&mut self, record: &RawRecord) -> Result<(), Error> {
        let key = record.key.as_deref();
        let time = record.value.as_deref().and_then(|value| value.try_into().ok()).map(i64::from_be_bytes);
        match (key.and_then(|key| self.layout.parse_changelog(key)), time) {
            (Some((key, place)), _) => self.put(key, place, record.value.as_deref(), record.timestamp),
            (None, Some(time)) if self.layout != Layout::KeyValue && key == Some(TIME_IN_CHANGELOG) => {
                _ = self.observe(time);
            }
            _ => {
                return Err(self.error(
                    "its changelog has a record of another kind of store. If the topology has changed, rename the store or \
                     reset the application",
                ));
            }
        }
        Ok(())
    }

    /// Moves the changes into the backend. `checkpoint` is where the changelog has them, if anything was written there.
    pub(crate) fn commit(&mut self, checkpoint: Option<Checkpoint>) -> Result<(), Error> {
        let mut batch = std::mem::take(&mut self.changes);
        if self.time != self.committed_time {
            batch.insert(Bytes::from_static(TIME), Some(Bytes::copy_from_slice(&self.time.to_be_bytes())));
        }
        if let Some(Checkpoint { topic, offset }) = checkpoint {
            batch.insert(
                Bytes::from_static(CHECKPOINT),
                Some([&topic.to_be_bytes()[..], &offset.to_be_bytes()].concat().into()),
            );
        }
        self.committed_time = self.time;
        if batch.is_empty() { Ok(()) } else { self.backend.apply(batch).map_err(|error| self.error(error)) }
    }

    pub(crate) fn checkpoint(&self) -> Result<Option<Checkpoint>, Error> {
        let stored = self.backend.get(CHECKPOINT).map_err(|error| self.error(error))?;
        Ok(stored.map(|mut bytes| Checkpoint { topic: bytes.get_u128(), offset: bytes.get_i64() }))
    }

    /// Empties the backend. The checkpoint goes first, so a store that is left half empty is emptied again.
    pub(crate) fn clear(&mut self) -> Result<(), Error> {
        (self.time, self.committed_time) = (-1, -1);
        self.changes.clear();
        loop {
            let entries =
                self.backend.range(&[], &[u8::MAX], CLEARED_AT_ONCE).map_err(|error| self.error(error))?;
            if entries.is_empty() {
                return Ok(());
            }
            let deletions = entries.into_iter().map(|(key, _)| (key, None)).collect();
            self.backend.apply(deletions).map_err(|error| self.error(error))?;
        }
    }
}
