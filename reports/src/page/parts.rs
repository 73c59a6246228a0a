//! Small pieces that every section uses.

use maud::{Html, html};
use tribunal_results::artifact::{Exhibit, Outcome, RunArtifact, Variant};

/// Glyph and word of an outcome: never colour alone.
pub(super) fn outcome(outcome: Outcome) -> Html {
    html! {
        span class=(format!("outcome {}", class(outcome))) {
            span.glyph aria-hidden="true" { (outcome.glyph()) } " " (outcome.word())
        }
    }
}

/// The CSS class of an outcome.
pub(super) fn class(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Broken => "broken",
        Outcome::NotTested => "not-tested",
        Outcome::Allowed => "allowed",
        Outcome::Held => "held",
    }
}

/// The label of a variant; a run without a matrix has one without a name.
pub(super) fn variant_name(variant: &Variant) -> &str {
    if variant.label.is_empty() { "the only variant" } else { &variant.label }
}

/// `acks=1, seed 7`.
pub(super) fn run_name(variant: &Variant, exhibit: &Exhibit) -> String {
    let separator = if variant.label.is_empty() { "" } else { ", " };
    format!("{}{separator}seed {}", variant.label, exhibit.seed)
}

/// The number of a line of the scenario, linked if the page shows that line.
pub(super) fn line_link(artifact: &RunArtifact, line: u32) -> Html {
    let shown = line > 0 && artifact.scenario.source.lines().nth(line as usize - 1).is_some();
    html! { @if shown { a href=(format!("#line-{line}")) { (line) } } @else { (line) } }
}

/// A box that scrolls sideways by itself, so that the page never does. Reachable with the keyboard.
pub(super) fn scroll(label: &str, content: &Html) -> Html {
    html! { div.scroll tabindex="0" role="group" aria-label=(label) { (content) } }
}

/// A column of a table: its name, and whether it holds numbers.
#[derive(Clone, Copy)]
pub(super) struct Column<'a> {
    name: &'a str,
    is_number: bool,
}

/// A column of words.
pub(super) fn words(name: &str) -> Column<'_> {
    Column { name, is_number: false }
}

/// A column of numbers.
pub(super) fn numbers(name: &str) -> Column<'_> {
    Column { name, is_number: true }
}

/// A table in a box that scrolls sideways by itself; `body` is its rows.
///
/// On a phone each row is a block, and every value stands below the name of its column: `style.css` takes the names from
/// the properties `--c1`, `--c2` and so on.
pub(super) fn table(class: &str, caption: &str, columns: &[Column<'_>], body: &Html) -> Html {
    let mut names = String::new();
    for (index, column) in columns.iter().enumerate() {
        names.push_str(&format!("--c{}:{};", index + 1, css_string(column.name)));
    }
    let content = html! {
        table class=(format!("rows {class}").trim_end()) style=(names) {
            caption { (caption) }
            thead { tr {
                @for column in columns { th.number[column.is_number] scope="col" { (column.name) } }
            } }
            (body)
        }
    };
    scroll(caption, &content)
}

/// A text as CSS writes it: names of variants may hold anything.
fn css_string(text: &str) -> String {
    let mut quoted = "'".to_owned();
    for character in text.chars() {
        if matches!(character, '\'' | '"' | '\\') || character.is_control() {
            quoted.push_str(&format!("\\{:x} ", u32::from(character)));
        } else {
            quoted.push(character);
        }
    }
    quoted.push('\'');
    quoted
}

/// A command with a button that copies it. The button appears only when the script runs.
pub(super) fn command(text: &str) -> Html {
    html! {
        div.command {
            code { (text) }
            button.copy type="button" hidden data-copy=(text) { "Copy" }
        }
    }
}

/// The same for a command whose first argument is a file beside the page. The script makes its path absolute, so that the command
/// works in any directory.
pub(super) fn command_on_file(text: &str) -> Html {
    html! { div.on-file { (command(text)) } }
}

/// A text in which backticks enclose code.
pub(super) fn with_code(text: &str) -> Html {
    html! { @for (place, part) in text.split('`').enumerate() { @if place % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// A chart that stands alone: what it shows, what it says this time, the drawing, the numbers, how to read it.
pub(super) struct Figure<'a> {
    /// Heading.
    pub(super) title: &'a str,
    /// What it shows.
    pub(super) shows: &'a str,
    /// What it says this time.
    pub(super) says: &'a str,
    /// How to read it.
    pub(super) reading: &'a str,
    /// The drawing.
    pub(super) drawing: Html,
    /// The numbers behind it, if a table of them helps.
    pub(super) table: Option<Html>,
}

impl Figure<'_> {
    /// The figure in a scrolling box.
    pub(super) fn markup(&self) -> Html {
        html! {
            figure { (self.caption()) (scroll(self.title, &self.drawing)) }
        }
    }

    /// The figure as a panel of a block that scrolls as a whole.
    pub(super) fn panel(&self) -> Html {
        html! { figure.panel { (self.caption()) (self.drawing) } }
    }

    /// The figure as a closed part: what it says stands there, the drawing opens on demand.
    pub(super) fn folded(&self) -> Html {
        html! {
            details.folded.said {
                summary { strong { (self.title) } " " (self.says) }
                figure { figcaption { p.shows { (self.shows) } (self.notes()) } (scroll(self.title, &self.drawing)) }
            }
        }
    }

    fn caption(&self) -> Html {
        html! {
            figcaption {
                h3 { (self.title) }
                p.shows { (self.shows) }
                (self.notes())
                p.says { (self.says) }
            }
        }
    }

    fn notes(&self) -> Html {
        html! {
            div.notes {
                @if let Some(table) = &self.table {
                    details { summary { "Show as table" } (table) }
                }
                details { summary { "How to read this" } p { (self.reading) } }
            }
        }
    }
}

/// The hatchings of the drawings, shared by all of them.
pub(super) fn patterns() -> Html {
    html! {
        svg.patterns width="0" height="0" aria-hidden="true" focusable="false" {
            title { "Fill patterns" }
            desc { "Fill patterns that the charts use. Not visible." }
            defs {
                (pattern("hatch-crash", "M-2 2l4-4M0 8l8-8M6 10l4-4"))
                (pattern("hatch-network", "M0 0l8 8M0 8l8-8"))
                (pattern("hatch-disk", "M0 2h3M4 6h3"))
                (pattern("hatch-pause", "M2 0v8M6 0v8"))
                (pattern("hatch-other", "M0 4h8"))
            }
        }
    }
}

fn pattern(id: &str, path: &str) -> Html {
    html! {
        pattern id=(id) width="8" height="8" patternUnits="userSpaceOnUse" { path.hatch d=(path) {} }
    }
}
