//! One run, on topics that exist and are empty.
//!
//! ```text
//! start the clients -> warm-up -> load with faults -> end the faults -> probes -> consumers catch up -> final read
//! ```

mod drain;
mod observe;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::{Either, join, select};
pub use observe::Progress;
use tokio::sync::{mpsc, oneshot};
use tribunal_engine::client::{Admin, ClusterConfig, Kafka};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::format;

use crate::board::{Board, Budget, Interrupts, Schedule};
use crate::client::{Command, Pausable, Reading, Sends, Series, ThreadLog, run_thread};
use crate::faults::{self, Hooks, Injected};
use crate::final_read::FinalLog;
use crate::host::{Access, Host};
use crate::timing::Timing;
use crate::topics::TopicSettings;
use crate::view::View;
use crate::workload::{Place, RECORD_OVERHEAD_BYTES, Role, Workload};

/// How often conditions are looked at.
pub(crate) const TICK: Duration = Duration::from_millis(10);
/// The time that partitions have to get leaders, and consumers to get their positions.
const START_MAX: Duration = Duration::from_secs(120);
/// The load stops if a partition is below its minimum ISR for so long, without a fault.
const BELOW_MIN_ISR_MAX: Duration = Duration::from_secs(60);
/// A broker that is paused must not hold up the view of the cluster for longer.
const QUESTION_MAX: Duration = Duration::from_secs(2);

/// What to run.
pub(crate) struct Setup<'a> {
    pub(crate) workload: Arc<Workload>,
    pub(crate) access: &'a Access,
    pub(crate) seed: u64,
    pub(crate) budget: &'a Arc<Budget>,
    pub(crate) interrupts: &'a Interrupts,
    /// Whether the first interrupt only ends the load.
    pub(crate) is_watching: bool,
    /// How long after the load overdue records are still sent.
    pub(crate) grace: Duration,
    pub(crate) hooks: Option<&'a dyn Hooks>,
    pub(crate) progress: &'a dyn Fn(&Progress),
}

/// Everything that happened.
pub(crate) struct Run {
    pub(crate) workload: Arc<Workload>,
    pub(crate) seed: u64,
    /// With the time at which the load really ended.
    pub(crate) schedule: Schedule,
    /// When the final read began, and when the run ended.
    pub(crate) read_began: Instant,
    pub(crate) end: Instant,
    /// By producing client, and by consumer table.
    pub(crate) sends: Vec<Sends>,
    pub(crate) readings: Vec<Reading>,
    pub(crate) lags: Vec<Vec<(Instant, u64)>>,
    pub(crate) timings: BTreeMap<Series, Timing>,
    /// The share of the load's time in which the busiest thread used a processor.
    pub(crate) busy: f64,
    pub(crate) view: View,
    pub(crate) settings: Vec<TopicSettings>,
    pub(crate) injected: Injected,
    pub(crate) logs: BTreeMap<Place, FinalLog>,
    /// Why the load stopped early.
    pub(crate) stopped: Option<String>,
    pub(crate) is_over_budget: bool,
    /// If so, nothing was verified.
    pub(crate) is_interrupted: bool,
    /// How long consumers took for their backlog.
    pub(crate) drained: Option<Duration>,
}

/// Takes a run through its phases, on one thread.
pub(crate) struct Director<'a, P: Platform> {
    pub(crate) setup: &'a Setup<'a>,
    pub(crate) board: Arc<Board>,
    pub(crate) kafka: Kafka<Pausable<P>>,
    admin: Admin<Pausable<P>>,
    pub(crate) view: RefCell<View>,
    pub(crate) settings: RefCell<Vec<TopicSettings>>,
    /// By client. Dropping one ends its client.
    commands: RefCell<Vec<Option<mpsc::UnboundedSender<Command>>>>,
    pub(crate) is_load_over: Cell<bool>,
    /// How many faults are active, and when the last one ended.
    pub(crate) active_faults: Cell<(usize, Instant)>,
    stopped: RefCell<Option<String>>,
    phase: Cell<&'static str>,
    /// The records that the final read has found so far.
    read: Cell<u64>,
    lags: RefCell<Vec<Vec<(Instant, u64)>>>,
    /// When consumers were let at their backlog, and how long they took.
    backlog: Cell<(Option<Instant>, Option<Duration>)>,
}

/// # Errors
/// The load could not start, or a client lacks a right. Every fault has been ended.
pub(crate) async fn run<H: Host>(host: &H, setup: &Setup<'_>) -> Result<Run, String> {
    let board =
        Arc::new(Board::new(setup.workload.clone(), setup.access.clone(), setup.seed, setup.budget.clone()));
    let (plan, kafka) = (
        &setup.workload.plan,
        setup.access.kafka(Pausable::new(host.platform().clone()), board.rng.fork("director")),
    );
    let timeouts = ClusterConfig {
        request_timeout: QUESTION_MAX,
        connection_setup_timeout: QUESTION_MAX,
        ..ClusterConfig::default()
    };
    let director = Director {
        setup,
        admin: kafka.admin_with(timeouts),
        kafka,
        view: RefCell::default(),
        settings: RefCell::new(vec![TopicSettings::default(); plan.topics.len()]),
        commands: RefCell::default(),
        is_load_over: Cell::new(false),
        active_faults: Cell::new((0, Instant::START)),
        stopped: RefCell::default(),
        phase: Cell::new("starting"),
        read: Cell::new(0),
        lags: RefCell::new(vec![Vec::new(); plan.consumers.len()]),
        backlog: Cell::default(),
        board,
    };
    match select(pin!(director.play(host)), pin!(director.observe())).await {
        Either::Left((run, _)) => run,
        Either::Right((never, _)) => match never {},
    }
}

impl<P: Platform> Director<'_, P> {
    pub(crate) fn clock(&self) -> &P::Clock {
        self.kafka.platform().clock()
    }

    pub(crate) fn now(&self) -> Instant {
        self.clock().now().mono
    }

    pub(crate) fn tell(&self, client: usize, command: &Command) {
        self.commands.borrow()[client].iter().for_each(|commands| _ = commands.send(command.clone()));
    }

    fn tell_all(&self, has: impl Fn(Role) -> bool, command: &Command) {
        self.board.clients(has).for_each(|(client, _)| self.tell(client, command));
    }

    /// Ends the load. The reason says why that is early.
    pub(crate) fn stop_load(&self, why: Option<String>) {
        if !self.is_load_over.replace(true) {
            self.stopped.replace(why);
        }
    }

    /// Waits until a time, or for the end of the load. False if that came first.
    pub(crate) async fn during_load_until(&self, time: Option<Instant>) -> bool {
        while !self.is_load_over.get() && time.is_none_or(|time| self.now() < time) {
            let tick = self.now().after(TICK);
            self.clock().sleep_until(time.map_or(tick, |time| time.min(tick))).await;
        }
        !self.is_load_over.get()
    }

    /// Whether it became true in time.
    async fn wait(&self, limit: Duration, is_true: impl Fn() -> bool) -> bool {
        let deadline = self.now().after(limit);
        while !is_true() && self.now() < deadline {
            self.clock().sleep(TICK).await;
        }
        is_true()
    }

    fn is_interrupted(&self) -> bool {
        self.setup.interrupts.count() > u8::from(self.setup.is_watching)
    }

    fn must_abort(&self) -> bool {
        if let Some(refusal) = self.kafka.refusal().error() {
            self.board.fail(|| refusal.to_string());
        }
        self.is_interrupted() || self.board.failure.get().is_some() || self.view.borrow().deleted.is_some()
    }

    /// What `work` gives, unless the run is interrupted, fails or loses a topic first.
    async fn unless_aborted<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        match select(pin!(self.wait(Duration::MAX, || self.must_abort())), pin!(work)).await {
            Either::Left(_) => None,
            Either::Right((result, _)) => Some(result),
        }
    }

    async fn play<H: Host<Platform = P>>(&self, host: &H) -> Result<Run, String> {
        let workload = &self.setup.workload;
        let threads = self.unless_aborted(self.start(host)).await.transpose()?.unwrap_or_default();
        let origin = self.now();
        let start = origin.after(workload.warm_up);
        let mut schedule =
            Schedule { origin, start, end: start.after(workload.plan.run.duration), grace: self.setup.grace };
        if !self.must_abort() {
            self.board.schedule.get_or_init(|| schedule);
            self.commands.borrow().iter().flatten().for_each(|commands| _ = commands.send(Command::Go));
        }
        let (injected, end) = join(faults::inject(self, schedule), self.guard(schedule)).await;
        (schedule.start, schedule.end) = (schedule.start.min(end), end);
        let probes = self.unless_aborted(self.drain()).await;
        self.end_clients().await;
        let logs = futures_util::future::try_join_all(threads)
            .await
            .ok()
            .and_then(|all| all.into_iter().collect::<Option<Vec<_>>>());
        let threads: Vec<ThreadLog> = logs.expect("a client has panicked");
        let read_began = self.now();
        let logs = match probes {
            Some(probes) => self.unless_aborted(self.read_everything(probes)).await,
            None => None,
        };
        if let Some(why) = self.board.failure.get() {
            return Err(why.clone());
        }
        let logs = self.void_if_deleted().or(logs);
        let (mut sends, mut timings, mut busy) = (BTreeMap::new(), BTreeMap::<_, Timing>::new(), 0.0_f64);
        for mut thread in threads {
            sends.append(&mut thread.sends);
            thread
                .timings
                .into_iter()
                .for_each(|(series, timing)| timings.entry(series).or_default().add(timing));
            thread.processor.retain(|(at, _)| (schedule.start..=schedule.end).contains(at));
            if let [(from, before), .., (to, after)] = thread.processor[..] {
                busy = busy.max((after - before).div_duration_f64(to.since(from)));
            }
        }
        Ok(Run {
            workload: workload.clone(),
            seed: self.setup.seed,
            schedule,
            read_began,
            end: self.now(),
            sends: workload
                .producers()
                .enumerate()
                .map(|(client, _)| sends.remove(&client).unwrap_or_default())
                .collect(),
            readings: (0..workload.plan.consumers.len())
                .map(|table| std::mem::take(&mut *self.board.reading(table)))
                .collect(),
            lags: self.lags.take(),
            timings,
            busy,
            view: self.view.take(),
            settings: self.settings.take(),
            injected,
            is_interrupted: logs.is_none(),
            logs: logs.unwrap_or_default(),
            stopped: self.stopped.take(),
            is_over_budget: self.board.is_over_budget.load(Relaxed),
            drained: self.backlog.get().1,
        })
    }

    /// If a topic was deleted, whatever the final read has found says nothing about the cluster. Returns the logs as unread then.
    fn void_if_deleted(&self) -> Option<BTreeMap<Place, FinalLog>> {
        let view = self.view.borrow();
        let why = format!("topic {} was deleted during the run", self.setup.workload.topics[view.deleted?.0]);
        let unread = |place: &Place| (*place, FinalLog { unread: Some(why.clone()), ..FinalLog::default() });
        let logs = view.partitions.keys().map(unread).collect();
        self.stopped.replace(Some(why));
        Some(logs)
    }

    /// Waits for leaders, starts the clients, and waits until consumers have their positions.
    async fn start<H: Host<Platform = P>>(
        &self,
        host: &H,
    ) -> Result<Vec<oneshot::Receiver<Option<ThreadLog>>>, String> {
        let (board, workload) = (&self.board, &self.setup.workload);
        let partitions: usize = workload.plan.topics.iter().map(|topic| topic.partitions as usize).sum();
        let are_led =
            || self.view.borrow().partitions.values().filter(|seen| seen.leader.0 >= 0).count() >= partitions;
        if !self.wait(START_MAX, are_led).await {
            return Err(format!(
                "the new topics did not get their leaders within {}",
                format::time(START_MAX)
            ));
        }
        self.read_settings().await;
        let probe = (crate::value::PROBE.len() as u64 + RECORD_OVERHEAD_BYTES) as i64;
        let probes: i64 = workload
            .plan
            .topics
            .iter()
            .map(|topic| i64::from(topic.partitions) * i64::from(topic.replication) * probe)
            .sum();
        if !board.budget.take(probes.unsigned_abs()) {
            board.is_over_budget.store(true, Relaxed);
        }
        let mut threads: Vec<Vec<_>> =
            (0..host.threads().clamp(1, workload.clients.len())).map(|_| Vec::new()).collect();
        for client in 0..workload.clients.len() {
            let ((commands, receiver), count) = (mpsc::unbounded_channel(), threads.len());
            self.commands.borrow_mut().push(Some(commands));
            threads[client % count].push((client, receiver));
        }
        let spawn = |clients| {
            let ((done, log), board) = (oneshot::channel(), board.clone());
            host.spawn(Box::new(move |platform| {
                Box::pin(async move { _ = done.send(run_thread::<H>(platform, board, clients).await) })
            }))?;
            Ok(log)
        };
        let logs = threads.into_iter().map(spawn).collect::<Result<_, String>>()?;
        let is_ready = |table: &usize| {
            let members = board.clients(|role| {
                matches!(role, Role::Consumer(own, _) if own == *table) && !workload.is_late(role)
            });
            let positions: Option<usize> =
                members.map(|(_, status)| status.positions.load(Relaxed).checked_sub(1)).sum();
            positions == Some(board.places_of(*table).count())
        };
        let late = || (0..workload.plan.consumers.len()).find(|table| !is_ready(table));
        self.wait(START_MAX, || late().is_none()).await;
        match late().map(|table| &workload.plan.consumers[table].name) {
            Some(name) => {
                Err(format!("consumer {name} did not get its partitions within {}", format::time(START_MAX)))
            }
            None => Ok(logs),
        }
    }

    /// Lasts as long as the load, ends it early if the cluster or the user needs that, and returns its end.
    async fn guard(&self, schedule: Schedule) -> Instant {
        self.board.holds_consumers.store(self.setup.workload.style.backlog.is_some(), Relaxed);
        loop {
            let now = self.now();
            self.phase.set(if now < schedule.start { "warm-up" } else { "load" });
            if now >= schedule.end || self.must_abort() || self.setup.interrupts.count() > 0 {
                self.stop_load(None);
            } else if self.board.is_over_budget.load(Relaxed) {
                let (limit, after) =
                    (crate::size(self.setup.budget.limit), format::time(now.since(schedule.origin)));
                self.stop_load(Some(format!(
                    "it reached the byte budget of {limit} after {after}. Raise --max-bytes"
                )));
            } else if let Some(why) = self.danger(now) {
                self.stop_load(Some(why));
            }
            self.watch_backlog(now);
            if !self.during_load_until(Some(schedule.end.min(now.after(5 * TICK)))).await {
                break;
            }
        }
        self.board.holds_consumers.store(false, Relaxed);
        self.tell_all(|role| matches!(role, Role::Producer(_)), &Command::Stop);
        self.phase.set("draining");
        self.now().min(schedule.end)
    }

    /// Why the cluster must not get more load.
    fn danger(&self, now: Instant) -> Option<String> {
        let (view, workload, settings) = (self.view.borrow(), &self.setup.workload, self.settings.borrow());
        let (0, calm_since) = self.active_faults.get() else { return None };
        let is_below = |(place, seen): &(&Place, &crate::view::Partition)| {
            let least = settings[place.0].min_insync_replicas.unwrap_or(1).min(seen.replicas.len());
            seen.below_since(least).is_some_and(|since| now.since(since.max(calm_since)) >= BELOW_MIN_ISR_MAX)
        };
        let (place, _) = view.partitions.iter().find(is_below)?;
        Some(format!(
            "{} was below its minimum ISR for a minute, without a fault",
            workload.in_scenario(*place)
        ))
    }

    /// Lets consumers at their backlog when it is large enough, and notes when they have drained it.
    fn watch_backlog(&self, now: Instant) {
        let (Some((records, share)), (released, None)) =
            (self.setup.workload.style.backlog, self.backlog.get())
        else {
            return;
        };
        let lag =
            || (0..self.setup.workload.plan.consumers.len()).map(|table| self.board.lag(table)).sum::<u64>();
        // As in OpenMessaging, a thousand records count as none.
        let left = (records as f64 * (1.0 - share)) as u64;
        match released {
            None if lag() >= records => {
                self.board.holds_consumers.store(false, Relaxed);
                self.backlog.set((Some(now), None));
            }
            Some(at) if lag() <= left.max(1_000.min(records / 10)) => {
                self.backlog.set((released, Some(now.since(at))));
            }
            _ => {}
        }
    }
}
