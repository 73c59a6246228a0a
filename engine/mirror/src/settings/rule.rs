//! Which settings a remote topic gets.
//!
//! | The source's value comes from | MirrorMaker |
//! |---|---|
//! | the topic, or a dynamic setting of the brokers | sets it |
//! | the brokers' file | leaves the remote topic as it is |
//! | Kafka's default | removes it from the remote topic |
//!
//! In the last two cases the target's brokers decide, and may delete records that the source keeps. Then the value is set too.

use std::collections::BTreeMap;

use tribunal_engine::message::{ConfigChange, ConfigEntry, ConfigOperation, ConfigSource};

use crate::FlowConfig;

/// With a lower value, a topic loses or refuses more records. -1 is no limit.
const LIMITS: [&str; 5] =
    ["retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", "max.message.bytes"];

/// The names, values and origins of the source's settings that are not excluded.
fn chosen<'e>(
    config: &FlowConfig,
    source: &'e [ConfigEntry],
) -> impl Iterator<Item = (&'e str, &'e str, ConfigSource)> {
    let chosen = source
        .iter()
        .filter(|entry| !entry.is_read_only && !entry.is_sensitive && config.settings.accepts(&entry.name));
    chosen.filter_map(|entry| Some((entry.name.as_str(), entry.value.as_deref()?, entry.source)))
}

fn is_copied(config: &FlowConfig, origin: ConfigSource) -> bool {
    origin != ConfigSource::StaticBroker && (origin != ConfigSource::Default || config.copies_defaults)
}

/// Whether a topic with the value `remote` would lack records that one with the value `source` has.
fn keeps_less(name: &str, remote: &str, source: &str) -> bool {
    if name == "cleanup.policy" {
        let has = |list: &str, policy: &str| list.split(',').any(|item| item.trim() == policy);
        return ["compact", "delete"].iter().any(|policy| has(remote, policy) && !has(source, policy));
    }
    let limit = |text: &str| text.parse::<i64>().ok().map(|limit| if limit < 0 { i64::MAX } else { limit });
    LIMITS.contains(&name) && limit(remote).zip(limit(source)).is_some_and(|(remote, source)| remote < source)
}

/// The value that a topic has without a setting of its own.
fn inherited(entry: &ConfigEntry) -> Option<String> {
    let broker = entry.synonyms.iter().find(|synonym| synonym.source != ConfigSource::DynamicTopic)?;
    let unit = match broker.name.rsplit('.').next() {
        Some("hours") => 3_600_000,
        Some("minutes") => 60_000,
        _ => return broker.value.clone(),
    };
    Some(broker.value.as_ref()?.parse::<i64>().ok()?.saturating_mul(unit).to_string())
}

/// The settings with which a remote topic is created.
pub(crate) fn for_new_topic(config: &FlowConfig, source: &[ConfigEntry]) -> BTreeMap<String, Option<String>> {
    let copied = chosen(config, source).filter(|(.., origin)| is_copied(config, *origin));
    copied.map(|(name, value, _)| (name.to_owned(), Some(value.to_owned()))).collect()
}

/// What a remote topic needs. Its entries must have their synonyms.
pub(super) fn changes(
    config: &FlowConfig,
    source: &[ConfigEntry],
    remote: &[ConfigEntry],
) -> Vec<ConfigChange> {
    let change = |(name, value, origin): (&str, &str, ConfigSource)| {
        let present = remote.iter().find(|entry| entry.name == name);
        let own = present
            .filter(|entry| entry.source == ConfigSource::DynamicTopic)
            .and_then(|entry| entry.value.as_deref());
        // The source may have accepted a record only because it was compressed.
        let is_raised = name == "max.message.bytes" && own.is_some_and(|own| keeps_less(name, value, own));
        let (wanted, effective) = match origin {
            _ if is_raised && !config.predicts_mirrormaker => (own, None),
            _ if is_copied(config, origin) => (Some(value), None),
            ConfigSource::Default if own.is_some() => (None, present.and_then(inherited)),
            _ => (own, present.and_then(|entry| entry.value.clone())),
        };
        let is_unsafe = !config.predicts_mirrormaker
            && effective.is_some_and(|effective| keeps_less(name, &effective, value));
        let wanted = if is_unsafe { Some(value) } else { wanted };
        let operation = if wanted.is_some() { ConfigOperation::Set } else { ConfigOperation::Delete };
        (wanted != own).then(|| ConfigChange {
            name: name.to_owned(),
            operation,
            value: wanted.map(str::to_owned),
        })
    };
    chosen(config, source).filter_map(change).collect()
}

#[cfg(test)]
mod tests {
    use ConfigSource::{
        Default as Kafka, DynamicDefaultBroker as Cluster, DynamicTopic as Topic, StaticBroker as File,
    };
    use tribunal_engine::message::ConfigSynonym;

    use super::*;

    const HOUR: &str = "3600000";
    const WEEK: &str = "604800000";

    /// What happens to `retention.ms` of a remote topic with this own value, whose brokers keep records for so many hours.
    fn retention(
        source: (&str, ConfigSource),
        own: Option<&str>,
        hours: i64,
        predicts: bool,
    ) -> Option<Option<String>> {
        let entry = |value: &str, source| ConfigEntry {
            name: "retention.ms".into(),
            value: Some(value.into()),
            source,
            synonyms: vec![ConfigSynonym {
                name: "log.retention.hours".into(),
                value: Some(hours.to_string()),
                source: File,
            }],
            ..ConfigEntry::default()
        };
        let remote =
            own.map_or_else(|| entry(&(hours * 3_600_000).to_string(), File), |own| entry(own, Topic));
        let mut config =
            FlowConfig::of_scenario("east", "west", [("enabled", "true")].into_iter().collect()).unwrap();
        config.predicts_mirrormaker = predicts;
        changes(&config, &[entry(source.0, source.1)], &[remote]).pop().map(|change| change.value)
    }

    #[test]
    fn each_origin_of_a_value_has_the_rule_of_mirrormaker() {
        for predicts in [false, true] {
            assert_eq!(retention((HOUR, Topic), Some("-1"), 168, predicts), Some(Some(HOUR.into())));
            assert_eq!(retention(("-1", Cluster), None, 168, predicts), Some(Some("-1".into())));
            assert_eq!(retention(("-1", Cluster), Some("-1"), 168, predicts), None);
            assert_eq!(retention((HOUR, File), Some("-1"), 168, predicts), None);
            assert_eq!(retention((HOUR, File), None, 168, predicts), None);
            assert_eq!(retention((WEEK, Kafka), Some(HOUR), 168, predicts), Some(None));
        }
    }

    #[test]
    fn only_in_a_scenario_a_copy_keeps_less_than_its_source() {
        for (source, own, mirrormaker) in [
            (("-1", File), None, None),
            (("-1", File), Some(HOUR), None),
            ((WEEK, Kafka), None, None),
            ((WEEK, Kafka), Some("-1"), Some(None)),
        ] {
            assert_eq!(retention(source, own, 1, true), mirrormaker);
            assert_eq!(retention(source, own, 1, false), Some(Some(source.0.into())));
        }
        assert_eq!(retention((WEEK, Kafka), Some(WEEK), 1, false), None);
        let policies = [("delete", "compact"), ("compact", "delete"), ("compact", "compact,delete")];
        assert_eq!(
            policies.map(|(remote, source)| keeps_less("cleanup.policy", remote, source)),
            [true, true, false]
        );
    }
}
