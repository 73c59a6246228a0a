//! Guarantees in words.

use tribunal_results::artifact::Guarantee as Worded;
use tribunal_scenario::{Guarantee, Plan, Scenario};

/// Every guarantee the scenario can be judged by, in the order of the report.
pub(super) fn all(scenario: &Scenario) -> Vec<Worded> {
    let about = |guarantee: &Guarantee| {
        scenario
            .variants
            .iter()
            .flat_map(Plan::each_site)
            .any(|plan| Guarantee::of(plan).any(|one| one == *guarantee))
    };
    Guarantee::ALL.iter().copied().filter(about).map(worded).collect()
}

fn worded(guarantee: Guarantee) -> Worded {
    Worded {
        id: guarantee.name().to_owned(),
        title: guarantee.title().to_owned(),
        definition: guarantee.definition().to_owned(),
        how_checked: guarantee.how_checked().to_owned(),
        also_known_as: guarantee.jepsen_name().map_or_else(String::new, |name| format!("Jepsen: {name}")),
    }
}

/// What is observed to judge a guarantee, in a sentence.
#[must_use]
pub fn how_checked(guarantee: Guarantee) -> &'static str {
    guarantee.how_checked()
}
