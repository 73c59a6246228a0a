//! What was read from the user's settings files, and what was left out.

use maud::{Html, html};
use tribunal_results::artifact::RunArtifact;

use super::parts::{self, words};

/// Characters of the settings that are named above the answer: about three lines.
const SUMMARY_MAX: usize = 330;

/// The settings that were tried, for the top of the page: those that differ from Kafka's defaults first.
pub(super) fn summary(artifact: &RunArtifact) -> Html {
    let mut settings: Vec<_> = artifact.settings_from_files().collect();
    let count = settings.len();
    settings.sort_by_key(|setting| setting.default.as_ref() == Some(&setting.value));
    let mut length = 0;
    settings.retain(|setting| {
        length += setting.name.len() + setting.value.len() + 4;
        length <= SUMMARY_MAX
    });
    settings.sort_by_key(|setting| &setting.scope);
    html! {
        @if count > 0 {
            p.tried {
                b { "Settings tried" }
                @for scope in settings.chunk_by(|one, other| one.scope == other.scope) {
                    " " span.label { (scope[0].scope) ":" }
                    @for setting in scope { " " code { (setting.name) "=" (setting.value) } }
                }
                " " a href="#settings-read" { @if count > settings.len() { (count - settings.len()) " more" } @else { "sources" } }
            }
        } @else if artifact.scenario.file == "trial" {
            p.tried { b { "Settings tried" } " Kafka's defaults" }
        }
    }
}

/// Nothing if the scenario names no settings file.
pub(super) fn section(artifact: &RunArtifact) -> Html {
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
