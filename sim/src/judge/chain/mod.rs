//! How acknowledged records were lost: from the acknowledgement over the fault and the election to the cut.
//!
//! Everything is read from what machines and clients said in the run; nothing is run again. What cannot be known
//! is left out rather than guessed: a record sent with acks=0 has no offset unless a reader saw it, or a batch has the
//! checksum of its content. The plan's protocol may be a planted bug; the rule then says which step broke the protocol.

mod cause;
mod grid;
mod steps;
#[cfg(test)]
mod tests;
mod trace;

pub use cause::{BrokerFailure, LossCause, Removal};
pub use grid::{GridCell, GridMoment, GridRow, OffsetGrid};
pub use steps::ChainStep;
use trace::Trace;
pub(crate) use trace::log_at;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::message::Acks;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;

use crate::checker::AllowedBy;
use crate::checker::no_acked_record_lost::Lost;
use crate::evidence::history::RecordId;
use crate::judge::promise::Judgement;
use crate::run::RunOutcome;

/// The lost records of one run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Losses {
    /// How many acknowledged records were lost.
    pub total: u64,
    /// The chains of the first of them, by the time of the acknowledgement.
    pub chains: Vec<LossChain>,
    /// The replicas around the first of these losses that has an offset.
    pub grid: Option<OffsetGrid>,
}

/// How one acknowledged record was lost.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LossChain {
    /// The record.
    pub record: RecordId,
    /// Name of the producer that was told that it is written.
    pub producer: String,
    /// Where it went.
    pub partition: TopicPartition,
    /// The offset the acknowledgement named, or at which a reader saw it; none if nobody knows it.
    pub offset: Option<Offset>,
    /// What the producer waited for.
    pub acks: Acks,
    /// When the producer got the acknowledgement.
    pub acked_at: Instant,
    /// Broker that acknowledged it; none if no broker is known to have had it.
    pub acked_by: Option<NodeId>,
    /// Leader epoch it was written in.
    pub epoch: Option<LeaderEpoch>,
    /// The ISR at the acknowledgement, as the leader knew it.
    pub isr: Vec<NodeId>,
    /// Replicas that held it at the acknowledgement.
    pub held_by: Vec<NodeId>,
    /// What happened, by time.
    pub steps: Vec<ChainStep>,
    /// What let it happen: the course of events, and the setting that allows it, which is the verdict's.
    pub rule: String,
    /// The course of events as a class.
    pub cause: LossCause,
    /// What struck the broker that had acknowledged.
    pub failure: BrokerFailure,
    /// What removed the last copies.
    pub removal: Removal,
}

/// The lost records of a run as they were judged, with the chains of at most `kept_max` of them.
#[must_use]
pub fn loss_chains(plan: &Plan, run: &RunOutcome, judgement: &Judgement<'_>, kept_max: usize) -> Losses {
    let violations = &judgement.finding.violations;
    let all: Vec<Lost<'_>> = violations.iter().filter_map(|one| Lost::of(&run.history, one)).collect();
    let traces: Vec<Trace<'_>> = all.iter().take(kept_max).map(|lost| Trace::of(plan, run, lost)).collect();
    let judged = all.iter().zip(&judgement.allowed_by).zip(&traces);
    let chains = judged
        .map(|((lost, allowed_by), trace)| chain(plan, run, lost, trace, allowed_by.as_ref()))
        .collect();
    let grid = traces.iter().find_map(|trace| grid::grid(run, trace, &all));
    Losses { total: all.len() as u64, chains, grid }
}

fn chain(
    plan: &Plan,
    run: &RunOutcome,
    lost: &Lost<'_>,
    trace: &Trace<'_>,
    allowed_by: Option<&AllowedBy>,
) -> LossChain {
    let acked_at = lost.send.completed.unwrap_or(lost.send.invoked);
    let has_expired = trace.deletion.is_none() && lost.has_expired(&run.finished(plan));
    let cause = if has_expired { LossCause::TombstoneExpired } else { cause::cause(lost, trace) };
    LossChain {
        record: lost.send.record,
        producer: lost.producer.name.clone(),
        partition: lost.partition.clone(),
        offset: trace.offset,
        acks: lost.producer.acks,
        acked_at,
        acked_by: trace.given.as_ref().map(|given| given.broker),
        epoch: trace.epoch,
        isr: trace.given.as_ref().map(|given| given.isr.to_vec()).unwrap_or_default(),
        held_by: trace.held_by.clone(),
        steps: steps::steps(run, lost, trace),
        rule: cause::rule(plan, lost, trace, cause, allowed_by),
        cause,
        failure: trace.failure(),
        removal: trace.removal(),
    }
}

/// A short class of a chain, to group the seeds that lose records in the same way: "acknowledged by the leader
/// alone, leader crashed, truncated on return".
#[must_use]
pub fn signature(chain: &LossChain) -> String {
    [chain.cause.words(), chain.failure.words(), chain.removal.words()]
        .into_iter()
        .filter(|words| !words.is_empty())
        .collect::<Vec<&str>>()
        .join(", ")
}
