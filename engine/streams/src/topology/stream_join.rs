//! Joins of two streams within a time difference.
//!
//! Each side keeps its records for as long as the other can match them. For a left or an outer join, a third store has the
//! records without a match so far, under the time at which their window ends.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_engine::variant::StreamsBug;

use super::Stream;
use super::edge::{Context, Edge, Flow};
use crate::serdes::written;
use crate::store::{Entry, Layout, Place, Store};
use crate::{Error, Field, JoinWindows};

/// Indexes of the sides. As in Kafka Streams, the right one comes first among unmatched records of the same time.
const RIGHT: usize = 0;
const LEFT: usize = 1;

struct Join<K, R, F> {
    /// By side: its store, how much later a match may be, and whether a record without one is a result.
    stores: [usize; 2],
    reach: [i64; 2],
    is_outer: [bool; 2],
    grace: i64,
    /// Its stream time is that of the join. An inner join has none.
    unmatched: Option<usize>,
    joiner: RefCell<F>,
    out: Edge<K, R>,
}

impl<K: Field, V: Field> Stream<K, V> {
    /// A result for each pair of records with the same key whose timestamps are close enough. It has the later timestamp.
    /// `name` is part of the names of its stores and repartition topics.
    #[must_use]
    pub fn join<T: Field, R: Clone + 'static>(
        &self,
        name: &str,
        other: &Stream<K, T>,
        windows: JoinWindows,
        mut joiner: impl FnMut(V, T) -> R + 'static,
    ) -> Stream<K, R> {
        self.joined(name, other, windows, [false, false], move |left, right| Some(joiner(left?, right?)))
    }

    /// The same, and a result for each record of this stream that has no match when its window and grace period are over.
    #[must_use]
    pub fn left_join<T: Field, R: Clone + 'static>(
        &self,
        name: &str,
        other: &Stream<K, T>,
        windows: JoinWindows,
        mut joiner: impl FnMut(V, Option<T>) -> R + 'static,
    ) -> Stream<K, R> {
        self.joined(name, other, windows, [false, true], move |left, right| Some(joiner(left?, right)))
    }

    /// The same for the records of both streams.
    #[must_use]
    pub fn outer_join<T: Field, R: Clone + 'static>(
        &self,
        name: &str,
        other: &Stream<K, T>,
        windows: JoinWindows,
        mut joiner: impl FnMut(Option<V>, Option<T>) -> R + 'static,
    ) -> Stream<K, R> {
        self.joined(name, other, windows, [true, true], move |left, right| Some(joiner(left, right)))
    }

    fn joined<T: Field, R: Clone + 'static>(
        &self,
        name: &str,
        other: &Stream<K, T>,
        windows: JoinWindows,
        is_outer: [bool; 2],
        joiner: impl FnMut(Option<V>, Option<T>) -> Option<R> + 'static,
    ) -> Stream<K, R> {
        let (left, right) =
            (self.partitioned(&format!("{name}-left")), other.partitioned(&format!("{name}-right")));
        let origin = left.origin.with(&right.origin);
        let store = |part: &str| origin.store(&format!("{name}-{part}"), Layout::Window);
        let (stores, unmatched) =
            (["right", "left"].map(store), is_outer.contains(&true).then(|| store("unmatched")));
        let (reach, grace, edge) = ([windows.before, windows.after], windows.grace, Edge::default());
        let join = Rc::new(Join {
            stores,
            reach,
            is_outer,
            grace,
            unmatched,
            joiner: RefCell::new(joiner),
            out: edge.clone(),
        });
        let same = Rc::clone(&join);
        left.edge.connect(move |context, key, value, timestamp| {
            join.process(context, LEFT, &key, written(&value)?, timestamp)
        });
        right.edge.connect(move |context, key, value, timestamp| {
            same.process(context, RIGHT, &key, written(&value)?, timestamp)
        });
        Stream { edge, origin }
    }
}

/// Adds a record after those of the same key and time.
fn append(store: &mut Store, key: &[u8], time: i64, value: &[u8], timestamp: i64) -> Flow {
    let tail = store.fetch(key, time..=time)?.last().map_or(0, |last| last.place.tail + 1);
    store.put(key, Place { time, tail }, Some(value), timestamp);
    Ok(())
}

/// The key of a record among the unmatched ones.
fn with_side(side: usize, key: &[u8]) -> Vec<u8> {
    [&[u8::from(side == LEFT)], key].concat()
}

impl<K: Field, R: Clone, F> Join<K, R, F> {
    fn process<V: Field, T: Field>(
        &self,
        context: &mut Context,
        side: usize,
        key: &K,
        value: Option<bytes::Bytes>,
        timestamp: i64,
    ) -> Flow
    where
        F: FnMut(Option<V>, Option<T>) -> Option<R>,
    {
        let time = self.unmatched.map_or(timestamp, |store| context.stores[store].observe(timestamp));
        let bytes = written(key)?;
        let (Some(bytes), Some(value)) = (&bytes, &value) else {
            if bytes.is_some() {
                context.stores[self.stores[side]].observe(timestamp);
            } else if value.is_some() && self.is_outer[side] {
                return self.emit(context, key.clone(), side, [value, None], timestamp);
            }
            context.nulls += 1;
            return Ok(());
        };
        if timestamp == time {
            self.emit_unmatched(context, time)?;
        }
        let (other, end) = (1 - side, timestamp.saturating_add(self.reach[side]));
        self.forget(context, other)?;
        let matches = context.stores[self.stores[other]].fetch(bytes, timestamp - self.reach[other]..=end)?;
        for Entry { place, stored, .. } in &matches {
            if let Some(store) = self.unmatched.filter(|_| self.is_outer[other]) {
                let (key, its_end) = (with_side(other, bytes), place.time.saturating_add(self.reach[other]));
                let waiting = context.stores[store].fetch(&key, its_end..=its_end)?;
                waiting.iter().for_each(|one| context.stores[store].put(&key, one.place, None, 0));
            }
            self.emit(
                context,
                key.clone(),
                side,
                [Some(value.clone()), Some(stored.value.clone())],
                timestamp.max(place.time),
            )?;
        }
        match self.unmatched.filter(|_| self.is_outer[side] && matches.is_empty()) {
            Some(_) if end < time || context.bug == StreamsBug::EagerLeftResults => {
                self.emit(context, key.clone(), side, [Some(value.clone()), None], timestamp)?;
            }
            Some(store) => {
                append(&mut context.stores[store], &with_side(side, bytes), end, value, timestamp)?;
            }
            None => {}
        }
        let own = &mut context.stores[self.stores[side]];
        own.observe(timestamp);
        append(own, bytes, timestamp, value, timestamp)?;
        context.late += u64::from(timestamp <= self.last_forgotten(&context.stores[self.stores[side]]));
        self.forget(context, side)
    }

    /// Each side goes by its own stream time.
    fn last_forgotten(&self, store: &Store) -> i64 {
        store.time() - self.reach[LEFT] - self.reach[RIGHT] - self.grace
    }

    fn forget(&self, context: &mut Context, side: usize) -> Flow {
        let store = &mut context.stores[self.stores[side]];
        store.expire(self.last_forgotten(store)).map(drop)
    }

    fn emit_unmatched<V: Field, T: Field>(&self, context: &mut Context, time: i64) -> Flow
    where
        F: FnMut(Option<V>, Option<T>) -> Option<R>,
    {
        let Some(store) = self.unmatched else { return Ok(()) };
        let mut over = context.stores[store].expire(time - self.grace - 1)?;
        over.sort_by_key(|one| (one.stored.timestamp, one.key.first().copied()));
        for Entry { key, stored, .. } in over {
            let side = if key.first() == Some(&1) { LEFT } else { RIGHT };
            let key = context.stores[store].decode(key.slice(key.len().min(1)..))?;
            context.without_headers(|context| {
                self.emit(context, key, side, [Some(stored.value), None], stored.timestamp)
            })?;
        }
        Ok(())
    }

    /// `values` are those of `side` and of the other side.
    fn emit<V: Field, T: Field>(
        &self,
        context: &mut Context,
        key: K,
        side: usize,
        values: [Option<bytes::Bytes>; 2],
        timestamp: i64,
    ) -> Flow
    where
        F: FnMut(Option<V>, Option<T>) -> Option<R>,
    {
        let [own, other] = values;
        let (left, right) = if side == LEFT { (own, other) } else { (other, own) };
        let left: Result<_, Error> =
            left.map(|value| context.stores[self.stores[LEFT]].decode(value)).transpose();
        let right = right.map(|value| context.stores[self.stores[RIGHT]].decode(value)).transpose();
        let result = self.joiner.borrow_mut()(left?, right?);
        result.map_or(Ok(()), |result| self.out.forward(context, key, result, timestamp))
    }
}
