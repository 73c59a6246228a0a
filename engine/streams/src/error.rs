//! Why an application stops.

use tribunal_engine::client::ClientError;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;

use crate::SerdeError;

/// Why a topology cannot be built, or an application cannot go on.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The topology function asks for something impossible.
    #[error("invalid topology: {0}")]
    Topology(String),
    /// A setting does not exist or has a bad value.
    #[error("invalid settings: {0}")]
    Config(String),
    /// The topics of the cluster do not fit the topology.
    #[error("{0}")]
    Topics(String),
    /// A record of a source topic cannot be read, and the application is set to stop then.
    #[error(
        "cannot read the record at offset {offset} of {partition}: {problem}. To go on after such records, use \
         OnUnreadable::Skip or OnUnreadable::DeadLetter"
    )]
    Unreadable {
        /// Its partition.
        partition: TopicPartition,
        /// Its offset.
        offset: i64,
        /// What is wrong with it.
        problem: SerdeError,
    },
    /// A key or a value cannot be serialized.
    #[error("cannot serialize a key or a value: {0}")]
    Serialize(SerdeError),
    /// A state store cannot be read or written.
    #[error("state store {store}: {problem}")]
    Store {
        /// Its name.
        store: String,
        /// What went wrong, and what to do.
        problem: String,
    },
    /// The cluster refuses something, and would refuse it again.
    #[error("cannot {action}: {error}")]
    Cluster {
        /// What was tried: `create topic counts-changelog`.
        action: String,
        /// The answer.
        error: ClientError,
    },
    /// A source or a changelog cannot be fetched: a permission is missing, or a batch is corrupt.
    #[error("cannot fetch {partition}: {error}. {}", remedy(*error))]
    Fetch {
        /// The partition.
        partition: TopicPartition,
        /// What the broker has answered, or what is wrong with the batch.
        error: ErrorCode,
    },
    /// A custom processor has failed.
    #[error("a processor failed: {0}")]
    Processor(Box<dyn std::error::Error + Send + Sync>),
}

fn remedy(error: ErrorCode) -> &'static str {
    match error {
        ErrorCode::TopicAuthorizationFailed => "Allow the application to READ this topic",
        ErrorCode::CorruptMessage | ErrorCode::InvalidRecord => {
            "A batch is corrupt: elect a replica with an intact log, or in a source move the group's offset past the batch"
        }
        _ => "The log of the partition's leader may have the cause",
    }
}

impl Error {
    /// The error of a custom processor, which stops the application.
    pub fn processor(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
        Error::Processor(error.into())
    }
}
