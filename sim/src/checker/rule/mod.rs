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
mod subject;
mod tight_limit;

pub(super) use subject::{Harms, Reach, Subject};

use crate::ledger::{EntryId, Permit};

/// Why a violation is allowed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Excuse {
    /// The setting that allows it: `acks=1`.
    pub setting: String,
    /// Why, in a sentence.
    pub sentence: String,
}

impl Excuse {
    pub(super) fn new(setting: impl Into<String>, sentence: impl Into<String>) -> Excuse {
        Excuse { setting: setting.into(), sentence: sentence.into() }
    }
}

/// What allows a violation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Allowance {
    /// The setting, and why.
    pub excuse: Excuse,
    /// The entry of the ledger that it follows from, if it is a consequence.
    pub follows_from: Option<EntryId>,
}

impl Allowance {
    /// The same if it takes a setting of the client as well.
    pub(super) fn and(self, setting: &str, sentence: &str) -> Allowance {
        let own = self.excuse;
        Allowance {
            excuse: Excuse::new(
                format!("{}, {setting}", own.setting),
                format!("{} {sentence}", own.sentence),
            ),
            ..self
        }
    }
}

impl From<Excuse> for Allowance {
    fn from(excuse: Excuse) -> Allowance {
        Allowance { excuse, follows_from: None }
    }
}

impl From<&Permit> for Allowance {
    fn from(permit: &Permit) -> Allowance {
        Excuse::new(permit.setting(), permit.why.sentence()).into()
    }
}
