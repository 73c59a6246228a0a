//! Which values of a file a reader may need. All others are hidden, because any of them can be a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use tribunal_engine::config::Scope;
use tribunal_engine::config::properties::referenced;
use tribunal_engine::config::secrets::shown;

use crate::form::{self, dotnet, librdkafka, spring};
use crate::names::{canonical, counts, endings, relaxed, squashed};
use crate::unsupported;

/// Keys whose values a form reads, besides Kafka's settings.
static READ: LazyLock<BTreeSet<String>> =
    LazyLock::new(|| form::keys().chain(unsupported::names()).map(squashed).collect());

/// The words of the prefixes of Kafka's own programs, as in `producer.override.`.
const OF_KAFKA: [&str; 9] =
    ["admin", "connect", "consumer", "global", "main", "override", "producer", "restore", "topic"];

/// Whether the value of a setting is a command line, whose arguments can contain secrets. No simulation runs it.
#[must_use]
pub fn is_command(name: &str) -> bool {
    squashed(name).ends_with("kinitcmd")
}

/// Whether a value may be read, and is not a secret.
pub(crate) fn is_needed(name: &str, value: &str) -> bool {
    let is_read = |ending: &&str| {
        let is_setting = relaxed(ending).is_some() || READ.contains(&squashed(ending));
        // Any prefix can be chosen. But under an application's own, `client.id` is more likely that of a payment service.
        is_setting && is_about_kafka(&name[..name.len() - ending.len()]) || is_simulated(ending, value)
    };
    (endings(name).iter().any(is_read) || spring::profiles::is_key(name))
        && shown(name, value) == value
        && !is_command(name)
}

fn is_about_kafka(prefix: &str) -> bool {
    // Quarkus has a profile in front.
    let prefix =
        prefix.strip_prefix('%').and_then(|rest| rest.split_once('.')).map_or(prefix, |(_, rest)| rest);
    let prefix = prefix.to_lowercase();
    ["kafka", "mpmessaging"].iter().any(|word| squashed(&prefix).contains(word))
        || prefix.split(['.', '_']).all(|word| word.is_empty() || OF_KAFKA.contains(&word))
}

/// Whether a simulation would use this setting with this value, under any prefix.
fn is_simulated(name: &str, value: &str) -> bool {
    let is_of = |scope: Scope| {
        let meant = spring::typed(scope, name).or_else(|| relaxed(name));
        meant.is_some_and(|meant| counts(scope, meant, &spring::in_kafkas_units(meant, value.trim())))
            || meant.is_some_and(|meant| counts(scope, meant, &dotnet::translate(meant, value).1))
    };
    let is_size = || {
        value.trim().parse::<u32>().is_ok()
            && librdkafka::KEYS.iter().any(|it| squashed(it) == squashed(name))
    };
    let is_flag = || ["true", "false"].contains(&value.trim()) && READ.contains(&squashed(name));
    [Scope::Producer, Scope::Consumer, Scope::Broker, Scope::Topic].into_iter().any(is_of)
        || is_flag()
        || is_size()
        || unsupported::names().any(|known| squashed(known) == squashed(name))
}

/// The [`canonical`] names that the placeholders of simulated settings refer to, directly or through each other.
pub(crate) fn referred_to(settings: &[(&str, &str)]) -> BTreeSet<String> {
    let mut values: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (name, value) in settings.iter().filter(|(name, value)| shown(name, value) == *value) {
        values.entry(canonical(name)).or_default().push(value);
    }
    let is_used = |(name, value): &&(&str, &str)| {
        let is_used = |ending: &&str| is_simulated(ending, value) || READ.contains(&squashed(ending));
        value.contains("${")
            && is_needed(name, value)
            && (endings(name).iter().any(is_used) || spring::profiles::is_key(name))
    };
    let mut open: Vec<&str> = settings.iter().filter(is_used).map(|(_, value)| *value).collect();
    let mut names = BTreeSet::new();
    while let Some(value) = open.pop() {
        for name in referenced(value).map(canonical) {
            if let Some(values) = values.remove(&name) {
                names.insert(name);
                open.extend(values);
            }
        }
    }
    names
}
