//! What a leader has to ask coordinators about transactions (Kafka's `AddPartitionsToTxnManager`).
//!
//! One request is under way to each coordinator, and all questions that come meanwhile go into the next. An answer waits for the
//! coordinator's followers: one by one, only so many transactions could begin in a second, however many producers there are.

use std::collections::{BTreeMap, BTreeSet};

use crate::broker::{Broker, Call};
use crate::id::{Endpoint, NodeId, ProducerId};
use crate::machine::{CallError, Effects, Lane};
use crate::message::{AddPartitionsToTxnRequest, PartitionsToAdd, Response};
use crate::time::Now;

/// The coordinators that have not answered yet, each with the questions for its next request.
pub(super) type Questions = BTreeMap<NodeId, Vec<PartitionsToAdd>>;

/// A request under way.
#[derive(Clone, Debug)]
pub(in crate::broker) struct Verification {
    coordinator: NodeId,
    /// Whom it asks for, with their `transactional.id`.
    producers: Vec<(ProducerId, String)>,
}

impl Broker {
    /// Asks a coordinator as soon as it has answered the last request.
    pub(super) fn ask_to_add(
        &mut self,
        coordinator: (NodeId, Endpoint),
        questions: Vec<PartitionsToAdd>,
        effects: &mut Effects,
    ) {
        if let Some(waiting) = self.transactions.questions.get_mut(&coordinator.0) {
            return waiting.extend(questions);
        }
        let (transactions, later) = first_of_each_id(questions);
        self.transactions.questions.insert(coordinator.0, later);
        let producers = transactions.iter().map(|it| (it.producer_id, it.transactional_id.clone())).collect();
        let call = Call::AddToTransaction(Verification { coordinator: coordinator.0, producers });
        let request = AddPartitionsToTxnRequest { transactions }.into();
        let timeout = self.transactions.request_timeout;
        self.call(coordinator, Lane::Transactions, call, request, timeout, effects);
    }

    /// A coordinator has answered, or will not.
    pub(in crate::broker) fn on_added(
        &mut self,
        now: Now,
        Verification { coordinator, producers }: Verification,
        outcome: Result<Response, CallError>,
        effects: &mut Effects,
    ) {
        let mut answers: BTreeMap<_, _> = match outcome {
            Ok(Response::AddPartitionsToTxn(response)) if !response.error.is_error() => {
                response.transactions.into_iter().map(|it| (it.transactional_id, it.partitions)).collect()
            }
            Ok(_) | Err(_) => BTreeMap::new(),
        };
        for (producer, id) in producers {
            self.take_answer(now, producer, answers.remove(&id), effects);
        }
        // After a timeout somebody else may be the coordinator. To ask the silent one would take as long again.
        let mut next: BTreeMap<NodeId, (Endpoint, Vec<PartitionsToAdd>)> = BTreeMap::new();
        for question in self.transactions.questions.remove(&coordinator).unwrap_or_default() {
            match self.coordinator_of(&question.transactional_id) {
                Some((node, endpoint)) => next.entry(node).or_insert((endpoint, Vec::new())).1.push(question),
                None => self.take_answer(now, question.producer_id, None, effects),
            }
        }
        for (node, (endpoint, questions)) in next {
            self.ask_to_add((node, endpoint), questions, effects);
        }
    }
}

/// The questions for one request, and the others. An answer names only the `transactional.id`, and one that has expired may be in
/// use under two producer ids.
fn first_of_each_id(questions: Vec<PartitionsToAdd>) -> (Vec<PartitionsToAdd>, Vec<PartitionsToAdd>) {
    let mut ids = BTreeSet::new();
    questions.into_iter().partition(|it| ids.insert(it.transactional_id.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_producers_of_one_transactional_id_are_not_asked_about_together() {
        let question = |(id, producer): (&str, i64)| PartitionsToAdd {
            transactional_id: id.to_owned(),
            producer_id: ProducerId(producer),
            ..PartitionsToAdd::default()
        };
        let (now, later) = first_of_each_id([("a", 1), ("a", 2), ("b", 3)].map(question).into());
        assert_eq!(now, [("a", 1), ("b", 3)].map(question));
        assert_eq!(later, [question(("a", 2))]);
    }
}
