//! The security protocol of each listener of a node, and how the node connects to others.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use tribunal_engine::config::Properties;
use tribunal_engine::config::access::AccessConfig;
use tribunal_engine::driver::ProcessSecurity;
use tribunal_security::Security;
use tribunal_security::server::{ListenerSecurity, ListenerSettings};

use crate::private;
use crate::properties::{Given, Problem, ServerProperties};
use crate::security::SecuritySettings;
use crate::security_names::{self, AUTHORIZER, is_setting};

/// In the directory of a node that has run with an authorizer.
const MARK: &str = "requires-authorizer";

/// The listeners that a node has or connects to.
pub(super) struct Names<'a> {
    pub(super) own: Vec<&'a str>,
    /// None if it is no broker.
    pub(super) of_brokers: Option<&'a str>,
    pub(super) of_controllers: &'a str,
}

#[derive(Clone, Default, Debug)]
pub(super) struct NodeSecurity {
    listeners: BTreeMap<String, ListenerSecurity>,
    to_brokers: Security,
    pub(super) to_controllers: Security,
    pub(super) access: AccessConfig,
    pub(super) described: Properties,
}

impl NodeSecurity {
    /// A node without a secured listener and without an authorizer leaves the settings where they are, without effect.
    pub(super) fn new(
        properties: &mut ServerProperties,
        map: Option<&Given>,
        names: &Names<'_>,
    ) -> Result<NodeSecurity, Vec<Problem>> {
        let pairs =
            || map.iter().flat_map(|given| given.value.split(',')).filter_map(|pair| pair.split_once(':'));
        // A listener without an entry is named after its protocol, or is a controller's.
        let protocol = |name: &str| match pairs().find(|(known, _)| known.trim().eq_ignore_ascii_case(name)) {
            Some((_, protocol)) => protocol.trim().to_uppercase(),
            None if ["SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&name) => name.to_owned(),
            None => "PLAINTEXT".to_owned(),
        };
        let mut used = names.own.iter().chain(&names.of_brokers).chain([&names.of_controllers]);
        let has_authorizer = properties.get(AUTHORIZER).is_some_and(|given| !given.value.trim().is_empty());
        if !has_authorizer && used.all(|name| protocol(name) == "PLAINTEXT") {
            return Ok(NodeSecurity::default());
        }
        let known: Vec<&str> = pairs()
            .map(|(name, _)| name.trim())
            .chain(names.own.clone())
            .chain([names.of_controllers])
            .collect();
        let mut problems = security_names::unknown(properties, &known);
        let settings = SecuritySettings::take(properties, is_setting)?;
        let mechanism =
            |setting: &str| Some(settings.file.get(setting).map_or("GSSAPI", |value| value.trim()));
        let of_nodes = |name: &str| match name {
            _ if name == names.of_controllers => mechanism("sasl.mechanism.controller.protocol"),
            _ if Some(name) == names.of_brokers => mechanism("sasl.mechanism.inter.broker.protocol"),
            _ => None,
        };
        let mut security =
            NodeSecurity { described: settings.described().collect(), ..NodeSecurity::default() };
        let mut all: Vec<&str> = names.own.clone();
        all.extend(Some(names.of_controllers).filter(|name| !names.own.contains(name)));
        for name in all {
            let listener = ListenerSettings {
                name,
                protocol: &protocol(name),
                file: &settings.file,
                of_nodes: of_nodes(name),
            };
            let added = security.add(&listener, names);
            problems
                .extend(added.err().map(|why| settings.problem(name, format!("the listener {name}: {why}"))));
        }
        let authorizer = settings.authorizer().map_err(|problem| problems.push(problem)).ok().flatten();
        security.access = AccessConfig { authorizer, names_clients: true, ..AccessConfig::default() };
        if problems.is_empty() { Ok(security) } else { Err(problems) }
    }

    fn add(&mut self, listener: &ListenerSettings<'_>, names: &Names<'_>) -> Result<(), String> {
        if names.own.contains(&listener.name) {
            self.listeners.insert(listener.name.to_owned(), listener.listener()?);
        }
        if listener.name == names.of_controllers {
            self.to_controllers = listener.client()?;
        } else if Some(listener.name) == names.of_brokers {
            self.to_brokers = listener.client()?;
        }
        Ok(())
    }

    /// Whether the node has an authorizer, or has or uses a listener with TLS or SASL.
    pub(super) fn is_secured(&self) -> bool {
        self.access.names_clients
    }

    /// Makes the directory of a secured node private, and refuses to open it without the authorizer that it had. Other nodes would
    /// not work with this one, but a single controller needs none of them to change the metadata for anybody.
    pub(super) fn protect(&self, directory: &Path) -> io::Result<()> {
        let mark = directory.join(MARK);
        let cannot_use = |error| io::Error::other(format!("cannot use {}: {error}", mark.display()));
        match (self.access.authorizer.is_some(), mark.try_exists().map_err(cannot_use)?) {
            (false, true) => {
                return Err(io::Error::other(format!(
                    "this node has run with an authorizer, and now `{AUTHORIZER}` is not set; set it again. To let every user do \
                     everything, stop all nodes, remove the setting from each, and delete {} and the same file of the other nodes",
                    mark.display()
                )));
            }
            (true, false) => {
                let mut file = File::create(&mark).map_err(cannot_use)?;
                let written =
                    writeln!(file, "While this file exists, the node does not start without {AUTHORIZER}.");
                written.and_then(|()| file.sync_all()).map_err(cannot_use)?;
            }
            _ => {}
        }
        if self.is_secured() { private::restrict_node(directory) } else { Ok(()) }
    }

    /// For a process with these listeners.
    pub(super) fn of_process<'a>(&self, listeners: impl Iterator<Item = &'a str>) -> ProcessSecurity {
        ProcessSecurity {
            listeners: listeners.map(|name| self.listeners.get(name).cloned().unwrap_or_default()).collect(),
            to_brokers: self.to_brokers.clone(),
            to_controllers: self.to_controllers.clone(),
        }
    }
}
