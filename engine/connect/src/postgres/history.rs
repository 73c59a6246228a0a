//! Whether a database still has the history that led to a stored position.
//!
//! A copy of a data directory has the same system id, timeline and slot as the original, and its log soon grows past the position.
//! So the position also names the last transaction before it. A slot that is behind is read from where it is, and must have the same.

use pg_walstream::{format_lsn, parse_lsn};

use crate::Value;
use crate::capture::Lsn;

/// The end of a transaction, and the time of its commit. With the time 0, nothing is known about the transactions up to there.
pub(super) type Commit = (Lsn, i64);

#[derive(Clone, Default)]
pub(super) struct History {
    pub(super) system: String,
    pub(super) timeline: i64,
    pub(super) last: Commit,
}

impl History {
    /// `None` if the position has none.
    pub(super) fn read(position: &Value) -> Option<History> {
        Some(History {
            system: position.get("system")?.as_str()?.to_owned(),
            timeline: position.get("timeline")?.as_integer()?,
            last: (
                parse_lsn(position.get("last_commit")?.as_str()?).ok()?,
                position.get("last_commit_us")?.as_integer()?,
            ),
        })
    }

    pub(super) fn fields(&self) -> [(&'static str, Value); 4] {
        [
            ("system", self.system.as_str().into()),
            ("timeline", self.timeline.into()),
            ("last_commit", format_lsn(self.last.0).into()),
            ("last_commit_us", self.last.1.into()),
        ]
    }

    /// Why the database that is there `now` cannot continue this history. A later timeline can, as after a failover.
    pub(super) fn gap(&self, now: &History) -> Option<String> {
        if self.system != now.system {
            return Some(format!(
                "the stored position is from another database: its system id is {}, and this one's is {}",
                self.system, now.system
            ));
        }
        (now.timeline < self.timeline).then(|| {
            format!(
                "the database is on timeline {}, and the stored position on timeline {}: it was restored, or it is a former primary",
                now.timeline, self.timeline
            )
        })
    }
}

/// The part of a stream between the slot's position and the stored one, which was written before.
pub(super) struct Repetition {
    pub(super) until: Lsn,
    from: Lsn,
    /// The last transaction so far.
    pub(super) last: Option<Commit>,
}

impl Repetition {
    pub(super) fn new(from: Lsn, until: Lsn) -> Option<Repetition> {
        (from < until).then_some(Repetition { until, from, last: None })
    }

    /// At its end: says so if it differs from the history.
    pub(super) fn gap(&self, history: &History) -> Option<String> {
        let is_same = match (self.last, history.last) {
            (Some((end, _)), (known, 0)) => end <= known,
            (Some(last), known) => last == known,
            (None, (known, time)) => time == 0 || known <= self.from,
        };
        (!is_same).then(|| {
            format!(
                "the database has other transactions before the stored position {} than those that were captured: it was restored, or \
                 a failover has lost transactions",
                format_lsn(self.until)
            )
        })
    }
}
