//! Renders results as one HTML file. It decides nothing: verdicts, rankings and headlines come from `tribunal-results`.
//!
//! [`render`] makes the page and [`extract`] is the way back: the page embeds its data, so one file explains and reproduces a run.
//! Everything here is a pure function: no clock, no randomness, no file, no network, no font metrics.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod chart;
mod embed;
mod page;

pub use embed::{REPORT_BYTES_MAX, extract};
pub use page::{
    favicon, render, render_application, render_finding, render_load_test, render_outage, render_swarm, title,
};
