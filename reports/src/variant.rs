//! What several kinds of sentences ask of a variant: its name, its losses and its longest outage.

use crate::artifact::{Outcome, Variant};

/// The guarantee people ask about first; it leads the headline when several are affected alike.
pub(crate) const FIRST_QUESTION: &str = "no-acked-record-lost";

/// From here on it counts that nobody could write to a partition, in nanoseconds.
pub(crate) const OUTAGE_MIN: u64 = 1_000_000_000;

/// ` with acks=1`; nothing where there is one variant.
pub(crate) fn with(variant: &Variant) -> String {
    if variant.label.is_empty() { String::new() } else { format!(" with {}", variant.label) }
}

/// What somebody chooses who takes a variant: its label, but for the faults that happen.
pub(crate) fn choice(variant: &Variant) -> String {
    if !variant.axes.iter().any(|axis| axis.of_faults) {
        return variant.label.clone();
    }
    let chosen = variant.axes.iter().filter(|axis| !axis.of_faults);
    chosen.map(|axis| format!("{}={}", axis.axis, axis.value)).collect::<Vec<_>>().join(", ")
}

impl Variant {
    /// How many acknowledged records were lost; `None` if no run could look for them.
    #[must_use]
    pub fn lost(&self) -> Option<u64> {
        let verdict = self.verdicts.iter().find(|verdict| verdict.guarantee == FIRST_QUESTION);
        let is_unknown = self.figures.acked > 0 && verdict.is_some_and(|it| it.outcome == Outcome::NotTested);
        (!is_unknown).then_some(self.figures.lost)
    }
}

/// The longest time for which nobody could write to a partition, in nanoseconds.
pub(crate) fn outage(variant: &Variant) -> u64 {
    variant.figures.longest_outage.as_ref().map_or(0, |outage| outage.end_ns.saturating_sub(outage.start_ns))
}

pub(crate) fn was_down(variant: &Variant) -> bool {
    outage(variant) >= OUTAGE_MIN
}
