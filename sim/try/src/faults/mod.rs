//! Faults for real clients: the control port of `tribunal serve`, and the faults of `tribunal try`.
//!
//! Both read a fault with the words of a scenario (`fault`), find its targets on a [`Stage`](tribunal_stage::Stage) (`world`), and let
//! it act (`firing`). Nothing here is deterministic.

mod control;
mod fault;
mod file;
mod firing;
mod keys;
mod schedule;
mod topics;
mod world;

pub use control::{Control, ENTRIES_MAX, FAULTS_MAX};
pub use fault::{BURST_MAX, PARTITIONS_MAX};
pub use file::{INSTANCES_MAX, InputTable, LoadTable, STANDARD, TrialFile};
pub use keys::told;
pub use schedule::play;
pub use topics::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX, TOPIC_TIME_MAX};
