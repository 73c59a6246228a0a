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
