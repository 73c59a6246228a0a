//! A schema registry for tests, and Avro, Protobuf and JSON Schema in Confluent's wire format. The caller owns the socket.
//!
//! It serves the part of Confluent's API that serializers and deserializers use. It checks compatibility as that
//! registry does, and responds with an error where it cannot. No schema can be deleted. There are no contexts, associations,
//! metadata or rules. Schemas that differ only in layout have the same id, and so have Avro schemas that spell a name differently,
//! and Protobuf schemas that differ only in comments and custom options.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod api;
mod avro;
mod beside;
mod compatibility;
mod identity;
mod json;
mod literals;
mod protobuf;
mod schema;
mod store;
mod walk;
mod wire;

use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

pub use avro::JsonEncoding;
pub use compatibility::Level;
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
/// The most types, fields, symbols and other declarations in an Avro or Protobuf schema, with those that it refers to.
pub const MAX_DECLARATIONS: usize = 20_000;
/// The most bytes in a name with its namespace or package.
pub const MAX_NAME_BYTES: usize = 500;
/// The most parts of such a name.
pub const MAX_NAME_PARTS: usize = 50;
/// How deep Avro records may be defined within each other.
pub const MAX_NESTING: usize = 32;
/// The most bytes in the `.avsc` files that are searched for a named type.
pub const MAX_FOLDER_BYTES: usize = 16 << 20;
/// The most bytes of schemas that one check of compatibility compares. The new schema counts once for each earlier version.
pub const MAX_COMPARED_BYTES: usize = 8 << 20;
/// The most bytes in a key or value, encoded or as JSON.
pub const MAX_RECORD_BYTES: usize = 4 << 20;
/// The most values in a key or value. Every 32 bytes of a name or a string count as one more.
/// It is also the most steps in a check of compatibility.
pub const MAX_VALUES: usize = 1 << 20;
/// How deep values and types may be nested. An Avro union is a level of its own.
pub const MAX_DEPTH: usize = 100;

/// Schemas by id and by subject. The default is empty, and kept in memory.
#[derive(Debug, Default)]
pub struct Registry(Mutex<Store>);

impl Registry {
    /// An empty registry in memory, whose subjects have this compatibility level.
    #[must_use]
    pub fn with_level(level: Level) -> Registry {
        let registry = Registry::default();
        registry.store().levels.insert(None, level);
        registry
    }

    /// A registry that is kept in `file`, which is created if need be. A schema is durable before its id is given out.
    pub fn open(file: &Path) -> io::Result<Registry> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", file.display()));
        Ok(Registry(Mutex::new(Store::open(file).map_err(named)?)))
    }

    fn store(&self) -> MutexGuard<'_, Store> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
