//! The settings of a worker and its connectors, under Kafka's names. A setting is supported, listed as having no effect, or
//! refused by name.

mod connector;
mod files;
mod settings;
#[cfg(test)]
mod tests;
mod unsupported;
mod worker;

pub use connector::{ConnectorConfig, ErrorHandling, SinkConfig, SourceConfig};
pub use files::parse;
pub use settings::{Settings, log_without_effect};
pub use unsupported::is_of_distributed_worker;
pub use worker::{OffsetStorage, WorkerConfig, is_class};
