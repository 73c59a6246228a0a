//! The forms of simple values, of lists, and of things by topic.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::{Entries, Io, Malformed, Outcome, Wire, malformed};
use crate::epoch::{BrokerEpoch, LeaderEpoch, PartitionEpoch};
use crate::error::ErrorCode;
use crate::id::{
    DirectoryId, Endpoint, IncarnationId, NodeId, PartitionIndex, ProducerId, TopicId, TopicName,
    TopicPartition,
};
use crate::offset::Offset;
use crate::time::{Duration, Timestamp};

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl Wire for $number {
            fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
                *self = <$number>::from_be_bytes(io.array(self.to_be_bytes())?);
                Ok(())
            }
        }
    )*};
}
numbers!(i8, i16, u16, i32, i64, f64);

macro_rules! wrapped {
    ($($name:ty),*) => {$(
        impl Wire for $name {
            fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
                self.0.exchange(io)
            }
        }
    )*};
}
wrapped!(NodeId, PartitionIndex, ProducerId, LeaderEpoch, PartitionEpoch, BrokerEpoch, Offset, Timestamp);
wrapped!(TopicId, DirectoryId, IncarnationId);

impl Wire for Uuid {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        *self = Uuid::from_bytes(io.array(*self.as_bytes())?);
        Ok(())
    }
}

impl Wire for bool {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let [byte] = io.array([u8::from(*self)])?;
        *self = byte != 0;
        Ok(())
    }
}

impl Wire for ErrorCode {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let mut code = self.code();
        code.exchange(io)?;
        if io.fills() {
            *self = ErrorCode::from_code(code);
        }
        Ok(())
    }
}

/// Whole milliseconds. One that does not fit is the longest there is; a negative one is none at all.
impl Wire for Duration {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let mut milliseconds = i32::try_from(self.as_millis()).unwrap_or(i32::MAX);
        milliseconds.exchange(io)?;
        if io.fills() {
            *self = Duration::from_millis(u64::try_from(milliseconds).unwrap_or(0));
        }
        Ok(())
    }
}

/// A negative one says nothing.
impl Wire for Option<Duration> {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let mut milliseconds = self.map_or(-1, |it| i32::try_from(it.as_millis()).unwrap_or(i32::MAX));
        milliseconds.exchange(io)?;
        if io.fills() {
            *self = u64::try_from(milliseconds).ok().map(Duration::from_millis);
        }
        Ok(())
    }
}

fn must_be_there() -> Malformed {
    malformed("a string is null that must not be")
}

macro_rules! texts {
    ($($text:ty: $as_str:expr, $own:expr;)*) => {$(
        impl Wire for $text {
            fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
                if let Some(text) = io.text(Some($as_str(self)), |text| text.map($own))? {
                    *self = text.ok_or_else(must_be_there)?;
                }
                Ok(())
            }
        }

        impl Wire for Option<$text> {
            fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
                if let Some(text) = io.text(self.as_ref().map($as_str), |text| text.map($own))? {
                    *self = text;
                }
                Ok(())
            }
        }
    )*};
}
texts! {
    String: String::as_str, str::to_owned;
    TopicName: TopicName::as_str, TopicName::new;
    Arc<str>: AsRef::as_ref, Arc::from;
}

/// Texts that may be left out in the newest versions are empty before.
pub(crate) fn name_or_empty<T>(io: &mut Io<'_>, text: &mut Option<T>) -> Outcome
where
    T: Wire + Default,
{
    let mut there = text.take().unwrap_or_default();
    there.exchange(io)?;
    *text = Some(there);
    Ok(())
}

impl Wire for Bytes {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let read = io.bytes(Some(self))?;
        if io.fills() {
            *self = read.ok_or_else(|| malformed("bytes are null that must not be"))?;
        }
        Ok(())
    }
}

impl Wire for Option<Bytes> {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let read = io.bytes(self.as_ref())?;
        if io.fills() {
            *self = read;
        }
        Ok(())
    }
}

/// The port has four bytes, as in all answers that tell clients where to go.
impl Wire for Endpoint {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.host.exchange(io)?;
        let mut port = i32::from(self.port);
        port.exchange(io)?;
        if io.fills() {
            self.port = u16::try_from(port).map_err(|_| malformed(format!("{port} is not a TCP port")))?;
        }
        Ok(())
    }
}

impl<T: Wire + Default> Wire for Vec<T> {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        io.list(self, T::exchange)
    }
}

impl<T: Wire + Default> Wire for Option<Vec<T>> {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        io.list_or_null(self, T::exchange)
    }
}

/// An array that others may leave out, which says no more than an empty one.
pub(crate) fn null_is_none<T: Wire + Default>(io: &mut Io<'_>, items: &mut Vec<T>) -> Outcome {
    match io.count_or_null(Some(items.len()))? {
        Some(0) | None => Ok(()),
        Some(count) => io.elements(items, count, T::exchange),
    }
}

/// A struct of two fields.
impl<A: Wire, B: Wire> Wire for (A, B) {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.0.exchange(io)?;
        self.1.exchange(io)?;
        io.end()
    }
}

/// An array of names and values; of a name that is there twice the last value counts.
impl Wire for BTreeMap<String, Option<String>> {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        let mut entries: Vec<(String, Option<String>)> = std::mem::take(self).into_iter().collect();
        entries.exchange(io)?;
        *self = entries.into_iter().collect();
        Ok(())
    }
}

/// A list in a struct of its own.
pub(crate) fn in_a_struct<T: Wire + Default>(io: &mut Io<'_>, items: &mut Vec<T>) -> Outcome {
    items.exchange(io)?;
    io.end()
}

/// A list in a struct of its own, which may be null.
pub(crate) fn in_a_struct_or_null<T: Wire + Default>(io: &mut Io<'_>, items: &mut Option<Vec<T>>) -> Outcome {
    if io.presence(items.is_some())? {
        return in_a_struct(io, items.get_or_insert_default());
    }
    *items = None;
    Ok(())
}

/// Something about one partition. Messages list such things one by one; on the wire they lie by topic, and the topic
/// stands once before them.
pub(crate) trait InTopic: Wire {
    /// What names the topic.
    type Topic: Wire + Default + Clone + PartialEq;

    /// The topic.
    fn topic(&self) -> &Self::Topic;

    /// Something in this topic, to be filled in.
    fn of(topic: Self::Topic) -> Self;
}

/// The index alone: the topic stands before it.
impl Wire for TopicPartition {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.partition.exchange(io)
    }
}

impl InTopic for TopicPartition {
    type Topic = TopicName;

    fn topic(&self) -> &TopicName {
        &self.topic
    }

    fn of(topic: TopicName) -> TopicPartition {
        TopicPartition { topic, partition: PartitionIndex::default() }
    }
}

/// [`InTopic`] for structs with a field `partition` that names the topic.
macro_rules! in_topic {
    ($($name:ident),*) => {$(
        impl $crate::codec::InTopic for $name {
            type Topic = $crate::id::TopicName;

            fn topic(&self) -> &$crate::id::TopicName {
                &self.partition.topic
            }

            fn of(topic: $crate::id::TopicName) -> $name {
                $name { partition: $crate::codec::InTopic::of(topic), ..$name::default() }
            }
        }
    )*};
}
pub(crate) use in_topic;

/// Things by topic.
pub(crate) fn by_topic<T: InTopic>(io: &mut Io<'_>, items: &mut Vec<T>) -> Outcome {
    by_topic_as(io, items, T::exchange)
}

/// Things by topic, each named by its id: inside, [`TopicName::standing_for`] stands for it.
pub(crate) fn by_topic_id<T: InTopic<Topic = TopicName>>(io: &mut Io<'_>, items: &mut Vec<T>) -> Outcome {
    by_topic_id_as(io, items, T::exchange)
}

/// Likewise, each in another form than its own.
pub(crate) fn by_topic_id_as<T: InTopic<Topic = TopicName>>(
    io: &mut Io<'_>,
    items: &mut Vec<T>,
    element: fn(&mut T, &mut Io<'_>) -> Outcome,
) -> Outcome {
    let count = io.count(topics_in(io, items))?;
    topics(io, items, count, element, id_of)
}

/// [`by_topic_id`], or null for all there are.
pub(crate) fn by_topic_id_or_null<T: InTopic<Topic = TopicName>>(
    io: &mut Io<'_>,
    items: &mut Option<Vec<T>>,
) -> Outcome {
    match io.count_or_null(items.as_deref().map(|items| topics_in(io, items)))? {
        Some(count) => topics(io, items.get_or_insert_default(), count, T::exchange, id_of),
        None => {
            *items = None;
            Ok(())
        }
    }
}

fn id_of(name: &mut TopicName, io: &mut Io<'_>) -> Outcome {
    let mut id = name.stands_for().unwrap_or_default();
    id.exchange(io)?;
    if io.fills() {
        *name = TopicName::standing_for(id);
    }
    Ok(())
}

/// Things by topic, each in another form than its own.
pub(crate) fn by_topic_as<T: InTopic>(
    io: &mut Io<'_>,
    items: &mut Vec<T>,
    element: fn(&mut T, &mut Io<'_>) -> Outcome,
) -> Outcome {
    let count = io.count(topics_in(io, items))?;
    topics(io, items, count, element, T::Topic::exchange)
}

/// Things by topic, or null for all there are.
pub(crate) fn by_topic_or_null<T: InTopic>(io: &mut Io<'_>, items: &mut Option<Vec<T>>) -> Outcome {
    match io.count_or_null(items.as_deref().map(|items| topics_in(io, items)))? {
        Some(count) => topics(io, items.get_or_insert_default(), count, T::exchange, T::Topic::exchange),
        None => {
            *items = None;
            Ok(())
        }
    }
}

fn is_same_topic<T: InTopic>(a: &T, b: &T) -> bool {
    a.topic() == b.topic()
}

fn topics_in<T: InTopic>(io: &Io<'_>, items: &[T]) -> usize {
    let lengths = io.entries.as_ref().and_then(|entries| entries.of(items));
    lengths.map_or_else(|| items.chunk_by(is_same_topic).count(), |lengths| lengths.len())
}

impl Entries {
    fn add<T: InTopic>(&mut self, before: &[T], topic: &T::Topic, length: usize) {
        // A topic without partitions is not in the list.
        if length > 0 {
            self.is_needed |= before.last().is_some_and(|last| last.topic() == topic);
            self.lengths.push_back(length);
        }
    }

    /// The lengths of the next entries, if these are their partitions.
    fn of<T: InTopic>(&self, items: &[T]) -> Option<Vec<usize>> {
        let (mut lengths, mut rest) = (Vec::new(), items);
        for length in &self.lengths {
            if rest.is_empty() {
                break;
            }
            let (entry, others) = rest.split_at_checked(*length)?;
            if entry.chunk_by(is_same_topic).count() > 1 {
                return None;
            }
            lengths.push(*length);
            rest = others;
        }
        (!lengths.is_empty() && rest.is_empty()).then_some(lengths)
    }

    fn take<T: InTopic>(&mut self, items: &[T]) -> Option<Vec<usize>> {
        let lengths = self.of(items)?;
        self.lengths.drain(..lengths.len());
        Some(lengths)
    }
}

fn put_entry<T: InTopic>(
    io: &mut Io<'_>,
    entry: &mut [T],
    element: fn(&mut T, &mut Io<'_>) -> Outcome,
    name: fn(&mut T::Topic, &mut Io<'_>) -> Outcome,
) -> Outcome {
    name(&mut entry[0].topic().clone(), io)?;
    io.count(entry.len())?;
    entry.iter_mut().try_for_each(|item| element(item, io))?;
    io.end()
}

fn topics<T: InTopic>(
    io: &mut Io<'_>,
    items: &mut Vec<T>,
    count: usize,
    element: fn(&mut T, &mut Io<'_>) -> Outcome,
    name: fn(&mut T::Topic, &mut Io<'_>) -> Outcome,
) -> Outcome {
    if !io.fills() {
        let entries = io.entries.as_mut();
        let Some(lengths) = entries.and_then(|entries| entries.take(items)) else {
            return items
                .chunk_by_mut(is_same_topic)
                .try_for_each(|entry| put_entry(io, entry, element, name));
        };
        let mut rest = items.as_mut_slice();
        for length in lengths {
            let (entry, others) = rest.split_at_mut(length);
            put_entry(io, entry, element, name)?;
            rest = others;
        }
        return Ok(());
    }
    for _ in 0..count {
        let mut topic = T::Topic::default();
        name(&mut topic, io)?;
        let length = io.count(0)?;
        if let Some(entries) = &mut io.entries {
            entries.add(items, &topic, length);
        }
        io.make_room(items, length);
        for _ in 0..length {
            element(items.push_mut(T::of(topic.clone())), io)?;
        }
        io.end()?;
    }
    Ok(())
}
