//! Kafka clients over the same traits as the shell: producer, consumer, admin.
//!
//! [`Kafka`] is the short way to them.
//!
//! Plain async code, `!Send`, shared by `Rc`. A client owns its connections and one metadata task; a producer
//! adds one sender task, a consumer does its work inside `poll`; in a group it adds one task, and one for each commit
//! that nobody waits for. There is no task per request and none per record. Every operation ends in an [`Outcome`]: done, provably without effect, or unknown.

pub mod admin;
mod backoff;
mod bootstrap;
pub mod cluster;
pub mod connection;
pub mod consumer;
mod coordinator;
mod exactly_once;
mod kafka;
mod metrics;
mod offsets;
pub mod outcome;
pub mod producer;
mod refusal;
mod setbacks;
mod signal;
#[cfg(test)]
mod test_broker;

pub use admin::{Admin, ClusterDescription};
pub use bootstrap::Bootstrap;
pub use cluster::{ClusterConfig, Leader};
pub use connection::ConnectionError;
pub use consumer::{
    Callback, ConsumedRecord, Consumer, ConsumerEvent, GroupMetadata, OffsetMetadata, Offsets, Position,
    RebalanceListener, SubscribeError,
};
pub use exactly_once::{ExactlyOnce, Round};
#[cfg(feature = "serve")]
pub use kafka::block_on;
pub use kafka::{Kafka, SecurityError};
pub use metrics::MetricsReader;
pub use outcome::{ClientError, Effect, Outcome, effect};
pub use producer::{BeginError, Headers, Producer, ProducerRecord, RecordMetadata, Transaction};
pub use refusal::Refusal;
pub use setbacks::Setbacks;
pub use tribunal_security::{ClientSecurity, Security};

pub use crate::id::TopicPartition;
pub use crate::message::NewTopic;
