//! The manual is tested: its commands run, its samples and reference pages come from the build, and its links resolve.
//! `UPDATE_EXPECT=1 cargo test` rewrites the samples and the reference pages.

mod commands;
mod form;
mod reference;

use std::fs;
use std::path::{Path, PathBuf};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// A page, by its path in the repository.
fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap_or_else(|error| panic!("{page}: {error}"))
}

/// The paths of all pages.
fn pages() -> Vec<String> {
    let beside_code = [
        ".ci/README.md",
        "README.md",
        "bench/README.md",
        "engine/ARCHITECTURE.md",
        "engine/DIFFERENCES.md",
        "engine/tests/README.md",
        "reports/README.md",
        "scenarios/README.md",
        "scenarios/museum/README.md",
        "sim/ARCHITECTURE.md",
        "sim/MEASURES.md",
        "sim/tests/regressions/README.md",
        "sim/worlds/README.md",
    ];
    let mut pages = beside_code.map(str::to_owned).to_vec();
    for directory in ["docs", "docs/reference"] {
        for entry in fs::read_dir(root().join(directory)).expect("a directory of the manual") {
            let name = entry.expect("an entry").file_name().into_string().expect("a name");
            if name.ends_with(".md") {
                pages.push(format!("{directory}/{name}"));
            }
        }
    }
    pages
}
