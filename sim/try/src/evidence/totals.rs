//! The numbers in the last value of each output key, which is what an aggregate shows of its state.

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use bytes::Bytes;
use serde_json::Value;
use tribunal_engine::id::TopicName;

use super::Line;
use crate::feed::RECORDS_MAX;

/// With more numbers in the last values of all output keys, totals are not compared.
pub const KEYS_MAX: usize = 200_000;
/// A number that changes so often, and always in one direction, is a running total.
const CHANGES_MIN: u32 = 3;
const DAY_SECONDS: f64 = 86_400.0;

/// A topic, and the path of a number in its values.
pub(crate) type Field = (TopicName, String);

/// One number of one key.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Series {
    pub(crate) last: f64,
    pub(crate) rises: u32,
    pub(crate) falls: u32,
    /// The widest step towards zero, from and to.
    pub(crate) setback: Option<(f64, f64)>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Totals {
    pub(crate) fields: BTreeMap<Field, BTreeMap<Bytes, Series>>,
    count: usize,
    /// For outputs whose keys do not repeat: by the line of their input, the largest number so far, how often it was exceeded, and how
    /// often not.
    by_line: BTreeMap<(Field, Line), (f64, u32, u32)>,
}

/// The length of an array counts as a number.
fn leaves(value: &Value, path: &str, found: &mut Vec<(String, f64)>) {
    match value {
        Value::Object(fields) => {
            let inner = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
            fields.iter().for_each(|(name, value)| leaves(value, &inner(name), found));
        }
        Value::Array(items) => found.push((path.to_owned(), items.len() as f64)),
        Value::Number(number) => found.extend(number.as_f64().map(|number| (path.to_owned(), number))),
        // Amounts of money often are.
        Value::String(text) => found.extend(text.parse().ok().map(|number| (path.to_owned(), number))),
        Value::Null | Value::Bool(_) => {}
    }
}

/// JSON, or what Kafka's serializers make of an Integer, a Long or a Double.
fn parsed(bytes: &[u8]) -> Option<Value> {
    let long = |bytes: [u8; 8]| match bytes[0] {
        0 | 0xff => Value::from(i64::from_be_bytes(bytes)),
        _ => f64::from_be_bytes(bytes).into(),
    };
    let binary = || {
        bytes
            .try_into()
            .map(long)
            .or_else(|_| bytes.try_into().map(|int| i32::from_be_bytes(int).into()))
            .ok()
    };
    serde_json::from_slice(bytes).ok().or_else(binary)
}

impl Totals {
    /// Takes the next record of a topic. Times, and numbers of records from `first_number` on, grow too, and are no totals.
    pub(crate) fn take(
        &mut self,
        topic: &TopicName,
        (key, line): (Option<&Bytes>, Option<Line>),
        (value, decoded): (&[u8], Option<Value>),
        first_number: u32,
    ) {
        let (mut found, now) =
            (Vec::new(), SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64());
        decoded.or_else(|| parsed(value)).iter().for_each(|value| leaves(value, "", &mut found));
        let is_time =
            |number: f64| [1.0, 1e3, 1e6, 1e9].iter().any(|unit| (number / unit - now).abs() < DAY_SECONDS);
        let is_id = |number: f64| (0.0..RECORDS_MAX as f64).contains(&(number - f64::from(first_number)));
        for (path, number) in
            found.into_iter().filter(|(_, number)| number.is_finite() && !is_time(*number) && !is_id(*number))
        {
            if self.count > KEYS_MAX {
                return self.fields.clear();
            }
            let field = (topic.clone(), path);
            if let Some(line) = line.filter(|_| self.by_line.len() < KEYS_MAX) {
                let raise = |(largest, rises, others): &mut (f64, u32, u32)| {
                    *(if number.abs() > *largest { rises } else { others }) += 1;
                    *largest = largest.max(number.abs());
                };
                self.by_line.entry((field.clone(), line)).and_modify(raise).or_insert((number.abs(), 0, 0));
            }
            let Some(key) = key else { continue };
            let keys = self.fields.entry(field).or_default();
            let Some(series) = keys.get_mut(key) else {
                keys.insert(Bytes::copy_from_slice(key), Series { last: number, ..Series::default() });
                self.count += 1;
                continue;
            };
            series.rises += u32::from(number > series.last);
            series.falls += u32::from(number < series.last);
            if series.last.abs() - number.abs()
                > series.setback.map_or(0.0, |(from, to)| from.abs() - to.abs())
            {
                series.setback = Some((series.last, number));
            }
            series.last = number;
        }
    }

    /// The topics that have running totals so far, whether their keys show that or not.
    pub(crate) fn growing(&self) -> BTreeSet<TopicName> {
        let mut all: BTreeMap<&Field, (u32, u32)> = BTreeMap::new();
        for ((field, _), (_, rises, others)) in &self.by_line {
            let sum = all.entry(field).or_default();
            *sum = (sum.0 + rises, sum.1 + others);
        }
        let by_line = all
            .into_iter()
            .filter(|(_, (rises, others))| *rises >= CHANGES_MIN.max(*others))
            .map(|((topic, _), _)| topic.clone());
        by_line.chain(self.running().into_iter().map(|(topic, _)| topic)).collect()
    }

    /// The fields that are running totals of their keys so far.
    pub(crate) fn running(&self) -> BTreeSet<Field> {
        let is_running = |keys: &BTreeMap<Bytes, Series>| {
            let (rises, falls) =
                keys.values().fold((0, 0), |(rises, falls), one| (rises + one.rises, falls + one.falls));
            rises.min(falls) == 0 && keys.values().any(|one| one.rises + one.falls >= CHANGES_MIN)
        };
        self.fields.iter().filter(|(_, keys)| is_running(keys)).map(|(field, _)| field.clone()).collect()
    }
}
