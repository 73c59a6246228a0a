//! Writes that heap up because the cluster takes fewer than its producers send.

use crate::artifact::{Figures, RunArtifact, Variant};
use crate::format;
use crate::variant::{outage, was_down, with};

/// Whether so many of the acknowledged records wait, for their answer or for a reader, that it counts: a twentieth.
#[must_use]
pub fn heaped_up(late: u64, acked: u64) -> bool {
    late > 0 && late.saturating_mul(20) >= acked
}

/// The share of the records, in thousandths, that did not get through while the load lasted, although no partition was ever down.
fn backlog(variant: &Variant) -> u64 {
    let figures = &variant.figures;
    let counts = heaped_up(figures.acked_late, figures.acked) && !was_down(variant);
    let (left, all) = left_of(figures);
    if counts { left.saturating_mul(1_000) / all.max(1) } else { 0 }
}

/// The records that were left when the load ended, and all. Producers with transactions do not even begin with some.
pub(crate) fn left_of(figures: &Figures) -> (u64, u64) {
    let unsent = figures.transactions.as_ref().map_or(0, |counts| counts.unsent);
    (figures.acked_late.saturating_add(unsent), figures.acked.saturating_add(unsent))
}

/// `reached only 1 320 records per second, with 73 % of all records still queued when the load ended`
pub(crate) fn gets_through(variant: &Variant) -> String {
    let figures = &variant.figures;
    let (left, all) = left_of(figures);
    format!(
        "reached only {} per second, with {} of all records still queued when the load ended",
        format::plural(figures.acked_per_second, "record"),
        format::share(left, all)
    )
}

/// The same as a sentence, of the variant with the largest backlog; `None` if none has one.
pub(crate) fn falls_behind(artifact: &RunArtifact) -> Option<String> {
    let worst = artifact.variants.iter().filter(|one| backlog(one) > 0).max_by_key(|one| backlog(one))?;
    let others = match artifact.variants.iter().filter(|one| backlog(one) > 0).count() - 1 {
        0 => String::new(),
        others => format!(" {} did not keep up either.", format::plural(others as u64, "other variant")),
    };
    Some(format!("Producers{} {}.{others}", with(worst), gets_through(worst)))
}

/// What heaped up with a variant that had an outage, too, if writes waited far longer than that lasted.
pub(crate) fn outlasts_an_outage(artifact: &RunArtifact) -> Option<String> {
    let slow = |variant: &&Variant| variant.figures.latency.all.p99_ns;
    let heaped = artifact.variants.iter().filter(|one| heaped_up(one.figures.acked_late, one.figures.acked));
    let worst = heaped.filter(|one| was_down(one) && slow(one) / 2 > outage(one)).max_by_key(slow)?;
    let (left, all) = left_of(&worst.figures);
    Some(format!(
        "Writes{} took far longer than any outage: {} at p99, and {} were still queued when the load ended.",
        with(worst),
        format::duration(slow(&worst)),
        format::share(left, all)
    ))
}
