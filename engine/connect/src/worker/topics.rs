//! Creates the topics that a worker writes to.

use std::collections::BTreeMap;

use tribunal_engine::client::{ClientError, NewTopic, Outcome};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::MetadataTopic;
use tribunal_engine::time::Duration;

use super::Shared;
use crate::Error;

/// The pause before the metadata is requested again doubles from the first to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(100));
/// A controller accepts 10 000 records for one request, and each partition is one.
const PARTITIONS_AT_ONCE: usize = 2000;
/// After so long without an answer, the log says that the worker waits.
const PATIENCE: Duration = Duration::from_secs(5);

/// What tells a topic from an earlier one of its name, and decides the partition of a key.
pub(super) struct Identity {
    /// Kafka before 2.8 gives every topic the same.
    pub(super) id: String,
    pub(super) partitions: usize,
}

impl Identity {
    fn of(topic: &MetadataTopic) -> Option<Identity> {
        let partitions = topic.partitions.len();
        (partitions > 0).then(|| Identity { id: topic.id.0.to_string(), partitions })
    }
}

impl<P: Platform> Shared<P> {
    /// Repeats a question until the cluster answers it, unless the worker lacks the right to `action`.
    pub(super) async fn ask<T>(
        &self,
        action: &str,
        mut question: impl AsyncFnMut() -> Outcome<T>,
    ) -> Result<T, Error> {
        let mut limit = PATIENCE;
        loop {
            match self.clock().timeout(limit, question()).await {
                Ok(Outcome::Ok(answer)) => return Ok(answer),
                Ok(Outcome::Failed(error) | Outcome::Unknown(error)) if error.is_denial() => {
                    return Err(Error::Fatal(format!(
                        "cannot {action}: {error}. Allow it in the cluster's ACLs"
                    )));
                }
                Ok(_) => self.clock().sleep(PATIENCE).await,
                Err(_) => limit = (limit * 2).min(12 * PATIENCE),
            }
            tracing::warn!("Kafka does not respond at {}; trying again", self.config.bootstrap_servers);
        }
    }

    /// What these topics are now, with `None` for those that do not exist.
    pub(super) async fn identify(
        &self,
        topics: Vec<TopicName>,
    ) -> Result<BTreeMap<TopicName, Option<Identity>>, Error> {
        if topics.is_empty() {
            return Ok(BTreeMap::new());
        }
        let described = self
            .ask("describe topics", async || self.admin.describe_topics(Some(topics.clone())).await)
            .await?;
        // Any other error says nothing about the topic.
        let identify = |topic: MetadataTopic| {
            let identity = Identity::of(&topic);
            let is_known = identity.is_some() || topic.error == ErrorCode::UnknownTopicOrPartition;
            Some((topic.name.filter(|_| is_known)?, identity))
        };
        Ok(described.into_iter().filter_map(identify).collect())
    }

    /// Waits until a topic exists, and returns its number of partitions.
    pub(super) async fn ensure_topic(&self, topic: &NewTopic) -> Result<usize, Error> {
        Ok(self
            .ensure_topics(vec![topic.clone()], true)
            .await?
            .into_values()
            .map(|topic| topic.partitions)
            .sum())
    }

    /// Waits until all these topics exist, and returns what they are.
    pub(super) async fn ensure_topics(
        &self,
        mut missing: Vec<NewTopic>,
        may_create: bool,
    ) -> Result<BTreeMap<TopicName, Identity>, Error> {
        for NewTopic { name, .. } in &missing {
            TopicName::check(name)
                .map_err(|problem| Error::Fatal(format!("cannot write to the topic {name}: {problem}")))?;
        }
        let (mut found, mut pause, mut has_warned) = (BTreeMap::new(), PAUSES.0, false);
        loop {
            let names: Vec<TopicName> = missing.iter().map(|topic| TopicName::new(&topic.name)).collect();
            let described = self
                .ask("describe topics", async || self.admin.describe_topics(Some(names.clone())).await)
                .await?;
            if let Some(name) =
                described.iter().filter(|topic| topic.error.is_denial()).find_map(|topic| topic.name.as_ref())
            {
                return Err(Error::Fatal(format!(
                    "cannot write to {name}: TOPIC_AUTHORIZATION_FAILED. Allow Write on the topic"
                )));
            }
            found.extend(described.iter().filter_map(|topic| topic.name.clone().zip(Identity::of(topic))));
            missing.retain(|topic| !found.contains_key(&TopicName::new(&topic.name)));
            let Some(first) = missing.first() else { return Ok(found) };
            if may_create {
                // The brokers' default number of partitions is not known.
                let partitions = usize::try_from(first.partitions).unwrap_or(32).max(1);
                for some in missing.chunks((PARTITIONS_AT_ONCE / partitions).max(1)) {
                    self.create(some).await?;
                }
            } else if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(
                    "the topic {} does not exist, and topic.creation.enable is false; waiting for it",
                    first.name
                );
            }
            self.clock().sleep(pause).await;
            pause = (pause * 2).min(PAUSES.1);
        }
    }

    async fn create(&self, topics: &[NewTopic]) -> Result<(), Error> {
        for (name, outcome) in self.admin.create_topics(topics.to_vec()).await {
            match outcome {
                Outcome::Ok(_) => tracing::info!("created the topic {name}"),
                Outcome::Failed(ClientError::Broker(code))
                    if !code.is_retriable() && code != ErrorCode::TopicAlreadyExists =>
                {
                    let advice = match code {
                        ErrorCode::InvalidReplicationFactor => {
                            "Set a replication factor that the running brokers can provide"
                        }
                        ErrorCode::InvalidTopicException => {
                            "Kafka refuses a name that differs from another topic's only in `.` and `_`; rename one of them"
                        }
                        ErrorCode::TopicAuthorizationFailed => "Allow Create on it, or create it yourself",
                        _ => "Create it yourself",
                    };
                    return Err(Error::Fatal(format!("cannot create the topic {name}: {code}. {advice}")));
                }
                // The metadata will tell.
                Outcome::Failed(_) | Outcome::Unknown(_) => {}
            }
        }
        Ok(())
    }
}
