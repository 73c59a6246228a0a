//! How the records of the load ended, and how many had not got through when it was over.

use serde::{Deserialize, Serialize};
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ProducerPlan;

use super::pauses::Pauses;
use super::{ON_ITS_WAY, Started};
use crate::evidence::history::{ProducerInfo, RecordId, SendOutcome};
use crate::run::RunOutcome;

/// How many records ended how. Pending counts as unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    /// Handed to producers.
    pub sent: u64,
    /// Acknowledged.
    pub acked: u64,
    /// Provably not written.
    pub failed: u64,
    /// Nobody knows.
    pub unknown: u64,
    /// Returned to consumers during the run.
    pub consumed: u64,
    /// Requests that wrote records: what a client was told at one moment came with one answer.
    #[serde(default)]
    pub requests: u64,
    /// Of those that were acknowledged, the ones that had heaped up when the load ended; none if all had their answer within a second,
    /// `linger.ms` aside. With acks=0 it is not the answer that counts, but the leader's append.
    #[serde(default)]
    pub late: u64,
    /// Of those that were acknowledged, the ones that were only sent after the load, by clients that worked off what was left,
    /// and the ones that were still in the buffer of an unlimited producer.
    #[serde(default)]
    pub afterwards: u64,
}

impl Counts {
    pub(crate) fn add(&mut self, other: &Counts) {
        self.sent += other.sent;
        self.acked += other.acked;
        self.failed += other.failed;
        self.unknown += other.unknown;
        self.consumed += other.consumed;
        self.requests += other.requests;
        self.late += other.late;
        self.afterwards += other.afterwards;
    }
}

pub(super) fn measure(plan: &Plan, run: &RunOutcome, pauses: &Pauses, started: &Started) -> Counts {
    let linger = plan.writers().map(|writer| writer.config.linger).max().unwrap_or_default();
    let (start, load_end) = run.load();
    let in_time = load_end.after(linger);
    let mut last_answer = in_time;
    let mut counts = super::streams::inputs(plan, run);
    let mut answers: Vec<(u32, Instant)> = Vec::new();
    let is_unlimited = |table: &ProducerPlan, client: &ProducerInfo| {
        table.is_unlimited() && client.table.as_ref() == Some(&table.name)
    };
    let unlimited = run
        .history
        .producers
        .iter()
        .map(|client| plan.producers.iter().any(|table| is_unlimited(table, client)));
    let unlimited: Vec<bool> = unlimited.collect();
    for (producer, send) in run.history.measured_sends() {
        if let Some(at) = send.completed.filter(|_| send.acknowledged().is_some()) {
            answers.pop_if(|last| *last == (send.record.producer, at));
            answers.push((send.record.producer, at));
            // A client that starts at the end of the load waits for its connection, not behind others.
            let is_start = || started.get(&send.record.producer) == Some(&at);
            if unlimited[send.record.producer as usize] {
                // It always has records queued, so that is no sign of a cluster that is too slow.
                counts.afterwards += u64::from(at.since(start) > plan.run.duration);
            } else if send.intended.since(start) >= plan.run.duration {
                counts.afterwards += 1;
            } else if in_time < at
                && pauses.since(&producer.name, send, send.intended) < load_end
                && !is_start()
            {
                counts.late += 1;
                last_answer = last_answer.max(at);
            }
        }
        counts.sent += 1;
        match send.outcome {
            SendOutcome::Acknowledged { .. } => counts.acked += 1,
            SendOutcome::Failed(_) => counts.failed += 1,
            SendOutcome::Unknown(_) | SendOutcome::Pending => counts.unknown += 1,
        }
    }
    let read = run.history.readers.iter().map(|reader| reader.reads.len() as u64);
    let given = run.history.members.iter().map(|life| life.deliveries.len() as u64);
    counts.consumed = read.chain(given).sum();
    answers.sort_unstable();
    answers.dedup();
    counts.requests = answers.len() as u64;
    if last_answer.since(in_time) <= ON_ITS_WAY {
        counts.late = 0;
    }
    counts.late += written_late(plan, run, in_time, &unlimited);
    counts
}

/// The records with acks=0 that had left their client by `in_time`, and that their leader appended later, if it was still at it when they
/// should have arrived. They heap up in the buffers of connections, where no latency shows them.
fn written_late(plan: &Plan, run: &RunOutcome, in_time: Instant, unlimited: &[bool]) -> u64 {
    let history = &run.history;
    if history.producers.iter().all(|producer| producer.acks != Acks::None) {
        return 0;
    }
    let is_unanswered = |record: &RecordId| {
        let send =
            history.send(*record).filter(|_| history.producers[record.producer as usize].acks == Acks::None);
        // What was only due after the load is counted apart.
        let send = send.filter(|send| send.intended.since(run.load().0) < plan.run.duration);
        let send = send.filter(|_| !unlimited[record.producer as usize]);
        send.is_some_and(|send| send.acknowledged().is_some() && send.completed <= Some(in_time))
    };
    let behind = |at: Instant| unwritten_at(run, at).filter(is_unanswered).count() as u64;
    if behind(in_time.after(ON_ITS_WAY)) == 0 { 0 } else { behind(in_time) }
}

/// The records that a leader appended after a time, and those with acks=0 that still waited for one when the run ended.
pub(super) fn unwritten_at(run: &RunOutcome, at: Instant) -> impl Iterator<Item = RecordId> {
    let of_partitions = run.history.final_reads.iter().filter_map(move |(name, read)| {
        let appends = run.view.partitions.get(name)?.appends.iter().take_while(|append| append.at <= at);
        let written = appends.map(|append| append.batch.last).max();
        let later = read.iter().rev().take_while(move |(offset, _)| written < Some(*offset));
        Some(later.filter_map(|(_, record)| *record))
    });
    of_partitions.flatten().chain(run.history.undelivered().map(|send| send.record))
}
