//! How many bytes went by of late (Kafka's `SampledStat`): client quotas and replication throttles are measured with it.

use std::collections::VecDeque;

use crate::time::{Duration, Instant};

/// Over which time bytes count: so many samples of this length.
#[derive(Clone, Copy, Debug)]
pub(super) struct Windows {
    pub(super) count: usize,
    pub(super) length: Duration,
}

impl Windows {
    pub(super) fn whole(self) -> Duration {
        self.length * u32::try_from(self.count).unwrap_or(u32::MAX)
    }
}

/// Some time, and the bytes of it.
#[derive(Clone, Copy, Debug)]
struct Sample {
    began: Instant,
    last: Instant,
    bytes: u64,
}

/// The bytes of the last samples (Kafka's `SampledStat` and `Rate`).
#[derive(Clone, Debug, Default)]
pub(super) struct Meter(VecDeque<Sample>);

impl Meter {
    pub(super) fn forget_old(&mut self, now: Instant, windows: Windows) {
        while self.0.pop_front_if(|oldest| now.since(oldest.last) >= windows.whole()).is_some() {}
    }

    pub(super) fn record(&mut self, now: Instant, bytes: u64, windows: Windows) {
        self.forget_old(now, windows);
        match self.0.back_mut() {
            Some(sample) if now.since(sample.began) < windows.length => {
                (sample.last, sample.bytes) = (now, sample.bytes.saturating_add(bytes));
            }
            _ => {
                // The sample that begins now is one more, so that the others cover the whole time.
                if self.0.len() > windows.count {
                    self.0.pop_front();
                }
                self.0.push_back(Sample { began: now, last: now, bytes });
            }
        }
    }

    /// How long to wait until the rate is what it may be, if `more` bytes come now.
    pub(super) fn wait(&self, now: Instant, more: u64, limit: f64, windows: Windows) -> Duration {
        let bytes = self.0.iter().map(|sample| sample.bytes).fold(more, u64::saturating_add);
        // Somebody who has just begun has not been quick for long: the time counts from all samples but one on.
        let elapsed = self.0.front().map_or(Duration::ZERO, |oldest| now.since(oldest.began));
        let (length, least) = (windows.length.as_secs_f64(), windows.count.saturating_sub(1));
        let full = (elapsed.as_secs_f64() / length).floor();
        let missing = (least as f64 - full).max(0.0);
        let time = (elapsed.as_secs_f64() + missing * length).max(0.001);
        let rate = bytes as f64 / time;
        let millis = ((rate - limit) / limit * time * 1000.0).round();
        if rate > limit {
            Duration::from_millis(millis.min(f64::from(i32::MAX)) as u64)
        } else {
            Duration::ZERO
        }
    }

    /// True if nothing has been counted of late.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The bytes of a second, over the time since the oldest sample began, or a whole sample (Kafka's `SimpleRate`).
    pub(super) fn rate(&self, now: Instant, windows: Windows) -> f64 {
        let mut samples = self.0.iter().filter(|sample| now.since(sample.last) < windows.whole()).peekable();
        let Some(oldest) = samples.peek() else { return 0.0 };
        let time = now.since(oldest.began).max(windows.length);
        samples.map(|sample| sample.bytes).fold(0, u64::saturating_add) as f64 / time.as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOWS: Windows = Windows { count: 11, length: Duration::from_secs(1) };

    fn at(millis: u64) -> Instant {
        Instant::from_nanos(100_000_000_000 + millis * 1_000_000)
    }

    #[test]
    fn a_client_that_sends_too_much_waits_until_the_rate_is_right() {
        let mut meter = Meter::default();
        // 1000 bytes a second are allowed: ten seconds' worth may come at once.
        meter.record(at(0), 10_000, WINDOWS);
        assert_eq!(meter.wait(at(0), 0, 1000.0, WINDOWS), Duration::ZERO);
        meter.record(at(0), 2_000, WINDOWS);
        assert_eq!(meter.wait(at(0), 0, 1000.0, WINDOWS), Duration::from_secs(2));
        assert_eq!(meter.wait(at(2000), 0, 1000.0, WINDOWS), Duration::from_secs(2));
    }

    #[test]
    fn what_lies_back_for_long_does_not_count() {
        let mut meter = Meter::default();
        meter.record(at(0), 1_000_000, WINDOWS);
        meter.record(at(11_500), 100, WINDOWS);
        assert_eq!(meter.wait(at(11_500), 0, 1000.0, WINDOWS), Duration::ZERO);
    }

    #[test]
    fn samples_without_bytes_count_as_quiet_time_but_only_for_the_whole_window() {
        let rate = |quiet_millis: u64| {
            let mut meter = Meter::default();
            for millis in (0..quiet_millis).step_by(500) {
                meter.record(at(millis), 0, WINDOWS);
            }
            meter.record(at(quiet_millis), 11_000, WINDOWS);
            meter.rate(at(quiet_millis), WINDOWS) as u64
        };
        assert_eq!([rate(0), rate(2000), rate(11_000), rate(60_000)], [11_000, 5500, 1000, 1000]);
    }

    #[test]
    fn the_rate_is_that_of_the_time_since_the_oldest_sample() {
        let mut meter = Meter::default();
        let rate = |meter: &Meter, millis| meter.rate(at(millis), WINDOWS) as u64;
        meter.record(at(0), 3000, WINDOWS);
        assert_eq!([rate(&meter, 0), rate(&meter, 3000)], [3000, 1000]);
        meter.record(at(3000), 3000, WINDOWS);
        assert_eq!([rate(&meter, 6000), rate(&meter, 20_000)], [1000, 0]);
    }
}
