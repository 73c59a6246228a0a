//! Admin requests that describe a whole cluster. Each goes to the broker that has the answer, so none looks for a coordinator,
//! which would create an internal topic.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;

use super::Admin;
use crate::client::consumer::Subscription;
use crate::client::outcome::{ClientError, Outcome};
use crate::driver::Platform;
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicName};
use crate::message::{
    ApiVersionsRequest, ApiVersionsResponse, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
    DescribeClusterRequest, DescribeClusterResponse, DescribeGroupsRequest, DescribeGroupsResponse,
    DescribeTransactionsRequest, DescribeTransactionsResponse, DescribedConsumerMember, DescribedMember,
    DescribedTransaction, ListGroupsRequest, ListGroupsResponse, ListTransactionsRequest,
    ListTransactionsResponse, ListedGroup, MetadataBroker,
};

/// A group of any protocol.
#[derive(Clone, PartialEq, Debug)]
pub struct GroupDescription {
    /// Its id, its state and its kind.
    pub listed: ListedGroup,
    /// NONE if its members are known.
    pub error: ErrorCode,
    /// The assignor that it uses, or empty.
    pub assignor: String,
    /// Its members, if it is a consumer group.
    pub members: Vec<MemberDescription>,
}

/// A member of a consumer group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MemberDescription {
    /// The topics that it subscribes to. While a classic group rebalances, there are none.
    pub topics: BTreeSet<TopicName>,
    /// Whether it has a `group.instance.id`.
    pub is_static: bool,
    /// Its `client.rack`.
    pub rack: Option<String>,
}

impl From<DescribedMember> for MemberDescription {
    fn from(member: DescribedMember) -> MemberDescription {
        let Subscription { topics, rack, .. } = Subscription::decode(&member.metadata).unwrap_or_default();
        MemberDescription {
            topics: topics.into_iter().collect(),
            is_static: member.group_instance_id.is_some(),
            rack,
        }
    }
}

impl From<DescribedConsumerMember> for MemberDescription {
    fn from(member: DescribedConsumerMember) -> MemberDescription {
        // Only the assignment shows what a pattern matches.
        let assigned = member.target_assignment.into_iter().map(|topic| topic.topic);
        MemberDescription {
            topics: member.subscribed_topic_names.into_iter().chain(assigned).collect(),
            is_static: member.instance_id.is_some(),
            rack: member.rack_id,
        }
    }
}

fn checked(error: ErrorCode) -> Result<(), ClientError> {
    if error.is_error() { Err(ClientError::Broker(error)) } else { Ok(()) }
}

impl<P: Platform> Admin<P> {
    /// The versions of requests that a broker takes, and the features of its cluster.
    pub async fn describe_features(&self) -> Outcome<ApiVersionsResponse> {
        let request = ApiVersionsRequest {
            client_software_name: "tribunal".to_owned(),
            client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
            ..ApiVersionsRequest::default()
        };
        Outcome::of_read(self.ask(None, request).await)
    }

    /// The brokers that are registered, but not alive. Kafka lists them since 4.0.
    pub async fn list_fenced_brokers(&self) -> Outcome<Vec<MetadataBroker>> {
        let request = DescribeClusterRequest {
            include_authorized_operations: false,
            endpoint_type: DescribeClusterRequest::BROKERS,
            include_fenced_brokers: true,
        };
        Outcome::of_read(self.ask(None, request).await.map(|it: DescribeClusterResponse| it.fenced_brokers))
    }

    /// Describes the groups that a broker coordinates.
    pub async fn describe_groups_of(&self, broker: NodeId) -> Outcome<Vec<GroupDescription>> {
        let describe = async {
            let listed: ListGroupsResponse = self.ask(Some(broker), ListGroupsRequest::default()).await?;
            checked(listed.error)?;
            try_join_all(listed.groups.into_iter().map(|listed| self.describe_group(broker, listed))).await
        };
        Outcome::of_read(describe.await)
    }

    async fn describe_group(
        &self,
        broker: NodeId,
        listed: ListedGroup,
    ) -> Result<GroupDescription, ClientError> {
        let (broker, groups) = (Some(broker), vec![listed.group_id.clone()]);
        let found = if listed.group_type.eq_ignore_ascii_case("consumer") {
            let request = ConsumerGroupDescribeRequest { groups, include_authorized_operations: false };
            let mut response: ConsumerGroupDescribeResponse = self.ask(broker, request).await?;
            response
                .groups
                .pop()
                .map(|it| (it.error, it.assignor, it.members.into_iter().map(Into::into).collect()))
        } else if listed.protocol_type == "consumer" {
            let request = DescribeGroupsRequest { groups, include_authorized_operations: false };
            let mut response: DescribeGroupsResponse = self.ask(broker, request).await?;
            response
                .groups
                .pop()
                .map(|it| (it.error, it.protocol, it.members.into_iter().map(Into::into).collect()))
        } else {
            None
        };
        let (error, assignor, members) = found.unwrap_or_default();
        Ok(GroupDescription { listed, error, assignor, members })
    }

    /// Describes the transactional ids that a broker coordinates: those in one of these `states`, or all.
    pub async fn describe_transactions_of(
        &self,
        broker: NodeId,
        states: Vec<String>,
    ) -> Outcome<Vec<DescribedTransaction>> {
        let describe = async {
            let request =
                ListTransactionsRequest { states, longer_than_ms: -1, ..ListTransactionsRequest::default() };
            let listed: ListTransactionsResponse = self.ask(Some(broker), request).await?;
            checked(listed.error)?;
            if listed.transactions.is_empty() {
                return Ok(Vec::new());
            }
            let transactional_ids = listed.transactions.into_iter().map(|it| it.transactional_id).collect();
            let described: DescribeTransactionsResponse =
                self.ask(Some(broker), DescribeTransactionsRequest { transactional_ids }).await?;
            Ok(described.transactions.into_iter().filter(|it| !it.error.is_error()).collect())
        };
        Outcome::of_read(describe.await)
    }
}
