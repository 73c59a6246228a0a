//! What happened between sites: what the mirrors of a site's topics copied, and where its clients went.

use std::collections::BTreeMap;

use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_mirror::Checkpoint;
use tribunal_mirror_model::{Journal, Pair};

use super::{Account, Diverged, Move, RecordId};

/// It is part of the history of the site that is the source, and that has the tables.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AcrossSites {
    /// The topics that mirrors write here. Their records were sent in other sites.
    pub mirrored: Vec<TopicName>,
    /// The records that were written here first, by offset and then by time.
    pub acknowledged: BTreeMap<TopicPartition, Vec<Written>>,
    /// The mirrors that read it, by the names of their tables.
    pub mirrors: BTreeMap<String, MirrorHistory>,
    /// Each time that one of its tables failed over, in order.
    pub moves: Vec<Move>,
    /// For each of the `moves` and a topic of its table: the records that the site it left had acknowledged and the other one lacked
    /// then, and the age of the oldest.
    pub behind: BTreeMap<(usize, TopicName), (u64, Duration)>,
    /// What became of the records for each group that failovers affected, by the name of its table.
    pub accounts: BTreeMap<String, Account>,
    /// How the topics of the tables that failed over differ between sites at the end.
    pub diverged: Vec<Diverged>,
    /// When the site was lost, and by which fault.
    pub lost: Option<(Instant, String)>,
}

impl AcrossSites {
    /// The moves of one table.
    pub fn moves_of<'a>(&'a self, table: &'a str) -> impl Iterator<Item = &'a Move> {
        self.moves.iter().filter(move |one| one.table == table)
    }

    /// Whether a table has failed over.
    #[must_use]
    pub fn has_moved(&self, table: &str) -> bool {
        self.moves_of(table).next().is_some()
    }
}

/// An acknowledged record. After a loss of records, several can have the same offset.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Written {
    /// Its offset.
    pub offset: Offset,
    /// When it was acknowledged; without an acknowledgment that has an offset, when it was committed.
    pub at: Instant,
    /// Its send. The records of streams and connectors have none.
    pub record: Option<RecordId>,
}

/// One mirror.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MirrorHistory {
    /// What it did.
    pub journal: Journal,
    /// Each partition beside its copy; `None` if a log could not be read at the end.
    pub pairs: Option<BTreeMap<TopicPartition, Pair>>,
    /// When each record could first be read in the target, by its offset in the source and by the send that its copy names. A copy that
    /// is no longer there names none.
    pub arrivals: BTreeMap<TopicPartition, BTreeMap<(Offset, Option<RecordId>), Instant>>,
    /// The checkpoints in the target, in order, with the partitions' names at the source.
    pub checkpoints: Vec<Checkpoint>,
}

impl MirrorHistory {
    /// When a copy of a record could first be read.
    #[must_use]
    pub fn copied_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        record: Option<RecordId>,
    ) -> Option<Instant> {
        let arrivals = self.arrivals.get(partition)?;
        [record, None].into_iter().filter_map(|record| arrivals.get(&(offset, record))).min().copied()
    }

    /// From when on the loss of the source would not lose a record: it has a copy, or it was compacted and a later one has.
    #[must_use]
    pub fn safe_at(&self, partition: &TopicPartition, written: &Written) -> Option<Instant> {
        let pair = self.pairs.as_ref()?.get(partition)?;
        match pair.copied_at(written.offset) {
            Some(_) => self.copied_at(partition, written.offset, written.record),
            None => pair.safe_at(written.offset),
        }
    }
}
