//! Which of several variants to use, and at what cost.
//!
//! [`table`] takes the figures of each variant on the [`criteria`], [`ranking`] decides, and [`answer`] words the result.

mod answer;
mod criteria;
mod price;
mod ranking;
mod table;

pub(crate) use answer::Answer;
pub use price::{ELIGIBLE_REPLICAS, much_longer, price_of};
use ranking::{Column, Ranking, rank};
use table::{LATENCY_RUNS_MIN, Table};

use crate::artifact::{Outcome, RunArtifact};

/// What a comparison says.
pub(crate) enum Comparison<'a> {
    /// A recommendation or a trade-off.
    Answer(Answer<'a>),
    /// The sentence that the variants do not differ.
    Tie(String),
}

/// Compares the variants. `None` if there is nothing to choose from, or if a guarantee was broken: figures next to a bug are no
/// reason to choose settings.
pub(crate) fn compare(artifact: &RunArtifact) -> Option<Comparison<'_>> {
    let mut verdicts = artifact.variants.iter().flat_map(|variant| &variant.verdicts);
    // The runs of searches have different rates, and those of a generator at its limit measure the generator.
    let is_unfair = |bench: &crate::artifact::Bench| {
        !bench.searches.is_empty() || !bench.doubts().is_empty() || bench.deletion().is_some()
    };
    if verdicts.any(|verdict| verdict.outcome == Outcome::Broken)
        || artifact.is_search()
        || artifact.bench.as_ref().is_some_and(is_unfair)
    {
        return None;
    }
    let table = Table::of(artifact)?;
    let columns: Vec<Column> = table.ranked().map(|row| row.column.clone()).collect();
    match rank(table.all().len(), &columns) {
        Ranking::Best(best) => answer::recommend(&table, &best).map(Comparison::Answer),
        Ranking::TradeOff(sides) => answer::trade_off(&table, &sides).map(Comparison::Answer),
        Ranking::Tie if !table.untested.is_empty() => None,
        Ranking::Tie if artifact.is_scaled() => Some(Comparison::Tie(
            "No variant is clearly safer or more available. Run at the full rates to compare their latency."
                .to_owned(),
        )),
        Ranking::Tie if table.ranks_latency => {
            Some(Comparison::Tie("No variant is clearly better than another.".to_owned()))
        }
        Ranking::Tie => {
            let advice = match artifact.bench {
                Some(_) => format!("Pass --repeat {LATENCY_RUNS_MIN} or more"),
                None => format!("Run at least {LATENCY_RUNS_MIN} seeds"),
            };
            Some(Comparison::Tie(format!(
                "No variant is clearly safer or more available. {advice} to compare their latency."
            )))
        }
    }
}
