//! Joins the response to the allowed part of a request with the response that refuses the rest.

use super::Response;

impl Response {
    /// Adds the entries of `refused`, which is of the same API.
    pub(crate) fn merge(&mut self, refused: &Response) {
        macro_rules! lists {
            ($($api:ident . $list:ident),* $(,)?) => {
                match (self, refused) {
                    $((Response::$api(own), Response::$api(more)) => own.$list.extend_from_slice(&more.$list),)*
                    (Response::OffsetDelete(own), Response::OffsetDelete(more)) if !own.error.is_error() => {
                        own.partitions.extend_from_slice(&more.partitions);
                    }
                    (Response::OffsetFetch(own), Response::OffsetFetch(more)) => {
                        for refused in &more.groups {
                            match own.groups.iter_mut().find(|group| group.group_id == refused.group_id) {
                                Some(group) if group.error.is_error() => {}
                                Some(group) => group.partitions.extend_from_slice(&refused.partitions),
                                None => own.groups.push(refused.clone()),
                            }
                        }
                    }
                    _ => {}
                }
            };
        }
        lists! {
            AlterConfigs.resources, ConsumerGroupDescribe.groups, CreatePartitions.topics, CreateTopics.topics,
            DeleteGroups.groups, DeleteRecords.partitions, DeleteTopics.topics, DescribeConfigs.resources,
            DescribeGroups.groups, DescribeProducers.partitions, DescribeTopicPartitions.topics,
            DescribeTransactions.transactions, FindCoordinator.coordinators, IncrementalAlterConfigs.resources,
            ListOffsets.partitions, Metadata.topics, OffsetCommit.partitions, OffsetForLeaderEpoch.partitions,
            Produce.partitions, TxnOffsetCommit.partitions,
        }
    }
}
