//! Every command with closed streams, and with streams on a full device.

use std::collections::BTreeSet;
use std::fs;
use std::io::pipe;
use std::path::Path;

use super::{BENCH, Service, Started, TRY, cluster, code_of_trial, command, prepared};
use crate::command::{done, tribunal};

#[derive(Clone, Copy, PartialEq, Debug)]
enum Broken {
    ReaderOfStdoutLeft,
    ReaderOfStderrLeft,
    StdoutClosed,
    StderrClosed,
    BothFull,
}

impl Broken {
    const ALL: [Broken; 5] = [
        Broken::ReaderOfStdoutLeft,
        Broken::ReaderOfStderrLeft,
        Broken::StdoutClosed,
        Broken::StderrClosed,
        Broken::BothFull,
    ];

    fn start(self, folder: &Path, arguments: &str) -> Started {
        let without_reader = || pipe().expect("a pipe").1;
        let with = |redirections: &str| command(folder, "", &format!("{arguments} {redirections}"));
        match self {
            Broken::ReaderOfStdoutLeft => Started::new(with("").stdout(without_reader())),
            Broken::ReaderOfStderrLeft => Started::new(with("").stderr(without_reader())),
            Broken::StdoutClosed => Started::new(&mut with(">&-")),
            Broken::StderrClosed => Started::new(&mut with("2>&-")),
            Broken::BothFull => Started::new(&mut with(">/dev/full 2>&1")),
        }
    }
}

/// What a command must do with any of these streams.
#[derive(Clone, Copy)]
enum Must {
    /// It exits with this code.
    Exit(i32),
    /// The same, and it writes this file.
    Write(i32, &'static str),
    /// It exits with the code of the failing verdict in its result.
    FailTrial,
    /// Its output is its product. It exits with 0, but with 2 on the full device.
    Print,
    /// It goes on working, and exits with 0 when it is stopped.
    Work(Service),
}

/// `BOOTSTRAP` is a cluster. `report` and `shards` are results of `fails.toml`.
fn rows() -> Vec<(String, Must)> {
    const ONE_RUN: &str = "--seed 1 --network direct --no-advice --out out --fail-on any";
    const REPORT: &str = "out/report.html";
    let row = |arguments: &str, must| (arguments.to_owned(), must);
    vec![
        row(&format!("demo --scale 10% --variant acks=1 {ONE_RUN}"), Must::Write(1, REPORT)),
        row("run fails.toml --out out", Must::Write(1, REPORT)),
        row("run passes.toml --out out", Must::Write(0, REPORT)),
        row("run passes.toml --no-report --json", Must::Print),
        row("run missing.toml", Must::Exit(2)),
        row("merge shards --out out", Must::Write(1, REPORT)),
        row(&format!("trial --broker small --scale 1% {ONE_RUN}"), Must::Write(1, REPORT)),
        row(TRY, Must::FailTrial),
        row("try --print", Must::Print),
        row(
            &format!("bench fails.toml --bootstrap BOOTSTRAP {BENCH} --out measured"),
            Must::Write(1, "measured/report.html"),
        ),
        row("bench fails.toml --bootstrap BOOTSTRAP --dry-run", Must::Print),
        row(
            "swarm --worlds 4..4 --protocol truncate-to-high-watermark --shrink-runs 0 --out out",
            Must::Write(1, REPORT),
        ),
        row("swarm --print 1", Must::Print),
        row("known-bugs truncate-to-high-watermark --worlds 4..4", Must::Print),
        row("new mine", Must::Write(0, "mine.toml")),
        row("check fails.toml", Must::Print),
        row("check fails.toml missing.toml", Must::Exit(2)),
        row("replay fails.toml --log full", Must::Exit(1)),
        row("shrink fails.toml --runs 1", Must::Print),
        row("shrink fails.toml --runs 1 --out small.toml", Must::Write(0, "small.toml")),
        row("shrink passes.toml", Must::Exit(4)),
        row("compare report report", Must::Print),
        row("doctor fails.toml --plant-nondeterminism", Must::Exit(5)),
        row("serve", Must::Work(Service::Serve)),
        row("connect", Must::Work(Service::Connect)),
        row("mirror", Must::Work(Service::Mirror)),
        row("list", Must::Print),
        row("schema", Must::Print),
        row("explain acks", Must::Print),
        row("completions bash", Must::Print),
        row("help", Must::Print),
    ]
}

fn name_of(arguments: &str) -> &str {
    arguments.split(' ').next().expect("a command")
}

#[test]
fn every_command_keeps_its_exit_code_with_closed_or_full_streams() {
    let (rows, help) = (rows(), done(Path::new("."), "--help"));
    let listed =
        help.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    let listed: BTreeSet<&str> =
        listed.map(|line| name_of(&line[2..])).filter(|name| !name.is_empty()).collect();
    assert_eq!(
        listed,
        rows.iter().map(|(arguments, _)| name_of(arguments)).collect(),
        "every command needs a row"
    );

    let ((_east, east), (_west, west)) = (cluster(), cluster());
    let check = |broken: Broken, folder: &Path, (arguments, must): &(String, Must)| {
        let run = || broken.start(folder, &arguments.replace("BOOTSTRAP", &east)).exit();
        let (exit, expected) = match *must {
            Must::Exit(code) => (run(), code),
            Must::Write(code, file) => {
                let (exit, written) = (run(), fs::remove_file(folder.join(file)));
                assert!(
                    written.is_ok(),
                    "`{arguments}` with {broken:?} exits with {exit:?} and without {file}"
                );
                (exit, code)
            }
            Must::FailTrial => (run(), code_of_trial(folder)),
            Must::Print => (run(), if broken == Broken::BothFull { 2 } else { 0 }),
            Must::Work(service) => {
                let start = |folder: &Path, arguments: &str| broken.start(folder, arguments);
                let mut process =
                    service.works(&format!("{service:?}-{broken:?}"), [&east, &west], start, |_| ());
                process.signal("TERM");
                (process.exit(), 0)
            }
        };
        assert_eq!(exit, Some(expected), "`{arguments}` with {broken:?}");
    };
    // Commands that use a cluster mostly wait, so they do not queue behind those that compute.
    let (waiting, computing): (Vec<_>, Vec<_>) = rows.iter().partition(|(arguments, must)| {
        matches!(must, Must::Work(_)) || arguments == TRY || arguments.contains(BENCH)
    });
    let folders = Broken::ALL.map(|broken| (broken, prepared(&format!("{broken:?}"))));
    std::thread::scope(|scope| {
        for (broken, folder) in &folders {
            for row in &waiting {
                scope.spawn(|| check(*broken, folder, row));
            }
        }
        // These take turns, because a trial waits longer for an application that was slow to start.
        for (broken, folder) in &folders {
            assert_eq!(tribunal(folder, "run fails.toml --out report").status.code(), Some(1));
            done(folder, "run fails.toml --shard 1/1 --out shards");
            computing.iter().for_each(|row| check(*broken, folder, row));
        }
    });
}

#[test]
fn junit_and_stderr_say_that_the_output_was_lost() {
    let folder = prepared("lost-output");
    let (exit, said) =
        Started::heard(&folder, "", "run passes.toml --no-report --json --junit junit.xml >/dev/full").said();
    let junit = fs::read_to_string(folder.join("junit.xml")).expect("written");
    assert_eq!((exit, said.matches("cannot write").count()), (Some(2), 1), "{said}");
    for text in [said, junit] {
        assert!(text.contains("cannot write to stdout: No space left on device"), "{text}");
    }
}
