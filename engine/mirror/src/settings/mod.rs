//! Reads the settings of topics, and gives each remote topic those of its source.

mod rule;

use std::collections::BTreeMap;

use tribunal_connect::Error;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::{
    ConfigChange, ConfigChanges, ConfigEntry, ConfigQuery, ConfigResource, ConfigResourceType,
};

pub(crate) use self::rule::for_new_topic;
use crate::ask::{Cluster, PAUSE, explained};
use crate::creation::requests;
use crate::flow::Shared;

/// The settings of a topic take some kilobytes, so only those of so many topics are read at a time.
pub(crate) const TOPICS_MAX: usize = 500;

/// The settings of each topic, or why they cannot be read.
pub(crate) type Described = BTreeMap<TopicName, Result<Vec<ConfigEntry>, (ErrorCode, String)>>;

fn resource(topic: &TopicName) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Topic, name: topic.to_string() }
}

impl<P: Platform> Cluster<P> {
    pub(crate) async fn settings(&self, topics: &[TopicName], with_synonyms: bool) -> Described {
        let queries: Vec<_> =
            topics.iter().map(|topic| ConfigQuery { resource: resource(topic), keys: None }).collect();
        let mut all = Described::new();
        for one in self.ask(async || self.admin.describe_configs(queries.clone(), with_synonyms).await).await
        {
            let problem =
                one.error.is_error().then(|| (one.error, explained(one.error, one.error_message.as_deref())));
            all.insert(TopicName::new(&one.resource.name), problem.map_or(Ok(one.configs), Err));
        }
        all
    }
}

fn shown(change: &ConfigChange) -> String {
    match &change.value {
        Some(value) => format!("set {}={}", change.name, value.escape_debug()),
        None => format!("removed {}", change.name),
    }
}

impl<P: Platform> Shared<P> {
    /// Gives each remote topic the settings of its source, again and again.
    pub(crate) async fn sync_settings(&self) -> Result<(), Error> {
        let Some(interval) = self.config.sync_settings else { return Ok(()) };
        loop {
            self.source.clock().sleep(interval).await;
            let names: Vec<TopicName> = self.topics.borrow().keys().cloned().collect();
            for some in names.chunks(TOPICS_MAX) {
                self.copy_settings(&self.source.settings(some, false).await).await;
            }
        }
    }

    /// A topic whose settings cannot be read in either cluster is left as it is.
    pub(crate) async fn copy_settings(&self, sources: &Described) {
        let config = &self.config;
        let remotes: Vec<TopicName> = sources.keys().map(|name| config.remote(name)).collect();
        let mut present = self.target.settings(&remotes, true).await;
        // The broker that is asked may not know of a new topic yet.
        for _ in 0..20 {
            if !present.values().any(|one| matches!(one, Err((ErrorCode::UnknownTopicOrPartition, _)))) {
                break;
            }
            self.target.clock().sleep(PAUSE).await;
            present = self.target.settings(&remotes, true).await;
        }
        let mut all = Vec::new();
        for ((name, wanted), remote) in sources.iter().zip(&remotes) {
            let unread = |topic: &TopicName, alias: &str, (code, problem): &(ErrorCode, String)| {
                if *code != ErrorCode::UnknownTopicOrPartition {
                    tracing::error!(
                        "{config}: cannot read the settings of {topic} in {alias}: {problem}; those of {remote} stay as they are"
                    );
                }
            };
            match (wanted, present.get(remote)) {
                (Ok(wanted), Some(Ok(present))) => {
                    all.push(ConfigChanges {
                        resource: resource(remote),
                        changes: rule::changes(config, wanted, present),
                    });
                }
                (Err(problem), _) => unread(name, &config.source, problem),
                (_, Some(Err(problem))) => unread(remote, &config.target, problem),
                (_, None) => {}
            }
        }
        all.retain(|one| !one.changes.is_empty());
        for request in requests(all, |one| one.changes.len()) {
            self.alter(&request).await;
        }
    }

    async fn alter(&self, request: &[ConfigChanges]) {
        let (config, target) = (&self.config, &self.target);
        for altered in
            target.ask(async || target.admin.incremental_alter_configs(request.to_vec(), false).await).await
        {
            let name = &altered.resource.name;
            if altered.error.is_error() {
                tracing::error!(
                    "{config}: cannot change the settings of {name} in {}: {}. Name those that it refuses in config.properties.exclude",
                    config.target,
                    explained(altered.error, altered.error_message.as_deref())
                );
            } else if let Some(own) = request.iter().find(|one| one.resource == altered.resource) {
                let changes: Vec<String> = own.changes.iter().map(shown).collect();
                tracing::info!("{config}: changed {name} in {}: {}", config.target, changes.join(", "));
            }
        }
    }
}
