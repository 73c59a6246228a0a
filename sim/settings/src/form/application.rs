//! A flat list of names and values: selects its profile, and decides whose names they are.

use super::{librdkafka, prefixed, smallrye, spring, streams};
use crate::names::{is_client, squashed};
use crate::reader::Reader;
use crate::{Entry, RemarkKind, placeholder};

/// The key that limits a document of Spring Boot to some profiles, and its name before Spring Boot 2.4.
const ON_PROFILE: [&str; 2] = ["spring.config.activate.on-profile", "spring.profiles"];
const ACTIVE: [&str; 2] = ["spring.profiles.active", "quarkus.profile"];
pub(super) const KEYS: &[&str] = &[ON_PROFILE[0], ON_PROFILE[1], ACTIVE[0], ACTIVE[1]];

pub(super) fn read(reader: &mut Reader<'_>, documents: Vec<Vec<Entry>>) {
    let entries = of_profile(reader, documents);
    if !is_client(reader.scope) {
        return prefixed::read(reader, &entries);
    }
    if let Some(entry) = entries.iter().find(|entry| entry.name == "spring.config.import") {
        let message = "the settings that `spring.config.import` names were not read".to_owned();
        reader.remark(RemarkKind::Partial, entry.line, message, "the application's log has all settings");
    }
    if reader.is_for_streams {
        streams::read(reader, &resolved(&entries));
    } else if spring::is_form(&entries) {
        spring::read(reader, &resolved(&entries));
    } else if smallrye::is_form(&entries) {
        smallrye::read(reader, &resolved(&entries));
    } else {
        prefixed::read(reader, &entries);
        reader.reading.commits_early = librdkafka::commits_early(&reader.reading);
    }
}

fn resolved(entries: &[Entry]) -> Vec<Entry> {
    let one =
        |entry: &Entry| Entry { value: placeholder::of_application(&entry.value, entries), ..entry.clone() };
    entries.iter().map(one).collect()
}

/// The settings without a profile, followed by those of the active or the chosen one.
fn of_profile(reader: &mut Reader<'_>, documents: Vec<Vec<Entry>>) -> Vec<Entry> {
    let is_any =
        |entry: &Entry, names: &[&str]| names.iter().any(|name| squashed(name) == squashed(&entry.name));
    let (mut common, mut conditional) = (Vec::new(), Vec::new());
    let mut of_quarkus = false;
    for document in documents {
        let condition =
            document.iter().find(|entry| is_any(entry, &ON_PROFILE)).map(|entry| entry.value.clone());
        for entry in document {
            match (entry.name.strip_prefix('%').and_then(|rest| rest.split_once('.')), &condition) {
                (Some((profiles, name)), _) => {
                    of_quarkus = true;
                    conditional.push((profiles.to_owned(), entry.renamed(name)));
                }
                (None, Some(profiles)) => conditional.push((profiles.clone(), entry)),
                (None, None) => common.push(entry),
            }
        }
    }
    let named = common.iter().rfind(|entry| is_any(entry, &ACTIVE));
    let default = if of_quarkus || smallrye::is_form(&common) { "prod" } else { "default" };
    let active =
        named.map_or_else(|| default.to_owned(), |entry| placeholder::of_application(&entry.value, &common));
    reader.reading.profiles = split(&active).map(str::to_owned).collect();
    let Some((_, first)) = conditional.first() else { return common };
    let mut profiles = vec![(active.as_str(), named.unwrap_or(first).line)];
    let about_kafka = conditional
        .iter()
        .filter(|(_, entry)| ["kafka", "mp.messaging"].iter().any(|word| entry.name.contains(word)));
    for (names, entry) in about_kafka {
        for name in split(names).filter(|name| !name.starts_with('!')) {
            if profiles.iter().all(|(known, _)| *known != name) {
                profiles.push((name, entry.line));
            }
        }
    }
    let chosen = reader.choose("profile", &profiles).map_or("", |at| profiles[at].0);
    reader.reading.profiles = split(chosen).map(str::to_owned).collect();
    let is_active = |name: &str| split(chosen).any(|active| active == name);
    let applies = |names: &str| {
        split(names)
            .any(|name| name.strip_prefix('!').map_or_else(|| is_active(name), |name| !is_active(name)))
    };
    common.extend(conditional.iter().filter(|(names, _)| applies(names)).map(|(_, entry)| entry.clone()));
    common
}

fn split(profiles: &str) -> impl Iterator<Item = &str> {
    profiles.split([',', '|']).map(str::trim)
}
