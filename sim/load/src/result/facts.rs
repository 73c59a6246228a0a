//! The conditions among a scenario's expectations, answered from a measurement.

use tribunal_engine::time::Duration;
use tribunal_results::artifact::Product;
use tribunal_results::format;
use tribunal_scenario::Guarantee;
use tribunal_scenario::expr::{Expr, Facts, MaxOf, Metric, Quantity, Value, Window};
use tribunal_sim::campaign::search::{SAMPLES_ABOVE_MIN, has_enough};
use tribunal_sim::judge::measure::{Latencies, Span, Throughput};
use tribunal_sim::judge::summary::ClaimAnswer;

use super::Judgement;
use crate::client::Series;
use crate::redpanda;

/// Whether a measurement has a quantity.
fn is_measured(quantity: &Quantity) -> bool {
    use Quantity as Q;
    match quantity {
        Q::Max(MaxOf::Quantity(inner)) => matches!(**inner, Q::Lag(_)),
        Q::Violations(guarantee) => crate::verify::how_checked(*guarantee).is_some(),
        Q::Time | Q::Sent | Q::Acked | Q::Failed | Q::Consumed | Q::RecordsPerSecond | Q::BytesPerSecond => {
            true
        }
        Q::Isr(_) | Q::Epoch(_) | Q::Lag(_) | Q::Repeated(_) | Q::Rto(_) | Q::Unavailable(_) => true,
        Q::Lost | Q::LostBy(_) | Q::Duration(_) | Q::Percentile(..) | Q::Max(MaxOf::Metric(_)) => true,
        _ => false,
    }
}

impl Judgement<'_> {
    pub(super) fn answer(&self, expectation: usize, condition: &Expr) -> ClaimAnswer {
        let holds = condition.evaluate(self);
        let doubt = condition
            .quantities()
            .into_iter()
            .find_map(|(quantity, window)| self.doubt(quantity, window, holds));
        let values = condition
            .quantities()
            .into_iter()
            .map(|(quantity, window)| self.value(quantity, window))
            .collect();
        ClaimAnswer { expectation, holds: holds.filter(|_| doubt.is_none()), values, doubt, cause: None }
    }

    /// Why a quantity cannot decide a condition that came out so.
    fn doubt(&self, quantity: &Quantity, window: Option<&Window>, holds: Option<bool>) -> Option<String> {
        let run = self.run;
        if !is_measured(quantity) {
            return holds.is_none().then(|| format!("`{quantity}` cannot be observed on a real cluster"));
        }
        if matches!(quantity, Quantity::Isr(_)) && run.view.product == Product::Redpanda {
            return Some(redpanda::HAS_NO_ISR.to_owned());
        }
        if run.is_interrupted || run.stopped.is_some() {
            return Some("the load stopped early".to_owned());
        }
        let is_of_time =
            quantity.metric().is_some() || matches!(quantity, Quantity::Rto(_) | Quantity::Unavailable(_));
        let is_of_speed =
            is_of_time || matches!(quantity, Quantity::RecordsPerSecond | Quantity::BytesPerSecond);
        if self.lacks_samples(quantity, window) {
            return Some(format!("fewer than {SAMPLES_ABOVE_MIN} samples were above `{quantity}`"));
        }
        match holds? {
            false if is_of_speed => self
                .generators_share(quantity, window)
                .map(|why| format!("the generator was the limit: {why}")),
            true if is_of_time && run.total(|it| it.unanswered + it.unsent) > 0 => {
                Some("some records were never acknowledged".to_owned())
            }
            true if quantity.metric() == Some(Metric::EndToEnd) && self.findings.has_unprocessed() => {
                Some("some records were never processed".to_owned())
            }
            _ => None,
        }
    }

    /// Whether it is a percentile with too few samples above it.
    pub(crate) fn lacks_samples(&self, quantity: &Quantity, window: Option<&Window>) -> bool {
        let Quantity::Percentile(hundredths, metric) = quantity else { return false };
        self.latency(*metric, window).is_some_and(|all| !has_enough(all.samples(), *hundredths))
    }

    /// Why a bound on a quantity may have failed because of the generator.
    pub(crate) fn generators_share(&self, quantity: &Quantity, window: Option<&Window>) -> Option<String> {
        let of_delay = || {
            let (measured, delay) =
                (self.latency(quantity.metric()?, window)?.figure(quantity)?, self.delay.figure(quantity)?);
            (delay > measured / 10)
                .then(|| format!("its own delay was {} of {}", format::time(delay), format::time(measured)))
        };
        self.generator_limit.clone().or_else(of_delay)
    }

    /// For end-to-end latency, that of the slowest consumer at the 99th percentile.
    fn latency(&self, metric: Metric, window: Option<&Window>) -> Option<Latencies> {
        let plan = &self.run.workload.plan;
        let is_meant = |name: &String| !matches!(window, Some(Window::Of(table)) if table != name);
        let has_second = |second: Span| match window {
            Some(Window::OutsideFaults) => !self.is_in_a_fault(second),
            Some(Window::During(fault)) => self.is_during(fault, second),
            _ => true,
        };
        match metric {
            Metric::Produce => Some(self.run.latency_in(
                |series| matches!(series, Series::Produce(table) if is_meant(&plan.producers[table].name)),
                has_second,
            )),
            Metric::EndToEnd => {
                let tables = (0..plan.consumers.len()).filter(|table| is_meant(&plan.consumers[*table].name));
                tables
                    .map(|table| self.run.latency(|series| series == Series::EndToEnd(table)))
                    .max_by_key(|all| all.nanos_at(9_900))
            }
        }
    }
}

impl Facts for Judgement<'_> {
    fn value(&self, quantity: &Quantity, window: Option<&Window>) -> Option<Value> {
        let (run, plan) = (self.run, &self.run.workload.plan);
        let table = |name: &String| plan.consumers.iter().position(|table| table.name == *name);
        let seen = |partition| run.view.partitions.get(&run.workload.place(partition)?);
        let per_second = |figure: fn(&Throughput) -> u64| {
            let tables = (0..plan.producers.len()).filter(
                |table| !matches!(window, Some(Window::Of(name)) if *name != plan.producers[*table].name),
            );
            tables.map(|table| figure(&run.throughput(table))).sum()
        };
        let time = |time: Option<Duration>| time.map(Value::Duration);
        Some(Value::Count(match quantity {
            Quantity::Percentile(_, metric) | Quantity::Max(MaxOf::Metric(metric)) => {
                return time(self.latency(*metric, window)?.figure(quantity));
            }
            Quantity::Time => return time(Some(run.end.since(run.schedule.start))),
            Quantity::Duration(fault) => {
                // The end of the load cuts a fault short, and the wait for a reassignment.
                let own = || self.periods.iter().filter(|period| period.plan.name == *fault);
                let is_whole = own().all(|period| period.firing.is_whole);
                return time(own().map(|period| period.firing.span.length()).max().filter(|_| is_whole));
            }
            Quantity::Rto(fault) => {
                let periods = self
                    .periods
                    .iter()
                    .filter(|period| period.plan.name == *fault && period.no_effect.is_none());
                return time(periods.map(|period| self.rto(period)).max());
            }
            Quantity::Unavailable(partition) => {
                return time(Some(
                    self.outages
                        .get(&run.workload.place(partition)?)?
                        .iter()
                        .map(Span::length)
                        .max()
                        .unwrap_or_default(),
                ));
            }
            Quantity::Sent => self.counts.sent,
            Quantity::Acked => self.counts.acked,
            Quantity::Failed => self.counts.failed + self.counts.unknown,
            Quantity::Consumed => self.counts.consumed,
            Quantity::RecordsPerSecond => per_second(Throughput::records_per_second),
            Quantity::BytesPerSecond => per_second(Throughput::bytes_per_second),
            Quantity::Isr(partition) if run.view.product == Product::Kafka => {
                seen(partition)?.isr().len() as u64
            }
            Quantity::Epoch(partition) => seen(partition)?.epoch.try_into().ok()?,
            Quantity::Lag(name) => self
                .violations(Guarantee::Recovers)
                .and(table(name))
                .map(|table| self.findings.waiting[table])?,
            Quantity::Max(MaxOf::Quantity(inner)) => {
                let Quantity::Lag(name) = &**inner else { return None };
                run.lags[table(name)?].iter().map(|(_, lag)| *lag).max()?
            }
            Quantity::Repeated(name) => run.readings[table(name)?].repeated,
            Quantity::Lost => self.violations(Guarantee::NoAckedRecordLost)?,
            Quantity::LostBy(fault) => self
                .violations(Guarantee::NoAckedRecordLost)
                .and(self.fault_names().find(|name| name == fault))
                .map(|fault| self.lost_by(fault))?,
            Quantity::Violations(guarantee) => self.violations(*guarantee)?,
            _ => return None,
        }))
    }
}
