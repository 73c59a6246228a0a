//! Moves the bytes of a standing connection: from the writer into packets, from packets to the reader, and acknowledgments back.
//!
//! On the direct network a message travels in the buffer that it was written into, and `window` decides what the receiver offers. On the
//! turmoil network it passes through two sockets of turmoil-net, whose acknowledgments say that. Nothing else differs.

use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use tokio::io::ReadBuf;
use turmoil_net::Packet;

use super::{InFlight, Load, Network};
use crate::core::Runtime;
use crate::ends::Pair;
use crate::flow::{Flow, reclaim};
use crate::stack::WINDOW_MAX;
use crate::tcp::{TcpPath, segment};
use crate::window::{HELD, Limits, Window};

impl Network {
    /// Both directions of a standing connection: what its owner sends, and what it receives.
    pub(crate) fn flows(&self, (own, peer): Pair, is_caller: bool) -> (Rc<Flow>, Rc<Flow>) {
        let (outgoing, incoming) = {
            let flows = &mut self.transit.borrow_mut().flows;
            (flows.get(own, peer), flows.get(peer, own))
        };
        let [near, far] = [(own, is_caller), (peer, !is_caller)].map(|(socket, is_caller)| {
            let buffers = self.buffers.borrow().get(&socket.host).copied().unwrap_or_default();
            if is_caller { buffers.opened } else { buffers.accepted }
        });
        let automatic = self.links.borrow().window_bytes();
        for (flow, sender, receiver) in [(&outgoing, near, far), (&incoming, far, near)] {
            let mut limits = Limits::between(sender, receiver, automatic);
            if self.stacks.carries() {
                limits.unacknowledged = limits.unacknowledged.min(WINDOW_MAX as u64);
            }
            if flow.window.borrow().is_unused() {
                flow.window.replace(Window::new(limits));
            }
        }
        if self.stacks.carries() && outgoing.tcp.get().is_none() {
            let [near, far] = self.tcp.open(&self.stacks, [own.host, peer.host]);
            if outgoing.is_gone() {
                self.tcp.close(&self.stacks, &far);
            }
            outgoing.tcp.get_or_init(|| TcpPath { sender: Rc::clone(&near), receiver: Rc::clone(&far) });
            incoming.tcp.get_or_init(|| TcpPath { sender: far, receiver: near });
        }
        (outgoing, incoming)
    }

    /// Takes what a process writes to its socket.
    pub(crate) fn write(&self, flow: &Rc<Flow>, context: &Context<'_>, bytes: &[u8]) -> Poll<usize> {
        let taken = ready!(flow.write(context, bytes, &self.spares));
        self.note_written(flow);
        Poll::Ready(taken)
    }

    /// The same without a copy.
    pub(crate) fn take(&self, flow: &Rc<Flow>, context: &Context<'_>, buffer: &mut BytesMut) -> Poll<usize> {
        let taken = ready!(flow.take(context, buffer, &self.spares));
        self.note_written(flow);
        Poll::Ready(taken)
    }

    fn note_written(&self, flow: &Rc<Flow>) {
        if flow.has_news() {
            self.written.borrow_mut().push(Rc::clone(flow));
        }
    }

    /// Sends as much as the window allows.
    pub(super) fn send_written(&self, runtime: &Runtime, flow: &Rc<Flow>) {
        let now = runtime.now_nanos();
        match flow.tcp.get() {
            None => flow.window.borrow_mut().hear(now, |offered| offered),
            Some(path) if !path.sender.is_open() => return flow.give_up(),
            Some(path) => {
                let window = &mut *flow.window.borrow_mut();
                let most = window.limits().unacknowledged;
                window.hear(now, |_| {
                    let (acknowledged, offered) = self.tcp.hear(&self.stacks, &path.sender);
                    acknowledged + offered.min(most)
                });
            }
        }
        while let Some(mut message) = flow.next_message() {
            let Some(path) = flow.tcp.get() else {
                self.launch(runtime, flow, Load::Bytes(message));
                continue;
            };
            let packet = self.tcp.send(&self.stacks, &path.sender, &message);
            self.launch(runtime, flow, Load::Segment(Box::new(packet)));
            message.clear();
            if reclaim(&mut message) {
                self.spares.keep(message);
            }
        }
        self.await_acknowledgment(flow);
    }

    /// If the window is full, sends again when the next acknowledgment arrives.
    fn await_acknowledgment(&self, flow: &Rc<Flow>) {
        if flow.waits()
            && let Some(at) = flow.window.borrow().next_acknowledgment()
            && at < flow.resumes.get().unwrap_or(HELD)
        {
            flow.resumes.set(Some(at));
            let transit = &mut *self.transit.borrow_mut();
            let resume =
                InFlight { load: Load::Resume, flow: Rc::clone(flow), sent: at, sequence: transit.sequence };
            transit.put(at, resume);
        }
    }

    pub(super) fn bytes_arrive(&self, now: u64, flow: &Rc<Flow>, bytes: BytesMut) {
        flow.window.borrow_mut().note_arrived(bytes.len());
        flow.push(bytes);
        flow.wake_reader();
        self.acknowledge(now, flow);
    }

    pub(super) fn segment_arrives(&self, now: u64, flow: &Rc<Flow>, packet: Packet) {
        let Some(path) = flow.tcp.get().filter(|path| path.receiver.is_open()) else { return };
        if flow.is_flushed.get() {
            self.empty_socket(flow, path);
        }
        flow.window.borrow_mut().note_arrived(segment(&packet).payload.len());
        self.tcp.deliver(&self.stacks, &path.receiver, packet);
        flow.wake_reader();
        self.acknowledge(now, flow);
    }

    /// The receiver sends an acknowledgment.
    fn acknowledge(&self, now: u64, flow: &Rc<Flow>) {
        if flow.is_flushed.get() {
            return;
        }
        let back = (flow.to.host, flow.from.host);
        let arrival = {
            let (transit, mut links) = (&mut *self.transit.borrow_mut(), self.links.borrow_mut());
            if !links.is_blocked(back.0, back.1) {
                now.saturating_add(links.travel(back, &mut transit.rng_back))
            } else {
                if !transit.unheard.iter().any(|(known, _)| Rc::ptr_eq(known, flow)) {
                    transit.unheard.push((Rc::clone(flow), now));
                }
                HELD
            }
        };
        flow.window.borrow_mut().acknowledge(arrival);
        self.await_acknowledgment(flow);
    }

    /// Acknowledgments that a partition held are repeated when their sender's data is retransmitted.
    pub(super) fn release_acknowledgments(&self, now: u64) {
        let is_open =
            |(flow, _): &mut (Rc<Flow>, u64)| !self.links.borrow().is_blocked(flow.to.host, flow.from.host);
        let opened: Vec<_> = self.transit.borrow_mut().unheard.extract_if(.., is_open).collect();
        for (flow, since) in opened {
            let again = self.links.borrow().next_retransmission(since, now, false);
            let back = (flow.to.host, flow.from.host);
            let travel = self.links.borrow_mut().travel(back, &mut self.transit.borrow_mut().rng_back);
            flow.window.borrow_mut().release(again.saturating_add(travel));
            self.await_acknowledgment(&flow);
        }
    }

    /// Gives a process what has arrived at its socket. That may open the sender's window.
    pub(crate) fn read(
        &self,
        now: u64,
        flow: &Rc<Flow>,
        context: &Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<()> {
        self.prepare_read(now, flow);
        let bytes = ready!(flow.read(context, buffer, &self.spares));
        self.note_read(now, flow, bytes);
        Poll::Ready(())
    }

    /// The same without a copy where that can be done. Says how many bytes.
    pub(crate) fn receive(
        &self,
        now: u64,
        flow: &Rc<Flow>,
        context: &Context<'_>,
        buffer: &mut BytesMut,
    ) -> Poll<usize> {
        self.prepare_read(now, flow);
        let bytes = ready!(flow.receive(context, buffer, &self.spares));
        self.note_read(now, flow, bytes);
        Poll::Ready(bytes)
    }

    /// Takes what turmoil-net's socket has, unless the reader has enough for now.
    fn prepare_read(&self, now: u64, flow: &Rc<Flow>) {
        if let Some(path) = flow.tcp.get()
            && path.receiver.unread() > 0
            && flow.readable() < WINDOW_MAX
            && self.empty_socket(flow, path)
        {
            self.acknowledge(now, flow);
        }
    }

    /// True if the socket announces its new room.
    fn empty_socket(&self, flow: &Flow, path: &TcpPath) -> bool {
        if path.receiver.unread() == 0 {
            return false;
        }
        let mut message = self.spares.take();
        let announces = self.tcp.read(&self.stacks, &path.receiver, &mut message);
        flow.push(message);
        announces
    }

    fn note_read(&self, now: u64, flow: &Rc<Flow>, bytes: usize) {
        let has_new_room = flow.window.borrow_mut().note_read(bytes);
        if has_new_room && flow.tcp.get().is_none() {
            self.acknowledge(now, flow);
        }
    }

    /// Lets the sender send one more window, whatever the receiver has said.
    fn force_window(&self, flow: &Flow) {
        let mut bytes = flow.window.borrow().limits().unacknowledged;
        if let Some(path) = flow.tcp.get().filter(|path| path.sender.is_open()) {
            self.tcp.force(&self.stacks, &path.sender);
            bytes = WINDOW_MAX as u64;
        }
        flow.window.borrow_mut().force(bytes);
    }

    /// The receiver's machine has rebooted. The next packet draws a reset.
    pub(super) fn probe_window(&self, flow: &Rc<Flow>) {
        self.force_window(flow);
        if flow.waits() {
            self.written.borrow_mut().push(Rc::clone(flow));
        }
    }

    /// A process closes its socket. All that it wrote is sent, whatever the window says. But with bytes unread the connection is reset,
    /// as Linux does, and what the window keeps back is given up.
    pub(crate) fn close(&self, runtime: &Runtime, outgoing: &Rc<Flow>, incoming: &Flow) {
        if self.stacks.is_over() {
            return;
        }
        self.send_written(runtime, outgoing);
        if incoming.is_unread() && !incoming.is_gone() {
            outgoing.give_up();
            self.reset(runtime, incoming);
        }
        outgoing.is_flushed.set(true);
        while outgoing.waits() {
            self.force_window(outgoing);
            self.send_written(runtime, outgoing);
        }
        incoming.close_reader();
        if let Some(path) = outgoing.tcp.get() {
            self.tcp.close(&self.stacks, &path.sender);
        }
        self.ends.borrow_mut().close(outgoing.sockets());
    }

    /// A reset has arrived on a flow. Its sender may never have had a process that closes its socket.
    pub(super) fn release_sockets(&self, flow: &Flow) {
        if let Some(path) = flow.tcp.get() {
            self.tcp.close(&self.stacks, &path.sender);
        }
    }
}
