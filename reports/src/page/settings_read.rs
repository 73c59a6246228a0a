//! What was read from the user's settings files, and what was left out.

use maud::{Markup, html};

use super::parts::{self, words};
use crate::artifact::RunArtifact;

/// Nothing if the scenario names no settings file.
pub(super) fn section(artifact: &RunArtifact) -> Markup {
    let settings: Vec<_> = artifact.settings_from_files().collect();
    let warnings: Vec<_> = artifact.settings_left_out().collect();
    let body = html! {
        tbody {
            @for setting in &settings {
                tr {
                    td {
                        (setting.scope)
                        @if let Some(variant) = &setting.variant { br; span.small { "only " (variant) } }
                    }
                    th scope="row" { code { (setting.name) } }
                    td { code { (setting.value) } }
                    td.small { (setting.origin) }
                }
            }
        }
    };
    html! {
        @if !settings.is_empty() || !warnings.is_empty() {
            section aria-labelledby="settings-read" {
                h2 id="settings-read" { "Settings read" }
                @if !settings.is_empty() {
                    (parts::table("", "Settings from files that affect the run", &["Scope", "Setting", "Value", "Source"].map(words), &body))
                }
                @for warning in &warnings { p.small.warning { "! " (warning.text) } }
            }
        }
    }
}
