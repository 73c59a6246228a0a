//! The blocks that Kafka's Java programs log when they start: `ProducerConfig values:`, followed by `name = value`.

use std::collections::BTreeMap;

use tribunal_engine::config::secrets::HIDDEN;
use tribunal_engine::config::{Scope, key};

use crate::detect::content;
use crate::names::is_implied;
use crate::reader::Reader;
use crate::{Entry, Release};

const HEADERS: [(Scope, &str); 3] = [
    (Scope::Producer, "ProducerConfig values:"),
    (Scope::Consumer, "ConsumerConfig values:"),
    (Scope::Broker, "KafkaConfig values:"),
];

/// Every client and broker logs this after its settings.
const VERSION: &str = "Kafka version";

struct Block {
    /// `None` if the lines were copied without their header.
    header: Option<(Scope, &'static str)>,
    line: usize,
    entries: Vec<Entry>,
}

impl Block {
    fn settings(&self) -> impl Iterator<Item = (&str, &str)> {
        self.entries.iter().map(|entry| (entry.name.as_str(), entry.value.as_str()))
    }
}

pub(crate) fn is_form(text: &str) -> bool {
    let is_logged = |value: &str| value == "null" || value.starts_with('[') && value.ends_with(']');
    let settings = || content(text).map(|(_, line)| setting(line));
    content(text).any(|(_, line)| header(line).is_some())
        || settings().all(|setting| setting.is_some())
            && settings().flatten().any(|(_, value)| is_logged(value))
}

fn header(line: &str) -> Option<(Scope, &'static str)> {
    HEADERS.into_iter().find(|(_, header)| line.trim_end().ends_with(header))
}

/// The name and the value in a line, after any prefix such as the name of a container.
fn setting(line: &str) -> Option<(&str, &str)> {
    let (before, value) =
        line.split_once(" = ").or_else(|| Some((line.trim_end().strip_suffix(" =")?, "")))?;
    let name = before.split_whitespace().next_back()?;
    let prefix = before.trim_end().strip_suffix(name)?;
    let is_name = name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '.');
    let is_indented = prefix.trim().is_empty() || prefix.ends_with('\t') || prefix.ends_with("  ");
    (is_name && is_indented).then_some((name, value.trim()))
}

/// The releases that the log names.
fn releases(text: &str) -> impl Iterator<Item = Release> {
    content(text).filter_map(|(line, text)| {
        let version = text.split_once(VERSION)?.1.trim_start().strip_prefix(':')?.trim_start();
        Release::of_version(version.split([' ', '\t', '"']).next()?, line)
    })
}

fn blocks(text: &str) -> Vec<Block> {
    let has_headers = content(text).any(|(_, line)| header(line).is_some());
    let mut blocks = Vec::new();
    let mut open = (!has_headers).then_some(Block { header: None, line: 1, entries: Vec::new() });
    for (line, text) in content(text) {
        if let Some((block, (name, value))) = open.as_mut().zip(setting(text)) {
            block.entries.push(Entry::new(name, value, line));
        } else {
            blocks.extend(open);
            open = header(text).map(|header| Block { header: Some(header), line, entries: Vec::new() });
        }
    }
    blocks.extend(open);
    blocks
}

pub(crate) fn read(reader: &mut Reader<'_>, text: &str) {
    let scope = reader.scope;
    let mut blocks = blocks(text);
    blocks.retain(|block| block.header.is_none_or(|(of, _)| of == scope));
    let name = |block: &Block| {
        let id = block.entries.iter().find(|entry| entry.name == "client.id" && !entry.value.is_empty());
        id.map_or_else(|| format!("line-{}", block.line), |entry| entry.value.clone())
    };
    // A client that has started again has its last settings.
    let lasts: BTreeMap<String, usize> = blocks.iter().map(|block| (name(block), block.line)).collect();
    let earlier: Vec<Block> = blocks.extract_if(.., |block| lasts[&name(block)] != block.line).collect();
    let names: Vec<(String, usize)> = blocks.iter().map(|block| (name(block), block.line)).collect();
    let names: Vec<(&str, usize)> = names.iter().map(|(name, line)| (name.as_str(), *line)).collect();
    let Some(chosen) = reader.choose(&scope.to_string(), &names) else {
        let header = HEADERS.iter().find(|(of, _)| *of == scope);
        reader.expected = header.map(|(_, header)| format!("it is a log without a `{header}` block"));
        return;
    };
    let block = blocks.swap_remove(chosen);
    if earlier.iter().any(|other| name(other) == name(&block) && !other.settings().eq(block.settings())) {
        reader
            .assume(block.line, format!("the settings of the {scope}'s last start, at line {}", block.line));
    }
    reader.reading.release =
        releases(text).find(|release| release.line > block.line).or_else(|| releases(text).last());
    reader.is_understood = block.header.is_some() && !block.entries.is_empty();
    for mut entry in block.entries {
        let list = entry.value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        entry.value = list.unwrap_or(&entry.value).replace("class ", "").replace(", ", ",");
        let is_unset = ["null", "", "hidden", HIDDEN].contains(&entry.value.as_str())
            || entry.value.ends_with(".internals.DefaultPartitioner");
        // A log has every setting, and Kafka rejects some defaults if they are set explicitly.
        if is_unset || is_implied(scope, &entry.name, &entry.value) {
            reader.is_understood |= key(scope, &entry.name).is_some();
        } else {
            reader.add(entry);
        }
    }
}

/// The log without anything but its blocks and releases.
pub(crate) fn only_settings(text: &str, is_shown: &dyn Fn(&str, &str) -> bool) -> String {
    let mut lines: Vec<String> = text.split('\n').map(|_| String::new()).collect();
    for Release { version, line } in releases(text) {
        lines[line - 1] = format!("{VERSION}: {version}");
    }
    for block in blocks(text) {
        if let Some((_, header)) = block.header {
            header.clone_into(&mut lines[block.line - 1]);
        }
        for Entry { name, value, line, .. } in block.entries {
            let value = if value == "null" || is_shown(&name, &value) { &value } else { "[hidden]" };
            lines[line - 1] = format!("\t{name} = {value}");
        }
    }
    lines.join("\n")
}
