//! Tables, and their operators that need no store of their own.

use std::cell::Cell;
use std::rc::Rc;

use super::edge::Context;
use super::{Origin, Stream};
use crate::serdes::written;
use crate::store::{Layout, Place};
use crate::{Error, Field, Serde};

/// An update of one key; `None` where the table has no value.
#[derive(Clone)]
pub(super) struct Change<V> {
    pub(super) new: Option<V>,
    /// May be left out unless an operator has asked for old values.
    pub(super) old: Option<V>,
}

/// The present value of a key, and its timestamp.
pub(super) type Getter<K, V> = Rc<dyn Fn(&Context, &K) -> Result<Option<(V, i64)>, Error>>;

/// The latest value of each key, and the stream of its updates. Every update is passed on: there is no record cache.
#[derive(Clone)]
pub struct Table<K, V> {
    /// That of the store which it is derived from.
    pub(super) name: String,
    pub(super) changes: Stream<K, Change<V>>,
    pub(super) getter: Getter<K, V>,
    /// Whether old values are needed: of this table, and of all that it is derived from.
    pub(super) sends_old: Vec<Rc<Cell<bool>>>,
}

impl<K: Field, V: Field> Table<K, V> {
    /// A table in a store. `locate` gives the key and the place of an entry.
    pub(super) fn in_store(
        name: &str,
        changes: Stream<K, Change<V>>,
        store: usize,
        locate: impl Fn(&K) -> Result<Option<(bytes::Bytes, Place)>, Error> + 'static,
    ) -> Table<K, V> {
        let getter = move |context: &Context, key: &K| match locate(key)? {
            Some((key, place)) => context.stores[store].value(&key, place),
            None => Ok(None),
        };
        Table { name: name.to_owned(), changes, getter: Rc::new(getter), sends_old: Vec::new() }
    }

    /// A table in a key-value store. For each record, `update` gets the old value and gives the new one, each with its timestamp.
    pub(super) fn materialize<U: Clone + 'static>(
        name: &str,
        updates: &Stream<K, U>,
        mut update: impl FnMut(&K, U, i64, Option<(V, i64)>) -> (Option<V>, i64) + 'static,
    ) -> Table<K, V> {
        let store = updates.origin.store(name, Layout::KeyValue);
        let sends_old = Rc::new(Cell::new(false));
        let keeps_old = Rc::clone(&sends_old);
        let changes = updates.then(updates.origin.clone(), move |out, context, key, input, timestamp| {
            let Some(bytes) = written(&key)? else {
                context.nulls += 1;
                return Ok(());
            };
            let before: Option<(V, i64)> = context.stores[store].value(&bytes, Place::default())?;
            let old = before.as_ref().filter(|_| keeps_old.get()).map(|(value, _)| value.clone());
            let (new, timestamp) = update(&key, input, timestamp, before);
            let value = new.as_ref().map(written).transpose()?.flatten();
            context.stores[store].put(&bytes, Place::default(), value.as_deref(), timestamp);
            out.forward(context, key, Change { new: new.filter(|_| value.is_some()), old }, timestamp)
        });
        let table =
            Table::in_store(name, changes, store, |key| Ok(written(key)?.map(|key| (key, Place::default()))));
        Table { sends_old: vec![sends_old], ..table }
    }
}

impl<K: Field, V: Serde> Stream<K, Option<V>> {
    /// The latest value of each key, in the store `name`. A null value deletes its key.
    #[must_use]
    pub fn to_table(&self, name: &str) -> Table<K, V> {
        Table::materialize(name, &self.partitioned(name), |_, value, timestamp, _| (value, timestamp))
    }
}

impl<K: Clone + 'static, V: Clone + 'static> Table<K, V> {
    pub(super) fn origin(&self) -> &Origin {
        &self.changes.origin
    }

    pub(super) fn send_old_values(&self) {
        self.sends_old.iter().for_each(|flag| flag.set(true));
    }

    /// The table with another value for each key, or none.
    fn derive<V2: Clone + 'static>(
        &self,
        is_filter: bool,
        function: impl Fn(&K, V) -> Option<V2> + 'static,
    ) -> Table<K, V2> {
        let (function, sends_old) = (Rc::new(function), Rc::new(Cell::new(false)));
        let (of_change, keeps_old, parent) =
            (Rc::clone(&function), Rc::clone(&sends_old), Rc::clone(&self.getter));
        let changes = self.changes.then(
            self.origin().clone(),
            move |out, context, key, change: Change<V>, timestamp| {
                let [new, old] =
                    [change.new, change.old.filter(|_| keeps_old.get())].map(|value| of_change(&key, value?));
                if is_filter && keeps_old.get() && new.is_none() && old.is_none() {
                    return Ok(());
                }
                out.forward(context, key, Change { new, old }, timestamp)
            },
        );
        let getter = move |context: &Context, key: &K| {
            Ok(parent(context, key)?.and_then(|(value, timestamp)| Some((function(key, value)?, timestamp))))
        };
        let sends_old = self.sends_old.iter().cloned().chain([sends_old]).collect();
        Table { name: self.name.clone(), changes, getter: Rc::new(getter), sends_old }
    }

    /// The entries for which the predicate is true. An update to another value becomes a deletion.
    #[must_use]
    pub fn filter(&self, predicate: impl Fn(&K, &V) -> bool + 'static) -> Table<K, V> {
        self.derive(true, move |key, value| predicate(key, &value).then_some(value))
    }

    /// A new value for each entry. It is not stored, so the function may be called again for the same one.
    #[must_use]
    pub fn map_values<V2: Clone + 'static>(&self, mapper: impl Fn(V) -> V2 + 'static) -> Table<K, V2> {
        self.derive(false, move |_, value| Some(mapper(value)))
    }

    /// The updates; `None` is a deletion.
    #[must_use]
    pub fn to_stream(&self) -> Stream<K, Option<V>> {
        self.changes.map_values(|change| change.new)
    }
}

impl<K: Field, V: Serde> Table<K, V> {
    /// Writes the updates to a topic, with a null value for a deletion.
    pub fn to(&self, topic: &str) {
        self.to_stream().to(topic);
    }
}
