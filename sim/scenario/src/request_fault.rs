//! Faults by request: which requests they affect, what happens to those, and which errors each API can get.

use std::fmt;

use tribunal_engine::error::ErrorCode::{
    self, ConcurrentTransactions, CoordinatorLoadInProgress, CoordinatorNotAvailable, KafkaStorageError,
    NotCoordinator, NotEnoughReplicas, NotLeaderOrFollower, OffsetNotAvailable, TopicAuthorizationFailed,
    UnknownTopicOrPartition,
};
use tribunal_engine::id::TopicName;
use tribunal_engine::message::ApiKey;

use super::distribution::Distribution;
use super::plan::{Client, Plan};
use super::target::TargetExpr;

/// What a fault does to the requests of clients. The brokers that do it are the fault's targets.
#[derive(Clone, PartialEq, Debug)]
pub struct RequestFault {
    /// What happens to a request.
    pub kind: RequestFaultKind,
    /// The APIs.
    pub apis: Vec<ApiKey>,
    /// The clients; empty for all of the scenario's.
    pub clients: TargetExpr,
    /// Only requests about this topic.
    pub topic: Option<TopicName>,
    /// The share of those requests, from above 0 to 1.
    pub share: f64,
    /// The fault ends after so many requests.
    pub requests: Option<u32>,
}

/// What happens to a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestFaultKind {
    /// It has no effect, and gets this error or else the first one of its API.
    Refuse(Option<ErrorCode>),
    /// It is handled so much later.
    Delay(Distribution),
    /// It is handled, and gets no response.
    DropResponse,
}

/// Who sends the requests of an API.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Sender {
    Writer,
    Reader,
    Member,
    Anybody,
}

/// An API whose requests a fault can affect.
#[derive(Debug)]
pub struct Api {
    /// Its key.
    pub key: ApiKey,
    sender: Sender,
    /// Whether its requests name the topics of their sender.
    pub has_topics: bool,
    /// The errors with which Kafka can refuse it in any state of the client, without any effect.
    pub errors: &'static [ErrorCode],
}

const OF_COORDINATORS: &[ErrorCode] = &[CoordinatorNotAvailable, NotCoordinator, CoordinatorLoadInProgress];
const OF_TRANSACTIONS: &[ErrorCode] =
    &[CoordinatorNotAvailable, NotCoordinator, CoordinatorLoadInProgress, ConcurrentTransactions];

const fn api(key: ApiKey, sender: Sender, has_topics: bool, errors: &'static [ErrorCode]) -> Api {
    Api { key, sender, has_topics, errors }
}

/// Every such API.
pub const APIS: &[Api] = &[
    api(
        ApiKey::Produce,
        Sender::Writer,
        true,
        &[
            NotLeaderOrFollower,
            NotEnoughReplicas,
            KafkaStorageError,
            UnknownTopicOrPartition,
            TopicAuthorizationFailed,
        ],
    ),
    api(
        ApiKey::Fetch,
        Sender::Reader,
        true,
        &[NotLeaderOrFollower, KafkaStorageError, UnknownTopicOrPartition],
    ),
    api(
        ApiKey::ListOffsets,
        Sender::Reader,
        true,
        &[NotLeaderOrFollower, KafkaStorageError, UnknownTopicOrPartition, OffsetNotAvailable],
    ),
    api(ApiKey::Metadata, Sender::Anybody, true, &[]),
    api(ApiKey::FindCoordinator, Sender::Anybody, false, &[CoordinatorNotAvailable]),
    api(ApiKey::JoinGroup, Sender::Member, false, OF_COORDINATORS),
    api(ApiKey::SyncGroup, Sender::Member, false, &[CoordinatorNotAvailable, NotCoordinator]),
    api(ApiKey::Heartbeat, Sender::Member, false, &[CoordinatorNotAvailable, NotCoordinator]),
    api(ApiKey::LeaveGroup, Sender::Member, false, OF_COORDINATORS),
    api(ApiKey::ConsumerGroupHeartbeat, Sender::Member, false, OF_COORDINATORS),
    api(ApiKey::OffsetCommit, Sender::Member, true, OF_COORDINATORS),
    api(ApiKey::OffsetFetch, Sender::Member, true, OF_COORDINATORS),
    api(ApiKey::InitProducerId, Sender::Writer, false, &[CoordinatorLoadInProgress]),
    api(ApiKey::AddPartitionsToTxn, Sender::Writer, true, OF_TRANSACTIONS),
    api(ApiKey::AddOffsetsToTxn, Sender::Writer, false, OF_TRANSACTIONS),
    api(ApiKey::TxnOffsetCommit, Sender::Member, true, OF_COORDINATORS),
    api(ApiKey::EndTxn, Sender::Writer, false, OF_TRANSACTIONS),
];

impl Api {
    /// The row of a key.
    #[must_use]
    pub fn of(key: ApiKey) -> Option<&'static Api> {
        APIS.iter().find(|api| api.key == key)
    }

    /// Its name in Kafka's protocol guide: `OffsetCommit`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{:?}", self.key)
    }
}

impl RequestFault {
    /// The hosts of the clients that send requests of an API, about the fault's topic if it has one.
    pub fn senders(&self, plan: &Plan, key: ApiKey) -> Vec<String> {
        let Some(Api { sender, .. }) = Api::of(key) else { return Vec::new() };
        let is_about = |topic: &TopicName| self.topic.as_ref().is_none_or(|wanted| wanted == topic);
        let clients = || plan.clients().filter(|client| !matches!(client, Client::Mirror(_)));
        let writes = |table: &str| {
            let topics = || plan.topics.iter().map(|topic| &topic.name).filter(|topic| is_about(topic));
            clients().any(|client| client.name() == table && topics().any(|topic| client.writes(topic)))
        };
        let sends = |client: &Client<'_>| {
            let reads = client.inputs().into_iter().any(is_about);
            let restores = matches!(client, Client::Stream(stream) if stream.changelogs.iter().any(is_about));
            match sender {
                Sender::Writer => writes(client.name()),
                Sender::Member => reads && client.has_members(),
                Sender::Reader => reads || restores,
                Sender::Anybody => reads || writes(client.name()),
            }
        };
        clients().filter(sends).flat_map(Client::kafka_hosts).collect()
    }
}

impl fmt::Display for RequestFault {
    /// What follows the name of the action: `Produce (NOT_ENOUGH_REPLICAS) for topic orders`.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let apis: Vec<String> = self.apis.iter().map(|key| format!("{key:?}")).collect();
        formatter.write_str(&apis.join(", "))?;
        match self.kind {
            RequestFaultKind::Refuse(Some(error)) => write!(formatter, " ({})", error.name())?,
            RequestFaultKind::Delay(by) => write!(formatter, " ({by})")?,
            RequestFaultKind::Refuse(None) | RequestFaultKind::DropResponse => {}
        }
        if !self.clients.0.is_empty() {
            write!(formatter, " from {}", self.clients)?;
        }
        self.topic.as_ref().map_or(Ok(()), |topic| write!(formatter, " for topic {topic}"))
    }
}
