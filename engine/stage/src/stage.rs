//! Puts nodes, links and the gateway together.

use std::cell::{Cell, Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::time::{Duration, Instant};

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tribunal_engine::client::Kafka;
use tribunal_engine::driver::ProcessSecurity;
use tribunal_engine::driver::real::{EventListener, Publish, RealPlatform, listen, raise_file_limit};
use tribunal_engine::id::{Endpoint, NodeId};
use tribunal_security::Security;
use tribunal_security::server::Acceptor;
use tribunal_serve::{ClusterPlan, Data, Member, Secured, ServeError};

use crate::folder::Folder;
use crate::gateway::{self, ClientPorts};
use crate::held::Held;
use crate::journal::Journal;
use crate::links::LinkRule;
use crate::logins::Logins;
use crate::nodes::{Listeners, Node, ProcessMessage};
use crate::requests::ActiveRule;
use crate::writes::WriteListener;
use crate::{
    Access, Address, Dependency, DependencyFault, Entry, Fact, NodeState, State, Trust, dependencies,
};

pub(crate) const LOOPBACK: &str = "127.0.0.1";
/// How often a condition is looked at.
pub(crate) const TICK: Duration = Duration::from_millis(10);
const START_MAX: Duration = Duration::from_secs(120);

/// Waits in real time.
pub async fn sleep(time: Duration) {
    tokio::time::sleep(time).await;
}

/// `None` if the work takes longer.
pub async fn within<T>(limit: Duration, work: impl Future<Output = T>) -> Option<T> {
    tokio::time::timeout(limit, work).await.ok()
}

/// Runs a task on this thread.
pub fn spawn(task: impl Future<Output = ()> + 'static) {
    tokio::task::spawn_local(task);
}

/// A fault that lasts until this is dropped.
#[must_use = "the fault ends when it is dropped"]
pub struct Hold {
    affected: Rc<Cell<u64>>,
    end: Option<Box<dyn FnOnce()>>,
}

impl Hold {
    /// A fault that `end` ends.
    pub fn new(affected: Rc<Cell<u64>>, end: impl FnOnce() + 'static) -> Hold {
        Hold { affected, end: Some(Box::new(end)) }
    }

    /// How many requests, messages, connections or processes it has affected.
    #[must_use]
    pub fn affected(&self) -> u64 {
        self.affected.get()
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.end.take().into_iter().for_each(|end| end());
    }
}

/// How clients reach a cluster, and who listens to it.
pub struct Options {
    /// The port of the first broker for the first client; the others follow. 0 takes free ports.
    pub first_port: u16,
    /// So many sets of ports tell clients apart.
    pub clients: usize,
    /// Hears the events of all nodes.
    pub on_event: EventListener,
    /// Gets their metrics.
    pub publish: Option<Publish>,
    /// The address, logins and dependencies of clients.
    pub access: Access,
}

pub(crate) struct Shared {
    began: Instant,
    nodes: RefCell<BTreeMap<NodeId, Node>>,
    audience: Listeners,
    news: RefCell<UnboundedReceiver<(NodeId, ProcessMessage)>>,
    journal: RefCell<Journal>,
    pub(crate) broker_ports: BTreeMap<NodeId, u16>,
    /// `bootstrap.servers` of each client, and last of the stage's own.
    addresses: Vec<String>,
    pub(crate) state: RefCell<State>,
    pub(crate) links: RefCell<Vec<Rc<LinkRule>>>,
    pub(crate) rules: RefCell<Vec<Rc<ActiveRule>>>,
    address: Address,
    trust: Option<Trust>,
    pub(crate) dependencies: Vec<Dependency>,
    /// By the indexes of the dependency and the client.
    pub(crate) proxy_ports: BTreeMap<(usize, usize), u16>,
    /// With the index of the dependency.
    pub(crate) disturbed: Rc<Held<(usize, DependencyFault)>>,
    /// Nodes that their followers do not reach.
    pub(crate) cut_off: Rc<Held<NodeId>>,
    pub(crate) expiries: Rc<Held<()>>,
    pub(crate) write_listeners: RefCell<Vec<WriteListener>>,
    /// Members whose next heartbeat is told that the group rebalances.
    pub(crate) must_rejoin: RefCell<BTreeSet<String>>,
    /// How the stage itself logs in.
    pub(crate) security: Security,
    secured: Option<Secured>,
    folder: RefCell<Option<Folder>>,
}

impl Shared {
    pub(crate) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    pub(crate) fn note(&self, fact: Fact) {
        self.journal.borrow_mut().add(self.now(), fact);
    }

    /// `None` if the process is down.
    pub(crate) async fn connect(&self, node: NodeId, port: u16) -> Option<TcpStream> {
        self.nodes.borrow().get(&node).filter(|node| node.serves(port))?;
        let stream = TcpStream::connect((LOOPBACK, port)).await.ok()?;
        stream.set_nodelay(true).ok().map(|()| stream)
    }

    /// It changes when the node starts or ends.
    pub(crate) fn starts(&self, node: NodeId) -> Option<u64> {
        self.nodes.borrow().get(&node).map(|node| node.starts)
    }

    fn change(&self, id: NodeId, change: impl FnOnce(&mut Node)) {
        if let Some(node) = self.nodes.borrow_mut().get_mut(&id) {
            change(node);
            node.adjust(&self.audience);
            self.state.borrow_mut().nodes.insert(id, node.state());
        }
    }

    async fn listen_to_nodes(&self) {
        while let Some((node, news)) =
            std::future::poll_fn(|context| self.news.borrow_mut().poll_recv(context)).await
        {
            match news {
                ProcessMessage::Event(event) => {
                    let facts = self.state.borrow_mut().take(node, event);
                    facts.into_iter().for_each(|fact| self.note(fact));
                }
                ProcessMessage::Report(start, report) => {
                    self.change(node, |node| node.on_event(start, report));
                }
            }
        }
    }
}

fn failed(why: String) -> ServeError {
    ServeError::System(io::Error::other(why))
}

fn bind(address: IpAddr, port: u16) -> Result<(u16, TcpListener), ServeError> {
    let endpoint = Endpoint::new(&address.to_string(), port);
    let bound = listen(&endpoint)
        .and_then(|listener| Ok((listener.local_addr()?.port(), TcpListener::from_std(listener)?)));
    bound.map_err(|source| ServeError::Listen { endpoint, source })
}

fn accept<F: Future<Output = ()> + 'static>(listener: TcpListener, serve: impl Fn(TcpStream) -> F + 'static) {
    spawn(async move {
        loop {
            match listener.accept().await {
                Ok((stream, _)) if stream.set_nodelay(true).is_ok() => spawn(serve(stream)),
                // There may be no file descriptor left.
                _ => sleep(TICK).await,
            }
        }
    });
}

/// The gateway must read requests, so it does the brokers' TLS. Logins pass through it. Also returns how to log in behind it.
fn take_tls(members: &mut [Member]) -> Result<(Option<Acceptor>, Security), String> {
    let mut taken = (None, Security::default());
    for broker in members.iter_mut().filter_map(|member| member.processes.last_mut()) {
        let ProcessSecurity { listeners, to_brokers, .. } = &mut broker.security;
        if let Some(tls) = listeners.first_mut().and_then(|listener| listener.tls.take()) {
            *to_brokers = to_brokers.with([("security.protocol", "SASL_PLAINTEXT")])?;
            taken = (Some(tls), to_brokers.clone());
        }
    }
    Ok(taken)
}

fn secure(
    folder: &Folder,
    address: &Address,
    users: &[(String, String)],
) -> Result<(Trust, Rc<Logins>), ServeError> {
    let (trust, identity) = Trust::new(folder.path(), &address.advertised)
        .map_err(|error| failed(format!("cannot make the certificate of the brokers: {error}")))?;
    Ok((trust, Rc::new(Logins::new(identity, users).map_err(failed)?)))
}

/// A cluster that runs. Clones are the same cluster.
#[derive(Clone)]
pub struct Stage(pub(crate) Rc<Shared>);

impl Stage {
    /// Starts the cluster of a plan whose own ports are free ones, and waits until it serves.
    ///
    /// # Errors
    /// If a port or the temporary directory cannot be used, a dependency accepts no connection, or a node does not start.
    pub async fn start(plan: &ClusterPlan, options: Options) -> Result<Stage, ServeError> {
        raise_file_limit();
        let Access { address, logins, dependencies } = options.access;
        dependencies::check(&dependencies).await.map_err(failed)?;
        let temporary = std::env::temp_dir();
        let folder = Folder::new(&temporary).map_err(|error| {
            failed(format!("cannot create a directory in {}: {error}; set TMPDIR", temporary.display()))
        })?;
        let mut open = plan.open(&Data::Kept(folder.path().to_owned()))?;
        let mut members = std::mem::take(&mut open.members);
        let (tls, security) = take_tls(&mut members).map_err(failed)?;
        let (trust, logins) = logins.map(|users| secure(&folder, &address, &users)).transpose()?.unzip();
        let mut nodes =
            members.into_iter().map(Node::new).collect::<io::Result<Vec<_>>>().map_err(ServeError::System)?;
        let ports = nodes
            .iter()
            .map(|node| Ok((node.id(), node.ports()?)))
            .collect::<io::Result<BTreeMap<_, _>>>()
            .map_err(ServeError::System)?;
        let broker_ports: BTreeMap<NodeId, u16> =
            ports.iter().filter_map(|(id, own)| Some((*id, *own.last()?))).collect();
        let loopback = Address::default();
        let address_of = |index| if index < options.clients { &address } else { &loopback };
        let mut doors = Vec::new();
        for index in 0..=options.clients {
            let first = if index == 0 { options.first_port } else { 0 };
            let too_high =
                || ServeError::Ports { first, count: u16::try_from(ports.len()).unwrap_or(u16::MAX) };
            let port =
                |place: u16| if first == 0 { Ok(0) } else { first.checked_add(place).ok_or_else(too_high) };
            doors.push(
                (0..)
                    .zip(&ports)
                    .map(|(place, _)| bind(address_of(index).listen, port(place)?))
                    .collect::<Result<Vec<_>, _>>()?,
            );
        }
        let mut relays = Vec::new();
        for node in &mut nodes {
            for (to, port) in ports.iter().flat_map(|(to, own)| own.iter().map(|port| (*to, *port))) {
                let (relay, listener) = bind(Ipv4Addr::LOCALHOST.into(), 0)?;
                node.routes.insert(Endpoint::new(LOOPBACK, port), Endpoint::new(LOOPBACK, relay));
                relays.push((listener, node.id(), to, port));
            }
        }
        let mut proxies = BTreeMap::new();
        for place in
            (0..dependencies.len()).flat_map(|index| (0..options.clients).map(move |client| (index, client)))
        {
            proxies.insert(place, bind(address.listen, 0)?);
        }
        let bootstrap = |(index, door): (usize, &Vec<(u16, TcpListener)>)| {
            door.iter().map(|(port, _)| address_of(index).with_port(*port)).collect::<Vec<_>>().join(",")
        };
        let (news, heard) = unbounded_channel();
        let shared = Rc::new(Shared {
            began: Instant::now(),
            nodes: RefCell::new(nodes.into_iter().map(|node| (node.id(), node)).collect()),
            audience: Listeners { news, on_event: options.on_event, publish: options.publish },
            news: RefCell::new(heard),
            journal: RefCell::default(),
            addresses: doors.iter().enumerate().map(bootstrap).collect(),
            address: address.clone(),
            trust,
            dependencies,
            proxy_ports: proxies.iter().map(|(place, (port, _))| (*place, *port)).collect(),
            disturbed: Held::new(),
            cut_off: Held::new(),
            expiries: Held::new(),
            write_listeners: RefCell::default(),
            broker_ports,
            state: RefCell::default(),
            links: RefCell::default(),
            rules: RefCell::default(),
            must_rejoin: RefCell::default(),
            security,
            secured: open.secured.take(),
            folder: RefCell::new(Some(folder)),
        });
        shared.state.borrow_mut().controllers =
            ports.iter().filter(|(_, own)| own.len() > 1).map(|(id, _)| *id).collect();
        for (listener, from, to, port) in relays {
            let shared = Rc::clone(&shared);
            accept(listener, move |stream| {
                let shared = Rc::clone(&shared);
                async move { shared.relay(stream, from, to, port).await }
            });
        }
        for ((index, client), (_, listener)) in proxies {
            let shared = Rc::clone(&shared);
            accept(listener, move |stream| {
                let shared = Rc::clone(&shared);
                async move { shared.proxy(stream, index, client).await }
            });
        }
        for (index, listeners) in doors.into_iter().enumerate() {
            let told = listeners.iter().map(|(port, _)| Endpoint::new(&address_of(index).advertised, *port));
            let endpoints = shared.broker_ports.values().copied().zip(told).collect();
            let client = (index < options.clients).then_some(index);
            let (tls, logins) = (client.and(tls.clone()), client.and(logins.clone()));
            let door = Rc::new(ClientPorts { client, endpoints, tls, logins });
            for ((broker, port), (_, listener)) in shared.broker_ports.clone().into_iter().zip(listeners) {
                let own = (Rc::clone(&shared), Rc::clone(&door));
                accept(listener, move |stream| {
                    let (shared, door) = own.clone();
                    async move { gateway::serve(&shared, stream, &door, broker, port).await }
                });
            }
        }
        let stage = Stage(Rc::clone(&shared));
        spawn(async move { shared.listen_to_nodes().await });
        stage.start_nodes().await.inspect_err(|_| stage.close()).map_err(ServeError::System)?;
        Ok(stage)
    }

    async fn start_nodes(&self) -> io::Result<()> {
        self.0.broker_ports.keys().for_each(|id| self.0.change(*id, |_| {}));
        let is_ready = self
            .wait(START_MAX, |_| {
                self.failure().is_some() || self.0.nodes.borrow().values().all(Node::is_ready)
            })
            .await;
        match self.failure() {
            None if is_ready => Ok(()),
            failure => {
                Err(io::Error::other(failure.unwrap_or_else(|| {
                    format!("the brokers were not ready within {} s", START_MAX.as_secs())
                })))
            }
        }
    }

    /// Replaces the cluster with an empty one on the same ports. No fault may be held.
    ///
    /// # Errors
    /// If a node does not start.
    pub async fn reset(&self) -> io::Result<()> {
        self.0.nodes.borrow_mut().values_mut().for_each(Node::erase);
        while self.0.news.borrow_mut().try_recv().is_ok() {}
        let mut empty = State::default();
        (empty.controllers, empty.connections) =
            (self.state().controllers.clone(), self.state().connections.clone());
        self.0.state.replace(empty);
        self.0.journal.borrow_mut().clear();
        self.start_nodes().await
    }

    /// Ends all nodes, and removes their data.
    pub fn close(&self) {
        self.0.nodes.borrow_mut().clear();
        self.0.write_listeners.take();
        self.0.folder.take();
    }

    /// The time since the start.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.0.now()
    }

    /// The cluster as it is now.
    #[must_use]
    pub fn state(&self) -> Ref<'_, State> {
        self.0.state.borrow()
    }

    /// Why a node has ended by itself.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.0.nodes.borrow().values().find_map(|node| node.failure.clone())
    }

    /// Returns whether the condition came true in time.
    pub async fn wait(&self, limit: Duration, mut condition: impl FnMut(&State) -> bool) -> bool {
        let until = self.now().saturating_add(limit);
        loop {
            let is_true = condition(&self.state());
            if is_true || self.now() >= until {
                return is_true;
            }
            sleep(TICK).await;
        }
    }

    /// The entries of the journal after the one with this number.
    #[must_use]
    pub fn entries_after(&self, number: u64) -> Vec<Entry> {
        self.0.journal.borrow().after(number)
    }

    /// Adds to the journal.
    pub fn note(&self, fact: Fact) {
        self.0.note(fact);
    }

    /// How many sets of ports clients have.
    #[must_use]
    pub fn clients(&self) -> usize {
        self.0.addresses.len() - 1
    }

    /// `bootstrap.servers` for the client with this index.
    #[must_use]
    pub fn bootstrap(&self, client: usize) -> &str {
        &self.0.addresses[client]
    }

    /// `bootstrap.servers` on loopback, for clients that get no faults of links or requests, and need none of [`Access::logins`].
    #[must_use]
    pub fn own_bootstrap(&self) -> &str {
        self.bootstrap(self.clients())
    }

    /// Where the ports of clients are.
    #[must_use]
    pub fn address(&self) -> &Address {
        &self.0.address
    }

    /// With [`Access::logins`], how clients trust the certificate.
    #[must_use]
    pub fn trust(&self) -> Option<&Trust> {
        self.0.trust.as_ref()
    }

    /// The directory of a cluster with `--secure`.
    #[must_use]
    pub fn secured(&self) -> Option<&Secured> {
        self.0.secured.as_ref()
    }

    /// Clients that no fault of links or requests affects, and that are not in the journal.
    ///
    /// # Panics
    /// Never: the addresses are the stage's own.
    #[must_use]
    pub fn kafka(&self) -> Kafka<RealPlatform> {
        Kafka::connect(self.own_bootstrap())
            .expect("addresses of loopback")
            .client_id("tribunal")
            .with_security(&self.0.security.clone().into())
    }

    /// `count` is the number of faults of that kind on a node. A fault affects the connections that clients have to it.
    fn hold(&self, id: NodeId, count: fn(&mut Node) -> &mut u32, act: impl FnOnce(&mut Node)) -> Hold {
        let (shared, state) = (Rc::clone(&self.0), self.state().nodes.get(&id).copied());
        let connections =
            self.state().connections.get(&id).copied().filter(|_| state != Some(NodeState::Down));
        shared.change(id, |node| {
            *count(node) += 1;
            act(node);
        });
        Hold::new(Rc::new(Cell::new(connections.unwrap_or(0))), move || {
            shared.change(id, |node| *count(node) -= 1);
        })
    }

    /// Kills a node. It starts again when no fault keeps it down.
    pub fn crash(&self, node: NodeId) -> Hold {
        self.hold(node, |node| &mut node.held_down, Node::kill)
    }

    /// The same, and its files are gone.
    pub fn replace_disk(&self, node: NodeId) -> Hold {
        self.hold(node, |node| &mut node.held_down, Node::erase)
    }

    /// Shuts a node down gracefully.
    pub fn stop(&self, node: NodeId) -> Hold {
        self.hold(node, |node| &mut node.held_down, Node::stop)
    }

    /// Blocks the threads of a node.
    pub fn pause(&self, node: NodeId) -> Hold {
        self.hold(node, |node| &mut node.held_paused, |_| {})
    }
}
