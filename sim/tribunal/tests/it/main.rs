//! Tests of the command, one binary.

mod anywhere;
mod cli;
mod examples;
mod explanations;
mod manual;
mod serve;
mod shards;
