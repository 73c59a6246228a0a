//! Scenario files: from TOML to a validated plan.
//!
//! ```text
//! text -> bundle (every file it names) -> tree (every syntax error at once, includes merged)
//!      -> variants of the matrix -> a table for each topic and client -> Plan (every problem at once)
//! ```
//!
//! [`load`] and [`parse`] answer with a [`Scenario`] and its warnings, or with every problem of the file: code,
//! line, column, the offending text and what would be right. What the format defines and this version cannot do is
//! refused by name, never ignored. A plan is data: nothing here runs anything, draws random numbers or knows the
//! simulation. `docs/scenario-format.md` describes the format for people who write files.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

pub mod action;
mod bundle;
pub mod codes;
mod counted;
pub mod diagnostic;
pub mod disk_fault;
pub mod distribution;
pub mod draft;
pub mod expect;
pub mod expr;
mod file;
pub mod file_loss;
pub mod guarantee;
mod include;
mod json_schema;
mod lexer;
pub mod limits;
mod matrix;
pub mod metric;
mod overlay;
pub mod plan;
pub mod profile;
mod read;
pub mod reassignment;
mod render;
pub mod request_fault;
pub mod schema;
mod secrets;
pub mod seeds;
mod settings;
pub mod sweep;
mod syntax;
pub mod target;
pub mod timer;
mod tree;
pub mod units;
mod validate;

use bundle::Bundle;
pub use bundle::{Places, place, resolved, with_kafka, with_scale};
pub use counted::table_name;
pub use diagnostic::{Diagnostic, Diagnostics, Severity};
use diagnostic::{Sink, Span, TextProblem};
pub use file::{load, parse_in};
pub use guarantee::Guarantee;
pub use json_schema::json_schema;
pub use matrix::one_line;
pub use plan::{Plan, Scenario};
pub use tribunal_settings::version;
pub use validate::moment;
pub use validate::tables::{key_meanings, tables};

/// Largest scenario, in bytes.
pub const FILE_MAX: usize = 256 << 10;

/// Reads a scenario from `text`; `file_name` is what problems call it. Files that it names must be in the text, as in
/// [`Scenario::source`]; nothing is read from a disk.
///
/// # Errors
/// Every problem of the text.
pub fn parse(file_name: &str, text: &str) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    if text.len() > FILE_MAX {
        return Err(unreadable(file_name, &limits::FILE.exceeded().to_string()));
    }
    parse_bundle(file_name, &Bundle::carried_by(text), None)
}

/// The same, where a `[stream.NAME]` without `from` and `steps` runs a user's own program.
///
/// # Errors
/// Every problem of the text, and of the program's topology.
pub fn parse_for(
    file_name: &str,
    text: &str,
    program: &plan::OwnProgram,
) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    if text.len() > FILE_MAX {
        return Err(unreadable(file_name, &limits::FILE.exceeded().to_string()));
    }
    parse_bundle(file_name, &Bundle::carried_by(text), Some(program))
}

/// The same, with what `read` finds under the names that the text has.
///
/// # Errors
/// Every problem of the text.
pub fn parse_with(
    file_name: &str,
    text: &str,
    read: &dyn Fn(&str) -> Result<String, String>,
) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    parse_bundle(file_name, &Bundle::read(text, read), None)
}

fn parse_bundle(
    file_name: &str,
    bundle: &Bundle,
    own_program: Option<&plan::OwnProgram>,
) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    let mut sink = Sink::of(bundle);
    sink.own_program = own_program;
    let root = include::merged(bundle, &mut sink);
    let scenario = validate::scenario(&mut sink, &root, file_name, &bundle.text);
    let failed = sink.has_errors();
    let diagnostics = sink.finish(file_name);
    match scenario {
        Some(scenario) if !failed => Ok((scenario, diagnostics.problems)),
        _ => {
            assert!(failed, "a scenario was refused without a reason");
            Err(diagnostics)
        }
    }
}

/// The scenario of a text that is valid.
#[cfg(test)]
pub(crate) fn planned(text: &str) -> Scenario {
    parse("planned.toml", text).unwrap_or_else(|problems| panic!("{problems}")).0
}

/// The files of the lessons, the known bugs and the regressions.
#[cfg(test)]
pub(crate) fn example_files() -> Vec<std::path::PathBuf> {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let folders = ["scenarios", "scenarios/museum", "sim/tests/regressions"];
    let entries = folders.iter().flat_map(|folder| root.join(folder).read_dir().expect("a directory"));
    let paths = entries.map(|entry| entry.expect("an entry").path());
    paths.filter(|path| path.extension().is_some_and(|ending| ending == "toml")).collect()
}

fn unreadable(name: &str, why: &str) -> Diagnostics {
    let mut sink = Sink::new("");
    let problem =
        TextProblem::new(codes::FILE, 0..0, format!("cannot read the scenario: {why}")).label("here");
    sink.push(Span { start: 0, end: 1 }, problem);
    sink.finish(name)
}
