//! Aggregates in sessions.

use super::edge::Edge;
use super::table::Change;
use super::windowed::close;
use super::{Stream, Table, WindowedTable};
use crate::serdes::written;
use crate::store::{Layout, Place};
use crate::{Field, Session, SessionWindows};

/// A grouped stream whose records are aggregated in sessions. Null values count.
///
/// A record merges all sessions of its key that are at most a gap away: those are deleted, and then the new one is passed on.
/// A session closes when stream time reaches its end plus the gap plus the grace period.
pub struct SessionStream<K, V> {
    pub(super) stream: Stream<K, V>,
    pub(super) windows: SessionWindows,
}

fn session<K>(key: K, place: Place) -> Session<K> {
    Session { key, start: place.tail, end: place.time }
}

impl<K: Field, V: Field> SessionStream<K, V> {
    /// The number of records in each session.
    #[must_use]
    pub fn count(&self, name: &str) -> WindowedTable<Session<K>, i64> {
        self.aggregate(name, || 0, |_, _, count| count + 1, |_, one, other| one + other)
    }

    /// Combines the values of each session, and the results of sessions that merge.
    #[must_use]
    pub fn reduce(
        &self,
        name: &str,
        mut reducer: impl FnMut(V, V) -> V + 'static,
    ) -> WindowedTable<Session<K>, V> {
        self.fold(name, move |_, value: V, merged| merged.into_iter().chain([value]).reduce(&mut reducer))
    }

    /// A result of any type for each session. `merger` combines the results of two sessions.
    #[must_use]
    pub fn aggregate<A: Field>(
        &self,
        name: &str,
        initial: impl Fn() -> A + 'static,
        mut aggregator: impl FnMut(&K, V, A) -> A + 'static,
        mut merger: impl FnMut(&K, A, A) -> A + 'static,
    ) -> WindowedTable<Session<K>, A> {
        self.fold(name, move |key, value, merged| {
            let before = merged.into_iter().fold(initial(), |all, one| merger(key, all, one));
            Some(aggregator(key, value, before))
        })
    }

    /// `step` gets the results of the sessions that a record merges, by time.
    fn fold<A: Field>(
        &self,
        name: &str,
        mut step: impl FnMut(&K, V, Vec<A>) -> Option<A> + 'static,
    ) -> WindowedTable<Session<K>, A> {
        let (stream, SessionWindows { gap, grace }) = (self.stream.partitioned(name), self.windows);
        if gap == 0 {
            stream.origin.graph().refuse(format!("the sessions of {name} need a gap of at least 1 ms"));
        }
        let store = stream.origin.store(name, Layout::Session);
        let closed = Stream { edge: Edge::default(), origin: stream.origin.rekeyed() };
        let finals = closed.edge.clone();
        let changes = stream.then(stream.origin.rekeyed(), move |out, context, key: K, value, timestamp| {
            let (bytes, state) = (written(&key)?.unwrap_or_default(), &mut context.stores[store]);
            // A restored store may have sessions whose results were passed on before.
            state.expire(state.time() - gap - grace)?;
            let closed = state.observe(timestamp) - gap - grace;
            let mut touched = state.fetch(&bytes, timestamp - gap..=i64::MAX)?;
            touched.retain(|one| one.place.tail <= timestamp.saturating_add(gap));
            let own = Place { time: timestamp, tail: timestamp };
            let merged = touched.iter().fold(own, |all, one| Place {
                time: all.time.max(one.place.time),
                tail: all.tail.min(one.place.tail),
            });
            if merged.time < closed {
                context.late += 1;
                return Ok(());
            }
            let results: Vec<A> =
                touched.iter().map(|one| state.decode(one.stored.value.clone())).collect::<Result<_, _>>()?;
            // A session of a single moment is updated, and any other is replaced.
            let old = results.first().filter(|_| merged == own).cloned();
            for (one, result) in touched.iter().zip(&results).filter(|_| merged != own) {
                context.stores[store].put(&bytes, one.place, None, 0);
                out.forward(
                    context,
                    session(key.clone(), one.place),
                    Change { new: None, old: Some(result.clone()) },
                    one.place.time,
                )?;
            }
            let new = step(&key, value, results);
            let stored = new.as_ref().map(written).transpose()?.flatten();
            context.stores[store].put(&bytes, merged, stored.as_deref(), merged.time);
            out.forward(
                context,
                session(key, merged),
                Change { new: new.filter(|_| stored.is_some()), old },
                merged.time,
            )?;
            close(context, (store, closed), &finals, session)
        });
        let locate = |session: &Session<K>| {
            Ok(written(&session.key)?.map(|key| (key, Place { time: session.end, tail: session.start })))
        };
        WindowedTable { table: Table::in_store(name, changes, store, locate), closed }
    }
}
