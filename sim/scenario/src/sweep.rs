//! A whole number of a scenario as one more axis of its matrix.

use std::fmt::Write as _;
use std::ops::RangeInclusive;

use toml::Value;
use toml_writer::ToTomlKey as _;

use super::bundle::with_keys;
use super::diagnostic::list;
use super::draft::Draft;
use super::matrix::{CHANGEABLE, MATRIX, one_line};
use super::{Plan, Scenario};

/// The largest value of a range.
pub const VALUE_MAX: u64 = i32::MAX as u64;
/// The numbers that a table has even if it does not state them.
const IMPLIED: [(&str, &str); 4] =
    [("topic", "partitions"), ("topic", "replication"), ("producer", "count"), ("stream", "instances")];
/// The most keys that an error names.
const NAMED_MAX: usize = 12;
/// Without a range, values go up to so many times the scenario's, or to the second number.
const RANGE: (u64, u64) = (4, 16);

/// A key, and the values that it may take.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sweep {
    path: Vec<String>,
    /// The name of its axis.
    pub axis: String,
    /// Its values.
    pub range: RangeInclusive<u64>,
}

impl Sweep {
    /// Reads `consumer.billing.members=2..12`. The range is optional, and the end of a path is enough if only one key has it.
    ///
    /// # Errors
    /// What is wrong, and what would be right.
    pub fn of(scenario: &Scenario, text: &str) -> Result<Sweep, String> {
        let (key, range) = text.split_once('=').map_or((text, None), |(key, range)| (key, Some(range)));
        // A table that stands for several is changed as a whole, unless the key names one of its copies.
        let (path, has_copies) = match find(&Draft::tables(scenario, 0, false), key.trim()) {
            Ok(path) => (path, false),
            Err(problem) => (find(&Draft::of(scenario, 0, ""), key.trim()).map_err(|_| problem)?, true),
        };
        let drafts: Vec<Draft> =
            (0..scenario.variants.len()).map(|index| Draft::tables(scenario, index, has_copies)).collect();
        let parts: Vec<&str> = path.iter().map(String::as_str).collect();
        let last = parts[parts.len() - 1];
        let axis = last.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        if drafts.iter().any(|draft| draft.get(&parts) != drafts[0].get(&parts)) {
            return Err(format!(
                "the matrix varies `{}` already; give it one value in the file",
                parts.join(".")
            ));
        } else if MATRIX.has(&axis) || scenario.axes.iter().any(|known| known.name == axis) {
            return Err(format!(
                "the search needs the name `{axis}` for its axis; rename that axis of the matrix"
            ));
        }
        let range = match range {
            Some(range) => read_range(range)?,
            None => 1..=usual_end(&scenario.variants[0], &parts, drafts[0].get(&parts)),
        };
        Ok(Sweep { path, axis, range })
    }

    /// The whole path of its key.
    #[must_use]
    pub fn key(&self) -> String {
        self.path.join(".")
    }

    /// The text of a scenario whose last axis has these values.
    #[must_use]
    pub fn text(&self, source: &str, values: &[u64]) -> String {
        let path: Vec<String> = self.path.iter().map(|part| part.to_toml_key()).collect();
        let (axis, path) = (&self.axis, path.join("."));
        let mut keys = format!("matrix.{axis} = {values:?}\n");
        for value in values {
            // Writing to a string cannot fail.
            let _ = writeln!(keys, "matrix.set.{axis}.{value}.{path} = {value}");
        }
        with_keys(source, &keys)
    }
}

/// The one whole number whose path is or ends with `key`.
fn find(draft: &Draft, key: &str) -> Result<Vec<String>, String> {
    let mut all = vec![vec!["cluster", "brokers"]];
    for (kind, name) in IMPLIED {
        all.extend(draft.keys(&[kind]).into_iter().map(|table| vec![kind, table, name]));
    }
    CHANGEABLE.iter().for_each(|kind| numbers(draft, &[*kind], &mut all));
    let names: Vec<String> = all.iter().map(|path| path.join(".")).collect();
    let (wanted, end) = (key.replace('"', ""), format!(".{}", key.replace('"', "")));
    let is_exact = names.contains(&wanted);
    let fits = |name: &String| if is_exact { *name == wanted } else { name.ends_with(&end) };
    let found: Vec<usize> = (0..all.len()).filter(|index| fits(&names[*index])).collect();
    let some = |names: Vec<&str>| {
        let more = if names.len() > NAMED_MAX { ", among others" } else { "" };
        format!("{}{more}", one_line(&list(names.into_iter().take(NAMED_MAX))))
    };
    match found[..] {
        [only] => Ok(all[only].iter().map(|part| (*part).to_owned()).collect()),
        [] => Err(format!(
            "the scenario has no whole number `{}`; it has {}",
            one_line(key),
            some(names.iter().map(String::as_str).collect())
        )),
        _ => Err(format!(
            "`{}` is ambiguous; choose from {}",
            one_line(key),
            some(found.iter().map(|index| names[*index].as_str()).collect())
        )),
    }
}

/// Adds the paths of the whole numbers at or below `path`.
fn numbers<'d>(draft: &'d Draft, path: &[&'d str], found: &mut Vec<Vec<&'d str>>) {
    if draft.get(path).is_some_and(Value::is_integer) && found.iter().all(|known| known != path) {
        found.push(path.to_vec());
    }
    draft.keys(path).into_iter().for_each(|key| numbers(draft, &[path, &[key]].concat(), found));
}

fn read_range(text: &str) -> Result<RangeInclusive<u64>, String> {
    let number = |text: &str| text.trim().parse().ok().filter(|number| *number <= VALUE_MAX);
    let range = text.split_once("..").and_then(|(first, last)| Some(number(first)?..=number(last)?));
    range.filter(|range| !range.is_empty()).ok_or_else(|| {
        format!(
            "`{}` is not a range of whole numbers up to {VALUE_MAX}; write it like `2..12`",
            one_line(text)
        )
    })
}

/// The end of a range that nobody has given. One member more than partitions shows that more are of no use.
fn usual_end(plan: &Plan, path: &[&str], written: Option<&Value>) -> u64 {
    let group = plan.consumers.iter().find(|table| path == ["consumer", table.name.as_str(), "members"]);
    if let Some(table) = group {
        let topics = plan.topics.iter().filter(|topic| table.topics.contains(&topic.name));
        return topics.map(|topic| u64::from(topic.partitions.unsigned_abs())).sum::<u64>() + 1;
    }
    let written = written.and_then(Value::as_integer).map_or(0, i64::unsigned_abs);
    written.saturating_mul(RANGE.0).clamp(RANGE.1, VALUE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planned;

    const TWO_GROUPS: &str = r#"format = 1
name = "t"
run.duration = "1s"
matrix.acks = ["1", "all"]
topic."shop.orders".partitions = 6
producer.shop = { topic = "shop.orders", rate = "1/s", config = { acks = "${acks}", "linger.ms" = 5 } }
consumer.a = { topics = ["shop.orders"], members = 1 }
consumer.b = { topics = ["shop.orders"], members = 2 }
"#;

    #[test]
    fn a_key_is_named_by_the_end_of_its_path_if_only_one_has_it() {
        let scenario = planned(TWO_GROUPS);
        let of = |text| Sweep::of(&scenario, text).map(|sweep| (sweep.key(), sweep.range));
        assert_eq!(of("b.members"), Ok(("consumer.b.members".to_owned(), 1..=7)));
        assert_eq!(of("partitions"), Ok(("topic.shop.orders.partitions".to_owned(), 1..=24)));
        assert_eq!(of("brokers=3..5"), Ok(("cluster.brokers".to_owned(), 3..=5)));
        assert!(of("members").is_err_and(|problem| problem.contains("ambiguous")));
        assert!(
            ["rate", "", "brokers=5..3", "brokers=4", "brokers=1..99999999999"]
                .map(of)
                .iter()
                .all(Result::is_err)
        );
    }

    #[test]
    fn the_values_become_the_last_axis() {
        let scenario = planned(TWO_GROUPS);
        let with = |key| {
            planned(&Sweep::of(&scenario, key).expect("a key").text(&scenario.source, &[2, 9])).variants
        };
        let (partitions, lingers) = (with("partitions"), with("linger.ms"));
        assert_eq!(
            (partitions[1].label.as_str(), partitions[1].topics[0].partitions),
            ("acks=1, partitions=9", 9)
        );
        assert_eq!(lingers[2].producers[0].config.linger.as_millis(), 2);
    }
}
