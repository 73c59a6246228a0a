//! Produce requests that wait, in the order of their offsets.
//!
//! Thousands of producers may wait for one partition, and each of their appends changes it. But records are acknowledged in the order
//! of their offsets, so a change needs to look only as far as the first request that must keep waiting.

use std::hint::cold_path;

use super::super::parked::{ParkId, Parked};
use super::appended::Appended;
use crate::id::{ConnectionId, TopicPartition};
use crate::indexed::IndexedMap;
use crate::machine::{RequestContext, Wakeup};
use crate::message::{Acks, ProducedPartition};
use crate::offset::Offset;
use crate::sorted::{SortedMap, SortedSet, sparingly};
use crate::time::Instant;

/// A request some of whose records are not acknowledged yet.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) context: RequestContext,
    pub(super) acks: Acks,
    /// In the order of the request. Those that are `open` hold the answer for a timeout.
    pub(super) answers: Vec<ProducedPartition>,
    /// The records that are not acknowledged yet, and the place of their answer.
    pub(super) open: SortedMap<TopicPartition, (usize, Appended)>,
    /// Its time is up: it waits for this broker's own disk at most.
    pub(super) is_late: bool,
}

/// Requests by the last offset of their records. That of a retry may lie before those of older requests.
type Line = SortedSet<(Offset, ParkId)>;

/// Who waits for one partition.
#[derive(Debug, Default)]
struct Lines {
    /// For the leader's own disk.
    written: Line,
    /// For the high watermark.
    committed: Line,
    /// Past their time. They may give up once they are written.
    late: Line,
}

impl Lines {
    fn of(&mut self, waiting: &Waiting) -> &mut Line {
        match waiting.acks {
            _ if waiting.is_late => &mut self.late,
            Acks::All => &mut self.committed,
            Acks::Leader | Acks::None => &mut self.written,
        }
    }

    fn all(&self) -> impl Iterator<Item = ParkId> {
        [&self.written, &self.committed, &self.late].into_iter().flat_map(Line::iter).map(|(_, id)| *id)
    }
}

/// Produce requests that wait.
#[derive(Debug, Default)]
pub(in crate::broker) struct ParkedProduces {
    requests: Parked<Waiting>,
    /// Empty ones are kept for the next request, as long as this broker leads their partition.
    lines: IndexedMap<TopicPartition, Lines>,
}

impl ParkedProduces {
    pub(super) fn park(&mut self, waiting: Waiting, deadline: Instant) {
        let id = self.requests.park_apart(waiting.context.connection, waiting, deadline);
        self.line_up(id);
    }

    fn line_up(&mut self, id: ParkId) {
        let Some(waiting) = self.requests.get(id) else { return };
        for (partition, (_, appended)) in waiting.open.iter() {
            self.lines.get_or_default(partition).of(waiting).insert((appended.last, id));
        }
    }

    fn leave_lines(&mut self, id: ParkId) {
        let Some(waiting) = self.requests.get(id) else { return };
        for (partition, (_, appended)) in waiting.open.iter() {
            self.lines.get_or_default(partition).of(waiting).remove(&(appended.last, id));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    pub(super) fn get(&self, id: ParkId) -> Option<&Waiting> {
        self.requests.get(id)
    }

    /// The requests whose records in this partition have an outcome, and the late ones whose records there are written; oldest first.
    pub(super) fn due(
        &self,
        partition: &TopicPartition,
        has_outcome: impl Fn(&Appended, Acks) -> bool,
        is_written: impl Fn(&Appended) -> bool,
    ) -> Vec<ParkId> {
        let Some(lines) = self.lines.get(partition) else { return Vec::new() };
        let is_due = |id: &ParkId| {
            self.requests.get(*id).is_some_and(|Waiting { acks, open, is_late, .. }| {
                open.get(partition).is_some_and(|(_, appended)| {
                    has_outcome(appended, *acks) || *is_late && is_written(appended)
                })
            })
        };
        let mut due = Vec::new();
        for line in [&lines.written, &lines.committed, &lines.late] {
            for (_, id) in line.iter() {
                if !is_due(id) {
                    break;
                }
                sparingly(&mut due).push(*id);
            }
        }
        debug_assert_eq!(
            lines.all().filter(is_due).count(),
            due.len(),
            "outcomes come in the order of offsets"
        );
        due.sort_unstable();
        due
    }

    /// A request has its answer for one partition.
    pub(super) fn settle(&mut self, id: ParkId, answer: ProducedPartition) {
        let Some(waiting) = self.requests.get_mut(id) else { return };
        let Some((place, appended)) = waiting.open.remove(&answer.partition) else { return };
        self.lines.get_or_default(&answer.partition).of(waiting).remove(&(appended.last, id));
        waiting.answers[place] = answer;
    }

    pub(super) fn take(&mut self, id: ParkId) -> Option<Waiting> {
        self.leave_lines(id);
        self.requests.take(id)
    }

    /// The next request whose time is up. It is late from now on.
    #[inline]
    pub(super) fn expire(&mut self, now: Instant) -> Option<ParkId> {
        let id = self.requests.expired(now)?;
        cold_path();
        self.requests.drop_deadline(id);
        self.leave_lines(id);
        self.requests.get_mut(id)?.is_late = true;
        self.line_up(id);
        Some(id)
    }

    /// Drops the requests of a connection that is gone.
    pub(in crate::broker) fn forget(&mut self, connection: ConnectionId) {
        for id in self.requests.of_connection(connection) {
            self.leave_lines(id);
        }
        self.requests.forget(connection);
    }

    /// This broker does not lead the partition any more.
    pub(in crate::broker) fn forget_partition(&mut self, partition: &TopicPartition) {
        if self.lines.get(partition).is_some_and(|lines| lines.all().next().is_none()) {
            self.lines.remove(partition);
        }
    }

    pub(in crate::broker) fn next_deadline(&self) -> Option<(Instant, Wakeup)> {
        self.requests.next_deadline()
    }

    /// Panics on a bug of ours.
    pub(in crate::broker) fn invariants(&self) {
        self.requests.invariants();
        for (partition, lines) in &self.lines {
            let waits = |id| self.get(id).is_some_and(|waiting| waiting.open.contains_key(partition));
            assert!(lines.all().all(waits), "a request is in line for {partition} and does not wait for it");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::epoch::LeaderEpoch;
    use crate::id::CorrelationId;
    use crate::time::Timestamp;

    fn orders() -> TopicPartition {
        TopicPartition::new("orders", 0)
    }

    /// Requests with these last offsets. The number of each is its connection, and its deadline in nanoseconds.
    fn parked(requests: impl IntoIterator<Item = (Acks, i64)>) -> ParkedProduces {
        let mut parked = ParkedProduces::default();
        for (number, (acks, last)) in (0..).zip(requests) {
            let context = RequestContext {
                connection: ConnectionId(number),
                correlation: CorrelationId(0),
                api_version: 9,
                client_id: None,
                client_address: None,
                topic_ids: None,
                access: None,
            };
            let (epoch, last, log_append_time) = (LeaderEpoch(0), Offset(last), Timestamp::NONE);
            let appended = Appended { partition: orders(), epoch, base: last, last, log_append_time };
            let (answers, open) =
                (vec![ProducedPartition::new(orders())], SortedMap::from_iter([(orders(), (0, appended))]));
            parked
                .park(Waiting { context, acks, answers, open, is_late: false }, Instant::from_nanos(number));
        }
        parked
    }

    fn due(parked: &ParkedProduces, written: i64, committed: i64) -> Vec<u64> {
        parked.invariants();
        let due = parked.due(
            &orders(),
            |appended, acks| appended.last.0 < if acks == Acks::All { committed } else { written },
            |appended| appended.last.0 < written,
        );
        due.into_iter().map(|id| parked.get(id).unwrap().context.connection.0).collect()
    }

    #[test]
    fn nobody_waits_behind_a_request_that_needs_more() {
        // The last one is a retry.
        let parked =
            parked([(Acks::All, 5), (Acks::Leader, 6), (Acks::All, 7), (Acks::None, 8), (Acks::All, 2)]);
        assert_eq!(due(&parked, 6, 2), [0; 0]);
        assert_eq!(due(&parked, 9, 2), [1, 3]);
        assert_eq!(due(&parked, 6, 3), [4]);
        assert_eq!(due(&parked, 9, 9), [0, 1, 2, 3, 4]);
    }

    #[test]
    fn a_late_request_is_due_as_soon_as_it_is_written() {
        let mut parked = parked([(Acks::All, 7), (Acks::All, 5)]);
        assert!(parked.expire(Instant::from_nanos(0)).is_some());
        assert_eq!(parked.expire(Instant::from_nanos(0)), None);
        assert_eq!(due(&parked, 7, 0), [0; 0]);
        assert_eq!(due(&parked, 8, 0), [0]);
    }

    #[test]
    fn who_has_left_holds_nobody_up_and_leaves_nothing_behind() {
        let mut parked = parked((0..4).map(|last| (Acks::All, last)));
        let ids = parked.due(&orders(), |_, _| true, |_| true);
        parked.forget(ConnectionId(0));
        parked.settle(ids[1], ProducedPartition::new(orders()));
        parked.take(ids[2]);
        parked.forget_partition(&orders());
        assert_eq!(due(&parked, 9, 9), [3]);
        parked.take(ids[3]);
        parked.forget_partition(&orders());
        assert!(parked.lines.is_empty());
    }

    #[test]
    fn a_change_looks_no_further_than_the_first_that_keeps_waiting() {
        let (parked, looks) = (parked((0..1000).map(|last| (Acks::All, last))), Cell::new(0));
        let due = parked.due(
            &orders(),
            |appended, _| {
                looks.update(|looks| looks + 1);
                appended.last < Offset(3)
            },
            |_| true,
        );
        let of_the_assertion = if cfg!(debug_assertions) { 1000 } else { 0 };
        assert_eq!((due.len(), looks.get() - of_the_assertion), (3, 4));
    }
}
