//! The network: carries what hosts send to each other, when and if it may.
//!
//! Bytes come from the flows of connections; signals, which open and close them, from `ends` and `stack`. None of these knows the time.
//! This module decides when a packet arrives:
//! - In one connection packets arrive in the order they were sent, whatever latency was drawn.
//! - Between living machines nothing is lost for good: a lost packet is late, a partition holds packets until it heals
//!   and the running retransmission timeout is over.
//! - A sender stops when its window is full, and acknowledgments take the time of the link back (`transfer`). While a partition
//!   holds them, only one congestion window arrives.
//! - A dead machine hears and says nothing. Of what was sent to it the newest packet of each connection is kept and
//!   delivered after the reboot, as a retransmission would be; the fresh stack answers with a reset. What a partition
//!   held of its own packets is lost, and with it the rest of those connections.

mod transfer;

use std::cell::{Cell, RefCell, RefMut};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::hint::cold_path;
use std::io;
use std::rc::Rc;

use bytes::BytesMut;
use tribunal_engine::rng::Rng;
use turmoil_net::Packet;

use super::core::Runtime;
use super::ends::{Ends, Pair};
use super::flow::{BufferPool, Flow, Flows};
use super::host::{HostId, HostStatus};
use super::link::{FaultId, Links, NetworkSettings};
use super::signal::{Kind, Signal};
use super::stack::Stacks;
use super::tcp::{Tcp, segment};
use super::trace::{Digest, TraceKind};
use super::window::HostBuffers;

/// Segments that a sender sends without an acknowledgment (Linux's initial congestion window), and the bytes in each on Ethernet.
const CONGESTION_WINDOW: u64 = 10;
const SEGMENT_BYTES: u64 = 1_448;

/// What travels.
enum Load {
    /// Opens or closes a connection.
    Signal(Kind),
    /// Bytes of a connection.
    Bytes(BytesMut),
    /// The same on the turmoil network.
    Segment(Box<Packet>),
    /// No packet: an acknowledgment reaches a sender whose window is full.
    Resume,
}

/// A packet on its way.
pub(super) struct InFlight {
    load: Load,
    flow: Rc<Flow>,
    sent: u64,
    /// Packets that arrive at one instant arrive in this order, however often they were put off.
    sequence: u64,
}

/// Where packets wait.
struct Transit {
    flows: Flows,
    heap: BinaryHeap<Reverse<(u64, u64, u32)>>,
    slots: Vec<Option<InFlight>>,
    free: Vec<u32>,
    sequence: u64,
    rng: Rng,
    /// For the travel of acknowledgments.
    rng_back: Rng,
    /// Flows whose acknowledgments a partition holds, and since when.
    unheard: Vec<(Rc<Flow>, u64)>,
    /// Packets held by a partition, in order of arrival.
    held: BTreeMap<(HostId, HostId), Vec<InFlight>>,
    /// Connections that stand still, and what they hold.
    stalls: BTreeMap<FaultId, (Vec<Rc<Flow>>, Vec<InFlight>)>,
    /// The newest packet of each connection to a dead machine.
    unanswered: BTreeMap<HostId, BTreeMap<u64, InFlight>>,
    /// Connects whose first packet has not left, and whether they were given up.
    connecting: BTreeMap<Pair, Rc<Cell<bool>>>,
}

/// The network of one simulation.
pub(super) struct Network {
    pub(super) stacks: Stacks,
    tcp: Tcp,
    ends: RefCell<Ends>,
    /// The socket buffers of the hosts that set theirs.
    pub(super) buffers: RefCell<BTreeMap<HostId, HostBuffers>>,
    /// Flows with bytes to send, in the order in which they were written to.
    written: RefCell<Vec<Rc<Flow>>>,
    pub(super) links: RefCell<Links>,
    transit: RefCell<Transit>,
    spares: BufferPool,
}

impl Network {
    pub(super) fn new(settings: NetworkSettings, rng: Rng) -> Self {
        Network {
            stacks: Stacks::default(),
            tcp: Tcp::default(),
            ends: RefCell::default(),
            buffers: RefCell::default(),
            written: RefCell::default(),
            links: RefCell::new(Links::new(settings)),
            transit: RefCell::new(Transit {
                flows: Flows::default(),
                heap: BinaryHeap::new(),
                slots: Vec::new(),
                free: Vec::new(),
                sequence: 0,
                rng_back: rng.fork("acknowledgments"),
                rng,
                unheard: Vec::new(),
                held: BTreeMap::new(),
                stalls: BTreeMap::new(),
                unanswered: BTreeMap::new(),
                connecting: BTreeMap::new(),
            }),
            spares: BufferPool::default(),
        }
    }

    /// Adds the host that comes next in number.
    pub(super) fn add_host(&self, send_bytes_per_second: Option<u64>) {
        self.stacks.add_host();
        self.links.borrow_mut().add_host(send_bytes_per_second);
    }

    /// Takes the stacks away. Sockets that are left are dead.
    pub(super) fn stop(&self) {
        self.tcp.stop();
        self.stacks.stop();
    }

    /// The ends of connections. Fails if the simulation is over.
    pub(super) fn ends(&self) -> io::Result<RefMut<'_, Ends>> {
        self.stacks.start();
        if self.stacks.is_over() {
            Err(io::ErrorKind::NotConnected.into())
        } else {
            Ok(self.ends.borrow_mut())
        }
    }

    /// The earliest arrival.
    pub(super) fn next(&self) -> Option<u64> {
        self.transit.borrow().heap.peek().map(|Reverse((at, _, _))| *at)
    }

    /// Begins a handshake. The flag tells that its process gave up.
    pub(super) fn connect(&self, pair: Pair) -> io::Result<Rc<Cell<bool>>> {
        self.ends()?.connect(pair);
        let abandoned = Rc::new(Cell::new(false));
        self.transit.borrow_mut().connecting.insert(pair, Rc::clone(&abandoned));
        Ok(abandoned)
    }

    /// Whether something waits to be sent.
    pub(super) fn is_busy(&self) -> bool {
        self.has_signals() || !self.written.borrow().is_empty()
    }

    fn has_signals(&self) -> bool {
        self.stacks.has_news() || self.ends.borrow().has_news()
    }

    /// Sends what was written, and then the signals: a FIN comes after what was written before it.
    pub(super) fn flush(&self, runtime: &Runtime) {
        let mut written = self.written.take();
        for flow in written.drain(..) {
            self.send_written(runtime, &flow);
        }
        self.written.replace(written);
        if self.has_signals() {
            self.send_signals(runtime);
        }
    }

    #[cold]
    fn send_signals(&self, runtime: &Runtime) {
        self.ask_stacks();
        let signals = self.ends.borrow_mut().take_news();
        for signal in signals {
            self.send(runtime, signal);
        }
    }

    fn ask_stacks(&self) {
        self.stacks.take_news().for_each(|signal| self.ends.borrow_mut().pass_on(signal));
    }

    fn send(&self, runtime: &Runtime, Signal { from, to, kind }: Signal) {
        if runtime.status(from.host) == HostStatus::Dark {
            return;
        }
        let mut transit = self.transit.borrow_mut();
        let flow = if kind == Kind::Syn { transit.flows.open(from, to) } else { transit.flows.get(from, to) };
        match kind {
            Kind::Syn => {
                if let Some(abandoned) = transit.connecting.remove(&(from, to)) {
                    *flow.abandoned.borrow_mut() = abandoned;
                }
            }
            Kind::SynAck(_) => flow.established.set(true),
            Kind::Ack(_) | Kind::FinAck => {
                let closing = transit.flows.get(to, from).finished.get();
                if flow.established.replace(true) && !closing {
                    return;
                }
            }
            Kind::Fin { .. } => transit.flows.finish(&flow),
            Kind::Reset | Kind::Stray => {}
        }
        drop(transit);
        self.launch(runtime, &flow, Load::Signal(kind));
    }

    fn launch(&self, runtime: &Runtime, flow: &Rc<Flow>, load: Load) {
        let (from, to) = (flow.from.host, flow.to.host);
        if runtime.status(from) == HostStatus::Dark {
            return;
        }
        let transit = &mut *self.transit.borrow_mut();
        let now = runtime.now_nanos();
        let arrival = self.links.borrow_mut().arrival(
            now,
            (from, to),
            load.bytes(),
            load.is_opening(),
            &mut transit.rng,
        );
        transit.sequence += 1;
        let sequence = transit.sequence;
        transit.schedule(arrival, InFlight { load, flow: Rc::clone(flow), sent: now, sequence });
    }

    /// Tells both ends of a connection that it is over; the far one learns it when the packet arrives.
    fn reset(&self, runtime: &Runtime, incoming: &Flow) {
        let reset = Signal::along(incoming, Kind::Reset);
        self.hand_over(reset);
        self.send(runtime, reset.answer(Kind::Reset));
    }

    /// Gives a signal to its end, or else to the stack of its host.
    fn hand_over(&self, signal: Signal) {
        if self.ends.borrow_mut().hear(signal) {
            return;
        }
        if signal.kind == Kind::Reset {
            // A stack that is reset in the middle of a handshake would keep the port for ever.
            if let Some(kind) = self.ends.borrow().ack_for((signal.to, signal.from)) {
                self.stacks.hear(Signal { kind, ..signal });
            }
            return self.stacks.hear(signal);
        }
        self.stacks.hear(signal);
        // Asked at once, a stack answers in turn with the ends.
        self.stacks.note_news();
        self.ask_stacks();
    }

    /// Delivers one packet that is due at `now`; false if none is.
    pub(super) fn deliver_due(&self, runtime: &Runtime, now: u64) -> bool {
        let in_flight = {
            let transit = &mut *self.transit.borrow_mut();
            match transit.heap.peek() {
                Some(Reverse((at, _, _))) if *at <= now => {}
                _ => return false,
            }
            let Some(in_flight) = transit.pop() else { return false };
            let (from, to) = (in_flight.flow.from.host, in_flight.flow.to.host);
            if matches!(in_flight.load, Load::Resume) {
                cold_path();
                in_flight.flow.resumes.set(None);
                self.written.borrow_mut().push(in_flight.flow);
                return true;
            }
            if in_flight.flow.barrier.get() > now {
                cold_path();
                transit.put(in_flight.flow.barrier.get(), in_flight);
                return true;
            }
            if let Some(fault) = in_flight.flow.stalled.get()
                && let Some((_, held)) = transit.stalls.get_mut(&fault)
            {
                cold_path();
                held.push(in_flight);
                return true;
            }
            if self.links.borrow().is_blocked(from, to) || self.exceeds_congestion_window(&in_flight) {
                cold_path();
                transit.held.entry((from, to)).or_default().push(in_flight);
                return true;
            }
            if runtime.status(to) == HostStatus::Dark {
                cold_path();
                // A caller opens the sockets of both sides, also if the other machine has lost power since it answered.
                if let Some(path) = in_flight.flow.tcp.get() {
                    self.tcp.close(&self.stacks, &path.receiver);
                }
                transit.unanswered.entry(to).or_default().insert(in_flight.flow.key(), in_flight);
                return true;
            }
            in_flight
        };
        self.arrive(runtime, now, in_flight);
        true
    }

    /// Whether its sender would not have sent it yet, because a partition holds the acknowledgments. Counts it otherwise.
    fn exceeds_congestion_window(&self, InFlight { flow, load, .. }: &InFlight) -> bool {
        let Some(cut) = self.links.borrow().blocked_by(flow.to.host, flow.from.host) else { return false };
        let before =
            flow.unacknowledged.get().filter(|(since, _)| *since == cut).map_or(0, |(_, count)| count);
        flow.unacknowledged.set(Some((cut, before + load.bytes().div_ceil(SEGMENT_BYTES))));
        before >= CONGESTION_WINDOW
    }

    fn arrive(&self, runtime: &Runtime, now: u64, InFlight { load, flow, .. }: InFlight) {
        // TCP hands nothing over that lies behind a gap. A reset needs no place in the order: it may come from the next boot.
        if flow.cut_short.get() && !matches!(load, Load::Signal(Kind::Reset)) {
            return;
        }
        let mut digest = Digest(flow.key());
        load.digest(&mut digest);
        let line = Line { flow: &flow, load: &load };
        runtime.trace.borrow_mut().event(now, flow.to.host, TraceKind::Packet, digest.finish(), line);
        match load {
            Load::Signal(kind) => self.signal_arrives(runtime, &flow, kind),
            _ if !flow.accepts() => self.refuse(runtime, &flow),
            Load::Bytes(bytes) => self.bytes_arrive(now, &flow, bytes),
            Load::Segment(packet) => self.segment_arrives(now, &flow, *packet),
            Load::Resume => unreachable!("it is no packet"),
        }
    }

    /// Answers bytes that nobody will read with a reset, so that their sender does not go on for ever.
    #[cold]
    fn refuse(&self, runtime: &Runtime, flow: &Rc<Flow>) {
        let closing = flow.is_closed() && !flow.is_gone() && self.transit.borrow().flows.is_current(flow);
        if closing {
            // The end waits for the other side to close, too, and would take no notice.
            self.reset(runtime, flow);
        } else {
            // The stack resets a connection it does not know.
            self.hand_over(Signal::along(flow, Kind::Stray));
        }
    }

    #[cold]
    fn signal_arrives(&self, runtime: &Runtime, flow: &Rc<Flow>, kind: Kind) {
        let signal = Signal::along(flow, kind);
        let back = || self.transit.borrow_mut().flows.get(flow.to, flow.from);
        match kind {
            // A connect whose process gave up is not retransmitted.
            Kind::Syn if flow.abandoned.borrow().get() => {}
            Kind::Syn => {
                self.transit.borrow_mut().flows.begin(flow);
                self.hand_over(signal);
            }
            // If the listener has answered before the caller gave up, the connection is completed and reset.
            Kind::SynAck(first) if back().abandoned.borrow().get() => {
                self.send(runtime, signal.answer(Kind::Ack(first)));
                self.send(runtime, signal.answer(Kind::Reset));
            }
            Kind::SynAck(_) => self.hand_over(signal),
            // A socket whose process is gone takes acknowledgements and a FIN quietly; only data make it reset.
            Kind::Fin { .. } if flow.orphaned.get() => self.send(runtime, signal.answer(Kind::FinAck)),
            _ if flow.orphaned.get() => {}
            Kind::Fin { .. } => {
                self.hand_over(signal);
                flow.end();
            }
            Kind::Reset => {
                let back = self.transit.borrow_mut().flows.close(flow);
                self.hand_over(signal);
                flow.end();
                back.give_up();
                self.release_sockets(flow);
            }
            Kind::Ack(_) | Kind::FinAck | Kind::Stray => self.hand_over(signal),
        }
    }

    /// The receivers of those open flows from a host of which something is true.
    pub(super) fn peers_of(&self, host: HostId, is_so: impl Fn(&Flow) -> bool) -> Vec<HostId> {
        self.transit
            .borrow()
            .flows
            .open_from(host)
            .filter(|flow| is_so(flow))
            .map(|flow| flow.to.host)
            .collect()
    }

    /// Holds all that is, or will be, on its way over the connections that stand between the two sides now. New ones pass.
    pub(super) fn stall(&self, one: &[HostId], other: &[HostId]) -> FaultId {
        let fault = self.links.borrow_mut().new_fault();
        let transit = &mut *self.transit.borrow_mut();
        let mut flows = transit.flows.between(one, other);
        flows.retain(|flow| flow.stalled.get().is_none());
        flows.iter().for_each(|flow| flow.stalled.set(Some(fault)));
        transit.stalls.insert(fault, (flows, Vec::new()));
        fault
    }

    /// What a fault held on connections arrives in order: now, or together with the last packet that is still on its way.
    pub(super) fn unstall(&self, runtime: &Runtime, fault: FaultId) {
        let transit = &mut *self.transit.borrow_mut();
        let Some((flows, held)) = transit.stalls.remove(&fault) else { return };
        flows.iter().for_each(|flow| flow.stalled.set(None));
        for in_flight in held {
            transit.catch_up(runtime.now_nanos(), in_flight, |_| runtime.now_nanos());
        }
    }

    /// Sends on the packets that were held on links which are open again.
    pub(super) fn release(&self, runtime: &Runtime) {
        self.release_acknowledgments(runtime.now_nanos());
        let transit = &mut *self.transit.borrow_mut();
        let opened = transit.held.extract_if(.., |(from, to), _| !self.links.borrow().is_blocked(*from, *to));
        for in_flight in opened.flat_map(|(_, held)| held).collect::<Vec<_>>() {
            self.retransmit(runtime, transit, in_flight);
        }
    }

    fn retransmit(&self, runtime: &Runtime, transit: &mut Transit, in_flight: InFlight) {
        let flow = &in_flight.flow;
        let opening = in_flight.load.is_opening();
        if opening && flow.abandoned.borrow().get() {
            return;
        }
        let now = runtime.now_nanos();
        let (sent, pair) = (in_flight.sent, (flow.from.host, flow.to.host));
        transit.catch_up(now, in_flight, |rng| {
            let mut links = self.links.borrow_mut();
            let again = links.next_retransmission(sent, now, opening);
            links.arrival_of_retransmission(again, pair, rng)
        });
    }

    /// Ends every connection of a host whose process is gone, without a word to its peers: what its sockets had to
    /// say they have said. Half-closed ones would keep the port from the next boot.
    pub(super) fn purge(&self, runtime: &Runtime, host: HostId) {
        let mut transit = self.transit.borrow_mut();
        if runtime.status(host) == HostStatus::Dark {
            // What a partition holds is what the machine would send again, and it will not.
            let lost = transit.held.extract_if(.., |(from, _), _| *from == host);
            lost.flat_map(|(_, packets)| packets).for_each(|packet| packet.flow.cut_short.set(true));
        }
        transit.flows.close_all_of(host, runtime.status(host) == HostStatus::Crashed);
        drop(transit);
        self.ends.borrow_mut().reset_all_of(host);
        self.tcp.close_all_of(&self.stacks, host);
        self.stacks.reset_all_of(host);
        self.flush(runtime);
    }

    /// The machine answers again: what was sent to it while it was dead arrives by retransmission.
    pub(super) fn reboot(&self, runtime: &Runtime, host: HostId) {
        let transit = &mut *self.transit.borrow_mut();
        let unanswered = transit.unanswered.remove(&host).unwrap_or_default();
        // Behind a full window nothing was sent. TCP asks for room from time to time, and learns of the reboot that way.
        for flow in transit.flows.to(host).iter().filter(|flow| !unanswered.contains_key(&flow.key())) {
            self.probe_window(flow);
        }
        for in_flight in unanswered.into_values() {
            self.retransmit(runtime, transit, in_flight);
        }
    }
}

impl Transit {
    /// A new packet arrives at `arrival`, or with the last one of its flow.
    fn schedule(&mut self, arrival: u64, in_flight: InFlight) {
        self.put(in_flight.flow.arrives_last(arrival), in_flight);
    }

    /// A packet that was held arrives at the barrier of its flow, where those that were sent after it wait for it. If there is none,
    /// it is set to `arrival`.
    fn catch_up(&mut self, now: u64, in_flight: InFlight, arrival: impl FnOnce(&mut Rng) -> u64) {
        let flow = &in_flight.flow;
        if flow.barrier.get() <= now {
            flow.barrier.set(flow.arrives_last(arrival(&mut self.rng)));
        }
        self.put(flow.barrier.get(), in_flight);
    }

    fn put(&mut self, at: u64, in_flight: InFlight) {
        let sequence = in_flight.sequence;
        let slot = if let Some(slot) = self.free.pop() {
            self.slots[slot as usize] = Some(in_flight);
            slot
        } else {
            self.slots.push(Some(in_flight));
            u32::try_from(self.slots.len() - 1).expect("fewer than 2^32 packets at a time")
        };
        self.heap.push(Reverse((at, sequence, slot)));
    }

    fn pop(&mut self) -> Option<InFlight> {
        let Reverse((_, _, slot)) = self.heap.pop()?;
        self.free.push(slot);
        self.slots[slot as usize].take()
    }
}

impl Load {
    fn payload(&self) -> &[u8] {
        match self {
            Load::Signal(_) | Load::Resume => &[],
            Load::Bytes(bytes) => bytes,
            Load::Segment(packet) => &segment(packet).payload,
        }
    }

    fn bytes(&self) -> u64 {
        self.payload().len() as u64
    }

    fn is_opening(&self) -> bool {
        matches!(self, Load::Signal(kind) if kind.is_opening())
    }

    fn digest(&self, digest: &mut Digest) {
        match self {
            Load::Signal(kind) => digest.add(kind.flag().0),
            _ => digest.add_ends(self.payload()),
        }
    }
}

/// A packet in a trace.
struct Line<'a> {
    flow: &'a Flow,
    load: &'a Load,
}

impl std::fmt::Display for Line<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Flow { from, to, .. } = self.flow;
        write!(formatter, "{}:{} -> {}:{}", from.host, from.port, to.host, to.port)?;
        let mut digest = Digest(0);
        match self.load {
            Load::Signal(kind) => formatter.write_str(kind.flag().1)?,
            load => digest.add_bytes(load.payload()),
        }
        write!(formatter, " {}B {:016x}", self.load.bytes(), digest.finish())
    }
}
