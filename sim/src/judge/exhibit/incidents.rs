//! What each fault of a run really did, for the comparison with alerts.

use tribunal_alerts::{CONSUMER_DELAY_MIN_NS, Incident};
use tribunal_engine::time::Instant;

use super::{WINDOWS, lag};
use crate::judge::measure::{FaultRecovery, Measured, active, losses_by_firing};
use crate::run::RunOutcome;
use crate::scenario::Plan;

/// By start.
pub(crate) fn incidents(plan: &Plan, run: &RunOutcome, measured: &Measured) -> Vec<Incident> {
    let end_ns = measured.end.as_nanos().max(1);
    let window_ns = end_ns.div_ceil(WINDOWS);
    let lag = lag::tracks(plan, run, window_ns, end_ns);
    let oldest = |from: u64, to: u64| {
        let windows = lag.iter().flat_map(|track| &track.windows);
        let within = windows.filter(|window| (from..to).contains(&(window.start_ns + window_ns)));
        within.map(|window| window.age_ns).max().unwrap_or(0)
    };
    let first_fault = measured.recoveries.iter().map(|recovery| recovery.began.as_nanos()).min().unwrap_or(0);
    let usual_age = oldest(0, first_fault);
    let losses = losses_by_firing(plan, run);
    let of_fault = |(recovery, caught_up): (&FaultRecovery, Option<Instant>)| {
        let index =
            run.faults.iter().position(|one| one.name == recovery.fault && one.firing == recovery.firing)?;
        let span = active(&run.faults[index], measured.end)?;
        let (lost, outage) = (losses.get(&Some(index)), measured.outage_by_firing.get(&recovery.label));
        let ends = [
            recovery.first_ack,
            recovery.isr_full,
            caught_up,
            outage.map(|span| span.end),
            lost.map(|lost| lost.1),
        ];
        let recovered_ns =
            ends.into_iter().flatten().fold(recovery.gone.max(span.end), Instant::max).as_nanos();
        let start_ns = span.start.as_nanos();
        let delay = oldest(start_ns, recovered_ns + window_ns).saturating_sub(usual_age);
        // A delay that an earlier fault has caused goes on growing during this one.
        let was_delayed =
            oldest(start_ns.saturating_sub(window_ns), start_ns) >= usual_age + CONSUMER_DELAY_MIN_NS;
        Some(Incident {
            fault: recovery.fault.clone(),
            active_ns: span.start.as_nanos()..span.end.as_nanos(),
            recovered_ns,
            lost: lost.map_or(0, |lost| lost.0),
            lost_at_ns: lost.map_or(0, |lost| lost.1.as_nanos()),
            outage_ns: outage.map_or(0, |span| span.end.as_nanos() - span.start.as_nanos()),
            consumer_delay_ns: if was_delayed { 0 } else { delay },
        })
    };
    let caught_up = lag::caught_up(plan, run, &measured.recoveries);
    let mut incidents: Vec<Incident> =
        measured.recoveries.iter().zip(caught_up).filter_map(of_fault).collect();
    incidents.extend(losses.get(&None).map(|(lost, at)| Incident {
        active_ns: at.as_nanos()..at.as_nanos(),
        recovered_ns: end_ns,
        lost: *lost,
        lost_at_ns: at.as_nanos(),
        ..Incident::default()
    }));
    incidents.sort_by_key(|incident| incident.active_ns.start);
    incidents
}
