//! The requests of one connection that are being served: one, or several that
//! [overlap](crate::machine::Machine::may_overlap). Their answers may come in any order, and go out in that of the requests.

use std::collections::VecDeque;

use crate::id::CorrelationId;
use crate::log::producer_state::BATCHES_KEPT;
use crate::message::{Request, Response};
use crate::time::Duration;
use crate::wire::{Entries, Heading};

/// As many as an idempotent producer may have in flight.
const REQUESTS_MAX: usize = BATCHES_KEPT;
/// A larger request is served alone: it would gain nothing, and its frame stays in memory.
const BYTES_MAX: usize = 256 << 10;

pub(super) struct Open {
    pub(super) header: Heading,
    pub(super) entries: Option<Entries>,
    is_done: bool,
    /// None while it is not done, and for a request that has no answer on the wire.
    pub(super) response: Option<Response>,
}

pub(in crate::driver) struct OpenRequests {
    allows: fn(&Request) -> bool,
    /// Oldest first.
    open: VecDeque<Open>,
    wait: Duration,
}

impl OpenRequests {
    /// `allows` says which requests may overlap.
    pub(in crate::driver) fn new(allows: fn(&Request) -> bool) -> OpenRequests {
        OpenRequests { allows, open: VecDeque::with_capacity(1), wait: Duration::ZERO }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn are_done(&self) -> bool {
        self.open.iter().all(|open| open.is_done)
    }

    /// Whether the next request may be read beside those that overlap.
    pub(super) fn has_room(&self) -> bool {
        self.open.len() < REQUESTS_MAX && self.wait.is_zero()
    }

    /// Whether a request may begin beside the open ones. Answers are told apart by an id that the client chooses.
    pub(super) fn may_overlap(&self, header: Heading, request: &Request, bytes: usize) -> bool {
        bytes <= BYTES_MAX
            && (self.allows)(request)
            && self.open.iter().all(|open| open.header.correlation != header.correlation)
    }

    pub(super) fn add(&mut self, header: Heading, entries: Option<Entries>) {
        self.open.push_back(Open { header, entries, is_done: false, response: None });
    }

    pub(super) fn answer(&mut self, to: CorrelationId, response: Option<Response>) {
        // A machine that lets nothing overlap need not keep the id.
        let is_alone = self.open.len() == 1;
        if let Some(open) = self.open.iter_mut().find(|open| is_alone || open.header.correlation == to) {
            (open.is_done, open.response) = (true, response);
        }
    }

    pub(super) fn first_response(&mut self) -> Option<&mut Response> {
        self.open.front_mut()?.response.as_mut()
    }

    /// Takes the oldest request, if it is answered.
    pub(super) fn take_done(&mut self) -> Option<Open> {
        self.open.pop_front_if(|open| open.is_done)
    }

    /// The client is over its quota. From now on it is served one by one, so that it gets one request through for each wait.
    pub(super) fn throttle(&mut self, wait: Duration) {
        self.wait = self.wait.max(wait);
        self.allows = |_| false;
    }

    /// How long the client has to wait when all are answered.
    pub(super) fn wait(&self) -> Duration {
        self.wait
    }

    /// The wait that begins now, if all are answered.
    pub(super) fn take_wait(&mut self) -> Duration {
        if self.is_empty() { std::mem::take(&mut self.wait) } else { Duration::ZERO }
    }
}
