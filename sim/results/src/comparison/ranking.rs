//! The rule that ranks variants. It knows figures only: neither what they measure nor how they are worded.

/// What a criterion is about, the most important first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    Safety,
    Availability,
    Latency,
}

const PRIORITIES: [Priority; 3] = [Priority::Safety, Priority::Availability, Priority::Latency];

/// The runs of one variant on one criterion. Smaller is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Figure {
    pub(super) median: u64,
    pub(super) worst: u64,
}

/// The largest difference that does not matter: the larger of the two.
#[derive(Clone, Copy, Debug)]
pub(super) struct Margin {
    pub(super) percent: u64,
    pub(super) absolute: u64,
}

/// All variants on one criterion.
#[derive(Clone, Debug)]
pub(super) struct Column {
    pub(super) priority: Priority,
    pub(super) margin: Margin,
    /// One for each variant. A variant without a figure is neither better nor worse than any other.
    pub(super) figures: Vec<Option<Figure>>,
}

impl Column {
    /// Whether the median run of `other` is a tenth worse than every run of `one`, and worse than its median by more than the
    /// margin.
    pub(super) fn is_better(&self, one: usize, other: usize) -> bool {
        let (Some(one), Some(other)) = (self.figures[one], self.figures[other]) else { return false };
        let median = u128::from(one.median);
        let margin = (median * u128::from(self.margin.percent) / 100).max(self.margin.absolute.into());
        let other = u128::from(other.median);
        other * 10 > u128::from(one.worst) * 11 && other > median + margin
    }
}

/// The result of a comparison. Variants are indexes, in ascending order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ranking {
    /// These are recommended, and do not differ from each other.
    Best(Vec<usize>),
    /// No variant is the best, and the choice is between these.
    TradeOff(Vec<usize>),
    /// No two variants differ.
    Tie,
}

/// Ranks `count` variants. Each priority in turn keeps the variants that none of the remaining ones is better than.
///
/// Ties are not transitive: A can tie with B and B with C, while A is better than C. So a variant that was dropped can still
/// dominate one that remains, and dominance can form a cycle. A dominated variant is not recommended even then.
pub(super) fn rank(count: usize, columns: &[Column]) -> Ranking {
    let all: Vec<usize> = (0..count).collect();
    let everything: Vec<&Column> = columns.iter().collect();
    let mut remaining = all.clone();
    for priority in PRIORITIES {
        let these: Vec<&Column> = columns.iter().filter(|column| column.priority == priority).collect();
        let unbeaten = without(&remaining, &remaining, |other, one| is_better(&these, other, one));
        if unbeaten.is_empty() {
            return trade_off(remaining, &these);
        }
        remaining = unbeaten;
    }
    match without(&remaining, &all, |other, one| dominates(&everything, other, one)) {
        best if best.len() == count => Ranking::Tie,
        best if best.is_empty() => trade_off(all, &everything),
        best => Ranking::Best(best),
    }
}

fn trade_off(variants: Vec<usize>, columns: &[&Column]) -> Ranking {
    let sides = without(&variants, &variants, |other, one| dominates(columns, other, one));
    Ranking::TradeOff(if sides.len() > 1 { sides } else { variants })
}

/// The `variants` that none of `others` beats.
fn without(variants: &[usize], others: &[usize], beats: impl Fn(usize, usize) -> bool) -> Vec<usize> {
    variants.iter().copied().filter(|one| !others.iter().any(|other| beats(*other, *one))).collect()
}

/// Whether `one` is better than `other` on some criterion.
fn is_better(columns: &[&Column], one: usize, other: usize) -> bool {
    columns.iter().any(|column| column.is_better(one, other))
}

/// Whether `one` is at least as good as `other` on every criterion, and better on one.
fn dominates(columns: &[&Column], one: usize, other: usize) -> bool {
    is_better(columns, one, other) && !is_better(columns, other, one)
}

#[cfg(test)]
mod tests;
