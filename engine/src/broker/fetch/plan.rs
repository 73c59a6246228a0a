//! What a fetch would return right now: which bytes of which partitions, errors, divergence, a nearer replica.
//!
//! Limits (KIP-74): partitions are read in order until the answer's limit is reached, each up to its own limit,
//! whole batches only. The first batch of an answer is returned whatever its size, so that a reader always gets on.
//! What a consumer may see is looked up once for a partition: reading the high watermark again while it moves would
//! disclose what the answer does not account for (KAFKA-9807).

use super::session::{Answered, TopicKey, Wanted};
use crate::access::Rights;
use crate::broker::Broker;
use crate::broker::replicas::Place;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{NodeId, TopicPartition};
use crate::log::ReadPlan;
use crate::message::{AclOperation, DivergingEpoch, FetchedPartition, LeaderIdAndEpoch, ResourceType};
use crate::offset::Offset;
use crate::replica::{ReadBound, Replica};
use crate::sorted::{SortedMap, sparingly};

/// The first version whose consumers may be served by a follower (KIP-392).
const FOLLOWER_FETCHING: i16 = 11;
/// The first version that is told of a new leader (KIP-951).
const NEW_LEADERS: i16 = 16;

/// Who reads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Reader {
    /// The follower, or NONE for a consumer.
    pub(super) replica: NodeId,
    pub(super) version: i16,
    pub(super) read_committed: bool,
    /// `client.rack`, or empty.
    pub(super) rack: String,
}

impl Reader {
    pub(super) fn is_consumer(&self) -> bool {
        self.replica.0 < 0
    }

    /// Whether a follower may serve it. Kafka's tools that compare replicas read from each of them.
    fn takes_any_replica(&self) -> bool {
        self.is_consumer() && (self.version >= FOLLOWER_FETCHING || self.replica == NodeId::DEBUGGER)
    }

    /// How far it may read.
    fn bound(&self) -> ReadBound {
        match (self.is_consumer(), self.read_committed) {
            (false, _) => ReadBound::LogEnd,
            (true, false) => ReadBound::HighWatermark,
            (true, true) => ReadBound::LastStableOffset,
        }
    }
}

/// A partition of a fetch, and what was found out when the request arrived.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) wanted: Wanted,
    /// The partition, if the topic is known.
    pub(super) partition: Option<TopicPartition>,
}

impl Target {
    /// An id that no topic has gets its own error.
    pub(super) fn is_readable(&self, rights: &Rights<'_>) -> bool {
        let name = match &self.wanted.topic {
            TopicKey::Name(name) => Some(name),
            TopicKey::Id(_) => self.partition.as_ref().map(|partition| &partition.topic),
        };
        name.is_none_or(|name| rights.need(AclOperation::Read, ResourceType::Topic, name.as_str()))
    }
}

/// Why a follower's fetch of a partition did not count.
pub(super) type Verdict = Result<DivergingEpoch, ErrorCode>;

/// How many bytes a fetch waits for, and how many it takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Limits {
    pub(super) bytes_min: usize,
    pub(super) bytes_max: usize,
}

/// The bytes that each target of a fetch has by itself. A plan of them all has no more than their sum.
#[derive(Debug, Default)]
pub(super) struct Available {
    each: SortedMap<Place, usize>,
    /// A reader of an older segment has `usize::MAX`.
    sum: u128,
}

impl Available {
    pub(super) fn is_empty(&self) -> bool {
        self.each.is_empty()
    }

    pub(super) fn set(&mut self, place: Place, bytes: usize) {
        let before = self.each.insert(place, bytes).unwrap_or(0);
        self.sum = self.sum + bytes as u128 - before as u128;
    }

    pub(super) fn may_reach(&self, limits: Limits) -> bool {
        self.sum >= limits.bytes_min as u128
    }
}

/// What a fetch would return right now.
#[derive(Default)]
pub(super) struct Plan {
    /// By place of the target, in order; records are still to be read. What the reader knows is left out.
    pub(super) answers: Vec<Answered>,
    /// What to read, by index of the answer.
    pub(super) reads: Vec<(usize, ReadPlan)>,
    pub(super) bytes: usize,
    /// What counts towards the bytes that the fetch waits for. The whole batches that fit into an answer may never be enough.
    bytes_waiting: usize,
    /// Targets whose followers get nothing yet, because too much was copied of late.
    pub(super) held_back: Vec<Place>,
    /// There is something to say at once: an error, a divergence, another replica to ask.
    pub(super) urgent: bool,
    /// What the consumer was denied, for the log.
    pub(super) denial: Option<Box<Event>>,
}

impl Plan {
    /// True if the answer should go out now.
    pub(super) fn is_ready(&self, limits: Limits) -> bool {
        self.urgent || self.available() >= limits.bytes_min
    }

    /// The bytes that count for `fetch.min.bytes`.
    pub(super) fn available(&self) -> usize {
        self.bytes.max(self.bytes_waiting)
    }

    /// Adds a partition that the consumer may not read.
    pub(super) fn deny(&mut self, target: &Target) {
        let answer = FetchedPartition::new(target.wanted.fetch.partition);
        self.answers.push((
            target.wanted.clone(),
            FetchedPartition { error: ErrorCode::TopicAuthorizationFailed, ..answer },
        ));
        self.urgent = true;
    }

    /// Adds what a partition has to say.
    pub(super) fn add(
        &mut self,
        broker: &Broker,
        reader: &Reader,
        limits: Limits,
        target: &Target,
        verdict: Option<&Verdict>,
    ) {
        let reads = self.reads.len();
        let mut answer = FetchedPartition::new(target.wanted.fetch.partition);
        if let Err(error) = self.partition(broker, (reader, limits), target, verdict, &mut answer) {
            self.urgent = true;
            answer = failed(broker, reader, target, error);
        }
        if self.reads.len() > reads || target.wanted.is_news(&answer) {
            sparingly(&mut self.answers).push((target.wanted.clone(), answer));
        }
    }

    fn partition(
        &mut self,
        broker: &Broker,
        (reader, limits): (&Reader, Limits),
        target: &Target,
        verdict: Option<&Verdict>,
        answer: &mut FetchedPartition,
    ) -> Result<(), ErrorCode> {
        let fetch = &target.wanted.fetch;
        let replica = find(broker, target)?;
        replica.check_reader(fetch.current_leader_epoch, reader.takes_any_replica())?;
        describe(reader, replica, answer);
        let diverging = match verdict {
            Some(verdict) => Some((*verdict)?),
            None if reader.is_consumer() => replica.divergence(fetch),
            None => None,
        };
        if diverging.is_some() {
            self.urgent = true;
            answer.diverging_epoch = diverging;
            return Ok(());
        }
        if let Some(nearer) = nearer_replica(broker, reader, replica, target) {
            self.urgent = true;
            answer.preferred_read_replica = nearer;
            return Ok(());
        }
        if is_held_back(broker, reader, replica) {
            self.held_back.push(target.wanted.place);
            return Ok(());
        }
        let left = limits.bytes_max.saturating_sub(self.bytes);
        let most = usize::try_from(fetch.max_bytes).unwrap_or(0);
        let (wanted, bound) = (most.min(left), replica.read_bound(reader.bound()));
        let log = replica.log();
        let read = log.read(fetch.fetch_offset, wanted, bound).map_err(|_| ErrorCode::OffsetOutOfRange)?;
        // Most readers wait for one byte, and any read is enough for them.
        if read.is_some() && limits.bytes_min > 1 {
            let waiting = log.bytes_waiting(fetch.fetch_offset, most, bound);
            self.bytes_waiting = self.bytes_waiting.saturating_add(waiting);
        }
        // Further back in the log the size is only an upper bound. Whether a batch fits shows when it is read.
        let may_fit = |read: &ReadPlan| read.bytes <= wanted || read.search.is_some() && wanted > 0;
        if let Some(mut read) = read.filter(|read| self.bytes == 0 || may_fit(read)) {
            if self.bytes > 0 {
                read.bytes = read.bytes.min(wanted);
            }
            if reader.bound() == ReadBound::LastStableOffset {
                answer.aborted_transactions = log.aborted_within(fetch.fetch_offset, log.end_of_read(&read));
            }
            self.bytes += read.bytes;
            sparingly(&mut self.reads).push((self.answers.len(), read));
        }
        Ok(())
    }
}

/// The replica of a partition, if this broker has it and the reader means the same topic.
fn find<'a>(broker: &'a Broker, target: &Target) -> Result<&'a Replica, ErrorCode> {
    let unknown = match &target.wanted.topic {
        TopicKey::Name(_) => ErrorCode::UnknownTopicOrPartition,
        TopicKey::Id(_) => ErrorCode::UnknownTopicId,
    };
    let partition = target.partition.as_ref().ok_or(unknown)?;
    let replica = broker.replica(partition).map_err(|error| match error {
        ErrorCode::UnknownTopicOrPartition if broker.image.topics().contains_key(&partition.topic) => error,
        ErrorCode::UnknownTopicOrPartition => unknown,
        error => error,
    })?;
    match target.wanted.topic {
        TopicKey::Id(id) if replica.topic_id() != id => Err(ErrorCode::InconsistentTopicId),
        _ => Ok(replica),
    }
}

/// Another replica that this consumer should rather read from.
fn nearer_replica(broker: &Broker, reader: &Reader, replica: &Replica, target: &Target) -> Option<NodeId> {
    let asks = reader.is_consumer() && reader.version >= FOLLOWER_FETCHING && !reader.rack.is_empty();
    if !asks || !broker.settings.config.replica_selector_rack_aware {
        return None;
    }
    replica.nearer_replica(&reader.rack, target.wanted.fetch.fetch_offset, &broker.image)
}

/// Whether a follower has to wait: it is not in sync, and throttled.
fn is_held_back(broker: &Broker, reader: &Reader, replica: &Replica) -> bool {
    !reader.is_consumer()
        && replica.leader().is_ok_and(|leader| !leader.isr().contains(&reader.replica))
        && broker.throttles.leader.holds_back(&broker.image, replica.partition(), broker.settings.node)
}

fn describe(reader: &Reader, replica: &Replica, answer: &mut FetchedPartition) {
    let end = |bound| match reader.is_consumer() {
        true => replica.told_end(bound),
        false => replica.read_bound(bound),
    };
    answer.high_watermark = end(ReadBound::HighWatermark);
    answer.last_stable_offset = end(ReadBound::LastStableOffset);
    answer.log_start_offset = replica.log().start_offset();
}

#[cold]
fn failed(broker: &Broker, reader: &Reader, target: &Target, error: ErrorCode) -> FetchedPartition {
    let moved = matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch);
    let told = moved && reader.is_consumer() && reader.version >= NEW_LEADERS;
    let image = target.partition.as_ref().filter(|_| told).and_then(|it| broker.image.partition(it));
    let leader = image.and_then(|image| Some((image.leader?, image.leader_epoch)));
    // A follower with nothing in common with us begins anew where our log starts.
    let is_beyond = !reader.is_consumer() && error == ErrorCode::OffsetOutOfRange;
    let out_of_range = target.partition.as_ref().filter(|_| is_beyond);
    let replica = out_of_range.and_then(|partition| broker.replica(partition).ok());
    FetchedPartition {
        error,
        log_start_offset: replica.map_or(Offset::NONE, |replica| replica.log().start_offset()),
        current_leader: leader.map(|(leader, epoch)| LeaderIdAndEpoch { leader, epoch }),
        ..FetchedPartition::new(target.wanted.fetch.partition)
    }
}
