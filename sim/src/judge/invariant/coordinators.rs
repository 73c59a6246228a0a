//! What coordinators may confirm, and how a transaction's records and markers follow from its coordinator's log.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::id::{ProducerId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::transaction::{EPOCH_EACH, Transaction};

use super::{Invariant, Moment};
use crate::evidence::journal::{Action, Batch, Step};
use crate::ledger::Place;

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "coordinator-confirms-committed-state",
        rule: "A coordinator confirms an offset commit or a step of a transaction only when its record is committed.",
        source: "KIP-98, KIP-848",
        check: coordinator_confirms_committed_state,
    },
    Invariant {
        name: "member-is-stored",
        rule: "A member of a classic group gets its assignment only when a committed record has its member id.",
        source: "KIP-345",
        check: member_is_stored,
    },
    Invariant {
        name: "producer-id-is-unique",
        rule: "No two producers get the same id.",
        source: "KIP-730",
        check: producer_id_is_unique,
    },
    Invariant {
        name: "transaction-has-its-partition",
        rule: "A transaction's first record in a partition is appended only when the coordinator has added that partition.",
        source: "KIP-890",
        check: transaction_has_its_partition,
    },
    Invariant {
        name: "marker-follows-decision",
        rule: "A marker ends a transaction only when its coordinator's decision is committed, and with `transaction.version=2` only as decided.",
        source: "KIP-98, KIP-890",
        check: marker_follows_decision,
    },
];

#[derive(Default)]
pub(super) struct Coordinators<'r> {
    /// The last state of each producer in the logs of the latest coordinators, and where it is.
    written: BTreeMap<ProducerId, (&'r Transaction, &'r TopicPartition, Place)>,
    given: BTreeSet<ProducerId>,
    /// The lowest offset at which each member of a group was stored.
    members: BTreeMap<&'r str, (&'r TopicPartition, Offset)>,
}

impl<'r> Coordinators<'r> {
    /// The latest leader of a log has this batch at its end.
    pub(super) fn append(&mut self, log: &'r TopicPartition, place: Place, batch: &'r Batch) {
        if let Some(state) = batch.transaction.as_deref() {
            self.written.insert(state.producer, (state, log, place));
        }
    }

    /// Any leader has appended this batch. One that was deposed may yet be elected again.
    pub(super) fn store_members(&mut self, log: &'r TopicPartition, offset: Offset, batch: &'r Batch) {
        for member in &batch.members {
            self.members
                .entry(member)
                .and_modify(|(_, first)| *first = offset.min(*first))
                .or_insert((log, offset));
        }
    }

    pub(super) fn take(&mut self, step: &Step) {
        if let Action::GivesProducerId(id) = step.action {
            self.given.insert(id);
        }
    }
}

fn coordinator_confirms_committed_state(moment: &Moment<'_>) -> Option<String> {
    let Action::Confirms { api, offset } = moment.step.action else { return None };
    let (name, log) = moment.log?;
    (log.committed().min(log.shared_end(moment.step.node)) <= offset)
        .then(|| format!("confirmed {api:?} before its record at {offset} of {name} was committed"))
}

fn member_is_stored(moment: &Moment<'_>) -> Option<String> {
    let (Action::Assigns { member }, memory) = (&moment.step.action, moment.memory) else { return None };
    let is_stored = memory.coordinators.members.get(member.as_str()).is_some_and(|(log, offset)| {
        memory.excused.has_lost(log) || memory.ledger.log(log).is_some_and(|log| *offset < log.committed())
    });
    (!is_stored).then(|| format!("gave member {member} its assignment before a committed record had its id"))
}

fn producer_id_is_unique(moment: &Moment<'_>) -> Option<String> {
    let (Action::GivesProducerId(id), known) = (&moment.step.action, &moment.memory.coordinators) else {
        return None;
    };
    (known.given.contains(id) || known.written.contains_key(id))
        .then(|| format!("gave out producer id {id}, which another producer already had"))
}

/// The transactional batch that the latest leader appends, and whether its producer has a transaction open in that log.
fn in_transaction<'m>(moment: &Moment<'m>) -> Option<(&'m TopicPartition, &'m Batch, bool)> {
    let (_, batch) = moment.appended().filter(|(_, batch)| batch.writer.is_transactional)?;
    let (name, _) = moment.led().filter(|_| !moment.memory.excused.transactions)?;
    let before = moment.memory.leaders.get(name, moment.step.node)?.states.get(&batch.writer.producer);
    Some((name, batch, before.is_some_and(|it| it.open_since.is_some())))
}

fn transaction_has_its_partition(moment: &Moment<'_>) -> Option<String> {
    let (name, Batch { writer, marker: None, .. }, false) = in_transaction(moment)? else { return None };
    let (state, ..) = moment.memory.coordinators.written.get(&writer.producer)?;
    let is_verified = state.version >= EPOCH_EACH
        || moment.memory.plan.cluster.config.transaction.partition_verification_enable;
    (is_verified && !state.partitions.contains(name)).then(|| {
        format!(
            "began a transaction of producer {} in {name}, which its coordinator did not have in the state {}",
            writer.producer,
            state.state.name()
        )
    })
}

fn marker_follows_decision(moment: &Moment<'_>) -> Option<String> {
    let (name, Batch { writer, marker: Some(marker), .. }, true) = in_transaction(moment)? else {
        return None;
    };
    let (state, home, place) = moment.memory.coordinators.written.get(&writer.producer)?;
    // A new coordinator sends the markers of what it has loaded at once, as in Kafka.
    let home = moment.memory.ledger.log(home)?;
    let why = if !state.state.is_ending() || state.state.outcome() != Some(marker.commit) {
        // Without an epoch for each transaction, nothing tells a late copy of the last marker from the next one.
        if state.version < EPOCH_EACH {
            return None;
        }
        format!("its coordinator had the state {}", state.state.name())
    } else if place.epoch == home.epoch() && home.committed() <= place.offset {
        "the coordinator's decision was not committed".to_owned()
    } else {
        return None;
    };
    let how = if marker.commit { "committed" } else { "aborted" };
    Some(format!("{how} a transaction of producer {} in {name}, although {why}", writer.producer))
}
