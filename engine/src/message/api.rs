//! The table of APIs, and all that follows from it.

use super::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddRaftVoterRequest, AddRaftVoterResponse, AllocateProducerIdsRequest, AllocateProducerIdsResponse,
    AlterClientQuotasRequest, AlterClientQuotasResponse, AlterConfigsRequest, AlterConfigsResponse,
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, AlterPartitionRequest,
    AlterPartitionResponse, AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, ApiVersionsRequest,
    ApiVersionsResponse, BeginQuorumEpochRequest, BeginQuorumEpochResponse, BrokerHeartbeatRequest,
    BrokerHeartbeatResponse, BrokerRegistrationRequest, BrokerRegistrationResponse,
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, CreateAclsRequest, CreateAclsResponse, CreatePartitionsRequest,
    CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse, DeleteAclsRequest,
    DeleteAclsResponse, DeleteGroupsRequest, DeleteGroupsResponse, DeleteRecordsRequest,
    DeleteRecordsResponse, DeleteTopicsRequest, DeleteTopicsResponse, DescribeAclsRequest,
    DescribeAclsResponse, DescribeClientQuotasRequest, DescribeClientQuotasResponse, DescribeClusterRequest,
    DescribeClusterResponse, DescribeConfigsRequest, DescribeConfigsResponse, DescribeGroupsRequest,
    DescribeGroupsResponse, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeProducersRequest,
    DescribeProducersResponse, DescribeQuorumRequest, DescribeQuorumResponse, DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse, DescribeTransactionsRequest, DescribeTransactionsResponse,
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, ElectLeadersRequest,
    ElectLeadersResponse, EndQuorumEpochRequest, EndQuorumEpochResponse, EndTxnRequest, EndTxnResponse,
    EnvelopeRequest, EnvelopeResponse, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, FindCoordinatorRequest, FindCoordinatorResponse, GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse, HeartbeatRequest, HeartbeatResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse, InitProducerIdRequest, InitProducerIdResponse, JoinGroupRequest,
    JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse, ListConfigResourcesRequest,
    ListConfigResourcesResponse, ListGroupsRequest, ListGroupsResponse, ListOffsetsRequest,
    ListOffsetsResponse, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    ListTransactionsRequest, ListTransactionsResponse, MetadataRequest, MetadataResponse,
    OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse, OffsetFetchRequest,
    OffsetFetchResponse, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, ProduceRequest,
    ProduceResponse, PushTelemetryRequest, PushTelemetryResponse, RemoveRaftVoterRequest,
    RemoveRaftVoterResponse, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse, SyncGroupRequest, SyncGroupResponse, TxnOffsetCommitRequest,
    TxnOffsetCommitResponse, UnregisterBrokerRequest, UnregisterBrokerResponse, UpdateFeaturesRequest,
    UpdateFeaturesResponse, VoteRequest, VoteResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use crate::codec::{Io, Outcome, Wire};

/// Who listens on a socket, and so which APIs it serves.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Listener {
    /// A broker, for clients and other brokers.
    Broker,
    /// A controller, for brokers and other controllers.
    Controller,
}

/// The first flexible version of an API that has none.
const NEVER: i16 = i16::MAX;

macro_rules! apis {
    ($(
        $key:ident = $code:literal, $versions:expr, $flexible:expr, [$($listener:ident),*],
        $request:ident => $response:ident;
    )*) => {
        /// The APIs this engine speaks, with Kafka's keys.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        #[repr(i16)]
        #[expect(missing_docs, reason = "the names are Kafka's")]
        pub enum ApiKey { $($key = $code,)* }

        impl ApiKey {
            /// Every key, ascending.
            pub const ALL: [ApiKey; [$($code),*].len()] = [$(ApiKey::$key,)*];
        }

        fn key_of(code: i16) -> Option<ApiKey> {
            match code { $($code => Some(ApiKey::$key),)* _ => None }
        }

        /// The versions of an API that are spoken.
        pub(crate) fn versions(key: ApiKey) -> std::ops::RangeInclusive<i16> {
            match key { $(ApiKey::$key => $versions,)* }
        }

        /// The first version of an API with compact lengths and tagged fields (KIP-482).
        pub(crate) fn first_flexible_version(key: ApiKey) -> i16 {
            match key { $(ApiKey::$key => $flexible,)* }
        }

        /// Who serves an API, and so advertises it.
        pub(crate) fn served_by(key: ApiKey) -> &'static [Listener] {
            match key { $(ApiKey::$key => &[$(Listener::$listener),*],)* }
        }

        /// A request, decoded.
        #[derive(Clone, PartialEq, Debug)]
        #[expect(missing_docs, reason = "one variant per API, named after its key")]
        pub enum Request { $($key($request),)* }

        /// A response, before it is encoded.
        #[derive(Clone, PartialEq, Debug)]
        #[expect(missing_docs, reason = "one variant per API, named after its key")]
        pub enum Response { $($key($response),)* }

        impl Request {
            /// The API the request belongs to.
            #[must_use]
            pub fn key(&self) -> ApiKey {
                match self { $(Request::$key(_) => ApiKey::$key,)* }
            }

            /// A request to be filled in.
            pub(crate) fn of(key: ApiKey) -> Request {
                match key { $(ApiKey::$key => Request::$key($request::default()),)* }
            }
        }

        impl Response {
            /// The API the response belongs to.
            #[must_use]
            pub fn key(&self) -> ApiKey {
                match self { $(Response::$key(_) => ApiKey::$key,)* }
            }

            /// A response to be filled in.
            pub(crate) fn of(key: ApiKey) -> Response {
                match key { $(ApiKey::$key => Response::$key($response::default()),)* }
            }
        }

        impl Wire for Request {
            fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
                match self { $(Request::$key(request) => request.exchange(io),)* }
            }
        }

        impl Wire for Response {
            fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
                match self { $(Response::$key(response) => response.exchange(io),)* }
            }
        }

        $(
            impl From<$request> for Request {
                fn from(request: $request) -> Self { Request::$key(request) }
            }
            impl From<$response> for Response {
                fn from(response: $response) -> Self { Response::$key(response) }
            }
            impl TryFrom<Response> for $response {
                type Error = ApiKey;
                /// The response of this API, or the key of the one it really is.
                fn try_from(response: Response) -> Result<Self, ApiKey> {
                    match response {
                        Response::$key(inner) => Ok(inner),
                        other => Err(other.key()),
                    }
                }
            }
        )*
    };
}

// Each row: the name and number of an API; the versions that are spoken; the first flexible one; who has a handler for it
// (a listener that advertises an API and then closes the connection is worse than one that does not have it); its
// messages. The versions are those in which every mainstream client finds one of its own; without a comment they are all
// that Kafka 4 has.
apis! {
    // 3 is the first with record batches v2.
    Produce = 0, 3..=13, 9, [Broker], ProduceRequest => ProduceResponse;
    // 4 likewise.
    Fetch = 1, 4..=18, 12, [Broker, Controller], FetchRequest => FetchResponse;
    ListOffsets = 2, 1..=11, 6, [Broker], ListOffsetsRequest => ListOffsetsResponse;
    Metadata = 3, 0..=13, 9, [Broker], MetadataRequest => MetadataResponse;
    // 2 is the lowest of Kafka 4.
    OffsetCommit = 8, 2..=10, 8, [Broker], OffsetCommitRequest => OffsetCommitResponse;
    OffsetFetch = 9, 1..=10, 6, [Broker], OffsetFetchRequest => OffsetFetchResponse;
    FindCoordinator = 10, 0..=6, 3, [Broker], FindCoordinatorRequest => FindCoordinatorResponse;
    JoinGroup = 11, 0..=9, 6, [Broker], JoinGroupRequest => JoinGroupResponse;
    Heartbeat = 12, 0..=4, 4, [Broker], HeartbeatRequest => HeartbeatResponse;
    LeaveGroup = 13, 0..=5, 4, [Broker], LeaveGroupRequest => LeaveGroupResponse;
    SyncGroup = 14, 0..=5, 4, [Broker], SyncGroupRequest => SyncGroupResponse;
    DescribeGroups = 15, 0..=6, 5, [Broker], DescribeGroupsRequest => DescribeGroupsResponse;
    ListGroups = 16, 0..=5, 3, [Broker], ListGroupsRequest => ListGroupsResponse;
    // After 0, the messages of a login come without a header.
    SaslHandshake = 17, 0..=1, NEVER, [Broker, Controller], SaslHandshakeRequest => SaslHandshakeResponse;
    ApiVersions = 18, 0..=5, 3, [Broker, Controller], ApiVersionsRequest => ApiVersionsResponse;
    // 2 is the lowest of Kafka 4.
    CreateTopics = 19, 2..=7, 5, [Broker, Controller], CreateTopicsRequest => CreateTopicsResponse;
    DeleteTopics = 20, 1..=6, 4, [Broker, Controller], DeleteTopicsRequest => DeleteTopicsResponse;
    DeleteRecords = 21, 0..=2, 2, [Broker], DeleteRecordsRequest => DeleteRecordsResponse;
    InitProducerId = 22, 0..=5, 2, [Broker], InitProducerIdRequest => InitProducerIdResponse;
    // 2 is the lowest of Kafka 4.
    OffsetForLeaderEpoch = 23, 2..=4, 4, [Broker], OffsetForLeaderEpochRequest => OffsetForLeaderEpochResponse;
    AddPartitionsToTxn = 24, 0..=5, 3, [Broker], AddPartitionsToTxnRequest => AddPartitionsToTxnResponse;
    AddOffsetsToTxn = 25, 0..=4, 3, [Broker], AddOffsetsToTxnRequest => AddOffsetsToTxnResponse;
    EndTxn = 26, 0..=5, 3, [Broker], EndTxnRequest => EndTxnResponse;
    // 1 is the lowest of Kafka 4.
    WriteTxnMarkers = 27, 1..=2, 1, [Broker], WriteTxnMarkersRequest => WriteTxnMarkersResponse;
    TxnOffsetCommit = 28, 0..=6, 3, [Broker], TxnOffsetCommitRequest => TxnOffsetCommitResponse;
    // 1 is the lowest of Kafka 4.
    DescribeAcls = 29, 1..=3, 2, [Broker, Controller], DescribeAclsRequest => DescribeAclsResponse;
    CreateAcls = 30, 1..=3, 2, [Broker, Controller], CreateAclsRequest => CreateAclsResponse;
    DeleteAcls = 31, 1..=3, 2, [Broker, Controller], DeleteAclsRequest => DeleteAclsResponse;
    DescribeConfigs = 32, 1..=4, 4, [Broker, Controller], DescribeConfigsRequest => DescribeConfigsResponse;
    AlterConfigs = 33, 0..=2, 2, [Broker, Controller], AlterConfigsRequest => AlterConfigsResponse;
    // 1 is the lowest of Kafka 4.
    AlterReplicaLogDirs = 34, 1..=2, 2, [Broker], AlterReplicaLogDirsRequest => AlterReplicaLogDirsResponse;
    DescribeLogDirs = 35, 1..=5, 2, [Broker], DescribeLogDirsRequest => DescribeLogDirsResponse;
    SaslAuthenticate = 36, 0..=2, 2, [Broker, Controller], SaslAuthenticateRequest => SaslAuthenticateResponse;
    CreatePartitions = 37, 0..=3, 2, [Broker, Controller], CreatePartitionsRequest => CreatePartitionsResponse;
    DeleteGroups = 42, 0..=3, 2, [Broker], DeleteGroupsRequest => DeleteGroupsResponse;
    ElectLeaders = 43, 0..=2, 2, [Broker, Controller], ElectLeadersRequest => ElectLeadersResponse;
    IncrementalAlterConfigs = 44, 0..=1, 1, [Broker, Controller], IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse;
    AlterPartitionReassignments = 45, 0..=1, 0, [Broker, Controller], AlterPartitionReassignmentsRequest => AlterPartitionReassignmentsResponse;
    ListPartitionReassignments = 46, 0..=0, 0, [Broker, Controller], ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse;
    OffsetDelete = 47, 0..=0, NEVER, [Broker], OffsetDeleteRequest => OffsetDeleteResponse;
    DescribeClientQuotas = 48, 0..=1, 1, [Broker], DescribeClientQuotasRequest => DescribeClientQuotasResponse;
    AlterClientQuotas = 49, 0..=1, 1, [Broker, Controller], AlterClientQuotasRequest => AlterClientQuotasResponse;
    DescribeUserScramCredentials = 50, 0..=0, 0, [Broker], DescribeUserScramCredentialsRequest => DescribeUserScramCredentialsResponse;
    AlterUserScramCredentials = 51, 0..=0, 0, [Broker, Controller], AlterUserScramCredentialsRequest => AlterUserScramCredentialsResponse;
    // 2 is the first with pre-votes; only our own controllers send it.
    Vote = 52, 2..=2, 0, [Controller], VoteRequest => VoteResponse;
    // The version that goes with Vote 2.
    BeginQuorumEpoch = 53, 1..=1, 1, [Controller], BeginQuorumEpochRequest => BeginQuorumEpochResponse;
    // Likewise.
    EndQuorumEpoch = 54, 1..=1, 1, [Controller], EndQuorumEpochRequest => EndQuorumEpochResponse;
    DescribeQuorum = 55, 0..=2, 0, [Broker, Controller], DescribeQuorumRequest => DescribeQuorumResponse;
    // 2 names topics by id; 3 brings broker epochs (KIP-903).
    AlterPartition = 56, 2..=3, 0, [Controller], AlterPartitionRequest => AlterPartitionResponse;
    UpdateFeatures = 57, 0..=2, 0, [Broker, Controller], UpdateFeaturesRequest => UpdateFeaturesResponse;
    Envelope = 58, 0..=0, 0, [Controller], EnvelopeRequest => EnvelopeResponse;
    FetchSnapshot = 59, 0..=1, 0, [Controller], FetchSnapshotRequest => FetchSnapshotResponse;
    DescribeCluster = 60, 0..=2, 0, [Broker, Controller], DescribeClusterRequest => DescribeClusterResponse;
    DescribeProducers = 61, 0..=0, 0, [Broker], DescribeProducersRequest => DescribeProducersResponse;
    BrokerRegistration = 62, 0..=4, 0, [Controller], BrokerRegistrationRequest => BrokerRegistrationResponse;
    BrokerHeartbeat = 63, 0..=1, 0, [Controller], BrokerHeartbeatRequest => BrokerHeartbeatResponse;
    UnregisterBroker = 64, 0..=0, 0, [Broker, Controller], UnregisterBrokerRequest => UnregisterBrokerResponse;
    DescribeTransactions = 65, 0..=0, 0, [Broker], DescribeTransactionsRequest => DescribeTransactionsResponse;
    ListTransactions = 66, 0..=2, 0, [Broker], ListTransactionsRequest => ListTransactionsResponse;
    AllocateProducerIds = 67, 0..=0, 0, [Controller], AllocateProducerIdsRequest => AllocateProducerIdsResponse;
    ConsumerGroupHeartbeat = 68, 0..=1, 0, [Broker], ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse;
    ConsumerGroupDescribe = 69, 0..=1, 0, [Broker], ConsumerGroupDescribeRequest => ConsumerGroupDescribeResponse;
    GetTelemetrySubscriptions = 71, 0..=0, 0, [Broker], GetTelemetrySubscriptionsRequest => GetTelemetrySubscriptionsResponse;
    PushTelemetry = 72, 0..=0, 0, [Broker], PushTelemetryRequest => PushTelemetryResponse;
    // 0 is ListClientMetricsResources.
    ListConfigResources = 74, 0..=1, 0, [Broker], ListConfigResourcesRequest => ListConfigResourcesResponse;
    DescribeTopicPartitions = 75, 0..=0, 0, [Broker], DescribeTopicPartitionsRequest => DescribeTopicPartitionsResponse;
    AddRaftVoter = 80, 0..=1, 0, [Broker, Controller], AddRaftVoterRequest => AddRaftVoterResponse;
    RemoveRaftVoter = 81, 0..=0, 0, [Broker, Controller], RemoveRaftVoterRequest => RemoveRaftVoterResponse;
}

impl ApiKey {
    /// The key's number on the wire.
    #[must_use]
    pub fn code(self) -> i16 {
        self as i16
    }

    /// The key of a number from the wire, if we speak it.
    #[must_use]
    pub fn from_code(code: i16) -> Option<ApiKey> {
        key_of(code)
    }

    /// Whether a broker sends a client's request on to the controller.
    pub(crate) fn is_forwarded(self) -> bool {
        matches!(
            self,
            ApiKey::CreateTopics
                | ApiKey::DeleteTopics
                | ApiKey::CreatePartitions
                | ApiKey::ElectLeaders
                | ApiKey::AlterPartitionReassignments
                | ApiKey::ListPartitionReassignments
                | ApiKey::AlterConfigs
                | ApiKey::IncrementalAlterConfigs
                | ApiKey::AlterClientQuotas
                | ApiKey::UpdateFeatures
                | ApiKey::UnregisterBroker
                | ApiKey::AddRaftVoter
                | ApiKey::RemoveRaftVoter
                | ApiKey::DescribeQuorum
                | ApiKey::CreateAcls
                | ApiKey::DeleteAcls
                | ApiKey::AlterUserScramCredentials
        )
    }

    /// Whether it is about users and their rights. A simulated node does not advertise these.
    pub(crate) fn is_of_security(self) -> bool {
        matches!(
            self,
            ApiKey::SaslHandshake
                | ApiKey::SaslAuthenticate
                | ApiKey::DescribeAcls
                | ApiKey::CreateAcls
                | ApiKey::DeleteAcls
                | ApiKey::DescribeUserScramCredentials
                | ApiKey::AlterUserScramCredentials
                | ApiKey::Envelope
        )
    }
}
