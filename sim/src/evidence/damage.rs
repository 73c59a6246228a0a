//! What faults did to files, as the disks report it. No machine is told, and the event hash does not include it.

use bytes::Buf;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::log::OWNER_FILE;
use tribunal_engine::offset::Offset;
use tribunal_engine::storage::FileName;
use tribunal_engine::time::Instant;
use tribunal_scenario::file_loss::FileLossKind;

/// A fault changed or removed bytes of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    /// When.
    pub at: Instant,
    /// On whose disk.
    pub node: NodeId,
    /// In which file.
    pub file: FileName,
    /// How.
    pub kind: DamageKind,
    /// In a segment, the records before this offset were durable and are unharmed. Recovery may truncate any others, also if only
    /// the epoch checkpoint that goes with them is gone.
    pub first_offset: Offset,
    /// The records from this offset on are gone for certain.
    pub gone_from: Option<Offset>,
}

/// How bytes were changed or removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DamageKind {
    /// A power loss took bytes that nobody had called durable.
    Unflushed,
    /// A power loss took bytes whose flush the disk had acknowledged.
    FlushLied,
    /// A power loss took bytes whose flush had failed at this time.
    FlushFailed(Instant),
    /// A bit was flipped.
    Corrupted,
    /// The file was deleted or cut while its broker was down.
    Removed(FileLossKind),
}

/// The files of a log that a broker cannot rebuild from the others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FileRole {
    Records,
    AbortedIndex,
    TopicId,
    LogStart,
}

impl DamageKind {
    /// Whether the disk did not keep what it had called durable.
    pub(crate) fn is_disk_fault(self) -> bool {
        matches!(self, DamageKind::FlushLied | DamageKind::FlushFailed(_) | DamageKind::Corrupted)
    }

    pub(crate) fn removes_everything(self) -> bool {
        matches!(self, DamageKind::Removed(FileLossKind::Disk | FileLossKind::Partitions))
    }

    /// Whether a broker may go on using such a file. What a power loss takes from a segment, recovery finds.
    pub(crate) fn is_silent_in(self, role: FileRole) -> bool {
        match role {
            FileRole::Records => self == DamageKind::Corrupted,
            FileRole::AbortedIndex => matches!(self, DamageKind::Corrupted | DamageKind::FlushLied),
            FileRole::TopicId | FileRole::LogStart => false,
        }
    }
}

impl Damage {
    /// Damage that may be anywhere in its file.
    #[must_use]
    pub fn anywhere(at: Instant, node: NodeId, file: FileName, kind: DamageKind) -> Damage {
        // A segment is named after its first offset.
        let first_offset =
            Offset(file.name.split('.').next().and_then(|base| base.parse().ok()).unwrap_or(0));
        Damage {
            at,
            node,
            file,
            kind,
            first_offset,
            gone_from: (kind != DamageKind::Corrupted).then_some(first_offset),
        }
    }

    /// Narrows it down: the file had these bytes from `position` on, where a batch starts, and `kept` of them are unchanged, or all.
    /// `None` if that leaves no damage.
    #[must_use]
    pub fn after(mut self, position: u64, bytes: &[u8], kept: Option<usize>) -> Option<Damage> {
        if self.role() != Some(FileRole::Records) {
            return kept.map(|_| self);
        }
        let first = Head::of(bytes).filter(|_| position > 0).map(|head| head.base);
        self.first_offset = first.map_or(self.first_offset, |first| first.max(self.first_offset));
        self.gone_from = kept.map(|kept| {
            let (mut next, mut rest) = (self.first_offset, &bytes[..kept.min(bytes.len())]);
            while let Some(head) = Head::of(rest).filter(|head| head.size <= rest.len()) {
                (next, rest) = (head.next, &rest[head.size..]);
            }
            next
        });
        if let (DamageKind::Removed(_), Some(gone)) = (self.kind, self.gone_from) {
            self.first_offset = gone;
        }
        Some(self)
    }

    /// The log whose directory holds the file.
    pub(crate) fn log(&self) -> Option<TopicPartition> {
        log_in(&self.file.directory)
    }

    /// `None` for a file whose loss a broker has to survive, such as an offset index.
    pub(crate) fn role(&self) -> Option<FileRole> {
        // What compaction writes has a further ending at first.
        let roles = [
            (".log", FileRole::Records),
            (".txnindex", FileRole::AbortedIndex),
            (OWNER_FILE, FileRole::TopicId),
            ("log-start-offset-checkpoint", FileRole::LogStart),
        ];
        let role = roles.into_iter().find(|(part, _)| self.file.name.contains(part))?.1;
        // A broker flushes its small files before it relies on them.
        (role == FileRole::Records || self.kind.is_disk_fault() || self.kind.removes_everything())
            .then_some(role)
    }
}

/// The log that a directory holds.
pub(crate) fn log_in(directory: &str) -> Option<TopicPartition> {
    let (topic, partition) = directory.rsplit_once('-')?;
    Some(TopicPartition::new(topic, partition.parse().ok()?))
}

/// The header of a record batch. Its checksum is not verified: that would read the whole segment.
struct Head {
    base: Offset,
    next: Offset,
    size: usize,
}

impl Head {
    fn of(mut bytes: &[u8]) -> Option<Head> {
        let (base, length) = (Offset(bytes.try_get_i64().ok()?), bytes.try_get_u32().ok()?);
        let (_epoch, magic, _crc) =
            (bytes.try_get_i32().ok()?, bytes.try_get_u8().ok()?, bytes.try_get_u32().ok()?);
        let (_attributes, last) = (bytes.try_get_i16().ok()?, bytes.try_get_i32().ok()?);
        let next = Offset(base.0.checked_add(i64::from(last) + 1)?);
        (magic == 2).then_some(Head {
            base,
            next,
            size: size_of::<i64>() + size_of::<u32>() + length as usize,
        })
    }
}
