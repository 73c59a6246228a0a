//! Every setting of Apache Kafka 4.4.0, as Kafka itself describes it.
//!
//! `kafka.tsv` has a line for each: scope, name, type, default, legal values, whether it changes while a broker runs (`broker`:
//! for one broker, `cluster`: for one or for all), whether it is `hidden` from admin clients or its value `secret`, and the
//! broker's setting that a topic or a group falls back to. Legal values are ranges (`0..`), words
//! between `|` (after `~` in any case), `+` for any text but the empty one, or `replicas`; `by_duration:` stands before a duration. What this engine has of them is in
//! [`super::KEYS`]; a test compares the two. The others can be set, described and altered as in Kafka, and change nothing.

use std::sync::LazyLock;

use super::Scope;
use super::key::{BY_DURATION, java_double, java_duration, parts_of, without_blanks};
use crate::message::ConfigType;

/// Whether a setting changes without a restart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Change {
    /// Only at a restart.
    Restart,
    /// For one broker at a time.
    Broker,
    /// For one broker, or for all.
    Cluster,
}

/// One setting of Kafka.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KafkaSetting {
    /// What it belongs to.
    pub scope: Scope,
    /// Its name.
    pub name: &'static str,
    /// The type of its value.
    pub value_type: ConfigType,
    /// Its default; `None` if it has none.
    pub default: Option<&'static str>,
    values: &'static str,
    /// Whether it changes without a restart.
    pub change: Change,
    /// Whether nobody may see its value.
    pub is_secret: bool,
    /// Whether admin clients are not told of it.
    pub is_hidden: bool,
    broker: &'static str,
}

/// All of them, by scope and name.
pub static SETTINGS: LazyLock<Vec<KafkaSetting>> =
    LazyLock::new(|| include_str!("kafka.tsv").lines().skip(1).map(read).collect());

/// The setting `name` of `scope`.
#[must_use]
pub fn setting(scope: Scope, name: &str) -> Option<&'static KafkaSetting> {
    let place = SETTINGS.binary_search_by_key(&(scope, name), |setting| (setting.scope, setting.name));
    place.ok().and_then(|place| SETTINGS.get(place))
}

fn read(line: &'static str) -> KafkaSetting {
    let mut fields = line.split('\t');
    let mut field = || fields.next().unwrap_or_default();
    let mut setting = KafkaSetting {
        scope: match field() {
            "broker" => Scope::Broker,
            "topic" => Scope::Topic,
            "producer" => Scope::Producer,
            "consumer" => Scope::Consumer,
            "group" => Scope::Group,
            _ => Scope::ClientMetrics,
        },
        name: field(),
        value_type: match field() {
            "BOOLEAN" => ConfigType::Boolean,
            "INT" => ConfigType::Int,
            "SHORT" => ConfigType::Short,
            "LONG" => ConfigType::Long,
            "DOUBLE" => ConfigType::Double,
            "LIST" => ConfigType::List,
            "CLASS" => ConfigType::Class,
            "PASSWORD" => ConfigType::Password,
            _ => ConfigType::String,
        },
        default: Some(field()).filter(|default| !matches!(*default, "null" | "(required)")),
        values: field(),
        change: match field() {
            "cluster" => Change::Cluster,
            "broker" => Change::Broker,
            _ => Change::Restart,
        },
        is_secret: false,
        is_hidden: false,
        broker: "",
    };
    let shown = field();
    (setting.is_secret, setting.is_hidden) = (shown == "secret", shown == "hidden");
    setting.broker = field();
    setting
}

impl KafkaSetting {
    /// Whether Kafka takes the value.
    ///
    /// # Errors
    /// A sentence that says what would be right.
    pub fn check(&self, text: &str) -> Result<(), String> {
        let text = without_blanks(text);
        match self.value_type {
            ConfigType::Boolean if ["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word)) => {
                Ok(())
            }
            ConfigType::Boolean => Err("expected `true` or `false`".to_owned()),
            ConfigType::Int => self.check_number(text.parse::<i32>().ok()),
            ConfigType::Short => self.check_number(text.parse::<i16>().ok()),
            ConfigType::Long => self.check_number(text.parse::<i64>().ok()),
            ConfigType::Double => self.check_number(java_double(text)),
            ConfigType::List => {
                parts_of(text).filter(|part| !part.is_empty()).try_for_each(|part| self.check_word(part))
            }
            _ => self.check_word(text),
        }
    }

    fn check_number<T: PartialOrd + std::str::FromStr>(&self, number: Option<T>) -> Result<(), String> {
        let Some(number) = number else { return Err("expected a number".to_owned()) };
        let is_in = |range: &str| {
            let (least, most) = range.split_once("..").unwrap_or((range, ""));
            let bound = |text: &str| text.parse::<T>().ok();
            !bound(least).is_some_and(|least| number < least)
                && !bound(most).is_some_and(|most| number > most)
        };
        if self.values.is_empty() || self.values.split('|').any(is_in) {
            return Ok(());
        }
        Err(format!("expected a number in {}", self.values.replace('|', " or ")))
    }

    fn check_word(&self, word: &str) -> Result<(), String> {
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let is_right = match self.values {
            "" => true,
            "+" => !word.is_empty(),
            "replicas" => {
                word == "*"
                    || word
                        .split_once(':')
                        .is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
            }
            values => match values.strip_prefix('~') {
                Some(values) => values.split('|').any(|known| known.eq_ignore_ascii_case(word)),
                None => values
                    .split('|')
                    .any(|known| known == word || known == BY_DURATION && is_by_duration(word)),
            },
        };
        if is_right {
            return Ok(());
        }
        Err(match self.values {
            "+" => "must not be empty".to_owned(),
            "replicas" => "expected `*` or a list of PARTITION:BROKER".to_owned(),
            values => format!("expected one of {}", values.trim_start_matches('~').replace('|', ", ")),
        })
    }

    /// The broker's setting that a topic's or a group's setting falls back to, if there is one: `segment.bytes` falls back
    /// to `log.segment.bytes` (Kafka's `ServerTopicConfigSynonyms`).
    #[must_use]
    pub fn of_broker(&self) -> Option<&'static KafkaSetting> {
        setting(Scope::Broker, self.broker)
    }

    /// Whether a list of its words has an empty one. Kafka refuses that; values that an earlier release has stored still count.
    #[must_use]
    pub fn has_gap(&self, text: &str) -> bool {
        let is_list = self.value_type == ConfigType::List && !self.values.is_empty();
        is_list && parts_of(text).any(str::is_empty)
    }

    /// Whether its words are right in any case.
    #[must_use]
    pub fn ignores_case(&self) -> bool {
        self.values.starts_with('~')
    }
}

fn is_by_duration(word: &str) -> bool {
    word.strip_prefix(BY_DURATION).is_some_and(|duration| java_duration(duration).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{KEYS, Key, Kind};

    fn check(scope: Scope, name: &str, value: &str) -> bool {
        setting(scope, name).unwrap_or_else(|| panic!("{name}")).check(value).is_ok()
    }

    #[test]
    fn the_table_is_in_order() {
        assert!(SETTINGS.is_sorted_by_key(|setting| (setting.scope, setting.name)));
        assert!(SETTINGS.len() > 600);
    }

    #[test]
    fn values_are_judged_as_kafka_judges_them() {
        let topic = |name: &str, value: &str| check(Scope::Topic, name, value);
        assert!(topic("compression.gzip.level", "-1") && !topic("compression.gzip.level", "0"));
        assert!(topic("compression.lz4.level", "17") && !topic("compression.lz4.level", "18"));
        assert!(topic("leader.replication.throttled.replicas", "0:1,1:2"));
        assert!(!topic("leader.replication.throttled.replicas", "x"));
        assert!(
            topic("cleanup.policy", "delete, compact")
                && topic("cleanup.policy", "")
                && !topic("cleanup.policy", "no")
        );
        assert!(topic("min.cleanable.dirty.ratio", "0.5") && !topic("min.cleanable.dirty.ratio", "1.5"));
        assert!(check(Scope::Consumer, "group.protocol", "Consumer"));
        let reset = |value: &str| check(Scope::Group, "share.auto.offset.reset", value);
        assert!(reset("latest") && reset("by_duration:PT1H") && !reset("by_duration:x") && !reset("LATEST"));
        assert!(
            !check(Scope::Broker, "num.io.threads", "0") && !check(Scope::Broker, "num.io.threads", "many")
        );
    }

    /// Where this engine deliberately has something else than Kafka.
    const DIFFERENT: &[(&str, &str)] = &[
        ("leader.imbalance.per.broker.percentage", "of earlier releases; it has no effect, as in Kafka 4"),
        ("group.coordinator.rebalance.protocols", "there are no streams groups"),
        ("socket.timeout.ms", "only librdkafka has it"),
        ("max.connections", "read when the port is opened"),
        ("max.connections.per.ip", "read when the port is opened"),
        ("max.connections.per.ip.overrides", "read when the port is opened"),
    ];

    /// Kafka starts with less, too, and can then do nothing: nobody is ever in time, or nothing is ever fetched. Or it
    /// refuses less only when it makes the settings of a topic of them (`log.*`).
    const HAVE_A_LEAST: &[&str] = &[
        "broker.heartbeat.interval.ms",
        "broker.session.timeout.ms",
        "connections.max.idle.ms",
        "controller.quorum.election.timeout.ms",
        "controller.quorum.fetch.timeout.ms",
        "controller.quorum.request.timeout.ms",
        "controller.socket.timeout.ms",
        "default.replication.factor",
        "group.initial.rebalance.delay.ms",
        "group.max.session.timeout.ms",
        "group.min.session.timeout.ms",
        "heartbeat.interval.ms",
        "log.cleaner.dedupe.buffer.size",
        "log.cleaner.io.buffer.size",
        "log.flush.interval.ms",
        "log.flush.offset.checkpoint.interval.ms",
        "log.flush.scheduler.interval.ms",
        "log.retention.ms",
        "log.roll.jitter.ms",
        "log.roll.ms",
        "metadata.log.segment.ms",
        "metadata.max.retention.bytes",
        "metadata.max.retention.ms",
        "offset.metadata.max.bytes",
        "replica.fetch.min.bytes",
        "replica.fetch.wait.max.ms",
        "replica.high.watermark.checkpoint.interval.ms",
        "replica.lag.time.max.ms",
        "replica.socket.receive.buffer.bytes",
        "replica.socket.timeout.ms",
        "request.timeout.ms",
        "session.timeout.ms",
        "socket.connection.setup.timeout.max.ms",
        "socket.connection.setup.timeout.ms",
        "socket.receive.buffer.bytes",
        "socket.send.buffer.bytes",
    ];

    #[test]
    fn our_settings_are_kafkas() {
        let is_different = |key: &&Key| !DIFFERENT.iter().any(|(name, _)| *name == key.name);
        let mut wrong = Vec::new();
        for key in KEYS.iter().filter(is_different) {
            let Some(kafka) = setting(key.scope, key.name) else {
                wrong.push(format!("{} {}: unknown to Kafka", key.scope, key.name));
                continue;
            };
            let default = kafka.default.unwrap_or_default();
            // What is unset in Kafka follows another setting.
            if kafka.default.is_some() && key.default != default {
                wrong.push(format!("{} {}: default {} for {default}", key.scope, key.name, key.default));
            }
            if key.scope == Scope::Broker && key.dynamic != (kafka.change != Change::Restart) {
                wrong.push(format!(
                    "{} {}: changes while a broker runs: {}",
                    key.scope, key.name, key.dynamic
                ));
            }
            if let Kind::Integer { min, .. } = key.kind
                && min > i64::MIN
                && kafka.check(&min.saturating_sub(1).to_string()).is_ok()
                && !HAVE_A_LEAST.contains(&key.name)
            {
                wrong.push(format!("{} {}: below {min} is legal", key.scope, key.name));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}
