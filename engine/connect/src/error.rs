//! Why a connector cannot start or go on.

/// Why a connector cannot start or go on. Each text says what happened and what to do, and contains no password.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Settings that are missing, invalid or not supported, with one problem for each.
    #[error("{}", .0.join("\n"))]
    Config(Vec<String>),
    /// A failure that may pass, such as a lost connection. The worker repeats the call.
    #[error("{0}")]
    Retriable(String),
    /// A failure that would happen again. The connector stops.
    #[error("{0}")]
    Fatal(String),
}
