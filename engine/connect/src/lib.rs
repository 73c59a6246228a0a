//! A standalone Kafka Connect worker, with file connectors and change data capture for PostgreSQL.
//!
//! A [`Worker`] runs connectors with our clients, on any platform. [`Worker::add`] takes one of the built-in connectors by its
//! `connector.class`. Your own implement [`Source`] or [`Sink`]:
//!
//! ```
//! use std::time::Duration;
//!
//! use tribunal_connect::{Error, Positions, Source, SourceEvent, SourcePartition, SourceRecord, Value};
//!
//! /// Writes the numbers up to 100 to a topic.
//! struct Numbers {
//!     last: i64,
//! }
//!
//! impl Source for Numbers {
//!     async fn start(&mut self, stored: &Positions) -> Result<(), Error> {
//!         self.last = stored.get(&SourcePartition::default()).and_then(Value::as_integer).unwrap_or(0);
//!         Ok(())
//!     }
//!
//!     async fn poll(&mut self, _limit: Duration) -> Result<Option<Vec<SourceEvent>>, Error> {
//!         self.last += 1;
//!         let record = SourceRecord::new("numbers", Value::from(self.last));
//!         let event = SourceEvent::new(SourcePartition::default(), vec![record]).ends_at(self.last.into());
//!         Ok((self.last <= 100).then(|| vec![event]))
//!     }
//! }
//! ```
//!
//! The worker logs through the `tracing` crate.

pub mod capture;
pub mod config;
mod converter;
mod error;
mod file;
mod jackson;
pub mod limits;
mod postgres;
mod sink;
mod source;
mod value;
mod worker;

pub use config::{ConnectorConfig, Settings, WorkerConfig};
pub use converter::Converter;
pub use error::Error;
pub use file::{FileSink, FileSource};
pub use postgres::{Postgres, PostgresConfig};
pub use sink::{Rejected, Sink, SinkRecord};
pub use source::{Positions, Source, SourceEvent, SourcePartition, SourceRecord};
pub use value::{Data, Schema, Value};
pub use worker::{Failed, Worker};
