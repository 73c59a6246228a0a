//! One instance: its process, the signals or hooks that reach it, and the proof that they did.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use tribunal_process::private::missing_program;
use tribunal_process::{Group, Signal};
use tribunal_stage::Stage;

use super::{End, Environment, GRACE, Life};
use crate::command::COMMAND_MAX;
use crate::log::Log;
use crate::setup::Service;

const RESTART: Duration = Duration::from_secs(1);
/// A process that was killed or paused sends no request later.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// A process that has closed its connections exits within this time.
const EXIT_MAX: Duration = Duration::from_secs(5);
const COUNT_INTERVAL: Duration = Duration::from_millis(250);

struct Process {
    group: Group,
    /// The index of its life.
    life: usize,
    /// When the processes of its group were last counted, and how many they were.
    counted: (Duration, usize),
    /// Whether one of them has ended that was a Kafka client, and since when they are too few.
    is_suspect: bool,
    short_since: Option<Duration>,
}

impl Process {
    /// A shell that has started several services outlives one of them, whose own supervisor would start it again.
    /// `usual` is how many processes it had when it was at work.
    fn has_lost_a_client(
        &mut self,
        (began, now): (Duration, Duration),
        usual: usize,
        hung_up: Option<Duration>,
    ) -> bool {
        let (last, before) = self.counted;
        // One that is started during a fault may live for only a moment.
        if now < last + COUNT_INTERVAL.min((now - began) / 8) {
            return false;
        }
        let count = self.group.members().count();
        self.counted = (now, count);
        // A process that is yet to end, such as a `sleep`, may make up for it for a time.
        self.is_suspect |=
            count < before && before >= usual && hung_up.is_some_and(|at| at + EXIT_MAX > last);
        self.short_since = self.short_since.or(Some(now)).filter(|_| self.is_suspect && count < usual);
        self.short_since.is_some_and(|at| now > at + RESTART)
    }
}

pub(super) struct Instance {
    index: usize,
    service: Service,
    environment: Environment,
    pub(super) log: Log,
    process: Option<Process>,
    /// At the end of the calm phase, when the helpers of its start have ended.
    pub(super) usual_processes: usize,
    pub(super) held_down: u32,
    pub(super) held_paused: u32,
    not_before: Duration,
    /// They run one after the other, each with the name of its option. The first has run since then.
    hooks: VecDeque<(&'static str, String)>,
    hook: Option<(Group, Duration)>,
    /// A life that has ended once the hooks have run.
    ending: Option<usize>,
    /// Since when it is killed or paused, and the option that would reach it.
    silent: Option<(Duration, &'static str)>,
}

impl Instance {
    pub(super) fn new(index: usize, service: Service, environment: Environment, log: Log) -> Instance {
        let (process, hook, ending, silent) = (None, None, None, None);
        let (usual_processes, held_down, held_paused, not_before, hooks) = Default::default();
        Instance {
            index,
            service,
            environment,
            log,
            process,
            usual_processes,
            held_down,
            held_paused,
            not_before,
            hooks,
            hook,
            ending,
            silent,
        }
    }

    pub(super) fn group(&self) -> Option<&Group> {
        self.process.as_ref().map(|process| &process.group)
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn has_hooks_to_run(&self) -> bool {
        !self.hooks.is_empty()
    }

    fn spawn(&self, words: &[std::ffi::OsString]) -> io::Result<Group> {
        let pipe = self.log.pipe()?;
        Group::spawn(self.environment.command(words).stdout(pipe.try_clone()?).stderr(pipe))
    }

    fn signal(&mut self, signal: Signal) {
        let hooks = &self.service.hooks;
        let (option, hook) = match signal {
            Signal::Kill => ("--kill", &hooks.kill),
            Signal::Terminate => ("--stop", &hooks.stop),
            Signal::Stop => ("--pause", &hooks.pause),
            Signal::Continue => ("--resume", &hooks.resume),
        };
        match hook {
            Some(line) => self.hooks.push_back((option, line.clone())),
            None => self.group().iter().for_each(|group| _ = group.signal(Some(signal))),
        }
    }

    /// A hook may fail, since its process may have ended by itself. Its effect is checked instead.
    fn run_hooks(&mut self, now: Duration) -> Result<(), String> {
        let Some((option, line)) = self.hooks.front().cloned() else { return Ok(()) };
        self.silent.iter_mut().for_each(|(since, _)| *since = now);
        let problem = match self.hook.as_mut().map(|(group, began)| (group.status(), *began)) {
            None => match self.spawn(&Service::shell(&line)) {
                Ok(group) => {
                    self.hook = Some((group, now));
                    return Ok(());
                }
                Err(error) => Some(error.to_string()),
            },
            Some((None, began)) if now < began + COMMAND_MAX => return Ok(()),
            Some((None, _)) => Some(format!("it took more than {} s", COMMAND_MAX.as_secs())),
            Some((Some(status), _)) => matches!(status.code(), Some(126 | 127)).then(|| status.to_string()),
        };
        self.hook = None;
        self.hooks.pop_front();
        problem.map_or(Ok(()), |why| {
            Err(format!(
                "the command of {option} has failed ({why}); its output is in {}",
                self.log.path.display()
            ))
        })
    }

    pub(super) fn stop(&mut self, now: Duration, lives: &mut [Life]) {
        if let Some(process) = &self.process {
            lives[process.life].told_to_stop.get_or_insert(now);
            self.signal(Signal::Terminate);
        }
    }

    pub(super) fn end(&mut self, now: Duration, how: End, lives: &mut [Life]) {
        let Some(Process { life, .. }) = self.process.take() else { return };
        // The command may have ended, and not the container that it has started.
        self.signal(Signal::Kill);
        self.not_before = if matches!(how, End::Exited(_)) { now + RESTART } else { now };
        lives[life].ended = Some((now, how));
        (self.ending, self.silent) = (Some(life), Some((now, "--kill")));
    }

    /// When the life began whose end has become certain.
    pub(super) fn take_ended(&mut self, now: Duration, lives: &mut [Life]) -> Option<Duration> {
        let life = &mut lives[self.ending.take_if(|_| self.hooks.is_empty())?];
        life.ended.iter_mut().filter(|_| self.service.hooks.kill.is_some()).for_each(|(at, _)| *at = now);
        Some(life.began)
    }

    /// Starts a process if one is due.
    pub(super) fn start(&mut self, now: Duration, lives: &mut Vec<Life>) -> Result<(), String> {
        if self.process.is_none() && self.ending.is_none() && self.held_down == 0 && now >= self.not_before {
            let group = self.spawn(&self.service.command).map_err(|error| {
                let program = self.service.command.first().cloned().unwrap_or_default();
                format!("cannot start {}: {error}", missing_program(&program.to_string_lossy()))
            })?;
            self.process = Some(Process {
                group,
                life: lives.len(),
                counted: (now, 0),
                is_suspect: false,
                short_since: None,
            });
            lives.push(Life { instance: self.index, began: now, ..Life::default() });
        }
        Ok(())
    }

    /// Pauses and resumes its process, and notices its end.
    pub(super) fn watch(&mut self, stage: &Stage, lives: &mut [Life]) -> Result<(), String> {
        let (now, client) =
            (stage.now(), stage.state().clients.get(&self.index).cloned().unwrap_or_default());
        if let Some(process) = &mut self.process {
            let life = &mut lives[process.life];
            let ended = match (process.group.status(), life.told_to_stop) {
                (Some(status), None) => Some(End::Exited(status.to_string())),
                // A shell or `npm` ends before its children.
                (Some(_), Some(_)) if !process.group.signal(None) => Some(End::Stopped),
                (_, Some(told)) => (now > told + GRACE).then_some(End::StopTimedOut),
                (None, None) => process
                    .has_lost_a_client(
                        (life.began, now),
                        self.usual_processes,
                        client.hung_up.filter(|at| *at > life.began),
                    )
                    .then(|| End::Exited("one of its processes has ended".to_owned())),
            };
            match (life.pauses.last_mut().filter(|(_, until)| until.is_none()), self.held_paused) {
                (Some((_, until)), 0) => {
                    (*until, self.silent) = (Some(now), None);
                    self.signal(Signal::Continue);
                }
                (None, 1..) => {
                    life.pauses.push((now, None));
                    self.silent = Some((now, "--pause"));
                    self.signal(Signal::Stop);
                }
                _ => {}
            }
            ended.into_iter().for_each(|how| self.end(now, how, lives));
        }
        self.run_hooks(now)?;
        // Instances with a fixed address all use the first ports.
        let has_own_ports = || stage.state().clients.len() == stage.clients();
        match self.silent.zip(client.connected) {
            Some(((since, option), (at, opened)))
                if opened < since && at > since + SILENT_AFTER && has_own_ports() =>
            {
                Err(format!(
                    "a process of the application still sends requests after it was {}. For a container or a daemon, give a command that \
                 reaches it with {option}, and see {} for that command's output",
                    if option == "--kill" { "killed" } else { "paused" },
                    self.log.path.display()
                ))
            }
            _ => Ok(()),
        }
    }
}
