//! Runs the plans of a scenario in a simulated Kafka cluster, and judges them. `ARCHITECTURE.md` beside this crate's sources
//! describes its modules, and follows one record from the scenario to the report.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

pub mod campaign;
pub mod checker;
pub mod evidence;
pub mod judge;
pub mod ledger;
pub mod report;
pub mod run;
#[cfg(test)]
mod sample;
