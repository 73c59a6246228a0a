//! Which seeds, variants and network the command line asks for.

use std::fmt;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use tribunal_scenario::plan::{Network, Scale};
use tribunal_scenario::seeds::{SEEDS_MAX, SeedSet};
use tribunal_scenario::{Diagnostics, Scenario, parse, with_scale};

use super::Loaded;

/// A selection that does not fit the scenario: a sentence for stderr.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct BadSelection(pub(super) String);

impl fmt::Display for BadSelection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// The flag `--network`.
#[derive(Args, Clone, Copy, Default, Debug)]
pub(super) struct OnNetwork {
    /// Network to run on instead of the scenario's
    #[arg(long, value_parser = PossibleValuesParser::new(Network::NAMED.iter().map(|(name, _)| name)).try_map(network))]
    pub(super) network: Option<Network>,
}

impl OnNetwork {
    pub(super) fn apply(self, scenario: &mut Scenario) {
        if let Some(network) = self.network {
            scenario.use_network(network);
        }
    }

    /// The network that a file says was used.
    pub(super) fn recorded(name: &str) -> OnNetwork {
        OnNetwork { network: Network::named(name) }
    }
}

/// The flag `--scale`.
#[derive(Args, Clone, Copy, Default, Debug)]
pub(super) struct AtScale {
    /// Run at this part of the scenario's rates, such as 5%. The result says nothing about capacity
    #[arg(long, value_name = "PERCENT")]
    pub(super) scale: Option<Scale>,
}

impl AtScale {
    /// The scenario at that scale. Its text then has the scale, so whatever stores the text reproduces the run.
    pub(super) fn apply(self, loaded: Loaded) -> Result<Loaded, Diagnostics> {
        match self.scale.filter(|scale| *scale != loaded.0.run.scale) {
            Some(scale) => parse(&loaded.0.file_name, &with_scale(&loaded.0.source, scale)),
            None => Ok(loaded),
        }
    }
}

fn network(name: String) -> Result<Network, String> {
    Network::named(&name).ok_or(name)
}

/// Reads `1..200`, or `50` for the seeds 1 to 50.
pub(super) fn seeds(text: &str) -> Result<SeedSet, String> {
    let number = |text: &str| {
        text.trim().parse::<u64>().map_err(|_| format!("`{text}` is not an integer; write `1..200` or `50`"))
    };
    let (first, last) = match text.split_once("..") {
        Some((first, last)) => (number(first)?, number(last.trim_start_matches('='))?),
        None => (1, number(text)?),
    };
    if last < first {
        return Err(format!(
            "the seed range {first}..{last} is empty: the first seed is greater than the last"
        ));
    }
    if last - first >= SEEDS_MAX {
        return Err(format!("at most {SEEDS_MAX} seeds"));
    }
    Ok(SeedSet::Range(first, last))
}

/// The variants that `--variant` names: a whole label, or some of its `axis=value` parts. None named: all.
pub(super) fn variants(scenario: &Scenario, wanted: &[String]) -> Result<Vec<usize>, BadSelection> {
    if wanted.is_empty() {
        return Ok((0..scenario.variants.len()).collect());
    }
    let mut found: Vec<usize> = Vec::new();
    for label in wanted {
        let matching = matching(scenario, label);
        if matching.is_empty() {
            return Err(BadSelection(no_such(scenario, label)));
        }
        found.extend(matching);
    }
    found.sort_unstable();
    found.dedup();
    Ok(found)
}

/// The one variant that `--variant` names; without a name the only one there is.
pub(super) fn variant(scenario: &Scenario, wanted: Option<&str>) -> Result<usize, BadSelection> {
    let found = match wanted {
        Some(label) => matching(scenario, label),
        // Of the steps of a search, the one with everything up can have no label.
        None if scenario.variants.iter().any(|plan| plan.label.is_empty()) => matching(scenario, ""),
        None => (0..scenario.variants.len()).collect(),
    };
    match (found.as_slice(), wanted) {
        ([only], _) => Ok(*only),
        ([], Some(label)) => Err(BadSelection(no_such(scenario, label))),
        _ => Err(BadSelection(format!("choose one variant: {}", labels(scenario)))),
    }
}

fn matching(scenario: &Scenario, label: &str) -> Vec<usize> {
    let label = tribunal_scenario::one_line(label);
    let exact = scenario.variants.iter().position(|plan| plan.label == label);
    if let Some(exact) = exact {
        return vec![exact];
    }
    let parts: Vec<(&str, &str)> = label.split(',').filter_map(|part| part.trim().split_once('=')).collect();
    let fits = |index: &usize| {
        let values = &scenario.variants[*index].axis_values;
        !parts.is_empty()
            && parts
                .iter()
                .all(|(axis, value)| values.get(axis.trim()).is_some_and(|known| known == value.trim()))
    };
    (0..scenario.variants.len()).filter(fits).collect()
}

fn labels(scenario: &Scenario) -> String {
    let labels: Vec<String> = scenario
        .variants
        .iter()
        .map(|plan| format!("--variant {}", tribunal_sim::judge::exhibit::quoted(&plan.label)))
        .collect();
    labels.join(", ")
}

fn no_such(scenario: &Scenario, label: &str) -> String {
    if scenario.axes.is_empty() {
        return format!("{} has no matrix, so it has no variant `{label}`", scenario.file_name);
    }
    format!("{} has no variant `{label}`; choose from {}", scenario.file_name, labels(scenario))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_a_range_or_a_number_of_them() {
        assert_eq!(seeds("3..7"), Ok(SeedSet::Range(3, 7)));
        assert_eq!(seeds("50"), Ok(SeedSet::Range(1, 50)));
        assert!(seeds("7..3").is_err());
        assert!(seeds("many").is_err());
    }
}
