//! What a leader may commit, and what a follower may keep or remove.

use tribunal_engine::event::{ElectionReason, Event};
use tribunal_engine::id::NodeId;
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;

use super::{Invariant, Moment};
use crate::evidence::journal::Action;
use crate::ledger::{Log, Replica};

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "commit-needs-isr",
        rule: "The high watermark passes a record only when every member of the controller's ISR, and every eligible leader replica, has it.",
        source: "KIP-497; `ValidHighWatermark` in AsyncIsr.tla",
        check: commit_needs_isr,
    },
    Invariant {
        name: "commit-needs-flush",
        rule: "With `flush.messages=1`, the high watermark passes a record only when it is durable on every member of the ISR.",
        source: "Kafka's documentation of `flush.messages`",
        check: commit_needs_flush,
    },
    Invariant {
        name: "acknowledgment-needs-min-isr",
        rule: "A write with `acks=all` is acknowledged only when `min.insync.replicas` replicas have it.",
        source: "Kafka's documentation of `min.insync.replicas`",
        check: acknowledgment_needs_min_isr,
    },
    Invariant {
        name: "consumers-read-committed-records",
        rule: "A broker sends consumers only records below the high watermark.",
        source: "`ConsistentRead` in the TLA+ specification of KIP-966; KIP-392",
        check: consumers_read_committed_records,
    },
    Invariant {
        name: "follower-joins-when-caught-up",
        rule: "A leader proposes a follower for the ISR only when it has reached the high watermark and the start of the leader's epoch.",
        source: "`FollowerIsCaughtUp` in the TLA+ specification of KIP-966",
        check: follower_joins_when_caught_up,
    },
    Invariant {
        name: "follower-checks-for-divergence",
        rule: "A follower's fetch names the epoch of its last record, so that the leader can compare their logs.",
        source: "KIP-595",
        check: follower_checks_for_divergence,
    },
    Invariant {
        name: "logs-match",
        rule: "A follower appends a batch only after the record that precedes it in the log of its writer.",
        source: "KIP-279; `LogMatching` in the TLA+ specification of KIP-966",
        check: logs_match,
    },
    Invariant {
        name: "leader-only-appends",
        rule: "A leader never truncates its log.",
        source: "Leader Append-Only in the Raft paper; `ValidFetcher` in the TLA+ specification of KIP-966",
        check: leader_only_appends,
    },
    Invariant {
        name: "candidates-keep-committed-records",
        rule: "A member of the ISR or an eligible leader replica loses no committed record in a truncation or a restart, unless its disk has.",
        source: "`LeaderCandidateCompleteness` in the TLA+ specification of KIP-966",
        check: candidates_keep_committed_records,
    },
];

/// Whether the controller has given up committed records on purpose, and the new leader has yet to show which.
pub(super) fn awaits_unclean_leader(log: &Log) -> bool {
    log.pending_elections()
        .any(|reason| matches!(reason, ElectionReason::Unclean | ElectionReason::LastKnownLeader))
}

/// Whether a fault has taken records from a replica since it was last in sync.
pub(super) fn is_damaged(log: &Log, node: NodeId) -> bool {
    log.replica_of(node).is_some_and(Replica::is_damaged)
}

/// The replicas that a clean election may choose. Kafka leaves a broker among the eligible ones when a reassignment takes its replica.
fn candidates(log: &Log) -> impl Iterator<Item = NodeId> {
    let eligible = log.eligible().iter().filter(|node| log.replica_of(**node).is_some());
    log.isr()
        .iter()
        .chain(eligible)
        .copied()
        .filter(|node| !is_damaged(log, *node) && !awaits_unclean_leader(log))
}

fn commit_needs_isr(moment: &Moment<'_>) -> Option<String> {
    let Event::HighWatermark { high_watermark: end, .. } = moment.event()? else { return None };
    let (name, log) = moment.led().filter(|(_, log)| log.committed() < *end)?;
    let behind = candidates(log).find(|node| log.shared_end(*node) < *end)?;
    Some(format!(
        "advanced the high watermark of {name} to {end}, although broker {behind} could be elected and had only the records before {}",
        log.shared_end(behind)
    ))
}

fn commit_needs_flush(moment: &Moment<'_>) -> Option<String> {
    let Action::Commits { end, durable } = &moment.step.action else { return None };
    let (name, log) = moment.led().filter(|(_, log)| log.committed() < *end)?;
    if moment.memory.plan.config_of(&name.topic).log.flush_messages != 1 {
        return None;
    }
    let flushed =
        |node| durable.iter().find(|(whose, _)| *whose == node).map_or(Offset::ZERO, |(_, end)| *end);
    let behind = candidates(log).find(|node| log.isr().contains(node) && flushed(*node) < *end)?;
    Some(format!(
        "advanced the high watermark of {name} to {end}, although broker {behind} had flushed only the records before {}",
        flushed(behind)
    ))
}

fn acknowledgment_needs_min_isr(moment: &Moment<'_>) -> Option<String> {
    let Event::Acknowledged { last, acks: Acks::All, .. } = moment.event()? else { return None };
    let (name, log) = moment.led()?;
    let needed = log.minimum().min(moment.memory.plan.fewest_replicas(name)?);
    let have = log
        .replicas()
        .filter(|(node, replica)| replica.is_damaged() || *last < log.shared_end(*node))
        .count();
    (have < needed).then(|| {
        format!("acknowledged offset {last} of {name}, although it was on {have} of the {needed} required replicas")
    })
}

fn consumers_read_committed_records(moment: &Moment<'_>) -> Option<String> {
    let Action::Serves { end } = moment.step.action else { return None };
    let (name, readable) = moment.readable()?;
    (readable < end).then(|| {
        format!("sent a consumer the records of {name} before {end}, although only those before {readable} were committed")
    })
}

fn follower_joins_when_caught_up(moment: &Moment<'_>) -> Option<String> {
    let Event::IsrProposed { isr, .. } = moment.event()? else { return None };
    let (name, log) = moment.led().filter(|(_, log)| log.pending_elections().next().is_none())?;
    let needed = moment.replica()?.high_watermark.max(log.start_of(log.epoch())?.0);
    // The leader may not know yet that the controller has removed a member.
    let known = moment.memory.brokers.isr_known_to_leader(name)?;
    let mut new = isr.iter().filter(|node| !known.contains(node) && !is_damaged(log, **node));
    let behind = new.find(|node| log.replica_of(**node).is_some() && log.shared_end(**node) < needed)?;
    Some(format!(
        "proposed broker {behind} for the ISR of {name}, although it had only the records before {} instead of {needed}",
        log.shared_end(*behind)
    ))
}

fn follower_checks_for_divergence(moment: &Moment<'_>) -> Option<String> {
    let Action::Fetches { last_epoch } = moment.step.action else { return None };
    let ((name, _), replica) = (moment.log?, moment.replica().filter(|it| it.start < it.end)?);
    let own = replica.records.epoch_at(replica.end.plus(-1))?;
    (last_epoch < own).then(|| {
        format!(
            "fetched {name} with the last epoch {last_epoch}, although its last record was of epoch {own}"
        )
    })
}

fn logs_match(moment: &Moment<'_>) -> Option<String> {
    let Event::Appended { batch, as_leader: false, .. } = moment.event()? else { return None };
    let ((name, log), replica) = (moment.log?, moment.replica()?);
    // Leaders forget the epochs of deleted records, and compaction leaves gaps.
    if batch.base != replica.end || batch.base <= replica.start.max(log.deleted()) {
        return None;
    }
    let (start, parent) = log.start_of(batch.epoch)?;
    let before = batch.base.plus(-1);
    let (own, wanted) =
        (replica.records.epoch_at(before)?, if start < batch.base { batch.epoch } else { parent? });
    (own != wanted).then(|| {
        format!("appended to {name} at {} after a record of epoch {own}, where the leader has one of epoch {wanted}", batch.base)
    })
}

fn leader_only_appends(moment: &Moment<'_>) -> Option<String> {
    let Event::Truncated { partition, from, to, .. } = moment.event()? else { return None };
    moment.replica()?.leads?;
    // A truncation that it began as a follower ends lower if the offset is inside a batch or a gap.
    (!moment.memory.brokers.is_truncating(partition, moment.step.node))
        .then(|| format!("truncated {partition} from {from} to {to} while it was the leader"))
}

fn candidates_keep_committed_records(moment: &Moment<'_>) -> Option<String> {
    let (what, end) = match moment.event()? {
        Event::Truncated { to, .. } => ("truncated", to),
        Event::Recovered { end, .. } => ("recovered", end),
        _ => return None,
    };
    let ((name, log), node) = (moment.log?, moment.step.node);
    let had = log.committed().min(log.shared_end(node));
    (*end < had && candidates(log).any(|candidate| candidate == node)).then(|| {
        format!(
            "{what} {name} to {end}, although it could be elected and the records before {had} were committed"
        )
    })
}
