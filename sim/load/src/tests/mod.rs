//! The load and its verifier inside the simulation, where the truth is known.

mod runs;
mod worlds;
