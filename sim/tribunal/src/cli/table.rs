//! Tables for a terminal. Columns that do not fit continue in another table below.

use tribunal_results::artifact::{Outcome, RateSearch, RunArtifact};
use tribunal_results::{Benchmark, FaultGrid, TextTable, operations};
use tribunal_scenario::one_line;

use super::style::{Style, hanging, pad};

/// A row: its name, and each cell with the outcome whose color it has.
pub(super) struct Row {
    pub(super) name: String,
    pub(super) cells: Vec<(Option<Outcome>, String)>,
}

/// All rows have the same number of cells.
pub(super) fn draw(rows: &[Row], style: Style) -> String {
    let first = rows
        .iter()
        .map(|row| row.name.chars().count())
        .max()
        .filter(|most| *most > 0)
        .map_or(0, |most| most + 2);
    let columns: Vec<usize> = (0..rows.first().map_or(0, |row| row.cells.len()))
        .map(|column| rows.iter().map(|row| row.cells[column].1.chars().count()).max().unwrap_or(0) + 2)
        .collect();
    let mut drawn = String::new();
    let mut from = 0;
    while from < columns.len() {
        let mut width = first + columns[from];
        let mut to = from + 1;
        while to < columns.len() && width + columns[to] <= style.width {
            width += columns[to];
            to += 1;
        }
        if from > 0 {
            drawn.push('\n');
        }
        for row in rows {
            let mut line = pad(&one_line(&row.name), first);
            for ((outcome, text), width) in row.cells.iter().zip(&columns).take(to).skip(from) {
                let padded = pad(&one_line(text), *width);
                line.push_str(
                    &outcome.map_or_else(|| padded.clone(), |outcome| style.outcome(outcome, &padded)),
                );
            }
            drawn.push_str(line.trim_end());
            drawn.push('\n');
        }
        from = to;
    }
    drawn
}

fn rows_of(table: &TextTable) -> Vec<Row> {
    let head: Vec<String> = table.columns.iter().map(ToString::to_string).collect();
    let row = |cells: &Vec<String>| Row {
        name: cells[0].clone(),
        cells: cells[1..].iter().map(|cell| (None, cell.clone())).collect(),
    };
    [&head].into_iter().chain(&table.rows).map(row).collect()
}

/// A table without colors.
pub(super) fn of_text(table: &TextTable, style: Style) -> String {
    draw(&rows_of(table), style)
}

/// The steps of a search for a rate, below its variant.
pub(super) fn steps(search: &RateSearch, table: &TextTable, style: Style) -> String {
    let variant =
        if search.variant.is_empty() { String::new() } else { format!("{}\n", style.bold(&search.variant)) };
    variant + &of_text(table, style)
}

/// The steps of the simulated searches. The report has the details of a failure, for which a row has no room.
pub(super) fn searches(artifact: &RunArtifact, style: Style) -> String {
    let one = |search: &RateSearch| {
        let mut table = search.table();
        for cell in table.rows.iter_mut().filter_map(|row| row.last_mut()) {
            cell.truncate(cell.find(": ").unwrap_or(cell.len()));
        }
        steps(search, &table, style)
    };
    artifact.searches.iter().map(one).collect::<Vec<_>>().join("\n")
}

/// A row for each variant, and the guarantees that were violated.
pub(super) fn benchmark(benchmark: &Benchmark, style: Style) -> String {
    let mut rows = rows_of(&benchmark.table);
    for (row, outcome) in rows.iter_mut().skip(1).zip(&benchmark.outcomes) {
        row.cells.last_mut().into_iter().for_each(|(color, _)| *color = Some(*outcome));
    }
    let mut drawn = draw(&rows, style);
    drawn.extend(benchmark.notes.iter().map(|note| hanging(note, 2, style.width) + "\n"));
    drawn
}

/// The rolling restarts and reassignments of all variants.
pub(super) fn operations(artifact: &RunArtifact, style: Style) -> String {
    operations::table(artifact).map(|table| of_text(&table, style)).unwrap_or_default()
}

/// The grid of the report's first screen, with one line for each variant.
pub(super) fn faults(artifact: &RunArtifact, style: Style) -> String {
    let FaultGrid { columns, rows } = FaultGrid::of(artifact);
    if rows.is_empty() || artifact.is_benchmark() || artifact.is_search() {
        return String::new();
    }
    let head = Row { name: String::new(), cells: columns.into_iter().map(|name| (None, name)).collect() };
    let rows = rows.into_iter().map(|(name, cells)| {
        let cells = cells.into_iter().map(|cell| (cell.color, cell.brief()));
        Row { name, cells: cells.collect() }
    });
    let rows: Vec<Row> = std::iter::once(head).chain(rows).collect();
    format!("{}{}\n", draw(&rows, style), style.faint(&hanging(&FaultGrid::legend(artifact), 0, style.width)))
}
