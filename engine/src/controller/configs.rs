//! Settings that change while the cluster runs: AlterConfigs, IncrementalAlterConfigs (KIP-133, KIP-339; Kafka's
//! `ConfigurationControlManager`).
//!
//! Every value is checked against Kafka's settings before it is written, those too that have no meaning here. A change of `min.insync.replicas`
//! takes the eligible leaders of led partitions away: they were eligible because nothing was committed without them,
//! and under another minimum that need not be true (KIP-966). A partition without a leader commits nothing and keeps
//! them.

use std::collections::{BTreeMap, BTreeSet};

use super::own_settings::{check_client_metrics, check_group, check_topic};
use super::{Controller, Decision, Refusal};
use crate::config::kafka::{Change, setting};
use crate::config::refusals::refusals;
use crate::config::secrets::{HIDDEN, is_secret};
use crate::config::throttle::{FOLLOWER_THROTTLED, LEADER_THROTTLED};
use crate::config::unbuilt::{has_no_meaning, is_missed};
use crate::config::{BrokerConfig, ConfigError, Properties, Scope, check, key};
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicName};
use crate::machine::Effects;
use crate::message::{
    AlterConfigsRequest, AlterConfigsResponse, AlteredConfigs, ConfigChange, ConfigOperation,
    ConfigResourceType, ConfigType, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use crate::metadata::{ConfigResource, MetadataRecord, PartitionChange};
use crate::time::Now;

/// What the requests call a thing with settings.
type Asked = crate::message::ConfigResource;

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// Numbers of threads. Kafka changes each by a factor of two at most at a time.
const THREADS: [&str; 6] = [
    "background.threads",
    "log.cleaner.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
];

/// Whether a setting that is not in Kafka's table is about TLS, SASL or the authorizer.
fn is_of_security(name: &str) -> bool {
    ["super.users", "allow.everyone.if.no.acl.found"].contains(&name)
        || name.starts_with("listener.name.")
            && [".ssl.", ".sasl.", ".reauth."].iter().any(|part| name.contains(part))
}

impl Controller {
    pub(super) fn decide_incremental_alter_configs(
        &self,
        request: &IncrementalAlterConfigsRequest,
    ) -> Decision {
        let asked = request.resources.iter().map(|changes| (&changes.resource, changes.changes.clone()));
        let (records, resources) = self.alter_configs(asked.collect(), request.validate_only);
        Decision { records, response: IncrementalAlterConfigsResponse { resources }.into() }
    }

    /// Replaces all settings: what is not named is taken back.
    pub(super) fn decide_alter_configs(&self, request: &AlterConfigsRequest) -> Decision {
        let mut asked = Vec::new();
        for replacement in &request.resources {
            let named: BTreeSet<&String> = replacement.configs.iter().map(|(name, _)| name).collect();
            let known = self.resource(&replacement.resource).ok();
            let old = known.and_then(|resource| self.image.settings(&resource)).into_iter().flatten();
            let gone = old.filter(|(name, _)| !named.contains(name)).map(|(name, _)| ConfigChange {
                name: name.clone(),
                operation: ConfigOperation::Delete,
                value: None,
            });
            let set = replacement.configs.iter().map(|(name, value)| ConfigChange {
                name: name.clone(),
                operation: ConfigOperation::Set,
                value: value.clone(),
            });
            asked.push((&replacement.resource, set.chain(gone).collect()));
        }
        let (records, resources) = self.alter_configs(asked, request.validate_only);
        Decision { records, response: AlterConfigsResponse { resources }.into() }
    }

    fn alter_configs(
        &self,
        asked: Vec<(&Asked, Vec<ConfigChange>)>,
        validate_only: bool,
    ) -> (Vec<MetadataRecord>, Vec<AlteredConfigs>) {
        let mut count: BTreeMap<&Asked, usize> = BTreeMap::new();
        for (resource, _) in &asked {
            *count.entry(resource).or_default() += 1;
        }
        let mut records = Vec::new();
        let mut outcomes = Vec::new();
        for (asked, changes) in asked {
            let planned = match count.get(asked) {
                Some(1) => self.resource(asked).and_then(|resource| self.plan_configs(&resource, &changes)),
                _ => Err((ErrorCode::InvalidRequest, "each resource must appear at most once".to_owned())),
            };
            let (error, error_message) = match planned {
                Ok(planned) => {
                    if !validate_only {
                        records.extend(planned);
                    }
                    (ErrorCode::None, None)
                }
                Err((error, problem)) => (error, Some(problem)),
            };
            outcomes.push(AlteredConfigs { resource: asked.clone(), error, error_message });
        }
        (records, outcomes)
    }

    fn resource(&self, asked: &Asked) -> Result<ConfigResource, Refusal> {
        match asked.kind {
            ConfigResourceType::Topic if asked.name.is_empty() => Err((
                ErrorCode::InvalidRequest,
                "settings of all topics at once cannot be altered".to_owned(),
            )),
            ConfigResourceType::Topic => {
                TopicName::check(&asked.name)
                    .map_err(|problem| (ErrorCode::InvalidTopicException, problem))?;
                let known = self.image.topics().keys().find(|name| name.as_str() == asked.name);
                let unknown =
                    || (ErrorCode::UnknownTopicOrPartition, format!("there is no topic `{}`", asked.name));
                known.map(|name: &TopicName| ConfigResource::Topic(name.clone())).ok_or_else(unknown)
            }
            ConfigResourceType::Broker if asked.name.is_empty() => Ok(ConfigResource::ClusterDefault),
            ConfigResourceType::Broker => {
                let broker = asked.name.parse().map(NodeId).map_err(|_| {
                    (ErrorCode::InvalidRequest, format!("`{}` is not the id of a broker", asked.name))
                })?;
                if self.image.brokers().contains_key(&broker) || self.settings.voters.contains_key(&broker) {
                    Ok(ConfigResource::Broker(broker))
                } else {
                    Err((ErrorCode::InvalidRequest, format!("broker {broker} is not registered")))
                }
            }
            ConfigResourceType::Group | ConfigResourceType::ClientMetrics if asked.name.is_empty() => {
                Err((ErrorCode::InvalidRequest, "no name was given".to_owned()))
            }
            ConfigResourceType::Group => Ok(ConfigResource::Group(asked.name.clone())),
            ConfigResourceType::ClientMetrics => Ok(ConfigResource::ClientMetrics(asked.name.clone())),
            kind => Err((ErrorCode::InvalidRequest, format!("settings of {kind:?} cannot be altered"))),
        }
    }

    fn plan_configs(
        &self,
        resource: &ConfigResource,
        changes: &[ConfigChange],
    ) -> Result<Vec<MetadataRecord>, Refusal> {
        let mut records = Vec::new();
        let mut names = BTreeSet::new();
        let mut after = self.image.settings(resource).cloned().unwrap_or_default();
        for change in changes {
            let name = &change.name;
            if !names.insert(name) {
                return Err((ErrorCode::InvalidRequest, format!("`{name}` is changed twice")));
            }
            let value = self.new_value(resource, change)?;
            match &value {
                Some(value) => after.insert(name.clone(), value.clone()),
                None => after.remove(name),
            };
            if self.image.settings(resource).and_then(|settings| settings.get(name)) != value.as_ref() {
                let (resource, name) = (resource.clone(), name.clone());
                records.push(MetadataRecord::Config { resource, name, value });
            }
        }
        match resource {
            ConfigResource::Topic(_) => check_topic(&after, &|name| self.broker_setting(name))?,
            ConfigResource::Group(_) => check_group(&after, &|name| self.broker_setting(name))?,
            ConfigResource::ClientMetrics(_) => check_client_metrics(&after)?,
            ConfigResource::Broker(_) | ConfigResource::ClusterDefault => {
                self.check_broker(resource, &after, &names)?;
            }
        }
        let before = self.image.settings(resource).and_then(|settings| settings.get(MIN_INSYNC_REPLICAS));
        if before != after.get(MIN_INSYNC_REPLICAS) {
            records.extend(self.eligible_no_more(resource));
        }
        Ok(records)
    }

    /// Whether a broker could start with its `own` settings over those of the cluster and the file. What was wrong before does not
    /// stand in the way of other changes.
    fn check_broker(
        &self,
        resource: &ConfigResource,
        own: &Properties,
        changed: &BTreeSet<&String>,
    ) -> Result<(), Refusal> {
        let of_cluster = self.image.settings(&ConfigResource::ClusterDefault);
        let of_cluster = of_cluster.filter(|_| *resource != ConfigResource::ClusterDefault);
        let layers = [Some(&self.settings.config.given), of_cluster, Some(own)];
        let mut all: Properties = layers.into_iter().flatten().flat_map(Properties::clone).collect();
        let refused = refusals(Scope::Broker, &all).into_iter().map(|it| (it.name.to_owned(), it.why));
        all.retain(|name, _| key(Scope::Broker, name).is_some());
        let errors = BrokerConfig::from_properties(&all).err().unwrap_or_default();
        let unread = errors.into_iter().map(|error| {
            let why = error.to_string();
            let (ConfigError::Unknown { name, .. } | ConfigError::Invalid { name, .. }) = error;
            (name, why)
        });
        match refused.chain(unread).find(|(name, _)| changed.contains(name) && own.contains_key(name)) {
            Some((_, why)) => Err((ErrorCode::InvalidRequest, why)),
            None => Ok(()),
        }
    }

    /// A setting of brokers as this controller's own file has it.
    pub(super) fn broker_setting(&self, name: &str) -> Option<String> {
        let config = &self.settings.config;
        let given = config.given.get(name).or_else(|| config.of_process.get(name));
        given.cloned().or_else(|| setting(Scope::Broker, name)?.default.map(str::to_owned))
    }

    /// What the setting is after the change; `None` takes it back.
    fn new_value(&self, resource: &ConfigResource, change: &ConfigChange) -> Result<Option<String>, Refusal> {
        let ConfigChange { name, operation, value } = change;
        let refuse = |problem: String| Err((ErrorCode::InvalidConfig, problem));
        let scope = match resource {
            ConfigResource::Topic(_) => Scope::Topic,
            ConfigResource::Broker(_) | ConfigResource::ClusterDefault => Scope::Broker,
            ConfigResource::Group(_) => Scope::Group,
            ConfigResource::ClientMetrics(_) => Scope::ClientMetrics,
        };
        let is_checked_with_others = matches!(scope, Scope::Group | Scope::ClientMetrics);
        let known = setting(scope, name);
        let for_all = *resource == ConfigResource::ClusterDefault;
        match known.map(|known| known.change) {
            Some(Change::Restart) => {
                let problem = format!("`{name}` cannot be changed while the broker runs");
                return Err((ErrorCode::InvalidRequest, problem));
            }
            Some(Change::Broker) if for_all => {
                let problem = format!("`{name}` can be changed for one broker only");
                return Err((ErrorCode::InvalidRequest, problem));
            }
            // Sockets and keys: whoever changes them expects that they are in use at once.
            Some(Change::Broker) if key(scope, name).is_none() && *operation != ConfigOperation::Delete => {
                let problem = format!("`{name}` cannot be changed while the broker runs");
                return Err((ErrorCode::InvalidRequest, problem));
            }
            None if scope == Scope::Broker
                && is_of_security(name)
                && *operation != ConfigOperation::Delete =>
            {
                let problem = format!("`{name}` cannot be changed while the broker runs");
                return Err((ErrorCode::InvalidRequest, problem));
            }
            Some(_) | None => {}
        }
        if name == MIN_INSYNC_REPLICAS && self.keeps_elr() {
            // Who is eligible depends on it, and must not depend on the broker or on its file (KIP-966).
            if matches!(resource, ConfigResource::Broker(_)) {
                return refuse(format!("`{name}` is a setting of all brokers or of a topic"));
            }
            if for_all && *operation == ConfigOperation::Delete {
                return refuse(format!("`{name}` of all brokers can be changed, but not removed"));
            }
        }
        let value = match (operation, value) {
            (ConfigOperation::Delete, _) => return Ok(None),
            (ConfigOperation::Unknown(code), _) => {
                return Err((ErrorCode::InvalidRequest, format!("unknown operation {code}")));
            }
            (_, None) => return Err((ErrorCode::InvalidRequest, format!("no value for `{name}`"))),
            (ConfigOperation::Set, Some(value)) => value.clone(),
            (ConfigOperation::Append | ConfigOperation::Subtract, Some(_)) if is_checked_with_others => {
                return refuse(format!("`{name}` can only be replaced as a whole"));
            }
            (ConfigOperation::Append | ConfigOperation::Subtract, Some(_))
                if known.is_none_or(|known| known.value_type != ConfigType::List) =>
            {
                return refuse(format!("`{name}` is not a list"));
            }
            (ConfigOperation::Append | ConfigOperation::Subtract, Some(value)) => {
                let old = self.image.settings(resource).and_then(|settings| settings.get(name));
                let default = known.and_then(|known| known.default).unwrap_or_default();
                let old = old.map_or(default, String::as_str);
                edit_list(old, value, *operation == ConfigOperation::Append)
            }
        };
        if !is_checked_with_others {
            check_setting(scope, name, &value)?;
        }
        if scope == Scope::Broker && THREADS.contains(&name.as_str()) {
            self.check_threads(resource, name, &value)?;
        }
        // Nothing here uses a plugin's secret, and no response shows it.
        Ok(Some(if known.is_none() && is_secret(name) { HIDDEN.to_owned() } else { value }))
    }

    /// Whether so many threads are neither less than half nor more than twice as many as there are now.
    fn check_threads(&self, resource: &ConfigResource, name: &str, value: &str) -> Result<(), Refusal> {
        let set = |resource| self.image.settings(resource)?.get(name).cloned();
        let now = set(resource).or_else(|| set(&ConfigResource::ClusterDefault));
        let now = now.or_else(|| self.broker_setting(name));
        let number = |text: &str| text.trim().parse::<i64>().ok();
        match (number(value), now.as_deref().and_then(number)) {
            (Some(wanted), Some(now)) if wanted < now / 2 || wanted > now * 2 => {
                let problem = format!(
                    "`{name}` is {now}, and can be changed to a number from {} to {}",
                    (now / 2).max(1),
                    now * 2
                );
                Err((ErrorCode::InvalidRequest, problem))
            }
            _ => Ok(()),
        }
    }

    /// Writes down how many replicas `server.properties` wants in sync: who is eligible to lead depends on it, so it is a
    /// setting of all brokers from then on, and no longer of their files (KIP-966).
    pub(super) fn fix_min_insync_replicas(&mut self, now: Now, effects: &mut Effects) {
        if self.keeps_elr()
            && let Some(record) = self.fixed_min_insync_replicas()
        {
            self.apply(now, &[record], effects);
        }
    }

    /// The record that does so, if it has to be written.
    pub(super) fn fixed_min_insync_replicas(&self) -> Option<MetadataRecord> {
        let resource = ConfigResource::ClusterDefault;
        let is_set = self.image.settings(&resource).is_some_and(|set| set.contains_key(MIN_INSYNC_REPLICAS));
        if is_set {
            return None;
        }
        let value = self.settings.config.topic_defaults.min_insync_replicas.to_string();
        Some(MetadataRecord::Config { resource, name: MIN_INSYNC_REPLICAS.to_owned(), value: Some(value) })
    }

    /// No broker keeps a value of its own, from a time without eligible leaders: it would acknowledge by that one.
    pub(super) fn common_min_insync_replicas(&self) -> impl Iterator<Item = MetadataRecord> {
        let name = MIN_INSYNC_REPLICAS;
        self.image.brokers_with(name).map(|broker| {
            let resource = ConfigResource::Broker(broker);
            MetadataRecord::Config { resource, name: name.to_owned(), value: None }
        })
    }

    /// Takes the eligible leaders of the led partitions that a change of `min.insync.replicas` concerns.
    fn eligible_no_more(&self, resource: &ConfigResource) -> Vec<MetadataRecord> {
        let concerned = self.image.partitions().filter(|(topic, _, partition)| {
            let of_topic = match resource {
                ConfigResource::Topic(name) => topic.name == *name,
                ConfigResource::ClusterDefault => !topic.settings.contains_key(MIN_INSYNC_REPLICAS),
                _ => false,
            };
            of_topic && partition.leader.is_some() && !partition.elr.is_empty()
        });
        concerned
            .map(|(topic, index, _)| {
                let change = PartitionChange::of(topic.id, index);
                MetadataRecord::PartitionChange(PartitionChange { elr: Some(Vec::new()), ..change })
            })
            .collect()
    }
}

/// Whether a value may be stored. Kafka has more settings than this engine, and brokers of plugins have others yet: they are
/// kept for whoever asks, and change nothing. Topics have only Kafka's.
pub(super) fn check_setting(scope: Scope, name: &str, value: &str) -> Result<(), Refusal> {
    // In Kafka brokers check their own settings, and have another word for a bad value than the controller.
    let error = if scope == Scope::Broker { ErrorCode::InvalidRequest } else { ErrorCode::InvalidConfig };
    let invalid = |problem: String| (error, problem);
    if setting(scope, name).is_some_and(|known| known.has_gap(value)) {
        return Err(invalid(format!("`{name}` = `{value}`: there is a comma too many")));
    }
    if [LEADER_THROTTLED, FOLLOWER_THROTTLED].contains(&name) && value.contains('*') && value.contains(',') {
        return Err(invalid(format!("`{name}` = `{value}`: `*` is every replica, and stands alone")));
    }
    match (key(scope, name), setting(scope, name)) {
        (Some(_), _) => check(scope, name, value).map(drop).map_err(|problem| invalid(problem.to_string())),
        (None, Some(known)) => {
            let problem = |problem| invalid(format!("`{name}` = `{value}`: {problem}"));
            known.check(value).map_err(problem)?;
            if scope == Scope::Topic && is_missed(name) && !has_no_meaning(scope, name, value) {
                return Err(invalid(format!("`{name}` = `{value}`: there is no remote storage")));
            }
            Ok(())
        }
        (None, None) if scope == Scope::Broker => Ok(()),
        (None, None) => Err(invalid(format!("unknown {scope} setting `{name}`"))),
    }
}

/// A list with texts added (those that are not in it) or taken out.
fn edit_list(old: &str, change: &str, append: bool) -> String {
    let parts = |text: &str| -> Vec<String> {
        text.split(',').map(|part| part.trim().to_owned()).filter(|part| !part.is_empty()).collect()
    };
    let (mut list, change) = (parts(old), parts(change));
    if append {
        for part in change {
            if !list.contains(&part) {
                list.push(part);
            }
        }
    } else {
        list.retain(|part| !change.contains(part));
    }
    list.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_takes_what_it_lacks_and_loses_what_it_has() {
        assert_eq!(edit_list("delete", "compact,delete", true), "delete,compact");
        assert_eq!(edit_list("delete, compact", "delete", false), "compact");
        assert_eq!(edit_list("", "compact", true), "compact");
    }
}
