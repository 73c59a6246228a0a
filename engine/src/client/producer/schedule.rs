//! Which brokers a producer has batches for, and from when.
//!
//! The sender asks that in every turn. While a leader is away, or with a long `linger.ms`, thousands of partitions may have a
//! batch that waits. So the answer is kept, and a turn looks only at the queues that have changed or whose time has come.

use super::accumulator::{Accumulator, Front};
use super::queues::Place;
use crate::client::cluster::Metadata;
use crate::id::{NodeId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, earliest};

/// When the first batch of a queue may be sent.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
enum Readiness {
    /// There is none, or the order forbids it.
    #[default]
    Barred,
    /// When its partition has a leader.
    Leaderless,
    /// Now.
    Ready,
    /// At that time, or along with one that is ready, as in Kafka.
    Lingers(Instant),
    /// It has failed, and is not sent again before that time.
    BacksOff(Instant),
}

/// What a queue means for the sender.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct Standing {
    leader: Option<NodeId>,
    readiness: Readiness,
    /// Kafka's producer stops filling a request at a partition that is out of turn, and begins the next one there. So batches at
    /// a silent old leader hold up everything for the new one, until their request times out.
    is_out_of_turn: bool,
}

impl Standing {
    fn of(accumulator: &Accumulator, place: Place, metadata: &Metadata, now: Instant) -> Standing {
        let Some(Front { batch, ready, is_out_of_turn }) = accumulator.front(place) else {
            return Standing::default();
        };
        let leader = metadata.leader(accumulator.partition_at(place));
        let readiness = match (ready, leader) {
            (None, _) => Readiness::Barred,
            (Some(_), None) => Readiness::Leaderless,
            (Some(at), Some(_)) if at <= now => Readiness::Ready,
            (Some(at), Some(_)) if batch.failures == 0 => Readiness::Lingers(at),
            (Some(_), Some(leader)) if leader.epoch > batch.leader_epoch => Readiness::Ready,
            (Some(at), Some(_)) => Readiness::BacksOff(at),
        };
        Standing { leader: leader.map(|leader| leader.broker), readiness, is_out_of_turn }
    }

    /// The broker whose next request takes the batch.
    fn goes_to(self) -> Option<NodeId> {
        self.leader.filter(|_| matches!(self.readiness, Readiness::Ready | Readiness::Lingers(_)))
    }
}

/// What waits for one broker.
#[derive(Default)]
struct Line {
    /// The partitions whose first batch its next request takes.
    partitions: SortedSet<TopicPartition>,
    /// How many of them are ready.
    ready: usize,
    /// How many of its partitions are out of turn.
    out_of_turn: usize,
}

/// The standing of all queues, as of the last [`Schedule::update`].
#[derive(Default)]
pub(super) struct Schedule {
    /// By place.
    standings: Vec<Standing>,
    lines: SortedMap<NodeId, Line>,
    lingering: SortedSet<(Instant, Place)>,
    backing_off: SortedSet<(Instant, Place)>,
    leaderless: usize,
    metadata_version: u64,
}

impl Schedule {
    /// Takes in what has changed since the last call.
    pub(super) fn update(&mut self, accumulator: &mut Accumulator, metadata: &Metadata, now: Instant) {
        if std::mem::replace(&mut self.metadata_version, metadata.version()) != metadata.version() {
            accumulator.touch_all();
        }
        while let Some(place) = accumulator.take_touched().or_else(|| self.due(now)) {
            self.set(place, accumulator.partition_at(place), Standing::of(accumulator, place, metadata, now));
        }
        debug_assert!(
            (0..accumulator.places()).all(|place| {
                self.standings.get(place) == Some(&Standing::of(accumulator, place, metadata, now))
            }),
            "a queue has changed, and was not touched"
        );
    }

    /// The brokers that a request is to go to, each with its partitions. `hurry` takes no account of `linger.ms`.
    pub(super) fn ready(&self, hurry: bool) -> impl Iterator<Item = (NodeId, &SortedSet<TopicPartition>)> {
        let is_ready = move |line: &Line| line.ready > 0 || hurry && !line.partitions.is_empty();
        let lines = self.lines.iter().filter(move |(_, line)| is_ready(line) && line.out_of_turn == 0);
        lines.map(|(broker, line)| (*broker, &line.partitions))
    }

    /// When the next batch will be ready.
    pub(super) fn next_ready(&self, hurry: bool) -> Option<Instant> {
        let first = |times: &SortedSet<(Instant, Place)>| times.first().map(|(at, _)| *at);
        earliest(first(&self.lingering).filter(|_| !hurry), first(&self.backing_off))
    }

    /// True if a batch waits for its partition to have a leader.
    pub(super) fn lacks_leader(&self) -> bool {
        self.leaderless > 0
    }

    /// A queue whose time has come.
    fn due(&self, now: Instant) -> Option<Place> {
        let due = |times: &SortedSet<(Instant, Place)>| times.first().copied().filter(|(at, _)| *at <= now);
        due(&self.lingering).or_else(|| due(&self.backing_off)).map(|(_, place)| place)
    }

    fn set(&mut self, place: Place, partition: &TopicPartition, standing: Standing) {
        if self.standings.len() <= place {
            self.standings.resize(place + 1, Standing::default());
        }
        let before = std::mem::replace(&mut self.standings[place], standing);
        if before == standing {
            return;
        }
        match before.readiness {
            Readiness::Barred | Readiness::Ready => {}
            Readiness::Leaderless => self.leaderless -= 1,
            Readiness::Lingers(at) => _ = self.lingering.remove(&(at, place)),
            Readiness::BacksOff(at) => _ = self.backing_off.remove(&(at, place)),
        }
        match standing.readiness {
            Readiness::Barred | Readiness::Ready => {}
            Readiness::Leaderless => self.leaderless += 1,
            Readiness::Lingers(at) => _ = self.lingering.insert((at, place)),
            Readiness::BacksOff(at) => _ = self.backing_off.insert((at, place)),
        }
        let changes_line = before.goes_to() != standing.goes_to();
        if let Some(broker) = before.leader {
            let line = self.lines.get_or_default(&broker);
            line.ready -= usize::from(before.readiness == Readiness::Ready);
            line.out_of_turn -= usize::from(before.is_out_of_turn);
            if changes_line {
                line.partitions.remove(partition);
            }
        }
        if let Some(broker) = standing.leader {
            let line = self.lines.get_or_default(&broker);
            line.ready += usize::from(standing.readiness == Readiness::Ready);
            line.out_of_turn += usize::from(standing.is_out_of_turn);
            if changes_line && standing.goes_to().is_some() {
                line.partitions.insert(partition.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {

    use super::super::batch::Content;
    use super::super::sequences::Identity;
    use super::*;
    use crate::config::{ProducerConfig, Properties};
    use crate::epoch::LeaderEpoch;
    use crate::error::ErrorCode;
    use crate::id::{PartitionIndex, ProducerId, TopicName};
    use crate::message::{MetadataPartition, MetadataResponse, MetadataTopic};
    use crate::time::{Duration, Timestamp};

    fn at(millis: u64) -> Instant {
        Instant::START.after(Duration::from_millis(millis))
    }

    fn partition(index: i32) -> TopicPartition {
        TopicPartition::new("orders", index)
    }

    /// A producer whose batches linger for 10 ms.
    struct Parts {
        accumulator: Accumulator,
        metadata: Metadata,
        schedule: Schedule,
    }

    impl Parts {
        /// With the leaders of partitions 0, 1 and so on, in epoch 0.
        fn led_by(leaders: &[i32]) -> Parts {
            Parts::with_idempotence("false", leaders)
        }

        fn with_idempotence(enabled: &str, leaders: &[i32]) -> Parts {
            let given = [("linger.ms", "10"), ("enable.idempotence", enabled)];
            let given: Properties = given.map(|(name, value)| (name.into(), value.into())).into();
            let accumulator = Accumulator::new(&ProducerConfig::from_properties(&given).expect("settings"));
            let mut parts =
                Parts { accumulator, metadata: Metadata::default(), schedule: Schedule::default() };
            parts.elect(leaders, 0);
            parts
        }

        fn elect(&mut self, leaders: &[i32], epoch: i32) {
            let partitions = (0..).zip(leaders).map(|(index, leader)| MetadataPartition {
                error: ErrorCode::None,
                partition: PartitionIndex(index),
                leader: NodeId(*leader),
                leader_epoch: LeaderEpoch(epoch),
                replicas: Vec::new(),
                isr: Vec::new(),
                offline: Vec::new(),
            });
            let (name, partitions) = (Some(TopicName::new("orders")), partitions.collect());
            let topics = vec![MetadataTopic { name, partitions, ..MetadataTopic::default() }];
            self.metadata.adopt(&MetadataResponse { topics, ..MetadataResponse::default() });
        }

        fn append(&mut self, index: i32, millis: u64) {
            let record = Content { key: None, value: None, headers: Vec::new() };
            let (time, promise) =
                ((at(millis), Timestamp(0)), crate::client::producer::delivery::Promise::ignored());
            assert!(self.accumulator.append(&partition(index), &record, millis, time, promise).is_ok());
        }

        /// The brokers that get a request at a time, each with its partitions.
        fn requests(&mut self, millis: u64, hurry: bool) -> Vec<(i32, Vec<i32>)> {
            self.schedule.update(&mut self.accumulator, &self.metadata, at(millis));
            let indexes = |all: &SortedSet<TopicPartition>| all.iter().map(|one| one.partition.0).collect();
            self.schedule.ready(hurry).map(|(broker, all)| (broker.0, indexes(all))).collect()
        }
    }

    #[test]
    fn a_batch_that_is_ready_takes_along_those_that_linger_for_its_broker() {
        let mut parts = Parts::led_by(&[1, 2, 1]);
        [(2, 0), (1, 3), (0, 6)].into_iter().for_each(|(index, millis)| parts.append(index, millis));
        assert_eq!((parts.requests(9, false), parts.schedule.next_ready(false)), (vec![], Some(at(10))));
        assert_eq!(parts.requests(9, true), [(1, vec![0, 2]), (2, vec![1])]);
        assert_eq!(parts.schedule.next_ready(true), None);
        assert_eq!(parts.requests(10, false), [(1, vec![0, 2])]);
        assert_eq!(parts.schedule.next_ready(false), Some(at(13)));
    }

    #[test]
    fn a_batch_that_has_failed_waits_for_its_time_or_for_a_new_leader() {
        let mut parts = Parts::led_by(&[1, 1]);
        parts.append(0, 0);
        parts.append(1, 1);
        let mut failed = parts.accumulator.take(&partition(0)).expect("a batch");
        parts.accumulator.landed(&partition(0), &failed);
        (failed.failures, failed.not_before, failed.leader_epoch) = (1, at(100), LeaderEpoch(0));
        parts.accumulator.put_back(&partition(0), failed);
        assert_eq!(parts.requests(20, true), [(1, vec![1])]);
        assert_eq!(parts.schedule.next_ready(true), Some(at(100)));
        parts.elect(&[-1, 1], 0);
        assert_eq!((parts.requests(30, false), parts.schedule.lacks_leader()), (vec![(1, vec![1])], true));
        parts.elect(&[2, 1], 1);
        assert_eq!(parts.requests(40, false), [(1, vec![1]), (2, vec![0])]);
        assert_eq!((parts.schedule.next_ready(false), parts.schedule.lacks_leader()), (None, false));
    }

    #[test]
    fn a_retry_that_is_out_of_turn_holds_up_the_other_partitions_of_its_broker() {
        let mut parts = Parts::with_idempotence("true", &[1, 1, 2]);
        parts.append(0, 0);
        assert_eq!(parts.requests(20, false), [], "it does not know who it is");
        parts.accumulator.identify(Identity { id: ProducerId(7), epoch: 0 });
        assert_eq!(parts.requests(20, false), [(1, vec![0])]);
        let [_, second, third] = [21, 22, 23].map(|millis| {
            let batch = parts.accumulator.take(&partition(0)).expect("a batch");
            // Only then may several be under way.
            if millis == 21 {
                parts.accumulator.landed(&partition(0), &batch);
                parts.accumulator.acknowledged(&partition(0), &batch);
            }
            parts.append(0, millis);
            batch
        });
        parts.accumulator.landed(&partition(0), &third);
        parts.accumulator.put_back(&partition(0), third);
        parts.append(1, 24);
        parts.append(2, 25);
        assert_eq!(parts.requests(40, false), [(2, vec![2])]);
        parts.accumulator.landed(&partition(0), &second);
        parts.accumulator.acknowledged(&partition(0), &second);
        assert_eq!(parts.requests(40, false), [(1, vec![0, 1]), (2, vec![2])]);
    }

    #[test]
    fn a_new_epoch_holds_back_only_the_partitions_with_a_batch_under_way() {
        let mut parts = Parts::with_idempotence("true", &[1, 1, 1]);
        parts.accumulator.identify(Identity { id: ProducerId(7), epoch: 0 });
        let mut send = |index, millis| {
            parts.append(index, millis);
            parts.accumulator.take(&partition(index)).expect("a batch")
        };
        let (refused, proof) = (send(0, 0), send(1, 1));
        parts.accumulator.landed(&partition(1), &proof);
        parts.accumulator.acknowledged(&partition(1), &proof);
        parts.append(1, 2);
        assert!(parts.accumulator.take(&partition(1)).is_some());
        parts.append(1, 3);
        parts.append(2, 4);
        assert_eq!(parts.requests(20, false), [(1, vec![1, 2])]);
        parts.accumulator.landed(&partition(0), &refused);
        parts.accumulator.gave_up(&partition(0), &refused, false);
        assert!(parts.accumulator.settle().is_empty());
        assert_eq!(parts.requests(20, false), [(1, vec![2])]);
    }

    #[test]
    fn the_oldest_batch_is_known_however_batches_come_and_go() {
        let mut parts = Parts::led_by(&[1, 1, 1]);
        [(1, 5), (0, 6), (2, 7)].into_iter().for_each(|(index, millis)| parts.append(index, millis));
        assert_eq!(parts.accumulator.oldest(), Some(at(5)));
        let first = parts.accumulator.take(&partition(1)).expect("a batch");
        assert_eq!(parts.accumulator.oldest(), Some(at(6)));
        assert!(parts.accumulator.take(&partition(2)).is_some());
        parts.accumulator.put_back(&partition(1), first);
        assert_eq!(parts.accumulator.oldest(), Some(at(5)));
        while parts.accumulator.take_any().is_some() {}
        assert_eq!(parts.accumulator.oldest(), None);
    }
}
