//! The steps of a chain, by time, each with a sentence.

use tribunal_engine::event::ElectionReason;
use tribunal_engine::id::NodeId;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::StepKind;

use super::cause::brokers;
use super::trace::{Election, Trace, start_of};
use crate::checker::no_acked_record_lost::Lost;
use crate::evidence::fault::{FaultRecord, listed};
use crate::evidence::view::{Append, ClusterEvent, ClusterEventKind, Cut, Deletion, Phase};
use crate::run::RunOutcome;

/// One step of a chain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChainStep {
    /// When.
    pub at: Instant,
    /// What kind.
    pub kind: StepKind,
    /// Who acts: `producer checkout-0`, `broker 1`, `controller`, `reader`.
    pub from: String,
    /// Who receives; none if the step concerns only one.
    pub to: Option<String>,
    /// False if the message never arrived.
    pub delivered: bool,
    /// A few words.
    pub label: String,
    /// The sentence.
    pub text: String,
}

impl ChainStep {
    fn new(at: Instant, kind: StepKind, from: String, label: &str, text: String) -> ChainStep {
        ChainStep { at, kind, from, to: None, delivered: true, label: label.to_owned(), text }
    }

    fn towards(mut self, to: Option<String>, delivered: bool) -> ChainStep {
        (self.to, self.delivered) = (to, delivered);
        self
    }
}

fn broker(id: NodeId) -> String {
    format!("broker {id}")
}

/// The steps of a lost record.
pub(super) fn steps(run: &RunOutcome, lost: &Lost<'_>, trace: &Trace<'_>) -> Vec<ChainStep> {
    let mut steps = vec![sent(lost, trace)];
    steps.extend(appended(trace));
    steps.push(acked(lost, trace));
    // A fault that hit several hosts, or did more than stop a process, is told as a whole.
    let is_whole = |fault: &&FaultRecord| fault.targets.len() > 1 || trace.took_files;
    let whole = trace.blamed.filter(is_whole).and_then(|fault| start_of(run, fault));
    steps.extend(whole.or(trace.fault).map(|cluster_event| struck(cluster_event, trace.blamed)));
    steps.extend(trace.election.map(|election| elected(&election, lost, trace)));
    steps.extend(trace.cuts.iter().map(|cut| removed(run, cut, trace)));
    steps.extend(trace.deletion.map(|deletion| deleted(deletion, lost)));
    steps.push(missing(run, lost, trace));
    // The last one stays the last: it is about the end of the run.
    let last = steps.len() - 1;
    if let Some(steps) = steps.get_mut(..last) {
        steps.sort_by_key(|step| step.at);
    }
    steps
}

fn sent(lost: &Lost<'_>, trace: &Trace<'_>) -> ChainStep {
    let producer = format!("producer {}", lost.producer.name);
    let arrived = trace.given.is_some();
    let text = match (trace.leader, arrived) {
        (Some(leader), true) => format!("{producer} sends {} to broker {leader}.", lost.send.record),
        (Some(leader), false) => format!(
            "{producer} sends {} to {}, which broker {leader} leads; no broker is known to have received \
             it.",
            lost.send.record, lost.partition
        ),
        (None, _) => format!("{producer} sends {} to {}.", lost.send.record, lost.partition),
    };
    ChainStep::new(lost.send.invoked, StepKind::Message, producer, "sends", text)
        .towards(trace.leader.map(broker), arrived)
}

/// Every replica's append of the batch, each once.
fn appended(trace: &Trace<'_>) -> Vec<ChainStep> {
    let (Some(state), Some(batch)) = (trace.state, trace.batch) else {
        return Vec::new();
    };
    let mut first: Vec<&Append> = Vec::new();
    for append in state.appends.iter().filter(|append| append.batch == batch) {
        if first.iter().all(|known| known.broker != append.broker) {
            first.push(append);
        }
    }
    let step = |append: &&Append| {
        let leads = Some(append.broker) == trace.leader;
        let offset = trace.offset.unwrap_or(batch.base);
        let is_replaced = trace.election.is_some_and(|election| election.at < append.at);
        let text = match leads {
            true if is_replaced => format!(
                "Broker {}, now a stale leader, is still in epoch {} and appends the record at offset \
                 {offset}.",
                append.broker, batch.epoch
            ),
            true => format!(
                "Broker {}, the leader in epoch {}, appends the record at offset {offset}.",
                append.broker, batch.epoch
            ),
            false => format!("Broker {} replicates offset {offset} from the leader.", append.broker),
        };
        let label = if leads { "appends" } else { "replicates" };
        ChainStep::new(append.at, StepKind::Appended, broker(append.broker), label, text)
    };
    first.iter().map(step).collect()
}

fn acked(lost: &Lost<'_>, trace: &Trace<'_>) -> ChainStep {
    let at = lost.send.completed.unwrap_or(lost.send.invoked);
    let producer = format!("producer {}", lost.producer.name);
    let Some((given, offset)) = trace.given.as_ref().zip(lost.offset) else {
        let text = format!("acks=0: {producer} counts the record as sent and gets no response.");
        return ChainStep::new(at, StepKind::Acked, producer, "counts as sent", text);
    };
    let is_late = trace
        .fault
        .is_some_and(|fault| fault.node == Some(given.broker) && (given.at..at).contains(&fault.at));
    let under_way = if is_late { ", already in flight," } else { "" };
    let behind: Vec<NodeId> = given.isr.iter().copied().filter(|one| !trace.held_by.contains(one)).collect();
    let behind = match behind.as_slice() {
        [] => String::new(),
        some => format!(", and {} had not replicated it yet", brokers(some)),
    };
    let text = format!(
        "Broker {}'s acknowledgment of offset {offset}{under_way} reaches {producer} (acks={}, ISR {:?}). \
         At the time of the acknowledgment, {} had the record{behind}.",
        given.broker,
        given.acks,
        given.isr.iter().map(|member| member.0).collect::<Vec<i32>>(),
        brokers(&trace.held_by)
    );
    ChainStep::new(at, StepKind::Acked, broker(given.broker), "acknowledges", text)
        .towards(Some(producer), true)
}

/// What a fault did, as a verb: `crashed`.
pub(super) fn verb(what: &ClusterEventKind) -> &'static str {
    match what {
        ClusterEventKind::Crashed => "crashed",
        ClusterEventKind::Stopped => "stopped",
        ClusterEventKind::PowerLost => "lost power",
        ClusterEventKind::Paused => "was paused",
        ClusterEventKind::Event(_)
        | ClusterEventKind::Started
        | ClusterEventKind::DiskFailed
        | ClusterEventKind::Resumed
        | ClusterEventKind::FaultBegan { .. }
        | ClusterEventKind::FaultEnded { .. }
        | ClusterEventKind::Phase(_) => "was hit by a fault",
    }
}

fn struck(cluster_event: &ClusterEvent, blamed: Option<&FaultRecord>) -> ChainStep {
    let by = blamed.map_or_else(String::new, |fault| format!(" (fault {})", fault.label()));
    let (from, label, text) = match (&cluster_event.what, cluster_event.node) {
        (ClusterEventKind::FaultBegan { fault, action, targets }, _) => (
            format!("fault {fault}"),
            action.as_str(),
            format!("Fault {fault} ({action}) hits {}.", listed(targets)),
        ),
        (what, Some(node)) => (broker(node), verb(what), format!("Broker {node} {}{by}.", verb(what))),
        (what, None) => ("fault".to_owned(), verb(what), "A fault occurs.".to_owned()),
    };
    ChainStep::new(cluster_event.at, StepKind::Fault, from, label, text)
}

fn elected(election: &Election, lost: &Lost<'_>, trace: &Trace<'_>) -> ChainStep {
    let Election { leader, epoch, end, .. } = election;
    let why = match election.reason {
        ElectionReason::Created => "the topic is created",
        ElectionReason::LeaderLost => {
            "the former leader is unavailable, and this replica was in sync or eligible"
        }
        ElectionReason::EligibleReplicaReturned => "it is back, and no other replica can be elected",
        ElectionReason::LastKnownLeader => {
            "no replica is in sync or eligible, and it is the last known leader"
        }
        ElectionReason::Preferred => "it is the preferred replica, and in sync",
        ElectionReason::Reassigned => "the partition was reassigned",
        ElectionReason::Unclean => "no in-sync replica is available, and unclean leader election is enabled",
    };
    let offset = trace.offset.map_or_else(String::new, |offset| format!(" at offset {offset}"));
    let text = format!(
        "The controller elects broker {leader} as leader in epoch {epoch}: {why}. Its log ends at offset \
         {end}; it does not have {}{offset}.",
        lost.send.record
    );
    ChainStep::new(election.at, StepKind::Election, "controller".to_owned(), "elects", text)
        .towards(Some(broker(*leader)), true)
}

fn removed(run: &RunOutcome, cut: &Cut, trace: &Trace<'_>) -> ChainStep {
    let records: i64 = cut.lost.iter().map(|batch| batch.last.since(batch.base) + 1).sum();
    let records = if records == 1 { "1 record".to_owned() } else { format!("{records} records") };
    let (label, text) = if cut.why.is_none() {
        let mut own =
            run.view.cluster_events.iter().rev().filter(|it| it.node == Some(cut.broker) && it.at <= cut.at);
        let stop = own.find(|it| {
            matches!(
                it.what,
                ClusterEventKind::PowerLost | ClusterEventKind::Crashed | ClusterEventKind::Stopped
            )
        });
        // Otherwise they may have been there, in files that were cut or deleted.
        let how = match stop.is_some_and(|stop| matches!(stop.what, ClusterEventKind::PowerLost)) {
            true => format!("{records} had not been flushed to disk"),
            false => format!("its disk is missing {records}"),
        };
        let text =
            format!("Broker {} restarts with a log that ends at offset {}; {how}.", cut.broker, cut.to);
        ("lost at restart", text)
    } else {
        let after =
            trace.election.filter(|election| election.leader != cut.broker && election.effective <= cut.at);
        let why = after.map_or_else(String::new, |election| {
            format!(" to match the new leader (broker {})", election.leader)
        });
        (
            "truncates",
            format!("Broker {} truncates its log to offset {}{why}, dropping {records}.", cut.broker, cut.to),
        )
    };
    ChainStep::new(cut.at, StepKind::Truncation, broker(cut.broker), label, text)
}

fn deleted(deletion: &Deletion, lost: &Lost<'_>) -> ChainStep {
    let text = format!(
        "Retention deletes the oldest records of {}: the log start offset is now {}.",
        lost.partition, deletion.log_start
    );
    ChainStep::new(deletion.at, StepKind::Truncation, "retention".to_owned(), "deletes", text)
}

fn missing(run: &RunOutcome, lost: &Lost<'_>, trace: &Trace<'_>) -> ChainStep {
    let at = run.began(Phase::FinalRead).or(run.phases.last().map(|(_, at)| *at)).unwrap_or(Instant::START);
    let found = run.history.final_reads.get(lost.partition).zip(trace.offset).map(|(records, offset)| {
        let there = records.iter().find(|(position, _)| *position == offset);
        match there {
            Some((_, Some(other))) => format!(" Offset {offset} holds {other}."),
            Some((_, None)) => format!(" Offset {offset} holds an unrecognized record."),
            None => format!(" There is no record at offset {offset}."),
        }
    });
    let text = format!(
        "The final read of {} does not find {}.{}",
        lost.partition,
        lost.send.record,
        found.unwrap_or_default()
    );
    ChainStep::new(at, StepKind::Missing, "reader".to_owned(), "does not find it", text)
}
