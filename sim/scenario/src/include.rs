//! `include`: the tables of other files under those of this one.
//!
//! Tables are merged key by key, any other value is replaced: what is included later wins over what was included
//! earlier, and the file itself over everything it includes. A file is parsed and merged with its own includes once, however
//! often it is named.

use std::collections::BTreeMap;

use super::bundle::{Bundle, File};
use super::codes;
use super::diagnostic::{Sink, TextProblem};
use super::tree::{Entry, Kind, Node, Table};

/// The scenario with everything it includes.
pub(crate) fn merged(bundle: &Bundle, sink: &mut Sink<'_>) -> Table {
    let mut merged = merged_file(bundle, bundle.main(), &mut Vec::new(), &mut BTreeMap::new(), sink);
    for file in bundle.command_line() {
        lay_over(&mut merged, bundle.tree(file, sink));
    }
    merged
}

/// A file over what it includes; `chain` are the files that include it, and `done` has the files that are merged already.
fn merged_file<'b>(
    bundle: &'b Bundle,
    file: &'b File,
    chain: &mut Vec<&'b str>,
    done: &mut BTreeMap<&'b str, Table>,
    sink: &mut Sink<'_>,
) -> Table {
    let mut own = bundle.tree(file, sink);
    let Some(at) = own.entries.iter().position(|entry| entry.key == "include") else { return own };
    let include = own.entries.remove(at).node;
    chain.push(&file.name);
    let nodes = included(&include, sink);
    let files: Vec<&File> = nodes.iter().filter_map(|node| found(bundle, node, chain, sink)).collect();
    sink.incomplete |= files.len() < nodes.len();
    let mut merged = Table::default();
    for (at, file) in files.iter().copied().enumerate() {
        // The first mention of a file decides the order of its keys, and the last one their values.
        if files[..at].iter().rev().any(|other| *other == file) && files[at + 1..].contains(&file) {
            continue;
        }
        if !done.contains_key(file.name.as_str()) {
            let table = merged_file(bundle, file, chain, done, sink);
            done.insert(&file.name, table);
        }
        lay_over(&mut merged, done[file.name.as_str()].clone());
    }
    chain.pop();
    lay_over(&mut merged, own);
    merged
}

fn included<'n>(include: &'n Node, sink: &mut Sink<'_>) -> &'n [Node] {
    include.array().unwrap_or_else(|| {
        sink.incomplete = true;
        sink.wrong_type(include, "include", "a list of files: [\"lib/cluster-3.toml\"]");
        &[]
    })
}

fn found<'b>(bundle: &'b Bundle, node: &Node, chain: &[&str], sink: &mut Sink<'_>) -> Option<&'b File> {
    let Some(written) = node.text() else {
        sink.wrong_type(node, "include", "quoted strings");
        return None;
    };
    let name = match bundle.resolve(node.span.start, written) {
        Ok(name) => name,
        Err(why) => {
            let problem = TextProblem::new(codes::BAD_FILE, 0..0, format!("`{written}` cannot be included"));
            sink.push(node.span, problem.label("invalid path").help(why));
            return None;
        }
    };
    if chain.contains(&name.as_str()) {
        let from = chain.iter().position(|known| *known == name).unwrap_or(0);
        let circle =
            chain[from..].iter().chain([&name.as_str()]).copied().collect::<Vec<_>>().join(" includes ");
        let problem = TextProblem::new(codes::BAD_FILE, 0..0, format!("`{name}` includes itself"));
        sink.push(node.span, problem.label("circular include").help(circle));
        return None;
    }
    let file = bundle.file(&name);
    if file.is_none() {
        let message = format!("cannot read `{name}`: {}", bundle.why_missing(&name));
        let problem = TextProblem::new(codes::BAD_FILE, 0..0, message).label("cannot be read");
        sink.push(node.span, problem.help("paths are relative to the file that includes them"));
    }
    file
}

/// Lays `over` on `under`: tables key by key, any other value in place of what was there.
pub(crate) fn lay_over(under: &mut Table, over: Table) {
    for entry in over.entries {
        match (under.get_mut(&entry.key), entry.node.kind) {
            (Some(Entry { node: Node { kind: Kind::Table(under), .. }, .. }), Kind::Table(over)) => {
                lay_over(under, over);
            }
            (Some(existing), kind) => {
                *existing = Entry { node: Node { kind, ..entry.node }, ..entry };
            }
            (None, kind) => under.entries.push(Entry { node: Node { kind, ..entry.node }, ..entry }),
        }
    }
}
