//! All seeds: who was hit, what they have in common, and what a zero proves.

use maud::{Html, html};
use tribunal_results::artifact::{Campaign, CampaignRow, Outcome, RunArtifact};
use tribunal_results::format;

use super::parts::{self, Figure, numbers, words};
use crate::chart;

/// Heat map, table per variant, signatures.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let campaign = &artifact.campaign;
    html! {
        section.closed aria-labelledby="campaign" {
            details {
                summary { h2 id="campaign" { "Seeds" } }
                @if campaign.seeds.is_empty() || campaign.rows.is_empty() { p { "No seed was run." } } @else {
                    (figure(campaign))
                    (rows(campaign))
                    @if !campaign.signatures.is_empty() {
                        (signatures(campaign))
                    }
                }
            }
        }
    }
}

fn affected(row: &CampaignRow) -> u64 {
    let hit = |outcome: &&Outcome| matches!(outcome, Outcome::Broken | Outcome::Allowed);
    row.outcomes.iter().filter(hit).count() as u64
}

fn figure(campaign: &Campaign) -> Html {
    let says: Vec<String> = campaign.rows.iter().map(|row| sentence(campaign, row)).collect();
    let says = says.join(" ");
    Figure {
        title: "All runs, by variant and seed",
        shows: "Each cell is one run, in seed order, and shows its worst verdict across all guarantees.",
        says: &says,
        reading: "A filled cell means broken, a hollow cell allowed, a dot held, and a dash not tested. All \
                  variants use the same seeds, so a column shows the same seed under different settings.",
        drawing: chart::heat_map(campaign),
        table: None,
    }
    .markup()
}

/// What the row proves: a share, or the bound that a zero gives.
fn sentence(campaign: &Campaign, row: &CampaignRow) -> String {
    let seeds = campaign.seeds.len() as u64;
    let tested = row.outcomes.iter().filter(|outcome| **outcome != Outcome::NotTested).count() as u64;
    let name = if row.variant.is_empty() { "The only variant" } else { &row.variant };
    match affected(row) {
        _ if tested == 0 => format!("{name}: no run tested anything."),
        0 => format!(
            "{name}: 0 of {} affected; the rate is {} at 95 % confidence (rule of three).",
            format::plural(tested, "run"),
            format::rule_of_three(tested)
        ),
        hit => {
            format!(
                "{name}: {} of {} affected ({}).",
                hit,
                format::plural(seeds, "run"),
                format::share(hit, seeds)
            )
        }
    }
}

fn rows(campaign: &Campaign) -> Html {
    let outcomes = [Outcome::Broken, Outcome::NotTested, Outcome::Allowed, Outcome::Held];
    let mut columns = vec![words("Variant")];
    columns.extend(outcomes.iter().map(|outcome| numbers(outcome.word())));
    columns.push(words("First seeds affected"));
    let body = html! {
        tbody {
            @for row in &campaign.rows {
                tr {
                    th scope="row" { @if row.variant.is_empty() { "the only variant" } @else { (row.variant) } }
                    @for outcome in outcomes {
                        td.number { (format::count(row.outcomes.iter().filter(|found| **found == outcome).count() as u64)) }
                    }
                    td { (first_seeds(campaign, row)) }
                }
            }
        }
    };
    parts::table("", "Runs by variant", &columns, &body)
}

/// The first eight affected seeds, with their losses if any.
fn first_seeds(campaign: &Campaign, row: &CampaignRow) -> String {
    let hits: Vec<String> = campaign
        .seeds
        .iter()
        .zip(&row.outcomes)
        .enumerate()
        .filter(|(_, (_, outcome))| matches!(outcome, Outcome::Broken | Outcome::Allowed))
        .take(8)
        .map(|(index, (seed, _))| match row.lost.get(index) {
            Some(lost) if *lost > 0 => format!("{seed} ({} lost)", format::count(*lost)),
            _ => seed.to_string(),
        })
        .collect();
    let more = affected(row).saturating_sub(hits.len() as u64);
    match (hits.is_empty(), more) {
        (true, _) => "none".to_owned(),
        (false, 0) => hits.join(", "),
        (false, more) => format!("{}, and {} more", hits.join(", "), format::count(more)),
    }
}

fn signatures(campaign: &Campaign) -> Html {
    let columns =
        [words("Pattern"), words("Variant"), numbers("Runs"), numbers("First seed"), words("Replay")];
    let body = html! {
        tbody {
            @for signature in &campaign.signatures {
                tr {
                    th scope="row" {
                        (signature.signature)
                        @if !signature.smallest.is_empty() { p.small { "Smallest case: " (signature.smallest) } }
                    }
                    td { (signature.variant) }
                    td.number { (format::count(signature.seeds)) }
                    td.number { (signature.first_seed) }
                    td { (parts::command_on_file(&signature.reproduce)) }
                }
            }
        }
    };
    parts::table("", "What the affected runs have in common", &columns, &body)
}
