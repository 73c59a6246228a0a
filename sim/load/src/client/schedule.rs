//! When the records of one producing client are scheduled. The schedule never waits for the cluster.

use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::plan::{Pace, ProducerPlan};
use tribunal_sim::run::workload::Arrivals;

use crate::board::Schedule;

/// Of more unsent records, only so many have their time computed.
const SAMPLES_MAX: f64 = 10_000.0;

pub(super) struct Pacer {
    arrivals: Arrivals,
    /// Takes the place of steps before the start; absent if they begin with a rate of zero.
    warm_up: Option<Arrivals>,
    start: Instant,
    /// The time between two records, if they are evenly spaced.
    even: Option<Duration>,
    peak_rate: f64,
    rng: Rng,
    /// The time of the next record.
    pub(super) next: Instant,
}

impl Pacer {
    /// For a client that starts at `from`.
    pub(super) fn new(
        table: &ProducerPlan,
        is_even: bool,
        schedule: Schedule,
        from: Instant,
        mut rng: Rng,
    ) -> Pacer {
        let first = match &table.pace {
            Pace::Steps(steps) => {
                steps.first().filter(|step| (step.from + step.ramp).is_zero() && step.rate.records > 0)
            }
            Pace::Constant | Pace::Unlimited => None,
        };
        let even = (is_even && table.pace == Pace::Constant).then(|| table.rate.interval());
        let phase = even.map(|interval| from.after(interval.mul_f64(rng.unit())));
        let mut pacer = Pacer {
            arrivals: Arrivals::new(table, schedule.start, schedule.end),
            warm_up: first.map(|step| Arrivals::Constant(step.rate.interval())),
            start: schedule.start,
            even,
            peak_rate: table.rate.per_second(),
            rng,
            next: from,
        };
        pacer.next = phase.unwrap_or_else(|| pacer.after(from, from));
        pacer
    }

    pub(super) fn is_unlimited(&self) -> bool {
        matches!(self.arrivals, Arrivals::Unlimited)
    }

    /// The time of the next record, which is sent `now`.
    pub(super) fn take(&mut self, now: Instant) -> Instant {
        let scheduled = if self.is_unlimited() { now } else { self.next };
        self.next = self.after(scheduled, now);
        scheduled
    }

    fn after(&mut self, last: Instant, now: Instant) -> Instant {
        match (&self.arrivals, self.even) {
            (Arrivals::Unlimited, _) => now,
            (_, Some(interval)) => last.after(interval),
            (Arrivals::Steps { .. }, _) if last < self.start => {
                let early = self.warm_up.as_ref().map(|warm_up| warm_up.after(last, now, &mut self.rng));
                early
                    .filter(|next| *next < self.start)
                    .unwrap_or_else(|| self.arrivals.after(self.start, now, &mut self.rng))
            }
            _ => self.arrivals.after(last, now, &mut self.rng),
        }
    }

    /// The times of the records that are left before `end`, and how many each stands for.
    pub(super) fn rest(mut self, end: Instant) -> (Vec<Instant>, u64) {
        let stride =
            (end.since(self.next).as_secs_f64() * self.peak_rate / SAMPLES_MAX).ceil().max(1.0) as u32;
        let mut times = Vec::new();
        while self.next < end && !self.is_unlimited() {
            times.push(self.next);
            let gap = self.after(self.next, self.next).since(self.next).max(Duration::from_nanos(1));
            self.next = self.next.after(gap.saturating_mul(stride));
        }
        (times, stride.into())
    }
}
