//! Every command of the manual runs as it is written there: the `sh` blocks of a page, one after the other, in an empty folder.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use expect_test::expect_file;
use tribunal_engine::config::{KEYS, Scope};
use tribunal_engine::variant::ProtocolVariant;
use tribunal_sim::scenario::action::TABLE as ACTIONS;
use tribunal_sim::scenario::profile::PROFILES;
use tribunal_sim::scenario::{Guarantee, codes};

fn manual() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs")
}

/// The blocks of a page that a reader can run.
fn commands(page: &str) -> Vec<&str> {
    let blocks = page.split("\n```sh\n").skip(1);
    blocks.map(|block| block.split("\n```").next().unwrap_or_default()).collect()
}

fn run(name: &str) {
    let page = fs::read_to_string(manual().join(name)).expect("a page of the manual");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("manual").join(name);
    if folder.exists() {
        fs::remove_dir_all(&folder).expect("an old folder goes");
    }
    fs::create_dir_all(&folder).expect("a folder");
    let commands = commands(&page);
    assert!(!commands.is_empty(), "{name} has no command");
    let binary = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().expect("a folder").to_owned();
    let path = env::join_paths(
        [binary].into_iter().chain(env::split_paths(&env::var_os("PATH").unwrap_or_default())),
    );
    let path = path.expect("a path");
    for command in commands {
        let output = Command::new("sh")
            .args(["-ec", command])
            .current_dir(&folder)
            .env("PATH", &path)
            .output()
            .expect("sh runs");
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{name}:\n{command}\n\n{out}{err}");
    }
}

/// One line of a table, with what would end a cell written otherwise.
fn row(cells: &[&str]) -> String {
    let cells: Vec<String> = cells.iter().map(|cell| cell.replace('|', "\\|").replace('\n', " ")).collect();
    format!("| {} |\n", cells.join(" | "))
}

fn table(title: &str, head: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let rule: Vec<&str> = head.iter().map(|_| "---").collect();
    let rows: String =
        rows.into_iter().map(|cells| row(&cells.iter().map(String::as_str).collect::<Vec<_>>())).collect();
    format!("\n## {title}\n\n{}|{}|\n{rows}", row(head), rule.join("|"))
}

/// The reference tables, from the tables the program itself reads. `UPDATE_EXPECT=1 cargo test` writes them anew.
#[test]
fn the_reference_says_what_the_program_knows() {
    let code = |text: &str| format!("`{text}`");
    let mut page =
        "# Reference\n\nThese tables are made from the program. `tribunal explain WORD` has the same.\n"
            .to_owned();
    let guarantees = Guarantee::ALL.iter().map(|one| vec![code(one.name()), one.definition().to_owned()]);
    page.push_str(&table("Guarantees", &["Name", "What it says"], guarantees));
    let actions = ACTIONS.iter().map(|one| {
        let keys: Vec<String> = one.keys.iter().map(|key| code(key)).collect();
        vec![code(one.name), keys.join(" "), one.hardware.to_string(), one.meaning.to_owned()]
    });
    page.push_str(&table("Actions of faults", &["Action", "Keys", "Hardware", "What happens"], actions));
    let profiles = PROFILES.iter().map(|one| vec![code(one.name), one.description.to_owned()]);
    page.push_str(&table("Profiles", &["Profile", "Stands for"], profiles));
    let bugs =
        ProtocolVariant::NAMED.iter().map(|(name, _, meaning)| vec![code(name), (*meaning).to_owned()]);
    page.push_str(&table("Protocols: the safe one, and planted bugs", &["Protocol", "What it does"], bugs));
    for scope in [Scope::Broker, Scope::Topic, Scope::Producer, Scope::Consumer] {
        let settings = KEYS.iter().filter(|key| key.scope == scope);
        let rows = settings.map(|key| vec![code(key.name), code(key.default), key.doc.to_owned()]);
        page.push_str(&table(
            &format!("Settings of a {scope}"),
            &["Setting", "Kafka's default", "What it does"],
            rows,
        ));
    }
    let codes = codes::ALL
        .iter()
        .map(|one| vec![one.id.to_owned(), one.title.to_owned(), one.explanation.to_owned()]);
    page.push_str(&table("Messages of `tribunal check`", &["Code", "Message", "What to do"], codes));
    expect_file![manual().join("reference.md")].assert_eq(&page);
}

#[test]
fn choose_settings() {
    run("choose-settings.md");
}

#[test]
fn test_a_change() {
    run("test-a-change.md");
}

#[test]
fn exactly_once() {
    run("exactly-once.md");
}

#[test]
fn write_a_scenario() {
    run("write-a-scenario.md");
}

#[test]
fn faults() {
    run("faults.md");
}

#[test]
fn read_the_report() {
    run("read-the-report.md");
}

#[test]
fn shrink() {
    run("shrink.md");
}

#[test]
fn ci() {
    run("ci.md");
}

#[test]
fn many_machines() {
    run("many-machines.md");
}

#[test]
fn serve() {
    run("serve.md");
}

#[test]
fn what_has_no_counterpart() {
    run("no-counterpart.md");
}

#[test]
fn every_page_is_in_the_list_and_every_link_leads_somewhere() {
    let index = fs::read_to_string(manual().join("README.md")).expect("the list of pages");
    for entry in fs::read_dir(manual()).expect("the manual") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().and_then(|name| name.to_str()).expect("a name").to_owned();
        if !name.ends_with(".md") {
            continue;
        }
        assert!(name == "README.md" || index.contains(&format!("({name})")), "{name} is not in the list");
        let page = fs::read_to_string(&path).expect("readable");
        for link in page.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            let file = link.split('#').next().unwrap_or_default();
            let leads = file.is_empty() || file.contains("://") || manual().join(file).exists();
            assert!(leads, "{name}: {link} leads nowhere");
        }
    }
}
