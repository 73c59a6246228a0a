//! The cluster's metadata: the records of the controller's log and the image they add up to.
//!
//! Controllers and brokers share it: the controller decides records and replays them, brokers fetch the same
//! records and replay them. [`MetadataImage::try_replay`] is the only mutator, live and on recovery, so both sides
//! hold the same state at the same offset. [`Snapshot`] is an image as a file: what a replica takes whose next record is
//! no longer in the log (KIP-630).

mod acls;
mod codec;
mod committed;
pub(crate) mod described;
mod image;
mod record;
mod snapshot;

#[cfg(test)]
mod tests;

pub use acls::Acls;
pub use codec::RecordError;
pub(crate) use committed::CommittedNote;
pub use committed::{
    COMMITTED_METADATA, Sought, batch_of_line, batch_to_line, decode_committed, encode_committed,
};
pub use image::{BrokerImage, MetadataImage, PartitionImage, TopicImage, Unfit};
pub(crate) use record::quota_kind;
pub use record::{ConfigResource, MetadataRecord, PartitionChange, QuotaAmount, QuotaEntity};
pub(crate) use snapshot::Fetched;
pub use snapshot::{Snapshot, SnapshotError, SnapshotFetch};
