//! A power loss allows much, but nothing that a planted bug did before it.

use tribunal_reports::artifact::Outcome;

use super::{judged, verdict};

/// Runs a scenario of the museum in which all brokers lose their power at a time. Only the variant with the bug may break the guarantee.
#[track_caller]
fn assert_still_broken(bug: &str, seed: u64, at: &str, guarantee: &str) {
    let late = format!(
        "[fault.late]\nat = \"{at}\"\nfor = \"1s\"\naction = \"power-loss\"\ntarget = \"all-brokers\"\n[run]"
    );
    let run = judged(&format!("../../../../scenarios/museum/{bug}.toml"), &[("[run]", &late)], &[seed]);
    let broken = run.variants.iter().filter(|one| verdict(one, guarantee).outcome == Outcome::Broken);
    assert_eq!(broken.map(|one| one.label.clone()).collect::<Vec<_>>(), [format!("protocol={bug}")]);
}

#[test]
fn a_read_of_an_open_transaction_stays_broken() {
    assert_still_broken("committed-read-to-high-watermark", 1, "18s", "no-aborted-read");
}

#[test]
fn a_commit_that_went_back_stays_broken() {
    assert_still_broken("stale-owned-partitions", 8, "48s", "commits-never-regress");
}

#[test]
fn a_high_watermark_that_went_back_stays_broken() {
    assert_still_broken("truncate-to-high-watermark", 6, "23s", "high-watermark-never-back");
}
