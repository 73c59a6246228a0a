//! Deletes files and directories on other threads.
//!
//! To free a gigabyte takes the system some tenths of a second, and even for a small file it may wait for the device. A topic has
//! thousands of them, and writes to other topics must go on meanwhile.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use super::calls::files;
use super::{FileDisk, elsewhere, sync_directory};
use crate::storage::FileName;

/// Threads that remove directories. They are not those that sync, so no flush queues behind a deleted topic.
pub(super) const THREADS: usize = 4;

impl FileDisk {
    pub(super) async fn delete(&self, name: &FileName) -> io::Result<()> {
        self.give_up(name);
        let path = self.path(name);
        if path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound) {
            return Ok(());
        }
        let _thread = self.wait_for_device().await;
        elsewhere(move || remove_file(&path)).await?;
        self.note_change(&name.directory);
        if self.0.presence.borrow().has_directory(&name.directory) {
            return Ok(());
        }
        let change = self.last_change(&name.directory);
        let (root, directory) = (self.0.root.clone(), name.directory.clone());
        if elsewhere(move || remove_if_empty(&root, &directory)).await? {
            self.directory_is_gone(&name.directory, change).await?;
        }
        Ok(())
    }

    pub(super) async fn remove_directory(&self, directory: &Arc<str>) -> io::Result<()> {
        let _thread = self.0.removals.acquire().await;
        let path = self.0.root.join(&**directory);
        let found = elsewhere(move || files(&path)).await?;
        // Closed first, because a deleted file is freed by whoever closes it last.
        for (name, _) in &found {
            self.give_up(&FileName::new(directory, name));
        }
        if !found.is_empty() {
            self.note_change(directory);
        }
        let change = self.last_change(directory);
        self.0.presence.borrow_mut().forget_directory(directory);
        let (root, name) = (self.0.root.clone(), directory.clone());
        let remove = move || {
            let path = root.join(&*name);
            found.iter().try_for_each(|(file, _)| remove_file(&path.join(file)))?;
            if !path.is_symlink() {
                return remove_if_empty(&root, &name);
            }
            // The folder it leads to may be the root of a disk, or have something else in it.
            let _ = fs::canonicalize(&path).and_then(fs::remove_dir);
            fs::remove_file(&path).map(|()| true)
        };
        if elsewhere(remove).await? {
            self.directory_is_gone(directory, change).await?;
        }
        Ok(())
    }

    /// An append may have passed the deletion and made the directory again: that change has yet to be synced.
    async fn directory_is_gone(&self, directory: &str, change: Option<u64>) -> io::Result<()> {
        self.forget_change(directory, change);
        let root = self.0.root.clone();
        elsewhere(move || sync_directory(&root)).await
    }
}

fn remove_file(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// A directory ends with its last file; true if it did. The root stays, and so does a link, since what comes next belongs where
/// it leads.
fn remove_if_empty(root: &Path, directory: &str) -> io::Result<bool> {
    if directory.is_empty() {
        return Ok(false);
    }
    fs::remove_dir(root.join(directory)).map(|()| true).or_else(|error| match error.kind() {
        ErrorKind::DirectoryNotEmpty | ErrorKind::NotADirectory | ErrorKind::NotFound => Ok(false),
        _ => Err(error),
    })
}
