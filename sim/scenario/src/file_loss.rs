//! What a broker loses of its files while it is down, and does not know when it comes back.

use tribunal_engine::id::TopicPartition;

/// A loss of files: what goes, and of which partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileLoss {
    /// What goes.
    pub kind: FileLossKind,
    /// Of this partition alone.
    pub partition: Option<TopicPartition>,
}

/// What goes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileLossKind {
    /// Everything: the disk is another one, and empty.
    Disk,
    /// The directories of partitions.
    Partitions,
    /// Half of the segment that was written last, of each partition.
    HalfOfSegment,
}

impl FileLossKind {
    /// Names of the actions in scenario files.
    pub const NAMED: &'static [(&'static str, FileLossKind)] = &[
        ("replace-disk", FileLossKind::Disk),
        ("delete-files", FileLossKind::Partitions),
        ("cut-file", FileLossKind::HalfOfSegment),
    ];

    /// Name of its action.
    #[must_use]
    pub fn name(self) -> &'static str {
        FileLossKind::NAMED.iter().find(|(_, kind)| *kind == self).map_or("", |(name, _)| name)
    }
}
