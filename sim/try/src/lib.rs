//! Runs a real Kafka application against a [`Stage`](tribunal_stage::Stage), feeds it, and judges it: what `tribunal try` does
//! between its faults.
//!
//! - `setup` says what is tried, and `feed` makes records, each with a number of its own.
//! - `application` runs the processes.
//! - `evidence` follows each record from its send to its commits, and to the outputs that contain its number.
//! - `trial` takes the application through the phases. It learns without faults which outputs a record should have (`matching`), and
//!   decides when the application has stopped working (`progress`).
//! - `verdict` judges the rest when the processes have ended.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod application;
mod command;
mod evidence;
pub mod faults;
mod feed;
mod log;
mod matching;
mod progress;
mod setup;
mod trial;
mod verdict;

pub use command::{COMMAND_MAX, COMMAND_OUTPUT, FAILURE_OUTPUT_BYTES};
pub use evidence::totals::KEYS_MAX;
pub use feed::{CALL_MAX, CALLS_MAX, INPUT_FILE, Input, LINE_BYTES_MAX, Load, RECORDS_MAX};
pub use log::LOG_BYTES_MAX;
pub use setup::{Hooks, Promise, Service, Setup};
pub use trial::{CATCH_UP_MAX, Trial};
