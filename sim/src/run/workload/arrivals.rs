//! When the records of a producing client are scheduled: a Poisson process at the plan's rate, or without gaps if that is unlimited.

use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::plan::{Pace, ProducerPlan, RateCurve};

use super::unlimited::{BURST, SEND_TIME};

/// The schedule of one client.
#[derive(Clone)]
pub enum Arrivals {
    /// With this mean time between two records.
    Constant(Duration),
    /// In a load from `start` to `end`.
    Steps {
        /// Its rate.
        curve: RateCurve,
        /// Its start.
        start: Instant,
        /// Its end.
        end: Instant,
    },
    /// Without gaps.
    Unlimited,
}

impl Arrivals {
    /// In a load from `start` to `end`. A client that restarts continues with the step of that time.
    pub fn new(kind: &ProducerPlan, start: Instant, end: Instant) -> Arrivals {
        match &kind.pace {
            Pace::Constant => Arrivals::Constant(kind.rate.interval()),
            Pace::Steps(steps) => {
                Arrivals::Steps { curve: RateCurve::new(steps, end.since(start)), start, end }
            }
            Pace::Unlimited => Arrivals::Unlimited,
        }
    }

    /// The time of the record after the one that was scheduled for `last`. If none follows, it is not before the end of the load.
    pub fn after(&self, last: Instant, now: Instant, rng: &mut Rng) -> Instant {
        // Exponential gaps: arrivals that know nothing of each other, bursts included.
        let mut gap = || -libm::log(1.0 - rng.unit());
        match self {
            Arrivals::Constant(mean) => last.after(mean.mul_f64(gap())),
            Arrivals::Steps { curve, start, end } => {
                curve.after(last.since(*start), gap()).map_or(last.max(*end), |time| start.after(time))
            }
            // A client that had to wait does not make up for it.
            Arrivals::Unlimited if now.since(last) > BURST => now,
            Arrivals::Unlimited => last.after(SEND_TIME),
        }
    }

    /// Whether a step with a rate of zero lies between two times.
    pub(super) fn pauses(&self, from: Instant, until: Instant) -> bool {
        match self {
            Arrivals::Steps { curve, start, .. } => curve.pauses(from.since(*start), until.since(*start)),
            Arrivals::Constant(_) | Arrivals::Unlimited => false,
        }
    }
}
