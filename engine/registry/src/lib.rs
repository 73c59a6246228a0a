//! A schema registry for tests, and Avro, Protobuf and JSON Schema in Confluent's wire format. The caller owns the socket.
//!
//! It serves the part of Confluent's API that serializers and deserializers use. Compatibility is not enforced: every schema is
//! compatible with every other, and a new compatibility level is accepted and forgotten. Nothing can be deleted. There are no
//! contexts, associations, metadata or rules. Schemas that differ only in layout have the same id, and so have Protobuf schemas
//! that differ only in comments and custom options.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod api;
mod avro;
mod json;
mod protobuf;
mod schema;
mod store;
mod walk;
mod wire;

use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

pub use schema::Schema;
use store::Store;
pub use wire::Encoder;

/// The most versions in a registry, of all subjects together.
pub const MAX_VERSIONS: usize = 10_000;
/// The most bytes in a registry, and so in its file.
pub const MAX_REGISTRY_BYTES: usize = 64 << 20;
/// The most bytes in a schema, together with those that it refers to.
pub const MAX_SCHEMA_BYTES: usize = 1 << 20;
/// The most bytes in the body of a request, where a schema is escaped.
pub const MAX_REQUEST_BYTES: usize = 4 * MAX_SCHEMA_BYTES;
/// The most schemas that one refers to, directly or not.
pub const MAX_REFERENCES: usize = 100;
/// The most bytes in a key or value, encoded or as JSON.
pub const MAX_RECORD_BYTES: usize = 4 << 20;
/// The most values in a key or value. Every 32 bytes of a name or a string count as one more.
pub const MAX_VALUES: usize = 1 << 20;
/// How deep values may be nested. An Avro union is a level of its own.
pub const MAX_DEPTH: usize = 100;

/// Schemas by id and by subject. The default is empty, and kept in memory.
#[derive(Debug, Default)]
pub struct Registry(Mutex<Store>);

impl Registry {
    /// A registry that is kept in `file`, which is created if need be. A schema is durable before its id is given out.
    pub fn open(file: &Path) -> io::Result<Registry> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", file.display()));
        Ok(Registry(Mutex::new(Store::open(file).map_err(named)?)))
    }

    fn store(&self) -> MutexGuard<'_, Store> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
