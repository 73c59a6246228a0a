//! The instances of the application. One that exits is started again, as a supervisor would.

mod connections;
mod environment;
mod instance;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use tribunal_stage::{Hold, Stage, spawn};

pub(crate) use self::environment::{Environment, VARIABLES};
use self::instance::Instance;
use crate::log::Log;
use crate::setup::Setup;

/// From SIGTERM to SIGKILL, as in Kubernetes.
pub(crate) const GRACE: Duration = Duration::from_secs(30);

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum End {
    Killed,
    /// After SIGTERM.
    Stopped,
    StopTimedOut,
    /// By itself, with this status.
    Exited(String),
}

impl End {
    pub(crate) fn words(&self) -> String {
        match self {
            End::Killed => "was killed".to_owned(),
            End::Stopped => "exited after SIGTERM".to_owned(),
            End::StopTimedOut => format!("was killed {} s after SIGTERM", GRACE.as_secs()),
            End::Exited(status) => format!("exited by itself ({status})"),
        }
    }
}

/// One process of an instance.
#[derive(Clone, Debug, Default)]
pub(crate) struct Life {
    pub(crate) instance: usize,
    pub(crate) began: Duration,
    pub(crate) told_to_stop: Option<Duration>,
    pub(crate) pauses: Vec<(Duration, Option<Duration>)>,
    pub(crate) ended: Option<(Duration, End)>,
}

impl Life {
    pub(crate) fn covers(&self, instance: usize, at: Duration) -> bool {
        self.instance == instance
            && self.began <= at
            && self.ended.as_ref().is_none_or(|(ended, _)| at <= *ended)
    }
}

/// The processes under trial.
pub(crate) struct Application {
    stage: Stage,
    expires_members: bool,
    instances: RefCell<Vec<Instance>>,
    pub(crate) lives: RefCell<Vec<Life>>,
    /// The longest session that was ended early.
    pub(crate) saved_session: Rc<Cell<Option<Duration>>>,
    /// Why a process could not be started, killed or paused.
    pub(crate) failure: RefCell<Option<String>>,
}

impl Application {
    pub(crate) fn new(stage: &Stage, setup: &Setup, common: &Environment) -> Result<Application, String> {
        let instances = setup.instances().enumerate().map(|(index, (service, place))| {
            let log = Log::create(setup.folder.join(format!("{}.log", setup.instance_name(index))))?;
            let environment = common
                .clone()
                .of_client(stage, index)
                .with("instance", &["TRIBUNAL_INSTANCE"], &place.to_string())
                .with("service", &["TRIBUNAL_SERVICE"], &service.name);
            Ok(Instance::new(index, service.clone(), environment, log))
        });
        Ok(Application {
            stage: stage.clone(),
            expires_members: !setup.is_real_time,
            instances: RefCell::new(instances.collect::<Result<_, String>>()?),
            lives: RefCell::default(),
            saved_session: Rc::default(),
            failure: RefCell::default(),
        })
    }

    pub(crate) fn log(&self, instance: usize) -> Log {
        self.instances.borrow()[instance].log.clone()
    }

    /// Notices the processes that have ended, and starts, pauses and resumes them as their faults allow.
    pub(crate) fn supervise(&self) {
        for (index, instance) in self.instances.borrow_mut().iter_mut().enumerate() {
            let lives = &mut self.lives.borrow_mut();
            let watched = instance.watch(&self.stage, lives);
            if let Some(began) = instance.take_ended(self.stage.now(), lives).filter(|_| self.expires_members)
            {
                // A process that has exited may have closed its connections a while ago.
                let (stage, saved) = (self.stage.clone(), Rc::clone(&self.saved_session));
                spawn(async move {
                    let timeout = stage.expire_members(index, began).await;
                    saved.update(|known| known.max(timeout));
                });
            }
            if self.failure.borrow().is_none() {
                self.failure.replace(watched.and_then(|()| instance.start(self.stage.now(), lives)).err());
            }
        }
    }

    /// The names of the processes that run beside a Kafka client in one command, and have not connected to the brokers.
    pub(crate) fn unconnected(&self) -> Vec<String> {
        let addresses = (0..self.stage.clients()).flat_map(|client| self.stage.bootstrap(client).split(','));
        let ports: Vec<u16> =
            addresses.filter_map(|address| address.rsplit_once(':')?.1.parse().ok()).collect();
        self.instances
            .borrow()
            .iter()
            .filter_map(Instance::group)
            .flat_map(|group| connections::unconnected(group, &ports))
            .collect()
    }

    /// From now on, an instance that loses one of its processes is started again.
    pub(crate) fn count_processes(&self) {
        for instance in self.instances.borrow_mut().iter_mut() {
            instance.usual_processes = instance.group().map_or(0, |group| group.members().count());
        }
    }

    /// Whether the instance has a process.
    pub(crate) fn is_running(&self, instance: usize) -> bool {
        self.instances.borrow().get(instance).is_some_and(Instance::is_running)
    }

    fn hold(
        self: &Rc<Self>,
        index: usize,
        count: fn(&mut Instance) -> &mut u32,
        act: impl FnOnce(&mut Instance, &mut [Life]),
    ) -> Hold {
        let (application, affected) = (Rc::clone(self), Rc::new(Cell::new(self.is_running(index).into())));
        let instance = &mut self.instances.borrow_mut()[index];
        *count(instance) += 1;
        act(instance, &mut self.lives.borrow_mut());
        Hold::new(affected, move || *count(&mut application.instances.borrow_mut()[index]) -= 1)
    }

    /// SIGKILL. The instance starts again when no fault keeps it down.
    pub(crate) fn crash(self: &Rc<Self>, index: usize) -> Hold {
        self.hold(index, |own| &mut own.held_down, |own, lives| own.end(self.stage.now(), End::Killed, lives))
    }

    /// SIGTERM.
    pub(crate) fn stop(self: &Rc<Self>, index: usize) -> Hold {
        self.hold(index, |own| &mut own.held_down, |own, lives| own.stop(self.stage.now(), lives))
    }

    /// SIGSTOP.
    pub(crate) fn pause(self: &Rc<Self>, index: usize) -> Hold {
        self.hold(index, |own| &mut own.held_paused, |_, _| {})
    }

    /// Kills every instance for good.
    pub(crate) async fn close(&self) {
        for instance in self.instances.borrow_mut().iter_mut() {
            instance.held_down += 1;
            instance.end(self.stage.now(), End::Killed, &mut self.lives.borrow_mut());
        }
        // Each hook has a time limit.
        self.stage
            .wait(Duration::MAX, |_| !self.instances.borrow().iter().any(Instance::has_hooks_to_run))
            .await;
    }

    /// Whether a process may have been too short of processors to work in a window of this length.
    pub(crate) fn may_be_starved(&self, window: Duration) -> bool {
        let instances = self.instances.borrow();
        let mut groups = instances.iter().filter_map(Instance::group);
        groups.any(|group| group.waited_for_processor().is_none_or(|waited| waited > window / 4))
    }
}
