//! Whether the copy of a partition has caught up with where the source ended when the flow started.
//!
//! Until then, the target may have later records before an offset sync than after it, from an earlier process. A group that began at
//! that sync would skip them if the source were lost.

use std::cell::Cell;

use tribunal_engine::offset::Offset;

pub(crate) struct Replay {
    end: Offset,
    /// The consumer has reached the end. The offset before it may be a transaction marker, which is never returned.
    is_read: Cell<bool>,
    /// The records before the end that were read and are not acknowledged.
    in_flight: Cell<u64>,
}

impl Replay {
    pub(crate) fn new(end: Offset) -> Replay {
        Replay { end, is_read: Cell::new(false), in_flight: Cell::new(0) }
    }

    pub(crate) fn sent(&self, offset: Offset) {
        self.in_flight.update(|count| count + u64::from(offset < self.end));
    }

    pub(crate) fn acknowledged(&self, offset: Offset) {
        self.in_flight.update(|count| count - u64::from(offset < self.end));
    }

    /// All records before this position are sent.
    pub(crate) fn reached(&self, position: Offset) {
        self.is_read.update(|is_read| is_read || position >= self.end);
    }

    /// Whether a group's offset may be translated.
    pub(crate) fn allows(&self, committed: Offset) -> bool {
        committed >= self.end || self.is_read.get() && self.in_flight.get() == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_ends_when_the_end_is_read_and_all_before_it_is_acknowledged() {
        let replay = Replay::new(Offset(3));
        [0, 1, 3].into_iter().for_each(|offset| replay.sent(Offset(offset)));
        replay.acknowledged(Offset(1));
        replay.reached(Offset(4));
        assert_eq!([1, 3].map(|committed| replay.allows(Offset(committed))), [false, true]);
        replay.acknowledged(Offset(0));
        assert!(replay.allows(Offset(1)) && !Replay::new(Offset(3)).allows(Offset(1)));
    }
}
