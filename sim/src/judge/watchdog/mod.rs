//! Watchdogs report harm that breaks no guarantee: a stall, needless work, or a decision that a correct cluster does not make.
//!
//! Their bounds follow from the settings, and are sums of every timeout that may have to pass. Time counts while no fault is
//! active ([`quiet`]), or while enough machines can reach each other ([`reach`]). They run only if an expectation asks for the measure `slow`.

mod conduct;
mod quiet;
mod reach;
mod refusals;
mod stalls;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::format;
use tribunal_scenario::Plan;

use super::measure::Measured;
use crate::run::RunOutcome;

/// What is watched.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Watchdog {
    /// A partition or a producer gets no acknowledgement.
    WriteStall,
    /// A consumer gets no record.
    ReadStall,
    /// A replica does not rejoin the ISR.
    ReplicaStall,
    /// A send has an unknown outcome, long after any fault.
    UnknownOutcome,
    /// A leader or an ISR changes, long after any fault.
    NeedlessElection,
    /// A group rebalances, long after any fault.
    NeedlessRebalance,
    /// A follower truncates its log again and again in one leader epoch.
    RepeatedTruncation,
    /// The controller elects a broker that it has fenced.
    FencedLeader,
    /// The sequence numbers of a producer have a gap.
    SequenceGap,
    /// A broker returns an error that nothing explains.
    NeedlessRefusal,
}

impl Watchdog {
    /// Its name in results.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Watchdog::WriteStall => "write-stall",
            Watchdog::ReadStall => "read-stall",
            Watchdog::ReplicaStall => "replica-stall",
            Watchdog::UnknownOutcome => "unknown-outcome",
            Watchdog::NeedlessElection => "needless-election",
            Watchdog::NeedlessRebalance => "needless-rebalance",
            Watchdog::RepeatedTruncation => "repeated-truncation",
            Watchdog::FencedLeader => "fenced-leader",
            Watchdog::SequenceGap => "sequence-gap",
            Watchdog::NeedlessRefusal => "needless-refusal",
        }
    }
}

/// The first thing that one watchdog has seen in a run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Alarm {
    /// Which one.
    pub watchdog: Watchdog,
    /// What it has seen, in a sentence.
    pub text: String,
}

/// A time in which a partition acknowledged no write, although enough brokers and controllers could reach each other.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Stall {
    /// How long it was.
    pub length: Duration,
    /// Where, when and during which faults, in a sentence.
    pub text: String,
}

/// One site of a run, as the watchdogs see it.
struct Watched<'r> {
    plan: &'r Plan,
    run: &'r RunOutcome,
    measured: &'r Measured,
    /// When the settings permitted harm that may last. Nothing after it counts.
    until: Option<Instant>,
    quiet: Vec<quiet::Quiet>,
}

/// Gives the sentence of an alarm.
type Watch = fn(&Watched<'_>) -> Option<String>;

const ALL: [(Watchdog, Watch); 10] = [
    (Watchdog::WriteStall, stalls::of_writes),
    (Watchdog::ReadStall, stalls::of_reads),
    (Watchdog::ReplicaStall, stalls::of_replicas),
    (Watchdog::UnknownOutcome, stalls::unknown_outcome),
    (Watchdog::NeedlessElection, conduct::needless_election),
    (Watchdog::NeedlessRebalance, conduct::needless_rebalance),
    (Watchdog::RepeatedTruncation, conduct::repeated_truncation),
    (Watchdog::FencedLeader, conduct::fenced_leader),
    (Watchdog::SequenceGap, conduct::sequence_gap),
    (Watchdog::NeedlessRefusal, refusals::needless_refusal),
];

fn sites<'r>(plan: &'r Plan, run: &'r RunOutcome, measured: &'r Measured) -> Vec<Watched<'r>> {
    let figures = if measured.sites.is_empty() { std::slice::from_ref(measured) } else { &measured.sites };
    let sites = plan.each_site().zip(run.each_site()).zip(figures).map(|((plan, run), measured)| {
        let plan = run.altered.as_deref().unwrap_or(plan);
        let until = quiet::permitted_harm(plan, run);
        Watched { plan, run, measured, until, quiet: quiet::of(run, until) }
    });
    sites.collect()
}

/// At most one alarm of each watchdog.
pub(crate) fn alarms(plan: &Plan, run: &RunOutcome, measured: &Measured) -> Vec<Alarm> {
    let sites = sites(plan, run, measured);
    let alarm =
        |(watchdog, watch): (Watchdog, Watch)| Some(Alarm { watchdog, text: sites.iter().find_map(watch)? });
    ALL.into_iter().filter_map(alarm).collect()
}

/// Why a part of a run is not watched, if one is not.
pub(crate) fn unwatched(plan: &Plan, run: &RunOutcome) -> Option<String> {
    let since = quiet::permitted_harm(run.altered.as_deref().unwrap_or(plan), run)?;
    Some(format!(
        "watchdogs were off from {} on, as the settings or the hardware can explain a stall after that",
        format::moment(since.as_nanos())
    ))
}

/// The measure `write-stall`; `None` if no such time lasted a second.
pub(crate) fn write_stall(plan: &Plan, run: &RunOutcome, measured: &Measured) -> Option<Stall> {
    sites(plan, run, measured).iter().filter_map(stalls::longest_of_writes).max()
}
