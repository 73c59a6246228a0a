//! The records that a client had to handle, and what their waits say: when it stopped, and whether it fell behind.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::time::Instant;

use super::{STOP_MIN, Span};

/// A shorter time does not show a trend.
const TREND_MIN: Duration = Duration::from_secs(4);

/// One record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Work {
    /// When it was there to be handled.
    pub(super) due: Instant,
    /// When its wait ended; the end of the run if it did not.
    pub(super) until: Instant,
    /// The records of one queue, such as a partition, are handled in order.
    pub(super) queue: u32,
    pub(super) end: End,
}

/// How the wait of a record ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum End {
    Done,
    /// It failed, or was skipped.
    GivenUp,
    Waiting,
}

impl Work {
    /// A record that was handled at `done`, or that waited until the run ended.
    pub(super) fn new(queue: u32, due: Instant, done: Option<Instant>, end_of_run: Instant) -> Work {
        let end = if done.is_some() { End::Done } else { End::Waiting };
        Work { due, until: done.unwrap_or(end_of_run).max(due), queue, end }
    }
}

/// The times in which the first record of a queue waited much longer than `usual`. Each queue's records are in their order.
pub(super) fn stops(work: &[Work], usual: Duration) -> Vec<Span> {
    let mut last: BTreeMap<u32, Instant> = BTreeMap::new();
    let waits = work.iter().map(|one| {
        let last = last.entry(one.queue).or_insert(one.due);
        let start = one.due.max(*last);
        *last = one.until.max(start);
        Span { start, end: *last }
    });
    waits.filter(|wait| wait.length() >= STOP_MIN + usual).collect()
}

/// The least of these ages in each quarter of their time.
fn least_by_quarter(ages: &[Duration]) -> Option<[Duration; 4]> {
    let least = |quarter: usize| ages[ages.len() * quarter / 4..ages.len() * (quarter + 1) / 4].iter().min();
    Some([*least(0)?, *least(1)?, *least(2)?, *least(3)?])
}

/// Whether a backlog grew whose oldest record had these ages, at even intervals: it was always older in the last quarter of the time
/// than it was at best in the first one, and in the third. So neither batches nor a single delay count.
#[must_use]
pub fn has_grown(ages: &[Duration], usual: Duration) -> bool {
    least_by_quarter(ages)
        .is_some_and(|[first, _, third, last]| last > first + STOP_MIN + usual && last > third)
}

/// The records that waited at the end of a time in which the backlog grew; `None` if it did not. `work` is in the order of `due`.
pub(super) fn backlog(work: &[Work], time: Span, usual: Duration) -> Option<u64> {
    left_if(work, time, |ages| time.length() >= TREND_MIN && has_grown(ages, usual))
}

/// The same for a short time, in which any growth by more than the margin counts.
pub(super) fn growth(work: &[Work], time: Span, margin: Duration) -> Option<u64> {
    left_if(work, time, |ages| least_by_quarter(ages).is_some_and(|[first, .., last]| last > first + margin))
}

/// The same for a time that includes the client's start. The backlog grew in every quarter although records were done, by a twentieth
/// of the time in all, and by more records than chance brings.
pub(super) fn steep_growth(work: &[Work], time: Span, usual: Duration) -> Option<u64> {
    const RECORDS_MIN: u64 = 100;
    let (step, half) = (time.length() / 100, time.start.after(time.length() / 2));
    let is_steep = |least: [Duration; 4]| {
        least.is_sorted_by(|one, next| *one + step < *next)
            && least[3] > least[0] + usual + time.length() / 20
    };
    let gets_on = work.first().is_some_and(|first| first.until < half);
    left_if(work, time, |ages| gets_on && least_by_quarter(ages).is_some_and(is_steep))
        .filter(|left| *left >= RECORDS_MIN)
}

fn left_if(work: &[Work], time: Span, has_grown: impl Fn(&[Duration]) -> bool) -> Option<u64> {
    const SAMPLES: u32 = 64;
    let mut oldest = 0;
    let ages: Vec<Duration> = (1..=SAMPLES)
        .map(|sample| {
            let at = time.start.after(time.length() * sample / SAMPLES);
            oldest += work[oldest..].iter().take_while(|one| one.until <= at).count();
            work.get(oldest).map_or(Duration::ZERO, |one| at.since(one.due))
        })
        .collect();
    has_grown(&ages).then(|| {
        work[oldest..].iter().filter(|one| one.due <= time.end && time.end < one.until).count() as u64
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::millis;

    /// Ten records a second for a minute, each of which is done at the time that follows from its own.
    fn load(done: impl Fn(u64) -> u64) -> Vec<Work> {
        (0..600).map(|at| Work::new(0, millis(at * 100), Some(millis(done(at * 100))), millis(0))).collect()
    }

    fn behind(done: impl Fn(u64) -> u64) -> Option<u64> {
        backlog(&load(done), Span { start: millis(0), end: millis(60_000) }, Duration::ZERO)
    }

    #[test]
    fn only_a_backlog_that_keeps_growing_is_one() {
        assert_eq!(behind(|at| at * 2), Some(299));
        assert!(behind(|at| at + at / 20).is_some(), "5 % too slow");
        assert_eq!(behind(|at| at + 3_000), None, "slow, but steady");
        assert_eq!(behind(|at| at.next_multiple_of(10_000)), None, "batches");
        assert_eq!(
            behind(|at| if (20_000..50_000).contains(&at) { 50_000 } else { at }),
            None,
            "it caught up"
        );
    }

    #[test]
    fn a_backlog_counts_before_it_is_a_second_old_only_if_it_grows_all_the_time() {
        let steep = |done: fn(u64) -> u64| {
            let work: Vec<Work> =
                (0..1_000).map(|at| Work::new(0, millis(at), Some(millis(done(at))), millis(0))).collect();
            steep_growth(&work, Span { start: millis(0), end: millis(1_000) }, Duration::ZERO)
        };
        assert_eq!(steep(|at| at * 2), Some(499));
        assert_eq!(steep(|at| at + 300), None, "slow, but steady");
        assert_eq!(steep(|at| at + 700), None, "far away");
        assert_eq!(steep(|at| at.next_multiple_of(200)), None, "batches");
        assert_eq!(steep(|at| at + at / 50), None, "too little to tell");
    }

    #[test]
    fn a_stop_is_the_wait_of_the_first_record_in_its_queue() {
        let work = load(|at| if (20_000..30_000).contains(&at) { 30_000 } else { at + 5 });
        assert_eq!(stops(&work, Duration::ZERO), [Span { start: millis(20_000), end: millis(30_000) }]);
        assert_eq!(stops(&work, Duration::from_secs(10)), []);
        assert_eq!(stops(&load(|at| at * 2), Duration::ZERO), [], "slow, but it gets on");
    }
}
