//! Which Kafka a verdict is about.

use crate::artifact::{Assumption, Simulated};
use crate::format;

/// The sentences about what was simulated and what was assumed, for a result that is not a campaign's.
#[must_use]
pub fn basis(simulated: &[Simulated], assumptions: &[Assumption]) -> String {
    let both = sentence(simulated).into_iter().chain(crate::assumptions::sentence(assumptions));
    both.collect::<Vec<_>>().join(" ")
}

/// `Simulated: Kafka 3.7, with librdkafka.` Older files do not say.
pub(super) fn sentence(all: &[Simulated]) -> Option<String> {
    let distinct = |names: Vec<String>| {
        let firsts = names.iter().enumerate().filter(|(at, name)| !names[..*at].contains(name));
        Some(format::listed(firsts.map(|(_, name)| name))).filter(|listed| !listed.is_empty())
    };
    let version = |one: &Simulated| match (&one.declared, one.zookeeper) {
        (Some(declared), false) if *declared != one.kafka => format!("{} in place of {declared}", one.kafka),
        (Some(declared), true) => format!("{} with KRaft in place of {declared} with ZooKeeper", one.kafka),
        (None, true) => format!("{} (assumed) with KRaft in place of ZooKeeper", one.kafka),
        (None, false) => format!("{} (assumed)", one.kafka),
        (Some(_), false) => one.kafka.clone(),
    };
    let versions = distinct(all.iter().map(version).collect())?;
    let clients = distinct(all.iter().flat_map(|one| one.clients.iter().cloned()).collect());
    let clients = clients.map_or_else(String::new, |clients| format!(", and clients of {clients}"));
    Some(format!("Simulated: Kafka {versions}{clients}."))
}
