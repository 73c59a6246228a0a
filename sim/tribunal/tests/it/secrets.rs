//! No output has a secret of a settings file, of a scenario or of a command. Every secret in these tests contains `hunter`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::command::{folder, tribunal};
use crate::serve::Served;

/// Lines that are not settings.
const PASTED: &str = "hunter2\nswordhunter\nssl.key.passwordhunter\nhunter two\nhunter==\n";
const SPRING: &str = "spring.kafka.producer.acks=${level}\nlevel=1\nstripe.key=sk_live_hunter\nbilling.stripe=${stripe.key}\n\
    billing.name=${stripe.key}\noauth.client.id=hunter\n";

fn texts(folder: &Path) -> Vec<String> {
    let files = fs::read_dir(folder).expect("a directory").map(|entry| entry.expect("an entry").path());
    files.map(|file| fs::read_to_string(file).expect("text")).collect()
}

#[test]
fn trial_and_new_write_no_secret_anywhere() {
    let folder = folder("secrets");
    fs::write(folder.join("app.properties"), format!("{SPRING}{PASTED}")).expect("written");
    fs::write(folder.join("server.properties"), format!("num.partitions=1\n{PASTED}")).expect("written");
    fs::write(folder.join("invalid.properties"), "acks=1\n=hunter\nshop.key=hunter\\uhunter\n")
        .expect("written");
    let files = "--producer app.properties --broker server.properties";
    for (command, code, says) in [
        (format!("trial --seed 1 --no-advice --out out --junit out/junit.xml {files}"), 0, "acks=1"),
        (format!("new starter {files}"), 0, "starter"),
        ("check starter.toml".to_owned(), 0, "does not look like a setting"),
        ("trial --producer invalid.properties".to_owned(), 2, "a value without a name"),
        (
            "serve --port 0 --config invalid.properties".to_owned(),
            2,
            "invalid.properties:3: an invalid escape",
        ),
    ] {
        let output = tribunal(&folder, &command);
        let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        assert!(
            output.status.code() == Some(code) && said.contains(says) && !said.contains("hunt"),
            "{command}: {said}"
        );
    }
    let mut written = texts(&folder.join("out"));
    assert!(written.len() >= 3 && written.iter().any(|text| text.contains("stripe.key=(hidden)")));
    written.push(fs::read_to_string(folder.join("starter.toml")).expect("written"));
    assert!(written.iter().all(|text| !text.contains("hunter")));
}

#[test]
fn serve_names_only_the_number_of_a_line_that_is_not_a_setting() {
    let file = folder("secrets-served").join("server.properties");
    fs::write(&file, format!("num.partitions=1\n{PASTED}")).expect("written");
    let served = Served::start(&["--port", "0", "--brokers", "1", "--config", file.to_str().expect("UTF-8")]);
    let (code, said) = served.stop();
    assert!(
        code == Some(0) && said.contains("server.properties:2: this line and 4 more are not settings"),
        "{said}"
    );
    assert!(!said.contains("hunter"), "{said}");
}

#[test]
fn a_report_has_no_foreign_setting_of_its_scenario() {
    let folder = folder("secrets-scenario");
    let scenario = "format = 1\nname = 'A'\nrun.duration = '1s'\ntopic.t = { partitions = 1, replication = 3 }\n[producer.p]\ntopic = 't'\n\
        rate = '10/s'\nproperties = \"acks=all\\nstripe.key=hunter\"\n\
        config.'sasl.kerberos.kinit.cmd' = 'kinit hunter'\n";
    fs::write(folder.join("a.toml"), scenario).expect("written");
    let output = tribunal(&folder, "run a.toml --seed 1 --no-advice --out out");
    let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
    assert!(output.status.success() && !said.contains("hunter"), "{said}");
    let written = texts(&folder.join("out"));
    assert!(written.iter().any(|text| text.contains("stripe.key=(hidden)")));
    assert!(written.iter().all(|text| !text.contains("hunter")));
}

#[test]
fn try_repeats_neither_the_arguments_nor_the_output_of_a_command() {
    let folder = folder("secrets-try");
    fs::write(folder.join("orders"), "one\n").expect("written");
    // A log of an earlier release, which everybody could read.
    fs::write(folder.join("app-0.log"), "").expect("written");
    for (arguments, says) in [
        ("TOKEN=hunter", "put `--` before"),
        ("-- TOKEN=hunter true", "cannot start the first word"),
        ("--start-timeout 1s -- echo hunter", "Its output is in ./app-0.log"),
    ] {
        let output = tribunal(
            &folder,
            &format!("try --input orders=orders --port 0 --out . --junit junit.xml {arguments}"),
        );
        let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        assert!(output.status.code() == Some(2) && said.contains(says) && !said.contains("hunter"), "{said}");
    }
    let log = folder.join("app-0.log");
    assert_eq!(fs::metadata(&log).expect("a log").permissions().mode() & 0o777, 0o600);
    assert!(fs::read_to_string(&log).expect("text").contains("hunter"));
    assert_eq!(texts(&folder).iter().filter(|text| text.contains("hunter")).count(), 1);
}
