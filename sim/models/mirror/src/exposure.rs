//! The records that only one site has, over time.

use tribunal_engine::time::{Duration, Instant};

/// For each record: when it was acknowledged, and when another site had it, if ever.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Exposure(Vec<(Instant, Option<Instant>)>);

impl FromIterator<(Instant, Option<Instant>)> for Exposure {
    fn from_iter<I: IntoIterator<Item = (Instant, Option<Instant>)>>(records: I) -> Exposure {
        let mut records: Vec<_> = records.into_iter().collect();
        records.sort_unstable();
        Exposure(records)
    }
}

impl Exposure {
    /// What is lost with the site at `at`, where copies count that arrive before `until`: the records, and the age of the oldest.
    #[must_use]
    pub fn lost(&self, at: Instant, until: Option<Instant>) -> (u64, Duration) {
        let is_saved = |copied: &Instant| until.is_none_or(|until| *copied < until);
        let acknowledged = self.0.iter().take_while(|(since, _)| *since <= at);
        let mut lost = acknowledged.filter(|(_, copied)| !copied.as_ref().is_some_and(is_saved));
        lost.next().map_or((0, Duration::ZERO), |(oldest, _)| (1 + lost.count() as u64, at.since(*oldest)))
    }

    /// Their number after each change, by time.
    #[must_use]
    pub fn steps(&self) -> Vec<(Instant, u64)> {
        let exposed = self.0.iter().filter(|(since, copied)| copied.is_none_or(|copied| *since < copied));
        let changes =
            exposed.flat_map(|(since, copied)| [Some((*since, 1)), copied.map(|copied| (copied, -1))]);
        let mut changes: Vec<(Instant, i64)> = changes.flatten().collect();
        changes.sort_unstable();
        let sum = |count: &mut u64, (at, change): (Instant, i64)| {
            *count = count.saturating_add_signed(change);
            Some((at, *count))
        };
        changes.into_iter().scan(0, sum).collect()
    }
}
