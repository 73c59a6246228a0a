//! A replay judges only what its one run can decide.

use std::fs;

use crate::command::{done, folder, tribunal};

#[test]
fn a_seed_that_loses_nothing_does_not_miss_a_loss_in_some_seed() {
    let folder = folder("replay-some-seed");
    done(&folder, "run leader-crash --variant acks=1 --seeds 1..4 --no-advice --out out");
    let said = done(&folder, "replay out/report.html --seed 2");
    assert!(!said.contains("UNEXPECTED"), "{said}");
    assert!(said.contains("skipped  breaks no-acked-record-lost in some seed"), "{said}");
}

#[test]
fn an_expectation_fails_a_replay_unless_another_seed_can_meet_it() {
    let folder = folder("replay-expectations");
    for (that, seeds, code) in [
        ("breaks no-duplicates in some seed", 2, 0),
        ("breaks no-duplicates in some seed", 1, 1),
        ("happens acked > 9000", 2, 0),
        ("happens acked > 9000", 1, 1),
        ("breaks no-duplicates in every seed", 2, 1),
        ("acked > 9000", 2, 1),
    ] {
        let scenario = format!(
            "format = 1\nname = \"Quiet\"\nexpect = [{{ that = \"{that}\" }}]\nrun = {{ duration = \"2s\", seeds = {seeds} }}\n\
             topic.orders.replication = 3\nproducer.shop = {{ topic = \"orders\", rate = \"50/s\" }}\n"
        );
        fs::write(folder.join("quiet.toml"), scenario).expect("written");
        assert_eq!(tribunal(&folder, "replay quiet.toml").status.code(), Some(code), "{that}, {seeds} seeds");
    }
}
