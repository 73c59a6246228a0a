//! Reading a voter back from its disk: the newest whole snapshot, and the log after it.
//!
//! What recovery finds in the log is on disk, but whether it is committed is not known: the high watermark is not
//! kept. It starts at the end of the snapshot, of which everything is committed, or behind the batch that the voter has noted as
//! committed (`memory`), and comes from the leader, or from being one.
//!
//! A snapshot may be ahead of the log: the log lost what was not synced when the power went, or the process ended when
//! it had a leader's snapshot and not yet given up its own log for it. Then the log begins anew at its end (Kafka's
//! `truncateToLatestSnapshot`). Snapshots that are damaged, and those that end before the log starts, are deleted;
//! but without one to begin with nothing is.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::memory::{LAST_BATCHES, Memory};
use super::snapshots::{Snapshots, StoredSnapshot};
use super::voters::VoterSets;
use super::{ElectionState, ElectionStateError, QUORUM_STATE, Quorum, QuorumSettings, Role, decode_batch};
use crate::config::{LogConfig, QuorumConfig};
use crate::epoch::LeaderEpoch;
use crate::event::BatchId;
use crate::id::{NodeId, TopicPartition};
use crate::log::{LogIo, PartitionLog, Shutdown, read_file};
use crate::message::SnapshotId;
use crate::metadata::{COMMITTED_METADATA, RecordError, Sought, Unfit, decode_committed};
use crate::offset::Offset;
use crate::record::{BatchError, RecordBatch, batches};
use crate::storage::{Disk, DiskDone, DiskError, DiskOp, FileName};
use crate::time::Instant;

/// Most bytes read at once on boot.
const READ_BYTES: usize = 1 << 20;
/// Longest `quorum-state` that is read; ours has under 100 bytes.
const STATE_BYTES_MAX: u64 = 4096;

/// Why a voter could not be read back.
#[derive(Debug, thiserror::Error)]
pub enum QuorumError {
    /// The disk failed.
    #[error("the disk of the metadata log failed: {0}")]
    Disk(#[from] DiskError),
    /// A batch is damaged in a way recovery did not cut.
    #[error("the metadata log is corrupt: {0}")]
    Batch(#[from] BatchError),
    /// A record is not one of ours.
    #[error("the metadata log is corrupt: {0}")]
    Record(#[from] RecordError),
    /// The log does not start at offset 0, and there is no snapshot of what lies before.
    #[error("the metadata log starts at {0}, and no intact snapshot covers the earlier offsets")]
    NoSnapshot(Offset),
    /// A quorum of one would elect itself over what the others have.
    #[error(
        "the metadata log was written by the controllers {}, but only one is being started: any records it lacks would be lost. \
         Start all of them; if their metadata directories are missing, restore them first", listed(.0)
    )]
    Alone(Vec<NodeId>),
    /// A quorum of one has nobody who could give back what its log has lost.
    #[error(
        "the metadata log in {directory} ends at offset {to}, but reached offset {from} before the restart: files are truncated \
         or corrupt. Restore the directory from a backup. To continue with what is left, delete all files named \
         {COMMITTED_METADATA}, here and in the brokers' data directories"
    )]
    Lost {
        /// The log's folder.
        directory: String,
        /// Where it ended at least.
        from: Offset,
        /// Where it ends.
        to: Offset,
    },
    /// What is committed in the log does not add up.
    #[error(
        "the metadata log in {directory} cannot be applied: at offset {offset} there is a {reason}. The log mixes diverging \
         histories, for example because controllers were started from older backups. Stop the cluster and replace the directory \
         with an intact copy, from a backup or from a controller that starts. See \"When most controllers have lost their \
         disks\" in docs/operate.md"
    )]
    Unfit {
        /// The log's folder.
        directory: String,
        /// Where the record lies.
        offset: Offset,
        /// Why it cannot be applied.
        reason: Unfit,
    },
    /// The voter does not know any more how it voted.
    #[error(transparent)]
    ElectionState(#[from] ElectionStateError),
}

impl Quorum {
    /// Reads the log and the vote back. Starts with [`Quorum::start`].
    ///
    /// # Errors
    /// If the disk fails or holds something that is no metadata log.
    pub async fn recover<D: Disk>(disk: &D, settings: QuorumSettings) -> Result<Quorum, QuorumError> {
        let log_settings = log_settings(&settings.config);
        let partition = TopicPartition::cluster_metadata();
        let (mut log, _cut) = PartitionLog::recover(disk, partition, log_settings, Shutdown::Unclean).await?;
        let stored = read_snapshots(disk, &log).await?;
        let base = join(disk, &mut log, stored.last().map(|stored| stored.id), &stored).await?;
        let mut sought = Sought::new(None);
        let mut noted = None;
        let notes = settings.variant.quorum_memory.notes_committed();
        if notes {
            noted = read_committed(disk, &log).await?;
            sought = Sought::new(noted);
        }
        stored.iter().for_each(|stored| sought.read_snapshot(stored.id));
        let newest = stored.last().map_or(&[][..], StoredSnapshot::records);
        let mut voters = VoterSets::of_snapshot(newest, &settings.directories);
        let (snapshots, applied) = Snapshots::recovered(stored);
        let ahead = read_batches(disk, &log, applied).await?;
        for batch in &ahead {
            let mut records = Vec::new();
            decode_batch(batch, &mut records)?;
            sought.read(&batch.id());
            voters.read(records.iter().map(|(offset, record)| (*offset, record)));
        }
        let writers = voters.latest().map_or_else(Vec::new, |named| named.keys().copied().collect());
        if settings.voters.len() == 1 && writers.len() > 1 {
            return Err(QuorumError::Alone(writers));
        }
        if let (Some(lost), 1) = (sought.missing(), settings.voters.len()) {
            let (from, to) = (lost.last.next(), log.end_offset());
            return Err(QuorumError::Lost { directory: log.directory().to_string(), from, to });
        }
        let has_noted = sought.missing().is_none();
        let committed = noted.filter(|_| has_noted).map_or(applied, |noted| noted.last.next().max(applied));
        let stored = read_election_state(disk, &log).await?;
        let latest = log.latest_epoch().unwrap_or(base.epoch);
        let election = if latest > stored.epoch { ElectionState::of_epoch(latest) } else { stored };
        let unknown = ahead.len().saturating_sub(LAST_BATCHES);
        let last_batches = ahead.range(unknown..).map(RecordBatch::id).collect();
        Ok(Quorum {
            settings,
            log,
            gathered: LogIo::default(),
            base,
            snapshots,
            voters,
            election,
            role: Role::Unattached { until: Instant::START },
            high_watermark: committed,
            ahead,
            applied,
            fetches: super::ParkedFetches::default(),
            calls: BTreeMap::new(),
            disk: BTreeMap::new(),
            next_token: 0,
            states_written: 0,
            states_durable: 0,
            held: VecDeque::new(),
            strangers: BTreeSet::new(),
            memory: Memory::recovered(notes, noted, has_noted),
            last_batches,
            failed: None,
            epochs_without_leader: 0,
        })
    }
}

impl Quorum {
    /// The error of a controller that cannot apply a committed record of this log.
    pub(crate) fn unfit(&self, offset: Offset, reason: Unfit) -> QuorumError {
        QuorumError::Unfit { directory: self.log.directory().to_string(), offset, reason }
    }
}

fn listed(nodes: &[NodeId]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Nothing but a snapshot moves the start of the metadata log.
fn log_settings(config: &QuorumConfig) -> LogConfig {
    LogConfig {
        segment_bytes: config.log.segment_bytes,
        segment_millis: config.log.segment_millis,
        retention_bytes: -1,
        retention_millis: -1,
        ..LogConfig::default()
    }
}

/// The whole snapshots that the log may follow on, oldest first; deletes all others.
async fn read_snapshots<D: Disk>(disk: &D, log: &PartitionLog) -> Result<Vec<StoredSnapshot>, QuorumError> {
    let mut stored = Vec::new();
    let mut useless = Vec::new();
    for (name, length) in disk.list(log.directory()).await? {
        let Some(id) = StoredSnapshot::id_of_name(&name) else { continue };
        let file = FileName::new(log.directory(), &name);
        let read = DiskOp::Read { file: file.clone(), position: 0, length };
        let DiskDone::Read(content) = disk.execute(read).await? else { return Err(DiskError::Io.into()) };
        match StoredSnapshot::read(id, content) {
            Ok(snapshot) if id.end_offset >= log.start_offset() => stored.push(snapshot),
            Ok(_) | Err(_) => useless.push(file),
        }
    }
    if stored.is_empty() && log.start_offset() > Offset::ZERO {
        return Err(QuorumError::NoSnapshot(log.start_offset()));
    }
    for file in useless {
        disk.execute(DiskOp::Delete { file }).await?;
    }
    stored.sort_unstable_by_key(|snapshot| snapshot.id);
    Ok(stored)
}

/// Makes the log follow on a snapshot; returns which.
async fn join<D: Disk>(
    disk: &D,
    log: &mut PartitionLog,
    newest: Option<SnapshotId>,
    stored: &[StoredSnapshot],
) -> Result<SnapshotId, DiskError> {
    let Some(newest) = newest else { return Ok(SnapshotId::NONE) };
    let latest = log.latest_epoch().unwrap_or(LeaderEpoch::NONE);
    let (start, end) = (log.start_offset(), log.end_offset());
    let mut io = LogIo::default();
    let base = if newest.end_offset > end || (newest.epoch > latest && start < end) {
        log.restart_at(newest.end_offset, &mut io);
        newest
    } else if start == Offset::ZERO {
        SnapshotId::NONE
    } else if let Some(base) = stored.iter().find(|stored| stored.id.end_offset == start) {
        base.id
    } else {
        log.advance_start(newest.end_offset, &mut io);
        newest
    };
    for (op, _) in io.drain() {
        disk.execute(op).await?;
    }
    Ok(base)
}

/// The batches from `position` on.
async fn read_batches<D: Disk>(
    disk: &D,
    log: &PartitionLog,
    mut position: Offset,
) -> Result<VecDeque<RecordBatch>, QuorumError> {
    let mut ahead = VecDeque::new();
    while let Some(plan) =
        log.read(position, READ_BYTES, log.end_offset()).map_err(|_| DiskError::NotFound)?
    {
        let DiskDone::Read(bytes) = disk.execute(plan.op).await? else {
            return Err(DiskError::Io.into());
        };
        // This log has no gaps, and no checksum covers a base offset. What does not lead on would be read for ever.
        let mut read = batches(plan.trim.apply(bytes)?).peekable();
        if read.peek().is_none() {
            return Err(BatchError::OffsetRange { base: position.0 }.into());
        }
        for batch in read {
            let batch = batch?;
            if !(batch.base_offset()..batch.next_offset()).contains(&position) {
                return Err(BatchError::OffsetRange { base: batch.base_offset().0 }.into());
            }
            position = batch.next_offset();
            // Damage is found now and not when the batch is committed.
            decode_batch(&batch, &mut Vec::new())?;
            ahead.push_back(batch);
        }
    }
    Ok(ahead)
}

/// The batch that the voter has noted as committed. Without the file nothing is known, as in a folder of before there was one.
async fn read_committed<D: Disk>(disk: &D, log: &PartitionLog) -> Result<Option<BatchId>, DiskError> {
    let file = FileName::new(log.directory(), COMMITTED_METADATA);
    Ok(read_file(disk, &file).await?.and_then(|content| decode_committed(&content)))
}

async fn read_election_state<D: Disk>(disk: &D, log: &PartitionLog) -> Result<ElectionState, QuorumError> {
    let file = FileName::new(log.directory(), QUORUM_STATE);
    match disk.execute(DiskOp::Read { file, position: 0, length: STATE_BYTES_MAX }).await {
        Ok(DiskDone::Read(content)) => Ok(ElectionState::decode(&content)?),
        Ok(DiskDone::Done | DiskDone::InFile(_)) => Err(DiskError::Io.into()),
        Err(DiskError::NotFound) => Ok(ElectionState::NEW),
        Err(error) => Err(error.into()),
    }
}
