//! The loop: one input, one step, all effects, next input.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::task::{Context, Poll};

use tribunal_security::server::ListenerSecurity;

use super::alarm::Alarm;
use super::connection::{Answer, Closed, Connection, Lookup, OpenRequests, encrypted};
use super::files::Directories;
use super::gate::Gate;
use super::intercept::Interceptor;
use super::limits::{ConnectionLimits, Connections};
use super::mailbox::Mailbox;
use super::peer::{Outgoing, Peer, converse};
use super::platform::{Clock, Network, Platform, Spawner, Work};
use super::preparing::Preparing;
use super::shutdown::ShutdownSignal;
use crate::config::access::{AccessConfig, Authorizer};
use crate::event::Event;
use crate::id::{ConnectionId, Endpoint, NodeId};
use crate::machine::{Effect, Effects, Input, Lane, Machine};
use crate::message::{Introduction, Listener};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant, Now};

/// Counts the ticks of one instant. A machine that keeps a time in the past would make a simulation hang, and nothing would say why.
#[derive(Default)]
struct Ticks {
    at: Option<Instant>,
    count: u32,
}

impl Ticks {
    const MAX: u32 = 1_000_000;

    fn may_go_on(&mut self, now: Instant) -> bool {
        self.count = if self.at.replace(now) == Some(now) { self.count + 1 } else { 0 };
        self.count < Self::MAX
    }
}

/// Decides when work in the background rests: after a long step, if anything came over the network since the last rest.
#[derive(Default)]
struct Rest {
    has_traffic: bool,
}

impl Rest {
    /// Real timers cannot wait less.
    const MIN: Duration = Duration::from_millis(1);

    fn begins_after(&mut self, step: Duration) -> bool {
        step >= Self::MIN && std::mem::take(&mut self.has_traffic)
    }
}

/// How long a process that could not take a connection waits before it takes the next.
const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(20);

/// Addresses that are named when they are turned away.
const REFUSED_TOLD_MAX: usize = 100;

/// Sees what a machine tells about itself, and the machine after each step. Must not change anything it sees.
pub trait Observer<M> {
    /// The machine before its first step.
    fn starts(&self, _machine: &M) {}
    /// A fact.
    fn note(&self, now: Now, event: &Event);
    /// The machine after a step.
    fn stepped(&self, now: Now, machine: &M);
    /// Whether [`Observer::takes`] and [`Observer::performs`] are called. It is asked once.
    fn sees_steps(&self) -> bool {
        false
    }
    /// An input, and the machine before it.
    fn takes(&self, _input: &Input, _machine: &M) {}
    /// An effect before it is performed, and the machine after the whole step.
    fn performs(&self, _effect: &Effect, _machine: &M) {}
    /// Who may interfere with requests. It is asked once for each connection.
    fn interceptor(&self) -> Option<Rc<dyn Interceptor>> {
        None
    }
}

/// What arrives at the loop.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every mail is an input, and a box for each would cost more"
)]
pub(super) enum Mail {
    /// An input for the machine, with its size and its time of arrival if it came over the network.
    Input { input: Input, received: Option<(usize, Instant)> },
    /// The oldest request of a connection that waits for its preparation may be ready.
    Prepared { connection: ConnectionId },
    /// A login needs a credential.
    Lookup(Lookup),
    /// A connection to another process was refused, for this cause.
    Refused(String),
    /// A connection is over; `closed` if we ended it.
    ConnectionClosed { connection: ConnectionId, closed: Option<Closed> },
}

/// A machine and the shell around it.
pub struct Node<P: Platform, M: Machine> {
    platform: P,
    machine: M,
    name: String,
    introduction: Option<Introduction>,
    frame_bytes_max: usize,
    limits: ConnectionLimits,
    listener: Listener,
    observer: Rc<dyn Observer<M>>,
    shows_steps: bool,
    inbox: Mailbox<Mail>,
    connections: Rc<Connections>,
    gate: Rc<Gate>,
    /// Those that the machine has closed, until their task has ended. Further requests of theirs may be in the inbox.
    closing: SortedSet<ConnectionId>,
    preparing: Preparing<M>,
    peers: SortedMap<(NodeId, Lane), Peer>,
    directories: Directories<P::Disk, P::Spawner>,
    effects: Effects,
}

impl<P: Platform, M: Machine + 'static> Node<P, M> {
    /// A shell for `machine`. `name` is its client id towards others; frames above `frame_bytes_max` bytes close
    /// their connection (`socket.request.max.bytes`).
    pub fn new(
        platform: P,
        machine: M,
        listener: Listener,
        name: String,
        frame_bytes_max: usize,
        observer: Rc<dyn Observer<M>>,
    ) -> Node<P, M> {
        let inbox = Mailbox::new();
        let directories =
            Directories::new(platform.disk().clone(), platform.spawner().clone(), inbox.clone());
        Node {
            platform,
            machine,
            name,
            introduction: None,
            frame_bytes_max,
            limits: ConnectionLimits::none(),
            listener,
            shows_steps: observer.sees_steps(),
            observer,
            preparing: Preparing::new(inbox.clone()),
            inbox,
            connections: Rc::default(),
            gate: Rc::default(),
            closing: SortedSet::new(),
            peers: SortedMap::new(),
            directories,
            effects: Effects::default(),
        }
    }

    /// Takes and keeps connections within these limits.
    #[must_use]
    pub fn with_connection_limits(mut self, limits: ConnectionLimits) -> Self {
        self.limits = limits;
        self
    }

    /// Calls only nodes that have these authorization settings too.
    pub(super) fn with_access(mut self, access: Option<&AccessConfig>) -> Self {
        self.introduction =
            access.map(|access| Authorizer::introduction(access.authorizer.as_ref(), self.name.clone()));
        self
    }

    /// Listens and runs the machine until `shutdown` was requested and the machine has stopped.
    ///
    /// # Errors
    /// If `endpoint` cannot be listened on.
    pub async fn run(mut self, endpoint: Endpoint, shutdown: &ShutdownSignal) -> io::Result<()> {
        self.run_to_end(vec![endpoint], shutdown).await.map(drop)
    }

    /// The same with several listeners; answers the machine as it stopped.
    pub(super) async fn run_to_end(
        &mut self,
        endpoints: Vec<Endpoint>,
        shutdown: &ShutdownSignal,
    ) -> io::Result<&M> {
        for (number, endpoint) in (0..).zip(&endpoints) {
            let listener = self.platform.network().bind(endpoint).await?;
            self.accept(number, listener);
        }
        shutdown.attach(self.inbox.clone());
        self.observer.starts(&self.machine);
        self.step(Input::Tick);
        let mut alarm = Alarm::new(self.platform.clock().clone());
        let mut ticks = Ticks::default();
        let mut is_open = true;
        let mut rest = Rest::default();
        while !self.machine.may_stop() {
            if let Some(work) = poll_fn(|context| self.next_work(&mut alarm, context)).await {
                rest.has_traffic = true;
                self.platform.clock().work(work).await;
            }
            self.take_mail(&mut ticks, &mut rest);
            // Closing the logs may take long. Whoever waits for an answer must not learn only afterwards that none will come.
            if is_open && let Some(reason) = self.machine.why_closed() {
                is_open = false;
                self.connections.close_all(reason);
            }
            self.gate.set_shut(is_open && self.machine.is_full());
            // Ten thousand files may have been written at once. What the machine says is sent by other tasks: a heartbeat must
            // not wait until it has heard of all of them.
            self.platform.spawner().take_turns().await;
        }
        Ok(&self.machine)
    }

    /// Ready when there is mail, with the work that it makes, or when the machine is to be woken without any. Mail goes
    /// first, so its time matters only when there is none. A mail is large, and stays where it is until its step.
    fn next_work(&self, alarm: &mut Alarm<P::Clock>, context: &mut Context<'_>) -> Poll<Option<Work>> {
        let work = |mail: &Mail| match *mail {
            Mail::Input { ref input, received: Some((bytes, arrived)) } if !self.comes_too_late(input) => {
                let connection =
                    if let Input::Request { context, .. } = input { Some(context.connection) } else { None };
                Some(Work { bytes, arrived, connection })
            }
            _ => None,
        };
        if let Poll::Ready(work) = self.inbox.poll_look(context, work) {
            return Poll::Ready(work);
        }
        alarm.set(self.machine.next_wakeup().map(|(at, _)| at));
        alarm.poll(context).map(|()| None)
    }

    /// Whether it is a request of a connection that the machine has closed.
    fn comes_too_late(&self, input: &Input) -> bool {
        matches!(input, Input::Request { context, .. } if self.closing.contains(&context.connection))
    }

    fn take_mail(&mut self, ticks: &mut Ticks, rest: &mut Rest) {
        match self.inbox.take() {
            Some(Mail::Input { input: input @ Input::Disk { token, .. }, .. })
                if self.machine.is_in_background(token) =>
            {
                self.step_in_background(input, rest);
            }
            Some(Mail::Input { ref input, .. }) if self.comes_too_late(input) => {}
            Some(Mail::Input { input, .. }) if P::Spawner::HAS_THREADS => self.step_or_prepare(input),
            Some(Mail::Input { input, .. }) => self.step(input),
            Some(Mail::Prepared { connection }) => self.step_prepared(connection),
            Some(Mail::Lookup(lookup)) => lookup.answer(self.machine.scram_credentials()),
            Some(Mail::Refused(cause)) => {
                self.observer.note(self.platform.clock().now(), &Event::PeerRefused { cause });
            }
            Some(Mail::ConnectionClosed { connection, closed }) => self.forget(connection, closed),
            None => {
                assert!(
                    ticks.may_go_on(self.platform.clock().now().mono),
                    "the machine wakes up again and again and no time passes: {:?}",
                    self.machine.next_wakeup()
                );
                self.step(Input::Tick);
            }
        }
    }

    fn step_or_prepare(&mut self, input: Input) {
        let now = self.platform.clock().now();
        match &input {
            Input::Request { context, request } => {
                let may_begin = !self.preparing.is_stopping();
                let preparation =
                    may_begin.then(|| self.machine.preparation(now, context, request)).flatten();
                if self.preparing.keeps(context.connection, preparation.as_ref()) {
                    return self.preparing.add(
                        self.platform.spawner(),
                        context.connection,
                        input,
                        preparation,
                    );
                }
                self.step_at(now, input);
            }
            Input::Shutdown { .. } => {
                if let Some(stop) = self.preparing.hold_stop(input) {
                    self.step_at(now, stop);
                }
            }
            _ => self.step_at(now, input),
        }
    }

    #[inline(never)]
    fn step_prepared(&mut self, connection: ConnectionId) {
        let Some((request, prepared)) = self.preparing.take(connection) else { return };
        if self.comes_too_late(&request) {
            return;
        }
        if let Some(give) = prepared {
            give(&mut self.machine);
        }
        self.step(request);
    }

    #[cold]
    fn step_in_background(&mut self, input: Input, rest: &mut Rest) {
        let began = self.platform.clock().now().mono;
        self.step(input);
        let took = self.platform.clock().now().mono.since(began);
        if rest.begins_after(took) {
            self.platform.spawner().held_up(took);
        }
    }

    fn step(&mut self, input: Input) {
        self.step_at(self.platform.clock().now(), input);
    }

    fn step_at(&mut self, now: Now, input: Input) {
        let mut effects = std::mem::take(&mut self.effects);
        if self.shows_steps {
            self.observer.takes(&input, &self.machine);
        }
        self.machine.step(now, input, &mut effects);
        if cfg!(debug_assertions) {
            self.machine.invariants();
        }
        effects.take_each(|effect| self.perform(now, effect));
        self.effects = effects;
        self.observer.stepped(now, &self.machine);
    }

    fn perform(&mut self, now: Now, effect: &mut Effect) {
        if self.shows_steps {
            self.observer.performs(effect, &self.machine);
        }
        match *effect {
            Effect::Respond { ref context, ref mut response } => {
                self.answer(context.connection, Answer::Done(context.correlation, response.take()));
            }
            Effect::Throttle { connection, wait } => self.answer(connection, Answer::Wait(wait)),
            Effect::Close { connection, reason } => {
                if self.connections.contains(connection) {
                    self.closing.insert(connection);
                }
                self.answer(connection, Answer::Close(reason));
            }
            Effect::Disconnect { from, lane } => {
                if let Some(peer) = self.peers.get(&(from, lane)) {
                    peer.disconnect();
                }
            }
            Effect::Note(ref event) => self.observer.note(now, event),
            Effect::Call { .. } | Effect::Disk { .. } => self.begin(now, effect.take()),
        }
    }

    /// Begins a call or a disk operation.
    fn begin(&mut self, now: Now, effect: Effect) {
        match effect {
            Effect::Call { to, endpoint, lane, token, request, timeout } => {
                let deadline = now.mono.after(timeout);
                self.peer(to, lane).calls.send(Outgoing { endpoint, token, request, deadline });
            }
            Effect::Disk { token, op } if self.machine.is_in_background(token) => {
                self.directories.of(&op).perform_in_background(token, op);
            }
            Effect::Disk { token, op } if self.machine.may_pass(token) => {
                self.directories.of(&op).perform_passing(token, op);
            }
            Effect::Disk { token, op } => self.directories.of(&op).perform(token, op),
            _ => unreachable!("other effects are performed where they lie"),
        }
    }

    fn answer(&self, connection: ConnectionId, answer: Answer) {
        self.connections.answer(connection, answer);
    }

    #[cold]
    fn forget(&mut self, connection: ConnectionId, closed: Option<Closed>) {
        self.connections.remove(connection);
        self.closing.remove(&connection);
        self.preparing.forget(connection);
        if let Some(Closed { client_id, reason }) = closed {
            let event = Event::ConnectionClosed { client_id, reason };
            self.observer.note(self.platform.clock().now(), &event);
        }
        self.step(Input::Closed { connection });
    }

    fn peer(&mut self, to: NodeId, lane: Lane) -> &Peer {
        let (platform, inbox, name, introduction) =
            (&self.platform, &self.inbox, &self.name, &self.introduction);
        self.peers.get_or_insert_with(&(to, lane), || {
            let peer = Peer::new();
            let security =
                platform.network().security().map(|all| all.of_lane(lane).clone()).unwrap_or_default();
            let conversation = converse(
                platform.clone(),
                peer.clone(),
                inbox.clone(),
                name.clone(),
                security,
                introduction.clone(),
            );
            platform.spawner().spawn("peer", conversation);
            peer
        })
    }

    fn accept(&self, number: u64, listener: <P::Network as Network>::Listener) {
        let (platform, inbox) = (self.platform.clone(), self.inbox.clone());
        let (connections, frame_bytes_max, kind) =
            (self.connections.clone(), self.frame_bytes_max, self.listener);
        let (limits, gate, observer) = (self.limits.clone(), self.gate.clone(), self.observer.clone());
        let may_overlap = self.machine.may_overlap();
        let security =
            platform.network().security().and_then(|all| all.listeners.get(usize::try_from(number).ok()?));
        let ListenerSecurity { tls, sasl } = security.cloned().unwrap_or_default();
        let accept = async move {
            let mut next = number << ConnectionId::COUNT_BITS;
            // Whoever is turned away comes again at once: said once for each address.
            let mut refused = BTreeSet::new();
            loop {
                while connections.len() >= limits.most {
                    platform.clock().sleep(ACCEPT_AGAIN_AFTER).await;
                }
                let Ok(stream) = platform.network().accept(&listener).await else {
                    // One connection was reset before it was taken, or there are no file descriptors for now.
                    platform.clock().sleep(ACCEPT_AGAIN_AFTER).await;
                    continue;
                };
                gate.pass().await;
                let address = P::Network::address(&stream);
                if let Some(reason) = limits.refuse(address, &connections) {
                    if refused.len() < REFUSED_TOLD_MAX && refused.insert(address) {
                        let event = Event::ConnectionClosed { client_id: None, reason };
                        observer.note(platform.clock().now(), &event);
                    }
                    continue;
                }
                next += 1;
                let id = ConnectionId(next);
                let answers = Mailbox::new();
                connections.add(id, answers.clone(), address);
                let (own_inbox, alarm) = (inbox.clone(), Alarm::new(platform.clock().clone()));
                let (gate, interceptor, sasl, idle_max) =
                    (gate.clone(), observer.interceptor(), sasl.clone(), limits.idle_max);
                let connection = move |stream, access| Connection::<P::Network, P::Clock> {
                    id,
                    stream,
                    address,
                    inbox: own_inbox,
                    answers,
                    listener: kind,
                    frame_bytes_max,
                    idle_max,
                    alarm,
                    open: OpenRequests::new(may_overlap),
                    gate,
                    interceptor,
                    sasl,
                    session: None,
                    access,
                };
                let Some(tls) = tls.clone().filter(|_| P::Network::ENCRYPTS) else {
                    platform.spawner().spawn("connection", connection(stream, None).serve());
                    continue;
                };
                let (clock, inbox) = (platform.clock().clone(), inbox.clone());
                platform.spawner().spawn("connection", async move {
                    match Box::pin(encrypted::<P::Network>(&clock, stream, &tls)).await {
                        Ok((stream, access)) => connection(stream, access).serve().await,
                        Err(closed) => inbox.send(Mail::ConnectionClosed { connection: id, closed }),
                    }
                });
            }
        };
        self.platform.spawner().spawn("accept", accept);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_in_the_background_rests_after_a_long_step_but_not_twice_for_the_same_traffic() {
        let mut rest = Rest { has_traffic: true };
        let steps = [Rest::MIN / 2, Rest::MIN, Rest::MIN * 100];
        assert_eq!(steps.map(|step| rest.begins_after(step)), [false, true, false]);
    }

    #[test]
    fn ticks_end_only_if_no_time_passes_between_very_many() {
        let mut ticks = Ticks::default();
        for now in [Instant::START, Instant::START.after(Duration::from_nanos(1))] {
            assert!((0..Ticks::MAX).all(|_| ticks.may_go_on(now)));
            assert!(!ticks.may_go_on(now));
        }
    }
}
