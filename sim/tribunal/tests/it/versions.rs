//! A verdict is about the version of Kafka and the client libraries that the user has.

use std::fs;
use std::path::{Path, PathBuf};

use crate::command::{folder, tribunal};

const STRIMZI: &str = "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nspec:\n  kafka:\n    version: 3.7.0\n    config:\n      \
    default.replication.factor: 3\n      min.insync.replicas: 2\n";

/// The last in-sync replica loses power, in a cluster with the settings of `kafka.yaml`.
const LAST_REPLICA: &str = r#"format = 1
name = "The last replica"
run = { duration = "30s", seeds = [1], network = "direct" }
cluster.properties-file = "kafka.yaml"
topic.orders.partitions = 1
producer.shop = { topic = "orders", rate = "20/s" }
fault.stop = { at = "3s", action = "restart", target = "followers(orders/0)", for = "22s" }
fault.power = { at = "9s", action = "power-loss", target = "leader(orders/0)", for = "3s" }
"#;

/// Two producers whose commits come late.
const LATE_COMMITS: &str = r#"format = 1
name = "Late commits"
run = { duration = "20s", seeds = "1..2", network = "direct" }
cluster.config = { "default.replication.factor" = 3, "transaction.state.log.num.partitions" = 3 }
topic.old = {}
topic.new = {}
producer.old = { topic = "old", count = 6, rate = "30/s", transaction = { records = "5..20", abort = "30%" }, config = { "request.timeout.ms" = 1000 }, client = "java 3.9" }
producer.new = { topic = "new", count = 6, rate = "30/s", transaction = { records = "5..20", abort = "30%" }, config = { "request.timeout.ms" = 1000 } }
fault.stall = { every = "5s..6s", action = "stall-connections", target = "link(producer old, all-brokers)", for = "2500ms..4s" }
"#;

fn with(name: &str, scenario: &str, broker: &str) -> PathBuf {
    let folder = folder(&format!("versions-{name}"));
    fs::write(folder.join("s.toml"), scenario).expect("written");
    fs::write(folder.join("kafka.yaml"), broker).expect("written");
    folder
}

/// All that a command prints, in one line.
fn printed(folder: &Path, arguments: &str) -> String {
    let output = tribunal(folder, arguments);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_says(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in: {text}"));
}

#[test]
fn the_version_of_a_file_decides_whether_records_are_lost() {
    let folder = with("file", LAST_REPLICA, STRIMZI);
    assert_says(
        &printed(&folder, "run s.toml --out old"),
        &[
            "acknowledged records were lost",
            "eligible.leader.replicas.version=0 allows it",
            "Simulated: Kafka 3.7.0.",
            "eligible.leader.replicas.version=1 (Kafka 4.0 or later)",
        ],
    );
    let new = printed(&folder, "run s.toml --kafka 4.4 --no-advice --out new");
    assert_says(&new, &["Simulated: Kafka 4.4.", "△ 0 lost"]);
    assert_says(&printed(&folder, "replay new/report.html"), &["Simulated: Kafka 4.4.", "identical"]);
    assert_says(&printed(&folder, "shrink old/report.html --runs 6"), &["kafka = \"3.7.0\""]);
}

#[test]
fn a_cluster_that_is_not_simulated_gets_the_nearest_and_the_headline_says_so() {
    let calm = LAST_REPLICA.split("fault.").next().expect("a scenario").replace("30s", "2s");
    for (name, broker, said) in [
        ("old", STRIMZI.replace("3.7.0", "2.8.1"), "Kafka 3.0 in place of 2.8.1."),
        (
            "zookeeper",
            format!("{STRIMZI}  zookeeper:\n    replicas: 3\n"),
            "Kafka 3.7.0 with KRaft in place of 3.7.0 with ZooKeeper.",
        ),
        ("none", STRIMZI.replace("    version: 3.7.0\n", ""), "Kafka 4.4 (assumed)."),
    ] {
        assert_says(&printed(&with(name, &calm, &broker), "run s.toml --no-report"), &[said]);
    }
}

#[test]
fn a_transaction_protocol_belongs_to_a_client() {
    let old = printed(&with("old-client", LATE_COMMITS, ""), "run s.toml --no-advice --no-report");
    assert_says(&old, &["client=java 3.9 allows it", "KAFKA-17754", "and clients of java 3.9."]);
    let beside = LATE_COMMITS.replace("link(producer old", "link(producer new");
    let new = printed(&with("new-client", &beside, ""), "run s.toml --no-advice --no-report");
    assert!(new.contains("0 lost") && !new.contains("violated") && !new.contains("broken"), "{new}");
}

#[test]
fn a_client_has_the_defaults_of_its_version_unless_its_log_shows_others() {
    let linger = |name: &str, keys: &str| {
        let scenario = LAST_REPLICA.replace("rate = \"20/s\"", &format!("rate = \"20/s\"{keys}"));
        let folder = with(name, &scenario, STRIMZI);
        fs::write(
            folder.join("app.log"),
            "INFO ProducerConfig values:\n\tacks = -1\n\tlinger.ms = 5\n\nINFO Kafka version: 3.4.1\n",
        )
        .expect("written");
        let (scenario, _) = tribunal_scenario::load(&folder.join("s.toml")).expect("it is valid");
        let producer = &scenario.variants[0].producers[0];
        (producer.java.to_string(), producer.config.linger.as_millis(), producer.config.enable_idempotence)
    };
    assert_eq!(linger("same", ""), ("3.7.0".to_owned(), 0, true));
    assert_eq!(linger("newer", ", client = \"java 4.0\""), ("4.0".to_owned(), 5, true));
    assert_eq!(linger("first", ", client = \"java 3.0.0\""), ("3.0.0".to_owned(), 0, false));
    assert_eq!(linger("log", ", properties-file = \"app.log\""), ("3.4.1".to_owned(), 5, true));
}

/// `compare.sh` beside these files shows that Apache Kafka has the same outcomes.
#[test]
fn versions_have_the_outcomes_of_the_real_ones() {
    for scenario in [
        include_str!("../../../tests/versions/last-replica.toml"),
        include_str!("../../../tests/versions/late-commit.toml"),
    ] {
        let output = crate::command::done(&with("real", scenario, ""), "run s.toml --no-advice --no-report");
        assert!(output.contains("ANSWER: Use kafka=4.4"), "{output}");
    }
}

/// `compare.sh` shows these in Apache Kafka, too.
#[test]
fn bugs_of_the_java_producer_are_allowed_and_named() {
    for (issue, scenario) in [
        ("KAFKA-14034", include_str!("../../../tests/versions/resent.toml")),
        ("KAFKA-15591", include_str!("../../../tests/versions/overtaken.toml")),
    ] {
        let folder = with(issue, scenario, "");
        let output = crate::command::done(&folder, "run s.toml --no-advice --no-report");
        assert!(output.contains(issue), "{output}");
        let alone =
            scenario.replace("rate =", "config = { \"max.in.flight.requests.per.connection\" = 1 }, rate =");
        let alone = alone.lines().filter(|line| !line.starts_with("expect")).collect::<Vec<_>>().join("\n");
        let output =
            printed(&with(&format!("{issue}-alone"), &alone, ""), "run s.toml --no-advice --no-report");
        assert!(
            output.contains("0 lost") && !output.contains("violated") && !output.contains(issue),
            "{output}"
        );
    }
}

#[test]
fn an_unknown_version_is_refused() {
    let folder = with("unknown", &format!("{LAST_REPLICA}cluster.kafka = \"7.5\"\n"), STRIMZI);
    assert_says(
        &printed(&folder, "check s.toml"),
        &["`cluster.kafka` cannot be `7.5`", "3.0 to 3.9 or 4.0 to 4.4"],
    );
    assert_says(&printed(&folder, "run steady --kafka 2.8"), &["3.0 to 3.9 or 4.0 to 4.4"]);
}
