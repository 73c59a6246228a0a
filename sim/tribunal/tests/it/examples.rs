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
fn the_manual_shows_the_client_as_it_is() {
    let read = |path: &str| {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
        fs::read_to_string(path).expect("a file of the project")
    };
    let page = read("../../docs/rust.md");
    let shown: Vec<&str> =
        page.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    let programs = ["examples/client.rs", "examples/exactly_once.rs"].map(read);
    assert_eq!(shown.len(), programs.len(), "every block of the page is compiled");
    for (shown, program) in shown.into_iter().zip(programs) {
        assert!(program.contains(shown), "docs/rust.md shows another program:\n{shown}");
    }
}

#[test]
fn the_guides_to_streams_show_code_that_is_tested() {
    let read = |path: &str| {
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).expect("a file of the project")
    };
    let tested = ["examples/revenue.rs", "tests/it/programs.rs", "../../engine/streams/tests/it/behavior.rs"]
        .map(read)
        .concat();
    for page in ["../../docs/streams.md", "../../docs/test-your-code.md"].map(read) {
        for shown in page.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()) {
            assert!(tested.contains(shown), "the manual shows other code:\n{shown}");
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
