//! A static member that is late stays a member, and its partitions go to others all the same (KIP-345).
//!
//! A dynamic member is counted out first, and so is no owner any more. A classic coordinator keeps a static one that
//! misses a rebalance until its session ends, and makes the next generation without having heard from it. With KIP-848
//! one that does not poll leaves for a while (epoch -2), which sets free what it was to give up.

use tribunal_engine::config::GroupProtocol;
use tribunal_engine::event::Event;
use tribunal_engine::id::NodeId;
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::Cause;
use tribunal_scenario::plan::Commit;

use crate::checker::group::Group;
use crate::checker::group::ownership::{Interval, intervals};
use crate::checker::{AllowedBy, FinishedRun, Violation};
use crate::evidence::fault::FaultTarget;
use crate::evidence::history::Delivery;
use crate::evidence::view::ClusterEventKind;

impl FinishedRun<'_> {
    /// What allows that a partition has several owners: all but the newest are static members that were late.
    pub(in crate::checker) fn owner_was_absent(
        &self,
        group: &str,
        violation: &Violation,
    ) -> Option<AllowedBy> {
        let group = self.group(group)?;
        let config = group.table.config.membership.as_ref()?;
        let instance = config.group_instance_id.as_ref()?;

        let at = violation.at?;
        let mut owners = intervals(group, violation.partition.as_ref()?, self.end);
        owners.retain(|owner| owner.from == at || (owner.from..owner.until).contains(&at));
        // By epoch: who stood still may hear of its old assignment after the other has heard of the new one.
        owners.sort_by_key(|owner| owner.epoch);
        let (new, older) = owners.split_last()?;

        let interval = config.max_poll_interval;
        let was_late = |old: &Interval<'_>| match config.group_protocol {
            GroupProtocol::Consumer => longest_batch(group, old, (old.from, new.from)) >= interval,
            GroupProtocol::Classic => timed_out(group, new, interval).is_some_and(|rebalance| {
                // It hears of a rebalance with its next heartbeat, whose answer takes a while, too.
                let unaware = config.heartbeat_interval.saturating_mul(2);
                longest_batch(group, old, rebalance) + unaware >= interval
                    || self.was_hindered(group, old, rebalance)
            }),
        };
        // Who reads what it was never assigned has no epoch.
        let all_late = older.iter().all(|old| (0..new.epoch).contains(&old.epoch) && was_late(old));
        (all_late && !older.is_empty()).then(|| {
            AllowedBy::all(
                vec![
                    Cause::setting("group.instance.id", instance),
                    Cause::setting("max.poll.interval.ms", interval.as_millis()),
                ],
                "A static member that does not poll or rejoin within max.poll.interval.ms remains a member until its session expires, but the rebalance completes without it. It keeps processing a partition that has been assigned to another member.",
            )
        })
    }

    /// Whether a fault may have kept the member from its coordinator then: it struck one of the two, or a broker that
    /// either had to wait for. A request that it struck hangs until it is given up.
    fn was_hindered(
        &self,
        group: &Group<'_>,
        owner: &Interval<'_>,
        (from, until): (Instant, Instant),
    ) -> bool {
        let lately = |at: Instant| from.since(at) < group.table.config.request_timeout;
        let log = self.log_of_group(group.id);
        let mut loads = self.view.cluster_events.iter().rev().filter(|one| one.at < until).filter(
            |one| matches!(&one.what, ClusterEventKind::Event(Event::GroupsLoaded { partition, .. }) if *partition == log),
        );
        let last = loads.next();
        let moved = loads.next().and(last).map(|load| load.at);

        let mut needed: Vec<NodeId> = last.and_then(|load| load.node).into_iter().collect();
        // The heartbeat that tells it of the rebalance waits until the copies of the log have what any group wrote
        // before, and so does the commit before it joins.
        needed.extend(self.view.internal_moves.iter().flat_map(|one| match &one.what {
            ClusterEventKind::Event(
                Event::LeaderElected { partition, isr, .. } | Event::IsrChanged { partition, isr, .. },
            ) if *partition == log => &isr[..],
            _ => &[],
        }));

        self.faults.iter().any(|fault| {
            let Some(began) = fault.began.filter(|began| *began < until) else { return false };
            // Who has lost its coordinator may ask any broker for the next one.
            let had_to_ask = moved.is_some_and(|moved| began <= moved || lately(moved));
            let concerns_it = |target: &FaultTarget| match target.client() {
                Some(name) => name == owner.life.name,
                None => had_to_ask || needed.iter().any(|broker| *target == FaultTarget::Broker(*broker)),
            };
            fault.ended.is_none_or(lately) && fault.targets.iter().any(concerns_it)
        })
    }
}

/// When the rebalance that made this member an owner began and ended, if it waited for somebody as long as it may.
fn timed_out(group: &Group<'_>, owner: &Interval<'_>, timeout: Duration) -> Option<(Instant, Instant)> {
    let mut rebalances = group.view?.rebalances.iter();
    let last = rebalances.rfind(|one| one.began <= owner.from && one.epoch < owner.epoch)?;
    let ended = last.ended.filter(|ended| ended.since(last.began) >= timeout)?;
    Some((last.began, ended))
}

/// The longest that the records of one poll had kept an owner from the next by `until`, of those not done before `from`.
fn longest_batch(group: &Group<'_>, owner: &Interval<'_>, (from, until): (Instant, Instant)) -> Duration {
    let (life, commit) = (owner.life, group.table.group.as_ref().map(|group| group.commit));
    let done = |delivery: &Delivery| match commit {
        // Another task does the work.
        Some(Commit::AutoAsync) => Some(delivery.at),
        Some(Commit::AfterProcessing | Commit::InTransaction) => {
            let processed = delivery.processed?;
            life.commits.get(life.commits.partition_point(|one| one.sent < processed))?.answered
        }
        Some(Commit::BeforeProcessing | Commit::Auto | Commit::Never) | None => delivery.processed,
    };
    let given = life.deliveries.iter().filter(|delivery| (owner.from..until).contains(&delivery.at));
    let times = given.filter_map(|delivery| {
        let done = done(delivery).unwrap_or(until).min(until);
        (from <= done).then(|| done.since(delivery.at))
    });
    times.max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use tribunal_scenario::Guarantee;
    use tribunal_scenario::plan::Commit;

    use crate::checker::group::sample::GroupSample;
    use crate::evidence::fault::FaultTarget;

    const ALLOWED: &str = "group.instance.id=till, max.poll.interval.ms=3000";
    const CLASSIC: &str = "\"heartbeat.interval.ms\" = 300";
    const KIP_848: &str = "\"group.protocol\" = \"consumer\"";

    /// `a` owns `orders/0` until 6 s, and works on one record from 900 ms until `done`. After a rebalance from `began`
    /// to 4 s, `b` owns it in `epoch`.
    fn handover(protocol: &str, is_static: bool, done: u64, began: u64, epoch: i32) -> GroupSample {
        let instance = if is_static { ", \"group.instance.id\" = \"till\"" } else { "" };
        let config = format!("{protocol}{instance}");
        let mut sample = GroupSample::with(&[("\"session.timeout.ms\" = 10000", config.as_str())]);
        let (old, new) = (sample.life("billing-0", "a"), sample.life("billing-1", "b"));
        sample.owns(old, 0, 1, (10, Some(6_000)));
        sample.works(old, 0, (900, done));
        sample.commits(old, 0, 1, (done, Some(done)));
        sample.rebalances(began, Some(4_000));
        sample.owns(new, 0, epoch, (4_001, None));
        sample
    }

    fn verdict(sample: &GroupSample) -> String {
        sample.sample.judged(Guarantee::SingleOwnerPerGeneration)
    }

    #[test]
    fn a_busy_static_member_may_miss_a_classic_rebalance() {
        assert_eq!(verdict(&handover(CLASSIC, true, 6_000, 1_000, 2)), ALLOWED);
        assert_eq!(verdict(&handover(CLASSIC, false, 6_000, 1_000, 2)), "Broken", "it is to be counted out");
        assert_eq!(verdict(&handover(CLASSIC, true, 2_000, 1_000, 2)), "Broken", "it had time to join");
        assert_eq!(verdict(&handover(CLASSIC, true, 6_000, 2_000, 2)), "Broken", "it was not waited for");
        assert_eq!(verdict(&handover(CLASSIC, true, 6_000, 1_000, 1)), "Broken", "one generation has both");
    }

    #[test]
    fn a_fault_may_keep_a_static_member_from_a_classic_rebalance() {
        let struck = |client: &str| {
            let mut sample = handover(CLASSIC, true, 901, 1_000, 2);
            sample.sample.fault("action = \"pause\", target = \"broker 1\", for = \"1s\"", &[], None);
            sample.sample.faults[0].targets.push(FaultTarget::Client(client.to_owned()));
            verdict(&sample)
        };
        assert_eq!(struck("billing-0"), ALLOWED);
        assert_eq!(struck("billing-1"), "Broken", "it struck another member");
    }

    #[test]
    fn only_a_broker_that_was_needed_may_keep_a_static_member_from_a_rebalance() {
        // Broker 1 coordinates, 2 and 3 have copies of its log.
        let struck = |broker: i32, commit: Commit, meanwhile: fn(&mut GroupSample)| {
            let mut sample = handover(CLASSIC, true, 901, 1_000, 2);
            sample.sample.plan.consumers[0].group.as_mut().expect("a group").commit = commit;
            sample.becomes_coordinator(0, 1);
            meanwhile(&mut sample);
            sample.sample.fault("action = \"pause\", target = \"broker 1\", for = \"1s\"", &[broker], None);
            verdict(&sample)
        };
        let by_hand = Commit::AfterProcessing;
        assert_eq!(struck(1, by_hand, |_| {}), ALLOWED);
        assert_eq!(struck(2, Commit::Never, |_| {}), ALLOWED, "its heartbeats wait for the copy");
        assert_eq!(struck(4, Commit::Auto, |_| {}), "Broken", "it has no copy");
        assert_eq!(struck(4, by_hand, |sample| sample.becomes_coordinator(500, 2)), ALLOWED);
        assert_eq!(
            struck(4, by_hand, |sample| sample.becomes_coordinator(5_000, 2)),
            "Broken",
            "it moved later"
        );
    }

    #[test]
    fn a_static_member_of_kip_848_that_does_not_poll_sets_its_partition_free() {
        assert_eq!(verdict(&handover(KIP_848, true, 6_000, 3_500, 2)), ALLOWED);
        assert_eq!(verdict(&handover(KIP_848, true, 3_800, 1_000, 2)), "Broken", "it polled in time");
        assert_eq!(verdict(&handover(KIP_848, false, 6_000, 3_500, 2)), "Broken", "it is to leave for good");
    }
}
