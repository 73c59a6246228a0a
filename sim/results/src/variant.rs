//! What several kinds of sentences ask of a variant: its name, its losses and its longest outage.

use crate::Cause;
use crate::artifact::{GuaranteeVerdict, Percentiles, RunArtifact, Variant};

/// The guarantee people ask about first; it leads the headline when several are affected alike.
pub(crate) const FIRST_QUESTION: &str = "no-acked-record-lost";

/// The guarantee that consumer groups skip no records.
pub(crate) const SKIPPED: &str = "at-least-once-processing";
/// The guarantee that transactions are atomic.
pub(crate) const ATOMIC: &str = "transactions-atomic";

/// From here on it counts that nobody could write to a partition, in nanoseconds.
pub(crate) const OUTAGE_MIN: u64 = 1_000_000_000;

/// ` with acks=1`; nothing where there is one variant.
pub(crate) fn with(variant: &Variant) -> String {
    if variant.label.is_empty() { String::new() } else { format!(" with {}", variant.label) }
}

/// Whether records are only gone because they were old or many: that is what was asked for.
pub(crate) fn by_retention(verdict: &GuaranteeVerdict) -> bool {
    verdict.allowed_by.is_some() && verdict.causes.iter().all(Cause::is_retention)
}

/// A figure of a stream, a connector, a site or a mirror, in every variant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FigureRow {
    /// Whose it is: `site east`.
    pub owner: String,
    /// `records lost, mean / most`.
    pub figure: String,
    /// One for each variant.
    pub cells: Vec<String>,
}

impl FigureRow {
    /// `site east: records lost, mean / most`.
    #[must_use]
    pub fn title(&self) -> String {
        format!("{}: {}", self.owner, self.figure)
    }
}

impl RunArtifact {
    /// Whether a fault fired in any run.
    #[must_use]
    pub fn has_faults(&self) -> bool {
        self.scenario.marks.iter().any(|mark| !mark.causes.is_empty() && mark.fired > 0)
    }
}

impl Variant {
    /// The bytes that crossed racks in an average run: a row for each kind of traffic that some variant has, with a cell for each variant.
    #[must_use]
    pub fn cross_rack_rows(variants: &[Variant]) -> Vec<(&'static str, Vec<String>)> {
        type Kind = (&'static str, fn(crate::artifact::CrossRackBytes) -> u64);
        let kinds: [Kind; 3] = [
            ("between racks per run: replication", |bytes| bytes.replication),
            ("between racks per run: producers", |bytes| bytes.producers),
            ("between racks per run: consumers", |bytes| bytes.consumers),
        ];
        let rows = kinds.into_iter().filter_map(|(name, of)| {
            let bytes =
                |variant: &Variant| Some(of(variant.figures.cross_rack_bytes?) / variant.seeds.max(1));
            let cells = variants
                .iter()
                .map(|variant| bytes(variant).map_or_else(|| "–".to_owned(), crate::format::bytes));
            variants.iter().any(|variant| bytes(variant) > Some(0)).then(|| (name, cells.collect()))
        });
        rows.collect()
    }

    /// Acknowledged records that a fault lost, in all runs.
    #[must_use]
    pub fn lost_by(&self, fault: &str) -> u64 {
        self.figures.lost_by_fault.get(fault).copied().unwrap_or(0)
    }

    /// Acknowledged records that retention deleted, or whose fault is not known, in all runs.
    #[must_use]
    pub fn lost_otherwise(&self) -> u64 {
        self.figures.lost.saturating_sub(crate::format::total(self.figures.lost_by_fault.values().copied()))
    }

    /// Its verdict on the guarantee with this id.
    #[must_use]
    pub fn verdict(&self, guarantee: &str) -> Option<&GuaranteeVerdict> {
        self.verdicts.iter().find(|verdict| verdict.guarantee == guarantee)
    }

    /// Acknowledged records that could not be looked for at the end of their run: any of them may be lost.
    #[must_use]
    pub fn unchecked(&self) -> u64 {
        self.verdict(FIRST_QUESTION).map_or(0, |verdict| self.figures.acked.saturating_sub(verdict.checked))
    }

    /// How many acknowledged records were lost, of those that are not [`unchecked`](Variant::unchecked); `None` if all are.
    #[must_use]
    pub fn lost(&self) -> Option<u64> {
        (self.figures.acked == 0 || self.unchecked() < self.figures.acked).then_some(self.figures.lost)
    }
}

/// The longest time for which nobody could write to a partition, in nanoseconds.
pub(crate) fn outage(variant: &Variant) -> u64 {
    variant.figures.longest_outage.as_ref().map_or(0, |outage| outage.end_ns.saturating_sub(outage.start_ns))
}

/// A percentile of end-to-end latency, of the consumer with the highest.
pub fn end_to_end(variant: &Variant, pick: fn(&Percentiles) -> u64) -> Option<u64> {
    variant.figures.end_to_end.values().map(pick).max()
}

pub(crate) fn was_down(variant: &Variant) -> bool {
    outage(variant) >= OUTAGE_MIN
}
