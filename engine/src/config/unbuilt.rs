//! Settings that real configuration files have and this engine does not: which of them may be passed over.
//!
//! Most are about one process (sockets, threads, security, metrics) or about parts of Kafka that nothing here uses. Those
//! that would change what is promised are not passed over but refused by name.

use super::kafka::{SETTINGS, setting};
use super::{KEYS, Scope, key};

/// Settings of earlier releases, of other distributions and of plugins. One that ends in `.` stands for all that start so.
const OTHERS: &[&str] = &[
    "advertised.host.name",
    "advertised.port",
    "auto.include.jmx.reporter",
    "broker.id.generation.enable",
    "config.providers.",
    "confluent.",
    "control.plane.listener.name",
    "controlled.shutdown.",
    "host.name",
    "inter.broker.protocol.version",
    "jmx.",
    "listener.name.",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "log.message.timestamp.difference.max.ms",
    "logs.dir",
    "metadata.migration.",
    "offsets.commit.required.acks",
    "port",
    "quota.consumer.default",
    "quota.producer.default",
    "reserved.broker.max.id",
    "rlmm.config.",
    "rsm.config.",
    "sasl.",
    "ssl.",
    "zookeeper.",
];

/// Settings that promise something nobody here keeps, unless they say `false` or nothing.
const MISSED: &[&str] = &[
    "authorizer.class.name",
    "remote.log.storage.system.enable",
    "remote.storage.enable",
    "transaction.two.phase.commit.enable",
];

/// The settings of earlier releases, other distributions and plugins. One that ends in `.` stands for all that start so.
pub fn others() -> impl Iterator<Item = &'static str> {
    OTHERS.iter().copied()
}

/// Whether a file may have this setting, which the engine does not know, and mean the same without it.
#[must_use]
pub fn may_be_passed_over(name: &str, value: &str) -> bool {
    if is_missed(name) {
        return is_off(value);
    }
    is_without_meaning(name)
}

/// Whether Kafka takes this setting of `scope`, and it means the same here without it.
#[must_use]
pub fn has_no_meaning(scope: Scope, name: &str, value: &str) -> bool {
    if is_missed(name) {
        return is_off(value);
    }
    key(scope, name).is_none() && (setting(scope, name).is_some() || is_without_meaning(name))
}

fn is_off(value: &str) -> bool {
    ["", "false"].iter().any(|off| value.trim().eq_ignore_ascii_case(off))
}

fn is_without_meaning(name: &str) -> bool {
    let is_known = |known: &&str| *known == name || (known.ends_with('.') && name.starts_with(known));
    OTHERS.iter().any(is_known)
        || SETTINGS.iter().any(|setting| setting.name == name && is_in_files(setting.scope))
            && KEYS.iter().all(|key| key.name != name)
}

/// Groups and subscriptions to client metrics get their settings from requests only.
fn is_in_files(scope: Scope) -> bool {
    !matches!(scope, Scope::Group | Scope::ClientMetrics)
}

/// Whether a setting says who may do what. In a scenario no client is anybody in particular, so all are allowed.
#[must_use]
pub fn is_about_people(name: &str) -> bool {
    name == "authorizer.class.name"
}

/// Whether Kafka has this setting and the engine does not.
#[must_use]
pub fn is_unbuilt(name: &str) -> bool {
    is_missed(name) || is_without_meaning(name)
}

/// Whether it is refused because it would change what is promised.
#[must_use]
pub fn is_missed(name: &str) -> bool {
    MISSED.contains(&name)
}

/// Each with the setting in milliseconds, and the milliseconds of its unit.
const IN_LARGER_UNITS: [(&str, &str, i64); 4] = [
    ("log.retention.hours", "log.retention.ms", 3_600_000),
    ("log.retention.minutes", "log.retention.ms", 60_000),
    ("log.roll.hours", "log.roll.ms", 3_600_000),
    ("log.roll.jitter.hours", "log.roll.jitter.ms", 3_600_000),
];

/// The broker settings in minutes or hours.
pub fn in_larger_units() -> impl Iterator<Item = &'static str> {
    IN_LARGER_UNITS.into_iter().map(|(name, ..)| name)
}

/// What a setting in minutes or hours is in the setting in milliseconds that Kafka prefers to it.
#[must_use]
pub fn in_millis(name: &str, value: &str) -> Option<(&'static str, String)> {
    let (_, millis, factor) = IN_LARGER_UNITS.into_iter().find(|(known, ..)| *known == name)?;
    // What is no number is refused as one of the setting in milliseconds.
    let scaled = value.trim().parse::<i64>().map_or_else(
        |_| value.to_owned(),
        |given| if given < 0 { given } else { given.saturating_mul(factor) }.to_string(),
    );
    Some((millis, scaled))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::secrets::is_secret;

    #[test]
    fn what_promises_something_is_not_passed_over() {
        assert!(!may_be_passed_over("transaction.two.phase.commit.enable", "true"));
        assert!(!may_be_passed_over("remote.log.storage.system.enable", "true"));
        assert!(may_be_passed_over("remote.log.storage.system.enable", "False"));
        assert!(may_be_passed_over("ssl.keystore.location", "/a") && !may_be_passed_over("acks", "1"));
    }

    #[test]
    fn hours_and_minutes_are_milliseconds() {
        assert_eq!(
            in_millis("log.retention.hours", "168"),
            Some(("log.retention.ms", "604800000".to_owned()))
        );
        assert_eq!(in_millis("log.retention.minutes", "-1"), Some(("log.retention.ms", "-1".to_owned())));
        assert_eq!(in_millis("log.retention.hours", "x"), Some(("log.retention.ms", "x".to_owned())));
    }

    #[test]
    fn no_setting_of_this_engine_is_a_secret() {
        assert!(KEYS.iter().all(|key| !is_secret(key.name)));
        assert!(SETTINGS.iter().filter(|setting| setting.is_secret).all(|setting| is_secret(setting.name)));
        assert!(is_secret("listener.name.sasl_ssl.plain.sasl.jaas.config") && is_secret("ssl.key.password"));
    }
}
