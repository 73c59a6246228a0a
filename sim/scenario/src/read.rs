//! Reads typed values out of tables, noting every problem.
//!
//! A reader never stops at a problem: it notes it, answers `None`, and the caller goes on, so that one pass over a
//! file finds everything.

use super::codes;
use super::diagnostic::{Sink, Span, TextProblem, nearest, suggest};
use super::distribution::Distribution;
use super::schema::{Key, TableKeys, Type};
use super::tree::{Entry, Kind, Node, Table, shorten};
use super::units::{self, DurationRange};
use super::validate::tables::elsewhere;

pub(crate) const DISTRIBUTION: &TableKeys = &TableKeys::new(
    "",
    "A distribution",
    &[
        Key::new("p50", Type::DURATION, "The median").required(),
        Key::new("p99", Type::DURATION, "The 99th percentile").required(),
        Key::new("max", Type::DURATION, "The largest value").otherwise("four times `p99`"),
    ],
);

/// A table with its name and place.
#[derive(Clone, Copy)]
pub(crate) struct Section<'t> {
    /// As in the file's header: `fault.kill-leader`; empty for the top of the file.
    pub(crate) path: &'t str,
    pub(crate) table: &'t Table,
    /// Where its name stands.
    pub(crate) head: Span,
}

impl Sink<'_> {
    /// Notes a problem of a node's text.
    pub(crate) fn text(&mut self, node: &Node, problem: TextProblem) {
        let span = node.span_of(&problem.at);
        self.push(span, problem);
    }

    /// Notes that `node` should have been `expected`.
    pub(crate) fn wrong_type(&mut self, node: &Node, path: &str, expected: &str) {
        if matches!(node.kind, Kind::Unresolved) {
            return;
        }
        let problem = TextProblem::new(
            codes::WRONG_TYPE,
            0..0,
            format!("`{path}` takes {expected}, not {}", node.kind_name()),
        );
        self.push(node.span, problem.label(format!("expected {expected}")));
    }
}

/// Whether two words are of one family: `replicas` and `replication`.
fn is_akin(one: &str, other: &str) -> bool {
    let shared = one.chars().zip(other.chars()).take_while(|(one, other)| one == other).count();
    shared >= 6 && shared * 2 > one.len().max(other.len())
}

impl<'t> Section<'t> {
    /// The full name of one of the section's keys.
    pub(crate) fn path_of(&self, key: &str) -> String {
        if self.path.is_empty() { key.to_owned() } else { format!("{}.{key}", self.path) }
    }

    pub(crate) fn entry(&self, key: &str) -> Option<&'t Entry> {
        self.table.get(key)
    }

    pub(crate) fn node(&self, key: &str) -> Option<&'t Node> {
        self.entry(key).map(|entry| &entry.node)
    }

    /// Notes keys that the format does not have here.
    pub(crate) fn check_keys(&self, sink: &mut Sink<'_>, keys: &TableKeys) {
        for entry in &self.table.entries {
            let key = entry.key.as_str();
            let path = self.path_of(key);
            if keys.has(key) {
                continue;
            }
            let problem = TextProblem::new(codes::UNKNOWN_KEY, 0..0, format!("unknown key `{path}`"));
            let near = nearest(key, keys.names());
            let near = near.or_else(|| keys.names().find(|name| is_akin(name, key)));
            let problem = match (near, elsewhere(key)) {
                (Some(near), _) => problem.label("unknown key").help(format!("did you mean `{near}`?")),
                (None, Some(place)) => problem.label("does not belong here").help(place),
                (None, None) if entry.node.table().is_some() && self.path.contains('.') => {
                    let (kind, name) = path.split_once('.').unwrap_or_default();
                    let help = format!("a name with a dot needs quotes: [{kind}.\"{name}\"]");
                    problem.label("read as a nested table").help(help)
                }
                (None, None) => problem
                    .label("unknown key")
                    .help(suggest(key, keys.names()).replace("possible", "keys here")),
            };
            sink.push(entry.key_span, problem);
        }
    }

    /// Notes that `key` is missing; `line` is what could stand there.
    pub(crate) fn missing(&self, sink: &mut Sink<'_>, key: &str, line: &str) {
        let problem = TextProblem::new(codes::MISSING, 0..0, format!("`{}` is missing", self.path_of(key)));
        sink.push(
            self.head,
            problem.label(format!("`{key}` is missing")).help(format!("add a line like: {line}")),
        );
    }

    /// The table `key`, if there is one.
    pub(crate) fn table(&self, sink: &mut Sink<'_>, key: &str) -> Option<&'t Entry> {
        let entry = self.entry(key)?;
        if entry.node.table().is_none() {
            sink.wrong_type(&entry.node, &self.path_of(key), "a table");
            return None;
        }
        Some(entry)
    }

    /// The tables of the objects called `[key.NAME]`.
    pub(crate) fn objects(&self, sink: &mut Sink<'_>, key: &str) -> Vec<&'t Entry> {
        let Some(tables) = self.table(sink, key).and_then(|entry| entry.node.table()) else {
            return Vec::new();
        };
        let mut objects = Vec::new();
        for entry in &tables.entries {
            match &entry.node.kind {
                Kind::Table(_) => objects.push(entry),
                _ => sink.push(
                    entry.key_span,
                    TextProblem::new(
                        codes::WRONG_TYPE,
                        0..0,
                        format!("`{key}.{}` is not a table", entry.key),
                    )
                    .label(format!("a {key} needs a name"))
                    .help(format!("each {key} has a table of its own: [{key}.NAME]")),
                ),
            }
        }
        objects
    }

    pub(crate) fn text(&self, sink: &mut Sink<'_>, key: &str) -> Option<(&'t str, &'t Node)> {
        let node = self.node(key)?;
        let text = node.text();
        if text.is_none() {
            sink.wrong_type(node, &self.path_of(key), "a quoted string");
        }
        text.map(|text| (text, node))
    }

    /// A list of texts.
    pub(crate) fn texts(&self, sink: &mut Sink<'_>, key: &str) -> Option<Vec<(&'t str, &'t Node)>> {
        let node = self.node(key)?;
        let Some(items) = node.array() else {
            sink.wrong_type(node, &self.path_of(key), "a list of strings");
            return None;
        };
        let mut texts = Vec::new();
        for item in items {
            match item.text() {
                Some(text) => texts.push((text, item)),
                None => sink.wrong_type(item, &self.path_of(key), "quoted strings"),
            }
        }
        Some(texts)
    }

    pub(crate) fn boolean(&self, sink: &mut Sink<'_>, key: &str) -> Option<bool> {
        let node = self.node(key)?;
        match node.kind {
            Kind::Boolean(value) => Some(value),
            _ => {
                sink.wrong_type(node, &self.path_of(key), "true or false");
                None
            }
        }
    }

    /// A whole number from `min` to `max`.
    pub(crate) fn integer(&self, sink: &mut Sink<'_>, key: &str, min: i64, max: i64) -> Option<i64> {
        let node = self.node(key)?;
        match node.kind {
            Kind::Integer(Some(number)) if (min..=max).contains(&number) => Some(number),
            Kind::Integer(_) => {
                let message = format!("`{}` must be from {min} to {max}", self.path_of(key));
                sink.push(
                    node.span,
                    TextProblem::new(codes::BAD_RANGE, 0..0, message)
                        .label(format!("expected {min} to {max}")),
                );
                None
            }
            _ => {
                sink.wrong_type(node, &self.path_of(key), "a whole number without quotes");
                None
            }
        }
    }

    /// One of the words that `keys` declares for it.
    pub(crate) fn word(&self, sink: &mut Sink<'_>, key: &str, keys: &TableKeys) -> Option<&'static str> {
        let (text, node) = self.text(sink, key)?;
        let words = keys.words(key);
        let found = words.iter().find(|word| **word == text).copied();
        if found.is_none() {
            let message = format!("`{}` cannot be `{}`", self.path_of(key), shorten(text));
            sink.push(
                node.span,
                TextProblem::new(codes::UNKNOWN_WORD, 0..0, message)
                    .label("unknown value")
                    .help(suggest(text, words.iter().copied())),
            );
        }
        found
    }

    /// A quantity in quotes, read by `parse`. `unit` is the unit a bare number could have meant, twice.
    pub(crate) fn quantity<T>(
        &self,
        sink: &mut Sink<'_>,
        key: &str,
        what: &str,
        readings: [&str; 2],
        parse: impl Fn(&str) -> Result<T, TextProblem>,
    ) -> Option<T> {
        let node = self.node(key)?;
        match &node.kind {
            // A reference where nothing varies: already reported.
            Kind::Text { value, .. } if value.contains("${") => {}
            Kind::Text { value, .. } => match parse(value.trim()) {
                Ok(quantity) => return Some(quantity),
                Err(problem) => {
                    let offset = value.len() - value.trim_start().len();
                    sink.text(node, problem.shift(offset));
                }
            },
            Kind::Integer(_) | Kind::Float(_) => {
                let written = sink.lines.slice(node.span).to_owned();
                let [first, second] = readings;
                // Who writes 0.3 for a share means 30 %.
                let part =
                    written.parse::<f64>().ok().filter(|part| first == "%" && 0.0 < *part && *part < 1.0);
                let written = part.map_or(written, |part| ((part * 1e6).round() / 1e4).to_string());
                let or = if first != second { format!(" or \"{written}{second}\"") } else { String::new() };
                sink.push(
                    node.span,
                    TextProblem::new(
                        codes::BARE_NUMBER,
                        0..0,
                        format!("`{}` needs a unit", self.path_of(key)),
                    )
                    .label("a number without a unit")
                    .help(format!("did you mean \"{written}{first}\"{or}?")),
                );
            }
            _ => sink.wrong_type(node, &self.path_of(key), &format!("{what} in quotes")),
        }
        None
    }

    pub(crate) fn duration_range(&self, sink: &mut Sink<'_>, key: &str) -> Option<DurationRange> {
        self.quantity(sink, key, "a duration", ["ms", "s"], |text| {
            units::range(text, units::duration).map(|(min, max)| DurationRange { min, max })
        })
    }

    pub(crate) fn duration(&self, sink: &mut Sink<'_>, key: &str) -> Option<std::time::Duration> {
        self.quantity(sink, key, "a duration", ["ms", "s"], units::duration)
    }

    /// A duration, a range, or `{ p50 = ..., p99 = ..., max = ... }`.
    pub(crate) fn distribution(&self, sink: &mut Sink<'_>, key: &str) -> Option<Distribution> {
        let entry = self.entry(key)?;
        let Kind::Table(table) = &entry.node.kind else {
            return self.duration_range(sink, key).map(Distribution::Range);
        };
        let path = self.path_of(key);
        let shape = Section { path: &path, table, head: entry.key_span };
        shape.check_keys(sink, DISTRIBUTION);
        let [p50, p99, max] = ["p50", "p99", "max"].map(|key| shape.duration(sink, key));
        if shape.entry("p50").is_none() || shape.entry("p99").is_none() {
            shape.missing(sink, "p50 and p99", "{ p50 = \"2ms\", p99 = \"15ms\", max = \"80ms\" }");
        }
        let (p50, p99) = (p50?, p99?);
        let max = if shape.entry("max").is_some() { max? } else { p99 * 4 };
        if p50 > p99 || p99 > max {
            let problem =
                TextProblem::new(codes::BAD_RANGE, 0..0, "the percentiles must not decrease: p50, p99, max");
            sink.push(entry.node.span, problem.label("a higher percentile has a lower value"));
            return None;
        }
        Some(Distribution::Shape { p50, p99, max })
    }
}
