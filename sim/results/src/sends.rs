//! Sends that failed: how many, and why.

use crate::artifact::{Figures, Refusal};
use crate::{Cause, format};

/// From this share of sends on, in thousandths, it counts that they fail.
pub(crate) const FAILED_MIN: u64 = 10;

/// The sends that failed, or whose end nobody knows, in thousandths.
pub(crate) fn failed_share(figures: &Figures) -> u64 {
    let (failed, all) = failed_of(figures);
    let share = (u128::from(failed) * 1_000).checked_div(u128::from(all)).unwrap_or(0);
    u64::try_from(share).unwrap_or(u64::MAX)
}

/// The sends that failed, or whose end nobody knows, and all there were.
pub(crate) fn failed_of(figures: &Figures) -> (u64, u64) {
    let failed = format::total([figures.failed, figures.unknown]);
    (failed, format::total([figures.acked, failed]))
}

/// Why most sends failed. While a partition has too few replicas its producers also see leaders move: of reasons that are
/// about as frequent, the one with a setting explains the others.
pub(crate) fn main_refusal(figures: &Figures) -> Option<&Refusal> {
    let first = figures.refusals.first()?;
    let explains = |refusal: &&Refusal| refusal.has_setting("min.insync.replicas");
    Some(figures.refusals.iter().filter(|one| one.sends >= first.sends / 2).find(explains).unwrap_or(first))
}

/// `: NOT_ENOUGH_REPLICAS`. Artifacts of all versions store the same words for [`Cause::RunEnded`], so they are changed only when shown.
pub(crate) fn because(refusal: &Refusal) -> String {
    match refusal.is(&Cause::RunEnded) {
        true => ": no response before the run ended".to_owned(),
        false => format!(": {}", refusal.why),
    }
}
