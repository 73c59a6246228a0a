//! A cluster of real processes for real clients: what `tribunal serve` runs.
//!
//! `properties` and `settings` turn files and flags into checked settings; `cluster` lays a whole cluster out in one
//! operating-system process, `node_file` one node of a larger one; both are [`Member`]s. `members` opens every
//! directory and every port before anything starts, so that a mistake changes nothing; `running` starts the
//! members, waits, and stops them.
//!
//! The engine and its shell are the simulation's; only the platform is another (`tribunal_engine::driver::real`).
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod bootstrap;
mod cluster;
mod controllers;
mod log;
mod members;
mod memory;
mod node_file;
mod private;
mod properties;
mod providers;
mod replaced;
mod running;
mod secure;
mod security;
mod security_names;
mod settings;

pub use cluster::{ClusterPlan, Data, SCHEMAS_FILE};
pub use log::{Level, hear, hear_at, start_log};
pub use members::{Member, Open, ServeError};
pub use memory::use_small_pages;
pub use node_file::NodePlan;
pub use private::keep_new_files_private;
pub use properties::{Given, Origin, Problem, ServerProperties};
pub use running::{Ending, Running, Wake};
pub use secure::Secured;
pub use security_names::is_setting as is_security_setting;
