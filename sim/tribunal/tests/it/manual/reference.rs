//! The reference pages, from the tables that the program itself reads.

use expect_test::expect_file;
use tribunal_engine::config::{KEYS, Scope};
use tribunal_engine::variant::ProtocolVariant;
use tribunal_scenario::action::TABLE as ACTIONS;
use tribunal_scenario::profile::PROFILES;
use tribunal_scenario::{Guarantee, codes, expr};

use super::{read, root};

fn code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{text}`") }
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let cell = |text: String| text.replace('|', "\\|").replace('\n', " ");
    let rows: String = rows.map(|cells| format!("| {} |\n", cells.map(cell).join(" | "))).collect();
    format!("| {} |\n|{}\n{rows}", head.join(" | "), "---|".repeat(N))
}

fn expect_page(name: &str, title: &str, introduction: &str, body: &str) {
    let page = format!("# {title}\n\n{introduction}\nThis page is generated from the program.\n{body}");
    expect_file![root().join("docs/reference").join(name)].assert_eq(&page);
}

#[test]
fn guarantees() {
    let entry = |one: &Guarantee| format!("\n## {}\n\n{}\n", one.name(), one.definition());
    let introduction = "What each run is checked for. [Concepts](../concepts.md) explains the four verdicts.";
    expect_page(
        "guarantees.md",
        "Guarantees",
        introduction,
        &Guarantee::ALL.iter().map(entry).collect::<String>(),
    );
}

#[test]
fn faults() {
    let mut body = "\n## Actions\n".to_owned();
    for one in ACTIONS {
        let keys: Vec<String> = one.keys.iter().map(|key| code(key)).collect();
        let keys = if keys.is_empty() { String::new() } else { format!("Keys: {}. ", keys.join(", ")) };
        body.push_str(&format!(
            "\n### {}\n\n{}\n\n{keys}Occurs on {}.\n",
            one.name,
            one.meaning,
            one.hardware.label()
        ));
    }
    body.push_str("\n## Profiles\n");
    body.extend(PROFILES.iter().map(|one| format!("\n### {}\n\n{}\n", one.name, one.description)));
    body.push_str("\n## Protocols and injected bugs\n\n");
    body.extend(ProtocolVariant::NAMED.iter().map(|(name, _, meaning)| format!("- `{name}`: {meaning}\n")));
    let introduction = "The values of a fault's `action`, and of a cluster's `profile` and `protocol`. [Write a scenario](../write-a-scenario.md#add-faults) has examples.";
    expect_page("faults.md", "Fault actions, profiles and injected bugs", introduction, &body);
}

#[test]
fn settings() {
    let section = |scope: Scope| {
        let keys = KEYS.iter().filter(|key| key.scope == scope);
        let rows = keys.map(|key| [code(key.name), code(key.default), key.doc.to_owned()]);
        format!(
            "\n## Settings of a {scope}\n\n{}",
            table(["Setting", "Kafka's default", "Description"], rows)
        )
    };
    let body = [Scope::Broker, Scope::Topic, Scope::Producer, Scope::Consumer].map(section).concat();
    let introduction = "The Kafka settings that Tribunal implements. `tribunal explain SETTING` prints one.";
    expect_page("settings.md", "Kafka settings", introduction, &body);
}

#[test]
fn diagnostics() {
    let body: String = codes::ALL
        .iter()
        .map(|one| format!("\n## {}: {}\n\n{}\n", one.id, one.title, one.explanation))
        .collect();
    let introduction = "The errors and warnings of `tribunal check`. `tribunal explain CODE` prints one, with its\n[limits](limits.md).";
    expect_page("diagnostics.md", "Diagnostics", introduction, &body);
}

#[test]
fn measures() {
    let (start, end) = ("<!-- measures -->\n", "<!-- end -->");
    let page = read("docs/measures.md");
    let (before, rest) = page.split_once(start).expect("the start of the table");
    let (_, after) = rest.split_once(end).expect("the end of the table");
    let rows =
        expr::measures().map(|(name, about, meaning)| [format!("`{name}{about}`"), meaning.to_owned()]);
    let table = table(["Measure", "Meaning"], rows);
    expect_file![root().join("docs/measures.md")]
        .assert_eq(&format!("{before}{start}\n{table}\n{end}{after}"));
}
