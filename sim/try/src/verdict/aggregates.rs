//! Compares what an input has added to the application's totals with and without faults.
//!
//! All runs use the same cluster and processes, because an application may keep its state outside Kafka. So only a total to which two
//! runs without faults add the same amount, step by step in one direction, can be judged.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_engine::id::TopicName;

use crate::evidence::totals::{Field, Series, Totals};

/// Sums of fractions depend on their order.
const ROUNDING: f64 = 1e-9;

/// The totals after the calm phase, after the faults, and after each run without faults.
pub(crate) struct Runs {
    pub(crate) totals: [Totals; 4],
    /// The records of one run, divided by those of the calm phase.
    pub(crate) size: f64,
}

/// A total to which the run with faults has added another amount.
#[derive(Clone, Debug)]
pub(crate) struct Difference {
    pub(crate) sentence: String,
    /// It has gone back, so the application has forgotten what it had.
    pub(crate) setback: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Comparison {
    /// Those that have a total which can be judged.
    pub(crate) topics: BTreeSet<TopicName>,
    pub(crate) too_low: Option<Difference>,
    pub(crate) too_high: Option<Difference>,
}

fn shown(number: f64) -> String {
    format!("{}", (number * 1e6).round() / 1e6)
}

impl Comparison {
    /// Takes one total at the four moments.
    fn add(&mut self, (topic, path): &Field, whose: &str, [calm, faults, first, second]: [Series; 4]) {
        let (added, due) = (faults.last - calm.last, first.last - faults.last);
        let is_same = |one: f64, other: f64| (one - other).abs() <= ROUNDING * second.last.abs();
        let is_steady = second.rises == faults.rises || second.falls == faults.falls;
        if is_same(due, 0.0) || !is_same(due, second.last - first.last) || !is_steady {
            return;
        }
        self.topics.insert(topic.clone());
        let what = format!(
            "{} of {whose}",
            if path.is_empty() { "the value".to_owned() } else { format!("`{path}`") }
        );
        let sentence = format!(
            "In {topic}, the input added {} to {what} under faults, and {} in each of two runs without faults.",
            shown(added),
            shown(due)
        );
        let setback =
            faults.setback.map(|(from, to)| format!("It went back from {} to {}.", shown(from), shown(to)));
        if !is_same(added, due) {
            let side = if added / due < 1.0 { &mut self.too_low } else { &mut self.too_high };
            side.get_or_insert(Difference { sentence, setback });
        }
    }

    /// Of the fields for which `is_judged`.
    pub(crate) fn new(runs: &Runs, is_judged: impl Fn(&Field) -> bool) -> Comparison {
        let (mut comparison, none) = (Comparison::default(), BTreeMap::new());
        for (field, keys) in runs.totals[1].fields.iter().filter(|(field, _)| is_judged(field)) {
            let all: [&BTreeMap<Bytes, Series>; 4] =
                runs.totals.each_ref().map(|totals| totals.fields.get(field).unwrap_or(&none));
            // What an earlier trial has left under a key is only known from the calm phase.
            for key in keys.keys().filter(|key| all[0].contains_key(*key)) {
                let whose = format!("the key {}", key[..key.len().min(60)].escape_ascii());
                comparison.add(field, &whose, all.map(|keys| keys.get(key).copied().unwrap_or_default()));
            }
            let sums = all.map(|keys| {
                keys.values().fold(Series::default(), |sum, one| Series {
                    last: sum.last + one.last,
                    rises: sum.rises + one.rises,
                    falls: sum.falls + one.falls,
                    setback: None,
                })
            });
            // With a key for each window, the sum of a constant or a maximum follows the time, and not the records.
            if (0.5..2.0).contains(&((sums[2].last - sums[1].last) / (sums[0].last * runs.size))) {
                comparison.add(field, "all keys together", sums);
            }
        }
        comparison
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `output` gives a key and a value for the number of a record. The runs have 10, 100, 100 and 100 records.
    fn compared(mut output: impl FnMut(u32) -> (u32, String)) -> Comparison {
        let mut totals = Totals::default();
        let totals = [0..10, 10..110, 110..210, 210..310].map(|records| {
            for (key, value) in records.map(&mut output) {
                totals.take(
                    &"out".into(),
                    (Some(&key.to_string().into()), None),
                    (value.as_bytes(), None),
                    500_000_000,
                );
            }
            totals.clone()
        });
        Comparison::new(&Runs { totals, size: 10.0 }, |_| true)
    }

    #[test]
    fn a_total_is_right_too_high_or_forgotten() {
        let of = |total: fn(u32) -> u32| {
            compared(|n| (0, format!(r#"{{"sum": {}, "id": {}}}"#, total(n), 500_000_000 + n)))
        };
        let (right, twice, forgotten) = (
            of(|n| 7000 + n),
            of(|n| if n < 50 { n } else { n + 5 }),
            of(|n| if n < 50 { n } else { n - 50 }),
        );
        assert!(right.topics.len() == 1 && right.too_low.is_none() && right.too_high.is_none());
        assert!(twice.too_low.is_none() && twice.too_high.unwrap().sentence.contains("added 105 to `sum`"));
        assert_eq!(forgotten.too_low.unwrap().setback.unwrap(), "It went back from 49 to 0.");
    }

    #[test]
    fn counts_of_windows_are_added_up() {
        let count = |lost: u32| compared(|n| (n / 10, (n % 10 + 1 - u32::from(n == lost)).to_string()));
        assert!(count(999).topics.len() == 1 && count(999).too_low.is_none() && count(59).too_low.is_some());
    }

    #[test]
    fn what_does_not_add_up_is_not_judged() {
        let window = |n| if n < 110 { n / 5 } else { 100 + (n - 10) / 100 };
        assert!(compared(|n| (window(n), "1250".to_owned())).topics.is_empty());
        assert!(compared(|n| (0, (n % 3).to_string())).topics.is_empty());
        assert!(compared(|n| (0, n.min(40).to_string())).topics.is_empty());
    }
}
