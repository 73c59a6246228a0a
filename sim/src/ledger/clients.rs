//! Harm to what the cluster knows of clients. It shows in what they did and were told, so it is written when the run is over.

use std::collections::BTreeSet;

use tribunal_engine::time::Instant;

use super::Evidence;
use super::entry::{Book, Harm, Scope};
use super::facts::Facts;
use super::permit::admits_late_requests;
use crate::evidence::history::{RecordId, Transaction, TransactionEnd};
use crate::scenario::plan::Writer;

pub(super) fn write(book: &mut Book, evidence: Evidence<'_>) {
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
    // Whether a late request arrived is not known, so these entries exist only where the settings give it an effect.
    let (ends, writes) = admits_late_requests(evidence.plan);
    let mut seen = BTreeSet::new();
    for one in evidence.history.transactions.iter().filter(|_| ends) {
        let Some(writer) = evidence.history.writer(evidence.plan, one.producer) else { continue };
        if let Some(at) = repeated_end(one, writer).filter(|_| seen.insert((writer.name, true))) {
            all.push((at, writer.name, Harm::Misdecided, Facts::RepeatedEnd));
        }
        if writes && has_abandoned_write(evidence, one, writer) && seen.insert((writer.name, false)) {
            all.push((one.began, writer.name, Harm::Misdecided, Facts::AbandonedWrite));
        }
    }
    all.sort_by_key(|(at, ..)| *at);
    for (at, table, harm, facts) in all {
        book.write(at, Scope::Client(table.to_owned()), harm, facts);
    }
}

/// When the producer gave up waiting for the answer to its request to end a transaction.
fn repeated_end(one: &Transaction, writer: Writer<'_>) -> Option<Instant> {
    let timed_out = one.asked.unwrap_or(one.began).after(writer.config.request_timeout);
    one.ended.filter(|ended| timed_out <= *ended).map(|_| timed_out)
}

fn has_abandoned_write(evidence: Evidence<'_>, one: &Transaction, writer: Writer<'_>) -> bool {
    let mut sends = one
        .records
        .clone()
        .filter_map(|sequence| evidence.history.send(RecordId { producer: one.producer, sequence }));
    !matches!(one.end, TransactionEnd::Committed | TransactionEnd::Aborted(None))
        || sends.any(|send| {
            let waited =
                send.completed.filter(|_| send.acknowledged().is_some()).map(|at| at.since(send.invoked));
            waited.is_none_or(|waited| waited >= writer.config.request_timeout)
        })
}
