//! `tribunal shrink`: what is left has the failure and little else.

use std::fs;
use std::path::PathBuf;

use tribunal_scenario::{Plan, parse};

use crate::command::{done, folder, refused, tribunal};

/// Only `wipe` loses records, and only those of `logs`, which has one copy.
const CROWDED: &str = r#"format = 1
name = "Much happens"
expect = [{ that = "holds no-acked-record-lost" }, { that = "max(produce) < 1s" }]
run = { duration = "12s", seeds = "1..3" }
matrix.linger = [0, 5]
cluster.config = { "broker.session.timeout.ms" = 3000, "broker.heartbeat.interval.ms" = 500 }
topic.orders = { partitions = 2, replication = 3, config = { "min.insync.replicas" = 2 } }
topic.logs = { partitions = 1, replication = 1 }
producer.shop = { topic = "orders", rate = "5/s", count = 2, properties = "batch.size=500" }
producer.logger = { topic = "logs", rate = "20/s", config = { "linger.ms" = "${linger}" } }
consumer.audit = { topics = ["orders"] }
fault.never = { when = "acked > 9000", action = "crash", target = "controller", optional = true }
fault.naps = { every = "1s..2s", until = "6s", action = "pause", target = "any(all-brokers)", for = "20ms..90ms" }
fault.wipe = { after = "naps.first + 5s", action = "replace-disk", target = "leader(logs/0)", for = "1s" }
"#;

fn crowded(name: &str) -> PathBuf {
    let folder = folder(name);
    fs::write(folder.join("crowded.toml"), CROWDED).expect("written");
    folder
}

fn plan(text: &str) -> Plan {
    let (mut scenario, warnings) = parse("small.toml", text).unwrap_or_else(|problems| panic!("{problems}"));
    assert_eq!((scenario.variants.len(), warnings), (1, Vec::new()), "{text}");
    scenario.variants.remove(0)
}

#[test]
fn the_command_that_a_run_prints_leaves_one_fault_and_one_client_which_still_fail() {
    let folder = crowded("shrink-loss");
    let run = tribunal(&folder, "run crowded.toml --seed 2 --no-advice --out out");
    let text = String::from_utf8_lossy(&run.stdout);
    let command = text.lines().find_map(|line| line.strip_prefix("shrink   tribunal ")).expect("a command");
    let small = done(&folder, &format!("{command} --jobs 1"));
    let left = plan(&small);
    assert_eq!(left.faults.iter().map(|it| it.name.as_str()).collect::<Vec<_>>(), ["wipe"], "{small}");
    assert_eq!(left.producers.iter().map(|it| it.name.as_str()).collect::<Vec<_>>(), ["logger"], "{small}");
    assert_eq!((left.topics.len(), left.consumers.len()), (1, 0), "{small}");
    assert!(left.run.duration.as_secs() <= 3 && !small.contains("config"), "{small}");
    // From the report alone, and with other threads: the same.
    done(&folder, "shrink out/report.html --jobs 3 --out small.toml");
    assert_eq!(fs::read_to_string(folder.join("small.toml")).expect("written"), small);
    let again = tribunal(&folder, "run small.toml --no-advice --no-report");
    let (seeds, text) = (left.run.seeds.len(), String::from_utf8_lossy(&again.stdout));
    assert!(text.contains(&format!("no-acked-record-lost did not hold in {seeds} of {seeds} run")), "{text}");
}

#[test]
fn for_a_limit_on_a_measure_only_faults_go() {
    let folder = crowded("shrink-measure");
    let small = done(&folder, "shrink crowded.toml --variant linger=5 --of max(produce)<1s");
    let (left, before) = (plan(&small), parse("crowded.toml", CROWDED).expect("right").0.variants.remove(1));
    assert_eq!(left.faults.len(), 1, "{small}");
    assert_eq!(
        (left.producers, left.cluster, left.run.duration),
        (before.producers, before.cluster, before.run.duration)
    );
    assert!(small.contains("expect = [{ that = \"max(produce) < 1s\" }]"), "{small}");
}

#[test]
fn a_fault_that_an_expectation_names_fires_once_and_keeps_its_name() {
    let folder = folder("shrink-named");
    fs::write(folder.join("named.toml"), CROWDED.replace("max(produce) < 1s", "rto(naps) < 1ms"))
        .expect("written");
    let small = done(&folder, "shrink named.toml --variant linger=5 --seed 1 --of rto(naps)<1ms");
    assert!(small.contains("After:  1 fault") && small.contains("[fault.naps]\nat = "), "{small}");
}

#[test]
fn what_fails_comes_before_what_the_scenario_expects() {
    let folder = folder("shrink-expected");
    let expected = CROWDED.replace("holds no-acked", "may break no-acked");
    fs::write(folder.join("expected.toml"), expected).expect("written");
    let small = done(&folder, "shrink expected.toml --variant linger=5 --runs 1");
    assert!(small.contains("`max(produce) < 1s` is not met"), "{small}");
    let lesson = done(&folder, "shrink expected.toml --variant linger=5 --runs 1 --of no-acked-record-lost");
    assert!(lesson.contains("breaks no-acked-record-lost in some seed"), "{lesson}");
}

#[test]
fn a_planted_bug_stays_and_a_limit_of_runs_is_told() {
    let folder = folder("shrink-bug");
    let bug = "committed-read-to-high-watermark";
    let command = format!("shrink museum/{bug} --variant protocol={bug}");
    assert_eq!(plan(&done(&folder, &command)).protocol_name, bug);
    assert!(done(&folder, &format!("{command} --runs 2")).contains("stopped after 2 runs"));
}

#[test]
fn the_small_scenario_of_a_lesson_passes_although_more_breaks_in_it() {
    let (folder, bug) = (folder("shrink-lesson"), "marker-refused-when-repeated");
    done(
        &folder,
        &format!("shrink museum/{bug} --variant protocol={bug} --seed 6 --runs 2 --out small.toml"),
    );
    assert!(fs::read_to_string(folder.join("small.toml")).expect("written").contains("may break recovers"));
    done(&folder, "run small.toml --seed 6 --no-advice --no-report");
}

#[test]
fn what_cannot_be_made_smaller_is_refused_in_one_line() {
    let folder = crowded("shrink-refused");
    let one = "shrink crowded.toml --variant linger=0 --seed 1";
    assert!(refused(&folder, "shrink crowded.toml").contains("--variant linger=5"));
    assert!(
        refused(&folder, &format!("{one} --of losses")).contains("'max(produce) < 1s', no-acked-record-lost")
    );
    assert!(refused(&folder, &format!("{one} --out crowded.toml")).contains("already exists"));
    assert_eq!(fs::read_to_string(folder.join("crowded.toml")).expect("still there"), CROWDED);
    let healthy = tribunal(&folder, &format!("{one} --of single-leader-per-epoch --out small.toml"));
    assert_eq!((healthy.status.code(), healthy.stdout.len()), (Some(4), 0));
    assert!(!folder.join("small.toml").exists());
}
