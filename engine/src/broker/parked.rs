//! Replies that wait: one structure for every API whose answer may have to wait.
//!
//! An entry knows the partitions it waits for, its deadline and its connection, so that taking it out looks at
//! nothing else. What an entry waits for is judged by the API that parked it; this structure only finds who is
//! concerned by a change. Entries of one partition are found in the order in which they were parked.
//! Produce requests name no partitions here: they have an order of their own (`produce/waiting`).

use crate::id::{ConnectionId, TopicPartition};
use crate::indexed::IndexedMap;
use crate::machine::Wakeup;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;

/// So many partitions that nobody waits for are kept in any case.
const PARTITIONS_KEPT: usize = 1024;

/// Names a parked entry. Never used twice by one structure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct ParkId(u64);

#[derive(Debug)]
struct Entry<T> {
    content: T,
    connection: ConnectionId,
    place: Option<PlaceId>,
    deadline: Option<Instant>,
}

/// Names a place. Never used twice by one structure.
type PlaceId = u64;

/// Where an entry waits: it is found there by each of these partitions.
#[derive(Debug)]
struct Place {
    /// In order, each once.
    partitions: Vec<TopicPartition>,
    occupant: Option<ParkId>,
}

/// Entries of one API that wait.
#[derive(Debug)]
pub(super) struct Parked<T> {
    next: ParkId,
    entries: SortedMap<ParkId, Entry<T>>,
    places: SortedMap<PlaceId, Place>,
    /// The place a connection left last. A reader comes back for the same partitions, and the more they are, the
    /// more it saves not to enter each anew.
    vacant: SortedMap<ConnectionId, PlaceId>,
    /// A set that becomes empty stays, because its partition is soon waited for again.
    by_partition: IndexedMap<TopicPartition, SortedSet<PlaceId>>,
    /// With more partitions than this the empty sets are dropped: their topics may be gone.
    partitions_max: usize,
    deadlines: SortedSet<(Instant, ParkId)>,
}

impl<T> Default for Parked<T> {
    fn default() -> Self {
        Parked {
            next: ParkId(0),
            entries: SortedMap::new(),
            places: SortedMap::new(),
            vacant: SortedMap::new(),
            by_partition: IndexedMap::new(),
            partitions_max: 0,
            deadlines: SortedSet::new(),
        }
    }
}

impl<T> Parked<T> {
    /// Keeps `content` until it is taken. A partition named twice counts once.
    pub(super) fn park(
        &mut self,
        connection: ConnectionId,
        content: T,
        mut partitions: Vec<TopicPartition>,
        deadline: Instant,
    ) -> ParkId {
        if !partitions.is_sorted_by(|one, next| one < next) {
            partitions.sort_unstable();
            partitions.dedup();
        }
        let place = self.place(connection, partitions, self.next);
        self.add(connection, content, Some(place), deadline)
    }

    /// The same for an entry that is never found by a partition.
    pub(super) fn park_apart(&mut self, connection: ConnectionId, content: T, deadline: Instant) -> ParkId {
        self.add(connection, content, None, deadline)
    }

    fn add(
        &mut self,
        connection: ConnectionId,
        content: T,
        place: Option<PlaceId>,
        deadline: Instant,
    ) -> ParkId {
        let id = self.next;
        self.next = ParkId(id.0 + 1);
        self.deadlines.insert((deadline, id));
        self.entries.insert(id, Entry { content, connection, place, deadline: Some(deadline) });
        id
    }

    /// A place at these partitions: the one the connection left, if it is there.
    fn place(
        &mut self,
        connection: ConnectionId,
        partitions: Vec<TopicPartition>,
        occupant: ParkId,
    ) -> PlaceId {
        if let Some(vacant) = self.vacant.remove(&connection) {
            if let Some(place) = self.places.get_mut(&vacant).filter(|place| place.partitions == partitions) {
                place.occupant = Some(occupant);
                return vacant;
            }
            self.remove_place(vacant);
        }
        // As good a name as any: an entry takes at most one new place.
        let id = occupant.0;
        for partition in &partitions {
            self.by_partition.get_or_default(partition).insert(id);
        }
        self.places.insert(id, Place { partitions, occupant: Some(occupant) });
        id
    }

    fn remove_place(&mut self, id: PlaceId) {
        let Some(place) = self.places.remove(&id) else { return };
        for partition in place.partitions {
            let Some(places) = self.by_partition.get_mut(&partition) else { continue };
            places.remove(&id);
        }
        if self.by_partition.len() > self.partitions_max {
            self.by_partition.retain(|_, places| !places.is_empty());
            self.partitions_max = 2 * self.by_partition.len() + PARTITIONS_KEPT;
        }
    }

    /// The entry waits for one more partition.
    pub(super) fn join(&mut self, id: ParkId, partition: &TopicPartition) {
        let Some(name) = self.entries.get(&id).and_then(|entry| entry.place) else { return };
        let Some(place) = self.places.get_mut(&name) else { return };
        if let Err(at) = place.partitions.binary_search(partition) {
            place.partitions.insert(at, partition.clone());
            self.by_partition.get_or_default(partition).insert(name);
        }
    }

    /// A look at an entry.
    pub(super) fn get(&self, id: ParkId) -> Option<&T> {
        self.entries.get(&id).map(|entry| &entry.content)
    }

    /// A look at an entry, to change it.
    pub(super) fn get_mut(&mut self, id: ParkId) -> Option<&mut T> {
        self.entries.get_mut(&id).map(|entry| &mut entry.content)
    }

    /// The entries that wait for `partition`, oldest first.
    #[inline]
    pub(super) fn waiting_on(&self, partition: &TopicPartition) -> Vec<ParkId> {
        // Every change of a partition asks every API, and for most of them nobody waits.
        if self.is_empty() { Vec::new() } else { self.occupants(partition) }
    }

    fn occupants(&self, partition: &TopicPartition) -> Vec<ParkId> {
        let Some(places) = self.by_partition.get(partition) else { return Vec::new() };
        let mut waiting = Vec::with_capacity(places.len());
        waiting.extend(places.iter().filter_map(|id| self.places.get(id)?.occupant));
        waiting.sort_unstable();
        waiting
    }

    /// True if nobody waits.
    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Takes an entry out.
    pub(super) fn take(&mut self, id: ParkId) -> Option<T> {
        let Entry { content, connection, place: left, deadline } = self.entries.remove(&id)?;
        if let Some(deadline) = deadline {
            self.deadlines.remove(&(deadline, id));
        }
        if let Some(left) = left
            && let Some(place) = self.places.get_mut(&left)
        {
            place.occupant = None;
            let before = self.vacant.insert(connection, left);
            before.into_iter().for_each(|before| self.remove_place(before));
        }
        Some(content)
    }

    /// The entry whose deadline came first, if it is `now` or has passed.
    #[inline]
    pub(super) fn expired(&self, now: Instant) -> Option<ParkId> {
        self.deadlines.first().filter(|(deadline, _)| *deadline <= now).map(|(_, id)| *id)
    }

    /// The entry waits on, however long it takes.
    pub(super) fn drop_deadline(&mut self, id: ParkId) {
        if let Some(deadline) = self.entries.get_mut(&id).and_then(|entry| entry.deadline.take()) {
            self.deadlines.remove(&(deadline, id));
        }
    }

    /// The entries of a connection.
    pub(super) fn of_connection(&self, connection: ConnectionId) -> Vec<ParkId> {
        let its = self.entries.iter().filter(|(_, entry)| entry.connection == connection);
        its.map(|(id, _)| *id).collect()
    }

    /// Drops the entries of a connection that is gone.
    pub(super) fn forget(&mut self, connection: ConnectionId) {
        for id in self.of_connection(connection) {
            self.take(id);
        }
        if let Some(vacant) = self.vacant.remove(&connection) {
            self.remove_place(vacant);
        }
    }

    /// The first deadline.
    pub(super) fn next_deadline(&self) -> Option<(Instant, Wakeup)> {
        self.deadlines.first().map(|(deadline, _)| (*deadline, Wakeup::Parked))
    }

    /// Panics on a bug of ours.
    pub(super) fn invariants(&self) {
        let limited = self.entries.values().filter(|entry| entry.deadline.is_some()).count();
        assert_eq!(limited, self.deadlines.len(), "a parked reply has one deadline at most");
        let occupied = self.places.values().filter(|place| place.occupant.is_some()).count();
        let placed = self.entries.values().filter(|entry| entry.place.is_some()).count();
        assert_eq!(placed, occupied, "every parked reply is at its place");
        assert_eq!(self.places.len(), occupied + self.vacant.len(), "a place is empty and kept for nobody");
        assert!(
            !self.places.is_empty() || self.by_partition.values().all(SortedSet::is_empty),
            "a partition is waited for by nobody"
        );
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::time::Duration;

    fn at(millis: u64) -> Instant {
        Instant::START.after(Duration::from_millis(millis))
    }

    fn partition(index: i32) -> TopicPartition {
        TopicPartition::new("orders", index)
    }

    #[test]
    fn partitions_that_nobody_waits_for_do_not_pile_up() {
        let mut parked = Parked::default();
        let stays = parked.park(ConnectionId(1), (), vec![partition(0)], at(5));
        for index in 1..10_000 {
            let id = parked.park(ConnectionId(2), (), vec![partition(index)], at(5));
            assert_eq!(parked.waiting_on(&partition(index)), [id]);
            parked.take(id);
        }
        assert!(parked.by_partition.len() < 2 * PARTITIONS_KEPT);
        assert_eq!(parked.waiting_on(&partition(0)), [stays]);
    }

    #[test]
    fn an_entry_is_found_by_each_of_its_partitions_until_it_is_taken() {
        let mut parked = Parked::default();
        let id = parked.park(ConnectionId(1), "a", vec![partition(0), partition(1), partition(0)], at(5));
        assert_eq!(parked.waiting_on(&partition(0)), [id]);
        assert_eq!(parked.waiting_on(&partition(1)), [id]);
        assert_eq!(parked.take(id), Some("a"));
        assert_eq!(parked.take(id), None);
        assert!(parked.waiting_on(&partition(0)).is_empty());
        assert!(parked.waiting_on(&partition(1)).is_empty());
        parked.invariants();
    }

    #[test]
    fn entries_of_a_partition_come_in_the_order_of_parking() {
        let mut parked = Parked::default();
        let first = parked.park(ConnectionId(1), 1, vec![partition(0)], at(9));
        let second = parked.park(ConnectionId(2), 2, vec![partition(0)], at(5));
        assert_eq!(parked.waiting_on(&partition(0)), [first, second]);
    }

    #[test]
    fn who_comes_back_for_the_same_partitions_is_found_in_the_order_of_parking_all_the_same() {
        let mut parked = Parked::default();
        let first = parked.park(ConnectionId(1), 1, vec![partition(0), partition(1)], at(9));
        assert_eq!(parked.take(first), Some(1));
        assert!(parked.waiting_on(&partition(0)).is_empty());
        let second = parked.park(ConnectionId(2), 2, vec![partition(0)], at(5));
        let third = parked.park(ConnectionId(1), 3, vec![partition(0), partition(1)], at(9));
        assert_eq!(parked.waiting_on(&partition(0)), [second, third]);
        assert_eq!(parked.waiting_on(&partition(1)), [third]);
        parked.take(third);
        parked.park(ConnectionId(1), 4, vec![partition(2)], at(9));
        assert!(parked.waiting_on(&partition(1)).is_empty());
        parked.invariants();
    }

    #[test]
    fn an_entry_expires_at_its_deadline_and_not_before() {
        let mut parked = Parked::default();
        let later = parked.park(ConnectionId(1), 1, vec![], at(9));
        let sooner = parked.park(ConnectionId(1), 2, vec![], at(5));
        assert_eq!(parked.next_deadline(), Some((at(5), Wakeup::Parked)));
        assert_eq!(parked.expired(at(4)), None);
        assert_eq!(parked.expired(at(5)), Some(sooner));
        parked.take(sooner);
        assert_eq!(parked.expired(at(8)), None);
        assert_eq!(parked.expired(at(20)), Some(later));
    }

    #[test]
    fn an_entry_without_its_deadline_waits_on() {
        let mut parked = Parked::default();
        let id = parked.park(ConnectionId(1), "a", vec![partition(0)], at(5));
        parked.drop_deadline(id);
        assert_eq!((parked.expired(at(9)), parked.next_deadline()), (None, None));
        assert_eq!(parked.waiting_on(&partition(0)), [id]);
        parked.invariants();
        assert_eq!(parked.take(id), Some("a"));
        parked.invariants();
    }

    #[test]
    fn a_closed_connection_takes_its_entries_along_and_no_others() {
        let mut parked = Parked::default();
        parked.park(ConnectionId(1), 1, vec![partition(0)], at(5));
        let kept = parked.park(ConnectionId(2), 2, vec![partition(0)], at(5));
        parked.forget(ConnectionId(1));
        assert_eq!(parked.waiting_on(&partition(0)), [kept]);
        parked.invariants();
    }

    proptest! {
        #[test]
        fn what_is_found_is_what_was_parked_and_not_taken(
            steps in prop::collection::vec((0_u8..4, 0_usize..20, 0_i32..3, 0_u64..10), 0..60),
        ) {
            let mut parked = Parked::default();
            let mut model: Vec<(ParkId, u64, Vec<i32>, u64)> = Vec::new();
            for (kind, place, index, number) in steps {
                match kind {
                    0 | 1 => {
                        let partitions: Vec<i32> = (0..=index).collect();
                        let named = partitions.iter().copied().map(partition).collect();
                        let id = parked.park(ConnectionId(number % 3), number, named, at(number));
                        model.push((id, number, partitions, number % 3));
                    }
                    2 if !model.is_empty() => {
                        let (id, number, ..) = model.remove(place % model.len());
                        prop_assert_eq!(parked.take(id), Some(number));
                    }
                    2 => {}
                    _ => {
                        parked.forget(ConnectionId(number % 3));
                        model.retain(|(.., connection)| *connection != number % 3);
                    }
                }
                parked.invariants();
                for index in 0..3 {
                    let waiting: Vec<ParkId> =
                        model.iter().filter(|(_, _, on, _)| on.contains(&index)).map(|(id, ..)| *id).collect();
                    prop_assert_eq!(parked.waiting_on(&partition(index)), waiting);
                }
                let first = model.iter().map(|(_, number, ..)| *number).min();
                prop_assert_eq!(parked.next_deadline().map(|(deadline, _)| deadline), first.map(at));
            }
        }
    }
}
