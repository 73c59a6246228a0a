//! Whether the copy of a partition has lost its end, as by an unclean election or a restore of the target.
//!
//! The target then acknowledges a later record at an offset that it has used before.

use std::cell::Cell;

use tribunal_engine::offset::Offset;

#[derive(Default)]
pub(crate) struct Tail {
    /// The latest record of the source that this process has copied.
    upstream: Cell<Option<Offset>>,
    /// The offset after its copy.
    end: Cell<Offset>,
    is_lost: Cell<bool>,
}

impl Tail {
    /// Of a copy that is known to have reached `end`.
    pub(crate) fn new(end: Offset) -> Tail {
        Tail { end: Cell::new(end), ..Tail::default() }
    }

    pub(crate) fn acknowledged(&self, upstream: Offset, downstream: Offset) {
        // A retry can reorder records if several requests are in flight.
        if Some(upstream) > self.upstream.get() {
            self.is_lost.update(|is_lost| is_lost || downstream < self.end.get());
            self.upstream.set(Some(upstream));
            self.end.update(|end| end.max(downstream.next()));
        }
    }

    pub(crate) fn end(&self) -> Offset {
        self.end.get()
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost.get()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_offset_that_is_used_again_is_a_loss() {
        let is_lost = |end, pairs: &[(i64, i64)]| {
            let tail = Tail::new(Offset(end));
            pairs.iter().for_each(|pair| tail.acknowledged(Offset(pair.0), Offset(pair.1)));
            tail.is_lost()
        };
        assert!(!is_lost(5, &[(1, 5), (0, 6), (2, 9)]));
        assert!(is_lost(5, &[(0, 4)]) && is_lost(0, &[(0, 0), (1, 1), (2, 1)]));
    }
}
