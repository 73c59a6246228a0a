//! The verdict as one screen of text: the first sentences of the page, the table, the figures, what to do next.

use std::path::Path;

use tribunal_results::artifact::{Advice, Expectation, ExpectationStatus, NotTested, Outcome, RunArtifact};
use tribunal_results::{Benchmark, UNLIMITED_LATENCY, first_unmet, format, headline};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::judge::exhibit;
use tribunal_sim::report;

use super::style::{Style, hanging};
use super::words::grouped;
use super::{alerts, figures, settings_read, table};

/// Entries of lists that are shown; the report has them all.
const LISTED_MAX: usize = 6;
const REFUSED_MAX: usize = 3;
/// Names in one line.
const NAMED_MAX: usize = 3;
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
}

impl Page<'_> {
    /// The whole text.
    pub(super) fn draw(&self, style: Style) -> String {
        self.verdict(style) + &self.conclusion(style)
    }

    /// The first part, which does not depend on advice and can be shown before the search for it.
    pub(super) fn verdict(&self, style: Style) -> String {
        let sections = [
            self.headline(style),
            self.refused(style),
            self.head(style),
            self.artifact
                .bench
                .as_ref()
                .map(|bench| super::bench::sections(bench, style))
                .unwrap_or_default(),
            table::searches(self.artifact, style),
            table::faults(self.artifact, style),
            table::operations(self.artifact, style),
            self.expectations(style),
            self.table(style),
            self.not_tested(style),
            settings_read::draw(self.artifact, style),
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
        let scale = artifact.scale().map(|scale| format!(", scale {scale}")).unwrap_or_default();
        let (network, version) = (&artifact.run.network, &artifact.run.engine_version);
        let facts = match &artifact.bench {
            Some(bench) => format!("{variants} × {seeds}, measured on cluster {}", bench.cluster_id),
            None => format!("{variants} × {seeds}, {network} network, engine {version}{protocol}{scale}"),
        };
        let name = &artifact.scenario.name;
        let fits = name.chars().count() + facts.chars().count() + partial.len() + 2 <= style.width;
        let between = if fits { "  " } else { "\n" };
        format!("{}{between}{}{partial}\n", style.bold(name), style.faint(&facts))
    }

    /// Settings with which nobody will see this result.
    fn refused(&self, style: Style) -> String {
        let texts = grouped(self.artifact.refused_by_kafka(), |warning| &warning.text);
        let mark = "! does not work in Kafka";
        let one = |(text, _): &(&String, _)| {
            let text = hanging(text, 2, style.width.saturating_sub(mark.len()));
            format!("{}: {text}\n", style.outcome(Outcome::Allowed, mark))
        };
        texts.iter().take(REFUSED_MAX).map(one).chain(more(texts.len(), REFUSED_MAX)).collect()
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
        let (listed, others) = sorted.split_at(sorted.len().min(LISTED_MAX));
        for expectation in listed.iter().copied() {
            let (outcome, mark) = mark_of(expectation.status);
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
        for alike in others.chunk_by(|one, next| one.status == next.status) {
            let (outcome, mark) = mark_of(alike[0].status);
            drawn.push_str(&format!(
                "{}: {} more, see the report\n",
                style.outcome(outcome, mark),
                alike.len()
            ));
        }
        drawn
    }

    fn table(&self, style: Style) -> String {
        let mut drawn = match Benchmark::of(self.artifact) {
            Some(benchmark) if self.artifact.is_search() => table::benchmark(&benchmark, style),
            Some(benchmark) => {
                table::benchmark(&benchmark, style) + &figures::besides_benchmark(self.artifact, style)
            }
            None => figures::draw(self.artifact, style),
        };
        if self.artifact.variants.iter().any(|variant| variant.unlimited_throughput().is_some()) {
            drawn.push_str(&format!("{}\n", hanging(UNLIMITED_LATENCY, 0, style.width)));
        }
        let mut verdicts = self.artifact.variants.iter().flat_map(|variant| &variant.verdicts);
        if verdicts.any(|verdict| verdict.outcome == Outcome::Held)
            && self.artifact.bench.is_none()
            && self.artifact.searches.is_empty()
            && let Some(seeds) = self.artifact.variants.iter().map(|variant| variant.seeds).min()
        {
            drawn.push_str(&what_held_proves(seeds));
        }
        drawn
    }

    /// What has the same reason shares a line.
    fn not_tested(&self, style: Style) -> String {
        let reasons = grouped(&self.artifact.not_tested, |item| &item.reason);
        let one = |(reason, alike): &(&String, Vec<&NotTested>)| {
            let named: Vec<&str> = alike.iter().take(NAMED_MAX).map(|item| item.what.as_str()).collect();
            let others = match alike.len() - named.len() {
                0 => String::new(),
                others => format!(" and {others} more"),
            };
            let line = hanging(
                &format!("{}{others}: {reason}", named.join(", ")),
                2,
                style.width.saturating_sub(12),
            );
            format!("{}: {line}\n", style.outcome(Outcome::NotTested, "? not tested"))
        };
        reasons.iter().take(LISTED_MAX).map(one).chain(more(reasons.len(), LISTED_MAX)).collect()
    }

    /// The command that runs a variant with a seed again.
    fn replay(&self, (label, seed): &(String, u64)) -> Option<String> {
        self.replayed.map(|file| self.artifact.at_scale(&exhibit::replay_command(file, label, *seed)))
    }

    /// What to do next; with the verdict in short if its first lines have scrolled away.
    fn next(&self, style: Style, again: bool) -> String {
        let mut drawn = String::new();
        if let Some(report) = self.report {
            drawn.push_str(&format!("report   {}\n", report.display()));
        }
        if let Some((file, (label, seed))) = self.replayed.zip(report::first_failure(self.artifact)) {
            let command = self.artifact.at_scale(&exhibit::replay_command(file, &label, seed));
            drawn.push_str(&format!("replay   {command}\n"));
            if let Some(what) = report::to_shrink(self.artifact) {
                let command = self.artifact.at_scale(&exhibit::command("shrink", file, &label, seed));
                drawn.push_str(&format!("shrink   {command} --of {}\n", exhibit::quoted(what)));
            }
        }
        if again {
            let headline = headline(self.artifact);
            let short = match &headline.recommended {
                Some(variant) => format!("use {variant}"),
                None => format!("{} {}, explained at the top", headline.glyph, headline.word),
            };
            let alerts = self.artifact.alerts.as_ref().map(|trial| format!("; {}", trial.result()));
            let scale = self.artifact.scale().map(|scale| format!("; at {scale} of the rates"));
            let short = short + &alerts.unwrap_or_default() + &scale.unwrap_or_default();
            drawn.push_str(&format!("verdict  {}\n", hanging(&short, 9, style.width)));
        }
        let exit = format!("exit {}: {}", self.exit.code(), self.meaning.unwrap_or(self.exit.meaning()));
        drawn.push_str(&format!("{}\n", style.bold(&exit)));
        drawn
    }
}

fn mark_of(status: ExpectationStatus) -> (Outcome, &'static str) {
    match status {
        ExpectationStatus::Met => (Outcome::Held, "✔ as expected"),
        ExpectationStatus::NotMet => (Outcome::Broken, "✖ UNEXPECTED"),
        ExpectationStatus::Inconclusive => (Outcome::NotTested, "? undecided"),
    }
}

/// The last line of a list that is not shown in full.
fn more(all: usize, shown: usize) -> Option<String> {
    (all > shown).then(|| format!("  and {} more, see the report\n", all - shown))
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
