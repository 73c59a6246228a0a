//! The task of a connection: connects, agrees on versions, then moves bytes until it ends.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;
use tokio::io::{AsyncWrite as _, AsyncWriteExt as _};

use super::{CallError, ConnectionError, Shared, Timeouts};
use crate::client::signal::within;
use crate::driver::platform::receive_frame;
use crate::driver::{Alarm, Clock, Network, Platform};
use crate::error::ErrorCode;
use crate::id::{CorrelationId, Endpoint};
use crate::message::{ApiKey, ApiVersionsRequest, ApiVersionsResponse, Request};
use crate::wire::{
    FRAME_BYTES_MAX, RequestHeader, decode_response, decode_throttled_response, encode_request, split_frame,
};

/// The version of ApiVersions asked first.
const API_VERSIONS_FIRST: i16 = 3;

/// Runs the connection to its end.
pub(super) async fn run<P: Platform>(
    platform: P,
    endpoint: Endpoint,
    shared: Rc<Shared>,
    timeouts: Timeouts,
) {
    let why = {
        let opening = open(&platform, &endpoint, &shared.client_id, timeouts);
        let mut opening = pin!(opening.fuse());
        let mut closed = pin!(until_closed(&shared).fuse());
        let opened = futures_util::select_biased! {
            () = closed => return,
            opened = opening => opened,
        };
        match opened {
            Err(why) => why,
            Ok((stream, versions)) => {
                shared.opened(versions);
                let alarm = Alarm::new(platform.clock().clone());
                let mut transfer: Transfer<'_, P::Network, _> = Transfer {
                    stream,
                    shared: &shared,
                    alarm,
                    writing: BytesMut::new(),
                    reading: BytesMut::new(),
                };
                poll_fn(|context| transfer.poll(context)).await
            }
        }
    };
    shared.state.borrow_mut().lost_at = Some(platform.clock().now().mono);
    shared.close(&why);
}

async fn until_closed(shared: &Shared) {
    poll_fn(|context| {
        while shared.work.poll(context).is_ready() {
            if shared.is_closed() {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    })
    .await;
}

type Opened<P> = (<<P as Platform>::Network as Network>::Stream, ApiVersionsResponse);

async fn open<P: Platform>(
    platform: &P,
    endpoint: &Endpoint,
    client_id: &str,
    timeouts: Timeouts,
) -> Result<Opened<P>, ConnectionError> {
    let mut stream = within(platform.clock(), timeouts.connect, platform.network().connect(endpoint))
        .await
        .ok_or(ConnectionError::ConnectTimeout)?
        .map_err(|error| ConnectionError::Connect(error.kind()))?;
    let versions = within(platform.clock(), timeouts.request, agree::<P::Network>(&mut stream, client_id))
        .await
        .ok_or(ConnectionError::ConnectTimeout)??;
    Ok((stream, versions))
}

/// Asks for the broker's versions: with version 3, and with version 0 if the broker does not know that (KIP-511).
async fn agree<N: Network>(
    stream: &mut N::Stream,
    client_id: &str,
) -> Result<ApiVersionsResponse, ConnectionError> {
    let request = Request::from(ApiVersionsRequest {
        client_software_name: "tribunal".to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
        ..ApiVersionsRequest::default()
    });
    let mut reading = BytesMut::new();
    for version in [API_VERSIONS_FIRST, 0] {
        // Correlation ids below zero are never given to other requests.
        let correlation = CorrelationId(-1 - i32::from(version));
        let key = ApiKey::ApiVersions;
        let header = RequestHeader { key, version, correlation, client_id: Some(client_id.to_owned()) };
        let mut out = BytesMut::new();
        encode_request(&header, &request, &mut out);
        stream.write_all(&out).await.map_err(io_error)?;
        stream.flush().await.map_err(io_error)?;
        let frame = receive_frame::<N>(stream, &mut reading).await.map_err(io_error)?.map_err(malformed)?;
        let (answered, response) = decode_response(key, version, frame).map_err(malformed)?;
        if answered != correlation {
            return Err(ConnectionError::Malformed("it answers another request".to_owned()));
        }
        let response =
            ApiVersionsResponse::try_from(response).map_err(|key| malformed(format!("{key:?}")))?;
        match response.error {
            ErrorCode::None => return Ok(response),
            ErrorCode::UnsupportedVersion => {}
            error => return Err(malformed(error)),
        }
    }
    Err(ConnectionError::Unsupported(ApiKey::ApiVersions))
}

#[expect(clippy::needless_pass_by_value, reason = "the shape map_err wants")]
fn io_error(error: io::Error) -> ConnectionError {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset => {
            ConnectionError::Disconnected
        }
        kind => ConnectionError::Io(kind),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "the shape map_err wants")]
fn malformed(problem: impl ToString) -> ConnectionError {
    ConnectionError::Malformed(problem.to_string())
}

/// An open connection.
struct Transfer<'a, N: Network, C: Clock> {
    stream: N::Stream,
    shared: &'a Shared,
    alarm: Alarm<C>,
    writing: BytesMut,
    reading: BytesMut,
}

impl<N: Network, C: Clock> Transfer<'_, N, C> {
    /// Moves what can be moved. Ends with the reason why the connection is over.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<ConnectionError> {
        // Only a signal that is not raised remembers whom to wake.
        while self.shared.work.poll(context).is_ready() {}
        loop {
            if self.shared.is_closed() {
                return Poll::Ready(ConnectionError::Closed);
            }
            let moved = self.write(context).and_then(|()| self.read(context));
            if let Err(why) = moved {
                return Poll::Ready(why);
            }
            let next = self.shared.state.borrow().next_deadline();
            self.alarm.set(next.map(|(deadline, _)| deadline));
            std::task::ready!(self.alarm.poll(context));
            if let Some(why) = self.overdue() {
                return Poll::Ready(why);
            }
        }
    }

    fn overdue(&self) -> Option<ConnectionError> {
        let (deadline, key) = self.shared.state.borrow().next_deadline()?;
        (deadline <= self.alarm.now()).then_some(ConnectionError::RequestTimeout(key))
    }

    fn write(&mut self, context: &mut Context<'_>) -> Result<(), ConnectionError> {
        let mut flush = false;
        loop {
            if self.writing.is_empty() {
                let mut state = self.shared.state.borrow_mut();
                if state.outgoing.is_empty() {
                    break;
                }
                // The emptied buffer goes back, so that two buffers serve for ever.
                std::mem::swap(&mut self.writing, &mut state.outgoing);
            }
            match if_ready(N::poll_send(&mut self.stream, context, &mut self.writing))? {
                Some(0) => return Err(ConnectionError::Disconnected),
                Some(count) => {
                    flush = true;
                    self.shared.state.borrow_mut().written += count as u64;
                }
                None => break,
            }
        }
        if flush {
            // A flush that is pending is tried again with the next write; sockets flush at once.
            if_ready(Pin::new(&mut self.stream).poll_flush(context))?;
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
            self.shared.client.raise();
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
        self.shared.client.raise();
        result
    }
}

/// What the socket gave, if it did not have to wait.
fn if_ready<T>(polled: Poll<io::Result<T>>) -> Result<Option<T>, ConnectionError> {
    match polled {
        Poll::Ready(Ok(value)) => Ok(Some(value)),
        Poll::Ready(Err(error)) => Err(io_error(error)),
        Poll::Pending => Ok(None),
    }
}
