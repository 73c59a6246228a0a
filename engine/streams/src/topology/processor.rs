//! Operators of the user's own, with stores and punctuation.

use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::client::Headers;

use super::edge::{Context, Edge, Flow};
use super::graph::Punctuator;
use super::{Builder, Stream};
use crate::serdes::written;
use crate::store::{Layout, Place, Store};
use crate::window::millis;
use crate::{Error, Record, Serde};

/// When a processor is called without a record. Intervals that were missed give one call, not several.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Punctuation {
    /// After the first record of a task, and after each that takes the task's stream time into a later interval.
    StreamTime(Duration),
    /// By the wall clock, also while no record comes.
    WallClock(Duration),
}

impl Punctuation {
    pub(crate) fn interval(self) -> i64 {
        let (Punctuation::StreamTime(interval) | Punctuation::WallClock(interval)) = self;
        millis(interval)
    }
}

/// The handle of a store for custom processors. Each task has its own part of the store.
pub struct KeyValueStore<K, V> {
    index: usize,
    types: PhantomData<fn(K) -> V>,
}

impl<K, V> Clone for KeyValueStore<K, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, V> Copy for KeyValueStore<K, V> {}

impl Builder {
    /// A store with a changelog, for the processors that name it with [`Processor::store`].
    #[must_use]
    pub fn store<K: Serde, V: Serde>(&self, name: &str) -> KeyValueStore<K, V> {
        KeyValueStore { index: self.graph().store(name, Layout::KeyValue, None), types: PhantomData }
    }
}

/// What a processor can do. `K` and `V` are the types of its output.
pub struct ProcessorContext<'a, K, V> {
    context: &'a mut Context,
    out: &'a Edge<K, V>,
    stores: &'a [usize],
    /// That of the record or of the punctuation.
    timestamp: i64,
}

impl<K: Clone, V: Clone> ProcessorContext<'_, K, V> {
    /// Passes a record on, with the timestamp of the present record or punctuation.
    pub fn forward(&mut self, key: K, value: V) -> Result<(), Error> {
        self.forward_at(key, value, self.timestamp)
    }

    /// Passes a record on with another timestamp, which must not be negative.
    pub fn forward_at(&mut self, key: K, value: V, timestamp: i64) -> Result<(), Error> {
        if timestamp < 0 {
            return Err(Error::processor(format!(
                "it forwarded a record with the negative timestamp {timestamp}"
            )));
        }
        self.out.forward(self.context, key, value, timestamp)
    }

    /// The headers of the present record. Its outputs get them, with any changes.
    pub fn headers(&mut self) -> &mut Headers {
        &mut self.context.headers
    }

    /// The value of a key.
    pub fn get<S: Serde, T: Serde>(
        &mut self,
        store: KeyValueStore<S, T>,
        key: &S,
    ) -> Result<Option<T>, Error> {
        let found = self.store(store.index)?.value(&written(key)?.unwrap_or_default(), Place::default())?;
        Ok(found.map(|(value, _)| value))
    }

    /// Sets the value of a key.
    pub fn put<S: Serde, T: Serde>(
        &mut self,
        store: KeyValueStore<S, T>,
        key: &S,
        value: &T,
    ) -> Result<(), Error> {
        self.write(store.index, key, written(value)?.as_deref())
    }

    /// Removes a key.
    pub fn delete<S: Serde, T: Serde>(&mut self, store: KeyValueStore<S, T>, key: &S) -> Result<(), Error> {
        self.write(store.index, key, None)
    }

    /// All entries that this task has, in the order of the keys' bytes.
    pub fn entries<S: Serde, T: Serde>(&mut self, store: KeyValueStore<S, T>) -> Result<Vec<(S, T)>, Error> {
        let store = self.store(store.index)?;
        store
            .entries()?
            .into_iter()
            .map(|entry| Ok((store.decode(entry.key)?, store.decode(entry.stored.value)?)))
            .collect()
    }

    fn write(&mut self, index: usize, key: &impl Serde, value: Option<&[u8]>) -> Flow {
        let timestamp = self.timestamp;
        self.store(index)?.put(&written(key)?.unwrap_or_default(), Place::default(), value, timestamp);
        Ok(())
    }

    fn store(&mut self, index: usize) -> Result<&mut Store, Error> {
        let store = &mut self.context.stores[index];
        if self.stores.contains(&index) {
            Ok(store)
        } else {
            Err(store.error("a processor uses it without naming it; add `.store(..)` to that processor"))
        }
    }
}

type OnRecord<K, V, K2, V2> = Box<dyn FnMut(&mut ProcessorContext<'_, K2, V2>, Record<K, V>) -> Flow>;
type OnTime<K2, V2> = Box<dyn FnMut(&mut ProcessorContext<'_, K2, V2>, i64) -> Flow>;

/// An operator from records of `K` and `V` to records of `K2` and `V2`. Only what it keeps in stores survives a failure.
pub struct Processor<K, V, K2, V2> {
    on_record: OnRecord<K, V, K2, V2>,
    stores: Vec<usize>,
    punctuators: Vec<(Punctuation, OnTime<K2, V2>)>,
}

impl<K, V, K2, V2> Processor<K, V, K2, V2> {
    /// A processor that calls this function for each record. An error stops the application.
    pub fn new(
        on_record: impl FnMut(&mut ProcessorContext<'_, K2, V2>, Record<K, V>) -> Result<(), Error> + 'static,
    ) -> Self {
        Processor { on_record: Box::new(on_record), stores: Vec::new(), punctuators: Vec::new() }
    }

    /// Lets it use a store.
    #[must_use]
    pub fn store<S, T>(mut self, store: KeyValueStore<S, T>) -> Self {
        self.stores.push(store.index);
        self
    }

    /// Also calls this function regularly, with the stream time or the time of the wall clock.
    #[must_use]
    pub fn every(
        mut self,
        schedule: Punctuation,
        on_time: impl FnMut(&mut ProcessorContext<'_, K2, V2>, i64) -> Result<(), Error> + 'static,
    ) -> Self {
        self.punctuators.push((schedule, Box::new(on_time)));
        self
    }
}

impl<K: Clone + 'static, V: Clone + 'static> Stream<K, V> {
    /// The records that a processor forwards. The input is not repartitioned: call [`Stream::repartition`] first if its keys have
    /// changed and the processor has state for each key.
    pub fn process<K2: 'static, V2: 'static>(&self, processor: Processor<K, V, K2, V2>) -> Stream<K2, V2> {
        let Processor { mut on_record, stores, punctuators } = processor;
        let stores: Rc<[usize]> = stores.into();
        let own = Rc::clone(&stores);
        let output = self.then(self.origin.rekeyed(), move |out, context, key, value, timestamp| {
            on_record(
                &mut ProcessorContext { context, out, stores: &own, timestamp },
                Record { key, value, timestamp },
            )
        });
        let (mut graph, source) = (self.origin.graph(), self.origin.sources[0]);
        for index in &*stores {
            let first_user = *graph.stores[*index].1.get_or_insert(source);
            graph.unite(first_user, source);
        }
        for (schedule, mut on_time) in punctuators {
            if schedule.interval() == 0 {
                graph.refuse("the interval of a punctuation must be at least 1 ms".to_owned());
            }
            let (out, stores) = (output.edge.clone(), Rc::clone(&stores));
            let call = move |context: &mut Context, timestamp| {
                on_time(&mut ProcessorContext { context, out: &out, stores: &stores, timestamp }, timestamp)
            };
            graph.punctuators.push(Punctuator { source, schedule, call: Box::new(call) });
        }
        output
    }
}
