//! The bound on latency that each step of a search must meet.

use std::fmt;
use std::str::FromStr;

use tribunal_results::artifact::{BenchLatency, Limit};
use tribunal_results::format;
use tribunal_scenario::Plan;
use tribunal_scenario::expr::{self, Expr, Facts, Quantity, Value, Window};

use crate::judge::measure::Latencies;

/// A percentile needs so many samples above it.
pub const SAMPLES_ABOVE_MIN: u64 = 10;

/// Whether so many samples give a percentile, in hundredths of a percent.
#[must_use]
pub fn has_enough(samples: u64, hundredths: u16) -> bool {
    samples * u64::from(10_000 - hundredths.min(10_000)) / 10_000 >= SAMPLES_ABOVE_MIN
}

/// The percentiles that have enough samples.
#[must_use]
pub fn bench_latency(all: &Latencies) -> BenchLatency {
    let at = |hundredths| has_enough(all.samples(), hundredths).then(|| all.nanos_at(hundredths));
    BenchLatency {
        samples: all.samples(),
        p50_ns: at(5_000),
        p95_ns: at(9_500),
        p99_ns: at(9_900),
        p99_9_ns: at(9_990),
        max_ns: all.max().map(|time| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)),
    }
}

/// What each step must meet.
#[derive(Clone, Debug)]
pub struct Bound(Expr);

impl FromStr for Bound {
    type Err = String;

    fn from_str(text: &str) -> Result<Bound, String> {
        let bound = expr::parse(text).map_err(|problem| problem.to_string())?;
        let is_latency = |(quantity, window): &(&Quantity, Option<&Window>)| {
            quantity.metric().is_some() && !matches!(window, Some(Window::During(_)))
        };
        if bound.quantities().is_empty() || !bound.quantities().iter().all(is_latency) {
            return Err(
                "it must be a bound on latencies, such as 'p99(produce) < 50ms' or 'p99(end-to-end) < 200ms'"
                    .to_owned(),
            );
        }
        Ok(Bound(bound))
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl Bound {
    /// The latencies that it is about.
    #[must_use]
    pub fn quantities(&self) -> Vec<(&Quantity, Option<&Window>)> {
        self.0.quantities()
    }

    /// Whether a plan has the clients that it is about.
    #[must_use]
    pub fn fits(&self, plan: &Plan) -> bool {
        self.quantities().into_iter().all(|(quantity, window)| {
            let is_meant = |name: &String| !matches!(window, Some(Window::Of(table)) if table != name);
            match quantity.metric() {
                Some(expr::Metric::EndToEnd) => plan.consumers.iter().any(|table| is_meant(&table.name)),
                _ => plan.producers.iter().any(|table| is_meant(&table.name)),
            }
        })
    }

    /// The latencies of a step that does not meet it, in words; `None` if it does.
    #[must_use]
    pub fn missed(&self, step: &dyn Facts) -> Option<String> {
        let values =
            self.quantities().into_iter().map(|(quantity, window)| match step.value(quantity, window) {
                Some(Value::Duration(time)) => format!("{quantity} was {}", format::time(time)),
                _ => format!("{quantity} is unknown"),
            });
        (self.0.evaluate(step) != Some(true)).then(|| format::listed(values))
    }

    /// The failure of a step that has too few records to confirm a rate. `duration` is what makes a step longer.
    pub fn unconfirmed(
        &self,
        lacks_samples: impl Fn(&Quantity, Option<&Window>) -> bool,
        duration: &str,
    ) -> Option<(String, Limit)> {
        let (quantity, _) =
            self.quantities().into_iter().find(|(quantity, window)| lacks_samples(quantity, *window))?;
        Some((format!("too few records for {quantity}; raise {duration}"), Limit::Stopped))
    }
}
