//! `tribunal compare`: what is different between two runs: verdicts, settings, figures, and the first event.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{io, ptr};

use clap::{Args, ValueEnum};
use tribunal_results::artifact::{GroupFigures, Outcome, Percentiles, RunArtifact, Setting, Variant};
use tribunal_results::gate::regressions;
use tribunal_results::{GROUP_FIGURES, Word, format, headline};
use tribunal_scenario::plan::Network;
use tribunal_sim::campaign::verdict::Exit;

use super::style::{Style, pad};
use super::{Streams, doctor, files, select};

/// The arguments of `tribunal compare`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal compare before/report.html after/report.html
  tribunal compare main/run.json branch/run.json --fail-on worse

Reads report.html, run.json or bench.json. Variants are matched by label; if each report has only one, those two are compared.
The first common seed is run again to find the first event that differs, which requires reports from this build.")]
pub(super) struct Arguments {
    /// The report before the change
    #[arg(value_name = "REPORT")]
    before: PathBuf,
    /// The report after the change
    #[arg(value_name = "REPORT")]
    after: PathBuf,
    /// Exit with 1 if this is the case
    #[arg(long, value_enum, value_name = "WHAT")]
    fail_on: Option<FailOn>,
}

/// What fails a comparison.
#[derive(ValueEnum, Clone, Copy, Debug)]
enum FailOn {
    /// A guarantee, a loss or an outage got worse, beyond the spread between seeds
    Worse,
}

/// Prints the differences.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let mut read = Vec::new();
    for path in [&arguments.before, &arguments.after] {
        match files::artifact(path)? {
            Some(Ok(artifact)) => read.push(artifact),
            Some(Err(problem)) => return super::refuse(streams, &format!("{}: {problem}", path.display())),
            None => {
                return super::refuse(
                    streams,
                    &format!("{} is not a report; pass report.html or run.json", path.display()),
                );
            }
        }
    }
    let [before, after] = &read[..] else { return Ok(Exit::Usage) };
    let pairs = pairs(&before.variants, &after.variants);
    // Writing to a string cannot fail.
    let mut text = String::new();
    for (name, artifact) in [("before", before), ("after", after)] {
        let said = headline(artifact);
        let _ = writeln!(text, "{name:<7} {} {}: {}", said.glyph, said.word, said.sentence);
    }
    let (was, is) = (seeds(&before.variants), seeds(&after.variants));
    if was != is {
        let _ = writeln!(text, "seeds   {was} -> {is}, so totals are not comparable");
    }
    if before.is_scaled() || after.is_scaled() {
        let [was, is] = [before, after].map(|one| one.scale().unwrap_or_else(|| "100%".to_owned()));
        let _ = writeln!(text, "scale   {was} -> {is}, so figures say nothing about capacity");
    }
    if before.run.network != after.run.network {
        let _ = writeln!(text, "network {} -> {}", before.run.network, after.run.network);
    }
    for (name, bench) in [("before", before), ("after", after)]
        .into_iter()
        .filter_map(|(name, one)| Some((name, one.bench.as_ref()?)))
    {
        let _ = write!(
            text,
            "\n{name}, on cluster {}\n{}",
            bench.cluster_id,
            super::bench::rates(bench, streams.style)
        );
    }
    let alone = [("before", alone(&before.variants, &pairs)), ("after", alone(&after.variants, &pairs))];
    if alone.iter().any(|(_, labels)| !labels.is_empty()) {
        let title = streams.style.bold("Not compared");
        let _ = writeln!(text, "\n{title}, because the other run has no variant with the same label");
        for (name, labels) in alone.iter().filter(|(_, labels)| !labels.is_empty()) {
            let _ = writeln!(text, "  {name:<7} {labels}");
        }
    }
    let none = if pairs.is_empty() { "no variants to compare" } else { "no difference" };
    section(&mut text, streams.style, "Guarantees", &verdicts(&pairs), none);
    section(&mut text, streams.style, "Settings", &settings(before, after), "no difference");
    section(&mut text, streams.style, "Figures", &figures(&pairs), none);
    write!(streams.out, "{text}")?;
    let is_simulated = [before, after].iter().all(|one| one.bench.is_none() && one.searches.is_empty());
    let exit = if is_simulated { first_event(before, after, pairs.first(), streams)? } else { Exit::Met };
    match arguments.fail_on {
        Some(FailOn::Worse) => Ok(exit.gravest(gate([before, after], &pairs, streams)?)),
        None => Ok(exit),
    }
}

/// Prints what got worse. Nothing passes that was not compared.
fn gate(
    [before, after]: [&RunArtifact; 2],
    pairs: &[Pair<'_>],
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let worse = pairs.iter().flat_map(|pair| {
        regressions(pair.0, pair.1).into_iter().map(move |[name, was, is]| [named(pair, &name), was, is])
    });
    let (worse, mut text): (Vec<[String; 3]>, _) = (worse.collect(), String::new());
    section(
        &mut text,
        streams.style,
        "Worse, in the worst run",
        &worse,
        "nothing beyond the spread between seeds",
    );
    let tested_less =
        |artifact: &RunArtifact| artifact.run.partial || headline(artifact).word == Word::NotTested;
    let (exit, why) = match worse.is_empty() {
        _ if before.scale() != after.scale() => (Exit::Inconclusive, "the reports have different scales"),
        false => (Exit::NotMet, "something got worse"),
        true if pairs.len() < before.variants.len().max(after.variants.len()) => {
            (Exit::Inconclusive, "not every variant is in both reports")
        }
        true if tested_less(before) || tested_less(after) => {
            (Exit::Inconclusive, "a report is partial, or did not test its scenario")
        }
        true => (Exit::Met, "nothing got worse"),
    };
    writeln!(streams.out, "{text}{}", streams.style.bold(&format!("exit {}: {why}", exit.code())))?;
    Ok(exit)
}

type Pair<'a> = (&'a Variant, &'a Variant);

/// The variants that belong together: those of one label, or the only ones there are.
fn pairs<'a>(before: &'a [Variant], after: &'a [Variant]) -> Vec<Pair<'a>> {
    if let ([one], [other]) = (before, after) {
        return vec![(one, other)];
    }
    let of = |label: &str| after.iter().find(|variant| variant.label == label);
    before.iter().filter_map(|variant| Some((variant, of(&variant.label)?))).collect()
}

/// The labels of the variants that are in no pair.
fn alone(variants: &[Variant], pairs: &[Pair<'_>]) -> String {
    let is_paired = |variant: &Variant| {
        pairs.iter().any(|(one, other)| ptr::eq(*one, variant) || ptr::eq(*other, variant))
    };
    let labels: Vec<&str> = variants.iter().filter(|variant| !is_paired(variant)).map(label).collect();
    labels.join(", ")
}

/// How many seeds each variant ran: `10`, or `3 to 10` if the run was interrupted.
fn seeds(variants: &[Variant]) -> String {
    let counts = || variants.iter().map(|variant| variant.seeds);
    let (least, most) = (counts().min().unwrap_or(0), counts().max().unwrap_or(0));
    if least == most {
        return format::count(most);
    }
    format!("{} to {}", format::count(least), format::count(most))
}

/// A title and its rows; without rows it says `none`.
fn section(text: &mut String, style: Style, title: &str, rows: &[[String; 3]], none: &str) {
    if rows.is_empty() {
        let _ = writeln!(text, "\n{}: {none}", style.bold(title));
        return;
    }
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0) + 2;
    let (first, second) = (width(0), width(1));
    let _ = writeln!(text, "\n{}", style.bold(title));
    for [name, before, after] in rows {
        let _ = writeln!(text, "  {}{}-> {after}", pad(name, first), pad(before, second));
    }
}

/// A variant of a scenario without a matrix has no label.
fn label(variant: &Variant) -> &str {
    if variant.label.is_empty() { "(no label)" } else { &variant.label }
}

/// `acks=1: lost records`, or `acks=1 -> acks=all: lost records`.
fn named((before, after): &Pair<'_>, what: &str) -> String {
    if before.label != after.label {
        return format!("{} -> {}: {what}", label(before), label(after));
    }
    if before.label.is_empty() { what.to_owned() } else { format!("{}: {what}", before.label) }
}

fn verdicts(pairs: &[Pair<'_>]) -> Vec<[String; 3]> {
    let outcome = |variant: &Variant, guarantee: &str| {
        variant.verdict(guarantee).map_or(Outcome::NotTested, |judged| judged.outcome)
    };
    let mut rows = Vec::new();
    for pair in pairs {
        let (before, after) = pair;
        for judged in &before.verdicts {
            let (was, is) = (judged.outcome, outcome(after, &judged.guarantee));
            if was != is {
                let shown = |outcome: Outcome| format!("{} {}", outcome.glyph(), outcome.word());
                rows.push([named(pair, &judged.guarantee), shown(was), shown(is)]);
            }
        }
    }
    rows
}

fn settings(before: &RunArtifact, after: &RunArtifact) -> Vec<[String; 3]> {
    let named = |setting: &Setting| {
        let name = format!("{}: {}", setting.scope, setting.name);
        if let Some(label) = &setting.variant { format!("{label}: {name}") } else { name }
    };
    let key = |setting: &Setting| (setting.scope.clone(), setting.name.clone(), setting.variant.clone());
    let mut rows = Vec::new();
    for setting in &before.configuration {
        let other = after.configuration.iter().find(|other| key(other) == key(setting));
        let is = other.map_or("(absent)", |other| other.value.as_str());
        if is != setting.value {
            rows.push([named(setting), setting.value.clone(), is.to_owned()]);
        }
    }
    let known = |setting: &&Setting| !before.configuration.iter().any(|other| key(other) == key(setting));
    for setting in after.configuration.iter().filter(known) {
        rows.push([named(setting), "(absent)".to_owned(), setting.value.clone()]);
    }
    rows
}

/// What is compared, and how it prints.
type Figure<T> = (&'static str, fn(&T) -> Option<String>);

const FIGURES: &[Figure<Variant>] = &[
    ("acknowledged records", |Variant { figures, .. }| Some(format::count(figures.acked))),
    ("lost records", |variant| {
        let bound = if variant.unchecked() > 0 { "at least " } else { "" };
        variant.lost().map(|lost| format!("{bound}{}", format::count(lost)))
    }),
    ("failed records", |Variant { figures, .. }| Some(format::count(figures.failed))),
    ("throughput", |variant| variant.unlimited_throughput().map(|all| all.in_words())),
    ("produce p50 outside faults", |Variant { figures, .. }| {
        time(&figures.latency.outside_faults, |times| times.p50_ns)
    }),
    ("produce p99 outside faults", |Variant { figures, .. }| {
        time(&figures.latency.outside_faults, |times| times.p99_ns)
    }),
    ("longest write outage", |Variant { figures, .. }| {
        let outage = figures.longest_outage.as_ref()?;
        Some(format::duration(outage.end_ns.saturating_sub(outage.start_ns)))
    }),
];

fn time(times: &Percentiles, pick: fn(&Percentiles) -> u64) -> Option<String> {
    (times.samples > 0).then(|| format::duration(pick(times)))
}

fn figures(pairs: &[Pair<'_>]) -> Vec<[String; 3]> {
    let mut rows = Vec::new();
    for pair in pairs {
        let (before, after) = (&pair.0.figures, &pair.1.figures);
        let mut found = differing(FIGURES.iter().copied(), pair.0, pair.1);
        found.extend(group_figures(&before.groups, &after.groups));
        rows.extend(found.into_iter().map(|[name, was, is]| [named(pair, &name), was, is]));
    }
    rows
}

/// The figures that do not print the same.
fn differing<T>(figures: impl IntoIterator<Item = Figure<T>>, before: &T, after: &T) -> Vec<[String; 3]> {
    let mut rows = Vec::new();
    for (name, print) in figures {
        let shown = |of: &T| print(of).unwrap_or_else(|| "–".to_owned());
        let (was, is) = (shown(before), shown(after));
        if was != is {
            rows.push([name.to_owned(), was, is]);
        }
    }
    rows
}

/// The figures of the groups that both have, and the groups that only one has.
fn group_figures(before: &[GroupFigures], after: &[GroupFigures]) -> Vec<[String; 3]> {
    let mut rows = Vec::new();
    let only = |name: &str, was: &str, is: &str| [format!("group {name}"), was.to_owned(), is.to_owned()];
    for group in before {
        let name = &group.group;
        let Some(other) = after.iter().find(|other| other.group == *name) else {
            rows.push(only(name, "present", "(absent)"));
            continue;
        };
        let found = differing(GROUP_FIGURES.iter().map(|figure| (figure.name, figure.print)), group, other);
        rows.extend(found.into_iter().map(|[figure, was, is]| [format!("{name}: {figure}"), was, is]));
    }
    let is_new = |group: &&GroupFigures| before.iter().all(|other| other.group != group.group);
    rows.extend(after.iter().filter(is_new).map(|group| only(&group.group, "(absent)", "present")));
    rows
}

/// Runs the first seed that both have again, and says where they part.
fn first_event(
    before: &RunArtifact,
    after: &RunArtifact,
    pair: Option<&Pair<'_>>,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let title = streams.style.bold("First event");
    let Some((one, other)) = pair else {
        writeln!(streams.out, "\n{title}: skipped, because there are no variants to compare")?;
        return Ok(Exit::Met);
    };
    let labels = [&one.label, &other.label];
    let other =
        [before, after].into_iter().find(|artifact| artifact.run.engine_version != crate::version::VERSION);
    if let Some(other) = other {
        let version = &other.run.engine_version;
        writeln!(streams.out, "\n{title}: skipped, because one report was written by tribunal {version}")?;
        return Ok(Exit::Met);
    }
    let later: BTreeSet<&u64> = after.campaign.seeds.iter().collect();
    let seed = before.campaign.seeds.iter().find(|seed| later.contains(seed));
    let Some(seed) = seed.copied() else {
        writeln!(streams.out, "\n{title}: skipped, because the reports have no seed in common")?;
        return Ok(Exit::Met);
    };
    let mut cases = Vec::new();
    for (artifact, label) in [before, after].into_iter().zip(labels) {
        let Ok((scenario, _)) = tribunal_scenario::parse(&artifact.scenario.file, &artifact.scenario.source)
        else {
            return super::refuse(streams, "the scenario in one of the reports can no longer be loaded");
        };
        let label = Some(label.as_str()).filter(|label| !label.is_empty());
        let variant = select::variant(&scenario, label).unwrap_or(0);
        let network = Network::named(&artifact.run.network).unwrap_or(scenario.run.network);
        cases.push((
            files::put_temporary(&std::env::temp_dir(), &artifact.scenario.source)?,
            variant,
            network,
        ));
    }
    let files: Vec<&Path> = cases.iter().map(|(file, ..)| file.as_path()).collect();
    let found =
        doctor::first_difference([0, 1].map(|side| (files[side], cases[side].1, cases[side].2)), seed);
    for file in files {
        // What stays behind is a small file among temporary ones.
        let _ = std::fs::remove_file(file);
    }
    match found? {
        None => writeln!(streams.out, "\n{title}: no difference with seed {seed}")?,
        Some(difference) => write!(streams.out, "\n{title} that differs with seed {seed}: {difference}")?,
    }
    Ok(Exit::Met)
}

#[cfg(test)]
mod tests {
    use tribunal_results::artifact::Figures;

    use super::*;

    fn variant(label: &str, seeds: u64, figures: Figures) -> Variant {
        Variant {
            label: label.to_owned(),
            axes: Vec::new(),
            seeds,
            simulated_ns: 0,
            verdicts: Vec::new(),
            figures,
            exhibit: None,
        }
    }

    fn labelled(labels: &[&str]) -> Vec<Variant> {
        labels.iter().map(|label| variant(label, 3, Figures::default())).collect()
    }

    fn with_lost(label: &str, lost: u64) -> [Variant; 1] {
        [variant(label, 3, Figures { lost, ..Figures::default() })]
    }

    fn with_group(group: GroupFigures) -> [Variant; 1] {
        [variant("", 3, Figures { groups: vec![group], ..Figures::default() })]
    }

    /// What is said of the figures, with a plain space for the thin one.
    fn said(before: &[Variant], after: &[Variant]) -> Vec<String> {
        let rows = figures(&pairs(before, after)).into_iter();
        rows.map(|[name, was, is]| format!("{name} {was} -> {is}").replace(format::THIN_SPACE, " ")).collect()
    }

    #[test]
    fn figures_of_a_group_are_shown_where_they_differ() {
        let group = |repeated, samples, stopped| GroupFigures {
            group: "billing".to_owned(),
            rebalances: 15,
            stopped_millionths: Some(stopped),
            takeover: Percentiles {
                samples,
                p50_ns: 6_000_000_000,
                max_ns: 6_000_000_000,
                ..Default::default()
            },
            repeated: Some(repeated),
            skipped: Some(0),
            ..GroupFigures::default()
        };
        let (before, after) = (with_group(group(82, 0, 13_600)), with_group(group(0, 2, 0)));
        let expected = [
            "billing: members stopped 1.36 % -> 0.00 %",
            "billing: takeover p50 – -> 6.00 s",
            "billing: takeover max – -> 6.00 s",
            "billing: reprocessed 82 records -> 0 records",
        ];
        assert_eq!(said(&before, &after), expected);
        assert!(said(&before, &before).is_empty());
    }

    #[test]
    fn a_group_that_only_one_run_has_is_named_once() {
        let named =
            |name: &str| with_group(GroupFigures { group: name.to_owned(), ..GroupFigures::default() });
        let expected = ["group billing present -> (absent)", "group audit (absent) -> present"];
        assert_eq!(said(&named("billing"), &named("audit")), expected);
    }

    #[test]
    fn the_only_variants_are_compared_under_both_labels() {
        let lost = |before, after| said(&with_lost(before, 3), &with_lost(after, 0));
        assert_eq!(lost("acks=1", "acks=all"), ["acks=1 -> acks=all: lost records 3 -> 0"]);
        assert_eq!(lost("", "acks=all"), ["(no label) -> acks=all: lost records 3 -> 0"]);
        assert_eq!(lost("acks=1", "acks=1"), ["acks=1: lost records 3 -> 0"]);
        assert_eq!(lost("", ""), ["lost records 3 -> 0"]);
    }

    #[test]
    fn variants_without_a_partner_are_named() {
        let (before, after) =
            (labelled(&["acks=0", "acks=1", "acks=all"]), labelled(&["acks=all", "acks=2"]));
        let both = pairs(&before, &after);
        assert_eq!(both.iter().map(|pair| named(pair, "lost")).collect::<Vec<_>>(), ["acks=all: lost"]);
        assert_eq!([alone(&before, &both), alone(&after, &both)], ["acks=0, acks=1", "acks=2"]);
        let (one, other) = (labelled(&["acks=1"]), labelled(&["acks=all"]));
        assert_eq!(alone(&one, &pairs(&one, &other)), "");
    }

    #[test]
    fn an_interrupted_run_has_fewer_seeds_in_some_variants() {
        let ran = |counts: [u64; 2]| seeds(&counts.map(|count| variant("", count, Figures::default())));
        assert_eq!((ran([10, 10]), ran([10, 3])), ("10".to_owned(), "3 to 10".to_owned()));
    }
}
