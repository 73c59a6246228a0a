//! `--scale`: every output has the label, every command reproduces the run, and nothing is said about capacity.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_results::artifact::{ExpectationStatus, RunArtifact};

use crate::command::{done, folder, refused, tribunal};

/// At its full rate, the fault fires after 4 s.
const LARGE: &str = r#"format = 1
name = "Large"
expect = [
  { that = "lost == 0" }, { that = "acked > 100" }, { that = "rto(crash) < 60s" },
  { that = "acked < 100000" }, { that = "p99(produce) < 60s" }, { that = "records-per-second > 1" }, { that = "lag(billing) == 0" },
]
run = { duration = "6s", seeds = 1, network = "direct" }
cluster = { brokers = 3, mode = "combined" }
topic.orders = { partitions = 1, replication = 3, config = { "min.insync.replicas" = 2 } }
producer.shop = { topic = "orders", rate = "5000/s" }
consumer.billing = { topics = ["orders"], members = 1 }
fault.crash = { when = "acked >= 20000", action = "crash", target = "leader(orders/0)", for = "1s" }
"#;

fn with_file(name: &str, text: &str) -> PathBuf {
    let folder = folder(name);
    fs::write(folder.join("large.toml"), text).expect("written");
    folder
}

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join(file)).expect("written")
}

#[test]
fn a_scaled_run_is_labelled_decides_no_bound_on_capacity_and_replays() {
    let folder = with_file("scale", LARGE);
    let output = tribunal(&folder, "run large.toml --scale 1% --out out");
    let shown = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(output.status.code(), Some(3), "{shown}");
    assert!(shown.contains("Scaled to 1% of the rates") && shown.contains("--seed 1 --scale 1%"), "{shown}");
    assert!(!shown.contains("p50"), "{shown}");
    let artifact = RunArtifact::from_json(&read(&folder, "out/run.json")).expect("valid");
    assert!(artifact.is_scaled() && artifact.has_faults());
    assert!((200..400).contains(&artifact.variants[0].figures.acked));
    let is_met = artifact.expectations.iter().map(|one| one.status == ExpectationStatus::Met);
    assert_eq!(is_met.collect::<Vec<_>>(), [true, true, true, false, false, false, false]);
    assert!(read(&folder, "out/junit.xml").contains("large.toml at scale 1%"));
    assert!(read(&folder, "out/report.html").contains("Scale 1%"));

    assert!(done(&folder, "replay out/report.html --scale 1%").contains("identical"));
    assert!(refused(&folder, "replay out/report.html --scale 2%").contains("have 1% of the rates"));
    let again = tribunal(&folder, "replay large.toml --scale 1%");
    assert!(String::from_utf8_lossy(&again.stdout).contains(&artifact.run.event_hash));
    assert!(
        done(&folder, "run large.toml --scale 1% --shard 1/1 --out shards").contains("at 1% of the rates")
    );
    tribunal(&folder, "merge shards --out merged");
    assert_eq!(read(&folder, "merged/run.json"), read(&folder, "out/run.json"));
    assert!(done(&folder, "compare out/run.json merged/run.json").contains("scale   1% -> 1%"));
}

#[test]
fn check_proposes_a_scale_and_shows_the_plan_at_it() {
    let folder = with_file("scale-check", &LARGE.replace("\"6s\"", "\"2h\""));
    assert!(done(&folder, "check large.toml").contains("faster       --scale "));
    let scaled = done(&folder, "check large.toml --scale 2%");
    assert!(scaled.contains("100/s each") && scaled.contains("when acked >= 400"), "{scaled}");
    assert!(!scaled.contains("faster"), "{scaled}");
}
