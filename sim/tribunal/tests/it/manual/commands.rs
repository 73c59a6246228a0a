//! Runs the code blocks of a page, in order, in an empty directory. The line that opens a block says what it is:
//!
//! - `sh`: commands, which must succeed.
//! - `toml file=NAME` (or another language): a file that the reader saves.
//! - `text output`: a sample of what the last commands printed, or with `of="COMMAND"` what that command prints.
//!   `from="TEXT"` starts at the first line with that text and ends at an empty line; `lines=N` takes that many lines.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use expect_test::expect_file;
use regex_lite::Regex;

use super::{pages, read, root};
use crate::command::folder;

/// The value of `key=word` or `key="some words"`.
fn attribute<'a>(opening: &'a str, key: &str) -> Option<&'a str> {
    let (_, rest) = opening.split_once(&format!(" {key}="))?;
    match rest.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next(),
        None => rest.split(' ').next(),
    }
}

/// What commands print. They find the `tribunal` of this build.
fn shell(page: &str, directory: &Path, commands: &str) -> String {
    let binary = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().expect("a directory").to_owned();
    let path = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths([binary].into_iter().chain(env::split_paths(&path))).expect("a path");
    let mut shell = Command::new("sh");
    shell.args(["-ec", commands]).current_dir(directory).env("PATH", path).env_remove("COLUMNS");
    let output = shell.output().expect("sh runs");
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{page}:\n{commands}\n{out}{err}");
    out.into_owned()
}

/// The part of `printed` that a block asks for.
fn sample(page: &str, opening: &str, printed: &str) -> String {
    let from = attribute(opening, "from");
    let lines = printed.lines().skip_while(|line| from.is_some_and(|from| !line.contains(from)));
    let lines: Vec<&str> = match attribute(opening, "lines") {
        Some(count) => lines.take(count.parse().expect("a number of lines")).collect(),
        None => lines.take_while(|line| from.is_none() || !line.trim().is_empty()).collect(),
    };
    assert!(!lines.is_empty(), "{page}: {opening} finds nothing in:\n{printed}");
    lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
}

/// An estimate of time depends on the machine, so a sample gets that of the page's `block`.
fn with_time_of(block: &str, sample: &str) -> String {
    let time = Regex::new(r"\d+[smh] of CPU time").expect("a pattern");
    time.find(block).map_or(sample.into(), |own| time.replace(sample, own.as_str())).into_owned()
}

fn run(page: &str) {
    let directory = folder(&format!("manual-{}", page.replace('/', "-")));
    let text = read(page);
    let mut lines = text.lines();
    let (mut current, mut printed) = (String::new(), None);
    while let Some(line) = lines.next() {
        current.push_str(&format!("{line}\n"));
        let Some(opening) = line.strip_prefix("```") else { continue };
        let mut block: String =
            lines.by_ref().take_while(|line| *line != "```").map(|line| format!("{line}\n")).collect();
        if opening == "sh" {
            printed = Some(shell(page, &directory, &block));
        } else if opening.starts_with("text output") {
            if let Some(command) = attribute(opening, "of") {
                printed = Some(shell(page, &directory, command));
            }
            let sample = sample(page, opening, printed.as_deref().expect("a command before its sample"));
            block = with_time_of(&block, &sample);
        } else if let Some(name) = attribute(opening, "file") {
            let file = directory.join(name);
            fs::create_dir_all(file.parent().expect("a directory")).expect("created");
            fs::write(file, &block).expect("written");
        }
        current.push_str(&format!("{block}```\n"));
    }
    assert!(printed.is_some(), "{page} has no command");
    expect_file![root().join(page)].assert_eq(&current);
}

/// One test for each page, so that pages run side by side.
macro_rules! tested {
    ($($test:ident: $page:literal,)*) => {
        const TESTED: &[&str] = &[$($page),*];
        $(
            #[test]
            fn $test() {
                run($page);
            }
        )*
    };
}

tested! {
    readme: "README.md",
    ci: "docs/ci.md",
    concepts: "docs/concepts.md",
    connect: "docs/connect.md",
    investigate: "docs/investigate.md",
    lessons: "docs/lessons.md",
    mirror: "docs/mirror.md",
    rehearse: "docs/rehearse.md",
    serve: "docs/serve.md",
    settings_files: "docs/settings-files.md",
    streams: "docs/streams.md",
    swarm: "docs/swarm.md",
    test_your_settings: "docs/test-your-settings.md",
    write_a_scenario: "docs/write-a-scenario.md",
}

#[test]
fn every_page_with_a_command_or_a_sample_has_a_test() {
    let runs = |line: &str| line.trim() == "```sh" || line.trim().starts_with("```text output");
    let mut untested = pages();
    untested.retain(|page| read(page).lines().any(runs) && !TESTED.contains(&page.as_str()));
    assert!(untested.is_empty(), "add to the list above: {untested:?}");
}
