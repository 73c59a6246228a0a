//! End-to-end latency: from the moment a record was due at its producer until a consumer first has it, for each consumer's table.
//! A group has it when a member's work on it has ended: one that polls ahead of its work would seem fast otherwise.
//!
//! It has all that a reader waits for: the write, the high watermark, the end of a transaction, `fetch.min.bytes`, rebalances, and the
//! work on earlier records. A record that the table skipped or never got to counts until the end of the run, or whoever stops reading
//! would be the fastest. Left out are the records of a producer's start, those before the first that the table had unless a fault
//! struck before it had that, and those that were lost or compacted away.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ConsumerPlan;

use super::unread::is_on_its_way;
use super::{Latencies, Started, started};
use crate::checker::FinishedRun;
use crate::checker::group::groups;
use crate::evidence::history::{History, RecordId, Send};
use crate::run::RunOutcome;

/// What a table did not have when the run ended.
#[derive(Clone, PartialEq, Debug)]
pub struct Missed {
    /// How many records.
    pub records: u64,
    /// How many of them it will never get, because it already had a later record of their partition.
    pub skipped: u64,
    /// Its latencies if they come as late as they may: never, unless they were on their way.
    pub at_worst: Latencies,
}

/// By table: its latencies if it had something to read, and what it missed if it did not get everything.
pub(super) fn measure(
    plan: &Plan,
    run: &RunOutcome,
    started: &Started,
    end: Instant,
) -> (BTreeMap<String, Latencies>, BTreeMap<String, Missed>) {
    let (mut all, mut missed) = (BTreeMap::new(), BTreeMap::new());
    for (table, firsts) in firsts(plan, run, end, |_| true) {
        let (mut latencies, mut lacked) = (Latencies::default(), Vec::new());
        for (send, first) in firsts.after(started) {
            if first < end {
                latencies.record(first.since(send.intended));
            } else {
                lacked.push(send);
            }
        }
        if !lacked.is_empty() {
            let at_worst = at_worst(table, &firsts, &lacked, end, latencies.clone());
            let skipped = firsts.passed(&lacked, end);
            missed.insert(table.name.clone(), Missed { records: lacked.len() as u64, skipped, at_worst });
        }
        lacked.iter().for_each(|send| latencies.record(end.since(send.intended)));
        all.extend((latencies.samples() > 0).then(|| (table.name.clone(), latencies)));
    }
    (all, missed)
}

/// Adds the most that each record may take. A table that is not behind gets it with its next fetch, and works off what it has.
fn at_worst(
    table: &ConsumerPlan,
    firsts: &Firsts<'_>,
    lacked: &[&Send],
    end: Instant,
    mut latencies: Latencies,
) -> Latencies {
    let written = |send: &Send| send.completed.unwrap_or(end);
    let is_behind =
        lacked.iter().filter(|send| !is_on_its_way(table, written(send), end)).count() > firsts.in_hand;
    let each = table.group.as_ref().map_or(Duration::ZERO, |group| group.work.max());
    let work = each.saturating_mul(u32::try_from(lacked.len()).unwrap_or(u32::MAX));
    for send in lacked {
        let fetched = written(send).after(table.config.fetch_max_wait).max(end);
        latencies.record(if is_behind {
            Duration::MAX
        } else {
            fetched.since(send.intended).saturating_add(work)
        });
    }
    latencies
}

/// Calls `note` with each record that counts for a table, and the moment that counts.
pub(super) fn each_of(
    plan: &Plan,
    run: &RunOutcome,
    table: &ConsumerPlan,
    end: Instant,
    mut note: impl FnMut(&Send, Instant),
) {
    if let Some((_, firsts)) = firsts(plan, run, end, |one| one.name == table.name).next() {
        firsts.after(&started(plan, run)).for_each(|(send, first)| note(send, first));
    }
}

/// When each of the wanted tables had each record; at `end` if it never had.
fn firsts<'a>(
    plan: &'a Plan,
    run: &'a RunOutcome,
    end: Instant,
    is_wanted: impl Fn(&ConsumerPlan) -> bool + Copy,
) -> impl Iterator<Item = (&'a ConsumerPlan, Firsts<'a>)> {
    let history = &run.history;
    let alone =
        plan.consumers.iter().filter(move |table| table.group.is_none() && is_wanted(table)).map(|table| {
            let reads =
                history.readers.iter().filter(|one| one.name == table.name).flat_map(|one| &one.reads);
            (table, Firsts::of(history, reads.filter_map(|read| Some((read.record?, read.at)))))
        });
    let in_groups =
        groups(plan, history, &run.view).filter(move |group| is_wanted(group.table)).map(|group| {
            let given = group.lives.iter().flat_map(|life| &life.deliveries);
            let firsts = Firsts::of(history, given.filter_map(|one| one.record.zip(one.processed)));
            (group.table, Firsts { in_hand: group.in_hand(), ..firsts })
        });
    let finished = run.finished(plan);
    alone.chain(in_groups).map(move |(table, mut firsts)| {
        let first = firsts.all().map(|(send, had)| (send.intended, had)).min();
        let is_start = |(_, had): &(Instant, Instant)| {
            run.faults.iter().filter_map(|fault| fault.began).all(|struck| *had < struck)
        };
        let began = first.filter(is_start).map_or(Instant::START, |(due, _)| due);
        let deleted = deleted(table, &finished, |send| firsts.lacks(send.record));
        meant_for(table, history, deleted)
            .filter(|send| began <= send.intended)
            .for_each(|send| firsts.note(send.record, end));
        (table, firsts)
    })
}

/// Of the wanted records of a table's topics, those that retention took. Others below the start of the log were lost before that.
fn deleted<'a>(
    table: &ConsumerPlan,
    run: &FinishedRun<'a>,
    is_wanted: impl Fn(&Send) -> bool,
) -> Vec<&'a Send> {
    if run.view.partitions.values().all(|state| state.deletions.is_empty()) {
        return Vec::new();
    }
    let was_deleted = |send: &&Send| {
        let Some((partition, Some(offset))) = send.acknowledged() else { return false };
        table.topics.contains(&partition.topic)
            && run.view.partitions.get(partition).is_some_and(|state| offset < state.log_start)
            && is_wanted(send)
            && !run.was_lost_before_cleaning(send)
    };
    run.history.measured_sends().map(|(_, send)| send).filter(was_deleted).collect()
}

/// The acknowledged records that a table was to read: those that are there at the end or may be, and those that retention took.
fn meant_for<'a>(
    table: &'a ConsumerPlan,
    history: &'a History,
    deleted: Vec<&'a Send>,
) -> impl Iterator<Item = &'a Send> {
    let kept = history.final_reads.iter().filter(|(partition, _)| table.topics.contains(&partition.topic));
    let kept = kept.flat_map(|(_, found)| found).filter_map(|(_, record)| history.send((*record)?));
    let hidden = if table.config.read_committed { history.uncommitted() } else { BTreeMap::new() };
    kept.chain(deleted).chain(history.in_unread()).chain(history.undelivered()).filter(move |send| {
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
    /// How many records its members were still working off when the run ended.
    in_hand: usize,
}

impl<'a> Firsts<'a> {
    /// `given` need not be in the order of time: members take over from each other.
    fn of(history: &'a History, given: impl Iterator<Item = (RecordId, Instant)>) -> Firsts<'a> {
        let times = vec![Vec::new(); history.sends.len()];
        let mut firsts = Firsts { history, times, never: Instant::from_nanos(u64::MAX), in_hand: 0 };
        given.for_each(|(record, at)| firsts.note(record, at));
        firsts
    }

    fn note(&mut self, record: RecordId, at: Instant) {
        let producer = record.producer as usize;
        let Some(times) = self.times.get_mut(producer).filter(|_| !self.history.is_probe(record)) else {
            return;
        };
        times.resize(self.history.sends[producer].len(), self.never);
        if let Some(first) = usize::try_from(record.sequence).ok().and_then(|place| times.get_mut(place)) {
            *first = at.min(*first);
        }
    }

    fn lacks(&self, record: RecordId) -> bool {
        let first = || self.times.get(record.producer as usize)?.get(usize::try_from(record.sequence).ok()?);
        first().is_none_or(|at| *at == self.never)
    }

    /// How many of these lie before a record that it had.
    fn passed(&self, lacked: &[&Send], end: Instant) -> u64 {
        let mut last = BTreeMap::new();
        for (partition, offset) in
            self.all().filter(|(_, at)| *at < end).filter_map(|(send, _)| send.acknowledged())
        {
            let known = last.entry(partition).or_insert(offset);
            *known = offset.max(*known);
        }
        let places = lacked.iter().filter_map(|send| send.acknowledged());
        places.filter(|(partition, offset)| last.get(partition).is_some_and(|last| offset < last)).count()
            as u64
    }

    /// Without the records of each producer's start.
    fn after(&self, started: &Started) -> impl Iterator<Item = (&'a Send, Instant)> {
        self.all()
            .filter(|(send, _)| started.get(&send.record.producer).is_none_or(|at| *at <= send.intended))
    }

    fn all(&self) -> impl Iterator<Item = (&'a Send, Instant)> {
        let both = self.history.sends.iter().zip(&self.times);
        both.flat_map(|(sends, times)| sends.iter().zip(times.iter().copied()))
            .filter(|(_, at)| *at != self.never)
    }
}
