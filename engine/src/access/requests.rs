//! The rights that each API needs. The match in `whole` has no default, so a new API does not compile without a decision.

use super::{Guard, Rights};
use crate::error::ErrorCode;
use crate::id::{TopicId, TopicName, TopicPartition};
use crate::message::AclOperation::{
    Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs, IdempotentWrite, Read,
    Write,
};
use crate::message::ResourceType::{Cluster, Group, Topic, TransactionalId};
use crate::message::{
    AclOperation, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddedPartitions, ConfigResource,
    ConfigResourceType, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, FetchResponse,
    FindCoordinatorRequest, Listener, OffsetDeleteResponse, OffsetFetchGroup, OffsetFetchRequest,
    OffsetOutcome, Request, ResourcePattern, ResourceType, Response, TopicRef, TransactionOutcome,
    any_refusal, served_by,
};
use crate::record::BatchWriter;

/// The first version of AddPartitionsToTxn that only brokers send.
const OF_BROKERS: i16 = 4;
/// The first version of OffsetFetch that has an error for the whole group.
const WITH_GROUP_ERROR: i16 = 2;

/// What becomes of a request. `None` stands for a request that has no response.
pub(super) enum Decision {
    Allowed,
    /// These entries were taken out of it.
    Partly(Option<Response>),
    /// This is its whole response.
    Refused(Option<Response>),
}

type Need = Result<(), ErrorCode>;

struct Check<'a> {
    guard: Guard<'a>,
    rights: &'a Rights<'a>,
    version: i16,
}

pub(super) fn decide(guard: Guard<'_>, rights: &Rights<'_>, version: i16, request: &mut Request) -> Decision {
    let check = Check { guard, rights, version };
    // What is not served closes its connection. What a broker forwards is the controller's decision.
    if !served_by(request.key()).contains(&guard.listener) {
        return Decision::Allowed;
    }
    if guard.listener == Listener::Broker && request.key().is_forwarded() {
        return check.loggers(request);
    }
    match check.whole(request) {
        Ok(()) => check.entries(request),
        Err(error) => Decision::Refused(check.refuse_whole(request, error)),
    }
}

fn refuse(request: &Request, error: ErrorCode) -> Option<Response> {
    any_refusal(request, error, "Authorization failed.")
}

/// Takes the entries that fail a check out of a list of the request, and refuses each with its error.
macro_rules! each {
    ($request:ident . $list:ident, $check:expr) => {{
        let mut denied = Vec::new();
        $request
            .$list
            .retain(|entry| $check(entry).map_err(|error| denied.push((entry.clone(), error))).is_ok());
        if denied.is_empty() {
            Decision::Allowed
        } else {
            let allowed = std::mem::take(&mut $request.$list);
            let refused = joined(denied.chunk_by(|one, next| one.1 == next.1).map(|alike| {
                let mut part = $request.clone();
                part.$list.extend(alike.iter().map(|(entry, _)| entry.clone()));
                refuse(&part.into(), alike[0].1)
            }));
            $request.$list = allowed;
            if $request.$list.is_empty() { Decision::Refused(refused) } else { Decision::Partly(refused) }
        }
    }};
}

fn joined(responses: impl Iterator<Item = Option<Response>>) -> Option<Response> {
    responses.flatten().reduce(|mut all, next| {
        all.merge(&next);
        all
    })
}

impl Check<'_> {
    fn need(&self, operation: AclOperation, kind: ResourceType, name: &str) -> Need {
        self.rights.need(operation, kind, name).then_some(()).ok_or(match kind {
            Topic => ErrorCode::TopicAuthorizationFailed,
            Group => ErrorCode::GroupAuthorizationFailed,
            TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            _ => ErrorCode::ClusterAuthorizationFailed,
        })
    }

    fn cluster(&self, operation: AclOperation) -> Need {
        self.need(operation, Cluster, ResourcePattern::CLUSTER)
    }

    fn topic(&self, operation: AclOperation, partition: &TopicPartition) -> Need {
        // An id that no topic has gets its own error, and there is nothing to protect.
        match partition.topic.stands_for() {
            Some(_) => Ok(()),
            None => self.need(operation, Topic, partition.topic.as_str()),
        }
    }

    /// A right on the cluster stands for that on every topic.
    fn cluster_or_topic(&self, on_cluster: AclOperation, on_topic: AclOperation, name: &str) -> Need {
        if self.rights.has_on_cluster(on_cluster) { Ok(()) } else { self.need(on_topic, Topic, name) }
    }

    fn configs(&self, operation: AclOperation, resource: &ConfigResource) -> Need {
        match resource.kind {
            ConfigResourceType::Topic => self.need(operation, Topic, &resource.name),
            ConfigResourceType::Group => self.need(operation, Group, &resource.name),
            _ => self.cluster(operation),
        }
    }

    /// The right without which nothing of a request is done.
    fn whole(&self, request: &Request) -> Need {
        let is_controller = self.guard.listener == Listener::Controller;
        let transaction = |id: &str| self.need(Write, TransactionalId, id);
        let group = |id: &str| self.need(Read, Group, id);
        match request {
            Request::Produce(request) => {
                let mut writers = request.partitions.iter().filter_map(|part| BatchWriter::of(part.records.as_ref()?));
                match &request.transactional_id {
                    _ if !writers.any(|writer| writer.is_transactional) => Ok(()),
                    Some(id) => transaction(id),
                    None => Err(ErrorCode::TransactionalIdAuthorizationFailed),
                }
            }
            Request::Fetch(request) if is_controller || request.replica.0 >= 0 => self.cluster(ClusterAction),
            Request::OffsetCommit(request) => group(&request.group_id),
            Request::JoinGroup(request) => group(&request.group_id),
            Request::Heartbeat(request) => group(&request.group_id),
            Request::LeaveGroup(request) => group(&request.group_id),
            Request::SyncGroup(request) => group(&request.group_id),
            Request::OffsetDelete(request) => self.need(Delete, Group, &request.group_id),
            Request::ConsumerGroupHeartbeat(request) => {
                group(&request.group_id)?;
                request.subscribed_topic_names.iter().flatten().try_for_each(|name| self.need(Describe, Topic, name.as_str()))
            }
            Request::InitProducerId(request) => match &request.transactional_id {
                Some(id) => transaction(id),
                None if self.rights.writes_some_topic() => Ok(()),
                None => self.cluster(IdempotentWrite),
            },
            Request::AddPartitionsToTxn(_) if self.version >= OF_BROKERS => self.cluster(ClusterAction),
            Request::AddPartitionsToTxn(request) => {
                request.transactions.iter().try_for_each(|add| transaction(&add.transactional_id))
            }
            Request::AddOffsetsToTxn(request) => transaction(&request.transactional_id).and_then(|()| group(&request.group_id)),
            Request::TxnOffsetCommit(request) => transaction(&request.transactional_id).and_then(|()| group(&request.group_id)),
            Request::EndTxn(request) => transaction(&request.transactional_id),
            Request::WriteTxnMarkers(_) if self.rights.has_on_cluster(Alter) => Ok(()),
            Request::WriteTxnMarkers(_)
            | Request::Vote(_)
            | Request::BeginQuorumEpoch(_)
            | Request::EndQuorumEpoch(_)
            | Request::FetchSnapshot(_)
            | Request::AlterPartition(_)
            | Request::BrokerRegistration(_)
            | Request::BrokerHeartbeat(_)
            | Request::AllocateProducerIds(_)
            | Request::Envelope(_) => self.cluster(ClusterAction),
            Request::DescribeCluster(_) if is_controller => self.cluster(Alter),
            Request::ElectLeaders(_)
            | Request::AlterPartitionReassignments(_)
            | Request::AlterReplicaLogDirs(_)
            | Request::UpdateFeatures(_)
            | Request::UnregisterBroker(_)
            | Request::AddRaftVoter(_)
            | Request::RemoveRaftVoter(_)
            | Request::CreateAcls(_)
            | Request::DeleteAcls(_)
            | Request::AlterUserScramCredentials(_) => self.cluster(Alter),
            Request::DescribeQuorum(_)
            | Request::ListPartitionReassignments(_)
            | Request::DescribeLogDirs(_)
            | Request::DescribeAcls(_)
            | Request::DescribeUserScramCredentials(_) => self.cluster(Describe),
            Request::DescribeClientQuotas(_) | Request::ListConfigResources(_) => self.cluster(DescribeConfigs),
            Request::AlterClientQuotas(_) => self.cluster(AlterConfigs),
            // These are decided for each entry.
            Request::ListOffsets(_)
            | Request::Metadata(_)
            | Request::OffsetFetch(_)
            | Request::FindCoordinator(_)
            | Request::DescribeGroups(_)
            | Request::ConsumerGroupDescribe(_)
            | Request::DeleteGroups(_)
            | Request::CreateTopics(_)
            | Request::DeleteTopics(_)
            | Request::CreatePartitions(_)
            | Request::DeleteRecords(_)
            | Request::OffsetForLeaderEpoch(_)
            | Request::DescribeConfigs(_)
            | Request::AlterConfigs(_)
            | Request::IncrementalAlterConfigs(_)
            | Request::DescribeProducers(_)
            | Request::DescribeTransactions(_)
            | Request::DescribeTopicPartitions(_)
            // A consumer's fetch is decided for each partition of its session, and lists when they are made.
            | Request::Fetch(_)
            | Request::ListGroups(_)
            | Request::ListTransactions(_)
            // These need no right.
            | Request::ApiVersions(_)
            | Request::SaslHandshake(_)
            | Request::SaslAuthenticate(_)
            | Request::DescribeCluster(_)
            | Request::GetTelemetrySubscriptions(_)
            | Request::PushTelemetry(_) => Ok(()),
        }
    }

    fn refuse_whole(&self, request: &Request, error: ErrorCode) -> Option<Response> {
        match request {
            Request::Fetch(_) if self.guard.listener == Listener::Broker => {
                refuse(request, ErrorCode::TopicAuthorizationFailed)
            }
            Request::Fetch(_) => Some(FetchResponse { error, ..FetchResponse::new(Vec::new()) }.into()),
            Request::AddPartitionsToTxn(_) if self.version >= OF_BROKERS => {
                Some(AddPartitionsToTxnResponse { error, transactions: Vec::new() }.into())
            }
            Request::JoinGroup(_) => refuse(&Request::of(request.key()), error),
            _ => refuse(request, error),
        }
    }

    /// The rights for what a request lists.
    fn entries(&self, request: &mut Request) -> Decision {
        use crate::message as m;
        let group = |operation| move |id: &String| self.need(operation, Group, id);
        match request {
            Request::Produce(request) => {
                each!(request.partitions, |part: &m::ProducePartition| self.topic(Write, &part.partition))
            }
            Request::ListOffsets(request) => {
                each!(request.partitions, |part: &m::ListOffsetsPartition| self
                    .topic(Describe, &part.partition))
            }
            Request::OffsetForLeaderEpoch(request) => {
                each!(request.partitions, |part: &m::PartitionEpochQuery| {
                    self.cluster_or_topic(ClusterAction, Describe, part.partition.topic.as_str())
                })
            }
            Request::DeleteRecords(request) => {
                each!(request.partitions, |part: &m::RecordsToDelete| self.topic(Delete, &part.partition))
            }
            Request::DescribeProducers(request) => {
                each!(request.partitions, |partition| self.topic(Read, partition))
            }
            Request::OffsetCommit(request) => {
                each!(request.partitions, |part: &m::OffsetToCommit| self.topic(Read, &part.partition))
            }
            Request::TxnOffsetCommit(request) => {
                each!(request.partitions, |part: &m::OffsetToCommit| self.topic(Read, &part.partition))
            }
            Request::DescribeGroups(request) => each!(request.groups, group(Describe)),
            Request::ConsumerGroupDescribe(request) => each!(request.groups, group(Describe)),
            Request::DeleteGroups(request) => each!(request.groups, group(Delete)),
            Request::FindCoordinator(request) => {
                let key_type = request.key_type;
                each!(request.keys, |key: &String| match key_type {
                    FindCoordinatorRequest::GROUP => self.need(Describe, Group, key),
                    FindCoordinatorRequest::TRANSACTION => self.need(Describe, TransactionalId, key),
                    _ => self.cluster(ClusterAction),
                })
            }
            Request::DescribeTransactions(request) => {
                each!(request.transactional_ids, |id: &String| self.need(Describe, TransactionalId, id))
            }
            Request::CreateTopics(request) => {
                each!(request.topics, |topic: &m::NewTopic| self.cluster_or_topic(
                    Create,
                    Create,
                    &topic.name
                ))
            }
            Request::CreatePartitions(request) => {
                each!(request.topics, |more: &m::MorePartitions| self.need(Alter, Topic, more.topic.as_str()))
            }
            Request::DescribeConfigs(request) => {
                each!(request.resources, |query: &m::ConfigQuery| self
                    .configs(DescribeConfigs, &query.resource))
            }
            Request::AlterConfigs(request) => {
                each!(request.resources, |one: &m::ConfigReplacement| self
                    .configs(AlterConfigs, &one.resource))
            }
            Request::IncrementalAlterConfigs(request) => {
                each!(request.resources, |one: &m::ConfigChanges| self.configs(AlterConfigs, &one.resource))
            }
            Request::DeleteTopics(request) => {
                let mut decision = each!(request.topics, |topic| self.deletion(topic));
                if let Decision::Partly(Some(Response::DeleteTopics(refused)))
                | Decision::Refused(Some(Response::DeleteTopics(refused))) = &mut decision
                {
                    for topic in refused.topics.iter_mut().filter(|topic| topic.name.is_none()) {
                        topic.name = self
                            .name_of(topic.id)
                            .filter(|name| self.rights.sees_topic(name.as_str()))
                            .cloned();
                    }
                }
                decision
            }
            Request::Metadata(request) => self.metadata(request),
            Request::DescribeTopicPartitions(request) => self.topic_partitions(request),
            Request::OffsetFetch(request) => self.offset_fetch(request),
            Request::OffsetDelete(request) => {
                let denied =
                    request.partitions.extract_if(.., |partition| self.topic(Read, partition).is_err());
                let error = ErrorCode::TopicAuthorizationFailed;
                let partitions = denied.map(|partition| OffsetOutcome { partition, error }).collect();
                Decision::Partly(Some(OffsetDeleteResponse { error: ErrorCode::None, partitions }.into()))
            }
            Request::AddPartitionsToTxn(request) if self.version < OF_BROKERS => self.additions(request),
            _ => Decision::Allowed,
        }
    }

    /// A broker answers for its own loggers.
    fn loggers(&self, request: &mut Request) -> Decision {
        let Request::IncrementalAlterConfigs(request) = request else { return Decision::Allowed };
        each!(request.resources, |one: &crate::message::ConfigChanges| match one.resource.kind {
            ConfigResourceType::BrokerLogger => self.cluster(AlterConfigs),
            _ => Ok(()),
        })
    }

    fn name_of(&self, id: TopicId) -> Option<&TopicName> {
        self.guard.image.topic_by_id(id).map(|topic| &topic.name)
    }

    /// Whoever may describe a topic may also learn that it does not exist.
    fn deletion(&self, topic: &TopicRef) -> Need {
        [topic.name.as_ref(), self.name_of(topic.id)].into_iter().flatten().try_for_each(|name| {
            if !self.guard.image.topics().contains_key(name) && self.rights.sees_topic(name.as_str()) {
                return Ok(());
            }
            self.cluster_or_topic(Delete, Delete, name.as_str())
        })
    }

    /// The response has the brokers even if no topic is left, so the rest is always handled.
    fn metadata(&self, request: &mut crate::message::MetadataRequest) -> Decision {
        let creates = request.allow_auto_topic_creation && self.guard.config.auto_create_topics_enable;
        let Some(topics) = &mut request.topics else { return Decision::Allowed };
        let check = |topic: &TopicRef| {
            let name = if topic.id == TopicId::ZERO { topic.name.as_ref() } else { self.name_of(topic.id) };
            let Some(name) = name else { return Ok(()) };
            self.need(Describe, Topic, name.as_str())?;
            let is_new = creates && !self.guard.image.topics().contains_key(name);
            if is_new { self.cluster_or_topic(Create, Create, name.as_str()) } else { Ok(()) }
        };
        let denied = topics.extract_if(.., |topic| check(topic).is_err());
        let denied =
            denied.map(|TopicRef { name, id }| TopicRef { name: name.filter(|_| id == TopicId::ZERO), id });
        let denied = crate::message::MetadataRequest { topics: Some(denied.collect()), ..Default::default() };
        Decision::Partly(refuse(&denied.into(), ErrorCode::TopicAuthorizationFailed))
    }

    /// A request for all topics becomes one for those that the client may see, so that no cursor names another.
    fn topic_partitions(&self, request: &mut DescribeTopicPartitionsRequest) -> Decision {
        let decision = if request.topics.is_empty() {
            let names = self.guard.image.topics().keys();
            request.topics.extend(names.filter(|name| self.rights.sees_topic(name.as_str())).cloned());
            Decision::Allowed
        } else if request.cursor.as_ref().is_some_and(|cursor| !request.topics.contains(&cursor.topic)) {
            // The handler refuses it.
            return Decision::Allowed;
        } else {
            each!(request.topics, |name: &TopicName| self.need(Describe, Topic, name.as_str()))
        };
        if let Some(cursor) = request.cursor.take_if(|cursor| !request.topics.contains(&cursor.topic)) {
            request.topics.retain(|name| *name > cursor.topic);
        }
        match decision {
            // An empty list would stand for all topics.
            Decision::Allowed if request.topics.is_empty() => {
                Decision::Refused(Some(DescribeTopicPartitionsResponse::default().into()))
            }
            Decision::Partly(refused) if request.topics.is_empty() => Decision::Refused(refused),
            decision => decision,
        }
    }

    fn offset_fetch(&self, request: &mut OffsetFetchRequest) -> Decision {
        let mut of_groups =
            each!(request.groups, |group: &OffsetFetchGroup| self.need(Describe, Group, &group.group_id));
        if let Decision::Partly(Some(Response::OffsetFetch(refused)))
        | Decision::Refused(Some(Response::OffsetFetch(refused))) = &mut of_groups
            && self.version >= WITH_GROUP_ERROR
        {
            refused.groups.iter_mut().for_each(|group| group.partitions.clear());
        }
        let of_groups = match of_groups {
            Decision::Refused(_) => return of_groups,
            Decision::Partly(refused) => refused,
            Decision::Allowed => None,
        };
        let of_topics = request.groups.iter_mut().map(|group| {
            let denied = group
                .partitions
                .as_mut()?
                .extract_if(.., |partition| self.topic(Describe, partition).is_err());
            let partitions = Some(Some(denied.collect::<Vec<_>>()).filter(|denied| !denied.is_empty())?);
            let group_id = group.group_id.clone();
            let groups = vec![OffsetFetchGroup { group_id, partitions, ..OffsetFetchGroup::default() }];
            refuse(
                &OffsetFetchRequest { groups, require_stable: false }.into(),
                ErrorCode::TopicAuthorizationFailed,
            )
        });
        joined(of_topics.chain([of_groups]))
            .map_or(Decision::Allowed, |refused| Decision::Partly(Some(refused)))
    }

    /// If one partition is denied, none is added.
    fn additions(&self, request: &AddPartitionsToTxnRequest) -> Decision {
        let mut partitions = request.transactions.iter().flat_map(|add| &add.partitions);
        if partitions.all(|partition| self.topic(Write, partition).is_ok()) {
            return Decision::Allowed;
        }
        let outcome = |partition: &TopicPartition| {
            let error =
                self.topic(Write, partition).err().unwrap_or(match self.guard.image.partition(partition) {
                    Some(_) => ErrorCode::OperationNotAttempted,
                    None => ErrorCode::UnknownTopicOrPartition,
                });
            TransactionOutcome { partition: partition.clone(), error }
        };
        let transactions = request.transactions.iter().map(|add| AddedPartitions {
            transactional_id: add.transactional_id.clone(),
            partitions: add.partitions.iter().map(outcome).collect(),
        });
        Decision::Refused(Some(
            AddPartitionsToTxnResponse { error: ErrorCode::None, transactions: transactions.collect() }
                .into(),
        ))
    }
}
