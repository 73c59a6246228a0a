//! Every file in `scenarios/regressions`, with all its seeds.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal::{Outcome, trial};

/// The files are dealt out to this many tests, which run side by side.
const SHARES: usize = 4;

fn check(share: usize) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/regressions");
    let entries = fs::read_dir(directory).expect("the regressions");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "toml"));
    files.sort();
    assert!(files.len() >= SHARES, "{} regressions", files.len());
    let mut failures = Vec::new();
    for file in files.iter().skip(share).step_by(SHARES) {
        let judged = trial(file).run().unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
        if !judged.is_met() {
            failures.push(format!("an expectation is not met: tribunal run {}", file.display()));
        }
        // A broken guarantee also meets the expectation `breaks`. No regression has an injected bug, so none may be broken.
        let verdicts = judged.artifact().variants.iter().flat_map(|variant| &variant.verdicts);
        let broken = verdicts.filter(|verdict| verdict.outcome == Outcome::Broken);
        failures.extend(
            broken.map(|verdict| format!("{} is broken: tribunal run {}", verdict.guarantee, file.display())),
        );
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn first_quarter() {
    check(0);
}

#[test]
fn second_quarter() {
    check(1);
}

#[test]
fn third_quarter() {
    check(2);
}

#[test]
fn fourth_quarter() {
    check(3);
}
