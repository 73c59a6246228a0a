//! Metadata: what clients are told about topics, leaders and brokers.

use std::collections::BTreeSet;

use super::Broker;
use crate::error::ErrorCode;
use crate::id::{NodeId, PartitionIndex, TopicId, TopicName};
use crate::message::{
    MetadataBroker, MetadataPartition, MetadataRequest, MetadataResponse, MetadataTopic, Operations, TopicRef,
};
use crate::metadata::{BrokerImage, PartitionImage, TopicImage};

impl Broker {
    pub(super) fn metadata_response(&self, request: &MetadataRequest) -> MetadataResponse {
        let topics = match &request.topics {
            None => self.image.topics().values().map(|topic| self.describe(topic, request)).collect(),
            Some(asked) => asked.iter().map(|topic| self.describe_or_refuse(topic, request)).collect(),
        };
        let operations = Operations::OF_CLUSTER.if_asked(request.include_cluster_authorized_operations);
        MetadataResponse {
            brokers: self.active_brokers(),
            cluster_id: Some(self.settings.cluster_id.clone()),
            controller: self.admin_broker(),
            topics,
            authorized_operations: operations,
            ..MetadataResponse::default()
        }
    }

    pub(super) fn active_brokers(&self) -> Vec<MetadataBroker> {
        self.brokers(false)
    }

    pub(super) fn fenced_brokers(&self) -> Vec<MetadataBroker> {
        self.brokers(true)
    }

    fn brokers(&self, fenced: bool) -> Vec<MetadataBroker> {
        let brokers = self.image.brokers().iter().filter(|(_, broker)| broker.fenced == fenced);
        brokers.map(|(id, broker)| listed(*id, broker)).collect()
    }

    /// Where these brokers listen, each once.
    pub(super) fn endpoints_of(&self, leaders: impl Iterator<Item = NodeId>) -> Vec<MetadataBroker> {
        let mut leaders = leaders.peekable();
        // Every answer to a producer or a reader asks, and hardly any names a leader.
        if leaders.peek().is_none() {
            return Vec::new();
        }
        let leaders: BTreeSet<NodeId> = leaders.collect();
        let brokers = self.image.brokers();
        leaders.into_iter().filter_map(|id| Some(listed(id, brokers.get(&id)?))).collect()
    }

    /// Any active broker forwards admin requests; this one if it may (q10: it must be listed).
    pub(super) fn admin_broker(&self) -> NodeId {
        let me = self.settings.node;
        let first = || self.image.brokers().iter().find(|(_, broker)| !broker.fenced).map(|(id, _)| *id);
        if self.image.is_active(me) { me } else { first().unwrap_or(NodeId::NONE) }
    }

    fn describe_or_refuse(&self, asked: &TopicRef, request: &MetadataRequest) -> MetadataTopic {
        let name = asked.name.as_ref();
        let known = match name {
            Some(name) => self.image.topics().get(name),
            None => self.image.topic_by_id(asked.id),
        };
        match (known, name) {
            (Some(topic), _) => self.describe(topic, request),
            (None, Some(name)) if TopicName::check(name.as_str()).is_err() => {
                refused(asked, ErrorCode::InvalidTopicException)
            }
            (None, Some(_)) => refused(asked, ErrorCode::UnknownTopicOrPartition),
            (None, None) => refused(asked, ErrorCode::UnknownTopicId),
        }
    }

    fn describe(&self, topic: &TopicImage, request: &MetadataRequest) -> MetadataTopic {
        let partitions =
            topic.partitions.iter().map(|(index, image)| self.describe_partition(*index, image)).collect();
        MetadataTopic {
            error: ErrorCode::None,
            name: Some(topic.name.clone()),
            id: topic.id,
            partitions,
            authorized_operations: Operations::OF_TOPIC.if_asked(request.include_topic_authorized_operations),
        }
    }

    pub(super) fn describe_partition(
        &self,
        partition: PartitionIndex,
        image: &PartitionImage,
    ) -> MetadataPartition {
        let alive = |broker: &NodeId| self.image.brokers().get(broker).is_some_and(|known| !known.fenced);
        MetadataPartition {
            error: if image.leader.is_some() { ErrorCode::None } else { ErrorCode::LeaderNotAvailable },
            partition,
            leader: image.leader.unwrap_or(NodeId::NONE),
            leader_epoch: image.leader_epoch,
            replicas: image.replicas.clone(),
            isr: image.isr.clone(),
            offline: image.replicas.iter().copied().filter(|broker| !alive(broker)).collect(),
        }
    }
}

fn listed(id: NodeId, broker: &BrokerImage) -> MetadataBroker {
    MetadataBroker { id, endpoint: broker.endpoint.clone(), rack: broker.rack.clone() }
}

/// The first version whose requests may name topics by id. The two before have the field, and Kafka refuses it.
const BY_ID: i16 = 12;

/// What a request is answered that names topics by id before it may.
pub(super) fn ids_too_early(version: i16, request: &MetadataRequest) -> Option<MetadataResponse> {
    let by_id = |topic: &TopicRef| topic.name.is_none() || topic.id != TopicId::ZERO;
    if version >= BY_ID || !request.topics.iter().flatten().any(by_id) {
        return None;
    }
    let refuse = |asked: &TopicRef| refused(asked, ErrorCode::InvalidRequest);
    let topics = request.topics.iter().flatten().map(refuse).collect();
    Some(MetadataResponse { topics, ..MetadataResponse::default() })
}

/// What a request asks for, each topic once. If one of them is named by its id, ids alone count, as in Kafka: names beside
/// them, and topics that have only a name, are passed over. (Java's consumer sends an empty name beside each id.)
pub(super) fn without_repeats(mut request: MetadataRequest) -> MetadataRequest {
    let Some(topics) = &mut request.topics else { return request };
    if topics.iter().any(|topic| topic.id != TopicId::ZERO) {
        topics.retain(|topic| topic.id != TopicId::ZERO);
        topics.iter_mut().for_each(|topic| topic.name = None);
    }
    let mut asked = BTreeSet::new();
    topics.retain(|topic| asked.insert((topic.name.clone(), topic.id)));
    request
}

fn refused(asked: &TopicRef, error: ErrorCode) -> MetadataTopic {
    let name = asked.name.clone();
    MetadataTopic { error, name, id: asked.id, partitions: Vec::new(), ..MetadataTopic::default() }
}
