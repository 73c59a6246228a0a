//! Files that somebody deletes or moves away while they are in use.
//!
//! An open file outlives its name: what is written to it then succeeds, and is gone with the process. And a file that is not
//! open any more would be made anew, with nothing in it. So the disk knows which files it has used, looks at their names now and
//! then, and makes none of them a second time.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::FileDisk;
use crate::storage::FileName;

/// How long an open file is used before its name is looked at again: one system call in all that time costs nothing.
pub(super) const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// What must be there.
#[derive(Debug, Default)]
pub(super) struct Presence {
    /// Files that were opened, without those that were deleted or replaced here since.
    used: BTreeSet<FileName>,
    /// Folders of which somebody was told that files are missing.
    told: BTreeSet<Arc<str>>,
    /// The names of open files are looked at.
    pub(super) watches: bool,
}

impl Presence {
    pub(super) fn note(&mut self, name: &FileName) {
        if !self.used.contains(name) {
            self.used.insert(name.clone());
        }
    }

    /// The name means another file from now on, or none.
    pub(super) fn forget(&mut self, name: &FileName) {
        self.used.remove(name);
    }

    /// A folder was deleted or renamed here, with all that was in it.
    pub(super) fn forget_directory(&mut self, directory: &Arc<str>) {
        let names: Vec<FileName> = self.in_directory(directory).cloned().collect();
        names.iter().for_each(|name| self.forget(name));
        self.told.remove(directory);
    }

    pub(super) fn has_directory(&self, directory: &Arc<str>) -> bool {
        self.in_directory(directory).next().is_some()
    }

    fn in_directory(&self, directory: &Arc<str>) -> impl Iterator<Item = &FileName> {
        let first = FileName::new(directory, "");
        self.used.range(first..).take_while(move |name| name.directory == *directory)
    }
}

impl FileDisk {
    /// Looks at the names of open files from now on: for brokers, of which others can take over. A controller goes on with the files
    /// it has open, and with it all that run in its process.
    pub fn watch_names(&self) {
        self.0.presence.borrow_mut().watches = true;
    }

    /// Whether a file that was not found was there before, or its folder was.
    pub(super) fn is_missing(&self, name: &FileName) -> bool {
        let presence = self.0.presence.borrow();
        presence.used.contains(name)
            || presence.has_directory(&name.directory) && !self.0.root.join(&*name.directory).exists()
    }

    /// Tells that somebody has deleted what is in use, once for each folder.
    pub(super) fn tell_missing(&self, name: &FileName) {
        if !self.0.presence.borrow_mut().told.insert(name.directory.clone()) {
            return;
        }
        let folder = self.0.root.join(&*name.directory);
        let (what, path) = if folder.exists() { ("file", self.path(name)) } else { ("directory", folder) };
        (self.0.trouble)(&format!(
            "the {what} {} was deleted or moved while in use. Stop the cluster, restore it if you still have it, and restart; \
             otherwise the log is replicated from the other replicas, if there are any",
            shown(&path)
        ));
    }
}

fn shown(path: &Path) -> String {
    path.display().to_string()
}
