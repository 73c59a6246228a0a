//! Asking leaders for offsets (ListOffsets), for consumers and admins alike.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::cluster::Cluster;
use super::outcome::{ClientError, is_stale_metadata};
use crate::driver::Platform;
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicPartition};
use crate::message::{
    ApiKey, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListedOffset, OffsetSpec,
};
use crate::time::Duration;

/// How long a call of an admin or an offset query is tried (Kafka's default of `default.api.timeout.ms`).
pub(super) const API_TIMEOUT: Duration = Duration::from_secs(60);

/// The answers so far.
pub(super) type Listed = BTreeMap<TopicPartition, Result<ListedOffset, ClientError>>;

/// Asks the leader of each partition, again and again where that may help, for at most [`API_TIMEOUT`].
pub(super) async fn list_offsets<P: Platform>(
    cluster: &Cluster<P>,
    questions: impl IntoIterator<Item = (TopicPartition, OffsetSpec)>,
    read_committed: bool,
) -> Listed {
    let mut pending: BTreeMap<TopicPartition, OffsetSpec> = questions.into_iter().collect();
    let mut listed = Listed::new();
    for partition in pending.keys() {
        cluster.want(&partition.topic);
    }
    let ended = cluster
        .within(API_TIMEOUT, async {
            while !pending.is_empty() {
                ask_once(cluster, &mut pending, &mut listed, read_committed).await;
                if !pending.is_empty() {
                    cluster.refreshed().await;
                }
            }
        })
        .await;
    if let Err(error) = ended {
        listed.extend(pending.into_keys().map(|partition| (partition, Err(error.clone()))));
    }
    listed
}

/// One question of ListOffsets, by a client.
pub(super) fn question(
    partition: TopicPartition,
    current_leader_epoch: LeaderEpoch,
    spec: OffsetSpec,
) -> ListOffsetsPartition {
    ListOffsetsPartition { partition, current_leader_epoch, spec }
}

/// A ListOffsets request of a client. For who reads committed records only, the end is before the first open transaction.
pub(super) fn request(partitions: Vec<ListOffsetsPartition>, read_committed: bool) -> ListOffsetsRequest {
    let isolation_level = i8::from(read_committed);
    ListOffsetsRequest { replica: NodeId::NONE, isolation_level, partitions, ..ListOffsetsRequest::default() }
}

/// Asks every leader that is known once, side by side.
async fn ask_once<P: Platform>(
    cluster: &Cluster<P>,
    pending: &mut BTreeMap<TopicPartition, OffsetSpec>,
    listed: &mut Listed,
    read_committed: bool,
) {
    let denied =
        pending.extract_if(.., |partition, _| cluster.metadata().topic_error(&partition.topic).is_denial());
    listed
        .extend(denied.map(|(partition, _)| {
            (partition, Err(ClientError::Broker(ErrorCode::TopicAuthorizationFailed)))
        }));
    let mut leaders: BTreeMap<NodeId, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (partition, spec) in pending.iter() {
        if let Some(leader) = cluster.metadata().leader(partition) {
            let asked = leaders.entry(leader.broker).or_default();
            asked.push(question(partition.clone(), leader.epoch, *spec));
        }
    }
    let calls = leaders
        .into_iter()
        .map(|(broker, partitions)| ask(cluster, broker, request(partitions, read_committed)));
    for response in join_all(calls).await.into_iter().flatten() {
        for answer in response.partitions {
            let result = match answer.error {
                error if error.is_retriable() || is_stale_metadata(error) => continue,
                error if error.is_error() => Err(ClientError::Broker(error)),
                _ => Ok(answer.clone()),
            };
            if pending.remove(&answer.partition).is_some() {
                listed.insert(answer.partition, result);
            }
        }
    }
}

async fn ask<P: Platform>(
    cluster: &Cluster<P>,
    broker: NodeId,
    request: ListOffsetsRequest,
) -> Result<ListOffsetsResponse, ClientError> {
    let connection = cluster.connect(broker).await?;
    let response: ListOffsetsResponse = connection.request(request, cluster.config().request_timeout).await?;
    if response.partitions.is_empty() {
        Err(ClientError::Incomplete(ApiKey::ListOffsets))
    } else {
        Ok(response)
    }
}
