//! The connectors of Kafka's quickstart: lines of a file into a topic, and back. They use the real file system on every platform.

mod sink;
mod source;

pub use sink::FileSink;
pub use source::FileSource;
