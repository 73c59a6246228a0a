//! Takes secrets out of a scenario's text before anybody sees it: the text goes into reports, artifacts and messages, and
//! nothing in a simulation depends on them.
//!
//! A file that can be read is read first, so that only values of secrets are replaced. In one that is not valid TOML the lines
//! are searched for names of secrets: its messages show them.

use std::collections::BTreeMap;

use tribunal_engine::config::secrets::{self, HIDDEN, is_secret};
use tribunal_settings::without_secrets;

use super::bundle::{files, is_scenario};
use super::diagnostic::{Sink, Span};
use super::tree::{self, Kind, Node, Table};

/// The text of a scenario and the files it carries, without secrets; every line stays where it is.
pub(crate) fn hide(text: &str) -> String {
    let (mut shown, mut end) = (String::with_capacity(text.len()), 0);
    for file in files(text) {
        shown.push_str(&text[end..file.at.start]);
        end = file.at.end;
        shown.push_str(&hide_file(&file.name, &text[file.at]));
    }
    shown
}

/// The text of one file.
pub(crate) fn hide_file(name: &str, text: &str) -> String {
    if !is_scenario(name) {
        return without_secrets(name, text);
    }
    let mut sink = Sink::new(text);
    let tree = tree::parse(text, &mut sink);
    if sink.has_errors() { hide_lines(text) } else { hide_values(&tree, text) }
}

/// What stands in place of the text of each value that is or has a secret.
type Replaced = BTreeMap<Span, Option<String>>;

fn hide_values(tree: &Table, text: &str) -> String {
    let mut values = Replaced::new();
    let mut axes = Vec::new();
    of_table(tree, text, &mut values, &mut axes);
    // A secret may come from the matrix.
    let matrix = tree.get("matrix").and_then(|entry| entry.node.table());
    for axis in matrix.into_iter().flat_map(|matrix| &matrix.entries).filter(|axis| axes.contains(&axis.key))
    {
        for (number, node) in (1..).zip(axis.node.array().unwrap_or_default()) {
            let shown = node.scalar().filter(|value| !value.starts_with("(hidden"));
            values.insert(node.span, shown.map(|_| format!("\"(hidden {number})\"")));
        }
    }
    let (mut shown, mut end) = (String::with_capacity(text.len()), 0);
    for (span, replaced) in &values {
        comments(&text[end..span.start], &mut shown);
        end = span.end;
        shown.push_str(replaced.as_deref().unwrap_or(&text[span.start..span.end]));
    }
    comments(&text[end..], &mut shown);
    shown
}

/// Notes every value, and the axes that secrets refer to.
fn of_table(table: &Table, text: &str, values: &mut Replaced, axes: &mut Vec<String>) {
    for entry in &table.entries {
        of_node(&entry.key, &entry.node, text, values, axes);
    }
}

fn of_node(key: &str, node: &Node, text: &str, values: &mut Replaced, axes: &mut Vec<String>) {
    let replaced = match &node.kind {
        Kind::Table(table) => return of_table(table, text, values, axes),
        Kind::Array(nodes) => return nodes.iter().for_each(|node| of_node(key, node, text, values, axes)),
        Kind::Text { value, start } if key == "properties" => {
            let shown = without_secrets("", value);
            let quote = &text[node.span.start..node.span.start + 1];
            if let Some(start) = start.filter(|_| quote == "'" || !shown.contains('\\')) {
                // It stands there as it is: so it does without its secrets.
                let (before, after) =
                    (&text[node.span.start..start], &text[start + value.len()..node.span.end]);
                values.insert(node.span, Some(format!("{before}{shown}{after}")));
                return;
            }
            (shown != *value).then_some(shown)
        }
        Kind::Text { value, .. } if is_secret(key) && value.starts_with("${") && value.ends_with('}') => {
            axes.push(value[2..value.len() - 1].to_owned());
            None
        }
        _ => node.scalar().and_then(|value| {
            let shown = secrets::shown(key, &value);
            (shown != value).then(|| shown.into_owned())
        }),
    };
    let lines = text[node.span.start..node.span.end].matches('\n').count();
    values.insert(node.span, replaced.map(|shown| quoted(&shown, lines)));
}

/// A text in TOML that takes as many lines as before. What JSON escapes, TOML reads.
fn quoted(text: &str, lines: usize) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    match lines {
        0 => quoted,
        // A backslash at the end of a line takes line breaks out of the text.
        _ => format!("\"\"{}\\{}\"\"\"", &quoted[..quoted.len() - 1], "\n".repeat(lines)),
    }
}

/// What stands between values: comments that speak of secrets go.
fn comments(text: &str, shown: &mut String) {
    for line in text.split_inclusive('\n') {
        let content = line.trim_end_matches(['\n', '\r']);
        match content.find('#').filter(|at| secrets::may_tell(&content[*at..])) {
            Some(at) => {
                shown.push_str(&content[..at]);
                shown.push_str("# ");
                shown.push_str(HIDDEN);
            }
            None => shown.push_str(content),
        }
        shown.push_str(&line[content.len()..]);
    }
}

/// The same for a text that cannot be read.
fn hide_lines(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut goes_on = false;
    for line in text.split_inclusive('\n') {
        let content = line.trim_end_matches(['\n', '\r']);
        if goes_on {
            goes_on = ends_open(content);
        } else if content.trim_start().starts_with('#') {
            comments(content, &mut shown);
        } else {
            goes_on = hide_line(content, &mut shown);
        }
        shown.push_str(&line[content.len()..]);
    }
    shown
}

/// Appends a line without its secrets; true if the next line belongs to one of them.
fn hide_line(line: &str, shown: &mut String) -> bool {
    let mut rest = line;
    while let Some(start) = rest.find(is_of_name) {
        let (before, from_name) = rest.split_at(start);
        shown.push_str(before);
        let (name, after) = from_name.split_at(from_name.find(|c| !is_of_name(c)).unwrap_or(from_name.len()));
        shown.push_str(name);
        rest = after;
        let Some(value) = value_after(after).filter(|_| is_secret(name)) else { continue };
        let written = &line[..line.len() - after.len() - name.len()];
        let is_quoted_name = written.ends_with(['"', '\'']) && after.starts_with(['"', '\'']);
        shown.push_str(&after[..after.len() - value.len()]);
        let end = if value.starts_with(['"', '\'']) {
            shown.push_str(&value[..1]);
            end_of_text(&value[1..], &value[..1]).map(|end| end + 1)
        } else if !is_quoted_name && written.matches('"').count() % 2 == 1 {
            // In a text of the scenario file: as far as the line of the text.
            [end_of_text(value, "\""), value.find("\\n")].into_iter().flatten().min()
        } else {
            None
        };
        shown.push_str(HIDDEN);
        match end.filter(|end| value[*end..].starts_with(['"', '\'', '\\'])) {
            Some(end) => rest = &value[end..],
            None => return ends_open(value),
        }
    }
    shown.push_str(rest);
    false
}

fn is_of_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || ['.', '-', '_'].contains(&c)
}

/// What stands behind the sign that parts a name from its value.
fn value_after(name: &str) -> Option<&str> {
    let rest = name.trim_start_matches(['"', '\'']).trim_start();
    // A table with such a name is none.
    rest.strip_prefix(['=', ':'])
        .map(str::trim_start)
        .filter(|value| !value.is_empty() && !value.starts_with(['{', '[']))
}

/// Where a text that has begun ends: at the first quote without a backslash before it.
fn end_of_text(text: &str, quote: &str) -> Option<usize> {
    let mut escaped = false;
    text.char_indices().find_map(|(at, c)| {
        let ends = !escaped && quote.starts_with(c);
        escaped = c == '\\' && !escaped;
        ends.then_some(at)
    })
}

/// Whether a line of a properties file goes on in the next one.
fn ends_open(line: &str) -> bool {
    line.chars().rev().take_while(|c| *c == '\\').count() % 2 == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_hidden_wherever_it_stands() {
        for (text, expected) in [
            ("ssl.key.password=a b\nacks=all\n", "ssl.key.password=(hidden)\nacks=all\n"),
            (
                "sasl.jaas.config=x required \\\n  password=\"p\";\nacks=1",
                "sasl.jaas.config=(hidden)\n\nacks=1",
            ),
            (
                "config = { \"ssl.key.password\" = \"p\\\"q\", acks = 1 }",
                "config = { \"ssl.key.password\" = \"(hidden)\", acks = 1 }",
            ),
            (
                "properties = \"sasl.jaas.config=x \\\"p\\\";\\nacks=all\"",
                "properties = \"sasl.jaas.config=(hidden)\\nacks=all\"",
            ),
            ("properties = \"my.secret: p\"", "properties = \"my.secret=(hidden)\""),
            ("# the password is p\nacks=all", "# (hidden)\nacks=all"),
            // Not everything that is called so is one.
            (
                "[topic]\npassword-resets = { partitions = 2 }\n[fault]\nrotate-secrets.at = \"5s\"\n[run]\nname = \"Reset of a password: who wins\"",
                "[topic]\npassword-resets = { partitions = 2 }\n[fault]\nrotate-secrets.at = \"5s\"\n[run]\nname = \"Reset of a password: who wins\"",
            ),
            (
                "config = { \"sasl.jaas.config\" = \"\"\"x required\n password='p';\"\"\", acks = 1 }",
                "config = { \"sasl.jaas.config\" = \"\"\"(hidden)\\\n\"\"\", acks = 1 }",
            ),
            (
                "properties = \"\"\"\nacks=1\nssl.key.password=p\n\"\"\"",
                "properties = \"\"\"\nacks=1\nssl.key.password=(hidden)\n\"\"\"",
            ),
            (
                "config = { \"ssl.key.password\" = \"${pw}\" }\n[matrix]\npw = [\"a\", \"b\"]",
                "config = { \"ssl.key.password\" = \"${pw}\" }\n[matrix]\npw = [\"(hidden 1)\", \"(hidden 2)\"]",
            ),
            (
                "#:file a.properties\nssl.key.password hunter2\n#:file b.toml\n[cluster.config.ssl]\nkey.password = 'p'\n",
                "#:file a.properties\nssl.key.password=(hidden)\n#:file b.toml\n[cluster.config.ssl]\nkey.password = \"(hidden)\"\n",
            ),
        ] {
            assert_eq!(hide(text), expected);
            assert_eq!(hide(expected), expected, "once is enough");
        }
    }
}
