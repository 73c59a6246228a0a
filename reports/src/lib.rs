//! A run artifact in, one HTML file out. Knows nothing of engine or simulation.
//!
//! [`artifact`] is the data, [`render`] the page, [`extract`] the way back: the page embeds its artifact, so one
//! file explains and reproduces a run. [`headline`] gives the terminal the same first sentences, [`mod@format`] the
//! same numbers, [`glossary`] the same words. Everything here is a pure function: no clock, no randomness, no file, no network, no font metrics.

pub mod application;
pub mod artifact;
pub mod format;
pub mod glossary;
pub mod swarm;

mod backlog;
mod catch_up;
mod chart;
mod comparison;
mod connectors;
mod costs;
mod embed;
mod fault_grid;
mod group_figures;
mod headline;
mod load_test;
mod page;
mod readers;
mod sends;
mod sites;
mod streams;
mod throughput;
mod variant;
mod violations;

pub use backlog::heaped_up;
pub use comparison::{ELIGIBLE_REPLICAS, much_longer, price_of};
pub use embed::{REPORT_BYTES_MAX, extract};
pub use fault_grid::{FaultCell, FaultGrid};
pub use group_figures::{GROUP_FIGURES, GroupFigure};
pub use headline::{Headline, failed_run, first_unmet, headline};
pub use load_test::{LOAD_PERCENTILES, LoadCurve, LoadPoint, LoadTest};
pub use page::{favicon, render, render_application, render_load_test, render_swarm, title};
pub use readers::{lasted, price_of_shorter};
pub use throughput::UNLIMITED_LATENCY;
pub use variant::are_of_retention;
