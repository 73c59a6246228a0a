//! The processes of one node, and the faults that keep them from running.

use std::io;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;

use tokio::sync::mpsc::UnboundedSender;
use tribunal_engine::driver::ProcessSecurity;
use tribunal_engine::driver::real::{
    DataDirectory, EventListener, Identity, Paused, Process, ProcessEnd, ProcessSettings, Publish, Report,
    Role, Routes, incarnation, seed,
};
use tribunal_engine::event::Event;
use tribunal_engine::id::NodeId;
use tribunal_engine::rng::Rng;
use tribunal_serve::Member;

use crate::{NodeState, State};

/// What comes from the thread of a process.
pub(crate) enum ProcessMessage {
    Event(Event),
    /// With the number of the node's start.
    Report(u64, Report),
}

/// Who listens to all nodes.
#[derive(Clone)]
pub(crate) struct Listeners {
    pub(crate) news: UnboundedSender<(NodeId, ProcessMessage)>,
    pub(crate) on_event: EventListener,
    pub(crate) publish: Option<Publish>,
}

struct Slot {
    name: String,
    role: Role,
    /// It stays open while the process is down, so that nobody takes its port.
    listener: TcpListener,
    security: ProcessSecurity,
    process: Option<Process>,
    is_ready: bool,
}

pub(crate) struct Node {
    identity: Identity,
    path: PathBuf,
    directory: Option<DataDirectory>,
    /// The controller first.
    slots: Vec<Slot>,
    pub(crate) routes: Routes,
    /// The faults that keep it down, and those that keep it paused.
    pub(crate) held_down: u32,
    pub(crate) held_paused: u32,
    paused: Vec<Paused>,
    is_stopping: bool,
    /// It grows with each start and each end.
    pub(crate) starts: u64,
    /// Why it has ended by itself. It is not started again.
    pub(crate) failure: Option<String>,
}

impl Node {
    pub(crate) fn new(Member { directory, processes }: Member) -> io::Result<Node> {
        let path = directory.path().to_owned();
        let identity =
            DataDirectory::identity(&path).map_err(io::Error::other)?.ok_or(io::ErrorKind::NotFound)?;
        let slots = processes.into_iter().map(|one| Slot {
            name: one.name,
            role: one.role,
            listener: one.listener,
            security: one.security,
            process: None,
            is_ready: false,
        });
        Ok(Node {
            identity,
            path,
            directory: Some(directory),
            slots: slots.collect(),
            routes: Routes::new(),
            held_down: 0,
            held_paused: 0,
            paused: Vec::new(),
            is_stopping: false,
            starts: 0,
            failure: None,
        })
    }

    pub(crate) fn id(&self) -> NodeId {
        self.identity.node
    }

    /// That of the broker is the last.
    pub(crate) fn ports(&self) -> io::Result<Vec<u16>> {
        self.slots.iter().map(|slot| Ok(slot.listener.local_addr()?.port())).collect()
    }

    pub(crate) fn state(&self) -> NodeState {
        match self.slots.iter().any(|slot| slot.process.is_some()) {
            false => NodeState::Down,
            true if !self.paused.is_empty() => NodeState::Paused,
            true if self.is_stopping => NodeState::Stopping,
            true => NodeState::Up,
        }
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.slots.iter().all(|slot| slot.is_ready)
    }

    /// Whether a process listens on a port.
    pub(crate) fn serves(&self, port: u16) -> bool {
        self.slots.iter().any(|slot| {
            slot.process.is_some() && slot.listener.local_addr().is_ok_and(|own| own.port() == port)
        })
    }

    /// Starts, pauses or resumes it, as its faults allow.
    pub(crate) fn adjust(&mut self, audience: &Listeners) {
        if self.state() == NodeState::Down
            && self.held_down == 0
            && self.failure.is_none()
            && let Err(error) = self.start(audience)
        {
            self.fail(format!("broker {} cannot start: {error}", self.id()));
        }
        if self.held_paused == 0 {
            self.paused.clear();
        } else if self.paused.is_empty() {
            self.paused = self.slots.iter().filter_map(|slot| Some(slot.process.as_ref()?.pause())).collect();
        }
    }

    fn start(&mut self, audience: &Listeners) -> io::Result<()> {
        let directory = self
            .directory
            .take()
            .map_or_else(|| DataDirectory::open(&self.path, &self.identity), Ok)
            .map_err(io::Error::other)?;
        let (id, mut rng) = (self.id(), Rng::from_seed(seed()));
        self.starts += 1;
        for slot in &mut self.slots {
            match &mut slot.role {
                Role::Broker { settings, .. } => settings.incarnation = incarnation(&mut rng),
                Role::Controller { settings, .. } => {
                    settings.directory = directory.voter_id().map_err(io::Error::other)?;
                    settings.rng = Rng::from_seed(rng.next_u64());
                }
            }
            let Listeners { news, on_event, publish } = audience.clone();
            let (reports, start) = (news.clone(), self.starts);
            let on_event: EventListener = Arc::new(move |name, fact| {
                if let Some(event) = fact.ok().filter(|event| State::wants(event)) {
                    _ = news.send((id, ProcessMessage::Event(event.clone())));
                }
                on_event(name, fact);
            });
            let tell = Arc::new(move |report| _ = reports.send((id, ProcessMessage::Report(start, report))));
            let (name, role, listener) = (slot.name.clone(), slot.role.clone(), slot.listener.try_clone()?);
            let settings = ProcessSettings {
                name,
                role,
                listener,
                security: slot.security.clone(),
                directory: self.path.clone(),
            };
            slot.process =
                Some(Process::start_with_routes(settings, self.routes.clone(), on_event, tell, publish)?);
        }
        self.directory = Some(directory);
        Ok(())
    }

    pub(crate) fn kill(&mut self) {
        let processes: Vec<Process> = self.slots.iter_mut().filter_map(|slot| slot.process.take()).collect();
        processes.iter().for_each(Process::kill);
        self.paused.clear();
        processes.into_iter().for_each(Process::join);
        self.slots.iter_mut().for_each(|slot| slot.is_ready = false);
        (self.directory, self.is_stopping, self.starts) = (None, false, self.starts + 1);
    }

    /// Kills it, and removes its files.
    pub(crate) fn erase(&mut self) {
        self.kill();
        self.failure = std::fs::remove_dir_all(&self.path)
            .err()
            .filter(|error| error.kind() != io::ErrorKind::NotFound)
            .map(|error| format!("cannot remove {}: {error}", self.path.display()));
    }

    /// Stops the broker gracefully, and after it the controller.
    pub(crate) fn stop(&mut self) {
        if let Some(process) = self.slots.iter().rev().find_map(|slot| slot.process.as_ref()) {
            self.is_stopping = true;
            process.stop();
        } else {
            // Without the mark, the next start recovers the logs.
            self.directory
                .iter()
                .filter(|_| self.is_stopping)
                .for_each(|directory| _ = directory.leave_clean_mark());
            self.kill();
        }
    }

    fn fail(&mut self, why: String) {
        tracing::error!("{why}");
        self.kill();
        self.failure = Some(why);
    }

    pub(crate) fn on_event(&mut self, start: u64, report: Report) {
        match report {
            _ if start != self.starts => {}
            Report::Ready { name } => {
                self.slots.iter_mut().filter(|slot| slot.name == name).for_each(|slot| slot.is_ready = true);
            }
            Report::Ended { name, end: ProcessEnd::Stopped } => {
                self.slots
                    .iter_mut()
                    .filter(|slot| slot.name == name)
                    .filter_map(|slot| slot.process.take())
                    .for_each(Process::join);
                self.stop();
            }
            Report::Ended { name, end: ProcessEnd::Failed(error) } => {
                self.fail(format!("{name} cannot continue: {error}"));
            }
            Report::Ended { name, end: ProcessEnd::Unsynced(error) } => {
                self.fail(format!("{name} cannot flush its logs: {error}"));
            }
            Report::Ended { name, end: ProcessEnd::Panicked } => {
                self.fail(format!("{name} has crashed because of a bug or a disk failure"));
            }
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}
