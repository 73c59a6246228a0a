//! A whole cluster on loopback in one operating-system process.
//!
//! Brokers are 1 to N. The first ones are controllers, too (combined mode): a controller has its broker's id and
//! directory, and a port of its own after the brokers' ports.
//!

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_engine::broker::BrokerSettings;
use tribunal_engine::config::BrokerConfig;
use tribunal_engine::controller::ControllerSettings;
use tribunal_engine::driver::ProcessSecurity;
use tribunal_engine::driver::real::{
    DataDirectory, Identity, META, OpenError, Role, incarnation, listen, seed,
};
use tribunal_engine::id::{DirectoryId, Endpoint, NodeId};
use tribunal_engine::rng::Rng;
use tribunal_engine::variant::ProtocolVariant;

use super::controllers;
use super::members::{self, Member, Process, ServeError};
use super::properties::{Given, Origin, Problem, ServerProperties};
use super::secure::{self, SecurePlan};
use super::{private, settings};

/// Everything listens here, and clients are told so literally: `localhost` may be another address (`::1`).
const LOOPBACK: &str = "127.0.0.1";

/// How long voters of one process wait before they elect the first leader. They start together and answer each other
/// in microseconds: Kafka's second would only be a second without a controller. Losing a leader is judged by
/// `controller.quorum.fetch.timeout.ms`, as ever.
const ELECTION_TIMEOUT_MS: &str = "50";

/// The file of the schema registry, in a cluster's data.
pub const SCHEMAS_FILE: &str = "schemas.jsonl";

/// Maximum length of a rack's name, in bytes.
const RACK_BYTES_MAX: usize = 255;

/// Where the cluster keeps its data.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Data {
    /// In a temporary directory that goes when the cluster does.
    Temporary,
    /// Here, for the next start, too.
    Kept(PathBuf),
}

impl Data {
    /// In `directory`, or else temporary, which takes `log.dirs` and `log.dir` out of the properties.
    ///
    /// # Errors
    /// One of those asks to keep data that would be deleted.
    pub fn of(directory: Option<PathBuf>, properties: &mut ServerProperties) -> Result<Data, Problem> {
        if let Some(directory) = directory {
            return Ok(Data::Kept(directory));
        }
        let given = ["log.dirs", "log.dir"].map(|name| Some((name, properties.take(name)?)));
        match given.into_iter().flatten().next().filter(|(_, given)| !given.value.is_empty()) {
            Some((name, given)) => Err(Problem::new(
                &given.origin,
                format!("`{name}` is the directory of one node, and this cluster would delete its data on shutdown"),
            )
            .help("to keep the data, pass --data DIR, or run one node with --node ID; for temporary data, pass --config log.dirs=")),
            None => Ok(Data::Temporary),
        }
    }
}

/// A cluster to serve.
#[derive(Clone, PartialEq, Debug)]
pub struct ClusterPlan {
    brokers: u16,
    /// As many as were there before, or as a new cluster has, if nobody said.
    controllers: Option<u16>,
    first_port: u16,
    config: BrokerConfig,
    /// Brokers are assigned to these in turn. Empty if they have no racks.
    racks: Vec<String>,
    secure: Option<SecurePlan>,
}

impl ClusterPlan {
    /// Most brokers of one cluster: each is a thread, and a directory.
    pub const BROKERS_MAX: u16 = 16;

    /// A cluster of `brokers` brokers, `controllers` of which (1, 3 or 5) are controllers, too. Ports follow each other
    /// from `first_port`, or are the system's choice if it is 0.
    ///
    /// # Errors
    /// Every unknown name and every bad value among the properties; more controllers than brokers.
    pub fn new(
        brokers: u16,
        controllers: Option<u16>,
        first_port: u16,
        mut properties: ServerProperties,
        judge: bool,
    ) -> Result<ClusterPlan, Vec<Problem>> {
        super::providers::resolve(&mut properties, &[])?;
        if judge {
            for (key, value) in judge_profile(brokers) {
                properties.add_default("--judge", key, &value);
            }
        }
        let mut problems = Vec::new();
        for name in ["max.connections.per.ip", "max.connections.per.ip.overrides"] {
            // Everybody here is this machine. A file of a real broker may have it all the same.
            if let Some(Given { origin: origin @ Origin::Flag(_), .. }) = properties.take(name) {
                let message = format!("`{name}` cannot work here: brokers and clients have the same address");
                problems
                    .push(Problem::new(&origin, message).help("remove it, or start each node with --node"));
            }
        }
        properties.add_default("--brokers", "controller.quorum.election.timeout.ms", ELECTION_TIMEOUT_MS);
        // With Kafka's default of three a smaller cluster would never have a consumer group.
        let replicas = brokers.min(3).to_string();
        properties.add_default("--brokers", "offsets.topic.replication.factor", &replicas);
        properties.add_default("--brokers", "transaction.state.log.replication.factor", &replicas);
        if let Some(controllers) = controllers.filter(|controllers| *controllers > brokers) {
            let origin = Origin::Flag(format!("--controllers {controllers}"));
            let message = format!("every controller is also a broker, but --brokers is {brokers}");
            problems.push(
                Problem::new(&origin, message)
                    .help(format!("use --brokers {controllers}, or fewer controllers")),
            );
        }
        match settings::broker_config(&properties) {
            Ok(config) if problems.is_empty() => {
                Ok(ClusterPlan { brokers, controllers, first_port, config, racks: Vec::new(), secure: None })
            }
            outcome => {
                problems.extend(outcome.err().unwrap_or_default());
                Err(problems)
            }
        }
    }

    /// The cluster that `plan` makes of the properties, with TLS, logins and ACLs. Its certificates and users are in `directory`, or else
    /// with its data.
    ///
    /// # Errors
    /// Those of the security settings, or of `plan`.
    pub fn secure(
        directory: Option<PathBuf>,
        mut properties: ServerProperties,
        plan: impl FnOnce(ServerProperties) -> Result<ClusterPlan, Vec<Problem>>,
    ) -> Result<ClusterPlan, Vec<Problem>> {
        let secure = SecurePlan::new(directory, &mut properties)?;
        let mut plan = plan(properties)?;
        plan.config.of_process.extend(secure.settings.clone());
        Ok(ClusterPlan { secure: Some(secure), ..plan })
    }

    /// Assigns the brokers to these racks in turn, starting with broker 1 and the first rack. A rack may be named twice.
    ///
    /// # Errors
    /// A name that is empty or too long; more racks than brokers.
    pub fn with_racks(self, racks: &[String]) -> Result<ClusterPlan, Vec<Problem>> {
        let racks: Vec<String> = racks.iter().map(|rack| rack.trim().to_owned()).collect();
        let refuse = |message: String, help: &str| {
            Err(vec![Problem::new(&Origin::Flag("--racks".to_owned()), message).help(help.to_owned())])
        };
        if racks.iter().any(|rack| rack.is_empty() || rack.len() > RACK_BYTES_MAX) {
            let message = format!("the name of a rack must have 1 to {RACK_BYTES_MAX} bytes");
            return refuse(message, "separate the names with commas, as in --racks a,b,c");
        }
        if racks.len() > usize::from(self.brokers) {
            let message = format!("{} racks are named, but --brokers is {}", racks.len(), self.brokers);
            return refuse(message, "use more brokers, or fewer racks");
        }
        Ok(ClusterPlan { racks, ..self })
    }

    /// Opens directories and ports, and makes the files of a secured cluster private. Nothing is started.
    ///
    /// # Errors
    /// The first obstacle.
    pub fn open(&self, data: &Data) -> Result<members::Open, ServeError> {
        let mut rng = Rng::from_seed(seed());
        let (root, temporary) = match data {
            Data::Temporary => (temporary_folder(&mut rng), true),
            Data::Kept(path) => (path.clone(), false),
        };
        if !temporary {
            check_root(&root)?;
        }
        let cluster_id = self.cluster_id(&root, &mut rng)?;
        let count = controllers::count(&root, self.brokers, self.controllers)?;
        let mut open = members::Open::new(if temporary { Some(root.clone()) } else { None });
        let mut endpoints = Vec::new();
        for index in 0..self.brokers + count {
            let port = if self.first_port == 0 { 0 } else { self.port(index, count)? };
            let listener = listen(&Endpoint::new(LOOPBACK, port))
                .map_err(|source| ServeError::Listen { endpoint: Endpoint::new(LOOPBACK, port), source })?;
            let port = listener.local_addr().map_err(ServeError::System)?.port();
            endpoints.push((Endpoint::new(LOOPBACK, port), listener));
        }
        let (mut config, mut security) = (self.config.clone(), ProcessSecurity::default());
        if let Some(secure) = &self.secure {
            let (secured, of_process, access) = secure.open(&root).map_err(ServeError::System)?;
            (open.secured, security, config.access) = (Some(secured), of_process, Some(Arc::new(access)));
        } else if let Some(mark) = secure::Mark::read(&root).map_err(ServeError::System)? {
            return Err(ServeError::System(mark.not_secure()));
        }
        let plan = ClusterPlan { config, ..self.clone() };
        let protocol = if self.secure.is_some() { secure::PROTOCOL } else { "PLAINTEXT" };
        let process = |name, role, listener| Process {
            name,
            role,
            listener,
            others: Vec::new(),
            security: security.clone(),
        };
        let mut controllers = endpoints.split_off(usize::from(self.brokers)).into_iter();
        let voters: BTreeMap<NodeId, Endpoint> = (1..)
            .map(NodeId)
            .zip(controllers.as_slice().iter().map(|(endpoint, _)| endpoint.clone()))
            .collect();
        let mut racks = self.racks.iter().cycle();
        for (id, (endpoint, listener)) in (1..=self.brokers).zip(endpoints) {
            let node = NodeId(i32::from(id));
            let identity = Identity { cluster_id: cluster_id.clone(), node };
            let directory = DataDirectory::open(&broker_folder(&root, id), &identity)?;
            let mut processes = Vec::new();
            if let Some((endpoint, listener)) = controllers.next() {
                let role = plan.controller(&identity, directory.voter_id()?, endpoint, &voters, &mut rng);
                processes.push(process(format!("controller-{id}"), role, listener));
            }
            let roles = if id <= count { "broker,controller" } else { "broker" };
            let mut role = plan.broker(node, &cluster_id, endpoint.clone(), &voters, &mut rng);
            if let Role::Broker { settings: of_broker, .. } = &mut role {
                of_broker.rack = racks.next().cloned();
                let passed_over = &of_broker.config.of_process;
                of_broker.config.of_process = settings::of_process(
                    passed_over,
                    &broker_folder(&root, id),
                    &endpoint,
                    &endpoint,
                    (roles, protocol),
                );
            }
            processes.push(process(format!("broker-{id}"), role, listener));
            open.members.push(Member { directory, processes });
        }
        controllers::write_down(&root, count)?;
        if self.secure.is_some() {
            restrict(&root).map_err(ServeError::System)?;
        }
        Ok(open)
    }

    /// Folders of brokers that this cluster has no more, of which the partitions' replicas would be missing.
    #[must_use]
    pub fn left_out(&self, data: &Data) -> Vec<PathBuf> {
        let Data::Kept(root) = data else { return Vec::new() };
        let ids = self.brokers + 1..=Self::BROKERS_MAX;
        ids.map(|id| broker_folder(root, id)).filter(|folder| folder.exists()).collect()
    }

    fn port(&self, index: u16, controllers: u16) -> Result<u16, ServeError> {
        let count = self.brokers + controllers;
        self.first_port.checked_add(index).ok_or(ServeError::Ports { first: self.first_port, count })
    }

    /// The id of the cluster that was here before, or a new one.
    fn cluster_id(&self, root: &Path, rng: &mut Rng) -> Result<String, OpenError> {
        for id in 1..=self.brokers {
            if let Some(identity) = DataDirectory::identity(&broker_folder(root, id))? {
                return Ok(identity.cluster_id);
            }
        }
        Ok(members::new_cluster_id(rng))
    }

    fn controller(
        &self,
        identity: &Identity,
        directory: DirectoryId,
        endpoint: Endpoint,
        voters: &BTreeMap<NodeId, Endpoint>,
        rng: &mut Rng,
    ) -> Role {
        let settings = ControllerSettings {
            node: identity.node,
            cluster_id: identity.cluster_id.clone(),
            config: self.config.clone(),
            voters: voters.clone(),
            directory,
            // Found out by the first leader, and kept in the log.
            directories: BTreeMap::new(),
            rng: Rng::from_seed(rng.next_u64()),
            variant: ProtocolVariant::SERVED,
        };
        Role::Controller { settings, endpoint }
    }

    fn broker(
        &self,
        node: NodeId,
        cluster_id: &str,
        endpoint: Endpoint,
        voters: &BTreeMap<NodeId, Endpoint>,
        rng: &mut Rng,
    ) -> Role {
        let settings = BrokerSettings {
            node,
            cluster_id: cluster_id.to_owned(),
            endpoint,
            rack: None,
            incarnation: incarnation(rng),
            voters: voters.clone(),
            config: self.config.clone(),
            variant: ProtocolVariant::SERVED,
        };
        Role::Broker { settings, ready_at: usize::from(self.brokers) }
    }
}

/// What the test suites of Kafka clients take for granted: topics that appear when they are named, with four
/// partitions and three replicas.
fn judge_profile(brokers: u16) -> Vec<(&'static str, String)> {
    vec![
        ("auto.create.topics.enable", "true".to_owned()),
        ("num.partitions", "4".to_owned()),
        ("default.replication.factor", brokers.min(3).to_string()),
    ]
}

/// Where a broker has its data.
pub(super) fn broker_folder(root: &Path, id: u16) -> PathBuf {
    root.join(format!("broker-{id}"))
}

/// Keeps other users out of a cluster's files. The directory itself stays as it is if it also has files of the user.
fn restrict(root: &Path) -> io::Result<()> {
    let nodes: Vec<PathBuf> = (1..=ClusterPlan::BROKERS_MAX).map(|id| broker_folder(root, id)).collect();
    let others =
        [controllers::FILE, secure::MARK, secure::DIRECTORY, SCHEMAS_FILE].map(|name| root.join(name));
    nodes.iter().try_for_each(|node| private::restrict_node(node))?;
    others.iter().try_for_each(|other| private::restrict(other))?;
    if fs::read_dir(root)?.flatten().all(|entry| nodes.iter().chain(&others).any(|own| *own == entry.path()))
    {
        // It may be a volume of another owner. It shows nothing but these names.
        _ = private::restrict(root);
    }
    Ok(())
}

/// Refuses what cannot be a cluster's directory: a file, what this user may not read, and what one node has or lies in that.
fn check_root(root: &Path) -> Result<(), ServeError> {
    let cannot_use = |source| OpenError::Io { path: root.display().to_string(), source };
    match fs::read_dir(root) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(cannot_use(error).into()),
        _ => {}
    }
    let ids = 1..=ClusterPlan::BROKERS_MAX;
    let is_node = |folder: &Path| folder.join(META).exists();
    // A cluster that is there is opened, whatever lies above it.
    if ids.clone().any(|id| is_node(&broker_folder(root, id))) {
        return Ok(());
    }
    let absolute = std::path::absolute(root).map_err(cannot_use)?;
    // What is there may be named with `..` and links.
    let there = absolute.ancestors().find_map(|folder| folder.canonicalize().ok()).unwrap_or(absolute);
    let Some(node) = there.ancestors().find(|folder| is_node(folder)) else { return Ok(()) };
    let whole = node.parent().filter(|whole| ids.into_iter().any(|id| broker_folder(whole, id) == node));
    let advice = match whole {
        Some(whole) => format!("use the directory of the whole cluster: --data {}", whole.display()),
        None => "start that node with --node ID --config FILE, or use another directory".to_owned(),
    };
    Err(ServeError::OfOneNode { path: root.display().to_string(), advice })
}

fn temporary_folder(rng: &mut Rng) -> PathBuf {
    std::env::temp_dir().join(format!("tribunal-{}-{:08x}", std::process::id(), rng.below(1 << 32)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nodes_own_directory_is_no_clusters_and_the_right_one_is_named() {
        let root = std::env::temp_dir().join(format!("tribunal-serve-{}-root", std::process::id()));
        let broker = broker_folder(&root, 1);
        fs::create_dir_all(broker.join("orders-0")).expect("a folder");
        fs::write(broker.join(META), "").expect("written");
        let expected = format!("--data {}", root.display());
        for inside in [broker.clone(), broker.join("orders-0"), broker.join("new")] {
            let refused = check_root(&inside).expect_err("a broker's").to_string();
            assert!(refused.ends_with(&expected), "{refused}");
        }
        assert!(check_root(&root).is_ok() && check_root(&root.join("new")).is_ok());
        assert!(check_root(&broker.join("..")).is_ok(), "it is the cluster's");
        fs::write(root.join(META), "").expect("written");
        assert!(check_root(&root).is_ok(), "a cluster that is there is opened");
        fs::remove_file(root.join(META)).expect("removed");
        let refused = check_root(&broker.join(META)).expect_err("a file").to_string();
        assert!(refused.contains("a directory is needed"), "{refused}");
        fs::remove_dir_all(root).expect("removed");
    }
}
