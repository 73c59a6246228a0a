//! Aggregates of a table, by a new key: an update takes its old value out of one group, and adds the new one to another.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use super::table::Change;
use super::{Stream, Table};
use crate::serdes::written;
use crate::{Field, Serde, SerdeError};

/// A table whose entries are aggregated by a new key, through a repartition topic.
pub struct GroupedTable<K, V>(Stream<K, Change<V>>);

/// The new and the old value, each after its length, or -1 if there is none.
impl<V: Serde> Serde for Change<V> {
    fn serialize(&self) -> Result<Bytes, SerdeError> {
        let mut bytes = BytesMut::new();
        for value in [self.new.write()?, self.old.write()?] {
            bytes.put_i32(
                value.as_ref().map_or(Ok(-1), |value| i32::try_from(value.len())).map_err(SerdeError::new)?,
            );
            bytes.put(value.unwrap_or_default());
        }
        Ok(bytes.freeze())
    }

    fn deserialize(mut bytes: Bytes) -> Result<Change<V>, SerdeError> {
        let mut next = || match bytes.try_get_i32().map(usize::try_from) {
            Ok(Err(_)) => Ok(None),
            Ok(Ok(length)) if length <= bytes.len() => V::deserialize(bytes.split_to(length)).map(Some),
            _ => Err(SerdeError::new("it is not the update of a grouped table")),
        };
        Ok(Change { new: next()?, old: next()? })
    }
}

impl<K: Clone + 'static, V: Clone + 'static> Table<K, V> {
    /// Groups the entries by a new key, each with a new value.
    #[must_use]
    pub fn group_by<K2: Field, V2: Serde>(
        &self,
        selector: impl Fn(&K, V) -> (K2, V2) + 'static,
    ) -> GroupedTable<K2, V2> {
        self.send_old_values();
        GroupedTable(self.changes.then(
            self.origin().rekeyed(),
            move |out, context, key, change: Change<V>, timestamp| {
                let [old, new] =
                    [change.old, change.new].map(|value| value.map(|value| selector(&key, value)));
                let (old_key, old) = old.unzip();
                let (new_key, new) = new.unzip();
                let updates = match (old_key, new_key) {
                    (Some(one), Some(other)) if written(&one)? == written(&other)? => {
                        [Some((one, Change { new, old })), None]
                    }
                    (old_key, new_key) => [
                        old_key.map(|key| (key, Change { new: None, old })),
                        new_key.map(|key| (key, Change { new, old: None })),
                    ],
                };
                updates
                    .into_iter()
                    .flatten()
                    .try_for_each(|(key, change)| out.forward(context, key, change, timestamp))
            },
        ))
    }
}

impl<K: Field, V: Serde> GroupedTable<K, V> {
    /// The number of entries in each group.
    #[must_use]
    pub fn count(&self, name: &str) -> Table<K, i64> {
        self.aggregate(name, || 0, |_, _, count| count + 1, |_, _, count| count - 1)
    }

    /// Combines the values of each group. Both functions get the result so far and a value.
    #[must_use]
    pub fn reduce(
        &self,
        name: &str,
        mut adder: impl FnMut(V, V) -> V + 'static,
        mut subtractor: impl FnMut(V, V) -> V + 'static,
    ) -> Table<K, V> {
        let add = move |_: &K, value, before| match before {
            Some(before) => adder(before, value),
            None => value,
        };
        self.fold(name, add, move |_, value, before| subtractor(before, value))
    }

    /// A result of any type for each group. Both functions get the key, a value and the result so far.
    #[must_use]
    pub fn aggregate<A: Field>(
        &self,
        name: &str,
        initial: impl Fn() -> A + 'static,
        mut adder: impl FnMut(&K, V, A) -> A + 'static,
        subtractor: impl FnMut(&K, V, A) -> A + 'static,
    ) -> Table<K, A> {
        self.fold(
            name,
            move |key, value, before| adder(key, value, before.unwrap_or_else(&initial)),
            subtractor,
        )
    }

    fn fold<A: Field>(
        &self,
        name: &str,
        mut add: impl FnMut(&K, V, Option<A>) -> A + 'static,
        mut subtract: impl FnMut(&K, V, A) -> A + 'static,
    ) -> Table<K, A> {
        Table::materialize(
            name,
            &self.0.without_nulls(false).repartition(name),
            move |key, change, timestamp, before| {
                let (mut result, earlier) = before.unzip();
                if let Some(old) = change.old {
                    result = result.map(|result| subtract(key, old, result));
                }
                if let Some(new) = change.new {
                    result = Some(add(key, new, result));
                }
                (result, earlier.map_or(timestamp, |earlier| timestamp.max(earlier)))
            },
        )
    }
}
