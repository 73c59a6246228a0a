//! Partitions that this broker leads since a moment ago, and whose new leader epoch is still on its way to the disk.
//!
//! Kafka applies new metadata one partition after the other: first those that the broker leads, each with a sync of its
//! leader epochs, then those that it follows. Followers on other brokers are often faster. They ask a leader that does not
//! know yet that it is one, get UNKNOWN_LEADER_EPOCH, and wait for `replica.fetch.backoff.ms`. Writes with acks=all wait
//! that second with them.
//!
//! Here a broker knows its new role at once, and the syncs that are under way say how far Kafka's would be. The fetch of a
//! partition whose own sync is under way waits for it in Kafka and is served. Here it is served a sync earlier.
//!
//! With [`LeaderStart::AtOnce`](crate::variant::LeaderStart) nothing is ever on its way.

use super::Broker;
use crate::id::TopicPartition;
use crate::log::LogCompletion;
use crate::sorted::SortedMap;
use crate::storage::DiskToken;

/// The syncs of leader epochs that are under way.
#[derive(Debug, Default)]
pub(super) struct TakingOver {
    /// In their order, which is that of the names. Kafka's is that of a hash map.
    syncs: SortedMap<DiskToken, TopicPartition>,
    /// The last one of each partition.
    last: SortedMap<TopicPartition, DiskToken>,
}

impl TakingOver {
    /// A disk operation of a log begins.
    pub(super) fn begins(&mut self, token: DiskToken, partition: &TopicPartition, meaning: LogCompletion) {
        if meaning == LogCompletion::EpochsSynced {
            self.syncs.insert(token, partition.clone());
            self.last.insert(partition.clone(), token);
        }
    }

    /// A disk operation has ended, well or not. True if it was the last sync.
    fn ends(&mut self, token: DiskToken) -> bool {
        let Some(partition) = self.syncs.remove(&token) else { return false };
        if self.last.get(&partition) == Some(&token) {
            self.last.remove(&partition);
        }
        self.is_done()
    }

    /// True while Kafka would not have come to this partition yet.
    pub(super) fn waits(&self, partition: &TopicPartition) -> bool {
        let first = self.syncs.first().map(|(token, _)| token);
        self.last.get(partition).is_some_and(|token| Some(token) != first)
    }

    /// True if this broker is ready to follow others in a new epoch.
    pub(super) fn is_done(&self) -> bool {
        self.syncs.is_empty()
    }
}

impl Broker {
    /// A disk operation has ended. After the last sync this broker begins to follow.
    pub(super) fn taken_over(&mut self, token: DiskToken) {
        if self.taking_over.ends(token) {
            self.fetch_on_from_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_partitions_but_the_first_wait_for_their_turn() {
        let [first, second] = [0, 1].map(|index| TopicPartition::new("orders", index));
        let mut taking_over = TakingOver::default();
        taking_over.begins(DiskToken(1), &first, LogCompletion::EpochsSynced);
        taking_over.begins(DiskToken(2), &second, LogCompletion::Housekeeping);
        taking_over.begins(DiskToken(3), &second, LogCompletion::EpochsSynced);
        assert_eq!([&first, &second].map(|partition| taking_over.waits(partition)), [false, true]);
        assert!(!taking_over.ends(DiskToken(1)) && !taking_over.waits(&second) && !taking_over.is_done());
        assert!(!taking_over.ends(DiskToken(2)) && taking_over.ends(DiskToken(3)) && taking_over.is_done());
    }
}
