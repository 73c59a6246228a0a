//! The verdict as one screen of text: the first sentences of the page, the table, the figures, what to do next.

use std::collections::BTreeSet;
use std::path::Path;

use tribunal_results::artifact::{
    Advice, Expectation, ExpectationStatus, GroupFigures, GuaranteeVerdict, Outcome, RunArtifact, Throughput,
    Variant, Warning,
};
use tribunal_results::{GROUP_FIGURES, UNLIMITED_LATENCY, first_unmet, format, headline};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::judge::exhibit;
use tribunal_sim::report;

use super::alerts;
use super::style::{Style, hanging, pad};
use super::table::{self, Row};

/// Entries of lists that are shown; the report has them all.
const LISTED_MAX: usize = 6;
/// Lines that most terminals show at once.
const SCREEN_LINES: usize = 24;

/// What is drawn.
pub(super) struct Page<'a> {
    pub(super) artifact: &'a RunArtifact,
    /// The scenario's path, as it was given.
    pub(super) file: &'a str,
    /// The page, if one was written.
    pub(super) report: Option<&'a Path>,
    /// The file from which a case can be run again, if there is one.
    pub(super) replayed: Option<&'a str>,
    pub(super) exit: Exit,
    /// What the exit code says, if it is not what it usually says.
    pub(super) meaning: Option<&'a str>,
    /// How many warnings the scenario and its files got.
    pub(super) warnings: usize,
}

impl Page<'_> {
    /// The whole text.
    pub(super) fn draw(&self, style: Style) -> String {
        self.verdict(style) + &self.conclusion(style)
    }

    /// The first part, which does not depend on advice and can be shown before the search for it.
    pub(super) fn verdict(&self, style: Style) -> String {
        let sections = [
            self.head(style),
            self.settings_read(style),
            self.refused(style),
            self.headline(style),
            table::faults(self.artifact, style),
            self.expectations(style),
            self.table(style),
            self.not_tested(style),
        ];
        paragraphs(sections)
    }

    /// The second part: advice, alerts, and what to do next.
    pub(super) fn conclusion(&self, style: Style) -> String {
        let alerts = self.artifact.alerts.as_ref().map(|trial| alerts::text(trial, style));
        let advice = paragraphs([self.advice(style), alerts.unwrap_or_default()]);
        let lines = self.verdict(style).lines().chain(advice.lines()).filter(|line| !line.is_empty()).count();
        advice + &self.next(style, lines > SCREEN_LINES)
    }

    fn head(&self, style: Style) -> String {
        let artifact = self.artifact;
        let seeds = match artifact.campaign.seeds.as_slice() {
            [] => "no seed".to_owned(),
            [only] => format!("seed {only}"),
            all @ [first, .., last] if all.is_sorted_by(|one, next| one.checked_add(1) == Some(*next)) => {
                format!("{} seeds ({first}..{last})", all.len())
            }
            all => format!("{} seeds", all.len()),
        };
        let variants = format::plural(artifact.variants.len() as u64, "variant");
        let protocol = match artifact.run.protocol_variant.as_str() {
            "safe" => String::new(),
            planted => format!(", protocol {planted}"),
        };
        let partial = if artifact.run.partial { "  PARTIAL: interrupted" } else { "" };
        let facts = format!(
            "{variants} × {seeds}, {} network, engine {}{protocol}",
            artifact.run.network, artifact.run.engine_version
        );
        let name = &artifact.scenario.name;
        let fits = name.chars().count() + facts.chars().count() + partial.len() + 2 <= style.width;
        let between = if fits { "  " } else { "\n" };
        format!("{}{between}{}{partial}\n", style.bold(name), style.faint(&facts))
    }

    /// The settings that came from the user's files, with their lines.
    fn settings_read(&self, style: Style) -> String {
        let rows = self.artifact.settings_from_files().map(|setting| {
            let variant =
                setting.variant.as_ref().map_or_else(String::new, |variant| format!(" ({variant})"));
            (
                format!("{}{variant}", setting.scope),
                format!("{}={}", setting.name, setting.value),
                &setting.origin,
            )
        });
        let rows: Vec<(String, String, &String)> = rows.collect();
        let scopes = rows.iter().map(|row| row.0.chars().count()).max().unwrap_or(0);
        // One long value does not push all sources to the right.
        let settings =
            rows.iter().map(|row| row.1.chars().count()).filter(|width| *width <= style.width / 2).max();
        let row = |(scope, setting, origin): &(String, String, &String)| {
            format!(
                "  {}  {}  {}\n",
                pad(scope, scopes),
                pad(setting, settings.unwrap_or(0)),
                style.faint(origin)
            )
        };
        let title = (!rows.is_empty()).then(|| "Settings read:\n".to_owned());
        title.into_iter().chain(rows.iter().map(row)).collect()
    }

    /// Settings with which nobody will see this result.
    fn refused(&self, style: Style) -> String {
        let one = |warning: &Warning| {
            let mark = "! does not work in Kafka";
            let text = hanging(&warning.text, 2, style.width.saturating_sub(mark.len()));
            format!("{}: {text}\n", style.outcome(Outcome::Allowed, mark))
        };
        self.artifact.refused_by_kafka().map(one).collect()
    }

    fn headline(&self, style: Style) -> String {
        let headline = headline(self.artifact);
        let mark = format!("{} {}", headline.glyph, headline.word);
        let sentence = hanging(&headline.sentence, 2, style.width.saturating_sub(mark.len()));
        let mut drawn = format!("{}: {sentence}\n", style.outcome(headline.outcome, &mark));
        for more in [&headline.cause, &headline.also] {
            if !more.is_empty() {
                drawn.push_str(&format!("  {}\n", hanging(more, 2, style.width)));
            }
        }
        drawn
    }

    /// What would have prevented it, as it was tried.
    fn advice(&self, style: Style) -> String {
        let one = |advice: &Advice| format!("→ {}\n", hanging(&advice.sentence, 2, style.width));
        self.artifact.advice.iter().map(one).collect()
    }

    fn expectations(&self, style: Style) -> String {
        let mut sorted: Vec<&Expectation> = self.artifact.expectations.iter().collect();
        sorted.sort_by_key(|expectation| match expectation.status {
            ExpectationStatus::NotMet => 0,
            ExpectationStatus::Inconclusive => 1,
            ExpectationStatus::Met => 2,
        });
        let leading = first_unmet(self.artifact).map(|(expectation, _)| expectation);
        let mut drawn = String::new();
        for expectation in sorted {
            let (outcome, mark) = match expectation.status {
                ExpectationStatus::Met => (Outcome::Held, "✔ as expected"),
                ExpectationStatus::NotMet => (Outcome::Broken, "✖ UNEXPECTED"),
                ExpectationStatus::Inconclusive => (Outcome::NotTested, "? undecided"),
            };
            let sentence = if leading == Some(expectation) { "see above." } else { &expectation.sentence };
            let sentence = hanging(sentence, 2, style.width.saturating_sub(mark.chars().count()));
            drawn.push_str(&format!("{}: {sentence}\n", style.outcome(outcome, mark)));
            let place = if expectation.line > 0 {
                let location =
                    super::words::location(self.file, &self.artifact.scenario.source, expectation.line);
                format!("{location}  {}", expectation.text)
            } else {
                expectation.text.clone()
            };
            drawn.push_str(&format!("  {}\n", style.faint(&place)));
            // The first failure has its command at the end.
            let case = expectation.case.as_ref().map(|case| (case.variant.clone(), case.seed));
            let own = case.filter(|case| Some(case) != report::first_failure(self.artifact).as_ref());
            if let Some(command) = own.and_then(|case| self.replay(&case)) {
                drawn.push_str(&format!("  {command}\n"));
            }
        }
        drawn
    }

    fn table(&self, style: Style) -> String {
        let notes = footnotes(self.artifact);
        let mut drawn = table::draw(&rows(self.artifact, &notes), style);
        for (index, note) in notes.iter().enumerate() {
            drawn.push_str(&format!("{} {note}\n", superscript(index)));
        }
        if self.artifact.variants.iter().any(|variant| variant.unlimited_throughput().is_some()) {
            drawn.push_str(&format!("{}\n", hanging(UNLIMITED_LATENCY, 0, style.width)));
        }
        if let Some(seeds) = self.artifact.variants.iter().map(|variant| variant.seeds).min() {
            drawn.push_str(&what_held_proves(seeds));
        }
        drawn
    }

    fn not_tested(&self, style: Style) -> String {
        let mut drawn = String::new();
        let all = &self.artifact.not_tested;
        for item in all.iter().take(LISTED_MAX) {
            let line = hanging(&format!("{}: {}", item.what, item.reason), 2, style.width.saturating_sub(12));
            drawn.push_str(&format!("{}: {line}\n", style.outcome(Outcome::NotTested, "? not tested")));
        }
        if all.len() > LISTED_MAX {
            drawn.push_str(&format!("  and {} more, see the report\n", all.len() - LISTED_MAX));
        }
        if self.warnings > 0 {
            drawn.push_str("! See also the warnings above\n");
        }
        drawn
    }

    /// The command that runs a variant with a seed again.
    fn replay(&self, (label, seed): &(String, u64)) -> Option<String> {
        self.replayed.map(|file| exhibit::replay_command(file, label, *seed))
    }

    /// What to do next; with the verdict in short if its first lines have scrolled away.
    fn next(&self, style: Style, again: bool) -> String {
        let mut drawn = String::new();
        if let Some(report) = self.report {
            drawn.push_str(&format!("report   {}\n", report.display()));
        }
        if let Some((file, (label, seed))) = self.replayed.zip(report::first_failure(self.artifact)) {
            drawn.push_str(&format!("replay   {}\n", exhibit::replay_command(file, &label, seed)));
            if let Some(what) = report::to_shrink(self.artifact) {
                let command = exhibit::command("shrink", file, &label, seed);
                drawn.push_str(&format!("shrink   {command} --of {}\n", exhibit::quoted(what)));
            }
        }
        if again {
            let headline = headline(self.artifact);
            let short = match &headline.recommended {
                Some(variant) => format!("use {variant}"),
                None => format!("{} {}, explained at the top", headline.glyph, headline.word),
            };
            drawn.push_str(&format!("verdict  {}\n", hanging(&short, 9, style.width)));
        }
        let exit = format!("exit {}: {}", self.exit.code(), self.meaning.unwrap_or(self.exit.meaning()));
        drawn.push_str(&format!("{}\n", style.bold(&exit)));
        drawn
    }
}

/// The sections that are not empty, each followed by an empty line.
fn paragraphs(sections: impl IntoIterator<Item = String>) -> String {
    sections.into_iter().filter(|section| !section.is_empty()).map(|section| section + "\n").collect()
}

/// How much it says that a guarantee held with so many seeds.
fn what_held_proves(seeds: u64) -> String {
    if seeds == 1 {
        return "✔ means no violation in 1 run, which proves little. Run with `--seeds 1..100` before you decide.\n".to_owned();
    }
    let (runs, bound) = (format::plural(seeds, "run"), format::rule_of_three(seeds));
    format!(
        "✔ means no violation in {runs}, so that row's failure rate per run is {bound} (95 % confidence)\n"
    )
}

/// What the settings say about the cells, each once: the footnotes of the table, in the order in which it is read.
fn footnotes(artifact: &RunArtifact) -> Vec<String> {
    let mut notes: Vec<String> = Vec::new();
    let verdicts = artifact.guarantees.iter().flat_map(|guarantee| {
        let all = artifact.variants.iter().flat_map(|variant| &variant.verdicts);
        all.filter(|verdict| verdict.guarantee == guarantee.id)
    });
    let about_verdicts =
        verdicts.flat_map(|verdict| allowed_note(verdict).into_iter().chain(luck_note(verdict)));
    let groups = artifact.variants.iter().flat_map(|variant| &variant.figures.groups);
    for note in about_verdicts.chain(groups.filter_map(standstill_note)) {
        if !notes.contains(&note) {
            notes.push(note);
        }
    }
    notes
}

/// `allowed by acks=1`.
fn allowed_note(verdict: &GuaranteeVerdict) -> Option<String> {
    let setting = verdict.allowed_by.as_ref()?;
    Some(match verdict.follows_from.as_ref().zip(verdict.first_seed) {
        Some((harm, seed)) => format!("allowed by {setting}; with seed {seed} it follows from {harm}"),
        None => format!("allowed by {setting}"),
    })
}

/// It held, and the settings do not promise that it does.
fn luck_note(verdict: &GuaranteeVerdict) -> Option<String> {
    verdict.luck.as_ref().map(|setting| format!("not promised: {setting}"))
}

/// What decided how long a group stood still.
fn standstill_note(group: &GroupFigures) -> Option<String> {
    group.standstill_setting.as_ref().map(|setting| format!("the group waited for {setting}"))
}

/// The sign of a footnote.
fn superscript(index: usize) -> String {
    let digit = |digit: char| digit.to_digit(10).and_then(|digit| "⁰¹²³⁴⁵⁶⁷⁸⁹".chars().nth(digit as usize));
    (index + 1).to_string().chars().filter_map(digit).collect()
}

fn rows(artifact: &RunArtifact, notes: &[String]) -> Vec<Row> {
    let plain = |name: &str, cell: &dyn Fn(&Variant) -> String| Row {
        name: name.to_owned(),
        cells: artifact.variants.iter().map(|variant| (None, cell(variant))).collect(),
    };
    let mut rows = Vec::new();
    if artifact.variants.iter().any(|variant| !variant.label.is_empty()) {
        rows.push(plain("", &|variant| variant.label.clone()));
    }
    for guarantee in &artifact.guarantees {
        let cell = |variant: &Variant| verdict_cell(variant, &guarantee.id, notes);
        rows.push(Row { name: guarantee.title.clone(), cells: artifact.variants.iter().map(cell).collect() });
    }
    let producers = artifact.variants.iter().flat_map(|variant| &variant.figures.throughput);
    let unlimited: BTreeSet<&String> =
        producers.filter(|(_, one)| one.unlimited).map(|(name, _)| name).collect();
    for producer in unlimited {
        rows.push(plain(&format!("{producer}: throughput"), &|variant| {
            variant.figures.throughput.get(producer).map_or_else(|| "–".to_owned(), Throughput::in_words)
        }));
    }
    let durations =
        |first: u64, second: u64| format!("{} / {}", format::duration(first), format::duration(second));
    let of_producers = rows.len();
    rows.push(plain("produce p50 / p99 outside faults", &|variant| {
        let latency = &variant.figures.latency.outside_faults;
        if latency.samples == 0 { "–".to_owned() } else { durations(latency.p50_ns, latency.p99_ns) }
    }));
    let readers: BTreeSet<&String> =
        artifact.variants.iter().flat_map(|variant| variant.figures.end_to_end.keys()).collect();
    for consumer in readers {
        rows.push(plain(&format!("{consumer}: end-to-end p50 / p99"), &|variant| {
            let latency = variant.figures.end_to_end.get(consumer);
            latency.map_or_else(|| "–".to_owned(), |all| durations(all.p50_ns, all.p99_ns))
        }));
    }
    rows.push(plain("longest outage (worst run)", &|variant| {
        variant.figures.longest_outage.as_ref().map_or_else(
            || "–".to_owned(),
            |outage| format!("{} (seed {})", format::duration(outage.end_ns - outage.start_ns), outage.seed),
        )
    }));
    if artifact.variants.iter().any(|variant| variant.figures.longest_read_outage.is_some()) {
        rows.push(plain("longest wait for a readable record", &|variant| {
            variant.figures.longest_read_outage.as_ref().map_or_else(
                || "–".to_owned(),
                |outage| {
                    let time = format::duration(outage.end_ns - outage.start_ns);
                    format!("{time} ({}, seed {})", outage.who, outage.seed)
                },
            )
        }));
    }
    let behind: BTreeSet<&String> =
        artifact.variants.iter().flat_map(|variant| variant.figures.unread.keys()).collect();
    for consumer in behind {
        rows.push(plain(&format!("{consumer}: unread at the end"), &|variant| {
            format::plural(variant.figures.unread.get(consumer).copied().unwrap_or(0), "record")
        }));
    }
    rows.extend(group_rows(artifact, notes));
    rows.push(plain("acknowledged / failed / unknown", &|variant| {
        let figures = &variant.figures;
        let counts = [figures.acked, figures.failed, figures.unknown].map(format::count);
        counts.join(" / ")
    }));
    if !artifact.variants.iter().any(Variant::has_producers) {
        rows.truncate(of_producers);
    }
    let between_racks = Variant::cross_rack_rows(&artifact.variants)
        .into_iter()
        .map(|(name, cells)| (name.to_owned(), cells));
    for (name, cells) in Variant::stream_rows(&artifact.variants)
        .into_iter()
        .chain(Variant::connector_rows(&artifact.variants))
        .chain(Variant::site_rows(&artifact.variants))
        .map(|row| (row.title(), row.cells))
        .chain(between_racks)
    {
        let place =
            |variant: &Variant| artifact.variants.iter().position(|other| std::ptr::eq(other, variant));
        rows.push(plain(&name, &|variant| {
            place(variant).map(|place| cells[place].clone()).unwrap_or_default()
        }));
    }
    if artifact.variants.iter().any(|variant| variant.figures.transactions.is_some()) {
        rows.push(plain("transactions committed / aborted / failed", &|variant| {
            let counts = variant.figures.transactions.as_ref();
            let counts = counts.map(|counts| [counts.committed, counts.aborted, counts.failed]);
            counts.map_or_else(|| "–".to_owned(), |counts| counts.map(format::count).join(" / "))
        }));
    }
    rows
}

/// How far behind each group was at the end, and how long it stood still, where one of them was.
fn group_rows(artifact: &RunArtifact, notes: &[String]) -> Vec<Row> {
    let groups = || artifact.variants.iter().flat_map(|variant| &variant.figures.groups);
    let mut names: Vec<&str> = groups().map(|group| group.group.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    let mut rows = Vec::new();
    for name in names {
        for figure in GROUP_FIGURES.iter().filter(|figure| figure.leads) {
            let of = |variant: &Variant| {
                let group = variant.figures.groups.iter().find(|group| group.group == name)?;
                let note = figure.setting(group).and_then(|_| standstill_note(group));
                let note = note.and_then(|note| notes.iter().position(|one| *one == note));
                Some(format!("{}{}", (figure.print)(group)?, note.map(superscript).unwrap_or_default()))
            };
            let cells: Vec<Option<String>> = artifact.variants.iter().map(of).collect();
            // That no record is behind or processed again goes without saying.
            let none = format::plural(0, "record");
            if cells.iter().flatten().any(|cell| *cell != none) {
                let cells = cells.into_iter().map(|cell| (None, cell.unwrap_or_else(|| "–".to_owned())));
                rows.push(Row { name: format!("{name}: {}", figure.name), cells: cells.collect() });
            }
        }
    }
    rows
}

fn verdict_cell(variant: &Variant, guarantee: &str, notes: &[String]) -> (Option<Outcome>, String) {
    let Some(verdict) = variant.verdict(guarantee) else {
        return (Some(Outcome::NotTested), "? not tested".to_owned());
    };
    let share = format!("{}/{}", verdict.with_outcome().seeds, variant.seeds);
    let text = match verdict.outcome {
        Outcome::Broken => format!("✖ broken {share}"),
        Outcome::Allowed => {
            let note = notes.iter().position(|note| allowed_note(verdict).as_ref() == Some(note));
            format!("○ allowed {share}{}", note.map(superscript).unwrap_or_default())
        }
        Outcome::Held => {
            let note = notes.iter().position(|note| luck_note(verdict).as_ref() == Some(note));
            format!("✔ held{}", note.map(superscript).unwrap_or_default())
        }
        Outcome::NotTested if verdict.undecided > 0 => {
            format!("? undecided {}/{}", verdict.undecided, variant.seeds)
        }
        Outcome::NotTested => "? not tested".to_owned(),
    };
    (Some(verdict.outcome), text)
}
