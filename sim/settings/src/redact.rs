//! A file as others may see it, with every setting on its original line.
//!
//! Files hold much that is not about Kafka, such as the credentials of a database, so they keep only the values that are read.
//! So do the properties that are written in a scenario, which are often pasted from such a file.

use std::collections::BTreeMap;

use tribunal_engine::config::properties;
use tribunal_engine::config::secrets::{HIDDEN, is_secret, shown};

use crate::detect::{BYTE_ORDER_MARK, Form};
use crate::foreign::Foreign;
use crate::form::{self, Layout, describe, environment, java_log};
use crate::names::canonical;
use crate::needed::{is_needed, referred_to};
use crate::yaml::{File, Kind, Node};

/// The text of a file without its secrets. Applying it again changes nothing.
#[must_use]
pub fn without_secrets(file: &str, text: &str) -> String {
    let rest = text.trim_start_matches(BYTE_ORDER_MARK);
    let each_line = |hide: &dyn Fn(&str) -> String| rest.split('\n').map(hide).collect::<Vec<_>>().join("\n");
    let hidden = match Form::of(file, rest) {
        Form::Properties => {
            only_read(&properties::without_secrets(rest), &form::properties::separators(rest))
        }
        Form::Environment => each_line(&|line| match environment::assignment(line) {
            Some((name, value)) if is_needed(name, value) => format!("{name}={value}"),
            Some((name, _)) => format!("{name}={HIDDEN}"),
            None => String::new(),
        }),
        Form::JavaLog => java_log::only_settings(rest, &is_needed),
        Form::Describe => each_line(&|line| describe::only_settings(line, &is_needed)),
        Form::Yaml(Ok(file)) => yaml(&file, rest),
        Form::Foreign(Foreign { kind, line }) => {
            let after = rest.matches('\n').count().saturating_sub(line - 1);
            format!("{}{}{}", "\n".repeat(line - 1), kind.sample, "\n".repeat(after))
        }
        Form::Yaml(Err(_)) => format!("{HIDDEN}{}", "\n".repeat(rest.matches('\n').count())),
    };
    format!("{}{hidden}", &text[..text.len() - rest.len()])
}

/// A properties file without its comments and the values that are not read. It keeps the lines that separate documents.
fn only_read(text: &str, separators: &[usize]) -> String {
    let (parsed, written) = (properties::lines(text), text.split('\n').collect::<Vec<_>>());
    let settings = parsed.iter().filter_map(|line| line.setting.as_ref().ok());
    let referred_to =
        referred_to(&settings.map(|(name, value)| (name.as_str(), value.as_str())).collect::<Vec<_>>());
    let mut lines: Vec<String> = (1..=written.len())
        .map(|line| if separators.binary_search(&line).is_ok() { "#---" } else { "" }.to_owned())
        .collect();
    for line in &parsed {
        let first = written.len().min(line.number) - 1;
        match &line.setting {
            Ok((name, value)) if !is_needed(name, value) && !referred_to.contains(&canonical(name)) => {
                let is_plain = !name.contains(|c: char| c.is_whitespace() || "=:#!\\".contains(c));
                lines[first] =
                    if is_plain && line.is_setting { format!("{name}={HIDDEN}") } else { HIDDEN.to_owned() };
            }
            _ => {
                let goes_on = |line: &&&str| {
                    line.trim_end_matches('\r').chars().rev().take_while(|c| *c == '\\').count() % 2 == 1
                };
                let continued = written[first..].iter().take_while(goes_on).count();
                lines
                    .iter_mut()
                    .zip(&written)
                    .skip(first)
                    .take(continued + 1)
                    .for_each(|(line, text)| (*text).clone_into(line));
            }
        }
    }
    lines.join("\n")
}

/// `NAME=value` if it may be shown, and `NAME=(hidden)` if not; `None` for any other text.
fn assignment(text: &str) -> Option<String> {
    let (name, value) = text.split_once('=').map(|(name, value)| (name.trim(), value))?;
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    let is_setting =
        is_name && !value.is_empty() && properties::lines(text).first().is_some_and(|line| line.is_setting);
    is_setting.then(|| if is_needed(name, value) { text.to_owned() } else { format!("{name}={HIDDEN}") })
}

/// What happens to a scalar. An alias gives it several names, and the last of these in order wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Treatment {
    Unread,
    /// Its lines are `NAME=value`.
    Assignments,
    Shown,
    Secret,
}

fn yaml(file: &File, text: &str) -> String {
    let found = treatments(&file.documents);
    let (mut hidden, mut end) = (String::new(), 0);
    for (at, is_key) in &file.scalars {
        let (Some(before), Some(written)) = (text.get(end..at.start), text.get(at.clone())) else { continue };
        let (treatment, value, is_block) =
            found.get(&at.start).copied().unwrap_or((Treatment::Unread, "", false));
        let written = written.trim_end();
        end = at.start + written.len();
        hidden += &without_comments(before);
        let in_place = |text: &str| format!("{text}{}", "\n".repeat(written.matches('\n').count()));
        hidden += &match treatment {
            // In `{ password:x }`, all of it is a key.
            _ if *is_key && is_secret(written) && written.contains([':', '=', ' ']) => in_place(HIDDEN),
            _ if *is_key => written.to_owned(),
            Treatment::Shown => written.to_owned(),
            Treatment::Assignments if is_block => {
                written.split('\n').map(line_of_block).collect::<Vec<_>>().join("\n")
            }
            Treatment::Assignments => {
                let lines: Vec<String> = value.lines().filter_map(assignment).collect();
                if lines.join("\n") == value.trim_end() {
                    written.to_owned()
                } else {
                    in_place(&format!("{:?}", lines.join("\n")))
                }
            }
            Treatment::Unread | Treatment::Secret => in_place(HIDDEN),
        };
    }
    hidden + &without_comments(text.get(end..).unwrap_or_default())
}

fn line_of_block(line: &str) -> String {
    let content = line.trim_start();
    let shown = if content.is_empty() {
        String::new()
    } else {
        assignment(content).unwrap_or_else(|| "#".to_owned())
    };
    format!("{}{shown}", &line[..line.len() - content.len()])
}

/// Between scalars, `#` always starts a comment.
fn without_comments(text: &str) -> String {
    let lines =
        text.split('\n').map(|line| line.split_once('#').map_or(line, |(before, _)| before.trim_end()));
    lines.collect::<Vec<_>>().join("\n")
}

/// The treatment of each scalar by its first byte, with its value and whether it is a block.
fn treatments(documents: &[Node]) -> BTreeMap<usize, (Treatment, &str, bool)> {
    let (layout, mut scalars) = (form::layout(documents), Vec::new());
    documents.iter().for_each(|document| collect(document, "", layout, &mut scalars));
    let settings: Vec<_> =
        scalars.iter().filter_map(|(path, node)| Some((path.as_str(), node.text()?))).collect();
    let (referred_to, mut found) = (referred_to(&settings), BTreeMap::new());
    for (path, node) in &scalars {
        let Kind::Scalar { text, at, is_block } = &node.kind else { continue };
        // Within settings or variables, the keys above them say nothing about a name.
        let inner = layout.settings.iter().chain(layout.variables).find_map(|keys| below(path, keys));
        let is_structure = layout.structure.iter().any(|keys| below(path, keys) == Some(""))
            || layout.variables.iter().any(|keys| below(path, keys) == Some("name"))
            || inner == Some("") && environment::is_passed_through(text);
        let is_read = is_needed(inner.unwrap_or(path), text)
            || (is_structure || referred_to.contains(&canonical(path))) && shown(path, text) == *text;
        let treatment = match () {
            () if is_secret(path) => Treatment::Secret,
            () if inner == Some("") && text.contains('=') => Treatment::Assignments,
            () if is_read && !text.trim().contains('\n') => Treatment::Shown,
            () => Treatment::Unread,
        };
        let known = found.entry(at.start).or_insert((treatment, text.as_str(), *is_block));
        known.0 = known.0.max(treatment);
    }
    found
}

/// The rest of a path after these keys, if it has them.
fn below<'p>(path: &'p str, keys: &str) -> Option<&'p str> {
    path.match_indices(keys).find_map(|(at, _)| {
        let rest = &path[at + keys.len()..];
        let starts = at == 0 || path[..at].ends_with('.');
        rest.strip_prefix('.').or(rest.is_empty().then_some(rest)).filter(|_| starts)
    })
}

/// Every scalar with its keys, joined by dots.
fn collect<'n>(node: &'n Node, path: &str, layout: Layout, scalars: &mut Vec<(String, &'n Node)>) {
    match &node.kind {
        Kind::Null => {}
        Kind::List(items) => items.iter().for_each(|item| collect(item, path, layout, scalars)),
        Kind::Map(pairs) => {
            // A variable of Kubernetes is a map with `name` and `value`.
            let is_variable = layout.variables.iter().any(|keys| below(path, keys) == Some(""));
            for (key, value) in pairs {
                let key = node.text_at("name").filter(|_| is_variable && key == "value").unwrap_or(key);
                let path = if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
                if path.len() <= crate::yaml::PATH_BYTES_MAX {
                    collect(value, &path, layout, scalars);
                }
            }
        }
        Kind::Scalar { .. } => scalars.push((path.to_owned(), node)),
    }
}
