//! The command in a folder that has nothing but what its user has: settings of their own, or nothing at all.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread;
use std::time::Duration;

/// An empty folder for one test.
fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("anywhere").join(name);
    if folder.exists() {
        fs::remove_dir_all(&folder).expect("an old folder goes");
    }
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn tribunal(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(arguments).current_dir(folder).output().expect("the binary runs")
}

/// What it printed; it succeeded.
fn good(folder: &Path, arguments: &[&str]) -> String {
    let output = tribunal(folder, arguments);
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{said}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// What it said on stderr; it refused.
fn refused(folder: &Path, arguments: &[&str]) -> String {
    let output = tribunal(folder, arguments);
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(2), &b""[..]));
    String::from_utf8(output.stderr).expect("UTF-8")
}

/// Every file below a folder, with its text.
fn files(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            let text = String::from_utf8_lossy(&fs::read(&path).expect("readable")).into_owned();
            found.push((path, text));
        }
    }
    found
}

const PRODUCER: &str = "\
bootstrap.servers=broker-1:9092,broker-2:9092
key.serializer=org.apache.kafka.common.serialization.StringSerializer
value.serializer=io.confluent.kafka.serializers.KafkaAvroSerializer
schema.registry.url=http://registry:8081
security.protocol=SASL_SSL
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\\\"shop\\\" \\
    password=\\\"never-seen-1\\\";
ssl.truststore.password=never-seen-2
acks=all
linger.ms=20
";

const BROKER: &str = "\
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
controller.listener.names=CONTROLLER
num.io.threads=16
num.replica.fetchers=4
default.replication.factor=3
min.insync.replicas=2
log.retention.hours=48
log.cleanup.policy=compact, delete
unclean.leader.election.enable=False
transaction.state.log.min.isr=1
inter.broker.protocol.version=3.6
";

const CONSUMER: &str = "\
bootstrap.servers=broker-1:9092
group.id=invoices
enable.auto.commit=false
isolation.level=read_committed
partition.assignment.strategy=org.apache.kafka.clients.consumer.CooperativeStickyAssignor
";

#[test]
fn the_scenarios_run_by_name() {
    let folder = folder("library");
    let listed = good(&folder, &["list"]);
    assert!(listed.lines().any(|line| line.starts_with("leader-crash ")), "{listed}");
    assert!(listed.lines().any(|line| line.starts_with("museum/no-sync-timer ")), "{listed}");
    assert!(good(&folder, &["check", "scenarios/leader-crash.toml"]).contains("Leader crash"));
    let ran = good(&folder, &["run", "acks", "--seeds", "1..2", "--variant", "acks=all", "--no-advice"]);
    assert!(ran.contains("acks=all"), "{ran}");
    assert!(refused(&folder, &["run", "leader-crsh"]).contains("did you mean `leader-crash`?"));
}

#[test]
fn the_demo_ends_with_where_to_go_from_there() {
    let shown = good(&folder("demo"), &["demo"]);
    assert!(shown.contains("acks=1 lost") && shown.contains("ANSWER: Use acks=all"), "{shown}");
    assert!(shown.trim_end().lines().last().is_some_and(|line| line.contains("tribunal new")), "{shown}");
}

#[test]
fn one_command_shows_a_class_how_a_record_is_lost() {
    let shown = good(&folder("class"), &["replay", "acks", "--variant", "acks=1"]);
    let (_, steps) = shown.split_once("How record").expect("the steps of one record");
    let places = [" sends ", "appends the record", "had not replicated it yet", "final read"]
        .map(|step| steps.find(step));
    assert!(places[0].is_some() && places.is_sorted(), "{steps}");
}

#[test]
fn files_that_have_changed_places_get_no_verdict() {
    let folder = folder("swapped");
    fs::write(folder.join("p.properties"), "bootstrap.servers=a:1\nacks=1\n").expect("written");
    fs::write(folder.join("c.properties"), "bootstrap.servers=a:1\ngroup.id=g\n").expect("written");
    let said = refused(&folder, &["trial", "--producer", "c.properties", "--consumer", "p.properties"]);
    assert!(said.contains("c.properties contains consumer settings"), "{said}");
    good(&folder, &["new", "shared", "--producer", "c.properties", "--consumer", "c.properties"]);
}

#[test]
fn the_rolling_restart_waits_for_each_broker_whatever_its_session() {
    let folder = folder("session");
    fs::write(folder.join("b.properties"), "broker.session.timeout.ms=18000\ndefault.replication.factor=4\n")
        .expect("written");
    good(&folder, &["new", "slow", "--broker", "b.properties"]);
    let written = fs::read_to_string(folder.join("slow.toml")).expect("written");
    for line in [
        "for = \"21s",
        "at = \"35s",
        "stagger = \"21s",
        ">= 120s",
        "at = \"146s",
        "at = \"175s",
        "duration = \"185s",
    ] {
        assert!(written.contains(line), "{line}: {written}");
    }
}

#[test]
fn an_included_file_may_have_a_byte_order_mark() {
    let folder = folder("marked");
    fs::write(folder.join("part.toml"), "\u{feff}# From Windows\r\n[cluster]\r\nbrokers = 5\r\n")
        .expect("written");
    let text = "\u{feff}format = 1\nname = \"t\"\ninclude = [\"part.toml\"]\n[run]\nduration = \"1s\"\n[topic.t]\n\
                [producer.p]\ntopic = \"t\"\nrate = \"1/s\"\n";
    fs::write(folder.join("main.toml"), text).expect("written");
    let shown = good(&folder, &["check", "main.toml"]);
    assert!(shown.contains("5 brokers"), "{shown}");
}

#[test]
fn a_scenario_from_powershell_is_read() {
    let folder = folder("utf-16");
    let text = "\u{feff}format = 1\r\nname = \"B\u{fc}ro\"\r\n[run]\r\nduration = \"1s\"\r\n[topic.t]\r\n\
                [producer.p]\r\ntopic = \"t\"\r\nrate = \"1/s\"\r\n";
    fs::write(folder.join("a.toml"), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>())
        .expect("written");
    assert!(good(&folder, &["check", "a.toml"]).contains("B\u{fc}ro"));
}

#[test]
fn a_setting_that_only_kafka_has_is_explained() {
    let shown = good(&folder("explain"), &["explain", "num.io.threads"]);
    assert!(shown.contains("no effect in a scenario"), "{shown}");
}

#[test]
fn settings_that_people_have_go_on_trial_and_their_secrets_are_nowhere() {
    let folder = folder("trial");
    for (name, text) in [("server", BROKER), ("producer", PRODUCER), ("consumer", CONSUMER)] {
        fs::write(folder.join(format!("{name}.properties")), text).expect("written");
    }
    let settings = [
        "--broker",
        "server.properties",
        "--producer",
        "producer.properties",
        "--consumer",
        "consumer.properties",
    ];
    let output = tribunal(&folder, &[&["trial", "--seeds", "1..2", "--no-advice"], &settings[..]].concat());
    let (shown, said) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.status.code(), Some(0), "{shown}{said}");
    assert!(shown.contains("✔ 18 held") && shown.contains("invoices: longest stall"), "{shown}");
    let idle = said.lines().filter(|line| line.contains("no effect in the simulator"));
    let idle: Vec<&str> = idle.collect();
    assert!(idle.len() == 1 && idle[0].contains("other settings have"), "{said}");
    good(&folder, &[&["new", "payments"], &settings[..]].concat());
    let written = fs::read_to_string(folder.join("payments.toml")).expect("written");
    assert!(written.contains("properties-file = \"producer.properties\""), "{written}");
    assert!(good(&folder, &["check", "payments.toml"]).contains("producer.shop: linger.ms = 20"));
    for (path, text) in files(&folder.join("tribunal-out")) {
        assert!(!text.contains("never-seen"), "{}", path.display());
    }
    assert!(!shown.contains("never-seen") && !said.contains("never-seen"), "{shown}{said}");
}

#[test]
fn new_replaces_no_file_and_names_one_that_is_not_there() {
    let folder = folder("new");
    good(&folder, &["new", "mine"]);
    good(&folder, &["run", "mine.toml", "--seeds", "1..1", "--no-report", "--no-advice"]);
    assert!(refused(&folder, &["new", "mine"]).contains("mine.toml already exists"));
    assert!(refused(&folder, &["new", "other", "--producer", "p.properties"]).contains("p.properties"));
    assert!(!folder.join("other.toml").exists());
}

#[test]
fn each_of_several_scenarios_keeps_its_files() {
    let folder = folder("several");
    good(&folder, &["new", "a"]);
    good(&folder, &["new", "b"]);
    good(&folder, &["run", "a.toml", "b.toml", "--seeds", "1..1", "--no-advice", "--out", "out"]);
    assert!(folder.join("out/01-a/report.html").exists() && folder.join("out/02-b/report.html").exists());
}

#[test]
fn an_interrupted_run_ends_soon_with_what_was_done() {
    let folder = folder("interrupted");
    good(&folder, &["new", "long"]);
    let text = fs::read_to_string(folder.join("long.toml")).expect("written");
    // Nobody waits for the end of that.
    fs::write(folder.join("long.toml"), text.replace("\"110s\"", "\"700h\"")).expect("written");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(["run", "long.toml"]).current_dir(&folder).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn().expect("the binary runs");
    // It has its handler when it has its folder.
    while !folder.join("tribunal-out").exists() {
        assert_eq!(child.try_wait().expect("it can be asked"), None, "it runs");
        thread::sleep(Duration::from_millis(10));
    }
    let killed = Command::new("kill").args(["-TERM", &child.id().to_string()]).status();
    assert!(killed.expect("kill runs").success());
    assert_eq!(child.wait().expect("it ends").code(), Some(130));
}

#[test]
fn two_runs_are_compared_down_to_the_first_event() {
    let folder = folder("compared");
    for acks in ["1", "all"] {
        let text = format!(
            "format = 1\nname = \"t\"\n[run]\nduration = \"3s\"\nseeds = \"1..2\"\n[topic.orders]\nreplication = 3\n\
             [producer.shop]\ntopic = \"orders\"\nrate = \"50/s\"\nconfig = {{ acks = \"{acks}\" }}\n"
        );
        fs::write(folder.join(format!("{acks}.toml")), text).expect("written");
        good(&folder, &["run", &format!("{acks}.toml"), "--out", acks, "--no-advice"]);
    }
    let shown = good(&folder, &["compare", "1/report.html", "all/run.json"]);
    let setting = shown.lines().find(|line| line.contains("shop: acks")).expect("the setting");
    assert_eq!(setting.split_whitespace().collect::<Vec<_>>()[3..], ["1", "->", "all"], "{shown}");
    assert!(
        shown.contains("produce p50 outside faults") && shown.contains("\n  A ") && shown.contains("\n  B "),
        "{shown}"
    );
    let same = good(&folder, &["compare", "1/report.html", "1/run.json"]);
    assert!(same.contains("Settings: no difference") && same.contains("no difference with seed 1"), "{same}");
    assert!(refused(&folder, &["compare", "1.toml", "1/run.json"]).contains("1.toml is not a report"));
}

#[test]
fn a_file_of_another_kind_is_named_as_such() {
    let folder = folder("kinds");
    good(&folder, &["new", "a"]);
    good(&folder, &["run", "a", "--seeds", "1..1", "--no-advice", "--out", "out"]);
    assert!(refused(&folder, &["run", "out/report.html"]).contains("`tribunal replay out/report.html`"));
    assert!(refused(&folder, &["check", "out"]).contains("it is a directory"));
    assert!(refused(&folder, &["check", "/dev/zero"]).contains("it is not a regular file"));
    assert!(good(&folder, &["replay", "out"]).contains("identical"));
    let text = fs::File::open(folder.join("a.toml")).expect("the scenario");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    let output =
        command.args(["check", "-"]).current_dir(&folder).stdin(text).output().expect("the binary runs");
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn a_folder_that_cannot_be_written_is_found_before_the_run() {
    let folder = folder("unwritable");
    fs::write(folder.join("taken"), "a file").expect("written");
    let said = refused(&folder, &["run", "steady", "--out", "taken"]);
    assert!(said.contains("taken") && !said.contains(" runs, "), "{said}");
}
