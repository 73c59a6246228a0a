//! The metrics of brokers and controllers for Prometheus: what `tribunal serve --metrics` runs.
//!
//! Processes put snapshots on a [`Board`]. `series` gives their values the names of Strimzi's JMX exporter rules and of Kafka
//! Exporter, `text` encodes those, and [`Server`] answers scrapes.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod board;
mod series;
mod server;
mod text;

pub use board::Board;
pub use series::{Labels, metric_names, samples};
pub use server::Server;
