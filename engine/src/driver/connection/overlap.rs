//! Requests of one connection that are served at the same time ([`Machine::may_overlap`](crate::machine::Machine::may_overlap)).
//! Their answers may come in any order, and go out in that of the requests.

use std::collections::VecDeque;

use bytes::BytesMut;

use crate::id::CorrelationId;
use crate::log::producer_state::BATCHES_KEPT;
use crate::message::{Request, Response};
use crate::time::Duration;
use crate::wire::{self, Entries, Heading};

/// As many as an idempotent producer may have in flight.
const REQUESTS_MAX: usize = BATCHES_KEPT;
/// A larger request is served alone: it would gain nothing, and its frame stays in memory.
const BYTES_MAX: usize = 256 << 10;

struct Open {
    header: Heading,
    entries: Option<Entries>,
    is_done: bool,
    /// None while it is not done, and for a request that has no answer on the wire.
    response: Option<Response>,
}

pub(in crate::driver) struct Overlap {
    allows: fn(&Request) -> bool,
    /// Oldest first.
    open: VecDeque<Open>,
    /// How long the client has to wait when these are answered.
    wait: Duration,
}

impl Overlap {
    pub(in crate::driver) fn new(allows: fn(&Request) -> bool) -> Overlap {
        Overlap { allows, open: VecDeque::new(), wait: Duration::ZERO }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Whether the next request may be read.
    pub(super) fn has_room(&self) -> bool {
        self.open.len() < REQUESTS_MAX && self.wait.is_zero()
    }

    /// Whether a request may begin beside the open ones. Answers are told apart by an id that the client chooses.
    pub(super) fn takes(&self, header: Heading, request: &Request, bytes: usize) -> bool {
        bytes <= BYTES_MAX
            && (self.allows)(request)
            && self.open.iter().all(|open| open.header.correlation != header.correlation)
    }

    pub(super) fn add(&mut self, header: Heading, entries: Option<Entries>) {
        self.open.push_back(Open { header, entries, is_done: false, response: None });
    }

    /// The client is over its quota. From now on it is served one by one, so that it gets one request through for each wait.
    pub(super) fn throttle(&mut self, wait: Duration) {
        self.wait = self.wait.max(wait);
        self.allows = |_| false;
    }

    /// The wait that begins now, if all are answered.
    pub(super) fn take_wait(&mut self) -> Duration {
        if self.is_empty() { std::mem::take(&mut self.wait) } else { Duration::ZERO }
    }

    /// Takes an answer, and adds to `out` all that may be sent now.
    pub(super) fn answer(&mut self, to: CorrelationId, response: Option<Response>, out: &mut BytesMut) {
        if let Some(open) = self.open.iter_mut().find(|open| open.header.correlation == to) {
            (open.is_done, open.response) = (true, response);
        }
        while let Some(Open { header, entries, response, .. }) = self.open.pop_front_if(|open| open.is_done) {
            let Some(mut response) = response else { continue };
            let Heading { key, version, correlation } = header;
            wire::encode_own_response((key, version), correlation, (self.wait, entries), &mut response, out);
        }
    }
}
