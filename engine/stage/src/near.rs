//! The client's end of a connection through the gateway.

use std::cell::Cell;
use std::collections::VecDeque;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::{Either, select};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tribunal_engine::driver::real::Socket;
use tribunal_engine::wire;

use crate::stage::Shared;

const READ_BYTES: usize = 64 << 10;
/// So much is read ahead of the request that is being served.
const AHEAD_BYTES: usize = 4 << 20;

/// It is also read while a request is served, to notice at once that the client is gone.
pub(crate) struct Near<'s> {
    pub(crate) shared: &'s Shared,
    client: Option<usize>,
    stream: Socket,
    opened: Duration,
    received: BytesMut,
    /// The length of each part of `received`, and when it came.
    arrivals: VecDeque<(usize, Duration)>,
    pub(crate) closed: Rc<Cell<Option<Duration>>>,
    /// Whether closing it counts as [`hung_up`](crate::ClientState::hung_up).
    pub(crate) is_engaged: Rc<Cell<bool>>,
}

impl<'s> Near<'s> {
    pub(crate) fn new(
        shared: &'s Shared,
        client: Option<usize>,
        stream: Socket,
        opened: Duration,
    ) -> Near<'s> {
        let (received, arrivals, closed, is_engaged) = Default::default();
        Near { shared, client, stream, opened, received, arrivals, closed, is_engaged }
    }

    async fn read(&mut self) {
        self.received.reserve(READ_BYTES);
        let (read, now) = (self.stream.read_buf(&mut self.received).await, self.shared.now());
        if let Ok(length @ 1..) = read {
            self.arrivals.push_back((length, now));
            return self.shared.observe(self.client, |own| own.connected = Some((now, self.opened)));
        }
        self.closed.set(Some(now));
        self.shared.observe(self.client.filter(|_| self.is_engaged.get()), |own| own.hung_up = Some(now));
    }

    pub(crate) async fn write(&mut self, frame: &[u8]) -> Option<()> {
        self.stream.write_all(frame).await.and(self.stream.flush().await).ok()
    }

    pub(crate) async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        while self.closed.get().is_none() && self.received.len() < AHEAD_BYTES {
            if let Either::Left((done, _)) = select(work.as_mut(), pin!(self.read())).await {
                return done;
            }
        }
        work.await
    }

    /// A request that is read already, and when its last byte came.
    pub(crate) fn take_request(&mut self) -> Result<Option<(Bytes, Duration)>, wire::FrameError> {
        let Some(frame) = wire::split_frame(&mut self.received, wire::FRAME_BYTES_MAX)? else {
            return Ok(None);
        };
        let (mut left, mut arrived) = (frame.len() + size_of::<i32>(), self.opened);
        while left > 0
            && let Some((length, at)) = self.arrivals.pop_front()
        {
            if length > left {
                self.arrivals.push_front((length - left, at));
            }
            (left, arrived) = (left.saturating_sub(length), at);
        }
        Ok(Some((frame, arrived)))
    }

    /// Requests that came before the client closed its connection are still served, as by a broker.
    pub(crate) async fn next_request(&mut self, far: &TcpStream) -> Option<(Bytes, Duration)> {
        loop {
            match self.take_request().ok()? {
                Some(request) => return Some(request),
                None if self.closed.get().is_some() => return None,
                None => {}
            }
            if let Either::Left(_) = select(pin!(far.peek(&mut [0])), pin!(self.read())).await {
                return None;
            }
        }
    }
}
