//! From what the file of a node says to its directory, its sockets and the settings of its processes.

use std::collections::BTreeMap;

use tribunal_engine::broker::BrokerSettings;
use tribunal_engine::config::BrokerConfig;
use tribunal_engine::controller::ControllerSettings;
use tribunal_engine::driver::real::{DataDirectory, Identity, Role, incarnation, listen, seed};
use tribunal_engine::id::{Endpoint, NodeId};
use tribunal_engine::rng::Rng;
use tribunal_engine::variant::ProtocolVariant;

use super::{Listening, NodePlan};
use crate::members::{self, Member, Process, ServeError};
use crate::{bootstrap, settings};

impl NodePlan {
    /// Whether the node has TLS, SASL or an authorizer.
    #[must_use]
    pub fn is_secured(&self) -> bool {
        self.security.is_secured()
    }

    /// Opens the directory and the ports, and makes the files of a secured node private. Nothing is started.
    ///
    /// # Errors
    /// The first obstacle.
    pub fn open(&self) -> Result<members::Open, ServeError> {
        let mut rng = Rng::from_seed(seed());
        let mut open = members::Open::new(None);
        // A port that is taken must not leave a directory behind that belongs to somebody.
        let controller = self.controller.as_ref().map(|at| socket(&at.bind)).transpose()?;
        let sockets = self.sockets()?;
        let security = self.security.of_process(sockets.iter().map(|(at, _)| at.name.as_str()));
        let mut sockets = sockets.into_iter();
        let bootstrap::Quorum { cluster_id, voters } = self.quorum()?;
        let identity = Identity { cluster_id: cluster_id.clone(), node: self.node };
        let directory = DataDirectory::open(&self.directory, &identity)?;
        self.security.protect(directory.path()).map_err(ServeError::System)?;
        let mut processes = Vec::new();
        if let Some((listening, listener)) = self.controller.as_ref().zip(controller) {
            let settings = ControllerSettings {
                node: self.node,
                cluster_id: cluster_id.clone(),
                config: self.config.clone(),
                voters: voters.iter().cloned().collect(),
                directory: directory.voter_id()?,
                // Found out by the first leader, and kept in the log.
                directories: BTreeMap::new(),
                rng: Rng::from_seed(rng.next_u64()),
                variant: ProtocolVariant::SERVED,
            };
            let role = Role::Controller { settings, endpoint: listening.advertised.clone() };
            processes.push(Process {
                name: format!("controller-{}", self.node),
                role,
                listener,
                others: Vec::new(),
                security: self.security.of_process([listening.name.as_str()].into_iter()),
            });
        }
        if let Some((listening, listener)) = sockets.next() {
            let roles = if self.controller.is_some() { "broker,controller" } else { "broker" };
            let mut of_process = settings::of_process(
                &self.config.of_process,
                &self.directory,
                &listening.bind,
                &listening.advertised,
                (roles, &listening.name),
            );
            let list = |of: fn(&Listening) -> &Endpoint| {
                let named: Vec<String> =
                    self.listeners.iter().map(|at| format!("{}://{}", at.name, of(at))).collect();
                named.join(",")
            };
            of_process.insert("listeners".to_owned(), list(|at| &at.bind));
            of_process.insert("advertised.listeners".to_owned(), list(|at| &at.advertised));
            let (other_listeners, others) = sockets
                .map(|(at, socket)| {
                    ((at.name.clone(), at.advertised.clone()), (at.advertised.clone(), socket))
                })
                .unzip();
            let settings = BrokerSettings {
                node: self.node,
                cluster_id,
                endpoint: listening.advertised.clone(),
                rack: self.rack.clone(),
                incarnation: incarnation(&mut rng),
                voters: voters.iter().cloned().collect(),
                config: BrokerConfig { of_process, other_listeners, ..self.config.clone() },
                variant: ProtocolVariant::SERVED,
            };
            let role = Role::Broker { settings, ready_at: 1 };
            processes.push(Process {
                name: format!("broker-{}", self.node),
                role,
                listener,
                others,
                security,
            });
        }
        open.members.push(Member { directory, processes });
        open.first_listener = self.listeners.first().map(|at| at.advertised.clone());
        Ok(open)
    }

    /// The sockets of the broker; first the one that brokers use.
    fn sockets(&self) -> Result<Vec<(&Listening, std::net::TcpListener)>, ServeError> {
        let opened = self.listeners.iter().map(|at| Ok((at, socket(&at.bind)?)));
        let mut sockets = opened.collect::<Result<Vec<_>, ServeError>>()?;
        sockets.sort_by_key(|(at, _)| at.name != self.inter_broker);
        Ok(sockets)
    }

    pub(super) fn quorum(&self) -> Result<bootstrap::Quorum, ServeError> {
        let found = match self.bootstrap.is_empty() {
            true => bootstrap::Quorum {
                cluster_id: derived_cluster_id(&self.voters),
                voters: self.voters.clone(),
            },
            false => {
                bootstrap::find(&self.bootstrap, &self.security.to_controllers).map_err(ServeError::System)?
            }
        };
        let mut known = self.cluster_id.clone();
        if self.controller.is_some() && self.voters.len() == 1 {
            // The only controller is its cluster, whatever its address is now.
            known = known.or(DataDirectory::identity(&self.directory)?.map(|identity| identity.cluster_id));
        }
        Ok(bootstrap::Quorum { cluster_id: known.unwrap_or(found.cluster_id), ..found })
    }
}

fn socket(bind: &Endpoint) -> Result<std::net::TcpListener, ServeError> {
    listen(bind).map_err(|source| ServeError::Listen { endpoint: bind.clone(), source })
}

/// The same on every node of a cluster, and not the same for two clusters of one machine.
fn derived_cluster_id(voters: &[(NodeId, Endpoint)]) -> String {
    let mut voters: Vec<String> = voters.iter().map(|(id, endpoint)| format!("{id}@{endpoint}")).collect();
    voters.sort();
    members::new_cluster_id(&mut Rng::from_seed(0).fork(&voters.join(",")))
}
