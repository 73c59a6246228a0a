//! A measurement, and the simulation of the same load.

use serde::{Deserialize, Serialize};

use super::Spread;

/// Both sides of one variant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beside {
    /// The label of the variant.
    pub variant: String,
    /// Why it was not simulated; absent if it was.
    pub not_simulated: Option<String>,
    /// The number of simulated runs.
    pub seeds: u64,
    /// The time under load of each.
    pub duration_ns: u64,
    /// Whether the scenario or `--profile` gave figures of the hardware.
    pub has_own_hardware: bool,
    /// The figures that either side has.
    pub figures: Vec<BesideFigure>,
    /// Of the guarantees that clients can observe, those that did not hold in some measured run: `no-duplicates allowed`.
    pub measured_verdicts: Vec<String>,
    /// The same of the simulated runs.
    pub simulated_verdicts: Vec<String>,
}

/// One figure, over the runs of each side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BesideFigure {
    /// `produce p99`.
    pub name: String,
    /// What its numbers are.
    pub unit: Unit,
    /// On the cluster.
    pub measured: Spread,
    /// In the simulation.
    pub simulated: Spread,
}

/// What a number is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// Records per second.
    PerSecond,
    /// Nanoseconds.
    Nanoseconds,
    /// Records.
    Records,
}
