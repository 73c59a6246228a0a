//! The shell of a drawing: size, name, description, and for panels over time the scale, the grid and the faults.

use maud::{Html, html};
use tribunal_results::artifact::FaultBand;
use tribunal_results::format;

use super::Run;
use super::time_scale::{LEFT, RIGHT, TimeScale, WIDTH};

/// Room below a plot for the labels of its time axis.
pub(super) const AXIS: u32 = 24;
/// Room above a plot.
pub(super) const TOP: u32 = 8;

/// More faults would tint a whole panel.
const TINTED_FAULTS_MAX: usize = 6;

/// A coordinate with one decimal at most.
pub(super) fn num(value: f64) -> String {
    let text = format!("{value:.1}");
    text.strip_suffix(".0").map_or(text.clone(), str::to_owned)
}

/// The first characters of a text, with an ellipsis if some are missing.
pub(super) fn clip(text: &str, characters: usize) -> String {
    if text.chars().count() <= characters {
        return text.to_owned();
    }
    let mut clipped: String = text.chars().take(characters.saturating_sub(1)).collect();
    clipped.push('…');
    clipped
}

/// A text in lines of at most so many characters, broken after spaces where it has some.
pub(super) fn wrapped(text: &str, characters: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    let words: Vec<Vec<char>> = text.split_inclusive(' ').map(|word| word.chars().collect()).collect();
    for word in words.iter().flat_map(|word| word.chunks(characters)) {
        match lines.last_mut().filter(|line| line.chars().count() + word.len() <= characters) {
            Some(line) => line.extend(word),
            None => lines.push(word.iter().collect()),
        }
    }
    lines
}

/// The width a text of 12 px takes, roughly: nothing here may depend on the fonts of a machine.
pub(super) fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * 6.6
}

/// A drawing with its name and description.
pub(super) struct Drawing<'a> {
    /// Unique on the page.
    pub(super) id: &'a str,
    /// What it is.
    pub(super) title: &'a str,
    /// What it says this time.
    pub(super) desc: &'a str,
    /// Size of the view box.
    pub(super) size: (u32, u32),
    /// Classes: `wide` for full width, `double` for twice the pixels.
    pub(super) class: &'a str,
}

impl Drawing<'_> {
    /// The element.
    pub(super) fn markup(&self, content: &Html) -> Html {
        let (width, height) = self.size;
        html! {
            svg id=(self.id) class=(self.class) viewBox=(format!("0 0 {width} {height}")) role="img"
                aria-labelledby=(format!("{}-title", self.id)) aria-describedby=(format!("{}-desc", self.id)) {
                title id=(format!("{}-title", self.id)) { (self.title) }
                desc id=(format!("{}-desc", self.id)) { (self.desc) }
                (content)
            }
        }
    }
}

/// A panel over time: `height` is that of the plot; faults tinted, grid, axis, then the content.
pub(super) fn time_panel(
    run: Run<'_>,
    name: &str,
    title: &str,
    desc: &str,
    height: u32,
    content: &Html,
) -> Html {
    let full = TOP + height + AXIS;
    let inside = html! {
        (tints(run.scale, run.faults(), f64::from(TOP), f64::from(TOP + height), 1.0))
        (time_grid(run.scale, TOP + height))
        (content)
        (time_axis(run.scale, TOP + height))
    };
    panel_shell(run, &run.id(name), title, desc, (full, 1), &inside)
}

/// The element of a panel over time, with the scale as data for the script and for tests. `zoom` is 2 for a
/// drawing at twice the pixels.
pub(super) fn panel_shell(
    run: Run<'_>,
    id: &str,
    title: &str,
    desc: &str,
    (height, zoom): (u32, u32),
    content: &Html,
) -> Html {
    let class = if zoom == 2 { "wide double" } else { "wide" };
    html! {
        svg id=(id) class=(class) viewBox=(format!("0 0 {} {}", WIDTH * zoom, height * zoom)) role="img"
            aria-labelledby=(format!("{id}-title")) aria-describedby=(format!("{id}-desc"))
            data-x0=(LEFT * zoom) data-x1=(RIGHT * zoom) data-t0=(run.scale.t0_ns) data-t1=(run.scale.t1_ns) {
            title id=(format!("{id}-title")) { (title) }
            desc id=(format!("{id}-desc")) { (desc) }
            (content)
        }
    }
}

/// The time of each fault, tinted through the panel, with a hairline at its start and end. Many faults, or several that
/// cover most of the time, get only a strip at the top.
pub(super) fn tints(scale: TimeScale, faults: &[FaultBand], top: f64, bottom: f64, zoom: f64) -> Html {
    let mut spans: Vec<(f64, f64)> = Vec::new();
    for fault in faults {
        let (start, end) = (scale.x(fault.start_ns), scale.x(fault.end_ns.max(fault.start_ns)));
        match spans.last_mut().filter(|last| (last.0..=last.1 + 1.0).contains(&start)) {
            Some(last) => last.1 = last.1.max(end),
            None => spans.push((start, end)),
        }
    }
    let covered: f64 = spans.iter().map(|(start, end)| end - start).sum();
    let are_few = faults.len() <= TINTED_FAULTS_MAX;
    let is_tinted = faults.len() == 1 || are_few && covered <= f64::from(RIGHT - LEFT) / 2.0;
    let (class, height) = if is_tinted { ("tint", bottom - top) } else { ("strip", 3.0 * zoom) };
    let edge = |at_ns: u64| {
        let x = num(scale.x(at_ns) * zoom);
        html! { line.edge x1=(x) x2=(x) y1=(num(top)) y2=(num(bottom)) {} }
    };
    html! {
        @for (start, end) in spans {
            rect class=(class) x=(num(start * zoom)) y=(num(top)) width=(num((end - start).max(1.0) * zoom)) height=(num(height)) {}
        }
        @for fault in faults.iter().filter(|_| are_few) {
            (edge(fault.start_ns))
            @if is_tinted && fault.end_ns > fault.start_ns { (edge(fault.end_ns)) }
        }
    }
}

fn time_grid(scale: TimeScale, bottom: u32) -> Html {
    let mut path = String::new();
    for at in scale.ticks() {
        path.push_str(&format!("M{} {TOP}V{bottom}", num(scale.x(at))));
    }
    html! { path.grid d=(path) {} }
}

fn time_axis(scale: TimeScale, bottom: u32) -> Html {
    html! {
        path.axis d=(format!("M{LEFT} {bottom}H{RIGHT}")) {}
        @for at in scale.ticks() {
            text.tick x=(num(scale.x(at))) y=(bottom + 17) text-anchor="middle" { (format::tick(at)) }
        }
    }
}

/// A label left of the plot.
pub(super) fn left_label(text: &str, y: f64) -> Html {
    html! { text x=(LEFT - 8) y=(num(y)) text-anchor="end" { (left_label_text(text)) } }
}

/// What such a label has room for.
pub(super) fn left_label_text(text: &str) -> String {
    clip(text, 17)
}

/// Markup that another writer has made; only for text of ours.
pub(super) fn raw(text: String) -> Html {
    Html::from_already_escaped(text)
}
