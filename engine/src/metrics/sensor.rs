//! Rates and averages over recent samples, as Kafka's `SampledStat`, `Rate` and `Avg` compute them.

use super::Meter;
use crate::time::Instant;

/// The default of `metrics.num.samples`.
const SAMPLES: usize = 2;
/// The default of `metrics.sample.window.ms`.
const WINDOW_MILLIS: u64 = 30_000;

/// What was recorded within one window. Times are milliseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    began: u64,
    last: u64,
    count: u64,
    sum: f64,
}

/// Values that were recorded over time.
#[derive(Clone, Debug, Default)]
pub struct Sensor {
    /// The newest first. There is one more than [`SAMPLES`], so that the others cover the whole time.
    samples: [Sample; SAMPLES + 1],
    total: f64,
}

fn millis(at: Instant) -> u64 {
    at.as_nanos() / 1_000_000
}

impl Sensor {
    /// Records a value.
    pub fn record(&mut self, now: Instant, value: f64) {
        let now = millis(now);
        let newest = self.samples[0];
        if newest.count == 0 || now.saturating_sub(newest.began) >= WINDOW_MILLIS {
            self.samples.rotate_right(1);
            self.samples[0] = Sample { began: now, ..Sample::default() };
        }
        let sample = &mut self.samples[0];
        (sample.last, sample.count, sample.sum) = (now, sample.count + 1, sample.sum + value);
        self.total += value;
    }

    fn recent(&self, now: u64) -> impl Iterator<Item = &Sample> + Clone {
        let is_recent =
            move |sample: &&Sample| now.saturating_sub(sample.last) < SAMPLES as u64 * WINDOW_MILLIS;
        self.samples.iter().filter(|sample| sample.count > 0).filter(is_recent)
    }

    /// The sum of the values per second, and in all. The rate assumes one more window of silence until a whole one has passed: after
    /// one second at 100 per second, it is 3.2.
    #[must_use]
    pub fn meter(&self, now: Instant) -> Meter {
        let (now, least) = (millis(now), SAMPLES as u64 - 1);
        let recent = self.recent(now);
        let elapsed = recent.clone().map(|sample| now.saturating_sub(sample.began)).max().unwrap_or(0);
        let assumed = least.saturating_sub(elapsed / WINDOW_MILLIS) * WINDOW_MILLIS;
        let sum = recent.fold(0.0, |sum, sample| sum + sample.sum);
        Meter { rate: sum * 1000.0 / (elapsed + assumed) as f64, total: self.total as u64 }
    }

    /// The average of the recent values; `None` where Kafka reports NaN.
    #[must_use]
    pub fn average(&self, now: Instant) -> Option<f64> {
        let recent = self.recent(millis(now));
        let count: u64 = recent.clone().map(|sample| sample.count).sum();
        (count > 0).then(|| recent.map(|sample| sample.sum).sum::<f64>() / count as f64)
    }
}
