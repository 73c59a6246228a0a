//! Runs the load of a scenario against a real Kafka cluster, and judges what its clients see: `tribunal bench`. [`survey`] goes the
//! other way, from a cluster to a scenario.
//!
//! ```text
//! plan -> workload -> run: clients, faults, probes, final read -> verify -> result -> a campaign, as of simulated runs
//! ```
//!
//! [`beside`] then simulates the same load, and calibrates the simulation.
//!
//! Everything but [`real`] is generic over a [`Host`], so the tests run it in the simulation.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

pub mod beside;
mod board;
mod client;
mod faults;
mod final_read;
pub mod generated;
mod host;
pub mod real;
mod redpanda;
mod result;
mod run;
mod search;
mod sizes;
pub mod survey;
#[cfg(test)]
mod tests;
mod timing;
mod topics;
mod trail;
mod value;
mod verify;
mod view;
mod workload;

pub use board::Interrupts;
pub use host::Access;
pub use run::Progress;
pub use sizes::Sizes;
pub use tribunal_sim::campaign::search::Bound;
pub use workload::{Style, set_duration};

/// Names in one line.
const LISTED_MAX: usize = 6;

fn in_short(names: impl Iterator<Item = String>) -> String {
    let all: Vec<String> = names.collect();
    let more =
        if all.len() > LISTED_MAX { format!(" and {} more", all.len() - LISTED_MAX) } else { String::new() };
    all[..all.len().min(LISTED_MAX)].join(", ") + &more
}

/// A duration as the artifact has it.
fn nanos(time: std::time::Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// A size in the largest unit that gives it a whole digit: `10.0 GiB`.
#[must_use]
pub fn size(bytes: u64) -> String {
    let unit = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")]
        .into_iter()
        .find(|(shift, _)| bytes >> shift > 0);
    unit.map_or_else(
        || format!("{bytes} B"),
        |(shift, unit)| format!("{:.1} {unit}", bytes as f64 / (1_u64 << shift) as f64),
    )
}
