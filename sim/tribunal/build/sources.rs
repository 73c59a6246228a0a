//! The files that the id of a build covers. A test compares them with the crates that Cargo resolves.

use std::path::{Path, PathBuf};

/// The sources of the crate in `own`, and of each crate that the manifest of its workspace names by a path. Some may not exist:
/// outside the repository there is only this crate, with a lock file of its own.
pub(crate) fn sources(own: &Path) -> Vec<PathBuf> {
    let root = own.join("../..");
    let manifest = std::fs::read_to_string(root.join("Cargo.toml")).unwrap_or_default();
    let paths = manifest.lines().filter_map(|line| line.split_once("path = \"")?.1.split('"').next());
    let crates = paths.map(|path| root.join(path)).chain([own.to_owned()]);
    let of_crates = crates.flat_map(|path| ["Cargo.toml", "Cargo.lock", "src"].map(|name| path.join(name)));
    of_crates.chain(["Cargo.toml", "Cargo.lock"].map(|name| root.join(name))).collect()
}
