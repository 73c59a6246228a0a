//! The sizes of values in an OpenMessaging workload with `messageSizeDistribution`.

use tribunal_engine::rng::Rng;

/// The largest value.
pub(crate) const BYTES_MAX: u64 = 64 << 20;
/// OpenMessaging reads a weight as a Java `int`.
const WEIGHT_MAX: u64 = i32::MAX as u64;

/// Sizes that are drawn by weight.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sizes {
    /// Each size with the sum of its weight and those before it. It is not empty, and no weight is zero.
    summed: Vec<(u64, u64)>,
}

impl Sizes {
    /// Reads one entry, such as `256-1KB: 30`, as its size and its weight. OpenMessaging sends only the largest size of a range.
    pub(crate) fn entry(range: &str, weight: &str) -> Result<(u64, u64), String> {
        let bytes = |text: &str| {
            let text = text.trim().to_uppercase();
            let (number, unit) = [("KB", 1 << 10), ("MB", 1 << 20), ("B", 1), ("", 1)]
                .into_iter()
                .find_map(|(suffix, unit)| Some((text.strip_suffix(suffix)?, unit)))?;
            number.trim().parse::<u64>().ok()?.checked_mul(unit)
        };
        let ends = range.split_once('-').and_then(|(least, most)| bytes(least).zip(bytes(most)));
        let Some((_, most)) = ends.filter(|(least, most)| least <= most && *most <= BYTES_MAX) else {
            return Err(format!(
                "`{range}` must be a range of sizes such as `256-1KB`, up to {}MB",
                BYTES_MAX >> 20
            ));
        };
        let weight = weight.parse().ok().filter(|weight| *weight <= WEIGHT_MAX);
        weight
            .map(|weight| (most, weight))
            .ok_or_else(|| format!("the weight of `{range}` must be a whole number from 0 to {WEIGHT_MAX}"))
    }

    /// Takes sizes with their weights. `None` if no weight is above zero.
    pub(crate) fn new(entries: impl IntoIterator<Item = (u64, u64)>) -> Option<Sizes> {
        let summed = entries.into_iter().filter(|(_, weight)| *weight > 0).scan(0, |sum, (size, weight)| {
            *sum += weight;
            Some((size, *sum))
        });
        Some(Sizes { summed: summed.collect() }).filter(|sizes| !sizes.summed.is_empty())
    }

    fn total(&self) -> u64 {
        self.summed.last().map_or(1, |(_, sum)| *sum)
    }

    pub(crate) fn draw(&self, rng: &mut Rng) -> u64 {
        let drawn = rng.below(self.total());
        self.summed[self.summed.partition_point(|(_, sum)| *sum <= drawn)].0
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = u64> {
        self.summed.iter().map(|(size, _)| *size)
    }

    pub(crate) fn mean(&self) -> u64 {
        let before = std::iter::once(0).chain(self.summed.iter().map(|(_, sum)| *sum));
        let weighted =
            self.summed.iter().zip(before).map(|((size, sum), before)| *size as f64 * (sum - before) as f64);
        (weighted.sum::<f64>() / self.total() as f64).round() as u64
    }
}
