//! Symbolic links in a data directory: people move a partition to another disk and leave a link, and so it is found there, as
//! by Kafka.
//!
//! A link that leads nowhere is a disk that is not mounted, or a folder that was moved once more. What it should lead to must not
//! be taken for lost: other replicas would go on without it, and a new log would take its place.

use std::fmt;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// A link that leads nowhere.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokenLink {
    link: PathBuf,
    target: PathBuf,
}

impl fmt::Display for BrokenLink {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (link, target) = (self.link.display(), self.target.display());
        write!(
            formatter,
            "{link} is a link to {target}, which does not exist. Mount that disk or restore the target; if it is permanently \
             lost, delete the link"
        )
    }
}

impl std::error::Error for BrokenLink {}

impl BrokenLink {
    /// The link that makes a path lead nowhere: the path itself, or a folder above it.
    pub(super) fn on(path: &Path) -> Option<BrokenLink> {
        path.ancestors().find_map(|part| {
            let target = fs::read_link(part).ok()?;
            let nothing = fs::metadata(part).is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
            nothing.then(|| BrokenLink { link: part.to_owned(), target })
        })
    }

    /// A link in the place of a partition's log that leads nowhere.
    pub(super) fn in_place_of_log(root: &Path) -> io::Result<Option<BrokenLink>> {
        for entry in fs::read_dir(root)? {
            let entry = entry?;
            if entry.file_type()?.is_symlink() && is_log_name(&entry.file_name().to_string_lossy()) {
                let broken = BrokenLink::on(&entry.path());
                if broken.is_some() {
                    return Ok(broken);
                }
            }
        }
        Ok(None)
    }
}

/// What is at a path, or where it leads.
pub(super) fn status(path: &Path) -> io::Result<fs::Metadata> {
    fs::metadata(path).map_err(|error| match BrokenLink::on(path) {
        Some(broken) if error.kind() == io::ErrorKind::NotFound => io::Error::other(broken),
        _ => error,
    })
}

/// Whether a folder is called like the log of a partition: `orders-0`.
#[must_use]
pub fn is_log_name(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(topic, index)| !topic.is_empty() && index.parse::<u32>().is_ok())
}
