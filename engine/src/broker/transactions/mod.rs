//! Transactions, as far as a broker has to do with them.
//!
//! The broker that leads a partition of `__transaction_state` coordinates the transactions that hash to it
//! (`coordinating`, `hosting`). It sends their ends to the leaders of their partitions (`ending`). A leader asks the
//! coordinator before it takes the first records of a transaction (`verifying`, `asking`).

mod asking;
mod coordinating;
mod ending;
mod hosting;
mod verifying;

use std::collections::BTreeMap;

pub(super) use self::asking::Verification;
pub(super) use self::ending::PartEnd;
pub(super) use self::verifying::Guards;

use self::asking::Questions;
use self::coordinating::{Asked, Gather};
use self::ending::{Ends, ParkedEnds};
use self::verifying::Held;
use super::Broker;
use super::hosting::Shards;
use crate::id::ConnectionId;
use crate::machine::{Effects, Wakeup};
use crate::time::{Duration, Instant, Now, earliest};
use crate::transaction::{Shard, Ticket};

/// The transactions this broker coordinates, and those whose records it stores.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    pub(super) shards: Shards<Shard>,
    tickets: BTreeMap<Ticket, Asked>,
    gathers: BTreeMap<u64, Gather>,
    last_ticket: u64,
    /// Ends of transactions that their partitions do not have yet.
    ends: Ends,
    /// Requests that bring such ends, until these are committed.
    ended: ParkedEnds,
    /// Requests with records of transactions, until the coordinator has answered.
    held: Held,
    questions: Questions,
    /// `request.timeout.ms`: how long markers and verifications may take.
    request_timeout: Duration,
}

impl Transactions {
    pub(super) fn new(request_timeout: Duration) -> Self {
        Transactions { request_timeout, ..Transactions::default() }
    }

    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        let retry = earliest(self.ends.retry_at(), self.held.retry_at()).map(|at| (at, Wakeup::Transaction));
        earliest(retry, earliest(self.shards.next_wakeup(), self.ended.next_deadline()))
    }

    /// Whatever the connection waits for is answered to nobody.
    pub(super) fn forget(&mut self, connection: ConnectionId) {
        self.gathers.retain(|_, gather| gather.context.connection != connection);
        self.tickets.retain(|_, asked| asked.connection() != Some(connection));
        self.ended.forget(connection);
    }

    /// Forgets the guards of producers that were refused and did not come back.
    pub(super) fn expire_guards(&mut self, now: Instant, expiration: Duration) {
        self.held.expire_guards(now, expiration);
    }

    pub(super) fn invariants(&self) {
        self.shards.invariants();
        self.ended.invariants();
    }
}

impl Broker {
    /// Does what is due.
    pub(super) fn tick_transactions(&mut self, now: Now, effects: &mut Effects) {
        self.resend_ends(now, effects);
        self.expire_ends(now, effects);
        self.verify_again(now, effects);
    }
}
