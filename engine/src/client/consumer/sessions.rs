//! A consumer's fetch sessions (KIP-227), one with each broker, and which partition is read in which.

use crate::fetch_session::{Asked, FetchSession};
use crate::id::{NodeId, TopicId, TopicName, TopicPartition};
use crate::message::{FetchPartition, FetchRequest, FetchResponse};
use crate::sorted::SortedMap;

#[derive(Default)]
pub(super) struct Sessions {
    sessions: SortedMap<NodeId, FetchSession>,
    /// With the generation that the partition had when it was put there.
    read_at: SortedMap<TopicPartition, (NodeId, u64)>,
    /// Answers have only the ids.
    names: SortedMap<TopicId, TopicName>,
    /// The partitions with records that wait to be returned, and their brokers. With a small `max.poll.records` thousands may wait for
    /// many polls, so they are counted as they come and go.
    waiting: SortedMap<TopicPartition, NodeId>,
    /// How many of them each broker has.
    waiting_of: SortedMap<NodeId, usize>,
}

impl Sessions {
    /// From the next request on the partition is read at this broker, and nowhere else.
    pub(super) fn ask(
        &mut self,
        broker: NodeId,
        partition: &TopicPartition,
        generation: u64,
        (topic, fetch): Asked,
    ) {
        if self.read_at.get(partition) != Some(&(broker, generation)) {
            self.forget(partition);
            self.read_at.insert(partition.clone(), (broker, generation));
        }
        self.names.get_or_insert_with(&topic, || partition.topic.clone());
        self.sessions.get_or_insert_with(&broker, FetchSession::with_names).ask(partition, topic, fetch);
    }

    /// The partition is not read for now. What a request under way brings of it is dropped.
    pub(super) fn forget(&mut self, partition: &TopicPartition) {
        if let Some(session) =
            self.read_at.remove(partition).and_then(|(broker, _)| self.sessions.get_mut(&broker))
        {
            session.forget(partition);
        }
    }

    /// Notes the broker of a partition whose records wait to be returned, or that none wait.
    pub(super) fn note_waiting(&mut self, partition: &TopicPartition, broker: Option<NodeId>) {
        if let Some(before) = self.waiting.remove(partition) {
            *self.waiting_of.get_or_default(&before) -= 1;
        }
        if let Some(broker) = broker {
            self.waiting.insert(partition.clone(), broker);
            *self.waiting_of.get_or_default(&broker) += 1;
        }
    }

    /// A broker is not asked for more while records of it wait here: Kafka's consumer spares its fetch session so.
    pub(super) fn has_waiting(&self, broker: NodeId) -> bool {
        self.waiting_of.get(&broker).is_some_and(|partitions| *partitions > 0)
    }

    /// The brokers at which something is to be read.
    pub(super) fn brokers(&self) -> impl Iterator<Item = NodeId> {
        self.sessions.iter().filter(|(_, session)| !session.is_empty()).map(|(broker, _)| *broker)
    }

    /// Whether the broker remembers what it was asked for.
    pub(super) fn is_open(&self, broker: NodeId) -> bool {
        self.sessions.get(&broker).is_some_and(FetchSession::is_open)
    }

    /// Adds to a request what has changed since the last one to this broker.
    pub(super) fn complete(&mut self, broker: NodeId, request: FetchRequest) -> FetchRequest {
        self.sessions.get_or_insert_with(&broker, FetchSession::with_names).complete(request)
    }

    /// Takes in what an answer says about the session. False if the session does not go on.
    pub(super) fn answered(&mut self, broker: NodeId, response: &FetchResponse) -> bool {
        self.sessions
            .get_mut(&broker)
            .is_some_and(|session| session.answered(response).is_ok() && session.is_open())
    }

    pub(super) fn name(&self, topic: TopicId) -> Option<TopicName> {
        self.names.get(&topic).cloned()
    }

    /// What the broker was asked of a partition, if it is still read there and no seek has come in between.
    pub(super) fn asked(
        &self,
        broker: NodeId,
        partition: &TopicPartition,
        generation: u64,
    ) -> Option<&FetchPartition> {
        let session = self
            .sessions
            .get(&broker)
            .filter(|_| self.read_at.get(partition) == Some(&(broker, generation)))?;
        session.told(partition).map(|(_, fetch)| fetch)
    }

    /// Gives up the session with a broker. Returns the partitions that it was asked for.
    pub(super) fn end(&mut self, broker: NodeId) -> Vec<TopicPartition> {
        let Some(session) = self.sessions.get_mut(&broker) else { return Vec::new() };
        let mut ended = Vec::new();
        self.read_at.retain(|partition, (at, _)| {
            if *at == broker && session.told(partition).is_some() {
                ended.push(partition.clone());
            }
            *at != broker
        });
        session.begin_anew();
        ended
    }
}
