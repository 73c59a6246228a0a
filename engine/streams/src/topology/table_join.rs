//! Joins that look a key up in a table: of a stream, and of another table.

use std::rc::Rc;

use super::edge::{Context, Edge};
use super::table::Change;
use super::{Origin, Stream, Table};
use crate::Field;

impl<K: Field, V: Field> Stream<K, V> {
    /// Each record with the value that the table has for its key now, whatever their timestamps. A record without one is dropped.
    /// If the keys have changed, the stream is repartitioned under the table's name with `-join`.
    #[must_use]
    pub fn join_table<T: Clone + 'static, R: Clone + 'static>(
        &self,
        table: &Table<K, T>,
        mut joiner: impl FnMut(V, T) -> R + 'static,
    ) -> Stream<K, R> {
        self.look_up(table, move |value, found| Some(joiner(value, found?)))
    }

    /// The same, also for records whose key is null or not in the table.
    #[must_use]
    pub fn left_join_table<T: Clone + 'static, R: Clone + 'static>(
        &self,
        table: &Table<K, T>,
        mut joiner: impl FnMut(V, Option<T>) -> R + 'static,
    ) -> Stream<K, R> {
        self.look_up(table, move |value, found| Some(joiner(value, found)))
    }

    fn look_up<T: Clone + 'static, R: Clone + 'static>(
        &self,
        table: &Table<K, T>,
        mut joiner: impl FnMut(V, Option<T>) -> Option<R> + 'static,
    ) -> Stream<K, R> {
        let (stream, getter) = (self.partitioned(&format!("{}-join", table.name)), Rc::clone(&table.getter));
        if table.origin().is_rekeyed {
            let problem = format!(
                "a stream cannot be joined with the windowed table {}; convert it with `to_stream` and `to_table`",
                table.name
            );
            stream.origin.graph().refuse(problem);
        }
        // Only the stream produces results.
        let origin = Origin { sources: stream.origin.sources.clone(), ..stream.origin.with(table.origin()) };
        stream.then(origin, move |out, context, key, value: V, timestamp| {
            if value.is_null() {
                context.nulls += 1;
                return Ok(());
            }
            let found = getter(context, &key)?.map(|(found, _)| found);
            joiner(value, found).map_or(Ok(()), |result| out.forward(context, key, result, timestamp))
        })
    }
}

impl<K: Clone + 'static, V: Clone + 'static> Table<K, V> {
    /// The keys that both tables have. A result has the later of the two timestamps.
    #[must_use]
    pub fn join<T: Clone + 'static, R: Clone + 'static>(
        &self,
        other: &Table<K, T>,
        joiner: impl Fn(V, T) -> R + 'static,
    ) -> Table<K, R> {
        self.joined(other, [true, true], move |left, right| Some(joiner(left?, right?)))
    }

    /// The keys that this table has.
    #[must_use]
    pub fn left_join<T: Clone + 'static, R: Clone + 'static>(
        &self,
        other: &Table<K, T>,
        joiner: impl Fn(V, Option<T>) -> R + 'static,
    ) -> Table<K, R> {
        self.joined(other, [true, false], move |left, right| Some(joiner(left?, right)))
    }

    /// The keys that either table has.
    #[must_use]
    pub fn outer_join<T: Clone + 'static, R: Clone + 'static>(
        &self,
        other: &Table<K, T>,
        joiner: impl Fn(Option<V>, Option<T>) -> R + 'static,
    ) -> Table<K, R> {
        self.joined(other, [false, false], move |left, right| {
            (left.is_some() || right.is_some()).then(|| joiner(left, right))
        })
    }

    /// `needs` says of the left and the right table whether a result needs its value.
    fn joined<T: Clone + 'static, R: Clone + 'static>(
        &self,
        other: &Table<K, T>,
        needs: [bool; 2],
        joiner: impl Fn(Option<V>, Option<T>) -> Option<R> + 'static,
    ) -> Table<K, R> {
        if self.origin().is_rekeyed != other.origin().is_rekeyed {
            self.origin().graph().refuse(format!(
                "of the tables {} and {}, only one is windowed, so they cannot be joined",
                self.name, other.name
            ));
        }
        let joiner = Rc::new(joiner);
        let changes = Stream { edge: Edge::default(), origin: self.origin().with(other.origin()) };
        let (straight, swapped) = (Rc::clone(&joiner), Rc::clone(&joiner));
        self.feed(other, needs[1], changes.edge.clone(), move |left, right| straight(left, right));
        other.feed(self, needs[0], changes.edge.clone(), move |right, left| swapped(left, right));
        let (left, right) = (Rc::clone(&self.getter), Rc::clone(&other.getter));
        let getter = move |context: &Context, key: &K| {
            let ((left, one), (right, other)) = (left(context, key)?.unzip(), right(context, key)?.unzip());
            Ok(joiner(left, right).zip(one.max(other)))
        };
        Table {
            name: format!("{}-{}", self.name, other.name),
            changes,
            getter: Rc::new(getter),
            sends_old: Vec::new(),
        }
    }

    /// One side of a join.
    fn feed<T: Clone + 'static, R: Clone + 'static>(
        &self,
        other: &Table<K, T>,
        needs_other: bool,
        out: Edge<K, Change<R>>,
        joiner: impl Fn(Option<V>, Option<T>) -> Option<R> + 'static,
    ) {
        self.send_old_values();
        let getter = Rc::clone(&other.getter);
        self.changes.edge.connect(move |context, key, Change { new, old }, timestamp| {
            let (found, its_time) = getter(context, &key)?.unzip();
            if found.is_none() && (needs_other || new.is_none() && old.is_none()) {
                return Ok(());
            }
            let change = Change { new: joiner(new, found.clone()), old: joiner(old, found) };
            out.forward(context, key, change, its_time.map_or(timestamp, |time| timestamp.max(time)))
        });
    }
}
