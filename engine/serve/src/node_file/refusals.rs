//! Listeners and ids that Apache Kafka does not start with.

use std::collections::BTreeSet;

use crate::properties::{Origin, Problem, ServerProperties};

const PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const OF_CONTROLLERS: &str = "controller.listener.names";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const INTER_BROKER: &str = "inter.broker.listener.name";
const INTER_BROKER_PROTOCOL: &str = "security.inter.broker.protocol";

/// Everything for which Kafka refuses the file of a node with these roles.
pub(super) fn refusals(file: &ServerProperties, (is_broker, is_controller): (bool, bool)) -> Vec<Problem> {
    let mut rules = Rules { file, problems: Vec::new() };
    rules.each_listener();
    rules.controller_listeners(is_broker, is_controller);
    rules.inter_broker(is_broker);
    if is_broker {
        rules.only_known(ADVERTISED);
    }
    rules.only_known("early.start.listeners");
    let id = |setting| rules.value(setting).map(str::parse::<i32>);
    if id("node.id").zip(id("broker.id")).is_some_and(|(node, broker)| node != broker) {
        rules.refuse("broker.id", "`broker.id` differs from `node.id`", "remove `broker.id`");
    }
    rules.problems
}

struct Rules<'a> {
    file: &'a ServerProperties,
    problems: Vec<Problem>,
}

impl<'a> Rules<'a> {
    fn value(&self, setting: &str) -> Option<&'a str> {
        self.file.get(setting).map(|given| given.value.trim())
    }

    /// Kafka drops an entry that is repeated.
    fn entries(&self, setting: &str) -> BTreeSet<&'a str> {
        let entries = self.value(setting).unwrap_or_default().split(',');
        entries.map(str::trim).filter(|entry| !entry.is_empty()).collect()
    }

    /// An entry is `NAME`, `NAME:PROTOCOL` or `NAME://host:port`.
    fn names(&self, setting: &str) -> Vec<String> {
        let name = |entry: &str| entry.split(':').next().unwrap_or_default().trim().to_uppercase();
        self.entries(setting).into_iter().map(name).collect()
    }

    /// The problem is at the line of `setting`, or else at that of `listeners`.
    fn refuse(&mut self, setting: &str, message: impl Into<String>, help: impl Into<String>) {
        let given = self.file.get(setting).or_else(|| self.file.get(LISTENERS));
        let origin = given.map_or_else(Origin::any_file, |given| given.origin.clone());
        self.problems.push(Problem::new(&origin, message).help(help));
    }

    fn each_listener(&mut self) {
        for setting in [LISTENERS, ADVERTISED] {
            let mut seen = BTreeSet::new();
            for name in self.names(setting).into_iter().filter(|name| !seen.insert(name.clone())) {
                self.refuse(setting, format!("two listeners are named {name}"), "rename or remove one");
            }
        }
        if self.entries(ADVERTISED).iter().any(|entry| entry.contains("://0.0.0.0:")) {
            self.refuse(
                ADVERTISED,
                "clients cannot connect to 0.0.0.0",
                "use this machine's host name or address",
            );
        }
        let of_controllers = self.names(OF_CONTROLLERS);
        let mapped = match self.value(PROTOCOL_MAP) {
            Some(_) => self.names(PROTOCOL_MAP),
            None => PROTOCOLS.map(str::to_owned).into_iter().chain(of_controllers.clone()).collect(),
        };
        let used: BTreeSet<String> = self.names(LISTENERS).into_iter().chain(of_controllers).collect();
        let map = used.iter().map(|name| format!("{name}:PLAINTEXT")).collect::<Vec<_>>().join(",");
        if let Some(name) = used.iter().find(|name| !mapped.contains(name)) {
            let message = format!("the listener {name} has no security protocol");
            self.refuse(PROTOCOL_MAP, message, format!("set {PROTOCOL_MAP} = {map}"));
        }
    }

    fn controller_listeners(&mut self, is_broker: bool, is_controller: bool) {
        let (listeners, of_controllers) = (self.names(LISTENERS), self.names(OF_CONTROLLERS));
        if of_controllers.is_empty() {
            let help = format!("every node needs it: {OF_CONTROLLERS} = CONTROLLER");
            return self.refuse(OF_CONTROLLERS, format!("`{OF_CONTROLLERS}` is missing"), help);
        }
        for name in &of_controllers {
            if is_controller && !listeners.contains(name) {
                let help =
                    format!("add {name}://HOST:PORT to `listeners`, with this node's port among the voters");
                self.refuse(LISTENERS, format!("the controller listener {name} is not in `listeners`"), help);
            } else if is_broker && !is_controller && listeners.contains(name) {
                let message = format!("{name} is a controller listener, but this node is not a controller");
                self.refuse(LISTENERS, message, "remove it from `listeners`");
            }
        }
        if is_controller && !is_broker {
            for name in listeners.iter().filter(|name| !of_controllers.contains(name)) {
                let message = format!("{name} is not in `{OF_CONTROLLERS}`, but this node is not a broker");
                self.refuse(LISTENERS, message, "remove it from `listeners`");
            }
        }
    }

    fn inter_broker(&mut self, is_broker: bool) {
        let chosen =
            [INTER_BROKER, INTER_BROKER_PROTOCOL].map(|setting| Some((setting, self.value(setting)?)));
        if chosen.iter().all(Option::is_some) {
            let message = format!("`{INTER_BROKER_PROTOCOL}` and `{INTER_BROKER}` are both set");
            return self.refuse(INTER_BROKER_PROTOCOL, message, format!("remove `{INTER_BROKER_PROTOCOL}`"));
        }
        let list = if self.value(ADVERTISED).is_some() { ADVERTISED } else { LISTENERS };
        let (setting, name) = chosen.into_iter().flatten().next().unwrap_or((list, "PLAINTEXT"));
        let (name, names) = (name.to_uppercase(), self.names(list));
        let is_usable = names.contains(&name) && !self.names(OF_CONTROLLERS).contains(&name);
        if is_broker && !names.is_empty() && !is_usable {
            let message =
                format!("brokers use the listener {name}, but `{list}` has no such broker listener");
            self.refuse(setting, message, format!("add it, or choose another with `{INTER_BROKER}`"));
        }
    }

    fn only_known(&mut self, setting: &str) {
        let known = [self.names(LISTENERS), self.names(OF_CONTROLLERS)].concat();
        for name in self.names(setting).iter().filter(|name| !known.contains(name)) {
            let message = format!("`{setting}` has {name}, which is not in `listeners`");
            self.refuse(setting, message, "use the same name in both");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "\
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
controller.listener.names=CONTROLLER
";
    const MAP: &str = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,X:PLAINTEXT";

    /// The lines are separated by `;`, and begin with line 4 of the file.
    fn check(roles: (bool, bool), lines: &str, expected: &str) {
        let mut file = ServerProperties::default();
        let lines = lines.replace("MAP", MAP).replace(';', "\n");
        file.add_file("f", &format!("{GOOD}{lines}\n")).expect("understood");
        let found: Vec<String> = refusals(&file, roles).iter().map(ToString::to_string).collect();
        let is_right = match &found[..] {
            [] => expected.is_empty(),
            [one] => !expected.is_empty() && one.starts_with(expected) && one.contains("help: "),
            _ => false,
        };
        assert!(is_right, "{lines}: {found:#?}");
    }

    /// Each case of these tests was asked of Apache Kafka 4.4.0.
    #[test]
    fn what_kafka_refuses_is_refused_and_nothing_else() {
        for (lines, expected) in [
            ("", ""),
            ("broker.id=01", ""),
            ("security.inter.broker.protocol=PLAINTEXT", ""),
            ("listeners=PLAINTEXT://:9092,PLAINTEXT://:9092,CONTROLLER://:9093", ""),
            ("listeners=x://:9092,CONTROLLER://:9093;MAP;inter.broker.listener.name=x", ""),
            (
                "listeners=X://:9094,PLAINTEXT://:9092,CONTROLLER://:9093;MAP;advertised.listeners=PLAINTEXT://a:1",
                "",
            ),
            ("listener.security.protocol.map=plaintext:plaintext, controller : plaintext", ""),
            ("advertised.listeners=PLAINTEXT://0.0.0.0:9092", "f:4: clients cannot connect"),
            (
                "advertised.listeners=PLAINTEXT://a:1,PLAINTEXT://a:2",
                "f:4: two listeners are named PLAINTEXT",
            ),
            ("advertised.listeners=PLAINTEXT://a:1,X://a:2;MAP", "f:4: `advertised.listeners` has X"),
            ("advertised.listeners=CONTROLLER://a:1", "f:4: brokers use the listener PLAINTEXT"),
            ("listener.security.protocol.map=PLAINTEXT:PLAINTEXT", "f:4: the listener CONTROLLER has no"),
            (
                "listeners=X://:9092,CONTROLLER://:9093;inter.broker.listener.name=X",
                "f:4: the listener X has no",
            ),
            ("listeners=X://:9092,CONTROLLER://:9093;MAP", "f:4: brokers use the listener PLAINTEXT"),
            ("listeners=PLAINTEXT://:9092,PLAINTEXT://:9094,CONTROLLER://:9093", "f:4: two listeners"),
            ("listeners=PLAINTEXT://:9092", "f:4: the controller listener CONTROLLER is not"),
            ("security.inter.broker.protocol=SSL", "f:4: brokers use the listener SSL"),
            (
                "security.inter.broker.protocol=PLAINTEXT;inter.broker.listener.name=PLAINTEXT",
                "f:4: `security.inter.broker.protocol` and",
            ),
            ("broker.id=2", "f:4: `broker.id` differs"),
            ("early.start.listeners=FOO", "f:4: `early.start.listeners` has FOO"),
            (
                "listeners=PLAINTEXT://:9092;controller.listener.names=",
                "f:5: `controller.listener.names` is missing",
            ),
        ] {
            check((true, true), lines, expected);
        }
    }

    #[test]
    fn a_node_with_one_role_has_only_the_listeners_of_that_role() {
        let (broker, controller) = ((true, false), (false, true));
        check(broker, "", "f:2: CONTROLLER is a controller listener");
        check(
            broker,
            "listeners=PLAINTEXT://:9092;advertised.listeners=PLAINTEXT://a:1,CONTROLLER://a:2",
            "",
        );
        check(
            broker,
            "listeners=PLAINTEXT://:9092;listener.security.protocol.map=PLAINTEXT:PLAINTEXT",
            "f:5: the listener CONTROLLER has no",
        );
        check(controller, "", "f:2: PLAINTEXT is not in `controller.listener.names`");
        check(controller, "listeners=CONTROLLER://:9093;advertised.listeners=PLAINTEXT://a:1", "");
        check(controller, "listeners=CONTROLLER://:9093;MAP;inter.broker.listener.name=X", "");
    }
}
