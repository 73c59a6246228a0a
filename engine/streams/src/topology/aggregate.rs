//! Aggregates of a stream, by key.

use super::{SessionStream, Stream, Table, WindowedStream};
use crate::{Field, SessionWindows, TimeWindows};

/// A stream whose records are aggregated by their keys. Records with a null key are dropped.
///
/// Each aggregate has a name, which is that of its store. It is part of the names of the changelog topic and, if the keys have
/// changed, of the repartition topic. A function that returns an `Option` can delete the aggregate with `None`.
pub struct GroupedStream<K, V>(Stream<K, V>);

impl<K: Clone + 'static, V: Field> Stream<K, V> {
    /// Groups the records by a new key.
    #[must_use]
    pub fn group_by<K2: Field>(&self, selector: impl FnMut(&K, &V) -> K2 + 'static) -> GroupedStream<K2, V> {
        GroupedStream(self.rekey(selector))
    }
}

impl<K: Field, V: Field> Stream<K, V> {
    /// Groups the records by the keys that they have.
    #[must_use]
    pub fn group_by_key(&self) -> GroupedStream<K, V> {
        GroupedStream(self.clone())
    }

    /// Drops and counts the records with a null key, and those with a null value if `values`.
    pub(super) fn without_nulls(&self, values: bool) -> Stream<K, V> {
        self.then(self.origin.clone(), move |out, context, key: K, value: V, timestamp| {
            if key.is_null() || values && value.is_null() {
                context.nulls += 1;
                return Ok(());
            }
            out.forward(context, key, value, timestamp)
        })
    }
}

impl<K: Field, V: Field> GroupedStream<K, V> {
    /// The number of records of each key. Those with a null value are dropped, as in the other aggregates without windows.
    #[must_use]
    pub fn count(&self, name: &str) -> Table<K, i64> {
        self.aggregate(name, || 0_i64, |_, _, count| count + 1)
    }

    /// Combines the values of each key: the function gets the result so far and the next value.
    #[must_use]
    pub fn reduce<R: Into<Option<V>>>(
        &self,
        name: &str,
        mut reducer: impl FnMut(V, V) -> R + 'static,
    ) -> Table<K, V> {
        self.fold(name, move |_, value, before| match before {
            Some(before) => reducer(before, value).into(),
            None => Some(value),
        })
    }

    /// A result of any type for each key: the function gets the key, the next value and the result so far.
    #[must_use]
    pub fn aggregate<A: Field, R: Into<Option<A>>>(
        &self,
        name: &str,
        initial: impl Fn() -> A + 'static,
        mut aggregator: impl FnMut(&K, V, A) -> R + 'static,
    ) -> Table<K, A> {
        self.fold(name, move |key, value, before| {
            aggregator(key, value, before.unwrap_or_else(&initial)).into()
        })
    }

    fn fold<A: Field>(
        &self,
        name: &str,
        mut step: impl FnMut(&K, V, Option<A>) -> Option<A> + 'static,
    ) -> Table<K, A> {
        Table::materialize(
            name,
            &self.0.without_nulls(true).partitioned(name),
            move |key, value, timestamp, before| {
                let (before, earlier) = before.unzip();
                (step(key, value, before), earlier.map_or(timestamp, |earlier| timestamp.max(earlier)))
            },
        )
    }

    /// Aggregates in tumbling or hopping windows.
    #[must_use]
    pub fn windowed_by(&self, windows: TimeWindows) -> WindowedStream<K, V> {
        WindowedStream::new(self.0.without_nulls(false), windows)
    }

    /// Aggregates in sessions.
    #[must_use]
    pub fn sessions(&self, windows: SessionWindows) -> SessionStream<K, V> {
        SessionStream { stream: self.0.without_nulls(false), windows }
    }
}
