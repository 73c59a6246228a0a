//! Environment variables, as the Apache, Confluent and Bitnami images turn them into settings.

use tribunal_engine::config::Scope;

use super::application::{self, Syntax};
use crate::detect::content;
use crate::names::{counts, is_client, is_known};
use crate::needed::is_needed;
use crate::placeholder::Placeholders;
use crate::reader::Reader;
use crate::yaml::Node;
use crate::{Entry, RemarkKind};

const PREFIX: &str = "KAFKA_";
const OF_BITNAMI: &str = "KAFKA_CFG_";

/// Variables with system properties or whole documents, which win over other variables. They often have passwords, so none is read.
const OVERRIDING: &[&str] = &[
    "JAVA_OPTS",
    "JAVA_OPTS_APPEND",
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "SPRING_APPLICATION_JSON",
    "_JAVA_OPTIONS",
];

/// Settings that count and that Bitnami's image also accepts without `CFG_`.
const BITNAMI_ALIASES: &[&str] = &[
    "default.replication.factor",
    "delete.topic.enable",
    "log.flush.interval.messages",
    "log.flush.interval.ms",
    "log.retention.bytes",
    "log.retention.hours",
    "log.segment.bytes",
    "message.max.bytes",
    "num.partitions",
    "offsets.topic.replication.factor",
    "socket.request.max.bytes",
    "transaction.state.log.min.isr",
    "transaction.state.log.replication.factor",
];

/// Whether most lines set a variable in upper case.
pub(crate) fn is_form(text: &str) -> bool {
    let names: Vec<&str> =
        content(text).filter_map(|(_, line)| line.split_once('=')).map(|(name, _)| name).collect();
    let is_setting = |name: &&str| {
        [Scope::Broker, Scope::Topic, Scope::Producer, Scope::Consumer]
            .iter()
            .any(|scope| is_known(*scope, name.trim()))
    };
    let variables = content(text).filter(|(_, line)| assignment(line).is_some()).count();
    variables * 2 > names.len() && !names.iter().any(is_setting)
}

/// The name and the value in `export NAME="value" # comment`.
pub(crate) fn assignment(line: &str) -> Option<(&str, &str)> {
    let line = line.trim();
    let line = ["export ", "ENV ", "- "].iter().find_map(|start| line.strip_prefix(start)).unwrap_or(line);
    let (name, value) = line.split_once('=').map(|(name, value)| (name.trim(), value.trim()))?;
    let is_name =
        name.contains('_') && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_');
    let quoted = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.split(quote).next());
    is_name.then(|| (name, quoted.unwrap_or_else(|| value.split(" #").next().unwrap_or(value).trim())))
}

pub(crate) fn read(reader: &mut Reader<'_>, text: &str) {
    let variables = content(text)
        .filter_map(|(line, text)| assignment(text).map(|(name, value)| Entry::new(name, value, line)));
    read_variables(reader, &variables.collect::<Vec<_>>(), None);
}

/// The variables of a map, of a list of `NAME=value`, or of a list of maps with `name` and `value`. One without a value gets
/// it from the shell or from another resource, so it stands for a placeholder.
pub(super) fn variables(node: &Node) -> Vec<Entry> {
    let from_outside = |name: &str, line| Entry::new(name, &format!("${{{name}}}"), line);
    let listed = node.items().iter().filter_map(|item| match item.text() {
        Some(text) => match text.split_once('=') {
            Some((name, value)) => Some(Entry::new(name, value, item.line)),
            None => is_passed_through(text).then(|| from_outside(text, item.line)),
        },
        None if item.get("valueFrom").is_some() => Some(from_outside(item.text_at("name")?, item.line)),
        None => item.entry("value", item.text_at("name")?),
    });
    let mapped = node
        .pairs()
        .iter()
        .map(|(name, value)| value.entry("", name).unwrap_or_else(|| from_outside(name, value.line)));
    listed.chain(mapped).collect()
}

/// Whether an item of a list of variables is only the name of one that can have a setting.
pub(crate) fn is_passed_through(item: &str) -> bool {
    item.chars().all(|c| c.is_ascii_uppercase() || c == '_') && item.contains('_') && is_needed(item, "${}")
}

/// Kafka's name for a variable of a broker: `_` is a dot, `__` an underscore and `___` a hyphen.
pub(super) fn broker_setting(variable: &str) -> Option<String> {
    let rest = variable.strip_prefix(OF_BITNAMI).or_else(|| variable.strip_prefix(PREFIX))?;
    Some(rest.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_"))
}

/// Reads the variables of a broker that runs in `image`, or of an application.
pub(super) fn read_variables(reader: &mut Reader<'_>, variables: &[Entry], image: Option<&str>) {
    let overriding = if is_client(reader.scope) { OVERRIDING } else { &[] };
    for entry in variables.iter().filter(|entry| overriding.contains(&entry.name.as_str())) {
        reader.not_read(
            entry.line,
            &entry.name,
            "it can override any setting; the log of the running service has them all",
        );
    }
    let variables = variables.iter().map(|entry| Placeholders::of_shell().resolved(entry));
    if is_client(reader.scope) {
        let properties = variables.map(|entry| entry.renamed(&entry.name.to_lowercase().replace('_', ".")));
        return application::read(reader, vec![properties.collect()], Syntax::Variables);
    }
    if reader.scope != Scope::Broker {
        return;
    }
    for entry in variables.filter(|entry| !entry.value.is_empty()) {
        let Some(name) = broker_setting(&entry.name) else {
            reader.skip(&entry);
            continue;
        };
        match wrong_prefix(&entry, &name, image.unwrap_or_default()) {
            Some(right) => {
                let message = format!("the image of this service ignores `{}`", entry.name);
                let help = format!("write `{right}{}`, or remove it", name.to_uppercase().replace('.', "_"));
                reader.remark(RemarkKind::UnknownName, entry.line, message, &help);
            }
            None => reader.add(entry.renamed(&name)),
        }
    }
}

/// The prefix that an image needs for a setting that counts, if the variable has the other one.
fn wrong_prefix(entry: &Entry, name: &str, image: &str) -> Option<&'static str> {
    let right = match entry.name.starts_with(OF_BITNAMI) {
        true if image.contains("apache/kafka") || image.contains("confluentinc/") => PREFIX,
        false if image.contains("bitnami") && !BITNAMI_ALIASES.contains(&name) => OF_BITNAMI,
        _ => return None,
    };
    counts(Scope::Broker, name, &entry.value).then_some(right)
}
