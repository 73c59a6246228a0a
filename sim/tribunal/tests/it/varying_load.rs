//! What the terminal and `run.json` say about a backlog, and about a producer with an unlimited rate.

use tribunal_results::format;

use crate::command::{done, folder};

const SCENARIO: &str = r#"
format = 1
name = "A short peak, and an import"
run = { duration = "8s", seeds = 1 }
cluster = { controllers = 1, latency = "5ms" }
topic.parcels.partitions = 1
topic.archive.partitions = 1
producer.depot = { topic = "parcels", rate = [{ from = "0s", rate = "6kB/s" }, { from = "2s", rate = "0/s" }] }
producer.import = { topic = "archive", rate = "unlimited", value-size = "10kB", config = { "buffer.memory" = 20000 } }
consumer.labels = { topics = ["parcels"], members = 1, work = "50ms", config = { "auto.offset.reset" = "earliest", "max.poll.records" = 5 } }
"#;

#[test]
fn the_terminal_shows_the_backlog_and_the_throughput_that_the_json_has() {
    let folder = folder("varying-load");
    std::fs::write(folder.join("peak.toml"), SCENARIO).expect("written");
    let plain =
        |text: &str| text.replace(format::THIN_SPACE, " ").split_whitespace().collect::<Vec<_>>().join(" ");
    let said = plain(&done(&folder, "run peak.toml --no-advice --no-report"));
    let json = done(&folder, "run peak.toml --no-advice --no-report --json");
    let number = |object: &str, field: &str| -> u64 {
        let rest = json
            .split_once(&format!("\"{object}\":"))
            .and_then(|(_, rest)| rest.split_once(&format!("\"{field}\":")));
        let digits = rest.and_then(|(_, rest)| rest.trim_start().split(|c: char| !c.is_ascii_digit()).next());
        digits.and_then(|digits| digits.parse().ok()).unwrap_or_else(|| panic!("no {object}.{field}"))
    };
    let [peak, nanos] = ["peak_lag", "catch_up_ns"].map(|field| number("backlog", field));
    let [records, bytes] = ["records_per_second", "bytes_per_second"].map(|field| number("import", field));
    assert!((50..120).contains(&peak) && (50..=100).contains(&records), "{peak}, {records}");
    for row in [
        format!("labels: peak lag {peak} records"),
        format!("labels: backlog gone {} after the peak", format::duration(nanos)),
        format!("import: throughput {records} records/s, {}/s", format::bytes(bytes)),
        "latency is measured from the call to send()".to_owned(),
    ] {
        assert!(said.contains(&plain(&row)), "no `{row}` in: {said}");
    }
    assert!(!said.contains("depot: throughput"), "{said}");
}

#[test]
fn the_worst_peak_lag_may_be_that_of_a_group_that_catches_up_at_once() {
    let folder = folder("worst-peak-lag");
    let scenario = r#"
        format = 1
        name = "Three groups"
        run = { duration = "12s", seeds = "1..1" }
        cluster.config = { "group.initial.rebalance.delay.ms" = 0 }
        topic.orders.partitions = 1
        producer.shop = { topic = "orders", rate = "100/s" }
        consumer.paused = { topics = ["orders"], members = 1 }
        consumer.slow = { topics = ["orders"], members = 1, work = "14ms", config = { "max.poll.records" = 10 } }
        consumer.fast = { topics = ["orders"], members = 1 }
        fault.pause = { at = "2s", action = "pause", target = "consumer paused", for = "7s" }
    "#;
    std::fs::write(folder.join("lag.toml"), scenario).expect("written");
    let said = done(&folder, "run lag.toml --no-advice --no-report");
    let row = |figure: &str| said.lines().find(|line| line.contains(figure)).unwrap_or_default();
    assert!(row("groups: peak lag").ends_with("(paused)"), "{said}");
    assert!(row("groups: backlog gone").ends_with("(slow)"), "{said}");
}

#[test]
fn a_group_has_not_waited_for_records_that_got_the_offsets_of_lost_ones() {
    let folder = folder("offsets-used-again");
    let scenario = r#"
        format = 1
        name = "An unclean election"
        expect = []
        run = { duration = "35s", seeds = "1..1" }
        cluster.config = { "replica.lag.time.max.ms" = 2000, "broker.session.timeout.ms" = 3000, "broker.heartbeat.interval.ms" = 500 }
        topic.orders = { replicas = [[1, 2]], config = { "unclean.leader.election.enable" = true } }
        producer.shop = { topic = "orders", rate = "20/s" }
        consumer.billing = { topics = ["orders"], members = 1, config = { "auto.offset.reset" = "earliest" } }
        fault.follower = { at = "5s", action = "restart", target = "broker 2", for = "21s" }
        fault.leader = { at = "25s", action = "crash", target = "broker 1", for = "8s" }
    "#;
    std::fs::write(folder.join("unclean.toml"), scenario).expect("written");
    let json = done(&folder, "run unclean.toml --no-advice --no-report --json");
    let results: serde_json::Value = serde_json::from_str(&json).expect("JSON");
    let figures = &results["variants"][0]["figures"];
    assert!(figures["lost"].as_u64() > Some(300), "{figures}");
    let clients = figures["impact"]["whole"]["clients"].as_array().expect("clients");
    let group = clients.iter().find(|client| client["name"] == "billing").expect("the group");
    assert!(group["stop"]["length_ns"].as_u64() < Some(8_000_000_000), "{group}");
}
