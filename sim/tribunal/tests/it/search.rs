//! `run --find-rate`, `run --find-least` and the benchmark table, on scenarios whose limits can be calculated.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_results::artifact::{Limit, RunArtifact, ValueResult};

use crate::command::{done, folder, refused, tribunal};

/// Each member processes 100 records a second.
const BILLING: &str = r#"format = 1
name = "Billing"
run = { duration = "8s", seeds = 1, network = "direct" }
cluster = { brokers = 1, controllers = 1, mode = "combined", config = { "offsets.topic.num.partitions" = 1, "offsets.topic.replication.factor" = 1 } }
topic.orders = { partitions = 3, replication = 1 }
producer.shop = { topic = "orders", rate = "240/s", keys = 10000 }
consumer.billing = { topics = ["orders"], members = 1, work = "10ms" }
"#;

/// The member processes 1000 records a second, whichever brokers are up.
const ZONES: &str = r#"format = 1
name = "Zones"
run = { duration = "2s", seeds = 1, network = "direct" }
topic.orders = { partitions = 1, replication = 2 }
producer.shop = { topic = "orders", rate = "600/s", config = { "linger.ms" = 20 } }
consumer.billing = { topics = ["orders"], members = 1, work = "1ms" }
fault.zone = { at = "1s", action = "power-loss", target = "rack b", for = "100ms" }
[cluster]
brokers = 2
controllers = 1
racks = ["a", "b"]
controller-racks = ["a"]
config = { "offsets.topic.num.partitions" = 1, "offsets.topic.replication.factor" = 2 }
"#;

fn with_file(name: &str, text: &str) -> PathBuf {
    let folder = folder(name);
    fs::write(folder.join("s.toml"), text).expect("written");
    folder
}

/// The exit code, the text in one line, and the artifact.
fn run(folder: &Path, options: &str) -> (Option<i32>, String, RunArtifact) {
    let output = tribunal(folder, &format!("run s.toml --out out {options}"));
    let text = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    let stored = fs::read_to_string(folder.join("out/run.json")).unwrap_or_else(|_| panic!("{output:?}"));
    (output.status.code(), text, RunArtifact::from_json(&stored).expect("valid"))
}

#[test]
fn the_highest_rate_is_one_that_the_consumers_keep_up_with_also_while_a_rack_is_down() {
    let folder = with_file("find-rate", ZONES);
    let (exit, text, artifact) = run(&folder, "--find-rate p99(produce)<1s");
    let labels: Vec<&str> = artifact.searches.iter().map(|search| search.variant.as_str()).collect();
    assert_eq!((exit, labels), (Some(0), vec!["", "rack b down"]), "{text}");
    for search in &artifact.searches {
        assert_eq!(search.limit, Limit::Consumers, "{text}");
        assert!(search.highest_per_second.is_some_and(|rate| (800..1_000).contains(&rate)), "{text}");
    }
    assert!(text.starts_with("✔ ANSWER: The highest rate") && text.contains("billing fell behind"), "{text}");
    assert!(artifact.has_faults());
    assert!(done(&folder, "replay out/report.html").contains("identical"));
    assert!(refused(&folder, "shrink out/report.html").contains("cannot be shrunk"));
}

const ALONE: &str = r#"format = 1
name = "Alone"
run = { duration = "1s", seeds = 1, network = "direct" }
topic.orders = { partitions = 1, replication = 1 }
cluster.brokers = 1
"#;

#[test]
fn every_step_meets_a_pause_of_the_broker() {
    let more = "cluster.cpu = { pause = '400ms', pause-every = '4s' }\nproducer.shop = { topic = 'orders', rate = '2000/s' }";
    let (exit, text, artifact) =
        run(&with_file("paused", &format!("{ALONE}{more}")), "--find-rate p99(produce)<100ms");
    assert_eq!((exit, artifact.searches[0].highest_per_second), (Some(3), None), "{text}");
}

#[test]
fn a_quota_is_named_although_the_values_alone_do_not_exceed_it() {
    let more = "producer.shop = { topic = 'orders', rate = '25/s', value-size = '1kB', quota = '50kB/s' }";
    let (_, text, artifact) =
        run(&with_file("quota", &format!("{ALONE}{more}")), "--find-rate p50(produce)<1s");
    assert_eq!(artifact.searches[0].limit, Limit::Quota, "{text}");
}

#[test]
fn a_rate_that_no_replica_commits_is_no_answer() {
    let text = r#"format = 1
name = "Too few"
run = { duration = "1s", seeds = 1, network = "direct" }
cluster = { brokers = 2, controllers = 1 }
topic.orders = { partitions = 1, replication = 2, config = { "min.insync.replicas" = 2 } }
producer.shop = { topic = "orders", rate = "2/s", config = { acks = "1" } }
fault.gone = { at = "100ms", action = "crash", target = "broker 2" }
"#;
    let (exit, text, artifact) = run(&with_file("find-no-rate", text), "--find-rate p50(produce)<1us");
    assert!(exit == Some(3) && !text.starts_with('✔'), "{text}");
    assert!(artifact.searches.iter().all(|search| search.highest_per_second.is_none()), "{text}");
    assert!(text.contains("had an ISR of 1, and min.insync.replicas=2"), "{text}");
}

#[test]
fn the_least_number_of_members_is_above_one_that_was_seen_to_fail() {
    let folder = with_file("find-least", BILLING);
    let (exit, text, artifact) = run(&folder, "--find-least members --fail-on any");
    assert_eq!(exit, Some(0), "{text}");
    assert!(text.starts_with("✔ ANSWER: The least consumer.billing.members that passes is 3."), "{text}");
    assert!(text.contains("does not keep up with the load") && text.contains("with members=2"), "{text}");
    let results: Vec<_> =
        artifact.least.iter().flat_map(|search| &search.tried).map(|one| one.result).collect();
    assert_eq!(results, [ValueResult::Failed, ValueResult::Failed, ValueResult::Passed]);
    assert!(done(&folder, "replay out/report.html --variant members=2").contains("identical"));
    let (exit, text, _) = run(&folder, "--find-least members=3..4");
    assert!(exit == Some(3) && text.contains("start the range lower"), "{text}");
}

#[test]
fn if_no_value_passes_the_answer_has_the_cause() {
    let folder = with_file("find-none", &BILLING.replace("partitions = 3,", "partitions = 1,"));
    let (exit, text, _) = run(&folder, "--find-least billing.members");
    assert_eq!(exit, Some(1), "{text}");
    assert!(text.contains("No consumer.billing.members from 1 to 2 passes."), "{text}");
    assert!(text.contains("only 1 of its 2 got a partition"), "{text}");
    assert!(refused(&folder, "run s.toml --find-least member").contains("`consumer.billing.members`"));
    assert_eq!(tribunal(&folder, "run s.toml --find-least members --scale 5%").status.code(), Some(2));
}

#[test]
fn a_matrix_without_faults_is_one_table_and_its_answer_leads_with_throughput() {
    let text = r#"format = 1
name = "Batches"
expect = [{ that = "records-per-second > 5000" }]
run = { duration = "50ms", seeds = 1, network = "direct" }
cluster = { brokers = 3, mode = "combined", profile = "laptop" }
topic.t = { partitions = 1, replication = 3, config = { "min.insync.replicas" = 2 } }
producer.p = { topic = "t", rate = "unlimited", config = { acks = "${acks}", "batch.size" = "${batch}", "buffer.memory" = 100000 } }
matrix = { acks = ["1", "all"], batch = [200, 16384] }
"#;
    let (_, shown, _) = run(&with_file("benchmark", text), "");
    assert!(shown.contains("Variant Records/s Bytes/s p50 p99 Verdict"), "{shown}");
    assert!(
        shown.contains("✖ unexpected") && shown.contains("✔ held") && !shown.contains("One leader"),
        "{shown}"
    );
    let (exit, shown, _) = run(&with_file("benchmark", &text.replace("5000", "1")), "");
    let first = shown.split(". ").next().expect("a sentence");
    assert!(
        exit == Some(0) && first.contains("Use acks=all, batch=16384") && first.contains("records/s"),
        "{shown}"
    );
}
