//! The platform of real processes: tokio's sockets and timers, the operating system's clocks, real files.
//!
//! [`Process::start`] gives one broker or controller a thread, a current-thread runtime and a loop of its own. A
//! process here is a node of the cluster, not a process of the operating system: one of those may hold many.
//! Every node keeps its files in a [`DataDirectory`] that is locked and knows whose it is.
//!
//! This module is the only place in the engine that starts a thread, reads a clock or opens a file. It makes no
//! protocol decision: what runs here is what runs in the simulation.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "no simulation runs on this platform"
)]

mod clock;
mod computing;
mod directory;
mod disk;
mod entropy;
mod in_sync;
mod input;
mod limits;
mod links;
mod network;
mod process;
mod providers;
mod sending;
mod socket;

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::panic::AssertUnwindSafe;
use std::rc::Rc;

pub use clock::RealClock;
pub use directory::{CLEAN_SHUTDOWN, DataDirectory, Identity, LOST_AND_FOUND, META, OpenError};
pub use disk::FileDisk;
pub use entropy::{incarnation, seed};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
pub use input::{FileLimit, PIPE_WAIT_MAX};
pub use limits::raise_file_limit;
pub use links::{BrokenLink, is_log_name};
pub use network::{Routes, TcpNetwork, listen};
pub use process::{
    EventListener, Paused, Process, ProcessEnd, ProcessSettings, Publish, Report, ReportListener, Role,
};
pub use providers::Providers;
pub use socket::Socket;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::platform::{Platform, Spawner};
use crate::time::Duration;

/// Turns of all tasks in which a request is read, handled and answered, with one to spare.
const TURNS_OF_A_REQUEST: usize = 4;
/// A task that goes on and on lets the others run after so long, however few steps it has made.
const TURN: Duration = Duration::from_millis(1);

/// Sockets, files, clocks and tasks of one process. Clones are the same process.
#[derive(Clone)]
pub struct RealPlatform {
    network: TcpNetwork,
    disk: FileDisk,
    clock: RealClock,
    spawner: LocalSpawner,
}

impl RealPlatform {
    /// The platform of a process that listens where `network` does and keeps its files on `disk`.
    #[must_use]
    pub fn new(network: TcpNetwork, disk: FileDisk, spawner: LocalSpawner) -> RealPlatform {
        RealPlatform { network, disk, clock: RealClock::start(), spawner }
    }

    /// For clients, which listen nowhere and write no files.
    #[must_use]
    pub fn of_client() -> RealPlatform {
        RealPlatform::new(
            TcpNetwork::default(),
            FileDisk::new(std::path::Path::new("."), |_| ()),
            LocalSpawner::default(),
        )
    }

    /// The same platform with the clock of another, so that their times compare.
    #[must_use]
    pub fn with_clock(self, clock: RealClock) -> RealPlatform {
        RealPlatform { clock, ..self }
    }
}

impl Platform for RealPlatform {
    type Network = TcpNetwork;
    type Disk = FileDisk;
    type Clock = RealClock;
    type Spawner = LocalSpawner;

    fn network(&self) -> &TcpNetwork {
        &self.network
    }

    fn disk(&self) -> &FileDisk {
        &self.disk
    }

    fn clock(&self) -> &RealClock {
        &self.clock
    }

    fn spawner(&self) -> &LocalSpawner {
        &self.spawner
    }
}

/// Tasks in the current thread's `LocalSet`. They end with it.
#[derive(Clone, Debug, Default)]
pub struct LocalSpawner {
    panicked: Rc<Notify>,
    /// When the others last had their turn.
    turned: Rc<Cell<Option<tokio::time::Instant>>>,
    /// Work in the background rests until then.
    rests_until: Rc<Cell<Option<tokio::time::Instant>>>,
}

impl LocalSpawner {
    /// Ends when a task panicked: tokio itself would not tell anybody.
    pub async fn panicked(&self) {
        self.panicked.notified().await;
    }

    /// Runs the loop of a machine as a task. If the thread itself waited for it, tokio would look at all sockets again between
    /// reading a request and its step. The time in which it sleeps does not count for its [`TURN`].
    fn spawn_loop<T: 'static>(&self, work: impl Future<Output = T> + 'static) -> JoinHandle<T> {
        let (turned, mut work) = (self.turned.clone(), Box::pin(work));
        tokio::task::spawn_local(poll_fn(move |context| {
            turned.set(Some(tokio::time::Instant::now()));
            work.as_mut().poll(context)
        }))
    }

    /// Not generic, so that tokio's code for a task is compiled once, and not for each of a hundred kinds of task.
    fn spawn_boxed(&self, task: LocalBoxFuture<'static, ()>) {
        let panicked = self.panicked.clone();
        tokio::task::spawn_local(async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                panicked.notify_one();
            }
        });
    }
}

impl Spawner for LocalSpawner {
    const HAS_THREADS: bool = true;

    fn spawn(&self, _name: &'static str, task: impl Future<Output = ()> + 'static) {
        self.spawn_boxed(Box::pin(task));
    }

    fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> {
        computing::compute(work)
    }

    async fn take_turns(&self) {
        if self.turned.get().is_some_and(|turned| turned.elapsed() < TURN) {
            return tokio::task::consume_budget().await;
        }
        tokio::task::yield_now().await;
        self.turned.set(Some(tokio::time::Instant::now()));
    }

    async fn give_way(&self) {
        for _ in 0..TURNS_OF_A_REQUEST {
            tokio::task::yield_now().await;
        }
        if let Some(end) = self.rests_until.get().filter(|end| *end > tokio::time::Instant::now()) {
            tokio::time::sleep_until(end).await;
        }
    }

    fn held_up(&self, took: Duration) {
        self.rests_until.set(Some(tokio::time::Instant::now() + took));
    }
}

#[cfg(test)]
mod tests {
    use super::disk::test_folder;
    use super::*;
    use crate::driver::{Node, Observer, ShutdownSignal};
    use crate::event::Event;
    use crate::id::{Endpoint, NodeId};
    use crate::machine::{CallToken, Effect, Effects, Input, Lane, Machine, Wakeup};
    use crate::message::{
        AddPartitionsToTxnRequest, BrokerHeartbeatRequest, Listener, Request, WriteTxnMarkersRequest,
    };
    use crate::storage::{DiskOp, DiskToken, FileName};
    use crate::time::{Duration, Instant, Now};

    const FILES: usize = 2000;

    /// Writes many files at once, and sends a heartbeat to somebody who is not there.
    #[derive(Default)]
    struct Leader {
        began: bool,
        written: usize,
        /// How many files were written when the call was over.
        written_before: Option<usize>,
    }

    impl Machine for Leader {
        fn step(&mut self, _now: Now, input: Input, effects: &mut Effects) {
            match input {
                Input::Disk { outcome, .. } => self.written += usize::from(outcome.is_ok()),
                Input::Reply { .. } => self.written_before = Some(self.written),
                _ => {}
            }
            if std::mem::replace(&mut self.began, true) {
                return;
            }
            for index in 0..FILES as u64 {
                let file = FileName::new(&format!("orders-{index}").into(), "leader-epoch-checkpoint");
                let op = DiskOp::Append { file, parts: vec!["0\n".into()] };
                effects.push(Effect::Disk { token: DiskToken(index), op });
            }
            let request = Request::BrokerHeartbeat(BrokerHeartbeatRequest::default());
            let (to, endpoint, lane) = (NodeId(2), nobody(), Lane::Control);
            let (token, timeout) = (CallToken(1), Duration::from_secs(60));
            effects.push(Effect::Call { to, endpoint, lane, token, request, timeout });
        }

        fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
            None
        }

        fn may_stop(&self) -> bool {
            self.written == FILES && self.written_before.is_some()
        }

        fn invariants(&self) {}
    }

    /// Sees how the machine is when it stops.
    #[derive(Default)]
    struct Last(Cell<Option<usize>>);

    impl Observer<Leader> for Last {
        fn note(&self, _now: Now, _event: &Event) {}

        fn stepped(&self, _now: Now, leader: &Leader) {
            self.0.set(leader.written_before);
        }
    }

    /// A port at which nobody listens.
    fn nobody() -> Endpoint {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        Endpoint::new("127.0.0.1", listener.local_addr().expect("an address").port())
    }

    #[test]
    fn a_heartbeat_does_not_wait_until_thousands_of_files_are_written() {
        let folder = test_folder("turns");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let last = Rc::new(Last::default());
        let observer = last.clone();
        runtime.block_on(tokio::task::LocalSet::new().run_until(async {
            let disk = FileDisk::new(&folder, |_| ());
            let platform = RealPlatform::new(TcpNetwork::default(), disk, LocalSpawner::default());
            let name = "broker-1".to_owned();
            let node = Node::new(platform, Leader::default(), Listener::Broker, name, 1 << 20, observer);
            node.run(nobody(), &ShutdownSignal::new()).await.expect("a free port");
        }));
        let before = last.0.get().expect("the call was over");
        assert!(before < FILES / 2, "{before} files were written before");
    }

    const CHUNKS: u64 = 20;

    /// Asks for each operation when the last one has ended, as a compaction does.
    struct Cleaner {
        is_in_background: bool,
        ended: Rc<Cell<u64>>,
    }

    impl Machine for Cleaner {
        fn step(&mut self, _now: Now, input: Input, effects: &mut Effects) {
            self.ended.update(|ended| ended + u64::from(matches!(input, Input::Disk { .. })));
            let file = FileName::new(&"orders-0".into(), "a.log.cleaned");
            let op = DiskOp::Append { file, parts: vec!["chunk".into()] };
            effects.push(Effect::Disk { token: DiskToken(self.ended.get()), op });
        }

        fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
            None
        }

        fn may_stop(&self) -> bool {
            self.ended.get() == CHUNKS
        }

        fn is_in_background(&self, _token: DiskToken) -> bool {
            self.is_in_background
        }

        fn invariants(&self) {}
    }

    impl Observer<Cleaner> for Last {
        fn note(&self, _now: Now, _event: &Event) {}

        fn stepped(&self, _now: Now, _cleaner: &Cleaner) {}
    }

    #[test]
    fn other_tasks_run_between_any_two_operations_in_the_background() {
        for is_in_background in [true, false] {
            let folder = test_folder("gives-way");
            let ended = Rc::new(Cell::new(0));
            let seen = Rc::new(std::cell::RefCell::new(std::collections::BTreeSet::new()));
            let (cleaner, noted) = (Cleaner { is_in_background, ended: ended.clone() }, seen.clone());
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            runtime.block_on(tokio::task::LocalSet::new().run_until(async {
                let spawner = LocalSpawner::default();
                spawner.spawn("other", async move {
                    while ended.get() < CHUNKS {
                        noted.borrow_mut().insert(ended.get());
                        tokio::task::yield_now().await;
                    }
                });
                let platform =
                    RealPlatform::new(TcpNetwork::default(), FileDisk::new(&folder, |_| ()), spawner);
                let name = "broker-1".to_owned();
                let node =
                    Node::new(platform, cleaner, Listener::Broker, name, 1 << 20, Rc::new(Last::default()));
                node.run(nobody(), &ShutdownSignal::new()).await.expect("a free port");
            }));
            assert_eq!(seen.take().into_iter().eq(0..CHUNKS), is_in_background);
        }
    }

    #[test]
    fn a_long_step_ends_a_turn_and_lets_work_in_the_background_rest() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let (spawner, took) = (LocalSpawner::default(), Duration::from_millis(30));
            spawner.take_turns().await;
            let began = tokio::time::Instant::now();
            spawner.held_up(took);
            spawner.give_way().await;
            assert!(began.elapsed() >= took);
            assert_eq!(spawner.take_turns().now_or_never(), None);
        });
    }

    #[test]
    fn the_turn_of_a_loop_begins_when_it_wakes_up() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(tokio::task::LocalSet::new().run_until(async {
            let (spawner, wakes) = (LocalSpawner::default(), tokio::time::Instant::now() + 5 * TURN);
            spawner.spawn_loop(tokio::time::sleep_until(wakes)).await.expect("no panic");
            assert!(spawner.turned.get() >= Some(wakes));
        }));
    }

    /// Makes its calls to one broker, and stops at the first reply.
    struct Caller {
        calls: Vec<(Endpoint, Lane, Request)>,
        first: Rc<Cell<Option<u64>>>,
    }

    impl Machine for Caller {
        fn step(&mut self, _now: Now, input: Input, effects: &mut Effects) {
            if let Input::Reply { token, .. } = input {
                self.first.set(self.first.get().or(Some(token.0)));
            }
            let (to, timeout) = (NodeId(2), Duration::from_secs(10));
            for (token, (endpoint, lane, request)) in (0..).map(CallToken).zip(self.calls.drain(..)) {
                effects.push(Effect::Call { to, endpoint, lane, token, request, timeout });
            }
        }

        fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
            None
        }

        fn may_stop(&self) -> bool {
            self.first.get().is_some()
        }

        fn invariants(&self) {}
    }

    impl Observer<Caller> for Last {
        fn note(&self, _now: Now, _event: &Event) {}

        fn stepped(&self, _now: Now, _caller: &Caller) {}
    }

    #[test]
    fn a_question_to_a_coordinator_does_not_wait_behind_the_end_of_another_transaction() {
        let folder = test_folder("ends");
        let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let waits = Endpoint::new("127.0.0.1", silent.local_addr().expect("an address").port());
        let calls = vec![
            (waits, Lane::Markers, Request::from(WriteTxnMarkersRequest::default())),
            (nobody(), Lane::Transactions, Request::from(AddPartitionsToTxnRequest::default())),
        ];
        let first = Rc::new(Cell::new(None));
        let caller = Caller { calls, first: first.clone() };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(tokio::task::LocalSet::new().run_until(async {
            let disk = FileDisk::new(&folder, |_| ());
            let platform = RealPlatform::new(TcpNetwork::default(), disk, LocalSpawner::default());
            let name = "broker-1".to_owned();
            let node = Node::new(platform, caller, Listener::Broker, name, 1 << 20, Rc::new(Last::default()));
            node.run(nobody(), &ShutdownSignal::new()).await.expect("a free port");
        }));
        assert_eq!(first.get(), Some(1));
    }
}
