//! What is left to do when the load is over counts in the figures, and idle time does not.

use super::fleet::{assert_met, fleet};

/// One producer with 20 records a second, on a fast network.
const ALONE: [(&str, &str); 2] =
    [(r#"count = 30, rate = "3/s""#, r#"rate = "20/s""#), ("\"50ms\"", "\"1ms\"")];

#[test]
fn a_run_waits_for_work_that_is_committed_already() {
    for commit in ["auto-async", "before-processing"] {
        let more = format!(
            r#"
consumer.billing = {{ topics = ["orders"], members = 1, work = "150ms", commit = "{commit}" }}
expect = [{{ that = "happens max(end-to-end) > 35s" }}, {{ that = "max(end-to-end) < 50s" }}]"#
        );
        assert_met(&fleet(&more, &ALONE));
    }
}

#[test]
fn the_time_that_another_group_needs_does_not_thin_out_a_stop() {
    let more = r#"
consumer.billing = { topics = ["orders"], members = 1 }
consumer.slow = { topics = ["orders"], members = 1, work = "200ms" }
fault.deploy = { at = "5s", action = "restart", target = "consumer billing" }
expect = [{ that = "happens stopped-time(billing) > 14%" }, { that = "stopped-time(billing) < 17%" }]"#;
    assert_met(&fleet(more, &ALONE));
}

#[test]
fn a_wait_in_transactions_hides_no_backlog_and_is_no_outage() {
    for (records, latency) in [(1, "happens max(produce) > 10s"), (50, "max(produce) < 100ms")] {
        let more =
            format!(r#"expect = [{{ that = "{latency}" }}, {{ that = "unavailable(orders/0) < 100ms" }}]"#);
        let waits = format!(r#"rate = "20/s", transaction = {{ records = {records}, wait = "500ms" }}"#);
        assert_met(&fleet(&more, &[(ALONE[0].0, &waits), ALONE[1]]));
    }
}

#[test]
fn the_checks_at_the_end_take_no_round_trip_for_each_topic_or_group() {
    let topics = (0..200).map(|number| format!("topic.t{number} = {{ partitions = 1, replication = 1 }}"));
    let groups =
        (0..100).map(|number| format!(r#"consumer.g{number} = {{ topics = ["orders"], members = 1 }}"#));
    for (tables, most) in [(topics.collect::<Vec<_>>(), 15), (groups.collect(), 40)] {
        let more = format!("{}\nexpect = [{{ that = \"time < {most}s\" }}]", tables.join("\n"));
        assert_met(&fleet(&more, &[ALONE[0], ("20s", "2s")]));
    }
}

/// A fetch brings one of these records and takes half a second.
#[test]
fn the_final_read_goes_on_for_as_long_as_it_gets_further() {
    let more = r#"expect = [{ that = "holds no-acked-record-lost" }, { that = "happens time > 100s" }]"#;
    let large = r#"count = 8, rate = "1/s", value-size = "600kB""#;
    let buffers = ["socket.send", "socket.receive", "replica.socket.receive"]
        .map(|of| format!(r#""{of}.buffer.bytes" = -1"#));
    let (large, far) = (
        format!(r#"{large}, config = {{ "send.buffer.bytes" = -1 }}"#),
        format!(r#""250ms", config = {{ {} }}"#, buffers.join(", ")),
    );
    assert_met(&fleet(more, &[(ALONE[0].0, &large), ("\"50ms\"", &far)]));
}

/// With Kafka's default buffers, a follower copies one of these records in five seconds, and leaves the ISR again and again.
#[test]
fn a_cluster_recovers_from_more_load_than_its_socket_buffers_carry() {
    let large = r#"count = 8, rate = "1/s", value-size = "600kB""#;
    let more = r#"expect = [{ that = "holds recovers" }, { that = "happens time > 180s" }]"#;
    assert_met(&fleet(more, &[(ALONE[0].0, large), ("50ms", "250ms")]));
}

#[test]
fn what_a_group_makes_of_probes_is_no_load() {
    let more = r#"
topic.bills = { partitions = 1, replication = 3 }
consumer.billing = { topics = ["orders"], members = 1, to = "bills", commit = "transaction" }
consumer.mail = { topics = ["bills"], members = 1, work = "100ms" }
expect = [{ that = "acked < 120" }, { that = "max(lag(mail)) < 20" }, { that = "max(end-to-end) < 2s" }]"#;
    let wide = ("orders = { partitions = 1", "orders = { partitions = 100");
    assert_met(&fleet(more, &[(ALONE[0].0, r#"rate = "2/s""#), ALONE[1], wide]));
}
