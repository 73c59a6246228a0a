//! The search for the highest rate that meets a bound.
//!
//! The rate doubles until a step fails, and is then bisected to 5 %. The lowest rate that failed must fail again, so that one pause of
//! a broker does not decide. The result must pass a step that is three times as long. If it does not, the rate goes down by a tenth,
//! at most twice.

use tribunal_results::artifact::{Limit, RateSearch, RateStep};

use super::Bound;

const PRECISION: f64 = 1.05;
/// The length of the step that confirms a rate, in steps.
pub const HOLD: u32 = 3;
const LOWERINGS_MAX: u8 = 2;
/// If the first rate fails, it is halved down to this share of it.
const LOWEST: f64 = 1.0 / 256.0;

/// Which rate to try next.
#[derive(Clone, Debug)]
pub struct Search {
    first: f64,
    /// The highest rate that a step can have.
    most: f64,
    passed: Option<f64>,
    /// The steps that failed, by descending rate.
    failures: Vec<(f64, Limit)>,
    lowerings: u8,
    confirmed: Option<f64>,
}

impl Search {
    /// One that begins with this rate.
    #[must_use]
    pub fn new(first: f64) -> Search {
        Search {
            first,
            most: f64::INFINITY,
            passed: None,
            failures: Vec::new(),
            lowerings: 0,
            confirmed: None,
        }
    }

    /// The same where no run can hold a higher rate than this.
    #[must_use]
    pub fn up_to(self, most: f64) -> Search {
        Search { most, ..self }
    }

    /// What it has found with these steps.
    #[must_use]
    pub fn result(&self, variant: &str, bound: &Bound, steps: Vec<RateStep>) -> RateSearch {
        let unfailing = if self.passed >= Some(self.most) { Limit::RunSize } else { Limit::Stopped };
        RateSearch {
            variant: variant.to_owned(),
            bound: bound.to_string(),
            steps,
            highest_per_second: self.confirmed.map(|rate| rate.round() as u64),
            failed_per_second: self.failed().map(|(rate, _)| rate.round() as u64),
            limit: self.failed().map_or(unfailing, |(_, limit)| limit),
        }
    }

    /// The lowest rate that failed.
    fn failed(&self) -> Option<(f64, Limit)> {
        self.failures.last().copied()
    }

    /// The rate, and whether the step is to confirm it; `None` when the search is over.
    #[must_use]
    pub fn next_step(&self) -> Option<(f64, bool)> {
        let has_failed_twice = matches!(self.failures[..], [.., (before, _), (last, _)] if before <= last);
        match (self.passed, self.failed()) {
            _ if self.confirmed.is_some() || self.lowerings > LOWERINGS_MAX => None,
            (_, Some((_, Limit::ByteBudget | Limit::Stopped))) => None,
            (None, None) => Some((self.first, false)),
            (Some(passed), None) => (passed < self.most).then(|| ((passed * 2.0).min(self.most), false)),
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

    /// The step that [`Search::next_step`] gave has passed, or has hit this limit.
    pub fn take(&mut self, limit: Option<Limit>) {
        let Some((rate, confirms)) = self.next_step() else { return };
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
        while let Some((rate, confirms)) = search.next_step() {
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
    fn the_size_of_a_run_leaves_a_search_undecided_only_if_the_cluster_carries_that_much() {
        let found = |limit: f64| {
            let mut search = Search::new(1_000.0).up_to(3_000.0);
            while let Some((rate, _)) = search.next_step() {
                assert!(rate <= 3_000.0);
                search.take((rate > limit).then_some(Limit::Cluster));
            }
            let result = search.result("", &"p99(produce) < 1s".parse().expect("a bound"), Vec::new());
            (result.is_decided(), result.limit)
        };
        assert_eq!([found(2_500.0), found(3_500.0)], [(true, Limit::Cluster), (false, Limit::RunSize)]);
    }

    #[test]
    fn one_step_that_fails_by_chance_does_not_decide() {
        for unlucky in 0..8 {
            let (mut search, mut step) = (Search::new(100.0), 0);
            while let Some((rate, _)) = search.next_step() {
                search.take((rate > 1_000.0 || step == unlucky).then_some(Limit::Cluster));
                step += 1;
            }
            assert!(search.confirmed.is_some_and(|rate| (950.0..=1_000.0).contains(&rate)), "step {unlucky}");
        }
    }
}
