//! What Kafka takes as settings of a topic (`LogConfig`), of a group (`GroupConfig`) and of a subscription to client metrics
//! (`ClientMetricsConfigs`).
//!
//! All settings of one of them are checked together. What a topic does not set, and what a group may set, is up to settings of
//! the brokers, of which the controller knows its own file.

use std::collections::BTreeSet;

use tribunal_pattern::Pattern;

use super::Refusal;
use crate::config::kafka::setting;
use crate::config::{Properties, Scope};
use crate::error::ErrorCode;
use crate::message::ConfigType;

/// Kinds of groups with sessions and heartbeats.
const WITH_SESSIONS: [&str; 3] = ["consumer", "share", "streams"];
/// Legal values of `interval.ms`.
const PUSH_INTERVALS: std::ops::RangeInclusive<i32> = 100..=3_600_000;
/// What a subscription to client metrics may look at in a client.
const MATCHED: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

fn invalid<T>(problem: String) -> Result<T, Refusal> {
    Err((ErrorCode::InvalidConfig, problem))
}

/// Checks the settings of a topic against each other. Each alone is right.
pub(super) fn check_topic(own: &Properties, broker: &impl Fn(&str) -> Option<String>) -> Result<(), Refusal> {
    let lag = |name: &str| {
        let value = own.get(name).cloned().or_else(|| broker(&format!("log.cleaner.{name}")));
        value.and_then(|value| number(&value))
    };
    match (lag("min.compaction.lag.ms"), lag("max.compaction.lag.ms")) {
        (Some(least), Some(most)) if least > most => {
            invalid(format!("min.compaction.lag.ms={least} must be at most max.compaction.lag.ms={most}"))
        }
        _ => Ok(()),
    }
}

/// Checks the settings of a group against those of the brokers.
pub(super) fn check_group(own: &Properties, broker: &impl Fn(&str) -> Option<String>) -> Result<(), Refusal> {
    for (name, value) in own {
        let Some(known) = setting(Scope::Group, name) else {
            return invalid(format!("unknown group setting `{name}`"));
        };
        if let Err(problem) = known.check(value) {
            return invalid(format!("`{name}` = `{value}`: {problem}"));
        }
        check_bounds(name, value, broker)?;
        let parts: Vec<&str> = value.split(',').map(str::trim).collect();
        if known.value_type == ConfigType::List && parts.iter().collect::<BTreeSet<_>>().len() < parts.len() {
            return invalid(format!("`{name}` = `{value}` names something twice"));
        }
    }
    for kind in WITH_SESSIONS {
        let [session, heartbeat] = ["session.timeout.ms", "heartbeat.interval.ms"].map(|rest| {
            let name = format!("{kind}.{rest}");
            let value = own.get(&name).cloned().or_else(|| broker(&format!("group.{name}")));
            value.and_then(|value| number(&value))
        });
        let is_set = own.keys().any(|name| name.starts_with(kind));
        if is_set && session.zip(heartbeat).is_some_and(|(session, heartbeat)| session <= heartbeat) {
            return invalid(format!(
                "a session of a {kind} group must be longer than its heartbeat interval"
            ));
        }
    }
    let assignors = broker("group.streams.assignors").unwrap_or_default();
    match own.get("streams.assignor.name") {
        Some(name) if !assignors.split(',').any(|known| known.trim() == name.trim()) => {
            return invalid(format!("the assignors of streams groups are {assignors}, and not {name}"));
        }
        _ => {}
    }
    if own.get("errors.deadletterqueue.topic.name").is_some_and(|topic| topic.starts_with("__")) {
        return invalid("the topic of undeliverable records must not start with `__`".to_owned());
    }
    Ok(())
}

fn number(value: &str) -> Option<i64> {
    value.trim().parse().ok()
}

/// Brokers bound `consumer.session.timeout.ms` with `group.consumer.min.session.timeout.ms` and `group.consumer.max.session.timeout.ms`,
/// and so on.
fn check_bounds(name: &str, value: &str, broker: &impl Fn(&str) -> Option<String>) -> Result<(), Refusal> {
    let (Some((kind, rest)), Some(value)) = (name.split_once('.'), number(value)) else { return Ok(()) };
    let rest = rest.strip_prefix("num.").unwrap_or(rest);
    let bound = |which: &str| {
        let name = format!("group.{kind}.{which}.{rest}");
        broker(&name).and_then(|value| number(&value)).map(|bound| (name, bound))
    };
    match (bound("min"), bound("max")) {
        (Some((bound, least)), _) if value < least => {
            invalid(format!("{name}={value} must be at least {bound}={least}"))
        }
        (_, Some((bound, most))) if value > most => {
            invalid(format!("{name}={value} must be at most {bound}={most}"))
        }
        _ => Ok(()),
    }
}

/// Checks the settings of a subscription to client metrics.
pub(super) fn check_client_metrics(own: &Properties) -> Result<(), Refusal> {
    if let Some(name) = own.keys().find(|name| setting(Scope::ClientMetrics, name).is_none()) {
        return Err((ErrorCode::InvalidRequest, format!("unknown setting of client metrics `{name}`")));
    }
    for name in ["match", "metrics"] {
        let value = own.get(name).map_or("", String::as_str).trim();
        if !value.is_empty() && value.split(',').any(|part| part.trim().is_empty()) {
            return invalid(format!("`{name}` = `{value}` has an empty part"));
        }
    }
    if let Some(value) = own.get("interval.ms") {
        let Ok(interval) = value.trim().parse::<i32>() else {
            return invalid(format!("`interval.ms` = `{value}`: expected a number"));
        };
        if !PUSH_INTERVALS.contains(&interval) {
            let (least, most) = (PUSH_INTERVALS.start(), PUSH_INTERVALS.end());
            let problem = format!("`interval.ms` = `{interval}`: expected a number from {least} to {most}");
            return Err((ErrorCode::InvalidRequest, problem));
        }
    }
    let patterns = own.get("match").map_or("", String::as_str);
    match patterns.split(',').find(|pattern| !pattern.trim().is_empty() && !is_pattern(pattern)) {
        Some(pattern) => invalid(format!("`match`: `{pattern}` is no `NAME=REGULAR EXPRESSION`")),
        None => Ok(()),
    }
}

fn is_pattern(text: &str) -> bool {
    text.split_once('=').is_some_and(|(name, pattern)| {
        let is_one = !pattern.is_empty() && !pattern.contains('=');
        MATCHED.contains(&name.trim()) && is_one && pattern.trim().parse::<Pattern>().is_ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> Properties {
        let pairs = text.split(';').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn records_can_be_compacted_before_they_must_be() {
        let check = |own: &str, broker: &str| {
            let given = settings(broker);
            let default = |name: &str| setting(Scope::Broker, name)?.default.map(str::to_owned);
            check_topic(&settings(own), &|name| given.get(name).cloned().or_else(|| default(name))).is_ok()
        };
        let (least, most) = ("min.compaction.lag.ms=5000", "max.compaction.lag.ms=1000");
        assert!(check("", "") && check(least, "") && check(most, ""));
        assert!(!check(&format!("{least};{most}"), ""));
        assert!(
            !check(least, &format!("log.cleaner.{most}")) && !check(most, &format!("log.cleaner.{least}"))
        );
        assert!(check(&format!("{least};max.compaction.lag.ms=5000"), &format!("log.cleaner.{most}")));
    }

    #[test]
    fn a_group_keeps_to_the_bounds_of_the_brokers() {
        let check = |own: &str, broker: &str| {
            let given = settings(broker);
            let default = |name: &str| setting(Scope::Broker, name)?.default.map(str::to_owned);
            let broker = |name: &str| given.get(name).cloned().or_else(|| default(name));
            check_group(&settings(own), &broker).is_ok()
        };
        let (session, heartbeat) = ("consumer.session.timeout.ms", "consumer.heartbeat.interval.ms");
        assert!(check(&format!("{session}=45000"), "") && !check(&format!("{session}=44999"), ""));
        assert!(check(&format!("{session}=6000"), "group.consumer.min.session.timeout.ms=6000"));
        let low = "group.consumer.min.session.timeout.ms=1;group.consumer.min.heartbeat.interval.ms=1";
        assert!(!check(&format!("{session}=6000;{heartbeat}=6000"), low));
        assert!(!check(&format!("{session}=5000"), low), "the brokers' interval is as long");
        assert!(check("streams.num.standby.replicas=2", "") && !check("streams.num.standby.replicas=3", ""));
    }
}
