//! What is kept of a run: verdicts, answers to expectations, a few numbers.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::event::{ElectionReason, Event, LeaveReason};
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{Account, ClientImpact, ClientKind};
use tribunal_results::{Cause, Explanation};
use tribunal_scenario::expr::{Expr, Facts, Quantity, Value};
use tribunal_scenario::{Guarantee, Plan, Scenario};

use crate::checker;
use crate::evidence::view::{ClusterEventKind, Phase};
use crate::judge::chain::{loss_chains, signature};
use crate::judge::invariant::{self, Breach};
use crate::judge::measure::{FaultRecovery, Measured, Overload, RunFacts, by_firing, cause, decide, measure};
use crate::judge::promise::{self, Judgement, Verdict};
use crate::judge::watchdog::{self, Alarm};
use crate::judge::{sites, stored};
use crate::run::RunOutcome;

/// Examples kept of one guarantee in one run.
pub const EXAMPLES_MAX: usize = 3;

/// How much a run deserves to be shown; the first is shown first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Rank {
    /// A promise was broken.
    Broken,
    /// Something happened that a setting allows.
    Allowed,
    /// Nothing of the kind.
    Quiet,
}

/// What clients went through, in the order in which the headline ranks it. Of two runs, the worse one is shown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Severity([u64; 9]);

impl Severity {
    /// That of a run with this account.
    #[must_use]
    pub fn of(account: &Account) -> Severity {
        let (harm, clients) = (account.harm(), || account.clients.iter());
        let outages = clients().flat_map(|it| &it.outage).chain(&account.cluster.outage);
        Severity([
            harm.lost,
            harm.skipped + harm.dropped,
            harm.wrong + harm.reordered,
            clients().filter(|it| it.ended.is_some()).count() as u64,
            clients().filter_map(|it| Some(it.behind.as_ref()?.records)).max().unwrap_or(0),
            harm.failed,
            outages.map(|stop| stop.length_ns).max().unwrap_or(0),
            harm.repeated,
            account.longest_stop(),
        ])
    }
}

/// The verdict on one guarantee in one run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Judged {
    /// The guarantee.
    pub guarantee: Guarantee,
    /// The verdict.
    pub verdict: Verdict,
    /// How many things were looked at.
    pub checked: u64,
    /// What they are.
    #[serde(deserialize_with = "stored::unit")]
    pub unit: stored::Unit,
    /// How often it was violated.
    pub violated: u64,
    /// When first, as far as it has a moment.
    #[serde(with = "stored::moment")]
    pub first_at: Option<Instant>,
    /// The first violations, one sentence each.
    pub examples: Vec<String>,
    /// The setting because of which nothing is promised: if it held, that was luck.
    pub luck: Option<Cause>,
    /// The harm that the first violation follows from which is allowed as a consequence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows_from: Option<String>,
}

/// What a run answers to an expectation that is a condition.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ClaimAnswer {
    /// Index into [`Scenario::expectations`].
    pub expectation: usize,
    /// Whether the condition holds; `None` if the run does not say.
    pub holds: Option<bool>,
    /// The value of each quantity of the condition, from left to right.
    pub values: Vec<Option<Value>>,
    /// Why the run does not say, if other seeds must not decide in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// Where the time went, if a latency is above its bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// One time a fault fired, or that it never did, and how it was recovered from.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FaultFired {
    /// Its name.
    pub fault: String,
    /// Whether it fired.
    pub fired: bool,
    /// For a fault of disks: how many operations it changed, or bits it turned over.
    pub struck: Option<u64>,
    /// The recovery time; without end if it never came back.
    pub rto: Option<Duration>,
}

/// Things worth counting: a campaign that saw none of them proves little.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Seen {
    /// A leader was elected after the topic was created.
    LeaderChanges,
    /// One of them outside the ISR.
    UncleanElections,
    /// A replica cut its log.
    Truncations,
    /// A replica came back from a restart.
    Restarts,
    /// The controller fenced a broker.
    FencedBrokers,
    /// The ISR changed.
    IsrChanges,
    /// Recovery cut a damaged tail.
    DamagedTails,
    /// A log failed at the disk.
    DiskFailures,
    /// A consumer's position was set anew.
    PositionResets,
    /// A consumer group began to rebalance.
    Rebalances,
    /// A member was counted out because its session or its rebalance timeout had passed.
    ExpelledMembers,
    /// A partition of the offsets topic got another coordinator.
    CoordinatorMoves,
}

impl Seen {
    /// Each, with its words.
    pub const NAMED: &'static [(Seen, &'static str)] = &[
        (Seen::LeaderChanges, "leader changes"),
        (Seen::UncleanElections, "unclean elections"),
        (Seen::Truncations, "truncations"),
        (Seen::Restarts, "process restarts"),
        (Seen::FencedBrokers, "brokers fenced"),
        (Seen::IsrChanges, "ISR changes"),
        (Seen::DamagedTails, "corrupt log tails truncated during recovery"),
        (Seen::DiskFailures, "disk errors on partition logs"),
        (Seen::PositionResets, "consumer positions reset"),
        (Seen::Rebalances, "consumer group rebalances"),
        (Seen::ExpelledMembers, "group members timed out"),
        (Seen::CoordinatorMoves, "group coordinator changes"),
    ];
}

/// What is kept of a run.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RunSummary {
    /// Its seed.
    pub seed: u64,
    /// How much it deserves to be shown.
    pub rank: Rank,
    /// One verdict for each guarantee that was checked.
    pub judged: Vec<Judged>,
    /// The answers to the conditions among the expectations of this variant.
    pub answers: Vec<ClaimAnswer>,
    /// Every time a fault fired, in the order of the plan; one entry for a fault that never did.
    pub faults: Vec<FaultFired>,
    /// How often interesting things happened.
    pub seen: BTreeMap<Seen, u64>,
    /// Records handed to producers.
    pub sent: u64,
    /// Those that failed, or whose end nobody knows although their client lived on.
    pub unsent: u64,
    /// Acknowledged records.
    pub acked: u64,
    /// Whether at least half of the transactions could not be committed.
    #[serde(default)]
    pub uncommitted: bool,
    /// The longest time for which nobody could write to a partition.
    pub outage: Duration,
    /// The longest time for which records waited for a reader because of a timeout, and that timeout.
    #[serde(default)]
    pub read_wait: Option<(Duration, Explanation)>,
    /// The groups that have more work than they can do, by the name of their table.
    #[serde(default)]
    pub overloads: BTreeMap<String, Overload>,
    /// Lost records.
    pub lost: u64,
    /// Records that clients lost, skipped or dropped.
    pub missing: u64,
    /// How bad it was for clients.
    pub severity: Severity,
    /// Whether `send()` blocked in a client that kept up otherwise.
    pub has_blocked: bool,
    /// The kinds of clients that failed for good.
    pub failed_clients: Vec<ClientKind>,
    /// The kinds of clients that fell behind.
    pub slow_clients: Vec<ClientKind>,
    /// What the losses have in common, in short; empty without losses.
    pub signature: String,
    /// Hash over every event.
    pub trace_hash: u64,
    /// Number of events.
    pub event_count: u64,
    /// Virtual time of the run, in nanoseconds.
    pub simulated_ns: u64,
    /// Why the run ended early, if it did.
    pub abandoned: Option<String>,
    /// What the watchdogs report, if an expectation asks for it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alarms: Vec<Alarm>,
    /// The invariants that were violated, if an expectation asks for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub breaches: Vec<Breach>,
}

impl RunSummary {
    /// The verdict on a guarantee.
    #[must_use]
    pub fn judged(&self, guarantee: Guarantee) -> Option<&Judged> {
        self.judged.iter().find(|judged| judged.guarantee == guarantee)
    }
}

/// Measures a run, judges it, and sums it up.
pub(crate) fn judge<'r>(
    scenario: &Scenario,
    plan: &'r Plan,
    run: &'r RunOutcome,
) -> (Measured, Vec<Judgement<'r>>, RunSummary) {
    let (mut measured, judgements) = (measure(plan, run), promise::judge_all(plan, run));
    let conditions =
        plan.expectations.iter().filter_map(|index| scenario.expectations.get(*index)?.claim.condition());
    let asked: Vec<&Quantity> = conditions.flat_map(Expr::quantities).map(|(quantity, _)| quantity).collect();
    if asked.contains(&&Quantity::Slow) {
        measured.alarms = Some(watchdog::alarms(plan, run, &measured));
    }
    if asked.contains(&&Quantity::BrokenInvariants) {
        measured.breaches = Some(invariant::breaches(plan, run));
    }
    if asked.contains(&&Quantity::WriteStall)
        && run.each_site().any(|site| site.history.load_sends().next().is_some())
    {
        measured.write_stall = Some(watchdog::write_stall(plan, run, &measured).unwrap_or_default());
    }
    let summary = summarise(scenario, plan, run, &measured, &judgements);
    (measured, judgements, summary)
}

/// Keeps what a campaign needs of a run.
#[must_use]
pub fn summarise(
    scenario: &Scenario,
    plan: &Plan,
    run: &RunOutcome,
    measured: &Measured,
    judgements: &[Judgement<'_>],
) -> RunSummary {
    let judged: Vec<Judged> = judgements.iter().map(|judgement| judged(plan, run, judgement)).collect();
    let judged =
        if plan.sites.names.is_empty() { judged } else { sites::joined(plan, run, measured, judged) };
    let facts = RunFacts { run, measured };
    let answers = plan
        .expectations
        .iter()
        .filter_map(|index| Some((*index, scenario.expectations.get(*index)?.claim.condition()?)))
        .map(|(expectation, condition)| answer(plan, facts, expectation, condition))
        .collect();
    let (lost, account) = (measured.lost.unwrap_or(0), &measured.impact.whole);
    RunSummary {
        seed: run.seed,
        rank: rank(&judged),
        judged,
        answers,
        faults: faults(run, measured),
        seen: seen(run),
        sent: measured.counts.sent,
        unsent: (measured.counts.failed + measured.counts.unknown).saturating_sub(
            measured.refusals.iter().filter(|one| one.is(&Cause::ClientDied)).map(|one| one.sends).sum(),
        ),
        acked: measured.counts.acked,
        uncommitted: measured.transactions.mostly_failed(),
        outage: measured.longest_outage().map_or(Duration::ZERO, |(_, span)| span.length()),
        read_wait: measured.longest_read_wait(),
        overloads: measured
            .groups
            .iter()
            .filter_map(|(name, group)| Some((name.clone(), group.overload.clone()?)))
            .collect(),
        lost,
        missing: account.total(ClientImpact::missing),
        severity: Severity::of(account),
        failed_clients: account
            .clients
            .iter()
            .filter(|client| client.has_failed())
            .map(|client| client.kind)
            .collect(),
        has_blocked: account.clients.iter().any(|client| client.blocked.is_some() && client.behind.is_none()),
        slow_clients: account
            .clients
            .iter()
            .filter(|client| client.behind.is_some())
            .map(|client| client.kind)
            .collect(),
        signature: signature_of(plan, run, judgements),
        trace_hash: run.trace_hash,
        event_count: run.event_count,
        simulated_ns: measured.end.as_nanos(),
        abandoned: run.abandoned.clone(),
        alarms: measured.alarms.clone().unwrap_or_default(),
        breaches: measured.breaches.clone().unwrap_or_default(),
    }
}

/// The first violations are those that decide: a broken promise before what a setting allows.
pub(super) fn judged(plan: &Plan, run: &RunOutcome, judgement: &Judgement<'_>) -> Judged {
    let finding = judgement.finding;
    let broken = judgement.verdict == Verdict::Broken;
    let all = finding.violations.iter().zip(&judgement.allowed_by);
    let decisive =
        all.filter(|(_, allowed_by)| allowed_by.is_none() == broken).map(|(violation, _)| violation);
    Judged {
        guarantee: finding.guarantee,
        verdict: judgement.verdict.clone(),
        checked: finding.checked,
        unit: finding.unit,
        violated: finding.violated(),
        luck: checker::of(finding.guarantee).unpromised(run.altered.as_deref().unwrap_or(plan)),
        follows_from: judgement
            .follows_from
            .iter()
            .flatten()
            .next()
            .map(|entry| run.ledger.entry(*entry).in_words(&run.faults)),
        first_at: decisive.clone().next().and_then(|violation| violation.at),
        examples: decisive.take(EXAMPLES_MAX).map(|violation| violation.text.clone()).collect(),
    }
}

fn answer(plan: &Plan, facts: RunFacts<'_>, expectation: usize, condition: &Expr) -> ClaimAnswer {
    let (holds, doubt) = match decide(plan, facts, condition) {
        Ok(holds) => (holds, None),
        Err(why) => (None, Some(why)),
    };
    let values = condition.quantities().into_iter().map(|(quantity, window)| facts.value(quantity, window));
    let cause = if holds == Some(false) { cause(plan, facts, condition) } else { None };
    ClaimAnswer { expectation, holds, values: values.collect(), doubt, cause }
}

/// That of a run with these verdicts.
#[must_use]
pub fn rank(judged: &[Judged]) -> Rank {
    let one = |judged: &Judged| match judged.verdict {
        Verdict::Broken => Rank::Broken,
        Verdict::Allowed(_) => Rank::Allowed,
        Verdict::Held | Verdict::Undecided { .. } | Verdict::NotTested { .. } => Rank::Quiet,
    };
    judged.iter().map(one).min().unwrap_or(Rank::Quiet)
}

fn faults(run: &RunOutcome, measured: &Measured) -> Vec<FaultFired> {
    let recovery = by_firing(&measured.recoveries);
    run.faults
        .iter()
        .map(|fault| FaultFired {
            fault: fault.name.clone(),
            fired: fault.began.is_some(),
            struck: fault.struck,
            rto: measured
                .across
                .rto
                .get(&fault.name)
                .copied()
                .or_else(|| recovery(fault).and_then(FaultRecovery::rto)),
        })
        .collect()
}

fn seen(run: &RunOutcome) -> BTreeMap<Seen, u64> {
    let mut counts: BTreeMap<Seen, u64> = Seen::NAMED.iter().map(|(seen, _)| (*seen, 0)).collect();
    let mut count = |seen: Seen, times: u64| *counts.entry(seen).or_default() += times;
    let load = run.began(Phase::Load).unwrap_or(Instant::START);
    for cluster_event in run
        .each_site()
        .flat_map(|site| &site.view.cluster_events)
        .filter(|cluster_event| cluster_event.at >= load)
    {
        match &cluster_event.what {
            ClusterEventKind::Event(Event::LeaderElected { leader: Some(_), reason, .. }) => {
                if *reason != ElectionReason::Created {
                    count(Seen::LeaderChanges, 1);
                }
                if *reason == ElectionReason::Unclean {
                    count(Seen::UncleanElections, 1);
                }
            }
            ClusterEventKind::Event(Event::Truncated { .. }) => count(Seen::Truncations, 1),
            ClusterEventKind::Event(Event::BrokerFenced { .. }) => count(Seen::FencedBrokers, 1),
            ClusterEventKind::Event(Event::IsrChanged { .. }) => count(Seen::IsrChanges, 1),
            ClusterEventKind::Event(Event::RecoveryCut { reason, .. }) if *reason != Event::MISSING_START => {
                count(Seen::DamagedTails, 1);
            }
            ClusterEventKind::Event(Event::StorageFailed { .. }) => count(Seen::DiskFailures, 1),
            ClusterEventKind::Event(Event::GroupRebalanceBegan { .. }) => count(Seen::Rebalances, 1),
            ClusterEventKind::Event(Event::GroupMemberLeft {
                why: LeaveReason::SessionTimedOut | LeaveReason::RebalanceTimedOut,
                ..
            }) => count(Seen::ExpelledMembers, 1),
            ClusterEventKind::Event(Event::GroupsLoaded { .. }) => count(Seen::CoordinatorMoves, 1),
            ClusterEventKind::Started => count(Seen::Restarts, 1),
            _ => {}
        }
    }
    let resets = run.history.readers.iter().map(|reader| reader.resets.len() as u64);
    let of_members = run.history.members.iter().map(|life| life.resets.len() as u64);
    count(Seen::PositionResets, resets.chain(of_members).sum());
    counts
}

/// What the first loss comes down to: seeds that lose records in the same way share it.
fn signature_of(plan: &Plan, run: &RunOutcome, judgements: &[Judgement<'_>]) -> String {
    let losses = promise::on(judgements, Guarantee::NoAckedRecordLost);
    let chains = losses.map(|losses| loss_chains(plan, run, losses, 1).chains).unwrap_or_default();
    chains.first().map(signature).unwrap_or_default()
}
