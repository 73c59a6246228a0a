//! What several kinds of sentences ask of a variant: its name, and its longest outage.

use crate::artifact::Variant;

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

/// The longest time for which nobody could write to a partition, in nanoseconds.
pub(crate) fn outage(variant: &Variant) -> u64 {
    variant.figures.longest_outage.as_ref().map_or(0, |outage| outage.end_ns.saturating_sub(outage.start_ns))
}

pub(crate) fn was_down(variant: &Variant) -> bool {
    outage(variant) >= OUTAGE_MIN
}
