//! Replication throttles (KIP-73; Kafka's `ReplicationQuotaManager`): how fast replicas that are behind may copy, so that moving
//! partitions leaves room for clients.
//!
//! A topic says which of its replicas are throttled, a broker how many bytes a second it sends and gets for them. The bytes of
//! all throttled replicas count, those in sync too. Only those that are behind are held back: a leader answers them without
//! records, and a follower leaves them out of its fetches.
//!
//! Without a limit no bytes are counted. Kafka counts always, so that a limit holds for what went by just before it was set.

use super::Broker;
use super::meter::{Meter, Windows};
use crate::config::throttle::{FOLLOWER_THROTTLED, LEADER_THROTTLED, ThrottleConfig, is_listed};
use crate::id::{NodeId, TopicPartition};
use crate::metadata::MetadataImage;
use crate::time::Instant;

/// One direction.
#[derive(Debug)]
pub(super) struct Throttle {
    /// The topic's setting that lists the replicas.
    list: &'static str,
    meter: Meter,
    is_limited: bool,
    is_exceeded: bool,
}

/// Both directions.
#[derive(Debug)]
pub(super) struct Throttles {
    /// What leaders send.
    pub(super) leader: Throttle,
    /// What followers get.
    pub(super) follower: Throttle,
}

impl Default for Throttles {
    fn default() -> Throttles {
        let throttle =
            |list| Throttle { list, meter: Meter::default(), is_limited: false, is_exceeded: false };
        Throttles { leader: throttle(LEADER_THROTTLED), follower: throttle(FOLLOWER_THROTTLED) }
    }
}

impl Throttle {
    fn look(&mut self, now: Instant, limit: u64, windows: Windows) {
        self.is_limited = limit < ThrottleConfig::UNLIMITED;
        self.is_exceeded = self.is_limited && self.meter.rate(now, windows) > limit as f64;
    }

    fn covers(&self, image: &MetadataImage, partition: &TopicPartition, me: NodeId) -> bool {
        let topic = || image.topics().get(&partition.topic);
        self.is_limited
            && topic().is_some_and(|topic| is_listed(&topic.settings, self.list, partition.partition.0, me.0))
    }

    /// Whether there is a limit, so that bytes count.
    pub(super) fn is_limited(&self) -> bool {
        self.is_limited
    }

    /// Whether anybody has to wait.
    pub(super) fn is_exceeded(&self) -> bool {
        self.is_exceeded
    }

    /// Whether this replica of the broker `me` has to wait if it is behind, or one that copies it.
    pub(super) fn holds_back(&self, image: &MetadataImage, partition: &TopicPartition, me: NodeId) -> bool {
        self.is_exceeded && self.covers(image, partition, me)
    }
}

impl Broker {
    fn throttle_windows(&self) -> Windows {
        let config = &self.settings.config.throttle;
        Windows { count: config.window_num, length: config.window_size }
    }

    /// Finds out whether more was copied than may be. Holds for one step.
    pub(super) fn look_at_throttles(&mut self, now: Instant) {
        let (config, windows) = (self.settings.config.throttle, self.throttle_windows());
        self.throttles.leader.look(now, config.leader_rate, windows);
        self.throttles.follower.look(now, config.follower_rate, windows);
    }

    /// Every answer to a follower keeps the leader's samples going, also without throttled bytes or a limit. So, as in
    /// Kafka, the quiet time before a copy counts, and the copy may begin with the bytes of all samples at once.
    pub(super) fn note_follower_served(&mut self, now: Instant) {
        let windows = self.throttle_windows();
        self.throttles.leader.meter.record(now, 0, windows);
    }

    /// Counts what a leader sends to a follower, or a follower gets.
    pub(super) fn note_copied(
        &mut self,
        now: Instant,
        side: impl FnOnce(&mut Throttles) -> &mut Throttle,
        partition: &TopicPartition,
        bytes: usize,
    ) {
        let windows = self.throttle_windows();
        let throttle = side(&mut self.throttles);
        if bytes > 0 && throttle.covers(&self.image, partition, self.settings.node) {
            throttle.meter.record(now, bytes as u64, windows);
            self.look_at_throttles(now);
        }
    }
}
