//! Which value a search for the least one tries next.
//!
//! More is not always better: seven partitions can spread worse than six. So the first values are tried one by one. Then the value
//! doubles, and is bisected once it passes. If the end of the range fails too, the widest gaps are tried.

use std::ops::RangeInclusive;

use tribunal_results::artifact::{TriedValue, ValueResult};

/// So many values run one by one.
const ONE_BY_ONE: usize = 16;
/// The same with those that cannot run.
const ONE_BY_ONE_MAX: usize = 128;
/// Gaps are tried until so many values have been.
const WITH_GAPS: usize = 32;
/// The most values that run in one search.
pub const VALUES_MAX: usize = 64;

/// `None` when the search is over. `tried` is in ascending order.
#[must_use]
pub fn next_value(range: &RangeInclusive<u64>, tried: &[TriedValue]) -> Option<u64> {
    let between =
        |two: &[TriedValue]| Some(two[0].value.midpoint(two[1].value)).filter(|it| *it > two[0].value);
    let ran = tried.iter().filter(|one| one.result != ValueResult::Invalid).count();
    let Some(highest) = tried.last().map(|one| one.value) else { return Some(*range.start()) };
    match tried.iter().position(|one| one.result == ValueResult::Passed) {
        _ if ran >= VALUES_MAX => None,
        Some(passed) => between(&tried[passed.checked_sub(1)?..]),
        None if highest < *range.end() && ran < ONE_BY_ONE && tried.len() < ONE_BY_ONE_MAX => {
            Some(highest + 1)
        }
        None if highest < *range.end() => Some(highest.saturating_mul(2).min(*range.end())),
        None if tried.len() < WITH_GAPS => {
            between(tried.windows(2).max_by_key(|two| two[1].value - two[0].value)?)
        }
        None => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The values that passed and those that failed.
    fn search(range: &RangeInclusive<u64>, passes: impl Fn(u64) -> bool) -> (Vec<u64>, Vec<u64>) {
        let mut tried: Vec<TriedValue> = Vec::new();
        while let Some(value) = next_value(range, &tried) {
            assert!(range.contains(&value) && tried.iter().all(|one| one.value != value));
            let result = if passes(value) { ValueResult::Passed } else { ValueResult::Failed };
            tried.push(TriedValue { value, result, why: String::new() });
            tried.sort_by_key(|one| one.value);
        }
        tried.iter().map(|one| one.value).partition(|value| passes(*value))
    }

    proptest! {
        #[test]
        fn it_finds_a_threshold_and_sees_the_value_below_it_fail(least in 2..1_000_000_u64) {
            let (passed, failed) = search(&(1..=1_000_000), |value| value >= least);
            prop_assert_eq!((passed.first(), failed.last()), (Some(&least), Some(&(least - 1))));
        }

        #[test]
        fn among_small_values_it_finds_the_least_of_any_pattern(pattern: u32) {
            let passes = |value: u64| pattern >> (value - 1) & 1 == 1;
            let (passed, _) = search(&(1..=16), passes);
            prop_assert_eq!(passed.first().copied(), (1..=16).find(|value| passes(*value)));
        }
    }

    #[test]
    fn it_looks_between_values_that_failed() {
        assert_eq!(search(&(1..=100), |value| (40..50).contains(&value)).0.first(), Some(&40));
    }
}
