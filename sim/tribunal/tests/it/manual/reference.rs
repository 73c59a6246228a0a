//! The reference pages, from the tables that the program itself reads.

use expect_test::expect_file;
use tribunal_engine::config::{KEYS, Scope};
use tribunal_engine::variant::ProtocolVariant;
use tribunal_scenario::action::TABLE as ACTIONS;
use tribunal_scenario::profile::PROFILES;
use tribunal_scenario::schema::{IfAbsent, Key, Type};
use tribunal_scenario::version::DIFFERENCES;
use tribunal_scenario::{Guarantee, codes, expr, tables};
use tribunal_sim::judge::invariant::{self, Invariant};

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
fn invariants() {
    let section = |(title, some): (&str, &[Invariant])| {
        let rows = some.iter().map(|one| [code(one.name), one.rule.to_owned(), one.source.to_owned()]);
        format!("\n## {title}\n\n{}", table(["Invariant", "Rule", "Source"], rows))
    };
    let introduction = "The rules that the measure `broken-invariants` checks. [Search with random scenarios](../swarm.md#invariants) says when they apply.";
    expect_page("invariants.md", "Invariants", introduction, &invariant::ALL.map(section).concat());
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
    let versions = DIFFERENCES.iter().map(|one| {
        let changed = one.changed_in.iter().map(|(major, minor, patch)| format!("{major}.{minor}.{patch}"));
        let since = format!("{}.{}", one.since.0, one.since.1);
        [since, changed.collect::<Vec<_>>().join(", "), one.what.to_owned(), one.source.to_owned()]
    });
    body.push_str("\n## Kafka versions\n\n");
    body.push_str(&table(["From", "Changed in", "Until then", "Source"], versions));
    let introduction = "The values of a fault's `action`, and of a cluster's `profile`, `protocol` and `kafka`. [Write a scenario](../write-a-scenario.md#add-faults) has examples.";
    expect_page("faults.md", "Fault actions, profiles and injected bugs", introduction, &body);
}

fn values(takes: Type) -> String {
    /// Longer lists are those of actions and protocols.
    const WORDS_MAX: usize = 10;
    match takes {
        Type::Format | Type::Integer(1, 1) => "1".to_owned(),
        Type::Integer(min, max) => format!("{min} to {max}"),
        Type::Word(words) if words().len() > WORDS_MAX => "a name from [this list](faults.md)".to_owned(),
        Type::Word(words) => words().into_iter().map(code).collect::<Vec<_>>().join(", "),
        Type::Settings(Some(scope)) => format!("[{scope} settings](settings.md#settings-of-a-{scope})"),
        Type::Text(form) | Type::Names(form) => form.to_owned(),
        Type::Boolean => "`true`, `false`".to_owned(),
        Type::Texts => "list of strings".to_owned(),
        Type::Distribution => "duration, range or [distribution](#a-distribution)".to_owned(),
        Type::Seeds => "count, range or list".to_owned(),
        Type::Records | Type::Rows => "number or range".to_owned(),
        Type::Replicas => "list".to_owned(),
        Type::Map | Type::Headers | Type::Settings(None) | Type::Table(_) | Type::Wan(_) => {
            "table".to_owned()
        }
        Type::Named(_) => "tables with names".to_owned(),
        Type::CountOrTable(_) => "number or table".to_owned(),
        Type::TextOrTable(_) => "string or table".to_owned(),
        Type::Selections | Type::List(_) | Type::Picks(_) | Type::StreamSteps(_) => {
            "list of tables".to_owned()
        }
        Type::RateOrSteps(_) => "rate in records or bytes, or list of tables".to_owned(),
    }
}

#[test]
fn scenario_keys() {
    let row = |key: &Key| {
        let default = match key.if_absent {
            IfAbsent::Error => "required".to_owned(),
            IfAbsent::Value(toml) => code(toml),
            IfAbsent::Described(text) => text.to_owned(),
        };
        let meaning = format!("{}. {}", key.meaning, key.note);
        [code(key.name), values(key.takes), default, meaning.trim_end().to_owned()]
    };
    let mut body = String::new();
    for section in tables().chunk_by(|one, next| one.heading == next.heading) {
        let mut rows: Vec<[String; 4]> = Vec::new();
        for row in section.iter().flat_map(|keys| keys.own).map(row) {
            if !rows.contains(&row) {
                rows.push(row);
            }
        }
        let table = table(["Key", "Value", "Default", "Meaning"], rows.into_iter());
        body.push_str(&format!("\n## {}\n\n{table}", section[0].heading));
    }
    let introduction = "Every key of a scenario file. `tribunal explain KEY` prints one. [Scenario format](../scenario-format.md) explains the\n\
        [units](../scenario-format.md#units) and how the tables behave, and [Limits](limits.md) lists the largest values.";
    expect_page("scenario-keys.md", "Scenario keys", introduction, &body);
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
