//! Where the committed state of a store is kept.

use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;

use bytes::Bytes;

/// Changes by key; `None` deletes.
pub type Batch = BTreeMap<Bytes, Option<Bytes>>;

/// A sorted map of bytes. It may lose its latest batches in a crash, because the changelog has them, but never a part of one.
pub trait Backend {
    /// The value of a key.
    fn get(&self, key: &[u8]) -> io::Result<Option<Bytes>>;
    /// The first `most` entries from `from` to before `to`, in the order of their keys. `from` is less than `to`.
    fn range(&self, from: &[u8], to: &[u8], most: usize) -> io::Result<Vec<(Bytes, Bytes)>>;
    /// Makes all of these changes, or none.
    fn apply(&mut self, batch: Batch) -> io::Result<()>;
}

/// State in memory, which is restored from the changelog after every restart.
#[derive(Debug, Default)]
pub struct MemoryBackend(BTreeMap<Bytes, Bytes>);

impl Backend for MemoryBackend {
    fn get(&self, key: &[u8]) -> io::Result<Option<Bytes>> {
        Ok(self.0.get(key).cloned())
    }

    fn range(&self, from: &[u8], to: &[u8], most: usize) -> io::Result<Vec<(Bytes, Bytes)>> {
        let entries = self.0.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to)));
        Ok(entries.take(most).map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    fn apply(&mut self, batch: Batch) -> io::Result<()> {
        for (key, value) in batch {
            match value {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
        Ok(())
    }
}
