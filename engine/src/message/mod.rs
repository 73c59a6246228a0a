//! Requests and responses as the machines know them.
//!
//! Plain data in our own types, one struct for all versions of an API. Names and meanings are those of Kafka's message
//! definitions. At the end of each file stands which fields the versions have on the wire (see [`crate::codec`]), and in
//! [`api`] the table of all APIs. No behaviour lives here.
//!
//! To add an API: its two messages with their fields on the wire, a row in the table, the rights that it needs, and its handler.

mod acls;
mod api;
mod broker_refusal;
mod by_id;
mod cluster;
mod configs;
mod consumer_groups;
mod control;
mod data;
mod envelope;
mod features;
mod group_admin;
mod group_offsets;
mod group_refusal;
mod groups;
mod introduction;
mod leadership;
mod merge;
mod producer;
mod quorum;
mod quotas;
mod refusal;
mod sasl;
mod scram;
mod topics;
mod transactions;
mod voters;

pub use acls::{
    Acl, AclEntry, AclFilter, AclOperation, AclPermission, CreateAclsRequest, CreateAclsResponse,
    DeleteAclsRequest, DeleteAclsResponse, DeletedAcl, DeletedAcls, DescribeAclsRequest,
    DescribeAclsResponse, DescribedAcls, PatternType, ResourcePattern, ResourceType,
};
pub use api::{ApiKey, Listener, Request, Response};
pub(crate) use api::{first_flexible_version, served_by, versions};
pub use broker_refusal::any_refusal;
pub use by_id::TopicIds;
pub(crate) use by_id::first_by_id;
pub use cluster::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, DescribeClusterRequest, DescribeClusterResponse,
    DescribeLogDirsRequest, DescribeLogDirsResponse, GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse, LogDirectory, LogSize, LogsToMove, MovedLog, Operations,
    PushTelemetryRequest, PushTelemetryResponse, UnregisterBrokerRequest, UnregisterBrokerResponse,
};
pub use configs::{
    AlterConfigsRequest, AlterConfigsResponse, AlteredConfigs, ConfigChange, ConfigChanges, ConfigEntry,
    ConfigOperation, ConfigQuery, ConfigReplacement, ConfigResource, ConfigResourceType, ConfigSource,
    ConfigSynonym, ConfigType, DescribeConfigsRequest, DescribeConfigsResponse, DescribedConfigs,
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, ListConfigResourcesRequest,
    ListConfigResourcesResponse,
};
pub use consumer_groups::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, DescribedConsumerGroup, DescribedConsumerMember, NamedTopicPartitions,
    TopicIdPartitions,
};
pub use control::{
    AlterPartitionRequest, AlterPartitionResponse, AlteredPartition, ApiRange, ApiVersionsRequest,
    ApiVersionsResponse, BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
    BrokerRegistrationResponse, CreateTopicsRequest, CreateTopicsResponse, CreatedConfig, CreatedTopic,
    Feature, IsrMember, Listeners, LogEnd, MetadataBroker, MetadataPartition, MetadataRequest,
    MetadataResponse, MetadataTopic, NewTopic, PartitionAlteration, Reach, TopicRef,
};
pub use data::{
    AbortedTransaction, Acks, DivergingEpoch, EpochEndOffset, FetchPartition, FetchRequest, FetchResponse,
    FetchTopic, FetchedPartition, FetchedTopic, ForgottenTopic, ListOffsetsPartition, ListOffsetsRequest,
    ListOffsetsResponse, ListedOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetSpec,
    PartitionEpochQuery, ProducePartition, ProduceRequest, ProduceResponse, ProducedPartition, RecordError,
};
pub use envelope::{EnvelopeRequest, EnvelopeResponse};
pub use features::{
    FEATURES, FeatureUpdate, KnownFeature, UpdateFeaturesRequest, UpdateFeaturesResponse, UpdatedFeature,
};
pub use group_admin::{
    DeleteGroupsRequest, DeleteGroupsResponse, DeletedGroup, DescribeGroupsRequest, DescribeGroupsResponse,
    DescribedGroup, DescribedMember, ListGroupsRequest, ListGroupsResponse, ListedGroup,
};
pub use group_offsets::{
    FetchedOffset, FetchedOffsets, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest,
    OffsetDeleteResponse, OffsetFetchGroup, OffsetFetchRequest, OffsetFetchResponse, OffsetOutcome,
    OffsetToCommit,
};
pub use groups::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse, HeartbeatRequest, HeartbeatResponse,
    JoinGroupRequest, JoinGroupResponse, JoinedMember, LeaveGroupRequest, LeaveGroupResponse, LeavingMember,
    LeftMember, SyncGroupRequest, SyncGroupResponse,
};
pub use introduction::{Agreement, Introduction};
pub use leadership::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ElectLeadersRequest,
    ElectLeadersResponse, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    OngoingReassignment, PartitionOutcome, Reassignment,
};
pub use producer::{
    ActiveProducer, AllocateProducerIdsRequest, AllocateProducerIdsResponse, DescribeProducersRequest,
    DescribeProducersResponse, InitProducerIdRequest, InitProducerIdResponse, PartitionProducers,
};
pub use quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, AlteredQuota, DescribeClientQuotasRequest,
    DescribeClientQuotasResponse, DescribedQuota, QuotaChange, QuotaChanges, QuotaFilter, QuotaSubject,
    QuotaValue,
};
pub use refusal::refusal;
pub(crate) use refusal::{is_of_standby, standby_refusal};
pub use sasl::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
pub use scram::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlteredUser,
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, DescribedUser,
    ScramCredential, ScramCredentials, ScramMechanism, ScramUpsertion,
};
pub use topics::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatedPartitions, DeleteRecordsRequest,
    DeleteRecordsResponse, DeleteTopicsRequest, DeleteTopicsResponse, DeletedRecords, DeletedTopic,
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, DescribedPartition, DescribedTopic,
    MorePartitions, RecordsToDelete,
};
pub use voters::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse, VoterListener,
};

pub use transactions::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddedPartitions, DescribeTransactionsRequest, DescribeTransactionsResponse, DescribedTransaction,
    EndTxnRequest, EndTxnResponse, ListTransactionsRequest, ListTransactionsResponse, ListedTransaction,
    PartitionsToAdd, TransactionMarker, TransactionOutcome, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse, WrittenMarker,
};

pub use quorum::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, DescribeQuorumRequest, DescribeQuorumResponse,
    DescribedQuorum, EndQuorumEpochRequest, EndQuorumEpochResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, LeaderIdAndEpoch, QuorumReplica, SnapshotId, VoteRequest, VoteResponse,
};
