//! One run, as the page shows it.

mod connectors;
mod group_story;
mod groups;
mod incidents;
mod isr;
mod isr_story;
mod lag;
mod lanes;
mod loss;
mod metrics;
mod percentiles;
mod playback;
mod replay;
mod result_story;
mod sites;
mod stops;
mod story;
mod transaction_story;
mod windows;

pub use groups::figures as group_figures;
pub use incidents::incidents;
pub use percentiles::percentiles;
pub use replay::{command, hash_text, quoted, replay_command};
pub use stops::stop_lanes;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{Exhibit, FaultBand, Outage, Phase as PhaseBand, Recovery};
use tribunal_scenario::action::Action;
use tribunal_scenario::{Plan, Scenario};

use super::summary::{Rank, RunSummary};
use crate::evidence::view::{ClusterEventKind, Phase};
use crate::judge::measure::{Measured, active};
use crate::judge::promise::{Judgement, judge_all};
use crate::run::RunOutcome;

/// Windows the charts over time divide a run into.
pub const WINDOWS: u64 = 200;

/// What the page shows of a run.
#[must_use]
pub fn exhibit(
    scenario: &Scenario,
    plan: &Plan,
    run: &RunOutcome,
    measured: &Measured,
    summary: &RunSummary,
    judgements: &[Judgement<'_>],
) -> Exhibit {
    let whole = Part { plan, run, measured };
    let why = why(scenario, summary);
    if plan.sites.names.is_empty() {
        return of_site(whole, whole, why.to_owned(), judgements);
    }
    let shown = super::sites::shown(plan, run, measured);
    let (plan, run) = plan.each_site().zip(run.each_site()).nth(shown).unwrap_or((plan, run));
    let why = format!("{why}; the brokers and consumer groups are those of site {}", plan.sites.name());
    let mut exhibit =
        of_site(Part { plan, run, measured: &measured.sites[shown] }, whole, why, &judge_all(plan, run));
    run.history.across.lost.iter().for_each(|(at, _)| sites::leave_down(&mut exhibit, at.as_nanos()));
    exhibit.metrics.sites = sites::tracks(whole.plan, whole.run, exhibit.window_ns);
    exhibit
}

/// A run, or one site of it.
#[derive(Clone, Copy)]
struct Part<'a> {
    plan: &'a Plan,
    run: &'a RunOutcome,
    measured: &'a Measured,
}

/// Brokers and groups are those of one `site`. Writes, stops and the account are of the `whole` run.
fn of_site(site: Part<'_>, whole: Part<'_>, why: String, judgements: &[Judgement<'_>]) -> Exhibit {
    let Part { plan, run, measured } = site;
    let duration_ns = measured.end.as_nanos().max(1);
    let window_ns = duration_ns.div_ceil(WINDOWS);
    let losses = loss::chains(plan, run, judgements);
    let story = story::story(site, whole.measured, judgements);
    let brokers = lanes::lanes(plan, run, measured.end);
    let found = playback::Found { story: &story, losses: &losses, brokers: &brokers };
    let playback = playback::playback(site, whole, judgements, &found);
    Exhibit {
        seed: run.seed,
        why,
        reproduce: replay_command("report.html", &plan.label, run.seed),
        event_hash: hash_text(run.trace_hash),
        duration_ns,
        phases: phases(run, measured),
        faults: faults(plan, run, measured),
        brokers,
        isr: isr::tracks(plan, run),
        window_ns,
        outcomes: windows::outcomes(whole.run, window_ns),
        outages: outages(whole.measured),
        latency: windows::latency(whole.run, window_ns),
        lag: lag::tracks(plan, run, window_ns, duration_ns),
        groups: groups::tracks(plan, run, measured.end),
        metrics: metrics::of(&run.metrics, connectors::tracks(run, window_ns)),
        recoveries: recoveries(plan, run, measured),
        losses: loss::losses(&losses),
        story,
        playback,
        impact: whole.measured.impact.whole.clone(),
        stops: stops::lanes(whole.measured, window_ns),
    }
}

fn why(scenario: &Scenario, summary: &RunSummary) -> &'static str {
    match summary.rank {
        _ if scenario.run.seeds.len() == 1 => "the only seed",
        Rank::Broken if summary.lost > 0 => "the first seed that broke a guarantee and lost a record",
        Rank::Broken => "the first seed that broke a guarantee",
        Rank::Allowed if summary.lost > 0 => "the run that lost most records, which a setting allows",
        Rank::Allowed => "the worst run with a violation that a setting allows",
        Rank::Quiet => "the run that was worst for clients: none violated a guarantee",
    }
}

fn phases(run: &RunOutcome, measured: &Measured) -> Vec<PhaseBand> {
    let ends = run.phases.iter().skip(1).map(|(_, at)| *at).chain([measured.end]);
    let bands = run.phases.iter().zip(ends).filter(|((phase, _), _)| *phase != Phase::Done);
    bands
        .map(|((phase, start), end)| PhaseBand {
            name: phase.to_string(),
            start_ns: start.as_nanos(),
            end_ns: end.as_nanos(),
        })
        .collect()
}

fn faults(plan: &Plan, run: &RunOutcome, measured: &Measured) -> Vec<FaultBand> {
    let mut bands: Vec<FaultBand> = run
        .faults
        .iter()
        .filter_map(|fault| {
            let span = active(fault, measured.end)?;
            let action = fault.planned(plan).map(|(_, injection)| &injection.action);
            Some(FaultBand {
                name: fault.label(),
                action: action.map_or("", Action::name).to_owned(),
                target: fault.targets.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
                start_ns: span.start.as_nanos(),
                end_ns: span.end.as_nanos(),
                hardware: action.map_or_else(String::new, |action| action.hardware().to_string()),
                struck: fault.struck,
            })
        })
        .collect();
    bands.sort_by_key(|band| band.start_ns);
    bands
}

fn outages(measured: &Measured) -> Vec<Outage> {
    let all = measured.outages.iter().map(|outage| Outage {
        who: outage.partition.to_string(),
        start_ns: outage.span.start.as_nanos(),
        end_ns: outage.span.end.as_nanos(),
    });
    let mut outages: Vec<Outage> = all.collect();
    outages.sort_by(|a, b| (a.start_ns, &a.who).cmp(&(b.start_ns, &b.who)));
    outages
}

fn recoveries(plan: &Plan, run: &RunOutcome, measured: &Measured) -> Vec<Recovery> {
    let nanos = |at: Option<Instant>| at.map(Instant::as_nanos);
    let one = |(recovery, caught_up): (&crate::judge::measure::FaultRecovery, _)| Recovery {
        fault: recovery.label.clone(),
        start_ns: recovery.began.as_nanos(),
        detected_ns: nanos(recovery.detected),
        new_leader_ns: nanos(recovery.new_leader),
        first_ack_ns: nanos(recovery.first_ack),
        isr_full_ns: nanos(recovery.isr_full),
        lag_zero_ns: nanos(caught_up),
    };
    measured.recoveries.iter().zip(lag::caught_up(plan, run, &measured.recoveries)).map(one).collect()
}

/// Whether a happening is about a process of that id.
fn is_process(what: &ClusterEventKind) -> bool {
    matches!(
        what,
        ClusterEventKind::Started
            | ClusterEventKind::Crashed
            | ClusterEventKind::Stopped
            | ClusterEventKind::PowerLost
            | ClusterEventKind::Paused
            | ClusterEventKind::Resumed
    )
}
