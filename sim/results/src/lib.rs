//! The results of a run, and what they say. It knows neither the engine nor the simulation.
//!
//! [`artifact`] is the data of `run.json`. [`headline`] gives the terminal and the report the same first sentences, [`mod@format`]
//! the same numbers, and [`glossary`] the same words. Everything here is a pure function.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

pub mod application;
pub mod artifact;
mod assumptions;
pub mod format;
pub mod glossary;
pub mod swarm;

mod backlog;
mod bench;
mod benchmark;
pub mod beside;
mod catch_up;
mod cause;
mod comparison;
mod connectors;
mod costs;
mod events;
pub mod fault_grid;
pub mod gate;
pub mod group_figures;
pub mod headline;
mod impact;
pub mod load_test;
mod moves;
pub mod operations;
mod readers;
pub mod resources;
mod scale;
mod search;
mod sends;
mod sites;
mod streams;
pub mod throughput;
pub mod variant;
mod violations;

pub use backlog::heaped_up;
pub use bench::TextTable;
pub use benchmark::Benchmark;
pub use cause::{Cause, Condition, Explanation};
pub use comparison::{ELIGIBLE_REPLICAS, much_longer, price_of};
pub use fault_grid::{FaultCell, FaultGrid};
pub use group_figures::{GROUP_FIGURES, GroupFigure};
pub use headline::{Headline, Word, failed_run, first_unmet, headline, objection};
pub use impact::{out_of_sync, worse};
pub use load_test::{LOAD_PERCENTILES, LoadCurve, LoadPoint, LoadTest};
pub use readers::{lasted, price_of_shorter};
pub use throughput::UNLIMITED_LATENCY;
pub use variant::{FigureCell, FigureRow};
