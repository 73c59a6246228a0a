//! Tests of the engine from outside, one binary: golden dialogues over a small cluster, the museum of protocol bugs, members of
//! groups, what readers are answered, what brokers leave behind, what real clients need, where Kafka's answer is one of several,
//! and the rules of the tree.

mod admin;
mod backlog;
mod choices;
mod client;
mod dialogue;
mod gathering;
mod groups;
mod in_sync;
mod lost_disks;
mod lost_metadata;
mod lz4_frames;
mod mini_cluster;
mod museum;
mod preparing;
mod quirks;
mod quorum;
mod rates;
mod reading;
mod reassigning;
mod stopping;
mod tidy;

/// The clients' test platform is compiled here a second time, and names these.
use tribunal_engine::{driver, id, storage, time};
