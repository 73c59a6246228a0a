//! A distribution as the artifact writes it.

use tribunal_results::artifact::Percentiles;

use crate::judge::measure::Latencies;

/// Five points of a distribution.
#[must_use]
pub fn percentiles(latencies: &Latencies) -> Percentiles {
    Percentiles {
        samples: latencies.samples(),
        p50_ns: latencies.nanos_at(5_000),
        p90_ns: latencies.nanos_at(9_000),
        p99_ns: latencies.nanos_at(9_900),
        p99_9_ns: latencies.nanos_at(9_990),
        max_ns: latencies.nanos_at(10_000),
    }
}
