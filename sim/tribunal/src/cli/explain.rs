//! `tribunal explain`: what a code, a guarantee, a setting, an error of the protocol, an action, a protocol variant, a profile, a
//! measure of expressions or a word means.

use std::io;

use clap::Args;
use tribunal_engine::config::nearest::nearest;
use tribunal_engine::config::unbuilt::{in_millis, is_missed};
use tribunal_engine::config::{KEYS, Key, Kind, kafka};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::message::ConfigType;
use tribunal_engine::variant::ProtocolVariant;
use tribunal_results::glossary;
use tribunal_scenario::action::{ACTIONS, Hardware};
use tribunal_scenario::disk_fault::DiskFaultKind;
use tribunal_scenario::expr::measures;
use tribunal_scenario::limits::Limit;
use tribunal_scenario::profile::PROFILES;
use tribunal_scenario::{Guarantee, codes, key_meanings};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::report;

use super::style::{Style, hanging, pad};
use super::{Streams, error_meanings, limits};
use crate::library;

/// Most characters of an unknown word that the error repeats.
const REPEATED_MAX: usize = 100;

/// The arguments of `tribunal explain`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal explain T012                     a diagnostic code of `tribunal check`
  tribunal explain no-acked-record-lost     a guarantee
  tribunal explain min.insync.replicas      a Kafka setting
  tribunal explain NOT_ENOUGH_REPLICAS      a Kafka error code
  tribunal explain fsync-error              a fault action
  tribunal explain truncate-to-high-watermark   an injected protocol bug
  tribunal explain cloud-3az                a profile
  tribunal explain stopped-time             a measure for expectations
  tribunal explain high watermark           a term
  tribunal explain faults                   all fault actions
  tribunal explain guarantees               all guarantees
  tribunal explain measures                 all measures
  tribunal explain limits                   all limits
  tribunal explain exit codes               all exit codes")]
pub(super) struct Arguments {
    /// What to explain
    #[arg(required = true, value_name = "WORD")]
    words: Vec<String>,
}

/// Explains everything of that name.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let word = arguments.words.join(" ");
    let found = explain(&word, streams.style);
    if found.is_empty() {
        let known = known();
        let help = match nearest(&word, known.iter().copied()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => "see `tribunal explain --help` for examples".to_owned(),
        };
        let cut = word.char_indices().nth(REPEATED_MAX).map(|(end, _)| format!("{}...", &word[..end]));
        writeln!(streams.err, "tribunal: no entry for `{}`; {help}", cut.unwrap_or(word))?;
        return Ok(Exit::Usage);
    }
    writeln!(streams.out, "{}", found.join("\n\n"))?;
    Ok(Exit::Met)
}

/// The words that have an entry.
pub(super) fn known() -> Vec<&'static str> {
    let mut known: Vec<&'static str> = codes::ALL.iter().map(|code| code.id).collect();
    known.extend(Guarantee::ALL.iter().map(|guarantee| guarantee.name()));
    known.extend(KEYS.iter().map(|key| key.name));
    known.extend(errors().map(|(error, _)| error.name()));
    known.extend(ProtocolVariant::NAMED.iter().map(|(name, ..)| *name));
    known.extend(measures().map(|(name, ..)| name));
    known.extend(PROFILES.iter().map(|profile| profile.name));
    known.extend(ACTIONS.iter().map(|(name, _)| *name));
    known.extend(
        glossary::WORDS.iter().flat_map(|word| std::iter::once(word.word).chain(word.also.iter().copied())),
    );
    known
}

/// Those that can be explained.
fn errors() -> impl Iterator<Item = (ErrorCode, &'static str)> {
    ErrorCode::ALL.iter().filter_map(|error| Some((*error, error_meanings::meaning(*error)?)))
}

fn explain(word: &str, style: Style) -> Vec<String> {
    let entry = |title: &str, kind: &str, text: &str| {
        format!("{}  {}\n  {}", style.bold(title), style.faint(kind), hanging(text, 2, style.width))
    };
    let mut found = Vec::new();
    if let Some(code) = codes::explain(word) {
        let kind = if code.id < "T100" { "error" } else { "warning" };
        found.push(entry(&format!("{}: {}", code.id, code.title), kind, code.explanation));
        found.extend(limits_where(|limit| limit.codes.contains(&code), style));
    }
    let titled =
        || Guarantee::ALL.iter().copied().find(|guarantee| guarantee.title().eq_ignore_ascii_case(word));
    if let Some(guarantee) = Guarantee::named(word).or_else(titled) {
        let jepsen = guarantee
            .jepsen_name()
            .map_or_else(String::new, |name| format!(" Jepsen calls a violation {name}."));
        let text = format!("{} {}{jepsen}", guarantee.definition(), report::how_checked(guarantee));
        found.push(entry(guarantee.name(), "guarantee", &text));
    }
    for key in KEYS.iter().filter(|key| key.name.eq_ignore_ascii_case(word)) {
        found.push(entry(key.name, &format!("Kafka {} setting", key.scope), &setting(key)));
    }
    let is_built = KEYS.iter().any(|key| key.name == word);
    for other in kafka::SETTINGS.iter().filter(|other| other.name == word && !is_built) {
        found.push(entry(word, &format!("Kafka {} setting", other.scope), &other_setting(other)));
    }
    // Also as the Java client names it: `NotEnoughReplicasException`.
    let is_named = |name: &str| match word.strip_suffix("Exception") {
        Some(class) => name.replace('_', "").eq_ignore_ascii_case(class),
        None => name.eq_ignore_ascii_case(word),
    };
    for (error, meaning) in errors().filter(|(error, _)| is_named(error.name())) {
        let retries = if error.is_retriable() { "retriable" } else { "not retriable" };
        let kind = format!("Kafka error code {}, {retries}", error.code());
        found.push(entry(error.name(), &kind, meaning));
    }
    for (name, _, meaning) in ProtocolVariant::NAMED.iter().filter(|(name, ..)| *name == word) {
        let text = format!("{}.", capital(meaning));
        found.push(entry(name, "protocol variant", &text));
    }
    for profile in PROFILES.iter().filter(|profile| profile.name == word) {
        found.push(entry(profile.name, "profile", &format!("{}.", capital(profile.description))));
    }
    for (name, meaning) in ACTIONS.iter().filter(|(name, _)| *name == word) {
        let disk = DiskFaultKind::NAMED.iter().find(|(disk, _)| disk == name);
        let hardware = disk.map_or(Hardware::Legal, |(_, hardware)| *hardware);
        found.push(entry(name, &format!("action, {}", hardware.label()), meaning));
    }
    for (table, meaning) in key_meanings(word) {
        let place = match table {
            "top" | "any" => "scenario key".to_owned(),
            table => format!("scenario key, in {table}"),
        };
        found.push(entry(word, &place, &format!("{meaning}.")));
    }
    found.extend(limits_where(|limit| word == "limits" || limit.keys.contains(&word), style));
    // As it is written in an expression, too: `lag(billing)`.
    let measure = word.split('(').next().unwrap_or(word);
    for (name, about, meaning) in measures().filter(|(name, ..)| *name == measure) {
        found.push(entry(&format!("{name}{about}"), "measure", &format!("{}.", capital(meaning))));
    }
    let is_record_id = word.starts_with('p') && word.contains('#');
    if let Some(found_word) = glossary::find(if is_record_id { "record" } else { word }) {
        let kafka = match found_word.kafka {
            "" => String::new(),
            kafka => format!(" Kafka: {}.", kafka.replace('`', "")),
        };
        found.push(entry(found_word.word, "term", &format!("{}{kafka}", found_word.meaning)));
    }
    if let Some(Ok((scenario, _))) = library::load(word) {
        found.push(entry(
            word,
            "built-in scenario",
            scenario.hypothesis.as_deref().unwrap_or(&scenario.name),
        ));
    }
    let list = |title: &str, entries: &mut dyn Iterator<Item = (&str, &str)>| {
        let entries: Vec<(&str, &str)> = entries.collect();
        let column = entries.iter().map(|(name, _)| name.len() + 2).max().unwrap_or(0);
        let line = |(name, meaning): &(&str, &str)| {
            format!("  {}{}", pad(name, column), hanging(first_sentence(meaning), column + 2, style.width))
        };
        let lines: Vec<String> = entries.iter().map(line).collect();
        format!("{}\n{}", style.bold(title), lines.join("\n"))
    };
    if matches!(word, "faults" | "actions") {
        found.push(list("fault actions", &mut ACTIONS.iter().copied()));
    }
    if word == "guarantees" {
        let each = Guarantee::ALL.iter().map(|guarantee| (guarantee.name(), guarantee.definition()));
        found.push(list("guarantees", &mut { each }));
    }
    if word == "measures" {
        let named: Vec<(String, &str)> =
            measures().map(|(name, about, meaning)| (format!("{name}{about}"), meaning)).collect();
        let each = named.iter().map(|(name, meaning)| (name.as_str(), *meaning));
        found.push(list("measures for expressions", &mut { each }));
    }
    if matches!(word, "exit codes" | "exit code" | "exit-codes" | "exit") {
        let lines: Vec<String> =
            Exit::MEANINGS.iter().map(|(exit, meaning)| format!("  {:>3}  {meaning}", exit.code())).collect();
        found.push(format!("{}\n{}", style.bold("exit codes"), lines.join("\n")));
    }
    found
}

/// The table of the limits that are wanted, if there are any.
fn limits_where(is_wanted: impl Fn(&Limit) -> bool, style: Style) -> Option<String> {
    let limits: Vec<Limit> = limits::all().into_iter().filter(is_wanted).collect();
    let column = limits.iter().map(|limit| limit.max.len()).max()?;
    let line =
        |limit: &Limit| format!("  {:>column$}  {}", limit.max, hanging(limit.what, column + 4, style.width));
    let lines: Vec<String> = limits.iter().map(line).collect();
    Some(format!("{}\n{}", style.bold("limits"), lines.join("\n")))
}

fn first_sentence(text: &str) -> &str {
    text.split_once(". ").map_or(text, |(first, _)| first).trim_end_matches('.')
}

/// A setting that the engine does not have.
fn other_setting(other: &kafka::KafkaSetting) -> String {
    let here = match in_millis(other.name, "") {
        Some((millis, _)) => format!("The same as {millis} in a larger unit."),
        None if tribunal_serve::is_security_setting(other.name) => {
            "It has no effect in a scenario. For `tribunal serve`, see docs/security.md.".to_owned()
        }
        None if is_missed(other.name) => "It is not supported.".to_owned(),
        None => "It has no effect in a scenario. `tribunal serve` lists the settings that it does not use."
            .to_owned(),
    };
    format!(
        "{here} Kafka's default: {}.",
        other.default.filter(|default| !default.is_empty()).unwrap_or("none")
    )
}

fn setting(key: &Key) -> String {
    let list = kafka::setting(key.scope, key.name).filter(|known| known.value_type == ConfigType::List);
    let values = match key.kind {
        Kind::Boolean => "true or false".to_owned(),
        Kind::Integer { min, max } if max >= i64::from(i32::MAX) => format!("an integer, at least {min}"),
        Kind::Integer { min, max } => format!("an integer from {min} to {max}"),
        Kind::Ratio => "a number from 0 to 1".to_owned(),
        Kind::Word(words) if list.is_some() => format!("a list of {}", words.join(", ")),
        Kind::Word(words) => format!("one of {}", words.join(", ")),
        Kind::Text => "any text".to_owned(),
    };
    let only = key.only.map_or_else(String::new, |only| format!(" Tribunal supports only `{only}`."));
    let doc = capital(key.doc.trim_end_matches('.'));
    let default = list.and_then(|list| list.default).unwrap_or(key.default);
    let default = if default.is_empty() { "none" } else { default };
    format!("{doc}. Value: {values}. Kafka's default: {default}.{only}")
}

fn capital(text: &str) -> String {
    let mut characters = text.chars();
    let first = characters.next().map(|first| first.to_uppercase().to_string()).unwrap_or_default();
    format!("{first}{}", characters.as_str())
}
