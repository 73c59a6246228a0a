//! One file of a disk, with its operations as functions: for code that talks to a disk itself.

use bytes::Bytes;

use super::{Disk, DiskDone, DiskError, DiskOp, FileName};

/// A file. Nothing happens to it before it is used.
#[derive(Clone, Debug)]
pub struct DiskFile<D> {
    disk: D,
    name: FileName,
}

impl<D: Disk> DiskFile<D> {
    pub(super) fn new(disk: D, name: FileName) -> DiskFile<D> {
        DiskFile { disk, name }
    }

    /// How many bytes it has; none if it does not exist.
    ///
    /// # Errors
    /// [`DiskError::Io`] if the device fails.
    pub async fn length(&self) -> Result<u64, DiskError> {
        let files = self.disk.list(&self.name.directory).await?;
        Ok(files.iter().find(|(name, _)| **name == *self.name.name).map_or(0, |(_, length)| *length))
    }

    /// All of it; nothing if it does not exist.
    ///
    /// # Errors
    /// [`DiskError::Io`] if the device fails.
    pub async fn read(&self) -> Result<Bytes, DiskError> {
        match self.length().await? {
            0 => Ok(Bytes::new()),
            length => self.read_at(0, length).await,
        }
    }

    /// Up to `length` bytes from `position`; fewer at its end.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if it does not exist, [`DiskError::Io`] if the device fails.
    pub async fn read_at(&self, position: u64, length: u64) -> Result<Bytes, DiskError> {
        match self.disk.execute(DiskOp::Read { file: self.name.clone(), position, length }).await? {
            DiskDone::Read(bytes) => Ok(bytes),
            DiskDone::InFile(_) | DiskDone::Done => Err(DiskError::Io),
        }
    }

    /// Writes at its end. A crash of the process leaves it there; a power loss may not before it is synced.
    ///
    /// # Errors
    /// [`DiskError::Full`] or [`DiskError::Io`].
    pub async fn append(&self, bytes: impl Into<Bytes>) -> Result<(), DiskError> {
        let parts = vec![bytes.into()];
        self.execute(DiskOp::Append { file: self.name.clone(), parts }).await
    }

    /// Makes what was written durable (fsync).
    ///
    /// # Errors
    /// [`DiskError::Io`] if the device fails: then what was written may be gone. [`DiskError::NotFound`] if there is no file.
    pub async fn sync(&self) -> Result<(), DiskError> {
        self.execute(DiskOp::Sync { file: self.name.clone() }).await
    }

    /// Cuts it to `length` bytes, if it is longer.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if it does not exist, [`DiskError::Io`] if the device fails.
    pub async fn truncate(&self, length: u64) -> Result<(), DiskError> {
        self.execute(DiskOp::Truncate { file: self.name.clone(), length }).await
    }

    /// Gives it another content, durably: whatever happens, it has the old one or all of the new one.
    ///
    /// # Errors
    /// [`DiskError::Full`] or [`DiskError::Io`].
    pub async fn replace(&self, content: impl Into<Bytes>) -> Result<(), DiskError> {
        self.execute(DiskOp::Replace { file: self.name.clone(), content: content.into() }).await
    }

    async fn execute(&self, op: DiskOp) -> Result<(), DiskError> {
        self.disk.execute(op).await.map(drop)
    }
}
