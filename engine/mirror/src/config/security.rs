//! TLS and SASL for each cluster of a mirror.

use std::collections::BTreeMap;

use tribunal_connect::Settings;
use tribunal_engine::client::{ClientSecurity, Security};

const CLIENTS: [&str; 3] = ["admin.", "producer.", "consumer."];
/// Prefixes that mean another cluster in each flow, or one flow's connector.
const OF_FLOWS: [&str; 11] = [
    "admin.override.",
    "consumer.override.",
    "producer.override.",
    "source.admin.",
    "source.cluster.",
    "source.consumer.",
    "source.producer.",
    "target.admin.",
    "target.cluster.",
    "target.consumer.",
    "target.producer.",
];

/// Takes all security settings. A cluster's win over those without a prefix, and a client's over those for all clients.
pub(super) fn take(settings: &mut Settings, aliases: &[String]) -> BTreeMap<String, ClientSecurity> {
    let (general, of_clients) =
        (settings.take_security(""), CLIENTS.map(|client| settings.take_security(client)));
    let mut found = BTreeMap::new();
    for alias in aliases {
        let of_cluster = settings.take_security(&format!("{alias}."));
        let mut problems = Vec::new();
        let [admin, producer, consumer] = std::array::from_fn(|at| {
            let own = settings.take_security(&format!("{alias}.{}", CLIENTS[at]));
            Security::new(general.iter().chain(&of_cluster).chain(&of_clients[at]).chain(&own))
                .unwrap_or_else(|problem| {
                    problems.push(format!("the cluster {alias}: {problem}"));
                    Security::default()
                })
        });
        problems.dedup();
        problems.into_iter().for_each(|problem| settings.problem(problem));
        found.insert(alias.clone(), ClientSecurity { admin, producer, consumer });
    }
    let flows =
        aliases.iter().flat_map(|source| aliases.iter().map(move |target| format!("{source}->{target}.")));
    for outer in flows.chain(aliases.iter().map(|alias| format!("{alias}."))).chain([String::new()]) {
        for inner in OF_FLOWS.iter().chain(&CLIENTS).chain(&[""]) {
            let mut misplaced = settings.take_security(&format!("{outer}{inner}"));
            misplaced.retain(|name, value| {
                !(name == "security.protocol" && value.trim().eq_ignore_ascii_case("PLAINTEXT"))
            });
            for name in misplaced.keys() {
                settings.problem(format!(
                    "`{outer}{inner}{name}` is not supported: security belongs to a cluster. Use `ALIAS.{name}`, or a client's \
                     prefix as in `ALIAS.producer.{name}`"
                ));
            }
        }
    }
    found
}
