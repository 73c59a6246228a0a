//! The contract between a state machine and the shell that runs it.
//!
//! One [`Input`], one `step`, all [`Effect`]s handed over before the next input. A machine is a function of its
//! state, the time sample and the input: it never waits, spawns, reads a clock, draws entropy or touches a file.
//! Waiting (for the high watermark, for durability, for more bytes) is state of the machine, not of the shell.

use std::net::IpAddr;
use std::sync::Arc;

use crate::event::Event;
use crate::id::{ConnectionId, CorrelationId, Endpoint, NodeId};
use crate::message::{Request, Response, ScramCredentials, TopicIds};
use crate::storage::{DiskOp, DiskOutcome, DiskToken};
use crate::time::{Duration, Instant, Now};

/// Where a request came from, and what its reply needs.
#[derive(Clone, PartialEq, Debug)]
pub struct RequestContext {
    /// The connection it arrived on.
    pub connection: ConnectionId,
    /// Its correlation id on that connection.
    pub correlation: CorrelationId,
    /// The version it was sent in; the reply goes out in the same.
    pub api_version: i16,
    /// The `client.id` of whoever sent it, if it said one.
    pub client_id: Option<Arc<str>>,
    /// Where the connection comes from; none where nobody has an address.
    pub client_address: Option<IpAddr>,
    /// The topics it named by id, if it did.
    pub topic_ids: Option<Arc<TopicIds>>,
    /// None for an anonymous client that was denied nothing.
    pub access: Option<Arc<Access>>,
}

impl RequestContext {
    /// The name of its principal, without `User:`.
    #[must_use]
    pub fn user(&self) -> &str {
        self.access.as_ref().and_then(|access| access.user.as_deref()).unwrap_or(Access::ANONYMOUS)
    }
}

/// Who has sent a request, and what follows from that for its response.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Access {
    /// From a login or a certificate.
    pub(crate) user: Option<String>,
    /// The response for the entries that were taken out of the request.
    pub(crate) refused: Option<Response>,
    /// The correlation id inside the envelope, if it came in one.
    pub(crate) enveloped: Option<CorrelationId>,
}

impl Access {
    /// The user of a client that has no name.
    pub const ANONYMOUS: &str = "ANONYMOUS";

    /// For [`RequestContext::access`].
    #[must_use]
    pub fn of(user: String) -> Arc<Access> {
        Arc::new(Access { user: Some(user), ..Access::default() })
    }
}

/// Matches a reply with the call it answers. Chosen by the machine.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct CallToken(pub u64);

/// Calls of different lanes to one node use connections of their own, so that a long poll delays no heartbeat.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Lane {
    /// Registration, heartbeats.
    Control,
    /// Fetches of the metadata log.
    Metadata,
    /// Fetches of partitions.
    Replication,
    /// What leaders ask the coordinators of transactions.
    Transactions,
    /// WriteTxnMarkers. Markers wait for followers, and behind them no transaction of any other partition could begin.
    Markers,
    /// What clients ask of the controller.
    Forwarding,
    /// AlterPartition, where it waits as long as in Kafka.
    Isr,
}

/// Why a call has no reply. None of these says whether the request took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CallError {
    /// No connection could be made.
    #[error("connection refused or unreachable")]
    Unreachable,
    /// The connection broke while the call was in flight.
    #[error("connection lost")]
    Disconnected,
    /// No reply within the call's timeout; the shell closed the connection, as Kafka's clients do.
    #[error("timed out")]
    TimedOut,
    /// The reply could not be decoded.
    #[error("reply malformed")]
    Malformed,
}

/// Something happened.
#[derive(Clone, PartialEq, Debug)]
pub enum Input {
    /// A decoded request arrived.
    Request {
        /// Where from.
        context: RequestContext,
        /// What is asked.
        request: Request,
    },
    /// A call of ours ended.
    Reply {
        /// Which call.
        token: CallToken,
        /// Its reply, or why there is none.
        outcome: Result<Response, CallError>,
    },
    /// A disk operation of ours ended.
    Disk {
        /// Which operation.
        token: DiskToken,
        /// How it ended.
        outcome: DiskOutcome,
    },
    /// A connection is gone; replies to it are pointless.
    Closed {
        /// Which one.
        connection: ConnectionId,
    },
    /// The process is to stop in good order. The machine begins; [`Machine::may_stop`] says when it is done.
    Shutdown {
        /// How long it may wait for others to let it go.
        patience: Duration,
    },
    /// A wake-up the machine asked for is due, even one that it no longer wants; or the machine has just booted.
    Tick,
}

/// Something is to be done.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// Answer a request; `None` is "done, no answer on the wire" (acks=0).
    Respond {
        /// The request's context.
        context: RequestContext,
        /// The answer.
        response: Option<Response>,
    },
    /// Call another process.
    Call {
        /// Its id, which with the lane names the connection.
        to: NodeId,
        /// Where it listens.
        endpoint: Endpoint,
        /// The lane.
        lane: Lane,
        /// Comes back with the outcome.
        token: CallToken,
        /// What is asked.
        request: Request,
        /// How long to wait for the reply.
        timeout: Duration,
    },
    /// Give up the connection to a process; a call in flight on it ends with [`CallError::Disconnected`].
    Disconnect {
        /// The process.
        from: NodeId,
        /// The lane.
        lane: Lane,
    },
    /// Perform a disk operation; operations of one directory in this order, but see [`Machine::is_in_background`].
    Disk {
        /// Comes back with the outcome.
        token: DiskToken,
        /// The operation.
        op: DiskOp,
    },
    /// The next answer of a connection says that its client should wait, and its next request is not read before that time
    /// is over (KIP-219). Of requests that [overlap](Machine::may_overlap), all open answers say so.
    Throttle {
        /// Which one.
        connection: ConnectionId,
        /// For how long.
        wait: Duration,
    },
    /// Close a connection. No further request of it comes.
    Close {
        /// Which one.
        connection: ConnectionId,
        /// Why, for the log.
        reason: &'static str,
    },
    /// A fact for the trace.
    Note(Event),
}

#[cfg(feature = "driver")]
impl Effect {
    /// Moves it out, and leaves one that does nothing.
    #[inline]
    pub(crate) fn take(&mut self) -> Effect {
        std::mem::replace(self, Effect::Disconnect { from: NodeId::NONE, lane: Lane::Control })
    }
}

/// Why a machine wants to be woken.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Wakeup {
    /// A call may be retried.
    Retry,
    /// A heartbeat is due.
    Heartbeat,
    /// Followers must be checked for lag.
    IsrCheck,
    /// A parked reply runs out of time.
    Parked,
    /// A broker's session may have ended.
    Session,
    /// A voter of the metadata quorum has something to do.
    Election,
    /// It is time for a snapshot of the metadata.
    Snapshot,
    /// The balance of leaderships is checked.
    Balance,
    /// A shutdown has waited long enough.
    Shutdown,
    /// A consumer group has something to do.
    Group,
    /// A transaction, or its end, has something to do.
    Transaction,
    /// Producers that have been silent for too long are to be forgotten.
    ProducerExpiration,
    /// Logs are looked after.
    Maintenance,
    /// A broker looks for a log to compact.
    Cleaner,
}

/// The buffer a step pushes its effects into; the shell drains it after each step.
#[derive(Debug, Default)]
pub struct Effects {
    pending: Vec<Effect>,
}

impl Effects {
    /// Most effects one step may have. More is a bug of ours: the steps with the most close, elect or recover every partition
    /// of a broker, with a dozen effects each.
    pub const COUNT_MAX: usize = 10_000_000;

    /// Adds an effect.
    #[inline(always)]
    pub fn push(&mut self, effect: Effect) {
        // Inlined, only the fields of this kind of effect are written, and not the bytes of the largest.
        self.pending.extend(std::iter::once(effect));
        assert!(self.pending.len() <= Self::COUNT_MAX, "a step had more than {} effects", Self::COUNT_MAX);
    }

    /// Adds a fact for the trace.
    pub fn note(&mut self, event: Event) {
        self.push(Effect::Note(event));
    }

    /// Answers a request.
    pub fn respond(&mut self, context: &RequestContext, mut response: Response) {
        if let Some(refused) = context.access.as_ref().and_then(|access| access.refused.as_ref()) {
            response.merge(refused);
        }
        if let Some(ids) = &context.topic_ids {
            ids.put_back(&mut response);
        }
        self.push(Effect::Respond { context: context.clone(), response: Some(response) });
    }

    /// The answers so far, each with whom it is for.
    pub(crate) fn responses_mut(&mut self) -> impl Iterator<Item = (&RequestContext, &mut Response)> {
        self.pending.iter_mut().filter_map(|effect| match effect {
            Effect::Respond { context, response } => Some((&*context, response.as_mut()?)),
            _ => None,
        })
    }

    /// Takes all effects in order, leaving the buffer empty with its memory.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Effect> {
        self.pending.drain(..)
    }

    /// The same without moving them: an effect has hundreds of bytes, and most are only looked at.
    #[cfg(feature = "driver")]
    pub(crate) fn take_each(&mut self, each: impl FnMut(&mut Effect)) {
        self.pending.iter_mut().for_each(each);
        self.pending.clear();
    }

    /// True if there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }
}

/// Work for a request that needs nothing of the machine `M` while it runs; see [`Machine::preparation`].
pub struct Preparation<M> {
    /// Roughly how long it keeps a processor busy.
    pub takes: Duration,
    /// The work.
    pub work: Box<dyn FnOnce() -> Prepared<M> + Send>,
}

/// Gives the result of a [`Preparation`] to the machine, just before the step of its request.
pub type Prepared<M> = Box<dyn FnOnce(&mut M) + Send>;

/// A state machine the shell can run: a broker or a controller.
pub trait Machine {
    /// Takes one input; pushes what is to be done.
    fn step(&mut self, now: Now, input: Input, effects: &mut Effects);

    /// When the machine wants a [`Input::Tick`], and why. Asked whenever no other input waits.
    fn next_wakeup(&self) -> Option<(Instant, Wakeup)>;

    /// True when a shutdown is complete and the shell may end the process. Asked after every step.
    fn may_stop(&self) -> bool;

    /// Once it answers nobody any more: why. The shell then closes the connections that wait for an answer. Asked after every step.
    fn why_closed(&self) -> Option<&'static str> {
        None
    }

    /// Whether it has so much to do that further requests would only fill the memory. The shell then takes no connections, and at most one
    /// more request of each that it has. This must end without any request. Asked after every step.
    fn is_full(&self) -> bool {
        false
    }

    /// Whether the disk operation with this token may run in the background. It waits for all before it in its directory, like
    /// any other. But a later append or read that is not in the background waits for it only if it changes that very file; syncs and reads
    /// change none. A read that waits for it goes into the background, too. Asked when the operation is handed over.
    fn is_in_background(&self, _token: DiskToken) -> bool {
        false
    }

    /// Whether the disk operation with this token may pass the background as an append does. Only a sync or a deletion
    /// of a file needs this; other kinds never pass.
    fn may_pass(&self, _token: DiskToken) -> bool {
        false
    }

    /// Which requests of one connection it takes before earlier ones of the same kind are answered. It gets them in their order,
    /// and the shell sends the answers in that order. Any other request is served alone, and so is a large one. Asked before the first step.
    fn may_overlap(&self) -> fn(&Request) -> bool {
        |_| false
    }

    /// The part of a request's step that takes long and can be done ahead. A shell that has other threads runs it there, and gives the
    /// machine other inputs meanwhile. Any shell may leave it out: then the step does the work. Asked when the request arrives.
    fn preparation(
        &self,
        _now: Now,
        _context: &RequestContext,
        _request: &Request,
    ) -> Option<Preparation<Self>>
    where
        Self: Sized,
    {
        None
    }

    /// The credentials that logins are checked against; none while the metadata is not read.
    fn scram_credentials(&self) -> Option<&ScramCredentials> {
        None
    }

    /// Checks every invariant; panics on a bug of ours.
    fn invariants(&self);
}
