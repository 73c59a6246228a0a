//! Bytes that are read, with every length held against what is left.

use bytes::Bytes;

use super::{Malformed, malformed};

/// Most array elements in one message. An element of one byte on the wire can take two hundred in memory, so
/// that the size of a frame alone does not bound the memory it takes.
pub(crate) const ELEMENTS_MAX: usize = 1 << 20;

/// A walk over the bytes of a frame.
pub(crate) struct Input {
    frame: Bytes,
    at: usize,
    end: usize,
    elements: usize,
}

impl Input {
    /// A walk from the start of `frame`.
    pub(crate) fn new(frame: Bytes) -> Input {
        Input { at: 0, end: frame.len(), frame, elements: 0 }
    }

    /// How many bytes are ahead.
    pub(crate) fn remaining(&self) -> usize {
        self.end - self.at
    }

    /// Whether these bytes are ahead.
    pub(crate) fn goes_on_with(&self, bytes: &[u8]) -> bool {
        self.frame[self.at..self.end].starts_with(bytes)
    }

    /// The next bytes.
    #[inline]
    pub(crate) fn take(&mut self, size: usize) -> Result<&[u8], Malformed> {
        let at = self.step(size)?;
        Ok(&self.frame[at..self.at])
    }

    /// The next bytes as a view of the frame.
    pub(crate) fn view(&mut self, size: usize) -> Result<Bytes, Malformed> {
        let at = self.step(size)?;
        Ok(self.frame.slice(at..self.at))
    }

    /// The next `N` bytes.
    #[inline]
    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let Some(bytes) = self.frame.get(self.at..self.end).and_then(<[u8]>::first_chunk) else {
            return Err(self.lacks(N));
        };
        self.at += N;
        Ok(*bytes)
    }

    /// Steps over the next byte if it is zero.
    #[inline]
    pub(super) fn skips_zero(&mut self) -> bool {
        let is_zero = self.at < self.end && self.frame.get(self.at) == Some(&0);
        self.at += usize::from(is_zero);
        is_zero
    }

    /// An unsigned varint of at most 32 bits.
    #[inline]
    pub(crate) fn varint(&mut self) -> Result<u32, Malformed> {
        // Nearly all are short lengths, or say that there are no tagged fields.
        match self.array()? {
            [byte @ ..0x80] => Ok(byte.into()),
            [first] => self.long_varint(first),
        }
    }

    #[inline(never)]
    fn long_varint(&mut self, first: u8) -> Result<u32, Malformed> {
        let mut value = u32::from(first & 0x7f);
        for shift in (7..32).step_by(7) {
            let [byte] = self.array()?;
            if shift == 28 && byte > 0x0f {
                break;
            }
            value |= u32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(malformed("a varint has more than 32 bits"))
    }

    /// The length of a string (which is `short`), of bytes or of an array; `None` is null.
    #[inline]
    pub(crate) fn length(&mut self, flexible: bool, short: bool) -> Result<Option<usize>, Malformed> {
        if flexible {
            // One more than the length, 0 for null.
            return Ok(self.varint()?.checked_sub(1).map(|length| length as usize));
        }
        self.fixed_length(short)
    }

    #[inline(never)]
    fn fixed_length(&mut self, short: bool) -> Result<Option<usize>, Malformed> {
        let length =
            if short { i16::from_be_bytes(self.array()?).into() } else { i32::from_be_bytes(self.array()?) };
        match length {
            -1 => Ok(None),
            _ => usize::try_from(length)
                .map(Some)
                .map_err(|_| malformed(format!("length {length} is negative"))),
        }
    }

    /// Steps over tagged fields of which none is known.
    pub(crate) fn skip_tags(&mut self) -> Result<(), Malformed> {
        for _ in 0..self.varint()? {
            self.varint()?;
            let size = self.varint()?;
            self.take(size as usize)?;
        }
        Ok(())
    }

    /// Checks the count of an array: each element has a byte at least.
    #[inline]
    pub(super) fn expect_elements(&mut self, count: usize) -> Result<(), Malformed> {
        self.elements = self.elements.saturating_add(count);
        if count > self.remaining() || self.elements > ELEMENTS_MAX {
            Err(self.too_many(count))
        } else {
            Ok(())
        }
    }

    #[cold]
    fn too_many(&self, count: usize) -> Malformed {
        match self.remaining() {
            remaining if count > remaining => {
                malformed(format!("{count} elements do not fit in {remaining} bytes"))
            }
            _ => malformed(format!("more than {ELEMENTS_MAX} elements")),
        }
    }

    /// Ends the walk after the next `size` bytes; returns the end it had.
    pub(super) fn limit(&mut self, size: usize) -> Result<usize, Malformed> {
        let at = self.step(size)?;
        let behind = std::mem::replace(&mut self.end, self.at);
        self.at = at;
        Ok(behind)
    }

    /// Goes on to the end it had before the limit, which must be reached.
    pub(super) fn lift(&mut self, behind: usize) -> Result<(), Malformed> {
        match self.remaining() {
            0 => {
                self.end = behind;
                Ok(())
            }
            extra => Err(malformed(format!("{extra} bytes are left over"))),
        }
    }

    /// Steps over `size` bytes; returns where they begin.
    #[inline]
    fn step(&mut self, size: usize) -> Result<usize, Malformed> {
        if size > self.remaining() {
            return Err(self.lacks(size));
        }
        let at = self.at;
        self.at += size;
        Ok(at)
    }

    #[cold]
    fn lacks(&self, size: usize) -> Malformed {
        malformed(format!("{size} bytes expected where {} are left", self.remaining()))
    }
}
