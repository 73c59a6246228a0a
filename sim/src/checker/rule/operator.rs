//! Under `longest-log-leads` no replica is elected that is known to lack committed records, unless all report empty logs: an operator
//! has to decide, and a scenario has none who does. Under Kafka's rule the same holds if only a replica that was removed is eligible.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::LastResort;

use super::super::FinishedRun;
use super::Excuse;
use super::coordinator::brokers_struck;
use crate::evidence::view::What;
use crate::scenario::plan::Action;

impl FinishedRun<'_> {
    /// Excuses that one of these partitions has no leader at `until`, and lost its last one no later than `by`.
    pub(in crate::checker) fn awaits_operator(
        &self,
        matters: impl Fn(&TopicPartition) -> bool,
        (by, until): (Instant, Instant),
    ) -> Option<Excuse> {
        let mut leaderless = self.leaderless_at(matters, until);
        if self.plan.protocol.last_resort == LastResort::LastKnownLeader {
            return leaderless.any(|partition| self.only_removed_are_eligible(partition, (by, until))).then(|| {
                Excuse::new(
                    "reassign (to fewer in-sync replicas than min.insync.replicas)",
                    "After such a reassignment, Kafka keeps the removed replicas as eligible leaders. If the other replicas shut down uncleanly, it waits for brokers that cannot lead the partition until an operator triggers an unclean leader election. Lower min.insync.replicas before such a reassignment.",
                )
            });
        }
        leaderless.any(|partition| self.none_is_whole(partition, (by, until))).then(|| {
            Excuse::new(
                "protocol=longest-log-leads",
                "None of the last in-sync or eligible replicas can become leader: each log is lost, empty or missing its beginning, or lacks committed records that exist only in a log that is missing its beginning. Kafka would elect the last known leader and lose those records; here an operator must decide, by triggering an unclean leader election.",
            )
        })
    }

    /// Those of these partitions, the brokers' own among them, to which the controller had given no leader at a time.
    pub(super) fn leaderless_at(
        &self,
        matters: impl Fn(&TopicPartition) -> bool,
        at: Instant,
    ) -> impl Iterator<Item = &TopicPartition> {
        let gaps = self
            .view
            .leaderless
            .iter()
            .filter(move |gap| gap.from <= at && gap.until.is_none_or(|until| at < until));
        let own = self.view.partitions.keys().map(|name| (name, true));
        let all = own.chain(gaps.map(|gap| (&gap.partition, false)));
        all.filter(move |(name, is_own)| matters(name) && !(*is_own && self.leader_at(name, at).is_some()))
            .map(|(name, _)| name)
    }

    /// Whether the partition has no leader between the two, and the last reassignment has removed every replica that is eligible.
    fn only_removed_are_eligible(&self, wanted: &TopicPartition, (by, until): (Instant, Instant)) -> bool {
        let moves = self.faults.iter().filter_map(|fault| match &fault.planned(self.plan)?.1.action {
            Action::Reassign { partition, replicas } if partition == wanted => Some((fault.ended?, replicas)),
            _ => None,
        });
        let done = moves.filter(|(ended, _)| *ended <= until);
        let Some((_, replicas)) = done.max_by_key(|(ended, _)| *ended) else { return false };
        let (mut eligible, mut is_led) = (&[][..], true);
        for happening in self.happenings_of(wanted).iter().take_while(|it| it.at <= until) {
            match &happening.what {
                What::Event(Event::EligibleLeadersChanged { elr, .. }) => {
                    eligible = elr;
                }
                What::Event(Event::LeaderElected { leader, .. }) => {
                    is_led = leader.is_some() || happening.at > by;
                }
                _ => {}
            }
        }
        !is_led && !eligible.is_empty() && eligible.iter().all(|broker| !replicas.contains(broker))
    }

    /// Whether the controller asks for a decision, and faults have really taken the log of every replica that it could trust.
    /// If nothing was ever committed, those logs may be empty by right, and it cannot tell the difference.
    fn none_is_whole(&self, wanted: &TopicPartition, (by, until): (Instant, Instant)) -> bool {
        let (mut in_sync, mut eligible) = (&[][..], &[][..]);
        let mut eligible_since_then: BTreeSet<&NodeId> = BTreeSet::new();
        let mut ends: BTreeMap<NodeId, (Instant, Offset)> = BTreeMap::new();
        // Those that came back last with less than they knew to be committed.
        let mut short = BTreeSet::new();
        let (mut is_led, mut asks) = (true, false);
        for happening in self.happenings_of_log(wanted).iter().take_while(|it| it.at <= until) {
            let What::Event(event) = &happening.what else { continue };
            match event {
                Event::LeaderElected { leader: None, .. } if is_led && happening.at <= by => {
                    (is_led, asks, eligible_since_then) = (false, false, eligible.iter().collect());
                }
                Event::LeaderElected { isr, .. } | Event::IsrChanged { isr, .. } if !isr.is_empty() => {
                    (in_sync, is_led) = (isr, true);
                }
                Event::EligibleLeadersChanged { elr, .. } => {
                    eligible = elr;
                    eligible_since_then.extend(elr);
                }
                Event::LeaderAwaited { of, .. } => asks = of.is_empty(),
                Event::Recovered { end, .. } => {
                    ends.extend(happening.node.map(|node| (node, (happening.at, *end))));
                    short.remove(&happening.node);
                }
                Event::LogShrank { .. } => short.extend([happening.node]),
                _ => {}
            }
        }
        let is_first_write = self.awaits_its_first_commit(wanted);
        let has_lost = |broker: &NodeId| {
            ends.get(broker).is_some_and(|(at, end)| {
                let dark = brokers_struck(self, Instant::START, *at, |what| *what == What::PowerLost);
                self.lost_files(wanted, *broker, *at).is_some()
                    || self.set_aside_for_rot(wanted, *broker, *at).is_some()
                    || self.counts_as_empty(wanted, *broker, *at).is_some()
                    || *end == Offset::ZERO
                        && (is_first_write
                            || dark.contains(broker)
                            || self.rotted(wanted, *broker, *at)
                            || self.rot_in_start_note(wanted, *broker, *at).is_some())
            })
        };
        let mut trusted = in_sync.iter().chain(eligible_since_then.iter().copied());
        // The controller does not elect a log that is known to be short while one without its start has newer records.
        let lacks_start = |(broker, (at, _)): &(&NodeId, &(Instant, Offset))| {
            self.counts_as_empty(wanted, **broker, *at).is_some()
        };
        let (without_start, with_start): (Vec<_>, Vec<_>) = ends.iter().partition(lacks_start);
        let gives_up_records = with_start.iter().any(|(broker, (_, end))| {
            trusted.clone().any(|it| it == *broker)
                && short.contains(&Some(**broker))
                && without_start.iter().any(|(_, (_, newer))| end < newer)
        });
        !is_led && asks && (gives_up_records || trusted.all(has_lost))
    }

    /// Whether a log was written to, and nothing is committed. Of the brokers' own logs only the second is known.
    fn awaits_its_first_commit(&self, log: &TopicPartition) -> bool {
        if let Some(state) = self.partition(log) {
            return !state.appends.is_empty() && state.readable.iter().all(|(_, end)| *end == Offset::ZERO);
        }
        let mut groups = self.view.groups.iter().filter(|(id, _)| self.log_of_group(id) == *log);
        let mut moves = self.happenings_of_log(log).iter();
        groups.all(|(_, group)| group.assignments.is_empty())
            && !moves.any(|it| matches!(it.what, What::Event(Event::HighWatermark { .. })))
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::event::ElectionReason;

    use super::*;
    use crate::checker::sample::Sample;
    use crate::checker::{Pending, Recovery};
    use crate::scenario::Guarantee;

    /// Broker 1 was in sync and broker 2 eligible. They lose their power and come back with logs that end there; the controller
    /// waits for these brokers.
    fn verdict(last_resort: LastResort, ends: [i64; 2], of: &[NodeId]) -> String {
        let mut sample = Sample::new();
        sample.plan.protocol.last_resort = last_resort;
        sample.plan.run.settle = sample.plan.recovery_time();
        sample.recovery = Recovery::Pending(vec![Pending::NoLeader(sample.partition.clone())]);
        let partition = || TopicPartition::new("orders", 0);
        sample.elect(1, 0, &[1]);
        sample.event(100, Event::EligibleLeadersChanged { partition: partition(), elr: vec![NodeId(2)] });
        let (epoch, reason) = (LeaderEpoch(1), ElectionReason::LeaderLost);
        sample.event(
            100,
            Event::LeaderElected { partition: partition(), leader: None, epoch, isr: Vec::new(), reason },
        );
        sample.event(100, Event::EligibleLeadersChanged { partition: partition(), elr: Vec::new() });
        (1..).zip(ends).for_each(|(broker, end)| sample.power_cycle(broker, end));
        sample.event(100, Event::LeaderAwaited { partition: partition(), of: of.to_vec() });
        sample.judged(Guarantee::Recovers)
    }

    #[test]
    fn a_log_that_is_set_aside_is_lost_only_if_its_topic_id_has_rotted() {
        let judged = |broker: i32, file: &str| {
            let mut sample = Sample::new();
            sample.plan.protocol.last_resort = LastResort::LongestLog;
            sample.plan.run.settle = sample.plan.recovery_time();
            sample.recovery = Recovery::Pending(vec![Pending::NoLeader(sample.partition.clone())]);
            let partition = || TopicPartition::new("orders", 0);
            sample.elect(1, 0, &[1]);
            let (epoch, reason) = (LeaderEpoch(1), ElectionReason::LeaderLost);
            sample.event(
                100,
                Event::LeaderElected { partition: partition(), leader: None, epoch, isr: Vec::new(), reason },
            );
            sample.rots(broker, file);
            sample.comes_back_without_its_log(1);
            sample.event(100, Event::LeaderAwaited { partition: partition(), of: Vec::new() });
            sample.judged(Guarantee::Recovers)
        };
        assert_eq!(judged(1, "orders-0/partition.metadata"), "protocol=longest-log-leads");
        assert_eq!(judged(2, "orders-0/partition.metadata"), "Broken", "on another disk");
        assert_eq!(judged(1, "orders-1/partition.metadata"), "Broken", "of another log");
        assert_eq!(judged(1, "orders-0/0.index"), "Broken", "another file");
    }

    #[test]
    fn a_log_without_its_start_holds_an_election_up_if_it_is_the_only_one_or_the_other_is_short() {
        // Broker 1 comes back without its start, and ends at 9. Broker 2 ends at `end`, and knew `committed`.
        let judged = |lies: bool, isr: &[i32], (end, committed): (i64, i64)| {
            let mut sample = Sample::new();
            sample.plan.protocol.last_resort = LastResort::LongestLog;
            sample.plan.run.settle = sample.plan.recovery_time();
            sample.recovery = Recovery::Pending(vec![Pending::NoLeader(sample.partition.clone())]);
            let partition = || TopicPartition::new("orders", 0);
            sample.elect(1, 0, isr);
            sample.disk_fault("fsync-lies", &[1], lies.into());
            let (epoch, reason) = (LeaderEpoch(1), ElectionReason::LeaderLost);
            sample.event(
                100,
                Event::LeaderElected { partition: partition(), leader: None, epoch, isr: Vec::new(), reason },
            );
            sample.comes_back_without_its_start(1, 9);
            sample.power_cycle(2, end);
            if end < committed {
                sample.event(
                    2,
                    Event::LogShrank { partition: partition(), from: Offset(committed), to: Offset(end) },
                );
            }
            sample.event(100, Event::LeaderAwaited { partition: partition(), of: Vec::new() });
            sample.judged(Guarantee::Recovers)
        };
        assert_eq!(judged(true, &[1], (5, 5)), "protocol=longest-log-leads");
        assert_eq!(judged(false, &[1], (5, 5)), "Broken", "nothing explains that the start is missing");
        assert_eq!(judged(true, &[1, 2], (5, 7)), "protocol=longest-log-leads");
        assert_eq!(judged(true, &[1, 2], (5, 5)), "Broken", "the other may have all that was committed");
        assert_eq!(judged(true, &[1, 2], (9, 12)), "Broken", "the other goes as far");
    }

    #[test]
    fn under_kafkas_rule_a_partition_may_wait_only_for_replicas_that_were_removed() {
        let judged = |replicas: &str, elr: &[i32]| {
            let mut sample = Sample::new();
            sample.plan.run.settle = sample.plan.recovery_time();
            sample.recovery = Recovery::Pending(vec![Pending::NoLeader(sample.partition.clone())]);
            let partition = || TopicPartition::new("orders", 0);
            sample.elect(1, 0, &[1]);
            sample.fault(
                &format!("action = \"reassign\", partition = \"orders/0\", replicas = {replicas}"),
                &[],
                None,
            );
            let (epoch, reason) = (LeaderEpoch(1), ElectionReason::LeaderLost);
            sample.event(
                100,
                Event::LeaderElected { partition: partition(), leader: None, epoch, isr: Vec::new(), reason },
            );
            let elr = elr.iter().copied().map(NodeId).collect();
            sample.event(100, Event::EligibleLeadersChanged { partition: partition(), elr });
            sample.judged(Guarantee::Recovers)
        };
        assert!(judged("[1]", &[2, 3]).starts_with("reassign"));
        assert_eq!(judged("[1, 2]", &[2, 3]), "Broken", "one of them could lead");
        assert_eq!(judged("[1]", &[]), "Broken", "the last leader could");
    }

    #[test]
    fn a_partition_may_await_an_operator_only_if_no_log_is_left_to_trust() {
        assert_eq!(verdict(LastResort::LongestLog, [0, 0], &[]), "protocol=longest-log-leads");
        assert_eq!(verdict(LastResort::LongestLog, [0, 5], &[]), "Broken", "the eligible one has records");
        assert_eq!(
            verdict(LastResort::LongestLog, [0, 0], &[NodeId(3)]),
            "Broken",
            "it waits for a broker that runs"
        );
        assert_eq!(verdict(LastResort::default(), [0, 0], &[]), "Broken", "Kafka elects the last leader");
    }
}
