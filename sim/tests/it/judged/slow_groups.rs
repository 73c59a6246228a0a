//! Groups that are still at work when a run ends: what they have not come to yet does not count as done.

use tribunal_results::artifact::ExpectationStatus::{Inconclusive, Met, NotMet};
use tribunal_results::artifact::RunArtifact;

use super::bounds::{bounded, statuses};
use super::{advice, assert_says};

/// Seed 1 of a group with ten times the work that it can do, with further keys and settings.
fn slow(bounds: &[&str], keys: &str, config: &str, settle: &str) -> RunArtifact {
    let (group, config) = (format!("members = 1\nwork = \"200ms\"\n{keys}"), format!("\"earliest\"{config}"));
    let run = format!("\"20s\", settle = \"{settle}\"");
    let changes = [("members = 1", &*group), ("\"earliest\"", &config), ("\"20s\"", &run)];
    bounded(bounds, "topic.invoices = { replication = 3 }", &changes, &[1])
}

#[test]
fn a_group_whose_transaction_has_timed_out_at_the_end_is_not_said_to_get_further() {
    let bounds = ["holds groups-progress", "repeated(billing) == 0"];
    let keys = "commit = \"transaction\"\nto = \"invoices\"";
    let cut_short = slow(&bounds, keys, "", "100s");
    assert_eq!(statuses(&cut_short), [Inconclusive; 2]);
    assert_says(&cut_short.expectations[0].sentence, "longer than transaction.timeout.ms=60000");
    assert_eq!(statuses(&slow(&bounds, keys, "", "10m")), [NotMet; 2]);
    assert_eq!(statuses(&slow(&bounds, keys, r#", "max.poll.records" = 10"#, "100s")), [Met; 2]);
}

#[test]
fn a_poll_that_is_too_long_to_be_committed_may_yet_be_repeated() {
    let bounds = ["repeated(billing) == 0", "rebalances(billing) < 4", "rebalances(billing) > 0"];
    let with = |settle| statuses(&slow(&bounds, "", r#", "max.poll.interval.ms" = 60000"#, settle));
    assert_eq!(with("100s"), [Inconclusive, Inconclusive, Met]);
    assert_eq!(with("10m"), [NotMet, NotMet, Met]);
}

#[test]
fn what_is_committed_before_it_is_processed_is_unread_until_it_is() {
    for commit in ["auto-async", "before-processing", "auto"] {
        let artifact = slow(&[], &format!("commit = \"{commit}\""), "", "20s");
        let figures = &artifact.variants[0].figures;
        let group = &figures.groups[0];
        assert_eq!(group.unread_at_end, Some(figures.acked - group.processed), "{commit}");
    }
}

#[test]
fn a_group_that_is_in_time_is_not_doubted_for_one_that_is_not() {
    let keys = r#"topic.invoices = { replication = 3 }
consumer.late = { topics = ["orders"], members = 1, work = "200ms", commit = "transaction", to = "invoices" }"#;
    let changes = [
        ("members = 1\n", "members = 1\nwork = \"400ms\"\ncommit = \"transaction\"\nto = \"invoices\"\n"),
        ("\"earliest\"", r#""earliest", "max.poll.records" = 10"#),
        ("\"20s\"", r#""20s", settle = "100s""#),
    ];
    let artifact = bounded(&["repeated(billing) == 0", "repeated(late) == 0"], keys, &changes, &[1]);
    assert_eq!(statuses(&artifact), [Met, Inconclusive]);
}

#[test]
fn smaller_polls_are_advised_against_results_that_fail_with_their_transaction() {
    let changes = [
        ("\"5m\" }", "\"20s\" }\ntopic.invoices = { replication = 3 }"),
        ("20/m", "50/s"),
        ("members = 1", "members = 1\nwork = \"200ms\"\ncommit = \"transaction\"\nto = \"invoices\""),
    ];
    assert_says(&advice("quiet.toml", &changes), "Fix for failed sends: set max.poll.records=10.");
}
