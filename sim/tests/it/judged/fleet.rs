//! Faults that strike many clients.

use super::*;

fn fleet(faults: &str, changes: &[(&str, &str)]) -> RunArtifact {
    judged("fleet.toml", &[&[("# faults", faults)], changes].concat(), &[1])
}

#[track_caller]
fn assert_met(artifact: &RunArtifact) {
    let all = &artifact.expectations;
    assert!(!all.is_empty() && all.iter().all(|one| one.status == ExpectationStatus::Met), "{all:?}");
}

#[test]
fn late_answers_of_a_dead_leader_do_not_end_its_outage() {
    let faults = r#"
fault.cut = { at = "2s", action = "partition", side-a = "producer shop", side-b = "rest", for = "5s" }
fault.down = { at = "3s", action = "crash", target = "all-brokers", for = "12s" }
expect = [{ that = "happens unavailable(orders/0) > 13s" }]"#;
    assert_met(&fleet(faults, &[]));
}

#[test]
fn members_that_were_all_restarted_are_stopped_until_they_have_their_partitions_again() {
    let faults = r#"
consumer.billing = { topics = ["orders"], members = 4 }
fault.deploy = { at = "5s", action = "restart", target = "consumer billing", for = "1s" }
expect = [{ that = "happens stopped-time(billing) > 15%" }, { that = "stopped-time(billing) < 40%" }]"#;
    assert_met(&fleet(faults, &[("partitions = 1", "partitions = 4"), ("count = 30", "count = 1")]));
}

#[test]
fn clients_that_die_do_not_make_the_cluster_unavailable() {
    let faults = r#"fault.gone = { at = "3s", action = "crash", target = "producer shop" }"#;
    let said = headline(&fleet(faults, &[("20s", "4s")]));
    assert_eq!(said.word, "HELD");
    assert_says(&said.cause, "had no known result: the client died.");
}

#[test]
fn the_story_counts_the_clients_that_a_fault_hit_and_those_it_did_not_get_to() {
    let faults =
        r#"fault.deploy = { at = "1s", action = "restart", target = "producer shop", stagger = "400ms" }"#;
    let told = serde_json::to_string(&fleet(faults, &[("20s", "6s")])).expect("it can be written");
    assert_says(&told, "and 10 more one after the other. The fault does not get to 17 of its 30 targets.");
}
