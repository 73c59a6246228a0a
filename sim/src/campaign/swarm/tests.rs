//! Drawn worlds.
