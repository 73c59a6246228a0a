//! Compares a mirrored partition with its source, and counts what a failover loses, skips and repeats.
//!
//! A [`Journal`] notes what the real mirror reads and what the target acknowledges. At the end of a run, both logs are read, and a
//! [`Pair`] says for each record of the target which offset of the source it is a copy of. The mirror adds nothing to a record, so a
//! copy that was never acknowledged is known by its content.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod exposure;
mod journal;
mod pair;
#[cfg(test)]
mod tests;

pub use exposure::Exposure;
pub use journal::{Content, Journal, Shared};
pub use pair::{Absence, Copy, Log, Pair};
