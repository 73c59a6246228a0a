//! Which connections a process takes, and how long it keeps one that says nothing.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;

use super::connection::Answer;
use super::mailbox::Mailbox;
use crate::config::{AddressLimits, BrokerConfig};
use crate::id::ConnectionId;
use crate::time::Duration;

/// Limits of one process.
#[derive(Clone, Debug)]
pub struct ConnectionLimits {
    /// `max.connections`.
    pub(super) most: usize,
    /// `connections.max.idle.ms`.
    pub(super) idle_max: Duration,
    /// `max.connections.per.ip`; none: no limit.
    per_address: Option<AddressLimits>,
}

impl ConnectionLimits {
    /// None at all.
    pub(super) fn none() -> ConnectionLimits {
        ConnectionLimits { most: usize::MAX, idle_max: Duration::from_nanos(u64::MAX), per_address: None }
    }

    /// Those of its settings.
    #[must_use]
    pub fn of(config: &BrokerConfig) -> ConnectionLimits {
        ConnectionLimits {
            most: config.max_connections,
            idle_max: config.connections_max_idle,
            per_address: Some(config.connections_per_address.clone()),
        }
    }

    /// Why one more connection from `address` is turned away, if it is.
    pub(super) fn refuse(&self, address: Option<IpAddr>, open: &Connections) -> Option<String> {
        let (limits, address) = (self.per_address.as_ref()?, address?);
        let most = limits.of(address);
        if open.of_address(address) < most {
            return None;
        }
        Some(format!("{address} may have {most} connections (max.connections.per.ip)"))
    }
}

struct Open {
    answers: Mailbox<Answer>,
    address: Option<IpAddr>,
}

/// The connections that are open.
#[derive(Default)]
pub(super) struct Connections {
    open: RefCell<BTreeMap<ConnectionId, Open>>,
    counts: RefCell<BTreeMap<IpAddr, usize>>,
}

impl Connections {
    pub(super) fn len(&self) -> usize {
        self.open.borrow().len()
    }

    pub(super) fn contains(&self, id: ConnectionId) -> bool {
        self.open.borrow().contains_key(&id)
    }

    fn of_address(&self, address: IpAddr) -> usize {
        self.counts.borrow().get(&address).copied().unwrap_or(0)
    }

    pub(super) fn add(&self, id: ConnectionId, answers: Mailbox<Answer>, address: Option<IpAddr>) {
        self.open.borrow_mut().insert(id, Open { answers, address });
        if let Some(address) = address {
            *self.counts.borrow_mut().entry(address).or_default() += 1;
        }
    }

    pub(super) fn remove(&self, id: ConnectionId) {
        let Some(Open { address: Some(address), .. }) = self.open.borrow_mut().remove(&id) else { return };
        let mut counts = self.counts.borrow_mut();
        if let Some(count) = counts.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&address);
            }
        }
    }

    /// A connection that waits for no answer now ends with its next request.
    pub(super) fn close_all(&self, reason: &'static str) {
        for open in self.open.borrow().values() {
            open.answers.send(Answer::Close(reason));
        }
    }

    pub(super) fn answer(&self, id: ConnectionId, answer: Answer) {
        if let Some(open) = self.open.borrow().get(&id) {
            open.answers.send(answer);
        }
    }
}
