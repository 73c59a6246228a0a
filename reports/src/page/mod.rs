//! The page: one column, from the verdict to the glossary.
//!
//! Owns the order of the sections and the shell around them. Each section is one module that turns a part of the
//! artifact into markup; none of them judges anything. Text of the artifact reaches the page only through maud's
//! escaping. Nothing depends on JavaScript: the script only copies, compares, filters, steps and fits.

mod alerts;
mod application;
mod bench;
mod campaign;
mod configuration;
mod connectors;
mod glossary;
mod groups;
mod guarantees;
mod impact;
mod latency;
mod load;
mod loss;
mod metrics;
mod operations;
mod overview;
mod parts;
mod player;
mod resources;
mod settings_read;
mod sites;
mod source;
mod story;
mod swarm;
mod timeline;
mod variants;
mod verdict;

pub use application::render_application;
use base64::Engine as _;
pub use load::render_load_test;
use maud::{DOCTYPE, Html, html};
pub use swarm::{render_finding, render_outage, render_swarm};
use tribunal_results::artifact::{Exhibit, Outcome, RunArtifact, Variant};
use tribunal_results::headline::{Headline, failed_run, headline};

use crate::embed;

/// What the page may load: nothing. Styles and script are inside it.
const POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:";

const STYLE: &str =
    concat!(include_str!("style.css"), include_str!("overview.css"), include_str!("player.css"));
const SCRIPT: &str = concat!(include_str!("script.js"), include_str!("player.js"), include_str!("fit.js"));

/// With more variants, only the open run has charts of metrics: they are a third of a run's bytes.
const VARIANTS_WITH_METRICS_MAX: usize = 6;

/// The whole page. A pure function: the same artifact gives the same bytes.
#[must_use]
pub fn render(artifact: &RunArtifact) -> String {
    page(artifact, &html! {})
}

/// The same, with something before the verdict.
fn page(artifact: &RunArtifact, first: &Html) -> String {
    let headline = headline(artifact);
    let body = html! {
        a.skip href="#main" { "Skip to the verdict" }
        header.masthead { (masthead(artifact)) }
        main id="main" { (first) (sections(artifact, &headline)) }
        footer { (footer(artifact)) }
        (parts::patterns())
        (embedded(artifact))
        (script())
    };
    document(&title_of(artifact, &headline), &favicon(headline.outcome), &body)
}

/// The script, without its comments and its indentation.
fn script() -> Html {
    let lines = SCRIPT.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('/'));
    html! { script { (Html::from_already_escaped(lines.collect::<Vec<_>>().join("\n"))) } }
}

/// The document around a page: it loads nothing.
fn document(title: &str, icon: &str, body: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta name="referrer" content="no-referrer";
                title { (title) }
                link rel="icon" href=(icon);
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body { (body) }
        }
    };
    page.into_string()
}

/// The title of the page: glyph, word, scenario.
#[must_use]
pub fn title(artifact: &RunArtifact) -> String {
    title_of(artifact, &headline(artifact))
}

fn title_of(artifact: &RunArtifact, headline: &Headline) -> String {
    format!("{} {}: {}", headline.glyph, headline.word, artifact.scenario.name)
}

/// The icon of the page: the glyph of the outcome on its colour, as a data URI.
#[must_use]
pub fn favicon(outcome: Outcome) -> String {
    let colour = match outcome {
        Outcome::Broken => "#B00020",
        Outcome::Held => "#00629B",
        Outcome::Allowed => "#8A5200",
        Outcome::NotTested => "#5B6068",
    };
    let icon = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 32 32\"><rect width=\"32\" height=\"32\" rx=\"6\" \
         fill=\"{colour}\"/><text x=\"16\" y=\"23\" font-size=\"20\" font-family=\"sans-serif\" \
         text-anchor=\"middle\" fill=\"#fff\">{}</text></svg>",
        outcome.glyph()
    );
    format!("data:image/svg+xml;base64,{}", base64::engine::general_purpose::STANDARD.encode(icon))
}

fn masthead(artifact: &RunArtifact) -> Html {
    html! {
        h1 { (artifact.scenario.name) }
        p.product { "Tribunal" span.muted { " run " code { (artifact.run.id) } } }
    }
}

fn sections(artifact: &RunArtifact, headline: &Headline) -> Html {
    let shown = principal(artifact, headline);
    html! {
        (settings_read::summary(artifact))
        (verdict::section(artifact, headline))
        @if let Some(bench) = &artifact.bench { (bench::summary(bench)) }
        (overview::section(artifact, shown))
        (contents(artifact, shown))
        (verdict::explanation(artifact, headline))
        @if let Some(trial) = &artifact.alerts { (alerts::section(trial)) }
        @if let Some((index, ..)) = shown { (player::section(artifact, index, &headline.sentence)) }
        (verdict::next_steps(artifact, shown.map(|(_, variant, exhibit)| (variant, exhibit))))
        (settings_read::section(artifact))
        @if let Some(bench) = &artifact.bench { (bench::section(bench)) }
        (operations::section(artifact))
        (impact::section(artifact))
        (guarantees::section(artifact))
        (variants::section(artifact))
        (resources::section(artifact))
        (groups::section(artifact))
        @if let Some((index, variant, exhibit)) = shown {
            (story::section(index, variant, exhibit, &runs(artifact, index)))
            (timeline::section(index, variant, exhibit))
        }
        @if let Some((index, variant, exhibit)) = lossy(artifact, shown) { (loss::section(index, variant, exhibit)) }
        (latency::section(artifact))
        (campaign::section(artifact))
        (other_runs(artifact, shown, lossy(artifact, shown)))
        (configuration::section(artifact))
        (source::section(artifact))
        (glossary::section())
    }
}

/// A run that the page shows: position of its variant, variant, run.
type Shown<'a> = (usize, &'a Variant, &'a Exhibit);

/// The variant whose run is shown open: the one that the headline is about. An answer is about what the worst variant did.
fn principal<'a>(artifact: &'a RunArtifact, headline: &Headline) -> Option<Shown<'a>> {
    let all = artifact.variants.iter().enumerate();
    let runs = all.filter_map(|(index, variant)| Some((index, variant, variant.exhibit.as_ref()?)));
    let failed = failed_run(artifact).map(|case| &case.variant);
    runs.rev().max_by_key(|(_, variant, exhibit)| {
        let worst = variant.verdicts.iter().map(|verdict| verdict.outcome).min();
        let account = &variant.figures.impact.whole;
        (
            [failed, headline.variant.as_ref()].map(|named| named == Some(&variant.label)),
            worst == Some(Outcome::Broken),
            account.harm().named().map(|(_, count)| count),
            worst == Some(Outcome::Allowed),
            exhibit.impact.longest_stop(),
        )
    })
}

/// Tabs: a shown run of each variant. That of `open` is on the page, links open the others.
fn runs(artifact: &RunArtifact, open: usize) -> Html {
    let shown = artifact.variants.iter().enumerate().filter(|(_, variant)| variant.exhibit.is_some());
    let shown: Vec<(usize, &Variant)> = shown.collect();
    html! {
        @if shown.len() > 1 {
            nav.tabs aria-label="A run of each variant" {
                ul {
                    @for (index, variant) in shown {
                        li {
                            @if index == open { a aria-current="true" href="#story" { (parts::variant_name(variant)) } }
                            @else { a href=(format!("#run-{index}")) { (parts::variant_name(variant)) } }
                        }
                    }
                }
            }
        }
    }
}

/// The run whose losses are shown open: the open one, or, if that lost nothing, the one with the most chains.
fn lossy<'a>(artifact: &'a RunArtifact, shown: Option<Shown<'a>>) -> Option<Shown<'a>> {
    // Clients cannot trace a record through the replicas.
    if artifact.bench.is_some() {
        return None;
    }
    let lost = |(_, _, exhibit): &Shown<'a>| exhibit.impact.harm().lost > 0;
    if shown.as_ref().is_some_and(lost) {
        return shown;
    }
    let all = artifact.variants.iter().enumerate();
    let runs = all.filter_map(|(index, variant)| Some((index, variant, variant.exhibit.as_ref()?)));
    runs.filter(lost).max_by_key(|(_, _, exhibit)| exhibit.losses.chains.len())
}

/// The runs of the other variants, closed: same panels, same scale.
fn other_runs(artifact: &RunArtifact, open: Option<Shown<'_>>, lossy: Option<Shown<'_>>) -> Html {
    let open = open.map(|(index, ..)| index);
    let lossy = lossy.map(|(index, ..)| index);
    let others: Vec<Shown<'_>> = artifact
        .variants
        .iter()
        .enumerate()
        .filter(|(index, _)| Some(*index) != open)
        .filter_map(|(index, variant)| variant.exhibit.as_ref().map(|exhibit| (index, variant, exhibit)))
        .collect();
    html! {
        @if !others.is_empty() {
            section.closed aria-labelledby="other-runs" {
                details {
                    summary { h2 id="other-runs" { "Runs of the other variants" } }
                    p.muted { "One run per variant; its heading says why it was chosen. The panels are the \
                        same as for the run above." }
                    @for (index, variant, exhibit) in others {
                        details.run id=(format!("run-{index}")) {
                            summary { (parts::variant_name(variant)) ", seed " (exhibit.seed) ": " (exhibit.why) }
                            (story::body(index, exhibit))
                            @if !exhibit.reproduce.is_empty() { (parts::command_on_file(&exhibit.reproduce)) }
                            (timeline::body(index, exhibit, artifact.variants.len() <= VARIANTS_WITH_METRICS_MAX))
                            @if lossy == Some(index) { p { a href="#loss" { "Its lost records" } " are shown above." } }
                            @else if artifact.bench.is_none() { (loss::body(index, exhibit)) }
                        }
                    }
                }
            }
        }
    }
}

fn contents(artifact: &RunArtifact, shown: Option<Shown<'_>>) -> Html {
    html! {
        nav.contents aria-label="Sections" {
            ul {
                @if artifact.alerts.is_some() { li { a href="#alerts" { "Alerts" } } }
                @if shown.is_some_and(|(.., exhibit)| !exhibit.playback.steps.is_empty()) { li { a href="#player" { "Step by step" } } }
                @if artifact.bench.is_some() { li { a href="#measurement" { "Measurement" } } }
                @if operations::any(artifact) { li { a href="#operations" { "Operations" } } }
                @if !artifact.variants.is_empty() { li { a href="#impact" { "Impact" } } }
                li { a href="#guarantees" { "Guarantees" } }
                li { a href="#variants" { "Variants" } }
                @if groups::any(artifact) { li { a href="#groups" { "Groups" } } }
                @if shown.is_some() {
                    li { a href="#story" { "Key events" } }
                    li { a href="#timeline" { "Timeline" } }
                }
                @if lossy(artifact, shown).is_some() { li { a href="#loss" { "Lost records" } } }
                li { a href="#latency" { "Latency" } }
                li { a href="#campaign" { "Seeds" } }
                li { a href="#configuration" { "Configuration" } }
                li { a href="#source" { "Scenario" } }
                li { a href="#glossary" { "Glossary" } }
            }
        }
    }
}

fn footer(artifact: &RunArtifact) -> Html {
    let run = &artifact.run;
    if artifact.bench.is_some() {
        return html! {
            p { "Tribunal " code { (run.engine_version) } " · run " code { (run.id) } }
            p.muted { "All times are real. This page embeds the scenario and the results, for " code { "tribunal compare" } "." }
        };
    }
    html! {
        p {
            "Tribunal " code { (run.engine_version) } " · protocol variant " code { (run.protocol_variant) }
            " · network " code { (run.network) } " · run " code { (run.id) }
            @if !run.event_hash.is_empty() { " · event hash " code { (run.event_hash) } }
        }
        p.muted {
            "All times are virtual. This page embeds the scenario and the results: "
            code { "tribunal replay report.html" } " runs it again."
        }
        p.muted.on-paper { "Collapsed sections are not printed. Expand them before printing." }
    }
}

/// The artifact, for whoever wants to run it again. The opening must stay as `embed` reads it.
fn embedded(artifact: &RunArtifact) -> Html {
    html! { script type=(embed::MEDIA_TYPE) id="artifact" { (Html::from_already_escaped(embed::pack(artifact))) } }
}
