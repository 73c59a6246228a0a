//! Which crate may import which, as `sim/ARCHITECTURE.md` describes it. Tests of a crate may import more.

use std::fs;
use std::path::{Path, PathBuf};

use toml::Table;

const COMPONENTS: &str = "engine connect mirror streams";
const MODELS: &str = "capture-model mirror-model stream-model";

/// The crates of the workspace that a crate may import, all without `tribunal-`; `None` for any.
fn allowed(name: &str) -> Option<String> {
    let names = match name {
        "pattern" | "process" | "registry" | "results" => "",
        "security" => "pattern",
        "engine" => "pattern security",
        "connect" => "engine pattern security",
        "exporter" | "serve" => "engine security",
        "streams" | "runtime" | "settings" | "worlds" => "engine",
        "mirror" => "engine connect pattern",
        "capture-model" => "engine connect",
        "stage" => "engine security serve",
        "mirror-model" => "engine mirror",
        "stream-model" => "engine streams",
        "reports" => "results",
        "alerts" => "engine exporter process results settings",
        "scenario" => &format!("{COMPONENTS} {MODELS} settings"),
        "sim" => &format!("{COMPONENTS} {MODELS} settings runtime scenario results alerts worlds"),
        "load" => "engine security process settings scenario results sim",
        "try" => "engine registry serve stage process scenario results",
        "tribunal" | "bench" => return None,
        _ => panic!("say here what the crate {name} may import"),
    };
    Some(names.to_owned())
}

fn manifest(directory: &Path) -> Table {
    fs::read_to_string(directory.join("Cargo.toml")).expect("a manifest").parse().expect("TOML")
}

/// The name, the directory and the dependencies of every crate, on any target.
fn crates() -> Vec<(String, PathBuf, Vec<String>)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let workspace = manifest(&root);
    let members = workspace["workspace"]["members"].as_array().expect("a list");
    let read = |member: &toml::Value| {
        let directory = root.join(member.as_str().expect("a path"));
        let own = manifest(&directory);
        let targets = own.get("target").and_then(toml::Value::as_table).into_iter().flat_map(Table::values);
        let tables = targets.filter_map(toml::Value::as_table).chain([&own]);
        let lists = tables.flat_map(|table| ["dependencies", "build-dependencies"].map(|key| table.get(key)));
        let dependencies = lists.filter_map(|list| list?.as_table()).flat_map(Table::keys).cloned().collect();
        let name = own["package"]["name"].as_str().expect("a name").trim_start_matches("tribunal-");
        (name.to_owned(), directory, dependencies)
    };
    members.iter().map(read).collect()
}

#[test]
fn every_crate_imports_only_what_it_may() {
    for (name, _, dependencies) in crates() {
        let Some(allowed) = allowed(&name) else { continue };
        for used in dependencies.iter().filter(|used| used.starts_with("tribunal")) {
            let used = used.trim_start_matches("tribunal-");
            assert!(allowed.split(' ').any(|one| one == used), "{name} may not import {used}");
        }
    }
}

#[test]
fn turmoil_and_the_libraries_of_the_command_stay_in_their_crates() {
    let owners = [
        ("turmoil", "runtime"),
        ("turmoil-net", "runtime"),
        ("clap", "serve tribunal"),
        ("indicatif", "tribunal"),
        ("quick-junit", "tribunal"),
        ("mimalloc", "tribunal"),
    ];
    for (library, owner) in owners {
        let users = crates()
            .into_iter()
            .filter(|(name, _, used)| name != "bench" && used.iter().any(|one| one == library));
        assert_eq!(users.map(|(name, ..)| name).collect::<Vec<_>>().join(" "), owner, "{library}");
    }
}

#[test]
fn every_other_crate_says_that_it_is_internal() {
    for (name, directory, _) in
        crates().into_iter().filter(|(name, ..)| !["tribunal", "bench"].contains(&name.as_str()))
    {
        let description = manifest(&directory)["package"]["description"].to_string();
        assert!(
            description.contains("Internal to Tribunal: use the crate `tribunal`"),
            "{name}: {description}"
        );
    }
}
