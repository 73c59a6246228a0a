//! How the rate of a producer changes during the load, and the figures that follow from that.

use std::time::Duration;

use super::{Plan, ProducerPlan};
use crate::limits::{RATE_MAX, UNLIMITED_BYTES_MAX, UNLIMITED_RECORDS_MAX};
use crate::units::{Rate, show};

/// What a batch takes besides its records, and a record besides its value and its headers, with a short key.
const BATCH_HEAD_BYTES: f64 = 61.0;
const RECORD_HEAD_BYTES: f64 = 12.0;

/// When a producer sends.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Pace {
    /// At [`ProducerPlan::rate`] during the whole load.
    #[default]
    Constant,
    /// At the rate of each step in turn, and not at all before the first. The steps are in order of time.
    Steps(Vec<RateStep>),
    /// Whenever its client's buffer has room.
    Unlimited,
}

/// A change of the rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RateStep {
    /// When it begins, measured from the start of the load.
    pub from: Duration,
    /// The new rate of each client. It may be zero.
    pub rate: Rate,
    /// How long the rate takes to change linearly from that of the previous step. A ramp ends before the next step begins.
    pub ramp: Duration,
}

/// A time in which the rate is constant or changes linearly. Times are in seconds, and rates in records per second.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Stretch {
    start: f64,
    end: f64,
    /// The rate at `start`.
    rate: f64,
    /// By how much it rises each second.
    slope: f64,
}

impl Stretch {
    /// The part of it from a time on.
    fn from(self, time: f64) -> Stretch {
        let start = self.start.max(time);
        Stretch { start, rate: (self.rate + self.slope * (start - self.start)).max(0.0), ..self }
    }

    /// The records that are expected in it.
    fn records(self) -> f64 {
        let length = self.end - self.start;
        (self.rate + self.slope * length / 2.0) * length
    }

    /// When so many are expected. This form of the quadratic formula also holds without a slope.
    fn time_of(self, records: f64) -> f64 {
        let root = (self.rate * self.rate + 2.0 * self.slope * records).max(0.0).sqrt();
        (self.start + 2.0 * records / (self.rate + root)).min(self.end)
    }
}

/// The rate of a producer with steps, as a function of the time since the load began.
#[derive(Clone, PartialEq, Debug)]
pub struct RateCurve(Vec<Stretch>);

impl RateCurve {
    /// For a load of this duration.
    pub fn new(steps: &[RateStep], load: Duration) -> RateCurve {
        let load = load.as_secs_f64();
        let mut stretches = Vec::new();
        let mut before = 0.0;
        for (place, step) in steps.iter().enumerate() {
            let (start, ramp, rate) =
                (step.from.as_secs_f64(), step.ramp.as_secs_f64(), step.rate.per_second());
            let reached = (step.from + step.ramp).as_secs_f64();
            let end = steps.get(place + 1).map_or(load, |next| next.from.as_secs_f64().min(load));
            if ramp > 0.0 {
                stretches.push(Stretch {
                    start,
                    end: reached.min(end),
                    rate: before,
                    slope: (rate - before) / ramp,
                });
            }
            stretches.push(Stretch { start: reached, end, rate, slope: 0.0 });
            before = rate;
        }
        stretches.retain(|stretch| stretch.start < stretch.end && stretch.records() > 0.0);
        RateCurve(stretches)
    }

    /// The stretches with records from a time on.
    fn since(&self, time: Duration) -> impl Iterator<Item = Stretch> {
        let time = time.as_secs_f64();
        self.0[self.0.partition_point(|stretch| stretch.end <= time)..].iter().map(move |one| one.from(time))
    }

    /// The records that are expected during the load.
    pub(crate) fn records(&self) -> f64 {
        self.0.iter().map(|stretch| stretch.records()).sum()
    }

    /// By when so many more records are expected than at `time`; `None` if the load ends first.
    pub fn after(&self, time: Duration, mut records: f64) -> Option<Duration> {
        for stretch in self.since(time) {
            if records < stretch.records() {
                return Some(Duration::try_from_secs_f64(stretch.time_of(records)).ok()?.max(time));
            }
            records -= stretch.records();
        }
        None
    }

    /// Whether the rate is zero for a while between two times.
    pub fn pauses(&self, from: Duration, until: Duration) -> bool {
        let (mut covered, until) = (from.as_secs_f64(), until.as_secs_f64());
        for stretch in self.since(from) {
            if until <= covered || covered < stretch.start {
                break;
            }
            covered = stretch.end;
        }
        covered < until
    }
}

impl Plan {
    /// The time from which no rate changes any more, measured from the start of the load.
    #[must_use]
    pub fn steady_from(&self) -> Duration {
        let steps = self.producers.iter().flat_map(|table| match &table.pace {
            Pace::Steps(steps) => &steps[..],
            Pace::Constant | Pace::Unlimited => &[],
        });
        let begun = steps.filter(|step| step.from < self.run.duration);
        begun.map(|step| step.from + step.ramp).max().unwrap_or_default().min(self.run.duration)
    }
}

impl ProducerPlan {
    /// Whether it sends as fast as the cluster accepts records.
    #[must_use]
    pub fn is_unlimited(&self) -> bool {
        self.pace == Pace::Unlimited
    }

    /// Whether its rate changes during the load.
    #[must_use]
    pub fn has_steps(&self) -> bool {
        matches!(self.pace, Pace::Steps(_))
    }

    /// The records per second of each client, averaged over a load of this duration. For an unlimited rate it is an upper limit.
    #[must_use]
    pub fn mean_rate(&self, load: Duration) -> f64 {
        let seconds = load.as_secs_f64().max(f64::MIN_POSITIVE);
        match &self.pace {
            Pace::Constant => self.rate.per_second(),
            Pace::Steps(steps) => RateCurve::new(steps, load).records() / seconds,
            Pace::Unlimited => {
                let bytes = self.mean_value_bytes() + self.header_bytes() as f64;
                let records = (UNLIMITED_RECORDS_MAX as f64).min(UNLIMITED_BYTES_MAX as f64 / bytes);
                (records / f64::from(self.count) / seconds).min(RATE_MAX)
            }
        }
    }

    /// Whether its rate has fallen to zero when a load of this duration ends.
    pub fn is_idle_at(&self, load: Duration) -> bool {
        let Pace::Steps(steps) = &self.pace else { return false };
        let last = steps.iter().rfind(|step| step.from < load);
        last.is_none_or(|step| step.rate.records == 0 && step.from + step.ramp <= load)
    }

    /// About how many of its records fill a batch.
    pub fn records_per_batch(&self) -> f64 {
        ((self.config.batch_size as f64 - BATCH_HEAD_BYTES) / self.mean_record_bytes()).floor().max(1.0)
    }

    /// About how many of its records fill `buffer.memory`, of which each batch takes at least `batch.size`.
    pub fn records_per_buffer(&self) -> usize {
        let batch = (self.config.batch_size as f64).max(BATCH_HEAD_BYTES + self.mean_record_bytes());
        let batches = (self.config.buffer_memory as f64 / batch).floor().max(1.0);
        (batches * self.records_per_batch()) as usize
    }

    fn mean_record_bytes(&self) -> f64 {
        (self.shrunk(self.mean_value_bytes() as u64) + self.header_bytes()) as f64 + RECORD_HEAD_BYTES
    }

    /// The rate of each client in words: `10/s, from 20s 40/s`.
    pub fn rate_in_words(&self) -> String {
        let step = |step: &RateStep| {
            let ramp =
                if step.ramp.is_zero() { String::new() } else { format!(" (ramp of {})", show(step.ramp)) };
            format!("{} from {}{ramp}", in_words(step.rate), show(step.from))
        };
        match &self.pace {
            Pace::Constant => format!("{} each", in_words(self.rate)),
            Pace::Steps(steps) => {
                format!("each at {}", steps.iter().map(step).collect::<Vec<_>>().join(", "))
            }
            Pace::Unlimited => "at an unlimited rate".to_owned(),
        }
    }
}

fn in_words(rate: Rate) -> String {
    match rate.per == Duration::from_secs(1) {
        true => format!("{}/s", rate.records),
        // A scaled rate.
        false if rate.per > Duration::from_secs(3_600) && rate.per_second() >= 0.1 => {
            format!("{}/s", (rate.per_second() * 1e3).round() / 1e3)
        }
        false => format!("{}/{}", rate.records, show(rate.per)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of steps with their start, their rate and their ramp, in a load of 100 s.
    fn curve(steps: &[(u64, u64, u64)]) -> RateCurve {
        let step = |&(from, records, ramp): &(u64, u64, u64)| RateStep {
            from: seconds(from),
            rate: Rate { records, per: seconds(1) },
            ramp: seconds(ramp),
        };
        RateCurve::new(&steps.iter().map(step).collect::<Vec<_>>(), seconds(100))
    }

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn the_expected_records_are_the_area_under_the_curve() {
        assert_eq!(curve(&[(0, 10, 0), (20, 40, 0), (80, 10, 0)]).records(), 2_800.0);
        assert_eq!(curve(&[(10, 10, 20), (50, 0, 10)]).records(), 350.0);
        assert_eq!(curve(&[(0, 20, 200)]).records(), 500.0, "the load ends halfway up the ramp");
    }

    #[test]
    fn the_next_record_is_found_across_steps_ramps_and_pauses() {
        let steps = curve(&[(10, 10, 20), (50, 0, 10), (70, 2, 0)]);
        assert_eq!(steps.after(seconds(0), 25.0), Some(seconds(20)));
        assert_eq!(steps.after(seconds(20), 85.0), Some(seconds(31)));
        assert_eq!(steps.after(seconds(50), 32.0), Some(seconds(54)));
        assert_eq!(steps.after(seconds(50), 52.0), Some(seconds(71)));
        assert_eq!(steps.after(seconds(99), 2.5), None);
    }

    #[test]
    fn only_a_rate_of_zero_is_a_pause() {
        let steps = curve(&[(10, 10, 20), (50, 0, 10), (70, 2, 0), (90, 0, 0)]);
        let pauses = |from, until| steps.pauses(seconds(from), seconds(until));
        assert!(pauses(5, 11) && pauses(59, 71) && pauses(89, 100));
        assert!(!pauses(11, 60) && !pauses(70, 90) && !pauses(65, 65));
    }
}
