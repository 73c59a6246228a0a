//! Throttles of replication that decide how long nobody could write to a partition.

use std::time::Duration;

use tribunal_engine::config::throttle::{FOLLOWER_THROTTLED, LEADER_THROTTLED, is_listed};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_results::{Cause, Explanation};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::TopicPlan;

use super::down::too_few;
use super::in_sync::Step;
use super::recovery::leaders_at;
use super::{Span, UNDER_WAY};
use crate::run::RunOutcome;

/// An outage begins with an election if they are no further apart.
const AT_ONCE: Duration = Duration::from_millis(1_500);

/// An outage of writes with acks=all.
pub(super) struct Wait<'a> {
    pub(super) plan: &'a Plan,
    pub(super) run: &'a RunOutcome,
    pub(super) topic: &'a TopicPlan,
    pub(super) partition: &'a TopicPartition,
    pub(super) steps: &'a [Step<'a>],
    pub(super) outage: Span,
}

impl Wait<'_> {
    /// The throttled rates behind it, if there are any.
    pub(super) fn throttle(&self) -> Option<Explanation> {
        self.topic.is_throttled().then(|| self.of_copying().or_else(|| self.of_new_epoch()))?
    }

    /// The throttled rates at which a replica that was running again needed at least half of an outage for what it had missed. Writes wait
    /// for it if too few others are in sync, and also while it was in sync less than `replica.lag.time.max.ms` ago.
    fn of_copying(&self) -> Option<Explanation> {
        let Wait { plan, run, topic, partition, steps, outage } = *self;
        let before = &steps[..steps.partition_point(|step| step.at <= outage.start.after(UNDER_WAY))];
        let replicas = run.view.partitions.get(partition)?.replicas.keys();
        let running =
            replicas.filter(|replica| too_few(&run.view, &[**replica], 1, outage) < outage.length() / 2);
        let out_since =
            |replica: &NodeId| before.iter().rev().take_while(|step| !step.isr.contains(replica)).last();
        let left = running.filter_map(out_since).map(|step| step.at).min()?;
        let bytes = self.written(|to, at| to == partition && (left..outage.start).contains(&at));
        let rates = &plan.cluster.config.throttle;
        let sides = [
            (LEADER_THROTTLED, "leader", rates.leader_rate),
            (FOLLOWER_THROTTLED, "follower", rates.follower_rate),
        ];
        let is_slow = |rate: u64| Duration::from_secs(bytes / rate.max(1)) >= outage.length() / 2;
        let slow = sides
            .into_iter()
            .filter(|(list, _, rate)| topic.properties.contains_key(*list) && is_slow(*rate));
        let causes: Vec<Cause> = slow
            .map(|(_, side, rate)| Cause::setting(format!("{side}.replication.throttled.rate"), rate))
            .collect();
        let text = causes.iter().map(Cause::to_string).collect::<Vec<_>>().join(" with ");
        (!causes.is_empty()).then_some(Explanation { text, causes })
    }

    /// The followers' throttled rate, if an outage began with an election while one of them copied more than that allows. What a follower in
    /// sync copies counts against the rate, and in a new epoch it counts as behind until its first fetch: so it waits for the rate to fall.
    fn of_new_epoch(&self) -> Option<Explanation> {
        let Wait { plan, run, topic, partition, steps, outage } = *self;
        let is_at_start =
            |step: &&Step<'_>| step.at.since(outage.start).max(outage.start.since(step.at)) <= AT_ONCE;
        let election = steps.iter().filter(is_at_start).rfind(|step| step.is_election)?;
        let throttle = &plan.cluster.config.throttle;
        let window = throttle.window_size.saturating_mul(u32::try_from(throttle.window_num).ok()?);
        let leaders = leaders_at(&run.view, election.at);
        let copies = |follower: NodeId, log: &TopicPartition| {
            log.topic == topic.name
                && leaders.get(log) != Some(&Some(follower))
                && run.view.partitions.get(log).is_some_and(|state| state.replicas.contains_key(&follower))
                && is_listed(&topic.properties, FOLLOWER_THROTTLED, log.partition.0, follower.0)
        };
        let is_over_its_rate = |follower: NodeId| {
            let bytes = self.written(|to, at| {
                at <= outage.start && outage.start.since(at) < window && copies(follower, to)
            });
            bytes / window.as_secs().max(1) > throttle.follower_rate
        };
        let waited =
            election.isr.iter().any(|replica| copies(*replica, partition) && is_over_its_rate(*replica));
        (waited && outage.length() <= window + AT_ONCE * 2)
            .then(|| Cause::setting("follower.replication.throttled.rate", throttle.follower_rate).into())
    }

    /// The bytes of the acknowledged records that `counts` chooses by their partition and the moment they were sent.
    fn written(&self, counts: impl Fn(&TopicPartition, Instant) -> bool) -> u64 {
        let sends = self.run.history.load_sends().map(|(_, send)| send);
        let chosen = sends.filter(|send| send.acknowledged().is_some_and(|(to, _)| counts(to, send.invoked)));
        chosen.map(|send| self.run.history.bytes_of(self.plan, send)).sum()
    }
}
