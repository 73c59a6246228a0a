//! Faults for real clients: the control port of `tribunal serve`, and the faults of `tribunal try`.
//!
//! Both read a fault with the words of a scenario (`fault`), find its targets on a [`Stage`](tribunal_stage::Stage) (`world`), and let
//! it act (`firing`). Nothing here is deterministic.

#![expect(clippy::disallowed_methods, reason = "no run reaches a real cluster")]

mod control;
mod fault;
mod file;
mod firing;
mod keys;
mod schedule;
mod world;

pub use control::Control;
pub(crate) use control::{ENTRIES_MAX, FAULTS_MAX};
pub(crate) use fault::{BURST_MAX, PARTITIONS_MAX};
pub(crate) use file::{INSTANCES_MAX, InputTable, STANDARD, TrialFile};
pub(crate) use keys::told;
pub(crate) use schedule::play;
