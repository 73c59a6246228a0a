//! Admin requests about consumer groups: which there are, and their offsets.

use super::Admin;
use crate::client::coordinator::Coordinator;
use crate::client::offsets::API_TIMEOUT;
use crate::client::outcome::{ClientError, Outcome};
use crate::driver::{Clock as _, Platform};
use crate::error::ErrorCode;
use crate::id::NodeId;
use crate::message::{
    ApiKey, DeleteGroupsRequest, DeleteGroupsResponse, FetchedOffset, ListGroupsRequest, ListGroupsResponse,
    ListedGroup, OffsetCommitRequest, OffsetCommitResponse, OffsetFetchGroup, OffsetFetchRequest,
    OffsetFetchResponse, OffsetToCommit, Request, Response,
};
use crate::offset::Offset;
use crate::time::Duration;

const BACKOFF: Duration = Duration::from_millis(100);

fn first_error(mut errors: impl Iterator<Item = ErrorCode>) -> Result<(), ClientError> {
    errors.find(|error| error.is_error()).map_or(Ok(()), |error| Err(ClientError::Broker(error)))
}

impl<P: Platform> Admin<P> {
    /// Lists the groups of all brokers.
    pub async fn list_groups(&self) -> Outcome<Vec<ListedGroup>> {
        let list = async {
            let mut listed = Vec::new();
            for broker in self.describe_cluster().await.into_result()?.brokers {
                let response: ListGroupsResponse =
                    self.ask(Some(broker.id), ListGroupsRequest::default()).await?;
                first_error([response.error].into_iter())?;
                listed.extend(response.groups);
            }
            Ok(listed)
        };
        Outcome::of_read(list.await)
    }

    /// The offsets that a group has committed. One that does not exist has none.
    pub async fn list_group_offsets(&self, group: &str) -> Outcome<Vec<FetchedOffset>> {
        let groups = vec![OffsetFetchGroup {
            group_id: group.to_owned(),
            member_id: None,
            member_epoch: -1,
            partitions: None,
        }];
        let take = |response: OffsetFetchResponse| {
            let mut fetched =
                response.groups.into_iter().next().ok_or(ClientError::Incomplete(ApiKey::OffsetFetch))?;
            first_error(fetched.partitions.iter().map(|one| one.error).chain([fetched.error]))?;
            fetched.partitions.retain(|one| one.offset >= Offset::ZERO);
            Ok(fetched.partitions)
        };
        Outcome::of_read(
            self.ask_coordinator(group, OffsetFetchRequest { groups, require_stable: false }.into(), take)
                .await,
        )
    }

    /// Commits offsets for a group. While it has members, that fails with UNKNOWN_MEMBER_ID.
    pub async fn alter_group_offsets(&self, group: &str, partitions: Vec<OffsetToCommit>) -> Outcome<()> {
        let request = OffsetCommitRequest {
            group_id: group.to_owned(),
            generation: -1,
            member_id: String::new(),
            group_instance_id: None,
            retention_ms: -1,
            partitions,
        };
        let take =
            |response: OffsetCommitResponse| first_error(response.partitions.iter().map(|one| one.error));
        // An earlier attempt, or a part of this one, may have had its effect.
        self.ask_coordinator(group, request.into(), take).await.map_or_else(Outcome::Unknown, Outcome::Ok)
    }

    /// Deletes a group with its offsets. While it has members, that fails with NON_EMPTY_GROUP.
    pub async fn delete_group(&self, group: &str) -> Outcome<()> {
        let request = DeleteGroupsRequest { groups: vec![group.to_owned()] };
        let take = |response: DeleteGroupsResponse| first_error(response.groups.iter().map(|one| one.error));
        // An earlier attempt may have had its effect.
        self.ask_coordinator(group, request.into(), take).await.map_or_else(Outcome::Unknown, Outcome::Ok)
    }

    /// The broker that coordinates a group, in one attempt.
    pub async fn find_coordinator(&self, group: &str) -> Outcome<NodeId> {
        Outcome::of_read(Coordinator::of_group(&self.cluster, group).find().await.map(|(broker, _)| broker))
    }

    /// Asks again while that may help.
    async fn ask_coordinator<R, T>(
        &self,
        group: &str,
        request: Request,
        take: impl Fn(R) -> Result<T, ClientError>,
    ) -> Result<T, ClientError>
    where
        R: TryFrom<Response, Error = ApiKey>,
    {
        let (coordinator, platform) =
            (Coordinator::of_group(&self.cluster, group), self.cluster.platform().clone());
        let mut last = ClientError::ApiTimeout(API_TIMEOUT);
        let answered = self
            .cluster
            .within(API_TIMEOUT, async {
                loop {
                    match coordinator.ask(request.clone(), self.request_timeout()).await.and_then(&take) {
                        Err(ClientError::Broker(code)) if !code.is_retriable() => {
                            return Err(ClientError::Broker(code));
                        }
                        Err(error) => last = error,
                        Ok(answer) => return Ok(answer),
                    }
                    coordinator.forget();
                    platform.clock().sleep(BACKOFF).await;
                }
            })
            .await;
        answered.unwrap_or_else(|_| Err(self.cluster.given_up(last)))
    }
}
