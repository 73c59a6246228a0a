//! Nodes that run: started together, watched, stopped together.
//!
//! If one of them ends by itself, the others are stopped: half a cluster that nobody asked for would look like a
//! fault of the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tracing::{error, info, warn};
use tribunal_engine::driver::BootError;
use tribunal_engine::driver::real::{
    DataDirectory, EventListener, Process, ProcessEnd, ProcessSettings, Publish, Report, raise_file_limit,
};
use tribunal_engine::event::Event;
use tribunal_engine::quorum::QuorumError;
use tribunal_engine::time::Duration;

use super::log::{LostRecords, lost};
use super::members::{self, ServeError, Temporary};
use super::replaced::{Replaced, node_of};

/// How long the next process may take to stop before all that still run are left behind. Ten thousand partitions take half a
/// minute to close; who cannot wait sends a second signal.
const STOP_MAX: Duration = Duration::from_secs(300);

/// How long they may take before we say what they do. To hand over takes a heartbeat or two when all is well.
const STOP_PATIENCE: Duration = Duration::from_secs(5);

/// How long nothing may happen at the start before we say what is waited for.
const PATIENCE: Duration = Duration::from_secs(10);

/// Files that a process of a cluster has open, with its sockets, and the few it needs to work.
const FILES_MIN: u64 = 20;

/// What wakes whoever waits for the nodes.
#[derive(Debug)]
pub enum Wake {
    /// A process reported.
    Report(Report),
    /// The user wants it to end.
    Interrupted,
}

/// How it ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// Everybody stopped in order; what was written is durable.
    Clean,
    /// Somebody could not start or could not keep its data.
    Failed,
    /// Somebody panicked, or did not stop.
    Bug,
}

impl Ending {
    fn worse(self, other: Ending) -> Ending {
        let weight = |ending: Ending| match ending {
            Ending::Clean => 0,
            Ending::Failed => 1,
            Ending::Bug => 2,
        };
        if weight(self) >= weight(other) { self } else { other }
    }
}

/// Why a process could not start. What its disk says has been told before, in the words of the system.
fn reason(error: &BootError) -> String {
    match error {
        BootError::Disk(_) | BootError::Quorum(QuorumError::Disk(_)) => {
            "its files cannot be used; see the error above".to_owned()
        }
        other => other.to_string(),
    }
}

/// What the processes have said during the start, for messages that are about all of them.
#[derive(Debug, Default)]
struct Said {
    /// Records that nobody has any more: one warning names them when every process serves.
    lost: Vec<LostRecords>,
    /// Somebody has said why no controller is elected, or why it takes no part.
    is_explained: bool,
    /// Nodes that do not follow the metadata: the broker and the controller of one need not both say so.
    refusing: BTreeSet<String>,
    /// Nodes with new disks.
    replaced: Replaced,
    /// Everybody serves.
    is_ready: bool,
}

impl Said {
    /// Takes what belongs to a message about all; false if it is to be told as it is.
    fn take(said: &Mutex<Said>, name: &str, event: &Event) -> bool {
        // Most events concern nobody here, and there are many.
        match event {
            Event::LogsShrank { logs, for_good: true } => {
                let mut said = locked(said);
                if !said.is_ready {
                    said.lost.extend(logs.iter().cloned());
                }
                !said.is_ready
            }
            Event::MetadataAwaited { .. } | Event::QuorumLost { .. } | Event::PeerRefused { .. } => {
                locked(said).is_explained = true;
                false
            }
            Event::MetadataRefused { .. } => {
                let mut said = locked(said);
                said.is_explained = true;
                !said.refusing.insert(node_of(name).to_owned())
            }
            Event::QuorumVoters { .. } | Event::ReplicasInSync => {
                let mut said = locked(said);
                // A controller that reads old metadata finds itself unknown again and again.
                let is_told =
                    matches!(event, Event::QuorumVoters { votes: false, .. }) && said.replaced.waits(name);
                // It ends a warning, so it is at the same level.
                said.replaced.hear(name, event).iter().for_each(|words| warn!("{words}"));
                is_told
            }
            _ => false,
        }
    }

    /// Everybody serves, or it is over: what was lost is told.
    fn tell_lost(&mut self) {
        self.is_ready = true;
        let logs = std::mem::take(&mut self.lost);
        if !logs.is_empty() {
            warn!("{}", lost(&logs));
        }
    }
}

fn locked(said: &Mutex<Said>) -> MutexGuard<'_, Said> {
    said.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Running nodes.
pub struct Running {
    processes: BTreeMap<String, Process>,
    /// The directories, each with the names of the processes that must stop in order to leave it clean.
    directories: Vec<(DataDirectory, Vec<String>)>,
    waiting: Vec<String>,
    said: Arc<Mutex<Said>>,
    ended: BTreeMap<String, Ending>,
    wakes: Receiver<Wake>,
    waker: Sender<Wake>,
    /// Goes last: the nodes' files are in it.
    _temporary: Temporary,
}

impl Running {
    /// Starts every process. Each gives its metrics to `publish`.
    ///
    /// # Errors
    /// If the system refuses a thread, or enough files. What had started is stopped.
    pub fn start(
        open: members::Open,
        on_event: &EventListener,
        publish: Option<&Publish>,
    ) -> Result<Running, ServeError> {
        let (waker, wakes) = channel();
        let (members, temporary) = open.take();
        let processes: usize = members.iter().map(|member| member.processes.len()).sum();
        let needed = FILES_MIN * (processes as u64 + 1);
        if let Some(limit) = raise_file_limit().filter(|limit| *limit < needed) {
            return Err(ServeError::Files { limit, needed });
        }
        let mut running = Running {
            processes: BTreeMap::new(),
            directories: Vec::new(),
            waiting: Vec::new(),
            said: Arc::default(),
            ended: BTreeMap::new(),
            wakes,
            waker: waker.clone(),
            _temporary: temporary,
        };
        let on_event: EventListener = {
            let (on_event, said) = (on_event.clone(), running.said.clone());
            Arc::new(move |name, fact| {
                let is_taken = fact.is_ok_and(|event| Said::take(&said, name, event));
                if !is_taken {
                    on_event(name, fact);
                }
            })
        };
        for member in members {
            let path = member.directory.path().to_owned();
            let mut names = Vec::new();
            for process in member.processes {
                let members::Process { name, role, listener, others, security } = process;
                let waker = waker.clone();
                // Whoever does not listen any more does not want to know.
                let tell = Arc::new(move |report| drop(waker.send(Wake::Report(report))));
                let settings =
                    ProcessSettings { name: name.clone(), role, listener, security, directory: path.clone() };
                let started = Process::start(settings, others, on_event.clone(), tell, publish.cloned())
                    .map_err(ServeError::System);
                match started {
                    Ok(process) => running.processes.insert(name.clone(), process),
                    Err(error) => {
                        running.stop();
                        return Err(error);
                    }
                };
                running.waiting.push(name.clone());
                names.push(name);
            }
            running.directories.push((member.directory, names));
        }
        Ok(running)
    }

    /// For whoever else wants to wake us.
    #[must_use]
    pub fn waker(&self) -> Sender<Wake> {
        self.waker.clone()
    }

    /// Waits until every process serves; false if it is over before.
    pub fn wait_until_ready(&mut self) -> bool {
        let mut patience = Some(PATIENCE);
        while !self.waiting.is_empty() {
            let wake = match patience {
                Some(patience) => self.wakes.recv_timeout(patience),
                None => self.wakes.recv().map_err(RecvTimeoutError::from),
            };
            match wake {
                Ok(wake) => {
                    if !self.take(wake) {
                        return false;
                    }
                }
                Err(RecvTimeoutError::Timeout) => {
                    patience = None;
                    if locked(&self.said).is_explained {
                        warn!("not ready yet: {}; see the messages above", self.waiting.join(", "));
                        continue;
                    }
                    warn!(
                        "not ready yet: {}. Possible causes: log recovery after a crash, the session of a killed broker has not \
                         expired yet (broker.session.timeout.ms), or a majority of the controllers is down or has lost its data. \
                         Controllers report lost data within a minute",
                        self.waiting.join(", ")
                    );
                }
                Err(RecvTimeoutError::Disconnected) => return false,
            }
        }
        true
    }

    /// Waits until it is over: interrupted, or a process ended by itself.
    pub fn wait(&mut self) {
        while self.next() {}
    }

    /// Stops whoever runs, and says how it all ended. Brokers before controllers: they have something to say to them.
    pub fn stop(&mut self) -> Ending {
        for name in self.processes.keys().filter(|name| !self.ended.contains_key(*name)) {
            info!("{name}: stopping");
        }
        let mut patience = Some(STOP_PATIENCE);
        for kind in ["broker-", "controller-"] {
            let of_kind = |name: &&String| name.starts_with(kind);
            for name in self.processes.keys().filter(of_kind) {
                self.processes[name].stop();
            }
            let count = self.processes.keys().filter(of_kind).count();
            while self.ended.keys().filter(of_kind).count() < count {
                match self.wakes.recv_timeout(patience.unwrap_or(STOP_MAX)) {
                    Ok(wake) => drop(self.take(wake)),
                    Err(RecvTimeoutError::Timeout) if patience.take().is_some() => {
                        let running = self.processes.keys().filter(|name| !self.ended.contains_key(*name));
                        let running: Vec<&str> = running.map(String::as_str).collect();
                        info!(
                            "still stopping: {}. Either logs are being closed, or most controllers have already stopped and a \
                             broker is waiting up to 15 s for their response. A second signal exits immediately",
                            running.join(", ")
                        );
                    }
                    Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {
                        error!("not every process stopped within {} s", STOP_MAX.as_secs());
                        return Ending::Bug;
                    }
                }
            }
        }
        for process in std::mem::take(&mut self.processes).into_values() {
            process.join();
        }
        self.leave_clean_marks();
        // It may have ended before everybody served.
        locked(&self.said).tell_lost();
        self.ended.values().fold(Ending::Clean, |worst, ending| worst.worse(*ending))
    }

    fn leave_clean_marks(&mut self) {
        for (directory, names) in &self.directories {
            if !names.iter().all(|name| self.ended.get(name) == Some(&Ending::Clean)) {
                continue;
            }
            if let Err(error) = directory.leave_clean_mark() {
                let path = directory.path().display();
                warn!(
                    "{path}: cannot write the clean shutdown marker: {error}; the next start will run log recovery"
                );
            }
        }
        let directories: Vec<&DataDirectory> =
            self.directories.iter().map(|(directory, _)| directory).collect();
        if let Err(error) = DataDirectory::share_whole_logs(&directories) {
            warn!(
                "cannot record which logs are complete: {error}; if a disk is lost before the next start, partitions may wait \
                 for an operator"
            );
        }
    }

    /// Takes what comes next; false if it is over.
    fn next(&mut self) -> bool {
        match self.wakes.recv() {
            Ok(wake) => self.take(wake),
            Err(_) => false,
        }
    }

    fn take(&mut self, wake: Wake) -> bool {
        match wake {
            Wake::Interrupted => false,
            Wake::Report(Report::Ready { name }) => {
                self.waiting.retain(|waiting| *waiting != name);
                let all_clear = locked(&self.said).replaced.ready(&name);
                all_clear.iter().for_each(|words| warn!("{words}"));
                if self.waiting.is_empty() {
                    locked(&self.said).tell_lost();
                }
                true
            }
            Wake::Report(Report::Ended { name, end }) => {
                let ending = match end {
                    ProcessEnd::Stopped => Ending::Clean,
                    ProcessEnd::Unsynced(error) => {
                        error!("{name}: its last writes may not survive a power loss: {error}");
                        Ending::Failed
                    }
                    ProcessEnd::Failed(error) => {
                        let of_it = |(_, names): &&(_, Vec<String>)| names.contains(&name);
                        let directory = self.directories.iter().find(of_it);
                        let path = directory.map_or_else(String::new, |(directory, _)| {
                            format!(" with the data in {}", directory.path().display())
                        });
                        let what = if self.waiting.contains(&name) { "start" } else { "continue" };
                        error!("{name}: cannot {what}{path}: {}", reason(&error));
                        Ending::Failed
                    }
                    ProcessEnd::Panicked => {
                        error!("{name}: crashed because of a bug or a disk failure; see the messages above");
                        Ending::Bug
                    }
                };
                self.ended.insert(name, ending);
                false
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::id::{NodeId, TopicPartition};
    use tribunal_engine::offset::Offset;

    use super::*;

    #[test]
    fn what_brokers_have_lost_during_the_start_is_kept_for_one_warning() {
        let logs = |index| vec![(TopicPartition::new("orders", index), Offset(20), Offset::ZERO)];
        let lost = |index| Event::LogsShrank { logs: logs(index), for_good: true };
        let said = Mutex::default();
        assert!(Said::take(&said, "broker-1", &lost(0)) && Said::take(&said, "broker-2", &lost(1)));
        let may_come_back = Event::LogsShrank { logs: logs(2), for_good: false };
        assert!(!Said::take(&said, "broker-3", &may_come_back));
        assert_eq!(locked(&said).lost, [logs(0), logs(1)].concat());
        locked(&said).tell_lost();
        assert!(
            locked(&said).lost.is_empty() && !Said::take(&said, "broker-1", &lost(3)),
            "nobody else is waited for"
        );
    }
    #[test]
    fn one_of_a_node_says_that_it_does_not_follow_the_metadata() {
        let refused = Event::MetadataRefused { controller: NodeId(2), from: Offset(9), to: Offset(4) };
        let said = Mutex::default();
        let names = ["controller-1", "broker-1", "broker-11"];
        assert_eq!(names.map(|name| Said::take(&said, name, &refused)), [false, true, false]);
        assert!(locked(&said).is_explained);
    }
}
