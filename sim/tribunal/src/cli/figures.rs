//! The table of guarantees and figures, with a column for each variant. Its length does not depend on the number of clients.

use tribunal_results::artifact::{
    GroupFigures, GuaranteeVerdict, Outcome, Percentiles, RunArtifact, Variant,
};
use tribunal_results::{FigureCell, FigureRow, GROUP_FIGURES, format};

use super::style::Style;
use super::table::{self, Row};
use super::words::grouped;

/// So many clients of a kind get rows of their own. Of more, the table has the worst.
const CLIENTS_MAX: usize = 2;
/// The signs of the footnotes that are shown.
const SIGNS: [&str; 9] = ["¹", "²", "³", "⁴", "⁵", "⁶", "⁷", "⁸", "⁹"];

/// The table and its footnotes.
pub(super) fn draw(artifact: &RunArtifact, style: Style) -> String {
    let mut table = Table::of(artifact);
    table.verdicts(artifact);
    table.figures(artifact);
    for (name, cells) in Variant::resource_rows(&artifact.variants) {
        table.push(&name, cells);
    }
    with_notes(&table, style)
}

/// The figures that a benchmark's table does not have, after an empty line; nothing if there are none.
pub(super) fn besides_benchmark(artifact: &RunArtifact, style: Style) -> String {
    let mut table = Table::of(artifact);
    let labels = table.rows.len();
    table.figures(artifact);
    if table.rows.len() == labels { String::new() } else { format!("\n{}", with_notes(&table, style)) }
}

fn with_notes(table: &Table<'_>, style: Style) -> String {
    let mut drawn = table::draw(&table.rows, style);
    drawn.extend(SIGNS.iter().zip(&table.notes).map(|(sign, note)| format!("{sign} {note}\n")));
    if table.notes.len() > SIGNS.len() {
        drawn.push_str("* see the report\n");
    }
    drawn
}

struct Table<'a> {
    variants: &'a [Variant],
    rows: Vec<Row>,
    /// What the settings say about the cells, each once, in the order in which the table is read.
    notes: Vec<String>,
}

impl Table<'_> {
    /// With the labels of the variants.
    fn of(artifact: &RunArtifact) -> Table<'_> {
        let mut table = Table { variants: &artifact.variants, rows: Vec::new(), notes: Vec::new() };
        if artifact.variants.iter().any(|variant| !variant.label.is_empty()) {
            table.row("", |variant| Some(variant.label.clone()));
        }
        table
    }

    /// The sign of a footnote.
    fn sign(&mut self, note: Option<String>) -> &'static str {
        let Some(note) = note else { return "" };
        let place = self.notes.iter().position(|known| *known == note).unwrap_or_else(|| {
            self.notes.push(note);
            self.notes.len() - 1
        });
        SIGNS.get(place).unwrap_or(&"*")
    }

    fn push(&mut self, name: &str, cells: impl IntoIterator<Item = Option<String>>) {
        let cells = cells.into_iter().map(|cell| (None, cell.unwrap_or_else(|| "–".to_owned())));
        self.rows.push(Row { name: name.to_owned(), cells: cells.collect() });
    }

    fn row(&mut self, name: &str, cell: impl Fn(&Variant) -> Option<String>) {
        self.push(name, self.variants.iter().map(cell));
    }

    /// A row that is left out unless some variant has a count.
    fn unless_zero(&mut self, name: &str, count: impl Fn(&Variant) -> Option<u64>) {
        if self.variants.iter().any(|variant| count(variant) > Some(0)) {
            self.row(name, |variant| count(variant).map(format::count));
        }
    }

    /// Of many clients of a kind, each figure is one row, with the worst client of each variant.
    fn of_clients(&mut self, rows: &[FigureRow]) {
        let alike =
            grouped(rows.iter().filter(|row| row.owners > CLIENTS_MAX), |row| (row.kind, &row.figure));
        for row in rows.iter().filter(|row| row.owners <= CLIENTS_MAX) {
            let cells: Vec<_> = row.cells.iter().map(|cell| Some(self.marked(cell.as_ref()?))).collect();
            self.push(&row.title(), cells);
        }
        for ((kind, figure), all) in alike {
            let worst = |variant: usize| {
                let cells = all.iter().filter_map(|row| Some((&row.owner, row.cells[variant].as_ref()?)));
                cells.rev().max_by_key(|(_, cell)| cell.badness)
            };
            let cells = (0..self.variants.len()).map(worst);
            let cells: Vec<_> = cells
                .map(|cell| cell.map(|(owner, cell)| format!("{} ({owner})", self.marked(cell))))
                .collect();
            self.push(&format!("worst of {}: {figure}", format::plural(all[0].owners as u64, kind)), cells);
        }
    }

    fn marked(&mut self, cell: &FigureCell) -> String {
        format!("{}{}", cell.text, self.sign(cell.note.clone()))
    }

    fn verdicts(&mut self, artifact: &RunArtifact) {
        let variants = self.variants;
        for guarantee in &artifact.guarantees {
            let cells = variants.iter().map(|variant| self.verdict(variant, &guarantee.id)).collect();
            self.rows.push(Row { name: guarantee.title.clone(), cells });
        }
    }

    fn verdict(&mut self, variant: &Variant, guarantee: &str) -> (Option<Outcome>, String) {
        let Some(verdict) = variant.verdict(guarantee) else {
            return (Some(Outcome::NotTested), "? not tested".to_owned());
        };
        let share = format!("{}/{}", verdict.with_outcome().seeds, variant.seeds);
        let text = match verdict.outcome {
            Outcome::Broken => format!("✖ broken {share}"),
            Outcome::Allowed => format!("○ allowed {share}{}", self.sign(allowed_note(verdict))),
            Outcome::Held => {
                format!(
                    "✔ held{}",
                    self.sign(verdict.luck.as_ref().map(|setting| format!("not promised: {setting}")))
                )
            }
            Outcome::NotTested if verdict.undecided > 0 => {
                format!("? undecided {}/{}", verdict.undecided, variant.seeds)
            }
            Outcome::NotTested => "? not tested".to_owned(),
        };
        (Some(verdict.outcome), text)
    }

    fn figures(&mut self, artifact: &RunArtifact) {
        let variants = self.variants;
        if variants.iter().any(Variant::has_producers) {
            self.of_producers_and_consumers(artifact);
        }
        self.of_clients(&Variant::stream_rows(variants));
        self.of_clients(&Variant::connector_rows(variants));
        self.of_clients(&Variant::site_rows(variants));

        for (name, cells) in Variant::cross_rack_rows(variants) {
            self.push(name, cells.into_iter().map(Some));
        }
        if variants.iter().any(|variant| variant.figures.transactions.is_some()) {
            self.row("committed transactions", |one| {
                Some(format::count(one.figures.transactions.as_ref()?.committed))
            });
            self.unless_zero("aborted transactions", |one| Some(one.figures.transactions.as_ref()?.aborted));
            self.unless_zero("transactions that failed to commit", |one| {
                Some(one.figures.transactions.as_ref()?.failed)
            });
        }
    }

    fn of_producers_and_consumers(&mut self, artifact: &RunArtifact) {
        let variants = self.variants;
        let figures = || variants.iter().map(|variant| &variant.figures);
        // The table of a benchmark has the figures of all producers together, and those of the slowest consumer.
        let is_benchmark = artifact.is_benchmark();
        let is_news = |clients: usize| !is_benchmark || clients > 1;
        let producers = figures().map(|all| &all.throughput).filter(|all| is_news(all.len()));
        let unlimited = producers.flatten().filter(|(_, one)| one.unlimited);
        self.of_clients(&FigureRow::of_each(
            variants,
            "producer",
            unlimited.map(|(name, _)| name),
            &["throughput"],
            |variant, name, _| {
                let one = variant.figures.throughput.get(name)?;
                Some(FigureCell::new(one.in_words(), u64::MAX - one.records_per_second))
            },
        ));
        // A measurement has a table of its latencies, which leaves out percentiles that have too few samples.
        let is_measured = artifact.bench.is_some();
        if !is_benchmark && !artifact.is_scaled() && (!is_measured || artifact.has_faults()) {
            self.row("produce p50 / p99 outside faults", |variant| {
                Some(&variant.figures.latency.outside_faults).filter(|all| all.samples > 0).map(p50_and_p99)
            });
        }
        let readers = figures()
            .filter(|all| is_news(all.end_to_end.len()))
            .flat_map(|all| all.end_to_end.keys())
            .filter(|_| !is_measured && !artifact.is_scaled());
        self.of_clients(&FigureRow::of_each(
            variants,
            "consumer",
            readers,
            &["end-to-end p50 / p99"],
            |variant, name, _| {
                variant.figures.end_to_end.get(name).map(|all| FigureCell::new(p50_and_p99(all), all.p99_ns))
            },
        ));
        if !is_benchmark || figures().any(|all| all.impact.whole.cluster.stop.is_some()) {
            self.row("longest write outage", |variant| {
                let outage = variant.figures.longest_outage.as_ref()?;
                Some(format!("{} (seed {})", format::duration(outage.end_ns - outage.start_ns), outage.seed))
            });
        }
        if figures().any(|all| all.longest_read_outage.is_some()) {
            self.row("longest wait for a readable record", |variant| {
                let outage = variant.figures.longest_read_outage.as_ref()?;
                let time = format::duration(outage.end_ns - outage.start_ns);
                Some(format!("{time} ({}, seed {})", outage.who, outage.seed))
            });
        }
        let behind = figures().flat_map(|all| all.unread.keys());
        self.of_clients(&FigureRow::of_each(
            variants,
            "consumer",
            behind,
            &["unread at the end"],
            |variant, name, _| {
                Some(FigureCell::counted(variant.figures.unread.get(name).copied().unwrap_or(0), "record"))
            },
        ));
        self.of_clients(&group_rows(artifact));
        if !is_benchmark {
            self.row("acknowledged records", |variant| Some(format::count(variant.figures.acked)));
        }
        self.unless_zero("failed records", |variant| Some(variant.figures.failed));
        self.unless_zero("records with unknown outcome", |variant| Some(variant.figures.unknown));
    }
}

fn p50_and_p99(all: &Percentiles) -> String {
    [all.p50_ns, all.p99_ns].map(format::duration).join(" / ")
}

/// `allowed by acks=1`.
fn allowed_note(verdict: &GuaranteeVerdict) -> Option<String> {
    let setting = verdict.allowed_by.as_ref()?;
    Some(match verdict.follows_from.as_ref().zip(verdict.first_seed) {
        Some((harm, seed)) => format!("allowed by {setting}; with seed {seed} it follows from {harm}"),
        None => format!("allowed by {setting}"),
    })
}

/// How far behind each group was at the end, and how long it stood still, where one of them was.
fn group_rows(artifact: &RunArtifact) -> Vec<FigureRow> {
    let variants = &artifact.variants;
    let leading: Vec<_> =
        GROUP_FIGURES.iter().filter(|figure| figure.leads && figure.applies_to(artifact)).collect();
    let figures: Vec<&str> = leading.iter().map(|figure| figure.name).collect();
    let names = variants.iter().flat_map(|variant| &variant.figures.groups).map(|group| &group.group);
    let mut rows = FigureRow::of_each(variants, "group", names, &figures, |variant, name, figure| {
        let group: &GroupFigures = variant.figures.groups.iter().find(|group| group.group == *name)?;
        let figure = leading[figure];
        let note = figure.setting(group).map(|setting| format!("the group waited for {setting}"));
        Some(FigureCell {
            note,
            ..FigureCell::new(
                figure.print_among(group, &variant.figures.groups)?,
                (figure.badness)(group).unwrap_or(0),
            )
        })
    });
    // That no record is behind or reprocessed goes without saying.
    let none = format::plural(0, "record");
    rows.retain(|row| row.cells.iter().flatten().any(|cell| cell.text != none));
    rows
}
