//! The answer that refuses a whole request with one error, in the shape its API has for that.
//!
//! For what only the active controller can do: a controller that is not active refuses so, and a broker that gets no
//! answer from any. APIs that have no room for an error, or are answered by nobody else, have no such answer.

use std::collections::BTreeSet;

use super::group_refusal;
use super::{
    AddRaftVoterResponse, AllocateProducerIdsResponse, AlterClientQuotasResponse, AlterConfigsResponse,
    AlterPartitionReassignmentsResponse, AlterPartitionResponse, AlterUserScramCredentialsResponse,
    AlteredConfigs, AlteredQuota, AlteredUser, BrokerHeartbeatResponse, BrokerRegistrationResponse,
    ConfigResource, CreateAclsResponse, CreatePartitionsResponse, CreateTopicsResponse, CreatedPartitions,
    CreatedTopic, DeleteAclsResponse, DeleteTopicsResponse, DeletedAcls, DeletedTopic,
    DescribeQuorumResponse, ElectLeadersResponse, IncrementalAlterConfigsResponse,
    ListPartitionReassignmentsResponse, NewTopic, PartitionOutcome, QuotaChanges, RemoveRaftVoterResponse,
    Request, Response, TopicRef, UnregisterBrokerResponse, UpdateFeaturesResponse,
};
use crate::epoch::BrokerEpoch;
use crate::error::ErrorCode;
use crate::id::{ProducerId, TopicId, TopicPartition};

const STANDBY: &str = "this controller is not the active one";

/// What a controller that is not the active one answers.
pub(crate) fn standby_refusal(request: &Request) -> Option<Response> {
    refusal(request, ErrorCode::NotController, STANDBY)
}

/// Whether this answer says that. One to a request that asks for nothing has no room for it, and is the same from any controller.
pub(crate) fn is_of_standby(request: &Request, response: &Response) -> bool {
    let refused = standby_refusal(request);
    refused.as_ref() == Some(response) && refused != refusal(request, ErrorCode::None, STANDBY)
}

/// The answer that says `error`, and where the API has room for it `why`, of everything the request names. `None` if
/// the API has no such answer.
#[must_use]
pub fn refusal(request: &Request, error: ErrorCode, why: &str) -> Option<Response> {
    let message = || Some(why.to_owned());
    let configs = |resource: &ConfigResource| AlteredConfigs {
        resource: resource.clone(),
        error,
        error_message: message(),
    };
    let outcome = |partition: &TopicPartition| PartitionOutcome {
        partition: partition.clone(),
        error,
        error_message: message(),
    };
    Some(match request {
        Request::BrokerRegistration(_) => {
            BrokerRegistrationResponse { error, broker_epoch: BrokerEpoch::NONE }.into()
        }
        Request::BrokerHeartbeat(_) => {
            let (is_caught_up, is_fenced, should_shut_down) = (false, true, false);
            BrokerHeartbeatResponse { error, is_caught_up, is_fenced, should_shut_down }.into()
        }
        Request::AlterPartition(_) => AlterPartitionResponse { error, partitions: Vec::new() }.into(),
        Request::AllocateProducerIds(_) => {
            let producer_id_start = ProducerId::NONE;
            AllocateProducerIdsResponse { error, producer_id_start, producer_id_len: 0 }.into()
        }
        Request::CreateTopics(request) => {
            let refused = |topic: &NewTopic| not_created(topic, error, message());
            CreateTopicsResponse { topics: request.topics.iter().map(refused).collect() }.into()
        }
        Request::DeleteTopics(request) => {
            let refused = |topic: &TopicRef| DeletedTopic {
                name: topic.name.clone(),
                id: topic.id,
                error,
                error_message: message(),
            };
            DeleteTopicsResponse { topics: request.topics.iter().map(refused).collect() }.into()
        }
        Request::CreatePartitions(request) => {
            let topics = request.topics.iter().map(|more| more.topic.clone());
            let refused = |topic| CreatedPartitions { topic, error, error_message: message() };
            CreatePartitionsResponse { topics: topics.map(refused).collect() }.into()
        }
        Request::ElectLeaders(request) => {
            let partitions = request.partitions.iter().flatten().map(outcome).collect();
            ElectLeadersResponse { error, partitions }.into()
        }
        Request::AlterPartitionReassignments(request) => {
            let partitions = request.partitions.iter().map(|asked| outcome(&asked.partition)).collect();
            AlterPartitionReassignmentsResponse {
                error,
                error_message: message(),
                partitions,
                ..AlterPartitionReassignmentsResponse::default()
            }
            .into()
        }
        Request::ListPartitionReassignments(_) => {
            let partitions = Vec::new();
            ListPartitionReassignmentsResponse { error, error_message: message(), partitions }.into()
        }
        Request::AlterConfigs(request) => {
            let resources = request.resources.iter().map(|one| configs(&one.resource)).collect();
            AlterConfigsResponse { resources }.into()
        }
        Request::IncrementalAlterConfigs(request) => {
            let resources = request.resources.iter().map(|one| configs(&one.resource)).collect();
            IncrementalAlterConfigsResponse { resources }.into()
        }
        Request::AlterClientQuotas(request) => {
            let refused = |changes: &QuotaChanges| AlteredQuota {
                error,
                error_message: message(),
                subject: changes.subject.clone(),
            };
            AlterClientQuotasResponse { entries: request.entries.iter().map(refused).collect() }.into()
        }
        Request::UpdateFeatures(_) => {
            UpdateFeaturesResponse { error, error_message: message(), updated: Vec::new() }.into()
        }
        Request::AddRaftVoter(_) => AddRaftVoterResponse { error, error_message: message() }.into(),
        Request::RemoveRaftVoter(_) => RemoveRaftVoterResponse { error, error_message: message() }.into(),
        Request::UnregisterBroker(_) => UnregisterBrokerResponse { error, error_message: message() }.into(),
        Request::DescribeQuorum(_) => {
            DescribeQuorumResponse { error, partitions: Vec::new(), nodes: Vec::new() }.into()
        }
        Request::CreateAcls(request) => {
            CreateAclsResponse { results: vec![(error, message()); request.acls.len()] }.into()
        }
        Request::DeleteAcls(request) => {
            let refused = DeletedAcls { error, error_message: message(), acls: Vec::new() };
            DeleteAclsResponse { results: vec![refused; request.filters.len()] }.into()
        }
        Request::AlterUserScramCredentials(request) => {
            let deleted = request.deletions.iter().map(|(user, _)| user);
            let users: BTreeSet<&String> =
                deleted.chain(request.upsertions.iter().map(|new| &new.user)).collect();
            let refused = |user: &String| AlteredUser { user: user.clone(), error, error_message: message() };
            AlterUserScramCredentialsResponse { results: users.into_iter().map(refused).collect() }.into()
        }
        other => return group_refusal::of_group(other, error),
    })
}

fn not_created(topic: &NewTopic, error: ErrorCode, error_message: Option<String>) -> CreatedTopic {
    CreatedTopic {
        name: topic.name.clone(),
        id: TopicId::ZERO,
        error,
        error_message,
        partitions: -1,
        replication_factor: -1,
        configs: Vec::new(),
        configs_error: ErrorCode::None,
    }
}
