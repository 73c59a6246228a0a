//! Tombstones and headers: compaction may remove them, and hides nothing else by that.

use std::collections::BTreeSet;

use tribunal_results::artifact::Outcome::{Allowed, Broken, Held};
use tribunal_results::artifact::{Outcome, RunArtifact};

use super::{allowed_by, assert_says, campaign_of, judged, runner, verdict};

const FILE: &str = "deleted-keys.toml";
const LOST: &str = "no-acked-record-lost";
const CUT: &str = r#"fault.f = { at = "2s", for = "6s", action = "partition", side-a = "leader(orders/0)", side-b = ["followers(orders/0)", "all-controllers"] }"#;

/// With further keys at the top, and for the producer.
fn with(top: &str, producer: &str, changes: &[(&str, &str)]) -> RunArtifact {
    let (top, producer) = (format!("{top}\n[cluster]"), format!("{producer}\nkeys ="));
    judged(FILE, &[&[("[cluster]", &*top), ("keys =", &producer)], changes].concat(), &[1])
}

#[track_caller]
fn assert_outcomes(artifact: &RunArtifact, wanted: &[(&str, Outcome)]) {
    for variant in &artifact.variants {
        let broken: Vec<_> = variant.verdicts.iter().filter(|one| one.outcome == Broken).collect();
        assert!(broken.is_empty() || wanted.iter().any(|(_, outcome)| *outcome == Broken), "{broken:#?}");
        for (name, outcome) in wanted {
            let found = verdict(variant, name);
            assert_eq!(found.outcome, *outcome, "{name} with {}: {}", variant.label, found.explanation);
        }
    }
}

#[test]
fn tombstones_are_read_like_other_records_and_then_go_with_their_keys() {
    let (scenario, ..) = campaign_of(FILE, &[], &[]);
    let run = runner(&scenario.variants[0], 1);
    let history = &run.history;
    let sent: BTreeSet<_> = history.load_sends().map(|(_, send)| send.record).collect();
    assert!((sent.len() / 4..sent.len() / 2).contains(&history.tombstones.len()));
    let read: BTreeSet<_> = history.readers[0].reads.iter().filter_map(|read| read.record).collect();
    assert!(read.is_superset(&sent) && history.altered.is_empty());
    let left: BTreeSet<_> =
        history.final_reads.values().flatten().filter_map(|(_, record)| *record).collect();
    let keys = |records: &BTreeSet<_>| -> BTreeSet<u64> {
        records.iter().filter_map(|it| history.send(*it)?.key).collect()
    };
    assert!(keys(&sent).difference(&keys(&left)).count() > 5, "keys of which nothing is left");
    assert!(!left.is_disjoint(&history.tombstones), "the newest are still there");
    let violated: Vec<_> = run.findings.iter().filter(|finding| finding.violated() > 0).collect();
    assert!(violated.is_empty(), "{violated:#?}");
}

#[test]
fn without_a_fault_nothing_is_lost_with_any_acks() {
    for acks in ["0", "1"] {
        let artifact = with("", &format!("config = {{ acks = \"{acks}\" }}"), &[]);
        assert_outcomes(&artifact, &[(LOST, Held), ("no-skipped-records", Held)]);
    }
}

#[test]
fn expired_tombstones_hide_no_record_that_a_former_leader_lost() {
    let top = format!("{CUT}\nmatrix.policy = [\"delete\", \"compact\"]");
    let policy = ("policy\" = \"compact\"", "policy\" = \"${policy}\"");
    let artifact = with(&top, "config = { acks = \"1\" }", &[policy]);
    assert_outcomes(&artifact, &[(LOST, Allowed)]);
    let [kept, compacted] = [0, 1].map(|variant| artifact.variants[variant].figures.lost);
    assert!(kept > 50 && kept.abs_diff(compacted) < 10, "{kept} and {compacted}");
    assert_eq!(allowed_by(&artifact.variants[1], LOST), "acks=1");
}

#[test]
fn a_replica_that_was_down_for_longer_than_tombstones_are_kept_brings_deleted_keys_back() {
    let faults = r#"matrix.keep = [1000, 60000]
fault.away = { at = "3s", for = "8s", action = "crash", target = "leader(orders/0)" }
fault.lead = { at = "15s", action = "move-leader", partition = "orders/0" }"#;
    let artifact = with(
        faults,
        "",
        &[
            ("\"delete.retention.ms\" = 1000", "\"delete.retention.ms\" = \"${keep}\""),
            ("30/s", "100/s"),
            ("keys = 100", "keys = 500"),
        ],
    );
    assert_outcomes(&artifact, &[("no-skipped-records", Held), ("replicas-identical-below-hw", Held)]);
    let [short, long] = [0, 1].map(|variant| &artifact.variants[variant]);
    assert_eq!(allowed_by(short, LOST), "delete.retention.ms=1000");
    assert_says(
        &short.exhibit.as_ref().expect("a run is shown").losses.chains[0].rule,
        "older value of its key",
    );
    assert_eq!(verdict(long, LOST).outcome, Held);
}

#[test]
fn a_pipeline_has_one_output_record_for_each_committed_tombstone() {
    let once = "exactly-once-processing";
    let faults = r#"fault.kill = { every = "700ms..1s", until = "8s", for = "100ms", action = "crash", target = "consumer billing" }
[cluster]"#;
    for (protocol, outcome) in [("safe", Held), ("offsets-count-before-commit", Broken)] {
        let cluster = format!("controllers = 1\nlatency = \"10ms\"\nprotocol = \"{protocol}\"");
        let changes = [
            ("36s", "20s"),
            (r#""", "delete", "#, ""),
            ("lag.ms\" = 16000", "lag.ms\" = 10000\n\"log.cleaner.delete.retention.ms\" = 1000"),
            ("keys = 5", r#"keys = 50, tombstones = "100%", transaction = { abort = "30%" }"#),
            ("[cluster]", faults),
            ("controllers = 1", &cluster),
        ];
        let wanted =
            [(once, outcome), (LOST, Held), ("transactions-atomic", Held), ("no-aborted-read", Held)];
        assert_outcomes(&judged("cleaned-pipeline.toml", &changes, &[1]), &wanted);
    }
}
