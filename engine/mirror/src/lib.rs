//! Mirrors topics and group offsets between Kafka clusters, with the settings and record formats of MirrorMaker 2 (KIP-382).
//!
//! [`MirrorConfig`] reads `mm2.properties`. Each [`Flow`] copies one direction: a source connector on a Connect worker copies the
//! records, and beside it run the offset syncs, the checkpoints, the sync of group offsets and the heartbeats. [`status`] says how
//! far a flow has come. Everything logs through the `tracing` crate.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod ask;
mod checkpoints;
mod config;
mod creation;
mod flow;
mod groups;
mod heartbeats;
mod inventory;
mod new_copy;
mod owner;
mod policy;
mod position;
mod probe;
mod records;
mod replay;
mod settings;
mod sight;
mod source;
mod status;
mod syncs;
mod tail;
mod topics;
mod translation;

pub use config::{CLUSTERS_MAX, Filter, FlowConfig, MirrorConfig};
pub use flow::{Flow, Observer};
pub use policy::Policy;
pub use records::{Checkpoint, Heartbeat, OffsetSync};
pub use status::{Doubt, GroupStatus, PartitionStatus, Status, status};
