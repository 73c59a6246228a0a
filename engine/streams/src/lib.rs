//! Stream processing with the semantics of Kafka Streams.
//!
//! A topology is a function that connects operators on a [`Builder`]. The types of keys and values are their serdes.
//!
//! ```
//! use std::time::Duration;
//!
//! use tribunal_streams::{Builder, TestDriver, TimeWindows, Windowed};
//!
//! fn clicks_per_minute(builder: &Builder) {
//!     builder
//!         .stream::<String, String>("clicks")
//!         .group_by_key()
//!         .windowed_by(TimeWindows::tumbling(Duration::from_secs(60)))
//!         .count("counts")
//!         .final_results()
//!         .to("clicks-per-minute");
//! }
//!
//! let mut test = TestDriver::new(clicks_per_minute)?;
//! for at in [1_000, 2_000, 60_000] {
//!     test.pipe("clicks", "alice", "home", at)?;
//! }
//! let results = test.read::<Windowed<String>, i64>("clicks-per-minute")?;
//! assert_eq!((results[0].key.key.as_str(), results[0].value), ("alice", 2));
//! # Ok::<(), tribunal_streams::Error>(())
//! ```
//!
//! An [`Application`] runs the same function against a cluster. Both drive a [`Task`], which has no clock and does no I/O.

mod error;
mod inputs;
mod plan;
mod record;
mod runtime;
mod serdes;
mod store;
mod task;
mod test_driver;
mod topology;
mod window;

pub use error::Error;
pub use plan::{Plan, SubTopology};
pub use record::{Output, RawRecord, Record};
pub use runtime::{Application, Config, Event, Observer, ProcessingGuarantee, internal_topics};
pub use serdes::{Field, Json, Serde, SerdeError, ToField};
#[cfg(feature = "persistent")]
pub use store::FileBackend;
pub use store::{Backend, Batch, MemoryBackend};
pub use task::{Dropped, OnUnreadable, Task};
pub use test_driver::TestDriver;
pub use topology::{
    Branches, Builder, GroupedStream, GroupedTable, KeyValueStore, Processor, ProcessorContext, Punctuation,
    SessionStream, Stream, Table, WindowedStream, WindowedTable,
};
pub use window::{JoinWindows, Session, SessionWindows, TimeWindows, Windowed};
