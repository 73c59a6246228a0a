//! Takes secrets out of a scenario's text before anybody sees it: the text goes into reports, artifacts and messages, and
//! nothing in a simulation depends on them.
//!
//! A file that can be read is read first, so that only values of secrets are replaced. In one that is not valid TOML the tokens
//! are searched for names of secrets: its messages show them.

use std::collections::BTreeMap;
use std::ops::Range;

use toml_parser::Source;
use toml_parser::lexer::{Token, TokenKind};
use toml_writer::{ToTomlValue as _, TomlStringBuilder};
use tribunal_engine::config::secrets::{self, HIDDEN, is_secret};
use tribunal_settings::{is_command, without_secrets};

use super::bundle::{files, is_scenario};
use super::diagnostic::{Sink, Span};
use super::tree::{self, Kind, Node, Table};

const BLANKS: [char; 2] = [' ', '\t'];
const QUOTES: [char; 2] = ['"', '\''];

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
    if super::reassignment::is_plain(text) {
        return text.to_owned();
    }
    if !is_scenario(name) {
        return without_secrets(name, text);
    }
    let mut sink = Sink::new(text);
    let tree = tree::parse(text, &mut sink);
    if sink.has_errors() { hide_tokens(text) } else { hide_values(&tree, text) }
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
        Kind::Text { .. } if is_command(key) => Some(HIDDEN.to_owned()),
        _ => node.scalar().and_then(|value| {
            let shown = secrets::shown(key, &value);
            (shown != value).then(|| shown.into_owned())
        }),
    };
    let lines = text[node.span.start..node.span.end].matches('\n').count();
    values.insert(node.span, replaced.map(|shown| quoted(&shown, lines)));
}

/// A text in TOML that takes as many lines as before.
fn quoted(text: &str, lines: usize) -> String {
    let quoted = TomlStringBuilder::new(text).as_basic().to_toml_value();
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

/// The same for a text that is not valid TOML. It may be a settings file that was given as a scenario.
fn hide_tokens(text: &str) -> String {
    let (mut shown, mut end) = (String::with_capacity(text.len()), 0);
    for token in Source::new(text).lex() {
        let (start, content) = (token.span().start(), string_content(text, token));
        let whole = content.clone().filter(|_| start >= end && follows_secret(&text[..start]));
        // A name and its value can also be within a string, a comment or a word.
        let signs = text[start..token.span().end()].match_indices(['=', ':']).map(|(at, _)| start + at + 1);
        let mut hide = |secret: Range<usize>, end: &mut usize| {
            shown.extend([&text[*end..secret.start], HIDDEN]);
            *end = secret.end;
            shown.extend(text[secret].matches(['\n', '\r']));
        };
        whole.into_iter().for_each(|secret| hide(secret, &mut end));
        for at in signs {
            if at >= end
                && follows_secret(&text[..at])
                && let Some(secret) = value_at(text, at, token, content.as_ref())
            {
                hide(secret, &mut end);
            }
        }
    }
    shown.push_str(&text[end..]);
    let mut without_comments = String::with_capacity(shown.len());
    for line in shown.split_inclusive('\n') {
        match line.trim_start().starts_with('#') {
            true => comments(line, &mut without_comments),
            false => without_comments.push_str(line),
        }
    }
    without_comments
}

/// What is between the quotes of a token, if it is a string. It need not be closed.
fn string_content(text: &str, token: Token) -> Option<Range<usize>> {
    let quotes = match token.kind() {
        TokenKind::BasicString => "\"",
        TokenKind::LiteralString => "'",
        TokenKind::MlBasicString => "\"\"\"",
        TokenKind::MlLiteralString => "'''",
        _ => return None,
    };
    let start = token.span().start() + quotes.len();
    let rest = &text[start..token.span().end()];
    Some(start..start + rest.strip_suffix(quotes).unwrap_or(rest.trim_end()).len())
}

/// Whether a text ends with the name of a secret, and the sign that parts it from its value.
fn follows_secret(before: &str) -> bool {
    let Some(name) = before.trim_end_matches(BLANKS).strip_suffix(['=', ':']) else { return false };
    let name = name.trim_end_matches(BLANKS).trim_end_matches(QUOTES);
    name.rsplit(|c: char| !c.is_ascii_alphanumeric() && !".-_".contains(c)).next().is_some_and(is_secret)
}

/// The value behind the sign that ends at `at`, as a properties file has it. It is in the `content` of a string, if the sign is.
fn value_at(text: &str, at: usize, token: Token, content: Option<&Range<usize>>) -> Option<Range<usize>> {
    let start = text.len() - text[at..].trim_start_matches(BLANKS).len();
    let is_next_token = start >= token.span().end() && text[start..].starts_with(QUOTES);
    // A table with such a name is no secret.
    if is_next_token || text[start..].starts_with(['{', '[']) {
        return None;
    }
    let value = match content.filter(|content| start < content.end) {
        Some(content) if token.kind() == TokenKind::BasicString => {
            text[start..content.end].split("\\n").next()?
        }
        Some(content) => &text[start..content.end],
        None => &text[start..],
    };
    let goes_on =
        |line: &str| line.trim_end_matches('\r').chars().rev().take_while(|c| *c == '\\').count() % 2 == 1;
    let end = value.match_indices('\n').map(|(at, _)| at).find(|at| !goes_on(&value[..*at]));
    let value = value[..end.unwrap_or(value.len())].trim_end_matches('\r');
    (!value.is_empty()).then_some(start..start + value.len())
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
            ("properties = \"shop.key=p\\nacks=1\"", "properties = \"shop.key=(hidden)\\nacks=1\""),
            ("properties = 'sasl.kerberos.kinit.cmd=k p'", "properties = 'sasl.kerberos.kinit.cmd=(hidden)'"),
            ("config.'sasl.kerberos.kinit.cmd' = 'k p'", "config.'sasl.kerberos.kinit.cmd' = \"(hidden)\""),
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

    #[test]
    fn a_secret_is_hidden_in_a_text_that_is_not_toml() {
        for (text, expected) in [
            (
                "a = { \"key.password\" = \"p\\\"q\", b = 1 }",
                "a = { \"key.password\" = \"(hidden)\", b = 1 }",
            ),
            ("key.password = 'p\r\nb = 1", "key.password = '(hidden)\r\nb = 1"),
            ("key.password = p,q}#r", "key.password = (hidden)"),
            ("key.password = \"\"\"p\nq\"\"\"\nb = 1", "key.password = \"\"\"(hidden)\n\"\"\"\nb = 1"),
            (
                "password: p q\npassword:p\n\"password\": \"p\",",
                "password: (hidden)\npassword:(hidden)\n\"password\": \"(hidden)\",",
            ),
            ("a = \"b=1\\nkey.password=p\\nc=1\"", "a = \"b=1\\nkey.password=(hidden)\\nc=1\""),
            (
                "a = \"\"\"\n# password p\nkey.password='p'\nb=1",
                "a = \"\"\"\n# (hidden)\nkey.password=(hidden)\nb=1",
            ),
            ("a = \"b, c = { \"password\" = \"p\" }", "a = \"b, c = { \"password\" = \"(hidden)\" }"),
            ("a = 1 # password=p", "a = 1 # password=(hidden)"),
            (
                "password-resets = { partitions = 2 }\npassword =",
                "password-resets = { partitions = 2 }\npassword =",
            ),
        ] {
            let (text, expected) = (format!("[\n{text}"), format!("[\n{expected}"));
            assert_eq!(hide(&text), expected);
            assert_eq!(hide(&expected), expected, "once is enough");
        }
    }
}
