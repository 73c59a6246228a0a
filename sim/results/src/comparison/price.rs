//! What one variant costs in latency and outage, compared with another.

use crate::artifact::{Percentiles, Variant};
use crate::format;
use crate::variant::end_to_end;

/// What `min.insync.replicas` rests on when the last replicas in sync lose their power.
pub const ELIGIBLE_REPLICAS: &str = "To protect against power failures, min.insync.replicas needs eligible \
    leader replicas (eligible.leader.replicas.version=1), which only clusters created with Kafka 4.1 or \
    later have by default.";

/// Whether an outage, in nanoseconds, is so much longer than another that it matters.
#[must_use]
pub fn much_longer(outage: u64, than: u64) -> bool {
    outage / 3 >= than / 2 && outage.saturating_sub(than) >= 3_000_000_000
}

pub(super) fn p50(variant: &Variant) -> u64 {
    variant.figures.latency.all.p50_ns
}

/// What the better variant costs, outside faults where there are figures of both.
pub(super) fn price(
    dear_one: &Variant,
    (name, cheap): (&str, &Variant),
    outages: (u64, u64),
) -> Option<String> {
    let outside = |variant: &Variant| variant.figures.latency.outside_faults;
    let both = outside(dear_one).samples > 0 && outside(cheap).samples > 0;
    let figures = |variant: &Variant| if both { outside(variant) } else { variant.figures.latency.all };
    let (dear, other) = (figures(dear_one), figures(cheap));
    let latency = (dear.samples > 0 && other.samples > 0)
        .then_some([(dear.p50_ns, other.p50_ns), (dear.p99_ns, other.p99_ns)]);
    let price = price_of(latency, outages)?;
    let results = match (result_time(dear_one), result_time(cheap)) {
        (Some(dear), Some(cheap)) => format!(
            "; input-to-output latency: p50 {}, p99 {}",
            format::difference(dear.p50_ns, cheap.p50_ns),
            format::difference(dear.p99_ns, cheap.p99_ns)
        ),
        _ => later_reads(dear_one, cheap).unwrap_or_default(),
    };
    let compared = if latency.is_some() { "Produce latency compared" } else { "Compared" };
    Some(format!("{compared} with {name}: {price}{results}."))
}

/// `; end-to-end latency: p50 +2.40 s`, if the latency of writes does not explain it: readers wait for long transactions, too.
fn later_reads(dear_one: &Variant, cheap: &Variant) -> Option<String> {
    let (dear, other) = (end_to_end(dear_one, |all| all.p50_ns)?, end_to_end(cheap, |all| all.p50_ns)?);
    let explained = other.saturating_add(p50(dear_one).saturating_sub(p50(cheap)));
    (dear / 2 > explained).then(|| format!("; end-to-end latency: p50 {}", format::difference(dear, other)))
}

/// How long it takes from a record to the result that a group writes for it; the slowest group counts.
fn result_time(variant: &Variant) -> Option<&Percentiles> {
    let times = variant.figures.groups.iter().filter_map(|group| group.result_time.as_ref());
    times.filter(|time| time.samples > 0).max_by_key(|time| time.p50_ns)
}

/// What one choice costs against another: latency at p50 and p99, outside faults, and a partition that cannot be written for
/// much longer. Each pair is the one and the other, in nanoseconds. With `latency`, the text is meant to follow `Produce latency:`.
#[must_use]
pub fn price_of(latency: Option<[(u64, u64); 2]>, (outage, other): (u64, u64)) -> Option<String> {
    // The histogram's steps and the order of events make so much of a difference by themselves.
    let is_none = |(one, other): &(u64, u64)| *one <= other + other / 50;
    let latency = latency.map(|pairs| match pairs {
        _ if pairs.iter().all(is_none) => "no significant increase".to_owned(),
        [p50, p99] => {
            format!("p50 {}, p99 {}", format::difference(p50.0, p50.1), format::difference(p99.0, p99.1))
        }
    });
    let outage = much_longer(outage, other).then(|| {
        format!("the longest outage is {} instead of {}", format::duration(outage), format::duration(other))
    });
    let parts: Vec<String> = [latency, outage].into_iter().flatten().collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}
