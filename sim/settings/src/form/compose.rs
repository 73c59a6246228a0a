//! The services of a Docker Compose file.

use std::collections::BTreeMap;

use tribunal_engine::config::Scope;

use super::Layout;
use super::environment::{broker_setting, read_variables, variables};
use crate::names::{counts, endings, is_known, relaxed};
use crate::placeholder::Placeholders;
use crate::reader::Reader;
use crate::yaml::Node;
use crate::{Entry, Release};

pub(super) const LAYOUT: Layout =
    Layout { structure: &["image", "volumes"], settings: &[], variables: &["environment"] };

/// Settings that only a broker has, unlike the tools whose variables also start with `KAFKA_`.
const OF_BROKERS: [&str; 7] = [
    "advertised.listeners",
    "broker.id",
    "default.replication.factor",
    "listeners",
    "node.id",
    "offsets.topic.replication.factor",
    "process.roles",
];

pub(super) fn services(document: &Node) -> Option<&Node> {
    let is_service = |(_, service): &(String, Node)| {
        ["image", "build", "environment"].iter().any(|key| service.get(key).is_some())
    };
    document.get("services").filter(|services| services.pairs().iter().any(is_service))
}

struct Service<'n> {
    name: &'n str,
    node: &'n Node,
    variables: Vec<Entry>,
}

impl Service<'_> {
    fn settings(&self) -> impl Iterator<Item = (String, &str)> {
        self.variables.iter().filter_map(|entry| Some((broker_setting(&entry.name)?, entry.value.as_str())))
    }

    /// The settings that count, without those that tell brokers apart.
    fn shared_settings(&self) -> BTreeMap<String, &str> {
        let is_own =
            |name: &str| [".id", ".rack", ".dir", ".dirs", "listeners"].iter().any(|it| name.ends_with(it));
        self.settings().filter(|(name, value)| counts(Scope::Broker, name, value) && !is_own(name)).collect()
    }

    fn is_broker(&self) -> bool {
        let image =
            self.node.text_at("image").and_then(|image| image.rsplit('/').next()?.split([':', '@']).next());
        let has_image =
            image.is_some_and(|image| ["kafka", "kafka-native", "cp-kafka", "cp-server"].contains(&image));
        self.settings().any(|(name, _)| {
            OF_BROKERS.contains(&name.as_str()) || has_image && is_known(Scope::Broker, &name)
        })
    }

    /// Whether it is read only if it is chosen, or there is no other: a controller, or a Connect worker.
    fn is_unlikely(&self) -> bool {
        self.settings().any(|(name, value)| name == "process.roles" && !value.contains("broker"))
            || self.variables.iter().any(|entry| entry.name.starts_with("CONNECT_"))
    }

    /// Tools such as a user interface have the address of the cluster too, but no setting that counts.
    fn is_client(&self, scope: Scope) -> bool {
        let is_of_client = |Entry { name, value, .. }: &Entry| {
            let is_about_kafka = name.contains("KAFKA") || name.starts_with("CONNECT_");
            ["SPRING_KAFKA_", "MP_MESSAGING_"].iter().any(|prefix| name.starts_with(prefix))
                || is_about_kafka
                    && endings(name).into_iter().filter_map(relaxed).any(|name| counts(scope, name, value))
        };
        !self.is_broker() && self.variables.iter().any(is_of_client)
    }
}

pub(super) fn read(reader: &mut Reader<'_>, services: &Node) {
    let scope = reader.scope;
    let services = services.pairs().iter().map(|(name, node)| Service {
        name,
        node,
        variables: node.get("environment").map(variables).unwrap_or_default(),
    });
    let mut services: Vec<Service<'_>> = services
        .filter(|service| if scope == Scope::Broker { service.is_broker() } else { service.is_client(scope) })
        .collect();
    services.sort_by_key(Service::is_unlikely);
    let names: Vec<(&str, usize)> =
        services.iter().map(|service| (service.name, service.node.line)).collect();
    let Some(service) = reader.choose("service", &names).map(|chosen| &services[chosen]) else {
        let expected = format!(
            "no service has {scope} settings under `environment`; if they are in an `env_file` or a mounted file, pass that"
        );
        reader.expected = Some(expected);
        return;
    };
    // The brokers of one cluster are alike, so it does not matter which of them was read.
    let mut brokers = services.iter().filter(|other| !other.is_unlikely());
    if scope == Scope::Broker && brokers.all(|other| other.shared_settings() == service.shared_settings()) {
        reader.reading.assumptions.clear();
    }
    reader.reading.is_of_compose = true;
    let image = service.node.entry("image", "image");
    read_variables(reader, &service.variables, image.as_ref().map(|image| image.value.as_str()));
    if let Some(image) = image.filter(|_| scope == Scope::Broker) {
        let image = Placeholders::of_shell().resolved(&image);
        reader.reading.release = Release::of_image(&image.value, image.line);
        if let Some(variable) = image.assumed.filter(|_| reader.reading.release.is_some()) {
            reader.assume(image.line, format!("the image with the default of ${{{variable}}}"));
            reader.reading.image_variable = Some(variable);
        }
    }
    let has_settings = |volume: &&Node| {
        volume.text().is_some_and(|path| path.contains(".properties") || path.contains("/mnt/shared/config"))
    };
    let mounted = service.node.get("volumes").and_then(|volumes| volumes.items().iter().find(has_settings));
    for (key, node) in [
        ("env_file", service.node.get("env_file")),
        ("extends", service.node.get("extends")),
        ("command", service.node.get("command")),
        ("entrypoint", service.node.get("entrypoint")),
        ("volumes", mounted),
    ] {
        if let Some(node) = node {
            reader.not_read(node.line, key, "the log of the running service has all its settings");
        }
    }
}
