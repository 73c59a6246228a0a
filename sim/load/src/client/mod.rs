//! The clients of one thread: their processes, which faults can stop and pause, and what they measured.

mod consumer;
mod pausable;
mod producer;
mod reading;
mod schedule;
mod sends;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;

use futures_util::future::{LocalBoxFuture, join, join_all};
pub(crate) use pausable::Pausable;
pub(crate) use reading::Reading;
pub(crate) use sends::{OUTAGE_MIN, Sends};
use tokio::sync::{mpsc, oneshot};
use tribunal_engine::client::Kafka;
use tribunal_engine::config::Properties;
use tribunal_engine::driver::{Clock as _, Platform, Spawner as _};
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::plan::restarted_with;

use crate::board::Board;
use crate::host::Host;
use crate::timing::Timing;
use crate::workload::Role;

/// How often a thread notes its processor time.
const SAMPLE: Duration = Duration::from_millis(100);

/// What a client is told. When its channel closes, it ends at once and for good.
#[derive(Clone, Debug)]
pub(crate) enum Command {
    /// The board has the schedule.
    Go,
    Crash,
    /// It shuts down gracefully.
    Stop,
    /// It starts, with these settings changed, as soon as it has stopped.
    Start(Properties),
    Pause,
    Resume,
    /// Its work takes so many times longer.
    SlowWork(u32),
}

/// What is timed. Produce and end-to-end latency are kept for each table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Series {
    Produce(usize),
    EndToEnd(usize),
    Service,
    GeneratorDelay,
}

/// What the clients of one thread have measured.
#[derive(Default)]
pub(crate) struct ThreadLog {
    /// By client.
    pub(crate) sends: BTreeMap<usize, Sends>,
    pub(crate) timings: BTreeMap<Series, Timing>,
    /// The processor time of the thread at some times.
    pub(crate) processor: Vec<(Instant, Duration)>,
}

type Timings = RefCell<BTreeMap<Series, Rc<RefCell<Timing>>>>;

/// One client over all its starts.
struct Process<P: Platform> {
    board: Arc<Board>,
    index: usize,
    platform: Pausable<P>,
    timings: Rc<Timings>,
    /// Its settings, as faults have changed them.
    settings: RefCell<Properties>,
    starts: Cell<u32>,
    must_stop: Cell<bool>,
    /// Whether the run has ended it.
    is_over: Cell<bool>,
    /// The end of its last pause.
    resumed: Cell<Instant>,
    slow_work: Cell<u32>,
}

impl<P: Platform> Process<P> {
    fn now(&self) -> Instant {
        self.platform.clock().now().mono
    }

    /// A stream of randomness for this start of the client.
    fn rng(&self, purpose: &str) -> Rng {
        self.board.rng.fork(&format!("{purpose}/{}/{}", self.index, self.starts.get()))
    }

    fn kafka(&self) -> Kafka<Pausable<P>> {
        self.board.access.kafka(self.platform.clone(), self.rng("client"))
    }

    fn timing(&self, series: Series) -> Rc<RefCell<Timing>> {
        self.timings.borrow_mut().entry(series).or_default().clone()
    }

    /// Runs `life` once for each start. Every command polls it, so it needs no waker for those.
    async fn supervise(&self, mut commands: mpsc::UnboundedReceiver<Command>, life: impl AsyncFn()) {
        let mut running: Option<LocalBoxFuture<'_, ()>> = None;
        let mut start =
            (!self.board.workload.is_late(self.board.workload.clients[self.index])).then(Properties::new);
        let pause = |is_paused| {
            self.resumed.set(self.now());
            self.platform.set_paused(is_paused);
        };
        poll_fn(|context| {
            loop {
                while let Poll::Ready(command) = commands.poll_recv(context) {
                    match command {
                        Some(Command::Go) => {}
                        Some(Command::Stop) => (start, _) = (None, self.must_stop.replace(true)),
                        Some(Command::Start(changes)) => start = Some(changes),
                        Some(Command::Pause) => pause(true),
                        Some(Command::Resume) => pause(false),
                        Some(Command::SlowWork(factor)) => self.slow_work.set(factor),
                        Some(Command::Crash) | None => {
                            self.is_over.set(command.is_none());
                            (running, start) = (None, None);
                            pause(false);
                            if self.is_over.get() {
                                return Poll::Ready(());
                            }
                        }
                    }
                }
                if !self.platform.is_paused() {
                    running.take_if(|life| life.as_mut().poll(context).is_ready());
                }
                let Some(changes) = start.take_if(|_| running.is_none()) else {
                    self.board.status[self.index].is_running.store(running.is_some(), Relaxed);
                    return Poll::Pending;
                };
                self.settings.replace_with(|before| restarted_with(before, &changes));
                self.starts.update(|starts| starts + 1);
                self.must_stop.set(false);
                running = Some(Box::pin(life()));
            }
        })
        .await;
        self.board.status[self.index].is_running.store(false, Relaxed);
    }
}

/// Runs some clients until their channels close. `None` if one has panicked.
pub(crate) async fn run_thread<H: Host>(
    platform: H::Platform,
    board: Arc<Board>,
    clients: Vec<(usize, mpsc::UnboundedReceiver<Command>)>,
) -> Option<ThreadLog> {
    let timings = Rc::<Timings>::default();
    let start = |(index, commands): (usize, _)| {
        let (plan, role) = (&board.workload.plan, board.workload.clients[index]);
        let process = Process {
            board: board.clone(),
            index,
            platform: Pausable::new(platform.clone()),
            timings: timings.clone(),
            settings: RefCell::new(match role {
                Role::Producer(table) => plan.producers[table].properties.clone(),
                Role::Consumer(table, _) => plan.consumers[table].properties.clone(),
            }),
            starts: Cell::new(0),
            must_stop: Cell::new(false),
            is_over: Cell::new(false),
            resumed: Cell::new(Instant::START),
            slow_work: Cell::new(1),
        };
        let ((done, result), own) = (oneshot::channel(), platform.clone());
        platform.spawner().spawn("load-client", async move {
            let sends = RefCell::new(Sends::default());
            let life = async || match role {
                Role::Producer(table) => producer::live(&process, table, H::timer(&own), &sends).await,
                Role::Consumer(table, number) => {
                    consumer::live(&process, (table, number), || H::timer(&own)).await;
                }
            };
            process.supervise(commands, life).await;
            _ = done.send(matches!(role, Role::Producer(_)).then(|| (index, sends.take())));
        });
        result
    };
    let has_ended = Cell::new(false);
    let clients = async {
        let all = join_all(clients.into_iter().map(start)).await;
        has_ended.set(true);
        all
    };
    let samples = async {
        let mut samples = Vec::new();
        while !has_ended.get() {
            samples.push((platform.clock().now().mono, H::processor_time()));
            platform.clock().sleep(SAMPLE).await;
        }
        samples
    };
    let (ended, processor) = join(clients, samples).await;
    let sends = ended.into_iter().collect::<Result<Vec<_>, _>>().ok()?.into_iter().flatten().collect();
    let timings = timings.take().into_iter().map(|(series, timing)| (series, timing.take())).collect();
    Some(ThreadLog { sends, timings, processor })
}
