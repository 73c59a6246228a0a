//! The user's alert rules beside what the faults did.

use maud::{Markup, html};

use super::parts::{self, numbers, words};
use crate::artifact::{AlertTrial, RuleStatus};

/// The findings, then the rules.
pub(super) fn section(trial: &AlertTrial) -> Markup {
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
                    td.number { (rule.line) }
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
            h2 id="alerts" { "Alerts in " code { (trial.file) } }
            p.muted { (trial.method()) }
            @if !trial.findings.is_empty() { (parts::table("untitled", "Alerts by fault", &columns, &findings)) }
            (parts::table("untitled", "Alerting rules", &[words("Rule"), numbers("Line"), words("Result")], &rules))
        }
    }
}
