//! The glossary at the end of the page.

use maud::{Html, html};
use tribunal_results::glossary::WORDS;

/// The list.
pub(super) fn section() -> Html {
    html! {
        section.closed aria-labelledby="glossary" {
            details {
                summary { h2 id="glossary" { "Glossary" } }
                dl.glossary {
                    @for word in WORDS {
                        dt { (word.word) }
                        dd {
                            (word.meaning)
                            @if !word.kafka.is_empty() { span.small { " Kafka: " (word.kafka.replace('`', "")) "." } }
                        }
                    }
                }
            }
        }
    }
}
