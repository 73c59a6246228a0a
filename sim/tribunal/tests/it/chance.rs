//! Every crate of the command is part of the build's id, and none that a run depends on may use a source of chance.

#[path = "../../build/sources.rs"]
mod sources;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use toml::{Table, Value};

const LISTS: [&str; 3] = ["disallowed-types", "disallowed-methods", "disallowed-macros"];

fn own() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn table(path: &Path) -> Table {
    fs::read_to_string(path).expect("a readable file").parse().expect("TOML")
}

fn items(list: Option<&Value>) -> impl Iterator<Item = &Value> {
    list.and_then(Value::as_array).into_iter().flatten()
}

/// The name and the directory of a crate, and of each one in the workspace that it needs according to the lock file.
fn crates(of: &str) -> Vec<(String, PathBuf)> {
    let root = own().join("../..");
    let (lock, workspace) = (table(&root.join("Cargo.lock")), table(&root.join("Cargo.toml")));
    let (mut needed, mut open) = (BTreeSet::new(), vec![of]);
    while let Some(name) = open.pop() {
        if needed.insert(name) {
            let package = items(lock.get("package")).filter(|package| package["name"].as_str() == Some(name));
            open.extend(
                package.flat_map(|package| items(package.get("dependencies"))).filter_map(Value::as_str),
            );
        }
    }
    let members = items(workspace["workspace"].get("members")).filter_map(Value::as_str).map(|path| {
        let name = table(&root.join(path).join("Cargo.toml"))["package"]["name"].as_str().map(str::to_owned);
        (name.expect("a name"), root.join(path))
    });
    let crates: Vec<_> = members.filter(|(name, _)| needed.contains(name.as_str())).collect();
    assert!(crates.iter().any(|(name, _)| name == "tribunal-mirror"), "{crates:?}");
    crates
}

/// The paths that Clippy forbids in a directory. It reads the nearest file.
fn forbidden(directory: &Path) -> BTreeSet<String> {
    let files =
        directory.ancestors().flat_map(|above| [".clippy.toml", "clippy.toml"].map(|name| above.join(name)));
    let file = files.into_iter().find(|file| file.exists()).expect("a file for Clippy");
    let lists = table(&file);
    let entry = |entry: &Value| {
        let reason = entry.get("reason").and_then(Value::as_str).unwrap_or_default();
        assert!(reason.contains(": use "), "{}: {entry} does not say what to use", file.display());
        entry["path"].as_str().expect("a path").to_owned()
    };
    LISTS.iter().flat_map(|list| items(lists.get(*list))).map(entry).collect()
}

#[test]
fn the_id_of_a_build_covers_every_crate() {
    let covered: Vec<PathBuf> =
        sources::sources(own()).iter().filter_map(|path| path.canonicalize().ok()).collect();
    for path in crates("tribunal")
        .iter()
        .flat_map(|(_, directory)| ["src", "Cargo.toml"].map(|name| directory.join(name)))
    {
        assert!(
            covered.contains(&path.canonicalize().expect("it exists")),
            "{} is not covered",
            path.display()
        );
    }
}

#[test]
fn every_crate_forbids_the_same_sources_of_chance() {
    let all = forbidden(own());
    assert!(all.contains("tokio::sync::watch::Sender"));
    for (name, directory) in &crates("tribunal-sim") {
        let own = forbidden(directory);
        assert_eq!(all.difference(&own).collect::<Vec<_>>(), [""; 0], "{name} allows these");
        let manifest = table(&directory.join("Cargo.toml"));
        assert_eq!(manifest["lints"]["workspace"].as_bool(), Some(true), "{name}");
    }
}
