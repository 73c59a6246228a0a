//! A request to end a transaction that arrives when its producer has begun the next one.

use std::time::Duration;

use tribunal_engine::variant::TransactionProtocol;

use super::super::FinishedRun;
use super::Excuse;

/// Whether a request of an earlier transaction may have decided about this one: until version 2 of the protocol all transactions
/// of a producer have one epoch, and nothing tells a late request to end one from the next (KAFKA-17754). The earlier one had to be asked
/// for more than once.
pub(in crate::checker) fn decided_by_a_late_request(
    run: &FinishedRun<'_>,
    transaction: usize,
) -> Option<Excuse> {
    if run.plan.protocol.transactions == TransactionProtocol::EpochEach {
        return None;
    }
    let one = run.history.transactions.get(transaction)?;
    let mut earlier =
        run.history.transactions.iter().take(transaction).filter(|earlier| earlier.owner == one.owner);
    let config = run.producer(one.producer)?.config;
    let asked_again = earlier.any(|earlier| {
        let waited =
            earlier.ended.map_or(Duration::MAX, |ended| ended.since(earlier.asked.unwrap_or(earlier.began)));
        waited >= config.request_timeout
    });
    asked_again.then(|| {
        Excuse::new(
            "transaction.version=1",
            "Before transaction.version=2, all transactions of a producer share one epoch, so a delayed request to end an earlier transaction ends the next one (KAFKA-17754).",
        )
    })
}
