//! The connectors of a plan, each with its database.

use tribunal_capture_model::Workload;
use tribunal_connect::WorkerConfig;
use tribunal_connect::capture::CaptureConfig;
use tribunal_connect::config::{OffsetStorage, SourceConfig};
use tribunal_engine::config::{ProducerConfig, Properties};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use super::Plan;

/// How long a dead connection can last, at the worker and then at the database.
const DEAD_CONNECTION: Duration = Duration::from_secs(120);
/// With longer intervals between offset flushes, a run is undecided unless `settle` is stated.
const CONNECTOR_WAIT_MAX: Duration = Duration::from_secs(1800);

/// `[connector.NAME]` and the `[database.NAME]` that it captures.
#[derive(Clone, PartialEq, Debug)]
pub struct ConnectorPlan {
    /// Name of its table.
    pub name: String,
    /// Name of the database's table.
    pub database: String,
    /// The database's tables and transactions.
    pub workload: Workload,
    /// The worker's settings.
    pub worker: WorkerConfig,
    /// Those that the worker reads for the connector, as they are given to it.
    pub given: Properties,
    /// The same, read.
    pub source: SourceConfig,
    /// Those of capture.
    pub capture: CaptureConfig,
    /// Those of its producer, with defaults.
    pub producer: ProducerConfig,
    /// The topic of each table.
    pub topics: Vec<TopicName>,
}

impl ConnectorPlan {
    /// The name of the worker's host.
    #[must_use]
    pub fn worker_host(&self) -> String {
        worker_host(&self.name)
    }

    /// The name of the database's host.
    #[must_use]
    pub fn database_host(&self) -> String {
        database_host(&self.database)
    }

    /// Both.
    #[must_use]
    pub fn hosts(&self) -> Vec<String> {
        vec![self.worker_host(), self.database_host()]
    }

    /// The topic of its source offsets, unless they are in a file.
    #[must_use]
    pub fn offsets_topic(&self) -> Option<&str> {
        match &self.worker.offsets {
            OffsetStorage::Topic(topic) => Some(&topic.name),
            OffsetStorage::File(_) => None,
        }
    }

    /// Whether its worker writes a topic.
    #[must_use]
    pub fn writes(&self, topic: &TopicName) -> bool {
        self.topics.contains(topic) || self.offsets_topic() == Some(topic.as_str())
    }

    /// How long the slot may take to reach the end of the log, once the cluster works and there is nothing more to write.
    #[must_use]
    pub fn time_to_confirm(&self) -> Duration {
        let (worker, capture) = (&self.worker, &self.capture);
        let waits =
            [worker.flush_interval, worker.flush_timeout, capture.status_interval, capture.retry_wait];
        waits.into_iter().fold(DEAD_CONNECTION, |all, wait| all.saturating_add(wait.saturating_mul(2)))
    }
}

/// The name of the host that runs a connector's worker.
pub fn worker_host(connector: &str) -> String {
    format!("{connector}-worker")
}

/// The name of a database's host.
pub fn database_host(database: &str) -> String {
    format!("{database}-database")
}

impl Plan {
    /// The connector of a table.
    #[must_use]
    pub fn connector(&self, name: &str) -> Option<&ConnectorPlan> {
        self.connectors.iter().find(|connector| connector.name == name)
    }

    /// A connector may need its time to confirm once to capture the last change, and once more to confirm it.
    pub(super) fn time_for_connectors(&self) -> Duration {
        let longest = self.connectors.iter().map(ConnectorPlan::time_to_confirm).max().unwrap_or_default();
        longest.min(CONNECTOR_WAIT_MAX) * 2
    }
}
