//! Effective configuration: value, default, origin; what somebody set comes first.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use maud::{Html, html};
use tribunal_results::artifact::{RunArtifact, Setting, Warning};

use super::parts::{self, words};

/// Both tables, and the settings as a properties text.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let (changed, defaults): (Vec<&Setting>, Vec<&Setting>) =
        artifact.configuration.iter().partition(|setting| setting.changed);
    html! {
        section.closed aria-labelledby="configuration" {
            details {
                summary { h2 id="configuration" { "Configuration" } }
                @if artifact.configuration.is_empty() { p { "The run recorded no settings." } } @else {
                    @if changed.is_empty() { p { "Every setting has Kafka's default." } } @else {
                        (table("Explicit settings", &changed, artifact))
                    }
                    details {
                        summary { (defaults.len()) " settings at their default" }
                        (table("Settings at their default", &defaults, artifact))
                    }
                    details {
                        summary { "As properties" }
                        (properties(&changed))
                    }
                }
            }
        }
    }
}

fn table(caption: &str, settings: &[&Setting], artifact: &RunArtifact) -> Html {
    let mut named = BTreeSet::new();
    let body = html! {
        tbody {
            @for setting in settings {
                // Advice stands beside the first row of its setting, not beside each variant.
                @let first = named.insert(&setting.name);
                (row(setting, if first { &artifact.warnings } else { &[] }))
            }
        }
    };
    let columns = ["Scope", "Setting", "Value", "Default", "Source"].map(words);
    parts::table("", caption, &columns, &body)
}

fn row(setting: &Setting, warnings: &[Warning]) -> Html {
    let advice: Vec<&Warning> =
        warnings.iter().filter(|warning| warning.setting.as_deref() == Some(setting.name.as_str())).collect();
    html! {
        tr {
            td {
                (setting.scope)
                @if let Some(variant) = &setting.variant { br; span.small { "only " (variant) } }
            }
            th scope="row" {
                code { (setting.name) }
                @for warning in &advice { p.small.warning { "! " (warning.text) } }
            }
            td { @if setting.changed { strong { code { (setting.value) } } } @else { code { (setting.value) } } }
            td { @match &setting.default { Some(default) => { code { (default) } } None => { "–" } } }
            td.small.nowrap { (setting.origin) }
        }
    }
}

/// What somebody set, one section per scope, as Kafka's tools read it.
fn properties(settings: &[&Setting]) -> Html {
    let mut text = String::new();
    let mut scope = String::new();
    for setting in settings {
        let here = match &setting.variant {
            Some(variant) => format!("{} ({variant})", setting.scope),
            None => setting.scope.clone(),
        };
        if here != scope {
            let _ = writeln!(text, "# {here}");
            scope = here;
        }
        let _ = writeln!(text, "{}={}", setting.name, setting.value);
    }
    html! {
        div.copybox {
            button.copy type="button" hidden data-copy=(text) { "Copy" }
            (parts::scroll("Settings as properties", &html! { pre { (text) } }))
        }
    }
}
