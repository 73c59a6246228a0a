//! Faults that name a table which stands for several.

use std::collections::BTreeMap;
use std::ops::Range;

use super::{Set, Sets, at, named_twice, note_repeated, table_mut, tables, take, text, too_many, with};
use crate::codes;
use crate::diagnostic::{Sink, TextProblem};
use crate::lexer::{Token, Tokens};
use crate::limits::COPIES_MAX;
use crate::tree::{Entry, Kind, Node, Table};

/// The keys that say when a fault fires.
const TRIGGER: [&str; 8] = ["at", "when", "after", "every", "from", "until", "times", "chance"];

/// The first set that a text names.
struct Mention<'a> {
    node: &'a Node,
    at: Range<usize>,
    members: &'a [String],
    /// The words before its name.
    before: Vec<&'a str>,
}

impl<'a> Mention<'a> {
    fn of(node: &'a Node, sets: &'a Sets) -> Option<Mention<'a>> {
        let (mut tokens, mut before) = (Tokens::new(node.text()?), Vec::new());
        loop {
            let at = tokens.here();
            let Token::Word(word) = tokens.take()? else { continue };
            let kinds: &[&str] = match before.last().copied() {
                _ if tokens.peek() == Some(Token::Symbol("/")) => &["topic"],
                Some("topic") => &["topic"],
                Some("producer") => &["producer"],
                Some("consumer" | "coordinator") => &["consumer"],
                Some("transaction-coordinator") => &["producer", "consumer"],
                _ => &[],
            };
            if let Some(members) = kinds.iter().find_map(|kind| sets.members(kind, word)) {
                return Some(Mention { node, at, members, before });
            }
            before.push(word);
        }
    }

    /// The text for each member.
    fn each(&self) -> Vec<Node> {
        let one = |member: &String| {
            let mut written = self.node.text().unwrap_or_default().to_owned();
            written.replace_range(self.at.clone(), member);
            text(self.node, written)
        };
        self.members.iter().map(one).collect()
    }

    /// The word with which the targets of all members together would mean something else than the target of the set.
    fn obstacle(&self) -> Option<&str> {
        let words = ["any", "minority", "majority", "except", "link", "topic"];
        self.before.iter().copied().find(|word| words.contains(word))
    }
}

/// Returns the faults that have become several.
pub(super) fn expand(sink: &mut Sink<'_>, file: &mut Table, sets: &Sets) -> BTreeMap<String, Set> {
    let mut several = BTreeMap::new();
    let Some(faults) = tables(file, "fault").filter(|_| sets.0.values().any(|of_kind| !of_kind.is_empty()))
    else {
        return several;
    };
    let (mut names, mut added) = (faults.iter().map(|fault| fault.key.clone()).collect::<Vec<_>>(), 0);
    for mut fault in std::mem::take(faults) {
        let followers = if added > COPIES_MAX { Vec::new() } else { followers(sink, &mut fault, sets) };
        added += followers.len();
        if added > COPIES_MAX && !followers.is_empty() {
            too_many(sink, "fault", fault.key_span);
        }
        for follower in &followers {
            if names.contains(&follower.key) {
                named_twice(sink, "fault", &follower.key, fault.key_span);
            }
            names.push(follower.key.clone());
        }
        if !followers.is_empty() {
            let members = std::iter::once(&fault).chain(&followers).map(|one| one.key.clone()).collect();
            several.insert(fault.key.clone(), Set { head: fault.key_span, members });
        }
        for mut fault in [fault].into_iter().chain(followers) {
            pick_one(sink, &mut fault, sets);
            list_targets(sink, &mut fault.node, sets);
            faults.push(fault);
        }
    }
    for fault in faults.iter() {
        check_awaited_end(sink, fault, faults, &several);
    }
    several
}

fn value<'e>(fault: &'e Entry, key: &str) -> Option<&'e Node> {
    Some(&fault.node.table()?.get(key)?.node)
}

/// The copies of a fault start together, but only a fixed `for` makes them end together.
fn check_awaited_end(sink: &mut Sink<'_>, fault: &Entry, all: &[Entry], several: &BTreeMap<String, Set>) {
    let Some(node) = value(fault, "after") else { return };
    let tokens = Tokens::new(node.text().unwrap_or_default());
    let Some(name) = tokens.peek().and_then(|token| token.text().strip_suffix(".end")) else { return };
    let length = all.iter().find(|one| one.key == name).and_then(|one| value(one, "for")?.text());
    if several.contains_key(name) && length.is_none_or(|length| length.contains("..")) {
        let message = format!("`{name}` stands for several faults, which can end at different times");
        let problem = TextProblem::new(codes::BAD_FAULT, tokens.here(), message).label("has no single end");
        let help = format!("count from their start, as in \"{name} + 30s\", or write a fault for each topic");
        sink.text(node, problem.help(help));
    }
}

/// A key that takes one topic or client gets the first. Each of the others gets a fault of its own, which starts with this one.
fn followers(sink: &mut Sink<'_>, fault: &mut Entry, sets: &Sets) -> Vec<Entry> {
    let values = |entry: &Entry| {
        let node = &entry.node;
        let each = match entry.key.as_str() {
            "topic" => {
                sets.members("topic", node.text()?)?.iter().map(|name| text(node, name.clone())).collect()
            }
            "partition" => Mention::of(node, sets)?.each(),
            "target" => Mention::of(node, sets).filter(|it| it.before == ["topic"])?.each(),
            _ => return None,
        };
        Some((entry.key.clone(), each))
    };
    let found: Option<(String, Vec<Node>)> =
        fault.node.table().and_then(|table| table.entries.iter().find_map(values));
    let Some((key, values)) = found else { return Vec::new() };
    note_repeated(sink, fault);
    let mut all = (1..).zip(values).map(|(number, value)| {
        let mut copy = fault.clone();
        at(&mut copy.node, &[&key]).into_iter().for_each(|node| node.clone_from(&value));
        if let Some(table) = table_mut(&mut copy.node).filter(|_| number > 1) {
            take(table, &TRIGGER);
            let node = text(&value, format!("{} + 0s", fault.key));
            table.entries.push(Entry { key: "after".to_owned(), key_span: fault.key_span, node });
            copy.key = format!("{}-{number}", fault.key);
        }
        copy
    });
    let (first, others) = (all.next(), all.collect());
    if let Some(first) = first {
        *fault = first;
    }
    others
}

/// With the target `any(consumer SET)`, each firing picks one of the set.
fn pick_one(sink: &mut Sink<'_>, fault: &mut Entry, sets: &Sets) {
    let table = fault.node.table().filter(|table| table.get("pick").is_none());
    let mention = table.and_then(|table| Mention::of(&table.get("target")?.node, sets));
    let Some(targets) = mention.filter(|it| matches!(it.before[..], ["any", _])).map(|it| it.each()) else {
        return;
    };
    note_repeated(sink, fault);
    let key_span = fault.key_span;
    let (Some(table), Some(place)) = (table_mut(&mut fault.node), targets.first()) else { return };
    let own = take(table, &[&TRIGGER[..], &["optional"]].concat());
    let action = with(place, Kind::Table(std::mem::replace(table, own)));
    let entry = |target: &Node| {
        let mut action = action.clone();
        at(&mut action, &["target"]).into_iter().for_each(|node| node.clone_from(target));
        action
    };
    let node = with(place, Kind::Array(targets.iter().map(entry).collect()));
    table.entries.push(Entry { key: "pick".to_owned(), key_span, node });
}

/// In a key that takes a list of targets, a set stands for all its members.
fn list_targets(sink: &mut Sink<'_>, fault: &mut Node, sets: &Sets) {
    for entry in table_mut(fault).into_iter().flat_map(|table| &mut table.entries) {
        if let ("pick", Kind::Array(actions)) = (entry.key.as_str(), &mut entry.node.kind) {
            actions.iter_mut().for_each(|action| list_targets(sink, action, sets));
        }
        let nodes = entry.node.array().unwrap_or(std::slice::from_ref(&entry.node));
        if !["target", "side-a", "side-b", "client"].contains(&entry.key.as_str())
            || !nodes.iter().any(|node| Mention::of(node, sets).is_some())
        {
            continue;
        }
        note_repeated(sink, entry);
        let mut list = Vec::new();
        for node in nodes {
            match Mention::of(node, sets) {
                None => list.push(node.clone()),
                Some(mention) => list.extend(members(sink, &mention)),
            }
        }
        let only = list.first().filter(|_| list.len() == 1).cloned();
        entry.node = only.unwrap_or_else(|| with(&entry.node, Kind::Array(list)));
    }
}

fn members(sink: &mut Sink<'_>, mention: &Mention<'_>) -> Vec<Node> {
    let mut each = mention.each();
    if let Some((word, first)) = mention.obstacle().zip(mention.members.first()) {
        let message = format!("here, `{word}` cannot take a table that stands for several");
        let problem =
            TextProblem::new(codes::BAD_TARGET, mention.at.clone(), message).label("stands for several");
        sink.text(mention.node, problem.help(format!("name one of them, such as `{first}`")));
        each.truncate(1);
    }
    each
}
