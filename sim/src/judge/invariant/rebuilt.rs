//! What a node rebuilds from a snapshot, a checkpoint or a log equals what a node that never stopped has at that offset.

use tribunal_engine::id::TopicName;

use super::{Invariant, Moment};
use crate::evidence::journal::{Action, ProducerState};

pub(super) const ALL: &[Invariant] = &[
    Invariant {
        name: "metadata-is-rebuilt",
        rule: "Brokers and controllers have the same metadata at the same offset, whether they replayed the log or loaded a snapshot.",
        source: "KIP-630",
        check: |moment| compared(moment, TopicName::CLUSTER_METADATA, "metadata"),
    },
    Invariant {
        name: "groups-are-rebuilt",
        rule: "A new group coordinator loads the groups and offsets that its predecessor had at that offset.",
        source: "KIP-848",
        check: |moment| compared(moment, TopicName::CONSUMER_OFFSETS, "groups"),
    },
    Invariant {
        name: "transactions-are-rebuilt",
        rule: "A new transaction coordinator loads the transactions that its predecessor had at that offset.",
        source: "KIP-98",
        check: |moment| compared(moment, TopicName::TRANSACTION_STATE, "transactions"),
    },
    Invariant {
        name: "producers-are-rebuilt",
        rule: "After a restart, a truncation or an election, a replica has the producer state that follows from its batches.",
        source: "KIP-98",
        check: producers_are_rebuilt,
    },
    Invariant {
        name: "aborted-transactions-are-rebuilt",
        rule: "At the same moments, its index of aborted transactions has exactly those that its markers abort.",
        source: "KIP-98",
        check: aborted_transactions_are_rebuilt,
    },
    Invariant {
        name: "leader-epochs-are-rebuilt",
        rule: "At the same moments, its leader epoch checkpoint gives the epoch of each of its records.",
        source: "KIP-101",
        check: leader_epochs_are_rebuilt,
    },
];

fn compared(moment: &Moment<'_>, topic: &str, what: &str) -> Option<String> {
    let Action::Compared { offset, difference: Some(difference) } = &moment.step.action else { return None };
    let log = moment.step.log.as_ref().filter(|log| log.topic.as_str() == topic)?;
    Some(format!(
        "had other {what} at offset {offset} of {log} than the first node that got there: {difference}"
    ))
}

fn producers_are_rebuilt(moment: &Moment<'_>) -> Option<String> {
    let Action::Holds(state) = &moment.step.action else { return None };
    let (name, _) = moment.log.filter(|_| moment.memory.keeps_producers)?;
    let (from, live) = moment.memory.producers_of(name, moment.step.node)?;
    let recent = state.producers.iter().filter(|(_, own)| from < own.last_offset && !live.states.is_empty());
    live.states.keys().chain(recent.map(|(id, _)| id)).find_map(|id| {
        let (own, live) = (state.producers.get(id), live.states.get(id));
        // What lies before `from` is known only to the replica.
        let wanted = live.map(|live| ProducerState {
            last_sequence: live.last_sequence.or(own.and_then(|own| own.last_sequence)),
            coordinator_epoch: live.coordinator_epoch.or(own.and_then(|own| own.coordinator_epoch)),
            open_since: live
                .open_since
                .map(|first| own.and_then(|own| own.open_since).filter(|it| *it < from).unwrap_or(first)),
            ..*live
        });
        (own != wanted.as_ref()).then(|| {
            let [own, wanted] = [own, wanted.as_ref()].map(in_words);
            format!("knew producer {id} in {name} with {own}, but its log has it with {wanted}")
        })
    })
}

fn in_words(state: Option<&ProducerState>) -> String {
    let Some(ProducerState { epoch, last_offset, last_sequence, coordinator_epoch, open_since }) = state
    else {
        return "no batch".to_owned();
    };
    let sequence = last_sequence.map(|it| format!(", sequence number {it}"));
    let coordinator = coordinator_epoch.filter(|it| *it >= 0).map(|it| format!(", coordinator epoch {it}"));
    let open = open_since.map(|it| format!(", a transaction open since {it}"));
    let more: String = [sequence, coordinator, open].into_iter().flatten().collect();
    format!("epoch {epoch}{more} and last offset {last_offset}")
}

fn aborted_transactions_are_rebuilt(moment: &Moment<'_>) -> Option<String> {
    let (Action::Holds(state), (name, _)) = (&moment.step.action, moment.log?) else { return None };
    let (from, live) = moment.memory.producers_of(name, moment.step.node)?;
    let place = |all: &[_], marker| all.binary_search_by_key(&marker, |(_, _, marker)| *marker).ok();
    let is_indexed = |(id, first, marker): &&(_, _, _)| {
        let own = place(&state.aborted, *marker).map(|place| state.aborted[place]);
        own.is_some_and(|(own_id, own_first, _)| own_id == *id && (own_first == *first || own_first < from))
    };
    let missing = live.aborted.iter().find(|it| !is_indexed(it)).map(|it| ("lacked", it));
    let mut recent = state.aborted.iter().filter(|(_, first, _)| from <= *first);
    let (what, (id, first, marker)) = missing
        .or_else(|| Some(("had", recent.find(|(.., marker)| place(&live.aborted, *marker).is_none())?)))?;
    Some(format!(
        "{what} an aborted transaction of producer {id} from {first} to {marker} in its index of {name}, unlike its log"
    ))
}

fn leader_epochs_are_rebuilt(moment: &Moment<'_>) -> Option<String> {
    let (Action::Holds(state), (name, _)) = (&moment.step.action, moment.log?) else { return None };
    let replica = moment.replica()?;
    let records = replica.records.within(replica.start..replica.end);
    let ends = records
        .stretches()
        .iter()
        .flat_map(|(epoch, offsets)| [(epoch, offsets.start), (epoch, offsets.end.plus(-1))]);
    let (epoch, offset) =
        ends.into_iter().find(|(epoch, offset)| state.epochs.epoch_at(*offset) != Some(**epoch))?;
    Some(format!(
        "had a leader epoch checkpoint of {name} in which the record at {offset} is not of epoch {epoch}"
    ))
}
