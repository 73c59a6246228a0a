//! `mm2.properties`: the clusters, and a flow for each pair of them. A setting is supported, listed as without effect, or refused
//! by name.

mod filter;
mod flow;
mod security;
#[cfg(test)]
mod tests;
mod unused;

use std::collections::{BTreeMap, BTreeSet};

pub use filter::Filter;
pub use flow::FlowConfig;
use tribunal_connect::{Error, Settings};
use tribunal_engine::client::ClientSecurity;
use tribunal_engine::config::Properties;
use tribunal_engine::id::{Endpoint, TopicName};

use self::filter::Lists;

/// The most aliases in `clusters`.
pub const CLUSTERS_MAX: usize = 32;
/// After so many problems, the remaining flows are not read. Most would have the same.
const PROBLEMS_MAX: usize = 100;

/// The settings of a whole mirror.
#[derive(Clone, PartialEq, Debug)]
pub struct MirrorConfig {
    /// The `bootstrap.servers` of each alias.
    pub clusters: BTreeMap<String, Vec<Endpoint>>,
    /// TLS and SASL for each alias.
    pub security: BTreeMap<String, ClientSecurity>,
    /// The flows that are enabled, or write heartbeats.
    pub flows: Vec<FlowConfig>,
    /// The settings that were given and have no effect, without their prefixes.
    pub without_effect: BTreeSet<String>,
}

impl MirrorConfig {
    /// Reads the settings of a file. Those of a flow win over those of a cluster, and those over the ones without a prefix.
    ///
    /// # Errors
    /// [`Error::Config`] with every setting that is missing, invalid or not supported.
    pub fn new(given: Properties) -> Result<MirrorConfig, Error> {
        let mut settings: Settings = given.into_iter().collect();
        let aliases = aliases(&mut settings);
        let mut clusters = BTreeMap::new();
        for alias in &aliases {
            let name = format!("{alias}.bootstrap.servers");
            let servers = settings.required(&name);
            match servers.split(',').map(|server| server.trim().parse()).collect() {
                Ok(endpoints) => _ = clusters.insert(alias.clone(), endpoints),
                Err(_) if servers.is_empty() => {}
                Err(_) => settings.invalid(&name, &servers, "expected a list of HOST:PORT"),
            }
        }
        let security = security::take(&mut settings, &aliases);
        let rest = settings.take_rest();
        let pairs = || {
            aliases
                .iter()
                .flat_map(|source| aliases.iter().map(move |target| (source, target)))
                .filter(|(a, b)| a != b)
        };
        for name in rest.keys() {
            let is_alias = |text: &str| aliases.iter().any(|alias| alias == text);
            let is_flow = |(source, rest): (&str, &str)| {
                rest.split_once('.')
                    .is_some_and(|(target, _)| source != target && is_alias(source) && is_alias(target))
            };
            if name.split_once("->").is_some_and(|parts| !is_flow(parts)) {
                settings
                    .problem(format!("`{name}` is not about two of the `clusters`: {}", aliases.join(", ")));
            }
        }
        let (mut flows, mut problems) = (Vec::new(), BTreeSet::new());
        let (mut lists, mut without_effect) = (Lists::default(), BTreeSet::new());
        for (source, target) in pairs() {
            let own = of_flow(&rest, &aliases, source, target);
            let renamed = own
                .get("source.cluster.alias")
                .map(|alias| alias.trim())
                .filter(|alias| !clusters.contains_key(*alias));
            match FlowConfig::new(
                [source, target],
                own.iter().map(|(name, value)| (*name, *value)).collect(),
                &mut lists,
                false,
            ) {
                Ok(flow)
                    if flow.is_enabled
                        && !flow.policy.is_identity
                        && let Some(alias) = renamed =>
                {
                    problems.insert(format!(
                        "`source.cluster.alias={alias}` is not supported: remote topics are named after the alias in `clusters`. Rename \
                         `{source}` there, or use IdentityReplicationPolicy"
                    ));
                }
                Ok(mut flow) => {
                    without_effect.extend(std::mem::take(&mut flow.without_effect));
                    flows.push(flow);
                }
                Err(error) => problems.extend(error.to_string().lines().map(str::to_owned)),
            }
            if problems.len() > PROBLEMS_MAX {
                break;
            }
        }
        if problems.is_empty() && flows.len() > 1 && !flows.iter().any(|flow| flow.is_enabled) {
            problems.insert(format!("no flow is enabled; add `{}.enabled = true`", flows[0]));
        }
        problems.into_iter().for_each(|problem| settings.problem(problem));
        settings.finish()?;
        let keeping_names: Vec<FlowConfig> =
            flows.iter().filter(|flow| flow.is_enabled && flow.policy.is_identity).cloned().collect();
        for flow in flows.iter_mut().filter(|flow| flow.policy.is_identity) {
            let back =
                keeping_names.iter().find(|back| back.source == flow.target && back.target == flow.source);
            flow.copied_back = back.map(|back| back.topics.clone());
        }
        flows.retain(|flow| flow.is_enabled || flow.heartbeats.is_some());
        Ok(MirrorConfig { clusters, security, flows, without_effect })
    }
}

fn aliases(settings: &mut Settings) -> Vec<String> {
    let mut aliases: Vec<String> = Vec::new();
    let given = settings.list("clusters", "");
    for alias in given.iter().take(CLUSTERS_MAX) {
        match TopicName::check(alias) {
            Err(_) => settings.invalid("clusters", alias, "an alias has letters, digits, `_` and `-`"),
            Ok(()) if aliases.contains(alias) => {
                settings.invalid("clusters", alias, "the alias is there twice");
            }
            Ok(()) => aliases.push(alias.clone()),
        }
    }
    if !(2..=CLUSTERS_MAX).contains(&given.len()) {
        settings.problem(format!(
            "`clusters` must list 2 to {CLUSTERS_MAX} aliases, as in `clusters = east, west`"
        ));
    }
    aliases
}

/// The settings that apply to one flow, without their prefixes.
fn of_flow<'p>(
    all: &'p Properties,
    aliases: &[String],
    source: &str,
    target: &str,
) -> BTreeMap<&'p str, &'p str> {
    let without = |prefix: String| {
        all.iter().filter_map(move |(name, value)| Some((name.strip_prefix(&prefix)?, value.as_str())))
    };
    let is_prefixed = |name: &str| {
        name.contains("->")
            || name.split_once('.').is_some_and(|(first, _)| aliases.iter().any(|alias| alias == first))
    };
    let general = without(String::new()).filter(|(name, _)| !is_prefixed(name));
    // A cluster's consumers read it, and its producers and workers write to it.
    let of_source = without(format!("{source}.")).filter(|(name, _)| name.starts_with("consumer."));
    let of_target = without(format!("{target}.")).filter(|(name, _)| !name.starts_with("consumer."));
    general.chain(of_source).chain(of_target).chain(without(format!("{source}->{target}."))).collect()
}
