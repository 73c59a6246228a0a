//! The version of this build.

/// The package's version and a hash of the sources (`build.rs`). Every report names it, because only the same build replays a run.
pub(crate) const VERSION: &str = env!("TRIBUNAL_VERSION");
