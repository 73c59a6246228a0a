//! End-to-end latency: from the moment a record was due at its producer until a consumer first has it, for each consumer's table.
//! A group has it when a member's work on it has ended: one that polls ahead of its work would seem fast otherwise.
//!
//! It has all that a reader waits for: the write, the high watermark, the end of a transaction, `fetch.min.bytes`, rebalances, and the
//! work on earlier records. A record that the table skipped or never got to counts until the end of the run, or whoever stops reading
//! would be the fastest. Left out are the records of a producer's start, those before the first that the table had, and lost ones.

use std::collections::BTreeMap;

use tribunal_engine::time::Instant;

use super::{Latencies, Started};
use crate::checker::group::groups;
use crate::evidence::history::{History, RecordId, Send};
use crate::run::RunOutcome;
use crate::scenario::Plan;
use crate::scenario::plan::ConsumerPlan;

/// The latencies of every table that had something to read.
pub(super) fn measure(
    plan: &Plan,
    run: &RunOutcome,
    started: &Started,
    end: Instant,
) -> BTreeMap<String, Latencies> {
    let history = &run.history;
    let alone = plan.consumers.iter().filter(|table| table.group.is_none()).map(|table| {
        let reads = history.readers.iter().filter(|one| one.name == table.name).flat_map(|one| &one.reads);
        (table, Firsts::of(history, reads.filter_map(|read| Some((read.record?, read.at)))))
    });
    let in_groups = groups(plan, history, &run.view).map(|group| {
        let given = group.lives.iter().flat_map(|life| &life.deliveries);
        (group.table, Firsts::of(history, given.filter_map(|one| one.record.zip(one.processed))))
    });
    let of_table = |(table, mut firsts): (&ConsumerPlan, Firsts<'_>)| {
        let began = firsts.all().map(|(send, _)| send.intended).min().unwrap_or(Instant::START);
        meant_for(table, run)
            .filter(|send| began <= send.intended)
            .for_each(|send| firsts.note(send.record, end));
        let has_started =
            |send: &Send| started.get(&send.record.producer).is_none_or(|at| *at <= send.intended);
        let mut latencies = Latencies::default();
        for (send, first) in firsts.all().filter(|(send, _)| has_started(send)) {
            latencies.record(first.since(send.intended));
        }
        (latencies.samples() > 0).then(|| (table.name.clone(), latencies))
    };
    alone.chain(in_groups).filter_map(of_table).collect()
}

/// The acknowledged records that a table was to read: those that are there at the end, and those that retention took.
fn meant_for<'a>(table: &'a ConsumerPlan, run: &'a RunOutcome) -> impl Iterator<Item = &'a Send> {
    let history = &run.history;
    let kept = history.final_reads.values().flatten().filter_map(|(_, record)| history.send((*record)?));
    let any_deleted = run.view.partitions.values().any(|state| !state.deletions.is_empty());
    let sends = any_deleted.then(|| history.load_sends()).into_iter().flatten().map(|(_, send)| send);
    let deleted = sends.filter(|send| {
        let Some((partition, Some(offset))) = send.acknowledged() else { return false };
        run.view.partitions.get(partition).is_some_and(|state| offset < state.log_start)
    });
    let hidden = if table.config.read_committed { history.uncommitted() } else { BTreeMap::new() };
    kept.chain(deleted).filter(move |send| {
        send.acknowledged().is_some_and(|(partition, _)| table.topics.contains(&partition.topic))
            && !hidden.contains_key(&send.record)
    })
}

/// When a table first had each record of the load.
struct Firsts<'a> {
    history: &'a History,
    /// As [`History::sends`], and empty for a producer of which it had none.
    times: Vec<Vec<Instant>>,
    /// Stands for none, in half the memory of an `Option`.
    never: Instant,
}

impl<'a> Firsts<'a> {
    /// `given` need not be in the order of time: members take over from each other.
    fn of(history: &'a History, given: impl Iterator<Item = (RecordId, Instant)>) -> Firsts<'a> {
        let times = vec![Vec::new(); history.sends.len()];
        let mut firsts = Firsts { history, times, never: Instant::from_nanos(u64::MAX) };
        given.for_each(|(record, at)| firsts.note(record, at));
        firsts
    }

    fn note(&mut self, record: RecordId, at: Instant) {
        let producer = record.producer as usize;
        let Some(times) = self.times.get_mut(producer).filter(|_| self.history.is_load(record)) else {
            return;
        };
        times.resize(self.history.sends[producer].len(), self.never);
        if let Some(first) = usize::try_from(record.sequence).ok().and_then(|place| times.get_mut(place)) {
            *first = at.min(*first);
        }
    }

    fn all(&self) -> impl Iterator<Item = (&'a Send, Instant)> {
        let both = self.history.sends.iter().zip(&self.times);
        both.flat_map(|(sends, times)| sends.iter().zip(times.iter().copied()))
            .filter(|(_, at)| *at != self.never)
    }
}
