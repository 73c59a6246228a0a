//! Which settings of a cluster go into a scenario. Only Kafka's numbers and words do, so no secret and no address can.

use std::collections::BTreeSet;

use tribunal_engine::config::kafka::setting;
use tribunal_engine::config::secrets::shown;
use tribunal_engine::config::unbuilt::{in_millis, is_about_people, is_missed, may_be_passed_over};
use tribunal_engine::config::{Properties, Scope, key};
use tribunal_settings::{Unsupported, unsupported};

/// The beginnings of settings that name machines.
const OF_MACHINES: [&str; 3] = ["broker.rack", "max.connections.per.ip", "zookeeper."];

/// Those that a scenario takes. The names of others that change what the cluster does are added to `lacking`.
pub(super) fn taken(scope: Scope, settings: &Properties, lacking: &mut BTreeSet<String>) -> Properties {
    let mut taken = Properties::new();
    for (name, value) in settings {
        if shown(name, value) != *value
            || is_about_people(name)
            || OF_MACHINES.iter().any(|it| name.starts_with(it))
        {
            continue;
        }
        let effect = unsupported(scope, name, value);
        let (meant, in_its_unit) = in_millis(name, value).unwrap_or_else(|| ("", value.clone()));
        let simulated = key(scope, name).or_else(|| key(scope, meant));
        // Throttled replicas name real brokers, and belong to a reassignment that the scenario does not have.
        let is_throttle = name.ends_with(".replication.throttled.replicas") && !value.is_empty();
        let is_plain = value.chars().all(|c| c.is_ascii_alphanumeric() || " .,-_".contains(c));
        if is_throttle
            || matches!(effect, Some(Unsupported::Guarantee(_)))
            || is_missed(name) && !may_be_passed_over(name, value)
            || simulated.is_some_and(|key| !is_plain || key.parse(&in_its_unit).is_err())
        {
            lacking.insert(name.clone());
        } else if simulated.is_some()
            || is_plain
                && (scope == Scope::Topic || effect.is_some())
                && setting(scope, name).is_some_and(|known| known.check(value).is_ok())
        {
            taken.insert(name.clone(), value.clone());
        }
    }
    taken
}
