//! The search for the highest rate that meets a bound.
//!
//! The rate doubles until a step fails, and is then bisected to 5 %. The lowest rate that failed must fail again, so that one pause of
//! a broker does not decide. The result must pass a step that is three times as long. If it does not, the rate goes down by a tenth,
//! at most twice.

use std::fmt;
use std::str::FromStr;

use tribunal_results::artifact::Limit;
use tribunal_results::format;
use tribunal_scenario::expr::{self, Expr, Facts as _, Value, Window};
use tribunal_sim::judge::promise::Verdict;

use crate::result::{Judgement, is_measured};

const PRECISION: f64 = 1.05;
/// The length of the step that confirms a rate, in steps.
pub(crate) const HOLD: u32 = 3;
const LOWERINGS_MAX: u8 = 2;
/// If the first rate fails, it is halved down to this share of it.
const LOWEST: f64 = 1.0 / 256.0;
/// The records of so many seconds can be in flight at the end of a step, within these shares of its records.
const IN_FLIGHT: (f64, (f64, f64)) = (0.5, (0.01, 0.1));

/// And so many more, because at a low rate each record is a large share.
const IN_FLIGHT_RECORDS: u64 = 10;

/// What each step must meet.
#[derive(Clone, Debug)]
pub struct Bound(Expr);

impl FromStr for Bound {
    type Err = String;

    fn from_str(text: &str) -> Result<Bound, String> {
        let bound = expr::parse(text).map_err(|problem| problem.to_string())?;
        let is_latency = |(quantity, window): &(&expr::Quantity, Option<&Window>)| {
            quantity.metric().is_some() && is_measured(quantity) && !matches!(window, Some(Window::During(_)))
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
    /// Whether a plan has the clients that it is about.
    pub(crate) fn fits(&self, plan: &tribunal_scenario::Plan) -> bool {
        self.0.quantities().into_iter().all(|(quantity, window)| {
            let is_meant = |name: &String| !matches!(window, Some(Window::Of(table)) if table != name);
            match quantity.metric() {
                Some(expr::Metric::EndToEnd) => plan.consumers.iter().any(|table| is_meant(&table.name)),
                _ => plan.producers.iter().any(|table| is_meant(&table.name)),
            }
        })
    }

    /// Why a step has failed, and what the limit was; `None` if it has passed.
    pub(crate) fn failure(&self, step: &Judgement<'_>, confirms: bool) -> Option<(String, Limit)> {
        let run = step.run;
        let unsound = step
            .verdicts
            .iter()
            .find(|judged| !matches!(judged.verdict, Verdict::Held | Verdict::NotTested { .. }));
        if let Some(judged) = unsound {
            return Some((format!("{} did not hold, or is undecided", judged.guarantee), Limit::Stopped));
        } else if run.is_over_budget {
            return Some(("reached the byte budget".to_owned(), Limit::ByteBudget));
        } else if run.is_interrupted || run.stopped.is_some() {
            return Some((run.stopped.clone().unwrap_or_else(|| "interrupted".to_owned()), Limit::Stopped));
        }
        let (scheduled, achieved) = (run.total(|it| it.scheduled), run.total(|it| it.achieved.0));
        let failed = run.total(|it| it.counts.failed + it.counts.unknown - it.unanswered);
        let (seconds, (least, most)) = IN_FLIGHT;
        let in_flight = (seconds / run.load().length().as_secs_f64()).clamp(least, most);
        let quantities = self.0.quantities();
        let (why, limit) = if failed > 0 {
            (format!("{} failed", format::plural(failed, "send")), Limit::Cluster)
        } else if ((achieved + IN_FLIGHT_RECORDS) as f64) < scheduled as f64 * (1.0 - in_flight) {
            (format!("only {} acknowledged", format::share(achieved, scheduled)), Limit::Cluster)
        } else if step.has_lag_grown() {
            ("lag grew".to_owned(), Limit::Consumers)
        } else if self.0.evaluate(step) != Some(true) {
            let values = quantities.iter().map(|(quantity, window)| match step.value(quantity, *window) {
                Some(Value::Duration(time)) => format!("{quantity} was {}", format::time(time)),
                _ => format!("{quantity} is unknown"),
            });
            if quantities.iter().any(|(quantity, window)| step.generators_share(quantity, *window).is_some())
                && run.throttled().is_zero()
            {
                return Some((
                    format!("{}, in part in the generator", format::listed(values)),
                    Limit::Generator,
                ));
            }
            (format::listed(values), Limit::Cluster)
        } else {
            let thin = quantities
                .iter()
                .find(|(quantity, window)| confirms && step.lacks_samples(quantity, *window));
            return thin.map(|(quantity, _)| {
                (format!("too few records for {quantity}; raise --duration"), Limit::Stopped)
            });
        };
        Some(match &step.generator_limit {
            _ if !run.throttled().is_zero() => (format!("{why}; throttled"), Limit::Quota),
            Some(generator) => (format!("{why}; generator: {generator}"), Limit::Generator),
            None => (why, limit),
        })
    }
}

/// Which rate to try next.
pub(crate) struct Search {
    first: f64,
    passed: Option<f64>,
    /// The steps that failed, by descending rate.
    failures: Vec<(f64, Limit)>,
    lowerings: u8,
    pub(crate) confirmed: Option<f64>,
}

impl Search {
    pub(crate) fn new(first: f64) -> Search {
        Search { first, passed: None, failures: Vec::new(), lowerings: 0, confirmed: None }
    }

    /// The lowest rate that failed.
    pub(crate) fn failed(&self) -> Option<(f64, Limit)> {
        self.failures.last().copied()
    }

    /// The rate, and whether the step is to confirm it; `None` when the search is over.
    pub(crate) fn next(&self) -> Option<(f64, bool)> {
        let has_failed_twice = matches!(self.failures[..], [.., (before, _), (last, _)] if before <= last);
        match (self.passed, self.failed()) {
            _ if self.confirmed.is_some() || self.lowerings > LOWERINGS_MAX => None,
            (_, Some((_, Limit::ByteBudget | Limit::Stopped))) => None,
            (None, None) => Some((self.first, false)),
            (Some(passed), None) => Some((passed * 2.0, false)),
            (None, Some((failed, _))) => {
                Some((failed / 2.0, false)).filter(|(rate, _)| *rate >= (self.first * LOWEST).max(1.0))
            }
            (Some(passed), Some((failed, _))) if self.lowerings == 0 && failed > passed * PRECISION => {
                Some((passed.midpoint(failed), false))
            }
            (Some(_), Some((failed, _))) if self.lowerings == 0 && !has_failed_twice => Some((failed, false)),
            (Some(passed), Some(_)) => Some((passed, true)),
        }
    }

    /// The step that [`Search::next`] gave has passed, or has hit this limit.
    pub(crate) fn take(&mut self, limit: Option<Limit>) {
        let Some((rate, confirms)) = self.next() else { return };
        match limit {
            None if confirms => self.confirmed = Some(rate),
            None => {
                self.passed = Some(rate);
                self.failures.pop_if(|(failed, _)| *failed <= rate);
            }
            Some(limit) => {
                self.failures.push((rate, limit));
                if confirms {
                    (self.passed, self.lowerings) = (Some(rate * 0.9), self.lowerings + 1);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn search(first: f64, passes: impl Fn(f64, bool) -> bool) -> (Search, usize) {
        let (mut search, mut steps) = (Search::new(first), 0);
        while let Some((rate, confirms)) = search.next() {
            search.take((!passes(rate, confirms)).then_some(Limit::Cluster));
            steps += 1;
        }
        (search, steps)
    }

    proptest! {
        #[test]
        fn it_finds_a_limit_within_five_percent(limit in 10.0..1e7_f64) {
            let (search, steps) = search(1_000.0, |rate, _| rate <= limit);
            prop_assert!(search.confirmed.is_some_and(|rate| rate <= limit && limit < rate * PRECISION));
            prop_assert!(steps <= 22);
        }
    }

    #[test]
    fn a_rate_that_fails_when_it_is_held_goes_down_at_most_twice() {
        let held_up_to = |most: f64| {
            search(1_000.0, |rate, confirms| rate <= if confirms { most } else { 4_000.0 }).0.confirmed
        };
        assert_eq!([3_700.0, 3_300.0, 3_200.0].map(held_up_to), [Some(3_600.0), Some(3_240.0), None]);
    }

    #[test]
    fn one_step_that_fails_by_chance_does_not_decide() {
        for unlucky in 0..8 {
            let (mut search, mut step) = (Search::new(100.0), 0);
            while let Some((rate, _)) = search.next() {
                search.take((rate > 1_000.0 || step == unlucky).then_some(Limit::Cluster));
                step += 1;
            }
            assert!(search.confirmed.is_some_and(|rate| (950.0..=1_000.0).contains(&rate)), "step {unlucky}");
        }
    }
}
