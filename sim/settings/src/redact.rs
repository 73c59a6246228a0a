//! A file as others may see it, with every setting on its original line.
//!
//! Files hold much that is not about Kafka, such as the credentials of a database, so they keep only the values that are read.
//! Properties that are written in a scenario lose only the values of names that look secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use tribunal_engine::config::properties;
use tribunal_engine::config::secrets::{HIDDEN, is_secret, shown};

use crate::detect::{BYTE_ORDER_MARK, Form};
use crate::form::{self, describe, environment, java_log};
use crate::names::{endings, relaxed, squashed};
use crate::unsupported;
use crate::yaml::{File, Kind, Node};

/// Keys whose values a form reads, besides Kafka's settings.
static READ: LazyLock<BTreeSet<String>> =
    LazyLock::new(|| form::keys().chain(unsupported::names()).map(squashed).collect());

/// The text of a file without its secrets. Applying it again changes nothing.
#[must_use]
pub fn without_secrets(file: &str, text: &str) -> String {
    let rest = text.trim_start_matches(BYTE_ORDER_MARK);
    let each_line = |hide: &dyn Fn(&str) -> String| rest.split('\n').map(hide).collect::<Vec<_>>().join("\n");
    let hidden = match Form::of(file, rest) {
        Form::Properties if file.is_empty() => properties::without_secrets(rest),
        Form::Properties => only_read(&properties::without_secrets(rest)),
        Form::Environment => each_line(&|line| match environment::assignment(line) {
            Some((name, value)) if is_shown(name, value) => format!("{name}={value}"),
            Some((name, _)) => format!("{name}={HIDDEN}"),
            None => String::new(),
        }),
        Form::JavaLog => java_log::only_settings(rest, &is_shown),
        Form::Describe => each_line(&|line| describe::only_settings(line, &is_shown)),
        Form::Yaml(Ok(file)) => yaml(&file, rest),
        Form::Yaml(Err(_)) => format!("{HIDDEN}{}", "\n".repeat(rest.matches('\n').count())),
    };
    format!("{}{hidden}", &text[..text.len() - rest.len()])
}

/// Whether a value may be read, and is not a secret.
fn is_shown(name: &str, value: &str) -> bool {
    let is_read = |ending: &&str| relaxed(ending).is_some() || READ.contains(&squashed(ending));
    endings(name).iter().any(is_read) && shown(name, value) == value
}

/// The names that placeholders refer to.
fn referenced(text: &str) -> BTreeSet<&str> {
    text.split("${").skip(1).filter_map(|rest| rest.split([':', '}']).next()).collect()
}

/// A properties file without its comments and the values that are not read.
fn only_read(text: &str) -> String {
    let referenced = referenced(text);
    let written: Vec<&str> = text.split('\n').collect();
    let mut lines: Vec<String> =
        written.iter().map(|line| if line.trim_end() == "#---" { "#---" } else { "" }.to_owned()).collect();
    for line in properties::lines(text) {
        let first = written.len().min(line.number) - 1;
        match line.setting {
            Ok((name, value)) if !is_shown(&name, &value) && !referenced.contains(name.as_str()) => {
                let is_plain = !name.contains(|c: char| c.is_whitespace() || "=:#!\\".contains(c));
                lines[first] = if is_plain { format!("{name}={HIDDEN}") } else { String::new() };
            }
            _ => {
                let continued =
                    written[first..].iter().take_while(|line| line.trim_end().ends_with('\\')).count();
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
    // The last line of a key in base64 ends with `=`, too.
    let is_setting = is_name && !value.trim_matches('=').is_empty();
    is_setting.then(|| if is_shown(name, value) { text.to_owned() } else { format!("{name}={HIDDEN}") })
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
    let referenced = referenced(text);
    let mut found = BTreeMap::new();
    file.documents.iter().for_each(|document| treat(document, "", &referenced, &mut found));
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

/// Notes the treatment of each scalar by its first byte, with its value and whether it is a block.
fn treat<'n>(
    node: &'n Node,
    path: &str,
    referenced: &BTreeSet<&str>,
    found: &mut BTreeMap<usize, (Treatment, &'n str, bool)>,
) {
    match &node.kind {
        Kind::Null => {}
        Kind::List(items) => items.iter().for_each(|item| treat(item, path, referenced, found)),
        Kind::Map(pairs) => {
            for (key, value) in pairs {
                // A variable of Kubernetes is a map with `name` and `value`.
                let key = node.text_at("name").filter(|_| key == "value").unwrap_or(key);
                let path = if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
                if path.len() <= crate::yaml::PATH_BYTES_MAX {
                    treat(value, &path, referenced, found);
                }
            }
        }
        Kind::Scalar { text, at, is_block } => {
            let is_read = is_shown(path, text) || referenced.contains(path) && shown(path, text) == *text;
            let treatment = match () {
                () if is_secret(path) => Treatment::Secret,
                () if text.contains('=') => Treatment::Assignments,
                () if is_read && !text.trim().contains('\n') => Treatment::Shown,
                () => Treatment::Unread,
            };
            let known = found.entry(at.start).or_insert((treatment, text.as_str(), *is_block));
            known.0 = known.0.max(treatment);
        }
    }
}
