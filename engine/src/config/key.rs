//! What a setting is: its name, scope, type, bounds and default, and how a value of it is read.
//!
//! The settings themselves are in [`super::keys`].

use std::fmt;

use Scope::{Broker, ClientMetrics, Consumer, Group, Producer, Topic};

use super::Value;
use super::kafka::{KafkaSetting, setting};
use crate::time::Duration;

/// What a setting belongs to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Scope {
    /// `server.properties`: brokers and controllers.
    Broker,
    /// A topic's own settings.
    Topic,
    /// A producer's settings.
    Producer,
    /// A consumer's settings.
    Consumer,
    /// A consumer group's own settings.
    Group,
    /// A subscription to client metrics (KIP-714).
    ClientMetrics,
}

impl fmt::Display for Scope {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Broker => "broker",
            Topic => "topic",
            Producer => "producer",
            Consumer => "consumer",
            Group => "group",
            ClientMetrics => "client-metrics",
        })
    }
}

/// Type and bounds of a setting's value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// `true` or `false`.
    Boolean,
    /// A whole number, both bounds inclusive.
    Integer {
        /// Lowest legal value.
        min: i64,
        /// Highest legal value.
        max: i64,
    },
    /// A decimal number from 0 to 1.
    Ratio,
    /// One of these words.
    Word(&'static [&'static str]),
    /// Any text.
    Text,
}

/// One setting.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Key {
    /// Kafka's name.
    pub name: &'static str,
    /// What it belongs to.
    pub scope: Scope,
    /// Type and bounds.
    pub kind: Kind,
    /// Kafka's default, as text.
    pub default: &'static str,
    /// The one value this engine can honour, if it cannot honour all.
    pub only: Option<&'static str>,
    /// Whether it can be changed while a broker runs. Settings of topics always can.
    pub dynamic: bool,
    /// What it does, in a sentence.
    pub doc: &'static str,
}

impl Key {
    /// Whether its value is a list, with commas, that can be added to.
    #[must_use]
    pub fn is_list(&self) -> bool {
        LISTS.contains(&self.name)
    }

    /// Reads a value as a properties file has it.
    ///
    /// # Errors
    /// A sentence that says what would be right.
    pub fn parse(&self, text: &str) -> Result<Value, String> {
        let text = without_blanks(text);
        let value = match self.kind {
            Kind::Boolean if text.eq_ignore_ascii_case("true") => Value::Boolean(true),
            Kind::Boolean if text.eq_ignore_ascii_case("false") => Value::Boolean(false),
            Kind::Boolean => return Err("expected `true` or `false`".to_owned()),
            Kind::Integer { min, max } => match text.parse::<i64>() {
                Ok(number) if (min..=max).contains(&number) => Value::Integer(number),
                // Kafka's brokers read every negative one as "for ever". A topic's `retention.ms` must be -1 for that.
                Ok(..0) if self.name == "log.retention.ms" => Value::Integer(-1),
                Ok(_) => return Err(format!("expected a number from {min} to {max}")),
                Err(_) => return Err(format!("expected a whole number from {min} to {max}")),
            },
            Kind::Ratio => match java_double(text) {
                Some(number) if (0.0..=1.0).contains(&number) => Value::Ratio(number),
                _ => return Err("expected a number from 0 to 1".to_owned()),
            },
            Kind::Text if self.is_list() => {
                setting(self.scope, self.name).map_or(Ok(()), |setting| setting.check(text))?;
                Value::Word(text.to_owned())
            }
            Kind::Text => Value::Word(text.to_owned()),
            Kind::Word(words) if self.is_list() => Value::Word(list_of(text, words)?),
            Kind::Word(words) if words.contains(&BY_DURATION) && text.starts_with(BY_DURATION) => {
                let how = "expected a duration like `by_duration:PT1H30M`";
                java_duration(&text[BY_DURATION.len()..]).ok_or(how)?;
                Value::Word(text.to_owned())
            }
            Kind::Word(words) => {
                let any_case = setting(self.scope, self.name).is_some_and(KafkaSetting::ignores_case);
                let is_meant = |word: &&&str| **word == text || any_case && word.eq_ignore_ascii_case(text);
                match words.iter().find(is_meant) {
                    Some(word) => Value::Word((*word).to_owned()),
                    None => return Err(format!("expected one of {}", quoted(words))),
                }
            }
        };
        match self.only {
            Some(only) if only != value.to_string() => {
                Err(format!("not built yet: only `{only}` works so far"))
            }
            _ => Ok(value),
        }
    }

    /// The default this engine uses: Kafka's, or the only value it can honour.
    #[must_use]
    pub fn effective_default(&self) -> &'static str {
        self.only.unwrap_or(self.default)
    }
}

/// A value without what Java's `String.trim` takes away: blanks, tabs, ends of lines. The other spaces of Unicode belong to it.
pub(super) fn without_blanks(text: &str) -> &str {
    text.trim_matches(|c| c <= ' ')
}

/// A fraction as Java's `Double.parseDouble` reads it, which takes the `f` and `d` of Java's own texts, too.
pub(super) fn java_double(text: &str) -> Option<f64> {
    let number = text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text);
    let is_number = |c: char| c.is_ascii_digit() || matches!(c, '.' | 'e' | 'E' | '+' | '-');
    number.parse().ok().filter(|_| number.chars().all(is_number))
}

/// A fraction as Java's `Double.toString` writes it.
pub(super) fn java_text(number: f64) -> String {
    if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
        return format!("{number:?}");
    }
    let text = format!("{number:E}");
    let (digits, power) = text.split_once('E').unwrap_or((&text, "0"));
    if digits.contains('.') { text } else { format!("{digits}.0E{power}") }
}

/// The parts of a list, without the blanks around the commas. A text of blanks is a list of nothing.
pub(super) fn parts_of(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(without_blanks).filter(|_| !without_blanks(text).is_empty())
}

/// A list of some of these words, each once. There may be none of them, as Kafka has it.
fn list_of(text: &str, words: &[&str]) -> Result<String, String> {
    let mut list: Vec<&str> = Vec::new();
    for part in parts_of(text).filter(|part| !part.is_empty()) {
        if !words.contains(&part) {
            return Err(format!("expected some of {}", quoted(words)));
        }
        if !list.contains(&part) {
            list.push(part);
        }
    }
    Ok(list.join(","))
}

/// `auto.offset.reset` with this before a duration: the records that are no older.
pub(super) const BY_DURATION: &str = "by_duration:";

/// A duration as Java's `Duration.parse` reads it, `P1DT2H3M4.5S`, if it is not negative.
pub(super) fn java_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase();
    let (days, time) = text.strip_prefix('P')?.split_once('T').unwrap_or((text.strip_prefix('P')?, ""));
    let mut millis = 0.0;
    let mut rest = days;
    for (unit, factor) in
        [('D', 86_400_000.0), ('T', 0.0), ('H', 3_600_000.0), ('M', 60_000.0), ('S', 1000.0)]
    {
        if unit == 'T' {
            if !rest.is_empty() || text.ends_with('T') {
                return None;
            }
            rest = time;
        } else if let Some((number, after)) = rest.split_once(unit) {
            let is_number = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.' && unit == 'S');
            millis += number.parse::<f64>().ok().filter(|_| is_number)? * factor;
            rest = after;
        }
    }
    (rest.is_empty() && text.len() > 1).then(|| Duration::from_millis(millis as u64))
}

fn quoted(words: &[&str]) -> String {
    let shown = |word: &&str| if word.is_empty() { "nothing".to_owned() } else { format!("`{word}`") };
    words.iter().map(shown).collect::<Vec<_>>().join(", ")
}

pub(super) const INT_MAX: i64 = i32::MAX as i64;
pub(super) const LONG_MAX: i64 = i64::MAX;

pub(super) const fn integer(min: i64, max: i64) -> Kind {
    Kind::Integer { min, max }
}

pub(super) const fn key(
    scope: Scope,
    name: &'static str,
    kind: Kind,
    default: &'static str,
    doc: &'static str,
) -> Key {
    Key { name, scope, kind, default, only: None, dynamic: false, doc }
}

/// A setting of brokers that can be changed while they run (Kafka's `DynamicBrokerConfig`).
pub(super) const fn dynamic(key: Key) -> Key {
    Key { dynamic: true, ..key }
}

/// Settings whose value is a list.
const LISTS: &[&str] = &[
    "cleanup.policy",
    "follower.replication.throttled.replicas",
    "group.consumer.assignors",
    "group.coordinator.rebalance.protocols",
    "leader.replication.throttled.replicas",
    "log.cleanup.policy",
    "partition.assignment.strategy",
];
