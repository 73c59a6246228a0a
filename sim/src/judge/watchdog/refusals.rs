//! The watchdog for errors that nothing explains.

use std::collections::BTreeMap;

use tribunal_engine::error::ErrorCode;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::ApiKey;
use tribunal_engine::time::Instant;
use tribunal_results::format;

use super::Watched;
use super::quiet::recovery_of_clients;
use crate::evidence::journal::Refusal;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, PartitionView};
use crate::ledger::Harm;

/// What a broker has heard from the controller about a partition that it leads.
struct Term {
    began: Instant,
    /// The size of the ISR, and when the broker heard of it.
    isr: (usize, Instant),
}

#[derive(Default)]
struct Terms<'r>(BTreeMap<(NodeId, &'r TopicPartition), Term>);

impl<'r> Terms<'r> {
    fn take(&mut self, ClusterEvent { at, node, what }: &'r ClusterEvent) {
        let Some(node) = *node else { return };
        match what {
            ClusterEventKind::Event(Event::BecameLeader { partition, isr, .. }) => {
                self.0.insert((node, partition), Term { began: *at, isr: (isr.len(), *at) });
            }
            ClusterEventKind::Event(Event::IsrCommitted { partition, isr, .. }) => {
                self.0.entry((node, partition)).and_modify(|term| term.isr = (isr.len(), *at));
            }
            ClusterEventKind::Event(
                Event::BecameFollower { partition, .. }
                | Event::ReplicaRemoved { partition, .. }
                | Event::ReplicaSetAside { partition, .. },
            ) => _ = self.0.remove(&(node, partition)),
            ClusterEventKind::Event(Event::StorageFailed { .. } | Event::ShutdownGranted { .. })
            | ClusterEventKind::Started => self.0.retain(|(broker, _), _| *broker != node),
            _ => {}
        }
    }
}

impl Watched<'_> {
    /// Why a leader had no reason for an error about its partition.
    fn against_leader(
        &self,
        refusal: &Refusal,
        name: &TopicPartition,
        view: &PartitionView,
        term: &Term,
    ) -> Option<String> {
        // A new leader may still be truncating its log.
        let has_written = || {
            let since = &view.appends[view.appends.partition_point(|it| it.at <= term.began)..];
            since.iter().take_while(|it| it.at < refusal.asked).any(|it| it.broker == refusal.node)
        };
        let has_lost =
            || self.run.ledger.of_log(name).any(|it| matches!(it.harm, Harm::Lost(_) | Harm::Forked(_)));
        let (size, since) = term.isr;
        match (refusal.api, refusal.error) {
            // For a transaction, these two also stand for errors of its coordinator.
            (ApiKey::Produce, _) if refusal.is_transactional => None,
            (ApiKey::Produce, ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend) => {
                (since < refusal.asked && view.highest_min_insync_replicas <= size)
                    .then(|| format!("its ISR had {}", format::plural(size as u64, "member")))
            }
            (ApiKey::Produce, ErrorCode::NotLeaderOrFollower) => {
                has_written().then(|| "it was the leader".to_owned())
            }
            (ApiKey::Fetch, ErrorCode::OffsetOutOfRange) => {
                (term.began < refusal.asked && view.deletions.is_empty() && !has_lost())
                    .then(|| "no record of it had been deleted or lost".to_owned())
            }
            _ => None,
        }
    }

    /// Why no broker had a reason for an error.
    fn against_anybody(&self, refusal: &Refusal) -> Option<String> {
        let patience = recovery_of_clients(self.plan);
        match refusal.error {
            ErrorCode::UnknownServerError | ErrorCode::CorruptMessage => {
                Some("no disk had been damaged".to_owned())
            }
            // Coordinators are created and loaded when the load begins.
            ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::KafkaStorageError => {
                let has_begun = self.run.load().0.after(patience) < refusal.asked;
                // A preferred leader takes over without a fault.
                let mut moves = self.run.view.internal_moves.iter().filter(|it| it.at <= refusal.at);
                let has_moved = moves.any(|it| {
                    matches!(it.what, ClusterEventKind::Event(Event::LeaderElected { .. }))
                        && refusal.asked.since(it.at) < patience
                });
                (has_begun
                    && !has_moved
                    && self.has_settled(refusal.asked, patience)
                    && self.has_settled(refusal.at, patience))
                .then(|| format!("no fault had been active for {}", format::time(patience)))
            }
            _ => None,
        }
    }
}

pub(super) fn needless_refusal(site: &Watched<'_>) -> Option<String> {
    let (mut terms, mut events) = (Terms::default(), site.cluster_events().iter().peekable());
    let mut refusals =
        site.run.view.journal.refusals.iter().take_while(|it| site.until.is_none_or(|until| it.at < until));
    refusals.find_map(|refusal| {
        while let Some(event) = events.next_if(|event| event.at <= refusal.at) {
            terms.take(event);
        }
        let of_leader = refusal.partition.as_ref().and_then(|name| {
            let (view, term) = (site.run.view.partitions.get(name)?, terms.0.get(&(refusal.node, name))?);
            site.against_leader(refusal, name, view, term)
        });
        let although = of_leader.or_else(|| site.against_anybody(refusal))?;
        let Refusal { node, api, error, partition, at, .. } = refusal;
        let about = partition.as_ref().map(|name| format!(" for {name}")).unwrap_or_default();
        let at = format::moment(at.as_nanos());
        Some(format!(
            "Broker {node} returned {} to {api:?}{about} at {at}, although {although}.",
            error.name()
        ))
    })
}
