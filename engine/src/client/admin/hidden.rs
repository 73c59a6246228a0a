//! Finds the topics that ACLs hide from a client.
//!
//! Kafka leaves a topic out of its metadata, without an error, if the client may not describe that topic. With Describe on the
//! cluster, a broker still lists every log that it has, and every group that it coordinates.

use std::collections::BTreeSet;
use std::fmt;

use futures_util::future::{join, join_all};

use super::Admin;
use crate::client::outcome::Outcome;
use crate::driver::{Clock as _, Platform};
use crate::error::ErrorCode;
use crate::id::{NodeId, TopicName};
use crate::message::{
    AclFilter, AclOperation, AclPermission, DescribeAclsRequest, DescribeAclsResponse,
    DescribeLogDirsResponse, MetadataResponse, PatternType, ResourceType,
};
use crate::time::Duration;

/// Why a client cannot tell which topics are hidden from it. Its text says what would change that.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BlindSpot {
    /// The client lacks Describe on the cluster.
    Denied,
    /// No broker lists its logs.
    Unanswered,
    /// This broker does not list all its logs, although others do.
    Broker(NodeId),
}

impl BlindSpot {
    /// Whether the list of groups may be incomplete too.
    #[must_use]
    pub fn hides_groups(self) -> bool {
        !matches!(self, BlindSpot::Broker(_))
    }
}

impl fmt::Display for BlindSpot {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BlindSpot::Denied => formatter.write_str("this user needs Describe on the cluster"),
            BlindSpot::Unanswered => formatter.write_str("the brokers must answer DescribeLogDirs"),
            BlindSpot::Broker(id) => {
                write!(formatter, "broker {id} must be up with all its disks, or be unregistered")
            }
        }
    }
}

impl<P: Platform> Admin<P> {
    /// Those of these topics that this client may not describe, whether or not they exist.
    pub async fn denied_topics(&self, names: Vec<TopicName>) -> Outcome<BTreeSet<TopicName>> {
        if names.is_empty() {
            return Outcome::Ok(BTreeSet::new());
        }
        self.describe_topics(Some(names)).await.map(|topics| {
            topics
                .into_iter()
                .filter(|topic| topic.error.is_denial())
                .filter_map(|topic| topic.name)
                .collect()
        })
    }

    /// The topics that exist and that this client may not describe, and the reason if there can be more of them. Each request has
    /// `patience` for its response.
    pub async fn hidden_topics(&self, patience: Duration) -> (BTreeSet<TopicName>, Option<BlindSpot>) {
        let clock = self.cluster.platform().clock();
        let nothing = |blind_spot| (BTreeSet::new(), blind_spot);
        match clock.timeout(patience, self.authorizer()).await {
            Ok(Some(ErrorCode::SecurityDisabled)) => return nothing(None),
            Ok(Some(ErrorCode::ClusterAuthorizationFailed)) => return nothing(Some(BlindSpot::Denied)),
            _ => {}
        }
        let cluster = clock.timeout(patience, join(self.describe(None), self.list_fenced_brokers())).await;
        let Ok((Outcome::Ok(metadata), fenced)) = cluster else {
            return nothing(Some(BlindSpot::Unanswered));
        };
        let each = metadata.brokers.iter().map(async |broker| {
            let logs = clock.timeout(patience, self.describe_log_dirs(broker.id, None)).await;
            Some((broker.id, logs.ok()?.ok()?))
        });
        let logs: Vec<_> = join_all(each).await.into_iter().flatten().collect();
        let fenced = fenced.ok().into_iter().flatten().map(|broker| broker.id);
        let (unlisted, blind_spot) = compare(&metadata, fenced, &logs);
        // A topic is also unlisted while it is being created or deleted.
        match clock.timeout(patience, self.denied_topics(unlisted)).await {
            Ok(Outcome::Ok(hidden)) => (hidden, blind_spot),
            _ => nothing(Some(BlindSpot::Unanswered)),
        }
    }

    /// The error of DescribeAcls, which is SECURITY_DISABLED if the broker has no authorizer.
    async fn authorizer(&self) -> Option<ErrorCode> {
        let filter = AclFilter {
            resource_type: ResourceType::Cluster,
            pattern_type: PatternType::Any,
            operation: AclOperation::Any,
            permission: AclPermission::Any,
            ..AclFilter::default()
        };
        Some(self.ask::<DescribeAclsResponse>(None, DescribeAclsRequest { filter }).await.ok()?.error)
    }
}

/// The topics that have logs and are not in the metadata, and the reason if some logs are not known.
fn compare(
    metadata: &MetadataResponse,
    fenced: impl Iterator<Item = NodeId>,
    logs: &[(NodeId, DescribeLogDirsResponse)],
) -> (Vec<TopicName>, Option<BlindSpot>) {
    let directories = || logs.iter().flat_map(|(_, response)| &response.directories);
    // A refusal is a response without directories, and has no error before version 3.
    if directories().next().is_none() {
        return (Vec::new(), Some(BlindSpot::Unanswered));
    }
    let mut unlisted: BTreeSet<&TopicName> =
        directories().flat_map(|directory| &directory.logs).map(|log| &log.partition.topic).collect();
    metadata.topics.iter().flat_map(|topic| &topic.name).for_each(|name| _ = unlisted.remove(name));
    // Before Kafka 4.0, only its replicas show a broker that is down.
    let replicas = metadata.topics.iter().flat_map(|topic| &topic.partitions).flat_map(|one| &one.replicas);
    let mut silent: BTreeSet<NodeId> =
        metadata.brokers.iter().map(|broker| broker.id).chain(fenced).chain(replicas.copied()).collect();
    for (id, DescribeLogDirsResponse { directories, .. }) in logs {
        if !directories.is_empty() && directories.iter().all(|directory| !directory.error.is_error()) {
            silent.remove(id);
        }
    }
    (unlisted.into_iter().cloned().collect(), silent.first().copied().map(BlindSpot::Broker))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::TopicPartition;
    use crate::message::{LogDirectory, LogSize, MetadataBroker, MetadataPartition, MetadataTopic};

    #[test]
    fn the_list_of_topics_is_complete_only_with_the_logs_of_every_broker() {
        let metadata = |replica| MetadataResponse {
            brokers: [1, 2].map(|id| MetadataBroker { id: NodeId(id), ..MetadataBroker::default() }).into(),
            topics: vec![MetadataTopic {
                name: Some("seen".into()),
                partitions: vec![MetadataPartition { replicas: vec![NodeId(replica)], ..Default::default() }],
                ..MetadataTopic::default()
            }],
            ..MetadataResponse::default()
        };
        let of = |id, topic, error| {
            let logs = vec![LogSize { partition: TopicPartition::new(topic, 0), ..LogSize::default() }];
            let directories = vec![LogDirectory { error, logs, ..LogDirectory::default() }];
            (NodeId(id), DescribeLogDirsResponse { directories, ..Default::default() })
        };
        let (first, second) = (of(1, "seen", ErrorCode::None), of(2, "hidden", ErrorCode::None));
        let (both, broker) = ([first.clone(), second], |id| Some(BlindSpot::Broker(NodeId(id))));
        let compared = |replica, fenced: Option<i32>, logs: &[_]| {
            compare(&metadata(replica), fenced.map(NodeId).into_iter(), logs)
        };
        assert_eq!(compared(1, None, &both), (vec!["hidden".into()], None));
        assert_eq!(compared(1, Some(3), &both).1, broker(3));
        assert_eq!(compared(4, None, &both).1, broker(4));
        assert_eq!(compared(1, None, &both[..1]).1, broker(2));
        assert_eq!(compared(1, None, &[first, of(2, "seen", ErrorCode::KafkaStorageError)]).1, broker(2));
        let denied = [1, 2].map(|id| (NodeId(id), DescribeLogDirsResponse::default()));
        assert_eq!(compared(1, None, &denied).1, Some(BlindSpot::Unanswered));
    }
}
