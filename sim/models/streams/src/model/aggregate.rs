//! The results of an aggregate. Stream time is the highest timestamp so far, over all keys.

use std::collections::BTreeMap;

use super::{Item, whole};
use crate::steps::{Aggregate, Window, in_window, millis};

pub(super) fn results(aggregate: &Aggregate, items: Vec<Item>, late: &mut u64) -> Vec<Item> {
    let records = items.into_iter().filter_map(whole);
    match aggregate.window {
        None => totals(aggregate, records),
        Some((Window::Time { size, advance }, grace)) => {
            windows(aggregate, [size, advance, grace].map(millis), records, late)
        }
        Some((Window::Session(gap), grace)) => sessions(aggregate, [gap, grace].map(millis), records, late),
    }
}

fn result(key: String, value: &str, timestamp: i64) -> Item {
    Item { key: Some(key), value: Some(value.to_owned()), timestamp }
}

fn totals(aggregate: &Aggregate, records: impl Iterator<Item = (String, String, i64)>) -> Vec<Item> {
    let mut totals: BTreeMap<String, (String, i64)> = BTreeMap::new();
    let update = |(key, value, timestamp): (String, String, i64)| {
        let total = totals.entry(key.clone()).or_default();
        *total = (aggregate.function.add(&total.0, &value), total.1.max(timestamp));
        result(key, &total.0, total.1)
    };
    records.map(update).collect()
}

fn windows(
    aggregate: &Aggregate,
    [size, advance, grace]: [i64; 3],
    records: impl Iterator<Item = (String, String, i64)>,
    late: &mut u64,
) -> Vec<Item> {
    let (mut results, mut time) = (Vec::new(), 0);
    let mut open: BTreeMap<(i64, String), (String, i64)> = BTreeMap::new();
    for (key, value, timestamp) in records {
        time = timestamp.max(time);
        let is_open = |start: i64| start + size + grace > time;
        let numbers = (timestamp - size).max(0) / advance..=timestamp / advance;
        let starts: Vec<i64> = numbers
            .map(|number| number * advance)
            .filter(|start| timestamp < start + size && is_open(*start))
            .collect();
        *late += u64::from(starts.is_empty());
        for start in starts {
            let total = open.entry((start, key.clone())).or_default();
            *total = (aggregate.function.add(&total.0, &value), total.1.max(timestamp));
            results.extend(
                (!aggregate.is_final)
                    .then(|| result(in_window(&key, start, start + size), &total.0, total.1)),
            );
        }
        while let Some(first) = open.first_entry().filter(|first| !is_open(first.key().0)) {
            let ((start, key), (value, timestamp)) = first.remove_entry();
            results.extend(
                aggregate.is_final.then(|| result(in_window(&key, start, start + size), &value, timestamp)),
            );
        }
    }
    results
}

fn sessions(
    aggregate: &Aggregate,
    [gap, grace]: [i64; 2],
    records: impl Iterator<Item = (String, String, i64)>,
    late: &mut u64,
) -> Vec<Item> {
    let (mut results, mut time) = (Vec::new(), 0);
    // By end, key and start.
    let mut open: BTreeMap<(i64, String, i64), String> = BTreeMap::new();
    for (key, value, timestamp) in records {
        time = timestamp.max(time);
        let near = open.range((timestamp - gap, String::new(), 0)..).map(|(session, _)| session);
        let touched: Vec<_> =
            near.filter(|(_, own, start)| *own == key && *start <= timestamp + gap).cloned().collect();
        let (start, end) = touched
            .iter()
            .fold((timestamp, timestamp), |(from, to), (end, _, start)| (from.min(*start), to.max(*end)));
        if end + gap + grace < time {
            *late += 1;
            continue;
        }
        let mut total = String::new();
        for session in touched {
            total = aggregate.function.merge(&total, &open.remove(&session).unwrap_or_default());
            if !aggregate.is_final && start < end {
                results.push(Item {
                    key: Some(in_window(&key, session.2, session.0)),
                    value: None,
                    timestamp: session.0,
                });
            }
        }
        total = aggregate.function.add(&total, &value);
        results.extend((!aggregate.is_final).then(|| result(in_window(&key, start, end), &total, end)));
        open.insert((end, key, start), total);
        while let Some(first) = open.first_entry().filter(|first| first.key().0 + gap + grace <= time) {
            let ((end, key, start), total) = first.remove_entry();
            results.extend(aggregate.is_final.then(|| result(in_window(&key, start, end), &total, end)));
        }
    }
    results
}
