//! The report as a whole: what a page must have, and that it gives back what it was made of.

mod artifact;
mod extremes;
mod headline;
mod html;
mod load_test;
mod overview;
mod page;
mod sample;
