//! A flow: one direction of one connection.
//!
//! Keeps the bytes themselves, at the sender and at the receiver, the
//! order of messages, the window, and whether somebody still reads at the far end.
//! Does not know when a message arrives; `network` does.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, BytesMut};
use tokio::io::ReadBuf;
use tribunal_engine::wire::make_room;

use super::host::HostId;
use super::link::FaultId;
use super::tcp::TcpPath;
use super::window::{Limits, SocketBuffers, Window};

/// Largest payload of a packet: the window of TCP's headers, without scaling.
pub(crate) const PAYLOAD_MAX: u32 = 65_535;

/// A port of a host.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Socket {
    pub(crate) host: HostId,
    pub(crate) port: u16,
}

/// One read takes so many bytes out of a socket, or as many as the reader has already. What it leaves is unread, and makes a
/// close a reset.
const READ_BYTES: usize = 16 * 1024;

/// Buffers that readers are done with. A message travels in the buffer that it was written into, and its sender gets one of these.
#[derive(Default)]
pub(crate) struct BufferPool(RefCell<Vec<BytesMut>>);

impl BufferPool {
    const COUNT_MAX: usize = 16;
    const BYTES_MIN: usize = 2 * 1024;
    const BYTES_MAX: usize = 16 * 1024;

    pub(crate) fn take(&self) -> BytesMut {
        self.0.borrow_mut().pop().unwrap_or_else(|| BytesMut::with_capacity(Self::BYTES_MIN))
    }

    /// Keeps an empty buffer that nobody else has a part of.
    pub(crate) fn keep(&self, mut buffer: BytesMut) {
        let mut spares = self.0.borrow_mut();
        // Its capacity does not tell: it may be one piece of a large write.
        let is_large = buffer.try_reclaim(Self::BYTES_MAX + 1);
        if !is_large && buffer.capacity() >= Self::BYTES_MIN && spares.len() < Self::COUNT_MAX {
            spares.push(buffer);
        }
    }
}

/// Takes back the room of the frames that were split off an empty buffer. False if one of them still lives.
pub(crate) fn reclaim(buffer: &mut BytesMut) -> bool {
    buffer.try_reclaim(buffer.capacity() + 1)
}

/// What the sender wrote and the network has not taken.
#[derive(Default)]
struct Outgoing {
    bytes: BytesMut,
    /// Whether the network knows that there is something to send.
    listed: bool,
    /// Whether the window is full.
    waits: bool,
    writer: Option<Waker>,
}

/// What has arrived and is unread.
#[derive(Default)]
struct Incoming {
    messages: VecDeque<BytesMut>,
    closed: bool,
    /// Kept from one wait to the next: it is nearly always the same.
    reader: Option<Waker>,
    waits: bool,
}

impl Incoming {
    fn wait<T>(&mut self, context: &Context<'_>) -> Poll<T> {
        if self.reader.as_ref().is_none_or(|reader| !reader.will_wake(context.waker())) {
            self.reader = Some(context.waker().clone());
        }
        self.waits = true;
        Poll::Pending
    }

    fn wake_reader(&mut self) {
        if std::mem::take(&mut self.waits)
            && let Some(reader) = &self.reader
        {
            reader.wake_by_ref();
        }
    }
}

/// One direction of one connection.
pub(crate) struct Flow {
    pub(crate) from: Socket,
    pub(crate) to: Socket,
    outgoing: RefCell<Outgoing>,
    incoming: RefCell<Incoming>,
    pub(crate) window: RefCell<Window>,
    /// The sockets that carry it on the turmoil network.
    pub(crate) tcp: OnceCell<TcpPath>,
    /// When the network looks whether acknowledgments have opened the full window.
    pub(crate) resumes: Cell<Option<u64>>,
    /// Whether its sender has closed the socket, and so has sent everything whatever the window was.
    pub(crate) is_flushed: Cell<bool>,
    /// The partition that holds its acknowledgments, and the segments that have arrived since it began.
    pub(crate) unacknowledged: Cell<Option<(FaultId, u64)>>,
    /// When the last message arrives: none may overtake it.
    last_arrival: Cell<u64>,
    /// Until then every packet waits: an earlier one was held.
    pub(crate) barrier: Cell<u64>,
    /// The fault that holds all its packets, if one does.
    pub(crate) stalled: Cell<Option<FaultId>>,
    /// Whether its sender has sent its last packet of the handshake.
    pub(crate) established: Cell<bool>,
    /// Whether the sender has closed its direction.
    pub(crate) finished: Cell<bool>,
    /// Whether a FIN or a reset has arrived: the receiver's end knows what a read is to answer.
    pub(crate) ended: Cell<bool>,
    /// Whether a packet of it went with its sender's power: what was sent after it lies behind a gap.
    pub(crate) cut_short: Cell<bool>,
    /// Whether the receiver's socket is gone for good.
    gone: Cell<bool>,
    /// Whether it went with its process, while the machine lives.
    pub(crate) orphaned: Cell<bool>,
    /// Whether the process that opened the connection gave up before it stood.
    pub(crate) abandoned: RefCell<Rc<Cell<bool>>>,
}

impl Flow {
    fn new(from: Socket, to: Socket) -> Self {
        Flow {
            from,
            to,
            outgoing: RefCell::default(),
            incoming: RefCell::default(),
            window: RefCell::new(Window::new(Limits::between(
                SocketBuffers::default(),
                SocketBuffers::default(),
                0,
            ))),
            tcp: OnceCell::new(),
            resumes: Cell::new(None),
            is_flushed: Cell::new(false),
            unacknowledged: Cell::new(None),
            last_arrival: Cell::new(0),
            barrier: Cell::new(0),
            stalled: Cell::new(None),
            established: Cell::new(false),
            finished: Cell::new(false),
            ended: Cell::new(false),
            cut_short: Cell::new(false),
            gone: Cell::new(false),
            orphaned: Cell::new(false),
            abandoned: RefCell::new(Rc::default()),
        }
    }

    /// How many of the bytes that the sender writes its socket has room for.
    fn room_for(&self, context: &Context<'_>, bytes: usize) -> Poll<usize> {
        let (outgoing, room) = (&mut *self.outgoing.borrow_mut(), self.window.borrow().limits().unsent);
        let taken = bytes.min(room.saturating_sub(outgoing.bytes.len()));
        if taken == 0 && bytes > 0 {
            outgoing.writer = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(taken)
    }

    /// Takes what the sender writes, as far as its socket has room.
    pub(crate) fn write(&self, context: &Context<'_>, bytes: &[u8], spares: &BufferPool) -> Poll<usize> {
        let taken = ready!(self.room_for(context, bytes.len()));
        let outgoing = &mut *self.outgoing.borrow_mut();
        if outgoing.bytes.capacity() == 0 {
            outgoing.bytes = spares.take();
        }
        outgoing.bytes.extend_from_slice(&bytes[..taken]);
        Poll::Ready(taken)
    }

    /// The same without a copy: it takes the front of the sender's buffer. A sender whose buffer is used up gets another.
    pub(crate) fn take(
        &self,
        context: &Context<'_>,
        buffer: &mut BytesMut,
        spares: &BufferPool,
    ) -> Poll<usize> {
        let taken = ready!(self.room_for(context, buffer.len()));
        let piece = if taken == buffer.len() {
            std::mem::replace(buffer, spares.take())
        } else {
            buffer.split_to(taken)
        };
        self.outgoing.borrow_mut().bytes.unsplit(piece);
        Poll::Ready(taken)
    }

    /// Whether the network must be told of what was written. From then on it counts as told.
    pub(crate) fn has_news(&self) -> bool {
        let outgoing = &mut *self.outgoing.borrow_mut();
        let news = !outgoing.waits && !outgoing.listed && !outgoing.bytes.is_empty();
        outgoing.listed |= news;
        news
    }

    /// Waits until the network has taken all that was written.
    pub(crate) fn drained(&self, context: &Context<'_>) -> Poll<()> {
        let outgoing = &mut *self.outgoing.borrow_mut();
        if outgoing.bytes.is_empty() {
            return Poll::Ready(());
        }
        outgoing.writer = Some(context.waker().clone());
        Poll::Pending
    }

    /// Whether something was written that the window keeps back.
    pub(crate) fn waits(&self) -> bool {
        self.outgoing.borrow().waits
    }

    /// The next packet's bytes, as far as the window allows. After `None` the flow is off the network's list.
    pub(crate) fn next_message(&self) -> Option<BytesMut> {
        let (outgoing, window) = (&mut *self.outgoing.borrow_mut(), &mut *self.window.borrow_mut());
        let size_max = window.room().min(PAYLOAD_MAX.into()) as usize;
        outgoing.waits = size_max == 0 && !outgoing.bytes.is_empty();
        if outgoing.waits || outgoing.bytes.is_empty() {
            outgoing.listed = false;
            return None;
        }
        let message = match outgoing.bytes.len() > size_max {
            true => outgoing.bytes.split_to(size_max),
            false => std::mem::take(&mut outgoing.bytes),
        };
        window.note_sent(message.len());
        if let Some(writer) = outgoing.writer.take() {
            writer.wake();
        }
        Some(message)
    }

    /// When a packet arrives that could be there at `arrival` and overtakes none. It is the last one from then on.
    pub(crate) fn arrives_last(&self, arrival: u64) -> u64 {
        self.last_arrival.update(|last| last.max(arrival));
        self.last_arrival.get()
    }

    /// Whether somebody may still read what arrives.
    pub(crate) fn accepts(&self) -> bool {
        !self.incoming.borrow().closed && !self.ended.get() && !self.gone.get()
    }

    /// Adds to what the receiver can read.
    pub(crate) fn push(&self, message: BytesMut) {
        self.incoming.borrow_mut().messages.push_back(message);
    }

    pub(crate) fn wake_reader(&self) {
        self.incoming.borrow_mut().wake_reader();
    }

    /// How much a read can take without a look into turmoil-net's socket.
    pub(crate) fn readable(&self) -> usize {
        self.incoming.borrow().messages.iter().map(BytesMut::len).sum()
    }

    /// Copies what has arrived into `buffer`; waits if there is nothing.
    pub(crate) fn read(
        &self,
        context: &Context<'_>,
        buffer: &mut ReadBuf<'_>,
        spares: &BufferPool,
    ) -> Poll<usize> {
        let incoming = &mut *self.incoming.borrow_mut();
        let before = buffer.filled().len();
        while let Some(mut message) = incoming.messages.pop_front() {
            let part = message.len().min(buffer.remaining());
            buffer.put_slice(&message[..part]);
            message.advance(part);
            if !message.is_empty() {
                incoming.messages.push_front(message);
                break;
            }
            if reclaim(&mut message) {
                spares.keep(message);
            }
        }
        let read = buffer.filled().len() - before;
        if read == 0 && incoming.messages.is_empty() {
            return incoming.wait(context);
        }
        Poll::Ready(read)
    }

    /// Adds what has arrived to `buffer`; waits if there is nothing. Most often nothing is copied: the reader gets the message itself
    /// in place of its empty buffer, and the pieces of a large write are joined where they lie. A small message is copied
    /// if the reader still holds earlier frames.
    pub(crate) fn receive(
        &self,
        context: &Context<'_>,
        buffer: &mut BytesMut,
        spares: &BufferPool,
    ) -> Poll<usize> {
        let incoming = &mut *self.incoming.borrow_mut();
        let (mut read, most) = (0, READ_BYTES.max(buffer.len()));
        while read < most
            && let Some(mut message) = incoming.messages.pop_front()
        {
            if message.len() > most - read {
                incoming.messages.push_front(message.split_off(most - read));
            }
            read += message.len();
            if !buffer.is_empty() {
                buffer.unsplit(message);
            } else if reclaim(buffer) {
                spares.keep(std::mem::replace(buffer, message));
            } else if buffer.capacity() > 0 && message.len() < BufferPool::BYTES_MAX / 4 {
                // A reader that keeps its frames would keep a whole buffer for each small one.
                make_room(buffer);
                buffer.extend_from_slice(&message);
            } else {
                *buffer = message;
            }
        }
        if read == 0 { incoming.wait(context) } else { Poll::Ready(read) }
    }

    /// Whether something has arrived that is unread.
    pub(crate) fn is_unread(&self) -> bool {
        !self.incoming.borrow().messages.is_empty()
            || self.tcp.get().is_some_and(|tcp| tcp.receiver.unread() > 0)
    }

    /// Whether the receiver is not done with what was sent: some is on its way, or it has not asked for more yet.
    pub(crate) fn is_busy(&self) -> bool {
        !self.incoming.borrow().waits || self.window.borrow().is_outstanding() && !self.cut_short.get()
    }

    /// Whether something that was sent lies unread in the receiver's socket, or waits to be sent again after a fault.
    pub(crate) fn is_held_up(&self, now: u64) -> bool {
        self.is_unread() || now < self.barrier.get() && !self.cut_short.get()
    }

    /// Whether the receiver has closed its socket.
    pub(crate) fn is_closed(&self) -> bool {
        self.incoming.borrow().closed
    }

    /// Whether the receiver's socket is gone, by a reset or with its process.
    pub(crate) fn is_gone(&self) -> bool {
        self.gone.get()
    }

    /// The receiver closes its socket: what has arrived is thrown away, what will arrive is refused.
    pub(crate) fn close_reader(&self) {
        let incoming = &mut *self.incoming.borrow_mut();
        incoming.closed = true;
        incoming.messages.clear();
        incoming.reader = None;
    }

    /// A FIN or a reset arrived: whoever waits for this end is woken. What arrived before it can still be read.
    pub(crate) fn end(&self) {
        self.ended.set(true);
        self.incoming.borrow_mut().wake_reader();
    }

    /// The connection was reset: what was not sent never will be.
    pub(crate) fn give_up(&self) {
        let outgoing = &mut *self.outgoing.borrow_mut();
        outgoing.bytes.clear();
        outgoing.waits = false;
        if let Some(writer) = outgoing.writer.take() {
            writer.wake();
        }
    }

    /// The sender's socket, and the receiver's.
    pub(crate) fn sockets(&self) -> (Socket, Socket) {
        (self.from, self.to)
    }

    /// Names the flow in a trace.
    pub(crate) fn key(&self) -> u64 {
        key(self.from, self.to)
    }
}

/// All flows of a simulation.
#[derive(Default)]
pub(crate) struct Flows {
    flows: BTreeMap<u64, Rc<Flow>>,
    /// Their keys, [`reversed`]: in the order of receivers.
    by_receiver: BTreeSet<u64>,
    /// A key of each connection that may be over.
    closing: BTreeSet<u64>,
}

impl Flows {
    /// The flow between two sockets; a new one if there is none.
    pub(crate) fn get(&mut self, from: Socket, to: Socket) -> Rc<Flow> {
        let known = self.flows.get(&key(from, to)).cloned();
        known.unwrap_or_else(|| self.put(Rc::new(Flow::new(from, to))))
    }

    fn put(&mut self, flow: Rc<Flow>) -> Rc<Flow> {
        self.by_receiver.insert(reversed(flow.key()));
        self.flows.insert(flow.key(), Rc::clone(&flow));
        flow
    }

    /// The flows that a host receives.
    pub(crate) fn to(&self, host: HostId) -> Vec<Rc<Flow>> {
        self.by_receiver.range(keys_of(host)).map(|key| Rc::clone(&self.flows[&reversed(*key)])).collect()
    }

    /// The flows from a host that somebody may still read.
    pub(crate) fn open_from(&self, host: HostId) -> impl Iterator<Item = &Flow> {
        let flows = self.flows.range(keys_of(host)).map(|(_, flow)| &**flow);
        flows.filter(|flow| flow.established.get() && !flow.is_gone() && !flow.is_closed())
    }

    /// Both directions of every connection that stands between two sides.
    pub(crate) fn between(&self, one: &[HostId], other: &[HostId]) -> Vec<Rc<Flow>> {
        let [one, other] = [one, other].map(BTreeSet::from_iter);
        let crosses = |from: Socket, to: Socket| one.contains(&from.host) && other.contains(&to.host);
        let stands = |flow: &&Rc<Flow>| {
            (crosses(flow.from, flow.to) || crosses(flow.to, flow.from)) && !flow.gone.get()
        };
        self.flows.values().filter(stands).cloned().collect()
    }

    /// Whether `flow` belongs to the connection that has its ports now.
    pub(crate) fn is_current(&self, flow: &Rc<Flow>) -> bool {
        self.flows.get(&flow.key()).is_some_and(|current| Rc::ptr_eq(current, flow))
    }

    /// Starts both directions of a connection afresh: its port may have been used before.
    pub(crate) fn open(&mut self, from: Socket, to: Socket) -> Rc<Flow> {
        self.put(Rc::new(Flow::new(to, from)));
        self.put(Rc::new(Flow::new(from, to)))
    }

    /// The first packet of a connection reached its listener. An earlier process of that host may have ended since
    /// the packet was sent; the connection is with the one that is there now.
    pub(crate) fn begin(&mut self, flow: &Rc<Flow>) {
        flow.gone.set(false);
        flow.orphaned.set(false);
        self.put(Rc::clone(flow));
        self.get(flow.to, flow.from).gone.set(false);
    }

    /// Notes that the sender has closed its direction.
    pub(crate) fn finish(&mut self, flow: &Flow) {
        flow.finished.set(true);
        self.closing.insert(flow.key());
    }

    /// Notes that a connection was reset: neither socket is any more. Answers with the other direction.
    pub(crate) fn close(&mut self, flow: &Flow) -> Rc<Flow> {
        flow.gone.set(true);
        let back = self.get(flow.to, flow.from);
        back.gone.set(true);
        self.closing.insert(flow.key());
        back
    }

    /// Notes that the sockets of `host` are gone. `orphaned` if the machine lives.
    pub(crate) fn close_all_of(&mut self, host: HostId, orphaned: bool) {
        self.flows.range(keys_of(host)).for_each(|(_, flow)| flow.abandoned.borrow().set(true));
        for flow in self.to(host) {
            flow.gone.set(true);
            flow.orphaned.set(orphaned);
            self.closing.insert(flow.key());
        }
        self.forget_closed();
    }

    /// Forgets the connections of which nothing more can come: they were reset, or both sides have closed them and neither a socket nor
    /// a packet holds on to them.
    fn forget_closed(&mut self) {
        self.closing.retain(|key| {
            let keys = [*key, reversed(*key)];
            let both = keys.map(|key| self.flows.get(&key));
            let is_finished = both.iter().all(|flow| flow.is_some_and(|flow| flow.finished.get()));
            let is_over = both.iter().flatten().all(|flow| flow.gone.get())
                || is_finished && both.iter().flatten().all(|flow| Rc::strong_count(flow) == 1);
            if is_over {
                for key in keys {
                    self.flows.remove(&key);
                    self.by_receiver.remove(&key);
                }
            }
            is_finished && !is_over
        });
    }
}

/// The key of the other direction.
fn reversed(key: u64) -> u64 {
    key.rotate_left(32)
}

/// The keys of the flows that a host sends.
fn keys_of(host: HostId) -> RangeInclusive<u64> {
    let first = host.number() << 48;
    first..=first | u64::MAX >> 16
}

/// Hosts and ports in one word: ordered by sender, then receiver.
fn key(from: Socket, to: Socket) -> u64 {
    from.host.number() << 48 | u64::from(from.port) << 32 | to.host.number() << 16 | u64::from(to.port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_is_forgotten_when_both_sides_have_closed_it_and_nothing_holds_on_to_it() {
        let [client, server, other] =
            [0, 1, 2].map(|index| Socket { host: HostId::from_index(index), port: 9092 });
        let mut flows = Flows::default();
        let left = |flows: &mut Flows| {
            flows.close_all_of(other.host, true);
            flows.between(&[client.host], &[server.host]).len()
        };
        let request = flows.open(client, server);
        flows.finish(&request);
        drop(request);
        assert_eq!(left(&mut flows), 2, "the server has not closed it");
        let on_its_way = flows.get(server, client);
        flows.finish(&on_its_way);
        assert_eq!(left(&mut flows), 2, "its last packet has not arrived");
        drop(on_its_way);
        assert_eq!(left(&mut flows), 0);
    }
}
