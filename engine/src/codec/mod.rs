//! The form of messages on the wire: one description for both directions.
//!
//! A message says once which fields it has in which version, with [`wire!`] or in [`Wire::exchange`] itself. To write a
//! message is to go through that description and put its values out; to read one is to go through it and fill the values
//! in. The tests go through it a third time, to make messages up. A field that a version does not have keeps its default
//! when the message is read, so the default is what an older peer means.
//!
//! Promises: nothing panics on outside bytes, and nothing is reserved on the word of a length or count: memory grows
//! with what was read. Record bytes stay views of the frame, and those of a Fetch response can be left out of the buffer
//! ([`Splice`]).

mod input;
mod values;

#[cfg(test)]
pub(crate) use input::ELEMENTS_MAX;
pub(crate) use input::Input;
pub(crate) use values::{
    InTopic, by_topic, by_topic_as, by_topic_id, by_topic_id_as, by_topic_id_or_null, by_topic_or_null,
    in_a_struct, in_a_struct_or_null, in_topic, name_or_empty, null_is_none,
};

use std::collections::VecDeque;
use std::ops::RangeBounds;

use bytes::{BufMut, Bytes, BytesMut};

use crate::file_range::FileRange;
use crate::id::DirectoryId;
use crate::time::Duration;

/// Longest string, in bytes: Kafka refuses longer ones in compact form too.
pub(crate) const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// Records of fewer bytes than this are cheaper to copy than to send as a part of their own (measured on loopback: at
/// 8 KiB a copy is cheaper, at 64 KiB it is even, at 1 MiB it is dearer).
const COPIED_BYTES_MAX: usize = 32 * 1024;

/// The bytes are not a message of their API and version; says for a person what is wrong. Small enough for registers: every field
/// returns one or none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Malformed(pub(crate) Box<str>);

/// A [`Malformed`].
#[cold]
pub(crate) fn malformed(what: impl Into<String>) -> Malformed {
    Malformed(what.into().into())
}

/// Whether a value was written or filled in. Only reading can fail.
pub(crate) type Outcome = Result<(), Malformed>;

/// A value with a form on the wire.
pub(crate) trait Wire {
    /// Puts the value out, or fills it in: `io` knows which.
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome;
}

/// A message on its way, in one version.
pub(crate) struct Io<'a> {
    way: Way<'a>,
    /// The version of the message.
    pub(crate) version: i16,
    /// Whether lengths are compact and structs end in tagged fields (KIP-482).
    flexible: bool,
    /// The directory of the follower that sends a Fetch: the message has it once, its form has it in each partition.
    pub(crate) directory: DirectoryId,
    /// How long the client is asked to wait before its next request.
    pub(crate) throttle: Duration,
    /// How many partitions each entry of a topic has, if the answer needs it.
    pub(crate) entries: Option<Entries>,
}

/// How many partitions each entry of a topic has. A request may name a topic in several entries, and Kafka answers some
/// requests entry by entry. Inside, the partitions of all entries are one list, which does not tell these from one entry.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    lengths: VecDeque<usize>,
    /// Some topic follows itself. Otherwise the list says it all.
    pub(crate) is_needed: bool,
}

enum Way<'a> {
    Write {
        out: &'a mut BytesMut,
        /// Longer records, if they are to be left out of `out`.
        splices: Option<Vec<Splice>>,
    },
    Read(Input),
    /// Values are made up.
    #[cfg(test)]
    Invent(crate::rng::Rng),
}

/// Records that belong into a buffer before what lies at `position` there.
#[derive(Debug)]
pub(crate) struct Splice {
    pub(crate) position: usize,
    pub(crate) spliced: Spliced,
}

/// Records that were left out of a buffer.
#[derive(Debug)]
pub(crate) enum Spliced {
    /// They are in memory.
    Bytes(Bytes),
    /// They are in a file.
    File(FileRange),
}

impl Splice {
    /// How many bytes were left out.
    pub(crate) fn length(&self) -> usize {
        match &self.spliced {
            Spliced::Bytes(bytes) => bytes.len(),
            Spliced::File(range) => range.length(),
        }
    }
}

/// A field behind the others, with a number of its own. It is sent only if it says something: old librdkafka cannot skip
/// what it does not know.
pub(crate) trait Tagged {
    fn says_something(&self) -> bool;
    fn exchange_tagged(&mut self, io: &mut Io<'_>) -> Outcome;
}

impl<T: Wire + Default + PartialEq> Tagged for T {
    #[inline]
    fn says_something(&self) -> bool {
        *self != T::default()
    }

    fn exchange_tagged(&mut self, io: &mut Io<'_>) -> Outcome {
        self.exchange(io)
    }
}

impl<'a> Io<'a> {
    fn new(way: Way<'a>, version: i16, flexible: bool) -> Io<'a> {
        Io { way, version, flexible, directory: DirectoryId::NONE, throttle: Duration::ZERO, entries: None }
    }

    /// Puts a message behind what is in `out`.
    pub(crate) fn write(out: &'a mut BytesMut, version: i16, flexible: bool) -> Io<'a> {
        Io::new(Way::Write { out, splices: None }, version, flexible)
    }

    /// Likewise, but leaves longer records out; [`Self::into_splices`] has them.
    pub(crate) fn write_around_records(out: &'a mut BytesMut, version: i16, flexible: bool) -> Io<'a> {
        Io::new(Way::Write { out, splices: Some(Vec::new()) }, version, flexible)
    }

    /// Reads a message from the start of `frame`.
    pub(crate) fn read(frame: Bytes, version: i16, flexible: bool) -> Io<'a> {
        Io::read_on(Input::new(frame), version, flexible)
    }

    /// Reads a message behind what was read already.
    pub(crate) fn read_on(input: Input, version: i16, flexible: bool) -> Io<'a> {
        Io::new(Way::Read(input), version, flexible)
    }

    /// Makes a message up.
    #[cfg(test)]
    pub(crate) fn invent(rng: crate::rng::Rng, version: i16, flexible: bool) -> Io<'a> {
        Io::new(Way::Invent(rng), version, flexible)
    }

    /// The records that were left out, in order.
    pub(crate) fn into_splices(self) -> Vec<Splice> {
        match self.way {
            Way::Write { splices, .. } => splices.unwrap_or_default(),
            _ => Vec::new(),
        }
    }

    /// Whether values are filled in, and not put out.
    pub(crate) fn fills(&self) -> bool {
        !matches!(self.way, Way::Write { .. })
    }

    /// Whether the version is one of these.
    pub(crate) fn is_in(&self, versions: impl RangeBounds<i16>) -> bool {
        versions.contains(&self.version)
    }

    /// So many bytes, always: what [`Wire`] is made of for numbers.
    fn array<const N: usize>(&mut self, value: [u8; N]) -> Result<[u8; N], Malformed> {
        match &mut self.way {
            // Unlike `put_slice` this is inlined, and a number is stored without a call to copy it.
            Way::Write { out, .. } => out.extend_from_slice(&value),
            Way::Read(input) => return input.array(),
            #[cfg(test)]
            Way::Invent(rng) => {
                // Small numbers mean more than others.
                let small = rng.chance(0.7);
                let byte = |at| {
                    if !small {
                        rng.next_u64() as u8
                    } else if at + 1 == N {
                        rng.below(8) as u8
                    } else {
                        0
                    }
                };
                return Ok(std::array::from_fn(byte));
            }
        }
        Ok(value)
    }

    /// The length of a string (which is `short`), of bytes or of an array; `None` is null. Puts this one out, or returns
    /// the one that is there.
    #[inline]
    fn length(&mut self, length: Option<usize>, short: bool) -> Result<Option<usize>, Malformed> {
        match &mut self.way {
            Way::Write { out, .. } => {
                let number = length.map_or(-1, |length| {
                    i32::try_from(length).expect("a message is bounded by the request and fetch size limits")
                });
                match (self.flexible, short) {
                    (true, _) => put_varint(out, number.wrapping_add(1).unsigned_abs()),
                    (false, true) => {
                        out.put_i16(i16::try_from(number).expect("strings are cut to this length"));
                    }
                    (false, false) => out.put_i32(number),
                }
                Ok(length)
            }
            Way::Read(input) => input.length(self.flexible, short),
            #[cfg(test)]
            Way::Invent(rng) => Ok((length.is_some() || rng.chance(0.8)).then(|| rng.below(4) as usize)),
        }
    }

    /// The text of a string, or null. Puts this one out and returns `None`, or returns what `own` makes of the one that is
    /// there.
    fn text<T>(
        &mut self,
        text: Option<&str>,
        own: impl FnOnce(Option<&str>) -> T,
    ) -> Result<Option<T>, Malformed> {
        let text = text.map(clipped);
        let length = self.length(text.map(str::len), true)?;
        match &mut self.way {
            Way::Write { out, .. } => {
                if let Some(text) = text.filter(|text| !text.is_empty()) {
                    out.extend_from_slice(text.as_bytes());
                }
                Ok(None)
            }
            Way::Read(input) => {
                let Some(length) = length else { return Ok(Some(own(None))) };
                if length > STRING_BYTES_MAX {
                    return Err(malformed(format!("a string of {length} bytes is too long")));
                }
                let text =
                    str::from_utf8(input.take(length)?).map_err(|_| malformed("a string is not UTF-8"))?;
                Ok(Some(own(Some(text))))
            }
            #[cfg(test)]
            Way::Invent(rng) => {
                let mut letter = || ['a', 'b', 'ä', '漢'][rng.below(4) as usize];
                let made_up: Option<String> = length.map(|length| (0..length).map(|_| letter()).collect());
                Ok(Some(own(made_up.as_deref())))
            }
        }
    }

    /// Bytes with their length, or null. Those that are read are a view of the frame.
    fn bytes(&mut self, bytes: Option<&Bytes>) -> Result<Option<Bytes>, Malformed> {
        let length = self.length(bytes.map(Bytes::len), false)?;
        match &mut self.way {
            Way::Write { out, .. } => {
                put_bytes(out, bytes.map_or(&[], |bytes| bytes));
                Ok(None)
            }
            Way::Read(input) => length.map(|length| input.view(length)).transpose(),
            #[cfg(test)]
            Way::Invent(rng) => Ok(length.map(|length| (0..length).map(|_| rng.next_u64() as u8).collect())),
        }
    }

    /// Records, in memory or in a file. Long ones may be left out of the buffer.
    pub(crate) fn records(&mut self, records: &mut Bytes, in_file: Option<&FileRange>) -> Outcome {
        let Way::Write { splices, .. } = &mut self.way else {
            // A null is as good as none.
            *records = self.bytes(None)?.unwrap_or_default();
            return Ok(());
        };
        let length = in_file.map_or(records.len(), FileRange::length);
        let spliced = match in_file {
            Some(range) => Some(Spliced::File(range.clone())),
            None if splices.is_some() && length >= COPIED_BYTES_MAX => Some(Spliced::Bytes(records.clone())),
            None => None,
        };
        self.length(Some(length), false)?;
        let Way::Write { out, splices } = &mut self.way else { return Ok(()) };
        match (spliced, splices) {
            (Some(spliced), Some(splices)) => splices.push(Splice { position: out.len(), spliced }),
            _ => put_bytes(out, records),
        }
        Ok(())
    }

    /// How many elements an array has: puts this number out, or returns the one that is there.
    #[inline(never)]
    pub(crate) fn count(&mut self, count: usize) -> Result<usize, Malformed> {
        self.count_or_null(Some(count))?.ok_or_else(|| malformed("an array is null that must not be"))
    }

    /// How many elements an array has that may be null.
    #[inline]
    pub(crate) fn count_or_null(&mut self, count: Option<usize>) -> Result<Option<usize>, Malformed> {
        let count = self.length(count, false)?;
        if let (Way::Read(input), Some(count)) = (&mut self.way, count) {
            input.expect_elements(count)?;
        }
        Ok(count)
    }

    /// The elements of an array, each as `element` says it.
    pub(crate) fn list<T: Default>(
        &mut self,
        items: &mut Vec<T>,
        element: impl FnMut(&mut T, &mut Io<'a>) -> Outcome,
    ) -> Outcome {
        let count = self.count(items.len())?;
        self.elements(items, count, element)
    }

    /// The elements of an array that may be null.
    pub(crate) fn list_or_null<T: Default>(
        &mut self,
        items: &mut Option<Vec<T>>,
        element: impl FnMut(&mut T, &mut Io<'a>) -> Outcome,
    ) -> Outcome {
        match self.count_or_null(items.as_ref().map(Vec::len))? {
            Some(count) => self.elements(items.get_or_insert_default(), count, element),
            None => {
                *items = None;
                Ok(())
            }
        }
    }

    fn elements<T: Default>(
        &mut self,
        items: &mut Vec<T>,
        count: usize,
        mut element: impl FnMut(&mut T, &mut Io<'a>) -> Outcome,
    ) -> Outcome {
        if !self.fills() {
            return items.iter_mut().try_for_each(|item| element(item, self));
        }
        self.make_room(items, count);
        for _ in 0..count {
            element(items.push_mut(T::default()), self)?;
        }
        Ok(())
    }

    /// Room for the first elements that are read: never more memory than the frame has bytes, and one element.
    #[inline]
    fn make_room<T>(&self, items: &mut Vec<T>, count: usize) {
        if let Way::Read(input) = &self.way
            && items.capacity() == 0
            && count > 0
        {
            *items = Vec::with_capacity(count.min(input.remaining() / size_of::<T>().max(1) + 1));
        }
    }

    /// Whether a struct is there that may be null.
    pub(crate) fn presence(&mut self, is_there: bool) -> Result<bool, Malformed> {
        #[cfg(test)]
        if let Way::Invent(rng) = &mut self.way {
            return Ok(rng.chance(0.5));
        }
        match self.array([if is_there { 1 } else { 0xff }])? {
            [1] => Ok(true),
            [0xff] => Ok(false),
            [byte] => Err(malformed(format!("{byte} does not say whether a struct is there"))),
        }
    }

    /// The time that a response asks its client to wait.
    pub(crate) fn throttled(&mut self, versions: impl RangeBounds<i16>) -> Outcome {
        if !self.is_in(versions) {
            return Ok(());
        }
        let mut throttle = self.throttle;
        throttle.exchange(self)?;
        self.throttle = throttle;
        Ok(())
    }

    /// The end of a struct without tagged fields.
    #[inline]
    pub(crate) fn end(&mut self) -> Outcome {
        self.tags(&mut [])
    }

    /// The end of a struct: its tagged fields, each with its number and whether the version has it, ascending.
    #[inline(always)]
    pub(crate) fn tags(&mut self, fields: &mut [(u32, bool, &mut dyn Tagged)]) -> Outcome {
        // Inlined, the fields are asked without a call.
        let has_some = !self.fills() && fields.iter().any(|field| field.1 && field.2.says_something());
        if !has_some && self.ends_without_tags() { Ok(()) } else { self.some_tags(fields) }
    }

    /// Ends a struct that has no tagged fields to write. False if there are some to read.
    #[inline(never)]
    fn ends_without_tags(&mut self) -> bool {
        match &mut self.way {
            _ if !self.flexible => true,
            Way::Write { out, .. } => {
                out.extend_from_slice(&[0]);
                true
            }
            Way::Read(input) => input.skips_zero(),
            #[cfg(test)]
            Way::Invent(_) => false,
        }
    }

    #[inline(never)]
    fn some_tags(&mut self, fields: &mut [(u32, bool, &mut dyn Tagged)]) -> Outcome {
        if !self.flexible {
            return Ok(());
        }
        match &mut self.way {
            Way::Write { out, .. } => {
                let count = out.len();
                out.extend_from_slice(&[0]);
                for (tag, _, field) in fields.iter_mut().filter(|field| field.1 && field.2.says_something()) {
                    // No struct has as many as a second byte is needed for.
                    out[count] += 1;
                    put_tagged(out, self.version, *tag, *field)?;
                }
                Ok(())
            }
            Way::Read(input) => {
                let count = input.varint()?;
                (0..count).try_for_each(|_| self.read_tag(fields))
            }
            #[cfg(test)]
            Way::Invent(_) => {
                fields.iter_mut().filter(|field| field.1).try_for_each(|field| field.2.exchange_tagged(self))
            }
        }
    }

    /// Reads one tagged field; steps over one that we do not know.
    #[inline(never)]
    fn read_tag(&mut self, fields: &mut [(u32, bool, &mut dyn Tagged)]) -> Outcome {
        let Way::Read(input) = &mut self.way else { return Ok(()) };
        let (tag, size) = (input.varint()?, input.varint()? as usize);
        let Some((_, _, field)) = fields.iter_mut().find(|field| field.0 == tag && field.1) else {
            return input.take(size).map(drop);
        };
        let behind = input.limit(size)?;
        field.exchange_tagged(self)?;
        let Way::Read(input) = &mut self.way else { return Ok(()) };
        input.lift(behind)
    }
}

/// Bytes without a length: the value of a tagged field of our own, which others skip.
#[derive(Default, PartialEq)]
pub(crate) struct Raw(pub(crate) Bytes);

impl Wire for Raw {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        match &mut io.way {
            Way::Write { out, .. } => out.put_slice(&self.0),
            Way::Read(input) => self.0 = input.view(input.remaining())?,
            #[cfg(test)]
            Way::Invent(_) => {}
        }
        Ok(())
    }
}

/// The longest beginning of `text` that a string on the wire can hold. Only texts for people get so long.
pub(crate) fn clipped(text: &str) -> &str {
    &text[..text.floor_char_boundary(STRING_BYTES_MAX)]
}

/// A tagged field. Its size stands before it, and most often takes one byte.
#[inline(never)]
fn put_tagged(out: &mut BytesMut, version: i16, tag: u32, field: &mut dyn Tagged) -> Outcome {
    put_varint(out, tag);
    let at = out.len();
    out.extend_from_slice(&[0]);
    field.exchange_tagged(&mut Io::write(out, version, true))?;
    match out.len() - at - 1 {
        size @ ..0x80 => out[at] = size as u8,
        size => {
            let value = out[at + 1..].to_vec();
            out.truncate(at);
            put_varint(out, size as u32);
            out.put_slice(&value);
        }
    }
    Ok(())
}

/// With room for the fields that follow: a buffer that grew to fit the bytes exactly would have to move them again.
fn put_bytes(out: &mut BytesMut, bytes: &[u8]) {
    out.reserve(bytes.len() + 64);
    out.extend_from_slice(bytes);
}

#[inline]
fn put_varint(out: &mut BytesMut, value: u32) {
    if value < 0x80 { out.extend_from_slice(&[value as u8]) } else { put_long_varint(out, value) }
}

#[inline(never)]
fn put_long_varint(out: &mut BytesMut, mut value: u32) {
    while value >= 0x80 {
        out.extend_from_slice(&[value as u8 | 0x80]);
        value >>= 7;
    }
    out.extend_from_slice(&[value as u8]);
}

/// Says which fields messages have on the wire, in their order there.
///
/// ```text
/// wire! {
///     HeartbeatResponse throttled(1..) { error }      // begins with the throttle time from version 1 on
///     FetchedOffset {
///         partition,                                  // in every version
///         leader_epoch: 5..,                          // in these; otherwise it keeps its default
///         retention_ms: 2..=4 => -1,                  // in these; otherwise it is -1
///         partitions via by_topic,                    // in a form of its own: a function does it
///         resource.name,                              // part of a field
///         ; 0 = current_leader in 10..                // behind all others, with the tag 0
///     }
/// }
/// ```
macro_rules! wire {
    ($(
        $message:ident $(throttled($throttled:expr))? {
            $($field:ident $(.$part:ident)* $(via $form:ident)? $(: $versions:expr $(=> $otherwise:expr)?)?),* $(,)?
            $(; $($tag:literal = $tagged:ident in $tag_versions:expr),* $(,)?)?
        }
    )*) => {$(
        impl $crate::codec::Wire for $message {
            fn exchange(&mut self, io: &mut $crate::codec::Io<'_>) -> $crate::codec::Outcome {
                $(io.throttled($throttled)?;)?
                $($crate::codec::wire!(
                    @field io, self.$field $(.$part)*, [$($form)?] $(, $versions $(=> $otherwise)?)?
                );)*
                $($(let $tagged = io.is_in($tag_versions);)*)?
                io.tags(&mut [$($(($tag, $tagged, &mut self.$tagged)),*)?])
            }
        }
    )*};
    (@field $io:ident, $value:expr, $form:tt) => { $crate::codec::wire!(@value $io, $value, $form) };
    (@field $io:ident, $value:expr, $form:tt, $versions:expr) => {
        if $io.is_in($versions) {
            $crate::codec::wire!(@value $io, $value, $form);
        }
    };
    (@field $io:ident, $value:expr, $form:tt, $versions:expr => $otherwise:expr) => {
        if $io.is_in($versions) {
            $crate::codec::wire!(@value $io, $value, $form);
        } else if $io.fills() {
            $value = $otherwise;
        }
    };
    (@value $io:ident, $value:expr, []) => { $crate::codec::Wire::exchange(&mut $value, $io)? };
    (@value $io:ident, $value:expr, [$form:ident]) => { $form($io, &mut $value)? };
}
pub(crate) use wire;
