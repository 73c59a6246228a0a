//! One node of a cluster, as a `server.properties` file describes it.
//!
//! Kafka's names and syntax. What a file says is checked as a whole: every problem is
//! reported with its line before anything is opened.

mod open;
mod refusals;
mod security;

use std::net::ToSocketAddrs as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tracing::warn;
use tribunal_engine::config::BrokerConfig;
use tribunal_engine::driver::real::{DataDirectory, listen};
use tribunal_engine::id::{Endpoint, NodeId};
use tribunal_engine::message::Listeners;

use self::security::{Names, NodeSecurity};
use super::controllers::has_log;
use super::properties::{Given, Origin, Problem, ServerProperties};
use super::{providers, security_names, settings};

/// A node to serve.
#[derive(Clone, Debug)]
pub struct NodePlan {
    node: NodeId,
    /// In the order of the file; none if it is no broker.
    listeners: Vec<Listening>,
    /// The name of the one that brokers use.
    inter_broker: String,
    controller: Option<Listening>,
    voters: Vec<(NodeId, Endpoint)>,
    /// Controllers to ask for the voters, if the file does not name them.
    bootstrap: Vec<Endpoint>,
    directory: PathBuf,
    rack: Option<String>,
    cluster_id: Option<String>,
    config: BrokerConfig,
    security: NodeSecurity,
}

/// Where a role listens, and where others are told it does.
#[derive(Clone, PartialEq, Debug)]
struct Listening {
    name: String,
    bind: Endpoint,
    advertised: Endpoint,
}

impl NodePlan {
    /// Reads the settings of node `node`. Without a cluster id, it follows from the voters, which are the same on every node.
    /// A broker that knows only addresses of controllers asks them for it, and a single controller keeps that of its directory.
    ///
    /// # Errors
    /// Every problem there is.
    pub fn new(
        node: NodeId,
        mut properties: ServerProperties,
        cluster_id: Option<String>,
        data: Option<PathBuf>,
    ) -> Result<NodePlan, Vec<Problem>> {
        providers::resolve(&mut properties, settings::PROCESS_KEYS)?;
        let mut reader = Reader { problems: Vec::new() };
        let roles = properties.take("process.roles");
        let (is_broker, is_controller) = reader.roles(roles.as_ref());
        reader.problems.extend(refusals::refusals(&properties, (is_broker, is_controller)));
        reader.node_id(node, properties.take("node.id"));
        let named = properties.take("controller.quorum.voters").filter(|given| !given.value.is_empty());
        let addresses = properties.take("controller.quorum.bootstrap.servers").filter(|_| named.is_none());
        let (voters, bootstrap) = match (named, &addresses) {
            (None, Some(given)) if is_controller => (reader.alone(node, given), Vec::new()),
            (None, Some(given)) => (Vec::new(), reader.endpoints(given)),
            (voters, _) => (reader.voters(voters), Vec::new()),
        };
        let names = properties.take("controller.listener.names").map(|given| given.value.to_uppercase());
        let names = names.unwrap_or_default();
        let protocols = properties.take("listener.security.protocol.map");
        let listeners = reader.listeners(properties.take("listeners"));
        let mut advertised = reader.listeners(properties.take("advertised.listeners"));
        let is_of_controller =
            |(name, _): &(String, Endpoint)| names.split(',').any(|known| known.trim() == name);
        advertised.retain(|listener| !is_of_controller(listener));
        let (of_controller, of_broker): (Listeners, Listeners) =
            listeners.into_iter().partition(is_of_controller);
        let listeners = if is_broker { reader.broker(of_broker, &advertised) } else { Vec::new() };
        let inter_broker = properties
            .take("inter.broker.listener.name")
            .or(properties.take("security.inter.broker.protocol"));
        let inter_broker =
            inter_broker.map_or_else(|| "PLAINTEXT".to_owned(), |given| given.value.to_uppercase());
        let own = of_controller.into_iter().next();
        let controller = is_controller.then(|| reader.controller(node, own, &voters)).flatten();
        if let Some(given) = roles.filter(|given| given.value.trim() == "broker") {
            reader.is_no_voter(node, &given, &voters);
        }
        let directory = reader.directory(data, properties.take("log.dirs"), properties.take("log.dir"));
        if let Some((given, own)) = addresses.as_ref().zip(controller.as_ref())
            && !directory.as_deref().is_some_and(is_used)
        {
            reader.is_itself(given, own);
        }
        let rack = properties.take("broker.rack").map(|given| given.value);
        let used = Names {
            own: listeners.iter().chain(&controller).map(|at| at.name.as_str()).collect(),
            of_brokers: is_broker.then_some(&inter_broker),
            of_controllers: controller
                .as_ref()
                .map_or_else(|| names.split(',').next().unwrap_or_default().trim(), |at| &at.name),
        };
        reader.problems.extend(security_names::misspelt(&properties));
        let security = NodeSecurity::new(&mut properties, protocols.as_ref(), &used);
        let security = security.map_err(|problems| reader.problems.extend(problems)).unwrap_or_default();
        let config = settings::broker_config(&properties)
            .map_err(|problems| reader.problems.extend(problems))
            .ok()
            .map(|mut config| {
                config.of_process.extend(security.described.clone());
                BrokerConfig { access: Some(Arc::new(security.access.clone())), ..config }
            });
        match (config, directory) {
            (Some(config), Some(directory)) if reader.problems.is_empty() => Ok(NodePlan {
                security,
                node,
                listeners,
                inter_broker,
                controller,
                voters,
                bootstrap,
                directory,
                rack,
                cluster_id,
                config,
            }),
            _ => {
                reader.problems.sort();
                Err(reader.problems)
            }
        }
    }
}

/// A listener without a host listens everywhere.
fn bindable(endpoint: Endpoint) -> Endpoint {
    if endpoint.host.is_empty() { Endpoint::new("0.0.0.0", endpoint.port) } else { endpoint }
}

/// Whether a node has started in it before.
fn is_used(directory: &Path) -> bool {
    !matches!(DataDirectory::identity(directory), Ok(None))
}

/// The name of this machine, if others can find it by that.
fn machine_name() -> Option<String> {
    #[cfg(unix)]
    let name = rustix::system::uname().nodename().to_str().ok()?.to_owned();
    #[cfg(not(unix))]
    let name = std::env::var("COMPUTERNAME").ok()?;
    (name.as_str(), 0).to_socket_addrs().is_ok_and(|mut found| found.next().is_some()).then_some(name)
}

/// Reads one setting after the other and collects what is wrong.
struct Reader {
    problems: Vec<Problem>,
}

impl Reader {
    fn push(&mut self, given: &Given, message: impl Into<String>, help: &str) {
        self.problems.push(Problem::new(&given.origin, message).help(help));
    }

    fn missing(&mut self, key: &str, example: &str) {
        self.problems.push(Problem::new(&Origin::any_file(), format!("`{key}` is missing")).help(example));
    }

    fn node_id(&mut self, node: NodeId, given: Option<Given>) {
        let Some(given) = given else { return };
        if given.value.parse() != Ok(node.0) {
            let message = format!("`node.id` is {}, but --node is {node}", given.value);
            self.push(&given, message, "pass the file's `node.id` to --node, or use another file");
        }
    }

    fn roles(&mut self, given: Option<&Given>) -> (bool, bool) {
        let help = "`broker`, `controller` or `broker,controller`";
        let Some(given) = given else {
            self.missing("process.roles", &format!("process.roles = {help}"));
            return (false, false);
        };
        let (mut broker, mut controller) = (false, false);
        for role in given.value.split(',').map(str::trim) {
            match role {
                "broker" => broker = true,
                "controller" => controller = true,
                other => self.push(given, format!("`{other}` is not a valid role"), help),
            }
        }
        (broker, controller)
    }

    fn voters(&mut self, given: Option<Given>) -> Vec<(NodeId, Endpoint)> {
        let help = "controller.quorum.voters = 1@127.0.0.1:9093";
        let Some(given) = given else {
            self.missing("controller.quorum.voters", help);
            return Vec::new();
        };
        let mut voters: Vec<(NodeId, Endpoint)> = Vec::new();
        for voter in given.value.split(',').map(str::trim) {
            let id = voter.split_once('@').and_then(|(id, rest)| Some((id.parse::<u16>().ok()?, rest)));
            match id.map(|(id, rest)| (NodeId(id.into()), settings::endpoint(&given, rest))) {
                Some((id, Ok(_))) if voters.iter().any(|(other, _)| *other == id) => {
                    self.push(
                        &given,
                        format!("voter {id} is listed twice"),
                        "each controller needs a unique id",
                    );
                }
                Some((id, Ok(endpoint))) => voters.push((id, endpoint)),
                Some((_, Err(problem))) => self.problems.push(problem),
                None => self.push(&given, format!("`{voter}` is not id@host:port"), help),
            }
        }
        if ![0, 1, 3, 5].contains(&voters.len()) {
            let help = "controller.quorum.voters = 1@127.0.0.1:9093,2@127.0.0.1:9094,3@127.0.0.1:9095";
            self.push(&given, format!("a quorum has 1, 3 or 5 controllers, not {}", voters.len()), help);
        }
        voters
    }

    /// A quorum of one, as Kafka's own `server.properties` has it.
    fn alone(&mut self, node: NodeId, given: &Given) -> Vec<(NodeId, Endpoint)> {
        if given.value.contains(',') {
            let help = "list the ids as for `kafka-storage format --initial-controllers`: --config \
                 controller.quorum.voters=1@host-1:9093,2@host-2:9093,3@host-3:9093";
            self.push(given, "a controller must know the ids of all controllers", help);
            return Vec::new();
        }
        self.endpoints(given).into_iter().map(|endpoint| (node, endpoint)).collect()
    }

    fn endpoints(&mut self, given: &Given) -> Vec<Endpoint> {
        let read = given.value.split(',').map(|text| settings::endpoint(given, text.trim()));
        read.filter_map(|endpoint| endpoint.map_err(|problem| self.problems.push(problem)).ok()).collect()
    }

    fn listeners(&mut self, given: Option<Given>) -> Vec<(String, Endpoint)> {
        let Some(given) = given else { return Vec::new() };
        let mut listeners = Vec::new();
        if given.value.contains(';') {
            self.push(&given, "listeners are separated by `;`", "separate them with commas");
            return listeners;
        }
        for listener in given.value.split(',').map(str::trim) {
            match listener.split_once("://").map(|(name, rest)| (name, settings::endpoint(&given, rest))) {
                Some((name, Ok(endpoint))) => {
                    let listener = (name.to_uppercase(), endpoint);
                    // Kafka drops an entry that is repeated.
                    if !listeners.contains(&listener) {
                        listeners.push(listener);
                    }
                }
                Some((_, Err(problem))) => self.problems.push(problem),
                None => {
                    let help = "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093";
                    self.push(&given, format!("`{listener}` is not NAME://host:port"), help);
                }
            }
        }
        listeners
    }

    fn broker(&mut self, listeners: Listeners, advertised: &Listeners) -> Vec<Listening> {
        if listeners.is_empty() {
            self.missing("listeners", "listeners = PLAINTEXT://127.0.0.1:9092");
        }
        let mut found = Vec::new();
        for (name, bind) in listeners {
            let told = advertised.iter().find(|(known, _)| *known == name).map(|(_, at)| at.clone());
            // Kafka starts with these, but has no address for their clients.
            if told.is_none() && (!advertised.is_empty() || &*bind.host == "::" && !found.is_empty()) {
                warn!("the listener {name} is ignored: it is not in `advertised.listeners`");
            } else {
                found.push(self.listening(name, bind, told));
            }
        }
        found
    }

    fn listening(&mut self, name: String, bind: Endpoint, advertised: Option<Endpoint>) -> Listening {
        let everywhere = ["", "0.0.0.0", "::"].contains(&&*bind.host);
        // As in Kafka: clients reach it by the name of its machine.
        let advertised = match advertised.as_ref().unwrap_or(&bind) {
            Endpoint { host, port } if host.is_empty() => {
                machine_name().map(|name| Endpoint::new(&name, *port))
            }
            _ => advertised,
        };
        if everywhere && advertised.is_none() {
            self.missing(
                "advertised.listeners",
                "a broker that binds to all interfaces must advertise an address to clients: advertised.listeners = \
                 PLAINTEXT://127.0.0.1:9092",
            );
        }
        let bind = bindable(bind);
        Listening { name, advertised: advertised.unwrap_or_else(|| bind.clone()), bind }
    }

    fn controller(
        &mut self,
        node: NodeId,
        own: Option<(String, Endpoint)>,
        voters: &[(NodeId, Endpoint)],
    ) -> Option<Listening> {
        let voter = voters.iter().find(|(id, _)| *id == node).map(|(_, endpoint)| endpoint.clone());
        let Some(advertised) = voter else {
            if !voters.is_empty() {
                let example = format!("a controller must be one of the voters: {node}@127.0.0.1:9093");
                self.missing("controller.quorum.voters with this node", &example);
            }
            return None;
        };
        own.map(|(name, bind)| Listening { name, bind: bindable(bind), advertised })
    }

    /// Kafka's rule, too: the others would wait for the vote of somebody who has none.
    fn is_no_voter(&mut self, node: NodeId, roles: &Given, voters: &[(NodeId, Endpoint)]) {
        if voters.iter().any(|(voter, _)| *voter == node) {
            let message = format!("node {node} is one of the voters but does not have the controller role");
            self.push(
                roles,
                message,
                "set process.roles = broker,controller, or remove this node from the voters",
            );
        }
    }

    /// A node has one directory: of several the one that it has used before, whatever their order is now.
    fn one_of(&mut self, given: &Given) -> Option<PathBuf> {
        let named: Vec<&Path> =
            given.value.split(',').map(str::trim).filter(|path| !path.is_empty()).map(Path::new).collect();
        let mut used = named.iter().filter(|path| is_used(path) || has_log(path));
        let chosen = used.next().or(named.first())?;
        if let Some(other) = used.next() {
            let message = format!(
                "only one log directory per node is supported, but both {} and {} have data",
                chosen.display(),
                other.display()
            );
            self.push(
                given,
                message,
                "move all partition directories into one of them and list only that one",
            );
        } else if named.len() > 1 {
            warn!("only one log directory per node is supported: using {}", chosen.display());
        }
        Some(chosen.to_path_buf())
    }

    /// A new controller that is given another one's address wants to join it, not to begin a cluster of its own.
    fn is_itself(&mut self, given: &Given, own: &Listening) {
        let is_elsewhere = listen(&Endpoint::new(&own.advertised.host, 0))
            .is_err_and(|error| error.kind() == std::io::ErrorKind::AddrNotAvailable);
        if is_elsewhere || own.advertised.port != own.bind.port {
            let message = format!(
                "{} is not this controller, and adding controllers to a quorum is not supported",
                own.advertised
            );
            self.push(
                given,
                message,
                "list all controllers in `controller.quorum.voters`, or make this node only a broker",
            );
        }
    }

    fn directory(
        &mut self,
        data: Option<PathBuf>,
        dirs: Option<Given>,
        dir: Option<Given>,
    ) -> Option<PathBuf> {
        let given = dirs.or(dir);
        let directory = data.or_else(|| self.one_of(&given?));
        if directory.is_none() {
            self.missing("log.dirs", "log.dirs = /var/lib/tribunal/broker-1, or --data DIR");
        }
        directory
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "\
node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
controller.quorum.voters=1@127.0.0.1:9093
log.dirs=/data
broker.rack=north
min.insync.replicas=2
";

    fn read(text: &str) -> Result<NodePlan, Vec<Problem>> {
        let mut properties = ServerProperties::default();
        properties.add_file("f", text).expect("understood");
        NodePlan::new(NodeId(1), properties, None, None)
    }

    /// Where the problems are, and what they are about.
    fn problems(text: &str) -> Vec<String> {
        read(text).expect_err("problems").iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_file_of_kafka_is_understood() {
        let plan = read(GOOD).expect("no problem");
        assert_eq!(plan.listeners[0].advertised, Endpoint::new("127.0.0.1", 9092));
        assert_eq!(plan.controller.map(|one| one.bind), Some(Endpoint::new("127.0.0.1", 9093)));
        assert_eq!(plan.config.topic_defaults.min_insync_replicas, 2);
        assert_eq!((plan.rack.as_deref(), plan.directory), (Some("north"), PathBuf::from("/data")));
    }

    #[test]
    fn the_file_that_kafka_comes_with_is_understood() {
        let text = GOOD
            .replace("127.0.0.1", "")
            .replace("controller.quorum.voters=1@:9093", "controller.quorum.bootstrap.servers=localhost:9093")
            .replace("CONTROLLER:PLAINTEXT", "CONTROLLER:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL");
        let plan =
            read(&format!("{text}advertised.listeners=PLAINTEXT://localhost:9092\n")).expect("no problem");
        assert_eq!(plan.voters, [(NodeId(1), Endpoint::new("localhost", 9093))]);
        assert!(read(&text.replace("PLAINTEXT://:9092", "SSL://:9092")).is_err());
    }

    #[test]
    fn every_problem_is_reported_with_its_line() {
        let text = GOOD
            .replace("node.id=1", "node.id=7")
            .replace("broker,controller\n", "broker,judge\n")
            .replace("min.insync.replicas=2", "min.insync.replica=2")
            .replace("127.0.0.1:9092", "127.0.0.1");
        let problems = problems(&text);
        let mut places: Vec<&str> = problems.iter().filter_map(|problem| problem.get(..3)).collect();
        places.dedup();
        assert_eq!(places[..4], ["f:1", "f:2", "f:3", "f:9"], "{problems:#?}");
        assert!(
            problems.iter().any(|one| one.contains("did you mean `min.insync.replicas`?")),
            "{problems:#?}"
        );
    }

    #[test]
    fn a_broker_that_listens_everywhere_must_say_where_it_is() {
        let everywhere = GOOD.replace("PLAINTEXT://127.0.0.1:9092", "PLAINTEXT://0.0.0.0:9092");
        assert!(problems(&everywhere)[0].contains("advertised.listeners"));
        let told = format!("{everywhere}advertised.listeners=PLAINTEXT://example:9092\n");
        assert!(read(&told).is_ok());
        let renamed = problems(&told.replace("PLAINTEXT://example", "OTHER://example"));
        assert!(renamed[0].starts_with("f:10: `advertised.listeners` has OTHER"), "{renamed:#?}");
    }

    #[test]
    fn settings_that_kafka_refuses_are_refused_at_their_line() {
        for (line, expected) in [
            ("num.io.threads=0", "`num.io.threads` = `0`: expected a number in 1.."),
            ("log.cleanup.policy=compact,", "`log.cleanup.policy` = `compact,`: there is a comma too many"),
            ("log.retention.hours=0", "would retain nothing"),
            ("replica.lag.time.max.ms=400", "must be at most replica.lag.time.max.ms=400"),
            (
                "group.consumer.session.timeout.ms=10000",
                "group.consumer.min.session.timeout.ms=45000 must be",
            ),
        ] {
            let problems = problems(&format!("{GOOD}{line}\n"));
            let is_right = |one: &String| one.starts_with("f:10: ") && one.contains(expected);
            assert!(problems.iter().any(is_right), "{problems:#?}");
        }
        assert!(read(&format!("{GOOD}log.retention.hours=0\nlog.retention.ms=1000\n")).is_ok());
    }

    #[test]
    fn three_voters_are_understood_and_this_node_listens_where_they_say() {
        let voters = "1@127.0.0.1:9093, 2@127.0.0.1:9193,3@[::1]:9293";
        let plan = read(&GOOD.replace("1@127.0.0.1:9093", voters)).expect("no problem");
        let ids: Vec<i32> = plan.voters.iter().map(|(voter, _)| voter.0).collect();
        assert_eq!(ids, [1, 2, 3]);
        assert_eq!(plan.voters[2].1, Endpoint::new("::1", 9293));
        assert_eq!(plan.controller.map(|one| one.advertised), Some(Endpoint::new("127.0.0.1", 9093)));
    }

    #[test]
    fn voters_that_cannot_be_a_quorum_are_refused() {
        for (voters, expected) in [
            ("1@127.0.0.1:9093,2@127.0.0.1:9193", "f:6: a quorum has 1, 3 or 5 controllers, not 2"),
            ("1@127.0.0.1:9093,1@127.0.0.1:9193,3@127.0.0.1:9293", "f:6: voter 1 is listed twice"),
            ("one@127.0.0.1:9093", "f:6: `one@127.0.0.1:9093` is not id@host:port"),
            ("-1@127.0.0.1:9093", "f:6: `-1@127.0.0.1:9093` is not id@host:port"),
            ("1@127.0.0.1:99999", "f:6: `99999` is not a port"),
            ("2@127.0.0.1:9193", "controller.quorum.voters with this node` is missing"),
        ] {
            let problems = problems(&GOOD.replace("1@127.0.0.1:9093", voters));
            assert!(problems.iter().any(|one| one.contains(expected)), "{voters}: {problems:#?}");
        }
    }

    #[test]
    fn a_controller_that_wants_to_join_another_begins_no_cluster_of_its_own() {
        let problems = problems(&GOOD.replace("voters=1@127.0.0.1:9093", "bootstrap.servers=127.0.0.1:9193"));
        assert!(problems[0].starts_with("f:6: 127.0.0.1:9193 is not this controller"), "{problems:#?}");
    }

    #[test]
    fn a_voter_that_is_no_controller_is_refused() {
        let problems = problems(&GOOD.replace("broker,controller\n", "broker\n"));
        assert!(
            problems[0].starts_with("f:2: node 1 is one of the voters but does not have the controller role"),
            "{problems:#?}"
        );
    }

    #[test]
    fn nodes_told_the_same_voters_are_of_one_cluster() {
        let other = GOOD.replace("1@127.0.0.1:9093", "1@127.0.0.1:9094");
        let id = |text| read(text).expect("no problem").quorum().expect("nobody is asked").cluster_id;
        assert_eq!(id(GOOD), id(GOOD));
        assert_ne!(id(GOOD), id(&other));
    }
}
