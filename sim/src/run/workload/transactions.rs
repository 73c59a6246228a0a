//! Writing down transactions as they happen.

use std::ops::Range;

use tribunal_engine::client::{ConsumedRecord, Outcome, ProducerRecord, Transaction};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::{Duration, Instant, Timestamp};
use tribunal_runtime::SimPlatform;

use super::Load;
use super::outgoing::Outgoing;
use crate::evidence::history::{RecordId, Send, SendOutcome, Transaction as Seen, TransactionEnd, key_bytes};

/// How long it takes until somebody starts a producer again that has lost its `transactional.id`.
pub(super) const RESTART: Duration = Duration::from_secs(1);

/// What a client is about to send.
pub(super) struct Draft {
    pub(super) topic: TopicName,
    pub(super) intended: Instant,
    pub(super) key: Option<u64>,
    /// Of its value; `None` for a tombstone.
    pub(super) size: Option<usize>,
    pub(super) timestamp: Timestamp,
}

impl Load {
    /// The next record of a producing client, written down.
    pub(super) fn hand_out(&self, producer: u32, draft: Draft) -> Outgoing {
        let Draft { topic, intended, key, size, timestamp } = draft;
        let record = RecordId { producer, sequence: self.next_sequence(producer) };
        self.history.borrow_mut().tombstones.extend(size.is_none().then_some(record));
        let size = size.unwrap_or(0);
        let (placed, completed, outcome) = (None, None, SendOutcome::Pending);
        let invoked = self.handle.now();
        self.sent(Send { record, intended, invoked, placed, completed, outcome, key, size, timestamp });
        let history = self.history.borrow();
        let wanted = ProducerRecord {
            topic,
            partition: None,
            key: key.map(key_bytes),
            value: history.value(record, size),
            timestamp: Some(timestamp),
        };
        Outgoing { id: record, record: wanted, headers: history.headers_of(record), load: self.clone() }
    }

    fn next_sequence(&self, producer: u32) -> u64 {
        self.history.borrow().sends[producer as usize].len() as u64
    }

    /// A record came of what a member of a group was given.
    pub(super) fn derived(&self, record: RecordId, from: &ConsumedRecord) {
        let place = (from.partition.clone(), from.offset);
        let mut history = self.history.borrow_mut();
        history.derived.insert(record, place);
        let Some(origin) = RecordId::of_record(from.value.as_deref(), &from.headers) else { return };
        history.made_of.insert(record, origin);
        if history.is_probe(origin) {
            history.of_probes.insert(record);
        }
    }

    /// A transaction has begun; gives its place in the history.
    pub(super) fn began(&self, producer: u32, id: &str, transaction: &Transaction<'_, SimPlatform>) -> usize {
        let next = self.next_sequence(producer);
        let mut history = self.history.borrow_mut();
        history.transactions.push(Seen {
            id: id.to_owned(),
            owner: transaction.producer(),
            producer,
            records: next..next,
            began: self.handle.now(),
            asked: None,
            ended: None,
            end: TransactionEnd::Open,
        });
        history.transactions.len() - 1
    }

    /// The producer asks for the commit.
    pub(super) fn asks_for_commit(&self, transaction: usize) {
        let now = self.handle.now();
        self.change(transaction, |one| (one.asked, one.end) = (Some(now), TransactionEnd::Unknown));
    }

    /// The producer knows how its transaction ended; `None` if it aborted it.
    pub(super) fn ended(&self, transaction: usize, outcome: Option<&Outcome<()>>) {
        let now = self.handle.now();
        let end = match outcome {
            None => TransactionEnd::Aborted(None),
            Some(Outcome::Ok(())) => TransactionEnd::Committed,
            Some(Outcome::Failed(why)) => TransactionEnd::Aborted(Some(why.to_string())),
            Some(Outcome::Unknown(_)) => TransactionEnd::Unknown,
        };
        self.change(transaction, |one| (one.ended, one.end) = (Some(now), end));
    }

    /// A record was sent in the transaction.
    pub(super) fn sent_in(&self, transaction: usize, record: RecordId) {
        self.change(transaction, |one| {
            let Range { start, .. } = one.records;
            one.records = start..record.sequence + 1;
        });
    }

    /// Nothing is written once the run is over and the history is with its judges.
    fn change(&self, transaction: usize, change: impl FnOnce(&mut Seen)) {
        if let Some(one) = self.history.borrow_mut().transactions.get_mut(transaction) {
            change(one);
        }
    }

    /// The client goes on as another producer.
    pub(super) fn begins_anew(&self, producer: u32) {
        let next = self.next_sequence(producer);
        self.history.borrow_mut().sessions.entry(producer).or_default().push(next);
    }
}
