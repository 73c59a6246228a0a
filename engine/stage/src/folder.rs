//! The temporary directory of a cluster. It is locked while its process lives, so the next start can remove those of dead ones.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use tribunal_engine::driver::real::seed;

const PREFIX: &str = "tribunal-stage-";
const LOCK: &str = "owner.lock";

pub(crate) struct Folder {
    path: PathBuf,
    _lock: File,
}

impl Folder {
    pub(crate) fn new(parent: &Path) -> io::Result<Folder> {
        remove_abandoned(parent);
        let path = parent.join(format!("{PREFIX}{:016x}", seed()));
        fs::create_dir(&path)?;
        // Under its final name it is locked already.
        let lock = File::create(path.join("new"))?;
        lock.lock()?;
        fs::rename(path.join("new"), path.join(LOCK))?;
        Ok(Folder { path, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // Otherwise the next start tries again.
        _ = fs::remove_dir_all(&self.path);
    }
}

fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let (is_ours, lock) =
            (entry.file_name().to_string_lossy().starts_with(PREFIX), entry.path().join(LOCK));
        if is_ours
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
            && lock.is_file()
            && File::open(lock).is_ok_and(|lock| lock.try_lock().is_ok())
        {
            _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_folders_of_dead_clusters_are_removed() {
        let parent = Folder::new(&std::env::temp_dir()).unwrap();
        let living = Folder::new(parent.path()).unwrap();
        let [dead, report, foreign] =
            ["tribunal-stage-dead", "tribunal-stage-report", "other"].map(|name| parent.path().join(name));
        for (folder, file) in [(&dead, LOCK), (&report, "report.html"), (&foreign, LOCK)] {
            fs::create_dir(folder).unwrap();
            fs::write(folder.join(file), "").unwrap();
        }
        let next = Folder::new(parent.path()).unwrap().path().to_owned();
        assert_eq!(
            [living.path(), &dead, &report, &foreign, &next].map(Path::exists),
            [true, false, true, true, false]
        );
    }
}
