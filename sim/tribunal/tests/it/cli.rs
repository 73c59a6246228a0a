//! The command as a user meets it: streams, exit codes, files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use expect_test::expect;
use tribunal_results::artifact::{ExpectationStatus, RunArtifact};
use tribunal_results::headline;

fn home() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/cli")
}

/// Runs the command in the folder of the test scenarios.
fn tribunal(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_tribunal"))
        .args(arguments)
        .current_dir(home())
        .env_remove("COLUMNS")
        .output()
        .expect("the binary runs")
}

fn code(output: &Output) -> i32 {
    output.status.code().expect("it was not killed")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("UTF-8")
}

/// An empty folder for the files of one test.
fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    if folder.exists() {
        fs::remove_dir_all(&folder).expect("an old folder goes");
    }
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

/// The tiny scenario with one text replaced, in a folder of its own.
fn changed(name: &str, from: &str, to: &str) -> PathBuf {
    let source = fs::read_to_string(home().join("tiny.toml")).expect("the scenario");
    assert!(source.contains(from), "{from}");
    let path = folder(name).join("changed.toml");
    fs::write(&path, source.replace(from, to)).expect("written");
    path
}

fn shown(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

/// Runs the tiny scenario and gives its folder.
fn reported(name: &str, more: &[&str]) -> PathBuf {
    let out = folder(name);
    let mut arguments = vec!["run", "tiny.toml", "--out", shown(&out)];
    arguments.extend(more);
    let output = tribunal(&arguments);
    assert_eq!(code(&output), 0, "{}{}", text(&output.stdout), text(&output.stderr));
    out
}

#[test]
fn check_prints_the_plan() {
    let output = tribunal(&["check", "tiny.toml"]);
    assert_eq!((code(&output), text(&output.stderr).as_str()), (0, ""));
    expect![[r#"
        A short pause  tiny.toml
          A broker that stands still for a moment costs time and no record.
        runs         4 runs = 2 × 2 (seeds 1..2), each 3s of load and up to 5s to settle, in virtual time
        estimate     about 600 records, 1s of CPU time, 50 MiB of memory per parallel run
        matrix       acks = 1, all
                     shown below: the variant acks=1
        cluster      Kafka 4.4, 3 brokers, 3 controllers, profile lan, protocol safe
        topic        orders: 1 partition, replication factor 3
        producer     shop: 1 client to orders, 50/s each
        consumer     audit: reads orders
        fault        nap: pause of leader(orders/0) for 300ms, at 1s
        setting      topic.orders: min.insync.replicas = 2 (default 1, line 26)
        setting      producer.shop: acks = 1 (default all, matrix acks, line 18)
        expect       holds no-acked-record-lost on acks = all (line 7)
        expect       rto(nap) < 2s (line 8)
        expect       happens acked >= 10 (line 9)
    "#]]
    .assert_eq(&text(&output.stdout));
}

#[test]
fn check_lists_every_problem_on_stderr_and_exits_with_2() {
    let path = changed(
        "check-bad",
        "[producer.shop]\ntopic = \"orders\"",
        "[producer.shop]\ntopic = \"odrers\"\nrtae = 3",
    );
    let output = tribunal(&["check", shown(&path)]);
    assert_eq!((code(&output), text(&output.stdout).as_str()), (2, ""));
    let problems = text(&output.stderr);
    assert!(problems.contains("T005") && problems.contains("T013"), "{problems}");
}

#[test]
fn list_shows_name_variants_seeds_and_tags() {
    let output = tribunal(&["list", "."]);
    assert_eq!(code(&output), 0);
    expect![[r#"
        ./held-requests.toml  1 × 1  Several requests are held when a fault ends
        ./tiny.toml           2 × 2  A short pause  [tiny]
    "#]]
    .assert_eq(&text(&output.stdout));
}

#[test]
fn explain_knows_codes_guarantees_settings_protocols_actions_and_words() {
    for word in [
        "T012",
        "no-acked-record-lost",
        "acks",
        "truncate-to-high-watermark",
        "cloud-3az",
        "isr",
        "fsync-lies",
        "illegal hardware",
        "exit codes",
    ] {
        let output = tribunal(&["explain", word]);
        assert_eq!(code(&output), 0, "{word}");
        assert!(text(&output.stdout).len() > 60, "{word}");
    }
    expect![[r#"
        linger.ms  Kafka producer setting
          Maximum time the producer waits for more records before sending a batch. Value: an integer, at
          least 0. Kafka's default: 5.
    "#]]
    .assert_eq(&text(&tribunal(&["explain", "linger.ms"]).stdout));
    expect![[r#"
        UNKNOWN_MEMBER_ID  Kafka error code 25, not retriable
          The consumer is no longer a member of the group. Usually it sent no heartbeat within
          session.timeout.ms, or exceeded max.poll.interval.ms between two polls. It rejoins, and
          uncommitted records are read again.
    "#]]
    .assert_eq(&text(&tribunal(&["explain", "unknown_member_id"]).stdout));
}

#[test]
fn explain_suggests_what_may_have_been_meant() {
    let output = tribunal(&["explain", "min.insync.replica"]);
    assert_eq!(code(&output), 2);
    assert_eq!(
        text(&output.stderr),
        "tribunal: no entry for `min.insync.replica`; did you mean `min.insync.replicas`?\n"
    );
}

#[test]
fn a_wrong_command_line_exits_with_2() {
    for arguments in
        [&["run"][..], &["run", "tiny.toml", "--seeds", "7..3"], &["runn"], &["run", "nowhere.toml"]]
    {
        assert_eq!(code(&tribunal(arguments)), 2, "{arguments:?}");
    }
    let output = tribunal(&["run", "tiny.toml", "--variant", "acks=7"]);
    assert_eq!(code(&output), 2);
    expect![[r#"
        tribunal: tiny.toml has no variant `acks=7`; choose from --variant acks=1, --variant acks=all
    "#]]
    .assert_eq(&text(&output.stderr));
}

#[test]
fn run_prints_a_verdict_without_colours_into_a_pipe_and_writes_three_files() {
    let out = folder("run-files");
    let output = tribunal(&["run", "tiny.toml", "--out", shown(&out)]);
    let page = text(&output.stdout);
    assert_eq!(code(&output), 0, "{page}");
    for part in [
        "A short pause  2 variants × 2 seeds (1..2)",
        "✔ as expected: no-acked-record-lost held with acks=all in 2 of 2 runs.\n  tiny.toml:7  holds no-acked-record-lost",
        "No acknowledged record is lost",
        "produce p50 / p99 outside faults",
        "\nreplay   tribunal replay ",
        "\nexit 0: every expectation met\n",
    ] {
        assert!(page.contains(part), "{part:?} is not in\n{page}");
    }
    assert!(!page.contains('\u{1b}'));
    assert!(page.lines().all(|line| line.chars().count() <= 100 || line.contains("run-files")), "{page}");
    for file in ["report.html", "run.json", "junit.xml"] {
        assert!(out.join(file).is_file(), "{file}");
    }
}

#[test]
fn json_is_one_document_with_every_expectation_judged() {
    let output = tribunal(&["run", "tiny.toml", "--json", "--no-report"]);
    let artifact = RunArtifact::from_json(&text(&output.stdout)).expect("an artifact");
    assert_eq!(artifact.variants.len(), 2);
    assert!(artifact.expectations.iter().all(|expectation| expectation.status == ExpectationStatus::Met));
    assert!(artifact.variants.iter().all(|variant| variant.figures.acked > 0 && variant.exhibit.is_some()));
}

#[test]
fn the_files_of_two_runs_are_identical_whatever_the_threads_do() {
    let (one, two) = (reported("twice-1", &["--jobs", "1"]), reported("twice-2", &["--jobs", "2"]));
    for file in ["report.html", "run.json", "junit.xml"] {
        let read = |folder: &Path| fs::read(folder.join(file)).expect("written");
        assert!(read(&one) == read(&two), "{file} differs");
    }
}

#[test]
fn replay_of_a_report_is_identical() {
    let out = reported("replay", &[]);
    for case in [&[][..], &["--variant", "acks=all"]] {
        for file in ["report.html", "run.json"] {
            let path = out.join(file);
            let output = tribunal(&[&["replay", shown(&path)], case].concat());
            assert_eq!(code(&output), 0, "{}", text(&output.stderr));
            assert!(text(&output.stdout).contains("replay   identical: every event is the same"), "{file}");
        }
    }
}

#[test]
fn replay_of_a_run_that_differs_says_so_and_exits_with_5() {
    let out = reported("replay-other", &[]);
    let path = out.join("run.json");
    let mut artifact =
        RunArtifact::from_json(&fs::read_to_string(&path).expect("written")).expect("an artifact");
    for exhibit in artifact.variants.iter_mut().filter_map(|variant| variant.exhibit.as_mut()) {
        exhibit.event_hash = "0".repeat(16);
    }
    fs::write(&path, artifact.to_json()).expect("written");
    let output = tribunal(&["replay", shown(&path)]);
    assert_eq!(code(&output), 5);
    assert!(text(&output.stdout).contains("replay   DIFFERENT"));
}

#[test]
fn replay_runs_the_report_of_another_version_and_compares_nothing() {
    let out = reported("replay-version", &[]);
    let path = out.join("run.json");
    let json = fs::read_to_string(&path).expect("written");
    let mut artifact = RunArtifact::from_json(&json).expect("an artifact");
    artifact.run.engine_version = "0.0.1+old".to_owned();
    fs::write(&path, artifact.to_json()).expect("written");
    let output = tribunal(&["replay", shown(&path)]);
    assert!([0, 1].contains(&code(&output)), "{}", text(&output.stderr));
    let said = text(&output.stdout);
    assert!(said.contains("not compared: the report was written by tribunal 0.0.1+old"), "{said}");
    let then = format!("before   {}", headline(&artifact).glyph);
    assert!(said.contains(&then), "both verdicts are shown: {said}");
}

#[test]
fn replay_can_print_state_changes_and_every_event() {
    let log =
        |how: &str| text(&tribunal(&["replay", "tiny.toml", "--variant", "acks=1", "--log", how]).stdout);
    let short = log("short");
    assert!(short.contains("! fault nap (pause) hits broker"), "{short}");
    assert!(short.contains("== settle =="));
    assert!(log("full").lines().count() > 1_000);
}

#[test]
fn doctor_finds_two_processes_identical() {
    let output = tribunal(&["doctor", "tiny.toml", "--seeds", "1..2", "--variant", "acks=all"]);
    let answer = text(&output.stdout);
    assert_eq!(code(&output), 0, "{answer}");
    assert!(
        answer.contains("✔ identical: seed 2 with acks=all") && answer.contains("deterministic: 2 cases"),
        "{answer}"
    );
}

#[test]
fn requests_that_a_fault_has_held_go_on_in_the_same_order() {
    let output = tribunal(&["doctor", "held-requests.toml", "--seeds", "1..3"]);
    let answer = text(&output.stdout);
    assert!(code(&output) == 0 && answer.contains("deterministic: 3 cases"), "{answer}");
}

#[test]
fn doctor_compares_worlds_and_names_the_event_that_differs() {
    let output = tribunal(&["doctor", "--worlds", "8..9"]);
    assert_eq!(text(&output.stdout), "deterministic: 2 worlds\nexit 0: every expectation met\n");
    let output = tribunal(&["doctor", "--worlds", "9..9", "--plant-nondeterminism"]);
    let answer = text(&output.stdout);
    assert_eq!(code(&output), 5, "{answer}");
    assert!(
        answer.starts_with("✖ world 9 first differs at event 1000:") && answer.contains("\n  B 1000 "),
        "{answer}"
    );
}

#[test]
fn doctor_names_the_first_event_that_differs_and_exits_with_5() {
    let output = tribunal(&["doctor", "tiny.toml", "--variant", "acks=1", "--plant-nondeterminism"]);
    let answer = text(&output.stdout);
    assert_eq!(code(&output), 5, "{answer}");
    assert!(answer.contains("✖ seed 1 with acks=1 first differs at event 1000:"), "{answer}");
    assert!(answer.contains("\n  A 1000 ") && answer.contains("\n  B 1000 "), "{answer}");
}

#[test]
fn an_expectation_that_is_not_met_exits_with_1_and_names_its_line() {
    let path = changed("not-met", "rto(nap) < 2s", "rto(nap) < 1ms");
    let output = tribunal(&["run", shown(&path), "--no-report", "--seed", "1"]);
    let page = text(&output.stdout);
    assert_eq!(code(&output), 1, "{page}");
    assert!(
        page.contains("✖ UNEXPECTED: rto(nap) was ") && page.contains("changed.toml:8  rto(nap) < 1ms"),
        "{page}"
    );
}

#[test]
fn a_fault_that_never_fires_exits_with_4() {
    let path = changed("never-fires", "at = \"1s\"", "when = \"acked >= 1000000\"");
    let source = fs::read_to_string(&path).expect("written").replace("  { that = \"rto(nap) < 2s\" },\n", "");
    fs::write(&path, source).expect("written");
    let output = tribunal(&["run", shown(&path), "--no-report", "--seed", "1"]);
    let page = text(&output.stdout);
    assert_eq!(code(&output), 4, "{page}");
    assert!(page.contains("? not tested: fault nap: `acked >= 1000000` was true in none of 1 run"), "{page}");
}

#[test]
fn each_expectation_that_is_not_met_has_a_command_that_repeats_it() {
    let both = "happens acked >= 10\" },\n  { that = \"acked < 10\", on = { acks = \"1\" } },\n  { that = \"acked < 11\", on = { acks = \"all\" } },\n  { that = \"acked < 12";
    let path = changed("two-failures", "happens acked >= 10", both);
    let out = path.with_file_name("out");
    let output = tribunal(&["run", shown(&path), "--out", shown(&out)]);
    assert_eq!(code(&output), 1, "{}", text(&output.stderr));
    let said = text(&output.stdout);
    let junit = fs::read_to_string(out.join("junit.xml")).expect("written");
    let artifact = RunArtifact::from_json(&fs::read_to_string(out.join("run.json")).expect("written"))
        .expect("an artifact");
    let missed: Vec<_> =
        artifact.expectations.iter().filter(|one| one.status == ExpectationStatus::NotMet).collect();
    assert!(missed[2].sentence.contains("Also not met with acks="), "{}", missed[2].sentence);
    for (expectation, variant) in missed.iter().zip(["acks=1", "acks=all"]) {
        let seed = expectation.case.as_ref().expect("one run shows it").seed.to_string();
        assert!(
            expectation.sentence.contains(&format!("with {variant} in seed {seed}")),
            "{}",
            expectation.sentence
        );
        let command = format!("report.html --variant {variant} --seed {seed}");
        assert!(said.contains(&command) && junit.contains(&command), "{command}: {said}{junit}");
        let again =
            tribunal(&["replay", shown(&out.join("report.html")), "--variant", variant, "--seed", &seed]);
        assert!(text(&again.stdout).contains("replay   identical"), "{}", text(&again.stdout));
    }
}

#[test]
fn junit_has_a_case_for_each_expectation_and_guarantee() {
    let path = changed("junit", "rto(nap) < 2s", "rto(nap) < 1ms");
    let junit = path.with_file_name("junit.xml");
    let output = tribunal(&[
        "run",
        shown(&path),
        "--no-report",
        "--seed",
        "1",
        "--variant",
        "acks=1",
        "--junit",
        shown(&junit),
    ]);
    assert_eq!(code(&output), 1);
    let document = fs::read_to_string(junit).expect("written");
    assert!(document.contains("name=\"rto(nap) &lt; 1ms\"") && document.contains("<failure"), "{document}");
    assert!(document.contains("name=\"changed.toml [acks=1]\""), "{document}");
}

#[test]
fn junit_is_green_only_if_the_exit_code_is_zero() {
    let junit = |scenario: &Path| {
        let file = scenario.with_file_name("junit.xml");
        let output =
            tribunal(&["run", shown(scenario), "--no-report", "--seed", "1", "--junit", shown(&file)]);
        (code(&output), fs::read_to_string(file).expect("written"))
    };
    let (exit, wrong) = junit(&changed("junit-wrong", "brokers = 3", "brokers = 0"));
    assert!(exit == 2 && wrong.contains("<error message=\"exit 2"), "{wrong}");
    let (exit, silent) = junit(&changed("junit-silent", "at = \"1s\"", "when = \"acked > 9000\""));
    assert!(exit == 4 && silent.contains("<error message=\"exit 4"), "{silent}");
}

#[test]
fn junit_has_the_attributes_that_ci_systems_read() {
    let document = fs::read_to_string(reported("junit-attributes", &["--seed", "1"]).join("junit.xml"))
        .expect("written");
    for variant in ["acks=1", "acks=all"] {
        let case = format!("<testcase name=\"no-acked-record-lost\" classname=\"tiny.toml [{variant}]\"");
        assert!(document.contains(&case), "{document}");
    }
    for element in document.lines().map(str::trim).filter(|line| line.starts_with("<test")) {
        assert!(element.contains(" time=\"0.000\""), "{element}");
        assert_eq!(element.contains(" classname="), element.starts_with("<testcase "), "{element}");
        assert_eq!(element.contains(" skipped="), element.starts_with("<testsuite "), "{element}");
    }
}
