//! Tests of the simulation, one binary.

mod check_marks;
mod commits;
mod connections;
mod diagnostics;
mod effects;
mod hostile_bytes;
mod judged;
mod library;
mod networks;
mod overlapping_faults;
mod scenario_plan;
mod scenario_text;
mod similar_tables;
