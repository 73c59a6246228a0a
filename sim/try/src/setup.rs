//! What is tried.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use tribunal_engine::id::TopicName;
use tribunal_registry::{Level, Schema};

use crate::feed::{Input, Load};

/// What the application is held to.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Promise {
    /// No input is lost.
    #[default]
    AtLeastOnce,
    /// None takes effect twice.
    AtMostOnce,
    /// Both.
    EffectivelyOnce,
}

impl Promise {
    /// Each with its name.
    pub const NAMED: [(&'static str, Promise); 3] = [
        ("at-least-once", Promise::AtLeastOnce),
        ("at-most-once", Promise::AtMostOnce),
        ("effectively-once", Promise::EffectivelyOnce),
    ];

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Promise::NAMED.iter().find(|(_, promise)| *promise == self).map_or("", |(name, _)| name)
    }
}

/// Shell commands that reach a process which signals do not.
#[derive(Clone, Debug, Default)]
pub struct Hooks {
    /// For SIGKILL. It runs after every end of a process.
    pub kill: Option<String>,
    /// For SIGTERM.
    pub stop: Option<String>,
    /// For SIGSTOP.
    pub pause: Option<String>,
    /// For SIGCONT.
    pub resume: Option<String>,
}

impl Hooks {
    /// These, and where one is missing, that of `others`.
    #[must_use]
    pub fn or(self, others: Hooks) -> Hooks {
        Hooks {
            kill: self.kill.or(others.kill),
            stop: self.stop.or(others.stop),
            pause: self.pause.or(others.pause),
            resume: self.resume.or(others.resume),
        }
    }
}

/// One program of the application.
#[derive(Clone, Debug, Default)]
pub struct Service {
    /// `app`, unless the user has named it.
    pub name: String,
    /// The program and its arguments.
    pub command: Vec<OsString>,
    /// The number of its processes; one if nobody has said.
    pub instances: Option<u32>,
    /// What takes the place of signals.
    pub hooks: Hooks,
}

impl Service {
    /// The name of the only service, and of all services together.
    pub const APP: &str = "app";

    /// The command that has a shell run a line.
    #[must_use]
    pub fn shell(line: &str) -> Vec<OsString> {
        vec!["/bin/sh".into(), "-c".into(), line.into()]
    }
}

/// What is tried.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// At least one.
    pub services: Vec<Service>,
    /// The topics that the trial writes to.
    pub inputs: Vec<Input>,
    /// What drives an application without inputs. Without it, the application writes by itself.
    pub load: Option<Load>,
    /// More topics to create.
    pub topics: BTreeSet<TopicName>,
    /// The topics that every input must reach.
    pub outputs: BTreeSet<TopicName>,
    /// The topics in which a record counts as processed.
    pub dead_letters: BTreeSet<TopicName>,
    /// A shell command that lists what was processed.
    pub processed: Option<String>,
    /// A shell command that judges the results.
    pub check: Option<String>,
    /// What the application is held to.
    pub promise: Promise,
    /// Whether outputs must keep the order of each key.
    pub is_ordered: bool,
    /// How long it may make no progress on a healthy cluster.
    pub patience: Duration,
    /// How long it may take to start.
    pub start_timeout: Duration,
    /// Whether the session of a dead member takes its full time.
    pub is_real_time: bool,
    /// The schemas that are registered besides those of the inputs, by subject.
    pub schemas: BTreeMap<String, Schema>,
    /// The compatibility level of the schema registry.
    pub compatibility: Level,
    /// The port of the schema registry, if it is free.
    pub registry_port: u16,
    /// Where its output goes.
    pub folder: PathBuf,
}

impl Setup {
    /// Every instance, with its index in its service. Each has its own ports on the stage, in this order.
    pub fn instances(&self) -> impl Iterator<Item = (&Service, u32)> {
        self.services
            .iter()
            .flat_map(|service| (0..service.instances.unwrap_or(1)).map(move |index| (service, index)))
    }

    /// Whether the trial registers a schema.
    #[must_use]
    pub fn has_schemas(&self) -> bool {
        !self.schemas.is_empty()
            || self.inputs.iter().any(|input| input.schema.is_some() || input.key_schema.is_some())
    }

    /// The time between two records of each input, or of the load.
    pub(crate) fn intervals(&self) -> impl Iterator<Item = Duration> {
        self.inputs.iter().map(|input| input.interval).chain(self.load.iter().map(|load| load.interval))
    }

    pub(crate) fn writes_by_itself(&self) -> bool {
        self.inputs.is_empty() && self.load.is_none()
    }

    /// The service of an instance.
    pub(crate) fn service(&self, instance: usize) -> &str {
        self.instances().nth(instance).map_or(Service::APP, |(service, _)| &service.name)
    }

    pub(crate) fn instances_of(&self, service: &str) -> impl Iterator<Item = usize> {
        self.instances()
            .enumerate()
            .filter(move |(_, (own, _))| own.name == service)
            .map(|(instance, _)| instance)
    }

    /// Such as `app-0`.
    pub(crate) fn instance_name(&self, instance: usize) -> String {
        let named =
            self.instances().nth(instance).map(|(service, index)| format!("{}-{index}", service.name));
        named.unwrap_or_default()
    }

    /// "the application", or "the service billing" if there are several.
    pub(crate) fn who(&self, instance: usize) -> String {
        match self.services.len() {
            1 => "the application".to_owned(),
            _ => format!("the service {}", self.service(instance)),
        }
    }
}
