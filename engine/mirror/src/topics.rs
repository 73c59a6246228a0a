//! Finds the topics to mirror, and prepares the target for them. A topic that cannot be prepared does not hold up the others.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_connect::Error;
use tribunal_engine::client::NewTopic;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::{MetadataTopic, MorePartitions};
use tribunal_engine::time::Duration;

use crate::ask::Topics;
use crate::flow::Shared;
use crate::position::Ids;
use crate::settings::{TOPICS_MAX, for_new_topic};

/// How often the ids of the mirrored topics are compared. Clients alone would go on in a topic that was recreated.
const ID_CHECK: Duration = Duration::from_secs(5);
/// When a topic that could not be prepared is tried again, at the latest.
const RETRY: Duration = Duration::from_secs(30);

/// A topic of the source that the target is ready for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Mirrored {
    pub(crate) ids: Ids,
    pub(crate) partitions: usize,
}

fn count(topic: &MetadataTopic) -> i32 {
    i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)
}

impl<P: Platform> Shared<P> {
    /// Looks for new topics and partitions, and for topics that were deleted or recreated.
    pub(crate) async fn follow_topics(&self) -> Result<(), Error> {
        let config = &self.config;
        for (name, why) in config.topics.names().filter_map(|name| Some((name, config.exclusion_of(name)?))) {
            tracing::warn!("{config}: `topics` names {name}, which is not mirrored: {why}");
        }
        self.load_inventory().await;
        loop {
            let retry = (!self.refresh_topics().await?).then_some(RETRY);
            let next = config
                .refresh_topics
                .into_iter()
                .chain(retry)
                .min()
                .map(|interval| self.now().after(interval));
            // MirrorMaker finds a new partition only with the next refresh.
            let follows_growth =
                retry.is_none() && config.refresh_topics.is_some() && !config.predicts_mirrormaker;
            let has_changed = |known: &Mirrored, found: &MetadataTopic| {
                known.ids.source != found.id || follows_growth && found.partitions.len() > known.partitions
            };
            let left = || next.map_or(ID_CHECK, |next| next.since(self.now()).min(ID_CHECK));
            while !left().is_zero() {
                let is_asked = self.source.clock().timeout(left(), self.check_ids.notified()).await.is_ok();
                let known = self.topics.borrow().clone();
                let found = self.source.describe(Some(known.keys().cloned().collect())).await;
                if found
                    .iter()
                    .any(|(name, found)| known.get(name).is_some_and(|known| has_changed(known, found)))
                {
                    break;
                }
                if is_asked {
                    self.ids_checked.notify_one();
                }
                if self
                    .target
                    .clock()
                    .timeout(ID_CHECK, self.has_a_changed_copy(&known, &found))
                    .await
                    .unwrap_or(false)
                {
                    break;
                }
            }
        }
    }

    /// Whether the remote topic of one that the source still has was deleted, or was given more partitions.
    async fn has_a_changed_copy(&self, known: &BTreeMap<TopicName, Mirrored>, found: &Topics) -> bool {
        let remotes: BTreeMap<_, _> = found
            .keys()
            .filter(|name| known.contains_key(*name))
            .map(|name| (self.config.remote(name), name))
            .collect();
        let there = self.target.describe(Some(remotes.keys().cloned().collect())).await;
        remotes.into_iter().any(|(remote, name)| {
            there.get(&remote).is_none_or(|there| {
                there.id != known[name].ids.remote
                    || self.inventory.borrow().has_outgrown(name, &found[name], there)
            })
        })
    }

    /// Returns whether all topics are ready.
    async fn refresh_topics(&self) -> Result<bool, Error> {
        let (config, mut found) = (&self.config, self.source.topics().await);
        found.retain(|name, _| config.mirrors(name));
        if let Some(problem) = found.keys().find_map(|name| config.loop_of(name)) {
            return Err(Error::Fatal(problem));
        }
        if found.keys().all(|name| config.policy.is_heartbeats(name.as_str())) {
            tracing::warn!("{config}: no topic of {} matches `topics` yet", config.source);
        }
        let existing = self.target.topics().await;
        self.take_inventory(&found, &existing).await?;
        // One that is missing now stays: the metadata may be stale, and a recreation must be noticed.
        let mut topics = self.topics.borrow().clone();
        let is_gone =
            |name: &&TopicName| !found.contains_key(*name) && existing.contains_key(&config.remote(name));
        for name in topics.keys().filter(is_gone) {
            tracing::error!(
                "{config}: {} no longer lists {name}. If it was deleted, {} may lack its last records. Add it to topics.exclude, or delete \
                 the remote topic",
                config.source,
                config.remote(name)
            );
        }
        let mirrored = |topic: &MetadataTopic, remote: &MetadataTopic| Mirrored {
            ids: Ids { source: topic.id, remote: remote.id },
            partitions: topic.partitions.len().min(remote.partitions.len()),
        };
        found.retain(|name, topic| {
            let remote = existing.get(&config.remote(name)).filter(|remote| count(remote) >= count(topic));
            remote.is_none_or(|remote| topics.get(name) != Some(&mirrored(topic, remote)))
        });
        let (names, mut are_ready) = (Vec::from_iter(found.keys().cloned()), true);
        for some in names.chunks(TOPICS_MAX) {
            let remotes = self.prepare(some, &found, &existing).await?;
            let prepared = some.iter().map(|name| (name.clone(), found[name].clone())).collect();
            self.take_inventory(&prepared, &remotes).await?;
            for name in some {
                let remote = remotes.get(&config.remote(name));
                are_ready &= remote.is_some_and(|remote| count(remote) >= count(&found[name]));
                if let Some(new) = remote.map(|remote| mirrored(&found[name], remote))
                    && topics.insert(name.clone(), new) != Some(new)
                {
                    tracing::info!("{config}: mirroring {name} to {}", config.remote(name));
                }
            }
            self.topics.send_if_modified(|known| std::mem::replace(known, topics.clone()) != *known);
        }
        Ok(are_ready)
    }

    /// Gives these topics remote ones with their partitions and settings. Returns the remote topics that exist then.
    async fn prepare(&self, names: &[TopicName], found: &Topics, existing: &Topics) -> Result<Topics, Error> {
        let (config, target) = (&self.config, &self.config.target);
        let mut settings = self.source.settings(names, false).await;
        let (mut new, mut more, mut remotes) = (Vec::new(), Vec::new(), BTreeSet::new());
        for name in names {
            let (remote, count) = (config.remote(name), count(&found[name]));
            match (existing.get(&remote), settings.get(name)) {
                (Some(there), _) if there.partitions.len() < found[name].partitions.len() => {
                    more.push(MorePartitions { topic: remote.clone(), count, assignments: None });
                }
                (Some(_), _) => {}
                (None, Some(Ok(entries))) => {
                    let configs = for_new_topic(config, entries);
                    new.push(NewTopic {
                        configs,
                        ..NewTopic::new(remote.as_str(), count, config.replication)
                    });
                }
                // With the target's defaults, the copy might delete what the source keeps.
                (None, Some(Err((_, problem)))) => {
                    tracing::error!(
                        "{config}: {name} is not mirrored, because its settings cannot be read in {}: {problem}. Allow DESCRIBE_CONFIGS \
                         on it, or create {remote} in {target} yourself",
                        config.source
                    );
                    continue;
                }
                (None, None) => continue,
            }
            remotes.insert(remote);
        }
        for (remote, (code, problem)) in self.target.create_all(new, "replication.factor").await? {
            let advice = match code {
                ErrorCode::InvalidConfig | ErrorCode::PolicyViolation => {
                    "Name the settings that it refuses in config.properties.exclude"
                }
                ErrorCode::InvalidTopicException => "Shorten the alias, or name the topic in topics.exclude",
                _ => "Create it yourself",
            };
            tracing::error!(
                "{config}: cannot create {remote} in {target}, so it is not mirrored: {problem}. {advice}"
            );
            remotes.remove(&remote);
        }
        for (remote, (_, problem)) in self.target.add_partitions(more).await {
            tracing::error!(
                "{config}: cannot add partitions to {remote} in {target}, so those are not mirrored: {problem}. Add them yourself"
            );
        }
        // Before any record is copied, which the target might otherwise delete.
        settings.retain(|name, _| {
            let remote = config.remote(name);
            remotes.contains(&remote) && (config.sync_settings.is_some() || !existing.contains_key(&remote))
        });
        self.copy_settings(&settings).await;
        Ok(self.target.describe_new(remotes.into_iter().collect()).await)
    }
}
