//! Rules of the tree, as tests.
//!
//! THINK HARD ABOUT THE LAYERING BEFORE CHANGING THE TABLE BELOW: a module may use only the modules its row names.

use std::fs;
use std::path::{Path, PathBuf};

/// Module -> what it may name with `crate::`.
const VOCABULARY: &[&str] = &[
    "id",
    "epoch",
    "offset",
    "time",
    "rng",
    "error",
    "file_range",
    "message",
    "variant",
    "event",
    "config",
    "sorted",
    "indexed",
    "metrics",
];
const LAYERS: &[(&str, &[&str])] = &[
    ("id", &["epoch", "offset"]),
    ("epoch", &[]),
    ("offset", &[]),
    ("time", &[]),
    ("rng", &["time"]),
    ("error", &[]),
    ("file_range", &[]),
    ("variant", &[]),
    ("sorted", &[]),
    ("indexed", &[]),
    ("metrics", &["id", "offset", "time"]),
    ("codec", &["id", "epoch", "offset", "time", "error", "file_range", "rng"]),
    ("message", &["id", "epoch", "offset", "time", "error", "file_range", "codec"]),
    ("event", &["id", "epoch", "offset", "message"]),
    ("config", &["message", "time", "record", "variant"]),
    ("storage", &["id", "offset", "file_range", "record"]),
    ("record", &[]),
    ("wire", &["codec"]),
    ("fetch_session", &[]),
    ("log", &["record", "storage"]),
    ("metadata", &["record"]),
    ("machine", &["storage"]),
    ("replica", &["record", "log", "storage", "metadata", "machine"]),
    ("quorum", &["record", "log", "storage", "metadata", "machine"]),
    ("group", &[]),
    ("transaction", &["codec"]),
    ("access", &["record", "metadata", "machine", "wire"]),
    ("controller", &["access", "log", "metadata", "machine", "quorum", "storage", "wire"]),
    (
        "broker",
        &[
            "access",
            "record",
            "log",
            "storage",
            "metadata",
            "machine",
            "replica",
            "quorum",
            "wire",
            "group",
            "transaction",
            "fetch_session",
        ],
    ),
    ("driver", &["broker", "controller", "quorum", "log", "machine", "record", "storage", "wire"]),
    ("client", &["driver", "record", "wire", "storage", "fetch_session"]),
];
/// Modules that may name the vocabulary besides their row.
const USES_VOCABULARY: &[&str] = &[
    "record",
    "wire",
    "fetch_session",
    "log",
    "metadata",
    "machine",
    "replica",
    "quorum",
    "group",
    "transaction",
    "access",
    "controller",
    "broker",
    "driver",
    "client",
];

/// The rooms of the simulation, in order: a room may use only rooms that its row names. `sim/ARCHITECTURE.md` walks
/// through them.
const ROOMS: &[(&str, &[&str])] = &[
    ("evidence", &[]),
    ("ledger", &["evidence"]),
    ("checker", &["evidence", "ledger"]),
    ("run", &["evidence", "ledger", "checker"]),
    ("judge", &["evidence", "ledger", "checker", "run"]),
    ("campaign", &["evidence", "run", "judge"]),
    ("report", &["evidence", "run", "judge", "campaign"]),
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").to_owned()
}

#[expect(clippy::disallowed_methods, reason = "the entries are sorted")]
fn rust_files(directory: &Path, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<PathBuf> =
        fs::read_dir(directory).into_iter().flatten().filter_map(|entry| Some(entry.ok()?.path())).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            rust_files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// The directories of the workspace's crates.
fn members() -> Vec<String> {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).expect("the workspace's manifest");
    let list = manifest.lines().find(|line| line.starts_with("members = ")).expect("its members");
    list.split('"').skip(1).step_by(2).map(str::to_owned).collect()
}

fn sources() -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    for part in members() {
        for folder in ["src", "tests", "benches"] {
            rust_files(&root().join(&part).join(folder), &mut files);
        }
    }
    files
        .into_iter()
        .map(|path| (path.clone(), fs::read_to_string(&path).expect("a readable source file")))
        .collect()
}

/// Everything named with `crate::` in a text, but comments.
fn named(text: &str) -> Vec<String> {
    let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let names = code.flat_map(|line| line.split("crate::").skip(1));
    let name = |rest: &str| rest.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect::<String>();
    names.map(name).filter(|name| !name.is_empty()).collect()
}

/// The first part of a path below `source`, if the file is there: the module it belongs to.
fn module_of(path: &Path, source: &Path) -> Option<String> {
    let first = path.strip_prefix(source).ok()?.components().next()?;
    let module = first.as_os_str().to_string_lossy().replace(".rs", "");
    (!["lib", "main"].contains(&module.as_str())).then_some(module)
}

#[test]
fn every_module_keeps_to_its_layer() {
    let mut broken = Vec::new();
    let source = root().join("engine/src");
    for (path, text) in sources() {
        let Some(module) = module_of(&path, &source) else { continue };
        let row = LAYERS.iter().find(|(name, _)| *name == module);
        let Some((_, allowed)) = row else {
            broken.push(format!("{module} has no row in the layer table"));
            continue;
        };
        for used in named(&text) {
            let vocabulary =
                USES_VOCABULARY.contains(&module.as_str()) && VOCABULARY.contains(&used.as_str());
            if used != module && !allowed.contains(&used.as_str()) && !vocabulary {
                broken.push(format!("{}: {module} may not use {used}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn every_room_of_the_simulation_uses_only_rooms_before_it() {
    for (index, (room, allowed)) in ROOMS.iter().enumerate() {
        let before = |used: &str| ROOMS.iter().take(index).any(|(earlier, _)| *earlier == used);
        assert!(allowed.iter().all(|used| before(used)), "{room} names a room that is not before it");
    }
    let mut broken = Vec::new();
    let source = root().join("sim/src");
    for (path, text) in sources() {
        let Some(room) = module_of(&path, &source) else { continue };
        // Tests and their hand-made runs may look at everything.
        let tests = ["tests.rs", "sample.rs"].iter().any(|name| path.ends_with(name));
        if tests || path.components().any(|part| part.as_os_str() == "tests") {
            continue;
        }
        let Some((_, allowed)) = ROOMS.iter().find(|(name, _)| *name == room) else {
            broken.push(format!("{room} has no row in the table of rooms"));
            continue;
        };
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for used in named(code).into_iter().filter(|used| *used != room && !allowed.contains(&used.as_str()))
        {
            broken.push(format!("{}: {room} may not use {used}", path.display()));
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn rules_and_lookups_know_no_checker_and_the_ledger_no_guarantee() {
    let mut broken = Vec::new();
    for (path, text) in sources().into_iter().filter(|(path, _)| !path.ends_with("tests.rs")) {
        let is_in = |directory: &str| path.starts_with(root().join("sim/src").join(directory));
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let mut used = code.split("crate::checker::").skip(1).chain(code.split("super::super::").skip(1));
        if (is_in("checker/rule") || is_in("checker/trail"))
            && used.any(|rest| !rest.starts_with("FinishedRun"))
            || (is_in("ledger") || is_in("checker/rule")) && code.contains("Guarantee")
        {
            broken.push(path.display().to_string());
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn every_file_opens_with_what_it_is() {
    let silent: Vec<String> = sources()
        .into_iter()
        .filter(|(_, text)| !text.starts_with("//!"))
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert!(silent.is_empty(), "no `//!` at the top of:\n{}", silent.join("\n"));
}

#[test]
fn nothing_is_left_to_be_fixed_later() {
    let marks = [["FIX", "ME"].concat(), ["TO", "DO"].concat(), ["XX", "X"].concat()];
    let marked: Vec<String> = sources()
        .into_iter()
        .filter(|(_, text)| marks.iter().any(|mark| text.contains(mark.as_str())))
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert!(marked.is_empty(), "open marks in:\n{}", marked.join("\n"));
}
