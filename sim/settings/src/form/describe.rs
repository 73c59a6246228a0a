//! The output of `kafka-topics --describe` and `kafka-configs --describe`, alone or one after the other.

use std::collections::BTreeMap;

use tribunal_engine::config::secrets::HIDDEN;
use tribunal_engine::config::{Scope, key};

use super::topic::{self, Topic};
use crate::Entry;
use crate::detect::content;
use crate::names::is_implied;
use crate::reader::Reader;

/// What stands for the name in `Default configs for brokers in the cluster are:`.
const ALL_BROKERS: &str = "in the cluster";

enum Line<'t> {
    /// `Topic: orders  PartitionCount: 3  ReplicationFactor: 3  Configs: a=1,b=2`
    Topic { name: &'t str, partitions: &'t str, replicas: &'t str, settings: &'t str },
    /// `Topic: orders  Partition: 0  Leader: 1  Replicas: 1,2,3  Isr: 1,2,3`
    Partition { topic: &'t str, index: &'t str, replicas: &'t str, leaving: &'t str },
    /// `Dynamic configs for topic orders are:`. Older releases put the settings on the same line.
    Header { scope: Scope, name: &'t str, settings: &'t str },
    /// `a=1 sensitive=false synonyms={...}`
    Setting { name: &'t str, value: &'t str },
}

impl<'t> Line<'t> {
    fn of(line: &'t str) -> Option<Line<'t>> {
        let line = line.trim();
        let field =
            |label: &str| Some(line.split_once(label)?.1.split_whitespace().next().unwrap_or_default());
        if line.starts_with("Topic:") && line.contains("Partition:") {
            return Some(Line::Partition {
                topic: field("Topic:")?,
                index: field("Partition:")?,
                replicas: field("Replicas:")?,
                leaving: field("Removing Replicas:").unwrap_or_default(),
            });
        }
        if line.starts_with("Topic:") {
            let (name, partitions, replicas) =
                (field("Topic:")?, field("PartitionCount:")?, field("ReplicationFactor:")?);
            return Some(Line::Topic {
                name,
                partitions,
                replicas,
                settings: field("Configs:").unwrap_or_default(),
            });
        }
        let starts = ["Dynamic configs for ", "All configs for ", "Default configs for ", "Configs for "];
        if let Some(rest) = starts.iter().find_map(|start| line.strip_prefix(start)) {
            let (entity, settings) = rest.split_once(" are")?;
            let (kind, name) = entity.split_once(' ')?;
            let scope = match kind.trim_end_matches('s') {
                "topic" => Scope::Topic,
                "broker" => Scope::Broker,
                _ => Scope::Group,
            };
            return Some(Line::Header {
                scope,
                name: name.trim_matches('\''),
                settings: settings.trim_matches([':', ' ']),
            });
        }
        let (name, value) = line.split_once(" sensitive=")?.0.split_once('=')?;
        (!name.contains(' ')).then_some(Line::Setting { name, value })
    }
}

pub(crate) fn is_form(text: &str) -> bool {
    content(text).any(|(_, line)| Line::of(line).is_some_and(|line| !matches!(line, Line::Partition { .. })))
}

/// The first line of the tools' output that cannot be read, and what to do. Skipping it would drop settings or replicas.
pub(crate) fn unreadable(text: &str) -> Option<String> {
    const LABELS: [&str; 7] =
        ["Topic:", "PartitionCount:", "ReplicationFactor:", "Configs:", "Replicas:", "Isr:", "sensitive="];
    const SAVE: &str =
        "Redirect the tool's output to a file, unchanged: kafka-topics --describe > topics.txt";
    let is_of_topics = |line: &str| {
        line.contains("Topic:") && (line.contains("PartitionCount:") || line.contains("Replicas:"))
    };
    let has_header = is_form(text);
    if !has_header && !content(text).any(|(_, line)| is_of_topics(line)) {
        return None;
    }
    let lines: Vec<_> = content(text).map(|(number, line)| (number, line.trim(), Line::of(line))).collect();
    let known = |index: Option<usize>| index.and_then(|index| lines.get(index)).and_then(|it| it.2.as_ref());
    let broken = lines.iter().enumerate().find(|(index, (_, line, read))| {
        let is_rest = line.contains('=') && !line.contains(char::is_whitespace);
        let continues = match (known(index.checked_sub(1)), known(Some(index + 1))) {
            (Some(Line::Topic { .. }), Some(Line::Partition { .. })) => true,
            (Some(Line::Topic { .. } | Line::Header { .. }), _) => is_rest,
            _ => false,
        };
        read.is_none() && (continues || LABELS.iter().any(|label| line.contains(label)))
    });
    if let Some((_, (number, ..))) = broken {
        return Some(format!(
            "line {number}: this is not a complete line of the output of --describe; it may be wrapped, or have a prefix such as a timestamp. {SAVE}"
        ));
    }
    let (number, ..) = lines.iter().find(|it| !has_header && it.2.is_some())?;
    Some(format!(
        "line {number}: this partition's topic has no line with `PartitionCount:`, so its settings are not known. {SAVE}"
    ))
}

/// The settings in `a=1,b=2,3`, where the value of `b` is a list.
fn listed(settings: &str, line: usize) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    for part in settings.split(',') {
        match (part.split_once('='), entries.last_mut()) {
            (Some((name, value)), _) => entries.push(Entry::new(name, value, line)),
            (None, Some(last)) => last.value.extend([",", part]),
            (None, None) => {}
        }
    }
    entries
}

/// The topics and brokers of a text, for somebody who reads the settings of `scope`.
fn parse(text: &str, scope: Scope) -> BTreeMap<(Scope, &str), Topic> {
    // Settings that were copied without their header are for whatever is asked.
    let mut current = (scope, "");
    let mut found: BTreeMap<(Scope, &str), Topic> = BTreeMap::new();
    for (line, text) in content(text) {
        let (shape, entries) = match Line::of(text) {
            Some(Line::Topic { name, partitions, replicas, settings }) => {
                current = (Scope::Topic, name);
                (Some((partitions, replicas)), listed(settings, line))
            }
            Some(Line::Header { scope, name, settings }) => {
                current = (scope, name);
                (None, listed(settings, line))
            }
            Some(Line::Setting { name, value }) => (None, vec![Entry::new(name, value, line)]),
            Some(Line::Partition { topic, index, replicas, leaving }) => {
                let ids: Option<Vec<i32>> = replicas.split(',').map(|id| id.parse().ok()).collect();
                if let Some((topic, ids)) = found.get_mut(&(Scope::Topic, topic)).zip(ids)
                    && index.parse() == Ok(topic.placement.len())
                {
                    let index = topic.placement.len();
                    topic.leaving.extend(leaving.split(',').filter_map(|id| Some((index, id.parse().ok()?))));
                    topic.placement.push(ids);
                }
                continue;
            }
            None => continue,
        };
        let one = found.entry(current).or_insert_with(|| Topic {
            name: current.1.to_owned(),
            line,
            ..Topic::default()
        });
        if let Some((partitions, replicas)) = shape {
            one.partitions = Some(Entry::new("partitions", partitions, line));
            one.replicas = Some(Entry::new("replication.factor", replicas, line));
        }
        // `--all` lists every setting. A topic's own default still overrides its broker's setting.
        let is_set = |entry: &Entry| {
            let overrides = scope == Scope::Topic && key(scope, &entry.name).is_some();
            !["null", HIDDEN].contains(&entry.value.as_str())
                && (overrides || !is_implied(scope, &entry.name, &entry.value))
        };
        one.entries.extend(entries.into_iter().filter(is_set));
    }
    found
}

/// Every topic whose partitions are described.
pub(crate) fn topics(text: &str) -> Vec<Topic> {
    parse(text, Scope::Topic).into_values().filter(|one| one.partitions.is_some()).collect()
}

pub(crate) fn read(reader: &mut Reader<'_>, text: &str) {
    let scope = reader.scope;
    let mut found = parse(text, scope);
    if found.keys().any(|(of, _)| *of == Scope::Topic) {
        reader.expected =
            Some("it describes a topic: pass it with --topic, or name it in [topic.NAME]".to_owned());
    }
    let common = found.remove(&(scope, ALL_BROKERS));
    let mut found: Vec<Topic> =
        found.into_iter().filter(|((of, _), _)| *of == scope).map(|(_, one)| one).collect();
    found.sort_by_key(|one| one.line);
    if scope == Scope::Topic {
        return topic::read(reader, found);
    }
    let names: Vec<(&str, usize)> = found.iter().map(|one| (one.name.as_str(), one.line)).collect();
    let chosen = reader.choose("broker", &names).map(|chosen| found.swap_remove(chosen));
    for broker in common.into_iter().chain(chosen) {
        reader.is_understood |= !broker.name.is_empty();
        broker.entries.into_iter().for_each(|entry| reader.add(entry));
    }
}

/// A line without its secrets; empty if it has no settings.
pub(crate) fn only_settings(line: &str, is_shown: &dyn Fn(&str, &str) -> bool) -> String {
    match Line::of(line) {
        Some(Line::Setting { name, value }) => {
            format!(
                "  {name}={} sensitive={}",
                if is_shown(name, value) { value } else { HIDDEN },
                !is_shown(name, value)
            )
        }
        Some(Line::Topic { settings, .. } | Line::Header { settings, .. }) if !settings.is_empty() => {
            let one = |entry: Entry| {
                format!(
                    "{}={}",
                    entry.name,
                    if is_shown(&entry.name, &entry.value) { &entry.value } else { HIDDEN }
                )
            };
            line.replace(settings, &listed(settings, 0).into_iter().map(one).collect::<Vec<_>>().join(","))
        }
        Some(_) => line.to_owned(),
        None => String::new(),
    }
}
