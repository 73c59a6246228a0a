//! Why a consumer group stands still, and which setting allows it.

use tribunal_engine::error::ErrorCode;
use tribunal_engine::time::Duration;

use super::refusal;
use crate::checker::{Excuse, FinishedRun};
use crate::scenario::plan::ConsumerPlan;

/// Why a group stood still.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// Nobody coordinated it: all copies of its offsets were on brokers that were down.
    NoCoordinator,
    /// A member took longer for the records of one poll than `max.poll.interval.ms`.
    SlowPoll,
    /// It waited at a transaction that its producer did not end.
    OpenTransaction {
        /// `transaction.timeout.ms` of that producer.
        timeout: Duration,
    },
    /// The transactions in which its members write results took longer than they may, and were aborted.
    LongTransaction {
        /// `transaction.timeout.ms` of its members.
        timeout: Duration,
    },
    /// It has no position, and `auto.offset.reset=none` gives it none.
    NoPosition,
    /// The topic it writes to is compacted, and its records have no key.
    NoKey,
    /// The topic it writes to takes no records of that size.
    TooLarge,
    /// Its results are larger than their producer's `max.request.size`.
    OverRequestSize,
    /// They, or a batch for them, are larger than their producer's `buffer.memory`.
    OverBuffer,
    /// The topic of committed offsets asks for more copies than there are brokers, and cannot be created.
    NoOffsetsTopic,
    /// The same for the log of transactions.
    NoTransactionLog,
    /// Its members ask for a `transaction.timeout.ms` that the brokers do not give.
    TimeoutRefused,
    /// The `transactional.id` of a member expires while it waits for its first records.
    IdExpires,
    /// Brokers may wait longer with the answer to a fetch than the consumer waits for it.
    FetchTimesOut,
    /// Its members wait for the answer to their JoinGroup from a machine that lost its power.
    SilentCoordinator,
    /// The coordinator takes none of its members, or none any more.
    Refused(ErrorCode),
    /// None of these.
    Unknown,
}

impl Reason {
    /// In a few words.
    pub(super) fn text(self) -> Option<&'static str> {
        Some(match self {
            Reason::NoCoordinator => "it had no coordinator",
            Reason::SlowPoll => "its members took longer for one poll than max.poll.interval.ms",
            Reason::OpenTransaction { .. } => "a transaction was open that its producer did not end",
            Reason::LongTransaction { .. } => "its own transactions took longer than transaction.timeout.ms",
            Reason::NoPosition => "it has no committed offset to begin at",
            Reason::NoKey => "the brokers refuse its records, which have no key",
            Reason::TooLarge => "the brokers refuse its records, which are too large",
            Reason::OverRequestSize | Reason::OverBuffer => {
                "its producer refuses its records, which are too large"
            }
            Reason::NoOffsetsTopic => "the topic of committed offsets cannot be created",
            Reason::NoTransactionLog => "the log of transactions cannot be created",
            Reason::TimeoutRefused => "the brokers refuse the transaction.timeout.ms of its members",
            Reason::IdExpires => "the transactional.id of a member expires before it is used",
            Reason::FetchTimesOut => "its fetches are given up before they are answered",
            Reason::SilentCoordinator => {
                "its members wait for the answer of a coordinator whose machine lost its power"
            }
            Reason::Refused(_) => "the coordinator refuses its members",
            Reason::Unknown => return None,
        })
    }

    /// The setting that allows it; `None` if nothing does.
    pub(in crate::checker) fn excuse(self, run: &FinishedRun<'_>, table: &ConsumerPlan) -> Option<Excuse> {
        let broker = &run.plan.cluster.config;
        match self {
            Reason::NoCoordinator => Some(Excuse::new(
                format!("offsets.topic.replication.factor={}", broker.group.offsets_topic_replication_factor),
                "The committed offsets of a group are on so few brokers that all of them were down: until one is back the group has no coordinator and cannot commit.",
            )),
            Reason::SlowPoll => Some(Excuse::new(
                format!(
                    "max.poll.interval.ms={}, max.poll.records={}",
                    table.config.membership.as_ref()?.max_poll_interval.as_millis(),
                    table.config.max_poll_records
                ),
                "A member that works longer than max.poll.interval.ms on what one poll returned loses its partitions before it can commit, and the next owner begins again.",
            )),
            Reason::OpenTransaction { timeout } => {
                let looks = broker.transaction.abort_timed_out_interval;
                Some(if looks > timeout {
                    Excuse::new(
                        format!(
                            "transaction.abort.timed.out.transaction.cleanup.interval.ms={}",
                            looks.as_millis()
                        ),
                        "Who reads committed records waits at the first open transaction. Unless its producer ends it, it stays open until its coordinator looks for those that have timed out.",
                    )
                } else {
                    Excuse::new(
                        format!("transaction.timeout.ms={}", timeout.as_millis()),
                        "Who reads committed records waits at the first open transaction. Unless its producer ends it, it stays open until its timeout has passed.",
                    )
                })
            }
            Reason::LongTransaction { timeout } => Some(Excuse::new(
                format!(
                    "transaction.timeout.ms={}, max.poll.records={}",
                    timeout.as_millis(),
                    table.config.max_poll_records
                ),
                "A member writes the results of one poll in one transaction. One that is open longer than transaction.timeout.ms is aborted, and its records begin anew.",
            )),
            Reason::NoPosition => Some(Excuse::new(
                "auto.offset.reset=none",
                "A group without a committed offset has no position to begin at. The application gets an error and has to set one.",
            )),
            Reason::NoKey => Some(Excuse::new(
                "cleanup.policy=compact",
                "The topic that the group writes to is compacted. The brokers refuse records without a key there, and the group does not get past them.",
            )),
            Reason::TooLarge => Some(Excuse::new(
                "max.message.bytes",
                "The topic that the group writes to takes no records of that size, and the group does not get past them.",
            )),
            Reason::OverRequestSize => Some(Excuse::new(
                format!("max.request.size={}", table.output.as_ref()?.config.max_request_size),
                "The producer of the group's results takes no records of that size, and the group does not get past them.",
            )),
            Reason::OverBuffer => Some(Excuse::new(
                format!("buffer.memory={}", table.output.as_ref()?.config.buffer_memory),
                "The producer of the group's results has no room for a record, or for a batch of batch.size, and the group does not get past them.",
            )),
            Reason::NoOffsetsTopic => Some(Excuse::new(
                format!("offsets.topic.replication.factor={}", broker.group.offsets_topic_replication_factor),
                "There are fewer brokers than the topic of committed offsets has copies: it cannot be created, and no group works without it.",
            )),
            Reason::NoTransactionLog => Some(Excuse::new(
                format!(
                    "transaction.state.log.replication.factor={}",
                    broker.transaction.state_log_replication_factor
                ),
                "There are fewer brokers than the log of transactions has copies: it cannot be created, and no transaction begins without it.",
            )),
            Reason::TimeoutRefused => Some(Excuse::new(
                format!("transaction.max.timeout.ms={}", broker.transaction.max_timeout_ms),
                "A producer that asks for a longer transaction.timeout.ms is refused, and no transaction begins.",
            )),
            Reason::IdExpires => Some(Excuse::new(
                format!("transactional.id.expiration.ms={}", broker.transaction.id_expiration.as_millis()),
                "The coordinator forgets a producer that is idle for so long. A member that starts again is idle until it has joined its group.",
            )),
            Reason::FetchTimesOut => Some(Excuse::new(
                format!(
                    "fetch.max.wait.ms={}, request.timeout.ms={}",
                    table.config.fetch_max_wait.as_millis(),
                    table.config.request_timeout.as_millis()
                ),
                "Brokers wait with the answer until there are fetch.min.bytes, and the consumer gives the request up before it comes.",
            )),
            Reason::SilentCoordinator => Some(Excuse::new(
                format!(
                    "max.poll.interval.ms={}",
                    table.config.membership.as_ref()?.max_poll_interval.as_millis()
                ),
                "A member waits for the answer to its JoinGroup as long as a rebalance may take, and nothing tells it that the machine of the coordinator has lost its power.",
            )),
            Reason::Refused(error) => refusal::excuse(run, table, error),
            Reason::Unknown => None,
        }
    }
}
