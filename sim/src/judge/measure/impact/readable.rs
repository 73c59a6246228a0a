//! When consumers could read each offset of a partition. After a loss, an offset becomes readable again, with another record.

use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;

use crate::evidence::history::Progress;

/// The readable end of a partition between its setbacks, each time with the offset at which it began.
pub(super) struct Readable(Vec<(Offset, Progress)>);

impl Readable {
    /// From all moves of the readable end.
    pub(super) fn of(moves: &[(Instant, Offset)]) -> Readable {
        let rises = moves.chunk_by(|one, next| one.1 <= next.1).enumerate().map(|(index, rise)| {
            (if index == 0 { Offset::ZERO } else { rise[0].1 }, Progress::of(rise.iter().copied()))
        });
        Readable(rises.collect())
    }

    /// Each time at which an offset became readable, in order.
    pub(super) fn times(&self, offset: Offset) -> impl DoubleEndedIterator<Item = Instant> {
        let rises = self.0.iter().filter(move |(from, _)| *from <= offset);
        rises.filter_map(move |(_, rise)| rise.passed(offset))
    }

    pub(super) fn first(&self, offset: Offset) -> Option<Instant> {
        self.times(offset).next()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::millis;

    #[test]
    fn an_offset_that_was_lost_becomes_readable_again() {
        let moves = [(1, 2), (2, 6), (3, 3), (4, 5), (5, 8)].map(|(at, end)| (millis(at), Offset(end)));
        let readable = Readable::of(&moves);
        let times = |offset| readable.times(Offset(offset)).collect::<Vec<_>>();
        assert_eq!([times(0), times(2), times(7)], [[millis(1)], [millis(2)], [millis(5)]]);
        assert_eq!([times(3), times(5)], [[millis(2), millis(4)], [millis(2), millis(5)]]);
        assert_eq!(readable.first(Offset(8)), None);
    }
}
