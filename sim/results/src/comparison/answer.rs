//! The ranking in words: what to use and what it costs, or both sides of a trade-off.

use std::cmp::Reverse;

use super::criteria::{CONSUMER_WAIT, Criterion, PRODUCE_P50, PRODUCE_P99, protocols_differ};
use super::price::{ELIGIBLE_REPLICAS, p50, price};
use super::ranking::Priority;
use super::table::{Row, Table};
use crate::artifact::{AxisValue, RunArtifact, Setting, Variant};
use crate::variant::FIRST_QUESTION;
use crate::{Cause, format, readers};

/// The most variants that one sentence names.
const NAMED_MAX: usize = 3;
/// The most settings that a recommendation names besides the label.
const SETTINGS_MAX: usize = 2;

/// What a comparison found.
pub(crate) struct Answer<'a> {
    /// `Use acks=all: it lost nothing in 40 runs.`
    pub(crate) sentence: String,
    /// What it says to use: `acks=all`.
    pub(crate) recommended: Option<String>,
    /// How the others did, and what the recommendation costs.
    pub(crate) details: String,
    /// The guarantees whose violations these name, with their cause.
    pub(crate) named: Vec<&'a str>,
    /// The variants of the sentence.
    pub(crate) variants: Vec<&'a Variant>,
    /// Whether their settings promise that no record is lost.
    pub(crate) is_promised: bool,
    /// False if they have a problem, or any variant has a violation, that ranks above what decided: that has to be said first.
    pub(crate) comes_first: bool,
}

/// The sentences of an answer, while they are written.
struct Writer<'t, 'a> {
    table: &'t Table<'a>,
    named: Vec<&'a str>,
}

/// Recommends the `best` choices. `None` if the runs contradict that: see [`is_contradicted`].
pub(super) fn recommend<'a>(table: &Table<'a>, best: &[usize]) -> Option<Answer<'a>> {
    let worse: Vec<usize> = table.all().filter(|one| !best.contains(one)).collect();
    let wins = |row: &Row<'_>, one: usize| worse.iter().any(|other| row.column.is_better(one, *other));
    let won = || table.ranked().filter(|row| best.iter().any(|one| wins(row, *one)));
    let decisive = won().find(|row| !is_untried(table, row)).or_else(|| won().next())?;
    let figure = |one: usize| decisive.column.figures[one];
    let worst =
        best.iter().filter(|one| wins(decisive, **one)).filter_map(|one| Some(figure(*one)?.worst)).max();
    // One bad run can keep a choice from winning, although it does as well as the winners.
    let is_alike = |one: usize| {
        !table.has_problem(decisive, one) && figure(one).is_some_and(|own| Some(own.median) <= worst)
    };
    let mut best = best.to_vec();
    best.retain(|one| (wins(decisive, *one) || is_alike(*one)) && !is_contradicted(table, decisive, *one));
    best.sort_by_key(|one| (!wins(decisive, *one), figure(*one)));
    let first = *best.first()?;
    let mut writer = Writer { table, named: Vec::new() };
    let recommended = recommended(table, decisive, &best);
    let mut sentence = writer.recommendation(decisive, &best, recommended.as_deref());
    let mut measured = table.ranked().filter(|row| is_untried(table, decisive) && !is_untried(table, row));
    if let Some((row, faster)) =
        measured.find_map(|row| Some((row, table.all().find(|other| row.column.is_better(*other, first))?)))
    {
        sentence = format!("{}. {sentence}", writer.each(row, &[faster, first]));
    }
    let mut details = writer.others(decisive, first, &worse);
    details.extend(writer.costs(decisive, first));
    details.extend(risks(table, decisive, first, &worse));
    Some(Answer { recommended, ..writer.answer(sentence, &details, decisive, &best) })
}

/// Names the advantage and the disadvantage of each side. `None` if no two sides have both.
pub(super) fn trade_off<'a>(table: &Table<'a>, sides: &[usize]) -> Option<Answer<'a>> {
    let first_where = |differ: &dyn Fn(&Row<'a>, usize) -> bool| {
        table.ranked().find(|row| sides.iter().any(|other| differ(row, *other)))
    };
    let both = sides.iter().filter_map(|one| {
        let better = first_where(&|row, other| row.column.is_better(*one, other))?;
        Some((*one, better, first_where(&|row, other| row.column.is_better(other, *one))?))
    });
    let mut both: Vec<(usize, &Row<'a>, &Row<'a>)> = both.collect();
    // Sides with the same advantage as an earlier one come last, so that the opposite side is always named.
    let is_repeated = |at: usize| both[..at].iter().any(|(_, row, _)| std::ptr::eq(*row, both[at].1));
    let repeated: Vec<usize> = (0..both.len()).filter(|at| is_repeated(*at)).map(|at| both[at].0).collect();
    both.sort_by_key(|(one, ..)| repeated.contains(one));
    let [(_, decisive, _), _, ..] = both[..] else { return None };
    let mut writer = Writer { table, named: Vec::new() };
    let sides: Vec<usize> = both.iter().map(|(one, ..)| *one).collect();
    let mut details = Vec::new();
    for (one, better, worse) in both.into_iter().take(NAMED_MAX) {
        let (better, worse) = (writer.says(better, one), writer.says(worse, one));
        details.push(format!("{} {better}, but {worse}.", table.name(one)));
    }
    let sentence =
        format!("No variant is best: there is a trade-off between {}.", names(table, &sides, "and"));
    Some(writer.answer(sentence, &details, decisive, &sides))
}

/// Without faults, no promise was put to the test. It still decides what is recommended, but what was measured leads.
fn is_untried(table: &Table<'_>, row: &Row<'_>) -> bool {
    table.artifact.is_benchmark() && matches!(row.criterion, Criterion::Promise(_))
}

/// What to use for the `best` choices; `None` for a protocol of the simulation, which nobody can set.
fn recommended(table: &Table<'_>, decisive: &Row<'_>, best: &[usize]) -> Option<String> {
    let with_settings = |one: usize| {
        let behind = settings_behind(table.artifact, table.axes(one), table.variant(decisive, one));
        format!("{}{behind}", table.name(one))
    };
    (!protocols_differ(table.artifact)).then(|| match *best {
        [only] => with_settings(only),
        // The settings of more would not fit in a sentence, and neither would they beside the figures of a problem.
        [one, other] if table.axes(one).len() == 1 && !table.has_problem(decisive, other) => {
            format!("{} or {}", with_settings(one), with_settings(other))
        }
        _ => names(table, best, "or"),
    })
}

/// Whether a choice violated a guarantee that another kept, too rarely to be ranked by it, and is better only in lesser things.
fn is_contradicted(table: &Table<'_>, decisive: &Row<'_>, one: usize) -> bool {
    let higher = table.ranked().filter(|row| row.column.priority < decisive.column.priority);
    higher.filter(|row| matches!(row.criterion, Criterion::Violations(_))).any(|row| {
        let kept = |other: usize| row.column.figures[other].is_some_and(|figure| figure.worst == 0);
        table.has_problem(row, one) && table.all().any(kept)
    })
}

impl<'a> Writer<'_, 'a> {
    /// What a choice did on a criterion, with the cause if one is proven.
    fn says(&mut self, row: &Row<'a>, one: usize) -> String {
        let variant = self.table.variant(row, one);
        if let Criterion::Violations(id) = row.criterion
            && row.criterion.is_problem(variant)
        {
            self.named.push(id);
        }
        format!("{}{}", row.criterion.says(self.table.artifact, variant), row.criterion.cause(variant))
    }

    /// `acks=1 lost records in 9 of 10 runs; acks=0 lost ...`, of the first few.
    fn each(&mut self, row: &Row<'a>, choices: &[usize]) -> String {
        let table = self.table;
        let each = choices.iter().take(NAMED_MAX);
        let each: Vec<String> =
            each.map(|one| format!("{} {}", table.name(*one), self.says(row, *one))).collect();
        each.join("; ")
    }

    fn recommendation(&mut self, decisive: &Row<'a>, best: &[usize], recommended: Option<&str>) -> String {
        let says = self.says(decisive, best[0]);
        let are_alike = best.iter().all(|one| self.says(decisive, *one) == says);
        match recommended {
            None => format!("{}.", self.each(decisive, best)),
            Some(it) if best.len() == 1 => format!("Use {it}: it {says}."),
            Some(them) if are_alike => format!("Use {them}: each {says}."),
            Some(them) => format!("Use {them}: {}.", self.each(decisive, best)),
        }
    }

    /// Where the `worse` choices fall short of the `best`: one sentence for each criterion that rules some out.
    fn others(&mut self, decisive: &Row<'a>, best: usize, worse: &[usize]) -> Vec<String> {
        let table = self.table;
        let mut left = worse.to_vec();
        let mut sentences = Vec::new();
        for row in table.ranked() {
            // A violation is named even if it was too rare to rank by.
            let is_kept = matches!(row.criterion, Criterion::Violations(_)) && !table.has_problem(row, best);
            let is_beaten =
                |one: &mut usize| row.column.is_better(best, *one) || is_kept && table.has_problem(row, *one);
            let mut beaten: Vec<usize> = left.extract_if(.., is_beaten).collect();
            if beaten.is_empty() {
                continue;
            }
            // The closest comes first.
            beaten.sort_by_key(|one| row.criterion.total(table.variant(row, *one)));
            let more = match beaten.len().saturating_sub(NAMED_MAX) {
                0 => String::new(),
                more => format!("; likewise for {}", format::plural(more as u64, "more variant")),
            };
            // A problem of its own is among its costs.
            let own = match std::ptr::eq(row, decisive) || table.has_problem(row, best) {
                true => String::new(),
                false => format!(", whereas {} {}", table.name(best), self.says(row, best)),
            };
            sentences.push((is_untried(table, row), format!("{}{more}{own}.", self.each(row, &beaten))));
        }
        sentences.sort_by_key(|(is_untried, _)| *is_untried);
        sentences.into_iter().map(|(_, sentence)| sentence).collect()
    }

    /// The criteria on which another choice is better than the `best`, and the problems that it has in any case.
    fn costs(&mut self, decisive: &Row<'a>, best: usize) -> Vec<String> {
        let table = self.table;
        let is_of_produce = |row: &Row<'_>| row.criterion.is(&PRODUCE_P50) || row.criterion.is(&PRODUCE_P99);
        let is_faster =
            |one: &usize| table.rows.iter().any(|row| is_of_produce(row) && row.column.is_better(*one, best));
        let variant = |one: usize| table.variant(decisive, one);
        let closest = table.all().filter(is_faster).min_by_key(|one| Reverse(p50(variant(*one))));
        let latency = closest.and_then(|one| price(variant(best), (table.name(one), variant(one)), (0, 0)));
        let mut costs = Vec::new();
        for row in table.rows.iter().filter(|row| !std::ptr::eq(*row, decisive)) {
            if row.column.priority == Priority::Latency && latency.is_some() {
                continue;
            }
            let better = table.all().filter(|one| row.column.is_better(*one, best));
            let better = better.min_by_key(|one| row.column.figures[*one]);
            match (row.criterion, better) {
                (Criterion::Measure(measure), Some(other)) => {
                    let own = row.criterion.says(table.artifact, table.variant(row, best));
                    let value = (measure.print)(row.criterion.total(table.variant(row, other)).unwrap_or(0));
                    costs.push(format!("{own} ({value} with {})", table.name(other)));
                }
                _ if better.is_some() || table.has_problem(row, best) => costs.push(self.says(row, best)),
                _ => {}
            }
        }
        let costs =
            (!costs.is_empty()).then(|| format!("But {} {}.", table.name(best), costs.join(", and ")));
        costs.into_iter().chain(latency).collect()
    }

    fn answer(self, sentence: String, details: &[String], decisive: &Row<'a>, of: &[usize]) -> Answer<'a> {
        let table = self.table;
        let problems = table.rows.iter().filter(|row| of.iter().any(|one| table.has_problem(row, *one)));
        let gravest = problems.map(|row| row.column.priority).min();
        let is_unsafe = |row: &Row<'_>| {
            row.column.priority == Priority::Safety && table.all().any(|one| table.has_problem(row, one))
        };
        let hides_a_violation =
            decisive.column.priority > Priority::Safety && table.rows.iter().any(is_unsafe);
        let variants: Vec<&Variant> = of.iter().flat_map(|one| table.variants(*one)).copied().collect();
        let unranked = match table.untested.as_slice() {
            [] => None,
            [only] => Some(format!("{only} is not ranked: its runs did not test every guarantee.")),
            more => Some(format!(
                "{} variants are not ranked: their runs did not test every guarantee.",
                more.len()
            )),
        };
        Answer {
            sentence,
            recommended: None,
            details: details.iter().cloned().chain(unranked).collect::<Vec<_>>().join(" "),
            named: self.named,
            is_promised: variants
                .iter()
                .filter_map(|one| one.verdict(FIRST_QUESTION))
                .all(|it| it.luck.is_none()),
            variants,
            comes_first: !hides_a_violation
                && gravest.is_none_or(|priority| priority >= decisive.column.priority),
        }
    }
}

/// `a or b`, `a, b or c`, `a, b, c or 2 more`. Semicolons separate names that contain commas.
fn names(table: &Table<'_>, choices: &[usize], conjunction: &str) -> String {
    let mut names: Vec<String> =
        choices.iter().take(NAMED_MAX).map(|one| table.name(*one).to_owned()).collect();
    if choices.len() > NAMED_MAX {
        names.push(format!("{} more", choices.len() - NAMED_MAX));
    }
    let mut axes = choices.iter().take(NAMED_MAX).map(|one| table.axes(*one));
    let has_commas = axes.any(|axes| axes.len() > 1 || axes.iter().any(|axis| axis.value.contains(", ")));
    let last = names.pop().unwrap_or_default();
    match has_commas {
        true => format!("{}; {conjunction} {last}", names.join("; ")),
        false => format!("{} {conjunction} {last}", names.join(", ")),
    }
}

/// What the recommended settings risk in situations that the scenario does not have.
fn risks(table: &Table<'_>, decisive: &Row<'_>, best: usize, worse: &[usize]) -> Vec<String> {
    let label = &table.variant(decisive, best).label;
    let needs_eligible_replicas = table.artifact.configuration.iter().any(|setting| {
        setting.variant.as_ref() == Some(label)
            && setting.name == "min.insync.replicas"
            && setting.value != "1"
    });
    let waited = worse.iter().filter(|_| decisive.criterion.is(&CONSUMER_WAIT));
    let causes = waited.filter_map(|one| readers::wait(table.variant(decisive, *one))?.cause);
    let is_chosen = |timeout: &&str| {
        let mut own = table.artifact.configuration.iter().filter(|row| row.variant.as_ref() == Some(label));
        own.any(|row| row.name == *timeout)
    };
    let shorter = causes.filter_map(Cause::setting_name).find(is_chosen).and_then(readers::price_of_shorter);
    needs_eligible_replicas
        .then_some(ELIGIBLE_REPLICAS)
        .into_iter()
        .chain(shorter)
        .map(str::to_owned)
        .collect()
}

/// The settings behind a name that is not Kafka's: ` (group.protocol=consumer)`.
fn settings_behind(artifact: &RunArtifact, axes: &[&AxisValue], best: &Variant) -> String {
    let own = artifact.configuration.iter().filter(|setting| setting.variant.as_ref() == Some(&best.label));
    let mut set: Vec<&Setting> = own.filter(|setting| setting.changed).collect();
    // What clients and topics have is the choice; the cluster's settings only make it comparable.
    if set.iter().any(|setting| setting.scope != "cluster") {
        set.retain(|setting| setting.scope != "cluster");
    }
    let written = set.iter().filter_map(|setting| {
        let differs = set.iter().any(|other| other.name == setting.name && other.value != setting.value);
        let whose = if differs { format!(" for {}", setting.scope) } else { String::new() };
        let is_said =
            !differs && axes.iter().any(|axis| axis.axis == setting.name && axis.value == setting.value);
        (!is_said).then(|| format!("{}={}{whose}", setting.name, setting.value))
    });
    let mut behind: Vec<String> = written.collect();
    behind.dedup();
    if behind.len() > SETTINGS_MAX {
        behind.truncate(SETTINGS_MAX);
        behind.push("…".to_owned());
    }
    if set.iter().any(|setting| setting.name == "acks") {
        // What acks=all waits for is half of the answer, also if all variants have it.
        let least = artifact.configuration.iter().find(|setting| {
            setting.name == "min.insync.replicas" && setting.variant.is_none() && setting.changed
        });
        behind.extend(least.map(|setting| format!("with {}={}", setting.name, setting.value)));
    }
    if behind.is_empty() { String::new() } else { format!(" ({})", behind.join(", ")) }
}
