//! The log of one partition: segments of record batches, their sparse indexes, the leader-epoch cache, the
//! state of idempotent producers.
//!
//! A [`PartitionLog`] is a value. It emits disk operations into a [`LogIo`] and hears of their end through
//! [`PartitionLog::complete`]; it never touches a file and never waits. Three cursors say how far the writes
//! are ([`Progress`](crate::storage::Progress)): what is accepted defines the log end offset, what is submitted
//! can be read, what is durable survives a power loss.
//!
//! Files, named as Kafka names them, in the directory `topic-partition`:
//! `00000000000000000000.log` (the batches from that offset on), beside it `.index` and `.timeindex` once the segment
//! is closed, or the log is and the segment has an entry for them, `.snapshot` (the producers at that offset), `.txnindex`
//! (transactions that were aborted in the segment), `leader-epoch-checkpoint`, `partition.metadata` (the id of the topic), and
//! checkpoints of the log start offset, the cleaner and the gaps it leaves.
//! The recovery points of all logs are in one file beside the directories ([`RecoveryPoints`]). The log files are the
//! truth: whatever else is missing or damaged is built anew from them.
//!
//! In memory are the sparse indexes (an entry for every `index.interval.bytes`) and the exact places of the last few
//! batches. A closed segment is synced, as Kafka does it, in the background: appends do not wait for it.
//!
//! Only [`PartitionLog::recover`] is asynchronous: it runs at boot, before anything is promised to anybody.
//!
//! Deliberately absent: the high watermark (a matter of the replica).

mod aborted;
mod checkpoint;
mod clean_shutdown;
mod compaction;
mod epoch_cache;
mod epoch_check;
mod foreign;
mod index;
mod io;
pub(crate) mod noted;
mod owner;
mod partition_log;
pub(crate) mod producer_state;
mod producers;
mod read;
mod read_back;
mod recovery;
mod recovery_point;
mod retention;
mod scan;
mod segment;
mod tail;
mod timestamp;
mod truncation;

#[cfg(test)]
pub(crate) mod tests;

pub use clean_shutdown::{CleanShutdown, ClosedLog};
pub use compaction::{Compacted, CompactionBuffers};
pub use epoch_cache::{EpochCache, EpochCheckpointError, EpochEnd, EpochEntry};
pub use foreign::{name_before_stray, stray_directory};
pub(crate) use io::Turn;
pub use io::{LogCompletion, LogIo};
pub use owner::FILE as OWNER_FILE;
pub use partition_log::{AppendError, PartitionLog, directory_of};
pub use producer_state::{Checked, ProducerBatch, ProducerStates, SequenceError};
pub use read::{OutOfRange, ReadPlan, ReadTrim};
#[cfg(feature = "driver")]
pub(crate) use recovery::Found;
pub use recovery::{RecoveryCut, Shutdown};
pub use recovery_point::RecoveryPoints;
pub(crate) use scan::read_file;
pub use timestamp::{FoundOffset, SearchStep, TimestampSearch};

/// Name of the file that holds the leader-epoch cache.
pub const EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";
