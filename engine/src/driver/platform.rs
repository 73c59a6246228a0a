//! The four small traits a platform implements, and [`Platform`], which bundles them.
//!
//! Everything is single-threaded and `!Send`. A platform hands out cheap clones of itself.

use std::future::{Future, poll_fn};
use std::io;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use futures_util::FutureExt as _;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tribunal_security::server::Acceptor;
use tribunal_security::tls::Connector;

use super::ProcessSecurity;
use crate::id::{ConnectionId, Endpoint};
use crate::storage::Disk;
use crate::time::{Duration, Instant, Now};
use crate::wire::{FRAME_BYTES_MAX, FrameError, Part, Parts, make_room, split_frame};

/// Sockets.
pub trait Network: Clone + 'static {
    /// A listening socket.
    type Listener: 'static;
    /// A connected socket.
    type Stream: AsyncRead + AsyncWrite + Unpin + 'static;

    /// Whether answers to fetches are sent in parts ([`Network::send_parts`]), so that records need not be copied together. Not
    /// so in a simulation: there each slice would travel on its own. Where it is not so, the disk hands out no
    /// ranges of files.
    const GATHERS: bool = false;

    /// Whether [`Network::poll_receive`] reads into the buffer that it is given, which so grows to the size of the largest request.
    const FILLS_BUFFERS: bool = true;

    /// Whether it has [`Network::encrypt`]. A simulation does not, because TLS draws on the randomness of the system.
    const ENCRYPTS: bool = false;

    /// Listens on `endpoint`.
    ///
    /// # Errors
    /// The port is taken or the address is not ours.
    fn bind(&self, endpoint: &Endpoint) -> impl Future<Output = io::Result<Self::Listener>>;

    /// The next connection.
    ///
    /// # Errors
    /// The listener is broken.
    fn accept(&self, listener: &Self::Listener) -> impl Future<Output = io::Result<Self::Stream>>;

    /// Connects to `endpoint`. May take for ever: callers bring their own timeout.
    ///
    /// # Errors
    /// Refused or unreachable.
    fn connect(&self, endpoint: &Endpoint) -> impl Future<Output = io::Result<Self::Stream>>;

    /// The same connection after a TLS handshake with `host`. What is sent on it must be flushed.
    ///
    /// # Errors
    /// As for [`Connector::connect`].
    fn encrypt(
        _stream: Self::Stream,
        _tls: &Connector,
        _host: &str,
    ) -> impl Future<Output = io::Result<Self::Stream>> {
        async { Err(io::ErrorKind::Unsupported.into()) }
    }

    /// The same for a connection that was accepted, and the user that its certificate names.
    ///
    /// # Errors
    /// As for [`Acceptor::accept`].
    fn accept_encrypted(
        _stream: Self::Stream,
        _tls: &Acceptor,
    ) -> impl Future<Output = io::Result<(Self::Stream, Option<String>)>> {
        async { Err(io::ErrorKind::Unsupported.into()) }
    }

    /// TLS and SASL of the broker or controller that has this network.
    fn security(&self) -> Option<&ProcessSecurity> {
        None
    }

    /// The other end of a connection that is not encrypted yet; none where nobody has an address.
    fn address(_stream: &Self::Stream) -> Option<IpAddr> {
        None
    }

    /// Adds what has arrived to `buffer`, and says how many bytes; none if the other side has closed. A network whose bytes lie in
    /// buffers already may put one of those in its place, and copy nothing.
    fn poll_receive(
        stream: &mut Self::Stream,
        context: &mut Context<'_>,
        buffer: &mut BytesMut,
    ) -> Poll<io::Result<usize>> {
        make_room(buffer);
        pin!(stream.read_buf(buffer)).poll(context)
    }

    /// Sends from the front of `buffer`, takes that out, and says how many bytes. Likewise, a network may take the buffer itself
    /// and leave an empty one.
    fn poll_send(
        stream: &mut Self::Stream,
        context: &mut Context<'_>,
        buffer: &mut BytesMut,
    ) -> Poll<io::Result<usize>> {
        let sent = ready!(Pin::new(stream).poll_write(context, buffer))?;
        buffer.advance(sent);
        Poll::Ready(Ok(sent))
    }

    /// Sends an answer, part by part.
    ///
    /// # Errors
    /// The connection is over, or a file did not yield what was promised: then the answer is cut short and the
    /// connection of no use any more. `Unsupported` for a file, unless the network can.
    fn send_parts(stream: &mut Self::Stream, mut parts: Parts) -> impl Future<Output = io::Result<()>> {
        async move {
            while let Some(part) = parts.next_part() {
                match part {
                    Part::Memory(mut slices) => stream.write_all_buf(&mut slices).await?,
                    Part::File(_) => return Err(io::ErrorKind::Unsupported.into()),
                }
            }
            Ok(())
        }
    }
}

/// Waits for [`Network::poll_receive`].
pub(crate) fn receive<N: Network>(
    stream: &mut N::Stream,
    buffer: &mut BytesMut,
) -> impl Future<Output = io::Result<usize>> {
    poll_fn(|context| N::poll_receive(stream, context, buffer))
}

/// The next frame of an answer, or why the bytes are none. What has arrived behind it stays in `buffer`.
///
/// # Errors
/// The connection is over; `UnexpectedEof` if the other side has closed it.
pub(crate) async fn receive_frame<N: Network>(
    stream: &mut N::Stream,
    buffer: &mut BytesMut,
) -> io::Result<Result<Bytes, FrameError>> {
    loop {
        if let Some(frame) = split_frame(buffer, FRAME_BYTES_MAX).transpose() {
            return Ok(frame);
        }
        if receive::<N>(stream, buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}

/// Sends all of `buffer`, and leaves it empty.
pub(crate) fn send_all<N: Network>(
    stream: &mut N::Stream,
    buffer: &mut BytesMut,
) -> impl Future<Output = io::Result<()>> {
    poll_fn(|context| {
        while !buffer.is_empty() {
            if ready!(N::poll_send(stream, context, buffer))? == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
        }
        if N::ENCRYPTS { Pin::new(&mut *stream).poll_flush(context) } else { Poll::Ready(Ok(())) }
    })
}

/// A request or a response that a processor has to handle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Work {
    /// Its size.
    pub bytes: usize,
    /// When it arrived. A free core could have begun then.
    pub arrived: Instant,
    /// The connection of a request. The requests of one connection are handled one at a time.
    pub connection: Option<ConnectionId>,
}

/// Time, and the processor that work takes its time on.
pub trait Clock: Clone + 'static {
    /// Samples both clocks.
    fn now(&self) -> Now;

    /// Ends at `deadline`, or at once if it has passed.
    fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> + 'static;

    /// Ends after `duration`.
    fn sleep(&self, duration: Duration) -> impl Future<Output = ()> + 'static {
        self.sleep_until(self.now().mono.after(duration))
    }

    /// What `work` gives, unless it takes longer than `limit`.
    ///
    /// # Errors
    /// [`io::ErrorKind::TimedOut`]; the work is dropped then.
    fn timeout<T>(
        &self,
        limit: Duration,
        work: impl Future<Output = T>,
    ) -> impl Future<Output = io::Result<T>> {
        async move {
            let mut work = pin!(work.fuse());
            let mut elapsed = pin!(self.sleep(limit).fuse());
            futures_util::select_biased! {
                result = work => Ok(result),
                () = elapsed => Err(io::Error::new(io::ErrorKind::TimedOut, "it took too long")),
            }
        }
    }

    /// Ends when the processor has done this work. Real platforms return at once:
    /// there the work itself takes the time. A simulation charges its cost model and queues.
    fn work(&self, work: Work) -> impl Future<Output = ()>;
}

/// Tasks.
pub trait Spawner: Clone + 'static {
    /// Whether [`Spawner::compute`] lets the tasks go on meanwhile. Not so in a simulation: there the work itself takes no time.
    const HAS_THREADS: bool = false;

    /// Runs `task` beside the others. `name` is for traces.
    fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + 'static);

    /// What `work` gives, which keeps a processor busy for long.
    fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> {
        async { work() }
    }

    /// Asked by a task that goes on and on: ends at once, or after the others had their turn. In a simulation the work itself
    /// takes no time, and nobody has to wait for it.
    fn take_turns(&self) -> impl Future<Output = ()> {
        std::future::ready(())
    }

    /// Asked before work that can wait: ends after the requests that have arrived had their turn. In a simulation it ends at
    /// once, for the same reason.
    fn give_way(&self) -> impl Future<Output = ()> {
        std::future::ready(())
    }

    /// Told that work which can wait has just held up requests for so long: they get as much time before [`Spawner::give_way`]
    /// ends again. One turn would not do, since a write with `acks=all` needs several, and other brokers' in between.
    fn held_up(&self, _took: Duration) {}
}

/// The four together.
pub trait Platform: Clone + 'static {
    /// Its sockets.
    type Network: Network;
    /// Its disk.
    type Disk: Disk;
    /// Its clocks.
    type Clock: Clock;
    /// Its tasks.
    type Spawner: Spawner;

    /// Its sockets.
    fn network(&self) -> &Self::Network;
    /// Its disk.
    fn disk(&self) -> &Self::Disk;
    /// Its clocks.
    fn clock(&self) -> &Self::Clock;
    /// Its tasks.
    fn spawner(&self) -> &Self::Spawner;
}
