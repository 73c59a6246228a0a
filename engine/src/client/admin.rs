//! An admin client: create topics, describe topics and the cluster, list offsets; in `changes`, `groups`, `hidden`, `questions` and
//! `survey` all the rest.
//!
//! Each call is tried for a minute (`default.api.timeout.ms`) with a metadata refresh between two attempts. Topics that the
//! controller's quota refuses are sent again: see `quota`.

mod changes;
mod groups;
mod hidden;
mod questions;
mod quota;
mod survey;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

pub use hidden::BlindSpot;
pub use survey::{GroupDescription, MemberDescription};

use super::Bootstrap;
use super::cluster::{Cluster, ClusterConfig};
use super::connection::CallError;
use super::offsets::{API_TIMEOUT, list_offsets};
use super::outcome::{ClientError, Effect, Outcome, effect, given_up};
use super::signal::Signal;
use crate::driver::Platform;
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicId, TopicName, TopicPartition};
use crate::message::{
    ApiKey, CreateTopicsRequest, CreateTopicsResponse, CreatedTopic, ListedOffset, MetadataBroker,
    MetadataRequest, MetadataResponse, MetadataTopic, NewTopic, OffsetSpec, TopicRef,
};
use crate::rng::Rng;
use crate::time::{Duration, Instant};

/// The brokers of a cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterDescription {
    /// The cluster's id.
    pub cluster_id: Option<String>,
    /// The broker that takes admin requests.
    pub controller: Option<NodeId>,
    /// The brokers that are alive.
    pub brokers: Vec<MetadataBroker>,
}

/// An admin client.
pub struct Admin<P: Platform> {
    cluster: Cluster<P>,
    clock: P::Clock,
    /// How long one call may wait for the controller's quota.
    quota_patience: Duration,
    /// Until when the broker that responded to the last change wants no more requests.
    quiet_until: Cell<Instant>,
    /// When the topics that the quota has last refused are sent again.
    retry_at: Cell<Instant>,
}

impl<P: Platform> Drop for Admin<P> {
    fn drop(&mut self) {
        self.cluster.close();
    }
}

/// What is still to be created, and what the last attempt at it left in doubt.
type Pending = BTreeMap<String, (NewTopic, Option<ClientError>)>;

impl<P: Platform> Admin<P> {
    /// Starts an admin client: one metadata task. It connects at once.
    #[must_use]
    #[expect(
        clippy::needless_pass_by_value,
        reason = "the client owns its platform and its stream of randomness"
    )]
    pub fn start(
        platform: P,
        bootstrap: impl Into<Bootstrap>,
        client_id: &str,
        config: ClusterConfig,
        rng: Rng,
    ) -> Self {
        let signal = Rc::new(Signal::default());
        Admin {
            cluster: Cluster::start(&platform, bootstrap.into(), client_id, config, &rng, signal),
            clock: platform.clock().clone(),
            quota_patience: API_TIMEOUT,
            quiet_until: Cell::new(Instant::START),
            retry_at: Cell::new(Instant::START),
        }
    }

    /// Creates one topic.
    pub async fn create_topic(&self, topic: NewTopic) -> Outcome<CreatedTopic> {
        let outcomes = self.create_topics(vec![topic]).await;
        outcomes
            .into_values()
            .next()
            .unwrap_or(Outcome::Unknown(ClientError::Incomplete(ApiKey::CreateTopics)))
    }

    /// Creates topics; the outcome of each by name.
    ///
    /// TOPIC_ALREADY_EXISTS after an attempt whose answer was lost is [`Outcome::Unknown`]: it may be our own topic.
    pub async fn create_topics(&self, topics: Vec<NewTopic>) -> BTreeMap<String, Outcome<CreatedTopic>> {
        const THROTTLED: ClientError = ClientError::Broker(ErrorCode::ThrottlingQuotaExceeded);
        let outcomes = self.within_quota(
            topics,
            async |topics| Outcome::Ok(Vec::from_iter(self.create_in_time(topics).await)),
            |(_, outcome)| *outcome == Outcome::Failed(THROTTLED),
            |(name, _), topic| *name == topic.name,
        );
        outcomes.await.ok().into_iter().flatten().collect()
    }

    async fn create_in_time(&self, topics: Vec<NewTopic>) -> BTreeMap<String, Outcome<CreatedTopic>> {
        let mut pending: Pending =
            topics.into_iter().map(|topic| (topic.name.clone(), (topic, None))).collect();
        let mut done = BTreeMap::new();
        // An attempt that the time limit cuts short may be under way.
        let mut under_way = false;
        let ended = self
            .cluster
            .within(API_TIMEOUT, async {
                loop {
                    self.quiet().await;
                    under_way = true;
                    self.create_once(&mut pending, &mut done).await;
                    under_way = false;
                    if pending.is_empty() {
                        return;
                    }
                    self.cluster.refreshed().await;
                }
            })
            .await;
        if let Err(error) = ended {
            done.extend(
                pending
                    .into_iter()
                    .map(|(name, (_, doubt))| (name, given_up(error.clone(), doubt, under_way))),
            );
        }
        done
    }

    async fn create_once(&self, pending: &mut Pending, done: &mut BTreeMap<String, Outcome<CreatedTopic>>) {
        let controller = self.cluster.metadata().controller();
        let Some(controller) = controller else { return };
        let Ok(connection) = self.cluster.connect(controller).await else { return };
        let timeout = self.cluster.config().request_timeout;
        let topics = pending.values().map(|(topic, _)| topic.clone()).collect();
        let request = CreateTopicsRequest { topics, timeout, validate_only: false };
        let result: Result<CreateTopicsResponse, CallError> = connection.request(request, timeout).await;
        self.quiet_until.set(connection.quiet_until());
        let response = match result {
            Ok(response) => response,
            Err(error) => {
                let doubtful = error.sent;
                let error = ClientError::from(error);
                pending.values_mut().filter(|_| doubtful).for_each(|(_, doubt)| *doubt = Some(error.clone()));
                return;
            }
        };
        for created in response.topics {
            let name = created.name.clone();
            let Some((_, doubt)) = pending.get_mut(&name) else { continue };
            let outcome = match (created.error, &doubt) {
                (ErrorCode::None, _) => Outcome::Ok(created),
                (error @ ErrorCode::ThrottlingQuotaExceeded, None) => {
                    Outcome::Failed(ClientError::Broker(error))
                }
                (error, _) if error.is_retriable() => {
                    if effect(error) == Effect::Possible {
                        *doubt = Some(ClientError::Broker(error));
                    }
                    continue;
                }
                (error, None) if effect(error) == Effect::Impossible => {
                    Outcome::Failed(ClientError::Broker(error))
                }
                (error, _) => Outcome::Unknown(ClientError::Broker(error)),
            };
            pending.remove(&name);
            done.insert(name, outcome);
        }
    }

    /// Describes topics, or all topics. A topic that does not exist comes with its error.
    pub async fn describe_topics(&self, topics: Option<Vec<TopicName>>) -> Outcome<Vec<MetadataTopic>> {
        self.describe(topics).await.map(|response| response.topics)
    }

    /// Describes the cluster.
    pub async fn describe_cluster(&self) -> Outcome<ClusterDescription> {
        self.describe(Some(Vec::new())).await.map(|response| ClusterDescription {
            cluster_id: response.cluster_id,
            controller: (response.controller != NodeId::NONE).then_some(response.controller),
            brokers: response.brokers,
        })
    }

    /// Makes [`Admin::list_offsets`] wait for a leader of this epoch or a later one. An earlier leader that is cut off from the
    /// controller still answers, with offsets that are out of date.
    pub fn require_leader_epoch(&self, partition: &TopicPartition, epoch: LeaderEpoch) {
        self.cluster.learn_epoch(partition, epoch);
    }

    /// Finds offsets by end or time; the outcome of each by partition.
    pub async fn list_offsets(
        &self,
        questions: Vec<(TopicPartition, OffsetSpec)>,
    ) -> BTreeMap<TopicPartition, Outcome<ListedOffset>> {
        let listed = list_offsets(&self.cluster, questions, false).await;
        listed.into_iter().map(|(partition, result)| (partition, Outcome::of_read(result))).collect()
    }

    /// The brokers together with some topics, or all.
    #[doc(hidden)]
    pub async fn describe(&self, topics: Option<Vec<TopicName>>) -> Outcome<MetadataResponse> {
        let by_name = |name| TopicRef { name: Some(name), id: TopicId::ZERO };
        let topics = topics.map(|names| names.into_iter().map(by_name).collect());
        let request =
            MetadataRequest { topics, allow_auto_topic_creation: false, ..MetadataRequest::default() };
        let mut last = ClientError::Incomplete(ApiKey::Metadata);
        let described = self
            .cluster
            .within(API_TIMEOUT, async {
                loop {
                    match self.describe_once(request.clone()).await {
                        Ok(response) => return response,
                        Err(error) => last = error,
                    }
                    self.cluster.refreshed().await;
                }
            })
            .await;
        Outcome::of_read(described.map_err(|_| self.cluster.given_up(last)))
    }

    async fn describe_once(&self, request: MetadataRequest) -> Result<MetadataResponse, ClientError> {
        let connection = self.cluster.connect_any().await?;
        Ok(connection.request(request, self.cluster.config().request_timeout).await?)
    }
}
