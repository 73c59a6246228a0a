//! The page of `tribunal swarm`.

use maud::{Html, html};
use tribunal_results::artifact::RunArtifact;
use tribunal_results::format;
use tribunal_results::swarm::{Finding, Small, Swarm};

use super::parts::{class, command, command_on_file, numbers, table, with_code, words};
use super::{document, favicon, page, script};

/// `○ allowed order-per-partition by acks=1`
fn named(finding: &Finding) -> Html {
    let outcome = finding.verdict.outcome();
    html! {
        span class=(format!("outcome {}", class(outcome))) { (outcome.glyph()) " " (finding.verdict.word()) }
        " " code { (finding.name) }
    }
}

/// The report of a finding's small scenario. It is in a directory beside the page of the swarm.
#[must_use]
pub fn render_finding(artifact: &RunArtifact, number: usize, finding: &Finding) -> String {
    let link =
        html! { a href=(format!("../report.html#finding-{number}")) { "Finding " (number) " of the swarm" } };
    page(artifact, &html! { p.tried { (link) ", from world " (finding.world) ": " (named(finding)) } })
}

/// The same for the worst outage, which was in this world.
#[must_use]
pub fn render_outage(artifact: &RunArtifact, world: u64) -> String {
    page(
        artifact,
        &html! { p.tried { a href="../report.html#outage" { "The worst outage of the swarm" } ", from world " (world) } },
    )
}

fn finding(swarm: &Swarm, number: usize, finding: &Finding) -> Html {
    html! {
        h3 id=(format!("finding-{number}")) { (number) ". " (named(finding)) }
        p { "In world " (finding.world) ": " (finding.example) }
        p.muted { (finding.worlds.in_words()) "." @if !finding.also.is_empty() { " Also in some of these: " (finding.also.join("; ")) "." } }
        (scenario(swarm, finding.world, finding.small.as_ref(), &format!("finding {number}")))
    }
}

/// The small scenario of a world, or else how to get the whole one.
fn scenario(swarm: &Swarm, world: u64, small: Option<&Small>, name: &str) -> Html {
    html! {
        @if let Some(small) = small {
            p { "Shrunk to " (small.size) ": " a href=(format!("{}/report.html", small.directory)) { "the report of " (name) } "." }
            details { summary { (small.directory) "/scenario.toml" } div.scroll tabindex="0" { pre { (small.scenario) } } }
            (command_on_file(&format!("tribunal replay {}/scenario.toml", small.directory)))
        } @else {
            (command(&swarm.print_command(world)))
        }
    }
}

fn coverage(swarm: &Swarm) -> Html {
    let columns: Vec<_> =
        [words("Fault")].into_iter().chain(swarm.states.iter().map(|state| numbers(state))).collect();
    let rows = html! { tbody { @for (action, cells) in &swarm.coverage {
        tr {
            th scope="row" { code.nowrap { (action) } }
            @for worlds in cells {
                td.number { @if *worlds == 0 { strong.warning { "never" } } @else { (format::count(*worlds)) } }
            }
        }
    } } };
    table("many", "Worlds in which a fault began in a state of the cluster", &columns, &rows)
}

/// The whole page.
#[must_use]
pub fn render_swarm(swarm: &Swarm) -> String {
    let (outcome, word, sentence) = swarm.headline();
    let body = html! {
        header.masthead { h1 { (swarm.title()) } p.product { "Tribunal" span.muted { " swarm " code { (swarm.hash) } } } }
        main {
            section id="verdict" class=(format!("verdict {}", class(outcome))) {
                div.answer { h2 { (word) } p.lead { (sentence) } p { "Worlds: " (swarm.extent()) "." }
                    @for note in &swarm.notes { p { (with_code(note)) } }
                }
            }
            @if !swarm.findings.is_empty() {
                section id="findings" {
                    h2 { "Findings" }
                    p.shows { "Worlds are grouped by their most severe finding. The one with the fewest faults is the example." }
                    @for (index, one) in swarm.findings.iter().enumerate() { (finding(swarm, index + 1, one)) }
                }
            }
            @if let Some(outage) = &swarm.outage {
                section id="outage" {
                    h2 { "Worst outage" }
                    p { "In world " (outage.world) ": " (outage.example) }
                    (scenario(swarm, outage.world, outage.small.as_ref(), "the outage"))
                }
            }
            @if !swarm.open.is_empty() {
                section {
                    h2 { "Worlds without a result" }
                    ul.plain { @for (why, worlds) in &swarm.open { li { (with_code(&format::sentence(why))) " " (worlds.in_words()) } } }
                }
            }
            section id="coverage" {
                h2 { "Faults by state of the cluster" }
                p.shows { "These worlds reached " (swarm.reach()) ". They say nothing about the others. Several states can hold at once." }
                (coverage(swarm))
            }
        }
        footer { p { "Drawn by tribunal " (swarm.engine_version) ". Another version may draw other worlds from the same numbers." } }
        (script())
    };
    document(&format!("{word}: {}", swarm.title()), &favicon(outcome), &body)
}
