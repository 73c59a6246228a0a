//! The simulated cluster: brokers, controllers and client machines in one simulation.
//!
//! It starts and stops processes, and makes what their machines say into happenings for the [`Recorder`]. Faults
//! act on it through [`World`]; workloads run on its client hosts. It knows neither scenario phases nor checkers'
//! verdicts.

mod changes;
mod damage;
mod halts;
mod logs;
mod machines;
mod models;
mod recorder;
mod requests;
mod sampler;
mod scraper;
mod sites;
mod speeds;
mod tap;
mod usage;
mod witness;
mod world;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::rc::Rc;

use halts::{HaltingPlatform, Halts};
use machines::Machines;
pub use recorder::Recorder;
pub(super) use requests::ActiveRequestFault;
use requests::{AtBroker, RequestFaults};
pub(super) use speeds::Speed;
use speeds::Speeds;
use tap::{Tap, Taps};
use tribunal_engine::broker::BrokerSettings;
use tribunal_engine::controller::ControllerSettings;
use tribunal_engine::driver::{BootError, Platform as _, ShutdownSignal, start_broker, start_controller};
use tribunal_engine::id::{DirectoryId, Endpoint, IncarnationId, NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_runtime::{HostId, HostStatus, LineSink, Paused, SimHandle, SimPlatform, Simulation};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::{Client, FIRST_CONTROLLER, Injection, OPERATOR};
use witness::Witness;
pub use world::{DiskFault, Host, NetworkFault, World};

pub(in crate::run) use self::sampler::Sampler;
use crate::evidence::fault::Hits;
use crate::evidence::operation::Throttles;
use crate::evidence::traffic::RackTraffic;
use crate::evidence::view::{ClusterEvent, ClusterEventKind};
use crate::run::watch::{self, LoadClock};
use crate::run::workload::Members;

/// Port every broker listens on; hosts have names of their own.
const PORT: u16 = 9092;
/// Port every controller listens on.
const CONTROLLER_PORT: u16 = 9093;
const CLUSTER_ID: &str = "tribunal";
/// Most virtual time that passes before a run looks whether it was interrupted.
const PIECE: Duration = Duration::from_millis(100);

/// Makes the work of a client process, on every boot anew.
pub type ClientProcess = Rc<dyn Fn(SimPlatform) -> Pin<Box<dyn Future<Output = ()>>>>;

/// A running cluster.
pub struct Cluster {
    simulation: Simulation,
    recorder: Rc<Recorder>,
    plan: Plan,
    rng: Rng,
    nodes: BTreeMap<NodeId, HostId>,
    clients: BTreeMap<String, HostId>,
    boots: BTreeMap<NodeId, u64>,
    /// How often the disk of a machine was replaced.
    disks_replaced: BTreeMap<NodeId, u32>,
    /// End of the metadata that a controller has told of: what another tells again is no news.
    told: Rc<Cell<Offset>>,
    /// How to ask a process to stop; gone when it was asked.
    shutdowns: BTreeMap<NodeId, ShutdownSignal>,
    /// Processes that have stopped in good order and whose hosts still count as up.
    stopped: Rc<RefCell<Vec<NodeId>>>,
    /// Processes that have ended because their disk failed, and whose hosts still count as up.
    halted: Rc<RefCell<Vec<NodeId>>>,
    halts: Halts,
    client_processes: BTreeMap<String, ClientProcess>,
    members: Members,
    /// The databases that have started, by their hosts.
    pub(super) databases: BTreeMap<Host, tribunal_capture_model::Shared>,
    /// Hosts of members that no fault has added yet.
    late_clients: BTreeSet<String>,
    /// The brokers that `expand` has not added yet. No other fault finds or starts them.
    future_brokers: BTreeSet<NodeId>,
    /// The brokers that were drained, and get no replicas again.
    pub(super) drained: BTreeSet<NodeId>,
    /// The replication throttles that the controller has accepted.
    pub(super) throttles: Rc<RefCell<Throttles>>,
    /// Reassignments change them in turn, so that an older list of replicas cannot replace a newer one.
    pub(super) throttling: Rc<tokio::sync::Mutex<()>>,
    /// Clients whose process has ended and whose hosts still count as up.
    ended: Rc<RefCell<Vec<String>>>,
    /// The plan with the weakest settings so far, once a fault has changed some.
    weakened: Option<Plan>,
    sampler: Rc<Sampler>,
    /// Of the first site, if somebody watches the run.
    pub(super) load_clock: Option<LoadClock>,
    speeds: Speeds,
    requests: Rc<RequestFaults>,
    /// There if the run keeps a journal.
    taps: Option<Rc<Taps>>,
    /// The clusters of the other sites.
    others: Vec<Cluster>,
}

impl Cluster {
    /// The cluster of a plan, with a host for each of `clients`; nothing runs yet.
    #[must_use]
    pub fn new(
        plan: &Plan,
        seed: u64,
        clients: &[String],
        recorder: Rc<Recorder>,
        trace: Option<LineSink>,
    ) -> Cluster {
        Cluster::on(
            Machines::add(machines::simulation(plan, seed, trace), plan, clients),
            plan,
            seed,
            recorder,
        )
    }

    fn on(
        Machines { simulation, nodes, clients }: Machines,
        plan: &Plan,
        seed: u64,
        recorder: Rc<Recorder>,
    ) -> Cluster {
        let rng = match plan.sites.name() {
            "" => Rng::from_seed(seed),
            site => Rng::from_seed(seed).fork(&format!("site/{site}")),
        };
        recorder.listen(plan);
        Cluster {
            taps: Taps::new(plan, &recorder, simulation.handle(), &nodes).map(Rc::new),
            simulation,
            recorder,
            plan: plan.clone(),
            rng,
            nodes,
            clients,
            boots: BTreeMap::new(),
            disks_replaced: BTreeMap::new(),
            told: Rc::new(Cell::new(Offset::ZERO)),
            shutdowns: BTreeMap::new(),
            stopped: Rc::default(),
            halted: Rc::default(),
            halts: Halts::default(),
            client_processes: BTreeMap::new(),
            members: Members::default(),
            databases: BTreeMap::new(),
            late_clients: plan
                .clients()
                .flat_map(Client::late_hosts)
                .chain(plan.sites.arrivals().flat_map(|table| table.hosts.clone()))
                .collect(),
            future_brokers: (plan.faults.iter().flat_map(|fault| &fault.injections))
                .filter(|injection| injection.expands())
                .flat_map(Injection::new_brokers)
                .collect(),
            drained: BTreeSet::new(),
            throttles: Rc::new(RefCell::new(Throttles::of(plan))),
            throttling: Rc::default(),
            ended: Rc::default(),
            weakened: None,
            sampler: Rc::new(Sampler::new(plan.run.duration)),
            load_clock: None,
            speeds: Speeds::default(),
            requests: Rc::default(),
            others: Vec::new(),
        }
    }

    /// Starts every broker and every controller but those that a fault adds later.
    pub fn start_all(&mut self) {
        for name in &self.late_clients {
            self.simulation.exit(self.client(name));
        }
        let late = self.plan.late_brokers();
        for (id, host) in self.nodes.clone() {
            if late.contains(&id) {
                self.simulation.exit(host);
            } else {
                self.start_process(id);
            }
        }
    }

    /// Random numbers of this run; fork a stream by name.
    #[must_use]
    pub fn rng(&self) -> &Rng {
        &self.rng
    }

    /// True virtual time.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.simulation.now()
    }

    /// What faults ask of the members of consumer groups; their workload obeys.
    #[must_use]
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// Where clients first ask: every broker.
    #[must_use]
    pub fn bootstrap(&self) -> Vec<Endpoint> {
        self.brokers().into_iter().map(|id| self.endpoint(id)).collect()
    }

    /// For tasks: time and attention.
    #[must_use]
    pub fn handle(&self) -> SimHandle {
        self.simulation.handle()
    }

    /// Runs a process on a client host, now and whenever the host starts again. On the host of a member that a fault
    /// adds later it runs from then on. The end of a member's process is the end of its boot.
    ///
    /// # Panics
    /// If there is no such host.
    pub fn run_client(&mut self, name: &str, process: ClientProcess) {
        self.client_processes.insert(name.to_owned(), process);
        if !self.late_clients.contains(name) {
            self.start_client(name);
        }
    }

    fn start_client(&self, name: &str) {
        let host = self.client(name);
        let Some(process) = self.client_processes.get(name) else { return };
        self.members.started(name);
        let work = process(self.simulation.platform(host));
        let is_producer = self.is_producer(name);
        if !is_producer && !self.is_member(name) {
            return self.simulation.spawn(host, "client", work);
        }
        let members = self.members.clone();
        let (ended, handle, name) = (self.ended.clone(), self.handle(), name.to_owned());
        self.simulation.spawn(host, "client", async move {
            work.await;
            if is_producer {
                // Its process stays when it has sent its last record.
                members.leave_asked(&name).await;
            }
            ended.borrow_mut().push(name);
            handle.request_attention();
        });
    }

    /// Whether a client of a producer's table runs on the host.
    fn is_producer(&self, name: &str) -> bool {
        self.plan.producers.iter().any(|producer| producer.hosts().iter().any(|host| host == name))
    }

    /// Whether the process on the host runs until it is asked to stop, like a member of a group.
    fn is_member(&self, name: &str) -> bool {
        self.plan.clients().any(|client| client.stops_when_asked(name))
            || self.plan.sites.guest_hosts().any(|host| host == name)
    }

    /// Lets time pass in pieces: whoever interrupts the process does not wait for an hour in which nothing happens.
    fn pass_time(&mut self, deadline: Instant) -> Paused {
        loop {
            watch::go_on();
            self.all().for_each(|site| site.sampler.read_clients(self.now(), &site.recorder.view()));
            self.all().for_each(|site| site.read_usage(false));
            let piece = self
                .all()
                .map(|site| site.sampler.next())
                .fold(self.now().after(PIECE).min(deadline), Instant::min);
            let paused = self.simulation.run_until(piece);
            let now = self.now();
            self.load_clock.iter_mut().for_each(|clock| clock.advance_to(now));
            if paused == Paused::Attention || piece == deadline {
                return paused;
            }
        }
    }

    /// Lets time pass until `deadline`, or until somebody asked for attention.
    pub fn run_until(&mut self, deadline: Instant) -> Paused {
        let next = self.all().filter_map(|site| site.halts.next_return()).fold(deadline, Instant::min);
        let paused = self.pass_time(next);
        let has_started = self.tend() | self.others.iter_mut().fold(false, |any, site| any | site.tend());
        if has_started { Paused::Attention } else { paused }
    }

    /// Takes note of the processes that have ended, and starts those that are due. Returns whether there were any of these.
    fn tend(&mut self) -> bool {
        for node in self.halted.take() {
            self.halt(node);
        }
        let due = self.halts.due(self.now());
        for node in &due {
            self.start(&Host::Node(*node));
        }
        for node in self.stopped.take() {
            // One whose disk failed while it stopped has not stopped in good order.
            if self.is_up(self.nodes[&node]) {
                self.simulation.exit(self.nodes[&node]);
                self.note(Some(node), ClusterEventKind::Stopped);
            }
        }
        for client in self.ended.take() {
            self.simulation.exit(self.client(&client));
        }
        !due.is_empty()
    }

    /// Lets time pass until `done` says so; false if `deadline` came first. Asks every 5 ms.
    pub fn run_while(&mut self, deadline: Instant, mut pending: impl FnMut(&Cluster) -> bool) -> bool {
        while pending(self) {
            if self.now() >= deadline {
                return false;
            }
            let next = self.now().after(Duration::from_millis(5)).min(deadline);
            while self.run_until(next) == Paused::Attention {}
        }
        true
    }

    /// Takes samples of metrics.
    pub(in crate::run) fn sampler(&self) -> Rc<Sampler> {
        Rc::clone(&self.sampler)
    }

    /// What happened so far.
    #[must_use]
    pub fn recorder(&self) -> &Rc<Recorder> {
        &self.recorder
    }

    /// Hash over every event, and their number.
    #[must_use]
    pub fn trace(&self) -> (u64, u64) {
        (self.simulation.trace_hash(), self.simulation.event_count())
    }

    /// The brokers that have yet to get to requests of a client. They always hold a fetch of one that also `reads`, so of that one
    /// only what is held up counts.
    pub(crate) fn with_backlog_of(&self, client: &str, reads: bool) -> Vec<NodeId> {
        let hosts = match reads {
            true => self.simulation.behind_with(self.client(client)),
            false => self.simulation.busy_with(self.client(client)),
        };
        self.nodes.iter().filter(|(_, host)| hosts.contains(host)).map(|(node, _)| *node).collect()
    }

    /// The bytes that have crossed from one rack to another, if there are racks.
    pub(in crate::run) fn traffic_between_racks(&self) -> Option<RackTraffic> {
        machines::traffic_between_racks(&self.plan, &self.simulation, (&self.nodes, &self.clients))
    }

    fn client(&self, name: &str) -> HostId {
        *self.clients.get(name).unwrap_or_else(|| panic!("no client host {name}"))
    }

    fn is_up(&self, host: HostId) -> bool {
        self.simulation.status(host) == HostStatus::Up
    }

    /// Writes down what the scenario does.
    pub fn note_fault(&self, what: ClusterEventKind) {
        self.all().for_each(|site| site.read_usage(true));
        self.tell_other_sites(&what);
        self.note(None, what);
    }

    /// Notes whom a fault hit, where its record cannot say it.
    pub(super) fn note_hits(&self, note: impl FnOnce(&mut Hits)) {
        self.recorder.take_hits(note);
    }

    fn note(&self, node: Option<NodeId>, what: ClusterEventKind) {
        self.recorder.take(&ClusterEvent { at: self.now(), node, what });
    }

    /// The directory of a replica's log on its broker's disk.
    fn log_directory(partition: &TopicPartition) -> String {
        format!("{}-{}", partition.topic, partition.partition)
    }

    fn start_process(&mut self, node: NodeId) {
        let host = self.nodes[&node];
        let boot = self.boots.entry(node).and_modify(|boot| *boot += 1).or_insert(1);
        let stream = self.rng.fork(&format!("process/{node}/{boot}"));
        let platform = self.simulation.platform(host);
        let (recorder, told) = (self.recorder.clone(), self.told.clone());
        let (end, halt) = (self.tells(&self.stopped, node), self.tells(&self.halted, node));
        let mut injections = self.plan.faults.iter().flat_map(|fault| &fault.injections);
        let interceptor =
            injections.any(|injection| matches!(injection.action, Action::Requests(_))).then(|| {
                Rc::new(AtBroker {
                    faults: self.requests.clone(),
                    broker: node,
                    clock: platform.clock().clone(),
                })
            });
        let observer = Rc::new(Witness::new(recorder, self.handle(), host, node, told, halt.clone()).with(
            interceptor,
            self.sampler(),
            self.taps.clone().map(|taps| Tap::new(taps, node)),
        ));
        self.note(Some(node), ClusterEventKind::Started);
        let (broker_stops, controller_stops) = (ShutdownSignal::new(), ShutdownSignal::new());
        let (is_broker, is_controller) = self.roles(node);
        self.shutdowns.insert(node, if is_broker { broker_stops.clone() } else { controller_stops.clone() });
        if is_controller {
            let (settings, endpoint) =
                (self.controller_settings(node, &stream), self.controller_endpoint(node));
            let (platform, observer) = (platform.clone(), observer.clone());
            let (shutdown, end, halt) = (controller_stops.clone(), end.clone(), halt.clone());
            self.simulation.spawn(host, "controller", async move {
                match start_controller(platform, settings, endpoint, observer, &shutdown).await {
                    Ok(()) => end(),
                    // Kafka halts the whole process, with the broker in it.
                    Err(BootError::Quorum(_)) => halt(),
                    Err(error) => panic!("controller {node} could not start: {error}"),
                }
            });
        }
        if is_broker {
            let settings = self.broker_settings(node, stream);
            let platform = HaltingPlatform::new(platform, halt.clone());
            self.simulation.spawn(host, "broker", async move {
                match start_broker(platform, settings, observer, &broker_stops).await {
                    // In combined mode the broker goes first: it has something to say to the controller.
                    Ok(()) if is_controller => controller_stops.request(Duration::ZERO),
                    Ok(()) => end(),
                    // Its only log directory cannot be read, or the controllers have forgotten metadata that it has applied.
                    Err(BootError::Disk(_) | BootError::Metadata(_)) => halt(),
                    Err(error) => panic!("broker {node} could not start: {error}"),
                }
            });
        }
    }

    /// Whether the node is a broker, and whether it is a controller.
    fn roles(&self, node: NodeId) -> (bool, bool) {
        let cluster = &self.plan.cluster;
        (cluster.broker_ids().any(|id| id == node), cluster.controller_ids().any(|id| id == node))
    }

    /// How the process of a node tells that it has ended in that way.
    fn tells(&self, ended: &Rc<RefCell<Vec<NodeId>>>, node: NodeId) -> Rc<dyn Fn()> {
        let (ended, handle) = (ended.clone(), self.handle());
        Rc::new(move || {
            ended.borrow_mut().push(node);
            handle.request_attention();
        })
    }

    fn controller_settings(&self, node: NodeId, stream: &Rng) -> ControllerSettings {
        ControllerSettings {
            node,
            cluster_id: CLUSTER_ID.to_owned(),
            config: self.plan.cluster.config.clone(),
            voters: self.voters(),
            directory: self.present_directory(node),
            directories: self.voters().into_keys().map(|voter| (voter, directory_of(voter))).collect(),
            variant: self.plan.protocol,
            rng: stream.fork("controller"),
        }
    }

    /// The directory on the disk that the machine of a controller has now.
    fn present_directory(&self, node: NodeId) -> DirectoryId {
        let replaced = self.disks_replaced.get(&node).copied().unwrap_or(0);
        DirectoryId(uuid::Uuid::from_u128(directory_of(node).0.as_u128() + (u128::from(replaced) << 64)))
    }

    fn voters(&self) -> BTreeMap<NodeId, Endpoint> {
        self.plan.cluster.controller_ids().map(|id| (id, self.controller_endpoint(id))).collect()
    }

    fn broker_settings(&self, node: NodeId, mut stream: Rng) -> BrokerSettings {
        let incarnation = uuid::Uuid::from_u64_pair(stream.next_u64(), stream.next_u64());
        BrokerSettings {
            node,
            cluster_id: CLUSTER_ID.to_owned(),
            endpoint: self.endpoint(node),
            rack: self.plan.cluster.rack_of(node).map(str::to_owned),
            incarnation: IncarnationId(incarnation),
            voters: self.voters(),
            config: self.plan.cluster.config.clone(),
            variant: self.plan.protocol,
        }
    }
}

/// Host name of a broker or controller.
#[must_use]
pub fn host_name(node: NodeId) -> String {
    if node.0 >= FIRST_CONTROLLER { format!("controller-{node}") } else { format!("broker-{node}") }
}

/// The directory of a controller when the cluster was made.
#[must_use]
pub fn directory_of(controller: NodeId) -> DirectoryId {
    DirectoryId(uuid::Uuid::from_u128(u128::from(controller.0.unsigned_abs())))
}
