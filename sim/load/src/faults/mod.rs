//! Injects the faults of a plan: into the load's own clients, through the admin client, or through the user's hooks.

mod check;
mod operate;
mod target;
mod trigger;
mod witness;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::pin;

pub(crate) use check::needs;
use futures_util::StreamExt as _;
use futures_util::future::{Either, LocalBoxFuture, join_all, select};
use futures_util::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use target::Victim;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::NodeId;
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::artifact::{HOOK_LOG, HookRun};
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::{FaultPlan, Injection, Moment};
use tribunal_scenario::timer::Timer;
use tribunal_sim::judge::measure::{STOP_MIN, Span};
use witness::Witness;
pub(crate) use witness::silences;

use crate::board::Schedule;
use crate::client::Command;
use crate::nanos;
use crate::run::{Director, TICK};

/// What the placeholders of a hook stand for.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Node {
    pub(crate) id: i32,
    pub(crate) host: Option<String>,
    pub(crate) rack: Option<String>,
}

/// Which command of a hook.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Edge {
    Begin,
    End,
}

impl Edge {
    /// The name of this command of an action's hook: `crash.begin`.
    pub(crate) fn of(self, action: &str) -> String {
        format!("{action}.{}", if self == Edge::Begin { "begin" } else { "end" })
    }
}

/// How a command of a hook ended. It has nothing of the arguments or the output, so everybody may see it.
pub(crate) struct Call {
    pub(crate) program: String,
    pub(crate) has_started: bool,
    /// Its exit code, or why it has none.
    pub(crate) exit: Result<i32, String>,
}

impl Call {
    /// Why the hook with this name has failed, if it has. `log` is the file with its output.
    pub(crate) fn result(&self, name: &str, log: &str) -> Result<(), String> {
        let how = match &self.exit {
            Ok(0) => return Ok(()),
            Ok(code) => format!("exited with {code}"),
            Err(why) => format!("failed: {why}"),
        };
        let output = if self.has_started { format!("; its output is in {log}") } else { String::new() };
        Err(format!("the hook {name} (`{}`) {how}{output}", self.program))
    }
}

/// What the end of the load has kept a fault from doing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Cut {
    /// The cluster had not finished the operation.
    Operation,
    /// Some targets did not get their turn.
    Targets,
    /// It did not last for so long.
    Duration(Duration),
}

/// The commands that do to a broker what an action says.
pub(crate) trait Hooks {
    /// `None` if the hook has no such command.
    fn call<'a>(&'a self, action: &'a str, edge: Edge, node: &'a Node) -> LocalBoxFuture<'a, Option<Call>>;
}

/// One time that a fault fired.
pub(crate) struct Firing {
    /// Indexes into the plan's faults, and into that fault's injections.
    pub(crate) fault: usize,
    pub(crate) injection: usize,
    pub(crate) span: Span,
    /// Whether it succeeded, and ended before the load did.
    pub(crate) is_whole: bool,
    pub(crate) cut: Option<Cut>,
    /// When it was active on each of its targets: until its end was begun.
    pub(crate) turns: Vec<Span>,
    pub(crate) nodes: Vec<NodeId>,
    /// Those of them that stopped responding.
    pub(crate) silent: Vec<NodeId>,
    pub(crate) clients: Vec<usize>,
    /// Why it was not injected, or not ended.
    pub(crate) failure: Option<String>,
}

/// What the faults of a run did.
#[derive(Default)]
pub(crate) struct Injected {
    pub(crate) firings: Vec<Firing>,
    pub(crate) hooks: Vec<HookRun>,
}

struct Injector<'a, P: Platform> {
    director: &'a Director<'a, P>,
    schedule: Schedule,
    /// What was sent and acknowledged during the warm-up.
    before: Cell<Option<(u64, u64)>>,
    /// What a fault has down, or has removed, or not yet added.
    absent: RefCell<BTreeSet<Victim>>,
    hooks: RefCell<Vec<HookRun>>,
}

/// Fires faults until the load has ended, and then ends those that last.
pub(crate) async fn inject<P: Platform>(director: &Director<'_, P>, schedule: Schedule) -> Injected {
    let (workload, clock) = (&director.board.workload, director.clock());
    let late = (0..workload.clients.len()).filter(|client| workload.is_late(workload.clients[*client]));
    let absent = RefCell::new(late.map(Victim::Client).collect());
    let injector =
        Injector { director, schedule, before: Cell::new(None), absent, hooks: RefCell::default() };
    let timer = |fault: &FaultPlan| {
        let weights = fault.injections.iter().map(|injection| injection.weight).collect();
        Timer::new(&fault.name, (&fault.trigger, fault.chance), weights, &director.board.rng, schedule.start)
    };
    let (faults, mut firings, mut active) = (&workload.plan.faults, Vec::new(), FuturesUnordered::new());
    let mut timers: Vec<Timer> = faults.iter().map(timer).collect();
    while !faults.is_empty() && !director.is_load_over.get() {
        for (index, fault) in faults.iter().enumerate().filter(|_| director.now() >= schedule.start) {
            let (timer, now) = (&mut timers[index], director.now());
            if !timer.is_due(now, |condition| injector.is_true(condition)) {
                continue;
            }
            let Some(drawn) = timer.draw() else { continue };
            let injection = &fault.injections[drawn];
            let Some(victims) = injector.victims(injection, &mut timer.rng) else { continue };
            let duration = injection.duration.map(|range| range.at(timer.rng.unit()));
            let mut gap = || injection.stagger.map_or(Duration::ZERO, |range| range.at(timer.rng.unit()));
            let turns = victims
                .into_iter()
                .scan(now, |at, victim| Some((victim, std::mem::replace(at, at.after(gap())))));
            active.push(injector.fire((index, drawn), turns.collect(), duration));
            let moments = timer.has_fired();
            timers.iter_mut().for_each(|timer| timer.hear(&fault.name, moments, now));
        }
        match clock.timeout(TICK, active.next()).await {
            Ok(Some(firing)) => {
                timers
                    .iter_mut()
                    .for_each(|timer| timer.hear(&faults[firing.fault].name, &[Moment::End], director.now()));
                firings.push(firing);
            }
            Ok(None) => clock.sleep(TICK).await,
            Err(_) => {}
        }
    }
    firings.extend(active.collect::<Vec<_>>().await);
    firings.sort_by_key(|firing| firing.span.start);
    let mut hooks = injector.hooks.take();
    hooks.sort_by_key(|hook| hook.start_ns);
    Injected { firings, hooks }
}

impl<P: Platform> Injector<'_, P> {
    /// Strikes each victim at its time. Without victims, it is an operation on a topic.
    async fn fire(
        &self,
        (fault, injection): (usize, usize),
        turns: Vec<(Victim, Instant)>,
        duration: Option<Duration>,
    ) -> Firing {
        let (plan, start) = (&self.director.board.workload.plan.faults[fault], self.director.now());
        let own = &plan.injections[injection];
        let mut firing = Firing {
            fault,
            injection,
            span: Span { start, end: start },
            is_whole: false,
            cut: None,
            turns: Vec::new(),
            nodes: Vec::new(),
            silent: Vec::new(),
            clients: Vec::new(),
            failure: None,
        };
        self.director.active_faults.update(|(count, ended)| (count + 1, ended));
        if turns.is_empty() {
            firing.failure = self.operate(&own.action).await.err();
            firing.cut =
                (firing.failure.is_none() && self.director.is_load_over.get()).then_some(Cut::Operation);
        }
        // A fault that is planned to end with the load fires a moment late, and is whole nevertheless.
        let outlasts = |length: &Duration| {
            turns.iter().any(|(_, at)| at.after(*length) > self.schedule.end.after(STOP_MIN))
        };
        firing.cut = firing.cut.or(duration.filter(outlasts).map(Cut::Duration));
        let duration = duration.or(own.action.ends_by_itself().then_some(Duration::ZERO));
        let strike = async |(victim, at): (Victim, Instant)| {
            if !self.director.during_load_until(Some(at)).await {
                return None;
            }
            // No other fault takes it while the witness connects.
            self.absent.borrow_mut().insert(victim);
            let witness = match victim {
                Victim::Node(id) if silences(&own.action) => Witness::of(self.director, id).await,
                _ => None,
            };
            let turn = pin!(self.strike(&plan.name, own, victim, duration));
            let Some(witness) = witness else { return Some((victim, turn.await, false)) };
            let turn = match select(turn, pin!(witness.watch())).await {
                Either::Left((turn, _)) => turn,
                Either::Right((never, _)) => match never {},
            };
            let was_silent = turn.as_ref().is_ok_and(|(turn, _)| witness.saw_it_stop(turn.length()));
            Some((victim, turn, was_silent))
        };
        for struck in join_all(turns.into_iter().map(strike)).await {
            let Some((victim, turn, was_silent)) = struck else {
                firing.cut = Some(Cut::Targets);
                continue;
            };
            match victim {
                Victim::Node(id) => {
                    firing.nodes.push(id);
                    firing.silent.extend(was_silent.then_some(id));
                }
                Victim::Client(client) => firing.clients.push(client),
            }
            match turn {
                Ok((turn, ended)) => {
                    firing.turns.push(turn);
                    firing.failure = ended.err().or(firing.failure);
                }
                Err(why) => firing.failure = Some(why),
            }
        }
        firing.span.end = self.director.now();
        firing.is_whole = firing.failure.is_none() && !self.director.is_load_over.get();
        self.director.active_faults.update(|(count, _)| (count - 1, firing.span.end));
        firing
    }

    /// Begins a fault, waits, and ends it. Returns when it was active, and whether it was ended.
    async fn strike(
        &self,
        fault: &str,
        injection: &Injection,
        victim: Victim,
        duration: Option<Duration>,
    ) -> Result<(Span, Result<(), String>), String> {
        let (director, action, start) = (self.director, &injection.action, self.director.now());
        let (begun, must_end) = match victim {
            Victim::Node(id) => self.hook(fault, action, Edge::Begin, id).await,
            Victim::Client(client) => {
                director.tell(client, &commands(injection).0);
                (Ok(()), true)
            }
        };
        if begun.is_ok() {
            director.during_load_until(duration.map(|duration| director.now().after(duration))).await;
        }
        let turn = Span { start, end: director.now() };
        let ended = match victim {
            Victim::Node(id) if must_end => self.hook(fault, action, Edge::End, id).await.0,
            Victim::Node(_) => Ok(()),
            Victim::Client(client) => {
                commands(injection).1.into_iter().for_each(|command| director.tell(client, &command));
                Ok(())
            }
        };
        if *action != Action::Remove {
            self.absent.borrow_mut().remove(&victim);
        }
        begun.map(|()| (turn, ended))
    }

    /// Calls a hook, and says whether it has started. If it fails, nobody knows the state of the cluster, so the load stops.
    async fn hook(&self, fault: &str, action: &Action, edge: Edge, id: NodeId) -> (Result<(), String>, bool) {
        let director = self.director;
        let node = {
            let view = director.view.borrow();
            let broker = view.brokers.get(&id);
            let host = broker
                .map(|broker| broker.endpoint.host.to_string())
                .or_else(|| view.controller_hosts.get(&id).cloned());
            Node { id: id.0, host, rack: broker.and_then(|broker| broker.rack.clone()) }
        };
        let since_origin = || nanos(director.now().since(self.schedule.origin));
        let start_ns = since_origin();
        let Some(hooks) = director.setup.hooks else { return (Ok(()), false) };
        let Some(call) = hooks.call(action.name(), edge, &node).await else { return (Ok(()), false) };
        let name = edge.of(action.name());
        let result = call.result(&name, HOOK_LOG);
        if let Err(why) = &result {
            director.stop_load(Some(why.clone()));
        }
        self.hooks.borrow_mut().push(HookRun {
            fault: fault.to_owned(),
            name,
            command: call.program,
            start_ns,
            end_ns: since_origin(),
            exit_code: call.exit.as_ref().ok().copied(),
            output: call.exit.err().unwrap_or_default(),
        });
        (result, call.has_started)
    }
}

/// What begins a fault in a client, and what ends it.
fn commands(injection: &Injection) -> (Command, Option<Command>) {
    let start = Command::Start(injection.config.clone());
    match injection.action {
        Action::Restart => (Command::Stop, Some(start)),
        Action::Pause => (Command::Pause, Some(Command::Resume)),
        Action::SlowWork { factor } => (Command::SlowWork(factor), Some(Command::SlowWork(1))),
        Action::Add => (start, None),
        Action::Remove => (Command::Stop, None),
        _ => (Command::Crash, Some(start)),
    }
}
