//! The largest input that a worker accepts.

/// A line of the file source.
pub const LINE_BYTES_MAX: usize = 16 << 20;
/// The file with the offsets of the sources.
pub const OFFSETS_FILE_BYTES_MAX: u64 = 64 << 20;
/// A message of PostgreSQL, and so a row.
pub const MESSAGE_BYTES_MAX: usize = 256 << 20;
