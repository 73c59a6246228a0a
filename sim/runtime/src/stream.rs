//! Sockets of the simulation, each bound to its host.
//!
//! A socket works and closes rightly wherever it is polled or dropped. One that outlives its simulation does nothing when dropped.
//!
//! A closed socket answers what still comes for it with a reset, so its peer fails at the next write after that.
//!
//! Between two hosts bytes go through the connection's flows. Its end is asked when a flow has ended: it knows whether that was a FIN or a
//! reset. Listeners, and connections of a host with itself, are turmoil-net's.

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::hint::cold_path;
use std::io;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tribunal_engine::wire::make_room;
use turmoil_net::shim::tokio::net::{TcpListener, TcpStream};

use super::core::Runtime;
use super::ends::Pair;
use super::flow::{Flow, Socket};
use super::host::HostId;
use super::stack::{address, far_socket};

/// A socket of a stack, which may be used or dropped only while its host is the current one.
struct InStack<T> {
    socket: Option<T>,
    runtime: Rc<Runtime>,
    host: HostId,
    /// The port that is reserved for it.
    port: Option<u16>,
}

impl<T> InStack<T> {
    fn new(runtime: &Rc<Runtime>, host: HostId, socket: T) -> Self {
        InStack { socket: Some(socket), runtime: Rc::clone(runtime), host, port: None }
    }

    /// One that keeps calls to other hosts off its port.
    fn at(runtime: &Rc<Runtime>, own: Socket, socket: T) -> io::Result<Self> {
        let mut it = InStack::new(runtime, own.host, socket);
        runtime.network.ends()?.reserve(own);
        it.port = Some(own.port);
        Ok(it)
    }

    fn get(&self) -> io::Result<&T> {
        self.runtime.network.stacks.enter(self.host)?;
        Ok(self.socket.as_ref().expect("it has its socket until it is dropped"))
    }

    fn get_mut(&mut self) -> io::Result<&mut T> {
        self.runtime.network.stacks.enter(self.host)?;
        Ok(self.socket.as_mut().expect("it has its socket until it is dropped"))
    }
}

impl<T> Drop for InStack<T> {
    fn drop(&mut self) {
        self.runtime.network.stacks.close(self.host, self.socket.take());
        if let Some(port) = self.port
            && let Ok(mut ends) = self.runtime.network.ends()
        {
            ends.release(Socket { host: self.host, port });
        }
    }
}

/// A connected socket.
pub struct SimStream {
    runtime: Rc<Runtime>,
    way: Way,
}

enum Way {
    /// To another host.
    Far {
        outgoing: Rc<Flow>,
        incoming: Rc<Flow>,
        /// Whether its own direction is closed.
        is_shut: bool,
    },
    /// From a host to itself.
    Within {
        stream: InStack<TcpStream>,
        /// Bytes that were read since a read last had to wait.
        taken: usize,
    },
}

impl SimStream {
    /// Connects `host` to `target`.
    pub(crate) async fn connect(runtime: &Rc<Runtime>, host: HostId, target: Socket) -> io::Result<Self> {
        let pair @ (own, _) = (runtime.network.ends()?.next_port(host)?, target);
        if target.host == host {
            let connect = InStack::new(runtime, host, Box::pin(TcpStream::connect(address(target))));
            let mut call = CallWithin { connect, is_done: false };
            let stream = poll_fn(|context| call.poll(context)).await?;
            return Ok(SimStream::within(InStack::at(runtime, own, stream)?));
        }
        let mut call = Call { runtime, pair, abandoned: Some(runtime.network.connect(pair)?) };
        poll_fn(|context| call.poll(context)).await?;
        Ok(SimStream::far(runtime, pair, true))
    }

    fn far(runtime: &Rc<Runtime>, pair: Pair, is_caller: bool) -> Self {
        let (outgoing, incoming) = runtime.network.flows(pair, is_caller);
        SimStream { runtime: Rc::clone(runtime), way: Way::Far { outgoing, incoming, is_shut: false } }
    }

    fn within(stream: InStack<TcpStream>) -> Self {
        SimStream { runtime: Rc::clone(&stream.runtime), way: Way::Within { stream, taken: 0 } }
    }

    /// The flow to read from, unless it is the end or the stack that knows what a read is to answer.
    fn incoming(&self) -> Option<&Rc<Flow>> {
        let Way::Far { incoming, .. } = &self.way else { return None };
        (!incoming.ended.get() || incoming.is_unread()).then_some(incoming)
    }

    /// The same for writes.
    fn outgoing(&self) -> Option<&Rc<Flow>> {
        let Way::Far { outgoing, incoming, is_shut: false, .. } = &self.way else { return None };
        (!incoming.is_gone()).then_some(outgoing)
    }

    /// A read that gets the sender's own buffer if it can.
    pub(crate) fn poll_receive(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut BytesMut,
    ) -> Poll<io::Result<usize>> {
        if let Some(incoming) = self.incoming() {
            return self.runtime.network.receive(self.runtime.now_nanos(), incoming, context, buffer).map(Ok);
        }
        cold_path();
        make_room(buffer);
        pin!(self.read_buf(buffer)).poll(context)
    }

    /// A write that gives the buffer away if it can.
    pub(crate) fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut BytesMut,
    ) -> Poll<io::Result<usize>> {
        if let Some(outgoing) = self.outgoing() {
            return self.runtime.network.take(outgoing, context, buffer).map(Ok);
        }
        cold_path();
        let sent = ready!(Pin::new(self).poll_write(context, buffer))?;
        buffer.advance(sent);
        Poll::Ready(Ok(sent))
    }
}

impl AsyncRead for SimStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(incoming) = self.incoming() {
            return self.runtime.network.read(self.runtime.now_nanos(), incoming, context, buffer).map(Ok);
        }
        let SimStream { runtime, way } = self.get_mut();
        match way {
            Way::Far { outgoing, .. } => runtime.network.ends()?.poll_closed(outgoing.sockets(), context),
            Way::Within { stream, taken } => {
                runtime.network.stacks.read(stream.get_mut()?, taken, context, buffer)
            }
        }
    }
}

impl AsyncWrite for SimStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if let Some(outgoing) = self.outgoing() {
            return self.runtime.network.write(outgoing, context, bytes).map(Ok);
        }
        let SimStream { runtime, way } = self.get_mut();
        match way {
            Way::Far { outgoing, .. } => {
                Poll::Ready(Err(runtime.network.ends()?.why_no_write(outgoing.sockets())))
            }
            Way::Within { stream, .. } => {
                runtime.network.stacks.note_news();
                Pin::new(stream.get_mut()?).poll_write(context, bytes)
            }
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut total = 0;
        for part in parts.iter().filter(|part| !part.is_empty()) {
            match self.as_mut().poll_write(context, part) {
                Poll::Ready(Ok(written)) => {
                    total += written;
                    if written < part.len() {
                        break;
                    }
                }
                // What was taken counts; the next call meets the same obstacle.
                Poll::Ready(Err(_)) | Poll::Pending if total > 0 => break,
                other => return other,
            }
        }
        Poll::Ready(Ok(total))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let SimStream { runtime, way } = self.get_mut();
        match way {
            Way::Far { outgoing, is_shut, .. } => {
                ready!(outgoing.drained(context));
                *is_shut = true;
                Poll::Ready(runtime.network.ends()?.shut(outgoing.sockets()))
            }
            Way::Within { stream, .. } => {
                runtime.network.stacks.note_news();
                Pin::new(stream.get_mut()?).poll_shutdown(context)
            }
        }
    }
}

impl Drop for SimStream {
    fn drop(&mut self) {
        if let Way::Far { outgoing, incoming, .. } = &self.way {
            self.runtime.network.close(&self.runtime, outgoing, incoming);
        }
    }
}

/// A connection to another host that is being made.
struct Call<'a> {
    runtime: &'a Runtime,
    pair: Pair,
    /// Tells the network that the process gave up. `None` once the handshake is over.
    abandoned: Option<Rc<Cell<bool>>>,
}

impl Call<'_> {
    fn poll(&mut self, context: &Context<'_>) -> Poll<io::Result<()>> {
        let mut ends = self.runtime.network.ends()?;
        let outcome = ready!(ends.poll_open(self.pair, context));
        self.abandoned = None;
        Poll::Ready(outcome.inspect_err(|_| ends.close(self.pair)))
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        if let Some(abandoned) = &self.abandoned
            && let Ok(mut ends) = self.runtime.network.ends()
        {
            abandoned.set(true);
            ends.close(self.pair);
        }
    }
}

/// A connection of a host with itself that is being made.
struct CallWithin<F> {
    connect: InStack<Pin<Box<F>>>,
    is_done: bool,
}

impl<F: Future<Output = io::Result<TcpStream>>> CallWithin<F> {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<F::Output> {
        let outcome = self.connect.get_mut()?.as_mut().poll(context);
        self.is_done = outcome.is_ready();
        self.connect.runtime.network.stacks.note_news();
        outcome
    }
}

impl<F> Drop for CallWithin<F> {
    fn drop(&mut self) {
        if !self.is_done {
            // The handshake is brought to its end first: a stack that is reset in the middle of it would keep the port for ever.
            self.connect.runtime.network.flush(&self.connect.runtime);
        }
    }
}

/// A listening socket.
pub struct SimListener {
    listener: InStack<TcpListener>,
    at: Socket,
}

impl SimListener {
    /// Listens on `at`.
    pub(crate) async fn bind(runtime: &Rc<Runtime>, at: Socket) -> io::Result<Self> {
        let at = if at.port == 0 { runtime.network.ends()?.next_port(at.host)? } else { at };
        if runtime.network.ends()?.keeps_listeners_off(at) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        runtime.network.stacks.enter(at.host)?;
        // Ready at its first poll, so the current host is still the right one.
        let listener = InStack::at(runtime, at, TcpListener::bind(address(at)).await?)?;
        Ok(SimListener { listener, at })
    }

    /// The next connection.
    pub(crate) async fn accept(&self) -> io::Result<SimStream> {
        let (stream, peer) = poll_fn(|context| self.listener.get()?.poll_accept(context)).await?;
        let runtime = &self.listener.runtime;
        let Some(peer) = far_socket(peer) else {
            return Ok(SimStream::within(InStack::new(runtime, self.at.host, stream)));
        };
        let heard = runtime.network.stacks.take_out(stream, self.at, peer);
        runtime.network.ends()?.accept((self.at, peer), heard);
        Ok(SimStream::far(runtime, (self.at, peer), false))
    }
}
