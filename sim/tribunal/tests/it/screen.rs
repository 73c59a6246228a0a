//! What stays on the screen: the answer first, a length that does not depend on the scenario's size, progress, and Ctrl-C.

use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};

use tribunal_results::artifact::{ExpectationStatus, Outcome, RunArtifact};
use tribunal_results::headline;

use crate::command::{done, folder, tribunal};

/// stdout and stderr together, but for the progress of a slow machine.
fn screen(folder: &Path, command: &str) -> String {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("\"$0\" {command} 2>&1"), env!("CARGO_BIN_EXE_tribunal")]);
    let output = shell.current_dir(folder).env_remove("COLUMNS").output().expect("sh runs");
    let shown = String::from_utf8(output.stdout).expect("UTF-8");
    shown.lines().skip_while(|line| line.contains(" s of load, ")).map(|line| format!("{line}\n")).collect()
}

fn stored(folder: &Path) -> RunArtifact {
    RunArtifact::from_json(&fs::read_to_string(folder.join("out/run.json")).expect("written")).expect("valid")
}

/// Writes `many.toml`, with so many topics, producers and groups. Each topic gets a warning.
fn write_many(folder: &Path, count: usize) {
    fs::write(folder.join("p.properties"), "linger.ms=7\nbootstrap.servers=a:1\n").expect("written");
    fs::write(folder.join("c.properties"), "max.poll.records=77\n").expect("written");
    let mut text = "format = 1\nname = \"Many\"\nrun = { duration = \"2s\", seeds = 1 }\n".to_owned();
    for n in 0..count {
        let work = if n == 1 { "90ms" } else { "1ms" };
        let _ = write!(
            text,
            r#"topic.t{n} = {{ partitions = 1, replication = 2, config = {{ "min.insync.replicas" = 2 }} }}
producer.p{n} = {{ topic = "t{n}", rate = "5/s", properties-file = "p.properties" }}
consumer.g{n} = {{ topics = ["t{n}"], members = 1, work = "{work}", properties-file = "c.properties" }}
"#
        );
    }
    fs::write(folder.join("many.toml"), text).expect("written");
}

#[test]
fn the_headline_is_the_first_line_and_warnings_follow_it() {
    let folder = folder("headline-first");
    write_many(&folder, 1);
    done(&folder, "run many.toml --shard 1/1 --out shards");
    for (command, later) in [
        ("run many.toml", "\nwarning: "),
        ("merge shards", "\nSettings read:"),
        ("trial --producer p.properties --seed 1", "\nnote: the trial assumes"),
        ("demo --seed 1", " variants × seed 1"),
    ] {
        let shown = screen(&folder, &format!("{command} --no-advice --out out"));
        let said = headline(&stored(&folder));
        assert!(shown.starts_with(&format!("{} {}: ", said.glyph, said.word)), "{command}: {shown}");
        assert!(shown.contains(later), "{command}: {shown}");
    }
}

#[test]
fn sixty_topics_and_clients_take_about_as_many_lines_as_three() {
    let folder = folder("many-clients");
    let [few, many] = [3, 60].map(|count| {
        write_many(&folder, count);
        screen(&folder, "run many.toml --no-advice --out out")
    });
    assert!(many.lines().count().abs_diff(few.lines().count()) <= 3, "{few}\n{many}");
    let line = |part: &str| {
        many.lines().find(|line| line.contains(part)).unwrap_or_else(|| panic!("{part}: {many}"))
    };
    assert!(line("linger.ms=7").contains("60 producers"), "{many}");
    let figures = stored(&folder).variants.remove(0).figures;
    let slowest = figures.end_to_end.iter().rev().max_by_key(|(_, all)| all.p99_ns).expect("a consumer").0;
    assert!(line("worst of 60 consumers: end-to-end").ends_with(&format!("({slowest})")), "{many}");
    let code = line("and 59 more with the code").split(['T', ';']).nth(1).expect("a code");
    let checked = String::from_utf8(tribunal(&folder, "check many.toml").stderr).expect("UTF-8");
    assert!(checked.matches(&format!("T{code}")).count() >= 60, "{checked}");
}

const ENDLESS: &str = r#"
format = 1
name = "Endless"
expect = [{ that = "holds no-acked-record-lost" }, { that = "p99(produce) < 1h" }]
run = { duration = "100h", seeds = 1 }
topic.orders = { partitions = 1, replication = 3 }
producer.shop = { topic = "orders", rate = "50/s" }
consumer.billing = { topics = ["orders"], members = 1 }
fault.crash = { at = "1s", action = "crash", target = "leader(orders/0)", for = "15s" }
"#;

/// Interrupts a command when its only run has shown some progress. Returns what it printed.
fn interrupted(folder: &Path, more: &[&str]) -> String {
    fs::write(folder.join("endless.toml"), ENDLESS).expect("written");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(["run", "endless.toml", "--out", "out"]).args(more).current_dir(folder);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary runs");
    let mut said = BufReader::new(child.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
    let seconds = |line: String| {
        let (before, _) = line.split_once(" s of 360")?;
        before.rsplit(':').next()?.replace(|c: char| !c.is_ascii_digit(), "").parse::<u64>().ok()
    };
    assert!(said.by_ref().filter_map(seconds).any(|seconds| seconds >= 30), "it shows its progress");
    assert!(
        Command::new("kill").args(["-TERM", &child.id().to_string()]).status().expect("kill runs").success()
    );
    let mut shown = String::new();
    child.stdout.take().expect("a pipe").read_to_string(&mut shown).expect("UTF-8");
    assert_eq!(child.wait().expect("it ends").code(), Some(130), "{shown}");
    shown
}

#[test]
fn an_interrupted_run_shows_its_figures_and_decides_nothing() {
    let folder = folder("interrupted-run");
    let shown = interrupted(&folder, &[]);
    assert!(!shown.contains(['✔', '✖']) && shown.contains("longest write outage"), "{shown}");
    let artifact = stored(&folder);
    let variant = &artifact.variants[0];
    assert!(artifact.run.partial && artifact.has_faults(), "{shown}");
    assert!(variant.figures.acked > 1_000 && variant.figures.longest_outage.is_some(), "{shown}");
    assert_eq!(variant.lost(), None);
    assert_eq!(artifact.run.event_hash, "", "a replay runs to the end, and must not be compared with a part");
    assert!(variant.verdicts.iter().all(|verdict| verdict.outcome == Outcome::NotTested), "{shown}");
    assert!(artifact.expectations.iter().all(|one| one.status == ExpectationStatus::Inconclusive), "{shown}");
}

#[test]
fn a_shard_does_not_keep_an_interrupted_run() {
    let shown = interrupted(&folder("interrupted-shard"), &["--shard", "1/1"]);
    assert!(shown.contains("0 of 1 finished"), "{shown}");
}
