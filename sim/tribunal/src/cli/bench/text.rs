//! The plan of a measurement, and the tables that only its result has.

use tribunal_results::artifact::Bench;
use tribunal_results::beside;
use tribunal_scenario::one_line;

use crate::cli::style::{Style, hanging, pad};
use crate::cli::table::{self, of_text as draw};

/// The width of the names in a plan.
const NAMES: usize = 12;
/// Leader changes that are shown of a run with faults. `--watch` shows all.
const CHANGES_MAX: usize = 12;

pub(super) fn plan(lines: &[(&str, String)], style: Style) -> String {
    let line = |(name, text): &(&str, String)| {
        format!("{}{}\n", style.bold(&pad(name, NAMES)), hanging(&one_line(text), NAMES, style.width))
    };
    lines.iter().map(line).collect()
}

/// The rate and the latency of each run.
pub(in crate::cli) fn rates(bench: &Bench, style: Style) -> String {
    draw(&bench.table(), style)
}

/// The paragraphs that follow the headline.
pub(in crate::cli) fn sections(bench: &Bench, style: Style) -> String {
    let mut all = vec![rates(bench, style)];
    for search in &bench.searches {
        let short = "Short steps measure the page cache, not the disks. Use a longer --duration before you rely on the rate.";
        all.push(format!(
            "{}{}\n",
            table::steps(search, &search.table(), style),
            hanging(short, 0, style.width)
        ));
    }
    if let [run] = &bench.runs[..]
        && !run.leader_changes.is_empty()
    {
        let mut changes = run.leader_table();
        let more = if bench.watched { 0 } else { changes.rows.len().saturating_sub(CHANGES_MAX) };
        changes.rows.truncate(changes.rows.len() - more);
        all.push(
            draw(&changes, style)
                + &if more > 0 { format!("and {more} more, see the report\n") } else { String::new() },
        );
    }
    if !bench.beside.is_empty() {
        let table = Some(beside::table(&bench.beside, true)).filter(|table| !table.rows.is_empty());
        let sentences = hanging(&beside::sentences(&bench.beside).join(" "), 0, style.width);
        all.push(format!("{}{sentences}\n", table.map(|table| draw(&table, style)).unwrap_or_default()));
    }
    let shown = bench
        .only_shown
        .iter()
        .map(|sentence| format!("{}\n", hanging(&format!("not enforced: {sentence}"), 2, style.width)));
    all.extend(Some(shown.collect::<String>()).filter(|text| !text.is_empty()));
    all.join("\n")
}
