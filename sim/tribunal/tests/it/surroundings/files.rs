//! A full disk, for which a limit on the size of files stands, and a directory that another command uses.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Command;

use super::{BENCH, Started, await_load, cluster, prepared};
use crate::command::{done, refused};

/// No file can have a byte.
const FULL: &str = "ulimit -f 0";
/// JUnit and small lists fit, but no report does.
const NEARLY_FULL: &str = "ulimit -f 16";

fn names_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("a folder");
    entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()).collect()
}

fn fill_disk_of(process: &Started) {
    let limit = Command::new("prlimit").args(["--fsize=0", "--pid", &process.0.id().to_string()]).status();
    assert!(limit.expect("prlimit runs").success());
}

/// The verdict is printed, then the true exit code, and then the error.
fn assert_verdict_then_error((exit, said): (Option<i32>, String), verdict: &str, code: i32) {
    let places =
        [verdict, &format!("\nexit {code}: "), "tribunal: cannot write out/"].map(|part| said.find(part));
    assert!(exit == Some(code) && places[0].is_some() && places.is_sorted(), "{exit:?}: {said}");
    assert!(!said.contains("\nreport "), "it names no report that is not there: {said}");
}

#[test]
fn a_verdict_is_printed_and_keeps_its_exit_code_if_its_report_cannot_be_written() {
    let folder = prepared("no-report");
    done(&folder, "run fails.toml --shard 1/1 --out shards");
    for (arguments, verdict, code) in [
        ("run fails.toml", "UNEXPECTED", 1),
        ("run passes.toml", "HELD", 2),
        ("merge shards", "UNEXPECTED", 1),
        ("swarm --worlds 4..4 --protocol truncate-to-high-watermark --shrink-runs 0", "BROKEN", 1),
    ] {
        let ended =
            Started::heard(&folder, NEARLY_FULL, &format!("{arguments} --out out --junit junit.xml")).said();
        assert_verdict_then_error(ended, verdict, code);
        assert!(!folder.join("out/report.html").exists(), "{arguments}");
        for file in ["junit.xml", "out/junit.xml"] {
            let junit = fs::read_to_string(folder.join(file)).expect("written");
            assert!(junit.contains("<error message=\"cannot write out/"), "{arguments}: {junit}");
            assert_eq!(junit.contains("<failure"), code == 1, "{arguments}: {junit}");
        }
    }
    let (exit, said) = Started::heard(&folder, "", "run fails.toml --no-report --junit /dev/full").said();
    assert!(exit == Some(1) && said.contains("cannot write /dev/full"), "{said}");
}

#[test]
fn junit_of_an_earlier_command_does_not_outlive_a_refusal() {
    let folder = prepared("stale-junit");
    for arguments in
        ["run passes.toml --out in", "trial --producer missing", "swarm --out in", "try missing.toml"]
    {
        done(&folder, "run passes.toml --no-report --junit junit.xml");
        refused(&folder, &arguments.replacen(' ', " --junit junit.xml ", 1));
        let junit = fs::read_to_string(folder.join("junit.xml")).expect("written");
        assert!(junit.contains("<error message=\"exit 2"), "{arguments}: {junit}");
    }
}

#[test]
fn a_measurement_gives_its_verdict_when_the_disk_fills_under_it() {
    let (folder, (_cluster, bootstrap)) = (prepared("bench-on-full-disk"), cluster());
    let arguments =
        format!("bench fails.toml --watch --duration 10m --bootstrap {bootstrap} {BENCH} --out out");
    let mut bench = Started::heard(&folder, "", &arguments);
    await_load(&mut bench, &folder.join("out"), &bootstrap);
    fill_disk_of(&bench);
    assert!(refused(&folder, "run passes.toml --out out").contains("another tribunal command is using out"));
    assert!(
        refused(&folder, &format!("bench --clean out/created.json --bootstrap {bootstrap}"))
            .contains("is using out")
    );
    bench.signal("INT");
    let (exit, said) = bench.said();
    assert!(said.contains("cannot write out/produce-1.hlog"), "{said}");
    assert_verdict_then_error((exit, said), "UNEXPECTED", 1);
    assert_eq!(names_in(&folder.join("out")), ["created.json"]);
}

#[test]
fn a_search_keeps_its_steps_when_the_disk_fills_under_it() {
    let (folder, (_cluster, bootstrap)) = (prepared("search-on-full-disk"), cluster());
    let search = "bench passes.toml --find-rate 'p99(produce) < 5s' --duration 1s";
    let mut bench =
        Started::heard(&folder, "", &format!("{search} --bootstrap {bootstrap} {BENCH} --out out"));
    await_load(&mut bench, &folder.join("out"), &bootstrap);
    fill_disk_of(&bench);
    assert_verdict_then_error(bench.said(), "UNDECIDED", 3);
}

#[test]
fn a_scenario_that_cannot_be_written_leaves_no_file() {
    let folder = prepared("new-on-full-disk");
    let (exit, said) = Started::heard(&folder, FULL, "new mine").said();
    assert!(exit == Some(2) && said.contains("mine.toml: File too large"), "{said}");
    done(&folder, "new mine");
    let shrink = "shrink fails.toml --runs 1 --out small.toml";
    let (exit, said) = Started::heard(&folder, FULL, shrink).said();
    assert!(
        exit == Some(2) && said.contains("format = 1") && said.contains("cannot write small.toml"),
        "{said}"
    );
    done(&folder, shrink);
}

#[test]
fn a_secured_cluster_starts_when_the_disk_has_room_again() {
    let folder = prepared("secure-on-full-disk");
    let serve = |data: &str| format!("serve --brokers 1 --port 0 --secure secure --data {data}");
    // The second cluster finds its users, and fails at the first file of its data.
    for data in ["first", "second"] {
        let (exit, said) = Started::heard(&folder, FULL, &serve(data)).said();
        assert!(exit == Some(2) && said.contains("File too large"), "{said}");
        let mut served = Started::heard(&folder, "", &format!("{} --log-level error", serve(data)));
        let mut line = String::new();
        BufReader::new(served.0.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
        assert!(line.starts_with("ready: "), "{line}");
    }
}

#[test]
fn a_second_trial_in_one_directory_is_refused() {
    let folder = prepared("two-trials");
    let arguments = "try trial.toml --port 0 -- sleep 100";
    let mut first = Started::heard(&folder, "", arguments);
    first.until("its application starts", || folder.join("tribunal-out/try/app-0.log").exists());
    let said = refused(&folder, arguments);
    assert!(
        said.contains("another tribunal command is using tribunal-out/try") && said.contains("--out"),
        "{said}"
    );
    first.signal("INT");
    assert_eq!(first.said().0, Some(130));
    done(&folder, "run passes.toml --out tribunal-out/try");
}
