//! A distribution of latencies: an HDR histogram of nanoseconds, and the exact largest value.

use std::borrow::Cow;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use tribunal_scenario::expr::Quantity;

/// Significant digits of every value but the largest, which is exact.
const SIGNIFICANT_DIGITS: u8 = 3;

/// So many values wait in a list. A histogram takes 200 kB however few it has, and each fault and each consumer has its own.
const FEW: usize = 2_048;

/// Latencies, in nanoseconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(into = "Stored", try_from = "Stored")]
pub struct Latencies {
    /// All values while there is no histogram.
    few: Vec<u64>,
    many: Option<Histogram<u64>>,
    max: u64,
}

impl PartialEq for Latencies {
    fn eq(&self, other: &Self) -> bool {
        self.max == other.max && self.histogram() == other.histogram()
    }
}

fn histogram_of(values: &[u64]) -> Histogram<u64> {
    let mut histogram = Histogram::new(SIGNIFICANT_DIGITS).expect("three digits are within the bounds");
    values.iter().for_each(|value| histogram += *value);
    histogram
}

/// What the histogram of some values would answer. A report asks for each of its windows: too often to fill one every time.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::cast_precision_loss,
    reason = "there are few values, and the rank is rounded as the histogram does it"
)]
fn at_quantile(values: &[u64], quantile: f64) -> u64 {
    let rank = ((quantile * values.len() as f64).ceil() as usize).clamp(1, values.len());
    let value = *values.to_vec().select_nth_unstable(rank - 1).1;
    let steps = histogram_of(&[]);
    if quantile == 0.0 { steps.lowest_equivalent(value) } else { steps.highest_equivalent(value) }
}

impl Latencies {
    /// Adds a value. What takes longer than 584 years counts as 584 years.
    pub fn record(&mut self, latency: Duration) {
        let nanos = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        self.max = self.max.max(nanos);
        self.count(nanos.max(1));
    }

    /// Adds a value several times.
    pub fn record_times(&mut self, nanos: u64, times: u64) {
        self.max = self.max.max(nanos);
        self.histogram_mut()
            .record_n(nanos.max(1), times)
            .expect("a histogram that resizes takes every value");
    }

    fn count(&mut self, nanos: u64) {
        if self.many.is_none() && self.few.len() < FEW {
            self.few.push(nanos);
        } else {
            self.histogram_mut().record(nanos).expect("a histogram that resizes takes every value");
        }
    }

    fn histogram(&self) -> Cow<'_, Histogram<u64>> {
        self.many.as_ref().map_or_else(|| Cow::Owned(histogram_of(&self.few)), Cow::Borrowed)
    }

    fn histogram_mut(&mut self) -> &mut Histogram<u64> {
        self.many.get_or_insert_with(|| histogram_of(&std::mem::take(&mut self.few)))
    }

    /// Adds the values of `other`.
    pub fn add(&mut self, other: &Latencies) {
        self.max = self.max.max(other.max);
        other.few.iter().for_each(|nanos| self.count(*nanos));
        if let Some(many) = &other.many {
            self.histogram_mut().add(many).expect("a histogram that resizes takes every value");
        }
    }

    /// How many values there are.
    #[must_use]
    pub fn samples(&self) -> u64 {
        self.many.as_ref().map_or(self.few.len() as u64, Histogram::len)
    }

    /// The largest value; `None` without values.
    #[must_use]
    pub fn max(&self) -> Option<Duration> {
        (self.samples() > 0).then_some(Duration::from_nanos(self.max))
    }

    /// The value that so many hundredths of a percent are not above; `None` without values. 9 990 is p99.9.
    #[must_use]
    pub fn percentile(&self, hundredths: u16) -> Option<Duration> {
        (self.samples() > 0).then(|| Duration::from_nanos(self.nanos_at(hundredths)))
    }

    /// What a quantity asks for: its percentile, or else the largest value.
    pub fn figure(&self, quantity: &Quantity) -> Option<Duration> {
        match quantity {
            Quantity::Percentile(hundredths, _) => self.percentile(*hundredths),
            _ => self.max(),
        }
    }

    /// How many values are as large as this one, as far as the histogram tells them apart.
    pub(super) fn at_least(&self, latency: Duration) -> u64 {
        let nanos = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        let histogram = self.histogram();
        let steps = histogram.iter_recorded().filter(|step| step.value_iterated_to() >= nanos);
        steps.map(|step| step.count_at_value()).sum()
    }

    /// A percentile in nanoseconds; 0 without values.
    #[must_use]
    pub fn nanos_at(&self, hundredths: u16) -> u64 {
        if self.samples() == 0 {
            return 0;
        }
        let quantile = f64::from(hundredths) / 10_000.0;
        let of_many = self.many.as_ref().map(|many| many.value_at_quantile(quantile));
        of_many.unwrap_or_else(|| at_quantile(&self.few, quantile)).min(self.max)
    }

    /// The cumulative distribution: `(samples at or below, value)`, ascending, some five points for each halving of
    /// the distance to 100 %.
    #[must_use]
    pub fn curve(&self) -> Vec<(u64, u64)> {
        let mut below = 0;
        let mut points: Vec<(u64, u64)> = Vec::new();
        for step in self.histogram().iter_quantiles(5) {
            below += step.count_since_last_iteration();
            let value = step.value_iterated_to().min(self.max);
            match points.last_mut() {
                Some(last) if last.0 == below || last.1 == value => *last = (below, value),
                _ => points.push((below, value)),
            }
        }
        points
    }
}

/// Latencies in a file: the values that the histogram tells apart, ascending, each as its distance to the one before it and
/// how often it occurred.
#[derive(Serialize, Deserialize)]
struct Stored {
    max: u64,
    steps: Vec<(u64, u64)>,
}

impl From<Latencies> for Stored {
    fn from(latencies: Latencies) -> Stored {
        let mut last = 0;
        let histogram = latencies.histogram();
        let steps = histogram.iter_recorded().map(|step| {
            let value = step.value_iterated_to();
            (value - std::mem::replace(&mut last, value), step.count_at_value())
        });
        Stored { max: latencies.max, steps: steps.collect() }
    }
}

impl TryFrom<Stored> for Latencies {
    type Error = String;

    fn try_from(stored: Stored) -> Result<Latencies, String> {
        let mut latencies = Latencies { max: stored.max, ..Latencies::default() };
        let mut value = 0_u64;
        for (step, count) in stored.steps {
            value = value.checked_add(step).ok_or("a latency is out of bounds")?;
            latencies.histogram_mut().record_n(value, count).map_err(|error| error.to_string())?;
        }
        Ok(latencies)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn few_values_have_the_percentiles_of_their_histogram(
            values in prop::collection::vec((1..u64::MAX, 2..64_u32), 1..200),
            hundredths in prop_oneof![Just(0), Just(5_000), Just(10_000), 0..12_000_u16],
        ) {
            let values: Vec<u64> = values.into_iter().map(|(value, shift)| (value >> shift).max(1)).collect();
            let quantile = f64::from(hundredths) / 10_000.0;
            prop_assert_eq!(at_quantile(&values, quantile), histogram_of(&values).value_at_quantile(quantile));
        }
    }

    #[test]
    fn a_percentile_is_within_a_thousandth_and_the_largest_is_exact() {
        let mut latencies = Latencies::default();
        for value in 1..=1_000_u64 {
            latencies.record(Duration::from_nanos(value * 1_234_567));
        }
        let p50 = latencies.nanos_at(5_000);
        assert!(p50.abs_diff(500 * 1_234_567) < 500 * 1_235, "{p50}");
        assert_eq!(latencies.max(), Some(Duration::from_nanos(1_234_567_000)));
        assert_eq!(latencies.percentile(10_000), latencies.max());
    }

    #[test]
    fn latencies_read_from_a_file_are_those_that_were_written() {
        let mut latencies = Latencies::default();
        for value in [0, 1, 5, 5, 2_047, 2_048, 70_001, 12_345_678_901, 1 << 50] {
            latencies.record(Duration::from_nanos(value));
        }
        for latencies in [latencies, Latencies::default()] {
            let text = serde_json::to_string(&latencies).expect("JSON");
            let read: Latencies = serde_json::from_str(&text).expect("the same type");
            assert!(read == latencies, "{text}");
            assert_eq!(read.curve(), latencies.curve());
        }
    }

    #[test]
    fn few_and_many_values_add_up_to_the_same() {
        let of = |values: std::ops::Range<usize>| {
            let mut latencies = Latencies::default();
            values.for_each(|value| latencies.record(Duration::from_micros(value as u64)));
            latencies
        };
        for (first, all) in [(3, 7), (FEW, FEW + 1), (5, 2 * FEW), (2 * FEW, 2 * FEW + 5)] {
            let mut sum = of(0..first);
            sum.add(&of(first..all));
            assert!(
                sum == of(0..all) && sum != of(1..all) && sum.samples() == all as u64,
                "{first} of {all}"
            );
        }
    }

    #[test]
    fn without_values_there_is_no_percentile() {
        assert_eq!(Latencies::default().percentile(9_900), None);
    }

    #[test]
    fn the_curve_ascends_and_ends_with_every_sample_at_the_largest_value() {
        let mut latencies = Latencies::default();
        for value in [5, 5, 70, 900, 12_345] {
            latencies.record(Duration::from_nanos(value));
        }
        let curve = latencies.curve();
        assert!(curve.windows(2).all(|pair| pair[0].0 < pair[1].0 && pair[0].1 < pair[1].1), "{curve:?}");
        assert_eq!(curve.last(), Some(&(5, 12_345)));
    }
}
