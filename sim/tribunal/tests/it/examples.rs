//! The examples do what they say. `cargo test` builds them.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::serve::Served;

/// What an example prints.
fn example(name: &str, arguments: &[&str]) -> String {
    let binary = Path::new(env!("CARGO_BIN_EXE_tribunal")).with_file_name("examples").join(name);
    let output = Command::new(&binary).args(arguments).output();
    let output =
        output.unwrap_or_else(|error| panic!("{}: {error}; cargo build --examples", binary.display()));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn a_protocol_of_ones_own_loses_something_without_sync_and_nothing_with_it() {
    let said = example("protocol", &[]);
    assert!(said.starts_with("without sync: seed ") && said.ends_with("100 seeds lose nothing\n"), "{said}");
}

#[test]
fn the_manual_shows_code_that_is_tested() {
    let read = |path: &str| {
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).expect("a file of the project")
    };
    let programs = [
        "examples/client.rs",
        "examples/exactly_once.rs",
        "examples/revenue.rs",
        "examples/secured.rs",
        "tests/it/programs.rs",
        "../../engine/streams/tests/it/behavior.rs",
    ];
    let tested = programs.map(read).concat();
    for page in ["../../docs/rust.md", "../../docs/streams.md"] {
        for shown in read(page).split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()) {
            assert!(tested.contains(shown), "{page} shows other code:\n{shown}");
        }
    }
}

#[test]
fn a_client_writes_and_reads() {
    let served = Served::start(&["--port", "0", "--brokers", "1"]);
    let said = example("client", &[&served.bootstrap[0].to_string()]);
    assert!(said.starts_with("orders/") && said.ends_with("has Some(b\"a book\")\n"), "{said}");
    assert_eq!(served.stop(), (Some(0), String::new()));
}
