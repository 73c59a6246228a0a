//! Harm to what the cluster knows of clients. It shows in what they did and were told, so it is written when the run is over.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::event::Event;
use tribunal_engine::id::ProducerId;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::Writer;

use super::Evidence;
use super::entry::{Harm, OpenLedger, Scope};
use super::facts::Facts;
use super::permit::admits_late_requests;
use crate::evidence::history::{RecordId, Send, SendOutcome, Transaction, TransactionEnd};
use crate::evidence::view::ClusterEventKind;

pub(super) fn write(book: &mut OpenLedger, evidence: Evidence<'_>) {
    let mut all = Vec::new();
    for group in evidence.view.groups.values() {
        for expired in &group.expirations {
            let last = group.departures.iter().rfind(|departure| departure.at <= expired.at);
            let facts = Facts::Expiry {
                members: expired.members,
                empty_for: last.map(|left| expired.at.since(left.at)),
            };
            all.push((expired.at, group.table.as_str(), Harm::Expired, facts));
        }
    }
    // A late request has an effect only under these settings. Under others, what looks like one is a bug.
    let (ends, writes) = admits_late_requests(evidence.plan);
    let mut by_owner: BTreeMap<(ProducerId, i16), Vec<(&Transaction, Writer<'_>)>> = BTreeMap::new();
    let mut has_abandoned = BTreeSet::new();
    for one in evidence.history.transactions.iter().filter(|_| ends) {
        let Some(writer) = evidence.history.writer(evidence.plan, one.producer) else { continue };
        by_owner.entry(one.owner).or_default().push((one, writer));
        // No event says that a write came late, so the first that can have is enough.
        if writes
            && (has_repeated_end(one, writer) || has_abandoned_write(evidence, one, writer))
            && has_abandoned.insert(one.producer)
        {
            all.push((
                one.began,
                writer.name,
                Harm::Misdecided { may_hang: true, producer: Some(one.producer) },
                Facts::AbandonedWrite,
            ));
        }
    }
    for cluster_event in evidence.view.cluster_events.iter().filter(|_| ends) {
        if let ClusterEventKind::Event(Event::TransactionDecided { producer, epoch, committed, .. }) =
            cluster_event.what
            && let Some(own) = by_owner.get(&(producer, epoch))
            && let Some(((current, writer), earlier)) =
                own[..own.partition_point(|(one, _)| one.began <= cluster_event.at)].split_last()
            && is_misdecided(evidence, current, committed, cluster_event.at)
            && earlier
                .iter()
                .any(|(one, writer)| may_have_asked(one, committed) && has_repeated_end(one, *writer))
        {
            all.push((
                cluster_event.at,
                writer.name,
                Harm::Misdecided { may_hang: false, producer: Some(current.producer) },
                Facts::RepeatedEnd,
            ));
        }
    }
    all.sort_by_key(|(at, ..)| *at);
    for (at, table, harm, facts) in all {
        book.write(at, Scope::Client(table.to_owned()), harm, facts);
    }
}

/// Whether a decision at a time takes records of a transaction along, and is not the outcome that its producer goes by.
fn is_misdecided(evidence: Evidence<'_>, one: &Transaction, is_commit: bool, at: Instant) -> bool {
    let is_wrong = match is_commit {
        // A commit first waits for its records, and fails if the decision has made the leader reject one.
        true => one.asked.is_none_or(|asked| at < asked) || matches!(one.end, TransactionEnd::Aborted(_)),
        false => matches!(one.end, TransactionEnd::Committed | TransactionEnd::Unknown),
    };
    // A record whose answer never came may have been written all the same.
    is_wrong
        && sends(evidence, one)
            .any(|send| send.invoked <= at && !matches!(send.outcome, SendOutcome::Failed(_)))
}

/// Whether the producer can have asked for this outcome. It may abort after a commit has failed.
fn may_have_asked(one: &Transaction, is_commit: bool) -> bool {
    if is_commit { one.asked.is_some() } else { one.end != TransactionEnd::Committed }
}

fn sends<'a>(evidence: Evidence<'a>, one: &'a Transaction) -> impl Iterator<Item = &'a Send> {
    one.records
        .clone()
        .filter_map(move |sequence| evidence.history.send(RecordId { producer: one.producer, sequence }))
}

/// Whether the producer gave up waiting for the answer to its request to end a transaction, and sent it again.
fn has_repeated_end(one: &Transaction, writer: Writer<'_>) -> bool {
    one.ended.is_none_or(|ended| ended.since(one.asked.unwrap_or(one.began)) >= writer.config.request_timeout)
}

fn has_abandoned_write(evidence: Evidence<'_>, one: &Transaction, writer: Writer<'_>) -> bool {
    !matches!(one.end, TransactionEnd::Committed | TransactionEnd::Aborted(None))
        || sends(evidence, one).any(|send| {
            let waited =
                send.completed.filter(|_| send.acknowledged().is_some()).map(|at| at.since(send.invoked));
            waited.is_none_or(|waited| waited >= writer.config.request_timeout)
        })
}
