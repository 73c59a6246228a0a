//! The user's alert rules beside what the faults did.

use maud::{Html, html};
use tribunal_results::artifact::{AlertTrial, FindingKind, RuleStatus};

use super::parts::{self, words};

/// For the first screen: how often each kind of finding was made, the most serious first.
pub(super) fn summary(trial: &AlertTrial) -> Html {
    let mut kinds: Vec<FindingKind> = trial.findings.iter().map(|finding| finding.kind).collect();
    kinds.sort_unstable();
    let untested = trial.rules.iter().filter(|rule| rule.status == RuleStatus::NotTested).count();
    html! {
        p.small {
            a href="#alerts" { "Alerts" } ": "
            @for alike in kinds.chunk_by(|one, other| one.shown() == other.shown()) {
                @let (outcome, word) = alike[0].shown();
                span.outcome.(parts::class(outcome)) { (outcome.glyph()) " " (word) ": " (alike.len()) } " · "
            }
            (untested) " of " (trial.rules.len()) " rules not tested"
        }
    }
}

/// The findings, then the rules.
pub(super) fn section(trial: &AlertTrial) -> Html {
    let has_variants = trial.findings.iter().any(|finding| !finding.variant.is_empty());
    let findings = html! {
        tbody {
            @for finding in &trial.findings {
                @let (outcome, word) = finding.kind.shown();
                tr {
                    td { span.outcome.(parts::class(outcome)) { span.glyph aria-hidden="true" { (outcome.glyph()) } " " (word) } }
                    @if has_variants { td { (finding.variant) } }
                    td { (finding.sentence) }
                }
            }
        }
    };
    let mut columns = vec![words("Result")];
    columns.extend(has_variants.then(|| words("Variant")));
    columns.push(words("What happened"));
    let rules = html! {
        tbody {
            @for rule in &trial.rules {
                tr {
                    th scope="row" { code { (rule.name) } }
                    td.small { (rule.file) ":" (rule.line) }
                    td {
                        @match rule.status {
                            RuleStatus::Fired => "fired",
                            RuleStatus::Silent => "never fired",
                            RuleStatus::NotTested => { span.outcome.not-tested { "? not tested" } ": " (rule.reason) }
                        }
                    }
                }
            }
        }
    };
    html! {
        section aria-labelledby="alerts" {
            h2 id="alerts" { "Alerts" }
            p.muted { (trial.method()) }
            @if !trial.findings.is_empty() { (parts::table("untitled", "Alerts by fault", &columns, &findings)) }
            (parts::table("untitled", "Alerting rules", &[words("Rule"), words("Source"), words("Result")], &rules))
        }
    }
}
