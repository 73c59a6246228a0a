//! What the ledger holds.

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use super::facts::Facts;
use super::permit::Permit;
use super::places::Places;

/// Names an entry of one ledger.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct EntryId(pub(super) usize);

/// What was harmed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Scope {
    /// A partition of any topic, or the metadata log.
    Log(TopicPartition),
    /// What the cluster knows of the clients of this table of the scenario.
    Client(String),
}

/// A kind of harm.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Harm {
    /// Records that a leader had written are not in the next leader's log. They were never committed.
    Dropped(Places),
    /// Committed records are not in a new leader's log.
    Lost(Places),
    /// A leader treats records as committed that the true log does not have.
    Forked(Places),
    /// A disk changed bytes that it had reported as durable, in a file that a broker cannot rebuild.
    Corrupted {
        /// Whose disk.
        node: NodeId,
        /// The file is the index of aborted transactions; otherwise it holds records.
        is_index: bool,
        /// The replica leads from now on, so others read from it.
        is_served: bool,
    },
    /// The log has no working leader or too few in-sync replicas, or a replica cannot start.
    Unavailable {
        /// When that ended; `None` if it did not.
        until: Option<Instant>,
        /// What the log lacks.
        lacks: Lack,
    },
    /// A group's committed offsets expired.
    Expired,
    /// Something other than its producer's current request has ended a transaction, or may have opened one.
    Misdecided {
        /// Nobody may ever end that transaction.
        may_hang: bool,
        /// Whose it is, as an index into the history's producers; `None` if it may be anybody's.
        producer: Option<u32>,
    },
}

/// What an unavailable log lacks, the least first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Lack {
    /// A replica. Clients do not notice that.
    Replica,
    /// The minimum of in-sync replicas: nothing is committed.
    Minimum,
    /// A running leader.
    Leader,
}

impl Harm {
    /// The records that were committed and are not in the true log.
    #[must_use]
    pub fn committed_places(&self) -> Option<&Places> {
        match self {
            Harm::Lost(places) | Harm::Forked(places) => Some(places),
            _ => None,
        }
    }
}

/// A replica became the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Takeover {
    /// Which.
    pub leader: NodeId,
    /// In which epoch.
    pub epoch: LeaderEpoch,
    /// Where its log ended.
    pub end: Offset,
}

/// One harm.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Its name.
    pub id: EntryId,
    /// When it happened or began.
    pub at: Instant,
    /// To what.
    pub scope: Scope,
    /// What happened.
    pub harm: Harm,
    /// The leader that went on without the records.
    pub takeover: Option<Takeover>,
    /// The node and the moment at which a fault set it off, as far as that is known.
    pub origin: Option<(NodeId, Instant)>,
    /// That fault, as an index into the run's fault records.
    pub fault: Option<usize>,
    /// The settings that permit it; `None` if it breaks a promise.
    pub permit: Option<Permit>,
    pub(super) facts: Facts,
}

/// The entries of a run that is under way.
#[derive(Debug, Default)]
pub(super) struct OpenLedger(pub(super) Vec<Entry>);

impl OpenLedger {
    pub(super) fn write(&mut self, at: Instant, scope: Scope, harm: Harm, facts: Facts) -> &mut Entry {
        let id = EntryId(self.0.len());
        self.0.push(Entry {
            id,
            at,
            scope,
            harm,
            takeover: None,
            origin: None,
            fault: None,
            permit: None,
            facts,
        });
        &mut self.0[id.0]
    }

    pub(super) fn get(&mut self, id: EntryId) -> &mut Entry {
        &mut self.0[id.0]
    }

    /// Ends an [`Harm::Unavailable`].
    pub(super) fn end(&mut self, id: EntryId, at: Instant) {
        if let Harm::Unavailable { until, .. } = &mut self.get(id).harm {
            *until = Some(at);
        }
    }
}
