//! What writes cost: with each of several variants that did equally well, and while a fault slowed them.
//!
//! Seeds differ by chance, and so do the figures of two variants. A difference is one only if every seed of the one variant lies
//! beyond every seed of the other, and by a tenth at least.

use crate::artifact::{Costs, RunArtifact, Spread, Variant};
use crate::format;
use crate::variant::{choice, was_down, with};

/// With fewer seeds nobody can tell a difference from chance.
const SEEDS_MIN: u64 = 3;
/// Latency during a fault, in hundredths of that outside faults, from which on it is told.
const NOTICED_PERCENT: u64 = 150;
/// Variants whose figures are all listed; of more, the two ends are.
const LISTED_MAX: usize = 4;

/// A figure in which variants are compared.
struct Cost {
    value: fn(&Costs) -> Spread,
    says: fn(&Variant) -> String,
}

const P50: Cost = Cost {
    value: |costs| costs.p50_ns,
    says: |one| format!("produce p50 {}", time(one.figures.costs.p50_ns.middle)),
};
const P99: Cost = Cost {
    value: |costs| costs.p99_ns,
    says: |one| format!("produce p99 {}", time(one.figures.costs.p99_ns.middle)),
};

const END_TO_END: Cost = Cost {
    value: |costs| costs.end_to_end_ns,
    says: |one| format!("end-to-end p99 {}", time(one.figures.costs.end_to_end_ns.middle)),
};

/// Who waits for no answer waits for nothing: the smallest step of the histogram is one nanosecond.
fn time(nanos: u64) -> String {
    if nanos <= 1 { format::duration(0) } else { format::duration(nanos) }
}

const REQUESTS: Cost = Cost {
    value: |costs| costs.requests,
    says: |one| format!("{} per second", format::plural(requests_a_second(one), "produce request")),
};
/// For all variants, if one has too few to count them by the second.
const RARE_REQUESTS: Cost = Cost {
    says: |one| format!("{} per run", format::plural(one.figures.costs.requests.middle, "produce request")),
    ..REQUESTS
};

fn requests_a_second(variant: &Variant) -> u64 {
    let figures = &variant.figures;
    let requests = figures.costs.requests.middle;
    // All seeds together wrote so many records in so many seconds.
    let records = u128::from(figures.acked) / u128::from(figures.costs.requests.seeds.max(1));
    let rate =
        (u128::from(requests) * u128::from(figures.acked_per_second)).checked_div(records).unwrap_or(0);
    u64::try_from(rate).unwrap_or(u64::MAX)
}

/// What the variants cost, in a sentence; `None` if there are not several to choose from that wrote, each with enough seeds.
pub(crate) fn compared(artifact: &RunArtifact) -> Option<String> {
    let variants = choices(artifact)?;
    let seeds = |cost: &Cost| variants.iter().map(|one| (cost.value)(&one.figures.costs).seeds).min();
    if [P50, P99, REQUESTS].iter().any(|cost| seeds(cost) < Some(SEEDS_MIN)) {
        return None;
    }
    let requests =
        if variants.iter().any(|one| requests_a_second(one) < 10) { RARE_REQUESTS } else { REQUESTS };
    // Nothing is sent while a partition is down: fewer requests may be a longer outage, and no saving.
    let requests = (!variants.iter().any(|one| was_down(one))).then_some(requests);
    // With faults it says how long somebody waited in them, which is told apart unless the scenario asks for it.
    let is_asked = artifact.expectations.iter().any(|one| one.text.contains("(end-to-end)"));
    let counts = (is_asked || !artifact.has_faults()) && seeds(&END_TO_END) >= Some(SEEDS_MIN);
    let costs = match counts && is_asked && differ(&variants, &END_TO_END) {
        true => vec![END_TO_END],
        false => [P50, P99].into_iter().chain(counts.then_some(END_TO_END)).chain(requests).collect(),
    };
    let differing: Vec<Cost> = costs.into_iter().filter(|cost| differ(&variants, cost)).collect();
    let Some(decisive) = differing.first() else {
        let one = variants[0];
        return writers_differ(artifact).then(|| {
            format!(
                "No variant is clearly faster: outside faults, {} has {} and {}.",
                choice(one),
                (P50.says)(one),
                (P99.says)(one)
            )
        });
    };
    let mut sorted = variants.clone();
    sorted.sort_by_key(|one| (decisive.value)(&one.figures.costs).middle);
    let lists_all = sorted.len() <= LISTED_MAX;
    if !lists_all {
        sorted = vec![sorted[0], sorted[sorted.len() - 1]];
    }
    // The others lie between the two ends in the figure by which they are sorted, and maybe not in others.
    let told = if lists_all { &differing[..] } else { &differing[..1] };
    let figures = |one: &&Variant| {
        let figures: Vec<String> = told.iter().map(|cost| (cost.says)(one)).collect();
        format!("{} has {}", choice(one), figures.join(", "))
    };
    let listed: Vec<String> = sorted.iter().map(figures).collect();
    let rest = match lists_all {
        true => String::new(),
        false => format!("; the other {} are in between", format::count((variants.len() - 2) as u64)),
    };
    Some(format!("{}{rest} (median of the runs).", listed.join("; ")))
}

/// Whether more seeds would say what the variants cost.
pub(crate) fn needs_seeds(artifact: &RunArtifact) -> bool {
    writers_differ(artifact)
        && choices(artifact).is_some_and(|variants| variants.iter().any(|one| one.seeds < SEEDS_MIN))
}

/// Variants to choose from: nobody chooses faults, so the first of those that differ in nothing else stands for all.
fn choices(artifact: &RunArtifact) -> Option<Vec<&Variant>> {
    let mut found: Vec<&Variant> = Vec::new();
    for variant in artifact.variants.iter().filter(|one| one.figures.acked > 0) {
        if !found.iter().any(|one| choice(one) == choice(variant)) {
            found.push(variant);
        }
    }
    let chosen = artifact.configuration.iter().any(|setting| setting.variant.is_some());
    (found.len() > 1 && chosen).then_some(found)
}

/// Whether variants differ in a setting of those who write, or of what they write to.
fn writers_differ(artifact: &RunArtifact) -> bool {
    let mut own = artifact.configuration.iter().filter(|setting| setting.variant.is_some());
    own.any(|setting| !setting.scope.starts_with("consumer"))
}

fn differ(variants: &[&Variant], cost: &Cost) -> bool {
    let spreads = || variants.iter().map(|one| (cost.value)(&one.figures.costs));
    let least = spreads().min_by_key(|spread| spread.most);
    let most = spreads().max_by_key(|spread| spread.least);
    least.zip(most).is_some_and(|(least, most)| {
        least.most < most.least && most.middle.saturating_sub(least.middle) >= least.middle / 10
    })
}

/// What the fault cost that slowed writes most: `Produce latency during fault ...`. `None` if none was noticed.
pub(crate) fn slowed(artifact: &RunArtifact) -> Option<String> {
    let all = artifact
        .variants
        .iter()
        .flat_map(|one| one.figures.costs.slowed.iter().map(move |fault| (one, fault)));
    let noticed = all.filter_map(|(variant, fault)| {
        let usual = variant.figures.latency.outside_faults;
        let percent = fault.latency.p50_ns.saturating_mul(100).checked_div(usual.p50_ns)?;
        (percent >= NOTICED_PERCENT).then_some((percent, variant, fault))
    });
    let (_, variant, fault) = noticed.max_by_key(|(percent, ..)| *percent)?;
    let (then, usual) = (fault.latency, variant.figures.latency.outside_faults);
    let with = with(variant);
    Some(format!(
        "Produce latency during fault `{}` was {} at p50 and {} at p99{with}, compared with {} and {} outside faults.",
        fault.fault,
        format::duration(then.p50_ns),
        format::duration(then.p99_ns),
        format::duration(usual.p50_ns),
        format::duration(usual.p99_ns)
    ))
}
