//! Gates for CI: conditions on one run, and on the difference between two.

use crate::artifact::{
    Expectation, ExpectationStatus, Outcome, RunArtifact, Spread, Spreads, Subject, Variant,
};
use crate::format;
use crate::headline::rule::{Rank, Scope};
use crate::variant::{FIRST_QUESTION, OUTAGE_MIN, outage, with};

/// What fails a run besides its expectations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gate {
    /// Records were lost, skipped or dropped.
    Loss,
    /// A client ended for good, sends failed or blocked, or an outage lasted until its fault ended.
    Outage,
    /// Anything takes the check mark away.
    Any,
}

impl Gate {
    /// The gate as an expectation of every variant.
    #[must_use]
    pub fn judge(self, artifact: &RunArtifact) -> Expectation {
        let variants: Vec<&Variant> = artifact.deciding_variants();
        let findings = Scope { artifact, variants: &variants }.findings();
        let first = |ranks: &[Rank]| {
            findings.iter().find(|it| ranks.contains(&it.rank)).map(|it| it.sentence.clone())
        };
        let (name, passed, failed) = match self {
            Gate::Loss => (
                "loss",
                "No record was lost.",
                variants.iter().max_by_key(|it| it.missing()).and_then(|it| loss(it)),
            ),
            Gate::Outage => (
                "outage",
                "No send failed or blocked, and no outage lasted as long as its fault.",
                first(&[Rank::Ended, Rank::Outage]),
            ),
            Gate::Any => (
                "any",
                "Nothing went wrong.",
                first(&[Rank::Broken, Rank::Lost, Rank::Ended, Rank::Slow, Rank::Outage]),
            ),
        };
        let (status, sentence) = match (failed, first(&[Rank::Undecided])) {
            (Some(sentence), _) => (ExpectationStatus::NotMet, sentence),
            (None, Some(sentence)) => (ExpectationStatus::Inconclusive, sentence),
            (None, None) => (ExpectationStatus::Met, passed.to_owned()),
        };
        Expectation {
            text: format!("--fail-on {name}"),
            causes: Vec::new(),
            subject: Some(Subject::Impact),
            line: 0,
            on: Vec::new(),
            status,
            measured: None,
            sentence,
            case: None,
            cause: None,
        }
    }
}

fn loss(variant: &Variant) -> Option<String> {
    let records = Some(variant.missing()).filter(|records| *records > 0)?;
    Some(format!("Clients lost, skipped or dropped {}{}.", format::plural(records, "record"), with(variant)))
}

/// A figure that each run has: its name, its spread, the figure of older files, the difference that is chance, and how it prints.
type Figure = (&'static str, fn(&Spreads) -> Spread, fn(&Variant) -> u64, u64, fn(u64) -> String);

const FIGURES: [Figure; 6] = [
    (
        "records lost, skipped or dropped",
        |it| it.missing,
        |it| it.missing().div_ceil(it.seeds.max(1)),
        0,
        format::count,
    ),
    (
        "clients that ended for good",
        |it| it.ended,
        |it| it.figures.impact.whole.total(|it| it.ended.is_some().into()),
        0,
        format::count,
    ),
    (
        "share of failed sends",
        |it| it.failed_millionths,
        |it| crate::sends::failed_share(&it.figures) * 1_000,
        0,
        share,
    ),
    ("records that clients fell behind", |it| it.behind, crate::readers::most_behind, 0, format::count),
    ("longest write outage", |it| it.outage_ns, outage, OUTAGE_MIN, format::duration),
    (
        "longest stop of a client",
        |it| it.stop_ns,
        |it| it.figures.impact.whole.longest_stop(),
        OUTAGE_MIN,
        format::duration,
    ),
];

fn share(millionths: u64) -> String {
    format::share(millionths, 1_000_000)
}

/// The guarantees, losses and outages that are worse `after` a change, beyond the spread between the runs `before` it. Each has its
/// name, and what it was and is in the worst run.
#[must_use]
pub fn regressions(before: &Variant, after: &Variant) -> Vec<[String; 3]> {
    let mut found = Vec::new();
    let (then, now) = (&before.figures.costs.spreads, &after.figures.costs.spreads);
    let or_all_runs = |spread: Spread, seeds: u64, value: u64| match spread.seeds {
        0 => Spread { seeds, least: value, middle: value, most: value },
        _ => spread,
    };
    for id in before
        .verdicts
        .iter()
        .chain(after.verdicts.iter().filter(|it| before.verdict(&it.guarantee).is_none()))
        .map(|it| &it.guarantee)
    {
        let [was, is] =
            [before, after].map(|it| it.verdict(id).map_or(Outcome::NotTested, |verdict| verdict.outcome));
        let is_undecided = after.verdict(id).is_some_and(|verdict| verdict.undecided > 0);
        let spread = |variant: &Variant, all: &Spreads| {
            let mean = variant.verdict(id).map_or(0, |it| it.occurrences.div_ceil(variant.seeds.max(1)));
            or_all_runs(all.violations.get(id).copied().unwrap_or_default(), variant.seeds, mean)
        };
        match (was, is) {
            (Outcome::Allowed, Outcome::Allowed) | (Outcome::Broken, Outcome::Broken | Outcome::Allowed) => {
                let (then, now) = (spread(before, then), spread(after, now));
                found.extend(exceeds(then, now, 0).then(|| {
                    [format!("violations of {id}"), format::count(then.most), format::count(now.most)]
                }));
            }
            (_, Outcome::Broken | Outcome::Allowed) => {
                found.push([id.clone(), was.word().to_owned(), is.word().to_owned()]);
            }
            (Outcome::Held, Outcome::NotTested)
                if is_undecided || id == FIRST_QUESTION && after.verdict(id).is_some() =>
            {
                found.push([id.clone(), was.word().to_owned(), is.word().to_owned()]);
            }
            _ => {}
        }
    }
    for (name, spread, of_older, chance, print) in FIGURES {
        let [then, now] =
            [(before, then), (after, now)].map(|(it, all)| or_all_runs(spread(all), it.seeds, of_older(it)));
        found
            .extend(exceeds(then, now, chance).then(|| [name.to_owned(), print(then.most), print(now.most)]));
    }
    found
}

/// Whether the median run is a tenth worse than every run before, or the worst one is further beyond them than they lay apart. More
/// runs have a worse worst run by themselves.
fn exceeds(then: Spread, now: Spread, chance: u64) -> bool {
    let limit = then.most.saturating_add((then.most / 10).max(chance));
    let counts_worst = then.most == 0 || now.seeds <= then.seeds.saturating_mul(2);
    now.middle > limit
        || counts_worst && now.most > limit.saturating_add(then.most.saturating_sub(then.least))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_lies_beyond_the_spread_is_worse() {
        let of = |seeds, [least, middle, most]: [u64; 3]| Spread { seeds, least, middle, most };
        let before = of(10, [80, 90, 100]);
        assert!(!exceeds(before, before, 0));
        assert!(!exceeds(before, of(10, [95, 105, 125]), 0), "other seeds");
        assert!(exceeds(before, of(10, [105, 115, 125]), 0), "most runs");
        assert!(exceeds(before, of(10, [80, 90, 400]), 0), "one run, by far");
        assert!(!exceeds(before, of(1_000, [70, 90, 140]), 0), "more runs");
        assert!(exceeds(of(10, [0; 3]), of(100, [0, 0, 1]), 0), "a first loss");
        assert!(!exceeds(of(10, [0; 3]), of(10, [900; 3]), 1_000), "less than a second");
    }
}
