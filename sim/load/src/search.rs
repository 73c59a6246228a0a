//! Whether a step of the search for the highest rate has passed on a real cluster.

use tribunal_results::artifact::Limit;
use tribunal_results::format;
use tribunal_sim::campaign::search::Bound;
use tribunal_sim::judge::promise::Verdict;

use crate::result::Judgement;

/// The records of so many seconds can be in flight at the end of a step, within these shares of its records.
const IN_FLIGHT: (f64, (f64, f64)) = (0.5, (0.01, 0.1));

/// And so many more, because at a low rate each record is a large share.
const IN_FLIGHT_RECORDS: u64 = 10;

/// Why a step has failed, and what the limit was; `None` if it has passed.
pub(crate) fn failure(bound: &Bound, step: &Judgement<'_>, confirms: bool) -> Option<(String, Limit)> {
    let run = step.run;
    let unsound = step
        .verdicts
        .iter()
        .find(|judged| !matches!(judged.verdict, Verdict::Held | Verdict::NotTested { .. }));
    if let Some(judged) = unsound {
        return Some((format!("{} did not hold, or is undecided", judged.guarantee), Limit::Stopped));
    } else if run.is_over_budget {
        return Some(("reached the byte budget".to_owned(), Limit::ByteBudget));
    } else if run.is_interrupted || run.stopped.is_some() {
        return Some((run.stopped.clone().unwrap_or_else(|| "interrupted".to_owned()), Limit::Stopped));
    }
    let (scheduled, achieved) = (run.total(|it| it.scheduled), run.total(|it| it.achieved.0));
    let failed = run.total(|it| it.counts.failed + it.counts.unknown - it.unanswered);
    let (seconds, (least, most)) = IN_FLIGHT;
    let in_flight = (seconds / run.load().length().as_secs_f64()).clamp(least, most);
    let quantities = bound.quantities();
    let (why, limit) = if failed > 0 {
        (format!("{} failed", format::plural(failed, "send")), Limit::Cluster)
    } else if ((achieved + IN_FLIGHT_RECORDS) as f64) < scheduled as f64 * (1.0 - in_flight) {
        (format!("only {} acknowledged", format::share(achieved, scheduled)), Limit::Cluster)
    } else if step.has_lag_grown() {
        ("lag grew".to_owned(), Limit::Consumers)
    } else if let Some(values) = bound.missed(step) {
        if quantities.iter().any(|(quantity, window)| step.generators_share(quantity, *window).is_some())
            && run.throttled().is_zero()
        {
            return Some((format!("{values}, in part in the generator"), Limit::Generator));
        }
        (values, Limit::Cluster)
    } else {
        return bound
            .unconfirmed(|quantity, window| confirms && step.lacks_samples(quantity, window), "--duration");
    };
    Some(match &step.generator_limit {
        _ if !run.throttled().is_zero() => (format!("{why}; throttled"), Limit::Quota),
        Some(generator) => (format!("{why}; generator: {generator}"), Limit::Generator),
        None => (why, limit),
    })
}
