//! Whether the settings allow a violation. A checker describes what it is about, as a [`Subject`], and it is judged in this order:
//!
//! 1. **Its own fate.** One of its offsets is in an entry of the ledger: that entry's permit decides.
//! 2. **The client's terms.** The application asked for it, with `auto.offset.reset=latest` for example. Terms that only one guarantee
//!    needs are beside its checker.
//! 3. **A consequence.** Permitted harm came first, in something that its clients need. That it caused the violation is not proven.
//! 4. Otherwise a promise is broken.
//!
//! Add no rule for a consequence. Nothing here knows a checker.

mod expiration;
mod needs;
pub(super) mod record;
mod retention;
mod sequences;
mod subject;
mod tight_limit;

pub(super) use retention::create_time;
use serde::{Deserialize, Serialize};
pub(super) use subject::{Harms, Reach, Subject};
use tribunal_results::Cause;

use crate::ledger::{EntryId, Permit};

/// Why a violation is allowed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct AllowedBy {
    /// All that it takes together: `acks=1`.
    pub causes: Vec<Cause>,
    /// How they lead to it, for readers.
    pub sentence: String,
}

impl AllowedBy {
    pub(super) fn new(cause: Cause, sentence: impl Into<String>) -> AllowedBy {
        AllowedBy::all(vec![cause], sentence)
    }

    pub(super) fn all(causes: Vec<Cause>, sentence: impl Into<String>) -> AllowedBy {
        AllowedBy { causes, sentence: sentence.into() }
    }

    /// Its causes as a verdict names them: `replication.factor=1, flush.messages=20`.
    #[must_use]
    pub fn listed(&self) -> String {
        Cause::listed(&self.causes)
    }
}

/// What allows a violation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Allowance {
    /// The setting, and why.
    pub allowed_by: AllowedBy,
    /// The entry of the ledger that it follows from, if it is a consequence.
    pub follows_from: Option<EntryId>,
}

impl Allowance {
    /// The same if it takes a setting of the client as well.
    pub(super) fn and(mut self, setting: Cause, sentence: &str) -> Allowance {
        self.allowed_by.causes.push(setting);
        self.allowed_by.sentence += &format!(" {sentence}");
        self
    }
}

impl From<AllowedBy> for Allowance {
    fn from(allowed_by: AllowedBy) -> Allowance {
        Allowance { allowed_by, follows_from: None }
    }
}

impl From<&Permit> for Allowance {
    fn from(permit: &Permit) -> Allowance {
        AllowedBy::all(permit.causes(), permit.why.sentence()).into()
    }
}
