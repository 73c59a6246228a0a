//! Takes out of a response what its client may not see.

use super::{Guard, Rights};
use crate::error::ErrorCode;
use crate::id::TopicName;
use crate::message::AclOperation::{Describe, DescribeConfigs};
use crate::message::ResourceType::{Cluster, Group, Topic, TransactionalId};
use crate::message::{DescribedConsumerGroup, Listener, Operations, ResourcePattern, Response};

const HIDDEN_TOPICS: &str = "The group has a topic that this client may not describe.";

pub(super) fn filter(guard: Guard<'_>, rights: &Rights<'_>, response: &mut Response) {
    let sees = |name: &TopicName| {
        let by_id = name.stands_for().and_then(|id| guard.image.topic_by_id(id));
        rights.sees_topic(by_id.map_or(name, |topic| &topic.name).as_str())
    };
    let of_cluster = |operations: &mut Operations| match rights.has_on_cluster(Describe) {
        false if *operations != Operations::default() => *operations = Operations(0),
        _ => rights.limit(operations, Cluster, ResourcePattern::CLUSTER),
    };
    let of_topic = |name: &Option<TopicName>, operations: &mut Operations| {
        name.iter().for_each(|name| rights.limit(operations, Topic, name.as_str()));
    };
    match response {
        Response::Metadata(response) => {
            response.topics.retain(|topic| topic.error.is_error() || topic.name.as_ref().is_some_and(sees));
            response
                .topics
                .iter_mut()
                .for_each(|topic| of_topic(&topic.name, &mut topic.authorized_operations));
            of_cluster(&mut response.authorized_operations);
        }
        Response::DescribeCluster(response) => of_cluster(&mut response.authorized_operations),
        Response::DescribeTopicPartitions(response) => {
            response
                .topics
                .iter_mut()
                .for_each(|topic| of_topic(&topic.name, &mut topic.authorized_operations));
        }
        Response::OffsetFetch(response) => {
            for group in &mut response.groups {
                let is_refusal =
                    |error| matches!(error, ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicId);
                let has_failed = group.error.is_error();
                group
                    .partitions
                    .retain(|part| has_failed || is_refusal(part.error) || sees(&part.partition.topic));
            }
        }
        Response::ListGroups(response) if !rights.has_on_cluster(Describe) => {
            response.groups.retain(|group| rights.has(Describe, Group, &group.group_id));
        }
        Response::DescribeGroups(response) => {
            for group in &mut response.groups {
                rights.limit(&mut group.authorized_operations, Group, &group.group_id);
            }
        }
        Response::ConsumerGroupDescribe(response) => {
            for group in &mut response.groups {
                rights.limit(&mut group.authorized_operations, Group, &group.group_id);
                let mut assigned = group
                    .members
                    .iter()
                    .flat_map(|member| member.assignment.iter().chain(&member.target_assignment));
                if !assigned.all(|assigned| sees(&assigned.topic)) {
                    let (error, why) = (ErrorCode::TopicAuthorizationFailed, Some(HIDDEN_TOPICS.to_owned()));
                    *group = DescribedConsumerGroup::refused(&group.group_id, error, why);
                }
            }
        }
        Response::ListTransactions(response) => {
            response
                .transactions
                .retain(|listed| rights.has(Describe, TransactionalId, &listed.transactional_id));
        }
        Response::DescribeTransactions(response) => {
            response
                .transactions
                .iter_mut()
                .for_each(|one| one.partitions.retain(|partition| sees(&partition.topic)));
        }
        Response::CreateTopics(response) if guard.listener == Listener::Controller => {
            for topic in &mut response.topics {
                if !topic.error.is_error() && !rights.has(DescribeConfigs, Topic, &topic.name) {
                    (topic.partitions, topic.replication_factor, topic.configs) = (-1, -1, Vec::new());
                    topic.configs_error = ErrorCode::TopicAuthorizationFailed;
                }
            }
        }
        _ => {}
    }
}
