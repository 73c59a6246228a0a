//! Tests of the command, one binary.

mod anywhere;
mod cli;
mod command;
mod examples;
mod explanations;
mod listing;
mod manual;
mod names;
mod regressions;
mod serve;
mod shards;
mod shrink;
