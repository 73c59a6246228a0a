//! The response that refuses everything that a request names, for the APIs that [`refusal`] does not have.

use super::{
    AddOffsetsToTxnResponse, AddPartitionsToTxnResponse, AddedPartitions, AlterReplicaLogDirsResponse,
    BeginQuorumEpochResponse, DeleteRecordsResponse, DeletedRecords, DescribeAclsResponse,
    DescribeClientQuotasResponse, DescribeClusterResponse, DescribeConfigsResponse, DescribeGroupsResponse,
    DescribeLogDirsResponse, DescribeProducersResponse, DescribeTopicPartitionsResponse,
    DescribeTransactionsResponse, DescribeUserScramCredentialsResponse, DescribedConfigs, DescribedGroup,
    DescribedTopic, DescribedTransaction, DescribedUser, EndQuorumEpochResponse, EndTxnResponse,
    EnvelopeResponse, EpochEndOffset, FetchResponse, FetchSnapshotResponse, FetchedPartition, FetchedTopic,
    InitProducerIdResponse, ListConfigResourcesResponse, ListOffsetsResponse, ListedOffset, MetadataResponse,
    MetadataTopic, MovedLog, OffsetForLeaderEpochResponse, PartitionProducers, ProduceResponse,
    ProducedPartition, Request, Response, TransactionOutcome, VoteResponse, WriteTxnMarkersResponse,
    WrittenMarker, refusal,
};
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{ProducerId, TopicPartition};
use crate::offset::Offset;
use crate::time::Timestamp;

fn each<A, B>(asked: &[A], refused: impl FnMut(&A) -> B) -> Vec<B> {
    asked.iter().map(refused).collect()
}

/// The response that says `error`, and where the API has room for it `why`. `None` if the request has no response, or its API
/// cannot be refused.
#[must_use]
pub fn any_refusal(request: &Request, error: ErrorCode, why: &str) -> Option<Response> {
    of_records(request, error, why)
        .or_else(|| of_transactions(request, error))
        .or_else(|| of_descriptions(request, error, why))
        .or_else(|| of_nodes(request, error))
        .or_else(|| refusal(request, error, why))
}

fn of_records(request: &Request, error: ErrorCode, why: &str) -> Option<Response> {
    let (leader_epoch, none) = (LeaderEpoch::NONE, Offset::NONE);
    Some(match request {
        Request::Produce(request) if request.acks != 0 => {
            ProduceResponse::new(each(&request.partitions, |part| ProducedPartition {
                error,
                ..ProducedPartition::new(part.partition.clone())
            }))
            .into()
        }
        Request::Fetch(request) => FetchResponse::new(each(&request.topics, |topic| FetchedTopic {
            name: topic.name.clone(),
            id: topic.id,
            partitions: each(&topic.partitions, |part| FetchedPartition {
                error,
                ..FetchedPartition::new(part.partition)
            }),
        }))
        .into(),
        Request::ListOffsets(request) => ListOffsetsResponse {
            partitions: each(&request.partitions, |part| ListedOffset {
                partition: part.partition.clone(),
                error,
                timestamp: Timestamp::NONE,
                offset: none,
                leader_epoch,
            }),
        }
        .into(),
        Request::OffsetForLeaderEpoch(request) => OffsetForLeaderEpochResponse {
            partitions: each(&request.partitions, |part| EpochEndOffset {
                partition: part.partition.clone(),
                error,
                leader_epoch,
                end_offset: none,
            }),
        }
        .into(),
        Request::DeleteRecords(request) => DeleteRecordsResponse {
            partitions: each(&request.partitions, |part| DeletedRecords {
                partition: part.partition.clone(),
                error,
                low_watermark: none,
            }),
        }
        .into(),
        Request::DescribeProducers(request) => DescribeProducersResponse {
            partitions: each(&request.partitions, |partition| PartitionProducers {
                partition: partition.clone(),
                error,
                error_message: Some(why.to_owned()),
                producers: Vec::new(),
            }),
        }
        .into(),
        Request::AlterReplicaLogDirs(request) => {
            let partitions = request.directories.iter().flat_map(|directory| &directory.partitions);
            let logs = partitions.map(|partition| MovedLog { partition: partition.clone(), error });
            AlterReplicaLogDirsResponse { logs: logs.collect() }.into()
        }
        _ => return None,
    })
}

fn of_transactions(request: &Request, error: ErrorCode) -> Option<Response> {
    let (producer_id, producer_epoch) = (ProducerId::NONE, -1);
    let outcome = |partition: &TopicPartition| TransactionOutcome { partition: partition.clone(), error };
    Some(match request {
        Request::InitProducerId(_) => InitProducerIdResponse { error, producer_id, producer_epoch }.into(),
        Request::EndTxn(_) => EndTxnResponse::new(error).into(),
        Request::AddOffsetsToTxn(_) => AddOffsetsToTxnResponse { error }.into(),
        Request::AddPartitionsToTxn(request) => AddPartitionsToTxnResponse {
            error: ErrorCode::None,
            transactions: each(&request.transactions, |add| AddedPartitions {
                transactional_id: add.transactional_id.clone(),
                partitions: each(&add.partitions, outcome),
            }),
        }
        .into(),
        Request::WriteTxnMarkers(request) => WriteTxnMarkersResponse {
            markers: each(&request.markers, |marker| WrittenMarker {
                producer_id: marker.producer_id,
                partitions: each(&marker.partitions, outcome),
            }),
        }
        .into(),
        Request::DescribeTransactions(request) => DescribeTransactionsResponse {
            transactions: each(&request.transactional_ids, |id| DescribedTransaction {
                error,
                transactional_id: id.clone(),
                producer_id: ProducerId(0),
                started: Timestamp(0),
                ..DescribedTransaction::default()
            }),
        }
        .into(),
        _ => return None,
    })
}

fn of_descriptions(request: &Request, error: ErrorCode, why: &str) -> Option<Response> {
    let message = || Some(why.to_owned());
    Some(match request {
        Request::Metadata(request) => MetadataResponse {
            topics: each(request.topics.as_deref().unwrap_or_default(), |topic| MetadataTopic {
                error,
                name: topic.name.clone(),
                id: topic.id,
                ..MetadataTopic::default()
            }),
            ..MetadataResponse::default()
        }
        .into(),
        Request::DescribeTopicPartitions(request) => DescribeTopicPartitionsResponse {
            topics: each(&request.topics, |name| DescribedTopic {
                error,
                name: Some(name.clone()),
                ..DescribedTopic::default()
            }),
            next_cursor: None,
        }
        .into(),
        Request::DescribeGroups(request) => DescribeGroupsResponse {
            groups: each(&request.groups, |id| DescribedGroup {
                error,
                group_id: id.clone(),
                ..DescribedGroup::default()
            }),
        }
        .into(),
        Request::DescribeConfigs(request) => DescribeConfigsResponse {
            resources: each(&request.resources, |query| DescribedConfigs {
                resource: query.resource.clone(),
                error,
                error_message: message(),
                configs: Vec::new(),
            }),
        }
        .into(),
        Request::DescribeUserScramCredentials(request) => DescribeUserScramCredentialsResponse {
            error,
            error_message: message(),
            results: each(request.users.as_deref().unwrap_or_default(), |_| DescribedUser {
                error,
                error_message: message(),
                ..DescribedUser::default()
            }),
        }
        .into(),
        Request::DescribeAcls(_) => {
            DescribeAclsResponse { error, error_message: message(), resources: Vec::new() }.into()
        }
        Request::DescribeClientQuotas(_) => {
            DescribeClientQuotasResponse { error, error_message: message(), entries: None }.into()
        }
        Request::DescribeLogDirs(_) => DescribeLogDirsResponse { error, directories: Vec::new() }.into(),
        Request::ListConfigResources(_) => {
            ListConfigResourcesResponse { error, resources: Vec::new() }.into()
        }
        Request::DescribeCluster(_) => DescribeClusterResponse {
            error,
            error_message: message(),
            endpoint_type: super::DescribeClusterRequest::BROKERS,
            ..DescribeClusterResponse::default()
        }
        .into(),
        _ => return None,
    })
}

fn of_nodes(request: &Request, error: ErrorCode) -> Option<Response> {
    Some(match request {
        Request::Vote(_) => VoteResponse { error, ..VoteResponse::default() }.into(),
        Request::BeginQuorumEpoch(_) => {
            BeginQuorumEpochResponse { error, ..BeginQuorumEpochResponse::default() }.into()
        }
        Request::EndQuorumEpoch(_) => {
            EndQuorumEpochResponse { error, ..EndQuorumEpochResponse::default() }.into()
        }
        Request::FetchSnapshot(_) => {
            FetchSnapshotResponse { error, ..FetchSnapshotResponse::default() }.into()
        }
        Request::Envelope(_) => EnvelopeResponse { response: None, error }.into(),
        _ => return None,
    })
}
