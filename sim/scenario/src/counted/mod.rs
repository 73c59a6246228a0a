//! Tables that stand for several: topics and consumers with `count` or `names`, and producers of several topics.
//!
//! [`expand`] replaces each with ordinary tables before anything else reads the file. The copies keep the places of what was
//! written, so a problem points there.

mod expectations;
mod faults;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use expectations::for_each_member;

use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::include::lay_over;
use crate::limits::{COPIES_MAX, NAME_MAX};
use crate::plan::Plan;
use crate::read::Section;
use crate::schema::{Key, Type};
use crate::tree::{Entry, Kind, Node, Table, shorten};

const NOTE: &str = "See [similar tables](../scenario-format.md#similar-tables).";
const COUNT: Type = Type::Integer(1, COPIES_MAX as i64);

pub(crate) const TOPIC_COUNT: Key =
    Key::new("count", COUNT, "Number of such topics, which are called NAME-1, NAME-2 and so on")
        .otherwise("one topic, NAME")
        .note(NOTE);
pub(crate) const TOPIC_NAMES: Key =
    Key::new("names", Type::Texts, "The names of several such topics, instead of `count`");
pub(crate) const CONSUMER_COUNT: Key =
    Key::new("count", COUNT, "Number of such groups or consumers, which are called NAME-1, NAME-2 and so on")
        .otherwise("one, NAME")
        .note(NOTE);
pub(crate) const CONSUMER_NAMES: Key =
    Key::new("names", Type::Texts, "The ids of several such groups, instead of `count`");
pub(crate) const DIVIDE_TOPICS: Key = Key::new(
    "divide-topics",
    Type::Boolean,
    "Whether those groups take the topics in turn, so that each reads a part",
)
.default("false");

/// The tables that a table stands for.
#[derive(Clone, PartialEq, Debug)]
struct Set {
    head: Span,
    members: Vec<String>,
}

/// Those of a variant, by their kind and name.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Sets(BTreeMap<&'static str, BTreeMap<String, Set>>);

impl Sets {
    fn members(&self, kind: &str, name: &str) -> Option<&[String]> {
        Some(&self.0.get(kind)?.get(name)?.members)
    }

    /// A list of topics, each once, in which a set is replaced with its members.
    fn topics(&self, list: &[Node]) -> Vec<Node> {
        let (mut seen, mut topics) = (BTreeSet::new(), Vec::new());
        for node in list {
            match node.text().map(|name| (name, self.members("topic", name))) {
                Some((name, _)) if !seen.insert(name) => {}
                Some((_, Some(members))) => {
                    let new = members.iter().filter(|name| seen.insert(name));
                    topics.extend(new.map(|name| text(node, name.clone())));
                }
                _ => topics.push(node.clone()),
            }
        }
        topics
    }

    /// Replaces the sets in the `topics` of each table of a kind.
    fn list_topics(&self, file: &mut Table, kind: &str) {
        for table in tables(file, kind).into_iter().flatten().filter_map(|entry| table_mut(&mut entry.node)) {
            if let Some(Kind::Array(list)) = table.get_mut("topics").map(|entry| &mut entry.node.kind) {
                *list = self.topics(list);
            }
        }
    }

    /// Notes producers that a settings file has given one `transactional.id`: they would fence each other.
    pub(crate) fn check(&self, sink: &mut Sink<'_>, plan: &Plan) {
        for (name, set) in self.0.get("producer").into_iter().flatten() {
            let own =
                plan.each_site().flat_map(|site| &site.producers).filter(|it| set.members.contains(&it.name));
            let mut seen = BTreeSet::new();
            if own.filter_map(|it| it.config.transactional_id.as_ref()).any(|id| !seen.insert(id)) {
                let message =
                    format!("the producers of `{}` have the same `transactional.id`", shorten(name));
                let problem =
                    TextProblem::new(codes::BAD_SETTING, 0..0, message).label("they fence each other");
                sink.push(
                    set.head,
                    problem.help("set it in `config`, where each producer appends its number"),
                );
            }
        }
    }
}

/// The name of the table of a group with this id: other characters than a name can have are replaced with `_`.
#[must_use]
pub fn table_name(id: &str) -> String {
    id.chars().map(|c| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' }).take(NAME_MAX).collect()
}

/// Replaces every table that stands for several, and every mention of one in another table.
pub(crate) fn expand(sink: &mut Sink<'_>, file: &mut Table) -> Sets {
    let mut sets = Sets::default();
    sets.0.insert("topic", repeat(sink, file, "topic", topics));
    sets.list_topics(file, "consumer");
    sets.list_topics(file, "fault");
    let of_producers = repeat(sink, file, "producer", |sink, entry| producers(sink, entry, &sets));
    sets.0.insert("producer", of_producers);
    sets.0.insert("consumer", repeat(sink, file, "consumer", consumers));
    let of_faults = faults::expand(sink, file, &sets);
    sets.0.insert("fault", of_faults);
    sets
}

/// Replaces the tables of a kind that have copies. A table with the name of a copy is laid over it.
fn repeat(
    sink: &mut Sink<'_>,
    file: &mut Table,
    kind: &str,
    copies: impl Fn(&mut Sink<'_>, &mut Entry) -> Option<Vec<Entry>>,
) -> BTreeMap<String, Set> {
    let mut sets = BTreeMap::new();
    let Some(entries) = tables(file, kind) else { return sets };
    let mut places = BTreeMap::new();
    for mut entry in std::mem::take(entries) {
        let copies = if places.len() > COPIES_MAX { None } else { copies(sink, &mut entry) };
        let Some(copies) = copies else {
            entries.push(entry);
            continue;
        };
        note_repeated(sink, &entry);
        let members = copies.iter().map(|copy| copy.key.clone()).collect();
        for copy in copies {
            if *places.entry(copy.key.clone()).or_insert(entries.len()) == entries.len() {
                entries.push(copy);
            } else {
                named_twice(sink, kind, &copy.key, entry.key_span);
            }
        }
        if places.len() > COPIES_MAX {
            too_many(sink, kind, entry.key_span);
        }
        sets.insert(entry.key, Set { head: entry.key_span, members });
    }
    for (name, set) in sets.iter().filter(|(name, _)| places.contains_key(*name)) {
        named_twice(sink, kind, name, set.head);
    }
    let is_change = |(at, entry): &(usize, Entry)| places.get(&entry.key).is_some_and(|place| place != at);
    let (changes, kept): (Vec<_>, Vec<_>) =
        std::mem::take(entries).into_iter().enumerate().partition(is_change);
    let mut all = Table { entries: kept.into_iter().map(|(_, entry)| entry).collect() };
    lay_over(&mut all, Table { entries: changes.into_iter().map(|(_, entry)| entry).collect() });
    *entries = all.entries;
    sets
}

fn named_twice(sink: &mut Sink<'_>, kind: &str, name: &str, span: Span) {
    let message = format!("two {kind}s would be called `{}`", shorten(name));
    let problem = TextProblem::new(codes::BAD_NAME, 0..0, message).label("duplicate name");
    sink.push(
        span,
        problem.help(format!(
            "a table that stands for several {kind}s, and each of these, needs a name of its own"
        )),
    );
}

fn too_many(sink: &mut Sink<'_>, kind: &str, span: Span) {
    let message = format!("tables stand for more than {COPIES_MAX} {kind}s in total");
    let problem = TextProblem::new(codes::BAD_RANGE, 0..0, message).label("too many");
    sink.push(span, problem.help("lower a `count`, or list fewer names"));
}

/// What is wrong in such a table is wrong in each copy, and is said once.
fn note_repeated(sink: &mut Sink<'_>, entry: &Entry) {
    sink.repeated.insert(entry.key_span);
    match entry.node.table() {
        Some(table) => table.entries.iter().for_each(|inner| note_repeated(sink, inner)),
        None => _ = sink.repeated.insert(entry.node.span),
    }
}

/// The names that `count` or `names` gives. Both keys are removed. With an error, the table stands only for itself.
fn names(sink: &mut Sink<'_>, kind: &str, entry: &mut Entry) -> Option<Vec<String>> {
    let keys = take(table_mut(&mut entry.node)?, &["count", "names"]);
    let path = format!("{kind}.{}", entry.key);
    let section = Section { path: &path, table: &keys, head: entry.key_span };
    let Some(node) = section.node("names") else {
        let count = section.integer(sink, "count", 1, COPIES_MAX as i64)?;
        return Some((1..=count).map(|number| format!("{}-{number}", entry.key)).collect());
    };
    if let Some(count) = section.entry("count") {
        let message = format!("`{path}` has both `count` and `names`");
        let problem = TextProblem::new(codes::BAD_RANGE, 0..0, message).label("implied by `names`");
        sink.push(count.key_span, problem.help("remove `count`"));
    }
    let names = section.texts(sink, "names")?;
    if !(1..=COPIES_MAX).contains(&names.len()) {
        let problem =
            TextProblem::new(codes::BAD_RANGE, 0..0, format!("`{path}.names` has {} names", names.len()));
        sink.push(node.span, problem.label(format!("expected 1 to {COPIES_MAX}")));
        return None;
    }
    Some(names.into_iter().map(|(name, _)| name.to_owned()).collect())
}

fn topics(sink: &mut Sink<'_>, entry: &mut Entry) -> Option<Vec<Entry>> {
    let names = names(sink, "topic", entry)?;
    Some(names.into_iter().map(|key| Entry { key, ..entry.clone() }).collect())
}

/// One for each topic. It is called after its topic, or else it is numbered.
fn producers(sink: &mut Sink<'_>, entry: &Entry, sets: &Sets) -> Option<Vec<Entry>> {
    let node = &entry.node.table()?.get("topic")?.node;
    let set = node.text().filter(|name| sets.members("topic", name).is_some());
    let topics = sets.topics(if set.is_some() { std::slice::from_ref(node) } else { node.array()? });
    if topics.is_empty() {
        let message = format!("`producer.{}.topic` names no topic", entry.key);
        sink.push(node.span, TextProblem::new(codes::BAD_RANGE, 0..0, message).label("an empty list"));
    }
    let name = |topic: &Node| {
        let topic = topic.text().unwrap_or_default();
        let own = set.and_then(|set| topic.strip_prefix(set)?.strip_prefix('-')).unwrap_or(topic);
        format!("{}-{}", entry.key, table_name(own))
    };
    let mut names: Vec<String> = topics.iter().map(name).collect();
    if names.iter().any(|name| name.len() > NAME_MAX) || BTreeSet::from_iter(&names).len() < names.len() {
        names = (1..=names.len()).map(|number| format!("{}-{number}", entry.key)).collect();
    }
    let copy = |(number, (key, topic)): (usize, (String, Node))| {
        let mut copy = Entry { key, ..entry.clone() };
        append(&mut copy.node, &["config", "transactional.id"], number);
        at(&mut copy.node, &["topic"]).into_iter().for_each(|node| node.clone_from(&topic));
        copy
    };
    Some((1..).zip(names.into_iter().zip(topics)).map(copy).collect())
}

fn consumers(sink: &mut Sink<'_>, entry: &mut Entry) -> Option<Vec<Entry>> {
    let keys = take(table_mut(&mut entry.node)?, &["divide-topics"]);
    let path = format!("consumer.{}", entry.key);
    let section = Section { path: &path, table: &keys, head: entry.key_span };
    let divides = section.boolean(sink, "divide-topics") == Some(true);
    let has = |key: &str| entry.node.table().is_some_and(|table| table.get(key).is_some());
    let (has_names, is_group) = (has("names"), has("members"));
    let has_file = has("properties") || has("properties-file");
    if let Some(key) = section.entry("divide-topics").filter(|_| divides && !has_names && !has("count")) {
        let message = format!("`{path}.divide-topics` requires `count` or `names`");
        let problem = TextProblem::new(codes::BAD_GROUP, 0..0, message).label("only for several groups");
        sink.push(key.key_span, problem.help("add a line like: count = 12"));
    }
    let ids = names(sink, "consumer", entry)?;
    let (count, mut copies) = (ids.len(), Vec::new());
    for (index, id) in ids.into_iter().enumerate() {
        let mut copy = Entry { key: if has_names { table_name(&id) } else { id.clone() }, ..entry.clone() };
        append(&mut copy.node, &["to", "config", "transactional.id"], index + 1);
        let has_id = append(&mut copy.node, &["group"], index + 1)
            | append(&mut copy.node, &["config", "group.id"], index + 1);
        // A settings file has the id of only one group.
        if is_group && !has_id && (has_file || id != copy.key) {
            set_group_id(&mut copy, id);
        }
        if let Some(Kind::Array(topics)) =
            at(&mut copy.node, &["topics"]).map(|node| &mut node.kind).filter(|_| divides)
        {
            *topics = topics.iter().skip(index % topics.len().max(1)).step_by(count).cloned().collect();
        }
        copies.push(copy);
    }
    Some(copies)
}

fn set_group_id(copy: &mut Entry, id: String) {
    let span = copy.key_span;
    let table = |key: &str, kind: Kind| {
        let node = Node { span, kind, axis: None, default_of: None };
        Table { entries: vec![Entry { key: key.to_owned(), key_span: span, node }] }
    };
    let config = table("group.id", Kind::Text { value: id, start: None });
    if let Some(own) = table_mut(&mut copy.node) {
        lay_over(own, table("config", Kind::Table(config)));
    }
}

/// Appends a number to an id, if the table has it.
fn append(table: &mut Node, path: &[&str], number: usize) -> bool {
    let Some(node) = at(table, path) else { return false };
    if let Some(id) = node.text() {
        *node = text(node, format!("{id}-{number}"));
    }
    true
}

/// Another text in the place of a value.
fn text(place: &Node, value: String) -> Node {
    with(place, Kind::Text { value, start: None })
}

fn with(place: &Node, kind: Kind) -> Node {
    Node { span: place.span, kind, axis: place.axis.clone(), default_of: None }
}

fn table_mut(node: &mut Node) -> Option<&mut Table> {
    if let Kind::Table(table) = &mut node.kind { Some(table) } else { None }
}

fn at<'n>(node: &'n mut Node, path: &[&str]) -> Option<&'n mut Node> {
    path.iter().try_fold(node, |node, key| Some(&mut table_mut(node)?.get_mut(key)?.node))
}

fn tables<'f>(file: &'f mut Table, kind: &str) -> Option<&'f mut Vec<Entry>> {
    Some(&mut table_mut(&mut file.get_mut(kind)?.node)?.entries)
}

/// Moves these keys into a table of their own.
fn take(table: &mut Table, keys: &[&str]) -> Table {
    Table { entries: table.entries.extract_if(.., |entry| keys.contains(&entry.key.as_str())).collect() }
}
