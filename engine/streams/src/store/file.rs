//! State in a file, with redb.

use std::io;
use std::path::Path;

use bytes::Bytes;
use redb::{Database, Durability, ReadOnlyTable, ReadableDatabase as _, TableDefinition};

use super::{Backend, Batch};

const TABLE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("state");
/// Only one in so many batches is synced. The others are lost in a crash, and restored from the changelog.
const SYNCED_EVERY: u64 = 100;
/// A task has one file for each store.
const CACHE_BYTES: usize = 32 << 20;

/// State that outlives the process, so that only the end of the changelog has to be restored.
pub struct FileBackend {
    /// The state after the last batch. It is dropped first.
    table: ReadOnlyTable<&'static [u8], &'static [u8]>,
    database: Database,
    batches: u64,
}

impl FileBackend {
    /// Opens or creates the file, and its directory.
    ///
    /// # Errors
    /// It cannot be opened, or another process has it open.
    pub fn open(path: &Path) -> io::Result<FileBackend> {
        path.parent().map(std::fs::create_dir_all).transpose()?;
        let open = || -> Result<FileBackend, redb::Error> {
            let database = Database::builder().set_cache_size(CACHE_BYTES).create(path)?;
            let table = write(&database, Batch::new(), Durability::Immediate)?;
            Ok(FileBackend { table, database, batches: 0 })
        };
        open().map_err(|error| io::Error::other(format!("{}: {error}", path.display())))
    }
}

fn write(
    database: &Database,
    batch: Batch,
    durability: Durability,
) -> Result<ReadOnlyTable<&'static [u8], &'static [u8]>, redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_durability(durability)?;
    let mut table = transaction.open_table(TABLE)?;
    for (key, value) in batch {
        match value {
            Some(value) => table.insert(&key[..], &value[..])?,
            None => table.remove(&key[..])?,
        };
    }
    drop(table);
    transaction.commit()?;
    Ok(database.begin_read()?.open_table(TABLE)?)
}

impl Backend for FileBackend {
    fn get(&self, key: &[u8]) -> io::Result<Option<Bytes>> {
        let found = redb::ReadableTable::get(&self.table, key).map_err(io::Error::other)?;
        Ok(found.map(|value| Bytes::copy_from_slice(value.value())))
    }

    fn range(&self, from: &[u8], to: &[u8], most: usize) -> io::Result<Vec<(Bytes, Bytes)>> {
        let entries = redb::ReadableTable::range(&self.table, from..to).map_err(io::Error::other)?.take(most);
        let copied = entries.map(|entry| {
            let (key, value) = entry.map_err(io::Error::other)?;
            Ok((Bytes::copy_from_slice(key.value()), Bytes::copy_from_slice(value.value())))
        });
        copied.collect()
    }

    fn apply(&mut self, batch: Batch) -> io::Result<()> {
        self.batches += 1;
        let durability =
            if self.batches.is_multiple_of(SYNCED_EVERY) { Durability::Immediate } else { Durability::None };
        self.table = write(&self.database, batch, durability).map_err(io::Error::other)?;
        Ok(())
    }
}
