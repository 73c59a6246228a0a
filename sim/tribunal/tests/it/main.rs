//! Tests of the command, one binary.

#![expect(clippy::disallowed_methods, reason = "these tests run real processes")]

#[cfg(unix)]
mod access;
mod answers;
mod anywhere;
mod chance;
mod cli;
mod command;
mod connect;
mod control;
mod examples;
mod explanations;
mod headlines;
mod imports;
mod limits;
mod listing;
mod manual;
mod names;
mod output;
mod ports;
mod programs;
mod providers;
mod real_clusters;
mod regressions;
mod replay;
mod scale;
mod schemas;
mod screen;
mod search;
mod secrets;
mod serve;
mod settings_files;
mod shards;
mod shrink;
mod stage;
mod story;
mod streams;
mod surroundings;
mod survey;
mod swarm;
mod terminal;
mod varying_load;
mod versions;
mod windowed_keys;
