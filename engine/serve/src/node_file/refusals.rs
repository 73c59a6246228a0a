//! Listeners and ids that Apache Kafka does not start with. A node starts all the same where it knows what is meant, so that files
//! of earlier releases still run.

use std::collections::BTreeSet;

use crate::properties::ServerProperties;

const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

/// Each setting for which Kafka refuses the file, and why.
pub(super) fn refusals(file: &ServerProperties) -> Vec<(&'static str, String)> {
    let value = |setting: &str| file.get(setting).map(|given| given.value.trim());
    let parts = |setting: &str| {
        let parts = value(setting).unwrap_or_default().split(',');
        parts.map(str::trim).filter(|part| !part.is_empty()).collect::<Vec<_>>()
    };
    // `NAME`, `NAME:PROTOCOL` or `NAME://host:port`.
    let name = |part: &str| part.split(':').next().unwrap_or_default().to_uppercase();
    let names = |setting: &str| parts(setting).into_iter().map(name).collect::<Vec<_>>();
    let (listeners, of_controllers) = (names("listeners"), names("controller.listener.names"));
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    for listener in &listeners {
        if !seen.insert(listener) {
            found.push(("listeners", format!("two listeners are named {listener}")));
        }
        let has_protocol = match value("listener.security.protocol.map") {
            Some(_) => names("listener.security.protocol.map").contains(listener),
            None => PROTOCOLS.contains(&listener.as_str()) || of_controllers.contains(listener),
        };
        if !has_protocol {
            found.push(("listener.security.protocol.map", format!("it lacks {listener}:PLAINTEXT")));
        }
        if value("process.roles") == Some("controller") && !of_controllers.contains(listener) {
            found.push((
                "listeners",
                format!("{listener} is not in `controller.listener.names`, and this node is not a broker"),
            ));
        }
    }
    for setting in ["advertised.listeners", "early.start.listeners"] {
        for other in names(setting).iter().filter(|other| !listeners.contains(other)) {
            found.push((setting, format!("{other} is not in `listeners`")));
        }
    }
    if parts("advertised.listeners").iter().any(|part| part.contains("://0.0.0.0:")) {
        found.push((
            "advertised.listeners",
            "clients cannot connect to 0.0.0.0; use this machine's host name or address".to_owned(),
        ));
    }
    if of_controllers.is_empty() {
        found.push(("controller.listener.names", "it must name the controller listener".to_owned()));
    }
    if let Some(protocol) = value("security.inter.broker.protocol") {
        if value("inter.broker.listener.name").is_some() {
            let why = "only this or `inter.broker.listener.name` may be set";
            found.push(("security.inter.broker.protocol", why.to_owned()));
        } else if !listeners.contains(&name(protocol)) && value("process.roles") != Some("controller") {
            let why = format!("no listener is named {protocol}. Inter-broker traffic uses PLAINTEXT here");
            found.push(("security.inter.broker.protocol", why));
        }
    }
    if value("node.id").zip(value("broker.id")).is_some_and(|(node, broker)| node != broker) {
        found.push(("broker.id", "it must be the same as `node.id`".to_owned()));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "\
node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
controller.listener.names=CONTROLLER
";

    /// Each line was asked of Apache Kafka 4.4.0.
    #[test]
    fn what_kafka_refuses_is_named() {
        for (line, expected) in [
            ("", None),
            ("broker.id=1", None),
            ("security.inter.broker.protocol=PLAINTEXT", None),
            ("advertised.listeners=PLAINTEXT://0.0.0.0:9092", Some("advertised.listeners")),
            ("listener.security.protocol.map=PLAINTEXT:PLAINTEXT", Some("listener.security.protocol.map")),
            ("listeners=X://:9092,CONTROLLER://:9093", Some("listener.security.protocol.map")),
            ("listeners=PLAINTEXT://:9092,PLAINTEXT://:9094,CONTROLLER://:9093", Some("listeners")),
            ("security.inter.broker.protocol=SSL", Some("security.inter.broker.protocol")),
            (
                "security.inter.broker.protocol=PLAINTEXT\ninter.broker.listener.name=PLAINTEXT",
                Some("security.inter.broker.protocol"),
            ),
            ("process.roles=controller", Some("listeners")),
            ("broker.id=2", Some("broker.id")),
            ("early.start.listeners=FOO", Some("early.start.listeners")),
            ("controller.listener.names=", Some("controller.listener.names")),
        ] {
            let mut file = ServerProperties::default();
            file.add_file("f", &format!("{GOOD}{line}\n")).expect("understood");
            assert_eq!(refusals(&file).last().map(|(setting, _)| *setting), expected, "{line}");
        }
    }
}
