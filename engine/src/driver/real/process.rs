//! One broker or controller on a thread of its own.
//!
//! A process reports when it is ready and when it has ended; nothing else leaves its thread but what its machine
//! notes. It ends when it is told to, when it cannot start, or when a bug makes it panic: then it ends as a whole,
//! since a broker without one of its tasks would only look alive.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::pin::pin;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use futures_util::{FutureExt, select_biased};
use tokio::runtime::Runtime;
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::LocalSet;

use super::disk::{BLOCKING_THREADS_MAX, FileDisk};
use super::in_sync::InSync;
use super::limits::survive_size_limit;
use super::network::{Routes, TcpNetwork};
use super::{LocalSpawner, RealPlatform};
use crate::broker::{Broker, BrokerSettings};
use crate::controller::{Controller, ControllerSettings};
use crate::driver::{BootError, Observer, ProcessSecurity, ShutdownSignal, start_broker, start_controller};
use crate::event::Event;
use crate::id::{Endpoint, TopicPartition};
use crate::machine::Machine as _;
use crate::metrics::Snapshot;
use crate::offset::Offset;
use crate::storage::DiskError;
use crate::time::{Duration, Instant, Now};

/// How long a node that is told to stop may wait for others to take over what it leads (Kafka's
/// `controlled.shutdown.max.retries` of 3, 5 s apart).
const SHUTDOWN_PATIENCE: Duration = Duration::from_secs(15);

/// How long a broker that serves waits for leaders of partitions before it is ready all the same.
const ELECTIONS_MAX: Duration = Duration::from_secs(1);
/// How often it looks whether there are leaders: there may be thousands of partitions.
const ELECTIONS_INTERVAL: Duration = Duration::from_millis(20);

/// What a broker says when it stops reading requests, and how often at most: under too much load it stops many times a second.
const BACKLOG: &str = "the disk cannot keep up, so no requests are read until pending writes complete. If clients time out, check the disk or \
     reduce the produce rate";
const BACKLOG_INTERVAL: Duration = Duration::from_secs(60);

/// Hears what a machine notes, and the words of its disk about errors. Called on the process's thread.
pub type EventListener = Arc<dyn Fn(&str, Result<&Event, &str>) + Send + Sync>;

/// Hears what a process reports. Called on its thread.
pub type ReportListener = Arc<dyn Fn(Report) + Send + Sync>;

/// Gets the metrics of a process about once a second. Called on its thread.
pub type Publish = Arc<dyn Fn(Snapshot) + Send + Sync>;

const PUBLISH_INTERVAL: Duration = Duration::from_secs(1);

/// Who listens to a process.
#[derive(Clone)]
struct Audience {
    on_event: EventListener,
    on_report: ReportListener,
    publish: Option<Publish>,
}

/// What a process is.
#[derive(Clone, Debug)]
pub enum Role {
    /// A broker.
    Broker {
        /// What it is born with.
        settings: BrokerSettings,
        /// It is ready when it sees so many active brokers, itself among them.
        ready_at: usize,
    },
    /// A controller, which others reach at `endpoint`.
    Controller {
        /// What it is born with.
        settings: ControllerSettings,
        /// As others are told.
        endpoint: Endpoint,
    },
}

/// What a process needs to start.
#[derive(Debug)]
pub struct ProcessSettings {
    /// Its name in reports: `broker-1`.
    pub name: String,
    /// What it is.
    pub role: Role,
    /// Where it listens.
    pub listener: std::net::TcpListener,
    /// TLS and SASL.
    pub security: ProcessSecurity,
    /// Where its files are; whoever starts it holds the lock.
    pub directory: PathBuf,
}

/// What a process tells while it lives.
#[derive(Debug)]
pub enum Report {
    /// It serves.
    Ready {
        /// Its name.
        name: String,
    },
    /// Its last word.
    Ended {
        /// Its name.
        name: String,
        /// How it ended.
        end: ProcessEnd,
    },
}

/// How a process ended.
#[derive(Debug)]
pub enum ProcessEnd {
    /// It was told to stop, and everything it wrote is durable.
    Stopped,
    /// It was told to stop, and what it wrote could not be made durable.
    Unsynced(DiskError),
    /// It could not start.
    Failed(BootError),
    /// A bug of ours, or a disk that failed under the metadata log. The panic's message is on stderr.
    Panicked,
}

/// What a test does to a process.
#[derive(Debug)]
enum Fault {
    Kill,
    /// Until the sender is dropped.
    Pause(mpsc::Receiver<()>),
}

/// Keeps a process paused until it is dropped.
#[derive(Debug)]
pub struct Paused {
    _until: mpsc::Sender<()>,
}

/// The sockets of a process besides its first listener.
struct Sockets {
    others: Vec<(Endpoint, std::net::TcpListener)>,
    routes: Routes,
}

/// A running process.
#[derive(Debug)]
pub struct Process {
    stop: Arc<Notify>,
    faults: UnboundedSender<Fault>,
    thread: JoinHandle<()>,
}

impl Process {
    /// Starts a process. `others` are the sockets of a broker's other listeners, each with its advertised address. `on_report` gets
    /// what the process reports, `on_event` what its machine notes, and `publish` its metrics.
    ///
    /// # Errors
    /// If the system gives no thread, or no sockets at all.
    pub fn start(
        settings: ProcessSettings,
        others: Vec<(Endpoint, std::net::TcpListener)>,
        on_event: EventListener,
        on_report: ReportListener,
        publish: Option<Publish>,
    ) -> io::Result<Process> {
        Process::launch(
            settings,
            Sockets { others, routes: Routes::new() },
            Audience { on_event, on_report, publish },
        )
    }

    /// Starts a process whose connections to other processes take these routes.
    ///
    /// # Errors
    /// If the system gives no thread, or no sockets at all.
    pub fn start_with_routes(
        settings: ProcessSettings,
        routes: Routes,
        on_event: EventListener,
        on_report: ReportListener,
        publish: Option<Publish>,
    ) -> io::Result<Process> {
        Process::launch(
            settings,
            Sockets { others: Vec::new(), routes },
            Audience { on_event, on_report, publish },
        )
    }

    fn launch(settings: ProcessSettings, sockets: Sockets, audience: Audience) -> io::Result<Process> {
        let (faults, injected) = unbounded_channel();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .enable_time()
            .max_blocking_threads(BLOCKING_THREADS_MAX)
            .build()?;
        let stop = Arc::new(Notify::new());
        let (stopped, name) = (stop.clone(), settings.name.clone());
        let thread_name = name.clone();
        let body = move || {
            let run = || run(runtime, settings, sockets, &audience, &stopped, injected);
            if let Some(end) = catch_unwind(AssertUnwindSafe(run)).unwrap_or(Some(ProcessEnd::Panicked)) {
                (audience.on_report)(Report::Ended { name, end });
            }
        };
        let builder = std::thread::Builder::new().name(thread_name);
        let thread = builder.spawn(body)?;
        Ok(Process { stop, faults, thread })
    }

    /// Asks the process to stop. It reports when it has.
    pub fn stop(&self) {
        self.stop.notify_one();
    }

    /// Ends the process as a crash does: it says nothing to anybody, and flushes nothing. A paused one ends when it is resumed.
    pub fn kill(&self) {
        // It may have ended already.
        let _ = self.faults.send(Fault::Kill);
    }

    /// Blocks its thread, so that it neither responds nor sends heartbeats.
    #[must_use]
    pub fn pause(&self) -> Paused {
        let (until, paused) = mpsc::channel();
        let _ = self.faults.send(Fault::Pause(paused));
        Paused { _until: until }
    }

    /// Waits for the thread to end. It does soon after its last report.
    pub fn join(self) {
        // The thread's body catches its panics.
        let _ = self.thread.join();
    }
}

/// Ends when the process is killed.
async fn suffer(mut faults: UnboundedReceiver<Fault>) {
    loop {
        match faults.recv().await {
            Some(Fault::Kill) => return,
            Some(Fault::Pause(until)) => _ = until.recv(),
            None => std::future::pending().await,
        }
    }
}

/// `None` if it was killed.
fn run(
    runtime: Runtime,
    settings: ProcessSettings,
    sockets: Sockets,
    audience: &Audience,
    stop: &Notify,
    faults: UnboundedReceiver<Fault>,
) -> Option<ProcessEnd> {
    let disk = {
        let (on_event, name) = (audience.on_event.clone(), settings.name.clone());
        FileDisk::new(&settings.directory, move |words| on_event(&name, Err(words)))
    };
    if matches!(settings.role, Role::Broker { .. }) {
        disk.watch_names();
    }
    let tasks = LocalSet::new();
    let end = runtime.block_on(tasks.run_until(async {
        survive_size_limit();
        let spawner = LocalSpawner::default();
        let shutdown = ShutdownSignal::new();
        let mut stopped = pin!(stop.notified().fuse());
        let mut panicked = pin!(spawner.panicked().fuse());
        let serving =
            serve(settings, sockets, disk.clone(), spawner.clone(), shutdown.clone(), audience.clone());
        let mut serving = spawner.spawn_loop(serving).fuse();
        let mut checking = pin!(disk.check_files().fuse());
        let mut killed = pin!(suffer(faults).fuse());
        loop {
            select_biased! {
                () = killed => return None,
                () = panicked => return Some(ProcessEnd::Panicked),
                outcome = serving => {
                    let Ok(outcome) = outcome else { return Some(ProcessEnd::Panicked) };
                    return Some(outcome.map_or_else(ProcessEnd::Failed, |()| ProcessEnd::Stopped));
                }
                () = stopped => shutdown.request(SHUTDOWN_PATIENCE),
                () = checking => {}
            }
        }
    }));
    disk.end_checks();
    // Tasks first, then the operations that other threads are still at: after that nobody writes.
    drop(tasks);
    drop(runtime);
    Some(match end? {
        ProcessEnd::Stopped => disk.sync_all().map_or_else(ProcessEnd::Unsynced, |()| ProcessEnd::Stopped),
        other => other,
    })
}

/// Serves until `shutdown` was requested and the machine has stopped.
async fn serve(
    settings: ProcessSettings,
    Sockets { others, routes }: Sockets,
    disk: FileDisk,
    spawner: LocalSpawner,
    shutdown: ShutdownSignal,
    Audience { on_event, on_report, publish }: Audience,
) -> Result<(), BootError> {
    let ProcessSettings { name, role, listener, security, directory: _ } = settings;
    let ready_when = match &role {
        Role::Broker { ready_at, .. } => Some(*ready_at),
        Role::Controller { .. } => None,
    };
    let trouble = {
        let (on_event, name) = (on_event.clone(), name.clone());
        move |words: &str| on_event(&name, Err(words))
    };
    let witness = Rc::new(Witness {
        name,
        ready_when,
        ready: Cell::new(false),
        shrank: RefCell::default(),
        missing: RefCell::default(),
        lost: Lost::default(),
        elections: Cell::new(None),
        in_sync: InSync::default(),
        told_of_backlog: Cell::new(None),
        past: Cell::new(Offset::ZERO),
        repeats: Cell::new(false),
        published: Cell::new(None),
        on_event,
        on_report,
        publish,
    });
    let platform = |advertised: &Endpoint| {
        let network = TcpNetwork::with_listener(advertised.clone(), listener)
            .and(others)
            .routed(routes)
            .secured(security)
            .telling(trouble);
        RealPlatform::new(network, disk.clone(), spawner)
    };
    match role {
        Role::Broker { settings, .. } => {
            disk.read_ahead();
            start_broker(platform(&settings.endpoint), settings, witness, &shutdown).await
        }
        Role::Controller { settings, endpoint } => {
            start_controller(platform(&endpoint), settings, endpoint, witness, &shutdown).await
        }
    }
}

/// Hears one machine.
struct Witness {
    name: String,
    /// A broker: how many active brokers it must see.
    ready_when: Option<usize>,
    ready: Cell<bool>,
    /// A broker: logs that it has told of in this step, with where they ended and end.
    shrank: RefCell<Vec<(TopicPartition, Offset, Offset)>>,
    /// A broker: logs that ended later before this start, with where, until what is missing has come back.
    missing: RefCell<BTreeMap<TopicPartition, Offset>>,
    lost: Lost,
    /// A broker: since when partitions may still get a leader before it is ready, and when they are looked at next.
    elections: Cell<Option<(Instant, Instant)>>,
    /// A broker: whether it has told that every replica is in sync.
    in_sync: InSync,
    /// A broker: when it last told that it reads no requests.
    told_of_backlog: Cell<Option<Instant>>,
    /// A controller: where its log ended when it started, until it has said that it has read it.
    past: Cell<Offset>,
    /// A controller: it tells of what happened before it started.
    repeats: Cell<bool>,
    /// When its metrics were last published.
    published: Cell<Option<Instant>>,
    on_event: EventListener,
    on_report: ReportListener,
    publish: Option<Publish>,
}

impl Witness {
    fn publish_if_due(&self, now: Instant, snapshot: impl FnOnce() -> Snapshot) {
        if let Some(publish) = &self.publish
            && self.published.get().is_none_or(|last| now.since(last) >= PUBLISH_INTERVAL)
        {
            self.published.set(Some(now));
            publish(snapshot());
        }
    }

    fn is_ready(&self) {
        if !self.ready.replace(true) {
            (self.on_report)(Report::Ready { name: self.name.clone() });
        }
    }

    fn is_backlog_news(&self, now: Instant) -> bool {
        let is_news = self.told_of_backlog.get().is_none_or(|told| now.since(told) >= BACKLOG_INTERVAL);
        if is_news {
            self.told_of_backlog.set(Some(now));
        }
        is_news
    }

    /// Whether partitions may get a leader at once. Those that have none after a moment wait for an operator, and the controller
    /// has said so.
    fn elects(&self, now: Instant, broker: &Broker) -> bool {
        let (since, next) = self.elections.get().unwrap_or((now, now));
        if now >= since.after(ELECTIONS_MAX) {
            return false;
        }
        if now < next {
            return true;
        }
        self.elections.set(Some((since, now.after(ELECTIONS_INTERVAL))));
        broker.sees_elections()
    }
}

impl Observer<Broker> for Witness {
    fn note(&self, now: Now, event: &Event) {
        match event {
            Event::LogShrank { partition, from, to } => {
                self.missing.borrow_mut().insert(partition.clone(), *from);
                return self.shrank.borrow_mut().push((partition.clone(), *from, *to));
            }
            Event::BecameLeader { partition, start, .. } => {
                let from = self.missing.borrow_mut().remove(partition);
                if let Some(from) = from.filter(|from| start < from) {
                    self.lost.note(now.mono, (partition.clone(), from, *start));
                }
            }
            // What was missing comes back from the leader.
            Event::Appended { partition, batch, .. } if !self.missing.borrow().is_empty() => {
                let mut missing = self.missing.borrow_mut();
                if missing.get(partition).is_some_and(|from| batch.last.next() >= *from) {
                    missing.remove(partition);
                }
            }
            _ => {}
        }
        (self.on_event)(&self.name, Ok(event));
    }

    fn stepped(&self, now: Now, broker: &Broker) {
        self.publish_if_due(now.mono, || broker.snapshot(now.mono));
        if !self.shrank.borrow().is_empty() {
            let logs = self.shrank.take();
            (self.on_event)(&self.name, Ok(&Event::LogsShrank { logs, for_good: false }));
        }
        if let Some(logs) = self.lost.take(now.mono, self.ready.get()) {
            (self.on_event)(&self.name, Ok(&Event::LogsShrank { logs, for_good: true }));
        }
        if self.in_sync.is_news(now.mono, broker) {
            (self.on_event)(&self.name, Ok(&Event::ReplicasInSync));
        }
        if broker.is_full() && self.is_backlog_news(now.mono) {
            (self.on_event)(&self.name, Err(BACKLOG));
        }
        let Some(count) = self.ready_when else { return };
        if self.ready.get() || !broker.serves() {
            return;
        }
        let active = broker.image().brokers().values().filter(|broker| !broker.fenced).count();
        if active >= count && !self.elects(now.mono, broker) {
            if let Some(logs) = self.lost.take(now.mono, true) {
                (self.on_event)(&self.name, Ok(&Event::LogsShrank { logs, for_good: true }));
            }
            self.is_ready();
        }
    }
}

/// A broker: logs that lead although records are missing in them. Partitions get their leaders one after the other at a start,
/// and one warning is to name them all.
#[derive(Default)]
struct Lost {
    logs: RefCell<Vec<(TopicPartition, Offset, Offset)>>,
    since: Cell<Option<Instant>>,
}

impl Lost {
    fn note(&self, now: Instant, log: (TopicPartition, Offset, Offset)) {
        self.since.set(self.since.get().or(Some(now)));
        self.logs.borrow_mut().push(log);
    }

    /// What is to be told now: nothing while others may follow, unless they all have a leader.
    fn take(&self, now: Instant, is_all: bool) -> Option<Vec<(TopicPartition, Offset, Offset)>> {
        let since = self.since.get()?;
        (is_all || now >= since.after(ELECTIONS_MAX)).then(|| {
            self.since.set(None);
            self.logs.take()
        })
    }
}

impl Observer<Controller> for Witness {
    fn starts(&self, controller: &Controller) {
        self.past.set(controller.quorum().end_offset());
    }

    /// What happened before this start is no news.
    fn note(&self, _now: Now, event: &Event) {
        if let Event::MetadataCommitted { batch } = event {
            self.repeats.set(batch.base < self.past.get());
        }
        if !(self.repeats.get() && event.tells_of_metadata()) {
            (self.on_event)(&self.name, Ok(event));
        }
    }

    /// One that comes with an empty disk is ready when it has the metadata and counts. Before, the others alone have it.
    fn stepped(&self, now: Now, controller: &Controller) {
        self.publish_if_due(now.mono, || controller.snapshot());
        if !self.ready.get() && controller.quorum().is_relied_on() {
            self.is_ready();
        }
        if self.past.get() > Offset::ZERO && controller.quorum().active_epoch().is_some() {
            self.past.set(Offset::ZERO);
            let image = controller.image();
            let (brokers, topics) = (image.brokers().len(), image.topics().len());
            let partitions = image.partitions().count();
            (self.on_event)(&self.name, Ok(&Event::MetadataRead { brokers, topics, partitions }));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, channel};

    use super::*;
    use crate::epoch::LeaderEpoch;
    use crate::event::BatchId;
    use crate::id::NodeId;
    use crate::time::Timestamp;

    /// A witness, and what it has passed on.
    fn witness() -> (Witness, Receiver<String>) {
        let (on_report, heard) = channel();
        let on_event = move |_: &str, fact: Result<&Event, &str>| {
            on_report.send(fact.expect("an event").to_string()).expect("somebody listens");
        };
        let witness = Witness {
            published: Cell::new(None),
            publish: None,
            name: "controller-1".to_owned(),
            ready_when: None,
            ready: Cell::new(false),
            shrank: RefCell::default(),
            missing: RefCell::default(),
            lost: Lost::default(),
            elections: Cell::new(None),
            in_sync: InSync::default(),
            told_of_backlog: Cell::new(None),
            past: Cell::new(Offset(10)),
            repeats: Cell::new(false),
            on_event: Arc::new(on_event),
            on_report: Arc::new(|_| ()),
        };
        (witness, heard)
    }

    #[test]
    fn a_controller_tells_nothing_of_what_happened_before_it_started() {
        let (witness, heard) = witness();
        let now = Now { mono: Instant::START, wall: Timestamp(0) };
        let batch =
            |base| BatchId { base: Offset(base), last: Offset(base + 1), epoch: LeaderEpoch(0), crc: 0 };
        for (base, broker) in [(4, 1), (8, 2), (10, 3)] {
            Observer::<Controller>::note(&witness, now, &Event::MetadataCommitted { batch: batch(base) });
            Observer::<Controller>::note(&witness, now, &Event::BrokerFenced { broker: NodeId(broker) });
        }
        let of_brokers: Vec<String> = heard.try_iter().filter(|line| line.starts_with("fenced")).collect();
        assert_eq!(of_brokers, ["fenced 3"]);
    }

    #[test]
    fn a_backlog_is_told_once_a_minute() {
        let (witness, _heard) = witness();
        let is_told = |seconds| witness.is_backlog_news(Instant::START.after(Duration::from_secs(seconds)));
        assert_eq!([5, 6, 64, 65, 66].map(is_told), [true, false, false, true, false]);
    }

    #[test]
    fn partitions_that_go_on_without_records_are_told_together() {
        let (witness, _heard) = witness();
        let at =
            |millis| Now { mono: Instant::START.after(Duration::from_millis(millis)), wall: Timestamp(0) };
        let partition = |index| TopicPartition::new("orders", index);
        for index in 0..4 {
            let event = Event::LogShrank { partition: partition(index), from: Offset(20), to: Offset::ZERO };
            Observer::<Broker>::note(&witness, at(0), &event);
        }
        let (epoch, isr) = (LeaderEpoch(3), vec![NodeId(1)]);
        let leads = |index, start| {
            let (partition, start, isr) = (partition(index), Offset(start), isr.clone());
            Event::BecameLeader { partition, epoch, start, isr }
        };
        let batch = BatchId { base: Offset(0), last: Offset(19), epoch, crc: 0 };
        let copied = Event::Appended { partition: partition(2), batch, as_leader: false };
        for event in [leads(0, 0), leads(1, 7), copied, leads(2, 19), leads(3, 20)] {
            Observer::<Broker>::note(&witness, at(10), &event);
        }
        assert_eq!(witness.lost.take(at(11).mono, false), None, "others may follow");
        let lost = [(partition(0), Offset(20), Offset(0)), (partition(1), Offset(20), Offset(7))];
        assert_eq!(witness.lost.take(at(1010).mono, false).as_deref(), Some(&lost[..]));
        assert_eq!(witness.lost.take(at(9000).mono, true), None, "it is told once");
    }
}
