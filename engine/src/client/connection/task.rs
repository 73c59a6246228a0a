//! The task of a connection: opens it, then moves bytes until it ends.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;
use tokio::io::AsyncWrite as _;

use super::{CallError, ConnectionError, Shared, Timeouts};
use crate::client::Setbacks;
use crate::driver::opening::{Opened, Opening, io_error, malformed};
use crate::driver::{Alarm, Clock, Network, Platform};
use crate::id::Endpoint;
use crate::time::Instant;
use crate::wire::{FRAME_BYTES_MAX, decode_throttled_response, split_frame};

/// Runs the connection to its end.
pub(super) async fn run<P: Platform>(
    platform: P,
    endpoint: Endpoint,
    shared: Rc<Shared>,
    timeouts: Timeouts,
) {
    let client = &shared.client;
    let opening = Opening {
        platform: &platform,
        endpoint: &endpoint,
        client_id: &client.id,
        security: &client.security,
        timeouts,
    };
    let Some(opened) = unless_closed(&shared, opening.open()).await else { return };
    let has_opened = opened.is_ok();
    let (why, has_response) = match opened {
        Ok(opened) => serve(&opening, &shared, opened).await,
        Err(why) => (why, false),
    };
    let note = |why: &ConnectionError| {
        if let ConnectionError::Refused(cause) = why {
            client.refusal.note(cause);
        }
    };
    note(&why);
    if has_opened && why != ConnectionError::Closed {
        client.setbacks.update(|all| Setbacks { disconnects: all.disconnects + 1, ..all });
    }
    shared.state.borrow_mut().lost_at = Some(platform.clock().now().mono);
    shared.close(&why);
    if P::Network::ENCRYPTS
        && why == ConnectionError::Disconnected
        && !has_response
        && let Some(why) = Box::pin(opening.diagnose(has_opened)).await
    {
        note(&why);
        client.signal.raise();
    }
}

/// Returns why the connection is over, and whether it has brought any response.
async fn serve<P: Platform>(
    opening: &Opening<'_, P>,
    shared: &Shared,
    Opened { stream, versions, next_login }: Opened<P>,
) -> (ConnectionError, bool) {
    shared.opened(versions);
    let mut transfer: Transfer<'_, P::Network, _> = Transfer {
        stream,
        shared,
        alarm: Alarm::new(opening.platform.clock().clone()),
        writing: BytesMut::new(),
        reading: BytesMut::new(),
        is_flushed: true,
        has_response: false,
        next_login,
    };
    loop {
        if let Err(why) = poll_fn(|context| transfer.poll(context)).await {
            return (why, transfer.has_response);
        }
        let versions = shared.state.borrow().versions.clone().unwrap_or_default();
        let login = Box::pin(opening.log_in(&mut transfer.stream, &versions, false));
        match unless_closed(shared, login).await.unwrap_or(Err(ConnectionError::Closed)) {
            Ok(next) => transfer.resume(next),
            Err(why) => return (why, true),
        }
    }
}

/// What `work` gives, unless the client closes the connection first.
async fn unless_closed<T>(shared: &Shared, work: impl Future<Output = T>) -> Option<T> {
    let closed = poll_fn(|context| {
        while shared.work.poll(context).is_ready() {
            if shared.is_closed() {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    });
    let (mut work, mut closed) = (pin!(work.fuse()), pin!(closed.fuse()));
    futures_util::select_biased! {
        () = closed => None,
        result = work => Some(result),
    }
}

/// An open connection.
struct Transfer<'a, N: Network, C: Clock> {
    stream: N::Stream,
    shared: &'a Shared,
    alarm: Alarm<C>,
    writing: BytesMut,
    reading: BytesMut,
    is_flushed: bool,
    has_response: bool,
    /// From then on, new requests wait for a new login.
    next_login: Option<Instant>,
}

impl<N: Network, C: Clock> Transfer<'_, N, C> {
    /// Moves what can be moved. Ends when it is time to log in again, or with the reason why the connection is over.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        // Only a signal that is not raised remembers whom to wake.
        while self.shared.work.poll(context).is_ready() {}
        loop {
            if self.shared.is_closed() {
                return Poll::Ready(Err(ConnectionError::Closed));
            }
            let awaits_login = self.next_login.is_some_and(|at| at <= self.alarm.now());
            self.write(context, awaits_login)?;
            self.read(context)?;
            if awaits_login && self.can_log_in() {
                return Poll::Ready(Ok(()));
            }
            let next = self.shared.state.borrow().next_deadline();
            self.alarm.set(next.map(|(deadline, _)| deadline));
            std::task::ready!(self.alarm.poll(context));
            if let Some(why) = self.overdue() {
                return Poll::Ready(Err(why));
            }
        }
    }

    /// Whether requests wait for a login, and all earlier ones have ended. A broker accepts a login after the session's end, too.
    fn can_log_in(&self) -> bool {
        let state = self.shared.state.borrow();
        let is_idle = self.writing.is_empty() && self.is_flushed;
        is_idle
            && !state.outgoing.is_empty()
            && state.answered.front().is_none_or(|first| first.end > state.written)
    }

    /// Goes on after a login. The requests that have waited for it are sent, however short the session is.
    fn resume(&mut self, next_login: Option<Instant>) {
        self.next_login = next_login;
        std::mem::swap(&mut self.writing, &mut self.shared.state.borrow_mut().outgoing);
    }

    fn overdue(&self) -> Option<ConnectionError> {
        let (deadline, key) = self.shared.state.borrow().next_deadline()?;
        (deadline <= self.alarm.now()).then_some(ConnectionError::RequestTimeout(key))
    }

    fn write(&mut self, context: &mut Context<'_>, awaits_login: bool) -> Result<(), ConnectionError> {
        loop {
            if self.writing.is_empty() {
                let mut state = self.shared.state.borrow_mut();
                if state.outgoing.is_empty() || awaits_login {
                    break;
                }
                // The emptied buffer goes back, so that two buffers serve for ever.
                std::mem::swap(&mut self.writing, &mut state.outgoing);
            }
            match if_ready(N::poll_send(&mut self.stream, context, &mut self.writing))? {
                Some(0) => return Err(ConnectionError::Disconnected),
                Some(count) => {
                    self.is_flushed = false;
                    self.shared.state.borrow_mut().written += count as u64;
                }
                None => break,
            }
        }
        if !self.is_flushed && if_ready(Pin::new(&mut self.stream).poll_flush(context))?.is_some() {
            self.is_flushed = true;
            self.complete_unanswered();
        }
        Ok(())
    }

    fn complete_unanswered(&self) {
        let mut any = false;
        loop {
            let done = {
                let state = &mut *self.shared.state.borrow_mut();
                let written = state.written;
                state.unanswered.pop_front_if(|waiting| waiting.end <= written)
            };
            let Some(done) = done else { break };
            // Nobody may be waiting any more.
            let _ = done.reply.send(Ok(None));
            any = true;
        }
        if any {
            self.shared.client.signal.raise();
        }
    }

    fn read(&mut self, context: &mut Context<'_>) -> Result<(), ConnectionError> {
        loop {
            match if_ready(N::poll_receive(&mut self.stream, context, &mut self.reading))? {
                Some(0) => return Err(ConnectionError::Disconnected),
                Some(_) => {}
                None => return Ok(()),
            }
            while let Some(frame) = split_frame(&mut self.reading, FRAME_BYTES_MAX).map_err(malformed)? {
                self.has_response = true;
                self.answer(frame)?;
            }
        }
    }

    fn answer(&self, frame: Bytes) -> Result<(), ConnectionError> {
        let waiting = self.shared.state.borrow_mut().answered.pop_front();
        let Some(waiting) = waiting else {
            return Err(ConnectionError::Malformed("a response that nobody asked for".to_owned()));
        };
        let answer = match decode_throttled_response(waiting.key, waiting.version, frame) {
            Ok((correlation, response, wait)) if correlation == waiting.correlation => {
                if !wait.is_zero() {
                    self.shared.state.borrow_mut().quiet_until = self.alarm.now().after(wait);
                    self.shared
                        .client
                        .setbacks
                        .update(|all| Setbacks { throttled: all.throttled + wait, ..all });
                }
                Ok(response)
            }
            Ok((correlation, ..)) => {
                let expected = waiting.correlation;
                Err(malformed(format!("correlation id {correlation} where {expected} is due")))
            }
            Err(problem) => Err(malformed(problem)),
        };
        let result = answer.as_ref().map(|_| ()).map_err(Clone::clone);
        let reply = answer.map(Some).map_err(|why| CallError { why, sent: true });
        // Nobody may be waiting any more.
        let _ = waiting.reply.send(reply);
        self.shared.client.signal.raise();
        result
    }
}

/// What the socket gave, if it did not have to wait.
fn if_ready<T>(polled: Poll<io::Result<T>>) -> Result<Option<T>, ConnectionError> {
    match polled {
        Poll::Ready(Ok(value)) => Ok(Some(value)),
        Poll::Ready(Err(error)) => Err(io_error(&error)),
        Poll::Pending => Ok(None),
    }
}
