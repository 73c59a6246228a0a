//! Aggregates in tumbling and hopping windows.

use std::ops::Deref;

use super::edge::{Context, Edge, Flow};
use super::table::Change;
use super::{Stream, Table};
use crate::serdes::written;
use crate::store::{Entry, Layout, Place};
use crate::{Field, TimeWindows, Windowed};

/// The most windows that a record can be in.
const OVERLAP_MAX: i64 = 10_000;

/// A grouped stream whose records are aggregated in each open window that contains their timestamp. Null values count.
///
/// A window closes when stream time, the highest timestamp that the operator has seen in its task, reaches the window's end
/// plus the grace period. A record whose windows have all closed is dropped.
pub struct WindowedStream<K, V> {
    stream: Stream<K, V>,
    windows: TimeWindows,
}

/// The results of the open windows or sessions. As a [`Table`], it passes on every update.
pub struct WindowedTable<W, A> {
    pub(super) table: Table<W, A>,
    pub(super) closed: Stream<W, A>,
}

impl<W, A> Deref for WindowedTable<W, A> {
    type Target = Table<W, A>;

    fn deref(&self) -> &Table<W, A> {
        &self.table
    }
}

impl<W: Clone, A: Clone> WindowedTable<W, A> {
    /// One result for each key and window, when the window closes: Kafka's `suppress(untilWindowCloses)`. Only a later record
    /// closes a window, never the wall clock.
    #[must_use]
    pub fn final_results(&self) -> Stream<W, A> {
        self.closed.clone()
    }
}

/// Removes the windows up to a time from a store, and passes on their results.
pub(super) fn close<K: Field, W: Clone, A: Field>(
    context: &mut Context,
    (store, until): (usize, i64),
    out: &Edge<W, A>,
    window: fn(K, Place) -> W,
) -> Flow {
    for Entry { key, place, stored } in context.stores[store].expire(until)? {
        let (key, result) = (context.stores[store].decode(key)?, context.stores[store].decode(stored.value)?);
        context
            .without_headers(|context| out.forward(context, window(key, place), result, stored.timestamp))?;
    }
    Ok(())
}

impl<K: Field, V: Field> WindowedStream<K, V> {
    pub(super) fn new(stream: Stream<K, V>, windows: TimeWindows) -> WindowedStream<K, V> {
        let TimeWindows { size, advance, .. } = windows;
        if !(1..=size).contains(&advance) || size / advance > OVERLAP_MAX {
            stream.origin.graph().refuse(format!(
                "windows of {size} ms cannot advance by {advance} ms: the advance must be at least 1 ms, at most the size, and \
                 at least 1/{OVERLAP_MAX} of it"
            ));
        }
        WindowedStream { stream, windows }
    }

    /// The number of records of each key in each window.
    #[must_use]
    pub fn count(&self, name: &str) -> WindowedTable<Windowed<K>, i64> {
        self.aggregate(name, || 0_i64, |_, _, count| count + 1)
    }

    /// Combines the values of each key in each window.
    #[must_use]
    pub fn reduce<R: Into<Option<V>>>(
        &self,
        name: &str,
        mut reducer: impl FnMut(V, V) -> R + 'static,
    ) -> WindowedTable<Windowed<K>, V> {
        self.fold(name, move |_, value, before| match before {
            Some(before) => reducer(before, value).into(),
            None => Some(value),
        })
    }

    /// A result of any type for each key in each window: the function gets the key, the next value and the result so far.
    #[must_use]
    pub fn aggregate<A: Field, R: Into<Option<A>>>(
        &self,
        name: &str,
        initial: impl Fn() -> A + 'static,
        mut aggregator: impl FnMut(&K, V, A) -> R + 'static,
    ) -> WindowedTable<Windowed<K>, A> {
        self.fold(name, move |key, value, before| {
            aggregator(key, value, before.unwrap_or_else(&initial)).into()
        })
    }

    fn fold<A: Field>(
        &self,
        name: &str,
        mut step: impl FnMut(&K, V, Option<A>) -> Option<A> + 'static,
    ) -> WindowedTable<Windowed<K>, A> {
        let (stream, windows) = (self.stream.partitioned(name), self.windows);
        let store = stream.origin.store(name, Layout::Window);
        // Its records are in the partition of the key without the window.
        let closed = Stream { edge: Edge::default(), origin: stream.origin.rekeyed() };
        let finals = closed.edge.clone();
        let last_closed = move |time: i64| time - windows.size - windows.grace;
        let changes =
            stream.then(stream.origin.rekeyed(), move |out, context, key: K, value: V, timestamp| {
                let bytes = written(&key)?.unwrap_or_default();
                // A restored store may have windows whose results were passed on before.
                let before = context.stores[store].time();
                context.stores[store].expire(last_closed(before))?;
                let closed = last_closed(context.stores[store].observe(timestamp));
                let mut open = windows.starts(timestamp).filter(|start| *start > closed).peekable();
                context.late += u64::from(open.peek().is_none());
                for start in open {
                    let (old, earlier) = context.stores[store].value::<A>(&bytes, Place::at(start))?.unzip();
                    let timestamp = earlier.map_or(timestamp, |earlier| timestamp.max(earlier));
                    let new = step(&key, value.clone(), old.clone());
                    let stored = new.as_ref().map(written).transpose()?.flatten();
                    context.stores[store].put(&bytes, Place::at(start), stored.as_deref(), timestamp);
                    let change = Change { new: new.filter(|_| stored.is_some()), old };
                    out.forward(context, Windowed { key: key.clone(), start }, change, timestamp)?;
                }
                close(context, (store, closed), &finals, |key, place| Windowed { key, start: place.time })
            });
        let locate =
            |window: &Windowed<K>| Ok(written(&window.key)?.map(|key| (key, Place::at(window.start))));
        WindowedTable { table: Table::in_store(name, changes, store, locate), closed }
    }
}
