//! `tribunal list` and `tribunal completions`.

use std::fs;
use std::process::Command;

use crate::command::{done, folder, lesson, refused, tribunal};

fn files(listed: &str) -> Vec<&str> {
    listed.lines().filter_map(|line| line.split(' ').next()).collect()
}

#[test]
fn the_list_has_lessons_then_known_bugs() {
    let folder = folder("list");
    let names = |directory: &str| -> Vec<String> {
        let files = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../scenarios")
            .join(directory)
            .read_dir();
        let files =
            files.expect("a directory").map(|file| file.expect("an entry").file_name().display().to_string());
        files.filter_map(|file| Some(format!("{directory}{}", file.strip_suffix(".toml")?))).collect()
    };
    let all = [names(""), names("museum/")].concat();
    let listed = done(&folder, "list");
    let shown = files(&listed);
    assert!(shown.len() == all.len() && all.iter().all(|name| shown.contains(&name.as_str())), "{listed}");
    assert!(shown.is_sorted_by_key(|name| name.starts_with("museum/")), "{listed}");
}

#[test]
fn match_looks_at_file_name_hypothesis_and_tags_in_any_case() {
    let folder = folder("match");
    let acks = lesson("acks");
    let other = lesson("eager-gap");
    let other = other.replace("\nname = \"", "\nname = \"Billing ");
    let other = other.replace("\nhypothesis = \"", "\nhypothesis = \"Payroll ");
    fs::write(folder.join("one.toml"), acks).expect("written");
    fs::write(folder.join("invoices.toml"), other.replace("tags = [", "tags = [\"ledger\", "))
        .expect("written");
    for word in ["INVOICES", "billing", "payroll", "Ledger"] {
        assert_eq!(files(&done(&folder, &format!("list . --match {word}"))), ["./invoices.toml"], "{word}");
    }
    let nothing = tribunal(&folder, "list . --match zookeeper");
    assert_eq!((nothing.status.code(), nothing.stdout.len()), (Some(4), 0));
    assert!(String::from_utf8_lossy(&nothing.stderr).contains("no scenario matches `zookeeper`"));
}

#[test]
fn a_directory_that_is_named_is_listed_by_path_and_not_in_parts() {
    let folder = folder("list-directory");
    fs::create_dir_all(folder.join("scenarios/museum")).expect("a directory");
    for file in ["scenarios/z.toml", "scenarios/museum/a.toml"] {
        fs::write(folder.join(file), lesson("acks")).expect("written");
    }
    assert_eq!(files(&done(&folder, "list")), ["scenarios/z.toml", "scenarios/museum/a.toml"]);
    assert_eq!(files(&done(&folder, "list scenarios")), ["scenarios/museum/a.toml", "scenarios/z.toml"]);
    assert!(refused(&folder, "list acks").contains("use --match acks"));
}

#[test]
fn bash_completes_commands_and_flags() {
    let folder = folder("completions");
    fs::write(folder.join("script"), done(&folder, "completions bash")).expect("written");
    let ask = r#"source ./script
        COMP_WORDS=(tribunal shr) COMP_CWORD=1; _tribunal tribunal shr tribunal; echo "${COMPREPLY[*]}"
        COMP_WORDS=(tribunal list --ma) COMP_CWORD=2; _tribunal tribunal --ma list; echo "${COMPREPLY[*]}"
        COMP_WORDS=(tribunal tr) COMP_CWORD=1; _tribunal tribunal tr tribunal; echo "${COMPREPLY[*]}"
        COMP_WORDS=(tribunal run lead) COMP_CWORD=2; _tribunal tribunal lead run; echo "${COMPREPLY[*]}"
        COMP_WORDS=(tribunal explain min.ins) COMP_CWORD=2; _tribunal tribunal min.ins explain; echo "${COMPREPLY[*]}""#;
    let output = Command::new("bash").args(["-c", ask]).current_dir(&folder).output().expect("bash runs");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "shrink\n--match\ntrial try\nleader-crash\nmin.insync.replicas\n"
    );
    for shell in ["zsh", "fish"] {
        assert!(done(&folder, &format!("completions {shell}")).contains("shrink"), "{shell}");
    }
    let unknown = tribunal(&folder, "completions csh");
    assert!(unknown.status.code() == Some(2) && String::from_utf8_lossy(&unknown.stderr).contains("bash"));
}
