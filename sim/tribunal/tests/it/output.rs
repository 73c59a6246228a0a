//! When a run prints its verdict, and what happens if nobody reads it.

use std::fs;
use std::io::{BufRead, BufReader, pipe};
use std::process::{Command, Stdio};

use crate::command::folder;

/// Loses records, which is unexpected and gets advice.
const LOSSY: &str = r#"
format = 1
name = "lossy"
expect = [{ that = "holds no-acked-record-lost" }]
[run]
duration = "4s"
seeds = "1..1"
[cluster]
latency = "20ms"
[topic.orders]
replication = 3
[producer.shop]
topic = "orders"
rate = "100/s"
config = { acks = "1" }
[fault.crash]
when = "time >= 1s and unreplicated(orders/0) >= 1"
action = "power-loss"
target = "leader(orders/0)"
for = "12s"
"#;

fn run_in(name: &str) -> (Command, std::path::PathBuf) {
    let folder = folder(name);
    fs::write(folder.join("lossy.toml"), LOSSY).expect("written");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(["run", "lossy.toml", "--out", "out", "--junit", "junit.xml"]);
    command.current_dir(&folder).stderr(Stdio::null());
    (command, folder)
}

#[test]
fn the_verdict_is_printed_before_advice_and_the_report() {
    let (mut command, folder) = run_in("verdict-first");
    // The command cannot write its report, which has the advice, until this test opens the named pipe.
    let report = folder.join("out/report.html");
    fs::create_dir(folder.join("out")).expect("a folder");
    assert!(Command::new("mkfifo").arg(&report).status().expect("mkfifo runs").success());
    let mut child = command.stdout(Stdio::piped()).spawn().expect("the binary runs");
    let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    let verdict: Vec<String> = lines.by_ref().take_while(|line| !line.starts_with("✔ means")).collect();
    assert!(fs::read_to_string(report).expect("a report").contains("Fix for lost records"));
    let rest: Vec<String> = lines.collect();
    assert_eq!(child.wait().expect("it ends").code(), Some(1));
    let has = |lines: &[String], start: &str| lines.iter().any(|line| line.starts_with(start));
    assert!(has(&verdict, "✖ UNEXPECTED") && !has(&verdict, "→"), "{verdict:#?}");
    assert!(has(&rest, "→ Fix for lost records"), "{rest:#?}");
}

#[test]
fn a_closed_pipe_changes_neither_the_files_nor_the_exit_code() {
    let (mut command, folder) = run_in("closed-pipe");
    let (reader, writer) = pipe().expect("a pipe");
    drop(reader);
    assert_eq!(command.stdout(writer).status().expect("the binary runs").code(), Some(1));
    assert!(folder.join("out/report.html").is_file() && folder.join("junit.xml").is_file());
}
