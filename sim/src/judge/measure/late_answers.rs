//! Answers that arrive in the middle of an outage, because the network or a paused client has held them.
//!
//! Such an answer shows that the partition took writes when its leader gave it, and no more. If it ended the outage, the figure would
//! depend on whether one happened to be on its way. But it cannot be left out: on a slow link every answer is late. So outages are
//! measured twice, with these answers when they arrived and when they were given, and the longer reading counts.

use std::time::Duration;

use tribunal_engine::time::Instant;

use super::{Span, UNDER_WAY};
use crate::evidence::history::Send;
use crate::evidence::view::ClusterView;

/// An answer from before a time in which its partition gave none.
#[derive(Clone, Copy, Debug)]
pub(super) struct Late {
    /// When the last answer before that time was given, and the first after it.
    pub(super) silent_from: Instant,
    pub(super) silent_until: Option<Instant>,
    pub(super) arrived: Instant,
}

impl Late {
    /// The answer to a send, if it is late, and the partition gives no other within the `usual` time after it.
    pub(super) fn of(send: &Send, view: &ClusterView, usual: Duration) -> Option<Late> {
        let arrived = send.completed.filter(|at| at.since(send.invoked) >= UNDER_WAY)?;
        // With acks=0 there is no offset, and no answer.
        let (partition, Some(_)) = send.acknowledged()? else { return None };
        let given = &view.partitions.get(partition)?.acknowledgements;
        let (before, after) = given.split_at(given.partition_point(|one| one.at <= arrived.after(usual)));
        let late =
            Late { silent_from: before.last()?.at, silent_until: after.first().map(|one| one.at), arrived };
        (arrived.since(late.silent_from) >= UNDER_WAY).then_some(late)
    }
}

/// The outages by arrival, where those by the time of giving are not clearly longer. One that is longer takes in the `usual` way of a
/// request before it and of an answer after it. All lists are in order and do not overlap.
pub(super) fn longer_reading(mut arrived: Vec<Span>, given: &[Span], usual: Duration) -> Vec<Span> {
    for mut whole in given.iter().copied() {
        let parts = arrived.partition_point(|one| one.end <= whole.start)
            ..arrived.partition_point(|one| one.start < whole.end);
        let known = &arrived[parts.clone()];
        if known.iter().all(|part| part.length() + UNDER_WAY <= whole.length()) {
            let mut before = known.first().map(|first| Span { end: whole.start, ..*first });
            let mut after = known.last().map(|last| Span { start: whole.end, ..*last });
            if let Some(short) = before.take_if(|rest| rest.length() <= usual) {
                whole.start = whole.start.min(short.start);
            }
            if let Some(short) = after.take_if(|rest| rest.length() <= usual) {
                whole.end = whole.end.max(short.end);
            }
            arrived.splice(parts, [before, Some(whole), after].into_iter().flatten());
        }
    }
    arrived
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::millis;

    fn seconds(spans: &[(u64, u64)]) -> Vec<Span> {
        spans
            .iter()
            .map(|(start, end)| Span { start: millis(start * 1_000), end: millis(end * 1_000) })
            .collect()
    }

    #[test]
    fn the_parts_of_an_outage_become_one_and_the_longest_gets_no_shorter() {
        let read = |arrived: &[_], given: &[_]| {
            longer_reading(seconds(arrived), &seconds(given), Duration::from_secs(1))
        };
        assert_eq!(read(&[(1, 7), (7, 8), (8, 15)], &[(1, 2), (2, 14)]), seconds(&[(1, 15)]));
        assert_eq!(read(&[(1, 7), (7, 15)], &[(1, 4), (4, 15)]), seconds(&[(1, 4), (4, 15)]));
        assert_eq!(read(&[(1, 14), (14, 15)], &[(1, 9), (9, 15)]), seconds(&[(1, 14), (14, 15)]));
        assert_eq!(read(&[], &[(2, 5)]), seconds(&[(2, 5)]));
        let slow_link = [(0, 4), (4, 8), (8, 12)];
        assert_eq!(read(&slow_link, &[(0, 2), (2, 6), (6, 10), (10, 12)]), seconds(&slow_link));
    }
}
