//! Finds the topics to mirror, creates them in the target, and copies their settings.

use std::collections::BTreeMap;

use tribunal_connect::Error;
use tribunal_engine::client::NewTopic;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::{TopicId, TopicName};
use tribunal_engine::message::{
    ConfigChange, ConfigChanges, ConfigOperation, ConfigQuery, ConfigResource, ConfigResourceType,
    ConfigSource, MorePartitions,
};
use tribunal_engine::time::Duration;

use crate::ask::Cluster;
use crate::flow::Shared;

/// How often the ids of the mirrored topics are compared. A consumer alone would read on in a topic that was recreated.
const ID_CHECK: Duration = Duration::from_secs(5);

/// A topic of the source that the target is ready for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Mirrored {
    pub(crate) id: TopicId,
    pub(crate) partitions: usize,
}

type Settings = BTreeMap<String, Option<String>>;

fn resource(topic: &TopicName) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Topic, name: topic.to_string() }
}

impl<P: Platform> Shared<P> {
    /// Looks for new topics and partitions, and for topics that were deleted or recreated.
    pub(crate) async fn follow_topics(&self) -> Result<(), Error> {
        loop {
            self.refresh_topics().await?;
            let next = self.config.refresh_topics.map(|interval| self.now().after(interval));
            let left = || next.map_or(ID_CHECK, |next| next.since(self.now()).min(ID_CHECK));
            while !left().is_zero() {
                let is_asked = self.source.clock().timeout(left(), self.check_ids.notified()).await.is_ok();
                if self.has_other_ids().await {
                    break;
                }
                if is_asked {
                    self.ids_checked.notify_one();
                }
            }
        }
    }

    async fn has_other_ids(&self) -> bool {
        let known = self.topics.borrow().clone();
        let found = self.source.describe(Some(known.keys().cloned().collect())).await;
        known.iter().any(|(name, known)| found.get(name).is_some_and(|found| found.id != known.id))
    }

    async fn refresh_topics(&self) -> Result<(), Error> {
        let (config, mut found) = (&self.config, self.source.topics().await);
        found.retain(|name, _| config.mirrors(name));
        if let Some(problem) = found.keys().find_map(|name| config.loop_of(name)) {
            return Err(Error::Fatal(problem));
        }
        if found.keys().all(|name| config.policy.is_heartbeats(name.as_str())) {
            tracing::warn!("{config}: no topic of {} matches `topics` yet", config.source);
        }
        let existing = self.target.topics().await;
        // One that is missing now stays: the metadata may be stale, and a recreation must be noticed.
        let mut topics = self.topics.borrow().clone();
        for (name, topic) in found {
            let (remote, partitions) = (config.remote(&name), topic.partitions.len());
            let count = i32::try_from(partitions).unwrap_or(i32::MAX);
            match existing.get(&remote) {
                None => {
                    let mut new = NewTopic::new(remote.as_str(), count, config.replication);
                    new.configs = self.settings_of(&self.source, &name).await.unwrap_or_default();
                    self.target.create(&new, "replication.factor").await?;
                }
                Some(there) if there.partitions.len() < partitions => {
                    self.add_partitions(&remote, count).await?;
                }
                Some(_) => {}
            }
            let mirrored = Mirrored { id: topic.id, partitions };
            if topics.insert(name.clone(), mirrored) != Some(mirrored) {
                tracing::info!("{config}: mirroring {name} to {remote}");
            }
        }
        self.topics.send_if_modified(|known| std::mem::replace(known, topics) != *known);
        Ok(())
    }

    async fn add_partitions(&self, topic: &TopicName, count: i32) -> Result<(), Error> {
        let more = MorePartitions { topic: topic.clone(), count, assignments: None };
        let target = &self.target;
        let answers =
            target.ask(async || target.admin.create_partitions(vec![more.clone()], false).await).await;
        // The answer to an earlier attempt may be lost, so only the metadata can tell.
        for _ in 0..50 {
            let found = target.describe(Some(vec![topic.clone()])).await;
            if found.get(topic).is_some_and(|found| found.partitions.len() >= count as usize) {
                return Ok(());
            }
            target.clock().sleep(Duration::from_millis(100)).await;
        }
        let error = answers.first().map(|answer| answer.error).unwrap_or_default();
        Err(Error::Fatal(format!(
            "cannot give the topic {topic} in {} {count} partitions: {error}. Add them yourself",
            target.alias
        )))
    }

    /// The settings that a topic has of its own, without those that are excluded; `None` if it is gone.
    async fn settings_of(&self, cluster: &Cluster<P>, topic: &TopicName) -> Option<Settings> {
        let query = ConfigQuery { resource: resource(topic), keys: None };
        let described =
            cluster.ask(async || cluster.admin.describe_configs(vec![query.clone()], false).await).await;
        let entries =
            described.into_iter().find(|described| !described.error.is_error())?.configs.into_iter();
        let own = entries.filter(|entry| entry.source == ConfigSource::DynamicTopic && entry.value.is_some());
        Some(
            own.filter(|entry| self.config.settings.accepts(&entry.name))
                .map(|entry| (entry.name, entry.value))
                .collect(),
        )
    }

    /// Gives each remote topic the settings of its source, again and again.
    pub(crate) async fn sync_settings(&self) -> Result<(), Error> {
        let Some(interval) = self.config.sync_settings else { return Ok(()) };
        self.topics.subscribe().wait_for(|topics| !topics.is_empty()).await;
        loop {
            let names: Vec<TopicName> = self.topics.borrow().keys().cloned().collect();
            for name in names {
                self.sync_settings_of(&name).await;
            }
            self.source.clock().sleep(interval).await;
        }
    }

    async fn sync_settings_of(&self, name: &TopicName) -> Option<()> {
        let remote = self.config.remote(name);
        let (wanted, present) =
            (self.settings_of(&self.source, name).await?, self.settings_of(&self.target, &remote).await?);
        let change = |name: &String, operation| ConfigChange {
            name: name.clone(),
            operation,
            value: wanted.get(name).cloned().flatten(),
        };
        let set = wanted.keys().filter(|name| present.get(*name) != wanted.get(*name));
        let deleted = present.keys().filter(|name| !wanted.contains_key(*name));
        let changes: Vec<ConfigChange> = set
            .map(|name| change(name, ConfigOperation::Set))
            .chain(deleted.map(|name| change(name, ConfigOperation::Delete)))
            .collect();
        if !changes.is_empty() {
            let changes = vec![ConfigChanges { resource: resource(&remote), changes }];
            let altered = self.target.admin.incremental_alter_configs(changes, false).await.ok()?;
            let refused = altered.into_iter().find(|altered| altered.error.is_error())?;
            tracing::warn!(
                "{}: cannot copy the settings of {name}: {}. Name those that the target refuses in config.properties.exclude",
                self.config,
                refused.error_message.unwrap_or_else(|| refused.error.to_string())
            );
        }
        Some(())
    }
}
