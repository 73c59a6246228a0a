//! Partitions without a leader: what this broker says of its logs of them, so that the controller can choose the longest
//! ([`LastResort::LongestLog`]). While there is no leader nothing changes a log, so what is said stays true.
//!
//! A log that lost files while the broker was away says how far it went, if it had every committed record when it was closed:
//! a copy that goes as far is whole. That stays known over orderly restarts until there is a leader.

use std::collections::{BTreeMap, BTreeSet};

use super::{Broker, LostLogs, WholeLogs};
use crate::epoch::LeaderEpoch;
use crate::id::{NodeId, TopicPartition};
use crate::log::{ClosedLog, PartitionLog};
use crate::message::{LogEnd, Reach};
use crate::offset::Offset;
use crate::replica::Replica;
use crate::time::Now;
use crate::variant::LastResort;

/// The partitions without a leader of which this broker has a replica.
#[derive(Debug, Default)]
pub(super) struct Leaderless {
    partitions: BTreeSet<TopicPartition>,
    /// How far logs went that are shorter now.
    had: BTreeMap<TopicPartition, Reach>,
    /// What was known to be committed, of logs that ended below it at the start and have not been in sync since.
    pub(super) committed: BTreeMap<TopicPartition, Offset>,
    /// Which logs are known to have everything.
    pub(super) whole: WholeLogs,
    /// Which logs went with a disk.
    pub(super) lost: LostLogs,
}

impl Broker {
    /// Logs that went further when they were closed, with every committed record in them.
    #[must_use]
    pub fn with_shrunk_logs(mut self, had: BTreeMap<TopicPartition, Reach>) -> Broker {
        self.leaderless.had = had;
        self
    }

    /// How far each log goes, for the mark of a clean shutdown.
    pub(super) fn closed_logs(&self) -> BTreeMap<TopicPartition, ClosedLog> {
        let closed = |(partition, replica): (&TopicPartition, &Replica)| {
            let log = replica.log();
            let Reach { last_epoch, end } = log.reach();
            // What a failed disk did not take is in the log's end, and not in its file.
            let whole = (self.has_all(partition) && !replica.is_offline()).then_some(last_epoch);
            let closed = ClosedLog { end, whole, topic: log.topic_id(), bytes: Some(log.kept_bytes()) };
            let had = self.leaderless.had.get(partition);
            let closed = had.map_or(closed, |had| ClosedLog {
                end: had.end,
                whole: Some(had.last_epoch),
                topic: Some(replica.topic_id()),
                bytes: None,
            });
            (partition.clone(), closed)
        };
        self.replicas.iter().map(closed).collect()
    }

    /// Whether there are partitions without a leader that may get one at once, since all their replicas are there.
    #[must_use]
    pub fn sees_elections(&self) -> bool {
        let is_there = |replica: &NodeId| self.image.is_active(*replica);
        let mut partitions = self.image.partitions();
        partitions.any(|(_, _, image)| image.leader.is_none() && image.replicas.iter().all(is_there))
    }

    /// Whether every replica of the cluster is in sync, but for partitions whose only log went with a disk: they wait for a decision,
    /// and no other disk has anything of them.
    #[must_use]
    pub fn sees_all_in_sync(&self) -> bool {
        self.image.partitions().all(|(_, _, image)| {
            let is_there = matches!(image.replicas[..], [only] if self.image.is_active(only));
            image.isr.len() == image.replicas.len() || image.leader.is_none() && is_there
        })
    }

    /// Whether this broker's log had every committed record when it was last in sync or eligible, which it still is.
    pub(super) fn has_all(&self, partition: &TopicPartition) -> bool {
        let node = self.settings.node;
        // Whether it has heard what became of the partitions when it registered.
        let registered = self.lifecycle.broker_epoch().map(|epoch| Offset(epoch.0));
        let is_current = registered.is_some() && self.metadata_fetch.applied() > registered;
        let image = self.image.partition(partition).filter(|_| is_current);
        image.is_some_and(|image| image.isr.contains(&node) || image.elr.contains(&node))
    }

    /// Whether files of a log were missing at the start, and no leader has made it whole since.
    pub(super) fn has_shrunk(&self, partition: &TopicPartition) -> bool {
        self.leaderless.had.contains_key(partition)
    }

    /// The partition has a leader or not, or is gone.
    pub(super) fn note_leaderless(&mut self, now: Now, partition: &TopicPartition) {
        if self.settings.variant.last_resort != LastResort::LongestLog {
            return;
        }
        let image = self.image.partition(partition).filter(|_| self.replicas.contains_key(partition));
        if image.is_some_and(|image| image.leader.is_none()) {
            self.leaderless.partitions.insert(partition.clone());
            // What was said of an earlier epoch does not count any more.
            self.lifecycle.say(now.mono);
        } else {
            self.leaderless.partitions.remove(partition);
            self.leaderless.had.remove(partition);
            let in_sync = image.is_some_and(|image| image.isr.contains(&self.settings.node));
            let topic = self.replicas.get(partition).filter(|_| in_sync).map(Replica::topic_id);
            if in_sync || image.is_none() {
                self.leaderless.committed.remove(partition);
            }
            if let Some(topic) = topic {
                self.forget_lost_log(now, (topic, partition.partition));
            }
        }
    }

    /// What a log says that has lost files after a crash: see [`LogEnd::had`].
    fn shortfall(&self, replica: &Replica) -> Option<Reach> {
        let end = replica.log().end_offset();
        let committed = self.leaderless.committed.get(replica.partition())?;
        // Empty logs have rules of their own.
        (!replica.log().lacks_start() && Offset::ZERO < end && end < *committed).then_some(Reach::UNKNOWN)
    }

    /// What the next heartbeat says. A log whose disk failed is no log.
    pub(super) fn log_ends(&self) -> Vec<LogEnd> {
        let replicas = self.leaderless.partitions.iter().filter_map(|partition| self.replicas.get(partition));
        let followers = replicas.filter(|replica| replica.follower().is_some());
        let log_end = |replica: &Replica| {
            // One without its start is as good as none: who follows it would delete its own.
            let log = Some(replica.log()).filter(|log| !log.lacks_start());
            let last_epoch = log.and_then(PartitionLog::latest_epoch).unwrap_or(LeaderEpoch::NONE);
            let end = log.map_or(Offset::ZERO, PartitionLog::end_offset);
            // Not its `reach`, which has the epoch of deleted records, too: what differs from these two is taken for a loss.
            let proven = self.leaderless.whole.prove(replica).then_some(Reach { last_epoch, end });
            LogEnd {
                topic: replica.topic_id(),
                partition: replica.partition().partition,
                leader_epoch: replica.leader_epoch(),
                last_epoch,
                end,
                had: proven.or_else(|| {
                    // One that goes as far again proves nothing: others may have gone on without it since.
                    let had = self.leaderless.had.get(replica.partition()).copied();
                    had.filter(|had| log.map(PartitionLog::reach) != Some(*had))
                        .or_else(|| self.was_lost(replica))
                        .or_else(|| self.shortfall(replica))
                }),
                end_without_start: log.is_none().then(|| replica.log().end_offset()),
            }
        };
        followers.map(log_end).collect()
    }
}
