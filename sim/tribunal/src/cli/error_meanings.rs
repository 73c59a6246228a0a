//! What the errors of the Kafka protocol mean to whoever meets one in a client's log or on a page, and what to do.

use tribunal_engine::error::ErrorCode;

/// The meaning of an error; `None` for those that only brokers, tools and rare features see.
pub(super) fn meaning(error: ErrorCode) -> Option<&'static str> {
    MEANINGS.iter().find(|(of, _)| *of == error).map(|(_, meaning)| *meaning)
}

const MEANINGS: &[(ErrorCode, &str)] = &[
    (
        ErrorCode::OffsetOutOfRange,
        "The requested offset is not in the partition: retention has deleted it, or the log was truncated after a leader \
         change. The consumer resets its position according to auto.offset.reset, and with `latest` skips the records in \
         between.",
    ),
    (
        ErrorCode::CorruptMessage,
        "A batch failed its CRC check. The client retries; if the error persists, check the network and the disks.",
    ),
    (
        ErrorCode::UnknownTopicOrPartition,
        "The broker does not know the topic or partition. This is transient just after topic creation; otherwise the name is \
         wrong or the topic was deleted.",
    ),
    (
        ErrorCode::LeaderNotAvailable,
        "The partition currently has no leader: an election is in progress, or no eligible replica is alive.",
    ),
    (
        ErrorCode::NotLeaderOrFollower,
        "The client's metadata is stale: the broker is no longer the leader or a follower of the partition. The client \
         refreshes its metadata and retries. This is normal after a crash or restart.",
    ),
    (
        ErrorCode::RequestTimedOut,
        "The broker accepted the request but did not complete it in time. For a write, this usually means that in-sync \
         replicas did not replicate it. The records may have been written anyway: only an idempotent producer can retry \
         without duplicates.",
    ),
    (
        ErrorCode::MessageTooLarge,
        "A batch exceeds the topic's max.message.bytes (the brokers' message.max.bytes). Raise that limit or send smaller \
         records; max.request.size is the producer's own limit.",
    ),
    (
        ErrorCode::NetworkException,
        "The connection closed before the response arrived. The request may or may not have taken effect.",
    ),
    (
        ErrorCode::CoordinatorLoadInProgress,
        "The broker has just become the coordinator and is still loading committed offsets or transactions. The client retries.",
    ),
    (
        ErrorCode::CoordinatorNotAvailable,
        "The group or transactional.id has no coordinator: its partition of __consumer_offsets or __transaction_state has no \
         leader, or there are too few brokers to create the topic.",
    ),
    (
        ErrorCode::NotCoordinator,
        "Another broker has become the coordinator. The client rediscovers the coordinator and retries.",
    ),
    (ErrorCode::InvalidTopicException, "The topic name is invalid, or is that of an internal topic."),
    (
        ErrorCode::NotEnoughReplicas,
        "There are fewer in-sync replicas than min.insync.replicas, so nothing was written. The producer retries until \
         delivery.timeout.ms. Find out which replica is out of sync.",
    ),
    (
        ErrorCode::NotEnoughReplicasAfterAppend,
        "The leader appended the records, but the ISR then shrank below min.insync.replicas. The records are in the log and \
         may or may not survive; an idempotent producer retries without duplicates.",
    ),
    (
        ErrorCode::IllegalGeneration,
        "The group has rebalanced, and this member's generation is stale. A commit with this error had no effect: the \
         partitions may have a new owner, which reads the records again.",
    ),
    (
        ErrorCode::InconsistentGroupProtocol,
        "The member has no assignor in common with the others, or uses a different group.protocol than the group. Change \
         assignors in two rolling restarts: first add the new one, then remove the old one.",
    ),
    (
        ErrorCode::UnknownMemberId,
        "The consumer is no longer a member of the group. Usually it sent no heartbeat within session.timeout.ms, or exceeded \
         max.poll.interval.ms between two polls. It rejoins, and uncommitted records are read again.",
    ),
    (
        ErrorCode::InvalidSessionTimeout,
        "session.timeout.ms is outside the range that the brokers allow: group.min.session.timeout.ms to \
         group.max.session.timeout.ms.",
    ),
    (
        ErrorCode::RebalanceInProgress,
        "The group is rebalancing, and the member must rejoin before it can commit. Commit when partitions are revoked, and \
         keep the processing time per poll short.",
    ),
    (
        ErrorCode::UnsupportedVersion,
        "The broker does not support this request or this version of it: the client and broker versions are too far apart, or \
         a feature is not enabled.",
    ),
    (
        ErrorCode::TopicAlreadyExists,
        "A topic with this name already exists. Applications that create their topics at startup can ignore this error.",
    ),
    (
        ErrorCode::InvalidReplicationFactor,
        "The replication factor is larger than the number of available brokers.",
    ),
    (ErrorCode::PolicyViolation, "The request is valid but violates a policy of this cluster."),
    (
        ErrorCode::OutOfOrderSequenceNumber,
        "An idempotent producer's batch arrived before one that it sent earlier. If the earlier batch is still in flight, the \
         client retries both in order. If the error persists, acknowledged records have been lost.",
    ),
    (
        ErrorCode::DuplicateSequenceNumber,
        "The leader already has these records but no longer knows their offset. Nothing was lost or duplicated.",
    ),
    (
        ErrorCode::InvalidProducerEpoch,
        "A producer with a newer epoch has taken over, or the coordinator aborted this producer's transaction because it \
         exceeded transaction.timeout.ms.",
    ),
    (
        ErrorCode::InvalidTxnState,
        "The request is invalid in the transaction's current state, such as a commit of an aborted transaction.",
    ),
    (
        ErrorCode::InvalidProducerIdMapping,
        "The coordinator has assigned another producer id to the transactional.id, or has expired it after \
         transactional.id.expiration.ms without a transaction. Create a new producer.",
    ),
    (
        ErrorCode::InvalidTransactionTimeout,
        "transaction.timeout.ms exceeds the brokers' transaction.max.timeout.ms (15 minutes by default).",
    ),
    (
        ErrorCode::ConcurrentTransactions,
        "The previous transaction of this transactional.id is still completing. The client retries; no other producer can use \
         the id in the meantime.",
    ),
    (
        ErrorCode::KafkaStorageError,
        "The broker cannot read or write the disk of this partition. Another replica takes over, if one is in sync.",
    ),
    (
        ErrorCode::UnknownProducerId,
        "The leader has no state for this producer: all its records have been deleted, or producer.id.expiration.ms has \
         passed. The client bumps its epoch and continues.",
    ),
    (
        ErrorCode::NonEmptyGroup,
        "The group still has members. Stop them before deleting the group or resetting its offsets.",
    ),
    (
        ErrorCode::GroupIdNotFound,
        "The group does not exist: it never committed, was deleted, or its offsets have expired.",
    ),
    (
        ErrorCode::FencedLeaderEpoch,
        "The client's leader epoch is older than the broker's. The client refreshes its metadata and checks whether its \
         position still exists.",
    ),
    (
        ErrorCode::UnknownLeaderEpoch,
        "The client's leader epoch is newer than the broker's: the broker has not yet received the latest metadata.",
    ),
    (
        ErrorCode::OffsetNotAvailable,
        "The partition has a new leader whose high watermark has not caught up yet. The client retries.",
    ),
    (
        ErrorCode::MemberIdRequired,
        "The normal first response to a joining consumer: it receives a member id and rejoins with it.",
    ),
    (ErrorCode::GroupMaxSizeReached, "The group already has group.max.size members."),
    (
        ErrorCode::FencedInstanceId,
        "Another consumer with the same group.instance.id has replaced this one. Give each consumer a unique id.",
    ),
    (
        ErrorCode::InvalidRecord,
        "The broker rejected a record: it has no key in a compacted topic, or its timestamp is outside the range that the \
         topic allows.",
    ),
    (
        ErrorCode::UnstableOffsetCommit,
        "The group has pending offsets in an open transaction. The consumer waits for it to end, for at most \
         transaction.timeout.ms.",
    ),
    (
        ErrorCode::ProducerFenced,
        "Another producer with the same transactional.id has fenced this one. After a restart, this is what should happen to \
         the old process. If both are meant to run, give each a unique id.",
    ),
    (
        ErrorCode::UnknownTopicId,
        "The broker does not know the topic id: the topic was deleted, or deleted and recreated with the same name.",
    ),
    (
        ErrorCode::FencedMemberEpoch,
        "The coordinator has fenced this member (group.protocol=consumer). It loses its partitions and rejoins.",
    ),
    (
        ErrorCode::UnreleasedInstanceId,
        "A member with the same group.instance.id is still in the group. Stop it, or wait for its session to expire.",
    ),
    (
        ErrorCode::StaleMemberEpoch,
        "The member committed with a stale member epoch (group.protocol=consumer). After its next heartbeat it can commit \
         again, if it still owns the partition.",
    ),
    (
        ErrorCode::TransactionAbortable,
        "The transaction cannot be committed, but the producer can continue: abort the transaction and retry it.",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn meanings_stand_once_and_in_the_order_of_the_errors() {
        assert!(MEANINGS.windows(2).all(|pair| pair[0].0.code() < pair[1].0.code()));
        assert!(MEANINGS.iter().all(|(_, meaning)| meaning.ends_with('.')));
    }
}
