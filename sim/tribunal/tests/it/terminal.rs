//! Text from a user's files stays text in a terminal.

use std::fs;

use tribunal_results::artifact::RunArtifact;

use crate::command::{done, folder, tribunal};

const SCENARIO: &str = r#"
format = 1
name = "Labels"
expect = [{ that = "holds recovers", on = { v = "two\nlines" } }]
run = { duration = "2s", seeds = 1 }
matrix.v = ["\u001b[31mred", "two\nlines"]
matrix.set.v."two\nlines".producer.shop.config = { "linger.ms" = 1 }
topic.orders = { partitions = 1, replication = 3 }
producer.shop = { topic = "orders", rate = "50/s" }
consumer.billing = { topics = ["orders"], members = 1, group = "\u001b[8m\u009b\u007f" }
"#;

/// The file's name has an escape sequence, too.
const FILE: &str = "\u{1b}[8m.toml";

#[test]
fn labels_and_names_are_shown_as_text_on_one_line() {
    let folder = folder("labels");
    fs::write(folder.join(FILE), SCENARIO).expect("written");
    let (red, two) = (r"\u{1b}[31mred", r"two\nlines");
    for (command, label) in [
        (format!("check {FILE}"), two),
        (format!("run {FILE} --no-advice --out all"), two),
        (format!("run {FILE} --no-advice --variant v={red} --out one"), red),
        (format!("replay all/report.html --variant v={two} --log short"), two),
        ("replay all/report.html --variant v=\u{1b}[31mred --log full".to_owned(), red),
        ("compare one all".to_owned(), two),
    ] {
        let output = tribunal(&folder, &command);
        let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        assert!(output.status.success() && said.contains(label), "{command:?}: {said}");
        let acting = said.lines().find(|line| line.contains(|c: char| c.is_control() && c != '\t'));
        assert_eq!(acting, None, "{command:?}");
    }
    // A report from elsewhere can have anything in any field.
    let json = fs::read_to_string(folder.join("one/run.json")).expect("written");
    fs::write(folder.join("other.json"), json.replace(r"\\u{1b}[31m", r"\u001b[31m")).expect("written");
    assert!(!done(&folder, "compare other.json all").contains('\u{1b}'));
}

#[test]
fn json_with_control_characters_stays_valid() {
    let folder = folder("json-controls");
    fs::write(folder.join("controls.toml"), SCENARIO).expect("written");
    let printed = done(&folder, "run controls.toml --json --no-advice --out out");
    let written = fs::read_to_string(folder.join("out/run.json")).expect("written");
    assert!(written.contains('\u{9b}') && !printed.contains('\u{9b}'));
    assert_eq!(RunArtifact::from_json(&printed).expect("valid").to_json(), written);
}
