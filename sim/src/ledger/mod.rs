//! The ledger: all harm that a run did to its logs, each with the fault that did it and the settings that permit it.
//!
//! The [`Listener`] follows the one [`TrueLog`] of every log and writes an [`Entry`] when harm happens. It only listens, so it changes
//! no event. When the run is over, `permit` decides on each entry. An entry without a permit breaks a promise, whether or not a client
//! noticed. Nothing here knows a guarantee. `ARCHITECTURE.md` has the whole picture.

mod blame;
mod clients;
mod entry;
mod facts;
mod listener;
mod log;
mod markers;
mod permit;
mod places;
mod quorum;
mod replica;
mod settings;
#[cfg(test)]
mod tests;
mod true_log;
mod words;

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;

pub(crate) use blame::{Blame, IN_TRANSIT};
pub use entry::{Entry, EntryId, Harm, Lack, Scope, Takeover};
pub use listener::{Evidence, Listener};
pub(crate) use log::Log;
pub use permit::{Permit, Setting, Why};
pub use places::{Place, Places};
pub(crate) use replica::Replica;
pub use true_log::{Fate, TrueLog};

/// The harm of a finished run.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    entries: Vec<Entry>,
    /// The entries of each log and client, by time.
    by_scope: BTreeMap<Scope, Vec<EntryId>>,
    logs: BTreeMap<TopicPartition, TrueLog>,
}

impl Ledger {
    /// All entries. Those of one log or client are in the order of time.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// One entry.
    ///
    /// # Panics
    /// If the id is another ledger's.
    #[must_use]
    pub fn entry(&self, id: EntryId) -> &Entry {
        &self.entries[id.0]
    }

    /// The entries of a log or a client, by time.
    pub fn of(&self, scope: &Scope) -> impl DoubleEndedIterator<Item = &Entry> + Clone + use<'_> {
        self.by_scope.get(scope).into_iter().flatten().map(|id| self.entry(*id))
    }

    /// The entries of a log, by time.
    pub fn of_log(&self, log: &TopicPartition) -> impl DoubleEndedIterator<Item = &Entry> + Clone + use<'_> {
        self.of(&Scope::Log(log.clone()))
    }

    /// The logs and clients that have entries.
    pub fn scopes(&self) -> impl Iterator<Item = &Scope> {
        self.by_scope.keys()
    }

    /// The true log of a partition, or of the metadata.
    #[must_use]
    pub fn log(&self, log: &TopicPartition) -> Option<&TrueLog> {
        self.logs.get(log)
    }

    /// What has become of a record by the end of the run.
    #[must_use]
    pub fn fate(&self, log: &TopicPartition, place: Place) -> Fate {
        self.log(log).map_or(Fate::Unknown, |log| log.fate(place))
    }

    /// The entry that took a record out of the true log; `None` if it is there at the end, or nothing is known of it.
    #[must_use]
    pub fn taker(&self, log: &TopicPartition, place: Place) -> Option<&Entry> {
        match self.fate(log, place) {
            Fate::Gone(id) => Some(self.entry(id)),
            Fate::Pending | Fate::Stands | Fate::Unknown => None,
        }
    }

    /// The entry that ever took a record out of the true log. A later leader may have brought it back, only for retention to delete it.
    #[must_use]
    pub fn ever_taken_by(&self, log: &TopicPartition, place: Place) -> Option<&Entry> {
        Some(self.entry(self.log(log)?.last_taker(place)?))
    }
}
