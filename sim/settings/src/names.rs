//! Kafka's names, and how to recognize one that is written differently.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tribunal_engine::config::kafka::{SETTINGS, setting};
use tribunal_engine::config::librdkafka::{kafkas_name, kafkas_value, names};
use tribunal_engine::config::unbuilt::in_millis;
use tribunal_engine::config::{KEYS, Scope, key};

/// No setting has more words.
const WORDS_MAX: usize = 12;

/// Every name of Kafka and librdkafka, by its [`squashed`] form.
static BY_LETTERS: LazyLock<BTreeMap<String, &'static str>> = LazyLock::new(|| {
    let all =
        SETTINGS.iter().map(|setting| setting.name).chain(KEYS.iter().map(|key| key.name)).chain(names());
    all.map(|name| (squashed(name), name)).collect()
});

pub(crate) fn is_client(scope: Scope) -> bool {
    matches!(scope, Scope::Producer | Scope::Consumer)
}

/// Only the letters and digits of a name, in lower case: the same for `linger.ms`, `lingerMs` and `LINGER_MS`.
pub(crate) fn squashed(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

/// The [`squashed`] words of a path, joined by dots. Spring Boot takes names with the same result for the same property.
pub(crate) fn canonical(name: &str) -> String {
    name.split(['.', '[', ']']).map(squashed).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(".")
}

/// The setting of any scope that is spelled with these letters.
pub(crate) fn relaxed(name: &str) -> Option<&'static str> {
    BY_LETTERS.get(&squashed(name)).copied()
}

/// The ends of a name that start at a word, the longest first.
pub(crate) fn endings(name: &str) -> Vec<&str> {
    let pairs = name.char_indices().zip(std::iter::once('.').chain(name.chars()));
    let starts = pairs.filter(|((_, c), before)| {
        c.is_ascii_alphanumeric()
            && (!before.is_ascii_alphanumeric() || before.is_ascii_lowercase() && c.is_ascii_uppercase())
    });
    let all: Vec<&str> = starts.map(|((at, _), _)| &name[at..]).collect();
    all[all.len().saturating_sub(WORDS_MAX)..].to_vec()
}

/// Whether Kafka or librdkafka has this setting in this scope.
pub(crate) fn is_known(scope: Scope, name: &str) -> bool {
    let name = kafkas_name(name).filter(|_| is_client(scope)).unwrap_or(name);
    setting(scope, name).is_some() || key(scope, name).is_some()
}

/// Whether the simulation uses the value of this setting.
pub(crate) fn is_simulated(scope: Scope, name: &str) -> bool {
    key(scope, kafkas_name(name).filter(|_| is_client(scope)).unwrap_or(name)).is_some()
}

/// Whether the simulation would use this setting with this value.
pub(crate) fn counts(scope: Scope, name: &str, value: &str) -> bool {
    let name = kafkas_name(name).filter(|_| is_client(scope)).unwrap_or(name);
    let name = in_millis(name, value).map_or(name, |(millis, _)| millis);
    let value = kafkas_value(name, value).unwrap_or(value);
    key(scope, name).is_some_and(|key| value.contains("${") || key.parse(value).is_ok())
}

/// Whether a file that lists every setting means the same without this one. A scenario or a trial has other defaults for a few.
pub(crate) fn is_implied(scope: Scope, name: &str, value: &str) -> bool {
    let always = ["default.replication.factor", "enable.auto.commit", "isolation.level", "num.partitions"];
    is_default(scope, name, value)
        && !always.contains(&name)
        && !crate::version::has_other_default(scope, name)
}

/// Whether a value is Kafka's default.
pub(crate) fn is_default(scope: Scope, name: &str, value: &str) -> bool {
    let plain = |text: &str| text.replace("class ", "").replace(' ', "").to_lowercase();
    setting(scope, name).is_some_and(|known| plain(known.default.unwrap_or_default()) == plain(value))
}
