//! `tribunal swarm` and `tribunal known-bugs`.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::command::{done, folder, refused, tribunal};

const BUG: &str = "--protocol truncate-to-high-watermark";

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The JSON of a swarm with findings.
fn found(folder: &Path, command: &str) -> Value {
    let output = tribunal(folder, command);
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("JSON")
}

#[test]
fn any_number_of_shards_gives_the_files_the_text_and_the_exit_code_of_one_swarm() {
    let (swarm, output) = (format!("swarm --worlds 1..5 {BUG}"), "--out out --shrink-runs 4");
    let one = folder("swarm-alone");
    let alone = tribunal(&one, &format!("{swarm} {output} --jobs 1"));
    assert_eq!(alone.status.code(), Some(1));
    for count in [2, 7] {
        let many = folder(&format!("swarm-in-{count}"));
        for shard in 1..=count {
            done(&many, &format!("{swarm} --shard {shard}/{count} --out shards"));
        }
        let merged = tribunal(&many, &format!("merge shards {output}"));
        assert_eq!(String::from_utf8_lossy(&merged.stdout), String::from_utf8_lossy(&alone.stdout));
        assert_eq!(merged.status.code(), Some(1));
        for file in
            ["report.html", "swarm.json", "junit.xml", "finding-1/scenario.toml", "finding-1/report.html"]
        {
            let file = format!("out/{file}");
            assert!(read(&one, &file) == read(&many, &file), "{file} differs");
        }
    }
}

#[test]
fn a_shard_that_is_incomplete_or_of_another_swarm_is_rejected() {
    let folder = folder("swarm-shards");
    let shard = "swarm --worlds 1..3 --shard 1/2 --out shards";
    done(&folder, shard);
    assert!(refused(&folder, "merge shards").contains("incomplete shards: 2/2"));
    done(&folder, &format!("swarm --worlds 1..3 --shard 2/2 --out other {BUG}"));
    assert!(refused(&folder, "merge shards other").contains("--protocol or the settings files differ"));

    done(&folder, "swarm --worlds 1..3 --shard 2/2 --out shards");
    let whole = done(&folder, "merge shards --no-report");
    let path = folder.join("shards/swarm-1-of-2.jsonl.gz");
    let bytes = fs::read(&path).expect("written");
    fs::write(&path, &bytes[..bytes.len() - 10]).expect("cut");
    assert!(refused(&folder, "merge shards").contains("--resume"));
    assert!(done(&folder, &format!("{shard} --resume")).contains("1 of them earlier"));
    assert_eq!(done(&folder, "merge shards --no-report"), whole);
}

#[test]
fn a_finding_fails_in_its_printed_world_and_in_its_small_scenario() {
    let folder = folder("swarm-finding");
    let swarm = found(&folder, &format!("swarm --worlds 1..5 {BUG} --out out --shrink-runs 30 --json"));
    let finding = &swarm["findings"][0];
    assert_eq!(finding["verdict"], "broken");
    let name = finding["name"].as_str().expect("a guarantee");
    assert!(read(&folder, "out/junit.xml").contains(&format!("name=\"broken {name}\"")));
    let world = done(&folder, &format!("swarm --print {} {BUG}", finding["world"]));
    fs::write(folder.join("world.toml"), &world).expect("written");
    assert!(read(&folder, "out/finding-1/scenario.toml").len() < world.len());
    for file in ["world.toml", "out/finding-1/scenario.toml"] {
        assert_eq!(tribunal(&folder, &format!("replay {file}")).status.code(), Some(1), "{file}");
    }
}

#[test]
fn worlds_have_the_versions_of_the_files_and_the_headline_says_what_is_assumed() {
    let folder = folder("swarm-versions");
    let compose = "services: { kafka: { image: 'apache/kafka:3.7.0', environment: { KAFKA_DEFAULT_REPLICATION_FACTOR: '${RF:-3}' } } }";
    fs::write(folder.join("kafka.yml"), compose).expect("written");
    let log = "INFO ProducerConfig values:\n\tacks = -1\n\tlinger.ms = 7\n\nINFO Kafka version: 3.4.1\n";
    fs::write(folder.join("app.log"), log).expect("written");
    let own = "--broker kafka.yml --producer app.log";
    for world in 1..=8 {
        let text = done(&folder, &format!("swarm --print {world} {own}"));
        assert!(text.contains("kafka = \"3.7.0\"") && text.contains("client = \"java 3.4.1\""), "{text}");
        fs::write(folder.join("world.toml"), text).expect("written");
        done(&folder, "check world.toml");
    }
    let output = tribunal(&folder, &format!("swarm --worlds 1 {own} --no-report"));
    let said = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    let basis = "Simulated: Kafka 3.7.0, and clients of java 3.4.1. Assumed: default.replication.factor=3, the default of ${RF}.";
    assert!(said.contains(basis), "{said}");
}

#[test]
fn own_settings_are_in_every_world_and_their_secrets_in_no_output() {
    let folder = folder("swarm-own");
    let secret = "acks=0\nssl.keystore.password=hunter2\n";
    fs::write(folder.join("producer.properties"), secret).expect("written");
    let own = "--producer producer.properties";
    let swarm = found(&folder, &format!("swarm --worlds 1..3 {own} --out out --shrink-runs 2 --json"));
    let findings = swarm["findings"].as_array().expect("a list");
    assert!(swarm["notes"][0].as_str().is_some_and(|note| note.contains("An outage")), "{swarm}");
    assert!(findings.iter().all(|it| it["verdict"] == "allowed"), "{swarm}");
    assert!(findings.iter().any(|it| it["name"] == "no-acked-record-lost by acks=0"), "{swarm}");
    let mut texts: Vec<String> =
        (1..=3).map(|world| done(&folder, &format!("swarm --print {world} {own}"))).collect();
    assert!(texts.iter().all(|text| text.contains("acks = 0")), "{texts:?}");
    texts.extend(
        ["out/swarm.json", "out/report.html", "out/finding-1/run.json"].map(|file| read(&folder, file)),
    );
    assert!(!texts.iter().any(|text| text.contains("hunter2")));
    let (page, report) = (read(&folder, "out/report.html"), read(&folder, "out/finding-1/report.html"));
    for part in
        ["href=\"finding-1/report.html\"", "id=\"finding-1\"", "tribunal replay finding-1/scenario.toml"]
    {
        assert!(page.contains(part), "{part}");
    }
    assert!(report.contains("href=\"../report.html#finding-1\"") && report.contains("<title>○ ALLOWED"));
    assert_eq!(tribunal(&folder, "replay out/finding-1/scenario.toml").status.code(), Some(1));
}

#[test]
fn the_worst_outage_of_own_settings_is_no_finding_and_shows_again_in_its_small_scenario() {
    let folder = folder("swarm-outage");
    fs::write(folder.join("producer.properties"), "linger.ms=7\n").expect("written");
    let command = "swarm --worlds 1..2 --producer producer.properties --out out --shrink-runs 3 --json";
    let swarm: Value = serde_json::from_str(&done(&folder, command)).expect("JSON");
    let [length, overall] =
        ["length_ns", "overall_ns"].map(|key| swarm["outage"][key].as_u64().expect("a time"));
    assert!((5_000_000_000..=overall).contains(&length), "{swarm}");
    assert!(read(&folder, "out/report.html").contains("tribunal replay outage/scenario.toml"));
    assert!(read(&folder, "out/outage/report.html").contains("href=\"../report.html#outage\""));
    let again = tribunal(&folder, "replay out/outage/scenario.toml");
    let said = String::from_utf8_lossy(&again.stdout);
    assert!(again.status.code() == Some(1) && said.contains("write-stall was"), "{said}");
    assert!(done(&folder, "swarm --worlds 1 --no-report --json").find("\"outage\"").is_none());
}

#[test]
fn a_time_limit_ends_the_swarm_with_the_result_of_the_worlds_that_ran() {
    let folder = folder("swarm-time");
    let timed: Value =
        serde_json::from_str(&done(&folder, "swarm --for 1ms --no-report --json")).expect("JSON");
    let counted = done(&folder, &format!("swarm --worlds 1..{} --no-report --json", timed["last"]));
    assert_eq!(timed, serde_json::from_str::<Value>(&counted).expect("JSON"));
}

#[test]
fn wrong_arguments_are_rejected() {
    let folder = folder("swarm-wrong");
    for (arguments, said) in [
        ("--worlds 9..3", "is empty"),
        ("--worlds 1..99999999", "at most 1000000 worlds"),
        ("--for soon", "such as 90s"),
        ("--protocol nothing", "invalid value"),
        ("--producer missing.properties", "missing.properties"),
    ] {
        let output = tribunal(&folder, &format!("swarm {arguments}"));
        let problem = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && problem.contains(said), "{arguments}: {problem}");
    }
}

#[test]
fn known_bugs_names_the_first_world_in_which_a_swarm_finds_a_bug() {
    let folder = folder("known-bugs");
    let table = done(&folder, "known-bugs truncate-to-high-watermark --worlds 1..5 --json");
    let world =
        serde_json::from_str::<Value>(&table).expect("JSON")["bugs"][0]["world"].as_u64().expect("found");
    let swarm = found(&folder, &format!("swarm --worlds 1..{world} {BUG} --no-report --json"));
    assert_eq!(swarm["findings"][0]["worlds"]["first"], serde_json::json!([world]));
}
