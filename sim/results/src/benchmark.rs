//! Variants without faults, and the steps of a search, as one table with a row for each. The page and the terminal show the same cells.

use crate::artifact::{ExpectationStatus, Outcome, Percentiles, RunArtifact, Variant};
use crate::headline::rule::Scope;
use crate::variant::{FIRST_QUESTION, end_to_end};
use crate::{TextTable, Word, format, violations};

const COLUMNS: &[&str] = &["Variant", "Records/s", "Bytes/s", "p50", "p99", "Verdict"];
const WITH_CONSUMERS: &[&str] =
    &["Variant", "Records/s", "Bytes/s", "p50", "p99", "End-to-end p99", "Verdict"];
/// The most violations that are listed below the table.
const VIOLATIONS_MAX: usize = 6;

/// The table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Benchmark {
    /// Its last column has the verdict.
    pub table: TextTable,
    /// The outcome of each row.
    pub outcomes: Vec<Outcome>,
    /// The guarantees that were violated, and what the cells mean.
    pub notes: Vec<String>,
}

impl RunArtifact {
    /// Whether it compares the speed of variants: it is a simulated matrix with producers and without faults, at its full rates.
    #[must_use]
    pub fn is_benchmark(&self) -> bool {
        self.variants.len() > 1
            && self.bench.is_none()
            && !self.is_scaled()
            && self.scenario.marks.iter().all(|mark| mark.causes.is_empty())
            && self.variants.iter().all(|variant| !variant.figures.throughput.is_empty())
    }
}

impl Benchmark {
    /// That of a benchmark or of a search.
    #[must_use]
    pub fn of(artifact: &RunArtifact) -> Option<Benchmark> {
        if !artifact.is_benchmark() && !artifact.is_search() {
            return None;
        }
        let variants = &artifact.variants;
        let has_consumers = variants.iter().any(|variant| !variant.figures.end_to_end.is_empty());
        let row = |variant: &Variant| {
            let (throughput, latency) = (variant.figures.throughput.values(), variant.figures.latency.all);
            let time = |nanos: Option<u64>| nanos.map_or_else(|| "–".to_owned(), format::duration);
            let produce = |pick: fn(&Percentiles) -> u64| time((latency.samples > 0).then(|| pick(&latency)));
            let (outcome, word) = verdict(artifact, variant);
            let mut cells = vec![
                if variant.label.is_empty() { "everything up".to_owned() } else { variant.label.clone() },
                format::rate_without_unit(format::total(
                    throughput.clone().map(|one| one.records_per_second),
                )),
                format::bytes(format::total(throughput.map(|one| one.bytes_per_second))),
                produce(|all| all.p50_ns),
                produce(|all| all.p99_ns),
            ];
            cells.extend(has_consumers.then(|| time(end_to_end(variant, |all| all.p99_ns))));
            let sign = if luck(variant).is_some() { "*" } else { "" };
            cells.push(format!("{} {}{sign}", outcome.glyph(), word.to_string().to_lowercase()));
            (cells, outcome)
        };
        let (rows, outcomes) = variants.iter().map(row).unzip();
        let columns = if has_consumers { WITH_CONSUMERS } else { COLUMNS };
        Some(Benchmark { table: TextTable { columns, rows }, outcomes, notes: notes(artifact) })
    }
}

/// The mark that the headline would give to this variant alone.
fn verdict(artifact: &RunArtifact, variant: &Variant) -> (Outcome, Word) {
    let found = Scope { artifact, variants: &[variant] }.findings().first().map(|finding| finding.word);
    let word = match (variant.figures.unmet, found) {
        (_, Some(Word::Broken)) => Word::Broken,
        (Some(ExpectationStatus::NotMet), _) => Word::Unexpected,
        (_, Some(word)) => word,
        (Some(_), None) => Word::Undecided,
        (None, None) => Word::Held,
    };
    (word.outcome(), word)
}

/// The setting because of which no loss is only luck.
fn luck(variant: &Variant) -> Option<&String> {
    variant.verdict(FIRST_QUESTION).filter(|verdict| verdict.outcome == Outcome::Held)?.luck.as_ref()
}

fn notes(artifact: &RunArtifact) -> Vec<String> {
    let all =
        artifact.variants.iter().flat_map(|variant| variant.verdicts.iter().map(move |it| (variant, it)));
    let mut violated: Vec<_> =
        all.filter(|(_, it)| matches!(it.outcome, Outcome::Broken | Outcome::Allowed)).collect();
    violated.sort_by_key(|(_, verdict)| verdict.outcome);
    let shown = violated.iter().take(VIOLATIONS_MAX).map(|(variant, verdict)| {
        let allowed = verdict.allowed_by.as_ref().filter(|_| verdict.outcome == Outcome::Allowed);
        format!(
            "{} “{}” was violated{} in {} of {}{}.",
            verdict.outcome.glyph(),
            violations::title(artifact, &verdict.guarantee),
            crate::variant::with(variant),
            format::count(verdict.seeds_affected),
            format::plural(variant.seeds, "run"),
            allowed.map(|settings| format!(", allowed by {settings}")).unwrap_or_default()
        )
    });
    let mut notes: Vec<String> = shown.collect();
    let more = violated.len().saturating_sub(VIOLATIONS_MAX) as u64;
    notes.extend((more > 0).then(|| format!("The report has {}.", format::plural(more, "more violation"))));
    let settings: std::collections::BTreeSet<&String> = artifact.variants.iter().filter_map(luck).collect();
    if !settings.is_empty() {
        notes.push(format!("* With {}, a fault can lose acknowledged records.", format::listed(settings)));
    }
    notes
}
