//! Creates the topics that a worker writes to.

use tribunal_engine::client::{ClientError, NewTopic, Outcome};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use super::Shared;
use crate::Error;

const PAUSE: Duration = Duration::from_millis(100);
/// After so long without an answer, the log says that the worker waits.
const PATIENCE: Duration = Duration::from_secs(5);

impl<P: Platform> Shared<P> {
    /// Repeats a question until the cluster answers it.
    pub(super) async fn ask<T>(&self, mut question: impl AsyncFnMut() -> Outcome<T>) -> T {
        let mut limit = PATIENCE;
        loop {
            match self.clock().timeout(limit, question()).await {
                Ok(Outcome::Ok(answer)) => return answer,
                Ok(_) => self.clock().sleep(PATIENCE).await,
                Err(_) => limit = (limit * 2).min(12 * PATIENCE),
            }
            tracing::warn!("Kafka does not respond at {}; trying again", self.config.bootstrap_servers);
        }
    }

    /// Waits until a topic exists, and returns its number of partitions.
    pub(super) async fn ensure_topic(&self, topic: &NewTopic, may_create: bool) -> Result<usize, Error> {
        let name = &topic.name;
        TopicName::check(name)
            .map_err(|problem| Error::Fatal(format!("cannot write to the topic {name}: {problem}")))?;
        let mut has_warned = false;
        loop {
            let described =
                self.ask(async || self.admin.describe_topics(Some(vec![TopicName::new(name)])).await).await;
            if let Some(found) = described.first().filter(|found| !found.partitions.is_empty()) {
                return Ok(found.partitions.len());
            }
            if may_create {
                self.create(topic).await?;
            } else if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(
                    "the topic {name} does not exist, and topic.creation.enable is false; waiting for it"
                );
            }
            self.clock().sleep(PAUSE).await;
        }
    }

    async fn create(&self, topic: &NewTopic) -> Result<(), Error> {
        match self.admin.create_topic(topic.clone()).await {
            Outcome::Ok(_) => tracing::info!("created the topic {}", topic.name),
            Outcome::Failed(ClientError::Broker(code))
                if !code.is_retriable() && code != ErrorCode::TopicAlreadyExists =>
            {
                let advice = match code {
                    ErrorCode::InvalidReplicationFactor => {
                        "Set a replication factor that the running brokers can provide"
                    }
                    _ => "Create it yourself",
                };
                return Err(Error::Fatal(format!(
                    "cannot create the topic {}: {code}. {advice}",
                    topic.name
                )));
            }
            // The metadata will tell.
            Outcome::Failed(_) | Outcome::Unknown(_) => {}
        }
        Ok(())
    }
}
