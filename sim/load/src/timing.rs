//! Latencies as compressed HdrHistograms, by the second in which they ended. Every figure is made by adding those.

use std::time::{Duration, SystemTime};

use hdrhistogram::Histogram;
use hdrhistogram::serialization::interval_log::{IntervalLogWriterBuilder, Tag};
use hdrhistogram::serialization::{Deserializer, Serializer as _, V2DeflateSerializer, V2Serializer};
use tribunal_engine::time::Instant;
use tribunal_sim::judge::measure::Latencies;

use crate::nanos;

/// Histograms have three significant digits, down to a microsecond.
const DIGITS: u8 = 3;
const RESOLUTION_NS: u64 = 1_024;
/// So many values wait until they are put into a histogram.
const WAITING_MAX: usize = 1 << 15;

/// The latencies of one kind.
#[derive(Default)]
pub(crate) struct Timing {
    /// A second can have several.
    histograms: Vec<(u64, Vec<u8>)>,
    second: u64,
    /// Each value with its count: the records of a batch often have the same.
    waiting: Vec<(u64, u64)>,
}

/// An empty histogram that has room for this value, and grows for others.
fn histogram(largest: u64) -> Histogram<u64> {
    let high = largest.clamp(2 * RESOLUTION_NS, u64::MAX / 4);
    let mut histogram =
        Histogram::new_with_bounds(RESOLUTION_NS, high, DIGITS).expect("the bounds are valid");
    histogram.auto(true);
    histogram
}

/// The second of a run that a time is in.
pub(crate) fn second_of(origin: Instant, at: Instant) -> u64 {
    at.since(origin).as_secs()
}

impl Timing {
    #[inline]
    pub(crate) fn record(&mut self, second: u64, latency: Duration) {
        if second != self.second || self.waiting.len() >= WAITING_MAX {
            self.flush();
            self.second = second;
        }
        match self.waiting.last_mut() {
            Some((last, times)) if *last == nanos(latency) => *times += 1,
            _ => self.waiting.push((nanos(latency), 1)),
        }
    }

    /// Adds latencies, each so many times.
    pub(crate) fn record_times(&mut self, second: u64, latencies: &[Duration], times: u64) {
        let mut all = histogram(latencies.iter().copied().max().map_or(0, nanos));
        latencies.iter().for_each(|latency| all.saturating_record_n(nanos(*latency), times));
        self.keep(second, &all);
    }

    #[cold]
    fn flush(&mut self) {
        let Some((largest, _)) = self.waiting.iter().max() else { return };
        let mut all = histogram(*largest);
        self.waiting.drain(..).for_each(|(value, times)| all.saturating_record_n(value, times));
        self.keep(self.second, &all);
    }

    fn keep(&mut self, second: u64, histogram: &Histogram<u64>) {
        let mut bytes = Vec::new();
        V2Serializer::new().serialize(histogram, &mut bytes).expect("the counts of a second fit");
        self.histograms.push((second, bytes));
    }

    /// Takes over the latencies of another thread.
    pub(crate) fn add(&mut self, mut other: Timing) {
        other.flush();
        self.histograms.append(&mut other.histograms);
    }
}

/// The latencies of each second that has some, in order.
pub(crate) fn by_second<'a>(
    all: impl IntoIterator<Item = &'a Timing>,
) -> impl Iterator<Item = (u64, Histogram<u64>)> {
    let mut parts: Vec<&(u64, Vec<u8>)> = all.into_iter().flat_map(|timing| &timing.histograms).collect();
    parts.sort_by_key(|(second, _)| *second);
    let (mut parts, mut reader) = (parts.into_iter().peekable(), Deserializer::new());
    let seconds = std::iter::from_fn(move || {
        let (second, mut sum) = (parts.peek()?.0, histogram(0));
        while let Some((_, bytes)) = parts.next_if(|(other, _)| *other == second) {
            let part: Histogram<u64> =
                reader.deserialize(&mut bytes.as_slice()).expect("it was written here");
            sum.add(part).expect("a histogram that resizes takes every value");
        }
        Some((second, sum))
    });
    seconds.filter(|(_, sum)| !sum.is_empty())
}

/// Some histograms together, as reports take them.
pub(crate) fn total(histograms: impl Iterator<Item = Histogram<u64>>) -> Latencies {
    let (mut sum, mut latencies) = (histogram(0), Latencies::default());
    histograms.for_each(|one| sum.add(one).expect("a histogram that resizes takes every value"));
    for step in sum.iter_recorded() {
        let (value, times) = (sum.median_equivalent(step.value_iterated_to()), step.count_at_value());
        // Single values take less memory while they are few.
        if sum.len() < 2_000 {
            (0..times).for_each(|_| latencies.record(Duration::from_nanos(value)));
        } else {
            latencies.record_times(value, times);
        }
    }
    latencies
}

/// An interval log of HdrHistogram, in nanoseconds, with a line for each second.
pub(crate) fn log<'a>(
    all: impl IntoIterator<Item = &'a Timing>,
    began: SystemTime,
) -> std::io::Result<Vec<u8>> {
    let (mut text, mut serializer) = (Vec::new(), V2DeflateSerializer::new());
    let mut builder = IntervalLogWriterBuilder::new();
    builder.add_comment("Written by tribunal bench. Values are in nanoseconds.").with_start_time(began);
    let mut writer = builder.with_max_value_divisor(1e6).begin_log_with(&mut text, &mut serializer)?;
    for (second, histogram) in by_second(all) {
        let written = writer.write_histogram(
            &histogram,
            Duration::from_secs(second),
            Duration::from_secs(1),
            None::<Tag<'_>>,
        );
        written.map_err(|error| std::io::Error::other(error.to_string()))?;
    }
    Ok(text)
}
