//! Faults that strike many clients.

use tribunal_results::Word;

use super::*;

pub(super) fn fleet(faults: &str, changes: &[(&str, &str)]) -> RunArtifact {
    judged("fleet.toml", &[&[("# faults", faults)], changes].concat(), &[1])
}

#[track_caller]
pub(super) fn assert_met(artifact: &RunArtifact) {
    let all = &artifact.expectations;
    assert!(!all.is_empty() && all.iter().all(|one| one.status == ExpectationStatus::Met), "{all:?}");
}

#[test]
fn late_answers_do_not_end_an_outage() {
    let stops = [
        r#"action = "crash", target = "all-brokers""#,
        r#"action = "pause", target = "all-brokers""#,
        r#"action = "disk-stall", target = "disk(all-brokers)""#,
    ];
    for stop in stops {
        let faults = format!(
            r#"
fault.cut = {{ at = "2s", action = "partition", side-a = "producer shop", side-b = "rest", for = "5s" }}
fault.down = {{ at = "3s", {stop}, for = "12s" }}
expect = [{{ that = "happens unavailable(orders/0) > 13s" }}]"#
        );
        // With this seed, the leader has no queue of requests to acknowledge when the cut begins.
        assert_met(&judged("fleet.toml", &[("# faults", &faults)], &[2]));
    }
}

#[test]
fn a_slow_link_is_no_long_outage_although_all_its_answers_are_late() {
    let faults = r#"
fault.far = { at = "2s", action = "slow-link", target = "link(producer shop, all-brokers)", latency = "1s", for = "15s" }
expect = [{ that = "unavailable(orders/0) < 2500ms" }, { that = "happens max(produce) > 2s" }]"#;
    for clients in [r#"config = { "max.in.flight.requests.per.connection" = 1 }"#, "count = 1", "count = 3"] {
        assert_met(&fleet(faults, &[("count = 30", clients)]));
    }
}

#[test]
fn a_fault_within_an_outage_has_the_rest_of_it_although_those_sends_were_given_up() {
    let faults = r#"
fault.down = { at = "3s", action = "crash", target = "leader(orders/0)" }
fault.blip = { at = "5s", action = "pause", target = "any-follower(orders/0)", for = "10ms" }
expect = [{ that = "happens rto(down) > 7s" }, { that = "happens rto(blip) > 5s" }]"#;
    let hasty = r#"config = { "delivery.timeout.ms" = 60, "request.timeout.ms" = 50 }"#;
    assert_met(&fleet(faults, &[("count = 30", hasty), ("50ms", "1ms")]));
}

#[test]
fn the_headline_tells_of_clients_that_are_cut_off_while_others_write() {
    let faults = r#"
producer.near = { topic = "orders", rate = "10/s" }
fault.cut = { at = "3s", action = "partition", side-a = "producer shop", side-b = "rest", for = "10s" }"#;
    let said = headline(&fleet(faults, &[("count = 30", "count = 1")]));
    assert!(
        said.sentence.starts_with("Producer shop stopped for 1") && !said.cause.contains("p99"),
        "{said:?}"
    );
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
    assert_eq!(said.word, Word::Held);
    assert_says(&said.cause, "had an unknown outcome: the client died.");
}

#[test]
fn the_story_counts_the_clients_that_a_fault_hit_and_those_it_did_not_get_to() {
    let faults =
        r#"fault.deploy = { at = "1s", action = "restart", target = "producer shop", stagger = "400ms" }"#;
    let told = serde_json::to_string(&fleet(faults, &[("20s", "6s")])).expect("it can be written");
    assert_says(&told, "and 10 more one after the other. The fault does not reach 17 of its 30 targets.");
}

#[test]
fn a_dead_client_does_not_wait() {
    let faults = r#"
producer.hasty = { topic = "orders", rate = "10/s", config = { "delivery.timeout.ms" = 600, "request.timeout.ms" = 500 } }
fault.cut = { at = "3s", action = "partition", side-a = "producer hasty", side-b = "rest", for = "1s" }
fault.gone = { at = "4s", action = "crash", target = "producer hasty" }"#;
    let artifact = fleet(faults, &[("count = 30", "count = 1")]);
    let waited = artifact.variants[0].figures.costs.longest_client_outage.as_ref().expect("it was cut off");
    assert!(waited.who == "hasty-0" && waited.end_ns - waited.start_ns < 2_000_000_000, "{waited:?}");
}
