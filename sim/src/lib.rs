//! Deterministic simulation of Kafka-protocol clusters: runtime, faults, scenarios, checkers.
//!
//! `ARCHITECTURE.md` beside this crate's sources has the map, and walks one record from the scenario to the page.
//! Each room uses only rooms before it:
//!
//! `scenario` turns a file into plans; `runtime` runs processes on virtual time; `evidence` is what clients saw and
//! machines said; `ledger` records the harm done to logs; `checker` finds what went wrong in it; `run` turns a plan and a seed into a finished run; `judge` says
//! which settings explain what was found; `campaign` runs variants and seeds and sums them up; `report` makes the
//! artifact of a report; `cli` is the command.

pub mod campaign;
pub mod checker;
pub mod cli;
pub mod evidence;
pub mod judge;
pub mod ledger;
pub mod report;
pub mod run;
pub mod runtime;
#[cfg(test)]
mod sample;
pub mod scenario;
pub mod served;
