//! Outgoing conversations: one task per process and lane, one call in flight, reconnecting when needed.
//!
//! A call that times out closes its connection, as Kafka's clients do: what comes back later on it could not be
//! told from an answer to a later call. The shell retries nothing; the machine decides. But a call after a rest first looks whether the other
//! side has closed the connection, because it was idle or the process ended: Kafka's clients notice that, too.

use std::cell::RefCell;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};

use bytes::BytesMut;
use futures_util::{FutureExt, select_biased};
use tribunal_security::Security;

use super::alarm::Alarm;
use super::mailbox::Mailbox;
use super::node::Mail;
use super::opening::{ConnectionError, Opened, Opening, Timeouts};
use super::platform::{Clock, Network, Platform, receive_frame, send_all};
use crate::id::{CorrelationId, Endpoint};
use crate::machine::{CallError, CallToken, Input};
use crate::message::{Introduction, Request, Response};
use crate::time::{Duration, Instant};
use crate::wire::{self, Heading};

/// The default of Kafka's `socket.connection.setup.timeout.ms`.
const CONNECT_WITHIN: Duration = Duration::from_secs(10);

/// Calls that follow each other sooner do not look whether their connection is still open: they are most of all calls.
const RESTED: Duration = Duration::from_millis(10);

/// A call to make.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub(super) endpoint: Endpoint,
    pub(super) token: CallToken,
    pub(super) request: Request,
    pub(super) deadline: Instant,
}

/// The handle of a conversation.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub(super) calls: Mailbox<Outgoing>,
    disconnect: Disconnect,
}

impl Peer {
    pub(super) fn new() -> Peer {
        Peer { calls: Mailbox::new(), disconnect: Disconnect::default() }
    }

    /// Gives up the connection; a call in flight ends with [`CallError::Disconnected`].
    pub(super) fn disconnect(&self) {
        self.disconnect.request();
    }
}

/// A request to drop the connection, made by the loop and seen by the conversation.
#[derive(Clone, Debug, Default)]
struct Disconnect(Rc<RefCell<(bool, Option<Waker>)>>);

impl Disconnect {
    fn request(&self) {
        let mut state = self.0.borrow_mut();
        state.0 = true;
        if let Some(waker) = state.1.take() {
            waker.wake();
        }
    }

    fn take(&self) -> bool {
        std::mem::take(&mut self.0.borrow_mut().0)
    }

    async fn requested(&self) {
        std::future::poll_fn(|context| {
            let mut state = self.0.borrow_mut();
            if std::mem::take(&mut state.0) {
                return Poll::Ready(());
            }
            if state.1.as_ref().is_none_or(|known| !known.will_wake(context.waker())) {
                state.1 = Some(context.waker().clone());
            }
            Poll::Pending
        })
        .await;
    }
}

/// An open connection and where it leads.
struct Open<S> {
    endpoint: Endpoint,
    stream: S,
    received: BytesMut,
    next_correlation: i32,
    /// Its session ends soon after this, so a new connection takes its place.
    until: Option<Instant>,
}

/// How a process introduces itself to another.
struct Caller {
    client_id: String,
    security: Security,
    /// The authorization settings that the other process must have too. A simulated process has none.
    introduction: Option<Introduction>,
    /// Why its last connection was refused, if it was.
    refusal: Option<String>,
}

/// Sends one request on a connection of its own.
///
/// # Errors
/// Why there is no response, in words for a person.
pub async fn call_once<P: Platform>(
    platform: &P,
    endpoint: Endpoint,
    security: Security,
    request: Request,
) -> Result<Response, String> {
    let mut caller = Caller { client_id: "tribunal".to_owned(), security, introduction: None, refusal: None };
    let mut call = Outgoing { endpoint, token: CallToken(0), request, deadline: Instant::START };
    let outcome = exchange(platform, &mut None, &mut call, &mut caller, &mut BytesMut::new()).await;
    outcome.map(|(response, _)| response).map_err(|error| caller.refusal.unwrap_or_else(|| error.to_string()))
}

/// Makes the calls of one conversation, one after the other, for ever.
pub(super) async fn converse<P: Platform>(
    platform: P,
    peer: Peer,
    inbox: Mailbox<Mail>,
    client_id: String,
    security: Security,
    introduction: Option<Introduction>,
) {
    let (mut caller, mut told) = (Caller { client_id, security, introduction, refusal: None }, None);
    let mut open: Option<Open<<P::Network as Network>::Stream>> = None;
    let mut sent = BytesMut::new();
    let mut alarm = Alarm::new(platform.clock().clone());
    loop {
        let since = platform.clock().now().mono;
        let mut call = peer.calls.receive().await;
        let has_rested = platform.clock().now().mono.since(since) >= RESTED;
        if peer.disconnect.take() || has_rested && open.as_mut().is_some_and(is_closed::<P::Network>) {
            open = None;
        }
        let (token, deadline) = (call.token, call.deadline);
        let outcome = {
            let exchange = pin!(exchange(&platform, &mut open, &mut call, &mut caller, &mut sent));
            let mut attempt = pin!(alarm.before(deadline, exchange).fuse());
            let mut gone = pin!(peer.disconnect.requested().fuse());
            select_biased! {
                outcome = attempt => outcome.unwrap_or(Err(CallError::TimedOut)),
                () = gone => Err(CallError::Disconnected),
            }
        };
        if outcome.is_err() {
            open = None;
        }
        // The machine tries again and again, and one message is enough.
        if caller.refusal != told {
            told.clone_from(&caller.refusal);
            told.iter().for_each(|cause| inbox.send(Mail::Refused(cause.clone())));
        }
        let (outcome, received) = match outcome {
            Ok((response, bytes)) => (Ok(response), Some((bytes, platform.clock().now().mono))),
            Err(error) => (Err(error), None),
        };
        inbox.send(Mail::Input { input: Input::Reply { token, outcome }, received });
    }
}

/// Whether something has come that answers no call: the end of the stream, as a rule.
fn is_closed<N: Network>(open: &mut Open<N::Stream>) -> bool {
    receive_frame::<N>(&mut open.stream, &mut open.received).now_or_never().is_some()
}

async fn exchange<P: Platform>(
    platform: &P,
    open: &mut Option<Open<<P::Network as Network>::Stream>>,
    call: &mut Outgoing,
    caller: &mut Caller,
    sent: &mut BytesMut,
) -> Result<(Response, usize), CallError> {
    let is_over = |until: Instant| platform.clock().now().mono >= until;
    if open.as_ref().is_none_or(|open| open.endpoint != call.endpoint || open.until.is_some_and(is_over)) {
        // On the heap: the rare connect would make the state of every call large.
        let (stream, until) = Box::pin(connect(platform, &call.endpoint, caller)).await?;
        let (endpoint, received) = (call.endpoint.clone(), BytesMut::new());
        *open = Some(Open { endpoint, stream, received, next_correlation: 0, until });
    }
    let Some(connection) = open.as_mut() else { return Err(CallError::Unreachable) };
    let key = call.request.key();
    let version = wire::client_version(key, None).ok_or(CallError::Malformed)?;
    let correlation = CorrelationId(connection.next_correlation);
    connection.next_correlation = connection.next_correlation.wrapping_add(1);
    sent.clear();
    wire::encode_own_request(
        Heading { key, version, correlation },
        Some(&caller.client_id),
        &mut call.request,
        sent,
    );
    send_all::<P::Network>(&mut connection.stream, sent).await.map_err(|_| CallError::Disconnected)?;
    let received = receive_frame::<P::Network>(&mut connection.stream, &mut connection.received).await;
    let frame = received.map_err(|_| CallError::Disconnected)?.map_err(|_| CallError::Malformed)?;
    let bytes = frame.len();
    match wire::decode_response(key, version, frame) {
        Ok((answered, response)) if answered == correlation => Ok((response, bytes)),
        Ok(_) | Err(_) => Err(CallError::Malformed),
    }
}

/// A connection, and when it must have logged in again.
async fn connect<P: Platform>(
    platform: &P,
    endpoint: &Endpoint,
    Caller { client_id, security, introduction, refusal }: &mut Caller,
) -> Result<(<P::Network as Network>::Stream, Option<Instant>), CallError> {
    let timeouts = Timeouts { connect: CONNECT_WITHIN, request: CONNECT_WITHIN };
    let opening = Opening { platform, endpoint, client_id, security, timeouts };
    let mut refused = |error| {
        if let ConnectionError::Refused(cause) | ConnectionError::NoToken(cause) = error {
            *refusal = Some(cause);
        }
        CallError::Unreachable
    };
    let (mut stream, next_login) = if !P::Network::ENCRYPTS
        || security.tls().is_none() && security.credentials().is_none()
    {
        let connected = platform.clock().timeout(CONNECT_WITHIN, platform.network().connect(endpoint)).await;
        (connected.flatten().map_err(|_| CallError::Unreachable)?, None)
    } else {
        let Opened { stream, next_login, .. } = opening.open().await.map_err(&mut refused)?;
        (stream, next_login)
    };
    if let Some(introduction) = introduction {
        opening.introduce(&mut stream, introduction).await.map_err(refused)?;
    }
    *refusal = None;
    Ok((stream, next_login))
}
