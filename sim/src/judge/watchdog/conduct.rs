//! The watchdogs for what should not happen.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::config::GroupProtocol;
use tribunal_engine::event::{ElectionReason, Event, QuorumRole};
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::record::{batches, sequence_after};
use tribunal_engine::time::Instant;
use tribunal_results::format;
use tribunal_scenario::action::Action;

use super::Watched;
use super::quiet::{recovery, recovery_of_clients};
use crate::evidence::view::{ClusterEvent, ClusterEventKind};
use crate::judge::state::State;

/// A follower usually finds the end of what it shares with its leader in one truncation, or in two after quick elections.
const TRUNCATIONS_MAX: u32 = 2;

impl Watched<'_> {
    pub(super) fn cluster_events(&self) -> &[ClusterEvent] {
        let all = &self.run.view.cluster_events;
        &all[..all.partition_point(|it| self.until.is_none_or(|until| it.at < until))]
    }

    /// Whether a moment of the load is so long after the last fault.
    pub(super) fn has_settled(&self, at: Instant, patience: Duration) -> bool {
        at < self.run.load().1 && self.quiet.iter().any(|quiet| quiet.has_settled(at, patience))
    }
}

fn moment(at: Instant) -> String {
    format::moment(at.as_nanos())
}

pub(super) fn needless_election(site: &Watched<'_>) -> Option<String> {
    let (patience, mut state) = (recovery(site.plan), State::default());
    site.cluster_events().iter().find_map(|cluster_event| {
        let what = match &cluster_event.what {
            ClusterEventKind::Event(_) if !site.has_settled(cluster_event.at, patience) => None,
            ClusterEventKind::Event(Event::BrokerFenced { broker }) => {
                Some(format!("Broker {broker} was fenced"))
            }
            ClusterEventKind::Event(Event::QuorumRoleChanged { role: QuorumRole::Leader, .. }) => {
                Some("The controllers elected a new leader".to_owned())
            }
            ClusterEventKind::Event(Event::LeaderElected { partition, reason, .. })
                if !matches!(reason, ElectionReason::Created | ElectionReason::Preferred) =>
            {
                Some(format!("The leader of {partition} changed"))
            }
            ClusterEventKind::Event(Event::IsrChanged { partition, isr, .. })
                if state.partitions.get(partition).is_some_and(|before| isr.len() < before.isr.len()) =>
            {
                Some(format!("The ISR of {partition} shrank"))
            }
            _ => None,
        };
        state.take(cluster_event);
        Some(format!("{} at {}, although no fault was the cause.", what?, moment(cluster_event.at)))
    })
}

pub(super) fn needless_rebalance(site: &Watched<'_>) -> Option<String> {
    let (plan, broker) = (site.plan, &site.plan.cluster.config.group);
    let mut injections = plan.faults.iter().flat_map(|fault| &fault.injections);
    let grows = injections.any(|injection| matches!(injection.action, Action::AddPartitions { .. }));
    plan.clients().filter(|client| client.has_members()).find_map(|client| {
        let (name, (config, _)) = (client.name(), client.consumer()?);
        let member = config.membership.as_ref()?;
        // A member that takes too long for a poll leaves its group.
        let group =
            plan.consumers.iter().find(|table| table.name == name).and_then(|table| table.group.as_ref());
        let records = u32::try_from(config.max_poll_records).unwrap_or(u32::MAX);
        if group.is_some_and(|group| group.work.max().saturating_mul(records) >= member.max_poll_interval) {
            return None;
        }
        let session = match member.group_protocol {
            GroupProtocol::Classic => member.session_timeout,
            GroupProtocol::Consumer => broker.consumer_session_timeout,
        };
        let refresh = if grows { config.metadata_max_age } else { Duration::ZERO };
        let patience = recovery_of_clients(plan)
            + session
            + member.max_poll_interval
            + broker.initial_rebalance_delay
            + refresh;
        // A group may still be forming when the load begins.
        let formed = site.run.load().0.after(patience);
        let mut rebalances = site.run.view.group_of(name)?.rebalances.iter();
        let needless = rebalances.find(|it| it.began > formed && site.has_settled(it.began, patience))?;
        Some(format!(
            "Group {name} began to rebalance at {} ({}), after more than {} without a fault.",
            moment(needless.began),
            needless.why,
            format::time(patience)
        ))
    })
}

pub(super) fn repeated_truncation(site: &Watched<'_>) -> Option<String> {
    let mut counts: BTreeMap<(NodeId, &TopicPartition), u32> = BTreeMap::new();
    site.cluster_events().iter().find_map(|cluster_event| {
        let (ClusterEventKind::Event(event), Some(node)) = (&cluster_event.what, cluster_event.node) else {
            return None;
        };
        match event {
            Event::BecameFollower { partition, .. } => _ = counts.remove(&(node, partition)),
            // No event says when a broker follows a new leader of the metadata log.
            Event::Truncated { partition, .. } if *partition != TopicPartition::cluster_metadata() => {
                let count = counts.entry((node, partition)).or_default();
                *count += 1;
                return (*count > TRUNCATIONS_MAX).then(|| {
                    format!(
                        "Broker {node} had truncated {partition} {count} times in one leader epoch by {}.",
                        moment(cluster_event.at)
                    )
                });
            }
            _ => {}
        }
        None
    })
}

pub(super) fn fenced_leader(site: &Watched<'_>) -> Option<String> {
    let mut state = State::default();
    // One decision of the controller unfences a broker and elects it, in any order of events.
    site.cluster_events().chunk_by(|one, next| one.at == next.at).find_map(|instant| {
        let mut before = state.fenced.clone();
        for cluster_event in instant {
            if let ClusterEventKind::Event(Event::BrokerUnfenced { broker }) = &cluster_event.what {
                before.remove(broker);
            }
        }
        instant.iter().for_each(|cluster_event| state.take(cluster_event));
        instant.iter().find_map(|cluster_event| match &cluster_event.what {
            ClusterEventKind::Event(Event::LeaderElected { partition, leader: Some(leader), .. })
                if before.contains(leader) =>
            {
                Some(format!(
                    "Broker {leader} was elected leader of {partition} at {} while it was fenced.",
                    moment(cluster_event.at)
                ))
            }
            _ => None,
        })
    })
}

pub(super) fn sequence_gap(site: &Watched<'_>) -> Option<String> {
    // A broker that has forgotten a producer accepts any sequence number.
    let remembers = site.run.keeps_producers(site.plan);
    let is_whole = |partition: &TopicPartition| {
        site.run
            .view
            .partitions
            .get(partition)
            .is_some_and(|view| !view.is_compacted() && view.deletions.is_empty())
    };
    let mut logs = site
        .run
        .replica_logs
        .iter()
        .filter(|((partition, _), _)| remembers && site.until.is_none() && is_whole(partition));
    logs.find_map(|((partition, _), log)| {
        let mut next = BTreeMap::new();
        let mut numbered = batches(log.clone()).map_while(Result::ok).filter(|it| !it.is_control() && it.base_sequence() >= 0);
        numbered.find_map(|batch| {
            let found = batch.base_sequence();
            let expected = next.insert((batch.producer_id(), batch.producer_epoch()), sequence_after(batch.last_sequence(), 1))?;
            (found != expected).then(|| {
                format!("At offset {} of {partition}, a producer continues with sequence number {found} instead of {expected}.", batch.base_offset())
            })
        })
    })
}
