//! Bits that rotted on a disk. They excuse only what the file that they struck can explain.

mod offsets;
mod standstill;

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::log::directory_of;
use tribunal_engine::time::Instant;

use super::super::{FinishedRun, Pending, Violation};
use super::{Excuse, ROT, blame_disk, broken_disk};
use crate::evidence::view::{Happening, Rot, What};

impl FinishedRun<'_> {
    /// The rot in those files of a log that have `kind` in their name: what compaction writes has another ending at first.
    pub(super) fn rot_in(&self, log: &TopicPartition, kind: &str) -> impl Iterator<Item = &Rot> {
        let of_kind = self.view.rot.iter().filter(move |rot| rot.file.name.contains(kind));
        of_kind.filter(move |rot| rot.file.directory == directory_of(log))
    }

    /// Whether bits rotted in the records of a replica before `at`, or rot has cost it all of them.
    pub(super) fn rotted(&self, partition: &TopicPartition, broker: NodeId, at: Instant) -> bool {
        self.last_rot(partition, broker, at).is_some()
    }

    /// When that happened last.
    pub(super) fn last_rot(
        &self,
        partition: &TopicPartition,
        broker: NodeId,
        at: Instant,
    ) -> Option<Instant> {
        let own = self.rot_in(partition, ".log").filter(|rot| rot.node == broker && rot.at <= at);
        own.map(|rot| rot.at).chain(self.set_aside_for_rot(partition, broker, at)).max()
    }

    /// When rot first struck the note of where a replica's log begins, no later than `at`. As in Kafka, it has no checksum.
    pub(super) fn rot_in_start_note(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        at: Instant,
    ) -> Option<Instant> {
        let mut all = self.rot_in(log, "log-start-offset-checkpoint");
        all.find(|rot| rot.node == broker && rot.at <= at).map(|rot| rot.at)
    }

    /// When a broker last set a log aside, no later than `at`, after rot in `partition.metadata`. The file has no checksum: with
    /// another id in it, Kafka too takes the log for that of a deleted topic, and begins an empty one.
    pub(super) fn set_aside_for_rot(
        &self,
        log: &TopicPartition,
        broker: NodeId,
        at: Instant,
    ) -> Option<Instant> {
        let since = self.view.rot.iter().find(|rot| rot.is_in_topic_id(log, broker))?.at;
        let mut then = self
            .happenings_of_log(log)
            .iter()
            .filter(|it| it.node == Some(broker) && since <= it.at && it.at <= at);
        let last = then.rfind(|it| matches!(&it.what, What::Event(Event::ReplicaSetAside { .. })));
        last.map(|it| it.at)
    }

    /// Whether the broker of a clean stop cut a rotten log when it read its logs back next.
    pub(super) fn cut_rot_after(&self, stop: &Happening) -> bool {
        let since = |all: &'_ [Happening]| all.partition_point(|it| it.at < stop.at);
        let (happenings, internal) = (&self.view.happenings, &self.view.internal_moves);
        let later = || happenings[since(happenings)..].iter();
        let is_registration = |it: &&Happening| matches!(it.what, What::Event(Event::BrokerRegistered { broker, .. }) if Some(broker) == stop.node);
        let until = later().find(is_registration).map_or(self.end, |it| it.at);
        let cuts = later().take_while(|it| it.at <= until);
        let mut cuts = cuts.chain(internal[since(internal)..].iter().take_while(|it| it.at <= until));
        cuts.any(|it| match (&it.what, it.node) {
            (What::Event(Event::RecoveryCut { partition, .. }), Some(broker)) => {
                it.node == stop.node && self.rotted(partition, broker, it.at)
            }
            _ => false,
        })
    }

    /// Since when a replica may go by a rotten index of aborted transactions, and the excuse. It reads the file only when it starts.
    pub(super) fn rotten_index(&self, wanted: &TopicPartition) -> Option<(Instant, Excuse)> {
        let read_back = self.rot_in(wanted, ".txnindex").filter_map(|rot| {
            let mut later = self.view.happenings.iter().filter(|it| rot.at <= it.at && it.node == Some(rot.node));
            later.find(|it| matches!(&it.what, What::Event(Event::Recovered { partition, .. }) if partition == wanted))
        });
        let sentence = "The index of aborted transactions (.txnindex), which has no checksum, was corrupted on disk. As a result, read_committed consumers receive aborted records or miss committed ones.";
        Some((read_back.map(|it| it.at).min()?, blame_disk(ROT, sentence)))
    }

    /// Excuses that a replica of the partition holds, or serves, what no other has: bits rotted in its records.
    pub(in crate::checker) fn rot(&self, violation: &Violation) -> Option<Excuse> {
        let mut all = self.rot_in(violation.partition.as_ref()?, ".log");
        all.any(|rot| violation.at.is_none_or(|at| rot.at <= at)).then(|| broken_disk(ROT))
    }

    /// Excuses that a partition, or anything else, does not come back by itself: bits rotted in records that others have to
    /// read. Groups and transactions of any partition depend on the logs of their coordinators. Its leader and its ISR do not.
    pub(in crate::checker) fn rot_in_the_way(&self, pending: &Pending) -> Option<Excuse> {
        let of = pending.partition();
        let is_of_replicas = matches!(pending, Pending::NoLeader(_) | Pending::OutOfSync(..));
        let is_own = |name: &TopicPartition| of.is_none_or(|of| of == name);
        self.rot_in_any(|log| is_own(log) || log.topic.is_internal() && !is_of_replicas)
    }

    /// The excuse if bits rotted in the records of one of these logs.
    pub(in crate::checker) fn rot_in_any(
        &self,
        is_needed: impl Fn(&TopicPartition) -> bool,
    ) -> Option<Excuse> {
        let mut all = self.view.partitions.keys().chain(self.view.internal_leaders.keys());
        all.any(|log| is_needed(log) && self.rot_in(log, ".log").next().is_some()).then(|| broken_disk(ROT))
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::offset::Offset;

    use super::*;
    use crate::checker::Recovery;
    use crate::checker::sample::Sample;
    use crate::scenario::Guarantee;

    #[test]
    fn a_clean_stop_counts_as_unclean_only_if_the_next_start_cuts_a_rotten_log() {
        let counts = |rots: bool, cut_by: Option<i32>| {
            let mut sample = Sample::new();
            if rots {
                sample.rots(1, "orders-0/0.log");
            }
            sample.tick();
            sample.process(1, What::Stopped);
            let stop = sample.view.happenings.last().cloned().expect("it stopped");
            sample.tick();
            sample.process(1, What::Started);
            if let Some(broker) = cut_by {
                let partition = sample.partition.clone();
                sample
                    .event(broker, Event::RecoveryCut { partition, at: Offset(0), bytes: 70, reason: "crc" });
            }
            sample.finished().cut_rot_after(&stop)
        };
        assert!(counts(true, Some(1)));
        assert!(!counts(true, None), "rot that it has not noticed");
        assert!(!counts(true, Some(2)), "another broker's cut");
        assert!(!counts(false, Some(1)), "a cut without rot");
    }

    #[test]
    fn a_partition_is_kept_from_recovering_only_by_rot_in_its_own_records() {
        let judged = |file: &str| {
            let mut sample = Sample::new();
            let other = sample.view.partitions[&sample.partition].clone();
            sample.view.partitions.insert(TopicPartition::new("orders", 1), other);
            let offsets = TopicPartition::new("__consumer_offsets", 0);
            sample.view.internal_leaders.insert(offsets, Some(NodeId(1)));
            sample.plan.run.settle = sample.plan.recovery_time();
            sample.recovery =
                Recovery::Pending(vec![Pending::OutOfSync(sample.partition.clone(), NodeId(2))]);
            sample.rots(1, file);
            sample.judged(Guarantee::Recovers)
        };
        assert_eq!(judged("orders-0/0.log"), "disk-corrupt (rare hardware)");
        assert_eq!(judged("orders-1/0.log"), "Broken");
        assert_eq!(judged("__consumer_offsets-0/0.log"), "Broken");
        assert_eq!(judged("orders-0/0.timeindex"), "Broken");
    }
}
