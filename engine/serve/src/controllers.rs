//! How many controllers the cluster of a directory has.
//!
//! The first start settles it and writes it down beside the brokers' folders, and later ones keep to it. Fewer than before
//! could decide without the records of the others, and so could more that have none. A cluster of before it was written
//! down has as many as there are metadata logs.

use std::fs;
use std::io;
use std::path::Path;

use tribunal_engine::driver::real::FileLimit;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::log::{OWNER_FILE, directory_of};

use super::cluster::{ClusterPlan, broker_folder};
use super::members::ServeError;

/// Controllers of a new cluster, if it has as many brokers.
const CONTROLLERS: u16 = 3;
/// Holds the number and nothing else.
pub(super) const FILE: &str = "controllers";

/// How many there are; `wanted` if the cluster is new and somebody said so.
pub(super) fn count(root: &Path, brokers: u16, wanted: Option<u16>) -> Result<u16, ServeError> {
    let written = written(root)?;
    let metadata = directory_of(&TopicPartition::cluster_metadata());
    let has_metadata_log = |id: &u16| broker_folder(root, *id).join(&*metadata).exists();
    let Some(last) = (1..=ClusterPlan::BROKERS_MAX).rev().find(has_metadata_log) else {
        if (1..=ClusterPlan::BROKERS_MAX).any(|id| has_log(&broker_folder(root, id))) {
            return Err(ServeError::NoMetadata {
                path: root.display().to_string(),
                folder: metadata.to_string(),
            });
        }
        return Ok(wanted.unwrap_or_else(|| CONTROLLERS.min(odd(brokers))));
    };
    // One that was killed in its first moments has not made its log yet.
    let found = written.unwrap_or(if last.is_multiple_of(2) { last + 1 } else { last });
    let wanted = wanted.unwrap_or(found);
    if wanted == found && found <= brokers {
        return Ok(found);
    }
    Err(ServeError::Controllers { path: root.display().to_string(), found, wanted, brokers })
}

/// Says it to the next start.
pub(super) fn write_down(root: &Path, count: u16) -> Result<(), ServeError> {
    if written(root)? == Some(count) {
        return Ok(());
    }
    let file = root.join(FILE);
    fs::write(&file, format!("{count}\n"))
        .map_err(|source| ServeError::ControllersFile { path: file.display().to_string(), source })
}

fn written(root: &Path) -> Result<Option<u16>, ServeError> {
    let file = root.join(FILE);
    let text = match FileLimit::IDENTITY.read_text(&file) {
        // Empty: the power failed while it was written.
        Ok(text) if text.trim().is_empty() => return Ok(None),
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => {
            return Err(ServeError::ControllersFile { path: file.display().to_string(), source });
        }
    };
    match text.trim().parse() {
        Ok(count @ (1 | 3 | 5)) => Ok(Some(count)),
        _ => {
            let source = io::Error::new(io::ErrorKind::InvalidData, "expected 1, 3 or 5");
            Err(ServeError::ControllersFile { path: file.display().to_string(), source })
        }
    }
}

/// The largest odd number up to `count`: four voters need the same majority as five, and survive no more failures than three.
fn odd(count: u16) -> u16 {
    if count.is_multiple_of(2) { count - 1 } else { count }
}

/// Whether a broker's folder has the log of a topic.
pub(super) fn has_log(folder: &Path) -> bool {
    let entries = fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok);
    entries.into_iter().any(|entry| entry.path().join(OWNER_FILE).exists())
}
