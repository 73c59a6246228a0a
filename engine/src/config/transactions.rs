//! The settings of transactions and of the topic they are kept in.

use super::key::Scope::Broker;
use super::key::{INT_MAX, Key, Kind, dynamic, integer, key};
use super::typed::Lookup;
use crate::time::Duration;

/// Settings of a transaction coordinator, and of leaders that ask one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "each field is the Kafka key of its name; the table documents it")]
pub struct TransactionConfig {
    pub state_log_num_partitions: i32,
    pub state_log_replication_factor: i16,
    pub state_log_min_isr: i32,
    pub state_log_segment_bytes: i32,
    pub state_log_load_buffer_size: usize,
    /// `transaction.max.timeout.ms`.
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`.
    pub id_expiration: Duration,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    pub abort_timed_out_interval: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub remove_expired_interval: Duration,
    pub partition_verification_enable: bool,
    pub add_partitions_retry_backoff: Duration,
    pub add_partitions_retry_backoff_max: Duration,
}

impl TransactionConfig {
    pub(super) fn read(lookup: &Lookup<'_>) -> TransactionConfig {
        let replication_factor = lookup.integer("transaction.state.log.replication.factor");
        TransactionConfig {
            state_log_num_partitions: lookup.int("transaction.state.log.num.partitions"),
            state_log_replication_factor: i16::try_from(replication_factor).unwrap_or(i16::MAX),
            state_log_min_isr: lookup.int("transaction.state.log.min.isr"),
            state_log_segment_bytes: lookup.int("transaction.state.log.segment.bytes"),
            state_log_load_buffer_size: lookup.count("transaction.state.log.load.buffer.size"),
            max_timeout_ms: lookup.int("transaction.max.timeout.ms"),
            id_expiration: lookup.millis("transactional.id.expiration.ms"),
            abort_timed_out_interval: lookup
                .millis("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
            remove_expired_interval: lookup
                .millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
            partition_verification_enable: lookup.boolean("transaction.partition.verification.enable"),
            add_partitions_retry_backoff: lookup.millis("add.partitions.to.txn.retry.backoff.ms"),
            add_partitions_retry_backoff_max: lookup.millis("add.partitions.to.txn.retry.backoff.max.ms"),
        }
    }
}

/// The keys (Kafka's `TransactionLogConfig`, `TransactionStateManagerConfig`, `AddPartitionsToTxnConfig`).
pub(super) const KEYS: &[Key] = &[
    key(
        Broker,
        "transaction.state.log.num.partitions",
        integer(1, INT_MAX),
        "50",
        "Number of partitions of `__transaction_state`. Must not change once the topic exists, because transactional ids \
         would map to other partitions.",
    ),
    key(
        Broker,
        "transaction.state.log.replication.factor",
        integer(1, 32767),
        "3",
        "Replication factor of `__transaction_state`. With fewer live brokers, the topic is not created and transactions do \
         not work.",
    ),
    key(
        Broker,
        "transaction.state.log.min.isr",
        integer(1, INT_MAX),
        "2",
        "`min.insync.replicas` of `__transaction_state`.",
    ),
    key(
        Broker,
        "transaction.state.log.segment.bytes",
        integer(1, INT_MAX),
        "104857600",
        "Segment size of `__transaction_state`. Smaller segments let coordinators load faster.",
    ),
    key(
        Broker,
        "transaction.state.log.load.buffer.size",
        integer(1, INT_MAX),
        "5242880",
        "Maximum number of bytes per read when a transaction coordinator loads its log. Values above 256 KiB make no difference.",
    ),
    key(
        Broker,
        "transaction.max.timeout.ms",
        integer(1, INT_MAX),
        "900000",
        "Maximum `transaction.timeout.ms` allowed for a producer.",
    ),
    key(
        Broker,
        "transactional.id.expiration.ms",
        integer(1, INT_MAX),
        "604800000",
        "Time after which an unused `transactional.id` expires.",
    ),
    key(
        Broker,
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        integer(1, INT_MAX),
        "10000",
        "How often a coordinator aborts transactions that have timed out.",
    ),
    key(
        Broker,
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        integer(1, INT_MAX),
        "3600000",
        "How often a coordinator removes expired transactional ids.",
    ),
    dynamic(key(
        Broker,
        "transaction.partition.verification.enable",
        Kind::Boolean,
        "true",
        "Makes a leader verify with the coordinator that a transaction is open before appending its first records.",
    )),
    key(
        Broker,
        "request.timeout.ms",
        integer(1, INT_MAX),
        "30000",
        "Maximum time a broker waits for another to write a transaction marker or to verify a transaction.",
    ),
    key(
        Broker,
        "add.partitions.to.txn.retry.backoff.ms",
        integer(1, INT_MAX),
        "20",
        "Time a leader waits before retrying to add a partition to a transaction while the previous transaction is still \
         completing.",
    ),
    key(
        Broker,
        "add.partitions.to.txn.retry.backoff.max.ms",
        integer(0, INT_MAX),
        "100",
        "Maximum time a leader keeps retrying to add a partition to a transaction before leaving the retry to the producer.",
    ),
];
