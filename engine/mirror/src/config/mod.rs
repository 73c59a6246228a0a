//! `mm2.properties`: the clusters, and a flow for each pair of them. A setting is supported, or refused by name.

mod filter;
mod flow;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub use filter::Filter;
pub use flow::FlowConfig;
use tribunal_connect::config::Providers;
use tribunal_connect::{Error, Settings};
use tribunal_engine::config::Properties;
use tribunal_engine::id::{Endpoint, TopicName};

const CLUSTERS_MAX: usize = 32;

/// The settings of a whole mirror.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct MirrorConfig {
    /// The `bootstrap.servers` of each alias.
    pub clusters: BTreeMap<String, Vec<Endpoint>>,
    /// The flows that are enabled, or write heartbeats.
    pub flows: Vec<FlowConfig>,
}

impl MirrorConfig {
    /// Reads the settings of a file. Those of a flow win over those of a cluster, and those over the ones without a prefix.
    ///
    /// # Errors
    /// [`Error::Config`] with every setting that is missing, invalid or not supported.
    pub fn new(given: Properties) -> Result<MirrorConfig, Error> {
        let mut settings = Providers::of(&given).resolve(given)?;
        Providers::new(&mut settings);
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
        let rest = settings.take_rest();
        let pairs = || {
            aliases
                .iter()
                .flat_map(|source| aliases.iter().map(move |target| (source, target)))
                .filter(|(a, b)| a != b)
        };
        for name in rest.keys().filter(|name| name.contains("->")) {
            if !pairs().any(|(source, target)| name.starts_with(&format!("{source}->{target}."))) {
                settings
                    .problem(format!("`{name}` is not about two of the `clusters`: {}", aliases.join(", ")));
            }
        }
        let (mut flows, mut problems) = (Vec::new(), Vec::new());
        for (source, target) in pairs() {
            match FlowConfig::new(source, target, of_flow(&rest, &aliases, source, target)) {
                Ok(flow) => flows.push(flow),
                Err(error) => problems.extend(error.to_string().lines().map(str::to_owned)),
            }
        }
        if problems.is_empty() && flows.len() > 1 && !flows.iter().any(|flow| flow.is_enabled) {
            problems.push(format!("no flow is enabled; add `{}.enabled = true`", flows[0]));
        }
        problems.sort();
        problems.dedup();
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
        Ok(MirrorConfig { clusters, flows })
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
fn of_flow(all: &Properties, aliases: &[String], source: &str, target: &str) -> Settings {
    let without = |prefix: String| {
        all.iter().filter_map(move |(name, value)| Some((name.strip_prefix(&prefix)?, value)))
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
